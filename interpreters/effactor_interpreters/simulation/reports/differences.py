"""`differing_records`: the events in which a failing run differs from the nearest passing run.

Diagrams fold none of them. We compare the messages and timeouts on each *route*, which is the way
from one participant to another. So it makes no difference if an event has only moved in time, or
among the events of other routes. An event differs in two cases:

* The passing run has it less often. That does not count for idle polling, which both runs repeat.
* Of the other events on its route, it is the first whose counterpart has another value. A second
  lease is such an event, even if its holder gets a lease later in the passing run too.

If more events differ than fit on one screen, the text diagram has the first ones on each route. The
HTML page shows both runs.

Invariant: the differences only choose what a diagram draws. No sentence of a report rests on them.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from effactor.programs._names import brief
from effactor.traces._record import TraceRecord
from effactor_interpreters.fibers.timer_labels import TimeoutLabel
from effactor_interpreters.simulation.reports.legend import FULL_WIDTH
from effactor_interpreters.simulation.reports.nodes import as_arrow, routine_records

if TYPE_CHECKING:
    from effactor_interpreters.simulation.scenario.recording import RecordedChoices

_MESSAGES: Final = frozenset(("ask", "tell", "reply", "failure", "stop"))

_MIN_IDLE_ROUNDS: Final = 3
"""How often an event must occur to count as idle polling."""


class _Route(NamedTuple):
    source: str
    target: str


class _Event(NamedTuple):
    """A record, and what the comparison sees of it."""

    record: TraceRecord
    content: tuple[str, str]


def differing_records(failing: RecordedChoices, passing: RecordedChoices) -> tuple[int, ...]:
    """Return the numbers of the failing run's records that differ, each reply with its ask.

    The first difference of each route comes before all second ones, as later ones often follow.
    """
    routes = _routes_of(failing)
    passing_routes = _routes_of(passing)
    ranked: list[tuple[int, int, int]] = []
    for route, events in routes.items():
        opposite = routes.get(_Route(route.target, route.source), ())
        asks = [each.record.step for each in opposite if each.record.kind == "ask"]
        for rank, record in enumerate(_differences(events, passing_routes.get(route, ()))):
            is_answer = record.kind in {"reply", "failure"}
            asked = max((step for step in asks if step < record.step), default=0)
            ranked.append((rank, record.step, asked if is_answer else 0))
    steps = (step for _, own, asked in sorted(ranked) for step in (own, asked) if step)
    return tuple(dict.fromkeys(steps))


def _routes_of(run: RecordedChoices) -> dict[_Route, list[_Event]]:
    routes: defaultdict[_Route, list[_Event]] = defaultdict(list)
    routine = routine_records(run, ())
    for record in map(as_arrow, run.trace):
        is_compared = record.kind in _MESSAGES or isinstance(record.subject, TimeoutLabel)
        if is_compared and record.step not in routine:
            source = run.nodes.get(record.source, record.source)
            target = run.nodes.get(record.target, record.target)
            content = (record.kind, brief(record.subject, FULL_WIDTH))
            routes[_Route(source, target)].append(_Event(record, content))
    return routes


def _differences(failing: Sequence[_Event], passing: Sequence[_Event]) -> Iterator[TraceRecord]:
    """Yield the records of one route that differ."""
    in_failing = Counter(each.content for each in failing)
    in_passing = Counter(each.content for each in passing)
    seen: Counter[tuple[str, str]] = Counter()
    counterparts = (each.content for each in passing)
    has_diverged = False
    for record, content in failing:
        seen[content] += 1
        is_repeated = content in in_passing or seen[content] > 1
        is_idle = is_repeated and in_failing[content] >= _MIN_IDLE_ROUNDS
        if seen[content] > in_passing[content] and not is_idle:
            yield record
        elif not has_diverged and (counterpart := next(counterparts, content)) != content:
            has_diverged = True
            # If a poll stands where the passing run has news, the poll itself says nothing.
            if not is_idle or in_passing[counterpart] >= _MIN_IDLE_ROUNDS:
                yield record
