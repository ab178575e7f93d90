"""The messages for the inboxes of `free_inbox`, as a run stores them.

A message is a signal whose reserved name ends with the token of its inbox. That token begins with a
mark of the run's secret. So the name alone tells whether the inbox belongs to the present journal,
or to an earlier `Again`, round or run of this id, and nobody keeps a list of the open inboxes.

The hash of a message's key is in the signal's link, and so in its event. The run drops a message
whose hash its journal already has.

Rejected: the keys of users' signals. They outlast `Again` and rounds, so on SQL each message would
leave a row behind, and on Temporal it would push out the key of a user's signal.
"""

import re
from collections.abc import Iterable, Sequence
from hashlib import blake2b
from typing import Final, NamedTuple

from effactor.programs._signals import INBOX_SIGNAL
from effactor_interpreters.durable.records.damage import reaction_in
from effactor_interpreters.durable.records.events import JournalEvent, to_json
from effactor_interpreters.durable.records.run_secrets import derived

_KEY_HEADER: Final = "effactor-message"
_KEY_DIGEST_BYTES: Final = 12
_MARK_DIGITS: Final = 8
_DRAW_DIGITS: Final = 16
_TOKEN: Final = re.compile(f"[0-9a-f]{{{_MARK_DIGITS + _DRAW_DIGITS}}}")


class StoredMessage(NamedTuple):
    """A message for an inbox.

    Attributes:
        name: The name of its signal.
        body: Its encoded value.
        link: Equal for the repetitions of one message, and for no others. Empty without a key.
    """

    name: str
    body: str
    link: str

    @classmethod
    def of_event(cls, event: JournalEvent) -> StoredMessage:
        return cls(event.key, event.body, event.detail)

    @classmethod
    def to(cls, token: str, body: str, key: str | None) -> StoredMessage:
        """Make a message for the inbox with this *token*."""
        link = "" if key is None else link_of_key(f"{token} {key}")
        return cls(INBOX_SIGNAL + token, body, link)


def link_of_key(key: str) -> str:
    digest = blake2b(key.encode(errors="surrogatepass"), digest_size=_KEY_DIGEST_BYTES)
    return to_json({_KEY_HEADER: digest.hexdigest()})


def is_for_inbox(name: str) -> bool:
    """Return whether the signal *name* carries the messages for an inbox."""
    return name.startswith(INBOX_SIGNAL)


def new_token(secret: str, draw: str) -> str:
    """Return the token of the inbox that a run opens as its random draw called *draw*."""
    return _mark_of(secret) + derived(secret, draw).hex()[:_DRAW_DIGITS]


def is_token(text: str) -> bool:
    return _TOKEN.fullmatch(text) is not None


def belongs_to(name: str, secret: str) -> bool:
    """Return whether the signal *name* is for an inbox of the journal that has this *secret*."""
    return name.startswith(INBOX_SIGNAL + _mark_of(secret))


def _mark_of(secret: str) -> str:
    return derived(secret, "inboxes").hex()[:_MARK_DIGITS]


def without_repetitions(
    messages: Iterable[StoredMessage], known_links: Iterable[str]
) -> list[StoredMessage]:
    """Leave out each message that repeats an earlier one, or one with any of *known_links*."""
    links = set(known_links)
    new: list[StoredMessage] = []
    for message in messages:
        if not message.link or message.link not in links:
            links.add(message.link)
            new.append(message)
    return new


def unread_messages(
    events: Sequence[JournalEvent], pending: Iterable[StoredMessage]
) -> list[StoredMessage]:
    """List the messages that a run has not received, without replaying it.

    *events* must include those of all messages, and all whose reactions have read a signal.
    *pending* has the messages that are no events yet.
    """
    read: set[str] = set()
    for event in events:
        reaction = reaction_in(event.reaction)
        read.update(map(str, reaction.received.values()), reaction.set_aside)
    stored = [event for event in events if event.kind == "signal" and is_for_inbox(event.key)]
    unread = [StoredMessage.of_event(event) for event in stored if str(event.number) not in read]
    read_links = [event.detail for event in stored if str(event.number) in read]
    return without_repetitions([*unread, *pending], read_links)
