"""A record is whole on every broker: its timestamp, its headers, and None as a tombstone."""

import asyncio
import re
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta, timezone
from typing import Any, Final

import attrs
import pydantic
import pytest
from kafka_servers import new_name
from waiting import until
from worlds import WORLDS, World, in_one_world, marks_of

from effactor.brokers import KafkaBroker, MemoryBroker
from effactor.errors import Unencodable
from effactor.stream_agents import App, Event, Record, StreamT

type Run = Callable[[Callable[[App], Awaitable[None]]], None]

SERVERS: Final = {"kafka": "kafka_server"}
NOON: Final = datetime(2024, 5, 1, 12, 0, 0, 1000, tzinfo=UTC)
HEADERS: Final[dict[str, bytes | None]] = {"tenant": b"\xff\t@\n=", "ä=\\": b"", "flag": None}


class User(Record):
    city: str


@dataclass
class Seen:
    """What a test compares of an event."""

    key: object
    value: object
    timestamp: datetime | None
    headers: dict[str, bytes | None]

    @classmethod
    def of(cls, event: Event[Any]) -> Seen:
        return cls(event.key, event.value, event.timestamp, event.headers)


@pytest.fixture(
    params=[
        pytest.param(
            (world, name),
            id=f"{world.name}-{name}",
            marks=pytest.mark.process if name in SERVERS else marks_of(world),
        )
        for world in WORLDS
        for name in ("memory", "kafka")
        if name == "memory" or world.name == "live"
    ]
)
def run(request: pytest.FixtureRequest) -> Run:
    """Run a scenario with an app that has not started."""
    world, name = request.param
    server: Any = request.getfixturevalue(SERVERS[name]) if name in SERVERS else None

    def new_app() -> App:
        if name == "kafka":
            return App(new_name(), broker=KafkaBroker(server.address))
        return App("shop", broker=MemoryBroker())

    def run_scenario(scenario: Callable[[App], Awaitable[None]]) -> None:
        async def body(_: object = None) -> None:
            await scenario(new_app())

        if name == "kafka":
            asyncio.run(body())
        else:
            world.run(body)

    return run_scenario


def test_an_event_has_the_timestamp_and_the_headers_that_it_was_sent_with(run: Run) -> None:
    async def scenario(app: App) -> None:
        seen: list[Seen] = []

        @app.agent(app.topic(f"{app.id}-in", value_type=str), name="reads")
        async def reads(stream: StreamT[str]) -> AsyncIterator[str]:
            async for event in stream.events():
                seen.append(Seen.of(event))
                if event.value == "ask":
                    await reads.cast("inside", timestamp=event.timestamp, headers=event.headers)
                yield event.value

        async with app:
            now = app._connected().system.now
            before = now() - timedelta(milliseconds=1)
            await reads.cast("now")
            after = now()
            await asyncio.sleep(0.01)
            in_paris = NOON.astimezone(timezone(timedelta(hours=2)))
            await reads.topic.send(value="topic", timestamp=in_paris, headers=HEADERS)
            await reads.cast("cast", timestamp=0, headers=[("a", "1"), ("a", "ä")])
            await reads.send(value="send", timestamp=NOON.timestamp(), headers=HEADERS)
            await reads.ask("ask", timestamp=NOON, headers=HEADERS)
            await until(lambda: len(seen) == 6)

        first, *others = seen
        assert first.timestamp is not None
        assert before <= first.timestamp <= after
        assert first.timestamp.tzinfo is UTC
        assert first.headers == {}
        assert others == [
            Seen(None, "topic", NOON, HEADERS),
            Seen(None, "cast", datetime(1970, 1, 1, tzinfo=UTC), {"a": "ä".encode()}),
            Seen(None, "send", NOON, HEADERS),
            Seen(None, "ask", NOON, HEADERS),
            Seen(None, "inside", NOON, HEADERS),
        ]

    run(scenario)


