"""`checkpoint`: one suite on SQLite, Postgres and Temporal, and what needs virtual time.

This file cannot move: one test pins a key that depends on the name of its module.
"""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, cast

import pytest
from durable.every_engine import on_engines
from format_6 import starting_in_format_6
from lives import DAY, Book, BusyError, Engine, Note, as_main, life, process, simulated, ticking
from postgres_node import PostgresNode, with_search_path
from temporal_servers import connected
from waiting import until

from effactor import (
    Actor,
    ActorSystem,
    Do,
    Middleware,
    SendOptions,
    free_ask,
    free_call,
    free_sleep,
    gather,
    program,
    pure,
    spaced,
    virtual,
)
from effactor._internal.arguments import import_optional
from effactor.actors import MiddlewareContext, Next
from effactor.agents import AgentActor, Task
from effactor.durable import Durable
from effactor.errors import RunStuck, StoreFailed
from effactor.interpreters import Simulation, simulate
from effactor.programs import Again, checkpoint, step_key
from effactor.testing import crash_sweep
from effactor.topics import free_publish, topic
from effactor_interpreters.durable.sql.checkpoints import SqlCheckpoints
from effactor_interpreters.durable.sql.crash_isolation import (
    MAX_ATTRIBUTED_CRASHES,
    SUSPECT_CRASHES,
)
from effactor_interpreters.durable.sql.replica_leases import ServerLease
from effactor_interpreters.storage.checkpoints import CheckpointRow
from effactor_interpreters.storage.transactions import execute

asyncpg = import_optional("these tests", "asyncpg", "asyncpg", "postgres")

POSTGRES = "postgresql://db/shop"


async def nothing() -> None:
    pass


@dataclass
class Outside:
    """What survives a process.

    Attributes:
        calls: Each call of `pay`.
        paid: The invoice of each key.
        is_first: Whether the first process is running.
        hangs: Whether that has come to `hang_at_first`.
        body: What the step `perform_body` does.
    """

    calls: list[int] = field(default_factory=list[int])
    paid: dict[str, int] = field(default_factory=dict[str, int])
    is_first: bool = True
    hangs: bool = False
    body: Callable[[], Awaitable[object]] = nothing

    def reset(self) -> None:
        self.calls.clear()
        self.paid.clear()
        self.is_first = True
        self.hangs = False


OUTSIDE = Outside()


@pytest.fixture(autouse=True)
def _reset() -> None:
    OUTSIDE.reset()


async def pay(invoice: int, seconds: float = 0) -> str:
    OUTSIDE.calls.append(invoice)
    OUTSIDE.paid[step_key()] = invoice
    await asyncio.sleep(seconds)
    return f"paid {invoice}"


async def pay_one() -> str:
    return await checkpoint("pay", pay, 1)


async def hang_at_first() -> None:
    if OUTSIDE.is_first:
        OUTSIDE.hangs = True
        await asyncio.sleep(DAY)


def fail_at_first() -> str:
    if OUTSIDE.is_first:
        raise BusyError("the first bank is down")
    return "paid by the first bank"


async def perform_body() -> object:
    return await OUTSIDE.body()


STEP = free_call(perform_body)
main = as_main(STEP)


@pytest.fixture(
    params=[
        "sqlite",
        pytest.param("postgres", marks=pytest.mark.process),
        pytest.param("temporal", marks=pytest.mark.process),
    ]
)
def engine(request: pytest.FixtureRequest, tmp_path: Path) -> Engine:
    if request.param == "sqlite":
        return Engine(tmp_path / "shop.db", {})
    if request.param == "postgres":
        return Engine(request.getfixturevalue("postgres_server").new_schema(), {})
    url = request.getfixturevalue("temporal_server").new_url()
    return Engine(url, {"store": tmp_path / "shop.db"})


async def start_and_hang(engine: Engine, version: Any = main) -> None:
    async with engine.process(version) as durable:
        await durable.start(version(), id=engine.id)
        await until(lambda: OUTSIDE.hangs)
    OUTSIDE.is_first = False


