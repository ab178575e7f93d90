"""`AgentLoop`: the one loop of a call of an agent's function.

The rule: **the loop has one unit at a time, and that counts when the loop asks for the next one,
and at no other moment.** A unit is an event, a list of `batch`, or a join's event with its pairs.

- Python does not tell an iterator why its loop has ended: `break`, a timeout and a caught exception
  look alike. So if the function returns or begins a second loop while it has a unit, the attempt
  has failed.
- Nothing holds a unit between the topic and the function. A step is a plain function of one item.
- The loop runs in the agent's own task. The context of that task says which unit its code handles,
  and another task could ask for the next unit while this one is not done.
- Code around the loop often catches `Exception` and loops again. So a call that must end gets
  `CallOver`, which is no `Exception`. Otherwise it would spin, and never let the app stop. A
  function that catches even that cannot be ended, so its agent ends without it.

Rejected: to guess from the steps and the last item whether a loop that has ended is done with its
event. Each wrong guess commits half of an event, or loses one.
"""

from __future__ import annotations

from asyncio import current_task, get_running_loop, sleep
from typing import TYPE_CHECKING, Any, Final, NamedTuple, NoReturn, Self, TypeAlias, final
from weakref import ref

from effactor._internal.quoting import quoted
from effactor.stream_agents._loop.consumer import NOTHING
from effactor.stream_agents._loop.failures import EntryFailed, NotInEvent, Outdated, WrongTime
from effactor.stream_agents._records.decoding import SKIPPED
from effactor.stream_agents._records.serdes import RegistryUnavailable
from effactor_interpreters.fibers.context_variables import leave_values

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Coroutine

    from effactor.stream_agents._loop.consumer import EventConsumer

Step: TypeAlias = "Callable[[EventConsumer, Any], Any]"
"""Makes an item of the one before it, or returns `SKIPPED`."""

INSTEAD_OF_WAITING: Final = (
    "write `async for event in stream` in the agent's function, with a timeout in its body; to act "
    "after some time, write stream.batch(n, within=seconds), or let an @app.timer send an event"
)

_OWN_ERRORS: Final = (Outdated, RegistryUnavailable, EntryFailed, WrongTime)
"""What a loop may raise for which `Attempts` has a treatment, even if the function catches it."""

_ADVICE: Final = "catch errors inside of the loop, and use no break or return"
_CATCHES_ALL: Final = (
    "its function catches BaseException around its loop, so it cannot be called again; write "
    "`except Exception`, and catch errors inside of the loop"
)
_TABLE_BEFORE_LIST: Final = (
    "batch: a map or filter before it uses a table, but only a whole list can do that; use the "
    "table in the body of the loop"
)
_ABANDONED_PAUSE: Final = 1.0  # seconds that such a function waits in each round


class Refused(TypeError):
    """An agent does with its stream what cannot be exact. It ends, and no event is at fault."""


class LoopLeft(RuntimeError):
    """A function has left its loop, or begun a second one."""


class CallOver(BaseException):
    """Ends a call of the function that cannot continue. `AgentLoop.check_end` says why."""


class Units(NamedTuple):
    """What a loop gets.

    Attributes:
        consumer: Takes the events.
        steps: What is done with each of them, in order.
        size: That of the lists in which they come; 0 for single events.
        within: Seconds after its first event at which a list comes.
    """

    consumer: EventConsumer
    steps: tuple[Step, ...] = ()
    size: int = 0
    within: float = 0


