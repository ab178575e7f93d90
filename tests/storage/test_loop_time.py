"""Time limits that count ticks of the event loop. The clock is fake, and a block moves it."""

import asyncio
import gc
import weakref
from collections.abc import Callable, Coroutine
from contextlib import suppress
from functools import wraps
from typing import Any

import pytest
from worlds import FakeClockLoop

from effactor_interpreters.storage.loop_time import Countdown, LoopTimeout

LIMIT = 10
TICK = LIMIT / 100


def on_fake_clock[**P](test: Callable[P, Coroutine[Any, Any, None]]) -> Callable[P, None]:
    @wraps(test)
    def run(*args: P.args, **kwargs: P.kwargs) -> None:
        with asyncio.Runner(loop_factory=FakeClockLoop) as runner:
            runner.run(test(*args, **kwargs))

    return run


def now() -> float:
    return asyncio.get_running_loop().time()


def block(seconds: float) -> None:
    loop: Any = asyncio.get_running_loop()  # it is a `FakeClockLoop`
    loop._now += seconds


async def seconds_until_timeout(progress: Callable[[], object] | None = None) -> float:
    began = now()
    with pytest.raises(TimeoutError), LoopTimeout(LIMIT, progress):
        await asyncio.Event().wait()
    return now() - began


@on_fake_clock
async def test_limits_that_overlap_or_follow_each_other_each_have_their_time() -> None:
    first = asyncio.create_task(seconds_until_timeout())
    await asyncio.sleep(3.33)
    assert await seconds_until_timeout() == pytest.approx(LIMIT, abs=TICK)
    assert await first == pytest.approx(LIMIT, abs=TICK)
    assert await seconds_until_timeout() == pytest.approx(LIMIT, abs=TICK)


@pytest.mark.parametrize("blocks", [1, 50])
@on_fake_clock
async def test_a_block_uses_up_at_most_one_tick(blocks: int) -> None:
    with LoopTimeout(LIMIT) as limit:
        for _ in range(blocks):
            block(100 * LIMIT)
            await asyncio.sleep(0)
        assert limit.seconds_left() >= LIMIT - (blocks + 0.5) * TICK


@on_fake_clock
async def test_a_limit_begins_again_after_each_progress() -> None:
    seconds = await seconds_until_timeout(lambda: min(now() // 8, 3))
    assert seconds == pytest.approx(24 + LIMIT, abs=2 * TICK)


@on_fake_clock
async def test_a_limit_that_was_left_cancels_nothing() -> None:
    with LoopTimeout(LIMIT):
        await asyncio.sleep(1)
    countdown = Countdown(LIMIT)
    countdown.cancel()
    await asyncio.sleep(2 * LIMIT)
    assert countdown.seconds_left() == LIMIT


@on_fake_clock
async def test_a_countdown_that_has_ended_stays_ended() -> None:
    countdown = Countdown(LIMIT)
    await asyncio.sleep(2 * LIMIT)
    assert countdown.has_ended
    countdown.cancel()


@on_fake_clock
async def test_the_time_that_is_left_counts_progress_since_the_last_tick() -> None:
    answers: list[None] = []
    countdown = Countdown(LIMIT, lambda: len(answers))
    await asyncio.sleep(4)
    assert countdown.seconds_left() == pytest.approx(LIMIT - 4, abs=1.5 * TICK)
    answers.append(None)
    assert countdown.seconds_left() == LIMIT


@on_fake_clock
async def test_limits_of_one_length_share_a_timer_which_stops_after_the_last() -> None:
    loop: Any = asyncio.get_running_loop()  # only a private list has its timers
    with LoopTimeout(LIMIT), LoopTimeout(LIMIT):
        assert len(loop._scheduled) == 1
    await asyncio.sleep(2 * TICK)
    assert not loop._scheduled


@on_fake_clock
async def test_a_cancellation_at_the_moment_of_the_timeout_is_not_lost() -> None:
    def cancel_at_last_tick() -> None:
        ticks.append(None)
        if len(ticks) == 100:
            waiting.cancel()

    ticks: list[None] = []
    waiting = asyncio.create_task(seconds_until_timeout(cancel_at_last_tick))
    await asyncio.wait([waiting])
    assert waiting.cancelled()


@on_fake_clock
async def test_an_error_that_the_timeout_causes_in_a_cleanup_is_not_replaced() -> None:
    async def fail_in_cleanup() -> None:
        try:
            await asyncio.Event().wait()
        finally:
            raise KeyError

    with pytest.raises(KeyError), LoopTimeout(LIMIT):
        await fail_in_cleanup()


@on_fake_clock
async def test_the_cleanup_of_a_cancelled_task_can_time_out() -> None:
    task = asyncio.current_task()
    assert task is not None
    task.cancel()
    with suppress(asyncio.CancelledError):
        await asyncio.sleep(0)
    await seconds_until_timeout()
    assert task.cancelling() == 1


def test_a_closed_loop_is_not_kept_alive() -> None:
    async def use_a_limit() -> weakref.ref[asyncio.AbstractEventLoop]:
        with LoopTimeout(LIMIT):
            return weakref.ref(asyncio.get_running_loop())

    loop = asyncio.run(use_a_limit())
    gc.collect()
    assert loop() is None
