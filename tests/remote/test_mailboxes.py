"""Mailboxes at a Redis server: in order, at least once, one actor at a time."""

from __future__ import annotations

import asyncio
from contextlib import AsyncExitStack
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple, TypeAlias
from unittest.mock import ANY

import pytest

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    MemoryMailbox,
    SendOptions,
    VirtualActorRegistry,
    free_tell,
)
from effactor.actors import stash
from effactor.errors import AskLost, Deadlock, MailboxFull, Unencodable
from effactor.interpreters import RedisMailbox, RedisModel, simulate
from effactor.middleware import SkipRepeats
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.runtime.topics.part import topics_of

if TYPE_CHECKING:
    from remote.conftest import Connect, Run


WORKER = "redis://localhost/shop/worker"


class Begun(NamedTuple):
    message: int | str
    lease: Any


class Handled(NamedTuple):
    message: int | str
    id: str


Log: TypeAlias = list[Begun | Handled]


class Worker(Actor[int | str]):
    """Keeps what it handles, with the id of each message."""

    def __init__(self, log: Log, seconds: float = 0) -> None:
        self.log = log
        self.seconds = seconds

    async def on_receive(self, message: int | str) -> str:
        self.log.append(Begun(message, self.context.message.headers.get("lease")))
        await asyncio.sleep(self.seconds)
        if message == "bad":
            raise ValueError(message)
        self.log.append(Handled(message, self.context.message.id))
        return f"done {message}"


def begun_in(log: Log) -> list[int | str]:
    return [entry.message for entry in log if isinstance(entry, Begun)]


def handled_in(log: Log) -> list[int | str]:
    return [entry.message for entry in log if isinstance(entry, Handled)]


def test_messages_are_handled_in_order_and_survive_the_actor(run: Run) -> None:
    async def scenario(connect: Connect) -> Any:
        log: Log = []
        async with ActorSystem("shop", broker=connect()) as shop:
            box = RedisMailbox(topics_of(system_of(shop)).broker, "inbox")
            worker = await shop.spawn(lambda: Worker(log, 1), "worker", mailbox=box)
            for number in range(4):
                await worker.tell(number)
            await asyncio.sleep(1.5)
            await worker.stop("now")  # in the middle of the second message
            await worker.join()
        async with ActorSystem("shop", broker=connect()) as shop:
            box = RedisMailbox(topics_of(system_of(shop)).broker, "inbox")
            worker = await shop.spawn(lambda: Worker(log), "worker", mailbox=box)
            assert await worker.ask("last") == "done last"
        return log

    log = run(scenario)
    assert begun_in(log) == [0, 1, 1, 2, 3, "last"]
    leases = [entry.lease for entry in log if isinstance(entry, Begun)]
    assert leases == sorted(leases)
    assert leases[1] < leases[2]  # the same message, after another actor has taken over
    assert handled_in(log) == [0, 1, 2, 3, "last"]
    ids = {entry.id for entry in log if isinstance(entry, Handled)}
    assert len({id_ for id_ in ids if id_.startswith("inbox/0/")}) == 5


def test_one_actor_at_a_time_takes_messages_in_all_processes(run: Run) -> None:
    async def scenario(connect: Connect) -> Any:
        logs: tuple[Log, ...] = ([], [])
        async with AsyncExitStack() as stack:
            workers: list[ActorRef[int | str]] = []
            for log in logs:
                system = await stack.enter_async_context(ActorSystem(broker=connect()))
                box = RedisMailbox(topics_of(system_of(system)).broker, "inbox")
                workers.append(await system.spawn(partial(Worker, log, 0.1), mailbox=box))
            for number in range(10):
                await workers[number % 2].tell(number)
            await asyncio.sleep(0.5)
            (busy,) = [number for number, log in enumerate(logs) if log]
            await workers[busy].stop("now")
            await asyncio.sleep(10)
        return logs[busy], logs[1 - busy]

    first, second = run(scenario)
    assert handled_in(first + second) == list(range(10))


