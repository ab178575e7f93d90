"""Detect bugs that assertions miss: mutated messages, and errors that no caller received.

If a message is mutated after it was sent, timing decides whether its receiver sees the change in
production. Across a network, the receiver would never see it.

In production, an exception after a `tell`, or in a task that is never awaited, is only logged. So a
test could pass although the program is wrong.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Mapping
from datetime import date, time, timedelta
from enum import Enum
from functools import cached_property, lru_cache
from types import FunctionType
from typing import TYPE_CHECKING, Any, Final, NamedTuple
from uuid import UUID

from effactor._internal.fields import brief, names_of
from effactor.actors._errors import Unhandled
from effactor.actors._message import Message
from effactor.actors._ref import ActorRef
from effactor.programs._errors import is_one_of
from effactor_interpreters.fibers.exception_notes import note
from effactor_interpreters.runtime.lifecycle.supervision import strategy_covers_error
from effactor_interpreters.runtime.state.system_messages import SystemMessage
from effactor_interpreters.simulation.choices.conditions import MAX_DELAY
from effactor_interpreters.simulation.errors import MessageChanged

if TYPE_CHECKING:
    from collections.abc import Iterable

    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.simulation.events.events import Key, MessageArrival, SimulatedEvent
    from effactor_interpreters.simulation.world.participants import Participants
    from effactor_interpreters.simulation.world.record import RunRecord

EARLY_TIMEOUT: Final = "TimeoutError (came early)"
"""The label for a tolerated `TimeoutError` that the simulator caused by delaying other events."""


_FIXED: Final = (
    *(type(None), int, float, complex, str, bytes, type, FunctionType),
    *(Enum, date, time, timedelta, UUID, ActorRef, SystemMessage),
)
"""Types whose instances are never changed."""

# Classes for `isinstance` checks. They are annotated as `Any`, because type checkers would
# otherwise narrow the checked value to a container with an unknown item type.
_DICTS: Any = Mapping
_LISTS: Any = (list, tuple, set, frozenset, deque)
_MESSAGES: Any = Message

_DEPTH: Final = 8
"""How deeply we inspect nested containers. We need a limit because a container may contain itself.
"""


class MutableMessages:
    """Keeps snapshots of mutable messages, to detect changes between sending and delivery."""

    def __init__(self) -> None:
        self._sent: dict[Key, Any] = {}

    def keep(self, key: Key, message: Any) -> None:
        """Take a snapshot of a message that is being sent, unless it is immutable."""
        if _can_change(message):
            self._sent[key] = _contents(message)

    def has_changed(self, event: SimulatedEvent) -> bool:
        """Return whether the arriving message has been mutated since it was sent."""
        if not self._sent:
            return False
        before = self._sent.pop(event.key, None)
        return before is not None and before != _contents(event.subject)


@lru_cache(maxsize=1024)
def _is_fixed(cls: type[Any]) -> bool:
    return issubclass(cls, _FIXED)


@lru_cache(maxsize=1024)
def _frozen_field_names(cls: Any) -> tuple[str, ...] | None:
    """Return the field names of a frozen dataclass, or None for any other class.

    We need the undocumented `__dataclass_params__` until there is a public way to ask whether a
    dataclass is frozen:
    https://github.com/python/cpython/blob/v3.11.17/Lib/dataclasses.py
    """
    parameters = getattr(cls, "__dataclass_params__", None)
    return names_of(cls) if parameters is not None and parameters.frozen else None


def _can_change(value: object, depth: int = 0) -> bool:
    """Return whether *value* is mutable, or may contain something mutable."""
    cls: Any = type(value)
    if _is_fixed(cls) or depth > _DEPTH:
        return False
    if cls is tuple:
        parts: Any = value
        return any(_can_change(part, depth + 1) for part in parts)
    names = _frozen_field_names(cls)
    if names is None:
        return True
    for name in names:  # noqa: SIM110 - each message comes here, and `any` takes twice as long
        if _can_change(getattr(value, name, None), depth + 1):
            return True
    return False


def _contents(value: object, depth: int = 0) -> Any:
    """Return a comparable snapshot of the containers and fields in *value*.

    Other objects are compared by identity, because something like a future is allowed to change.
    """
    cls: Any = type(value)
    parts: Any = value
    if _is_fixed(cls):
        return value
    if isinstance(value, bytearray):
        return bytes(value)
    if isinstance(value, _DICTS):
        parts = [part for item in parts.items() for part in item]
    elif not isinstance(value, _LISTS):
        names = names_of(cls)
        if names is not None:
            parts = [getattr(value, name, None) for name in names]
        else:
            parts = _attributes(value) if isinstance(value, _MESSAGES) else None
    if parts is None or depth > _DEPTH:
        # Include the id, so that a custom `__eq__` cannot make different objects compare equal.
        return id(value), value
    return [_contents(part, depth + 1) for part in parts]


def _attributes(message: Any) -> list[Any]:
    """Return the values in a message's `__dict__`, except for cached properties."""
    cls: Any = message.__class__
    values = getattr(message, "__dict__", {})
    return [v for n, v in values.items() if not isinstance(getattr(cls, n, None), cached_property)]


