"""No log line or error of an app on Kafka shows the text of a key or a value."""

import asyncio
import logging
import threading
import traceback
from typing import Any

import pytest
from kafka_node import KafkaAddress
from kafka_servers import new_name
from waiting import until

from effactor.brokers import KafkaBroker
from effactor.stream_agents import App, StreamT

pytestmark = pytest.mark.process

MARK = "Zq7xKw93vTb5Lm2R"


async def test_no_failure_on_kafka_shows_text(
    kafka_server: KafkaAddress, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG, "effactor")
    name = new_name()
    app = App(name, broker=KafkaBroker(kafka_server.address))
    totals = app.Table("totals", default=int)

    @app.agent(app.topic(name), name="failing")
    async def failing(stream: StreamT[Any]) -> None:
        async for text in stream:
            if text.startswith("table"):
                totals[text] += 1  # not the key of the event
            raise ConnectionError("the database is down")

    errors: list[str] = []
    async with app, asyncio.timeout(60):
        for value in MARK, f"table {MARK}", MARK * 200_000, [MARK, threading.Lock()]:
            with pytest.raises(Exception) as caught:  # noqa: PT011 - any error
                await failing.ask(value, key=MARK)
            errors += [repr(caught.value), *traceback.format_exception(caught.value)]
        await failing.cast(MARK, key=MARK)
        await until(lambda: "attempt 2 of" in caplog.text)
    assert MARK not in "".join([caplog.text, *errors])
