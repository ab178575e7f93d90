"""A backlog for one receiver holds up nobody else, stays in the database, and is logged."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Generator
from contextlib import contextmanager
from functools import partial
from typing import Any, Final
from unittest import mock

import pytest
from lease_rows import query, store_of
from replicas.copies import (
    ADA,
    SERVER,
    Diary,
    clock,
    on_each_store,
    once,
    read,
    replicas,
    until_delivered,
)
from waiting import eventually, until

from effactor import Actor, ActorSystem, virtual
from effactor.actors import stash
from effactor.brokers import MemoryBroker
from effactor.interpreters import Simulation, simulate
from effactor.topics import topic
from effactor_interpreters.runtime.outbox import limits, relay
from effactor_interpreters.runtime.outbox.relays import outbox_of
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.storage.outbox import entries as outbox

LIMIT: Final = 3
MOST_IN_MEMORY: Final = 2 * LIMIT  # a claim can exceed the limit by one batch
SENDERS: Final = 20


class Mailer(Actor[str]):
    """It sends each mail with `transport`, which a test replaces."""

    sent: Counter[str]

    async def on_receive(self, message: str) -> None:
        await self.transport(message)
        self.sent[message] += 1

    async def transport(self, mail: str) -> None: ...


class Gate(Actor[str]):
    """It stashes each message until it gets "open"."""

    def __init__(self) -> None:
        self.is_open = False

    def on_receive(self, message: str) -> Any:
        if message == "open":
            self.is_open = True
            self.context.unstash_all()
        elif not self.is_open:
            return stash()
        Mailer.sent[message] += 1
        return None


@pytest.fixture(autouse=True)
def small_limits(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "MAX_TRACKS_OF_RECEIVER", LIMIT)
    monkeypatch.setattr(limits, "FAILING_TRACKS_OF_RECEIVER", 2)
    monkeypatch.setattr(limits, "CLAIMED_AT_ONCE", LIMIT)
    monkeypatch.setattr(limits, "MAX_RECEIVERS_OF_GROUP", 5)
    monkeypatch.setattr(Mailer, "transport", Mailer.transport)  # this restores it afterwards
    monkeypatch.setattr(Mailer, "sent", Counter[str](), raising=False)


def use_transport(transport: Callable[[str], Awaitable[object]]) -> None:
    Mailer.sent.clear()
    setattr(Mailer, "transport", staticmethod(transport))  # noqa: B010 - mypy forbids an assignment


@contextmanager
def slow_mails_held() -> Generator[None]:
    """Let them through also if the test fails, or the shutdown would wait for them for ever."""
    is_up = asyncio.Event()
    use_transport(lambda mail: is_up.wait() if "slow" in mail else asyncio.sleep(0))
    try:
        yield
    finally:
        is_up.set()


async def send(system: ActorSystem, sender: object, mailer: str, *texts: object) -> None:
    async def tell(_diary: Diary) -> None:
        for text in texts or [sender]:
            await virtual(Mailer, mailer).tell(f"{mailer} {text}")

    await system.ask(virtual(Diary, str(sender)), tell)


async def send_from(
    system: ActorSystem, sender: object, work: Callable[[], Awaitable[None]]
) -> None:
    async def handle(_diary: Diary) -> None:
        await work()

    await system.ask(virtual(Diary, str(sender)), handle)


async def send_many(system: ActorSystem, mailer: str) -> None:
    for sender in range(SENDERS):
        await send(system, sender, mailer)


def in_memory(system: ActorSystem) -> int:
    return len(outbox_of(system_of(system)).relay_of(store_of(system))._deliveries)


def in_virtual_time(scenario: Callable[[], Awaitable[None]]) -> None:
    async def run(sim: Simulation) -> bool:
        sim.allow(ValueError, ConnectionError)
        await scenario()
        return True

    for seed in range(2):
        ended = simulate(run, seed, jitter=0)
        if ended.error is not None:
            raise ended.error
        assert ended.value


async def check_that_others_proceed(system: ActorSystem) -> None:
    await send(system, 0, "quick")
    await system.ask(ADA, once(0, "ring"))
    await until(lambda: Mailer.sent["quick 0"])
    await eventually(partial(system.ask, ADA, read), ["ring"])


@pytest.mark.thorough
@on_each_store
async def test_a_slow_receiver_delays_no_other_of_its_class_and_later_gets_each_message_once(
    first: ActorSystem, second: ActorSystem
) -> None:
    with slow_mails_held():
        await send_many(first, "slow")
        await check_that_others_proceed(first)
        await until(lambda: max(in_memory(first), in_memory(second)) <= MOST_IN_MEMORY)
    await until_delivered(first)
    assert Mailer.sent == Counter(["quick 0", *(f"slow {sender}" for sender in range(SENDERS))])


@pytest.mark.thorough
@on_each_store
async def test_nor_does_its_backlog_that_a_dead_process_has_left(
    first: ActorSystem, second: ActorSystem
) -> None:
    with slow_mails_held():
        await send(first, "model", "slow")
        # Copy that track for other senders, and last for another receiver.
        track = """
            INSERT INTO effactor_channels (sender, receiver, needs, holder, expires, length)
            SELECT $1, replace(receiver, 'slow', $2), needs, 'dead', $3, 1 FROM effactor_channels
            WHERE sender = 'diary/model'
        """
        entry = """
            INSERT INTO effactor_outbox (sender, receiver, version, n, id, at, needs, body)
            SELECT $1, replace(receiver, 'slow', $2), 1, 0, id, at, needs, replace(body, 'slow', $2)
            FROM effactor_outbox WHERE sender = 'diary/model'
        """
        for number, mailer in enumerate([*["slow"] * SENDERS, "quick"]):
            await query(first, entry, str(number), mailer)
            await query(first, track, str(number), mailer, float(number))
        store_of(first).database.hints.wake_all()
        await until(lambda: Mailer.sent["quick model"])
        await until(lambda: max(in_memory(first), in_memory(second)) <= MOST_IN_MEMORY)
    await until_delivered(first)
    assert Mailer.sent["slow model"] == 1 + SENDERS


@pytest.mark.thorough
def test_a_receiver_that_is_down_delays_nobody_and_none_of_its_tracks_waits_in_memory() -> None:
    async def scenario() -> None:
        back_at = clock() + 300

        async def transport(mail: str) -> None:
            if "down" in mail and clock() < back_at:
                raise ConnectionError

        use_transport(transport)
        async with replicas(1) as [system]:
            await send_many(system, "down")
            await check_that_others_proceed(system)
            await asyncio.sleep(100)
            assert in_memory(system) == 0
            assert await query(system, "SELECT DISTINCT holder FROM effactor_channels") == [("",)]
            await asyncio.sleep(200 + 61)
            assert len(Mailer.sent) == 1 + SENDERS

    in_virtual_time(scenario)


@pytest.mark.thorough
def test_messages_that_wait_for_a_failed_restart_still_count_towards_the_limit(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def scenario() -> None:
        back_at = clock() + 30

        async def connect(_: object) -> None:
            if clock() < back_at:
                raise ConnectionError

        use_transport(connect)
        monkeypatch.setattr(Mailer, "on_restart", staticmethod(connect))
        async with replicas(1) as [system]:
            mailer = await system.spawn(Mailer, "post")  # a virtual actor would stop, not wait
            for sender in range(SENDERS):
                await send_from(system, sender, partial(mailer.tell, str(sender)))
                await asyncio.sleep(1)
            assert in_memory(system) <= MOST_IN_MEMORY + limits.FAILING_TRACKS_OF_RECEIVER
            await asyncio.sleep(100)
            assert len(Mailer.sent) == SENDERS

    in_virtual_time(scenario)


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("error", "mailers"),
    [
        (ConnectionError, ["one"] * 8),
        (ValueError, ["one"] * 8),
        (ConnectionError, list("abcdefgh")),
    ],
)
def test_tracks_that_keep_failing_make_way(error: type[Exception], mailers: list[str]) -> None:
    async def transport(mail: str) -> None:
        attempts[mail] += 1
        if "bad" in mail:
            raise error

    async def scenario() -> None:
        use_transport(transport)
        attempts.clear()
        async with replicas(1) as [system]:
            for sender, mailer in enumerate(mailers):
                await send(system, sender, mailer, f"bad {sender}")
            for sender in range(SENDERS):
                await send(system, f"good {sender}", "one")
            await asyncio.sleep(10)
            assert len(Mailer.sent) == SENDERS
            assert in_memory(system) < len(mailers)
        assert {count for mail, count in attempts.items() if "bad" in mail} <= {4, 5, 6}

    attempts = Counter[str]()
    in_virtual_time(scenario)


@pytest.mark.thorough
def test_senders_with_long_queues_take_turns_and_each_keeps_its_order() -> None:
    async def scenario() -> None:
        use_transport(lambda _: asyncio.sleep(0.1))
        async with replicas(1) as [system]:
            for sender in range(8):
                await send(system, sender, "one", *(f"{sender} {n:02}" for n in range(15)))
            await send(system, "last", "one")
            await asyncio.sleep(60)
        mails = list(Mailer.sent.elements())
        assert len(mails) == 8 * 15 + 1
        assert mails.index("one last") < 40
        for sender in range(8):
            own = [mail for mail in mails if mail.startswith(f"one {sender}")]
            assert own == sorted(own)

    in_virtual_time(scenario)


@pytest.mark.thorough
@on_each_store
async def test_stashed_messages_leave_room_for_the_message_that_they_wait_for(
    first: ActorSystem, second: ActorSystem
) -> None:
    Mailer.sent.clear()
    await second.shutdown()  # it would have a gate of its own
    for text in [*map(str, range(SENDERS)), "open"]:
        await send_from(first, text, partial(virtual(Gate, "one").tell, text))
    await until_delivered(first)
    assert Mailer.sent.total() == len(Mailer.sent) == SENDERS + 1


@pytest.mark.thorough
def test_a_quick_receiver_gets_all_of_a_senders_messages_while_many_of_its_class_hang() -> None:
    async def scenario() -> None:
        is_up = asyncio.Event()
        use_transport(lambda mail: is_up.wait() if "slow" in mail else asyncio.sleep(0.1))
        async with replicas(1) as [system]:
            for number in range(SENDERS):
                await send(system, number, f"slow {number}")
            for number in range(3):
                await send(system, "one", "quick", number)
            await asyncio.sleep(1)
            sent = list(Mailer.sent)
            is_up.set()
        assert sent == ["quick 0", "quick 1", "quick 2"]

    in_virtual_time(scenario)


@pytest.mark.thorough
def test_receivers_with_long_queues_make_way_for_the_backlog_of_another() -> None:
    async def scenario() -> None:
        use_transport(lambda mail: asyncio.sleep(1 if "slow" in mail else 0))
        async with replicas(1) as [system]:
            for number in range(8):
                await send(system, number, f"slow {number}", *range(50))
            await asyncio.gather(*(send(system, f"to {n}", "quick") for n in range(SENDERS)))
            await asyncio.sleep(10)
            assert sum("quick" in mail for mail in Mailer.sent) == SENDERS

    in_virtual_time(scenario)


@pytest.mark.thorough
def test_a_burst_for_a_broker_in_memory_stays_with_the_subscribers_of_its_process() -> None:
    async def scenario() -> None:
        news = topic("news", int)
        async with (
            ActorSystem("shop", store=SERVER, broker=MemoryBroker()),
            ActorSystem("shop", store=SERVER, broker=MemoryBroker()) as system,
            system.messages(news) as messages,
        ):
            publishes = (partial(system.publish, news, number) for number in range(SENDERS))
            await asyncio.gather(*(send_from(system, *each) for each in enumerate(publishes)))
            async with asyncio.timeout(60):
                heard = [await anext(aiter(messages)) for _ in range(SENDERS)]
        assert sorted(heard) == list(range(SENDERS))

    in_virtual_time(scenario)


@pytest.mark.thorough
def test_many_busy_timers_stay_in_the_store_and_delay_no_message_for_their_class() -> None:
    async def scenario() -> None:
        may_end = asyncio.Event()
        lines: list[str] = []

        async def on_line(_diary: Diary, line: str) -> None:
            lines.append(line)
            if line == "hi" and lines.count("hi") == 1:
                raise ConnectionError
            if line == "ring":
                await may_end.wait()

        with mock.patch.object(Diary, "on_line", on_line):
            async with replicas(1) as [system]:
                for number in range(SENDERS):
                    await system.ask(virtual(Diary, f"bell {number}"), once(1, "ring"))
                await asyncio.sleep(2)
                await send_from(system, "one", partial(ADA.tell, "hi"))
                await asyncio.sleep(5)
                meanwhile = Counter(lines)
                may_end.set()
                await until_delivered(system)
        assert meanwhile["ring"] < limits.MAX_RECEIVERS_OF_GROUP + LIMIT
        assert meanwhile["hi"] == 2
        assert lines.count("ring") == SENDERS

    in_virtual_time(scenario)


@on_each_store
async def test_a_track_that_another_process_has_taken_over_stays_with_it(
    first: ActorSystem, second: ActorSystem
) -> None:
    with slow_mails_held():
        await send(first, "one", "slow")
        tracks = "SELECT sender, receiver, needs, holder FROM effactor_channels"
        [row] = await query(first, tracks)
        lost = outbox.HeldTrack(*row)._replace(holder="an earlier holder")
        await store_of(second).database.write(partial(outbox.move_to_backlog, [lost], 0.0))
        assert await query(first, tracks) == [row]


@pytest.mark.thorough
def test_the_gauge_has_the_age_of_the_oldest_entry_even_if_that_is_in_a_backlog() -> None:
    async def scenario() -> None:
        async with replicas(1) as [system]:
            with slow_mails_held():
                await send_many(system, "slow")
                await asyncio.sleep(30)
                await send(system, "last", "slow")
                await asyncio.sleep(10)
                [age] = await outbox_of(system_of(system)).gauge("effactor.outbox.due.age")
        assert age.value == pytest.approx(40, abs=1)

    in_virtual_time(scenario)


@pytest.mark.thorough
def test_an_old_backlog_is_logged_but_not_for_each_message(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async def scenario() -> None:
        caplog.clear()
        use_transport(lambda _: asyncio.sleep(7))
        async with replicas(1) as [system]:
            await send_many(system, "slow")
            await asyncio.sleep(59)
            assert not caplog.text
            await asyncio.sleep(200)
        [warning] = caplog.messages
        assert "has a backlog" in warning
        assert "/slow has waited 63 s" in warning

    in_virtual_time(scenario)


@pytest.mark.thorough
def test_a_shutdown_still_delivers_the_backlog_of_a_quick_receiver() -> None:
    async def scenario() -> None:
        use_transport(lambda _: asyncio.sleep(0.01))
        async with replicas(1) as [system]:
            await send_many(system, "quick")
            assert not Mailer.sent
        assert len(Mailer.sent) == SENDERS

    in_virtual_time(scenario)


async def _take_a_second(_mail: str) -> None:
    await asyncio.sleep(1)


async def _refuse(_mail: str) -> None:
    raise ConnectionError


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("transport", "longest"),
    [(_refuse, 0), (_take_a_second, relay.DRAIN_TIMEOUT + MOST_IN_MEMORY)],
    ids=["failing", "slow"],
)
def test_a_shutdown_leaves_the_backlog_of_another_receiver_to_the_next_process(
    transport: Any, longest: float
) -> None:
    async def scenario() -> None:
        use_transport(transport)
        async with replicas(1) as [system]:
            await send_many(system, "one")
            began = clock()
        assert clock() - began <= longest
        earlier = len(Mailer.sent)
        use_transport(lambda _: asyncio.sleep(0))
        async with replicas(1) as [system]:
            await until_delivered(system)
        assert earlier + len(Mailer.sent) == SENDERS

    in_virtual_time(scenario)
