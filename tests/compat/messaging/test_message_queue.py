"""`AsyncMessageQueue`: the most urgent message first, equal ones in their order."""

import asyncio
from datetime import UTC, datetime

import pytest
from hypothesis import given
from hypothesis import strategies as st
from worlds import World

from effactor.compat.messaging import AsyncMessageQueue, QueueMessage
from effactor.interpreters import simulate


@pytest.mark.search
@given(st.lists(st.integers(0, 2), max_size=12), st.integers(0, 3), st.integers(0, 2**32))
def test_waiting_putters_keep_the_order_of_equal_messages(
    priorities: list[int], maxsize: int, seed: int
) -> None:
    """The guide's queue breaks it, or raises a TypeError: messages get equal numbers there."""
    put: list[tuple[int, int]] = []
    got: list[tuple[int, int]] = []

    async def body() -> None:
        queue: AsyncMessageQueue[tuple[int, int]] = AsyncMessageQueue(maxsize)

        async def putter(priority: int) -> None:
            item = priority, len(put)
            put.append(item)
            await queue.put(item, priority)

        async with asyncio.TaskGroup() as group:
            for priority in priorities:
                group.create_task(putter(priority))
            for _ in priorities:
                got.append(await queue.get())
                queue.task_done()
        await queue.join()
        assert queue.empty

    run = simulate(body, seed=seed)
    assert run.error is None
    assert sorted(got, key=lambda item: item[0]) == sorted(put)


async def test_what_is_there_comes_out_by_priority(world: World) -> None:
    queue: AsyncMessageQueue[str] = AsyncMessageQueue()
    for text in ["a0", "b9", "c0", "d9", "e5"]:
        await queue.put(text, int(text[1]))
    assert queue.qsize == 5
    assert [await queue.get() for _ in range(5)] == ["b9", "d9", "e5", "a0", "c0"]


async def test_a_cancelled_putter_leaves_nothing() -> None:
    queue: AsyncMessageQueue[str] = AsyncMessageQueue(1)
    await queue.put("first")
    late = [asyncio.create_task(queue.put(text)) for text in ("second", "third")]
    await asyncio.sleep(0)
    late[0].cancel()
    assert [await queue.get(), await queue.get()] == ["first", "third"]


async def test_a_priority_is_a_number() -> None:
    with pytest.raises(TypeError, match=r"priority must be an integer.*'high'"):
        await AsyncMessageQueue[str]().put("a", "high")  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]


def test_a_queue_message_knows_when_it_was_made() -> None:
    before = datetime.now(UTC)
    assert before <= QueueMessage("a").timestamp <= datetime.now(UTC)
