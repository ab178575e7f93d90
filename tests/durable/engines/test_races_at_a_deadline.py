"""On each engine, a due timeout waits for the loser of a decided race, and the winner stays."""

from durable.every_engine import on_every_engine

from effactor import Timeout, free_sleep, free_wait_for_signal, program, race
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
