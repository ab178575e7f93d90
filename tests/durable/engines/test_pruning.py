"""What `prune` keeps for unfinished runs, on each engine. test_pruning_oracle.py has more cases."""

import asyncio
from functools import partial
from typing import Any

import pytest
from durable.every_engine import on_engines, on_every_engine
from lives import (
    DAY,
    SUSPENDED,
    Book,
    BusyError,
    Engine,
    Note,
    Read,
    as_main,
    engine_of,
    life,
    process,
    simulated,
    waits,
)
from waiting import eventually, until

from effactor import (
    Do,
    Program,
    SendOptions,
    fail,
    free_ask,
    free_call,
    free_run_child,
    free_sleep,
    free_wait_for_signal,
    program,
    recurs,
    spaced,
    virtual,
)
from effactor.coordination import Limit
from effactor.durable import Durable
from effactor.errors import RunStuck
from effactor.programs import Again, step_attempt, step_key
from effactor_interpreters.durable.machine.repeatable_steps import SINCE_START
from effactor_interpreters.durable.sql import repeating_runs
from effactor_interpreters.durable.temporal.workflow_state import WorkflowDecision
from effactor_interpreters.storage.transactions import execute

BOOK = virtual(Book, "book")
ONE_AT_A_TIME = Limit("provider", 1)


async def note(text: str) -> int:
    """Add a note to the book, unless it still has the reply. Return the number of that note."""
    return await BOOK.ask(Note(text), options=SendOptions(id=text))


async def charge_and_hang() -> None:
    await note("charge")
    await asyncio.Event().wait()


async def charge_and_fail() -> int:
    number = await note("charge")
    if step_attempt() == 1:
        raise BusyError
    return number


@program
def order(kind: str) -> Do[Any, Any]:
    failing = free_call(charge_and_fail).refine(BusyError)
    yield from free_wait_for_signal("begin")
    match kind:
        case "open step":
            yield from free_call(charge_and_hang)
        case "backoff":
            yield from failing.retry(spaced(9 * DAY))
        case "sleep in an attempt":
            yield from failing.lash(lambda _: free_sleep(9 * DAY)).retry(recurs(1))
        case "stuck":
            return (yield from free_call(charge_and_fail))
        case _:
            yield from free_ask(BOOK, Note("charge"), options=SendOptions(id="charge"))
            yield from failing.retry(recurs(1))
            yield from failing.attempt()
            yield from free_wait_for_signal("approved").timeout(9 * DAY)
    return None


async def begin(engine: Engine, durable: Durable, kind: str, wait: str) -> None:
    """Start an order that stores the second of three replies, and wait until it waits."""
    await durable.start(order(kind), id=engine.id)
    await engine.waits(durable, "begin")
    await asyncio.sleep(0.01)
    await note("earlier")
    await asyncio.sleep(0.05)  # Temporal rounds the time of an event
    await durable.signal(engine.id, "begin")
    if kind == "stuck":
        with pytest.raises(RunStuck):
            await durable.result(engine.id)
    else:
        await engine.waits(durable, wait)
    await eventually(partial(BOOK.ask, Read()), ["earlier", "charge"])
    await until(durable.runs)  # Temporal lists a run a little later


@on_every_engine
async def test_a_run_that_only_waits_keeps_no_reply(engine: Engine) -> None:
    async with engine.process(order) as durable:
        await begin(engine, durable, "waiting", "approved")
        await until(partial(is_free, durable))
        assert await note("earlier") == 3
        assert await note("charge") == 4


@program
def approval() -> Do[None, Any]:
    yield from free_wait_for_signal("approved")


CHARGE = free_call(note, "charge").retry(recurs(1))
WAITS: dict[str, Program[Any, Any]] = {
    "child": free_run_child(approval()),
    "permit": ONE_AT_A_TIME.with_permit(free_sleep(9 * DAY)),
    "pause of a repeat": CHARGE.repeat(spaced(9 * DAY)),
    "retry of a wait": free_wait_for_signal("approved").timeout(DAY).retry(recurs(9)),
    "after a timeout": free_call(charge_and_hang).timeout(1).lash(lambda _: free_sleep(9 * DAY)),
}


