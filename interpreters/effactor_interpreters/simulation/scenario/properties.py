"""The properties behind `sim.always`, `sim.eventually` and others, and `sim.history`."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final

from typing_extensions import override

from effactor._quoting import quoted
from effactor.consistency._history import History, Outcome
from effactor.errors import Violation
from effactor_interpreters.fibers.synchronous import SECOND

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.simulation.world.world import SimulatedWorld


class RecordedHistory(History):
    """Records operations, and notes a write in the footprints: the check depends on their order."""

    def __init__(self, world: SimulatedWorld) -> None:
        super().__init__(clock=world.clock)
        self._world = world

    def _touch(self) -> None:
        if self._world.footprints is not None:
            self._world.footprints.write(("history",))

    @override
    def invoke(self, operation: Any, *, client: str = "", at: float | None = None) -> int:
        self._touch()
        client = self._world.clients.named(self._world.sender(), client, operation)
        return super().invoke(operation, client=client, at=at)

    @override
    def end(self, outcome: Outcome, number: int, result: Any, *, at: float | None = None) -> None:
        self._touch()
        super().end(outcome, number, result, at=at)


_SHOWN: Final = 8


def name_of(predicate: Any) -> str:
    """Name a property by its function."""
    code = getattr(predicate, "__code__", None)
    name = getattr(predicate, "__name__", None) or quoted(predicate)
    if name == "<lambda>" and code is not None:
        return f"the lambda in line {code.co_firstlineno}"
    return str(name)


@dataclass(eq=False)
class Property:
    """Something that is checked after each step, or at the end.

    Attributes:
        name: What reports call it.
        reads: Paths of the actors whose state it reads; empty if that was not said.
    """

    name: str
    reads: tuple[str, ...]

    def look(self, world: SimulatedWorld) -> None:
        """Check it after a step."""

    def at_the_end(self, world: SimulatedWorld) -> None:
        """Check it when everything has settled."""


@dataclass(eq=False)
class Always(Property):
    """Something that is true after every step."""

    holds: Callable[[], Any]

    @override
    def look(self, world: SimulatedWorld) -> None:
        if not self.holds():
            raise Violation("always", self.name, world.steps)


@dataclass(eq=False)
class Eventually(Property):
    """Something that is true at some time, perhaps within a number of seconds."""

    holds: Callable[[], Any]
    begun: int  # in nanoseconds
    within: float | None
    held: bool = False

    @override
    def look(self, world: SimulatedWorld) -> None:
        if self.held:
            return
        if _is_over(self.within, self.begun, world):
            # Whatever is true now was false when the time was over.
            self.at_the_end(world)
        self.held = bool(self.holds())

    @override
    def at_the_end(self, world: SimulatedWorld) -> None:
        if not self.held:
            raise Violation("eventually", self.name, world.steps, within=self.within)


@dataclass(eq=False)
class LeadsTo(Property):
    """A cause that always has an effect."""

    cause: Callable[[], Any]
    effect: Callable[[], Any]
    within: float | None
    since: tuple[int, int] | None = None  # step and time of a cause without effect

    @override
    def look(self, world: SimulatedWorld) -> None:
        since = self.since
        if since is not None and _is_over(self.within, since[1], world):
            self.at_the_end(world)  # an effect that comes now comes too late
        if self.effect():
            self.since = None
        elif since is None and self.cause():
            self.since = world.steps, world.nanoseconds

    @override
    def at_the_end(self, world: SimulatedWorld) -> None:
        if self.since is not None:
            raise Violation("leads_to", self.name, self.since[0], within=self.within)


@dataclass(eq=False)
class Goal(Property):
    """Something that is true in the end."""

    holds: Callable[[], Any]

    @override
    def at_the_end(self, world: SimulatedWorld) -> None:
        if not self.holds():
            raise Violation("goal", self.name, world.steps)


@dataclass(eq=False)
class Quiet(Property):
    """A list that must be empty at the end, such as that of dead letters."""

    kind: str
    left: Callable[[], list[str]]

    @override
    def at_the_end(self, world: SimulatedWorld) -> None:
        left = self.left()
        if left:
            raise Violation(self.kind, self.name, world.steps, ", ".join(left[:_SHOWN]))


def _is_over(within: float | None, begun: int, world: SimulatedWorld) -> bool:
    return within is not None and world.nanoseconds - begun > round(within * SECOND)