async def in_two_lives(body: Callable[[], Awaitable[object]], step: Any = STEP) -> object:
    """Run a step in virtual time until it hangs, and then in a second process."""
    OUTSIDE.reset()
    OUTSIDE.body = body
    await life(step, seconds=100)
    assert OUTSIDE.hangs
    OUTSIDE.is_first = False
    return await life(step)


# ---------------------------------------------------------------- on each engine


async def test_a_stored_call_is_skipped_and_one_in_flight_is_repeated_with_its_key(
    engine: Engine,
) -> None:
    async def pay_and_hang(invoice: int) -> str:
        receipt = await pay(invoice)
        await hang_at_first()
        return receipt

    async def body() -> list[str]:
        equal = [await checkpoint("pay", pay, 1) for _ in range(2)]
        return [*equal, await checkpoint("pay", pay_and_hang, 2), await checkpoint("pay", pay, 3)]

    OUTSIDE.body = body
    await start_and_hang(engine)
    assert await engine.finish(main) == ["paid 1", "paid 1", "paid 2", "paid 3"]
    assert OUTSIDE.calls == [1, 1, 2, 2, 3]
    assert list(OUTSIDE.paid.values()) == [1, 1, 2, 3]


@pytest.mark.search
async def test_a_caught_exception_is_raised_again_and_a_large_result_is_stored(
    engine: Engine,
) -> None:
    async def body() -> object:
        try:
            receipt = await checkpoint("first bank", fail_at_first)
        except BusyError:
            receipt = await checkpoint("second bank", pay, 2)
        text = await checkpoint("download", lambda: str(OUTSIDE.is_first) * 1_000_000)
        await hang_at_first()
        return receipt, len(text)

    OUTSIDE.body = body
    await start_and_hang(engine)
    assert await engine.finish(main) == ("paid 2", 4_000_000)
    assert OUTSIDE.calls == [2]


async def pay_then_fail_and_log() -> str:
    await checkpoint("pay", pay, 1)
    try:
        return await checkpoint("first bank", fail_at_first)
    except BusyError:
        await checkpoint("log", nothing)
        raise


async def test_a_resume_continues_at_the_failed_call(engine: Engine) -> None:
    OUTSIDE.body = pay_then_fail_and_log
    async with engine.process(main) as durable:
        with pytest.raises(RunStuck, match="BusyError"):
            await durable.run(main(), id=engine.id)
        OUTSIDE.is_first = False
        await durable.resume(engine.id)
        assert await durable.result(engine.id) == "paid by the first bank"
    assert OUTSIDE.calls == [1]


async def test_prune_deletes_the_checkpoints_of_ended_runs_only(engine: Engine) -> None:
    async def body() -> None:
        await checkpoint("pay", pay, 1)
        await hang_at_first()

    async def is_pruned() -> bool:
        return await durable.prune(0) == 1

    short = as_main(free_call(checkpoint, "of the ended run", nothing))
    OUTSIDE.body = body
    async with engine.process(short, hanging) as durable:
        await durable.run(short(), id=f"{engine.id} short")
        await durable.start(hanging(), id=engine.id)
        await until(lambda: OUTSIDE.hangs)
        await until(is_pruned)
        store = durable._store
        assert store is not None
        rows = await store.database.read(partial(execute, "SELECT name FROM effactor_checkpoints"))
    assert [name for [name] in rows] == ["pay"]


@program
def hanging() -> Do[object]:
    return (yield from STEP)


# ---------------------------------------------------------------- which call is which


async def test_outside_of_a_step_it_only_calls() -> None:
    assert await checkpoint("nap", asyncio.sleep, 0, result="woken") == "woken"
    assert await checkpoint("sum", sum, [1, 2]) == 3


@pytest.mark.search
@simulated
async def test_concurrent_calls_keep_their_outcomes_in_another_order() -> None:
    async def one(invoice: int) -> str:
        await asyncio.sleep(invoice if OUTSIDE.is_first else 3 - invoice)
        if invoice < 2:
            return await checkpoint("pay", pay, invoice)
        return await checkpoint("pay", pay, invoice=invoice)

    async def body() -> list[str]:
        receipts = await asyncio.gather(*map(one, range(4)))
        await hang_at_first()
        return receipts

    assert await in_two_lives(body) == ["paid 0", "paid 1", "paid 2", "paid 3"]
    assert OUTSIDE.calls == [0, 1, 2, 3]


