"""A receiver that keeps failing costs the store a bounded load, and shuts out no healthy sender."""

import asyncio
import logging
from collections import Counter
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, Final
from unittest import mock

import pytest
from lease_rows import query, store_of
from replicas.copies import SERVER, Diary, on_each_store, replicas, until_delivered
from waiting import until

from effactor import Actor, ActorSystem, virtual
from effactor.brokers import MemoryBroker
from effactor.errors import MailboxFull, StoreFailed
from effactor.interpreters import Simulation, simulate
from effactor.topics import topic
from effactor_interpreters.runtime.outbox import limits, track_delivery
from effactor_interpreters.runtime.outbox.relays import outbox_of
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.storage.transactions import execute_many

MOST_TRANSACTIONS_PER_SECOND: Final = 30
"""The load of one process while a receiver is down, however many senders wait for it."""


class Network:
    """A call with "dead" in its text fails while `is_down`, and one with "flaky" fails once."""

    def __init__(self) -> None:
        self.is_down = True
        self.error: Callable[[], Exception] = ConnectionError
        self.seconds_per_call = 0.0
        self.attempts = Counter[str]()
        self.delivered: list[str] = []

    async def call(self, text: str) -> None:
        self.attempts[text] += 1
        if self.seconds_per_call:
            await asyncio.sleep(self.seconds_per_call)
        is_first_attempt = self.attempts[text] == 1
        if ("dead" in text and self.is_down) or ("flaky" in text and is_first_attempt):
            raise self.error()
        self.delivered.append(text)


class Webhooks(Actor[str]):
    network: Network

    async def on_receive(self, message: str) -> None:
        await self.network.call(message)


WEBHOOKS: Final = virtual(Webhooks, "main")


def new_network() -> Network:
    Webhooks.network = Network()
    return Webhooks.network


async def send(system: ActorSystem, sender: str, *texts: str, to: Any = WEBHOOKS) -> None:
    async def tell(_diary: Diary) -> None:
        for text in texts or [sender]:
            await to.tell(text)

    await system.ask(virtual(Diary, sender), tell)


async def send_dead(system: ActorSystem, senders: int, to: Any = WEBHOOKS) -> None:
    """Store a message for each sender. We copy rows, as so many actors would slow the simulator."""
    entry = """
        INSERT INTO effactor_outbox (sender, receiver, version, n, id, at, needs, body)
        SELECT $1, receiver, 1, 0, $1, at, needs, replace(body, 'dead 0', $1) FROM effactor_outbox
        WHERE sender = 'diary/dead 0'
    """
    track = """
        INSERT INTO effactor_channels (sender, receiver, needs, holder, expires, length)
        SELECT sender, receiver, needs, '', at, 1 FROM effactor_outbox WHERE sender = $1
    """
    await send(system, "dead 0", to=to)
    names = [(f"dead {number}",) for number in range(1, senders)]
    for sql in entry, track:
        await store_of(system).database.write(partial(execute_many, sql, names))
    store_of(system).database.hints.wake_all()


def in_virtual_time(scenario: Callable[[], Awaitable[None]]) -> None:
    async def run(sim: Simulation) -> bool:
        sim.allow(ConnectionError)
        await scenario()
        return True

    ended = simulate(run, jitter=0, max_steps=10**8)
    if ended.error is not None:
        raise ended.error
    assert ended.value


async def transactions_per_second(system: ActorSystem, seconds: float) -> float:
    database: Any = store_of(system).database
    count = 0

    def transact(original: Any, *arguments: Any, **options: Any) -> Any:
        nonlocal count
        count += 1
        return original(*arguments, **options)

    with mock.patch.object(database, "transact", partial(transact, database.transact)):
        await asyncio.sleep(seconds)
    return count / seconds


@pytest.mark.parametrize(
    ("senders", "seconds"),
    [
        pytest.param(300, 15, marks=pytest.mark.search),
        pytest.param(10_000, 120, marks=pytest.mark.campaign),
    ],
)
def test_the_load_of_an_outage_is_bounded_and_ends_promptly(
    senders: int, seconds: int, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.CRITICAL, "effactor")  # pytest would keep each traceback

    async def scenario() -> None:
        network = new_network()
        async with replicas(1) as [system]:
            # Poll and renew each second, as on a real store.
            vars(outbox_of(system_of(system)).relay_of(store_of(system)))["_is_polled"] = True
            await send_dead(system, senders)
            await asyncio.sleep(5)
            earlier = network.attempts.total()
            load = await transactions_per_second(system, seconds)
            retries = (network.attempts.total() - earlier) / seconds
            print(f"each second: {retries:.1f} attempts, {load:.1f} transactions")  # noqa: T201 - shown with -s
            assert retries == pytest.approx(limits.FAILURES_PER_SECOND, abs=1)
            assert load <= MOST_TRANSACTIONS_PER_SECOND

            await send(system, "healthy")
            await send(system, "flaky")
            await asyncio.sleep(2.1)
            assert network.delivered == ["healthy", "flaky"]

            network.is_down = False
            await asyncio.sleep(61)
            assert len(network.delivered) == 2 + senders

    in_virtual_time(scenario)


