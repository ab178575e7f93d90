"""The inbox of a run: signals and cancellations that are not among its events yet.

An item has the time at which it was stored. The owner feeds the items to the program in the order
of time with its due timers, and deletes them in the commit that stores their events. So a signal
wins against a timeout exactly if it was stored before that was due, however late the run resumes.

A program holds only `UNREAD_LIMIT` unread signals of each name, and the others stay in the inbox.
`Again` copies the unread ones, so without a limit each signal of a backlog would cost as much as
the whole backlog.

Invariant: the items of a run are numbered in the order of their commits, without gaps.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Final, Literal, NamedTuple, cast, final

from effactor.programs._signals import RESERVED_PREFIX, is_reserved
from effactor_interpreters.durable.damage import LARGEST_COUNT, readable
from effactor_interpreters.storage.transactions import as_key, execute, execute_many

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from effactor_interpreters.durable.events import JournalEvent
    from effactor_interpreters.storage.transactions import Transaction

InboxKind = Literal["signal", "cancel"]

UNREAD_LIMIT: Final = 16
DAMAGED_ITEM: Final = "an item of its inbox is damaged; restore the row, or terminate the run"
IS_USER_SIGNAL: Final = f"kind = 'signal' AND substr(key, 1, 1) <> '{RESERVED_PREFIX}'"
"""The SQL condition that an item is a signal, and neither the exit of a child nor a permit."""
_PAGE: Final = 1000  # items

# Forgetting refusals and crashes lets an operator retry a run that is stuck, by any signal. The
# exit of a child or a permit says nothing about a repair, so it keeps the crashes ($3). So does a
# signal to a round, whose senders would otherwise keep a round alive that kills its workers.
_KEEPS_CRASHES: Final = "$3 OR $4 = 'signal' AND next_round IS NOT NULL"
# rounds.py explains `next_round`.
# A damaged count is taken from the items, or a child could never send its exit, and so never end.
_COUNT_ITEM: Final = f"""
    UPDATE effactor_runs SET refused_by = '',
        inbox_count = 1 + CASE WHEN inbox_count BETWEEN 0 AND {LARGEST_COUNT} THEN inbox_count
            ELSE (SELECT coalesce(max(n), 0) FROM effactor_inbox WHERE run = $1) END,
        crashes = CASE WHEN {_KEEPS_CRASHES} THEN crashes ELSE 0 END,
        strikes = CASE WHEN {_KEEPS_CRASHES} THEN strikes ELSE 0 END,
        next_round = CASE WHEN $4 = 'cancel' AND next_round IS NOT NULL THEN 'no'
            WHEN NOT $3 AND next_round = 'if_read' THEN 'yes' ELSE next_round END,
        wake = CASE WHEN owner IS NOT NULL THEN wake
            WHEN wake < {{AT_MOST_NOW $2}} THEN wake ELSE {{AT_MOST_NOW $2}} END
    WHERE id = $1 AND state IN ('running', 'stuck')
    RETURNING id, inbox_count
"""  # noqa: S608 - of constants
_INSERT_ITEM: Final = """
    INSERT INTO effactor_inbox (run, n, at, kind, key, body) VALUES ($1, $2, $3, $4, $5, $6)
"""
# The link of an item is a row of its own, with the negative number of the item.
_READ_ITEMS: Final = """
    SELECT item.n, item.at, item.kind, item.key, item.body, coalesce(link.body, '')
    FROM effactor_inbox AS item
    LEFT JOIN effactor_inbox AS link ON link.run = item.run AND link.n = -item.n
    WHERE item.run = $1 AND item.n > $2 ORDER BY item.n LIMIT $3
