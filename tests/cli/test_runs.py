"""`effactor runs`."""

import asyncio
import io
import json
import re
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from postgres_node import PostgresNode
from shell import Shell
from waiting import block_until

from effactor import ActorSystem, Do, Program, free_run_child, free_wait_for_signal, program
from effactor.durable import Durable, DurableClient
from effactor_interpreters.storage.sqlite import database as sqlite
from effactor_interpreters.storage.values import Values

ORDERS = """
import asyncio, sys
from contextlib import suppress
from dataclasses import dataclass
from effactor import (
    Actor,
    ActorSystem,
    Message,
    free_ask,
    free_call,
    free_wait_for_signal,
    handler,
    program,
    virtual,
)
from effactor.coordination import Limit
from effactor.durable import Durable
from effactor.errors import RunCancelled, RunStuck
from effactor.programs import checkpoint, free_progress, free_run_child, gather

class Declined(Exception):
    pass

@dataclass(frozen=True)
class Receipt:
    total: int

@dataclass(frozen=True)
class Charge(Message[Receipt, Declined]):
    cents: int

class Card(Actor[Charge], persistent="card"):
    @handler
    def charge(self, message: Charge) -> Receipt:
        if message.cents > 100:
            raise Declined("too much")
        return Receipt(message.cents)

    def save_state(self): return 0
    def load_state(self, state): pass

@program
def order(cents, client=None):
    yield from free_ask(virtual(Card, "ada l"), Charge(cents))
    yield from free_call(abs, -1)
    return (yield from free_wait_for_signal("approved"))

PROGRAMS = [order]
CLIENTS = {"bank": object()}

async def until(durable, run, condition):
    while not condition(await durable.status(run)):
        await asyncio.sleep(0.005)

async def fill(**more):
    async with ActorSystem() as system, Durable(
        system, "shop.db", PROGRAMS, actors=[Card], shared=CLIENTS, **more
    ) as durable:
        for run, cents in {"paid": 5, "declined": 500, "waiting": 7}.items():
            await durable.start(order(cents), id=run)
        await durable.signal("paid", "approved", Receipt(1))
        await until(durable, "paid", lambda status: status.state == "succeeded")
        await until(durable, "declined", lambda status: status.state == "failed")
        stored = Durable(system, "shop.db", [])  # the owner knows it before the file does
        await until(stored, "waiting", lambda status: "approved" in str(status.waits))

async def resume(programs, run, condition, call=None):
    async with ActorSystem() as system, Durable(
        system, "shop.db", programs, actors=[Card], shared=CLIENTS
    ) as durable:
        if call is not None:
            await durable.start(call, id=run)
        await until(durable, run, condition)

@program
def survey():
    yield from free_progress({"asked": 3})
    return (yield from free_wait_for_signal("score", int))

async def begin_survey(where):
    async with ActorSystem() as system, Durable(system, where, [survey]) as durable:
        await durable.start(survey(), id="survey")
        await durable.signal("survey", "scroe", 5)
        await durable.signal("survey", "score", "five")
        await until(durable, "survey", lambda status: "set aside" in str(status.waits))

async def end_survey(where):
    async with ActorSystem() as system, Durable(system, where, [survey]) as durable:
        await durable.result("survey")

@program
def visit(number):
    yield from free_call(divmod, 1, number % 22).refine(ZeroDivisionError)

@program
def tour():
    yield from gather([free_run_child(visit(n), id=f"visit/{n}").exit() for n in range(1, 23)])

async def take_tour(where):
    async with ActorSystem() as system, Durable(system, where, [tour, visit]) as durable:
        await durable.run(tour(), id="tour")

@program
def job(text):
    yield from Limit("jobs", 9).with_permit(free_call(float if text == "b" else int, text[0]))

async def begin_jobs():
    async with ActorSystem() as system, Durable(system, "shop.db", [*PROGRAMS, job]) as durable:
        for text in ("a1", "a2", "a3", "b"):
            await durable.start(job(text), id=f"job-{text}")
            await until(durable, f"job-{text}", lambda status: status.state == "stuck")

def weigh(parcel):
    return {}[parcel]

@program
def ship():
    yield from free_call(weigh, "box")

async def begin_shipping():
    async with ActorSystem() as system, Durable(system, "shop.db", [ship]) as durable:
        with suppress(RunStuck):
            await durable.run(ship(), id="ship")

@program
def door():
    once = Limit("door", 1, per=0.01).with_permit(free_call(abs, -1))
    yield from gather([once, once])

async def pass_door():
    async with ActorSystem() as system, Durable(system, "shop.db", [door]) as durable:
        await durable.run(door(), id="door")

async def work(count, hangs):
    for number in range(count):
        await checkpoint("pay", Receipt, number)
    await checkpoint("scan", str.ljust, "", 20_000)
    if hangs:
        HANGS.set()
        await asyncio.Event().wait()

@program
def working(count):
    yield from free_call(work, count, False)
    yield from free_call(work, 1, True)

async def begin_work(where, count):
    global HANGS
    HANGS = asyncio.Event()
    async with ActorSystem() as system, Durable(
        system, where, [working], grace_period=0
    ) as durable:
        await durable.start(working(count), id="work")
        await HANGS.wait()

async def crash_at_work():
    global HANGS
    HANGS = asyncio.Event()
    for _ in range(2):
        HANGS.clear()
        with suppress(KeyError):
            async with ActorSystem() as system, Durable(
                system, "shop.db", [working], grace_period=0
            ) as durable:
                await durable.start(working(0), id="work")
                await HANGS.wait()
                raise KeyError

async def own():
    async with ActorSystem() as system, Durable(
        system, "shop.db", PROGRAMS, actors=[Card]
    ) as durable:
        await durable.start(order(8), id="other")
        print("owner", flush=True)
        print(await durable.run(order(7), id="waiting"), flush=True)
        try:
            await durable.run(order(8), id="other")
        except RunCancelled as error:
            print(error)
"""
TIME = re.compile(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d")


def python(code: str) -> None:
    """Run a coroutine of the module `purchases`, and forget its classes."""
    sys.path.insert(0, str(Path.cwd()))
    exec(f"from purchases import *; asyncio.run({code})", {})  # noqa: S102
    del sys.modules["purchases"]


@pytest.fixture
def shop(shell: Shell) -> Shell:
    shell.write("purchases.py", ORDERS)
    python("fill()")
    return shell


def lines(shell: Shell, command: str, *more: str, status: int = 0) -> list[str]:
    said = shell.effactor("runs", *command.split(), *more)
    assert said.status == status
    assert said.err == ""
    return [" ".join(line.split()) for line in TIME.sub("TIME", said.out).splitlines()]


def data(shell: Shell, command: str, *more: str, status: int = 0) -> Any:
    return json.loads("".join(lines(shell, f"{command} --json", *more, status=status)))


def sql(statement: str, file: str = "shop.db") -> list[Any]:
    with closing(sqlite3.connect(file, isolation_level=None)) as db:
        return db.execute(statement).fetchall()


@pytest.mark.search
def test_list_has_a_line_for_each_run(shop: Shell) -> None:
    assert lines(shop, "list shop.db") == [
        "TIME succeeded paid order(5)",
        "TIME failed declined order(500)",
        "TIME running waiting order(7)",
        "no worker for order is alive; start one",
    ]
    assert lines(shop, "list shop.db --state stuck") == ["no runs"]
    [run] = data(shop, "list shop.db --state running")
    assert run["id"] == "waiting"
    assert run["waits"] == ["signal 'approved'"]
    assert run["started"].endswith("+00:00")


@pytest.mark.search
def test_list_has_filters_and_pages(shop: Shell) -> None:
    def ids(options: str) -> list[str]:
        return [run["id"] for run in data(shop, f"list shop.db {options}")]

    assert ids("--prefix de") == ["declined"]
    assert ids("--program order --since 1h --after paid") == ["declined", "waiting"]
    assert ids("--program other") == []
    assert ids("--since 2999-01-31") == []
    assert ids("--since 29990131") == []
    assert ids("--limit 3") == ["paid", "declined", "waiting"]
    first_page = shop.effactor("runs", "list", "shop.db", "--limit", "2", "--json")
    assert len(json.loads(first_page.out)) == 2
    assert "add --after declined" in first_page.err


@pytest.mark.search
def test_list_reads_one_page_by_default(shop: Shell) -> None:
    numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 200)"
    columns = "runs (id, call, state, started)"
    sql(f"{numbers} INSERT INTO {columns} SELECT i, 'f()', 'running', 1.0 FROM n")  # noqa: S608
    *page, last_line = shop.effactor("runs", "list", "shop.db").out.splitlines()
    assert len(page) == 100
    assert last_line == "no worker for order is alive; start one"  # its run is on a later page


