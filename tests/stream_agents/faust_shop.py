"""An app of real faust-streaming, for test_switch_from_faust.py: `python faust_shop.py NAME URL`.

It runs in the environment that `make faust` creates, and stops when its input is closed.
"""

import asyncio
import os
import sys
from importlib import import_module
from typing import Any

faust: Any = import_module("faust")  # which the type checkers' environment does not have


async def main(name: str, url: str) -> None:
    app = faust.App(
        name,
        version=2,
        broker=url,
        web_enabled=False,
        topic_partitions=2,
        topic_disable_leader=True,
        broker_commit_interval=0.2,
        stream_recovery_delay=0,
    )
    orders = app.topic(f"{name}-orders")
    counts = app.Table("counts", default=int)

    async def mail(stream: Any) -> None:
        async for _ in stream:
            pass

    async def count(stream: Any) -> None:
        async for order in stream.group_by(str, name="text"):
            counts[str(order)] += 1

    app.agent(orders, name="mail")(mail)
    app.agent(orders, name="count")(count)
    app.finalize()
    await app.start()
    await asyncio.to_thread(sys.stdin.read)  # which ends with the test, even if that is killed
    await app.stop()
    os._exit(0)  # Faust leaves tasks behind


asyncio.run(main(*sys.argv[1:]))