@final
class AgentLoop:
    """The loop of one call of a function. It is made in the task of that call.

    Args:
        consumer: Returns the consumer that the function is to read. `group_by` changes that.
        end_agent: Ends the agent for a reason, although the call goes on.
    """

    def __init__(
        self, consumer: Callable[[], EventConsumer], end_agent: Callable[[str], None]
    ) -> None:
        self._last_stage = consumer
        self._end_agent = end_agent
        self._event_loop = get_running_loop()  # with which `current_task` is much quicker
        self._task = current_task()
        self._units: Units | None = None
        self._iterator: ref[_Iterator] | None = None  # until the first item is asked for
        self._is_open = False  # whether it may ask for a unit
        self._is_repeated = False
        self._is_told_to_end = False  # whether the function has got `CallOver`
        self._has_ended = False  # whether the call has
        self._error: BaseException | None = None  # that has come out of it
        self._refusal: Refused | None = None

    @property
    def has_begun(self) -> bool:
        """Whether the function has begun it."""
        return self._units is not None

    @property
    def is_idle(self) -> bool:
        """Whether no event can be the reason for an error of the function."""
        return self._error is None and self._last_stage().unit is None

    @property
    def own_error(self) -> Exception | None:
        """The library's error that has ended it, whatever the function has made of that."""
        error = self._error
        if isinstance(error, _OWN_ERRORS):
            return error
        broken = self._last_stage().broken
        return broken if error is broken else None

    def refuse(self, text: str) -> NoReturn:
        """Raise `Refused`. The agent ends even if its function catches that, or never gets it."""
        if self._refusal is not None:
            raise CallOver
        self._refusal = Refused(text)
        self._is_open = False
        if self._task is not None and self._task is not current_task() and not self._has_ended:
            self._task.cancel()
        raise self._refusal

    def begin(self, units: Units) -> AsyncIterator[Any]:
        """Return the iterator for `async for`."""
        iterator = _Iterator(self)
        consumer = units.consumer
        if consumer is not self._last_stage():
            what = f"the events of {consumer.topic.name} go on to {self._last_stage().topic.name}"
            self.refuse(f"{what}; loop over the result of the last group_by, through or join")
        if self._units is None:
            self._units = units
            self._iterator = ref(iterator)
        else:
            self.repeat()
        return iterator

    def repeat(self) -> None:
        """Note that a second loop begins, which gets no unit."""
        self._is_repeated = True
        self._is_open = False

    def fail(self, error: BaseException) -> None:
        """Let its unit not count, even if the function catches an error and asks for the next."""
        self._error = error
        self._is_open = False

    async def next(self) -> Any:
        """Let the unit count, unless it has further pairs, and return the next item."""
        if not self._is_open or current_task(self._event_loop) is not self._task:
            await self._open()
        assert self._units is not None
        consumer, steps, size, _ = self._units
        is_waiting = False
        try:
            while True:
                unit = consumer.unit
                if unit is not None and not consumer.later_items and not consumer.count():
                    await unit.finish()
                    consumer.count()
                item = consumer.take()
                if item is NOTHING:
                    if consumer.is_list_due():
                        return consumer.begin_list()
                    leave_values()
                    if consumer.is_over:
                        break
                    is_waiting = True
                    await consumer.wait()
                    is_waiting = False
                    continue
                for step in steps:
                    if item is not SKIPPED:
                        item = step(consumer, item)
                if item is SKIPPED:
                    continue
                if not size:
                    return item
                if consumer.listed.add(item) or consumer.taken <= consumer.singly:
                    return consumer.begin_list()
        except BaseException as error:
            if not is_waiting:  # a wait that is cancelled leaves all as it was
                self.fail(error)
            if size and isinstance(error, NotInEvent):  # which each event would fail with
                self.refuse(_TABLE_BEFORE_LIST)
            raise
        self._is_open = False
        raise StopAsyncIteration

    async def _open(self) -> None:
        """Let it ask for its first unit; raise if this is not the first, or it may not."""
        iterator = self._iterator
        if current_task() is not self._task:
            what = "another task reads the agent's stream, as with wait_for(anext(...))"
            self.refuse(f"{what}, so nothing tells when an event is handled; {INSTEAD_OF_WAITING}")
        if iterator is None or self._is_repeated or self._refusal or self._error is not None:
            if self._is_told_to_end:
                self._end_agent(_CATCHES_ALL)
                await sleep(_ABANDONED_PAUSE)
            self._is_told_to_end = True
            raise CallOver
        if iterator() is None:
            what = (
                "anext(aiter(stream)) leaves the loop at its first event, which would never count"
            )
            self.refuse(f"{what}; {INSTEAD_OF_WAITING}")
        assert self._units is not None
        self._units.consumer.collect_lists(self._units.size, self._units.within)
        self._iterator = None
        self._is_open = True

    def end(self) -> None:
        """Note that the call has ended. Raise what it was refused, whatever it has made of that."""
        self._has_ended = True
        if self._refusal is not None:
            raise self._refusal

    def check_end(self) -> None:
        """Raise why the call has failed, if it has. Its function has raised no error of its own."""
        consumer = self._last_stage()
        error = self._error
        if self.own_error is not None:
            raise self.own_error
        if consumer.is_over:
            return  # the next worker gets the unit
        if not self.is_idle:
            text = f"the agent has left its loop within an event; {_ADVICE}"
            raise LoopLeft(
                text if error is None else f"{text}; it caught {quoted(error)}"
            ) from error
        if self._is_repeated:
            raise LoopLeft(
                f"the agent has begun a second loop, but it can have only one; {_ADVICE}"
            )


@final
class _Iterator:
    """What `async for` holds. If nothing holds it at its first item, there is no loop."""

    __slots__ = ("__weakref__", "_is_in_loop", "_loop")

    def __init__(self, loop: AgentLoop) -> None:
        self._loop = loop
        self._is_in_loop = False

    def __aiter__(self) -> Self:
        # A function may keep `aiter(stream)`, and write its loops over that.
        if self._is_in_loop and not self._loop.is_idle:
            self._loop.repeat()
        self._is_in_loop = True
        return self

    def __anext__(self) -> Coroutine[Any, Any, Any]:
        return self._loop.next()
