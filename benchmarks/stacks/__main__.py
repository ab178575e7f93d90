"""Search for one double spend in each stack: `python -m benchmarks.stacks`."""

from __future__ import annotations

import argparse
import sys

from benchmarks.measuring import FULL, QUICK, Row, table
from benchmarks.stacks.catalogue import STACKS
from benchmarks.stacks.figures import PARTS, measure


def main() -> int:
    """Print the rows; the status is 1 if one misses its target."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.stacks", description=__doc__)
    parser.add_argument("--only", default="", help="a part of the names of the stacks")
    parser.add_argument("--part", choices=PARTS, action="append", help="may be given again")
    parser.add_argument("--quick", action="store_true", help="fewer runs of the fixes")
    options = parser.parse_args()
    stacks = [stack for stack in STACKS if options.only in stack.name]
    rows: list[Row] = []
    for row in measure(QUICK if options.quick else FULL, stacks, options.part or PARTS):
        print(f"{row.what}: {row.value:.3g} {row.unit}; {row.detail}", file=sys.stderr)
        rows.append(row)
    print(table(rows))
    return 0 if all(row.ok for row in rows) else 1


if __name__ == "__main__":
    sys.exit(main())
