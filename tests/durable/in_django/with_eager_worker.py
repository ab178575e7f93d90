"""The tests of `worker(eager=True)`. test_project.py runs them in the project, in one session."""

import asyncio
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from datetime import timedelta
from functools import partial
from typing import Any
from unittest import mock

import pytest
from asgiref.sync import AsyncToSync, async_to_sync, sync_to_async
from django.conf import settings as project_settings
from django.core import mail
from django.core.exceptions import ImproperlyConfigured
from django.core.management import call_command
from django.db import IntegrityError, connection, connections, transaction
from django.test import Client, TestCase
from django.utils import timezone, translation
from shop.models import Order
from shop.workflows import DAY, count_orders, echo, fulfil, of_test, pay, top_up

from effactor import (
    Actor,
    Program,
    free_call,
    free_sleep,
    free_thread,
    free_wait_for_signal,
    gather,
    program,
    race,
    run_free,
    virtual,
)
from effactor.brokers import MemoryBroker
from effactor.django import _eager_engine, atomic, durable, worker
from effactor.django._eager import EagerWorker
from effactor.django.models import TransactionRecord
from effactor.errors import NotStored, RunStuck, Undecodable, Unencodable
from effactor.programs import Call, Sleep, every, free_now
from effactor.schedules import spaced
from effactor.testing import crash_sweep
from effactor.topics import topic
from effactor_interpreters.durable.transactions import records
from effactor_interpreters.live.virtual_loop import VirtualLoop
from effactor_interpreters.storage.values import Values
from shop import workflows

pytestmark = pytest.mark.django_db(databases=["default", "other"])
commits = pytest.mark.django_db(transaction=True, databases=["default", "other"])
in_both_kinds_of_tests = pytest.mark.usefixtures("_kind_of_test")
IS_ON_POSTGRES = connection.vendor == "postgresql"
HOUR = 3600


@pytest.fixture(params=["rolls back", pytest.param("commits", marks=commits)])
def _kind_of_test(request: pytest.FixtureRequest, db: None) -> None:
    assert connection.in_atomic_block == (request.param == "rolls back")


@pytest.fixture
def _eager(db: None) -> Iterator[None]:
    Order.objects.create(id=1)
    with worker(eager=True):
        yield


eagerly = pytest.mark.usefixtures("_eager")


def start(make: Callable[[], Program[Any, Any, Any]], run: str = "r") -> None:
    """Start a run of the program that *make* returns. A test can have one such program."""
    workflows.STEPS[:] = [make]
    durable.start(of_test(), id=run)


def result_of(function: Callable[[], object]) -> Any:
    """Return the result of a run whose one step calls *function* in a thread."""
    start(partial(free_thread, function))
    return durable.result("r")


def paid() -> int:
    return Order.objects.get(id=1).paid


def orders(database: str = "default") -> list[int]:
    return list(Order.objects.using(database).order_by("id").values_list("id", flat=True))


def states() -> dict[str, str]:
    return {run.id: run.state for run in durable.runs()}


def failing(attempts: list[None], times: float = float("inf")) -> Program[None, Any]:
    def attempt() -> None:
        attempts.append(None)
        if len(attempts) <= times:
            raise OSError

    return free_thread(attempt)


def bug() -> None:
    raise KeyError("planted")


# ---------------------------------------------------------------- commits


@eagerly
@in_both_kinds_of_tests
def test_a_start_and_a_signal_return_when_the_run_waits_or_has_ended() -> None:
    durable.start(fulfil(1), id="r")
    assert paid() == 1
    durable.signal("r", "shipped", 10)
    assert paid() == 11
    assert states() == {"r": "succeeded"}


@eagerly
def test_the_oldest_signal_wins_a_race() -> None:
    answer = race(free_wait_for_signal("approve"), free_wait_for_signal("reject"))
    start(lambda: free_wait_for_signal("go").then(answer))
    with transaction.atomic():
        for name in "reject", "approve", "go":
            durable.signal("r", name, name)
    assert durable.result("r") == "reject"


