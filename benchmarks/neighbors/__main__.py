"""Write the costs with many neighbors as a table: `python -m benchmarks.neighbors`."""

import argparse
import asyncio
import gc
from pathlib import Path

from benchmarks.measuring import MICRO, add_effort
from benchmarks.neighbors import TABLES
from benchmarks.neighbors.scenes import FEW, LIMIT, MANY, Cost, measure

PAGE = Path(__file__).parents[1] / "README.md"
HEADER = f"| operation | neighbors | µs with {FEW} | ratio with {MANY:,} |"
RULE = "|---|---|---|---|"


def main() -> None:
    """Measure the operations, and print a row of Markdown for each."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.neighbors", description=__doc__)
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--only", default="", help="a part of the names of the rows' functions")
    choice.add_argument("--write", action="store_true", help="replace the figures in README.md")
    add_effort(parser)
    options = parser.parse_args()
    # Else each collection spends longer on the imported modules than on the measured objects.
    gc.collect()
    gc.freeze()
    print(HEADER, RULE, sep="\n")
    costs: list[Cost] = []
    for table in TABLES:
        for operation in table.operations:
            if options.only in operation.prepare.__name__:
                cost = asyncio.run(measure(operation, options.effort))
                print(_line(cost), flush=True)
                costs.append(cost)
    if options.write:
        _replace_figures(_figures(costs))


def _figures(costs: list[Cost]) -> str:
    """Return a table of the operations above the limit, and a sentence about the others."""
    rows = [_line(cost) for cost in costs if cost.ratio > LIMIT]
    others = [cost.ratio for cost in costs if cost.ratio <= LIMIT]
    summary = (
        f"The other {len(others)} operations have ratios "
        f"from {min(others):.1f} to {max(others):.1f}."
    )
    return "\n".join([HEADER, RULE, *rows, "", summary])


def _replace_figures(figures: str) -> None:
    page = PAGE.read_text("utf-8")
    begin = page.index(HEADER)
    end = page.index("\n\n## ", begin)
    PAGE.write_text(page[:begin] + figures + page[end:], "utf-8")


def _line(cost: Cost) -> str:
    operation = cost.operation
    ratio = f"{cost.ratio:.1f}"
    if operation.reason:
        ratio = f"{ratio}: {operation.reason}"
    return f"| {operation.name} | {operation.neighbors} | {cost.with_few * MICRO:,.1f} | {ratio} |"


if __name__ == "__main__":
    main()
