"""`UsageBook`: makes pydantic-ai's `RunUsage` counter count each response once, despite replays.

pydantic-ai counts a replayed response as if it were new, and counts nothing for a tool whose result
is replayed. The counter may be fresh, as after a crash, or may already include the earlier attempt.
So for each counter we keep a book of the *shares* that it includes. A share is the usage of one
`PydanticAgent` run, or of one tool call in which other code, such as a plain `Agent`, used the
counter.

Invariants:

* A repeated run first subtracts its old share from the counter, and then counts its responses anew.
  Subtracting afterwards would be too late, because pydantic-ai checks its limits at each response.
* A tool call's checkpoint stores all shares from inside the call. When the call is replayed, any
  of these shares that the counter lacks are added to it.
* Usage may be attributed to the wrong one of two concurrent tool calls, but is never counted twice.

Rejected: a separate counter for each run or call. Concurrent agents could then each spend all that
remains of a shared budget.

`_usage_attribution` is private to pydantic-ai; `_pydantic_names.py` checks it.
"""

import weakref
from collections.abc import Generator
from typing import Final, TypeAlias, final

from pydantic import TypeAdapter
from pydantic_ai._usage_attribution import accumulate, record_usage
from pydantic_ai.usage import RunUsage

from effactor._internal.context_managers import contextmanager
from effactor._steps.scopes import KeyScope

Shares: TypeAlias = dict[str, RunUsage]  # noqa: UP040
"""Maps the name of an agent run or tool call to the usage that it caused."""

SHARES_AS_JSON: Final = TypeAdapter[Shares](Shares)

# How many finished agent runs and tool calls a `UsageBook` remembers. We need a limit, because the
# user may keep one `RunUsage` counter for the life of the process.
_REMEMBERED_SHARES: Final = 10_000
_BOOKS: Final[dict[int, UsageBook]] = {}  # keyed by `id(counter)`: `RunUsage` is unhashable


def book_of(counter: RunUsage) -> UsageBook:
    """Return the counter's `UsageBook`, creating it if needed. It lives as long as the counter."""
    book = _BOOKS.get(id(counter))
    if book is None:
        weakref.finalize(counter, _BOOKS.pop, id(counter))
    if book is None or book.was_reset():
        book = UsageBook(counter)
        _BOOKS[id(counter)] = book
    return book


@final
class UsageBook:
    """Records which agent runs and tool calls are already included in one `RunUsage` counter."""

    def __init__(self, counter: RunUsage) -> None:
        self._counter_ref = weakref.ref(counter)
        self._running: Shares = {}
        self._ended: Shares = {}
        # The total usage of all finished agent runs and tool calls, including the old ones that we
        # have dropped from `_ended` to save memory.
        self._sum_of_ended = RunUsage()
        self._open_calls: dict[str, Shares] = {}
        # Usage that code other than `PydanticAgent`, such as a plain pydantic-ai `Agent`, added to
        # the counter while no tool call was running.
        self._outside_of_calls = RunUsage()

    @property
    def _counter(self) -> RunUsage:
        counter = self._counter_ref()
        assert counter is not None  # the agent run that calls us keeps the counter alive
        return counter

    def was_reset(self) -> bool:
        """Return whether the user has reset the counter, so it holds less than we recorded."""
        return self._unbooked().requests < 0

    @contextmanager
    def counting_run(self, scope: KeyScope) -> Generator[None]:
        """Record the usage of the agent run in this block, replacing any earlier attempt's."""
        name = _name_of(scope)
        self._subtract_share(name)
        share = RunUsage()
        self._running[name] = share
        self._add_to_calls_around(scope, {name: share})
        try:
            with accumulate(share):
                yield
        finally:
            # pydantic-ai normally adds the usage to the run's telemetry span, but `accumulate` has
            # redirected it to `share`. Add the usage to the span now, so that telemetry stays
            # complete.
            record_usage(RunUsage(), share)
            if self._running.get(name) is share:
                del self._running[name]
                self._book(name, share)

    @contextmanager
    def counting_call(self, scope: KeyScope) -> Generator[Shares]:
        """Collect the usage caused inside a tool call.

        The yielded dict is complete once the block has exited.
        """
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
        """Add the usage stored in a tool call's checkpoint, unless it was already counted."""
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

    def _subtract_share(self, name: str) -> None:
        if name in self._running:  # an earlier attempt of this run was abandoned midway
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
    # Suppose that a workflow rejects a step's result and retries the step. The retry has the same
    # `scope.key`, but it calls the model again, and those tokens must be counted too. `record_name`
    # gives that retry a different name.
    return records.record_name(scope.key)
