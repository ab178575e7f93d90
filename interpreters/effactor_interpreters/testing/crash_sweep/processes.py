"""`Process`: a simulated world that stands for one process, and the database that outlives it.

The next process takes over only the databases and the time. It runs at the very moment of the
crash, inside the call that the dying one is making, which meanwhile stands still on the stack. So
the check sees exactly what the crash has left, even in the middle of a coroutine.

Invariants:

* A dead process makes no further step, and no transaction.
* Its suspended coroutines stay open until `close`: closing runs their `finally`, which may change
  the user's fakes.

Rejected: crashing each actor and task of one world, which misses timers and callbacks.
"""

from __future__ import annotations

import asyncio
import gc
import sys
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, Any, Final, Generic, NamedTuple, Protocol, TypeVar, cast, final

from typing_extensions import override

from effactor._quoting import quoted
from effactor.programs._signals import is_reserved
from effactor_interpreters.durable.run_steps import signal_text
from effactor_interpreters.runtime.outbox.receivers import Need
from effactor_interpreters.simulation.choices.conditions import Conditions
from effactor_interpreters.simulation.choices.script import Tape, UniformRandom
from effactor_interpreters.simulation.scenario.run import Run, run_in
from effactor_interpreters.simulation.stepping.outside import SimulatedDatabase
from effactor_interpreters.simulation.stepping.simulated_world import (
    Inside,
    SimulatedWorld,
    current_world,
)
from effactor_interpreters.testing.crash_sweep.subject import FILE, of_run

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Generator, Iterator
    from contextvars import Context
    from sqlite3 import Connection

    from effactor_interpreters.runtime.system.actor_system import ActorSystem
    from effactor_interpreters.simulation.scenario.simulation import Simulation
    from effactor_interpreters.storage.sqlite import SqliteDatabase

A = TypeVar("A")

_ON_TIME: Final = Conditions(jitter=0, max_delay=0)
_STEPS_PER_REFUEL: Final = 100  # as in `simulate`
_STEPS_BETWEEN_TURNS: Final = 100
_READ_ENDS: Final = """
    SELECT id, generation, (SELECT max(n) FROM events WHERE run = id) FROM runs ORDER BY started, id
"""
_READ_ACTORS: Final = "SELECT name, version FROM actors"
_READ_EVENTS: Final = "SELECT kind, key, what FROM events WHERE run = ? AND n > ? ORDER BY n"
_READ_ITEMS: Final = "SELECT run, n, kind, key FROM inbox"
_READ_CHECKPOINTS: Final = "SELECT run, work, path, name FROM checkpoints"
_READ_TICKETS: Final = "SELECT limit_name, ticket FROM tickets"


class ProcessDied(SystemExit):
    """Unwinds what a dead process was doing. Neither asyncio nor effactor catches a SystemExit."""


class _RollBack(Exception):
    """Undoes a transaction that was only tried."""


class Change(NamedTuple):
    """Something that a transaction stores.

    Attributes:
        text: For readers, such as "result of the step `call charge(5)`".
        key: The position of its step or timer, if it has one.
    """

    text: str
    key: str = ""


class ProcessObserver(Protocol):
    """Decides what happens to a process."""

    def transact(self, transaction: PendingTransaction[A]) -> A:
        """Commit a transaction that writes, unless the process dies."""
        ...

    def after_step(self, *, is_idle: bool) -> bool:
        """Act after a step of the world, or when it has none; return whether it has one now."""
        ...


