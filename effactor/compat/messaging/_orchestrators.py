"""Orchestrators: they pass each message to the first agent that handles its action."""

from functools import partial
from typing import override

from effactor._internal.arguments import Duration
from effactor._internal.quoting import quoted
from effactor.actors._actor import Actor
from effactor.actors._envelope import CancellationToken, SendOptions
from effactor.actors._errors import ActorStopped
from effactor.actors._mailboxes import MemoryMailbox
from effactor.actors._ref import ActorRef
from effactor.actors._supervision import Directive, OneForOneStrategy
from effactor.compat.messaging._agents import (
    AgentMessage,
    AgentResponse,
    AsyncAgentProtocol,
    check,
    handle_with_timeout,
    respond,
)
from effactor_interpreters.runtime.interface.services import Services
from effactor_interpreters.runtime.system.actor_system import ActorSystem


class _Agent(Actor):
    """An actor that calls an agent's `start` when spawned, and its `shutdown` when stopped."""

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
            if not Services(self._system).is_closing:
                raise
            return AgentResponse.error("SHUTTING_DOWN", "no more messages", message.correlation_id)
        finally:
            token.cancel()

    async def shutdown(self, timeout: Duration = 30.0) -> None:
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

    async def send(self, message: AgentMessage, timeout: Duration | None = 30.0) -> AgentResponse:
        """Pass a message to the agent that handles its action, within a time limit.

        Args:
            message: The message.
            timeout: Time limit for waiting and handling, in seconds.

        Returns:
            The response. After a timeout, the code is `TIMEOUT`.
        """
        return await handle_with_timeout(self, message, timeout)
