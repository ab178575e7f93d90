"""Actors for the tests of `RedisMailbox`. `python mailbox_worker.py URL KEY` is a worker process.

That process prints a line when it is ready, and the id of each job when its handler begins. With
MAX_ATTEMPTS as a third argument, it is a pool that the job "kills" kills.
"""

import asyncio
import os
import signal
import sys
from dataclasses import dataclass
from itertools import count
from multiprocessing import get_context
from typing import Final

from effactor import Actor, ActorSystem, Message, handler, pool
from effactor.redis import RedisMailbox

LEASE: Final = 1.0

_keys: Final = count()


def new_key() -> str:
    """Return a key that no other test of this process uses."""
    return f"jobs-{next(_keys)}"


class Declined(Exception):
    """A failure that `Job` declares."""


@dataclass(frozen=True)
class Job(Message[str, Declined]):
    """Its name says what the handler does: "raise", "decline", "wait", or else it replies."""

    name: str


@dataclass(frozen=True)
class NewJob:
    name: str


class OldWorker(Actor[Job]):
    @handler
    def job(self, message: Job) -> str:
        return message.name


class Worker(Actor[Job | NewJob]):
    """Records each attempt."""

    def __init__(self, names: list[str] | None = None) -> None:
        self.names: list[str] = [] if names is None else names
        self.ids: list[str] = []
        self.may_finish = asyncio.Event()

    @handler
    async def job(self, message: Job | NewJob) -> str:
        self.names.append(message.name)
        self.ids.append(self.context.message.id)
        if message.name == "raise":
            raise KeyError("sku")
        if message.name == "huge":
            raise MemoryError
        if message.name == "decline":
            raise Declined("no funds")
        if message.name == "wait":
            await self.may_finish.wait()
        return message.name.upper()


class Printer(Actor[Job]):
    @handler
    async def job(self, message: Job) -> str:
        sys.stdout.write(f"{self.context.message.id}\n")
        sys.stdout.flush()
        if message.name == "hold":
            await asyncio.to_thread(sys.stdin.readline)
        return "of the process"


async def serve(url: str, key: str) -> None:
    async with ActorSystem() as system:
        await system.spawn(Printer, mailbox=RedisMailbox(url, key, lease=LEASE))
        sys.stdout.write("ready\n")
        sys.stdout.flush()
        await system.serve()


class Fragile(Actor[Job]):
    @handler
    async def job(self, message: Job) -> str:
        if message.name == "kills":
            await asyncio.sleep(0.1)
            os.kill(os.getpid(), signal.SIGKILL)
        await asyncio.sleep(0.3)  # so the others never end before it
        return message.name


async def serve_pool(url: str, key: str, max_attempts: str) -> None:
    mailbox = RedisMailbox(url, key, lease=LEASE, max_attempts=int(max_attempts))
    async with ActorSystem() as system:
        await system.spawn(pool(Fragile, 4), mailbox=mailbox)
        await system.serve()


async def ask_in_a_child(mailbox: RedisMailbox, name: str) -> None:
    async with ActorSystem("web") as system:
        ref = mailbox.ref(system)
        names = [f"{name}-{number}" for number in range(20)]
        replies = await asyncio.gather(*(ref.ask(Job(each)) for each in names))
    assert replies == [each.upper() for each in names]


def ask_in_forks(url: str, key: str) -> None:
    """Use a mailbox, and then fork workers that use it at the same time, as gunicorn does."""
    mailbox = RedisMailbox(url, key)
    asyncio.run(ask_in_a_child(mailbox, "parent"))

    def run(name: str) -> None:
        asyncio.run(ask_in_a_child(mailbox, name))

    children = [get_context("fork").Process(target=run, args=(name,)) for name in "ab"]
    for child in children:
        child.start()
    for child in children:
        child.join()
    assert [child.exitcode for child in children] == [0, 0]


if __name__ == "__main__":
    asyncio.run(serve_pool(*sys.argv[1:]) if sys.argv[3:] else serve(*sys.argv[1:]))
