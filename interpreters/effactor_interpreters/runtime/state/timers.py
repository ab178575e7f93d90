"""`Timers`: the timers that actors and programs have set to send messages.

A cancelled timer delivers nothing, even if its message is already on its way. That message may be
in a mailbox, in a stash or in a middleware, so we do not search for it. Its envelope carries a
`TimerMessage` instead, which is checked last just before the handler. The flag cannot travel to
another process, so a message that has left this process counts as taken.

The `Terminated` of an actor's own child carries such a flag too, because a restart cancels it.
"""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol, final
from weakref import WeakKeyDictionary, WeakValueDictionary

from effactor.actors._ref import ActorRef
from effactor_interpreters.runtime.state.cell_extras import instance_of

if TYPE_CHECKING:
    from effactor_interpreters.fibers.timer_handle import TimerHandle
    from effactor_interpreters.runtime.state.cell import Cell


class MessageTimer(Protocol):
    """The user's object for a timer."""

    @property
    def ref(self) -> ActorRef[Any]:
        """The receiver of the timer's message."""
        ...


class _SetTimer(NamedTuple):
    owner: Cell | None
    handle: TimerHandle


@dataclass(slots=True)
class _FiredTimer:
    """The state that all messages of one timer share."""

    is_cancelled: bool = False
    waiting: int = 0  # how many of the messages have not been taken


@final
class TimerMessage:
    """Says whether one message of a timer may still be handled."""

    __slots__ = ("_instance", "_is_taken", "_own_actor", "_source", "_timer", "drop_reason")

    def __init__(self, source: object, timer: _FiredTimer, own_actor: Cell | None) -> None:
        """*own_actor* is the receiver if it has set the timer itself, and otherwise None."""
        self.drop_reason: str = "its timer was cancelled"  # for the error, if it is cancelled
        self._source = source  # keeps the timer's name in use while this message waits
        self._timer = timer
        self._own_actor = own_actor
        self._instance = 0 if own_actor is None else instance_of(own_actor)
        self._is_taken = False
        timer.waiting += 1

    @property
    def is_cancelled(self) -> bool:
        """Whether `cancel`, or a restart of the actor that set the timer, has come in time."""
        if self._is_taken:
            return False
        has_restarted = (
            self._own_actor is not None and instance_of(self._own_actor) != self._instance
        )
        return self._timer.is_cancelled or has_restarted

    def is_from(self, timer: object) -> bool:
        return self._source is timer

    def take(self) -> None:
        """Make it too late to cancel, because the handler begins or the message is gone.

        So a handler that cancels its own timer can still be repeated, as by a middleware.
        """
        if not self._is_taken:
            self._is_taken = True
            self._timer.waiting -= 1

    def put_back(self) -> None:
        """Make the message cancellable again, because its handler has stashed it."""
        if self._is_taken:
            self._is_taken = False
            self._timer.waiting += 1


class Timers:
    """The timers of a system that have neither fired nor been cancelled.

    A timer belongs to the actor that set it. A timer set outside of actors belongs to the system.
    """

    def __init__(self) -> None:
        self._handles: dict[object, _SetTimer] = {}
        self.owned: dict[Cell | None, dict[object, None]] = {}  # each owner's timers
        # The keys are weak, because nobody can cancel a timer whose object is gone.
        self._fired: WeakKeyDictionary[object, _FiredTimer] = WeakKeyDictionary()
        # The values are weak, so that a name is forgotten with the last message of its timer.
        self._named: dict[Cell | None, WeakValueDictionary[str, MessageTimer]] = {}

    def __len__(self) -> int:
        return len(self._handles)

    def __contains__(self, timer: object) -> bool:
        return timer in self._handles

    def named(self, owner: Cell | None, name: str) -> MessageTimer | None:
        """Return the timer of *owner* that has this name. It may have fired or been cancelled."""
        return self._named[owner].get(name) if owner in self._named else None

    def set_name(self, owner: Cell | None, name: str, timer: MessageTimer) -> None:
        self._named.setdefault(owner, WeakValueDictionary())[name] = timer

    def add(self, timer: object, owner: Cell | None, handle: TimerHandle) -> None:
        """Register a timer. *timer* is the user's object, and *handle* cancels the real timer."""
        self._handles[timer] = _SetTimer(owner, handle)
        self.owned.setdefault(owner, {})[timer] = None

    def remove(self, timer: object) -> bool:
        """Keep a timer from firing, and return whether it was still pending."""
        entry = self._handles.pop(timer, None)
        if entry is None:
            return False
        entry.handle.cancel()
        timers = self.owned[entry.owner]
        del timers[timer]
        if not timers:
            del self.owned[entry.owner]
        return True

    def new_message(self, timer: object, own_actor: Cell | None) -> TimerMessage:
        """Return the flag for a message that *timer* is about to send."""
        return TimerMessage(timer, self._fired.setdefault(timer, _FiredTimer()), own_actor)

    def cancel_messages(self, timer: object) -> bool:
        """Cancel the messages of *timer* that have not been taken. Return whether there are any."""
        fired = self._fired.pop(timer, None)
        if fired is None:
            return False
        fired.is_cancelled = True
        return fired.waiting > 0

    def end(self, owner: Cell | None) -> None:
        """Keep all timers of *owner* from firing; None means the system."""
        for timer in tuple(self.owned.get(owner, ())):
            self.remove(timer)
        if owner in self._named:
            del self._named[owner]
