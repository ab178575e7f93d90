"""`EagerEngine`: the real engine, with its runs in memory, which works only during a test's calls.

It lives on a `VirtualLoop` in another thread. It hands each blocking step to the thread that waits
in a call of `durable`, so the step has the test's connection. It uses private names of asgiref.

Invariants:

* A blocking step begins only when the loop is idle, so steps have the same order in each test run.
* No blocking step begins inside of an `atomic` block of the application.
* Between calls, the clock follows `time.time()`. Within a call it jumps over the backoff of a
  `retry`, and over any timer while the caller waits. Only an `async def` step waits for real.
* Each call ends, unless one of its steps does not: it skips and performs only so much.

Rejected:

* Sharing the test's connection with a pool of threads. Concurrent steps would interleave their
  savepoints, and the test would still have to wait for them.
* The simulator. It takes over the threads and the clock of the whole test.
"""

import asyncio
import math
from collections import deque
from collections.abc import Awaitable, Callable, Generator
from concurrent.futures import Executor, Future
from contextlib import AsyncExitStack, suppress
from dataclasses import dataclass
from functools import partial
from typing import Any, Final, NamedTuple, final, override

from asgiref.sync import AsyncToSync, SyncToAsync

from effactor._internal.context_managers import contextmanager
from effactor._internal.private_names import Defined, PrivateNames, Used
from effactor._internal.quoting import quoted
from effactor.django import _project
from effactor.topics._broker import Broker
from effactor_interpreters.durable.interpreter import Durable, listed_status, sql_engine_of
from effactor_interpreters.durable.sql.driver import CLOCK_ERROR
from effactor_interpreters.live.virtual_loop import VirtualLoop
from effactor_interpreters.live.virtual_world import VirtualWorld
from effactor_interpreters.runtime.interface.replicas import act_as_replica
from effactor_interpreters.runtime.system.actor_system import ActorSystem
from effactor_interpreters.runtime.system.run_status import RunStatus

# Django's async ORM runs its queries in the executor that this dict has for the running loop. We
# can stop using it once asgiref has a public way to name the thread of `sync_to_async`:
# https://github.com/django/asgiref/blob/3.8.1/asgiref/sync.py
_ASGIREF: Final = PrivateNames(
    "worker(eager=True)",
    "asgiref",
    Defined("asgiref.sync:AsyncToSync", "loop_thread_executors"),
    Used("asgiref.sync:SyncToAsync", "loop_thread_executors"),
    Defined("asgiref.sync:SyncToAsync", "threadlocal"),
)

# The limits of one call, so that an endless workflow does not hang a test.
MOST_BACKOFFS: Final = 100
MOST_TIMERS: Final = 2_000
MOST_STEPS: Final = 10_000

_NAMED_RUNS: Final = 5  # in an error


class Job(NamedTuple):
    """A blocking step, or a query of the async ORM, and the future for its result."""

    function: Callable[[], object]
    future: Future[Any]
    is_of_async_step: bool


@contextmanager
def keeping_loop_of_thread() -> Generator[None]:
    """Let this thread's `async_to_sync` use the same loop after the block as before it.

    `sync_to_async` leaves its loop behind in the thread, and `async_to_sync` later runs coroutines
    there. An async view of the test would then hang on our loop, whose clock stands still. This can
    go once `SyncToAsync.thread_handler` restores what it sets:
    https://github.com/django/asgiref/blob/3.8.1/asgiref/sync.py
    """
    state = vars(SyncToAsync.threadlocal)
    before = state.copy()
    try:
        yield
    finally:
        state.clear()
        state.update(before)


@final
@dataclass
class Caller:
    """The thread that makes a call of `durable`, and how much that call has done so far.

    Attributes:
        perform: Performs a job in that thread.
        time: Its `time.time()`, which a test may have patched.
        is_step: Whether the call comes from a step.
        open_block: The database on which it is inside of an `atomic` block, if any.
        settles: Whether the runs do all that they can before and after the call.
    """

    perform: Callable[[Job], Future[None]]
    time: float
    is_step: bool
    open_block: str | None
    settles: bool
    backoffs: int = 0
    timers: int = 0
    steps: int = 0


