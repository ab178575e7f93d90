"""`Ownership`: decide which actor owns the running code, and so all that this code starts.

An actor owns the tasks, callbacks, asyncio timers, threads and sockets that its constructor, hooks
and handlers make, and all that those make. Each of them stores its `Owner`. A crash ends them, a
pause holds them, and a partition separates the sockets of two owners. They all read the owner's
clock.

A future's done callback belongs to whoever has added it, and the job of an executor to whoever has
submitted it. `sandbox.network` has the rules for sockets that several actors use.

Invariants:

* A crashed owner stays crashed. The restarted actor is a new owner, with the same path.
* A spawned actor has an owner of its own, already in its constructor.
* The test and effactor's own tasks have no owner, so no fault of an actor stops them.

Rejected:

* A context variable for the owner. Servers start their tasks in empty contexts on purpose.
* One mechanism for actors and replicas. A replica owns effactor's own tasks, timers and callbacks,
  its `free_thread` steps and its connections to real servers, and an actor owns none of these. So
  each thing needs both owners. Only the code that ends threads, sockets and transactions is shared.
"""

from collections.abc import Callable, Iterable
from contextvars import Context
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, NamedTuple, final, override

from effactor_interpreters.runtime.actors.router import Routee
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.parts import Part
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.simulation.events.events import SCENARIO
from effactor_interpreters.simulation.events.replica_paths import path_in
from effactor_interpreters.simulation.internals.owner import Owner, RunningCallback

if TYPE_CHECKING:
    from effactor_interpreters.simulation.world.participants import Participants


class _Address(NamedTuple):
    """Where an actor lives. The cells of its overlapping handlers have the same address."""

    system: System
    path: str


@dataclass(slots=True)
class _Construction:
    """A running constructor.

    Attributes:
        thread: The path of the simulated thread that runs it, or None for the loop's thread.
        path: The actor's path, if it restarts. Otherwise it gets its path later.
        owner: Is created when the constructor first starts something, which few do.
    """

    thread: str | None
    path: str
    owner: Owner | None = None


@final
class _Naming(Part):
    """Tells `Ownership` the cell of an actor whose constructor has started something."""

    def __init__(self, actor: object, on_registered: Callable[[Cell], None]) -> None:
        self._actor = actor
        self._on_registered = on_registered

    @override
    def configure(self, cell: Cell) -> None:
        if cell.actor is self._actor:
            self._actor = None
            self._on_registered(cell)


