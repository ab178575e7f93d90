"""If a fault lets two workflows overlap, the report names their race, and draws what differs."""

import asyncio
import re
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import pytest

from effactor import Actor, ActorRef, Do, actormethod, free_ask, free_sleep, program, spaced
from effactor.errors import AskFailed
from effactor.faults import Faults
from effactor.interpreters import Simulation, SimulationFailure, explore

pytestmark = pytest.mark.search


class Door(Actor[Any]):
    """A lock that forgets its holder when it restarts."""

    holder = ""

    @actormethod
    def enter(self, name: str) -> str:
        self.holder = self.holder or name
        return "granted" if self.holder == name else "busy"

    @actormethod
    def leave(self, name: str) -> None:
        if self.holder == name:
            self.holder = ""


class Stock(Actor[Any]):
    sold = 0

    @actormethod
    def read(self) -> int:
        return self.sold

    @actormethod
    def write(self, sold: int) -> None:
        self.sold = sold


@program
def sell(name: str, door: ActorRef[Any], stock: ActorRef[Any]) -> Do[None, Any]:
    while (yield from free_ask(door, Door.enter(name)).retry(spaced(1))) == "busy":
        yield from free_sleep(0.25)
    sold = yield from free_ask(stock, Stock.read())
    yield from free_sleep(2)
    yield from free_ask(stock, Stock.write(sold + 1))
    yield from free_ask(door, Door.leave(name)).retry(spaced(1))


def programs(names: str) -> Callable[[Simulation], None]:
    def scenario(sim: Simulation) -> None:
        door = sim.spawn(Door, "door")
        stock = sim.spawn(Stock, "stock")
        sim.run_all([sell(name, door, stock) for name in names])
        assert sim.actor(stock).sold == len(names)

    return scenario


class Till:
    sold = 0


async def tasks(sim: Simulation) -> None:
    door = await sim.system.spawn(Door, "door")
    till = Till()
    till.sold = 0

    async def ask(message: Any) -> Any:
        while True:
            with suppress(AskFailed):
                return await door.ask(message)

    async def sell(name: str) -> None:
        while await ask(Door.enter(name)) == "busy":  # noqa: ASYNC110
            await asyncio.sleep(0.25)
        sold = till.sold
        await asyncio.sleep(2)
        till.sold = sold + 1
        await ask(Door.leave(name))

    await asyncio.gather(*map(sell, "abc"))
    assert till.sold == 3


def failure_of(scenario: Any, seed: int = 0, max_delay: float = 0) -> SimulationFailure:
    faults = Faults(restart=["/door"])
    failure = explore(scenario, 300, seed, faults=faults, max_delay=max_delay).failure
    assert failure is not None
    return failure


@pytest.mark.parametrize(("names", "max_delay"), [("ab", 0), ("abcd", 1)])
def test_the_race_of_two_programs_has_its_cause_and_lines(names: str, max_delay: float) -> None:
    report = failure_of(programs(names), max_delay=max_delay).explain(1000)
    assert re.search(r"cause: +read\(\) from \S+ came between read\(\) and write\(\d\)", report)
    assert re.search(r"lines: +sell#\d at \S+ and \S+, sell#\d at ", report)
    assert "without the restart of door" in report


@pytest.mark.parametrize("seed", range(2))
def test_the_race_of_two_tasks_on_a_variable_has_its_cause_and_lines(seed: int) -> None:
    report = failure_of(tasks, seed).explain(1000)
    assert re.search(r"cause: +read till.sold from \S+ came between", report)
    assert "lines:" in report
    assert len(re.findall("-'granted'-", report)) >= 2


def test_a_diagram_draws_a_second_lease_amid_polling() -> None:
    class Leases(Actor[str]):
        is_taken = False

        def on_receive(self, message: str) -> str:
            was_taken = self.is_taken
            self.is_taken |= message == "lease"
            return "the job" if message == "lease" and not was_taken else "nothing"

    async def once(sim: Simulation) -> None:
        door = await sim.system.spawn(Leases, "door")
        replies: list[str] = []
        for number in range(60):
            with suppress(AskFailed):
                replies.append(await door.ask("lease" if number in {0, 30} else f"poll {number}"))
        assert replies.count("the job") <= 1

    failure = failure_of(once)
    lines = failure.explain(100).partition("raised:")[0].splitlines()
    after_fault = lines[next(n for n, line in enumerate(lines) if "<- fault" in line) :]
    assert any("-'lease'-" in line for line in after_fault)
    assert any("-'the job'-" in line for line in after_fault)
    assert failure.diagram().count("the job") == 2
