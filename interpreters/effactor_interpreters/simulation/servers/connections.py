"""`OpenConnections`: what one run has opened to databases, and what it could not control there."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Protocol, TypeVar, cast

from effactor_interpreters.simulation.internals.current import Current
from effactor_interpreters.simulation.servers.sql_text import use_of_chance

if TYPE_CHECKING:
    from collections.abc import Callable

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

OR_WARM_UP: Final = ", or pass reset=, with which the first run only warms up"
"""Ends the advice about state that remains."""


class DriverState(Protocol):
    """What the changes to a driver remember during one run."""

    def end(self) -> None:
        """Close what is left."""


D = TypeVar("D", bound=DriverState)


class OpenConnections:
    """The connections of one run.

    Attributes:
        clocks: Tell the virtual time.
        participants: Who sends a request.
        record: Gets what becomes of it.
        scheduler: Makes its events and timers.
        step_within_step: Lets one of some events happen while the loop's thread waits.
        has_reset: Whether a function restores the databases before each run.
        requests: How many the clients have sent.
        has_lasting_data: Whether the run has used a database that outlives it.
        before_step: What to call before each step.
        before_request: What to call with the URL of a database, before it gets a request.
        after_transaction: What to call when a request to Postgres has left no transaction open.
        at_kill: What to call with a replica that is killed, to close its connections.
        before_end: What to call before the tasks that are left are ended.
        after_end: What to call after that, to close the real connections.
        warnings: Why the result of the run may mislead, in words.
        trouble: Why a server could not be used, which ends the search; None if all went well.
        repeatable_records: How many records the trace had when a server first chose between
            waiting statements. After these, correct code may do something else in a second run.
            None if no server has chosen.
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
        self.trouble: ConnectionError | None = None
        self.repeatable_records: int | None = None
        self.has_reset: bool = has_reset
        self._states: dict[object, DriverState] = {}
        self._uncontrolled: dict[str, None] = {}
        self._remarks: list[str] = []

    def state(self, kind: Callable[[OpenConnections], D]) -> D:
        """Return this run's instance of a class, which is made on first use."""
        if kind not in self._states:
            self._states[kind] = kind(self)
        return cast("D", self._states[kind])  # it was made by `kind`

    def check_sql(self, database: str, sql: str, place: str) -> None:
        """Note what in some SQL depends on the random numbers of a database."""
        if name := use_of_chance(sql):
            self.leave_out(f"other random numbers of {database} ({name} in {place})")

    def leave_out(self, words: str) -> None:
        """Note that a database has decided something by itself, for the verdict or the report."""
        self._uncontrolled[words] = None
        self.record.left_out[words] = None

    def note_server_choice(self, others: str) -> None:
        """Note that a server has chosen among waiting statements; *others* names the rest."""
        self.leave_out(others)
        if self.repeatable_records is None:
            self.repeatable_records = len(self.record.entries)

    def lose(self, url: ServerUrl, error: OSError) -> ConnectionError:
        """Note that a server has failed, and return the error that ends the search."""
        if self.trouble is None:
            self.trouble = ConnectionError(
                f"the simulation cannot continue with {url.name}: {error}"
            )
        return self.trouble

    def add_remarks(self, remarks: list[str]) -> None:
        """Keep what a server has to say about a run that has failed."""
        self._remarks += remarks

    def remarks(self) -> list[str]:
        """Say what the report of a failure should add about the databases."""
        remarks = [*(f"{warning}." for warning in self.warnings), *self._remarks]
        if self._uncontrolled:
            remarks.append(f"The simulator could not choose {', or '.join(self._uncontrolled)}.")
        return remarks

    def why_runs_differ(self, usual: str) -> str:
        """Name the likely cause if two runs of one schedule differ; it is *usual* without data."""
        if self.has_lasting_data and not self.has_reset:
            return _WITHOUT_RESET
        if self._uncontrolled:
            return f"what the database decides by itself: {', '.join(self._uncontrolled)}"
        if not self.has_reset:
            return usual
        others = _REAL_TIME + usual.removesuffix(OR_WARM_UP)
        return _INCOMPLETE_RESET + others if self.has_lasting_data else others

    def end(self) -> None:
        """Close all, after the tasks of the run have ended."""
        self.before_step.clear()
        self.at_kill.clear()
        self.before_end.clear()
        for state in reversed(self._states.values()):
            state.end()
        for close in self.after_end:
            close()


current_connections: Final = Current[OpenConnections]()
