"""A process of the chaos test: it sends and receives in every way, and writes down what happens.

As a script, this module forks one for each request of `Owners`. While there is a file `hold-PID`,
the handlers of stored messages wait, so that a fault finds them at work.
"""

from __future__ import annotations

import asyncio
import json
import logging
import os
import random
import signal
from collections import deque
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial
from itertools import count
from pathlib import Path
from statistics import fmean
from time import monotonic
from typing import Any, Final
from uuid import uuid4

from owners import serve

from effactor import Actor, ActorRef, ActorSystem, Message, SendOptions, handler, virtual
from effactor.interpreters import (
    RedisBroker,
    RedisMailbox,
    RedisRegistryStore,
    VirtualActorRegistry,
)
from effactor.topics import Subscription, topic

SLOTS: Final = 3
SESSION_TIMEOUT: Final = 2.0
LEASE: Final = 1.5 * SESSION_TIMEOUT  # longer than the session timeout, as with the defaults
TICK: Final = 0.02
LATE: Final = 0.01
"""Seconds by which a tick may be late without being written down."""


@dataclass(frozen=True)
class Numbered(Message[str]):
    """The reply is its name. Those of one sender, way and key are numbered in order."""

    sender: int
    way: str
    key: str
    number: int

    @property
    def name(self) -> str:
        return f"{self.sender}/{self.way}/{self.key}/{self.number}"


@dataclass(frozen=True)
class Deposit(Message[tuple[str, int]]):
    """Add 1. The reply is the name, and the new total."""

    name: str


class NotDelivered(Exception):
    """A tell has returned, and is a dead message of its sender."""


work: Final = topic("work", Numbered, key=lambda message: message.key, partitions=SLOTS)
news: Final = [topic(f"news-{slot}", Numbered) for slot in range(SLOTS)]

_KEYS: Final = {work.partition_of(str(key)): str(key) for key in range(100)}.values()
STREAMS: Final = [
    *(("group", key) for key in _KEYS),  # one for each partition
    *((way, "-") for way in ("ask", "tell", "mailbox ask", "mailbox tell", "topic")),
    *((way, key) for way in ("virtual ask", "virtual tell") for key in ("old", "new")),
    ("persistent", "old"),
]

_LOG: Final = "%(asctime)s %(process)d %(name)s %(message)s"
_delays: Final = deque([0.0], maxlen=15)


def note(what: str, name: str = "", detail: object = None) -> None:
    """Append to the history, in one write."""
    line = json.dumps([monotonic(), os.getpid(), what, name, detail])
    with Path("history").open("ab", buffering=0) as file:
        file.write(f"\t{line}\n".encode())


def _is_held() -> bool:
    return Path(f"hold-{os.getpid()}").exists()


class Reader(Actor[Numbered]):
    def __init__(self, *subscriptions: Subscription[Numbered]) -> None:
        self._subscriptions = subscriptions

    def subscriptions(self) -> list[Subscription[Numbered]]:
        return list(self._subscriptions)

    @handler
    async def read(self, message: Numbered) -> str:
        if message.way.startswith(("group", "mailbox")) and _is_held():
            note("waits", message.name)
            while _is_held():  # noqa: ASYNC110
                await asyncio.sleep(TICK)
        await asyncio.sleep(0.002)
        note("handled", message.name, self.context.message.id)
        return message.name


class Visitor(Actor[Numbered]):
    def __init__(self) -> None:
        self._instance = uuid4().hex

    @handler
    def read(self, message: Numbered) -> str:
        note("handled", message.name, self.context.message.id)
        note("instance", self.context.self_ref.name, self._instance)
        return message.name


class Account(Actor[Deposit], persistent="account"):
    total = 0

    @handler
    def deposit(self, deposit: Deposit) -> tuple[str, int]:
        self.total += 1
        return deposit.name, self.total

    def save_state(self) -> int:
        return self.total

    def load_state(self, state: int) -> None:
        self.total = state