@pytest.mark.parametrize("wait", WAITS)
@simulated
async def test_no_kind_of_wait_keeps_a_reply(wait: str) -> None:
    main = as_main(CHARGE.then(WAITS[wait]))
    async with process(main, approval) as durable:
        await durable.start(main(), id="first")
        await durable.start(main(), id="second")
        await asyncio.sleep(DAY / 2)
        assert (await durable._prune(1)).replies == 1
        assert await durable.runs("stuck") == []


async def is_free(durable: Durable) -> bool:
    """Prune. A status may show a wait before the commit that `prune` reads."""
    return (await durable._prune(0)).held is None


async def check_kept_since_its_step(engine: Engine, kind: str, wait: str) -> None:
    async with engine.process(order) as durable:
        await begin(engine, durable, kind, wait)
        pruned = await durable._prune(0)
        assert pruned.held is not None
        assert pruned.held.run == engine.id
        assert await note("charge") == 2
        assert await note("earlier") == 3
        await durable.terminate(engine.id)
        await until(partial(is_free, durable))
        assert await note("charge") == 4


@on_every_engine
async def test_an_open_step_keeps_the_replies_since_it_began(engine: Engine) -> None:
    await check_kept_since_its_step(engine, "open step", "charge_and_hang")


@on_every_engine
async def test_a_retry_keeps_the_replies_during_its_backoff(engine: Engine) -> None:
    await check_kept_since_its_step(engine, "backoff", "timer")


@on_every_engine
async def test_a_retry_keeps_the_replies_while_its_attempt_sleeps(engine: Engine) -> None:
    await check_kept_since_its_step(engine, "sleep in an attempt", "timer")


@on_every_engine
async def test_a_stuck_run_keeps_the_replies_also_between_resume_and_replay(engine: Engine) -> None:
    async with engine.process(order) as durable:
        await begin(engine, durable, "stuck", "")
    async with engine.outsider() as operator:
        held = (await operator._prune(0)).held
        assert held is not None
        assert f"the run {engine.id!r} is stuck" in held.describe()
        await operator.resume(engine.id)
        assert (await operator._prune(0)).replies == 0
    async with engine.process(order) as durable:
        assert await durable.result(engine.id) == 2


@simulated
async def test_prune_warns_of_a_step_that_is_older_than_the_age(
    caplog: pytest.LogCaptureFixture,
) -> None:
    caplog.clear()
    async with process(order) as durable:
        await durable.start(order("backoff"), id="r")
        await asyncio.sleep(1)
        await note("earlier")
        await asyncio.sleep(DAY)
        await durable.signal("r", "begin")
        await asyncio.sleep(DAY)
        await durable.prune(1.5 * DAY)
        assert await note("earlier") == 1  # the first attempt could count on it
        assert "are kept" not in caplog.text
        await durable.prune(0.5 * DAY)
    assert "kept, because the run 'r' has an open step or a retry" in caplog.text


@pytest.mark.parametrize(
    "damage",
    [
        "UPDATE effactor_events SET waits = NULL",
        "UPDATE effactor_events SET waits = '[]'",
        "UPDATE effactor_events SET waits = '[5]'",
        """UPDATE effactor_events SET waits = '[["", "repeatable", "", "soon"]]'""",
        "UPDATE effactor_runs SET state = NULL",
        "UPDATE effactor_runs SET format = 999",
        "DELETE FROM effactor_events",
        "UPDATE effactor_events SET is_settled = false WHERE n > 0",
    ],
)
@simulated
async def test_a_run_that_cannot_be_read_keeps_the_replies(damage: str) -> None:
    engine = Engine("shop.db", {}, id="r")
    async with engine.process(order) as durable:
        await begin(engine, durable, "waiting", "approved")
    async with engine.outsider() as operator:
        await engine_of(operator).database.write(partial(execute, damage))
        assert (await operator._prune(0)).replies == 0


def test_a_decision_on_temporal_that_names_no_time_keeps_the_replies() -> None:
    assert WorkflowDecision._field_defaults["repeatable_since"] == SINCE_START


@on_engines("simulated", "postgres")
async def test_prune_finds_a_stuck_run_behind_pages_of_runs_that_need_nothing(
    engine: Engine,
) -> None:
    async with engine.outsider(order) as web:
        for number in range(5):
            await web.start(order("waiting"), id=f"new {number}")
    async with engine.process(order) as durable:
        await begin(engine, durable, "stuck", "")
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(repeating_runs, "_PAGE_SIZE", 2)
            held = (await durable._prune(0)).held
    assert held is not None
    assert held.run == engine.id


