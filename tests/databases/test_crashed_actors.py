"""A connection to a real server has no owner, so it survives the crash of an actor."""

import asyncio
from functools import partial
from typing import Any

from databases.scenes import asyncpg, until_all_wait
from postgres_node import PostgresNode
from redis.asyncio import Redis
from redis_servers import RedisServer
from simulation.nodes import Node, inside

from effactor.interpreters import Simulation, simulate


def test_a_session_of_postgres_keeps_its_lock(postgres_server: PostgresNode) -> None:
    url = postgres_server.new_database()

    async def scenario(sim: Simulation) -> None:
        node = await sim.system.spawn(Node)
        own = await inside(node, partial(asyncpg.connect, url))
        await inside(node, partial(own.execute, "SELECT pg_advisory_lock(1)"))
        sim.crash(node)
        await until_all_wait()
        other = await asyncpg.connect(url)
        assert not await other.fetchval("SELECT pg_try_advisory_lock(1)")
        assert await own.fetchval("SELECT pg_advisory_unlock(1)")
        await asyncio.gather(own.close(), other.close())

    run = simulate(scenario, servers=[url])
    assert run.ok, run


def test_a_client_of_redis_keeps_its_connection(redis_server: RedisServer) -> None:
    url = f"{redis_server.url}/9"

    async def scenario(sim: Simulation) -> None:
        client: Any = Redis.from_url(url, socket_timeout=None)  # pyright: ignore[reportUnknownMemberType]
        async with client:
            node = await sim.system.spawn(Node)
            connection = await inside(node, client.client_id)
            sim.crash(node)
            await until_all_wait()
            assert await client.client_id() == connection

    run = simulate(scenario, servers=[url])
    assert run.ok, run
