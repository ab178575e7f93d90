"""`Durable.check`: replay the unfinished runs with the current code, without running any step.

`step_checking` adds what repeated steps read, and `actor_checking` the values of persistent actors.
With `ids=`, we replay only those runs, and `ended_checking` takes the ones that have ended.
"""

import asyncio
import math
from collections.abc import Callable, Collection, Generator, Iterable
from contextlib import suppress
from itertools import chain, repeat
from typing import TYPE_CHECKING, Final, final, override

from effactor._internal.context_managers import contextmanager
from effactor._internal.quoting import quoted
from effactor.programs._errors import RunStuck
from effactor.topics._errors import Undecodable
from effactor_interpreters.durable.actor_checking import CheckedActors, check_actors
from effactor_interpreters.durable.ended_checking import difference_of_ended_run
from effactor_interpreters.durable.engine import (
    Engine,
    PendingRound,
    RunSnapshot,
    StoredTimers,
    check_open_steps,
    replay_cooperatively,
)
from effactor_interpreters.durable.machine.held_exceptions import CodeMismatch, RunRaised
from effactor_interpreters.durable.machine.plain_answers import PlainAnswerInCheck
from effactor_interpreters.durable.machine.python_cleanup import RefusedBlock, cleanup_steps_from
from effactor_interpreters.durable.machine.state_machine import Machine
from effactor_interpreters.durable.machine.timers import RunTimer
from effactor_interpreters.durable.performing.run_steps import StartRun
from effactor_interpreters.durable.records.events import EXIT_SIGNAL, Reaction
from effactor_interpreters.durable.records.formats import (
    RunTooNew,
    needs_later_release,
)
from effactor_interpreters.durable.step_checking import StepChecker, repeated_steps

if TYPE_CHECKING:
    from effactor_interpreters.durable.machine.environment import Environment
    from effactor_interpreters.storage.store import Store


@final
class CheckedRuns(dict[str, RunStuck]):
    """The error of each run that the code does not fit, by run id.

    That includes a run that is past a timeout which the code has shortened or added. With `ids=`,
    it includes a run that has ended, and whose replay takes other steps or has another outcome.
    A do-block that every new run would refuse has an entry too, whose key is its file and line. So
    has each reason for which states, timers or outbox entries of persistent actors cannot be read.

    Attributes:
        raised: A separate dict with the errors of the runs that stay stuck at an exception. They
            need not block a deployment, because the deployment may contain the fix.
    """

    def __init__(self) -> None:
        super().__init__()
        self.raised: dict[str, RunStuck] = {}
        self._actors = CheckedActors()
        # Such a handler may have acted, and would do so for each further run.
        self._has_met_plain_answer = False


class _UnreadableValues(RunStuck):
    """Reports stored values of persistent actors. Here, `id` is the first actor that has one."""

    @override
    def __str__(self) -> str:
        return self.reason


class _UncheckedRun(RunStuck):
    """Reports a run that we could not check, because only a later release can read it.

    Although this is a `RunStuck`, the run might not be stuck.
    """

    @override
    def __str__(self) -> str:
        return f"the run {quoted(self.id)} cannot be checked: {self.reason}"


class _OverdueRun(RunStuck):
    """Reports a run that fits the code, but is past a timeout which that code has shortened.

    Although this is a `RunStuck`, the run would not be stuck.
    """

    @override
    def __str__(self) -> str:
        return f"the run {quoted(self.id)} would time out at once: {self.reason}"


