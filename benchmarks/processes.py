"""A tell and an ask through a `RedisMailbox`, against the same written by hand with redis-py.

Sender and receiver are in this process, so its processor time counts both. By hand, a worker also
takes one entry at a time and deletes it after its work. It has no limit, claims or dead letters.

It needs `redis-server`, which it starts on a free port of the loopback interface.
"""

import asyncio
import json
import socket
import subprocess
import time
from collections.abc import Generator
from contextlib import contextmanager
from dataclasses import asdict, dataclass
from typing import Any

import redis.asyncio

from benchmarks.measuring import Case, Effort, Row, compare, overhead, speedup
from effactor import Actor, ActorRef, ActorSystem, Message, handler
from effactor.redis import RedisMailbox

TOPIC = "processes"

CONCURRENCY = 32  # the most that a Redis mailbox uses


@dataclass(frozen=True)
class Double(Message[int]):
    """The message of both sides."""

    number: int


class Countdown:
    """Says when some messages have been handled."""

    def __init__(self) -> None:
        self._left = 0
        self.done = asyncio.Event()

    def expect(self, count: int) -> None:
        """Begin to count."""
        self._left = count
        self.done.clear()

    def handle(self, message: Double) -> int:
        """Do the work for a message."""
        self._left -= 1
        if not self._left:
            self.done.set()
        return 2 * message.number


class Doubler(Actor[Double]):
    """The worker with effactor."""

    def __init__(self, countdown: Countdown) -> None:
        self.countdown = countdown

    @handler
    def double(self, message: Double) -> int:
        """Reply."""
        return self.countdown.handle(message)


class WaitingDoubler(Actor[Double]):
    """A worker whose handler waits, as for a database."""

    def __init__(self, seconds: float) -> None:
        self.seconds = seconds

    @handler
    async def double(self, message: Double) -> int:
        """Reply after the wait."""
        await asyncio.sleep(self.seconds)
        return 2 * message.number


async def with_concurrency(effort: Effort, url: str, wait: float) -> Row:
    """Compare the wall-clock time of many asks at once, with and without `concurrency=`."""
    count = effort.size(100, tiny=2)

    def case(name: str, ref: ActorRef[Any]) -> Case:
        async def ask_all() -> None:
            await asyncio.gather(*(ref.ask(Double(number)) for number in range(count)))

        return Case(name, count, ask_all)

    async with ActorSystem("web") as web, ActorSystem("shop") as shop:
        cases: list[Case] = []
        for name, concurrency in {"concurrent": CONCURRENCY, "serial": 1}.items():
            mailbox = RedisMailbox(url, name)
            await shop.spawn(lambda: WaitingDoubler(wait), mailbox=mailbox, concurrency=concurrency)
            cases.append(case(name, mailbox.ref(web)))
        measured = await compare(effort, *cases, clock=time.perf_counter)
    what = f"concurrency={CONCURRENCY} on Redis, if the handler waits {wait * 1000:g} ms"
    return speedup(TOPIC, what, measured, "concurrent", "serial")


async def work_by_hand(client: Any, countdown: Countdown) -> None:
    """Handle the entries of the stream "by-hand", until the task is cancelled."""
    while True:
        found = await client.xreadgroup("all", "one", {"by-hand": ">"}, count=1, block=1000)
        for _stream, [(position, fields)] in found:
            result = countdown.handle(Double(**json.loads(fields[b"data"])))
            pipeline = client.pipeline(transaction=False)
            if b"reply_to" in fields:
                pipeline.rpush(fields[b"reply_to"], json.dumps(result))
                pipeline.expire(fields[b"reply_to"], 300)
            pipeline.xack("by-hand", "all", position)
            pipeline.xdel("by-hand", position)
            await pipeline.execute()


async def rows(effort: Effort) -> list[Row]:
    with redis_server() as url:
        client: Any = redis.asyncio.Redis.from_url(url)  # pyright: ignore[reportUnknownMemberType]
        await client.xgroup_create("by-hand", "all", mkstream=True)
        countdown = Countdown()
        worker = asyncio.create_task(work_by_hand(client, countdown))
        async with ActorSystem("web") as web, ActorSystem("shop") as shop:
            mailbox = RedisMailbox(url, "doubler")
            await shop.spawn(lambda: Doubler(countdown), mailbox=mailbox)
            made = await measure(effort, mailbox.ref(web), client, countdown)
        worker.cancel()
        await asyncio.wait([worker])
        await client.aclose()
        made += [await with_concurrency(effort, url, wait) for wait in (0, 0.005)]
    return made


async def measure(
    effort: Effort, ref: ActorRef[Any], client: Any, countdown: Countdown
) -> list[Row]:
    """Send messages one after the other, and wait until all are handled."""
    count = effort.times(500)

    async def tell() -> None:
        countdown.expect(count)
        for number in range(count):
            await ref.tell(Double(number))
        await countdown.done.wait()

    async def tell_by_hand() -> None:
        countdown.expect(count)
        for number in range(count):
            await client.xadd("by-hand", {"data": json.dumps(asdict(Double(number)))})
        await countdown.done.wait()

    async def ask() -> None:
        for number in range(count):
            assert await ref.ask(Double(number)) == 2 * number

    async def ask_by_hand() -> None:
        for number in range(count):
            reply_to = f"reply:{number}"
            data = json.dumps(asdict(Double(number)))
            await client.xadd("by-hand", {"data": data, "reply_to": reply_to})
            _key, reply = await client.blpop([reply_to], timeout=3)
            assert json.loads(reply) == 2 * number

    measured = await compare(
        effort,
        Case("tell", count, tell),
        Case("tell by hand", count, tell_by_hand),
        Case("ask", count, ask),
        Case("ask by hand", count, ask_by_hand),
    )
    return [
        overhead(TOPIC, "a tell through a Redis mailbox", measured, "tell", "tell by hand", 0.8),
        overhead(TOPIC, "an ask through a Redis mailbox", measured, "ask", "ask by hand", 0.8),
    ]


@contextmanager
def redis_server() -> Generator[str]:
    """Run a server of its own; yield its URL."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    options = f"--port {port} --bind 127.0.0.1 --save '' --appendonly no".split()
    server = subprocess.Popen(
        ["redis-server", *(each.strip("'") for each in options)],  # noqa: S607 - wherever it is
        stdout=subprocess.PIPE,
        encoding="utf-8",
    )
    assert server.stdout is not None
    while "Ready to accept" not in server.stdout.readline():
        pass
    try:
        yield f"redis://127.0.0.1:{port}"
    finally:
        server.kill()
        server.communicate()
