"""`RaceScenario`: run operations sequentially or concurrently, and read the resulting state.

A database is read when a run is about to send it the first statement. So nobody has to name the
SQLite files, and a database that the operations do not use is never touched.
"""

import asyncio
import inspect
from collections.abc import Callable, Coroutine, Generator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from effactor._internal.context_managers import contextmanager
from effactor._internal.lazy_annotations import signature
from effactor._internal.quoting import quoted
from effactor.programs._program import Program
from effactor_interpreters.simulation.sandbox.escapes import escape
from effactor_interpreters.simulation.sandbox.guard import current_campaign
from effactor_interpreters.simulation.servers.connections import current_connections
from effactor_interpreters.simulation.world.participants import current_participants
from effactor_interpreters.testing.races.comparing.databases.locations import database_at
from effactor_interpreters.testing.races.comparing.databases.snapshots import (
    Database,
    DatabaseAccessError,
    Location,
    Snapshot,
)
from effactor_interpreters.testing.races.comparing.databases.sqlite import watching_sqlite
from effactor_interpreters.testing.races.comparing.outcomes import (
    OBSERVED,
    OperationResult,
    Outcome,
    Table,
    observed_table,
)
from effactor_interpreters.testing.races.comparing.serial_outcomes import NAMES

if TYPE_CHECKING:
    from effactor_interpreters.simulation.scenario.simulation import Simulation

Operation: TypeAlias = Program[Any, Any] | Callable[[], object]  # noqa: UP040
type Hook = Program[Any, Any] | Callable[..., object]

_TIME_STEP: Final = 1.012345
"""How many seconds we shift the clock for each repetition of a sequential run.

The shift makes timestamps differ between repetitions. A much larger shift would make login tokens
and sessions expire.
"""

_MICROSECOND: Final = 1000  # in nanoseconds

_SETTLE_SECONDS: Final = 1.0
"""How many simulated seconds to wait for leftover messages and background tasks after an operation
returns.
"""


def _set_clock(sim: Simulation, variant: int) -> None:
    if variant:
        sim.advance(variant * _TIME_STEP)
    connections = current_connections.require()
    if connections.has_reset:
        # Advance the clock a little on each read. Two real requests never see the same time, and a
        # service may rely on that, for example with a unique timestamp. The step differs between
        # runs, so that measured durations differ too and are ignored in comparisons.
        connections.clocks.tick = (1 + variant) * _MICROSECOND


class Databases:
    """A cache of `Database` objects, whose connections stay open until the search ends."""

    def __init__(self) -> None:
        self._open: dict[Location, Database] = {}

    def begin_use(self, location: Location) -> Database:
        """Return the database at *location*.

        Each run calls this before it first uses a database.
        """
        if location not in self._open:
            self._open[location] = database_at(location)
            current_campaign().closing.callback(lambda: self._open.pop(location).close())
        return self._open[location]


class _UsedDatabases:
    """Tracks the databases that one run uses, with a snapshot from before their first use.

    Attributes:
        has_blocked_loop: Whether a task has sent a statement with a blocking driver.
    """

    def __init__(self, databases: Databases, variant: int) -> None:
        connections = current_connections.require()
        self.has_blocked_loop = False
        self._connections = connections
        self._databases = databases
        self._variant = variant
        self._used: dict[Location, tuple[Database, Snapshot]] = {}

    @contextmanager
    def watching(self) -> Generator[None]:
        self._connections.before_request.append(self._use)
        try:
            with watching_sqlite(self._use_file):
                yield
        finally:
            self._connections.before_request.remove(self._use)
            for database, before in self._used.values() if self._variant else ():
                database.move_sequences(before, 0)

    def _use_file(self, _connection: object, file: Path | None, _sql: str) -> None:
        if file is None:
            raise escape("SQLite in memory", "its rows cannot be compared; use a file")
        self._use(file)

    def _use(self, location: Location) -> None:
        participants = self._connections.participants
        if participants.thread_caller is None and participants.current_task() is not None:
            self.has_blocked_loop = True
        if location in self._used:
            return
        try:
            database = self._databases.begin_use(location)
            before = database.read_settled()
        except DatabaseAccessError as trouble:
            # Also report the error to the simulator. If we only raised it, the application might
            # catch it and answer 500.
            self._connections.server_error = self._connections.server_error or trouble
            raise
        self._used[location] = database, before
        if self._variant:
            database.move_sequences(before, self._variant)

    def tables(self) -> tuple[dict[str, Table], dict[str, Table]]:
        """Return the tables of all used databases, as (before the run, now)."""
        used = sorted(self._used.values(), key=lambda each: each[0].name)
        now = [each.read_settled() for each, _ in used]
        return _merged([before for _, before in used]), _merged(now)


def _merged(snapshots: Sequence[Snapshot]) -> dict[str, Table]:
    tables: dict[str, Table] = {}
    for number, snapshot in enumerate(snapshots, 1):
        for name, table in snapshot.tables.items():
            unique = f"{name}#{number}" if name in tables else name
            tables[unique] = table if unique == name else replace(table, name=unique)
    return tables


