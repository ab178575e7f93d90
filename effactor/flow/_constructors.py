"""Functions that create flows: from an agent or a function, as loops, or to run concurrently."""

import inspect
from collections.abc import Awaitable, Callable, Sequence
from copy import deepcopy
from typing import Any, Final, overload

import effactor.flow._flow as nodes
from effactor._internal.arguments import Duration, bad_argument, count, seconds
from effactor._internal.lazy_annotations import signature
from effactor._internal.quoting import outlined, quoted
from effactor.actors._actor import Actor
from effactor.actors._checks import check_spawn
from effactor.actors._task import Assignment
from effactor.agents._agent import AgentActor, check_agent
from effactor.flow._flow import AnyFlow, Flow, require_flow, require_function
from effactor.flow._loop_results import Continue, Done
from effactor.flow.quorum import QuorumResult

_INHERITED_INIT: Final = inspect.getattr_static(AgentActor, "__init__")


def agent[In, Out](
    agent: Callable[[], Actor[Assignment[In, Out]]], *, timeout: Duration | None = None
) -> Flow[In, Out]:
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
    _check_needs_no_argument(agent)
    return nodes.AgentStep(agent, seconds("agent", "timeout", timeout))


@overload
def pure[In, Out](function: Callable[[In], Awaitable[Out]]) -> Flow[In, Out]: ...
@overload
def pure[In, Out](function: Callable[[In], Out]) -> Flow[In, Out]: ...
def pure(function: Callable[[Any], Any]) -> Flow[Any, Any]:
    """Create a flow from a function.

    Args:
        function: Takes the input and returns the output. It may be `async def`, or return a program
            that returns the output.

    Returns:
        A flow that returns the result of the function, or fails with its exception.
    """
    return nodes.PureStep(require_function("pure", "function", function, "the output"))


def loop[In, Out](body: Flow[In, Continue[In] | Done[Out]], *, max_iter: int = 10) -> Flow[In, Out]:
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
    return nodes.LoopStep(require_flow("loop", "body", body), count("loop", "max_iter", max_iter))