@eagerly
@in_both_kinds_of_tests
def test_steps_begin_when_the_outermost_block_ends() -> None:
    with transaction.atomic():
        with transaction.atomic():
            durable.start(fulfil(1), id="kept")
        with suppress(KeyError), transaction.atomic():
            durable.start(fulfil(1), id="in a savepoint")
            raise KeyError
        Order.objects.update(paid=100)
    assert paid() == 101
    assert states() == {"kept": "running"}


@eagerly
@in_both_kinds_of_tests
def test_a_request_that_is_rolled_back_starts_nothing(client: Client) -> None:
    client.post("/orders/2?undo")
    client.post("/orders/3")
    assert states() == {"order-3": "running"}


@eagerly
def test_a_failed_block_without_a_savepoint_starts_nothing() -> None:
    with suppress(KeyError), transaction.atomic(savepoint=False):
        durable.start(fulfil(1), id="r")
        raise KeyError
    assert states() == {}


@eagerly
@in_both_kinds_of_tests
def test_the_calls_of_one_block_are_stored_before_a_step_begins() -> None:
    with transaction.atomic():
        start(partial(free_thread, states))
        durable.start(echo([]), id="second")
    assert list(durable.result("r")) == ["r", "second"]


@eagerly
def test_the_callbacks_of_a_view_stay_djangos(django_capture_on_commit_callbacks: Any) -> None:
    callback = mock.Mock()
    with django_capture_on_commit_callbacks() as captured, transaction.atomic():
        transaction.on_commit(callback)
        durable.start(fulfil(1), id="r")
    assert paid() == 1
    assert captured == [callback]
    callback.assert_not_called()


@eagerly
@in_both_kinds_of_tests
def test_the_cleanup_of_a_cancellation_waits_for_the_end_of_the_block() -> None:
    start(lambda: free_wait_for_signal("never").ensure(pay(1, 5)))
    with transaction.atomic():
        durable.cancel("r")
        assert paid() == 0
    assert paid() == 5


@eagerly
def test_a_block_on_another_database_delays_the_steps_but_cannot_undo_the_start() -> None:
    with transaction.atomic(using="other"):
        durable.start(fulfil(1), id="r")
        assert paid() == 0
        with pytest.raises(RuntimeError, match=r"inside of the open transaction on .* 'other'"):
            durable.result("r")
        transaction.set_rollback(True, using="other")
    assert paid() == 1


@eagerly
def test_no_call_waits_for_a_step_inside_of_a_block() -> None:
    durable.start(fulfil(1), id="old")
    with transaction.atomic():
        durable.start(fulfil(1), id="new")
        with pytest.raises(RuntimeError, match=r"has started the run 'new'.* after the atomic"):
            durable.result("new")
        with pytest.raises(RuntimeError, match="run: the open transaction would start"):
            durable.run(fulfil(1), id="third")
        with pytest.raises(RuntimeError, match="would perform a step inside of the open"):
            durable.result("old")


@eagerly
def test_only_djangos_default_connection_can_be_passed_and_only_on_postgres() -> None:
    with pytest.raises(ValueError, match="no open transaction" if IS_ON_POSTGRES else "sqlite"):
        durable.start(fulfil(1), id="r", connection=connection)
    with transaction.atomic(), transaction.atomic(using="other"):
        with pytest.raises(ValueError, match="follows only" if IS_ON_POSTGRES else "sqlite"):
            durable.start(fulfil(1), id="r", connection=connections["other"])
        if IS_ON_POSTGRES:
            durable.start(fulfil(1), id="r", connection=connection)
    assert paid() == int(IS_ON_POSTGRES)


@eagerly
def test_each_signal_begins_a_round(client: Client) -> None:
    for cents in 1, 10, 10:
        client.post(f"/orders/1/add/{cents}")
    assert paid() == 11
    assert durable.status("top-up-1").rounds == 2


@eagerly
def test_a_used_key_and_a_waiting_call_are_refused_before_the_commit() -> None:
    durable.signal("r", "stored", key="old", start=echo([0]))
    with transaction.atomic():
        durable.signal("r", "pending", key="new", start=echo([1]))
        for key in "old", "new":
            with pytest.raises(ValueError, match="a signal of another name"):
                durable.signal("r", "other", key=key)
        with pytest.raises(ValueError, match="waits for its round"):
            durable.signal("r", "other", start=echo([2]))
    with transaction.atomic(), pytest.raises(ValueError, match="waits for its round"):
        durable.signal("r", "other", start=echo([2]))
    durable.terminate("r")


