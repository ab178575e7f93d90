"""The parts of the gate and of the campaign that run marked tests: their folders and servers.

    python tests/support/parts.py PART

prints the targets of the Makefile that install the servers of a part. That is before any set-up,
so this module imports only the standard library.
"""

from __future__ import annotations

import sys
from pathlib import PurePosixPath
from typing import Final, NamedTuple


class Part(NamedTuple):
    """Some of the marked tests.

    Attributes:
        folders: Where its tests are, from the root of the repository.
        servers: Those that the gate installs for it, and the environments of its benchmarks.
    """

    folders: tuple[str, ...]
    servers: tuple[str, ...]

    def has_file(self, path: str) -> bool:
        return any(PurePosixPath(path).is_relative_to(folder) for folder in self.folders)


_OF_DURABLE_RUNS: Final = ("tests/durable", "tests/durable_agents", "tests/own_database")

# A test belongs to the first part that has its folder, but `temporal` takes only tests on Temporal.
PARTS: Final = {
    "temporal": Part(
        folders=(*_OF_DURABLE_RUNS, "tests/middleware"),
        servers=("temporal", "postgres", "bench-setup"),
    ),
    "sql": Part(
        folders=(
            *_OF_DURABLE_RUNS,
            "tests/in_django",
            "tests/cli",
            "tests/databases",
            "tests/races",
            "tests/replicas",
            "tests/storage",
        ),
        servers=("postgres", "pgbouncer", "redis-server", "bench-setup", "prefect"),
    ),
    "streams": Part(
        folders=(
            "tests/brokers",
            "tests/middleware",
            "tests/redis_mailboxes",
            "tests/stream_agents",
            "tests/streams",
            "tests/topics",
        ),
        servers=("kafka", "redis-server", "bench-setup", "faust"),
    ),
    "hosts": Part(folders=("tests/hosts",), servers=("bench-setup",)),
    "docs": Part(
        folders=("docs", "tests/docs", "tests/pages", "tests/support"),
        servers=("chromium", "postgres", "redis-server"),
    ),
    "simulation": Part(
        folders=(".",), servers=("postgres", "pgbouncer", "redis-server", "bench-setup")
    ),
}


def part_of(path: str, *, is_on_temporal: bool) -> str:
    """Name the part of a test in the file with this path, from the root of the repository."""
    names = (name for name in PARTS if is_on_temporal or name != "temporal")
    return next(name for name in names if PARTS[name].has_file(path))


if __name__ == "__main__":
    if sys.argv[1] not in PARTS:
        sys.exit(f"PART={sys.argv[1]} has no marked tests; name one of {', '.join(PARTS)}")
    print(*PARTS[sys.argv[1]].servers)  # noqa: T201
