"""`Configuration`: an actor's non-default settings, such as middleware or a router.

Higher layers of the runtime create the objects in a configuration. The protocols here declare the
methods that lower layers may call on those objects.
"""

from collections.abc import Callable, Collection, Sequence
from contextvars import Context
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Protocol, final

from effactor._internal.arguments import seconds
from effactor.actors._behavior import Behavior
from effactor.actors._envelope import Middleware, Next
from effactor.actors._mailbox_order_and_overflow import Inbox
from effactor.actors._spawn_options import Props

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.envelope import MessageEnvelope
    from effactor_interpreters.runtime.state.replies import WaitEdge
    from effactor_interpreters.runtime.state.thread_run import ThreadRun
    from effactor_interpreters.runtime.turns.current_task import Steps
    from effactor_interpreters.runtime.turns.turn import Driver
    from effactor_interpreters.storage.store import StoredName


class Routing(Protocol):
    """Distributes one actor's messages among workers, called routees. See `Router`."""

    @property
    def routees(self) -> Collection[Cell]:
        """The workers that handle the actor's messages."""
        ...

    @property
    def busy(self) -> Sequence[Cell]:
        """The workers that are handling a message."""
        ...

    @property
    def free(self) -> bool:
        """Whether a worker can take a message now."""
        ...

    @property
    def is_waiting_for_handlers(self) -> bool:
        """Whether the actor is waiting for its running handlers so that it can restart."""
        ...

    @property
    def max_concurrency(self) -> int | None:
        """The most messages that can be handled concurrently, or None for no limit."""
        ...

    @property
    def behavior(self) -> Behavior:
        """The table that maps message types to the workers' handlers."""
        ...

    def contexts(self) -> list[Context]:
        """Return all `contextvars.Context` objects of the workers.

        Each worker has two: the context in use, and a template that is copied for each handler.
        """
        ...

    def idle_workers(self) -> list[Cell]:
        """Return the idle pool workers. The first is the default choice for the next message."""
        ...

    def prefer(self, worker: Cell) -> None:
        """Let one of the `idle_workers` take the next message."""

    def take_idle(self) -> Cell | None:
        """Reserve and return a worker for one message. Return None if no worker is free."""

    def share(self) -> None:
        """Let idle workers take messages from the mailbox."""

    def dispatch(self, item: Any) -> None:
        """Give a mailbox item to an idle worker."""

    def needs(self, message: Any) -> bool:
        """Return whether a running handler of the stopping actor may be waiting for *message*."""
        ...

    def on_messages_while_busy(self) -> None:
        """React to messages that arrive while the actor is busy.

        A restart may be waiting for the running handlers, which may in turn be waiting for one of
        the new messages. In that case, schedule a check that lets those messages through.
        """

    def edge(self) -> WaitEdge | None:
        """Return a wait-for edge to the worker that is holding up the next message, if any.

        Deadlock detection follows these edges.
        """

    def when_quiet(self, reply: Any) -> None:
        """Complete *reply* as soon as all handlers have finished."""

    def begin(self) -> Steps[None]:
        """Start the worker actors, if this is a pool."""
        ...

    def wait_for_handlers(self) -> Steps[None]:
        """Wait until all running handlers have finished."""
        ...

    def retire(self) -> None:
        """Forget a pool's current workers, because a restart is replacing them."""

    def end(self, mode: str, reason: str) -> Steps[None]:
        """Wait for the handlers of the stopping actor. If *mode* is `now`, cancel them."""
        ...

    def cut_off(self) -> Sequence[tuple[Cell, Driver]]:
        """Halt the workers as in a crash. Return each busy worker with its `Driver`."""
        ...


class StopRule(Protocol):
    """Stops an actor as its `stop_policy` says. See `lifecycle/idle_and_self_stop.py`."""

    def begin(self, cell: Cell) -> None:
        """Start applying the policy, now that the actor can receive messages."""

    def ends_with(self, message: object) -> bool:
        """Return whether the actor will stop after handling *message*."""
        ...

    def on_handled(self, cell: Cell, message: object) -> None:
        """Apply the policy after the actor has handled *message*."""

    def end(self) -> None:
        """Stop applying the policy, because the actor is stopping."""


