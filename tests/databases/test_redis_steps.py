"""Real Redis in the simulator: each command is a step, and commands block on virtual time."""

import asyncio
import time
from collections.abc import Callable
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pytest
import redis
from databases.scenes import run_once, told, until_all_wait
from redis.asyncio import Redis
from redis_servers import RedisServer
from shell import Shell

from effactor.errors import EscapedEffect
from effactor.interpreters import explore, simulate
from effactor_interpreters.simulation.events.not_tried import SEEN_ON_THE_CLOCK
from effactor_interpreters.simulation.sandbox.guard import outside_simulation

PROTOCOLS = pytest.mark.parametrize("protocol", [2, 3])


@pytest.fixture
def url(redis_server: RedisServer) -> str:
    url = f"{redis_server.url}/9"
    flush(url)
    return url


def flush(url: str) -> None:
    with client_of(redis.Redis, url) as client:
        client.flushdb()


def client_of(cls: Any, url: str, **options: object) -> Any:
    return cls.from_url(url, socket_timeout=None, **options)


@pytest.mark.search
@pytest.mark.parametrize("is_transaction", [False, True])
def test_only_a_pipeline_with_multi_is_one_step(url: str, *, is_transaction: bool) -> None:
    async def scenario() -> None:
        async with client_of(Redis, url) as client:
            writing = client.pipeline(transaction=is_transaction).set("a", 1).set("b", 1)
            written = asyncio.create_task(writing.execute())
            a, b = await asyncio.create_task(client.mget("a", "b"))
            await written
        assert a == b

    verdict = explore(scenario, 40, servers=[url], reset=partial(flush, url))
    assert verdict.ok == is_transaction
    if verdict.failure is not None:
        assert "`MGET a`" in verdict.failure._details.conflict


@PROTOCOLS
def test_a_command_blocks_until_data_comes_or_its_virtual_time_is_over(
    url: str, protocol: int
) -> None:
    async def scenario() -> None:
        loop = asyncio.get_running_loop()
        async with client_of(Redis, url, protocol=protocol) as client:
            popping = asyncio.create_task(client.blpop(["jobs"], timeout=60))
            await until_all_wait()
            assert not popping.done()
            await client.rpush("jobs", "a")
            assert list(await popping) == [b"jobs", b"a"]
            began = loop.time()
            assert await client.blpop(["jobs"], timeout=3600) is None
            assert not await client.xread({"events": "$"}, block=1_800_000)
            assert loop.time() - began == pytest.approx(5400)

    assert "waits for data in Redis" in told(run_once(scenario, url))


def test_a_thread_that_polls_for_a_published_message_gets_it(url: str) -> None:
    def receive() -> object:
        with client_of(redis.Redis, url) as client, client.pubsub() as subscription:
            subscription.subscribe("news")
            while True:
                message = subscription.get_message(ignore_subscribe_messages=True, timeout=0)
                if message is not None:
                    return message["data"]

    async def scenario() -> object:
        receiving = asyncio.create_task(asyncio.to_thread(receive))
        await asyncio.sleep(0.01)
        async with client_of(Redis, url) as client:
            while not await client.publish("news", "a"):  # noqa: ASYNC110 - Redis has no event
                await asyncio.sleep(0.01)
        return await receiving

    assert run_once(scenario, url).value == b"a"


def test_a_short_timeout_never_ends_on_real_time(url: str) -> None:
    async def scenario() -> object:
        async with client_of(Redis, url) as client:
            popping = asyncio.create_task(client.blpop(["jobs"], timeout=0.001))
            while "b" not in [each["flags"] for each in await client.client_list()]:
                pass
            await client.eval("for i = 1, 3e7 do end", 0)  # longer than the server's tick
            await client.rpush("jobs", "a")
            return await popping

    assert run_once(scenario, url).value is not None


def test_a_command_waits_behind_one_that_blocks_and_does_not_get_its_timeout(url: str) -> None:
    async def scenario() -> None:
        async with client_of(Redis, url) as client:
            both = client.pipeline(transaction=False).blpop(["jobs"], 15).blpop(["others"])
            popping = asyncio.create_task(both.execute())
            for key in ("jobs", "others"):
                await until_all_wait()
                await client.rpush(key, "a")
            assert None not in await popping

    run = run_once(scenario, url)
    commands = [line.partition(" ran ")[2] for line in told(run)]
    assert commands.index("`RPUSH jobs`") < commands.index("`BLPOP others`")


async def increment(url: str) -> bytes:
    """Run one command without a driver, whose logins would multiply the schedules."""
    address = urlsplit(url)
    reader, writer = await asyncio.open_connection(address.hostname, address.port)
    with closing(writer):
        writer.write(b"INCR turn\r\n")
        return await reader.readline()


