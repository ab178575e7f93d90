"""Measure each topic in a process of its own, and print its rows as soon as it has ended."""

import argparse
import multiprocessing
import os
import platform
import sys
import time
import traceback
from concurrent.futures import ProcessPoolExecutor

from benchmarks.catalogue import MODULES, measure
from benchmarks.measuring import Effort, Row, add_effort, exit_status, table


def main(arguments: list[str] | None = None) -> int:
    """Run the benchmarks.

    Args:
        arguments: Of the command line; None for those of the process.

    Returns:
        The exit status: 1 if a topic has failed, or if `--check` was given and a row misses its
        target.
    """
    parser = argparse.ArgumentParser(prog="python -m benchmarks", description=__doc__)
    parser.add_argument(
        "--only", choices=MODULES, nargs="+", action="extend", metavar="TOPIC", help="%(choices)s"
    )
    parser.add_argument(
        "--check", action="store_true", help="exit with status 1 if a row misses its target"
    )
    add_effort(parser)
    options = parser.parse_args(arguments)
    began = time.perf_counter()
    rows: list[Row] = []
    failed: list[str] = []
    for topic in options.only or MODULES:
        measured = _report(topic, options.effort)
        if measured:
            rows += measured
        else:
            failed.append(topic)
    missed = sum(not row.ok for row in rows)
    print(f"{_machine()}; {time.perf_counter() - began:.0f} s; {missed} targets missed")
    if failed:
        print(f"failed: {', '.join(failed)}")
        return 1
    return exit_status(rows, options.effort) if options.check else 0


def _report(topic: str, effort: Effort) -> list[Row]:
    """Measure a topic, and print its rows or its error. Return no rows if it has failed."""
    print(f"measuring {topic} ...", file=sys.stderr)
    began = time.perf_counter()
    rows: list[Row] = []
    try:
        with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as process:
            rows = process.submit(measure, topic, effort).result()
    except Exception:
        traceback.print_exc()
    print(table(rows) if rows else f"{topic} FAILED")
    print(f"  {topic} took {time.perf_counter() - began:.0f} s\n", flush=True)
    return rows


def _machine() -> str:
    python = f"{platform.python_implementation()} {platform.python_version()}"
    return f"{python}, {platform.machine()}, {os.cpu_count()} cores"


if __name__ == "__main__":
    sys.exit(main())
