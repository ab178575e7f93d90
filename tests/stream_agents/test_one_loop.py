"""An agent has one loop with one unit at a time, which counts when the loop asks for the next."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final, TypeAlias

import deployments
import pytest
from deployments import Deploy, Deployment, brokers, reason_for_end
from waiting import eventually, until
from worlds import in_one_world

from effactor import pure
from effactor.interpreters import MemoryBroker
from effactor.schedules import spaced
from effactor.stream_agents import App, StreamT
from effactor.streams import Stream, every, stream_of

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from worlds import World

Transfer: TypeAlias = "Callable[[int], Awaitable[bool]]"
Function: TypeAlias = "Callable[[Any, Transfer], Awaitable[None]]"

FLAKY: Final = 10  # the cents of a transfer that stops halfway once
BAD: Final = 100  # and of one that always does


@pytest.fixture(params=brokers("kafka"))
def deploy(request: pytest.FixtureRequest) -> Deploy:
    return deployments.deploy(request)


class Bank:
    """An agent whose *function* moves cents from ada to bob, and sends them to a topic."""

    def __init__(self, deployment: Deployment, name: str, function: Function, app: App) -> None:
        self.app = app
        self.topic = app.topic(f"{deployment.id}-{name}", value_type=int, partitions=1)
        self.out = app.topic(f"{deployment.id}-{name}-out", value_type=int, partitions=1)
        self.accounts = app.Table(name, default=int)
        self.begun: list[int] = []
        self.sent: list[int] = []

        @app.agent(
            self.topic, name=name, tables=[self.accounts], max_attempts=3, pause=spaced(0.01)
        )
        async def move(stream: StreamT[int]) -> None:
            await function(stream, self.transfer)

        @app.agent(self.out, name=f"{name}-out")
        async def hear(stream: StreamT[int]) -> None:
            async for cents in stream:
                self.sent.append(cents)

    async def transfer(self, cents: int) -> bool:
        """Return False if it has stopped halfway."""
        self.begun.append(cents)
        self.accounts["ada"] -= cents
        await self.out.send(value=cents)
        if cents == BAD or (cents == FLAKY and self.begun.count(FLAKY) == 1):
            return False
        self.accounts["bob"] += cents
        return True

    async def send(self, *amounts: int) -> None:
        for cents in amounts:
            await self.topic.send(value=cents)

    async def expect(self, *amounts: int) -> None:
        await eventually(self.sent.copy, list(amounts))
        await eventually(self.accounts.snapshot, {"ada": -sum(amounts), "bob": sum(amounts)})

    async def dead_letters(self) -> list[str]:
        broker = self.app.connected().system.groups.broker
        return [each.reason for each in await broker.dead_letters(self.topic.name)]


async def plain(stream: Any, transfer: Transfer) -> None:
    async for cents in stream:
        await transfer(cents)


# ---------------------------------------------------------------- leaving the loop


async def returns(stream: Any, transfer: Transfer) -> None:
    async for cents in stream:
        if not await transfer(cents):
            return


async def breaks(stream: Any, transfer: Transfer) -> None:
    while True:
        await returns(stream, transfer)


async def catches_all(stream: Any, transfer: Transfer) -> None:
    while True:
        with suppress(Exception):
            async for cents in stream:
                assert await transfer(cents)


async def times_out(stream: Any, transfer: Transfer) -> None:
    while True:
        with suppress(TimeoutError):
            async with asyncio.timeout(None) as timeout:
                async for cents in stream:
                    if not await transfer(cents):
                        timeout.reschedule(0)
                        await asyncio.Event().wait()


async def nests(stream: Any, transfer: Transfer) -> None:
    async with asyncio.TaskGroup():
        async for cents in stream:
            if not await transfer(cents):
                await plain(stream, transfer)


async def leaves_a_list(stream: Any, transfer: Transfer) -> None:
    async for amounts in stream.batch(4, within=1):
        for cents in amounts:
            if not await transfer(cents):
                return


LEAVING: Final = [returns, breaks, catches_all, times_out, nests, leaves_a_list]


def test_an_attempt_that_leaves_its_loop_counts_for_nothing(deploy: Deploy) -> None:
    async def scenario(deployment: Deployment) -> None:
        app = deployment.app()
        banks = [Bank(deployment, function.__name__, function, app) for function in LEAVING]
        await app.start()
        await asyncio.gather(*(bank.send(1, FLAKY, BAD, 1000) for bank in banks))
        for bank in banks:
            await bank.expect(1, FLAKY, 1000)
            (reason,) = await bank.dead_letters()
            assert "catch errors inside of the loop" in reason

    deploy(scenario)


@in_one_world
async def test_an_event_does_not_count_after_an_error_of_its_step_was_caught(world: World) -> None:
    async def reads_on(stream: StreamT[int], transfer: Transfer) -> None:
        events = aiter(stream.map(lambda cents: cents + 0 // (cents - 2)))
        while True:
            with suppress(Exception):
                await transfer(await anext(events))

    async def scenario(deployment: Deployment) -> None:
        bank = Bank(deployment, "bank", reads_on, deployment.app())
        await bank.app.start()
        await bank.send(1, 2, 3)
        await bank.expect(1, 3)
        (reason,) = await bank.dead_letters()
        assert "it caught ZeroDivisionError" in reason

    await Deployment(MemoryBroker).run(scenario)


# ---------------------------------------------------------------- waiting, and stopping


async def waits_a_little(stream: Any, transfer: Transfer) -> None:
    events = aiter(stream.batch(2, within=0.5))
    while True:
        try:
            async with asyncio.timeout(0.1):
                amounts = await anext(events)
        except TimeoutError:
            continue
        except StopAsyncIteration:
            return
        for cents in amounts:
            await transfer(cents)


async def begins_again_and_again(stream: Any, transfer: Transfer) -> None:
    """Its timeout comes while a list is collected, so that no event is at fault."""
    with suppress(TimeoutError):
        async with asyncio.timeout(0.1):
            async for _ in stream.batch(9):
                pass
    await plain(stream, transfer)


def test_a_wait_that_is_cancelled_loses_nothing_and_blames_no_event(deploy: Deploy) -> None:
    async def scenario(deployment: Deployment) -> None:
        app = deployment.app()
        patient = Bank(deployment, "patient", waits_a_little, app)
        restless = Bank(deployment, "restless", begins_again_and_again, app)
        await app.start()
        await restless.send(1)
        await patient.send(1, 2, 3)
        await patient.expect(1, 2, 3)
        await asyncio.sleep(1)
        assert await restless.dead_letters() == []

    deploy(scenario)


def test_a_stop_ends_in_time_and_loses_nothing(deploy: Deploy) -> None:
    async def hangs(stream: Any, transfer: Transfer) -> None:
        async for cents in stream:
            await transfer(cents)
            if cents == 2:
                await asyncio.Event().wait()

    async def scenario(deployment: Deployment) -> None:
        functions = [hangs, breaks, catches_all]
        app = deployment.app()
        banks = [Bank(deployment, each.__name__, each, app) for each in functions]
        await app.start()
        await asyncio.gather(*(bank.send(1, 2, 3) for bank in banks))
        await until(lambda: all(2 in bank.begun for bank in banks))
        async with asyncio.timeout(30 if deployment.is_kafka else 1.1):
            await app.stop(timeout=1)
        following = deployment.app()
        for bank, each in zip(banks, functions, strict=True):
            Bank(deployment, each.__name__, plain, following).sent = bank.sent
        await following.start()
        for bank in banks:
            await bank.expect(1, 2, 3)

    deploy(scenario)


# ---------------------------------------------------------------- what is refused


async def loop_over(items: Any) -> None:
    async for _ in items:
        pass


async def in_a_task(stream: Any) -> None:
    """As `wait_for` does before Python 3.12."""
    await asyncio.ensure_future(anext(aiter(stream)))


async def without_a_loop(stream: Any) -> None:
    await anext(aiter(stream))


async def tries_for_ever(stream: Any) -> None:
    while True:
        with suppress(Exception):
            await loop_over(stream.scan(max, 0))


async def groups_too_late(stream: Any) -> None:
    async for _ in stream:
        stream.group_by()


REFUSED: Final[dict[str, Callable[[Any], Any]]] = {
    "write `for item in ...`": lambda s: s.flat_map(stream_of),
    "stream.batch(n) and asyncio.gather": lambda s: s.map(abs).traverse(pure, 3),
    "write `await asyncio.sleep": lambda s: s.throttle(1, 1),
    "keep the other items in a table": lambda s: s.zip(every(1)),
    "keep the result in a table": tries_for_ever,
    "with a timeout in its body": lambda s: s.timeout(idle=1),
    "write `try` in the body": lambda s: s.recover_with(stream_of),
    "write take(n, within=seconds)": lambda s: s.take(1),
    "app.stop() to end the agent": lambda s: s.take_while(bool),
    'app.topic("a", "b")': lambda s: loop_over(s & s.topic.stream()),
    "the other side must be topic.stream()": lambda s: every(1) & s,
    "map: batch and join must be the last step": lambda s: s.batch(2).map(sum),
    "is no iterator; write `async for": lambda s: asyncio.wait_for(anext(s), 1),
    "another task reads the agent's stream, as": in_a_task,
    "another task reads": lambda s: loop_over(stream_of(s).traverse(pure, 3)),
    "leaves the loop at its first event": without_a_loop,
    "call it before the loop": groups_too_late,
}


async def check_refusal(deployment: Deployment, advice: str) -> None:
    bank = Bank(deployment, "bank", lambda stream, _: REFUSED[advice](stream), deployment.app())
    await bank.app.start()
    await bank.send(1, 2)
    assert advice in await reason_for_end(bank.app)
    await bank.app.stop()
    fixed = Bank(deployment, "bank", plain, deployment.app())
    await fixed.app.start()
    await fixed.expect(1, 2)


def test_a_refused_step_ends_the_agent_and_costs_no_event(deploy: Deploy) -> None:
    deploy(lambda deployment: check_refusal(deployment, "stream.batch(n) and asyncio.gather"))


@in_one_world
@pytest.mark.parametrize("advice", REFUSED)
async def test_each_refusal_says_what_to_write(world: World, advice: str) -> None:
    broker = MemoryBroker()
    await Deployment(lambda: broker).run(lambda deployment: check_refusal(deployment, advice))


@in_one_world
async def test_no_step_of_a_stream_is_simply_missing(world: World) -> None:
    app = App("shop")
    steps = {name for name in vars(Stream) if not name.startswith("_")} - {"begin", "describe"}
    known: set[str] = set()

    @app.agent(name="looks")
    async def looks(stream: StreamT[int]) -> None:
        known.update(name for name in steps if hasattr(stream, name))

    async with app:
        await eventually(known.copy, steps)


# ---------------------------------------------------------------- the draft of a batch


@in_one_world
async def test_a_batch_makes_one_record_for_each_key_and_a_failed_event_is_undone(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    broker = MemoryBroker()
    prepare_entry = broker.prepare_entry
    records: list[bytes | None] = []

    def recording(changelog: Any, partition: int, position: Any, key: str, data: Any) -> Any:
        if key == "bob":
            records.append(data)
        return prepare_entry(changelog, partition, position, key, data)

    async def scenario(deployment: Deployment) -> None:
        bank = Bank(deployment, "bank", returns, deployment.app())
        await bank.send(*[1] * 50, BAD, *[1] * 20)
        await bank.app.start()
        await bank.expect(*[1] * 70)

    monkeypatch.setattr(broker, "prepare_entry", recording)
    await Deployment(lambda: broker).run(scenario)
    assert records == [b"50", b"70"]
