"""A task or handler that is ready resumes in a step of its own, and which one does is a choice."""

import asyncio
import math
import re
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import suppress
from functools import partial
from typing import Any

import pytest

from effactor import Actor, free_call, handler, pure
from effactor.errors import Deadlock
from effactor.interpreters import Simulation, explore, replay, simulate


def outcomes(
    scenario: Callable[[Simulation, list[Any]], Awaitable[None]], **options: Any
) -> set[tuple[Any, ...]]:
    """Return what a scenario may come to, by the exhaustive search."""
    found: set[tuple[Any, ...]] = set()

    async def noted(sim: Simulation) -> None:
        log: list[Any] = []
        await scenario(sim, log)
        found.add(tuple(log))

    verdict = explore(noted, 5_000, strategy="exhaustive", **options)
    assert verdict.exhausted, verdict
    return found


# ------------------------------------------------------------ any ready task may go next


async def two_that_let_others_run(_: Any, log: list[Any]) -> None:
    async def work(name: str) -> None:
        log.append(name)
        await asyncio.sleep(0)
        log.append(name)

    await asyncio.gather(work("a"), work("b"))


def test_tasks_that_are_ready_resume_in_any_order() -> None:
    orders = {"".join(found) for found in outcomes(two_that_let_others_run)}
    assert orders == {"aabb", "abab", "abba", "baab", "baba", "bbaa"}


def test_the_default_order_is_that_of_asyncio() -> None:
    logs: list[list[Any]] = [[]]
    asyncio.run(two_that_let_others_run(Any, logs[0]))

    async def scenario(sim: Simulation) -> None:
        logs.append([])
        await two_that_let_others_run(sim, logs[-1])

    assert explore(scenario, 1).ok
    assert logs[0] == logs[1] == ["a", "b", "a", "b"]


def test_a_message_may_come_between_two_turns_of_a_task() -> None:
    class Log(Actor[str]):
        def __init__(self, log: list[Any]) -> None:
            self.log = log

        @handler
        def note(self, message: str) -> None:
            self.log.append(message)

    async def scenario(sim: Simulation, log: list[Any]) -> None:
        ref = sim.spawn(lambda: Log(log))
        await ref.tell("message")
        await asyncio.sleep(0)
        log.append("task")
        await asyncio.sleep(1)

    assert outcomes(scenario, max_delay=0) == {("message", "task"), ("task", "message")}


def test_whoever_makes_a_task_and_lets_others_run_finds_it_begun() -> None:
    async def scenario(_: Simulation, log: list[Any]) -> None:
        async def begin() -> None:
            log.append("begun")

        task = asyncio.create_task(begin())
        await asyncio.sleep(0)
        log.append("resumed")
        await task

    assert outcomes(scenario) == {("begun", "resumed")}


def test_whoever_wakes_or_cancels_a_task_and_lets_others_run_finds_that_it_resumed() -> None:
    async def scenario(_: Simulation, log: list[Any]) -> None:
        event = asyncio.Event()

        async def wait() -> None:
            try:
                await event.wait()
                log.append("woken")
            except asyncio.CancelledError:
                log.append("cancelled")

        first, second = asyncio.create_task(wait()), asyncio.create_task(wait())
        await asyncio.sleep(0)
        first.cancel()
        await asyncio.sleep(0)
        event.set()
        await asyncio.sleep(0)
        log.append(second.done())

    assert outcomes(scenario) == {("cancelled", "woken", True)}


@pytest.mark.search
@pytest.mark.parametrize("strategy", ["deviations", "portfolio"])
def test_nobody_starves_while_another_counts_its_turns(strategy: str) -> None:
    async def scenario(_: Simulation) -> None:
        async def work() -> None:
            for _turn in range(5):
                await asyncio.sleep(0)

        task, turns = asyncio.create_task(work()), 0
        while not task.done():
            turns += 1
            await asyncio.sleep(0)

    assert explore(scenario, 30, strategy=strategy).ok


def test_bare_coroutines_are_completed_in_the_same_order_in_every_run() -> None:
    async def scenario(_: Simulation, log: list[Any]) -> None:
        async def work(n: int) -> int:
            await asyncio.sleep(n)
            return n

        coroutines = [work(n) for n in (3, 1, 2)]
        log += [await each for each in asyncio.as_completed(coroutines)]

    assert outcomes(scenario, max_delay=0) == {(1, 2, 3)}


def test_callbacks_run_in_order_and_before_what_became_ready_later() -> None:
    async def scenario(_: Simulation, log: list[Any]) -> None:
        loop = asyncio.get_running_loop()
        done = loop.create_future()
        for n in range(3):
            done.add_done_callback(lambda _, n=n: log.append(n))  # type: ignore[misc]
        loop.call_soon(done.set_result, None)
        await done
        log.append("awaited")

    assert outcomes(scenario) == {(0, 1, 2, "awaited")}


