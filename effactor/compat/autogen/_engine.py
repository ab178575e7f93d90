"""`LocalAgentEngine`: runs agents as actors, and delivers messages to them by type and key."""

from asyncio import CancelledError, sleep
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextvars import copy_context
from functools import lru_cache, partial
from itertools import count
from typing import TYPE_CHECKING, Any, Final, TypeAlias, TypeVar, overload

from effactor._internal.arguments import Duration, check_type
from effactor._internal.lazy import lazy_module
from effactor._internal.quoting import error_text, outlined, quoted
from effactor.actors._envelope import Middleware, SendOptions
from effactor.actors._errors import ActorStopped, AskCancelled
from effactor.actors._supervision import ShutdownMode, When
from effactor.compat.autogen._actors import AgentActors
from effactor.compat.autogen._agents import Agent
from effactor.compat.autogen._contexts import (
    CancellationToken,
    Delivery,
    MessageContext,
    keyword_aliases,
)
from effactor.compat.autogen._ids import (
    AgentId,
    AgentMetadata,
    AgentType,
    MessageChannel,
    Subscription,
    recipients,
)
from effactor.compat.autogen._instances import AgentInstances
from effactor.compat.autogen._observer import MessageSerializer, Observer
from effactor_interpreters.runtime.interface.losses import Loss

if TYPE_CHECKING:
    from opentelemetry import trace as otel_trace
else:
    otel_trace = lazy_module("opentelemetry.trace")


_CACHED_CHANNELS: Final = 1024
"""The number of channels whose recipients are cached."""


A = TypeVar("A", bound=Agent)
Built: TypeAlias = A | Awaitable[A]  # noqa: UP040


