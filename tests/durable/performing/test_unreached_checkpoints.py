"""A repeated step makes no new call while a stored checkpoint of that name stays unreached."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

import pytest
from durable.every_engine import on_engines, on_every_engine
from lives import DAY, BusyError, Engine, as_main, life, process, simulated, ticking
from waiting import until

from effactor import Actor, free_ask, free_call, virtual
from effactor.agents import AgentActor, Task
from effactor.durable import Durable
from effactor.errors import RunStuck
from effactor.programs import checkpoint, step_attempt, step_key

type Body = Callable[[], Awaitable[object]]

STUCK = "begins a new checkpoint 'pay', but has not reached its stored checkpoints"


@dataclass
class Outside:
    """What survives a process.

    Attributes:
        body: What the step does.
        failing: The attempts that raise at their end.
        attempt: How often the step has begun. It stands for a random id.
        paid: The invoice of each key.
    """

    body: Body | None = None
    failing: tuple[int, ...] = (1,)
    attempt: int = 0
    paid: dict[str, object] = field(default_factory=dict[str, object])

    def reset(self, body: Body, failing: tuple[int, ...] = (1,)) -> None:
        vars(self).update(vars(Outside(body, failing)))

    @property
    def invoices(self) -> list[object]:
        return list(self.paid.values())


OUTSIDE = Outside()


async def pay(invoice: object, _reference: int = 0) -> None:
    OUTSIDE.paid[step_key()] = invoice


async def pay_with_random_reference(invoice: int = 1) -> None:
    await checkpoint("pay", pay, invoice, OUTSIDE.attempt)


async def attempt_body() -> None:
    assert OUTSIDE.body is not None
    OUTSIDE.attempt += 1
    await OUTSIDE.body()
    if OUTSIDE.attempt in OUTSIDE.failing:
        raise BusyError


class Clerk(Actor[str]):
    async def on_receive(self, message: str) -> None:
        await attempt_body()


class Retrying(AgentActor[str, None]):
    retries = 3

    async def execute(self, input: str) -> None:
        await attempt_body()


RETRIED = free_call(attempt_body).refine(BusyError).retry(3)
IN_HANDLER = free_ask(virtual(Clerk, "c"), "go", timeout=DAY).retry(3)
main = as_main(free_call(attempt_body))


async def stuck_at(durable: Durable, run: str, words: str) -> None:
    async def is_stuck() -> bool:
        status = await durable.status(run)
        return status.state == "stuck" and words in status.reason

    await until(is_stuck)


# ---------------------------------------------------------------- what lets a step pass its stop


@on_every_engine
async def test_only_a_resume_of_the_stop_itself_makes_the_new_call(engine: Engine) -> None:
    OUTSIDE.reset(lambda: checkpoint("pay", pay, 1))
    async with engine.process(main) as durable:
        await durable.start(main(), id=engine.id)
        await stuck_at(durable, engine.id, "BusyError")
        OUTSIDE.body = lambda: checkpoint("pay", pay, 2)
        await durable.resume(engine.id)
        await stuck_at(durable, engine.id, STUCK)
        await durable.signal(engine.id, "wake up")
        await until(lambda: OUTSIDE.attempt > 2)
        await stuck_at(durable, engine.id, STUCK)
        assert OUTSIDE.invoices == [1]
    async with engine.outsider(main) as client:
        await client.resume(engine.id)
    async with engine.process(main) as durable:
        await until(lambda: len(OUTSIDE.paid) == 2)
        await ticking(durable.result(engine.id))
    assert OUTSIDE.invoices == [1, 2]


@on_engines("simulated", "sqlite", "temporal")
async def test_a_resume_does_not_cover_the_next_stop(engine: Engine) -> None:
    OUTSIDE.reset(pay_with_random_reference, failing=(1, 3))
    version = as_main(RETRIED)
    async with engine.process(version) as durable:
        await durable.start(version(), id=engine.id)
        await stuck_at(durable, engine.id, STUCK)
        await durable.resume(engine.id)
        await until(lambda: OUTSIDE.attempt > 3)
        await stuck_at(durable, engine.id, STUCK)
    assert OUTSIDE.invoices == [1, 1]


@simulated
async def test_a_restart_passes_no_stop_but_a_rollback_continues() -> None:
    OUTSIDE.reset(pay_with_random_reference)
    with pytest.raises(RunStuck, match=STUCK):
        await life(RETRIED)
    version = as_main(RETRIED)
    async with process(version) as durable:
        await until(lambda: OUTSIDE.attempt > 2)
        await stuck_at(durable, "r", STUCK)
    OUTSIDE.body = lambda: checkpoint("pay", pay, 1, 1)
    await life(RETRIED)
    assert OUTSIDE.invoices == [1]


@simulated
async def test_a_resume_of_a_later_bug_does_not_pass_an_earlier_stop() -> None:
    OUTSIDE.reset(lambda: checkpoint("pay", pay, OUTSIDE.attempt % 2), failing=(1, 3))
    async with process(main) as durable:
        await durable.start(main(), id="r")
        await stuck_at(durable, "r", "BusyError")
        await durable.resume("r")
        await stuck_at(durable, "r", STUCK)
    async with process(main) as durable:
        await stuck_at(durable, "r", "BusyError")
        await durable.resume("r")
        await stuck_at(durable, "r", STUCK)
    assert OUTSIDE.invoices == [1]


@simulated
async def test_a_resumed_loop_in_another_order_pays_each_invoice_once() -> None:
    async def over_a_set() -> None:
        for invoice in [3] if OUTSIDE.attempt == 1 else [1, 2, 3]:
            await checkpoint("pay", pay, invoice)

    OUTSIDE.reset(over_a_set)
    version = as_main(RETRIED)
    async with process(version) as durable:
        await durable.start(version(), id="r")
        await stuck_at(durable, "r", STUCK)
        await durable.resume("r")
        await durable.result("r")
    assert OUTSIDE.invoices == [3, 1, 2]


# ---------------------------------------------------------------- steps that are stopped


async def in_gather() -> None:
    await asyncio.gather(pay_with_random_reference(1), pay_with_random_reference(2))


async def in_a_task_group() -> None:
    async with asyncio.TaskGroup() as group:
        group.create_task(pay_with_random_reference())


async def under_a_semaphore() -> None:
    semaphore = asyncio.Semaphore(1)

    async def limited(invoice: int) -> None:
        async with semaphore:
            await pay_with_random_reference(invoice)

    await asyncio.gather(limited(1), limited(2))


async def beside_a_heartbeat() -> None:
    heartbeat = asyncio.create_task(asyncio.sleep(DAY))
    try:
        await pay_with_random_reference()
    finally:
        heartbeat.cancel()


async def after_a_call_of_that_name() -> None:
    await checkpoint("pay", pay, 2)
    await pay_with_random_reference()


async def as_a_fallback() -> None:
    try:
        await checkpoint("pay", int, "declined")
    except ValueError:
        await pay_with_random_reference()


async def with_the_number_of_the_attempt() -> None:
    await checkpoint("pay", pay, step_attempt(), OUTSIDE.attempt)


async def with_equal_changed_calls() -> None:
    await asyncio.gather(pay_with_random_reference(), pay_with_random_reference())


async def in_a_loop_that_catches_everything() -> None:
    for _ in range(2):
        with suppress(BaseException):
            await pay_with_random_reference()
            return


@pytest.mark.parametrize("step", [RETRIED, IN_HANDLER], ids=["function", "handler"])
@pytest.mark.parametrize(
    ("body", "payments", "seconds"),
    [
        (in_gather, 2, 1),
        (in_a_task_group, 1, 3),
        (under_a_semaphore, 2, 3),
        (beside_a_heartbeat, 1, 21),
        (after_a_call_of_that_name, 2, 1),
        (as_a_fallback, 1, 1),
        (with_the_number_of_the_attempt, 1, 1),
        (with_equal_changed_calls, 2, 1),
        (in_a_loop_that_catches_everything, 1, 1),
    ],
)
@simulated
async def test_a_step_with_a_random_argument_is_stuck_before_it_pays_again(
    step: Any, body: Body, payments: int, seconds: float
) -> None:
    OUTSIDE.reset(body)
    with pytest.raises(RunStuck, match=STUCK):
        await life(step, seconds)
    assert len(OUTSIDE.paid) == payments


@simulated
async def test_a_retry_inside_of_a_step_is_stuck_too() -> None:
    OUTSIDE.reset(in_gather)
    with pytest.raises(RunStuck, match=STUCK):
        await life(free_ask(Retrying, Task("go")))
    assert len(OUTSIDE.paid) == 2


# ---------------------------------------------------------------- steps that continue


async def after(seconds: float, invoice: int) -> None:
    await asyncio.sleep(seconds)
    await checkpoint("pay", pay, invoice)


async def beside_a_slow_task() -> None:
    if OUTSIDE.attempt == 1:
        await after(0, 1)
    else:
        await asyncio.gather(after(0, 2), after(15, 1))


async def with_a_call_of_a_new_name() -> None:
    if OUTSIDE.attempt > 1:
        await checkpoint("audit", pay, 2)
    await checkpoint("pay", pay, 1)


async def pay_unless_first(invoice: int) -> None:
    await pay(invoice)
    if OUTSIDE.attempt == 1:
        await asyncio.sleep(DAY)


async def after_a_call_that_was_cancelled() -> None:
    with suppress(TimeoutError):
        async with asyncio.timeout(1):
            await checkpoint("pay", pay_unless_first, 1)
    await checkpoint("pay", pay, 2)


async def after_a_write_that_was_cancelled() -> None:
    async def pay_at_the_last_moment() -> None:
        await pay(1)
        if OUTSIDE.attempt == 1:
            limit.reschedule(asyncio.get_running_loop().time())

    with suppress(TimeoutError):
        async with asyncio.timeout(None) as limit:
            await checkpoint("pay", pay_at_the_last_moment)
    await checkpoint("pay", pay, 2)


async def with_a_report_of_the_failure() -> None:
    async def fail_in_first_attempt(invoice: int) -> None:
        await pay(invoice)
        if OUTSIDE.attempt == 1:
            raise BusyError

    try:
        await checkpoint("pay", fail_in_first_attempt, 1)
    except BusyError:
        await checkpoint("pay", str, "it has failed")
        raise
    await checkpoint("pay", pay, 2)


async def with_equal_calls_that_swap_their_numbers() -> None:
    async def first_task() -> None:
        await after(OUTSIDE.attempt, 1)
        await checkpoint("pay", str, "only this task comes here")

    await asyncio.gather(first_task(), *[after(0, 1) for _ in range(OUTSIDE.attempt - 1)])


async def with_an_exception_that_cancels_a_task() -> None:
    async def decline() -> None:
        await asyncio.sleep(2)
        raise LookupError

    try:
        async with asyncio.TaskGroup() as group:
            group.create_task(after(1, 1))
            group.create_task(checkpoint("check", decline))
    except* LookupError:
        await checkpoint("audit", str)
    if OUTSIDE.attempt > 1:
        await checkpoint("pay", pay, 2)


@pytest.mark.parametrize(
    ("body", "invoices"),
    [
        (beside_a_slow_task, [1, 2]),
        (with_a_call_of_a_new_name, [1, 2]),
        (after_a_call_that_was_cancelled, [1, 2]),
        (after_a_write_that_was_cancelled, [1, 2]),
        (with_a_report_of_the_failure, [1, 2]),
        (with_equal_calls_that_swap_their_numbers, [1, 1]),
        (with_an_exception_that_cancels_a_task, [1, 2]),
    ],
)
@simulated
async def test_a_step_that_repeats_no_call_under_a_new_key_continues(
    body: Body, invoices: list[int]
) -> None:
    OUTSIDE.reset(body)
    await life(RETRIED)
    assert OUTSIDE.invoices == invoices


@simulated
async def test_a_waiting_call_of_a_failed_attempt_does_not_stop_the_next_attempt() -> None:
    async def fail_soon() -> None:
        await asyncio.sleep(1)
        raise BusyError

    async def body() -> None:
        if OUTSIDE.attempt == 2:
            await asyncio.gather(after(0, 2), fail_soon())
        await after(0, 1)
        if OUTSIDE.attempt == 3:
            await after(100, 2)

    OUTSIDE.reset(body)
    await life(free_ask(Retrying, Task("go"), timeout=DAY))
    assert OUTSIDE.invoices == [1, 2]
