"""A due timeout of a durable run waits for the outcomes of the steps that have ended."""

import asyncio
import time

import pytest
from durable.every_engine import on_engines
from effort import SEED, scaled
from lives import as_main, life

from effactor import Timeout, catch, free_call, free_wait_for_signal, pure, race
from effactor.interpreters import explore

taken: list[str] = []


async def take_at(seconds):
    await asyncio.sleep(seconds)
    taken.append("job")
    return "job"


async def lose():
    await asyncio.Event().wait()


def deliver(job):
    return job


def or_nothing(workflow, seconds):
    return catch(Timeout)(lambda _: pure("nothing"))(workflow.timeout(seconds))


WORKFLOWS = {
    "a call": free_call(take_at, 1),
    "a further step": free_call(take_at, 1).bind(lambda job: free_call(deliver, job)),
    "a race": race(free_call(take_at, 1), free_call(lose)),
}


@pytest.mark.search
@pytest.mark.parametrize("kind", WORKFLOWS)
def test_in_no_order_does_a_timeout_take_what_a_step_has_taken(kind):
    results = set()

    async def scenario():
        taken.clear()
        result = await life(or_nothing(WORKFLOWS[kind], 1))
        results.add(result)
        assert result == ("job" if taken else "nothing")

    verdict = explore(scenario, scaled(60), seed=SEED)
    assert verdict.ok, verdict.failure.explain()
    assert results == {"job", "nothing"}


SECONDS = 0.2


async def take_on_a_blocked_loop():
    time.sleep(SECONDS)  # noqa: ASYNC251 - the deadline passes while the loop is blocked
    return "job"


@on_engines("sqlite", "postgres")
async def test_a_result_survives_a_deadline_on_a_blocked_loop_and_in_the_replay(engine):
    taking = free_call(take_on_a_blocked_loop).bind(lambda job: free_call(deliver, job))
    main = as_main(or_nothing(taking, SECONDS).tap(lambda _: free_wait_for_signal("go")))
    await engine.suspend(main)
    assert await engine.finish(main, signals="go") == "job"
