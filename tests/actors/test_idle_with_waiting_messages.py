"""An idle stop drops no message that waits in the actor's stash, or for a descendant."""

import asyncio
from typing import Any

import pytest

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    AfterIdle,
    AskTimeout,
    MemoryMailbox,
)
from effactor.actors import stash, unstash_all


class Node(Actor):
    """Sleeps for a number, stashes "later", and runs a function with itself as the argument."""

    def __init__(self, handled: list[object]) -> None:
        self.handled = handled
        self.is_open = False

    async def on_receive(self, message: Any) -> object:
        if message == "later" and not self.is_open:
            return stash()
        if message == "open":
            self.is_open = True
            return unstash_all()
        if callable(message):
            return message(self)
        if isinstance(message, int):
            await asyncio.sleep(message)
        self.handled.append(message)
        return None


class Root(Node):
    def stop_policy(self) -> AfterIdle:
        return AfterIdle(60)


async def child_of(parent: ActorRef[Any], handled: list[object], **options: Any) -> ActorRef[Any]:
    return await parent.ask(lambda node: node.context.spawn(lambda: Node(handled), **options))


MAILBOXES = pytest.mark.parametrize(
    "options",
    [{}, {"mailbox": MemoryMailbox(10)}, {"mailbox": MemoryMailbox(order="priority")}],
    ids=["plain", "bounded", "priority"],
)


@MAILBOXES
@pytest.mark.parametrize("depth", [1, 2])
async def test_a_descendant_finishes_its_backlog(
    system: ActorSystem, depth: int, options: Any
) -> None:
    handled: list[object] = []
    root = worker = await system.spawn(lambda: Root([]))
    for _ in range(depth):
        worker = await child_of(worker, handled, **options)
    for _ in range(8):
        await worker.tell(25)
    await root.join()
    assert handled == [25] * 8


@pytest.mark.parametrize("is_in_child", [False, True])
async def test_a_stashed_message_is_kept(system: ActorSystem, is_in_child: bool) -> None:
    handled: list[object] = []
    root = await system.spawn(lambda: Root(handled))
    keeper = await child_of(root, handled) if is_in_child else root
    await keeper.tell("later")
    await asyncio.sleep(200)
    await keeper.tell("open")
    await root.join()
    assert handled == ["later"]


async def test_a_stashed_ask_that_has_timed_out_does_not_count(system: ActorSystem) -> None:
    root = await system.spawn(lambda: Root([]))
    with pytest.raises(AskTimeout):
        await root.ask("later", timeout=10)
    await asyncio.sleep(100)
    assert not root.is_alive


async def test_a_running_handler_of_a_child_does_not_count(system: ActorSystem) -> None:
    handled: list[object] = []
    root = await system.spawn(lambda: Root([]))
    child = await child_of(root, handled)
    await child.tell(500)
    await asyncio.sleep(100)
    assert not root.is_alive
    await root.join()
    assert handled == [500]


@MAILBOXES
async def test_the_waiting_ticks_of_a_child_do_not_count(system: ActorSystem, options: Any) -> None:
    root = await system.spawn(lambda: Root([]))
    child = await child_of(root, [], **options)

    def set_timers(node: Node) -> None:
        node.context.every(7, 25)
        node.context.every(11, 25)

    await child.ask(set_timers)
    await asyncio.sleep(100)
    assert not root.is_alive
    await root.join()
