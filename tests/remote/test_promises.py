"""The table "Guarantees" of docs/production/many-processes.md, over a real server.

Here processes are killed, and the server stops. Order and duplicates have their tests in
test_actors.py, test_mailboxes.py and tests/brokers/test_brokers.py.
"""

from __future__ import annotations

import asyncio
import subprocess
import sys
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

import killed_worker
import pytest
from killed_worker import Worker, numbers, send
from redis_servers import RedisServer, VirtualTime
from worlds import FakeClockLoop

from effactor import Actor, ActorRef, ActorSystem, VirtualActorRegistry
from effactor.errors import AskLost
from effactor.interpreters import RedisBroker, RedisMailbox, RedisRegistryStore
from effactor.topics import Subscription
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.runtime.topics.part import topics_of

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterator

WORKER = ActorRef[int].at("redis://localhost/workers/worker")


@pytest.fixture
def server(start_redis: Callable[..., RedisServer]) -> RedisServer:
    """A server that may be stopped. It keeps its data."""
    return start_redis("--appendonly", "yes")


@contextmanager
def worker(url: str, kind: str, life: str) -> Generator[Iterator[str]]:
    """Run a process until the block ends; yield what it prints. Then kill it."""
    command = [sys.executable, killed_worker.__file__, url, kind, life]
    process = subprocess.Popen(command, stdout=subprocess.PIPE, encoding="utf-8")
    assert process.stdout is not None
    try:
        yield iter(line.strip() for line in process.stdout)
    finally:
        process.kill()
        process.communicate()


def until(lines: Iterator[str], last: str) -> list[str]:
    """Return the lines up to one that begins in some way."""
    taken: list[str] = []
    while not taken or not taken[-1].startswith(last):
        taken.append(next(lines))
    return [line for line in taken if line != "ready"]


def publish(url: str, *some: int) -> None:
    async def main() -> None:
        async with ActorSystem(broker=RedisBroker(url)) as system:
            for number in some:
                await system.publish(numbers, number)

    asyncio.run(main())


@pytest.mark.process
@pytest.mark.parametrize("kind", ["mailbox", "group"])
def test_what_a_killed_process_was_handling_comes_again(server: RedisServer, kind: str) -> None:
    with worker(server.url, kind, "first") as lines:
        if kind == "group":
            assert until(lines, "ready") == []
            publish(server.url, 1, 2, 3)
        # A mailbox has its last message only when the worker is ready, which may be later.
        first = [] if kind == "group" else until(lines, "ready")
        if not any(line.startswith("begins 2") for line in first):
            first += until(lines, "begins 2")
    with worker(server.url, kind, "second") as lines:
        second = until(lines, "ends 3")
    assert [line.split()[:2] for line in first] == [["begins", "1"], ["ends", "1"], ["begins", "2"]]
    # The end of the first message may not have reached the server.
    assert first[-1] in second  # with the same id
    assert [line for line in second if line.startswith("ends")][-2:] == ["ends 2", "ends 3"]


@pytest.mark.process
def test_a_subscriber_without_a_group_misses_what_is_published_while_it_is_dead(
    server: RedisServer,
) -> None:
    with worker(server.url, "topic", "first") as lines:
        until(lines, "ready")
    publish(server.url, 1)
    with worker(server.url, "topic", "second") as lines:
        before = until(lines, "ready")
        publish(server.url, 3)
        assert [line.split()[1] for line in before + until(lines, "ends 3")] == ["3", "3"]


@pytest.mark.process
async def test_a_tell_to_a_killed_process_is_a_dead_letter(server: RedisServer) -> None:
    with worker(server.url, "plain", "first") as lines:
        until(lines, "ready")
    async with ActorSystem(broker=RedisBroker(server.url, session_timeout=2)) as system:
        await send(system, "plain", server.url, 1)
    assert [dead_letter.message for dead_letter in system.dead_letters] == [1]


@pytest.mark.process
async def test_an_ask_of_a_killed_process_is_lost(server: RedisServer) -> None:
    async with ActorSystem(broker=RedisBroker(server.url, session_timeout=2)) as system:
        with worker(server.url, "plain", "first") as lines:
            await asyncio.to_thread(until, lines, "ready")
            target = ActorRef[int].at(f"{server.url}/workers/worker")
            assert await system.ask(target, 1) == 1
            asked = asyncio.ensure_future(system.ask(target, 2))
            await asyncio.to_thread(until, lines, "begins 2")
        with pytest.raises(AskLost):
            await asked


