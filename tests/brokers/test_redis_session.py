"""What operators do to a process and its Redis server: fork, restrict, fail over, fill, cut off."""

from __future__ import annotations

import asyncio
import re
import socket
import subprocess
import sys
from collections.abc import AsyncIterator, Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, TypeAlias
from urllib.request import urlopen

import pytest
from redis_servers import Proxy, RedisServer, VirtualTime, free_port, new_prefix
from waiting import block_until, until
from worlds import FakeClockLoop

import effactor_interpreters
from effactor import Actor, ActorRef, ActorSystem, VirtualActorRegistry
from effactor.errors import ServerFull
from effactor.interpreters import RedisBroker, RedisMailbox, RedisModel, RedisRegistryStore
from effactor.stream_agents import App, StreamT
from effactor.topics import Subscription, topic
from effactor_interpreters.brokers.redis.script import COMMANDS

if TYPE_CHECKING:
    from collections.abc import Coroutine

Start: TypeAlias = Callable[..., RedisServer]

GUIDE: Final = Path(__file__).parents[2] / "docs" / "production" / "many-processes.md"
CART: Final[ActorRef[str]] = ActorRef.at("redis://localhost/shop/cart")

jobs = topic("jobs", int)
workers = Subscription(jobs, group="workers")


class Cart(Actor[str]):
    items = 0

    def on_receive(self, message: str) -> int:
        self.items += 1
        return self.items


def run(main: Coroutine[Any, Any, Any]) -> Any:
    """Run it by a virtual clock."""
    with asyncio.Runner(loop_factory=FakeClockLoop) as runner:
        return runner.run(main)


def run_live(main: Coroutine[Any, Any, Any]) -> Any:
    return asyncio.run(asyncio.wait_for(main, 60))


async def take(loop: Any, count: int) -> list[int]:
    return [await anext(loop) for _ in range(count)]


async def everything(server: Any) -> list[int]:
    """Use a topic, a group, a mailbox, a virtual actor, and an actor of another process."""
    broker = RedisBroker(server)
    async with (
        ActorSystem("shop", broker=broker) as shop,
        ActorSystem("web", broker=RedisBroker(server)) as web,
    ):
        plain, grouped = aiter(shop.messages(jobs)), aiter(shop.messages(workers))
        await shop.spawn(Cart, "cart", mailbox=RedisMailbox(broker, "cart"))
        await web.publish(jobs, 1)
        carts = VirtualActorRegistry(shop, RedisRegistryStore())
        cart = ActorRef[str].at(f"redis://{broker.session.address}/shop/cart")
        replies = [await web.ask(cart, "tea"), await carts.ask(Cart, "ada", "tea")]
        return await take(plain, 1) + await take(grouped, 1) + replies


# ---------------------------------------------------------------- forks

_APPLICATION: Final = """
import asyncio, os
from effactor import Actor, ActorRef, ActorSystem, VirtualActorRegistry
from effactor.interpreters import RedisBroker, RedisMailbox, RedisRegistryStore
from effactor.topics import Subscription, topic

URL = os.environ["URL"]
broker = RedisBroker(URL)
mailbox, store = RedisMailbox(broker, "box"), RedisRegistryStore()
jobs = topic("jobs", int)

class Where(Actor[str]):
    def on_receive(self, message: str) -> int:
        return os.getpid()

async def use(system):
    box = await system.spawn(Where, mailbox=mailbox)
    return await box.ask(""), await VirtualActorRegistry(system, store).ask(Where, "one", "")
"""

_WEB: Final = """
async def before_the_fork():
    async with ActorSystem("web", broker=broker) as system:
        await use(system)

asyncio.run(before_the_fork())

async def ask(user):
    async with ActorSystem(f"web-{user}", broker=broker) as system:
        return await system.ask(ActorRef.at(f"{URL}/bank/accounts"), user, timeout=20)

def application(request, respond):
    respond("200 OK", [])
    return [asyncio.run(ask(request["PATH_INFO"][1:])).encode()]
"""


