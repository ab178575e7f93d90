"""`threading.Thread` is a thread of the simulation, and so is a plain `def` test."""

import asyncio
import sqlite3
import threading
import time
from collections.abc import Callable
from contextlib import closing
from contextvars import ContextVar
from functools import partial
from typing import Never

import pytest

from effactor import Actor
from effactor.errors import Deadlock, EscapedEffect
from effactor.interpreters import Simulation, explore, replay, simulate
from effactor_interpreters.simulation.sandbox.threads import handover


def started(*functions: Callable[[], object]) -> list[threading.Thread]:
    threads = [threading.Thread(target=function) for function in functions]
    for thread in threads:
        thread.start()
    return threads


@pytest.mark.thorough
def test_the_order_of_two_threads_is_a_choice_that_replays() -> None:
    def scenario() -> None:
        log: list[str] = []

        def first() -> None:
            log.append("first")

        def second() -> None:
            log.append("second")

        for thread in started(first, second):
            thread.join()
        assert log == ["first", "second"]

    failure = explore(scenario).failure
    assert failure is not None
    (deviation,) = failure.deviations
    assert deviation.startswith("the test reached the end of Thread.start at ")
    assert deviation.endswith(" before the thread first#1 began")
    assert isinstance(replay(scenario, failure.token).error, AssertionError)


class Meter(Actor[Never]):
    """Starts a thread, and only then sets the attribute that the thread reads."""

    def __init__(self, start: Callable[[Callable[[], None]], threading.Thread]) -> None:
        self.reading: str | None = None
        self.thread = start(self.measure)
        self.unit = "ms"

    def measure(self) -> None:
        self.reading = getattr(self, "unit", "no unit")


def directly(work: Callable[[], None]) -> threading.Thread:
    return started(work)[0]


def after_a_lock(work: Callable[[], None]) -> threading.Thread:
    lock = threading.Lock()

    def locked() -> None:
        with lock:
            work()

    return directly(locked)


def by_another_thread(work: Callable[[], None]) -> threading.Thread:
    return directly(lambda: directly(work).join())


def reading_of(meter: Meter) -> str | None:
    meter.thread.join()
    return meter.reading


@pytest.mark.parametrize("start", [directly, after_a_lock, by_another_thread])
@pytest.mark.parametrize("starter", ["thread", "task", "actor"])
def test_a_thread_runs_before_or_after_start_returns(
    starter: str, start: Callable[[Callable[[], None]], threading.Thread]
) -> None:
    readings: set[str | None] = set()

    async def scenario(sim: Simulation) -> None:
        if starter == "thread":
            meter = await asyncio.to_thread(Meter, start)
        elif starter == "task":
            meter = Meter(start)
        else:
            meter = sim.actor(await sim.system.spawn(partial(Meter, start)))
        readings.add(reading_of(meter))

    verdict = explore(scenario, strategy="deviations", schedules=60)
    assert verdict.ok, verdict
    assert readings == {"no unit", "ms"}
    assert reading_of(Meter(start)) in readings  # with real threads


@pytest.mark.parametrize("is_on_loop", [False, True])
def test_by_default_a_new_thread_runs_first_as_a_real_one_usually_does(*, is_on_loop: bool) -> None:
    def plain() -> str | None:
        return reading_of(Meter(directly))

    async def on_loop() -> str | None:
        return plain()

    assert simulate(on_loop if is_on_loop else plain).value == "no unit"
    assert any(plain() == "no unit" for _ in range(1000))


def test_no_other_task_runs_and_no_time_passes_while_a_task_starts_a_thread() -> None:
    async def scenario() -> None:
        other = asyncio.create_task(asyncio.sleep(0))
        began = time.monotonic()
        started(partial(time.sleep, 0.001))
        assert time.monotonic() == began
        assert not other.done()
        await other

    verdict = explore(scenario, schedules=20)
    assert verdict.ok, verdict


