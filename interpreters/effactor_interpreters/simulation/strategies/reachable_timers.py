"""What the runs of a search have shown about the timers that `max_delay` can reach.

Such a timer fires only if a workflow waits long enough. `Pausing` arranges that on purpose, so it
must know where a pause can end in a timeout, and where an actor has just set a timer.

Waits at about the same time can all time out in one run, because their delays overlap. So the
number of runs grows with the longest workflow, and not with the number of workflows. Rejected: one
timeout in each run, which needs a run for each ask of the whole test.
"""

from collections import Counter
from typing import Final, NamedTuple

from effactor_interpreters.fibers.synchronous import SECOND
from effactor_interpreters.simulation.events.events import Firing, SimulatedEvent
from effactor_interpreters.simulation.events.timers import SimulatedTimer, is_timeout
from effactor_interpreters.simulation.workflows.steering import keeps_time_from_passing
from effactor_interpreters.simulation.workflows.tracking import (
    Wait,
    Workflow,
    WorkflowTracker,
    YieldPoint,
    routes_of,
)

_MAX_INSPECTED_TIMERS: Final = 200
"""How many timers we look at in one step, so that the cost of a step is bounded."""


class Expiry(NamedTuple):
    """How a wait can end in a timeout. All fields are virtual times in nanoseconds.

    Attributes:
        due: When the wait ends, if nothing is late.
        deadline: When its timeout fires.
        reach: Until when `max_delay` lets the wait last.
    """

    due: int
    deadline: int
    reach: float

    def fits(self, other: Expiry) -> bool:
        """Return whether this wait can time out within the delay of the *other* wait."""
        return other.due <= self.due and self.deadline <= other.reach


class TimerSurvey:
    """Notes the timers within reach in one run.

    Attributes:
        can_expire: The yield points at which a timeout of their workflow was within reach.
        expired: The yield points at which a workflow was waiting when its timeout fired.
        actors: The paths of the actors that have had a timer within reach.
        after_setting: The first yield point of a workflow after it has made an actor set a timer.
        replies_of_actors: The yield points at which one of those *actors* has replied.
    """

    def __init__(self, tracker: WorkflowTracker) -> None:
        self.can_expire: dict[YieldPoint, Expiry] = {}
        self.expired: list[YieldPoint] = []
        self.actors: set[str] = set()
        self.after_setting: set[YieldPoint] = set()
        self.replies_of_actors: set[YieldPoint] = set()
        self._tracker = tracker
        self._seen: set[SimulatedTimer] = set()
        self._timeouts: dict[Workflow, list[SimulatedTimer]] = {}
        self._have_set_timer: set[Workflow] = set()  # since their latest yield point

    def on_step(self, event: SimulatedEvent, point: YieldPoint) -> None:
        """Look at the timers just before *event* ends the wait at *point*."""
        world = self._tracker.lineages.world
        if not world.timers.queue:
            return
        if type(event) is Firing and is_timeout(event.timer.what):
            self.expired += self._tracker.pending_points(self._setter_of(event.timer))
        if not point.can_pause:
            return
        # The work that a sleep stands for takes its time, and the delay comes on top of that.
        due = event.timer.when if type(event) is Firing else world.virtual_clock.nanoseconds
        reach = due + world.conditions.max_delay * SECOND
        for timer in world.timers.queue[:_MAX_INSPECTED_TIMERS]:
            if timer.when > reach:
                break
            if not timer.cancelled and timer not in self._seen:
                self._add(timer)
        retried = world.options.retried_timeouts.pending() if world.conditions.max_delay else []
        for timer in retried:
            if timer not in self._seen:
                self._add(timer)
        pending = [each for each in self._timeouts.get(point.workflow, ()) if not each.cancelled]
        self._timeouts[point.workflow] = pending
        if pending and not keeps_time_from_passing(event):
            # A timeout beyond reach is one that a retry handles. It needs no delay.
            deadline = min(pending).when
            self.can_expire[point] = Expiry(due, deadline if deadline <= reach else due, reach)
        if point.workflow in self._have_set_timer:
            self._have_set_timer.remove(point.workflow)
            self.after_setting.add(point)
        if event.source in self.actors:
            self.replies_of_actors.add(point)

    def _add(self, timer: SimulatedTimer) -> None:
        self._seen.add(timer)
        if is_timeout(timer.what):
            self._timeouts.setdefault(self._setter_of(timer), []).append(timer)
        elif timer.is_of_actor:
            self.actors.add(timer.source)
            self._have_set_timer.add(self._setter_of(timer))

    def _setter_of(self, timer: SimulatedTimer) -> Workflow:
        return self._tracker.point_before(Firing(timer)).workflow


class ReachableTimers:
    """The surveys of all runs at one depth of the task tree.

    Attributes:
        has_timers_of_actors: Whether a timer of an actor has been within reach.
        after_setting: Those of all surveys.
        replies_of_actors: Those of all surveys.
    """

    def __init__(self) -> None:
        self.has_timers_of_actors: bool = False
        self.after_setting: set[YieldPoint] = set()
        self.replies_of_actors: set[YieldPoint] = set()
        self._known: set[YieldPoint] = set()
        self._untried: dict[YieldPoint, Expiry] = {}
        # How often we have planned a timeout in each place of the code, and in each pass of a loop.
        self._plans_by_code: Counter[Wait] = Counter()
        self._plans_by_pass: Counter[tuple[Wait, int]] = Counter()

    @property
    def has_timeouts(self) -> bool:
        return bool(self._known)

    @property
    def has_untried_timeouts(self) -> bool:
        return bool(self._untried)

    def add(self, survey: TimerSurvey, *, has_lapse: bool) -> None:
        """Add the survey of one run.

        Args:
            has_lapse: Whether the run has fired timers on purpose. Such a run has waits that no
                single pause can reach, such as the retry after a timeout, so we plan none of them.
        """
        for point in survey.expired:
            self._untried.pop(point, None)
        if has_lapse:
            return
        self.has_timers_of_actors |= bool(survey.actors)
        self.after_setting |= survey.after_setting
        self.replies_of_actors |= survey.replies_of_actors
        for point, expiry in survey.can_expire.items():
            if point not in self._known:
                self._known.add(point)
                self._untried[point] = expiry

    def next_to_expire(self) -> dict[Workflow, YieldPoint]:
        """Choose untried waits that can all time out in one run, at most one of each workflow.

        Many workflows run the same code, so each begins with the code that was tried least. The
        first wait gets only this attempt, so that a wait which cannot expire is not tried for ever.
        """
        leader = min(self._untried, key=self._plans_at)
        lead = self._untried.pop(leader)
        candidates = routes_of(point for point, each in self._untried.items() if each.fits(lead))
        candidates.pop(leader.workflow, None)
        chosen: dict[Workflow, YieldPoint] = {}
        for points in ([leader], *candidates.values()):
            point = min(points, key=self._plans_at)
            self._plans_by_code[point.wait] += 1
            self._plans_by_pass[point.wait, point.number] += 1
            chosen[point.workflow] = point
        return chosen

    def _plans_at(self, point: YieldPoint) -> tuple[int, int]:
        return self._plans_by_code[point.wait], self._plans_by_pass[point.wait, point.number]
