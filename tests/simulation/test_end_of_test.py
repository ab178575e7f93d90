"""When a test has returned, running handlers finish, and then the actors stop."""

import asyncio
import random
import socket
import threading
import time
from collections.abc import Callable
from typing import Any

import pytest
from effort import SEED

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Message,
    free_ask,
    free_call,
    free_join,
    free_sleep,
    free_stop,
    free_tell,
    program,
)
from effactor.actors import Middleware, pool, virtual
from effactor.faults import Faults
from effactor.interpreters import Simulation, explore, simulate


class Slow(Actor[float]):
    async def on_receive(self, seconds: float) -> None:
        await asyncio.sleep(seconds)
        raise KeyError(seconds)


@pytest.mark.parametrize("kind", ["plain", "pool", "concurrent"])
@pytest.mark.parametrize("seconds", [0.01, 9.0])
def test_a_running_handler_may_finish(kind: str, seconds: float) -> None:
    def scenario(sim: Simulation) -> None:
        if kind == "concurrent":
            slow = sim.spawn(Slow, concurrency=2)
        else:
            slow = sim.spawn(pool(Slow, 2) if kind == "pool" else Slow)
        sim.run(free_tell(slow, seconds))

    assert type(simulate(scenario).error) is KeyError


def test_the_handler_that_a_running_handler_tells_may_finish_too() -> None:
    class Relay(Actor[float]):
        async def on_receive(self, seconds: float) -> None:
            await asyncio.sleep(seconds)
            await self.context.system.tell("/slow", seconds)

    def scenario(sim: Simulation) -> None:
        sim.spawn(Slow, "slow")
        sim.run(free_tell(sim.spawn(Relay), 1.0))

    assert type(simulate(scenario).error) is KeyError


def test_a_handler_that_outlasts_a_shutdown_is_named() -> None:
    verdict = explore(lambda sim: sim.run(free_tell(sim.spawn(Slow, "slow"), 11.0)), 5, seed=SEED)
    assert verdict.ok
    assert not verdict.exhausted
    assert "not tried: the rest of a handler of /slow" in str(verdict)


def test_no_time_passes_without_a_running_handler() -> None:
    class Auction(Actor[str]):
        def on_started(self) -> None:
            self.context.schedule_once(1, "close")

        def on_receive(self, message: str) -> None:
            raise KeyError(message)

    verdict = explore(lambda sim: sim.spawn(Auction), 5, seed=SEED, max_delay=0)
    assert verdict.ok
    assert verdict._is_complete_within_reach


def test_a_handler_that_polls_quickly_is_no_livelock() -> None:
    class Poller(Actor[str]):
        async def on_receive(self, message: str) -> None:
            while True:  # noqa: ASYNC110
                await asyncio.sleep(0.001)

    assert simulate(lambda sim: sim.run(free_tell(sim.spawn(Poller), "go")), max_steps=200).ok


async def nap() -> None:
    await asyncio.sleep(5)


def nap_in_thread() -> None:
    time.sleep(5)


@program
def nap_in_program() -> Any:
    yield from free_sleep(5)


@pytest.mark.parametrize("kind", ["task", "thread", "program"])
def test_what_still_sleeps_is_named_with_its_line(kind: str) -> None:
    tasks: list[object] = []

    async def scenario(sim: Simulation) -> None:
        if kind == "thread":
            threading.Thread(target=nap_in_thread).start()
        else:
            work = nap() if kind == "task" else sim.system.run_free(nap_in_program())
            tasks.append(asyncio.create_task(work))

    verdict = explore(scenario, 5, seed=SEED)
    assert verdict.ok
    assert not verdict.exhausted
    assert f"the rest of a {kind} that was still sleeping at test_end_of_test.py:" in str(verdict)


# ------------------------------------------------------------ hooks


class Crashes(Actor[str]):
    def on_receive(self, message: str) -> None:
        raise ValueError(message)


def failing_in(hook: str, error: type[Exception] = KeyError) -> type[Crashes]:
    def fail(self: object, *arguments: object) -> None:
        raise error(hook)

    return type("Failing", (Crashes,), {hook: fail})


