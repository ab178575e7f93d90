"""`ThreadTurns`: a backlog waits for the threads of `free_thread` without using up its timeouts.

Most of a backlog waits in the database, where no timeout has begun, and other replicas can take
it. A step that finds no thread all the same, as in a wide `gather`, waits here. The timeouts
directly around it then begin when it has its thread.

That later beginning is not stored. A replay counts from the event at which the step was stored, as
it counts any downtime. So the replica claims few more runs than it has threads.
"""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Final, TypeGuard, final

from effactor.programs._call import Call
from effactor.programs._names import name_of_function
from effactor_interpreters.runtime.handling.dispatchers import dispatchers_of
from effactor_interpreters.runtime.handling.thread_calls import thread_calls_of

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, Callable
    from contextlib import AbstractContextManager

    from effactor_interpreters.runtime.state.system import System

_UNLIMITED: Final = 1 << 30  # for an executor of the user, which does not tell its size


def needs_thread(operation: object) -> TypeGuard[Call[object]]:
    """Tell whether a step is a `free_thread`."""
    return isinstance(operation, Call) and operation.in_thread


@final
class ThreadTurns:
    """Counts who needs a thread in one replica.

    Args:
        has_room: Learns that fewer do.
    """

    def __init__(self, system: System, has_room: Callable[[], None]) -> None:
        self._system = system
        self._size = dispatchers_of(system).for_free_thread.size or _UNLIMITED
        self._free = asyncio.Semaphore(self._size)
        self._has_room = has_room
        self._users: dict[object, None] = {}

    def add(self, user: object) -> None:
        """Count the task of a step; or a claimed run, until its first steps are known."""
        self._users[user] = None

    def remove(self, user: object) -> None:
        """Undo `add`, unless that is done."""
        if user in self._users:
            del self._users[user]
            self._has_room()

    @property
    def is_line_waiting(self) -> bool:
        """Whether any step waits for a thread."""
        return self._free.locked() and len(self._users) > self._size

    @property
    def room_for_new_runs(self) -> int:
        """One more than the free threads, so that runs which need none still begin."""
        return self._size + 1 - len(self._users)

    @property
    def room_for_begun_runs(self) -> int:
        """These come first, and often need no thread, as for a cancellation or a timeout."""
        return 2 * self._size - len(self._users)

    @asynccontextmanager
    async def turn(
        self, call: Call[object], wait: AbstractContextManager[None]
    ) -> AsyncGenerator[None]:
        """Keep a thread for a step. If it has to wait for one, it does so inside of *wait*."""
        if self._free.locked():
            thread_calls_of(self._system).warn_of_wait(name_of_function(call.function))
            with wait:
                await self._free.acquire()
        else:
            await self._free.acquire()
        try:
            yield
        finally:
            self._free.release()
