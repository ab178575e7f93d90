"""On each engine, a due timeout waits for the loser of a decided race, and the winner stays."""

from durable.every_engine import on_every_engine

from effactor import Timeout, free_call, free_sleep, free_wait_for_signal, gather, program, race
from effactor.programs import never

SECONDS = 0.5


@program
def take_job(waits_again):
    # The sleep ends after the deadline. So the timeout is due before the loser waits for "closed".
    closing = free_sleep(2 * SECONDS).then(free_wait_for_signal("closed"))
    either = race(free_sleep(0).map(lambda _: "job"), never().ensure(closing))
    try:
        return (yield from (either.then(never()) if waits_again else either).timeout(SECONDS))
    except Timeout:
        return "Timeout"


LATE = []


async def note(text):
    LATE.append(text)


@program
def hand_on_and_fan_out():
    closing = free_sleep(2 * SECONDS)
    job = race(free_sleep(0), never().ensure(closing)).then(free_call(note, "handed on"))
    try:
        yield from job.then(gather([free_call(note, "late")] * 3)).timeout(SECONDS)
    except Timeout:
        return "Timeout"


@on_every_engine
async def test_after_its_deadline_a_branch_hands_its_result_on_but_new_branches_begin_no_step(
    engine,
):
    LATE.clear()
    assert await engine.finish(hand_on_and_fan_out) == "Timeout"
    assert LATE == ["handed on"]


async def result_after_a_restart(engine, *, waits_again):
    await engine.suspend(take_job, waits_again, at="signal 'closed'")
    async with engine.outsider(take_job) as outsider:
        assert not await outsider.check()
    return await engine.finish(take_job, waits_again, signals="closed")


@on_every_engine
async def test_the_winner_survives_its_timeout_also_across_a_restart(engine):
    assert await result_after_a_restart(engine, waits_again=False) == "job"


@on_every_engine
async def test_a_deferred_timeout_fires_when_the_program_waits_again(engine):
    assert await result_after_a_restart(engine, waits_again=True) == "Timeout"
