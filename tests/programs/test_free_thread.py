"""`free_thread` in each interpreter, and the warning of a `free_call` that blocks the loop."""

import asyncio
import logging
import subprocess
import sys
import threading
import time
from contextvars import ContextVar
from functools import partial
from typing import Any, Final

import pytest
from every_interpreter import Interpreter, durable, in_every_interpreter, live, simulation
from waiting import TIMEOUT, until

from effactor import ActorSystem, Do, free_call, free_thread, gather, program, pure
from effactor.errors import Timeout
from effactor.faults import Faults
from effactor.interpreters import Simulation, dry_run, explore, simulate
from effactor.programs import step_cancelled
from effactor_interpreters.live import world as live_world
from effactor_interpreters.runtime.lifecycle import shutdown

REQUEST: Final = ContextVar("request", default="none")

where_it_runs = pytest.mark.parametrize("interpreter", [live, simulation, durable])


def price(sku: str, *, quantity: int = 1) -> int:
    return len(sku) * quantity


def is_on_the_loop() -> bool:
    return threading.current_thread() is threading.main_thread()


def time_out() -> None:
    raise TimeoutError("the client's own")


async def fetch() -> None: ...


def returns_a_coroutine() -> object:
    return fetch()


def returns_a_program() -> object:
    return pure(1)


@in_every_interpreter
def test_it_returns_the_result_of_its_function(interpreter: Interpreter) -> None:
    assert interpreter(free_thread(price, "tea", quantity=2), answers={price: price}) == 6


@where_it_runs
def test_the_function_runs_in_another_thread(interpreter: Interpreter) -> None:
    assert interpreter(free_thread(is_on_the_loop)) is False


@in_every_interpreter
def test_an_exception_is_a_defect(interpreter: Interpreter) -> None:
    with pytest.raises(TimeoutError, match="the client's own"):
        interpreter(free_thread(time_out).attempt(), answers={time_out: time_out})


@where_it_runs
@pytest.mark.parametrize("function", [returns_a_coroutine, returns_a_program])
def test_a_result_that_nothing_would_run_is_refused(
    interpreter: Interpreter, function: Any
) -> None:
    with pytest.raises(TypeError, match=f"free_thread: {function.__name__} returned an? "):
        interpreter(free_thread(function))


class Client:
    async def __call__(self) -> None: ...


@pytest.mark.parametrize("function", [fetch, partial(fetch), Client()])
def test_an_async_def_is_refused_at_once(function: Any) -> None:
    with pytest.raises(TypeError, match=r"is an async def, .* use free_call"):
        _ = free_thread(function)


def test_traces_show_it_like_a_free_call() -> None:
    assert str(dry_run(free_thread(price, "tea"))) == str(dry_run(free_call(price, "tea")))


# ------------------------------------------------------------ simulated


async def slow_price(_sku: str) -> int:
    await asyncio.sleep(60)
    return 7


def blocking_price(_sku: str) -> int:
    time.sleep(60)
    return 7


@pytest.mark.parametrize("fake", [slow_price, blocking_price])
def test_a_scenario_answers_for_the_function_and_a_timeout_fails_its_step(fake: Any) -> None:
    def scenario(sim: Simulation) -> None:
        sim.answer(price, fake)
        assert sim.run(free_thread(price, "tea")) == 7
        with pytest.raises(Timeout):
            sim.run(free_thread(price, "tea").timeout(1))
        sim.answer(price, 8)
        assert sim.run(free_thread(price, "tea")) == 8

    assert simulate(scenario).error is None


def test_a_fault_names_the_function() -> None:
    def scenario(sim: Simulation) -> None:
        sim.answer(price, price)
        sim.run(free_thread(price, "tea"))

    failure = explore(scenario, 20, faults=Faults(external=1)).failure
    assert failure is not None
    assert "the call of price" in str(failure.error)


@pytest.mark.thorough
def test_the_seed_decides_the_order_of_threads() -> None:
    def scenario(sim: Simulation) -> str:
        order: list[str] = []
        sim.run(gather([free_thread(order.append, name) for name in "abc"]))
        return "".join(order)

    orders = [simulate(scenario, seed).value for seed in range(8)]
    assert orders == [simulate(scenario, seed).value for seed in range(8)]
    assert len(set(orders)) > 1


# ------------------------------------------------------------ live


class Gate:
    """A blocking function that returns when the test lets it."""

    def __init__(self) -> None:
        self.entered: list[str] = []
        self.open = threading.Event()

    def enter(self, name: str, error: BaseException | None = None) -> None:
        self.entered.append(name)
        self.open.wait(TIMEOUT)
        if error is not None:
            raise error


async def cancel(system: ActorSystem, call: Any, gate: Gate) -> asyncio.Future[Any]:
    """Start a call, and cancel it when it has begun."""
    waiting = asyncio.ensure_future(system.run_free(call))
    await until(lambda: gate.entered)
    waiting.cancel()
    await asyncio.sleep(0)
    return waiting


async def test_the_function_has_the_context_variables() -> None:
    REQUEST.set("r-1")
    async with ActorSystem(propagate=True) as system:
        assert await system.run_free(free_thread(REQUEST.get)) == "r-1"


