"""Search runs by the beginning of their ids, together with another filter or order.

No index serves both. One index has the runs in the order of the page, but the matches may come
last. Another has all matches together, but they may be nearly all runs. A database cannot know
which is cheaper, because ids often follow the time. So we read a little of both, and then more,
until one of them gives the answer. A search thus costs a small multiple of the cheaper way.
"""

from collections.abc import Callable, Sequence
from typing import Final, NamedTuple

from effactor_interpreters.storage.transactions import Transaction, execute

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
    other_indexes: Sequence[Callable[[int], Transaction[list[str]]]],
    page_size: int | None,
) -> Transaction[list[str]]:
    """Return a short list of ids that includes the page. The caller filters and sorts it.

    Each function takes the most rows to read. Each of *other_indexes* reads the ids that pass one
    of the filters, in any order. Without a *page_size*, the page has all matches.
    """
    limit = _FIRST_READ
    while True:
        for read_ids in other_indexes:
            ids = yield from read_ids(limit)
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


def ids_of(state: str, program: str, limit: int) -> Transaction[list[str]]:
    """Read the ids of *limit* runs of a state and a program. An empty filter matches all runs."""
    of_state = "state = $1" if state else "$1 = ''"
    of_program = "program = $2" if program else "$2 = ''"
    # The order is that of the index which serves these filters.
    order = "program, state, started, id" if program else "state, started, id"
    sql = f"""
        SELECT id FROM effactor_runs WHERE {of_state} AND {of_program} ORDER BY {order} LIMIT $3
    """  # noqa: S608 - the values are parameters
    return [str(run) for [run] in (yield from execute(sql, state, program, limit))]
