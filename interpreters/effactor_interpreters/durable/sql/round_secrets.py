"""Gives a new round the secret of the oldest waiting signal, so that a restore charges once.

Each signal for an id with rounds is stored with a secret. If the signal is in a backup, its round
has the same keys after a restore. A signal that is sent after the restore has a new secret, and so
its round cannot get the keys of a round that was lost.

A round needs its secret before it reads a signal. Signals of one name are read in order, so if one
name waits, the oldest signal is the one that the round reads. If several names wait, we cannot know
that, and promise nothing.

Invariant: no two rounds get the same secret. A round may leave the oldest signal unread, so that
signal counts the rounds that it has begun, in the commit that begins them. An owner that has loaded
the signal from the inbox must update its copy, which it will later write to the journal. The
secrets of its further rounds also follow from the signals around it. So a signal that nobody reads
does not give all new signals the keys of lost ones.

Rejected:

* Deriving the secret from that of the previous round, or from the number of the round. After a
  restore, a new signal would get the keys of a lost one, and its provider would ignore it.
* Guessing the signal from the names for which the previous round has waited. A wrong guess has the
  same result.
"""

from collections.abc import Sequence
from typing import NamedTuple

from effactor_interpreters.durable.records.damage import readable
from effactor_interpreters.durable.records.events import JournalEvent
from effactor_interpreters.durable.records.run_secrets import secret_of_further_round
from effactor_interpreters.durable.records.signal_secrets import (
    SignalSecret,
    secret_in,
    with_secret,
)
from effactor_interpreters.durable.sql import inbox
from effactor_interpreters.durable.sql.inbox import InboxItem, NewItem
from effactor_interpreters.storage.transactions import Transaction


class PreviousRound(NamedTuple):
    """What the round that has just ended has done with signals, since its last `Again`.

    Attributes:
        unread: The signals in its journal that it has not received.
        last_read: The last signal that it has received or set aside, if any.
    """

    unread: Sequence[JournalEvent] = ()
    last_read: JournalEvent | None = None


class NextRound(NamedTuple):
    """What a new round begins with.

    Attributes:
        unread: The signals with which its journal begins.
        changed_item: Its first signal as it is stored now, if that is still in the inbox.
    """

    secret: str
    unread: Sequence[JournalEvent]
    changed_item: InboxItem | None = None


type _Signal = JournalEvent | InboxItem


def first_item(signal: NewItem, now: float) -> InboxItem:
    """Return the inbox item for a signal that gives its secret to the first round of an id."""
    item = signal.numbered(1, now, has_rounds=False)
    return item._replace(link=with_secret(item.link, SignalSecret(signal.secret, rounds=1)))


def take_secret(
    run: str, previous: PreviousRound, spare_secret: str
) -> Transaction[NextRound | None]:
    """Find the secret for a round that begins now, or return None if no signal waits.

    The run must be locked. *spare_secret* is used if the secret of the first signal is damaged.
    """
    oldest = yield from _oldest_of_each_name(run, previous)
    if not oldest:
        return None
    first, *others = oldest
    stored = secret_in(_link_of(first)) or SignalSecret(spare_secret)
    secret = stored.secret
    if stored.rounds:
        read = previous.last_read and secret_in(previous.last_read.detail)
        around = [read, *(secret_in(_link_of(each)) for each in others)]
        secret = secret_of_further_round(
            secret, stored.rounds, [each.secret for each in around if each]
        )
    link = with_secret(_link_of(first), stored._replace(rounds=stored.rounds + 1))
    if isinstance(first, inbox.InboxItem):
        yield from inbox.set_link(run, first.number, link)
        return NextRound(secret, previous.unread, first._replace(link=link))
    unread = [each._replace(detail=link) if each is first else each for each in previous.unread]
    return NextRound(secret, unread)


def _oldest_of_each_name(run: str, previous: PreviousRound) -> Transaction[list[_Signal]]:
    """List the oldest waiting signal of each name, in the order of their arrival."""
    waiting: Sequence[_Signal] = previous.unread
    # With a backlog, the journal has the oldest signals, and we need not read the inbox.
    if not waiting:
        in_inbox = yield from inbox.read_oldest_signals(run)
        waiting = sorted(map(readable, in_inbox.items))
    oldest_by_name: dict[str, _Signal] = {}
    for signal in waiting:
        oldest_by_name.setdefault(signal.key, signal)
    return list(oldest_by_name.values())


def _link_of(signal: _Signal) -> str:
    return signal.link if isinstance(signal, inbox.InboxItem) else signal.detail
