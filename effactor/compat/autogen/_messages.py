"""The messages of an engine: sending, publishing, subscriptions, and handling one by one."""

from __future__ import annotations

import asyncio
from asyncio import CancelledError
from collections import OrderedDict
from collections.abc import Sequence
from functools import lru_cache, partial
from itertools import count
from typing import TYPE_CHECKING, Any, Final

from effactor._quoting import error_text, quoted
from effactor.actors._envelope import SendOptions
from effactor.compat.autogen._contexts import CancellationToken, Delivery, MessageContext
from effactor.compat.autogen._ids import AgentId, MessageChannel, recipients
from effactor.errors import ActorStopped, AskCancelled
from effactor_interpreters.runtime.messages.dead_letters import CLOSED
from effactor_interpreters.runtime.scheduling.current_task import known_as
from effactor_interpreters.runtime.scheduling.scheduler import MANY_TOLD

if TYPE_CHECKING:
    from collections.abc import Callable
    from logging import Logger

    from effactor.compat.autogen._actors import Actors, Agents
    from effactor.compat.autogen._ids import Subscription
    from effactor.compat.autogen._observer import MessageSerializer, Observer


_PATIENCE: Final = 5.0
"""Seconds until a message that waits is worth a warning."""


def settle(future: Any) -> None:
    """Resume the code that awaits a future, unless it was cancelled."""
    if not future.done():
        future.set_result(None)


class Turns:
    """Messages that wait for `start` or `process_next`, in their order."""

    def __init__(self) -> None:
        # Ordered, because taking the first of a dict is slow where many have been taken.
        self._waiting: OrderedDict[object, Callable[[], object]] = OrderedDict()
        self._came = asyncio.Event()
        self.closed: bool = False  # whether nothing waits, and no agent takes messages
        self._has_warned = False

    def __len__(self) -> int:
        """Count them."""
        return len(self._waiting)

    def put(self, action: Callable[[], object]) -> object:
        """Let an action wait; return its key."""
        key = object()
        if self.closed:
            action()
        else:
            self._waiting[key] = action
            self._came.set()
        return key

    async def wait(self, token: CancellationToken, log: Logger) -> None:
        """Wait for a turn. Who is cancelled, or whose token is, waits no more.

        If that takes long, *log* gets a warning, once.
        """
        loop = asyncio.get_running_loop()
        turn = token.link_future(loop.create_future())
        key = self.put(partial(settle, turn))
        warning = loop.call_later(_PATIENCE, self._warn, log)
        try:
            await turn
        finally:
            warning.cancel()
            self._waiting.pop(key, None)

    def _warn(self, log: Logger) -> None:
        if not self._has_warned:
            self._has_warned = True
            log.warning(
                "a message has waited for %g s; check that engine.start() was called", _PATIENCE
            )

    def take(self) -> bool:
        """Do what comes first; return whether there was something."""
        if not self._waiting:
            return False
        _, action = self._waiting.popitem(last=False)
        action()
        return True

    def end(self, *, closed: bool) -> None:
        """Do all that waits, and let a `process_next` go that waits for something."""
        self.closed = closed
        self._came.set()
        while self.take():
            pass

    async def come(self) -> None:
        """Wait until something has come."""
        if not self._waiting:
            self._came.clear()
            await self._came.wait()


_CHANNELS: Final = 1024
"""Channels whose recipients are remembered."""


