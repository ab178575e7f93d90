"""Real workers on Postgres whose event loops are blocked. `random_blocks.py` has the oracle.

The cases of a test mostly wait for leases, so they run side by side, each in its own database.
`make campaign-versions` runs this file on the other versions of Python.
"""

import asyncio
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterable, Iterator
from contextlib import ExitStack, asynccontextmanager
from functools import partial
from itertools import product
from pathlib import Path
from signal import SIGCONT, SIGKILL, SIGSTOP, Signals
from tempfile import TemporaryDirectory
from typing import NamedTuple

import pytest
from blocking_programs import block_and_pass
from effort import SEED, scaled
from pgbouncer_node import behind_pgbouncer, redirect_pgbouncer
from postgres_node import PostgresNode, new_postgres
from random_blocks import LEASE, Trial, run_trial
from real_replicas import Cluster, Launcher, RealReplica, new_cluster, new_launcher
from replica_programs import through
from waiting import until

pytestmark = pytest.mark.process

MANY_CONNECTIONS = ["--max_connections=400"]
TRIALS_AT_ONCE = 10
LOST_LEASE = "has lost its lease"


@pytest.fixture(scope="module")
def launcher() -> Iterator[Launcher]:
    with new_launcher() as started:
        yield started


@pytest.fixture(scope="module")
def server() -> Iterator[PostgresNode]:
    with new_postgres(settings=MANY_CONNECTIONS) as started:
        yield started


class Case(NamedTuple):
    """A cluster, and the name of the database that it alone uses."""

    cluster: Cluster
    database: str


@asynccontextmanager
async def new_case(
    launcher: Launcher,
    server: PostgresNode,
    title: str,
    *,
    is_behind_pgbouncer: bool,
    standby: PostgresNode | None = None,
    pool_size: int = 10,
) -> AsyncGenerator[Case]:
    """Use a cluster without replicas. A failure shows the *title*."""
    with TemporaryDirectory() as name, ExitStack() as exits:
        folder = Path(name)
        await asyncio.to_thread(folder.chmod, 0o755)  # for `redirect_pgbouncer`
        url = await asyncio.to_thread(server.new_database)
        database = url.rpartition("/")[2]
        if is_behind_pgbouncer:
            pooler = behind_pgbouncer(server, url, folder)
            url = await asyncio.to_thread(exits.enter_context, pooler)
        elif standby is not None:
            url = url.replace(f":{server.port}/", f":{server.port},127.0.0.1:{standby.port}/")
            url += "?target_session_attrs=read-write"
        url += f"{'&' if '?' in url else '?'}pool_size={pool_size}"
        try:
            async with new_cluster(launcher, url, folder) as cluster:
                yield Case(cluster, database)
        except Exception as error:
            error.add_note(f"The case: {title}, behind PgBouncer: {is_behind_pgbouncer}")
            raise


async def side_by_side(cases: Iterable[Awaitable[None]]) -> None:
    """Run all cases to their ends, and raise the errors of all that have failed."""
    outcomes = await asyncio.gather(*cases, return_exceptions=True)
    errors = [outcome for outcome in outcomes if outcome is not None]
    if errors:
        raise BaseExceptionGroup(f"{len(errors)} of {len(outcomes)} cases have failed", errors)


async def number_from(server: PostgresNode, case: Case, query: str) -> float:
    [text] = await asyncio.to_thread(server.sql, query, server.url_of(case.database))
    return float(text)


async def wait_for_expiry_after(server: PostgresNode, case: Case, name: str, moment: float) -> None:
    """Wait until the replica *name* has renewed its lease beyond a *moment* of the server."""
    query = f"SELECT count(*) FROM effactor_replicas WHERE name = '{name}' AND expires > {moment}"  # noqa: S608
    await until(partial(number_from, server, case, query), interval=0.3)


def leases(server: PostgresNode, case: Case) -> list[str]:
    query = "SELECT name FROM effactor_replicas ORDER BY name"
    return server.sql(query, server.url_of(case.database))


