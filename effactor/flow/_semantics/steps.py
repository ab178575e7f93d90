"""Run the next step: `map`, `flat_map`, `branch`, `tap`, `and_then`, `filter`, `guard`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from effactor._quoting import quoted
from effactor.errors import FilterFailed, GuardFailed, NoBranch
from effactor.flow._arguments import is_flow
from effactor.flow._semantics.functions import call, test
from effactor.programs._do import program
from effactor.programs._program import Fail, FlatMap, fail

if TYPE_CHECKING:
    import effactor.flow._nodes as nodes
    from effactor.flow._semantics.place import Place
    from effactor.programs._do import Do
    from effactor.programs._program import Program

# The first four are no do-blocks: in a flow that goes on with itself each one would stay open.


def map_(flow: nodes.Map[Any, Any], given: Any, place: Place) -> Program[Any, Exception]:
    """Apply the function to the output."""
    return FlatMap(place.run(flow.source, given), lambda output: call(flow.function, output))


def flat_map(flow: nodes.FlatMap[Any, Any], given: Any, place: Place) -> Program[Any, Exception]:
    """Go on with the next flow, or with the one that the function makes."""
    following = flow.next
    if is_flow(following):
        return FlatMap(place.run(flow.first, given), lambda output: place.expand(following, output))

    def made(output: Any) -> Program[Any, Exception]:
        return FlatMap(call(following, output), lambda flow: go_on(flow, output))

    def go_on(flow: Any, output: Any) -> Program[Any, Exception]:
        if is_flow(flow):
            return place.expand(flow, output)
        msg = f"flat_map: next must return a Flow, got {quoted(flow)}; for this function use map"
        return Fail(TypeError(msg))

    return FlatMap(place.run(flow.first, given), made)


def branch(flow: nodes.Branch[Any, Any], given: Any, place: Place) -> Program[Any, Exception]:
    """Go on with the flow for the output's type."""

    def go_on(output: Any) -> Program[Any, Exception]:
        for kind, following in flow.mapping:
            if isinstance(output, kind):
                return place.expand(following, output)
        return Fail(NoBranch(output, tuple(kind for kind, _ in flow.mapping)))

    return FlatMap(place.run(flow.source, given), go_on)


def branch_on(flow: nodes.BranchOn[Any, Any], given: Any, place: Place) -> Program[Any, Exception]:
    """Go on with one of the two."""

    def go_on(output: Any) -> Program[Any, Exception]:
        return FlatMap(
            test(flow.predicate, output),
            lambda yes: place.expand(flow.then if yes else flow.otherwise, output),
        )

    return FlatMap(place.run(flow.source, given), go_on)


@program
def tap(flow: nodes.Tap[Any, Any], given: Any, place: Place) -> Do[Any, Exception]:
    """Run the other flow, and keep the output."""
    output = yield from place.run(flow.source, given)
    yield from place.run(flow.side, output)
    return output


@program
def and_then(flow: nodes.AndThen[Any, Any], given: Any, place: Place) -> Do[Any, Exception]:
    """Call the function, and keep the output."""
    output = yield from place.run(flow.source, given)
    yield from call(flow.callback, output)
    return output


@program
def filter_(flow: nodes.Filter[Any, Any], given: Any, place: Place) -> Do[Any, Exception]:
    """Let the output pass if the function says so."""
    output = yield from place.run(flow.source, given)
    if not (yield from test(flow.predicate, output)):
        yield from fail(FilterFailed(output))
    return output


@program
def guard(flow: nodes.Guard[Any, Any], given: Any, place: Place) -> Do[Any, Exception]:
    """Let the output pass if the other flow says so."""
    output = yield from place.run(flow.source, given)
    answer = yield from place.run(flow.check, output)
    if not isinstance(answer, bool):  # a model's "no" would be true
        yield from fail(TypeError(f"guard: check must return True or False, got {quoted(answer)}"))
    if not answer:
        yield from fail(GuardFailed(output))
    return output
