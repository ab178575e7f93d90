"""Detect damaged or forged database rows, and still show them to operators.

SQLite stores any type in any column, and both databases accept NULL, infinite times and any text.
So after we build a record from a row, we compare its fields with their declared types. An engine
calls `damaged_fields`, and makes the run stuck. Code that only displays a run uses `readable`.

We store no checksums, so we do not notice a wrong value of the right type.

Invariants:

* A statement or a loop that serves several runs never fails because one run's row is damaged.
* Displaying a run never fails because of a stored value.
"""

import json
from collections.abc import Callable
from functools import cache
from types import NoneType, UnionType
from typing import (
    Any,
    Final,
    Literal,
    NamedTuple,
    Union,
    get_args,
    get_origin,
    get_type_hints,
)

from effactor._internal.quoting import class_of
from effactor_interpreters.durable.records.events import (
    LATEST_TIME,
    ONLY_CHILDREN,
    REPEATABLE,
    Reaction,
    RunWait,
    to_json,
)
from effactor_interpreters.runtime.system.run_status import State
from effactor_interpreters.storage.records import record_from
from effactor_interpreters.storage.transactions import as_text

LARGEST_COUNT: Final = 2**62
"""The largest valid counter. It is low enough that incrementing cannot overflow a 64-bit column."""
# The earliest valid timestamp, in seconds since 1970. It is close to `datetime.min`.
EARLIEST_TIME: Final = -60_000_000_000.0

_MAX_WAITS: Final = 100  # We show at most this many of a run's waits. Only a damaged row has more.
_DAMAGED_TEXT: Final = "<damaged>"
_PLACEHOLDERS: Final[dict[object, object]] = {int: 0, float: 0.0, bool: False, State: "stuck"}


def is_time(value: Any) -> bool:
    """Return whether *value* is a number of seconds within the range of `datetime`."""
    return class_of(value) in {float, int} and EARLIEST_TIME <= value <= LATEST_TIME


def is_count(value: Any) -> bool:
    """Return whether *value* is a non-negative integer that fits in a database column."""
    return class_of(value) is int and 0 <= value <= LARGEST_COUNT


def incremented(column: str) -> str:
    """Return a SQL expression for `column + 1`. A damaged counter restarts at 1."""
    return f"CASE WHEN {column} BETWEEN 0 AND {LARGEST_COUNT} THEN {column} + 1 ELSE 1 END"


def damaged_fields(record: NamedTuple) -> list[str]:
    """List the fields whose values do not have their declared types."""
    checks = _checks_of_fields(class_of(record))
    return [name for name, fits in checks.items() if not fits(getattr(record, name))]


def readable[R: NamedTuple](record: R) -> R:
    """Return a record with a placeholder for each damaged field. An unknown state is "stuck"."""
    damaged = damaged_fields(record)
    if not damaged:
        return record
    hints = _hints_of(class_of(record))
    placeholders = {name: _placeholder(getattr(record, name), hints[name]) for name in damaged}
    return record._replace(**placeholders)


def _placeholder(value: Any, hint: Any) -> object:
    options = get_args(hint)
    if float in (hint, *options) and class_of(value) in {float, int} and value > LATEST_TIME:
        return LATEST_TIME  # a very long timer can legitimately be due after the year 9999
    if NoneType in options:
        return None
    return _PLACEHOLDERS.get(hint, _DAMAGED_TEXT)


# ---------------------------------------------------------------- columns with JSON


class StoredDifference(NamedTuple):
    """Where the code and a run's journal disagree, as stored in the `difference` column.

    `RunStuck` explains the first three fields.

    Attributes:
        misfit: Why some replicas cannot replay the run; empty if no replica has reported that.
        misfit_by: The names of those replicas, separated by spaces.
        verbs: The commands that take effect on one of those replicas, as in `CodeMismatch`.
        stop: As in `StepStuck`, for the step at *position*.
    """

    position: str = ""
    stored: str = ""
    found: str = ""
    misfit: str = ""
    misfit_by: str = ""
    verbs: str = ""
    stop: str = ""

    def dumps(self) -> str:
        return to_json(self._asdict()) if any(self) else ""


def difference_in(text: Any) -> StoredDifference | None:
    """Decode the column `difference`; None if it is damaged."""
    if text == "":
        return StoredDifference()
    try:
        fields = json.loads(text)
        difference = StoredDifference(
            fields["position"],
            fields["stored"],
            fields["found"],
            fields.get("misfit", ""),
            fields.get("misfit_by", ""),
            fields.get("verbs", ""),
            fields.get("stop", ""),
        )
    except ValueError, TypeError, KeyError, RecursionError:
        return None
    return None if damaged_fields(difference) else difference


def record_in[R: NamedTuple](cls: type[R], text: str) -> R | None:
    """Decode a JSON list into a *cls*, with placeholders for damaged fields.

    Return None if *text* does not have the right shape.
    """
    try:
        return readable(record_from(cls, json.loads(text)))
    except ValueError, TypeError, RecursionError:
        return None


def waits_in(text: str | None) -> list[RunWait]:
    """Decode the `waits` column for display. Return an empty list if it is damaged."""
    try:
        stored = json.loads(text or "[]")[:_MAX_WAITS]
        waits = [readable(record_from(RunWait, fields)) for fields in stored]
    except ValueError, TypeError, KeyError, RecursionError:
        return []
    shown = (wait for wait in waits if wait.kind not in {ONLY_CHILDREN, REPEATABLE})
    return [wait._replace(text=as_text(wait.text)) for wait in shown]


def numbers_in(text: str | None) -> list[int]:
    """Parse space-separated numbers, and skip any word that is not a valid number."""
    words = (text or "").split()
    return [int(word) for word in words if word.isdecimal() and len(word) < len(str(LARGEST_COUNT))]


def reaction_in(text: str) -> Reaction:
    """Decode a `Reaction` for display. Return an empty `Reaction` if *text* is damaged."""
    try:
        reaction = Reaction.loads(text)
    except ValueError:
        return Reaction()
    return reaction if _check_of(Reaction)(reaction) else Reaction()


# ---------------------------------------------------------------- declared types

_CHECKS_OF_SCALARS: Final[dict[object, Callable[[Any], bool]]] = {
    str: lambda value: class_of(value) is str,
    int: is_count,
    float: is_time,
    bool: lambda value: value in (0, 1),  # SQLite stores booleans as integers
    NoneType: lambda value: value is None,
}


@cache
def _hints_of(cls: Any) -> dict[str, Any]:
    return get_type_hints(cls)


@cache
def _checks_of_fields(cls: Any) -> dict[str, Callable[[Any], bool]]:
    return {name: _check_of(hint) for name, hint in _hints_of(cls).items()}


@cache
def _check_of(hint: Any) -> Callable[[Any], bool]:
    """Return a predicate that checks a value against the type *hint*. It is cached for speed."""
    if hint in _CHECKS_OF_SCALARS:
        return _CHECKS_OF_SCALARS[hint]
    origin: object = get_origin(hint)
    if origin is None:  # `hint` is a record class, so we check each field
        return lambda value: class_of(value) is hint and not damaged_fields(value)
    if origin is Literal:
        return get_args(hint).__contains__
    checks = [_check_of(argument) for argument in get_args(hint)]
    if origin is Union or origin is UnionType:
        return lambda value: any(fits(value) for fits in checks)
    if origin is list:
        return lambda value: class_of(value) is list and all(map(checks[0], value))
    assert origin is dict
    return lambda value: class_of(value) is dict and all(map(checks[1], value.values()))
