"""Check whether a history is linearizable, and report why it is not.

It is linearizable if each operation seems to take effect at one moment between its start and its
end: Herlihy and Wing, "Linearizability: A Correctness Condition for Concurrent Objects", 1990.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final, cast, final

from typing_extensions import override

from effactor._arguments import check_callable, check_type, count
from effactor._quoting import one_line, quoted
from effactor.consistency._history import History, RecordedOperation
from effactor.consistency._model import Model, Partition, check_hashable
from effactor.consistency._search import DeadEnd, OrderSearch, OrderSearchResult, Verdict
from effactor.errors import Undecided


def _operations_of(where: str, history: Iterable[RecordedOperation]) -> list[RecordedOperation]:
    """List the operations that may have taken effect, in order of beginning."""
    expected = "a History or operations"
    try:
        operations = list(history)
    except TypeError:
        # A single operation counts as a history.
        check_type(where, "history", history, RecordedOperation, expected)
        operations = [cast("RecordedOperation", history)]
    numbers: set[int] = set()
    for operation in operations:
        check_type(where, "history", operation, RecordedOperation, expected)
        if operation.outcome == "ok" and (operation.end is None or operation.end < operation.begin):
            raise ValueError(
                f"{where}: operation {operation.number} ends before it begins: {quoted(operation)}"
            )
        if operation.number in numbers:
            raise ValueError(f"{where}: two operations have the number {operation.number}")
        numbers.add(operation.number)
    return _by_beginning(operation for operation in operations if operation.outcome != "fail")


def _by_beginning(operations: Iterable[RecordedOperation]) -> list[RecordedOperation]:
    return sorted(operations, key=lambda operation: operation.begin)


_DIAGRAM_WIDTH: Final = 48
_MAX_LABEL_WIDTH: Final = 34
_MAX_CLIENT_WIDTH: Final = 16


def diagram(operations: Sequence[RecordedOperation], notes: Mapping[int, str] | None = None) -> str:
    """Draw operations as lines from their beginning to their end.

    Time is the order of the records: columns are not to scale. An operation of unknown
    outcome continues to the right-hand side, because it may take effect at any time.

    Args:
        operations: What to draw, at most a screenful.
        notes: Words to put behind some, by number of the operation.

    Returns:
        The lines.
    """
    notes = notes or {}
    rows = _by_beginning(operations)
    beginnings = {row.begin for row in rows}
    ends = {row.end for row in rows if row.end is not None and row.outcome == "ok"}
    times = sorted(beginnings | ends)
    step = max(1, min(4, _DIAGRAM_WIDTH // max(1, len(times))))
    bars_width = len(times) * step
    column_of = {time: index * step for index, time in enumerate(times)}
    clients = [one_line(row.client, _MAX_CLIENT_WIDTH) for row in rows]
    labels = [one_line(str(row), _MAX_LABEL_WIDTH) for row in rows]
    client_width = max(map(len, clients), default=0)
    label_width = max(map(len, labels), default=0)
    lines: list[str] = []
    for row, client, label in zip(rows, clients, labels, strict=True):
        begin = column_of[row.begin]
        if row.outcome == "ok" and row.end is not None:
            bar = "├" + "─" * (column_of[row.end] - begin - 1) + "┤"
        else:
            bar = "├" + "╌" * (bars_width - begin - 1)
        indented_bar = " " * begin + bar
        line = f"{client:<{client_width}}  {label:<{label_width}}  {indented_bar:<{bars_width}}"
        note = notes.get(row.number)
        if note:
            line += f"  {note}"
        if not client_width:
            line = line.lstrip()
        lines.append(line.rstrip())
    return "\n".join(lines)


LIMIT: Final = 1_000_000

_MAX_OPERATIONS_SHOWN: Final = 12
_MAX_STATES_SHOWN: Final = 4
_MAX_VALUE_WIDTH: Final = 60  # of a state or an answer, in characters


@final
@dataclass(frozen=True)
class Linearizability:
    """The result of `linearizable`; `str` returns an explanation.

    `bool(report)` is True for the verdict `"ok"` and False for `"violated"`. For `"unknown"` it
    raises `Undecided`.

    Attributes:
        verdict: `"ok"`, `"violated"`, or `"unknown"` if the limit was reached first.
        operations: The number of checked operations, without failed ones.
        configurations: The number of explored configurations.
        limit: The maximum number of configurations.
        model: Name of the model.
        parts: The number of parts that were checked separately.
        order: If ok: the operations in an order that the model allows, part after part.
        part: Key of the part that violates the model or reached the limit; None without a
            partition.
        stuck: The first operation that fits into no allowed order. If unknown: the operation at
            which the limit was reached.
        prefix: The operations that ended before `stuck`, in order of start.
        dead_ends: The possible states at `stuck`, each with an order of operations that leads to
            it.
    """

    verdict: Verdict
    operations: int
    configurations: int
    limit: int
    model: str
    parts: int
    order: tuple[RecordedOperation, ...] = ()
    part: Hashable = None
    stuck: RecordedOperation | None = None
    prefix: tuple[RecordedOperation, ...] = ()
    dead_ends: tuple[DeadEnd, ...] = ()
    _answers: tuple[str, ...] = field(default=(), repr=False)

    @property
    def ok(self) -> bool:
        """Whether the verdict is `"ok"`."""
        return self.verdict == "ok"

    def __bool__(self) -> bool:
        if self.verdict == "unknown":
            raise Undecided(self.operations, self.limit)
        return self.verdict == "ok"

    @override
    def __repr__(self) -> str:
        return f"<{self._summary()}>"

    def _summary(self) -> str:
        counted = f"{self.operations} operations"
        if self.parts > 1:
            counted += f" in {self.parts} parts"
        effort = f"{self.configurations} search steps"
        match self.verdict:
            case "ok":
                return f"linearizable as {self.model}: {counted}, {effort}"
            case "violated":
                where = "" if self.part is None else f", part {quoted(self.part)}"
                return f"not linearizable as {self.model}{where}: {counted}, {effort}"
            case "unknown":
                return (
                    f"unknown whether linearizable as {self.model}: {counted}, "
                    f"limit={self.limit} reached after {effort}"
                )

    @override
    def __str__(self) -> str:
        if self.verdict == "ok" or self.stuck is None:
            return self._summary()
        if self.verdict == "unknown":
            return f"{self._summary()}; the hardest so far: {_describe(self.stuck)}"
        lines = [self._summary(), "", f"no order explains the result of {_describe(self.stuck)}"]
        lines += [f"  {answer}" for answer in self._answers]
        shown = self._near(self.stuck)
        hidden = self.operations - len(shown)
        if hidden:
            plural = "" if hidden == 1 else "s"
            lines += ["", f"in order of time ({hidden} other operation{plural} not shown):"]
        else:
            lines += ["", "in order of time:"]
        lines += ["", diagram(shown, {self.stuck.number: "<- not explained"})]
        return "\n".join(lines)

    def _near(self, stuck: RecordedOperation) -> tuple[RecordedOperation, ...]:
        """Choose what to draw: what overlaps the operation, then what came last before."""
        order = max((end.order for end in self.dead_ends), key=len, default=())
        ordered_numbers = {operation.number for operation in order}
        others = {other.number: other for other in (*self.prefix, *order)}
        others.pop(stuck.number, None)
        earlier = [other for other in others.values() if _end_of(other) <= stuck.begin]
        earlier.sort(key=_end_of)
        overlapping = [other for other in others.values() if _end_of(other) > stuck.begin]
        # The end of the list is drawn. So it has the overlapping operations that are in the order:
        # they explain the state, and the latest ones explain it best.
        overlapping.sort(key=lambda other: (other.number in ordered_numbers, other.begin))
        chosen = (earlier + overlapping)[-(_MAX_OPERATIONS_SHOWN - 1) :]
        return tuple(_by_beginning([*chosen, stuck]))


def linearizable(
    history: History | Iterable[RecordedOperation],
    model: Model[Any],
    *,
    partition: Partition | None = None,
    limit: int = LIMIT,
) -> Linearizability:
    """Check whether a history is linearizable.

    It is linearizable if the model allows its operations in an order that respects real time: an
    operation that ended before another one started comes first. An operation with an unknown
    outcome, or without an end, may take effect at any time after its start, or never. A failed
    operation has no effect. If the object consists of independent parts, each part is checked
    separately, which is much faster. The whole history is linearizable if and only if all parts are
    (Herlihy and Wing's locality; Horn and Kroening's P-compositionality, 2015).

    Args:
        history: A history, or operations.
        model: The correct behaviour of the object.
        partition: A function from an operation to the key of its part. Then the initial state of
            the model is that of a part. None uses the model's own partition.
        limit: The maximum number of configurations to explore, for all parts together. Each needs
            one call of the model, at least a microsecond, and about 100 bytes.

    Returns:
        A report with the verdict `"ok"`, `"violated"`, or `"unknown"` at the limit.

    Raises:
        TypeError: If an argument is of a wrong type, or a state or key not hashable.
        ValueError: If *limit* is below 1, or an operation ends before it begins.
    """
    operations = _operations_of("linearizable", history)
    check_type("linearizable", "model", model, Model, "a Model, such as models.register()")
    check_callable(
        "linearizable", "partition", partition, "a function of an operation", optional=True
    )
    _ = count("linearizable", "limit", limit)
    parts = _parts(operations, partition or model.partition)
    explored = 0
    order: list[RecordedOperation] = []

    def report(verdict: Verdict) -> Linearizability:
        return Linearizability(verdict, len(operations), explored, limit, model.name, len(parts))

    for key, part in parts:
        if explored < limit:
            result = OrderSearch(part, model).run(limit - explored)
        else:
            result = OrderSearchResult("unknown", (), 0)
        explored += result.configurations
        if result.verdict == "violated":
            stuck = result.stuck
            assert stuck is not None
            return replace(
                report("violated"),
                part=key,
                stuck=stuck,
                prefix=tuple(other for other in part if _end_of(other) < _end_of(stuck)),
                dead_ends=result.dead_ends,
                _answers=tuple(_answers(model, stuck, result.dead_ends)),
            )
        if result.verdict == "unknown":
            return replace(
                report("unknown"), part=key, stuck=result.stuck, dead_ends=result.dead_ends
            )
        order += result.order
    return replace(report("ok"), order=tuple(order))


def _parts(
    operations: Sequence[RecordedOperation], partition: Partition | None
) -> list[tuple[Hashable, list[RecordedOperation]]]:
    """Divide operations by key, smallest part first: cheap verdicts come before hard ones."""
    if partition is None:
        return [(None, list(operations))]
    parts: dict[Hashable, list[RecordedOperation]] = {}
    for operation in operations:
        key = partition(operation.value)
        check_hashable("linearizable", "the key that partition returns", key)
        parts.setdefault(key, []).append(operation)
    return sorted(parts.items(), key=lambda item: len(item[1]))


def _answers(
    model: Model[Any], stuck: RecordedOperation, dead_ends: Sequence[DeadEnd]
) -> list[str]:
    """Describe for each state the result that the operation would have."""
    lines: list[str] = []
    for end in dead_ends[:_MAX_STATES_SHOWN]:
        allowed = [answer for _, answer in model.outcomes(end.state, stuck.value)]
        state = quoted(end.state, _MAX_VALUE_WIDTH)
        if not allowed:
            consequence = "the operation is not possible"
        elif any(answer == stuck.result for answer in allowed):
            consequence = "the result is possible, but then a later operation is not"
        else:
            results = " or ".join(quoted(answer, _MAX_VALUE_WIDTH) for answer in allowed)
            consequence = f"the result must be {results}"
        when = f"after {end.order[-1]}" if end.order else "at the start"
        lines.append(f"{when}, the state is {state}: {consequence}")
    if len(dead_ends) > _MAX_STATES_SHOWN:
        lines.append(f"and {len(dead_ends) - _MAX_STATES_SHOWN} states more")
    return lines


def _end_of(operation: RecordedOperation) -> float:
    if operation.outcome != "ok" or operation.end is None:
        return float("inf")
    return operation.end


def _describe(operation: RecordedOperation) -> str:
    text = str(operation)
    if operation.client:
        text += f" by {operation.client}"
    if operation.began_at is not None and operation.ended_at is not None:
        seconds = operation.ended_at - operation.began_at
        if seconds:
            text += f" ({seconds:g} s)"
    return text
