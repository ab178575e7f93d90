"""`SerialOutcomes`: compare a concurrent outcome with the outcomes of sequential runs.

| an outcome that no serial order has                  | kind       |
|------------------------------------------------------|------------|
| some are refused, and the rest is as without them    | `refusal`  |
| the same, but with a status that is unexpected       | `response` |
| one fails, and the state is as with it or without it | `error`    |
| only the results differ                              | `response` |
| the state differs                                    | `data`     |

A request that is refused even when it runs alone must still make its writes: two wrong passwords
must count as two attempts. But rows that only a middleware has written, such as a log of requests,
do not count as an effect of a refused request.

Invariant: a finding never shows a string from a database, nor any value from a column whose name
suggests a secret.
"""

from collections import Counter
from collections.abc import Collection, Hashable, Iterable, Iterator, Sequence
from decimal import Decimal
from http import HTTPStatus
from itertools import combinations, zip_longest
from typing import Final, NamedTuple

from effactor._internal.quoting import quoted
from effactor_interpreters.simulation.choices.conditions import plural
from effactor_interpreters.simulation.errors import NotComparable
from effactor_interpreters.simulation.sandbox.call_sites import raising_line
from effactor_interpreters.simulation.servers.sql_text import names_secret
from effactor_interpreters.testing.races.comparing.errors import RaceFound
from effactor_interpreters.testing.races.comparing.generated import (
    ComparedOutcome,
    ComparedResult,
    ComparedRow,
    ComparedState,
    Generated,
    GeneratedValues,
    RowId,
)
from effactor_interpreters.testing.races.comparing.outcomes import (
    OBSERVED,
    Leaf,
    OperationResult,
    Outcome,
    Place,
    changed_tables,
)

NAMES: Final = ("first", "second", "third", "fourth")
"""The names of the raced operations, which are used in reports and as task names."""

_REDIRECTS: Final = 3  # the first digit of an HTTP redirect status

_LEFT_BEHIND: Final = (
    "something remains from run to run, such as a rate limiter, a counter or a cache in memory, or "
    "rows that reset does not remove; or the code decides at random"
)


class _Serial(NamedTuple):
    outcome: Outcome
    compared: ComparedOutcome


class _PartialOrder(NamedTuple):
    """The outcome of running only the operations in *present*, sequentially."""

    present: frozenset[int]
    serial: _Serial


class _Difference(NamedTuple):
    """One difference between two database states, described in *text*.

    *column* is `table.column`, or just the table name if the row count differs.
    """

    column: str
    text: str


