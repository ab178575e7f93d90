"""Make a flow of an agent or a function, and loop over a flow."""

from __future__ import annotations

from copy import deepcopy
from typing import TYPE_CHECKING, Any, overload

from typing_extensions import TypeVar

from effactor._arguments import count, seconds
from effactor._quoting import quoted
from effactor.agents._agent import check_agent
from effactor.flow._arguments import a_factory, a_flow, a_function
from effactor.flow._nodes import Agent, Continue, Done, Loop, LoopWithState, Pure
from effactor.programs._operation import check_spawn

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from effactor.actors._actor import Actor
    from effactor.agents._task import Assignment
    from effactor.flow._flow import Flow

I = TypeVar("I")  # noqa: E741 - for input
O = TypeVar("O")  # noqa: E741 - for output
S = TypeVar("S")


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
    check_spawn("agent", agent, None, "agent")
    check_agent("agent", agent)
    return Agent(a_factory("agent", agent), seconds("agent", "timeout", timeout))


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


def loop(body: Flow[I, Continue[I] | Done[O]], *, max_iter: int = 10) -> Flow[I, O]:
    """Run a flow repeatedly until it returns `Done`.

    Args:
        body: A flow that returns `Continue(value)` to run again with *value*, or `Done(output)`.
        max_iter: The maximum number of rounds.

    Returns:
        A flow that returns the value of `Done`. It fails with `LoopExhausted` after *max_iter*
        rounds without `Done`, and with TypeError if the body returns anything else.

    Raises:
        ValueError: If *max_iter* is less than 1.
    """
    return Loop(a_flow("loop", "body", body), count("loop", "max_iter", max_iter))


@overload
def loop_with_state(
    body: Flow[tuple[I, S], tuple[Continue[I] | Done[O], S]],
    *,
    init_state: Callable[[], S],
    max_iter: int = 10,
) -> Flow[I, O]: ...
@overload
def loop_with_state(
    body: Flow[tuple[I, S], tuple[Continue[I] | Done[O], S]],
    *,
    init_state: S,
    max_iter: int = 10,
) -> Flow[I, O]: ...
@overload
def loop_with_state(
    body: Flow[tuple[I, Any], tuple[Continue[I] | Done[O], Any]],
    *,
    init_state: None = None,
    max_iter: int = 10,
) -> Flow[I, O]: ...
def loop_with_state(
    body: Flow[Any, Any], *, init_state: Any = None, max_iter: int = 10
) -> Flow[Any, Any]:
    """Run a flow repeatedly until it returns `Done`, with a state for the next round.

    Args:
        body: A flow that takes the pair of value and state. It returns the pair of
            `Continue(value)` or `Done(output)` and the next state.
        init_state: The state of the first round, or a function that returns it. Each run gets a
            copy of a value.
        max_iter: The maximum number of rounds.

    Returns:
        A flow that returns the value of `Done`. It fails in the same cases as `loop`.

    Raises:
        TypeError: If *body* is not a flow, *init_state* cannot be copied, or *max_iter* is not a
            whole number.
        ValueError: If *max_iter* is less than 1.
    """
    source = a_flow("loop_with_state", "body", body)
    most = count("loop_with_state", "max_iter", max_iter)
    return LoopWithState(source, init_state if callable(init_state) else _copied(init_state), most)


def _copied(state: Any) -> Any:
    """Copy a state, so that later changes to the original do not affect the flow."""
    try:
        return deepcopy(state)
    except Exception as error:
        raise TypeError(
            f"loop_with_state: init_state must be a value that can be copied, got {quoted(state)} "
            f"({error}); use a function that returns it"
        ) from error
