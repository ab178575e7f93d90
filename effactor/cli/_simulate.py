"""`effactor simulate` and `effactor replay`: try many schedules, or one again.

The text of `--faults` is what stands between the parentheses of `Faults(...)`, where a kind alone
stands for `kind=True`: `2, crash, drop='/account'`. What cannot be written so is given as
MODULE:NAME.
"""

from __future__ import annotations

import ast
import json
import re
import time
from inspect import signature
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
from rich.text import Text

import effactor.cli._console as console
from effactor._quoting import printable, quoted
from effactor.cli._console import FINE, FOUND, INTERRUPTED, WrongInput, progress
from effactor.cli._targets import check_scenario, load, nearest, useful
from effactor.errors import BadToken, Violation
from effactor.faults._budget import Faults
from effactor_interpreters.simulation.choices.conditions import (
    MAX_DELAY,
    TASK_ORDERS,
)
from effactor_interpreters.simulation.events.in_flight import ORDERS
from effactor_interpreters.simulation.exploration.explore import (
    Failure,
    Verdict,
    explore,
    reach_in_words,
)
from effactor_interpreters.simulation.exploration.replay import replay as run_again
from effactor_interpreters.simulation.reports.diagram import sequence
from effactor_interpreters.simulation.scenario.run import MAX_STEPS, Run
from effactor_interpreters.simulation.strategies import STRATEGIES, strategy_of

if TYPE_CHECKING:
    from rich.console import RenderableType


_KNOWN = tuple(signature(Faults).parameters)
_TARGET = re.compile(r"[\w.]+:[\w.]+")


def faults_of(text: str) -> Faults:
    """Read what may go wrong."""
    if _TARGET.fullmatch(text):
        value = load(text).value
        if not isinstance(value, Faults):
            raise WrongInput(f"--faults: {text} must be a Faults object, got {quoted(value)}")
        return value
    try:
        budget, kinds = _read(text)
        for kind in kinds:
            if kind not in _KNOWN:
                raise ValueError(f"there is no fault {kind!r}{nearest(kind, _KNOWN)}")
        return Faults(*budget, **kinds)
    except (SyntaxError, TypeError, ValueError) as error:
        said = error.msg if isinstance(error, SyntaxError) else str(error)
        raise WrongInput(
            f"--faults {text!r}: {said}; write it as in --faults \"2, crash, drop='/account'\""
        ) from None


def _read(text: str) -> tuple[list[Any], dict[str, Any]]:
    call = ast.parse(f"Faults({text})", mode="eval").body
    if not isinstance(call, ast.Call) or not isinstance(call.func, ast.Name):
        raise ValueError(  # noqa: TRY004 - it is the text that is wrong
            "there is a closing parenthesis without an opening one"
        )
    budget: list[Any] = []
    kinds: dict[str, Any] = {}
    for argument in call.args:
        if isinstance(argument, ast.Name):
            kinds[argument.id] = True
        else:
            budget.append(_value(argument))
    for keyword in call.keywords:
        kinds[str(keyword.arg)] = _value(keyword.value)
    return budget, kinds


