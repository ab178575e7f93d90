"""Validate the keys of `sim.answer`, which can only stub functions.

Unlike a dry run, a simulation runs real actors and effect handlers, so messages and effects cannot
be stubbed. Most invalid keys are refused immediately. But a plain class may be either a callable
for `free_call` or a message class. We refuse it when the first message of that class is sent,
unless a program has already called it.
"""

from typing import TYPE_CHECKING, Any, Final

from effactor._internal.quoting import class_of, quoted
from effactor.actors._actor import Actor
from effactor.actors._message import Message
from effactor.actors._ref import ActorRef
from effactor.programs._call import Call
from effactor.programs._effects import Effect, Perform
from effactor.programs._program import Program
from effactor.programs._signals import Signal
from effactor.topics._topic import Subscription, Topic
from effactor_interpreters.fibers.diagnosis.stub_keys import name_of_key, why_never_called

if TYPE_CHECKING:
    from effactor_interpreters.simulation.world.record import RunRecord

_FOR_MESSAGES: Final = "spawn a fake actor that replies, in place of the real one"
_FOR_OPERATIONS: Final = (
    "wrap the program in handle, with the class of the operation, as in handle(Now)(function)"
)
_FOR_SIGNALS: Final = "send a signal with sim.signal(name, value)"


class AnsweredKeys:
    """Validates the keys that one run passes to `sim.answer`.

    Attributes:
        unclear_classes: The keys that are classes. A class is callable, so we accept it until we
            see it used as a message class.
    """

    def __init__(self, record: RunRecord) -> None:
        self.unclear_classes: list[type[Any]] = []
        self._record = record
        self._entries_seen = 0

    def add(self, key: object) -> None:
        """Raise `TypeError` if a key cannot be the function of a `free_call`."""
        why = _why_no_function(key)
        if why is not None:
            raise _refusal(key, why)
        if isinstance(key, type):
            self.unclear_classes.append(key)
            self._entries_seen = len(self._record.entries)

    def check_messages(self) -> None:
        """Raise `TypeError` if a class stubbed with `sim.answer` was used as a message type."""
        entries = self._record.entries[self._entries_seen :]
        self._entries_seen += len(entries)
        for entry in entries:
            subject = entry.subject
            for cls in list(self.unclear_classes):
                if isinstance(subject, Call) and subject.function is cls:
                    self.unclear_classes.remove(cls)
                elif entry.kind in {"ask", "tell"} and cls in class_of(entry.subject).__mro__:
                    raise _refusal(
                        cls, f"is the class of {quoted(entry.subject)}, a message; {_FOR_MESSAGES}"
                    )


def _why_no_function(key: object) -> str | None:
    """Return None if *key* is a function that `sim.answer` can stub.

    Otherwise return an error text that says what *key* is, and what to do instead.
    """
    cls: type[Any] = key if isinstance(key, type) else class_of(key)
    kinds: list[tuple[tuple[type[Any], ...], str]] = [
        ((Message,), f"is a message; {_FOR_MESSAGES}"),
        ((Actor, ActorRef), f"is an actor; {_FOR_MESSAGES}"),
        ((Effect, Perform), "is an effect; wrap the program in handle, or a service in provide"),
        ((Call,), "is a call; give its function, as in sim.answer(fetch, 3)"),
        ((Signal,), f"is a signal; {_FOR_SIGNALS}"),
        ((Program,), f"is an operation or a program; {_FOR_OPERATIONS}"),
        ((Topic, Subscription), "is a topic; publish to it with sim.system.publish"),
    ]
    for classes, what in kinds:
        if issubclass(cls, classes):
            return what
    why = why_never_called(key, for_messages=_FOR_MESSAGES, for_operations=_FOR_OPERATIONS)
    if why is None and not callable(key):
        return f"is not callable; for a message, {_FOR_MESSAGES}; {_FOR_SIGNALS}"
    return why


def _refusal(key: object, why: str) -> TypeError:
    return TypeError(
        "sim.answer: function must be the function that programs call with free_call, but "
        f"{name_of_key(key)} {why}"
    )