@pytest.mark.search
def test_no_pair_of_commands_is_the_cause_if_both_orders_fail(redis_server: RedisServer) -> None:
    async def scenario() -> None:
        await asyncio.gather(increment(redis_server.url), increment(redis_server.url))
        raise ValueError("always")

    failure = explore(scenario, 1, servers=[redis_server.url]).failure
    assert failure is not None
    assert "in the other order" not in failure.explain()


@pytest.mark.search
def test_a_search_tries_both_orders_of_two_commands(redis_server: RedisServer) -> None:
    address = urlsplit(redis_server.url)

    async def scenario() -> None:
        streams = [await asyncio.open_connection(address.hostname, address.port) for _ in range(2)]
        for _, writer in streams:
            writer.write(b"INCR turn\r\n")
        await until_all_wait()
        one, other = [await reader.readline() for reader, _ in streams]
        differences.add(int(one[1:]) - int(other[1:]))
        for _, writer in streams:
            writer.close()

    differences: set[int] = set()
    explore(scenario, 50, strategy="deviations", max_delay=0, servers=[redis_server.url])
    assert differences == {1, -1}


def test_a_blocked_client_that_leaves_takes_nothing(url: str) -> None:
    async def scenario() -> object:
        async with client_of(Redis, url) as client:
            popping = asyncio.create_task(client.blpop(["jobs"]))
            await until_all_wait()
            popping.cancel()
            await until_all_wait()
            await client.rpush("jobs", "a")
            return await client.llen("jobs")

    assert run_once(scenario, url).value == 1


@PROTOCOLS
def test_a_message_arrives_in_the_step_that_publishes_it(url: str, protocol: int) -> None:
    async def scenario() -> None:
        async with client_of(Redis, url, protocol=protocol) as client, client.pubsub() as pubsub:
            await pubsub.subscribe("one", "two")
            for _ in range(2):
                assert (await pubsub.get_message(timeout=5))["type"] == "subscribe"
            for number in range(30):
                await client.publish("two", number)
                assert (await pubsub.get_message(timeout=5))["data"] == b"%d" % number
            assert await pubsub.get_message(timeout=5) is None

    run_once(scenario, url)


@pytest.mark.search
def test_a_script_is_loaded_in_the_run_that_warms_up(url: str, redis_server: RedisServer) -> None:
    async def scenario() -> None:
        async with client_of(Redis, url) as client, client.lock("lock", timeout=10):
            pass

    redis_server.do("SCRIPT", "FLUSH")
    verdict = explore(scenario, 1, servers=[url], reset=partial(flush, url))
    assert verdict.ok
    assert verdict.left_out == (SEEN_ON_THE_CLOCK,)  # the lock has a TTL


@pytest.mark.search
@pytest.mark.parametrize("option", [b"", b"PX 500"])
def test_a_ttl_counts_as_a_reading_of_the_clock(url: str, option: bytes) -> None:
    async def scenario() -> None:
        # redis-py reads the clock itself, so we write the commands by hand.
        reader, writer = await asyncio.open_connection(urlsplit(url).hostname, urlsplit(url).port)
        for command in (b"SELECT 9", b"SET lease 1 " + option):
            words = command.split()
            writer.write(b"*%d\r\n" % len(words))
            writer.write(b"".join(b"$%d\r\n%b\r\n" % (len(word), word) for word in words))
            assert await reader.readline() == b"+OK\r\n"
        writer.close()

    verdict = explore(scenario, 1, servers=[url], reset=partial(flush, url))
    assert verdict.ok, verdict
    assert (SEEN_ON_THE_CLOCK in verdict.left_out) is bool(option)


def test_a_key_expires_on_virtual_time_however_long_the_run_takes(url: str) -> None:
    async def scenario() -> None:
        async with client_of(Redis, url) as client:
            await client.set("lock", 1, ex=100)
            await client.set("kept", 1)
            await asyncio.sleep(10)
            first = await client.pttl("lock")
            assert 80_000 < first <= 90_000
            with outside_simulation():
                time.sleep(1.5)  # noqa: ASYNC251 - the real time that must not count
            await asyncio.sleep(10)
            assert await client.pttl("lock") == pytest.approx(first - 10_000, abs=700)
            await client.expire("lock", 200)
            await asyncio.sleep(190)
            assert await client.exists("lock")
            await asyncio.sleep(10)
            assert await client.keys() == [b"kept"]

    run_once(scenario, url)


def test_a_lock_expires_at_its_very_millisecond_although_the_next_command_is_slow(url: str) -> None:
    async def scenario() -> None:
        async with client_of(Redis, url) as client:
            await client.set("lock", 1, px=30_000)
            with outside_simulation():
                time.sleep(0.3)  # noqa: ASYNC251 - the real time that must not count
            await asyncio.sleep(29.75)
            assert await client.exists("lock")
            await asyncio.sleep(0.25)
            assert not await client.exists("lock")

    assert simulate(scenario, servers=[url], jitter=0).error is None


