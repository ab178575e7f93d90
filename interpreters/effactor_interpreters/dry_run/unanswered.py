"""A step that gets no answer, as with `never()`. It waits until a timeout or a race ends it."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, final

from effactor.programs._program import Program

if TYPE_CHECKING:
    from effactor_interpreters.fibers.timer_handle import TimerHandle


class NeverAnswered(BaseException):
    """Raised by a stub that is `never()`. It is no `Exception`, which would be the step's error."""


@final
@dataclass(slots=True, eq=False, repr=False)
class UnansweredEffect(Program[Any, Any, Any]):
    """What the handler of effects returns for `never()`, because a handler has no fiber."""

    step: str


@final
@dataclass(slots=True, eq=False)
class UnansweredStep:
    """A fiber's wait for a step that never answers.

    Attributes:
        step: The step, as text.
        on_interrupt: Is called if the program stops waiting.
        timer: The timer of the step's own timeout, which only an ask can have.
        advice: What the user should do if nothing ends the wait.
    """

    step: str
    on_interrupt: Callable[[], None] | None = None
    timer: TimerHandle | None = None
    advice: str = "its answer is never(), and no timeout ends the wait; add one, or give an answer"

    def _cancel_wait(self) -> bool:
        if self.timer is not None:
            self.timer.cancel()
        if self.on_interrupt is not None:
            self.on_interrupt()
        return True

    def describe(self) -> str:
        return self.step
