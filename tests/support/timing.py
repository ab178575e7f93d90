"""With `--durations`, also print the time of each file. The root conftest.py loads this."""

from collections import defaultdict

import pytest


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    if terminalreporter.config.getoption("durations") is None:
        return
    seconds_of_files: dict[str, float] = defaultdict(float)
    for reports in terminalreporter.stats.values():
        for report in reports:
            if isinstance(report, pytest.TestReport):
                file, _, _ = report.nodeid.partition("::")
                seconds_of_files[file] += report.duration
    terminalreporter.section("time of each file")
    for file in sorted(seconds_of_files, key=seconds_of_files.__getitem__, reverse=True):
        terminalreporter.line(f"{seconds_of_files[file]:.2f}s {file}")
