"""`effactor run` and `effactor dry-run`: run a program, or show what it would do.

What `effactor run` takes:

* A program: it is run.
* A function that makes one. Its parameters say what it wants, by name: `system`, the
  `ActorSystem`; `lines`, the lines of the input. Others need defaults.
* The function may be `async def`, and do all itself; what it returns is the result.
* It may be a generator, async or not: then each thing it yields is an outcome, which
  is counted. An outcome is a label, such as "sold", or a pair of a label and a note,
  such as ("malformed", 'line 212: "quantity" missing').
"""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import itertools
import json
import sys
import time
from collections import Counter
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click
from rich import box
from rich.table import Table
from rich.text import Text

import effactor.cli._console as console
from effactor._quoting import printable, quoted
from effactor.cli._console import FINE, FOUND, INTERRUPTED, WrongInput, json_option, level_option
from effactor.cli._targets import load, nearest, useful
from effactor.errors import Livelock, MissingAnswer
from effactor.programs._exits import Died
from effactor.programs._structure import is_program
from effactor.traces._formats import jsonable
from effactor_interpreters.runtime.system.actor_system import ActorSystem

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from effactor.programs._program import Program
    from effactor.traces._trace import Trace


class Lines:
    """The lines of a text, without their ends; sized, and iterable more than once.

    A file is read again each time, so that it may be larger than the memory.
    """

    def __init__(self, path: str) -> None:
        """Read and check all lines once.

        Args:
            path: A file in UTF-8; `-` is the standard input.
        """
        self._path = path
        self._kept: list[str] | None = None
        try:
            if path == "-":
                if sys.stdin is None:  # a shell may close it: `effactor ... <&-`
                    raise WrongInput("cannot read -: the standard input is closed")
                self._kept = list(_decoded(path, sys.stdin.buffer))
            elif not Path(path).is_file():
                # A pipe can be read only once.
                self._kept = list(self._read())
            self._count = sum(1 for _ in self)
        except FileNotFoundError:
            known = [each.name for each in Path(path).parent.glob("*")]
            raise WrongInput(f"there is no file {path}{nearest(Path(path).name, known)}") from None
        except OSError as error:
            raise WrongInput(f"cannot read {path}: {error.strerror}") from None

    def __len__(self) -> int:
        """Count the lines."""
        return self._count

    def __iter__(self) -> Iterator[str]:
        """Go through the lines in order."""
        return self._read() if self._kept is None else iter(self._kept)

    def _read(self) -> Iterator[str]:
        with Path(self._path).open("rb") as file:
            yield from _decoded(self._path, file)


def _decoded(path: str, lines: Iterable[bytes]) -> Iterator[str]:
    for number, line in enumerate(lines, 1):
        try:
            text = line.decode("utf-8-sig" if number == 1 else "utf-8")
        except UnicodeDecodeError as error:
            raise WrongInput(f"{path}, line {number}: not UTF-8 (byte {error.start + 1})") from None
        yield text.removesuffix("\n").removesuffix("\r")


_VARIADIC: Final = frozenset({inspect.Parameter.VAR_POSITIONAL, inspect.Parameter.VAR_KEYWORD})


def _check_runnable(target: str, made: Any, lines: Lines | None) -> None:
    """Refuse what cannot be run, before anything is started.

    Args:
        lines: The input, or None.

    Raises:
        WrongInput: If it is neither program nor function, needs what a run does not
            have, or does not read the input that it is given.
    """
    wanted = _wanted(target, made)
    if lines is None and wanted.get("lines"):
        raise WrongInput(f"{target} needs input lines; add --input FILE")
    if lines is not None and "lines" not in wanted:
        raise WrongInput(
            f"{target} has no parameter 'lines' for the input; add the parameter, or leave "
            "out --input"
        )


def _program_of(target: str, made: Any) -> Program[Any, Any, Any]:
    """Return the program that a target is, or makes without arguments."""
    advice = "name a program, or a function without arguments that returns a program"
    if any(_wanted(target, made).values()):
        raise WrongInput(f"{target} needs an actor system, and a dry run has none; {advice}")
    made = made if is_program(made) else made()
    if not is_program(made):
        if inspect.iscoroutine(made):
            made.close()
        raise WrongInput(f"{target} must return a program, got {quoted(made)}; {advice}")
    return made


def _wanted(target: str, function: Any) -> dict[str, bool]:
    """Say which of `system` and `lines` a function has, and whether each is required."""
    if is_program(function):
        return {}
    if isinstance(function, type) or not callable(function):
        raise WrongInput(
            f"{target} must be a program or a function that returns a program, got "
            f"{quoted(function)}"
        )
    wanted: dict[str, bool] = {}
    foreign: list[str] = []
    for name, parameter in inspect.signature(function).parameters.items():
        required = parameter.default is parameter.empty and parameter.kind not in _VARIADIC
        if name in {"system", "lines"} and parameter.kind is not parameter.POSITIONAL_ONLY:
            wanted[name] = required
        elif required:
            foreign.append(repr(name))
    if foreign:
        raise WrongInput(
            f"{target} has the unknown parameters {', '.join(foreign)}; a function can have "
            "only 'system' and 'lines'"
        )
    return wanted


