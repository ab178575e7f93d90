"""The strategy `dpor`, dynamic partial-order reduction: one run per order of conflicts.

Two steps conflict if one wrote what the other read or wrote (`footprints`). After each run the
search finds the conflicts that could have come in the other order (`races`), and goes back to the
deepest node where one is left (Flanagan, Godefroid, "Dynamic Partial-Order Reduction for Model
Checking Software", POPL 2005). No state is saved: each run starts the scenario anew.

Invariants:

* There is one node for each step of the latest run. Nodes name events by their keys, which are the
  same in every run; a key that is missing when it is due raises `NonDeterminism`.
* An event in a node's sleep set has been tried, and nothing since has conflicted with it.
* What an event will touch is unknown until it happens, and unknown conflicts with everything.
* `exhausted` is true only if no bound cut anything off, all steps were recorded, and actors share
  no untracked object. When a run shows that more is shared, the search begins again.

Rejected:

* Keeping only the first event of a reversed race: many runs then show nothing new. The whole
  sequence is kept, as in the wakeup trees of Abdulla, Aronis, Jonsson, Sagonas, "Source Sets: A
  Foundation for Optimal Dynamic Partial Order Reduction", Journal of the ACM, 2017.
* A search without a bound: a timer that is set again whenever it fires could come before a message
  any number of times. The bounds in `AHEAD` are tried in turn until one cuts nothing off (Coons,
  Musuvathi, McKinley, "Bounded Partial-Order Reduction", OOPSLA 2013).
"""

from __future__ import annotations

from dataclasses import dataclass, field
from itertools import zip_longest
from typing import TYPE_CHECKING, Final

from typing_extensions import override

from effactor_interpreters.simulation.errors import NonDeterminism
from effactor_interpreters.simulation.events.events import Firing, Key, SimulatedEvent
from effactor_interpreters.simulation.footprints.footprint import SHARED, Footprint, Object
from effactor_interpreters.simulation.footprints.recorder import Footprints
from effactor_interpreters.simulation.strategies.races import (
    HappensBefore,
    Planned,
    StepRace,
    Wakeup,
)
from effactor_interpreters.simulation.strategies.strategy import Proposal, Strategy

if TYPE_CHECKING:
    from collections.abc import Container, Iterable, Sequence

    from effactor_interpreters.simulation.scenario.recording import RecordedChoices


@dataclass(slots=True, eq=False)
class SearchNode:
    """A point of the search.

    Attributes:
        ended: The programs of the scenario that have ended before it.
        enabled: Identities of what could happen, without timers that are beyond the bound.
        beyond: Identities of those.
        asleep: The sleep set: events that need not be tried, because they were from here or from
            an earlier node, each with what it touched.
        waiting: What is to be tried, by the identities of its events.
        chosen: What did happen; empty if nothing was left to try.
        ahead: What is to be tried after that.
        is_cut: Whether something was not tried because it is beyond the bound.
    """

    order: HappensBefore
    ended: frozenset[Object]
    asleep: dict[Key, Footprint]
    waiting: dict[tuple[Key, ...], Wakeup]
    enabled: Sequence[Key]
    beyond: frozenset[Key]
    chosen: Key = ()
    ahead: list[Wakeup] = field(default_factory=list["Wakeup"])
    is_cut: bool = False

    def choose(self) -> bool:
        """Choose what happens next of what is to be tried; tell whether there was anything."""
        self.chosen = ()
        awake = [key for key in self.enabled if key not in self.asleep]
        while self.waiting:
            names, wakeup = next(iter(self.waiting.items()))
            event = None if self._is_asleep(wakeup) else self._first(wakeup, awake)
            if event is not None:
                # Each sequence that may begin with this event continues at the next node. The
                # others stay here, for later runs.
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
        ended = set(self.ended)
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
            if not self.order.leaves_asleep(touched, ended, footprint):
                return None
        return wakeup


