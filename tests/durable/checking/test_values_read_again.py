"""`check` names a run exactly if that run would come to a stored value that it cannot read."""

import asyncio
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from durable.every_engine import on_engines, on_every_engine
from lives import DAY, BusyError, Engine, simulated
from sqlalchemy import NullPool, create_engine
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import sessionmaker
from waiting import until

from effactor import (
    Actor,
    Do,
    Program,
    SendOptions,
    actormethod,
    fail,
    free_ask,
    free_call,
    free_run_child,
    free_wait_for_signal,
    gather,
    program,
    recurs,
    spaced,
    virtual,
)
from effactor.errors import RunStuck
from effactor.programs import Again, checkpoint, step_key
from effactor.sqlalchemy import transaction
from effactor_interpreters.durable.performing.performer import Performer
from effactor_interpreters.durable.sql.engine_steps import EngineSteps


@dataclass(frozen=True)
class Receipt:
    cents: int


@dataclass
class Worker:
    is_waiting: bool = False


WORKER = Worker()


class Till(Actor, persistent="till of check"):
    @actormethod
    def pay(self) -> Any:
        return Receipt(5)

    def save_state(self) -> None:
        pass

    def load_state(self, state: None) -> None:
        pass


async def charge() -> Receipt:
    return Receipt(5)


async def pay() -> int:
    return (await checkpoint("charge", charge)).cents


async def wait() -> None:
    WORKER.is_waiting = True
    await asyncio.sleep(DAY)


async def pay_and_wait() -> None:
    await pay()
    await wait()


async def pay_and_raise() -> None:
    await pay()
    raise BusyError


async def deploy(engine: Engine, main: Any, at: str = "", signal: object = None) -> dict[str, Any]:
    """Let a run come to `wait`, to the wait *at*, or be "stuck". Check it without `Receipt`."""
    WORKER.is_waiting = False
    async with engine.process(main, child, actors=[Till]) as durable:
        await durable.start(main(), id=engine.id)
        if at == "stuck":
            with pytest.raises(RunStuck):
                await durable.result(engine.id)
        elif at:
            await engine.waits(durable, at)
        else:
            await until(lambda: WORKER.is_waiting)
        if signal is not None:
            await durable.signal(engine.id, "go", signal)
    async with engine.outsider(main, child) as durable:
        assert not await durable.check()
    with pytest.MonkeyPatch.context() as patch:
        patch.delattr(sys.modules[__name__], "Receipt")
        async with engine.outsider(main, child) as durable:
            return await durable.check()


def assert_names_run(problems: dict[str, Any], engine: Engine, place: str) -> None:
    assert list(problems) == [engine.id]
    assert place in str(problems[engine.id])
    assert ":Receipt is loaded" in str(problems[engine.id])


def as_workflow(step: Callable[[], Program[Any, Any]]) -> Any:
    @program
    def main() -> Do[None, Any]:
        yield from step()
        yield from free_wait_for_signal("go")

    return main


def in_simulation() -> Engine:
    return Engine("shop.db", {}, id="r")


