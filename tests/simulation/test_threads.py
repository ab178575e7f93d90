"""Calls in thread pools: what a function sees, when it begins and ends, and what is refused."""

import asyncio
import contextlib
import os
import threading
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import suppress
from contextvars import ContextVar
from typing import Any

import anyio
import anyio.to_thread
import pytest

from effactor import Actor
from effactor.errors import Deadlock, EscapedEffect
from effactor.interpreters import Simulation, explore, replay, simulate
from effactor_interpreters.simulation.sandbox.threads import handover

type InThread = Callable[[Callable[[], Any]], Awaitable[Any]]

USER: ContextVar[str] = ContextVar("user", default="nobody")


async def in_own_pool(function: Callable[[], Any]) -> Any:
    with ThreadPoolExecutor(2) as pool:
        return await asyncio.get_running_loop().run_in_executor(pool, function)


each_way = pytest.mark.parametrize(
    "call", [asyncio.to_thread, in_own_pool, anyio.to_thread.run_sync]
)


def passes(scenario: Any, schedules: int = 20) -> None:
    verdict = explore(scenario, schedules)
    assert verdict.ok, verdict


@each_way
def test_a_function_sees_what_it_sees_in_a_real_thread(call: InThread) -> None:
    async def scenario() -> None:
        USER.set("ann")
        assert await call(USER.get) == ("nobody" if call is in_own_pool else "ann")
        assert await call(threading.get_ident) != threading.get_ident()
        assert await call(time.time) == time.time()
        with pytest.raises(RuntimeError, match="no running event loop"):
            await call(asyncio.get_running_loop)

    before = threading.enumerate()
    passes(scenario)
    assert set(threading.enumerate()) <= set(before)


@pytest.mark.search
@each_way
def test_the_start_and_the_end_of_a_call_are_choices(call: InThread) -> None:
    seen: set[str] = set()

    async def scenario() -> None:
        log: list[str] = []

        async def work(name: str) -> None:
            await call(lambda: log.append(name))
            log.append(name.upper())

        await asyncio.gather(work("a"), work("b"))
        seen.add("".join(log))

    passes(scenario, 100)
    assert seen == {"aAbB", "abAB", "abBA", "bBaA", "baBA", "baAB"}


@pytest.mark.search
def test_a_name_lookup_is_not_shown_as_a_thread() -> None:
    async def scenario() -> None:
        async with await asyncio.start_server(print, "example.com", 80):
            await asyncio.open_connection("example.org", 80)

    report = str(explore(scenario))
    assert report.count("the name lookup of the test ended") == 2
    assert "the thread" not in report


@pytest.mark.search
def test_a_race_over_a_thread_is_shown_and_replayed() -> None:
    async def scenario() -> None:
        log: list[str] = []
        await asyncio.gather(asyncio.to_thread(log.append, "a"), asyncio.to_thread(log.append, "b"))
        assert log == ["a", "b"]

    failure = explore(scenario).failure
    assert failure is not None
    assert "the thread of" in str(failure)
    assert isinstance(replay(scenario, failure.token).error, AssertionError)


@each_way
def test_a_sleep_delays_what_the_function_sends_and_not_the_loop(call: InThread) -> None:
    async def scenario() -> list[tuple[str, float]]:
        loop = asyncio.get_running_loop()
        log: list[tuple[str, float]] = []

        def note(what: str) -> None:
            log.append((what, loop.time()))

        def work() -> float:
            time.sleep(20)
            loop.call_soon_threadsafe(note, "half")
            time.sleep(20)
            return time.monotonic()

        loop.call_later(10, note, "timer")
        assert await call(work) == 40
        note("end")
        return log

    assert simulate(scenario).value == [("timer", 10), ("half", 20), ("end", 40)]


@pytest.mark.search
def test_a_call_that_is_cancelled_before_it_began_never_runs() -> None:
    seen: set[tuple[bool, bool]] = set()

    async def scenario() -> None:
        ran = threading.Event()
        future = asyncio.get_running_loop().run_in_executor(None, ran.set)
        await asyncio.sleep(0)
        has_begun = ran.is_set()
        future.cancel()
        await asyncio.sleep(10)
        seen.add((has_begun, ran.is_set()))

    passes(scenario)
    assert {(False, False), (True, True)} <= seen


@pytest.mark.thorough
def test_six_calls_that_wait_for_a_seventh_hang_only_in_a_default_executor_of_that_size() -> None:
    async def scenario() -> None:
        event = threading.Event()
        waits = [asyncio.to_thread(event.wait) for _ in range(6)]
        await asyncio.gather(*waits, asyncio.to_thread(event.set))

    async def with_six_threads() -> None:
        asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(6))
        await scenario()

    assert explore(scenario, 1).ok
    failure = explore(with_six_threads, 1).failure
    assert failure is not None
    assert isinstance(failure.error, Deadlock)


