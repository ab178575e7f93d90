"""The recipes and warnings in docs/workflows and docs/live hold, where no example runs them."""

import asyncio
import math
import subprocess
import sys
import threading
from pathlib import Path
from typing import Any, Final

import pytest
from common import Put, Refused, Slow, log, outcome
from fragments import blocks, define

from effactor import (
    Actor,
    ActorSystem,
    Do,
    Program,
    actormethod,
    free_ask,
    free_call,
    free_tell,
    free_thread,
    gather,
    handle,
    handler,
    program,
    race,
)
from effactor.durable import Durable
from effactor.errors import AskTimeout
from effactor.interpreters import Simulation, dry_run, simulate
from effactor.programs import Operation, step_key


def names_of_block(page: str, text: str, **names: object) -> dict[str, Any]:
    """Execute the one Python block of a page that contains *text*."""
    [block] = [each for each in blocks(page, "python") if text in each]
    return define(block, **names)


def test_a_dry_run_sends_only_the_request_that_is_no_step() -> None:
    def post(url: str) -> None:
        log.append(url)

    @program
    def order() -> Do[None]:
        post("/direct")
        yield from free_thread(post, "/step")

    trace = dry_run(order())
    assert log == ["/direct"]
    assert "post('/step')" in str(trace)
    assert "/direct" not in str(trace)


async def charge(card: str) -> None:
    log.append(card)
    await asyncio.sleep(1)
    if card == "expired":
        raise Refused


def pay(card: str) -> Program[None, Refused]:
    return free_call(charge, card).refine(Refused)


def test_a_race_of_payments_charges_both_cards() -> None:
    assert simulate(race(pay("visa"), pay("mastercard"))).ok
    assert sorted(log) == ["mastercard", "visa"]
    assert isinstance(simulate(race(pay("expired"), pay("mastercard"))).error, Refused)


@pytest.mark.parametrize("tried", [["visa"], ["expired", "mastercard"]])
def test_a_fallback_tries_the_second_card_only_after_a_refusal(tried: list[str]) -> None:
    assert simulate(pay(tried[0]).or_else(pay("mastercard"))).ok
    assert log == tried


def test_a_fork_ends_with_its_workflow_and_a_tell_does_not() -> None:
    async def send(receipt: str) -> None:
        await asyncio.sleep(10)
        log.append(receipt)

    class Mailer(Actor[str]):
        async def on_receive(self, message: str) -> None:
            await send(message)

    async def scenario(sim: Simulation) -> None:
        forked = free_call(send, "forked").fork()
        await sim.system.run_free(forked.then(free_tell(sim.spawn(Mailer), "told")))
        await asyncio.sleep(60)

    assert simulate(scenario).ok
    assert log == ["told"]


def test_the_circuit_breaker_opens_after_three_errors_and_closes_later() -> None:
    async def fetch(url: str) -> str:
        log.append(url)
        if len(log) <= 3:
            raise ConnectionError
        return "200 OK"

    rates = names_of_block("workflows/timeouts-and-retries.md", "class Rates", fetch=fetch)["Rates"]

    async def scenario(sim: Simulation) -> str:
        breaker = sim.spawn(rates)
        for _ in range(5):
            assert isinstance(await outcome(breaker.ask(rates.get())), ConnectionError)
        assert len(log) == 3
        await asyncio.sleep(30)
        return await breaker.ask(rates.get())

    assert simulate(scenario).value == "200 OK"


def test_a_handler_gives_the_asks_of_branches_a_timeout() -> None:
    impatient = names_of_block("workflows/effects.md", "impatient =", handle=handle)["impatient"]

    async def scenario(sim: Simulation) -> object:
        shops = [sim.spawn(lambda: Slow(1)), sim.spawn(lambda: Slow(60))]
        asks = gather([free_ask(shop, "tea") for shop in shops])
        return await outcome(sim.system.run_free(impatient(asks)))

    assert isinstance(simulate(scenario).value, AskTimeout)