@known_as("LocalAgentEngine")
class Messages:
    """The methods of `LocalAgentEngine` for messages."""

    def __init__(self, agents: Agents, actors: Actors, observer: Observer) -> None:
        self._agents = agents
        self._actors = actors
        self._observer = observer
        self._turns = actors.turns
        self._runs = False
        self._name = ""  # begins the ids of messages: to draw each would take longer than to send
        self._numbers = count(1)
        self._subscribe({})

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
            raise TypeError(f"send_message: recipient must be an AgentId, got {quoted(recipient)}")
        self._agents.check("send_message", recipient.type)
        delivery = self._delivery(message, None, sender, cancellation_token, message_id)
        if self._observer.is_wanted:
            return await self._observer.sent(recipient, delivery, self._send)
        return await self._send(recipient, delivery)

    async def _send(self, recipient: AgentId, delivery: Delivery) -> Any:
        steps = not self._runs
        if steps:
            await self._turns.wait(delivery.context.cancellation_token, self._actors.system.log)
        try:
            reply = await self._actors.find(recipient).ask(delivery, options=delivery.options)
        except AskCancelled as error:
            raise CancelledError(str(error)) from error
        if steps and not self._runs:  # the reply is a message, too
            await self._turns.wait(delivery.context.cancellation_token, self._actors.system.log)
        return reply

    async def publish_message(
        self,
        message: Any,
        message_channel: MessageChannel,
        *,
        sender: AgentId | None = None,
        cancellation_token: CancellationToken | None = None,
        message_id: str | None = None,
    ) -> None:
        """Publish a message, without waiting for its handlers.

        Each subscribed agent receives it once, except the sender. If one agent fails, the others
        still receive the message. The arguments are those of `send_message`.
        """
        if not isinstance(message_channel, MessageChannel):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise TypeError(
                "publish_message: message_channel must be a MessageChannel such as "
                f"DefaultTopicId(), got {quoted(message_channel)}"
            )
        delivery = self._delivery(message, message_channel, sender, cancellation_token, message_id)
        if self._observer.is_wanted:
            self._observer.published(delivery, self._publish)
        else:
            self._publish(delivery)
        system = self._actors.system
        if system.told >= MANY_TOLD:
            await system.let_others_run()  # what only publishes would hold the event loop

    def _publish(self, delivery: Delivery) -> None:
        """Bring a message to its subscribers, or let it wait for the start."""
        tell = partial(self._observer.told, self._tell) if delivery.is_observed else self._tell
        if self._runs:
            tell(delivery)
        else:
            self._turns.put(partial(tell, delivery))

    def _tell(self, delivery: Delivery) -> None:
        context, options, find = delivery.context, delivery.options, self._actors.find
        agents = self._recipients(context.message_channel)
        system = self._actors.system
        for agent_id in agents:
            if agent_id != context.sender:
                try:
                    find(agent_id).tell_nowait(delivery, options)
                except ActorStopped as error:  # the engine stops, and builds no agents any more
                    system.dead_letter(delivery, f"/{system.name}/{agent_id}", str(error), CLOSED)
        system.told += len(agents)

    def _delivery(
        self,
        message: Any,
        channel: MessageChannel | None,
        sender: AgentId | None,
        token: CancellationToken | None,
        message_id: str | None,
    ) -> Delivery:
        if message_id is None:
            if not self._name:
                self._name = self._actors.system.world.identity()
            message_id = f"{self._name}-{next(self._numbers)}"
        options = None if token is None else SendOptions(cancellation=token)
        token = token or CancellationToken()
        context = MessageContext(sender, channel, channel is None, token, message_id)
        return Delivery(message, context, options)

    @property
    def unprocessed_messages_count(self) -> int:
        """Number of waiting messages."""
        return len(self._turns) + self._actors.waiting

    # ------------------------------------------------------------ subscriptions, the log

    def _subscribe(self, subscriptions: dict[str, Subscription]) -> None:
        self._subscriptions = subscriptions
        self._failed = set[str]()  # ids of those whose errors were logged
        self._recipients = lru_cache(_CHANNELS)(self._find_recipients)

    def _find_recipients(self, channel: MessageChannel) -> tuple[AgentId, ...]:
        subscriptions = self._subscriptions.values()
        check = partial(self._agents.check, "publish_message")
        found, failed = recipients(subscriptions, channel, check)
        for name, error in failed.items():
            if name not in self._failed:
                text = error_text(error)
                self._actors.system.log.error("the subscription %r is ignored: %s", name, text)
        self._failed |= failed.keys()
        return found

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
        self._subscribe(self._subscriptions | {subscription.id: subscription})

    async def unsubscribe(self, id: str) -> None:  # noqa: A002 - the name that AutoGen has for it
        """Remove a subscription by its id.

        Raises:
            LookupError: If there is no such subscription.
        """
        if id not in self._subscriptions:
            raise LookupError(f"unsubscribe: there is no subscription {quoted(id)}")
        self._subscribe({name: each for name, each in self._subscriptions.items() if name != id})

    def register_msg_serializer(
        self, serializer: MessageSerializer[Any] | Sequence[MessageSerializer[Any]]
    ) -> None:
        """Register a serializer, which writes messages of a class to the log.

        Raises:
            ValueError: If the class already has another serializer.
        """
        self._observer.register(serializer if isinstance(serializer, Sequence) else [serializer])
