"""`Attempts`: restarts an agent's function after each failure, and reports when the agent ends.

What happens after a failure depends on how many unhandled events the function had received:

- Several: we cannot know which event is bad. They are redelivered immediately, one by one, and the
  failure does not count as an attempt.
- One: if its sender awaits a reply, the sender gets the error, and the event is a dead letter at
  once. Otherwise the event is retried after a pause, until it becomes a dead letter. Meanwhile the
  function handles the events of other partitions. If `on_window_close` has failed, that window is
  dead-lettered instead, and the event is redelivered.
- None: the function cannot start, perhaps because its database is down. It is retried forever. Only
  broker errors use up the attempts, because a group member that the broker has ended never
  recovers. `OutOfOrder` and `JoinRefused` end the agent immediately. So does `Refused`, even during
  an event.

An event is not at fault if its tables are no longer valid, or if a schema registry is unavailable:
it is redelivered without using up an attempt. A failure of the tables themselves ends the agent,
even if the function catches the error.
"""

from asyncio import CancelledError, current_task
from collections.abc import Awaitable, Callable, Generator
from functools import partial
from math import inf
from typing import Final, NamedTuple, final

from effactor._internal.context_managers import contextmanager
from effactor._internal.quoting import quoted
from effactor.actors._errors import ActorStopped
from effactor.stream_agents._loop.agent_loop import AgentLoop, CallOver, Refused
from effactor.stream_agents._loop.consumer import EventConsumer
from effactor.stream_agents._loop.failures import EntryFailed, StaleStore, WrongTime
from effactor.stream_agents._records.batches import MemberPartition, Position
from effactor.stream_agents._records.handling import CURRENT_ATTEMPT
from effactor.stream_agents._records.serdes import RegistryUnavailable
from effactor_interpreters.fibers.context.variables import leave_values
from effactor_interpreters.runtime.interface.consumer_groups import FailedAttempts

_FIRST_PAUSE: Final = 0.1
_LONGEST_PAUSE: Final = 10.0
"""The longest delay, in seconds, between restarts of a function that fails before it gets an event.
The delay starts at `_FIRST_PAUSE` and doubles each time.
"""


class OutOfOrder(RuntimeError):
    """An agent with `concurrency > 1` used a feature that needs ordered events. Never retried."""


class JoinRefused(ValueError):
    """A join cannot work as it is written. Another attempt would not help."""


@contextmanager
def stray_cancellation_as_error() -> Generator[None]:
    """Turn a `CancelledError` into a `RuntimeError` unless the current task was cancelled.

    This keeps the task from ending silently when something that it awaits is cancelled.
    """
    try:
        yield
    except CancelledError as error:
        task = current_task()
        if task is None or task.cancelling():
            raise
        raise RuntimeError("a task or future that the function awaited was cancelled") from error


class _FailedEvent(NamedTuple):
    """The most recent event that failed in a partition, with its failed attempts so far."""

    id: str
    attempts: FailedAttempts


class _FailedStarts(NamedTuple):
    """Tracks consecutive failures of an agent's function that no event has caused.

    `handled` is the consumer's number of handled events at the first failure. If that number
    changes, the agent has made progress, and the tracking starts over.
    """

    handled: int
    attempts: FailedAttempts
    pause: float


