"""`effactor run` and `effactor dry-run`: run a program, or show what it would do."""

from __future__ import annotations

import asyncio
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
from effactor._quoting import printable
from effactor.cli._console import FINE, FOUND, INTERRUPTED, WrongInput, json_option, level_option
from effactor.cli._targets import Target, check_runnable, load, nearest, perform, program_of, useful
from effactor.errors import Livelock, MissingAnswer
from effactor.programs._exits import Died
from effactor.traces._formats import jsonable

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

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
    console.show_log(level)
    found = load(target)
    lines = None if path is None else Lines(path)
    check_runnable(found, lines)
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
            answer = asyncio.run(perform(found, lines, count))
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
    found = load(target)
    stubs = None
    if answers is not None:
        stubs = load(answers if ":" in answers else f"{found.module}:{answers}").value
    try:
        trace = _drawn(found, stubs)
    except (Livelock, SystemExit) as error:
        console.error(useful(error))
        return FOUND
    console.check_extras(getattr(trace.outcome, "defect", None))
    console.document(getattr(trace, f"to_{form}")())
    if isinstance(trace.outcome, Died):
        console.error(useful(trace.outcome.defect))
        return FOUND
    return FINE


def _drawn(target: Target, stubs: Any) -> Trace:
    from effactor_interpreters.dry_run.interpreter import dry_run as draw  # `run` needs none of it

    program = program_of(target)
    try:
        return draw(program, answers=stubs)
    except MissingAnswer as error:
        raise WrongInput(f"{error}; on the command line, --answers names this mapping") from None
    except TypeError as error:  # about the answers: what the program raises is in the trace
        raise WrongInput(str(error)) from None
