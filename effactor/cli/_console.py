"""What the command prints: results, errors, logs and progress; and its exit statuses.

`effactor --help` loads this module, so rich is imported only where it is used.
"""

from __future__ import annotations

import logging
import os
import sys
from contextlib import contextmanager, redirect_stdout, suppress
from typing import TYPE_CHECKING, Any, Final, TextIO, cast

import click
from typing_extensions import override

from effactor._quoting import printable

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from rich.console import RenderableType


FINE: Final = 0
FOUND: Final = 1
"""An exception, or a schedule that fails."""
WRONG_INPUT: Final = 2
"""Also an output that cannot be written."""
INTERRUPTED: Final = 130
"""From the keyboard; 128 + SIGINT, as shells have it."""


class WrongInput(click.ClickException):
    """What the user gave cannot be used; the message says why, in one line."""


def check_extras(error: BaseException | None) -> None:
    """Raise `WrongInput` if an error, or one of its causes, says which extra to install."""
    found = [error]
    for each in found:
        if isinstance(each, ImportError) and "pip install 'effactor[" in str(each):
            raise WrongInput(str(each)) from None
        causes = getattr(each, "__cause__", None), *getattr(each, "exceptions", ())
        found += [it for it in causes if isinstance(it, BaseException) and it not in found]


_WIDTH: Final = 120  # of a file or a pipe, which has none of its own


class _Stdout:
    """The standard output. It stores the error of a failed write.

    The user's code may have printed the text. Then its exception has the same cause.
    """

    def __init__(self, stream: TextIO) -> None:
        self._stream = stream
        self.error: OSError | None = None

    def __getattr__(self, name: str) -> Any:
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
def whole_output() -> Generator[None]:
    """Make sure that stdout takes all that is printed in the block.

    Raises:
        WrongInput: If it does not: a pipe is closed, or a disk full.
    """
    # A shell may close it: `effactor ... >&-`.
    stdout: TextIO = sys.stdout or open(os.devnull, "w", encoding="utf-8")  # noqa: PTH123, SIM115
    watched: Any = _Stdout(stdout)
    with redirect_stdout(watched):
        _reconfigure(errors="backslashreplace")  # a name may have what the encoding has not
        try:
            yield
        finally:
            with suppress(OSError):
                watched.flush()
            check_output()


def check_output() -> None:
    """Check that stdout has taken all that was printed so far."""
    error: OSError | None = getattr(sys.stdout, "error", None)
    if error is not None:
        # Python would try again when it ends, and print a traceback.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        raise WrongInput(f"cannot write to stdout: {error.strerror}")


def text(lines: str) -> None:
    """Print text to stdout, never wrapped, for people."""
    _write(f"{printable(lines)}\n")


def output(part: RenderableType, *, wraps: bool = True) -> None:
    """Print a table or styled text. It has no colour in a file or pipe, nor with `NO_COLOR`."""
    from rich.console import Console

    console = Console(markup=False, highlight=False, soft_wrap=not wraps)
    if not console.is_terminal:
        console.width = _WIDTH
    with console.capture() as shown:
        console.print(part)
    _write(shown.get())


def story(lines: str, colour: str) -> None:
    """Print the result of a search: what was found, until the first empty line, in colour."""
    from rich.text import Text

    finding, _, rest = printable(lines).partition("\n\n")
    output(Text.assemble((finding, colour), f"\n\n{rest}"), wraps=False)


def answer(content: str) -> None:
    """Print to stdout what the user's program returned: as it is, but to a terminal."""
    _write(f"{printable(content) if sys.stdout.isatty() else content}\n")


def document(content: str) -> None:
    """Print to stdout what other programs read, such as YAML: in UTF-8."""
    _reconfigure(encoding="utf-8")
    answer(content)


def _write(content: str) -> None:
    sys.stdout.write(content)
    sys.stdout.flush()  # before anything goes to stderr


def _reconfigure(**how: str) -> None:
    with suppress(AttributeError):  # it is no file where `main` is called from Python
        cast("Any", sys.stdout).reconfigure(**how)


def error(lines: str) -> None:
    """Print text to stderr."""
    click.echo(printable(lines), err=True)


json_option: Final = click.option("--json", "as_json", is_flag=True, help="Print JSON.")


class _Printable(logging.Formatter):
    """Writes names and messages so that a terminal obeys nothing in them."""

    @override
    def format(self, record: logging.LogRecord) -> str:
        return printable(super().format(record))


def _show_log(_context: click.Context, _option: click.Parameter, level: str) -> None:
    log = logging.StreamHandler()
    log.setFormatter(_Printable("%(levelname)s %(name)s: %(message)s"))
    logging.basicConfig(level=level.upper(), handlers=[log])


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
def progress(label: str, total: int | None) -> Generator[Callable[[int], None]]:
    """Show progress on stderr while the block runs, if that is a terminal.

    Args:
        total: The total number; None if unknown.
    """
    from rich import progress as bars
    from rich.console import Console

    console = Console(stderr=True)
    bar = bars.Progress(
        bars.SpinnerColumn(),
        bars.TextColumn("{task.description}", markup=False),
        bars.BarColumn(),
        bars.MofNCompleteColumn(),
        bars.TaskProgressColumn(show_speed=True),  # the speed, if there is no total
        bars.TimeElapsedColumn(),
        console=console,
        disable=not console.is_terminal,
        transient=True,
        # What the user's code prints must stay on stdout when that is a pipe.
        redirect_stdout=sys.stdout.isatty(),
    )
    with bar:
        task = bar.add_task(label, total=total)
        yield lambda done: bar.update(task, completed=done)