# ---------------------------------------------------------------- steps


@eagerly
def test_atomic_adds_four_queries_and_a_plain_step_none(django_assert_num_queries: Any) -> None:
    with django_assert_num_queries(1 + 4):
        durable.start(fulfil(1), id="atomic")
    with django_assert_num_queries(1):
        result_of(paid)


@eagerly
def test_an_atomic_step_that_raises_is_rolled_back() -> None:
    @atomic
    def spoil() -> None:
        Order.objects.update(paid=7)
        bug()

    start(lambda: spoil().refine(KeyError))
    assert paid() == 0


@eagerly
@pytest.mark.parametrize("database", ["default", "other"])
@pytest.mark.parametrize("way", ["create", "bulk_create"])  # the second has no savepoint
def test_a_database_error_of_a_step_undoes_only_its_statement(database: str, way: str) -> None:
    manager = Order.objects.using(database)

    def write_twice() -> None:
        manager.create(id=2)
        if way == "create":
            manager.create(id=2)
        manager.bulk_create([Order(id=2)])

    start(lambda: free_thread(write_twice).refine(IntegrityError))
    assert states() == {"r": "failed"}
    assert 2 in orders(database)


@eagerly
def test_a_step_can_catch_a_database_error_around_a_block() -> None:
    def write() -> list[int]:
        with suppress(IntegrityError), transaction.atomic():
            Order.objects.create(id=2)
            Order.objects.create(id=1)
        return orders()

    assert result_of(write) == [1]


@eagerly
@pytest.mark.parametrize("decorate", [atomic, lambda step: partial(free_thread, step)])
def test_the_callbacks_of_a_step_run_before_the_next_step(decorate: Any) -> None:
    events: list[str] = []

    def first() -> None:
        second_callback = partial(events.append, "callback")
        transaction.on_commit(partial(transaction.on_commit, second_callback))

    def second() -> None:
        events.append("next step")

    transaction.on_commit(partial(events.append, "of the test"))
    start(lambda: decorate(first)().bind(lambda _: free_thread(second)))
    assert events == ["callback", "next step"]


@eagerly
@pytest.mark.parametrize(("robust", "state"), [(False, "failed"), (True, "succeeded")])
def test_a_callback_that_raises_fails_its_plain_step(*, robust: bool, state: str) -> None:
    def step() -> None:
        transaction.on_commit(bug, robust=robust)
        transaction.on_commit(later)

    later = mock.Mock()
    with TestCase.captureOnCommitCallbacks() as left_for_test:
        start(lambda: free_thread(step).refine(KeyError))
    assert states() == {"r": state}
    assert later.called == robust
    assert left_for_test == []


@eagerly
@in_both_kinds_of_tests
def test_the_callback_of_a_step_may_query_although_a_later_query_of_the_step_fails() -> None:
    def step() -> None:
        transaction.on_commit(partial(Order.objects.update, paid=5))
        Order.objects.create(id=1)

    start(lambda: free_thread(step).refine(IntegrityError))
    assert paid() == 5


@eagerly
@in_both_kinds_of_tests
@pytest.mark.parametrize("decorate", [atomic, lambda step: partial(free_thread, step)])
def test_a_step_may_start_a_run(decorate: Any) -> None:
    def step() -> int:
        durable.start(fulfil(1), id="inner")
        return paid()

    with transaction.atomic():
        start(decorate(step))
    assert paid() == 1
    assert durable.result("r") == 0


@eagerly
def test_a_step_may_wait_for_a_run() -> None:
    def step() -> str:
        return durable.run(fulfil(1), id="inner")

    assert result_of(step) == "refunded"


@eagerly
def test_an_async_step_may_wait_for_a_run() -> None:
    async def step() -> str:
        return await sync_to_async(durable.run)(fulfil(1), id="inner")

    start(partial(free_call, step))
    assert durable.result("r") == "refunded"


