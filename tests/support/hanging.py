"""The event loops of tests: one that hangs raises an error that says what waits, and where."""

import gc
import selectors
import threading
from time import process_time
from traceback import StackSummary
from types import CoroutineType, FrameType
from typing import Any

SILENCE_TIMEOUT = 10.0
"""Seconds without any event after which a loop hangs."""

CPU_TIMEOUT = 30.0
"""Seconds of processor time after which a loop hangs, for example with a timer that never ends."""


class Selector(selectors.DefaultSelector):
    """What an event loop waits with. No test waits for the clock, so a long wait is a hang."""

    def __init__(self) -> None:
        super().__init__()
        self._began = process_time()
        self._last = self._began

    def select(self, timeout: float | None = None) -> Any:
        if threading.current_thread().name in {"effactor-client", "effactor-lease"}:
            return super().select(timeout)  # it waits for the next call, or the next renewal
        now = process_time()
        if now - self._last > 1:  # the loop did not run meanwhile, as between two notebooks
            self._began = now
        self._last = now
        if now - self._began > CPU_TIMEOUT:
            self._began = now  # so that the shutdown of the loop does not raise again
            raise hangs(f"the event loop has worked for {CPU_TIMEOUT:g} s")
        if timeout is not None and timeout <= SILENCE_TIMEOUT:
            return super().select(timeout)
        events = super().select(SILENCE_TIMEOUT)
        if not events:
            raise hangs(f"nothing has happened for {SILENCE_TIMEOUT:g} s")
        return events


def hangs(why: str) -> TimeoutError:
    """Make the error, with the stack of each coroutine that waits: of tasks and of handlers."""
    gc.collect()
    waiting = [thing for thing in gc.get_objects() if is_suspended(thing)]
    awaited = {id(coroutine.cr_await) for coroutine in waiting}
    stacks = [stack(coroutine) for coroutine in waiting if id(coroutine) not in awaited]
    return TimeoutError("\n".join([f"{why}: the test hangs. What waits:", *stacks]))


def is_suspended(thing: Any) -> bool:
    """Tell whether it is a coroutine that waits."""
    return type(thing) is CoroutineType and thing.cr_suspended


def stack(coroutine: Any) -> str:
    """Show where a coroutine waits, as a traceback does: the place of the wait comes last."""
    frames: list[tuple[FrameType, int]] = []
    while (frame := getattr(coroutine, "cr_frame", None)) is not None:
        frames.append((frame, frame.f_lineno))
        coroutine = coroutine.cr_await
    return "".join(StackSummary.extract(iter(frames)).format())
