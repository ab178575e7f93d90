"""Choose which pairs of HTTP requests to race (run concurrently), and from which database state.

Each operation is raced with itself, and with every other operation in its test that uses a table
which it writes. Two requests need an initial state in which either could come first. We try the
state before the earlier request. If the later request depends on something that happened in
between, we use the state before the later request.

A test for a limit takes the last free slot, and checks that the next request is refused. So a
refused request is raced with the latest earlier request before which it would have succeeded. The
same status can have several causes, so refusals are distinguished by the statements that they ran.
If the test has added rows in between, such as a second user, `later_rows` adds them to that state.

A single seat is usually contested by two people. So a request is also raced with a copy of itself
that has the credentials of a user who sent the same operation in another test. That user must
exist in this test's rows too, and so must a token that the service looks up in its database.

Most tests send only one request, so an edit would never be paired with the request whose work it
undoes. We therefore also point one test's request at another test's row, by replacing its path
parameters. If the request does not work there, the serial runs drop it, so a wrong guess causes no
finding. Each operation chooses at most two partners, so the number of pairs grows only linearly.
"""

from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from http import HTTPStatus
from typing import Final, NamedTuple
from uuid import UUID

from effactor_interpreters.testing.races.capture.operations import (
    Operation,
    TargetRow,
    is_same_value,
)
from effactor_interpreters.testing.races.capture.recording import RecordedRequest, State
from effactor_interpreters.testing.races.comparing.statements import (
    names_table,
    shape_of,
    uses_rows,
)
from effactor_interpreters.testing.races.racing.findings import Finding

_UUID_DIGITS: Final = 32


_MAX_REQUESTS_PER_OPERATION: Final = 3
"""The maximum number of requests of the same kind that we take from one test to form pairs."""

_RECENT_WRITERS: Final = 50
"""How many recent write requests we remember, to pair them with requests that are refused."""

ALWAYS_REFUSED: Final = "no earlier request of its test has caused this refusal"
ONLY_MIDDLEWARE: Final = (
    "only a middleware has written; to race a limit, the test must itself send the last allowed "
    "request"
)


class Refusal(NamedTuple):
    """Identifies why the service refused a request, so that we test each reason only once.

    Attributes:
        statements: The request's SQL statements, without their values.
        partners: The earlier operations that changed data which the request read.
        is_repeated: Whether an identical request came earlier, as in a double click.
        is_of_new_user: Whether the most recent partner was sent by a different user.
        position: The test id and the request's number. It makes the fingerprint unique, and is set
            only if we cannot see all statements.
    """

    response: str
    statements: frozenset[str]
    partners: frozenset[Operation] = frozenset()
    is_repeated: bool = False
    is_of_new_user: bool = False
    position: str = ""


class PairName(NamedTuple):
    """Identifies a pair of requests. Pairs with equal names are raced only once per session.

    Attributes:
        operations: One operation if the same request is sent twice, otherwise two, sorted.
        refusal: Set if the application rejected the last of *operations* in the original test.
        has_two_users: Whether the same request is sent by two different users.
    """

    operations: tuple[Operation, ...]
    refusal: Refusal | None = None
    has_two_users: bool = False

    @property
    def routes(self) -> tuple[str, ...]:
        """The pair's routes, in the format that the `effactor_races` mark uses."""
        routes = [each.route for each in self.operations]
        return (*routes[:-1], f"refused {routes[-1]}") if self.refusal else tuple(routes)

    @property
    def text(self) -> str:
        """The name of the pair in reports."""
        if self.has_two_users:
            return f"{self.routes[0]} by two users"
        return " with ".join(self.routes) if self.refusal else routes_in_words(self.routes)

    @property
    def writers(self) -> frozenset[Operation]:
        """The distinct kinds of requests in this pair.

        If both requests use the same route and one was rejected in its test, they count as one
        kind. The rejected request would have made the same changes if it had been accepted.
        """
        if self.refusal and self.operations[0].route == self.operations[-1].route:
            return frozenset(self.operations[:1])
        return frozenset(self.operations)


def routes_in_words(routes: Sequence[str]) -> str:
    """Format a pair's routes as "A twice" or "A with B"."""
    return f"{routes[0]} twice" if len(routes) == 1 else " with ".join(routes)


class Start(NamedTuple):
    """Two requests to race. The race starts from the database state that `own` first saw."""

    own: RecordedRequest
    other: RecordedRequest

    @property
    def state(self) -> State:
        """The database state from which the race starts: the state before the request `own`.

        Any database that only the request `other` uses is added, as it was before that request.
        """
        return self.own.before.completed_by(self.other.before)