@pytest.mark.parametrize("hook", ["on_pre_restart", "on_stopped", "on_restart"])
def test_an_exception_in_a_hook_of_a_restart_fails_the_test(hook: str) -> None:
    def scenario(sim: Simulation) -> None:
        sim.allow(ValueError)
        sim.run(free_tell(sim.spawn(failing_in(hook)), "crash"))

    assert repr(simulate(scenario).error) == f"KeyError({hook!r})"


def test_an_exception_in_a_strategy_fails_the_test() -> None:
    class Parent(failing_in("supervisor_strategy")):
        async def on_started(self) -> None:
            await (await self.context.spawn(Crashes)).tell("crash")

    def scenario(sim: Simulation) -> None:
        sim.allow(ValueError)
        sim.spawn(Parent)

    assert type(simulate(scenario).error) is KeyError


def test_an_exception_in_the_start_of_a_told_virtual_actor_fails_the_test() -> None:
    run = simulate(free_tell(virtual(failing_in("on_started"), "a"), "hello"))
    assert type(run.error) is KeyError


class FailsAtStop(Middleware):
    async def on_stopped(self, ref: ActorRef[Any]) -> None:
        raise KeyError


class HasFailingChild(Crashes):
    async def on_started(self) -> None:
        await self.context.spawn(failing_in("on_stopped"))


async def with_own_system(sim: Simulation) -> None:
    async with ActorSystem() as system:
        await system.spawn(failing_in("on_stopped"))


def stopped_by_the_test(sim: Simulation) -> None:
    ref = sim.spawn(failing_in("on_stopped"))
    sim.run(free_stop(ref).then(free_join(ref)))


def second_of_two(sim: Simulation) -> None:
    sim.spawn(failing_in("on_stopped"))
    sim.spawn(Crashes)


def still_busy(sim: Simulation) -> None:
    class Busy(failing_in("on_stopped")):
        async def on_receive(self, message: str) -> None:
            await asyncio.sleep(3600)

    sim.run(free_tell(sim.spawn(Busy), "work"))


STOPS: list[Callable[[Simulation], object]] = [
    lambda sim: sim.spawn(failing_in("on_stopped")),
    lambda sim: sim.spawn(HasFailingChild),
    lambda sim: sim.spawn(pool(failing_in("on_stopped"), 2)),
    lambda sim: sim.spawn(Crashes, middlewares=[FailsAtStop()]),
    with_own_system,
    stopped_by_the_test,
    second_of_two,
    still_busy,
]


@pytest.mark.parametrize("scenario", STOPS)
def test_an_exception_in_on_stopped_fails_the_test(scenario: Any) -> None:
    error = simulate(scenario).error
    assert type(error) is KeyError
    assert "on_stopped of /" in "".join(error.__notes__)


def test_a_paused_actor_runs_its_hook_in_the_final_stop() -> None:
    run = simulate(lambda sim: sim.pause(sim.spawn(failing_in("on_stopped", NameError))))
    assert type(run.error) is NameError


@pytest.mark.parametrize("is_stopped_by_test", [False, True])
def test_a_partition_does_not_hold_up_a_shutdown(*, is_stopped_by_test: bool) -> None:
    times: list[float] = []

    class Node(Actor[None]):
        def on_receive(self, message: None) -> None:
            pass

        def on_stopped(self) -> None:
            times.append(asyncio.get_running_loop().time())

    async def scenario(sim: Simulation) -> None:
        one, other = [await sim.system.spawn(Node) for _ in range(2)]
        sim.partition([one], [other])
        if is_stopped_by_test:
            await sim.system.shutdown()

    assert simulate(scenario).ok
    assert times == [0, 0]


def test_allow_excuses_an_exception_in_on_stopped() -> None:
    def scenario(sim: Simulation) -> None:
        sim.allow(KeyError)
        sim.spawn(failing_in("on_stopped"))

    assert simulate(scenario).allowed == {"KeyError": 1}


class Log(Actor[str]):
    def __init__(self) -> None:
        self.lines: list[str] = []

    def on_receive(self, line: str) -> None:
        self.lines.append(line)


