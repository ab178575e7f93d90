"""The changes of a `@transaction` are committed once, whatever repeats its step.

test_with_django.py runs these tests with `@atomic`, too.
"""

import asyncio
import threading
from contextlib import nullcontext, suppress
from contextvars import Context, copy_context
from decimal import Decimal
from pathlib import Path
from typing import Any

import pytest
from durable.own_database.banks import (
    PG8000,
    POSTGRES,
    SQLITE,
    Bank,
    Gate,
    add,
    at_commit,
    driver_of,
    in_a_system,
    on_one,
    on_postgres,
    opened,
)
from durable.performing.payees import Payee
from faulty_network import FaultyNetwork
from lives import as_main, life, process
from postgres_node import PASSWORD, USER, PostgresNode
from sqlalchemy import text
from sqlalchemy.orm import Session
from sqlalchemy.util import await_only
from waiting import block_until, until

from effactor import (
    Actor,
    ActorSystem,
    Do,
    Program,
    SendOptions,
    fail,
    free_call,
    free_sleep,
    free_wait_for_signal,
    gather,
    program,
    pure,
    race,
)
from effactor.errors import RunStuck
from effactor.programs import Again, step_cancelled
from effactor_interpreters.durable.performing.performer import Performer
from effactor_interpreters.durable.transactions import attempts, records


async def crash_after_first_step(body: Program[Any, Any], journal: object) -> None:
    """End a process when a step has returned, before the journal has its result."""
    has_returned = asyncio.Event()
    perform = Performer.perform

    async def perform_and_hang(*args: Any) -> None:
        await perform(*args)
        has_returned.set()
        await asyncio.Event().wait()

    main = as_main(body)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Performer, "perform", perform_and_hang)
        async with process(main, path=journal) as durable:
            await durable.start(main(), id="r")
            await until(has_returned.is_set)


def wait_for_the_timeout(*_: object) -> None:
    """Hold a transaction, in a thread or in `run_sync`, until its step is cancelled."""
    if threading.current_thread() is threading.main_thread():
        await_only(asyncio.Event().wait())
    block_until(step_cancelled)


async def test_a_step_that_is_repeated_after_a_crash_returns_its_first_result(
    bank: Bank, journal: Path
) -> None:
    calls: list[int] = []

    def deposit(session: Session) -> object:
        calls.append(add(session))
        return Decimal(calls[-1]), {b"\0": "\0"}

    step = bank.transaction(deposit)
    twice = gather([step(), step()], concurrency=1)
    await crash_after_first_step(twice, journal)
    results = await life(twice, path=journal)
    assert results == [(Decimal(1), {b"\0": "\0"}), (Decimal(2), {b"\0": "\0"})]
    assert calls == [1, 2]
    assert await bank.cents() == 2


async def test_inside_of_a_step_it_commits_once_although_a_repetition_has_other_arguments(
    bank: Bank, journal: Path
) -> None:
    deposit = bank.transaction(add)
    amounts = iter([1, 2])

    async def deposit_some() -> int:
        return await in_a_system(deposit(next(amounts)))

    await crash_after_first_step(free_call(deposit_some), journal)
    assert await life(free_call(deposit_some), path=journal) == 1
    assert await bank.cents() == 1


@on_one
async def test_inside_of_a_step_each_function_has_its_own_record(bank: Bank, journal: Path) -> None:
    def add_ten(session: Session) -> int:
        return add(session, 10)

    first = bank.transaction(add)
    second = bank.transaction(add_ten)

    async def deposit_both() -> int:
        return await in_a_system(first().then(second()))

    assert await life(free_call(deposit_both), path=journal) == 11


@on_one
@pytest.mark.parametrize("loss", [ConnectionError, TimeoutError])
@pytest.mark.parametrize("cents", [1, 2])
@pytest.mark.parametrize("by_keyword", [False, True])
async def test_inside_of_a_step_only_an_equal_call_repeats_one_that_has_had_no_result(
    bank: Bank, journal: Path, loss: type[Exception], cents: int, by_keyword: bool
) -> None:
    def lose_answer(_: Session) -> None:
        if loss is ConnectionError:
            raise ConnectionError
        wait_for_the_timeout()

    def deposit(session: Session, cents: int) -> int:
        at_commit(session, "after_commit", lose_answer)
        return add(session, cents)

    transaction = bank.transaction(deposit)

    def step(cents: int) -> Program[int]:
        return transaction(cents=cents) if by_keyword else transaction(cents)

    async def deposit_twice() -> int:
        with pytest.raises(loss):
            await in_a_system(step(1).timeout(1))
        return await in_a_system(step(cents))

    with nullcontext() if cents == 1 else pytest.raises(RunStuck, match="twice"):
        await life(free_call(deposit_twice), path=journal)
    assert await bank.cents() == 1


