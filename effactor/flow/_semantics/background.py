"""`notify` and `divert_to`: run another flow in the background, and wait for it at the end.

It belongs to the whole flow, not to the branch that started it: the winner of a race need not wait
for it, and a branch that loses does not interrupt it. So one fork starts all of them, and a queue
counts which have ended.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from effactor._quoting import quoted
from effactor.flow._naming import name_of
from effactor.flow._semantics.functions import test
from effactor.programs._conversions import from_result
from effactor.programs._do import program
from effactor.programs._environment import free_log
from effactor.programs._program import Named
from effactor.programs._resources import bracket
from effactor.programs._timeouts import TimedOut

if TYPE_CHECKING:
    import effactor.flow._nodes as nodes
    from effactor.coordination._queue import Queue
    from effactor.flow._flow import Flow
    from effactor.flow._semantics.place import Place
    from effactor.programs._do import Do
    from effactor.programs._fork import Fiber
    from effactor.programs._program import Program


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

    def interrupted(starting: Fiber[None]) -> Program[Any]:
        return starting.interrupt()

    return bracket(
        _start_all(programs).fork(), lambda _starting: _all_done(main, programs), interrupted
    )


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