class SerialOutcomes:
    """The outcomes of all serial orders, and of all their prefixes, including the empty prefix.

    Args:
        variants: For each order or prefix, the outcomes of its repeated runs.
        are_alike: Whether the operations are identical, so that one order represents all orders.

    Attributes:
        generated: The values that vary between repeated runs, such as ids and timestamps.

    Raises:
        NotComparable: If repeated runs differ in more than generated values.
    """

    def __init__(self, variants: Sequence[Sequence[Outcome]], *, are_alike: bool) -> None:
        self.generated: GeneratedValues = GeneratedValues(variants)
        self._are_alike = are_alike
        for first, *others in variants:
            for other in others:
                self._check_alike(first, other)
        outcomes = [outcome for each in variants for outcome in each]
        _check_some_success(outcomes)
        self._serial = [_Serial(each, self.generated.to_comparable(each)) for each in outcomes]

    @property
    def has_changes(self) -> bool:
        """Whether any sequential run changed a row or the observed value."""
        return any(serial.outcome.changed_rows for serial in self._serial)

    @property
    def is_empty(self) -> bool:
        """Whether all results are None, and there is neither a table nor an observed value."""
        outcomes = [serial.outcome for serial in self._serial]
        has_state = any(outcome.after for outcome in outcomes)
        results = [result for outcome in outcomes for result in outcome.results.values()]
        return not has_state and all(result.is_none for result in results)

    def _check_alike(self, one: Outcome, other: Outcome) -> None:
        first = self.generated.mask_generated(one)
        second = self.generated.mask_generated(other)
        if first.results != second.results:
            what = f"the results are {_results(one)} in one run, and {_results(other)} in another"
        elif first.state != second.state:
            what = next(_differences(first.state, second.state, "in one run", "in another")).text
        else:
            return
        raise NotComparable(f"in the same serial order, {what}", _LEFT_BEHIND)

    def race_in(self, outcome: Outcome, of_middleware: Collection[str] = ()) -> RaceFound | None:
        """Return the race that a concurrent outcome shows, or None if a serial order matches it.

        *of_middleware* names the tables that only middleware wrote. Middleware also runs for
        requests that the endpoint rejects, so writes to these tables do not count as an effect of a
        rejected request.
        """
        compared = self.generated.to_comparable(outcome)
        everyone = frozenset(outcome.results)
        refused = [
            index
            for index, each in outcome.results.items()
            if self._was_rejected_by_conflict(index, each)
        ]
        failed = [index for index, result in outcome.results.items() if result.is_failure]

        main_rows = _without_tables(compared.state, of_middleware)
        is_middleware_right = self._is_middleware_right(outcome, compared, of_middleware)

        def with_same_main_rows(left_out: Iterable[int]) -> Iterator[_PartialOrder]:
            for absent in _subsets(list(left_out)):
                for serial in self._orders_of(everyone - absent):
                    if _without_tables(serial.compared.state, of_middleware) == main_rows:
                        yield _PartialOrder(everyone - absent, serial)

        def with_same_state(left_out: Iterable[int]) -> Iterator[_PartialOrder]:
            for order in with_same_main_rows(left_out):
                if is_middleware_right or order.serial.compared.state == compared.state:
                    yield order

        for present, serial in with_same_state(refused):
            if self._have_same_results(present, compared, serial.compared):
                if present == everyone:
                    return None
                absent = [outcome.results[index] for index in everyone - present]
                is_expected = all(
                    each.is_refusal or (present and self._has_result(each)) for each in absent
                )
                return self._finding("refusal" if is_expected else "response", outcome, compared)
        # No sequential run matches exactly. Look for one that leaves the same rows, although its
        # operations returned different results.
        for present, serial in with_same_state(refused):
            failing = [index for index, each in serial.outcome.results.items() if each.is_failure]
            # Blame the race for failed operations only if more of them failed than in the
            # sequential run. Otherwise report only that the responses differ.
            fails_as_often = len(present.intersection(failed)) <= len(failing)
            if fails_as_often:
                return self._finding("response", outcome, compared)
        if any(with_same_state([*refused, *failed])):
            return self._finding("error", outcome, compared)
        is_in_middleware = any(with_same_main_rows([*refused, *failed]))
        return self._finding("data", outcome, compared, of_middleware if is_in_middleware else ())

    def _was_rejected_by_conflict(self, index: int, result: OperationResult) -> bool:
        """Return whether an operation was rejected only because another operation ran too.

        In that case, it is fine if the operation had no effect. By contrast, a login with a wrong
        password is also rejected when it runs alone, and must still count the failed attempt.
        """
        if result.is_declined:
            return result not in self.results_alone(index)
        return self.is_redirected(index, result)

    def _is_middleware_right(
        self, outcome: Outcome, compared: ComparedOutcome, tables: Collection[str]
    ) -> bool:
        everyone = frozenset(outcome.results)
        complete = [each.compared for each in self._orders_of(everyone)]
        if not any(self._have_same_results(everyone, compared, each) for each in complete):
            # The responses differ from those of every sequential run. If a middleware logs
            # responses to a table, that table will differ too, which is not the middleware's fault.
            # So ignore the tables that only gained rows.
            tables = {row.table for row in outcome.changed_rows if row.sign < 0} & set(tables)
        rows = compared.state - _without_tables(compared.state, tables)
        return any(each.state - _without_tables(each.state, tables) == rows for each in complete)

    def _has_result(self, result: OperationResult) -> bool:
        return any(result in each.outcome.results.values() for each in self._serial)

    def results_alone(self, index: int) -> list[OperationResult]:
        """Return an operation's results from the sequential runs in which it ran first."""
        alone = self._orders_of(frozenset([index]))
        return [result for each in alone for result in each.outcome.results.values()]

    def is_redirected(self, index: int, result: OperationResult) -> bool:
        """Return whether the request is redirected to a different page than when it runs alone.

        That is how a form typically signals a rejection.
        """
        if result.status is None or result.status // 100 != _REDIRECTS:
            return False
        alone = set(self.results_alone(index))
        return len(alone) == 1 and result not in alone

    def has_two_successes(self, outcome: Outcome) -> bool:
        """Return whether all operations succeeded, although no sequential order allows that.

        An operation succeeds if it gets the same result as when it runs alone. We treat the
        statuses 200 and 201 as equal, because a 200 after a 201 only means that the second request
        found the row already created.
        """
        results = self.generated.to_comparable(outcome).results
        if not all(each.is_success for each in outcome.results.values()):
            return False
        for index, result in results.items():
            alone = self._orders_of(frozenset([index]))
            if not any(result in each.compared.results.values() for each in alone):
                return False
        for serial in self._orders_of(frozenset(results)):
            ours = Counter(map(_without_created, results.values()))
            theirs = Counter(map(_without_created, serial.compared.results.values()))
            if ours == theirs and all(each.is_success for each in serial.outcome.results.values()):
                return False
        return True

    def _orders_of(self, present: frozenset[int]) -> list[_Serial]:
        if self._are_alike:
            return [each for each in self._serial if len(each.compared.results) == len(present)]
        return [each for each in self._serial if each.compared.results.keys() == present]

    def _have_same_results(
        self, present: frozenset[int], concurrent: ComparedOutcome, serial: ComparedOutcome
    ) -> bool:
        results = {index: concurrent.results[index] for index in present}
        if self._are_alike:
            return Counter(results.values()) == Counter(serial.results.values())
        return results == serial.results

    def _finding(
        self, kind: str, outcome: Outcome, compared: ComparedOutcome, only_in: Collection[str] = ()
    ) -> RaceFound:
        complete = self._orders_of(frozenset(outcome.results))
        nearest = min(complete, key=lambda each: _distance(each.compared.state, compared.state))
        differences: list[_Difference] = []
        if kind == "data":
            words = "when run concurrently", "when run sequentially"
            right = {*outcome.before, *outcome.after}.difference(only_in) if only_in else set[str]()
            ours, theirs = (
                _without_tables(each.state, right) for each in (compared, nearest.compared)
            )
            differences += _differences(ours, theirs, *words)
        race = RaceFound(
            kind,
            _results(outcome),
            _results(nearest.outcome),
            tuple(sorted({each.text for each in differences})),
            tuple(sorted({each.column for each in differences})),
        )
        if kind == "error":
            race.__cause__ = next((r.raised for r in outcome.results.values() if r.raised), None)
        return race


