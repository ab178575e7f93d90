"""The table of the steps of written flows, for reading, writing, checking and the schema.

Each node enters it by `@step`, so a step's name, fields and description are in one place. All that
writes, checks or draws flows goes through them by the functions here. Places are named as in
written flows: `flow[2].guard[1]` is the second step of the flow in a `guard`.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple, TypeAlias

from typing_extensions import TypeVar, dataclass_transform

from effactor.flow._flow import is_flow

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

T = TypeVar("T")

Kind: TypeAlias = Literal[
    "flow", "flows", "function", "next", "cases", "count", "seconds", "schedule", "state"
]
"""What a field holds. `next` is a flow or a function; `cases` are flows by type."""

_KINDS: Final[dict[str, Kind]] = {
    "Flow[Any, Any]": "flow",
    "tuple[Flow[Any, Any], ...]": "flows",
    "Callable[[Any], Any]": "function",
    "Flow[Any, Any] | Callable[[Any], Any]": "next",
    "tuple[tuple[type[Any], Flow[Any, Any]], ...]": "cases",
    "int": "count",
    "float": "seconds",
    "Schedule[Any]": "schedule",
    "Any": "state",
}
"""The kind of a node's field, by its annotation."""

OPTIONAL: Final = ("init_state", "max_iter")
"""Fields that may be left out; they are keyword arguments."""


class Step(NamedTuple):
    """A kind of step. One field is written as its value, several as a mapping."""

    fields: dict[str, Kind]  # of the node, in the order of the arguments
    about: str  # for the schema
    begins: bool  # a function of its name creates it; the others are methods of the flow before


# `agent` and `flow` are not here, because they are written in forms of their own.
STEPS: Final[dict[str, Step]] = {}
STEP_NAMES: Final[dict[type[Any], str]] = {}


@dataclass_transform(eq_default=False)
def step(name: str, about: str) -> Callable[[type[T]], type[T]]:
    """Make a dataclass of a node, and enter it in the table."""

    def enter(node: type[T]) -> type[T]:
        fields: dict[str, Kind] = {k: _KINDS[v] for k, v in node.__annotations__.items()}
        # `Flow` compares and shows nodes without recursion, which a dataclass would not.
        made = dataclass(slots=True, eq=False, repr=False)(node)
        STEPS[name], STEP_NAMES[made] = Step(fields, about, not hasattr(node, "source")), name
        return made

    return enter


def fields_of(node: Any) -> list[tuple[str, Kind, Any, str]]:
    """List name, kind, value and written place of each field of a node in the table."""
    name = STEP_NAMES.get(node.__class__)
    fields: dict[str, Kind] = {} if name is None else STEPS[name].fields
    return [
        (field, kind, getattr(node, field), f".{name}.{field}" if len(fields) > 1 else f".{name}")
        for field, kind in fields.items()
    ]


def before(node: Any) -> Any:
    """Return the flow that a step goes on from; None for a beginning."""
    return getattr(node, "source", None)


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
