"""A run that has slept by cronsim's rules for a change of the clock still replays."""

import asyncio
from datetime import datetime

import pytest
from lives import DAY, process, simulated

from effactor import free_call, free_wait_for_signal, program
from effactor.programs import free_cron
from effactor.programs._cron_times import CronTimes

# A simulation begins on 1 January 2000. Berlin skipped 02:30 on 26 March, which is 85 days later.
BEFORE_THE_GAP = datetime.fromisoformat("2000-03-25T12:00Z")


def send(day):
    return day


@program
def three_nights():
    due = BEFORE_THE_GAP
    days = []
    for _ in range(3):
        due = yield from free_cron("0 30 2 * * *", timezone="Europe/Berlin", after=due)
        days.append((yield from free_call(send, due.day)))
    yield from free_wait_for_signal("end")
    return days


async def begin(days):
    async with process(three_nights) as durable:
        await durable.start(three_nights(), id="r")
        await asyncio.sleep(days * DAY)


async def finish():
    async with process(three_nights) as durable:
        await durable.signal("r", "end", None)
        return await durable.result("r")


@pytest.mark.search
@pytest.mark.parametrize("days", [1, 90], ids=["asleep", "afterwards"])
@simulated
async def test_a_stored_run_keeps_the_times_for_which_it_has_slept(days):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(CronTimes, "next", CronTimes.next_by_cronsim)
        await begin(days)
    assert await finish() == [27, 28, 29]


@pytest.mark.search
@pytest.mark.parametrize("days", [1, 90], ids=["asleep", "afterwards"])
@simulated
async def test_a_new_run_has_the_skipped_time_also_in_its_replay(days):
    await begin(days)
    assert await finish() == [26, 27, 28]
