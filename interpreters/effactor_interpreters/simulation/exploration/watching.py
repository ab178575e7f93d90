"""Run a schedule again, to note the source lines and effects of its steps, or its real clocks."""

import sys
from contextlib import suppress
from dataclasses import replace
from typing import Any, Final

from effactor.programs._errors import Livelock
from effactor_interpreters.simulation.choices.script import Chooser, ScriptChooser
from effactor_interpreters.simulation.choices.servers import RealServers
from effactor_interpreters.simulation.choices.token import decode
from effactor_interpreters.simulation.errors import EscapedEffect, NonDeterminism
from effactor_interpreters.simulation.exploration.interruption import SearchInterrupted
from effactor_interpreters.simulation.exploration.trials import without_gc
from effactor_interpreters.simulation.reports.facts import RacingWorkflows
from effactor_interpreters.simulation.reports.observed_steps import ObservedRun
from effactor_interpreters.simulation.reports.observer import Focus, StepObserver
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.simulation.scenario.real_clock import ClockCalls
from effactor_interpreters.simulation.scenario.run import Setup, SimulatedRun
from effactor_interpreters.simulation.workflows.steering import Tracking

_LONGEST_FULL_TRACE: Final = 5_000
_TRACED_STEPS_OF_LONG_RUN: Final = 200


def observe(
    program: Any,
    servers: RealServers,
    max_steps: int,
    token: str,
    racers: RacingWorkflows | None = None,
    length: int = 0,
) -> ObservedRun:
    """Replay a token under a `StepObserver`. With *racers*, observe only those workflows.

    A traced step takes eight times as long. So if the failing run has a great *length* in steps,
    and no race needs to be put into words, only the beginning is traced.
    """
    is_fully_traced = length <= _LONGEST_FULL_TRACE or (racers is not None and racers.has_cause)
    traced_steps = sys.maxsize if is_fully_traced else _TRACED_STEPS_OF_LONG_RUN
    recording = decode(token, None)
    conditions = replace(recording.conditions, servers=servers)
    setup = Setup(program, recording.seed, max_steps, conditions)
    chooser: Chooser = ScriptChooser(recording.script, "strict")
    focus = None
    if racers is not None:
        chooser = Tracking(chooser, racers.depth)
        focus = Focus(chooser.tracker, None if racers.has_faults else racers.workflows)
    with guarded(), StepObserver(focus, traced_steps) as observer:
        run = setup.run(chooser, recording.script)
    return ObservedRun(run, observer, run.error, run.recorded.deviations)


def note_clock_calls(failing: SimulatedRun[Any], program: Any, max_steps: int) -> None:
    """Replay *failing*, and add a note to its error if it calls a real clock.

    Call this within `guarded()`.
    """
    error = failing.error
    assert error is not None
    # The audit that has found a `NonDeterminism` looks for a real clock itself.
    is_explained = isinstance(error, NonDeterminism | EscapedEffect)
    if is_explained or isinstance(error, Livelock) or failing.steps > _LONGEST_FULL_TRACE:
        return
    recording = decode(failing.token, None)
    conditions = replace(recording.conditions, servers=failing.servers)
    setup = Setup(program, recording.seed, max_steps, conditions)
    calls = ClockCalls()
    # An error here, for example from a real server, must not hide the failure that we found.
    with suppress(SearchInterrupted, Exception), without_gc(), calls.watching():
        setup.run(ScriptChooser(recording.script, "strict"), recording.script)
    calls.add_note_to(error)
