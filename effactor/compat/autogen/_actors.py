"""The actors that run the agents of an engine."""

import asyncio
from collections import OrderedDict
from collections.abc import Callable, Sequence
from contextvars import copy_context
from functools import partial
from logging import Logger
from typing import ClassVar, Final, override

from effactor._internal.arguments import Duration
from effactor.actors._actor import Actor
from effactor.actors._envelope import Middleware
from effactor.actors._errors import ActorStopped
from effactor.actors._handler import handler
from effactor.actors._ref import ActorRef
from effactor.actors._spawn_options import props
from effactor.actors._supervision import AfterIdle, Directive, OneForOneStrategy, ShutdownMode, When
from effactor.compat.autogen._agents import Agent
from effactor.compat.autogen._contexts import CURRENT_AGENT_ID, CancellationToken, Delivery
from effactor.compat.autogen._ids import AgentId
from effactor.compat.autogen._instances import AgentInstances
from effactor.compat.autogen._observer import Observer
from effactor_interpreters.runtime.interface.keyed_actors import KeyedActors
from effactor_interpreters.runtime.interface.services import Services


class Wake:
    """A message that does nothing. Its reply shows that the agent has been built."""


class AgentHost(Actor[Delivery | Wake]):
    """The actor for an agent whose handlers never `await`. It delivers one message at a time."""

    # Skip effactor's message metadata, because each `Delivery` carries its own context.
    envelopes: ClassVar[bool | None] = False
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
        try:
            if delivery.is_observed:
                return await self._observer.observe_handler(self._agent, delivery)
            return await self._agent.on_message(delivery.message, delivery.context)
        except BaseException as error:
            if not self._observer.record_error(self._id, delivery, error):
                # The actor runtime passes the exception to a waiting sender, or logs it if there is
                # none.
                raise
            return None

    @handler
    def wake(self, message: Wake) -> None:
        """Do nothing. The sender only waits for the reply, to know that the agent was built."""


class OverlappingHost(AgentHost, reentrant=True):
    """Runs an agent whose handlers may overlap, so that the agent can send to itself.

    This is a virtual actor, so its messages are queued while the agent is being built. Building may
    be slow, and may fail.
    """

    @override
    async def on_started(self) -> None:
        """Wait until the agent is built."""
        CURRENT_AGENT_ID.set(self._id)  # the handlers inherit this context variable
        self._agent = await self._agents.find(self._id)

    @override
    async def on_stopped(self) -> None:
        """Close and discard the agent, unless the whole engine is stopping.

        Agents survive an engine stop, because the engine can be started again.
        """
        if not Services(self.context.system).is_closing:
            await self._agents.forget(self._id)


_ALWAYS_RESUME: Final = OneForOneStrategy(decider=lambda _: Directive.RESUME)
"""The supervision strategy for agents. It never restarts an agent after a handler's exception, so
the agent keeps its state.
"""


