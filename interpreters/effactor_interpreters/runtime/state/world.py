"""`World`: all that the actor runtime needs from outside itself, such as time and delivery.

`LiveWorld` and `SimulatedWorld` implement it. So the same runtime runs in both. You need a new
world only to run real actors under other rules. To give programs a new meaning, see
`fibers/owner.py`.

`World` stands at the end of this module. It is the sum of one small protocol for each purpose:

* `Time` and `RandomSource`: what would differ from one run to the next
* `Scheduling`: the event loop
* `MessageRoute` and `ReplyRoute`: the way of a message to its actor, and of the reply back
* `Stopping`: when handlers are cancelled and actors stop
* `UserCalls` and `Environment`: the user's functions; databases, servers and other processes

The runtime depends on the result or the effect of each of these methods. What it only reports goes
to the world's `RuntimeObserver`, whose methods are optional. Stream agents are a library above the
runtime. They report to the simulator through `stream_observer`, which is None in other worlds.
"""

from collections import deque
from collections.abc import Callable, Coroutine, Mapping, Sequence
from contextlib import AbstractContextManager
from typing import TYPE_CHECKING, Any, Protocol

from effactor_interpreters.fibers.timer_handle import TimerHandle
from effactor_interpreters.runtime.state.step_hooks import StepHooks

if TYPE_CHECKING:
    import asyncio
    from datetime import datetime
    from random import Random
    from uuid import UUID

    from effactor.actors._errors import Deadlock
    from effactor.actors._ref import HowToStop
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.envelope import MessageEnvelope
    from effactor_interpreters.runtime.state.hosts import Hosts, RunningHost
    from effactor_interpreters.runtime.state.parts import Part
    from effactor_interpreters.runtime.state.replies import Reply
    from effactor_interpreters.runtime.state.runtime_observer import RuntimeObserver
    from effactor_interpreters.runtime.state.stream_observer import StreamObserver
    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.runtime.state.system_names import SystemNames
    from effactor_interpreters.storage.broadcast import Broadcast, BroadcastOwner
    from effactor_interpreters.storage.database import Database


class LoopEnd(Protocol):
    """Detects that a system's event loop closes before the system has been shut down."""

    def release(self) -> None:
        """Stop watching: the system is shut down."""

    def on_loop_closed(self) -> None:
        """End the system: its loop has closed."""


class Time(Protocol):
    """The clocks and the timers."""

    def clock(self) -> float:
        """Return the time of a monotonic clock, in seconds."""
        ...

    def now(self) -> datetime:
        """Return the time of day, in UTC."""
        ...

    def call_later(self, seconds: float, callback: Callable[[], None], what: str) -> TimerHandle:
        """Call *callback* after *seconds*.

        Args:
            what: The label of the timer in reports. Its class gives the simulator the kind of the
                timer: see `fibers/timer_labels.py`.
        """
        ...


class RandomSource(Protocol):
    """Random numbers and ids. In the simulator, they depend only on its seed."""

    @property
    def random(self) -> Random:
        """Source of all random numbers that programs see. It is no source of secrets."""
        ...

    def uuid(self) -> UUID:
        """Generate the result of a `free_uuid`."""
        ...

    def identity(self) -> str:
        """Generate a unique id of 32 hexadecimal digits."""
        ...

    def secret(self) -> str:
        """Generate 32 hexadecimal digits that no id and no random number of a program reveals."""
        ...

    def process_name(self) -> str:
        """Return a text by which an operator can find this process. It need not be unique."""
        ...


class Scheduling(Protocol):
    """The event loop on which actors run, and the way to it from other threads."""

    def loop(self) -> asyncio.AbstractEventLoop:
        """Return the event loop on which handlers' coroutines run."""
        ...

    def on_system_bound(self, system: System) -> LoopEnd | None:
        """Register a system that has attached to the event loop.

        If the loop could close before the system shuts down, return an object that watches for
        that.
        """
        ...

    def schedule(self, drain: Callable[[], None]) -> None:
        """Schedule a call of *drain*, which runs the actors that are ready."""

    async def let_others_run(self) -> None:
        """Yield to the event loop. Called when a coroutine sends many messages without waiting."""

    def is_on_loop(self) -> bool:
        """Return whether the caller is running on this world's event loop."""
        ...

    def from_thread(self, what: str, function: Callable[[], object]) -> None:
        """Schedule *function* on the event loop. This may be called from any thread.

        Raises:
            RuntimeError: If the loop is closed.
        """
        ...

    def simulates_callback_of_thread(self) -> bool:
        """Return whether a simulated thread's callback waits, so that a message could pass it."""
        ...

    def runner_of_test(self) -> Callable[[Coroutine[Any, Any, Any]], Any] | None:
        """If the caller is a test that drives the event loop itself, return a way to do so.

        The returned function runs the loop until a coroutine has ended, and returns its result.
        """


class MessageRoute(Protocol):
    """How a message gets into a mailbox.

    Live, it is there as soon as it is sent. In the simulator it is *in transit* until the search
    lets it arrive.
    """

    def deliver(self, cell: Cell, item: object, *, urgent: bool = False) -> None:
        """Deliver an item to an actor. An *urgent* stop request goes ahead of all other items."""

    def deliver_after_inbox(self, cell: Cell, item: object) -> None:
        """Deliver a system message that was held back until earlier messages had left the inbox."""

    def put_back(self, cell: Cell, items: list[object]) -> None:
        """Return *items* to the front of an actor's mailbox, keeping their order."""

    def new_mailbox(self, cell: Cell) -> deque[object]:
        """Create a mailbox on demand, so that `Cell.put_first` can add an item to it."""
        ...

    def wake(self, cell: Cell) -> None:
        """Schedule an actor to handle the messages that have arrived in its `MessageQueue`."""

    def count_in_transit(self, cell: Cell) -> int:
        """Count the messages that were sent to *cell*, and have not reached its mailbox."""
        ...

    def items_in_transit(self, cell: Cell) -> list[object]:
        """List the mailbox items that are in transit to *cell*, without removing them."""
        ...

    def take_in_transit(self, cell: Cell) -> list[object]:
        """Remove and return, in order, the messages that are still in transit to *cell*."""
        ...


