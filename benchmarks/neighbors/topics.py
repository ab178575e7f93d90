"""Topics: subscriptions, publishing, and the consumer groups of a `MemoryBroker`."""

import asyncio
from typing import Any

from benchmarks.neighbors.scenes import Puppet, Scene, Step, Table
from effactor import ActorRef
from effactor.brokers import MemoryBroker
from effactor.topics import (
    Prefix,
    Subscription,
    Topic,
    free_publish_gather,
    free_subscribe,
    free_unsubscribe,
    topic,
)

table = Table()
NEWS = topic("news", int)


async def subscriber(scene: Scene, wanted: Topic[int] | Subscription[Any]) -> ActorRef[Any]:
    ref = await scene.system.spawn(Puppet)
    await scene.system.run_free(free_subscribe(wanted, ref))
    return ref


async def topics_with_subscribers(scene: Scene) -> list[Topic[int]]:
    topics = [topic(f"room.{number}", int) for number in range(scene.size)]
    for each in topics:
        await subscriber(scene, each)
    return topics


async def subscribe_and_publish(scene: Scene) -> Step:
    ref = await scene.system.spawn(Puppet)

    async def step() -> None:
        await scene.system.run_free(free_subscribe(NEWS, ref))
        await scene.system.publish(NEWS, 0)
        await scene.system.run_free(free_unsubscribe(NEWS, ref))

    return step


def publish_and_read(scene: Scene, subscription: Subscription[int], news: Topic[int]) -> Step:
    messages = aiter(scene.system.messages(subscription))

    async def step() -> None:
        await scene.system.publish(news, 0)
        await anext(messages)

    return step


@table.row("`publish`", "subscribers", for_each=True)
async def publish_to_subscribers(scene: Scene) -> Step:
    refs = [await subscriber(scene, NEWS) for _ in range(scene.size)]

    async def step() -> None:
        await scene.system.publish(NEWS, 0)
        await refs[-1].ask_nowait(0)

    return step


@table.row("`free_publish_gather`", "subscribers", for_each=True)
async def ask_subscribers(scene: Scene) -> Step:
    for _ in range(scene.size):
        await subscriber(scene, NEWS)
    return lambda: scene.system.run_free(free_publish_gather(NEWS, 0))


@table.row("`publish`", "topics", for_each=True)
async def publish_to_each_topic(scene: Scene) -> Step:
    topics = await topics_with_subscribers(scene)
    last = await scene.system.spawn(Puppet)

    async def step() -> None:
        for each in topics:
            await scene.system.publish(each, 0)
        await last.ask_nowait(0)  # its turn comes after those of the subscribers

    return step


@table.row("`publish` of an encoded message", "topics", broker=lambda _: MemoryBroker(encode=True))
async def publish_encoded(scene: Scene) -> Step:
    topics = await topics_with_subscribers(scene)
    return lambda: scene.system.publish(topics[-1], 0)


@table.row("`free_subscribe`, `free_unsubscribe`", "subscribers")
async def subscribe_among_subscribers(scene: Scene) -> Step:
    for _ in range(scene.size):
        await subscriber(scene, NEWS)
    ref = await scene.system.spawn(Puppet)
    program = free_subscribe(NEWS, ref).then(free_unsubscribe(NEWS, ref))
    return lambda: scene.system.run_free(program)


@table.row("`free_subscribe`, `free_unsubscribe`", "subscriptions of the actor")
async def subscribe_among_subscriptions(scene: Scene) -> Step:
    ref = await scene.system.spawn(Puppet)
    for number in range(scene.size):
        await scene.system.run_free(free_subscribe(topic(f"room.{number}", int), ref))
    program = free_subscribe(NEWS, ref).then(free_unsubscribe(NEWS, ref))
    return lambda: scene.system.run_free(program)