@eagerly
def test_a_thread_of_a_step_may_start_a_run() -> None:
    def step() -> None:
        with ThreadPoolExecutor(1) as thread:
            thread.submit(durable.start, fulfil(1), id="inner").result()

    start(partial(free_thread, step))
    assert paid() == 1


@eagerly
def test_a_step_sees_mocks_settings_and_the_outbox_but_not_the_language(settings: Any) -> None:
    def step() -> list[object]:
        mail.send_mail("hello", "", None, ["a@example.org"])
        return [project_settings.TIME_ZONE, workflows.DAY, translation.get_language()]

    settings.TIME_ZONE = "Asia/Tokyo"
    with mock.patch.object(workflows, "DAY", 1), translation.override("de"):
        assert result_of(step) == ["Asia/Tokyo", 1, "en-us"]
    assert len(mail.outbox) == 1


@eagerly
def test_the_async_orm_sees_the_rows_of_the_test() -> None:
    start(partial(free_call, count_orders))
    assert states() == {"r": "succeeded"}
    assert durable.result("r") == 1


@eagerly
def test_async_code_of_the_test_does_not_inherit_the_loop_of_an_async_step() -> None:
    async def running_loop() -> asyncio.AbstractEventLoop:
        return asyncio.get_running_loop()

    start(partial(free_call, count_orders))
    assert not isinstance(async_to_sync(running_loop)(), VirtualLoop)  # a sleep would hang there


@eagerly
def test_blocking_code_of_an_async_step_may_wait_for_a_coroutine() -> None:
    async def sleep() -> str:
        await asyncio.sleep(0.001)
        return "awake"

    async def step() -> str:
        return await sync_to_async(async_to_sync(sleep))()

    start(partial(free_call, step))
    assert durable.result("r") == "awake"


@eagerly
def test_steps_run_in_order_in_the_thread_of_the_test() -> None:
    calls: list[tuple[int, int]] = []

    def step(number: int) -> None:
        calls.append((number, threading.get_ident()))

    start(lambda: gather([free_thread(step, number) for number in range(30)]))
    assert calls == [(number, threading.get_ident()) for number in range(30)]


@eagerly
def test_a_timeout_interrupts_an_async_step_but_no_blocking_one() -> None:
    @program
    def steps() -> Any:
        yield from free_thread(time.sleep, 0.01).timeout(0.001)
        with suppress(TimeoutError):
            yield from free_call(asyncio.sleep, HOUR).timeout(0.001)
        return "ended"

    start(steps)
    assert states() == {"r": "succeeded"}


def test_an_atomic_step_that_is_called_inline_is_a_savepoint_or_is_told_why_not() -> None:
    def inline() -> None:
        run_free(pay(1, 1), {Call: lambda call: call.function(*call.args)})

    Order.objects.create(id=1)
    inline()
    with transaction.atomic(), pytest.raises(ValueError, match="run it after that block"):
        inline()
    assert paid() == 1


# ---------------------------------------------------------------- time


@eagerly
def test_backoffs_are_skipped_but_at_most_100_for_each_call() -> None:
    attempts: list[None] = []
    start(lambda: failing(attempts, 150).retry(spaced(HOUR), on=OSError))
    assert len(attempts) == 101
    durable.runs()
    assert len(attempts) == 151


@eagerly
def test_the_backoff_of_a_run_that_has_left_memory_is_skipped() -> None:
    attempts: list[None] = []
    start(
        lambda: free_sleep(10).bind(lambda _: failing(attempts, 1).retry(spaced(HOUR), on=OSError))
    )
    with pytest.raises(TimeoutError):
        durable.result("r", timeout=60)
    assert len(attempts) == 2


@eagerly
@pytest.mark.parametrize("ends", [False, True])
def test_a_backoff_that_was_cancelled_is_not_skipped(*, ends: bool) -> None:
    @program
    def gives_up() -> Any:
        with suppress(TimeoutError):
            yield from failing([]).retry(spaced(30 * DAY), on=OSError).timeout(60)
        if not ends:
            yield from free_wait_for_signal("never")

    durable.start(fulfil(1), id="waits for three days")
    start(gives_up)
    assert states()["waits for three days"] == "running"


