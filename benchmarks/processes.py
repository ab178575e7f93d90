"""Several processes over Redis: against bare redis-py, and asks of an actor in another process.

It needs `redis-server`, which it starts on a free port of the loopback interface.
"""

from __future__ import annotations

import asyncio
import shutil
import socket
import subprocess
import sys
import time
from collections.abc import Generator
from contextlib import contextmanager
from functools import partial
from statistics import median
from typing import Any

from typing_extensions import override

from benchmarks.actors import Get
from benchmarks.measuring import Case, Effort, Row, compare, overhead
from effactor import Actor, ActorRef, ActorSystem
from effactor.interpreters import RedisBroker, RedisMailbox
from effactor.topics import Subscription, topic

TOPIC = "processes"

AT_ONCE = 100

numbers = topic("numbers", Get)
stored = topic("stored", Get)  # for a group that has no member now


class Server(Actor[int]):
    """Replies to numbers."""

    @override
    def on_receive(self, message: int) -> int:
        return message


class Counting(Actor[int]):
    """Says when it has handled some messages."""

    def __init__(self) -> None:
        self.left = 0
        self.done = asyncio.Event()

    @override
    def on_receive(self, message: int) -> None:
        self.left -= 1
        if not self.left:
            self.done.set()


async def rows(effort: Effort) -> list[Row]:
    """Measure, if there is a redis-server."""
    if shutil.which("redis-server") is None:
        return []
    with redis_server() as url:
        made = await between_processes(effort, url)
        for burst in (1, AT_ONCE):
            made += await against_bare(effort, url, burst)
        return made


async def against_bare(effort: Effort, url: str, burst: int) -> list[Row]:
    """Compare publishing, and a mailbox, with redis-py that does the same."""
    import redis.asyncio

    rounds = effort.times(2000 if burst > 1 else 300) // burst
    bare: Any = redis.asyncio.Redis.from_url(url)  # pyright: ignore[reportUnknownMemberType]
    message = b"x" * 20

    async def subscribe_bare(last: str, count: int) -> None:
        reader: Any = redis.asyncio.Redis.from_url(url)  # pyright: ignore[reportUnknownMemberType]
        while count:
            found = await reader.xread({"bare": last}, count=500, block=1000)
            last = found[0][1][-1][0]
            count = count - len(found[0][1])
        await reader.aclose()

    async def send_bare(stream: str, *, calls: bool) -> None:
        if calls:
            await asyncio.gather(*(bare.xadd(stream, {"m": message}) for _ in range(burst)))
            return
        pipeline: Any = bare.pipeline(transaction=False)
        for _ in range(burst):
            pipeline.xadd(stream, {"m": message})
        await pipeline.execute()

    async def publish_bare(*, calls: bool = False) -> None:
        last: Any = await bare.xadd("bare", {"m": message})
        subscriber = asyncio.create_task(subscribe_bare(last, rounds * burst))
        for _ in range(rounds):
            await send_bare("bare", calls=calls)
        await subscriber
        await bare.delete("bare")

    async def store_bare() -> None:
        for _ in range(rounds):
            await send_bare("stored", calls=False)

    async def mailbox_bare(*, calls: bool = False) -> None:
        for _ in range(rounds):
            await send_bare(f"box-{burst}", calls=calls)
            taken = await bare.xreadgroup("all", "one", {f"box-{burst}": ">"}, count=burst)
            ids = [number for number, _ in taken[0][1]]
            pipeline = bare.pipeline()
            pipeline.xack(f"box-{burst}", "all", *ids)
            pipeline.xdel(f"box-{burst}", *ids)
            await pipeline.execute()

    await bare.xgroup_create(f"box-{burst}", "all", mkstream=True)
    async with ActorSystem("gone", broker=RedisBroker(url)) as system:
        system.messages(Subscription(stored, group="later"))
        await system.publish(stored, Get(1))
    async with ActorSystem("bench", broker=RedisBroker(url)) as system:
        heard = system.messages(numbers, capacity=1_000_000)
        counting = Counting()
        told = await system.spawn(lambda: counting, mailbox=RedisMailbox(url, f"told-{burst}"))

        async def publish() -> None:
            for _ in range(rounds):
                await asyncio.gather(*(system.publish(numbers, Get(1)) for _ in range(burst)))

        async def store() -> None:
            for _ in range(rounds):
                await asyncio.gather(*(system.publish(stored, Get(1)) for _ in range(burst)))

        async def mailbox() -> None:
            for _ in range(rounds):
                counting.left += burst
                counting.done.clear()
                await asyncio.gather(*(told.tell(1) for _ in range(burst)))
                await counting.done.wait()

        operations = rounds * burst
        cases = [
            Case("publish bare", operations, publish_bare),
            Case("publish", operations, publish),
            Case("mailbox bare", operations, mailbox_bare),
            Case("mailbox", operations, mailbox),
        ]
        if burst > 1:
            calls = partial(publish_bare, calls=True), partial(mailbox_bare, calls=True)
            cases += [
                Case("store bare", operations, store_bare),
                Case("store", operations, store),
                Case("publish calls", operations, calls[0]),
                Case("mailbox calls", operations, calls[1]),
            ]
        measured = await compare(effort, *cases)
        await heard.aclose()
    await bare.aclose()
    against: dict[str, tuple[str, float | None]] = {"bare": ("one at a time", 1.5)}
    if burst > 1:
        against = {
            "calls": (f"{burst} at once", 1.5),
            "bare": (f"{burst} at once, against a pipeline", None),  # with receiving them
        }
    made = [
        overhead(TOPIC, f"{what}, {how}", measured, name, f"{name} {other}", target)
        for name, what in (("publish", "publish a message"), ("mailbox", "a message in a mailbox"))
        for other, (how, target) in against.items()
    ]
    if burst > 1:
        what = f"send a message, {burst} at once, against a pipeline"
        made.append(overhead(TOPIC, what, measured, "store", "store bare", 1.5))
    return made