"""
# After a rollback to code that leaves links behind, a pruned run of this id may have left one.
_INSERT_LINK: Final = f"{_INSERT_ITEM} ON CONFLICT (run, n) DO UPDATE SET body = excluded.body"


class UnknownRun(LookupError):
    """No run has this id."""


class InboxItem(NamedTuple):
    """A signal or a cancellation.

    Attributes:
        number: It grows with each item of the run, from 1.
        at: When it was stored, in seconds since 1970.
        kind: Which of the two it is.
        key: The name of a signal.
        body: Its encoded value.
        link: To the span that has sent it, as `traces` stores one; or empty.
    """

    number: int
    at: float
    kind: InboxKind
    key: str
    body: str
    link: str


class NewItem(NamedTuple):
    """An item that is to be sent to a *run*."""

    run: str
    kind: InboxKind
    key: str = ""
    body: str = ""
    link: str = ""

    def numbered(self, number: int, now: float) -> InboxItem:
        """Return the item as the inbox stores it."""
        return InboxItem(number, now, self.kind, self.key, self.body, self.link)


class StoredItem(NamedTuple):
    """The number of a new item of a run, of which its owner should learn after the commit."""

    run: str
    number: int


def send(item: NewItem, now: float) -> Transaction[int | None]:
    """Put an item into the inbox, and return its number; None unless the run is unfinished."""
    arrivals = yield from send_all([item], now)
    return arrivals[0].number if arrivals else None


def send_all(items: Iterable[NewItem], now: float) -> Transaction[list[StoredItem]]:
    """Send items to those of their runs that are unfinished.

    The runs are locked in the order of their ids, so two senders do not wait for each other.
    """
    by_run: dict[str, deque[NewItem]] = {}
    counts: list[tuple[object, ...]] = []
    for item in sorted(items, key=lambda item: item.run):
        by_run.setdefault(item.run, deque()).append(item)
        counts.append((item.run, now, is_reserved(item.key), item.kind))
    arrivals = [StoredItem(*row) for row in (yield from execute_many(_COUNT_ITEM, counts))]
    yield from _insert_all([(run, by_run[run].popleft().numbered(n, now)) for run, n in arrivals])
    return arrivals


def insert(run: str, items: Iterable[InboxItem]) -> Transaction[None]:
    """Store items that the `inbox_count` of their run includes already."""
    yield from _insert_all([(run, item) for item in items])


def _insert_all(items_with_runs: Iterable[tuple[str, InboxItem]]) -> Transaction[None]:
    rows: list[tuple[object, ...]] = []
    links: list[tuple[object, ...]] = []
    for run, item in items_with_runs:
        rows.append((run, item.number, item.at, item.kind, item.key, item.body))
        if item.link:
            links.append((run, -item.number, item.at, "link", "", item.link))
    yield from execute_many(_INSERT_ITEM, rows)
    yield from execute_many(_INSERT_LINK, links)


def lock_run(run: str) -> Transaction[str]:
    """Return the state of a run, and keep others from changing the run until the commit."""
    rows = yield from execute("SELECT state FROM effactor_runs WHERE id = $1 {FOR_UPDATE}", run)
    if not rows:
        raise UnknownRun(run)
    state: str = rows[0][0]
    return state


class DeliveryOutcome(NamedTuple):
    """What has come of `deliver`.

    Attributes:
        is_stored: Whether the run has got the item, now or by an earlier one with the same key.
        number: That of the new item; None if there is none.
        has_begun_round: Whether a round has begun with the item, and now needs a claim.
    """

    is_stored: bool
    number: int | None = None
    has_begun_round: bool = False


def deliver(item: NewItem, key: str | None, now: float) -> Transaction[DeliveryOutcome]:
    """Send a user's item. With a *key* it counts once, also if it comes again after the end."""
    run = item.run
    if key is not None:
        yield from lock_run(run)
        if (yield from has_key(run, key)):
            return DeliveryOutcome(is_stored=True)
    number = yield from send(item, now)
    if number is None:
        yield from lock_run(run)  # which raises for an unknown run
        return DeliveryOutcome(is_stored=False)
    if key is not None:
        yield from add_key(item, number, key, now)
    return DeliveryOutcome(is_stored=True, number=number)


def has_key(run: str, key: str) -> Transaction[bool]:
    """Tell whether a run has had a signal with this key."""
    sql = "SELECT 1 FROM effactor_signal_keys WHERE run = $1 AND key = $2"
    return bool((yield from execute(sql, run, as_key(key))))