def test_an_absolute_expiry_is_on_the_virtual_clock(url: str) -> None:
    async def scenario() -> None:
        async with client_of(Redis, url) as client:
            await asyncio.sleep(3600)
            end = int(time.time()) + 600
            await client.set("one", "EXAT", exat=end)
            await client.set("other", 1)
            await client.expireat("other", end)
            await asyncio.sleep(590)
            assert await client.mget("one", "other") == [b"EXAT", b"1"]
            await asyncio.sleep(11)
            assert await client.keys() == []

    run_once(scenario, url)


def test_time_that_passes_does_not_abort_the_transaction_of_a_watched_key(url: str) -> None:
    async def scenario() -> None:
        async with client_of(Redis, url) as client, client.pipeline() as pipeline:
            await client.set("count", 1, ex=100)
            await pipeline.watch("count")
            await asyncio.sleep(50)
            pipeline.multi()
            assert await pipeline.incr("count").execute() == [2]
            assert await client.ttl("count") <= 50

    run_once(scenario, url)


def test_keys_expire_in_each_database_that_is_named_and_in_no_other(url: str) -> None:
    urls = [url, url.replace("/9", "/10"), url.replace("/9", "/11")]

    async def scenario() -> list[object]:
        clients = [client_of(Redis, each) for each in urls]
        for client in clients:
            await client.set("key", 1, ex=100)
        await asyncio.sleep(100)
        return [await client.getdel("key") for client in clients]

    assert run_once(scenario, *urls[:2]).value == [None, None, b"1"]


def test_a_failure_names_the_random_numbers_of_the_server_and_shows_no_secret(
    start_redis: Callable[..., RedisServer],
) -> None:
    server = start_redis("--requirepass", "open-sesame")
    url = f"unix://:open-sesame@{server.path}?db=1"

    async def scenario() -> None:
        async with client_of(Redis, url) as client:
            await client.sadd("set", "hidden-value")
            await client.spop("set")
            await client.execute_command("NO-SUCH-COMMAND", "key", "hidden-value")

    run = simulate(scenario, servers=[url])
    assert run.error is not None
    assert "other random numbers of Redis (SPOP)" in "\n".join(run.error.__notes__)
    assert "failed: ERR" in told(run)
    assert "open-sesame" not in run.trace._to_text()
    assert "hidden-value" not in run.trace._to_text()


@pytest.mark.search
def test_the_blocking_client_works_in_threads_with_a_pool_from_outside(url: str) -> None:
    client = client_of(redis.Redis, url)

    def deposit() -> None:
        client.set("balance", int(client.get("balance")) + 1)

    async def scenario() -> None:
        await asyncio.gather(asyncio.to_thread(deposit), asyncio.to_thread(deposit))
        assert await asyncio.to_thread(client.get, "balance") == b"2", "an update is lost"

    with client:
        verdict = explore(scenario, 20, servers=[url], reset=lambda: client.set("balance", 0))
    assert "an update is lost" in str(verdict)


def test_tls_is_refused(url: str) -> None:
    async def scenario() -> None:
        await client_of(Redis, url.replace("redis:", "rediss:")).ping()

    error = simulate(scenario, servers=[url]).error
    assert isinstance(error, EscapedEffect)
    assert error.call == "TLS to Redis"


def test_a_second_search_is_refused_only_on_the_same_database(url: str) -> None:
    async def scenario() -> None:
        pass

    with client_of(redis.Redis, url, client_name="effactor-search") as other:
        other.ping()
        with pytest.raises(ConnectionError, match="another search is using this database"):
            simulate(scenario, servers=[url])
        run_once(scenario, url.replace("/9", "/8"))


def test_a_run_works_beside_an_older_release_of_redis_py(
    url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def scenario() -> str:
        return "ran"

    # It is missing before 4.6.
    monkeypatch.delattr("redis.asyncio.connection.AbstractConnection")
    assert run_once(scenario, url).value == "ran"


def test_the_command_to_replay_has_the_options_but_no_url(
    url: str, tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.syspath_prepend(tmp_path)  # pyright: ignore[reportUnknownMemberType]
    shell = Shell(tmp_path, capsys)
    shell.write("with_redis.py", "def fails():\n    assert False\ndef reset():\n    pass\n")
    options = ("--server", url, "--reset", "with_redis:reset")
    said = shell.effactor("simulate", "with_redis:fails", *options)
    assert said.out.endswith(" --server ... --reset with_redis:reset\n")


def test_two_urls_of_one_database_are_one_search(redis_server: RedisServer) -> None:
    run_once(partial(asyncio.sleep, 0), redis_server.url, f"{redis_server.url}/0")
