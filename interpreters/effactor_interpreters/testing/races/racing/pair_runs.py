"""`PairRuns`: run two recorded requests in the simulator, each time from the same rows.

Each run takes place in a forked process, and comes back as plain data. `pair_race` decides which
runs are made, and what their outcomes mean.
"""

from collections.abc import Callable, Generator, Iterable, Mapping, Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass, field
from enum import Enum, auto
from functools import partial
from mmap import mmap
from pathlib import Path
from tempfile import TemporaryDirectory, mkdtemp
from typing import Any, Final, NamedTuple, override

from effactor._internal.context_managers import contextmanager
from effactor._internal.quoting import error_text
from effactor.actors._errors import Deadlock
from effactor.traces._record import TraceRecord
from effactor_interpreters.simulation.choices.conditions import Conditions
from effactor_interpreters.simulation.choices.script import Chooser
from effactor_interpreters.simulation.choices.servers import RealServers, ServerUrl
from effactor_interpreters.simulation.errors import EscapedEffect
from effactor_interpreters.simulation.exploration.trials import without_gc
from effactor_interpreters.simulation.sandbox.escapes import LOOP_IN_THREAD, escape
from effactor_interpreters.simulation.scenario.run import MAX_STEPS, Setup
from effactor_interpreters.simulation.scenario.server_setup import claim
from effactor_interpreters.simulation.scenario.simulation import Simulation
from effactor_interpreters.simulation.servers.requests import DatabaseRequest, RequestOutcome
from effactor_interpreters.simulation.stepping.simulated_world import current_world
from effactor_interpreters.testing.races.capture.child_process import ChildProcess
from effactor_interpreters.testing.races.capture.named_databases import NOT_NAMED
from effactor_interpreters.testing.races.capture.own_connections import (
    forget_clones,
    with_own_connections,
)
from effactor_interpreters.testing.races.capture.recording import RecordedRequest, State
from effactor_interpreters.testing.races.capture.sqlite_copies import CONNECTOR, SqliteCopy
from effactor_interpreters.testing.races.comparing.databases.locations import server_database_at
from effactor_interpreters.testing.races.comparing.databases.snapshots import (
    Database,
    DatabaseAccessError,
    Location,
    ServerDatabase,
    name_of,
)
from effactor_interpreters.testing.races.comparing.errors import RaceFound
from effactor_interpreters.testing.races.comparing.scenario import Databases, RaceScenario
from effactor_interpreters.testing.races.comparing.statement_orders import FollowingSchedule, Turn
from effactor_interpreters.testing.races.racing.classifier import class_and_place
from effactor_interpreters.testing.races.racing.pairs import Start
from effactor_interpreters.testing.races.racing.report import ReportOptions
from effactor_interpreters.testing.races.racing.run_state import RunState
from effactor_interpreters.testing.races.racing.separate_memory import SeparateMemory
from effactor_interpreters.testing.races.racing.workers import TwoWorkers

RUN_SECONDS: Final = 60.0
"""The time limit for one run, in real seconds. We assume that a slower run hangs."""

_OWN_LOOP: Final = "call asyncio.run in its place, or replace that call in the test"
_NOT_A_COPY: Final = (
    "an attached database cannot be raced, nor can a connection that was made before the request"
)


class RaceSettings(NamedTuple):
    """The settings for racing. *folder* holds the temporary copies of SQLite databases."""

    schedules: int
    seed: int
    folder: Path
    report: ReportOptions


class RewrittenDatabases:
    """The set of databases that child processes have written to.

    It is kept in shared memory, so that the parent knows which databases to restore.
    """

    def __init__(self, urls: Sequence[ServerUrl]) -> None:
        self.urls: Sequence[ServerUrl] = urls
        # Add one byte, because `mmap` does not allow a length of 0.
        self._flags = mmap(-1, len(self.urls) + 1)

    def add(self, url: ServerUrl) -> None:
        """Mark a database as modified. Call this before writing to it."""
        self._flags[self.urls.index(url)] = True

    def __contains__(self, url: ServerUrl) -> bool:
        return url in self.urls and bool(self._flags[self.urls.index(url)])


class NotRaced(Exception):
    """The pair of requests cannot be raced. The exception's message gives the reason."""


class NotCombined(NotRaced):
    """The rows that a test has added later cannot be used. The message says why."""


@dataclass(eq=False)
class BehaviorMismatch(Exception):
    """A request that was resent alone behaved differently than it did in its test.

    Attributes:
        crash: If the request failed or logged an exception, a description of the response and the
            exception.
        is_broken: False if the request might just need different initial rows. True if it failed,
            was throttled, or already had the same initial rows as in its test.
    """

    difference: str
    crash: str = ""
    is_broken: bool = False


