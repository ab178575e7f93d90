"""Gives the asks of a persistent actor's handler the same ids each time that the handler runs.

An ask leaves before the handler's commit. So if the handler is repeated, only the id keeps a
persistent receiver from applying the ask twice.

Invariants:

* An id follows from the handled message, the receiver, the class of the ask, and the number of such
  asks before it. Each checkpoint counts for itself, because a repetition skips finished ones.
* The attempts of a `retry` that share a key also share the id.
* A receiver stores no reply to such an ask if it has changed and sent nothing. Otherwise a repeated
  handler would read an outdated answer, and might fail for ever.

Rejected: the content of the ask as a part of its id. It may hold the time of day.
"""

from collections import Counter
from collections.abc import Generator
from hashlib import blake2b
from typing import TYPE_CHECKING, Final, final

from effactor._internal.context_managers import contextmanager
from effactor._steps.keys import StepKey
from effactor._steps.scopes import current_scope
from effactor_interpreters.runtime.state.envelope import MessageEnvelope, envelope_of
from effactor_interpreters.runtime.state.held_sends import held_sends

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.system import System

_PREFIX: Final = "effactor-ask-"
_LENGTH: Final = len(_PREFIX) + 32


@final
class AskIds:
    """Numbers the asks of one call of a handler.

    Attributes:
        has_asked: Whether the handler has made an ask, also one with an id from elsewhere.
    """

    def __init__(self, handled: list[str]) -> None:
        self.has_asked: bool = False
        self._handled = handled
        self._counts = Counter[tuple[str, ...]]()
        self._by_key_of_retry: dict[StepKey, str] = {}

    def id_for(self, receiver: str, class_name: str, key_of_retry: StepKey | None) -> str:
        """Return the id of the handler's next ask to the path *receiver*."""
        if key_of_retry in self._by_key_of_retry:
            return self._by_key_of_retry[key_of_retry]
        scope = current_scope.get()
        kind = ("" if scope is None else scope.within, receiver, class_name)
        text = ascii([*self._handled, *kind, self._counts[kind]])
        self._counts[kind] += 1
        ask_id = _PREFIX + blake2b(text.encode(), digest_size=16).hexdigest()
        if key_of_retry is not None:
            self._by_key_of_retry[key_of_retry] = ask_id
        return ask_id


@contextmanager
def numbering_asks(envelope: MessageEnvelope, digest: str) -> Generator[AskIds]:
    """Give ids to the asks that the handler of *envelope* makes within the block.

    *digest* is that of the message. A user may choose an id again for other content, once the actor
    has no reply for it. The receivers must not take the new asks for repetitions.
    """
    system = envelope.cell.system
    content = digest if envelope.is_id_chosen else ""
    ask_ids = AskIds([envelope.cell.ref.path, envelope.id, content])
    envelope.ask_ids = ask_ids
    system.inheritable_state_count += 1  # this turns off the asks without an envelope
    try:
        yield ask_ids
    finally:
        system.inheritable_state_count -= 1


def current_ask_ids(system: System) -> AskIds | None:
    """Return the ids for the asks of the running code, if it belongs to a persistent handler."""
    sends = held_sends(system)
    envelope = None if sends is None else envelope_of(sends.sender)
    return None if envelope is None else envelope.ask_ids


def is_ask_id(key: StepKey) -> bool:
    """Return whether `AskIds` has made this id, perhaps in another process."""
    return isinstance(key, str) and key.startswith(_PREFIX) and len(key) == _LENGTH
