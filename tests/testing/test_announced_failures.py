"""A failure is printed with its token before it is analyzed, and the analysis shows progress."""

from __future__ import annotations

import asyncio
import re
from contextlib import nullcontext, suppress
from itertools import count
from typing import TYPE_CHECKING

import pytest
from hypothesis import given, settings

from effactor.interpreters import explore, replay
from effactor.testing import World, worlds
from effactor_interpreters.current_test import Terminal, collect_remarks
from effactor_interpreters.simulation.exploration import announcing

if TYPE_CHECKING:
    from plugin_sessions import Session

LINES = [
    "*: schedule 1 fails with LookupError: sold twice",
    "*: analyzing the failure, whose token is ef*",
]


async def overtaken() -> None:
    queue = asyncio.Queue[str]()
    await asyncio.gather(queue.put("first"), queue.put("second"))
    if queue.get_nowait() != "first":
        raise LookupError("overtaken")


def test_the_error_and_its_token_come_before_the_first_rerun() -> None:
    events: list[str] = []
    with collect_remarks() as remarks:
        remarks.terminal = Terminal(events.append)

        async def scenario() -> None:
            events.append("run")
            await overtaken()

        assert not explore(scenario, progress=lambda _runs, _steps: events.append("ended")).ok
    error, token, rerun = events[len(events) - events[::-1].index("ended") :][:3]
    assert error.endswith("fails with LookupError: overtaken")
    assert isinstance(replay(scenario, token.split()[-1]).error, LookupError)
    assert rerun == "run"


@pytest.mark.parametrize("quiet_period", [0, 3, 10**6])
def test_a_long_analysis_shows_its_progress(
    monkeypatch: pytest.MonkeyPatch, quiet_period: int
) -> None:
    monkeypatch.setattr(announcing, "perf_counter", count().__next__)
    lines: list[str] = []
    with collect_remarks() as remarks:
        remarks.terminal = Terminal(lines.append, quiet_period)
        assert not explore(overtaken).ok
    if quiet_period == 10**6:
        assert lines == []
        return
    assert "whose token is" in lines[1]
    assert len(lines) > 3
    assert all(re.search(r"still analyzing, after \d+ reruns? in \d+ s", x) for x in lines[2:])


@pytest.mark.thorough
@pytest.mark.parametrize("is_expected", [False, True])
def test_hypothesis_announces_a_failing_example_before_it_shrinks(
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
    assert events[1].endswith("an example fails with LookupError: sold twice")
    assert isinstance(replay(sale, events[2].split()[-1]).error, LookupError)
    assert sum("fails with" in line for line in events) == 1
    assert any("still analyzing" in line for line in events)


INTERRUPTED = """
import itertools, pytest
runs = itertools.count()

def test_sale(sim):
    if next(runs):
        raise KeyboardInterrupt
    raise LookupError("sold twice")
"""
# pytester would pass a `KeyboardInterrupt` on to this session.
QUITTING = INTERRUPTED.replace("KeyboardInterrupt", "__import__('bdb').BdbQuit")


@pytest.mark.parametrize("option", ["-q", "-s", "--capture=sys"])
def test_pytest_shows_the_failure_although_its_analysis_never_ends(
    session: Session, option: str
) -> None:
    session(QUITTING, option).stdout.fnmatch_lines(LINES)


@pytest.mark.process
def test_a_worker_of_xdist_shows_the_failure_on_stderr(session: Session) -> None:
    result = session("def test_sale(sim): raise LookupError('sold twice')", "-n1")
    result.stderr.fnmatch_lines(LINES)


@pytest.mark.thorough
def test_pytest_announces_no_skip(session: Session) -> None:
    result = session("def test_skipped(sim): pytest.skip('no')")
    result.assert_outcomes(skipped=1)
    result.stdout.no_fnmatch_line("*fails with*")