def test_a_message_that_fails_each_time_is_a_dead_letter(run: Run) -> None:
    async def scenario(connect: Connect) -> Any:
        async with ActorSystem("shop", broker=connect()) as shop:
            box = RedisMailbox(topics_of(system_of(shop)).broker, "inbox", max_attempts=3)
            log: Log = []
            worker = await shop.spawn(lambda: Worker(log), "worker", mailbox=box)
            with pytest.raises(ValueError, match="bad"):
                await worker.ask("bad")  # the asker gets the error, so there is no second attempt
            await worker.tell("bad")
            assert await worker.ask("good") == "done good"
            return begun_in(log), list(shop.dead_letters)

    begun, (dead_letter,) = run(scenario)
    assert begun == ["bad", "bad", "bad", "bad", "good"]
    assert dead_letter.reason.startswith("inbox/0/")
    assert dead_letter.reason.endswith(" failed 3 times, the last time with ValueError('bad')")


@pytest.mark.parametrize("overflow", ["block", "reject", "drop_newest", "drop_oldest"])
@pytest.mark.parametrize("sender", ["same process", "by address", "by the mailbox"])
def test_a_full_mailbox_follows_its_rule(run: Run, overflow: Any, sender: str) -> None:
    async def scenario(connect: Connect) -> Any:
        async with (
            ActorSystem("shop", broker=connect()) as shop,
            ActorSystem("web", broker=connect()) as web,
        ):
            log: Log = []
            box = RedisMailbox(topics_of(system_of(shop)).broker, "inbox", 2, overflow=overflow)
            worker = await shop.spawn(lambda: Worker(log, 10), "worker", mailbox=box)
            await worker.tell(0)
            await asyncio.sleep(1)  # it is being handled, and still counts
            if sender == "by address":
                worker = await web.get_actor(WORKER)
            elif sender == "by the mailbox":
                box = RedisMailbox(topics_of(system_of(web)).broker, "inbox", 2, overflow=overflow)
                worker = await web.spawn(lambda: Worker(log, 10), "worker", mailbox=box)
            rejected: list[int] = []
            for number in (1, 2, 3):
                try:
                    await worker.tell(number)
                except MailboxFull:
                    rejected.append(number)
            await asyncio.sleep(60)
            dead = [dead_letter.message for dead_letter in (*shop.dead_letters, *web.dead_letters)]
            return handled_in(log), rejected, dead

    expected: dict[str, Any] = {
        "block": ([0, 1, 2, 3], [], []),
        "reject": ([0, 1], [2, 3], []),
        "drop_newest": ([0, 1], [], [2, 3]),
        "drop_oldest": ([0, 2, 3], [], [0, 1]),  # the first was fetched before it was dropped
    }
    assert run(scenario) == expected[overflow]


@pytest.mark.parametrize("overflow", ["block", "reject"])
def test_a_tell_from_another_process_follows_the_rule_of_a_mailbox_in_memory(
    run: Run, overflow: Any
) -> None:
    async def scenario(connect: Connect) -> Any:
        async with (
            ActorSystem("shop", broker=connect()) as shop,
            ActorSystem("web", broker=connect()) as web,
        ):
            log: Log = []
            box = MemoryMailbox(1, overflow=overflow)
            await shop.spawn(lambda: Worker(log, 10), "worker", mailbox=box)
            worker = await web.get_actor(WORKER)
            for number in (0, 1):
                await worker.tell(number)
                await asyncio.sleep(1)
            worker.tell_nowait(2)
            ended = await web.run_free(free_tell(worker, 3).exit())
            await asyncio.sleep(60)
            return (
                handled_in(log),
                repr(ended),
                [dead_letter.message for dead_letter in web.dead_letters],
            )

    handled, ended, dead = run(scenario)
    assert handled == ([0, 1, 3] if overflow == "block" else [0, 1])
    assert dead == [2]
    assert ("MailboxFull" in ended) == (overflow == "reject")


def test_no_message_overtakes_one_that_waits_for_room(run: Run) -> None:
    async def scenario(connect: Connect) -> Any:
        async with ActorSystem("shop", broker=connect()) as shop:
            log: Log = []
            box = RedisMailbox(topics_of(system_of(shop)).broker, "inbox", 2)
            worker = await shop.spawn(lambda: Worker(log, 0.03), "worker", mailbox=box)
            for number in range(10):
                worker.tell_nowait(number)
                await asyncio.sleep(0.01)
            await worker.ask("last")
            return handled_in(log)

    assert run(scenario) == [*range(10), "last"]


