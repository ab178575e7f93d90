"""The safeguards of replicas, with real processes on Postgres.

Steps wait at gates, so each fault comes at a known point. A replica with a short lease may lose it
early on a busy machine, and no assertion depends on its not doing so.
"""

import asyncio
import os
import socket
import subprocess
from collections.abc import AsyncIterator, Generator, Iterator
from contextlib import AsyncExitStack, contextmanager
from pathlib import Path
from signal import SIGCONT, SIGKILL, SIGSTOP, SIGTERM, Signals

import httpx
import pytest
from postgres_node import PostgresNode
from real_replicas import (
    LONG_LEASE,
    SHORT_LEASE,
    TIMEOUT,
    USUAL_LEASE,
    Cluster,
    Launcher,
    Notes,
    new_cluster,
    new_launcher,
    total_of,
)
from replica_programs import (
    FOLDER_VARIABLE,
    charge_and_refund,
    of_new_release,
    outcome_of,
    through,
)
from run_module import command_for
from waiting import until

from effactor.errors import RunStuck

HOUR = 3600
LOST_LEASE = "has lost its lease"


@pytest.fixture(scope="module")
def launcher() -> Iterator[Launcher]:
    with new_launcher() as started:
        yield started


@pytest.fixture
async def cluster(
    launcher: Launcher, postgres_server: PostgresNode, tmp_path: Path
) -> AsyncIterator[Cluster]:
    async with new_cluster(launcher, postgres_server.new_schema(), tmp_path) as made:
        yield made


def performers(cluster: Cluster, gate: str) -> list[int]:
    """List the process of each attempt at the step of a gate."""
    return [note.pid for note in cluster.notes.find("begun", gate)]


async def wait_until_paused(pid: int) -> None:
    await until(lambda: "T (stopped)" in Path(f"/proc/{pid}/status").read_text(encoding="utf-8"))


# ---------------------------------------------------------------- takeover


@pytest.mark.parametrize("fault", [SIGKILL, SIGSTOP], ids=["killed", "paused"])
async def test_another_replica_repeats_only_the_step_in_flight_with_its_key(
    cluster: Cluster, fault: Signals
) -> None:
    victim = await cluster.start(SHORT_LEASE)
    cluster.notes.open_gates("first", "third")
    await cluster.client.start(through("first", "second", "third"), id="run")
    in_flight = await cluster.notes.wait_for("begun", "second")
    victim.send(fault)
    survivor = await cluster.start(USUAL_LEASE)

    repeated = await cluster.notes.wait_for("begun", "second", survivor.pid)
    cluster.notes.open_gates("second")
    assert await cluster.result("run") == 3
    assert repeated.key == in_flight.key
    assert survivor.pid not in performers(cluster, "first")

    if fault == SIGSTOP:
        victim.send(SIGCONT)
        await cluster.notes.wait_for("logged", LOST_LEASE, victim.pid)
        await cluster.terminate(victim)
    assert performers(cluster, "third") == [survivor.pid]


async def test_sigterm_lets_the_step_in_flight_end_and_hands_the_run_over_before_the_next(
    cluster: Cluster,
) -> None:
    leaving = await cluster.start(LONG_LEASE)
    await cluster.client.start(through("first", "second"), id="run")
    await cluster.notes.wait_for("begun", "first")
    survivor = await cluster.start(LONG_LEASE)

    leaving.send(SIGTERM)
    await cluster.notes.wait_for("suspending", pid=leaving.pid)
    cluster.notes.open_gates("first", "second")

    assert await cluster.result("run") == 2
    assert performers(cluster, "first") == [leaving.pid]
    assert performers(cluster, "second") == [survivor.pid]


@pytest.mark.parametrize(
    "last_request",
    [outcome_of("only"), ".effactor_runs SET state = $2"],
    ids=["between two statements", "while it prepares one"],
)
async def test_a_replica_that_is_paused_inside_of_a_transaction_does_not_keep_its_run_locked(
    cluster: Cluster, last_request: str
) -> None:
    victim = await cluster.start(SHORT_LEASE)
    end_of_run = victim.network.hold_answer(last_request)
    cluster.notes.open_gates("only")
    await cluster.client.start(through("only"), id="run")
    await until(end_of_run.is_held.is_set)
    victim.send(SIGSTOP)
    survivor = await cluster.start(USUAL_LEASE)

    assert await cluster.result("run") == 1
    assert performers(cluster, "only")[-1] == survivor.pid


