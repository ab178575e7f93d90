"""`Cell`: what the runtime keeps for one actor: its instance, its mailbox and its state.

This class holds the data, and puts items into the mailbox. `ActorCell` adds what a ref does, and
how handlers run. `TurnTaker` is the state machine.

Invariants:

* A cell runs one handler at a time. Handlers that overlap have a cell each: see `Router`.
* A plain cell is `IDLE` only if no message waits. So an ask on the sender's stack cannot overtake
  an earlier message.

Most actors have no children, watchers or settings. So those fields are in `CellExtras`, which is
allocated on first use.
"""

from collections import deque
from collections.abc import Callable, Iterator
from contextvars import Context
from typing import TYPE_CHECKING, Any, ClassVar, Final, override

from effactor.actors._actor import Actor, ActorContext
from effactor.actors._behavior import Behavior
from effactor.actors._envelope import SendOptions
from effactor.actors._errors import unhandled_by
from effactor.actors._ref import ActorRef
from effactor.events import Started
from effactor.programs._program import Program
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.timer_handle import TimerHandle
from effactor_interpreters.runtime.state.cell_extras import CellExtras
from effactor_interpreters.runtime.state.closed_mailbox import (
    ClosedMailbox,
    stopped_error,
    why_stopped,
)
from effactor_interpreters.runtime.state.dead_letters import (
    NOBODY,
    Refusal,
    emit_dropped,
    refuse,
)
from effactor_interpreters.runtime.state.envelope import MessageEnvelope, unpack_item
from effactor_interpreters.runtime.state.handler_outcomes import NO_MESSAGE
from effactor_interpreters.runtime.state.mailbox import MessageQueue
from effactor_interpreters.runtime.state.replies import (
    Reply,
    Wait,
    WaitEdge,
    reject,
)
from effactor_interpreters.runtime.state.runs import OwnerInSystem, Sender
from effactor_interpreters.runtime.state.system_messages import (
    FailureNotice,
    StateDeleted,
    StopRequest,
    SystemMessage,
)
from effactor_interpreters.runtime.turns.turn import (
    IDLE,
    STOPPED,
    SUSPENDED,
    Driver,
    TurnTaker,
)

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.configuration import (
        Configuration,
        Routing,
        ThreadRunner,
    )
    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.runtime.turns.current_task import (
        GeneratorCoroutine,
    )


_SPARE_MAILBOXES: Final = 64
"""How many empty deques a system keeps for reuse as mailboxes, to avoid allocations."""


