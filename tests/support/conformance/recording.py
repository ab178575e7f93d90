"""Record the events of a running system, to compare it with the simulator.

A recording contains text and no objects, so it can be written to a file in production and read
elsewhere. A system without a recording has no extra cost.
"""

from __future__ import annotations

import json
from dataclasses import asdict, astuple, dataclass
from typing import TYPE_CHECKING, Any, Final, Self

from effactor import ActorSystem, events
from effactor._canonical import canonical
from effactor._quoting import quoted
from effactor_interpreters.runtime.system.actor_system import system_of

if TYPE_CHECKING:
    from effactor_interpreters.runtime.system.event_stream import EventListener

FORMAT: Final = 1

_KINDS: Final[dict[type[events.SystemEvent], str]] = {
    events.Delivered: "delivered",
    events.Replied: "replied",
    events.HandlerRaised: "failed",
    events.Dropped: "dropped",
    events.Started: "started",
    events.SpawnFailed: "spawn failed",
    events.Restarted: "restarted",
    events.Stopped: "stopped",
    events.DeadLettered: "dead letter",
}


@dataclass(frozen=True, slots=True)
class Occurrence:
    """One recorded event of an actor.

    Attributes:
        kind: The kind of event, such as `delivered` or `replied`.
        target: Path of the actor, with the name of its system.
        sender: Path of the actor or program that sent the message; empty if there is none.
        message: The message as text; empty if there is none.
        outcome: The reply as text, or the class of the error.
        at: Time in seconds since the start of the recording.
    """

    kind: str
    target: str
    sender: str = ""
    message: str = ""
    outcome: str = ""
    at: float = 0.0

    def __str__(self) -> str:
        parts = [f"{self.target}: {self.kind}"]
        if self.message:
            parts.append(self.message)
        if self.sender:
            parts.append(f"from {self.sender}")
        if self.outcome:
            parts.append(f"-> {self.outcome}")
        return " ".join(parts)


class LiveRecording:
    """The recorded events of a system. As a context manager, it ends the recording.

    Attributes:
        occurrences: The events, in order.
    """

    def __init__(self, occurrences: list[Occurrence] | None = None) -> None:
        """Begin with what is known already."""
        self.occurrences: list[Occurrence] = list(occurrences or ())
        self._subscription: EventListener | None = None
        self._began = 0.0

    def listen(self, system: ActorSystem) -> None:
        """Record what happens in a system from now on."""
        self._began = system_of(system).loop.time()
        self._subscription = system.events.subscribe(self._heard, *_KINDS)

    def _heard(self, event: Any) -> None:
        kind = _KINDS[type(event)]
        at = event.at - self._began
        error = getattr(event, "error", None)
        outcome = "" if error is None else type(error).__qualname__
        if isinstance(event, events.Replied):
            outcome = canonical(event.reply)
        sender = getattr(event, "sender", None) or ""
        # Now, and not later, because the receiver may change the message.
        has_message = isinstance(event, events.MessageEvent | events.DeadLettered)
        message = canonical(event.message) if has_message else ""
        self.occurrences.append(Occurrence(kind, event.target, sender, message, outcome, at))

    def end(self) -> None:
        """End the recording. A second call does nothing."""
        if self._subscription is not None:
            self._subscription.cancel()

    def __enter__(self) -> Self:
        """Return the recording."""
        return self

    def __exit__(self, *_error: object) -> None:
        """End it."""
        self.end()

    def __len__(self) -> int:
        """Count what happened."""
        return len(self.occurrences)

    def __repr__(self) -> str:
        return f"<LiveRecording of {len(self)} occurrences>"

    def to_json(self) -> str:
        """Return the recording as JSON text, for `from_json`."""
        occurrences = [asdict(occurrence) for occurrence in self.occurrences]
        return json.dumps({"format": FORMAT, "occurrences": occurrences})

    @classmethod
    def from_json(cls, text: str) -> LiveRecording:
        """Read a recording from the text of `to_json`.

        Raises:
            ValueError: If the text is not a recording, or is from a later version of effactor.
        """
        try:
            document = json.loads(text)
            version = document["format"]
            entries = document["occurrences"]
            if version == FORMAT:
                return cls([_occurrence(entry) for entry in entries])
        except (ValueError, TypeError, KeyError, RecursionError) as error:
            msg = f"LiveRecording.from_json: expected the text of to_json, got {quoted(text)}"
            raise ValueError(msg) from error
        raise ValueError(f"LiveRecording.from_json: format {quoted(version)} is not {FORMAT}")


def _occurrence(fields: Any) -> Occurrence:
    occurrence = Occurrence(**fields)
    *texts, at = astuple(occurrence)
    if not isinstance(at, int | float) or not all(isinstance(text, str) for text in texts):
        raise TypeError
    return occurrence


def record(system: ActorSystem) -> LiveRecording:
    """Record the events of a system, to compare it with the simulator by `conform`.

    Start before the first actor is spawned, and end before the system shuts down: `with
    record(system) as recording:`.

    Raises:
        TypeError: If *system* is not an `ActorSystem`.
        RuntimeError: In another thread or event loop than the system's.
    """
    if not isinstance(system, ActorSystem):  # pyright: ignore[reportUnnecessaryIsInstance]
        msg = f"record: system must be an ActorSystem, got {quoted(system)}"
        raise TypeError(msg)
    recording = LiveRecording()
    recording.listen(system)
    return recording