@final
class _Jobs(Executor):
    """Queues the jobs until a caller performs them."""

    def __init__(self, world: VirtualWorld) -> None:
        self._world = world
        self._queue: deque[Job] = deque()
        self._is_shut_down = False

    @override
    def submit[**P, A](self, fn: Callable[P, A], /, *args: P.args, **kwargs: P.kwargs) -> Future[A]:
        future: Future[A] = Future()
        self._queue.append(
            Job(partial(fn, *args, **kwargs), future, self._world.is_in_async_step())
        )
        if self._is_shut_down:
            future.cancel()
        return future

    @override
    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        self._is_shut_down = True
        # `sync_to_async` waits for its job even after a cancellation, so the job must end.
        for job in self._queue:
            job.future.cancel()

    def are_waiting(self) -> bool:
        while self._queue and self._queue[0].future.cancelled():
            self._queue.popleft()
        return bool(self._queue)

    def take(self) -> Job:
        return self._queue.popleft()


@final
class EagerEngine:
    """A `Durable` that works only during `serve`. Create and use it on a `VirtualLoop`."""

    def __init__(self, workflows: tuple[Any, ...], time: float, broker: Broker | None) -> None:
        _ASGIREF.check()
        loop = asyncio.get_running_loop()
        assert isinstance(loop, VirtualLoop)
        self._loop = loop
        self._world = VirtualWorld(loop, time)
        self._jobs = _Jobs(self._world)
        self._system = ActorSystem(
            dispatchers={"free_thread": self._jobs},
            broker=broker,
            renames=_project.renames(),
            _world=self._world,
        )
        self._durable = Durable(self._system, "the test", workflows, grace_period=0)
        self._exits = AsyncExitStack()
        self._turn = asyncio.Lock()  # held for the thread that performs the steps
        # When the next backoff of each run is due. A waiting run may leave the engine's memory.
        self._backoffs: dict[str, float] = {}

    async def open(self, *, is_on_postgres: bool) -> None:
        """Start the engine. For a project on Postgres, it refuses the same subscriptions."""
        executors: dict[Any, Any] = AsyncToSync.loop_thread_executors  # typed for asgiref's own
        executors[self._loop] = self._jobs
        self._exits.callback(executors.pop, self._loop)
        await self._exits.enter_async_context(self._system)
        if is_on_postgres:
            act_as_replica(self._system)
        await self._exits.enter_async_context(self._durable)

    async def close(self) -> list[RunStatus]:
        """Shut down without performing a job, and return the runs that have not ended."""
        async with self._exits:
            self._jobs.shutdown()
            unfinished = await self._durable.runs("stuck") + await self._durable.runs("running")
            self._loop.follow_real_time()  # a cancelled `async def` step may still need a timer
            return unfinished

    # ------------------------------------------------------------ serving a call

    async def serve[A](self, call: Callable[[Durable], Awaitable[A]], caller: Caller) -> A:
        """Make a call of `durable`, and let *caller* perform the steps before and after it."""
        if caller.is_step:
            return await self._serve(call, caller)
        if self._turn.locked():
            return await self._serve_beside(call, caller)
        async with self._turn:
            return await self._serve(call, caller)

    async def _serve_beside[A](self, call: Callable[[Durable], Awaitable[A]], caller: Caller) -> A:
        """Make a call while another thread performs the steps, and take over if that one leaves.

        The call cannot wait for its turn, because the current step may be waiting for this thread.
        """
        answer = asyncio.ensure_future(call(self._durable))
        turn = asyncio.create_task(self._turn.acquire())
        try:
            await asyncio.wait([answer, turn], return_when=asyncio.FIRST_COMPLETED)
            if turn.done():
                return await self._serve(lambda _: answer, caller)
            return answer.result()
        finally:
            answer.cancel()
            if not turn.cancel():
                self._turn.release()

    async def _serve[A](self, call: Callable[[Durable], Awaitable[A]], caller: Caller) -> A:
        if not caller.is_step:
            self._world.follow(caller.time)
        if caller.settles:
            await self._settle(caller)
        answer = asyncio.ensure_future(call(self._durable))
        try:
            await self._wait_for(answer, caller)
        finally:
            answer.cancel()
        if caller.settles:
            await self._settle(caller)
        return answer.result()

    async def _wait_for[A](self, answer: asyncio.Future[A], caller: Caller) -> None:
        """Perform steps and skip timers until *answer* is there."""
        while True:
            await self._work(caller, until=answer)
            if answer.done():
                return
            if self._loop.seconds_to_timer() == math.inf:
                raise RuntimeError(
                    f"worker: this call would wait forever, because {await self._waits()}"
                )
            if caller.timers >= MOST_TIMERS:
                raise RuntimeError(
                    f"worker: this call has skipped {MOST_TIMERS} timers, and still "
                    f"{await self._waits()}; cancel the periodic runs, or send the missing signal"
                )
            self._skip_to_timer(caller)

    async def _settle(self, caller: Caller) -> None:
        """Work until each run has ended, is stuck, or waits for something other than a retry."""
        while True:
            await self._work(caller)
            if caller.backoffs >= MOST_BACKOFFS or caller.timers >= MOST_TIMERS:
                return
            to_backoff = await self._seconds_to_backoff()
            to_timer = self._loop.seconds_to_timer()
            if math.inf in {to_backoff, to_timer}:
                return
            if to_backoff <= to_timer + CLOCK_ERROR:
                caller.backoffs += 1
            self._skip_to_timer(caller)

    def _skip_to_timer(self, caller: Caller) -> None:
        caller.timers += 1
        self._loop.skip(self._loop.seconds_to_timer())

    async def _work[A](self, caller: Caller, until: asyncio.Future[A] | None = None) -> None:
        """Perform all steps that can begin, or only as many as the future *until* needs."""
        waits_for_real = False
        while True:
            begun = self._world.begun_async_steps
            await (self._loop.wait_for_real() if waits_for_real else self._loop.until_idle())
            self._remember_backoffs()
            caller.steps += self._world.begun_async_steps - begun
            if caller.steps > MOST_STEPS:
                raise RuntimeError(
                    f"worker: this call has performed {MOST_STEPS} steps, and still "
                    f"{await self._waits()}; give an endless loop or retry a delay"
                )
            is_idle = not waits_for_real and self._world.begun_async_steps == begun
            waits_for_real = False
            if not is_idle:
                continue
            if until is not None and until.done():
                return
            if self._jobs.are_waiting():
                await self._perform_job(caller)
            elif self._world.has_async_steps():
                waits_for_real = True
            else:
                return

    async def _perform_job(self, caller: Caller) -> None:
        if caller.open_block is not None:
            raise RuntimeError(
                "worker: with eager=True, this call would perform a step inside of the open "
                f"transaction on the database {quoted(caller.open_block)}; make the call after the "
                "atomic block, or use worker() in a test that commits"
            )
        caller.steps += 1
        job = self._jobs.take()
        # Through `async_to_sync`, the job of an `async def` step may wait for a timer of this loop.
        with self._loop.passing_time(passes=job.is_of_async_step):
            try:
                await asyncio.wrap_future(caller.perform(job))
            finally:
                job.future.cancel()  # after Ctrl-C, the caller may not have begun it

    # ------------------------------------------------------------ what the runs wait for

    def _remember_backoffs(self) -> None:
        for machine in sql_engine_of("worker", self._durable).machines():
            backoffs = [timer.due for timer in machine.timers if timer.is_backoff]
            if backoffs:
                self._backoffs[machine.run] = min(backoffs)
            else:
                self._backoffs.pop(machine.run, None)

    async def _seconds_to_backoff(self) -> float:
        """Return the seconds until the next backoff of any run is due; infinite if none waits."""
        while self._backoffs:
            run = min(self._backoffs, key=self._backoffs.__getitem__)
            with suppress(LookupError):  # the run has ended, and was pruned
                if (await listed_status(self._durable, run)).state == "running":
                    return self._backoffs[run] - self._world.now().timestamp()
            del self._backoffs[run]
        return math.inf

    async def _waits(self) -> str:
        runs = await self._durable.runs("running", limit=_NAMED_RUNS)
        return ", and ".join(
            f"the run {quoted(run.id)} waits for {', '.join(run.waits) or 'its next step'}"
            for run in runs
        )
