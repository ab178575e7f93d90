"""A `RedisMailbox` on a real server, with processes that are killed and paused, and outages."""

import asyncio
import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import AsyncExitStack, ExitStack, suppress
from pathlib import Path
from subprocess import Popen
from typing import Any

import mailbox_worker
import pytest
import redis.asyncio
from mailbox_worker import LEASE, Job, Worker, new_key
from redis_servers import Proxy, RedisServer, free_port
from waiting import block_until, eventually, until

from effactor import Actor, ActorRef, ActorSystem, VirtualActorRegistry, handler, pool
from effactor.errors import ServerFull
from effactor.redis import RedisMailbox, RedisRegistryStore
from effactor_interpreters.redis import clients, connection
from effactor_interpreters.redis.claims_and_redelivery import StreamReader

pytestmark = pytest.mark.process

type StartRedis = Callable[..., RedisServer]
type StartProxy = Callable[[int], Proxy]
type StartWorker = Callable[[str, str], Popen[str]]


@pytest.fixture
def start_worker() -> Iterator[StartWorker]:
    """Start a worker process for a URL and a key."""
    with ExitStack() as stack:

        def start(url: str, key: str) -> Popen[str]:
            command = [sys.executable, mailbox_worker.__file__, url, key]
            pipe = subprocess.PIPE
            process = stack.enter_context(
                subprocess.Popen(command, stdin=pipe, stdout=pipe, encoding="utf-8")
            )
            stack.callback(process.kill)
            assert process.stdout is not None
            assert process.stdout.readline() == "ready\n"
            return process

        yield start


async def next_id(process: Popen[str]) -> str:
    """Wait until a worker process begins a job, and return its id."""
    assert process.stdout is not None
    line: str = await asyncio.to_thread(process.stdout.readline)
    return line.strip()


def length(server: RedisServer, key: str) -> int:
    return int(server.do("XLEN", key).removeprefix(b":"))


def count_of(server: RedisServer, script: str, key: str) -> int:
    return int(server.do("EVAL", f"return {script}", 1, key).removeprefix(b":"))


def consumers(server: RedisServer, key: str) -> int:
    return count_of(server, "#redis.call('XINFO', 'CONSUMERS', KEYS[1], 'actors')", key)


def claims(server: RedisServer, key: str) -> int:
    return count_of(server, "redis.call('XPENDING', KEYS[1], 'actors')[1]", key)


def claim_and_crash(server: RedisServer, key: str) -> None:
    """Leave the claims of an actor that has crashed on all entries of a new mailbox."""
    server.do("XGROUP", "CREATE", key, "actors", 0)
    read = "#redis.call('XREADGROUP', 'GROUP', 'actors', 'crashed', 'STREAMS', KEYS[1], '>')"
    count_of(server, read, key)


def calls(server: RedisServer, command: str) -> int:
    return int(server.info(f"cmdstat_{command}").removeprefix("calls=").partition(",")[0] or 0)


# ------------------------------------------------------------ processes


async def test_the_message_of_a_killed_process_comes_again_before_later_ones(
    redis_server: RedisServer, start_worker: StartWorker
) -> None:
    mailbox = RedisMailbox(redis_server.url, new_key(), lease=LEASE)
    process = start_worker(redis_server.url, mailbox.key)
    worker = Worker()
    async with ActorSystem() as system:
        ref = ActorRef[Job].at(mailbox.address)
        reply = ref.ask_nowait(Job("hold"))
        await ref.tell(Job("next"))
        held_id = await next_id(process)
        process.kill()
        await system.spawn(lambda: worker, mailbox=mailbox)
        assert await reply == "HOLD"
        await eventually(lambda: worker.names, ["hold", "next"])
    assert worker.ids[0] == held_id
    assert length(redis_server, mailbox.key) == 0
    assert consumers(redis_server, mailbox.key) == 0


