"""In format 6, a step that recognizes none of its checkpoints is stuck, or warns."""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Any

import pytest
from durable.every_engine import on_every_engine
from format_6 import starting_in_format_6
from lives import DAY, BusyError, Engine, as_main, life, process, simulated
from waiting import until

from effactor import (
    Actor,
    ActorSystem,
    Effect,
    Middleware,
    free_ask,
    free_call,
    perform,
    virtual,
)
from effactor.actors import MiddlewareContext, Next
from effactor.agents import AgentActor, Task
from effactor.durable import Durable
from effactor.errors import RunStuck
from effactor.programs import checkpoint, step_attempt, step_key
from effactor.testing import crash_sweep

type Body = Callable[[], Coroutine[Any, Any, object]]

STUCK = "recognized none of its stored checkpoints named 'pay'"
WARNING = "begins the new checkpoint"


@dataclass
class Outside:
    """What survives a process.

    Attributes:
        body: What the step does.
        attempt: How often the step has begun. It stands for a random id.
        paid: The invoice of each key.
        hangs: Whether the first attempt has come to its end, where it waits for a day.
    """

    body: Callable[[], Awaitable[object]] | None = None
    attempt: int = 0
    paid: dict[str, object] = field(default_factory=dict[str, object])
    hangs: bool = False

    def reset(self, body: Body) -> None:
        vars(self).update(vars(Outside(body)))


OUTSIDE = Outside()


@pytest.fixture(autouse=True)
def _in_format_6() -> Iterator[None]:
    with starting_in_format_6():
        yield


async def pay(invoice: object, _message_id: int = 0) -> None:
    OUTSIDE.paid[step_key()] = invoice


async def pay_with_random_id() -> None:
    await checkpoint("pay", pay, 1, OUTSIDE.attempt)


async def attempt_body() -> None:
    assert OUTSIDE.body is not None
    OUTSIDE.attempt += 1
    await OUTSIDE.body()


async def hang_in_first_attempt(_effect: object = None) -> None:
    await attempt_body()
    if OUTSIDE.attempt == 1:
        OUTSIDE.hangs = True
        await asyncio.sleep(DAY)


async def fail_in_first_attempt() -> None:
    await attempt_body()
    if OUTSIDE.attempt == 1:
        raise BusyError


STEP = free_call(hang_in_first_attempt)
main = as_main(STEP)


async def in_two_lives(body: Body, step: Any = STEP, **options: Any) -> None:
    OUTSIDE.reset(body)
    await life(step, seconds=100, **options)
    assert OUTSIDE.hangs
    await life(step, **options)


@on_every_engine
async def test_a_step_with_other_arguments_is_stuck_until_they_are_restored(engine: Engine) -> None:
    async def has_succeeded() -> bool:
        return (await durable.status(engine.id)).state == "succeeded"

    OUTSIDE.reset(pay_with_random_id)
    async with engine.process(main) as durable:
        await durable.start(main(), id=engine.id)
        await until(lambda: OUTSIDE.hangs)
    with pytest.raises(RunStuck, match=STUCK):
        await engine.finish(main)
    OUTSIDE.body = lambda: checkpoint("pay", pay, 1, 1)
    async with engine.process(main) as durable:
        await until(has_succeeded)
    assert list(OUTSIDE.paid.values()) == [1]


async def in_a_chain_of_tasks() -> None:
    async def middle() -> None:
        await asyncio.gather(pay_with_random_id())

    await asyncio.create_task(middle())


async def after_a_recognized_call() -> None:
    await checkpoint("load", int)
    await pay_with_random_id()


async def inside_an_unfinished_checkpoint() -> None:
    async def unfinished() -> None:
        await pay_with_random_id()
        OUTSIDE.hangs = True
        await asyncio.sleep(DAY)

    await asyncio.gather(checkpoint("loop", unfinished), asyncio.sleep(DAY))


async def in_a_loop_that_catches_everything() -> None:
    for _ in range(2):
        with suppress(BaseException):
            await pay_with_random_id()
            return


@pytest.mark.parametrize(
    "body",
    [
        in_a_chain_of_tasks,
        after_a_recognized_call,
        inside_an_unfinished_checkpoint,
        in_a_loop_that_catches_everything,
    ],
)
@simulated
async def test_it_is_stuck_wherever_the_step_waits_only_for_that_call(body: Body) -> None:
    with pytest.raises(RunStuck, match=STUCK):
        await in_two_lives(body)
    assert len(OUTSIDE.paid) == 1


class Hanging(Actor[str]):
    async def on_receive(self, message: str) -> None:
        await hang_in_first_attempt()


class Retrying(AgentActor[str, None]):
    retries = 3

    async def execute(self, input: str) -> None:
        await fail_in_first_attempt()


