"""Whether the fixed twins pass: `python -m benchmarks.actorbugs.twins`.

Each must pass so many schedules, or all there are. A failure would be a false alarm.
"""

from __future__ import annotations

import argparse
import sys

from benchmarks.actorbugs.arguments import count, named, programs
from effactor.interpreters import explore


def main(arguments: list[str] | None = None) -> int:
    """Explore the twins, and print a line for each.

    Args:
        arguments: Of the command line; None for those of the process.

    Returns:
        The exit status: 1 if one has failed.
    """
    parser = argparse.ArgumentParser(prog="python -m benchmarks.actorbugs.twins")
    programs(parser)
    parser.add_argument("--schedules", type=count, default=20_000, help="of each, at most")
    options = parser.parse_args(arguments)
    bugs = named(options)
    failed = 0
    for bug in bugs:
        verdict = explore(bug.fixed, options.schedules, **bug.twin_conditions)
        failed += not verdict.ok
        print(f"{bug.name}: {verdict}", flush=True)
    print(f"{failed} of {len(bugs)} failed")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main())
