"""The table "Guarantees" of docs/production/many-processes.md, over a real server.

Here processes are killed, and the server stops. Order and duplicates have their tests in
test_actors.py, test_mailboxes.py and tests/topics/test_brokers.py.
"""

from __future__ import annotations

import asyncio
import subprocess
import sys
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

import killed_worker
import pytest
from killed_worker import Worker, numbers
from redis_servers import RedisServer, VirtualTime
from worlds import ImpatientLoop

from effactor import ActorRef, ActorSystem
from effactor.errors import AskLost
from effactor.interpreters import (
    RedisBroker,
    RedisMailbox,
    RedisRegistryStore,
    VirtualActorRegistry,
)

if TYPE_CHECKING:
    from collections.abc import Generator, Iterator

WORKER = ActorRef[int].at("redis://localhost/workers/worker")


@pytest.fixture
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RedisServer]:
    """A server that may be stopped. It keeps its data."""
    server = RedisServer(tmp_path_factory.mktemp("redis"), "--appendonly", "yes")
    yield server
    if server.is_up:
        server.stop()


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
    found: list[str] = []
    while not found or not found[-1].startswith(last):
        found.append(next(lines))
    return [line for line in found if line != "ready"]


def publish(url: str) -> None:
    async def main() -> None:
        async with ActorSystem(broker=RedisBroker(url)) as system:
            for number in (1, 2, 3):
                await system.publish(numbers, number)

    asyncio.run(main())


@pytest.mark.parametrize("kind", ["mailbox", "group"])
def test_what_a_killed_process_was_handling_comes_again(server: RedisServer, kind: str) -> None:
    with worker(server.url, kind, "first") as lines:
        if kind == "group":
            assert until(lines, "ready") == []
            publish(server.url)
        first = until(lines, "begins 2")
    with worker(server.url, kind, "second") as lines:
        second = until(lines, "ends 3")
    assert [line.split()[:2] for line in first] == [["begins", "1"], ["ends", "1"], ["begins", "2"]]
    # The end of the first message may not have reached the server.
    assert first[-1] in second  # with the same id
    assert [line for line in second if line.startswith("ends")][-2:] == ["ends 2", "ends 3"]


async def test_an_ask_of_a_killed_process_is_lost(server: RedisServer) -> None:
    async with ActorSystem(broker=RedisBroker(server.url, patience=2)) as system:
        with worker(server.url, "plain", "first") as lines:
            await asyncio.to_thread(until, lines, "ready")
            target = ActorRef[int].at(f"{server.url}/workers/worker")
            assert await system.ask(target, 1) == 1
            asked = asyncio.ensure_future(system.ask(target, 2))
            await asyncio.to_thread(until, lines, "begins 2")
        with pytest.raises(AskLost):
            await asked


async def test_a_virtual_actor_of_a_killed_process_starts_elsewhere(server: RedisServer) -> None:
    broker = RedisBroker(server.url, patience=2)
    async with ActorSystem("workers", broker=broker) as system:
        registry = VirtualActorRegistry(system, RedisRegistryStore())
        with worker(server.url, "plain", "first") as lines:
            await asyncio.to_thread(until, lines, "ready")
        assert await registry.ask(Worker, "ada", 1) == 1


@pytest.mark.parametrize("kind", ["ask", "mailbox"])
def test_messages_wait_while_the_server_is_gone(server: RedisServer, kind: str) -> None:
    async def main() -> Any:
        time = VirtualTime(server)
        async with (
            ActorSystem("workers", broker=RedisBroker(time)) as workers,
            ActorSystem("web", broker=RedisBroker(time)) as web,
        ):
            box = RedisMailbox(workers.topics.broker, "box") if kind == "mailbox" else None
            ref = await workers.spawn(Worker, "worker", mailbox=box)
            target = ref if kind == "mailbox" else WORKER
            assert await web.ask(WORKER, 1) == 1
            server.stop()
            asked = asyncio.ensure_future((workers if box else web).ask(target, 3))
            await asyncio.sleep(5)
            assert not asked.done()
            server.start()
            return await asked

    with asyncio.Runner(loop_factory=ImpatientLoop) as runner:
        assert runner.run(main()) == 3
