"""Apps: topics, tasks, timers, tests of agents, and what is refused."""

import asyncio
from collections.abc import AsyncIterator, Callable
from dataclasses import field
from typing import Any, cast

import pytest
from worlds import World

from effactor import ActorSystem
from effactor.brokers import MemoryBroker
from effactor.errors import ActorStopped
from effactor.interpreters import simulate
from effactor.stream_agents import App, Record, StreamT
from effactor.topics import Codec


class Word(Record):
    text: str
    times: int = 1


def test_tasks_run_while_the_app_does_and_timers_do_not_overlap(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        app, told, begun = App("times"), list[Any](), asyncio.get_running_loop().time()

        @app.task
        async def once() -> None:
            told.append("begun")
            try:
                await asyncio.Future[None]()
            finally:
                told.append("ended")

        @app.timer(2)
        async def often() -> None:
            told.append(round(asyncio.get_running_loop().time() - begun))
            await asyncio.sleep(3 if len(told) == 2 else 0)

        async with app:
            await asyncio.sleep(8)
        return told

    assert world.run(body) == ["begun", 2, 5, 7, "ended"]


def test_a_task_that_fails_is_reported_and_ends_nothing_else(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async def body() -> Any:
        app = App("fails")
        has_begun = asyncio.Event()

        @app.task()
        async def bad() -> None:
            has_begun.set()
            raise ValueError("no account")

        @app.agent(name="echo")
        async def echo(stream: StreamT[int]) -> AsyncIterator[int]:
            async for value in stream:
                yield value

        async with app:
            await has_begun.wait()
            return await echo.ask(1)

    assert asyncio.run(body()) == 1
    assert "bad of <App fails> failed" in caplog.text
    assert isinstance(simulate(body).error, ValueError)


def test_a_topic_is_read_by_one_stream_or_shared_in_a_group(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        app = App("topics")
        words = app.topic("words", "more", value_type=Word)
        got: dict[str, list[str]] = {"one": [], "two": [], "shared": []}

        def reads(name: str, group: str | None) -> Callable[[], Any]:
            async def read() -> None:
                async for text in words.stream(group=group).map(lambda word: word.text):
                    got[name].append(text)

            return read

        for name, group in (("one", None), ("two", None), ("shared", "g"), ("shared", "g")):
            app.task(reads(name, group))
        async with app:
            await asyncio.sleep(0.1)
            for text in "abc":
                await words.send(value=Word(text))
            await app.topic("more", value_type=Word).send(value=Word("d"))
            await asyncio.sleep(0.1)
        return got

    got = world.run(body)
    assert {name: sorted(texts) for name, texts in got.items()} == {
        name: list("abcd") for name in got
    }


def test_whoever_leaves_a_loop_leaves_its_group(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        broker = MemoryBroker()
        async with App("topics", broker=broker) as app:
            topic, got = app.topic("numbers"), list[int]()

            async def breaks() -> None:
                async for number in topic.stream(group="breaks"):
                    got.append(number)
                    break

            async def takes() -> None:
                async for number in topic.stream(group="takes").take(1):
                    got.append(number)

            tasks = [asyncio.create_task(breaks()), asyncio.create_task(takes())]
            await asyncio.sleep(0.1)
            members = [
                broker._backend.members("numbers", f"topics-{group}")
                for group in ("breaks", "takes")
            ]
            await topic.send(value=1)
            await asyncio.wait(tasks)
            await asyncio.sleep(0.1)
            return (
                got,
                members,
                [
                    broker._backend.members("numbers", f"topics-{group}")
                    for group in ("breaks", "takes")
                ],
            )

    assert world.run(body) == ([1, 1], [1, 1], [0, 0])


def test_a_stop_ends_the_loop_after_its_incomplete_list(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        app, got, clock = App("beats"), list[Any](), asyncio.get_running_loop().time

        @app.agent(name="beats")
        async def beats(stream: StreamT[str]) -> None:
            async for each in stream.batch(2):
                got.append(each)
            got.append("ended")

        async with app:
            await beats.cast("a")
            await asyncio.sleep(1)
            began = clock()
        return got, clock() - began < 1

    assert world.run(body) == ([["a"], "ended"], True)


def test_an_app_runs_once_at_a_time_and_again_on_another_loop() -> None:
    app = App("again")

    async def starts() -> None:
        await app.start()
        with pytest.raises(RuntimeError, match="<App again> already runs"):
            await app.start()

    async def stops() -> None:
        await starts()
        await app.stop()

    asyncio.run(starts())  # and is left, as by an error
    asyncio.run(stops())
    asyncio.run(stops())


async def test_a_task_can_stop_its_app(world: World) -> None:
    app, stopped = App("stops"), asyncio.Event()

    @app.task
    async def stops() -> None:
        await app.stop()
        stopped.set()

    await app.start()
    await stopped.wait()
    with pytest.raises(ActorStopped):
        app._connected()


def test_what_an_agent_begins_during_the_stop_ends_with_the_app() -> None:
    async def body() -> bool:
        app = App("stops")
        late = asyncio.Future[None]()

        @app.agent(app.topic("numbers", value_type=int))
        async def restores(numbers: StreamT[int]) -> None:
            here = app._connected()
            async for _ in numbers:
                pass
            here.run("restore", lambda: late)

        async with app:
            await asyncio.sleep(0)
        return late.cancelled()

    assert asyncio.run(body())


@pytest.mark.parametrize(
    ("value_type", "value"),
    [("text", "a"), ("raw", b"a"), ("json", {"a": [1, None]}), (Codec(Word), Word("a", 2))],
)
def test_values_travel_as_their_topic_says(world: World, value_type: Any, value: object) -> None:
    async def body(_: ActorSystem) -> Any:
        app = App("travels", broker=MemoryBroker(encode=True))

        @app.agent(app.topic("values", value_type=value_type), name="echo")
        async def echo(stream: StreamT[Any]) -> AsyncIterator[Any]:
            async for each in stream:
                yield each

        async with app:
            return await echo.ask(value)

    assert world.run(body) == value


def test_events_travel_as_the_function_of_the_agent_says(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        app = App("travels", broker=MemoryBroker(encode=True))

        @app.agent(name="echo")
        async def echo(stream: StreamT[Word]) -> AsyncIterator[Any]:
            async for word in stream:
                yield word.text

        async with app:
            return await echo.ask(Word("a"))

    assert world.run(body) == "a"


async def test_the_annotation_of_an_agent_keeps_the_functions_of_a_codec() -> None:
    app = App("travels")
    codec = Codec().with_(complex, encode=str, decode=lambda text: complex(str(text)))

    @app.agent(app.topic("numbers", value_type=codec))
    async def real(stream: StreamT[complex]) -> AsyncIterator[float]:
        async for number in stream:
            yield number.real

    async with app:
        assert await real.ask(1 + 2j) == 1


async def test_a_key_or_value_of_a_wrong_type_is_refused(world: World) -> None:
    app = App("types")
    numbers = app.topic("numbers", value_type=int, key_type=int, partitions=2)

    @app.agent(sink=[numbers], name="echo")
    async def echo(stream: StreamT[Any]) -> AsyncIterator[Any]:
        async for each in stream:
            yield each

    async with app:
        with pytest.raises(TypeError, match="'numbers' must have keys of int, got <str>"):
            await numbers.send(value=1, key="a")
        await numbers.send(value=1, partition=1)
        with pytest.raises(TypeError, match="'numbers' has messages of int, got <str>"):
            await echo.ask("a")


async def test_an_event_goes_to_the_partition_that_is_named(world: World) -> None:
    app = App("places")

    @app.agent(app.topic("values", partitions=3), name="where")
    async def where(stream: StreamT[Any]) -> AsyncIterator[Any]:
        async for event in stream.events():
            yield event.partition

    async with app:
        found = [await where.ask(0, partition=number) for number in (2, 0, 1)]
        with pytest.raises(ValueError, match="partitions 0 to 2, got 3"):
            await where.cast(0, partition=3)
        assert await where.ask(0, key="a", partition=1) == 1
    assert found == [2, 0, 1]


def test_an_agent_is_tested_without_the_tasks_of_its_app(world: World) -> None:
    async def body(_: ActorSystem) -> Any:
        app, got = App("tested"), list[int]()

        @app.task
        async def never() -> None:
            got.append(-1)

        @app.agent(name="odd", sink=[got.append])
        async def odd(stream: StreamT[int]) -> AsyncIterator[int]:
            async for value in stream.filter(lambda value: value % 2 == 1):
                yield 10 // (value - 5)

        for _time in range(2):
            async with odd.test_context() as agent:
                assert [await agent.put(value) for value in (2, 3, 7)] == [None, -5, 5]
                with pytest.raises(ZeroDivisionError):
                    await agent.put(5)
        return got

    assert world.run(body) == [-5, 5] * 2


def test_what_cannot_work_is_refused_where_it_is_defined() -> None:
    app = App("bank")

    @app.agent(name="one")
    async def one(stream: StreamT[int]) -> None:
        async for _ in stream:
            pass

    async def without() -> None:
        pass

    async def yielding() -> AsyncIterator[int]:
        yield 1

    def plain(stream: Any) -> None:
        del stream

    class Silent:
        async def __call__(self, stream: StreamT[int]) -> None:
            pass

    silent, generator, not_async = (cast("Any", each) for each in (Silent(), yielding, plain))
    no_stream: Any = without
    wrong: Any = MemoryBroker
    refused: list[tuple[Callable[[], Any], str]] = [
        (lambda: App("a b"), "because topics are named after it, got 'a b'"),
        (lambda: App("a", broker=wrong), "broker must be a Broker"),
        (lambda: app.agent(name="one")(one._function), "already has an agent 'one'"),
        (lambda: app.agent(wrong), "topic must be the result of app.topic"),
        (lambda: app.agent(concurrency=0), "concurrency"),
        (lambda: app.agent(sink=[1])(one._function), "a sink must be a function"),
        (lambda: app.agent(sink=[print], name="silent")(silent), "never yields"),
        (lambda: app.agent()(not_async), "must be `async def`"),
        (lambda: app.task(not_async), "must be `async def`"),
        (lambda: app.task(generator), "must not be a generator"),
        (lambda: app.timer(1)(generator), "must not be a generator"),
        (lambda: App("a", lease=0), "lease"),
        (lambda: app.Table("a", default=int, windows=cast("Any", 60)), "write tumbling(60)"),
        (lambda: app.agent(concurrency=2)(no_stream), "must have one parameter, the stream"),
        (app.topic, "must contain at least one topic"),
        (lambda: app.topic("a", value_type="pickle"), "or one of 'json', 'raw', 'text'"),
        (lambda: app.topic("a", key_type=float), "key_type must be str, int, a tuple"),
        (lambda: app.timer(0), "interval"),
    ]
    for define, why in refused:
        with pytest.raises((TypeError, ValueError)) as error:
            define()
        assert why in str(error.value)


def test_the_environment_names_the_broker(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("EFFACTOR_BROKER", "memory")
    App("bank")
    monkeypatch.setenv("EFFACTOR_BROKER", "amqp://localhost")
    with pytest.raises(ValueError, match="EFFACTOR_BROKER must be 'memory'"):
        App("bank")


def test_faust_s_spellings_of_a_broker_and_a_serializer_are_accepted() -> None:
    App("bank", broker="kafka://localhost")
    with pytest.raises(ValueError, match=r"Redis cannot be the broker.*Kafka.*RedisMailbox"):
        App("bank", broker="redis://localhost")
    with pytest.raises(ValueError, match=r"broker or EFFACTOR_BROKER must be .* 'amqp'"):
        App("bank", broker="amqp://localhost")

    class Plain(Record, serializer="json"): ...

    with pytest.raises(ValueError, match='serializer must be "json"'):

        class Pickled(Plain, serializer="pickle"): ...  # pyright: ignore[reportUnusedClass]


def test_a_field_of_a_record_that_the_constructor_does_not_set_has_its_default() -> None:
    class Tried(Record):
        attempts: int = field(default=3, init=False)

    assert Tried().attempts == 3


def test_a_key_of_another_program_that_does_not_fit_names_the_key_type() -> None:
    topic = App("keys").topic("words", key_type=Word)
    with pytest.raises(
        ValueError, match=r"'words': correct key_type=.* the key <str> is not a valid Word"
    ):
        topic._key_from("plain")
