"""`sim.system = ActorSystem(...)` gives a simulation the options of production."""

import asyncio
from collections.abc import Callable
from contextvars import ContextVar
from typing import Any

import pytest
from every_interpreter import simulation

from effactor import Actor, ActorSystem, free_ask, free_now, free_tell, pure, streams
from effactor.actors import Directive, OneForOneStrategy
from effactor.brokers import MemoryBroker
from effactor.errors import AskTimeout
from effactor.interpreters import Simulation, explore, replay
from effactor.topics import topic

RESUMING = OneForOneStrategy(decider=lambda _: Directive.RESUME)
USER: ContextVar[str] = ContextVar("user", default="nobody")


class Counter(Actor[str]):
    def __init__(self) -> None:
        self.count = 0

    def on_receive(self, message: str) -> object:
        self.count += 1
        if message == "fail":
            raise ValueError(message)
        return USER.get() if message == "who" else self.count


def count_after_a_failure(sim: Simulation) -> object:
    sim.allow(ValueError)
    counter = sim.spawn(Counter)
    return sim.run(free_tell(counter, "fail").then(free_ask(counter, "count")))


def test_the_strategy_holds_in_each_run_of_a_search_and_in_a_replay() -> None:
    def scenario(sim: Simulation) -> None:
        sim.system = ActorSystem(strategy=RESUMING)
        assert count_after_a_failure(sim) == 1, "resumed"

    assert simulation(count_after_a_failure) == 1
    failure = explore(scenario, 5, seed=0).failure
    assert failure is not None
    assert "resumed" in str(replay(scenario, failure.token).error)


@pytest.fixture
def resuming(sim: Simulation) -> None:
    sim.system = ActorSystem(strategy=RESUMING)


@pytest.mark.usefixtures("resuming")
def test_a_fixture_can_assign_it(sim: Simulation) -> None:
    assert count_after_a_failure(sim) == 2


@pytest.fixture
async def named(sim: Simulation) -> None:
    sim.system = ActorSystem("shop")


@pytest.mark.usefixtures("named")
async def test_an_async_fixture_can_assign_it(sim: Simulation) -> None:
    assert sim.system.name == "shop"


async def test_it_is_the_system_of_code_that_names_none(sim: Simulation) -> None:
    sim.system = ActorSystem()
    assert [item async for item in streams.stream_of([1])] == [1]


def test_it_has_the_default_timeout(sim: Simulation) -> None:
    sim.system = ActorSystem(ask_timeout=30)
    counter = sim.spawn(Counter)
    sim.pause(counter)
    with pytest.raises(AskTimeout, match="30 s"):
        sim.run(free_ask(counter, "count"))
    sim.resume(counter)


async def test_it_has_the_variables_and_the_broker(sim: Simulation) -> None:
    sim.system = ActorSystem(propagate=[USER], broker=MemoryBroker(), store="shop.db")
    counter = await sim.system.spawn(Counter)
    USER.set("ada")
    assert await counter.ask("who") == "ada"
    sales = topic("sales", int)
    first = asyncio.create_task(sim.system.run_free(streams.received(sales).take(1).to_list()))
    await asyncio.sleep(5)
    await sim.system.publish(sales, 3)
    assert await first == [3]


USES: list[Callable[[Simulation], object]] = [
    lambda sim: sim.system,
    lambda sim: sim.spawn(Counter),
    lambda sim: sim.run(pure(1).then(free_now())),
    lambda sim: sim.signal("go"),
]


@pytest.mark.parametrize("use", USES)
def test_a_system_that_was_used_cannot_be_replaced(use: Callable[[Simulation], object]) -> None:
    def scenario(sim: Simulation) -> None:
        use(sim)
        sim.system = ActorSystem()

    with pytest.raises(RuntimeError, match=r"too late .* assign it first"):
        simulation(scenario)


@pytest.mark.parametrize(
    ("make", "error", "text"),
    [
        (lambda: RESUMING, TypeError, "must be an ActorSystem"),
        (ActorSystem, ValueError, "was created outside of this run"),
    ],
)
def test_a_wrong_value_is_refused(
    make: Callable[[], Any], error: type[Exception], text: str
) -> None:
    value = make()

    def scenario(sim: Simulation) -> None:
        sim.system = value

    with pytest.raises(error, match=text):
        simulation(scenario)


async def test_a_system_that_was_entered_is_refused(sim: Simulation) -> None:
    async with ActorSystem() as system:
        with pytest.raises(ValueError, match="has been used or entered"):
            sim.system = system
