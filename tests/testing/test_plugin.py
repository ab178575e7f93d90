"""The plugin for pytest, in sessions of its own: what it runs, says, keeps and refuses."""

import tomllib
from importlib import import_module
from pathlib import Path

import pytest
from plugin_sessions import AUTO, FEW, STRICT, Session, command_of, kept
from sessions import MODULE, plugin_options

# The inner sessions forget what they have imported; these are to stay the same modules.
from effactor_interpreters.testing import explore_marker, options, session_summary

assert explore_marker, session_summary

# ------------------------------------------------------------------------ running


@pytest.mark.search
def test_each_schedule_sees_its_own_log_and_output_alone(session: Session) -> None:
    body = """
import logging

def test_log(sim, caplog):
    lose(sim)
    logging.warning("once")
    assert len(caplog.records) == 1

def test_output(sim, capsys):
    lose(sim)
    print("once")
    assert capsys.readouterr().out == "once\\n"
    print("left")
"""
    session(body, "--effactor-schedules=20").assert_outcomes(passed=2)


@pytest.mark.search
@pytest.mark.parametrize("options", [(), ("-pno:cacheprovider",)], ids=["cache", "no cache"])
def test_a_failing_search_writes_its_page_and_prints_the_path(
    session: Session, options: tuple[str, ...]
) -> None:
    body = """
@pytest.mark.parametrize("name", ["../a", "../b"])
def test_it(sim, name):
    assert lose(sim) == 2
"""
    result = session(body, *options)
    result.assert_outcomes(failed=2)
    paths = {line.split()[1] for line in result.outlines if line.startswith("  page: ")}
    assert len(paths) == 2
    for path in paths:
        page = Path(path).read_text(encoding="utf-8")
        assert "came between" in page
        assert "--effactor-replay=" in page


def test_pytest_finds_the_plugin_by_its_entry_point() -> None:
    text = (Path(__file__).parents[2] / "pyproject.toml").read_text(encoding="utf-8")
    (value,) = tomllib.loads(text)["project"]["entry-points"]["pytest11"].values()
    assert value == MODULE
    assert callable(import_module(value).pytest_addoption)


@pytest.mark.search
def test_a_test_runs_in_many_schedules(session: Session, monkeypatch: pytest.MonkeyPatch) -> None:
    assert options.SCHEDULES == 1000
    monkeypatch.setattr(options, "SCHEDULES", 100)  # the campaign runs the real number, below
    body = """
seen = []

def test_many(sim):
    seen.append(lose(sim))

@pytest.mark.explore(schedules=70)
def test_fewer(sim):
    seen.append(lose(sim, 5))

def test_how_many():
    assert seen.count(1) > 5 and seen.count(2) > 5
    assert len(seen) > 100 and seen[0] == 2
"""
    session(body, "--effactor-strategy=portfolio").assert_outcomes(passed=3)


@pytest.mark.campaign
def test_the_default_number_is_as_stated(session: Session) -> None:
    body = """
runs = []
def test_a(sim): runs.append(lose(sim, 5))
def test_b(): assert len(runs) == 1000 + 11  # the audit runs one in a hundred, and the first, twice
"""
    assert options.SCHEDULES == 1000
    session(body).assert_outcomes(passed=2)


@pytest.mark.search
@pytest.mark.parametrize("mode", [STRICT, AUTO], ids=["strict", "auto"])
def test_an_async_test_runs_in_the_simulation(session: Session, mode: tuple[str, str]) -> None:
    body = """
import asyncio
from racing_scenarios import Get

async def test_plain(sim):
    ref = await sim.system.spawn(Counter, "counter")
    await asyncio.sleep(3600)
    assert await ref.ask(Get()) == 0

@pytest.mark.asyncio
async def test_marked(sim):
    await test_plain(sim)

class TestMethods:
    async def test_method(self, sim):
        await test_plain(sim)

async def test_fails(sim):
    await asyncio.sleep(3600)
    assert False, "as it should"

@pytest.mark.asyncio
async def test_without_sim():
    await asyncio.sleep(0)
"""
    result = session(body, *mode)
    result.assert_outcomes(passed=4, failed=1)
    result.stdout.fnmatch_lines(["*AssertionError: as it should*"])


