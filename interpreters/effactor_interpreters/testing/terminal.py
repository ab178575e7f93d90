"""Write to pytest's terminal while a test runs, although its output is captured.

To repeat pytest's line of progress, we read a private attribute of its writer, if that has it.
"""

import sys
from collections.abc import Generator
from contextlib import contextmanager, nullcontext
from functools import partial
from typing import Final

import pytest

from effactor_interpreters.current_test import Terminal

_ERASE_LINE: Final = "\r\x1b[K"


@contextmanager
def uncaptured(config: pytest.Config) -> Generator[None]:
    """Suspend pytest's capturing of output."""
    capturing = config.pluginmanager.get_plugin("capturemanager")
    stdout = sys.stdout
    stderr = sys.stderr
    with capturing.global_and_fixture_disabled() if capturing else nullcontext():
        yield
    # Resuming has reset these two, so restore the redirection of the search or of the test.
    sys.stdout = stdout
    sys.stderr = stderr


def terminal_of(item: pytest.Item, *, is_explored: bool) -> Terminal:
    """Return where the searches of a test announce a failure.

    Args:
        is_explored: Whether the plugin runs the search, so that a failure fails the test.
    """
    config = item.config
    no_failures = (pytest.skip.Exception, pytest.xfail.Exception)
    is_unexpected = is_explored and not item.get_closest_marker("xfail")
    is_worker = hasattr(config, "workerinput")
    write_line = _write_line_of_worker if is_worker and is_unexpected else _write_line
    return Terminal(partial(write_line, config), no_failures)


def _write_line(config: pytest.Config, line: str) -> None:
    """Write *line* above pytest's line of progress, which then continues as if nothing happened."""
    if config.pluginmanager.get_plugin("terminalreporter") is None:
        return
    writer = config.get_terminal_writer()
    progress: str = getattr(writer, "_current_line", "")
    with uncaptured(config):
        if progress and sys.stdout.isatty():
            writer.write(_ERASE_LINE)
        elif writer.width_of_current_line:
            writer.line()
        writer.line(line)
        writer.write(progress)
        writer.flush()


def _write_line_of_worker(config: pytest.Config, line: str) -> None:
    """Write to stderr, because the stdout of a worker of pytest-xdist goes nowhere.

    https://pytest-xdist.readthedocs.io/en/stable/known-limitations.html
    """
    with uncaptured(config):
        print(line, file=sys.__stderr__, flush=True)
