"""Which schedules each strategy tries, and what its verdict may claim."""

from __future__ import annotations

import math
import time
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal

import pytest
from auditing import auditing
from common import Get
from effort import SEED, scaled
from simulation.comparing import Comparison, is_complete
from simulation.generated import MAX_DELAY, Add, Double, Nap, Node, generated, one_by_one
from simulation.philosophers import philosophers

from effactor import (
    Actor,
    ActorRef,
    Do,
    MemoryMailbox,
    Message,
    Program,
    free_ask,
    free_join,
    free_now,
    free_sleep,
    free_stop,
    free_tell,
    handler,
    pool,
    program,
    race,
)
from effactor.coordination import Queue
from effactor.interpreters import explore, replay
from effactor.programs import every

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.interpreters import Simulation

SAMPLING = ("random", "pos", "portfolio")
ALL = (*SAMPLING, "deviations", "deviations(3)", "exhaustive", "dpor")


@dataclass(frozen=True)
class Put(Message[None]):
    """Write."""

    value: int


class Cell(Actor[Get | Put]):
    """One value."""

    def __init__(self) -> None:
        super().__init__()
        self.value: int = 0

    @handler
    def get(self, message: Get) -> int:
        return self.value

    @handler
    def put(self, message: Put) -> None:
        self.value = message.value


@program
def increment(ref: ActorRef[Get | Put]) -> Do[None, Any]:
    value = yield from free_ask(ref, Get())
    yield from free_ask(ref, Put(value + 1))


def lost_update(sim: Simulation) -> None:
    cell = sim.spawn(Cell, "cell")
    sim.run_all([increment(cell), increment(cell)])
    assert sim.actor(cell).value == 2


def right(sim: Simulation) -> None:
    cells = [sim.spawn(Cell, f"cell{n}") for n in range(2)]
    sim.run_all([increment(cell) for cell in cells])
    assert [sim.actor(cell).value for cell in cells] == [1, 1]


@pytest.mark.search
@pytest.mark.parametrize("strategy", ALL)
def test_each_finds_a_race_that_its_token_replays(strategy: str) -> None:
    verdict = explore(lost_update, 300, strategy=strategy)
    assert verdict.failure is not None
    assert len(verdict.failure.deviations) == 1
    assert isinstance(replay(lost_update, verdict.failure.token).error, AssertionError)


@pytest.mark.search
@pytest.mark.parametrize("strategy", ALL)
def test_each_passes_what_is_right_and_tries_the_same_again(strategy: str) -> None:
    verdict = explore(right, scaled(60), seed=7, strategy=strategy)
    assert verdict.ok
    assert str(explore(right, scaled(60), seed=7, strategy=strategy)) == str(verdict)


def tolerant(sim: Simulation) -> None:
    cell = sim.spawn(Cell, "cell")
    sim.run_all([increment(cell), increment(cell)])


@pytest.mark.search
@pytest.mark.parametrize("strategy", ["exhaustive", "dpor"])
def test_what_enumerates_says_when_it_has_seen_all(strategy: str) -> None:
    verdict = explore(tolerant, 1000, strategy=strategy)
    assert is_complete(verdict, strategy)
    assert not is_complete(explore(tolerant, verdict.runs - 1, strategy=strategy), strategy)


@pytest.mark.search
def test_the_verdict_of_dpor_names_its_assumption() -> None:
    text = str(explore(tolerant, 300, strategy="dpor"))
    assert "all schedules" not in text
    assert "tried: each order of the steps that use the same actor" in text
    assert "not tried: orders that matter only for a variable" in text
    assert "tried: each order" not in str(explore(tolerant, 2, strategy="dpor"))


@pytest.mark.search
def test_deviations_stop_at_their_bound() -> None:
    verdict = explore(right, 10_000, strategy="deviations(2)")
    assert (verdict.bound, verdict.exhausted) == (2, False)
    assert verdict.runs < explore(right, 10_000, strategy="deviations").runs


@pytest.mark.search
@pytest.mark.parametrize("strategy", [*SAMPLING, "deviations", "dpor"])
def test_a_timer_that_never_ends_starves_nobody(strategy: str) -> None:
    def heartbeat(sim: Simulation) -> None:
        cell = sim.spawn(Cell, "cell")
        beats = every(1.0, free_tell(cell, Put(1)))
        sim.run(race(beats, increment(cell)))

    fair_soon = strategy in {"pos", "dpor"}
    assert explore(heartbeat, 100, strategy=strategy, max_steps=400 if fair_soon else 5_000).ok


@pytest.mark.parametrize(
    "strategy", ["magic", "deviations(0)", "deviations(x)", "random(2)", 3, None]
)
def test_a_strategy_that_does_not_exist_is_refused(strategy: Any) -> None:
    with pytest.raises(ValueError, match="strategy must be one of portfolio, random, pos, dev"):
        explore(right, strategy=strategy)