class LocalAgentEngine:
    """Runs agents on the current event loop, or in a simulation.

    An agent is created when it gets its first message. Its handlers can overlap: another handler
    runs while one awaits. Messages wait until the engine has started. After `stop`, the agents keep
    their states for the next `start`.

    Args:
        tracer_provider: Creates OpenTelemetry spans for all messages; None for no spans.
        ignore_unhandled_exceptions: Whether exceptions in handlers of published messages are only
            logged. Otherwise the next `process_next`, or the call that stops the engine, raises
            them; several exceptions as an `ExceptionGroup`.
        idle_seconds: Seconds without messages after which an agent is closed and removed. The next
            message creates a new agent. None keeps all agents.
        middlewares: Middleware for all agents, the outermost first. Messages are `Delivery` objects
            there.
        propagate: Whether a handler sees all context variables of the message's sender. Otherwise
            it sees the context variables of the code that started the engine.
    """

    def __init__(
        self,
        *,
        tracer_provider: otel_trace.TracerProvider | None = None,
        ignore_unhandled_exceptions: bool = True,
        idle_seconds: Duration | None = None,
        middlewares: Sequence[Middleware] = (),
        propagate: bool = False,
    ) -> None:
        check_type("LocalAgentEngine", "propagate", propagate, bool, "True or False")
        self._observer = Observer(tracer_provider, ignores_errors=ignore_unhandled_exceptions)
        self._agents = AgentInstances(self)
        self._actors = AgentActors(
            self._agents, self._observer, idle_seconds, middlewares, propagate=propagate
        )
        self._held = self._actors.held
        self._is_running = False
        # A message id is this random prefix plus a counter. Generating a random id for each message
        # would take longer than sending the message.
        self._id_prefix = ""
        self._numbers = count(1)
        self._set_subscriptions({})

    # ------------------------------------------------------------ sending and publishing messages

    async def send_message(
        self,
        message: Any,
        recipient: AgentId,
        *,
        sender: AgentId | None = None,
        cancellation_token: CancellationToken | None = None,
        message_id: str | None = None,
    ) -> Any:
        """Send a message to one agent, and wait for the reply.

        Args:
            message: The message.
            recipient: The id of the receiver.
            sender: The sending agent; None outside of agents.
            cancellation_token: Cancels the message while it waits, or its handler while it runs.
            message_id: Id of the message; None for a new id.

        Returns:
            The result of the handler. Exceptions of the handler or of the agent's builder are
            raised.

        Raises:
            LookupError: If the type of the agent is not registered.
            CancelledError: If the token was cancelled.
            ActorStopped: If the engine stops before the handler starts, or is closed.
        """
        if not isinstance(recipient, AgentId):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise TypeError(
                f"send_message: recipient must be an AgentId, got {outlined(recipient)}"
            )
        self._agents.check("send_message", recipient.type)
        delivery = self._delivery(message, None, sender, cancellation_token, message_id)
        if self._observer.is_enabled:
            return await self._observer.observe_send(recipient, delivery, self._send)
        return await self._send(recipient, delivery)

    async def _send(self, recipient: AgentId, delivery: Delivery) -> Any:
        token = delivery.context.cancellation_token
        is_held = not self._is_running
        if is_held:
            await self._held.wait_for_turn(token, self._actors.system.log)
        try:
            reply = await self._actors.find(recipient).ask(delivery, options=delivery.options)
        except AskCancelled as error:
            raise CancelledError(str(error)) from error
        # Until the engine is started, messages are delivered only by `process_next`, one per call.
        # The reply counts as a message too, so it must wait for its turn.
        if is_held and not self._is_running:
            await self._held.wait_for_turn(token, self._actors.system.log)
        return reply

    async def publish_message(
        self,
        message: Any,
        topic_id: MessageChannel | None = None,
        *,
        message_channel: MessageChannel | None = None,
        sender: AgentId | None = None,
        cancellation_token: CancellationToken | None = None,
        message_id: str | None = None,
    ) -> None:
        """Publish a message, without waiting for its handlers.

        Each subscribed agent receives it once, except the sender. If one agent fails, the others
        still receive the message. Name the channel as *topic_id* or as *message_channel*. The other
        arguments are those of `send_message`.
        """
        channel = topic_id or message_channel
        if not isinstance(channel, MessageChannel) or (topic_id and message_channel):
            raise TypeError(
                "publish_message: either topic_id or message_channel must be a MessageChannel "
                f"such as DefaultTopicId(), got {quoted(topic_id)} and {quoted(message_channel)}"
            )
        system = self._actors.system
        if system.count_send():
            # Yield now and then, so that code which publishes in a tight loop does not starve other
            # tasks.
            await system.let_others_run()
        delivery = self._delivery(message, channel, sender, cancellation_token, message_id)
        if self._observer.is_enabled:
            self._observer.observe_publish(delivery, self._publish)
        else:
            self._publish(delivery)

    def _publish(self, delivery: Delivery) -> None:
        """Deliver a message to its subscribers, or hold it if the engine has not started."""
        tell = (
            partial(self._observer.observe_tell, self._tell) if delivery.is_observed else self._tell
        )
        if self._is_running:
            tell(delivery)
        else:
            of_sender = copy_context()
            self._held.put(lambda: of_sender.run(tell, delivery))

    def _tell(self, delivery: Delivery) -> None:
        context = delivery.context
        agents = self._recipients(context.topic_id)
        system = self._actors.system
        for agent_id in agents:
            if agent_id != context.sender:
                try:
                    self._actors.find(agent_id).tell_nowait(delivery, options=delivery.options)
                except ActorStopped as error:  # the engine is stopping, so no agent can start
                    target = f"/{system.actor_system.name}/{agent_id}"
                    system.dead_letter(delivery, target, str(error), Loss.SHUT_DOWN)

    def _delivery(
        self,
        message: object,
        channel: MessageChannel | None,
        sender: AgentId | None,
        token: CancellationToken | None,
        message_id: str | None,
    ) -> Delivery:
        if message_id is None:
            if not self._id_prefix:
                self._id_prefix = self._actors.system.unique_id()
            message_id = f"{self._id_prefix}-{next(self._numbers)}"
        options = None
        if token is None:
            token = CancellationToken()
        else:
            options = SendOptions(cancellation=token)
        is_rpc = channel is None
        context = MessageContext(sender, channel, is_rpc, token, message_id)
        return Delivery(message, context, options)

    @property
    def unprocessed_messages_count(self) -> int:
        """Number of waiting messages."""
        return len(self._held) + self._actors.waiting

    # ------------------------------------------------------------ subscriptions, the log

    def _set_subscriptions(self, subscriptions: dict[str, Subscription]) -> None:
        self._subscriptions = subscriptions
        # Ids of subscriptions whose error was already logged.
        self._logged_subscriptions = set[str]()
        self._recipients = lru_cache(_CACHED_CHANNELS)(self._find_recipients)

    def _find_recipients(self, channel: MessageChannel) -> tuple[AgentId, ...]:
        subscriptions = self._subscriptions.values()
        check = partial(self._agents.check, "publish_message")
        agents, errors = recipients(subscriptions, channel, check)
        for name, error in errors.items():
            if name not in self._logged_subscriptions:
                self._logged_subscriptions.add(name)
                text = error_text(error)
                self._actors.system.log.error("the subscription %r is ignored: %s", name, text)
        return agents

    async def subscribe(self, subscription: Subscription) -> None:
        """Add a subscription.

        Its agents can be registered later. If the subscription leads to no agent or raises an
        exception, it is ignored, and this is logged once.

        Raises:
            ValueError: If there is already a subscription with this id.
        """
        if not isinstance(getattr(subscription, "id", None), str):
            raise TypeError(
                "subscribe: subscription must be one such as TopicSubscription(topic, agent_type), "
                f"got {quoted(subscription)}"
            )
        if subscription.id in self._subscriptions:
            raise ValueError(f"subscribe: the subscription {subscription.id!r} already exists")
        self._set_subscriptions(self._subscriptions | {subscription.id: subscription})

    async def unsubscribe(self, id: str) -> None:  # noqa: A002 - the name that AutoGen has for it
        """Remove a subscription by its id.

        Raises:
            LookupError: If there is no such subscription.
        """
        if id not in self._subscriptions:
            raise LookupError(f"unsubscribe: there is no subscription {quoted(id)}")
        remaining = dict(self._subscriptions)
        del remaining[id]
        self._set_subscriptions(remaining)

    def register_msg_serializer(
        self, serializer: MessageSerializer[Any] | Sequence[MessageSerializer[Any]]
    ) -> None:
        """Register a serializer, which writes messages of a class to the log.

        Raises:
            ValueError: If the class already has another serializer.
        """
        serializers = serializer if isinstance(serializer, Sequence) else [serializer]
        self._observer.register(serializers)

    # ------------------------------------------------------------ registering and finding agents

    @keyword_aliases(agent_builder="agent_factory")
    async def register_agent_builder[A: Agent](
        self,
        type: str | AgentType,  # noqa: A002 - the name that AutoGen has for it
        agent_factory: Callable[[], Built[A]] | Callable[[LocalAgentEngine, AgentId], Built[A]],
        *,
        expected_class: type[A] | None = None,
    ) -> AgentType:
        """Register a function that creates the agents of a type.

        Args:
            type: Name of the type.
            agent_factory: A function without arguments, `def` or `async def`, that returns an
                agent. A function with the engine and the id as arguments is deprecated; use
                `AgentInstantiationContext`.
            expected_class: The class that the agents must have.

        Returns:
            The type.

        Raises:
            ValueError: If the type is already registered.
            TypeError: If *agent_factory* has other arguments.
        """
        agent_type = AgentType(type) if isinstance(type, str) else type
        self._agents.register(agent_type.type, agent_factory, expected_class)
        # Clear the cached recipients, because existing subscriptions may refer to the new type.
        self._set_subscriptions(self._subscriptions)
        return agent_type

    async def register_agent_instance(self, agent_instance: Agent, agent_id: AgentId) -> AgentId:
        """Register an object as the agent with this id, and return the id.

        The agent is never removed for being idle.

        Raises:
            ValueError: If the id has an agent, or its type has a builder or another class.
        """
        check_type("register_agent_instance", "agent_id", agent_id, AgentId, "an AgentId")
        self._agents.check_instance(agent_instance, agent_id)
        bind = getattr(agent_instance, "bind_id_and_runtime", None)
        if bind is not None:
            await bind(id=agent_id, runtime=self)
        self._agents.add_instance(agent_instance, agent_id)
        self._set_subscriptions(self._subscriptions)  # clears the cached recipients
        return agent_id

    async def get(
        self, id_or_type: AgentId | AgentType | str, /, key: str = "default", *, lazy: bool = True
    ) -> AgentId:
        """Return the id of an agent from its type and key. Create the agent now, unless *lazy*.

        Raises:
            LookupError: If the type is not registered.
        """
        agent_id = id_or_type if isinstance(id_or_type, AgentId) else AgentId(str(id_or_type), key)
        self._agents.check("get", agent_id.type)
        if not lazy:
            await self._actors.agent(agent_id)
        return agent_id

    @overload
    async def try_get_underlying_agent_instance(self, id: AgentId) -> Agent: ...
    @overload
    async def try_get_underlying_agent_instance[A: Agent](
        self, id: AgentId, type: type[A]
    ) -> A: ...
    async def try_get_underlying_agent_instance(self, id: AgentId, type: Any = Agent) -> Any:  # noqa: A002 - as in AutoGen
        """Return the object of an agent, which is created if it does not exist.

        Raises:
            LookupError: If the type of the agent is not registered.
            TypeError: If the agent is not of the class *type*.
        """
        agent = await self._actors.agent(id)
        check_type("try_get_underlying_agent_instance", str(id), agent, type, f"a {type.__name__}")
        return agent

    async def agent_metadata(self, agent: AgentId) -> AgentMetadata:
        """Return the metadata of an agent."""
        instance = await self._actors.agent(agent)
        return instance.metadata

    async def agent_save_state(self, agent: AgentId) -> Mapping[str, Any]:
        """Return the state of an agent."""
        instance = await self._actors.agent(agent)
        return await instance.save_state()

    async def agent_load_state(self, agent: AgentId, state: Mapping[str, Any]) -> None:
        """Load the state of an agent."""
        instance = await self._actors.agent(agent)
        await instance.load_state(state)

    async def save_state(self) -> Mapping[str, Any]:
        """Return the states of all existing agents, by `type/key`."""
        built = list(self._agents.built.items())
        return {str(agent_id): dict(await agent.save_state()) for agent_id, agent in built}

    async def load_state(self, state: Mapping[str, Any]) -> None:
        """Load states from `save_state`, and create missing agents.

        Raises:
            LookupError: If a type is not registered; then no state is loaded.
        """
        states = {AgentId.from_str(name): agent_state for name, agent_state in state.items()}
        for agent_id in states:
            self._agents.check("load_state", agent_id.type)
        for agent_id, agent_state in states.items():
            await self.agent_load_state(agent_id, agent_state)

    # AutoGen's names for these methods.
    add_subscription = subscribe
    remove_subscription = unsubscribe
    add_message_serializer = register_msg_serializer
    register_factory = register_agent_builder

    # ------------------------------------------------------------ start and stop

    def start(self) -> None:
        """Start to handle messages, beginning with those that already wait.

        Raises:
            RuntimeError: If the engine already runs, or there is no running event loop.
        """
        if self._is_running:
            raise RuntimeError("Engine is already started")
        # Bind the event loop now, because the first message may come from another thread.
        self._actors.system.bind()
        self._actors.system.keep_start_context()
        self._is_running = True
        self._held.release_all(closed=False)

    async def process_next(self) -> None:
        """Start to handle the next message, in an engine that was not started.

        The call waits for a message, and returns when its handlers have run up to their first wait.
        It returns sooner if another message arrives while an `async def` builder runs, because the
        builder may wait for that message. Make the next call only after it has returned. The reply
        to a message is also a message. If an exception was kept, it is raised instead: see
        `ignore_unhandled_exceptions`.

        Raises:
            RuntimeError: If the engine was started or closed.
        """
        if self._is_running:
            raise RuntimeError(
                "process_next: the engine already handles messages by itself; call process_next "
                "only without start()"
            )
        if self._held.closed:
            raise RuntimeError("process_next: the engine was closed")
        self._observer.raise_errors()
        await self._held.wait_for_message()
        self._held.release_next()
        held_before = len(self._held)
        # Wait until the task that sent the released message has resumed, and the receivers have
        # started to handle the message.
        while not self._is_running and (self._held.woken or self._actors.waiting):
            is_building = bool(self._agents.unfinished)
            if is_building and len(self._held) > held_before:
                # A new message was queued while an agent was being built. The agent's factory may
                # be waiting for the reply to that message. Return, so that the caller can deliver
                # it with `process_next`.
                break
            await sleep(0.001 if is_building else 0)

    async def stop(self) -> None:
        """Wait for the running handlers, and stop. Waiting messages are rejected.

        Raises:
            RuntimeError: If the engine has not started; or in a handler, because it would wait for
                itself.
        """
        await self._stop("after_current")

    async def stop_when_idle(self) -> None:
        """Stop as soon as no message is waiting or running. New messages are accepted until then.

        Raises:
            RuntimeError: See `stop`.
        """
        await self._stop(When(self._is_quiet))

    async def stop_when(self, condition: Callable[[], bool]) -> None:
        """Stop like `stop`, as soon as a condition is true. The condition is checked repeatedly.

        Raises:
            RuntimeError: See `stop`. Exceptions of *condition* are raised, and then the engine
                continues.
        """
        await self._stop(When(condition, "after_current"))

    async def close(self) -> None:
        """Stop the engine if it runs, and close all agents.

        Messages are rejected until the next `start`, including those that wait.

        Raises:
            RuntimeError: In a handler, because it would wait for itself.
            Exception: Exceptions of agents that fail to close; several as a group. The other agents
                are closed too.
        """
        # First release the messages that are queued for `start` or `process_next`. A running
        # handler may be waiting for one of them, and would then keep the engine from stopping.
        self._held.release_all(closed=True)
        try:
            await self._end_actors("after_current")
        except RuntimeError:
            self._held.closed = False
            raise
        await self._agents.close(self._observer.errors)
        self._observer.raise_errors()

    async def _is_quiet(self) -> bool:
        await self._actors.system.until_quiet()
        return True

    async def _stop(self, mode: ShutdownMode | When) -> None:
        if not self._is_running:
            raise RuntimeError("Engine is not started")
        await self._end_actors(mode)
        self._observer.raise_errors()

    async def _end_actors(self, mode: ShutdownMode | When) -> None:
        # Several tasks may stop the engine concurrently. Only the first to finish clears
        # `_is_running`, because the engine may already have been restarted when the others resume.
        is_first = await self._actors.end(mode)
        if is_first:
            self._is_running = False
