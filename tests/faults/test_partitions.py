"""A budget parts actors into groups: all ways of a few, drawn ones of many."""

from functools import partial
from typing import Any

import pytest
from faults.programs import Add, electing

from effactor import Actor, ActorRef, Do, free_tell, gather, handler, program
from effactor.faults import Faults, minority_of
from effactor.interpreters import Simulation, explore, replay, simulate
from effactor_interpreters.simulation.events.events import SimulatedEvent
from effactor_interpreters.simulation.faults.events import NetworkPartition, splits


class Gossip(Actor[str | Add]):
    """Tells the others what it is told itself."""

    def __init__(self, others: list[str]) -> None:
        self.others = others
        self.heard = 0

    @handler
    def add(self, message: Add) -> int:
        self.heard += 1
        return self.heard

    @handler
    @program
    def spread(self, message: str) -> Do[None]:
        tells = [free_tell(ActorRef[Any].at(path), Add()) for path in self.others]
        yield from gather(tells)


def gossiping(number: int, sim: Simulation) -> int:
    paths = [f"/n{n}" for n in range(number)]
    for path in paths:
        sim.spawn(partial(Gossip, [other for other in paths if other != path]), path[1:])
    first = ActorRef[Any].at("/n0")
    sim.run(free_tell(first, "go"))
    sim.settle()
    return sum(sim.actor(ActorRef[Any].at(path)).heard for path in paths)


def told(source: str, target: str) -> SimulatedEvent:
    """Make a message on its way."""
    return SimulatedEvent((0, 0), (source, target), source, target, None)


def test_all_ways_to_part_a_few_actors_are_offered_if_they_hold_something_up() -> None:
    found = [detail for detail, _ in splits(["/a", "/b", "/c"], [told("/a", "/b")], "")]
    assert found == [
        *("/a | /b /c", "/a > /b /c"),
        *("/b | /a /c", "/a /c > /b"),
    ]
    both = [told("/a", "/b/child"), told("/b", "/a")]
    assert [detail for detail, _ in splits(["/a", "/b"], both, "")] == [
        *("/a | /b", "/a > /b", "/b > /a")
    ]
    assert not list(splits(["/a", "/b"], [told("/client#1", "/a")], ""))


def test_of_many_actors_halves_are_drawn_equally_for_equal_seeds() -> None:
    actors = [f"/n{n}" for n in range(8)]
    messages = [told(one, other) for one in actors for other in actors if one != other]
    ways = [list(splits(actors, messages, str(seed))) for seed in range(50)]
    assert ways[7] == list(splits(actors, messages, "7"))
    assert all(len(each) <= 9 for each in ways)
    sizes = [len(NetworkPartition.read(detail).sides[0]) for each in ways for detail, _ in each]
    assert 3.5 < sum(sizes) / len(sizes) < 4.5


@pytest.mark.campaign
def test_a_cut_between_groups_replays_and_heals() -> None:
    for number, named in ((3, True), (8, True), (8, ["/n0", "/n3"])):
        scenario = partial(gossiping, number)
        cuts: list[str] = []
        for seed in range(100):
            run = simulate(scenario, seed=seed, faults=Faults(partition=named))
            found = [fault for fault in run.faults if "*" not in fault]
            if found:
                assert run.value == number - 1  # what was cut off comes later
                assert replay(scenario, run.token).digest == run.digest
            cuts += found
        assert cuts
        if named is not True:
            assert {cut.partition(": the network was partitioned: ")[2] for cut in cuts} <= {
                *("/n0 | /n3", "/n0 > /n3")
            }


@pytest.mark.search
def test_where_ways_were_drawn_nothing_is_proven() -> None:
    def gossips(number: int, named: Any) -> Any:
        faults = Faults(partition=named)
        scenario = partial(gossiping, number)
        return explore(scenario, 5000, strategy="deviations(1)", faults=faults)

    assert gossips(2, True).bound == gossips(5, True).bound == 1
    assert not gossips(5, True).exhausted


@pytest.mark.search
def test_halves_leave_no_majority() -> None:
    group = ["/a", "/b", "/c", "/d"]
    conditions: dict[str, Any] = {"max_delay": 0, "schedules": 300}
    assert not explore(electing(2), faults=Faults(partition=group), **conditions).ok
    faults = Faults(partition=group, recoverable=minority_of(group))
    verdict = explore(electing(2), faults=faults, **conditions)
    assert verdict.ok
    assert verdict.injected["partition"] > 0


@pytest.mark.parametrize(
    ("detail", "minority"),
    [
        ("/a | *", {"/a"}),
        ("* > /a", {"/a"}),
        ("/a /b | *", {"/a", "/b"}),
        ("/a | /b /c", {"/a"}),
        ("/a /b > /c /d", {"/a", "/b", "/c", "/d"}),
        ("/a | /b /c | /d", {"/a", "/d"}),
    ],
)
def test_all_but_the_largest_side_are_cut_off(detail: str, minority: set[str]) -> None:
    assert NetworkPartition.read(detail).minority() == minority