@eagerly
@pytest.mark.parametrize(
    "repeated",
    [partial(every, 60), lambda step: step.retry(spaced(1), on=OSError).repeat(spaced(60))],
)
def test_the_pause_of_a_periodic_run_is_not_skipped(repeated: Any) -> None:
    start(lambda: repeated(pay(1, 1)))
    assert paid() == 1


def test_a_sleep_does_not_show_whether_it_is_a_backoff() -> None:
    assert "backoff" not in repr(Sleep(1, is_pause=True))


@eagerly
def test_result_skips_time_up_to_its_timeout() -> None:
    durable.start(fulfil(1), id="r")
    with pytest.raises(TimeoutError):
        durable.result("r", timeout=2 * DAY)
    assert paid() == 1
    assert durable.result("r") == "refunded"


@eagerly
def test_skipped_time_moves_only_the_clock_of_the_runs() -> None:
    start(lambda: free_sleep(10_000 * DAY).bind(lambda _: free_now()))
    assert round((durable.result("r") - timezone.now()) / timedelta(days=1)) == 10_000


@eagerly
def test_timers_follow_a_patched_clock_also_after_a_journey_into_the_past() -> None:
    durable.runs()
    with mock.patch("time.time", return_value=1e9) as clock:
        durable.start(fulfil(1), id="r")
        assert durable.status("r").started.year == 2001
        clock.return_value += 2 * DAY
        assert states() == {"r": "running"}
        clock.return_value += 2 * DAY
        assert states() == {"r": "succeeded"}


@eagerly
def test_a_wait_that_cannot_end_raises() -> None:
    with pytest.raises(RuntimeError, match=r"wait forever, because the run 'r' waits for .*value"):
        durable.run(echo([]), id="r")
    durable.signal("r", "value", [1])
    assert durable.result("r") == [1]


@eagerly
def test_a_wait_beside_a_periodic_run_raises(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_eager_engine, "MOST_TIMERS", 20)
    start(lambda: every(60, pay(1, 1)), "periodic")
    with pytest.raises(RuntimeError, match=r"skipped 20 timers.* 'r' waits for .*value"):
        durable.run(echo([]), id="r")
    assert paid() <= 21


@eagerly
def test_a_backoff_beside_a_periodic_run_ends(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_eager_engine, "MOST_TIMERS", 20)
    start(lambda: gather([every(1, pay(1, 1)), failing([]).retry(spaced(DAY), on=OSError)]))
    assert paid() <= 21


@eagerly
@pytest.mark.parametrize("call", [free_thread, free_call])
def test_a_loop_without_a_delay_raises(monkeypatch: pytest.MonkeyPatch, call: Any) -> None:
    @program
    def endless() -> Any:
        while True:
            yield from call(int)

    monkeypatch.setattr(_eager_engine, "MOST_STEPS", 20)
    with pytest.raises(RuntimeError, match="has performed 20 steps"):
        start(endless)


# ---------------------------------------------------------------- the end of a test


def test_each_stuck_run_fails_the_test_with_its_traceback() -> None:
    def start_two() -> None:
        for run in "ab":
            start(partial(free_thread, bug), run)

    words = r"(?s)'a' is stuck.*in bug.*planted.*'b' is stuck"
    with pytest.raises(AssertionError, match=words), worker(eager=True):
        start_two()


def test_a_mock_without_a_name_fails_the_test_although_the_job_catches_all() -> None:
    with pytest.raises(AssertionError, match="autospec=True"), worker(eager=True):
        start(lambda: free_thread(mock.Mock()).refine(Exception).exit())


@eagerly
def test_a_mock_with_autospec_is_a_step() -> None:
    with mock.patch(f"{__name__}.bug", autospec=True, return_value=None) as fake:
        start(lambda: free_thread(bug))
    fake.assert_called_once()


def test_a_stuck_run_does_not_hide_the_error_of_the_test() -> None:
    with pytest.raises(RunStuck) as raised, worker(eager=True):
        result_of(bug)
    assert "in bug" in raised.value.__notes__[-1]


