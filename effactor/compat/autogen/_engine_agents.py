"""`Agents`: the agents of an engine, each built once, and the functions that build them."""

from __future__ import annotations

import difflib
import inspect
import logging
import warnings
from typing import TYPE_CHECKING, Any, Final, final

from effactor._quoting import quoted
from effactor.compat.autogen._agents import Agent
from effactor.compat.autogen._contexts import AgentInstantiationContext
from effactor.compat.autogen._events import EVENT_LOGGER_NAME, AgentConstructionExceptionEvent

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Generator

    from effactor.compat.autogen._engine import LocalAgentEngine as AgentEngine
    from effactor.compat.autogen._ids import AgentId
    from effactor.compat.autogen._observer import Observer

_EVENTS: Final = logging.getLogger(EVENT_LOGGER_NAME)


class Agents:
    """Outlives the actors of its agents: these end whenever the engine stops."""

    def __init__(self, engine: AgentEngine) -> None:
        self._engine = engine
        self._builders: dict[str, tuple[Callable[..., Any], int, type[Any] | None]] = {}
        self._unfinished: dict[AgentId, Awaitable[Agent]] = {}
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
            nearest = difflib.get_close_matches(type_, self._builders, 3, 0.5)
            hint = f"; did you mean {' or '.join(map(repr, nearest))}?" if nearest else ""
            raise LookupError(f"{where}: no agents of type {type_!r} are registered{hint}")

    def begin(self, agent_id: AgentId) -> Agent | None:
        """Return the agent of an id, built if need be; None if only `find` can say what it is.

        That is so if the builder returned a coroutine, or failed.
        """
        if agent_id not in self.built and agent_id not in self._unfinished:
            try:
                builder, takes, _ = self._builders[agent_id.type]
                context = (self._engine, agent_id)
                with AgentInstantiationContext.populate_context(context):
                    made = builder(*context[:takes])
                if not inspect.isawaitable(made):
                    agent = self.built[agent_id] = self._checked(agent_id, made)
                    return agent
            except Exception as error:
                made = _Failed(error)
            self._unfinished[agent_id] = made
        return self.built.get(agent_id)

    async def find(self, agent_id: AgentId) -> Agent:
        """Return the agent of an id; wait until it is built.

        Only the agent's actor calls this, so the agent is built only once.
        """
        agent = self.begin(agent_id)
        if agent is None:
            try:
                with AgentInstantiationContext.populate_context((self._engine, agent_id)):
                    made = await self._unfinished[agent_id]
                agent = self.built[agent_id] = self._checked(agent_id, made)
            except BaseException as error:
                if _EVENTS.isEnabledFor(logging.INFO):
                    _EVENTS.info(
                        AgentConstructionExceptionEvent(agent_id=agent_id, exception=error)
                    )
                raise
            finally:
                del self._unfinished[agent_id]
        return agent

    def _checked(self, agent_id: AgentId, agent: Agent) -> Agent:
        _, _, expected = self._builders[agent_id.type]
        expected = expected or Agent
        if not isinstance(agent, expected):
            raise ValueError(  # noqa: TRY004 - AutoGen raises it, too
                f"the builder of {agent_id.type!r} must return an agent of the class "
                f"{expected.__name__}, got {quoted(agent)}"
            )
        return agent

    async def forget(self, agent_id: AgentId) -> None:
        """Close the agent of an id, which has been idle; the next message builds another."""
        agent = self.built.pop(agent_id, None)
        if agent is not None:
            await agent.close()

    async def close(self, errors: Observer) -> None:
        """Close all agents, in the order in which they were built."""
        built, self.built = self.built, {}
        for agent in built.values():
            try:
                await agent.close()
            except Exception as error:
                errors.keep(error)


@final
class _Failed:
    """Raises what a builder has raised, when it is awaited."""

    def __init__(self, error: Exception) -> None:
        self._error = error

    def __await__(self) -> Generator[Any, None, Agent]:
        raise self._error
        yield
