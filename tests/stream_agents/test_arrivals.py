"""A generated value comes back from a table as it was stored, or its event fails."""

import logging

import pytest
from arrivals.routes import TABLE, check_arrivals
from arrivals.samples import samples
from effort import SEED, sample


async def test_a_few_values_come_back_from_a_table(caplog):
    caplog.set_level(logging.CRITICAL)
    await check_arrivals(TABLE, samples(range(5)))


BATCH = 250  # one event loop that works for much longer counts as hanging


@pytest.mark.search
@pytest.mark.parametrize("batch", range(sample(gate=1, campaign=12)))
async def test_values_come_back_from_a_table(caplog, batch):
    caplog.set_level(logging.CRITICAL)
    first = SEED + batch * BATCH
    await check_arrivals(TABLE, samples(range(first, first + BATCH)))
