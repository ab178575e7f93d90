"""An app of real faust-streaming, for test_with_faust.py: `python faust_peer.py NAME URL`.

It runs in the environment that `make faust` creates, and prints what its asks have returned.
"""

import asyncio
import json
import os
import sys
from collections.abc import AsyncIterator
from importlib import import_module
from typing import Any

faust: Any = import_module("faust")  # which the type checkers' environment does not have


class Pair(faust.Record):  # type: ignore[misc]  # see above
    a: int
    b: int


async def main(name: str, url: str) -> None:
    app = faust.App(
        f"{name}-faust",
        broker=url,
        web_enabled=False,
        topic_partitions=2,
        topic_disable_leader=True,
        reply_create_topic=True,
    )
    products = app.topic(f"{name}-products")

    async def multiply(stream: Any) -> AsyncIterator[Any]:
        async for key, pair in stream.items():
            await products.send(key=key, value=Pair(pair.a * pair.b, 0))
            yield pair.a * pair.b

    app.agent(app.topic(f"{name}-multiply", value_type=Pair))(multiply)
    add = faust.Agent(multiply, app=app, channel=app.topic(f"{name}-add"))  # which is not run here
    app.finalize()
    await app.start()
    replies = {"in an envelope": await add.ask(Pair(3, 4))}
    add.use_reply_headers = True
    replies["with headers"] = await add.ask(Pair(5, 6))
    sys.stdout.write(f"{json.dumps(replies)}\n")
    sys.stdout.flush()
    await asyncio.to_thread(sys.stdin.read)  # which ends with the test, even if that is killed
    os._exit(0)  # Faust's shutdown is not under test


asyncio.run(main(*sys.argv[1:]))
