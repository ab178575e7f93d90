"""`Attempts`: calls the function of an agent again after each failure, and reports its end.

What follows a failure depends on the events that the function had taken and not handled:

- Several: nobody knows which one is bad. They come again at once, one by one, and no attempt
  counts.
- One: its sender gets the error. Without a sender it comes again after a pause, until it is a dead
  letter. Meanwhile the function handles the events of other partitions. If `on_window_close` has
  failed, that window is dead-lettered instead, and the event comes again.
- None: the function cannot start, perhaps for want of its database. It is called again for ever.
  Only errors of the broker use up the attempts, because a member that it has ended never recovers.
  `OutOfOrder` and `JoinRefused` end the agent at once. So does `Refused`, also within an event.

An event is not at fault if its tables are no longer valid, or if a schema registry is unavailable:
it comes again, and no attempt counts.
A failure of the tables themselves ends the agent, whatever the function has made of the error.
"""

from __future__ import annotations

from asyncio import CancelledError, current_task
from contextlib import contextmanager
from math import inf
from typing import TYPE_CHECKING, Final, NamedTuple, final

from effactor._internal.quoting import quoted
from effactor.actors._errors import ActorStopped
from effactor.stream_agents._loop.agent_loop import AgentLoop, CallOver, Refused
from effactor.stream_agents._loop.failures import EntryFailed, Outdated, WrongTime
from effactor.stream_agents._records.batches import MemberPartition, Position
from effactor.stream_agents._records.handling import HANDLED
from effactor.stream_agents._records.serdes import RegistryUnavailable
from effactor_interpreters.fibers.context_variables import leave_values

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Generator

    from effactor.stream_agents._loop.consumer import EventConsumer
    from effactor_interpreters.runtime.interface.consumer_groups import FailedAttempts

_RETURNED: Final = "its function has returned"
_FIRST_PAUSE: Final = 0.1
_LONGEST_PAUSE: Final = 10.0
"""Seconds between the calls of a function that cannot start. They double from the first on."""


class OutOfOrder(RuntimeError):
    """An agent with concurrency does what needs events in order. Another attempt would not help."""


class JoinRefused(ValueError):
    """A join cannot work as it is written. Another attempt would not help."""


@contextmanager
def own_cancellation() -> Generator[None]:
    """Let only a cancellation of this task end it, and not one of what it awaits."""
    try:
        yield
    except CancelledError as error:
        task = current_task()
        if task is None or task.cancelling():
            raise
        raise RuntimeError("a task or future that the function awaited was cancelled") from error


class _FailedEvent(NamedTuple):
    """The event of a partition that has failed last."""

    id: str
    attempts: FailedAttempts


class _FailedStarts(NamedTuple):
    """The failures of a function without an event, since it has handled so many."""

    handled: int
    attempts: FailedAttempts
    pause: float