async def test_a_lease_lasts_by_the_clock_of_the_server_whatever_time_the_replicas_have(
    cluster: Cluster,
) -> None:
    ahead = await cluster.start(SHORT_LEASE, skew=2 * HOUR)
    await cluster.client.start(through("only"), id="run")
    await cluster.notes.wait_for("begun", "only")
    ahead.send(SIGKILL)
    behind = await cluster.start(USUAL_LEASE, skew=-2 * HOUR)
    await cluster.notes.wait_for("begun", "only", behind.pid)

    newcomer = await cluster.start(USUAL_LEASE, skew=2 * HOUR)
    await cluster.client.start(through("later"), id="later")
    await cluster.notes.wait_for("begun", "later", newcomer.pid)
    cluster.notes.open_gates("only")

    assert await cluster.result("run") == 1
    assert newcomer.pid not in performers(cluster, "only")


# ---------------------------------------------------------------- the late charge


@pytest.mark.parametrize("safeguard", ["row of the lease", "own clock"])
async def test_the_charge_of_a_paused_replica_does_not_land_after_its_refund(
    cluster: Cluster, postgres_server: PostgresNode, safeguard: str
) -> None:
    # Each case takes the other safeguard away: the clocks miss the pause, or the card is in a
    # database without leases, and that of the runs is silent.
    has_only_clock = safeguard == "own clock"
    store = postgres_server.new_schema() if has_only_clock else None
    victim = await cluster.start(SHORT_LEASE, store=store, clocks_stop_in_pause=not has_only_clock)
    await cluster.client.start(charge_and_refund(), id="run")
    await wait_until_paused(victim.pid)
    await cluster.client.signal("run", "refund")
    await cluster.start(USUAL_LEASE, store=store)
    await cluster.result("run")

    if has_only_clock:
        victim.network.split()
    losses = len(cluster.notes.find("logged", LOST_LEASE, victim.pid))
    victim.send(SIGCONT)
    await cluster.notes.wait_for("logged", LOST_LEASE, victim.pid, count=losses + 1)
    victim.network.heal()
    await cluster.terminate(victim)

    assert await total_of("card", store or cluster.url) == 0


# ---------------------------------------------------------------- the network and the server


async def test_a_commit_whose_answer_is_lost_is_stored_once_and_repeats_no_step(
    cluster: Cluster, postgres_server: PostgresNode
) -> None:
    replica = await cluster.start(LONG_LEASE)
    commit = replica.network.hold_answer(outcome_of("first"), "INSERT 0 1")
    commit.lose()
    cluster.notes.open_gates("first", "second")
    await cluster.client.start(through("first", "second"), id="run")

    assert await cluster.result("run") == 2
    assert commit.is_held.is_set()
    assert [note.subject for note in cluster.notes.find("begun")] == ["first", "second"]
    kinds = postgres_server.sql("SELECT kind FROM effactor_events ORDER BY n", cluster.url)
    assert kinds == ["start", "step", "step", "end"]


async def test_a_run_continues_if_the_answer_to_its_claim_is_lost(cluster: Cluster) -> None:
    replica = await cluster.start(LONG_LEASE)
    claim = replica.network.hold_answer("claimed run", "UPDATE 1")
    claim.lose()
    cluster.notes.open_gates("only")
    await cluster.client.start(through("only"), id="claimed run")

    assert await cluster.result("claimed run") == 1
    assert claim.is_held.is_set()
    assert performers(cluster, "only") == [replica.pid]


async def test_a_replica_whose_server_is_silent_cancels_its_steps_and_later_joins_again(
    cluster: Cluster,
) -> None:
    isolated = await cluster.start(SHORT_LEASE)
    await cluster.client.start(through("only"), id="run")
    await cluster.notes.wait_for("begun", "only")

    isolated.network.split()
    await cluster.notes.wait_for("cancelled", "only")
    isolated.network.heal()
    cluster.notes.open_gates("only")

    assert await cluster.result("run") == 1


async def test_runs_wait_while_postgres_is_away_for_longer_than_the_lease_and_then_continue(
    cluster: Cluster, postgres_server: PostgresNode
) -> None:
    await cluster.start(SHORT_LEASE)
    cluster.notes.open_gates("first", "third")
    await cluster.client.start(through("first", "second", "third"), id="run")
    await cluster.notes.wait_for("begun", "second")
    attempts_at_first = performers(cluster, "first")
    losses = len(cluster.notes.find("logged", LOST_LEASE))

    await asyncio.to_thread(postgres_server.stop)
    try:
        cluster.notes.open_gates("second")
        await cluster.notes.wait_for("logged", LOST_LEASE, count=losses + 1)
        assert not performers(cluster, "third")
    finally:
        await asyncio.to_thread(postgres_server.start)

    assert await cluster.result("run") == 3
    assert performers(cluster, "first") == attempts_at_first


