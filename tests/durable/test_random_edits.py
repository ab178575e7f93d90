"""Random programs, edited at random times: no run is silently wrong, and tunings continue."""

from __future__ import annotations

import asyncio
from collections import Counter
from contextlib import suppress

import pytest
from effort import scaled
from hypothesis import event, given, settings
from hypothesis import strategies as st
from lives import as_main, outsider, process
from random_workflows import CHANGES, SIGNAL, TUNINGS, Node, Outside, edits_of, steady_workflows

from effactor.errors import RunStuck
from effactor.interpreters import Durable, simulate

pytestmark = pytest.mark.search

DEPLOY_TIMES = st.integers(0, 12).map(lambda seconds: seconds + 0.25)
ENOUGH_SIGNALS = 30


async def finish(durable: Durable) -> object:
    with suppress(LookupError):  # the run has ended
        for _ in range(ENOUGH_SIGNALS):
            await durable.signal("r", SIGNAL)
    return await durable.result("r")


async def deploy(old: Node, new: Node, at: float) -> str:
    """Deploy under a run; check it against the new code without a replay; return its fate."""
    outside = Outside()
    main = as_main(outside.program(old))
    async with process(main) as durable:
        await durable.start(main(), id="r")
        await asyncio.sleep(at)
        if (await durable.status("r")).state != "running":
            return "ended before"
    calls_before = outside.calls
    main = as_main(outside.program(new))
    async with outsider(main) as other:
        named = await other.check()
    async with process(main) as durable:
        try:
            result = await finish(durable)
        except RunStuck:
            assert list(named) == ["r"]
            assert outside.calls == calls_before
            return "stuck"
    assert named == {}

    fresh = Outside()
    main = as_main(fresh.program(new))
    async with process(main, path="fresh.db") as durable:
        await durable.start(main(), id="r")
        assert result == await finish(durable)
    assert Counter(outside.effects) == Counter(fresh.effects)
    return "right"


def fate_of(old: Node, new: Node, at: float) -> str:
    async def scenario() -> str:
        return await deploy(old, new, at)

    ended = simulate(scenario, jitter=0, max_delay=0)
    if ended.error is not None:
        raise ended.error
    fate = str(ended.value)
    event(fate)
    return fate


@settings(max_examples=scaled(60), deadline=None)
@given(steady_workflows(), DEPLOY_TIMES, st.data())
def test_after_any_edit_a_run_is_right_or_stuck_and_named_by_check(
    old: Node, at: float, data: st.DataObject
) -> None:
    new = data.draw(edits_of(old, CHANGES))
    if data.draw(st.booleans()):
        new = data.draw(edits_of(new, CHANGES + TUNINGS))
    fate_of(old, new, at)


@settings(max_examples=scaled(30), deadline=None)
@given(steady_workflows(), DEPLOY_TIMES, st.data())
def test_after_a_tuning_a_run_continues(old: Node, at: float, data: st.DataObject) -> None:
    assert fate_of(old, data.draw(edits_of(old, TUNINGS)), at) != "stuck"