class VirtualActivation(Protocol):
    """The state that a virtual actor keeps across its stops and starts. See `Activation`."""

    @property
    def cell(self) -> Cell:
        """The most recently started instance of the actor."""
        ...

    @property
    def pending_count(self) -> int:
        """How many messages are waiting for the actor to start again."""
        ...

    def keep_for_next_start(self, cell: Cell, item: Any) -> bool:
        """Keep an item until the actor starts again. Return False if the caller must reject it."""
        ...

    def forget_cancelled_asks(self) -> None:
        """Drop the pending asks whose senders are no longer waiting."""

    def before_start(self) -> Steps[None]:
        """Add the virtual actor's id to the registry store. This runs before `on_started`."""
        ...

    def on_start_failed(self, error: BaseException) -> None:
        """Remember the exception from `on_started`, so that the waiting asks can fail with it."""

    def after_stop(self) -> Steps[None]:
        """Remove the virtual actor's id from the registry store. This runs after `on_stopped`."""
        ...


class ThreadRunner(Protocol):
    """Runs `def` handlers in threads. See `Dispatcher`."""

    async def run(
        self, cell: Cell, envelope: MessageEnvelope, handler: Callable[..., Any], message: object
    ) -> Any:
        """Run a handler in a thread, and return what it returns."""


class ActorThread(ThreadRunner, Protocol):
    """The thread of one actor, which also runs its hooks. See `OwnThread`."""

    async def run_hook(self, cell: Cell, hook: Callable[[], object]) -> object:
        """Run a hook in the thread, and return what it returns."""

    async def serve_run(self, run: ThreadRun) -> object:
        """Let the thread do a run, and return what `ThreadRun.work` returns."""

    def was_just_used(self, cell: Cell) -> bool:
        """Return whether a handler has returned within the last `LINGER` seconds."""
        ...

    def end(self) -> None:
        """End the thread."""


class StoredState(Protocol):
    """The state of a persistent actor in its store. See `Persistence`."""

    name: StoredName

    async def restore(self) -> object:
        """Give the actor its stored state, if there is one."""

    async def refuse_changes_of_hooks(self) -> None:
        """Raise if the hooks that followed `restore` have changed a stored state."""

    def abandon_lease(self) -> None:
        """Give up the actor's lease, if it has one, without waiting for the store."""

    def on_ask_without_timeout(self, envelope: MessageEnvelope) -> None:
        """Make sure that an ask to the actor cannot hang in a cycle across replicas."""


@final
@dataclass(eq=False, repr=False, slots=True)
class Configuration:
    """An actor's settings, and the objects that implement them."""

    props: Props  # the options that the actor was spawned with
    persistence: StoredState | None = None  # stores the state of a persistent actor
    has_limits: bool = False  # true if `time_to_live` or `policy` is set
    is_bare: bool = False  # true if these settings allow messages without envelopes
    inbox: Inbox | None = None  # holds the waiting messages, if a plain deque is not enough
    time_to_live: float | None = None  # the default for how many seconds a message may wait
    middlewares: tuple[Middleware, ...] = ()  # the outermost first
    # The `next_fn` to pass to the outermost middleware. It is built when the first message arrives.
    inner_chain: Next | None = None
    policy: StopRule | None = None  # decides when the actor stops by itself
    dispatcher: ThreadRunner | None = None  # if set, runs the `def` handlers in threads
    router: Routing | None = None  # if set, the actor handles several messages concurrently
    # For an actor in another process: whether that process has sent us the actor's stop policy and
    # subscriptions.
    has_host_settings: bool = False
    activation: VirtualActivation | None = None  # set only for a virtual actor

    def __post_init__(self) -> None:
        mailbox = self.props.mailbox
        if mailbox is not None:
            self.inbox = mailbox.open()
            self.time_to_live = seconds("mailbox", "time_to_live", mailbox.time_to_live)
        self.middlewares = self.props.middlewares or ()

    def add_middleware(self, middleware: Middleware) -> None:
        """Add a middleware as the innermost one, before the actor has started."""
        self.middlewares = (*self.middlewares, middleware)
        self.update_flags()

    def update_flags(self) -> None:
        """Compute `has_limits` and `is_bare` again, after a setting was added."""
        self.has_limits = self.time_to_live is not None or self.policy is not None
        self.is_bare = not (self.has_limits or self.dispatcher or self.middlewares)