class Pair(NamedTuple):
    """Two requests to race.

    Attributes:
        starts: The initial states to try. We use the first one in which both requests work.
        chooser: If the requests come from different tests, we began with one request and chose a
            partner for it. This is the operation of that first request.
        writers: For a refused request, the writing requests that came before it, in order.
    """

    name: PairName
    starts: Sequence[Start]
    chooser: Operation | None = None
    writers: Sequence[RecordedRequest] = ()

    @property
    def may_be_limit(self) -> bool:
        """Whether one of the requests may have been rejected by a limit, such as "sold out".

        We assume so if it was rejected after an earlier request to the same route had written data.
        """
        has_one_route = any(own.sent.route == other.sent.route for own, other in self.starts)
        return self.name.refusal is not None and has_one_route

    def name_from(self, start: Start) -> PairName:
        """Return the name of the pair that consists of the two requests in *start*.

        This is normally `self.name`. But a request that was rejected in its test is tried with
        several earlier requests, and each combination has its own name.
        """
        if self.name.refusal is None:
            return self.name
        return self.name._replace(operations=(start.own.operation, start.other.operation))

    def narrowed_to(self, routes: Sequence[str]) -> Pair:
        """Return a copy that keeps only the `starts` whose requests go to *routes*.

        *routes* comes from a test's `effactor_races` mark.
        """
        starts = [
            each for each in self.starts if sorted(self.name_from(each).routes) == sorted(routes)
        ]
        return self._replace(starts=starts)


@dataclass(frozen=True, slots=True)
class PairResult:
    """The result of trying to race a pair of requests.

    Attributes:
        problem: Why the pair could not be raced, or "" if it was raced.
        has_no_start: Whether the problem is that one request needs or undoes the other's work.
        orders: How many orders of statements were tried.
        is_complete: Whether all orders of conflicting statements were tried.
        tables: The tables that the requests' statements mention.
        doubt: Why the pair cannot be called `ok`, although it was raced.
        crash: A description of the crash, if a request crashed when it was resent.
        tests: The ids of the tests that sent the two requests.
        repeats_refusal: Whether a refused request is refused again if it follows its partner.
        is_of_middleware: Whether the problem is that the request was refused, and only a middleware
            has written. Such a request is no operation.
    """

    name: PairName
    problem: str = ""
    has_no_start: bool = False
    findings: Sequence[Finding] = ()
    orders: int = 0
    is_complete: bool = True
    tables: frozenset[str] = frozenset()
    doubt: str = ""
    crash: str = ""
    tests: frozenset[str] = frozenset()
    repeats_refusal: bool = False
    is_of_middleware: bool = False


def twice(operation: Operation) -> PairName:
    """Return the name of the pair in which an operation is raced against itself."""
    return PairName((operation,))


def _name_of(one: RecordedRequest, other: RecordedRequest) -> PairName:
    return PairName(tuple(sorted((one.operation, other.operation))))


class RequestHistory:
    """The requests of one test so far.

    Attributes:
        writers: Requests that change data. We keep only the first few per operation.
        routes: The routes of all requests, in the format that the `effactor_races` mark uses.
    """

    def __init__(self) -> None:
        self.writers: list[RecordedRequest] = []
        self.routes: list[str] = []
        self._recent: deque[RecordedRequest] = deque(maxlen=_RECENT_WRITERS)

    def add(self, new: RecordedRequest) -> list[Pair]:
        """Record a request, and return the new pairs that it forms with itself and earlier ones."""
        self.routes.append(new.sent.route if new.operation.changes else f"refused {new.sent.route}")
        pairs: list[Pair] = []
        count = sum(each.operation == new.operation for each in self.writers)
        if new.operation.changes and count < _MAX_REQUESTS_PER_OPERATION:
            # Race the request against itself first. That reveals which tables it reads, so that
            # unrelated pairs can be skipped.
            pairs.append(Pair(twice(new.operation), [Start(new, new)]))
            pairs += [
                Pair(_name_of(each, new), [Start(each, new), Start(new, each)])
                for each in self.writers
            ]
            self.writers.append(new)
        pairs += self._pair_of_refusal(new)
        if new.operation.changes:
            self._recent.appendleft(new)
        return pairs

    def _pair_of_refusal(self, new: RecordedRequest) -> list[Pair]:
        # The status does not always show that a request was rejected: an HTML form may answer 200
        # or 302, and even write to a log or session table. So we also count the request as rejected
        # if an earlier request to the same route wrote to a table that this request did not.
        does_less = any(
            each.sent.route == new.sent.route and not each.operation.tables <= new.operation.tables
            for each in self._recent
            if not _has_error_status(each)
        )
        if new.operation.changes and not (_has_error_status(new) or does_less):
            return []
        partners = [each for each in self._recent if _may_cause_refusal(each, new)]
        shapes = shapes_of(new)
        if not partners and not (shapes and (_has_error_status(new) or does_less)):
            return []
        is_unknown = any(map(has_unseen_statements, partners))
        refusal = Refusal(
            str(new.sent.response),
            shapes,
            frozenset(each.operation for each in partners),
            is_repeated=any(each.sent.content == new.sent.content for each in partners),
            is_of_new_user=any(each.user != new.user for each in partners[:1]),
            position=f"{new.test} {len(self.routes)}" if is_unknown else "",
        )
        name = PairName(tuple(each.operation for each in [*partners[:1], new]), refusal)
        writers = list(reversed(self._recent))
        return [Pair(name, [Start(each, new) for each in partners], writers=writers)]


