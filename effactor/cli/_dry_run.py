"""`effactor dry-run`: show what a program would do."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import click

import effactor.cli._console as console
from effactor.cli._exit_status import FINE, FOUND
from effactor.cli._programs import program_of
from effactor.cli._targets import Target, load
from effactor.cli._tracebacks import useful
from effactor.cli._wrong_input import WrongInput
from effactor.errors import Livelock, MissingAnswer
from effactor.programs._exits import Died
from effactor_interpreters.dry_run.interpreter import dry_run as draw

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.traces._trace import Trace

_FORMATS: Final[dict[str, Callable[[Trace], str]]] = {
    "text": lambda trace: trace.to_text(),
    "mermaid": lambda trace: trace.to_mermaid(),
    "json": lambda trace: trace.to_json(),
}


@click.command("dry-run")
@click.argument("target", metavar="MODULE:NAME")
@click.option(
    "--format",
    "form",
    type=click.Choice(list(_FORMATS)),
    default="text",
    show_default=True,
    help="Output format: a tree, a Mermaid sequence diagram, or all details as JSON.",
)
@click.option(
    "--answers",
    metavar="[MODULE:]NAME",
    help="A dict of replies: from messages, or message types, to the reply.",
)
def dry_run(target: str, form: str, answers: str | None) -> int:
    """Show what a program would do, without running it.

    NAME is a program, or a function without arguments that returns a program. Replies come from
    --answers. Without it, a reply is the zero value of its type.

    \b
    effactor dry-run shop:checkout_one
    effactor dry-run shop:checkout_one --answers declining --format mermaid

    Exit status 1 means that the program raised an exception or did not end.
    """  # noqa: D301 - \b is click's mark for lines to keep
    found = load(target)
    stubs = None
    if answers is not None:
        stubs = load(answers if ":" in answers else f"{found.module}:{answers}").value
    try:
        trace = _drawn(found, stubs)
    except (Livelock, SystemExit) as error:
        console.error(useful(error))
        return FOUND
    console.document(_FORMATS[form](trace))
    if isinstance(trace.outcome, Died):
        console.error(useful(trace.outcome.defect))
        return FOUND
    return FINE


def _drawn(target: Target, stubs: Any) -> Trace:
    program = program_of(target)
    try:
        return draw(program, answers=stubs)
    except MissingAnswer as error:
        raise WrongInput(f"{error}; on the command line, --answers names this mapping") from None
    except TypeError as error:  # about the answers: what the program raises is in the trace
        raise WrongInput(str(error)) from None
