"""The tests that run inside of the project, with pytest-django. test_project.py starts them."""

import asyncio
import logging
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext, suppress
from dataclasses import dataclass, field, make_dataclass
from functools import partial
from typing import Any

import pytest
from asgiref.sync import sync_to_async
from django.core import checks
from django.core.management import call_command
from django.db import IntegrityError, OperationalError, connection, connections, transaction
from django.test import Client
from shop.models import Order
from shop.workflows import DAY, echo, fulfil, of_test, pay, top_up

from effactor import (
    ActorSystem,
    Program,
    Succeeded,
    free_call,
    free_thread,
    free_wait_for_signal,
    gather,
    program,
)
from effactor.django import atomic, durable, worker
from effactor.django._worker import work
from effactor.django.models import TransactionRecord
from effactor.errors import RunStuck, Unencodable
from effactor.programs import free_cron, step_progress
from effactor.testing import crash_sweep
from effactor.topics import topic
from effactor_interpreters.durable.performing.performer import Performer
from shop import workflows

commits = pytest.mark.django_db(transaction=True, databases=["default", "other"])
never_commits = pytest.mark.django_db
IS_ON_POSTGRES = connection.vendor == "postgresql"
WAIT = 60  # seconds


def ids() -> list[str]:
    return [run.id for run in durable.runs()]


def paid() -> list[int]:
    return [order.paid for order in Order.objects.all()]


def in_another_request(view: Callable[[], object]) -> None:
    with ThreadPoolExecutor(1) as pool:
        try:
            pool.submit(view).result(WAIT)
        finally:
            pool.submit(connections.close_all)


# ---------------------------------------------------------------- views


@commits
@pytest.mark.parametrize("cents", [10, 20])  # the second finds nothing of the first
def test_a_start_and_a_signal_count_exactly_if_their_transaction_commits(cents: int) -> None:
    with transaction.atomic():
        Order.objects.create(id=1)
        durable.start(fulfil(1), id="kept")
        with suppress(KeyError), transaction.atomic():
            durable.start(fulfil(1), id="in a savepoint")
            durable.signal("kept", "shipped", 1000)
            raise KeyError
        assert ids() == []
    with transaction.atomic():
        durable.start(fulfil(1), id="undone")
        durable.signal("kept", "shipped", 1000)
        transaction.set_rollback(True)
    with transaction.atomic():
        durable.signal("kept", "shipped", cents, key="event")
    assert ids() == ["kept"]
    with worker():
        assert durable.result("kept", timeout=WAIT) == "shipped"
    assert paid() == [1 + cents]


@commits
def test_one_transaction_may_start_and_signal_a_run() -> None:
    with transaction.atomic():
        durable.start(fulfil(1), id="r")
        durable.start(fulfil(1), id="r")
        with pytest.raises(ValueError, match=r"belongs to fulfil\(1\), not to fulfil\(2\)"):
            durable.start(fulfil(2), id="r")
        durable.signal("r", "shipped", 1)
    with worker():
        assert durable.run(fulfil(1), id="r", timeout=WAIT) == "shipped"


@commits
def test_a_later_change_of_an_argument_is_not_stored() -> None:
    values = [1]
    with transaction.atomic():
        durable.start(echo(values), id="r")
        durable.signal("r", "value", values)
        values.append(2)
    with worker():
        assert durable.result("r", timeout=WAIT) == [1, 1]


@commits
@pytest.mark.parametrize("has_connected", [False, True])
def test_a_transaction_that_is_managed_by_hand_is_refused(
    monkeypatch: pytest.MonkeyPatch, *, has_connected: bool
) -> None:
    def view() -> None:
        try:
            if has_connected:
                connection.ensure_connection()
            durable.start(fulfil(1), id="r")
        finally:
            connections.close_all()

    with monkeypatch.context() as patch, ThreadPoolExecutor(1) as thread:
        patch.setitem(connection.settings_dict, "AUTOCOMMIT", value=False)
        with pytest.raises(RuntimeError, match="start: autocommit is off"):
            thread.submit(view).result()
    assert ids() == []


