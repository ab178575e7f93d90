"""A broker on Postgres with lost connections, poolers and wrong passwords."""

import asyncio
import sys
from collections.abc import AsyncIterable, Callable, Coroutine
from functools import wraps
from pathlib import Path
from typing import Any

import pytest
from faulty_network import FaultyNetwork
from postgres_node import PASSWORD, PostgresNode
from waiting import eventually, until

from effactor import Actor, ActorSystem, handler, virtual
from effactor.errors import StoreFailed
from effactor.streams import received
from effactor.topics import topic
from effactor_interpreters.storage.broadcast import MAX_TEXT
from effactor_interpreters.storage.postgres import broadcast as postgres_broadcast
from effactor_interpreters.storage.postgres.schema import DEFAULT_SCHEMA

numbers = topic("numbers", int)
SESSIONS = """
    SELECT pid FROM pg_stat_activity
    WHERE datname = current_database() AND pid <> pg_backend_pid()
        AND backend_type = 'client backend'
"""


def live[**P](test: Callable[P, Coroutine[Any, Any, None]]) -> Callable[P, None]:
    @wraps(test)
    def run(*args: P.args, **kwargs: P.kwargs) -> None:
        asyncio.run(test(*args, **kwargs))

    return run


async def read(messages: AsyncIterable[int], heard: list[int]) -> None:
    async for number in messages:
        heard.append(number)  # noqa: PERF401 - the test looks at the list meanwhile


async def first_of(messages: AsyncIterable[int]) -> int:
    async for number in messages:
        return number
    raise AssertionError("the loop has ended")


class Display(Actor[int]):
    def __init__(self, shown: list[int]) -> None:
        self.shown = shown

    @handler(topic=numbers)
    def show(self, number: int) -> None:
        self.shown.append(number)


class Reloading(Display):
    def on_started(self) -> None:
        self.shown.append(0)


class Announcer(Actor[int], persistent="broadcast-announcer"):
    def save_state(self) -> int:
        return 0

    def load_state(self, state: int) -> None:
        pass

    @handler
    async def announce(self, number: int) -> None:
        await self.context.system.publish(numbers, number)


@live
async def test_each_reconnection_fails_all_loops_and_actors_after_their_messages(
    postgres_url: str, caplog: pytest.LogCaptureFixture
) -> None:
    network = FaultyNetwork(postgres_url)
    shown: list[int] = []
    async with network.open() as url, ActorSystem(broker=url) as system:
        await system.spawn(lambda: Reloading(shown))
        for before, after in [(1, 2), (3, 4)]:
            loops = [system.messages(numbers), system.messages(numbers)]
            await system.publish(numbers, before)
            network.forget()
            await system.publish(numbers, after)
            for loop in loops:
                heard: list[int] = []
                with pytest.raises(StoreFailed, match="subscribe again"):
                    await read(loop, heard)
                assert heard == [before]
    assert shown == [0, 1, 0, 2, 3, 0, 4]
    assert caplog.text.count("may have missed messages") == 2
    assert PASSWORD not in caplog.text


@live
async def test_a_reconnection_fails_a_stream(postgres_url: str) -> None:
    network = FaultyNetwork(postgres_url)
    heard: list[int] = []
    async with network.open() as url, ActorSystem(broker=url) as system:
        reading = asyncio.create_task(read(system.items(received(numbers)), heard))
        while not heard:
            await system.publish(numbers, 1)
        network.cut()
        with pytest.raises(StoreFailed, match="subscribe again"):
            await reading


