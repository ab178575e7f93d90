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

    A task that a durable step sends is a *subtask*, and keeps its keys and checkpoints when the
    step is repeated. effactor recognizes it by its receiver, its input, and the number of equal
    subtasks before it. Its id and the arguments of the agent's constructor do not count.

    **Agents that differ only in their constructors' arguments.** If a repeated step asks such
    agents with equal inputs in another order, the run is stuck. effactor does not check that order
    for tells. The run is also stuck if one attempt sends equal inputs through two factories that
    differ only inside a lambda, or inside an object that is no dataclass or model. Partials of
    equal objects count as one factory.

    **Retries.** Give each subtask its own `retry`, or use the agent's `retries`. A `retry` raises
    `TypeError` if it is around several subtasks, around `free_ask_stream`, or around a checkpoint
    that sends a subtask. Publishing a subtask to a topic raises `TypeError` too.

    **Subtasks that store no checkpoints.** In the following cases, a repeated `PydanticAgent` would
    ask its model again, and the model might choose other payments. So `step_key()` raises
    `RuntimeError` in its tools, and only tools that need no key work.

    - The subtask is sent with `tell`, or on the event loop of another thread. Outside of tools, its
      key stays the same. It writes to the run's progress log until the step ends.
    - The subtask runs on a host, or comes from a host. Outside of tools, its key stays the same. It
      writes to the progress log.
    - The subtask goes to a mailbox on Redis. Outside of tools, its key stays the same. It does not
      write to the progress log.
    - The subtask comes from the `on_started` of an actor that the step spawns, or from a handler
      that the step has reached with a message that is no task and has no id. `step_key()` raises
      `RuntimeError` outside of tools too, and the subtask does not write to the progress log.

    An actor's timers and its other hooks are no part of a run, so their keys are random.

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
