"""Blocking clients in durable runs, on each engine: `free_thread`, `retry(on=)`, and mistakes."""

import smtplib
import threading
from collections.abc import Callable, Coroutine
from datetime import UTC, datetime
from functools import wraps
from typing import Any
from uuid import uuid4

import pytest
from durable.every_engine import on_engines, on_every_engine
from lives import Engine, as_main, life, process, simulated, ticking
from waiting import eventually, until

from effactor import Do, Program, free_call, free_thread, free_wait_for_signal, program
from effactor.coordination import Limit
from effactor.durable import Durable
from effactor.errors import RunStuck
from effactor.programs import step_attempt, step_key
from effactor.testing import crash_sweep


class Provider:
    def __init__(self) -> None:
        self.outages = 0
        self.keys: list[str] = []
        self.attempts: list[int] = []
        self.in_thread: list[bool] = []
        self.tidied = 0


provider = Provider()


def charge(cents: int) -> int:
    provider.keys.append(step_key())
    provider.attempts.append(step_attempt())
    provider.in_thread.append(threading.current_thread().name.startswith("effactor-free_thread"))
    if provider.outages:
        provider.outages -= 1
        raise ConnectionError("down")
    return cents


def tidy() -> None:
    provider.tidied += 1


def with_provider(test: Callable[[Engine], Coroutine[Any, Any, None]]) -> Any:
    @wraps(test)
    async def fresh(engine: Engine) -> None:
        Provider.__init__(provider)
        await test(engine)

    return on_every_engine(fresh)


async def stuck_after(durable: Durable, run: str, attempts: int) -> None:
    async def state() -> str:
        return (await durable.status(run)).state

    await until(lambda: len(provider.keys) == attempts)
    await eventually(state, "stuck")


@with_provider
async def test_a_retried_thread_keeps_its_key_and_waits_for_a_resume_after_the_last_attempt(
    engine: Engine,
) -> None:
    provider.outages = 3
    main = as_main(free_thread(charge, 5).retry(1, on=ConnectionError))
    async with engine.process(main) as durable:
        with pytest.raises(RunStuck, match="its step `charge` has raised ConnectionError: down"):
            await durable.run(main(), id=engine.id)
        await durable.resume(engine.id)
        await stuck_after(durable, engine.id, 3)
        await durable.resume(engine.id)
        assert await ticking(durable.result(engine.id)) == 5
    assert len(set(provider.keys)) == 1
    assert provider.attempts == [1, 2, 3, 4]
    assert all(provider.in_thread)


@with_provider
async def test_a_resume_repeats_a_whole_attempt_whose_permit_is_returned(engine: Engine) -> None:
    provider.outages = 3
    main = as_main(Limit("one", 1).with_permit(free_thread(charge, 5)).retry(1, on=ConnectionError))
    async with engine.process(main) as durable:
        with pytest.raises(RunStuck, match="its retry has ended with ConnectionError: down"):
            await durable.run(main(), id=engine.id)
        await durable.resume(engine.id)
        await stuck_after(durable, engine.id, 3)
        await durable.resume(engine.id)
        assert await ticking(durable.result(engine.id)) == 5
    assert len(set(provider.keys)) == 1


@with_provider
async def test_the_last_defect_starts_no_outer_finalizer_until_the_run_is_failed(
    engine: Engine,
) -> None:
    provider.outages = 2
    main = as_main(free_thread(charge, 5).retry(1, on=ConnectionError).ensure(free_call(tidy)))
    async with engine.process(main) as durable:
        with pytest.raises(RunStuck):
            await durable.run(main(), id=engine.id)
        assert provider.tidied == 0
        await durable.fail(engine.id)
        with pytest.raises(ConnectionError):
            await ticking(durable.result(engine.id))
    assert provider.tidied == 1


@with_provider
async def test_a_deployment_may_replace_free_call_by_free_thread(engine: Engine) -> None:
    def waiting(call: Callable[..., Program[Any]]) -> Any:
        return as_main(call(charge, 1).then(free_wait_for_signal("go")).then(call(charge, 2)))

    await engine.suspend(waiting(free_call))
    provider.outages = 1
    with pytest.raises(RunStuck, match="ConnectionError"):
        await engine.finish(waiting(free_call), signals="go")
    async with engine.process(waiting(free_thread)) as durable:
        await durable.resume(engine.id)
        assert await ticking(durable.result(engine.id)) == 2
    assert provider.in_thread == [False, False, True]
    assert provider.keys[1] == provider.keys[2]