@final
class Attempts:
    """Calls a function that handles the events of a consumer.

    Args:
        name: Name of the agent, or of what else the function is.
        consumer: Returns the consumer. That may change, because `group_by` makes a new one.
        function: The function, which gets the loop of its call.

    Attributes:
        why: Why it has ended for good, unless that was the end of its app.
    """

    def __init__(
        self,
        name: str,
        consumer: Callable[[], EventConsumer],
        function: Callable[[AgentLoop], Awaitable[None]],
    ) -> None:
        self.why: str = ""
        self._name = name
        self._consumer = consumer
        self._function = function
        self._here = consumer().topic.app.connected()
        self._failed_events: dict[MemberPartition, _FailedEvent] = {}
        self._failed_starts: _FailedStarts | None = None

    async def run(self) -> None:
        """Call the function until it returns, ends for good, or the app stops."""
        why = "it was cancelled"
        try:
            while True:
                loop = AgentLoop(self._consumer, self._end)
                try:
                    await self._call(loop)
                except SystemExit as error:  # which would end a worker with its status, such as 0
                    why = f"its function raised {quoted(error)}"
                    raise RuntimeError(why) from error
                except Refused as error:
                    why = str(error)
                    self._consumer().go_back()  # so that no attempt of an event counts
                    raise
                except Exception as error:
                    tables = self._consumer().tables
                    if tables is not None and tables.failure is not None:
                        why = str(tables.failure)
                        tables.raise_failure()
                    why = f"its function failed: {quoted(error)}"
                    await self._failed(loop.own_error or error, loop)
                else:
                    why = _RETURNED
                    return
                if self._consumer().is_over:
                    return
        finally:
            self._end(why, is_reported=why != _RETURNED)  # an error is reported by who gets it

    def _end(self, why: str, *, is_reported: bool = False) -> None:
        """End for good, unless the app stops anyway."""
        here = self._here
        if here.is_stopping or self._consumer().is_over:
            return
        self.why = why
        if not is_reported:
            here.system.log.warning("%s handles no more events here: %s", self._name, why)
        here.ended = here.ended or ActorStopped(self._name, None, f"has ended: {why}")
        self._consumer().leave()

    async def _call(self, loop: AgentLoop) -> None:
        HANDLED.set(None)  # the new call is no part of the attempt that has failed
        leave_values()
        try:
            with own_cancellation():
                await self._function(loop)
        except* CallOver:  # a `TaskGroup` around the loop puts it into a group
            pass
        finally:
            loop.end()
        self._consumer().raise_failure()
        loop.check_end()

    async def _failed(self, error: Exception, loop: AgentLoop) -> None:
        """Tell those who asked; let the other events come again, or dead-letter them."""
        consumer = self._consumer()
        if loop.is_idle:
            consumer.go_back()  # it may have collected a part of a list
        events = consumer.unhandled()
        if isinstance(error, Outdated) or (events and not consumer.has_tables_for(events[0].batch)):
            consumer.go_back()
        elif isinstance(error, RegistryUnavailable):
            consumer.system.log.warning("%s waits, because %s", self._name, error)
            await error.wait(lambda seconds: consumer.member.pause(seconds, consumer.go_back))
            consumer.go_back()
        elif len(events) > 1 and consumer.handled >= consumer.singly:
            text = "%s: %d events failed together, and are tried one by one: %s"
            consumer.system.log.warning(text, self._name, len(events), quoted(error))
            consumer.singly = consumer.taken
            consumer.go_back()
        elif not events:
            consumer.fail(error)
            await self._start_failed(consumer, error)
        elif not isinstance(error, EntryFailed) and consumer.fail(error):
            consumer.count()  # their senders decide whether to ask again
        else:
            self._event_failed(consumer, events[0], error)

    def _event_failed(self, consumer: EventConsumer, event: Position, error: Exception) -> None:
        partition = MemberPartition(event.member, event.batch.partition)
        failed = self._failed_events.get(partition)
        if failed is None or failed.id != event.id:
            failed = self._failed_events[partition] = _FailedEvent(event.id, consumer.attempts())
        seconds = failed.attempts.failed(self._name, f"handling {event.id}", error)
        if seconds is not None and not isinstance(error, WrongTime | OutOfOrder):
            consumer.retry_after(min(seconds, consumer.topic.app.connected().longest_pause))
            return
        del self._failed_events[partition]  # the event keeps its id if it is sent again
        if isinstance(error, EntryFailed):
            error.dead_letter()
            consumer.go_back()
        else:
            consumer.dead_letter(self._name, failed.attempts.reason)

    async def _start_failed(self, consumer: EventConsumer, error: Exception) -> None:
        """Pause before the next call of a function that had no event, or raise its error."""
        starts = self._failed_starts
        if starts is None or starts.handled != consumer.handled:
            starts = _FailedStarts(consumer.handled, consumer.attempts(), _FIRST_PAUSE)
        self._failed_starts = starts._replace(pause=min(2 * starts.pause, _LONGEST_PAUSE))
        longest = consumer.topic.app.connected().longest_pause
        is_final = isinstance(error, OutOfOrder | JoinRefused)
        is_test = longest != inf  # which is to end
        seconds: float | None = starts.pause
        if is_final or is_test or error is consumer.broken:
            seconds = starts.attempts.failed(self._name, "its function", error)
        else:
            text = "%s: its function failed, and is called again in %g s: %s"
            consumer.system.log.warning(text, self._name, seconds, quoted(error), exc_info=error)
        if seconds is None or is_final:
            raise error
        await consumer.member.pause(min(seconds, longest), consumer.go_back)
        consumer.go_back()
