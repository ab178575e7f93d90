"""Run the agents of a flow: one alone, or several at once."""

# Flows erase the types between their steps, as programs do.
# pyright: reportUnknownArgumentType=false
# pyright: reportUnknownMemberType=false
# pyright: reportUnknownVariableType=false

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import effactor.flow._nodes as nodes
from effactor.agents._task import Task, a_result
from effactor.errors import HandlerFailed
from effactor.programs._program import Fail, Lash, Map
from effactor.programs._sending import AskEphemeral

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from effactor.flow._flow import Flow
    from effactor.flow._semantics.place import Place
    from effactor.programs._program import Program


def agent(flow: nodes.Agent[Any, Any], given: Any, place: Place) -> Program[Any, Exception]:
    """Ask a new agent, and take its output out of the result."""
    made: Program[Any, Exception] = Lash(Map(_ask(flow, given), _output), _unwrapped)
    # All agents take the permit of the innermost node first: one order for all, so no deadlock.
    for semaphore in place.permits:
        made = semaphore.with_permit(made)
    return made


def together(
    flows: Sequence[Flow[Any, Any]],
    inputs: Sequence[Any],
    place: Place,
    node: Callable[[tuple[Program[Any, Any], ...]], Program[Any, Any]],
) -> Program[Any, Exception]:
    """Run flows concurrently, each with its input.

    Args:
        node: Makes the program that runs several programs. It fails with the first failure. It
            returns the result of one program, or a tuple or list of all results.
    """
    if place.permits or any(type(flow) is not nodes.Agent for flow in flows):
        runs = (place.run(flow, given) for flow, given in zip(flows, inputs, strict=True))
        return node(tuple(runs))
    # Asks themselves, and nothing around them: the engine runs those all in one go.
    asks = (_ask(flow, given) for flow, given in zip(flows, inputs, strict=True))
    return Lash(Map(node(tuple(asks)), _outputs), _unwrapped)


def _ask(flow: Any, given: Any) -> Program[Any, Any]:
    # As `free_ask` does, whose checks `agent` has done when the flow was made.
    return AskEphemeral(flow.agent, Task(given), flow.time_limit, None)


def _outputs(answer: Any) -> Any:
    return type(answer)(map(_output, answer)) if type(answer) in {tuple, list} else _output(answer)


def _output(answer: Any) -> Any:
    return a_result(answer).output


def _unwrapped(error: Exception) -> Program[Any, Exception]:
    """Fail with what `execute` raised."""
    if isinstance(error, HandlerFailed) and isinstance(error.cause, Exception):
        return Fail(error.cause)
    return Fail(error)
