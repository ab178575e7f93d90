"""`Ledger`: what a session has recorded, tried and reported.

Invariants:

* A finding is folded only into one that was really reported, and only if it has no further column.
* Each operation that was recorded has a result, or is listed as not raced.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from effactor_interpreters.testing.races.findings import AcceptedRace, Finding, Known, accepted_for
from effactor_interpreters.testing.races.operations import Operation
from effactor_interpreters.testing.races.pair_race import PairResult
from effactor_interpreters.testing.races.pairs import Pair, PairName, twice
from effactor_interpreters.testing.races.recording import NO_CHANGE, RecordedRequest

_ATTEMPTS: Final = 3
"""So often a pair that could not be raced is tried, with other requests."""

_PARTNERS: Final = 2


class Entry(NamedTuple):
    """A result, and the test that it comes from."""

    result: PairResult
    test: str


class Sighting(NamedTuple):
    """A finding in one pair."""

    finding: Finding
    entry: Entry


@dataclass(slots=True)
class Ledger:
    """The state of a session.

    Attributes:
        entries: For each pair, the first that says the most.
        reported: The findings that have failed a test.
        folded: The findings that these cover.
        accepted: The findings that the configuration accepts.
        harmless: The findings that fail no test.
        operations: All that were recorded, with their first test.
        targets: The first request of each operation whose path names a row.
        skipped: The requests that cannot be raced, by route: the reason and the test.
    """

    accepted_races: Sequence[AcceptedRace]
    entries: dict[PairName, Entry] = field(default_factory=dict[PairName, Entry])
    reported: list[Sighting] = field(default_factory=list[Sighting])
    folded: list[Sighting] = field(default_factory=list[Sighting])
    accepted: list[Sighting] = field(default_factory=list[Sighting])
    harmless: list[Sighting] = field(default_factory=list[Sighting])
    operations: dict[Operation, str] = field(default_factory=dict[Operation, str])
    targets: dict[Operation, RecordedRequest] = field(
        default_factory=dict[Operation, RecordedRequest]
    )
    skipped: dict[str, Entry] = field(default_factory=dict[str, Entry])
    _attempts: Counter[PairName] = field(default_factory=Counter[PairName])
    _partners: Counter[Operation] = field(default_factory=Counter[Operation])

    def copy(self) -> Ledger:
        """Make one to which a test that fails can return."""
        parts = {name: getattr(self, name) for name in self.__slots__ if name != "accepted_races"}
        return Ledger(self.accepted_races, **{name: part.copy() for name, part in parts.items()})

    def add_requests(
        self, requests: Sequence[RecordedRequest], skipped: dict[str, str], test: str
    ) -> None:
        """Note those of a test that has passed, and why others cannot be raced."""
        for request in requests:
            if request.refused_after is None:
                self.operations.setdefault(request.operation, test)
            if request.target is not None:
                self.targets.setdefault(request.operation, request)
        for route, reason in skipped.items():
            earlier = self.skipped.get(route)
            if earlier is None or earlier.result.problem.startswith(NO_CHANGE):
                self.skipped[route] = Entry(PairResult(twice(Operation(route, ())), reason), test)

    # ------------------------------------------------------------ what to race

    def is_raced(self, name: PairName) -> bool:
        """Tell whether two such requests have run at once."""
        return name in self.entries and not self.entries[name].result.problem

    def is_open(self, pair: Pair, planned: int = 0) -> bool:
        """Tell whether a pair is worth a try, as far as is known; so many are *planned* already."""
        name = pair.name
        if self.is_raced(name) or self._attempts[name] + planned >= _ATTEMPTS:
            return False
        if len(name.operations) == 1:
            return True
        alone = [self.entries.get(twice(each)) for each in name.operations]
        # What has kept a request from racing with itself would keep it from this, too.
        if any(each is not None and each.result.problem for each in alone):
            return False
        if pair.chooser is not None:
            return self._partners[pair.chooser] < _PARTNERS
        if name.refusal or alone[0] is None or alone[1] is None:
            return True
        one, other = name.operations
        touched_by_one = one.tables | alone[0].result.tables
        touched_by_other = other.tables | alone[1].result.tables
        return bool(one.tables & touched_by_other or other.tables & touched_by_one)

    def known_for(self, name: PairName) -> Known:
        """Return the findings that fail no further test, if this pair has them."""
        known = accepted_for(name, self.accepted_races)
        for each in self.reported:
            is_part = _is_part_of(each.entry.result.name, name)
            known = known.with_finding(each.finding, is_of_same_operations=is_part)
        return known

    # ------------------------------------------------------------ results

    def add(self, pair: Pair, result: PairResult, test: str) -> None:
        """Note a result. Its findings with a report have failed their test."""
        name = result.name
        # Most refusals are for bad input, and must not use up the attempts of a limit.
        self._attempts[name] += not (name.refusal and result.has_no_start)
        if pair.chooser is not None:
            self._partners[pair.chooser] += 1
        entry = Entry(result, test)
        if name not in self.entries or _worth(result) > _worth(self.entries[name].result):
            self.entries[name] = entry
        accepted = accepted_for(name, self.accepted_races)
        for finding in result.findings:
            sighting = Sighting(finding, entry)
            if finding.report:
                self.reported.append(sighting)
            elif not finding.is_harmful:
                self.harmless.append(sighting)
            elif accepted.covers(finding):
                self.accepted.append(sighting)
            else:
                self.folded.append(sighting)

    def folded_by_cause(self) -> list[list[Entry]]:
        """List for each reported finding the pairs that are folded into it.

        A mix of several causes goes to the last of them, which has made it known.
        """
        entries: list[list[Entry]] = [[] for _ in self.reported]
        for folded in self.folded:
            causes = [n for n, each in enumerate(self.reported) if _has_cause_of(each, folded)]
            entries[causes[-1]].append(folded.entry)
        return entries

    def not_raced(self) -> Iterator[Entry]:
        """List what was tried or recorded in vain."""
        for entry in self.entries.values():
            if entry.result.problem and not entry.result.has_no_start:
                yield entry
        for operation, test in self.operations.items():
            if twice(operation) not in self.entries:
                yield Entry(PairResult(twice(operation), "nothing has tried it"), test)
        routes = {operation.route for operation in self.operations}
        for route, entry in self.skipped.items():
            if route not in routes or not entry.result.problem.startswith(NO_CHANGE):
                yield entry


def _worth(result: PairResult) -> tuple[bool, bool, bool]:
    """A marked test that races a pair again must not hide a finding, nor bad input a reason."""
    return bool(result.findings), not result.problem, not result.has_no_start


def _is_part_of(part: PairName, whole: PairName) -> bool:
    return set(part.operations) <= set(whole.operations)


def _has_cause_of(reported: Sighting, other: Sighting) -> bool:
    is_part = _is_part_of(reported.entry.result.name, other.entry.result.name)
    known = Known().with_finding(reported.finding, is_of_same_operations=is_part)
    if not known.columns.isdisjoint(other.finding.columns):
        return True
    without_columns = other.finding._replace(columns=())
    return bool(without_columns.kind_of_operation) and known.covers(without_columns)
