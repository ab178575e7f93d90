"""Worlds for Hypothesis: data and schedule are searched, shrunk and reproduced together."""

import re
from contextlib import AbstractContextManager
from typing import Any

import pytest
from hypothesis import (
    HealthCheck,
    Phase,
    assume,
    example,
    given,
    reproduce_failure,
    seed,
    settings,
)
from hypothesis import strategies as st
from hypothesis.database import InMemoryExampleDatabase
from hypothesis.errors import DeadlineExceeded
from racing_scenarios import Counter, Get, Set, add_one, count

from effactor import ActorRef, Do, free_call, free_random, free_sleep, program, pure
from effactor.errors import AskFailed, BadToken
from effactor.faults import Faults
from effactor.interpreters import Simulation, replay
from effactor.testing import World, worlds
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.testing import hypothesis_worlds

QUICK = settings(
    database=None,
    deadline=None,
    # Without that of explaining: it traces each line once a test has failed, as these must.
    phases=[Phase.explicit, Phase.reuse, Phase.generate, Phase.shrink],
    suppress_health_check=[HealthCheck.too_slow, HealthCheck.data_too_large],
)
# What a seed draws first differs between releases of Hypothesis.
UNTIL_FOUND = settings(QUICK, max_examples=200)


@program
def add(counter: ActorRef[Get | Set], times: int) -> Do[None, AskFailed]:
    for _ in range(times):
        yield from add_one(counter)


def notes_of(test: Any) -> tuple[BaseException, str]:
    """Run a test that must fail; give its error, and what Hypothesis says."""
    with pytest.raises(AssertionError) as raised:
        test()
    return raised.value, "\n".join(getattr(raised.value, "__notes__", ()))


def a_test(*, schedules: int = 10, strategy: str = "portfolio") -> Any:
    @given(
        times=st.lists(st.integers(0, 2), max_size=3),
        world=worlds(schedules=schedules, strategy=strategy),
    )
    def test_counts(times: list[int], world: World) -> None:
        def counts(sim: Simulation) -> None:
            counter = sim.spawn(Counter, "counter")
            sim.run_all([add(counter, n) for n in times])
            assert sim.actor(counter).n == sum(times), f"{times} lose some"

        world.run(counts)

    return test_counts


@pytest.fixture(scope="module")
def shrunk() -> tuple[BaseException, str]:
    return notes_of(UNTIL_FOUND(seed(1)(a_test())))


@pytest.mark.search
def test_data_and_schedule_are_shrunk_to_the_least_that_fails(
    shrunk: tuple[BaseException, str],
) -> None:
    error, said = shrunk
    assert str(error).startswith("[1, 1] lose some")
    assert "times=[1, 1]" in said
    assert "shrunk: 1 deviation from the default order" in said
    assert "add#2 began before" in said


@pytest.mark.search
@pytest.mark.parametrize("strategy", ["random", "deviations", "pos", "portfolio"])
def test_every_strategy_finds_it_by_drawing_alone(strategy: str) -> None:
    without_shrinking_data = settings(QUICK, max_examples=300, phases=[Phase.generate])
    error, _ = notes_of(without_shrinking_data(seed(1)(a_test(schedules=1, strategy=strategy))))
    assert "lose some" in str(error)


@pytest.mark.search
@pytest.mark.parametrize("strategy", ["random", "deviations", "pos"])
def test_hypothesis_draws_the_order_of_each_strategy(strategy: str) -> None:
    orders: set[tuple[int, ...]] = set()

    def scenario(sim: Simulation) -> tuple[int, ...]:
        order: list[int] = []
        sim.run_all([free_call(order.append, number) for number in range(3)])
        return tuple(order)

    @settings(QUICK, max_examples=15)
    @seed(1)
    @given(world=worlds(schedules=1, strategy=strategy))
    def test_orders(world: World) -> None:
        orders.add(world.run(scenario))

    test_orders()
    assert len(orders) > 1


