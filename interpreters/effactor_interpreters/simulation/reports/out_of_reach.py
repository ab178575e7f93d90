"""Name the timers that no run could fire early, and the `max_delay` that would reach each.

A timer is known by its label, its creator and its length. A length that is drawn at random would
make hundreds of timers out of one. So if a search has drawn random numbers, timers that differ only
a little in their lengths count as one. Such a search never claims to have tried all schedules.
"""

import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from operator import attrgetter
from typing import TYPE_CHECKING, Final, NamedTuple

from effactor_interpreters.fibers.synchronous import SECOND
from effactor_interpreters.fibers.timer_labels import (
    AsyncioTimerLabel,
    SleepLabel,
    TimeoutLabelWithDuration,
)
from effactor_interpreters.simulation.choices.script import unnumbered
from effactor_interpreters.simulation.events.events import short

if TYPE_CHECKING:
    from effactor_interpreters.simulation.scenario.recording import TimerName

_MAX_NAMED: Final = 3

_SIMILAR_LENGTH: Final = 1.25
"""A timer is like the next shorter one if it is at most this many times as long."""


class _Timer(NamedTuple):
    """A timer, with its length and the delay that would fire it, both in nanoseconds."""

    label: str
    source: str
    lasts: int
    delay: int

    @property
    def states_length(self) -> bool:
        return isinstance(self.label, SleepLabel | TimeoutLabelWithDuration)

    def describe(self) -> str:
        is_of_asyncio = isinstance(self.label, AsyncioTimerLabel)
        place = f" in {short(unnumbered(self.source))}" if is_of_asyncio else ""
        length = "" if self.states_length else f" ({self.lasts / SECOND:g} s)"
        return f"{unnumbered(self.label)}{place}{length}"


def timers_out_of_reach(
    needed: Mapping[TimerName, int], max_delay: float, *, has_drawn: bool
) -> dict[str, float]:
    """Map the description of each timer that needs a larger *max_delay* to that delay.

    The delay is in seconds, rounded up to a whole millisecond.

    Args:
        has_drawn: Whether the runs have drawn random numbers.
    """
    timers = [_Timer(*name, delay) for name, delay in needed.items()]
    if has_drawn:
        timers = [min(alike, key=attrgetter("delay")) for alike in _with_similar_lengths(timers)]
    least: dict[str, int] = {}
    for timer in sorted(timers, key=attrgetter("delay")):
        least.setdefault(timer.describe(), timer.delay)
    beyond = {name: delay for name, delay in least.items() if delay / SECOND > max_delay}
    return {name: math.ceil(delay / 1e6) / 1e3 for name, delay in beyond.items()}


def _with_similar_lengths(timers: Iterable[_Timer]) -> Iterator[list[_Timer]]:
    """Group the timers of each label and creator, and split a group at each gap in its lengths."""
    by_origin: defaultdict[tuple[object, str], list[_Timer]] = defaultdict(list)
    for timer in sorted(timers, key=attrgetter("lasts")):
        what = type(timer.label) if timer.states_length else unnumbered(timer.label)
        by_origin[what, unnumbered(timer.source)].append(timer)
    for shortest, *longer in by_origin.values():
        alike = [shortest]
        for timer in longer:
            if timer.lasts > alike[-1].lasts * _SIMILAR_LENGTH:
                yield alike
                alike = []
            alike.append(timer)
        yield alike


def describe_unreachable_timers(out_of_reach: dict[str, float]) -> str:
    """Describe the timers that could not fire, and the smallest `max_delay` that lets one fire."""
    names = sorted(out_of_reach, key=out_of_reach.__getitem__)
    more = f" and {len(names) - _MAX_NAMED} more" if len(names) > _MAX_NAMED else ""
    delay = f"max_delay={out_of_reach[names[0]]:.12g}"
    which = "it" if len(names) == 1 else "the first"
    return f"out of reach: {', '.join(names[:_MAX_NAMED])}{more}; {delay} reaches {which}"