def check_restored(earlier: Outcome, later: Outcome) -> None:
    """Raise `NotComparable` if a run started with data that the previous run left behind.

    Otherwise a balance that shrinks from run to run would be ignored like a timestamp, which could
    hide a lost update.
    """
    kept = set(changed_tables(earlier.before, earlier.after))
    kept -= set(changed_tables(earlier.after, later.before))
    if kept:
        raise NotComparable(
            f"a run began with what the run before it had left in {', '.join(sorted(kept))}",
            "let reset= restore the rows and keys, and setup= the state in memory",
        )


def _check_some_success(outcomes: Sequence[Outcome]) -> None:
    """Raise `NotComparable` if an operation fails in every sequential run.

    That operation could never show a race, so the search would pass without testing anything.
    """
    for index in sorted({index for outcome in outcomes for index in outcome.results}):
        results = [outcome.results[index] for outcome in outcomes if index in outcome.results]
        # Check only the operations that ran first in some order. If the same operation is given
        # twice, we run only one order. The second call might then always fail for a good reason, as
        # a duplicate signup does.
        is_ever_first = any(next(iter(each.results), None) == index for each in outcomes)
        if is_ever_first and all(result.is_failure for result in results):
            error = NotComparable(
                f"the {NAMES[index]} operation ends with {results[0].text} in each serial order",
                "make it succeed when it runs alone",
            )
            raised = results[0].raised
            line = None if raised is None else raising_line(raised)
            if line is not None:
                error.add_note(f"it is raised at {line.place}: {line.text}")
            raise error from raised


