"""`AgentInstances`: the builders of an engine's agents, and the agents that they have built."""

import inspect
import logging
import warnings
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any, NamedTuple

from effactor._internal.arguments import did_you_mean
from effactor._internal.lazy_annotations import signature
from effactor._internal.quoting import quoted
from effactor.compat.autogen._agents import Agent
from effactor.compat.autogen._contexts import AgentInstantiationContext
from effactor.compat.autogen._ids import AgentId
from effactor.compat.autogen._observer import EVENTS, AgentConstructionExceptionEvent

if TYPE_CHECKING:
    from effactor.compat.autogen._engine import LocalAgentEngine


class _Builder(NamedTuple):
    """The function that builds the agents of one type, and how to call it."""

    function: Callable[..., Agent | Awaitable[Agent]]
    takes_engine_and_id: bool
    expected_class: type[Any]


class AgentInstances:
    """Builds each agent object once, and keeps it across stops and restarts of the engine.

    Attributes:
        built: The agents that are ready, in the order in which they were built.
        unfinished: For each agent that is not ready, the awaitable that its builder returned or the
            exception that it raised. `find` removes the entry.
    """

    def __init__(self, engine: LocalAgentEngine) -> None:
        self.built: dict[AgentId, Agent] = {}
        self.unfinished: dict[AgentId, Awaitable[Agent] | Exception] = {}
        self._engine = engine
        self._builders: dict[str, _Builder] = {}
        self._given: set[AgentId] = set()  # agents that were registered as ready-made objects

    def register(
        self,
        type_: str,
        function: Callable[..., Agent | Awaitable[Agent]],
        expected_class: type[Any] | None,
    ) -> None:
        """Register the function that builds the agents of a new type."""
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
        """Raise `ValueError` if registering *agent* would conflict with an earlier registration."""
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
        """Register an agent object that the user has built."""
        self._builders[agent_id.type] = _Builder(_refuse_other_key, False, type(agent))  # noqa: FBT003
        self._given.add(agent_id)
        self.built[agent_id] = agent

    def check(self, where: str, type_: str) -> None:
        """Raise `LookupError` if the agent type is not registered."""
        if type_ not in self._builders:
            hint = did_you_mean(type_, self._builders, 3, 0.5)
            raise LookupError(f"{where}: no agents of type {type_!r} are registered{hint}")

    def find_nowait(self, agent_id: AgentId) -> Agent | None:
        """Return the agent with this id, building it if that is possible without waiting.

        Returns:
            None if the builder returned an awaitable or failed. In that case, call `find`.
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
        """Return the agent with this id, waiting for it to be built if needed.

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
        """Close and discard an idle agent. The next message to its id builds a new agent."""
        if agent_id in self._given:
            return  # the user supplied this object, so we could not rebuild it
        agent = self.built.pop(agent_id, None)
        if agent is not None:
            await agent.close()

    async def close(self, errors: list[Exception]) -> None:
        """Close all agents, the oldest first, and append any exceptions to *errors*."""
        agents = self.built
        self.built = {}
        self._given.clear()
        for agent in agents.values():
            try:
                await agent.close()
            except Exception as error:
                errors.append(error)


def _refuse_other_key() -> Agent:
    """Raise `LookupError` for an agent that was never registered.

    This is the placeholder builder for types whose agents are registered with `register_instance`.
    """
    agent_id = AgentInstantiationContext.current_agent_id()
    raise LookupError(
        f"there is no agent {agent_id}, and its type has no builder; call register_instance for "
        "this key, too"
    )


def _count_required_parameters(function: Callable[..., object]) -> int | None:
    """Count the parameters without a default; None if *function* has no readable signature."""
    try:
        parameters = signature(function).parameters.values()
    except TypeError, ValueError:
        return None
    return len([parameter for parameter in parameters if parameter.default is parameter.empty])