class _Raised(NamedTuple):
    """A message from a forked process: the function that it ran raised *error*."""

    error: NotRaced | BehaviorMismatch | ConnectionError


class _Returned(NamedTuple):
    """A message from a forked process: the function that it ran returned *value*."""

    value: Any


RUN_STATE: Final = RunState()


@dataclass(frozen=True, slots=True)
class RunReport:
    """A picklable summary of one simulated run. It implements the `StatementRun` protocol.

    Attributes:
        value: The scenario's return value.
        error: A `RaceFound`, a `Deadlock`, or an exception that says why the run is unusable.
        records: The trace, filtered to database statements.
        troubles: Descriptions of the run's failed connections and exceptions.
        logged: The class and source location of each of those exceptions.
        failed: The error messages of the database statements that failed.
        has_blocked_loop: Whether a task has blocked an event loop that the requests share.
        needs_two_processes: Whether one event loop cannot send the statements in this order.
        has_waited_for_lock: Whether one of two workers has waited for a lock in memory.
    """

    value: Any
    error: BaseException | None
    records: Sequence[TraceRecord]
    _clients: Mapping[str, str]
    token: str
    turns: Sequence[Turn]
    troubles: Sequence[str]
    logged: Sequence[str]
    failed: Sequence[str]
    has_blocked_loop: bool
    needs_two_processes: bool
    has_waited_for_lock: bool
    allowed: Mapping[str, int] = field(default_factory=dict[str, int])


class _RestoringDatabases(Databases):
    """Restores each server database to the recorded state when a run first uses it."""

    def __init__(self, state: State, rewritten: RewrittenDatabases) -> None:
        super().__init__()
        self._state = state
        self._rewritten = rewritten
        self._servers: dict[ServerUrl, ServerDatabase] = {}

    def read_schemas(self) -> None:
        """Load and cache each database's schema now, so that the runs do not have to."""
        for url in self._state.servers:
            with closing(server_database_at(url)) as database:
                self._servers[url] = database
                database.read()

    @override
    def begin_use(self, location: Location) -> Database:
        if isinstance(location, Path):
            if not CONNECTOR.is_copy(location):
                raise escape(name_of(location), _NOT_A_COPY)
            return SqliteCopy(location)
        for url, database in self._servers.items():
            if url.endpoint == location.endpoint and url.database == location.database:
                self._rewritten.add(url)
                database.restore(self._state.servers[url])
                return database
        raise escape(name_of(location), NOT_NAMED)


class Deployment(Enum):
    """What the two requests of a run share.

    Attributes:
        ONE_LOOP: The event loop and all memory, as in one process.
        TWO_WORKERS: The variables, but neither the event loop nor SQLAlchemy's pools.
        SEPARATE_MEMORY: Not even the variables. See `separate_memory` for its limits.
    """

    ONE_LOOP = auto()
    TWO_WORKERS = auto()
    SEPARATE_MEMORY = auto()


