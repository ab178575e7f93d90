"""Dead letters: messages that no actor handles, with the reason, and who is told of it."""

from __future__ import annotations

import gc
import logging
import sys
from asyncio import CancelledError
from collections import Counter, deque
from dataclasses import dataclass
from types import BuiltinFunctionType, FunctionType, MethodType, ModuleType
from typing import TYPE_CHECKING, Any, Final, final

from typing_extensions import override

from effactor._quoting import class_of, quoted
from effactor.actors._ref import ActorRef
from effactor.errors import AskFailed, HandlerFailed, MessageDropped, Unhandled
from effactor.events import Dropped
from effactor.traces._record import brief
from effactor_interpreters.runtime.state.replies import handler_failed, reject, settle

if TYPE_CHECKING:
    from asyncio import Future

    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.envelope import MessageEnvelope
    from effactor_interpreters.runtime.state.replies import Reply


NOBODY: Final = "the actor has stopped or never existed"
UNHANDLED: Final = "the actor has no handler for them"
UNSTARTED: Final = "the actor failed to restart"
CLOSED: Final = "the system was shut down"
SLOW: Final = "a subscriber of a topic is too slow"
UNDECODABLE: Final = "they could not be decoded"
FAILED: Final = "the handler failed at every attempt"
UNDELIVERED: Final = "they did not reach the mailbox"
UNSTORED: Final = "they could not be stored, or sent to a host"
LATE: Final = "they arrived too late"
"""Why messages are lost that no rule of the user's drops: these are worth a warning."""


@dataclass(frozen=True, slots=True)
class DeadLetter:
    """An unhandled message.

    Attributes:
        message: The message.
        target: Path of the receiver.
        reason: Why the message was not handled, in words.
    """

    message: Any
    target: str
    reason: str

    @override
    def __repr__(self) -> str:
        message = quoted(self.message)
        return f"DeadLetter(message={message}, target={self.target!r}, reason={self.reason!r})"


class DeadLetterRoom:
    """Keeps the dead letters of a system within a number and a size.

    It has a record of its own of their sizes: in a simulation, a look at the letters counts as one.
    """

    def __init__(self, number: int, size: int) -> None:
        """Begin; *size* is in bytes."""
        self._limit = size
        self._taken = 0
        self._sizes: deque[int] = deque(maxlen=number)

    def put(self, letters: deque[DeadLetter], letter: DeadLetter) -> None:
        """Add a letter, and take out the oldest for which no room is left."""
        sizes, size = self._sizes, _size_of(letter.message)
        if len(sizes) == sizes.maxlen:
            self._taken -= sizes[0] if sizes else size
        self._taken += size
        sizes.append(size)
        letters.append(letter)
        if self._taken > self._limit:
            while self._taken > self._limit:
                self._taken -= sizes.popleft()
            while len(letters) > len(sizes):  # their owner may have taken some out
                letters.popleft()


_MANY_PARTS: Final = 1000
_NOT_ITS_OWN: Final = (type, ModuleType, FunctionType, BuiltinFunctionType, MethodType, ActorRef)


def _size_of(message: Any) -> int:
    """Estimate how many bytes a message takes, with up to 1000 objects that it refers to."""
    size, seen, parts = 0, {id(message)}, [message]
    while parts:
        part = parts.pop()
        size += sys.getsizeof(part, 0)
        for each in gc.get_referents(part):
            is_new = id(each) not in seen and len(seen) < _MANY_PARTS
            if is_new and not isinstance(each, _NOT_ITS_OWN):
                seen.add(id(each))
                parts.append(each)
    return size


@final
@dataclass(eq=False, repr=False, slots=True)
class Refusal:
    """What `receive` returns if the message is not handled after all."""

    error: AskFailed  # for its sender; the words are those of a dead letter


def refuse(
    cell: Cell,
    message: Any,
    reply: Reply | None,
    refusal: Refusal,
    envelope: MessageEnvelope | None = None,
    *,
    is_kept: bool = True,
) -> None:
    """Tell the sender that the message was refused, or make a dead letter of it.

    *reply* is None for a tell, whose dead letter goes into `system.dead_letters` if it *is_kept*.
    The envelope is for the listeners of events.
    """
    error = refusal.error
    if envelope is not None:
        emit_dropped(envelope, error)
    if reply is None:
        reason = error.reason if isinstance(error, MessageDropped) else str(error)
        lost = {Unhandled: UNHANDLED, HandlerFailed: UNSTORED}.get(class_of(error), "")
        cell.system.dead_letter(message, cell.full_path, reason or "dropped", lost, is_kept=is_kept)
    elif type(error) is HandlerFailed:
        handler_failed(reply, error.cause)
    else:
        reject(reply, error)


def arrived(envelope: MessageEnvelope, under_way: Future[None]) -> None:
    """Tell the sender whether a message has reached a mailbox outside of this process."""
    error = CancelledError() if under_way.cancelled() else under_way.exception()
    waiting = envelope.tell_waiter if envelope.reply is None else envelope.reply
    if error is None:
        settle(envelope.tell_waiter)
    elif waiting is None:
        cell = envelope.cell
        cell.system.dead_letter(envelope.message, cell.full_path, str(error), UNDELIVERED)
    elif not waiting.done():
        waiting.set_exception(error)


def emit_dropped(envelope: MessageEnvelope, error: BaseException) -> None:
    """Emit an event that a message is not handled, with the reason."""
    system = envelope.cell.system
    if system.traced and Dropped in system.events.wanted:
        system.events.emit(Dropped(envelope, envelope.message, system.loop.time(), error))


_MAX_TARGETS: Final = 100
"""For how many actors lost messages are counted apart."""


@final
class LostMessages:
    """Logs the first lost message of each actor and cause, and counts the others."""

    def __init__(self) -> None:
        self._counts = Counter[tuple[str, str]]()  # by target and cause

    def add(self, log: logging.Logger, dead_letter: DeadLetter, cause: str) -> None:
        """Count a dead letter; *cause* is one of the constants of this module."""
        key = (dead_letter.target, cause)
        if key not in self._counts and len(self._counts) >= _MAX_TARGETS:
            key = ("other actors", cause)
        self._counts[key] += 1
        if self._counts[key] > 1:
            return
        reason = dead_letter.reason
        if cause in {NOBODY, UNSTARTED}:
            reason = f"the actor {reason}"
        text = "%s: unhandled message %s: %s; more unhandled messages are counted, not logged"
        log.warning(text, dead_letter.target, brief(dead_letter.message), reason)

    def log_totals(self, log: logging.Logger) -> None:
        """Say how many messages were lost, now that the system ends."""
        for (target, cause), number in self._counts.items():
            if number > 1:
                log.warning("%s: %d unhandled messages in total (%s)", target, number, cause)
        self._counts.clear()
