"""Steps that decide how a stream ends: `take_while`, `refine`, `ensure`, `timeout`.

Invariant: if a stream ends or fails at a consumer group's message, that message is not
acknowledged, because no step has handled it. The next stream of the group gets it.
"""

from collections.abc import Callable
from typing import Any, Final, final

from effactor._internal.predicates import holds
from effactor.programs._do import Do, program
from effactor.programs._errors import Timeout
from effactor.programs._program import Fail, Program, Pure
from effactor.programs._time_random_log import free_sleep
from effactor.streams._forks import PULL, Forks
from effactor.streams._running import Acknowledge, Chunk, Running
from effactor.streams._steps import end_stream


@final
class _Cutoff:
    """Wraps a running stream so that it can be ended early.

    The item at which the stream is cut off is not acknowledged to the source.
    """

    def __init__(self, source: Running) -> None:
        self._source = source
        self._acknowledge_earlier = source.taken()
        self._rest: Program[Chunk | None, Any, Any] | None = None

    def running(
        self, pull: Program[Chunk | None, Any, Any], change: Callable[[Chunk], Chunk]
    ) -> Running:
        """Return the wrapped stream.

        *pull* fetches a chunk of items from the source. *change* transforms each chunk, and may
        call `cut` to end the stream.
        """

        def marking(items: Chunk) -> Chunk:
            for item in items:
                yield item
                self._mark()

        def next_chunk(_: None) -> Program[Chunk | None, Any, Any]:
            if self._rest is not None:
                return self._rest
            self._mark()
            return pull.map(lambda items: None if items is None else marking(change(items)))

        run = self._source._replace(pull=Pure(None).bind(next_chunk), taken=self._taken)
        return run.simplified_for(self._source)

    def cut(self, rest: Program[Chunk | None, Any, Any]) -> None:
        """End the stream before the item just read. All later pulls run the program *rest*."""
        self._rest = rest

    def _mark(self) -> None:
        self._acknowledge_earlier = self._source.taken()

    def _taken(self) -> Acknowledge:
        return self._source.taken() if self._rest is None else self._acknowledge_earlier


def is_kept(where: str, answer: object) -> bool:
    """Return the truth of what the predicate of a stream has returned, and refuse an awaitable."""
    return holds(
        where,
        answer,
        "get the answer in an earlier traverse, which returns it with the item",
        "unfinished durable runs have kept every item, so put that change behind free_patched",
    )


def take_items_while(run: Running, keeps: Callable[[Any], object]) -> Running:
    """Implement `Stream.take_while`: end *run* at the first item that *keeps* rejects."""
    cutoff = _Cutoff(run)

    def wanted(items: Chunk) -> Chunk:
        for item in items:
            if not is_kept("take_while", keeps(item)):
                cutoff.cut(end_stream(run))
                return
            yield item

    return cutoff.running(run.pull, wanted)


def refine_errors(run: Running, classes: tuple[type[BaseException], ...]) -> Running:
    """Implement `Stream.refine`: turn exceptions of the given *classes* into typed failures."""
    cutoff = _Cutoff(run)

    def guarded(items: Chunk) -> Chunk:
        # Steps such as `map` are lazy, so their exceptions are raised here, during iteration, and
        # not during the pull.
        try:
            yield from items
        except classes as error:
            cutoff.cut(Fail(error))

    return cutoff.running(run.pull.refine(*classes), guarded)


def with_finalizer(source: Running, finalizer: Program[Any, Any, Any]) -> Running:
    """Implement `Stream.ensure`: run *finalizer* exactly once, after *source* is closed."""
    is_finalized = False

    def finalize_once(_: None) -> Program[Any, Any, Any]:
        nonlocal is_finalized
        if is_finalized:
            return Pure(None)
        is_finalized = True
        return finalizer

    run = source._replace(close=source.close.ensure(Pure(None).bind(finalize_once)))
    # Close as soon as the source is exhausted. Otherwise, inside a merge, the finalizer would not
    # run until all the other streams had ended.
    pull = run.pull.bind(lambda items: end_stream(run) if items is None else Pure(items))
    return run._replace(pull=pull)


# The keys of the two timers that `TimedRun` runs in the background.
_TOTAL: Final = "total"
_IDLE: Final = "idle"


@final
class TimedRun:
    """One run of `Stream.timeout`. It races each pull of the source against the timers."""

    def __init__(
        self, source: Running, total: float | None, idle: float | None, describe: Callable[[], str]
    ) -> None:
        """Wrap *source* with the timeouts *total* and *idle*, both in seconds.

        *describe* returns the source's name for the timeout error.
        """
        self._total = total
        self._idle = idle
        self._describe = describe
        self._source = source
        self._forks = Forks()
        self._has_begun = False
        # Whether the idle timer must be started afresh. This is true initially, and after each
        # item.
        self._needs_idle_timer = True
        self._has_ended = False

    def running(self) -> Running:
        forks = self._forks
        run = Running(
            self.pull(), forks.close(self._source), lambda: forks.taken(PULL, self._source)
        )
        return run.simplified_for(self._source)

    @program
    def pull(self) -> Do[Chunk | None, Any, Any]:
        if self._has_ended:
            return None
        forks = self._forks
        yield from self.start_timers()
        if not forks.has_ended(_TOTAL):
            yield from forks.pull(PULL, self._source)
        items: Chunk | None
        key, items = yield from forks.next()
        if key != PULL:
            return (yield from Fail(self._timeout(key)))
        if items is not None:
            return self._until_timeout(items)
        self._has_ended = True
        yield from forks.stop(_TOTAL, _IDLE)
        return None

    @program
    def start_timers(self) -> Do[None, Any, Any]:
        if self._total is not None and not self._has_begun:
            self._has_begun = True
            yield from self._forks.start(_TOTAL, free_sleep(self._total))
        # Restart the idle timer when the next item is requested, not when the previous item
        # arrives. That way, the time that later steps spend on an item does not count as idle time.
        #
        # If the previous pull returned no items, the timer is still running and we leave it alone.
        # But if it fired while nobody was waiting for an item, we restart it too.
        if self._idle is not None and (self._needs_idle_timer or self._forks.has_ended(_IDLE)):
            self._needs_idle_timer = False
            yield from self._forks.stop(_IDLE)
            yield from self._forks.start(_IDLE, free_sleep(self._idle))

    def _until_timeout(self, items: Chunk) -> Chunk:
        """Yield *items*, but stop early if a slow consumer uses up the total timeout."""
        for item in items:
            self._needs_idle_timer = True
            yield item
            if self._forks.has_ended(_TOTAL):
                return

    def _timeout(self, key: object) -> Timeout:
        stream = f"the stream of {self._describe()}"
        if key == _TOTAL:
            return Timeout(self._total or 0, stream)
        return Timeout(self._idle or 0, f"the wait for an item of {stream}")
