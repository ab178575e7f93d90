"""A plugin of pytest that writes what became of each test, as lines of JSON."""

from __future__ import annotations

import inspect
import json
import os
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

if TYPE_CHECKING:
    from collections.abc import Generator


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport(item: Any) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.when == "call" or not report.passed:
        line = {
            "test": item.nodeid,
            "outcome": report.outcome,
            "is_async": inspect.iscoroutinefunction(inspect.unwrap(item.function)),
            "seconds": report.duration,
            **getattr(report, "effactor_finding", {}),
        }
        with Path(os.environ["OUTCOMES"]).open("a", encoding="utf-8") as file:
            print(json.dumps(line), file=file)
    return report
