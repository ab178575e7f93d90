"""The kind of a test decides when it runs. The root conftest.py loads this.

pyproject.toml describes the marks `search`, `process` and `campaign`. `make test` runs the tests
that have none of them, and the gate all but `campaign`. `make campaign` runs the parts below.
"""

from __future__ import annotations

import os
from collections import Counter
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

import pytest
from hypothesis import is_hypothesis_test

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from _pytest.fixtures import SubRequest

SERVERS: Final = {
    "redis_server",
    "start_redis",
    "kafka_server",
    "start_kafka",
    "secured_cluster",
    "postgres_server",
    "temporal_server",
}
"""The fixtures that start a server."""

FOLDERS_OF_PARTS: Final = {
    "sql": ("tests/cli", "tests/durable", "tests/durable_agents", "tests/storage"),
    "streams": (
        *("tests/brokers", "tests/redis_mailboxes", "tests/stream_agents", "tests/streams"),
        "tests/topics",
    ),
    "hosts": ("tests/hosts",),
    "docs": ("docs", "tests/docs", "tests/pages"),
}
"""All other folders belong to `simulation`. `temporal` takes its tests from those of `sql`."""

BUSY_SERVERS: Final = ("kafka", "temporal")
"""They take long to start and use the processor while they wait, so each has one group of tests."""

LONG_GROUPS: Final = {*BUSY_SERVERS, "tests/hosts/test_ray.py"}
"""The groups of `_group_of` that take minutes."""

_GROUP: Final = pytest.StashKey[str]()
_stop_of_group: dict[str, Callable[[], None]] = {}


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--part",
        choices=["simulation", "temporal", *FOLDERS_OF_PARTS],
        help="run one part of the campaign",
    )


def _has_mark(item: pytest.Item, *names: str) -> bool:
    return any(mark.name in names for mark in item.iter_markers())


def _needs_another_process(item: pytest.Item) -> bool:
    if isinstance(item, pytest.Function):
        return not SERVERS.isdisjoint(item.fixturenames)
    # It is a block of a page. Guides run commands, and use the group `libraries`.
    return item.path != item.config.rootpath / "README.md"


def _may_draw_other_cases(item: pytest.Item) -> bool:
    """Tell whether a campaign gives a test of the gate other seeds or more examples."""
    if not isinstance(item, pytest.Function) or _has_mark(item, "process"):
        return False
    if is_hypothesis_test(item.obj):
        return True
    is_search = _has_mark(item, "search") and "world" not in item.fixturenames
    return is_search and not {"scaled", "sized", "seeds", "SEED"}.isdisjoint(vars(item.module))


def _part_of_path(path: Path, root: Path) -> str:
    for part, folders in FOLDERS_OF_PARTS.items():
        if any(path.is_relative_to(root / folder) for folder in folders):
            return part
    return "simulation"


def _part_of(item: pytest.Item) -> str | None:
    """Return the part of the campaign that runs a test."""
    if not _has_mark(item, "campaign") and not _may_draw_other_cases(item):
        return None
    part = _part_of_path(item.path, item.config.rootpath)
    return "temporal" if part == "sql" and "temporal" in item.nodeid else part


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Do not import the tests of other parts, which would take half a minute."""
    part = config.getoption("part")
    if part is None or collection_path.is_dir():
        return None
    wanted = "sql" if part == "temporal" else part
    return True if _part_of_path(collection_path, config.rootpath) != wanted else None


def _group_of(item: pytest.Item) -> str:
    """Name the tests that run in one process of xdist.

    The blocks of a page build on each other, and the tests of a file share fixtures.
    """
    if isinstance(item, pytest.Function) and _has_mark(item, "process"):
        needs = " ".join([item.nodeid.lower(), *item.fixturenames])
        for server in BUSY_SERVERS:
            if server in needs:
                return server
    return item.nodeid.partition("::")[0]


def _distribute(items: list[pytest.Item]) -> None:
    """Group the tests for xdist. Those that wait come first, so no core is idle at the end."""
    groups = {item: _group_of(item) for item in items}
    waiting = {group for item, group in groups.items() if _has_mark(item, "process")}
    sizes = Counter(groups.values())

    def rank(item: pytest.Item) -> tuple[bool, bool, int]:
        group = groups[item]
        return group not in LONG_GROUPS, group not in waiting, -sizes[group]

    items.sort(key=rank)
    for item, group in groups.items():
        item.add_marker(pytest.mark.xdist_group(group))
        item.stash[_GROUP] = group


@pytest.hookimpl(tryfirst=True)  # before -m selects, and before xdist reads the groups
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    for item in items:
        if _needs_another_process(item):
            item.add_marker(pytest.mark.process)
    part = config.getoption("part")
    if part is not None:
        if config.option.markexpr == "not campaign":  # the default, of pyproject.toml
            config.option.markexpr = ""
        items[:] = [item for item in items if _part_of(item) == part]
    if config.getoption("loadgroup", default=False):
        _distribute(items)


def pytest_sessionfinish(session: pytest.Session) -> None:
    """Fail in CI if a test was skipped, because its promise would then be untested."""
    reporter = session.config.pluginmanager.get_plugin("terminalreporter")
    if "CI" in os.environ and reporter is not None and reporter.stats.get("skipped"):
        reporter.line("\nno test may be skipped in CI", red=True)
        session.exitstatus = pytest.ExitCode.TESTS_FAILED


def pytest_fixture_setup(fixturedef: pytest.FixtureDef[object], request: SubRequest) -> None:
    """Keep servers out of `make test`, also those that a test gets by `getfixturevalue`."""
    test: pytest.Item = request._pyfuncitem  # `request.node` is the session for a shared server
    if fixturedef.argname in SERVERS and not _has_mark(test, "search", "process", "campaign"):
        pytest.fail(f"{test.nodeid} uses {fixturedef.argname}: give it the mark `process`")
    server = fixturedef.argname.removesuffix("_server")
    if server in BUSY_SERVERS and _GROUP in test.stash:
        _stop_of_group[test.stash[_GROUP]] = partial(fixturedef.finish, request)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(item: pytest.Item, nextitem: pytest.Item | None) -> Generator[None]:
    """Stop a busy server after its group, and not only at the end of the session."""
    yield
    group = item.stash.get(_GROUP, "")
    if group in _stop_of_group and nextitem is not None and nextitem.stash[_GROUP] != group:
        _stop_of_group.pop(group)()