@pytest.mark.search
def test_a_healthy_sender_waits_for_few_of_the_messages_that_fail_slowly() -> None:
    async def scenario() -> None:
        network = new_network()
        network.seconds_per_call = 5
        async with replicas(1) as [system]:
            await send_dead(system, 40)
            await asyncio.sleep(3 * 40 * 5)
            await send(system, "healthy")
            await asyncio.sleep((limits.FAILING_TRACKS_OF_RECEIVER + 1) * 5 + 1)
            assert network.delivered == ["healthy"]
            await system.shutdown("now")

    in_virtual_time(scenario)


@pytest.mark.search
def test_a_concurrent_receiver_that_is_back_gets_more_and_more_messages_at_once() -> None:
    async def scenario() -> None:
        network = new_network()
        async with replicas(1) as [system]:
            await send_dead(system, 150, await system.spawn(Webhooks, "all", concurrency=100))
            await asyncio.sleep(5)
            network.is_down = False
            network.seconds_per_call = 10
            await asyncio.sleep(55)
            assert len(network.delivered) == 150

    in_virtual_time(scenario)


@pytest.mark.thorough
@on_each_store
async def test_tracks_that_have_failed_deliver_each_message_once_and_in_order(
    first: ActorSystem, second: ActorSystem
) -> None:
    network = new_network()
    network.error = partial(StoreFailed, "other.db", "it is away")
    with (
        mock.patch.object(track_delivery, "_FIRST_PAUSE", 0.01),
        mock.patch.object(limits, "FAILING_TRACKS_OF_RECEIVER", 2),
    ):
        for number, system in enumerate([first, second] * 3):
            await send(system, str(number), f"{number} dead", f"{number} next")
        await until(lambda: network.attempts.total() > 3 * 6)
        network.is_down = False
        await until_delivered(first)
    for number in range(6):
        own = [text for text in network.delivered if text.startswith(str(number))]
        assert own == [f"{number} dead", f"{number} next"]


def test_the_next_process_continues_the_growing_pauses_and_a_success_resets_them() -> None:
    async def scenario() -> None:
        network = new_network()
        async with replicas(1) as [system]:
            await send(system, "one", "dead", "flaky")
            await asyncio.sleep(8)
        async with replicas(1):
            await asyncio.sleep(22.5)
            assert network.attempts["dead"] == 5  # at the seconds 0, 1, 3, 7 and 15
            network.is_down = False
            await asyncio.sleep(2)
            assert network.delivered == ["dead", "flaky"]

    in_virtual_time(scenario)


def test_a_success_also_resets_the_pauses_of_a_later_page(monkeypatch: pytest.MonkeyPatch) -> None:
    async def scenario() -> None:
        network = new_network()
        async with replicas(1) as [system]:
            await send(system, "one", "dead", "flaky")
            await asyncio.sleep(8)
            network.is_down = False
            await asyncio.sleep(10)  # the next attempt is at the second 15
            assert network.delivered == ["dead", "flaky"]

    monkeypatch.setattr(track_delivery, "_PAGE_SIZE", 1)
    in_virtual_time(scenario)


@pytest.mark.thorough
def test_the_pauses_of_a_timer_grow_in_an_outage_too(monkeypatch: pytest.MonkeyPatch) -> None:
    async def scenario() -> None:
        network = new_network()
        monkeypatch.setattr(Diary, "on_line", lambda _diary, line: network.call(line))
        async with replicas(1) as [system]:
            await system.ask(
                virtual(Diary, "a"), lambda it: bool(it.context.schedule_once(0, "dead"))
            )
            await asyncio.sleep(200)
        assert network.attempts["dead"] == 9

    in_virtual_time(scenario)


@pytest.mark.parametrize("publisher_lives", [True, False])
def test_a_publisher_retries_on_its_own_broker_in_memory(publisher_lives: bool) -> None:
    async def scenario() -> None:
        broker = MemoryBroker()
        full = MailboxFull("the topic news", 1, 1)
        async with (
            replicas(1) as [observer],
            ActorSystem("shop", store=SERVER, broker=broker) as system,
        ):
            with mock.patch.object(broker._backend, "publish", side_effect=full) as publish:
                await system.ask(
                    virtual(Diary, "a"), lambda _: system.publish(topic("news", int), 1)
                )
                await asyncio.sleep(20)
                assert publish.call_count == 5
                if not publisher_lives:
                    await system.shutdown()
            await asyncio.sleep(12)  # the next attempt is due at the second 31
            assert bool(await query(observer, "SELECT 1 FROM effactor_outbox")) != publisher_lives
            await asyncio.sleep(5)
            assert not await query(observer, "SELECT 1 FROM effactor_outbox")

    in_virtual_time(scenario)
