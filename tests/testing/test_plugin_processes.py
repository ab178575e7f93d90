"""`--effactor-processes`, and what the plugin does so that the first simulated test starts soon."""

import pytest
from plugin_sessions import command_of
from sessions import plugin_options

pytestmark = pytest.mark.process

EFFACTOR_FOLDERS = """
import os, pathlib

@pytest.fixture
def ledger(tmp_path):
    assert not list(tmp_path.iterdir())
    (tmp_path / "ledger").write_text("mine")
    return tmp_path / "ledger"

def test_it(sim, ledger, capfd):
    lose(sim, 6)
    assert ledger.read_text() == "mine"
    os.write(1, b"once")
    assert capfd.readouterr().out == "once"
    pathlib.Path(f"{os.getpid()}.folder").write_text(str(ledger.parent))
"""


@pytest.mark.parametrize(
    "options",
    [
        ["--effactor-processes=3"],
        ["-oeffactor_processes=3", "-s"],
        ["--effactor-processes=3", "-n1", "-Werror"],
    ],
    ids=["option", "setting", "xdist"],
)
def test_each_process_has_its_own_tmp_path_and_output(session, pytester, options):
    session(EFFACTOR_FOLDERS, "--effactor-schedules=30", *options).assert_outcomes(passed=1)
    assert len({file.read_text() for file in pytester.path.glob("*.folder")}) == 3


def test_a_failure_is_reported_once_and_replays_without_the_option(session):
    body = """
@pytest.mark.explore(processes=3, strategy="random")
def test_it(sim):
    print("printed by the test")
    assert lose(sim, 6) != 2
"""
    result = session(body)
    result.assert_outcomes(failed=1)
    assert result.outlines.count("printed by the test") == 1
    assert "seed 0, 3 processes" in " ".join(result.stdout.str().split())
    session(body, *command_of(result)).assert_outcomes(failed=1)


def test_a_lost_process_fails_the_test(session):
    body = """
from os import _exit as leave, getpid
from effactor_interpreters.simulation.sandbox.guard import outside_simulation

PARENT = getpid()

def test_it(sim):
    lose(sim, 6)
    if getpid() != PARENT:
        with outside_simulation():
            leave(0)
"""
    result = session(body, "--effactor-processes=2")
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["a process of the search exited with status 0, so *"])


def test_a_test_with_a_database_runs_in_one_process(session):
    body = """
resets = []

@pytest.mark.explore(schedules=20, reset=lambda: resets.append(1))
def test_it(sim):
    lose(sim, 6)

def test_all_runs_were_here():
    assert len(resets) >= 20
"""
    result = session(body, "--effactor-processes=2")
    result.assert_outcomes(passed=2)
    result.stdout.fnmatch_lines(["some tests were explored in one process, because with servers *"])


def test_wrong_numbers_are_refused(session):
    body = "@pytest.mark.explore(processes='2')\ndef test_it(sim): ..."
    session(body).stdout.fnmatch_lines(["*processes must be an integer >= 1, got '2'"])
    result = session(body, "--effactor-processes=0")
    result.stderr.fnmatch_lines(["*must be a whole number from 1 to 256, got '0'"])


def test_pytest_rewrites_the_asserts_of_the_test_but_not_those_of_the_simulator(pytester):
    pytester.makeconftest("import pytest; pytest.register_assert_rewrite('effactor_interpreters')")
    pytester.makepyfile("""
        import sys

        def test_it(sim):
            assert "@pytest_ar" in globals()
            assert "@pytest_ar" not in vars(sys.modules[type(sim).__module__])
    """)
    pytester.runpytest_subprocess(*plugin_options()).assert_outcomes(passed=1)