class ReplyRoute(Protocol):
    """How the outcome of an ask gets back to the asker, and how an ask ends without one."""

    def new_reply_future(self, cell: Cell) -> asyncio.Future[Any]:
        """Make the future in which a task awaits a reply. Cancelling it cancels the ask."""
        ...

    def route_reply(
        self, reply: Reply, source: Cell, what: str, envelope: MessageEnvelope | None = None
    ) -> Reply:
        """Wrap *reply* so that this world controls when the outcome from *source* arrives.

        The outcome goes to the sender of *envelope*, or by default to the caller. *what* is "end"
        for a join, and "item" for an item of a streamed reply.
        """
        ...

    def is_reply_in_transit(self, reply: object) -> bool:
        """Return whether an outcome for *reply* has been sent but has not arrived yet."""
        ...

    def on_ask_cancelled(self, cell: Cell) -> None:
        """Called when an ask to *cell* is cancelled or times out, so its message can be removed."""

    def breaks_deadlock_later(self, asker: Cell, target: Cell, deadlock: Deadlock) -> bool:
        """Return whether this world will break the deadlock later, by failing one of its actors.

        If not, the caller must fail *asker* now.
        """
        ...


class Stopping(Protocol):
    """The moments at which actors stop, and the failures that no sender receives."""

    def cancel_handler(self, cell: Cell) -> None:
        """Cancel a killed actor's handler at its current `await`, or else at its next `await`."""

    def stops_immediately(self, cell: Cell, mode: HowToStop) -> bool:
        """Return whether an idle actor may stop immediately, without a queued stop request."""
        ...

    def when_quiet(self, system: System, callback: Callable[[], None]) -> None:
        """Call *callback* once, when no message is in transit and no handler is running."""

    def report_failure(
        self, cell: Cell, message: object, error: BaseException, *, restarts: bool = False
    ) -> None:
        """Report a handler's exception when no sender is waiting to receive it.

        *restarts* says that the supervisor has already decided to restart the actor.
        """


class UserCalls(Protocol):
    """The calls of `free_call` and `free_thread`, which a simulation may answer or fail."""

    def call(
        self, function: Callable[..., object], args: Sequence[object], kwargs: Mapping[str, object]
    ) -> Any:
        """Call a user's function on behalf of `free_call`."""
        ...

    def call_via_thread(
        self,
        in_thread: Callable[[Callable[[], object]], object],
        function: Callable[..., object],
        args: Sequence[object],
        kwargs: Mapping[str, object],
    ) -> object:
        """Call a user's function on behalf of `free_thread`.

        *in_thread* takes a callable, runs it in a thread, and returns an awaitable.
        """
        ...

    def step_hooks(self) -> StepHooks:
        """Return new hooks for the web framework that this process uses, if any."""
        ...


class Environment(Protocol):
    """Databases, servers, other processes and signals. The simulator has models of them."""

    def database(self, path: str) -> Database:
        """Open the database at *path*."""
        ...

    def broadcast(self, url: str, owner: BroadcastOwner) -> Broadcast:
        """Return a new connection, not yet open, to the notifications of a Postgres database."""
        ...

    def outbox_holders(self) -> list[str]:
        """Return the outbox leases of all running systems, if this world does not renew them."""
        ...

    def redis_clients(self, system: System) -> Part:
        """Return the system's clients for Redis mailboxes, creating them on first use."""
        ...

    def cores(self) -> int:
        """Return the default number of host processes for a dispatcher."""
        ...

    async def start_host(self, hosts: Hosts) -> RunningHost:
        """Start one host process of the kind that *hosts* describes."""
        ...

    def signals(
        self, system: System, callback: Callable[[str], object]
    ) -> AbstractContextManager[None]:
        """Within the `with` block, call *callback* with the name of each termination signal.

        On SIGUSR1, print the system's dump.
        """
        ...


class World(
    Time,
    RandomSource,
    Scheduling,
    MessageRoute,
    ReplyRoute,
    Stopping,
    UserCalls,
    Environment,
    Protocol,
):
    """All that the runtime needs from outside itself.

    The flags `inline`, `direct` and `instant` enable fast paths. The simulator sets none of them,
    because there each message is an event of its own.

    Attributes:
        inline: Whether an idle actor may handle an ask on the sender's stack.
        direct: Whether a sender may put its message into the mailbox without `deliver`.
        instant: Whether delivery is immediate, so that an idle actor may stop without a
            `StopRequest`.
        is_simulated: Whether the simulator controls the order of events.
        reaches_servers: Whether real servers are contacted. The simulator uses in-memory stores
            instead.
        names: Generates names for unnamed systems.
    """

    inline: bool
    direct: bool
    instant: bool
    is_simulated: bool
    reaches_servers: bool
    names: SystemNames

    @property
    def observer(self) -> RuntimeObserver:
        """Is told of what needs no answer. `RuntimeObserver()` ignores everything."""
        ...

    @property
    def stream_observer(self) -> StreamObserver | None:
        """The simulator's view of stream agents, or None in production."""