def test_a_record_stays_whole_after_through_group_by_and_a_dead_letter(run: Run) -> None:
    """So does a tombstone, although the type of its topic does not allow None."""

    async def scenario(app: App) -> None:
        users = app.topic(f"{app.id}-users", value_type=User)
        copies = app.topic(f"{app.id}-copies", value_type=User)
        seen: list[Seen] = []

        @app.agent(users, name="reads", max_attempts=1)
        async def reads(stream: StreamT[User]) -> None:
            async for event in stream.through(copies).group_by(User.city).events():
                seen.append(Seen.of(event))
                if len(seen) <= 2:
                    raise OSError

        async with app:
            broker = app._connected().system.groups.broker
            await users.send(key="ada", value=User("Rome"), timestamp=NOON, headers=HEADERS)
            await users.send(key="bob", value=None, timestamp=NOON, headers=HEADERS)
            regrouped = f"{reads.group}.by-city"
            async with asyncio.timeout(100):
                while len(dead_letters := await broker.dead_letters(regrouped)) < 2:  # noqa: ASYNC110
                    await asyncio.sleep(0.05)
            for dead_letter in sorted(dead_letters, key=lambda each: each.id):
                assert dead_letter.timestamp == NOON
                assert await broker.resend(dead_letter)
            await until(lambda: len(seen) == 4)

        whole = [Seen("Rome", User("Rome"), NOON, HEADERS), Seen("bob", None, NOON, HEADERS)]
        assert seen == 2 * whole

    run(scenario)


async def test_the_function_of_group_by_gets_a_tombstone(world: World) -> None:
    app = App("shop")
    keys: list[object] = []

    def city(user: User | None) -> str:
        return "nowhere" if user is None else user.city

    @app.agent(app.topic("users", value_type=User), name="reads")
    async def reads(stream: StreamT[User]) -> None:
        async for event in stream.group_by(city).events():
            keys.append(event.key)  # noqa: PERF401 - one by one

    async with app:
        await reads.topic.send(key="bob", value=None)
        await until(lambda: keys)
    assert keys == ["nowhere"]


@in_one_world
@pytest.mark.parametrize(
    ("arguments", "error", "text"),
    [
        ({"timestamp": NOON.replace(tzinfo=None)}, ValueError, "must have a time zone"),
        ({"timestamp": NOON.replace(year=1969)}, ValueError, "must be from 1970 to 9999"),
        ({"timestamp": NOON.timestamp() * 1000}, ValueError, "seconds, not milliseconds"),
        ({"timestamp": float("nan")}, ValueError, "got nan"),
        ({"timestamp": -1}, ValueError, "got -1"),
        ({"timestamp": True}, TypeError, "timestamp must be seconds since 1970 or a datetime"),
        ({"headers": "a=1"}, TypeError, "headers must be a dict or a list of pairs"),
        ({"headers": {"a": 1}}, TypeError, "got (<str>, 1)"),
        ({"headers": ["ab"]}, TypeError, "got <str>"),
        ({"headers": {"a\0": b""}}, ValueError, "must be printable"),
        ({"headers": {"effactor-type": b""}}, ValueError, "'effactor-type' is reserved"),
        ({"headers": {"Faust-Ag-ReplyTo": b""}}, ValueError, "'Faust-Ag-ReplyTo' is reserved"),
        ({"value": None}, TypeError, "has messages of"),
    ],
)
async def test_a_wrong_part_of_a_record_is_refused(
    world: World, arguments: dict[str, Any], error: type[Exception], text: str
) -> None:
    app = App("shop")

    @app.agent(app.topic("users", value_type=User), name="reads")
    async def reads(stream: StreamT[User]) -> None:
        async for _ in stream:
            pass

    valid: dict[str, Any] = {"value": User("Rome")}
    async with app:
        for send in (reads.topic.send, reads.cast, reads.ask):
            with pytest.raises(error, match=re.escape(text)):
                await send(**valid | arguments)


class Change(pydantic.BaseModel):
    city: str | None = None
    phone: str | None = None


