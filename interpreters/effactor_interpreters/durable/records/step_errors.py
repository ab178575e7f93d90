"""Errors for a step that the current code cannot complete."""

from typing import TYPE_CHECKING, Self

if TYPE_CHECKING:
    from effactor.topics._errors import Unencodable


class StepStuck(Exception):
    """The current code cannot complete a step, so the run is stuck. The message says why.

    Attributes:
        stop: If the step was stopped before a new checkpoint, the identity of that stop. A `resume`
            then lets the step pass it. See `performing/unreached_calls.py`.
    """

    def __init__(self, reason: str, *, stop: str = "") -> None:
        super().__init__(reason)
        self.stop = stop


class OutcomeUnstorable(StepStuck):
    """A step or a checkpoint has had its effect, but its outcome cannot be stored."""

    @classmethod
    def of(cls, what: str, refusal: Unencodable) -> Self:
        """Make the error for *what*, such as "the step `call charge(5)`"."""
        return cls(
            f"{what} has had its effect, but its outcome cannot be stored: {refusal.reason}; the "
            "next process runs the step again, with the same key"
        )
