"""A generated value arrives from a topic or from Redis as it left, or its sender is refused."""

import logging

import pytest
from arrivals.routes import TOPIC, check_arrivals, redis_mailboxes, text_topics
from arrivals.samples import samples, texts
from effort import SEED, sample


async def test_a_few_values_arrive_from_a_codec():
    await check_arrivals(TOPIC, samples(range(5)))


@pytest.mark.search
async def test_values_arrive_from_a_codec():
    await check_arrivals(TOPIC, samples(range(SEED, SEED + sample(gate=400, campaign=3000))))


async def test_a_text_in_json_does_not_arrive_with_its_quotes(caplog):
    caplog.set_level(logging.CRITICAL)
    async with text_topics() as route:
        await check_arrivals(route, texts())


@pytest.mark.parametrize("count", [40, pytest.param(400, marks=pytest.mark.campaign)])
async def test_values_arrive_as_messages_and_replies_on_redis(redis_server, count):
    async with redis_mailboxes(redis_server.url) as route:
        await check_arrivals(route, samples(range(SEED, SEED + count)))
