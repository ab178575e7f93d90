"""A replica under load: steps that block, few connections, a batch, long runs, and a failover."""

import asyncio
import time
from collections import Counter
from pathlib import Path
from typing import Any

import pytest
from durable.every_engine import on_engines
from lives import DAY, Engine, as_main, engine_of, process, simulated, slow, waits
from postgres_node import PostgresNode, Role, new_postgres
from waiting import eventually, until

from effactor import ActorSystem, Do, free_call, free_wait_for_signal, gather, program, pure
from effactor.durable import Durable
from effactor.errors import StoreFailed
from effactor_interpreters.durable.sql import replica, step_turns
from effactor_interpreters.durable.sql.step_turns import StepTurns
from effactor_interpreters.storage.postgres import database as postgres
from effactor_interpreters.storage.postgres import driver
from effactor_interpreters.storage.transactions import execute


def replica_of(durable: Durable) -> replica.Replica:
    present = engine_of(durable).replica
    assert present is not None
    return present


def in_memory(durable: Durable) -> list[str]:
    return [machine.run for machine in engine_of(durable).machines()]


# ---------------------------------------------------------------- steps that block


class TurnCounter:
    """Counts the turns of the event loop, and notes the turn of each step."""

    def __init__(self) -> None:
        self.turns = 0
        self.of_steps: list[int] = []
        self.next = asyncio.get_running_loop().call_soon(self.count)

    def count(self) -> None:
        self.turns += 1
        self.next = asyncio.get_running_loop().call_soon(self.count)

    def plain(self) -> None:
        self.of_steps.append(self.turns)

    async def asynchronous(self) -> None:
        self.plain()


@pytest.mark.parametrize(("step", "most"), [("plain", 1), ("asynchronous", 10)])
async def test_few_steps_begin_in_one_turn_of_the_loop(
    tmp_path: Path, step: str, most: int
) -> None:
    counter = TurnCounter()
    main = as_main(gather([free_call(getattr(counter, step))] * 15))
    async with process(main, path=tmp_path / "shop.db") as durable:
        await asyncio.gather(*(durable.run(main(), id=run) for run in "ab"))
        counter.next.cancel()
    assert max(Counter(counter.of_steps).values()) == most


async def test_the_loop_gets_time_after_a_step_that_has_blocked_it() -> None:
    turns = StepTurns()
    await turns.wait_for_plain_call(is_first_step=False)
    time.sleep(0.1)  # noqa: ASYNC251 - the step
    ended = time.monotonic()
    await turns.wait_for_plain_call(is_first_step=False)
    assert time.monotonic() - ended > 0.009


async def test_a_later_step_overtakes_the_first_steps_of_a_batch() -> None:
    turns = StepTurns()
    begun: list[bool] = []

    async def begin(*, is_first_step: bool) -> None:
        await turns.wait_for_plain_call(is_first_step=is_first_step)
        begun.append(is_first_step)

    batch = [begin(is_first_step=True) for _ in range(10)]
    await asyncio.gather(*batch, begin(is_first_step=False))
    assert begun.index(False) <= 2


@program
def plain_or_late(number: int) -> Do[Any, Any]:
    return (yield from gather([free_call(abs, number).timeout(0.001)] * 3))


