"""The strategy `deviations`: all schedules, those closest to the default order first."""

from collections import deque
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, override

from effactor_interpreters.simulation.choices.script import (
    FollowingChoices,
)
from effactor_interpreters.simulation.strategies.strategy import Proposal, Strategy

if TYPE_CHECKING:
    from effactor_interpreters.simulation.scenario.recording import RecordedChoices


class Deviations(Strategy):
    """Tries the default schedule, then all schedules with one deviation, then two, and so on.

    Delay bounding: Emmi, Qadeer, Rakamaric, "Delay-Bounded Scheduling", POPL 2011.

    Args:
        most: How many deviations to try at most; None for no limit.
    """

    def __init__(self, seed: int, most: int | None = None) -> None:
        super().__init__(seed)
        self._most = most
        self._current: dict[int, int] = {}
        # For each finished run, an iterator over the schedules that add one deviation to it.
        # Storing those schedules in a list would take too much memory.
        self._queue: deque[Iterator[dict[int, int]]] = deque()
        # The numbers of options in each schedule to skip, by the schedule's deviations.
        self._tried_by_others: dict[tuple[tuple[int, int], ...], Sequence[int]] = {}

    @property
    @override
    def done(self) -> bool:
        """Whether all schedules within the limit on deviations have been tried."""
        return self.exhausted or (self._most is not None and self.bound == self._most)

    @override
    def propose(self) -> Proposal:
        """Propose the next schedule, ordered by the number and then the position of deviations."""
        return Proposal(FollowingChoices(self._current, strict=True), 0)

    @override
    def observe(self, run: RecordedChoices) -> None:
        """Queue the schedules that extend this run's schedule by one later deviation."""
        self._advance(run.widths)
        self._skip_tried()

    def count_as_tried(self, run: RecordedChoices) -> None:
        """Count the schedule of *run* as tried, although another strategy has proposed it."""
        self._tried_by_others[tuple(run.logged_deviations.items())] = run.widths
        self._skip_tried()

    def _skip_tried(self) -> None:
        while not self.done:
            widths = self._tried_by_others.pop(tuple(self._current.items()), None)
            if widths is None:
                return
            self._advance(widths)

    def _advance(self, widths: Sequence[int]) -> None:
        """Go to the next schedule. *widths* are the numbers of options in the current one."""
        current = self._current
        self._queue.append(_one_more(current, tuple(widths)))
        while self._queue:
            following = next(self._queue[0], None)
            if following is not None:
                # If the next schedule has more deviations, we have tried all schedules with the
                # current number, because the search is breadth first. Record that number in
                # `bound`.
                if len(following) > len(current):
                    self.bound: int | None = len(current)
                self._current = following
                return
            self._queue.popleft()
        self.bound = len(current)
        self.exhausted = True


def _one_more(deviations: dict[int, int], widths: tuple[int, ...]) -> Iterator[dict[int, int]]:
    for position in range(max(deviations, default=-1) + 1, len(widths)):
        for index in range(1, widths[position]):
            yield {**deviations, position: index}
