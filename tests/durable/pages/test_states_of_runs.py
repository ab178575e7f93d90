"""The pages name the step that has failed, and show retries, cancellations and lost workers."""

import asyncio
import re
import sys
from functools import partial
from typing import Any
from uuid import UUID

import httpx
import pytest
from durable.database_work import WorkMeter
from lives import outsider, process, ticking
from ui_clients import FAMILY, PERSIAN, approval, echo, failing, links, mounted, refuse, text_of
from ui_troubles import confirm, get_stuck, read
from waiting import until

from effactor import (
    ActorSystem,
    Do,
    fail,
    free_call,
    free_sleep,
    free_wait_for_signal,
    gather,
    program,
    race,
    traverse,
)
from effactor.coordination import Limit
from effactor.durable import Durable
from effactor.errors import RunCancelled, Timeout
from effactor.programs import free_run_child
from effactor.schedules import spaced
from effactor_interpreters.durable.interpreter import sql_engine_of
from effactor_interpreters.durable.pages import one_run, run_list
from effactor_interpreters.durable.pages.causes import LIST_COLUMNS, read_runs
from effactor_interpreters.storage.transactions import execute

pytestmark = pytest.mark.process

DAILY = spaced(86_400)


async def causes(web: httpx.AsyncClient) -> str:
    return (await read(web, "./")).partition("By cause")[2].partition("All runs")[0]


async def until_waits_have(durable: Durable, run: str, *texts: str) -> None:
    async def has_texts() -> bool:
        waits = str((await durable.status(run)).waits)
        return all(text in waits for text in texts)

    await until(has_texts)


async def hang() -> None:
    await asyncio.Event().wait()


# ---------------------------------------------------------------- the step that has failed a run


async def refuse_too(text: str) -> None:
    raise ValueError(text)


@program
def catching(then: str) -> Do[None, ValueError]:
    result = yield from free_call(refuse, "first").refine(ValueError).attempt()
    yield from free_call(refuse_too, "first").refine(ValueError).attempt()
    yield from fail(result.failure() if then == "its error" else ValueError(then))


@pytest.mark.parametrize(
    ("then", "cause", "heading"),
    [
        ("later", "ValueError: later", "A declared failure ValueError"),
        ("first", "ValueError: first", "A declared failure ValueError"),
        ("its error", "refuse has failed with ValueError: first", "failure in refuse, event 1"),
    ],
)
async def test_a_step_is_named_only_if_its_error_has_ended_the_run(
    where: str, then: str, cause: str, heading: str
) -> None:
    async with process(catching, path=where) as durable, mounted(durable) as web:
        with pytest.raises(ValueError, match=r"first|later"):
            await durable.run(catching(then), id="c")
        assert f"1 failed catching {cause} ·" in await causes(web)
        assert heading in await read(web, "run?id=c")


# ---------------------------------------------------------------- texts


async def test_each_text_is_shown_as_it_is_and_no_id_changes_a_group(durable: Durable) -> None:
    texts = dict.fromkeys(["7", "503", "refuse", "raised", "ValueError"], "HTTP 503 after 7 tries")
    texts |= {f"u{n}": f"{'far ' * 60}away is {UUID(int=n)}" for n in range(3)}
    await get_stuck(durable, [(run, failing(text)) for run, text in texts.items()])
    async with mounted(durable) as web:
        [cause] = links(await web.get("./"), "cause?")
        page = await read(web, cause)
    for run, text in texts.items():
        assert f"{run}failing its step `refuse` has raised ValueError: {text}" in page


async def test_joined_emoji_and_half_spaces_are_shown_as_they_are(durable: Durable) -> None:
    text = f"{FAMILY} {PERSIAN}"
    await get_stuck(durable, [("f", failing(text))])
    await durable.start(approval([text, r"\u200c", "\u202e"]), id="a")
    async with mounted(durable) as web:
        assert f"ValueError: {text}" in await causes(web)
        page = await read(web, "run?id=f")
        assert f"has raised ValueError: {text}" in page
        assert "u200" not in page
        assert rf"['{text}', '\\u200c', '\u202e']" in await read(web, "run?id=a")
        await durable.fail("f")
        with pytest.raises(ValueError, match=text):
            await durable.result("f")
        assert f"ValueError: {text}" in await causes(web)


# ---------------------------------------------------------------- retries


@program
def sibling(steps: int) -> Do[None]:
    yield from free_call(echo, 0).repeat(DAILY).fork()
    yield from free_wait_for_signal("go")
    for number in range(steps):
        yield from free_call(echo, number)
    yield from free_wait_for_signal("never")


