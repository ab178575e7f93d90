"""`StepTurns`: paces the start of a replica's steps, so that they do not starve the event loop.

Many steps can be ready at the same time. If each blocked the loop for a moment, together they would
block it for long, and no other run, timer or request would make progress meanwhile.

Invariants:

* At most one step that calls a plain `def` starts in each loop iteration.
* Any other step may block too, such as an `async def` that uses a synchronous client. So only
  `_OTHER_STEPS` of them start per iteration. With a limit of one, a busy loop would starve the
  runs.
* If steps have blocked the loop, no more steps of their kind start for a tenth of that time. A
  transaction needs many loop iterations, and Postgres would end it if each ran a long step.
* A run's first step queues behind the later steps of other runs, so a batch of new runs does not
  delay the runs in progress.
* Claimed runs begin in the same iteration, and so can share a commit, until they have blocked the
  loop. The others begin in later iterations.

Rejected: threads for all `def` steps. That breaks sqlite3 connections, and code that relies on
steps not being interleaved.
"""

import asyncio
import time
from typing import Final, final

from effactor.programs._call import Call, is_async

_OTHER_STEPS: Final = 10
# If one iteration of the event loop takes longer than this many seconds, we pause before starting
# more steps.
_BLOCKING_THRESHOLD: Final = 0.02
_PAUSE_PER_SECOND: Final = 0.1
# The maximum number of seconds for which we delay new steps after the event loop was blocked.
_LONGEST_PAUSE: Final = 0.1


def is_plain_call(operation: object) -> bool:
    """Return whether *operation* calls a synchronous function directly on the event loop."""
    if not isinstance(operation, Call) or operation.in_thread:
        return False
    return not is_async(operation.function)


@final
class StepTurns:
    """Limits how many steps start in each iteration of the event loop.

    After one of the `wait` methods returns, start the step without another `await`.
    """

    def __init__(self) -> None:
        self._plain_calls = asyncio.Semaphore(1)
        self._other_steps = asyncio.Semaphore(_OTHER_STEPS)
        # A new run's first step must hold this lock while it waits for `_plain_calls`. So only one
        # new run waits there at a time, and runs in progress get priority.
        self._first_steps = asyncio.Lock()
        # The semaphores that steps have acquired in this iteration of the event loop.
        self._acquired: list[asyncio.Semaphore] = []
        self._first_run_began: float | None = None  # in this iteration, by the monotonic clock

    async def wait_to_begin_run(self) -> None:
        """Wait until a run that we have claimed may execute the code before its first step."""
        while self._first_run_began is not None:
            if time.monotonic() - self._first_run_began <= _BLOCKING_THRESHOLD:
                return
            await asyncio.sleep(0)
        self._first_run_began = time.monotonic()
        asyncio.get_running_loop().call_soon(self._forget_begun_runs)

    def _forget_begun_runs(self) -> None:
        self._first_run_began = None

    async def wait(self) -> None:
        """Wait until a step may start. For synchronous calls, use `wait_for_plain_call`."""
        await self._acquire(self._other_steps)

    async def wait_for_plain_call(self, *, is_first_step: bool) -> None:
        """Wait until a step that calls a synchronous function may start."""
        if is_first_step:
            async with self._first_steps:
                await self._acquire(self._plain_calls)
        else:
            await self._acquire(self._plain_calls)

    async def _acquire(self, semaphore: asyncio.Semaphore) -> None:
        await semaphore.acquire()
        self._acquired.append(semaphore)
        if len(self._acquired) == 1:
            asyncio.get_running_loop().call_soon(self._on_next_iteration, time.monotonic())

    def _on_next_iteration(self, began: float) -> None:
        if self._other_steps in self._acquired:
            # Wait one more loop iteration before we check how long the steps have blocked the loop.
            # An `async def` step runs in a new task, which has not had its turn yet.
            asyncio.get_running_loop().call_soon(self._pause_if_blocked, began)
        else:
            self._pause_if_blocked(began)

    def _pause_if_blocked(self, began: float) -> None:
        seconds = time.monotonic() - began
        if seconds > _BLOCKING_THRESHOLD:
            pause = min(seconds * _PAUSE_PER_SECOND, _LONGEST_PAUSE)
            asyncio.get_running_loop().call_later(pause, self._release)
        else:
            self._release()

    def _release(self) -> None:
        for semaphore in self._acquired:
            semaphore.release()
        self._acquired.clear()