@pytest.mark.search
@simulated
async def test_equal_checkpoints_inside_different_ones_are_different_calls() -> None:
    async def customer(number: int) -> None:
        await checkpoint("pay", pay, 1)
        if number:
            await hang_at_first()

    async def body() -> None:
        for number in range(2):
            await checkpoint("customer", customer, number)

    await in_two_lives(body)
    assert list(OUTSIDE.paid.values()) == OUTSIDE.calls == [1, 1]


@pytest.mark.search
@simulated
async def test_concurrent_calls_that_only_a_lambda_tells_apart_are_refused() -> None:
    async def equal_calls() -> None:
        await asyncio.gather(checkpoint("pay", pay, 1, 1), checkpoint("pay", pay, 1, 1))
        await checkpoint("pay", lambda: pay(2))
        await checkpoint("pay", lambda: pay(3))
        await asyncio.gather(*(checkpoint("pay", partial(pay, n, 1)) for n in (4, 5)))

    OUTSIDE.reset()
    OUTSIDE.body = equal_calls
    with pytest.raises(RunStuck, match="two concurrent calls have the name 'pay'"):
        await life(STEP)
    assert OUTSIDE.calls[:4] == [1, 1, 2, 3]


def test_a_repetition_with_other_checkpoints_is_logged(caplog: pytest.LogCaptureFixture) -> None:
    async def body() -> None:
        await checkpoint("outer", checkpoint, "skipped with it", nothing)
        await checkpoint("pay" if OUTSIDE.is_first else "settle", pay, 1)
        await hang_at_first()

    async def scenario() -> None:
        await in_two_lives(body)

    assert simulate(scenario).error is None
    assert "did not reach 1 of its stored checkpoints, such as ['pay']" in caplog.text


def test_the_keys_of_checkpoints_are_a_file_format() -> None:
    async def scenario() -> None:
        await life(free_ask(virtual(Payer, "p"), Task([1]), options=SendOptions(id="one")))

    assert simulate(scenario).error is None
    assert list(OUTSIDE.paid) == ["one/806e7c87e2c4ceef"]


# ---------------------------------------------------------------- handlers and retries


class Payer(AgentActor[list[int], int]):
    """It fails once at the invoice 0, and waits a second after each invoice from 10 on."""

    async def execute(self, input: list[int]) -> int:
        for invoice in input:
            if invoice == 0:
                await self.fail_once()
            else:
                await checkpoint("pay", pay, invoice, 1 if invoice >= 10 else 0)
        return len(input)

    async def fail_once(self) -> None:
        try:
            await checkpoint("outer", checkpoint, "first bank", fail_at_first)
        except BusyError as error:
            OUTSIDE.is_first = False
            await checkpoint("log", nothing)
            raise LookupError from error


class RetryingPayer(Payer):
    retries = 1


class Twice(Middleware):
    async def on_receive(self, ctx: MiddlewareContext, message: object, next_fn: Next) -> object:
        with suppress(LookupError):
            return await next_fn(ctx, message)
        return await next_fn(ctx, message)


@pytest.mark.search
@simulated
async def test_retries_and_middleware_continue_at_the_failed_call() -> None:
    for name in ("retries", "middleware"):
        OUTSIDE.reset()
        async with ActorSystem() as system:
            if name == "retries":
                payer = await system.spawn(RetryingPayer, "payer")
            else:
                payer = await system.spawn(Payer, "payer", middlewares=[Twice()])
            version = as_main(free_ask(payer, Task([1, 0, 2])))
            async with Durable(system, "shop.db", [version]) as durable:
                await durable.run(version(), id=name)
        assert OUTSIDE.calls == [1, 2]


