"""Search the planted races of one style: `python -m benchmarks.large_tests tasks --seeds 7 8`."""

from __future__ import annotations

import argparse
import sys

from benchmarks.large_tests.figures import shop_row, style_rows, timed_rows
from benchmarks.large_tests.styles import STYLES
from benchmarks.measuring import table


def main() -> int:
    """Print the rows; the status is 1 if one misses its target."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.large_tests", description=__doc__)
    parser.add_argument("style", choices=[*STYLES, "shop", "timed"])
    parser.add_argument("--seeds", type=int, nargs="+", default=[0], help="each draws other tests")
    options = parser.parse_args()
    if options.style == "shop":
        rows = [shop_row(options.seeds)]
    elif options.style == "timed":
        rows = list(timed_rows(options.seeds))
    else:
        rows = list(style_rows(options.style, options.seeds))
    print(table(rows))
    return 0 if all(row.ok for row in rows) else 1


if __name__ == "__main__":
    sys.exit(main())