@table.row("`publish` to a new subscriber", "topics")
async def subscribe_and_publish_among_topics(scene: Scene) -> Step:
    await topics_with_subscribers(scene)
    return await subscribe_and_publish(scene)


@table.row("`publish` to a new subscriber", "subscriptions by `Prefix`")
async def subscribe_and_publish_among_prefixes(scene: Scene) -> Step:
    for number in range(scene.size):
        await subscriber(scene, Subscription(Prefix(f"room.{number}.")))
    return await subscribe_and_publish(scene)


@table.row(
    "`publish` to a new subscriber",
    "subscriptions by a function",
    reason="each function must be called",
)
async def subscribe_and_publish_among_functions(scene: Scene) -> Step:
    for _ in range(scene.size):
        await subscriber(scene, Subscription(str.isdigit))
    return await subscribe_and_publish(scene)


@table.row("`messages`, `aclose`", "loops over messages")
async def open_a_loop(scene: Scene) -> Step:
    loops = [scene.system.messages(NEWS) for _ in range(scene.size)]

    async def step() -> None:
        await loops.pop().aclose()
        loops.append(scene.system.messages(NEWS))

    return step


@table.row("a message for consumer groups", "groups", for_each=True)
async def publish_to_groups(scene: Scene) -> Step:
    subscriptions = [Subscription(NEWS, group=f"group {number}") for number in range(scene.size)]
    loops = [aiter(scene.system.messages(each)) for each in subscriptions]

    async def step() -> None:
        await scene.system.publish(NEWS, 0)
        for loop in loops:
            await anext(loop)

    return step


@table.row("a message for a group", "topics with groups")
async def publish_to_a_group_among_topics(scene: Scene) -> Step:
    for number in range(scene.size):
        await subscriber(scene, Subscription(topic(f"room.{number}", int), group="readers"))
    return publish_and_read(scene, Subscription(NEWS, group="readers"), NEWS)


@table.row(
    "a message for a group", "partitions", reason="a member compares the leases of all partitions"
)
async def publish_to_a_group_among_partitions(scene: Scene) -> Step:
    news = topic("news", int, partitions=scene.size)
    return publish_and_read(scene, Subscription(news, group="readers"), news)


@table.row("a message for a group", "members")
async def publish_to_a_group_among_members(scene: Scene) -> Step:
    handled: asyncio.Queue[int] = asyncio.Queue()

    async def read() -> None:
        async for message in scene.system.messages(Subscription(NEWS, group="readers")):
            handled.put_nowait(message)

    for _ in range(scene.size):
        scene.start(read())

    async def step() -> None:
        await scene.system.publish(NEWS, 0)
        await handled.get()

    return step


@table.row(
    "a message for a group",
    "messages that another group has not read",
    broker=lambda size: MemoryBroker(capacity=size, overflow="drop_oldest"),
)
async def publish_to_a_group_ahead_of_another(scene: Scene) -> Step:
    await scene.system.messages(Subscription(NEWS, group="absent")).aclose()
    for number in range(scene.size):
        await scene.system.publish(NEWS, number)
    return publish_and_read(scene, Subscription(NEWS, group="readers"), NEWS)


@table.row("a message for a group", "waiting publishers", broker=lambda _: MemoryBroker(capacity=1))
async def publish_behind_publishers(scene: Scene) -> Step:
    messages = aiter(scene.system.messages(Subscription(NEWS, group="readers")))
    for number in range(scene.size):
        scene.start(scene.system.publish(NEWS, number))

    async def step() -> None:
        scene.start(scene.system.publish(NEWS, 0))
        await anext(messages)
        await asyncio.sleep(0)

    return step


@table.row("joining and leaving a group", "members")
async def join_a_group(scene: Scene) -> Step:
    subscription = Subscription(NEWS, group="readers")
    for _ in range(scene.size):
        await subscriber(scene, subscription)

    async def step() -> None:
        await scene.system.messages(subscription).aclose()
        await asyncio.sleep(0)

    return step
