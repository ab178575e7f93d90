"""`Agent`, `RoutedAgent`, and the decorators of its handlers."""

from collections.abc import Awaitable, Callable, Coroutine, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from inspect import isawaitable, iscoroutinefunction, unwrap
from typing import (
    TYPE_CHECKING,
    Any,
    ClassVar,
    Final,
    Protocol,
    Self,
    TypedDict,
    Unpack,
    final,
    overload,
    override,
    runtime_checkable,
)

from effactor._internal.lazy import lazy_module
from effactor._internal.predicates import holds
from effactor._internal.quoting import quoted
from effactor._internal.reader.bytecode import has_instruction
from effactor.actors._annotations import annotated_types, message_parameter
from effactor.actors._errors import Unhandled
from effactor.compat.autogen._contexts import (
    AgentInstantiationContext,
    CancellationToken,
    MessageContext,
    is_building,
    keyword_aliases,
)
from effactor.compat.autogen._ids import (
    AgentId,
    AgentMetadata,
    AgentType,
    MessageChannel,
    Subscription,
    TopicPrefixSubscription,
    TopicSubscription,
)

if TYPE_CHECKING:
    from effactor.compat import autogen
else:
    autogen = lazy_module("effactor.compat.autogen")

Method = Callable[[Any, Any, MessageContext], Coroutine[Any, Any, Any]]
Subscriptions = Iterable[Subscription]
Match = Callable[[Any, MessageContext], bool]

"""The opcode that every `await`, `async with` and `async for` compiles to."""

_MARK: Final = "__effactor_engine_handler__"
"""The attribute in which `@message_handler`, `@event` and `@rpc` store a method's `AgentHandler`.
`handlers_of` reads it.
"""


@final
@dataclass(frozen=True, slots=True)
class HandlerDecorator:
    """Marks an `async def` method of an agent as the handler of its messages.

    The annotation of its first parameter defines the messages: a class, or a union of classes. If
    several methods handle the same class, they are tried in alphabetical order.

    Attributes:
        is_rpc: True for messages sent to the agent, False for published messages, None for both.
    """

    is_rpc: bool | None

    @overload
    def __call__[F: Method](self, method: F, /) -> F: ...
    @overload
    def __call__[F: Method](
        self, /, *, strict: bool = True, match: Match | None = None
    ) -> Callable[[F], F]: ...
    def __call__(self, method: Any = None, /, *, strict: bool = True, match: Any = None) -> Any:
        """Mark a method.

        Args:
            method: The method.
            strict: Has no effect: the type of the result is left to type checkers.
            match: A function of the message and its `MessageContext` that returns whether the
                method handles the message.

        Returns:
            The method; without one, a decorator.
        """

        def marked(method: Any) -> Any:
            handler = AgentHandler(method, self.is_rpc, match)
            if not iscoroutinefunction(unwrap(method)):
                raise TypeError(
                    f"@message_handler: expected an `async def` method, got {quoted(method)}; "
                    "write a condition as match=..."
                )
            setattr(method, _MARK, handler)
            return method

        return marked if method is None else marked(method)


message_handler: Final = HandlerDecorator(None)
event: Final = HandlerDecorator(is_rpc=False)
rpc: Final = HandlerDecorator(is_rpc=True)


@final
@dataclass(frozen=True, slots=True)
class AgentHandler:
    """A handler method, with the conditions under which it accepts a message."""

    method: Method
    is_rpc: bool | None
    match: Match | None

    @property
    def condition(self) -> str:
        """The handler's condition as a phrase for error messages; empty if it has none."""
        if self.is_rpc is False:
            return " only if it is published (@event)"
        if self.match is not None:
            return " only if match= accepts it"
        return ""

    def takes(self, message: object, context: MessageContext) -> bool:
        """Return whether the handler accepts *message*. The caller has checked its class."""
        if self.is_rpc is not None and self.is_rpc != context.is_rpc:
            return False
        if self.match is None:
            return True
        return holds("match", self.match(message, context), "await it in the handler")


