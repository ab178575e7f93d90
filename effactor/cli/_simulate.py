"""`effactor simulate` and `effactor replay`: run a scenario under many schedules, or replay one."""

import json
import re
import time
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

import effactor.cli._console as console
from effactor._internal.quoting import text_for_report
from effactor.cli._console import FAILURE, INTERRUPTED, SUCCESS, WrongInput, json_option, progress
from effactor.cli._targets import load, load_scenario

if TYPE_CHECKING:
    from effactor_interpreters.simulation.exploration.explore import SearchRequest, Verdict
    from effactor_interpreters.simulation.scenario.run import SimulatedRun

# To import these from the simulator would load all of it for `--help`. A test compares them.
_STRATEGIES = ("portfolio", "random", "pos", "deviations", "exhaustive")
_TASK_ORDERS = ("any", "asyncio")
_DELIVERIES = ("local", "network")
_MAX_DELAY = 1.0
_MAX_STEPS = 10_000

_COUNT = click.IntRange(min=1)
_SECONDS = click.FloatRange(min=0, min_open=True)
_SCENARIO = click.argument("target", metavar="MODULE:SCENARIO")
_SERVER = click.option(
    "--server",
    "servers",
    multiple=True,
    metavar="URL",
    help="A real Postgres or Redis that the scenario may use. It can be given several times.",
)
_RESET = click.option(
    "--reset", metavar="MODULE:NAME", help="A function that empties the databases before each run."
)


@click.command
@_SCENARIO
@click.option("--schedules", type=_COUNT, default=2000, help="Maximum number of schedules.")
@click.option("--seed", type=click.IntRange(min=0), default=0, help="Seed of the schedules.")
@click.option(
    "--strategy",
    default="portfolio",
    metavar="NAME",
    help=f"How to choose the schedules: {', '.join(_STRATEGIES)}; "
    "or 'deviations(2)' for at most 2.",
)
@click.option(
    "--order",
    type=click.Choice(_TASK_ORDERS),
    default="any",
    help="Order in which ready tasks run: any order, or exactly asyncio's order.",
)
@click.option(
    "--max-delay",
    default=_MAX_DELAY,
    metavar="SECONDS",
    help="Maximum total delay of sleeps, packets and messages in one run; inf is allowed.",
)
@click.option(
    "--delivery",
    type=click.Choice(_DELIVERIES),
    default="local",
    help="Order of messages: as in one process, or kept only for each sender.",
)
@click.option(
    "--latency",
    type=(float, float),
    metavar="LOW HIGH",
    help="Least and most seconds that a packet takes between two nodes.",
)
@click.option("--faults", metavar="MODULE:NAME", help="A Faults object with the faults to inject.")
@_SERVER
@_RESET
@click.option(
    "--max-steps",
    type=_COUNT,
    default=_MAX_STEPS,
    help="How many events of a run to explore. A run twice as long is a livelock.",
)
@click.option("--time-limit", type=_SECONDS, metavar="SECONDS", help="Time limit for the search.")
@click.option(
    "--processes",
    type=_COUNT,
    default=1,
    help="How many processes share the schedules. The runs must share no file or server.",
)
@click.option(
    "--html",
    type=click.Path(dir_okay=False, writable=True, path_type=Path),
    metavar="FILE",
    help="Also write a failure to this HTML file, next to a run that passes.",
)
@click.option("--redact", metavar="REGEX", help="Text to remove from the HTML file.")
@json_option
def simulate(
    target: str,
    html: Path | None,
    faults: str | None,
    redact: str | None,
    *,
    as_json: bool,
    **options: Any,
) -> int:
    """Run a scenario under many schedules, on virtual time, until one fails.

    A scenario is a function, def scenario(sim). It spawns actors, runs programs and checks the
    result. A failure is reduced to a small example, and explained. Its token replays it.

    \b
    effactor simulate shop:never_oversold
    effactor simulate shop:oversells --schedules 10000 --seed 7 --strategy random
    effactor simulate shop:never_oversold --faults shop:CRASHES
    effactor simulate shop:never_oversold --processes 4
    effactor simulate shop:never_oversold --schedules 1000000 --time-limit 600

    Exit status 1 means that a schedule failed.
    """  # noqa: D301 - \b is click's mark for lines to keep
    from effactor_interpreters.simulation.exploration.explore import run_search

    scenario = load_scenario(target)
    schedules = options["schedules"]
    options["faults"] = load(faults) if faults else None
    reset = options["reset"]
    options["reset"] = load(reset) if reset else None
    if html is not None and not html.parent.is_dir():
        raise WrongInput(f"--html: there is no folder {str(html.parent)!r}")
    try:
        secrets = re.compile(redact) if redact else None
    except re.error as error:
        raise WrongInput(f"--redact: {redact!r} is not a regular expression: {error}") from None
    request = _request_of(scenario, options)
    began = time.perf_counter()
    runs_so_far = 0
    with progress(f"{target}: schedules", schedules) as show_progress:

        def on_progress(runs: int, _steps: int) -> None:
            nonlocal runs_so_far
            runs_so_far = runs
            show_progress(runs)

        try:
            verdict = run_search(request, on_progress)
        except (TypeError, ValueError, ConnectionError) as error:
            # These errors mean that an option is invalid. The scenario's own exceptions are
            # reported in the verdict, not raised.
            raise WrongInput(f"simulate: {error}") from None
        except ChildProcessError as error:
            console.error(f"effactor: {error}")
            return FAILURE
        except KeyboardInterrupt:
            console.error(f"effactor: interrupted after {runs_so_far:,} of {schedules:,} schedules")
            return INTERRUPTED
    seconds = time.perf_counter() - began
    console.check_extras(None if verdict.failure is None else verdict.failure.error)
    if as_json:
        console.text(json.dumps(_as_json(target, verdict, seconds), indent=2))
    elif verdict.failure is None:
        console.search_report(_success_report(target, verdict, seconds), "green")
    else:
        replay_command = f"effactor replay {target} {verdict.failure.token}"
        # Leave out the servers' URLs, because they may contain passwords.
        replay_command += " --server ..." * len(options["servers"])
        if reset:
            replay_command += f" --reset {reset}"
        console.search_report(f"{verdict.failure.explain()}\n           {replay_command}", "red")
    if html is not None and verdict.failure is not None:
        try:
            verdict.failure.html(html, redact=secrets)
        except OSError as error:
            console.error(f"effactor: cannot write to {html}: {error.strerror}")
    return SUCCESS if verdict.ok else FAILURE