class AgentActors:
    """Finds the actor that runs an agent, and spawns the actor on the agent's first message.

    The actor system is created on demand, and is replaced by a new one after each engine stop.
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
        # Agents normally run in virtual actors, which start on demand. An ordinary actor is faster.
        # We can use one if there is no idle timeout and no middleware, and the agent's handlers
        # never await.
        self._may_be_plain = idle_seconds is None and not middlewares
        self._propagate = propagate
        # The actor system is created in this context, so that it does not inherit the context
        # variables of whoever sends the first message.
        self._context = copy_context()
        self._actors: KeyedActors | None = None

    @property
    def system(self) -> Services:
        """The internal services of the current actor system."""
        return self._current().services

    def _current(self) -> KeyedActors:
        """Return the registry of actors, creating it and its actor system if needed."""
        if self._actors is None:
            self._actors = self._context.run(
                KeyedActors, _ALWAYS_RESUME, self._idle, propagate=self._propagate
            )
        return self._actors

    def find(self, agent_id: AgentId) -> ActorRef[Delivery | Wake]:
        """Return the actor that runs an agent, spawning it if needed."""
        if self._actors is not None:
            ref = self._actors.find(agent_id)  # an `AgentId` is a (type, key) tuple
            if ref is not None:
                return ref
        return self._spawn(agent_id)

    def _spawn(self, agent_id: AgentId) -> ActorRef[Delivery | Wake]:
        if self.held.closed:
            reason = "belongs to a closed engine; call start() of the engine first"
            raise ActorStopped(str(agent_id), reason=reason)
        actors = self._current()
        actors.services.check_thread("engine")  # agents must be built on the system's event loop
        arguments = (self._agents, self._observer, agent_id)
        agent = actors.services.new_context().run(self._agents.find_nowait, agent_id)
        # Only `RoutedAgent` defines `may_wait`. Assume that any other agent's handlers may await.
        if agent is None or not self._may_be_plain or getattr(agent, "may_wait", True):
            return actors.start_virtual(agent_id, partial(OverlappingHost, *arguments), self._props)
        return actors.start_plain(
            agent_id, partial(AgentHost, *arguments), CURRENT_AGENT_ID, agent_id
        )

    async def agent(self, agent_id: AgentId) -> Agent:
        """Return the agent with this id, building it first if necessary."""
        self._agents.check("engine", agent_id.type)
        if self._agents.find_nowait(agent_id) is None:
            await self.find(agent_id).ask(Wake())
        return self._agents.built[agent_id]

    @property
    def waiting(self) -> int:
        """The number of messages in mailboxes, whose handlers have not begun."""
        return 0 if self._actors is None else self._actors.waiting

    async def end(self, mode: ShutdownMode | When) -> bool:
        """Shut down the actor system, but keep the agent objects.

        Return False if a concurrent call has already done so.
        """
        ending = self._current()
        await ending.services.actor_system.shutdown(mode, timeout=None)
        if self._actors is not ending:
            return False
        self._actors = None
        return True


# ------------------------------------------------------------ held messages

_WARN_AFTER: Final = 5.0
"""How many seconds a message may be held before we log a warning."""


class HeldMessages:
    """Queues messages while the engine is not running, each as a callback that releases it.

    Attributes:
        closed: Whether the engine is closed. If so, nothing is held, and agents accept no messages.
        woken: The futures of senders that were released, but have not resumed yet.
    """

    def __init__(self) -> None:
        self.closed: bool = False
        self.woken: set[asyncio.Future[None]] = set()
        # An `OrderedDict`, because a plain dict is slow to find its first key after many removals.
        self._actions: OrderedDict[object, Callable[[], object]] = OrderedDict()
        self._arrived = asyncio.Event()
        self._has_warned = False

    def __len__(self) -> int:
        return len(self._actions)

    def put(self, action: Callable[[], object]) -> object:
        """Queue a callback that releases a message, and return the callback's key in the queue.

        If the engine is closed, the callback is called immediately.
        """
        key = object()
        if self.closed:
            action()
        else:
            self._actions[key] = action
            self._arrived.set()
        return key

    async def wait_for_turn(self, token: CancellationToken, log: Logger) -> None:
        """Block the sender until its message is released, or *token* is cancelled.

        The first time that a sender waits longer than `_WARN_AFTER` seconds, a warning is written
        to *log*.
        """
        loop = asyncio.get_running_loop()
        turn: asyncio.Future[None] = token.link_future(loop.create_future())
        key = self.put(partial(self._wake, turn))
        warning = loop.call_later(_WARN_AFTER, self._warn, log)
        try:
            await turn
        finally:
            warning.cancel()
            self._actions.pop(key, None)
            self.woken.discard(turn)

    def _wake(self, turn: asyncio.Future[None]) -> None:
        self.woken.add(turn)
        if not turn.done():
            turn.set_result(None)

    def _warn(self, log: Logger) -> None:
        if not self._has_warned:
            self._has_warned = True
            log.warning(
                "a message has waited for %g s; check that engine.start() was called", _WARN_AFTER
            )

    def release_next(self) -> None:
        """Release the oldest held message, if there is one."""
        if self._actions:
            _, action = self._actions.popitem(last=False)
            action()

    def release_all(self, *, closed: bool) -> None:
        """Release all held messages, and wake any caller of `wait_for_message`."""
        self.closed = closed
        self._arrived.set()
        while self._actions:
            self.release_next()

    async def wait_for_message(self) -> None:
        """Wait until a message is held, or `release_all` is called."""
        if not self._actions:
            self._arrived.clear()
            await self._arrived.wait()
