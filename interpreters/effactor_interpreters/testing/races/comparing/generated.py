"""`GeneratedValues`: detect ids, timestamps and salts, so that comparisons can ignore them.

Each serial order runs several times, with different clocks, seeds and id sequences. A place (a
column, or a path inside a column's JSON) is *generated* if its values differ between these runs. A
value in a generated place is compared as follows:

* An id is compared by the row that it refers to.
* A value that occurs there in every run of some order is compared exactly. The same column may hold
  a timestamp in one row and a counter in another.
* Any other value is compared only as changed or unchanged.

Booleans, nulls and small integers never count as generated. Ids and timestamps do not look like
that, but in-memory counters and random decisions do.

Rejected: ignoring generated columns entirely. A password change would then seem to write nothing.
"""

from collections import Counter
from collections.abc import Hashable, Iterable, Sequence
from enum import Enum
from typing import Final, NamedTuple

from effactor_interpreters.testing.races.comparing.outcomes import (
    Leaf,
    Outcome,
    Place,
    Table,
    Tables,
)

MIN_GENERATED_INTEGER: Final = 1000
"""The smallest integer that we may treat as a generated value, such as an id.

We advance the database's id sequences by more than this number, so that new ids are large enough.
"""

_MAX_REFERENCE_DEPTH: Final = 2
"""The maximum depth to which foreign keys are followed. References can form a cycle."""

type ComparedRow = frozenset[tuple[Leaf, int]]
"""A row in comparable form: a multiset of its scalar values, as (value, count) pairs."""

type ComparedState = frozenset[tuple[ComparedRow, int]]
"""A run's database changes as (row, count) pairs. The count is positive for added rows, and
negative for removed rows.
"""


class Generated(Enum):
    """A placeholder that replaces a generated value in comparisons."""

    CHANGED = "a new value"
    UNCHANGED = "its old value"


class RowId(NamedTuple):
    """Replaces a generated id in comparisons with the contents of the row that it refers to."""

    row: ComparedRow


class ComparedResult(NamedTuple):
    """An `OperationResult` in which placeholders replace the generated values."""

    error: str
    status: int | None
    value: ComparedRow


class ComparedOutcome(NamedTuple):
    """An `Outcome` in which placeholders replace the generated values."""

    results: dict[int, ComparedResult]
    state: ComparedState


