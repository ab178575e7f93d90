"""Run several flows at once: `zip`, `zip_all`, `broadcast`, `race`, `first_success`, `at_least`.

They mean the nodes of programs, which interrupt the branches that have lost.
"""

# Flows erase the types between their steps, as programs do.
# pyright: reportUnknownArgumentType=false
# pyright: reportUnknownMemberType=false
# pyright: reportUnknownVariableType=false

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from returns.result import Failure, Success

import effactor.programs._parallel as parallel
from effactor._quoting import quoted
from effactor.errors import BranchesFailed
from effactor.flow._quorum import QuorumResult
from effactor.flow._semantics.agents import together
from effactor.programs._program import Fail, Lash, Map, Pure

if TYPE_CHECKING:
    import effactor.flow._nodes as nodes
    from effactor.flow._flow import Flow
    from effactor.flow._semantics.place import Place
    from effactor.programs._program import Program


def zip_(flow: nodes.Zip[Any, Any], given: Any, place: Place) -> Program[Any, Exception]:
    """Run both, each with its half of a pair."""
    # Not of a named tuple, which is a value of its own.
    left, right = given if type(given) is tuple and len(given) == 2 else (given, given)  # noqa: PLR2004
    return together((flow.left, flow.right), (left, right), place, parallel.Zip)


def zip_all(flow: nodes.ZipAll[Any, Any], given: Any, place: Place) -> Program[Any, Exception]:
    """Run all, each with its own input."""
    number = len(flow.flows)
    if not isinstance(given, list | tuple):
        msg = (
            f"zip_all: {number} flows need a tuple or list of {number} inputs, got {quoted(given)}"
        )
        return Fail(TypeError(msg))
    if len(given) != number:
        msg = f"zip_all: {number} flows need {number} inputs, got {len(given)}: {quoted(given)}"
        return Fail(ValueError(msg))
    return together(flow.flows, given, place, _gather)


def _gather(programs: tuple[Program[Any, Any], ...]) -> Program[Any, Any]:
    return parallel.Gather(programs, None, "fail_fast")


def broadcast(flow: nodes.Broadcast[Any, Any], given: Any, place: Place) -> Program[Any, Exception]:
    """Run all with the same input."""
    return together(flow.flows, [given] * len(flow.flows), place, parallel.Zip)


def race(flow: nodes.Race[Any, Any], given: Any, place: Place) -> Program[Any, Exception]:
    """End as the first does."""
    return together(flow.flows, [given] * len(flow.flows), place, parallel.Race)


def first_success(
    flow: nodes.FirstSuccess[Any, Any], given: Any, place: Place
) -> Program[Any, Exception]:
    """Return the result of the first flow that succeeds."""
    return parallel.FirstSuccess(tuple(place.run(part, given) for part in flow.flows))


def at_least(flow: nodes.AtLeast[Any, Any], given: Any, place: Place) -> Program[Any, Exception]:
    """Wait for all, and count; fail as soon as too many have failed."""
    number, needed = len(flow.flows), flow.needed
    failures: dict[int, Exception] = {}  # of this run: each run expands the node anew

    def attempt(index: int, part: Flow[Any, Any]) -> Program[Any, Exception]:
        return Lash(Map(place.run(part, given), Success), lambda error: failed(index, error))

    def failed(index: int, error: Exception) -> Program[Any, Exception]:
        if isinstance(error, MemoryError):
            raise error  # the whole process has failed, and not this flow alone
        failures[index] = error
        if number - len(failures) < needed:
            return Fail(BranchesFailed(needed, number, in_order()))
        return Pure(Failure(error))

    def in_order() -> tuple[Exception, ...]:
        return tuple(failures[index] for index in sorted(failures))

    def counted(results: list[Any]) -> QuorumResult[Any]:
        succeeded = tuple(result.unwrap() for result in results if isinstance(result, Success))
        return QuorumResult(succeeded, in_order())

    attempts = tuple(attempt(index, part) for index, part in enumerate(flow.flows))
    return Map(_gather(attempts), counted)
