"""`RunInboxes`: the inboxes that one run has opened, outside of durable runs.

A run lasts until its end or its `Again`, and a child run is a run of its own. The innermost `Round`
of a fiber holds these inboxes, or else its root fiber does. Both close them after the run's last
finalizer, which may still receive.

Invariant: we keep nothing for an inbox that has no unread message. So a run can open any number.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Final, final

from effactor.actors._addresses import InboxAddress
from effactor.actors._run_inbox import NOT_OWN_INBOX, RunInbox, inbox_at
from effactor.programs._signals import INBOX_SIGNAL, Signal
from effactor_interpreters.fibers.coordination import Contents, receive_signal, settle
from effactor_interpreters.fibers.scopes import Scope

if TYPE_CHECKING:
    from effactor_interpreters.fibers.fiber import Fiber


@final
class RunInboxes:
    """Opens the inboxes of one run, and keeps their unread messages as signals."""

    def __init__(
        self, contents: Contents, home: str, run: str, number: str, end: Callable[[], None]
    ) -> None:
        """*number* distinguishes the run from all others. The engine calls *end* after the run."""
        self.end: Final = end
        self._contents: Final = contents
        self._home: Final = home
        self._run: Final = run
        self._token_prefix: Final = f"{number}."
        self._opened = 0
        self._with_unread: dict[str, None] = {}  # the names of their signals

    @staticmethod
    def number_in(address: InboxAddress) -> str:
        """Return the number of the run that has opened the inbox at *address*."""
        return address.token.partition(".")[0]

    def open(self, message_type: Any) -> RunInbox[Any]:
        self._opened += 1
        return inbox_at(self._address(f"{self._token_prefix}{self._opened}"), message_type)

    def _address(self, token: str) -> InboxAddress:
        return InboxAddress(self._home, self._run, token)

    def has_opened(self, wait: Signal[Any]) -> bool:
        return wait.name.startswith(INBOX_SIGNAL + self._token_prefix)

    def put(self, address: InboxAddress, message: object) -> None:
        """Hand a message to a waiting `receive`, or keep it for the next one."""
        name = INBOX_SIGNAL + address.token
        queue = self._contents.of(self._contents.signals(name))
        queue.put(message, 0)
        settle(queue)
        self._update_unread(name)

    def receive(self, wait: Signal[Any], fiber: Fiber) -> Any:
        """Take the next message of an inbox, waiting if there is none."""
        message = receive_signal(wait, fiber, on_given_back=self._update_unread)
        self._update_unread(wait.name)
        return message

    def _update_unread(self, name: str) -> None:
        if self._contents.has_signal(name):
            self._with_unread[name] = None
        else:
            self._with_unread.pop(name, None)

    def take_unread(self) -> list[tuple[InboxAddress, object]]:
        """Remove and return the messages that the run has not received."""
        unread: list[tuple[InboxAddress, object]] = []
        for name in self._with_unread:
            address = self._address(name.removeprefix(INBOX_SIGNAL))
            queue = self._contents.of(self._contents.signals(name))
            while queue.items:
                unread.append((address, queue.take().item))
            settle(queue)
        self._with_unread.clear()
        return unread


def holder_of_inboxes(fiber: Fiber) -> Scope | Fiber:
    """Return the object whose attribute `inboxes` is for the run of *fiber*."""
    if fiber.round is not None:
        return fiber.round
    while fiber.parent is not None:
        fiber = fiber.parent
    return fiber


def inboxes_for(wait: Signal[Any], fiber: Fiber) -> RunInboxes:
    """Return the inboxes of the run of *fiber*. Raise unless *wait* is for one of them."""
    inboxes = holder_of_inboxes(fiber).inboxes
    if inboxes is None or not inboxes.has_opened(wait):
        raise RuntimeError(NOT_OWN_INBOX)
    return inboxes
