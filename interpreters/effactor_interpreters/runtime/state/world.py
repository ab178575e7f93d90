"""`World`: the interface through which the runtime gets time, timers, randomness and delivery.

The live world and the simulated one implement it. So the same runtime runs in both.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Protocol

if TYPE_CHECKING:
    import asyncio
    from collections import deque
    from collections.abc import Callable
    from concurrent.futures import Executor, Future
    from contextlib import AbstractContextManager
    from datetime import datetime
    from random import Random

    from effactor_interpreters.hosts.engine_interface import Hosts, Pipe
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.envelope import MessageEnvelope
    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.runtime.state.system_names import SystemNames
    from effactor_interpreters.storage.database import Database


class Timer(Protocol):
    """A timer that has been set."""

    def cancel(self) -> None:
        """Make sure that it never fires. Cancelling twice does nothing."""


class LoopEnd(Protocol):
    """Watches for the end of a system's event loop, until the system is shut down."""

    def release(self) -> None:
        """Stop watching: the system is shut down."""

    def loop_is_closed(self) -> None:
        """End the system: its loop has closed."""


class World(Protocol):
    """Time, entropy, scheduling and delivery.

    Attributes:
        inline: Whether an idle actor may handle an ask on the sender's stack. The
            simulator says no: then each message is an event of its own.
        direct: Whether nothing but the mailbox decides what becomes of a message that is sent.
        instant: Whether what is delivered is there at once, so that an idle actor may
            stop on the spot. The simulator says no.
        reaches_servers: Whether the address of a server means that server. In the simulator it
            names a store in memory.
    """

    inline: bool
    direct: bool
    instant: bool
    reaches_servers: bool
    names: SystemNames  # for systems that are given none

    @property
    def random(self) -> Random:
        """Source of all random numbers that programs see."""
        ...

    def loop(self) -> asyncio.AbstractEventLoop:
        """Return the event loop on which handlers' coroutines run."""
        ...

    def bound(self, system: System) -> LoopEnd | None:
        """Learn that a system uses the loop from now on; watch for its end if it may close."""
        ...

    def clock(self) -> float:
        """Return the seconds of a clock that only moves forward."""
        ...

    def now(self) -> datetime:
        """Return the time of day, in UTC."""
        ...

    def call_later(self, seconds: float, callback: Callable[[], None], what: str) -> Timer:
        """Call *callback* after *seconds*; *what* names the timer in reports."""
        ...

    def schedule(self, drain: Callable[[], None]) -> None:
        """Call *drain*, which empties the run queue, soon."""

    def is_here(self) -> bool:
        """Whether the code that runs now may use what belongs to the loop."""
        ...

    def deliver(self, cell: Cell, item: Any, *, urgent: bool = False) -> None:
        """Bring a mailbox item to a cell; *urgent* ones overtake the others."""

    def in_thread(
        self, executor: Callable[[], Executor], function: Callable[[], Any]
    ) -> Future[Any]:
        """Run *function* in a thread of the pool that *executor* returns."""
        ...

    def from_thread(self, what: str, function: Callable[[], object]) -> None:
        """Call *function* on the event loop's thread, soon; from any thread.

        Raises:
            RuntimeError: If the loop is closed.
        """
        ...

    def wake(self, cell: Cell) -> None:
        """Learn that a cell whose messages wait in a queue of its own has some."""

    def cores(self) -> int:
        """Return the number of hosts of a dispatcher that does not name one."""
        ...

    async def start_host(self, hosts: Hosts) -> Pipe:
        """Start one of these hosts."""
        ...

    def identity(self) -> str:
        """Draw a name that nothing else has: 32 hexadecimal digits."""
        ...

    def database(self, path: str) -> Database:
        """Open the store of this path."""
        ...

    def new_mailbox(self, cell: Cell) -> deque[Any]:
        """Make the mailbox of a cell that has none, for an item that goes before all others."""
        ...

    def put_back(self, cell: Cell, items: list[Any]) -> None:
        """Bring mailbox items to a cell a second time, before all others, in order."""

    def deliver_after_inbox(self, cell: Cell, item: Any) -> None:
        """Bring an item to a cell that has waited for the messages in the cell's inbox."""

    def route_reply(
        self, reply: Any, source: Cell, what: str, envelope: MessageEnvelope | None = None
    ) -> Any:
        """Return the object to settle so that *reply* gets its outcome from *source*.

        If it is one of several to the same *envelope*, the sender of the envelope gets it.
        """
        ...

    def when_quiet(self, system: System, callback: Callable[[], None]) -> None:
        """Call *callback*, once, when no message is under way in *system* and no handler runs."""

    def call(self, function: Callable[..., Any], args: Any, kwargs: Any) -> Any:
        """Call a function of the outside world for `free_call`."""
        ...

    def report_failure(self, cell: Cell, message: Any, error: BaseException) -> None:
        """Note an exception of a handler that no sender receives."""

    def new_reply_future(self, cell: Cell) -> asyncio.Future[Any]:
        """Make the future in which a task awaits a reply; to cancel it is to leave, as a sender."""
        ...

    def asker_left(self, cell: Cell) -> None:
        """Learn that the sender of a message to a cell has left: the message is not to be kept."""

    async def let_others_run(self) -> None:
        """Let the event loop have a turn, in a coroutine that sends much and waits for nothing."""

    def signals(
        self, system: System, callback: Callable[[str], object]
    ) -> AbstractContextManager[None]:
        """Call a function with the name of each signal that asks the process to end.

        At SIGUSR1, print the dump of the system.
        """
        ...

    def record_dead_letter(self, message: Any, target: str, lost: str) -> None:
        """Learn of a dead letter for the actor of this full path; *lost* as in `dead_letter`."""

    def record_found_closed(self, cell: Cell) -> None:
        """Learn that what somebody does depends on *cell* having stopped taking messages."""

    def record_state_read(self, cell: Cell) -> None:
        """Learn that what somebody does depends on how many messages *cell* has handled."""

    def record_restart(self, cell: Cell, error: BaseException) -> None:
        """Learn that an actor has got a new instance, because of *error*."""

    def record_out_of_fuel(self, path: str) -> None:
        """Learn that a program of *path* has run long without waiting, and goes on."""
