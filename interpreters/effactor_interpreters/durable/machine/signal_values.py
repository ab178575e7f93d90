"""`SignalValues`: converts a signal to the type that its wait expects, or sets it aside.

The type is part of the code, and a deployment may change it. So the journal records each decision.

Invariants:

* A signal that was set aside stays set aside, even if later code would accept its type.
* A signal that a wait has received is never set aside. If its type no longer fits, the run is
  stuck.
* A value is converted once, and a replay reads the stored result. Otherwise a changed default, or
  `default_factory=uuid4`, would change a value that the run has already seen.
"""

from typing import TYPE_CHECKING, Any, NamedTuple, final

from effactor._internal.quoting import quoted
from effactor.programs._operation import Operation
from effactor.programs._signals import Signal
from effactor.topics._errors import Undecodable, Unencodable
from effactor_interpreters.durable.performing.performer import LOG
from effactor_interpreters.durable.records.events import JournalEvent
from effactor_interpreters.fibers.coordination import WRONG_SIGNAL_TYPE
from effactor_interpreters.fibers.signal_types import convert_signal_value
from effactor_interpreters.storage.values import Values

if TYPE_CHECKING:
    from effactor_interpreters.durable.machine.journal_comparison import ReactionRecorder


class UnusableSignal(Exception):
    """Raised if a signal cannot be given to the program, and must not be skipped either.

    For example, the run has already received the signal, but new code expects a different type.
    """


class _Refusals(NamedTuple):
    """How many signals of one name were set aside, and the reason for the last of them."""

    total: int
    last_reason: str


@final
class SignalValues:
    """Checks and converts the signal values of one run."""

    def __init__(self, run: str, recorder: ReactionRecorder, values: Values) -> None:
        self._run = run
        self._recorder = recorder
        self._values = values
        # For each signal name, how many signals were set aside because their value did not fit the
        # expected type, and the latest reason.
        self._refusals: dict[str, _Refusals] = {}

    def value_for(
        self, wait: Operation[Any, Any], position: str, signal: JournalEvent, *, is_quiet: bool
    ) -> object:
        """Return the value that *wait* receives, or `WRONG_SIGNAL_TYPE` if *signal* does not fit.

        Raise `UnusableSignal` if the run cannot continue with this signal.
        """
        # An internal signal, with a child's outcome or a permit, has no declared type to check.
        if not isinstance(wait, Signal):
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
            value = convert_signal_value(wait, sent, self._values.renames)
        except ValueError as error:
            reason = str(error)
        else:
            if value is not sent:
                # Encode and decode the converted value, so that the program sees what a replay will
                # see.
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

    def set_aside_note(self, name: str) -> str:
        """Return a suffix such as " (2 set aside; ...)" for the description of a signal wait.

        The suffix is empty if no signal named *name* was set aside.
        """
        refusals = self._refusals.get(name)
        if refusals is None:
            return ""
        return f" ({refusals.total} set aside; the last because {refusals.last_reason})"

    def _set_aside(self, signal: JournalEvent, reason: str) -> object:
        self._recorder.found.set_aside[str(signal.number)] = reason
        earlier = self._refusals.get(signal.key)
        self._refusals[signal.key] = _Refusals(1 if earlier is None else earlier.total + 1, reason)
        return WRONG_SIGNAL_TYPE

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
