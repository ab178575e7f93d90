"""`replay`: run a scenario again from its token."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, Final, Literal, overload

from typing_extensions import TypeVar

from effactor._quoting import quoted
from effactor.errors import Livelock, NonDeterminism
from effactor.traces._wording import shown
from effactor_interpreters.simulation.choices.conditions import Conditions
from effactor_interpreters.simulation.choices.token import decode
from effactor_interpreters.simulation.exploration.audit import difference
from effactor_interpreters.simulation.exploration.realign import MOST, align
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.simulation.scenario.arguments import (
    as_scenario,
    check_count,
    scenario_name,
)
from effactor_interpreters.simulation.scenario.run import MAX_STEPS, repeat

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

    from effactor.programs._program import Program
    from effactor_interpreters.simulation.choices.token import Recording
    from effactor_interpreters.simulation.scenario.run import Run, Scenario
    from effactor_interpreters.simulation.scenario.simulation import Simulation

A = TypeVar("A")

CHANGED: Final = (
    "the program has changed since the token was created, or it behaves differently in each "
    'process, as with the order of a set of strings (PYTHONHASHSEED); replay with mode="guided" '
    "(effactor replay --guided), which finds the same events in changed code"
)


@overload
def replay(
    scenario: Program[A, Any],
    token: str,
    *,
    mode: Literal["strict", "guided"] = "strict",
    max_steps: int = MAX_STEPS,
) -> Run[A]: ...
@overload
def replay(
    scenario: Callable[[Simulation], Coroutine[Any, Any, A]],
    token: str,
    *,
    mode: Literal["strict", "guided"] = "strict",
    max_steps: int = MAX_STEPS,
) -> Run[A]: ...
@overload
def replay(
    scenario: Callable[[], Coroutine[Any, Any, A]],
    token: str,
    *,
    mode: Literal["strict", "guided"] = "strict",
    max_steps: int = MAX_STEPS,
) -> Run[A]: ...
@overload
def replay(
    scenario: Callable[[Simulation], A],
    token: str,
    *,
    mode: Literal["strict", "guided"] = "strict",
    max_steps: int = MAX_STEPS,
) -> Run[A]: ...
def replay(
    scenario: Program[Any, Any] | Scenario,
    token: str,
    *,
    mode: Literal["strict", "guided"] = "strict",
    max_steps: int = MAX_STEPS,
) -> Run[Any]:
    """Run a program or scenario again from a token.

    Faults are replayed too.

    Args:
        scenario: The program or scenario of the token.
        token: `Run.token` or `Failure.token`.
        mode: `"strict"` needs the same events as in the recorded run, up to the last deviation or
            fault of the token. `"guided"` is for code that has changed: it finds the same events
            where they are now, and uses the default order for the rest. To reproduce a failure, it
            tries up to 100 runs. `Run.misaligned` counts the events that were not found.
        max_steps: Number of steps after which the run counts as a livelock.

    Returns:
        The run. `Run.error` is the exception of the scenario. If the code has changed and a strict
        replay is impossible, it is a `NonDeterminism` with the first difference.

    Raises:
        BadToken: If the token cannot be read, or a strict replay gets the token of another
            scenario.
        ValueError: If *mode* is unknown, or *max_steps* is below 1.
    """
    scenario = as_scenario("replay", scenario)
    check_count("replay", "max_steps", max_steps)
    if mode not in {"strict", "guided"}:
        raise ValueError(f'replay: mode must be "strict" or "guided", got {quoted(mode)}')
    recording = decode(token, scenario_name(scenario) if mode == "strict" else None)
    again = partial(
        repeat,
        scenario,
        seed=recording.seed,
        time=recording.time,
        max_steps=max_steps,
        conditions=Conditions(recording.delivery, jitter=recording.jitter),
    )
    with guarded():
        run = again(recording.script, "strict")
        misfit = _misfit(run, recording)
        if mode == "strict":
            if misfit is not None:
                # A program that has not changed may still do something else each time.
                flaw = difference(run, lambda: again(recording.script, "strict"))
                cause, run.error = run.error, flaw or misfit
                run.error.__cause__ = None if isinstance(cause, NonDeterminism) else cause
        elif misfit is not None or (recording.failed and run.error is None):
            script = recording.script
            if len(script.deviations) + len(script.faults) > MOST:
                aligned = again(script, "guided")
            else:
                aligned = align(
                    script,
                    lambda chooser: again(chooser.script, "places", chooser=chooser),
                    failed=recording.failed,
                )
            if misfit is not None or aligned.error is not None:
                run = aligned
    return run


def _misfit(run: Run[Any], recording: Recording) -> NonDeterminism | None:
    """Say in what a strict replay differs from its token; None if in nothing."""
    error = run.error
    if isinstance(error, Livelock):
        return None  # it may have been given fewer steps
    if isinstance(error, NonDeterminism) and run.misaligned:
        return NonDeterminism(error.expected, error.found, likely=CHANGED)
    if run.misaligned:
        end = "no failure" if error is None else shown(error)
        expected = f"{run.misaligned} more deviations or faults"
        return NonDeterminism(expected, f"the end of the run, and {end}", likely=CHANGED)
    if run.recorded.program != recording.program:
        expected = "the same events as in the recorded run, up to its last deviation or fault"
        return NonDeterminism(expected, "different events before it", likely=CHANGED)
    return None