class PairRuns:
    """Runs two requests in the simulator, each time from the same initial database state."""

    def __init__(
        self,
        start: Start,
        settings: RaceSettings,
        rewritten: RewrittenDatabases,
        tick: Callable[[], None],
    ) -> None:
        self.settings: RaceSettings = settings
        self.deployment: Deployment = Deployment.ONE_LOOP
        self._memory: SeparateMemory | None = None
        self._start = start
        self._state = start.state
        self._tick = tick
        self._folder = settings.folder
        self._is_in_fork = False
        # Passing a `reset` function also starts the simulated clock at the real time, so that the
        # test's authentication tokens are still valid.
        self.servers: RealServers = RealServers(
            _one_for_each_server(self._state.servers), self._reset
        )
        databases = _RestoringDatabases(self._state, rewritten)
        databases.read_schemas()
        self._databases = databases
        own, other = (_sender(each) for each in start)
        # For two identical requests, pass the same object twice. That is how `RaceScenario` knows
        # that one serial order is enough.
        operations = [own, own if start.own is start.other else other]
        self.scenario: RaceScenario = RaceScenario(operations, databases, setup=self._set_up)

    def _set_up(self, _sim: Simulation) -> None:
        world = current_world.require()
        # Let the requests start and signal durable runs in the real Postgres, as in their test.
        world.reaches_servers = True
        RUN_STATE.workers = TwoWorkers(world, self._memory) if self._has_two_workers else None

    def _reset(self) -> None:
        folder = Path(mkdtemp(dir=self._folder))
        CONNECTOR.redirect(self._state.images, self._state.with_foreign_keys, folder)
        forget_clones(has_two_workers=self._has_two_workers)
        RUN_STATE.reset(self._start)

    @contextmanager
    def using(self, deployment: Deployment) -> Generator[None]:
        """Use another deployment for the runs in the block."""
        usual = self.deployment
        self.deployment = deployment
        try:
            yield
        finally:
            self.deployment = usual

    def run(
        self, scenario: Callable[[Simulation], object], chooser: Chooser, seed: int
    ) -> RunReport:
        conditions = Conditions(max_delay=0, servers=self.servers)
        setup = Setup(scenario, self.settings.seed + seed, MAX_STEPS, conditions)
        return self.call_in_fork(partial(self._run, setup, chooser))

    def _run(self, setup: Setup, chooser: Chooser) -> RunReport:
        self._memory = SeparateMemory() if self.deployment is Deployment.SEPARATE_MEMORY else None
        return _report_of(setup, chooser, self.scenario)

    @property
    def _has_two_workers(self) -> bool:
        return self.deployment is not Deployment.ONE_LOOP

    def check_combined_rows(self) -> None:
        """Raise `NotCombined` if a server refuses the initial state, as for a unique index."""
        for url in self._state.servers:
            try:
                self._databases.begin_use(url).close()
            except DatabaseAccessError as error:
                raise NotCombined(str(error)) from None

    def call_in_fork[T](self, function: Callable[[], T]) -> T:
        """Call *function* in a forked process. Nested calls reuse that process."""
        if self._is_in_fork:
            self._tick()
            return function()
        with (
            TemporaryDirectory(dir=self.settings.folder) as folder,
            closing(ChildProcess(partial(self._work, function), RUN_SECONDS)) as child,
        ):
            for message in child.run(Path(folder)):
                self._tick()
                if isinstance(message, _Raised):
                    raise message.error
                if message is not None:
                    value: T = message.value
                    return value
        raise AssertionError

    def _work(
        self,
        function: Callable[[], object],
        folder: Path,
        send: Callable[[_Raised | _Returned | None], None],
    ) -> None:
        self._is_in_fork = True
        self._folder = folder
        self._tick = partial(send, None)
        try:
            with ExitStack() as claims:
                claim(self.servers, claims)
                value = function()
        except (NotRaced, BehaviorMismatch) as error:
            send(_Raised(error))
        except ConnectionError as error:
            send(_Raised(ConnectionError(str(error))))
        else:
            send(_Returned(value))


def _sender(request: RecordedRequest) -> Callable[[], object]:
    return partial(with_own_connections, partial(request.sent.client.value, request.sent.content))


def _one_for_each_server(urls: Iterable[ServerUrl]) -> tuple[ServerUrl, ...]:
    """Return only the first database URL for each server.

    The search locks every database that we return. It should not lock the server's other databases,
    because they might belong to another pytest session.
    """
    first: dict[object, ServerUrl] = {}
    for url in urls:
        first.setdefault(url.endpoint, url)
    return tuple(first.values())


def _report_of(setup: Setup, chooser: Chooser, scenario: RaceScenario) -> RunReport:
    with without_gc():
        run = setup.run(chooser)
    troubles = [f"it could not connect to {address}" for address in run.refused]
    logged = [class_and_place(each.error) for each in RUN_STATE.errors]
    troubles += [f"it raised {each}" for each in logged]
    outcomes = [
        each.subject for each in run.recorded.trace if isinstance(each.subject, RequestOutcome)
    ]
    workers = RUN_STATE.workers
    return RunReport(
        run.value if run.error is None else None,
        run.error if isinstance(run.error, RaceFound | Deadlock | None) else _reason(run.error),
        [record for record in run.recorded.trace if isinstance(record.subject, DatabaseRequest)],
        run._clients,
        run.token,
        chooser.turns if isinstance(chooser, FollowingSchedule) else (),
        troubles,
        logged,
        [each.error for each in outcomes if each.kind == "failed"],
        has_blocked_loop=workers is None and scenario.has_blocked_loop,
        needs_two_processes=workers is not None and workers.needs_two_processes,
        has_waited_for_lock=workers is not None and workers.has_waited_for_lock,
    )


def _reason(error: BaseException) -> NotRaced:
    if not isinstance(error, EscapedEffect):
        return NotRaced(error_text(error))
    if error.advice == LOOP_IN_THREAD:
        return NotRaced(f"it runs an event loop of its own at {error.site}; {_OWN_LOOP}")
    advice = error.advice or "replace that call in the test"
    return NotRaced(f"it uses {error.call} at {error.site}; {advice}")
