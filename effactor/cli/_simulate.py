"""`effactor simulate`: try many schedules of a scenario, and print the verdict."""

from __future__ import annotations

import json
import re
import time as clock
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
from rich.text import Text

import effactor.cli._console as console
from effactor._printable import printable
from effactor.cli._exit_status import FINE, FOUND, INTERRUPTED
from effactor.cli._faults import faults_of
from effactor.cli._programs import check_scenario
from effactor.cli._progress import progress
from effactor.cli._targets import load
from effactor.cli._wrong_input import WrongInput
from effactor_interpreters.simulation.choices.conditions import Conditions, check_reduction
from effactor_interpreters.simulation.events.ordering import ORDERS
from effactor_interpreters.simulation.exploration.explore import Failure, Verdict, explore
from effactor_interpreters.simulation.scenario.run import MAX_STEPS
from effactor_interpreters.simulation.strategies import STRATEGIES, strategy_of

if TYPE_CHECKING:
    from rich.console import RenderableType

    from effactor_interpreters.simulation.choices.token import TimeMode
    from effactor_interpreters.simulation.events.ordering import Order


def _a_strategy(_context: click.Context, _option: click.Parameter, name: str) -> str:
    try:
        strategy_of("", name, 0)
    except ValueError as error:
        raise click.BadParameter(str(error).removeprefix(": strategy ")) from None
    return name


def _a_pattern(
    _context: click.Context, _option: click.Parameter, text: str | None
) -> re.Pattern[str] | None:
    try:
        return None if text is None else re.compile(text)
    except re.error as error:
        raise click.BadParameter(f"{text!r} is not a regular expression: {error}") from None


def _in_a_folder(
    _context: click.Context, _option: click.Parameter, file: Path | None
) -> Path | None:
    if file is not None and not file.parent.is_dir():
        raise click.BadParameter(f"there is no folder {str(file.parent)!r}")
    return file


@click.command
@click.argument("target", metavar="MODULE:SCENARIO")
@click.option(
    "--schedules",
    type=click.IntRange(min=1),
    default=2000,
    show_default=True,
    help="Largest number of schedules to try.",
)
@click.option(
    "--seed",
    type=click.IntRange(min=0),
    default=0,
    show_default=True,
    help="Seed of the random schedules. The same seed tries the same schedules.",
)
@click.option(
    "--strategy",
    default="portfolio",
    metavar="NAME",
    callback=_a_strategy,
    show_default=True,
    help=f"How to choose the schedules: {', '.join(STRATEGIES)}; or with a depth, as in 'pct(2)'.",
)
@click.option(
    "--time",
    type=click.Choice(["bounded", "async", "latency"]),
    default="bounded",
    show_default=True,
    help=(
        "Whether timers may fire before a message arrives: bounded: one timer in each run, async: "
        "any timer, latency: none."
    ),
)
@click.option(
    "--delivery",
    type=click.Choice(ORDERS),
    default="fifo",
    show_default=True,
    help="Order in which messages arrive.",
)
@click.option("--lossy", is_flag=True, help="Any message may be lost.")
@click.option("--duplicating", is_flag=True, help="Any message may be delivered twice.")
@click.option(
    "--faults",
    metavar="FAULTS",
    help="Faults to inject: the arguments of Faults, or MODULE:NAME of a Faults object.",
)
@click.option(
    "--max-steps",
    type=click.IntRange(min=1),
    default=MAX_STEPS,
    show_default=True,
    help="Number of steps after which a schedule counts as a livelock.",
)
@click.option(
    "--jobs",
    type=click.IntRange(min=1),
    default=1,
    show_default=True,
    help="Number of parallel processes.",
)
@click.option(
    "--budget",
    type=click.FloatRange(min=0, min_open=True),
    metavar="SECONDS",
    help="Time limit for the search.",
)
@click.option(
    "--html",
    type=click.Path(dir_okay=False, writable=True, path_type=Path),
    metavar="FILE",
    callback=_in_a_folder,
    help="Also write a failure to this HTML file, next to a run that passes.",
)
@click.option(
    "--redact",
    metavar="REGEX",
    callback=_a_pattern,
    help="Remove matching text from the HTML file, such as card numbers.",
)
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
def simulate(
    target: str,
    schedules: int,
    seed: int,
    strategy: str,
    time: TimeMode,
    delivery: Order,
    faults: str | None,
    max_steps: int,
    jobs: int,
    budget: float | None,
    html: Path | None,
    redact: re.Pattern[str] | None,
    *,
    lossy: bool,
    duplicating: bool,
    as_json: bool,
) -> int:
    """Run a scenario under many schedules, on virtual time, until one fails.

    A scenario is a function, def scenario(sim). It spawns actors, runs programs and checks the
    result. A failure is reduced to a small example, and explained. Its token replays it.

    \b
    effactor simulate shop:never_oversold
    effactor simulate shop:oversells --schedules 10000 --seed 7 --strategy random
    effactor simulate shop:never_oversold --faults "2, crash, drop='/inventory'"
    effactor simulate shop:never_oversold --schedules 1000000 --jobs 4 --budget 600

    Exit status 1 means that a schedule failed.
    """  # noqa: D301 - \b is click's mark for lines to keep
    found = load(target)
    check_scenario(found)
    permitted = None if faults is None else faults_of(faults)
    conditions = Conditions(delivery, lossy, duplicating, permitted)
    try:
        check_reduction("simulate", strategy, conditions)
    except ValueError as error:
        raise WrongInput(str(error)) from None
    began = clock.perf_counter()
    tried = 0
    with progress(f"{target}: schedules", schedules) as show:

        def count(runs: int, _steps: int) -> None:
            nonlocal tried
            tried = runs
            show(runs)

        try:
            verdict = explore(
                found.value,
                schedules,
                seed,
                strategy,
                permitted,
                time,
                delivery=delivery,
                lossy=lossy,
                duplicating=duplicating,
                max_steps=max_steps,
                jobs=jobs,
                budget=budget,
                progress=count,
            )
        except (TypeError, ValueError) as error:
            # About the arguments: what the scenario itself raises is in the verdict.
            raise WrongInput(f"simulate: {str(error).removeprefix('explore: ')}") from None
        except KeyboardInterrupt:
            of = f"{tried:,} of {schedules:,} schedules"
            console.error(f"effactor: interrupted after {of}")
            return INTERRUPTED
    seconds = clock.perf_counter() - began
    if as_json:
        console.text(json.dumps(_as_json(target, verdict, seconds), indent=2))
    elif verdict.failure is None:
        console.output(*_passed(target, verdict, seconds))
    else:
        console.story(_failed(target, verdict.failure))
    if html is not None and verdict.failure is not None:
        try:
            verdict.failure.html(html, redact=redact)
        except OSError as error:
            console.error(f"effactor: cannot write to {html}: {error.strerror}")
    return FINE if verdict.ok else FOUND


