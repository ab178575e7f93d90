"""`Script`: the deviations of a run from the default order, and its faults, as tokens have them.

A position counts the choices between events, and not those of faults, so that a script
fits a run that has no faults among its options.
"""

from __future__ import annotations

import re
import zlib
from dataclasses import dataclass, field, replace
from functools import lru_cache
from typing import TYPE_CHECKING, Final, Literal, TypeAlias

if TYPE_CHECKING:
    from effactor.faults._fault import Recorded
    from effactor_interpreters.simulation.events.events import Event

Mode: TypeAlias = Literal["strict", "places", "guided"]
"""How a script is followed: exactly, at its places as far as they exist, or by identity."""

Place: TypeAlias = Literal["step", "before effect", "after effect", "call", "time", "after event"]


IDENTITY_BYTES: Final = 6
NAMES: Final = ((36, 0xFFF), (24, 0xFFF), (16, 0xFF))
"""Where an identity has the hashes of its source, its target and its kind: bits to shift, mask."""
_NUMBERED: Final = re.compile(r"#\w+")
_DIGITS: Final = re.compile(r"\d+")


def identity(event: Event) -> int:
    """Hash what an event is, equally in every process.

    In parts, so that a changed program's events are recognised: numbers shift when something
    is added, and names stay.

    Returns:
        `IDENTITY_BYTES` bytes: who caused it, whom it happens to and what it is, all three
        without numbers; its number among the effects of its cause; and a hash of its whole key.
    """
    key, source, target = event.key, event.source, event.target
    number = key[-1]
    return (
        _hash_of_name(source) << 36
        | (_hash_of_name(target) << 24 if target != source else 0)
        | (_hash_of_text(_what(event)) & 0xFF) << 16
        | (number & 0xFF if isinstance(number, int) else 0) << 8
        | zlib.crc32(repr(key).encode()) & 0xFF
    )


def unnumbered(path: str) -> str:
    """Leave out the numbers that runs and nameless actors get: `/pay#2` is a `/pay`."""
    return _NUMBERED.sub("", path)


def _what(event: Event) -> str:
    kind = event.kind
    if event.key[-1] == "take":
        return "take"  # what it is shows only when it is taken
    if kind == "timer":
        return _DIGITS.sub("", event.subject)
    return f"{kind} {type(event.subject).__name__}" if kind in {"tell", "ask"} else kind


@lru_cache(maxsize=4096)
def _hash_of_name(path: str) -> int:
    return _hash_of_text(unnumbered(path))


@lru_cache(maxsize=4096)
def _hash_of_text(text: str) -> int:
    return zlib.crc32(text.encode()) & 0xFFF


@dataclass(frozen=True, slots=True)
class Deviation:
    """One choice that was not the default.

    Attributes:
        position: Its number among the choices between events, from 0.
        index: The option taken.
        event: Identity of the event that happened.
        default: Identity of the one that would have happened.
        at: Events before it, those included that were no choice.
    """

    position: int
    index: int
    event: int
    default: int
    at: int


@dataclass(frozen=True, slots=True)
class RecordedFault:
    """One fault that happened.

    Attributes:
        kind: What went wrong; or `heal`, for the end of the fault phase.
        target: Path of the actor, or name of the function or site.
        place: What *at* counts.
        at: Number of events before it; or the number of the effect or call; or nanoseconds.
        events: How many events had happened to the target.
        message: Identity of the message it was about; 0 for none.
        detail: What else there is to say.
        lasting: Nanoseconds until it is over; -1 for ever.
        default: Between steps, and if it is about no message: identity of the event that would
            have happened. 0 otherwise.
        planned: Whether it was planned, and not chosen.
    """

    kind: Recorded
    target: str
    place: Place
    at: int
    events: int = 0
    message: int = 0
    detail: str = ""
    lasting: int = -1
    default: int = 0
    planned: bool = field(default=False, compare=False)


@dataclass(frozen=True, slots=True)
class Script:
    """What a run did against the default.

    Attributes:
        deviations: In the order of their positions.
        faults: In the order in which they happened.
    """

    deviations: tuple[Deviation, ...] = ()
    faults: tuple[RecordedFault, ...] = ()

    def without_plan(self) -> Script:
        """Leave out what was planned: it happens anyway where the plan is given."""
        faults = tuple(fault for fault in self.faults if not fault.planned)
        return replace(self, faults=faults)
