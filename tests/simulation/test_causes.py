"""A report names what made the failure, and who suffers from it."""

import asyncio
from collections.abc import Callable
from itertools import count
from types import SimpleNamespace
from typing import Any

import anyio
import pytest
from common import Get, Put
from simulation.auditing import auditing

from effactor import Actor, ActorRef, Do, free_ask, free_stop, free_tell, handler, program
from effactor.errors import AskFailed, AskTimeout, EscapedEffect, Livelock
from effactor.faults import Faults
from effactor.interpreters import Simulation, SimulationFailure, explore
from effactor_interpreters.simulation.faults.events import names_of_faults


class Counter(Actor[Get | Put]):
    def __init__(self) -> None:
        self.n = 0
        self.puts = 0

    @handler
    def get(self, message: Get) -> int:
        return self.n

    @handler
    def put(self, message: Put) -> None:
        if message.n < 0:
            raise ValueError(message.n)
        self.n = message.n
        self.puts += 1


def failure_of(scenario: Callable[[Simulation], Any], **options: Any) -> SimulationFailure:
    failure = explore(scenario, **options).failure
    assert failure is not None
    return failure


@pytest.mark.search
def test_a_restart_is_drawn_and_a_run_without_it_passes() -> None:
    @program
    def reads(counter: ActorRef[Get | Put]) -> Do[None, AskFailed]:
        if (yield from free_ask(counter, Get())) == 1:
            yield from free_tell(counter, Put(-1))

    def scenario(sim: Simulation) -> None:
        counter = sim.spawn(Counter, "counter")
        sim.run_all([reads(counter), free_ask(counter, Put(1))])
        sim.settle()
        assert sim.actor(counter).n == 1

    failure = failure_of(scenario)
    assert "* restarts after ValueError" in failure.explain()
    assert "passes:  without the restart of counter\n" in failure.explain()


@pytest.mark.search
def test_a_restart_by_a_fault_is_what_a_run_that_passes_lacks() -> None:
    def scenario(sim: Simulation) -> None:
        counter = sim.spawn(Counter, "counter")
        sim.run(free_tell(counter, Put(1)))
        sim.settle()
        assert sim.actor(counter).n == 1

    failure = failure_of(scenario, faults=Faults(restart=True))
    assert failure._details.passing[0] == "without the restart of counter"


def test_equal_faults_are_counted() -> None:
    def names(*faults: tuple[str, str]) -> list[str]:
        events: list[Any] = [
            SimpleNamespace(fault=SimpleNamespace(kind=kind, target=path), about=None)
            for kind, path in faults
        ]
        return names_of_faults(events)

    a, b = ("restart", "/a"), ("restart", "/b")
    assert names(a, b, a) == ["the 2 restarts of a", "the restart of b"]
    assert names(("crash", "/a"), ("crash", "/a")) == ["the 2 crashes of a"]
    assert names(("reset", "x:80"), ("reset", "x:80"))[0].endswith(" (2 times)")


@pytest.mark.search
def test_the_nearest_run_lacks_the_fault_of_a_random_schedule_and_nothing_else() -> None:
    def scenario(sim: Simulation) -> None:
        counter = sim.spawn(Counter, "counter")
        sim.run_all([free_ask(counter, Put(1)) for _ in range(2)])
        sim.settle()
        assert sim.actor(counter).puts == 2

    failure = failure_of(scenario, strategy="random", faults=Faults(None, duplicate=True))
    (line,) = failure._details.passing
    assert line.startswith("without the second delivery of Put(1) from ")


@pytest.mark.search
def test_the_restart_that_follows_the_error_is_no_difference() -> None:
    def scenario(sim: Simulation) -> None:
        counter = sim.spawn(Counter, "counter")
        sim.run_all([free_tell(counter, Put(-1)), free_stop(counter)])

    failure = failure_of(scenario)
    assert "restarts after ValueError" in failure.explain()
    assert failure._details.passing[0].startswith(
        "if stop#1 stops counter before counter receives Put(-1)"
    )


