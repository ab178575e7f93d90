"""The items of a streamed task: its events, and then its result."""

from dataclasses import dataclass
from datetime import datetime
from typing import Any, Generic, Literal, NamedTuple, TypeAlias, TypeVar, final

from effactor.actors._task import TaskResult

Out_co = TypeVar("Out_co", covariant=True, default=Any)


TaskEventType: TypeAlias = Literal[  # noqa: UP040
    "task_started", "task_progress", "task_chunk", "task_completed", "task_failed", "task_cancelled"
]


@final
class TaskEvent(NamedTuple):
    """An event of a task.

    Each started task has one final event: completed, failed or cancelled. The events of a run are
    one flat stream; `parent_task_id` connects a task to the task that started it. A task of an
    agent outside the run may end after the run.

    Attributes:
        type: The type of the event.
        task_id: The task's id.
        agent_path: Path of its agent.
        data: The input (started), the chunk, the progress data, the output (completed) or the
            error.
        parent_task_id: The id of the task that started this task; None for the first task.
        parent_agent_path: Path of the agent of that task; None for the first task.
        run_id: The id of the run.
        timestamp: The time, in UTC.
        sequence: The number of the event in the run, from 1.
    """

    type: TaskEventType
    task_id: str
    agent_path: str
    data: Any
    parent_task_id: str | None
    parent_agent_path: str | None
    run_id: str
    timestamp: datetime
    sequence: int


@final
@dataclass(frozen=True, slots=True)
class StreamEvent:
    """An item of a streamed task: an event of the task or one of its subtasks.

    Attributes:
        event: The event.
    """

    event: TaskEvent


@final
@dataclass(frozen=True)
class StreamResult(Generic[Out_co]):
    """The last item of a streamed task: its result.

    Attributes:
        result: The result.
    """

    result: TaskResult[Out_co]


StreamItem: TypeAlias = StreamEvent | StreamResult[Out_co]
"""The items of `ref.ask_stream(Task(...))`."""
