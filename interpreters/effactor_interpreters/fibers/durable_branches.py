"""`DurableBranch`: what a durable run learns about the structure of its program.

Only a durable run gives its fibers a branch. Operations reach an interpreter through its table, but
the engine itself runs groups, forks, timeouts and retries, and unwinds. So it reports these here.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Literal, NamedTuple, Protocol

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.programs._program import AnyProgram
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.fibers.timer_handle import TimerHandle

Ruling = Literal["pass", "hold", "interrupt"]
"""What becomes of an error: it unwinds on, its fiber stops, or an interrupt replaces it."""


class ErrorJudge(Protocol):
    """Decides whether the errors of a durable run may unwind it."""

    def rule(self, fiber: Fiber, kind: int, error: object) -> Ruling:
        """Decide about a failure or defect that is about to start a finalizer, or end a branch."""
        ...

    def caught(self, error: object) -> None:
        """Learn that the program has caught an error."""

    def made_defect(self, defect: BaseException, position: str) -> None:
        """Learn of a defect of `or_defect` or `retry`. *position* is after a retry, or empty."""

    def repeats_attempt(self, fiber: Fiber, position: str) -> bool:
        """Tell whether an operator has granted one more attempt to the `retry` that ends here."""
        ...


class DurableBranch(Protocol):
    """The whole program, a branch of a group, or a fork. A timeout's fiber shares its parent's."""

    @property
    def judge(self) -> ErrorJudge:
        """That of its run."""
        ...

    @property
    def next_position(self) -> str:
        """The position of the next thing that it begins."""
        ...

    def group(self, name: str, concurrency: int | None) -> DurableGroup:
        """Begin a group of branches, such as those of a `gather`."""
        ...

    def fork(self, program: AnyProgram) -> DurableBranch:
        """Begin a fork, and return its branch."""
        ...

    def timeout(self, limited: Fiber, seconds: float, expire: Callable[[], None]) -> TimerHandle:
        """Begin a timeout for the *limited* fiber, which calls *expire* when it fires."""
        ...

    def begin_attempt(self, program: AnyProgram, *, is_first: bool) -> None:
        """Begin an attempt of a new `retry`, or else of the one whose attempt has ended last."""

    def end_attempt(self) -> None:
        """End the innermost attempt."""

    def never_started(self, program: AnyProgram) -> None:
        """Learn that this fork was interrupted before its first turn."""


class DurableGroup(NamedTuple):
    """A group that has begun."""

    concurrency: int | None  # a replayed group keeps the limit that it began with
    branch: Callable[[int, AnyProgram], DurableBranch]  # by its index and its program