async def test_a_paused_process_loses_its_message_and_works_again_afterwards(
    redis_server: RedisServer, start_worker: StartWorker
) -> None:
    mailbox = RedisMailbox(redis_server.url, new_key(), lease=LEASE)
    process = start_worker(redis_server.url, mailbox.key)
    async with ActorSystem() as system:
        ref = ActorRef[Job].at(mailbox.address)
        reply = ref.ask_nowait(Job("hold"))
        await next_id(process)
        process.send_signal(signal.SIGSTOP)
        other = await system.spawn(Worker, mailbox=mailbox)
        assert await reply == "HOLD"
        await other.stop()
        await other.join()
        process.send_signal(signal.SIGCONT)
        assert process.stdin is not None
        process.stdin.close()  # so its handler ends, and replies a second time
        assert await ref.ask(Job("next")) == "of the process"
        process.terminate()
        assert await asyncio.to_thread(process.wait) == 0
    assert length(redis_server, mailbox.key) == 0


async def test_a_crash_counts_as_an_attempt(redis_server: RedisServer) -> None:
    mailbox = RedisMailbox(redis_server.url, new_key(), max_attempts=1, lease=0.1)
    async with ActorSystem() as system:
        await mailbox.ref(system).tell(Job("kills"))
        claim_and_crash(redis_server, mailbox.key)
        ref = await system.spawn(Worker, mailbox=mailbox)
        await ref.ask(Job("next"))
        assert system.dead_letters[0].message == Job("kills")


@pytest.mark.parametrize("max_attempts", [2, 4])
async def test_a_message_that_kills_a_pool_is_the_only_dead_letter(
    redis_server: RedisServer, max_attempts: int
) -> None:
    key = new_key()
    async with ActorSystem() as system:
        for name in "a", "kills", "b", "c":
            await RedisMailbox(redis_server.url, key).ref(system).tell(Job(name))
    command = mailbox_worker.__file__, redis_server.url, key, str(max_attempts)
    codes: list[int] = []
    while length(redis_server, key) and len(codes) <= max_attempts:
        child = await asyncio.create_subprocess_exec(sys.executable, *command)
        await until(lambda: child.returncode is not None or not length(redis_server, key))  # noqa: B023
        if child.returncode is None:
            child.terminate()
        codes.append(await child.wait())
    assert codes.count(-signal.SIGKILL) == max_attempts
    assert (length(redis_server, key), length(redis_server, f"{key}:dead-letters")) == (0, 1)


async def test_redis_keeps_a_failed_ask_only_if_its_sender_has_left(
    redis_server: RedisServer,
) -> None:
    mailbox = RedisMailbox(redis_server.url, new_key())
    async with ActorSystem("earlier") as earlier:
        unheard = [mailbox.ref(earlier).ask_nowait(Job(name)) for name in ("raise", "decline")]
        await mailbox.ref(earlier).tell(Job("stored after both"))
    await asyncio.gather(*unheard, return_exceptions=True)
    async with ActorSystem("shop") as shop, ActorSystem("web") as web:
        await shop.spawn(Worker, mailbox=mailbox)
        with pytest.raises(KeyError):
            await mailbox.ref(web).ask(Job("raise"))
    assert length(redis_server, f"{mailbox.key}:dead-letters") == 2


async def test_a_pool_does_not_wait_for_the_claim_of_a_crashed_actor(
    redis_server: RedisServer,
) -> None:
    mailbox = RedisMailbox(redis_server.url, new_key(), lease=1000)
    async with ActorSystem() as system:
        await mailbox.ref(system).tell(Job("claimed"))
        claim_and_crash(redis_server, mailbox.key)
        ref = await system.spawn(pool(Worker, 2), mailbox=mailbox)
        assert await ref.ask(Job("next")) == "NEXT"


async def test_an_actor_gives_up_a_message_that_another_has_taken_over(
    redis_server: RedisServer,
) -> None:
    key = new_key()
    first_claim = "redis.call('XPENDING', KEYS[1], 'actors')[2]"
    take_over = f"#redis.call('XCLAIM', KEYS[1], 'actors', 'other', 0, {first_claim})"
    claims_of_other = "#redis.call('XPENDING', KEYS[1], 'actors', '-', '+', 9, 'other')"
    names: list[str] = []
    async with ActorSystem() as system:
        ref = await system.spawn(lambda: Worker(names), mailbox=RedisMailbox(redis_server.url, key))
        await ref.tell(Job("raise"))
        await until(lambda: names)
        assert count_of(redis_server, take_over, key) == 1  # as during a pause of this process
        assert await ref.ask(Job("next"), timeout=5) == "NEXT"
    assert count_of(redis_server, claims_of_other, key) == 1


