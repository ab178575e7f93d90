"""A worker loads only the oldest signals of each name, and no program can tell."""

import asyncio
import re
from functools import partial
from typing import Any

import pytest
from durable.every_engine import on_engines
from lives import DAY, Engine, as_main, engine_of, outsider, process, simulated

from effactor import Do, free_sleep, free_wait_for_signal, program
from effactor.errors import RunCancelled, RunStuck
from effactor_interpreters.durable.sql import inbox
from effactor_interpreters.durable.sql.driver import SqlDriver
from effactor_interpreters.durable.sql.inbox import SIGNALS_PER_READ, InboxItem
from effactor_interpreters.storage.transactions import execute

MANY = 3 * SIGNALS_PER_READ


@program
def receive(names: list[str]) -> Do[list[Any], Any]:
    values: list[Any] = []
    for name in names:
        values.append((yield from free_wait_for_signal(name)))  # noqa: PERF401 - a comprehension cannot yield
    return values


@program
def receive_in_time(count: int) -> Do[list[Any], Any]:
    return (yield from free_sleep(5).then(receive(["job"] * count)).timeout(10))


@pytest.mark.thorough
@on_engines("simulated", "sqlite", "postgres")
async def test_each_signal_arrives_once_and_in_order_wherever_a_read_ends(engine: Engine) -> None:
    counts = {"": 1, "a": MANY, "B": SIGNALS_PER_READ, "c": SIGNALS_PER_READ - 1, "é": MANY + 1}
    sent = [(name, n) for n in range(MANY + 1) for name, count in counts.items() if n < count]
    wanted = sorted(sent, key=lambda signal: signal[0], reverse=True)
    async with engine.outsider(receive) as web:
        await web.start(receive([name for name, _ in wanted]), id="r")
        for name, number in sent:
            await web.signal("r", name, number)
    async with engine.process(receive) as durable:
        assert await durable.result("r") == [number for _, number in wanted]


@simulated
async def test_a_new_signal_waits_for_those_of_its_name_that_are_not_loaded() -> None:
    async with outsider(receive) as web:
        await web.start(receive(["go", *["job"] * (MANY + 1)]), id="r")
        for number in range(MANY):
            await web.signal("r", "job", number)
    async with process(receive) as durable:
        await asyncio.sleep(0.5)
        await durable.signal("r", "job", MANY)
        await durable.signal("r", "go", "go")
        assert await durable.result("r") == ["go", *range(MANY + 1)]


@pytest.mark.thorough
@simulated
async def test_signals_that_are_not_loaded_win_against_a_timeout_that_was_due_later() -> None:
    async with process(receive_in_time) as durable:
        await durable.start(receive_in_time(MANY), id="r")
        for number in range(MANY):
            await durable.signal("r", "job", number)
    await asyncio.sleep(DAY)
    async with process(receive_in_time) as durable:
        assert await durable.result("r") == [*range(MANY)]