async def check_runs(
    engine: Engine,
    environment: Environment,
    store: Store | None,
    *,
    checks_steps: bool,
    on_progress: Callable[[], None] = lambda: None,
) -> CheckedRuns:
    """Return the error of each unfinished run that would be stuck or time out, by run id.

    Args:
        engine: Stores the runs.
        environment: The programs with which we replay the runs.
        store: Has the persistent actors, whose stored values we decode.
        checks_steps: Whether to also check that each unfinished step could be performed. Pass True
            only if *environment* knows all actor classes and effect handlers.
        on_progress: Is called for each run and each of those values.
    """
    errors = CheckedRuns()
    steps = StepChecker(engine, store, environment.programs.values)
    for step in cleanup_steps_from(environment.programs.workflow_code()):
        errors[f"{step.file}:{step.line}"] = RefusedBlock(step.block, step.refusal)
    for run in await engine.unfinished_ids():
        on_progress()
        # A `LookupError` means that the run ended and was pruned after we listed it.
        with suppress(LookupError), _reporting(run, errors, environment):
            snapshot = await engine.snapshot(run)
            if snapshot is not None:
                await _check_run(run, snapshot, environment, steps, checks_steps=checks_steps)
        if errors._has_met_plain_answer:
            break
    for pending in await engine.pending_rounds():
        try:
            _check_round(pending, environment)
        except (Undecodable, ValueError) as error:
            reason = (
                f"its next round cannot run: {error}; keep the old workflow or class until the "
                "waiting signals are read"
            )
            errors.setdefault(pending.run, RunStuck(pending.run, reason))
            errors.raised.pop(pending.run, None)
    if store is not None:
        errors._actors = await check_actors(store.database, environment, steps.senders, on_progress)
        for run, reason in errors._actors.stuck_runs.items():
            errors.setdefault(run, RunStuck(run, reason))
            errors.raised.pop(run, None)
        for number, problem in enumerate(errors._actors.blocking_problems(), 1):
            key = f"{problem.noun} of {problem.kind} ({number})"
            errors[key] = _UnreadableValues(problem.first_actor, problem.describe())
    return errors


async def check_chosen_runs(
    engine: Engine,
    environment: Environment,
    store: Store | None,
    runs: Iterable[str],
    *,
    checks_steps: bool,
    may_be_pruned: Collection[str] = (),
    on_progress: Callable[[], None] = lambda: None,
) -> CheckedRuns:
    """Like `check_runs`, but replay only *runs*, also if they have ended, and check nothing else.

    An unknown id raises `LookupError`, unless it is in *may_be_pruned*. *on_progress* is called
    after each run that we have found.
    """
    errors = CheckedRuns()
    steps = StepChecker(engine, store, environment.programs.values)

    async def check_one(run: str) -> None:
        # The loop repeats if the run ends between the two reads.
        while (journal := await engine.ended_journal(run)) is None:
            snapshot = await engine.snapshot(run)
            if snapshot is not None:
                await _check_run(run, snapshot, environment, steps, checks_steps=checks_steps)
                return
        difference = await difference_of_ended_run(run, journal, environment)
        if difference is not None:
            errors[run] = difference

    for run in runs:
        try:
            with _reporting(run, errors, environment):
                await check_one(run)
        except LookupError:
            if run not in may_be_pruned:
                raise
            continue
        on_progress()
        if errors._has_met_plain_answer:
            break
    return errors


@contextmanager
def _reporting(run: str, errors: CheckedRuns, environment: Environment) -> Generator[None]:
    """Add the problem that the check of *run* raises to *errors*."""
    try:
        yield
    except RunRaised as raised:
        errors.raised[run] = raised.for_caller(environment.programs.values)
    except CodeMismatch as mismatch:
        errors[run] = mismatch.for_caller()
    except PlainAnswerInCheck as error:
        errors[run] = RunStuck(run, error.reason)
        errors._has_met_plain_answer = True
    except RunStuck as error:
        errors[run] = error
    except RunTooNew as error:
        errors[run] = _UncheckedRun(run, f"it {needs_later_release(error.format)}")


def _check_round(pending: PendingRound, environment: Environment) -> None:
    if pending.call is not None:
        environment.programs.decode(pending.call.name, pending.call.body)
    for body in pending.signals:
        environment.programs.values.loads(body)


async def _check_run(
    run: str,
    snapshot: RunSnapshot,
    environment: Environment,
    steps: StepChecker,
    *,
    checks_steps: bool,
) -> None:
    """Raise `RunStuck` if the current code could not continue the run, or would time it out.

    We replay the journal and decode all else that the run will read. With *checks_steps*, we also
    check that each unfinished step could be performed.
    """
    machine = Machine(run, environment, snapshot.journal, is_silent=True, is_check=True)
    machine._requests.latest_attempts = {}
    raised = None
    try:
        try:
            await replay_cooperatively(machine.replay(), asyncio.Lock())
        except RunRaised as error:
            raised = error  # once it is repaired, the run reads the same values as any other
        _decode_unread(machine, snapshot)
        held_position = "" if raised is None else raised.held.position
        for repeated in repeated_steps(machine, snapshot.journal, held_position):
            await steps.check(run, snapshot, repeated)
        if raised is not None:
            raise raised
        if checks_steps:
            check_open_steps(machine, environment.performer)
        now = environment.system.world.now().timestamp()
        timer = shortened_timeout(machine, snapshot, now)
        if timer is not None:
            kind = "timeout" if timer.is_timeout else "sleep"
            raise _OverdueRun(
                run,
                f"this code gives it a {kind} of {timer.seconds:g} s, and it has waited longer; "
                "to let it keep its deadline, put the change behind free_patched",
            )
    finally:
        machine.close()


