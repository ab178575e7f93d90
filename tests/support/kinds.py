"""The kind of a test decides when it runs. The root conftest.py loads this.

pyproject.toml describes the marks `thorough`, `search`, `process` and `campaign`. `make test` runs
the tests that have none of them, and the gate all but `campaign`. parts.py divides the marked tests
further.
"""

import os
from collections import Counter
from collections.abc import Callable, Generator
from functools import partial
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Final

import pytest
from hypothesis import is_hypothesis_test
from parts import PARTS, part_of, parts_of_file
from started_programs import refusing_servers

if TYPE_CHECKING:
    from _pytest.fixtures import SubRequest

SERVERS: Final = {
    "redis_server": "redis-server",
    "start_redis": "redis-server",
    "kafka_server": "kafka",
    "start_kafka": "kafka",
    "secured_cluster": "kafka",
    "hosted": "kafka",
    "postgres_server": "postgres",
    "temporal_server": "temporal",
}
"""The fixtures that start a server, each with the target of the Makefile that installs it."""

BUSY_SERVERS: Final = ("kafka", "temporal")
"""They take long to start and use the processor while they wait, so each has one group of tests."""

LONG_GROUPS: Final = {*BUSY_SERVERS, "tests/hosts/test_ray.py"}
"""The groups of `_group_of` that take minutes."""

QUICK_CASES: Final = 2
"""How many cases of a parametrized test `make test` runs, in each world and each interpreter."""

CHECKLISTS: Final = (
    "tests/api/",
    "tests/actors/test_options_of_mailboxes.py",
    "tests/durable/test_places_of_verbs.py",
)
"""`make test` runs all cases of these: the last case shows what a new name or option lacks."""

NEED_LIBRARIES: Final = (
    "tests/cli/test_move_to_postgres.py",
    "tests/databases/test_used_cursors.py",
    "tests/docs/test_fragments_of_passwords.py",
    "tests/durable/durable_agents",
    "tests/durable/monitoring/test_marked_secrets.py",
    "tests/durable/monitoring/test_no_text_of_requests.py",
    "tests/storage/test_hostile_roles.py",
)
"""`make test` does not install what these import. In the gate, other tests fail without it."""

_GROUP: Final = pytest.StashKey[str]()
_stop_of_group: dict[str, Callable[[], None]] = {}


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--part", action="append", choices=list(PARTS), help="run only the tests of these parts"
    )
    parser.addoption("--campaign", action="store_true", help="run the tests of the campaign")


def _has_mark(item: pytest.Item, *names: str) -> bool:
    return any(mark.name in names for mark in item.iter_markers())


def _is_beyond_make_test(item: pytest.Item) -> bool:
    """Tell whether `make test` does not collect the file, so that the test needs a mark to run."""
    is_guide = item.nodeid.startswith("docs/") and not item.nodeid.startswith("docs/examples/")
    return is_guide or item.nodeid.startswith(NEED_LIBRARIES)


def _needs_another_process(item: pytest.Item) -> bool:
    if isinstance(item, pytest.Function):
        if _is_beyond_make_test(item) and not _has_mark(item, "thorough", "search"):
            return True
        return not SERVERS.keys().isdisjoint(item.fixturenames)
    # It is a block of a page. Pages run commands, and use the group `libraries`.
    return item.path != item.config.rootpath / "README.md"


def _mark_further_cases(items: list[pytest.Item]) -> None:
    """Leave all but the first unmarked cases of each parametrized test to the gate."""
    seen: Counter[object] = Counter()
    for item in items:
        case = getattr(item, "callspec", None)
        if case is None or _has_mark(item, "thorough", "search", "process", "campaign"):
            continue
        if item.nodeid.startswith(CHECKLISTS):
            continue
        test, _, _ = item.nodeid.partition("[")
        key = test, case.params.get("world"), case.params.get("interpreter")
        seen[key] += 1
        if seen[key] > QUICK_CASES:
            item.add_marker(pytest.mark.thorough)