@commits
def test_a_wrong_call_is_refused_before_the_commit() -> None:
    @program
    def unknown() -> Any:
        yield from pay(1, 1)

    durable.start(fulfil(1), id="open")
    durable.start(fulfil(1), id="ended")
    durable.signal("ended", "shipped", key="seen")
    durable.terminate("ended")
    with transaction.atomic():
        order = Order.objects.create()
        with pytest.raises(ValueError, match=r"unknown is not among.* EFFACTOR_WORKFLOWS"):
            durable.start(unknown(), id="r")
        with pytest.raises(Unencodable, match="Order belongs to Django's ORM"):
            durable.start(fulfil(order), id="r")
        with pytest.raises(ValueError, match=r"belongs to fulfil\(1\)"):
            durable.start(fulfil(2), id="open")
        with pytest.raises(Unencodable, match="QuerySet belongs to Django's ORM"):
            durable.signal("open", "shipped", Order.objects.all())
        with pytest.raises(LookupError, match="has no run"):
            durable.signal("r", "shipped")
        with pytest.raises(ValueError, match="key must not be empty"):
            durable.signal("open", "shipped", key="")
        with pytest.raises(ValueError, match="key must have at most 10000 characters"):
            durable.signal("open", "shipped", key="k" * 10_001)
        with pytest.raises(ValueError, match="name must not contain NUL"):
            durable.signal("open", "shipped\0")
        with pytest.raises(ValueError, match="id must be printable"):
            durable.start(fulfil(2), id="r\0")
        with pytest.raises(LookupError, match="'ended' has ended"):
            durable.signal("ended", "shipped", key="new")
        durable.signal("ended", "shipped", key="seen")
    assert paid() == [0]
    assert ids() == ["open", "ended"]


@commits
def test_a_run_that_ends_right_after_the_commit_lists_its_signal_as_unread() -> None:
    durable.start(fulfil(1), id="r")
    with transaction.atomic():
        transaction.on_commit(partial(durable.terminate, "r"))
        durable.signal("r", "shipped")
    assert durable.status("r").unread_signals == ("shipped",)


@commits
def test_a_signal_whose_run_is_pruned_before_the_commit_is_logged(
    caplog: pytest.LogCaptureFixture,
) -> None:
    durable.start(fulfil(1), id="r")
    with transaction.atomic():
        durable.signal("r", "shipped")
        in_another_request(lambda: (durable.terminate("r"), durable.prune(0)))
    assert ids() == []
    assert "the run was pruned before the signal reached it" in caplog.text


@commits
def test_a_run_continues_after_the_timeout_of_its_caller() -> None:
    with pytest.raises(TimeoutError, match="and continues"):
        durable.run(fulfil(1), id="r", timeout=0.01)
    assert durable.status("r").state == "running"


@commits
def test_no_call_waits_for_the_commit_of_its_own_transaction() -> None:
    durable.start(fulfil(1), id="old")
    durable.start(fulfil(1), id="other")
    with transaction.atomic():
        durable.start(fulfil(1), id="new")
        durable.signal("old", "shipped")
        for call in durable.result, durable.cancel, durable.terminate, durable.resume, durable.fail:
            with pytest.raises(RuntimeError, match=r"has started the run 'new'.* after the atomic"):
                call("new")
            with pytest.raises(RuntimeError, match="has signalled the run 'old'"):
                call("old")
        for call in durable.status, durable.history:
            with pytest.raises(RuntimeError, match="has started the run 'new'"):
                call("new")
            call("old")
        with pytest.raises(RuntimeError, match="run: the open transaction would start"):
            durable.run(fulfil(1), id="third")
        with pytest.raises(LookupError):
            durable.status("third")
        assert durable.terminate("other")
        transaction.on_commit(partial(durable.terminate, "new"))
    assert durable.status("new").state == "cancelled"


@never_commits
def test_a_test_that_never_commits_is_told_so(
    client: Client, django_capture_on_commit_callbacks: Any
) -> None:
    with django_capture_on_commit_callbacks(execute=True):
        assert client.post("/orders/1").status_code == 200
    assert ids() == []
    for call in durable.status, durable.result:
        with pytest.raises(RuntimeError, match=r"django_db\(transaction=True\)"):
            call("order-1")
    with pytest.raises(RuntimeError, match=r"django_db\(transaction=True\)"), worker():
        pass


@commits
async def test_an_async_view_is_told_of_sync_to_async() -> None:
    with pytest.raises(RuntimeError, match=r"await sync_to_async\(durable.start\)"):
        durable.start(fulfil(1), id="r")
    await sync_to_async(durable.start)(fulfil(1), id="r")
    assert await sync_to_async(ids)() == ["r"]
    with pytest.raises(RuntimeError, match="worker: it would block"), worker():
        pass


