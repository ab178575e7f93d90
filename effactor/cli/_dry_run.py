"""`effactor dry-run`: show what a program would do."""

import inspect
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

import click

import effactor.cli._console as console
from effactor._internal.quoting import quoted
from effactor.cli._console import (
    FAILURE,
    SUCCESS,
    WrongInput,
)
from effactor.cli._run import Runnable, parameters_of
from effactor.cli._targets import load
from effactor.programs._exits import Died
from effactor.programs._program import Program
from effactor.programs._structure import is_program

if TYPE_CHECKING:
    from effactor.traces._trace import Trace


@click.command("dry-run")
@click.argument("target", metavar="MODULE:NAME")
@click.option(
    "--format",
    "format_name",
    type=click.Choice(["text", "mermaid", "json"]),
    default="text",
    help="Output format: a tree, a Mermaid sequence diagram, or all details as JSON.",
)
@click.option(
    "--answers",
    metavar="[MODULE:]NAME",
    help="A dict of replies: from messages, or message types, to the reply.",
)
def dry_run(target: str, format_name: str, answers: str | None) -> int:
    """Show what a program would do, without running it.

    NAME is a program, or a function without arguments that returns a program. Replies come from
    --answers. Without it, a reply is the zero value of its type.

    \b
    effactor dry-run shop:checkout_one
    effactor dry-run shop:checkout_one --answers declining --format mermaid

    Exit status 1 means that the program raised an exception or did not end.
    """  # noqa: D301 - \b is click's mark for lines to keep
    from effactor.cli._tracebacks import users_traceback
    from effactor.errors import Livelock

    runnable = load(target)
    stubs = None
    if answers is not None:
        module = target.partition(":")[0]
        stubs = load(answers if ":" in answers else f"{module}:{answers}")
    try:
        trace = _trace_of(_program_of(target, runnable), stubs)
    except (Livelock, SystemExit) as error:
        console.error(users_traceback(error))
        return FAILURE
    defect = trace.outcome.defect if isinstance(trace.outcome, Died) else None
    console.check_extras(defect)
    writers = {"text": trace.__str__, "mermaid": trace.to_mermaid, "json": trace.to_json}
    console.document(writers[format_name]())
    if defect is not None:
        console.error(users_traceback(defect))
        return FAILURE
    return SUCCESS


def _program_of(target: str, runnable: Runnable) -> Program[Any, Any, Any]:
    """Return *runnable* if it is a program. Otherwise call it to get a program."""
    if is_program(runnable):
        return runnable
    advice = "name a program, or a function without arguments that returns a program"
    if parameters_of(target, runnable).required:
        raise WrongInput(f"{target} needs an actor system, and a dry run has none; {advice}")
    returned = runnable()
    if not is_program(returned):
        if inspect.iscoroutine(returned):
            returned.close()  # avoid the warning "coroutine was never awaited"
        raise WrongInput(f"{target} must return a program, got {quoted(returned)}; {advice}")
    return returned


def _trace_of(program: Program[Any, Any, Any], stubs: Mapping[Any, Any] | None) -> Trace:
    from effactor import interpreters
    from effactor.errors import MissingAnswer

    try:
        return interpreters.dry_run(program, answers=stubs)
    except MissingAnswer as error:
        raise WrongInput(f"{error}; on the command line, --answers names this mapping") from None
    except TypeError as error:
        # A `TypeError` here means that `--answers` is invalid. It cannot come from the user's
        # program, because `dry_run` records the program's exceptions in the trace.
        raise WrongInput(str(error)) from None
