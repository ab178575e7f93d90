"""The actors that run the agents of an engine."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar, Final

from typing_extensions import override

from effactor.actors._actor import Actor
from effactor.actors._handler import handler
from effactor.actors._spawn_options import props
from effactor.actors._supervision import AfterIdle, Directive, OneForOneStrategy
from effactor.actors._virtual import VirtualId
from effactor.compat.autogen._agents import Agent
from effactor.compat.autogen._contexts import HANDLING, Delivery
from effactor.compat.autogen._held_messages import HeldMessages
from effactor.errors import ActorStopped
from effactor_interpreters.runtime.actors.activation import Activation, Activations, activations_of
from effactor_interpreters.runtime.actors.actor_cell import ActorCell
from effactor_interpreters.runtime.actors.spawning import create
from effactor_interpreters.runtime.state.loop_checks import check_here
from effactor_interpreters.runtime.system.actor_system import ActorSystem, public_of, system_of

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from effactor.actors._envelope import Middleware
    from effactor.actors._supervision import ShutdownMode, When
    from effactor.compat.autogen._ids import AgentId
    from effactor.compat.autogen._instances import AgentInstances
    from effactor.compat.autogen._observer import Observer
    from effactor_interpreters.runtime.state.system import System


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
        if not system_of(self.context.system).closing:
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
        idle_seconds: float | None,
        middlewares: Sequence[Middleware],
    ) -> None:
        self.held: HeldMessages = HeldMessages()
        self._agents = agents
        self._observer = observer
        self._idle = None if idle_seconds is None else AfterIdle(idle_seconds)
        self._props = props("LocalAgentEngine", {"middlewares": middlewares})
        # Whether agents that never wait may be actors without settings, which are quicker.
        self._may_be_plain = idle_seconds is None and not middlewares
        self._plain: dict[AgentId, ActorCell] = {}
        self._virtual: Activations | None = None
        self._active: Mapping[Any, Activation] = {}  # of `_virtual`, by type and key

    @property
    def system(self) -> System:
        """The current system."""
        return self._activations().system

    def _activations(self) -> Activations:
        """Return the virtual actors of the current system, which is made if there is none."""
        if self._virtual is not None:
            return self._virtual
        system = system_of(ActorSystem(strategy=_RESUMES))
        system.bind()
        system.is_private = True  # nothing is lost if it is idle when its event loop ends
        self._virtual = activations_of(system)
        self._virtual.idle = self._idle
        self._active = self._virtual.active
        return self._virtual

    def find(self, agent_id: AgentId) -> ActorCell:
        """Return the actor of an agent."""
        cell = self._plain.get(agent_id)
        if cell is not None:
            return cell
        active = self._active.get(agent_id)  # an id is a tuple of type and key
        if active is not None:
            return active.cell
        return self._spawn(agent_id)

    def _spawn(self, agent_id: AgentId) -> ActorCell:
        if self.held.closed:
            reason = "belongs to a closed engine; call start() of the engine first"
            raise ActorStopped(str(agent_id), reason=reason)
        virtual = self._activations()
        check_here(virtual.system, "engine")  # builders run on its loop
        name = VirtualId(agent_id.type, agent_id.key)
        arguments = (self._agents, self._observer, agent_id)
        agent = self._agents.find_nowait(agent_id)
        # Only a `RoutedAgent` has `may_wait`. Any other agent may wait.
        if agent is None or not self._may_be_plain or getattr(agent, "may_wait", True):
            host: Any = partial(OverlappingHost, *arguments)  # a factory in place of a class
            return Activation(virtual, name, host, self._props).running()
        host = partial(AgentHost, *arguments)
        path = name.path.removeprefix("/")
        # Without the context variables of the request that happens to be the first.
        cell = virtual.context.copy().run(create, virtual.system, None, host, path)
        cell.variables.run(HANDLING.set, agent_id)
        self._plain[agent_id] = cell
        return cell

    async def agent(self, agent_id: AgentId) -> Agent:
        """Return an agent, built if need be."""
        self._agents.check("engine", agent_id.type)
        if self._agents.find_nowait(agent_id) is None:
            await self.find(agent_id).ask(Wake())
        return self._agents.built[agent_id]

    @property
    def waiting(self) -> int:
        """The number of messages in mailboxes, whose handlers have not begun."""
        queues = [activation.cell.queue for activation in self._active.values()]
        plain = sum(len(cell.mailbox or ()) for cell in self._plain.values())
        return plain + sum(queue.waiting for queue in queues if queue is not None)

    async def end(self, mode: ShutdownMode | When) -> bool:
        """Shut the system down; the agents stay. Return False if another call did it first."""
        ending = self._activations()
        await public_of(ending.system).shutdown(mode, timeout=None)
        if self._virtual is not ending:
            return False
        self._virtual = None
        self._active = {}
        self._plain.clear()
        return True