def performers(cluster: Cluster, gate: str) -> list[int]:
    return [note.pid for note in cluster.notes.find("begun", gate)]


# ---------------------------------------------------------------- random blocks


async def check_trial(launcher: Launcher, server: PostgresNode, seed: int) -> None:
    trial = Trial(seed)
    async with new_case(
        launcher,
        server,
        f"seed {seed}",
        is_behind_pgbouncer=trial.is_behind_pgbouncer,
        pool_size=trial.pool_size,
    ) as case:
        await run_trial(trial, case.cluster, partial(leases, server, case))


async def test_blocks_in_steps_bodies_and_log_handlers_only_delay_the_runs(
    launcher: Launcher, server: PostgresNode
) -> None:
    """Five consecutive seeds have the longest block at each of the five places."""
    await side_by_side(check_trial(launcher, server, seed) for seed in range(5))


@pytest.mark.campaign
@pytest.mark.parametrize("first_seed", range(SEED, SEED + scaled(25), TRIALS_AT_ONCE))
async def test_many_more_blocks_only_delay_the_runs(
    launcher: Launcher, server: PostgresNode, first_seed: int
) -> None:
    seeds = range(first_seed, first_seed + TRIALS_AT_ONCE)
    await side_by_side(check_trial(launcher, server, seed) for seed in seeds)


# ---------------------------------------------------------------- takeover


async def check_takeover(
    server: PostgresNode, case: Case, fault: Signals, *, is_blocked: bool
) -> None:
    cluster = case.cluster
    victim = await cluster.start(LEASE, has_network=False)
    [name] = await asyncio.to_thread(leases, server, case)
    if is_blocked:
        await cluster.client.start(block_and_pass("block", "step"), id="run")
        await cluster.notes.wait_for("blocking")
    else:
        await cluster.client.start(through("step"), id="run")
        await cluster.notes.wait_for("begun", "step")
    began = time.time()
    survivor = await cluster.start(LEASE, has_network=False)
    await wait_for_expiry_after(server, case, name, began + 2 * LEASE)
    assert survivor.pid not in performers(cluster, "step")

    victim.send(fault)
    struck = time.monotonic()
    query = "SELECT max(expires) - extract(epoch FROM clock_timestamp()) FROM effactor_replicas"
    assert await number_from(server, case, query) <= LEASE
    taken_over = await cluster.notes.wait_for("begun", "step", survivor.pid)
    # The manual promises the lease plus about 2 seconds. A busy machine gets 2 more.
    assert taken_over.at - struck < LEASE + 4

    if fault == SIGSTOP:
        cluster.notes.open_gates("block")
        victim.send(SIGCONT)
        await cluster.notes.wait_for("logged", LOST_LEASE, victim.pid)
    cluster.notes.open_gates("step")
    await cluster.result("run")
    expected = [survivor.pid] if is_blocked else [victim.pid, survivor.pid]
    assert performers(cluster, "step") == expected


async def test_a_killed_or_paused_worker_loses_its_runs_after_one_lease_also_during_a_block(
    launcher: Launcher, server: PostgresNode
) -> None:
    async def check(fault: Signals, *, is_blocked: bool, is_pooled: bool) -> None:
        title = f"{fault.name}, blocked: {is_blocked}"
        async with new_case(launcher, server, title, is_behind_pgbouncer=is_pooled) as case:
            await check_takeover(server, case, fault, is_blocked=is_blocked)

    await side_by_side(
        check(fault, is_blocked=is_blocked, is_pooled=is_pooled)
        for fault, is_blocked, is_pooled in product(
            (SIGKILL, SIGSTOP), (False, True), (False, True)
        )
    )


# ---------------------------------------------------------------- failover


