"""`effactor replay`: run one schedule again from its token."""

from __future__ import annotations

import json
import re
from typing import TYPE_CHECKING, Any

import click

import effactor.cli._console as console
from effactor.cli._exit_status import FINE, FOUND
from effactor.cli._programs import check_scenario
from effactor.cli._targets import load
from effactor.cli._tracebacks import useful
from effactor.cli._wrong_input import WrongInput
from effactor.errors import BadToken, Violation
from effactor_interpreters.simulation.exploration.replay import replay as run_again
from effactor_interpreters.simulation.reports.diagram import sequence

if TYPE_CHECKING:
    from effactor_interpreters.simulation.scenario.run import Run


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
