"""Production logs each restart once, and each tell or stop to a path that never existed."""

import asyncio
import logging
from contextlib import suppress
from typing import Any

import pytest
from effort import SEED
from provoked import warns_in_summary
from worlds import Live, LiveQueued, World

from effactor import Actor, ActorRef, ActorSystem, free_ask, free_stop, free_tell, gather, program
from effactor.actors import AllForOneStrategy, Directive, OneForOneStrategy, virtual
from effactor.errors import ActorStopped
from effactor.interpreters import Simulation, explore, simulate

in_production = pytest.mark.parametrize("world", [Live(), LiveQueued()], ids=["live", "queued"])


class Stock(Actor[str]):
    def on_receive(self, message: str) -> None:
        if message == "crash":
            raise KeyError(message)


def lines_of(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [record.getMessage() for record in caplog.records if record.levelno >= logging.WARNING]


@in_production
@pytest.mark.parametrize("way", ["ask", "program", "tell"])
def test_each_restart_is_logged_once_with_its_traceback(
    world: World, way: str, caplog: pytest.LogCaptureFixture
) -> None:
    async def body(system: ActorSystem) -> None:
        stock = await system.spawn(Stock, "stock")
        for _ in range(2):
            if way == "ask":
                with pytest.raises(KeyError):
                    await stock.ask("crash")
            elif way == "program":
                await system.run_free(free_ask(stock, "crash").attempt())
            else:
                await stock.tell("crash")
            await stock.ask("look")

    world.run(body)
    told = "/sim/stock failed while handling <str>, and restarts"
    asked = "/sim/stock restarts after KeyError('crash')"
    assert lines_of(caplog) == [told if way == "tell" else asked] * 2
    assert all(record.exc_info for record in caplog.records)


async def test_the_restart_of_a_sibling_is_logged(caplog: pytest.LogCaptureFixture) -> None:
    async with ActorSystem("shop", strategy=AllForOneStrategy()) as system:
        await system.spawn(Stock, "a")
        await (await system.spawn(Stock, "b")).tell("crash")
        await asyncio.sleep(0)
    assert lines_of(caplog) == [
        "/shop/b failed while handling <str>, and restarts",
        "/shop/a restarts after KeyError('crash')",
    ]


async def test_an_actor_that_resumes_logs_no_restart(caplog: pytest.LogCaptureFixture) -> None:
    resumes = OneForOneStrategy(decider={KeyError: Directive.RESUME})
    async with ActorSystem("shop", strategy=resumes) as system:
        stock = await system.spawn(Stock, "stock")
        await system.run_free(free_ask(stock, "crash").attempt())
        await stock.tell("crash")
    assert lines_of(caplog) == ["/shop/stock failed while handling <str>"]


async def test_a_concurrent_actor_logs_one_traceback(caplog: pytest.LogCaptureFixture) -> None:
    async with ActorSystem("shop") as system:
        await (await system.spawn(Stock, "stock", concurrency=2)).tell("crash")
    assert lines_of(caplog)[1:] == ["/shop/stock restarts after KeyError('crash')"]
    assert [bool(record.exc_info) for record in caplog.records] == [True, False]


TYPO: ActorRef[str] = ActorRef.at("/stok")


@program
def send(way: str) -> Any:
    yield from free_tell(TYPO, "tea") if way == "free_tell" else gather([free_stop(TYPO)] * 2)


async def misspell(system: ActorSystem, way: str) -> None:
    if way == "tell":
        await system.tell(TYPO, "tea")
    elif way == "stop":
        await system.stop(TYPO)
    else:
        await system.run_free(send(way))


WAYS = ["free_tell", "free_stop", "tell", "stop"]


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("others", [0, 30])
async def test_a_path_that_never_existed_is_logged_once_with_the_nearest_path(
    way: str, others: int, caplog: pytest.LogCaptureFixture
) -> None:
    async with ActorSystem("shop") as system:
        await system.spawn(Stock, "stock")
        for number in range(others):
            await system.spawn(Stock, f"x{number}")
        await misspell(system, way)
        await misspell(system, way)
        [line] = lines_of(caplog)
    assert "/shop/stok" in line
    assert "did you mean /stock?" in line


@pytest.mark.parametrize("way", WAYS)
def test_a_path_that_never_existed_fails_a_test_with_its_line(way: str) -> None:
    async def scenario(sim: Simulation) -> None:
        await sim.system.spawn(Stock, "stock")
        await misspell(sim.system, way)

    error = simulate(scenario).error
    assert isinstance(error, ActorStopped)
    function = send.__wrapped__ if way.startswith("free") else misspell
    offset = {"tell": 2, "stop": 4}.get(way, 2)
    assert f"unknown_paths.py:{function.__code__.co_firstlineno + offset} " in error.__notes__[-1]
    assert "/stok does not exist (did you mean /stock?)" in str(error)


@pytest.mark.parametrize("excuse", ["allowed", "fault"])
def test_a_test_may_expect_a_path_that_never_existed(excuse: str) -> None:
    def scenario(sim: Simulation) -> None:
        stock = sim.spawn(Stock, "stock")
        if excuse == "allowed":
            sim.allow(ActorStopped)
        else:
            sim.crash(stock)
        sim.run(free_tell(TYPO, "tea"))

    assert simulate(scenario).ok


def test_an_actor_that_has_stopped_or_is_virtual_causes_no_warning(
    caplog: pytest.LogCaptureFixture,
) -> None:
    def scenario(sim: Simulation) -> None:
        stock = sim.spawn(Stock, "stock")
        for ref in (stock, stock, ActorRef.at("/stock"), virtual(Stock, "tea")):
            sim.run(free_stop(ref))
            sim.settle()
        assert lines_of(caplog) == []
        sim.run(free_tell(ActorRef.at("/stock"), "tea"))
        caplog.clear()

    verdict = explore(scenario, 3, seed=SEED)
    assert verdict.ok
    assert verdict.warnings == ()


async def test_a_path_that_the_system_has_forgotten_causes_no_warning(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async with ActorSystem("shop") as system:
        for number in range(1001):
            stock = await system.spawn(Stock, f"x{number}")
            await stock.stop()
            await stock.join()
        await system.stop(ActorRef.at("/x0"))
    assert lines_of(caplog) == []


@pytest.mark.parametrize("way", ["program", "timer"])
def test_the_error_names_the_actor_that_has_sent_the_message(way: str) -> None:
    class Clerk(Actor[str]):
        def on_receive(self, message: str) -> object:
            if way == "timer":
                return self.context.schedule_once(1, message, to=TYPO)
            return free_tell(TYPO, message)

    def scenario(sim: Simulation) -> None:
        sim.run(free_tell(sim.spawn(Clerk), "tea"))
        sim.settle()

    error = simulate(scenario).error
    assert isinstance(error, ActorStopped)
    assert error.__notes__[-1].startswith("the tell from Clerk, at ")


@pytest.mark.parametrize(
    ("path", "is_hidden", "warns"),
    [("/stok", True, True), ("/stok", False, False), ("/mailer", True, False)],
    ids=["hidden typo", "raised in the test", "optional actor"],
)
def test_a_fallback_does_not_hide_a_typo_in_a_path(path: str, is_hidden: bool, warns: bool) -> None:
    def scenario(sim: Simulation) -> None:
        sim.spawn(Stock, "stock")
        ask = free_ask(ActorRef.at(path), "tea")
        with suppress(ActorStopped):
            sim.run(ask.attempt() if is_hidden else ask)

    with warns_in_summary("/stok does not exist", when=warns):
        verdict = explore(scenario, 3, seed=SEED)
    assert verdict.ok
    assert ["did you mean /stock?" in each for each in verdict.warnings] == [True] * warns