class Flushes(Log):
    async def on_stopped(self) -> None:
        await asyncio.gather(asyncio.sleep(0.1), asyncio.wait_for(asyncio.sleep(0.1), 0.2))
        await self.context.system.tell("/log", "a")
        await self.context.system.ask("/log", "b")
        self.lines.clear()


@pytest.mark.thorough
def test_the_final_stop_adds_no_orders_and_leaves_no_trace() -> None:
    def scenario_with(actor: type[Log]) -> Callable[[Simulation], None]:
        def scenario(sim: Simulation) -> None:
            sim.spawn(Log, "log")
            refs = [sim.spawn(actor, name) for name in "ab"]
            sim.run_all([free_ask(ref, "line") for ref in refs])

        return scenario

    plain = explore(scenario_with(Log), 500, strategy="exhaustive")
    with_hooks = explore(scenario_with(Flushes), 500, strategy="exhaustive")
    assert with_hooks.exhausted
    assert with_hooks.runs == plain.runs
    assert simulate(scenario_with(Flushes)).digest == simulate(scenario_with(Log)).digest
    assert simulate(scenario_with(Flushes)).steps == simulate(scenario_with(Log)).steps


def test_the_final_stop_comes_after_the_checks_and_stops_the_newest_actor_first() -> None:
    def scenario(sim: Simulation) -> Log:
        log = sim.actor(sim.spawn(Log, "log"))
        flushes = sim.spawn(Flushes)
        sim.run(free_ask(flushes, "line"))
        sim.always(lambda: sim.actor(flushes).lines == ["line"])
        sim.goal(lambda: log.lines == [])
        return log

    run = simulate(scenario)
    assert run.value is not None
    assert run.value.lines == ["a", "b"]


def test_only_the_own_exception_of_a_hook_counts_in_the_final_stop() -> None:
    begun: list[str] = []

    async def fail() -> None:
        begun.append("task")
        raise KeyError

    class Leaves(Log):
        async def on_stopped(self) -> None:
            self.task = asyncio.create_task(fail())

    class AsksNewer(Log):
        async def on_stopped(self) -> None:
            await self.context.system.tell("/crashes", "crash")
            await self.context.system.ask("/newer", "bye")

    def scenario(sim: Simulation) -> None:
        sim.spawn(Crashes, "crashes")
        sim.spawn(AsksNewer)
        sim.spawn(Leaves, "newer")

    assert simulate(scenario).error is None
    assert begun == []


@pytest.mark.parametrize("other", [None, KeyError])
def test_a_task_group_may_meet_stopped_actors_in_the_final_stop(other: Any) -> None:
    async def fail() -> None:
        if other is not None:
            raise other

    class AsksNewer(Log):
        async def on_stopped(self) -> None:
            async with asyncio.TaskGroup() as group:
                group.create_task(fail())
                group.create_task(self.context.system.ask("/newer", "bye"))

    def scenario(sim: Simulation) -> None:
        sim.spawn(AsksNewer)
        sim.spawn(Log, "newer")

    assert simulate(scenario).ok is (other is None)


@pytest.mark.parametrize("hook", ["on_started", "on_stopped"])
def test_random_numbers_of_the_final_stop_add_no_runs(hook: str) -> None:
    def draw(self: object) -> None:
        random.random()

    hooks = {"on_stopped": lambda self: None, hook: draw}
    verdict = explore(lambda sim: sim.spawn(type("Draws", (Log,), hooks)), 5, seed=SEED)
    assert verdict.exhausted is (hook == "on_stopped")


def test_the_final_stop_draws_the_same_numbers_in_each_run_of_a_seed() -> None:
    numbers: list[float] = []

    class Draws(Log):
        def on_started(self) -> None:
            random.random()

        def on_stopped(self) -> None:
            numbers.append(random.random())

    for _ in range(2):
        simulate(lambda sim: sim.spawn(Draws), seed=814_207)
    assert len(set(numbers)) == 1


def test_no_fault_happens_in_the_final_stop() -> None:
    def close() -> None: ...

    class Closes(Log):
        def on_stopped(self) -> Any:
            return free_call(close)

    def scenario(sim: Simulation) -> None:
        sim.answer(close, None)
        sim.spawn(Closes)

    verdict = explore(scenario, 20, strategy="exhaustive", faults=Faults(external=True))
    assert verdict.ok
    assert verdict.runs == 1


