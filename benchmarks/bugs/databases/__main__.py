"""Search a service with real databases for five bugs: `python -m benchmarks.bugs.databases`."""

import argparse
import sys

from benchmarks.bugs.databases.figures import PARTS, measure
from benchmarks.bugs.databases.scenarios import SCENARIOS
from benchmarks.measuring import Row, add_effort, exit_status, table


def main() -> int:
    """Print the rows; the status is 1 if one misses its target."""
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks.bugs.databases", description=__doc__
    )
    names = [scenario.name for scenario in SCENARIOS]
    parser.add_argument("--only", choices=names, action="append", help="may be given again")
    parser.add_argument("--part", choices=PARTS, action="append", help="may be given again")
    add_effort(parser)
    options = parser.parse_args()
    scenarios = [scenario for scenario in SCENARIOS if scenario.name in (options.only or names)]
    rows: list[Row] = []
    for row in measure(options.effort, scenarios, options.part or PARTS):
        print(f"{row.what}: {row.value:.3g} {row.unit}; {row.detail}", file=sys.stderr)
        rows.append(row)
    print(table(rows))
    return exit_status(rows, options.effort)


if __name__ == "__main__":
    sys.exit(main())
