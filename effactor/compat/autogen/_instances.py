"""`AgentInstances`: the builders of an engine's agents, and the agents that they have built."""

from __future__ import annotations

import inspect
import logging
import warnings
from typing import TYPE_CHECKING, Any, NamedTuple

from effactor._internal.arguments import did_you_mean
from effactor._internal.quoting import quoted
from effactor.compat.autogen._agents import Agent
from effactor.compat.autogen._contexts import AgentInstantiationContext
from effactor.compat.autogen._observer import EVENTS, AgentConstructionExceptionEvent

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from effactor.compat.autogen._engine import LocalAgentEngine
    from effactor.compat.autogen._ids import AgentId


class _Builder(NamedTuple):
    """What is registered for a type of agents."""

    function: Callable[..., Agent | Awaitable[Agent]]
    takes_engine_and_id: bool
    expected_class: type[Any]


class AgentInstances:
    """Builds each agent once. It outlives their actors, which end whenever the engine stops.

    Attributes:
        built: The agents that are ready, in the order in which they were built.
        unfinished: The awaitable or the exception of a builder, until `find` has taken it.
    """

    def __init__(self, engine: LocalAgentEngine) -> None:
        self.built: dict[AgentId, Agent] = {}
        self.unfinished: dict[AgentId, Awaitable[Agent] | Exception] = {}
        self._engine = engine
        self._builders: dict[str, _Builder] = {}
        self._given: set[AgentId] = set()  # whose agents the user has built

    def register(
        self,
        type_: str,
        function: Callable[..., Agent | Awaitable[Agent]],
        expected_class: type[Any] | None,
    ) -> None:
        """Take the builder of a new type."""
        if type_ in self._builders:
            raise ValueError(f"register_agent_builder: the type {type_!r} is already registered")
        required = _count_required_parameters(function)
        if required not in {0, 2}:
            raise TypeError(
                "register_agent_builder: agent_builder must be a function without arguments that "
                f"returns an agent, got {quoted(function)}; write lambda: MyAgent(...)"
            )
        takes_engine_and_id = required == 2  # noqa: PLR2004
        if takes_engine_and_id:
            text = (
                "an agent builder with the parameters engine and id is deprecated; use a builder "
                "without parameters, and AgentInstantiationContext"
            )
            warnings.warn(text, DeprecationWarning, stacklevel=3)
        self._builders[type_] = _Builder(function, takes_engine_and_id, expected_class or Agent)

    def check_instance(self, agent: Agent, agent_id: AgentId) -> None:
        """Raise `ValueError` unless `add_instance` may follow."""
        builder = self._builders.get(agent_id.type)
        if builder is None:
            return
        if builder.function is not _refuse_other_key:
            problem = f"the type {agent_id.type!r} has a builder; use another type"
        elif builder.expected_class is not type(agent):
            expected = builder.expected_class.__name__
            problem = f"the agents of {agent_id.type!r} have the class {expected}; use another type"
        elif agent_id in self._given:
            problem = f"the agent {agent_id} is already registered"
        else:
            return
        raise ValueError(f"register_agent_instance: {problem}")

    def add_instance(self, agent: Agent, agent_id: AgentId) -> None:
        """Take an agent that the user has built."""
        self._builders[agent_id.type] = _Builder(_refuse_other_key, False, type(agent))  # noqa: FBT003
        self._given.add(agent_id)
        self.built[agent_id] = agent

    def check(self, where: str, type_: str) -> None:
        """Refuse a type that has no builder."""
        if type_ not in self._builders:
            hint = did_you_mean(type_, self._builders, 3, 0.5)
            raise LookupError(f"{where}: no agents of type {type_!r} are registered{hint}")

    def find_nowait(self, agent_id: AgentId) -> Agent | None:
        """Return the agent of an id, built if need be.

        Returns:
            None if its builder has returned an awaitable, or has failed. Then call `find`.
        """
        if agent_id not in self.built and agent_id not in self.unfinished:
            try:
                result = self._call_builder(agent_id)
                if inspect.isawaitable(result):
                    self.unfinished[agent_id] = result
                else:
                    self._keep(agent_id, result)
            except Exception as error:
                self.unfinished[agent_id] = error
        return self.built.get(agent_id)

    def _call_builder(self, agent_id: AgentId) -> Agent | Awaitable[Agent]:
        builder = self._builders[agent_id.type]
        with AgentInstantiationContext.populate_context((self._engine, agent_id)):
            if builder.takes_engine_and_id:
                return builder.function(self._engine, agent_id)
            return builder.function()

    async def find(self, agent_id: AgentId) -> Agent:
        """Return the agent of an id; wait until it is built.

        Only the agent's actor calls this, so the agent is built only once.
        """
        agent = self.find_nowait(agent_id)
        if agent is not None:
            return agent
        try:
            result = self.unfinished[agent_id]
            if isinstance(result, Exception):
                raise result
            with AgentInstantiationContext.populate_context((self._engine, agent_id)):
                agent = await result
            self._keep(agent_id, agent)
        except BaseException as error:
            if EVENTS.isEnabledFor(logging.INFO):
                EVENTS.info(AgentConstructionExceptionEvent(agent_id=agent_id, exception=error))
            raise
        finally:
            del self.unfinished[agent_id]
        return agent

    def _keep(self, agent_id: AgentId, agent: Agent) -> None:
        expected_class = self._builders[agent_id.type].expected_class
        if not isinstance(agent, expected_class):
            raise ValueError(  # noqa: TRY004 - AutoGen raises it, too
                f"the builder of {agent_id.type!r} must return an agent of the class "
                f"{expected_class.__name__}, got {quoted(agent)}"
            )
        self.built[agent_id] = agent

    async def forget(self, agent_id: AgentId) -> None:
        """Close the agent of an id, which has been idle; the next message builds another."""
        if agent_id in self._given:
            return  # nobody could build it again
        agent = self.built.pop(agent_id, None)
        if agent is not None:
            await agent.close()

    async def close(self, errors: list[Exception]) -> None:
        """Close all agents, the oldest first; add what they raise to *errors*."""
        agents = self.built
        self.built = {}
        self._given.clear()
        for agent in agents.values():
            try:
                await agent.close()
            except Exception as error:
                errors.append(error)


def _refuse_other_key() -> Agent:
    """Be the builder of a type whose agents were registered one by one."""
    agent_id = AgentInstantiationContext.current_agent_id()
    raise LookupError(
        f"there is no agent {agent_id}, and its type has no builder; call register_instance for "
        "this key, too"
    )


def _count_required_parameters(function: Callable[..., object]) -> int | None:
    """Return None for what is no function, or has no signature."""
    try:
        parameters = inspect.signature(function).parameters.values()
    except (TypeError, ValueError):
        return None
    return len([parameter for parameter in parameters if parameter.default is parameter.empty])
