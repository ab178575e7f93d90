"""Pass messages to agents: `EventBus`, `AsyncMessageQueue` and the orchestrators."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import partial
from itertools import count
from typing import TYPE_CHECKING, Generic, TypeVar

from typing_extensions import override

from effactor._arguments import check_callable
from effactor._quoting import error_text, quoted
from effactor.actors._actor import Actor
from effactor.actors._envelope import CancellationToken, SendOptions
from effactor.actors._mailboxes import MemoryMailbox
from effactor.actors._message import check_priority
from effactor.actors._supervision import Directive, OneForOneStrategy
from effactor.compat.messaging._agents import (
    AgentError,
    AgentMessage,
    AgentResponse,
    AsyncAgentProtocol,
    EventHandler,
    check,
    handle_with_timeout,
    respond,
)
from effactor.errors import ActorStopped
from effactor_interpreters.runtime.system.actor_system import ActorSystem, system_of

if TYPE_CHECKING:
    from effactor.actors._ref import ActorRef

T = TypeVar("T")


class EventBus:
    """Delivers each message to all subscribers of its type, which run concurrently.

    If one subscriber fails, the others still handle the message.
    """

    def __init__(self) -> None:
        self._subscribers: dict[str, list[EventHandler]] = {}

    def subscribe(self, event_type: str, handler: EventHandler) -> None:
        """Subscribe a handler to the messages of a type.

        Args:
            event_type: The type.
            handler: An `async` function of the message. It is called once for each subscription.
        """
        check_callable("subscribe", "handler", handler, "a function")
        self._subscribers.setdefault(event_type, []).append(handler)

    def unsubscribe(self, event_type: str, handler: EventHandler) -> None:
        """Remove one subscription. This does nothing if there is none."""
        if handler in (handlers := self._subscribers.get(event_type, [])):
            handlers.remove(handler)
        if not handlers:
            self._subscribers.pop(event_type, None)

    async def publish(self, event_type: str, message: AgentMessage) -> None:
        """Deliver a message to all subscribers, and wait until they have handled it.

        Exceptions of subscribers, and errors that they return, go to the event loop's exception
        handler, which logs them.

        Args:
            event_type: The type of the message.
            message: The message.
        """
        handlers = [*self._subscribers.get(event_type, ())]
        responses = await self.publish_and_wait(event_type, message, None)
        for handler, response in zip(handlers, responses, strict=True):
            if response.error_code is not None:
                name = f"{quoted(handler)}, a subscriber of {event_type!r}"
                error = response.cause or AgentError(response.error_code, response.error_message)
                # In a task, because the simulator looks for tasks that fail unheard.
                await asyncio.create_task(_report(name, error), name=name)

    async def publish_and_wait(
        self, event_type: str, message: AgentMessage, timeout: float | None = 30.0
    ) -> list[AgentResponse]:
        """Deliver a message to all subscribers, and return their responses.

        Args:
            event_type: The type of the message.
            message: The message.
            timeout: Time limit for each subscriber, in seconds; None for no limit.

        Returns:
            One response for each subscriber, in the order of the subscriptions. After a timeout,
            the code of the response is `TIMEOUT`. After an exception, it is `HANDLER_FAILED`, or
            the code of the `AgentError`.
        """
        check("publish", message, timeout)
        handlers = self._subscribers.get(event_type, ())
        responses = (respond(handler, message, timeout) for handler in handlers)
        return [
            AgentResponse(None, "HANDLER_FAILED", error_text(each), message.correlation_id, each)
            if isinstance(each, BaseException)
            else each
            for each in await asyncio.gather(*responses, return_exceptions=True)
        ]


async def _report(name: str, error: BaseException) -> None:
    context = {"message": f"{name}, failed", "exception": error, "future": asyncio.current_task()}
    asyncio.get_running_loop().call_exception_handler(context)


# Not slots: in Python 3.11 `QueueMessage[int](...)` fails for frozen generics with slots.
@dataclass(frozen=True)
class QueueMessage(Generic[T]):
    """A message in a queue.

    Attributes:
        payload: The message.
        timestamp: The time when it was added.
        priority: Its priority; higher values first.
    """

    payload: T
    timestamp: datetime = field(default_factory=lambda: datetime.now(UTC))
    priority: int = 0


class AsyncMessageQueue(Generic[T]):
    """An `asyncio.PriorityQueue` that keeps the order of messages with equal priority.

    Args:
        maxsize: Number of messages that fit in the queue; `put` waits while it is full. 0 for no
            limit.
    """

    def __init__(self, maxsize: int = 0) -> None:
        self._queue = asyncio.PriorityQueue[tuple[int, int, QueueMessage[T]]](maxsize)
        self._numbers = count()
        self._putting = asyncio.Lock()

    async def put(self, message: T, priority: int = 0) -> None:
        """Add a message. If the queue is full, wait for room.

        Args:
            message: Any value.
            priority: The highest priority is first.
        """
        check_priority("AsyncMessageQueue.put", "priority", priority)
        async with self._putting:  # while one waits for room, none overtakes it
            item = QueueMessage(message, priority=priority)
            await self._queue.put((-priority, next(self._numbers), item))

    async def get(self) -> T:
        """Remove and return the next message. If the queue is empty, wait."""
        return (await self._queue.get())[2].payload

    def task_done(self) -> None:
        """Mark a message from `get` as processed, for `join`."""
        self._queue.task_done()

    async def join(self) -> None:
        """Wait until all messages have been processed."""
        await self._queue.join()

    @property
    def qsize(self) -> int:
        """Number of messages in the queue."""
        return self._queue.qsize()

    @property
    def empty(self) -> bool:
        """Whether the queue is empty."""
        return self._queue.empty()


class _Agent(Actor):
    """Starts an agent, and shuts it down with the system."""

    def __init__(self, agent: AsyncAgentProtocol) -> None:
        self._agent = agent

    @override
    async def on_started(self) -> None:
        await self._agent.start()

    @override
    async def on_stopped(self) -> None:
        await self._agent.shutdown()


class _Router(Actor[AgentMessage], reentrant=True, mailbox=MemoryMailbox(order="priority")):
    """Passes messages to agents."""

    def __init__(self, agents: list[AsyncAgentProtocol]) -> None:
        self._agents = agents

    @override
    async def on_receive(self, message: AgentMessage) -> AgentResponse:
        for agent in self._agents:
            response = await respond(agent.handle_message, message)
            if response.error_code != "UNKNOWN_ACTION":
                return response
        text = f"no agent handles the action {message.action!r}"
        return AgentResponse.error("UNKNOWN_ACTION", text, message.correlation_id)


class AsyncOrchestrator:
    """Passes each message to the first agent that handles its action.

    It asks the agents in the order of their registration. An agent that does not handle the action
    responds with the code `UNKNOWN_ACTION`. If no agent handles it, the orchestrator responds with
    this code.
    """

    def __init__(self) -> None:
        self._agents: list[AsyncAgentProtocol] = []
        resume = OneForOneStrategy(decider={Exception: Directive.RESUME})
        self._system = ActorSystem(strategy=resume)
        self._router: ActorRef[AgentMessage] | None = None

    def register(self, agent: AsyncAgentProtocol) -> None:
        """Add an agent, before `start`.

        Raises:
            RuntimeError: If the orchestrator has started.
        """
        if isinstance(agent, type) or not isinstance(agent, AsyncAgentProtocol):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise TypeError(
                "register: agent must be an object with handle_message, start and shutdown, "
                f"got {quoted(agent)}"
            )
        if self._router is not None:
            raise RuntimeError("register: register all agents before start()")
        self._agents.append(agent)

    async def start(self, num_workers: int | None = None) -> None:
        """Start the agents, in the order of their registration.

        Args:
            num_workers: Number of messages that are handled at the same time, the highest priority
                first; None for no limit.

        Raises:
            Exception: If an agent fails to start. `shutdown` stops the agents before it.
            RuntimeError: If the orchestrator has already started once.
        """
        if self._router is not None:
            raise RuntimeError("start: an orchestrator can start only once; create a new one")
        for number, agent in enumerate(self._agents, 1):
            await self._system.spawn(partial(_Agent, agent), f"{type(agent).__name__}-{number}")
        router = partial(_Router, self._agents)
        self._router = await self._system.spawn(router, "router", concurrency=num_workers)

    async def handle_message(self, message: AgentMessage) -> AgentResponse:
        """Pass a message to the agent that handles its action.

        Args:
            message: The message. Cancelling the call cancels the handler too.

        Returns:
            The agent's response. The code is `UNKNOWN_ACTION` if no agent handles the action. It is
            `SHUTTING_DOWN` after `shutdown`, or if the agent did not finish before the end of the
            shutdown.

        Raises:
            Exception: Exceptions of the agent, except `AgentError`.
            RuntimeError: If the orchestrator has not started.
        """
        check("handle_message", message)
        if self._router is None:
            raise RuntimeError("handle_message: await start() first")
        token = CancellationToken()
        options = SendOptions(priority=message.priority.value, cancellation=token)
        try:
            return await self._router.ask(message, options=options)
        except ActorStopped:
            if not system_of(self._system).closing:
                raise
            return AgentResponse.error("SHUTTING_DOWN", "no more messages", message.correlation_id)
        finally:
            token.cancel()

    async def shutdown(self, timeout: float = 30.0) -> None:
        """Handle the waiting messages, accept no new ones, and shut down the agents.

        Args:
            timeout: Seconds after which running handlers and shutdowns of agents are cancelled.

        Raises:
            RuntimeError: If an agent calls it while it handles a message of this orchestrator.
        """
        await self._system.shutdown(timeout=timeout)


class QueuedOrchestrator(AsyncOrchestrator):
    """An orchestrator with a few workers, and a time limit for messages."""

    @override
    async def start(self, num_workers: int | None = 3) -> None:
        await super().start(num_workers)

    async def send(self, message: AgentMessage, timeout: float | None = 30.0) -> AgentResponse:
        """Pass a message to the agent that handles its action, within a time limit.

        Args:
            message: The message.
            timeout: Time limit for waiting and handling, in seconds.

        Returns:
            The response. After a timeout, the code is `TIMEOUT`.
        """
        return await handle_with_timeout(self, message, timeout)