async def test_a_timeout_waits_for_a_step_that_waits_for_its_turn(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(step_turns, "_BLOCKING_THRESHOLD", 0)  # so each step is followed by a pause
    monkeypatch.setattr(step_turns, "_PAUSE_PER_SECOND", 100)
    async with process(plain_or_late, path=tmp_path / "shop.db") as durable:
        assert await durable.run(plain_or_late(-7), id="r") == [7, 7, 7]


@pytest.mark.search
async def test_short_steps_that_block_for_longer_than_the_lease_in_all_do_not_cost_it(
    postgres_server: PostgresNode,
) -> None:
    main = as_main(gather([free_call(time.sleep, 0.1)] * 25))
    async with process(main, path=postgres_server.new_schema(), lease=2) as durable:
        lease = replica_of(durable).lease
        await durable.run(main(), id="r")
        assert lease.is_valid()


# ---------------------------------------------------------------- few connections


async def keep_busy(durable: Durable, connections: int) -> None:
    database = engine_of(durable).database
    reads = (database.read(lambda: execute("SELECT pg_sleep(0.1)")) for _ in range(connections))
    await asyncio.gather(*reads)


async def test_the_connections_of_the_lease_are_open_before_any_step(
    postgres_server: PostgresNode,
) -> None:
    role = Role(postgres_server, 10)
    async with process(path=f"{role.url}&pool_size=1", lease=3600):
        assert len(role.sessions()) == 3


async def test_the_url_bounds_the_pool(postgres_server: PostgresNode) -> None:
    role = Role(postgres_server, 20)
    async with process(path=f"{role.url}&pool_size=2") as durable:
        await keep_busy(durable, 5)
        assert len(role.sessions()) == 4


@pytest.mark.parametrize("size", ["0", "-1", "many", ""])
@pytest.mark.process
async def test_a_wrong_pool_size_is_refused(size: str) -> None:
    with pytest.raises(ValueError, match="pool_size in the URL must be a number from 1"):
        ActorSystem(store=f"postgresql://db/shop?pool_size={size}")


async def test_a_replica_without_connections_for_its_lease_does_not_enter(
    postgres_server: PostgresNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    role = Role(postgres_server, 2)
    monkeypatch.setattr(driver, "STATEMENT_TIMEOUT", 2)
    with pytest.raises(StoreFailed, match=r"too many connections.*pool_size="):
        async with process(path=role.url):
            pass


async def test_a_pool_that_the_server_has_refused_a_connection_still_lends_one(
    postgres_server: PostgresNode,
) -> None:
    role = Role(postgres_server, 1)
    database = postgres.PostgresDatabase("test", role.url)
    try:
        await database.start()
        # The second is refused after the first has returned the only connection.
        await asyncio.gather(*(database.read(lambda: execute("SELECT 1")) for _ in range(2)))
    finally:
        await database.close()


async def test_refused_borrowers_share_the_connections_that_the_pool_has(
    postgres_server: PostgresNode,
) -> None:
    refusals = postgres_server.log.read_text().count("too many connections")
    database = postgres.PostgresDatabase("test", Role(postgres_server, 1).url)
    try:
        await database.start()
        reads = (database.read(lambda: execute("SELECT pg_sleep(0.05)")) for _ in range(30))
        await asyncio.gather(*reads)
    finally:
        await database.close()
    assert postgres_server.log.read_text().count("too many connections") - refusals < 30


# ---------------------------------------------------------------- a failover


@pytest.mark.process
async def test_a_run_whose_end_a_failover_has_lost_ends_again() -> None:
    may_end = asyncio.Event()
    main = as_main(free_call(may_end.wait))
    with new_postgres() as primary, new_postgres(standby_of=primary) as standby:
        url = primary.url.replace(str(primary.port), f"{primary.port},127.0.0.1:{standby.port}")
        # With this lease no renewal comes by itself, so the standby has the last one.
        async with process(main, path=f"{url}?target_session_attrs=read-write", lease=3600) as shop:
            lease: Any = replica_of(shop).lease
            await shop.start(main(), id="r")
            await waits(shop, "r", "call Event.wait()")
            [written] = primary.sql("SELECT pg_current_wal_lsn()")
            await eventually(
                lambda: standby.sql(f"SELECT pg_last_wal_replay_lsn() >= '{written}'"), ["t"]
            )
            standby.sql("ALTER SYSTEM SET primary_conninfo = ''")
            standby.sql("SELECT pg_reload_conf()")
            await eventually(lambda: primary.sql("SELECT 1 FROM pg_stat_replication"), [])
            may_end.set()
            await shop.result("r")
            primary.stop()
            standby.sql("SELECT pg_promote()")
            assert (await shop.status("r")).state == "running"
            await lease._thread.run(lease._renew())
            assert not lease.is_valid()
            await shop.result("r")


# ---------------------------------------------------------------- a batch


@program
def job(seconds: float) -> Do[str]:
    return (yield from free_call(slow, "done", seconds))


@program
def order() -> Do[Any]:
    return (yield from free_wait_for_signal("paid"))


@pytest.mark.search
@on_engines("simulated", "sqlite", "postgres")
async def test_a_batch_leaves_room_for_a_run_that_gets_its_signal(engine: Engine) -> None:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(replica, "MAX_RUNS", 10)
        patch.setattr(replica, "_IDLE_SECONDS", 0)
        async with engine.process(job, order) as durable:
            await durable.start(order(), id="order")
            await waits(durable, "order", "signal 'paid'")
            await eventually(lambda: in_memory(durable), [])
            for number in range(12):
                await durable.start(job(DAY), id=f"job/{number}")
            await until(lambda: len(in_memory(durable)) >= 9)
            await durable.signal("order", "paid", "thanks")
            assert await asyncio.wait_for(durable.result("order"), 30) == "thanks"
            assert len(in_memory(durable)) == 9


@pytest.mark.search
@simulated
async def test_a_run_that_has_begun_is_claimed_before_older_ones_that_have_not() -> None:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(replica, "MAX_RUNS", 1)
        async with process(job, order) as durable:
            await durable.start(order(), id="order")
            await asyncio.sleep(5)
            for number in range(5):
                await durable.start(job(10), id=f"job/{number}")
            await asyncio.sleep(1)
            await durable.signal("order", "paid")
            await asyncio.sleep(15)
            assert [run.id for run in await durable.runs("succeeded")] == ["order", "job/0"]


# ---------------------------------------------------------------- long runs


async def test_a_run_stays_in_memory_for_a_hundred_times_its_replay(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    granted: list[float] = []
    idle_seconds = replica.Replica.idle_seconds

    def noting(self: replica.Replica, history: int, replay_seconds: float) -> float:
        granted.append(idle_seconds(self, history, replay_seconds))
        return granted[-1]

    monkeypatch.setattr(replica.Replica, "idle_seconds", noting)
    main = as_main(pure(0.05).map(time.sleep).then(free_wait_for_signal("go")))
    async with process(main, path=tmp_path / "shop.db") as durable:
        await durable.start(main(), id="r")
        await until(lambda: granted)
    assert granted[0] >= 5


@pytest.mark.parametrize(
    ("jobs", "stays"), [(6, True), (9, True), (10, False)], ids=["busy", "a batch", "no room"]
)
async def test_a_long_run_stays_in_memory_while_there_is_room(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, jobs: int, stays: bool
) -> None:
    async with process(job, path=tmp_path / "shop.db") as durable:
        for number in range(jobs):
            await durable.start(job(DAY), id=f"job/{number}")
        monkeypatch.setattr(replica, "MAX_RUNS", 10)
        assert (replica_of(durable).idle_seconds(5000, 1.0) >= 100) is stays
