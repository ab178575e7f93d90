"""Each test runs where its kind says. A wrong rule would shrink the gate, and keep it green."""

from pathlib import Path

import pytest
from kinds import CHECKLISTS

TESTS = """
import pytest
from hypothesis import given, strategies

@pytest.fixture
def postgres_server(): ...

def test_plain(): ...

@given(strategies.none())
def test_property(nothing): ...

def test_server(postgres_server): ...

@pytest.mark.campaign
@pytest.mark.parametrize("engine", ["sqlite", "temporal"])
def test_chaos(engine): ...
"""


def session(
    pytester: pytest.Pytester, tests: str, *arguments: str, folder: str = "tests/durable"
) -> pytest.RunResult:
    pytester.syspathinsert(Path(__file__).parents[1] / "support")
    pytester.makeini(
        "[pytest]\naddopts = -m 'not campaign'\nmarkers =\n thorough\n process\n campaign"
    )
    pytester.makepyfile(**{f"{folder}/test_it": tests})
    return pytester.runpytest_inprocess("-p", "kinds", "-v", *arguments)


@pytest.fixture(autouse=True)
def _no_other_plugins(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        ([], ["plain", "property", "server"]),
        (["-m", "not process and not campaign"], ["plain", "property"]),
        (["--campaign", "--part=sql"], ["property", "chaos[sqlite]"]),
        (["--campaign", "--part=temporal"], ["chaos[temporal]"]),
        (["--part=sql"], ["plain", "property", "server"]),
        (["--part=simulation"], []),
    ],
)
def test_a_selection_has_the_tests_of_its_kinds(
    pytester: pytest.Pytester, arguments: list[str], expected: list[str]
) -> None:
    result = session(pytester, TESTS, *arguments)
    passed = [line.split()[0] for line in result.outlines if " PASSED " in line]
    assert [test.partition("::test_")[2] for test in passed] == expected


CASES = """
import pytest

@pytest.mark.parametrize("{name}", "ab")
@pytest.mark.parametrize("case", [pytest.param(0, marks=pytest.mark.process), 1, 2, 3])
def test_it(case, {name}): ...
"""


@pytest.mark.parametrize("name", ["world", "interpreter"])
def test_two_unmarked_cases_stay_quick_in_each_world_and_interpreter(
    pytester: pytest.Pytester, name: str
) -> None:
    result = session(pytester, CASES.format(name=name), "-m", "thorough")
    result.assert_outcomes(passed=2)
    result.stdout.fnmatch_lines(["*3-a* PASSED *", "*3-b* PASSED *"])


def test_each_checklist_exists(pytestconfig: pytest.Config) -> None:
    assert [path for path in CHECKLISTS if not (pytestconfig.rootpath / path).exists()] == []


def test_all_cases_of_the_api_stay_quick(pytester: pytest.Pytester) -> None:
    result = session(pytester, CASES.format(name="world"), "-m", "not thorough", folder="tests/api")
    result.assert_outcomes(passed=8)


def test_an_unmarked_test_gets_no_server_by_its_name(pytester: pytest.Pytester) -> None:
    hidden = "\ndef test_hidden(request): request.getfixturevalue('postgres_server')"
    result = session(pytester, TESTS + hidden)
    result.stdout.fnmatch_lines(["*test_hidden uses postgres_server: give it the mark `process`"])


UNLISTED_SERVER = """
import subprocess, sys
import pytest

@pytest.fixture(scope="module")
def unlisted():
    subprocess.run(["java", "-version"])

def test_server(unlisted): ...

def test_python():
    subprocess.run([sys.executable, "-S", "-c", ""], check=True)
"""


@pytest.mark.process  # or our own session would refuse Java
def test_an_unmarked_test_starts_no_server_whose_fixture_is_unlisted(
    pytester: pytest.Pytester,
) -> None:
    result = session(pytester, UNLISTED_SERVER)
    result.assert_outcomes(passed=1, errors=1)
    result.stdout.fnmatch_lines(
        ["*test_it.py::test_server starts java: give it the mark `process`"]
    )


def test_a_test_gets_no_server_that_its_part_does_not_install(pytester: pytest.Pytester) -> None:
    """Also if another test has started that server, as in the whole gate."""
    pytester.makeconftest(
        "import pytest\n@pytest.fixture(scope='session')\ndef kafka_server(): ..."
    )
    pytester.makepyfile(**{"tests/brokers/test_first": "def test_first(kafka_server): ..."})
    result = session(pytester, "def test_second(kafka_server): ...")
    result.assert_outcomes(passed=1, failed=1)
    result.stdout.fnmatch_lines(["*test_second uses kafka_server, which the part `sql` of the*"])


def test_a_skipped_test_fails_the_session_in_ci(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("CI", "true")
    result = session(pytester, "import pytest\ndef test_it(): pytest.skip()")
    assert result.ret == pytest.ExitCode.TESTS_FAILED


GROUPS = """
import pytest

running = []

@pytest.fixture(scope="session")
def kafka_server():
    running.append("started")
    yield
    running.append("stopped")

def test_first(kafka_server): ...

def test_without_it():
    assert running == ["started", "stopped"]

def test_second(kafka_server):
    assert running == ["started"]
"""


@pytest.mark.thorough
def test_a_busy_server_starts_once_and_stops_after_its_tests(pytester: pytest.Pytester) -> None:
    # This is how xdist tells its workers to group.
    pytester.makeconftest(
        "def pytest_configure(config):\n"
        "    config.option.loadgroup = True\n"
        "    config.addinivalue_line('markers', 'xdist_group')"
    )
    session(pytester, GROUPS, folder="tests/brokers").assert_outcomes(passed=3)