def shapes_of(request: RecordedRequest) -> frozenset[str]:
    """Return the request's statements that read or change rows, without their values."""
    return frozenset(shape_of(sql) for sql in request.statements if uses_rows(sql))


def _has_error_status(request: RecordedRequest) -> bool:
    return request.sent.response.status_code >= HTTPStatus.BAD_REQUEST


def _uses_table(request: RecordedRequest, table: str) -> bool:
    return any(names_table(sql, table) for sql in request.statements)


def has_unseen_statements(writer: RecordedRequest) -> bool:
    """Return whether the request changed a table that its recorded SQL does not mention.

    That happens with Redis, with triggers, and with a Postgres driver that is used without an ORM.
    """
    return not all(_uses_table(writer, table) for table in writer.operation.tables)


def _may_cause_refusal(writer: RecordedRequest, refused: RecordedRequest) -> bool:
    # A failed request can cause a later refusal too. For example, wrong passwords get 401 until a
    # limit is reached, and then 429.
    if _has_error_status(writer):
        is_on_same_route = writer.sent.route == refused.sent.route
        return is_on_same_route and not writer.operation.tables <= refused.operation.tables
    if has_unseen_statements(writer):
        return True
    # `writer` can only have caused the refusal if `refused` read what `writer` changed. If both
    # requests use the same route, assume that any query may have read those changes, because an SQL
    # view can hide the table's name.
    if writer.sent.route == refused.sent.route:
        return any(map(uses_rows, refused.statements))
    return any(_uses_table(refused, table) for table in writer.operation.tables)


def pairs_of_two_users(new: RecordedRequest, known: Sequence[RecordedRequest]) -> list[Pair]:
    """Pair a request with a copy that uses the credentials of a user from an earlier test."""
    others = [each for each in known if each.user != new.user]
    if not new.user or not others or _has_error_status(new):
        return []
    starts = [Start(new, _sent_by(old, new)) for old in others]
    # Also try the earlier test's database state, which may be the only one that has both users.
    if others[0].before.servers.keys() == new.before.servers.keys():
        starts.append(Start(others[0], _sent_by(new, others[0])))
    return [Pair(PairName((new.operation, new.operation), has_two_users=True), starts)]


def _sent_by(sender: RecordedRequest, request: RecordedRequest) -> RecordedRequest:
    """Return a copy of *request* with the credentials of *sender*."""
    credentials = sender.sent.content.credentials._replace(is_borrowed=True)
    content = request.sent.content._replace(credentials=credentials)
    return replace(request, sent=request.sent._replace(content=content), test=sender.test)


def pairs_across_tests(new: RecordedRequest, known: Sequence[RecordedRequest]) -> Iterator[Pair]:
    """Yield pairs of *new* with requests from earlier tests that change the same table.

    Every request must have a `target`, the row that its URL identifies.
    """
    for one in [new, *known]:
        for partner in _partners(one, [*known, new]):
            if new in {one, partner}:
                old = partner if one is new else one
                starts = [Start(new, _retargeted(old, new))]
                # Also try starting from the earlier test's database state. It might be the only
                # state with a login session that works for both requests.
                if old.before.servers.keys() == new.before.servers.keys():
                    starts.append(Start(old, _retargeted(new, old)))
                yield Pair(_name_of(old, new), starts, one.operation)


def _partners(one: RecordedRequest, requests: Sequence[RecordedRequest]) -> list[RecordedRequest]:
    """Choose up to two requests to race with *one*, among those that target the same table.

    We choose one update and one deletion. Among the updates, we prefer the request that changes the
    most columns that *one* does not change.
    """
    target = _target_of(one)
    changed = target.changed
    if changed is None:
        return []
    neighbors = [each for each in requests if _target_of(each).table == target.table]

    def other_columns(request: RecordedRequest) -> int:
        return len((_target_of(request).changed or frozenset[str]()) - changed)

    editors = sorted(filter(other_columns, neighbors), key=other_columns, reverse=True)
    deleters = [each for each in neighbors if _target_of(each).changed is None]
    return [*editors[:1], *deleters[:1]]


def _target_of(request: RecordedRequest) -> TargetRow:
    assert request.target is not None
    return request.target


def _retargeted(guest: RecordedRequest, host: RecordedRequest) -> RecordedRequest:
    """Return a copy of the request *guest* that targets the same row as the request *host*.

    The copy also uses the client and credentials of *host*.
    """
    segments = guest.sent.content.path.split("/")
    for index in guest.sent.parameters:
        segments[index] = _translated(segments[index], _target_of(guest), _target_of(host))
    content = guest.sent.content._replace(
        path="/".join(segments), credentials=host.sent.content.credentials
    )
    sent = guest.sent._replace(content=content, client=host.sent.client)
    return replace(guest, sent=sent, before=host.before)


def _translated(parameter: str, old: TargetRow, new: TargetRow) -> str:
    for column, value in old.values.items():
        if is_same_value(parameter, value) and column in new.values:
            is_uuid = value != parameter and len(new.values[column]) == _UUID_DIGITS
            return str(UUID(new.values[column])) if is_uuid else new.values[column]
    return parameter
