"""`replay`: run a scenario again from its token, even if the program has changed.

A guided replay makes one run, and applies each deviation and fault wherever its recorded events
occur again. It does not guess: `SimulatedRun.misaligned` counts the deviations and faults that
could not be applied.

Rejected: searching for the most similar positions. A new exploration finds the failure too.
"""

from collections.abc import Callable, Coroutine, Sequence
from dataclasses import replace
from typing import Any, Literal, overload

from effactor._internal.arguments import check_choice
from effactor.programs._errors import Livelock
from effactor.programs._names import format_value
from effactor.programs._program import Program
from effactor_interpreters.current_test import report_warnings
from effactor_interpreters.simulation.choices.script import (
    ScriptChooser,
)
from effactor_interpreters.simulation.choices.servers import RealServers, real_servers
from effactor_interpreters.simulation.choices.token import Recording, decode
from effactor_interpreters.simulation.errors import NonDeterminism
from effactor_interpreters.simulation.exploration.audit import difference
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.simulation.scenario.arguments import (
    as_test,
    check_count,
    scenario_name,
)
from effactor_interpreters.simulation.scenario.real_clock import ClockCalls
from effactor_interpreters.simulation.scenario.run import (
    MAX_STEPS,
    Scenario,
    Setup,
    SimulatedRun,
    escape_to_real_clock,
    warn_unless_read,
)
from effactor_interpreters.simulation.scenario.simulation import Simulation


@overload
def replay[A](
    scenario: Program[A, Any] | Callable[[Simulation], Coroutine[Any, Any, A]],
    token: str,
    *,
    mode: Literal["strict", "guided"] = "strict",
    max_steps: int = MAX_STEPS,
    servers: Sequence[str] = (),
    reset: Callable[[], object] | None = None,
) -> SimulatedRun[A]: ...
@overload
def replay[A](
    scenario: Callable[[], Coroutine[Any, Any, A]],
    token: str,
    *,
    mode: Literal["strict", "guided"] = "strict",
    max_steps: int = MAX_STEPS,
    servers: Sequence[str] = (),
    reset: Callable[[], object] | None = None,
) -> SimulatedRun[A]: ...
@overload
def replay[A](
    scenario: Callable[[Simulation], A],
    token: str,
    *,
    mode: Literal["strict", "guided"] = "strict",
    max_steps: int = MAX_STEPS,
    servers: Sequence[str] = (),
    reset: Callable[[], object] | None = None,
) -> SimulatedRun[A]: ...
@overload
def replay[A](
    scenario: Callable[[], A],
    token: str,
    *,
    mode: Literal["strict", "guided"] = "strict",
    max_steps: int = MAX_STEPS,
    servers: Sequence[str] = (),
    reset: Callable[[], object] | None = None,
) -> SimulatedRun[A]: ...
def replay(
    scenario: Program[Any, Any] | Scenario,
    token: str,
    *,
    mode: Literal["strict", "guided"] = "strict",
    max_steps: int = MAX_STEPS,
    servers: Sequence[str] = (),
    reset: Callable[[], object] | None = None,
) -> SimulatedRun[Any]:
    """Run a program or scenario again from a token.

    Faults are replayed too.

    Args:
        scenario: The program or scenario of the token.
        token: `SimulatedRun.token` or `SimulationFailure.token`.
        mode: `"strict"` needs the same events as in the recorded run, up to the last deviation or
            fault of the token. `"guided"` is for code that has changed: it finds the same events
            where they are now, and uses the default order for the rest. `SimulatedRun.misaligned`
            counts the deviations and faults whose events were not found.
        max_steps: As in `explore`. If the recorded run has reached its limit, pass the same number.
        servers: URLs of real Postgres and Redis servers that the scenario may reach, as for
            `explore`. A token does not hold them.
        reset: A function that is called before each run, outside of the simulation. With it, a
            first run only warms up, as in `explore`.

    Returns:
        The run. `SimulatedRun.error` is the exception of the scenario. If the code has changed and
        a strict replay is impossible, it is a `NonDeterminism` with the first difference. As in
        `explore`, a scenario function that returns False fails.

    Raises:
        BadToken: If the token cannot be read, or a strict replay gets the token of another
            scenario.
        ValueError: If *mode* is unknown, or *max_steps* is below 1.
        ConnectionError: If one of *servers* cannot be used.
    """
    scenario = as_test("replay", scenario)
    check_count("replay", "max_steps", max_steps)
    check_choice("replay", "mode", mode, ("strict", "guided"))
    real = real_servers("replay", servers, reset)
    run = replay_checked(scenario, token, mode, max_steps, real, is_warm=False)
    report_warnings(run.recorded.warnings, run.recorded.refuted_warnings)
    return warn_unless_read("replay", run)


