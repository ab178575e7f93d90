"""Search for one double spend in each stack: `python -m benchmarks.bugs.stacks`."""

import argparse
import sys

from benchmarks.bugs.stacks.catalogue import STACKS
from benchmarks.bugs.stacks.figures import PARTS, measure
from benchmarks.measuring import Row, add_effort, exit_status, table


def main() -> int:
    """Print the rows; the status is 1 if one misses its target."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.bugs.stacks", description=__doc__)
    parser.add_argument("--only", default="", help="a part of the names of the stacks")
    parser.add_argument("--part", choices=PARTS, action="append", help="may be given again")
    add_effort(parser)
    options = parser.parse_args()
    stacks = [stack for stack in STACKS if options.only in stack.name]
    rows: list[Row] = []
    for row in measure(options.effort, stacks, options.part or PARTS):
        print(f"{row.what}: {row.value:.3g} {row.unit}; {row.detail}", file=sys.stderr)
        rows.append(row)
    print(table(rows))
    return exit_status(rows, options.effort)


if __name__ == "__main__":
    sys.exit(main())