@pytest.mark.search
@simulated
async def test_an_exception_that_was_handled_stays_when_the_attempt_fails_later() -> None:
    async def body() -> object:
        try:
            return await checkpoint("first bank", fail_at_first)
        except BusyError:
            await checkpoint("second bank", pay, 2)
            return await checkpoint("receipt", fail_at_first)

    OUTSIDE.reset()
    OUTSIDE.body = partial(checkpoint, "all", body)
    async with process(main) as durable:
        with pytest.raises(RunStuck, match="BusyError"):
            await durable.run(main(), id="r")
        OUTSIDE.is_first = False
        OUTSIDE.body = partial(checkpoint, "all", lambda: checkpoint("first bank", fail_at_first))
        await durable.resume("r")
        with pytest.raises(RunStuck, match="BusyError"):
            await durable.result("r")


@pytest.mark.search
@pytest.mark.parametrize("options", [None, SendOptions(id="one")])
@simulated
async def test_the_retry_of_an_ask_without_a_reply_keeps_its_checkpoints(
    options: SendOptions | None,
) -> None:
    OUTSIDE.reset()
    await life(free_ask(Payer, Task([1, 0]), options=options).retry(1))
    assert OUTSIDE.calls == [1]


@pytest.mark.search
@simulated
async def test_no_call_begins_after_the_step_has_ended_and_the_one_in_flight_is_stored() -> None:
    OUTSIDE.reset()
    payer = virtual(Payer, "p")
    ask = free_ask(payer, Task([10, 11, 12, 13]), timeout=1.5, options=SendOptions(id="one"))

    @program
    def version() -> Do[list[int], Any]:
        yield from ask.attempt()
        yield from free_sleep(60)
        calls = yield from free_call(OUTSIDE.calls.copy)
        yield from ask.retry(3)
        return calls

    async with ActorSystem() as system, Durable(system, "shop.db", [version]) as durable:
        assert await durable.run(version(), id="r") == [10, 11]
    assert OUTSIDE.calls == [10, 11, 12, 13]


class Counting(Actor[int]):
    def __init__(self) -> None:
        self.count = 0

    async def on_receive(self, message: int) -> int:
        self.count += 1
        for invoice in range(message):
            await checkpoint("pay", pay, invoice, 1)
        return self.count


@simulated
async def test_an_actor_keeps_its_state_when_its_step_ends_before_its_handler() -> None:
    counting = virtual(Counting, "c")
    timed_out = free_ask(counting, 5, timeout=1.5).attempt()
    assert await life(timed_out.then(free_ask(counting, 0))) == 2


@pytest.mark.search
@simulated
async def test_one_id_for_other_receivers_messages_or_runs_shares_no_outcome() -> None:
    OUTSIDE.reset()
    one = SendOptions(id="one")
    asks = [("a", [10]), ("b", [10]), ("a", [10, 11])]
    version = as_main(gather([free_ask(virtual(Payer, p), Task(i), options=one) for p, i in asks]))
    async with process(version) as durable:
        await asyncio.gather(durable.run(version(), id="r"), durable.run(version(), id="s"))
    assert sorted(OUTSIDE.calls) == [10] * 6 + [11] * 2


async def test_a_message_with_an_id_has_keys_for_its_checkpoints_without_a_run(
    system: ActorSystem,
) -> None:
    for _ in range(2):
        await system.run_free(free_ask(Payer, Task([1, 2]), options=SendOptions(id="one")))
    assert OUTSIDE.calls == [1, 2, 1, 2]
    assert list(OUTSIDE.paid.values()) == [1, 2]


class Boss(Actor[str]):
    async def on_receive(self, message: str) -> None:
        await checkpoint("delegate", self.delegate)

    async def delegate(self) -> None:
        options = SendOptions(id=step_key())
        await self.context.run_free(free_ask(Payer, Task([1, 2]), options=options))
        await hang_at_first()


@pytest.mark.search
@simulated
async def test_an_ask_with_the_key_of_a_checkpoint_has_stored_checkpoints_too() -> None:
    await in_two_lives(nothing, free_ask(Boss, "go", timeout=DAY))
    assert OUTSIDE.calls == [1, 2]