@pytest.mark.thorough
def test_a_sweep_loses_the_answer_of_a_step_that_is_retried_on_an_exception() -> None:
    main = as_main(free_thread(charge, 5).retry(1, on=ConnectionError))
    attempts: list[int] = []

    def check() -> None:
        attempts.extend(provider.attempts)

    assert crash_sweep(main(), check, setup=lambda: Provider.__init__(provider)).ok
    assert 2 in attempts


# ------------------------------------------------------------ mistakes in a body


def note(_value: object) -> None: ...


def new_reference() -> str:
    return uuid4().hex


@program
def reads_the_clock() -> Do[None]:
    yield from free_call(note, datetime.now(UTC))
    yield from free_wait_for_signal("go")


@program
def draws_an_id() -> Do[None]:
    yield from free_call(note, new_reference())
    yield from free_wait_for_signal("go")


@on_engines("sqlite")  # a simulation refuses the call itself
async def test_a_run_that_reads_the_clock_is_stuck_with_the_way_out(engine: Engine) -> None:
    await engine.suspend(reads_the_clock)
    cause = "it may read a clock, .* so use free_now"
    with pytest.raises(RunStuck, match=cause):
        await engine.finish(reads_the_clock, signals="go")


@on_engines("sqlite")  # a simulation refuses the call itself
async def test_a_run_that_draws_an_id_is_stuck_with_the_way_out(engine: Engine) -> None:
    await engine.suspend(draws_an_id)
    with pytest.raises(RunStuck, match=r"random numbers .* so use .*free_uuid"):
        await engine.finish(draws_an_id, signals="go")


@program
def returns_its_step() -> Do[object]:
    yield from free_call(note, 1)
    return free_call(note, 2)


@program
def returns_a_list_of_steps() -> Do[object]:
    yield from free_call(note, 1)
    return [free_call(note, 2)]


@on_engines("simulated")
async def test_a_run_that_returns_a_program_is_stuck_with_that_cause(engine: Engine) -> None:
    with pytest.raises(RunStuck, match=r"returns the program `call note\(2\)`, and does not run"):
        await engine.finish(returns_its_step)


@on_engines("simulated")
async def test_a_program_inside_of_a_result_is_named_as_one(engine: Engine) -> None:
    with pytest.raises(RunStuck, match=r'a program cannot be stored; .* write "yield from"'):
        await engine.finish(returns_a_list_of_steps)


def test_a_block_that_only_returns_a_step_is_told_what_to_write() -> None:
    def only_returns() -> Any:
        return free_call(note, 1)

    with pytest.raises(TypeError, match=r'write "return \(yield from free_call\(\.\.\.\)\)"'):
        program(only_returns)


def send_mail() -> None:
    raise smtplib.SMTPServerDisconnected("gone")


@pytest.mark.parametrize(
    "attempt",
    [
        free_call(send_mail),
        free_call(send_mail).timeout(5),
        Limit("one", 1).with_permit(free_call(send_mail)).timeout(5),
    ],
)
@simulated
async def test_a_stuck_run_says_that_on_has_not_matched(attempt: Program[None, Any]) -> None:
    words = "on=ConnectionError does not match its class, smtplib.SMTPServerDisconnected; fix"
    with pytest.raises(RunStuck, match=words):
        await life(attempt.retry(2, on=ConnectionError))


class Refused(Exception):
    response: Any


def post() -> None:
    error = Refused("402")
    error.response = threading.Event()
    raise error


@program
def reads_the_response() -> Do[object]:
    try:
        return (yield from free_call(post))
    except Refused as error:
        return error.response.is_set()


@simulated
async def test_an_exception_of_an_except_block_is_not_blamed_on_the_step() -> None:
    words = "while it handled the Refused of its step `post`, its code has raised NotStored"
    async with process(reads_the_response) as durable:
        with pytest.raises(RunStuck, match=words):
            await durable.run(reads_the_response(), id="r")
        assert "error.response.is_set()" in (await durable.status("r")).traceback
