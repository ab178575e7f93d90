"""Experiments show which workflows a failure needs, and which of their steps race."""

import asyncio
import re
import sqlite3
import threading
import time
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from hypothesis import Phase, given, settings

from effactor import Actor, ActorRef, Do, free_ask, free_tell, program
from effactor.interpreters import Simulation, SimulationFailure, explore, replay
from effactor.testing import World, worlds
from effactor_interpreters.simulation.choices.token import decode
from effactor_interpreters.simulation.exploration import trials
from effactor_interpreters.simulation.exploration.explore import failure_with_racers
from effactor_interpreters.simulation.shrinking import racers
from effactor_interpreters.simulation.stepping.simulated_world import current_world
from effactor_interpreters.simulation.workflows.swaps import deciding_swap

pytestmark = pytest.mark.search

STOCK: ActorRef[str] = ActorRef.at("/stock")


class Stock(Actor[str]):
    """Each message changes its state, so a comparison of two runs would blame anybody."""

    def __init__(self) -> None:
        self.log: list[str] = []

    def on_receive(self, message: str) -> int:
        self.log.append(message)
        return 1 - self.log.count("take")


def asks(name: str, *messages: str) -> Any:
    @program
    def workflow() -> Do[None, Any]:
        for message in messages:
            yield from free_ask(STOCK, message)

    return workflow().named(name)


BROWSE = asks("browse", "look", "look", "look")


@program
def buy() -> Do[None, Any]:
    yield from free_ask(STOCK, "look")
    if (yield from free_ask(STOCK, "count")):
        yield from free_ask(STOCK, "look")
        yield from free_tell(STOCK, "take")


def shop(programs: list[Any], is_wrong: Callable[[list[str]], bool]) -> Any:
    def test(sim: Simulation) -> None:
        stock = sim.spawn(Stock, "stock")
        sim.run_all(programs)
        sim.settle()
        assert not is_wrong(sim.actor(stock).log), "wrong"

    return test


def is_oversold(log: list[str]) -> bool:
    return log.count("take") > 1


def in_order(*messages: str) -> Callable[[list[str]], bool]:
    return lambda log: tuple(each for each in log if each in messages) == messages


TWO_BUYERS = shop([BROWSE, buy(), BROWSE, buy(), BROWSE], is_oversold)
LOST_RACE = r"'count' from buy#\d came between 'count' and 'take' from buy#\d"


def failure_of(scenario: Any, **options: Any) -> SimulationFailure:
    failure = explore(scenario, 500, **options).failure
    assert failure is not None
    return failure


def test_the_report_marks_the_messages_that_race_and_names_no_other_workflow() -> None:
    failure = failure_of(TWO_BUYERS)
    assert failure._details.race == "'count' from buy#2 came between 'count' and 'take' from buy#1"
    text = failure.explain(120)
    assert re.findall(r"'(\w+)'.*<- cause", text) == ["count", "count", "take"]
    assert "rest:    the timing of 3 more workflows does not matter" in text
    assert failure._details.passing == (
        "if stock receives 'take' from buy#1 before 'count' from buy#2",
        "then stock replies 0 to buy#2, not 1",
    )
    for report in (text, failure.diagram(), failure.html().rpartition("<details")[0]):
        assert "browse" not in report


def test_of_many_workflows_with_the_same_race_two_remain() -> None:
    async def test(sim: Simulation) -> None:
        stock = await sim.system.spawn(Stock, "stock")
        await asyncio.gather(*(sim.system.run_free(buy()) for _ in range(6)))
        await stock.ask("look")
        assert not is_oversold(sim.actor(stock).log)

    failure = failure_of(test)
    assert re.fullmatch(LOST_RACE, failure._details.race)
    names = set(re.findall(r"buy#\d", failure._details.race))
    assert len(names) == 2
    assert " and 1 more afterwards" in failure.explain()  # each of them would take the only item
    # In the run that passes, they begin in another order and so get other numbers.
    diagrams = failure.html().partition("The failure needs")[0]
    assert set(re.findall(r"buy#\d", diagrams)) == names


def test_preconditions_are_named_in_one_line() -> None:
    programs = [asks("audit", "audit"), asks("pay", "check", "act"), BROWSE]
    programs += [asks("cancel", "cancel"), asks("enable", "enable")]
    failure = failure_of(shop(programs, in_order("enable", "check", "cancel", "act", "audit")))
    assert (
        failure._details.race == "'cancel' from cancel#1 came between 'check' and 'act' from pay#1"
    )
    text = failure.explain(120)
    assert "  needs:   enable#1 first; audit#1 afterwards\n" in text
    assert text.count("enable#1") == 1
    assert "the timing of 1 more workflow does" in text
    assert "The failure needs enable#1 first; audit#1 afterwards." in failure.html()


