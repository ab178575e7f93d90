"""A generated value arrives at a host and back as it left, or its sender is refused."""

import pytest
from arrivals.routes import check_arrivals, hosts
from arrivals.samples import samples
from effort import seeds


@pytest.mark.process
@pytest.mark.parametrize("count", [250, pytest.param(800, marks=pytest.mark.campaign)])
async def test_values_arrive_as_messages_and_replies(count):
    async with hosts() as route:
        await check_arrivals(route, samples(seeds(count)))