def _decode_unread(machine: Machine, snapshot: RunSnapshot) -> None:
    """Raise `RunStuck` unless we can read each signal and outcome that the program has not got."""
    bodies = [event.body for event in machine.unread_signals()]
    bodies += [message.body for message in machine.inboxes.unread()]
    if any(isinstance(step.operation, StartRun) for step in machine.open_steps()):
        # A child can end before the step that has started it.
        unread = machine._requests.unread_signals()
        bodies += [event.body for event in unread if event.key.startswith(EXIT_SIGNAL)]
    not_replayed = snapshot.journal[machine.next_number :]
    bodies += [event.body for event in not_replayed if event.kind in {"signal", "step"}]
    bodies += [signal.body for signal in snapshot.signals]
    for body in bodies:
        try:
            machine.values.loads(body)
        except Undecodable as error:
            reason = f"it has a signal that it has not received yet: {error}"
            raise RunStuck(machine.run, reason) from None


# ------------------------------------------------------------ shortened timeouts
#
# Find the timeout that new code would fire as soon as it continues a run, for `check`.
#
# An open timer has the length that the current code gives it, counted from its original start: see
# `machine.timers`. So a deploy can put a waiting run past its deadline. The run fits the new code,
# and still loses the signal that would have been in time.
#
# We report a timer only if the deploy is the cause. A timer that the old code has let become
# overdue too, as during a downtime, must not block the deploy that brings the workers back.

_ROUNDING: Final = 0.001  # seconds by which two due times may differ, and still count as the same


def shortened_timeout(machine: Machine, snapshot: RunSnapshot, now: float) -> RunTimer | None:
    """Return a timeout that is overdue only because of the new code, or None.

    A sleep counts as a timeout if its end cancels a step or a wait, as in a `race`.

    *machine* has replayed *snapshot*. We feed it further events, so it must be discarded.
    """
    # The clock of a run that no worker has begun starts later.
    if snapshot.timers is None or not snapshot.journal[0].is_settled:
        return None
    try:
        for timer in _newly_overdue(machine, snapshot.timers, now):
            # A signal wins against a timeout if it was stored before the timeout was due.
            for signal in snapshot.signals:
                if signal.at <= timer.due and machine.is_awaited(signal.name):
                    machine.signal(signal.name, signal.body, now, "")
            if not machine.timers.is_open(timer):
                continue
            if timer.is_timeout or _cancels_a_wait(machine, timer, now):
                return timer
    except PlainAnswerInCheck:
        raise
    except RunStuck:
        pass  # the new code is stuck after an event that we have fed, which `check` does not cover
    return None


def _newly_overdue(machine: Machine, stored: StoredTimers, now: float) -> list[RunTimer]:
    """Return the overdue timers for which the old code had no timer that was due as early."""
    # We know nothing about the timers that are missing from an incomplete list. So we assume the
    # earliest possible time for them, which reports a run only if it has certainly changed.
    known = stored.due_times
    if not stored.is_complete and not machine.rules.stores_due_times:
        known = [] if stored.wake is None else [stored.wake]
    latest = math.inf if stored.is_complete else max(known, default=math.inf)
    old_due_times = chain(known, repeat(latest))
    old_due = next(old_due_times)
    timers: list[RunTimer] = []
    for timer in machine.timers.due_by(now):
        if old_due <= timer.due + _ROUNDING:
            old_due = next(old_due_times)
        elif not timer.is_outdated and not timer.waits_for_losers():
            timers.append(timer)
    return timers


def _cancels_a_wait(machine: Machine, sleep: RunTimer, now: float) -> bool:
    machine.fire(sleep, now)
    return bool(Reaction.loads(machine.take_events()[-1].reaction).cancelled)