class Failover:
    """Promotes a synchronous standby as soon as each of *cases* cases waits for that."""

    def __init__(self, primary: PostgresNode, standby: PostgresNode, cases: int) -> None:
        self.primary = primary
        self.standby = standby
        self.moment = 0.0
        """The time of day at which the primary had stopped."""
        self._barrier = asyncio.Barrier(cases)

    async def happen(self, case: Case) -> None:
        async with asyncio.timeout(100):  # another case may have failed
            if await self._barrier.wait() == 0:
                await asyncio.to_thread(self.primary.stop)
                self.moment = time.time()
                await asyncio.to_thread(self.standby.sql, "SELECT pg_promote()")
            await self._barrier.wait()
        if "prepared_statements=off" in case.cluster.url:
            folder = case.cluster.notes.folder
            await asyncio.to_thread(redirect_pgbouncer, folder, self.primary, self.standby)


async def start_blocked_worker(cluster: Cluster, lease: float) -> RealReplica:
    worker = await cluster.start(lease, has_network=False)
    cluster.notes.open_gates("step")
    await cluster.client.start(block_and_pass("block", "step"), id="run")
    await cluster.notes.wait_for("blocking")
    return worker


async def check_block_that_outlasts_the_lease(failover: Failover, case: Case) -> None:
    """The renewals stop, so another worker takes over long before 30 leases have passed."""
    cluster = case.cluster
    blocked = await start_blocked_worker(cluster, LEASE)
    survivor = await cluster.start(LEASE, has_network=False)
    await failover.happen(case)
    promoted = time.monotonic()

    taken_over = await cluster.notes.wait_for("begun", "step", survivor.pid)
    assert taken_over.at - promoted < 10 * LEASE
    await cluster.result("run")
    cluster.notes.open_gates("block")
    await cluster.notes.wait_for("logged", LOST_LEASE, blocked.pid)
    assert performers(cluster, "step") == [survivor.pid]


async def check_block_that_ends_within_the_lease(failover: Failover, case: Case) -> None:
    """The clocks would still allow the step that directly follows the block."""
    lease = 10.0
    cluster = case.cluster
    standby = failover.standby
    blocked = await start_blocked_worker(cluster, lease)
    [name] = await asyncio.to_thread(leases, failover.primary, case)
    await cluster.start(lease, has_network=False)
    await failover.happen(case)

    await wait_for_expiry_after(standby, case, name, failover.moment + lease)
    # Nothing shows when the answer to that renewal has arrived. The other worker gets a whole
    # renewal through in the same time.
    later = time.time() + lease + lease / 10
    query = f"SELECT count(*) FROM effactor_replicas WHERE expires > {later}"  # noqa: S608
    await until(partial(number_from, standby, case, query), interval=0.3)
    cluster.notes.open_gates("block")

    await cluster.result("run")
    lost = await cluster.notes.wait_for("logged", LOST_LEASE, blocked.pid)
    # The same process may perform the step, but only after it has joined as a new worker.
    [step] = cluster.notes.find("begun", "step")
    assert step.pid != blocked.pid or step.at > lost.at


async def test_a_failover_during_a_block_ends_the_lease_before_the_next_step(
    launcher: Launcher,
) -> None:
    checks = (check_block_that_outlasts_the_lease, check_block_that_ends_within_the_lease)
    cases = list(product(checks, (False, True)))
    with new_postgres() as primary, new_postgres(standby_of=primary) as standby:
        primary.sql("ALTER SYSTEM SET synchronous_standby_names = '*'")
        primary.sql("SELECT pg_reload_conf()")
        await until(lambda: primary.sql("SELECT sync_state FROM pg_stat_replication") == ["sync"])
        failover = Failover(primary, standby, len(cases))

        async def run_case(
            check: Callable[[Failover, Case], Awaitable[None]], *, is_pooled: bool
        ) -> None:
            async with new_case(
                launcher, primary, check.__name__, is_behind_pgbouncer=is_pooled, standby=standby
            ) as case:
                await check(failover, case)

        await side_by_side(run_case(check, is_pooled=is_pooled) for check, is_pooled in cases)
