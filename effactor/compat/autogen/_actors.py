"""The actors that run the agents of an engine."""

from __future__ import annotations

from contextvars import copy_context
from functools import partial
from typing import TYPE_CHECKING, ClassVar, Final

from typing_extensions import override

from effactor._internal.arguments import Duration
from effactor.actors._actor import Actor
from effactor.actors._errors import ActorStopped
from effactor.actors._handler import handler
from effactor.actors._spawn_options import props
from effactor.actors._supervision import AfterIdle, Directive, OneForOneStrategy
from effactor.compat.autogen._agents import Agent
from effactor.compat.autogen._contexts import HANDLING, Delivery
from effactor.compat.autogen._held_messages import HeldMessages
from effactor_interpreters.runtime.interface.keyed_actors import KeyedActors
from effactor_interpreters.runtime.interface.services import Services

if TYPE_CHECKING:
    from collections.abc import Sequence

    from effactor.actors._envelope import Middleware
    from effactor.actors._ref import ActorRef
    from effactor.actors._supervision import ShutdownMode, When
    from effactor.compat.autogen._ids import AgentId
    from effactor.compat.autogen._instances import AgentInstances
    from effactor.compat.autogen._observer import Observer


class Wake:
    """A message that does nothing. Its reply says that the agent has been built."""


class AgentHost(Actor[Delivery | Wake]):
    """Hands messages to an agent whose handlers never wait, one after another."""

    envelopes: ClassVar[bool | None] = False  # a `Delivery` has all that handlers learn
    _agent: Agent

    def __init__(self, agents: AgentInstances, observer: Observer, agent_id: AgentId) -> None:
        self._agents = agents
        self._observer = observer
        self._id = agent_id
        agent = agents.find_nowait(agent_id)
        if agent is not None:
            self._agent = agent

    @handler
    async def deliver(self, delivery: Delivery) -> object:
        """Let the agent handle a message."""
        try:
            if delivery.is_observed:
                return await self._observer.handled(self._agent, delivery)
            return await self._agent.on_message(delivery.message, delivery.context)
        except BaseException as error:
            if not self._observer.keeps(self._id, delivery, error):
                raise  # to the sender, or to the runtime's log
            return None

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
        HANDLING.set(self._id)  # the handlers inherit it
        self._agent = await self._agents.find(self._id)

    @override
    async def on_stopped(self) -> None:
        """Close the agent if only this actor ends. If the engine stops, the agent stays."""
        if not Services(self.context.system).is_closing:
            await self._agents.forget(self._id)


_RESUMES: Final = OneForOneStrategy(decider=lambda _: Directive.RESUME)
"""An agent keeps its state, whatever its handlers raise."""


class AgentActors:
    """Finds the actor of an agent, and starts it for its first message.

    Its system is made when it is needed, and is another one after each stop.
    """

    def __init__(
        self,
        agents: AgentInstances,
        observer: Observer,
        idle_seconds: Duration | None,
        middlewares: Sequence[Middleware],
        *,
        propagate: bool,
    ) -> None:
        self.held: HeldMessages = HeldMessages()
        self._agents = agents
        self._observer = observer
        self._idle = None if idle_seconds is None else AfterIdle(idle_seconds)
        self._props = props("LocalAgentEngine", {"middlewares": middlewares})
        # Whether agents that never wait may be actors without settings, which are quicker.
        self._may_be_plain = idle_seconds is None and not middlewares
        self._propagate = propagate
        self._context = copy_context()  # a system is not made in that of its first message
        self._actors: KeyedActors | None = None

    @property
    def system(self) -> Services:
        """The services of the current system."""
        return self._current().services

    def _current(self) -> KeyedActors:
        """Return the actors of the current system, which is made if there is none."""
        if self._actors is None:
            self._actors = self._context.run(
                KeyedActors, _RESUMES, self._idle, propagate=self._propagate
            )
        return self._actors

    def find(self, agent_id: AgentId) -> ActorRef[Delivery | Wake]:
        """Return the actor of an agent."""
        if self._actors is not None:
            ref = self._actors.find(agent_id)  # an id is a tuple of type and key
            if ref is not None:
                return ref
        return self._spawn(agent_id)

    def _spawn(self, agent_id: AgentId) -> ActorRef[Delivery | Wake]:
        if self.held.closed:
            reason = "belongs to a closed engine; call start() of the engine first"
            raise ActorStopped(str(agent_id), reason=reason)
        actors = self._current()
        actors.services.check_thread("engine")  # builders run on the event loop of the system
        arguments = (self._agents, self._observer, agent_id)
        agent = actors.services.new_context().run(self._agents.find_nowait, agent_id)
        # Only a `RoutedAgent` has `may_wait`. Any other agent may wait.
        if agent is None or not self._may_be_plain or getattr(agent, "may_wait", True):
            return actors.start_virtual(agent_id, partial(OverlappingHost, *arguments), self._props)
        return actors.start_plain(agent_id, partial(AgentHost, *arguments), HANDLING, agent_id)

    async def agent(self, agent_id: AgentId) -> Agent:
        """Return an agent, built if need be."""
        self._agents.check("engine", agent_id.type)
        if self._agents.find_nowait(agent_id) is None:
            await self.find(agent_id).ask(Wake())
        return self._agents.built[agent_id]

    @property
    def waiting(self) -> int:
        """The number of messages in mailboxes, whose handlers have not begun."""
        return 0 if self._actors is None else self._actors.waiting

    async def end(self, mode: ShutdownMode | When) -> bool:
        """Shut the system down; the agents stay. Return False if another call did it first."""
        ending = self._current()
        await ending.services.actor_system.shutdown(mode, timeout=None)
        if self._actors is not ending:
            return False
        self._actors = None
        return True
