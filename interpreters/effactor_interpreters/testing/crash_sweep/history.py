"""`RunHistory`: what the run of one trial has done, in both of its processes."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple, final

from effactor_interpreters.durable.events import Reaction

if TYPE_CHECKING:
    from effactor_interpreters.durable.events import Event
    from effactor_interpreters.durable.machine import Machine
    from effactor_interpreters.durable.steps import Step
    from effactor_interpreters.simulation.world.world import SimulatedWorld
    from effactor_interpreters.testing.crash_sweep.processes import Change


class BegunTimeout(NamedTuple):
    """A timeout that a run has begun.

    Attributes:
        position: That of the first thing that it limits.
        rank: Its index among the timeouts at this position; 0 is the outermost.
        seconds: Its length.
    """

    position: str
    rank: int
    seconds: float


class RepeatedStep(NamedTuple):
    """A step that has run before and after the crash."""

    text: str
    has_same_key: bool


@final
class RunHistory:
    """The `RunObserver` of a trial.

    Attributes:
        journals: One more for each `Again`. The file lacks the last event before an `Again`.
        timeouts: For each journal, the timeouts by the key of their timers.
        steps: Those that were started.
        repeated: The steps of the first process that the second has started again, or anew.
        fired_timers: The number of sleeps, pauses and timeouts that have ended.
    """

    def __init__(self) -> None:
        self.journals: list[list[Event]] = []
        self.timeouts: list[dict[str, BegunTimeout]] = []
        self.steps: list[Step] = []
        self.repeated: list[RepeatedStep] = []
        self.fired_timers = 0
        self._earlier_steps = 0  # how many belong to earlier journals
        self._unanswered: list[Step] = []  # at the crash
        self._world: SimulatedWorld | None = None

    def begin_process(self, world: SimulatedWorld, stored: list[Change]) -> None:
        """Learn of the next process, and of the journal that it finds."""
        self._world = world
        answered = {change.key for change in stored if change.is_outcome}
        latest = self.steps[self._earlier_steps :]
        self._unanswered = [step for step in latest if step.position not in answered]

    def reacted(self, machine: Machine, event: Event) -> None:
        """Keep an event. It replaces those that a crash has lost."""
        if event.number == 0 and not (self.journals and self.journals[-1][0].body == event.body):
            self.journals.append([])
            self.timeouts.append({})
            self._earlier_steps = len(self.steps)
        self.journals[-1][event.number :] = [event]
        self.fired_timers += event.kind in {"timer", "timeout"}
        for timer in machine.timers:
            if timer.is_timeout and timer.key not in self.timeouts[-1]:
                rank = machine.timers.rank_of(timer).rank
                self.timeouts[-1][timer.key] = BegunTimeout(timer.position, rank, timer.seconds)

    def performs(self, step: Step) -> None:
        """Keep a step, and put it into the trace."""
        assert self._world is not None
        self._world.note("io", "/run", "/run", step.text)
        self.steps.append(step)
        earlier = [each for each in self._unanswered if each.text == step.text]
        if earlier:
            same = [each for each in earlier if each.key == step.key]
            self._unanswered.remove((same or earlier)[0])
            self.repeated.append(RepeatedStep(step.text, has_same_key=bool(same)))

    def has_steps_after_cancel(self) -> bool:
        """Tell whether the program has begun anything after its cancellation, such as a refund."""
        is_cancelled = False
        for journal in self.journals:
            for event in journal:
                is_cancelled = is_cancelled or event.kind == "cancel"
                if is_cancelled and Reaction.loads(event.reaction).begun:
                    return True
        return False
