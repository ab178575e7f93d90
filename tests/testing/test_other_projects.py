"""In a project that does not use effactor, the plugin changes no result.

.ci/old_pytest.py tries real old releases of pytest.
"""

import sqlite3
from collections.abc import Callable

import pluggy
import pytest
from sessions import ENVIRONMENT, MODULE

type Run = Callable[..., pytest.RunResult]

OURS = ("-p", MODULE)
OWN_RACES = """
def pytest_addoption(parser):
    parser.addoption("--races", default="none")
"""
SIMULATED = """
import pytest

def test_fixture(sim): pass

@pytest.mark.explore
def test_mark(): pass

@pytest.mark.explore
class TestMarked:
    async def test_async(self): pass
    def test_plain(self): pass

@pytest.mark.skip
def test_skipped(sim): pass

@pytest.mark.effactor_races("POST /laps")
def test_race(): pass

def test_ordinary(): pass
"""


@pytest.fixture
def run(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch) -> Run:
    """Run a strict session in this process, with only the plugins that the arguments name."""
    for name, value in ENVIRONMENT.items():
        monkeypatch.setenv(name, value)
    pytester.syspathinsert()
    # This process has imported our plugin already.
    imported = "-Wignore::pytest.PytestAssertRewriteWarning"
    return lambda *arguments: pytester.runpytest(
        "-Werror", imported, "--strict-markers", "--strict-config", *arguments
    )


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [((), "none"), (("--races", "sprint"), "sprint"), (("--races=relay",), "relay")],
)
@pytest.mark.parametrize(
    ("module", "plugins"),
    [("conftest", OURS), ("track", ("-p", "track", *OURS)), ("track", (*OURS, "-p", "track"))],
    ids=["conftest", "earlier plugin", "later plugin"],
)
def test_a_project_keeps_its_own_option_races(
    run: Run,
    pytester: pytest.Pytester,
    module: str,
    plugins: tuple[str, ...],
    arguments: tuple[str, ...],
    expected: str,
) -> None:
    test = f"""
import sqlite3
def test_option(pytestconfig):
    assert pytestconfig.getoption("races") == {expected!r}
    assert not pytestconfig.pluginmanager.has_plugin("effactor-races")
    assert id(sqlite3.connect) == {id(sqlite3.connect)}
"""
    pytester.makepyfile(**{module: OWN_RACES, "test_track": test})
    run(*plugins, *arguments).assert_outcomes(passed=1)


OWN_MARK = """
import time
import pytest

@pytest.mark.explore
def test_plain(): assert is_real()

@pytest.mark.explore("menu", seed=1)
def test_with_arguments(): assert is_real()

@pytest.mark.explore
class TestMarked:
    def test_plain(self): assert is_real()

@pytest.mark.explore("menu")
def test_with_our_fixture(sim): assert not is_real()

@pytest.mark.explore(schedules=2)
def test_with_our_argument(): assert not is_real()

def is_real():
    return time.gmtime().tm_year > 2000
"""


@pytest.mark.thorough
@pytest.mark.parametrize("declaration", ["explore: by hand", "explore", "explore(area): by hand"])
@pytest.mark.parametrize("place", ["ini", "conftest"])
def test_a_project_keeps_its_own_mark_explore(
    run: Run, pytester: pytest.Pytester, place: str, declaration: str
) -> None:
    if place == "ini":
        pytester.makeini(f"[pytest]\nmarkers =\n  {declaration}")
    else:
        line = f"config.addinivalue_line('markers', {declaration!r})"
        pytester.makeconftest(f"def pytest_configure(config): {line}")
    pytester.makepyfile(OWN_MARK)
    result = run(*OURS)
    result.assert_outcomes(passed=5)
    assert "not simulated" not in result.stdout.str()