def _names(wakeup: Wakeup) -> tuple[Key, ...]:
    return tuple(key for key, _ in wakeup)


AHEAD: Final = (0, 2, 8, 32)
"""How many timers may fire while something else could happen, each set because of the one
before: the bounds that are tried in turn."""

FRUITLESS: Final = 50
"""How many runs in a row may show nothing new once the bound has cut something off: this search
cannot be complete any more, and what is left may be one timer that fires in every order."""

FEW: Final = 8
"""With at most so many timers, and none that is set again when it fires, the search without early
timers is left out: the next search shows the same."""

WATCHED: Final = 10_000
"""After how many steps a run continues in the default order, without a search for races."""


class Redundant(BaseException):
    """Raised to end a run that could only repeat what earlier ones have shown; no failure."""


@dataclass(eq=False)
class _Guided:
    """Chooses the events of one run: first those that the search wants to see, then any.

    Attributes:
        _ahead: How many timers may fire early, each because of the one before.
        footprints: What the steps touch.
        is_cut: Whether the run was not followed to where it would have led.
        is_redundant: Whether it ended because it could show nothing new.
    """

    _nodes: list[SearchNode]
    _order: HappensBefore
    _ahead: int
    footprints: Footprints
    is_cut: bool = False
    is_redundant: bool = False
    sees_all = True

    def __call__(self, _position: int, options: Sequence[SimulatedEvent]) -> int:
        """Follow the nodes that there are, and add one where they end."""
        nodes, footprints = self._nodes, self.footprints
        depth = len(footprints.steps)
        if depth >= WATCHED:
            self.is_cut = True
            footprints.detach()
            return 0
        keys = [option.key for option in options]
        if depth >= len(nodes):
            # The new node's sleep set depends on all that the previous step has touched.
            footprints.complete()
            while depth > len(nodes):  # the scenario continued without a choice
                node = self._node()
                # Nothing is chosen here, so all that is to be tried passes on to the next node.
                node.ahead, node.waiting = [*node.waiting.values()], {}
                nodes.append(node)
            beyond = self._beyond(options)
            enabled = [key for key in keys if key not in beyond]
            node = self._node(enabled, beyond)
            if not node.choose():  # the default of what need not be left out
                node.chosen = next((key for key in enabled if key not in node.asleep), ())
            if not node.chosen:
                self.is_redundant = True
                # A timer beyond the bound might have shown something new, unless it is asleep too.
                self.is_cut = not beyond <= node.asleep.keys()
                raise Redundant
            nodes.append(node)
        chosen = nodes[depth].chosen
        if chosen not in keys:
            raise NonDeterminism(f"{chosen} among the possible events", f"{keys}")
        return keys.index(chosen)

    def _beyond(self, options: Sequence[SimulatedEvent]) -> frozenset[Key]:
        """Find the timers that must not fire now: the bound is reached, and other events wait."""
        ahead = self.footprints.ahead
        return frozenset(
            option.key
            for option in options
            if type(option) is Firing and option.is_early and ahead(option.key) >= self._ahead
        )

    def _node(
        self, enabled: Sequence[Key] = (), beyond: frozenset[Key] = frozenset()
    ) -> SearchNode:
        """Make the point after the step that came last."""
        order, ended = self._order, self.footprints.ended
        if not self._nodes:
            return SearchNode(order, frozenset(ended), {}, {}, enabled, beyond)
        before = self._nodes[-1]
        last = self.footprints.steps[len(self._nodes) - 1].footprint
        asleep = {
            key: each
            for key, each in before.asleep.items()
            if order.leaves_asleep(last, ended, each)
        }
        waiting = {_names(each): each for each in before.ahead}
        return SearchNode(order, frozenset(ended), asleep, waiting, enabled, beyond)