@eagerly
def test_a_run_that_has_failed_or_was_resumed_does_not_fail_the_test() -> None:
    attempts: list[None] = []
    start(lambda: failing(attempts, 1).bind(lambda _: free_thread(bug).refine(Exception)))
    assert states() == {"r": "stuck"}
    durable.resume("r")
    assert states() == {"r": "failed"}


def test_pytest_fail_in_a_step_reaches_the_test() -> None:
    def step() -> None:
        pytest.fail("in a step")

    with pytest.raises(pytest.fail.Exception, match="in a step"), worker(eager=True):
        result_of(step)


def test_a_query_of_an_interrupted_async_step_does_not_delay_the_end_of_the_test() -> None:
    events: list[str] = []

    async def interrupted() -> None:
        try:
            await asyncio.Event().wait()
        finally:
            with suppress(asyncio.CancelledError):
                await count_orders()
            events.append("ended")

    def step() -> None:
        pytest.fail("in a step")

    with pytest.raises(pytest.fail.Exception), worker(eager=True):
        start(lambda: gather([free_call(interrupted), free_thread(step)]))
    assert events == ["ended"]


def cancelled_step_with_a_query() -> Program[Any]:
    """Return a step that is cancelled after one blocking step, and then queries in its cleanup."""

    async def loser() -> None:
        try:
            await asyncio.Event().wait()
        finally:
            await count_orders()

    return race(free_call(loser), free_thread(int))


def test_a_query_that_waits_for_its_turn_does_not_delay_the_end_of_the_test() -> None:
    def step() -> None:
        pytest.fail("in a step")

    failing_later = free_thread(int).then(free_thread(step))
    with pytest.raises(pytest.fail.Exception), worker(eager=True):
        start(lambda: gather([failing_later, cancelled_step_with_a_query()]))


def test_ctrl_c_just_before_a_query_ends_the_test(monkeypatch: pytest.MonkeyPatch) -> None:
    perform = EagerWorker._perform

    def interrupted(self: EagerWorker, job: _eager_engine.Job) -> None:
        if job.is_of_async_step:
            raise KeyboardInterrupt
        perform(self, job)

    monkeypatch.setattr(EagerWorker, "_perform", interrupted)
    with pytest.raises(KeyboardInterrupt), worker(eager=True):
        start(cancelled_step_with_a_query)


def test_a_result_that_a_worker_could_not_store_is_refused() -> None:
    with pytest.raises(AssertionError, match="cannot be stored"), worker(eager=True):
        start(partial(free_thread, threading.Lock))


def test_a_worker_costs_nothing_before_the_first_call_and_starts_one_engine(
    django_assert_num_queries: Any,
) -> None:
    original = transaction.Atomic.__exit__
    engine = mock.patch("effactor.django._eager.EagerEngine", wraps=_eager_engine.EagerEngine)
    threads = set(threading.enumerate())
    executors = AsyncToSync.loop_thread_executors.copy()
    with engine as engines, worker(eager=True):
        with django_assert_num_queries(2), transaction.atomic():
            pass
        assert engines.call_count == 0
        assert set(threading.enumerate()) <= threads
        durable.start(fulfil(1), id="a")
        durable.start(fulfil(1), id="b")
        assert engines.call_count == 1
        new_threads = set(threading.enumerate()) - threads
    assert transaction.Atomic.__exit__ is original
    assert AsyncToSync.loop_thread_executors == executors
    for thread in new_threads:
        thread.join(60)
        assert not thread.is_alive()


# ---------------------------------------------------------------- other workers and threads


@eagerly
def test_an_inner_worker_has_its_own_runs() -> None:
    durable.start(fulfil(1), id="outer")
    with worker(eager=True), transaction.atomic():
        durable.start(fulfil(1), id="inner")
    assert paid() == 2
    assert states() == {"outer": "running"}


