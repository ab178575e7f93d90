"""`cancel_anywhere`: the simulator chooses the await at which a task is cancelled, or none."""

import asyncio
import inspect
from typing import Any

import pytest

from effactor.errors import Deadlock
from effactor.interpreters import explore, replay, simulate
from effactor.testing import cancel_anywhere


def outcomes(awaits: int, **options: Any) -> list[int]:
    """List for each run how many of its awaits a task has begun; one more if it has ended."""
    seen: list[int] = []

    async def scenario() -> None:
        begun: list[None] = []

        async def work() -> None:
            for _ in range(awaits):
                begun.append(None)
                await asyncio.sleep(1)
            begun.append(None)

        task = asyncio.create_task(work())
        cancel_anywhere(task)
        await asyncio.wait([task])
        seen.append(len(begun))

    assert explore(scenario, **options).ok
    return seen


@pytest.mark.parametrize("strategy", ["exhaustive", "deviations"])
def test_a_search_reaches_the_start_each_await_and_first_of_all_none(strategy: str) -> None:
    seen = outcomes(3, strategy=strategy)
    assert seen[0] == 4
    assert set(seen) == {0, 1, 2, 3, 4}


@pytest.mark.search
@pytest.mark.parametrize("strategy", ["random", "pos"])
def test_random_strategies_spread_over_a_long_task(strategy: str) -> None:
    seen = outcomes(40, strategy=strategy, schedules=100)
    assert {each // 5 for each in seen if each <= 40} >= set(range(8))
    assert 15 < seen.count(41) < 60


async def drops_a_result() -> None:
    handed: asyncio.Future[str] = asyncio.get_running_loop().create_future()

    async def receive() -> str:
        return await handed

    task = asyncio.create_task(receive())
    await asyncio.gather(asyncio.sleep(1), asyncio.sleep(1))
    cancel_anywhere(task)
    await asyncio.gather(asyncio.sleep(1), asyncio.sleep(1))
    if not handed.cancelled():
        handed.set_result("tea")
        await asyncio.wait([task])
        assert not task.cancelled()


@pytest.mark.search
@pytest.mark.parametrize(
    "options",
    [{"strategy": "random"}, {"strategy": "deviations"}, {"order": "asyncio", "max_delay": 0}],
)
def test_a_cancellation_after_the_result_is_shrunk_shown_and_replayed(options: Any) -> None:
    failure = explore(drops_a_result, **options).failure
    assert failure is not None
    line = inspect.getsourcelines(drops_a_result)[1] + 4
    said = f"receive#1 was cancelled at test_cancel_anywhere.py:{line}"
    assert failure.deviations == (f"{said} before receive#1 continued",)
    assert isinstance(replay(drops_a_result, failure.token).error, AssertionError)


@pytest.mark.search
def test_the_run_that_passes_is_the_one_without_the_cancellation() -> None:
    assert "passes:  if receive#1 is not cancelled at test_" in str(explore(drops_a_result))


@pytest.mark.search
def test_two_calls_can_cancel_the_cleanup_too() -> None:
    def cleans_up(calls: int) -> bool:
        async def scenario() -> None:
            held: set[str] = set()

            async def work() -> None:
                held.add("lock")
                try:
                    await asyncio.Event().wait()
                finally:
                    await asyncio.sleep(1)
                    held.clear()

            task = asyncio.create_task(work())
            for _ in range(calls):
                cancel_anywhere(task)
            await asyncio.sleep(5)
            assert not (task.done() and held)

        return explore(scenario, strategy="exhaustive").ok

    assert cleans_up(1)
    assert not cleans_up(2)


def test_it_does_not_end_a_deadlock() -> None:
    async def scenario() -> None:
        task = asyncio.create_task(asyncio.Event().wait())
        cancel_anywhere(task)
        await asyncio.wait([task])

    failure = explore(scenario).failure
    assert failure is not None
    assert isinstance(failure.error, Deadlock)
    assert not failure.deviations


def test_it_takes_only_a_task_of_a_simulation() -> None:
    async def of_a_future() -> None:
        cancel_anywhere(asyncio.Future[None]())  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]

    async def live() -> None:
        cancel_anywhere(asyncio.create_task(asyncio.sleep(0)))

    assert "task must come from create_task, got <Future" in str(simulate(of_a_future).error)
    with pytest.raises(RuntimeError, match="does not run in a simulation"):
        asyncio.run(live())