@pytest.mark.parametrize("url", SQLITE, indirect=True)
async def test_inside_of_a_step_a_retry_ignores_the_arguments(bank: Bank, journal: Path) -> None:
    deposit = bank.transaction(add)
    amounts = iter([1, 2])
    lingering = iter([60, 0])

    @program
    def attempt() -> Do[None, Any]:
        yield from deposit(next(amounts))
        yield from free_sleep(next(lingering))

    async def deposit_some() -> None:
        await in_a_system(attempt().timeout(1).retry(1))

    await life(free_call(deposit_some), path=journal)
    assert await bank.cents() == 1


@pytest.mark.parametrize("url", SQLITE, indirect=True)
@pytest.mark.parametrize("loss", ["exception", "timeout", "timeout after its return"])
async def test_inside_of_a_step_a_retry_commits_once_and_a_second_call_is_refused(
    bank: Bank, journal: Path, loss: str
) -> None:
    commits: list[None] = []

    def lose_answer(_: Session) -> None:
        commits.append(None)
        if loss == "exception":
            raise ConnectionError
        if loss == "timeout":
            wait_for_the_timeout()

    def deposit(session: Session) -> int:
        at_commit(session, "after_commit", lose_answer)
        return add(session)

    step = bank.transaction(deposit)
    lingers = [free_sleep(60 if loss == "timeout after its return" else 0)]
    attempt = step().tap(lambda _: lingers.pop() if lingers else pure(None)).timeout(1)

    async def deposit_twice() -> None:
        assert await in_a_system(attempt.retry(9, on=(ConnectionError, TimeoutError))) == 1
        await in_a_system(step())

    with pytest.raises(RunStuck, match=r"calls this @\w+ twice"):
        await life(free_call(deposit_twice), path=journal)
    assert await bank.cents() == 1


@pytest.mark.parametrize("url", SQLITE, indirect=True)
async def test_a_call_with_another_unlisted_member_is_no_retry(bank: Bank, journal: Path) -> None:
    def lose_answer(_: Session) -> None:
        raise ConnectionError

    def deposit(session: Session, _payee: Payee) -> int:
        at_commit(session, "after_commit", lose_answer)
        return add(session)

    step = bank.transaction(deposit)

    async def deposit_for_both() -> None:
        with pytest.raises(ConnectionError):
            await in_a_system(step(Payee("ada")))
        await in_a_system(step(Payee("bob")))

    with pytest.raises(RunStuck, match=r"calls this @\w+ twice"):
        await life(free_call(deposit_for_both), path=journal)


async def test_a_retry_finds_the_commit_of_an_attempt_that_has_timed_out(
    bank: Bank, journal: Path
) -> None:
    def deposit(session: Session) -> int:
        at_commit(session, "after_commit", wait_for_the_timeout)
        return add(session)

    assert await life(bank.transaction(deposit)().timeout(1).retry(9), path=journal) == 1
    assert await bank.cents() == 1


@pytest.mark.parametrize("url", SQLITE, indirect=True)
@pytest.mark.parametrize("place", ["a step", "inside of a call", "run_free"])
async def test_after_a_rejected_result_a_transaction_runs_again(
    bank: Bank, journal: Path, place: str
) -> None:
    deposit = bank.transaction(add)

    async def deposit_in_a_call() -> int:
        return await in_a_system(deposit())

    poll = free_call(deposit_in_a_call) if place == "inside of a call" else deposit()
    polling: Any = poll.bind(lambda cents: pure(cents) if cents == 3 else fail("not yet")).retry(5)
    running = in_a_system(polling) if place == "run_free" else life(polling, path=journal)
    assert await running == 3
    assert await bank.cents() == 3


async def test_a_cancelled_attempt_does_not_commit(bank: Bank, journal: Path) -> None:
    has_begun = threading.Event()

    def deposit(session: Session) -> int:
        cents = add(session)
        has_begun.set()
        with suppress(asyncio.CancelledError):  # which must not help
            wait_for_the_timeout()
        return cents

    main = as_main(race(bank.transaction(deposit)(), free_wait_for_signal("late")))
    async with process(main, path=journal) as durable:
        await durable.start(main(), id="r")
        await until(has_begun.is_set)
        await durable.signal("r", "late", "late")
        assert await durable.result("r") == "late"
    assert await bank.cents() == 0


