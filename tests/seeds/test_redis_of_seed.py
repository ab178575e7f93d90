"""The section "Redis Mailbox" of everything-is-an-actor's README runs with another import only."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Any

import redis.asyncio
from foreign_code import blocks, run_awaiting

from effactor import Actor, ActorSystem

if TYPE_CHECKING:
    from redis_servers import RedisServer

(CODE,) = blocks(Path(__file__).with_name("redis.txt"))


class MyActor(Actor[str]):
    async def on_receive(self, message: str) -> str:
        return f"{message}, worker"


async def test_a_mailbox_at_a_redis_server(redis_server: RedisServer) -> None:
    pool: Any = redis.asyncio.ConnectionPool.from_url(  # pyright: ignore[reportUnknownMemberType]
        f"{redis_server.url}/2"
    )
    code = CODE.replace("everything_is_an_actor.plugins.redis", "effactor.interpreters")
    async with ActorSystem("app") as system:
        given = {"system": system, "MyActor": MyActor, "pool": pool}
        ref = (await run_awaiting(code, given))["ref"]
        assert await ref.ask("hello") == "hello, worker"
    await pool.aclose()
