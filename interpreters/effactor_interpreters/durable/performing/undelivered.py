"""Makes dead letters of the messages that were stored for an inbox, but will never be received."""

from collections.abc import Iterable
from typing import TYPE_CHECKING, Final, final

from effactor.actors._addresses import InboxAddress
from effactor.programs._signals import INBOX_SIGNAL
from effactor.topics._errors import Undecodable
from effactor_interpreters.runtime.actors.inboxes import _ENDED
from effactor_interpreters.runtime.state.dead_letters import NO_READER
from effactor_interpreters.runtime.state.system import System

if TYPE_CHECKING:
    from effactor_interpreters.durable.records.inbox_messages import StoredMessage
    from effactor_interpreters.storage.values import Values

_REMEMBERED: Final = 10_000


@final
class ReportedMessages:
    """The latest messages that a worker on Temporal has reported.

    If a signal arrives while a run ends, Temporal discards the last decision, and asks for it
    again. The worker cannot see that, and would report the same messages a second time.
    """

    def __init__(self) -> None:
        self._links: dict[str, None] = {}

    def add_new(self, messages: Iterable[StoredMessage]) -> list[StoredMessage]:
        """Remember the *messages*, and return those that were not reported before."""
        new: list[StoredMessage] = []
        for message in messages:
            if message.link not in self._links:
                self._links[message.link] = None
                new.append(message)
            if len(self._links) > _REMEMBERED:
                del self._links[next(iter(self._links))]
        return new


def report_undelivered(
    system: System, values: Values, program: str, run: str, messages: Iterable[StoredMessage]
) -> None:
    """Report each message for *run* as a dead letter. One that we cannot decode stays encoded."""
    for message in messages:
        address = InboxAddress(program, run, message.name.removeprefix(INBOX_SIGNAL))
        try:
            value = values.loads(message.body)
        except Undecodable:
            value = message.body
        system.dead_letter(value, address.path, _ENDED, NO_READER)
