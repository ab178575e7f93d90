"""The search holds back one request or one task while all others continue."""

import asyncio
import re
import socket
from functools import partial
from typing import Any

import anyio
import pytest
from simulation.stale_cache import connection, serving, stale_cache

from effactor.interpreters import Verdict, explore, replay
from effactor_interpreters.simulation.exploration.search_loop import search
from effactor_interpreters.simulation.exploration.trials import Trials
from effactor_interpreters.simulation.scenario.arguments import as_scenario
from effactor_interpreters.simulation.strategies.pausing import Pausing

pytestmark = pytest.mark.search


def held_for(verdict: Verdict) -> int:
    """Return for how many steps the only deviation of a failure has held something back."""
    assert verdict.failure is not None
    (deviation,) = verdict.failure.deviations
    held = re.search(r", which was held back for (\d+) steps$", deviation)
    assert held is not None, deviation
    return int(held[1])


@pytest.mark.parametrize("seed", range(3))
def test_a_stale_cache_is_found_and_told_as_one_request_that_was_held_back(seed: int) -> None:
    verdict = explore(stale_cache, 200, seed)
    assert held_for(verdict) > 10
    assert verdict.failure is not None
    assert verdict.failure._details.runs_in_asyncio_order == 0
    assert replay(stale_cache, verdict.failure.token).deviations == verdict.failure.deviations


def test_one_deviation_holds_back_a_packet_in_the_order_of_asyncio_too() -> None:
    assert held_for(explore(stale_cache, 200, strategy="deviations(1)", order="asyncio")) > 10


async def reader_between_two_steps_of_a_writer(before: int, after: int) -> None:
    """Fail if a reader makes all its steps but the last, then a writer all, then the reader."""
    log: list[str] = []

    async def work(name: str, steps: int) -> None:
        for _ in range(steps):
            log.append(name)
            await asyncio.sleep(0)

    await asyncio.gather(work("r", before + 1), work("w", after))
    assert "".join(log) != "r" * before + "w" * after + "r"


@pytest.mark.parametrize("seed", range(3))
def test_the_portfolio_lets_a_task_get_ahead_and_then_holds_it_back(seed: int) -> None:
    # `pos` finds this in one of some thousand runs.
    assert not explore(partial(reader_between_two_steps_of_a_writer, 20, 40), 200, seed).ok


def test_pos_lets_one_task_of_a_test_wait_for_many_steps_of_another() -> None:
    assert not explore(partial(reader_between_two_steps_of_a_writer, 1, 15), 100, 0, "pos").ok


def test_a_task_that_is_held_back_does_not_stop_the_packets_of_others() -> None:
    async def test() -> None:
        ended: list[str] = []

        async def compute() -> None:
            ended.append("task")

        async def ask(request: Any) -> None:
            for _ in range(3):
                await request("statement")
            ended.append("requests")

        async with serving(), connection() as request:
            await asyncio.gather(compute(), ask(request))
        assert ended[0] == "task"

    assert held_for(explore(test, 200, strategy="deviations(1)", max_delay=0)) > 10


def test_a_task_is_not_held_back_for_ever_while_others_are_busy_because_they_wait_for_it() -> None:
    async def cancel_with_anyio() -> None:
        with anyio.CancelScope() as scope:
            scope.cancel()
            await anyio.sleep_forever()

    async def count_until(task: asyncio.Task[None]) -> None:
        turns = 0
        while not task.done():
            turns += 1
            await asyncio.sleep(0.0001)

    async def work() -> None:
        for _ in range(6):
            await cancel_with_anyio()
            await asyncio.sleep(0.0001)

    async def test() -> None:
        task = asyncio.create_task(work())
        await asyncio.gather(task, count_until(task))

    trials = Trials(as_scenario("explore", test), 0, max_steps=700)
    found = search(Pausing(0), trials, 12)
    assert found.failing is None


def test_a_socket_is_not_read_again_before_the_task_that_it_has_woken_resumes() -> None:
    async def wait_until_readable(sock: socket.socket) -> None:
        loop = asyncio.get_running_loop()
        readable = loop.create_future()
        loop.add_reader(sock, readable.set_result, None)  # a second call would raise
        await readable
        loop.remove_reader(sock)

    async def send(sock: socket.socket) -> None:
        for _ in range(4):
            sock.send(b"x")
            await asyncio.sleep(0)

    async def test() -> None:
        one, other = socket.socketpair()
        with one, other:
            await asyncio.gather(wait_until_readable(one), send(other))

    verdict = explore(test, 200, strategy="deviations(2)")
    assert verdict.ok, verdict
