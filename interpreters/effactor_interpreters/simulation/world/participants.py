"""`Participants`: the systems, actors, programs and tasks of a run, and which of them acts now."""

from __future__ import annotations

from asyncio import AbstractEventLoop, Task
from typing import TYPE_CHECKING, Final

from effactor.programs._step_keys import current_scope
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.runs import ProgramRun
from effactor_interpreters.runtime.turns.current_task import current_tasks
from effactor_interpreters.simulation.events.events import SCENARIO
from effactor_interpreters.simulation.internals.current import Current

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.runtime.state.system import System

DURABLE_RUN: Final = "/run "
"""How the name of a durable step begins; the id of its run follows."""


class Clients:
    """Gives tasks and the steps of durable runs names that people can read.

    Tokens know each by its path, which therefore stays.

    Attributes:
        names: Paths for people such as `/pay#1`, by path.
        durable_steps: The paths of the programs that perform the steps of durable runs.
    """

    def __init__(self) -> None:
        self.names: dict[str, str] = {}
        self.durable_steps: set[str] = set()
        self._counts: dict[str, int] = {}

    def name_step(self, path: str, key: str) -> None:
        """Name a step of a durable run after the run, with whose id its key begins."""
        if path not in self.durable_steps:
            self.durable_steps.add(path)
            # The id may have slashes itself, so the key is cut from its end.
            self.names[path] = DURABLE_RUN + key.rsplit("/", 2)[0]

    def forget_steps(self) -> None:
        """Let the next process use the same paths. Whoever has the old `names` keeps them."""
        self.names = dict(self.names)
        self.durable_steps.clear()

    def call(self, path: str, name: str) -> str:
        """Give a path a name for people; return it with its number."""
        function = name.rpartition(".")[2]  # anyio says `shop.Shop.serve`
        name = function if function.isidentifier() else name.replace("/", "|")
        self._counts[name] = self._counts.get(name, 0) + 1
        numbered = f"{name}#{self._counts[name]}"
        self.names[path] = f"/{numbered}"
        return numbered

    def name(self, path: str) -> str:
        """Return the name for people, without a slash."""
        return self.names.get(path, path)[1:]


class Participants:
    """Knows who acts, and in whose process.

    Attributes:
        system: The system of the scenario; None until it is made.
        systems: The same, and those that the scenario has made, unless they were killed.
        has_systems: Whether the scenario has made a system. Until then, nothing is attributed to a
            process.
        clients: Names for people of tasks, and of programs that only record an operation.
        paused: Paths of the actors that do nothing, because of a fault.
        affected: Path of the actor or run to which an event is happening; else the scenario's.
        acting_system: The system of the event or callback that runs now.
        thread_caller: The path for which the running call of a thread pool acts; None while the
            loop's thread runs.
        thread_system: In whose process that call runs.
        replicas: The systems whose processes can be killed; for each, whether it was.
        made_in: The replica of each system that such a process has made, as an `App` does.
    """

    def __init__(self) -> None:
        self.system: System | None = None
        self.systems: list[System] = []
        self.has_systems: bool = False
        self.clients: Clients = Clients()
        self.paused: dict[str, None] = {}
        self.affected: str = SCENARIO
        self.acting_system: System | None = None
        self.thread_caller: str | None = None
        self.thread_system: System | None = None
        self.replicas: dict[System, bool] = {}
        self.made_in: dict[System, System] = {}

    def attach(self, loop: AbstractEventLoop, path_of: Callable[[object], str]) -> None:
        """Learn of the event loop, which is made later; *path_of* names one of its tasks."""
        self._loop = loop
        self._path_of = path_of

    def sender(self) -> str:
        """Return the path of the current actor, program or task."""
        # First, because a task that blocks the loop is still the current one while threads run.
        if self.thread_caller is not None:
            return self.thread_caller
        task = current_tasks.get(self._loop)
        if isinstance(task, Cell):
            return task.ref.path
        sender = self._acting()
        if isinstance(sender, Cell):
            return sender.ref.path
        if isinstance(sender, ProgramRun):
            scope = current_scope.get()
            if scope is not None and scope.is_stored:
                self.clients.name_step(sender.path, scope.work.key)
            return sender.path
        if isinstance(sender, Task):
            return self._path_of(sender)  # pyright: ignore[reportUnknownArgumentType]
        return SCENARIO

    def _acting(self) -> object:
        """Return who acts, in whichever system: a cell, a run, a task, or None."""
        if self.system is None:
            return None
        sender: object = self.system.sender()
        # Each system knows only of its own program that runs.
        if len(self.systems) > 1 and not isinstance(sender, Cell):
            others = self.systems[1:]
            sender = next((s.running for s in others if s.running is not None), sender)
        return sender

    def current_actor(self) -> Cell | None:
        """Return the cell whose code or program runs; None for any other code."""
        task = self.current_task()
        acting = task if isinstance(task, Cell) else self._acting()
        return acting if isinstance(acting, Cell) else None

    def acting(self) -> str:
        """Return the path of the actor or run that acts, or to which an event is happening."""
        if self.system is None:
            return SCENARIO  # callbacks of the garbage collector read clocks at any moment
        sender = self.sender()
        return self.affected if sender == SCENARIO else sender

    @property
    def is_in_program(self) -> bool:
        """Whether an actor or a program acts, and no plain task or callback."""
        return isinstance(self._acting(), Cell | ProgramRun)

    @property
    def is_outside_of_tasks(self) -> bool:
        """Whether neither a task, nor an actor, nor a program acts."""
        return self.current_task() is None and not self.is_in_program

    def current_task(self) -> object:
        """Return the task that runs, or the cell of a handler; None in a callback or a thread."""
        return current_tasks.get(self._loop)

    def path_of(self, task: object) -> str:
        """Return the path of what `current_task` has returned."""
        return task.ref.path if isinstance(task, Cell) else self._path_of(task)

    def current_system(self) -> System | None:
        """Return the system in whose process the calling code runs; None for a client's."""
        if not self.has_systems:
            return None
        if self.thread_caller is not None:
            return self.thread_system
        task = self.current_task()
        if isinstance(task, Cell):
            return task.system
        for system in self.systems:
            if system.running is not None:
                return system
        return self.acting_system if task is None else getattr(task, "effactor_system", None)

    def current_process(self) -> System | None:
        """The same, if that process can be killed. It then has its own connections and threads."""
        system = self.current_system() if self.replicas else None
        return self.replica_of(system)

    def replica_of(self, system: System | None) -> System | None:
        """Return the replica in whose process a system is; None for one of the test."""
        if system is None or system in self.replicas:
            return system
        return self.made_in.get(system)

    def is_killed(self, system: System | None) -> bool:
        """Tell whether the process of a system was killed."""
        replica = self.replica_of(system)
        return replica is not None and self.replicas[replica]

    def cell_at(self, path: str) -> Cell | None:
        """Find the living actor of a path, in any of the systems."""
        for system in self.systems:
            cell = system.cells.get(path)
            if cell is not None:
                return cell
        return None


current_participants: Final = Current[Participants]()
