"""The actors that run agents, one for each agent."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, ClassVar

from typing_extensions import override

from effactor.actors._actor import Actor
from effactor.actors._handler import handler
from effactor.compat.autogen._contexts import MessageHandlerContext
from effactor.compat.autogen._delivery import Delivery
from effactor_interpreters.runtime.system.actor_system import system_of

if TYPE_CHECKING:
    from effactor.compat.autogen._agents import Agent
    from effactor.compat.autogen._engine_agents import Agents
    from effactor.compat.autogen._ids import AgentId
    from effactor.compat.autogen._observer import Observer


class Wake:
    """Does nothing: its reply says that the agent is there."""


class AgentHost(Actor[Delivery | Wake]):
    """Hands messages to an agent whose handlers never wait, one after another."""

    envelopes: ClassVar[bool | None] = False  # a `Delivery` has all that handlers learn
    _agent: Agent

    def __init__(self, agents: Agents, observer: Observer, agent_id: AgentId) -> None:
        self._agents = agents
        self._observer = observer
        self._id = agent_id
        agent = agents.begin(agent_id)
        if agent is not None:
            self._agent = agent

    @handler
    async def deliver(self, delivery: Delivery) -> Any:
        """Let the agent handle a message."""
        try:
            if delivery.is_observed:
                return await self._observer.handled(self._agent, delivery)
            return await self._agent.on_message(delivery.message, delivery.context)
        except BaseException as error:
            if not self._observer.keeps(self._id, delivery, error):
                raise  # to the sender, or to the runtime's log

    @handler
    def wake(self, message: Wake) -> None:
        """Do nothing."""


class OverlappingHost(AgentHost, reentrant=True):
    """Lets the agent's handlers overlap, so that it can send to itself. It is a virtual actor.

    So messages wait while the agent is built, which may take long, and may fail.
    """

    @override
    async def on_started(self) -> None:
        """Wait until the agent is built."""
        MessageHandlerContext.enter(self._id)  # the handlers inherit it
        self._agent = await self._agents.find(self._id)

    @override
    async def on_stopped(self) -> None:
        """Close the agent if only this actor ends. If the engine stops, the agent stays."""
        if not system_of(self.context.system).closing:
            await self._agents.forget(self._id)
