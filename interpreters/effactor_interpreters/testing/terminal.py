"""Write to pytest's terminal while a test runs, although its output is captured."""

from __future__ import annotations

import sys
from contextlib import contextmanager, nullcontext
from functools import partial
from typing import TYPE_CHECKING, Final

import pytest

from effactor_interpreters.current_test import Terminal

if TYPE_CHECKING:
    from collections.abc import Generator

_QUIET_PERIOD: Final = 1.0
"""For how many seconds an analysis shows nothing, if the test may expect its failure."""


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
    if not is_explored or item.get_closest_marker("xfail"):
        return Terminal(partial(_write_line, config), _QUIET_PERIOD, no_failures)
    is_worker = hasattr(config, "workerinput")
    write_line = _write_line_of_worker if is_worker else _write_line
    return Terminal(partial(write_line, config), 0.0, no_failures)


def _write_line(config: pytest.Config, line: str) -> None:
    if config.pluginmanager.get_plugin("terminalreporter") is None:
        return
    writer = config.get_terminal_writer()
    with uncaptured(config):
        if writer.width_of_current_line:
            writer.line()
        writer.line(line)
        writer.flush()


def _write_line_of_worker(config: pytest.Config, line: str) -> None:
    """Write to stderr, because the stdout of a worker of pytest-xdist goes nowhere.

    https://pytest-xdist.readthedocs.io/en/stable/known-limitations.html
    """
    with uncaptured(config):
        print(line, file=sys.__stderr__, flush=True)
