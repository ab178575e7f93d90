"""`Outcome`: the results of some operations and the rows that they leave, as plain data."""

import json
import math
import re
from collections import Counter
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from collections.abc import Set as AbstractSet
from contextlib import suppress
from dataclasses import dataclass, field
from decimal import Decimal
from functools import cached_property
from http import HTTPStatus
from typing import Any, Final, NamedTuple, cast, override
from zlib import crc32

from effactor._internal.quoting import class_of, repr_fields, without_addresses

type Place = tuple[str, ...]
"""The location of a value: the table, the column, and any keys or indexes into the column's JSON.
"""

type Row = tuple[Hashable, ...]
"""The values of a row, exactly as the database returned them."""

RESULT: Final = "result"
OBSERVED: Final = "observe"
"""The name of the pseudo-table that holds the return value of the user's `observe` function.
`RESULT` does the same for the operations' return values.
"""

REFUSALS: Final = frozenset((409, 412, 423, 429, 503))
"""The HTTP status codes that ask a client to try again."""

_SERVER_ERRORS: Final = frozenset((500, 501, 502, 504))
_DEPTH: Final = 8
# How deep to search a JSON response for errors. GraphQL reports them in `data.<mutation>.errors`.
_ERROR_DEPTH: Final = 3
_WORD: Final = re.compile(r"[\w-]+")
# How many characters of a word we match against the `_VARIABLE` regex. The length is limited
# because that regex takes quadratic time.
_LONG_WORD: Final = 40
_VARIABLE: Final = re.compile(r"[\w-]*\d[\w-]*|[\w-]{32,}|(?=[\w-]*[A-Z])[\w-]{20,}")
"""Matches a word that looks like an id or a token: it contains a digit, or is very long. Length
matters because about 3% of random 20-character tokens contain no digit.
"""


class Response(NamedTuple):
    """The parts of an HTTP response that `--races` keeps.

    Attributes:
        location: The path in the `Location` header, without ids. A form may answer 302 for both
            success and failure, so the status is not enough.
        reports_error: Whether the JSON body reports an error despite a success status, as in
            GraphQL.
        body_digest: A checksum of the body without ids and timestamps. Bodies differ for many
            harmless reasons, so a different body alone is not reported as a race.
    """

    status_code: int
    location: str = ""
    reports_error: bool = False
    body_digest: int = 0

    @override
    def __str__(self) -> str:
        text = f"{self.status_code} to {self.location}" if self.location else str(self.status_code)
        return f"{text} with an error" if self.reports_error else text

    @property
    def head(self) -> Response:
        """A copy of this response with only the status and location.

        We record only these two fields during the original test.
        """
        return Response(self.status_code, self.location)

    def with_body(self, body: bytes) -> Response:
        """Return a copy with `reports_error` and `body_digest` computed from *body*."""
        text = body.decode(errors="replace")
        reports_error = False
        if self.status_code < HTTPStatus.MULTIPLE_CHOICES:
            with suppress(ValueError, RecursionError):
                reports_error = _reports_error(json.loads(text), _ERROR_DEPTH)
        digest = crc32(_WORD.sub(lambda word: pattern_of(word[0][:_LONG_WORD]), text).encode())
        return self._replace(reports_error=reports_error, body_digest=digest)


def _reports_error(document: object, depth: int) -> bool:
    """Return whether one of the first *depth* levels of a JSON body says that a request failed."""
    if not isinstance(document, dict) or not depth:
        return False
    fields = cast("dict[str, object]", document)
    if fields.get("error") or fields.get("errors"):
        return True
    if fields.get("ok") is False or fields.get("success") is False:
        return True
    return any(_reports_error(part, depth - 1) for part in fields.values())


class Leaf(NamedTuple):
    """A scalar value, and its location within a row or a result."""

    place: Place
    value: Hashable


def pattern_of(key: str) -> str:
    """Replace the parts of a key that look like ids with `*`: `cart:17` becomes `cart:*`."""
    return _VARIABLE.sub("*", key)


def leaves_of(place: Place, value: Any, depth: int = 0) -> Iterator[Leaf]:
    """Flatten a nested value into its scalars.

    That lets us ignore a generated id inside a JSON document, and still compare the rest of the
    document.
    """
    parts = _parts_of(value) if depth < _DEPTH else None
    if not parts:
        yield Leaf(place, _scalar(value))
        return
    for name, part in parts:
        pattern = name if name.startswith("[") else pattern_of(name)
        if pattern != name:
            yield Leaf((*place, pattern, "(key)"), name)
        yield from leaves_of((*place, pattern), part, depth + 1)