def lose_outcomes(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let each step have its effect, and then wait before its run learns of that."""
    perform = Performer.perform

    async def perform_and_wait(*args: Any, **kwargs: Any) -> None:
        await perform(*args, **kwargs)
        await wait()

    monkeypatch.setattr(Performer, "perform", perform_and_wait)


# ---------------------------------------------------------------- checkpoints


@on_every_engine
async def test_it_decodes_the_checkpoints_of_an_open_step(engine: Engine) -> None:
    problems = await deploy(engine, as_workflow(lambda: free_call(pay_and_wait)))
    assert_names_run(problems, engine, "its checkpoint 'charge'")


@simulated
async def test_it_decodes_the_checkpoints_of_the_first_attempt_during_a_later_pause() -> None:
    @program
    def main() -> Do[None, Any]:
        policy = (spaced(0) & recurs(2)).then(spaced(DAY))
        yield from free_call(pay_and_raise).refine(BusyError).retry(policy)

    engine = in_simulation()
    assert_names_run(await deploy(engine, main, at="timer 86400"), engine, "its checkpoint")


@on_engines("simulated", "temporal")
async def test_it_decodes_the_checkpoints_of_a_step_that_has_raised(engine: Engine) -> None:
    problems: Any = await deploy(engine, as_workflow(lambda: free_call(pay_and_raise)), at="stuck")
    assert_names_run(problems, engine, "its checkpoint 'charge'")
    assert not problems.raised


async def raise_later() -> None:
    await until(lambda: WORKER.is_waiting)
    raise BusyError


@simulated
async def test_it_decodes_the_checkpoints_beside_a_step_that_has_raised() -> None:
    main = as_workflow(lambda: gather([free_call(pay_and_wait), free_call(raise_later)]))
    engine = in_simulation()
    assert_names_run(await deploy(engine, main, at="stuck"), engine, "its checkpoint 'charge'")


async def pay_inside_and_wait() -> None:
    await checkpoint("pay", pay)
    await wait()


@pytest.mark.parametrize(
    ("step", "at"),
    [
        pytest.param(lambda: free_call(pay), "signal", id="ended step"),
        pytest.param(lambda: free_call(pay_inside_and_wait), "", id="inside a stored checkpoint"),
        pytest.param(
            lambda: free_call(pay).bind(fail).retry(spaced(DAY)), "timer", id="rejected result"
        ),
    ],
)
@simulated
async def test_it_ignores_the_checkpoints_that_no_attempt_will_read(step: Any, at: str) -> None:
    assert not await deploy(in_simulation(), as_workflow(step), at)


@program
def in_two_parts(*, is_first: bool = True) -> Do[Any]:
    yield from free_call(pay if is_first else wait)
    return Again(in_two_parts(is_first=False))


@on_engines("simulated", "temporal")
async def test_it_ignores_the_checkpoints_from_before_an_again(engine: Engine) -> None:
    assert not await deploy(engine, in_two_parts)


# ---------------------------------------------------------------- replies


async def ask_in_checkpoint() -> None:
    await checkpoint("ask", ask_with_key)


async def ask_with_key() -> None:
    await virtual(Till, "ada").ask(Till.pay(), options=SendOptions(id=step_key()))
    await wait()


@pytest.mark.parametrize(
    "step",
    [
        lambda: free_ask(virtual(Till, "ada"), Till.pay()),
        lambda: free_ask(virtual(Till, "ada"), Till.pay(), options=SendOptions(id="order-7")),
        lambda: free_call(ask_with_key),
        lambda: free_call(ask_in_checkpoint),
    ],
)
@simulated
async def test_it_decodes_the_reply_for_an_open_step(
    step: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    lose_outcomes(monkeypatch)
    engine = in_simulation()
    assert_names_run(await deploy(engine, as_workflow(step)), engine, "a stored reply of")


# ---------------------------------------------------------------- signals and children


@program
def child() -> Do[Receipt]:
    return (yield from free_call(charge))


@on_engines("simulated", "temporal")
async def test_it_decodes_the_signals_of_a_run_that_is_stuck_at_an_exception(
    engine: Engine,
) -> None:
    main = as_workflow(lambda: free_call(int, "no number"))
    problems = await deploy(engine, main, at="stuck", signal=Receipt(5))
    assert_names_run(problems, engine, "a signal that it has not received")


@pytest.mark.thorough
@simulated
async def test_it_decodes_the_result_of_a_child_that_has_ended_before_its_start_step(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    perform = EngineSteps.perform

    async def perform_and_wait(*args: Any, **kwargs: Any) -> None:
        await perform(*args, **kwargs)
        await asyncio.sleep(60)  # the child ends, and its parent stores the signal of that
        await wait()

    monkeypatch.setattr(EngineSteps, "perform", perform_and_wait)
    engine = in_simulation()
    problems = await deploy(engine, as_workflow(lambda: free_run_child(child())))
    assert_names_run(problems, engine, "a signal that it has not received")


# ---------------------------------------------------------------- transactions


def book(_session: object) -> Receipt:
    return Receipt(5)


async def book_on_loop(_session: object) -> Receipt:
    return Receipt(5)


@pytest.mark.process
@pytest.mark.parametrize("is_async", [False, True])
def test_it_decodes_the_result_of_a_transaction_that_has_committed(
    is_async: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    lose_outcomes(monkeypatch)
    file = tmp_path / "own.db"
    if is_async:
        database = create_async_engine(f"sqlite+aiosqlite:///{file}", poolclass=NullPool)
        step = transaction(async_sessionmaker(database))(book_on_loop)
    else:
        step = transaction(sessionmaker(create_engine(f"sqlite:///{file}", poolclass=NullPool)))(
            book
        )
    engine = Engine(tmp_path / "runs.db", {})
    assert_names_run(asyncio.run(deploy(engine, as_workflow(step))), engine, "it has committed")


@pytest.mark.process
def test_it_says_that_it_cannot_reach_the_database_of_a_transaction(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    lose_outcomes(monkeypatch)
    sessions = sessionmaker(create_engine(f"sqlite:///{tmp_path}/own.db", poolclass=NullPool))
    main = as_workflow(transaction(sessions)(book))
    engine = Engine(tmp_path / "runs.db", {})

    async def check_elsewhere() -> object:
        await deploy(engine, main)
        sessions.configure(bind=create_engine(f"sqlite:///{tmp_path}/missing/own.db"))
        async with engine.outsider(main) as durable:
            return await durable.check()

    assert not asyncio.run(check_elsewhere())
    assert "not checked: the committed results of book" in caplog.text
