"""The names of flows in errors, logs and traces."""

from __future__ import annotations

from typing import Any, Final

import effactor.flow._nodes as nodes
from effactor.flow._chains import before
from effactor.programs._function_names import name_of_function

_DEPTH: Final = 100  # names are made often, and a flow may be thousands of nodes deep


def name_of(flow: Any) -> str:
    """Return the name of a flow, from its first step."""
    begins = flow
    for _ in range(_DEPTH):
        inner = before(begins) or getattr(begins, "body", None)
        if inner is None:
            break
        begins = inner
    if isinstance(begins, nodes.Agent):
        return f"the flow from {name_of_function(begins.agent)}"
    if isinstance(begins, nodes.Pure):
        return f"the flow from {name_of_function(begins.function)}"
    return f"the flow from {type(begins).__name__}"