def test_an_ask_gets_its_reply_from_the_actor_that_takes_the_messages(run: Run) -> None:
    async def scenario(connect: Connect) -> Any:
        logs: tuple[Log, ...] = ([], [])
        async with AsyncExitStack() as stack:
            replies: list[str] = []
            for log in logs:
                system = await stack.enter_async_context(ActorSystem(broker=connect()))
                box = RedisMailbox(topics_of(system_of(system)).broker, "inbox")
                worker = await system.spawn(partial(Worker, log), mailbox=box)
                replies.append(await worker.ask(len(replies)))
                with pytest.raises(ValueError, match="bad"):
                    await worker.ask("bad")
        return replies, [handled_in(log) for log in logs]

    assert run(scenario) == (["done 0", "done 1"], [[0, 1], []])


def test_asks_that_a_stop_interrupts_are_lost_and_the_next_actor_handles_them(run: Run) -> None:
    async def scenario(connect: Connect) -> Any:
        log: Log = []
        async with ActorSystem("shop", broker=connect()) as shop:
            box = RedisMailbox(topics_of(system_of(shop)).broker, "inbox")
            worker = await shop.spawn(lambda: Worker(log, 10), mailbox=box)
            asks = [worker.ask_nowait(number) for number in (1, 2)]
            await asyncio.sleep(1)
            await worker.stop("now")
            errors = await asyncio.gather(*asks, return_exceptions=True)
            worker = await shop.spawn(lambda: Worker(log), mailbox=box)
            return [type(error) for error in errors], await worker.ask(3), handled_in(log)

    assert run(scenario) == ([AskLost, AskLost], "done 3", [1, 2, 3])


def test_an_ask_whose_message_is_dropped_ends(run: Run) -> None:
    async def scenario(connect: Connect) -> None:
        async with ActorSystem("shop", broker=connect()) as shop:
            box = RedisMailbox(
                topics_of(system_of(shop)).broker, "inbox", 1, overflow="drop_oldest"
            )
            worker = await shop.spawn(lambda: Worker([], 10), mailbox=box)
            await worker.tell(0)
            await asyncio.sleep(1)
            dropped = worker.ask_nowait(1)
            await worker.tell(2)
            with pytest.raises(AskLost):
                await dropped

    run(scenario)


def test_the_lease_lasts_as_long_as_the_handler_runs(run: Run) -> None:
    async def scenario(connect: Connect) -> Any:
        log: Log = []
        async with AsyncExitStack() as stack:
            workers: list[ActorRef[int | str]] = []
            for _ in range(2):
                system = await stack.enter_async_context(ActorSystem(broker=connect()))
                box = RedisMailbox(topics_of(system_of(system)).broker, "inbox", lease=2)
                workers.append(await system.spawn(lambda: Worker(log, 7), mailbox=box))
            await workers[0].tell(1)
            await asyncio.sleep(30)
        return log

    assert run(scenario) == [Begun(1, lease=ANY), Handled(1, id=ANY)]


def test_the_options_of_a_message_are_stored_with_it(run: Run) -> None:
    class Reader(Actor[int]):
        async def on_receive(self, message: int) -> None:
            envelope = self.context.message
            read.append((envelope.id, envelope.correlation_id, dict(envelope.headers)))

    read: list[Any] = []

    async def scenario(connect: Connect) -> Any:
        read.clear()
        async with ActorSystem("shop", broker=connect()) as shop:
            reader = await shop.spawn(
                Reader, mailbox=RedisMailbox(topics_of(system_of(shop)).broker, "inbox")
            )
            options = SendOptions(id="order-1", correlation_id="c", headers={"topic": "inbox"})
            await reader.tell(1, options=options)
            await asyncio.sleep(1)

    run(scenario)
    assert read == [("order-1", "c", {"topic": "inbox", "lease": ANY})]


def test_a_message_that_has_waited_longer_than_its_time_to_live_is_dropped() -> None:
    async def scenario() -> Any:
        async with ActorSystem("shop") as shop:
            log: Log = []
            box = RedisMailbox(RedisModel(), "inbox")
            worker = await shop.spawn(lambda: Worker(log, 10), mailbox=box)
            for number, seconds in enumerate((5, 5, 15)):
                await worker.tell(number, options=SendOptions(time_to_live=seconds))
            await asyncio.sleep(60)
            return handled_in(log), [dead_letter.message for dead_letter in shop.dead_letters]

    assert simulate(scenario, max_delay=0).value == ([0, 2], [1])


