"""The properties behind `sim.always`, `sim.eventually` and others, and `sim.history`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from typing_extensions import override

from effactor._quoting import quoted
from effactor.consistency._history import History
from effactor.errors import Violation
from effactor_interpreters.fibers.synchronous import SECOND

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.consistency._history import Outcome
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


class Property:
    """Something that is checked after each step, or at the end.

    Attributes:
        name: What reports call it.
        reads: Paths of the actors whose state it reads; empty if that was not said.
    """

    def __init__(self, name: str, reads: tuple[str, ...]) -> None:
        self.name: str = name
        self.reads: tuple[str, ...] = reads

    def look(self, world: SimulatedWorld) -> None:
        """Check it after a step."""

    def at_the_end(self, world: SimulatedWorld) -> None:
        """Check it when everything has settled."""


class Always(Property):
    """Something that is true after every step."""

    def __init__(self, name: str, reads: tuple[str, ...], holds: Callable[[], Any]) -> None:
        super().__init__(name, reads)
        self._holds = holds

    @override
    def look(self, world: SimulatedWorld) -> None:
        if not self._holds():
            raise Violation("always", self.name, world.steps)


class Eventually(Property):
    """Something that is true at some time, perhaps within a number of seconds."""

    def __init__(
        self,
        name: str,
        reads: tuple[str, ...],
        holds: Callable[[], Any],
        begun: int,
        within: float | None,
    ) -> None:
        super().__init__(name, reads)
        self._holds = holds
        self._within = within
        self._deadline = None if within is None else begun + round(within * SECOND)
        self._held = False

    @override
    def look(self, world: SimulatedWorld) -> None:
        if self._held:
            return
        if self._deadline is not None and world.nanoseconds > self._deadline:
            # Whatever is true now was false when the time was over.
            self.at_the_end(world)
        self._held = bool(self._holds())

    @override
    def at_the_end(self, world: SimulatedWorld) -> None:
        if not self._held:
            raise Violation("eventually", self.name, world.steps, within=self._within)


class LeadsTo(Property):
    """A cause that always has an effect."""

    def __init__(
        self,
        name: str,
        reads: tuple[str, ...],
        cause: Callable[[], Any],
        effect: Callable[[], Any],
        within: float | None,
    ) -> None:
        super().__init__(name, reads)
        self._cause = cause
        self._effect = effect
        self._within = within
        self._limit = None if within is None else round(within * SECOND)
        self._since: tuple[int, int] | None = None  # step and time of a cause without effect

    @override
    def look(self, world: SimulatedWorld) -> None:
        since, limit = self._since, self._limit
        if since is not None and limit is not None and world.nanoseconds - since[1] > limit:
            self.at_the_end(world)  # an effect that comes now comes too late
        if self._effect():
            self._since = None
        elif since is None and self._cause():
            self._since = world.steps, world.nanoseconds

    @override
    def at_the_end(self, world: SimulatedWorld) -> None:
        if self._since is not None:
            raise Violation("leads_to", self.name, self._since[0], within=self._within)


class Goal(Property):
    """Something that is true in the end."""

    def __init__(self, name: str, holds: Callable[[], Any]) -> None:
        super().__init__(name, ())
        self._holds = holds

    @override
    def at_the_end(self, world: SimulatedWorld) -> None:
        if not self._holds():
            raise Violation("goal", self.name, world.steps)


class Quiet(Property):
    """A list that must be empty at the end, such as that of dead letters."""

    def __init__(self, kind: str, name: str, left: Callable[[], list[str]]) -> None:
        super().__init__(name, ())
        self._kind = kind
        self._left = left

    @override
    def at_the_end(self, world: SimulatedWorld) -> None:
        left = self._left()
        if left:
            raise Violation(self._kind, self.name, world.steps, ", ".join(left[:_SHOWN]))
