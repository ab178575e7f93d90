"""Delivers a task's events to its subscribers.

A caller that asks for a task's event stream also subscribes to all subtasks. A `TaskSpan`
represents a running task that has subscribers. The envelope of a subtask carries the span of the
task that started it, even if the message passed through other actors. Without a subscriber there
are no spans and no events.

In a durable run, chunks and progress also go to the run's progress log, which needs no subscriber.
"""

from collections.abc import Callable, Coroutine
from contextvars import ContextVar
from functools import partial
from itertools import count
from typing import Any, Final, final

from effactor._internal.shown_errors import get_logger
from effactor._steps.scopes import progress_writer
from effactor.actors._task_events import StreamEvent, TaskEvent, TaskEventType
from effactor.topics._errors import Unencodable
from effactor_interpreters.runtime.interface.handler_support import MessageInHandler, Outlet

_LOG: Final = get_logger("effactor.durable")

_new_tuple: Final = tuple[Any, ...].__new__
"""Builds a named tuple from a tuple of its fields, twice as fast as the named tuple's constructor.
"""


type TaskEnvelope = MessageInHandler[TaskSpan]
"""The envelope (metadata) of a `Task` message. If somebody subscribes to the events of the parent
task, the envelope's `trail` attribute holds the parent's `TaskSpan`.
"""


def outlet_of(envelope: TaskEnvelope) -> Outlet | None:
    """Return the stream back to the task's sender, or None if the sender did not ask for events."""
    outlet = envelope.stream
    return outlet if outlet is not None and outlet.follows else None


def add_to_progress_log(agent: object, kind: TaskEventType, data: object) -> None:
    """Append an agent's event to the progress log of the current run, if there is one.

    Data that cannot be encoded is skipped with a warning.
    """
    write = progress_writer()
    if write is None:
        return
    name = type(agent).__name__
    try:
        write({"type": kind, "agent": name, "data": data})
    except Unencodable as error:
        _LOG.warning("the progress log skips a %s of the agent %s: %s", kind, name, error)


class _Subscriber:
    """A caller that receives a task's events as a stream.

    Subscribers form a linked list: `outer` is the subscriber of an enclosing task, which receives
    the same events.
    """

    __slots__ = ("numbers", "outer", "outlet", "run_id")

    def __init__(self, outlet: Outlet, outer: _Subscriber | None, run_id: str) -> None:
        self.outlet: Outlet = outlet
        self.outer: _Subscriber | None = outer
        self.run_id: str = run_id if outer is None else outer.run_id
        # Nested subscribers share one counter, so they all see the same sequence number for an
        # event.
        self.numbers: count[int] = count(1) if outer is None else outer.numbers