@commits
def test_djangos_connection_can_be_passed_on_postgres() -> None:
    words = "no open transaction" if IS_ON_POSTGRES else "leads to sqlite"
    with pytest.raises(ValueError, match=words):
        durable.start(fulfil(1), id="r", connection=connection)
    if IS_ON_POSTGRES:
        with transaction.atomic():
            durable.start(fulfil(1), id="r", connection=connection)
            with pytest.raises(RuntimeError, match="has started the run 'r'"):
                durable.cancel("r")
            transaction.set_rollback(True)
            with pytest.raises(transaction.TransactionManagementError):
                durable.start(fulfil(1), id="r", connection=connection)
    else:
        with transaction.atomic(), pytest.raises(ValueError, match=words):
            durable.start(fulfil(1), id="r", connection=connection)
    assert ids() == []


@commits
@pytest.mark.parametrize("block", [nullcontext, transaction.atomic])
def test_the_connection_of_another_database_is_refused(block: Any) -> None:
    durable.start(fulfil(1), id="old")
    with block(), transaction.atomic(using="other"):
        with pytest.raises(ValueError, match="leads to sqlite"):
            durable.start(fulfil(1), id="new", connection=connections["other"])
        with pytest.raises(ValueError, match="leads to sqlite"):
            durable.signal("old", "shipped", connection=connections["other"])


# ---------------------------------------------------------------- rounds


@commits
def test_a_rollback_leaves_neither_the_signal_nor_the_round(client: Client) -> None:
    def send(cents: int) -> None:
        before = durable.runs()
        client.post(f"/orders/1/add/{cents}?undo")
        with transaction.atomic():  # so the view has a savepoint
            client.post(f"/orders/1/add/{cents}?undo")
        assert durable.runs() == before
        for _ in "sent", "repeated":
            client.post(f"/orders/1/add/{cents}")

    Order.objects.create(id=1)
    for first, second in (1, 10), (100, 1000):
        send(first)
        send(second)
        with worker():
            durable.result("top-up-1", timeout=WAIT)
    assert paid() == [1111]
    assert durable.status("top-up-1").rounds == 4


@commits
def test_signals_whose_round_ends_before_the_commit_begin_the_next_rounds() -> None:
    def end_round() -> None:
        with worker():
            assert durable.result("r", timeout=WAIT) == [0, 1]

    durable.signal("r", "value", [1], start=echo([0]))
    with transaction.atomic():
        durable.signal("r", "value", [2], key="second")
        durable.signal("r", "value", [3])
        in_another_request(end_round)
    durable.signal("r", "value", [2], key="second")
    with worker():
        assert durable.result("r", timeout=WAIT) == [0, 3]
    assert durable.status("r").rounds == 3


@commits
def test_a_signal_whose_round_is_terminated_before_the_commit_waits() -> None:
    durable.signal("r", "value", [1], start=echo([0]))
    with transaction.atomic():
        durable.signal("r", "value", [2])
        in_another_request(partial(durable.terminate, "r"))
    status = durable.status("r")
    assert (status.state, status.waiting_signals) == ("cancelled", 2)


@commits
def test_a_wrong_start_of_a_round_is_refused_before_the_commit() -> None:
    durable.start(fulfil(1), id="open")
    durable.start(fulfil(1), id="ended")
    durable.terminate("ended")
    with transaction.atomic():
        durable.start(fulfil(1), id="new")
        for run in "open", "ended", "new":
            with pytest.raises(ValueError, match=r"belongs to fulfil\(1\), .* runs only once"):
                durable.signal(run, "cents", start=top_up(1))
        with pytest.raises(TypeError, match="signal: start must be"):
            durable.signal("r", "cents", start=top_up)
        with pytest.raises(Unencodable, match="belongs to Django's ORM"):
            durable.signal("r", "cents", start=top_up(Order()))
    assert ids() == ["open", "ended", "new"]


