"""Takeovers, retries and repeated steps are logged, and marked in the timeline of their run."""

import asyncio
import logging
from collections.abc import Callable, Generator
from contextlib import contextmanager, suppress
from functools import partial
from logging.handlers import BufferingHandler
from typing import Any

import pytest
from durable.every_engine import on_engines, on_every_engine
from lives import DAY, BusyError, Engine, as_main, engine_of, process, simulated
from waiting import until

from effactor import Do, free_call, free_wait_for_signal, program
from effactor.programs import Again, step_key
from effactor_interpreters.storage.transactions import execute

KEYS: list[str] = []
on_sql = on_engines("simulated", "sqlite", "postgres")


@contextmanager
def infos() -> Generator[Callable[[str], list[str]]]:
    """Yield a function that lists the lines of the level INFO which have some text."""
    KEYS.clear()
    handler = BufferingHandler(10_000)
    logger = logging.getLogger("effactor.durable")
    logger.addHandler(handler)
    logger.setLevel(logging.INFO)

    def having(text: str) -> list[str]:
        lines = [each.getMessage() for each in handler.buffer if each.levelno == logging.INFO]
        return [line for line in lines if text in line]

    try:
        yield having
    finally:
        logger.setLevel(logging.NOTSET)
        logger.removeHandler(handler)


async def charge(cents: int) -> None:
    """Hang at the first time."""
    KEYS.append(step_key())
    if len(KEYS) == 1:
        await asyncio.sleep(DAY)


def book() -> None:
    KEYS.append(step_key())
    if len(KEYS) < 3:
        raise BusyError


def note(_text: str) -> None:
    pass


PAY = as_main(free_call(note, "before").then(free_call(charge, 5)).then(free_call(note, "after")))


async def stop_during_the_charge(engine: Engine, main: Any, *, crashes: bool) -> None:
    with suppress(BusyError):
        async with engine.process(main) as durable:
            await durable.start(main(), id=engine.id)
            await until(lambda: KEYS)
            if crashes:
                raise BusyError


async def timeline(engine: Engine) -> list[str]:
    """Return the first word of each row."""
    async with engine.outsider() as durable:
        lines = repr(await durable.history(engine.id)).splitlines()[1:-1]
    return [line[18:].split()[0] for line in lines]


@pytest.mark.search
@on_sql
async def test_a_takeover_and_its_repeated_step_are_logged_and_marked(engine: Engine) -> None:
    with infos() as having:
        await stop_during_the_charge(engine, PAY, crashes=True)
        await engine.finish(PAY)
    assert len(having(f"takeover of the run '{engine.id}'")) == 1
    assert len(having("repeats the step")) == 1
    assert await timeline(engine) == ["call", "takeover", "repeated", "call", "call"]


@pytest.mark.search
@on_every_engine
async def test_a_step_that_a_shutdown_has_cancelled_is_logged_as_repeated(engine: Engine) -> None:
    with infos() as having:
        await stop_during_the_charge(engine, PAY, crashes=False)
        await engine.finish(PAY)
    assert having(f"repeats the step `call charge(5)` with the same key, {KEYS[0]}")
    assert not having("takeover")


@pytest.mark.search
@on_every_engine
async def test_each_retry_is_logged_once_although_it_is_replayed(engine: Engine) -> None:
    main = as_main(free_call(book).refine(BusyError).retry(5).then(free_wait_for_signal("go")))
    with infos() as having:
        await engine.suspend(main)
        await engine.finish(main, signals="go")
    assert having("retry") == [
        f"the run '{engine.id}' begins attempt {number} of a retry of `call book()`"
        for number in (2, 3)
    ]


@pytest.mark.search
@on_sql
async def test_retries_are_marked_but_no_step_after_a_wait(engine: Engine) -> None:
    KEYS.clear()
    main = as_main(free_wait_for_signal("go").then(free_call(book).refine(BusyError).retry(5)))
    await engine.suspend(main)
    await engine.finish(main, signals="go")
    assert await timeline(engine) == ["signal", "call", "retry", "call", "retry", "call"]


@program
def rounds(*, is_first: bool = True) -> Do[Any]:
    if is_first:
        yield from free_call(charge, 5)
        return Again(rounds(is_first=False))
    return None


@pytest.mark.search
@pytest.mark.parametrize("main", [PAY, rounds], ids=["prune", "Again"])
@simulated
async def test_marks_are_deleted_with_their_events(main: Any) -> None:
    KEYS.clear()
    engine = Engine("shop.db", {}, id="r")
    await stop_during_the_charge(engine, main, crashes=True)
    async with process(main) as durable:
        await durable.result("r")
        if main is PAY:
            await durable.prune(0)
        read = partial(execute, "SELECT 1 FROM effactor_marks")
        assert not await engine_of(durable).database.read(read)