def test_a_thread_has_its_identity_and_is_joined_on_virtual_time() -> None:
    seen: list[object] = []

    def work() -> None:
        seen.extend([threading.current_thread(), threading.get_ident(), threading.get_native_id()])
        time.sleep(60)

    def scenario() -> float:
        (thread,) = started(work)
        thread.join(10)
        assert thread.is_alive()
        with pytest.raises(RuntimeError, match="only be started once"):
            thread.start()
        thread.join()
        assert not thread.is_alive()
        assert seen == [thread, thread.ident, thread.native_id]
        return time.monotonic()

    assert simulate(scenario).value == 60


def test_a_timer_fires_on_virtual_time_unless_it_is_cancelled() -> None:
    def scenario() -> list[float]:
        times: list[float] = []
        timers = [threading.Timer(n, lambda: times.append(time.monotonic())) for n in (60, 120)]
        for timer in timers:
            timer.start()
        time.sleep(90)
        timers[1].cancel()
        time.sleep(90)
        return times

    assert simulate(scenario).value == [60]


def test_an_exception_that_ends_a_thread_fails_the_run() -> None:
    def divide() -> float:
        return 1 / 0

    error = simulate(lambda: started(divide)[0].join()).error  # noqa: PLW0108 - it starts
    assert isinstance(error, ZeroDivisionError)
    assert "has ended the thread divide#1" in error.__notes__[0]


def test_the_local_values_of_a_thread_end_with_it() -> None:
    local = threading.local()
    ended: list[str] = []

    class Connection:
        def __del__(self) -> None:
            ended.append("connection")

    def scenario() -> list[str]:
        started(lambda: setattr(local, "connection", Connection()))[0].join()
        return list(ended)

    assert simulate(scenario).value == ["connection"]


def test_a_thread_that_still_waits_has_ended_after_its_run() -> None:
    before = threading.active_count()
    threads = simulate(lambda: started(threading.Event().wait)).value
    assert threads is not None
    threads[0].join()
    assert not threads[0].is_alive()
    assert threading.active_count() == before


def test_a_plain_test_has_no_running_loop_and_one_with_sim_has() -> None:
    def with_sim(sim: Simulation) -> object:
        return asyncio.get_running_loop()

    assert isinstance(simulate(asyncio.get_running_loop).error, RuntimeError)
    assert simulate(with_sim).ok


def test_a_plain_test_sees_the_context_variables_that_its_fixtures_have_set() -> None:
    app = ContextVar("app", default="none")

    def scenario(sim: Simulation) -> str:
        sim._call_in_thread(lambda: app.set("shop"))
        return sim._call_in_thread(app.get)

    assert simulate(scenario).value == "shop"


def test_a_plain_test_that_never_waits_takes_no_step() -> None:
    run = simulate(lambda: 42)
    assert run.value == 42
    assert run.steps == 0


def test_a_plain_test_that_waits_for_ever_is_a_deadlock_with_its_line() -> None:
    error = simulate(lambda: started(threading.Event().wait)[0].join()).error  # noqa: PLW0108 - it starts
    assert isinstance(error, Deadlock)
    assert "the test waits for Thread.join at test_started_threads.py:" in str(error)


@pytest.mark.parametrize("is_alone", [True, False])
def test_a_plain_test_may_compute_for_long_unless_it_keeps_a_thread_waiting(
    monkeypatch: pytest.MonkeyPatch, *, is_alone: bool
) -> None:
    monkeypatch.setattr(handover, "THREAD_TIMEOUT", 0)
    monkeypatch.setattr(handover, "CHECK_INTERVAL", 0.01)
    monkeypatch.setattr(handover, "_blocked_at", set[object]())
    compute = partial(time.sleep, 0.1)  # the real one

    def scenario() -> None:
        if not is_alone:
            started(threading.Event().wait)
        compute()

    assert isinstance(simulate(scenario).error, type(None) if is_alone else EscapedEffect)


def test_a_plain_test_is_told_how_to_use_a_connection_of_the_main_thread() -> None:
    def with_sim(sim: Simulation) -> None:
        connection.execute("SELECT 2")

    with closing(sqlite3.connect(":memory:")) as connection:
        error = simulate(lambda: connection.execute("SELECT 2")).error
        assert error is not None
        assert "give the test the argument `sim`" in error.__notes__[0]
        assert simulate(with_sim).ok
