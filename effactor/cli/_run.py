"""`effactor run`: run a program on asyncio, and print its result or count its outcomes."""

from __future__ import annotations

import asyncio
import json
import time
from typing import TYPE_CHECKING, Any

import click

import effactor.cli._console as console
from effactor.cli._exit_status import FINE, FOUND, INTERRUPTED
from effactor.cli._input import Lines
from effactor.cli._log import level_option, show_log
from effactor.cli._programs import check_runnable, perform
from effactor.cli._progress import progress
from effactor.cli._summary import Outcomes
from effactor.cli._targets import Target, load
from effactor.cli._tracebacks import useful
from effactor.traces._as_json import jsonable
from effactor_interpreters.runtime.system.actor_system import ActorSystem

if TYPE_CHECKING:
    from collections.abc import Callable


@click.command
@click.argument("target", metavar="MODULE:NAME")
@click.option(
    "--input", "path", metavar="FILE", help="File with the input lines; - is standard input."
)
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
@level_option
def run(target: str, path: str | None, level: str, *, as_json: bool) -> int:
    """Run a program on asyncio, in a new actor system.

    NAME is a program, a function that returns a program, or an async function. The function can
    have the parameters `system`, the ActorSystem, and `lines`, the lines of the input. An async
    generator can yield outcomes, which are counted: a label such as "sold", or a label and a note.

    \b
    effactor run shop:checkout_one
    effactor run shop:checkout_all --input orders.jsonl
    zcat orders.jsonl.gz | effactor run shop:checkout_all --input - --json

    Exit status 1 means that an exception was raised.
    """  # noqa: D301 - \b is click's mark for lines to keep
    show_log(level)
    found = load(target)
    lines = None if path is None else Lines(path)
    check_runnable(found, lines)
    outcomes = Outcomes()
    began = time.perf_counter()
    try:
        with progress(target, None if lines is None else len(lines)) as show:
            answer = asyncio.run(_run(found, lines, outcomes, show))
    except KeyboardInterrupt:
        _say_how_far(outcomes, lines, "interrupted")
        return INTERRUPTED
    except SystemExit:  # its exit status is this command's
        _say_how_far(outcomes, lines, "stopped by sys.exit")
        raise
    except Exception as error:
        console.check_output()  # a program that cannot print fails for that reason
        console.error(useful(error))
        _say_how_far(outcomes, lines, "stopped")
        return FOUND
    seconds = time.perf_counter() - began
    if as_json:
        document: dict[str, Any] = {"target": target, "input": path, "seconds": round(seconds, 3)}
        document |= outcomes.as_json() if answer is None else {"answer": jsonable(answer)}
        console.text(json.dumps(document, indent=2))
    elif outcomes.total or lines is not None:
        console.output(outcomes.table(seconds))
    elif answer is not None:
        console.answer(answer if isinstance(answer, str) else repr(answer))
    return FINE


async def _run(
    target: Target, lines: Lines | None, outcomes: Outcomes, show: Callable[[int], None]
) -> Any:
    def count(label: str, note: str) -> None:
        outcomes.count(label, note)
        show(outcomes.total)

    async with ActorSystem(target.module.rpartition(".")[2]) as system:
        return await perform(target, system, lines, count)


def _say_how_far(outcomes: Outcomes, lines: Lines | None, what: str) -> None:
    if outcomes.total or lines is not None:
        of = "" if lines is None else f" of {len(lines):,}"
        done = f": {outcomes.in_words()}" if outcomes.total else ""
        what = f"{what} after {outcomes.total:,}{of}{done}"
    console.error(f"effactor: {what}")