async def test_many_calls_overlap_and_leave_the_threads_of_the_loop_free() -> None:
    gate = Gate()
    async with ActorSystem() as system:
        calls = gather([free_thread(gate.enter, "a")] * 50)
        waiting = asyncio.ensure_future(system.run_free(calls))
        await until(lambda: len(gate.entered) == 50)
        await asyncio.to_thread(gate.open.set)
        await waiting


async def test_a_call_that_times_out_in_line_never_begins(caplog: pytest.LogCaptureFixture) -> None:
    gate = Gate()
    async with ActorSystem(dispatchers={"free_thread": 1}) as system:
        first = asyncio.ensure_future(system.run_free(free_thread(gate.enter, "first")))
        await until(lambda: gate.entered)
        for _ in range(2):
            with pytest.raises(Timeout):
                await system.run_free(free_thread(gate.enter, "late").timeout(0.01))
        gate.open.set()
        await first
        await system.run_free(free_thread(gate.enter, "last"))
    assert gate.entered == ["first", "last"]
    (warning,) = caplog.messages
    assert "all 1 are in use by Gate.enter; for more, write ActorSystem(dispatchers=" in warning


@pytest.mark.parametrize(
    ("error", "level", "words"),
    [
        (None, logging.WARNING, "Gate.enter has returned after"),
        (ValueError("no"), logging.ERROR, "Gate.enter has raised ValueError: no after"),
        (asyncio.CancelledError(), logging.INFO, "Gate.enter has stopped after"),
    ],
)
async def test_a_shutdown_keeps_its_deadline_and_the_late_end_of_a_thread_is_logged(
    error: BaseException | None,
    level: int,
    words: str,
    caplog: pytest.LogCaptureFixture,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(shutdown, "GRACE", 0.01)
    caplog.set_level(logging.INFO)
    gate = Gate()
    cleanups: list[str] = []
    call = free_thread(gate.enter, "a", error).ensure(free_call(cleanups.append, "refund"))
    async with ActorSystem() as system:
        waiting = await cancel(system, call, gate)
        await system.shutdown(timeout=0.01)
    await asyncio.wait([waiting])
    assert "without the rest of its cleanup" in caplog.text
    assert "threads still run Gate.enter" in caplog.text
    gate.open.set()
    await until(lambda: words in caplog.text)
    assert caplog.records[-1].levelno == level
    await until(lambda: len(asyncio.all_tasks()) == 1)
    assert cleanups == []


async def test_the_function_can_learn_that_it_is_cancelled() -> None:
    gate = Gate()
    seen: list[bool] = []

    def work() -> None:
        seen.append(step_cancelled())
        gate.enter("a")
        seen.append(step_cancelled())

    async with ActorSystem() as system:
        waiting = await cancel(system, free_thread(work), gate)
        gate.open.set()
        await asyncio.wait([waiting])
    assert seen == [False, True]
    assert not step_cancelled()


@where_it_runs
def test_sys_exit_is_an_exception_of_its_step(interpreter: Interpreter) -> None:
    ended = interpreter(free_thread(sys.exit, 2).exit())
    assert repr(ended) == "Died(defect=RuntimeError('exit has called sys.exit(2)'))"


SCRIPT: Final = """
import asyncio, sys
from effactor import ActorSystem, free_thread

async def main():
    async with ActorSystem() as system:
        reading = asyncio.create_task(system.run_free(free_thread(sys.stdin.read)))
        await asyncio.sleep(0.5)
        await system.shutdown(timeout=0.1)
        await asyncio.gather(reading, return_exceptions=True)

asyncio.run(main())
"""


@pytest.mark.process
def test_a_process_says_which_thread_delays_its_exit() -> None:
    command = [sys.executable, "-c", SCRIPT]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as run:
        assert run.stderr is not None
        assert "interrupts these programs" in run.stderr.readline()
        assert "does not end within the time limit" in run.stderr.readline()
        assert "Python waits for it before it exits" in run.stderr.readline()
        _, rest = run.communicate(timeout=TIMEOUT)
    assert "its result is lost" in rest


# ------------------------------------------------------------ a free_call that blocks


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> list[float]:
    """The seconds by which the clock of the live world is ahead."""
    skipped: list[float] = []
    monkeypatch.setattr(live_world, "monotonic", lambda: time.monotonic() + sum(skipped))
    return skipped


def test_a_def_that_blocks_the_loop_is_logged_once(
    clock: list[float], caplog: pytest.LogCaptureFixture
) -> None:
    def charge(seconds: float) -> None:
        clock.append(seconds)

    def refund() -> None:
        clock.append(1)
        raise ConnectionError

    @program
    def order() -> Do[None]:
        yield from free_call(price, "tea")
        yield from free_call(charge, 0.1)
        yield from free_call(partial(charge, 5))
        yield from free_call(refund).exit()

    live(order())
    assert [message.split()[1] for message in caplog.messages] == ["charge", "refund"]
    assert "write free_thread in place of free_call" in caplog.messages[0]


def test_virtual_time_causes_no_warning(caplog: pytest.LogCaptureFixture) -> None:
    assert simulation(free_call(blocking_price, "tea")) == 7
    assert caplog.messages == []