@pytest.mark.search
def test_the_token_of_a_failure_is_an_example_that_fails_again(
    shrunk: tuple[BaseException, str],
) -> None:
    _, said = shrunk
    (token,) = re.findall(r"World\('(.*?)'\)", said)
    runs: list[int] = []

    @settings(QUICK, phases=[Phase.explicit])
    @example(times=[1, 1], world=World(token))
    @given(times=st.just([]), world=worlds())
    def test_again(times: list[int], world: World) -> None:
        def counts(sim: Simulation) -> None:
            counter = sim.spawn(Counter, "counter")
            sim.run_all([add(counter, n) for n in times])
            runs.append(sim.actor(counter).n)
            assert runs[-1] == sum(times)

        world.run(counts)

    for _ in range(2):  # the same example, twice
        notes_of(test_again)
    assert runs == [1, 1]


@pytest.mark.campaign
def test_the_database_brings_a_failure_back_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    # With the seed that the campaign gives it, Hypothesis would use no database.
    monkeypatch.setattr("hypothesis.core.global_force_seed", None)
    kept = InMemoryExampleDatabase()
    runs: list[bool] = []

    @settings(QUICK, database=kept, max_examples=200)
    @given(times=st.lists(st.integers(0, 3), max_size=4), world=worlds(schedules=1))
    def test_counts(times: list[int], world: World) -> None:
        def counts(sim: Simulation) -> bool:
            counter = sim.spawn(Counter, "counter")
            sim.run_all([add(counter, n) for n in times])
            return bool(sim.actor(counter).n == sum(times))

        runs.append(world.run(counts))
        assert runs[-1]

    notes_of(test_counts)
    runs.clear()
    notes_of(test_counts)
    assert not runs[0]


@pytest.mark.search
def test_a_failure_is_reproduced_from_its_blob() -> None:
    _, said = notes_of(settings(UNTIL_FOUND, print_blob=True)(seed(1)(a_test())))
    (call,) = [line for line in said.splitlines() if "@reproduce_failure" in line]
    decorate = eval(  # noqa: S307 - what Hypothesis tells users to paste
        call[call.index("reproduce_failure(") : call.rindex(")") + 1],
        {"reproduce_failure": reproduce_failure},
    )
    error, _ = notes_of(decorate(QUICK(a_test())))
    assert str(error).startswith("[1, 1] lose some")


@pytest.mark.search
def test_programs_answer_and_run_side_by_side() -> None:
    @settings(QUICK, max_examples=10)
    @given(world=worlds())
    def test_answers(world: World) -> None:
        assert world.run(pure(1)) == 1
        assert world.run_all([pure(1), free_sleep(9).map(lambda _: 2)]) == [1, 2]
        assert world.run(asynchronous) == 0
        assert len(world._ran) == 3

    async def asynchronous(sim: Simulation) -> int:
        ref = await sim.system.spawn(Counter, "counter")
        return await ref.ask(Get())

    test_answers()


@pytest.mark.search
def test_what_a_run_raises_is_raised() -> None:
    @settings(QUICK, max_examples=5)
    @given(world=worlds())
    def test_raises(world: World) -> None:
        def scenario(sim: Simulation) -> None:
            raise KeyError("mine")

        with pytest.raises(KeyError, match="mine"):
            world.run(scenario)

    test_raises()


@pytest.mark.search
def test_assume_inside_a_scenario_discards_the_example() -> None:
    ran: list[int] = []

    @settings(QUICK, max_examples=30)
    @given(n=st.integers(0, 3), world=worlds())
    def test_assumes(n: int, world: World) -> None:
        def scenario(sim: Simulation) -> None:
            assume(n > 1)
            ran.append(n)

        world.run(scenario)

    test_assumes()
    assert set(ran) == {2, 3}


@pytest.mark.campaign
def test_a_run_longer_than_hypothesis_can_draw_ends_in_the_default_order() -> None:
    @settings(QUICK, max_examples=3)
    @given(world=worlds(schedules=1, strategy="random", max_steps=100_000))
    def test_long(world: World) -> None:
        world.run(lambda sim: count(sim, 600))

    test_long()