@pytest.mark.search
def test_a_failure_is_told_in_one_screen_with_the_command_that_replays_it(
    session: Session, pytester: pytest.Pytester
) -> None:
    body = """
def test_counts(sim):
    print("printed by the failing schedule only")
    n = lose(sim)
    assert n == 2
"""
    result = session(body)
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(
        [
            ">       assert n == 2",
            "E       assert 1 == 2",
            "*shrunk to 1 deviation from the default order:",
            "    add_one#2 began before add_one#1 received the reply 0 from counter",
            "  replay:  pytest test_it.py::test_counts --effactor-replay=ef*",
        ]
    )
    assert result.outlines.count("printed by the failing schedule only") == 1
    assert not any("simulation.py" in line for line in result.outlines)

    again = session(body, *command_of(result))
    again.assert_outcomes(failed=1)
    again.stdout.fnmatch_lines(["*replayed from its token: 1 deviation*"])

    mended = session(body.replace("== 2", ">= 1"), *command_of(result))
    mended.assert_outcomes(passed=1)
    mended.stdout.fnmatch_lines(["*test_counts: no failure in the schedule of ef*"])
    assert len(kept(pytester)) == 1


@pytest.mark.search
def test_a_test_that_ends_the_process_fails_like_any_other(session: Session) -> None:
    result = session("""
import os, sys
def test_exits(sim): sys.exit(0)
def test_leaves(sim): os._exit(0)
""")
    result.assert_outcomes(failed=2)
    result.stdout.fnmatch_lines(
        [
            "E *SystemExit: 0",
            "  replay:  pytest test_it.py::test_exits --effactor-replay=ef*",
            "E *.errors.EscapedEffect: os._exit at test_it.py:*",
        ]
    )


@pytest.mark.search
def test_skipping_in_a_schedule_skips_the_test(session: Session, pytester: pytest.Pytester) -> None:
    body = """
def test_skips(sim): pytest.skip("not today")
def test_expected(sim): pytest.xfail("known")
@pytest.mark.xfail
def test_marked(sim): assert False
"""
    session(body).assert_outcomes(skipped=1, xfailed=2)
    assert kept(pytester) == []


def test_a_fixture_of_that_name_of_somebody_else_is_left_alone(session: Session) -> None:
    body = """
@pytest.fixture
def sim(): return "a card"
runs = []
def test_card(sim):
    assert sim == "a card"
    runs.append(1)
def test_once(): assert runs == [1]
"""
    session(body).assert_outcomes(passed=2)


# ------------------------------------------------------------------------ options


@pytest.mark.search
def test_the_command_line_wins_over_the_mark_and_that_over_the_file(
    session: Session, pytester: pytest.Pytester
) -> None:
    body = """
runs = []
@pytest.mark.explore(schedules=30)
def test_marked(sim): runs.append(lose(sim, 5))
def test_plain(sim): runs.append(lose(sim, 5))
def test_runs(): assert len(runs) == EXPECTED
"""
    # The first schedule of each test is run twice: that is the audit.
    pytester.makeini("[pytest]\neffactor_schedules = 20\n")
    session(body.replace("EXPECTED", "52")).assert_outcomes(passed=3)
    with_option = session(body.replace("EXPECTED", "16"), "--effactor-schedules=7")
    with_option.assert_outcomes(passed=3)


@pytest.mark.process
@pytest.mark.parametrize(
    ("argument", "said"),
    [
        ("--effactor-schedules=0", "must be a whole number of at least 1, got '0'"),
        ("--effactor-seed=-1", "must be a whole number of at least 0, got '-1'"),
        ("--effactor-strategy=luck", "strategy must be one of portfolio, random"),
        ("--effactor-time-limit=0", "must be a number of seconds above 0, got '0'"),
    ],
)
def test_a_wrong_option_is_refused_at_once(session: Session, argument: str, said: str) -> None:
    result = session("", argument)
    assert result.ret == pytest.ExitCode.USAGE_ERROR
    assert said in result.stderr.str()


def test_a_wrong_setting_of_the_file_is_refused_at_once(
    session: Session, pytester: pytest.Pytester
) -> None:
    pytester.makeini("[pytest]\neffactor_seed = x\n")
    result = session("")
    assert result.ret == pytest.ExitCode.USAGE_ERROR
    assert "effactor_seed in the configuration of pytest: must be a whole" in result.stderr.str()


