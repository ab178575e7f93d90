"""`agent` and `pure`: create a flow from an agent or a function."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, overload

from typing_extensions import TypeVar

from effactor._arguments import seconds
from effactor.agents._agent import check_agent
from effactor.flow._arguments import a_factory, a_function
from effactor.flow._nodes import Agent, Pure
from effactor.programs._arguments import check_spawn

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from effactor.actors._actor import Actor
    from effactor.agents._task import Assignment
    from effactor.flow._flow import Flow

I = TypeVar("I")  # noqa: E741 - for input
O = TypeVar("O")  # noqa: E741 - for output


def agent(
    agent: Callable[[], Actor[Assignment[I, O]]], *, timeout: float | None = None
) -> Flow[I, O]:
    """Create a flow that runs a new agent for each task.

    Args:
        agent: The agent's class, or a function without arguments that returns an agent.
        timeout: Seconds for the agent's start and its reply; None for no limit.

    Returns:
        A flow that returns the output of `execute`, or fails with its exception. The agent stops
        before the flow continues.

    Raises:
        TypeError: If *agent* is not an agent class or factory, or needs arguments, or *timeout* is
            not a number.
        ValueError: If *timeout* is negative or not finite.
    """
    given: Any = agent
    check_spawn("agent", given, None, "agent")
    check_agent("agent", given)
    a_factory("agent", given)
    return Agent(agent, seconds("agent", "timeout", timeout))


@overload
def pure(function: Callable[[I], Awaitable[O]]) -> Flow[I, O]: ...
@overload
def pure(function: Callable[[I], O]) -> Flow[I, O]: ...
def pure(function: Callable[[Any], Any]) -> Flow[Any, Any]:
    """Create a flow from a function.

    Args:
        function: Takes the input and returns the output. It may be `async def`, or return a program
            that returns the output.

    Returns:
        A flow that returns the result of the function, or fails with its exception.
    """
    return Pure(a_function("pure", "function", function, "the output"))
