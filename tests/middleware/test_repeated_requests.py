"""`RetryMiddleware` and `SkipRepeats` give no request a reply that is not its own."""

import asyncio
import threading
from dataclasses import dataclass, field
from typing import Any, Protocol

import pytest
from lives import simulated

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Message,
    Program,
    actormethod,
    handler,
    pool,
    pure,
    recurs,
)
from effactor.errors import MessageDropped
from effactor.middleware import RetryMiddleware, SkipRepeats
from effactor.topics import Subscription, free_subscribe, topic


@dataclass(frozen=True)
class Pay(Message[int]):
    cents: int
    note: str = field(default="", compare=False)


@dataclass(frozen=True)
class Refund(Message[int]):
    cents: int


class Notify(Message[None]):
    pass


class Find(Message[int | None]):
    pass


class WithoutEquality:
    def __init__(self, cents: int) -> None:
        self.cents = cents


class Cashier(Actor[Any]):
    """Replies with the number of messages that it has handled."""

    def __init__(self) -> None:
        self.count = 0

    @actormethod
    def add(self, cents: int) -> int:
        return self.on_receive(cents)

    @actormethod
    def remove(self, cents: int) -> int:
        return self.on_receive(cents)

    def on_receive(self, message: Any) -> int:
        if isinstance(message, list):
            message.clear()
        self.count += 1
        return self.count


def with_one_key() -> RetryMiddleware:
    return RetryMiddleware(recurs(1), key=lambda _ctx, _message: "order")


payments = topic("payments", Pay, partitions=1)


async def test_each_class_of_messages_has_its_own_keys(system: ActorSystem) -> None:
    ref = await system.spawn(Cashier, middlewares=[with_one_key()])
    messages = [Pay(1), Refund(1), Cashier.add(1), Cashier.remove(1)]
    assert [await ref.ask(message) for message in messages * 2] == [1, 2, 3, 4] * 2


@pytest.mark.parametrize("make", [Pay, WithoutEquality, Cashier.add, str, lambda cents: [cents]])
async def test_a_used_key_is_only_for_copies(system: ActorSystem, make: Any) -> None:
    ref = await system.spawn(Cashier, middlewares=[with_one_key()])
    assert await ref.ask(make(100)) == 1
    with pytest.raises(MessageDropped, match="other content"):
        await ref.ask(make(900))
    assert await ref.ask(make(100)) == 1


async def test_a_field_that_is_not_compared_may_differ(system: ActorSystem) -> None:
    ref = await system.spawn(Cashier, middlewares=[with_one_key()])
    assert [await ref.ask(Pay(1, note)) for note in "ab"] == [1, 1]


async def test_a_message_that_was_changed_is_no_copy_of_itself(system: ActorSystem) -> None:
    ref = await system.spawn(Cashier, middlewares=[with_one_key()])
    message = {"cents": 100}
    await ref.ask(message)
    message["cents"] = 900
    with pytest.raises(MessageDropped, match="other content"):
        await ref.ask(message)


@dataclass
class Charge:
    cents: int
    lock: object = field(default_factory=threading.Lock)
    attempt: int = field(default=1, compare=False)


async def test_a_change_is_seen_beside_a_field_that_cannot_be_pickled(system: ActorSystem) -> None:
    ref = await system.spawn(Cashier, middlewares=[with_one_key()])
    message = Charge(100)
    assert [await ref.ask(message) for _ in range(2)] == [1, 1]
    message.cents = 900
    with pytest.raises(MessageDropped, match="other content"):
        await ref.ask(message)


async def test_a_sender_may_change_a_field_that_is_not_compared(system: ActorSystem) -> None:
    ref = await system.spawn(Cashier, middlewares=[with_one_key()])
    message = Charge(100, lock=None)
    await ref.ask(message)
    message.attempt += 1
    assert await ref.ask(message) == 1


class Receipt(Protocol):
    cents: int


class Buy(Message[Receipt]):
    pass


async def test_a_skipped_ask_gets_no_none_for_a_protocol(system: ActorSystem) -> None:
    ref = await system.spawn(Cashier, middlewares=[SkipRepeats(lambda _: True)])
    with pytest.raises(MessageDropped, match="already handled"):
        await ref.ask(Buy())


