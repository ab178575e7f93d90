"""`Ledger`: the requests, results and findings that a `pytest --races` session has collected.

Invariants:

* A finding is merged only into a report about the same endpoint or middleware.
* Each operation that was recorded has a result, or is listed as not raced.
* A request that may have been refused because of an earlier request is either raced, or kept
  with its test and a reason.
* A refused request in which only a middleware has written is no operation. We learn that only
  when we try to race it, and then take the operation back.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from effactor_interpreters.testing.races.capture.operations import Operation
from effactor_interpreters.testing.races.capture.recording import RecordedRequest, SkipReason
from effactor_interpreters.testing.races.capture.routes import leads_to
from effactor_interpreters.testing.races.racing.findings import Finding, KnownSymptoms, Symptom
from effactor_interpreters.testing.races.racing.pairs import (
    ALWAYS_REFUSED,
    Pair,
    PairName,
    PairResult,
    Refusal,
    shapes_of,
    twice,
)

_ATTEMPTS: Final = 3
"""How many times we try to race a pair, each time with different recorded requests.

After that, we report the pair as not raced.
"""

_WAITING_REFUSALS: Final = 10
"""The maximum number of similar rejected requests that may be queued for racing. Each keeps a
forked process alive.
"""

_PARTNERS: Final = 2
"""The maximum number of requests from other tests that an operation is paired with. It is also the
number of different users that we remember for each operation.
"""

NO_COMMON_START: Final = "one request needs what the other has done, or does not fit its row"
NO_SECOND_USER: Final = "the other test's user is the same user, or cannot send the request here"
SAME_REFUSAL: Final = "another refusal after the same statements was tried in its place"
ORDINARY_REFUSALS: Final = frozenset([ALWAYS_REFUSED, SAME_REFUSAL])
"""The reasons for leaving a request out that need no decision of the user."""


class Entry(NamedTuple):
    """The result of racing two requests, and the id of the test that sent them."""

    result: PairResult
    test: str


class SkippedRoute(NamedTuple):
    """Why a route's request could not be raced, and the id of the test that sent it."""

    reason: SkipReason
    test: str


class PairFinding(NamedTuple):
    """A finding, and the pair of requests in which it was found."""

    finding: Finding
    entry: Entry


class _SentRefusal(NamedTuple):
    """Identifies a refused request within its test."""

    test: str
    route: str
    response: str
    statements: frozenset[str]

    @staticmethod
    def of(name: PairName, test: str) -> _SentRefusal:
        assert name.refusal is not None
        route = name.operations[-1].route
        return _SentRefusal(test, route, name.refusal.response, name.refusal.statements)