def _passed(target: str, verdict: Verdict, seconds: float) -> list[RenderableType]:
    headline = Text(f"{target}: no failure in {_several(verdict.runs, 'run')}", style="bold green")
    if verdict.exhausted:
        scope = "all schedules were tried"
    else:
        scope = _several(verdict.distinct, "different schedule")
        if verdict.bound is not None:
            scope += (
                f"; including all with up to {_several(verdict.bound, 'deviation')} from the "
                "default order"
            )
    per_second = f": {verdict.runs / seconds:,.0f} runs/s" if seconds > 0 else ""
    conditions = verdict.conditions.in_words(verdict.time, verdict.injected)
    lines = [
        scope,
        ", ".join([verdict.strategy, f"seed {verdict.seed}", *conditions]),
        *([f"faults: {verdict.conditions.counted(verdict.injected)}"] if verdict.injected else []),
        f"{_several(verdict.steps, 'step')} in {seconds:.2f} s{per_second}",
        *(f"happened {_several(count, 'time')}: {name}" for name, count in verdict.hits.items()),
    ]
    return [headline, *(Text(printable(f"  {line}")) for line in lines)]


def _failed(target: str, failure: Failure) -> str:
    return f"{failure.explain()}\n           effactor replay {target} {failure.token}"


def _several(count: int, noun: str) -> str:
    return f"{count:,} {noun}" if count == 1 else f"{count:,} {noun}s"


def _as_json(target: str, verdict: Verdict, seconds: float) -> dict[str, Any]:
    document: dict[str, Any] = {
        "target": target,
        "ok": verdict.ok,
        "schedules": verdict.runs,
        "distinct": verdict.distinct,
        "exhausted": verdict.exhausted,
        "bound": verdict.bound,
        "steps": verdict.steps,
        "seconds": round(seconds, 3),
        "strategy": verdict.strategy,
        "seed": verdict.seed,
        "conditions": verdict.conditions.in_words(verdict.time, verdict.injected),
        "faults": verdict.injected,
        "hits": verdict.hits,
        "failure": None,
    }
    failure = verdict.failure
    if failure is not None:
        document["failure"] = {
            "type": type(failure.error).__name__,
            "message": str(failure.error),
            "token": failure.token,
            "schedule": failure.schedule,
            "deviations": list(failure.deviations),
            "trace": json.loads(failure.trace.to_json(indent=None)),
        }
    return document