@eagerly
@commits
def test_a_worker_in_the_background_and_a_sweep_work_inside_of_an_eager_worker() -> None:
    with worker():
        durable.signal("r", "cents", 5, start=top_up(1))
        durable.result("r", timeout=60)
    assert states() == {}

    def view() -> None:
        durable.start(echo([]), id="of the sweep")

    workflows.STEPS[:] = [partial(free_thread, view)]
    assert crash_sweep(of_test(), lambda: True, max_downtime=0).ok
    assert states() == {}


@eagerly
@commits
def test_the_threads_of_a_live_server_perform_their_steps() -> None:
    def view(number: int) -> str:
        durable.start(echo([number]), id=str(number))
        durable.signal(str(number), "value", [0])
        return str(durable.result(str(number)))

    with ThreadPoolExecutor(4) as threads:
        assert list(threads.map(view, range(8))) == [f"[{number}, 0]" for number in range(8)]


@eagerly
def test_a_thread_that_does_not_see_the_rows_of_the_test_is_refused() -> None:
    with ThreadPoolExecutor(1) as thread, pytest.raises(RuntimeError, match="does not see the"):
        thread.submit(durable.start, fulfil(1), id="r").result()


@eagerly
@commits
@pytest.mark.explore(schedules=1)
def test_a_simulation_needs_a_worker_in_the_background() -> None:
    with pytest.raises(RuntimeError, match="does not work in a simulation"):
        durable.start(fulfil(1), id="r")
    with worker():
        assert durable.run(fulfil(1), id="r") == "refunded"


def test_it_is_refused_inside_of_a_block() -> None:
    words = "enter the worker before that atomic block"
    with transaction.atomic(), pytest.raises(RuntimeError, match=words), worker(eager=True):
        pass


def test_eager_must_be_a_bool() -> None:
    with pytest.raises(TypeError, match="eager must be True or False"), worker(eager="no"):
        pass


@eagerly
@commits
def test_a_worker_that_outlives_a_test_that_commits_is_refused() -> None:
    call_command("flush", interactive=False)
    with pytest.raises(RuntimeError, match="serves one test"):
        durable.runs()


class InATestCase(TestCase):
    def setUp(self) -> None:
        self.enterContext(worker(eager=True))

    def test_a_view_runs_its_workflow(self) -> None:
        self.client.post("/orders/1")
        self.client.post("/orders/1/shipped")
        assert paid() == 11

    def test_the_next_test_may_use_the_same_id(self) -> None:
        self.client.post("/orders/1")
        assert paid() == 1

    async def test_an_async_test_runs_the_workflow_of_its_view(self) -> None:
        await self.async_client.post("/orders/1")
        assert (await Order.objects.aget()).paid == 1
        with pytest.raises(RuntimeError, match="sync_to_async"):
            durable.runs()
        with pytest.raises(RuntimeError, match="enter it in a plain def"), worker(eager=True):
            pass


class WithAStartInSetUpTestData(TestCase):
    @classmethod
    def setUpTestData(cls) -> None:
        durable.start(fulfil(1), id="r")

    def test_the_worker_is_refused(self) -> None:
        with pytest.raises(RuntimeError, match=r"'r' was started .* in setUpTestData"):
            self.enterContext(worker(eager=True))


class WithAWorkerInSetUpTestData(TestCase):
    @classmethod
    def setUpTestData(cls) -> None:
        Order.objects.create(id=1)
        with worker(eager=True):
            durable.signal("ends", "cents", 10, start=top_up(1))
        with pytest.raises(RuntimeError, match="not outlast setUpTestData"), worker(eager=True):
            durable.start(fulfil(1), id="waits")

    def test_the_rows_of_its_steps_stay(self) -> None:
        assert paid() == 11


class WithAWorkerForTheClass(TestCase):
    @classmethod
    def setUpTestData(cls) -> None:
        cls.enterClassContext(worker(eager=True))

    def test_its_calls_are_refused(self) -> None:
        with pytest.raises(RuntimeError, match=r"serves one test.* enter it in setUp"):
            durable.start(fulfil(1), id="r")


# ---------------------------------------------------------------- advice