class Cashier(Actor[str], persistent="cashier"):
    async def on_receive(self, message: str) -> None:
        if message == "tell":
            await checkpoint("note", virtual(Book, "b").tell, Note("lost"))
        if message == "publish":
            publish = free_publish(topic("notes", Note), Note("lost"))
            await checkpoint("note", self.context.run_free, publish)
        await checkpoint("pay", pay, 1)
        await hang_at_first()

    def save_state(self) -> None:
        return None

    def load_state(self, state: None) -> None:
        pass


@pytest.mark.search
@simulated
async def test_a_persistent_actor_skips_its_checkpoints_and_cannot_tell_inside_of_one() -> None:
    await in_two_lives(nothing, free_ask(virtual(Cashier, "c"), "pay", timeout=DAY))
    assert OUTSIDE.calls == [1]
    with pytest.raises(RunStuck, match="tell: a persistent actor sends only with its commit"):
        await life(free_ask(virtual(Cashier, "c"), "tell"), path="other.db")
    with pytest.raises(RunStuck, match="publish: a persistent actor sends only with its"):
        await life(free_ask(virtual(Cashier, "c"), "publish"), path="third.db")


@pytest.mark.search
@simulated
async def test_again_deletes_the_checkpoints() -> None:
    @program
    def rounds(left: int) -> Do[Any, Any]:
        yield from free_ask(Payer, Task([1]), options=SendOptions(id="one"))
        return Again(rounds(left - 1)) if left else None

    OUTSIDE.reset()
    async with process(rounds) as durable:
        await durable.run(rounds(1), id="r")
    assert OUTSIDE.calls == [1, 1]


class Splitting(Middleware):
    async def on_receive(self, ctx: MiddlewareContext, message: object, next_fn: Next) -> object:
        await checkpoint("pay", pay, 1, 0)
        await next_fn(ctx, Task([1]))
        return await next_fn(ctx, Task([1]))


@pytest.mark.search
@simulated
async def test_middleware_and_handlers_that_have_succeeded_share_no_checkpoint() -> None:
    OUTSIDE.reset()
    async with ActorSystem() as system:
        payer = await system.spawn(Payer, "payer", middlewares=[Splitting()])
        version = as_main(free_ask(payer, Task([1, 1])))
        async with Durable(system, "shop.db", [version]) as durable:
            await durable.run(version(), id="r")
    assert list(OUTSIDE.paid.values()) == [1, 1, 1]


async def fail_once(invoice: int) -> int:
    is_first = invoice not in OUTSIDE.calls
    await pay(invoice, seconds=invoice)
    if is_first:
        raise BusyError(invoice)
    return invoice


class Performing(AgentActor[None, object]):
    retries = spaced(5).up_to(14)
    time_limit = 8

    async def execute(self, input: None) -> object:
        return await OUTSIDE.body()


async def with_retries(body: Callable[[], Awaitable[object]]) -> object:
    OUTSIDE.reset()
    OUTSIDE.body = body
    return (await life(free_ask(Performing, Task(None), timeout=DAY))).output


@pytest.mark.search
@simulated
async def test_an_exception_after_the_end_of_its_attempt_does_not_hide_a_later_result() -> None:
    async def body() -> list[int]:
        return await asyncio.gather(*(checkpoint("pay", fail_once, n) for n in (1, 2, 3)))

    assert await with_retries(body) == [1, 2, 3]
    assert sorted(OUTSIDE.calls) == [1, 1, 2, 2, 3, 3]


@pytest.mark.search
@pytest.mark.parametrize("pause", [0, DAY])
@simulated
async def test_the_last_exception_of_an_attempt_does_not_hide_the_next_result(pause: float) -> None:
    async def body() -> int:
        try:
            return await checkpoint("pay", fail_once, 1)
        except BusyError:
            await asyncio.sleep(pause)  # a day is over the time limit
            raise

    assert await with_retries(body) == 1
    assert OUTSIDE.calls == [1, 1]


@pytest.mark.search
@simulated
async def test_a_stored_exception_that_ends_a_repetition_in_a_group_is_forgotten() -> None:
    async def body() -> object:
        try:
            return await checkpoint("pay", fail_once, 1)
        except BusyError as error:
            await checkpoint("log", nothing)
            await hang_at_first()
            raise ExceptionGroup("all have failed", [error]) from None

    with pytest.raises(RunStuck, match="ExceptionGroup"):
        await in_two_lives(body)
    async with process(main) as durable:
        await durable.resume("r")
        assert await durable.result("r") == 1