A_CALLBACK: Final = "a callback"
"""The name that reports use as the source of an error that did not come from a task."""


class TaskError(NamedTuple):
    """An error that nobody received, with the name of the task or callback that raised it."""

    who: str
    error: BaseException
    is_thread: bool = False


class UnreceivedErrors:
    """Collects the errors of a run that no caller received.

    Attributes:
        permitted: The exception classes that the test has allowed.
        allowed: Counts the tolerated errors, keyed by class name and the reason for tolerating
            them.
        is_timeout_early: Whether asyncio's latest timeout overtook other pending events.
    """

    def __init__(self, participants: Participants, record: RunRecord, max_delay: float) -> None:
        self.permitted: tuple[type[BaseException], ...] = ()
        self.allowed: dict[str, int] = {}
        self.is_timeout_early: bool = False
        self._participants = participants
        self._record = record
        self._max_delay = max_delay
        self._found: list[tuple[BaseException, str, str]] = []

    def record_handler_error(self, cell: Cell, message: Any, error: BaseException) -> None:
        """Record an exception from a handler whose sender is not waiting for a reply."""
        by = " (supervised)" if strategy_covers_error(cell, message, error) else self._after_fault
        if cell.system.closing:
            # Tolerate errors during shutdown, since the handler may have asked an actor that has
            # already stopped.
            by = " (in a shutdown)"
        advice = (
            f"no sender received this error of {cell.full_path}: catch it in the handler, name it "
            "in the supervisor strategy"
        )
        self._found.append((error, advice, by))

    def record_unhandled(self, target: str, path: str, message: Any) -> None:
        """Record a message sent with `tell` for which the actor has no handler."""
        cell = self._participants.cell_at(path)
        error = Unhandled(target, message, () if cell is None else cell.behavior.names)
        advice = (
            f"{brief(message)} was sent with tell, so no sender received this error: add a handler"
        )
        self._found.append((error, advice, self._after_fault))

    def on_failed_cleanup(self, error: BaseException, *, is_in_shutdown: bool) -> None:
        """Record a `CleanupFailed`.

        It fails the run even after an injected fault, because a cleanup such as a refund must
        survive faults.
        """
        advice = (
            "a cleanup has failed, so the changes that it should undo may remain: retry its "
            "steps, tolerate the error with cleanup.exit()"
        )
        self._found.append((error, advice, " (in a shutdown)" if is_in_shutdown else ""))

    def record_mutation(self, event: MessageArrival) -> None:
        """Record that a message was mutated between sending and delivery."""
        error = MessageChanged(event.target, event.subject, event.source)
        self._found.append((error, "send a copy, or a frozen message", ""))

    @property
    def _after_fault(self) -> str:
        """The text " (after a fault)" if this run has injected a fault, or else "".

        This suffix marks an error as tolerated.
        """
        return " (after a fault)" if self._record.injected else ""

    def tolerates(self, error: BaseException) -> bool:
        """Return whether *error* is only a timeout that the simulator's own delays have caused.

        Tests use `wait_for` and `timeout` to guard against hangs, and a delay can make any short
        timeout expire. We tolerate that, unless the user has raised `max_delay` above the default.
        """
        inner: Any = error
        # Unwrap an exception group with a single member, as raised by a `TaskGroup`.
        while len(getattr(inner, "exceptions", ())) == 1:
            inner = inner.exceptions[0]
        early = self.is_timeout_early and self._max_delay <= MAX_DELAY
        if early and type(inner) is TimeoutError:
            self.allowed[EARLY_TIMEOUT] = 1
            return True
        return False

    def check(self, died: Iterable[TaskError]) -> None:
        """Raise the first error that is not tolerated, with a note on how to allow it.

        *died* adds the unretrieved errors of tasks, threads and callbacks.
        """
        for name, error, is_thread in died:
            advice = f"the task {name} raised this error, and was never awaited: await it"
            if name == A_CALLBACK:
                advice = "only the exception handler of the loop received this error: catch it"
            elif is_thread:
                advice = f"this error has ended {name}, and nobody can receive it: catch it"
            self._found.append((error, advice, self._after_fault))
        for error, advice, by in self._found:
            name = type(error).__name__
            # `allowed` is the label under which we count a tolerated error, or "" if the error is
            # not tolerated. `by` names the supervisor, fault or shutdown that excuses the error, if
            # any.
            allowed = name if is_one_of(error, self.permitted) else by and name + by
            if not allowed:
                note(error, f"{advice}, or allow it with sim.allow({name})")
                raise error
            self.allowed[allowed] = self.allowed.get(allowed, 0) + 1