@dataclass(slots=True)
class Ledger:
    """Everything that a `pytest --races` session has recorded and found so far.

    Attributes:
        baseline: The entries of `effactor_accepted_races`.
        entries: The most informative result for each pair of requests that was tried.
        reported: The findings that have failed a test.
        folded: The findings that are duplicates of a reported finding.
        accepted: The findings that `effactor_accepted_races` covers.
        harmless: The findings in which only the responses differ, in a harmless way.
        operations: Maps each recorded operation to the first test that sent it.
        targets: For each operation whose URL identifies a row, its first request.
        users: For each operation, a few requests that were sent by different users.
        skipped: For each route that cannot be raced, the reason and the test.
    """

    baseline: Sequence[Symptom]
    entries: dict[PairName, Entry] = field(default_factory=dict[PairName, Entry])
    reported: list[PairFinding] = field(default_factory=list[PairFinding])
    folded: list[PairFinding] = field(default_factory=list[PairFinding])
    accepted: list[PairFinding] = field(default_factory=list[PairFinding])
    harmless: list[PairFinding] = field(default_factory=list[PairFinding])
    operations: dict[Operation, str] = field(default_factory=dict[Operation, str])
    targets: dict[Operation, RecordedRequest] = field(
        default_factory=dict[Operation, RecordedRequest]
    )
    users: dict[Operation, Sequence[RecordedRequest]] = field(
        default_factory=dict[Operation, Sequence[RecordedRequest]]
    )
    skipped: dict[str, SkippedRoute] = field(default_factory=dict[str, SkippedRoute])
    _left_out_refusals: list[Entry] = field(default_factory=list[Entry])
    # The kinds of refused requests in which only a middleware writes, with the reason to show.
    _of_middleware: dict[PairName, str] = field(default_factory=dict[PairName, str])
    # Each test that has sent such a request, and the refusals that an earlier request may explain.
    _sent_of_middleware: list[Entry] = field(default_factory=list[Entry])
    _paired_refusals: set[_SentRefusal] = field(default_factory=set[_SentRefusal])
    _attempts: Counter[PairName] = field(default_factory=Counter[PairName])
    _partners: Counter[Operation] = field(default_factory=Counter[Operation])

    def copy(self) -> Ledger:
        """Return a snapshot, so that we can discard what a failing test has added."""
        parts = {name: getattr(self, name) for name in self.__slots__ if name != "baseline"}
        return Ledger(self.baseline, **{name: part.copy() for name, part in parts.items()})

    def add_requests(
        self, writers: Sequence[RecordedRequest], skipped: dict[str, SkipReason], test: str
    ) -> None:
        """Record the requests of a test that has passed.

        *skipped* maps each route that cannot be raced to the reason.
        """
        for request in writers:
            if _as_refusal(request) in self._of_middleware:
                continue
            self.operations.setdefault(request.operation, test)
            if request.target is not None:
                self.targets.setdefault(request.operation, request)
            known = self.users.get(request.operation, ())
            if request.user and all(each.user != request.user for each in known):
                self.users[request.operation] = [*known, request][:_PARTNERS]
        for route, reason in skipped.items():
            earlier = self.skipped.get(route)
            if earlier is None or (earlier.reason.is_unchanged and reason.may_write):
                self.skipped[route] = SkippedRoute(reason, test)

    def has_writing_request(self) -> bool:
        """Return whether a passing test has sent a request that has written, or may have.

        A request whose SQL writes counts even if we have seen no row change, because `--races` may
        name the wrong database.
        """
        return bool(self.operations) or any(each.reason.may_write for each in self.skipped.values())

    # ------------------------------------------------------------ choosing the pairs to race

    def is_raced(self, name: PairName) -> bool:
        """Return whether this pair of requests has already been run concurrently."""
        return name in self.entries and not self.entries[name].result.problem

    def should_race(self, pair: Pair, planned: int = 0) -> bool:
        """Return whether this pair of requests is still worth racing.

        *planned* is the number of pairs with the same name that are already queued.
        """
        name = pair.name
        if self.is_raced(name) or not pair.starts:
            return False
        if not name.refusal and self._has_request_of_middleware(pair):
            return False
        if pair.may_be_limit:
            return self._attempts[name] < _ATTEMPTS and planned < _WAITING_REFUSALS
        if self._attempts[name] + planned >= _ATTEMPTS:
            return False
        return len(name.operations) == 1 or bool(name.refusal) or self._may_conflict(pair)

    def _has_request_of_middleware(self, pair: Pair) -> bool:
        return any(_as_refusal(each) in self._of_middleware for each in pair.starts[0])

    def _may_conflict(self, pair: Pair) -> bool:
        alone = [self.entries.get(twice(each)) for each in pair.name.operations]
        # Skip the pair if racing either request against a copy of itself was impossible. The same
        # problem would occur with any other partner.
        if any(each is not None and each.result.problem for each in alone):
            return False
        if pair.chooser is not None:
            return self._partners[pair.chooser] < _PARTNERS
        if alone[0] is None or alone[1] is None:
            return True
        one, other = pair.name.operations
        touched_by_one = one.tables | alone[0].result.tables
        touched_by_other = other.tables | alone[1].result.tables
        return bool(one.tables & touched_by_other or other.tables & touched_by_one)

    def known_for(self, name: PairName) -> KnownSymptoms:
        """Return the accepted and already reported symptoms that apply to this pair."""
        known = KnownSymptoms(self.baseline)
        for reported in self.reported:
            known = _with_report(known, reported, name)
        return known

    # ------------------------------------------------------------ recording the results of races

    def on_skipped(self, pair: Pair, test: str) -> None:
        """Record that a pair of requests was not raced.

        The summary mentions the skipped pair only if the service had rejected one of the two
        requests in the original test.
        """
        if pair.name.refusal:
            self._leave_out_refusal(pair, SAME_REFUSAL if pair.starts else ALWAYS_REFUSED, test)
            if pair.starts:
                self._paired_refusals.add(_SentRefusal.of(pair.name, test))
        elif len(pair.name.operations) == 1 and self._has_request_of_middleware(pair):
            self._leave_out_of_middleware(pair.starts[0].own, test)

    def _leave_out_of_middleware(self, request: RecordedRequest, test: str) -> None:
        kind = _as_refusal(request)
        name = kind._replace(operations=(Operation(request.sent.route, ()),))
        self._sent_of_middleware.append(Entry(PairResult(name, self._of_middleware[kind]), test))
        if twice(request.operation) not in self.entries:
            self.operations.pop(request.operation, None)

    def _leave_out_refusal(self, pair: Pair, reason: str, test: str) -> None:
        name = pair.name._replace(operations=pair.name.operations[-1:])
        self._left_out_refusals.append(Entry(PairResult(name, reason), test))

    def add(self, pair: Pair, result: PairResult, test: str) -> None:
        """Record the result of racing a pair of requests, and file each of its findings."""
        name = pair.name
        if result.is_of_middleware:
            self._of_middleware[_as_refusal(pair.starts[0].own)] = result.problem
            self._leave_out_of_middleware(pair.starts[0].own, test)
            return
        if name == twice(name.operations[0]):
            # Another request of this operation may have been left out, and have taken it back.
            self.operations.setdefault(name.operations[0], test)
        # Count this attempt, because each pair gets only a few. There is one exception. We may have
        # guessed that a request was rejected because of a limit, such as "sold out", and then found
        # that it is rejected in every database state. Not counting that attempt lets us still try a
        # similar request that really hit a limit.
        if not (pair.may_be_limit and result.has_no_start):
            self._attempts[name] += 1
        if pair.chooser is not None:
            self._partners[pair.chooser] += 1
        if name.refusal and result.has_no_start:
            self._leave_out_refusal(pair, ALWAYS_REFUSED, test)
            return
        if name.refusal:
            self._paired_refusals.add(_SentRefusal.of(name, test))
        entry = Entry(result, test)
        if name not in self.entries or _informativeness(result) > _informativeness(
            self.entries[name].result
        ):
            self.entries[name] = entry
        for finding in result.findings:
            self._list_for(finding).append(PairFinding(finding, entry))

    def _list_for(self, finding: Finding) -> list[PairFinding]:
        if finding.report:
            return self.reported
        if not finding.symptoms:
            return self.harmless
        return self.folded if KnownSymptoms(self.baseline).unaccepted(finding) else self.accepted

    def folded_into(self, reported: PairFinding) -> list[PairFinding]:
        """Return the findings that got no report because they are duplicates of *reported*."""
        unreported = KnownSymptoms(self.baseline)
        return [
            each
            for each in self.folded
            if _with_report(unreported, reported, each.entry.result.name).to_report(each.finding)
            != unreported.to_report(each.finding)
        ]

    def lines_to_accept(self) -> list[Symptom]:
        """Return the entries that `effactor_accepted_races` needs for the next session to pass."""
        known = KnownSymptoms(self.baseline)
        failing = [*self.reported, *self.folded]
        return sorted({line for each in failing for line in known.unaccepted(each.finding)})

    def unused_lines(self) -> list[Symptom]:
        """Return the entries of `effactor_accepted_races` that matched no finding."""
        found = [*self.reported, *self.folded, *self.accepted]
        symptoms = {symptom for each in found for symptom in each.finding.symptoms}
        return [line for line in self.baseline if not any(map(line.accepts, symptoms))]

    def not_raced(self) -> Iterator[Entry]:
        """Yield the pairs and operations that could not be checked. `problem` holds the reason."""
        for result, test in self.entries.values():
            if result.doubt:
                yield Entry(PairResult(result.name, result.doubt), test)
            elif result.problem and not result.has_no_start:
                yield Entry(result, test)
        for operation, test in self.operations.items():
            if twice(operation) not in self.entries:
                yield Entry(PairResult(twice(operation), "nothing has tried it"), test)
        routes = {operation.route for operation in self.operations}
        for route, (reason, test) in self.skipped.items():
            if any(leads_to(reason.redirect, each) for each in routes):
                continue
            if route not in routes or not reason.is_unchanged:
                yield Entry(PairResult(twice(Operation(route, ())), reason.text), test)

    def left_out(self) -> Iterator[Entry]:
        """Yield the pairs that were dropped on purpose, each with the reason.

        For example, one request may need a row that the other request creates.
        """
        for result, test in self.entries.values():
            if result.has_no_start:
                reason = NO_SECOND_USER if result.name.has_two_users else NO_COMMON_START
                yield Entry(PairResult(result.name, reason), test)
        of_middleware = {
            _SentRefusal.of(each.result.name, each.test): each for each in self._sent_of_middleware
        }
        yield from (each for key, each in of_middleware.items() if key not in self._paired_refusals)
        for each in self._left_out_refusals:
            key = _SentRefusal.of(each.result.name, each.test)
            if key not in of_middleware or key in self._paired_refusals:
                yield each


def _as_refusal(request: RecordedRequest) -> PairName:
    """Return a name that requests with the same changes, response and statements share."""
    refusal = Refusal(str(request.sent.response), shapes_of(request))
    return PairName((request.operation,), refusal)


def _informativeness(result: PairResult) -> tuple[bool, bool, bool]:
    """Return a sort key that decides which of two results for the same pair is kept.

    A result with findings ranks highest, then a clean result, and then an error that prevented the
    race. An attempt that found no usable initial state ranks lowest.
    """
    return bool(result.findings), not result.problem, not result.has_no_start


def _with_report(known: KnownSymptoms, reported: PairFinding, name: PairName) -> KnownSymptoms:
    is_same = reported.entry.result.name.writers == name.writers
    return known.with_report(reported.finding, is_of_same_operations=is_same)
