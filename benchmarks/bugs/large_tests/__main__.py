"""Search the planted races of some styles.

For example: `python -m benchmarks.bugs.large_tests tasks --seeds 7 8`.
"""

import argparse
import sys

from benchmarks.bugs.large_tests.figures import style_rows, timed_rows
from benchmarks.bugs.large_tests.styles import STYLES
from benchmarks.measuring import FULL, TINY, Row, exit_status, table


def main() -> int:
    """Print the rows; the status is 1 if one misses its target."""
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks.bugs.large_tests", description=__doc__
    )
    parser.add_argument("styles", choices=[*STYLES, "timed"], nargs="+")
    parser.add_argument("--seeds", type=int, nargs="+", default=[0], help="each draws other tests")
    parser.add_argument("--tiny", action="store_true", help="only show that the benchmark works")
    options = parser.parse_args()
    effort = TINY if options.tiny else FULL
    rows: list[Row] = []
    for style in options.styles:
        if style == "timed":
            rows += timed_rows(effort, options.seeds)
        else:
            rows += style_rows(effort, style, options.seeds)
    print(table(rows))
    return exit_status(rows, effort)


if __name__ == "__main__":
    sys.exit(main())