class Cell(OwnerInSystem, TurnTaker["System"]):
    """One actor: its instance, its mailbox, its state and its parent."""

    __slots__ = (
        "__weakref__",  # anyio treats a cell as a task, and holds weak references to tasks
        "actor",
        "behavior",
        "extras_if_made",
        "handling",
        "mailbox",
        "parent",
        "ref",
        "system",
    )

    is_plain: ClassVar[bool] = False  # true if the actor has no settings, such as middleware
    is_worker: ClassVar[bool] = False  # true if it handles some of another cell's messages
    is_elsewhere: ClassVar[bool] = False  # true for the proxy of an actor in another process

    ref: ActorRef[Any]
    actor: Actor[Any]
    behavior: Behavior  # the current table of message handlers

    def __init__(self, system: System, parent: Cell | None, variables: Context) -> None:
        """Initialize the fields. The subclass must then set `ref` and call `adopt`."""
        # `super()` would be slower, and this line runs for every spawn.
        TurnTaker.__init__(self, variables)  # pyright: ignore[reportUnknownMemberType]
        self.system: System = system
        self.parent: Cell | None = parent
        # None while no message waits, because even an empty deque is large.
        self.mailbox: deque[Any] | ClosedMailbox | None = None
        # The message being handled, but only while a program that the handler returned is running.
        # It becomes `STASHED` if the program stashes the message. At other times it is
        # `NO_MESSAGE`.
        self.handling: object = NO_MESSAGE
        self.extras_if_made: CellExtras | None = None

    def adopt(self, actor: Actor[Any]) -> None:
        """Make *actor* this cell's instance."""
        self.actor = actor
        self.behavior = type(actor).__effactor_behavior__
        actor._cell = self

    # ------------------------------------------------------------ the actor's properties

    @property
    @override
    def full_path(self) -> str:
        return f"/{self.system.name}{self.ref.path}"

    @property
    def context(self) -> ActorContext:
        """What the actor sees as `self.context`."""
        return self.system.context_of(self)

    @property
    def extras(self) -> CellExtras:
        """The rarely needed fields, such as children and watchers. Allocated on first use."""
        if self.extras_if_made is None:
            self.extras_if_made = CellExtras()
        return self.extras_if_made

    @property
    def children(self) -> dict[str, Cell]:
        """Living children by name."""
        return {} if self.extras_if_made is None else self.extras_if_made.children

    @property
    @override
    def killed(self) -> str | None:
        """The reason why a stop cancelled the running handler, or None if that has not happened."""
        return None if self.extras_if_made is None else self.extras_if_made.killed

    @property
    def configuration(self) -> Configuration | None:
        """The actor's settings, such as middleware, or None if it uses only the defaults."""
        return None if self.extras_if_made is None else self.extras_if_made.configuration

    @property
    def handler_threads(self) -> ThreadRunner | None:
        """The threads that run the `def` handlers, or None if those run on the event loop."""
        extras = self.extras_if_made
        if extras is None or extras.configuration is None:
            return None
        return extras.own_thread or extras.configuration.dispatcher

    @property
    def own_router(self) -> Routing | None:
        """The router that distributes this actor's messages among workers, or None."""
        return None

    @property
    def has_handler_context(self) -> bool:
        """Whether the running handler has its own copy of the actor's context variables."""
        return False

    @property
    def front(self) -> Cell:
        """The actor's main cell, which holds the mailbox.

        This is `self`, except in the helper cells that run an actor's concurrent handlers.
        """
        return self

    @property
    def queue(self) -> MessageQueue | None:
        """The mailbox if it is a `MessageQueue`. None for a plain actor or a closed mailbox."""
        mailbox: object = self.mailbox
        return mailbox if type(mailbox) is MessageQueue else None  # pyright: ignore[reportUnnecessaryComparison] - it poses as a deque

    @property
    def topic_subscriber(self) -> Cell | None:
        """The actor that should receive the topics that this actor's class subscribes to.

        That is normally the actor itself. A pool must subscribe only once, so its first worker
        returns the pool, and its other workers return None.
        """
        return self

    def drivers(self) -> Iterator[Driver]:
        """Yield the `Driver` of each of this actor's unfinished handlers."""
        if self.driver is not None:
            yield self.driver
        if self.own_router is None:
            return
        for routee in self.own_router.routees:
            # Include only the workers that are part of this actor. A pool's workers are separate
            # actors.
            if routee.front is self:
                yield from routee.drivers()

    def mark_started(self) -> None:
        """Emit the `Started` event, and activate the actor's stop policy."""
        system = self.system
        if system.observed and Started in system.events._wanted:
            system.events._emit(Started(self.ref.path, self.clock()))
        if self.configuration is not None and self.configuration.policy is not None:
            self.configuration.policy.begin(self)

    def priority_of(self, message: object) -> int:
        """Return the priority of *message* to use if its sender did not set a priority."""
        return (self.own_router or self).behavior.priority_of(type(message))

    @property
    def is_replying(self) -> bool:
        """Whether a program that a message handler returned is currently running."""
        return self.handling is not NO_MESSAGE

    @property
    def starting(self) -> bool:
        """Whether `on_started` has yet to begin."""
        return self.extras_if_made is not None and self.extras_if_made.starting

    @property
    def ended(self) -> str:
        """The reason why the actor is stopping or has stopped. Empty while it is running."""
        mailbox = self.mailbox
        if type(mailbox) is ClosedMailbox:
            return mailbox.reason
        return "" if self.extras_if_made is None else self.extras_if_made.ended

    @property
    def is_alive(self) -> bool:
        """Whether the actor still accepts messages."""
        if type(self.mailbox) is ClosedMailbox:
            return False
        extras = self.extras_if_made
        return extras is None or not extras.ended

    @property
    def closed(self) -> bool:
        """Whether the mailbox has been closed, so that it rejects every item."""
        return type(self.mailbox) is ClosedMailbox

    # ------------------------------------------------------------ asking and telling

    def idle_cell(self) -> Cell | None:
        """Return a cell that can handle a message for this actor immediately, or None."""
        return self if self.is_plain and self.state == IDLE else None

    def edge(self) -> WaitEdge | None:
        """Return the ask that this actor is blocked on, for deadlock detection.

        Return None if there is no such ask, or if the ask has a timeout.
        """
        driver = self.driver
        if driver is None or self.state != SUSPENDED or not isinstance(driver.waiting, Wait):
            return None
        edge = None if self.has_timeout else driver.waiting.edge()
        return None if edge is None or self.system.world.is_reply_in_transit(edge) else edge

    # ------------------------------------------------------------ implemented by `ActorCell`

    def tell_nowait(self, message: object, options: SendOptions | None = None) -> None:
        raise NotImplementedError

    def send(
        self, message: object, options: SendOptions | None, fiber: Fiber[Sender] | None
    ) -> Any:
        """Send a message. Return an object to wait on if the mailbox is full, otherwise None."""
        raise NotImplementedError

    def on_wait_for_child(self, child: Cell) -> None:
        """Break the deadlock, if waiting for the end of *child* would close a cycle of waits."""
        raise NotImplementedError

    def process(self, inbox: Any) -> None:
        """Handle a batch of items from the deque *inbox*, until a handler has to wait."""
        raise NotImplementedError

    def finish(self, work: Any, message: object = NO_MESSAGE) -> GeneratorCoroutine[Any, Any]:
        """Run the program or awaitable that a handler or hook returned, and return its result."""
        raise NotImplementedError

    def run_program(
        self, program: Program[Any, Any, Any], context: Context | None = None
    ) -> GeneratorCoroutine[Any, Any]:
        """Run a program on behalf of this actor. Call this only from its handlers or hooks.

        *context* is that of a `run_free`. It is None for a program that the handler returns.
        """
        raise NotImplementedError

    def run_fiber(self, fiber: Fiber) -> None:
        """Resume one of this actor's programs now, unless the actor has crashed."""
        raise NotImplementedError

    # ------------------------------------------------------------ the mailbox

    def accept(self, item: object) -> None:
        """Append a delivered item to the mailbox, and schedule the actor if it is idle."""
        mailbox = self.mailbox
        if mailbox is not None:
            mailbox.append(item)
            return
        spare = self.system.mailboxes
        opened: deque[Any] = spare.pop() if spare else deque()
        opened.append(item)
        self.mailbox = opened
        if self.state == IDLE:
            self.enqueue()

    def put_first(self, item: object) -> None:
        """Put an item at the front of the mailbox. This does not schedule the actor."""
        if self.mailbox is None:
            self.mailbox = self.system.world.new_mailbox(self)
        self.mailbox.appendleft(item)

    def fail_soon(self, notice: FailureNotice | StateDeleted) -> None:
        """Make the actor act on *notice*, usually by a restart, before its next message."""
        if self.is_alive:
            self.put_first(notice)
            if self.state == IDLE:
                self.enqueue()

    def refuse(self, item: object) -> None:
        """Reject an item because the actor is stopping: fail an ask, or dead-letter a tell."""
        message, reply = unpack_item(item)
        if isinstance(message, StopRequest):
            return
        if type(message) is MessageEnvelope:
            if self.system.traced and (reply is None or not reply.done()):
                emit_dropped(message, stopped_error(self, message.message))
            if message.timer is not None:
                if message.timer.is_cancelled:
                    return
                message.timer.take()
            message = message.message
        if isinstance(message, SystemMessage) and message.carries_message:
            message = message.about
        if reply is not None:
            reject(reply, stopped_error(self, message))
        elif not isinstance(message, SystemMessage):
            self.system.dead_letter(message, self.full_path, why_stopped(self), NOBODY)

    def unhandled(self, message: object, reply: Reply | None) -> None:
        """Reject *message* because the actor has no handler for it."""
        error = unhandled_by(self.full_path, message, self.behavior.handled)
        refuse(self, message, reply, Refusal(error))

    # ------------------------------------------------------------ handling queued messages

    @override
    def handle_mailbox(self) -> None:
        self.process(self.mailbox)

    @override
    def check_mailbox(self) -> None:
        mailbox = self.mailbox
        if mailbox:
            self.enqueue()
        elif type(mailbox) is deque:
            self.mailbox = None
            if len(self.system.mailboxes) < _SPARE_MAILBOXES:
                self.system.mailboxes.append(mailbox)

    # ------------------------------------------------------------ as the owner of fibers

    @override
    def call_later(self, seconds: float, callback: Callable[[], None], what: str) -> TimerHandle:
        """Call *callback* after *seconds*, unless the actor has crashed by then."""

        def unless_crashed() -> None:
            # A normal stop cancels the actor's timers, but a crash does not. The timer must not
            # resume a crashed actor's program.
            if self.state != STOPPED:
                callback()

        return super().call_later(seconds, unless_crashed, what)

    # ------------------------------------------------------------ as an asyncio task

    @override
    def get_name(self) -> str:
        """Return the actor's path."""
        return self.ref.path


def is_busy(cell: Cell) -> bool:
    """Return whether the actor is handling a message or has messages waiting."""
    if cell.state not in {IDLE, STOPPED} or cell.mailbox:
        return True
    return cell.own_router is not None and bool(cell.own_router.busy)
