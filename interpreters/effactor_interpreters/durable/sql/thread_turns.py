"""`ThreadTurns`: lets `free_thread` steps wait for a thread without using up their timeouts.

Most of a backlog waits in the database, where no timeout has started and other replicas can take
it. If a step still finds no free thread, as in a large `gather`, it queues here. The journal
records that, and the timeouts directly around the step start once it has a thread, on any replica.
A timeout that began at an earlier step keeps counting. It restarts only if the run has done nothing
under that timeout but wait in a `join`.

If all threads of `free_thread` hang while steps wait for one, the worker takes no new run, not even
a run that needs no thread.

Invariants:

* A run that has already started can be claimed without a free thread: it may only have to end.
* While steps are queued, at most one new run is claimed for each thread that becomes free. So new
  runs do not starve behind busy threads, and the queue stays short.
"""

import asyncio
from collections.abc import AsyncGenerator, Callable
from typing import Final, TypeGuard, final

from effactor._internal.context_managers import asynccontextmanager
from effactor.programs._call import Call
from effactor.programs._names import name_of_function
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.threads.dispatchers import dispatchers_of
from effactor_interpreters.runtime.threads.thread_calls import thread_calls_of

# The number of threads that we assume for a user's executor if we cannot read its real size.
_UNLIMITED: Final = 1 << 30


def needs_thread(operation: object) -> TypeGuard[Call[object]]:
    """Return whether *operation* is a `free_thread` call."""
    return isinstance(operation, Call) and operation.in_thread


@final
class ThreadTurns:
    """The threads of one replica, and the steps that wait for them.

    Args:
        has_room: Called when `room_for_new_runs` may have grown.
    """

    def __init__(self, system: System, has_room: Callable[[], None]) -> None:
        self._system = system
        self._size = dispatchers_of(system).for_free_thread.size or _UNLIMITED
        self._free = asyncio.Semaphore(self._size)
        self._has_room = has_room
        self._steps = 0  # how many steps have a thread or are waiting for one
        self._reservations: set[object] = set()
        # Whether a thread has become free since we last claimed a new run. While steps are waiting
        # for threads, we claim another run only if this is true.
        self._has_freed_thread = False

    def reserve_for(self, run: object) -> None:
        """Reserve a thread for a new run, until it starts its first step or becomes idle."""
        self._reservations.add(run)
        self._has_freed_thread = False

    def cancel_reservation(self, run: object) -> None:
        """Drop the thread reservation of *run*, if it still has one."""
        if run in self._reservations:
            self._reservations.remove(run)
            self._has_room()

    @property
    def has_waiting_steps(self) -> bool:
        """Whether any step waits for a thread."""
        return self._steps > self._size

    @property
    def room_for_new_runs(self) -> int:
        """How many new runs this process may claim now.

        This is normally the number of free, unreserved threads, plus one.
        """
        if self.has_waiting_steps and not self._has_freed_thread:
            return 0
        free_threads = max(0, self._size - self._steps)
        return free_threads + 1 - len(self._reservations)

    @asynccontextmanager
    async def turn(self, call: Call[object], must_wait: Callable[[], None]) -> AsyncGenerator[None]:
        """Hold a thread slot during the `async with` block. Call *must_wait* if none is free."""
        self._steps += 1
        try:
            if self._free.locked():
                thread_calls_of(self._system).warn_of_wait(name_of_function(call.function))
                must_wait()
            async with self._free:
                yield
        finally:
            self._steps -= 1
            self._has_freed_thread = True
            self._has_room()
