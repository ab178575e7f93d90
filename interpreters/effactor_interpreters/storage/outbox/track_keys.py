"""Keeps the row of an outbox track within Postgres's limit for an index entry.

`effactor_channels_by_expiry` has three texts: the sender, the receiver and the need. Each is short
enough alone, but not with the other two. The sender is the key of an actor, and never changes. So
we shorten the receiver, which only names the track, and then the path in the need.

Invariants:

* Texts that fit keep their spelling.
* A track that has entries keeps the spelling of its receiver, even if that would not fit
  uncompressed. Otherwise messages could overtake those of an earlier release, and a timer of that
  release could not be cancelled.

Rejected: another index. Building it would block all writers of the outbox.
"""

import json
from functools import lru_cache
from hashlib import sha256
from typing import Final, NamedTuple

from effactor_interpreters.storage.outbox.needs import Need
from effactor_interpreters.storage.transactions import Transaction, execute

# The most bytes that the result of `shortened` or of `backlog_name` has.
_SHORT: Final = 200
# An index entry has up to 2,704 bytes: https://www.postgresql.org/docs/current/btree.html
# We leave 54 for its header, its time and the need's count of failures, and room for a backlog.
_ROOM: Final = 2704 - 54 - _SHORT
_FIND_RECEIVER: Final = """
    SELECT receiver FROM effactor_outbox WHERE sender = $1 AND receiver IN ($2, $3) LIMIT 1
"""


class TrackTexts(NamedTuple):
    """The columns `receiver` and `needs` of a track and of its entries."""

    receiver: str
    needs: str


def _digest(text: str) -> str:
    return sha256(text.encode(errors="surrogatepass")).hexdigest()


def shortened(text: str) -> str:
    """Return the beginning of a text, which people and the prefix of timers need, and a digest."""
    return f"{text[:30]}\t{_digest(text)}"


def is_shortened(name: str) -> bool:
    """Return whether the name in a need may be the result of `shortened`."""
    return "\t" in name


@lru_cache(maxsize=1024)  # the relay asks several times for each track
def backlog_name(receiver: str) -> str:
    """Return the `Need.backlog_of` for a receiver. For such a name, return the name itself."""
    return receiver if len(json.dumps(receiver)) <= _SHORT else _digest(receiver)


def _fits(*texts: str) -> bool:
    return sum(len(text.encode()) for text in texts) <= _ROOM


def texts_to_store(sender: str, receiver: str, needs: str) -> Transaction[TrackTexts]:
    """Choose the spellings for the track from *sender* to *receiver*, which are keys.

    *needs* is empty if the caller only looks for the track.
    """
    if len(receiver.encode()) > _SHORT:
        short = shortened(receiver)
        if rows := (yield from execute(_FIND_RECEIVER, sender, receiver, short)):
            [[receiver]] = rows
        elif not _fits(sender, receiver, needs):
            receiver = short
    if needs and not _fits(sender, receiver, needs):
        need = Need.of(needs)
        if need.kind in {"actor", "address"}:
            needs = need._replace(name=shortened(need.name)).text
    return TrackTexts(receiver, needs)