def never_waits(method: object) -> bool:
    """Return whether an `async def` function has no `await`, so that its calls cannot overlap."""
    code = getattr(method, "__code__", None)
    if code is None or not iscoroutinefunction(method):
        return False
    return not has_instruction(code, "SEND")


def handlers_of(cls: type[Any]) -> dict[type[Any], tuple[AgentHandler, ...]]:
    """Find the handlers of a class, inherited ones included."""
    handlers: dict[type[Any], tuple[AgentHandler, ...]] = {}
    for name in dir(cls):
        method = getattr(cls, name, None)
        handler: AgentHandler | None = getattr(method, _MARK, None)
        if method is None or handler is None:
            continue
        where = f"{cls.__qualname__}.{name}"
        try:
            kinds = annotated_types(where, cls, method, message_parameter(method))
        except TypeError as error:
            raise TypeError(
                f"@message_handler: the annotation of the first parameter of {where} must name "
                "its messages, as in `message: Order`, by classes that are known at run time"
            ) from error
        for kind, _priority in kinds:
            # Use the method as found on the class, because another decorator may have wrapped the
            # function that `@message_handler` saw.
            handlers[kind] = (*handlers.get(kind, ()), replace(handler, method=method))
    return handlers


@runtime_checkable
class Agent(Protocol):
    """The protocol of agents. Handlers of one agent may overlap at each `await`."""

    @property
    def id(self) -> AgentId:
        """The agent's id."""
        ...

    @property
    def metadata(self) -> AgentMetadata:
        """The agent's metadata."""
        ...

    def on_message(self, message: Any, ctx: MessageContext) -> Awaitable[Any]:
        """Handle a message. The sender of an RPC gets the result or the exception."""
        ...

    async def save_state(self) -> Mapping[str, Any]:
        """Return the agent's state, which should be JSON data."""
        ...

    async def load_state(self, state: Mapping[str, Any]) -> None:
        """Restore a state that `save_state` returned."""
        ...

    async def close(self) -> None:
        """Release resources when the engine closes."""
        ...


class Sending(TypedDict, total=False):
    """The options of a message; see `LocalAgentEngine.send_message`."""

    cancellation_token: CancellationToken | None
    message_id: str | None


