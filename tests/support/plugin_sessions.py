"""The fixture `session` runs pytest, with effactor's plugin, on a file of tests.

The root conftest.py loads it.
"""

import importlib.metadata
import os
import shutil
import sys
from collections.abc import Callable
from functools import cache
from pathlib import Path
from typing import Final

import pytest
from sessions import ENVIRONMENT, plugin_options

type Session = Callable[..., pytest.RunResult]

LOST_UPDATE: Final = """
import pytest
from racing_scenarios import Counter, add_one

def lose(sim, clients=2):
    counter = sim.spawn(Counter, "counter")
    sim.run_all([add_one(counter) for _ in range(clients)])
    return sim.actor(counter).n
"""

STRICT: Final = ("--asyncio-mode=strict", "-oasyncio_default_fixture_loop_scope=function")
AUTO: Final = ("--asyncio-mode=auto", "-oasyncio_default_fixture_loop_scope=function")
# For tests that pass, where it does not matter in how many schedules.
FEW: Final = "--effactor-schedules=30"


@cache
def _packages_with_plugins() -> list[importlib.metadata.Distribution]:
    installed = importlib.metadata.distributions()
    return [each for each in installed if each.entry_points.select(group="pytest11")]


@pytest.fixture
def session(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch, pytestconfig: pytest.Config
) -> Session:
    """Write a file of tests and run pytest on it, in this process if no others are needed."""
    here = str(Path(__file__).parent)
    monkeypatch.setattr(sys, "path", [here, *sys.path])
    monkeypatch.setenv("PYTHONPATH", os.pathsep.join([here, os.environ.get("PYTHONPATH", "")]))
    for name, value in ENVIRONMENT.items():
        monkeypatch.setenv(name, value)
    # What Hypothesis has learned of effactor's modules takes each worker seconds to learn again.
    monkeypatch.setenv("HYPOTHESIS_STORAGE_DIRECTORY", str(pytestconfig.rootpath / ".hypothesis"))

    def run(body: str, *arguments: str, name: str = "test_it") -> pytest.RunResult:
        pytester.makepyfile(**{name: LOST_UPDATE + body})
        # pytest 8 takes a file for unchanged if it has the same size, and is of the same second.
        shutil.rmtree(pytester.path / "__pycache__", ignore_errors=True)
        if not any("asyncio" in argument for argument in arguments):
            arguments = (*arguments, *STRICT)
        # A session with workers needs a process of its own: they get the `sys.path` with which
        # xdist was first imported.
        if any(argument.startswith("-n") for argument in arguments):
            return pytester.runpytest_subprocess(*plugin_options(), *arguments)
        options = plugin_options()
        packages = _packages_with_plugins()
        with monkeypatch.context() as patch:
            # For each `-p`, pytest would read the entry points of all that is installed.
            patch.setattr(importlib.metadata, "distributions", lambda: packages)
            return pytester.runpytest(*options, *arguments)

    return run


def kept(pytester: pytest.Pytester, name: str = "test_it") -> list[str]:
    """Read the lines of kept tokens."""
    file = pytester.path / ".effactor/regressions" / f"{name}.txt"
    if not file.exists():
        return []
    lines = file.read_text(encoding="utf-8").splitlines()
    return [line for line in lines if not line.startswith("#")]


def command_of(result: pytest.RunResult) -> list[str]:
    """Find the arguments of the command that replays the one failure."""
    (line,) = {line for line in result.outlines if line.startswith("  replay:  pytest ")}
    return line.split()[2:]
