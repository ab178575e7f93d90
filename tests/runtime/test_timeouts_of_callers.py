"""A caller's timeout ends the caller's wait, and never changes a running handler."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from functools import partial
from typing import Any

import pytest

from effactor import Actor, ActorRef, ActorSystem, Program, free_ask, gather, handler
from effactor.actors import MemoryMailbox, free_ask_stream
from effactor.errors import AskTimeout


class Bank(Actor[str | int]):
    """Needs 50 seconds for each reply."""

    @handler
    async def reserve(self, message: str) -> None:
        await asyncio.sleep(50)

    @handler
    async def statements(self, message: int) -> AsyncIterator[int]:
        await asyncio.sleep(50)
        yield message


async def read_stream(bank: ActorRef[Any]) -> None:
    async for _ in bank.ask_stream(1):
        pass


def read_stream_in_program(bank: ActorRef[Any]) -> Program[Any, Any]:
    return free_ask_stream(bank, 1).bind(lambda replies: replies.next())


INNER_ASKS: dict[str, Callable[[ActorRef[Any]], Any]] = {
    "ask": lambda bank: bank.ask("reserve"),
    "a longer timeout": lambda bank: bank.ask("reserve", timeout=70),
    "ask_nowait": lambda bank: bank.ask_nowait("reserve"),
    "ask_stream": read_stream,
    "free_ask": lambda bank: free_ask(bank, "reserve"),
    "free_ask_stream": read_stream_in_program,
    "a branch": lambda bank: gather([free_ask(bank, "reserve")]),
    "a fork": lambda bank: free_ask(bank, "reserve").fork().bind(lambda fiber: fiber.join()),
    "an ephemeral actor": lambda _: free_ask(Bank, "reserve"),
}


class Auction(Actor[str]):
    """Asks the bank in the way that the message names, and then records the bid."""

    def __init__(self, bank: ActorRef[Any], bids: list[str]) -> None:
        self.bank = bank
        self.bids = bids

    async def on_receive(self, message: str) -> Any:
        asking = INNER_ASKS[message](self.bank)
        if isinstance(asking, Program):
            returned: Program[Any, Any] = asking  # pyright: ignore[reportUnknownVariableType]
            return returned.map(lambda _: self.bids.append(message))
        await asking
        self.bids.append(message)
        return None


Caller = Callable[[ActorSystem, ActorRef[str], str], Awaitable[object]]

CALLERS: dict[str, Caller] = {
    "ask": lambda _, ref, bid: ref.ask(bid, timeout=5),
    "ask_nowait": lambda _, ref, bid: ref.ask_nowait(bid, timeout=5),
    "free_ask": lambda system, ref, bid: system.run_free(free_ask(ref, bid, timeout=5)),
}
SETTINGS: dict[str, dict[str, Any]] = {"plain": {}, "bounded": {"mailbox": MemoryMailbox(5)}}


@pytest.mark.parametrize("settings", SETTINGS)
@pytest.mark.parametrize("caller", CALLERS)
async def test_a_handler_finishes_its_own_asks_after_its_caller_has_timed_out(
    system: ActorSystem, caller: str, settings: str
) -> None:
    bids: list[str] = []
    bank = await system.spawn(Bank)
    auction = await system.spawn(partial(Auction, bank, bids), **SETTINGS[settings])
    for bid in INNER_ASKS:
        with pytest.raises(AskTimeout):
            await CALLERS[caller](system, auction, bid)
        await asyncio.sleep(100)
    assert bids == list(INNER_ASKS)


async def test_a_handlers_own_timeout_still_frees_the_actor(system: ActorSystem) -> None:
    waits: list[int] = []
    bank = await system.spawn(Bank)

    class Impatient(Actor[str]):
        async def on_receive(self, message: str) -> None:
            clock = asyncio.get_running_loop().time
            began = clock()
            with pytest.raises(AskTimeout):
                await bank.ask(message, timeout=20)
            waits.append(round(clock() - began))

    impatient = await system.spawn(Impatient)
    with pytest.raises(AskTimeout):
        await impatient.ask("reserve", timeout=5)
    await asyncio.sleep(100)
    assert waits == [20]
