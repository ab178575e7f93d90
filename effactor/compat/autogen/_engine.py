"""`LocalAgentEngine`: agents by type and key, as actors of a system."""

from __future__ import annotations

from asyncio import sleep
from functools import partial
from typing import TYPE_CHECKING, Any

from typing_extensions import TypeVar

from effactor.actors._stopping import When
from effactor.compat.autogen._actors import Actors, Agents
from effactor.compat.autogen._agents import Agent
from effactor.compat.autogen._ids import AgentId, AgentMetadata, AgentType
from effactor.compat.autogen._messages import Messages, settle
from effactor.compat.autogen._observer import Observer

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping, Sequence

    from opentelemetry.trace import TracerProvider

    from effactor.actors._middleware import Middleware
    from effactor.actors._stopping import ShutdownMode

A = TypeVar("A", bound=Agent)


class LocalAgentEngine(Messages):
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
    """

    def __init__(
        self,
        *,
        tracer_provider: TracerProvider | None = None,
        ignore_unhandled_exceptions: bool = True,
        idle_seconds: float | None = None,
        middlewares: Sequence[Middleware] = (),
    ) -> None:
        observer = Observer(tracer_provider, ignores_errors=ignore_unhandled_exceptions)
        agents = Agents(self)
        super().__init__(agents, Actors(agents, observer, idle_seconds, middlewares), observer)

    # ------------------------------------------------------------ agents

    async def register_agent_builder(
        self,
        type: str | AgentType,  # noqa: A002 - the name that AutoGen has for it
        agent_builder: Callable[[], A | Awaitable[A]]
        | Callable[[LocalAgentEngine, AgentId], A | Awaitable[A]],
        *,
        expected_class: type[A] | None = None,
    ) -> AgentType:
        """Register a function that creates the agents of a type.

        Args:
            type: Name of the type.
            agent_builder: A function without arguments, `def` or `async def`, that returns an
                agent. A function with the engine and the id as arguments is deprecated; use
                `AgentInstantiationContext`.
            expected_class: The class that the agents must have.

        Returns:
            The type.

        Raises:
            ValueError: If the type is already registered.
            TypeError: If *agent_builder* has other arguments.
        """
        made = AgentType(type) if isinstance(type, str) else type
        self._agents.register(made.type, agent_builder, expected_class)
        self._subscribe(self._subscriptions)  # those that are for it count from now on
        return made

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

    async def agent_metadata(self, agent: AgentId) -> AgentMetadata:
        """Return the metadata of an agent."""
        return (await self._actors.agent(agent)).metadata

    async def agent_save_state(self, agent: AgentId) -> Mapping[str, Any]:
        """Return the state of an agent."""
        return await (await self._actors.agent(agent)).save_state()

    async def agent_load_state(self, agent: AgentId, state: Mapping[str, Any]) -> None:
        """Load the state of an agent."""
        await (await self._actors.agent(agent)).load_state(state)

    async def save_state(self) -> Mapping[str, Any]:
        """Return the states of all existing agents, by `type/key`."""
        built = list(self._agents.built.items())
        return {str(agent_id): dict(await agent.save_state()) for agent_id, agent in built}

    async def load_state(self, state: Mapping[str, Any]) -> None:
        """Load states from `save_state`, and create missing agents.

        Raises:
            LookupError: If a type is not registered; then no state is loaded.
        """
        states = {AgentId.from_str(name): each for name, each in state.items()}
        for agent_id in states:
            self._agents.check("load_state", agent_id.type)
        for agent_id, each in states.items():
            await self.agent_load_state(agent_id, each)

    # ------------------------------------------------------------ start and stop

    def start(self) -> None:
        """Start to handle messages, beginning with those that already wait.

        Raises:
            RuntimeError: If the engine already runs, or there is no running event loop.
        """
        if self._runs:
            raise RuntimeError("Engine is already started")
        self._actors.system.bind()  # not where the first message comes from: maybe another thread
        self._runs = True
        self._turns.end(closed=False)

    async def process_next(self) -> None:
        """Start to handle the next message, in an engine that was not started.

        The call waits for a message. Make the next call only after it has returned. The reply to a
        message is also a message. If an exception was kept, it is raised instead: see
        `ignore_unhandled_exceptions`.

        Raises:
            RuntimeError: If the engine was started or closed.
        """
        if self._runs or self._turns.closed:
            why = (
                "already handles messages by itself; call process_next only without start()"
                if self._runs
                else "was closed"
            )
            raise RuntimeError(f"process_next: the engine {why}")
        self._observer.raise_errors()
        await self._turns.come()
        self._turns.take()
        await sleep(0)  # the handler begins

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
        self._turns.end(closed=True)  # first, because handlers may wait for a turn
        try:
            self._runs = not await self._actors.end("after_current") and self._runs
        except RuntimeError:
            self._turns.closed = False
            raise
        await self._agents.close(self._observer)
        self._observer.raise_errors()

    async def _is_quiet(self) -> bool:
        system = self._actors.system
        quiet = system.loop.create_future()
        system.world.when_quiet(system, partial(settle, quiet))
        await quiet
        return True

    async def _stop(self, mode: ShutdownMode) -> None:
        if not self._runs:
            raise RuntimeError("Engine is not started")
        self._runs = not await self._actors.end(mode) and self._runs
        self._observer.raise_errors()
