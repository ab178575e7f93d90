"""Which requests of a test are raced, and from which state; and the race of one pair.

Each request is raced with itself, and with each other one that touches a table which it writes.
Each pair of routes is raced once in a session.

A test of a limit takes the last place, and checks that the next request is refused. So a refused
request is raced with the latest one of its route that has changed something, if it succeeds in the
state before that one.

Two requests need a state in which either could come first. That is the state before the earlier
one; or, if the later one needs what has happened between them, the state before the later one.
"""

from __future__ import annotations

import sys
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import combinations
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple, NoReturn, TypeAlias

from effactor._quoting import error_text
from effactor.errors import Deadlock, EscapedEffect, NotComparable, RaceFound
from effactor_interpreters.simulation.choices.conditions import Conditions
from effactor_interpreters.simulation.choices.servers import RealServers, ServerUrl
from effactor_interpreters.simulation.sandbox.escapes import escape
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.simulation.servers.interleaving import NEVER_INTERLEAVED
from effactor_interpreters.testing.races.databases import Location
from effactor_interpreters.testing.races.named_databases import RestoringDatabases
from effactor_interpreters.testing.races.recording import RecordedRequest, django_transactions
from effactor_interpreters.testing.races.report import finding_in_words
from effactor_interpreters.testing.races.scenario import RaceScenario
from effactor_interpreters.testing.races.search import RaceSearch, SerialRunFailed

if TYPE_CHECKING:
    from effactor_interpreters.simulation.scenario.run import Run
    from effactor_interpreters.testing.races.outcomes import Outcome

NOT_RACED: Final = "not raced"
FAILING_KINDS: Final = ("data", "error")
KINDS: Final = (*FAILING_KINDS, "accepted", "response", "ok", NOT_RACED)
"""Those of results, beginning with the one that a reader most needs to see."""

_ATTEMPTS: Final = 3
"""So often a pair of routes that could not be raced is tried, with other requests."""

_NO_COMMON_STATE: Final = "one needs what the other has done, so no client sends them at once"
_IN_MEMORY: Final = (
    "the cause may be a rate limiter or a cache in memory, which your tests can turn off; or "
    "something that the test sets up and removes itself, which a fixture can keep"
)

Routes: TypeAlias = tuple[str, ...]
"""One route, of a request that is sent twice; or those of two requests, sorted."""


def routes_in_words(routes: Routes) -> str:
    """Name a pair."""
    return f"{routes[0]} twice" if len(routes) == 1 else " with ".join(routes)


class Pair(NamedTuple):
    """Two requests in the order of their test, or one that is sent twice."""

    earlier: RecordedRequest
    later: RecordedRequest

    @property
    def routes(self) -> Routes:
        """What is raced only once."""
        if self.earlier is self.later:
            return (self.earlier.sent.route,)
        return tuple(sorted(each.label for each in self))


@dataclass(frozen=True, slots=True)
class PairResult:
    """What became of a pair.

    Attributes:
        kind: `data`, `error`, `accepted`, `response`, `ok`, or `NOT_RACED`.
        detail: One line on the finding, or why the pair was not raced.
        report: A finding that fails the test, in full.
        orders: The number of orders of statements that were tried.
        is_complete: Whether no order with another conflict is left.
        tables: Those that the statements of the requests have named.
        is_shown: False if a request was refused for another cause than a limit, such as bad input.
    """

    routes: Routes
    kind: str
    detail: str = ""
    report: str = ""
    orders: int = 0
    is_complete: bool = True
    tables: frozenset[str] = frozenset()
    is_shown: bool = True


@dataclass(slots=True)
class Ledger:
    """What a session has tried.

    Attributes:
        results: For each pair of routes, the latest of the first kind in `KINDS`.
        attempts: How often each was tried.
    """

    results: dict[Routes, PairResult] = field(default_factory=dict[Routes, PairResult])
    attempts: Counter[Routes] = field(default_factory=Counter[Routes])

    def add(self, result: PairResult) -> None:
        """Note a result. A marked test that races a pair again does not hide a finding."""
        self.attempts[result.routes] += 1
        earlier = self.results.get(result.routes, result)
        is_hiding = earlier.is_shown and not result.is_shown
        if KINDS.index(result.kind) <= KINDS.index(earlier.kind) and not is_hiding:
            self.results[result.routes] = result

    def is_raced(self, routes: Routes) -> bool:
        """Tell whether some requests of these routes have run at once."""
        return routes in self.results and self.results[routes].kind != NOT_RACED

    def untried(self, requests: Sequence[RecordedRequest]) -> Iterator[Pair]:
        """List the pairs that are left. Each result that is added meanwhile counts."""
        for pair in all_pairs(requests):
            is_open = not self.is_raced(pair.routes) and self.attempts[pair.routes] < _ATTEMPTS
            if is_open and (pair.earlier is pair.later or self._may_race(pair)):
                yield pair

    def _may_race(self, pair: Pair) -> bool:
        # What has kept a request from racing with itself would keep it from this, too.
        alone = [(each.sent.route,) for each in pair]
        if any(routes in self.results and not self.is_raced(routes) for routes in alone):
            return False
        if pair.later.refused_after is not None:
            # It is often the same request again, which would only repeat a finding.
            return alone[0] not in self.results or self.results[alone[0]].kind not in FAILING_KINDS
        return self._writes_into(*pair) or self._writes_into(pair.later, pair.earlier)

    def _writes_into(self, writer: RecordedRequest, other: RecordedRequest) -> bool:
        twice = self.results.get((other.sent.route,))
        touched = other.written_tables.union(() if twice is None else twice.tables)
        return not touched.isdisjoint(writer.written_tables)


