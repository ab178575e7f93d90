"""What a replica and its drivers do with one run: commits, steps, memory and tasks."""

import asyncio
from functools import partial

import pytest
from lease_rows import take
from lives import DAY, as_main, engine_of, process, simulated
from postgres_node import PostgresNode

from effactor import (
    Do,
    free_call,
    free_run_child,
    free_wait_for_signal,
    gather,
    program,
    pure,
    race,
)
from effactor.errors import RunStuck, StoreFailed
from effactor_interpreters.durable.sql import inbox
from effactor_interpreters.durable.sql.inbox import NewItem
from effactor_interpreters.durable.sql.replica import Replica
from effactor_interpreters.storage.store import ActorCommit, StoredName, StoredReply
from effactor_interpreters.storage.transactions import execute


@program
def child() -> Do[None]:
    yield from pure(None)


async def test_the_usual_step_does_not_change_the_row_of_its_run(
    postgres_server: PostgresNode,
) -> None:
    async def last_writer_of_row() -> str:
        read = partial(execute, "SELECT xmin::text FROM effactor_runs")
        [[transaction_id]] = await engine_of(durable).database.read(read)
        return str(transaction_id)

    main = as_main(gather([free_call(last_writer_of_row)] * 2, concurrency=1))
    async with process(main, path=postgres_server.new_schema(), lease=600) as durable:
        first, second = await durable.run(main(), id="r")
    assert second == first


async def test_a_child_whose_row_cannot_be_stored_is_not_created(
    postgres_server: PostgresNode,
) -> None:
    main = as_main(free_run_child(child()))
    async with process(main, child, path=postgres_server.new_schema(), lease=600) as durable:
        refuse_rows = "ALTER TABLE effactor_children ADD CONSTRAINT no_rows CHECK (false)"
        await engine_of(durable).database.write(partial(execute, refuse_rows))
        with pytest.raises(StoreFailed, match="no_rows"):
            await durable.run(main(), id="r")
        assert [status.id for status in await durable.runs()] == ["r"]


async def test_a_replica_whose_row_is_gone_saves_no_actor_although_its_clock_allows_it(
    postgres_server: PostgresNode,
) -> None:
    card = StoredName("card", "ada", "card/ada")
    charge = ActorCommit("5", [StoredReply("charge", 0.0, "Charge 00", "5")])
    async with process(path=postgres_server.new_schema(), lease=600) as durable:
        store = engine_of(durable).default_store
        loaded = await take(store, card)
        charge = charge._replace(fences=tuple(store.fences))
        await store.database.write(partial(execute, "DELETE FROM effactor_replicas"))
        assert await store.save(card, loaded, charge) is None


@simulated
async def test_the_loser_of_a_race_is_cancelled_as_soon_as_the_winner_ends() -> None:
    has_lost = asyncio.Event()

    async def lose() -> None:
        try:
            await asyncio.sleep(DAY)
        finally:
            has_lost.set()

    main = as_main(
        race(free_call(lose), free_call(asyncio.sleep, 1)).then(free_wait_for_signal("go"))
    )
    async with process(main) as durable:
        await durable.start(main(), id="r")
        await asyncio.sleep(1.01)
        assert has_lost.is_set()


@simulated
async def test_a_run_is_not_evicted_while_a_cancelled_step_cleans_up() -> None:
    async def lose_slowly() -> None:
        try:
            await asyncio.sleep(DAY)
        finally:
            await asyncio.sleep(8)  # a cancelled call is waited for only for ten seconds

    main = as_main(
        race(free_call(lose_slowly), free_call(asyncio.sleep, 1)).then(free_wait_for_signal("a"))
    )
    async with process(main) as durable:
        await durable.start(main(), id="r")
        await asyncio.sleep(5)
        await durable.signal("r", "other")
        await asyncio.sleep(1)
        assert await engine_of(durable).inbox("r") == []  # the run has taken the signal


@simulated
async def test_a_run_is_not_evicted_before_it_has_stored_a_signal_that_it_has_read(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def no_time(_replica: Replica, _history: int, _replay_seconds: float) -> float:
        return 0

    async def send_unnoticed() -> None:
        """The owner learns of the signal only from the answer to its next commit."""
        engine = engine_of(durable)
        signal = NewItem("r", "signal", "first", "null")
        await engine.database.write(partial(inbox.send, signal, engine.now()))

    monkeypatch.setattr(Replica, "idle_seconds", no_time)
    main = as_main(
        free_call(send_unnoticed)
        .then(free_wait_for_signal("first"))
        .then(free_wait_for_signal("second"))
    )
    async with process(main) as durable:
        await durable.start(main(), id="r")
        await asyncio.sleep(1)
        assert (await durable.status("r")).waits == ("signal 'second'",)


@simulated
async def test_a_run_whose_task_is_cancelled_by_other_code_is_resumed() -> None:
    main = as_main(free_call(asyncio.sleep, 10))
    async with process(main) as durable:
        await durable.start(main(), id="r")
        await asyncio.sleep(1)
        replica = engine_of(durable).replica
        assert replica is not None
        replica._runs["r"].task.cancel()
        await asyncio.sleep(60)
        assert (await durable.status("r")).state == "succeeded"


@simulated
async def test_the_last_replica_to_refuse_a_run_logs_an_error(
    caplog: pytest.LogCaptureFixture,
) -> None:
    caplog.clear()
    old = as_main(free_wait_for_signal("go"))
    new = as_main(free_wait_for_signal("stop"))
    async with process(old) as durable:
        await durable.start(old(), id="r")
        await asyncio.sleep(2)
    async with process(new) as durable:
        with pytest.raises(RunStuck) as stuck:
            await durable.result("r")
    errors = [record.getMessage() for record in caplog.records if record.levelname == "ERROR"]
    assert errors == [str(stuck.value)]
