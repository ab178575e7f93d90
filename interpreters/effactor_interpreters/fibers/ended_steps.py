"""Let a program get the results of its ended steps before a timeout interrupts it.

A result needs several turns of the event loop to get from a task or a thread to its fiber, and
further turns to pass through `gather` and the like. An interrupt on that way would drop the result,
and with it the item or the lock that the step has taken.

Invariants:

* If no step has ended and no race is decided, the timeout expires at once.
* Otherwise it expires when the program has ended or waits again. We set no timer, and wait for
  nothing that an interrupt would shorten. `late_steps` says which steps may begin meanwhile.
* We wait for the losers of a race only if the program waits for nothing else. Their cleanups may
  need a permit that another branch returns only when it is interrupted.
* A program that never waits gets `MAX_TURNS` turns. One that runs out of fuel counts as waiting.

The fibers of a durable run all wait whenever a timer fires. Its engine delivers the outcomes first,
and its machine defers a timeout for the losers of a race: see `durable.machine.timers`.

Rejected: postponing each timeout by a moment, or by some turns of the loop. Steps would begin and
end after their deadline, and no fixed number is enough in each order of the simulator.
"""

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, NamedTuple, Protocol, cast, final

from effactor.programs._program import Pure
from effactor_interpreters.fibers.fork_and_join import awaited_fibers
from effactor_interpreters.fibers.late_steps import LateSteps
from effactor_interpreters.fibers.parallel import BranchGroup
from effactor_interpreters.fibers.signal_order import MAX_TURNS

if TYPE_CHECKING:
    from effactor_interpreters.fibers.fiber import Fiber


class EndingWait(Protocol):
    """A `Pending` that may have one of two further attributes, and then has this method.

    `has_result` is true if its step has ended, and the result is on its way to the fiber.
    `is_ending` is true if it only waits until cancelled or finished work has stopped.
    """

    def after_end(self, callback: Callable[[], object], /) -> None:
        """Call *callback* when that result has arrived, or that work has stopped."""


def has_ended_step(fiber: Fiber) -> bool:
    """Return whether *fiber*, or a fiber inside it, has yet to receive a result that exists."""
    fibers = _fibers_inside(fiber, awaited_fibers)
    return any(_is_woken(each) or _has_result(each) or _is_decided(each) for each in fibers)


@final
class LastTurns:
    """Calls *expire* when the fiber *program* has used the results of its ended steps."""

    def __init__(self, program: Fiber, expire: Callable[[], None]) -> None:
        self._program = program
        self._expire = expire
        self._turns = 0
        self._ready: set[Fiber] = set()  # the fibers whose turns we have last waited for
        self._groups = open_parts(program).groups
        self._will_look = False  # true while a look is queued, and after the last one
        fibers = _fibers_inside(program, _interruptible_fibers)
        self._late_steps = LateSteps(fibers, self._look_after_ready_fibers)

    def begin(self) -> None:
        self._will_look = False
        self._turns += 1
        if self._turns > MAX_TURNS or not self._wait_for_next_turn():
            self._will_look = True
            self._expire()
            self._turns = 0
            self._end_holding()

    def _end_holding(self) -> None:
        """Release the held forks after the interrupt has reached every fiber that it will reach."""
        self._turns += 1
        fibers = _fibers_inside(self._program, awaited_fibers) if self._late_steps.has_held else []
        if self._turns <= MAX_TURNS and any(each.pending is None for each in fibers):
            self._call_after_ready_fibers(self._end_holding)
        else:
            self._late_steps.end()

    def _wait_for_next_turn(self) -> bool:
        """Arrange to look at the program again. Return False if it has nothing left to do."""
        fibers = _fibers_inside(self._program, awaited_fibers)
        # A fiber that has had its turn, and is ready without a result, has run out of fuel.
        had_turn = self._ready
        self._ready = {each for each in fibers if each.pending is None}
        if any(_is_woken(each) or each not in had_turn for each in self._ready):
            self._look_after_ready_fibers()
            return True
        waits: list[object] = [each.pending for each in fibers if _has_result(each)]
        waits = waits or only_ending_waits(self._program, self._groups)
        if waits:
            cast("EndingWait", waits[-1]).after_end(self._look_after_ready_fibers)
        return bool(waits)

    def _look_after_ready_fibers(self) -> None:
        if not self._will_look:
            self._will_look = True
            self._call_after_ready_fibers(self.begin)

    def _call_after_ready_fibers(self, callback: Callable[[], None]) -> None:
        # The fibers of one owner take their turns in order, also in the simulator.
        follower = self._program.child(Pure(None))
        follower.on_end = lambda _: callback()
        follower.begin()


def only_ending_waits(program: Fiber, groups: set[BranchGroup]) -> list[object]:
    """Return the waits of *program* if an interrupt would shorten none, as for a race's losers.

    Only the *groups* that were open at the deadline count, or a loop of races would never time out.
    """
    fibers = _fibers_inside(program, _undecided_fibers)
    waits: list[object] = [each.pending for each in fibers if not _undecided_fibers(each)]
    if any(isinstance(wait, BranchGroup) and wait not in groups for wait in waits):
        return []
    return waits if all(getattr(wait, "is_ending", False) for wait in waits) else []


class OpenParts(NamedTuple):
    """The fibers of a program at its deadline, and the groups of branches for which they wait."""

    fibers: set[Fiber]
    groups: set[BranchGroup]


def open_parts(program: Fiber) -> OpenParts:
    fibers = _fibers_inside(program, awaited_fibers)
    waits = [each.pending for each in fibers]
    return OpenParts(set(fibers), {wait for wait in waits if isinstance(wait, BranchGroup)})


def _is_decided(fiber: Fiber) -> bool:
    return isinstance(fiber.pending, BranchGroup) and fiber.pending.is_ending


def _undecided_fibers(fiber: Fiber) -> Sequence[Fiber]:
    return () if _is_decided(fiber) else awaited_fibers(fiber)


def _interruptible_fibers(fiber: Fiber) -> Sequence[Fiber]:
    return () if fiber.masked else awaited_fibers(fiber)


def _is_woken(fiber: Fiber) -> bool:
    return fiber.pending is None and fiber.next_program is None


def _has_result(fiber: Fiber) -> bool:
    return getattr(fiber.pending, "has_result", False)


def _fibers_inside(root: Fiber, inner: Callable[[Fiber], Sequence[Fiber]]) -> list[Fiber]:
    """Return *root*, its *inner* fibers and its forks at any depth, unless they have ended."""
    found: dict[Fiber, None] = {}
    remaining = [root]
    while remaining:
        fiber = remaining.pop()
        if fiber.outcome is None and fiber not in found:
            found[fiber] = None
            remaining += inner(fiber)
            remaining += (fork.fiber for scope in fiber.scopes() for fork in scope.members)
    return list(found)