class Lingering(Actor[str]):
    async def on_receive(self, message: str) -> None:
        self.task = asyncio.create_task(self.ask_later())

    async def ask_later(self) -> None:
        await asyncio.sleep(5)
        await self.context.run_free(free_ask(Payer, Task([1]), options=SendOptions(id="own")))
        options = SendOptions(id=step_key())
        await self.context.run_free(free_ask(Payer, Task([2]), options=options).exit())


@pytest.mark.search
@simulated
async def test_a_task_that_outlives_its_step_can_ask_for_other_work_only() -> None:
    OUTSIDE.reset()
    await life(free_ask(virtual(Lingering, "l"), "go").then(free_sleep(50)))
    assert OUTSIDE.calls == [1]


@pytest.mark.search
@simulated
async def test_a_told_handler_outlives_the_step() -> None:
    async def body() -> None:
        await virtual(Payer, "p").tell(Task([10, 11]), options=SendOptions(id=step_key()))

    OUTSIDE.reset()
    OUTSIDE.body = body
    await life(STEP.then(free_sleep(50)))
    assert OUTSIDE.calls == [10, 11]


# ---------------------------------------------------------------- faults


async def test_a_step_that_is_suspended_begins_no_call_on_its_way_out(engine: Engine) -> None:
    async def body() -> None:
        await checkpoint("pay", pay, 1)
        try:
            await hang_at_first()
        except asyncio.CancelledError:
            await checkpoint("refund", pay, -1)
            raise

    OUTSIDE.body = body
    await start_and_hang(engine)
    assert OUTSIDE.calls == [1]


@pytest.mark.search
@simulated
async def test_a_timeout_inside_of_a_step_does_not_end_it() -> None:
    async def body() -> object:
        with suppress(TimeoutError):
            async with asyncio.timeout(1):
                try:
                    await asyncio.sleep(DAY)
                finally:
                    await checkpoint("pay", pay, 1)
        return await checkpoint("pay", pay, 2)

    OUTSIDE.reset()
    OUTSIDE.body = body
    assert await life(STEP) == "paid 2"
    assert OUTSIDE.calls == [1, 2]


@pytest.mark.search
async def test_a_resume_keeps_the_checkpoints_of_a_repetition_that_failed_before_them(
    engine: Engine,
) -> None:
    async def body() -> None:
        await pay_one()
        await hang_at_first()

    async def failing() -> None:
        raise BusyError

    OUTSIDE.body = body
    await start_and_hang(engine)
    OUTSIDE.body = failing
    async with engine.process(main) as durable:
        with pytest.raises(RunStuck, match="BusyError"):
            await ticking(durable.result(engine.id))
        OUTSIDE.body = body
        await durable.resume(engine.id)
        await durable.result(engine.id)
    assert OUTSIDE.calls == [1]


@pytest.mark.search
@simulated
async def test_a_result_that_lacks_a_refused_call_is_not_stored() -> None:
    async def tolerant() -> None:
        receipt = checkpoint("receipt", object if OUTSIDE.is_first else int)
        await asyncio.gather(receipt, return_exceptions=True)
        await asyncio.gather(pay_one(), return_exceptions=True)

    OUTSIDE.reset()
    OUTSIDE.body = partial(checkpoint, "all", tolerant)
    with pytest.raises(RunStuck):
        await life(STEP)
    OUTSIDE.is_first = False
    await life(STEP)
    assert OUTSIDE.calls == [1]


@pytest.mark.search
@simulated
async def test_of_two_performances_of_one_call_both_get_the_first_outcome() -> None:
    async def draw() -> int:
        OUTSIDE.calls.append(0)
        number = len(OUTSIDE.calls)
        await asyncio.sleep(number)
        return number

    OUTSIDE.reset()
    OUTSIDE.body = partial(checkpoint, "draw", draw)
    ask = free_ask(Performing, Task(None), options=SendOptions(id="one"))
    assert [result.output for result in await life(gather([ask, ask]))] == [1, 1]
    assert OUTSIDE.calls == [0, 0]