def test_list_and_result_name_the_missing_worker_of_a_descendant(
    shell: Shell, postgres_url: str
) -> None:
    @program
    def ocr() -> Do[None, Any]:
        yield from free_wait_for_signal("never")

    @program
    def folder(depth: int) -> Do[None, Any]:
        child: Program[None, Any] = folder(depth - 1) if depth else ocr()
        yield from free_run_child(child, id=f"below-{depth}")

    missing = "no worker for ocr is alive; start one"

    def check(client: DurableClient) -> None:
        client.start(folder(1), id="top")
        block_until(lambda: bool(client.runs(program="ocr")))
        for options in ("--limit=1", "--program=folder", "--state=running"):
            listed = shell.effactor("runs", "list", postgres_url, options)
            assert listed.out.splitlines()[-1] == missing
        for run in ("below-1", "top"):
            assert lines(shell, f"result {postgres_url} {run}", status=1) == [
                f"no result yet: the run is running: it waits for a child run, and {missing}"
            ]

    async def work() -> None:
        async with (
            ActorSystem() as system,
            Durable(system, postgres_url, [folder, ocr], only=[folder]),
        ):
            await asyncio.to_thread(check, client)

    with closing(DurableClient(postgres_url, [folder, ocr])) as client:
        asyncio.run(work())


