"""`effactor run`: run a program on asyncio.

The target can be:

* A program.
* A function that returns a program. It may have the parameters `system` (the `ActorSystem`) and
  `lines` (the input lines). Other parameters need defaults.
* An `async def` function that does the work itself and returns the result.
* A generator, async or not, that yields outcomes for the command to count. An outcome is a label,
  such as "sold", or a label and a note, such as ("malformed", 'line 212: "quantity" missing').
"""

import contextlib
import inspect
import json
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterator
from io import TextIOWrapper
from pathlib import Path
from typing import TYPE_CHECKING, Any, BinaryIO, Final, NamedTuple, cast

import click

import effactor.cli._console as console
from effactor._internal.lazy_annotations import signature
from effactor._internal.quoting import printable, quoted
from effactor.cli._console import (
    FAILURE,
    INTERRUPTED,
    SUCCESS,
    WrongInput,
    json_option,
    level_option,
)
from effactor.cli._targets import load, suggest
from effactor.programs._program import Program
from effactor.programs._structure import is_program

if TYPE_CHECKING:
    from rich.table import Table

    from effactor_interpreters.runtime.system.actor_system import ActorSystem

type Runnable = Program[Any, Any, Any] | Callable[..., object]
"""A valid target of `effactor run`. `parameters_of` rejects anything else."""

_MAX_NOTES_PER_LABEL: Final = 8


class RunParameters(NamedTuple):
    """Which of the parameters `system` and `lines` a function accepts, and which it requires."""

    accepted: frozenset[str] = frozenset()
    required: frozenset[str] = frozenset()


def parameters_of(target: str, runnable: object) -> RunParameters:
    """Find out whether *runnable* takes the parameters `system` and `lines`.

    Raises:
        WrongInput: If it is neither a program nor a function, or requires other arguments.
    """
    if is_program(runnable):
        return RunParameters()
    if isinstance(runnable, type) or not callable(runnable):
        raise WrongInput(
            f"{target} must be a program or a function that returns a program, got "
            f"{quoted(runnable)}"
        )
    accepted: set[str] = set()
    required: list[str] = []
    for name, parameter in signature(runnable).parameters.items():
        if name in {"system", "lines"} and parameter.kind is not parameter.POSITIONAL_ONLY:
            accepted.add(name)
        is_variadic = parameter.kind in {parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD}
        if parameter.default is parameter.empty and not is_variadic:
            required.append(name)
    unknown = [repr(name) for name in required if name not in accepted]
    if unknown:
        raise WrongInput(
            f"{target} has the unknown parameters {', '.join(unknown)}; a function can have "
            "only 'system' and 'lines'"
        )
    return RunParameters(frozenset(accepted), frozenset(required))


def _check_runnable(target: str, runnable: object, lines: InputLines | None) -> None:
    """Raise `WrongInput` if the target cannot be run, or if `--input` is missing or unused."""
    parameters = parameters_of(target, runnable)
    if lines is None and "lines" in parameters.required:
        raise WrongInput(f"{target} needs input lines; add --input FILE")
    if lines is not None and "lines" not in parameters.accepted:
        raise WrongInput(
            f"{target} has no parameter 'lines' for the input; add the parameter, or leave "
            "out --input"
        )


def _new_system(
    target: str, store: str | None, renames: str | None, codec: str | None
) -> ActorSystem:
    """Create the system for *target*. The other arguments are the values of the options."""
    from effactor_interpreters.runtime.system.actor_system import ActorSystem

    name = target.partition(":")[0].rpartition(".")[2]
    loaded_renames = None if renames is None else load(renames)
    loaded_codec = None if codec is None else load(codec)
    if store is not None:
        # Imported here, because it loads the stores, which other runs do not need.
        from effactor.cli._actor_stores import check_store

        check_store(store)
    try:
        return ActorSystem(name, store=store, renames=loaded_renames, codec=loaded_codec)
    except (TypeError, ValueError) as error:
        raise WrongInput(str(error)) from None


