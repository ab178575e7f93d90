"""`Finding`: a race as `pytest --races` knows it, by its kind and its columns and not by its route.

One cause, such as a middleware, can show on each route. It is reported once, and what is behind it
is still found.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from effactor_interpreters.testing.races.pairs import PairName

_ACCEPTED: Final = re.compile(r"(?:(?P<method>[A-Z]+)\s+(?P<path>/\S*)\s+)?(?P<what>[^\s/]\S*)")
_KINDS_OF_ROUTES: Final = ("error", "response")


class Finding(NamedTuple):
    """A way in which a pair has ended at once, and in no serial order.

    Attributes:
        kind: `data`, `error` or `response`.
        columns: For `data`: each is `table.column`, or `table` if the number of rows differs.
        has_two_successes: Whether both were accepted, although in turn only one is.
        detail: One line on it.
        raised: For `error`, what the exceptions of one cause share. No report shows it.
        report: It in full; empty if it does not fail a test.
        new_columns: With a report, those of its columns that no earlier finding has had.
    """

    kind: str
    columns: tuple[str, ...]
    has_two_successes: bool
    detail: str
    raised: str = ""
    report: str = ""
    new_columns: tuple[str, ...] = ()

    @property
    def is_harmful(self) -> bool:
        """Whether it fails a test, unless it is known."""
        return self.kind != "response" or self.has_two_successes

    @property
    def kind_of_operation(self) -> str:
        """What is known by its operation and not by columns: `error`, `response`, or nothing.

        Two successes count by themselves, so that a known column of a middleware cannot hide them.
        """
        if self.kind != "data":
            return self.kind
        return "response" if self.has_two_successes else ""

    @property
    def rank(self) -> int:
        """Its place in a report, where the worst comes first."""
        has_lost_update = any("." in column for column in self.columns)
        signs = [self.has_two_successes, has_lost_update, self.kind == "data", self.kind == "error"]
        return [*signs, True].index(True)


class Known(NamedTuple):
    """Findings that fail no further test of some pair.

    Attributes:
        columns: Of the kind `data`.
        tables: Those of which all columns count.
        kinds: The values of `Finding.kind_of_operation` that the operations of the pair have had.
        raised: As in `Finding`, whatever the pair.
    """

    columns: frozenset[str] = frozenset()
    tables: frozenset[str] = frozenset()
    kinds: frozenset[str] = frozenset()
    raised: frozenset[str] = frozenset()

    def covers(self, finding: Finding) -> bool:
        """Tell whether a finding has nothing new."""
        kind = finding.kind_of_operation
        is_kind_known = not kind or kind in self.kinds or finding.raised in self.raised
        return is_kind_known and not self.new_columns(finding.columns)

    def new_columns(self, columns: Iterable[str]) -> list[str]:
        """List those that are not known."""
        left = [column for column in columns if column not in self.columns]
        return [each for each in left if self.tables.isdisjoint({each, each.rpartition(".")[0]})]

    def with_finding(self, finding: Finding, *, is_of_same_operations: bool = True) -> Known:
        """Add one that is reported."""
        kinds = self.kinds | {finding.kind_of_operation}
        return self._replace(
            columns=self.columns.union(finding.new_columns),
            kinds=kinds if is_of_same_operations else self.kinds,
            raised=self.raised | {finding.raised} if finding.raised else self.raised,
        )


class AcceptedRace(NamedTuple):
    """A line of `effactor_accepted_races`.

    Attributes:
        route: Empty for all routes.
        what: A column, a table, `count(table)` for its number of rows, `error` or `response`.
    """

    route: str
    what: str


def read_accepted(line: str) -> AcceptedRace:
    """Read a line.

    Raises:
        ValueError: If it has another form.
    """
    found = _ACCEPTED.fullmatch(line.strip())
    if found is None:
        raise ValueError(
            "each line must be a column or a table, as in poll.count, perhaps after a method and a "
            f"route, as in POST /votes poll.count; got {line!r}"
        )
    return AcceptedRace(
        f"{found['method']} {found['path']}" if found["path"] else "", found["what"]
    )


def accepted_for(name: PairName, accepted: Sequence[AcceptedRace]) -> Known:
    """Select what holds for a pair. Without a route, `error` and `response` can only be tables."""
    routes = {each.route for each in name.operations}
    names = frozenset(each.what for each in accepted if each.route in {"", *routes})
    kinds = {each.what for each in accepted if each.route in routes}
    columns = frozenset(each.removeprefix("count(").removesuffix(")") for each in names)
    return Known(columns, names, frozenset(kinds.intersection(_KINDS_OF_ROUTES)))


def lines_to_accept(name: PairName, finding: Finding) -> Sequence[str]:
    """Write the lines that accept a finding."""
    lines = [column if "." in column else f"count({column})" for column in finding.columns]
    if finding.kind_of_operation:
        lines.append(f"{name.operations[-1].route} {finding.kind_of_operation}")
    return lines
