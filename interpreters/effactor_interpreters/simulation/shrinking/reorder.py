"""Bring a failing run nearer to the default order, while each actor still receives the same.

Actors share nothing, so the outcome of a run depends only on the order in which each actor receives
its messages. How the steps of several actors interleave makes no difference, and a strategy that
draws at random changes it everywhere. Of the equivalent orders, the one with the fewest changes is
the easiest to read: Jalbert, Sen, "A Trace Simplification Technique for Effective Debugging of
Concurrent Programs", FSE 2010.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence

    from effactor_interpreters.simulation.choices.tape import Chooser
    from effactor_interpreters.simulation.events.events import Event, Key


class Noting:
    """Chooses as another chooser does, and records what happens.

    Attributes:
        events: What happened, in order.
    """

    sees_all: bool = True

    def __init__(self, chooser: Chooser) -> None:
        self.events: list[Event] = []
        self._chooser = chooser

    def __call__(self, position: int, options: Sequence[Event]) -> int:
        """Take what the other takes."""
        index = self._chooser(position, options) if len(options) > 1 else 0
        self.events.append(options[index])
        return index


class Reordering:
    """Chooses the default, as long as each actor receives the same events as in an earlier run.

    Args:
        removing: What to choose where the default would come too early for its receiver: True for
            the event that has to happen before it, False for the first option that does not come
            too early. Neither is always better.
    """

    sees_all: bool = True

    def __init__(self, events: Sequence[Event], *, removing: bool) -> None:
        self._events = events
        self._removing = removing
        self._numbers: dict[Key, int] = {event.key: n for n, event in enumerate(events)}
        self._left: dict[str, deque[int]] = {}  # by receiver: what it has yet to receive
        for number, event in enumerate(events):
            self._left.setdefault(event.target, deque()).append(number)

    def __call__(self, _position: int, options: Sequence[Event]) -> int:
        """Take the default, if its receiver had nothing else first."""
        timely: dict[int, int] = {}  # index of the option, by the event's number
        for index, event in enumerate(options):
            left = self._left.get(event.target)
            if left and left[0] == self._numbers.get(event.key):
                timely[left[0]] = index
        if not timely:
            return 0  # it has become another run
        number = next(iter(timely))
        if timely[number] and self._removing:
            number = self._in_the_way(options[0], timely, number)
        self._left[self._events[number].target].popleft()
        return timely[number]

    def _in_the_way(self, default: Event, timely: dict[int, int], otherwise: int) -> int:
        """Find the option that must happen first, so that the default comes in its order."""
        left = self._left.get(default.target)
        while left:
            number = left[0]
            if number in timely:
                return number
            cause = -self._events[number].order[0] - 1  # steps are counted from 1
            if cause < 0:
                break
            left = self._left[self._events[cause].target]
            if left and left[0] > cause:
                break  # it came about, and waits for something else
        return otherwise