def _parts_of(value: Any) -> list[tuple[str, object]] | None:
    cls = class_of(value)
    if cls is str:
        with suppress(ValueError):
            return _parts_of(json.loads(value)) if value.startswith(("{", "[")) else None
        return None
    if value is None or cls in {bool, int, float, bytes, Decimal}:
        return None
    if issubclass(cls, Mapping):
        return [(str(key), part) for key, part in value.items()]
    if issubclass(cls, AbstractSet):
        return [(str(_scalar(member)), True) for member in value]
    fields = repr_fields(value)
    if fields is not None:
        return fields
    if issubclass(cls, list | tuple):
        return [(f"[{index}]", part) for index, part in enumerate(value)]
    if cls.__repr__ is object.__repr__:
        attributes: dict[str, object] = getattr(value, "__dict__", {})
        return [(name, part) for name, part in attributes.items() if not name.startswith("_")]
    return None


def _scalar(value: Any) -> Hashable:
    is_nan = class_of(value) in {float, Decimal} and math.isnan(value)
    if not is_nan and (value is None or class_of(value) in {bool, int, float, str, Decimal}):
        plain: Hashable = value
        return plain
    return without_addresses(str(value))


def _unchanged(value: Any) -> object:
    return value


@dataclass(frozen=True, slots=True)
class Column:
    """A column of a table.

    Attributes:
        target: For a foreign key, the table that it refers to. Otherwise "".
        decode: Converts a non-null value from the database into a Python value.
    """

    name: str
    target: str = ""
    decode: Callable[[Any], object] = field(default=_unchanged, compare=False)


@dataclass(frozen=True, slots=True)
class Table:
    """The rows of a table at one moment.

    Attributes:
        key: The primary key column, or "" if the primary key is missing or composite.
        is_numbered: Whether the primary key is auto-incremented.
    """

    name: str
    columns: Sequence[Column]
    rows: tuple[Row, ...] = field(repr=False)
    key: str = ""
    is_numbered: bool = False

    def leaves(self, row: Row) -> list[Leaf]:
        """Decode a row of this table, and flatten it into scalar values."""
        found: list[Leaf] = []
        for column, value in zip(self.columns, row, strict=True):
            decoded = None if value is None else column.decode(value)
            found += leaves_of((self.name, column.name), decoded)
        return found

    def values_of(self, column: str) -> list[object]:
        """List the value of a column in each row."""
        index = [each.name for each in self.columns].index(column)
        decode = self.columns[index].decode
        return [None if row[index] is None else decode(row[index]) for row in self.rows]

    def row_with_key(self, value: Hashable) -> Row | None:
        """Return the row with this primary key, or None.

        Keys are compared as strings, because JSON may hold the same id as a string or as a number.
        """
        index = [column.name for column in self.columns].index(self.key)
        return next((row for row in self.rows if str(row[index]) == str(value)), None)


type Tables = Mapping[str, Table]


def observed_table(value: object) -> Table:
    """Convert the return value of the user's `observe` function into a table with one row."""
    leaves = list(leaves_of((), value))
    columns = [Column(".".join(leaf.place)) for leaf in leaves]
    return Table(OBSERVED, columns, (tuple(leaf.value for leaf in leaves),))


def changed_tables(before: Tables, after: Tables) -> list[str]:
    """Return the names of the tables whose rows differ, ignoring row order."""
    names = dict.fromkeys([*before, *after])
    return [name for name in names if _counted(before, name) != _counted(after, name)]


def _counted(tables: Tables, name: str) -> Counter[Row]:
    return Counter(tables[name].rows if name in tables else ())


