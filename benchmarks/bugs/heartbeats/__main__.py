"""Count the orders until each bug is found.

For example: `python -m benchmarks.bugs.heartbeats tuning stale_vote`.
"""

import argparse
from dataclasses import replace

from benchmarks.bugs import actorbugs
from benchmarks.bugs.actorbugs import Bug
from benchmarks.bugs.actorbugs.arguments import count
from benchmarks.bugs.heartbeats.catalogue import BESIDE_HEARTBEATS, FOR_TUNING, HELD_OUT, MODELS
from benchmarks.bugs.heartbeats.figures import ORDERS, SEEDS, TOPIC, found_row, search_each, twin_of
from benchmarks.measuring import Row, table

SELECTIONS: dict[str, tuple[Bug, ...]] = {
    "tuning": FOR_TUNING,
    "held-out": HELD_OUT,
    "beside": BESIDE_HEARTBEATS,
    "actorbugs": actorbugs.BUGS,
    **{bug.name: (bug,) for bug in (*MODELS, *BESIDE_HEARTBEATS)},
}


def main(topic: str, selections: dict[str, tuple[Bug, ...]]) -> None:
    """Print the first failing run of each search, and a row for each name."""
    parser = argparse.ArgumentParser(
        prog=f"python -m benchmarks.bugs.{topic}", description=main.__doc__
    )
    parser.add_argument("names", choices=selections, nargs="+", metavar="NAME", help="%(choices)s")
    parser.add_argument("--seeds", type=int, nargs="+", default=SEEDS, help="one search for each")
    parser.add_argument("--limit", type=count, default=ORDERS, help="orders to try with a seed")
    parser.add_argument("--twins", action="store_true", help="search the fixed twins instead")
    options = parser.parse_args()
    rows: list[Row] = []
    for name in options.names:
        bugs = [twin_of(bug) if options.twins else bug for bug in selections[name]]
        outcomes = search_each(bugs, options.limit, options.seeds)
        row = found_row(f"{name}: failures found in {options.limit} orders", outcomes)
        rows.append(replace(row, topic=topic))
    print(table(rows))


if __name__ == "__main__":
    main(TOPIC, SELECTIONS)