@eagerly
@pytest.mark.parametrize(
    ("value", "advice"),
    [(translation.gettext_lazy("Hello"), "write str(...)"), (ExitStack(), "convert it to")],
    ids=["lazy", "other"],
)
def test_an_unstorable_value_gets_no_option_that_the_worker_lacks(value: Any, advice: str) -> None:
    durable.start(echo([]), id="r")
    for call in (
        partial(durable.start, echo([value]), id="s"),
        partial(durable.signal, "r", "v", value),
    ):
        with pytest.raises(Unencodable) as raised:
            call()
        assert advice in str(raised.value)
        assert "codec=" not in str(raised.value)
        assert "shared=" not in str(raised.value)


def test_other_errors_of_values_know_the_options_that_the_worker_lacks() -> None:
    assert "codec=" not in str(NotStored("Error.response", "Response"))
    with pytest.raises(Unencodable, match=r"pass values and named functions$"):
        Values().strict_digest(threading.Lock())
    with pytest.raises(Undecodable, match="to the setting EFFACTOR_RENAMES"):
        Values().loads('{"$shop.models:Gone": {}}')
    with pytest.raises(Undecodable, match=r"codec=.* lacks that option"):
        Values().loads('{"$registered": ["Money", 1, "1"]}')


# ---------------------------------------------------------------- pruning


def prune_all() -> int:
    return durable.prune(0)


def runs_with_records() -> set[str]:
    return set(TransactionRecord.objects.values_list("run", flat=True))


@eagerly
@in_both_kinds_of_tests
@pytest.mark.parametrize(
    "step",
    [free_thread(prune_all), atomic(prune_all)(), free_call(sync_to_async(prune_all))],
    ids=["thread", "atomic", "async"],
)
def test_a_step_prunes_all_but_what_unfinished_runs_need(
    step: Program[int], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(records, "_PAGE", 1)
    durable.run(fulfil(1), id="ended")
    durable.start(fulfil(1), id="open")
    start(lambda: step)
    assert durable.result("r") == 1
    assert states() == {"open": "running", "r": "succeeded"}
    assert runs_with_records() - {"r"} == {"open"}


@eagerly
def test_records_that_a_rollback_has_restored_are_pruned_by_the_next_call() -> None:
    durable.run(fulfil(1), id="ended")
    with transaction.atomic():
        assert prune_all() == 1
        transaction.set_rollback(True)
    assert runs_with_records() == {"ended"}
    assert prune_all() == 0
    assert runs_with_records() == set()


@eagerly
def test_a_run_that_has_ended_during_its_backoff_can_be_pruned() -> None:
    start(lambda: failing([]).retry(spaced(HOUR), on=OSError))
    with transaction.atomic():  # the worker looks at the backoffs only after this block
        durable.terminate("r")
        assert prune_all() == 1
    assert states() == {}


# ---------------------------------------------------------------- EFFACTOR_BROKER

news = topic("news", list[int])


class Reader(Actor[None]):
    async def on_receive(self, message: None) -> str:
        """Say how a published message reaches a subscriber of the worker's system."""
        system = self.context.system
        published = [1]
        try:
            async with system.messages(news) as messages:
                await system.publish(news, published)
                return "itself" if await anext(aiter(messages)) is published else "encoded"
        except ValueError as error:
            return "refused" if "EFFACTOR_BROKER" in str(error) else str(error)


async def hear_news() -> str:
    return await virtual(Reader, "one").ask(None)


@pytest.mark.parametrize(
    ("broker", "expected"),
    [
        (None, "refused" if IS_ON_POSTGRES else "itself"),
        ("memory", "itself"),
        ("database", "encoded" if IS_ON_POSTGRES else "itself"),
        (MemoryBroker(encode=True), "encoded"),
    ],
)
def test_topics_follow_the_setting(settings: Any, broker: object, expected: str) -> None:
    settings.EFFACTOR_BROKER = broker
    for _ in range(2):  # each worker has another event loop
        with worker(eager=True):
            start(partial(free_call, hear_news))
            assert durable.result("r") == expected


def test_a_wrong_broker_is_refused(settings: Any) -> None:
    settings.EFFACTOR_BROKER = "postgres"
    with worker(eager=True), pytest.raises(ImproperlyConfigured, match="EFFACTOR_BROKER"):
        durable.start(echo([]), id="r")
