"""`AgentLoop`: the `async for` loop in an agent's function, which commits each handled event.

The rule: **the loop has one unit of work at a time, and that unit commits when the loop asks for
the next one, and at no other moment.** A unit is an event, a list from `batch`, or a join's event
with all its pairs. When a unit commits, its table changes are applied, and it is ready to be
acknowledged together with its outputs.

- Python does not tell an iterator why its loop has ended: `break`, a timeout and a caught exception
  look alike. So if the function returns or begins a second loop while it has a unit, the attempt
  has failed.
- Nothing buffers units between the topic and the function. A step is a plain function of one item.
- The loop runs in the agent's own task. That task's context records which unit is being handled,
  and another task could ask for the next unit before the current one is done.
- Code around the loop often catches `Exception` and loops again. So we end a call by raising
  `CallOver`, which is not an `Exception`. Otherwise the function would spin, and never let the app
  stop. If a function catches even `CallOver`, we end the agent and abandon the function.

Rejected: guessing from the steps and the last item whether a loop that has ended had finished its
event. Each wrong guess commits half of an event, or loses an event.
"""

from asyncio import current_task, get_running_loop, sleep
from collections.abc import AsyncIterator, Callable, Coroutine
from typing import Any, Final, NamedTuple, NoReturn, Self, final
from weakref import ref

from effactor._internal.quoting import quoted
from effactor.stream_agents._loop.consumer import NOTHING, EventConsumer
from effactor.stream_agents._loop.failures import EntryFailed, NotInEvent, StaleStore, WrongTime
from effactor.stream_agents._records.decoding import SKIPPED
from effactor.stream_agents._records.serdes import RegistryUnavailable
from effactor_interpreters.fibers.context.variables import leave_values

type Step = Callable[[EventConsumer, Any], Any]
"""A stream step such as `map`. It returns the transformed item, or `SKIPPED` to drop the item."""

INSTEAD_OF_WAITING: Final = (
    "write `async for event in stream` in the agent's function, with a timeout in its body; to act "
    "after some time, write stream.batch(n, within=seconds), or let an @app.timer send an event"
)

_INTERNAL_ERRORS: Final = (StaleStore, RegistryUnavailable, EntryFailed, WrongTime)
"""Errors that the retry logic in `Attempts` must see, even if the agent's function catches them."""

_ADVICE: Final = "catch errors inside of the loop, and use no break or return"
_CATCHES_ALL: Final = (
    "its function catches BaseException around its loop, so it cannot be called again; write "
    "`except Exception`, and catch errors inside of the loop"
)
_TABLE_BEFORE_LIST: Final = (
    "batch: a map or filter before it uses a table, but only a whole list can do that; use the "
    "table in the body of the loop"
)
# If an agent's function catches `BaseException` and loops again, we cannot end it. It then sleeps
# this many seconds per iteration, so that it does not spin.
_ABANDONED_PAUSE: Final = 1.0


class Refused(TypeError):
    """The agent uses its stream in a way that would break exactly-once processing.

    The agent ends, and the error does not count as a failed attempt for any event.
    """


class LoopLeft(RuntimeError):
    """The agent's function left its loop in the middle of an event, or began a second loop."""


class CallOver(BaseException):
    """Raised in the agent's function to make it exit when its loop cannot continue.

    Afterwards, `AgentLoop.check_end` raises the actual reason.
    """


class Units(NamedTuple):
    """Describes the items that an agent's loop iterates over.

    Attributes:
        consumer: The source of the events.
        steps: The steps that are applied to each event, in order.
        size: The length of the lists for `stream.batch`, or 0 for single events.
        within: How many seconds after its first event an incomplete list is delivered.
    """

    consumer: EventConsumer
    steps: tuple[Step, ...] = ()
    size: int = 0
    within: float = 0


