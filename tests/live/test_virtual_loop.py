"""The event loop of the eager worker, whose clock moves only on request."""

import asyncio

import pytest

from effactor_interpreters.live.virtual_loop import VirtualLoop


@pytest.mark.parametrize("clock", [0.0, 1e9, 1e12])
@pytest.mark.parametrize("rounding_error", [1e-12, 9e-7, 2e-4, 0.5])
def test_an_idle_loop_has_either_fired_a_timer_or_still_announces_it(
    clock: float, rounding_error: float
) -> None:
    loop = VirtualLoop()
    fired: list[bool] = []

    async def skip_to_just_before_a_timer() -> None:
        loop.skip(clock)
        loop.call_later(1, fired.append, True)
        loop.skip(1 - rounding_error)
        await loop.until_idle()
        is_announced = loop.seconds_to_timer() < 1
        assert bool(fired) != is_announced

    with asyncio.Runner(loop_factory=lambda: loop) as runner:
        runner.run(skip_to_just_before_a_timer())