@commits
def test_later_calls_of_a_transaction_see_the_round_that_it_begins() -> None:
    for order in 1, 2:  # a new id, and an ended id
        with transaction.atomic():
            durable.signal("r", "cents", key=str(order), start=top_up(order))
            durable.signal("r", "cents", start=top_up(9))
            durable.start(top_up(order), id="r")
            durable.signal("r", "cents", start=top_up(9))
            durable.signal("r", "cents")
            with pytest.raises(ValueError, match=rf"belongs to top_up\({order}\), not to"):
                durable.start(top_up(9), id="r")
            with pytest.raises(RuntimeError, match="has signalled the run 'r'"):
                durable.result("r")
        assert durable.status("r").waiting_signals == 4 * order
        durable.terminate("r")
    with transaction.atomic():
        durable.signal("r", "cents", key="1", start=top_up(1))  # a repetition begins no round
        with pytest.raises(LookupError, match="has ended"):
            durable.signal("r", "cents")


@commits
def test_a_signal_to_an_open_round_does_not_change_the_program_of_its_id() -> None:
    durable.signal("r", "cents", start=top_up(1))
    with transaction.atomic():
        durable.signal("r", "cents", start=top_up(9))
        with pytest.raises(ValueError, match=r"belongs to top_up\(1\), not to"):
            durable.start(top_up(9), id="r")


@commits
@pytest.mark.parametrize("block", [nullcontext, transaction.atomic])
def test_a_round_gets_its_arguments_as_they_were_at_the_signal(block: Any) -> None:
    values = [1]
    with block():
        durable.signal("r", "value", values, start=echo(values))
        values.append(2)
    with worker():
        assert durable.result("r", timeout=WAIT) == [1, 1]


# ---------------------------------------------------------------- steps


def durably(step: Callable[[], Program[Any]], run: str = "r") -> Any:
    """Return the result of a step, or raise its exception."""
    workflows.STEPS[:] = [step]
    with worker():
        try:
            return durable.run(of_test(), id=run, timeout=WAIT)
        except RunStuck:
            durable.fail(run)
            return durable.result(run, timeout=WAIT)


def live(step: Callable[[], Program[Any]]) -> Any:
    async def main() -> Any:
        async with ActorSystem() as system:
            return await system.run_free(step())

    return asyncio.run(main())


def execute(sql: str, database: str = "default") -> None:
    with connections[database].cursor() as cursor:
        cursor.execute(sql)


def catch(function: Callable[[], object]) -> None:
    with suppress(Exception):
        function()


def duplicate() -> None:
    Order.objects.create(id=1)


MISUSES: dict[str, tuple[Callable[[], object], str]] = {
    "commit": (transaction.commit, "has tried to commit"),
    "rollback": (transaction.rollback, "has tried to commit or to roll back"),
    "COMMIT": (partial(execute, "COMMIT"), "has tried to commit"),
    "ROLLBACK": (partial(execute, "ROLLBACK"), "has ended its transaction"),
    "caught COMMIT": (partial(catch, partial(execute, "COMMIT")), "has tried to commit"),
    "set_rollback": (partial(transaction.set_rollback, True), "has called set_rollback"),
    "caught error": (partial(catch, duplicate), "has caught a database error"),
    "query after it": (lambda: (catch(duplicate), paid()), "has caught a database error"),
    "inner step": (partial(pay, 1, 1), "has called pay, which is an @atomic, too"),
    "other database": (partial(execute, "CREATE TABLE t (n)", "other"), "the database 'other'"),
}
if IS_ON_POSTGRES:
    MISUSES |= {
        "caught error of SQL": (partial(catch, partial(execute, "SELECT 1/0")), "has caught a"),
        "close": (connections.close_all, "has ended its transaction"),
        "query after close": (lambda: (connection.close(), paid()), "has ended its transaction"),
    }


@commits
@pytest.mark.parametrize("run", [durably, live])
@pytest.mark.parametrize("name", MISUSES)
def test_a_function_that_spoils_its_transaction_commits_nothing(name: str, run: Any) -> None:
    misuse, words = MISUSES[name]
    callbacks: list[None] = []

    @atomic
    def order() -> None:
        Order.objects.create(id=1)
        transaction.on_commit(partial(callbacks.append, None))
        misuse()

    with pytest.raises(RuntimeError, match=f"order: nothing was committed, because .*{words}"):
        run(order)
    assert paid() == callbacks == []


