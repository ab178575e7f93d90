"""`TrialHistory`: what the runs of one trial have done, in all of its processes."""

import asyncio
from collections.abc import Awaitable, Callable, Iterator, Mapping
from typing import TYPE_CHECKING, Any, Final, NamedTuple, final

from effactor._internal.quoting import quoted
from effactor._steps.checkpoints import CheckpointId
from effactor.programs._errors import RunStuck
from effactor.programs._exits import Exit, Succeeded
from effactor_interpreters.durable.machine.environment import Environment
from effactor_interpreters.durable.machine.held_exceptions import RunRaised
from effactor_interpreters.durable.machine.state_machine import Machine
from effactor_interpreters.durable.performing.metrics import function_of
from effactor_interpreters.durable.performing.performer import StepOutcome
from effactor_interpreters.durable.performing.run_steps import EngineStep, StartRun
from effactor_interpreters.durable.records.child_ids import default_id
from effactor_interpreters.durable.records.events import JournalEvent, Reaction
from effactor_interpreters.durable.records.steps import DurableStep
from effactor_interpreters.fibers.outcomes import WorkflowRefused
from effactor_interpreters.testing.crash_sweep.lost_answers import loss_of
from effactor_interpreters.testing.crash_sweep.outages import Outages, has_cleanup_around
from effactor_interpreters.testing.crash_sweep.subject import RUN, run_suffix
from effactor_interpreters.testing.crash_sweep.world import RunRound, SweptWorld

if TYPE_CHECKING:
    from effactor_interpreters.testing.crash_sweep.trials import Trial

_SHOWN_REPETITIONS: Final = 3


class BegunTimeout(NamedTuple):
    """A timeout that a run has started.

    Attributes:
        position: The journal position of the first operation inside the timeout.
        rank: The timeout's index among nested timeouts at that position. 0 is the outermost.
        seconds: The timeout's duration.
    """

    position: str
    rank: int
    seconds: float


class RepeatedStep(NamedTuple):
    """A step that ran twice: once before a crash, and again after it."""

    run: str
    text: str
    operation: object
    has_same_key: bool


class StepCalls(NamedTuple):
    """The checkpoints that a step has come to, in each of its attempts."""

    run: str
    text: str
    attempts: list[list[CheckpointId]]

    def changed_checkpoints(self) -> list[str]:
        """Return the names of the last attempt's new checkpoints that replace earlier ones."""
        *earlier_attempts, last_attempt = self.attempts
        earlier = [each for attempt in earlier_attempts for each in attempt]
        earlier_paths = {each.path for each in earlier}
        last_paths = {each.path for each in last_attempt}
        places_of_skipped = {
            each.within
            for each in earlier
            # A checkpoint that is its own `work` only checks the order of subtasks.
            if each.path not in last_paths and each.work != each.path
        }
        new = [each for each in last_attempt if each.path not in earlier_paths]
        return sorted({each.name for each in new if each.within in places_of_skipped})


class RetriedAnswer(NamedTuple):
    """A step that succeeded, but that a `retry` would repeat if the step's answer were lost.

    Attributes:
        text: The step's description.
        leads_to_cleanup: Whether a cleanup would run if all attempts of the step failed.
    """

    text: str
    leads_to_cleanup: bool


class Generation(NamedTuple):
    """One journal of a durable run. The run gets a new journal after each `Again` or new round.

    Attributes:
        run: The run's id.
        journal: All events, including the last one before an `Again`, which is never stored.
        timeouts: The timeouts that were started, by the key of their timers.
        environment: The version of the code that handled the last event.
    """

    run: str
    journal: list[JournalEvent]
    timeouts: dict[str, BegunTimeout]
    environment: Environment