def test_a_callback_that_was_cancelled_takes_no_step() -> None:
    def steps(*, cancels: bool) -> int:
        async def scenario(_: Simulation) -> None:
            if cancels:
                asyncio.get_running_loop().call_soon(pytest.fail).cancel()
            await asyncio.sleep(1)

        return simulate(scenario).steps

    assert steps(cancels=True) == steps(cancels=False)


def test_a_timer_that_is_cancelled_after_it_has_queued_its_callback_takes_no_further_step() -> None:
    def steps(*, cancels: bool) -> int:
        async def scenario(_: Simulation) -> None:
            loop = asyncio.get_running_loop()
            loop.call_later(1, lambda: second.cancel() if cancels else None)
            second = loop.call_later(1, lambda: None)
            await asyncio.sleep(2)

        return simulate(scenario, order="asyncio").steps

    assert steps(cancels=True) == steps(cancels=False) - 1


def test_waiters_of_a_lock_get_it_in_the_order_they_came() -> None:
    async def scenario(_: Simulation, log: list[Any]) -> None:
        lock = asyncio.Lock()
        await lock.acquire()

        async def take(name: str) -> None:
            async with lock:
                log.append(name)

        tasks: list[asyncio.Task[None]] = []
        for name in "abc":
            tasks.append(asyncio.create_task(take(name)))
            await asyncio.sleep(0)
        lock.release()
        await asyncio.gather(*tasks)

    assert outcomes(scenario) == {("a", "b", "c")}


@pytest.mark.search
def test_a_handler_is_overtaken_between_its_wake_up_and_its_next_step() -> None:
    """The waiter checks with `if` in place of `while`, and another takes what it was woken for."""

    class Buffer(Actor[int], reentrant=True):
        def __init__(self) -> None:
            self.items: list[int] = []
            self.filled = asyncio.Event()

        @handler
        async def put_or_take(self, message: int) -> int:
            if message:
                self.items.append(message)
                self.filled.set()
                return 0
            if not self.items:
                await self.filled.wait()
            return self.items.pop()

    async def scenario(sim: Simulation) -> None:
        ref = sim.spawn(Buffer)
        waiting = asyncio.create_task(ref.ask(0))
        await asyncio.sleep(1)
        taken = asyncio.create_task(ref.ask(0))
        await ref.ask(7)
        with suppress(asyncio.TimeoutError):
            await asyncio.wait_for(asyncio.gather(waiting, taken), 5)

    failure = explore(scenario).failure
    assert failure is not None
    assert "pop from empty list" in str(failure.error)
    assert repr(replay(scenario, failure.token).error) == repr(failure.error)


# ------------------------------------------------------------ sleeps and timeouts


async def two_sleeps(first: float, second: float, log: list[Any]) -> None:
    async def sleep(seconds: float) -> None:
        await asyncio.sleep(seconds)
        log.append(seconds)

    await asyncio.gather(sleep(first), sleep(second))


@pytest.mark.parametrize(
    ("second", "options", "orders"),
    [
        (1.0, {}, 1),
        (1.05, {}, 2),
        (1.05, {"jitter": 0}, 1),
        (1.2, {}, 1),
        (1.2, {"jitter": 0.3}, 2),
    ],
)
def test_sleeps_that_end_close_together_end_in_any_order(
    second: float, options: dict[str, Any], orders: int
) -> None:
    found = outcomes(lambda _, log: two_sleeps(1.0, second, log), max_delay=0, **options)
    assert len(found) == orders


@pytest.mark.search
def test_a_timeout_that_guards_a_test_fails_only_if_something_hangs() -> None:
    async def guarded(lost: bool = False) -> None:  # noqa: FBT002
        event = asyncio.Event()

        async def work() -> None:
            await asyncio.sleep(0.1)
            if not lost:
                event.set()

        task = asyncio.create_task(work())
        await asyncio.wait_for(event.wait(), 1)
        await task

    verdict = explore(guarded)
    assert verdict.ok
    assert "allowed: TimeoutError (came early)" in str(verdict)
    assert not explore(partial(guarded, lost=True)).ok
    assert not explore(guarded, max_delay=math.inf).ok


def test_a_test_without_actors_is_told_to_use_a_fake() -> None:
    async def scenario() -> None:
        await asyncio.create_subprocess_exec("true")

    assert "is not available in a simulation; use a fake in the test" in str(
        simulate(scenario).error
    )


def test_who_sleeps_for_ever_can_be_cancelled() -> None:
    async def scenario(_: Simulation) -> bool:
        task = asyncio.create_task(asyncio.sleep(math.inf))
        async with asyncio.timeout(math.inf):
            await asyncio.sleep(1)
        return task.cancel()

    assert simulate(scenario).value


