"""`StepTurns`: lets the steps of a replica begin so that they do not starve its event loop.

Many steps can be ready at once. If each blocked the loop for a moment, together they would block it
for longer than the lease, and the replica would repeat them all.

Invariants:

* The loop has a turn between any two steps that call a plain `def`.
* Any other step may block too, as an `async def` with a synchronous client does. So only
  `_OTHER_STEPS` of them begin in one turn. With only one, a busy loop would starve the runs.
* If steps have blocked the loop, no more of their kind begin for a tenth of that time. A renewal or
  a transaction needs many turns of the loop, and with a long step in each it would time out.
* The first step of a run waits behind the later steps of others, so a batch delays no run that is
  under way.

Rejected: threads for all `def` steps. That breaks connections of sqlite3, and code that relies on
one step not being interleaved with another.
"""

from __future__ import annotations

import asyncio
import time
from typing import Final, final

from effactor.programs._call import Call, is_async

_OTHER_STEPS: Final = 10
_BLOCKED: Final = 0.02  # seconds of one turn
_PAUSE_PER_SECOND: Final = 0.1
_LONGEST_PAUSE: Final = 0.1  # seconds


def is_plain_call(operation: object) -> bool:
    """Tell whether a step calls a function on the loop that is not an `async def`."""
    if not isinstance(operation, Call) or operation.in_thread:
        return False
    return not is_async(operation.function)


@final
class StepTurns:
    """A step must begin directly after its wait, without another `await`."""

    def __init__(self) -> None:
        self._plain_calls = asyncio.Semaphore(1)
        self._other_steps = asyncio.Semaphore(_OTHER_STEPS)
        self._first_steps = asyncio.Lock()  # so at most one of them waits for `_plain_calls`
        self._acquired: list[asyncio.Semaphore] = []  # by the steps of this turn

    async def wait(self) -> None:
        """Wait until a step may begin that is no plain call."""
        await self._acquire(self._other_steps)

    async def wait_for_plain_call(self, *, is_first_step: bool) -> None:
        """Wait until a plain call may begin."""
        if is_first_step:
            async with self._first_steps:
                await self._acquire(self._plain_calls)
        else:
            await self._acquire(self._plain_calls)

    async def _acquire(self, semaphore: asyncio.Semaphore) -> None:
        await semaphore.acquire()
        self._acquired.append(semaphore)
        if len(self._acquired) == 1:
            asyncio.get_running_loop().call_soon(self._in_next_turn, time.monotonic())

    def _in_next_turn(self, began: float) -> None:
        if self._other_steps in self._acquired:
            # An `async def` gets a task, which begins only in this turn.
            asyncio.get_running_loop().call_soon(self._pause_if_blocked, began)
        else:
            self._pause_if_blocked(began)

    def _pause_if_blocked(self, began: float) -> None:
        seconds = time.monotonic() - began
        if seconds > _BLOCKED:
            pause = min(seconds * _PAUSE_PER_SECOND, _LONGEST_PAUSE)
            asyncio.get_running_loop().call_later(pause, self._release)
        else:
            self._release()

    def _release(self) -> None:
        for semaphore in self._acquired:
            semaphore.release()
        self._acquired.clear()
