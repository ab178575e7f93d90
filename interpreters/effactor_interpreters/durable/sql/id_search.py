"""Search runs by the beginning of their ids, together with another filter or order.

No index serves both. One index has the runs in the order of the page, but the matches may come
last. Another has all matches together, but they may be nearly all runs. A database cannot know
which is cheaper, because ids often follow the time. So we read a little of both, and then more,
until one of them gives the answer. A search thus costs a small multiple of the cheaper way.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from effactor_interpreters.storage.transactions import execute

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.storage.transactions import Transaction

_FIRST_READ: Final = 64
_GROWTH: Final = 4

# Without an upper bound, Postgres cannot expect a few rows and decide to sort them.
_READ_IDS: Final = "SELECT id FROM effactor_runs WHERE id >= $1 ORDER BY id LIMIT $2"


class Candidate(NamedTuple):
    """A run from the index that has the order of the page, and whether it passes the filters."""

    id: str
    matches: bool


def narrow(
    read_in_order: Callable[[int], Transaction[list[Candidate]]],
    read_unordered: Callable[[int], Transaction[list[str]]],
    page_size: int | None,
) -> Transaction[list[str]]:
    """Return a short list of ids that includes the page. The caller filters and sorts it.

    Both functions take the most rows to read. *read_unordered* reads the other index, whose ids
    include all matches. Without a *page_size*, the page has all matches.
    """
    limit = _FIRST_READ
    while True:
        ids = yield from read_unordered(limit)
        if len(ids) < limit:
            return ids
        candidates = yield from read_in_order(limit)
        matches = [each.id for each in candidates if each.matches][:page_size]
        if len(candidates) < limit or len(matches) == page_size:
            return matches
        limit *= _GROWTH


def ids_with_prefix(prefix: str, limit: int) -> Transaction[list[str]]:
    """Read the first *limit* ids that begin with *prefix*."""
    rows = yield from execute(_READ_IDS, prefix, limit)
    return [run for [run] in rows if str(run).startswith(prefix)]