@final
class AgentLoop:
    """The state of the `async for` loop during one call of an agent's function.

    It must be created in the task that makes the call.

    Args:
        consumer: Returns the consumer to read from, which changes if the function calls `group_by`.
        end_agent: Ends the agent with the given reason, even though its function is still running.
        loses_commit: In a simulation, returns whether a fault makes the current event come again.
    """

    def __init__(
        self,
        consumer: Callable[[], EventConsumer],
        end_agent: Callable[[str], None],
        loses_commit: Callable[[], bool] | None,
    ) -> None:
        self._last_stage = consumer
        self._end_agent = end_agent
        self._loses_commit = loses_commit
        # `current_task` is much faster when it is given the loop.
        self._event_loop = get_running_loop()
        self._task = current_task()
        self._units: Units | None = None
        # A weak reference to the iterator that we gave to the agent. If the iterator is freed
        # before the first item is awaited, the agent wrote `anext(aiter(stream))` instead of a
        # loop. We reset the reference to None once we have checked for that.
        self._iterator: ref[_Iterator] | None = None
        self._is_open = False  # whether the function is allowed to ask for the next item
        self._is_repeated = False
        self._is_told_to_end = False  # whether we have raised `CallOver` in the agent's function
        self._has_ended = False  # whether the agent's function has returned or raised
        # The error that made the current event fail, if any.
        self._error: BaseException | None = None
        self._refusal: Refused | None = None

    @property
    def has_begun(self) -> bool:
        """Whether the agent's function has started its `async for` loop."""
        return self._units is not None

    @property
    def is_idle(self) -> bool:
        """Whether the loop is between events, so that no event can be blamed for an error."""
        return self._error is None and self._last_stage().unit is None

    @property
    def internal_error(self) -> Exception | None:
        """The error that ended the loop, if effactor or the broker raised it. Otherwise None.

        The error is returned even if the agent's function has caught it.
        """
        error = self._error
        if isinstance(error, _INTERNAL_ERRORS):
            return error
        broker_error = self._last_stage().broker_error
        return broker_error if error is broker_error else None

    def refuse(self, text: str) -> NoReturn:
        """Raise `Refused` with the message *text*, and make sure that the agent ends.

        The agent ends even if its function catches the error, or if the error is raised in another
        task.
        """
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
        """Record that the function began a second loop. That loop will not receive any events."""
        self._is_repeated = True
        self._is_open = False

    def fail(self, error: BaseException) -> None:
        """Keep the current event from committing, even if the agent catches *error*."""
        self._error = error
        self._is_open = False

    async def next(self) -> Any:
        """Commit the event that the agent has just handled, and return the next item.

        In a join, an event commits only after the last of its pairs.
        """
        if not self._is_open or current_task(self._event_loop) is not self._task:
            await self._open()
        assert self._units is not None
        consumer, steps, size, _ = self._units
        is_waiting = False
        try:
            while True:
                unit = consumer.unit
                if unit is not None and not consumer.later_items:
                    if self._loses_commit and not unit.is_tick and not unit.is_filtered:
                        self._offer_fault(consumer)
                    if not consumer.commit():
                        await unit.finish()
                        self._offer_fault(consumer)
                        consumer.commit()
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
                if consumer.listed.add(item) or consumer.taken <= consumer.one_by_one_until:
                    return consumer.begin_list()
        except CallOver:
            raise
        except BaseException as error:
            if not is_waiting:  # being cancelled while waiting for an event is not a failure
                self.fail(error)
            # The agent wrote something like `stream.map(f).batch(10)`, and `f` has used a table,
            # which is not allowed before `batch`. Every event would fail in the same way, so end
            # the agent instead of retrying.
            if size and isinstance(error, NotInEvent):
                self.refuse(_TABLE_BEFORE_LIST)
            raise
        self._is_open = False
        raise StopAsyncIteration

    def _offer_fault(self, consumer: EventConsumer) -> None:
        """Let the simulator undo the current unit, as if its worker had died before the commit."""
        # After the app's stop, no worker would be left to get the event again.
        if self._loses_commit is None or consumer.is_over or consumer.app_system.is_draining:
            return
        if self._loses_commit():
            self.fail(StaleStore())
            raise CallOver  # no `except Exception` would see a real crash either

    async def _open(self) -> None:
        """Open the loop when it asks for its first item, or raise if the loop is being misused."""
        iterator = self._iterator
        if current_task() is not self._task:
            what = "another task reads the agent's stream, as with wait_for(anext(...))"
            self.refuse(f"{what}, so it is unknown when an event is done; {INSTEAD_OF_WAITING}")
        if iterator is None or self._is_repeated or self._refusal or self._error is not None:
            if self._is_told_to_end:
                self._end_agent(_CATCHES_ALL)
                await sleep(_ABANDONED_PAUSE)
            self._is_told_to_end = True
            raise CallOver
        if iterator() is None:
            what = "anext(aiter(stream)) leaves the loop at its first event, which is never handled"
            self.refuse(f"{what}; {INSTEAD_OF_WAITING}")
        assert self._units is not None
        self._units.consumer.collect_lists(self._units.size, self._units.within)
        self._iterator = None
        self._is_open = True

    def end(self) -> None:
        """Record that the agent's function has exited.

        If the function misused its stream and caught the resulting `Refused`, raise that error
        again.
        """
        self._has_ended = True
        if self._refusal is not None:
            raise self._refusal

    def check_end(self) -> None:
        """Check that the agent's loop ended properly, after its function exited without an error.

        Raise if the function swallowed an error from effactor or the broker, left the loop in the
        middle of an event, or began a second loop.
        """
        consumer = self._last_stage()
        error = self._error
        if self.internal_error is not None:
            raise self.internal_error
        if consumer.is_over:
            return  # we are shutting down; an unfinished event is redelivered to the next worker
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
    """The iterator that `async for` gets from an agent's stream.

    `async for` keeps its iterator alive. So if this object is already freed when the first item is
    awaited, we know that the agent wrote `anext(aiter(stream))` instead of a loop.
    """

    __slots__ = ("__weakref__", "_is_in_loop", "_loop")

    def __init__(self, loop: AgentLoop) -> None:
        self._loop = loop
        self._is_in_loop = False

    def __aiter__(self) -> Self:
        # Detect a second loop here too, because the agent may store `aiter(stream)` and loop over
        # that iterator twice.
        if self._is_in_loop and not self._loop.is_idle:
            self._loop.repeat()
        self._is_in_loop = True
        return self

    def __anext__(self) -> Coroutine[Any, Any, Any]:
        return self._loop.next()
