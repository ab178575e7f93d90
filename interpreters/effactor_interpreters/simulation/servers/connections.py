"""Track a run's database connections, and the database behavior it could not control."""

from collections.abc import Callable
from typing import TYPE_CHECKING, Final, Protocol, cast

from effactor_interpreters.simulation.events import not_tried
from effactor_interpreters.simulation.internals.current import Current
from effactor_interpreters.simulation.servers.sql_text import random_function_in

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.simulation.choices.servers import ServerUrl
    from effactor_interpreters.simulation.events.events import SimulatedEvent
    from effactor_interpreters.simulation.world.actor_clocks import Clocks
    from effactor_interpreters.simulation.world.participants import Participants
    from effactor_interpreters.simulation.world.record import RunRecord
    from effactor_interpreters.simulation.world.scheduling import EventScheduler

_WITHOUT_RESET: Final = (
    "what earlier runs have left in the database or in a cache; pass reset=, a function that "
    "empties the database before each run, and the first run only warms up"
)
_INCOMPLETE_RESET: Final = (
    "what reset leaves in the database, such as the counters of ids (TRUNCATE ... RESTART "
    "IDENTITY resets them); or "
)
_REAL_TIME: Final = "the real time, at which each run begins; or "

_LEFTOVER_DESPITE_RESET: Final = (
    "state that remained from the first run in a global variable, a class attribute, a default "
    "argument or a cache; create all state in the test function"
)

LEFTOVER_STATE: Final = (
    f"{_LEFTOVER_DESPITE_RESET}, or pass reset=, with which the first run only warms up"
)
"""The default explanation for why two runs of the same schedule differ."""


class DriverState(Protocol):
    """The per-run state of a patched database driver."""

    def end(self) -> None:
        """Release any remaining resources at the end of the run."""


class OpenConnections:
    """The database state of one run, shared by the driver patches and the server proxies.

    Attributes:
        clocks: The run's virtual clocks.
        participants: Identifies the task or actor that sends a request.
        record: The run's trace, to which requests and their outcomes are added.
        scheduler: Creates the events and timers for requests.
        step_within_step: Executes one of the given events while the loop's thread is blocked.
        has_reset: Whether the user has given a function that restores the databases before each
            run.
        requests: How many requests the clients have sent.
        has_lasting_data: Whether the run has used a database that outlives the run.
        before_step: Callbacks to call before each step.
        before_request: Callbacks to call with a database's URL before it gets a request.
        after_transaction: Callbacks to call when a Postgres request has ended a transaction.
        at_kill: Callbacks that close the connections of a killed replica.
        before_end: Callbacks to call before the run's unfinished tasks are closed.
        after_end: Callbacks that close the real connections after those tasks are closed.
        warnings: Messages that explain why the run's result may be misleading.
        server_error: The server error that aborts the search, or None.
        repeatable_records: The length of the trace when a server first chose which waiting
            statement to resume, or None if that never happened. Beyond this point, a rerun may
            differ.
    """

    def __init__(
        self,
        clocks: Clocks,
        participants: Participants,
        record: RunRecord,
        scheduler: EventScheduler,
        step_within_step: Callable[[list[SimulatedEvent]], None],
        *,
        has_reset: bool,
    ) -> None:
        self.clocks = clocks
        self.participants = participants
        self.record = record
        self.scheduler = scheduler
        self.step_within_step = step_within_step
        self.requests: int = 0
        self.has_lasting_data: bool = False
        self.after_transaction: list[Callable[[], None]] = []
        self.at_kill: list[Callable[[System], None]] = []
        self.before_step: list[Callable[[], None]] = []
        self.before_request: list[Callable[[ServerUrl], None]] = []
        self.before_end: list[Callable[[], None]] = []
        self.after_end: list[Callable[[], None]] = []
        self.warnings: dict[str, None] = {}
        self.server_error: ConnectionError | None = None
        self.repeatable_records: int | None = None
        self.has_reset: bool = has_reset
        self._states: dict[object, DriverState] = {}
        self._uncontrolled: dict[str, None] = {}
        self._remarks: list[str] = []

    def state[D: DriverState](self, kind: Callable[[OpenConnections], D]) -> D:
        """Return this run's instance of the class *kind*, creating it on first use."""
        if kind not in self._states:
            self._states[kind] = kind(self)
        return cast("D", self._states[kind])

    def check_sql(self, database: str, sql: str, place: str) -> None:
        """If *sql* uses the database's random numbers, add a caveat to the verdict."""
        if name := random_function_in(sql):
            call = f"{name} in {place}"
            self.leave_out(not_tried.RANDOM_NUMBERS.format(database=database, call=call))

    def leave_out(self, words: str) -> None:
        """Record database behavior that the simulator cannot control, for the verdict or report."""
        without_advice = words.partition("; ")[0]  # a report joins these into one sentence
        self._uncontrolled[without_advice] = None
        self.record.left_out[words] = None

    def note_server_choice(self, others: str) -> None:
        """Record that the server chose among waiting statements, so a rerun may differ.

        *others* describes the alternatives that were not explored.
        """
        self.leave_out(others)
        if self.repeatable_records is None:
            self.repeatable_records = len(self.record.entries)

    def record_server_failure(self, url: ServerUrl, error: OSError) -> ConnectionError:
        """Record that a server has failed, and return the error that aborts the search."""
        if self.server_error is None:
            self.server_error = ConnectionError(
                f"the simulation cannot continue with {url.name}: {error}"
            )
        return self.server_error

    def add_remarks(self, remarks: list[str]) -> None:
        """Add hints about a server to show in the report if the run fails."""
        self._remarks += remarks

    def remarks(self) -> list[str]:
        """Return the database-related hints to add to a failure report."""
        remarks = [*(f"{warning}." for warning in self.warnings), *self._remarks]
        if self._uncontrolled:
            remarks.append(f"The simulator could not choose {', or '.join(self._uncontrolled)}.")
        return remarks

    def why_runs_differ(self, usual: str) -> str:
        """Return the likely reason why two runs of the same schedule behaved differently.

        *usual* is the explanation to use if no database is involved.
        """
        if self.has_lasting_data and not self.has_reset:
            return _WITHOUT_RESET
        if self._uncontrolled:
            return f"what the database decides by itself: {', '.join(self._uncontrolled)}"
        if not self.has_reset:
            return usual
        others = _REAL_TIME + (_LEFTOVER_DESPITE_RESET if usual == LEFTOVER_STATE else usual)
        return _INCOMPLETE_RESET + others if self.has_lasting_data else others

    def end(self) -> None:
        """Close all connections. Call this after the run's tasks have ended."""
        self.before_step.clear()
        self.at_kill.clear()
        self.before_end.clear()
        for state in reversed(self._states.values()):
            state.end()
        for close in self.after_end:
            close()


current_connections: Final = Current[OpenConnections]()
