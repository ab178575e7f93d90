"""Steps that decide how a stream ends: `take_while`, `refine`, `ensure`, `timeout`.

Invariant: the message of a consumer group at which a stream ends or fails is not acknowledged,
because no step has handled it. The next stream of the group gets it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, final

from effactor.programs._do import Do, program
from effactor.programs._errors import Timeout
from effactor.programs._program import Fail, Program, Pure
from effactor.programs._time_random_log import free_sleep
from effactor.streams._forks import PULL, Forks
from effactor.streams._running import Acknowledge, Chunk, Running
from effactor.streams._steps import ended

if TYPE_CHECKING:
    from collections.abc import Callable


@final
class _Cutoff:
    """A run that may be cut off in the middle of a chunk, before the item that it has just read."""

    def __init__(self, source: Running) -> None:
        self._source = source
        self._acknowledge_earlier = source.taken()
        self._rest: Program[Chunk | None, Any, Any] | None = None

    def running(
        self, pull: Program[Chunk | None, Any, Any], change: Callable[[Chunk], Chunk]
    ) -> Running:
        """Return the run; *pull* is that of the source, and *change* may call `cut`."""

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
        """Let each further pull run *rest*, and acknowledge only the earlier items."""
        self._rest = rest

    def _mark(self) -> None:
        self._acknowledge_earlier = self._source.taken()

    def _taken(self) -> Acknowledge:
        return self._source.taken() if self._rest is None else self._acknowledge_earlier


def taking_while(run: Running, keeps: Callable[[Any], object]) -> Running:
    """Run a `take_while`."""
    cutoff = _Cutoff(run)

    def wanted(items: Chunk) -> Chunk:
        for item in items:
            if not keeps(item):
                cutoff.cut(ended(run))
                return
            yield item

    return cutoff.running(run.pull, wanted)


def refining(run: Running, classes: tuple[type[BaseException], ...]) -> Running:
    """Run a `refine`."""
    cutoff = _Cutoff(run)

    def guarded(items: Chunk) -> Chunk:
        # Steps such as `map` run only when a later one asks for their items.
        try:
            yield from items
        except classes as error:
            cutoff.cut(Fail(error))

    return cutoff.running(run.pull.refine(*classes), guarded)


def ensuring(source: Running, finalizer: Program[Any, Any, Any]) -> Running:
    """Run an `ensure`."""
    is_finalized = False

    def finalize_once(_: None) -> Program[Any, Any, Any]:
        nonlocal is_finalized
        if is_finalized:
            return Pure(None)
        is_finalized = True
        return finalizer

    run = source._replace(close=source.close.ensure(Pure(None).bind(finalize_once)))
    # Within a merge, it would otherwise be closed only with the last of the other streams.
    pull = run.pull.bind(lambda items: ended(run) if items is None else Pure(items))
    return run._replace(pull=pull)


# Keys in `Forks`.
_TOTAL: Final = "total"
_IDLE: Final = "idle"


@final
class TimedRun:
    """One run of a `timeout`. The source is pulled in the background, beside the timers."""

    def __init__(
        self, source: Running, total: float | None, idle: float | None, describe: Callable[[], str]
    ) -> None:
        """The limits are in seconds; *describe* names the source in the failure."""
        self._total = total
        self._idle = idle
        self._describe = describe
        self._source = source
        self._forks = Forks()
        self._has_begun = False
        self._needs_idle_timer = True  # whether an item has come since that timer began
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
            return self._in_time(items)
        self._has_ended = True
        yield from forks.stop(_TOTAL, _IDLE)
        return None

    @program
    def start_timers(self) -> Do[None, Any, Any]:
        if self._total is not None and not self._has_begun:
            self._has_begun = True
            yield from self._forks.start(_TOTAL, free_sleep(self._total))
        # The time of the later steps is no silence of the source. So the timer begins only now, and
        # again if it has ended while they did not read: after an empty chunk, it keeps running.
        if self._idle is not None and (self._needs_idle_timer or self._forks.has_ended(_IDLE)):
            self._needs_idle_timer = False
            yield from self._forks.stop(_IDLE)
            yield from self._forks.start(_IDLE, free_sleep(self._idle))

    def _in_time(self, items: Chunk) -> Chunk:
        """Pass items on until the total time is over: the consumer of a chunk may be slow."""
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
