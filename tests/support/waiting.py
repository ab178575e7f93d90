"""Wait for a condition that has no event: by the clock of the event loop, or by the wall clock."""

import asyncio
import time
from collections.abc import Callable
from contextlib import suppress
from inspect import isawaitable
from typing import Final

TIMEOUT: Final = 100.0
"""Seconds after which a test hangs. It leaves room for a busy machine."""

_INTERVAL: Final = 0.02
_LONGEST_INTERVAL: Final = 0.2


def _pause_after(waited: float) -> float:
    """Return the seconds until the next look at a server, which costs both sides processor time."""
    return min(max(_INTERVAL, waited / 10), _LONGEST_INTERVAL)


async def _call(function: Callable[[], object]) -> object:
    result = function()
    return await result if isawaitable(result) else result


async def until(
    is_true: Callable[[], object], *, seconds: float = TIMEOUT, interval: float | None = None
) -> None:
    """Wait for a condition, `def` or `async def`. The loop's clock may be real or virtual."""
    # Not `asyncio.timeout`: inside of it, a handler is not checked for deadlocks.
    loop = asyncio.get_running_loop()
    is_real_time = type(loop) is asyncio.SelectorEventLoop
    began = loop.time()
    while not await _call(is_true):
        waited = loop.time() - began
        if waited > seconds:
            raise TimeoutError(f"waited for {seconds:g} s until {is_true}")
        usual_interval = _pause_after(waited) if is_real_time else _INTERVAL
        await asyncio.sleep(usual_interval if interval is None else interval)


async def eventually(read: Callable[[], object], expected: object = True) -> None:  # noqa: FBT002
    """Wait until *read* returns what is expected. A failure shows what it has returned last."""
    found: object = None

    async def is_as_expected() -> bool:
        nonlocal found
        found = await _call(read)
        return found == expected

    with suppress(TimeoutError):
        await until(is_as_expected)
    assert found == expected, f"found {found!r}, expected {expected!r}"


def block_until(
    is_true: Callable[[], object], what: str = "the condition holds", seconds: float = TIMEOUT
) -> None:
    """Block this thread until a condition holds, by the wall clock."""
    began = time.monotonic()
    while not is_true():
        waited = time.monotonic() - began
        if waited > seconds:
            raise TimeoutError(f"waited for {seconds:g} s until {what}")
        time.sleep(_pause_after(waited))