async def _perform(
    system: ActorSystem,
    target: str,
    runnable: Runnable,
    lines: InputLines | None,
    on_outcome: Callable[[object], None],
) -> object:
    """Enter *system*, run the target in it, and return its result.

    If the target is a generator, pass each item to *on_outcome* and return None.
    """
    async with system:
        if is_program(runnable):
            return await system.run_free(runnable)
        accepted = parameters_of(target, runnable).accepted
        arguments: dict[str, object] = {}
        if "system" in accepted:
            arguments["system"] = system
        if lines is not None:
            arguments["lines"] = lines
        returned = runnable(**arguments)
        if inspect.isawaitable(returned) and not is_program(returned):
            returned = await returned
        if inspect.isasyncgen(returned):
            async with contextlib.aclosing(returned):
                async for outcome in returned:
                    on_outcome(outcome)
            return None
        if inspect.isgenerator(returned):
            with contextlib.closing(returned):
                for outcome in returned:
                    on_outcome(outcome)
            return None
        if is_program(returned):
            return await system.run_free(returned)
        return returned


class _OutcomeCounts:
    """Counts the outcome labels, such as "sold", that the user's generator has yielded."""

    def __init__(self) -> None:
        self.total = 0
        self.by_label = Counter[str]()
        self.notes_by_label: dict[str, list[str]] = {}

    def add(self, outcome: object) -> None:
        """Count *outcome* under its label. *outcome* is a label or a `(label, note)` tuple."""
        if isinstance(outcome, tuple):
            label, note = map(str, cast("tuple[object, object]", outcome))
        else:
            label = str(outcome)
            note = ""
        self.total += 1
        self.by_label[label] += 1
        if note:
            self.notes_by_label.setdefault(label, []).append(note)

    def table(self, seconds: float) -> Table:
        """Build a table of the labels, the most frequent first, each with its first few notes."""
        from rich import box
        from rich.table import Table
        from rich.text import Text

        table = Table(box=box.SIMPLE, show_header=False, show_footer=True, pad_edge=False)
        table.add_column(justify="right", style="bold", footer=f"{self.total:,}")
        table.add_column(footer=f"in {seconds:.2f} s ({self.total / seconds:,.0f}/s)")
        table.add_column(overflow="fold", style="dim")
        for label, count in self.by_label.most_common():
            notes = self.notes_by_label.get(label, [])
            left_out = len(notes) - _MAX_NOTES_PER_LABEL
            if left_out > 0:
                notes = [*notes[:_MAX_NOTES_PER_LABEL], f"... and {left_out:,} more"]
            table.add_row(f"{count:,}", Text(printable(label)), Text(printable("\n".join(notes))))
        return table


@click.command
@click.argument("target", metavar="MODULE:NAME")
@click.option(
    "--input", "path", metavar="FILE", help="File with the input lines; - is standard input."
)
@click.option("--store", metavar="STORE", help="The file or URL of existing persistent actors.")
@click.option("--renames", metavar="MODULE:NAME", help="The dict for `ActorSystem(renames=)`.")
@click.option("--codec", metavar="MODULE:NAME", help="The codec for `ActorSystem(codec=)`.")
@json_option
@level_option
def run(
    target: str,
    path: str | None,
    *,
    store: str | None,
    renames: str | None,
    codec: str | None,
    as_json: bool,
) -> int:
    """Run a program on asyncio, in a new actor system.

    NAME is a program, a function that returns a program, or an async function. The function can
    have the parameters `system`, the ActorSystem, and `lines`, the lines of the input. An async
    generator can yield outcomes, which are counted: a label such as "sold", or a label and a note.

    With --store, the command is a replica of your service until it ends. It runs the handlers of
    persistent actors with the code that it has imported, rings their due timers, and delivers their
    messages. Pass the --renames and --codec that your service has.

    \b
    effactor run shop:checkout_one
    effactor run shop:checkout_all --input orders.jsonl
    effactor run shop.repairs:refund_ada --store shop.db
    zcat orders.jsonl.gz | effactor run shop:checkout_all --input - --json

    Exit status 1 means that an exception was raised.
    """  # noqa: D301 - \b is click's mark for lines to keep
    import asyncio

    from effactor.cli._tracebacks import users_traceback
    from effactor.traces._formats import jsonable

    runnable = load(target)
    lines = None if path is None else InputLines(path)
    _check_runnable(target, runnable, lines)
    system = _new_system(target, store, renames, codec)
    if store is not None:
        console.error(
            "effactor: this process is a replica of the store until it ends, so it runs handlers, "
            "rings due timers and delivers messages"
        )
    outcomes = _OutcomeCounts()
    began = time.perf_counter()
    try:
        with console.progress(target, None if lines is None else len(lines)) as show_progress:

            def on_outcome(outcome: object) -> None:
                outcomes.add(outcome)
                show_progress(outcomes.total)

            answer = asyncio.run(_perform(system, target, runnable, lines, on_outcome))
    except KeyboardInterrupt:
        _report_early_end("interrupted", outcomes, lines)
        return INTERRUPTED
    except SystemExit:  # we exit with the status that the user's code chose
        _report_early_end("stopped by sys.exit", outcomes, lines)
        raise
    except Exception as error:
        console.check_extras(error)
        # If a write to stdout has failed, report the failed write instead of *error*, because
        # *error* may just come from a `print`.
        console.check_output()
        console.error(users_traceback(error))
        _report_early_end("stopped", outcomes, lines)
        return FAILURE
    seconds = time.perf_counter() - began
    if as_json:
        report: dict[str, object] = {"target": target, "input": path, "seconds": round(seconds, 3)}
        if answer is None:
            report["total"] = outcomes.total
            report["outcomes"] = dict(outcomes.by_label.most_common())
            report["notes"] = outcomes.notes_by_label
        else:
            report["answer"] = jsonable(answer)
        console.text(json.dumps(report, indent=2))
    elif answer is not None:
        console.print_program_result(answer if isinstance(answer, str) else repr(answer))
    elif outcomes.total or lines is not None:
        console.print_styled(outcomes.table(seconds))
    return SUCCESS