def all_pairs(requests: Sequence[RecordedRequest]) -> list[Pair]:
    """List each request with itself, which shows what it reads; then with each other one."""
    writers = [each for each in requests if each.refused_after is None]
    twice = [Pair(each, each) for each in writers]
    different = [Pair(*each) for each in combinations(writers, 2)]
    refusals = [Pair(each.refused_after, each) for each in requests if each.refused_after]
    return [*twice, *different, *refusals]


class AcceptedRace(NamedTuple):
    """A line of `effactor_accepted_races`; *column* may also be a table, or `error`."""

    route: str
    column: str


@dataclass(frozen=True, slots=True)
class RaceSettings:
    """How pairs are raced.

    Attributes:
        page_of: Names the file for the page of a finding.
        command: Repeats the finding.
    """

    schedules: int
    seed: int
    accepted: Sequence[AcceptedRace]
    page_of: Callable[[Routes], Path]
    command: str


class Trying(NamedTuple):
    """A message: one more run of this pair has ended, and so many pairs come after it."""

    routes: Routes
    pairs_left: int


class Rewriting(NamedTuple):
    """A message: this database is about to be written."""

    location: Location


RaceMessage: TypeAlias = Trying | Rewriting | PairResult


class _OtherBehavior(Exception):
    """A request that runs alone does not do what it did in its test."""


class _AlwaysRefused(Exception):
    """A request that was refused in its test changes nothing when it comes first, either."""


def race_pairs(
    pairs: Callable[[], Iterator[Pair]],
    ledger: Ledger,
    settings: RaceSettings,
    send: Callable[[RaceMessage], None],
) -> None:
    """Race pairs, and add their results to *ledger*. Only a child process may call this."""
    _refuse_shared_connections()
    for connection in django_transactions():
        connection.in_atomic_block = False  # the parent has rolled it back meanwhile
    databases = RestoringDatabases(lambda location: send(Rewriting(location)))
    with guarded():
        for pair in pairs():
            left = {each.routes for each in pairs()} - {pair.routes}
            tick = partial(send, Trying(pair.routes, len(left)))
            tick()
            with pair.earlier.overrides.applied():
                result = _PairRace(pair, databases, settings, tick).result()
            ledger.add(result)
            send(result)


def _refuse_shared_connections() -> None:
    """Refuse the two ways in which tests with SQLAlchemy give all requests one transaction.

    One request would roll back the other's changes, which it never does in production.
    """

    def refuse_session(*_args: object, **_kwargs: object) -> NoReturn:
        advice = "override the dependency with a function that makes a session for each request"
        raise escape("a Session that the test shares with all requests", advice)

    def refuse_pool(_pool: object) -> NoReturn:
        raise escape("a StaticPool, with one connection for all requests", "remove poolclass=")

    sessions: dict[int, Any] = getattr(sys.modules.get("sqlalchemy.orm.session"), "_sessions", {})
    for session in list(sessions.values()):
        session.get_bind = refuse_session
    pools: Any = sys.modules.get("sqlalchemy.pool")
    if pools is not None:
        pools.StaticPool.connect = refuse_pool


def _no_reset() -> None:
    """With a `reset`, a run begins at the real time, so that the test's tokens are still valid."""


