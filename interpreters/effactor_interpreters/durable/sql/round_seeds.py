"""Gives a new round the seed of its first signal, so that a restore of the database charges once.

Each signal for an id with rounds is stored with a seed. If the signal is in a backup, its round has
the same keys after a restore. A signal that is sent after the restore has a new seed, and so its
round cannot get the keys of a round that was lost.

A round needs its seed before it reads a signal. Signals of one name are read in order, so only the
oldest signal of each name can be its first. If several names wait, we prefer those for which the
previous round has waited, and then those that have not begun a round yet. So a signal that nobody
reads does not lend its seed to the rounds of other signals.

Invariant: no two rounds get the same seed. A round may leave its first signal unread, so that
signal counts the rounds that it has begun, in the commit that begins them.

Rejected: deriving the seed from that of the previous round, or from the number of the round. After
a restore, a new signal would get the keys of a lost one, and its provider would ignore it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from effactor_interpreters.durable.records.damage import readable
from effactor_interpreters.durable.records.seeds import seed_of_further_round
from effactor_interpreters.durable.records.signal_seeds import SignalSeed, seed_in, with_seed
from effactor_interpreters.durable.sql import inbox

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from effactor_interpreters.durable.records.events import JournalEvent
    from effactor_interpreters.storage.transactions import Transaction


class PreviousRound(NamedTuple):
    """What the round that has just ended has done with signals, since its last `Again`.

    Attributes:
        unread: The signals in its journal that it has not received.
        awaited: The names of the signals for which it has waited.
        last_read: The last signal that it has received or set aside, if any.
    """

    unread: Sequence[JournalEvent] = ()
    awaited: Collection[str] = ()
    last_read: JournalEvent | None = None


class NextRound(NamedTuple):
    """The seed of a new round, and the signals with which its journal begins."""

    seed: str
    unread: Sequence[JournalEvent]


class _Candidate(NamedTuple):
    """The oldest waiting signal of a name. *number* is that of its event or its inbox item."""

    name: str
    link: str
    number: int
    is_in_inbox: bool


def take_seed(run: str, previous: PreviousRound, spare_seed: str) -> Transaction[NextRound]:
    """Find the seed for a round that begins now. A signal must wait, and the run must be locked.

    *spare_seed* is used if the first signal has no seed, because its row is damaged.
    """
    first = yield from _first_signal(run, previous)
    stored = seed_in(first.link) or SignalSeed(spare_seed)
    seed = stored.seed
    if stored.rounds:
        # Without the signal that was read instead, all rounds that this signal begins after a
        # restore would repeat the keys of the lost rounds, whatever those before them have read.
        read = previous.last_read and seed_in(previous.last_read.detail)
        seed = seed_of_further_round(seed, stored.rounds, read.seed if read else "")
    link = with_seed(first.link, stored._replace(rounds=stored.rounds + 1))
    if first.is_in_inbox:
        yield from inbox.set_link(run, first.number, link)
        return NextRound(seed, previous.unread)
    unread = [
        event._replace(detail=link) if event.number == first.number else event
        for event in previous.unread
    ]
    return NextRound(seed, unread)


def _first_signal(run: str, previous: PreviousRound) -> Transaction[_Candidate]:
    def doubts(candidate: _Candidate) -> tuple[bool, bool]:
        stored = seed_in(candidate.link)
        has_begun_round = stored is not None and stored.rounds > 0
        return candidate.name not in previous.awaited, has_begun_round

    by_name: dict[str, _Candidate] = {}
    for event in previous.unread:
        candidate = _Candidate(event.key, event.detail, event.number, is_in_inbox=False)
        by_name.setdefault(event.key, candidate)
    # With a backlog, the journal usually has the first signal, and we need not read the inbox.
    if all(any(doubts(candidate)) for candidate in by_name.values()):
        oldest = yield from inbox.read_oldest(run)
        for item in sorted(map(readable, oldest.items)):
            candidate = _Candidate(item.key, item.link, item.number, is_in_inbox=True)
            by_name.setdefault(item.key, candidate)
    return min(by_name.values(), key=doubts)