async def test_an_exception_rolls_back_and_resume_commits_once(bank: Bank, journal: Path) -> None:
    bugs = [KeyError("a bug")]

    def deposit(session: Session) -> int:
        cents = add(session)
        if bugs:
            raise bugs.pop()
        return cents

    main = as_main(bank.transaction(deposit)())
    async with process(main, path=journal) as durable:
        with pytest.raises(RunStuck, match="a bug"):
            await durable.run(main(), id="r")
        assert await bank.cents() == 0
        await durable.resume("r")
        assert await durable.result("r") == 1
    assert await bank.cents() == 1


@on_one
async def test_the_first_attempt_returns_the_stored_copy_too(bank: Bank, journal: Path) -> None:
    original = [1]

    async def is_a_copy() -> bool:
        result = await in_a_system(bank.transaction(lambda _: original)())
        return result == original and result is not original

    assert await life(free_call(is_a_copy), path=journal)


@on_one
async def test_a_part_that_the_driver_has_committed_is_not_repeated(
    bank: Bank, journal: Path
) -> None:
    def deposit(session: Session) -> None:
        add(session)
        driver_of(session).commit()
        raise KeyError("a bug")

    main = as_main(bank.transaction(deposit)())
    async with process(main, path=journal) as durable:
        with pytest.raises(RunStuck, match="a bug"):
            await durable.run(main(), id="r")
        await durable.resume("r")
        with pytest.raises(RunStuck, match="has committed a part of its changes"):
            await durable.result("r")
    assert await bank.cents() == 1


@on_one
async def test_a_committed_result_that_cannot_be_read_stops_the_run_whatever_it_catches(
    bank: Bank, journal: Path
) -> None:
    caught = bank.transaction(add)().refine(Exception).attempt()
    await crash_after_first_step(caught, journal)
    lost_class = """{"$ok":{"$type":"gone:Receipt"}}"""
    update = text("UPDATE effactor_transactions SET result = :result")
    await bank.commit(lambda session: session.execute(update, {"result": lost_class}))
    with pytest.raises(RunStuck, match="it has committed, but its result cannot be read"):
        await life(caught, path=journal)
    assert await bank.cents() == 1


@on_one
async def test_in_a_handler_that_no_durable_run_has_asked_it_has_no_record(bank: Bank) -> None:
    deposit = bank.transaction(add)

    class Teller(Actor[str]):
        def on_receive(self, _message: str) -> Program[int]:
            return deposit()

    async with ActorSystem() as system:
        teller = await system.spawn(Teller)
        for _ in range(2):
            await teller.ask("deposit", options=SendOptions(id="the same"))
    assert await bank.cents() == 2


@on_one
async def test_the_step_of_a_terminated_run_does_not_commit(bank: Bank, journal: Path) -> None:
    gate = Gate()
    contexts: list[Context] = []

    def deposit(session: Session) -> None:
        contexts.append(copy_context())
        add(session)
        gate.wait()

    main = as_main(bank.transaction(deposit)())
    async with process(main, path=journal) as durable:
        await durable.start(main(), id="r")
        await until(gate.is_reached.is_set)
        await durable.terminate("r")
        await until(lambda: contexts[0].run(step_cancelled))
        gate.is_open.set()
        assert await bank.cents() == 0


