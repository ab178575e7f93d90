"""`pytest --races` on the unchanged server of Prefect.

`prefect_requests` has 18 ordinary requests, without an assertion. They run in the environment of
Prefect, which `make prefect` installs. Times are those of the processor, without the server's, and
without what the same requests take with no search.
"""

from __future__ import annotations

import os
import re
import resource
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple

from benchmarks.measuring import Effort, Row, at_least
from benchmarks.on_postgres import support

TOPIC = "races"

HERE: Final = Path(__file__).parent
PYTHON: Final = HERE.parents[1] / ".venv/share/prefect/bin/python"
SEEDS: Final = 3

BUGS: Final = (
    r"data +PATCH \S+/labels with .*\s+flow_run\.labels",
    r"data +POST \S+/queues with .*\s+work_queue\.priority",
    r"data .*\s+concurrency_limit_v2\.denied_slots",
    r"error +POST /concurrency_limits/ twice",
)
"""A pattern for the row of each bug in the table of `--races`. A long row has two lines."""


class Measurement(NamedTuple):
    output: str
    seconds: float


def _pytest(effort: Effort, url: str, *arguments: str) -> Measurement:
    options = "-q", "-c", os.devnull, "--rootdir=.", "--noconftest", "--import-mode=importlib"
    test = effort.size("test_requests", tiny="test_one_request")
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    with TemporaryDirectory() as folder:
        result = subprocess.run(
            [PYTHON, "-m", "pytest", *options, f"{HERE}/prefect_requests.py::{test}", *arguments],
            cwd=folder,
            env=os.environ | {"RACES_DATABASE": url, "PREFECT_HOME": folder},
            stdout=subprocess.PIPE,
            text=True,
            check=False,  # it fails if it finds a race
        )
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    has_found_race = "\nrace (" in result.stdout  # such a report fails the test
    if "1 passed" not in result.stdout and not has_found_race:
        raise AssertionError(f"the requests have failed:\n{result.stdout}")
    seconds = after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
    return Measurement(result.stdout, seconds)


async def rows(effort: Effort) -> list[Row]:
    made: list[Row] = []
    with support("postgres_node").new_postgres(settings=["--deadlock_timeout=200ms"]) as node:
        plain = 0.0
        if not effort.is_tiny:  # each start of Prefect takes many seconds
            _pytest(effort, node.new_database())  # Python compiles the modules
            plain = _pytest(effort, node.new_database()).seconds
        for seed in range(effort.times(SEEDS)):
            url = node.new_database()
            output, seconds = _pytest(effort, url, f"--races={url}", f"--effactor-seed={seed}")
            _, heading, table = output.rpartition("= races =")
            if not heading:
                raise AssertionError(f"no races were searched:\n{output}")
            print(table, file=sys.stderr)
            missed = [pattern for pattern in BUGS if not re.search(pattern, table)]
            detail = f"missed: {', '.join(missed)}" if missed else ""
            what = f"Prefect, seed {seed}"
            made.append(
                Row(TOPIC, what, len(BUGS) - len(missed), "bugs", detail, at_least(len(BUGS)))
            )
            made.append(Row(TOPIC, what, seconds - plain, "s", "of CPU"))
    return made
