"""`UsageBook`: lets a `RunUsage` of pydantic-ai count each response of a durable agent once.

pydantic-ai counts a stored response like a new one, and counts nothing for a tool that is skipped.
The counter may be new, as after a crash, or may have seen the earlier attempt. So each counter has
a book of the *shares* in it: one for each run of a `PydanticAgent`, and one for each tool call in
which other code has used the counter, such as a plain `Agent`.

Invariants:

* A repeated run first takes its old share out of the counter, and then counts its responses anew.
  Subtracting afterwards would be too late, because pydantic-ai checks its limits at each response.
* The checkpoint of a tool call has all shares from inside the call. A repetition that skips the
  call adds those which the counter lacks.
* Concurrent tool calls may book each other's usage, but no usage is booked twice.

Rejected: a private counter for each run or call. Concurrent agents could each spend the whole rest
of a shared budget.

`_usage_attribution` is private to pydantic-ai; `_pydantic_names.py` checks it.
"""

from __future__ import annotations

import weakref
from contextlib import contextmanager
from typing import TYPE_CHECKING, Final, TypeAlias, final

from pydantic import TypeAdapter
from pydantic_ai._usage_attribution import accumulate, record_usage
from pydantic_ai.usage import RunUsage

if TYPE_CHECKING:
    from collections.abc import Generator

    from effactor.programs._step_keys import KeyScope

Shares: TypeAlias = dict[str, RunUsage]
"""The usage of runs and tool calls, by their names in a book."""

SHARES_AS_JSON: Final = TypeAdapter[Shares](Shares)

_REMEMBERED_SHARES: Final = 10_000  # a counter may live as long as its process
_BOOKS: Final[dict[int, UsageBook]] = {}  # by the id of the counter, which has no hash


def book_of(counter: RunUsage) -> UsageBook:
    """Return the book of a counter. It lives as long as the counter does."""
    book = _BOOKS.get(id(counter))
    if book is None:
        weakref.finalize(counter, _BOOKS.pop, id(counter))
    if book is None or book.was_reset():
        book = UsageBook(counter)
        _BOOKS[id(counter)] = book
    return book


@final
class UsageBook:
    """Records which runs and tool calls one counter has counted."""

    def __init__(self, counter: RunUsage) -> None:
        self._counter_ref = weakref.ref(counter)
        self._running: Shares = {}
        self._ended: Shares = {}
        self._sum_of_ended = RunUsage()  # with the shares that are no longer remembered
        self._open_calls: dict[str, Shares] = {}
        self._outside_of_calls = RunUsage()  # what other code has added while no call was open

    @property
    def _counter(self) -> RunUsage:
        counter = self._counter_ref()
        assert counter is not None  # the run that uses this book holds it
        return counter

    def was_reset(self) -> bool:
        """Tell whether the user has set the counter back, so that it lacks the booked shares."""
        return self._unbooked().requests < 0

    @contextmanager
    def counting_run(self, scope: KeyScope) -> Generator[None]:
        """Book the responses and tool calls of a run, in place of those of its earlier attempt."""
        name = _name_of(scope)
        self._take_back(name)
        share = RunUsage()
        self._running[name] = share
        self._add_to_calls_around(scope, {name: share})
        try:
            with accumulate(share):
                yield
        finally:
            record_usage(RunUsage(), share)  # for the run's span, which `accumulate` has hidden
            if self._running.get(name) is share:
                del self._running[name]
                self._book(name, share)

    @contextmanager
    def counting_call(self, scope: KeyScope) -> Generator[Shares]:
        """Collect the shares inside a tool call. They are complete when the block has ended."""
        name = _name_of(scope)
        if not self._open_calls:
            self._outside_of_calls = self._unbooked()
        shares: Shares = {}
        self._open_calls[name] = shares
        try:
            yield shares
        finally:
            if self._open_calls.get(name) is shares:
                del self._open_calls[name]
        own = self._unbooked() - self._outside_of_calls
        if own.has_values():
            shares[name] = own
            self._book(name, own)

    def add_stored(self, scope: KeyScope, shares: Shares) -> None:
        """Count the shares in the checkpoint of a tool call, unless the counter has them."""
        self._add_to_calls_around(scope, shares)
        for name, share in shares.items():
            if name not in self._ended and name not in self._running:
                self._counter.incr(share)
                self._book(name, share)

    def _unbooked(self) -> RunUsage:
        return self._counter - sum(self._running.values(), self._sum_of_ended)

    def _book(self, name: str, share: RunUsage) -> None:
        self._ended[name] = share
        self._sum_of_ended.incr(share)
        if len(self._ended) > _REMEMBERED_SHARES:
            del self._ended[next(iter(self._ended))]

    def _take_back(self, name: str) -> None:
        if name in self._running:  # its attempt was abandoned
            self._book(name, self._running.pop(name))
        share = self._ended.pop(name, None)
        if share is not None:
            self._sum_of_ended -= share
            vars(self._counter).update(vars(self._counter - share))

    def _add_to_calls_around(self, scope: KeyScope, shares: Shares) -> None:
        outer = scope.outer
        while outer is not None:
            self._open_calls.get(_name_of(outer), {}).update(shares)
            outer = outer.outer


def _name_of(scope: KeyScope) -> str:
    records = scope.work.records
    assert records is not None
    # Not the key alone: after a rejected result, the same keys get new responses.
    return records.record_name(scope.key)
