"""Type checkers hold an interpreter to the protocols `FiberOwner` and `World`."""

from collections.abc import Callable
from typing import Any

from effactor.errors import CleanupFailed
from effactor_interpreters.fibers.coordination import Contents
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.owner import FiberOwner
from effactor_interpreters.fibers.synchronous import ENGINE, VirtualOwner
from effactor_interpreters.fibers.timer_handle import TimerHandle
from effactor_interpreters.live.world import LiveWorld
from effactor_interpreters.runtime.state.runs import Sender
from effactor_interpreters.runtime.state.world import World
from effactor_interpreters.runtime.system.operations import OPERATIONS
from effactor_interpreters.simulation.stepping.simulated_world import SimulatedWorld


class WithoutWake:
    description = "a new interpreter"
    full_path = "/new"
    coordination = Contents()

    def run_fiber(self, fiber: Fiber) -> None: ...

    def out_of_fuel(self, fiber: Fiber) -> bool:
        return False

    def clock(self) -> float:
        return 0.0

    def call_later(self, seconds: float, callback: Callable[[], None], what: str) -> TimerHandle:
        raise NotImplementedError

    def time_for_dump(self) -> None: ...

    def on_cleanup_failed(self, error: CleanupFailed) -> None: ...


class Complete(WithoutWake):
    def wake(self, fiber: Fiber) -> None: ...


complete: Fiber = Fiber(ENGINE, Complete())
incomplete: Fiber = Fiber(ENGINE, WithoutWake())  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]

# The runtime's operations need an actor system, which a virtual owner lacks.
mismatched: Fiber[Sender] = Fiber(OPERATIONS, VirtualOwner())  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType, reportAssignmentType]


def the_engine_knows_only_the_protocol(fiber: Fiber) -> Any:
    return fiber.owner.system  # type: ignore[attr-defined]  # pyright: ignore[reportAttributeAccessIssue, reportUnknownMemberType, reportUnknownVariableType]


def owners(owner: Sender | VirtualOwner) -> FiberOwner:
    return owner


def worlds(world: LiveWorld | SimulatedWorld) -> World:
    return world