def _report_early_end(reason: str, outcomes: _OutcomeCounts, lines: InputLines | None) -> None:
    """Print why the run ended early, and how many outcomes it had produced."""
    text = f"effactor: {reason}"
    if outcomes.total or lines is not None:
        text += f" after {outcomes.total:,}"
    if lines is not None:
        text += f" of {len(lines):,}"
    if outcomes.total:
        counts = [f"{count:,} {label}" for label, count in outcomes.by_label.most_common()]
        text += f": {', '.join(counts)}"
    console.error(text)


# ------------------------------------------------------------ input lines


class InputLines:
    """The lines of an input file, without line endings. Supports `len` and repeated iteration.

    A line may end with LF, CRLF or CR. A regular file is read again for each iteration, so it
    need not fit into memory.
    """

    def __init__(self, path: str) -> None:
        """Read the input once, to count its lines and check that it is valid UTF-8.

        Args:
            path: A file name, or `-` for standard input.
        """
        self._path = path
        self._lines_in_memory: list[str] | None = None
        try:
            if path == "-":
                if sys.stdin is None:  # the shell has closed stdin, as in `effactor ... <&-`
                    raise WrongInput("cannot read -: the standard input is closed")
                self._lines_in_memory = list(_decoded(path, sys.stdin.buffer))
            elif not Path(path).is_file():
                # Keep the lines in memory, because a pipe can be read only once.
                self._lines_in_memory = list(self._read())
            self._count = sum(1 for _ in self)
        except FileNotFoundError:
            neighbors = [file.name for file in Path(path).parent.glob("*")]
            suggestion = suggest(Path(path).name, neighbors)
            raise WrongInput(f"there is no file {path}{suggestion}") from None
        except OSError as error:
            raise WrongInput(f"cannot read {path}: {error.strerror}") from None

    def __len__(self) -> int:
        return self._count

    def __iter__(self) -> Iterator[str]:
        return self._read() if self._lines_in_memory is None else iter(self._lines_in_memory)

    def _read(self) -> Iterator[str]:
        with Path(self._path).open("rb") as file:
            yield from _decoded(self._path, file)


def _decoded(path: str, file: BinaryIO) -> Iterator[str]:
    # With "strict", an error would not tell the line, because a whole block is decoded at once.
    lines = TextIOWrapper(file, encoding="utf-8-sig", errors="surrogateescape")
    try:
        for number, line in enumerate(lines, 1):
            try:
                line.encode()
            except UnicodeEncodeError as error:
                byte = len(line[: error.start].encode()) + 1
                raise WrongInput(
                    f"{path}, line {number}: not UTF-8 (byte {byte}); save the file as UTF-8"
                ) from None
            if "\0" in line:  # UTF-16 without a byte order mark is often valid UTF-8
                raise WrongInput(
                    f"{path}, line {number}: has a NUL byte, as UTF-16 does; save the file as UTF-8"
                )
            yield line.removesuffix("\n")
    finally:
        lines.detach()  # otherwise it would close the file, which may be the standard input
