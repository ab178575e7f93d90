"""A worker that `test_promises.py` kills: it says what it handles, and stops at the number 2."""

from __future__ import annotations

import asyncio
import sys

from effactor import Actor, ActorRef, ActorSystem, VirtualActorRegistry
from effactor.interpreters import RedisBroker, RedisMailbox, RedisRegistryStore
from effactor.topics import Subscription, topic

numbers = topic("numbers", int)


class Worker(Actor[int]):
    waits = False

    async def on_receive(self, message: int) -> int:
        print("begins", message, self.context.message.id, flush=True)  # noqa: T201
        if message == 2 and self.waits:
            await asyncio.Event().wait()
        print("ends", message, flush=True)  # noqa: T201
        return message


class Member(Worker):
    def subscriptions(self) -> list[Subscription[int]]:
        return [Subscription(numbers, group="workers")]


class Subscriber(Worker):
    def subscriptions(self) -> list[Subscription[int]]:
        return [Subscription(numbers)]


async def send(system: ActorSystem, kind: str, url: str, number: int) -> None:
    """Send a number to the worker of a kind."""
    if kind in {"group", "topic"}:
        await system.publish(numbers, number)
    else:
        await system.tell(ActorRef[int].at(f"{url}/workers/worker"), number)


async def sender(url: str, kind: str) -> None:
    async with ActorSystem("sender", broker=RedisBroker(url)) as system:
        for number in (1, 2, 3):
            await send(system, kind, url, number)
        print("ready", flush=True)  # noqa: T201
        await system.serve()


async def main(url: str, kind: str, life: str) -> None:
    """Run a worker; in its first life it never ends the number 2."""
    Worker.waits = life == "first"
    broker = RedisBroker(url, session_timeout=2)
    async with ActorSystem("workers", broker=broker) as system:
        VirtualActorRegistry(system, RedisRegistryStore())
        if kind == "mailbox":
            worker = await system.spawn(Worker, mailbox=RedisMailbox(broker, "numbers"))
            if life == "first":
                for number in (1, 2, 3):
                    await worker.tell(number)
        else:
            actor_class = {"group": Member, "topic": Subscriber}.get(kind, Worker)
            await system.spawn(actor_class, "worker")
            await broker.start()  # until the server knows its subscription
        print("ready", flush=True)  # noqa: T201
        await system.serve()


if __name__ == "__main__":
    url, kind, life = sys.argv[1:]
    if life == "sender":
        asyncio.run(sender(url, kind))
    else:
        asyncio.run(main(url, kind, life))