def test_a_pool_keeps_its_size_its_order_and_its_initializer() -> None:
    async def scenario() -> None:
        loop, local = asyncio.get_running_loop(), threading.local()
        loop.set_default_executor(ThreadPoolExecutor(1, "db", setattr, (local, "log", list[int]())))

        def work(number: int) -> list[int]:
            time.sleep(10)
            local.log.append(number)
            return list(local.log)

        logs = await asyncio.gather(*(loop.run_in_executor(None, work, n) for n in range(3)))
        assert logs == [[0], [0, 1], [0, 1, 2]]
        assert loop.time() >= 30

    passes(scenario)


@pytest.mark.parametrize("cancel", [False, True])
def test_shutdown_waits_for_the_calls_or_cancels_them(*, cancel: bool) -> None:
    async def scenario() -> None:
        pool = ThreadPoolExecutor(1)
        futures = [pool.submit(time.sleep, 1) for _ in range(2)]
        pool.shutdown(cancel_futures=cancel)
        assert [(each.done(), each.cancelled()) for each in futures] == [(True, cancel)] * 2
        assert time.monotonic() == (0 if cancel else 2)
        with pytest.raises(RuntimeError, match="after shutdown"):
            pool.submit(int)

    passes(scenario)


def test_anyio_uses_no_worker_from_outside_of_the_run_and_reuses_its_own() -> None:
    async def scenario() -> list[int]:
        return [await anyio.to_thread.run_sync(threading.get_ident) for _ in range(2)]

    for _ in range(2):
        anyio.run(scenario)  # which leaves an idle worker
        first, second = simulate(scenario).value
        assert first == second


def test_anyio_keeps_its_limiter_and_its_cancellation() -> None:
    async def scenario() -> tuple[float, ...]:
        limiter = anyio.CapacityLimiter(2)
        await asyncio.gather(
            *(anyio.to_thread.run_sync(time.sleep, 10, limiter=limiter) for _ in range(3))
        )
        times = [time.monotonic()]
        for abandon in (False, True):
            with anyio.move_on_after(1):
                await anyio.to_thread.run_sync(time.sleep, 10, abandon_on_cancel=abandon)
            times.append(time.monotonic())
        return tuple(times)

    assert simulate(scenario).value == pytest.approx((20, 30, 31), abs=0.5)


@pytest.mark.search
def test_a_thread_tells_an_actor() -> None:
    class Log(Actor[str]):
        last = ""

        def on_receive(self, message: str) -> None:
            self.last = message

    async def scenario(sim: Simulation) -> None:
        log = sim.spawn(Log)
        await asyncio.to_thread(log.tell_threadsafe, "tea")
        await asyncio.sleep(10)
        assert sim.actor(log).last == "tea"

    passes(scenario)


def test_a_thread_asks_an_actor() -> None:
    class Echo(Actor[str]):
        def on_receive(self, message: str) -> str:
            return message

    async def scenario(sim: Simulation) -> None:
        echo = sim.spawn(Echo)
        assert await asyncio.to_thread(lambda: echo.ask_threadsafe("tea").result()) == "tea"

    passes(scenario, 5)


def is_refused(scenario: Any) -> None:
    error = simulate(scenario).error
    assert isinstance(error, EscapedEffect), error
    assert "cannot be simulated" in str(error)
    assert error.site.startswith("test_threads.py:")


def test_a_second_loop_in_a_thread_cannot_be_simulated() -> None:
    async def scenario() -> None:
        with contextlib.suppress(EscapedEffect):
            await anyio.to_thread.run_sync(lambda: asyncio.run(asyncio.sleep(0)))

    is_refused(scenario)


@pytest.mark.search
@pytest.mark.parametrize("is_swallowed", [False, True])
def test_a_wait_in_c_does_not_hang(monkeypatch: pytest.MonkeyPatch, *, is_swallowed: bool) -> None:
    monkeypatch.setattr(handover, "THREAD_TIMEOUT", 0.2)
    reading, writing = os.pipe()

    async def scenario() -> None:
        if is_swallowed:
            with suppress(BaseException):
                ThreadPoolExecutor().submit(lambda: os.read(reading, 1)).result()
        else:
            await asyncio.to_thread(lambda: os.read(reading, 1))

    before = set(threading.enumerate())
    is_refused(scenario)
    (lost,) = set(threading.enumerate()) - before
    os.close(writing)
    lost.join()
    os.close(reading)


@pytest.mark.thorough
def test_a_process_pool_is_refused() -> None:
    with ProcessPoolExecutor(1) as pool:

        async def scenario() -> None:
            await asyncio.get_running_loop().run_in_executor(pool, int)

        assert "ProcessPoolExecutor.submit at test_threads.py" in str(simulate(scenario).error)
