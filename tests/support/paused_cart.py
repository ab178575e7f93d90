"""A process that pauses while its persistent actor handles a message."""

from __future__ import annotations

import asyncio
import os
import signal
import sys
from contextlib import suppress

from effactor import Actor, ActorSystem, SendOptions, VirtualActorRegistry, virtual
from effactor.errors import ActorStopped
from effactor.interpreters import RedisBroker, RedisRegistryStore


class Cart(Actor[str], persistent="paused-cart"):
    pauses = False

    def __init__(self) -> None:
        self.items: list[str] = []

    def on_receive(self, message: str) -> list[str]:
        self.items.append(message)
        if Cart.pauses:
            Cart.pauses = False
            os.kill(os.getpid(), signal.SIGSTOP)
            print("continues with", self.items)  # noqa: T201
        return self.items

    def save_state(self) -> list[str]:
        return self.items

    def load_state(self, state: list[str]) -> None:
        self.items = state

    def on_stopped(self) -> None:
        print("on_stopped")  # noqa: T201


CART = virtual(Cart, "ada")


def shop(url: str, prefix: str, store: str, *, session_timeout: float) -> ActorSystem:
    """Return the system of one process."""
    broker = RedisBroker(url, prefix=prefix, session_timeout=session_timeout)
    system = ActorSystem("shop", broker=broker, store=store)
    VirtualActorRegistry(system, RedisRegistryStore())
    return system


async def main(url: str, prefix: str, store: str) -> None:
    async with shop(url, prefix, store, session_timeout=2) as system:
        await system.ask(CART, "tea")
        Cart.pauses = True
        for _ in range(2):
            with suppress(ActorStopped):
                await system.ask(CART, "late", options=SendOptions(id="late"))


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
