"""`TwoWorkers`: give each request an event loop of its own, as two workers of a server would.

In one event loop, an `async def` with a blocking driver sends all its statements before another
request can continue. So we run each step of a request's tasks in a thread of that request, which
the simulator can pause at a statement. The tasks stay on the simulated loop, so every `await`,
middleware and dependency works as usual, in any framework.

The threads cause these gaps:

* A guard in memory, such as a set of the orders in progress, can make a pair `ok` that two real
  workers would break.
* A race can be false if both requests use one object of a library as a scratchpad, such as a global
  `io.StringIO`. The user can then use a local variable, or accept the race.
* We miss a hang that occurs only when both requests run on one blocked event loop.

Invariants:

* The tasks of one request run in one thread, and one step at a time.
* Threads share the variables and the locks that two processes would not share. So a finding must
  also show with a `SeparateMemory`, and a pair that waits for a lock of the user is not `ok`.

Rejected:

* Running only the endpoint's coroutine in a thread: it could not wait for the loop, and each
  framework, dependency and middleware would need a patch of its own.
* Two real processes: the simulator could not order their statements.
"""

import asyncio
import sys
from collections.abc import Generator
from functools import partial
from itertools import groupby
from typing import TYPE_CHECKING, Any, Final

from effactor._internal.context_managers import contextmanager
from effactor_interpreters.fibers.diagnosis.source_lines import frames_of
from effactor_interpreters.fibers.diagnosis.user_code import is_user_file
from effactor_interpreters.simulation.internals.asyncio_internals import switch_loop
from effactor_interpreters.simulation.internals.handles import SimulatedHandle
from effactor_interpreters.simulation.sandbox.threads.calls import SimulatedPool, ThreadCall
from effactor_interpreters.simulation.sandbox.threads.pools import reraise
from effactor_interpreters.testing.races.comparing.serial_outcomes import NAMES

if TYPE_CHECKING:
    from effactor_interpreters.simulation.sandbox.tasks import SimulatedTask
    from effactor_interpreters.simulation.stepping.simulated_world import SimulatedWorld
    from effactor_interpreters.testing.races.racing.separate_memory import SeparateMemory

_LOCK_METHODS: Final = frozenset(("Lock.acquire", "Semaphore.acquire"))
"""The coroutines of asyncio and anyio in which a task waits for a lock."""


class TwoWorkers:
    """Runs the tasks of each request in a thread of that request, for one run.

    Args:
        memory: If given, each request also has its own variables.

    Attributes:
        has_waited_for_lock: Whether the user's code has waited for a lock in memory.
    """

    def __init__(self, world: SimulatedWorld, memory: SeparateMemory | None) -> None:
        self.has_waited_for_lock: bool = False
        self._loop = world.loop()
        self._threads = world.threads
        self._memory = memory
        self._generator_hooks = sys.get_asyncgen_hooks()
        self._paused_steps: list[ThreadCall] = []
        # The paths of the tasks that a server's loop would run. A task that a thread has started,
        # as with `asyncio.run`, has its own loop even in one process.
        self._server_tasks = {f"/{name}" for name in NAMES}
        # For each statement that such a task has sent with a blocking driver, the task's step.
        self._blocking_steps: list[ThreadCall] = []
        self._loop.wrap_task_step = self._step_in_worker
        self._threads.around_turn = self._as_worker

    @property
    def needs_two_processes(self) -> bool:
        """Whether the statements so far came in an order that one event loop cannot produce."""
        steps = [step for step, _ in groupby(self._blocking_steps)]
        return len(steps) > len(set(steps))

    def on_statement(self, sender: str) -> None:
        """Record that the database is about to run a statement of the task at the path *sender*."""
        if sender in self._server_tasks:
            self._blocking_steps += [step for step in self._paused_steps if step.path == sender]

    def _step_in_worker(self, task: SimulatedTask[Any], step: SimulatedHandle) -> SimulatedHandle:
        path = task.effactor_path
        if _request_of(path) not in NAMES:
            return step
        creator = self._threads.running
        if task.effactor_maker and creator is not None and creator.path in self._server_tasks:
            self._server_tasks.add(path)
        return SimulatedHandle(self._submit, (task, step), self._loop, None)

    def _submit(self, task: SimulatedTask[Any], step: SimulatedHandle) -> None:
        name = f"worker_{_request_of(task.effactor_path)}"
        pool = self._threads.pools.setdefault(name, SimulatedPool(name, 1))
        self._threads.submit_task_step(pool, partial(self._run, task, step), task.effactor_path)

    def _run(self, task: SimulatedTask[Any], step: SimulatedHandle) -> None:
        switch_loop(self._loop)
        sys.set_asyncgen_hooks(*self._generator_hooks)
        try:
            step.run()
        except BaseException as error:  # such as `SystemExit`, which a task lets through
            self._threads.send(partial(reraise, error))
        self.has_waited_for_lock |= _awaits_lock_of_user(task)

    @contextmanager
    def _as_worker(self, call: ThreadCall) -> Generator[None]:
        """Give a thread the variables of its request for one turn."""
        request = _request_of(call.path)
        if self._memory is not None and request in NAMES:
            self._memory.switch_to(request)
        self._paused_steps = [step for step in self._paused_steps if step is not call]
        try:
            yield
        finally:
            wait = call.wait
            if wait is not None and wait.lock is not None and wait.is_in_user_code:
                self.has_waited_for_lock = True
            if call.is_task_step and wait is not None:
                self._paused_steps.append(call)


def _request_of(path: str) -> str:
    return path.split("/")[1]


def _awaits_lock_of_user(task: asyncio.Task[Any]) -> bool:
    """Return whether a suspended task waits for a lock that the user's code has asked for."""
    codes = [frame.f_code for frame in frames_of(task.get_coro())]
    if not codes or codes[-1].co_qualname not in _LOCK_METHODS:
        return False
    callers = [code for code in codes if code.co_name not in {"acquire", "__aenter__"}]
    return bool(callers) and is_user_file(callers[-1].co_filename)