class RoutedAgent:
    """Base class of agents with a handler for each message class.

    The handler of the message's class, or else of its nearest base class, handles the message.
    Without a handler, a sent message fails with `Unhandled`, and a published message is ignored.
    To handle all messages in one method, override `on_message_impl`, as with AutoGen's `BaseAgent`.

    Args:
        description: What the agent does.

    Attributes:
        id: The agent's id.
        type: The type in its id.
        runtime: The engine that runs the agent.
        engine: Another name of `runtime`.

    An agent that was not created by an engine has these attributes only after `register_instance`.
    """

    topics: ClassVar[tuple[str, ...]] = ()
    """The topics of the class; see `topic_subscription`."""

    may_wait: ClassVar[bool] = True
    """Whether any handler contains an `await`, so that handlers may overlap. If not, the agent runs
    faster.
    """

    _handlers: ClassVar[dict[type[Any], tuple[AgentHandler, ...]]] = {}
    # Fast path: maps a message class to its first handler, if that handler has no condition.
    _unconditional_handlers: ClassVar[dict[type[Any], Method]] = {}

    def __init__(self, description: str) -> None:
        """Create the agent. If an engine is building it, take the id from that engine."""
        self._description = description
        if is_building():
            context = AgentInstantiationContext
            self._bind(context.current_agent_id(), context.current_engine())

    def _bind(self, agent_id: AgentId, runtime: autogen.AgentEngine) -> None:
        self.runtime: autogen.AgentEngine = runtime
        self.engine: autogen.AgentEngine = runtime
        self.id: AgentId = agent_id
        self.type: str = agent_id.type

    async def bind_id_and_runtime(self, id: AgentId, runtime: autogen.AgentEngine) -> None:  # noqa: A002
        """Give the agent its id and its engine; `register_agent_instance` calls this.

        Raises:
            RuntimeError: If the agent already has a different id or engine.
        """
        if hasattr(self, "id") and (self.id != id or self.runtime is not runtime):
            raise RuntimeError(f"this agent is {self.id} already; make a new one for {id}")
        self._bind(id, runtime)

    @override
    def __init_subclass__(cls, **kwargs: Any) -> None:
        """Collect and validate the subclass's message handlers."""
        super().__init_subclass__(**kwargs)
        cls._handlers = handlers_of(cls)
        cls._unconditional_handlers = {}
        methods: list[Method] = []
        for kind, handlers in cls._handlers.items():
            first = handlers[0]
            if first.is_rpc is None and first.match is None:
                cls._unconditional_handlers[kind] = first.method
            methods += [handler.method for handler in handlers]
        hooks = ("on_message", "on_message_impl", "on_unhandled_message")
        has_own_hook = any(getattr(cls, name) is not getattr(RoutedAgent, name) for name in hooks)
        cls.may_wait = has_own_hook or not all(never_waits(method) for method in methods)

    @property
    def metadata(self) -> AgentMetadata:
        """The agent's metadata."""
        return {"type": self.type, "key": self.id.key, "description": self._description}

    def on_message(self, message: Any, ctx: MessageContext) -> Awaitable[Any]:
        """Handle a message by calling `on_message_impl`."""
        return self.on_message_impl(message, ctx)

    def on_message_impl(self, message: Any, ctx: MessageContext) -> Awaitable[Any]:
        """Call the first matching handler of a message."""
        kind: type[Any] = type(message)  # pyright: ignore[reportUnknownVariableType]
        method = self._unconditional_handlers.get(kind)
        if method is not None:
            return method(self, message, ctx)
        for base in kind.__mro__:
            for handler in self._handlers.get(base, ()):
                if handler.takes(message, ctx):
                    return handler.method(self, message, ctx)
        return self.on_unhandled_message(message, ctx)

    async def on_unhandled_message(self, message: Any, ctx: MessageContext) -> Any:
        """Handle a message without a matching handler.

        Raises:
            Unhandled: If its sender waits for a reply.
        """
        if ctx.is_rpc:
            handled = [
                kind.__name__ + handler.condition
                for kind, handlers in self._handlers.items()
                for handler in handlers
            ]
            raise Unhandled(str(self.id), message, tuple(dict.fromkeys(handled)))

    async def send_message(
        self, message: Any, recipient: AgentId, **options: Unpack[Sending]
    ) -> Any:
        """Send a message as this agent; see `LocalAgentEngine.send_message`."""
        return await self.runtime.send_message(message, recipient, sender=self.id, **options)

    async def publish_message(
        self,
        message: Any,
        topic_id: MessageChannel | None = None,
        *,
        message_channel: MessageChannel | None = None,
        **options: Unpack[Sending],
    ) -> None:
        """Publish a message as this agent, which does not receive it itself."""
        await self.runtime.publish_message(
            message, topic_id, message_channel=message_channel, sender=self.id, **options
        )

    async def save_state(self) -> Mapping[str, Any]:
        """Return the agent's state; by default an empty one."""
        return {}

    async def load_state(self, state: Mapping[str, Any]) -> None:
        """Restore a state; by default do nothing."""

    async def close(self) -> None:
        """Release resources; by default do nothing."""

    @classmethod
    @keyword_aliases(engine="runtime")
    async def register(
        cls,
        runtime: autogen.AgentEngine,
        type: str | AgentType,  # noqa: A002 - the name that AutoGen has for it
        factory: Callable[[], Self | Awaitable[Self]],
        *,
        skip_class_subscriptions: bool = False,
        skip_direct_message_subscription: bool = False,
    ) -> AgentType:
        """Register a builder for agents of this class, and subscribe them to their topics.

        They receive the class's `topics`, and all topics that start with their type and a colon.

        Args:
            runtime: The engine.
            type: The name of the new type.
            factory: A function without arguments, `def` or `async def`, that returns an agent. It
                is called for the first message to the agent.
            skip_class_subscriptions: Whether to ignore `topics`.
            skip_direct_message_subscription: Whether to leave out the topics that start with the
                type and a colon.

        Returns:
            The type.

        Raises:
            ValueError: If the type is registered already.
        """
        agent_type = await runtime.register_agent_builder(type, factory, expected_class=cls)
        for subscription in cls._new_subscriptions(
            agent_type.type,
            has_topics=not skip_class_subscriptions,
            is_direct=not skip_direct_message_subscription,
        ):
            await runtime.subscribe(subscription)
        return agent_type

    @keyword_aliases(engine="runtime")
    async def register_instance(
        self,
        runtime: autogen.AgentEngine,
        agent_id: AgentId,
        *,
        skip_class_subscriptions: bool = True,
        skip_direct_message_subscription: bool = False,
    ) -> AgentId:
        """Register this object as the agent of one id, and return that id.

        Args:
            runtime: The engine.
            agent_id: Its id. Other objects of this class may have other keys of the same type.
            skip_class_subscriptions: As for `register`, but with another default, as in AutoGen.
            skip_direct_message_subscription: As for `register`.

        Raises:
            ValueError: As for `LocalAgentEngine.register_agent_instance`.
        """
        await runtime.register_agent_instance(self, agent_id)
        for subscription in self._new_subscriptions(
            agent_id.type,
            has_topics=not skip_class_subscriptions,
            is_direct=not skip_direct_message_subscription,
        ):
            with suppress(ValueError):  # another agent of this type has already subscribed
                await runtime.subscribe(subscription)
        return agent_id

    @classmethod
    def _new_subscriptions(
        cls, agent_type: str, *, has_topics: bool, is_direct: bool
    ) -> Subscriptions:
        if has_topics:
            for topic in dict.fromkeys(cls.topics):
                yield TopicSubscription(topic, agent_type)
        if is_direct:
            yield TopicPrefixSubscription(f"{agent_type}:", agent_type)