def _may_draw_other_cases(item: pytest.Item) -> bool:
    """Tell whether a campaign gives a test of the gate other seeds or more examples."""
    if not isinstance(item, pytest.Function) or _has_mark(item, "process"):
        return False
    if is_hypothesis_test(item.obj):
        return True
    is_search = _has_mark(item, "search") and "world" not in item.fixturenames
    return is_search and not {"scaled", "seeds", "SEED"}.isdisjoint(vars(item.module))


def _is_in_campaign(item: pytest.Item) -> bool:
    return _has_mark(item, "campaign") or _may_draw_other_cases(item)


def _names_server(item: pytest.Item, server: str) -> bool:
    """Tell whether the id of a test, or one of its fixtures, has the name of a server in it."""
    if not isinstance(item, pytest.Function):
        return False
    return server in " ".join([item.nodeid.lower(), *item.fixturenames])


def _part_of(item: pytest.Item) -> str:
    path = item.nodeid.partition("::")[0]
    return part_of(path, is_on_temporal=_names_server(item, "temporal"))


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Leave out what cannot be imported, and other parts, which would take half a minute."""
    path = collection_path.relative_to(config.rootpath, walk_up=True).as_posix()
    if path in NEED_LIBRARIES and not find_spec("pydantic_ai"):
        return True
    parts = config.getoption("part")
    if parts is None or collection_path.is_dir():
        return None
    return True if parts_of_file(path).isdisjoint(parts) else None


def _group_of(item: pytest.Item) -> str:
    """Name the tests that run in one process of xdist.

    The blocks of a page build on each other, and the tests of a file share fixtures.
    """
    if _has_mark(item, "process"):
        for server in BUSY_SERVERS:
            if _names_server(item, server):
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
    _mark_further_cases(items)
    if config.getoption("campaign"):
        if config.option.markexpr == "not campaign":  # the default, of pyproject.toml
            config.option.markexpr = ""
        items[:] = [item for item in items if _is_in_campaign(item)]
    parts = config.getoption("part")
    if parts is not None:
        items[:] = [item for item in items if _part_of(item) in parts]
    if config.getoption("loadgroup", default=False):
        _distribute(items)


def pytest_sessionfinish(session: pytest.Session) -> None:
    """Fail in CI if a test was skipped, because its promise would then be untested."""
    reporter = session.config.pluginmanager.get_plugin("terminalreporter")
    if "CI" in os.environ and reporter is not None and reporter.stats.get("skipped"):
        reporter.line("\nno test may be skipped in CI", red=True)
        session.exitstatus = pytest.ExitCode.TESTS_FAILED


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    if _has_mark(item, "search", "process", "campaign"):
        return (yield)
    with refusing_servers(item.nodeid):
        return (yield)


def _check_server(test: pytest.Item, fixture: str) -> None:
    """Fail if the test would lack this server on a fresh machine, although this one has it."""
    if _has_mark(test, "campaign"):  # each part of the campaign installs all servers
        return
    if not _has_mark(test, "search", "process"):
        pytest.fail(f"{test.nodeid} uses {fixture}: give it the mark `process`")
    part = _part_of(test)
    if SERVERS[fixture] not in PARTS[part].servers:
        pytest.fail(
            f"{test.nodeid} uses {fixture}, which the part `{part}` of the gate does not install: "
            "move the test, or change tests/support/parts.py"
        )


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None]:
    """Check the servers of a test after it, because it may get one by `getfixturevalue`."""
    yield
    if isinstance(item, pytest.Function):
        for fixture in item._request.fixturenames:
            if fixture in SERVERS:
                _check_server(item, fixture)


def pytest_fixture_setup(fixturedef: pytest.FixtureDef[object], request: SubRequest) -> None:
    """Remember how to stop a busy server."""
    test: pytest.Item = request._pyfuncitem  # `request.node` is the session for a shared server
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