@pytest.mark.search
def test_random_programs_differ_between_examples() -> None:
    drawn: set[float] = set()

    @settings(QUICK, max_examples=20)
    @given(world=worlds(schedules=1))
    def test_draws(world: World) -> None:
        drawn.add(world.run(free_random()))

    test_draws()
    assert len(drawn) > 5


@pytest.mark.search
def test_tokens_of_drawn_runs_replay_them() -> None:
    @settings(QUICK, max_examples=20)
    @given(world=worlds(max_delay=0))
    def test_replays(world: World) -> None:
        def scenario(sim: Simulation) -> int:
            return count(sim, 3)

        counted = world.run(scenario)
        assert replay(scenario, world._ran[0]).value == counted

    test_replays()


def test_a_world_without_tokens_takes_the_default_order() -> None:
    assert World().run(lambda sim: count(sim, 3)) == 3
    assert repr(World("ef1:AA")) == "World('ef1:AA')"
    with pytest.raises(BadToken):
        World("nonsense").run(lambda sim: count(sim, 3))


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        ({"strategy": "exhaustive"}, "strategy must be one of portfolio, deviations, pos, random"),
        ({"order": "soon"}, 'worlds: order must be "any" or "asyncio"'),
        ({"schedules": 0}, "worlds: schedules must be an integer >= 1, got 0"),
    ],
    ids=["strategy", "time", "schedules"],
)
def test_wrong_arguments_are_refused_at_once(arguments: dict[str, Any], said: str) -> None:
    with pytest.raises(ValueError, match=said):
        worlds(**arguments)
    with pytest.raises(TypeError, match=r"world\.run: expected a Program or a scenario"):
        World().run(3)  # type: ignore[call-overload]  # pyright: ignore[reportArgumentType, reportCallIssue]


@pytest.mark.search
def test_faults_are_drawn_and_shrunk_with_the_data() -> None:
    @settings(QUICK, max_examples=300)
    @seed(1)
    @given(n=st.integers(0, 50), world=worlds(schedules=1, faults=Faults(budget=1, crash=True)))
    def test_survives(n: int, world: World) -> None:
        def adds(sim: Simulation) -> None:
            counter = sim.spawn(Counter, "counter")
            got = sim.run(add_one(counter).attempt())
            assert n < 7 or got.map(lambda _: True).value_or(False), "a crash was not survived"

        world.run(adds)

    _, said = notes_of(test_survives)
    assert "n=7" in said
    assert "shrunk: 1 fault" in said


def test_the_first_example_does_not_pay_for_the_patches(monkeypatch: pytest.MonkeyPatch) -> None:
    """Hypothesis takes the time of drawing out of that of the test, which has a deadline."""
    campaigns: list[None] = []

    def counted() -> AbstractContextManager[None]:
        campaigns.append(None)
        return guarded()

    monkeypatch.setattr(hypothesis_worlds, "guarded", counted)

    @settings(QUICK, max_examples=3)
    @given(world=worlds(schedules=1))
    def test(world: World) -> None:
        before = len(campaigns)
        world.run(pure(1))
        assert (before, len(campaigns)) == (1, 2)
        campaigns.clear()

    test()


@pytest.mark.search
def test_a_deadline_is_for_the_test_and_not_for_its_runs(monkeypatch: pytest.MonkeyPatch) -> None:
    now = [0.0]

    def slowly(sim: Simulation) -> None:
        del sim
        now[0] += 10

    @settings(QUICK, deadline=1000, max_examples=3)
    @given(slow=st.just(0) | st.just(10), world=worlds(schedules=2))
    def test(slow: int, world: World) -> None:
        world.run(slowly)
        now[0] += slow

    monkeypatch.setattr("time.perf_counter", lambda: now[0])
    monkeypatch.setattr(hypothesis_worlds, "perf_counter", lambda: now[0])
    with pytest.raises(DeadlineExceeded, match=r"took (9|10)\d{3}\."):
        test()


def test_the_error_for_what_is_no_program_names_the_method_of_the_world() -> None:
    programs: list[Any] = [3]
    with pytest.raises(TypeError, match=r"^world\.run_all: programs\[0\] must be a Program"):
        World().run_all(programs)
