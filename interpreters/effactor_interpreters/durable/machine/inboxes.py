"""`JournalInboxes`: opens the inboxes of one journal, and decides which messages enter it.

Invariants:

* Opening an inbox is a random draw. It stores nothing, and we keep nothing for it.
* A message for a closed inbox, and the repetition of a message, never become events.
* Each message that the program has not received at its end or `Again` is a dead letter. It is not
  carried into the next journal.
"""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, final

from effactor.actors._addresses import InboxAddress
from effactor.actors._run_inbox import NOT_OWN_INBOX, OpenInbox, RunInbox, inbox_at
from effactor_interpreters.durable.records.events import JournalEvent
from effactor_interpreters.durable.records.inbox_messages import (
    StoredMessage,
    belongs_to,
    is_for_inbox,
    new_token,
    without_repetitions,
)

if TYPE_CHECKING:
    from effactor_interpreters.durable.machine.environment import Environment
    from effactor_interpreters.durable.machine.requests import Requests


@final
class JournalInboxes:
    """The inboxes that a run has opened since its start or its last `Again`."""

    def __init__(
        self, program: str, run: str, requests: Requests, environment: Environment | None
    ) -> None:
        """Without an *environment*, as for a silent machine, we report no dead letters."""
        self._program = program
        self._run = run
        self._requests = requests
        self._environment = environment
        self._links: set[str] = set()  # of the journal's messages that have a key
        self._has_messages = False

    def open(self, operation: OpenInbox[Any], draw: str) -> RunInbox[Any]:
        address = InboxAddress(self._program, self._run, new_token(self._requests.secret, draw))
        return inbox_at(address, operation.message_type)

    def check_reader(self, name: str) -> None:
        """Raise unless this journal has opened the inbox whose signal is *name*."""
        if not belongs_to(name, self._requests.secret):
            raise RuntimeError(NOT_OWN_INBOX)

    def admits(self, message: StoredMessage) -> bool:
        """Return whether a new *message* must become an event. A late one is a dead letter."""
        if belongs_to(message.name, self._requests.secret):
            return message.link not in self._links
        self._report([message])
        return False

    def remember(self, event: JournalEvent) -> bool:
        """Note the key of the message in *event*. Return False if an earlier event has that key.

        A worker of format 6 stores each repetition as an event.
        """
        self._has_messages = True
        if event.detail in self._links:
            return False
        if event.detail:
            self._links.add(event.detail)
        return True

    def unread(self) -> list[StoredMessage]:
        signals = self._requests.unread_signals()
        return [StoredMessage.of_event(event) for event in signals if is_for_inbox(event.key)]

    def close(self, pending: Sequence[StoredMessage] = ()) -> None:
        """Make dead letters of the unread messages, once the run has ended or returned `Again`.

        *pending* has the messages that were stored too late to become events.
        """
        if self._has_messages or pending:
            self._report([*self.unread(), *without_repetitions(pending, self._links)])

    def _report(self, messages: list[StoredMessage]) -> None:
        if messages and self._environment is not None:
            self._environment.report_undelivered(self._program, self._run, messages)
