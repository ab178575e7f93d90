"""Walks the nodes of a flow, for serializing, type checking and drawing.

A *chain* is a flow as a list of steps: its first node, and one node for each method that was called
on it. A *place* is a node's path in the serialized flow: `flow[2].guard[1]` is the second step of
the flow inside a `guard`.
"""

import re
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from effactor.flow._flow import AnyFlow, MethodStep, is_flow
from effactor.flow._step_table import STEP_NAMES, STEPS, FieldKind


class PlacedFlow(NamedTuple):
    """A flow or node, with its path in the serialized flow, such as `flow[2].guard`."""

    flow: AnyFlow
    place: str


class StepField(NamedTuple):
    """A field of a node. Appending `suffix` to the node's path gives the field's path."""

    name: str
    kind: FieldKind
    value: Any  # its type depends on `kind`
    suffix: str


def fields_of(node: AnyFlow) -> list[StepField]:
    """List a node's fields. The list is empty if its class was not registered with `@step`."""
    step_name = STEP_NAMES.get(type(node))
    if step_name is None:
        return []
    kinds = STEPS[step_name].fields
    fields: list[StepField] = []
    for name, kind in kinds.items():
        suffix = f".{step_name}.{name}" if len(kinds) > 1 else f".{step_name}"
        fields.append(StepField(name, kind, getattr(node, name), suffix))
    return fields


def chain_of(flow: AnyFlow) -> list[AnyFlow]:
    """List the nodes of a flow from its beginning to its last step."""
    chain = [flow]
    while isinstance(flow, MethodStep):
        flow = flow.source
        chain.append(flow)
    chain.reverse()
    return chain


def inner_flows(node: AnyFlow, place: str) -> list[PlacedFlow]:
    """List the flows nested in *node*, with their paths. Its `source` flow is not included."""
    inner: list[PlacedFlow] = []
    for field in fields_of(node):
        field_place = place + field.suffix
        if field.kind == "flow":
            inner.append(PlacedFlow(field.value, field_place))
        elif field.kind == "flows":
            for index, flow in enumerate(field.value):
                inner.append(PlacedFlow(flow, f"{field_place}[{index}]"))
        elif field.kind == "cases":
            for case, flow in field.value:
                inner.append(PlacedFlow(flow, f"{field_place}.{case.__name__}"))
        elif field.kind == "next" and is_flow(field.value):
            # `a.flat_map(b)` is serialized as just `[a, b]` if `b` is a single step. In that case,
            # the path of `b` has no `.flat_map` suffix.
            has_several_steps = isinstance(field.value, MethodStep)
            inner.append(PlacedFlow(field.value, field_place if has_several_steps else place))
    return inner


def numbered_places(chain: list[AnyFlow], place: str) -> list[str]:
    """Return the path of each node in *chain*, such as `flow[0]` and `flow[1]`."""
    if len(chain) == 1:
        return [place]
    return [f"{place}[{index}]" for index in range(len(chain))]


class _ChainVisit(NamedTuple):
    flow: AnyFlow
    place: str
    inner_flows_are_done: bool = False


def chains_inner_first(
    flow: AnyFlow, places_of: Callable[[list[AnyFlow], str], list[str]] = numbered_places
) -> Iterator[list[PlacedFlow]]:
    """Yield *flow* and each nested flow once, as a list of steps with their paths.

    Nested flows come before the flow that contains them. This function does not recurse, because a
    flow may be thousands of nodes deep.
    """
    done_ids: set[int] = set()
    stack = [_ChainVisit(flow, "flow")]
    while stack:
        visit = stack.pop()
        if id(visit.flow) in done_ids:
            continue
        nodes = chain_of(visit.flow)
        chain = list(map(PlacedFlow, nodes, places_of(nodes, visit.place), strict=False))
        if visit.inner_flows_are_done:
            done_ids.add(id(visit.flow))
            yield chain
            continue
        stack.append(visit._replace(inner_flows_are_done=True))
        # Push in reverse, so that the inner flows are popped in source order.
        for node, place in reversed(chain):
            inner = reversed(inner_flows(node, place))
            stack.extend(_ChainVisit(part.flow, part.place) for part in inner)


def reading_order(place: str) -> list[tuple[bool, int, str]]:
    """Return a sort key for a path such as `flow[2].map`, so that `[10]` comes after `[9]`."""
    key: list[tuple[bool, int, str]] = []
    for part in re.split(r"[.\[\]]+", place):
        index = int(part) if part.isdigit() else 0
        key.append((part.isdigit(), index, part))
    return key
