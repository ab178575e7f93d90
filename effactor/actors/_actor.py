"""`Actor`, the base class of actors, and `ActorContext`, the type of `self.context`."""

from collections.abc import Callable, Coroutine, Iterable, Mapping
from functools import wraps
from typing import (
    TYPE_CHECKING,
    Any,
    ClassVar,
    Final,
    Generic,
    Literal,
    Protocol,
    TypeAlias,
    TypeVar,
    Unpack,
    cast,
    overload,
    override,
)

from effactor._internal import defaults
from effactor._internal.applications import add_application
from effactor._internal.arguments import Duration, check_type
from effactor._internal.typevars import M
from effactor.actors._behavior import Behavior
from effactor.actors._behavior_builder import behavior_of
from effactor.actors._checks import is_name
from effactor.actors._class_mistakes import containers_of, refuse_near_misses
from effactor.actors._context import Orchestration, Scheduling
from effactor.actors._envelope import Asking, Envelope, Middleware, SendOptions
from effactor.actors._mailboxes import Mailbox
from effactor.actors._message import Message, Query
from effactor.actors._method_mistakes import warn_of_calls_as_messages
from effactor.actors._methods import decorate_overrides, function_of, is_method_message
from effactor.actors._ref import ActorRef
from effactor.actors._spawn_options import DEFAULT, Props, SpawnOptions, props
from effactor.actors._subscribed import SubscriptionLike, TopicLike
from effactor.actors._supervision import StopMode, StopPolicy, SupervisorStrategy
from effactor.programs._forgotten import refuse_forgotten_steps
from effactor.programs._program import Program

if TYPE_CHECKING:
    from effactor.actors._context import AnAgent
    from effactor.actors._task import Task, TaskResult

M_contra = TypeVar("M_contra", contravariant=True, default=Any)


class ActorContext(Orchestration, Scheduling, Protocol):
    """The interface of `self.context`: information about an actor, and its operations.

    A handler or hook that runs in a thread can use the timers, `watch`, `unwatch`, `become`,
    `unbecome`, `unstash_all` and `delete_state` directly. For what it would await, it calls
    `self.context.system.block_on(...)`.
    """

    @property
    def self_ref(self) -> ActorRef[Any]:
        """The actor's own ref."""
        ...

    @property
    def parent(self) -> ActorRef[Any] | None:
        """The ref of the parent actor; None if the system spawned this actor."""
        ...

    @property
    def children(self) -> Mapping[str, ActorRef[Any]]:
        """Refs of the running children by name, in the order of their start."""
        ...

    @property
    def message(self) -> Envelope:
        """The envelope of the message that is being handled.

        Raises:
            RuntimeError: If no message is being handled, or the message has no envelope.
        """
        ...

    @property
    def system(self) -> Any:
        """The `ActorSystem` of this actor."""
        ...

    def spawn[M](
        self,
        actor: Callable[[], Actor[M]],
        name: str | None = None,
        **options: Unpack[SpawnOptions],
    ) -> Coroutine[Any, Any, ActorRef[M]]:
        """Start a child actor; it stops when this actor stops.

        Args:
            actor: The actor's class, or a function without arguments that returns an actor.
            name: Name among its siblings; None derives it from the class's name.
            options: How the actor runs; see `SpawnOptions`.

        Returns:
            A coroutine. It returns the child's ref after the child's `on_started` has finished.
        """
        ...

    def tell[M](
        self, target: Target[M] | str, /, message: M, *, options: SendOptions | None = None
    ) -> Coroutine[Any, Any, None]:
        """Send a message to an actor, or to a new temporary child.

        Args:
            target: A ref, a path, or the class (or factory) of a new child. The child needs a stop
                policy.
            message: The message.
            options: Headers, priority and the like, or None.

        Returns:
            A coroutine. It raises `TypeError` if the child's stop policy is `StopMode.NEVER`, and
            `ActorNotFound` if no actor has the path.
        """
        ...

    def stop_self(
        self, mode: Literal["graceful", "after_current", "now"] = "graceful"
    ) -> Coroutine[Any, Any, None]:
        """Stop this actor after it has handled the earlier messages; see `ref.stop`."""
        ...

    def run_free[A, E](self, program: Program[A, E]) -> Coroutine[Any, Any, A]:
        """Run a program as this actor and return its result. A failure is raised."""
        ...

    def become(self, *handlers: Callable[[Any], Any]) -> None:
        """Replace this actor's handlers, from the next message on; see `effactor.actors.become`.

        Args:
            handlers: Functions of one message, usually bound methods such as `self.locked`.

        Raises:
            TypeError: As `effactor.actors.become` does.
            RuntimeError: If no handler of this actor is running, or one of *handlers* is
                a method of another actor.
        """
        ...

    def unbecome(self) -> None:
        """Restore the handlers of the class, from the next message on.

        Raises:
            RuntimeError: If no handler of this actor is running.
        """
        ...

    def unstash_all(self) -> int:
        """Return all stashed messages to the front of the mailbox.

        Returns:
            The number of these messages; see `effactor.actors.unstash_all`.

        Raises:
            RuntimeError: If no handler of this actor is running.
        """
        ...

    def delete_state(self) -> None:
        """Delete this persistent actor's state and timers, with the commit of the running handler.

        The handler continues, and its reply and the messages that it tells are delivered as usual.
        Its changes of the state are dropped, and so are its timers, even those that it sets after
        this call. If the handler fails, nothing is deleted.

        The next message, on any replica, finds a new actor. If the state is still gone, the copy
        gets a new object, which does not count as a restart. Otherwise it loads the new state.

        Saved ids and replies stay until they are pruned, so a repeated message still counts once.
        To erase those too, use `ActorSystem.delete_state`.

        Raises:
            TypeError: If this actor is not persistent.
            RuntimeError: Outside of this actor's handlers, as in `on_stopped`, or in a checkpoint.
        """
        ...

    def watch(self, ref: ActorRef[Any], /) -> None:
        """Receive one `Terminated` message when another actor has stopped; see `free_watch`.

        Args:
            ref: The other actor. If it has already stopped, or never existed, `Terminated` arrives
                immediately. A repeated call has no effect.

        Raises:
            ValueError: If *ref* is this actor itself.
            TypeError: If this actor has no handler for `Terminated`, or *ref* is not an `ActorRef`.
        """
        ...

    def unwatch(self, ref: ActorRef[Any], /) -> None:
        """Stop watching another actor. A `Terminated` that is already sent does not arrive either.

        Args:
            ref: The other actor. If it is not watched, the call has no effect.
        """
        ...


