"""`loop` and `loop_with_state`: flows that run a body until it returns `Done`."""

from __future__ import annotations

from copy import deepcopy
from typing import TYPE_CHECKING, Any, overload

from typing_extensions import TypeVar

from effactor._arguments import count
from effactor._quoting import quoted
from effactor.flow._arguments import a_flow
from effactor.flow._nodes import Loop, LoopWithState

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.flow._flow import Flow
    from effactor.flow._loop_steps import Continue, Done

I = TypeVar("I")  # noqa: E741 - for input
O = TypeVar("O")  # noqa: E741 - for output
S = TypeVar("S")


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
