"""Go through a flow: its name, the chain of its steps, and the flows inside each step.

All that writes, checks or draws flows does it by these functions. Places are named as in
written flows: `flow[2].guard[1]` is the second step of the flow in a `guard`.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, Final

import effactor.flow._nodes as nodes
from effactor.flow._arguments import is_flow
from effactor.flow._step_table import BEFORE, fields_of
from effactor.programs._names import name_of_function

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator


def before(node: Any) -> Any:
    """Return the flow that a step goes on from; None for a beginning."""
    for field in BEFORE:
        found = getattr(node, field, None)
        if found is not None:
            return found
    return None


def chain_of(flow: Any) -> list[Any]:
    """List the nodes of a flow from its beginning to its last step."""
    chain = [flow]
    while (source := before(chain[-1])) is not None:
        chain.append(source)
    return chain[::-1]


def inside(node: Any) -> list[tuple[str, Any]]:
    """List the flows inside one node, except the one that it goes on from."""
    found: list[tuple[str, Any]] = []
    for _, kind, value, place in fields_of(node):
        if kind == "flow":
            found.append((place, value))
        elif kind == "flows":
            found += [(f"{place}[{n}]", flow) for n, flow in enumerate(value)]
        elif kind == "cases":
            found += [(f"{place}.{case.__name__}", flow) for case, flow in value]
        elif kind == "next" and is_flow(value):
            # One step alone is written in its place.
            found.append(("" if before(value) is None else place, value))
    return found


def numbered(chain: list[Any], place: str) -> list[str]:
    """Return where the nodes of a chain are written, if the chain is at *place*."""
    return [place] if len(chain) == 1 else [f"{place}[{index}]" for index in range(len(chain))]


def inner_first(
    flow: Any, places_of: Callable[[list[Any], str], list[str]] = numbered
) -> Iterator[list[tuple[Any, str]]]:
    """Yield each chain of a flow once, after the chains inside it, as nodes with their places.

    Without recursion: a flow may be thousands of nodes deep.
    """
    done: set[int] = set()
    work: list[tuple[Any, str, bool]] = [(flow, "flow", False)]
    while work:
        each, place, ready = work.pop()
        if id(each) in done:
            continue
        chain = chain_of(each)
        placed = list(zip(chain, places_of(chain, place), strict=True))
        if ready:
            done.add(id(each))
            yield placed
            continue
        work.append((each, place, True))
        for node, at in reversed(placed):
            work += [(part, f"{at}{where}", False) for where, part in reversed(inside(node))]


def as_read(problem: str) -> list[tuple[bool, int, str]]:
    """Return the key that sorts problems by their places, with `[10]` after `[9]`."""
    parts = re.split(r"[.\[\]]+", problem.partition(":")[0])
    return [(part.isdigit(), int(part) if part.isdigit() else 0, part) for part in parts]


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
