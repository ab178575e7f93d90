"""The agents of an engine, each built once, and the actors that run them."""

from __future__ import annotations

import asyncio
import inspect
import logging
import warnings
from collections import OrderedDict
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar, Final

from typing_extensions import override

from effactor._arguments import did_you_mean
from effactor._quoting import quoted
from effactor.actors._actor import Actor
from effactor.actors._handler import handler
from effactor.actors._spawn_options import props
from effactor.actors._supervision import AfterIdle, Directive, OneForOneStrategy
from effactor.actors._virtual import VirtualId
from effactor.compat.autogen._agents import Agent
from effactor.compat.autogen._contexts import HANDLING, AgentInstantiationContext, Delivery
from effactor.compat.autogen._observer import EVENTS, AgentConstructionExceptionEvent
from effactor.errors import ActorStopped
from effactor_interpreters.runtime.scheduling.scheduler import check_here
from effactor_interpreters.runtime.system.actor_system import ActorSystem, system_of
from effactor_interpreters.runtime.virtual.activation import Activation, Activations

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping, Sequence

    from effactor.actors._envelope import Middleware
    from effactor.actors._supervision import ShutdownMode, When
    from effactor.compat.autogen._contexts import CancellationToken
    from effactor.compat.autogen._engine import LocalAgentEngine as AgentEngine
    from effactor.compat.autogen._ids import AgentId
    from effactor.compat.autogen._observer import Observer
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.system.system import System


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
        HANDLING.set(self._id)  # the handlers inherit it
        self._agent = await self._agents.find(self._id)

    @override
    async def on_stopped(self) -> None:
        """Close the agent if only this actor ends. If the engine stops, the agent stays."""
        if not system_of(self.context.system).closing:
            await self._agents.forget(self._id)


class Agents:
    """Outlives the actors of its agents: these end whenever the engine stops."""

    def __init__(self, engine: AgentEngine) -> None:
        self._engine = engine
        self._builders: dict[str, tuple[Callable[..., Any], int, type[Any] | None]] = {}
        self.unfinished: dict[AgentId, Awaitable[Agent] | Exception] = {}
        self.built: dict[AgentId, Agent] = {}

    def register(self, type_: str, builder: Any, expected: type[Any] | None) -> None:
        """Take the builder of a new type."""
        if type_ in self._builders:
            raise ValueError(f"register_agent_builder: the type {type_!r} is already registered")
        try:
            parameters = inspect.signature(builder).parameters.values()
            takes = sum(each.default is each.empty for each in parameters)
        except (TypeError, ValueError):
            takes = -1
        if takes not in {0, 2}:
            raise TypeError(
                "register_agent_builder: agent_builder must be a function without arguments that "
                f"returns an agent, got {quoted(builder)}; write lambda: MyAgent(...)"
            )
        if takes:
            text = (
                "an agent builder with the parameters engine and id is deprecated; use a builder "
                "without parameters, and AgentInstantiationContext"
            )
            warnings.warn(text, DeprecationWarning, stacklevel=3)
        self._builders[type_] = (builder, takes, expected)

    def check(self, where: str, type_: str) -> None:
        """Refuse a type that has no builder."""
        if type_ not in self._builders:
            hint = did_you_mean(type_, self._builders, 3, 0.5)
            raise LookupError(f"{where}: no agents of type {type_!r} are registered{hint}")

    def begin(self, agent_id: AgentId) -> Agent | None:
        """Return the agent of an id, built if need be; None if only `find` can say what it is.

        That is so if the builder returned a coroutine, or failed.
        """
        if agent_id not in self.built and agent_id not in self.unfinished:
            try:
                builder, takes, _ = self._builders[agent_id.type]
                context = (self._engine, agent_id)
                with AgentInstantiationContext.populate_context(context):
                    made = builder(*context[:takes])
                if not inspect.isawaitable(made):
                    return self._keep(agent_id, made)
            except Exception as error:
                made = error
            self.unfinished[agent_id] = made
        return self.built.get(agent_id)

    async def find(self, agent_id: AgentId) -> Agent:
        """Return the agent of an id; wait until it is built.

        Only the agent's actor calls this, so the agent is built only once.
        """
        agent = self.begin(agent_id)
        if agent is None:
            try:
                made = self.unfinished[agent_id]
                if isinstance(made, Exception):
                    raise made
                with AgentInstantiationContext.populate_context((self._engine, agent_id)):
                    agent = self._keep(agent_id, await made)
            except BaseException as error:
                if EVENTS.isEnabledFor(logging.INFO):
                    EVENTS.info(AgentConstructionExceptionEvent(agent_id=agent_id, exception=error))
                raise
            finally:
                del self.unfinished[agent_id]
        return agent

    def _keep(self, agent_id: AgentId, agent: Agent) -> Agent:
        expected = self._builders[agent_id.type][2] or Agent
        if not isinstance(agent, expected):
            raise ValueError(  # noqa: TRY004 - AutoGen raises it, too
                f"the builder of {agent_id.type!r} must return an agent of the class "
                f"{expected.__name__}, got {quoted(agent)}"
            )
        self.built[agent_id] = agent
        return agent

    async def forget(self, agent_id: AgentId) -> None:
        """Close the agent of an id, which has been idle; the next message builds another."""
        agent = self.built.pop(agent_id, None)
        if agent is not None:
            await agent.close()

    async def close(self, errors: list[Exception]) -> None:
        """Close all agents, in the order in which they were built."""
        built, self.built = self.built, {}
        for agent in built.values():
            try:
                await agent.close()
            except Exception as error:
                errors.append(error)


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
        self.woken: set[object] = set()  # senders that have their turn, and have not gone on yet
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

    async def wait(self, token: CancellationToken, log: logging.Logger) -> None:
        """Wait for a turn. Who is cancelled, or whose token is, waits no more.

        If that takes long, *log* gets a warning, once.
        """
        loop = asyncio.get_running_loop()
        turn = token.link_future(loop.create_future())
        key = self.put(partial(self._wake, turn))
        warning = loop.call_later(_PATIENCE, self._warn, log)
        try:
            await turn
        finally:
            warning.cancel()
            self._waiting.pop(key, None)
            self.woken.discard(turn)

    def _wake(self, turn: object) -> None:
        self.woken.add(turn)
        settle(turn)

    def _warn(self, log: logging.Logger) -> None:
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
            host: Any = partial(OverlappingHost, *arguments)  # a factory in place of a class
            return Activation(virtual, name, host, self._props).running()
        host, path = partial(AgentHost, *arguments), name.path.removeprefix("/")
        # Without the context variables of the request that happens to be the first.
        cell = virtual.context.copy().run(virtual.system.create, None, host, path)
        cell.variables.run(HANDLING.set, agent_id)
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

    async def end(self, mode: ShutdownMode | When) -> bool:
        """Shut the system down; the agents stay. Return whether no other call was quicker."""
        ending = self._virtual or self._begin_system()
        await ending.system.public.shutdown(mode, timeout=None)
        if self._virtual is not ending:
            return False
        self._virtual, self._active = None, {}
        self._plain.clear()
        return True
