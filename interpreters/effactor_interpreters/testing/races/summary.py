"""The summary table of `pytest --races`, which begins with what needs a decision.

First come the bugs, the most serious first, and then the operations that were not raced. Each is
listed once. Ordinary refusals are only counted, because a suite has many tests of 401 and 404.

Invariant: no line is wider than 120 columns, except for the `effactor_accepted_races` setting,
which the user must be able to paste.
"""

import json
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from textwrap import TextWrapper
from typing import Final, NamedTuple

from effactor_interpreters.simulation.choices.conditions import plural
from effactor_interpreters.testing.races.capture.operations import Change, Operation
from effactor_interpreters.testing.races.ledger import ORDINARY_REFUSALS, Entry, Ledger, PairFinding
from effactor_interpreters.testing.races.racing.findings import (
    ERROR,
    TWO_SUCCESSES,
    Symptom,
    owners_of,
)
from effactor_interpreters.testing.races.racing.pairs import PairName, twice

NO_REQUEST: Final = (
    "no test that passed has sent a request that changes a row, other than by GET, to an "
    "application of FastAPI, Starlette, Django or Flask in this process"
)

_KINDS: Final = ("data", "error", "response", "accepted", "ok")
_VERBS: Final = {"+": "adds", "-": "deletes", "": "sets"}

_WIDTH: Final = 120
_NAME_WIDTH: Final = 50
"""The maximum width to which the column of pair names is padded."""

_MARGIN: Final = " " * 10
_CONTINUATION: Final = " " * 14


class Line(NamedTuple):
    """A line for the terminal; *markup* is `red`, `yellow`, `bold` or empty."""

    text: str
    markup: str = ""


class _Listed(NamedTuple):
    """A pair of requests that stands below a reason, and the test that sent the requests."""

    name: str
    test: str


def _row_lines(cells: Iterable[str], markup: str = "") -> Iterator[Line]:
    """Join a table row's cells into a line. Cells that do not fit go on continuation lines."""
    first, *others = filter(None, cells)
    texts = [first]
    for cell in others:
        joined = f"{texts[-1]}  {cell}"
        if len(joined) <= _WIDTH:
            texts[-1] = joined
        else:
            texts.append(_CONTINUATION + cell)
    for text in texts:
        indent = text.removesuffix(text.lstrip())
        wrapper = TextWrapper(_WIDTH, indent, _CONTINUATION, break_on_hyphens=False)
        for part in wrapper.wrap(text.lstrip()):
            yield Line(part, markup)


def _group(heading: str, rows: Iterable[_Listed], markup: str = "") -> Iterator[Line]:
    for line in filter(None, heading.splitlines()):
        yield from _row_lines([line], markup)
    for name, test in rows:
        yield from _row_lines([_MARGIN + name, test])


def _in_words(found: Sequence[PairFinding], owners: frozenset[str]) -> str:
    """Describe the symptoms in *found* that the endpoints or middlewares in *owners* cause.

    Middlewares are mentioned by name, because the rest of the table row shows only routes.
    """
    texts: list[str] = []
    for finding, _ in found:
        for symptom in sorted(each for each in finding.symptoms if each.owner in owners):
            if symptom.what == TWO_SUCCESSES:
                texts.append("both are accepted")
            else:
                texts.append(finding.detail or symptom.what)
    routes = {each.route for _, entry in found for each in entry.result.name.operations}
    places = [f"in {owner}" for owner in sorted(owners - routes)]
    return ", ".join([*dict.fromkeys(texts), *places])


def _are_one_bug(one: Sequence[PairFinding], other: Sequence[PairFinding]) -> bool:
    """Return whether two reports, each followed by its duplicates, belong into one row.

    A test with the mark `effactor_races` can report the same symptoms again. And if a race has
    several symptoms, each of its pairs may report another one.
    """
    if owners_of(one[0].finding.reported) != owners_of(other[0].finding.reported):
        return False
    if any(each.finding.reported == other[0].finding.reported for each in one):
        return True
    names = {each.entry.result.name for each in one}
    return any(each.entry.result.name in names for each in other)