def _request_of(scenario: Any, options: dict[str, Any]) -> SearchRequest:
    from effactor_interpreters.simulation.choices.conditions import Conditions, checked_latency
    from effactor_interpreters.simulation.choices.servers import real_servers
    from effactor_interpreters.simulation.exploration.explore import checked_request

    try:
        conditions = Conditions(
            delivery=options["delivery"],
            faults=options["faults"],
            order=options["order"],
            max_delay=options["max_delay"],
            servers=real_servers("simulate", options["servers"], options["reset"]),
            latency=checked_latency("simulate", options["latency"]),
        )
        return checked_request(
            "simulate",
            scenario,
            conditions,
            schedules=options["schedules"],
            seed=options["seed"],
            strategy=options["strategy"],
            max_steps=options["max_steps"],
            time_limit=options["time_limit"],
            processes=options["processes"],
        )
    except (TypeError, ValueError) as error:
        raise WrongInput(str(error)) from None


def _success_report(target: str, verdict: Verdict, seconds: float) -> str:
    from effactor_interpreters.simulation.choices.conditions import times

    lines = [
        *map(str.strip, str(verdict).splitlines()),
        f"{verdict.steps:,} steps in {seconds:.2f} s: {verdict.runs / seconds:,.0f} runs/s",
        *(f"happened {times(count)}: {name}" for name, count in verdict.hits.items()),
    ]
    runs = "1 run" if verdict.runs == 1 else f"{verdict.runs:,} runs"
    return f"{target}: no failure in {runs}\n\n  " + "\n  ".join(lines)