def operate_a_survey(shell: Shell, database: str) -> None:
    shell.write("purchases.py", ORDERS)
    python(f"begin_survey({database!r})")
    assert lines(shell, f"list {database}") == [
        "TIME running survey survey()",
        "no worker for survey is alive; start one",
    ]
    reason = "it does not fit int: Expected `int`, got `str`"
    assert lines(shell, f"show {database} survey")[2:] == [
        f"2 TIME signal 'score', set aside: {reason} -> <6 characters>",
        f"waits for signal 'score' (1 set aside; the last because {reason})",
        "unread signals: 'scroe'",
        "progress: {'asked': 3}",
        "running: no worker for survey is alive; start one",
    ]
    for _ in range(2):
        lines(shell, f"signal {database} survey score 5 --key delivery-1")
    run = data(shell, f"show {database} survey")
    assert len(run["inbox"]) == 1
    assert run["progress"] == {"asked": 3}
    assert data(shell, f"check {database} purchases") == []
    python(f"end_survey({database!r})")
    assert lines(shell, f"result {database} survey") == ["5"]
    assert data(shell, f"prune {database} --older-than 0")["deleted"] == 1


@pytest.mark.search
def test_an_operator_sees_why_a_run_waits_and_sends_the_right_signal(shell: Shell) -> None:
    operate_a_survey(shell, "shop.db")


def test_the_commands_work_on_postgres(shell: Shell, postgres_url: str) -> None:
    operate_a_survey(shell, postgres_url)


@pytest.mark.search
@pytest.mark.parametrize("kind", ["file", pytest.param("postgres", marks=pytest.mark.process)])
def test_show_names_the_parent_and_lists_failed_children_first(
    shell: Shell, request: pytest.FixtureRequest, kind: str
) -> None:
    database = "shop.db" if kind == "file" else request.getfixturevalue("postgres_url")
    shell.write("purchases.py", ORDERS)
    python(f"take_tour({database!r})")
    assert "started by 'tour'" in lines(shell, f"show {database} visit/1")
    assert "children: 1 failed, 21 succeeded" in lines(shell, f"show {database} tour")
    children = data(shell, f"show {database} tour")["children"]
    assert children[0] == {"id": "visit/22", "state": "failed"}
    assert len(children) == 20