def test_a_failing_store_is_waited_for(monkeypatch: pytest.MonkeyPatch) -> None:
    write = SqlCheckpoints.write
    failures = [StoreFailed("shop.db", "its disk is full")] * 3

    async def failing(table: SqlCheckpoints, row: CheckpointRow) -> str:
        if failures:
            raise failures.pop()
        return await write(table, row)

    async def scenario() -> object:
        return await life(STEP)

    monkeypatch.setattr(SqlCheckpoints, "write", failing)
    OUTSIDE.body = pay_one
    assert simulate(scenario).value == "paid 1"
    assert OUTSIDE.calls == [1]


@dataclass
class Receipt:
    invoice: int


async def catching(function: Callable[[], object]) -> None:
    with suppress(Exception):
        await checkpoint("receipt", function)
    await checkpoint("pay", pay, 1)
    await hang_at_first()


@pytest.mark.search
async def test_a_lost_class_makes_the_run_stuck_until_it_is_back(engine: Engine) -> None:
    OUTSIDE.body = partial(catching, partial(Receipt, 1))
    await start_and_hang(engine)
    with pytest.MonkeyPatch.context() as patch:
        patch.delitem(globals(), "Receipt")
        with pytest.raises(RunStuck, match=r"the checkpoint 'receipt' of .* cannot be read"):
            await engine.finish(main)
    async with engine.process(main) as durable:

        async def has_succeeded() -> bool:
            return (await durable.status(engine.id)).state == "succeeded"

        await until(has_succeeded)
    assert OUTSIDE.calls == [1]


@pytest.mark.search
@simulated
async def test_a_result_that_cannot_be_stored_makes_the_run_stuck() -> None:
    async def swallowing() -> None:
        with suppress(asyncio.CancelledError):
            await catching(object)
        await checkpoint("pay", pay, 2)

    OUTSIDE.reset()
    OUTSIDE.body = swallowing
    with pytest.raises(RunStuck, match=r"'receipt' of .* has had its effect, but its outcome"):
        await life(STEP)
    assert OUTSIDE.calls == []


@pytest.mark.search
@pytest.mark.parametrize("has_checkpoints", [True, False])
def test_a_checkpoint_is_progress_so_many_crashes_make_no_run_stuck(has_checkpoints: bool) -> None:
    crashes = SUSPECT_CRASHES + MAX_ATTRIBUTED_CRASHES + 2

    async def body() -> None:
        for invoice in range(crashes + 1):
            await (checkpoint("pay", pay, invoice, 100) if has_checkpoints else pay(invoice, 100))

    async def scenario(sim: Simulation) -> str:
        for number in range(crashes + 1):
            async with (
                ActorSystem(f"p{number}") as system,
                Durable(system, POSTGRES, [main], lease=10) as durable,
            ):
                await durable.start(main(), id="r")
                await asyncio.sleep(150)
                if number == crashes:
                    return (await durable.status("r")).state
                sim.kill_replica(system)
        raise AssertionError

    OUTSIDE.body = body
    ended = simulate(scenario, jitter=0)
    assert ended.error is None
    assert ended.value == ("succeeded" if has_checkpoints else "stuck")


@pytest.mark.parametrize("moment", ["before the first", "during a call", "after the lease"])
async def test_a_replaced_owner_on_postgres_begins_no_call(
    postgres_server: PostgresNode, moment: str
) -> None:
    url = postgres_server.new_schema()
    has_left = asyncio.Event()

    async def lose_the_run() -> None:
        connection = await asyncpg.connect(with_search_path(url))
        await connection.execute("UPDATE effactor_runs SET epoch = epoch + 1, owner = 'other'")
        await connection.close()

    async def body() -> None:
        try:
            if moment == "before the first":
                await lose_the_run()
            elif moment == "during a call":
                await checkpoint("lose", lose_the_run)
            else:
                await checkpoint("first", nothing)
                patch.setattr(ServerLease, "is_valid", _never)
            await checkpoint("pay", pay, 1)
        finally:
            has_left.set()
            await asyncio.sleep(DAY)

    OUTSIDE.body = body
    with pytest.MonkeyPatch.context() as patch:
        async with process(main, path=url) as durable:
            await durable.start(main(), id="r")
            await until(has_left.is_set)
    assert OUTSIDE.calls == []