@commits
@pytest.mark.parametrize("run", [durably, live])
@pytest.mark.parametrize("result", [Order.objects.get, Order.objects.all])
def test_a_result_of_the_orm_commits_nothing(result: Any, run: Any) -> None:
    @atomic
    def order() -> object:
        Order.objects.create()
        return {"orders": [result()]}

    with pytest.raises(TypeError, match=r"nothing was committed: \w+ belongs to Django's ORM"):
        run(order)
    assert paid() == []


@commits
def test_a_function_may_use_savepoints_read_elsewhere_and_start_runs() -> None:
    @atomic
    def order() -> int:
        Order.objects.create(id=1)
        with suppress(IntegrityError), transaction.atomic():
            duplicate()
        execute(" select 1", "other")
        durable.start(fulfil(2), id="started")
        return Order.objects.count()

    assert durably(order) == 1
    assert ids() == ["r", "started"]


@commits
def test_callbacks_run_once_after_the_commit_and_cannot_fail_the_step(
    caplog: pytest.LogCaptureFixture,
) -> None:
    seen: list[object] = []

    @atomic
    def order() -> str:
        transaction.on_commit(lambda: 1 / 0)
        transaction.on_commit(lambda: seen.append((connection.in_atomic_block, paid())))
        with suppress(KeyError), transaction.atomic():
            transaction.on_commit(partial(seen.append, "undone"))
            raise KeyError
        Order.objects.create()
        return "done"

    assert durably(order) == "done"
    assert seen == [(False, [0])]
    [record] = [each for each in caplog.records if each.levelno == logging.ERROR]
    assert record.getMessage() == "order has committed, but its on_commit callback has raised"


@commits
def test_a_step_that_is_built_and_not_run_stops_its_run() -> None:
    @program
    def forgetful() -> Any:
        build = pay  # so that the source does not show the mistake
        build(1, 1)
        yield from pay(1, 2)

    workflows.STEPS[:] = [forgetful]
    with worker(), pytest.raises(RunStuck, match=r"builds the program `.*pay\(1, 1\)`"):
        durable.run(of_test(), id="r", timeout=WAIT)


@commits
def test_no_async_step_waits_for_the_query_of_another() -> None:
    has_begun = threading.Event()
    may_end = threading.Event()

    def query() -> None:
        has_begun.set()
        may_end.wait(WAIT)

    async def report() -> None:
        await sync_to_async(query)()

    async def other() -> None:
        await asyncio.to_thread(has_begun.wait, WAIT)

    def steps() -> Program[Any]:
        is_first = free_call(other).then(free_call(may_end.set))
        return gather([free_call(report), is_first.timeout(WAIT / 2)])

    durably(steps)


@commits
def test_a_step_that_gets_no_connection_tries_again(monkeypatch: pytest.MonkeyPatch) -> None:
    Order.objects.create(id=1)
    wrapper = type(connections["default"])
    connect = wrapper.get_new_connection
    refusals = [wrapper.Database.OperationalError("too many clients")]

    def refuse_once(self: object, options: object) -> object:
        if refusals:
            raise refusals.pop()
        return connect(self, options)

    monkeypatch.setattr(wrapper, "get_new_connection", refuse_once)
    with nullcontext() if IS_ON_POSTGRES else pytest.raises(OperationalError):
        durably(partial(pay, 1, 1))
    assert paid() == [1 if IS_ON_POSTGRES else 0]


@commits
def test_a_missing_table_names_the_migration() -> None:
    execute("ALTER TABLE effactor_transactions RENAME TO elsewhere")
    try:
        with pytest.raises(RuntimeError, match=r'is missing; .* run "manage.py migrate"'):
            durably(partial(pay, 1, 1))
    finally:
        execute("ALTER TABLE elsewhere RENAME TO effactor_transactions")


@commits
def test_a_connection_without_autocommit_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    connection.ensure_connection()
    monkeypatch.setitem(connection.settings_dict, "AUTOCOMMIT", value=False)
    with pytest.raises(ValueError, match="has AUTOCOMMIT off"):
        live(partial(pay, 1, 1))


async def asynchronous() -> None: ...


@pytest.mark.parametrize(
    ("function", "words"), [(asynchronous, "must be a plain def"), ("default", "must decorate")]
)
def test_what_cannot_be_atomic_is_refused_at_once(function: Any, words: str) -> None:
    with pytest.raises(TypeError, match=words):
        atomic(function)


# ---------------------------------------------------------------- settings


