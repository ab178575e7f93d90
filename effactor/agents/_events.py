"""The delivery of a task's events to those who follow the task.

An ask for a stream of a task's events also subscribes to all subtasks. The envelope of a subtask
contains the *span* of the task that started it, also if other actors are in between. Without a
subscriber there are no spans and no events.

In a durable run, chunks and progress also go to the run's progress log, which needs no subscriber.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Coroutine
from contextvars import ContextVar
from functools import partial
from itertools import count
from typing import Any, Final, TypeAlias, final

from effactor.actors._task_events import StreamEvent, TaskEvent, TaskEventType
from effactor.programs._step_keys import current_scope
from effactor.topics._errors import Unencodable
from effactor_interpreters.runtime.interface.handler_support import MessageInHandler, Outlet

_LOG: Final = logging.getLogger("effactor.durable")

_make: Final = tuple[Any, ...].__new__
"""Makes a named tuple of its fields, in half the time that its class needs to sort them out."""


Followed: TypeAlias = MessageInHandler["TaskSpan"]
"""The message of a task. Its trail is the span of the task that caused it, if that is followed."""


def outlet_of(envelope: Followed) -> Outlet | None:
    """Return where the events of a task go, if its own sender wants any."""
    outlet = envelope.stream
    return outlet if outlet is not None and outlet.follows else None


def add_to_progress_log(agent: object, kind: TaskEventType, data: object) -> None:
    """In a durable run, append an event of an agent to the progress log, if it can be stored."""
    scope = current_scope.get()
    if scope is None:
        return
    name = type(agent).__name__
    try:
        scope.add_progress({"type": kind, "agent": name, "data": data})
    except Unencodable as error:
        _LOG.warning("the progress log skips a %s of the agent %s: %s", kind, name, error)


class _Follower:
    """One streamed ask, and those around it that follow the same tasks."""

    __slots__ = ("numbers", "outer", "outlet", "run_id")

    def __init__(self, outlet: Outlet, outer: _Follower | None, run_id: str) -> None:
        self.outlet: Outlet = outlet
        self.outer: _Follower | None = outer
        self.run_id: str = run_id if outer is None else outer.run_id
        # Shared by all of them, so that an event has the same number for each.
        self.numbers: count[int] = count(1) if outer is None else outer.numbers


@final
class TaskSpan:
    """A task that is followed, from its start to its end.

    Attributes:
        task_id: The task's id.
        agent_path: Path of its agent.
        follower: Who follows it most closely.
        envelope: The task's envelope.
        below: The tasks that it has asked for and that have not ended, in the order of their start.
    """

    def __init__(self, envelope: Followed, task_id: str, agent_path: str) -> None:
        """Begin; what the agent asks others from now on belongs to it."""
        parent, outlet = envelope.trail, outlet_of(envelope)
        follower: _Follower | None = None if parent is None else parent.follower
        if outlet is not None:
            outlet.generates = True
            follower = _Follower(outlet, follower, task_id)
        assert follower is not None  # else there is no span
        self.task_id: str = task_id
        self.agent_path: str = agent_path
        self._parent = parent
        self._parent_task_id = None if parent is None else parent.task_id
        self._parent_path = None if parent is None else parent.agent_path
        self._now = envelope.time_of_day
        self.envelope: Followed = envelope
        self.follower: _Follower = follower
        self._ended = False
        self.below: dict[TaskSpan, None] = {}
        if parent is not None:
            parent.below[self] = None
        envelope.trail = self

    def tell(self, kind: TaskEventType, data: Any) -> bool:
        """Tell all followers at once.

        Returns:
            Whether there is room for more; else `room` is to be awaited. After the end nothing is
            told, and there is room.
        """
        if self._ended:
            return True
        nearest = self.follower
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
        return self.pass_on(StreamEvent(_make(TaskEvent, fields)))

    def pass_on(self, event: StreamEvent) -> bool:
        """Give all followers an event, and return what `tell` does."""
        has_room = True
        follower: _Follower | None = self.follower
        while follower is not None:
            outlet = follower.outlet
            outlet.push(event)
            if outlet.credits <= 0:
                has_room = False
            follower = follower.outer
        return has_room

    def end(self, kind: TaskEventType, data: Any) -> bool:
        """Tell all followers the end, after those of the streams that the task has left."""
        for span in list(self.below):
            outlet = span.envelope.stream
            if outlet is not None and outlet.closed:
                # It is being interrupted, but may notice this after the last listener has left.
                for late in reversed(span.all_below()):
                    late.last("task_cancelled", None)
        return self.last(kind, data)

    def last(self, kind: TaskEventType, data: Any) -> bool:
        """Tell all followers the end, and nothing after it; takes and returns what `end` does."""
        has_room = self.tell(kind, data)
        self._ended = True
        if self._parent is None:
            return True  # only its result follows: an interrupt must not come before that
        self._parent.below.pop(self, None)
        return has_room

    def all_below(self) -> list[TaskSpan]:
        """List this task and all below it that have not ended, each before those below it."""
        found: list[TaskSpan] = [self]
        for span in found:  # which grows
            found.extend(span.below)
        return found

    def relay(self) -> Relay:
        """Return what takes the events of its subtasks in another process."""
        return Relay(self)

    async def room(self) -> None:
        """Wait until every follower has room, or has left."""
        follower: _Follower | None = self.follower
        while follower is not None:
            await follower.outlet.room()
            follower = follower.outer


@final
class Relay:
    """Takes the events of subtasks in another process, for the followers of a task.

    Attributes:
        parent: Makes the task's span in that process, from the outlet that leads here.
    """

    def __init__(self, span: TaskSpan) -> None:
        self._span = span
        self.parent: Any = partial(_far_span, span.task_id, span.agent_path, span.follower.run_id)
        self.room: Callable[[], Coroutine[Any, Any, None]] = span.room

    @property
    def credits(self) -> int:
        """How many events the nearest follower has room for."""
        return self._span.follower.outlet.credits

    def push(self, item: StreamEvent) -> None:
        """Number an event, and give it to the followers."""
        number = next(self._span.follower.numbers)
        self._span.pass_on(StreamEvent(item.event._replace(sequence=number)))


def _far_span(task_id: str, agent_path: str, run_id: str, outlet: Outlet) -> TaskSpan:
    span = object.__new__(TaskSpan)  # it tells nothing itself, and has no envelope
    span.task_id, span.agent_path, span.below = task_id, agent_path, {}
    span.follower = _Follower(outlet, None, run_id)
    return span


CURRENT: Final[ContextVar[TaskSpan | None]] = ContextVar("effactor_task", default=None)
"""The task that an agent's code works on, also in its asyncio tasks; None without a listener.

The context variables are those of the agent, which does one task at a time.

An agent sets it for each task that somebody follows, and reads it to send that task's events.
"""
