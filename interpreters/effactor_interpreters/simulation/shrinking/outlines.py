"""Outlines of a failing run: schedules that keep its slow events, and else the default order.

A random strategy deviates from the default order at most choices, although the failure often needs
only one slow message. Removing those deviations takes many reruns, because they are identified by
position, and each removal moves the later positions. An outline removes them all in one rerun.

An outline gives each event of the failing run a rank. Lower ranks happen first, and events of equal
rank happen in the default order. It is only a guess, which the shrinker checks with a rerun.
"""

import math
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, NamedTuple

from effactor_interpreters.simulation.events.events import Firing, SimulatedEvent

if TYPE_CHECKING:
    from effactor_interpreters.simulation.choices.script import StepChoice

type _Route = tuple[str, str, str]
"""An event's kind or its timer's label, its source, and its target."""

type _Name = tuple[_Route, int]
"""Identifies an event by its route, and by the number of earlier events on that route.

An event's key would not do. It counts all effects of the sender, so it depends on the order in
which the sender has served its other peers.
"""


class _Names:
    """Names the events of one run."""

    def __init__(self) -> None:
        self._counts: Counter[_Route] = Counter()

    def of(self, event: SimulatedEvent) -> _Name:
        what = event.timer.what if type(event) is Firing else event.kind
        route = (what, event.source, event.target)
        return route, self._counts[route]

    def on_step(self, event: SimulatedEvent) -> None:
        route, _ = self.of(event)
        self._counts[route] += 1


class Outline:
    """A chooser that takes the first option with the lowest rank."""

    sees_all: bool = True

    def __init__(self, ranks: Mapping[_Name, float]) -> None:
        self._ranks = ranks
        self._names = _Names()

    def __call__(self, _position: int, options: Sequence[SimulatedEvent]) -> int:
        index = 0
        # An event that the failing run did not have happens when it is the default.
        if self._names.of(options[0]) in self._ranks:
            ranks = [self._ranks.get(self._names.of(event), math.inf) for event in options]
            index = ranks.index(min(ranks))
        self._names.on_step(options[index])
        return index


class _Moment(NamedTuple):
    step: int
    nanoseconds: int


def outlines_of(choices: Sequence[StepChoice]) -> Iterator[Outline]:
    """Yield outlines of the run that has made these *choices*, the simplest first."""
    due, happened = _moments_of(choices)
    late = {name for name in due if happened[name].nanoseconds > due[name].nanoseconds}
    if late:
        # Each event keeps its virtual time. A late event comes after the others of that instant.
        yield Outline({name: 2 * at.nanoseconds + (name in late) for name, at in happened.items()})
        # Keep the exact order from the first instant at which an event is held back to the last.
        begin = min(due[name].nanoseconds for name in late)
        end = max(happened[name].nanoseconds for name in late)
        steps = [at.step for at in happened.values() if begin <= at.nanoseconds <= end]
        yield _exact_between(min(steps), max(steps), happened)
    elif due:
        slowest = max(due, key=lambda name: happened[name].step - due[name].step)
        yield _exact_between(happened[slowest].step, happened[slowest].step, happened)


def _exact_between(first: int, last: int, happened: Mapping[_Name, _Moment]) -> Outline:
    """Keep the order of the steps from *first* to *last*, and which events come before them."""
    return Outline({name: min(max(at.step, first - 1), last + 1) for name, at in happened.items()})


class _Moments(NamedTuple):
    """When each event of a run could first have happened, and when it did happen.

    An event that was still waiting at the end of the run counts as happening then.
    """

    due: dict[_Name, _Moment]
    happened: dict[_Name, _Moment]


def _moments_of(choices: Sequence[StepChoice]) -> _Moments:
    names = _Names()
    due: dict[_Name, _Moment] = {}
    happened: dict[_Name, _Moment] = {}
    now = 0
    for step, choice in enumerate(choices):
        taken = choice.options[choice.taken]
        after = max(now, taken.timer.when) if type(taken) is Firing else now
        for event in choice.options:
            since = event.timer.when if type(event) is Firing else now
            if since <= after and (name := names.of(event)) not in due:
                due[name] = _Moment(step, since)
        now = after
        happened[names.of(taken)] = _Moment(step, now)
        names.on_step(taken)
    return _Moments(due, dict.fromkeys(due, _Moment(len(choices), now)) | happened)
