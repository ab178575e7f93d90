"""No operation does more work among many neighbors; `benchmarks/neighbors` has their times.

Lines of Python are counted instead of seconds, so the load of the machine does not matter.
"""

import asyncio
import gc
import logging
import pickle
import sys
from collections.abc import Iterator
from contextlib import suppress
from types import FrameType
from typing import Any, override
from unittest.mock import MagicMock

import pytest

from benchmarks.neighbors import TABLES
from benchmarks.neighbors.scenes import HOUR, Count, Inside, Operation, Puppet, Scene, Step
from effactor import ActorSystem, MailboxFull, ThreadedMailbox
from effactor.actors import ActorContext, CancellationToken, RestForOneStrategy, SendOptions
from effactor.topics import Prefix, Subscription, topic
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.runtime.topics.group_retries import LeaseRenewals
from effactor_interpreters.runtime.topics.subscriptions import SubscriptionIndex

# Only the lines of this thread are counted. For a tell from another one, those are the turns of the
# loop, whose number depends on the machine. It has a test of its own below.
OPERATIONS = [
    operation
    for table in TABLES
    for operation in table.operations
    if not operation.reason and operation.prepare.__name__ != "tell_from_a_thread_and_be_rejected"
]
NEWS = topic("shop.news", int)
CROWD = 100


async def lines_of(step: Step, repetitions: int) -> int:
    lines = 0

    def count(_frame: FrameType, _event: str, _argument: object) -> Any:
        nonlocal lines
        lines += 1
        return count

    outer = sys.gettrace()
    gc.disable()  # else what other tests have left behind is finalized here
    sys.settrace(count)
    try:
        for _ in range(repetitions):
            await step()
    finally:
        sys.settrace(outer)
        gc.enable()
    return lines


async def lines_among(operation: Operation, size: int) -> float:
    scene = Scene(size, None if operation.broker is None else operation.broker(size))
    # With this clock no time slice ends, so the path of an ask does not depend on the machine.
    world: Any = system_of(scene.system).world
    world.clock = lambda: 0.0
    try:
        step = await operation.prepare(scene)
        await scene.settle()
        await step()
        if operation.for_each:
            return await lines_of(step, 1) / size
        return await lines_of(step, 64)
    finally:
        await scene.end()


@pytest.mark.search
@pytest.mark.parametrize("operation", OPERATIONS, ids=lambda operation: operation.prepare.__name__)
def test_an_operation_runs_no_more_lines_among_ten_times_the_neighbors(
    operation: Operation, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.CRITICAL, "effactor")
    among_few = asyncio.run(lines_among(operation, 64))
    among_many = asyncio.run(lines_among(operation, 640))
    assert among_many < 1.5 * among_few


def test_another_thread_does_not_search_a_full_mailbox_for_each_message() -> None:
    class Counting(CancellationToken):
        looks = 0

        @property
        @override
        def cancelled(self) -> bool:
            Counting.looks += 1
            return False

    async def main() -> None:
        scene = Scene(0, None)
        ref = await scene.system.spawn(Puppet, mailbox=ThreadedMailbox(10 * CROWD))
        ref.tell_nowait(scene.hold)
        await scene.settle()

        def flood() -> None:
            for _ in range(11 * CROWD):
                with suppress(MailboxFull):
                    ref.tell_nowait(0, options=SendOptions(cancellation=Counting()))

        await asyncio.to_thread(flood)
        assert Counting.looks < 50 * CROWD
        await scene.end()

    asyncio.run(main())


async def test_a_message_reaches_a_large_group_whose_first_members_no_longer_read(
    system: ActorSystem,
) -> None:
    loops = [aiter(system.messages(Subscription(NEWS, group="readers"))) for _ in range(CROWD)]
    readers = [asyncio.ensure_future(anext(loop)) for loop in loops]
    await asyncio.sleep(1)
    for reader in readers[:-1]:
        reader.cancel()
    await asyncio.sleep(1)
    await system.publish(NEWS, 7)
    assert await asyncio.wait_for(readers[-1], 1) == 7