def test_a_workflow_that_could_not_be_moved_is_not_called_unrelated(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(racers._Experiments, "_followed_order", lambda *_: False)
    programs = [asks("open", "open"), asks("pay", "check", "act"), asks("undo", "undo"), BROWSE]
    text = failure_of(shop(programs, in_order("open", "check", "undo", "act"))).explain(200)
    assert "1 more workflow does not matter; 1 more workflow may have to run before or" in text


def test_two_whole_workflows_in_the_wrong_order_are_racers() -> None:
    programs = [BROWSE, asks("start", "look", "open"), BROWSE, asks("client", "use", "look")]
    failure = failure_of(shop(programs, in_order("use", "open")))
    assert failure._details.race == "'use' from client#1 came before 'open' from start#1"
    assert "needs:" not in failure.explain()
    assert "browse" not in failure.explain()


def test_a_failure_in_the_middle_of_a_run_is_explained() -> None:
    def test(sim: Simulation) -> None:
        log = sim.actor(sim.spawn(Stock, "stock")).log
        sim.always(lambda: not in_order("lock", "read")(log) or "unlock" in log, name="unlocked")
        sim.run_all([BROWSE, asks("write", "lock", "unlock"), asks("read", "look", "read"), BROWSE])

    failure = failure_of(test)
    assert failure._details.race == "'lock' from write#1 came before 'read' from read#1"
    assert "browse" not in failure.explain()


def test_a_failure_in_each_order_has_no_racers() -> None:
    failure = failure_of(shop([BROWSE] * 3, lambda _: True))
    assert failure._details.race == ""
    assert "rest:" not in failure.explain()


def test_a_race_within_one_of_many_workflows_names_its_subtasks() -> None:
    async def test(sim: Simulation) -> None:
        stock = await sim.system.spawn(Stock, "stock")

        async def buy_twice() -> None:
            await asyncio.gather(sim.system.run_free(buy()), sim.system.run_free(buy()))

        await asyncio.gather(*(sim.system.run_free(BROWSE) for _ in range(3)), buy_twice())
        await stock.ask("look")
        assert not is_oversold(sim.actor(stock).log)

    failure = failure_of(test)
    assert re.fullmatch(LOST_RACE, failure._details.race)
    assert "browse" not in failure.explain()


def test_a_failure_in_another_line_does_not_make_a_precondition_unrelated() -> None:
    def test(sim: Simulation) -> None:
        log = sim.actor(sim.spawn(Stock, "stock")).log
        sim.run_all([asks("open", "open"), asks("pay", "check", "act"), asks("undo", "undo")])
        assert log[0] == "open" or not has_other_bug
        assert log != ["open", "check", "undo", "act"]

    has_other_bug = False
    run = replay(test, failure_of(test).token)
    has_other_bug = True
    failure = failure_with_racers(run, trials.Trials(test, 0, 1000))
    assert "needs:   open#1 first" in failure.explain()


def test_a_workflow_that_only_an_unrelated_one_needs_is_unrelated_too() -> None:
    def is_wrong(log: list[str]) -> bool:
        is_frozen = log.index("freeze") < log.index("act") < log.index("thaw")
        return in_order("check", "undo", "act")(log) and not is_frozen

    programs = [asks("freeze", "freeze"), asks("thaw", "thaw"), asks("pay", "check", "act")]
    failure = failure_of(shop([*programs, asks("undo", "undo")], is_wrong), strategy="deviations")
    assert failure._details.race == "'undo' from undo#1 came between 'check' and 'act' from pay#1"
    assert "thaw#1" not in failure.explain()


async def browse(stock: ActorRef[str], times: int = 3) -> None:
    for _ in range(times):
        await stock.ask("look")


def test_a_deadlock_of_tasks_that_ask_under_their_locks_names_no_other_workflow() -> None:
    async def test(sim: Simulation) -> None:
        stock = await sim.system.spawn(Stock, "stock")
        locks = [asyncio.Lock(), asyncio.Lock()]

        async def transfer(first: int, delay: int) -> None:
            await browse(stock, delay)
            async with locks[first]:
                await stock.ask("count")
                async with locks[1 - first]:
                    pass

        await asyncio.gather(browse(stock), transfer(0, 0), browse(stock), transfer(1, 4))

    text = failure_of(test).explain()
    assert "the timing of 2 more workflows" in text
    assert "browse#" not in text


@pytest.mark.parametrize("seed", range(3))
def test_a_timeout_within_one_workflow_is_not_blamed_on_others(seed: int) -> None:
    async def test(sim: Simulation) -> None:
        stock = await sim.system.spawn(Stock, "stock")

        async def pay() -> None:
            try:
                async with asyncio.timeout(0.3):
                    await stock.ask("pay")
            except TimeoutError:
                raise AssertionError("timed out") from None

        await asyncio.gather(browse(stock), pay(), browse(stock), browse(stock))

    failure = failure_of(test, seed=seed)
    assert re.search(
        "timeout of pay#1 expired|timer of asyncio in pay#1 fired", failure._details.race
    )
    assert "browse#" not in failure.explain()


def test_threads_that_the_test_starts_are_named_with_their_variable() -> None:
    def test() -> None:
        row = {"n": 0}

        def idle(times: int = 3) -> None:
            for _ in range(times):
                time.sleep(0.001)

        def add(delay: int) -> None:
            idle(delay)
            before = row["n"]
            idle(1)
            row["n"] = before + 1

        threads = [threading.Thread(target=add, args=[delay]) for delay in (0, 5)]
        threads += [threading.Thread(target=idle) for _ in range(2)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        assert row["n"] == 2

    failure = failure_of(test)
    assert re.match(
        r"read row\['n'\] from add#\d came between read .* from add#", failure._details.race
    )
    assert "idle#" not in failure.explain()


def test_the_statements_of_the_racers_are_named_among_many_threads(tmp_path: Path) -> None:
    def run(*statements: str) -> Any:
        with closing(sqlite3.connect(tmp_path / "bank.db", isolation_level=None)) as db:
            db.execute("PRAGMA synchronous = OFF")
            return [db.execute(each).fetchall() for each in statements][-1]

    def reset() -> None:
        run("DROP TABLE IF EXISTS wallet", "CREATE TABLE wallet AS SELECT 0 AS balance")

    async def deposit() -> None:
        [(balance,)] = await asyncio.to_thread(run, "SELECT balance FROM wallet")
        await asyncio.to_thread(run, f"UPDATE wallet SET balance = {balance + 1}")  # noqa: S608

    async def browse() -> None:
        for _ in range(3):
            await asyncio.to_thread(run, "SELECT count(*) FROM wallet")

    async def test() -> None:
        await asyncio.gather(deposit(), deposit(), *(browse() for _ in range(7)))
        assert run("SELECT balance FROM wallet") == [(2,)]

    failure = failure_of(test, reset=reset)
    assert re.match(
        r"deposit#\d ran `SELECT balance FROM wallet` before deposit", failure._details.conflict
    )
    assert "browse" not in failure.explain()


@pytest.mark.parametrize(
    "conditions", [{"order": "asyncio"}, {"max_delay": 0}, {"delivery": "network"}]
)
def test_the_experiments_have_the_conditions_of_the_search(conditions: dict[str, Any]) -> None:
    seen = []

    def test(sim: Simulation) -> None:
        world = current_world.get()
        assert world is not None
        seen.append(world.conditions)
        TWO_BUYERS(sim)

    failure = failure_of(test, **conditions)
    assert re.fullmatch(LOST_RACE, failure._details.race)
    seen.append(decode(failure._details.passing_token, None).conditions)
    for name, value in conditions.items():
        assert {getattr(each, name) for each in seen} == {value}
    assert replay(test, failure._details.passing_token).ok


def test_the_experiments_do_not_change_the_failing_run(monkeypatch: pytest.MonkeyPatch) -> None:
    explained = failure_of(TWO_BUYERS)
    monkeypatch.setattr(trials, "find_racers", lambda *_: None)
    unexplained = failure_of(TWO_BUYERS)
    assert "browse" in unexplained.explain()
    assert explained.token == unexplained.token


def test_hypothesis_reports_the_racers() -> None:
    @settings(derandomize=True, database=None, phases=[Phase.generate])
    @given(worlds())
    def test(world: World) -> None:
        world.run(TWO_BUYERS)

    with pytest.raises(AssertionError) as raised:
        test()
    notes = "\n".join(raised.value.__notes__)
    assert re.search(LOST_RACE, notes)
    assert "browse" not in notes


@pytest.mark.parametrize(("earlier", "later"), ["ax", "ay", "az", "by", "bz", "cz"])
def test_the_binary_search_finds_the_one_swap_that_decides(earlier: str, later: str) -> None:
    def has_passed(order: str) -> bool:
        return order.index(later) < order.index(earlier)

    swap = deciding_swap("axbycz", "abc", "axbycz", "".join, has_passed)
    assert swap is not None
    assert (swap.earlier, swap.later) == (earlier, later)
    assert swap.failing.replace(earlier + later, later + earlier) == swap.passing
