"""Forwards progress log entries from a handler in a host process to its durable step.

Entries are sent as items of the call that delivered the message. They therefore stay in order, and
arrive before the reply.
"""

from typing import TYPE_CHECKING, NamedTuple, final

from effactor._steps.progress import ProgressAttempt, StepProgress
from effactor_interpreters.runtime.persistence.encoding import encoding_of
from effactor_interpreters.runtime.turns.current_task import running_loop

if TYPE_CHECKING:
    from effactor_interpreters.hosts.calls import Answer
    from effactor_interpreters.runtime.state.system import System


class _ForwardedEntry(NamedTuple):
    key: str
    is_first: bool  # whether this is the first entry that the current attempt writes under `key`
    encoded_value: str


@final
class RemoteProgress:
    """Sends a handler's progress entries to the process that sent its message."""

    def __init__(self, answer: Answer) -> None:
        self._answer = answer
        self._system = answer.via.system

    def add_progress(self, value: object, attempt: ProgressAttempt) -> None:
        """Send an entry from any thread, or raise `Unencodable` if the log could not store it."""
        try:
            values = encoding_of(self._system).values
        except TypeError:
            # The codec could not be transferred to this host. Drop the entry rather than fail the
            # agent.
            return
        encoded_value = values.dumps(value)
        if running_loop() is self._system.loop:
            self._send(encoded_value, attempt)
        else:
            self._system.loop.call_soon_threadsafe(self._send, encoded_value, attempt)

    def _send(self, encoded_value: str, attempt: ProgressAttempt) -> None:
        if self._answer.done():
            return
        entry = _ForwardedEntry(attempt.key, not attempt.has_written, encoded_value)
        attempt.has_written = True
        self._answer.via.put_item(self._answer.number, "progress", entry)


@final
class ProgressReceiver:
    """Receives entries from a `RemoteProgress`, and appends them to the step's progress log."""

    def __init__(self, system: System, step: StepProgress) -> None:
        self._system = system
        self._step = step
        self._attempts: dict[str, ProgressAttempt] = {}

    def push(self, entry: _ForwardedEntry) -> None:
        """Append an entry. Errors are logged, because raising would disconnect the whole host."""
        if entry.is_first or entry.key not in self._attempts:
            self._attempts[entry.key] = ProgressAttempt(entry.key)
        try:
            value = encoding_of(self._system).values.loads(entry.encoded_value)
            self._step.add_progress(value, self._attempts[entry.key])
        except Exception as error:
            self._system.log.warning("the progress log skips an entry from a host: %s", error)