@pytest.mark.parametrize(
    ("value", "words"),
    [
        (None, "must list the names of the modules"),
        ("shop.workflows", "must list the names of the modules"),
        ([fulfil], "must list the names of the modules"),
        (["shop.workflow"], "'shop.workflow', which is not a module"),
        (["shop.workflows.fulfil"], "which is not a module"),
        (["shop.models"], "has no function with @program"),
    ],
)
def test_djangos_check_explains_a_wrong_setting(settings: Any, value: object, words: str) -> None:
    settings.EFFACTOR_WORKFLOWS = value
    [error] = checks.run_checks()
    assert words in error.msg


@dataclass
class Price:
    cents: int


RENAMES = {f"{__name__}.Price.euros": lambda old: {"cents": 100 * old["euros"]}}


def old_price(monkeypatch: pytest.MonkeyPatch) -> Any:
    """Put an earlier version of `Price` in its place, and return a value of that."""
    old = make_dataclass("Price", ["euros"], module=__name__)
    monkeypatch.setitem(globals(), "Price", old)
    return old(5)


@commits
@pytest.mark.parametrize("setting", [RENAMES, f"{__name__}.RENAMES"], ids=["dict", "path"])
def test_renames_reach_the_check_the_worker_and_the_client(settings: Any, setting: Any) -> None:
    with pytest.MonkeyPatch.context() as patch:
        durable.start(echo([old_price(patch)]), id="r")
        durable.signal("r", "value", [])
    with pytest.raises(SystemExit, match="1"):
        call_command("effactor", "check")
    settings.EFFACTOR_RENAMES = setting
    call_command("effactor", "check")
    with worker():
        assert durable.result("r", timeout=WAIT) == [Price(500)]
    with pytest.MonkeyPatch.context() as patch:
        settings.EFFACTOR_RENAMES = None
        durable.start(echo([old_price(patch)]), id="ended")
        durable.signal("ended", "value", [])
        with worker():
            durable.result("ended", timeout=WAIT)
    settings.EFFACTOR_RENAMES = setting
    assert durable.result("ended") == [Price(500)]


@never_commits
def test_renames_reach_the_eager_worker(settings: Any) -> None:
    settings.EFFACTOR_RENAMES = RENAMES
    workflows.STEPS[:] = [lambda: free_wait_for_signal("price", type=Price)]
    with worker(eager=True):
        durable.start(of_test(), id="r")
        durable.signal("r", "price", {"euros": 5})
        assert durable.result("r") == Price(500)


@atomic
def quote() -> Price:
    return Price(500)