async def deposit(system: ActorSystem, name: str) -> tuple[str, int]:
    reply: tuple[str, int] = await system.ask(
        virtual(Account, "shared"), Deposit(name), options=SendOptions(id=name)
    )
    return reply


async def _send(send: Callable[[Numbered], Awaitable[object]], message: Numbered) -> None:
    note("sent", message.name)
    while True:
        try:
            note("accepted", message.name, await send(message))
        except Exception as error:
            note("failed", message.name, f"{type(error).__name__}: {error}")
            if message.way == "persistent":
                await asyncio.sleep(0.1)
                continue
        return


async def _keep_sending(send: Callable[[Numbered], Awaitable[object]], way: str, key: str) -> None:
    """The key "new" is another actor every second, for whose claim the processes compete."""
    numbers = count()

    def next_message() -> Numbered:
        current_key = f"new.{monotonic():.0f}" if key == "new" else key
        return Numbered(os.getpid(), way, current_key, next(numbers))

    while True:
        at_once = random.choice([1, 1, 3])
        await asyncio.gather(*(_send(send, next_message()) for _ in range(at_once)))
        # Less on a busy machine, where the handlers would fall further and further behind.
        await asyncio.sleep(random.uniform(0.1, 0.3) + min(1, 20 * fmean(_delays)))


async def _note_delays() -> None:
    while True:
        due = monotonic() + TICK
        await asyncio.sleep(TICK)
        _delays.append(monotonic() - due)
        if _delays[-1] > LATE:
            note("late", detail=due)


async def live(url: str, slot: int) -> None:
    logging.basicConfig(filename="log", format=_LOG, force=True)
    next_slot = (slot + 1) % SLOTS
    terminated = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, terminated.set)
    delays = asyncio.create_task(_note_delays())
    broker = RedisBroker(url, session_timeout=SESSION_TIMEOUT)
    async with (
        ActorSystem("all", broker=broker, store="store.db") as shared,
        ActorSystem(f"slot-{slot}", broker=broker) as private,
    ):
        VirtualActorRegistry(shared, RedisRegistryStore(), actors=[Visitor, Account])
        stored = await shared.spawn(Reader, mailbox=RedisMailbox(broker, "box", lease=LEASE))
        await shared.spawn(partial(Reader, Subscription(work, group="all", lease=LEASE)))
        await private.spawn(partial(Reader, Subscription(news[slot])), "reader")
        other: ActorRef[Numbered] = ActorRef.at(f"{url}/slot-{next_slot}/reader")

        async def tell(system: ActorSystem, ref: ActorRef[Numbered], message: Numbered) -> None:
            await system.tell(ref, message)
            for dead in system.dead_letters:
                if dead.message is message:
                    raise NotDelivered(dead.reason)

        ways: dict[str, Callable[[Numbered], Awaitable[Any]]] = {
            "ask": partial(private.ask, other),
            "tell": partial(tell, private, other),
            "mailbox ask": stored.ask,
            "mailbox tell": partial(tell, shared, stored),
            "topic": partial(private.publish, news[next_slot]),
            "group": partial(shared.publish, work),
            "virtual ask": lambda message: shared.ask(virtual(Visitor, message.key), message),
            "virtual tell": lambda message: tell(shared, virtual(Visitor, message.key), message),
            "persistent": lambda message: deposit(shared, message.name),
        }
        note("up", detail=slot)
        senders = [asyncio.create_task(_keep_sending(ways[way], way, key)) for way, key in STREAMS]
        await terminated.wait()
        for sender in senders:
            sender.cancel()
    delays.cancel()


if __name__ == "__main__":
    import chaos_worker  # so that the classes have the same module as in the test

    # What is imported at its first use is imported now, once for all processes.
    RedisBroker("redis://localhost")
    serve({"live": chaos_worker.live})
