"""Show that `pytest --races` is working: with a bar on a terminal, and with lines in a log.

Invariant: without a terminal, a search is never silent for 30 seconds.

Rejected: a thread that prints. It would be alive when pytest's process forks, and tests would see
it. Instead, the session calls `Progress.tick` while it waits for a child process.
"""

import os
from contextlib import AbstractContextManager, nullcontext

# freezegun and time-machine replace the clocks of `time`, but not this one.
from os import times
from typing import Final

import pytest

_LINE_INTERVAL: Final = 20.0
"""The seconds between two lines. The rest of the 30 is for restoring a database, without a tick."""

_BAR_WIDTH: Final = 20  # in characters


class Progress:
    """The progress of a session's search."""

    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._started_at = times().elapsed
        self._printed_at = self._started_at
        self._tried = 0
        self._current = ""

    def on_pair(self, name: str, position: int, total: int) -> None:
        """Show that a pair is next. *position* counts from 0, among the *total* of its test."""
        self._current = name
        bar = ("#" * (_BAR_WIDTH * position // total)).ljust(_BAR_WIDTH, "-")
        self._draw(f" races [{bar}] {position}/{total} {name}")

    def on_result(self) -> None:
        """Count a pair that was tried."""
        self._tried += 1

    def on_test_raced(self) -> None:
        """Erase the bar, because the test has no further pairs."""
        self._current = ""
        self._draw("")

    def tick(self) -> None:
        """Print a line if the output is no terminal, and the last line is old enough."""
        now = times().elapsed
        reporter = self._reporter()
        if reporter is None or reporter.isatty or now - self._printed_at < _LINE_INTERVAL:
            return
        self._printed_at = now
        text = f"races: {now - self._started_at:.0f} s, pairs tried: {self._tried}"
        if self._current:
            text += f", now {self._current}"
        writer = self._config.get_terminal_writer()
        with self._uncaptured():
            reporter.ensure_newline()
            if writer.width_of_current_line:  # pytest does not end the line of dots of `-q`
                writer.line()
            writer.line(text)
            writer.flush()

    def _draw(self, text: str) -> None:
        """Draw at the end of pytest's current line, without moving the cursor."""
        reporter = self._reporter()
        if reporter is None or not reporter.isatty or self._config.get_verbosity() < 0:
            return
        writer = self._config.get_terminal_writer()
        room = max(0, writer.fullwidth - writer.width_of_current_line - 1)
        with self._uncaptured():
            # Bypass pytest's writer, which would add these characters to its line width. The escape
            # codes save the cursor, erase the rest of the line, and restore the cursor.
            os.write(1, f"\x1b7{text[:room]}\x1b[K\x1b8".encode(errors="replace"))

    def _reporter(self) -> pytest.TerminalReporter | None:
        return self._config.pluginmanager.get_plugin("terminalreporter")

    def _uncaptured(self) -> AbstractContextManager[None]:
        capturing = self._config.pluginmanager.get_plugin("capturemanager")
        return capturing.global_and_fixture_disabled() if capturing else nullcontext()
