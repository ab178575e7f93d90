"""Hold back the steps that a program would begin after its deadline.

While `ended_steps` lets a program use the results that exist, the program must not get on with its
work. So a fiber that exists at the deadline has one more turn, and may begin steps in it: it can
hand on the job that it has just taken. In later turns, and in new fibers, only cleanups begin
steps. Those fibers still compute, so that a result can pass through a `gather` or a stream.

Invariants:

* Holding can be undone. A fork may outlive the timeout, and then continues as if nothing happened.
* A fiber in a cleanup or an uninterruptible section is never held, and neither are its children.
* A fiber that waits for an ask, a sleep or the like in its one turn is interrupted there. If it
  continued, it could enter a `finally` in the normal way, and be held at the step in it. Only the
  result of a call is still delivered, because it may be an item or a lock that the call has taken.
  A `finally` that a fiber does enter in the normal way is no cleanup: we cannot see it.

Rejected:

* No step at all after the deadline. A job would be lost between its `take` and its `free_tell`.
* Interrupting each fiber at its own next wait. Its `gather` would then interrupt the other
  branches, before they have got their results.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, final

from effactor.actors._spawn_join_watch import Self
from effactor.coordination._queue import QueueGet
from effactor.programs._call import Call
from effactor.programs._fork_and_join import JoinFiber, WaitFiber
from effactor.programs._operation import InternalOperation, Operation
from effactor.programs._patched import Patched
from effactor.programs._program import Uninterruptible
from effactor.programs._resources import AcquireRelease, Bracket
from effactor.programs._runs import ReportProgress
from effactor.programs._time_random_log import Log, Now, Random, Uuid
from effactor_interpreters.fibers.cleanups import next_moment

if TYPE_CHECKING:
    from effactor_interpreters.fibers.fiber import Fiber

_NO_STEPS: Final = (InternalOperation, Log, Now, Patched, Random, ReportProgress, Self, Uuid)


def _is_step(node: object) -> bool:
    """Return whether *node* acts or takes something, or begins a section that could not be held."""
    if isinstance(node, Uninterruptible):
        # An uninterruptible internal operation is how a stream closes its source.
        return not isinstance(node.source, InternalOperation)
    if isinstance(node, Bracket | AcquireRelease | QueueGet):
        return True
    return isinstance(node, Operation) and not isinstance(node, _NO_STEPS)


@final
@dataclass(slots=True, eq=False)
class _Held:
    """The wait of a fiber that could continue. The fiber still has what it will resume with."""

    fiber: Fiber

    def release(self) -> None:
        if self.fiber.pending is self:
            self.fiber.pending = None
            self.fiber.owner.wake(self.fiber)

    def _cancel_wait(self) -> bool:
        self.release()  # the fiber's turn gives back an item that it will not receive
        return False

    def describe(self) -> str:
        return "the end of its timeout"


@final
class LateSteps:
    """Decides which fibers of a program may begin steps, from its deadline until `end`."""

    def __init__(self, fibers: Iterable[Fiber], on_held: Callable[[], None]) -> None:
        self._on_held = on_held
        self._deadline = next_moment()
        self._is_over = False
        self._held: list[_Held] = []
        self._with_turn: set[Fiber] = set()  # the fibers whose one turn has not begun
        self._in_turn: Fiber | None = None  # the fiber that runs, if it may begin steps
        self._last_nodes: dict[Fiber, object] = {}  # where each of those turns has ended
        for fiber in fibers:
            # A timeout inside or around this one may have passed its deadline first.
            if fiber.late_steps is None or fiber.late_steps._is_over:
                fiber.late_steps = self
                if fiber.is_at_a_wait:
                    self._with_turn.add(fiber)

    def holds_turn(self, fiber: Fiber) -> bool:
        """Let a turn of *fiber* begin, or suspend the fiber and return True."""
        if self._is_over:
            fiber.late_steps = None
            return False
        waited_at = self._last_nodes.pop(fiber, None)
        may_begin_steps = fiber in self._with_turn or self._joins_earlier_fork(waited_at)
        self._with_turn.discard(fiber)
        self._in_turn = fiber if may_begin_steps else None
        return _is_step(waited_at) and type(waited_at) is not Call and self._hold(fiber)

    def _joins_earlier_fork(self, node: object) -> bool:
        """Return whether *node* only fetches a result, although the engine lets each join wait."""
        if not isinstance(node, JoinFiber | WaitFiber):
            return False
        fork: Fiber = node.fiber._binding.fiber
        return fork.forked_at < self._deadline

    def holds_node(self, fiber: Fiber, node: object) -> bool:
        """Let *fiber* evaluate *node*, or suspend the fiber and return True."""
        if fiber is self._in_turn:
            self._last_nodes[fiber] = node
            return False
        return not self._is_over and _is_step(node) and self._hold(fiber)

    def _hold(self, fiber: Fiber) -> bool:
        if fiber.masked or fiber.interrupted:
            return False
        held = _Held(fiber)
        self._held.append(held)
        fiber.wait(held)
        self._on_held()
        return True

    @property
    def has_held(self) -> bool:
        return bool(self._held)

    def end(self) -> None:
        """Let the fibers that the timeout has not interrupted continue."""
        self._is_over = True
        for held in self._held:
            held.release()
        self._held.clear()
        self._with_turn.clear()
        self._last_nodes.clear()
