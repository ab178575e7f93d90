"""Runs as rows that replicas claim: eviction, rolling deployments, crashes and the inbox.

These tests run the real SQL in virtual time. Those with real processes are elsewhere.
"""

import asyncio
import sqlite3
import time
from collections.abc import Callable
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

import pytest
from durable.sql.lease_without_thread import lease_without_thread
from lives import (
    DAY,
    Book,
    Note,
    Read,
    as_main,
    engine_of,
    events_of,
    outsider,
    process,
    simulated,
    slow,
)
from waiting import until

from effactor import (
    ActorSystem,
    Do,
    free_call,
    free_sleep,
    free_wait_for_signal,
    gather,
    program,
    pure,
    race,
    virtual,
)
from effactor.durable import Durable
from effactor.errors import RunStuck
from effactor.programs import Again, every, step_key
from effactor_interpreters.durable.sql import replica, replica_leases
from effactor_interpreters.durable.sql.inbox import UNREAD_LIMIT
from effactor_interpreters.durable.sql.routing import Workflows
from effactor_interpreters.storage.transactions import execute

SERVER = "postgresql://db/shop"


def in_memory(durable: Durable) -> list[str]:
    return [machine.run for machine in engine_of(durable).machines()]


def lease_of(durable: Durable) -> Any:
    present = engine_of(durable).replica
    assert present is not None
    return present.lease


async def sql(durable: Durable, statement: str) -> list[tuple[Any, ...]]:
    rows = await engine_of(durable).database.write(lambda: execute(statement))
    return [tuple(row) for row in rows]


@program
def waiting() -> Do[Any]:
    return (yield from free_wait_for_signal("go"))


# ------------------------------------------------------------ eviction


@simulated
async def test_a_run_that_only_waits_leaves_memory_and_a_new_process_does_not_replay_it() -> None:
    replays: list[None] = []
    main = as_main(pure(None).map(replays.append).then(free_wait_for_signal("go")))
    async with process(main) as durable:
        await durable.start(main(), id="r")
        await asyncio.sleep(2)
        assert in_memory(durable) == []
    async with process(main) as durable:
        await asyncio.sleep(DAY)
        assert len(replays) == 1
        assert (await durable.status("r")).waits == ("signal 'go'",)
        await durable.signal("r", "go", 7)
        await asyncio.sleep(1)
        assert (await durable.status("r")).state == "succeeded"
        assert len(replays) == 2  # the signal's replay repeats what is not in a step


@simulated
async def test_the_timer_of_an_evicted_run_fires_on_time() -> None:
    main = as_main(free_sleep(DAY).then(free_call(time.time)))
    async with process(main) as durable:
        due = time.time() + DAY
        await durable.start(main(), id="r")
        await asyncio.sleep(2 * DAY)
        assert await durable.result("r") == pytest.approx(due, abs=0.01)


@simulated
async def test_a_run_with_a_step_in_flight_stays_in_memory() -> None:
    main = as_main(free_call(slow, "done", DAY))
    async with process(main) as durable:
        await durable.start(main(), id="r")
        await asyncio.sleep(DAY / 2)
        assert in_memory(durable) == ["r"]


@pytest.mark.search
@simulated
async def test_a_signal_that_its_owner_has_not_seen_wakes_the_released_run() -> None:
    async with process(waiting) as durable:
        await durable.start(waiting(), id="r")
        await asyncio.sleep(0.5)
        await sql(durable, "UPDATE effactor_runs SET inbox_count = 1")  # without a hint
        await sql(durable, "INSERT INTO effactor_inbox VALUES ('r', 1, 0, 'signal', 'go', '7')")
        await asyncio.sleep(2)
        assert (await durable.status("r")).state == "succeeded"


