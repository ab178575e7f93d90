"""Asks of agents: every one ends, with what the agent yields or with the reason why it does not."""

import asyncio
import re
from collections.abc import AsyncIterator
from fractions import Fraction
from itertools import count
from typing import Any

import pytest
from worlds import World, in_one_of_each, in_one_world

from effactor import ActorSystem
from effactor.brokers import MemoryBroker
from effactor.errors import ActorStopped, AskTimeout, HandlerFailed, MessageDropped
from effactor.stream_agents import App, Record, StreamT
from effactor.topics import Encoded, Prefix, topic
from effactor.topics._codecs import TopicEnvelope


class Bill(Record):
    food: int
    tip: int


def billing(app: App) -> Any:
    """An agent that totals bills, but does not reply for zero, and fails for less."""

    @app.agent(app.topic("bills", value_type=Bill), name="cashier")
    async def till(stream: StreamT[Bill]) -> AsyncIterator[int]:
        async for value in stream.filter(lambda value: value.food != 99):
            if value.food < 0:
                raise ValueError(value.food)
            if value.food:
                yield value.food + value.tip
                yield -1  # only the first one is a reply

    return till


def test_an_ask_ends_with_the_first_value_or_the_reason_for_none(world: World) -> None:
    async def asked(_: ActorSystem) -> list[Any]:
        app = App("sums")
        till = billing(app)
        async with app:
            return [
                await till.ask(Bill(7, 1)),
                *[
                    await asyncio.gather(till.ask(Bill(a, 0)), return_exceptions=True)
                    for a in (0, 99, -1)
                ],
                await till.ask(Bill(1, 1)),  # it has been called again
            ]

    first, [without], [filtered], [failed], last = world.run(asked)
    assert (first, last) == (8, 2)
    assert isinstance(without, MessageDropped)
    assert "sent no reply" in str(without)
    assert isinstance(filtered, MessageDropped)
    assert "filtered out" in str(filtered)
    assert repr(failed) == "ValueError('-1')"


