"""Three real replicas work under faults, and all results are exact."""

import asyncio
import random
from collections.abc import Awaitable, Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from signal import SIGCONT, SIGKILL, SIGSTOP

import pytest
from effort import seeds
from pgbouncer_node import behind_pgbouncer
from postgres_node import PASSWORD, USER, PostgresNode, new_postgres
from real_replicas import (
    USUAL_LEASE,
    Cluster,
    Customers,
    Launcher,
    RealReplica,
    new_cluster,
    new_launcher,
    retrying,
)
from waiting import until

REPLICAS = 3
LEASE = 1.5  # seconds


@pytest.fixture(scope="module")
def launcher() -> Iterator[Launcher]:
    with new_launcher() as started:
        yield started


class Campaign:
    """Strikes the replica that has just begun a step. Pauses and splits overlap later faults."""

    def __init__(self, cluster: Cluster, server: PostgresNode, seed: str) -> None:
        self._cluster = cluster
        self._server = server
        self._random = random.Random(seed)
        self._replicas: dict[int, RealReplica] = {}
        self._impaired: set[int] = set()  # the pids of those that are paused or isolated

    async def add_replica(self) -> None:
        replica = await self._cluster.start(LEASE)
        self._replicas[replica.pid] = replica

    async def strike(self) -> None:
        """Cause each kind of fault at least once, in a random order."""
        faults: list[Callable[[RealReplica], Awaitable[None]]] = [
            *[self._kill, self._pause, self._cut_connections] * 2,
            self._terminate,
            self._isolate,
            self._crash_server,
        ]
        self._random.shuffle(faults)
        for fault in faults:
            await fault(await self._next_busy_replica())
        await until(lambda: not self._impaired)

    async def _next_busy_replica(self) -> RealReplica:
        notes = self._cluster.notes
        count = len(notes.find("begun")) + self._random.randint(1, 6)
        while True:
            step = await notes.wait_for("begun", count=count)
            if step.pid in self._replicas and step.pid not in self._impaired:
                # Sometimes the step is in flight, and sometimes its commit or the next step.
                await asyncio.sleep(self._random.uniform(0, 0.08))
                return self._replicas[step.pid]
            count += 1

    async def _kill(self, replica: RealReplica) -> None:
        del self._replicas[replica.pid]
        replica.send(SIGKILL)
        await self.add_replica()

    async def _terminate(self, replica: RealReplica) -> None:
        del self._replicas[replica.pid]
        await self._cluster.terminate(replica)
        await self.add_replica()

    async def _pause(self, replica: RealReplica) -> None:
        replica.send(SIGSTOP)
        self._recover_later(replica, lambda: replica.send(SIGCONT))

    async def _isolate(self, replica: RealReplica) -> None:
        replica.network.split()
        self._recover_later(replica, replica.network.heal)

    def _recover_later(self, replica: RealReplica, end_fault: Callable[[], None]) -> None:
        def recover() -> None:
            end_fault()
            self._impaired.remove(replica.pid)

        self._impaired.add(replica.pid)
        asyncio.get_running_loop().call_later(self._random.uniform(0.5, 2) * LEASE, recover)

    async def _cut_connections(self, replica: RealReplica) -> None:
        replica.network.cut()

    async def _crash_server(self, _replica: RealReplica) -> None:
        await asyncio.to_thread(self._server.stop)
        await asyncio.to_thread(self._server.start)
        # A pooler takes a moment to notice, and a new replica would not wait for it.
        await retrying(lambda: self._cluster.client.runs(limit=1))


def check_tables(server: PostgresNode, url: str) -> None:
    """Check that the ended runs have left nothing behind, and that their journals are whole."""
    assert server.sql("SELECT * FROM effactor_tickets", url) == []
    assert server.sql("SELECT * FROM effactor_inbox", url) == []
    with_gaps = "SELECT run FROM effactor_events GROUP BY run HAVING max(n) + 1 <> count(*)"
    assert server.sql(with_gaps, url) == []
    doubles = "SELECT run FROM effactor_events WHERE kind = 'step' GROUP BY run, key"
    assert server.sql(f"{doubles} HAVING count(*) > 1", url) == []


@pytest.mark.campaign
@pytest.mark.parametrize("route", ["direct", "behind PgBouncer"])
@pytest.mark.parametrize("seed", seeds(1))
async def test_faults_cause_no_wrong_result_no_double_charge_and_no_lost_permit(
    launcher: Launcher,
    postgres_server: PostgresNode,
    postgres_url: str,
    tmp_path: Path,
    route: str,
    seed: int,
) -> None:
    with ExitStack() as exits:
        url = postgres_url
        if route == "behind PgBouncer":
            url = exits.enter_context(behind_pgbouncer(postgres_server, url, tmp_path))
        async with new_cluster(launcher, url, tmp_path) as cluster:
            campaign = Campaign(cluster, postgres_server, f"{route} {seed}")
            for _ in range(REPLICAS):
                await campaign.add_replica()
            customers = Customers(cluster)
            async with customers.ordering():
                await campaign.strike()
            await customers.check()
    check_tables(postgres_server, postgres_url)


@pytest.mark.process
async def test_nothing_is_lost_when_a_synchronous_standby_is_promoted_under_load(
    launcher: Launcher, tmp_path: Path
) -> None:
    with new_postgres() as primary, new_postgres(standby_of=primary) as standby:
        primary.sql("ALTER SYSTEM SET synchronous_standby_names = '*'")
        primary.sql("SELECT pg_reload_conf()")
        await until(lambda: primary.sql("SELECT sync_state FROM pg_stat_replication") == ["sync"])
        # The standby is the first, so only the option keeps a connection from choosing it.
        hosts = f"127.0.0.1:{standby.port},127.0.0.1:{primary.port}"
        url = f"postgresql://{USER}:{PASSWORD}@{hosts}/postgres?target_session_attrs=read-write"

        async with new_cluster(launcher, url, tmp_path) as cluster:
            for _ in range(REPLICAS):
                await cluster.start(USUAL_LEASE, has_network=False)
            customers = Customers(cluster)
            async with customers.ordering():
                await cluster.notes.wait_for("begun", "ship")
                await asyncio.to_thread(primary.stop)
                await asyncio.to_thread(standby.sql, "SELECT pg_promote()")
            await customers.check()
        check_tables(standby, standby.url)