@final
class Process(SimulatedWorld):
    """One process.

    Attributes:
        observer: None while nothing is to happen to it.
        is_dead: Whether it has crashed.
    """

    def __init__(self, seed: int, max_steps: int, dead: Process | None = None) -> None:
        max_refuels = max(1, max_steps // _STEPS_PER_REFUEL)
        super().__init__(Tape(UniformRandom(str(seed))), seed, _ON_TIME, max_refuels)
        self.counters.max_steps = max_steps
        self.observer: ProcessObserver | None = None
        self.is_dead: bool = False
        self._suspended: list[asyncio.Task[Any]] = []
        if dead is None:
            self.databases[FILE] = SweptDatabase(FILE, self.record.used)
        else:
            self.databases: dict[str, SqliteDatabase] = dead.databases
            self.record.entries = dead.record.entries
            self.virtual_clock.advance_to(dead.virtual_clock.nanoseconds)
            self.disk.disown()

    @property
    def disk(self) -> SweptDatabase:
        """The file of the runs."""
        return cast("SweptDatabase", self.databases[FILE])

    def live(
        self, main: Callable[[ActorSystem], Coroutine[Any, Any, None]], context: Context
    ) -> Run[Any]:
        """Simulate in a copy of *context*, until the end of *main* or until the crash."""

        def scenario(sim: Simulation) -> None:
            sim.run_coroutine(main(sim.system))

        return context.copy().run(run_in, self, scenario, self.counters.max_steps)

    def die(self) -> None:
        """Crash."""
        self.is_dead = True
        self.observer = None
        self.record.note("crash", "/run", "/run", None)
        self._suspended = [*self.loop().unfinished()]  # or the garbage collector would close them

    @override
    def step(self, *, timers: bool = True) -> bool:
        """Let the observer act after each step."""
        has_moved = super().step(timers=timers)
        if self.observer is not None:
            has_moved = self.observer.after_step(is_idle=not has_moved)
        if self.is_dead:
            raise ProcessDied
        return has_moved

    @override
    def end(self) -> None:
        if not self.is_dead:
            super().end()

    def close(self) -> None:
        """Close the coroutines of a process that has died."""
        with without_reports(), Inside(self):
            super().end()


def collect_remains() -> None:
    """Finalize what closed processes have left in cycles, or a later test would get its errors."""
    with without_reports():
        gc.collect()


@contextmanager
def without_reports() -> Generator[None]:
    """Hide the errors of clean-up after a crash: that of anyio needs its task, for example."""
    hook = sys.unraisablehook
    sys.unraisablehook = lambda _: None
    try:
        yield
    finally:
        sys.unraisablehook = hook


class _JournalEnd(NamedTuple):
    generation: int
    number: int


@final
class PendingTransaction(Generic[A]):
    """A transaction that a process is about to make."""

    def __init__(self, disk: SweptDatabase, function: Callable[[Connection], A]) -> None:
        self._disk = disk
        self._function = function

    def commit(self) -> A:
        """Make it."""
        return self._disk.apply(self._function)

    def changes(self) -> list[Change]:
        """Find out what it would store, by making it and rolling it back."""
        changes: list[Change] = []

        def try_out(db: Connection) -> None:
            before = _content_of(db)
            self._function(db)
            changes.extend(_changes_since(before, db))
            raise _RollBack

        with suppress(_RollBack):
            self._disk.apply(try_out)
        return changes


class _DatabaseContent(NamedTuple):
    """Enough of the tables to tell what a transaction has stored."""

    ends: dict[str, _JournalEnd]
    actors: set[tuple[str, int]]
    items: set[tuple[str, int, str, str]]
    tickets: set[tuple[str, str]]
    checkpoints: set[tuple[str, str, str, str]]


def _content_of(db: Connection) -> _DatabaseContent:
    return _DatabaseContent(
        ends={run: _JournalEnd(*end) for run, *end in db.execute(_READ_ENDS)},
        actors=set(db.execute(_READ_ACTORS)),
        items=set(db.execute(_READ_ITEMS)),
        tickets=set(db.execute(_READ_TICKETS)),
        checkpoints=set(db.execute(_READ_CHECKPOINTS)),
    )


def _changes_since(before: _DatabaseContent, db: Connection) -> Iterator[Change]:
    after = _content_of(db)
    for name, _version in sorted(after.actors - before.actors):
        yield Change(f"state of the actor {name}")
    for run, _work, _path, name in sorted(after.checkpoints - before.checkpoints):
        yield Change(f"outcome of the checkpoint `{name}`{of_run(run)}")
    for run, end in after.ends.items():
        old_end = before.ends.get(run)
        if end != old_end:
            known = old_end.number if old_end and old_end.generation == end.generation else -1
            events = db.execute(_READ_EVENTS, [run, known]).fetchall()
            if len(events) > 1 and events[-1][0] == "end":
                events.pop()  # the event that has ended the run says more
            yield from (_change_of(run, *event) for event in events)
    for limit_name, _ticket in sorted(after.tickets - before.tickets):
        yield Change(f"request for a permit of Limit {quoted(limit_name)}")
    for limit_name, _ticket in sorted(before.tickets - after.tickets):
        yield Change(f"return of a permit of Limit {quoted(limit_name)}")
    for run, _number, kind, name in sorted(after.items - before.items):
        if not is_reserved(name):  # the end of the child, or the return of the permit, says it
            what = "cancellation" if kind == "cancel" else signal_text(name)
            yield Change(f"{what} in the inbox{of_run(run)}")


def _change_of(run: str, kind: str, key: str, what: str) -> Change:
    match kind:
        case "step":
            return Change(f"result of the step `{what}`{of_run(run)}", key)
        case "start" | "end":
            return Change(f"{kind}{of_run(run) or ' of the run'}")
        case "cancel":
            return Change(f"cancellation{of_run(run)}")
        case "timer":
            return Change(f"end of the {what}{of_run(run)}", key)
        case _:
            return Change(f"{what}{of_run(run)}", key)


@final
class SweptDatabase(SimulatedDatabase):
    """It shows each transaction that writes to the observer of the process that makes it."""

    _is_outsider = False

    def run_ids(self) -> list[str]:
        """List all runs, the oldest first."""
        return self._column("SELECT id FROM runs ORDER BY started, id")

    def answered_positions(self, run: str) -> list[str]:
        """List the steps of a run whose outcomes are stored."""
        return self._column("SELECT key FROM events WHERE run = ? AND kind = 'step'", run)

    def undelivered_needs(self) -> list[Need]:
        """List the receivers for which the outbox of any persistent actor has something."""
        needs = self._column("SELECT DISTINCT needs FROM channels ORDER BY needs")
        return [Need.of(each) for each in needs]

    def _column(self, sql: str, *values: object) -> list[str]:
        return self.apply(lambda db: [value for [value] in db.execute(sql, values)])

    def at_once(self, call: Coroutine[Any, Any, A]) -> A:
        """Make a call that needs only this database, as another process could at any moment."""
        self._is_outsider = True
        try:
            call.send(None)
        except StopIteration as stop:
            return cast("A", stop.value)
        finally:
            self._is_outsider = False
        raise AssertionError(f"{call!r} waits for something else than the database")

    @override
    async def transact(self, function: Callable[[Connection], A], *, writes: bool = True) -> A:
        transaction = PendingTransaction(self, function)
        process = current_world.get()
        if self._is_outsider or not isinstance(process, Process):
            return transaction.commit()
        # A turn takes long, so there is one only if others can come first, or to notice a livelock.
        process.counters.steps += writes
        if process.wake_ups.ready or not process.counters.steps % _STEPS_BETWEEN_TURNS:
            await asyncio.sleep(0)
        with suppress(ProcessDied):
            if writes and process.observer is not None:
                return process.observer.transact(transaction)
            if not process.is_dead:
                return transaction.commit()
        return await asyncio.Future[A]()  # for ever