@simulated
async def test_a_signal_that_is_stored_in_time_during_a_slow_read_wins_against_the_timeout(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.undo()  # `simulated` runs a test several times
    read_signals = vars(SqlDriver)["_read_signals"]

    async def read_slowly(driver: SqlDriver, needed: inbox.UnloadedSignals) -> None:
        await web.signal("r", "go", "go", key="once")
        await asyncio.sleep(DAY)
        await read_signals(driver, needed)

    monkeypatch.setattr(SqlDriver, "_read_signals", read_slowly)
    main = as_main(receive([*["job"] * MANY, "go"]).timeout(100))
    async with process(main) as durable:
        await durable.start(main(), id="r")
        await asyncio.sleep(1)
    async with outsider(main) as web:
        for number in range(MANY):
            await web.signal("r", "job", number)
        async with process(main) as durable:
            assert await durable.result("r") == [*range(MANY), "go"]


@simulated
async def test_a_cancellation_does_not_wait_behind_signals_that_are_not_loaded() -> None:
    async with process(receive) as durable:
        await durable.start(receive(["never"]), id="r")
        for number in range(MANY):
            await durable.signal("r", "job", number)
        await asyncio.sleep(DAY)
        await durable.cancel("r")
        with pytest.raises(RunCancelled):
            await durable.result("r")


@pytest.mark.parametrize("damage", ["kind = NULL", "key = NULL", "at = 'noon'"])
@simulated
async def test_a_damaged_item_deep_in_a_backlog_makes_the_run_stuck(damage: str) -> None:
    async with outsider(receive) as web:
        await web.start(receive(["job"] * MANY), id="r")
        for number in range(MANY):
            await web.signal("r", "job", number)
        sql = f"UPDATE effactor_inbox SET {damage} WHERE n = $1"  # noqa: S608 - of constants
        await engine_of(web).database.write(partial(execute, sql, MANY - 1))
    async with process(receive) as durable:
        with pytest.raises(RunStuck, match="an item of its inbox is damaged"):
            await durable.result("r")


def deliver_all(backlog: inbox.Backlog) -> list[InboxItem]:
    delivered: list[InboxItem] = []
    while (item := backlog.first(lambda _: 0)) is not None:
        backlog.remove(item)
        delivered.append(item)
    return delivered


def test_a_signal_that_arrives_during_a_read_is_delivered_once() -> None:
    job, mail, later_job, later_mail = (
        InboxItem(number, 0, "signal", name, "", "")
        for number, name in enumerate(["job", "mail", "job", "mail"], 1)
    )
    backlog = inbox.Backlog()
    backlog.add_oldest(inbox.OldestItems([job, mail, later_mail], [job, later_mail]), 2)
    backlog.add_signals("job", [later_job])
    backlog.add([later_job, later_mail])
    assert deliver_all(backlog) == [job, mail, later_job, later_mail]
    assert backlog.needed_signals() is None


def test_signals_of_several_names_keep_their_order_when_a_round_drops_a_cancellation() -> None:
    first_a, first_b, first_c, second_a = (
        InboxItem(number, 0, "signal", name, "", "")
        for number, name in [(1, "a"), (3, "b"), (4, "c"), (5, "a")]
    )
    backlog = inbox.Backlog()
    backlog.add([first_a, InboxItem(2, 0, "cancel", "", "", ""), first_b, first_c, second_a])
    assert backlog.first(lambda _: 0) == first_a
    backlog.remove(first_a)
    backlog.keep_only_user_signals()
    assert deliver_all(backlog) == [first_b, first_c, second_a]


@on_engines("postgres")
async def test_a_name_that_postgres_cannot_store_is_refused_at_once(engine: Engine) -> None:
    async with engine.process(receive) as durable:
        await durable.start(receive(["go"]), id="r")
        for name in "a\0b", "a\ud800", "\udfffb":
            refusal = re.escape(f"name must not contain NUL or a lone surrogate, got {name!r}; put")
            with pytest.raises(ValueError, match=f"^free_wait_for_signal: {refusal}"):
                free_wait_for_signal(name)
            with pytest.raises(ValueError, match=f"^signal: {refusal}"):
                await durable.signal("r", name)


@on_engines("postgres")
async def test_a_name_may_have_any_other_character(engine: Engine) -> None:
    name = "\x01\n\t\ud7ff\ue000\U0001f600"
    async with engine.process(receive) as durable:
        await durable.start(receive([name]), id="r")
        await durable.signal("r", name, 1)
        assert await durable.result("r") == [1]


@on_engines("postgres")
async def test_a_name_may_be_as_long_as_fits_into_an_index(engine: Engine) -> None:
    # Postgres compresses a long entry, so these characters do not repeat.
    longest = "".join(chr(0x100 + number * 7 % 1500) for number in range(500))
    async with engine.process(receive) as durable:
        await durable.start(receive([longest]), id="r" * 1000)
        with pytest.raises(ValueError, match=r"^signal: name must have at most 1000 bytes, got"):
            await durable.signal("r" * 1000, longest + "!")
        await durable.signal("r" * 1000, longest, 1)
        assert await durable.result("r" * 1000) == [1]