@pytest.mark.parametrize("declaration", ["explorer: by hand", "explore: simulated by effactor"])
def test_other_declarations_leave_the_mark_explore_to_us(
    run: Run, pytester: pytest.Pytester, declaration: str
) -> None:
    pytester.makeini(f"[pytest]\nmarkers =\n  {declaration}")
    test = "@pytest.mark.explore\ndef test_it(): assert time.gmtime().tm_year == 2000"
    pytester.makepyfile(f"import pytest, time\n{test}")
    run(*OURS).assert_outcomes(passed=1)


def test_a_conftest_that_is_found_later_may_define_races(
    run: Run, pytester: pytest.Pytester
) -> None:
    test = "def test_option(pytestconfig): assert pytestconfig.getoption('races') == 'none'"
    pytester.makepyfile(**{"track/conftest": OWN_RACES, "track/test_track": test})
    run(*OURS).assert_outcomes(passed=1)


def test_another_option_may_store_its_value_as_races(run: Run, pytester: pytest.Pytester) -> None:
    pytester.makeconftest(OWN_RACES.replace('"--races"', '"--heats", dest="races"'))
    pytester.makepyfile("def test_it(pytestconfig): assert pytestconfig.option.races == '3'")
    run(*OURS, "--heats=3").assert_outcomes(passed=1)


@pytest.mark.thorough
@pytest.mark.parametrize("option", ["--help", "-h"])
def test_the_help_shows_our_races_unless_the_project_has_its_own(
    run: Run, pytester: pytest.Pytester, option: str
) -> None:
    assert "send each test's requests again" in run(*OURS, option).stdout.str()
    pytester.makeconftest(OWN_RACES)
    result = run(*OURS, option)
    assert result.ret == pytest.ExitCode.OK
    assert "send each test's requests again" not in result.stdout.str()


def test_the_completion_of_the_shell_knows_our_races(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch, run: Run
) -> None:
    # argcomplete sets this variable, passes no arguments, and offers what the parser knows.
    monkeypatch.setenv("_ARGCOMPLETE", "1")
    pytester.makepyfile("def test_it(pytestconfig): assert not pytestconfig.option.effactor_races")
    run(*OURS).assert_outcomes(passed=1)


def test_the_url_of_our_races_is_not_taken_for_a_path(run: Run, pytester: pytest.Pytester) -> None:
    pytester.makeini("[pytest]\ntestpaths = track")
    pytester.makepyfile(**{"track/conftest": OWN_RACES.replace("--races", "--heats")})
    result = run(*OURS, "--races", "postgresql://127.0.0.1/track", "--help")
    assert "--heats" in result.stdout.str()


@pytest.mark.parametrize(
    "plugins", [("-p", "phones", *OURS), (*OURS, "-p", "phones")], ids=["earlier", "later"]
)
@pytest.mark.parametrize(
    "fixture",
    [
        "@pytest.fixture\ndef sim(): return 'card'",
        "@pytest.fixture(name='sim', scope='session')\ndef make_card(): return 'card'",
    ],
    ids=["plain", "renamed"],
)
def test_the_fixture_sim_of_another_plugin_wins(
    run: Run, pytester: pytest.Pytester, plugins: tuple[str, ...], fixture: str
) -> None:
    pytester.makepyfile(
        phones=f"import pytest\n{fixture}", test_phone="def test_it(sim): assert sim == 'card'"
    )
    run(*plugins).assert_outcomes(passed=1)


@pytest.mark.thorough
def test_a_function_sim_of_another_plugin_does_not_displace_our_fixture(
    run: Run, pytester: pytest.Pytester
) -> None:
    pytester.makepyfile(phones="def sim(): pass", test_phone="def test_it(sim): sim.settle()")
    run("-p", "phones", *OURS, "--effactor-schedules=1").assert_outcomes(passed=1)


def test_another_plugin_may_repeat_a_test_from_within_the_protocol(
    run: Run, pytester: pytest.Pytester
) -> None:
    pytester.makeconftest(
        """
        seen = set()
        def pytest_runtest_protocol(item, nextitem):
            if item not in seen:
                seen.add(item)
                return item.ihook.pytest_runtest_protocol(item=item, nextitem=nextitem)
        """
    )
    pytester.makepyfile("def test_it(): pass")
    assert run(*OURS).ret == pytest.ExitCode.OK


