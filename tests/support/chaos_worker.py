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
class Letter(Message[str]):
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
    """A tell has returned, and is a dead letter of its sender."""


work: Final = topic("work", Letter, key=lambda letter: letter.key, partitions=SLOTS)
news: Final = [topic(f"news-{slot}", Letter) for slot in range(SLOTS)]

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


class Reader(Actor[Letter]):
    def __init__(self, *subscriptions: Subscription[Letter]) -> None:
        self._subscriptions = subscriptions

    def subscriptions(self) -> list[Subscription[Letter]]:
        return list(self._subscriptions)

    @handler
    async def read(self, letter: Letter) -> str:
        if letter.way.startswith(("group", "mailbox")) and _is_held():
            note("waits", letter.name)
            while _is_held():  # noqa: ASYNC110
                await asyncio.sleep(TICK)
        await asyncio.sleep(0.002)
        note("handled", letter.name, self.context.message.id)
        return letter.name


class Visitor(Actor[Letter]):
    def __init__(self) -> None:
        self._instance = uuid4().hex

    @handler
    def read(self, letter: Letter) -> str:
        note("handled", letter.name, self.context.message.id)
        note("instance", self.context.self_ref.name, self._instance)
        return letter.name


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


async def _send(send: Callable[[Letter], Awaitable[object]], letter: Letter) -> None:
    note("sent", letter.name)
    while True:
        try:
            note("accepted", letter.name, await send(letter))
        except Exception as error:
            note("failed", letter.name, f"{type(error).__name__}: {error}")
            if letter.way == "persistent":
                await asyncio.sleep(0.1)
                continue
        return


async def _keep_sending(send: Callable[[Letter], Awaitable[object]], way: str, key: str) -> None:
    """The key "new" is another actor every second, for whose claim the processes compete."""
    keys = (f"new.{monotonic():.0f}" if key == "new" else key for _ in count())
    letters = (Letter(os.getpid(), way, each, number) for number, each in enumerate(keys))
    while True:
        at_once = random.choice([1, 1, 3])
        await asyncio.gather(*(_send(send, next(letters)) for _ in range(at_once)))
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
    loop, ends, following = asyncio.get_running_loop(), asyncio.Event(), (slot + 1) % SLOTS
    loop.add_signal_handler(signal.SIGTERM, ends.set)
    delays = asyncio.create_task(_note_delays())
    broker = RedisBroker(url, session_timeout=SESSION_TIMEOUT)
    async with (
        ActorSystem("all", broker=broker, store="store.db") as shared,
        ActorSystem(f"slot-{slot}", broker=broker) as own,
    ):
        VirtualActorRegistry(shared, RedisRegistryStore(), actors=[Visitor, Account])
        stored = await shared.spawn(Reader, mailbox=RedisMailbox(broker, "box", lease=LEASE))
        await shared.spawn(partial(Reader, Subscription(work, group="all", lease=LEASE)))
        await own.spawn(partial(Reader, Subscription(news[slot])), "reader")
        other: ActorRef[Letter] = ActorRef.at(f"{url}/slot-{following}/reader")

        async def tell(system: ActorSystem, ref: ActorRef[Letter], letter: Letter) -> None:
            await system.tell(ref, letter)
            for dead in system.dead_letters:
                if dead.message is letter:
                    raise NotDelivered(dead.reason)

        ways: dict[str, Callable[[Letter], Awaitable[Any]]] = {
            "ask": partial(own.ask, other),
            "tell": partial(tell, own, other),
            "mailbox ask": stored.ask,
            "mailbox tell": partial(tell, shared, stored),
            "topic": partial(own.publish, news[following]),
            "group": partial(shared.publish, work),
            "virtual ask": lambda letter: shared.ask(virtual(Visitor, letter.key), letter),
            "virtual tell": lambda letter: tell(shared, virtual(Visitor, letter.key), letter),
            "persistent": lambda letter: deposit(shared, letter.name),
        }
        note("up", detail=slot)
        senders = [asyncio.create_task(_keep_sending(ways[way], way, key)) for way, key in STREAMS]
        await ends.wait()
        for sender in senders:
            sender.cancel()
    delays.cancel()


if __name__ == "__main__":
    import chaos_worker  # so that the classes have the same module as in the test

    # What is imported at its first use is imported now, once for all processes.
    RedisBroker("redis://localhost")
    serve({"live": chaos_worker.live})
