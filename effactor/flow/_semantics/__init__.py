"""The conversion of flows to programs, with one function for each kind of node.

Each node is converted when it runs, so the depth of flows and the number of rounds are not limited.

Belongs here: what each kind of node means, one after another (`steps`) or at once (`concurrency`).
Does not belong here: the nodes (see `effactor.flow._nodes`), and interpreters of programs (see
`effactor_interpreters`).
"""

# Flows erase the types between their steps, as programs do.
# pyright: reportUnknownArgumentType=false
# pyright: reportUnknownMemberType=false
# pyright: reportUnknownVariableType=false

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import effactor.flow._nodes as nodes
from effactor.coordination._queue import Queue
from effactor.coordination._semaphore import Semaphore
from effactor.flow._arguments import is_flow
from effactor.flow._chains import name_of
from effactor.flow._semantics import concurrency, steps
from effactor.flow._semantics.steps import Place
from effactor.programs._program import FlatMap, Named, Pure
from effactor.programs._retries import TimedOut
from effactor.programs._structure import FunctionValue, slotted

if TYPE_CHECKING:
    from effactor.flow._flow import Flow
    from effactor.programs._program import Program


def program_of(flow: Flow[Any, Any], given: Any) -> Program[Any, Exception]:
    """Convert a flow to a program."""
    if type(flow) is nodes.Agent:  # the usual way to run one agent: nothing else to prepare
        return Named(concurrency.agent(flow, given, _ALONE), "flow")
    return Named(FlatMap(Pure(given), Whole(flow)), "flow")


@slotted
class Whole(FunctionValue):
    """The function that runs a whole flow, and what `notify` and `divert_to` start beside it."""

    flow: Flow[Any, Any]

    def __call__(self, given: Any) -> Program[Any, Exception]:
        """Return the program."""
        if not _may_send(self.flow):
            return _ALONE.expand(self.flow, given)
        programs: Queue[Program[Any, Exception]] = Queue(name="background of a flow")
        main = _ALONE._replace(background=programs).run(self.flow, given)
        return concurrency.with_background(main, programs)


def _may_send(flow: Flow[Any, Any]) -> bool:
    """Return whether something runs beside a flow, or may: a function can make any flow."""
    seen: set[int] = set()
    left: list[Any] = [flow]
    while left:
        part: Any = left.pop()
        kind: Any = type(part)
        if kind is tuple:
            left.extend(part)
        elif kind in _MEANINGS and id(part) not in seen:
            seen.add(id(part))  # a flow may have one part in many places
            if kind is nodes.Notify or kind is nodes.DivertTo:
                return True
            if kind is nodes.FlatMap and not is_flow(part.next):
                return True
            left.extend(getattr(part, name) for name in kind.__slots__)
    return False


def _timeout(flow: nodes.Timeout[Any, Any], given: Any, place: Place) -> Program[Any, Exception]:
    seconds = flow.seconds if place.seconds is None else min(flow.seconds, place.seconds)
    limited = place._replace(seconds=seconds).run(flow.source, given)
    return TimedOut(Named(limited, name_of(flow)), flow.seconds)


def _concurrency(
    flow: nodes.Concurrency[Any, Any], given: Any, place: Place
) -> Program[Any, Exception]:
    semaphore = Semaphore(flow.limit, name=f"concurrency({flow.limit}) of a flow")
    return place._replace(permits=(*place.permits, semaphore)).run(flow.source, given)


_MEANINGS: Final[steps.Meanings] = {
    nodes.Agent: concurrency.agent,
    nodes.AndThen: steps.and_then,
    nodes.AtLeast: concurrency.at_least,
    nodes.Branch: steps.branch,
    nodes.BranchOn: steps.branch_on,
    nodes.Broadcast: concurrency.broadcast,
    nodes.Concurrency: _concurrency,
    nodes.DivertTo: concurrency.divert_to,
    nodes.FallbackTo: steps.fallback_to,
    nodes.Filter: steps.filter_,
    nodes.FirstSuccess: concurrency.first_success,
    nodes.FlatMap: steps.flat_map,
    nodes.Guard: steps.guard,
    nodes.Loop: steps.loop,
    nodes.LoopWithState: steps.loop,
    nodes.Map: steps.map_,
    nodes.Notify: concurrency.notify,
    nodes.Pure: steps.pure,
    nodes.Race: concurrency.race,
    nodes.Recover: steps.recover,
    nodes.RecoverWith: steps.recover_with,
    nodes.Retry: steps.retry,
    nodes.Tap: steps.tap,
    nodes.Timeout: _timeout,
    nodes.Zip: concurrency.zip_,
    nodes.ZipAll: concurrency.zip_all,
}
_ALONE: Final = Place(_MEANINGS)