def test_the_mark_of_a_module_is_for_the_tests_that_can_be_explored(session: Session) -> None:
    body = """
pytestmark = pytest.mark.explore
async def test_async(): ...
def test_plain(): ...
"""
    result = session(body)
    result.assert_outcomes(passed=2)
    result.stdout.fnmatch_lines(["test_it.py: the plain def tests without sim were not simulated*"])


@pytest.mark.search
def test_a_wrong_mark_is_refused(session: Session) -> None:
    body = """
@pytest.mark.explore(schedule=5)
def test_near(sim): ...
@pytest.mark.explore(5)
def test_bare(sim): ...
@pytest.mark.explore(order="soon")
def test_value(sim): ...
"""
    result = session(body)
    result.assert_outcomes(failed=3)
    said = result.stdout.str()
    assert "explore has no argument 'schedule'; did you mean schedules?" in said
    assert "takes arguments by name only, as in explore(schedules=2000), got 5" in said
    assert "UsageError" not in said, "one line, and none of the machinery"
    assert """pytest.mark.explore: explore: order must be "any" or "asyncio", got 'soon'""" in said


@pytest.mark.thorough
def test_a_plain_test_with_the_mark_shares_its_thread_with_its_fixtures(session: Session) -> None:
    body = """
import sqlite3, threading
ended = []

@pytest.fixture
def database():
    connection = sqlite3.connect(":memory:")
    yield connection
    connection.close()

@pytest.fixture
def cleanup():
    yield
    ended.append(True)

@pytest.mark.explore(schedules=5)
def test_reads(database):
    assert database.execute("SELECT 2").fetchone() == (2,)

@pytest.mark.explore(schedules=5)
def test_hangs(cleanup):
    threading.Event().wait()

def test_the_fixture_has_ended():
    assert ended
"""
    result = session(body)
    result.assert_outcomes(passed=2, failed=1)
    assert "the test waits for a threading.Event" in result.stdout.str()


@pytest.mark.search
def test_a_token_of_another_test_is_refused(session: Session) -> None:
    body = "def test_a(sim): assert lose(sim) == 2\n"
    command = command_of(session(body))
    result = session(body.replace("test_a", "test_b"), command[-1])
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*does not belong to the scenario 'test_b'*"])


# ------------------------------------------------------------------------ refusals


@pytest.mark.search
def test_what_certainly_breaks_is_refused(session: Session) -> None:
    body = """
from hypothesis import given, strategies as st

@pytest.fixture(scope="module")
def early(sim): return sim.spawn(Counter)
def test_early(early, sim): ...

@given(n=st.integers())
def test_given(sim, n): ...
"""
    result = session(body)
    result.assert_outcomes(errors=2)
    said = result.stdout.str()
    assert "ScopeMismatch" in said
    assert "use world=worlds() from effactor.testing instead of sim" in said
    assert "HealthCheck" not in said


@pytest.mark.search
def test_state_that_schedules_share_is_suspected_when_the_replay_differs(session: Session) -> None:
    body = """
runs = []
def test_shares(sim):
    runs.append(1)
    lose(sim)
    assert len(runs) != 3
"""
    result = session(body)
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*the failing schedule passed when it was replayed, so the test*"])


# ------------------------------------------------------------------------ saved tokens

COUNTS = "def test_counts(sim): assert lose(sim) == 2\n"
MENDED = "def test_counts(sim): assert lose(sim) >= 1\n"
OTHER = "def test_counts(sim): assert lose(sim, 1) == 1\n"


@pytest.mark.search
def test_a_token_is_replayed_first_until_it_is_fixed_and_dropped_on_request(
    session: Session, pytester: pytest.Pytester
) -> None:
    session(COUNTS).assert_outcomes(failed=1)
    (line,) = kept(pytester)
    assert line.endswith(" test_counts")

    # A seed and a number of schedules that would not find it.
    again = session(COUNTS, "--effactor-schedules=1")
    again.assert_outcomes(failed=1)
    again.stdout.fnmatch_lines(["*replayed from its token*"])
    assert kept(pytester) == [line]

    fixed = session(MENDED, FEW)
    fixed.assert_outcomes(passed=1)
    fixed.stdout.fnmatch_lines(
        ["*the saved token ef* no longer causes a failure", "*pytest --effactor-forget-fixed"]
    )
    assert kept(pytester) == [line]

    forgotten = session(MENDED, FEW, "--effactor-forget-fixed")
    forgotten.stdout.fnmatch_lines(["test_counts: deleted the token ef*"])
    assert kept(pytester) == []
    session(MENDED, FEW).stdout.no_fnmatch_line("*saved token*")