@pytest.mark.process
async def test_a_virtual_actor_of_a_killed_process_starts_elsewhere(server: RedisServer) -> None:
    broker = RedisBroker(server.url, session_timeout=2)
    async with ActorSystem("workers", broker=broker) as system:
        registry = VirtualActorRegistry(system, RedisRegistryStore())
        with worker(server.url, "plain", "first") as lines:
            await asyncio.to_thread(until, lines, "ready")
        assert await registry.ask(Worker, "ada", 1) == 1


class Gated(Actor[int]):
    """Handles nothing before it is allowed to."""

    def __init__(self, kind: str) -> None:
        self.kind = kind
        self.allowed = asyncio.Event()
        self.handled: asyncio.Queue[int] = asyncio.Queue()

    def subscriptions(self) -> list[Subscription[int]]:
        group = "workers" if self.kind == "group" else None
        return [Subscription(numbers, group=group)] if self.kind in {"group", "topic"} else []

    async def on_receive(self, message: int) -> None:
        await self.allowed.wait()
        self.handled.put_nowait(message)

    async def start_in(self, system: ActorSystem) -> None:
        broker = topics_of(system_of(system)).broker
        mailbox = RedisMailbox(broker, "box") if self.kind == "mailbox" else None
        await system.spawn(lambda: self, "worker", mailbox=mailbox)
        await broker.start()  # until the server knows its subscription


KINDS = ["plain", "mailbox", "topic", "group"]


@pytest.mark.process
@pytest.mark.parametrize("kind", KINDS)
async def test_what_a_killed_sender_has_sent_is_handled(server: RedisServer, kind: str) -> None:
    async with ActorSystem("workers", broker=RedisBroker(server.url)) as system:
        actor = Gated(kind)
        await actor.start_in(system)
        with worker(server.url, kind, "sender") as lines:
            await asyncio.to_thread(until, lines, "ready")
        actor.allowed.set()
        assert [await actor.handled.get() for _ in range(3)] == [1, 2, 3]


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("keeps_data", [True, False])
def test_a_server_that_restarts_loses_stored_messages_only_with_its_data(
    start_redis: Callable[..., RedisServer], kind: str, *, keeps_data: bool
) -> None:
    options = "--appendonly", "yes" if keeps_data else "no"
    server = start_redis(*options)

    async def main() -> list[int]:
        time = VirtualTime(server)
        async with (
            ActorSystem("workers", broker=RedisBroker(time)) as workers,
            ActorSystem("web", broker=RedisBroker(time)) as web,
        ):
            actor = Gated(kind)
            await actor.start_in(workers)
            for number in (1, 2):  # the first is in its handler, and the second waits
                await send(web, kind, "redis://localhost", number)
                await asyncio.sleep(1)
            server.stop()
            await asyncio.sleep(1)
            server.start()
            await asyncio.sleep(5)
            await send(web, kind, "redis://localhost", 3)
            actor.allowed.set()
            await asyncio.sleep(5)
            return [actor.handled.get_nowait() for _ in range(actor.handled.qsize())]

    try:
        with asyncio.Runner(loop_factory=FakeClockLoop) as runner:
            handled = runner.run(main())
    finally:
        server.stop()
    assert handled == ([1, 2, 3] if keeps_data or kind in {"plain", "topic"} else [1, 3])


@pytest.mark.process
@pytest.mark.parametrize("kind", ["ask", "mailbox"])
def test_messages_wait_while_the_server_is_gone(server: RedisServer, kind: str) -> None:
    async def main() -> Any:
        time = VirtualTime(server)
        async with (
            ActorSystem("workers", broker=RedisBroker(time)) as workers,
            ActorSystem("web", broker=RedisBroker(time)) as web,
        ):
            box = None
            if kind == "mailbox":
                box = RedisMailbox(topics_of(system_of(workers)).broker, "box")
            ref = await workers.spawn(Worker, "worker", mailbox=box)
            target = ref if kind == "mailbox" else WORKER
            assert await web.ask(WORKER, 1) == 1
            server.stop()
            sender = workers if kind == "mailbox" else web
            asked = asyncio.ensure_future(sender.ask(target, 3))
            await asyncio.sleep(5)
            assert not asked.done()
            server.start()
            return await asked

    with asyncio.Runner(loop_factory=FakeClockLoop) as runner:
        assert runner.run(main()) == 3