@overload
def loop_with_state[In, S, Out](
    body: Flow[tuple[In, S], tuple[Continue[In] | Done[Out], S]],
    *,
    init_state: Callable[[], S],
    max_iter: int = 10,
) -> Flow[In, Out]: ...
@overload
def loop_with_state[In, S, Out](
    body: Flow[tuple[In, S], tuple[Continue[In] | Done[Out], S]],
    *,
    init_state: S,
    max_iter: int = 10,
) -> Flow[In, Out]: ...
@overload
def loop_with_state[In, Out](
    body: Flow[tuple[In, Any], tuple[Continue[In] | Done[Out], Any]],
    *,
    init_state: None = None,
    max_iter: int = 10,
) -> Flow[In, Out]: ...
def loop_with_state(
    body: Flow[Any, Any], *, init_state: object = None, max_iter: int = 10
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
    require_flow("loop_with_state", "body", body)
    count("loop_with_state", "max_iter", max_iter)
    return nodes.LoopWithStateStep(body, _copy_state(init_state), max_iter)


def _copy_state(state: object) -> object:
    """Copy a state, so that later changes to the original do not affect the flow."""
    try:
        return state if callable(state) else deepcopy(state)
    except Exception as error:
        raise bad_argument(
            TypeError,
            "loop_with_state",
            f"init_state must be a value that can be copied, got {outlined(state)} "
            f"({error}); use a function that returns it",
        ) from error


# The overloads give each of up to five flows its own type variable. With only `*flows`, mypy would
# widen the output types to their common base class.
# We can remove the overloads once mypy infers a union instead:
# https://github.com/python/mypy/issues/12056
@overload
def broadcast[In, O1, O2](p: Flow[In, O1], q: Flow[In, O2], /) -> Flow[In, tuple[O1, O2]]: ...
@overload
def broadcast[In, O1, O2, O3](
    p: Flow[In, O1], q: Flow[In, O2], r: Flow[In, O3], /
) -> Flow[In, tuple[O1, O2, O3]]: ...
@overload
def broadcast[In, O1, O2, O3, O4](
    p: Flow[In, O1], q: Flow[In, O2], r: Flow[In, O3], s: Flow[In, O4], /
) -> Flow[In, tuple[O1, O2, O3, O4]]: ...
@overload
def broadcast[In, O1, O2, O3, O4, O5](
    p: Flow[In, O1], q: Flow[In, O2], r: Flow[In, O3], s: Flow[In, O4], t: Flow[In, O5], /
) -> Flow[In, tuple[O1, O2, O3, O4, O5]]: ...
@overload
def broadcast[In, Out](*flows: Flow[In, Out]) -> Flow[In, tuple[Out, ...]]: ...
def broadcast(*flows: Flow[Any, Any]) -> Flow[Any, Any]:
    """Run flows concurrently with the same input, and return the tuple of their outputs.

    Args:
        flows: The flows.

    Returns:
        A flow that returns the tuple. The first failure interrupts the other flows, and the whole
        flow fails with it.

    Raises:
        ValueError: If there are fewer than two flows.
    """
    return nodes.BroadcastStep(_checked_flows("broadcast", flows, least=2))


@overload
def zip_all[I1, O1, I2, O2](
    p: Flow[I1, O1], q: Flow[I2, O2], /
) -> Flow[tuple[I1, I2], list[O1 | O2]]: ...
@overload
def zip_all[I1, O1, I2, O2, I3, O3](
    p: Flow[I1, O1], q: Flow[I2, O2], r: Flow[I3, O3], /
) -> Flow[tuple[I1, I2, I3], list[O1 | O2 | O3]]: ...
@overload
def zip_all[I1, O1, I2, O2, I3, O3, I4, O4](
    p: Flow[I1, O1], q: Flow[I2, O2], r: Flow[I3, O3], s: Flow[I4, O4], /
) -> Flow[tuple[I1, I2, I3, I4], list[O1 | O2 | O3 | O4]]: ...
@overload
def zip_all[I1, O1, I2, O2, I3, O3, I4, O4, I5, O5](
    p: Flow[I1, O1], q: Flow[I2, O2], r: Flow[I3, O3], s: Flow[I4, O4], t: Flow[I5, O5], /
) -> Flow[tuple[I1, I2, I3, I4, I5], list[O1 | O2 | O3 | O4 | O5]]: ...
# This overload accepts any number of flows. The combined flow takes either a list whose items all
# have the first flow's input type, or a tuple, whose item types are not checked.
@overload
def zip_all[In, Out](
    p: Flow[In, Out], /, *flows: Flow[Any, Out]
) -> Flow[Sequence[In] | tuple[object, ...], list[Out]]: ...
def zip_all(*flows: Flow[Any, Any]) -> Flow[Any, Any]:
    """Run flows concurrently, each with its own input, and return the list of their outputs.

    Args:
        flows: The flows.

    Returns:
        A flow that takes a list or tuple with one input for each flow. For a wrong number of inputs
        it fails with ValueError. The first failure interrupts the other flows, and the whole flow
        fails with it.

    Raises:
        ValueError: If there are fewer than two flows.
    """
    return nodes.ZipAllStep(_checked_flows("zip_all", flows, least=2))


@overload
def race[In, O1, O2](p: Flow[In, O1], q: Flow[In, O2], /) -> Flow[In, O1 | O2]: ...
@overload
def race[In, O1, O2, O3](
    p: Flow[In, O1], q: Flow[In, O2], r: Flow[In, O3], /
) -> Flow[In, O1 | O2 | O3]: ...
@overload
def race[In, O1, O2, O3, O4](
    p: Flow[In, O1], q: Flow[In, O2], r: Flow[In, O3], s: Flow[In, O4], /
) -> Flow[In, O1 | O2 | O3 | O4]: ...
@overload
def race[In, O1, O2, O3, O4, O5](
    p: Flow[In, O1], q: Flow[In, O2], r: Flow[In, O3], s: Flow[In, O4], t: Flow[In, O5], /
) -> Flow[In, O1 | O2 | O3 | O4 | O5]: ...
@overload
def race[In, Out](*flows: Flow[In, Out]) -> Flow[In, Out]: ...
def race(*flows: Flow[Any, Any]) -> Flow[Any, Any]:
    """Run flows concurrently with the same input, and return the first output or failure.

    Args:
        flows: The flows.

    Returns:
        A flow that ends with the output or failure of the flow that ended first. The others are
        interrupted immediately. To ignore failures, use `first_success`.

    Raises:
        ValueError: If there are fewer than two flows.
    """
    return nodes.RaceStep(_checked_flows("race", flows, least=2))


@overload
def first_success[In, O1, O2](p: Flow[In, O1], q: Flow[In, O2], /) -> Flow[In, O1 | O2]: ...
@overload
def first_success[In, O1, O2, O3](
    p: Flow[In, O1], q: Flow[In, O2], r: Flow[In, O3], /
) -> Flow[In, O1 | O2 | O3]: ...
@overload
def first_success[In, O1, O2, O3, O4](
    p: Flow[In, O1], q: Flow[In, O2], r: Flow[In, O3], s: Flow[In, O4], /
) -> Flow[In, O1 | O2 | O3 | O4]: ...
@overload
def first_success[In, O1, O2, O3, O4, O5](
    p: Flow[In, O1], q: Flow[In, O2], r: Flow[In, O3], s: Flow[In, O4], t: Flow[In, O5], /
) -> Flow[In, O1 | O2 | O3 | O4 | O5]: ...
@overload
def first_success[In, Out](*flows: Flow[In, Out]) -> Flow[In, Out]: ...
def first_success(*flows: Flow[Any, Any]) -> Flow[Any, Any]:
    """Run flows concurrently with the same input, until one of them succeeds.

    Args:
        flows: The flows.

    Returns:
        A flow that returns the first successful output. The others are interrupted immediately. If
        all fail, it fails with `BranchesFailed`.

    Raises:
        ValueError: If there are fewer than two flows.
    """
    return nodes.FirstSuccessStep(_checked_flows("first_success", flows, least=2))


@overload
def at_least[In, O1, O2](
    min_success: int, p: Flow[In, O1], q: Flow[In, O2], /
) -> Flow[In, QuorumResult[O1 | O2]]: ...
@overload
def at_least[In, O1, O2, O3](
    min_success: int, p: Flow[In, O1], q: Flow[In, O2], r: Flow[In, O3], /
) -> Flow[In, QuorumResult[O1 | O2 | O3]]: ...
@overload
def at_least[In, O1, O2, O3, O4](
    min_success: int, p: Flow[In, O1], q: Flow[In, O2], r: Flow[In, O3], s: Flow[In, O4], /
) -> Flow[In, QuorumResult[O1 | O2 | O3 | O4]]: ...
@overload
def at_least[In, O1, O2, O3, O4, O5](
    min_success: int,
    p: Flow[In, O1],
    q: Flow[In, O2],
    r: Flow[In, O3],
    s: Flow[In, O4],
    t: Flow[In, O5],
    /,
) -> Flow[In, QuorumResult[O1 | O2 | O3 | O4 | O5]]: ...
@overload
def at_least[In, Out](min_success: int, *flows: Flow[In, Out]) -> Flow[In, QuorumResult[Out]]: ...
def at_least(min_success: int, *flows: Flow[Any, Any]) -> Flow[Any, Any]:
    """Run flows concurrently with the same input, and wait for all of them.

    Args:
        min_success: The number of flows that must succeed.
        flows: The flows.

    Returns:
        A flow that returns a `QuorumResult` after all flows have ended. If too many flows fail, it
        interrupts the others immediately and fails with `BranchesFailed`.

    Raises:
        ValueError: If *min_success* is less than 1 or more than the number of flows, or no flow is
            given.
    """
    _checked_flows("at_least", flows)
    count("at_least", "min_success", min_success, most=len(flows))
    return nodes.AtLeastStep(min_success, flows)


def missing_argument(factory: Callable[..., object]) -> str | None:
    """Return the name of *factory*'s first required parameter, or None if we find none."""
    # Fast path: most agents have no `__init__` of their own, so skip the slow `inspect.signature`.
    if getattr(factory, "__init__", None) is _INHERITED_INIT:
        return None
    try:
        parameters = signature(factory).parameters.values()
    except TypeError, ValueError:
        return None
    for parameter in parameters:
        is_variadic = parameter.kind in {parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD}
        if parameter.default is parameter.empty and not is_variadic:
            return parameter.name
    return None


def _check_needs_no_argument(factory: Callable[..., object]) -> None:
    argument = missing_argument(factory)
    if argument is None:
        return
    name = getattr(factory, "__name__", None) or quoted(factory)
    advice = f"write lambda: {name}(...)"
    if not isinstance(factory, type):
        advice += f" if it makes an agent, or else map({name}) or pure({name})"
    raise bad_argument(
        TypeError,
        "agent",
        f"{name} needs the argument {argument!r}, but agents are created without any; {advice}",
    )


def _checked_flows(where: str, flows: tuple[object, ...], least: int = 1) -> tuple[AnyFlow, ...]:
    """Check that *flows* holds only flows, and at least *least* of them. Return *flows*."""
    if len(flows) == 1 and isinstance(flows[0], list | tuple):
        raise bad_argument(
            TypeError, where, "expected flows as separate arguments, got a collection; write *flows"
        )
    if len(flows) < least:
        plural = "s" if least > 1 else ""
        raise bad_argument(
            ValueError, where, f"expected at least {least} flow{plural}, got {len(flows)}"
        )
    return tuple(require_flow(where, f"flows[{index}]", flow) for index, flow in enumerate(flows))
