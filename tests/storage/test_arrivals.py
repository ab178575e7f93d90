"""A generated value arrives from a store or an inbox as it left, or its sender is refused."""

import logging

import pytest
from arrivals.routes import STORE, check_arrivals, durable_runs, inboxes
from arrivals.samples import samples
from effort import SEED, sample


async def test_a_few_values_arrive_from_the_format_of_stores():
    await check_arrivals(STORE, samples(range(5)))


@pytest.mark.search
async def test_values_arrive_from_the_format_of_stores():
    await check_arrivals(STORE, samples(range(SEED, SEED + sample(gate=400, campaign=2000))))


@pytest.mark.search
async def test_values_arrive_from_the_steps_of_durable_runs(tmp_path, caplog):
    caplog.set_level(logging.CRITICAL)
    async with durable_runs(tmp_path / "runs.db") as route:
        await check_arrivals(route, samples(range(SEED, SEED + sample(gate=40, campaign=150))))


@pytest.mark.search
async def test_values_arrive_in_an_inbox_of_their_type(caplog):
    caplog.set_level(logging.CRITICAL)
    async with inboxes() as route:
        await check_arrivals(route, samples(range(SEED, SEED + sample(gate=100, campaign=400))))