# ---------------------------------------------------------------- deployments


async def test_a_rolling_deployment_repeats_no_step_and_leaves_new_programs_to_new_replicas(
    cluster: Cluster,
) -> None:
    client = cluster.client
    old = [await cluster.start(LONG_LEASE) for _ in range(2)]
    await client.start(through("first", "second"), id="old run")
    in_flight = await cluster.notes.wait_for("begun", "first")
    await client.start(of_new_release("too early"), id="early run")
    with pytest.raises(RunStuck, match="of_new_release"):
        await cluster.result("early run")

    new = await cluster.start(LONG_LEASE, is_new_release=True)
    await cluster.notes.wait_for("begun", "too early", new.pid)
    new.network.split()  # so that the old replicas are the first to find the next run
    refusals = len(cluster.notes.find("logged", "leaves the run"))
    await client.start(of_new_release("in time"), id="new run")
    await cluster.notes.wait_for("logged", "leaves the run", count=refusals + len(old))
    assert (await client.status("new run")).state == "running"
    new.network.heal()

    for replica in old:
        replica.send(SIGTERM)
        await cluster.notes.wait_for("suspending", pid=replica.pid)
    cluster.notes.open_gates("first", "second", "too early", "in time")

    assert await cluster.result("old run") == 2
    assert await cluster.result("early run") == 1
    assert await cluster.result("new run") == 1
    assert performers(cluster, "first") == [in_flight.pid]
    assert performers(cluster, "second") == [new.pid]


# ---------------------------------------------------------------- the workers of a web server

WORKERS = 2


@contextmanager
def uvicorn_with_workers(where: str, folder: Path) -> Generator[str]:
    """Give the address of `replica_service`."""
    environment = {**os.environ, "EFFACTOR_STORE": where, FOLDER_VARIABLE: str(folder)}
    with socket.create_server(("127.0.0.1", 0)) as listener:
        command = [*command_for("uvicorn"), "durable.sql.replica_service:app"]
        command += ["--workers", str(WORKERS), "--fd", str(listener.fileno())]
        command += ["--timeout-keep-alive", "600", "--timeout-worker-healthcheck", "600"]
        # The pipe closes when this process ends, even by kill -9. The shell then kills its group.
        guarded = ["/bin/sh", "-c", '"$@" & read _; kill -KILL 0', "sh", *command]
        with subprocess.Popen(
            guarded,
            env=environment,
            stdin=subprocess.PIPE,
            pass_fds=[listener.fileno()],
            start_new_session=True,
        ):
            yield f"http://127.0.0.1:{listener.getsockname()[1]}"


async def connect_to_each_worker(
    address: str, exits: AsyncExitStack
) -> dict[int, httpx.AsyncClient]:
    """Return a client for each pid. Those that have one are paused, so the next one accepts."""
    clients: dict[int, httpx.AsyncClient] = {}
    for _ in range(WORKERS):
        limits = httpx.Limits(keepalive_expiry=None)
        client = httpx.AsyncClient(
            base_url=address, timeout=TIMEOUT, limits=limits, trust_env=False
        )
        await exits.enter_async_context(client)
        pid = (await client.get("/pid")).json()
        clients[pid] = client
        os.kill(pid, SIGSTOP)
        await wait_until_paused(pid)
    for pid in clients:
        os.kill(pid, SIGCONT)
    return clients


@pytest.mark.parametrize("database", ["SQLite", "Postgres"])
async def test_each_worker_of_uvicorn_gets_results_and_takes_over_from_a_killed_one(
    postgres_server: PostgresNode, tmp_path: Path, database: str
) -> None:
    where = str(tmp_path / "runs.db") if database == "SQLite" else postgres_server.new_schema()
    notes = Notes(tmp_path)
    with uvicorn_with_workers(where, tmp_path) as address:
        async with AsyncExitStack() as exits:
            await notes.wait_for("serving", count=WORKERS)
            clients = await connect_to_each_worker(address, exits)
            for pid, client in clients.items():
                notes.open_gates(str(pid))
                assert (await client.get(f"/run/{pid}")).json() == 1

            answers = {
                pid: asyncio.create_task(client.get("/run/held")) for pid, client in clients.items()
            }
            victim = (await notes.wait_for("begun", "held")).pid
            os.kill(victim, SIGKILL)
            with pytest.raises(httpx.TransportError):
                await answers.pop(victim)
            notes.open_gates("held")

            [answer] = answers.values()
            await until(answer.done)
            assert answer.result().json() == 1