def _without_created(result: ComparedResult) -> object:
    """Return a comparison key that treats all 200 and 201 responses as equal.

    Their `Location` header is ignored too, because it is sent only when a row was created.
    """
    return HTTPStatus.OK if result.status in {HTTPStatus.OK, HTTPStatus.CREATED} else result


def _without_tables(state: ComparedState, tables: Collection[str]) -> ComparedState:
    return frozenset((row, count) for row, count in state if _table_of(row) not in tables)


def _subsets(indexes: Sequence[int]) -> list[frozenset[int]]:
    sizes = range(len(indexes) + 1)
    return [frozenset(each) for size in sizes for each in combinations(indexes, size)]


def _results(outcome: Outcome) -> str:
    return " and ".join(outcome.results[index].text for index in sorted(outcome.results))


# ---------------------------------------------------------------- describing differences


def _distance(one: ComparedState, other: ComparedState) -> int:
    def leaves(state: ComparedState) -> set[tuple[Leaf, int]]:
        return {(leaf, count) for row, count in state for leaf, _ in row}

    return len(leaves(one) ^ leaves(other)) + len(one ^ other)


def _differences(
    one: ComparedState, other: ComparedState, in_one: str, in_other: str
) -> Iterator[_Difference]:
    surplus = Counter(dict(one))
    surplus.subtract(dict(other))
    only_in_one = sorted(surplus.elements(), key=_sort_key)
    only_in_other = sorted((-surplus).elements(), key=_sort_key)
    more = Counter[str]()
    for row in only_in_one:
        table = _table_of(row)
        similar = [each for each in only_in_other if _table_of(each) == table]
        if not similar:
            more[table] += 1
            continue
        twin = max(similar, key=lambda each: len(each & row))
        only_in_other.remove(twin)
        ours = _by_place(row - twin)
        theirs = _by_place(twin - row)
        for place in sorted({*ours, *theirs}):
            for a, b in zip_longest(
                ours.get(place, ()), theirs.get(place, ()), fillvalue="missing"
            ):
                name = ".".join(filter(None, place)).replace(".[", "[")
                name = "the observed value" if name == OBSERVED else name
                # Two different values can have the same masked description, such as "a text". In
                # that case, write "another" for the second value.
                text = f"{name} is {a} {in_one}, and {'another' if a == b else b} {in_other}"
                yield _Difference(".".join(place[:2]), text)
    more.subtract(map(_table_of, only_in_other))
    for table, count in more.items():
        amount = f"{plural(abs(count), 'row')} {'more' if count > 0 else 'less'}"
        yield _Difference(table, f"{table} has {amount} {in_one} than {in_other}")


def _sort_key(row: ComparedRow) -> list[tuple[Place, list[str]]]:
    return sorted(_by_place(row).items())


def _table_of(row: ComparedRow) -> str:
    leaf, _ = next(iter(row))
    return leaf.place[0]


def _by_place(leaves: ComparedRow) -> dict[Place, list[str]]:
    texts: dict[Place, list[str]] = {}
    for leaf, _ in leaves:
        texts.setdefault(leaf.place, []).append(_shown(leaf.place, leaf.value))
    return {place: sorted(each) for place, each in texts.items()}


def _shown(place: Place, value: Hashable) -> str:
    if isinstance(value, Generated):
        return value.value
    if isinstance(value, RowId):
        return "the id of a row"
    if value is None:
        return "null"
    if names_secret(".".join(place)):
        return "a hidden value"
    if place[0] == OBSERVED:
        return quoted(value, 60)
    return str(value) if isinstance(value, int | float | Decimal) else "a text"
