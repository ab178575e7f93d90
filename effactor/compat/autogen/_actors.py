"""`Actors`: the actors that run an engine's agents, until the engine stops."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, Final

from effactor.actors._ids import VirtualId
from effactor.actors._spawn_options import props
from effactor.actors._stop_policy import AfterIdle
from effactor.actors._supervision import Directive, OneForOneStrategy
from effactor.compat.autogen._contexts import MessageHandlerContext
from effactor.compat.autogen._hosts import AgentHost, OverlappingHost, Wake
from effactor.compat.autogen._turns import Turns
from effactor.errors import ActorStopped
from effactor_interpreters.runtime.scheduling.thread_check import check_here
from effactor_interpreters.runtime.system.actor_system import ActorSystem, system_of
from effactor_interpreters.runtime.virtual.activation import Activation
from effactor_interpreters.runtime.virtual.active_actors import Activations

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from effactor.actors._middleware import Middleware
    from effactor.actors._shutdown import ShutdownMode
    from effactor.compat.autogen._agents import Agent
    from effactor.compat.autogen._engine_agents import Agents
    from effactor.compat.autogen._ids import AgentId
    from effactor.compat.autogen._observer import Observer
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.system.system import System

_RESUMES: Final = OneForOneStrategy(decider=lambda _: Directive.RESUME)
"""An agent keeps its state, whatever its handlers raise."""


class Actors:
    """Finds the actor of an agent, and starts it for its first message.

    Its system is made when it is needed, and is another one after each stop.
    """

    def __init__(
        self,
        agents: Agents,
        observer: Observer,
        idle_seconds: float | None,
        middlewares: Sequence[Middleware],
    ) -> None:
        self.turns: Turns = Turns()
        self._agents = agents
        self._observer = observer
        self._idle = None if idle_seconds is None else AfterIdle(idle_seconds)
        self._props = props("LocalAgentEngine", {"middlewares": middlewares})
        # Whether agents that never wait may be actors without settings, which are quicker.
        self._may_be_plain = idle_seconds is None and not middlewares
        self._plain: dict[AgentId, Cell] = {}
        self._virtual: Activations | None = None
        self._active: Mapping[Any, Activation] = {}  # of `_virtual`, by type and key

    @property
    def system(self) -> System:
        """The current system."""
        return (self._virtual or self._begin_system()).system

    def _begin_system(self) -> Activations:
        system = system_of(ActorSystem(strategy=_RESUMES))
        system.bind()
        system.is_private = True  # nothing is lost if it is idle when its event loop ends
        self._virtual = Activations(system, None, self._idle)
        self._active = self._virtual.active
        return self._virtual

    def find(self, agent_id: AgentId) -> Cell:
        """Return the actor of an agent."""
        cell = self._plain.get(agent_id)
        if cell is not None:
            return cell
        active = self._active.get(agent_id)  # an id is a tuple of type and key
        return self._begin(agent_id) if active is None else active.cell

    def _begin(self, agent_id: AgentId) -> Cell:
        if self.turns.closed:
            reason = "belongs to a closed engine; call start() of the engine first"
            raise ActorStopped(str(agent_id), reason=reason)
        virtual = self._virtual or self._begin_system()
        check_here(virtual.system, "engine")  # builders run on its loop
        name = VirtualId(agent_id.type, agent_id.key)
        arguments = (self._agents, self._observer, agent_id)
        agent = self._agents.begin(agent_id)
        if agent is None or not self._may_be_plain or getattr(agent, "may_wait", True):
            host = partial(OverlappingHost, *arguments)
            return Activation(virtual, name, host, self._props).running()
        path = name.path.removeprefix("/")
        cell = virtual.system.create(None, partial(AgentHost, *arguments), path)
        cell.variables.run(MessageHandlerContext.enter, agent_id)
        self._plain[agent_id] = cell
        return cell

    async def agent(self, agent_id: AgentId) -> Agent:
        """Return an agent, built if need be."""
        self._agents.check("engine", agent_id.type)
        if self._agents.begin(agent_id) is None:
            await self.find(agent_id).ask(Wake())
        return self._agents.built[agent_id]

    @property
    def waiting(self) -> int:
        """How many messages their agents have yet to begin with."""
        queues = [each.cell.queue for each in self._active.values()]
        plain = sum(len(cell.mailbox or ()) for cell in self._plain.values())
        return plain + sum(queue.waiting for queue in queues if queue is not None)

    async def end(self, mode: ShutdownMode) -> bool:
        """Shut the system down; the agents stay. Return whether no other call was quicker."""
        ending = self._virtual or self._begin_system()
        await ending.system.public.shutdown(mode, timeout=None)
        if self._virtual is not ending:
            return False
        self._virtual, self._active = None, {}
        self._plain.clear()
        return True