@dataclass(frozen=True, slots=True)
class OperationResult:
    """The return value or exception of one operation.

    Attributes:
        leaves: The return value, flattened into scalars. For an HTTP response, at most its
            `Location` or an error flag.
        error: The exception's class name, or "" if the operation returned.
        status: The HTTP status of the return value or exception, if it has one.
        text: The result as reports show it.
        response: The response, if the operation is a request that `--races` sent.
    """

    leaves: tuple[Leaf, ...] = ()
    error: str = ""
    status: int | None = None
    text: str = field(default="", compare=False)
    raised: Exception | None = field(default=None, compare=False, repr=False)
    response: Response | None = field(default=None, compare=False)

    @classmethod
    def of_value(cls, value: object, text: str) -> OperationResult:
        if isinstance(value, Response):
            leaf = Leaf((RESULT,), value.reports_error or value.location)
            return cls((leaf,), status=value.status_code, text=str(value), response=value)
        status = _status_of(value)
        if status is not None:
            return cls(status=status, text=str(status))
        if type(value) is int and value in REFUSALS | _SERVER_ERRORS:
            return cls(status=value, text=text)
        return cls(tuple(leaves_of((RESULT,), value)), text=text)

    @classmethod
    def of_error(cls, error: Exception) -> OperationResult:
        """Create the result for an exception. Omit its message, which may contain secrets."""
        name = type(error).__name__
        status = _status_of(error) or _status_of(getattr(error, "response", None))
        text = name if status is None else f"{name} ({status})"
        return cls(error=name, status=status, text=text, raised=error)

    @property
    def is_none(self) -> bool:
        """Whether the operation has returned None, or a container that holds nothing else."""
        return bool(self.leaves) and all(leaf.value is None for leaf in self.leaves)

    @property
    def is_refusal(self) -> bool:
        """Whether the status asks the client to try again, as 409 and 503 do."""
        return self.status in REFUSALS

    @property
    def is_declined(self) -> bool:
        """Whether the request was rejected on purpose: with 4xx, 503, or an error in the body."""
        if self.is_refusal or self.is_failure:
            return self.is_refusal
        return self.status is not None and not self.is_success

    @property
    def is_success(self) -> bool:
        """Whether the status is below 400, and the response body reports no error."""
        if self.error or (self.response is not None and self.response.reports_error):
            return False
        return self.status is not None and self.status < HTTPStatus.BAD_REQUEST

    @property
    def is_failure(self) -> bool:
        """Whether the operation raised or answered 5xx. A "try again" status does not count."""
        is_server_error = self.status is not None and self.status >= min(_SERVER_ERRORS)
        return (bool(self.error) or is_server_error) and not self.is_refusal


def _status_of(value: object) -> int | None:
    status = getattr(value, "status_code", None)
    return int(status) if isinstance(status, int) else None


class ChangedRow(NamedTuple):
    """A row that was added (sign 1) or removed (sign -1).

    An update is a removal plus an addition.
    """

    sign: int
    table: str
    leaves: Sequence[Leaf]


@dataclass(frozen=True)
class Outcome:
    """The operations' results in one run, and the database contents before and after.

    Attributes:
        results: Keyed by operation index, in the order in which the operations started.
        before: The initial tables of each database that the run used.
    """

    results: Mapping[int, OperationResult]
    before: Tables = field(repr=False)
    after: Tables = field(repr=False)

    @cached_property
    def changed_rows(self) -> list[ChangedRow]:
        """The rows that were added or removed between `before` and `after`."""
        rows: list[ChangedRow] = []
        for name in dict.fromkeys([*self.before, *self.after]):
            old = self.before.get(name)
            new = self.after.get(name)
            if old != new:
                rows += _only_in(old, new, -1)
                rows += _only_in(new, old, 1)
        return rows


class SerialRun(NamedTuple):
    """The outcomes at each stage of a run that sends two requests sequentially."""

    before: Outcome
    after_first: Outcome
    after_both: Outcome

    @property
    def second(self) -> int:
        """The index of the request that ran second."""
        return list(self.after_both.results)[-1]

    def tables_of_second(self) -> set[str]:
        """Return the tables that the second request has changed."""
        # Reconstruct the state between the two requests. If only the second request used some
        # database, `after_first` has no snapshot of it, so use that database's initial state.
        between = {**self.after_both.before, **self.after_first.after}
        return set(changed_tables(between, self.after_both.after))

    def tables_of_first(self) -> set[str]:
        """Return the tables that the first request has changed."""
        return {row.table for row in self.after_first.changed_rows}


def _only_in(table: Table | None, other: Table | None, sign: int) -> list[ChangedRow]:
    if table is None:
        return []
    rows = Counter(table.rows)
    if other is not None and other.columns == table.columns:
        rows -= Counter(other.rows)
    return [ChangedRow(sign, table.name, table.leaves(row)) for row in rows.elements()]
