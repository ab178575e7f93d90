"""Transactions for the messages of `free_inbox`: see `records/inbox_messages.py`.

A message is an internal item of `inbox.py`. So no limit on unread signals holds it back, and it
neither begins a round nor waits for one.

Invariant: a message for an inbox that is already closed writes nothing, and wakes no run.
"""

import re
from typing import Final, NamedTuple

from effactor.programs._signals import INBOX_SIGNAL
from effactor_interpreters.durable.records.damage import readable
from effactor_interpreters.durable.records.events import JournalEvent
from effactor_interpreters.durable.records.inbox_messages import (
    StoredMessage,
    belongs_to,
    unread_messages,
)
from effactor_interpreters.durable.sql import inbox
from effactor_interpreters.durable.sql.inbox import DeliveryOutcome, NewItem
from effactor_interpreters.durable.sql.run_formats import IS_READABLE
from effactor_interpreters.storage.transactions import Transaction, execute

# An encoded call is a list that begins with the secret.
_SECRET_OF_CALL: Final = re.compile(r'\["([^"]+)"')
_READ_CALL: Final = f"""
    SELECT CASE WHEN {IS_READABLE} THEN (
        SELECT substr(body, 1, 100) FROM effactor_events WHERE run = $1 AND n = 0
    ) END FROM effactor_runs WHERE id = $1
"""  # noqa: S608 - of constants
_FIND_MESSAGE: Final = """
    SELECT key, body, detail FROM effactor_events
    WHERE run = $1 AND kind = 'signal' AND detail = $2 ORDER BY n LIMIT 1
"""
_IS_MESSAGE: Final = f"kind = 'signal' AND substr(key, 1, {len(INBOX_SIGNAL)}) = '{INBOX_SIGNAL}'"
_READ_MESSAGES: Final = f"""
    SELECT n, at, kind, key, what, body, detail, reaction FROM effactor_events
    WHERE run = $1 AND n >= $2 AND {_IS_MESSAGE} ORDER BY n
"""  # noqa: S608 - of constants
_READ_REACTIONS: Final = """
    SELECT n, at, reaction FROM effactor_events WHERE run = $1 AND n >= $2
        AND (reaction LIKE '%"received"%' OR reaction LIKE '%"set_aside"%')
"""
_LOCK_UNFINISHED: Final = """
    SELECT program FROM effactor_runs
    WHERE id = $1 AND state IN ('running', 'stuck') AND inbox_count > 0 {FOR_UPDATE}
"""


def deliver(run: str, message: StoredMessage, now: float) -> Transaction[DeliveryOutcome]:
    """Store *message*, unless its inbox is closed."""
    rows = yield from execute(_READ_CALL, run)
    if not rows:
        return DeliveryOutcome(is_stored=False)
    # If the call is damaged or of a later release, we leave the decision to the run.
    secret = _SECRET_OF_CALL.match(str(rows[0][0]))
    if secret is not None and not belongs_to(message.name, secret[1]):
        return DeliveryOutcome(is_stored=False)
    number = yield from inbox.send(NewItem(run, "signal", *message), now)
    return DeliveryOutcome(is_stored=number is not None, number=number)


def find_first(run: str, link: str) -> Transaction[StoredMessage | None]:
    """Return the first message with this *link* in the run's journal, or else in its inbox."""
    # We read the inbox first, so that we cannot miss a message that moves to the journal meanwhile.
    items = yield from inbox.read_messages(run)
    for row in (yield from execute(_FIND_MESSAGE, run, link)):
        return readable(StoredMessage(*row))
    return next((item.as_message() for item in items if item.link == link), None)


def read_from(run: str, number: int) -> Transaction[list[JournalEvent]]:
    """Read the events of messages, from the event *number* on."""
    rows = yield from execute(_READ_MESSAGES, run, number)
    return [readable(JournalEvent(*row)) for row in rows]


class UnreadMessages(NamedTuple):
    """The messages that a run of the workflow *program* has not received."""

    program: str
    messages: list[StoredMessage]


def lock_unread(run: str) -> Transaction[UnreadMessages]:
    """Lock an unfinished run that is about to be terminated, and read its unread messages."""
    programs = yield from execute(_LOCK_UNFINISHED, run)
    if not programs:
        return UnreadMessages("", [])
    events = yield from read_from(run, 0)
    if events:
        rows = yield from execute(_READ_REACTIONS, run, events[0].number)
        events += [JournalEvent(n, at, "step", reaction=reaction) for n, at, reaction in rows]
    pending = [item.as_message() for item in (yield from inbox.read_messages(run))]
    return UnreadMessages(str(programs[0][0]), unread_messages(events, pending))
