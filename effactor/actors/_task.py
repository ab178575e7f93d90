"""`Task` and `TaskResult`: the request to an agent and its reply."""

from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum
from typing import TYPE_CHECKING, Any, Generic, Protocol, TypeVar, cast, final, override

from effactor._internal.quoting import outlined
from effactor.actors._message import TaskMessage

In_co = TypeVar("In_co", covariant=True)
Out = TypeVar("Out")
Out_co = TypeVar("Out_co", covariant=True)
Out_contra = TypeVar("Out_contra", contravariant=True)


@final
@dataclass(frozen=True)
class Task(TaskMessage, Generic[In_co]):  # noqa: UP046
    """A task for an agent: `await ref.ask(Task("a long text"))`.

    Attributes:
        input: The argument of `execute`.
        id: The id in events and in the result; None for a number from the agent's system, or in a
            durable run for the task's `step_key()`.
    """

    input: In_co
    id: str | None = None

    def __init__(self, input: In_co, id: str | None = None) -> None:  # noqa: A002 - the fields
        # Hand-written for speed. A frozen dataclass's generated `__init__` calls
        # `object.__setattr__` for each field, which takes twice as long.
        fields = self.__dict__
        fields["input"] = input
        fields["id"] = id

    @override
    def _reply_by(self, execute: Callable[[Any], Any]) -> Any:
        return TaskResult(self.id or "", execute(self.input))


if TYPE_CHECKING:

    class Assignment(Protocol[In_co, Out_contra]):  # type: ignore[misc]  # pyright: ignore[reportInvalidTypeVarUse]
        """The message type of an agent that takes a `Task[In]` and produces an `Out`.

        It exists only for type checkers: `ActorRef[Assignment[str, int]]` is a ref to an agent from
        `str` to `int`.
        """

        @property
        def input(self) -> In_co:
            """The argument of `execute`."""
            ...

else:

    class Assignment:
        """The message type of an agent that takes a `Task[In]` and produces an `Out`.

        It has no instances. At run time, `Assignment[In, Out]` is `Any`, so that an agent may also
        have handlers for other messages.
        """

        def __class_getitem__(cls, types: Any) -> Any:
            return Any


class TaskStatus(Enum):
    """The state of a task: `PENDING`, `RUNNING`, `COMPLETED`, `FAILED` or `CANCELLED`."""

    PENDING = "pending"
    RUNNING = "running"
    COMPLETED = "completed"
    FAILED = "failed"
    CANCELLED = "cancelled"


@final
@dataclass(frozen=True)
class TaskResult(Generic[Out_co]):  # noqa: UP046
    """The result of a task: an output or an error.

    An ask raises the agent's exception, so its reply always has an output. Results with errors come
    from `TaskResult.failed`, `flatMap` and quorums.

    Attributes:
        task_id: The task's id.
        output: The result of `execute`, or the list of chunks of an async generator. None if there
            is an error.
        error: The error, or None.
        status: `COMPLETED`, `FAILED` or `CANCELLED`.
    """

    task_id: str
    output: Out_co = cast("Out_co", None)  # noqa: RUF009 - None stands for any output where there is none
    error: BaseException | None = None
    status: TaskStatus = TaskStatus.COMPLETED

    def __init__(
        self,
        task_id: str,
        output: Out_co = cast("Out_co", None),  # noqa: B008 - as above
        error: BaseException | None = None,
        status: TaskStatus = TaskStatus.COMPLETED,
    ) -> None:
        # Writing to `__dict__` is faster than a frozen dataclass's generated `__init__`.
        fields = self.__dict__
        fields["task_id"] = task_id
        fields["output"] = output
        fields["error"] = error
        fields["status"] = status

    @staticmethod
    def pure[Out](output: Out, task_id: str = "") -> TaskResult[Out]:
        """Create a successful result without a task.

        Args:
            output: The output.
            task_id: The id in the result.

        Returns:
            The result.
        """
        return TaskResult(task_id, output)

    @staticmethod
    def failed(error: BaseException, task_id: str = "") -> TaskResult[Any]:
        """Create the result of a failed task.

        Args:
            error: The error.
            task_id: The task's id.

        Returns:
            The result.
        """
        return TaskResult(task_id, error=error, status=TaskStatus.FAILED)

    @property
    def is_success(self) -> bool:
        """Whether there is an output."""
        return self.status is TaskStatus.COMPLETED

    @property
    def is_failure(self) -> bool:
        """Whether there is no output."""
        return self.status is not TaskStatus.COMPLETED

    def get_or_raise(self) -> Out_co:
        """Return the output.

        Returns:
            The output, which may be None.

        Raises:
            BaseException: The error, if there is one.
            RuntimeError: If there is neither.
        """
        if self.is_success:
            return self.output
        if self.error is not None:
            raise self.error
        raise RuntimeError(f"task {self.task_id!r} has no output: it is {self.status.value}")

    def map[Out2](self, function: Callable[[Out_co], Out2]) -> TaskResult[Out2]:
        """Apply a function to the output, if there is one.

        Args:
            function: Takes the output.

        Returns:
            The result with the new output; a failure stays unchanged.
        """
        if self.is_failure:
            return cast("TaskResult[Out2]", self)
        return TaskResult(self.task_id, function(self.output))

    def flatMap[Out2](self, function: Callable[[Out_co], TaskResult[Out2]]) -> TaskResult[Out2]:
        """Apply a function that returns another result, if there is an output.

        Args:
            function: Takes the output.

        Returns:
            The result of the function; a failure stays unchanged.
        """
        return cast("TaskResult[Out2]", self) if self.is_failure else function(self.output)

    def apply[Out2](self, function: TaskResult[Callable[[Out_co], Out2]]) -> TaskResult[Out2]:
        """Apply a function that is the output of another result.

        Args:
            function: The result that contains the function.

        Returns:
            The result with another output, or a failure.
        """
        return function.flatMap(self.map)


def require_task_result(answer: Any) -> TaskResult[Any]:
    """Check that an agent's reply is a `TaskResult`, and return it."""
    if isinstance(answer, TaskResult):
        return answer  # pyright: ignore[reportUnknownVariableType]
    raise TypeError(
        f"an agent must reply with a TaskResult, got {outlined(answer)}: derive it from AgentActor"
    )
