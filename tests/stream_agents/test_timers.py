"""Timers on the leader, and `app.crontab`."""

import asyncio
import signal
import subprocess
import sys
import time
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta
from importlib import import_module
from itertools import pairwise
from pathlib import Path
from typing import Any
from uuid import uuid4
from zoneinfo import ZoneInfo

import pytest
from kafka_node import KafkaAddress
from worlds import World, in_one_world

from effactor.brokers import MemoryBroker
from effactor.interpreters import simulate
from effactor.programs import free_cron
from effactor.stream_agents import App


@in_one_world
@pytest.mark.parametrize("interval", [1, 100])
async def test_only_the_leader_calls_until_it_stops(world: World, interval: int) -> None:
    memory = MemoryBroker()
    calls: list[int] = []
    tasks: list[int] = []

    def worker(number: int) -> App:
        app = App("bank", broker=memory)

        @app.timer(interval, on_leader=True)
        async def tick() -> None:
            calls.append(number)

        @app.task(on_leader=True)
        async def once() -> None:
            tasks.append(number)

        return app

    workers = {number: worker(number) for number in range(3)}
    await asyncio.gather(*[app.start() for app in workers.values()])
    while workers:
        await asyncio.sleep(1.5 * interval)
        calls.clear()
        await asyncio.sleep(5 * interval)
        assert calls == [calls[0]] * 5
        await workers.pop(calls[0]).stop()
        await asyncio.sleep(0.5 * interval)
    assert len(tasks) == 1


async def test_the_calls_of_a_leader_do_not_overlap(world: World) -> None:
    app, marks = App("bank"), list[str]()

    @app.timer(1, on_leader=True)
    async def slow() -> None:
        marks.append("(")
        await asyncio.sleep(2.5)
        marks.append(")")

    async with app:
        await asyncio.sleep(9.9)
    assert "".join(marks) == "()()()"


@pytest.mark.search
@pytest.mark.parametrize("on_leader", [False, True])
def test_a_crontab_follows_the_clock_of_its_time_zone(*, on_leader: bool) -> None:
    calls: list[datetime] = []

    async def scenario() -> None:
        app = App("bank", lease=3600)

        @app.crontab("30 6 * * *", timezone="Asia/Tokyo", on_leader=on_leader)
        async def report() -> None:
            calls.append(app._connected().system.now().astimezone(ZoneInfo("Asia/Tokyo")))

        async with app:
            await asyncio.sleep(2 * 86400)

    assert simulate(scenario).ok
    assert [f"{each:%H:%M:%S}" for each in calls] == ["06:30:00"] * 2
    assert [b - a for a, b in pairwise(calls)] == [timedelta(days=1)]


@pytest.mark.parametrize(
    ("expression", "timezone", "text"),
    [
        (5, "UTC", "expression must be a string"),
        ("* * * * *", None, "timezone must be"),
        ("* * * * *", "Europe", "timezone must be"),
        ("61 * * * *", "UTC", r"expression must be .* got '61 \* \* \* \*': bad minute"),
        ("* * */20 * 1L", "UTC", "with a time to come"),
        ("* * * * *", "Mars/Base", "timezone must be .* got 'Mars/Base'"),
    ],
)
def test_a_wrong_crontab_is_refused_at_once(expression: Any, timezone: Any, text: str) -> None:
    are_texts = isinstance(expression, str) and isinstance(timezone, str)
    with pytest.raises(ValueError if are_texts else TypeError, match=text):
        App("bank").crontab(expression, timezone=timezone)


@pytest.mark.thorough
@pytest.mark.parametrize("zone_of", [str, ZoneInfo, import_module("pytz").timezone])
@pytest.mark.parametrize(
    ("start", "due"),
    [
        ("10-28 23:00", ["10-29 00:30", "10-30 01:30"]),  # the clocks go back at 01:00 UTC
        ("10-29 01:10", ["10-30 01:30"]),
        ("03-25 23:00", ["03-26 01:00", "03-27 00:30"]),  # there is no 02:30
    ],
)
def test_a_crontab_and_free_cron_fire_once_a_day_when_the_clocks_change(
    zone_of: Any, start: str, due: list[str]
) -> None:
    app = App("billing")
    zone = zone_of("Europe/Berlin")
    since = datetime.fromisoformat(f"2000-{start}Z")
    calls: list[datetime] = []

    @app.crontab("30 2 * * *", timezone=zone)
    async def bill() -> None:
        calls.append(app._connected().system.now())
        await asyncio.sleep(10)

    async def scenario() -> None:
        await asyncio.sleep((since - datetime(2000, 1, 1, tzinfo=UTC)).total_seconds())
        async with app:
            await asyncio.sleep(28 * 3600)

    assert simulate(scenario, jitter=0).ok
    assert [f"{each:%m-%d %H:%M}" for each in calls] == due
    assert simulate(free_cron("30 2 * * *", timezone=zone, after=since)).value == calls[0]


@pytest.mark.parametrize("has_agent", [False, True])
async def test_a_worker_without_agents_says_so(
    has_agent: bool, caplog: pytest.LogCaptureFixture
) -> None:
    async def mail(orders: Any) -> None:
        async for _ in orders:
            pass

    app = App("shop")
    if has_agent:
        app.agent(name="mail")(mail)
    is_running = asyncio.Event()
    serving = asyncio.create_task(app.serve(lambda _: is_running.set()))
    await is_running.wait()
    await app.stop()
    await serving
    assert ("has no agents" in caplog.text) is not has_agent


WORKER = """
import asyncio, sys
from effactor import brokers, stream_agents

address, name, path, number = sys.argv[1:]
broker = brokers.KafkaBroker(address, session_timeout=3)
app = stream_agents.App(name, broker=broker, lease=3)

@app.timer(0.1, on_leader=True)
async def tick():
    with open(path, "a") as file:
        file.write(number)

asyncio.run(app.serve(lambda _: None))
"""


@pytest.mark.process
def test_another_worker_takes_over_from_a_leader_that_pauses_or_is_killed(
    kafka_server: KafkaAddress, tmp_path: Path
) -> None:
    path, name = tmp_path / "calls", f"app-{uuid4().hex}"

    def leader(but: int | None = None) -> int:
        """Wait until one worker has made 10 calls in a row."""
        path.write_text("")
        while (last := path.read_text()[-10:]) not in [f"{n}" * 10 for n in (0, 1) if n != but]:
            time.sleep(0.05)
        return int(last[0])

    with ExitStack() as stack:
        command = [sys.executable, "-c", WORKER, kafka_server.address, name, str(path)]
        workers = [stack.enter_context(subprocess.Popen([*command, str(n)])) for n in range(2)]
        for worker in workers:
            stack.callback(worker.kill)
        paused = leader()
        workers[paused].send_signal(signal.SIGSTOP)
        leader(but=paused)
        workers[paused].send_signal(signal.SIGCONT)
        killed = leader()  # which never returns if both continue
        workers[killed].kill()
        leader(but=killed)