def test_a_model_keeps_its_set_fields_in_an_ask_a_reply_a_group_by_and_a_resent_dead_letter(
    run: Run,
) -> None:
    async def scenario(app: App) -> None:
        changes = app.topic(f"{app.id}-changes", value_type=Change)
        seen: list[tuple[set[str], dict[str, bytes | None]]] = []

        @app.agent(changes, name="echoes")
        async def echoes(stream: StreamT[Change]) -> AsyncIterator[Change]:
            async for change in stream:
                yield change

        @app.agent(changes, name="regroups", max_attempts=1)
        async def _(stream: StreamT[Change]) -> None:
            async for event in stream.group_by("city").events():
                seen.append((event.value.model_fields_set, event.headers))
                if len(seen) == 1:
                    raise ValueError("not yet")

        async with app:
            reply = await echoes.ask(Change(city="Lyon"), headers={"tenant": b"a"})
            assert reply.model_fields_set == {"city"}
            broker: Any = app._broker
            letters: list[Any] = []

            async def find_letters() -> list[Any]:
                letters.extend(each for each in await broker.dead_letters() if app.id in each.group)
                return letters

            await until(find_letters)
            await broker.resend(letters[0])
            await until(lambda: len(seen) == 2)
        assert seen == [({"city"}, {"tenant": b"a"})] * 2

    run(scenario)


def test_a_model_keeps_its_set_fields_in_a_join(run: Run) -> None:
    async def scenario(app: App) -> None:
        moves = app.topic(f"{app.id}-moves", value_type=Change)
        calls = app.topic(f"{app.id}-calls", value_type=Change)
        seen: list[list[set[str]]] = []

        @app.agent(moves, name="joins")
        async def _(stream: StreamT[Change]) -> None:
            async for pair in (stream & calls.stream()).join(("city", "phone"), within=60):
                seen.append([change.model_fields_set for change in pair])  # noqa: PERF401

        async with app:
            await moves.send(value=Change(city="a"))
            await calls.send(value=Change(phone="a"))
            await until(lambda: seen)
        assert seen == [[{"city"}, {"phone"}]]

    run(scenario)


@attrs.frozen(cache_hash=True)
class Shelf:
    label: str


def test_a_restored_table_has_the_set_fields_of_its_models_and_hashable_keys(run: Run) -> None:
    async def scenario(first: App) -> None:
        replies: list[object] = []
        for change in Change(city="Lyon"), Change(phone="1"):
            app = App(first.id, broker=first._broker)
            changes = app.topic(f"{app.id}-changes", value_type=Change, partitions=1)
            last = app.Table("last", type=Change, key_type=Shelf)

            @app.agent(changes, name="keeps")
            async def keeps(stream: StreamT[Change], last: Any = last) -> AsyncIterator[list[str]]:
                async for new in stream:
                    names = [name for key in set(last) for name in last[key].model_fields_set]
                    last[Shelf("north")] = new
                    yield names

            async with app:
                replies.append(await keeps.ask(change))
        assert replies == [[], ["city"]]

    run(scenario)


def test_a_topic_of_str_refuses_a_text_in_the_quotes_of_json_at_both_ends(run: Run) -> None:
    async def scenario(app: App) -> None:
        names = app.topic(f"{app.id}-names", value_type=str)
        texts = app.topic(f"{app.id}-names", value_type="text")
        seen: dict[str, list[str]] = {"str": [], "text": []}

        @app.agent(names, name="str")
        async def strict(stream: StreamT[str]) -> None:
            async for name in stream:
                seen["str"].append(name)

        @app.agent(texts, name="text")
        async def _(stream: StreamT[str]) -> None:
            async for text in stream:
                seen["text"].append(text)

        advice = 'value_type="json".*value_type="text"'
        plain = ['"a" or "b"', '"', "", "ann"]
        async with app:
            with pytest.raises(Unencodable, match=advice):
                await names.send(value='"ann"')
            with pytest.raises(Unencodable, match=advice):
                await strict.ask('"ann"')
            for quoted in '"ann"', '"bob"':
                await texts.send(value=quoted, key="a")
            for text in plain:
                await names.send(value=text, key="a")
            await until(lambda: len(seen["str"]) + len(seen["text"]) == 10)
            broker: Any = app._broker

            async def has_both() -> bool:
                return len(await broker.dead_letters(names.name)) == 2

            await until(has_both)
            letters = await broker.dead_letters(names.name)
        assert seen == {"str": plain, "text": ['"ann"', '"bob"', *plain]}
        assert all(re.search(advice, letter.reason) for letter in letters)

    run(scenario)