async def test_a_paused_attempt_neither_commits_twice_nor_stops_its_successor(
    bank: Bank, journal: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(attempts, "TAKEOVER_TIME", 0)
    gate = Gate()
    contexts: list[Context] = []

    def deposit(session: Session) -> int:
        contexts.append(copy_context())
        cents = add(session)
        gate.wait()
        return cents

    decorated = bank.transaction(deposit)
    step = vars(decorated)["__effactor_step__"]
    main = as_main(decorated())
    async with process(main, path=journal) as durable:
        await durable.start(main(), id="r")
        await until(gate.is_reached.is_set)
        # As in another replica: the same step, while the first attempt knows of nothing.
        repetition = step() if bank.is_async else asyncio.to_thread(step)
        successor = asyncio.create_task(repetition, context=contexts[0])
        if bank.url.startswith("postgresql"):  # SQLite has one writer, and cannot end it
            await until(successor.done)
        gate.is_open.set()
        assert await successor == 1
        assert await durable.result("r") == 1
    assert await bank.cents() == 1


@on_postgres
async def test_a_lost_answer_to_the_commit_is_looked_up(bank: Bank, journal: Path) -> None:
    network = FaultyNetwork(bank.url)
    async with network.open() as url, opened(url) as remote:
        commit = network.hold_answer("COMMIT\0")
        commit.lose()
        assert await life(remote.transaction(add)(), path=journal) == 1
        assert commit.is_held.is_set()
    assert await bank.cents() == 1


@on_postgres
async def test_without_a_durable_run_a_lost_answer_is_an_error(bank: Bank) -> None:
    network = FaultyNetwork(bank.url)
    async with network.open() as url, opened(url) as remote:
        network.hold_answer("COMMIT\0").lose()
        with pytest.raises(Exception, match=r"(?i)connection|closed"):
            await in_a_system(remote.transaction(add)())
    assert await bank.cents() == 1


@pytest.mark.parametrize("url", [*POSTGRES, PG8000], indirect=True)
@pytest.mark.parametrize("level", ["REPEATABLE READ", "SERIALIZABLE"])
async def test_a_serialization_failure_is_tried_again(
    bank: Bank, journal: Path, level: str
) -> None:
    gate = Gate()

    def read_and_write(session: Session) -> int:
        session.scalar(text("SELECT cents FROM account"))
        gate.wait()
        return add(session)

    async with opened(bank.url, isolation_level=level) as strict:
        body = strict.transaction(read_and_write)()
        crashing = asyncio.create_task(crash_after_first_step(body, journal))
        await until(gate.is_reached.is_set)
        await bank.commit(add)
        gate.is_open.set()
        await crashing
        assert await life(body, path=journal) == 2
    assert await bank.cents() == 2


@pytest.mark.parametrize("url", POSTGRES[:1], indirect=True)
async def test_the_commit_of_a_step_waits_for_the_disk(bank: Bank, journal: Path) -> None:
    def level(session: Session) -> str:
        return session.scalar(text("SHOW synchronous_commit"))

    async with opened(f"{bank.url}?options=-csynchronous_commit%3Doff") as hasty:
        assert await life(hasty.transaction(level)(), path=journal) == "on"
        assert await hasty.commit(level) == "off"


@pytest.mark.parametrize("url", POSTGRES[:1], indirect=True)
async def test_unrelated_serializable_steps_do_not_conflict(bank: Bank, journal: Path) -> None:
    all_have_claimed = threading.Barrier(4)
    all_have_completed = threading.Barrier(4)
    calls: list[None] = []

    def nothing(session: Session) -> None:
        calls.append(None)
        if len(calls) <= 4:
            all_have_claimed.wait(60)
            at_commit(session, "before_commit", lambda _: all_have_completed.wait(60))

    async with opened(bank.url, isolation_level="SERIALIZABLE") as strict:
        await life(gather([strict.transaction(nothing)()] * 4), path=journal)
    assert len(calls) == 4


@pytest.mark.parametrize("url", [*POSTGRES[:3], PG8000], indirect=True)
async def test_a_deadlock_is_tried_again_also_without_a_durable_run(bank: Bank) -> None:
    gates = {1: Gate(), 2: Gate()}

    def add_to_both(session: Session, first: int) -> None:
        session.execute(text("SET LOCAL deadlock_timeout = '20ms'"))
        add(session, 1, first)
        gates[first].wait()
        add(session, 1, 3 - first)

    step = bank.transaction(add_to_both)
    running = asyncio.ensure_future(in_a_system(gather([step(1), step(2)])))
    await until(lambda: all(gate.is_reached.is_set() for gate in gates.values()))
    for gate in gates.values():
        gate.is_open.set()
    await running
    assert await bank.cents() == 4


@pytest.mark.parametrize("url", SQLITE, indirect=True)
async def test_a_commit_that_a_reader_of_sqlite_blocks_is_tried_again(
    bank: Bank, journal: Path
) -> None:
    calls: list[int] = []

    def deposit(session: Session) -> None:
        calls.append(add(session))

    async with opened(f"{bank.url}?timeout=0") as impatient:
        with Session(Bank(bank.url.replace("aiosqlite", "pysqlite")).engine) as reader:
            reader.execute(text("BEGIN"))
            reader.execute(text("SELECT * FROM account")).all()
            step = impatient.transaction(deposit)
            running = asyncio.create_task(life(step(), path=journal))
            await until(lambda: len(calls) > 1 or running.done())
        reader.get_bind().engine.dispose()
        await running
    assert set(calls) == {1}
    assert await bank.cents() == 1


@on_postgres
async def test_conflicts_are_not_tried_for_ever(
    bank: Bank, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(attempts, "RETRY_TIME", 0.01)

    def conflict(session: Session) -> None:
        session.execute(text("DO 'BEGIN RAISE serialization_failure; END'"))

    with pytest.raises(Exception, match="serialization_failure"):
        await in_a_system(bank.transaction(conflict)())


async def test_concurrent_first_steps_create_the_table_once(bank: Bank, journal: Path) -> None:
    results = await life(gather([bank.transaction(add)()] * 8), path=journal)
    assert sorted(results) == list(range(1, 9))


@pytest.mark.parametrize("url", POSTGRES[:1], indirect=True)
async def test_a_role_that_may_not_create_the_schema_gets_the_statement(
    bank: Bank, journal: Path, postgres_server: PostgresNode
) -> None:
    admin = postgres_server.url_of("bank")
    role = f"CREATE USER teller PASSWORD '{PASSWORD}'; GRANT ALL ON account TO teller"
    postgres_server.sql(role, admin)
    async with opened(bank.url.replace(USER, "teller")) as limited:
        main = as_main(limited.transaction(add)())
        async with process(main, path=journal) as durable:
            statement = 'CREATE SCHEMA "effactor" AUTHORIZATION teller'
            with pytest.raises(RunStuck, match=f"an administrator must run: {statement}"):
                await durable.run(main(), id="r")
            postgres_server.sql(statement, admin)
            await durable.resume("r")
            assert await durable.result("r") == 1


# ---------------------------------------------------------------- old records


@on_one
async def test_an_id_that_is_used_again_finds_no_old_record(bank: Bank, journal: Path) -> None:
    main = as_main(bank.transaction(add)())
    async with process(main, path=journal) as durable:
        assert await durable.run(main(), id="r") == 1
        assert await durable.prune(0) == 1
        assert await durable.run(main(), id="r") == 2


@pytest.mark.thorough
@on_one
async def test_a_new_journal_finds_no_old_record_even_with_the_same_keys(
    bank: Bank, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("effactor_interpreters.live.world.LiveWorld.identity", lambda _: "0" * 32)
    assert await life(bank.transaction(add)(), path=tmp_path / "old.db") == 1
    assert await life(bank.transaction(add)(), path=tmp_path / "new.db") == 2


@pytest.mark.thorough
async def test_pruning_keeps_the_records_that_a_run_may_need(
    bank: Bank, journal: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(records, "_PAGE", 2)
    deposit = bank.transaction(add)

    @program
    def rounds(left: int, *, waits: bool) -> Do[Any]:
        yield from deposit()
        if left > 1:
            return Again(rounds(left - 1, waits=waits))
        return (yield from free_wait_for_signal("go")) if waits else None

    await crash_after_first_step(deposit(), tmp_path / "of another service.db")
    async with process(rounds, path=journal) as durable:
        await durable.run(rounds(1, waits=False), id="pruned")
        await durable.prune(0)
        await durable.run(rounds(1, waits=False), id="0 ended")
        await durable.start(rounds(2, waits=True), id="waits")
        await until(lambda: _waits_for_signal(durable))
        assert await bank.prune(durable, 3600) == 0
        assert await bank.prune(durable, 0) == 3
        await durable.signal("waits", "go")
        await durable.result("waits")
        assert await bank.prune(durable, 0) == 1
    assert await life(deposit(), path=tmp_path / "of another service.db") == 1


@on_one
async def test_pruning_keeps_the_record_of_a_stuck_run(bank: Bank, journal: Path) -> None:
    def deposit(session: Session) -> int:
        at_commit(session, "after_commit", lambda _: 1 / 0)
        return add(session)

    main = as_main(bank.transaction(deposit)())
    async with process(main, path=journal) as durable:
        with pytest.raises(RunStuck):
            await durable.run(main(), id="r")
        assert await bank.prune(durable, 0) == 0
        await durable.resume("r")
        assert await durable.result("r") == 1


async def _waits_for_signal(durable: Any) -> bool:
    return "signal 'go'" in (await durable.status("waits")).waits