def _never(_lease: object) -> bool:
    return False


@pytest.mark.process
async def test_a_worker_of_temporal_begins_no_call_of_an_activity_that_has_ended(
    request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    url = request.getfixturevalue("temporal_server").new_url()
    engine = Engine(url, {"store": tmp_path / "shop.db"})
    has_left = asyncio.Event()

    async def body() -> None:
        try:
            # The worker would learn of it by a heartbeat of its own only in a while.
            await (await connected(url)).get_workflow_handle(engine.id).terminate()
            await checkpoint("pay", pay, 1)
        finally:
            has_left.set()

    OUTSIDE.body = body
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("temporalio.activity.heartbeat", _ignore)
        async with engine.process(main) as durable:
            await durable.start(main(), id=engine.id)
            await until(has_left.is_set)
    assert OUTSIDE.calls == []


def _ignore(*_details: object) -> None:
    pass


@on_engines("temporal")
async def test_temporal_without_a_store_is_stuck_until_a_worker_has_one(engine: Engine) -> None:
    OUTSIDE.body = pay_one
    async with process(main, path=engine.where, actors=[]) as durable:
        with pytest.raises(RunStuck, match=r"needs a database on Temporal; .*store="):
            await durable.run(main(), id=engine.id)
    assert not OUTSIDE.paid
    async with engine.process(main):
        await until(lambda: OUTSIDE.paid)


@pytest.mark.process
async def test_temporal_without_a_store_only_warns_of_a_run_of_format_6(
    request: pytest.FixtureRequest, caplog: pytest.LogCaptureFixture
) -> None:
    url = request.getfixturevalue("temporal_server").new_url()
    OUTSIDE.body = pay_one
    async with ActorSystem() as system, Durable(system, url, [main]) as durable:
        with starting_in_format_6():
            assert await durable.run(main(), id="without a store") == "paid 1"
    assert "store no checkpoints" in caplog.text


@pytest.mark.search
def test_the_sweep_crashes_before_and_after_each_checkpoint() -> None:
    version = as_main(free_ask(Payer, Task([1, 2, 3])))

    def each_is_paid_once() -> bool:
        return list(OUTSIDE.paid.values()) == [1, 2, 3] and len(OUTSIDE.calls) <= 4

    assert crash_sweep(version(), each_is_paid_once, setup=OUTSIDE.reset).ok
    verdict = crash_sweep(version(), lambda: OUTSIDE.calls.count(2) == 1, setup=OUTSIDE.reset)
    assert not verdict.ok


# ---------------------------------------------------------------- misuse


async def test_wrong_arguments_are_refused() -> None:
    wrong: Any = 5
    with pytest.raises(TypeError, match="checkpoint: name must be a string, got 5"):
        await checkpoint(wrong, nothing)
    with pytest.raises(TypeError, match="function must be a function, not the result of its call"):
        await checkpoint("pay", cast("Callable[[], None]", 5))
    with pytest.raises(TypeError, match="has returned a program"):
        await checkpoint("pay", lambda: pure(1))


@pytest.mark.search
@simulated
async def test_a_checkpoint_in_the_body_of_a_program_is_refused() -> None:
    @program
    def version() -> Do[None]:
        yield from pure(None)
        checkpoint("pay", nothing).send(None)

    with pytest.raises(
        (RuntimeError, RunStuck), match="the body of a durable workflow is not a step"
    ):
        await life(version())


async def test_a_checkpoint_in_another_thread_is_refused(tmp_path: Path) -> None:
    OUTSIDE.body = lambda: asyncio.to_thread(asyncio.run, checkpoint("pay", pay, 1))
    with pytest.raises(RunStuck, match="on the event loop of another thread"):
        await life(STEP, path=tmp_path / "shop.db")