@pytest.mark.parametrize("maxlen", [1, 3])
def test_to_wait_for_room_in_the_own_mailbox_is_a_deadlock(run: Run, maxlen: int) -> None:
    class Echo(Actor[int]):
        async def on_receive(self, message: int) -> None:
            if message == 0:
                await asyncio.sleep(0.01)
            elif message == 3:
                await self.context.self_ref.tell(4)

    async def scenario(connect: Connect) -> Any:
        async with ActorSystem("shop", broker=connect()) as shop:
            echo = await shop.spawn(
                Echo, mailbox=RedisMailbox(topics_of(system_of(shop)).broker, "inbox", maxlen)
            )
            asks = [echo.ask_nowait(number) for number in range(4)]
            return (await asyncio.gather(*asks, return_exceptions=True))[-1]

    # With 3, the handled messages make room when they are acknowledged.
    assert isinstance(run(scenario), Deadlock) == (maxlen == 1)


@pytest.mark.parametrize("kind", ["memory", "redis"])
def test_a_tell_whose_sender_stops_waiting_for_room_is_cancelled(run: Run, kind: str) -> None:
    async def scenario(connect: Connect) -> Any:
        async with (
            ActorSystem("shop", broker=connect()) as shop,
            ActorSystem("web", broker=connect()) as web,
        ):
            log: Log = []
            box = (
                RedisMailbox(topics_of(system_of(shop)).broker, "a", 2)
                if kind == "redis"
                else MemoryMailbox(1)
            )
            await shop.spawn(lambda: Worker(log, 10), "worker", mailbox=box)
            worker = await web.get_actor(WORKER)
            for number in (0, 1):
                await worker.tell(number)
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(worker.tell(2), 1)
            await asyncio.sleep(60)
            return handled_in(log)

    assert run(scenario) == [0, 1]


def test_a_virtual_actor_is_refused(run: Run) -> None:
    class Cart(Actor[int]):
        def on_receive(self, message: int) -> None:
            pass

    async def scenario(connect: Connect) -> None:
        async with ActorSystem("shop", broker=connect()) as shop:
            box = RedisMailbox(topics_of(system_of(shop)).broker, "inbox")
            with pytest.raises(ValueError, match="all ids would share its messages"):
                await VirtualActorRegistry(shop).tell(Cart, "ada", 1, mailbox=box)

    run(scenario)


def test_stashing_is_refused(run: Run) -> None:
    class Stasher(Actor[int]):
        def on_receive(self, message: int) -> Any:
            return stash()

    async def scenario(connect: Connect) -> None:
        async with ActorSystem("shop", broker=connect()) as shop:
            ref = await shop.spawn(
                Stasher, mailbox=RedisMailbox(topics_of(system_of(shop)).broker, "inbox")
            )
            with pytest.raises(RuntimeError, match="keep the message in the actor's state"):
                await ref.ask(1)

    run(scenario)


async def test_without_a_server_the_actor_does_not_start(caplog: pytest.LogCaptureFixture) -> None:
    server = RedisModel()
    server.stop()
    async with ActorSystem() as system:
        with pytest.raises(ConnectionError, match="cannot connect to Redis"):
            await system.spawn(lambda: Worker([]), mailbox=RedisMailbox(server, "inbox"))
    assert not caplog.records


def test_repeats_are_left_out_by_their_ids(run: Run) -> None:
    async def scenario(connect: Connect) -> Any:
        handled: dict[str, Any] = {}

        class Ledger(Actor[int]):
            async def on_receive(self, message: int) -> None:
                handled[self.context.message.id] = message  # the commit of a transaction
                await asyncio.sleep(10)  # and the process dies before the message is acknowledged

        async with ActorSystem("bank", broker=connect()) as bank:
            for _ in range(3):
                ledger = await bank.spawn(
                    Ledger,
                    mailbox=RedisMailbox(topics_of(system_of(bank)).broker, "ledger"),
                    middlewares=[SkipRepeats(handled.__contains__)],
                )
                await ledger.tell(len(handled))
                await asyncio.sleep(1)
                await ledger.stop("now")
                await ledger.join()
        return handled

    assert list(run(scenario).values()) == [0, 1, 2]


def test_what_cannot_travel_is_refused_at_the_sender(run: Run) -> None:
    async def scenario(connect: Connect) -> None:
        async with ActorSystem("shop", broker=connect()) as shop:
            box = RedisMailbox(topics_of(system_of(shop)).broker, "inbox")
            worker = await shop.spawn(lambda: Worker([]), "worker", mailbox=box)
            with pytest.raises(Unencodable):
                await worker.tell(print)  # type: ignore[arg-type] # pyright: ignore[reportArgumentType]

    run(scenario)