async def test_a_lease_ends_in_a_large_group_whose_first_members_no_longer_read(
    system: ActorSystem, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(LeaseRenewals, "keep", MagicMock())  # as in a process that is paused
    subscription = Subscription(NEWS, group="readers", lease=30)
    loops = [aiter(system.messages(subscription)) for _ in range(CROWD)]
    readers = [asyncio.ensure_future(anext(loop)) for loop in loops]
    await asyncio.sleep(1)
    survivor = readers.pop()
    holder = readers.pop(0)
    for reader in readers:
        reader.cancel()
    await asyncio.sleep(1)
    await system.publish(NEWS, 7)
    done, _ = await asyncio.wait([holder, survivor], timeout=HOUR)
    assert [reader.result() for reader in done] == [7, 7]


async def test_an_item_reaches_a_consumer_when_those_woken_for_it_are_cancelled(
    system: ActorSystem,
) -> None:
    async def before_each() -> None:
        await permits.acquire()
        # After the item has woken the first consumers, and before they run.
        asyncio.get_running_loop().call_soon(cancel_all_but_the_last)

    def cancel_all_but_the_last() -> None:
        for reader in readers[:-1]:
            reader.cancel()

    permits = asyncio.Semaphore(0)
    ref = await system.spawn(Puppet)
    async with ref.ask_stream(Count(before_each)) as stream:
        readers = [asyncio.ensure_future(anext(stream)) for _ in range(CROWD)]
        await asyncio.sleep(1)
        permits.release()
        await asyncio.sleep(1)
        taken = [reader.result() for reader in readers if reader.done() and not reader.cancelled()]
        readers[-1].cancel()
        assert taken == [1]


async def test_the_children_that_a_handler_has_read_do_not_change(system: ActorSystem) -> None:
    async def read_and_change(context: ActorContext) -> None:
        first = await context.spawn(Puppet, "first")
        one_child = context.children
        for _ in one_child:
            await context.spawn(Puppet, "second")
        two_children = context.children
        await first.stop()
        await first.join()
        assert one_child == {"first": first}
        assert list(two_children) == ["first", "second"]
        assert list(context.children) == ["second"]
        assert pickle.loads(pickle.dumps(one_child)) == {"first": first}

    parent = await system.spawn(Puppet)
    await parent.ask(Inside(read_and_change))


def test_rest_for_one_does_not_visit_the_children_before_the_failed_one() -> None:
    def children_from_the_end() -> Iterator[str]:
        yield from ["last", "failed"]
        pytest.fail("an unaffected child was visited")

    children = MagicMock()
    children.__reversed__ = MagicMock(return_value=children_from_the_end())
    assert RestForOneStrategy().affected("failed", children) == ["failed", "last"]


@pytest.mark.search
def test_the_end_of_a_handler_does_not_visit_the_routees_that_have_ended() -> None:
    async def lines_for_each(handlers: int) -> float:
        scene = Scene(handlers, None)
        ref = await scene.system.spawn(Puppet, concurrency=handlers)
        for _ in range(handlers):
            ref.tell_nowait(scene.hold)
        await scene.settle()
        shutdown = asyncio.create_task(scene.system.shutdown(timeout=None))
        for _ in range(10):
            await asyncio.sleep(0)
        scene.hold.event.set()
        return await lines_of(lambda: shutdown, 1) / handlers

    assert asyncio.run(lines_for_each(640)) < 1.5 * asyncio.run(lines_for_each(64))


def test_subscriptions_of_all_kinds_are_found_in_the_order_in_which_they_were_added() -> None:
    index = SubscriptionIndex[int]()
    wanted: list[Subscription[Any]] = [
        Subscription(Prefix("shop.news")),
        Subscription(NEWS),
        Subscription(Prefix("other")),
        Subscription(str.isdigit),
        Subscription(Prefix("")),
        Subscription(topic("shop", int)),
    ]
    for number, subscription in enumerate(wanted):
        index.add(subscription, number)
    assert [number for _, number in index.candidates(NEWS.name)] == [0, 1, 3, 4]
    for number, subscription in enumerate(wanted):
        index.remove(subscription, number)
    assert index.candidates(NEWS.name) == []
    assert index.topic_count == 0
    assert not index.subscribers
