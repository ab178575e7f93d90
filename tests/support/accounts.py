"""Persistent actors that send, for tests of the outbox."""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any
from unittest import mock

from effactor import Actor, ActorSystem, Message, handler, virtual
from effactor_interpreters.runtime.outbox import relay


@dataclass(frozen=True)
class Transfer(Message[None]):
    """Sends each amount as a credit of its own."""

    to: str
    amounts: tuple[int, ...]


@dataclass(frozen=True)
class Credit(Message[None]):
    cents: int


@dataclass(frozen=True)
class Statement(Message[list[int]]):
    pass


class Account(Actor[Transfer | Credit | Statement], persistent="account"):
    """Not idempotent: a lost, repeated or overtaken message shows in its bookings."""

    before_credit: Callable[[int], Awaitable[None]] | None = None

    def __init__(self) -> None:
        self.bookings: list[int] = []

    @handler
    async def transfer(self, message: Transfer) -> None:
        for cents in message.amounts:
            self.bookings.append(-cents)
            await virtual(Account, message.to).tell(Credit(cents))

    @handler
    async def credit(self, message: Credit) -> None:
        if Account.before_credit is not None:
            await Account.before_credit(message.cents)
        self.bookings.append(message.cents)

    @handler
    def statement(self, _message: Statement) -> list[int]:
        return self.bookings

    def save_state(self) -> list[int]:
        return self.bookings

    def load_state(self, state: Any) -> None:
        self.bookings = state


async def hang_in_third_credit(store: str) -> None:
    """Be a process that is to be killed."""

    async def hang(cents: int) -> None:
        if cents == 3:
            print("hangs", flush=True)  # noqa: T201 - for the test that kills it
            await asyncio.Event().wait()

    mock.patch.object(relay, "LEASE", 0.1).start()  # so the test need not wait for its end
    Account.before_credit = hang
    async with ActorSystem(store=store) as system:
        await system.ask(virtual(Account, "ada"), Transfer("bob", (1, 2, 3, 4)))
        await asyncio.sleep(100)
