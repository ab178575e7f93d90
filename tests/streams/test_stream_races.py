"""No order of events loses an item of a channel or of a consumer group."""

import asyncio
from typing import Any, Final

import pytest

from effactor import Program, free_sleep, pure
from effactor.errors import Timeout
from effactor.interpreters import Simulation, explore
from effactor.streams import Channel, received, stream_of
from effactor.topics import Subscription, topic

numbers: Final = topic("numbers", int, key=str, partitions=2)


def slowly(item: int) -> Program[int]:
    return free_sleep(0.3).then(pure(item))


async def two_offer_to_a_small_channel(sim: Simulation) -> None:
    channel = Channel[int](1)

    async def offer(first: int) -> None:
        for number in range(first, first + 3):
            await channel.offer(number)

    async def offer_both() -> None:
        await asyncio.gather(offer(0), offer(10))
        channel.close()

    offering = asyncio.create_task(offer_both())
    found = await sim.system.run_free(stream_of(channel).traverse(slowly, 2).to_list())
    await offering
    assert [number for number in found if number < 10] == [0, 1, 2]
    assert [number for number in found if number >= 10] == [10, 11, 12]


async def a_group_is_left_in_the_midst_of_lists(sim: Simulation) -> None:
    handled: set[int] = set()

    async def handle(some: list[int]) -> None:
        await asyncio.sleep(1)
        handled.update(some)

    slow = received(Subscription(numbers, group="readers")).traverse(slowly, 2, ordered=False)

    async def work() -> Any:
        while True:
            try:
                await sim.system.run_free(slow.batch(2, within=1).to(handle).timeout(3))
            except Timeout:
                continue

    working = asyncio.create_task(work())
    await asyncio.sleep(0.5)
    for number in range(6):
        await sim.system.publish(numbers, number)
        await asyncio.sleep(0.7)
    await asyncio.sleep(30)
    working.cancel()
    assert handled == set(range(6))


@pytest.mark.campaign
@pytest.mark.parametrize(
    "scenario", [two_offer_to_a_small_channel, a_group_is_left_in_the_midst_of_lists]
)
def test_no_order_of_events_loses_an_item(scenario: Any) -> None:
    # With more, all five attempts of a message can time out, and it becomes a dead letter.
    verdict = explore(scenario, schedules=100, max_delay=5)
    assert verdict.ok, verdict