@final
class Ownership:
    """The owners of one run.

    Attributes:
        of_thread: The owner of the running threaded call.
        of_path: The owner of each task, callback and thread that has one, by its path in the trace.
        nodes: The paths of the actors that own a socket, or have owned one.
        crashed: The owners that have crashed, in that order.
        on_named: Called when an owner gets its path, after its constructor has started something.
    """

    on_named: Callable[[Owner], None]

    def __init__(self, participants: Participants) -> None:
        self.running_callback: RunningCallback = RunningCallback()
        self.of_thread: Owner | None = None
        self.of_path: dict[str, Owner] = {}
        self.nodes: set[str] = set()
        self.crashed: list[Owner] = []
        self._participants = participants
        self._construction: _Construction | None = None
        self._next_path = SCENARIO  # for the next constructor
        # An address has several owners if an actor has stopped, and another has taken its name.
        self._living: dict[_Address, list[Owner]] = {}
        self._of_crashed_cell: dict[Cell, Owner] = {}
        self._unnamed_nodes: list[Owner] = []

    def current(self) -> Owner | None:
        """Return the owner of the running code, or None if it is the test's or effactor's."""
        participants = self._participants
        construction = self._construction
        if construction is not None and construction.thread == participants.thread_caller:
            if construction.owner is None:
                construction.owner = Owner(construction.path, self.running_callback)
            return construction.owner
        if participants.thread_caller is not None:
            return self.of_thread
        task = participants.current_task()
        if task is None:
            for system in participants.systems:
                task = task or system.running
            if task is None:
                return self.running_callback.owner
        if isinstance(task, Cell):
            return self._of_cell(task)
        return getattr(task, "effactor_actor", None)

    def _of_cell(self, cell: Cell) -> Owner:
        if cell in self._of_crashed_cell:
            return self._of_crashed_cell[cell]  # a handler has crashed its own actor
        address = _Address(cell.system, cell.ref.path)
        if address not in self._living:
            self._living[address] = [Owner(_path_of(cell), self.running_callback)]
        return self._living[address][-1]

    def call_constructor[A](
        self, system: System, variables: Context, function: Callable[..., A], *args: Any
    ) -> A:
        """Create an actor with *function*, so that the actor owns what its constructor starts."""
        outer = self._construction
        construction = _Construction(self._participants.thread_caller, self._next_path)
        self._construction = construction
        self._next_path = SCENARIO
        try:
            actor = variables.run(function, *args)
        finally:
            self._construction = outer
        owner = construction.owner
        if owner is not None:
            system.parts.attach(_Naming(actor, lambda cell: self._name(owner, cell)))
        return actor

    def recreate(self, path: str, create: Callable[[], Cell]) -> Cell:
        """Restart the crashed actor *path*, so that its constructor has its clock and address."""
        self._next_path = path
        try:
            return create()
        finally:
            self._next_path = SCENARIO

    def _name(self, owner: Owner, cell: Cell) -> None:
        owner.path = _path_of(cell)
        self._living.setdefault(_Address(cell.system, cell.ref.path), []).append(owner)
        if owner in self._unnamed_nodes:
            self.nodes.add(owner.path)
        self.on_named(owner)

    def add_node(self, owner: Owner | None) -> None:
        """Record that *owner* has a socket."""
        if owner is None:
            return
        if owner.path == SCENARIO:
            self._unnamed_nodes.append(owner)
        else:
            self.nodes.add(owner.path)

    def is_node(self, cell: Cell) -> bool:
        """Return whether an actor owns a socket, or has owned one."""
        return _path_of(cell) in self.nodes

    def named(self, name: str) -> Owner | None:
        """Return the latest owner of the actor that has this *name*, also if that has crashed."""
        for owners in self._living.values():
            if name_of_path(owners[-1].path) == name:
                return owners[-1]
        for owner in reversed(self.crashed):
            if name_of_path(owner.path) == name:
                return owner
        for system in self._participants.systems:
            for path, cell in system.cells.items():
                if name_of_path(path) == name:
                    return self._of_cell(cell)
        return None

    def path_behind(self, path: str) -> str:
        """Return the path of the owner of the task, thread or worker *path*, or else *path*."""
        owner = self.of_path.get(path)
        if owner is not None:
            return owner.path
        cell = self._participants.copy_at(path)
        return path if cell is None else _path_of(cell)

    def is_paused(self, owner: Owner | None) -> bool:
        return owner is not None and owner.path in self._participants.paused

    def crash(self, top: Cell, family: Iterable[Cell]) -> list[Owner]:
        """Mark the owners at and below the actor *top* as crashed, and return them.

        *family* is that actor and its living descendants. Those that have stopped earlier may have
        left work behind, which ends too.
        """
        for cell in family:
            routees = () if cell.own_router is None else cell.own_router.routees
            for each in (cell, *routees):
                self._of_crashed_cell[each] = self._of_cell(each)
        ended: list[Owner] = []
        for address in list(self._living):
            if address.system is top.system and f"{address.path}/".startswith(f"{top.ref.path}/"):
                ended += self._living.pop(address)
        for owner in ended:
            owner.has_crashed = True
        self.crashed += ended
        return ended


def _path_of(cell: Cell) -> str:
    """Return the path of an actor. Faults know the worker of a pool only by the pool's path."""
    front = cell.router.front if isinstance(cell, Routee) else cell
    return path_in(cell.system, front.ref.path)


def name_of_path(path: str) -> str:
    """Return the name of an actor in lower case, because it also serves as a host name."""
    return path.rpartition("/")[2].lower()


def has_crashed(owner: Owner | None) -> bool:
    return owner is not None and owner.has_crashed


def path_of_owner(owner: Owner | None) -> str:
    """Return the path of *owner*, or the test's path for what no actor owns."""
    return SCENARIO if owner is None else owner.path
