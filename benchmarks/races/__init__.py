"""`pytest --races` on the unchanged server of Prefect, beside the first prototype of that search.

* `prefect_requests`: 18 ordinary requests, without an assertion
* `prototype`: the simplest search for the same races, whose time is the baseline

Both run in the environment of Prefect, which `make prefect` installs. Times are those of the
processor, without the server's, and without what the same requests take with no search.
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

from benchmarks.measuring import Effort, Row
from benchmarks.on_postgres import support

TOPIC = "races"

HERE: Final = Path(__file__).parent
PYTHON: Final = HERE.parents[1] / ".venv/share/prefect/bin/python"
SEEDS: Final = 3
MAX_SHARE: Final = 0.5

BUGS: Final = {
    "a label is lost": r"data +PATCH \S+/labels with .*\s+flow_run\.labels",
    "two queues get one priority": r"data +POST \S+/queues with .*\s+work_queue\.priority",
    "a slot is counted as denied": r"data .*\s+concurrency_limit_v2\.denied_slots",
    "a 500": r"error +POST /concurrency_limits/ twice",
}
"""A pattern for the row of each bug in the table of `--races`. A long row has two lines."""


class Measurement(NamedTuple):
    output: str
    seconds: float


def _run(url: str, *arguments: str) -> Measurement:
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    with TemporaryDirectory() as folder:
        variables = {"RACES_DATABASE": url, "PREFECT_HOME": folder, "PYTHONPATH": str(HERE)}
        result = subprocess.run(
            [PYTHON, *arguments],
            cwd=folder,
            env=os.environ | variables,
            stdout=subprocess.PIPE,
            text=True,
            check=False,
        )
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    seconds = after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
    return Measurement(result.stdout, seconds)


def _pytest(url: str, *arguments: str) -> Measurement:
    options = "-q", "-c", os.devnull, "--rootdir=.", "--noconftest", "--import-mode=importlib"
    return _run(url, "-m", "pytest", *options, str(HERE / "prefect_requests.py"), *arguments)


async def rows(effort: Effort) -> list[Row]:
    if not PYTHON.exists():
        print("Prefect is not installed: `make prefect` brings it", file=sys.stderr)
        return []
    made: list[Row] = []
    with support("postgres_node").new_postgres(settings=["--deadlock_timeout=200ms"]) as node:
        _pytest(node.new_database())  # Python compiles the modules
        plain = _pytest(node.new_database()).seconds
        prototype = float(_run(node.new_database(), "-m", "prototype").output.split()[-1])
        for seed in range(effort.times(SEEDS)):
            url = node.new_database()
            output, seconds = _pytest(url, f"--races={url}", f"--effactor-seed={seed}")
            table = output.rpartition("= races =")[2]
            print(table, file=sys.stderr)
            missed = [bug for bug, line in BUGS.items() if not re.search(line, table)]
            detail = f"missed: {', '.join(missed)}" if missed else ", ".join(BUGS)
            what = f"Prefect, seed {seed}"
            made.append(Row(TOPIC, what, len(BUGS) - len(missed), "bugs", detail, len(BUGS)))
            detail = f"{seconds - plain:.0f} s of CPU against {prototype:.0f} s of the prototype"
            share = (seconds - plain) / prototype
            made.append(Row(TOPIC, what, share, "x as long", detail, MAX_SHARE, at_least=False))
    return made
