"""Lanes share one member of a consumer group."""

from worlds import World, in_one_world

from effactor.topics import Subscription, topic
from effactor.topics._broker import Batch, Member, Output
from effactor_interpreters.brokers.memory import MemoryBackend
from effactor_interpreters.runtime.topics.lanes import Lanes

numbers = topic("numbers", int)


def two_lanes(broker: MemoryBackend, published: int) -> tuple[Member, Member]:
    lanes = Lanes(broker, Subscription(numbers, "readers"))
    first = lanes.join(lambda: None)
    second = lanes.join(lambda: None)
    for number in range(published):
        broker.publish(numbers, number, None, None)
    return first, second


def take(lane: Member) -> Batch:
    batch = lane.take()
    assert batch is not None
    return batch


@in_one_world
async def test_lanes_read_only_so_far_beyond_a_slow_message(world: World) -> None:
    slow, quick = two_lanes(MemoryBackend(), 2000)
    first = take(slow)
    handled = 0
    while (batch := quick.take()) is not None:
        quick.acknowledge(batch, 1)
        handled += 1
    assert 1000 <= handled < 1100
    slow.acknowledge(first, 1)
    assert take(quick).offset_of(0) == handled + 1


@in_one_world
async def test_the_message_of_a_lane_that_leaves_goes_to_another(world: World) -> None:
    first, second = two_lanes(MemoryBackend(), 2)
    take(first)
    first.leave()
    assert [take(second).offset_of(0) for _ in range(2)] == [0, 1]


@in_one_world
async def test_what_lanes_have_left_is_not_stored_and_its_first_comes_alone(world: World) -> None:
    broker = MemoryBackend()
    stored = list[bool]()
    first, second = two_lanes(broker, 2)
    take(first)
    second.acknowledge(take(second), 1, [Output(broker.prepare(numbers, 7, None), stored.append)])
    first.leave()
    second.leave()
    assert stored == [False]
    first, second = two_lanes(broker, 0)
    again = take(first)
    assert again.attempts == 1
    assert second.take() is None
    first.acknowledge(again, 1)
    assert take(second).offset_of(0) == 1
