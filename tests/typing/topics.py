"""What type checkers know of topics, their messages and their subscribers."""

from typing import Any, assert_type

from effactor import Actor, ActorRef, ActorSystem, Program, handler
from effactor.errors import AskFailed
from effactor.programs import Exit
from effactor.topics import (
    MessageIterator,
    Subscription,
    Topic,
    free_publish,
    free_publish_gather,
    free_subscribe,
    topic,
)


class Price:
    symbol = "tea"


class Trade:
    pass


prices = topic("prices", Price, key=lambda price: price.symbol, partitions=4)
events: Topic[Price | Trade] = topic("events", Price | Trade)
assert_type(prices, Topic[Price])
assert_type(Subscription(prices, group="audit"), Subscription[Price])

one = free_publish(prices, Price())
other = free_publish(events, Trade())
outcomes = free_publish_gather(prices, Price())
assert_type((one, other), tuple[Program[None], Program[None]])
assert_type([outcomes], list[Program[list[Exit[Any, AskFailed]]]])
wrong = free_publish(prices, Trade())  # type: ignore[misc]  # pyright: ignore[reportArgumentType]


class Screen(Actor[Price]):
    @handler(topic=prices)
    def price(self, price: Price) -> None: ...

    @handler(topic=prices)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    def trade(self, trade: Trade) -> None: ...


def wrongly(other: ActorRef[Trade]) -> Program[None]:
    return free_subscribe(prices, other)  # type: ignore[misc]  # pyright: ignore[reportArgumentType]


async def use(system: ActorSystem, screen: ActorRef[Price]) -> None:
    await system.publish(prices, Price(), key="tea")
    await system.publish(prices, 3)  # type: ignore[misc]  # pyright: ignore[reportArgumentType]
    assert_type(system.messages(prices), MessageIterator[Price])
    async for price in system.messages(prices):
        assert_type(price, Price)
    await system.run_free(free_subscribe(prices, screen))