async def test_a_group_does_not_repeat_a_message_whose_key_is_used(system: ActorSystem) -> None:
    ref = await system.spawn(Cashier, middlewares=[with_one_key()])
    await system.run_free(free_subscribe(Subscription(payments, group="till"), ref))
    for cents in (100, 900, 800):
        await system.publish(payments, Pay(cents))
    await asyncio.sleep(1)
    assert [each.message for each in system.dead_letters] == [Pay(900), Pay(800)]


async def test_a_skipped_ask_gets_none_only_if_its_type_allows_that(system: ActorSystem) -> None:
    ref = await system.spawn(Cashier, middlewares=[SkipRepeats(lambda _: True)])
    for message in (Pay(1), Cashier.add(1)):
        with pytest.raises(MessageDropped, match="already handled"):
            await ref.ask(message)
    assert [await ref.ask(message) for message in (Notify(), Find())] == [None] * 2


class Annotated(Actor[Any]):
    """Only the handlers declare the replies."""

    @handler
    async def count(self, message: int) -> int:
        return message

    @handler
    def in_a_program(self, message: bytes) -> Program[int]:
        return pure(1)

    @handler
    def find(self, message: str) -> int | None:
        return None

    @handler
    def notify(self, message: float) -> Program[None]:
        return pure(None)

    def on_receive(self, message: Any) -> Any:
        return message


@pytest.mark.parametrize("actor", [Annotated, pool(Annotated, 2)], ids=["actor", "pool"])
async def test_the_annotation_of_a_handler_declares_a_reply_too(
    system: ActorSystem, actor: Any
) -> None:
    ref = await system.spawn(actor, middlewares=[SkipRepeats(lambda _: True)])
    for message in (1, b""):
        with pytest.raises(MessageDropped, match="already handled"):
            await ref.ask(message)
    assert [await ref.ask(message) for message in ("", 0.5, ())] == [None] * 3


async def test_a_skipped_tell_is_no_reply_for_a_later_ask(system: ActorSystem) -> None:
    ref = await system.spawn(Cashier, middlewares=[with_one_key(), SkipRepeats(lambda _: True)])
    await ref.tell(Pay(1))
    with pytest.raises(MessageDropped, match="already handled"):
        await ref.ask(Pay(1))
    assert not system.dead_letters


async def test_a_group_acknowledges_a_skipped_message(system: ActorSystem) -> None:
    checked: list[str] = []

    def was_handled(message_id: str) -> bool:
        checked.append(message_id)
        return True

    ref = await system.spawn(Cashier, middlewares=[SkipRepeats(was_handled)])
    await system.run_free(free_subscribe(Subscription(payments, group="till"), ref))
    for cents in (100, 900):
        await system.publish(payments, Pay(cents))
    await asyncio.sleep(1)
    assert len(set(checked)) == len(checked) == 2
    assert not system.dead_letters


async def test_a_group_keeps_a_message_if_only_its_handlers_ask_was_skipped(
    system: ActorSystem,
) -> None:
    cashier = await system.spawn(Cashier, middlewares=[SkipRepeats(lambda _: True)])

    class Till(Actor[Pay]):
        async def on_receive(self, message: Pay) -> int:
            return await cashier.ask(Refund(message.cents))

    once = Subscription(payments, group="till", max_attempts=1)
    await system.run_free(free_subscribe(once, await system.spawn(Till)))
    await system.publish(payments, Pay(100))
    await asyncio.sleep(1)
    assert Pay(100) in [each.message for each in system.dead_letters]


class Forwarder(Actor[Pay], persistent="forwarder"):
    def save_state(self) -> None:
        pass

    def load_state(self, state: None) -> None:
        pass

    async def on_receive(self, message: Pay) -> int:
        await self.context.system.tell(ActorRef[Pay].at("/cashier"), message)
        return 0


@simulated
async def test_an_outbox_does_not_repeat_a_skipped_message() -> None:
    checked: list[str] = []

    def was_handled(message_id: str) -> bool:
        checked.append(message_id)
        return True

    async with ActorSystem(store="shop.db") as system:
        await system.spawn(Cashier, "cashier", middlewares=[SkipRepeats(was_handled)])
        forwarder = await system.spawn(Forwarder, "forwarder")
        await forwarder.ask(Pay(1))
        await asyncio.sleep(60)
    assert len(checked) == 1