def _as_json(target: str, verdict: Verdict, seconds: float) -> dict[str, object]:
    document: dict[str, object] = {
        "target": target,
        "ok": verdict.ok,
        "distinct": verdict.distinct,
        "exhausted": verdict.exhausted,
        "bound": verdict.bound,
        "steps": verdict.steps,
        "strategy": verdict.strategy,
        "seed": verdict.seed,
        "hits": verdict.hits,
        "left_out": verdict.left_out,
        "warnings": verdict.warnings,
        "schedules": verdict.runs,
        "seconds": round(seconds, 3),
        "conditions": verdict.conditions.in_words(verdict.injected),
        "out_of_reach": verdict.out_of_reach,
        "faults": verdict.injected,
        "failure": None,
    }
    failure = verdict.failure
    if failure is not None:
        document["failure"] = {
            "type": type(failure.error).__name__,
            "message": text_for_report(failure.error),
            "token": failure.token,
            "schedule": failure._details.schedule,
            "deviations": list(failure.deviations),
            "trace": json.loads(failure.trace.to_json()),
        }
    return document


@click.command
@_SCENARIO
@click.argument("token")
@click.option(
    "--guided", is_flag=True, help="Look for the same events although the code has changed."
)
@click.option("--trace", "whole_trace", is_flag=True, help="Print the complete trace.")
@_SERVER
@_RESET
def replay(
    target: str,
    token: str,
    servers: tuple[str, ...],
    reset: str | None,
    *,
    guided: bool,
    whole_trace: bool,
) -> int:
    """Replay a failure from its token.

    \b
    effactor replay shop:oversells TOKEN
    effactor replay shop:oversells TOKEN --trace

    Exit status 1 means that the scenario failed again.
    """  # noqa: D301 - \b is click's mark for lines to keep
    from effactor.errors import BadToken
    from effactor_interpreters.simulation.choices.servers import real_servers
    from effactor_interpreters.simulation.exploration.replay import replay_checked
    from effactor_interpreters.simulation.scenario.arguments import as_test

    scenario = load_scenario(target)
    try:
        real = real_servers("replay", servers, load(reset) if reset else None)
        run = replay_checked(
            as_test("replay", scenario),
            token,
            "guided" if guided else "strict",
            _MAX_STEPS,
            real,
            is_warm=False,
            is_command_line=True,
        )
    except (BadToken, TypeError, ValueError, ConnectionError) as error:
        raise WrongInput(str(error)) from None
    console.check_extras(run.error)
    console.text("\n".join(_replay_report(target, run, whole_trace=whole_trace)))
    return SUCCESS if run.ok else FAILURE


def _replay_report(target: str, run: SimulatedRun[Any], *, whole_trace: bool) -> list[str]:
    from effactor.cli._tracebacks import users_traceback
    from effactor.errors import NonDeterminism, Violation
    from effactor.traces import Trace
    from effactor_interpreters.simulation.reports.diagram import sequence, with_signals

    error = run.error
    if error is None:
        ending = "no failure"
        lines = [f"{target}: no failure in this schedule"]
    else:
        ending = f"{type(error).__name__}: {text_for_report(error)}".rstrip(": ")
        # A `Violation` needs no traceback. The simulator raises it between two steps, so none of
        # the frames are in the user's code.
        lines = [ending if isinstance(error, Violation) else users_traceback(error)]
    if run.misaligned and not isinstance(error, NonDeterminism):
        lines.append(
            f"{run.misaligned:,} of the token's deviations and faults could not be replayed; "
            "run effactor simulate to search again"
        )
    lines.append("")
    if whole_trace:
        lines += run.trace._to_text().splitlines()
    else:
        marks = dict.fromkeys(run.recorded.deviating_steps, "differs from the default order")
        drawn = Trace(tuple(with_signals(run.recorded.trace, run.recorded.signals)))
        lines += [f"  {line}".rstrip() for line in sequence(drawn, marks, ending)]
    return [*lines, "", f"  {run.steps:,} steps, digest {run.digest}"]
