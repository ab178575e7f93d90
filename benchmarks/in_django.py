"""A Django project on Postgres: starts from views, an import, an `@atomic` step, and a backlog.

Processor time is that of the process and of the server together. The view inserts a row in a
transaction, on a connection that stays open. We start the run in that transaction. DBOS takes no
connection of Django, so its client enqueues after the commit. No worker runs meanwhile.

An import starts many runs in one transaction. Its time lasts until all of them are in the table of
runs, so it includes the work that is left for after the commit. The delay of a first step is by the
clock, from just before the commit, with an idle worker in another process.

The cost of `worker(eager=True)` is by the clock, for a test that starts a workflow of two steps and
for a test that starts nothing. The first test of a process also pays for imports, and is left out.

Each sample has a process of its own, because Django can be configured only once.
"""

import multiprocessing
import time
from collections.abc import Callable
from importlib import import_module
from multiprocessing.connection import Connection
from random import Random
from statistics import median
from typing import Any, Final
from unittest import TestResult
from urllib.parse import urlsplit

import django
from django.conf import settings
from django.core.management import call_command
from django.db import connection, transaction
from django.test import TestCase
from django.test.utils import setup_test_environment

from benchmarks import transactions
from benchmarks.durable import MILLI, OURS, in_a_loop, in_a_process
from benchmarks.measuring import (
    RATIO_MARGIN,
    TIME_MARGIN,
    Comparison,
    Effort,
    Row,
    at_least,
    at_most,
)
from benchmarks.on_postgres import SETTINGS, Server, support
from benchmarks.transactions import DBOS, STEPS
from effactor import Do, Timeout, free_call, free_thread, program
from effactor.django import atomic, durable, worker

TOPIC = "django"

VIEWS: Final = 300
IMPORTED: Final = 400
FIRST_STEPS: Final = 100
BACKLOG: Final = 300
STEP_SECONDS: Final = 10
EAGER_TESTS: Final = 30
POOLED: Final = "with Django's pool"
UNPOOLED: Final = "without a pool"


def _execute(sql: str) -> Any:
    with connection.cursor() as cursor:
        cursor.execute(sql)
        return cursor.fetchall()[0][0] if cursor.description else None


@atomic
def add() -> int:
    return int(_execute("UPDATE account SET cents = cents + 1 RETURNING cents"))


@program
def save_up(steps: int) -> Do[None]:
    for _ in range(steps):
        yield from add()


def charge(seconds: float) -> int:
    count = int(_execute("SELECT count(*) FROM pg_stat_activity WHERE datname IS NOT NULL"))
    time.sleep(seconds)
    return count


@program
def slow(seconds: float) -> Do[int, Timeout]:
    return (yield from free_thread(charge, seconds).timeout(3 * STEP_SECONDS))


def read_clock() -> float:
    return time.monotonic()  # which all processes of a machine share


@program
def first_step() -> Do[float]:
    return (yield from free_call(read_clock))


def _configure(server: Server, **options: object) -> None:
    url = urlsplit(server.url)
    database = {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": url.path[1:],
        "USER": url.username,
        "PASSWORD": url.password,
        "HOST": url.hostname,
        "PORT": url.port,
        "OPTIONS": options,
    }
    settings.configure(
        DATABASES={"default": database},
        INSTALLED_APPS=["effactor.django"],
        EFFACTOR_WORKFLOWS=[__name__],
    )
    django.setup()


def _set_up(server: Server, **options: object) -> None:
    _configure(server, **options)
    call_command("migrate", verbosity=0)
    _execute("CREATE TABLE account AS SELECT 0 AS cents")


def _cost_of_view(effort: Effort, side: str, server: Server) -> float:
    _set_up(server)
    enqueue: Callable[[str], object] | None = None
    if side == DBOS:
        enqueue = import_module("benchmarks.with_dbos").enqueuer(server.url)
    else:
        with worker():  # as in any service that has run once
            pass

    def view(run: str) -> None:
        with transaction.atomic():
            _execute("INSERT INTO account VALUES (1)")
            if enqueue is None:
                durable.start(save_up(1), id=run)
        if enqueue is not None:
            enqueue(run)

    for number in range(20):
        view(f"warm-{number}")
    views = effort.size(VIEWS, tiny=2)
    before = server.processor_time()
    for number in range(views):
        view(str(number))
    return (server.processor_time() - before) / views


def _cost_of_import(server: Server, starts: int) -> float:
    _set_up(server)
    with worker():  # as in any service that has run once
        pass

    def import_runs(ids: list[str]) -> None:
        with transaction.atomic():
            for run in ids:
                durable.start(save_up(1), id=run)
        durable.runs(limit=1)  # without a worker, a reader admits the committed starts

    import_runs([f"warm-{number}" for number in range(20)])
    before = server.processor_time()
    import_runs([str(number) for number in range(starts)])
    cost = server.processor_time() - before
    if _execute("SELECT count(*) FROM effactor.effactor_runs") != 20 + starts:
        raise AssertionError("not each start was admitted")
    return cost


def _work(server: Server, parent: Connection) -> None:
    """Say when the worker has started, and run it until the parent answers."""
    _configure(server)
    with worker():
        parent.send("started")
        parent.recv()


