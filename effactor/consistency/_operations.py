"""List the operations of the history that a check was given, and refuse impossible ones."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from effactor._quoting import quoted
from effactor.consistency._history import History, RecordedOperation

if TYPE_CHECKING:
    from collections.abc import Iterable


def operations_of(
    where: str, history: History | Iterable[RecordedOperation]
) -> list[RecordedOperation]:
    """List the operations that may have taken effect, in order of beginning."""
    given: Any = history
    if isinstance(given, History):
        return [o for o in given.operations if o.outcome != "fail"]
    try:
        operations: list[Any] = list(given)
    except TypeError:
        operations = [given]
    numbers: set[int] = set()
    for operation in operations:
        if not isinstance(operation, RecordedOperation):
            raise TypeError(
                f"{where}: history must be a History or operations, got {quoted(operation)}"
            )
        if operation.outcome == "ok" and (operation.end is None or operation.end < operation.begin):
            raise ValueError(
                f"{where}: operation {operation.number} ends before it begins: {quoted(operation)}"
            )
        if operation.number in numbers:
            raise ValueError(f"{where}: two operations have the number {operation.number}")
        numbers.add(operation.number)
    return sorted((o for o in operations if o.outcome != "fail"), key=lambda o: o.begin)