@pytest.mark.search
def test_whom_a_timer_kept_from_its_message_is_drawn() -> None:
    class Shop(Actor[Put]):
        def __init__(self, till: ActorRef[Get | Put]) -> None:
            self.till = till
            self.sold = 0

        @handler
        async def put(self, message: Put) -> None:
            try:
                await self.till.ask(message, timeout=1)
            except AskTimeout:
                return
            self.sold += 1

    def scenario(sim: Simulation) -> None:
        till = sim.spawn(Counter, "till")
        shop = sim.spawn(lambda: Shop(till), "shop")
        sim.run(free_ask(shop, Put(1)))
        assert sim.actor(shop).sold == 1

    text = failure_of(scenario).explain()
    assert "* timeout of Put to /till expires" in text
    assert "-late Put(1)-" in text


def test_a_background_task_that_died_is_named_with_its_exception() -> None:
    async def scenario(sim: Simulation) -> None:
        done: list[int] = []

        async def write() -> None:
            await asyncio.sleep(1)
            done.append(dict[str, int]()["row"])

        task = asyncio.create_task(write(), name="writer")
        await asyncio.sleep(2)
        assert done, task.get_name()

    text = failure_of(scenario).explain()
    assert "died:    writer#1 failed with KeyError: 'row' at test_causes.py:" in text


def test_who_waits_for_a_task_that_died_hears_of_it() -> None:
    async def scenario(sim: Simulation) -> None:
        ready = asyncio.Event()

        async def connect() -> None:
            raise ConnectionError

        task = asyncio.create_task(connect())  # nobody else holds it, or asks for its result
        await ready.wait()
        await task

    text = failure_of(scenario).explain()
    assert text.startswith("Deadlock: the test waits for an Event that is never set at ")
    assert "died:    connect#1 failed with ConnectionError at test_causes.py:" in text


@pytest.mark.search
def test_tasks_have_the_names_that_they_were_given() -> None:
    async def scenario(sim: Simulation) -> None:
        first, second = asyncio.Lock(), asyncio.Lock()

        async def take(lock: asyncio.Lock, other: asyncio.Lock) -> None:
            async with lock:
                await asyncio.sleep(0)
                async with other:
                    pass

        ann = asyncio.create_task(take(first, second), name="ann")
        await asyncio.gather(ann, asyncio.create_task(take(second, first), name="ann"))

    failure = failure_of(scenario)
    for text in (failure.explain(), failure.html()):
        assert "ann#1 waits for a Lock at " in text
        assert "(held by ann#2)" in text
        assert "take#" not in text


@pytest.mark.search
def test_a_name_that_is_another_in_each_run_changes_no_schedule() -> None:
    made = count()

    async def scenario(sim: Simulation) -> None:
        names = [f"request {next(made)}" for _ in range(2)]
        await asyncio.gather(*(asyncio.create_task(asyncio.sleep(1), name=n) for n in names))

    with auditing(1):
        assert explore(scenario, 20).ok


@pytest.mark.search
def test_a_deadlock_over_locks_of_anyio_is_told_as_one_over_those_of_asyncio() -> None:
    async def scenario(sim: Simulation) -> None:
        first, second = anyio.Lock(), anyio.Lock()

        async def take(lock: anyio.Lock, other: anyio.Lock) -> None:
            async with lock:
                await anyio.sleep(1)
                async with other:
                    pass

        async with anyio.create_task_group() as group:
            group.start_soon(take, first, second)
            group.start_soon(take, second, first)

    text = failure_of(scenario).explain()
    assert text.startswith("Deadlock: take#1 waits for a Lock at test_causes.py:")
    assert "(held by take#2)" in text
    assert "circular wait: acquire in the same order" in text


def test_what_a_library_does_when_a_task_ends_is_drawn_at_that_task() -> None:
    async def scenario(sim: Simulation) -> None:
        async with anyio.create_task_group() as group:
            group.start_soon(anyio.sleep, 1, name="first")
            group.start_soon(anyio.sleep, 2, name="second")
        raise ValueError

    text = failure_of(scenario).explain()
    assert "first#1" in text
    assert "task_done" not in text


