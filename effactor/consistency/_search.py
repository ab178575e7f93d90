"""Search for an order of operations that a model allows.

This is Wing and Gong's algorithm ("Testing and Verifying Concurrent Objects", 1993): try each
operation that no other precedes, continue from there, and backtrack if that fails. As in Lowe's
version ("Testing for Linearizability", 2017), the search remembers the configurations that it has
seen, and keeps the records of the operations that are not yet ordered in a doubly linked list.

Three rules leave out branches without losing a verdict:

- An operation that only reads and whose answer fits can be ordered at once: if it fits
  somewhere later, it fits here too, and no other operation notices.
- An operation of unknown outcome need not take effect where it would leave the state as
  it is: it may as well never take effect.
- Of equal operations of unknown outcome, the one that began first goes first.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Final, Literal, NamedTuple

from effactor._quoting import quoted
from effactor.consistency._history import RecordedOperation
from effactor.consistency._model import Model, check_hashable

Verdict = Literal["ok", "violated", "unknown"]

_MAX_DEAD_ENDS: Final = 64


@dataclass(frozen=True, slots=True)
class DeadEnd:
    """A configuration in which an operation has to be next, and cannot be.

    Attributes:
        order: The operations ordered before, in that order.
        state: The model's state after them.
    """

    order: tuple[RecordedOperation, ...]
    state: Hashable


@dataclass(frozen=True, slots=True)
class OrderSearchResult:
    """The result of the search in one part of a history.

    Attributes:
        verdict: `"unknown"` if the search reached its limit.
        order: The operations in an order that the model allows, if there is one.
        configurations: How many were explored: reached by one more operation, whether or
            not its answer fits.
        stuck: The operation without which all earlier records can be explained, and with
            which they cannot; so far, if the search reached its limit.
        dead_ends: The different states in which that operation did not fit.
    """

    verdict: Verdict
    order: tuple[RecordedOperation, ...]
    configurations: int
    stuck: RecordedOperation | None = None
    dead_ends: tuple[DeadEnd, ...] = ()


@dataclass(slots=True)
class _Endpoint:
    """The record of the beginning or the end of an operation.

    Only a completed operation, whose outcome is `"ok"`, has an end. The attributes with a default
    are set for beginnings only.

    Attributes:
        rank: Of a completed operation: how many completed operations began before it.
        end: Of a completed operation: the index of its end.
        is_read: Of a completed operation: whether the model says that it only reads.
        bit: Of an operation of unknown outcome: its bit in `_Configuration.unknown`.
        twin_bit: Of an operation of unknown outcome: the bit of the last equal one before it, or 0.
    """

    operation: RecordedOperation
    time: int
    is_end: bool
    rank: int = 0
    end: int | None = None
    is_read: bool = False
    bit: int = 0
    twin_bit: int = 0


class _Configuration(NamedTuple):
    """Which operations are ordered, and the state after them.

    The completed operations are split into `base` and `mask`, so the size of a configuration
    depends on how many operations overlap, and not on the length of the history.

    Attributes:
        base: All completed operations with a lower rank are ordered.
        mask: Bit n is set if the completed operation with the rank `base + n` is ordered.
        unknown: The bits of the ordered operations of unknown outcome.
    """

    base: int
    mask: int
    unknown: int
    state: Hashable

    def after(self, beginning: _Endpoint, state: Hashable) -> _Configuration:
        """Return the configuration with one more operation, which leads to *state*."""
        if beginning.end is None:
            return _Configuration(self.base, self.mask, self.unknown | beginning.bit, state)
        base = self.base
        mask = self.mask | 1 << (beginning.rank - base)
        while mask & 1:
            mask >>= 1
            base += 1
        return _Configuration(base, mask, self.unknown, state)


@dataclass(slots=True)
class _OrderedOperation:
    """One operation of the order so far, with what is needed to undo it.

    Attributes:
        index: The index of the operation's beginning.
        untried: The other outcomes that the model allows for the operation.
        before: The configuration before the operation.
        previous: The operation that is ordered before it.
    """

    index: int
    untried: Iterator[tuple[Hashable, object]]
    before: _Configuration
    previous: _OrderedOperation | None


class OrderSearch:
    """The search in one part of a history. It can run once.

    Operations with outcome `"ok"` must be in the order, and those with `"info"` may be. Those with
    `"fail"` must have been left out.
    """

    def __init__(self, operations: Sequence[RecordedOperation], model: Model[Any]) -> None:
        self._model = model
        self._endpoints = _endpoints_of(operations, model)
        # The endpoints of the operations that are not yet ordered form a ring of indexes. It has
        # one extra index, the head, which comes before the first endpoint.
        self._head = len(self._endpoints)
        self._next = [*range(1, self._head + 1), 0]
        self._previous = [self._head, *range(self._head)]
        self._completed = sum(1 for endpoint in self._endpoints if endpoint.is_end)
        self._configuration = _Configuration(0, 0, 0, model.initial)
        self._last: _OrderedOperation | None = None
        self._seen: set[_Configuration] = set()
        # For the report: the latest end that the search has reached, and how it got there.
        self._stuck_index = -1
        self._dead_ends: list[tuple[_OrderedOperation | None, Hashable]] = []

    def run(self, limit: int) -> OrderSearchResult:
        """Look for an order that the model allows, in at most *limit* configurations."""
        explored = 0
        index = self._next[self._head]
        outcomes: Iterator[tuple[Hashable, object]] | None = None
        while self._configuration.base < self._completed:
            endpoint = self._endpoints[index]
            if endpoint.is_end:
                # This operation is not ordered, and it precedes all that begin later.
                self._note_dead_end(index)
                result = "dead end"
            elif endpoint.twin_bit and not endpoint.twin_bit & self._configuration.unknown:
                result = "does not fit"
            else:
                if outcomes is None:
                    explored += 1
                    if explored > limit:
                        return self._without_order("unknown", limit)
                    state = self._configuration.state
                    outcomes = iter(self._model.outcomes(state, endpoint.operation.value))
                result = self._try_to_order(index, outcomes)

            outcomes = None
            if result == "ordered":
                index = self._next[self._head]
            elif result == "does not fit":
                index = self._next[index]
            else:
                undone = self._backtrack()
                if undone is None:
                    return self._without_order("violated", explored)
                index = undone.index
                outcomes = undone.untried
        return OrderSearchResult("ok", self._order_up_to(self._last), explored)

    def _try_to_order(
        self, index: int, outcomes: Iterator[tuple[Hashable, object]]
    ) -> Literal["ordered", "does not fit", "dead end"]:
        """Order an operation next, with the first outcome that leads to a new configuration."""
        beginning = self._endpoints[index]
        operation = beginning.operation
        before = self._configuration
        for state, answer in outcomes:
            is_unchanged = state is before.state or state == before.state
            if beginning.end is None:
                if is_unchanged:
                    continue
            elif answer != operation.result:
                continue
            if beginning.is_read and not is_unchanged:
                raise ValueError(
                    f"{self._model!r}: read_only is true for {operation}, which changes "
                    f"the state {quoted(before.state)}; the verdict would be wrong"
                )
            after = before.after(beginning, state)
            try:
                is_new = after not in self._seen
            except TypeError:
                check_hashable(repr(self._model), "a state", state)
                raise
            if is_new:
                self._seen.add(after)
                self._configuration = after
                self._last = _OrderedOperation(index, outcomes, before, self._last)
                self._unlink(index)
                if beginning.end is not None:
                    self._unlink(beginning.end)
                return "ordered"
            if beginning.is_read:
                # No choice is better than a read that fits, and this one has failed before.
                return "dead end"
        return "does not fit"

    def _backtrack(self) -> _OrderedOperation | None:
        """Undo operations up to the last one that was a choice; None if there is no such one."""
        while self._last is not None:
            undone = self._last
            self._last = undone.previous
            self._configuration = undone.before
            beginning = self._endpoints[undone.index]
            if beginning.end is not None:
                self._relink(beginning.end)
            self._relink(undone.index)
            if not beginning.is_read:
                return undone
        return None

    def _unlink(self, index: int) -> None:
        before = self._previous[index]
        behind = self._next[index]
        self._next[before] = behind
        self._previous[behind] = before

    def _relink(self, index: int) -> None:
        """Undo the latest `_unlink`, which has left the endpoint's own links as they were."""
        self._next[self._previous[index]] = index
        self._previous[self._next[index]] = index

    def _note_dead_end(self, index: int) -> None:
        if index > self._stuck_index:
            self._stuck_index = index
            self._dead_ends.clear()
        if index == self._stuck_index and len(self._dead_ends) < _MAX_DEAD_ENDS:
            self._dead_ends.append((self._last, self._configuration.state))

    def _without_order(self, verdict: Verdict, explored: int) -> OrderSearchResult:
        """Report the dead ends. Each state gets the first of the longest orders that lead to it."""
        longest: dict[Hashable, tuple[RecordedOperation, ...]] = {}
        for last, state in self._dead_ends:
            order = self._order_up_to(last)
            if state not in longest or len(order) > len(longest[state]):
                longest[state] = order
        dead_ends = tuple(DeadEnd(order, state) for state, order in longest.items())
        stuck = None
        if self._stuck_index >= 0:
            stuck = self._endpoints[self._stuck_index].operation
        return OrderSearchResult(verdict, (), explored, stuck, dead_ends)

    def _order_up_to(self, last: _OrderedOperation | None) -> tuple[RecordedOperation, ...]:
        backwards: list[RecordedOperation] = []
        while last is not None:
            backwards.append(self._endpoints[last.index].operation)
            last = last.previous
        return tuple(reversed(backwards))