def test_a_frozen_exception_of_a_shared_fixture_reaches_the_test(
    run: Run, pytester: pytest.Pytester
) -> None:
    pytester.makepyfile(
        """
        import dataclasses, pytest

        @dataclasses.dataclass(frozen=True)
        class NoSignal(Exception): pass

        @pytest.fixture(scope="module")
        def network(): raise NoSignal

        def test_it(request):
            with pytest.raises(NoSignal):
                request.getfixturevalue("network")
        """
    )
    run(*OURS).assert_outcomes(passed=1)


@pytest.mark.process
def test_a_session_of_another_project_sees_no_trace_of_effactor(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name, value in ENVIRONMENT.items():
        monkeypatch.setenv(name, value)
    pytester.makepyfile(
        '''
        """
        >>> 1 + 1
        2
        """
        import logging, signal, sys, unittest
        import pytest

        @pytest.mark.parametrize("sim", ["card"])
        def test_parameter(sim):
            assert sim == "card"

        class TestPhone:
            @pytest.fixture
            def sim(self):
                return "card"

            def test_fixture(self, sim):
                assert sim == "card"

        class Case(unittest.TestCase):
            def test_method(self):
                pass

        @pytest.fixture
        def alarm():
            previous = signal.signal(signal.SIGALRM, print)
            yield
            signal.signal(signal.SIGALRM, previous)

        def test_signal_handler(alarm):
            assert signal.getsignal(signal.SIGALRM) is print

        def test_loggers():
            assert "effactor" not in logging.root.manager.loggerDict

        def test_modules():
            assert not {"effactor", "returns", "typing_extensions"} & sys.modules.keys()
        '''
    )
    options = ("-p", "timeout", "--timeout=100", "--doctest-modules", "-p", "no:cacheprovider")
    pytester.runpytest_subprocess(*OURS, "-Werror", *options).assert_outcomes(passed=7)


@pytest.fixture(
    params=[(pytest, "7.4.4", "8.0"), (pluggy, "1.2.0", "1.3")], ids=["pytest", "pluggy"]
)
def advice(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> str:
    """Pretend that pytest or pluggy is too old, and return the end of the expected error."""
    library, version, needed = request.param
    monkeypatch.setattr(library, "__version__", version)
    name = library.__name__
    return (
        f"needs {name} {needed} or later, but this is {name} {version}; "
        f"run: pip install --upgrade '{name}>={needed}'"
    )


def test_an_old_release_fails_only_the_tests_that_need_the_simulator(
    run: Run, pytester: pytest.Pytester, advice: str
) -> None:
    pytester.makeini("[pytest]\neffactor_seed = 3")
    pytester.makepyfile(SIMULATED)
    result = run(*OURS)
    result.assert_outcomes(passed=2, errors=3, skipped=2)
    assert f"a test with effactor's fixture sim or its mark explore {advice}" in result.outlines


@pytest.mark.parametrize(
    "option", ["--races", "--effactor-seed=0", "--effactor-replay=x", "--effactor-forget-fixed"]
)
def test_an_old_release_refuses_our_options(run: Run, advice: str, option: str) -> None:
    result = run(*OURS, option)
    assert result.ret == pytest.ExitCode.USAGE_ERROR
    assert f"ERROR: effactor's option {option.partition('=')[0]} {advice}" in result.errlines


@pytest.mark.parametrize("version", ["8.0.0", "10.0.0rc1", "unknown"])
def test_other_releases_are_not_refused(
    run: Run, pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch, version: str
) -> None:
    monkeypatch.setattr(pytest, "__version__", version)
    pytester.makepyfile("def test_it(sim): pass")
    run(*OURS, "--effactor-schedules=1").assert_outcomes(passed=1)
