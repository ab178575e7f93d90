"""One worker process works off a backlog of jobs that do nothing, beside procrastinate and huey.

Processor time is that of the worker and of its server together. The start of the worker counts,
and the enqueuing does not. Each side gets a new process and a new database in each round. Postgres
syncs each commit, and Redis stores nothing on disk. For the rows with a delay, a proxy holds each
request to Postgres back. It has a process of its own, so its processor time is not counted.
"""

import asyncio
import gc
import multiprocessing
import time
from collections.abc import Callable, Generator, Mapping
from contextlib import contextmanager
from functools import partial
from importlib import import_module
from multiprocessing.queues import Queue
from selectors import SelectSelector
from typing import Final, NamedTuple
from urllib.parse import urlsplit

from benchmarks.commits import BACKLOG, Opener
from benchmarks.durable import MILLI, OURS, in_a_loop, in_a_process
from benchmarks.measuring import Comparison, Effort, Row, speedup
from benchmarks.on_postgres import SETTINGS, Server, support
from benchmarks.processes import redis_server

TOPIC = "queues"

DELAY: Final = 0.001  # seconds for each round trip
# How many times as fast effactor is: by processor time, and with the delay by the clock.
_BASELINES: Final = {"procrastinate": 1.5, "huey on Postgres": 1 / 3.2, "huey on Redis": 1 / 5}
_BASELINE_WITH_DELAY: Final = 6.6
_LONGEST_START: Final = 60.0  # seconds, after which we assume that the proxy has failed
_SPAWN: Final = multiprocessing.get_context("spawn")


class RedisServer(NamedTuple):
    url: str

    def processor_time(self) -> float:
        """Return the seconds that this process and the server have used."""
        with import_module("redis").from_url(self.url) as client:
            used: dict[str, float] = client.info("cpu")
        return time.process_time() + used["used_cpu_user"] + used["used_cpu_sys"]


type AnyServer = Server | RedisServer


class Side(NamedTuple):
    """A library: the *module* with its function `backlog`, and how it gets an empty store."""

    module: str
    new_server: Callable[[], AnyServer]


class Times(NamedTuple):
    """The seconds of one job."""

    processor: float
    clock: float


class Rounds(NamedTuple):
    """The seconds of one job, for each side and round."""

    processor: Comparison
    clock: Comparison


async def rows(effort: Effort) -> list[Row]:
    with (
        support("postgres_node").new_postgres(settings=SETTINGS) as node,
        redis_server() as redis_url,
        _delaying_proxy(node.url) as proxy_url,
    ):

        def near() -> Server:
            return Server(node.new_database(), node.process.pid)

        def distant() -> Server:
            database = urlsplit(near().url).path
            return Server(urlsplit(proxy_url)._replace(path=database).geturl(), node.process.pid)

        direct = _rounds(
            effort,
            {
                OURS: Side("commits", near),
                "procrastinate": Side("with_procrastinate", near),
                "huey on Postgres": Side("with_huey", near),
                "huey on Redis": Side("with_huey", partial(RedisServer, redis_url)),
            },
        )
        delayed = _rounds(
            effort,
            {
                OURS: Side("commits", distant),
                "procrastinate": Side("with_procrastinate", distant),
            },
        )
    made = _rows_of_sides("a job", direct)
    for peer, baseline in _BASELINES.items():
        made.append(
            speedup(TOPIC, f"{peer}: a job, by CPU", direct.processor, OURS, peer, baseline)
        )
    what = f"a job with {DELAY * MILLI:g} ms of delay"
    made += _rows_of_sides(what, delayed)
    what = f"procrastinate: {what}, by the clock"
    made.append(speedup(TOPIC, what, delayed.clock, OURS, "procrastinate", _BASELINE_WITH_DELAY))
    return made


def _rows_of_sides(what: str, rounds: Rounds) -> list[Row]:
    made: list[Row] = []
    for name, seconds in rounds.processor.medians().items():
        detail = f"of CPU; {1 / rounds.clock.seconds(name):,.0f} jobs/s by the clock"
        made.append(Row(TOPIC, f"{name}: {what}", seconds * MILLI, "ms", detail))
    return made


def _rounds(effort: Effort, sides: Mapping[str, Side]) -> Rounds:
    jobs = effort.size(BACKLOG, tiny=2)
    processor = Comparison({name: [] for name in sides}, {})
    clock = Comparison({name: [] for name in sides}, {})
    for _ in range(effort.times(3)):
        for name, side in sides.items():
            times: Times = in_a_process(in_a_loop, _work_off, side.module, side.new_server(), jobs)
            processor.samples[name].append(times.processor)
            clock.samples[name].append(times.clock)
    return Rounds(processor, clock)


async def _work_off(module: str, server: AnyServer, jobs: int) -> Times:
    backlog: Opener = import_module(f"benchmarks.{module}").backlog
    async with backlog(server.url, jobs) as work:
        await work.prepare()
        gc.collect()
        before = server.processor_time()
        began = time.perf_counter()
        await work.run()
        duration = time.perf_counter() - began
        return Times((server.processor_time() - before) / jobs, duration / jobs)


# ---------------------------------------------------------------- a distant database


@contextmanager
def _delaying_proxy(url: str) -> Generator[str]:
    """Start the proxy's process, and yield the URL that leads through it to the server of *url*."""
    proxy_urls: Queue[str] = _SPAWN.Queue()
    process = _SPAWN.Process(target=_serve_as_proxy, args=(url, proxy_urls))
    process.start()
    try:
        yield proxy_urls.get(timeout=_LONGEST_START)
    finally:
        process.kill()
        process.join()


def _serve_as_proxy(url: str, proxy_urls: Queue[str]) -> None:
    async def serve() -> None:
        async with support("faulty_network").FaultyNetwork(url, delay=DELAY).open() as proxy_url:
            proxy_urls.put(proxy_url)
            await asyncio.Event().wait()

    # The usual selector, epoll, rounds each wait up to whole milliseconds.
    asyncio.SelectorEventLoop(SelectSelector()).run_until_complete(serve())
