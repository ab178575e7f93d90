"""The command's output (results, errors, logs and progress) and its exit statuses.

`effactor --help` loads this module, so rich is imported only where it is used.
"""

import json
import logging
import os
import sys
import time
from collections.abc import Callable, Generator
from contextlib import redirect_stdout, suppress
from typing import TYPE_CHECKING, Any, Final, TextIO, cast, override

import click

from effactor._internal.arguments import is_missing_extra
from effactor._internal.context_managers import contextmanager
from effactor._internal.quoting import one_line, printable

if TYPE_CHECKING:
    from rich.console import RenderableType


# The exit statuses.
SUCCESS: Final = 0
FAILURE: Final = 1
"""The user's code has raised an exception, or a check has found a problem."""
WRONG_INPUT: Final = 2
"""The arguments or the input were invalid, or the output could not be written."""
INTERRUPTED: Final = 130
"""Ctrl-C. By the convention of shells, it is 128 + SIGINT."""

MAX_LINE_WIDTH: Final = 1_000
"""The maximum length of a line that shows stored data. Stored values can be very large."""

_WIDTH_WITHOUT_TERMINAL: Final = 120
_REDRAW_INTERVAL: Final = 0.1  # seconds


class WrongInput(click.ClickException):
    """An invalid argument or input. It is printed as one line, without a traceback."""


def check_extras(error: BaseException | None) -> None:
    """Raise `WrongInput` if *error* was caused by a missing optional dependency.

    The user then sees only the line that names the extra, instead of a traceback.
    """
    errors = [error]
    for current in errors:  # the loop also visits the nested errors that it appends
        if is_missing_extra(current):
            raise WrongInput(str(current)) from None
        grouped_errors = getattr(current, "exceptions", ())
        for inner in (getattr(current, "__cause__", None), *grouped_errors):
            if isinstance(inner, BaseException) and inner not in errors:
                errors.append(inner)


class _WatchedStdout:
    """A proxy for stdout that remembers whether a write has failed.

    If a `print` in the user's code fails, this lets us report the closed pipe or the full disk,
    instead of blaming the user's code.
    """

    def __init__(self, stream: TextIO) -> None:
        self._stream = stream
        self.error: OSError | None = None

    def __getattr__(self, name: str) -> object:
        return getattr(self._stream, name)

    def write(self, text: str) -> int:
        try:
            return self._stream.write(text)
        except OSError as error:
            self.error = error
            raise

    def flush(self) -> None:
        try:
            self._stream.flush()
        except OSError as error:
            self.error = error
            raise


@contextmanager
def checked_stdout() -> Generator[None]:
    """Raise `WrongInput` at the end of the block if a write to stdout has failed in it.

    That happens when a pipe is closed or a disk is full.
    """
    # `sys.stdout` is None if the shell has closed it, as in `effactor ... >&-`.
    stdout: TextIO = sys.stdout or open(os.devnull, "w", encoding="utf-8")  # noqa: PTH123, SIM115
    watched = _WatchedStdout(stdout)
    # The cast is safe, because the proxy forwards all other methods to the real stream.
    with redirect_stdout(cast("TextIO", watched)):
        # Escape characters that the terminal's encoding lacks, instead of raising an error.
        _reconfigure(errors="backslashreplace")
        try:
            yield
        finally:
            with suppress(OSError):
                watched.flush()
            check_output()


def check_output() -> None:
    """Raise `WrongInput` if an earlier write to stdout has failed."""
    error: OSError | None = getattr(sys.stdout, "error", None)
    if error is not None:
        _redirect_to_null()
        raise WrongInput(f"cannot write to stdout: {error.strerror}")


def discard_output() -> None:
    """Discard all further output, and keep `check_output` from reporting a failed write."""
    _redirect_to_null()
    stdout = cast("object", sys.stdout)  # `checked_stdout` may have installed a proxy
    if isinstance(stdout, _WatchedStdout):
        stdout.error = None


def _redirect_to_null() -> None:
    # Python flushes stdout again at exit, and would print a traceback if that failed too.
    os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())


def text(lines: str) -> None:
    """Print human-readable text to stdout, without wrapping long lines."""
    _write(f"{printable(lines)}\n")


def print_styled(part: RenderableType, *, wraps: bool = True) -> None:
    """Print a table or styled text. Color is off in files and pipes, and with `NO_COLOR`."""
    from rich.console import Console

    console = Console(markup=False, highlight=False, soft_wrap=not wraps)
    if not console.is_terminal:
        console.width = _WIDTH_WITHOUT_TERMINAL
    with console.capture() as capture:
        console.print(part)
    _write(capture.get())


def search_report(lines: str, color: str) -> None:
    """Print the report of `effactor simulate`, with its first paragraph in *color*."""
    from rich.text import Text

    finding, _, rest = printable(lines).partition("\n\n")
    print_styled(Text.assemble((finding, color), f"\n\n{rest}"), wraps=False)


