"""What one execution of a step's code has reached, and whether its attempt has failed."""

from dataclasses import dataclass, field
from typing import (
    TYPE_CHECKING,
    final,
)

from effactor._steps.checkpoints import CheckpointId

if TYPE_CHECKING:
    from effactor._steps.expected_calls import ExpectedCalls


@final
@dataclass(slots=True)
class StepAttempt:
    """One attempt of a retry inside a step. Tasks that the attempt started may outlive it."""

    has_failed: bool = False


@final
@dataclass(slots=True, eq=False)
class ScopeExecution:
    """What a `RepetitionCheck` knows about one execution of a durable step's code.

    The code is the function of a step or of a checkpoint, a handler, or one attempt of a retry
    inside a step. Only the check `FirstCalls` uses the attributes after *expected*.

    Attributes:
        task: The asyncio task or actor that runs the code. None if it is not known.
        needs_task: Whether the code is a step's `free_call` whose task is yet to be created.
        reached: The paths of the checkpoints that the code has come to, or need not come to.
        expected: The stored calls that the code has yet to reach. None until first needed.
        is_predictable: False once the next execution may rightly make other calls, for example
            because a checkpoint has failed, and may then succeed.
        has_failed_attempt: Whether a retry inside this code has had a failed attempt.
        names: The names of the reached checkpoints.
        unreached: The checkpoints of earlier executions that the code has not come to, by path.
            None until they are first needed.
        has_recognized_call: Whether one of the reached checkpoints had a stored outcome.
        has_warned: Whether we have logged that the code may be repeating a call.
    """

    task: object = None
    needs_task: bool = False
    reached: set[str] = field(default_factory=set[str])
    expected: ExpectedCalls | None = None
    is_predictable: bool = True
    has_failed_attempt: bool = False
    names: set[str] = field(default_factory=set[str])
    unreached: dict[str, CheckpointId] | None = None
    has_recognized_call: bool = False
    has_warned: bool = False

    def on_call_started(self, task: object) -> None:
        """Take the task of a `free_call` as `task`, if that call is the step itself."""
        if self.needs_task:
            self.needs_task = False
            self.task = task

    def begin_attempt(self, task: object, *, is_predictable: bool) -> ScopeExecution:
        """Return the state for an attempt, which has not reached the calls of failed attempts."""
        return ScopeExecution(
            task,
            is_predictable=self.is_predictable and is_predictable,
            reached=set(self.reached),
            names=set(self.names),
            has_recognized_call=self.has_recognized_call,
        )

    def on_attempt_succeeded(self, attempt: ScopeExecution) -> None:
        """Count the calls of *attempt* as calls of this execution."""
        self.is_predictable &= attempt.is_predictable and not attempt.has_failed_attempt
        self.reached |= attempt.reached
        self.names |= attempt.names
        self.expected = None
        self.unreached = None
        self.has_recognized_call |= attempt.has_recognized_call
