"""A generated value arrives from a store or an inbox as it left, or its sender is refused."""

import logging

import pytest
from arrivals.digests import collisions_in
from arrivals.routes import STORE, check_arrivals, durable_runs, inboxes
from arrivals.samples import samples
from effort import SEED, sample


async def test_a_few_values_arrive_from_the_format_of_stores():
    await check_arrivals(STORE, samples(range(5)))


@pytest.mark.search
async def test_values_arrive_from_the_format_of_stores():
    await check_arrivals(STORE, samples(range(SEED, SEED + sample(gate=400, campaign=2000))))


@pytest.mark.search
def test_unequal_values_have_different_digests():
    drawn = samples(range(SEED, SEED + sample(gate=300, campaign=2000)), others=6)
    faults = [fault for each in drawn for fault in collisions_in(each)]
    assert sorted(faults, key=lambda fault: len(fault.sample.source))[:3] == []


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