@final
class TaskSpan:
    """Represents a running task that has subscribers, and sends its events to them.

    Attributes:
        task_id: The task's id.
        agent_path: The path of the agent that runs the task.
        subscriber: The innermost subscriber, which links to the subscribers of enclosing tasks.
        envelope: The task's envelope.
        subtasks: The spans of the subtasks that are still running, in the order they started.
    """

    def __init__(self, envelope: TaskEnvelope, task_id: str, agent_path: str) -> None:
        """Create the span, and store it in the task's *envelope*.

        Any task that the agent sends meanwhile finds the span there, and becomes its subtask.
        """
        parent, outlet = envelope.trail, outlet_of(envelope)
        subscriber: _Subscriber | None = None if parent is None else parent.subscriber
        if outlet is not None:
            outlet.generates = True
            subscriber = _Subscriber(outlet, subscriber, task_id)
        assert subscriber is not None  # spans are only created for tasks with a subscriber
        self.task_id: str = task_id
        self.agent_path: str = agent_path
        self._parent = parent
        self._parent_task_id = None if parent is None else parent.task_id
        self._parent_path = None if parent is None else parent.agent_path
        self._now = envelope.time_of_day
        self.envelope: TaskEnvelope = envelope
        self.subscriber: _Subscriber = subscriber
        self._ended = False
        self.subtasks: dict[TaskSpan, None] = {}
        if parent is not None:
            parent.subtasks[self] = None
        envelope.trail = self

    def emit(self, kind: TaskEventType, data: Any) -> bool:
        """Send an event to all subscribers without waiting. Does nothing once the task has ended.

        Returns:
            False if a subscriber's buffer is full. The caller should then await `room()`.
        """
        if self._ended:
            return True
        nearest = self.subscriber
        fields = (
            kind,
            self.task_id,
            self.agent_path,
            data,
            self._parent_task_id,
            self._parent_path,
            nearest.run_id,
            self._now(),
            next(nearest.numbers),
        )
        return self.broadcast(StreamEvent(_new_tuple(TaskEvent, fields)))

    def broadcast(self, event: StreamEvent) -> bool:
        """Push an event to all subscribers. Return False if a subscriber's buffer is full."""
        has_room = True
        subscriber: _Subscriber | None = self.subscriber
        while subscriber is not None:
            outlet = subscriber.outlet
            outlet.push(event)
            if outlet.credits <= 0:
                has_room = False
            subscriber = subscriber.outer
        return has_room

    def end(self, kind: TaskEventType, data: Any) -> bool:
        """Emit the task's final event. Return False if a subscriber's buffer is now full.

        The caller should then await `room()`. Before the final event, we emit `task_cancelled` for
        each running subtask whose stream this task has stopped reading.
        """
        for span in list(self.subtasks):
            outlet = span.envelope.stream
            if outlet is not None and outlet.closed:
                # This task has stopped reading the subtask's stream, which cancels the subtask. By
                # the time the subtask notices, the subscribers may be gone. So we emit
                # `task_cancelled` for the subtask and its descendants now.
                for late in reversed(span.with_descendants()):
                    late.emit_final("task_cancelled", None)
        return self.emit_final(kind, data)

    def emit_final(self, kind: TaskEventType, data: Any) -> bool:
        """Emit the task's last event, and suppress any later events.

        Return False if the caller should await `room()` to let a slow subscriber catch up.
        """
        has_room = self.emit(kind, data)
        self._ended = True
        if self._parent is None:
            # Never make a top-level task wait for a slow subscriber after its final event. The task
            # is about to return its result, which would be lost if the wait were interrupted.
            return True
        self._parent.subtasks.pop(self, None)
        return has_room

    def with_descendants(self) -> list[TaskSpan]:
        """Return this span and the spans of all running descendants, parents before children."""
        found: list[TaskSpan] = [self]
        for span in found:  # breadth-first: the list grows while we iterate
            found.extend(span.subtasks)
        return found

    def relay(self) -> Relay:
        """Return a receiver for the events of subtasks that run in another process."""
        return Relay(self)

    async def room(self) -> None:
        """Wait until every subscriber has buffer space for another event, or has unsubscribed."""
        subscriber: _Subscriber | None = self.subscriber
        while subscriber is not None:
            await subscriber.outlet.room()
            subscriber = subscriber.outer


@final
class Relay:
    """Forwards the events of subtasks in another process to the parent task's subscribers.

    Attributes:
        parent: A function that the other process calls to create a proxy for the parent task's
            span. Its argument is the stream that sends events back to this relay.
    """

    def __init__(self, span: TaskSpan) -> None:
        self._span = span
        self.parent: Any = partial(
            _remote_parent_span, span.task_id, span.agent_path, span.subscriber.run_id
        )
        self.room: Callable[[], Coroutine[Any, Any, None]] = span.room

    @property
    def credits(self) -> int:
        """How many more events fit into the innermost subscriber's buffer."""
        return self._span.subscriber.outlet.credits

    def push(self, item: StreamEvent) -> None:
        """Assign the next sequence number to an event, and send it to the subscribers."""
        number = next(self._span.subscriber.numbers)
        self._span.broadcast(StreamEvent(item.event._replace(sequence=number)))


def _remote_parent_span(task_id: str, agent_path: str, run_id: str, outlet: Outlet) -> TaskSpan:
    # Skip `__init__`: this span is a proxy for a task in another process. It has no envelope, and
    # emits no events of its own.
    span = object.__new__(TaskSpan)
    span.task_id, span.agent_path, span.subtasks = task_id, agent_path, {}
    span.subscriber = _Subscriber(outlet, None, run_id)
    return span


CURRENT_SPAN: Final[ContextVar[TaskSpan | None]] = ContextVar("effactor_task", default=None)
"""The span of the task that the agent is running, or None if the task has no subscribers.

The agent reads it to emit events. Each agent has its own context and runs one task at a time, so
tasks cannot overwrite each other's value. asyncio tasks that the agent starts inherit the value.
"""