class Summary:
    """Formats the session's results as lines for the terminal.

    Args:
        is_toml: Whether pytest's configuration is a TOML file.
        is_verbose: Whether to list the ordinary refusals.
        is_selection: Whether only a part of the suite has run. An accepted race that matched
            nothing may then belong to another test.
    """

    def __init__(
        self, ledger: Ledger, *, is_toml: bool, is_verbose: bool = False, is_selection: bool = False
    ) -> None:
        self._ledger = ledger
        self._is_toml = is_toml
        self._is_verbose = is_verbose
        self._is_selection = is_selection
        self._raced = [
            each
            for each in ledger.entries.values()
            if each.result.findings or not (each.result.problem or each.result.doubt)
        ]
        self._by_route: dict[str, list[Operation]] = {}
        for operation in ledger.operations:
            self._by_route.setdefault(operation.route, []).append(operation)
        widths = (len(self.name_of(each.result.name)) for each in self._raced)
        self._width = max((each for each in widths if each <= _NAME_WIDTH), default=0)

    def lines(self) -> Iterator[Line]:
        yield from self._findings()
        for reason, rows in self._by_reason(self._not_raced()).items():
            yield from _group(f"not raced: {reason}", rows, "yellow")
        yield from self._accepted()
        for entry in self._raced:
            findings = entry.result.findings
            if findings and not any(each.symptoms for each in findings):
                yield from self._row("response", entry, findings[0].detail)
        for entry in self._raced:
            if not entry.result.findings:
                yield from self._row("ok", entry, "")
        yield from self._left_out()
        if not self._is_selection:
            yield from self._unused_lines()
        yield from self._baseline()
        yield from _row_lines([self._totals()], "bold")

    def name_of(self, name: PairName) -> str:
        """Return the name under which the table lists a pair of requests.

        If a route does several different things, a label is added, as in
        `POST /basket [sets basket.address]`.
        """
        operations = [
            each._replace(route=" ".join(filter(None, [each.route, self._label(each)])))
            for each in name.operations
        ]
        first, *others = name.operations
        if others and others[0].route == first.route and self._label(others[0]):
            operations[1] = others[0]._replace(route=self._label(others[0]))
        return name._replace(operations=tuple(operations)).text

    def _label(self, operation: Operation) -> str:
        siblings = self._by_route.get(operation.route, [])
        if len(siblings) <= 1 or not operation.changes:
            return ""

        def commonness(change: Change) -> tuple[int, bool]:
            return sum(change in each.changes for each in siblings), bool(change.column)

        rarest = min(operation.changes, key=commonness)
        shown = [rarest]
        for other in siblings:
            if other.changes and min(other.changes, key=commonness) == rarest:
                # That sibling would get the same label, so add a change that it does not make.
                shown += [each for each in operation.changes if each not in other.changes][:1]
        phrases = (f"{_VERBS[each.sign]} {each.target}" for each in dict.fromkeys(shown))
        return f"[{', '.join(phrases)}]"

    def _row(self, kind: str, entry: Entry, detail: str, markup: str = "") -> Iterator[Line]:
        result = entry.result
        tried = plural(result.orders, "schedule") + ("" if result.is_complete else ", not all")
        name = self.name_of(result.name)
        cells = [f"{kind:9} {name:{self._width}}", f"{tried:12}", detail, entry.test]
        return _row_lines(cells, markup)

    def _also_lines(self, found: Sequence[PairFinding]) -> Iterator[Line]:
        """Yield an "also" line for each additional pair of requests that shows the same bug."""
        tests: dict[str, str] = {}
        for _, (result, test) in found:
            tests.setdefault(self.name_of(result.name), test)
        for name, test in list(tests.items())[1:]:
            yield from _row_lines([f"{_MARGIN}  also {name}", test])

    def _findings(self) -> Iterator[Line]:
        def rank(reported: PairFinding) -> tuple[bool, int]:
            routes = {each.route for each in reported.entry.result.name.operations}
            is_in_middleware = routes.isdisjoint(owners_of(reported.finding.reported))
            return is_in_middleware, reported.finding.rank

        bugs: list[list[PairFinding]] = []
        for reported in sorted(self._ledger.reported, key=rank):
            found = [reported, *self._ledger.folded_into(reported)]
            same = [bug for bug in bugs if _are_one_bug(bug, found)]
            if not same:
                bugs.append(found)
                continue
            for other in same[1:]:
                bugs.remove(other)
                same[0] += other
            same[0] += found
        for found in bugs:
            reported = found[0]
            detail = _in_words(found, owners_of(reported.finding.reported))
            yield from self._row(reported.finding.kind, reported.entry, detail, "red")
            yield from self._also_lines(found)

    def _accepted(self) -> Iterator[Line]:
        by_owner: dict[str, list[PairFinding]] = {}
        for each in self._ledger.accepted:
            for owner in sorted(owners_of(each.finding.symptoms)):
                by_owner.setdefault(owner, []).append(each)
        for owner, found in by_owner.items():
            yield from self._row("accepted", found[0].entry, _in_words(found, frozenset([owner])))
            yield from self._also_lines(found)

    def _not_raced(self) -> list[Entry]:
        """Return one entry for each name, without the pairs of an operation that is listed."""
        entries = list(self._ledger.not_raced())
        names = {each.result.name for each in entries}
        by_name: dict[str, Entry] = {}
        for entry in entries:
            name = entry.result.name
            alone = {twice(each) for each in name.operations if each.changes}
            if name in alone or names.isdisjoint(alone):
                by_name.setdefault(self.name_of(name), entry)
        return list(by_name.values())

    def _left_out(self) -> Iterator[Line]:
        for reason, rows in self._by_reason(self._ledger.left_out()).items():
            heading = f"left out: {reason}"
            if reason in ORDINARY_REFUSALS and not self._is_verbose:
                yield from _group(f"{heading} ({plural(len(rows), 'request')}; list with -v)", [])
            else:
                yield from _group(heading, rows)

    def _by_reason(self, entries: Iterable[Entry]) -> dict[str, list[_Listed]]:
        by_reason: dict[str, list[_Listed]] = {}
        for result, test in entries:
            rows = by_reason.setdefault(result.problem, [])
            row = _Listed(self.name_of(result.name), test)
            if row not in rows:
                rows.append(row)
        return by_reason

    def _unused_lines(self) -> Iterator[Line]:
        unused = self._ledger.unused_lines()
        if unused:
            title = "unused: these accepted races matched nothing; if all tests ran, remove them"
            yield Line(title, "yellow")
        for line in unused:
            yield from _row_lines([f"{_MARGIN}{line}"])

    def _baseline(self) -> Iterator[Line]:
        wanted = self._ledger.lines_to_accept()
        if not wanted:
            return
        lines = [str(each) for each in [*self._ledger.baseline, *wanted]]
        if any(map(Symptom("", ERROR).accepts, wanted)):
            yield Line(f"To accept all crashes that leave the rows right, add the line: {ERROR}")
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
        if not_raced := len(self._not_raced()):
            parts.append(f"{not_raced} not raced")
        text = f"{plural(len(kinds), 'pair')} raced: {', '.join(parts) or NO_REQUEST}"
        operations = self._ledger.operations
        raced = sum(twice(each) in kinds for each in operations)
        share = f" ({raced} of {plural(len(operations), 'operation')})"
        return text + share if raced < len(operations) or len(operations) > 1 else text
