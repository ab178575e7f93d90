"""A request such as that of `delete_state` waits for earlier messages, whatever the mailbox."""

import asyncio
from dataclasses import dataclass
from typing import Any

import pytest
from common import between_messages
from worlds import World, in_one_world

from effactor import (
    Actor,
    ActorSystem,
    Mailbox,
    MemoryMailbox,
    Message,
    SendOptions,
    ThreadedMailbox,
    handler,
)
from effactor.actors import Inbox
from effactor.errors import ActorStopped


@dataclass(frozen=True)
class Add(Message[int]):
    n: int
    seconds: float = 0


class Account(Actor[Add]):
    """Two numbers that are equal between two messages, and never within one."""

    def __init__(self) -> None:
        self.data: dict[str, int] = {"left": 0, "right": 0}

    @handler
    async def add(self, message: Add) -> int:
        self.data["left"] += message.n
        await asyncio.sleep(message.seconds)
        self.data["right"] += message.n
        return self.data["right"]


async def state_of(system: ActorSystem, path: str = "/a") -> Any:
    return await between_messages(system, path, lambda account: dict(account.data))


class StackInbox(Inbox):
    """Hands out the latest first, and knows nothing of what nobody wants any more."""

    def __init__(self) -> None:
        self.items: list[Any] = []

    def put(self, item: Any) -> None:
        self.items.append(item)

    def take(self) -> Any:
        return self.items.pop() if self.items else None

    def __len__(self) -> int:
        return len(self.items)


class Stack(Mailbox):
    """A mailbox of somebody else's."""

    def open(self) -> Inbox:
        return StackInbox()


WAYS: dict[str, dict[str, Any]] = {
    "full": {"mailbox": MemoryMailbox(1)},
    "bounded": {"mailbox": MemoryMailbox(10)},
    "priority": {"mailbox": MemoryMailbox(order="priority")},
    "threaded": {"mailbox": ThreadedMailbox()},
    "stack": {"mailbox": Stack()},
}


@pytest.fixture(params=list(WAYS.values()), ids=list(WAYS))
def way(request: pytest.FixtureRequest) -> Any:
    """One way to run an actor so that its messages wait in an inbox."""
    return request.param


async def test_a_request_waits_for_earlier_messages_whatever_the_mailbox(
    system: ActorSystem, way: Any
) -> None:
    a = await system.spawn(Account, "a", **way)
    for _ in range(4):
        await a.tell(Add(5, 10), options=SendOptions(priority=-1))
    # Perhaps there is no room for it yet.
    before = a.ask_nowait(Add(5, 10), options=SendOptions(priority=-1))
    request = asyncio.ensure_future(state_of(system))
    await asyncio.sleep(0)
    after = a.ask_nowait(Add(0, 1))
    state = await request
    await asyncio.gather(before, after)
    assert state == {"left": 25, "right": 25}


@in_one_world  # in the simulator the request itself may arrive later
async def test_what_comes_later_holds_up_no_request(system: ActorSystem) -> None:
    a = await system.spawn(Account, "a", mailbox=MemoryMailbox(order="priority"))
    await a.tell(Add(1, 1))
    await a.tell(Add(2, 1))
    request = asyncio.ensure_future(state_of(system))
    await asyncio.sleep(0.5)
    for _ in range(3):
        await a.tell(Add(10, 1000), options=SendOptions(priority=-1))
    assert await request == {"left": 3, "right": 3}


def test_a_request_does_not_wait_for_messages_that_nobody_will_handle(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        oldest = MemoryMailbox(1, "drop_oldest")
        drops = await system.spawn(Account, "drops", mailbox=oldest)
        blocks = await system.spawn(Account, "blocks", mailbox=MemoryMailbox(1))
        for ref in (drops, blocks):
            await ref.tell(Add(1, 1))
            await asyncio.sleep(0.1)
            await ref.tell(Add(2, 1))
        leaving = [asyncio.ensure_future(blocks.tell(Add(4, 1000))) for _ in range(100)]
        asks = [blocks.ask_nowait(Add(8, 1000), timeout=0.1) for _ in range(100)]
        await asyncio.sleep(0.1)
        request = asyncio.gather(state_of(system, "/drops"), state_of(system, "/blocks"))
        await asyncio.sleep(0.1)
        for task in leaving:
            task.cancel()
        await asyncio.gather(*leaving, *asks, return_exceptions=True)
        await drops.tell(Add(16, 1000))
        return tuple(state["left"] for state in await request)

    # What is dropped was before the request, what takes its place is from another sender: in a
    # simulation it may come first.
    expected = {(1, 3), (17, 3)} if world.name.startswith("simulated") else {(1, 3)}
    assert world.run(body) in expected


def test_a_stop_and_a_request_wait_for_the_same_messages_in_their_order(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        a = await system.spawn(Account, "a", mailbox=MemoryMailbox(2))
        await a.tell(Add(1, 1))
        await a.tell(Add(1, 1))
        request = asyncio.ensure_future(state_of(system))
        await asyncio.sleep(0)
        await a.stop()
        await a.join()
        try:
            return await request
        except ActorStopped:
            return {}

    # In a simulation the stop, from another sender, may come first.
    stopped: list[Any] = [{}] if world.name.startswith("simulated") else []
    assert world.run(body) in [{"left": 2, "right": 2}, *stopped]
