"""Run the agents of a flow: one alone, several at once, or in the background.

Concurrent nodes become the concurrent nodes of programs, which interrupt the branches that have
lost.

What runs in the background belongs to the whole flow, not to the branch that started it: the winner
of a race need not wait for it, and a branch that loses does not interrupt it. So one fork starts
all of it, and a queue counts what has ended.
"""

# Flows erase the types between their steps, as programs do.
# pyright: reportUnknownArgumentType=false
# pyright: reportUnknownMemberType=false
# pyright: reportUnknownVariableType=false

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from returns.result import Failure, Success

import effactor.flow._nodes as nodes
import effactor.programs._parallel as parallel
from effactor._quoting import quoted
from effactor.agents._task import Task, a_result
from effactor.errors import BranchesFailed, HandlerFailed
from effactor.flow._chains import name_of
from effactor.flow._semantics.steps import is_pair, test
from effactor.flow.quorum import QuorumResult
from effactor.programs._conversions import from_result
from effactor.programs._do import program
from effactor.programs._environment import free_log
from effactor.programs._program import Fail, Lash, Map, Named, Pure
from effactor.programs._resources import bracket
from effactor.programs._retries import TimedOut
from effactor.programs._sending import AskEphemeral

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from effactor.coordination._queue import Queue
    from effactor.flow._flow import Flow
    from effactor.flow._semantics.steps import Place
    from effactor.programs._do import Do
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


@program
def notify(flow: nodes.Notify[Any, Any], given: Any, place: Place) -> Do[Any, Exception]:
    """Start the other flow, and keep the output."""
    output = yield from place.run(flow.source, given)
    yield from _send(flow.side, output, place)
    return output


@program
def divert_to(flow: nodes.DivertTo[Any, Any], given: Any, place: Place) -> Do[Any, Exception]:
    """Start the other flow if the function says so, and keep the output."""
    output = yield from place.run(flow.source, given)
    if (yield from test(flow.when, output)):
        yield from _send(flow.side, output, place)
    return output


def _send(side: Flow[Any, Any], output: Any, place: Place) -> Program[None]:
    """Start a flow in the background, with the shortest time limit of the nodes around it."""
    assert place.background is not None  # `Whole` makes the queue for a flow with such a node
    started: Program[Any, Exception] = Named(place.run(side, output), name_of(side))
    if place.seconds is not None:
        started = TimedOut(started, place.seconds)
    return place.background.put(started.recover_with(lambda error: _log_failure(side, error)))


def _log_failure(side: Flow[Any, Any], error: Exception) -> Program[None]:
    return free_log("error", f"{name_of(side)} failed in the background: {quoted(error)}")


def with_background(
    main: Program[Any, Exception], programs: Queue[Program[Any, Exception]]
) -> Program[Any, Exception]:
    """Run a flow, and what it starts in the background.

    Returns:
        A program that returns or fails as *main* does, after all of these have ended. An interrupt
        ends them, too.
    """
    starter = _start_all(programs).fork()
    return bracket(starter, lambda _: _all_done(main, programs), lambda fiber: fiber.interrupt())


@program
def _start_all(programs: Queue[Program[Any, Exception]]) -> Do[None]:
    while True:
        each = yield from programs.get()
        yield from each.ensure(programs.done()).fork()


@program
def _all_done(
    main: Program[Any, Exception], programs: Queue[Program[Any, Exception]]
) -> Do[Any, Exception]:
    result = yield from main.attempt()
    yield from programs.join()
    return (yield from from_result(result))


def zip_(flow: nodes.Zip[Any, Any], given: Any, place: Place) -> Program[Any, Exception]:
    """Run both, each with its half of a pair."""
    left, right = given if is_pair(given) else (given, given)
    return together((flow.left, flow.right), (left, right), place, parallel.Zip)


def zip_all(flow: nodes.ZipAll[Any, Any], given: Any, place: Place) -> Program[Any, Exception]:
    """Run all, each with its own input."""
    number = len(flow.flows)
    if not isinstance(given, list | tuple):
        wanted = f"a tuple or list of {number} inputs"
        return Fail(TypeError(f"zip_all: {number} flows need {wanted}, got {quoted(given)}"))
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
