"""The state of the `free_call` or `free_thread` whose function is running."""

from contextvars import ContextVar
from typing import (
    TYPE_CHECKING,
    Final,
    final,
)

if TYPE_CHECKING:
    from effactor._steps.keys import StepKey
    from effactor._steps.subtasks import RetriedSubtasks


@final
class RunningCall:
    """The state of a running `free_call` or `free_thread`, for `step_key()` and similar calls.

    Every call creates an instance, so for speed the class has no `__init__`.

    Attributes:
        key: The result of `step_key` if there is no `KeyScope`. Empty until it is first needed.
        attempt: The result of `step_attempt` if there is no `KeyScope`.
        is_cancelled: Whether a timeout or an interrupt is waiting for the call to end.
        has_ended: Whether the call is over, so that only tasks that it has left behind see it.
        has_thread_ended: Whether the call's function has run in a thread, and has ended there.
        subtasks: Keeps the keys of the call's agent tasks the same in each attempt. Set only if a
            `retry` inside a `KeyScope` may repeat the call.
        unrun_step: If the call has built the step of a transaction, the error for never running it.
        has_run_program: Whether the call has used `run_free`, which may have run that step.
        caller: The fiber that waits for the call, if its function is a method of `system.runs`.
    """

    key: StepKey = ""
    attempt: int = 1
    is_cancelled: bool = False
    has_ended: bool = False
    has_thread_ended: bool = False
    subtasks: RetriedSubtasks | None = None
    unrun_step: str = ""
    has_run_program: bool = False
    caller: object = None


IN_HANDLER: Final = RunningCall()
"""The value of `current_call` inside actors. This object is shared, and must not be modified."""

current_call: Final[ContextVar[RunningCall | None]] = ContextVar("effactor_call", default=None)
"""The `free_call` or `free_thread` call that is running now, or `IN_HANDLER` inside an actor. The
runtime sets this variable, and `@transaction` and the `step_*` functions, such as `step_key`, read
it.
"""
