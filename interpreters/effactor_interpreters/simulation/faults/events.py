"""Faults as events, so that a chooser can take one in place of what would happen next."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from typing_extensions import override

from effactor._quoting import quoted
from effactor_interpreters.simulation.events.events import Event, short

if TYPE_CHECKING:
    from effactor.traces._record import Kind as RecordKind
    from effactor_interpreters.simulation.choices.script import RecordedFault

OUTSIDE_CALLS: Final = {
    "error": "failed",
    "timeout": "timed out",
    "maybe": "ran, and its result timed out",
}
"""What a fault does to a call of `free_call`, in words."""


class FaultEvent(Event):
    """A fault that may happen next.

    Attributes:
        fault: What it is.
        about: The message that it is about, or None.
    """

    __slots__ = ("about", "fault")

    is_fault = True

    def __init__(self, fault: RecordedFault, about: Event | None = None) -> None:
        key = ("fault", fault.kind, fault.target, fault.message, fault.place, fault.at)
        super().__init__(0, 0, (*key, fault.detail), fault.target, fault.target, fault)
        self.fault: RecordedFault = fault
        self.about: Event | None = about

    @property
    @override
    def kind(self) -> RecordKind:
        return "crash" if self.fault.kind == "crash" else "fault"

    @override
    def describe(self) -> str:
        return in_words(self.fault, self.about)


class Spared(Event):
    """The option that no fault happens within a step, and the step goes on."""

    __slots__ = ()

    def __init__(self, fault: RecordedFault) -> None:
        key = ("spared", fault.kind, fault.target, fault.at)
        super().__init__(0, 0, key, fault.target, fault.target, None)

    @property
    @override
    def kind(self) -> RecordKind:
        return "fault"

    @override
    def describe(self) -> str:
        return "no fault happened"


def in_words(fault: RecordedFault, about: Event | None = None) -> str:
    """Say what went wrong.

    Args:
        about: The message that it is about, or None.
    """
    return f"fault: {_said(fault, about)}"


def _said(fault: RecordedFault, about: Any) -> str:
    who = short(fault.target)
    what = "a message" if about is None else _message(about)
    match fault.kind:
        case "crash" | "restart":
            said = f"{who} crashed" if fault.kind == "crash" else f"{who} crashed and restarted"
            if fault.place in {"before effect", "after effect"}:
                said += f" {fault.place.replace('effect', 'step')} {fault.at} of its programs"
            return said
        case "pause":
            return f"{who} paused"
        case "slow":
            return f"{who} became slow"
        case "drop":
            return f"{what} was lost"
        case "duplicate":
            return f"{what} was delivered twice"
        case "delay":
            return f"{what} was delayed"
        case "reorder":
            return f"{what} arrived after the next message"
        case "partition":
            return f"the network was partitioned: {fault.detail}"
        case "clock":
            skew, drift = fault.detail.split(" ")
            wrong = [f"wrong by {float(skew):g} s"] if float(skew) else []
            wrong += [f"too slow by {float(drift):.0%}"] if float(drift) else []
            return f"the clock of {who} was {' and '.join(wrong)}"
        case "mailbox_full":
            return f"the mailbox of {who} was full"
        case "external":
            how = OUTSIDE_CALLS.get(fault.detail, fault.detail)
            return f"call {fault.at} of {fault.target} {how}"
        case "heal":
            return f"healed {fault.detail}"
        case "buggify":
            return f"the site {quoted(fault.target)} was switched on at call {fault.at}"


def _message(about: Any) -> str:
    what = getattr(about, "what", None)
    if what is None:
        return f"the reply of {short(about.source)} to {short(about.target)}"
    return f"{what} from {short(about.source)} to {short(about.target)}"
