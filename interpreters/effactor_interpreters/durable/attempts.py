"""One key for a call: which step of an earlier attempt of a `retry` a new step repeats.

A call is known by its name and the digest of its arguments. Its place is its number among the equal
calls of one attempt. All attempts of an inner `retry` count as one call of the outer one.

Invariants:

* A call that has not returned passes its key on to the call at its place in the next attempt.
* Two calls of one attempt never share a key.

Rejected: the position within the attempt as the place. It moves if a later attempt first refreshes
a token, or finds fewer unpaid invoices.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from typing import final


@final
@dataclass(slots=True)
class CallPlace:
    """What the calls at one place pass on.

    Attributes:
        key_position: The position in the key of the latest; empty if that has returned.
        attempts: How often that key was used.
    """

    key_position: str = ""
    attempts: int = 0

    def note_return(self) -> None:
        """Learn that the call has returned, so that the next one here is a new step."""
        self.key_position = ""
        self.attempts = 0


@final
class RetriedCalls:
    """The calls of one `retry`, in all its attempts.

    Attributes:
        outer: Those of the `retry` around it, or None.
        attempts: How many it has begun.
    """

    def __init__(self, outer: RetriedCalls | None) -> None:
        self.outer: RetriedCalls | None = outer
        self.attempts: int = 0
        self._places: dict[str, list[CallPlace]] = {}  # by the call
        self._counts = Counter[str]()  # of the present attempt

    def begin_attempt(self) -> None:
        """Begin again at the first place."""
        self.attempts += 1
        self._counts.clear()

    def take_place(self, call: str) -> CallPlace:
        """Return the place of the next call with this name and digest."""
        lacking: list[list[CallPlace]] = []  # of the retries that come to this place first
        retry: RetriedCalls | None = self
        place = CallPlace()
        while retry is not None:  # no recursion: a program may recurse inside of its retry
            places = retry._places.setdefault(call, [])  # noqa: SLF001 - of its own class
            number = retry._counts[call]  # noqa: SLF001
            retry._counts[call] += 1  # noqa: SLF001
            if number < len(places):
                place = places[number]
                break
            lacking.append(places)
            retry = retry.outer
        for places in lacking:
            places.append(place)
        return place