def _delay_of_first_step(server: Server, runs: int) -> float:
    """Return the median time from the commit of a start to the first step of its run."""
    _set_up(server)
    context = multiprocessing.get_context("spawn")
    child, parent = context.Pipe()
    process = context.Process(target=_work, args=[server, parent], daemon=True)
    process.start()
    parent.close()  # so that `recv` raises if the worker dies
    child.recv()
    random = Random(0)
    commits: dict[str, float] = {}
    for run in map(str, range(runs)):
        with transaction.atomic():
            durable.start(first_step(), id=run)
            commits[run] = read_clock()
        # The pauses vary, so that the commits fall anywhere between two polls of the worker.
        time.sleep(random.uniform(0.05, 0.15))
    # Ask for the results only after the last polls, because a reader admits starts for the worker.
    time.sleep(1)
    delays: list[float] = [durable.result(run) - commit for run, commit in commits.items()]
    child.send("stop")
    process.join()
    return median(delays)


def _cost_of_step(side: str, server: Server, steps: int) -> float:
    _set_up(server, pool=side == POOLED)
    with worker():
        durable.run(save_up(20), id="warm")
        before = server.processor_time()
        durable.run(save_up(steps), id="measured")
        cost = server.processor_time() - before
    if _execute("SELECT cents FROM account") != 20 + steps:
        raise AssertionError("not each step was committed once")
    return cost / steps


def _cost_of_eager_test(effort: Effort, server: Server, starts: int) -> float:
    """Return how many seconds an eager worker and *starts* short runs add to an empty test."""
    _set_up(server)
    setup_test_environment()

    class Tests(TestCase):
        def test_empty(self) -> None:
            pass

        def test_eager(self) -> None:
            with worker(eager=True):
                for run in range(starts):
                    durable.start(save_up(2), id=str(run))

    def seconds_of(name: str) -> float:
        result = TestResult()
        began = time.perf_counter()
        Tests(name)(result)
        if not result.wasSuccessful():
            raise AssertionError(result.errors + result.failures)
        return time.perf_counter() - began

    Tests.setUpClass()
    tests = 1 + effort.size(EAGER_TESTS, tiny=1)
    costs = [seconds_of("test_eager") - seconds_of("test_empty") for _ in range(tests)]
    Tests.tearDownClass()
    return median(costs[1:])


def _backlog(effort: Effort, server: Server) -> Row:
    runs = effort.times(BACKLOG)
    seconds = effort.size(STEP_SECONDS, tiny=0)
    _set_up(server)
    for number in range(runs):
        durable.start(slow(seconds), id=str(number))
    began = time.perf_counter()
    with worker():
        most = max(durable.result(str(number)) for number in range(runs))  # it raises an error
    what = f"a backlog of {runs} steps of {seconds} s, each with a timeout of 30 s"
    detail = f"at most, and no error; {time.perf_counter() - began:.0f} s by the clock"
    return Row(TOPIC, what, most, "connections", detail, at_most(50))


async def rows(effort: Effort) -> list[Row]:
    sides = [OURS, DBOS]
    run_length = effort.size(STEPS, tiny=2)
    views = Comparison({side: [] for side in sides}, {})
    steps = Comparison({OURS: [], POOLED: [], UNPOOLED: []}, {})
    imports: list[float] = []
    with support("postgres_node").new_postgres(settings=SETTINGS) as node:

        def new_server() -> Server:
            return Server(node.new_database(), node.process.pid)

        for _ in range(effort.repetitions):
            for side in sides:
                views.samples[side].append(in_a_process(_cost_of_view, effort, side, new_server()))
            imports.append(
                in_a_process(_cost_of_import, new_server(), effort.size(IMPORTED, tiny=2))
            )
            of_session = in_a_process(
                in_a_loop, transactions.cost_of, OURS, new_server(), run_length
            )
            steps.samples[OURS].append(of_session)
            for side in POOLED, UNPOOLED:
                cost = in_a_process(_cost_of_step, side, new_server(), run_length)
                steps.samples[side].append(cost)
        delay = in_a_process(_delay_of_first_step, new_server(), effort.times(FIRST_STEPS))
        backlog = in_a_process(_backlog, effort, new_server())
        with_start = in_a_process(_cost_of_eager_test, effort, new_server(), 1) * MILLI
        without_start = in_a_process(_cost_of_eager_test, effort, new_server(), 0) * MILLI
    what = "a view that inserts a row and starts a run"
    made = [Row(TOPIC, what, views.seconds(OURS) * MILLI, "ms", "of CPU")]
    detail = f"against {views.seconds(DBOS) * MILLI:.3g} ms"
    detail += views.spread(DBOS, OURS)
    target = at_least(1 / 1.4, RATIO_MARGIN)
    made.append(Row(TOPIC, f"DBOS: {what}", views.ratio(DBOS, OURS), "x", detail, target))
    what = f"an import of {IMPORTED} starts, until they are admitted"
    made.append(Row(TOPIC, what, median(imports), "s", "of CPU"))
    made.append(Row(TOPIC, "from a commit to the first step", delay * MILLI, "ms", "the median"))
    for side, baseline in {POOLED: 0.94, UNPOOLED: 4.4}.items():
        detail = f"{steps.seconds(side) * MILLI:.3g} ms against {steps.seconds(OURS) * MILLI:.3g}"
        what = f"an @atomic {side}, over a @transaction"
        ratio = steps.ratio(side, OURS)
        detail += steps.spread(side, OURS)
        made.append(Row(TOPIC, what, ratio, "x", detail, at_most(baseline, RATIO_MARGIN)))
    what = "an eager worker in a test that starts a workflow of two steps"
    detail = f"more; {without_start:.2f} ms if it starts nothing"
    made.append(Row(TOPIC, what, with_start, "ms", detail, at_most(11, TIME_MARGIN)))
    return [*made, backlog]