def test_no_ask_of_a_list_gets_the_reply_to_another(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        app = App("lists")

        @app.agent(app.topic("numbers", partitions=1), name="echo")
        async def echo(stream: StreamT[int]) -> AsyncIterator[int]:
            async for numbers in stream.batch(2):
                for number in numbers:
                    yield number

        async with app:
            return await asyncio.gather(*map(echo.ask, (1, 2)), return_exceptions=True)

    for error in world.run(body):
        assert isinstance(error, MessageDropped)
        assert "await event.reply(value)" in str(error)


@pytest.mark.parametrize("returns", [True, False])
def test_asks_end_with_the_last_worker_that_can_reply(
    world: World, caplog: pytest.LogCaptureFixture, *, returns: bool
) -> None:
    async def body(_: ActorSystem) -> Any:
        app, clock = App("ends"), asyncio.get_running_loop().time

        @app.agent(name="ends", max_attempts=5)
        async def ends(stream: StreamT[int]) -> None:
            if not returns:
                raise NameError("undefined")
            await asyncio.sleep(1)

        async with app if returns else app.test_context():  # where the attempts to start end
            began = clock()
            found = await asyncio.gather(*map(ends.ask, (1, 2)), return_exceptions=True)
        assert clock() - began < 10
        return found

    error, *_ = [each for each in world.run(body) if isinstance(each, ActorStopped)]
    assert ("has returned" if returns else "NameError('undefined')") in str(error)
    assert ("handles no more events here" in caplog.text) == returns


def test_an_ask_that_nobody_can_hear_fails_at_once(world: World) -> None:
    async def body(_: ActorSystem) -> list[str]:
        told: list[str] = []
        others = App("sums", broker=MemoryBroker())
        for app in (App("sums"), others):
            with pytest.raises(ActorStopped) as failed:
                await billing(app).ask(Bill(1, 1))
            told.append(str(failed.value))
        await others.stop()
        return told

    alone, no_worker = world.run(body)
    assert "sums has not started" in alone
    assert "cashier does not run in any worker" in no_worker


def test_a_client_in_another_system_asks_a_worker(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        broker = MemoryBroker(encode=True)
        worker, client, wrong = (App("sums", broker=broker) for _ in range(3))
        billing(worker)

        @worker.agent(name="twin")
        async def twin(stream: StreamT[int]) -> AsyncIterator[Bill]:
            async for value in stream:
                yield Bill(value, value)

        @wrong.agent(wrong.topic("bills", value_type=str), name="cashier")
        async def cashier(stream: StreamT[str]) -> AsyncIterator[int]:
            async for value in stream:
                yield len(value)

        async with worker:
            with pytest.raises(MessageDropped, match="Expected `object`, got `str`"):
                await cashier.ask("text")
            with pytest.raises(TypeError, match="topic 'bills' has messages of"):
                await worker.agents["cashier"].ask("text")
            answers = await billing(client).ask(Bill(2, 3)), await client_of(twin, client).ask(1)
            await wrong.stop()
            asked_with = client._connected().system
            await client.start()
            assert asked_with.is_closing
            await client.stop()
            return answers

    assert world.run(body) == (5, Bill(1, 1))


async def test_a_reply_that_cannot_travel_is_an_error(world: World) -> None:
    app = App("sums", broker=MemoryBroker(encode=True))

    @app.agent(name="bad")
    async def bad(stream: StreamT[int]) -> AsyncIterator[Any]:
        async for _ in stream:
            yield Fraction(1, 2)

    async with app:
        with pytest.raises(RuntimeError, match="its type is not declared"):
            await bad.ask(1)


def client_of(agent: Any, app: App) -> Any:
    """The same agent, as another process knows it."""
    return app.agent(name=agent.name)(agent._function)


def test_two_asks_cannot_wait_for_the_same_reply(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        app = App("slow")

        @app.agent(name="slow")
        async def slow(stream: StreamT[int]) -> AsyncIterator[int]:
            async for value in stream:
                await asyncio.sleep(1)
                yield value

        async with app:
            asks = (slow.ask(2, correlation_id="x") for _ in range(2))
            return await asyncio.gather(*asks, return_exceptions=True)

    replies = world.run(body)
    assert 2 in replies
    assert "another ask already waits with 'x'" in str(replies)


def test_an_ask_has_a_timeout_though_nobody_names_one(world: World) -> None:
    async def body(_: ActorSystem) -> list[Any]:
        app = App("slow", ask_timeout=9)

        @app.agent(name="sleeper")
        async def sleeper(stream: StreamT[int]) -> AsyncIterator[int]:
            async for seconds in stream:
                await asyncio.sleep(seconds)
                yield seconds

        async with app:
            got = await asyncio.gather(sleeper.ask(10), return_exceptions=True)
            return [*got, await sleeper.ask(10, timeout=20)]

    timeout, slow = world.run(body)
    assert isinstance(timeout, AskTimeout)
    assert timeout.timeout == 9
    assert slow == 10


def test_asks_that_wait_when_the_app_stops_end(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        app = App("stops")

        @app.agent(name="waits")
        async def waits(stream: StreamT[int]) -> AsyncIterator[int]:
            async for value in stream:
                await asyncio.Future[None]()
                yield value

        await app.start()
        ask = asyncio.create_task(waits.ask(1))
        await asyncio.sleep(0.1)
        await app.stop(timeout=1)
        return await asyncio.gather(ask, return_exceptions=True)

    (error,) = world.run(body)
    assert isinstance(error, ActorStopped)


async def test_who_asked_before_the_stop_has_the_reply(world: World) -> None:
    app = App("stops")

    @app.agent(name="slow")
    async def slow(stream: StreamT[int]) -> AsyncIterator[int]:
        async for value in stream:
            await asyncio.sleep(1)
            yield value

    await app.start()
    ask = asyncio.create_task(slow.ask(1))
    await asyncio.sleep(0.1)
    await app.stop()
    assert await ask == 1


def test_the_reply_is_expected_before_the_request_is_sent(world: World) -> None:
    """A broker that hands over at once: the agent replies while the request is being sent."""

    async def body(_: ActorSystem) -> Any:
        app = App("fast")
        till = billing(app)
        async with app:
            broker: Any = app._connected().system.groups.broker
            publish = broker.publish

            def and_wait(*message: Any) -> Any:
                publish(*message)
                return asyncio.sleep(1) if message[0].name == "bills" else None

            broker.publish = and_wait
            return await till.ask(Bill(1, 2))

    assert world.run(body) == 3


@pytest.mark.search
@in_one_of_each
def test_a_join_has_any_length_and_the_order_of_its_values(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        app = App("many")
        till = billing(app)
        async with app:
            return await till.join(Bill(1, b) for b in range(1500))

    assert world.run(body) == list(range(1, 1501))


def test_replies_come_as_they_are_ready_from_values_without_end(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        app = App("squares")

        @app.agent(concurrency=3, name="square")
        async def square(stream: StreamT[int]) -> AsyncIterator[int]:
            async for value in stream:
                await asyncio.sleep(0 if value % 3 else 1)
                yield value * value

        async with app:
            some: list[int] = []
            async for reply in square.map(count()):
                some.append(reply)
                if len(some) == 9:
                    break
            pairs = [("a", 2), ("b", 3)]
            kept = [reply async for reply in square.kvmap(pairs)]
            return some, sorted(kept), await square.kvjoin(pairs)

    some, kept, joined = world.run(body)
    assert len(set(some)) == 9
    assert some != sorted(some)
    assert kept == joined == [4, 9]


def test_asks_are_programs_too(world: World) -> None:
    async def body(system: ActorSystem) -> Any:
        app = App("programs")
        till = billing(app)
        async with app:
            fails = await system.run_free(till.free_ask(Bill(-1, 0)).attempt())
            await system.run_free(till.free_cast(Bill(1, 1)))
            values = [Bill(1, 1), Bill(1, 2)]
            return (
                fails.failure(),
                await system.run_free(till.free_join(values)),
                await system.run_free(till.free_map(values).fold(int.__add__, 0)),
            )

    failed, joined, summed = world.run(body)
    assert isinstance(failed, HandlerFailed)
    assert isinstance(failed.cause, ValueError)
    assert joined == [2, 3]
    assert summed == 5


def in_a_second(app: App, topic: str) -> None:
    """Let the broker need a second for each message of a topic, as a server does."""
    broker: Any = app._connected().system.groups.broker
    publish = broker.publish

    async def later(*message: Any) -> None:
        await asyncio.sleep(1)
        publish(*message)

    def begin(*message: Any) -> Any:
        return (later if message[0].name == topic else publish)(*message)

    broker.publish = begin


def test_an_ask_ends_though_the_broker_has_not_taken_it(world: World) -> None:
    """With its timeout, with the end of the app, or with the broker's error."""

    async def body(_: ActorSystem) -> Any:
        app = App("slow")
        till = billing(app)
        await app.start()
        in_a_second(app, "bills")
        clock = asyncio.get_running_loop().time
        began = clock()
        with pytest.raises(AskTimeout):
            await till.ask(Bill(1, 1), timeout=0.1)
        assert clock() - began < 0.5
        assert await till.ask(Bill(1, 1)) == 2
        stopped = asyncio.create_task(till.ask(Bill(1, 1)))
        await asyncio.sleep(0.1)
        await app.stop(timeout=0.1)
        assert clock() - began < 3
        return await asyncio.gather(stopped, return_exceptions=True)

    (error,) = world.run(body)
    assert isinstance(error, ActorStopped)


@pytest.mark.parametrize("slow", [False, True])
def test_a_reply_that_cannot_be_sent_is_a_dead_letter(world: World, *, slow: bool) -> None:
    """The agent continues, also after one that says why there is no reply."""

    async def body(_: ActorSystem) -> Any:
        app = App("sums", reply_topics=[Prefix("no ")])
        till = billing(app)
        async with app:
            if slow:
                in_a_second(app, "no topic")
            with pytest.raises(ValueError, match="topic: name must be"):
                await till.send(value=Bill(1, 1), reply_to="no topic")
            for a in (1, -1, 0):  # as others may do
                envelope = TopicEnvelope(Bill(a, 1), reply_to="no topic")
                await app._connected().actor_system.publish(till.topic.parts[0], envelope)
            result = await till.ask(Bill(1, 1))
            await asyncio.sleep(2)
            return result, [
                str(dead_letter) for dead_letter in app._connected().actor_system.dead_letters
            ]

    result, dead_letters = world.run(body)
    assert result == 2
    [failed_event] = [each for each in dead_letters if "message=Bill(food=-1, tip=1)" in each]
    dead_letters.remove(failed_event)
    assert len(dead_letters) == 3
    for dead_letter, reply in zip(
        dead_letters, ("value=2", "ValueError(-1)", "sent no reply"), strict=True
    ):
        assert "topic 'no topic'" in dead_letter
        assert reply in dead_letter


@in_one_world
@pytest.mark.parametrize(
    ("name", "allowed", "refusal"),
    [
        (f"web-replies-{'a' * 32}", [], None),
        ("f-reply-0b9e6a52-7c1d-4f3e-9a57-2d6c8e1f4b30", [], None),
        ("defined", [], None),
        ("receipts", ["receipts"], None),
        ("web.receipts", [Prefix("web.")], None),
        ("payments", ["pay", Prefix("web.")], "write App(..., reply_topics=['payments'])"),
        ("web-replies-1", [], "write App(..., reply_topics="),
        *(
            (internal, [Prefix("")], "the name of an internal topic")
            for internal in (
                "sums-totals-changelog",
                "bank-totals-changelog",
                "sums-tables",
                "sums-leader",
                "sums-bills.by-a",
                "sums-bills.join",
                "orders.dead-letters",
            )
        ),
    ],
)
async def test_a_reply_goes_only_where_its_app_allows_it(
    world: World, name: str, allowed: list[str | Prefix], refusal: str | None
) -> None:
    app = App("sums", reply_topics=allowed)
    till = billing(app)
    app.topic("defined", "sums-leader")
    replies: list[object] = []

    async def listen(system: ActorSystem) -> None:
        async for reply in system.messages(topic(name, object, codec=till.topic.parts[0].codec)):
            replies.append(reply)  # noqa: PERF401 - one by one

    async with app:
        system = app._connected().actor_system
        listening = asyncio.create_task(listen(system))
        await asyncio.sleep(1)
        await system.publish(till.topic.parts[0], TopicEnvelope(Bill(1, 1), reply_to=name))
        assert await till.ask(Bill(1, 2)) == 3
        await asyncio.sleep(1)
        if refusal is None:
            assert len(replies) == 1
            assert not system.dead_letters
        else:
            assert not replies
            (dead_letter,) = system.dead_letters
            assert refusal in str(dead_letter)
            with pytest.raises(ValueError, match=re.escape(refusal)):
                await till.ask(Bill(1, 1), reply_to=name)
    await listening


@pytest.mark.parametrize(
    ("allowed", "error", "text"),
    [
        ("receipts", TypeError, "reply_topics must be a list of names, got 'receipts'"),
        ([7], TypeError, "each of reply_topics must be a name or a Prefix"),
        (["sums-tables"], ValueError, "cannot have the internal topic 'sums-tables'"),
    ],
)
def test_wrong_topics_for_replies_are_refused(
    allowed: Any, error: type[Exception], text: str
) -> None:
    with pytest.raises(error, match=text):
        App("sums", reply_topics=allowed)


def test_no_event_of_others_disturbs_those_who_wait_for_replies(world: World) -> None:
    """What comes on a topic may be anything, also an envelope that makes no sense."""

    async def body(_: ActorSystem) -> Any:
        app = App("sums")
        till = billing(app)
        shared = app.topic("shared", value_type=Bill)
        async with app:
            in_a_second(app, "bills")
            ask = asyncio.create_task(till.ask(Bill(1, 2), reply_to=shared, correlation_id="7"))
            await asyncio.sleep(0.1)
            await shared.send(value=Bill(1, 1))
            broker = app._connected().system.groups.broker
            for data in (b"{}", b"7", b'{"type":"int","value":0,"correlation_id":["7"]}'):
                for name in ("effactor:Envelope", "shop:Order"):
                    broker.publish(topic("shared", object), Encoded(name, data), None, None)
            return await ask

    assert world.run(body) == 3