def test_a_reply_of_none_does_not_hide_the_error_of_a_hook_in_the_final_stop() -> None:
    class Count(Message[int]):
        pass

    class Counts(Actor[Count]):
        def on_receive(self, message: Count) -> None: ...

    class Asks(Log):
        async def on_stopped(self) -> None:
            raise KeyError(await self.context.system.ask("/counts", Count()))

    def scenario(sim: Simulation) -> None:
        sim.spawn(Counts, "counts")
        sim.spawn(Asks)

    assert type(simulate(scenario).error) is KeyError


@pytest.mark.parametrize("problem", ["hangs", "spins", "polls", "escapes"])
def test_a_hook_that_cannot_finish_in_the_final_stop_is_named(problem: str) -> None:
    class Stuck(Log):
        async def on_stopped(self) -> None:
            if problem == "hangs":
                await asyncio.Event().wait()
            elif problem in {"spins", "polls"}:
                while True:  # noqa: ASYNC110
                    await asyncio.sleep(0 if problem == "spins" else 0.0001)
            else:
                socket.socket(socket.AF_INET, socket.SOCK_DGRAM).sendto(b"bye", ("192.0.2.1", 9))

    verdict = explore(lambda sim: sim.spawn(Stuck), 3, seed=SEED)
    assert verdict.ok
    assert verdict.exhausted
    assert "not tried: the rest of on_stopped" in str(verdict)


WITH_FIXTURES = """
import asyncio, io
import pytest
from effactor import Actor, ActorSystem, free_ask, free_tell

class Audit(Actor[str]):
    def __init__(self, file):
        self.file = file

    async def on_receive(self, line):
        await asyncio.sleep(1)
        self.file.write(line)

class Flushes(Audit):
    def on_stopped(self):
        self.file.write("end")

@pytest.fixture
def file():
    with io.StringIO() as opened:
        yield opened
        assert opened.getvalue() in {"line", "lineend"}

@pytest.fixture
def audit(sim, file):
    ref = sim.spawn(lambda: Flushes(file))
    yield ref
    sim.run(free_ask(ref, "line"))

@pytest.mark.parametrize("actor", [Audit, Flushes])
def test_resources_outlive_the_actors(sim, file, actor):
    sim.run(free_tell(sim.spawn(lambda: actor(file)), "line"))

def test_a_teardown_can_use_the_actors(audit):
    pass

def test_an_actor_that_is_spawned_after_the_test(sim, file):
    class Parent(Actor[str]):
        async def on_receive(self, line):
            await asyncio.sleep(2)
            await (await self.context.spawn(lambda: Flushes(file))).tell(line)

    sim.run(free_tell(sim.spawn(Parent), "line"))

async def test_a_system_of_the_test(sim, file):
    await (await ActorSystem().spawn(lambda: Flushes(file))).ask("line")

@pytest.mark.explore
async def test_without_sim(file):
    await (await ActorSystem().spawn(lambda: Flushes(file))).ask("line")

@pytest.fixture
async def used_in_teardown(file):
    audit = await ActorSystem().spawn(lambda: Flushes(file))
    yield
    await audit.ask("line")

async def test_a_system_of_a_fixture(sim, used_in_teardown):
    pass

async def test_a_typo_in_a_system_of_the_test(sim):
    await ActorSystem().spawn(lambda: Flushes(None))

class Poller(Actor[str]):
    async def on_receive(self, message):
        while True:
            await asyncio.sleep(0.001)

@pytest.mark.explore(max_steps=200)
def test_a_handler_that_polls_quickly_is_no_livelock(sim, monkeypatch):
    sim.run(free_tell(sim.spawn(Poller), "go"))

def test_a_typo(sim, monkeypatch):
    sim.spawn(lambda: Flushes(None))
"""


@pytest.mark.thorough
def test_fixtures_without_sim_outlive_the_actors(session: Any) -> None:
    result = session(WITH_FIXTURES, "--effactor-schedules=5")
    result.assert_outcomes(passed=8, failed=2)
    result.stdout.fnmatch_lines(["*AttributeError*write*"])