@live
async def test_a_ping_finds_a_silent_connection_whose_session_is_then_ended(
    postgres_server: PostgresNode, postgres_url: str
) -> None:
    network = FaultyNetwork(postgres_url)
    async with network.open() as url, ActorSystem(broker=url) as system:
        [session] = postgres_server.sql(SESSIONS, postgres_url)
        for number in range(2):  # get past the first ping, which follows the start immediately
            await system.publish(numbers, number)
        network.drop_silently()
        with pytest.raises(StoreFailed, match="subscribe again"):
            await read(system.messages(numbers), [])
        again = system.messages(numbers)
        async with ActorSystem(broker=postgres_url) as other:
            await other.publish(numbers, 1)
        assert await first_of(again) == 1
        await until(lambda: session not in postgres_server.sql(SESSIONS, postgres_url))


@live
async def test_in_an_outage_a_publish_waits_and_a_loop_fails_only_at_its_end(
    postgres_server: PostgresNode,
    postgres_url: str,
    caplog: pytest.LogCaptureFixture,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    shown: list[int] = []
    async with ActorSystem(broker=postgres_url) as system:
        await system.spawn(lambda: Display(shown))
        reading = asyncio.create_task(read(system.messages(numbers), []))
        postgres_server.stop()
        try:
            await until(lambda: "cannot be reached" in caplog.text)
            monkeypatch.setattr(postgres_broadcast, "SEND_RETRY_TIME", 1)
            with pytest.raises(StoreFailed, match="check the server"):
                await system.publish(numbers, 1)
            assert not reading.done()
            monkeypatch.setattr(postgres_broadcast, "SEND_RETRY_TIME", 100)
            publishing = asyncio.create_task(system.publish(numbers, 2))
        finally:
            await asyncio.to_thread(postgres_server.start)
        await publishing
        with pytest.raises(StoreFailed, match="subscribe again"):
            await reading
    assert shown == [2]
    assert caplog.text.count("cannot be reached") == 1


@live
async def test_a_publish_whose_answer_is_lost_says_so_and_is_not_repeated(
    postgres_url: str,
) -> None:
    network = FaultyNetwork(postgres_url)
    shown: list[int] = []
    async with (
        network.open() as url,
        ActorSystem(broker=url) as system,
        ActorSystem(broker=postgres_url) as other,
    ):
        await other.spawn(lambda: Display(shown))
        network.hold_answer('"numbers"').lose()
        with pytest.raises(StoreFailed, match="may have been published"):
            await system.publish(numbers, 1)
        await system.publish(numbers, 2)
        await eventually(lambda: shown, [1, 2])


@live
async def test_the_outbox_of_a_file_repeats_an_unconfirmed_message_before_the_next(
    postgres_url: str, tmp_path: Path
) -> None:
    network = FaultyNetwork(postgres_url)
    shown: list[int] = []
    async with (
        network.open() as url,
        ActorSystem(store=tmp_path / "shop.db", broker=url) as system,
        ActorSystem(broker=postgres_url) as other,
    ):
        await other.spawn(lambda: Display(shown))
        network.hold_answer('"numbers"').lose()
        await system.ask(virtual(Announcer, "a"), 1)
        await system.ask(virtual(Announcer, "a"), 2)
        await eventually(lambda: shown, [1, 1, 2])


@live
async def test_a_shutdown_fails_a_publish_that_gets_no_answer(postgres_url: str) -> None:
    network = FaultyNetwork(postgres_url)
    async with network.open() as url:
        async with ActorSystem(broker=url) as system:
            answer = network.hold_answer('"numbers"')
            publishing = asyncio.create_task(system.publish(numbers, 1))
            await answer.is_held.wait()
        with pytest.raises(StoreFailed, match="the system has ended"):
            await publishing


@live
async def test_a_broker_has_one_connection_and_leaves_nothing_behind(
    postgres_server: PostgresNode, postgres_url: str
) -> None:
    async with ActorSystem(broker=postgres_url) as system:
        await asyncio.gather(*(system.publish(numbers, number) for number in range(20)))
        assert len(postgres_server.sql(SESSIONS, postgres_url)) == 1
    assert not [task for task in asyncio.all_tasks() if task.get_name() == "broker"]
    await eventually(lambda: postgres_server.sql(SESSIONS, postgres_url), [])
    assert not postgres_server.sql("SELECT relname FROM pg_stat_user_tables", postgres_url)


@live
async def test_foreign_notifications_do_no_harm(
    postgres_server: PostgresNode, postgres_url: str
) -> None:
    channel = postgres_broadcast.channel_of(DEFAULT_SCHEMA)
    async with ActorSystem(broker=postgres_url) as system:
        loop = system.messages(numbers)
        for payload in ["hello", "1/1 {", "1/1 [1]", "1/2 unfinished"]:
            postgres_server.sql(f"NOTIFY {channel}, '{payload}'", postgres_url)
        await system.publish(numbers, 1)
        assert await first_of(loop) == 1


@pytest.mark.parametrize(
    "piece",
    [
        "n || '/999999999 ' || repeat('x', 7900)",
        "n || '/2000 ' || repeat('x', 7900)",
        "n + 1 || '/2000 ' || repeat('x', 7900)",
        "n || '/1 ' || repeat('x', 7900)",
        "n || '/2100 ' || chr(128512) || repeat('x', 7900)",
    ],
    ids=["too many", "beyond the count", "no first piece", "after the last", "wide characters"],
)
@live
async def test_unfinished_pieces_take_no_more_memory_than_the_largest_text(
    postgres_server: PostgresNode, postgres_url: str, piece: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    sizes = [0]
    on_notification = vars(postgres_broadcast.NotifyBroadcast)["_on_notification"]

    def measure(broadcast: object, *details: object) -> None:
        on_notification(broadcast, *details)
        pieces = vars(broadcast)["_pieces"]
        sizes.append(len(pieces) * sys.getsizeof(pieces[0]) if pieces else 0)

    monkeypatch.setattr(postgres_broadcast.NotifyBroadcast, "_on_notification", measure)
    channel = postgres_broadcast.channel_of(DEFAULT_SCHEMA)
    flood = f"SELECT count(pg_notify('{channel}', {piece})) FROM generate_series(1, 2500) AS n"  # noqa: S608
    async with ActorSystem(broker=postgres_url) as system:
        loop = system.messages(numbers)
        await asyncio.to_thread(postgres_server.sql, flood, postgres_url)
        await system.publish(numbers, 1)
        assert await first_of(loop) == 1
    assert len(sizes) > 2500
    assert max(sizes) <= MAX_TEXT


@live
async def test_a_pooler_is_refused_with_advice_that_works(
    postgres_url: str, pgbouncer_url: str
) -> None:
    with pytest.raises(StoreFailed, match=r"pooler.*give broker= the URL of Postgres itself"):
        async with ActorSystem(broker=pgbouncer_url.partition("?")[0]):
            pass
    async with ActorSystem(store=pgbouncer_url, broker=postgres_url) as system:
        loop = system.messages(numbers)
        await system.ask(virtual(Announcer, "a"), 1)
        assert await first_of(loop) == 1


@live
async def test_a_proxy_that_gives_each_client_its_own_session_works(
    postgres_server: PostgresNode, pgbouncer_url: str
) -> None:
    console = pgbouncer_url.rpartition("/")[0] + "/pgbouncer"
    assert not postgres_server.run_script("SET pool_mode = 'session';", console)
    async with ActorSystem(broker=pgbouncer_url) as one, ActorSystem(broker=pgbouncer_url) as other:
        loop = other.messages(numbers)
        await one.publish(numbers, 1)
        assert await first_of(loop) == 1


@live
async def test_a_wrong_password_fails_the_start_and_is_not_shown(postgres_url: str) -> None:
    with pytest.raises(StoreFailed, match="check the user and the password") as raised:
        async with ActorSystem(broker=postgres_url.replace(f":{PASSWORD}@", ":hunter2@")):
            pass
    assert "hunter2" not in repr(raised.value)
    assert raised.value.__context__ is None
