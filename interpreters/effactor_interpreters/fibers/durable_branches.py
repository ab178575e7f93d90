"""`DurableBranch`: what a durable run learns about the structure of its program.

Only a durable run gives its fibers a branch. Operations reach an interpreter through its table, but
the engine itself runs groups, forks and timeouts. So it reports these here.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple, Protocol

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.errors import Timeout
    from effactor.programs._program import AnyProgram
    from effactor_interpreters.fibers.timer_handle import TimerHandle


class DurableBranch(Protocol):
    """The whole program, a branch of a group, or a fork. A timeout's fiber shares its parent's."""

    def group(self, name: str, concurrency: int | None) -> DurableGroup:
        """Begin a group of branches, such as those of a `gather`."""
        ...

    def fork(self, program: AnyProgram) -> DurableBranch:
        """Begin a fork, and return its branch."""
        ...

    def timeout(self, seconds: float, expire: Callable[[], None]) -> TimerHandle:
        """Begin a timeout, which calls *expire* when it fires."""
        ...

    def raised(self, error: BaseException) -> None:
        """Learn that the program's own code has raised an exception."""

    def timed_out(self, error: Timeout, timer: TimerHandle) -> None:
        """Learn of the error of a timeout that has fired."""

    def retried(self, program: AnyProgram, attempt: int) -> None:
        """Learn that a `retry` begins an attempt other than its first."""

    def never_started(self, program: AnyProgram) -> None:
        """Learn that this fork was interrupted before its first turn."""


class DurableGroup(NamedTuple):
    """A group that has begun."""

    concurrency: int | None  # a replayed group keeps the limit that it began with
    branch: Callable[[int, AnyProgram], DurableBranch]  # by its index and its program