class Failing(Retrying):
    retries = None


class Boss(AgentActor[str, None]):
    retries = 3

    async def execute(self, input: str) -> None:
        await self.context.ask(Failing, Task(input))


@dataclass(frozen=True)
class Settle(Effect[None]):
    pass


@pytest.mark.parametrize(
    "step",
    [free_ask(virtual(Hanging, "h"), "go", timeout=DAY), perform(Settle())],
    ids=["handler", "effect"],
)
@simulated
async def test_each_kind_of_step_is_stuck(step: Any) -> None:
    with pytest.raises(RunStuck, match=STUCK):
        await in_two_lives(in_a_chain_of_tasks, step, handlers={Settle: hang_in_first_attempt})
    assert len(OUTSIDE.paid) == 1


@pytest.mark.parametrize(
    "step",
    [
        free_call(fail_in_first_attempt).refine(BusyError).retry(3),
        free_ask(Retrying, Task("go")),
        free_ask(Boss, Task("go")),
    ],
    ids=["retry", "retries", "retries of the sender"],
)
@simulated
async def test_a_retry_is_stuck_like_a_repetition_after_a_crash(step: Any) -> None:
    OUTSIDE.reset(pay_with_random_id)
    with pytest.raises(RunStuck, match=STUCK):
        await life(step)
    assert len(OUTSIDE.paid) == 1


async def pay_in_order(invoices: list[int]) -> None:
    """Book and pay the invoices. The first attempt gets only as far as the first invoice."""
    for invoice in invoices[: 1 if OUTSIDE.attempt == 1 else None]:
        await checkpoint("book", int, invoice)
        await checkpoint("pay", pay, invoice)


@simulated
async def test_a_step_whose_order_varies_in_each_attempt_continues_once_it_is_sorted() -> None:
    with pytest.raises(RunStuck, match="sort them, and the run continues"):
        await in_two_lives(lambda: pay_in_order([4 - OUTSIDE.attempt]))
    OUTSIDE.body = lambda: pay_in_order([1, 2, 3])
    await life(STEP)
    assert list(OUTSIDE.paid.values()) == [3, 1, 2]


# ---------------------------------------------------------------- what cannot be known


@pytest.mark.parametrize("doubt", ["concurrent", "another name", "a later call"])
@simulated
async def test_a_call_that_may_be_a_repetition_is_logged_once_before_it_begins(
    doubt: str, caplog: pytest.LogCaptureFixture
) -> None:
    warnings_at_calls: list[int] = []

    def count_warnings(_message_id: int) -> None:
        warnings_at_calls.append(caplog.text.count(WARNING))

    async def two_calls() -> None:
        name = f"pay {OUTSIDE.attempt}" if doubt == "another name" else "pay"
        for _ in range(2):
            await checkpoint(name, count_warnings, OUTSIDE.attempt)

    async def body() -> None:
        if doubt == "a later call":
            await checkpoint("pay", pay, 1)
        if doubt == "concurrent":
            await asyncio.gather(two_calls(), asyncio.sleep(1))
        else:
            await two_calls()

    caplog.clear()
    await in_two_lives(body)
    assert warnings_at_calls == [0, 0, 1, 1]


