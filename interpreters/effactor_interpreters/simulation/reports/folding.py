"""Fold repeated events of a diagram, such as heartbeats, into one remark.

A round is a group of successive records that comes again at once.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from effactor.traces._wording import brief

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from effactor.traces._record import TraceRecord

_LONGEST: Final = 32
"""Records in a round, at most."""

_FEWEST: Final = 3
"""Fewest equal rounds that are folded: two may be the race itself."""

_FEWEST_ALIKE: Final = 10
"""Fewest rounds that are folded if their values differ."""

_MANY: Final = 60
"""From more records than this on, rounds are folded although their values differ."""


@dataclass(frozen=True, slots=True)
class Again:
    """How often a round came again.

    Attributes:
        length: How many records it has.
        times: How many times it came again.
        is_equal: Whether with the same values.
    """

    length: int
    times: int
    is_equal: bool

    @property
    def records(self) -> int:
        """How many records are left out."""
        return self.length * self.times

    def remark(self) -> str:
        """Say it as other remarks do: `<- the last 4 events repeated 96 times`."""
        what = "this" if self.length == 1 else f"the last {self.length} events"
        values = "" if self.is_equal else ", with other values"
        return f"<- {what} repeated {self.times:,} times{values}"


@dataclass(frozen=True, slots=True)
class Folded:
    """What is drawn of a trace.

    Attributes:
        records: The records, of rounds that come again only the first.
        again: What came again, by number of the last record of the round.
    """

    records: list[TraceRecord] = field(default_factory=list["TraceRecord"])
    again: dict[int, Again] = field(default_factory=dict[int, Again])

    def remarks(self) -> dict[int, str]:
        """Say what came again, by number of the record."""
        return {step: again.remark() for step, again in self.again.items()}


def fold(records: Sequence[TraceRecord], marked: Collection[int]) -> Folded:
    """Fold rounds that are equal but for their times; in a long trace also those that are alike."""
    looks = [
        r.step if r.step in marked else (r.kind, r.source, r.target, brief(r.subject))
        for r in records
    ]
    folded = _folded(records, looks, _FEWEST, is_equal=True)
    if len(folded.records) <= _MANY:
        return folded
    kept = {*marked, *folded.again}
    looks = [
        r.step if r.step in kept else (r.kind, r.source, r.target, type(r.subject).__name__)
        for r in folded.records
    ]
    alike = _folded(folded.records, looks, _FEWEST_ALIKE, is_equal=False)
    return Folded(alike.records, folded.again | alike.again)


def _folded(
    records: Sequence[TraceRecord], looks: Sequence[object], fewest: int, *, is_equal: bool
) -> Folded:
    numbers: dict[object, int] = {}
    known = [numbers.setdefault(look, len(numbers)) for look in looks]
    folded = Folded()
    at = 0
    while at < len(known):
        length, rounds = _rounds(known, at, fewest)
        if not is_equal and rounds > 1:
            rounds -= 1  # the latest values may be what the failure is about
        folded.records.extend(records[at : at + length])
        if rounds > 1:
            again = Again(length, rounds - 1, is_equal)
            folded.again[records[at + length - 1].step] = again
        at += length * rounds
        if not is_equal and rounds > 1:
            folded.records.extend(records[at : at + length])
            at += length
    return folded


def _rounds(looks: Sequence[int], at: int, fewest: int) -> tuple[int, int]:
    """Find the shortest round that begins at a place, and how many like it follow at once."""
    for length in range(1, _LONGEST + 1):
        end = at + length
        while end < len(looks) and looks[end] == looks[end - length]:
            end += 1
        rounds = (end - at) // length
        if rounds >= fewest:
            return length, rounds
    return 1, 1