@program
def branching(shape: str) -> Do[Any, Any]:
    step = free_call(refuse, "down").refine(ValueError)
    branches: dict[str, Any] = {
        "plain": step.retry(DAILY),
        "permit": Limit("api", 1).with_permit(step).retry(DAILY),
        "timeout": free_call(hang).timeout(0.01).retry(DAILY, on=Timeout),
        "caught": step.attempt().then(free_call(echo, 1).repeat(DAILY)),
    }
    return (yield from gather([sibling(8), branches[shape]]))


async def both_pause(durable: Durable) -> bool:
    return str((await durable.status("b")).waits).count("86400") == 2


@pytest.mark.parametrize(
    ("shape", "cause", "remark"),
    [
        ("plain", "refuse has failed with ValueError", "refuse has failed once"),
        ("permit", "refuse has failed with ValueError", "refuse has failed once"),
        ("timeout", "A timeout of 0.01 s has passed", "Its last attempt has timed out"),
        ("caught", "", ""),
    ],
)
async def test_a_retry_in_one_branch_is_shown_whatever_the_others_have_done_since(
    where: str, monkeypatch: pytest.MonkeyPatch, shape: str, cause: str, remark: str
) -> None:
    monkeypatch.setattr(one_run, "EVENTS_PER_PAGE", 5)
    async with process(branching, path=where) as durable, mounted(durable) as web:
        await durable.start(branching(shape), id="b")
        await until(partial(both_pause, durable))
        await durable.signal("b", "go")
        await until_waits_have(durable, "b", "never")
        listed = await causes(web)
        page = await read(web, "run?id=b")
    assert listed.count("retrying") == bool(cause)
    assert cause in listed
    assert remark in page
    assert remark or "has failed" not in page


@program
def pausing(repeats: int) -> Do[Any, Any]:
    repeating = [free_call(echo, 0).repeat(DAILY)] * repeats
    retrying = free_wait_for_signal("go").then(
        free_call(refuse, "down").refine(ValueError).retry(DAILY)
    )
    return (yield from gather([*repeating, retrying]))


async def test_each_run_is_searched_for_a_retry_behind_its_other_pauses(where: str) -> None:
    async def pauses(run: str, count: int) -> bool:
        return str((await durable.status(run)).waits).count("86400") == count

    async with process(pausing, path=where) as durable, mounted(durable) as web:
        for repeats in 0, 1:
            run = f"p{repeats}"
            await durable.start(pausing(repeats), id=run)
            await until(partial(pauses, run, repeats))
            await durable.signal(run, "go")
            await until(partial(pauses, run, repeats + 1))
        assert "2 retrying" in await causes(web)


_FURTHER_EVENTS = """
    INSERT INTO effactor_events (run, n, at, kind, key, what, body, detail, reaction, waits)
    WITH RECURSIVE numbers (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM numbers WHERE i < 3000)
    SELECT run, n + i, at + i, kind, key, what, body, detail, reaction, waits FROM numbers, (
        SELECT * FROM effactor_events ORDER BY n DESC LIMIT 1
    ) AS latest
"""


async def test_a_retry_is_found_without_reading_the_later_events_of_other_branches(
    where: str,
) -> None:
    async with process(branching, path=where) as durable:
        await durable.start(branching("plain"), id="b")
        await until(partial(both_pause, durable))
        await durable.signal("b", "go")
        await until_waits_have(durable, "b", "never")
    async with ActorSystem() as system:
        database = sql_engine_of("", Durable(system, where, [])).database
        meter = WorkMeter(database)
        await meter.start()
        await database.write(partial(execute, _FURTHER_EVENTS))
        sql = f"SELECT {LIST_COLUMNS} FROM effactor_runs"  # noqa: S608 - of constants
        [run] = await database.write(lambda: meter.measure(read_runs(sql)))
    assert run.cause == "refuse has failed with ValueError"
    assert sum(statement.work for statement in meter.statements) < 1_000


# ---------------------------------------------------------------- cancellations


@program
def booking() -> Do[Any]:
    protected = free_wait_for_signal("go").then(free_call(echo, "protected")).uninterruptible()
    waiting = race(free_wait_for_signal("paid"), free_sleep(3_600))
    cleanup = gather([free_call(echo, "refund"), free_call(hang)])
    return (yield from gather([protected, waiting.ensure(cleanup)]))