@simulated
async def test_a_retry_that_became_a_loop_keeps_the_replies_of_its_first_attempt() -> None:
    async def charge() -> None:
        await charge_and_fail()
        await asyncio.Event().wait()

    step = free_call(charge).refine(BusyError)
    slow_step = step.lash(lambda error: free_sleep(2 * DAY).then(fail(error)))
    assert await life(slow_step.retry(recurs(1)), 3 * DAY) == SUSPENDED
    main = as_main(slow_step.attempt().then(slow_step))
    async with process(main) as durable:
        await asyncio.sleep(DAY)
        await durable.prune(1)
        assert await note("charge") == 1


# ---------------------------------------------------------------- the keys of signals


@program
def inbox(rounds: int) -> Do[Again | None, Any]:
    yield from free_wait_for_signal("mail")
    yield from free_wait_for_signal("mail")
    return Again(inbox(rounds - 1)) if rounds > 1 else None


@on_engines("simulated", "sqlite", "postgres")
async def test_prune_deletes_the_keys_of_the_signals_that_were_read_before_an_again(
    engine: Engine,
) -> None:
    async def keys() -> list[str]:
        read = partial(execute, "SELECT key FROM effactor_signal_keys WHERE run = 'r' ORDER BY n")
        return [key for [key] in await engine_of(durable).database.read(read)]

    async with engine.process(inbox) as durable:
        await durable.start(inbox(3), id="r")
        await durable.start(inbox(1), id="without Again")
        await durable.signal("without Again", "mail", key="1")
        await durable.signal("r", "misspelled", key="unread")
        for key in "12345":
            await durable.signal("r", "mail", key=key)
        read = partial(execute, "SELECT 1 FROM effactor_runs WHERE generation = 2")
        await until(partial(engine_of(durable).database.read, read))
        assert (await durable._prune(DAY)).signal_keys == 0
        assert (await durable._prune(0)).signal_keys == 4
        assert await keys() == ["unread", "5"]
        await durable.signal("r", "mail", key="5")  # it still counts once
        await waits(durable, "r", "signal 'mail'")
        await durable.signal("r", "mail", key="1")  # it counts as new
        assert await durable.result("r") is None


@simulated
async def test_a_run_that_has_ended_keeps_the_keys_of_its_last_journal() -> None:
    async with process(inbox) as durable:
        await durable.start(inbox(2), id="r")
        for key in "123":
            await durable.signal("r", "mail", key=key)
        await asyncio.sleep(2 * DAY)
        await durable.signal("r", "mail", key="4")
        await durable.result("r")
        assert (await durable._prune(DAY)).signal_keys == 2


@program
def mailbox(mails: list[str]) -> Do[Again | list[str], Any]:
    mail = yield from free_wait_for_signal("mail", str)
    return mails if mail == "last" else Again(mailbox([*mails, mail]))


@pytest.mark.thorough
@on_engines("simulated", "sqlite", "postgres")
async def test_a_step_that_is_repeated_after_a_prune_sends_no_second_signal(engine: Engine) -> None:
    async def send() -> None:
        await durable.signal("mailbox", "mail", "invoice", key=step_key())
        if not is_fixed:
            raise BusyError

    is_fixed = False
    sender = as_main(free_call(send))
    async with engine.process(mailbox, sender) as durable:
        await durable.start(mailbox([]), id="mailbox")
        await durable.signal("mailbox", "mail", "earlier", key="earlier")
        await asyncio.sleep(0.01)
        with pytest.raises(RunStuck):
            await durable.run(sender(), id="sender")
        read = partial(execute, "SELECT 1 FROM effactor_runs WHERE generation = 2")
        await until(partial(engine_of(durable).database.read, read))
        pruned = await durable._prune(0)
        assert pruned.signal_keys == 1
        assert pruned.held is not None
        assert pruned.held.run == "sender"
        is_fixed = True
        await durable.resume("sender")
        await durable.result("sender")
        assert (await durable._prune(0)).signal_keys == 1
        await durable.signal("mailbox", "mail", "last")
        assert await durable.result("mailbox") == ["earlier", "invoice"]
