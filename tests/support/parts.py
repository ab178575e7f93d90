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

    def depth_of(self, path: str) -> int:
        """Return the depth of its innermost folder that has this file, or -1 if none has."""
        folders = filter(PurePosixPath(path).is_relative_to, self.folders)
        return max((len(PurePosixPath(folder).parts) for folder in folders), default=-1)


# A test belongs to the part with its innermost folder. If two parts have that folder, it belongs to
# the first, but `temporal` takes only tests on Temporal.
PARTS: Final = {
    "temporal": Part(
        folders=("tests/durable", "tests/middleware"),
        servers=("temporal", "postgres", "bench-setup"),
    ),
    "sql": Part(
        folders=(
            "tests/durable",
            "tests/durable/in_django",
            "tests/cli",
            "tests/databases",
            "tests/races",
            "tests/replicas",
            "tests/storage",
        ),
        servers=("postgres", "pgbouncer", "redis-server", "bench-setup"),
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
        folders=("docs", "tests/docs", "tests/durable/pages", "tests/tooling"),
        servers=("chromium", "postgres", "redis-server"),
    ),
    "simulation": Part(
        folders=(".",), servers=("postgres", "pgbouncer", "redis-server", "bench-setup")
    ),
}


def part_of(path: str, *, is_on_temporal: bool) -> str:
    """Name the part of a test in the file with this path, from the root of the repository."""
    names = (name for name in PARTS if is_on_temporal or name != "temporal")
    return max(names, key=lambda name: PARTS[name].depth_of(path))


if __name__ == "__main__":
    if sys.argv[1] not in PARTS:
        sys.exit(f"PART={sys.argv[1]} has no marked tests; name one of {', '.join(PARTS)}")
    print(*PARTS[sys.argv[1]].servers)  # noqa: T201