class ClosureAgent(RoutedAgent):
    """An agent whose only handler is a function, which gets the agent as its `ClosureContext`."""

    @classmethod
    async def register_closure(
        cls,
        runtime: autogen.AgentEngine,
        type: str,  # noqa: A002 - the name that AutoGen has for it
        closure: Method,
        *,
        description: str = "",
        subscriptions: Callable[[], Subscriptions | Awaitable[Subscriptions]] = tuple,
        skip_direct_message_subscription: bool = False,
    ) -> AgentType:
        """Register a function as the handler of a new type of agents.

        Args:
            runtime: The engine.
            type: The name of the new type.
            closure: An `async def` function of the agent, the message and its `MessageContext`. The
                annotation of the message defines which messages it handles.
            description: What the agents do.
            subscriptions: Returns the subscriptions, such as `[DefaultSubscription()]`.
            skip_direct_message_subscription: As for `register`.

        Returns:
            The type.
        """

        class Closure(ClosureAgent):
            handle = message_handler(closure)

        agent_type = await Closure.register(
            runtime,
            type,
            lambda: Closure(description),
            skip_direct_message_subscription=skip_direct_message_subscription,
        )
        # The user's `subscriptions` callback may call `DefaultSubscription()` without an agent
        # type. That call then finds the type in the context that we set here.
        with AgentInstantiationContext.populate_context((runtime, AgentId(agent_type, "default"))):
            wanted = subscriptions()
            if isawaitable(wanted):
                wanted = await wanted
            for subscription in wanted:
                await runtime.subscribe(subscription)
        return agent_type


@keyword_aliases(topic="topic_type")
def topic_subscription[A: type[RoutedAgent]](topic_type: str) -> Callable[[A], A]:
    """Subscribe the agents of a class to a topic when the class is registered.

    Args:
        topic_type: The topic.

    Returns:
        A decorator of classes.
    """

    def subscribed(cls: A) -> A:
        cls.topics = (*cls.topics, topic_type)
        return cls

    return subscribed


@overload
def default_subscription[A: type[RoutedAgent]](cls: A) -> A: ...
@overload
def default_subscription[A: type[RoutedAgent]]() -> Callable[[A], A]: ...
def default_subscription(cls: Any = None) -> Any:
    """Subscribe the agents of a class to the topic `default` of `DefaultTopicId()`."""
    if cls is None:
        return topic_subscription("default")
    return topic_subscription("default")(cls)