@commits
def test_the_check_decodes_the_result_that_an_open_step_has_committed(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    perform = Performer.perform
    has_committed = threading.Event()

    async def lose_outcome(*args: Any, **kwargs: Any) -> None:
        await perform(*args, **kwargs)
        has_committed.set()
        raise asyncio.CancelledError

    monkeypatch.setattr(Performer, "perform", lose_outcome)
    workflows.STEPS[:] = [quote]
    with worker():
        durable.start(of_test(), id="r")
        assert has_committed.wait(WAIT)
    call_command("effactor", "check")
    monkeypatch.delitem(globals(), "Price")
    with pytest.raises(SystemExit, match="1"):
        call_command("effactor", "check")
    assert "it has committed, but its result cannot be read" in capsys.readouterr().out


@pytest.mark.parametrize("wrong", ["shop.nowhere.RENAMES", {"shop.Nothing.a": "b"}, ["a"]])
def test_djangos_check_explains_wrong_renames(settings: Any, wrong: object) -> None:
    settings.EFFACTOR_RENAMES = wrong
    [error] = checks.run_checks()
    assert error.msg.startswith("EFFACTOR_RENAMES")


def test_djangos_check_explains_a_wrong_broker(settings: Any) -> None:
    settings.EFFACTOR_BROKER = "postgres"
    [error] = checks.run_checks()
    assert "EFFACTOR_BROKER must be" in error.msg


@commits
@pytest.mark.parametrize("broker", [None, "memory", "database"])
def test_a_worker_on_postgres_subscribes_only_with_a_chosen_broker(
    settings: Any, broker: str | None
) -> None:
    settings.EFFACTOR_BROKER = broker
    news = topic("news", int)

    async def hear(system: ActorSystem) -> None:
        async with system.messages(news) as messages:
            await system.publish(news, 1)
            assert await anext(aiter(messages)) == 1

    is_refused = IS_ON_POSTGRES and broker is None
    with pytest.raises(ValueError, match="EFFACTOR_BROKER") if is_refused else nullcontext():
        asyncio.run(work(hear, None))


@commits
@pytest.mark.parametrize(
    ("command", "words"),
    [
        ("worker --only=ecko", "--only: 'ecko' is not among the workflows (fulfil, echo,"),
        ("worker --except=echo --except=slov", "did you mean 'slow'?"),
        ("worker --only=echo --except=slow", "not both"),
        ("worker --only=echo,slow", "repeat the option, as in --only echo --only slow"),
        ("worker --except=fulfil --except=echo,slow", "as in --except echo --except slow"),
        (
            "worker --except=fulfil --except=echo --except=top_up --except=slow --except=of_test",
            "--except names all workflows" if IS_ON_POSTGRES else "--except needs Postgres",
        ),
        ("runs signal r value --start=ecko([])", "did you mean 'echo'?"),
    ],
)
def test_a_wrong_choice_of_workflows_is_explained(
    command: str, words: str, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit, match="2"):
        call_command("effactor", *command.split())
    assert words in capsys.readouterr().err


@commits
def test_the_migration_fits_the_model() -> None:
    call_command("makemigrations", "effactor", check=True, dry_run=True)


# ---------------------------------------------------------------- the simulator


def reset() -> None:
    Order(id=1, paid=0).save()


async def reset_on_loop() -> None:
    await sync_to_async(reset)()
    await sync_to_async(connections.close_all)()


@pytest.mark.django_db(transaction=True)
@pytest.mark.parametrize(
    "_",
    [
        pytest.param(each.__name__, marks=pytest.mark.explore(schedules=2, reset=each))
        for each in (reset, reset_on_loop)
    ],
)
def test_a_test_skips_time_and_its_reset_may_use_the_orm(client: Client, _: str) -> None:
    client.post("/orders/2?undo")
    with worker():
        with transaction.atomic():
            durable.start(fulfil(1), id="r")
        time.sleep(2 * DAY)
        assert paid() == [1]
        assert durable.result("r") == "refunded"
        assert ids() == ["r"]
    assert paid() == [0]


@pytest.mark.django_db(transaction=True)
@pytest.mark.explore(schedules=2)
def test_a_test_skips_time_over_a_schedule() -> None:
    workflows.STEPS[:] = [partial(free_cron, "0 3 * * *")]
    with worker():
        assert durable.run(of_test(), id="r").hour == 3


@pytest.mark.django_db(transaction=True)
def test_the_sweep_passes_atomic_and_finds_a_plain_step_that_commits_twice() -> None:
    def sweep(step: Callable[[], Program[Any]]) -> Any:
        workflows.STEPS[:] = [step]
        return crash_sweep(of_test(), lambda: paid() == [1], reset=reset, max_downtime=0)

    verdict = sweep(partial(pay, 1, 1))
    assert verdict.ok, str(verdict)
    assert "ran twice" in str(sweep(partial(free_thread, pay.__wrapped__, 1, 1)))


@pytest.mark.django_db(transaction=True)
def test_the_sweep_notices_a_workflow_that_the_setting_lacks() -> None:
    @program
    def unknown() -> Any:
        yield from pay(1, 1)

    async def customer(_durable: object) -> None:
        await asyncio.to_thread(durable.start, unknown(), id="r")

    verdict = crash_sweep(customer, lambda: True, programs=[unknown], reset=reset)
    assert "unknown is not among the programs" in str(verdict)


@pytest.mark.django_db(transaction=True)
def test_the_sweep_of_a_view_shows_that_only_postgres_is_atomic() -> None:
    async def customer(_durable: object) -> None:
        for path in "/orders/1", "/orders/1/shipped":
            await asyncio.to_thread(Client().post, path)

    verdict = crash_sweep(
        customer,
        lambda exits: exits == {"order-1": Succeeded("shipped")} and paid() == [11],
        programs=[fulfil],
        reset=lambda: Order.objects.all().delete(),
        orders=1,
        max_downtime=0,
    )
    assert verdict.ok == IS_ON_POSTGRES, str(verdict)


@pytest.mark.django_db(transaction=True)
def test_the_sweep_passes_a_view_that_begins_rounds() -> None:
    async def customer(_durable: object) -> None:
        for cents in 1, 10:
            await asyncio.to_thread(Client().post, f"/orders/1/add/{cents}")

    verdict = crash_sweep(
        customer, lambda: paid() == [11], programs=[top_up], reset=reset, orders=1
    )
    assert verdict.ok, str(verdict)


# ---------------------------------------------------------------- the progress log


@commits
def test_a_view_streams_the_progress_of_an_atomic_step_before_its_commit() -> None:
    was_read = threading.Event()

    @atomic
    def order() -> None:
        Order.objects.create(id=1)
        step_progress("created")
        assert was_read.wait(WAIT)
        step_progress("checked")

    workflows.STEPS[:] = [order]
    durable.start(of_test(), id="r")
    with worker():
        events = iter(Client().get("/runs/r/progress"))
        assert next(events) == b"1: created"
        was_read.set()
        assert list(events) == [b"2: checked"]
    assert paid() == [0]
    assert list(Client().get("/runs/r/progress", HTTP_LAST_EVENT_ID="1")) == [b"2: checked"]


@commits
def test_the_progress_of_an_atomic_step_outlasts_its_rollback() -> None:
    @atomic
    def order() -> None:
        Order.objects.create(id=1)
        step_progress("created")
        raise ZeroDivisionError

    with pytest.raises(ZeroDivisionError):
        durably(order)
    entries = durable.read_progress("r")
    assert next(entries).value == "created"
    with pytest.raises(ZeroDivisionError):
        next(entries)
    assert paid() == []


@commits
def test_a_reader_of_progress_does_not_wait_for_its_own_transaction() -> None:
    with transaction.atomic():
        durable.start(fulfil(1), id="r")
        with pytest.raises(RuntimeError, match="read_progress: the open transaction has started"):
            next(durable.read_progress("r", timeout=WAIT))


@commits
def test_the_command_prints_the_progress_log(capsys: pytest.CaptureFixture[str]) -> None:
    durably(partial(free_thread, step_progress, "half"))
    call_command("effactor", "runs", "progress", "r")
    assert capsys.readouterr().out.endswith(" (new attempt)  'half'\n")


@dataclass
class Denied(Exception):
    holder: str
    pin: str = field(repr=False)


@commits
def test_no_log_and_no_command_shows_a_hidden_field(
    caplog: pytest.LogCaptureFixture, capsys: pytest.CaptureFixture[str]
) -> None:
    denied = Denied("ada", "Zq7xKw93")

    @atomic
    def refuse(error: Denied) -> None:
        raise error

    caplog.set_level(logging.DEBUG, "effactor")
    workflows.STEPS[:] = [partial(refuse, denied)]
    with worker(), pytest.raises(RunStuck) as stuck:
        durable.run(of_test(), id="r", timeout=WAIT)
    for command in "list", "show r", "show r --json", "check":
        with suppress(SystemExit):
            call_command("effactor", "runs", *command.split())
    for text in str(stuck.value), caplog.text, "".join(capsys.readouterr()):
        assert "ada" in text
        assert denied.pin not in text


@commits
def test_a_signal_to_a_stuck_run_is_rolled_back_with_its_transaction() -> None:
    workflows.STEPS[:] = [lambda: free_call(int, "no number")]
    with worker(), pytest.raises(RunStuck):
        durable.run(of_test(), id="r", timeout=WAIT)
    with transaction.atomic():
        durable.signal("r", "paid", 1)
        transaction.set_rollback(True)
    assert durable.status("r").unread_signals == ()


# ---------------------------------------------------------------- pruning


@commits
def test_a_step_prunes_ended_runs_and_their_records() -> None:
    def clean_up() -> list[int]:
        return [durable.prune(DAY), TransactionRecord.objects.count(), durable.prune(0)]

    @program
    def night_shift() -> Any:
        yield from pay(1, 1)
        return (yield from free_thread(clean_up))

    workflows.STEPS[:] = [night_shift]
    durable.start(fulfil(1), id="ended")
    durable.signal("ended", "shipped", 1)
    with worker():
        durable.result("ended", timeout=WAIT)
        assert durable.run(of_test(), id="night", timeout=WAIT) == [0, 3, 1]
    assert ids() == ["night"]
    assert list(TransactionRecord.objects.values_list("run", flat=True)) == ["night"]
