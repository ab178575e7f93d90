"""Say in plain words what has happened in a trial that has failed."""

from __future__ import annotations

from typing import TYPE_CHECKING

from effactor._quoting import quoted
from effactor.errors import RunStuck
from effactor_interpreters.testing.crash_sweep.trials import BEFORE, RunMoment

if TYPE_CHECKING:
    from collections.abc import Iterator

    from effactor_interpreters.testing.crash_sweep.execution import Execution
    from effactor_interpreters.testing.crash_sweep.subject import Subject


def story_of(execution: Execution, subject: Subject) -> Iterator[str]:
    """Tell what the sweep has done to the run, what the run has done, and the ways out."""
    trial = execution.trial
    if trial.late is not None:
        name = quoted(subject.signals[trial.late.number].name)
        if execution.sender.came_late:
            yield f"the signal {name} came late: {execution.sender.came_late}"
        else:
            yield f"the signal {name} never came"
    if execution.cancelled_at:
        yield f"the run was cancelled {execution.cancelled_at}"
    if execution.crashed_at:
        yield from _crash(execution, subject)
    elif trial.late is None and trial.cancel is None:
        yield "it fails without a crash"
    for step in execution.history.repeated:
        key = "the same" if step.has_same_key else "a new"
        yield f"the step `{step.text}` ran twice, the second time with {key} step_key()"
    for wait in execution.waits:
        yield f"the run waits for {wait}"
    if execution.outcome is not None and not execution.crashed_at:
        yield f"the run ended with {quoted(execution.outcome)}"
    if execution.cancelled_at:
        yield "undo its steps with on_interrupt, or pass cancel=False if nobody cancels this run"
    elif trial.late is not None:
        yield "if your signals are never late, pass late_signals=False"


def _crash(execution: Execution, subject: Subject) -> Iterator[str]:
    trial = execution.trial
    yield f"the process died {execution.crashed_at}, and was down for {trial.downtime:,} s"
    if subject.upgrade is not None:
        yield "the next process had the code of upgrade="
        if isinstance(execution.error, RunStuck):
            yield "a run that has come this far at the deployment would be stuck"
    elif trial.crash == RunMoment(1, BEFORE):  # nothing had happened, so it is like the first run
        yield "if the check sees the effects of an earlier run, reset them with setup="