def _endpoints_of(operations: Sequence[RecordedOperation], model: Model[Any]) -> list[_Endpoint]:
    """List the beginnings and ends of operations in order of time."""
    endpoints: list[_Endpoint] = []
    for operation in operations:
        endpoints.append(_Endpoint(operation, operation.begin, is_end=False))
        if operation.outcome == "ok":
            assert operation.end is not None
            endpoints.append(_Endpoint(operation, operation.end, is_end=True))
    # At equal times beginnings come first, so that the operations overlap.
    endpoints.sort(key=lambda endpoint: (endpoint.time, endpoint.is_end))

    completed: dict[int, _Endpoint] = {}  # the beginnings, by the number of the operation
    unknown: list[_Endpoint] = []
    for index, endpoint in enumerate(endpoints):
        operation = endpoint.operation
        if endpoint.is_end:
            completed[operation.number].end = index
        elif operation.outcome == "ok":
            endpoint.rank = len(completed)
            if model.read_only is not None:
                endpoint.is_read = model.read_only(operation.value, operation.result)
            completed[operation.number] = endpoint
        else:
            endpoint.bit = 1 << len(unknown)
            for earlier in reversed(unknown):
                if earlier.operation.value == operation.value:
                    endpoint.twin_bit = earlier.bit
                    break
            unknown.append(endpoint)
    return endpoints