_INHERITED: Final[Any] = object()
"""A sentinel for a class keyword that was not given, and so is inherited from the base class."""


class HasContext(Protocol):
    """An object with a `context`, which the runtime sets."""

    @property
    def context(self) -> ActorContext: ...


def _refusing_call_on_class[Start: Callable[..., object]](start: Start) -> Start:
    """Give advice for `YourActor.start(...)`, with which Pykka creates an actor.

    The method cannot check that itself, because Python may already fail to bind the arguments.
    """

    @wraps(start)
    def checked(*args: object, **kwargs: object) -> object:
        if not args or not isinstance(args[0], Actor):
            raise TypeError(
                "start: this method belongs to an instance, and you have called it on the class; "
                "write await system.spawn(lambda: YourActor(...)), or without an event loop, "
                "system.block_on(system.spawn(lambda: YourActor(...)))"
            )
        return start(*args, **kwargs)

    return cast("Start", checked)


class Actor(Generic[M_contra]):
    """Base class of actors.

    The type argument lists the message types: `class Counter(Actor[Inc | Get])`. Write a `@handler`
    for each type, or one `on_receive` for all. A handler may be a `def` or an `async def`. If it
    returns a `Program`, the program runs as this actor. An actor handles one message at a time.

    The definition of a class raises `TypeError` for a near miss of a hook's name, such as
    `on_startd`. It also does for a public list, dict or set that all its actors would share, unless
    that is a `ClassVar` or its name is in capitals.

    `class Card(Actor[Charge], persistent="card")` makes the actors of a class persistent. They need
    `save_state`, `load_state`, a name or a virtual id, and `ActorSystem(store=...)`. The state, the
    reply and the id of each message are stored in one transaction before the reply leaves. A
    repeated id gets the first reply or declared failure. A handler that raises or is cancelled
    changes no state. What a handler tells, publishes or starts is stored in the same transaction,
    and delivered afterwards, at least once. `on_started` sees the stored state, and the start fails
    if it changes that state. The state is stored under `"card"` and the name of the actor, so the
    class may be moved or renamed. Subclasses inherit the option.

    Each process that shares the store has its own copy of a persistent actor, and the copies take
    turns, so one handler runs at a time. Its timers are stored too. It cannot use `become` or
    `stash`, because only one copy would know of them.
    """

    # The runtime sets `_cell` after construction, so subclasses need not call `super().__init__()`.
    __slots__ = ("_cell",)

    # Marks the `Actor` base class for `_behavior.py` and `_behavior_builder.py`, which cannot
    # import it. They look for this name in `vars(cls)`, to distinguish the default hooks from
    # overridden ones.
    __effactor_root__: ClassVar[bool] = True

    keep_children: ClassVar[bool] = False
    """Whether the children outlive a restart of this actor. If so, `on_started` finds
    them in `self.context.children`, and must not spawn them again."""

    envelopes: ClassVar[bool | None] = None
    """Whether the actor's messages need envelopes, which `self.context.message` returns. With None,
    effactor decides from the names that the methods use. Set it to True if only a function outside
    the class reads `context.message`.
    """

    # The dispatch table of the class. `__init_subclass__` sets it, and the runtime reads it.
    __effactor_behavior__: ClassVar[Behavior]
    _cell: HasContext

    # The class keywords, such as `reentrant=True`. `__init_subclass__` sets them, and `spawn` reads
    # them.
    __effactor_props__: ClassVar[Props] = DEFAULT
    # The `persistent=` name under which states are stored, or None. `__init_subclass__` sets it.
    # The persistence code, the outbox, hosts and durable runs read it.
    __effactor_persistent__: ClassVar[str | None] = None

    @override
    def __init_subclass__(
        cls,
        *,
        mailbox: Mailbox | None = _INHERITED,
        middlewares: Iterable[Middleware] = _INHERITED,
        dispatcher: str | None = _INHERITED,
        reentrant: bool | None = _INHERITED,
        concurrency: int | None = _INHERITED,
        persistent: str | None = _INHERITED,
        **kwargs: Any,
    ) -> None:
        """Check the handlers and build the dispatch table.

        The options set defaults for all actors of the class, as in `class Hub(Actor[M],
        reentrant=True)`. Missing options come from the base class. `spawn` can override them for
        one actor.

        Args:
            mailbox: As in `SpawnOptions`, like the next four options.
            middlewares: The middleware, outermost first.
            dispatcher: The dispatcher of `def` handlers.
            reentrant: Whether the handlers of one actor may overlap without a limit.
            concurrency: The maximum number of overlapping handlers.
            persistent: The name under which the states of the actors are stored, or None if the
                actors are not persistent.
            kwargs: Arguments for other base classes.
        """
        super().__init_subclass__(**kwargs)
        options = {
            "mailbox": mailbox,
            "middlewares": middlewares,
            "dispatcher": dispatcher,
            "reentrant": reentrant,
            "concurrency": concurrency,
        }
        given = {name: value for name, value in options.items() if value is not _INHERITED}
        declared = props(cls.__qualname__, cast("SpawnOptions", given))
        if declared is not DEFAULT:
            cls.__effactor_props__ = declared.with_defaults(cls.__effactor_props__)
        if persistent is not _INHERITED:
            cls.__effactor_persistent__ = persistent
        if cls.__effactor_persistent__ is not None:
            _check_persistent(cls)
        decorate_overrides(cls)
        cls.__effactor_behavior__ = behavior_of(cls)
        add_application(cls.__module__)
        _check_methods(cls)

    @property
    def context(self) -> ActorContext:
        """The actor's context, with its ref, children, system and current message.

        Raises:
            RuntimeError: If the actor is not spawned yet, for example in `__init__`.
        """
        try:
            return self._cell.context
        except AttributeError:
            # If `_cell` exists, the actor has been spawned and the `AttributeError` has another
            # cause, so re-raise it.
            if hasattr(self, "_cell"):
                raise
            raise RuntimeError(
                f"{type(self).__name__} has no context yet: the actor is not spawned, or __init__ "
                "is still running; use the context in on_started"
            ) from None

    # ------------------------------------------------------------ methods for subclasses to call

    @_refusing_call_on_class
    def start(
        self, name: str | None = None, **options: Unpack[SpawnOptions]
    ) -> Coroutine[Any, Any, ActorRef[M_contra]]:
        """Start this instance in a new private system: `ref = await Counter(5).start()`.

        `await ref.stop()` stops the actor and the private system. A failure stops the actor,
        because the runtime cannot create a new instance for a restart.

        Args:
            name: The actor's name; None derives it from the class's name.
            options: How the actor runs; see `SpawnOptions`.

        Returns:
            A coroutine. It returns the actor's ref after `on_started` has finished, and raises the
            exceptions of `on_started`.

        Raises:
            RuntimeError: If the instance was started before, or no event loop is running.
        """
        how = props("start", options)
        starting: Coroutine[Any, Any, ActorRef[M_contra]] = defaults.start_in_private_system(
            self, name, how
        )
        return starting

    @overload
    def ask[M, R](
        self, target: Target[M], /, message: Query[M, R, Any], **how: Unpack[Asking]
    ) -> Coroutine[Any, Any, R]: ...
    @overload
    def ask[In, Out](
        self, target: AnAgent[In, Out], /, message: Task[In], **how: Unpack[Asking]
    ) -> Coroutine[Any, Any, TaskResult[Out]]: ...
    @overload
    def ask[M](
        self, target: Target[M], /, message: M, **how: Unpack[Asking]
    ) -> Coroutine[Any, Any, Any]: ...
    @overload
    def ask[R](
        self, target: str, /, message: Message[R, Any], **how: Unpack[Asking]
    ) -> Coroutine[Any, Any, R]: ...
    @overload
    def ask(
        self, target: str, /, message: Any, **how: Unpack[Asking]
    ) -> Coroutine[Any, Any, Any]: ...
    def ask(
        self,
        target: Target[Any] | str,
        /,
        message: Any,
        *,
        timeout: Duration | None = None,
        options: SendOptions | None = None,
    ) -> Coroutine[Any, Any, Any]:
        """Ask another actor, or a new child that stops after this message.

        Args:
            target: A ref, a path, or the class (or factory) of a new child.
            message: The message; a `Message[R, E]` types the reply.
            timeout: Seconds to wait for the reply, as in `ref.ask`.
            options: Headers, priority and the like, or None.

        Returns:
            A coroutine. It returns the reply, and raises the same errors as `ref.ask`.

        Raises:
            ActorNotFound: If no actor has the path.
        """
        context = self.context
        if isinstance(target, (str, ActorRef)):
            return context.system.ask(target, message, timeout=timeout, options=options)  # type: ignore[no-any-return]
        # If *target* is an actor class or factory, `context.ask` starts a temporary child to answer
        # the message. It raises an error for any other kind of target.
        return context.ask(target, message, timeout=timeout, options=options)

    def tell[M](
        self, target: Target[M] | str, /, message: M, *, options: SendOptions | None = None
    ) -> Coroutine[Any, Any, None]:
        """Send a message to another actor, or to a new temporary child.

        Args:
            target: A ref, a path, or the class (or factory) of a new child. The child needs a stop
                policy.
            message: The message.
            options: Headers, priority and the like, or None.

        Returns:
            A coroutine that returns when the message is in the mailbox.

        Raises:
            TypeError: If the child's stop policy is `StopMode.NEVER`, because it would never stop.
            ActorNotFound: If no actor has the path.
        """
        return self.context.tell(target, message, options=options)

    def spawn[M](
        self,
        actor: Callable[[], Actor[M]],
        name: str | None = None,
        **options: Unpack[SpawnOptions],
    ) -> Coroutine[Any, Any, ActorRef[M]]:
        """Start a child actor; it stops when this actor stops.

        Args:
            actor: The actor's class, or a function without arguments that returns an actor.
            name: Name among its siblings; None derives it from the class's name.
            options: How the actor runs; see `SpawnOptions`.

        Returns:
            A coroutine. It returns the child's ref after the child's `on_started` has finished.
        """
        return self.context.spawn(actor, name, **options)

    def stop_self(
        self, mode: Literal["graceful", "after_current", "now"] = "graceful"
    ) -> Coroutine[Any, Any, None]:
        """Stop this actor after it has handled the earlier messages.

        Args:
            mode: As for `ref.stop`.

        Returns:
            A coroutine that returns when the stop is requested, not when the actor has stopped.
        """
        return self.context.stop_self(mode)

    # ------------------------------------------------------------ hooks for subclasses to override

    def on_receive(self, message: M_contra) -> Any:
        """Handle a message that has no `@handler`.

        Args:
            message: The message.

        Returns:
            The reply, or a coroutine or program that returns the reply.
        """
        raise NotImplementedError

    def on_started(self) -> Any:
        """Run before the first message. It may be `async def` or return a program.

        If the actor has a thread of its own, as with `dispatcher="thread"`, each `def` hook runs in
        that thread. So open here, and not in `__init__`, what only one thread may use.
        """

    def on_stopped(self) -> Any:
        """Run after the last message. It may be `async def` or return a program.

        A `def` hook runs in the same thread as a `def on_started`.
        """

    def on_pre_restart(self, error: BaseException, message: Any) -> Any:
        """Run before a restart, on the old instance. The children are still running.

        Then the children stop, unless `keep_children` is true, and `on_stopped` runs. It may be
        `async def` or return a program. Exceptions are logged.

        Args:
            error: The exception that caused the restart. It comes from this actor, from a sibling
                that restarts together with this actor, or from a child that escalated.
            message: The message that this actor was handling; None if another actor failed.
        """

    def on_restart(self, error: BaseException) -> Any:
        """Run after a restart, on the new instance, before `on_started`.

        It may be `async def` or return a program.

        Args:
            error: The exception that caused the restart, as for `on_pre_restart`.
        """

    def subscriptions(self) -> Iterable[TopicLike[Any] | SubscriptionLike]:
        """Return the topics to which this actor subscribes when it starts.

        The runtime calls it once, before `on_started`. A restart keeps the subscriptions. For one
        topic, `@handler(topic=...)` is shorter.

        An actor that misses messages, because it is 10,000 behind or its broker has lost them,
        fails at that place with `MessageDropped`, or with `StoreFailed` on Postgres. By default it
        then restarts, so load the current state in `on_started`.

        Returns:
            Topics, or `Subscription` objects for more options.
        """
        return ()

    def supervisor_strategy(self) -> SupervisorStrategy | None:
        """Return the supervision strategy for this actor's children.

        The runtime calls it at each failure of a child, also while a handler of this actor waits.

        Returns:
            A strategy, or None for the system's default.
        """
        return None

    def stop_policy(self) -> StopPolicy:
        """Return the condition under which this actor stops by itself.

        Returns:
            `StopMode.NEVER` (the default), `StopMode.ONE_TIME`, `AfterMessage(message)`
            or `AfterIdle(seconds)`.
        """
        return StopMode.NEVER

    def save_state(self) -> Any:
        """Return the state of a persistent actor, which effactor stores after each message.

        It may run several times for one message, so it must not change the actor. It may be
        `async def` or return a program. An actor that has it does not start unless its class has
        `persistent=`. Write `persistent=None` to keep the state in memory.

        Returns:
            A value that can be stored, such as a dataclass or a dict of plain values.
        """
        return None

    def load_state(self, state: Any) -> Any:
        """Restore a state that `save_state` returned.

        effactor calls it when a persistent actor starts with a stored state, and again later, for
        example to undo the changes of a handler that has failed. It also runs after each handler
        that has changed the state, kept a part of its message, or asked another actor, so that the
        state shares no object with a message or a reply.

        It may be `async def` or return a program. An exception is a failure of the actor, like an
        exception of a handler.

        Args:
            state: A copy of the state, which the actor may change.
        """
        del state
        raise NotImplementedError(
            f"{type(self).__name__} has no load_state; define both save_state and load_state"
        )


