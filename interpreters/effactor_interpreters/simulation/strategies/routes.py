"""`Routes`: what the runs of a search have shown about its workflows.

The *route* of a workflow is the list of its yield points in one run. From all routes, the search
learns where a workflow can pause, which pauses block others, and which branches are rare.
"""

from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from itertools import pairwise, zip_longest
from typing import Final

from effactor_interpreters.simulation.workflows.lineage import TEST
from effactor_interpreters.simulation.workflows.tracking import (
    Wait,
    Workflow,
    YieldPoint,
    routes_of,
)

_RARE_BRANCH_SHARE: Final = 0.5
"""A branch is rare if at most this fraction of the runs that reached it have taken it."""

_MIN_PAUSE_SHARE: Final = 0.1
"""The minimum fraction of runs that must reach a yield point for the search to pause there."""

_CRITICAL_SECTION: Final = 4
"""The assumed maximum length of a critical section, in yield points.

If a blocked workflow continues this soon after another workflow's pause ends, we assume that the
pause was blocking it.
"""


@dataclass(slots=True, eq=False)
class Branch:
    """One code path that a workflow has taken after a yield point.

    Attributes:
        example: The yield points of a run that took this branch. We keep the latest run in which
            the workflow took no rarer branch.
        runs: How many runs have taken this branch.
        returns: How many runs we have planned in order to revisit this branch.
    """

    point: YieldPoint
    example: Sequence[YieldPoint] = ()
    runs: int = 0
    returns: int = 0


class Routes:
    """Statistics on the yield points that workflows went through, at one depth of the task tree.

    Attributes:
        lengths: How many yield points each workflow had in its first run.
        between_messages: The yield points that lie between two successive messages to one actor.
        blocking: The waits at which a paused workflow has blocked others, for example by holding a
            lock.
    """

    def __init__(self) -> None:
        self.lengths: dict[Workflow, int] = {}
        self.between_messages: set[YieldPoint] = set()
        self.blocking: set[Wait] = set()
        self._visits: dict[Workflow, Counter[YieldPoint]] = {}
        # The observed transitions, keyed by (yield point, next yield point). The second item is
        # None at the end of a workflow.
        self._branches: dict[tuple[YieldPoint, YieldPoint | None], Branch] = {}
        self._rare: dict[Branch, None] = {}

    def add(self, points: Sequence[YieldPoint]) -> None:
        """Add the yield points of one run to the statistics."""
        for workflow, route in routes_of(points).items():
            self.lengths.setdefault(workflow, len(route))
            self._visits.setdefault(workflow, Counter()).update(route)
            branches = [self._count_branch(*pair) for pair in zip_longest(route, route[1:])]
            # Find the workflow's least common branch. On a tie, `min` takes the earliest, which is
            # what we want: equally rare branches after it are just its consequences.
            rarest = min(branches, key=lambda branch: branch.runs)
            # Ignore the test function, whose yield points vary with the order in which the
            # workflows finish.
            if workflow != TEST and self._share(rarest) < 1:
                rarest.example = points
                self._rare[rarest] = None

    def _count_branch(self, point: YieldPoint, following: YieldPoint | None) -> Branch:
        branch = self._branches.get((point, following))
        if branch is None:
            branch = Branch(point)
            self._branches[point, following] = branch
            if following and point.wait.actor and point.wait.actor == following.wait.actor:
                self.between_messages.add(point)
        branch.runs += 1
        return branch

    def _share(self, branch: Branch) -> float:
        return branch.runs / self._visits[branch.point.workflow][branch.point]

    def add_blocking(
        self, points: Sequence[YieldPoint], stages: Sequence[int], pauses: Collection[YieldPoint]
    ) -> None:
        """Record which of the *pauses* blocked another workflow, for example by holding a lock.

        We assume that a workflow was blocked if it resumed later than planned, and just after a
        pause had ended.

        Args:
            stages: The planned position of each of the *points*.
        """
        for index, (stage, next_stage) in enumerate(pairwise(stages), 1):
            waiter = points[index]
            if next_stage < stage and waiter.workflow != TEST and not waiter.is_beginning:
                holder = points[index - 1].workflow
                recent = points[max(0, index - _CRITICAL_SECTION) : index]
                own = (point for point in recent if point.workflow == holder)
                self.blocking.update(point.wait for point in own if point in pauses)

    def pauses_of(self, workflow: Workflow) -> list[YieldPoint]:
        """List the yield points at which it is worth pausing a workflow."""
        visits = self._visits[workflow]
        most = max(visits.values())
        usual = (point for point, count in visits.items() if count >= most * _MIN_PAUSE_SHARE)
        return [point for point in usual if point.can_pause]

    def next_rare_branch(self) -> Branch | None:
        """Choose a rarely taken code path to explore again, or return None if there is none.

        We choose the path that we have revisited least often.
        """
        rare = (branch for branch in self._rare if self._share(branch) <= _RARE_BRANCH_SHARE)
        return min(rare, key=lambda branch: (branch.returns, branch.runs), default=None)
