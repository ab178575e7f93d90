"""`SignalValues`: what a wait of a durable run makes of a signal, by the type that it declares.

The type is part of the code, and a deployment may change it. So the journal has each decision.

Invariants:

* A signal that was set aside stays set aside, also if it would fit the type of later code.
* A signal that a wait has received is never set aside. If it no longer fits, the run is stuck.
* A value is converted once, and a replay reads the result. Otherwise a changed default, or one such
  as `default_factory=uuid4`, would change what the run has seen.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple, final

from effactor._internal.quoting import quoted
from effactor.programs._signals import Signal
from effactor.topics._errors import Undecodable, Unencodable
from effactor_interpreters.durable.performer import LOG
from effactor_interpreters.fibers.coordination import SET_ASIDE
from effactor_interpreters.fibers.signal_types import fitted

if TYPE_CHECKING:
    from effactor.programs._operation import Operation
    from effactor_interpreters.durable.events import JournalEvent
    from effactor_interpreters.durable.journal_comparison import ReactionRecorder
    from effactor_interpreters.storage.values import Values


class UnusableSignal(Exception):
    """This code can neither deliver a signal nor set it aside. The text says why."""


class _Refusals(NamedTuple):
    """The signals of one name that were set aside."""

    total: int
    last_reason: str


@final
class SignalValues:
    """Decides about the signals of one run."""

    def __init__(self, run: str, recorder: ReactionRecorder, values: Values) -> None:
        self._run = run
        self._recorder = recorder
        self._values = values
        self._refusals: dict[str, _Refusals] = {}  # by the name of the signal

    def value_for(
        self, wait: Operation[Any, Any], position: str, signal: JournalEvent, *, is_quiet: bool
    ) -> object:
        """Return what the wait at a position receives, or `SET_ASIDE`; raise `UnusableSignal`."""
        if not isinstance(wait, Signal):  # the exit of a child, or a permit
            return self._decoded(signal.body)
        stored = self._recorder.stored
        reason = stored.set_aside.get(str(signal.number))
        if reason is not None:
            return self._set_aside(signal, reason)
        was_received = stored.received.get(position) == signal.number
        body = signal.body
        if was_received and position in stored.converted:
            body = stored.converted[position]
        sent = self._decoded(body)
        try:
            value = fitted(wait, sent)
        except ValueError as error:
            reason = str(error)
        else:
            if value is not sent:
                # The program sees the value as a replay will decode it.
                body = self._encoded(wait, value)
                value = self._decoded(body)
            if body != signal.body:
                self._recorder.found.converted[position] = body
            return value
        if was_received:
            raise UnusableSignal(
                f"at event {signal.number} it has received the {wait.describe()}, but now "
                f"{reason}; declare a union with the old type"
            )
        if not is_quiet:
            LOG.error("the run %s has set aside the %s: %s", quoted(self._run), signal.what, reason)
        return self._set_aside(signal, reason)

    def note_on(self, name: str) -> str:
        """Say which signals of a name were set aside, to end the text of a wait; or nothing."""
        refusals = self._refusals.get(name)
        if refusals is None:
            return ""
        return f" ({refusals.total} set aside; the last because {refusals.last_reason})"

    def _set_aside(self, signal: JournalEvent, reason: str) -> object:
        self._recorder.found.set_aside[str(signal.number)] = reason
        earlier = self._refusals.get(signal.key)
        self._refusals[signal.key] = _Refusals(1 if earlier is None else earlier.total + 1, reason)
        return SET_ASIDE

    def _decoded(self, body: str) -> object:
        try:
            return self._values.loads(body)
        except Undecodable as error:
            raise UnusableSignal(str(error)) from None

    def _encoded(self, wait: Signal[Any], value: object) -> str:
        try:
            return self._values.dumps(value)
        except Unencodable as error:
            reason = f"the value of its {wait.describe()} cannot be stored: {error.reason}"
            raise UnusableSignal(reason) from None