@final
class TrialHistory:
    """Records what a trial's durable runs do. It implements `RunObserver`.

    Attributes:
        generations: The journals of all runs, oldest first.
        steps: The steps that were started, except the engine's own steps for child runs and limits.
        fired_timers: The number of sleeps, pauses and timeouts that have ended.
        retried_answers: The successful steps inside a `retry`, in the order in which they returned.
        lost: The step whose answer was lost, or None.
    """

    def __init__(self, trial: Trial, outages: Outages, draw_delay: Callable[[], float]) -> None:
        """*draw_delay* returns the number of seconds by which to delay the next step."""
        self.retried_answers: list[RetriedAnswer] = []
        self.lost: DurableStep | None = None
        self._trial = trial
        self._outages = outages
        # The ids of the child runs whose failure would trigger a cleanup in an ancestor.
        self._children_before_cleanup: set[str] = set()
        self._retried: DurableStep | None = None  # the retry of the step whose answer was lost
        # The uncaught exceptions for which the sweep failed the run, instead of leaving it stuck.
        self._raised: dict[RunRound, RunRaised] = {}
        self._parents: dict[str, RunRound] = {}  # the waiting parent of each child run, by child id
        self._exits_of_rounds: dict[RunRound, Exit[Any, Any]] = {}
        self.generations: list[Generation] = []
        self.steps: list[DurableStep] = []
        self.fired_timers: int = 0
        self._draw_delay = draw_delay
        # The index in `generations` of each run's current journal.
        self._latest: dict[str, int] = {}
        # The steps that each run has started since its current journal began, by run id.
        self._started: dict[str, list[DurableStep]] = {}
        # Each run's steps that had started, but had no stored result, at the latest crash.
        self._unanswered: dict[str, list[DurableStep]] = {}
        self._repeated: list[RepeatedStep] = []
        self._calls: dict[str, StepCalls] = {}  # by the key of the step
        self._world: SweptWorld | None = None
        self._environment: Environment | None = None

    def begin_process(self, world: SweptWorld, environment: Environment) -> None:
        """Switch to a new process, and note which started steps have no stored result."""
        self._world = world
        self._environment = environment
        for run, steps in self._started.items():
            answered = world.disk.answered_positions(run)
            self._unanswered[run] = [step for step in steps if step.position not in answered]

    def _begin_generation(self, run: str) -> None:
        assert self._environment is not None
        self._latest[run] = len(self.generations)
        self._started[run] = []
        # The run starts a new journal, so forget the steps that a crash left unfinished. If the run
        # now makes the same call again, we must not report it as a repeated step.
        self._unanswered[run] = []
        self.generations.append(Generation(run, [], {}, self._environment))

    def _latest_round(self, run: str) -> RunRound:
        assert self._world is not None
        return self._world.disk.latest_round(run)

    def on_reaction(self, machine: Machine, event: JournalEvent) -> None:
        """Add *event* to our copy of the journal.

        If the copy already has events from this number on, a crash has lost them, so we drop them.
        """
        assert self._environment is not None
        run = machine.run
        journal = self.generations[self._latest[run]].journal if run in self._latest else []
        # Begin a new journal at a "start" event, unless the same event is only being repeated after
        # a crash. We can distinguish the two by the body, because a restart with `Again` has a new
        # seed.
        if event.kind == "start" and not (journal and journal[0].body == event.body):
            self._begin_generation(run)
        generation = self.generations[self._latest[run]]._replace(environment=self._environment)
        self.generations[self._latest[run]] = generation
        generation.journal[event.number :] = [event]
        if machine.ending is not None and machine.outcome is not None:
            ended = self._latest_round(run)
            if ended.number:
                self._exits_of_rounds[ended] = machine.outcome
        self.fired_timers += event.kind in {"timer", "timeout"}
        for timer in machine.timers:
            if timer.is_timeout and timer.key not in generation.timeouts:
                rank = machine.timers.rank_of(timer).rank
                generation.timeouts[timer.key] = BegunTimeout(timer.position, rank, timer.seconds)

    async def before_step(self, run: str, step: DurableStep) -> None:
        """Delay a step by a random time, and record it in the history and the trace."""
        assert self._world is not None
        delay = self._draw_delay()
        if delay:
            await asyncio.sleep(delay)
        text = step.text if run == RUN else f"run {quoted(run)}: {step.text}"
        self._world.record.note("io", "/run", "/run", text)
        if isinstance(step.operation, StartRun) and step.operation.is_awaited:
            self._parents[step.operation.id or default_id(step.key)] = self._latest_round(run)
        if isinstance(step.operation, EngineStep):
            return  # the engine's own steps are safe to repeat, and are never sent to a worker
        self.steps.append(step)
        self._started[run].append(step)
        reached: list[CheckpointId] = []
        self._world.record.reached_checkpoints[step.key] = reached
        self._calls.setdefault(step.key, StepCalls(run, step.text, [])).attempts.append(reached)
        if self.lost is not None and self._retried is None and _is_attempt_of(self.lost, step):
            self._retried = step
        # Match repeated steps by their description instead of their key, because the report must
        # say whether the key changed.
        earlier = [each for each in self._unanswered.get(run, ()) if each.text == step.text]
        if earlier:
            same = [each for each in earlier if each.key == step.key]
            self._unanswered[run].remove((same or earlier)[0])
            self._repeated.append(
                RepeatedStep(run, step.text, step.operation, has_same_key=bool(same))
            )

    async def perform(
        self, machine: Machine, step: DurableStep, attempt: Callable[[], Awaitable[StepOutcome]]
    ) -> StepOutcome:
        """Run a step. If the trial calls for it, inject a failure before or after its effect."""
        if not machine.is_open(step.position):
            return await attempt()
        if isinstance(step.operation, StartRun) and self._leads_to_cleanup(machine, step):
            self._children_before_cleanup.add(step.operation.id or default_id(step.key))
        if isinstance(step.operation, EngineStep):
            return await attempt()
        generation = self.generations[self._latest[machine.run]]
        failure = await self._outages.before_effect(machine, step, generation)
        if failure is not None:
            return failure
        outcome = await attempt()
        has_returned = outcome.body.startswith('{"$ok"')
        if not has_returned or not machine.is_open(step.position):
            return outcome
        self._note_answer(machine, step)
        return await self._outages.after_effect(machine, step) or outcome

    def _leads_to_cleanup(self, machine: Machine, step: DurableStep) -> bool:
        fiber = machine.fiber_at(step.position)
        if fiber.cleanup:
            return False
        return has_cleanup_around(fiber) or machine.run in self._children_before_cleanup

    def _note_answer(self, machine: Machine, step: DurableStep) -> None:
        """Record that a step inside a `retry` has succeeded.

        If the trial has chosen this step, simulate the loss of the step's answer.
        """
        loss = loss_of(step, machine.fiber_at(step.position))
        if loss is None:
            return
        if len(self.retried_answers) == self._trial.lost:
            self.lost = step
            self._outages.start_losing_answers(machine, step, loss)
        self.retried_answers.append(RetriedAnswer(step.text, self._leads_to_cleanup(machine, step)))

    def should_fail(self, raised: RunRaised) -> bool:
        """Return whether an uncaught exception should fail its run, as it would in `run_free`.

        A `WorkflowRefused` makes the run stuck instead. So does an error in a cleanup, because
        failing the run would skip the rest of that cleanup.
        """
        assert raised.live is not None
        if isinstance(raised.live.error, WorkflowRefused) or raised.held.is_in_cleanup:
            return False
        if self._outages.can_resume(raised):
            return False
        self._raised.setdefault(self._latest_round(raised.id), raised)
        return True

    def should_resume(self, raised: RunRaised) -> bool:
        """Return whether to resume a stuck run.

        We resume a run only if it is stuck because of a fault that we injected. Any other stuck run
        fails the sweep.
        """
        assert self._world is not None
        if not self._outages.can_resume(raised):
            return False
        text = f"the stuck program{run_suffix(raised.id)} is resumed"
        self._world.record.note("io", "/run", "/run", text)
        self._outages.on_resumed(raised)
        return True

    def exits_of_all_rounds(
        self, last_exits: Mapping[str, Exit[Any, Any]]
    ) -> dict[RunRound, Exit[Any, Any]]:
        """Return the outcome of every round, that is, of each successive run of an id.

        The database keeps only the latest outcome per id (*last_exits*), so we add the earlier
        ones.
        """
        stored = {self._latest_round(run): outcome for run, outcome in last_exits.items()}
        return self._exits_of_rounds | stored

    def check_no_success_after_fail(self, exits: Mapping[RunRound, Exit[Any, Any]]) -> None:
        """Raise if a run succeeded despite an uncaught exception in itself or in a descendant.

        In production, that exception would have left the run stuck.
        """
        for origin, raised in self._raised.items():
            ended: RunRound | None = origin
            while ended is not None and not isinstance(exits.get(ended), Succeeded):
                ended = self._parents.get(ended.run)
            if ended is not None:
                assert raised.live is not None
                reason = (
                    f"{raised.reason}; the sweep has answered fail, and {ended.describe()} has "
                    "then succeeded, but production would have stopped here"
                )
                raise RunStuck(raised.id, reason, raised.position) from raised.live.error

    def repeated_operations(self) -> list[object]:
        """Return the operations of the steps that ran both before and after a crash."""
        return [step.operation for step in self._repeated]

    def repetitions(self) -> Iterator[str]:
        """Yield report lines about the steps that ran again after a crash or a lost answer."""
        if self.lost is not None and not self._trial.loses_all:
            yield f"the answer of the step `{self.lost.text}` was lost after its effect"
            if self._retried is None:
                yield "no retry has repeated that step"
            else:
                key = "the same" if self._retried.key == self.lost.key else "a new"
                yield f"its retry was `{self._retried.text}`, with {key} step_key()"
        for step in self._repeated[:_SHOWN_REPETITIONS]:
            key = "the same" if step.has_same_key else "a new"
            what = f"the step `{step.text}`{run_suffix(step.run)}"
            yield f"{what} ran twice, the second time with {key} step_key()"
        if len(self._repeated) > _SHOWN_REPETITIONS:
            yield f"more steps that ran twice: {len(self._repeated) - _SHOWN_REPETITIONS}"
        changed = [calls for calls in self._calls.values() if calls.changed_checkpoints()]
        for calls in changed[:_SHOWN_REPETITIONS]:
            yield (
                f"the keys of the checkpoints {quoted(calls.changed_checkpoints())} differed when "
                f"the step `{calls.text}`{run_suffix(calls.run)} was repeated; give them the same "
                "names and arguments in each attempt"
            )

    def has_steps_after_cancel(self) -> bool:
        """Return whether a run started any step after it was cancelled, such as a refund."""
        cancelled_runs: set[str] = set()
        for generation in self.generations:
            for event in generation.journal:
                if event.kind == "cancel":
                    cancelled_runs.add(generation.run)
                if generation.run in cancelled_runs and Reaction.loads(event.reaction).begun:
                    return True
        return False


def _are_concurrent(one: str, other: str) -> bool:
    """Return whether two journal positions are in different branches of a `gather` or the like."""
    pairs = zip(one.split("."), other.split("."), strict=False)
    first_difference = next((index for index, (a, b) in enumerate(pairs) if a != b), 0)
    # A position is "operation.branch.operation...", so the odd indices are branch numbers.
    return first_difference % 2 == 1


def _is_attempt_of(lost: DurableStep, step: DurableStep) -> bool:
    """Return whether *step* is a retry of *lost*: a later call of that function in its run."""
    if _are_concurrent(lost.position, step.position):
        return False
    # A key is `run/label/position`.
    has_same_run = lost.key.rpartition("/")[0] == step.key.rpartition("/")[0]
    return has_same_run and function_of(lost.operation) == function_of(step.operation)