async def test_a_takeover_spares_a_claim_that_was_renewed_after_it_was_listed(
    redis_server: RedisServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    key = new_key()
    lease = 3600
    redis_server.do("XADD", key, "1-1", "name", "held")
    redis_server.do("XADD", key, "2-1", "name", "next")
    settings = connection.settings_of(redis_server.url, redis_server.url)
    async with AsyncExitStack() as stack:

        async def new_reader(name: str) -> StreamReader:
            link = connection.Connection(settings)
            stack.push_async_callback(link.close)
            reader = StreamReader(link, key, name, lease, None)
            await reader.join()
            return reader

        owner = await new_reader("owner")
        other = await new_reader("other")
        held = await owner.take()
        assert held is not None
        end_lease = f"'XCLAIM', KEYS[1], 'actors', 'owner', 0, '1-1', 'IDLE', {2 * lease * 1000}"
        assert count_of(redis_server, f"#redis.call({end_lease})", key) == 1
        list_claims = other._claims
        listed: list[bytes] = []

        async def list_and_renew(*arguments: str | int) -> object:
            found = await list_claims(*arguments)
            listed.extend(claim.position for claim in found)
            assert await owner.renew(held)
            return found

        monkeypatch.setattr(other, "_claims", list_and_renew)
        taken = await other.take()
        assert listed == [held.position]
        assert taken is not None
        assert taken.text(b"name") == "next"
        assert await owner.renew(held)


async def test_a_blocked_event_loop_is_no_outage_that_repeats_a_tell(
    redis_server: RedisServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(connection, "_REPLY_TIMEOUT", 1.0)
    mailbox = RedisMailbox(redis_server.url, new_key())
    async with ActorSystem() as system:
        ref = mailbox.ref(system)
        await ref.tell(Job("a"))
        told = asyncio.create_task(ref.tell(Job("b")))
        await until(lambda: length(redis_server, mailbox.key) == 2, interval=0)
        end = time.monotonic() + 1.1
        block_until(lambda: time.monotonic() > end)
        await told
    assert length(redis_server, mailbox.key) == 2


async def test_a_blocking_handler_is_not_repeated_within_its_lease(
    redis_server: RedisServer,
) -> None:
    mailbox = RedisMailbox(redis_server.url, new_key(), lease=20)
    is_blocking = threading.Event()
    may_finish = threading.Event()

    class Blocking(Actor[Job]):
        @handler
        def job(self, message: Job) -> str:
            is_blocking.set()
            may_finish.wait()
            return message.name

    async def block() -> str:
        async with ActorSystem() as system:
            ref = await system.spawn(Blocking, mailbox=mailbox)
            return await ref.ask(Job("blocks"))

    other = Worker()
    async with ActorSystem() as system:
        idle = await system.spawn(lambda: other, mailbox=mailbox)
        await idle.tell(Job("wait"))  # so the next message goes to the blocking actor
        await until(lambda: other.names)
        blocking = asyncio.create_task(asyncio.to_thread(asyncio.run, block()))
        try:
            await until(is_blocking.is_set)
            other.may_finish.set()
            searches = calls(redis_server, "xpending")  # for claims to take over
            await until(lambda: calls(redis_server, "xpending") >= searches + 2)
        finally:
            may_finish.set()
        assert await blocking == "blocks"
    assert other.names == ["wait"]


async def test_forked_workers_get_only_their_own_replies(redis_server: RedisServer) -> None:
    key = new_key()
    script = f"import mailbox_worker; mailbox_worker.ask_in_forks({redis_server.url!r}, {key!r})"
    environment = os.environ | {"PYTHONPATH": str(Path(mailbox_worker.__file__).parent)}
    async with ActorSystem() as system:
        await system.spawn(Worker, mailbox=RedisMailbox(redis_server.url, key))
        child = await asyncio.create_subprocess_exec(sys.executable, "-c", script, env=environment)
        assert await child.wait() == 0


# ------------------------------------------------------------ what the server holds


@pytest.mark.parametrize(
    "fields",
    [("odd", "field"), ("type", "str", "data", "{"), ("data", '"a"', "options", "[1]")],
)
async def test_a_malformed_entry_is_a_dead_letter_and_stops_nothing(
    redis_server: RedisServer, fields: tuple[str, ...]
) -> None:
    key = new_key()
    redis_server.do("XADD", key, "*", *fields)
    async with ActorSystem() as system:
        ref = await system.spawn(Worker, mailbox=RedisMailbox(redis_server.url, key))
        assert await ref.ask(Job("after")) == "AFTER"
    stored_fields = "#redis.call('XRANGE', KEYS[1], '-', '+')[1][2]"
    assert count_of(redis_server, stored_fields, f"{key}:dead-letters") == len(fields) + 2


async def test_a_backlog_is_read_in_pieces(redis_server: RedisServer) -> None:
    mailbox = RedisMailbox(redis_server.url, new_key())
    worker = Worker()
    async with ActorSystem() as system:
        ref = mailbox.ref(system)
        await asyncio.gather(*(ref.tell(Job("wait")) for _ in range(250)))
        await system.spawn(lambda: worker, mailbox=mailbox)
        await until(lambda: worker.names)
        assert claims(redis_server, mailbox.key) == 1
        worker.may_finish.set()
        await eventually(lambda: len(worker.names), 250)


async def test_an_actor_without_a_limit_removes_the_earlier_one(redis_server: RedisServer) -> None:
    key = new_key()
    async with ActorSystem() as system:
        for maxlen, exists in ((1, b":1"), (None, b":0")):
            await system.spawn(Worker, mailbox=RedisMailbox(redis_server.url, key, maxlen))
            assert redis_server.do("EXISTS", f"{key}:maxlen") == exists


async def test_only_the_stream_stays_after_a_shutdown(start_redis: StartRedis) -> None:
    server = start_redis()
    async with ActorSystem() as system:
        ref = await system.spawn(Worker, mailbox=RedisMailbox(server.url, "jobs"))
        await ref.ask(Job("a"))
        await ref.ask(Job("b"))
        replies = "redis.call('XLEN', redis.call('KEYS', KEYS[1])[1])"
        assert count_of(server, replies, "effactor:replies:*") <= 1
        lifetime = "redis.call('TTL', redis.call('KEYS', KEYS[1])[1])"
        assert count_of(server, lifetime, "effactor:replies:*") > 0  # in case of a crash
    assert server.do("DBSIZE") == b":1"
    assert length(server, "jobs") == 0
    assert consumers(server, "jobs") == 0
    await eventually(lambda: server.info("connected_clients"), "1")


async def test_a_full_server_refuses_a_tell_and_can_be_drained(start_redis: StartRedis) -> None:
    server = start_redis()
    mailbox = RedisMailbox(server.url, "jobs", maxlen=100)
    worker = Worker()
    async with ActorSystem() as system:
        ref = mailbox.ref(system)
        server.do("XADD", "jobs", "*", "odd", "field")  # no dead letter can be stored for it
        await ref.tell(Job("a"))
        await ref.tell(Job("b"))
        server.do("CONFIG", "SET", "maxmemory", 1)
        with pytest.raises(ServerFull, match="out of memory"):
            await ref.tell(Job("refused"))
        with pytest.raises(ServerFull):
            await ref.ask(Job("refused"))
        await system.spawn(lambda: worker, mailbox=mailbox)
        await eventually(lambda: worker.names, ["a", "b"])
    assert length(server, "jobs") == 1
    assert server.do("EXISTS", "jobs:maxlen") == b":1"


async def test_a_server_that_may_evict_a_mailbox_is_refused_unless_it_hides_that(
    start_redis: StartRedis,
) -> None:
    server = start_redis("--maxmemory-policy", "volatile-lru")
    async with ActorSystem() as system:
        await system.spawn(Worker, mailbox=RedisMailbox(server.url, "jobs"))
        server.do("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
        with pytest.raises(ValueError, match="maxmemory-policy allkeys-lru"):
            await system.spawn(Worker, mailbox=RedisMailbox(server.url, "jobs"))
        server.do("ACL", "SETUSER", "default", "-info")
        await system.spawn(Worker, mailbox=RedisMailbox(server.url, "jobs"))


async def test_a_tell_after_the_server_has_lost_its_data_is_stored(start_redis: StartRedis) -> None:
    server = start_redis()
    worker = Worker()
    async with ActorSystem() as system:
        ref = await system.spawn(lambda: worker, mailbox=RedisMailbox(server.url, "jobs"))
        await ref.ask(Job("before"))
        await eventually(lambda: length(server, "jobs"), 0)
        server.do("FLUSHALL")
        await ref.tell(Job("flushed"))
        await until(lambda: "flushed" in worker.names)
        server.stop()
        server.start()
        await ref.tell(Job("restarted"))
        await until(lambda: "restarted" in worker.names)


# ------------------------------------------------------------ outages


async def test_a_short_outage_loses_no_message_and_no_reply(
    redis_server: RedisServer, start_proxy: StartProxy
) -> None:
    proxy = start_proxy(redis_server.port)
    key = new_key()
    worker = Worker()
    async with ActorSystem() as system:
        ref = await system.spawn(lambda: worker, mailbox=RedisMailbox(proxy.url, key, lease=1000))
        reply = ref.ask_nowait(Job("wait"))
        await until(lambda: worker.names)
        await ref.tell(Job("read unseen"))
        # From now on the server runs the commands, and this process does not learn of it.
        proxy.silence(only_replies=True)
        worker.may_finish.set()
        await eventually(lambda: length(redis_server, key), 1)
        proxy.refuses = True
        proxy.cut()
        connections = proxy.connections
        told = asyncio.create_task(ref.tell(Job("told meanwhile")))
        await until(lambda: proxy.connections > connections + 5)
        proxy.refuses = False
        await told
        assert await reply == "WAIT"
        await eventually(lambda: worker.names, ["wait", "read unseen", "told meanwhile"])


async def test_the_first_tell_after_a_spawn_outlasts_an_outage(
    redis_server: RedisServer, start_proxy: StartProxy
) -> None:
    proxy = start_proxy(redis_server.port)
    async with ActorSystem() as system:
        mailbox = RedisMailbox(proxy.url, new_key())
        await system.spawn(Worker, mailbox=mailbox)
        proxy.refuses = True
        connections = proxy.connections
        told = asyncio.create_task(mailbox.ref(system).tell(Job("a")))
        await until(lambda: proxy.connections > connections + 3)
        proxy.refuses = False
        await told


@pytest.mark.parametrize("is_flushed", [False, True])
async def test_an_outage_does_not_end_the_wait_for_the_claim_of_a_crashed_actor(
    start_redis: StartRedis, *, is_flushed: bool
) -> None:
    server = start_redis()
    mailbox = RedisMailbox(server.url, "jobs", lease=LEASE)
    worker = Worker()
    async with ActorSystem() as system:
        ref = mailbox.ref(system)
        await ref.tell(Job("first"))
        claim_and_crash(server, "jobs")
        await system.spawn(lambda: worker, mailbox=mailbox)
        await until(lambda: calls(server, "xpending") > 2)
        if is_flushed:
            server.do("FLUSHALL")
        server.do("CLIENT", "KILL", "TYPE", "normal")
        await ref.ask(Job("next"), timeout=5)
    assert worker.names[-1] == "next"
    assert is_flushed or worker.names[0] == "first"


async def test_a_tell_fails_in_a_long_outage(
    start_redis: StartRedis, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(clients, "SEND_TIMEOUT", 0.2)
    server = start_redis()
    async with ActorSystem() as system:
        ref = RedisMailbox(server.url, "jobs").ref(system)
        await ref.tell(Job("a"))
        server.stop()
        with pytest.raises(ConnectionError, match="cannot use Redis"):
            await ref.tell(Job("b"))
        ref.tell_nowait(Job("c"))
        await eventually(lambda: [each.message for each in system.dead_letters], [Job("c")])


async def test_a_long_exchange_is_no_outage_but_silence_is(
    redis_server: RedisServer, start_proxy: StartProxy, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(connection, "_REPLY_TIMEOUT", 1.0)
    proxy = start_proxy(redis_server.port)
    proxy.bytes_per_second = 4_000_000
    link = connection.Connection(connection.settings_of("test", proxy.url))
    key = new_key()
    value = bytes(8_000_000)
    assert await link.call(("SET", key, value), ("GET", key), ("DEL", key)) == [b"OK", value, 1]
    proxy.silence()
    with pytest.raises(ConnectionError, match="it was silent for 1 s"):
        await link.call(("PING",))


async def test_a_sender_follows_a_planned_failover_of_sentinel(
    start_redis: StartRedis, tmp_path: Path
) -> None:
    old = start_redis()
    new = start_redis()
    new.follow(old.port)
    port = free_port()
    settings = tmp_path / "sentinel.conf"
    settings.write_text(
        f"port {port}\nbind 127.0.0.1\nsentinel monitor main 127.0.0.1 {old.port} 1\n"
    )
    process = await asyncio.create_subprocess_exec(
        "redis-server", settings, "--sentinel", cwd=tmp_path, stdout=subprocess.DEVNULL
    )
    sentinel: Any = redis.asyncio.Sentinel([("127.0.0.1", port)])
    [control] = sentinel.sentinels
    stored: Any = redis.asyncio.Redis(port=new.port)  # a failover ends the connection of `new`

    async def has_primary(server: RedisServer) -> bool:
        with suppress(redis.RedisError):
            return bool(await sentinel.discover_master("main") == ("127.0.0.1", server.port))
        return False

    async def fail_over() -> bool:
        with suppress(redis.RedisError):  # it does not know the replica yet
            return bool(await control.execute_command("SENTINEL", "FAILOVER", "main"))
        return False

    try:
        await until(lambda: has_primary(old))
        async with ActorSystem() as system:
            ref = RedisMailbox(sentinel.master_for("main"), "jobs").ref(system)
            await ref.tell(Job("before"))
            await until(lambda: length(new, "jobs"))
            await until(fail_over)
            await until(lambda: has_primary(new))
            await ref.tell(Job("after"))
            assert await stored.xlen("jobs") == 2
            process.kill()
            for _ in range(2):  # without Sentinel, it stays with its primary
                end = time.monotonic() + connection._SENTINEL_INTERVAL
                await until(lambda: time.monotonic() > end)  # noqa: B023
                await ref.tell(Job("alone"))
            assert await stored.xlen("jobs") == 4
    finally:
        with suppress(ProcessLookupError):
            process.kill()
        await process.wait()
        await control.aclose()
        await stored.aclose()


async def test_after_a_failover_the_new_primary_is_found(
    start_redis: StartRedis, start_proxy: StartProxy
) -> None:
    old = start_redis()
    new = start_redis()
    new.follow(old.port)
    name = start_proxy(old.port)
    async with ActorSystem() as system:
        ref = await system.spawn(Worker, mailbox=RedisMailbox(name.url, "jobs"))
        assert await ref.ask(Job("before")) == "BEFORE"
        name.target = new.port  # the open connections still lead to the old one
        await asyncio.to_thread(old.hand_over, new)
        assert await ref.ask(Job("after")) == "AFTER"


# ------------------------------------------------------------ wrong servers and permissions


async def test_a_wrong_url_is_an_error_at_the_call() -> None:
    url = f"redis://:secret@127.0.0.1:{free_port()}"
    mailbox = RedisMailbox(url, "jobs")
    async with ActorSystem() as system, asyncio.timeout(clients.SEND_TIMEOUT / 2):
        ref = ActorRef[Job].at(mailbox.address)
        with pytest.raises(ConnectionError, match=r"redis://127\.0\.0\.1"):
            await ref.tell(Job("a"))
        with pytest.raises(ConnectionError):
            await ref.ask(Job("a"))
        with pytest.raises(ConnectionError) as caught:
            await system.spawn(Worker, mailbox=mailbox)
    assert "secret" not in repr(caught.value)


def permissions_of_the_guide() -> list[str]:
    guide = Path(__file__).parents[2] / "docs/messaging/redis.md"
    _, _, rest = guide.read_text(encoding="utf-8").partition("redis-cli acl setuser ")
    command, _, _ = rest.partition("```")
    return command.replace("\\", "").replace("'", "").split()


async def test_a_password_is_given_once_and_the_permissions_of_the_guide_suffice(
    start_redis: StartRedis, caplog: pytest.LogCaptureFixture
) -> None:
    server = start_redis()
    assert server.do("ACL", "SETUSER", *permissions_of_the_guide()) == b"+OK"
    server.do("ACL", "SETUSER", "default", "off")
    mailbox = RedisMailbox(server.url.replace("//", "//shop:secret@"), "shop:jobs", maxlen=10)
    address = ActorRef[Job].at(mailbox.address)
    async with ActorSystem() as shop, ActorSystem() as web:
        await shop.spawn(Worker, mailbox=mailbox)
        with pytest.raises(PermissionError, match=r"\.ref\(system\)"):
            await web.tell(address, Job("a"))
        assert mailbox.ref(web) == address
        assert await web.ask(address, Job("a")) == "A"
    assert not caplog.text


async def test_each_mailbox_is_used_with_its_own_password(start_redis: StartRedis) -> None:
    server = start_redis()
    async with ActorSystem() as system:
        for user in "ab":
            url = server.url.replace("//", f"//{user}:secret@")
            server.do("ACL", "SETUSER", user, "on", ">secret", f"~{user}*", "~effactor:*", "+@all")
            with pytest.raises(PermissionError):
                await system.spawn(Worker, mailbox=RedisMailbox(url.replace("secret", "x"), user))
            mailbox = RedisMailbox(url, user)
            await system.spawn(Worker, mailbox=mailbox)
            assert await ActorRef[Job].at(mailbox.address).ask(Job("a")) == "A"


async def test_a_refused_command_is_a_clear_error(start_redis: StartRedis) -> None:
    server = start_redis()
    server.do("SET", "text", "of another program")
    async with ActorSystem() as system:
        with pytest.raises(OSError, match="has refused a command: WRONGTYPE"):
            await ActorRef[Job].at(f"{server.url}/text").tell(Job("a"))
        server.do("ACL", "SETUSER", "default", "-xreadgroup")
        with pytest.raises(OSError, match=r"(?i)has refused a command: .*xreadgroup"):
            await system.spawn(Worker, mailbox=RedisMailbox(server.url, "jobs"))


async def test_the_options_of_a_client_do_not_matter(redis_server: RedisServer) -> None:
    client: Any = redis.asyncio.Redis(
        unix_socket_path=redis_server.path, db=3, decode_responses=True, socket_timeout=0.001
    )
    mailbox = RedisMailbox(client, new_key())
    async with ActorSystem() as system:
        await system.spawn(Worker, mailbox=mailbox)
        assert await ActorRef[Job].at(mailbox.address).ask(Job("a")) == "A"
    await client.aclose()


async def test_a_connection_pool_may_name_the_server(redis_server: RedisServer) -> None:
    connections: Any = redis.asyncio.ConnectionPool.from_url(  # pyright: ignore[reportUnknownMemberType]
        f"{redis_server.url}/2"
    )
    async with ActorSystem() as system:
        ref = await system.spawn(Worker, mailbox=RedisMailbox(connections, new_key(), maxlen=50))
        assert await ref.ask(Job("a")) == "A"
    await connections.aclose()


# ------------------------------------------------------------ the registry


async def test_the_registry_store_is_a_set_of_the_active_ids(redis_server: RedisServer) -> None:
    key = new_key()
    store = RedisRegistryStore(redis_server.url, key)
    async with ActorSystem() as first, ActorSystem() as second:
        registry = VirtualActorRegistry(first, store)
        await asyncio.gather(*(registry.ask(Worker, name, Job("a")) for name in "ab"))
        assert redis_server.do("SISMEMBER", key, "mailbox_worker.Worker/a") == b":1"
        known = await VirtualActorRegistry(second, store).known_ids()
        assert [each.id for each in known] == ["a", "b"]
    assert await store.list_all() == []
