"""Each benchmark in a tiny size, so that we notice a broken one. No figure is judged.

The benchmarks run in the environment of `make bench-setup`, which has the libraries that they
compare with. A folder of `COMMANDS` has a test_tiny_benchmarks.py that runs its commands, in a part
of the gate that installs their servers.
"""

from __future__ import annotations

import shlex
import subprocess
from pathlib import Path
from typing import Final

import pytest

ROOT: Final = Path(__file__).parents[2]
PYTHON: Final = ROOT / ".venv/share/bench/bin/python"


def _topics(names: str) -> list[str]:
    return [f"benchmarks --tiny --only {name}" for name in names.split()]


COMMANDS: Final = {
    "live": [
        *_topics("service asks tells production memory blocking load programs combinators"),
        *_topics("calls others engine starting neighbors"),
        "benchmarks.neighbors --tiny --only spawn",
    ],
    "simulation": [
        *_topics("simulator search-processes long-runs heartbeats clusters"),
        "benchmarks.actorbugs --only lost_update --seeds 1",
        "benchmarks.heartbeats late_report --seeds 0 --limit 2",
        "benchmarks.clusters split_brain --seeds 0 --limit 2",
        "benchmarks.large_tests programs tasks threads 'durable runs' timed --tiny",
        "benchmarks.published_bugs --only one_writer --seeds 1 --limit 100",
    ],
    "durable": [
        *_topics("durable busy-runs checkpoints inboxes on_postgres commits replicas"),
        *_topics("values check jobs queues progress temporal wide"),
    ],
    "durable/own_database": _topics("transactions django run_pages"),
    "databases": [
        *_topics("databases stacks"),
        "benchmarks.databases --tiny --part fixes",
        "benchmarks.stacks --tiny --part stacks",
    ],
    "streams": _topics("topics streams processes"),
    "stream_agents": _topics("kafka tables"),
    "hosts": _topics("hosts"),
}
"""What follows `python -m`, by the folder of the test that runs it."""


DEAR_COMMANDS: Final = _topics(
    "django replicas on_postgres queues kafka transactions databases stacks wide"
)
"""Each takes over ten seconds even in its tiny size, so only the campaign runs them."""


def each_command_of(folder: str) -> pytest.MarkDecorator:
    cases = [
        pytest.param(command, marks=[pytest.mark.campaign] if command in DEAR_COMMANDS else [])
        for command in COMMANDS[folder]
    ]
    return pytest.mark.parametrize("command", cases)


def run(command: str) -> None:
    """Run a benchmark, and fail if it does. pytest shows what it has printed."""
    assert PYTHON.exists(), "run `make bench-setup`"
    subprocess.run([PYTHON, "-m", *shlex.split(command)], cwd=ROOT, check=True)
