"""Actors, a `Durable` and a broker follow a failover, although the old primary stays silent."""

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import asynccontextmanager, closing, suppress
from functools import partial
from typing import Final

import pytest
from faulty_network import FaultyNetwork
from lease_rows import query, store_of
from postgres_node import PostgresNode, new_postgres
from replicas.copies import ADA, read
from replicas.namespaces import Namespace
from waiting import eventually, until

from effactor import ActorSystem, Do, SendOptions, free_wait_for_signal, program
from effactor.durable import Durable
from effactor.errors import StoreFailed
from effactor.topics import topic

pytestmark = pytest.mark.process

NEWS: Final = topic("news", str)


@program
def approval() -> Do[str]:
    answer: str = yield from free_wait_for_signal("answer")
    return answer


@asynccontextmanager
async def replica(url: str) -> AsyncGenerator[tuple[ActorSystem, Durable]]:
    async with (
        ActorSystem(store=url, broker=url) as system,
        Durable(system, url, [approval]) as durable,
    ):
        yield system, durable


async def succeeds(call: Callable[[], Awaitable[object]]) -> bool:
    with suppress(StoreFailed):
        await call()
        return True
    return False


async def check_failover(
    primary_url: str, primary: PostgresNode, standby: PostgresNode, silence: Callable[[], object]
) -> None:
    """*silence* drops all packets of *primary_url*, of old and new connections."""
    address = primary_url.removesuffix("/postgres")
    url = f"{address},127.0.0.1:{standby.port}/postgres?target_session_attrs=read-write"
    async with replica(url) as (system, durable):
        await system.ask(ADA, "before")
        await durable.start(approval(), id="r")
        [written] = primary.sql("SELECT pg_current_wal_lsn()")
        has_all = f"SELECT pg_last_wal_replay_lsn() >= '{written}'"
        await eventually(partial(standby.sql, has_all), ["t"])
        silence()
        standby.sql("SELECT pg_promote()")

        async def start_another_replica() -> None:
            async with replica(url) as (other, _):
                news = aiter(other.messages(NEWS))
                await until(partial(succeeds, partial(system.publish, NEWS, "moved")))
                assert await anext(news) == "moved"

        ask = partial(system.ask, ADA, "after", options=SendOptions(id="after"), timeout=None)
        signal = partial(durable.signal, "r", "answer", "yes", key="once")
        await asyncio.gather(
            until(partial(succeeds, ask)), until(partial(succeeds, signal)), start_another_replica()
        )
        assert await system.ask(ADA, read) == ["before", "after"]
        assert await durable.result("r") == "yes"

        # Nothing is sent on the connection for notifications, but it must move too.
        hints = store_of(system).database.hints
        listener = "SELECT 1 FROM pg_stat_activity WHERE pid = $1"
        await until(lambda: query(system, listener, hints.backend))


async def test_a_failover_is_followed_while_a_proxy_before_the_old_primary_passes_nothing() -> None:
    with new_postgres() as primary, new_postgres(standby_of=primary) as standby:
        network = FaultyNetwork(primary.url)
        async with network.open() as url:
            await check_failover(url, primary, standby, network.split)


@pytest.mark.campaign
def test_a_failover_is_followed_while_a_firewall_drops_the_packets_of_the_old_primary() -> None:
    with (
        closing(Namespace()) as namespace,
        namespace.entered(),
        new_postgres() as primary,
        new_postgres(standby_of=primary) as standby,
    ):

        def drop_packets() -> None:
            namespace.run("nft add table ip failover")
            namespace.run("nft add chain ip failover lost { type filter hook input priority 0; }")
            for end in ("sport", "dport"):
                namespace.run(f"nft add rule ip failover lost tcp {end} {primary.port} drop")

        asyncio.run(check_failover(primary.url, primary, standby, drop_packets))
