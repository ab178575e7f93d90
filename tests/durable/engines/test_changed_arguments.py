"""A step that changes its arguments makes its run stuck, because a replay skips that change."""

import asyncio
from collections import Counter
from typing import Any, Final

import pytest
from durable.every_engine import on_engines
from durable.generated.random_workflows import Node, Outside, changing_workflows
from effort import scaled
from format_6 import starting_in_format_6
from hypothesis import given, settings
from lives import Engine, as_main, life, outsider, process, simulated

from effactor import (
    ActorSystem,
    Do,
    Program,
    free_call,
    free_sleep,
    free_wait_for_signal,
    gather,
    program,
)
from effactor.errors import RunCancelled, RunStuck
from effactor.interpreters import simulate
from effactor.testing import crash_sweep

CHANGED: Final = "its step `inspect` has changed its arguments"
calls: list[str] = []


async def inspect(problems: list[object], ending: str = "returns") -> str:
    calls.append("inspect")
    problems.append(object() if ending == "adds an object" else "stolen card")
    if ending == "raises":
        raise ConnectionError
    if ending == "hangs":
        await asyncio.Event().wait()
    return "inspected"


async def refund() -> None:
    calls.append("refund")


@program
def review(ending: str = "returns") -> Do[object, Any]:
    problems: list[object] = []
    step = free_call(inspect, problems, ending).refine(ConnectionError)
    outcome = yield from step.timeout(60).lash(lambda error: free_call(str, type(error).__name__))
    yield from free_wait_for_signal("packed").timeout(3600)
    return [outcome, *problems]


@on_engines("simulated", "sqlite", "postgres")
async def test_the_run_stays_stuck_until_resume_continues_it_without_the_step(
    engine: Engine,
) -> None:
    calls.clear()
    async with engine.process(review) as durable:
        with pytest.raises(RunStuck, match=CHANGED):
            await durable.run(review(), id=engine.id)
    async with engine.process(review) as durable:
        await durable.signal(engine.id, "packed")
        assert list((await durable.check()).raised) == [engine.id]
        with pytest.raises(RunStuck, match="let the step return the new value"):
            await durable.result(engine.id)
        await durable.resume(engine.id)
        assert await durable.result(engine.id) == ["inspected"]
    assert calls == ["inspect"]


@on_engines("temporal")
async def test_on_temporal_a_step_changes_only_its_copy(engine: Engine) -> None:
    async with engine.process(review) as durable:
        await durable.start(review(), id=engine.id)
        await durable.signal(engine.id, "packed")
        assert await durable.result(engine.id) == ["inspected"]


@pytest.mark.parametrize(
    ("ending", "outcome"),
    [("raises", "ConnectionError"), ("hangs", "Timeout"), ("adds an object", "inspected")],
)
@simulated
async def test_the_change_is_noticed_however_the_step_ends(ending: str, outcome: str) -> None:
    calls.clear()
    async with process(review) as durable:
        with pytest.raises(RunStuck, match=CHANGED):
            await durable.run(review(ending), id="r")
        await asyncio.sleep(7200)
        await durable.resume("r")
        await asyncio.sleep(60)  # the run leaves memory, and replays the resumed event
        await durable.signal("r", "packed")
        assert await durable.result("r") == [outcome]
    assert calls == ["inspect"]


@simulated
async def test_each_step_that_changes_its_arguments_needs_its_own_resume() -> None:
    @program
    def twice() -> Do[None, Any]:
        yield from free_call(inspect, [])
        yield from free_call(inspect, [])

    async with process(twice) as durable:
        await durable.start(twice(), id="r")
        for _ in range(2):
            with pytest.raises(RunStuck, match=CHANGED):
                await durable.result("r")
            await durable.resume("r")
        await durable.result("r")


@program
def review_or_refund(ending: str) -> Do[object, Any]:
    return (yield from review(ending).exit().on_error(free_sleep(60).then(free_call(refund))))


@pytest.mark.parametrize("ending", ["returns", "raises", "hangs"])
@pytest.mark.parametrize("verb", ["cancel", "fail"])
@simulated
async def test_cancel_and_fail_clean_up_once(verb: str, ending: str) -> None:
    calls.clear()
    async with process(review_or_refund) as durable:
        with pytest.raises(RunStuck, match=CHANGED):
            await durable.run(review_or_refund(ending), id="r")
        await getattr(durable, verb)("r")
        with pytest.raises(Exception, match="was cancelled|" + CHANGED) as caught:
            await durable.result("r")
        assert not isinstance(caught.value, RunStuck)
        assert isinstance(caught.value, RunCancelled) == (verb == "cancel")
    assert calls == ["inspect", "refund"]


async def count_slowly(items: list[int], seconds: float) -> int:
    await asyncio.sleep(seconds)
    return len(items)


@simulated
async def test_a_change_that_another_branch_makes_during_the_step_is_no_reason_to_stop() -> None:
    @program
    def collect() -> Do[list[int], Any]:
        counts: list[int] = []

        def branch(seconds: float) -> Program[None, Any]:
            return free_call(count_slowly, counts, seconds).map(counts.append)

        yield from gather([branch(1), branch(2), branch(3)])
        yield from free_sleep(60)
        return counts

    assert await life(collect()) == [0, 1, 2]


@pytest.mark.search
@settings(max_examples=scaled(10), deadline=None)
@given(changing_workflows())
def test_a_random_run_stops_once_for_each_change_and_repeats_no_effect(workflow: Node) -> None:
    async def scenario() -> None:
        live = Outside()
        async with ActorSystem() as system:
            expected = await system.run_free(live.program(workflow))
        outside = Outside()
        main = as_main(outside.program(workflow))
        async with process(main) as durable:
            await durable.start(main(), id="r")
            for _ in range(sum(effect.startswith("changing") for effect in live.effects)):
                with pytest.raises(RunStuck, match="has changed its arguments"):
                    await durable.result("r")
                await durable.resume("r")
            assert await durable.result("r") == expected
        assert Counter(outside.effects) == Counter(live.effects)

    ended = simulate(scenario, jitter=0, max_delay=0)
    if ended.error is not None:
        raise ended.error


def test_a_crash_sweep_fails_for_such_a_step() -> None:
    verdict = crash_sweep(review(), signals={"packed": None})
    assert not verdict.ok
    assert CHANGED in " ".join(str(verdict).split())


def test_a_run_of_format_6_continues_and_logs_the_change(caplog: pytest.LogCaptureFixture) -> None:
    @simulated
    async def run() -> None:
        main = as_main(free_call(inspect, []))
        with starting_in_format_6():
            async with outsider(main) as web:
                await web.start(main(), id="r")
        async with process(main) as durable:
            assert await durable.result("r") == "inspected"

    run()
    assert f"the run 'r' continues, although {CHANGED}" in caplog.text


async def count_rows(rows: list[list[int]], changes: bool) -> int:
    if changes:
        rows[-1][0] += 1
    return len(rows)


@program
def count_twice() -> Do[int, Any]:
    rows = [[number] for number in range(500)]
    yield from free_call(count_rows, rows, changes=False)
    calls.append("unchanged")
    return (yield from free_call(count_rows, rows, changes=True))


@on_engines("simulated")
async def test_a_change_in_a_large_argument_is_found(engine: Engine) -> None:
    calls.clear()
    async with engine.process(count_twice) as durable:
        with pytest.raises(RunStuck, match="`count_rows` has changed its arguments"):
            await durable.run(count_twice(), id=engine.id)
    assert "unchanged" in calls