@pytest.mark.search
@pytest.mark.parametrize("kind", ["file", pytest.param("postgres", marks=pytest.mark.process)])
def test_show_lists_checkpoints_with_their_steps(
    shell: Shell, request: pytest.FixtureRequest, kind: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    database = "shop.db" if kind == "file" else request.getfixturevalue("postgres_url")
    monkeypatch.setattr("effactor.cli._run_reports._SHOWN_CHECKPOINTS", 4)
    shell.write("purchases.py", ORDERS)
    python(f"begin_work({database!r}, 3)")
    assert lines(shell, f"show {database} work")[:7] == [
        "0 TIME working(3)",
        "TIME checkpoint pay -> Receipt(total=2)",
        "TIME checkpoint scan -> a long value",
        "1 TIME call work(3, False) -> None",
        "TIME checkpoint pay -> Receipt(total=0)",
        "TIME checkpoint scan -> a long value",
        "2 earlier checkpoints are not shown",
    ]
    assert len(data(shell, f"show {database} work")["checkpoints"]) == 4


@pytest.mark.search
def test_show_says_in_words_whether_a_permit_was_granted(shell: Shell) -> None:
    shell.write("purchases.py", ORDERS)
    python("pass_door()")
    shown = lines(shell, "show shop.db door")
    assert [
        line.partition("TIME ")[2] for line in shown if re.search(r"(take a|TIME) permit", line)
    ] == [
        "take a permit of Limit 'door' -> granted",
        "take a permit of Limit 'door' -> waits in line",
        "permit of Limit 'door' -> granted, usable from TIME UTC",
    ]


@pytest.mark.search
def test_show_marks_a_takeover_and_its_repeated_step(shell: Shell) -> None:
    shell.write("purchases.py", ORDERS)
    python("crash_at_work()")
    takeover, repeated = [line for line in lines(shell, "show shop.db work") if line[:3] == "at "]
    assert takeover.startswith("at TIME: takeover by ")
    assert repeated == "at TIME: repeated call work(1, True)"
    marks = data(shell, "show shop.db work")["marks"]
    assert [mark["kind"] for mark in marks] == ["takeover", "repeated"]


def test_no_command_creates_tables_or_shows_the_password(
    shop: Shell, postgres_server: PostgresNode, postgres_url: str
) -> None:
    for command, error in {
        f"list {postgres_url}": "has no tables of effactor",
        f"prune {postgres_url}?schema=walets --older-than 1": "of effactor in the schema walets;",
        f"signal {postgres_url} a b": "has no tables of effactor",
        f"prune shop.db --older-than 1 --store {postgres_url}": "has no tables of effactor",
        f"list {postgres_url.replace('sesame', 'sesame2')}": "check the user and the password",
        f"list {postgres_url.replace('//', '/')}": "or a URL such as",
        f"{postgres_url} list": "no such command",
        f"list shop.db {postgres_url}": "unexpected extra argument",
        f"show shop.db {postgres_url}": "has no run with the id",
    }.items():
        said = shop.effactor("runs", *command.split())
        assert said.status == 2, command
        assert error in said.err
        assert "sesame" not in said.err
    tables = "SELECT tablename FROM pg_tables WHERE tablename LIKE 'effactor%'"
    assert not postgres_server.sql(tables, postgres_url)


@pytest.mark.search
def test_a_signal_without_a_value_is_confirmed_by_its_name(shop: Shell) -> None:
    assert lines(shop, "signal shop.db waiting note") == ["sent note"]
    assert lines(shop, "signal shop.db waiting note 0") == ["sent note: 0"]


@pytest.mark.search
def test_show_prints_steps_waits_and_the_inbox_without_the_code(shop: Shell) -> None:
    assert lines(shop, "signal shop.db waiting note", '"hello"') == ["sent note: 'hello'"]
    shown = lines(shop, "show shop.db waiting")
    assert re.fullmatch(r"1 TIME ask /.+ Charge\(cents=7\) -> Receipt\(total=7\)", shown.pop(1))
    assert shown == [
        "0 TIME order(7)",
        "2 TIME call abs(-1) -> 1",
        "waits for signal 'approved'",
        "pending since TIME: signal 'note' -> <7 characters>",
        "unread signals: 'note'",
        "running: no worker for order is alive; start one",
    ]
    assert lines(shop, "show shop.db paid")[-2] == "4 TIME succeeded -> Receipt(total=1)"
    assert lines(shop, "show shop.db declined")[-1] == "failed: Declined: too much"
    run = data(shop, "show shop.db waiting")
    assert [event["kind"] for event in run["events"]] == ["start", "step", "step"]
    assert run["state"] == "running"
    assert run["inbox"][0]["value"] == "<7 characters>"
    assert json.loads(lines(shop, "show shop.db waiting --format json")[0]) == run
    assert "purchases" not in sys.modules


@pytest.mark.search
def test_show_draws_the_diagram_of_a_trace(shop: Shell) -> None:
    drawn = lines(shop, "show shop.db waiting --format mermaid")
    assert drawn[:2] == ["sequenceDiagram", "participant p1 as waiting"]
    assert drawn[3:] == [
        "Note over p1: order(7)",
        "p1->>p2: Charge(cents=7)",
        "p2-->>p1: Receipt(total=7)",
        "Note over p1: call abs(-1) -#62; 1",
        "Note over p1: waits for signal 'approved'",
        "Note over p1: running#58; no worker for order is alive#59; start one",
    ]
    assert lines(shop, "show shop.db declined --format mermaid")[5].startswith("p2--xp1: failed")


@pytest.mark.search
def test_a_run_is_written_as_a_page_with_its_timeline(shop: Shell) -> None:
    page = "".join(lines(shop, "show shop.db waiting --format html"))
    assert page.startswith("<!DOCTYPE html>")
    assert "<details" in page
    assert "Receipt" in page
    assert "href=" not in page


@pytest.mark.search
def test_the_value_of_a_signal_is_json(shop: Shell) -> None:
    for wrong, words in {
        "FALSE": """line 1, column 1; to send a text, quote it twice, as in '"FALSE"'""",
        "yes": """'"yes"'""",
        "": "must be JSON",
        "NaN": "finite numbers",
        "[1e999]": "finite numbers",
    }.items():
        said = shop.effactor("runs", "signal", "shop.db", "waiting", "x", wrong)
        assert said.status == 2
        assert words in said.err
    for given, value in [([], None), (["true"], True), (['"yes"'], "yes"), (["--", "-5"], -5)]:
        assert data(shop, "signal shop.db waiting x", *given)["value"] == value
    lines(shop, "signal shop.db waiting x", '{"$tuple": [1]}')
    with closing(sqlite3.connect("shop.db")) as database:
        bodies = database.execute(
            "SELECT body FROM inbox WHERE run = 'waiting' AND n > 0 ORDER BY n"
        )
        values = [Values().loads(body) for [body] in bodies]
    assert values == [None, True, "yes", -5, {"$tuple": [1]}]


@pytest.mark.process
def test_an_owner_in_another_process_notices_signals_and_cancellations(shop: Shell) -> None:
    command = [sys.executable, "-c", "from purchases import *; asyncio.run(own())"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as owner:
        try:
            assert owner.stdout is not None
            assert owner.stdout.readline() == "owner\n"
            assert len(data(shop, "list shop.db")) == 4
            assert data(shop, "check shop.db purchases") == []
            lines(shop, "signal shop.db waiting approved [1,2]")
            assert data(shop, "cancel shop.db other")["id"] == "other"
            assert owner.communicate(timeout=30)[0] == "[1, 2]\nthe run 'other' was cancelled\n"
        finally:
            owner.kill()
    assert (
        "has ended already, as succeeded"
        in shop.effactor("runs", "cancel", "shop.db", "waiting").err
    )


@pytest.mark.search
def test_a_stuck_run_says_why_and_can_be_terminated(shop: Shell) -> None:
    python("resume([], 'waiting', lambda status: status.state == 'stuck')")
    assert lines(shop, "show shop.db waiting")[-1].startswith("stuck: its program order is not")
    [answer] = lines(shop, "cancel shop.db waiting", status=1)
    assert "its cancellation is stored, but has to wait: its program order is not" in answer
    assert data(shop, "terminate shop.db waiting")["state"] == "cancelled"


@pytest.mark.search
def test_check_names_the_runs_that_new_code_would_stop(shop: Shell) -> None:
    for code in ("purchases", "purchases:order", "purchases:PROGRAMS", "purchases purchases:order"):
        verdict, checked, not_covered = lines(shop, f"check shop.db {code}")
        assert checked.startswith("checked states: ")
        assert verdict == "no run would be stuck"
        assert not_covered.startswith("not covered: what lies ahead")
    shop.write("changed.py", ORDERS.replace("abs, -1", "abs, -2"))
    line, _, _ = lines(shop, "check shop.db changed", status=1)
    assert line.startswith("the run 'waiting' is stuck: at event 2 its journal has")
    assert [run["id"] for run in data(shop, "check shop.db changed", status=1)] == ["waiting"]
    assert sql("SELECT state FROM runs WHERE id = 'waiting'") == [("running",)]


@pytest.mark.search
def test_result_prints_how_a_run_has_ended_and_does_not_wait(shop: Shell) -> None:
    assert lines(shop, "result shop.db paid") == ["Receipt(total=1)"]
    assert "Declined" in lines(shop, "result shop.db declined", status=1)[0]
    assert lines(shop, "result shop.db waiting", status=1) == [
        "no result yet: the run is running: no worker for order is alive; start one"
    ]
    assert data(shop, "result shop.db paid")["state"] == "succeeded"


@pytest.mark.search
def test_a_verb_that_does_not_fit_says_why(shop: Shell) -> None:
    for command, why in {
        "resume paid": "has ended as succeeded",
        "fail waiting": "is running, and not stuck",
        "terminate declined": "has ended already, as failed",
        "resume declined --all": "has ended as failed",
        "cancel waiting --all": "is running, and has no cause",
    }.items():
        verb, *arguments = command.split()
        refusal = shop.effactor("runs", verb, "shop.db", *arguments)
        assert refusal.status == 2
        assert why in refusal.err


@pytest.mark.search
def test_show_and_check_tell_of_the_exception_of_a_stuck_run(shop: Shell) -> None:
    python("begin_jobs()")
    shown = lines(shop, "show shop.db job-b")
    assert {"permits: 'jobs'", "step: call float('b')"} <= set(shown)
    assert any(line.startswith("key: job-b/") for line in shown)
    assert "Traceback (most recent call last):" in shown
    assert lines(shop, "check shop.db purchases")[1] == "apart from that, stuck at an exception: 4"


def test_show_prints_the_traceback_of_a_step_once(shell: Shell) -> None:
    shell.write("purchases.py", ORDERS)
    python("begin_shipping()")
    shown = lines(shell, "show shop.db ship")
    assert sum("(most recent call last)" in line for line in shown) == 1
    assert sum(line.endswith(", in weigh") for line in shown) == 1


@pytest.mark.search
@pytest.mark.parametrize("verb", ["resume", "fail", "terminate"])
def test_a_verb_for_all_runs_of_a_cause_first_says_how_many(
    shop: Shell, verb: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    python("begin_jobs()")
    monkeypatch.setattr(sys, "stdin", io.StringIO("n\n"))
    declined = shop.effactor("runs", verb, "shop.db", "job-a2", "--all")
    assert declined.err.startswith(f"{verb} 3 runs of job: its step `int` has raised ValueError")
    assert len(data(shop, "list shop.db --state stuck")) == 4
    done = shop.effactor("runs", verb, "shop.db", "job-a2", "--all", "--yes")
    assert done.out == f"{verb}: stored for 3 of 3 runs\n"
    assert [run["id"] for run in data(shop, "list shop.db --state stuck")] == ["job-b"]


RIDES = """
from effactor import Effect, handle, on, perform

@dataclass
class Notify(Effect[int]):
    pass

production = handle(on(Notify)(lambda effect: free_call(abs, -1)))
plain = handle(on(Notify)(lambda effect: 1))

@program
def ride():
    yield from perform(Notify())
    yield from free_wait_for_signal("go")

async def begin_ride():
    async with ActorSystem() as system, Durable(
        system, "shop.db", [ride], handlers=production
    ) as durable:
        await durable.start(ride(), id="ride")
        await until(durable, "ride", lambda status: "go" in str(status.waits))
"""


def test_check_takes_what_handle_returns(shell: Shell) -> None:
    shell.write("purchases.py", ORDERS + RIDES)
    python("begin_ride()")
    with_handlers = lines(shell, "check shop.db purchases --handlers purchases:production")
    assert with_handlers[0] == "no run would be stuck"
    assert "pass those handlers here too" in lines(shell, "check shop.db purchases", status=1)[0]
    with_plain = lines(shell, "check shop.db purchases --handlers purchases:plain", status=1)
    assert "its handler of Notify has returned no program" in with_plain[0]


@pytest.mark.search
def test_check_takes_renames_and_shared_objects(shop: Shell) -> None:
    waits = "lambda status: 'approved' in str(status.waits)"
    python(f"resume(PROGRAMS, 'client', {waits}, order(1, CLIENTS['bank']))")
    shop.write(
        "purchases.py", ORDERS.replace("Receipt", "Bill") + "OLD = {'purchases.Receipt': Bill}"
    )
    renames = "--renames purchases:OLD"
    shared = "--shared purchases:CLIENTS"
    said = shop.effactor("runs", *f"check shop.db purchases {shared} --json".split())
    assert said.status == 1
    assert len(json.loads(said.out)) == 2
    assert "that cannot be read: 3" in said.err  # replies have the old class, too
    assert len(data(shop, f"check shop.db purchases {renames}", status=1)) == 1
    assert data(shop, f"check shop.db purchases {renames} {shared}") == []


@pytest.mark.search
@pytest.mark.parametrize(("short", "long"), [("1w", "2w"), ("9.5d", "11d"), ("239h", "241h")])
def test_prune_deletes_old_ended_runs(shop: Shell, short: str, long: str) -> None:
    sql("UPDATE runs SET started = started - 20 * 86400, state_changed = state_changed - 864000")
    for age in (long, "14401m", "864100s", "864100"):
        assert data(shop, f"prune shop.db --older-than {age}")["deleted"] == 0
    assert lines(shop, f"prune shop.db --older-than {short}") == ["deleted runs: 2"]
    assert sql("SELECT id FROM runs") == [("waiting",)]


@pytest.mark.search
def test_prune_prints_all_that_it_has_deleted(shop: Shell) -> None:
    sql("INSERT INTO actors (name, version) VALUES ('failed at once', 1)")
    sql("INSERT INTO limits (name, size, per, idle_at) VALUES ('unused', 1, 1, 0)")
    sql("INSERT INTO signal_keys VALUES ('waiting', 'key', 'read before Again', 1, 0)")
    sql("UPDATE runs SET generation = 1")
    assert lines(shop, "prune shop.db --older-than 0") == [
        "deleted runs: 2",
        "deleted replies: 3",
        "deleted signal keys: 1",
        "deleted actors without a state: 1",
        "deleted unused limits: 1",
    ]


@pytest.mark.search
def test_prune_names_a_run_that_holds_replies_back(shop: Shell) -> None:
    sql("UPDATE runs SET state = 'stuck' WHERE id = 'waiting'")
    *_, last_line = lines(shop, "prune shop.db --older-than 0")
    assert last_line.endswith("are kept, because the run 'waiting' is stuck; repair it, or end it")
    assert data(shop, "prune shop.db --older-than 0") == {
        "deleted": 0,
        "deleted_replies": 0,
        "deleted_signal_keys": 0,
        "deleted_actors_without_a_state": 0,
        "deleted_unused_limits": 0,
        "held_back_by": "waiting",
    }
    assert data(shop, "prune shop.db --older-than 1d")["held_back_by"] is None


@pytest.mark.search
def test_prune_deletes_the_replies_in_another_store(shell: Shell) -> None:
    shell.write("purchases.py", ORDERS)
    python("fill(store='cards.db')")
    sql("UPDATE replies SET at = at - 1000", "cards.db")
    lines(shell, "prune shop.db --older-than 15m --store cards.db")
    assert sql("SELECT * FROM replies", "cards.db") == []


def test_prune_deletes_the_old_replies_in_postgres(
    shell: Shell, postgres_server: PostgresNode, postgres_url: str
) -> None:
    shell.write("purchases.py", ORDERS)
    python(f"fill(store={postgres_url!r})")
    all_rows = (
        "SELECT id FROM effactor_replies UNION ALL SELECT state FROM effactor_actors ORDER BY 1"
    )
    young = postgres_server.sql(all_rows, postgres_url)
    assert young
    old = "INSERT INTO effactor_replies SELECT 'b', n, 1, '', '' FROM generate_series(0, 5000) n"
    postgres_server.sql(old, postgres_url)
    prune = "prune shop.db --older-than 1d --store"
    lines(shell, f"{prune} {postgres_url}")
    assert postgres_server.sql(all_rows, postgres_url) == young
    for wrong in f"{postgres_url}x", postgres_url.replace("//", "/"):
        said = shell.effactor("runs", *prune.split(), wrong)
        assert said.status == 2
        assert said.err.count("\n") == 1
        assert "sesame" not in said.err


@pytest.mark.search
def test_stored_text_has_no_control_characters(shop: Shell) -> None:
    evil = "'a' || char(27, 10, 13, 127, 155, 8238) || 'b'"
    waits = f"json_array(json_array('0', 'step', {evil}))"
    sql(f"UPDATE runs SET call = {evil}, reason = {evil}")  # noqa: S608
    sql(f"UPDATE events SET what = {evil}, body = {evil}, waits = {waits}")  # noqa: S608
    shows = [f"show shop.db waiting --format {name}" for name in ("text", "mermaid", "html")]
    for command in ("list shop.db", "list shop.db --json", "show shop.db paid --json", *shows):
        said = shop.effactor("runs", *command.split())
        assert said.status == 0
        assert said.out.replace("\n", "").isprintable()
    assert len(lines(shop, "list shop.db")) == 4  # three runs, and the missing worker


@pytest.mark.search
def test_wrong_input_is_one_line(shop: Shell, monkeypatch: pytest.MonkeyPatch) -> None:
    shop.write("empty.db", "")
    sql("CREATE TABLE other (x)", "other.db")
    sql("VACUUM INTO 'newer.db'")
    sql("PRAGMA application_id = 1162232131", "newer.db")
    sql("PRAGMA user_version = 99", "newer.db")
    monkeypatch.setattr(sqlite, "LOCK_TIMEOUT", 0.05)
    with closing(sqlite3.connect("shop.db", isolation_level=None)) as other:
        other.execute("BEGIN IMMEDIATE")
        locked = shop.effactor("runs", "cancel", "shop.db", "waiting")
    assert locked.status == 2
    assert locked.err.count("\n") == 1
    assert "another process has locked it" in locked.err
    for command, error in {
        "": "missing command",
        "list missing.db": "'missing.db' does not exist",
        "prune shop.db --older-than 1 --store missing.db": "'missing.db' does not exist",
        "list .": "is not a file",
        "list temporal://localhost:7233/default/shop": "temporal workflow list",
        "list shop.db --since yesterday": "--since must be an age",
        "list shop.db --since 99999999w": "--since must be an age",
        "list shop.db --after nobody": "has no run with the id 'nobody'",
        "list empty.db": "empty.db is empty",
        "list purchases.py": "it is not a file of effactor",
        "list other.db": "it is not a file of effactor",
        "list newer.db": "it has format 99",
        "list shop.db --state done": "'done' is not one of 'running', ",
        "show shop.db nobody": "has no run with the id 'nobody'",
        "signal shop.db nobody x": "has no run with the id 'nobody'",
        "terminate shop.db nobody": "has no run with the id 'nobody'",
        "signal shop.db paid x": "the run 'paid' has ended",
        "signal shop.db waiting x {a:1}": "value must be JSON",
        "signal shop.db waiting x False": "value must be JSON",
        "prune shop.db --older-than 1month": "--older-than must be seconds, or such as",
        "requests shop.db --retry 1 --discard 2": "not both",
        "prune shop.db": "missing option '--older-than'",
        "check shop.db nowhere": "there is no module 'nowhere'",
        "check shop.db purchases:Card": "programs must be functions with @program",
        "check shop.db purchases --renames purchases:Card": "renames must be a mapping",
    }.items():
        said = shop.effactor("runs", *command.split())
        assert said.status == 2, command
        assert said.out == "", command
        assert said.err.count("\n") == 1, command
        assert error in said.err
    assert not (shop.folder / "missing.db").exists()
    assert not (shop.folder / "empty.db").read_bytes()
    assert sql("SELECT * FROM inbox") == []


@pytest.mark.search
def test_a_run_of_a_later_release_is_listed_signalled_and_cancelled(shop: Shell) -> None:
    sql("UPDATE runs SET format = 99 WHERE id = 'waiting'")
    assert "has format 99, and effactor" in " ".join(lines(shop, "list shop.db"))
    for verb in "show", "result", "progress", "resume", "fail", "terminate":
        assert "has format 99" in shop.effactor("runs", verb, "shop.db", "waiting").err
    for verb in "resume", "fail", "terminate":
        assert "has format 99" in shop.effactor("runs", verb, "shop.db", "waiting", "--all").err
    lines(shop, "signal shop.db waiting approved")
    lines(shop, "cancel shop.db waiting")
    assert sql("SELECT kind FROM inbox ORDER BY n") == [("signal",), ("cancel",)]