def print_program_result(content: str) -> None:
    """Print the result of the user's program. On a terminal, replace control characters."""
    if sys.stdout.isatty():
        content = printable(content)
    _write(f"{content}\n")


def document(content: str) -> None:
    """Print machine-readable output, such as YAML, to stdout. It is always encoded as UTF-8."""
    _reconfigure(encoding="utf-8")
    print_program_result(content)


def print_result(data: object, *lines: str, as_json: bool) -> None:
    """Print *data* as JSON if *as_json* is true. Otherwise print *lines*.

    The lines are truncated, and their control characters are replaced.
    """
    from effactor_interpreters.storage.plain_json import plain_json

    if as_json:
        document(json.dumps(plain_json(data)))
    else:
        document("\n".join(one_line(line, MAX_LINE_WIDTH) for line in lines))


def print_dead_letters(rows: list[dict[str, Any]], template: str, *, as_json: bool) -> None:
    """Print dead letters as JSON, or one on each line, with its fields filled into *template*."""
    if as_json:
        document(json.dumps(rows))
    elif rows:
        document("\n".join(one_line(template.format(**row), MAX_LINE_WIDTH) for row in rows))
    else:
        document("no dead letters")


def _write(content: str) -> None:
    sys.stdout.write(content)
    sys.stdout.flush()  # keep stdout and stderr in the right order


def _reconfigure(**options: str) -> None:
    # A caller may have replaced stdout with an object that has no `reconfigure` method.
    reconfigure = getattr(sys.stdout, "reconfigure", None)
    if reconfigure is not None:
        reconfigure(**options)


def error(lines: str) -> None:
    """Print text to stderr."""
    click.echo(printable(lines), err=True)


json_option: Final = click.option("--json", "as_json", is_flag=True, help="Print JSON.")
JSON_OPTION: Final = click.Option(
    ["--json", "as_json"], is_flag=True, help="Print the result as JSON."
)


class _PrintableFormatter(logging.Formatter):
    """Removes the control characters from log records, so that they cannot control a terminal."""

    @override
    def format(self, record: logging.LogRecord) -> str:
        return printable(super().format(record))


def _show_log(_context: click.Context, _option: click.Parameter, level: str) -> None:
    handler = logging.StreamHandler()
    handler.setFormatter(_PrintableFormatter("%(levelname)s %(name)s: %(message)s"))
    logging.basicConfig(level=level.upper(), handlers=[handler])


level_option: Final = click.option(
    "-l",
    "--log",
    type=click.Choice(["debug", "info", "warning", "error"]),
    default="warning",
    callback=_show_log,
    expose_value=False,
    help="Lowest level of log messages to print to stderr.",
)


@contextmanager
def progress(
    label: str, total: int | None, *, may_prompt: bool = False
) -> Generator[Callable[[int], None]]:
    """Show a progress bar while the block runs, if stderr is a terminal.

    Yield a function that sets the number of completed items. *total* is None if it is unknown.

    *may_prompt* means that a debugger may use the terminal inside the block. The bar is then drawn
    only by calls of that function, and leaves the streams and the cursor alone. A single item gets
    no bar.
    """
    from rich import progress as bars
    from rich.console import Console

    console = Console(stderr=True)
    if not console.is_terminal or (may_prompt and total == 1):
        # We avoid `Progress(disable=True)`, because in older releases of rich its `stop` prints an
        # empty line. This branch can be removed once we require a release with the fix, such as:
        # https://github.com/Textualize/rich/blob/v15.0.0/rich/progress.py
        yield lambda _done: None
        return
    bar = bars.Progress(
        bars.SpinnerColumn(),
        bars.TextColumn("{task.description}", markup=False),
        bars.BarColumn(),
        bars.MofNCompleteColumn(),
        bars.TaskProgressColumn(show_speed=True),  # shows the speed if the total is unknown
        bars.TimeElapsedColumn(),
        console=console,
        transient=True,
        # Rich redirects `print` to the progress bar's stream, which is stderr. Prevent that if
        # stdout is a pipe or a file, or the user's output would be missing from it.
        redirect_stdout=sys.stdout.isatty() and not may_prompt,
        redirect_stderr=not may_prompt,
        auto_refresh=not may_prompt,
    )
    drawn_at = time.monotonic()

    def show(done: int) -> None:
        nonlocal drawn_at
        bar.update(task, completed=done)
        if may_prompt and time.monotonic() - drawn_at > _REDRAW_INTERVAL:
            bar.refresh()
            drawn_at = time.monotonic()

    with bar:
        task = bar.add_task(label, total=total)
        if may_prompt:
            console.show_cursor()
        yield show
