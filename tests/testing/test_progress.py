"""Long tests say how far they have come."""

import sys

import pytest

from effactor import Do, free_sleep, program
from effactor.testing import crash_sweep
from effactor_interpreters.testing import session_summary
from effactor_interpreters.testing.session_summary import ProgressLine


class Terminal:
    def __init__(self) -> None:
        self.written: list[str] = []
        self.now = 100.0

    def progress(self, *, live: bool) -> ProgressLine:
        return ProgressLine(self.written.append, "test_x", 5000, live=live, clock=lambda: self.now)


def test_a_short_test_says_nothing() -> None:
    terminal = Terminal()
    progress = terminal.progress(live=True)
    terminal.now += 2.9
    progress(4000, 40_000)
    progress.end()
    assert terminal.written == []


def test_a_long_one_says_how_far_and_how_fast_in_one_line() -> None:
    terminal = Terminal()
    progress = terminal.progress(live=True)
    terminal.now += 4
    progress(1000, 10_000)
    terminal.now += 0.4
    progress(1100, 11_000)
    terminal.now += 0.1
    progress(1200, 12_000)
    progress.end()
    assert terminal.written == [
        "\rtest_x: 1,000 of 5,000 schedules, 250/s",
        "\rtest_x: 1,200 of 5,000 schedules, 267/s",
        "\r" + " " * 39 + "\r",
    ]


def test_a_file_gets_a_line_of_its_own_seldom() -> None:
    terminal = Terminal()
    progress = terminal.progress(live=False)
    for _ in range(14):
        terminal.now += 1
        progress(100, 1000)
    progress.end()
    assert [line.count("\n") for line in terminal.written] == [2, 1]


@program
def nap() -> Do[None]:
    yield from free_sleep(1)


@pytest.mark.thorough
@pytest.mark.parametrize("is_terminal", [True, False])
def test_a_crash_sweep_shows_a_bar_only_on_a_terminal(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, *, is_terminal: bool
) -> None:
    monkeypatch.setattr(session_summary, "QUIET_PERIOD", 0)
    monkeypatch.setattr(sys.stderr, "isatty", lambda: is_terminal)
    assert crash_sweep(nap(), max_downtime=0, cancel=False).ok
    written = capsys.readouterr().err
    assert (
        written.startswith(f"\rcrash_sweep: [{'#' * 20}] 1 of at least 1 runs")
        if is_terminal
        else not written
    )