@pytest.mark.search
def test_a_token_holds_how_exact_sleeps_are() -> None:
    async def scenario(_: Simulation) -> None:
        log: list[Any] = []
        await two_sleeps(1.0, 1.2, log)
        assert log == [1.0, 1.2]

    assert explore(scenario, max_delay=0).ok
    failure = explore(scenario, max_delay=0, jitter=0.3).failure
    assert failure is not None
    assert repr(replay(scenario, failure.token).error) == repr(failure.error)


@pytest.mark.parametrize("jitter", [-0.1, 11, "much", float("nan")])
def test_a_jitter_out_of_bounds_is_refused(jitter: Any) -> None:
    with pytest.raises((TypeError, ValueError), match="explore: jitter must be"):
        explore(pure(1), jitter=jitter)


# ------------------------------------------------------------ names, and deadlocks


@pytest.mark.search
def test_tasks_are_named_after_their_coroutines_by_who_makes_them() -> None:
    names: set[tuple[str, ...]] = set()

    async def fetch() -> str:
        await asyncio.sleep(0)
        task: Any = asyncio.current_task()
        return str(task.effactor_path[1:])

    async def load() -> tuple[str, ...]:
        return tuple(await asyncio.gather(fetch(), fetch()))

    async def scenario(_: Simulation) -> None:
        names.update(await asyncio.gather(load(), load()))

    assert explore(scenario, 200).ok
    assert names == {(f"load#{n}/fetch#1", f"load#{n}/fetch#2") for n in (1, 2)}


@pytest.mark.search
def test_a_deadlock_of_tasks_says_who_holds_what_the_other_waits_for() -> None:
    async def transfer(one: asyncio.Lock, other: asyncio.Lock) -> None:
        async with one:
            await asyncio.sleep(0)
            async with other:
                pass

    async def scenario(_: Simulation) -> None:
        first, second = asyncio.Lock(), asyncio.Lock()
        await asyncio.gather(transfer(first, second), transfer(second, first))

    failure = explore(scenario).failure
    assert failure is not None
    assert isinstance(failure.error, Deadlock)
    said = re.sub(r"test_wake_ups\.py:\d+", "HERE", str(failure.error))
    assert said.startswith(
        "transfer#1 waits for a Lock at HERE (held by transfer#2), "
        "transfer#2 waits for a Lock at HERE (held by transfer#1), "
        "the test waits for transfer#1, transfer#2 at HERE; circular wait: "
    )


async def join_a_queue() -> None:
    queue: asyncio.Queue[int] = asyncio.Queue()
    queue.put_nowait(1)
    await queue.join()


async def wait_at_a_barrier() -> None:
    await asyncio.Barrier(2).wait()


async def shield_a_task() -> None:
    await asyncio.shield(asyncio.create_task(asyncio.Event().wait(), name="opening"))


async def iterate() -> None:
    async def items() -> AsyncIterator[int]:
        await asyncio.Event().wait()
        yield 1

    async for _ in items():
        pass


async def await_each_other() -> None:
    async def wait_for(other: int) -> None:
        await tasks[other]

    tasks = [asyncio.create_task(wait_for(n)) for n in (1, 0)]
    await tasks[0]


@pytest.mark.parametrize(
    ("scenario", "said"),
    [
        (join_a_queue, "the test waits for a Queue at"),
        (wait_at_a_barrier, "the test waits for a Barrier that other tasks have not reached at"),
        (shield_a_task, "wait#1 waits for an Event that is never set"),
        (iterate, "the test waits for an Event that is never set at"),
        (await_each_other, "circular wait: remove one of these awaits"),
    ],
)
def test_a_deadlock_names_what_the_user_waits_for(scenario: Any, said: str) -> None:
    assert said in str(simulate(scenario).error)


def test_a_background_task_that_waits_for_work_is_no_deadlock() -> None:
    async def scenario(_: Simulation) -> int:
        queue: asyncio.Queue[int] = asyncio.Queue()
        done: list[int] = []

        async def work() -> None:
            while True:
                done.append(await queue.get())
                queue.task_done()

        worker = asyncio.create_task(work())
        queue.put_nowait(1)
        await queue.join()
        assert not worker.done()
        return done[0]

    assert simulate(scenario).value == 1


@pytest.mark.parametrize("order", ["any", "asyncio"])
def test_a_cancelled_callback_does_not_hold_up_the_end_of_a_call(order: Any) -> None:
    async def step() -> None:
        asyncio.get_running_loop().call_soon(lambda: None).cancel()

    def scenario(sim: Simulation) -> None:
        sim.run(free_call(step).timeout(5))

    verdict = explore(scenario, strategy="exhaustive", order=order)
    assert verdict.ok, verdict
