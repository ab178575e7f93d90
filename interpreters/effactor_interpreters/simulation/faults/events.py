"""Faults as events that a chooser can take, and their random choice.

A partition can part a few actors in few ways, and all are offered. The ways double with each
further actor, so of more actors some ways are drawn: random ones are halves more or less, which is
what Jepsen's tests of clusters cut, too.

Swarm testing: Groce, Zhang, Eide, Chen, Regehr, "Swarm Testing", ISSTA 2012. Each run
draws which kinds of faults it may have, and how likely they are. These random numbers are apart
from those of the schedule, which stays the same as without faults.
"""

from __future__ import annotations

import random
from typing import TYPE_CHECKING, Any, Final

from typing_extensions import override

from effactor._quoting import quoted
from effactor.faults._fault import BOTH_WAYS, ONE_WAY, Kind
from effactor_interpreters.simulation.events.events import Event, Key, short
from effactor_interpreters.simulation.faults.state import Cut

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from effactor.traces._record import Kind as RecordKind
    from effactor_interpreters.simulation.choices.script import Chooser, RecordedFault
    from effactor_interpreters.simulation.footprints.recorder import Footprints


FEW: Final = 4
"""Actors of which all ways are offered."""

_DRAWN: Final = 3


def _drawn(ways: int, seed: str) -> list[int]:
    drawn = random.Random(seed)  # faults are no secrets
    return list(dict.fromkeys(drawn.randrange(1, ways) for _ in range(_DRAWN)))


def splits(
    actors: Sequence[str], messages: Sequence[Event], seed: str
) -> Iterator[tuple[str, tuple[Key, ...]]]:
    """List ways to part actors into two groups. Actors in neither group still reach all."""
    ways = 1 << max(0, len(actors) - 1)  # the last one's side needs no choice
    chosen = list(range(1, ways)) if len(actors) <= FEW else _drawn(ways, seed)
    for way in chosen:
        one = " ".join(path for n, path in enumerate(actors) if way >> n & 1)
        other = " ".join(path for n, path in enumerate(actors) if not way >> n & 1)
        for detail in (
            f"{one} {BOTH_WAYS} {other}",
            f"{one} {ONE_WAY} {other}",
            f"{other} {ONE_WAY} {one}",
        ):
            cut = Cut.read(detail)
            held = tuple(each.key for each in messages if cut.cuts(each.source, each.target))
            if held:
                yield detail, held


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
        return f"fault: {in_words(self.fault, self.about)}"


class Spared(Event):
    """The option that no fault happens within a step, and the step goes on."""

    __slots__ = ()

    _kind = "fault"

    def __init__(self, fault: RecordedFault) -> None:
        key = ("spared", fault.kind, fault.target, fault.at)
        super().__init__(0, 0, key, fault.target, fault.target, None)

    @override
    def describe(self) -> str:
        return "no fault happened"


def in_words(fault: RecordedFault, about: Event | None = None) -> str:
    """Say what went wrong; *about* is the message that it happened to."""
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
        case "reset":
            how = "in the middle of" if fault.detail else "before"
            return f"a connection to {fault.target} was reset {how} packet {fault.at}"
        case "refuse":
            return f"connection {fault.at} to {fault.target} was refused"
        case "heal":
            return f"healed {fault.detail}"
        case "buggify":
            return f"the site {quoted(fault.target)} was switched on at call {fault.at}"


def _message(about: Any) -> str:
    what = getattr(about, "what", None)
    if what is None:
        return f"the reply of {short(about.source)} to {short(about.target)}"
    return f"{what} from {short(about.source)} to {short(about.target)}"


_LIKELIEST: Final = 0.5
_DECADES: Final = 2.5
"""Between the likeliest and the least likely fault: that one comes late in long runs."""
_CALM: Final = 0.125
"""Share of runs without any fault."""


class Swarm:
    """Chooses faults at random, and leaves the rest to another chooser.

    Args:
        seed: Any text; equal texts give equal choices on every platform.
        kinds: The kinds of faults that may happen; at least one.
    """

    def __init__(self, chooser: Chooser, seed: str, kinds: Sequence[Kind]) -> None:
        self._chooser = chooser
        self.uniform: Callable[[], float] = random.Random(seed).random  # faults are no secrets
        draw = self.uniform()
        self._probability = (
            0.0 if draw < _CALM else _LIKELIEST * 10 ** (-_DECADES * self.uniform() ** 2)
        )
        # Without any it would be a calm run, and there are enough of these.
        kept = [kind for kind in kinds if self.uniform() < 0.5]  # noqa: PLR2004 - in or out
        self._kinds: frozenset[str] = frozenset(kept or kinds)
        self._positions = 0
        self.sees_all: bool = getattr(chooser, "sees_all", False)
        self.footprints: Footprints | None = getattr(chooser, "footprints", None)

    def __call__(self, _position: int, options: Sequence[Event]) -> int:
        """Take one: faults come last among the options."""
        regular = len(options)
        while regular and options[regular - 1].is_fault:
            regular -= 1
        if regular < len(options):
            fault = self.fault(options[regular:])  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
            if fault is not None:
                return regular + fault
        if regular == 1 and not self.sees_all:
            return 0
        position = self._positions
        self._positions += regular > 1
        return self._chooser(position, options[:regular])

    def fault(self, faults: Sequence[FaultEvent]) -> int | None:
        """Draw one of *faults*, or none, as is most likely.

        Returns:
            An index, or None.
        """
        if self.uniform() >= self._probability:
            return None
        by_kind: dict[str, list[int]] = {}
        for index, event in enumerate(faults):
            if event.fault.kind in self._kinds:
                by_kind.setdefault(event.fault.kind, []).append(index)
        if not by_kind:
            return None
        # By kind first: there are many partitions, and other kinds would be rare beside them.
        kinds = list(by_kind)
        among = by_kind[kinds[int(self.uniform() * len(kinds))]]
        return among[int(self.uniform() * len(among))]