def _value(node: ast.expr) -> Any:
    try:
        return ast.literal_eval(node)
    except ValueError:
        said = ast.unparse(node)
        raise ValueError(
            f"{said} must be a number, or a text in quotes such as '/account'"
        ) from None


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
    help="Largest number of schedules to try.",
)
@click.option(
    "--seed",
    type=click.IntRange(min=0),
    default=0,
    help="Seed of the random schedules. The same seed tries the same schedules.",
)
@click.option(
    "--strategy",
    default="portfolio",
    metavar="NAME",
    callback=_a_strategy,
    help=f"How to choose the schedules: {', '.join(STRATEGIES)}; or with a depth, as in 'pct(2)'.",
)
@click.option(
    "--order",
    type=click.Choice(TASK_ORDERS),
    default="any",
    help="Order in which ready tasks run: any, or exactly that of asyncio.",
)
@click.option(
    "--max-delay",
    type=click.FloatRange(min=0),
    default=MAX_DELAY,
    metavar="SECONDS",
    help="By how much in all sleeps, packets and messages may be late in one run; inf is allowed.",
)
@click.option(
    "--delivery",
    type=click.Choice(ORDERS),
    default="fifo",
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
    help="Number of steps after which a schedule counts as a livelock.",
)
@click.option(
    "--jobs",
    type=click.IntRange(min=1),
    default=1,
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
    faults: str | None,
    html: Path | None,
    redact: re.Pattern[str] | None,
    *,
    as_json: bool,
    **options: Any,  # those of `explore`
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
    began = time.perf_counter()
    tried = 0
    with progress(f"{target}: schedules", schedules) as show:

        def count(runs: int, _steps: int) -> None:
            nonlocal tried
            tried = runs
            show(runs)

        try:
            verdict = explore(found.value, schedules, faults=permitted, progress=count, **options)
        except (TypeError, ValueError) as error:
            # About the arguments: what the scenario itself raises is in the verdict.
            raise WrongInput(f"simulate: {str(error).removeprefix('explore: ')}") from None
        except KeyboardInterrupt:
            console.error(f"effactor: interrupted after {tried:,} of {schedules:,} schedules")
            return INTERRUPTED
    seconds = time.perf_counter() - began
    console.check_extras(None if verdict.failure is None else verdict.failure.error)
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
    conditions = verdict.conditions.in_words(verdict.injected)
    lines = [
        scope,
        ", ".join([verdict.strategy, f"seed {verdict.seed}", *conditions]),
        *([f"faults: {verdict.conditions.counted(verdict.injected)}"] if verdict.injected else []),
        *([reach_in_words(verdict.out_of_reach)] if verdict.out_of_reach else []),
        *(f"not tried: {what}" for what in verdict.left_out),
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
        "conditions": verdict.conditions.in_words(verdict.injected),
        "out_of_reach": verdict.out_of_reach,
        "left_out": verdict.left_out,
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


@click.command
@click.argument("target", metavar="MODULE:SCENARIO")
@click.argument("token")
@click.option("--guided", is_flag=True, help="Find the same events although the code has changed.")
@click.option("--trace", "everything", is_flag=True, help="Print the complete trace.")
@click.option("--json", "as_json", is_flag=True, help="Print the run as JSON.")
def replay(target: str, token: str, *, guided: bool, everything: bool, as_json: bool) -> int:
    """Replay a failure from its token.

    \b
    effactor replay shop:oversells TOKEN
    effactor replay shop:oversells TOKEN --trace

    Exit status 1 means that the scenario failed again.
    """  # noqa: D301 - \b is click's mark for lines to keep
    found = load(target)
    check_scenario(found)
    try:
        run = run_again(found.value, token, mode="guided" if guided else "strict")
    except BadToken as error:
        raise WrongInput(_with_options(str(error))) from None
    console.check_extras(run.error)
    if as_json:
        console.text(json.dumps(_run_as_json(target, run), indent=2))
    else:
        console.text("\n".join(_story(target, run, everything=everything)))
    return FINE if run.ok else FOUND


def _with_options(advice: str) -> str:
    """Name the option of this command where an error names the argument of `replay`."""
    return re.sub(r'mode="guided"( \(effactor replay --guided\))?', "--guided", advice)


def _story(target: str, run: Run[Any], *, everything: bool) -> list[str]:
    error = run.error
    if error is None:
        ending, lines = "no failure", [f"{target}: no failure in this schedule"]
    else:
        ending = _with_options(f"{type(error).__name__}: {error}".rstrip(": "))
        # A violation is found between two lines of the user's, so it has no place.
        lines = [ending if isinstance(error, Violation) else _with_options(useful(error))]
    lines.append("")
    if everything:
        lines += run.trace.to_text().splitlines()
    else:
        marks = dict.fromkeys(run.recorded.deviating_steps, "<- differs from the default order")
        lines += [f"  {line}".rstrip() for line in sequence(run.trace, marks, ending)]
    return [*lines, "", f"  {run.steps:,} steps, digest {run.digest}"]


def _run_as_json(target: str, run: Run[Any]) -> dict[str, Any]:
    error = run.error
    return {
        "target": target,
        "ok": run.ok,
        "error": None
        if error is None
        else {"type": type(error).__name__, "message": _with_options(str(error))},
        "token": run.token,
        "steps": run.steps,
        "digest": run.digest,
        "deviations": list(run.deviations),
        "trace": json.loads(run.trace.to_json(indent=None)),
    }
