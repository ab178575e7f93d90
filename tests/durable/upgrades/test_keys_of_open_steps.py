"""A step that is open during an upgrade keeps its keys, or is stuck and named by `check`."""

import asyncio
import sys
from collections.abc import Callable, Iterator
from contextlib import nullcontext
from dataclasses import dataclass, field, make_dataclass
from functools import partial
from typing import Any

import pytest
from durable.every_engine import on_engines
from format_6 import starting_in_format_6
from lives import DAY, BusyError, Engine, simulated, ticking
from waiting import until

from effactor import Actor, ActorRef, Do, Program, free_ask, free_call, program, spaced, virtual
from effactor._internal.quoting import showing_text
from effactor.errors import RunStuck
from effactor.programs import checkpoint, step_key


@dataclass
class Bank:
    """What survives a process.

    Attributes:
        refunds: The key and the argument of each call.
        interruption: How the step ends before the upgrade, or "" after it.
    """

    refunds: list[tuple[str, object]] = field(default_factory=list[tuple[str, object]])
    interruption: str = ""
    is_interrupted: bool = False


BANK = Bank()


@dataclass(frozen=True)
class Reserve:
    sku: str


@dataclass(frozen=True)
class Alert:
    text: str


class Clerk(Actor[Alert]):
    async def on_receive(self, message: Alert) -> None:
        await apologize(message.text)


async def interrupt_at(place: str) -> None:
    if BANK.interruption == place:
        BANK.is_interrupted = True
        await asyncio.sleep(DAY)


async def refund(reason: object) -> None:
    BANK.refunds.append((step_key(), reason))
    await interrupt_at("in the checkpoint")


async def apologize(reason: object) -> None:
    await checkpoint("refund", refund, reason)
    await interrupt_at("after the checkpoint")
    if BANK.interruption == "by an error":
        BANK.is_interrupted = True
        raise BusyError


async def interrupt(engine: Engine, main: Any, how: str) -> None:
    """Start a run, and shut down after its first refund."""
    vars(BANK).update(vars(Bank(interruption=how)))
    async with engine.process(main, actors=[Clerk]) as durable:
        await durable.start(main(), id=engine.id)
        await until(lambda: BANK.is_interrupted)
        if how == "by an error":
            await engine.waits(durable, "timer")
    BANK.interruption = ""


async def finish(engine: Engine, main: Any) -> None:
    async with engine.process(main, actors=[Clerk]) as durable:
        await ticking(durable.result(engine.id))


async def check(engine: Engine, main: Any) -> dict[str, RunStuck]:
    async with engine.outsider(main) as durable:
        return await durable.check()


def keys() -> set[str]:
    return {key for key, _ in BANK.refunds}


@pytest.fixture(params=[starting_in_format_6, nullcontext])
def _in_each_format(request: pytest.FixtureRequest) -> Iterator[None]:
    with request.param():
        yield


# ---------------------------------------------------------------- the text of an error


def with_text(step: Callable[[str], Program[Any, Any]], *, has_values: bool) -> Any:
    @program
    def order() -> Do[None, Any]:
        error = (yield from free_ask(ActorRef.at("/nobody"), Reserve("lamp")).attempt()).failure()
        with showing_text() if has_values else nullcontext():
            text = str(error)
        yield from step(text)

    return order


def as_argument(text: str) -> Program[None]:
    return free_call(apologize, text)


STEPS: dict[str, Callable[[str], Program[Any, Any]]] = {
    "argument": as_argument,
    "keyword": lambda text: free_call(apologize, reason=f"no stock: {text}"),
    "containers": lambda text: free_call(apologize, {"reasons": [text, (text, 1)]}),
    "dataclass": lambda text: free_call(apologize, Alert(text)),
    "partial": lambda text: free_call(partial(apologize, text)),
    "message": lambda text: free_ask(virtual(Clerk, "ada"), Alert(text)),
}


@pytest.mark.usefixtures("_in_each_format")
@pytest.mark.parametrize("step", STEPS)
@simulated
async def test_a_repeated_call_gets_its_former_text_and_key(step: str) -> None:
    engine = Engine("shop.db", {}, id="r")
    await interrupt(engine, with_text(STEPS[step], has_values=True), "in the checkpoint")
    await finish(engine, with_text(STEPS[step], has_values=False))
    first, second = BANK.refunds
    assert "lamp" in str(first)
    assert second == first


@pytest.mark.usefixtures("_in_each_format")
@on_engines("simulated", "temporal")
async def test_a_stored_checkpoint_with_a_former_text_is_not_called_again(engine: Engine) -> None:
    await interrupt(engine, with_text(as_argument, has_values=True), "after the checkpoint")
    upgraded = with_text(as_argument, has_values=False)
    assert not await check(engine, upgraded)
    await finish(engine, upgraded)
    assert len(BANK.refunds) == 1


def with_retry(text: object) -> Program[None]:
    return free_call(apologize, text).refine(BusyError).retry(spaced(DAY))