@final
class Attempts:
    """Runs a function that handles a consumer's events, and restarts it when it fails.

    Args:
        name: The name of the agent or background task, for messages.
        consumer: Returns the consumer to read from, which changes if the function calls `group_by`.
        function: The function to run. Each call gets a new `AgentLoop`.
        is_agent: Whether the function is the user's. Only then could a repeated event show.

    Attributes:
        why: The reason why the function ended permanently. Empty if the app simply stopped.
    """

    def __init__(
        self,
        name: str,
        consumer: Callable[[], EventConsumer],
        function: Callable[[AgentLoop], Awaitable[None]],
        *,
        is_agent: bool = False,
    ) -> None:
        self.why: str = ""
        self._name = name
        self._consumer = consumer
        self._function = function
        self._here = consumer().topic.app._connected()
        self._observer = self._here.system.stream_observer
        self._loses_commit: Callable[[], bool] | None = None
        if self._observer is not None and is_agent:
            self._loses_commit = partial(self._observer.loses_commit, name)
        self._failed_events: dict[MemberPartition, _FailedEvent] = {}
        self._failed_starts: _FailedStarts | None = None

    async def run(self) -> None:
        """Keep calling the function until it returns, fails permanently, or the app stops."""
        why = "it was cancelled"
        has_returned = False
        try:
            while True:
                loop = AgentLoop(self._consumer, self._end, self._loses_commit)
                try:
                    await self._call(loop)
                except SystemExit as error:
                    # Convert `SystemExit` to an ordinary error. Otherwise the whole worker would
                    # exit, possibly with status 0.
                    why = f"its function raised {quoted(error)}"
                    raise RuntimeError(why) from error
                except Refused as error:
                    why = str(error)
                    # The agent's code has misused its stream, which is not the current event's
                    # fault. So put the event back without counting a failed attempt.
                    self._consumer().rewind()
                    raise
                except Exception as error:
                    tables = self._consumer().tables
                    if tables is not None and tables.failure is not None:
                        why = str(tables.failure)
                        tables.raise_failure()
                    why = f"its function failed: {quoted(error)}"
                    await self._on_failure(loop.internal_error or error, loop)
                else:
                    why = "its function has returned"
                    has_returned = True
                    return
                if self._consumer().is_over:
                    return
        finally:
            # If the function raised, our caller reports the exception. So `_end` needs to log a
            # message only if the function simply returned.
            self._end(why, is_reported=not has_returned)

    def _end(self, why: str, *, is_reported: bool = False) -> None:
        """Record why the agent has ended, and leave its consumer group.

        Do nothing if the app is stopping.
        """
        here = self._here
        if here.is_stopping or self._consumer().is_over:
            return
        self.why = why
        if not is_reported:
            here.system.log.warning("%s handles no more events here: %s", self._name, why)
        here.ended = here.ended or ActorStopped(self._name, None, f"has ended: {why}")
        self._consumer().leave()

    async def _call(self, loop: AgentLoop) -> None:
        CURRENT_ATTEMPT.set(
            None
        )  # the new call must not inherit the failed event from the previous call
        leave_values()
        try:
            with stray_cancellation_as_error():
                await self._function(loop)
        except* CallOver:
            # We need `except*`, because `CallOver` arrives in an exception group if the agent's
            # loop is inside a `TaskGroup`.
            pass
        finally:
            loop.end()
        self._consumer().raise_failure()
        loop.check_end()

    async def _on_failure(self, error: Exception, loop: AgentLoop) -> None:
        """Handle a failure of the agent's function.

        Senders that await a reply get the error, and their events become dead letters at once.
        Other events are retried first.
        """
        consumer = self._consumer()
        if loop.is_idle:
            # Put back any events that `stream.batch` has collected but not yet delivered.
            consumer.rewind()
        events = consumer.unhandled()
        awaited = sum(map(self._here.replies.may_be_awaited, consumer.asks.waiting.values()))
        is_unheard = awaited < len(events)
        if isinstance(error, StaleStore) or (
            events and not consumer.has_tables_for(events[0].batch)
        ):
            consumer.rewind()
        elif isinstance(error, RegistryUnavailable):
            consumer.system.log.warning("%s waits, because %s", self._name, error)
            await error.wait(lambda seconds: consumer.member.pause(seconds, consumer.rewind))
            consumer.rewind()
        elif len(events) > 1 and consumer.handled >= consumer.one_by_one_until:
            text = "%s: %d events failed together, and are tried one by one: %s"
            consumer.system.log.warning(text, self._name, len(events), quoted(error))
            if is_unheard:
                self._report(error)
            consumer.one_by_one_until = consumer.taken
            consumer.rewind()
        elif not events:
            consumer.fail(error)
            await self._on_start_failure(consumer, error)
        elif not isinstance(error, EntryFailed) and consumer.fail(error):
            # The sender gets the error at once, so we do not retry. But we cannot know whether it
            # still waits, or has taken the reply of an earlier attempt. So we keep the event.
            if is_unheard:
                text = "%s: an event failed, and its sender may not see the error: %s"
                consumer.system.log.warning(text, self._name, quoted(error), exc_info=error)
                self._report(error, is_dead_letter=True)
            consumer.dead_letter(
                self._name, lambda event: f"{event} failed in an ask: {quoted(error)}"
            )
        else:
            self._on_event_failure(consumer, events[0], error)

    def _report(self, error: Exception, *, is_dead_letter: bool = False) -> None:
        """Tell the simulator, if there is one, of an error that no sender receives."""
        if self._observer is not None:
            cause = error.__cause__ if isinstance(error, EntryFailed) else None
            reported = error if cause is None else cause
            self._observer.on_error(self._name, reported, is_dead_letter=is_dead_letter)

    def _on_event_failure(self, consumer: EventConsumer, event: Position, error: Exception) -> None:
        partition = MemberPartition(event.member, event.batch.partition)
        failed = self._failed_events.get(partition)
        if failed is None or failed.id != event.id:
            failed = self._failed_events[partition] = _FailedEvent(event.id, consumer.attempts())
        seconds = failed.attempts.failed(self._name, f"handling {event.id}", error)
        if seconds is not None and not isinstance(error, WrongTime | OutOfOrder):
            self._report(error)
            consumer.retry_after(min(seconds, consumer.topic.app._connected().longest_pause))
            return
        # We are giving up on this event, so forget its failed attempts. If an operator resends it
        # later, it has the same id, and its count must start from zero.
        del self._failed_events[partition]
        self._report(error, is_dead_letter=True)
        if isinstance(error, EntryFailed):
            error.dead_letter()
            consumer.rewind()
        else:
            consumer.dead_letter(self._name, failed.attempts.reason)

    async def _on_start_failure(self, consumer: EventConsumer, error: Exception) -> None:
        """Handle a failure that no event caused: wait before the next call, or re-raise *error*."""
        if isinstance(error, OutOfOrder | JoinRefused):
            raise error  # each further call would be refused too
        starts = self._failed_starts
        if starts is None or starts.handled != consumer.handled:
            starts = _FailedStarts(consumer.handled, consumer.attempts(), _FIRST_PAUSE)
        self._failed_starts = starts._replace(pause=min(2 * starts.pause, _LONGEST_PAUSE))
        longest = consumer.topic.app._connected().longest_pause
        # Only `App.test_context` sets a finite `longest_pause`, so this detects a test. In a test
        # we limit the number of restarts, because the test would otherwise never end.
        is_test = longest != inf
        seconds: float | None = starts.pause
        if is_test or error is consumer.broker_error:
            seconds = starts.attempts.failed(self._name, "its function", error)
        else:
            text = "%s: its function failed, and is called again in %g s: %s"
            consumer.system.log.warning(text, self._name, seconds, quoted(error), exc_info=error)
        if seconds is None:
            raise error
        self._report(error)
        await consumer.member.pause(min(seconds, longest), consumer.rewind)
        consumer.rewind()
