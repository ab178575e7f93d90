"""`RunHistory`: what the run of one trial has done, in both of its processes."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple, final

from effactor_interpreters.durable.events import Reaction

if TYPE_CHECKING:
    from effactor_interpreters.durable.engine import Environment
    from effactor_interpreters.durable.events import JournalEvent
    from effactor_interpreters.durable.state_machine import Machine
    from effactor_interpreters.durable.steps import DurableStep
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


class Generation(NamedTuple):
    """A run from its start, or from an `Again`, to its end or the next `Again`.

    Attributes:
        journal: Its events. The file never has the last one before an `Again`.
        timeouts: By the key of their timers.
        environment: The code that has reacted to its last event.
    """

    journal: list[JournalEvent]
    timeouts: dict[str, BegunTimeout]
    environment: Environment


@final
class RunHistory:
    """The `RunObserver` of a trial.

    Attributes:
        generations: The oldest first.
        steps: Those that were started.
        repeated: The steps of the first process that the second has started again, or anew.
        fired_timers: The number of sleeps, pauses and timeouts that have ended.
    """

    def __init__(self) -> None:
        self.generations: list[Generation] = []
        self.steps: list[DurableStep] = []
        self.repeated: list[RepeatedStep] = []
        self.fired_timers: int = 0
        self._earlier_steps = 0  # how many belong to earlier generations
        self._unanswered: list[DurableStep] = []  # at the crash
        self._world: SimulatedWorld | None = None
        self._environment: Environment | None = None

    def begin_process(
        self, world: SimulatedWorld, environment: Environment, stored: list[Change]
    ) -> None:
        """Learn of the next process, and of the journal that it finds."""
        self._world = world
        self._environment = environment
        answered = {change.key for change in stored if change.is_outcome}
        latest = self.steps[self._earlier_steps :]
        self._unanswered = [step for step in latest if step.position not in answered]

    def reacted(self, machine: Machine, event: JournalEvent) -> None:
        """Keep an event. It replaces those that a crash has lost."""
        assert self._environment is not None
        is_known = self.generations and self.generations[-1].journal[0].body == event.body
        if event.kind == "start" and not is_known:
            self.generations.append(Generation([], {}, self._environment))
            self._earlier_steps = len(self.steps)
        generation = self.generations[-1]._replace(environment=self._environment)
        self.generations[-1] = generation
        generation.journal[event.number :] = [event]
        self.fired_timers += event.kind in {"timer", "timeout"}
        for timer in machine.timers:
            if timer.is_timeout and timer.key not in generation.timeouts:
                rank = machine.timers.rank_of(timer).rank
                generation.timeouts[timer.key] = BegunTimeout(timer.position, rank, timer.seconds)

    def performs(self, step: DurableStep) -> None:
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
        for generation in self.generations:
            for event in generation.journal:
                is_cancelled = is_cancelled or event.kind == "cancel"
                if is_cancelled and Reaction.loads(event.reaction).begun:
                    return True
        return False