@pytest.mark.process
def test_each_worker_of_gunicorn_with_preload_gets_its_own_replies(
    start_redis: Start, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    server, users = start_redis(), ["ada", "bob", "cleo"]
    monkeypatch.setenv("URL", server.url)
    (tmp_path / "web.py").write_text(_APPLICATION + _WEB, encoding="utf-8")
    asked: list[str] = []

    class Accounts(Actor[str]):
        async def on_receive(self, message: str) -> str:
            asked.append(message)
            await until(lambda: int(server.info("blocked_clients")) > 3 or len(asked) > 1)
            return f"the balance of {message}"  # not before all workers wait for their inboxes

    def get(port: int, user: str) -> Any:
        with urlopen(f"http://127.0.0.1:{port}/{user}", timeout=50) as response:
            return response.read().decode()

    async def main(port: int) -> Any:
        async with ActorSystem("bank", broker=RedisBroker(server.url)) as bank:
            await bank.spawn(Accounts, "accounts")
            with ThreadPoolExecutor(3) as threads:
                gets = (asyncio.wrap_future(threads.submit(get, port, each)) for each in users)
                return await asyncio.gather(*gets)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        options = f"--preload --workers 3 --bind fd://{listener.fileno()} web:application"
        command = [sys.executable, "-m", "gunicorn", *options.split()]
        monkeypatch.setenv("HOME", str(tmp_path))  # for its control socket
        with subprocess.Popen(command, cwd=tmp_path, pass_fds=[listener.fileno()]) as gunicorn:
            try:
                replies = run_live(main(listener.getsockname()[1]))
            finally:
                gunicorn.terminate()
    assert replies == [f"the balance of {user}" for user in users]


_FORK_IN_USE: Final = """
import gc, multiprocessing

async def child():
    gc.collect()
    async with ActorSystem("shop", broker=broker) as system:
        await system.publish(jobs, 1)
        in_mailbox, virtual = await use(system)
        assert in_mailbox in {os.getpid(), os.getppid()} and virtual == os.getppid()

async def parent():
    async with ActorSystem("shop", broker=broker) as system:
        plain = aiter(system.messages(jobs))
        grouped = aiter(system.messages(Subscription(jobs, group="workers")))
        await use(system)
        forked = multiprocessing.get_context("fork").Process(target=lambda: asyncio.run(child()))
        forked.start()
        await asyncio.to_thread(forked.join)
        print(forked.exitcode, await anext(plain), await anext(grouped))

asyncio.run(parent())
"""


@pytest.mark.process
def test_the_child_of_a_fork_takes_nothing_over_from_a_running_system(
    start_redis: Start, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("URL", start_redis().url)
    command = [
        sys.executable,
        "-W",
        "ignore::DeprecationWarning",
        "-c",
        _APPLICATION + _FORK_IN_USE,
    ]
    ended = subprocess.run(command, capture_output=True, encoding="utf-8", timeout=60, check=True)
    assert (ended.stdout, ended.stderr) == ("0 1 1\n", "")


# ---------------------------------------------------------------- checks of the server

_USER: Final = "--user", "default", "on", "nopass"


@pytest.mark.parametrize(
    ("options", "named"),
    [
        (["--replicaof", "127.0.0.1", "1"], "is a replica; use the address of the primary"),
        (["--cluster-enabled", "yes", "--cluster-port", "{port}"], "node of a cluster; use a"),
        ([*_USER, "~other:*", "+@all"], r"o permissions .* ACL rules ~effactor:\* "),
        ([*_USER, "~*", "+@all", "-evalsha"], "to run the 'evalsha' command; use"),
        ([*_USER, "~*", "+@all", "-xadd", "-xread"], r"the user lacks \+xadd \+xread; use"),
        (["--rename-command", "XTRIM", ""], r"the user lacks \+xtrim; use"),
        (["--min-replicas-to-write", "1"], "NOREPLICAS"),
    ],
    ids=["replica", "cluster", "keys", "scripts", "commands", "no command", "no writes"],
)
def test_a_server_that_is_of_no_use_fails_the_start(
    start_redis: Start, options: list[str], named: str
) -> None:
    server = start_redis(*(each.format(port=free_port()) for each in options))
    with pytest.raises(OSError, match=f"Redis at 127.0.0.1:{server.port}: .*{named}"):
        run_live(RedisBroker(server.url).start())


@pytest.mark.parametrize(
    ("options", "policy"),
    [
        (["--maxmemory-policy", "allkeys-lru", "--rename-command", "CONFIG", ""], "allkeys-lru"),
        ([*_USER, "~*", "&*", "+@all", "-@dangerous"], "unknown"),
    ],
)
def test_an_eviction_policy_is_a_warning(
    start_redis: Start, caplog: pytest.LogCaptureFixture, options: list[str], policy: str
) -> None:
    assert run_live(everything(start_redis(*options).url)) == [1, 1, 1, 1]
    assert len(caplog.messages) == 2  # one for each process
    assert re.match(f"the maxmemory-policy of .* is {policy}.* noeviction", caplog.messages[0])


def test_the_list_of_commands_has_those_of_the_code() -> None:
    root = Path(effactor_interpreters.__file__).parent
    files = [
        *root.glob("brokers/redis/*.py"),
        *root.glob("brokers/redis/lua/*"),
        *root.glob("remote/*.py"),
    ]
    code = "".join(each.read_text(encoding="utf-8") for each in files if each.name != "model.py")
    words = {word.lower() for word in re.findall(r"""["']([A-Z]{3,})["']""", code)}
    known = {name.removeprefix("do_") for name in dir(RedisModel()._keys) if name[:3] == "do_"}  # pyright: ignore[reportPrivateUsage]
    used = words & {*known, "evalsha", "script", "getdel"}  # the last only for a full server
    assert used == {"info", *(name.partition("|")[0] for name in COMMANDS)}


def test_the_user_of_the_guide_may_do_all_that_is_needed(
    start_redis: Start, caplog: pytest.LogCaptureFixture
) -> None:
    (rules,) = re.findall(r"redis-cli acl setuser shop ([^`]*)", GUIDE.read_text(encoding="utf-8"))
    rules = re.sub(r"[\\']", "", rules).split()
    optional = "&effactor:*", "+info", "+subscribe", "+pubsub|numsub"  # without them, it warns
    assert rules == ["on", ">secret", "~effactor:*", *optional, *(f"+{each}" for each in COMMANDS)]
    server = start_redis()
    assert server.do("ACL", "SETUSER", "shop", *rules) == b"+OK"
    assert run_live(everything(server.url.replace("//", "//shop:secret@"))) == [1, 1, 1, 1]
    assert not caplog.records


def test_a_command_that_is_refused_later_is_named_until_it_is_allowed(
    start_redis: Start, caplog: pytest.LogCaptureFixture
) -> None:
    server = start_redis()

    async def main() -> Any:
        async with ActorSystem(broker=RedisBroker(VirtualTime(server))) as system:
            grouped = aiter(system.messages(workers))
            await system.publish(jobs, 1)
            server.do("ACL", "SETUSER", "default", "-xadd")
            with pytest.raises(OSError, match="run"):
                await system.publish(jobs, 2)
            publishing = asyncio.ensure_future(system.publish(jobs, 3))
            await asyncio.sleep(3)
            server.do("ACL", "SETUSER", "default", "+xadd")
            await publishing
            return await take(grouped, 2)

    assert run(main()) == [1, 3]
    assert caplog.text.count("the user lacks +xadd;") == 1


@pytest.mark.process
def test_tls(start_redis: Start, tmp_path: Path) -> None:
    port, certificate, key = free_port(), tmp_path / "ca.pem", tmp_path / "key.pem"
    request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=redis"
    files = "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate
    subprocess.run(["openssl", *request.split(), *files], check=True, capture_output=True)  # noqa: S607
    tls = {"port": port, "cert-file": certificate, "key-file": key, "auth-clients": "no"}
    start_redis(*(part for name, value in tls.items() for part in (f"--tls-{name}", str(value))))
    url = f"rediss://127.0.0.1:{port}"
    assert run_live(everything(f"{url}?ssl_ca_certs={certificate}")) == [1, 1, 1, 1]
    with pytest.raises(ConnectionError, match="certificate verify failed"):
        run_live(RedisBroker(url).start())


# ---------------------------------------------------------------- failovers


def test_after_a_failover_it_finds_the_primary_by_its_name(
    start_redis: Start, start_proxy: Callable[[int], Proxy], caplog: pytest.LogCaptureFixture
) -> None:
    old, new = start_redis(), start_redis("--maxmemory-policy", "volatile-lru")
    new.follow(old.port)
    name = start_proxy(old.port)

    async def main() -> Any:
        async with ActorSystem(broker=RedisBroker(name.url)) as system:
            plain, grouped = aiter(system.messages(jobs)), aiter(system.messages(workers))
            await system.publish(jobs, 1)
            old.hand_over(new)
            publishing = asyncio.ensure_future(system.publish(jobs, 2))
            await until(lambda: "it is a replica" in caplog.text)
            name.target = new.port
            await publishing
            return await take(plain, 2), await take(grouped, 2)

    assert run_live(main()) == ([1, 2], [1, 2])
    assert "is volatile-lru" in caplog.text


@pytest.mark.process
def test_with_a_sentinel_it_finds_the_new_primary(start_redis: Start, tmp_path: Path) -> None:
    from redis.asyncio.sentinel import Sentinel

    old, new, port = start_redis(), start_redis(), free_port()
    new.follow(old.port)
    settings = tmp_path / "sentinel.conf"
    settings.write_text(
        f"port {port}\nbind 127.0.0.1\nsentinel monitor main 127.0.0.1 {old.port} 1\n"
        "sentinel down-after-milliseconds main 1100\nsentinel failover-timeout main 2000\n",
        encoding="utf-8",
    )

    async def main() -> Any:
        sentinel: Any = Sentinel([("127.0.0.1", port)], socket_timeout=0.5)
        broker = RedisBroker(sentinel.master_for("main"), session_timeout=60)
        async with ActorSystem("shop", broker=broker) as shop:
            await shop.spawn(Cart, "cart")
            grouped = aiter(shop.messages(workers))
            await shop.publish(jobs, 1)
            assert old.do("WAIT", 1, 0) == b":1"
            block_until(lambda: new.info("slave_repl_offset") == old.info("master_repl_offset"))
            old.stop()
            await shop.publish(jobs, 2)
            reply = await shop.ask(ActorRef.at("redis://main/shop/cart"), "tea")
            seen = await take(grouped, 2)
        await sentinel.sentinels[0].aclose()
        return seen, reply

    command = "redis-server", settings, "--sentinel"
    with subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout is not None
            assert any(b"+slave" in line for line in process.stdout)
            assert run_live(main()) == ([1, 2], 1)
        finally:
            process.kill()


# ---------------------------------------------------------------- connections


class Line:
    """The way to a model of a server. It can lose all that is sent, and say nothing."""

    def __init__(self) -> None:
        self.model = RedisModel()
        self.swallows = False  # new connections
        self.clients: list[Any] = []

    def new_client(self) -> Any:
        self.clients.append(self.model.new_client())
        if self.swallows:
            self.silence(-1)
        return self.clients[-1]

    def silence(self, *which: int) -> None:
        for number in which:
            self.clients[number].send = self.clients[number].connect = self._nothing
            self.clients[number].receive = self._nothing

    async def _nothing(self, *_: object) -> None:
        await asyncio.Event().wait()


@pytest.mark.parametrize("begins", [0.1, 1.3, 2.4])
@pytest.mark.parametrize(
    "fault", ["silent calls", "silent inbox", "server down", "network down"], ids=str
)
def test_a_silent_connection_and_an_outage_of_six_seconds_cost_nothing(
    caplog: pytest.LogCaptureFixture, fault: str, begins: float
) -> None:
    async def main() -> Any:
        line = Line()
        async with (
            ActorSystem("shop", broker=RedisBroker(line)) as shop,
            ActorSystem("web", broker=RedisBroker(line.model)) as web,
        ):
            await shop.spawn(Cart, "cart")
            carts = VirtualActorRegistry(shop, RedisRegistryStore())
            await carts.ask(Cart, "ada", "tea")
            await asyncio.sleep(begins)
            if fault == "server down":
                line.model.stop()
            else:
                line.silence(*{"silent calls": [0], "silent inbox": [1]}.get(fault, [0, 1]))
                line.swallows = fault == "network down"
            asked = asyncio.ensure_future(web.ask(CART, "tea"))
            await asyncio.sleep(6)
            line.swallows = False
            line.model.start()
            await asyncio.sleep(30)
            return await asked, await carts.ask(Cart, "ada", "jam")

    assert run(main()) == (1, 2)
    assert len(caplog.records) == (4 if fault == "server down" else 2)  # lost, and connected again


def test_a_blocked_event_loop_is_no_silent_connection(caplog: pytest.LogCaptureFixture) -> None:
    async def main() -> None:
        loop: Any = asyncio.get_running_loop()
        async with ActorSystem(broker=RedisBroker(RedisModel(delay=lambda: 0.1))) as system:
            publishing = asyncio.ensure_future(system.publish(jobs, 1))
            await asyncio.sleep(0.15)
            loop._now += 8
            await publishing

    run(main())
    assert not caplog.records


@pytest.mark.parametrize("request_is", ["a heartbeat", "a greeting"])
def test_the_lease_of_a_process_is_counted_from_its_request_and_not_from_the_answer(
    request_is: str,
) -> None:
    async def main() -> None:
        model = RedisModel()
        session = RedisBroker(model).session
        await session.start()
        await asyncio.sleep(1)
        do = model.do

        def stop_when_answered(since: float) -> None:
            extend(since)
            model.stop()

        def answer_late(command: Any) -> Any:
            reply = do(command)
            if "PEXPIRE" in command:
                loop: Any = asyncio.get_running_loop()
                loop._now += 1
            return reply

        extend = session.presence.extend
        session.presence.extend = stop_when_answered  # type: ignore[method-assign]
        model.do = answer_late  # type: ignore[method-assign]
        if request_is == "a greeting":
            model.stop()
            model.start()
        await until(lambda: not do(("EXISTS", session.inbox.key)))
        assert not session.presence.is_valid

    run(main())


def test_a_message_that_takes_longer_than_a_heartbeat_gets_its_time() -> None:
    async def main() -> None:
        line = Line()
        new_client = line.new_client

        def slow_client() -> Any:
            client = new_client()
            send = client.send

            async def slowly(commands: Any) -> None:
                await asyncio.sleep(20 if "publish" in commands[0] else 0)
                await send(commands)

            client.send = slowly
            return client

        line.new_client = slow_client  # type: ignore[method-assign]
        async with ActorSystem(broker=RedisBroker(line)) as system:
            await asyncio.wait_for(system.publish(jobs, 1), 200)

    run(main())


@pytest.mark.parametrize("entry", [(b"\xff", ""), ("unknown", ""), ("publish", "too short")])
def test_a_malformed_entry_of_the_inbox_is_logged_and_skipped(
    caplog: pytest.LogCaptureFixture, entry: tuple[Any, ...]
) -> None:
    async def main() -> Any:
        broker = RedisBroker(model := RedisModel())
        async with ActorSystem(broker=broker) as system:
            plain = aiter(system.messages(jobs))
            model.do(("XADD", broker.session.inbox.key, "*", *entry))
            await system.publish(jobs, 1)
            return await take(plain, 1)

    assert run(main()) == [1]
    assert [each.endswith("cannot be handled: skipped") for each in caplog.messages] == [True]


@pytest.mark.parametrize("which", [0, 1])
def test_no_error_ends_a_reading_task(caplog: pytest.LogCaptureFixture, which: int) -> None:
    async def main() -> Any:
        line = Line()
        async with ActorSystem(broker=RedisBroker(line)) as system:
            plain = aiter(system.messages(jobs))
            line.clients[which].receive = lambda: 1 / 0
            for number in range(3):
                await system.publish(jobs, number)
                await asyncio.sleep(1)
            return await take(plain, 3)

    assert run(main()) == [0, 1, 2]
    assert "ZeroDivisionError" in caplog.text


# ---------------------------------------------------------------- a full server


def test_a_full_server_refuses_each_way_to_send_and_can_be_drained(
    start_redis: Start, caplog: pytest.LogCaptureFixture
) -> None:
    server = start_redis()

    async def main() -> Any:
        time = VirtualTime(server)
        broker, app = RedisBroker(time), App("app", broker=RedisBroker(time))
        async with (
            ActorSystem("shop", broker=broker) as shop,
            ActorSystem("shop", broker=RedisBroker(time)) as twin,
            ActorSystem("bank", broker=RedisBroker(time)) as bank,
            app,
        ):
            here, there = (VirtualActorRegistry(s, RedisRegistryStore()) for s in (shop, twin))
            await there.ask(Cart, "ada", "tea")
            await bank.spawn(Cart, "cart")
            box = await shop.spawn(Cart, mailbox=RedisMailbox(broker, "box"))
            async with ActorSystem("old", broker=RedisBroker(time)) as old:
                old.messages(workers)
                await asyncio.gather(*(old.publish(jobs, number) for number in range(3)))
            server.do("CONFIG", "SET", "maxmemory", 1)
            far = ActorRef[str].at("redis://localhost/bank/cart")
            sends: list[Any] = [
                shop.publish(jobs, 9),
                app.topic("jobs", value_type=int).send(value=9),
                box.tell("jam"),
                box.ask("jam"),
                shop.tell(far, "jam"),
                shop.ask(far, "jam"),
                here.ask(Cart, "ada", "jam"),
                here.tell(Cart, "ada", "jam"),
            ]
            errors = await asyncio.gather(*sends, return_exceptions=True)
            assert [type(each) for each in errors] == [ServerFull] * len(sends)
            box.tell_nowait("jam")
            async with ActorSystem("new", broker=RedisBroker(time)) as new:
                grouped = aiter(new.messages(workers))
                assert await take(grouped, 3) == [0, 1, 2]
                waiting = asyncio.ensure_future(anext(grouped))
                await asyncio.sleep(30)
                assert server.do("XLEN", "effactor:topic:jobs:0") == b":0"
                waiting.cancel()
            server.do("CONFIG", "SET", "maxmemory", 0)
            return await box.ask(""), await shop.ask(far, ""), await here.ask(Cart, "ada", "")

    assert run(main()) == (1, 1, 2)
    assert ["is out of memory" in each for each in caplog.messages] == [True]  # of `tell_nowait`


def test_a_full_server_takes_outputs_and_dead_letters(start_redis: Start) -> None:
    server = start_redis()

    async def main() -> Any:
        broker = RedisBroker(VirtualTime(server))
        app, may_begin = App("app", broker=broker), asyncio.Event()
        numbers, results = app.topic("numbers", value_type=int), app.topic("jobs", value_type=int)

        @app.agent(numbers, name="divide", sink=[results], max_attempts=1)
        async def divide(stream: StreamT[int]) -> AsyncIterator[int]:
            async for number in stream:
                await may_begin.wait()
                yield 6 // number

        async with ActorSystem(broker=broker) as system, app:
            grouped = aiter(system.messages(workers))
            for number in (1, 0, 2):
                await numbers.send(value=number)
            server.do("CONFIG", "SET", "maxmemory", 1)
            may_begin.set()
            seen = await take(grouped, 2)
            (dead_letter,) = await broker.dead_letters()
            return seen, await broker.drop(dead_letter)

    assert run(main()) == ([6, 3], True)


# ---------------------------------------------------------------- batches of calls


def test_concurrent_sends_go_together_and_fail_alone(start_redis: Start) -> None:
    server, broken = start_redis(), topic("broken", int)
    server.do("SET", "effactor:topic:broken", "no hash")
    server.do("SET", "effactor:subscribers:broken", "no set")

    async def main() -> Any:
        async with ActorSystem(broker=RedisBroker(VirtualTime(server))) as system:
            plain = aiter(system.messages(jobs))
            await system.publish(jobs, 0)
            server.do("CONFIG", "RESETSTAT")
            sends = (system.publish(jobs if each % 50 else broken, each) for each in range(1, 100))
            errors = await asyncio.gather(*sends, return_exceptions=True)
            assert server.info("cmdstat_evalsha").startswith("calls=1,")
            return [each for each in errors if each is not None], await take(plain, 99)

    (error,), seen = run(main())
    assert isinstance(error, OSError)
    assert "WRONGTYPE" in str(error)
    assert seen == [each for each in range(100) if each != 50]


class Recorder:
    """Connects to a server, keeps the batches that are sent, and can lose the next reply."""

    def __init__(self, server: RedisServer) -> None:
        self.time = VirtualTime(server)
        self.batches: list[tuple[Any, ...]] = []
        self.on_loss: list[Callable[[], object]] = []

    def new_client(self) -> Any:
        client: Any = self.time.new_client()
        send, receive = client.send, client.receive

        async def record(commands: Any) -> None:
            self.batches += (each for each in commands if each[0] == "EVALSHA")
            await send(commands)

        async def lose() -> Any:
            reply = await receive()
            if self.on_loss:
                self.on_loss.pop()()
                raise ConnectionResetError("lost")
            return reply

        client.send, client.receive = record, lose
        return client


@pytest.mark.parametrize(("before", "after"), [(0, 0), (0, 1), (1, 0)])
def test_after_a_lost_reply_a_call_has_the_outcome_of_its_first_time(
    start_redis: Start, before: int, after: int
) -> None:
    server = start_redis()

    async def main() -> Any:
        session = RedisBroker(line := Recorder(server)).session
        await session.start()
        await asyncio.sleep(1)
        server.do("CONFIG", "SET", "maxmemory", before)
        line.on_loss.append(lambda: server.do("CONFIG", "SET", "maxmemory", after))
        calls = session.call(("INCR", "a"), adds=True), session.call(("INCR", "b"), once=True)
        outcomes = await asyncio.gather(*calls, return_exceptions=True)
        await session.close()
        return [type(each) if isinstance(each, Exception) else each for each in outcomes]

    assert run(main()) == [ServerFull if before else [1], [1]]
    assert server.do("GET", "a") == (b"$-1" if before else b"$1\r\n1")


def test_a_batch_that_comes_late_over_an_old_connection_does_nothing(
    redis_server: RedisServer,
) -> None:
    async def main() -> Any:
        line, prefix = Recorder(redis_server), new_prefix()
        session, add = RedisBroker(line, prefix=prefix).session, ("INCR", f"{prefix}count")
        await session.call(add, once=True)
        late = line.batches[-1]
        await session.call(add, once=True)
        old = line.time.new_client()
        await old.connect()
        await old.send([late])
        await old.receive()
        await old.close()
        counted = await session.call(add, once=True)
        await session.close()
        return counted

    assert run(main()) == [3]