def add_key(signal: NewItem, number: int, key: str, now: float) -> Transaction[bool]:
    """Store the key of a signal; return False if the run has had that key before."""
    sql = """
        INSERT INTO effactor_signal_keys (run, key, name, n, at) VALUES ($1, $2, $3, $4, $5)
        ON CONFLICT DO NOTHING RETURNING 1
    """
    return bool((yield from execute(sql, signal.run, as_key(key), signal.key, number, now)))


def delete(run: str, numbers: list[int]) -> Transaction[None]:
    """Delete the items that have become events."""
    if numbers:
        # The link of an item has its negative number.
        with_links = [*numbers, *(-number for number in numbers)]
        sql = "DELETE FROM effactor_inbox WHERE run = $1 AND n {IN $2}"
        yield from execute(sql, run, with_links)


def put_back(run: str, unread: Sequence[JournalEvent]) -> Transaction[None]:
    """Return unread signals and cancellations to the front of the inbox, for the next owner.

    They get the numbers from 1 on, so the run must lose its present owner in the same commit.
    """
    if not unread:
        return
    items = [
        InboxItem(0, event.at, cast("InboxKind", event.kind), event.key, event.body, event.detail)
        for event in unread
    ]
    sql = "SELECT 1 FROM effactor_inbox WHERE run = $1 AND n BETWEEN 1 AND $2 LIMIT 1"
    if (yield from execute(sql, run, len(items))):
        # Signals of several names have left gaps, and too few of those are at the front.
        items += map(readable, (yield from read_items(run)))
        yield from execute("DELETE FROM effactor_inbox WHERE run = $1", run)
    yield from insert(run, [item._replace(number=n) for n, item in enumerate(items, 1)])


def has_items(run: str) -> Transaction[bool]:
    """Tell whether anything waits in the inbox of a run."""
    sql = "SELECT 1 FROM effactor_inbox WHERE run = $1 AND n > 0 LIMIT 1"
    return bool((yield from execute(sql, run)))


def has_cancellation(run: str) -> Transaction[bool]:
    """Tell whether a cancellation waits in the inbox of a run."""
    sql = "SELECT 1 FROM effactor_inbox WHERE run = $1 AND kind = 'cancel' LIMIT 1"
    return bool((yield from execute(sql, run)))


def read_items(run: str, after: int = 0) -> Transaction[list[InboxItem]]:
    """Read the items that follow the one of this number, the oldest first."""
    items: list[InboxItem] = []
    while True:
        rows = yield from execute(_READ_ITEMS, run, items[-1].number if items else after, _PAGE)
        items += [InboxItem(*row) for row in rows]
        if len(rows) < _PAGE:
            return items


@final
class Backlog:
    """The items that the owner of a run has read, and not yet fed to the program.

    Attributes:
        read_count: The number of the latest item that was read.
    """

    def __init__(self) -> None:
        self.read_count: int = 0
        self._new: deque[InboxItem] = deque()
        self._held: dict[str, deque[InboxItem]] = {}  # signals over the limit, by their name

    def __len__(self) -> int:
        return len(self._new) + sum(map(len, self._held.values()))

    def add(self, items: Iterable[InboxItem]) -> None:
        """Take the items that follow those that were read before."""
        for item in items:
            self._new.append(item)
            self.read_count = item.number

    def keep_only_user_signals(self) -> None:
        """Forget the items that were meant for a round that has ended, such as its cancellation."""
        self._new = deque(
            item for item in self._new if item.kind == "signal" and not is_reserved(item.key)
        )

    def first(self, count_unread: Callable[[str], int]) -> InboxItem | None:
        """Return the oldest item for which the program has room, or None."""
        # Held signals are older than all new items. `min` compares their numbers.
        held = [items[0] for name, items in self._held.items() if count_unread(name) < UNREAD_LIMIT]
        if held:
            return min(held)
        while self._new:
            item = self._new[0]
            if item.kind != "signal" or count_unread(item.key) < UNREAD_LIMIT:
                return item
            self._held.setdefault(item.key, deque()).append(self._new.popleft())
        return None

    def remove(self, item: InboxItem) -> None:
        """Remove the item that `first` has returned."""
        if self._new and self._new[0] is item:
            self._new.popleft()
            return
        self._held[item.key].popleft()
        if not self._held[item.key]:
            del self._held[item.key]