async def between_processes(effort: Effort, url: str) -> list[Row]:
    """Ask an actor in another process, one ask after the other, and many at once."""
    import redis.asyncio

    child = subprocess.Popen(  # noqa: ASYNC220 - our own file, before anything is measured
        [sys.executable, "-m", "benchmarks.processes", url],
        stdout=subprocess.PIPE,
        encoding="utf-8",
    )
    try:
        assert child.stdout is not None
        child.stdout.readline()
        async with ActorSystem("asker", broker=RedisBroker(url)) as system:
            address = ActorRef[int].at(f"{url}/bench-server/double")
            rates: list[float] = []
            waits: list[float] = []
            bare_waits: list[float] = []
            bare: Any = redis.asyncio.Redis.from_url(url)  # pyright: ignore[reportUnknownMemberType]
            last = b"0"
            for _ in range(effort.repetitions):
                for number in range(effort.times(1000)):
                    began = time.perf_counter()
                    await system.ask(address, number)
                    waits.append(time.perf_counter() - began)
                for number in range(effort.times(1000)):
                    began = time.perf_counter()
                    await bare.xadd("requests", {"m": number})
                    last = (await bare.xread({"replies": last}, block=1000))[0][1][0][0]
                    bare_waits.append(time.perf_counter() - began)
                began = time.perf_counter()
                asks = effort.times(5000) // AT_ONCE

                async def ask_some(times: int = asks) -> None:
                    for number in range(times):
                        await system.ask(address, number)

                await asyncio.gather(*(ask_some() for _ in range(AT_ONCE)))
                rates.append(asks * AT_ONCE / (time.perf_counter() - began))
            await bare.aclose()
    finally:
        child.kill()
        child.communicate()
    wait = median(waits) * 1000
    bare_wait = median(bare_waits) * 1000
    rate = median(rates)
    detail = "wall-clock time, two processes and the server"
    return [
        Row(TOPIC, "ask another process, median", wait, "ms", detail, 1.0, at_least=False),
        Row(
            *(TOPIC, "ask another process, against redis-py", wait / bare_wait, "x as long"),
            f"{wait:.2f} ms against {bare_wait:.2f} ms over two streams",
            1.5,
            at_least=False,
        ),
        Row(TOPIC, f"ask another process, {AT_ONCE} at once", rate, "a second", detail, 3000),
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


async def serve(url: str) -> None:
    """Reply until the process is killed, with an actor and with redis-py."""
    import redis.asyncio

    async with ActorSystem("bench-server", broker=RedisBroker(url)) as system:
        await system.spawn(Server, "double")
        print("ready", flush=True)
        bare: Any = redis.asyncio.Redis.from_url(url)  # pyright: ignore[reportUnknownMemberType]
        last = b"0"
        while True:
            for _, entries in await bare.xread({"requests": last}, block=1000):
                last, fields = entries[0]
                await bare.xadd("replies", fields)


if __name__ == "__main__":
    asyncio.run(serve(sys.argv[1]))