class _Callable:
    """Wraps a user's program or function. A sync function runs in a thread, where it may block.

    Attributes:
        is_program: Whether the target is a program, or a function that has returned one.
    """

    def __init__(self, target: Hook) -> None:
        self.is_program = isinstance(target, Program)
        self._target = target
        self._is_blocking = not inspect.iscoroutinefunction(target)

    async def call(self, sim: Simulation) -> object:
        target = self._target
        if isinstance(target, Program):
            return await resolve_result(sim, target)
        if not self._is_blocking:
            return await resolve_result(sim, target())
        # A sync function, such as a lambda, may just return a coroutine. We only find out by
        # calling it, so the first call always uses a thread.
        try:
            result = await in_thread(target)
        except RuntimeError as error:
            if "event loop" not in str(error):
                raise
            self._is_blocking = False
            return await self.call(sim)
        self.is_program = isinstance(result, Program)
        self._is_blocking = not (self.is_program or inspect.isawaitable(result))
        return await resolve_result(sim, result)


async def in_thread[A](function: Callable[[], A]) -> A:
    """Call a function in a new thread, which has no context variables and no thread-local data."""
    executor = ThreadPoolExecutor(1)
    try:
        return await asyncio.get_running_loop().run_in_executor(executor, function)
    finally:
        executor.shutdown(wait=False)


async def resolve_result(sim: Simulation, result: Any) -> object:
    """Run a program, or await an awaitable; return anything else as it is."""
    if isinstance(result, Program):
        program: Program[object, Any] = result  # pyright: ignore[reportUnknownVariableType]
        return await sim.system.run_free(program)
    return await result if inspect.isawaitable(result) else result


class _HookCaller:
    """Calls the user's `setup` or `observe`, passing the simulation if it takes an argument."""

    def __init__(self, hook: Hook) -> None:
        self._hook = hook
        self._callable = _Callable(hook)
        parameters: list[inspect.Parameter] = []
        if not isinstance(hook, Program):
            with suppress(ValueError):  # `dict.clear` and other built-ins have no signature
                parameters += signature(hook).parameters.values()
        self._takes_sim = any(
            each.default is each.empty and each.kind not in {each.VAR_POSITIONAL, each.VAR_KEYWORD}
            for each in parameters
        )

    def __call__(self, sim: Simulation) -> object:
        if isinstance(self._hook, Program) or not self._takes_sim:
            return sim._run_coroutine(self._callable.call(sim))
        result: object = self._hook(sim)
        is_finished = not (issubclass(type(result), Program) or inspect.isawaitable(result))
        return result if is_finished else sim._run_coroutine(resolve_result(sim, result))


class RaceScenario:
    """The operations to race, together with the user's `setup` and `observe` functions.

    Attributes:
        count: The number of operations.
        are_alike: Whether all operations are the same object.
        has_blocked_loop: Whether a task has sent a statement with a blocking driver, in any run.
    """

    def __init__(
        self,
        operations: Sequence[Operation],
        databases: Databases,
        setup: Hook | None = None,
        observe: Hook | None = None,
    ) -> None:
        self.count: int = len(operations)
        self.are_alike: bool = all(each is operations[0] for each in operations)
        self.has_blocked_loop: bool = False
        self._operations = [_Callable(each) for each in operations]
        self._databases = databases
        self._setup = None if setup is None else _HookCaller(setup)
        self._observe = None if observe is None else _HookCaller(observe)

    @property
    def has_program(self) -> bool:
        """Whether an operation is a program. That is known for a function once it has run."""
        return any(each.is_program for each in self._operations)

    def run(self, sim: Simulation, groups: Sequence[Sequence[int]], variant: int) -> list[Outcome]:
        """Run the groups sequentially, and the operations within each group concurrently.

        Args:
            variant: The number of the repetition. A value above 0 shifts the clock and the id
                sequences, so that timestamps and ids differ between repetitions.

        Returns:
            The outcome before the first group, and after each group.
        """
        _set_clock(sim, variant)
        if self._setup is not None:
            self._setup(sim)
        used = _UsedDatabases(self._databases, variant)
        results: dict[int, OperationResult] = {}
        first_seen = self._call_observe(sim, may_fail=True)
        outcomes = [Outcome({}, first_seen, first_seen)]
        with used.watching():
            for group in groups:
                results |= sim._run_coroutine(self._run_concurrently(sim, group))
                sim.settle(within=_SETTLE_SECONDS)
                seen = self._call_observe(sim, may_fail=len(results) < self.count or len(group) > 1)
                before, after = used.tables()
                outcomes.append(Outcome(dict(results), before | first_seen, after | seen))
        self.has_blocked_loop |= used.has_blocked_loop
        return outcomes

    def _call_observe(self, sim: Simulation, *, may_fail: bool) -> dict[str, Table]:
        """Call the user's `observe` function, and return its result as a table.

        If *may_fail* is true and `observe` raises, use the exception's class name as the result.
        That is needed because `observe` may read state that the operations have not created yet.
        """
        if self._observe is None:
            return {}
        try:
            return {OBSERVED: observed_table(self._observe(sim))}
        except Exception as error:
            if not may_fail:
                raise
            return {OBSERVED: observed_table(type(error).__name__)}

    async def _run_concurrently(
        self, sim: Simulation, group: Sequence[int]
    ) -> dict[int, OperationResult]:
        loop = asyncio.get_running_loop()
        tasks = {
            index: loop.create_task(
                _result_of(self._operations[index].call(sim)), name=NAMES[index]
            )
            for index in group
        }
        participants = current_participants.require()
        for index in group:
            participants.clients.name_request(f"/{NAMES[index]}")
        return {index: await task for index, task in tasks.items()}


async def _result_of(call: Coroutine[Any, Any, object]) -> OperationResult:
    try:
        value = await call
    except Exception as error:
        return OperationResult.of_error(error)
    return OperationResult.of_value(value, quoted(value, 60))