@pytest.mark.usefixtures("_in_each_format")
@simulated
async def test_the_next_attempt_of_a_retry_gets_the_former_text() -> None:
    engine = Engine("shop.db", {}, id="r")
    await interrupt(engine, with_text(with_retry, has_values=True), "by an error")
    await asyncio.sleep(DAY)
    await finish(engine, with_text(with_retry, has_values=False))
    assert len(BANK.refunds) == 1


async def explain(error: Exception) -> None:
    with showing_text() if BANK.interruption else nullcontext():
        text = str(error)
    await apologize(text)


@program
def with_error() -> Do[None, Any]:
    error = (yield from free_ask(ActorRef.at("/nobody"), Reserve("lamp")).attempt()).failure()
    yield from free_call(explain, error)


@pytest.mark.usefixtures("_in_each_format")
@simulated
async def test_a_step_that_writes_the_text_itself_is_stuck_until_it_is_resumed() -> None:
    engine = Engine("shop.db", {}, id="r")
    await interrupt(engine, with_error, "after the checkpoint")
    async with engine.process(with_error) as durable:
        with pytest.raises(RunStuck, match=r"with (a new key|new keys)"):
            await durable.result("r")
        assert len(BANK.refunds) == 1
        await durable.resume("r")
        await durable.result("r")
    assert len(keys()) == 2


# ---------------------------------------------------------------- a changed default

Order: Any = None


def set_default(currency: str, *more: Any) -> None:
    fields = [("currency", str, currency), *more]
    sys.modules[__name__].Order = make_dataclass("Order", fields, frozen=True, module=__name__)


@program
def with_order() -> Do[None]:
    yield from free_call(apologize, Order("EUR"))


@program
def with_order_in_retry() -> Do[None]:
    yield from with_retry(Order("EUR"))


@pytest.mark.usefixtures("_in_each_format")
@on_engines("simulated", "temporal")
async def test_a_changed_default_stops_a_step_with_checkpoints(engine: Engine) -> None:
    set_default("EUR")
    await interrupt(engine, with_order, "after the checkpoint")
    set_default("USD")
    assert "a default has changed" in str((await check(engine, with_order))[engine.id])
    with pytest.raises(RunStuck, match="a default has changed"):
        await finish(engine, with_order)
    set_default("EUR")
    assert not await check(engine, with_order)
    async with engine.process(with_order) as durable:
        await until(lambda: has_succeeded(durable, engine.id))
    assert len(BANK.refunds) == 1


async def has_succeeded(durable: Any, run: str) -> bool:
    return (await durable.status(run)).state == "succeeded"


@pytest.mark.usefixtures("_in_each_format")
@on_engines("simulated", "temporal")
async def test_a_changed_default_stops_the_call_in_flight_until_a_resume(engine: Engine) -> None:
    set_default("USD")
    await interrupt(engine, with_order, "in the checkpoint")
    set_default("EUR")
    async with engine.process(with_order) as durable:
        with pytest.raises(RunStuck, match="a default has changed"):
            await ticking(durable.result(engine.id))
        assert len(BANK.refunds) == 1
        assert list(await durable.check()) == [engine.id]
        await durable.resume(engine.id)
        await until(lambda: has_succeeded(durable, engine.id))
    assert len(keys()) == 2


@simulated
async def test_a_changed_default_stops_the_next_attempt_of_a_retry() -> None:
    engine = Engine("shop.db", {}, id="r")
    set_default("EUR")
    await interrupt(engine, with_order_in_retry, "by an error")
    set_default("USD")
    assert list(await check(engine, with_order_in_retry)) == ["r"]
    await asyncio.sleep(DAY)
    with pytest.raises(RunStuck, match="a default has changed"):
        await finish(engine, with_order_in_retry)
    assert len(BANK.refunds) == 1


@program
def without_checkpoint() -> Do[None]:
    yield from free_call(refund, Order("EUR"))


@simulated
async def test_a_changed_default_does_not_stop_a_step_without_checkpoints() -> None:
    engine = Engine("shop.db", {}, id="r")
    set_default("EUR")
    await interrupt(engine, without_checkpoint, "in the checkpoint")
    set_default("USD")
    assert not await check(engine, without_checkpoint)
    await finish(engine, without_checkpoint)
    assert len(keys()) == 1


@simulated
async def test_an_added_field_with_a_default_keeps_the_keys() -> None:
    engine = Engine("shop.db", {}, id="r")
    set_default("EUR")
    await interrupt(engine, with_order, "in the checkpoint")
    set_default("EUR", ("note", str, ""))
    await finish(engine, with_order)
    assert len(BANK.refunds) == 2
    assert len(keys()) == 1


# ---------------------------------------------------------------- what `check` cannot know


@pytest.mark.parametrize("is_of_format_6", [True, False])
@simulated
async def test_check_logs_an_open_step_of_format_6_that_has_checkpoints(
    is_of_format_6: bool, caplog: pytest.LogCaptureFixture
) -> None:
    engine = Engine("shop.db", {}, id="r")
    with starting_in_format_6() if is_of_format_6 else nullcontext():
        await interrupt(engine, with_error, "after the checkpoint")
    assert not await check(engine, with_error)
    assert ("not checked: the run 'r'" in caplog.text) == is_of_format_6
