"""A result shows the values of the failing run, no internal names, and only advice that helps."""

import asyncio
import random
import re
from collections import deque
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, override

import pytest

from effactor import ActorRef, Do, free_call, free_inbox, free_tell, program
from effactor.durable import Durable
from effactor.interpreters import explore, simulate
from effactor.testing import crash_sweep


@dataclass
class Gateway:
    orders: list[str] = field(default_factory=list[str])


GATEWAY = Gateway()


class WrongOrder(Exception):
    @override
    def __str__(self) -> str:
        return str(GATEWAY.orders)


async def pay(order: str) -> None:
    GATEWAY.orders.append(order)


@pytest.mark.parametrize(
    "shown", [GATEWAY.orders, {"orders": GATEWAY.orders}, deque([GATEWAY.orders]), GATEWAY, None]
)
def test_an_error_has_the_values_of_the_failing_run(shown: object) -> None:
    async def scenario() -> None:
        GATEWAY.orders.clear()
        await asyncio.gather(pay("a"), pay("b"))
        if GATEWAY.orders != ["a", "b"]:
            raise WrongOrder if shown is None else AssertionError(shown)

    failure = explore(scenario).failure
    assert failure is not None
    assert "['b', 'a']" in failure.explain().splitlines()[0]
    assert "[&#x27;b&#x27;, &#x27;a&#x27;]" in failure.html().partition("</h1>")[0]
    if shown is not None:
        simulate(scenario, order="asyncio")
        assert "['b', 'a']" in str(failure.error)


@pytest.mark.search
def test_a_timeout_of_random_length_is_one_timer() -> None:
    async def scenario() -> None:
        async with asyncio.timeout(30):
            for _ in range(8):
                with suppress(TimeoutError):
                    await asyncio.wait_for(asyncio.create_task(wait()), random.uniform(0.5, 1.5))
                await asyncio.wait_for(asyncio.create_task(wait()), random.uniform(10, 15))

    async def wait() -> None:
        await asyncio.sleep(0.1)

    drawn, fixed = explore(scenario, 30).out_of_reach
    assert re.fullmatch(r"a timer of asyncio in the test \(1\d\.\d+ s\)", drawn)
    assert fixed == "a timer of asyncio in the test (30 s)"


INTERNAL_NAME = re.compile(r"inbox:|\tinbox|[0-9a-f]{20}")
OFFERS: list[ActorRef[int]] = []


def offer(reply_to: ActorRef[int]) -> None:
    OFFERS.append(reply_to)


@program
def ride() -> Do[int, Any]:
    inbox = yield from free_inbox(int)
    yield from free_call(offer, inbox.ref)
    yield from free_tell(inbox.ref, 1).delayed(1).fork()
    return (yield from inbox.receive().timeout(15))


@pytest.mark.search
def test_a_passing_sweep_names_the_wait_in_an_inbox_by_its_type() -> None:
    async def client(durable: Durable) -> None:
        await durable.start(ride(), id="ride")

    verdict = crash_sweep(client, programs=[ride], orders=1, max_downtime=0)
    assert "that begins with `message in the inbox of int`" in str(verdict)


@pytest.mark.search
def test_a_failing_sweep_names_an_inbox_by_its_run() -> None:
    def check(_outcome: object) -> None:
        assert len(OFFERS) == 1

    failure = crash_sweep(ride(), reset=OFFERS.clear, check=check, max_downtime=0).failure
    assert failure is not None
    assert "offer(<inbox of sweep>)" in failure.explain()
    for report in (failure.explain(), failure.diagram(), failure.html()):
        assert INTERNAL_NAME.findall(report) == []


def test_an_attribute_of_an_error_stays_the_same_object_as_its_argument() -> None:
    class Unpaid(Exception):
        def __init__(self, orders: list[str]) -> None:
            super().__init__(orders)
            self.orders = orders

    async def scenario() -> None:
        GATEWAY.orders.clear()
        await asyncio.gather(pay("a"), pay("b"))
        if GATEWAY.orders != ["a", "b"]:
            raise Unpaid(GATEWAY.orders)

    failure = explore(scenario).failure
    assert failure is not None
    assert isinstance(failure.error, Unpaid)
    assert failure.error.orders is failure.error.args[0]
