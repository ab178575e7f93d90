"""A failure is printed before its report only if the analysis is slow, or is interrupted."""

import asyncio
import re
from contextlib import nullcontext, suppress
from contextvars import Context
from itertools import count
from typing import TYPE_CHECKING

import pytest
from hypothesis import given, settings

from effactor.interpreters import explore, replay, simulate
from effactor.testing import World, worlds
from effactor_interpreters.current_test import Terminal, collect_remarks
from effactor_interpreters.simulation.exploration import announcing

if TYPE_CHECKING:
    from plugin_sessions import Session

LINES = [
    "*: schedule 1 fails with LookupError: sold twice",
    "*: still analyzing, after *",
]


async def overtaken() -> None:
    queue = asyncio.Queue[str]()
    await asyncio.gather(queue.put("first"), queue.put("second"))
    if queue.get_nowait() != "first":
        raise LookupError("overtaken")


@pytest.mark.parametrize("seconds_per_rerun", [0, 0.6])
def test_only_a_slow_analysis_shows_the_error_and_its_progress(
    monkeypatch: pytest.MonkeyPatch, seconds_per_rerun: float
) -> None:
    monkeypatch.setattr(announcing, "perf_counter", count(0, seconds_per_rerun).__next__)
    written: list[str] = []
    with collect_remarks() as remarks:
        remarks.terminal = Terminal(written.append)
        assert not explore(overtaken).ok
    if not seconds_per_rerun:
        assert written == []
        return
    error, *progress = "\n".join(written).splitlines()
    assert error.endswith("fails with LookupError: overtaken")
    assert progress[0].endswith("after 2 reruns in 1 s")
    assert len(progress) > 1
    assert all(re.search(r"still analyzing, after \d+ reruns in \d+ s$", x) for x in progress)


def test_the_notice_has_only_the_first_line_of_the_error(monkeypatch: pytest.MonkeyPatch) -> None:
    async def scenario() -> None:
        raise LookupError("sold twice\nto Ada and Bob")

    monkeypatch.setattr(announcing, "perf_counter", count().__next__)
    written: list[str] = []
    with collect_remarks() as remarks:
        remarks.terminal = Terminal(written.append)
        assert not explore(scenario).ok
    assert written[0].splitlines()[0].endswith("fails with LookupError: sold twice")


@pytest.mark.parametrize(("sleeps", "is_announced"), [(0, False), (1000, True)])
def test_a_script_is_told_only_of_an_analysis_with_many_steps(
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    sleeps: int,
    is_announced: bool,
) -> None:
    async def scenario() -> None:
        for _ in range(sleeps):
            await asyncio.sleep(1)
        raise LookupError("sold twice")

    monkeypatch.setattr(announcing, "perf_counter", count(0, 60).__next__)
    assert not Context().run(explore, scenario).ok  # the new context knows of no test
    assert ("fails with LookupError" in capsys.readouterr().err) == is_announced


def test_the_steps_of_all_reruns_count_towards_the_notice(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(announcing, "perf_counter", count(0, 60).__next__)
    written: list[str] = []
    with collect_remarks() as remarks:
        remarks.terminal = Terminal(written.append, quiet_steps=3 * simulate(overtaken).steps)
        assert not explore(overtaken).ok
    assert "still analyzing, after 3 reruns" in written[0]


def test_an_interrupted_analysis_leaves_a_token() -> None:
    runs = count()

    async def scenario() -> None:
        if next(runs) == interrupted_run:
            raise KeyboardInterrupt
        raise LookupError("sold twice")

    interrupted_run = 2  # the first two runs are the search and its audit
    written: list[str] = []
    with collect_remarks() as remarks:
        remarks.terminal = Terminal(written.append)
        with pytest.raises(KeyboardInterrupt):
            explore(scenario)
    assert "fails with LookupError: sold twice" in written[0]
    assert isinstance(replay(scenario, written[-1].split()[-1]).error, LookupError)


@pytest.mark.thorough
@pytest.mark.parametrize("is_expected", [False, True])
def test_hypothesis_announces_a_failing_example_while_it_shrinks(
    monkeypatch: pytest.MonkeyPatch, is_expected: bool
) -> None:
    monkeypatch.setattr(announcing, "perf_counter", count().__next__)
    events: list[str] = []

    def sale() -> None:
        raise LookupError("sold twice")

    @settings(max_examples=5, database=None, deadline=None)
    @given(worlds(schedules=1))
    def check(world: World) -> None:
        events.append("example")
        with pytest.raises(LookupError) if is_expected else nullcontext():
            world.run(sale)

    with collect_remarks() as remarks, suppress(LookupError):
        remarks.terminal = Terminal(events.append)
        check()
    if is_expected:
        assert set(events) == {"example"}
        return
    assert any("an example fails with LookupError: sold twice" in line for line in events)
    assert sum("fails with" in line for line in events) == 1
    assert any("still analyzing" in line for line in events)


SLOW = """
import itertools, pytest
from effactor_interpreters.simulation.exploration import announcing

@pytest.fixture(autouse=True, scope="session")
def slow():
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(announcing, "perf_counter", itertools.count().__next__)
        yield

def test_before(): pass

def test_sale(sim):
    raise LookupError("sold twice")
"""


@pytest.mark.parametrize("option", ["--capture=fd", "-s", "--capture=sys"])
def test_pytest_continues_its_line_of_progress_after_a_notice(
    session: Session, option: str
) -> None:
    result = session(SLOW, option)
    result.stdout.fnmatch_lines(LINES)
    result.stdout.re_match_lines([r"(\S+ )?\.F"])


@pytest.mark.process
def test_a_worker_of_xdist_shows_the_failure_on_stderr(session: Session) -> None:
    session(SLOW, "-n1").stderr.fnmatch_lines(LINES)


@pytest.mark.thorough
def test_pytest_announces_no_skip(session: Session) -> None:
    result = session(SLOW.replace('raise LookupError("sold twice")', "pytest.skip('no')"))
    result.assert_outcomes(passed=1, skipped=1)
    result.stdout.no_fnmatch_line("*fails with*")