Target: TypeAlias = Callable[[], Actor[M]] | ActorRef[M]  # noqa: UP040
"""The receiver of a message: an existing actor's ref, or a class or factory for a new actor."""


def _check_methods(cls: type[Any]) -> None:
    """Look for mistakes, such as a forgotten `yield from`, in an actor and in its mixins."""
    refuse_near_misses(cls)
    cls.__effactor_behavior__.containers = containers_of(cls)
    has_actor_methods = any(map(is_method_message, cls.__effactor_behavior__.handled))
    for base in cls.__mro__:
        if base is cls or not (issubclass(base, Actor) or base in Actor.__mro__):
            for member in map(function_of, vars(base).values()):
                refuse_forgotten_steps(member, cls)
                if has_actor_methods:
                    warn_of_calls_as_messages(member, cls)


def _check_persistent(cls: type[Actor[Any]]) -> None:
    name = cls.__effactor_persistent__
    where = cls.__qualname__
    check_type(where, "persistent", name, str, 'a name such as "card"')
    if not is_name(name):
        raise ValueError(f"{where}: persistent must be a name without / and #, got {name!r}")
    if cls.save_state is Actor.save_state or cls.load_state is Actor.load_state:
        raise TypeError(f"{where} is persistent; define both save_state and load_state")


Actor.__effactor_behavior__ = behavior_of(Actor)