def test_a_task_whose_exception_was_heard_is_not_listed() -> None:
    async def scenario(sim: Simulation) -> None:
        async def write() -> None:
            raise KeyError

        with pytest.raises(KeyError):
            await asyncio.create_task(write())
        raise ValueError

    assert "died:" not in failure_of(scenario).explain()


@pytest.mark.search
def test_a_start_is_drawn_as_a_start() -> None:
    class Child(Counter):
        async def on_started(self) -> None:
            await asyncio.sleep(1)

    class Parent(Actor[Get]):
        @handler
        async def get(self, message: Get) -> int:
            await self.context.spawn(Child, "child")
            raise ValueError

    def scenario(sim: Simulation) -> None:
        sim.run(free_ask(sim.spawn(Parent, "parent"), Get()))

    failure = failure_of(scenario)
    assert "-start-" in failure.explain()
    assert "-started-" in failure.explain()
    assert "/parent: start /parent/child" in failure.trace._to_text()
    assert "None" not in failure.trace._to_text()


@pytest.mark.campaign
def test_endless_recursion_is_called_that() -> None:
    def walk(n: int) -> int:
        return step(n)

    def step(n: int) -> int:
        return walk(n + 1)

    def scenario(sim: Simulation) -> None:
        walk(0)

    text = failure_of(scenario).explain()
    assert "infinite recursion: " in text
    assert "call each other" in text


@pytest.mark.search
def test_endless_recursion_of_programs_is_called_that() -> None:
    @program
    def again(n: int) -> Do[int]:
        return (yield from again(n + 1))

    @program
    def forever() -> Do[None]:
        while True:
            yield from free_none()

    @program
    def free_none() -> Do[None]:
        return
        yield

    error = failure_of(lambda sim: sim.run(again(0)), max_steps=100).error
    assert isinstance(error, Livelock)
    assert error.recursion == "infinite recursion: again calls itself"
    error = failure_of(lambda sim: sim.run(forever()), max_steps=100).error
    assert isinstance(error, Livelock)
    assert error.recursion == ""


@pytest.mark.search
def test_an_escaped_effect_names_the_line_of_the_user_below_a_library() -> None:
    async def scenario(sim: Simulation) -> None:
        await anyio.run_process(["true"])

    error = failure_of(scenario).error
    assert isinstance(error, EscapedEffect)
    assert error.site == f"test_causes.py:{scenario.__code__.co_firstlineno + 1}"


@pytest.mark.search
def test_two_timers_are_no_message_and_ask_for_no_other_time_mode() -> None:
    async def scenario(sim: Simulation) -> None:
        log: list[int] = []

        async def work(n: int) -> None:
            await asyncio.sleep(1 + n / 1000)  # they may end in any order
            log.append(n)

        await asyncio.gather(work(1), work(2))
        assert log == [1, 2]

    text = failure_of(scenario, max_delay=0).explain()
    assert "ended before" in text
    assert "the timer fired before" not in text
    assert "explore with" not in text


@pytest.mark.search
def test_a_conflict_is_the_cause() -> None:
    def scenario(sim: Simulation) -> None:
        raise ValueError

    failure = failure_of(scenario)._with_details(conflict="both read n before either wrote it")
    assert "  cause:   both read n before either wrote it\n" in failure.explain()
    assert ">Both read n before either wrote it.</p>" in failure.html()


@pytest.mark.search
def test_a_report_fits_the_width_it_is_given() -> None:
    def scenario(sim: Simulation) -> None:
        counter = sim.spawn(Counter, "counter")
        sim.run_all([free_ask(counter, Put(n)) for n in range(5)])
        assert sim.actor(counter).n == 4, "a long explanation " * 9

    failure = failure_of(scenario)
    for width in (40, 60, 80):
        *lines, replay = failure.explain(width).splitlines()
        assert max(map(len, lines)) <= width
        assert replay == f'  replay:  replay(scenario, "{failure.token}")'