@pytest.mark.search
@pytest.mark.parametrize("how", ["start", "result"])
@simulated
async def test_new_code_changes_the_timer_of_an_evicted_run_when_it_is_asked_for(how: str) -> None:
    old = as_main(free_sleep(9 * DAY))
    new = as_main(free_sleep(60))
    async with process(old) as durable:
        await durable.start(old(), id="r")
        await asyncio.sleep(100)
    async with process(new) as durable:
        asking = durable.start(new(), id="r") if how == "start" else durable.result("r")
        await asyncio.wait_for(asking, 1)
        await asyncio.sleep(1)
        assert (await durable.status("r")).state == "succeeded"


@simulated
async def test_a_replica_holds_few_runs_and_the_others_wait_for_room(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(replica, "MAX_RUNS", 4)
    main = as_main(free_call(slow, "done", 10))
    async with process(main) as durable:
        await asyncio.gather(*(durable.start(main(), id=str(number)) for number in range(10)))
        await asyncio.sleep(1)
        assert len(in_memory(durable)) == 4
        await asyncio.sleep(30)
        assert len(await durable.runs("succeeded")) == 10


@pytest.mark.parametrize("has_step", [False, True], ids=["evicted", "in memory"])
async def test_a_timer_fires_when_a_jump_of_the_clock_has_made_it_overdue(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, has_step: bool
) -> None:
    monkeypatch.setattr(replica, "_IDLE_SECONDS", 0)
    other = free_call(slow, "done", DAY) if has_step else free_wait_for_signal("go")
    main = as_main(race(free_sleep(DAY / 2), other))
    async with process(main, path=tmp_path / "shop.db") as durable:
        engine_of(durable).database.poll_interval = 0.01

        async def has_settled() -> bool:
            status = await durable.status("r")
            return bool(status.waits) and bool(in_memory(durable)) == has_step

        async def has_ended() -> bool:
            return (await durable.status("r")).state == "succeeded"

        def tomorrow(_replica: object) -> float:
            return time.time() + DAY

        await durable.start(main(), id="r")
        await until(has_settled)
        await asyncio.sleep(0.05)  # until the driver waits; if it does not yet, the test passes
        monkeypatch.setattr(replica.Replica, "now", tomorrow)
        await until(has_ended)


@pytest.mark.parametrize(
    "wait", [free_wait_for_signal("go"), free_sleep(9 * DAY)], ids=["signal", "timer"]
)
async def test_an_evicted_run_is_replayed_once_a_day(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, wait: Any
) -> None:
    monkeypatch.setattr(replica, "_IDLE_SECONDS", 0)
    main = as_main(wait)
    async with process(main, path=tmp_path / "shop.db") as durable:
        await durable.start(main(), id="r")
        await until(lambda: not in_memory(durable))
        [(wake,)] = await sql(durable, "SELECT wake FROM effactor_runs")
        assert wake == pytest.approx(time.time() + DAY, abs=600)


async def test_a_replica_that_cannot_claim_says_so_once_and_continues_later(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    file = tmp_path / "shop.db"
    main = as_main(pure("done"))
    async with process(main, path=file) as durable, outsider(main, path=file) as web:
        refuse = "BEFORE UPDATE OF owner ON effactor_runs BEGIN SELECT RAISE(FAIL, 'no room'); END"
        await sql(durable, f"CREATE TRIGGER refusal {refuse}")
        engine_of(durable).database.poll_interval = 0.01
        await web.start(main(), id="r")
        await until(lambda: "no room" in caplog.text)
        await asyncio.sleep(0.05)
        # On the replica's connection, this could share a commit with a claim and fail with it.
        with closing(sqlite3.connect(file, timeout=60, check_same_thread=False)) as connection:
            await asyncio.to_thread(connection.execute, "DROP TRIGGER refusal")
        assert await durable.result("r") == "done"
    assert caplog.text.count("this replica claims no runs") == 1


# ------------------------------------------------------------ several replicas


@pytest.mark.search
@simulated
async def test_a_replica_that_leaves_hands_its_runs_over_and_repeats_no_step() -> None:
    performed: list[int] = []

    async def perform(number: int) -> None:
        performed.append(number)
        await asyncio.sleep(2)

    main = as_main(free_call(perform, 1).then(free_call(perform, 2)))
    async with process(main, path=SERVER) as staying:
        async with process(main, path=SERVER, grace_period=5) as leaving:
            await leaving.start(main(), id="r")
            await asyncio.sleep(1)
        await asyncio.sleep(0.1)
        assert in_memory(staying) == ["r"]
        await staying.result("r")
    assert performed == [1, 2]


@pytest.mark.search
@pytest.mark.parametrize(
    "rest", [pure(1), free_call(abs, 1), free_sleep(1), pure(Again(waiting()))]
)
@simulated
async def test_a_replaced_owner_stores_nothing(rest: Any) -> None:
    main = as_main(free_call(slow, "done", 10).then(rest))
    async with process(main, waiting, path=SERVER) as durable:
        await durable.start(main(), id="r")
        await asyncio.sleep(1)
        before = await events_of(durable)
        await sql(durable, "UPDATE effactor_runs SET epoch = epoch + 1")
        await asyncio.sleep(20)
        assert await events_of(durable) == before
        assert in_memory(durable) == []


@pytest.fixture
def real_leases(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let simulated replicas renew their leases and watch their clocks, as on Postgres."""
    monkeypatch.setattr(replica_leases, "SimulatedLease", lease_without_thread)


@pytest.mark.search
@pytest.mark.usefixtures("real_leases")
@simulated
async def test_no_step_begins_under_a_lease_whose_time_is_up() -> None:
    def name_of_lease() -> str:
        name: str = lease_of(durable).name
        return name

    def suspend_machine() -> None:
        lease_of(durable)._end_by_time_of_day = 0.0

    main = as_main(free_call(suspend_machine).then(free_call(name_of_lease)))
    async with process(main, path=SERVER) as durable:
        first_name = name_of_lease()
        assert await durable.run(main(), id="r") != first_name


@pytest.mark.search
@pytest.mark.usefixtures("real_leases")
@pytest.mark.parametrize("safeguard", ["row of the lease", "own clock"])
@simulated
async def test_an_actor_stores_no_step_of_a_replica_that_has_been_replaced(safeguard: str) -> None:
    book = virtual(Book, "ada")
    main = as_main(book.free_ask(Note("charge", seconds=3)))
    store = "books.db" if safeguard == "own clock" else SERVER
    async with process(main, path=SERVER, store=store) as durable:
        await durable.start(main(), id="r")
        await asyncio.sleep(1)
        # Another replica has taken over, and has ended the run. This one has not noticed.
        await sql(
            durable, "UPDATE effactor_runs SET state = 'cancelled', owner = NULL, wake = NULL"
        )
        if safeguard == "own clock":
            lease_of(durable)._end_by_time_of_day = 0.0
        else:
            await sql(durable, "DELETE FROM effactor_replicas")
        await asyncio.sleep(10)
    async with ActorSystem(store=store) as system:
        assert await system.ask(book, Read()) == []


def versions() -> tuple[Callable[[], Any], Callable[[], Any]]:
    """Return a program, and code that does not fit its journal."""
    return as_main(free_wait_for_signal("go")), as_main(free_wait_for_signal("stop"))


@pytest.mark.search
@simulated
async def test_a_run_is_stuck_only_when_every_living_replica_has_refused_it() -> None:
    old, new = versions()
    async with process(old, path=SERVER) as durable:
        await durable.start(old(), id="r")
        await asyncio.sleep(2)
    async with process(new, path=SERVER) as first, process(new, path=SERVER) as second:
        async with process(old, path=SERVER):
            for _ in range(5):
                await first.signal("r", "other")
                await asyncio.sleep(2)
                assert (await first.status("r")).state == "running"
        with pytest.raises(RunStuck, match="signal 'go'"):
            await second.result("r")
        assert (await first.status("r")).state == "stuck"
        async with process(old, path=SERVER):  # the rollback
            await asyncio.sleep(1)
            assert (await first.status("r")).state == "running"


@pytest.mark.search
@simulated
async def test_a_refused_run_is_stuck_when_the_replica_that_might_fit_has_left(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.clear()
    old, new = versions()
    async with process(old, path=SERVER) as durable:
        await durable.start(old(), id="r")
        await asyncio.sleep(2)
    async with process(new, path=SERVER) as misfit:
        async with process(old, path=SERVER) as busy:
            monkeypatch.setattr(engine_of(busy).replica, "_pending_creations", replica.MAX_RUNS)
            result = asyncio.ensure_future(misfit.result("r"))
            await asyncio.sleep(10)
            assert not result.done()
            assert (await misfit.status("r")).state == "running"
        with pytest.raises(RunStuck) as stuck:
            await result
    errors = [record.getMessage() for record in caplog.records if record.levelname == "ERROR"]
    assert errors == [str(stuck.value)]


# ------------------------------------------------------------ crashes


class Crash(Exception):
    pass


class Service:
    """Starts runs with slow steps, and ends by an error when told to, or by one of the steps."""

    def __init__(self, killer: str = "", seconds_to_kill: float = 0.2) -> None:
        self.begun: set[str] = set()
        self._killed = asyncio.Event()

        async def work() -> None:
            run = step_key().partition("/")[0]
            self.begun.add(run)
            if run == killer:
                await asyncio.sleep(seconds_to_kill)
                self._killed.set()
            await asyncio.sleep(DAY)

        ticker = every(0.1, free_call(abs, 1)).fork()
        self.main = as_main(
            (ticker if killer == "with a ticker" else pure(None)).then(free_call(work))
        )

    async def live(self, runs: list[str], seconds: float, *, crashes: bool = False) -> bool:
        """Return whether the process has crashed."""
        self.begun.clear()
        self._killed.clear()
        try:
            async with process(self.main) as durable:
                if not await durable.runs(limit=1):
                    await asyncio.gather(*(durable.start(self.main(), id=run) for run in runs))
                with suppress(TimeoutError):
                    await asyncio.wait_for(self._killed.wait(), seconds)
                if crashes or self._killed.is_set():
                    raise Crash
        except Crash:
            return True
        return False


async def stuck_runs() -> list[str]:
    async with outsider() as durable:
        return [status.id for status in await durable.runs("stuck")]


@pytest.mark.search
@simulated
async def test_after_crashes_that_were_not_their_fault_runs_are_back_within_seconds() -> None:
    runs = [str(number) for number in range(30)]
    service = Service()
    for _ in range(5):
        await service.live(runs, 0.5, crashes=True)
    await service.live(runs, 5)
    assert service.begun == set(runs)


@pytest.mark.campaign
@pytest.mark.parametrize(
    ("killer", "others", "seconds_to_kill", "most_crashes"),
    [("7", 20, 0.2, 10), ("7", 8, 3, 20), ("with a ticker", 0, 0.4, 10)],
)
@simulated
async def test_only_the_run_that_kills_its_process_is_set_aside(
    killer: str, others: int, seconds_to_kill: float, most_crashes: int
) -> None:
    runs = list({killer: None} | dict.fromkeys(map(str, range(others))))
    service = Service(killer, seconds_to_kill)
    for _ in range(most_crashes):
        if not await service.live(runs, 200):
            break
    assert not await service.live(runs, 5)
    assert await stuck_runs() == [killer]


@pytest.mark.search
@simulated
async def test_a_run_that_makes_progress_between_crashes_is_not_set_aside() -> None:
    main = as_main(gather([free_call(slow, "done", 1)] * 13, concurrency=1))
    for _ in range(12):
        with suppress(Crash):
            async with process(main) as durable:
                await durable.start(main(), id="r")
                await asyncio.sleep(1.5)
                raise Crash
    async with process(main) as durable:
        assert await durable.result("r") == ["done"] * 13


# ------------------------------------------------------------ the inbox

BACKLOG = 3 * UNREAD_LIMIT


@program
def collecting(received: list[Any], count: int) -> Do[Any, Any]:
    if not received:
        yield from free_wait_for_signal("open")
    value = yield from race(free_wait_for_signal("stop"), free_wait_for_signal("n")).timeout(1)
    received = [*received, value]
    return received if len(received) == count else Again(collecting(received, count))


@pytest.mark.search
@simulated
async def test_a_backlog_waits_in_the_inbox_and_arrives_in_order() -> None:
    async with process(collecting) as durable:
        await durable.start(collecting([], BACKLOG), id="r")
        for number in range(BACKLOG):
            await durable.signal("r", "n", number)
        await asyncio.sleep(10)
        assert len(await events_of(durable)) == 1 + UNREAD_LIMIT
        await durable.signal("r", "open")
        assert await durable.result("r") == [*range(BACKLOG)]


@simulated
async def test_only_an_awaited_signal_does_not_wait_behind_a_backlog() -> None:
    async with process(collecting) as durable:
        await durable.start(collecting([], 1), id="r")
        for number in range(UNREAD_LIMIT + 2):
            await durable.signal("r", "n", number)
        await durable.signal("r", "stop", "stopped")
        await durable.signal("r", "open")
        assert await durable.result("r") == [0]
        events = await events_of(durable)
    assert [event.key for event in events].count("n") == UNREAD_LIMIT + 2


@simulated
async def test_signals_in_the_inbox_win_against_a_timeout_that_was_due_later() -> None:
    count = UNREAD_LIMIT + 2
    receive_all = gather([free_wait_for_signal("n")] * count, concurrency=1)
    main = as_main(free_sleep(5).then(receive_all).timeout(10))
    async with process(main) as durable:
        await durable.start(main(), id="r")
        for number in range(count):
            await durable.signal("r", "n", number)
    await asyncio.sleep(DAY)
    async with process(main) as durable:
        assert await durable.result("r") == [*range(count)]


@program
def two_outcomes(first: object = None) -> Do[Any]:
    outcome = yield from free_wait_for_signal("outcome")
    return Again(two_outcomes(outcome)) if first is None else [first, outcome]


@simulated
async def test_a_signal_counts_once_for_its_key_until_its_run_is_pruned() -> None:
    async with process(two_outcomes) as durable:
        for _ in range(2):
            await durable.start(two_outcomes(), id="r")
            for key, outcome in [("a", "declined"), ("a", "declined"), ("b\0", "paid")]:
                await durable.signal("r", "outcome", outcome, key=key)
                await asyncio.sleep(1)
            assert await durable.result("r") == ["declined", "paid"]
            await durable.signal("r", "outcome", "declined", key="a")
            with pytest.raises(LookupError, match="has ended"):
                await durable.signal("r", "outcome", "late", key="c")
            assert await durable.prune(0) == 1


@simulated
async def test_a_worker_that_begins_to_leave_while_it_joins_again_starts_no_step(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.undo()  # `simulated` runs a test several times
    take = replica_leases.FileLease.take
    begun: list[str] = []

    async def take_slowly(lease: replica_leases.FileLease, workflows: Workflows) -> bool:
        await asyncio.sleep(10)
        return await take(lease, workflows)

    async def charge() -> None:
        begun.append("charge")

    main = as_main(free_call(charge))
    async with process(main) as durable:
        engine = engine_of(durable)
        assert engine.replica is not None
        monkeypatch.setattr(replica_leases.FileLease, "take", take_slowly)
        engine.replica.lease.end()
        await asyncio.sleep(5)
        await durable.start(main(), id="r")
        await engine.suspend(0)
        await asyncio.sleep(60)
    assert not begun
