"""The parts of the gate and of the campaign: their tests, their servers, and what needs them.

    python tests/support/parts.py PART...

prints the targets of the Makefile that install the servers of those parts. That is before any
set-up, so this module imports only the standard library.
"""

import sys
from functools import cache
from pathlib import PurePosixPath
from typing import Final, NamedTuple


class Part(NamedTuple):
    """Some of the marked tests.

    Attributes:
        folders: Where its tests are, from the root of the repository.
        servers: Those that the gate installs for it, and the libraries that run beside ours.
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
        servers=("temporal", "postgres"),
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
        servers=("postgres", "pgbouncer", "redis-server"),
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
        servers=("kafka", "redis-server", "faust"),
    ),
    # Only the campaign runs the benchmarks. They are here because one of them needs Ray.
    "hosts": Part(folders=("tests/hosts", "tests/benchmark_runs"), servers=()),
    "docs": Part(
        folders=("docs", "tests/docs", "tests/durable/pages", "tests/tooling"),
        servers=("chromium", "postgres", "redis-server"),
    ),
    "simulation": Part(
        folders=(".",), servers=("postgres", "pgbouncer", "redis-server", "autogen")
    ),
}

GATE: Final = ("check", *PARTS, "versions")
"""All parts of the gate. .ci/run has the steps of each."""

_INTERPRETERS: Final = "interpreters/effactor_interpreters"

# The parts that a change in a file or folder needs besides `check`. The innermost entry decides.
# A path without an entry needs the whole gate, so what all code stands on is not listed: programs,
# actors, fibers, most of the runtime, and the helpers in tests/support.
NEEDED_BY: Final = {
    "effactor/agents": ("simulation", "sql"),
    "effactor/cli": ("sql", "streams", "docs"),
    "effactor/compat": ("simulation",),
    "effactor/django": ("sql",),
    "effactor/faults": ("simulation",),
    "effactor/flow": ("simulation", "sql"),
    "effactor/middleware": ("streams", "temporal", "simulation"),
    "effactor/moa.py": ("simulation",),
    "effactor/sqlalchemy": ("sql", "temporal"),
    "effactor/stream_agents": ("streams",),
    "effactor/streams": ("streams",),
    "effactor/topics": ("streams", "sql"),
    "effactor/traces": ("simulation", "docs"),
    f"{_INTERPRETERS}/brokers": ("streams",),
    f"{_INTERPRETERS}/dry_run": ("simulation",),
    f"{_INTERPRETERS}/durable": ("sql", "temporal"),
    f"{_INTERPRETERS}/durable/pages": ("docs", "sql"),
    f"{_INTERPRETERS}/durable/performing": ("sql", "temporal", "versions"),
    f"{_INTERPRETERS}/durable/sql": ("sql",),
    f"{_INTERPRETERS}/durable/temporal": ("temporal",),
    f"{_INTERPRETERS}/hosts": ("hosts", "simulation"),  # the simulator runs hosts too
    f"{_INTERPRETERS}/redis": ("streams",),
    f"{_INTERPRETERS}/runtime/persistence": ("sql", "simulation"),
    f"{_INTERPRETERS}/simulation": ("simulation",),
    f"{_INTERPRETERS}/simulation/internals": ("simulation", "versions"),
    f"{_INTERPRETERS}/simulation/sandbox": ("simulation", "sql", "versions"),
    f"{_INTERPRETERS}/simulation/servers": ("simulation", "sql"),
    f"{_INTERPRETERS}/storage": ("sql", "temporal", "simulation"),
    f"{_INTERPRETERS}/testing": ("simulation", "sql"),
    f"{_INTERPRETERS}/testing/races": ("sql",),
    "interpreters/README.md": ("docs",),
    ".github": ("docs", "versions"),
    "benchmarks": ("simulation", "sql", "docs"),
    "docs": ("docs",),
    "docs/examples": ("docs", "sql", "streams", "versions"),
    "docs/start": ("docs", "versions"),
    "notebooks": ("docs",),
    "CHANGELOG.md": ("docs",),
    "CONTRIBUTING.md": ("docs",),
    "README.md": ("docs", "versions"),
    "SECURITY.md": ("docs",),
}


@cache  # it is called for each test
def part_of(path: str, *, is_on_temporal: bool) -> str:
    """Name the part of a test in the file with this path, from the root of the repository."""
    names = (name for name in PARTS if is_on_temporal or name != "temporal")
    return max(names, key=lambda name: PARTS[name].depth_of(path))


def parts_of_file(path: str) -> set[str]:
    """Name the parts that can have tests of this file."""
    return {part_of(path, is_on_temporal=False), part_of(path, is_on_temporal=True)}


if __name__ == "__main__":
    for name in sys.argv[1:]:
        if name not in PARTS:
            sys.exit(f"PART={name} has no marked tests; name some of {', '.join(PARTS)}")
        print(*PARTS[name].servers)  # noqa: T201
