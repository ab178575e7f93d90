"""The nodes of the search tree of `dpor`: what happened at each, and what is still to be tried.

A sequence of events that reverses a race is kept as a whole, as in the wakeup trees of Abdulla,
Aronis, Jonsson, Sagonas, "Source Sets: A Foundation for Optimal Dynamic Partial Order Reduction",
Journal of the ACM, 2017. So a run shows nothing new only if the search did not know what an event
touches that had not happened yet.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Container, Iterable, Sequence

    from effactor_interpreters.simulation.events.events import Key
    from effactor_interpreters.simulation.footprints.footprint import Footprint, Object
    from effactor_interpreters.simulation.strategies.races import HappensBefore, Planned, Wakeup


class Node:
    """A point of the search.

    Attributes:
        enabled: Identities of what could happen, without timers that are beyond the bound.
        beyond: Identities of those.
        asleep: The sleep set: events that need not be tried, because they were from here or from
            an earlier node, each with what it touched.
        waiting: What is to be tried, by the identities of its events.
        chosen: What did happen; empty if nothing was left to try.
        ahead: What is to be tried after that.
        is_cut: Whether something was not tried because it is beyond the bound.
    """

    __slots__ = (
        "_ended",
        "_order",
        "ahead",
        "asleep",
        "beyond",
        "chosen",
        "enabled",
        "is_cut",
        "waiting",
    )

    def __init__(
        self,
        order: HappensBefore,
        ended: frozenset[Object],
        asleep: dict[Key, Footprint],
        waiting: Iterable[Wakeup] = (),
        enabled: Sequence[Key] = (),
        beyond: frozenset[Key] = frozenset(),
    ) -> None:
        self._order = order
        self._ended = ended
        self.asleep: dict[Key, Footprint] = asleep
        self.waiting: dict[tuple[Key, ...], Wakeup] = {_names(each): each for each in waiting}
        self.enabled: Sequence[Key] = enabled
        self.beyond: frozenset[Key] = beyond
        self.chosen: Key = ()
        self.ahead: list[Wakeup] = []
        self.is_cut: bool = False

    def choose(self) -> bool:
        """Choose what happens next of what is to be tried; tell whether there was anything."""
        self.chosen = ()
        awake = [key for key in self.enabled if key not in self.asleep]
        while self.waiting:
            names, wakeup = next(iter(self.waiting.items()))
            event = None if self._is_asleep(wakeup) else self._first(wakeup, awake)
            if event is not None:
                left = {name: self._after(event, each) for name, each in self.waiting.items()}
                self.ahead = [each for each in left.values() if each]
                self.waiting = {
                    name: each for name, each in self.waiting.items() if left[name] is None
                }
                self.chosen = event[0]
                return True
            self.is_cut = self.is_cut or self._first(wakeup, self.beyond) is not None
            del self.waiting[names]
        return False

    def choose_any(self) -> None:
        """Choose the default of what need not be left out."""
        self.chosen = next((key for key in self.enabled if key not in self.asleep), ())
        self.ahead = []

    def want(self, wakeup: Wakeup) -> None:
        """Learn of something that is to be tried, if it has not been."""
        if self._is_asleep(wakeup):
            return
        if self._first(wakeup, self.enabled) is not None:
            self.waiting.setdefault(_names(wakeup), wakeup)
        elif self._first(wakeup, self.beyond) is not None:
            self.is_cut = True
        else:  # what would have to happen first is not known: all is tried
            for key in self.enabled:
                if key != self.chosen:
                    self.waiting.setdefault((key,), ((key, None),))
            self.is_cut = self.is_cut or bool(self.beyond)

    def _is_asleep(self, wakeup: Wakeup) -> bool:
        """Tell whether what is to be tried has been, in another order that makes no difference."""
        return any(self._after(event, wakeup) is not None for event in self.asleep.items())

    def _first(self, wakeup: Wakeup, among: Container[Key]) -> Planned | None:
        """Find an event of a sequence that can come first."""
        for event in wakeup:
            if event[0] in among and self._after(event, wakeup) is not None:
                return event
        return None

    def _after(self, event: Planned, wakeup: Wakeup) -> Wakeup | None:
        """Say what is left of a sequence if an event happens first.

        Returns:
            The rest; None if it makes a difference that the event comes first.
        """
        key, footprint = event
        ended = set(self._ended)
        for n, (planned, touched) in enumerate(wakeup):
            if planned == key:
                rest = wakeup[:n]
                if touched is not None and any(
                    each is None or touched.conflicts(each) for _, each in rest
                ):
                    return None
                return rest + wakeup[n + 1 :]
            if footprint is None or touched is None:
                return None
            ended |= touched.ends
            if not self._order.leaves_asleep(touched, ended, footprint):
                return None
        return wakeup


def _names(wakeup: Wakeup) -> tuple[Key, ...]:
    return tuple(key for key, _ in wakeup)
