"""`PausedBranch`: lets a branch of a race run only far enough to find an older signal.

If a wait in a race finds a signal, the later branches may be about to wait for an older one, so
they must start. But in `race(wait_for_cancel, charge)`, the charge must not begin although the
cancellation has arrived. So those branches pause before they act, and before they end. A branch
continues once it finds a signal of its own, or once the signals that were held back are handed out.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, final, override

from effactor.actors._ask_tell_stop import Ask, AskEphemeral, Stop, Tell
from effactor.actors._spawn_join_watch import Spawn
from effactor.coordination._limit import WithinLimit
from effactor.programs._call import Call
from effactor.programs._resources import AcquireRelease, Bracket
from effactor.programs._runs import RunChild, StartIndependent
from effactor.topics._operations import Publish
from effactor_interpreters.fibers.ancestry import fiber_and_ancestors
from effactor_interpreters.fibers.outcomes import EVALUATE
from effactor_interpreters.fibers.parallel import group_of, number_of

if TYPE_CHECKING:
    from effactor_interpreters.fibers.fiber import Fiber

# A resource counts too, because nothing can interrupt its acquisition.
_ACTIONS: Final = frozenset[type[Any]](
    {
        *(Call, Ask, AskEphemeral, Tell, Stop, Spawn, Publish),
        *(RunChild, StartIndependent, WithinLimit, Bracket, AcquireRelease),
    }
)


@final
@dataclass(eq=False, repr=False)
class _Pause:
    """A fiber's wait before it performs *action*."""

    fiber: Fiber
    action: object

    def end(self) -> None:
        if self.fiber.pending is self:  # otherwise the fiber was interrupted
            self.fiber._wake(EVALUATE, self.action)

    def describe(self) -> str:
        return "the signals of its race"

    def _cancel_wait(self) -> bool:
        return True


@final
class PausedBranch(dict[type[Any], Any]):
    """The table of a branch's fibers, in which each action waits until `resume`.

    Attributes:
        postponed: What `resume` has to do. The branch's group adds the end of the branch.
    """

    def __init__(self, table: dict[type[Any], Any]) -> None:
        super().__init__()
        self.is_paused: bool = True
        self.postponed: Final[list[Callable[[], None]]] = []
        self._table = table

    @override
    def get(self, key: type[Any], default: Any = None) -> Any:
        if self.is_paused and key in _ACTIONS:
            return self._pause
        return self._table.get(key, default)

    def _pause(self, action: object, fiber: Fiber) -> Any:
        pause = _Pause(fiber, action)
        self.postponed.append(pause.end)
        return fiber.wait(pause)

    def resume(self) -> None:
        self.is_paused = False
        while self.postponed:
            self.postponed.pop(0)()


def pause_later_branches(fiber: Fiber) -> list[PausedBranch]:
    """Pause the unstarted branches of the races around *fiber*, whose signal is held back."""
    paused: list[PausedBranch] = []
    for each in fiber_and_ancestors(fiber):
        group = group_of(each)
        if group is None or not group.is_race:
            continue
        already = group.paused or {}
        for number, branch in group.running.items():
            is_unstarted = branch.pending is None and branch.next_program is not None
            if number > number_of(each) and is_unstarted and not _is_paused(already.get(number)):
                already[number] = PausedBranch(branch.table)
                branch.table = already[number]
                paused.append(already[number])
        group.paused = already
    return paused


def _is_paused(branch: PausedBranch | None) -> bool:
    return branch is not None and branch.is_paused


def resume_branches_around(fiber: Fiber) -> None:
    """Resume each paused branch that *fiber* is a part of, because it has found a signal."""
    for each in fiber_and_ancestors(fiber):
        group = group_of(each)
        if group is not None and group.paused and number_of(each) in group.paused:
            group.paused[number_of(each)].resume()