def replay_checked(
    scenario: Program[Any, Any] | Callable[[Simulation], Any],
    token: str,
    mode: Literal["strict", "guided"],
    max_steps: int,
    servers: RealServers,
    *,
    is_warm: bool,
    is_command_line: bool = False,
) -> SimulatedRun[Any]:
    """Like `replay`, but with arguments that are already validated.

    Set *is_warm* to skip the warm-up run if the scenario has already run in this process. With
    *is_command_line*, errors name the options of `effactor replay` instead of arguments.
    """
    # Only a strict replay checks the scenario's name, so that a guided replay works after a rename.
    name = scenario_name(scenario) if mode == "strict" else None
    recording = decode(token, name, is_command_line=is_command_line)
    script = recording.script
    # A token holds no servers, because their URLs may have passwords.
    conditions = replace(recording.conditions, servers=servers)
    setup = Setup(scenario, recording.seed, max_steps, conditions)
    again = setup.repeat
    with guarded():
        if not is_warm:
            setup.warm_up()
        # Even in guided mode, try a strict replay first. If the code is unchanged, that gives
        # exactly the recorded run.
        clock_calls = ClockCalls()
        with clock_calls.watching():
            run = again(ScriptChooser(script, "strict"))
        if run.error is None and (escape := escape_to_real_clock(run, clock_calls)):
            run.error = escape
            return run
        mismatch = _mismatch(run, recording, is_command_line=is_command_line)
        if mismatch is None:
            return run
        if mode == "guided":
            return again(ScriptChooser(script, "guided"))
        # The program may be nondeterministic rather than changed. Run it again to find out.
        flaw = difference(run, lambda: again(ScriptChooser(script, "strict")))
    # The replay did not match the token, so report that as the run's error. If the scenario also
    # raised an exception, keep it as `__cause__`, unless it is a `NonDeterminism` that would only
    # repeat our message.
    cause = run.error
    run.error = flaw or mismatch
    run.error.__cause__ = None if isinstance(cause, NonDeterminism) else cause
    return run


def _mismatch(
    run: SimulatedRun[Any], recording: Recording, *, is_command_line: bool
) -> NonDeterminism | None:
    """Return an error that says how a strict replay differs from its token, or None."""
    error = run.error
    if isinstance(error, Livelock):
        # Don't report a livelock as a mismatch. The replay may simply have a lower `max_steps` than
        # the recorded run.
        return None
    option = "--guided" if is_command_line else 'mode="guided" (effactor replay --guided)'
    likely = (
        "the program has changed since the token was created, or it behaves differently in each "
        f"process, as with the order of a set of strings (PYTHONHASHSEED); replay with {option}, "
        "which looks for the same events in changed code"
    )
    # In this case the replay stopped early, at the first choice where the possible events differed
    # from the recorded events.
    if isinstance(error, NonDeterminism) and run.misaligned:
        return NonDeterminism(error.expected, error.found, likely=likely)
    # Either the run ended before it used all recorded choices, or the scenario swallowed the
    # chooser's `NonDeterminism`.
    if run.misaligned:
        end = "no failure" if error is None else format_value(error)
        expected = f"{run.misaligned} more deviations or faults"
        return NonDeterminism(expected, f"the end of the run, and {end}", likely=likely)
    # The replay made all the recorded choices. Check that the events between those choices were the
    # same too.
    if run.recorded.program != recording.program:
        expected = "the same events as in the recorded run, up to its last deviation or fault"
        return NonDeterminism(expected, "different events before it", likely=likely)
    return None