class PartialOrderReduction(Strategy):
    """The strategy `dpor`: it is exhausted when every order of conflicting steps has been tried."""

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self._is_over = False
        self._is_partial = False
        # Whether it tries first what happens without early timers.
        self._defers_early_timers = False
        # Reversed, because `_begin` takes the last. The bound 0 is left out at first: see `FEW`.
        self._bounds: list[int] = list(AHEAD[:0:-1])
        self._surveyed: frozenset[Object] = frozenset()
        self._begin()

    def _begin(self) -> None:
        """Begin a search within the next bound."""
        self._ahead = self._bounds.pop()
        self._is_cut = False
        self._fruitless = 0
        self._nodes: list[SearchNode] = []
        self._order = HappensBefore()

    @property
    @override
    def done(self) -> bool:
        """Whether nothing is left to try: all has been, or all within the last bound."""
        return self._is_over

    @override
    def propose(self) -> Proposal:
        """Propose the next order of conflicting steps."""
        self._chooser = _Guided(self._nodes, self._order, self._ahead, Footprints(self._surveyed))
        return Proposal(self._chooser, 0)

    @override
    def observe(self, run: RecordedChoices) -> None:
        """Find the races of the run, and what is to be tried because of them."""
        footprints, order = self._chooser.footprints, self._order
        self._is_cut = self._is_cut or self._chooser.is_cut
        self._is_partial = self._is_partial or footprints.is_partial
        self._fruitless = self._fruitless + 1 if self._chooser.is_redundant else 0
        if footprints.surveyed != self._surveyed:
            # The steps so far were compared as if that did not matter: begin this search again.
            self._surveyed = footprints.surveyed
            self._bounds.append(self._ahead)
            self._begin()
            return
        if not self._defers_early_timers and (footprints.beats or footprints.timers > FEW):
            self._defers_early_timers = True
            self._bounds = list(AHEAD[::-1])
            self._begin()
            return
        # The earlier steps have repeated the previous run, so their races are known.
        new = footprints.steps[len(order) :]
        for step, following in zip_longest(new, new[1:]):
            if following is not None and not following.is_chosen:
                order.expect(following)
            self._want(order.races(step, len(order)))
            order.append(step)
        for before, step in footprints.missed:
            # What it would have touched is known if an earlier run let it happen here.
            for node in self._nodes[max(0, before - 1) : before]:
                if step.key in node.asleep:
                    step.footprint = step.footprint.joined(node.asleep[step.key])
            if not step.is_another_worker:  # the default worker has the same races
                self._want(order.races(step, before))
            # The last step before it was missed may have prevented it, unless that is its cause.
            if step.cause < before - 1:
                self._want(order.races_with(step, before - 1, len(order)))
        if self._is_cut and self._fruitless >= FRUITLESS:
            self._next_search()
        else:
            self._back()

    def _want(self, races: Iterable[StepRace]) -> None:
        for at, wakeup in races:
            self._nodes[at].want(wakeup)

    def _back(self) -> None:
        """Go back to the deepest point where something is to be tried."""
        nodes, order = self._nodes, self._order
        while nodes:
            node = nodes[-1]
            index = len(nodes) - 1
            # Where nothing was enabled, the scenario has continued, and no event was chosen.
            if index < len(order) and node.enabled:
                node.asleep[node.chosen] = order.footprint(index)
            if node.choose():
                order.keep(index)
                return
            self._is_cut = self._is_cut or node.is_cut
            nodes.pop()
        self._next_search()

    def _next_search(self) -> None:
        """Begin a search with the next bound, if this one has cut something off and one is left."""
        if not self._is_cut:
            self.shared: tuple[str, ...] = tuple(
                f"{', '.join(paths)} share a {kind}"
                for begin, *rest in sorted(self._surveyed)
                if begin == SHARED
                for kind, *paths in [rest]
            )
            self.exhausted: bool = not (self._is_partial or self.shared)
            self._is_over = True
        elif self._bounds:
            self._begin()
        else:
            self._is_over = True
