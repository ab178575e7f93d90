"""Run loops: `loop` and `loop_with_state`."""

# Flows erase the types between their steps, as programs do.
# pyright: reportUnknownArgumentType=false
# pyright: reportUnknownMemberType=false
# pyright: reportUnknownVariableType=false

from __future__ import annotations

from copy import deepcopy
from typing import TYPE_CHECKING, Any

from effactor._quoting import quoted
from effactor.errors import LoopExhausted
from effactor.flow._loop_steps import Continue, Done
from effactor.flow._semantics.functions import call
from effactor.programs._do import program
from effactor.programs._program import fail

if TYPE_CHECKING:
    import effactor.flow._nodes as nodes
    from effactor.flow._semantics.place import Place
    from effactor.programs._do import Do


@program
def loop(flow: nodes.Loop[Any, Any], given: Any, place: Place) -> Do[Any, Exception]:
    """Run the body until it is done."""
    value = given
    for _ in range(flow.max_iter):
        step = yield from place.run(flow.body, value)
        if isinstance(step, Done):
            return step.value
        if not isinstance(step, Continue):
            msg = f"loop: body must return Continue(value) or Done(output), got {quoted(step)}"
            yield from fail(TypeError(msg))
        value = step.value
    return (yield from fail(LoopExhausted(flow.max_iter, value)))


@program
def loop_with_state(
    flow: nodes.LoopWithState[Any, Any], given: Any, place: Place
) -> Do[Any, Exception]:
    """Run the body until it is done. Each run receives the state that the last run returned."""
    init = flow.init_state
    # A copy, so that no run can change the first state of the next.
    state = yield from (call(init) if callable(init) else call(deepcopy, init))
    value = given
    for _ in range(flow.max_iter):
        answer = yield from place.run(flow.body, (value, state))
        step: Any
        step, state = answer if type(answer) is tuple and len(answer) == 2 else (None, None)  # noqa: PLR2004
        if isinstance(step, Done):
            return step.value
        if not isinstance(step, Continue):
            msg = (
                "loop_with_state: body must return the pair of Continue(value) or Done(output) "
                f"and a state, got {quoted(answer)}"
            )
            yield from fail(TypeError(msg))
        value = step.value
    return (yield from fail(LoopExhausted(flow.max_iter, value)))