@simulated
async def test_a_step_that_reaches_its_stored_calls_first_logs_nothing(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async def body() -> None:
        await checkpoint("pay", pay, 1)
        # The tasks may begin in any order, so each takes the next invoice when it begins.
        invoices = [2] if OUTSIDE.attempt == 1 else [2, 3]

        async def pay_next() -> None:
            await checkpoint("pay", pay, invoices.pop(0))

        await asyncio.gather(*(pay_next() for _ in invoices))

    await in_two_lives(body)
    assert "is repeated" not in caplog.text


# ---------------------------------------------------------------- steps that are never stopped


async def over_a_set() -> None:
    await pay_in_order([1, 2] if OUTSIDE.attempt == 1 else [2, 1])


async def over_the_unpaid_invoices() -> None:
    await pay_in_order([each for each in (1, 2) if each not in OUTSIDE.paid.values()])


@on_every_engine
async def test_a_loop_may_have_another_order_in_the_next_process(engine: Engine) -> None:
    OUTSIDE.reset(over_a_set)
    async with engine.process(main) as durable:
        await durable.start(main(), id=engine.id)
        await until(lambda: OUTSIDE.hangs)
    await engine.finish(main)
    assert list(OUTSIDE.paid.values()) == [1, 2]


@simulated
async def test_concurrent_loops_may_each_have_another_order() -> None:
    async def loop(first: int) -> None:
        # The loops come to their calls in another order in each attempt.
        await asyncio.sleep((first // 10 + OUTSIDE.attempt) % 2)
        await pay_in_order([first, first + 1] if OUTSIDE.attempt == 1 else [first + 1, first])
        if OUTSIDE.attempt == 1:
            OUTSIDE.hangs = True
            await asyncio.sleep(DAY)

    await in_two_lives(lambda: gather_all(checkpoint("loop", loop, each) for each in (10, 20)))
    assert sorted(OUTSIDE.paid.values(), key=str) == [10, 11, 20, 21]


@pytest.mark.thorough
@simulated
async def test_a_step_that_times_out_while_it_is_aborted_is_not_repeated() -> None:
    async def clean_up_slowly() -> None:
        try:
            await over_a_set()
        except asyncio.CancelledError:
            await asyncio.sleep(DAY)
            raise

    await in_two_lives(clean_up_slowly, STEP.timeout(1000).exit().map(repr))
    assert OUTSIDE.attempt == 2


async def gather_all(calls: Iterable[Awaitable[object]]) -> None:
    await asyncio.gather(*calls)


@pytest.mark.parametrize("body", [over_a_set, over_the_unpaid_invoices])
@pytest.mark.parametrize(
    "step",
    [
        STEP,
        free_ask(virtual(Hanging, "h"), "go", timeout=DAY),
        free_call(fail_in_first_attempt).refine(BusyError).retry(1),
        free_ask(Retrying, Task("go")),
        free_ask(Boss, Task("go")),
    ],
    ids=["function", "handler", "retry", "retries", "retries of the sender"],
)
@simulated
async def test_each_kind_of_step_may_begin_with_another_call_after_a_warning(
    step: Any, body: Body, caplog: pytest.LogCaptureFixture
) -> None:
    OUTSIDE.reset(body)
    caplog.clear()
    await life(step, seconds=100)
    await life(step)
    assert list(OUTSIDE.paid.values()) == [1, 2]
    assert WARNING in caplog.text
    assert "ERROR" not in caplog.text


async def beside_a_background_task() -> None:
    async def after(seconds: int, invoice: int) -> None:
        await asyncio.sleep(seconds)
        await checkpoint("pay", pay, invoice)

    if OUTSIDE.attempt == 1:
        await asyncio.wait([asyncio.create_task(after(0, 1))])  # crashes before the other call
    else:
        background = asyncio.create_task(after(1, 1))
        await after(0, 2)
        await background


async def in_tasks_that_are_awaited_in_another_order() -> None:
    async def after_a_checkpoint(invoice: int) -> None:
        await checkpoint(f"wait {invoice}", asyncio.sleep, 1)
        await checkpoint("pay", pay, invoice)

    if OUTSIDE.attempt == 1:
        await asyncio.create_task(checkpoint("pay", pay, 1))  # crashes before the other call
    else:
        other = asyncio.create_task(after_a_checkpoint(1))
        await asyncio.create_task(checkpoint("pay", pay, 2))
        await other


async def beside_a_timer() -> None:
    """A timer of the event loop starts one call, so no task exists for it before."""
    started: asyncio.Queue[asyncio.Task[None]] = asyncio.Queue()

    def start_call() -> None:
        started.put_nowait(asyncio.create_task(checkpoint("pay", pay, 1)))

    asyncio.get_running_loop().call_later(1, start_call)
    if OUTSIDE.attempt == 1:
        await asyncio.sleep(2)  # crashes before the other call
    else:
        await checkpoint("pay", pay, 2)
    await (await started.get())


async def with_a_new_first_call() -> None:
    if OUTSIDE.attempt > 1:
        await checkpoint("audit", pay, 2)
    await checkpoint("pay", pay, 1)


async def with_an_outage_in_the_repetition() -> None:
    try:
        if OUTSIDE.attempt > 1:
            raise BusyError
        await checkpoint("pay", pay, 1)
    except BusyError:
        await checkpoint("pay", pay, 2)


async def after_a_call_that_was_cancelled() -> None:
    with suppress(TimeoutError):
        async with asyncio.timeout(1):
            await checkpoint("wait", lambda: asyncio.sleep(DAY if OUTSIDE.attempt == 1 else 0))
    await checkpoint("pay", pay, OUTSIDE.attempt)


@pytest.mark.parametrize(
    "body",
    [
        beside_a_background_task,
        in_tasks_that_are_awaited_in_another_order,
        beside_a_timer,
        with_a_new_first_call,
        with_an_outage_in_the_repetition,
        after_a_call_that_was_cancelled,
    ],
)
@simulated
async def test_a_step_whose_first_call_may_rightly_differ_continues(body: Body) -> None:
    await in_two_lives(body)
    assert list(OUTSIDE.paid.values()) == [1, 2]
    assert OUTSIDE.attempt == 2  # it was not even repeated


@simulated
async def test_a_step_may_swap_the_numbers_of_equal_calls_with_another_task() -> None:
    async def pay_slowly(invoice: int) -> None:
        await pay(invoice)
        if OUTSIDE.attempt == 1 and len(OUTSIDE.paid) == 1:
            await asyncio.sleep(DAY)

    async def body() -> None:
        # In the first attempt, the other task gets the first key, and its call stays in flight.
        call = partial(checkpoint, "pay", pay_slowly, 1)
        if OUTSIDE.attempt == 1:
            other = asyncio.create_task(call())
            await asyncio.sleep(1)
            await call()
            other.cancel()
        else:
            await call()
            await asyncio.create_task(call())

    await in_two_lives(body)
    assert list(OUTSIDE.paid.values()) == [1, 1]


@pytest.mark.parametrize("is_nested", [False, True])
@simulated
async def test_a_step_may_make_a_new_call_for_each_number_of_its_attempts(is_nested: bool) -> None:
    async def body() -> None:
        number = step_attempt()

        async def pay_and_fail_once() -> None:
            await checkpoint("pay", pay, number)
            if number == 1:
                raise BusyError

        await (checkpoint("outer", pay_and_fail_once) if is_nested else pay_and_fail_once())

    OUTSIDE.reset(body)
    await life(free_call(attempt_body).refine(BusyError).retry(1))
    assert list(OUTSIDE.paid.values()) == [1, 2]
    assert OUTSIDE.attempt == 2


class Payer(Actor[int]):
    async def on_receive(self, message: int) -> None:
        await checkpoint("pay", pay, message)
        if message == 1:
            raise BusyError


class OtherMessage(Middleware):
    async def on_receive(self, ctx: MiddlewareContext, message: object, next_fn: Next) -> object:
        OUTSIDE.attempt += 1
        with suppress(BusyError):
            return await next_fn(ctx, message)
        return await next_fn(ctx, 2)


class OwnCall(Middleware):
    async def on_receive(self, ctx: MiddlewareContext, message: object, next_fn: Next) -> object:
        OUTSIDE.attempt += 1
        with suppress(BusyError):
            return await next_fn(ctx, message)
        return await checkpoint("pay", pay, 2)


@pytest.mark.parametrize("middleware", [OtherMessage, OwnCall])
@simulated
async def test_middleware_may_fall_back_to_another_call(middleware: type[Middleware]) -> None:
    OUTSIDE.reset(pay_with_random_id)
    async with ActorSystem() as system:
        payer = await system.spawn(Payer, "payer", middlewares=[middleware()])
        version = as_main(free_ask(payer, 1))
        async with Durable(system, "shop.db", [version]) as durable:
            await durable.run(version(), id="r")
    assert list(OUTSIDE.paid.values()) == [1, 2]
    assert OUTSIDE.attempt == 1


@simulated
async def test_a_first_call_that_has_failed_may_get_other_arguments() -> None:
    OUTSIDE.reset(lambda: checkpoint("pay", int, "one"))
    version = as_main(free_call(attempt_body))
    async with process(version) as durable:
        with pytest.raises(RunStuck, match="ValueError"):
            await durable.run(version(), id="r")
        OUTSIDE.body = lambda: checkpoint("pay", int, "1")
        await durable.resume("r")
        await durable.result("r")


# ---------------------------------------------------------------- the crash sweep


def report_of_sweep(body: Body, check: Callable[[], bool]) -> str:
    step = as_main(free_call(attempt_body))
    verdict = crash_sweep(step(), check, setup=lambda: OUTSIDE.reset(body), cancel=False)
    assert not verdict.ok
    return str(verdict)


@pytest.mark.search
@pytest.mark.parametrize("finding", ["a second payment", "a stuck run"])
def test_the_report_of_a_sweep_says_that_the_keys_differed(finding: str) -> None:
    def check() -> bool:
        return finding == "a stuck run" or len(OUTSIDE.paid) == 1

    report = report_of_sweep(after_a_recognized_call, check)
    assert "the keys of the checkpoints ['pay'] differed when the step" in report
    assert (STUCK in report) == (finding == "a stuck run")


@pytest.mark.search
def test_the_report_of_a_sweep_blames_no_keys_that_stayed_the_same() -> None:
    async def body() -> None:
        await checkpoint("outer", checkpoint, "skipped with it", int)
        await checkpoint("pay", pay, 1)
        await checkpoint("pay", lambda: pay(OUTSIDE.attempt))

    assert "differed" not in report_of_sweep(body, lambda: 2 not in OUTSIDE.paid.values())