@pytest.mark.search
def test_a_token_that_does_not_fit_any_more_is_loud(session: Session) -> None:
    session(COUNTS).assert_outcomes(failed=1)
    result = session(OTHER, FEW)
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["*DOES NOT MATCH THE CHANGED CODE: 1 of its 1 deviations*"])


@pytest.mark.search
@pytest.mark.parametrize(
    ("content", "said"),
    [
        ("nonsense test_counts\n", "the saved token nonsense cannot be replayed: a token starts*"),
        ("\x1b[2Jef6:AAAA test_counts\n", "the saved token  [[]2Jef6:AAAA cannot be replayed: *"),
        (
            "\ufeffef6:AAAA test_counts\r\n",
            "the saved token ef6:AAAA cannot be replayed: it is da*",
        ),
        (
            "\udcff test_counts\n",
            "the saved tokens cannot be read*test_it.txt is not a text file in UTF-8; *",
        ),
        (None, "the saved tokens cannot be read and were not replayed: *; restore or delete *"),
    ],
)
def test_what_is_no_token_is_told_and_does_not_stop_the_test(
    session: Session, pytester: pytest.Pytester, content: str | None, said: str
) -> None:
    file = pytester.path / ".effactor/regressions/test_it.txt"
    if content is None:
        file.mkdir(parents=True)
    else:
        file.parent.mkdir(parents=True)
        file.write_text(content, "utf-8", "surrogateescape", newline="")
    result = session(MENDED, FEW)
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines([f"*{said}"])


@pytest.mark.search
def test_a_token_of_a_later_release_is_kept(session: Session, pytester: pytest.Pytester) -> None:
    file = pytester.path / ".effactor/regressions/test_it.txt"
    file.parent.mkdir(parents=True)
    file.write_text("ef99:AAAA test_counts\nef1:AAAA test_counts\n", "utf-8")
    session(MENDED, FEW, "--effactor-forget-fixed").assert_outcomes(passed=1)
    assert kept(pytester) == ["ef99:AAAA test_counts"]


@pytest.mark.search
def test_a_token_of_another_max_delay_is_not_held_against_the_test(session: Session) -> None:
    body = """
from effactor import free_ask
from racing_scenarios import Get
@pytest.mark.explore(max_delay=100)
def test_waits(sim):
    counter = sim.spawn(Counter, "counter")
    assert sim.run(free_ask(counter, Get(), timeout=1).attempt()).value_or(None) == 0
"""
    session(body).assert_outcomes(failed=1)
    result = session(body.replace("max_delay=100", "max_delay=0"))
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["*was recorded with max_delay=100.0, but the test now uses 0"])


# ------------------------------------------------------------------------ suites

SOMETIMES = """
from hypothesis import given, settings
from effactor.testing import worlds

@pytest.mark.explore(schedules=20)
@pytest.mark.parametrize("k", [1, 2, 3, 4])
def test_some(sim, k):
    sim.sometimes(k == 2, "two")
    sim.sometimes(k == WANTED, "wanted")

def scenario(sim):
    sim.sometimes(lose(sim) == 1, "an update was lost")
    sim.sometimes(WANTED == 4, "both were counted")

@settings(max_examples=5, deadline=None, database=None)
@given(world=worlds())
def test_world(world): world.run(scenario)
"""


@pytest.mark.search
def test_a_session_in_which_something_never_happens_is_red(session: Session) -> None:
    result = session(SOMETIMES.replace("WANTED", "5"))
    result.assert_outcomes(passed=5, errors=2)
    assert result.ret == pytest.ExitCode.TESTS_FAILED
    for never in ("wanted", "both were counted"):
        result.stdout.fnmatch_lines([f"*'{never}' must happen sometimes, but it did not happen*"])
    for once in ("two", "an update was lost"):
        result.stdout.no_fnmatch_line(f"*'{once}' must*")

    assert session(SOMETIMES.replace("WANTED", "4")).ret == pytest.ExitCode.OK