async def _perform(
    target: str, made: Any, lines: Lines | None, count: Callable[[Any], None]
) -> Any:
    """Run a target that `_check_runnable` has passed, and count its outcomes if it yields any."""
    async with ActorSystem(target.partition(":")[0].rpartition(".")[2]) as system:
        if not is_program(made):
            given, wanted = {"system": system, "lines": lines}, _wanted(target, made)
            made = made(**{name: given[name] for name in wanted if given[name] is not None})
        if inspect.iscoroutine(made):
            made = await made
        if inspect.isasyncgen(made):
            async with contextlib.aclosing(made):
                async for outcome in made:
                    count(outcome)
        elif inspect.isgenerator(made):
            with contextlib.closing(made):
                for outcome in made:
                    count(outcome)
        else:
            return await system.run_free(made) if is_program(made) else made
    return None


_NOTES: Final = 8  # of one label, in the table


def _table(counts: Counter[str], notes: dict[str, list[str]], seconds: float) -> Table:
    """Show the labels of outcomes, the most frequent first, with the first few notes of each."""
    table = Table(box=box.SIMPLE, show_header=False, show_footer=True, pad_edge=False)
    table.add_column(justify="right", style="bold", footer=f"{counts.total():,}")
    table.add_column(footer=f"in {seconds:.2f} s ({counts.total() / seconds:,.0f}/s)")
    table.add_column(overflow="fold", style="dim")
    for label, count in counts.most_common():
        shown = notes.get(label, [])
        if len(shown) > _NOTES:
            shown = [*shown[:_NOTES], f"... and {len(shown) - _NOTES:,} more"]
        table.add_row(f"{count:,}", Text(printable(label)), Text(printable("\n".join(shown))))
    return table


@click.command
@click.argument("target", metavar="MODULE:NAME")
@click.option(
    "--input", "path", metavar="FILE", help="File with the input lines; - is standard input."
)
@json_option
@level_option
def run(target: str, path: str | None, *, as_json: bool) -> int:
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
    found = load(target)
    lines = None if path is None else Lines(path)
    _check_runnable(target, found, lines)
    outcomes, notes, total = Counter[str](), dict[str, list[str]](), itertools.count(1)

    def count(outcome: Any) -> None:
        pair: Any = outcome
        label, note = map(str, pair if isinstance(outcome, tuple) else (outcome, ""))
        outcomes[label] += 1
        if note:
            notes.setdefault(label, []).append(note)
        show(next(total))

    began = time.perf_counter()
    try:
        with console.progress(target, None if lines is None else len(lines)) as show:
            answer = asyncio.run(_perform(target, found, lines, count))
    except KeyboardInterrupt:
        _say_how_far(outcomes, lines, "interrupted")
        return INTERRUPTED
    except SystemExit:  # its exit status is this command's
        _say_how_far(outcomes, lines, "stopped by sys.exit")
        raise
    except Exception as error:
        console.check_extras(error)
        console.check_output()  # a program that cannot print fails for that reason
        console.error(useful(error))
        _say_how_far(outcomes, lines, "stopped")
        return FOUND
    seconds = time.perf_counter() - began
    if as_json:
        document: dict[str, Any] = {"target": target, "input": path, "seconds": round(seconds, 3)}
        counted = {"total": outcomes.total(), "outcomes": dict(outcomes.most_common())}
        document |= counted | {"notes": notes} if answer is None else {"answer": jsonable(answer)}
        console.text(json.dumps(document, indent=2))
    elif outcomes or lines is not None:
        console.output(_table(outcomes, notes, seconds))
    elif answer is not None:
        console.answer(answer if isinstance(answer, str) else repr(answer))
    return FINE


def _say_how_far(outcomes: Counter[str], lines: Lines | None, what: str) -> None:
    if outcomes or lines is not None:
        of = "" if lines is None else f" of {len(lines):,}"
        done = ", ".join(f"{count:,} {label}" for label, count in outcomes.most_common())
        what = f"{what} after {outcomes.total():,}{of}: {done}".removesuffix(": ")
    console.error(f"effactor: {what}")


@click.command("dry-run")
@click.argument("target", metavar="MODULE:NAME")
@click.option(
    "--format",
    "form",
    type=click.Choice(["text", "mermaid", "json"]),
    default="text",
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
    found, module = load(target), target.partition(":")[0]
    stubs = None if answers is None else load(answers if ":" in answers else f"{module}:{answers}")
    try:
        trace = _drawn(_program_of(target, found), stubs)
    except (Livelock, SystemExit) as error:
        console.error(useful(error))
        return FOUND
    console.check_extras(getattr(trace.outcome, "defect", None))
    console.document(getattr(trace, f"to_{form}")())
    if isinstance(trace.outcome, Died):
        console.error(useful(trace.outcome.defect))
        return FOUND
    return FINE


def _drawn(program: Program[Any, Any, Any], stubs: Any) -> Trace:
    from effactor_interpreters.dry_run.interpreter import dry_run as draw  # `run` needs none of it

    try:
        return draw(program, answers=stubs)
    except MissingAnswer as error:
        raise WrongInput(f"{error}; on the command line, --answers names this mapping") from None
    except TypeError as error:  # about the answers: what the program raises is in the trace
        raise WrongInput(str(error)) from None