class GeneratedValues:
    """Detects generated values by comparing repeated runs of the same operations.

    Args:
        variants: For each serial order, the outcomes of its runs. All runs but the first have their
            id sequences advanced.

    Attributes:
        places: The columns and JSON paths that hold generated values.
    """

    def __init__(self, variants: Iterable[Sequence[Outcome]]) -> None:
        self.places: dict[Place, None] = {}
        self._constants: set[Leaf] = set()
        # Columns whose initial values differ between runs, as when the user's `reset` function
        # inserts its rows with new ids each time.
        self._unstable_keys: set[Place] = set()
        # Maps each column or JSON path that holds ids to the table that the ids belong to.
        self._targets: dict[Place, str] = {}
        groups = list(variants)
        for outcomes in groups:
            self._read_schema(outcomes[0].after)
            self._find_differences(outcomes)
        self._find_references([outcome for outcomes in groups for outcome in outcomes[1:]])

    # ------------------------------------------------------------ detecting generated values

    def _read_schema(self, tables: Tables) -> None:
        for table in tables.values():
            # Always treat an auto-increment key as a generated id. We normally detect ids because
            # they differ between runs, but on SQLite, `explore_races` gets the same ids in every
            # run.
            if table.is_numbered:
                self._targets[table.name, table.key] = table.name
            for column in table.columns:
                if column.target:
                    self._targets[table.name, column.name] = column.target

    def _find_differences(self, outcomes: Sequence[Outcome]) -> None:
        first, *others = outcomes
        for other in others:
            differing = _differing(_net_leaves(first), _net_leaves(other))
            for name in first.before.keys() & other.before.keys():
                if first.before[name].rows != other.before[name].rows:
                    unsteady = _differing(
                        _all_leaves(first.before[name]), _all_leaves(other.before[name])
                    )
                    self._unstable_keys.update(leaf.place for leaf in unsteady)
                    differing += unsteady
            self.places |= {leaf.place: None for leaf in differing if _looks_generated(leaf.value)}
        common = set(_written_leaves(first))
        self._constants |= common.intersection(*map(_written_leaves, others))

    def _find_references(self, moved: Sequence[Outcome]) -> None:
        """Find undeclared foreign keys, by looking for copies of newly generated ids.

        *moved* holds the runs whose id sequences were advanced. In those runs, each new id belongs
        to exactly one table.
        """
        found: dict[Place, set[str]] = {}
        for outcome in moved:
            leaves = [leaf for leaf in _written_leaves(outcome) if leaf.place in self.places]
            tables = {
                str(leaf.value): leaf.place[0]
                for leaf in leaves
                if _is_key(outcome.after, leaf.place) and not self._is_reference(leaf.place)
            }
            for leaf in leaves:
                if str(leaf.value) in tables and _looks_generated(leaf.value):
                    found.setdefault(leaf.place, set()).add(tables[str(leaf.value)])
        for place, targets in found.items():
            if len(targets) == 1:
                self._targets.setdefault(place, targets.pop())

    def _is_reference(self, place: Place) -> bool:
        return self._targets.get(place, place[0]) != place[0]

    # ------------------------------------------------------------ making values comparable

    def to_comparable(self, outcome: Outcome) -> ComparedOutcome:
        """Replace generated values with placeholders, so that equivalent outcomes compare equal."""
        rows = outcome.changed_rows
        old = {leaf for row in rows if row.sign < 0 for leaf in row.leaves}

        def value_of(leaf: Leaf, depth: int = 0) -> Hashable:
            table = self._table_of_id(outcome, leaf)
            if table is not None:
                return id_of(table, leaf, depth)
            if leaf.place not in self.places or leaf.value is None:
                return leaf.value
            if leaf in old:
                return Generated.UNCHANGED
            return leaf.value if leaf in self._constants else Generated.CHANGED

        def id_of(table: Table, leaf: Leaf, depth: int) -> Hashable:
            key = table.name, table.key
            older = outcome.before.get(table.name)
            row = None if older is None else older.row_with_key(leaf.value)
            if row is not None and key not in self._unstable_keys:
                return leaf.value
            if leaf.place == key or depth == _MAX_REFERENCE_DEPTH:
                return Generated.CHANGED if row is None else Generated.UNCHANGED
            row = row or table.row_with_key(leaf.value)
            if row is None:
                return Generated.CHANGED  # the row with this id was deleted or rolled back
            return RowId(row_of(table.leaves(row), depth + 1))

        def row_of(leaves: Iterable[Leaf], depth: int = 0) -> ComparedRow:
            return _counted(Leaf(leaf.place, value_of(leaf, depth)) for leaf in leaves)

        return ComparedOutcome(
            {
                index: ComparedResult(result.error, result.status, row_of(result.leaves))
                for index, result in outcome.results.items()
            },
            _net((row_of(row.leaves), row.sign) for row in rows),
        )

    def _table_of_id(self, outcome: Outcome, leaf: Leaf) -> Table | None:
        """If *leaf* holds a generated id, return the table that it refers to. Otherwise, None."""
        table = outcome.after.get(self._targets.get(leaf.place, ""))
        if table is None or not table.key or leaf.value is None:
            return None
        key = table.name, table.key
        return table if key in self.places or key in self._targets else None

    def mask_generated(self, outcome: Outcome) -> ComparedOutcome:
        """Replace all generated values with one and the same placeholder.

        After that, repeated runs of the same serial order should compare equal.
        """

        def row_of(leaves: Iterable[Leaf]) -> ComparedRow:
            return _counted(blank(leaf) for leaf in leaves)

        def blank(leaf: Leaf) -> Leaf:
            is_generated = leaf.place in self.places or self._table_of_id(outcome, leaf)
            has_value = leaf.value is not None and not isinstance(leaf.value, bool)
            return Leaf(leaf.place, Generated.CHANGED) if is_generated and has_value else leaf

        return ComparedOutcome(
            {
                index: ComparedResult(result.error, result.status, row_of(result.leaves))
                for index, result in outcome.results.items()
            },
            _net((row_of(row.leaves), row.sign) for row in outcome.changed_rows),
        )


def _is_key(tables: Tables, place: Place) -> bool:
    return place[0] in tables and place == (place[0], tables[place[0]].key)


def _looks_generated(value: Hashable) -> bool:
    return value is not None and not (isinstance(value, int) and abs(value) < MIN_GENERATED_INTEGER)


def _counted(leaves: Iterable[Leaf]) -> ComparedRow:
    return frozenset(Counter(leaves).items())


def _net(signed: Iterable[tuple[ComparedRow, int]]) -> ComparedState:
    counts = Counter[ComparedRow]()
    for row, sign in signed:
        counts[row] += sign
    return frozenset((row, count) for row, count in counts.items() if count)


def _written_leaves(outcome: Outcome) -> list[Leaf]:
    leaves = [leaf for row in outcome.changed_rows if row.sign > 0 for leaf in row.leaves]
    return leaves + [leaf for result in outcome.results.values() for leaf in result.leaves]


def _net_leaves(outcome: Outcome) -> Counter[Leaf]:
    counts = Counter(_written_leaves(outcome))
    counts.subtract(leaf for row in outcome.changed_rows if row.sign < 0 for leaf in row.leaves)
    return counts


def _all_leaves(table: Table) -> Counter[Leaf]:
    return Counter(leaf for row in table.rows for leaf in table.leaves(row))


def _differing(one: Counter[Leaf], other: Counter[Leaf]) -> list[Leaf]:
    return [leaf for leaf in dict.fromkeys([*one, *other]) if one[leaf] != other[leaf]]