class _PairRace:
    def __init__(
        self,
        pair: Pair,
        databases: RestoringDatabases,
        settings: RaceSettings,
        tick: Callable[[], None],
    ) -> None:
        self._pair = pair
        self._databases = databases
        self._settings = settings
        self._tick = tick

    def result(self) -> PairResult:
        earlier, later = self._pair
        is_refusal = later.refused_after is not None
        has_one_state = earlier is later or is_refusal
        if names := earlier.overrides.differences(later.overrides):
            reason = f"the test changes {', '.join(names)} between the two"
            return PairResult(self._pair.routes, NOT_RACED, reason, is_shown=not is_refusal)
        try:
            try:
                return self._race_from(earlier, later)
            except _OtherBehavior:
                if has_one_state:
                    raise
                return self._race_from(later, earlier)
        except _AlwaysRefused as refused:
            return PairResult(self._pair.routes, NOT_RACED, str(refused), is_shown=False)
        except _OtherBehavior as other:
            reason = str(other) if has_one_state else _NO_COMMON_STATE
        except SerialRunFailed as failed:
            reason = _reason(failed.run)
        except ConnectionError as error:
            reason = str(error)
        return PairResult(self._pair.routes, NOT_RACED, reason)

    def _race_from(self, start: RecordedRequest, other: RecordedRequest) -> PairResult:
        """Race from the state before *start*."""
        self._databases.snapshots = other.before | start.before
        urls = _one_for_each_server([*start.written, *other.written, *start.before])
        conditions = Conditions(max_delay=0, servers=RealServers(urls, _no_reset))
        scenario = RaceScenario([each.sent.send for each in self._pair], self._databases)
        search = RaceSearch(
            scenario,
            conditions,
            self._settings.seed,
            is_accepted=self._is_accepted,
            check_serial=self._check_serial,
        )
        if start is self._pair.earlier:
            search.orders.reverse()  # the order that is in doubt comes first
        search.learn()
        plan = search.statement_orders()
        found = search.search([plan], self._settings.schedules, progress=self._after_run)
        result = partial(
            PairResult,
            self._pair.routes,
            orders=found.runs,
            tables=frozenset(plan.named_tables),
        )
        failing = found.failing
        if failing is not None:
            if not isinstance(failing.error, RaceFound | Deadlock):
                return result(NOT_RACED, _reason(failing))
            kind = failing.error.kind if isinstance(failing.error, RaceFound) else "error"
            shown = [each.sent.shown for each in self._pair]
            page = self._settings.page_of(self._pair.routes)
            report = finding_in_words(shown, search.trials, failing, page, self._settings.command)
            return result(kind, _summary(failing.error), report)
        if not plan.has_overlapped:
            return result(NOT_RACED, NEVER_INTERLEAVED)
        for kinds, kind in ((FAILING_KINDS, "accepted"), (("response",), "response")):
            for race in search.listed.values():
                if race.kind in kinds:
                    return result(kind, _summary(race), is_complete=plan.done)
        return result("ok", is_complete=plan.done)

    def _after_run(self, _done: int, _total: int) -> None:
        self._tick()

    def _check_serial(self, run: Run[list[Outcome]]) -> None:
        self._tick()
        assert run.value is not None
        alone = run.value[1]
        ((index, result),) = alone.results.items()
        status = self._pair[index].sent.status
        if self._pair[index].refused_after is not None:
            if result.error or not alone.changed_rows:
                raise _AlwaysRefused(f"the refused request gives {result.text} when it comes first")
            return
        if run.refused and result.status != status:
            raise _OtherBehavior(
                f"it connects to {run.refused[0]}, which is outside of the test; name a Postgres "
                "or Redis in --races, and replace another service in a fixture"
            )
        if result.status != status or result.error:
            again = f"it gave {status} in its test, and {result.text} when it was sent again"
            raise _OtherBehavior(f"{again}; {_IN_MEMORY}")
        if self._pair.earlier is self._pair.later and not alone.changed_rows:
            raise _OtherBehavior(f"it changed nothing when it was sent again; {_IN_MEMORY}")

    def _is_accepted(self, race: RaceFound) -> bool:
        accepted = {a.column for a in self._settings.accepted if a.route in self._pair.routes}
        if race.kind == "error":
            return "error" in accepted
        return all({column, column.rpartition(".")[0]} & accepted for column in race.columns)


def _one_for_each_server(locations: Sequence[Location]) -> tuple[ServerUrl, ...]:
    """Keep the first URL of each. A search claims these, and others may be another session's."""
    urls: dict[object, ServerUrl] = {}
    for location in locations:
        if isinstance(location, ServerUrl):
            urls.setdefault(location.endpoint, location)
    return tuple(urls.values())


def _reason(run: Run[Any]) -> str:
    error = run.error
    if isinstance(error, NotComparable):
        return f"{error.reason}; {error.advice}"
    if isinstance(error, EscapedEffect):
        advice = error.advice or f"replace that call at {error.site} in a fixture"
        return f"it uses {error.call}; {advice}"
    return error_text(error)


def _summary(error: RaceFound | Deadlock) -> str:
    if isinstance(error, Deadlock):
        return "the requests wait for ever"
    if error.kind == "data":
        return ", ".join(error.columns)
    return f"{error.results}; one after the other {error.serial_results}"