def test_that_handler_keeps_the_timeout_of_a_refund() -> None:
    impatient = names_of_block("workflows/effects.md", "impatient =", handle=handle)["impatient"]

    async def scenario(sim: Simulation) -> object:
        refund = free_ask(sim.spawn(lambda: Slow(60)), "refund", timeout=math.inf)
        return await sim.system.run_free(impatient(refund.map(lambda _: "refunded")))

    assert simulate(scenario).value == "refunded"


def charge_at_second_attempt() -> None:
    log.append(step_key())
    if len(log) == 1:
        raise ConnectionError


@program
def retried_payment() -> Do[None, Any]:
    yield from free_call(charge_at_second_attempt).retry(3, on=ConnectionError)


@pytest.mark.parametrize("is_durable", [False, True])
def test_a_retry_keeps_its_key_under_the_handler_that_logs(*, is_durable: bool) -> None:
    [block] = [each for each in blocks("workflows/effects.md", "python") if "def log(" in each]
    logged = handle(Operation)(define(block.partition("\nprint(")[0])["log"])

    async def scenario(sim: Simulation) -> None:
        if not is_durable:
            await sim.system.run_free(logged(retried_payment()))
            return
        async with Durable(sim.system, "runs.db", [retried_payment], handlers=logged) as durable:
            await durable.run(retried_payment(), id="payment")

    assert simulate(scenario).ok
    first_key, second_key = log
    assert first_key == second_key


def test_only_a_plain_handler_moves_to_the_thread() -> None:
    class Fetcher(Actor[str | Put]):
        @handler
        async def on_the_loop(self, message: str) -> threading.Thread:
            return threading.current_thread()

        def on_receive(self, message: object) -> threading.Thread:
            return threading.current_thread()

    async def main() -> None:
        async with ActorSystem(dispatchers={"http": 1}) as system:
            fetcher = await system.spawn(Fetcher, dispatcher="http")
            assert await fetcher.ask("/home") is threading.current_thread()
            assert await fetcher.ask(Put(1)) is not threading.current_thread()

    asyncio.run(main())


def run_script(text: str, folder: Path) -> subprocess.CompletedProcess[str]:
    (folder / "script.py").write_text(text, encoding="utf-8")
    command = [sys.executable, "script.py"]
    return subprocess.run(
        command, cwd=folder, capture_output=True, text=True, check=False, timeout=120
    )


@pytest.mark.process
def test_the_flask_application_answers_and_exits_without_a_shutdown(tmp_path: Path) -> None:
    request = 'print(create_app().test_client().get("/stock").json)'
    ran = run_script("\n".join([*blocks("live/blocking-code.md", "python"), request]), tmp_path)
    assert (ran.returncode, ran.stdout, ran.stderr) == (0, "['tea']\n[]\n", "")


RENDERING: Final = """
import asyncio
from functools import partial
from threading import Lock as connect
from effactor import Actor, ActorSystem

class Renderer(Actor):
    def __init__(self, connection=None):
        self.connection = connection

    def on_started(self):
        self.connection = connect()

    def on_receive(self, message):
        return self.connection.acquire()

async def main():
    async with ActorSystem() as system:
        renderer = await system.spawn(Renderer, dispatcher="process")
        print(await renderer.ask("page"))
        await system.spawn(partial(Renderer, connect()), dispatcher="process")

if __name__ == "__main__":
    asyncio.run(main())
"""


@pytest.mark.process
def test_a_connection_is_opened_on_the_host_and_cannot_be_sent_there(tmp_path: Path) -> None:
    ran = run_script(RENDERING, tmp_path)
    assert ran.stdout == "True\n"
    assert "cannot pickle '_thread.lock'" in ran.stderr


class Renderer(Actor):
    rendered = 0

    @actormethod
    def render(self) -> int:
        self.rendered += 1
        return self.rendered


def test_a_simulated_restart_loses_the_state_on_a_host() -> None:
    async def scenario(sim: Simulation) -> list[int]:
        renderer = await sim.system.spawn(Renderer, dispatcher="process")
        before = [await renderer.ask(Renderer.render()) for _ in range(2)]
        sim.restart(renderer)
        await asyncio.sleep(1)
        return [*before, await renderer.ask(Renderer.render())]

    assert simulate(scenario).value == [1, 2, 1]