# ------------------------------------------------------------ partial-order reduction


@pytest.mark.campaign
@pytest.mark.parametrize("delivery", ["local", "network"])
@pytest.mark.parametrize(
    ("kind", "programs", "limit"),
    [("programs", 48, 200), ("tasks", 24, 1000), ("sharing", 16, 100)],
)
def test_dpor_comes_to_the_outcomes_of_the_exhaustive_search(
    kind: str, programs: int, limit: int, delivery: Literal["local", "network"]
) -> None:
    """On programs made at random; `comparing` takes as many as there is time for.

    The saving grows with the program. With a few small ones, the seed would decide the test.
    """
    comparison = Comparison(limit=limit, clients=2, kind=kind, delivery=delivery)
    seed = SEED
    while comparison.programs < scaled(programs):
        comparison.compare(seed)
        seed += 1
    assert not comparison.wrong
    assert comparison.total.full > 2 * comparison.total.reduced


@pytest.mark.search
@pytest.mark.parametrize("seed", [20_004, 20_036, 100_978, 103_251, 202_904, 300_328])
def test_dpor_misses_nothing_that_it_once_did(seed: int) -> None:
    comparison = Comparison(limit=400)
    comparison.compare(seed)
    assert (comparison.programs, comparison.wrong) == (1, [])


@pytest.mark.search
def test_dpor_lets_a_timer_overtake_a_message_that_came_while_a_task_was_ready() -> None:
    comparison = Comparison(limit=200, clients=2, kind="tasks")
    comparison.compare(13_426_163)
    assert (comparison.programs, comparison.wrong) == (1, [])


@pytest.mark.search
def test_dpor_sees_that_idle_workers_of_a_pool_are_not_the_same() -> None:
    """Each has its own value, and one may still be busy when the last message comes."""
    found: dict[str, set[str]] = {"exhaustive": set(), "dpor": set()}
    for strategy, came in found.items():

        def scenario(sim: Simulation, came: set[str] = came) -> None:
            ref = sim.spawn(pool(Node, 2), "pool")
            in_turn = one_by_one(free_ask(ref, Add(2)), free_ask(ref, Double()))
            came.add(repr(sim.run_all([in_turn, free_ask(ref, Nap(1.0))])))

        assert is_complete(explore(scenario, 5_000, strategy=strategy), strategy)
    assert found["dpor"] == found["exhaustive"]
    assert len(found["dpor"]) > 4


@pytest.mark.search
def test_dpor_seldom_begins_a_run_that_shows_nothing_new() -> None:
    """Without wakeup sequences nearly half of those of this program did."""
    ended = 0

    def scenario(sim: Simulation) -> None:
        nonlocal ended
        generated(8142, set(), rich=False)(sim)
        ended += 1

    with auditing(0):
        verdict = explore(scenario, 2_000, strategy="dpor", max_delay=math.inf)
    assert verdict.all_conflicts_tried
    assert verdict.runs - ended < 0.05 * verdict.runs


def asked_too_long(sim: Simulation) -> list[Program[Any, Any]]:
    """The handler ends at the moment when its asker times out."""
    ref = sim.spawn(Node, "node")
    return [free_ask(ref, Nap(1.0), timeout=1.0)]


def waited_too_long(sim: Simulation) -> list[Program[Any, Any]]:
    """The item comes at the moment when nobody waits for it any more."""
    del sim
    queue = Queue[int](1)
    getting = one_by_one(free_now(), queue.get().timeout(1.0))
    return [getting, one_by_one(free_sleep(1.0), queue.put(1), free_now())]


def joined_by_ref(sim: Simulation) -> list[Program[Any, Any]]:
    """An actor is not looked for, and ends before somebody waits for that or after it."""
    ref = sim.spawn(Node, "node")
    return [
        one_by_one(free_now(), free_join(ref), free_now()),
        free_sleep(1.0).then(free_stop(ref)).then(free_sleep(1.0)),
    ]


def room_of_one_who_timed_out(sim: Simulation) -> list[Program[Any, Any]]:
    """An ask that is taken back leaves room in the mailbox."""
    ref = sim.spawn(Node, "node", mailbox=MemoryMailbox(1, overflow="reject"))
    return [free_ask(ref, Add(1)).timeout(1.0), free_sleep(1.0).then(free_ask(ref, Double()))]


class Sleeper(Actor[Get]):
    """Blocks the event loop, as nobody should."""

    @handler
    def get(self, message: Get) -> int:
        time.sleep(1.0)
        return 1