async def test_a_cancelled_run_shows_its_interrupted_waits_and_its_cleanup(where: str) -> None:
    async with process(booking, path=where) as durable, mounted(durable) as web:
        await durable.start(booking(), id="b")
        await until_waits_have(durable, "b", "paid")
        assert "being cancelled" not in await read(web, "./")
        await durable.cancel("b")
        await until_waits_have(durable, "b", "hang")
        await durable.signal("b", "go")

        async def has_steps() -> bool:
            return str(await durable.history("b")).count("-> '") == 2

        await until(has_steps)
        assert "This was a repetition" in (await confirm(web, "cancel?id=b")).text
        assert "booking being cancelled" in await read(web, "./")
        page = await read(web, "run?id=b")
        history = str(await durable.history("b"))
        await durable.terminate("b")
    assert "It is being cancelled, and waits for call hang()" in page
    assert "signal paid interrupted by the cancellation" in page
    assert "timer interrupted by the cancellation" in page
    assert "call cleanup echo 'refund'" in page
    assert "call cleanup hang in flight" in page
    assert "call echo 'protected'" in page
    assert page.count("Note the run was cancelled") == 1
    assert "cancellation stored" not in page
    assert history.endswith("running: it is being cancelled")


@program
def forking() -> Do[None]:
    yield from free_wait_for_signal("go").then(free_call(refuse, "late")).fork()
    paying = free_wait_for_signal("paid").ensure(free_wait_for_signal("refunded"))
    yield from gather([paying, free_sleep(3_600)])


async def test_a_run_whose_fork_has_raised_during_its_cleanup_is_not_cancelled_again(
    where: str,
) -> None:
    async def is_stuck() -> bool:
        return (await durable.status("f")).state == "stuck"

    async with process(forking, path=where) as durable, mounted(durable) as web:
        await durable.start(forking(), id="f")
        await until_waits_have(durable, "f", "paid")
        await durable.cancel("f")
        await until_waits_have(durable, "f", "refunded")
        await durable.signal("f", "go")
        await until(is_stuck)
        answer = text_of(await confirm(web, "cancel?id=f"))
    assert "This was a repetition" in answer
    assert "has to wait" in answer


@program
def child(number: int) -> Do[object]:
    return (yield from free_wait_for_signal(f"never {number}"))


@program
def family() -> Do[Any, Any]:
    return (yield from traverse(range(23), lambda n: free_run_child(child(n), id=f"c{n}")))


async def test_children_are_sorted_as_they_began_and_those_left_out_are_counted(where: str) -> None:
    async with process(family, child, path=where) as durable, mounted(durable) as web:
        await durable.start(family(), id="p")

        async def waits_for_all() -> bool:
            waits = (await durable.status("p")).waits
            return bool(waits) and all(wait.startswith("child run") for wait in waits)

        await until(waits_for_all)
        assert "Not shown: any steps and waits beyond these 20" in await read(web, "run?id=p")
        await durable.cancel("p")
        with pytest.raises(RunCancelled):
            await durable.result("p")
        page = await read(web, "run?id=p")
        listed = await read(web, "children?id=p")
        database = sql_engine_of("", durable).database
        later = await run_list.read_children(database, "p", "", after="c9")
    ids = [f"c{n}" for n in range(23)]
    assert re.findall(r"c\d+", page.partition("Children")[2].partition("Timeline")[0]) == ids[:20]
    assert re.findall(r"\bc\d+", listed) == ids
    assert [run.id for run in later] == ids[10:]
    assert "Not shown: 3 more that were cancelled" in page


async def test_pending_signals_that_are_left_out_are_mentioned(where: str) -> None:
    async with outsider(approval, path=where) as durable, mounted(durable) as web:
        await durable.start(approval(), id="a")
        assert "Not shown" not in await read(web, "run?id=a")
        for number in range(21):
            await durable.signal("a", "approved", number)
        assert "Not shown: any that came after these 20" in await read(web, "run?id=a")


# ---------------------------------------------------------------- a lost worker


WORKER = """
import asyncio, sys
from effactor import ActorSystem, free_call, program
from effactor.durable import Durable

async def hang():
    print("hangs", flush=True)
    await asyncio.sleep(600)

@program
def hanging():
    yield from free_call(hang)

async def main(where):
    async with ActorSystem() as system, Durable(system, where, [hanging]) as durable:
        await durable.run(hanging(), id="h")

asyncio.run(main(sys.argv[1]))
"""


async def test_the_step_of_a_killed_worker_is_not_in_flight(where: str) -> None:
    command = [sys.executable, "-c", WORKER, where]
    worker = await asyncio.create_subprocess_exec(*command, stdout=asyncio.subprocess.PIPE)
    async with ActorSystem() as system:
        durable = Durable(system, where, [])
        database = sql_engine_of("", durable).database
        async with mounted(durable) as web:
            try:
                assert worker.stdout is not None
                assert await ticking(worker.stdout.readline()) == b"hangs\n"
                assert "call hang in flight" in await read(web, "run?id=h")
            finally:
                worker.kill()
                await worker.communicate()
            if "://" in where:  # let its lease expire
                await database.write(partial(execute, "UPDATE effactor_replicas SET expires = 0"))
            page = await web.get("run?id=h")
    assert "call hang its worker is gone" in text_of(page)
    assert "in flight" not in page.text
    assert "box running" not in page.text