@pytest.mark.process
def test_workers_keep_all_tokens_and_know_together_what_never_happened(
    session: Session, pytester: pytest.Pytester
) -> None:
    body = """
@pytest.mark.explore(schedules=20)
@pytest.mark.parametrize("k", range(8))
def test_counts(sim, k):
    assert lose(sim) == 2
"""
    result = session(SOMETIMES.replace("WANTED", "5") + body, "-n2", "--dist=load")
    result.assert_outcomes(passed=5, failed=8, errors=2)
    result.stdout.fnmatch_lines(["*'wanted' must happen sometimes, but it did not happen*"])
    result.stdout.no_fnmatch_line("*'two' must*")
    assert sorted(line.partition(" ")[2] for line in kept(pytester)) == [
        f"test_counts[{k}]" for k in range(8)
    ]
    assert [file.name for file in (pytester.path / ".effactor/regressions").iterdir()] == [
        "test_it.txt"
    ]


@pytest.mark.search
def test_a_failed_test_says_nothing_of_what_it_had_no_time_for(session: Session) -> None:
    body = """
def test_stops_early(sim):
    sim.sometimes(False, "later")
    assert lose(sim) == 2
"""
    result = session(body)
    result.assert_outcomes(failed=1)
    result.stdout.no_fnmatch_line("*must happen sometimes*")


@pytest.mark.process
def test_sessions_without_simulations_load_none_of_it(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(
        """
        import sys
        def test_nothing_is_loaded():
            assert "effactor_interpreters.testing.plugin" in sys.modules
            assert "effactor" not in sys.modules
            assert "effactor_interpreters.simulation" not in sys.modules
            assert "effactor_interpreters.testing.scenario_runs" not in sys.modules
        """
    )
    others = ("-p", "no:returns", "-p", "no:asyncio", "-p", "no:langsmith_plugin")
    result = pytester.runpytest_subprocess(*plugin_options(), *others)
    result.assert_outcomes(passed=1)


@pytest.mark.search
def test_a_kept_token_with_a_fault_that_is_permitted_no_more_is_not_replayed(
    session: Session, pytester: pytest.Pytester
) -> None:
    test = """
from effactor import free_tell
from effactor.faults import Faults
from racing_scenarios import Set

@pytest.mark.explore({conditions})
def test_is_told(sim):
    counter = sim.spawn(Counter, "counter")
    for n in {values}:
        sim.run(free_tell(counter, Set(n)))
    sim.settle()
    assert sim.actor(counter).n == 1
"""
    for conditions, values, had in (
        (
            "faults=Faults(drop=True)",
            "[1]",
            "*contains the fault drop, which the test does not allow any more",
        ),
        (
            "delivery='network'",
            "[2, 1]",
            "*was recorded with delivery='network', but the test now*",
        ),
    ):
        session(test.format(conditions=conditions, values=values)).assert_outcomes(failed=1)
        assert len(kept(pytester)) == 1
        result = session(test.format(conditions="", values=values), "--effactor-forget-fixed")
        result.assert_outcomes(passed=1)
        result.stdout.fnmatch_lines([had])
        assert kept(pytester) == []


@pytest.mark.search
def test_a_session_names_faults_that_never_happened(session: Session) -> None:
    result = session("""
from effactor.faults import Faults

@pytest.mark.explore(schedules=50, faults=Faults(crash=True, external=True))
def test_survives(sim):
    sim.run(sim.spawn(Counter, "counter").free_ask("look").attempt())

@pytest.mark.explore(schedules=50, faults=Faults(crash="/conter", external=True))
def test_misspelled(sim):
    sim.spawn(Counter, "counter")
""")
    result.assert_outcomes(passed=1, failed=1)
    result.stdout.fnmatch_lines(
        [
            "none of the faults * (crash of /conter; external)*",
            "*test_survives: these faults never happened in*, so they are not tested: external",
        ]
    )
    result.stdout.no_fnmatch_line("*--effactor-replay*")


@pytest.mark.search
def test_a_token_with_a_larger_jitter_is_not_held_against_the_test(session: Session) -> None:
    body = """
import asyncio

@pytest.mark.explore(order="asyncio", max_delay=0)
async def test_in_order():
    first, second = (asyncio.create_task(asyncio.sleep(1)) for _ in range(2))
    await second
    assert first.done()
"""
    session(body).assert_outcomes(failed=1)
    session(body, "--effactor-jitter=0").assert_outcomes(passed=1)