def held_up_by_a_sleeper(sim: Simulation) -> list[Program[Any, Any]]:
    """A handler that blocks moves the clock for everybody."""
    return [free_ask(sim.spawn(Sleeper, "sleeper"), Get()), free_now()]


def earlier_timer_in_the_way(sim: Simulation) -> list[Program[Any, Any]]:
    """A timer waits for an earlier one, which a reply would cancel."""
    ref = sim.spawn(Node, "node")

    first = one_by_one(free_ask(ref, Add(1), timeout=1.0), free_ask(ref, Double()))
    return [first, one_by_one(free_now(), free_ask(ref, Double(), timeout=3.0))]


@pytest.mark.search
@pytest.mark.parametrize(
    "make",
    [
        asked_too_long,
        waited_too_long,
        joined_by_ref,
        room_of_one_who_timed_out,
        held_up_by_a_sleeper,
        earlier_timer_in_the_way,
    ],
)
def test_dpor_misses_nothing_where_timeouts_race(
    make: Callable[[Simulation], list[Program[Any, Any]]],
) -> None:
    """Each of these it once did: most were found by `comparing`."""
    found: dict[str, set[str]] = {"exhaustive": set(), "dpor": set()}
    for strategy, came in found.items():

        def scenario(sim: Simulation, came: set[str] = came) -> None:
            ended = sim.run_all([one_by_one(each) for each in make(sim)])
            sim.settle()
            actors = [sim.actor(ActorRef[Any].at(path)) for path in sim.system.actors()]
            left = [getattr(actor, "value", None) for actor in actors]
            came.add(repr((ended, left)))

        verdict = explore(scenario, 2000, strategy=strategy, max_delay=MAX_DELAY)
        assert is_complete(verdict, strategy)
    assert found["dpor"] == found["exhaustive"]


@pytest.mark.search
def test_dpor_exhausts_the_dining_philosophers() -> None:
    ate: list[bool] = []
    verdict = explore(philosophers(4, ate), 2000, strategy="dpor")
    assert verdict.all_conflicts_tried
    assert ate.count(False) == 1
    assert verdict.runs < 300


def pair(sim: Simulation) -> tuple[ActorRef[Get | Put], ActorRef[Get | Put]]:
    return sim.spawn(Cell, "a"), sim.spawn(Cell, "b")


def independent(look: Callable[[Simulation, Any, Any], None]) -> int:
    """Count the runs of two writers that share nothing but what *look* looks at."""

    def scenario(sim: Simulation) -> None:
        a, b = pair(sim)
        look(sim, a, b)
        sim.run_all([free_ask(a, Put(1)), free_ask(b, Put(1))])

    verdict = explore(scenario, 2000, strategy="dpor")
    assert verdict.all_conflicts_tried
    return verdict.runs


@pytest.mark.search
def test_what_a_property_reads_makes_steps_depend_on_each_other() -> None:
    def nothing(sim: Simulation, a: Any, b: Any) -> None: ...

    def one(sim: Simulation, a: Any, b: Any) -> None:
        sim.always(lambda: sim.actor(a).value < 2, reads=(a,), name="one")

    def both(sim: Simulation, a: Any, b: Any) -> None:
        sim.always(lambda: sim.actor(a).value + sim.actor(b).value < 3, reads=(a, b), name="both")

    def unsaid(sim: Simulation, a: Any, b: Any) -> None:
        sim.always(lambda: sim.actor(a).value + sim.actor(b).value < 3, name="unsaid")

    assert independent(nothing) == independent(one) == 1
    assert 1 < independent(both) < independent(unsaid)


@pytest.mark.search
def test_a_property_over_two_actors_is_found_broken() -> None:
    def scenario(sim: Simulation) -> None:
        a, b = pair(sim)
        sim.always(
            lambda: (sim.actor(a).value, sim.actor(b).value) != (0, 1), reads=(a, b), name="a first"
        )
        sim.run_all([free_ask(a, Put(1)), free_ask(b, Put(1))])

    verdict = explore(scenario, 100, strategy="dpor")
    assert verdict.failure is not None
    assert "a first" in str(verdict.failure.error)


def test_a_look_at_an_actor_before_all_is_quiet_depends_on_it() -> None:
    seen: set[int] = set()

    def scenario(sim: Simulation) -> None:
        a, _ = pair(sim)
        sim.run(free_tell(a, Put(1)).then(free_sleep(0)))
        seen.add(sim.actor(a).value)

    assert explore(scenario, 100, strategy="dpor").all_conflicts_tried
    assert seen == {0, 1}


def test_reads_that_are_no_refs_are_refused() -> None:
    def scenario(sim: Simulation) -> None:
        sim.always(lambda: True, reads=("/a",))  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]

    failure = explore(scenario, 1).failure
    assert failure is not None
    assert "reads must be refs of actors" in str(failure.error)
