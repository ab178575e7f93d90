"""A generated value comes back from a table as it was stored, or its event fails."""

import logging

import pytest
from arrivals.routes import TABLE, check_arrivals
from arrivals.samples import samples
from effort import SEED, sample


async def test_a_few_values_come_back_from_a_table(caplog):
    caplog.set_level(logging.CRITICAL)
    await check_arrivals(TABLE, samples(range(5)))


@pytest.mark.search
async def test_values_come_back_from_a_table(caplog):
    caplog.set_level(logging.CRITICAL)
    await check_arrivals(TABLE, samples(range(SEED, SEED + sample(gate=250, campaign=3000))))
