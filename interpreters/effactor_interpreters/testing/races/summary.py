"""The table at the end of `pytest --races`: the worst first, and each cause once."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from effactor_interpreters.simulation.choices.conditions import plural
from effactor_interpreters.testing.races.findings import lines_to_accept
from effactor_interpreters.testing.races.ledger import Entry, Ledger, Sighting
from effactor_interpreters.testing.races.operations import Change, Operation
from effactor_interpreters.testing.races.pairs import PairName, twice
from effactor_interpreters.testing.races.report import routes_in_words

NO_REQUEST: Final = (
    "no test that passed has sent a request that changes a row, other than by GET, to an "
    "application of FastAPI, Starlette, Django or Flask in this process"
)

_NO_START: Final = "in which one request needs what the other has done, or does not fit its row"

_KINDS: Final = ("data", "error", "response", "accepted", "ok")
_SHARED: Final = 3
"""A cause that so many operations have is seldom in the code of an endpoint."""

_CHANGES: Final = 2
"""So many changes of an operation are named."""

_NAME_WIDTH: Final = 60
"""Names are padded up to this width."""


class Line(NamedTuple):
    """A line for the terminal; *markup* is `red`, `yellow`, `bold` or empty."""

    text: str
    markup: str = ""


class Summary:
    """Writes a ledger.

    Args:
        is_toml: Whether pytest's configuration is a file of TOML.
    """

    def __init__(self, ledger: Ledger, *, is_toml: bool) -> None:
        self._ledger = ledger
        self._is_toml = is_toml
        self._raced = [each for each in ledger.entries.values() if not each.result.problem]
        self._by_route: dict[str, list[Operation]] = {}
        for operation in ledger.operations:
            self._by_route.setdefault(operation.route, []).append(operation)
        widths = (len(self.name_of(each.result.name)) for each in self._raced)
        self._width = max((each for each in widths if each <= _NAME_WIDTH), default=0)

    def lines(self) -> Iterator[Line]:
        """Write all."""
        yield from self._findings()
        yield from self._grouped("accepted", self._ledger.accepted)
        yield from self._grouped("response", self._harmless())
        for entry in self._raced:
            if not entry.result.findings:
                yield Line(self._row("ok", entry, ""))
        yield from self._not_raced()
        yield from self._baseline()
        yield Line(self._totals(), "bold")

    def name_of(self, name: PairName) -> str:
        """Name a pair, with the changes of an operation if its route has others."""
        routes = zip(name.routes, name.operations, strict=True)
        return routes_in_words([route + self._changes(operation) for route, operation in routes])

    def _changes(self, operation: Operation) -> str:
        siblings = self._by_route.get(operation.route, [])
        if len(siblings) <= 1 or not operation.changes:
            return ""

        def commonness(change: Change) -> int:
            return sum(change in each.changes for each in siblings)

        # What tells it from the others comes first, because the rest is left out.
        ordered = sorted(operation.changes, key=commonness)
        texts = [each.column or each.text for each in ordered]
        more = len(texts) - _CHANGES
        return f" [{' '.join(texts[:_CHANGES])}{f' and {more} more' * (more > 0)}]"

    def _row(self, kind: str, entry: Entry, detail: str) -> str:
        result = entry.result
        orders = plural(result.orders, "order") + ("" if result.is_complete else ", not all")
        name = self.name_of(result.name)
        parts = [f"{kind:9} {name:{self._width}}", f"{orders:9}", detail, entry.test]
        return "  ".join(filter(None, parts))

    def _also(self, first: Entry, others: Iterable[Entry]) -> Iterator[Line]:
        """List the further pairs of a finding."""
        tests = {self.name_of(first.result.name): first.test}
        for result, test in others:
            tests.setdefault(self.name_of(result.name), test)
        for name, test in list(tests.items())[1:]:
            yield Line(f"{'':9}   also {name}  {test}")

    def _findings(self) -> Iterator[Line]:
        def rank(cause: tuple[Sighting, list[Entry]]) -> tuple[bool, int]:
            reported, folded = cause
            names = {each.result.name for each in [reported.entry, *folded]}
            routes = {name.routes for name in names if len(name.routes) == 1}
            return len(routes) >= _SHARED, reported.finding.rank

        causes: dict[object, tuple[Sighting, list[Entry]]] = {}
        ledger = self._ledger
        for reported, folded in zip(ledger.reported, ledger.folded_by_cause(), strict=True):
            # A marked test may have repeated a finding, and the repetition has folded pairs too.
            identity = reported.entry.result.name, reported.finding.kind, reported.finding.columns
            _, all_folded = causes.setdefault(identity, (reported, []))
            all_folded += folded
        for (finding, entry), folded in sorted(causes.values(), key=rank):
            detail = ", ".join(finding.new_columns) or finding.detail
            yield Line(self._row(finding.kind, entry, detail), "red")
            yield from self._also(entry, folded)

    def _harmless(self) -> list[Sighting]:
        """Leave out those of a pair that has a worse finding."""
        return [
            each
            for each in self._ledger.harmless
            if not any(finding.is_harmful for finding in each.entry.result.findings)
        ]

    def _grouped(self, kind: str, sightings: Iterable[Sighting]) -> Iterator[Line]:
        groups: dict[str, dict[PairName, Entry]] = {}
        for finding, entry in sightings:
            groups.setdefault(finding.detail, {})[entry.result.name] = entry
        for detail, entries in groups.items():
            first, *others = entries.values()
            yield Line(self._row(kind, first, detail))
            yield from self._also(first, others)

    def _not_raced(self) -> Iterator[Line]:
        by_reason: dict[str, list[Entry]] = {}
        for entry in self._ledger.not_raced():
            by_reason.setdefault(entry.result.problem, []).append(entry)
        for reason, entries in by_reason.items():
            yield Line(f"not raced: {reason}", "yellow")
            for result, test in entries:
                yield Line(f"{'':9} {self.name_of(result.name)}  {test}")
        without_start = sum(each.result.has_no_start for each in self._ledger.entries.values())
        if without_start:
            pairs = plural(without_start, "pair")
            yield Line(f"left out: {pairs} {_NO_START}")

    def _baseline(self) -> Iterator[Line]:
        sightings = [*self._ledger.reported, *self._ledger.folded]
        wanted = {line for f, entry in sightings for line in lines_to_accept(entry.result.name, f)}
        if not self._ledger.reported:
            return
        present = [" ".join(filter(None, each)) for each in self._ledger.accepted_races]
        lines = [*present, *sorted(wanted.difference(present))]
        yield Line("To fail only on new races, put this into the configuration of pytest:")
        if self._is_toml:
            texts = ["effactor_accepted_races = [", *(f"    {json.dumps(x)}," for x in lines), "]"]
        else:
            texts = ["effactor_accepted_races =", *(f"    {each}" for each in lines)]
        yield from map(Line, texts)

    def _totals(self) -> str:
        kinds = {entry.result.name: "ok" for entry in self._raced}
        kinds |= {each.entry.result.name: "response" for each in self._ledger.harmless}
        kinds |= {each.entry.result.name: "accepted" for each in self._ledger.accepted}
        failing = [*self._ledger.reported, *self._ledger.folded]
        for each in sorted(failing, key=lambda each: -_KINDS.index(each.finding.kind)):
            kinds[each.entry.result.name] = each.finding.kind
        counts = Counter(kinds.values())
        parts = [f"{counts[kind]} {kind}" for kind in _KINDS if counts[kind]]
        if not_raced := len(list(self._ledger.not_raced())):
            parts.append(f"{not_raced} not raced")
        text = f"{plural(len(self._raced), 'pair')} raced: {', '.join(parts) or NO_REQUEST}"
        operations = self._ledger.operations
        raced = sum(self._ledger.is_raced(twice(each)) for each in operations)
        share = f" ({raced} of {plural(len(operations), 'operation')})"
        return text + share if raced < len(operations) or len(operations) > 1 else text
