"""The errors of forks that nobody joins, while their scope continues and when it ends."""

import asyncio
import gc
import logging
import threading
import weakref
from collections.abc import Iterator
from functools import partial
from itertools import product
from typing import Any

import pytest
from common import Broken
from every_interpreter import Interpreter, dry, in_every_interpreter, live, simulation
from lives import as_main, events_of, process
from worlds import Live

from effactor import Actor, Do, Program, fail, free_self, free_sleep, program, pure, scoped, zip_
from effactor.coordination import Deferred
from effactor.faults import Faults
from effactor.interpreters import Simulation, explore, simulate
from effactor_interpreters.fibers import unjoined_errors
from effactor_interpreters.fibers.diagnosis.exception_notes import LOG
from effactor_interpreters.fibers.unjoined_errors import MAX_DEFECTS

LOGGED = "a fork failed, and no program joined it"
HOLDS = ["dropped", "kept", "in a cycle", "collected"]


class Job:
    """The argument of a fork. The fork's error refers to it."""

    def __init__(self, number: int) -> None:
        self.number = number
        self.fork: object = None


@pytest.fixture
def logged() -> Iterator[list[str]]:
    """The texts of the log records. pytest's handlers would keep their errors alive."""
    texts: list[str] = []

    def take(record: logging.LogRecord) -> bool:
        texts.append(record.getMessage())
        return False

    LOG.addFilter(take)
    yield texts
    LOG.removeFilter(take)


@pytest.fixture(autouse=True)
def _collector_by_hand() -> Iterator[None]:
    """Collect only when a test says so, and only the objects of that test, which is quick."""
    gc.disable()
    gc.freeze()
    yield
    gc.collect()  # without `gc.unfreeze`, which would expose all objects of the session
    gc.enable()


@program
def dies(job: Job, seconds: float = 0) -> Do[None]:
    yield from free_sleep(seconds)
    raise Broken(job.number)


def fails(job: Job, seconds: float = 0) -> Program[Any, Any]:
    return free_sleep(seconds).then(fail(job))


@program
def start(work: Any, job: Job, seconds: float, hold: str, kept: list[object]) -> Do[None, Any]:
    """Fork *work*, and treat the handle as *hold* says."""
    forked: Program[Any, Any] = work(job, seconds)
    fork = yield from forked.fork()
    if hold == "kept":
        kept.append(fork)
    elif hold == "by its own error":
        job.fork = fork
    elif hold != "dropped":
        cycle: list[object] = [fork]
        cycle.append(cycle)


@program
def forks_many(work: Any, hold: str, count: int = 15) -> Do[str, Any]:
    """The later forks fail first."""
    kept: list[object] = []
    for number in range(count):
        yield from start(work, Job(number), count - number, hold, kept)
    for _ in range(count + 1):
        yield from free_sleep(1)
        if hold == "collected":
            gc.collect()
    return "done"


@pytest.mark.parametrize(
    ("interpreter", "hold"),
    [
        (live, "by its own error"),  # elsewhere the trace keeps the job, and so the handle
        *product([live, simulation, dry], ["dropped", "kept", "in a cycle"]),
    ],
)
@pytest.mark.parametrize(("work", "most_alive"), [(fails, 0), (dies, MAX_DEFECTS)])
def test_an_error_that_nobody_can_join_is_logged_and_freed_while_the_parent_continues(
    interpreter: Interpreter, logged: list[str], hold: str, work: Any, most_alive: int
) -> None:
    jobs = weakref.WeakSet[Job]()
    seen: list[tuple[int, int]] = []

    def new_job(number: int) -> Job:
        job = Job(number)
        jobs.add(job)
        return job

    @program
    def server() -> Do[None, Any]:
        kept: list[object] = []
        for number in range(30):
            yield from start(work, new_job(number), 0, hold, kept)
        yield from free_sleep(1)
        kept.clear()
        gc.collect()
        gc.collect()  # the first pass has handed the defects to the scope
        seen.append((len(logged), len(jobs)))

    interpreter(scoped(server()).exit())
    [(lines, alive)] = seen
    assert lines == 30
    assert len(logged) == 30
    if interpreter is live:  # the others keep a trace, which has values
        assert alive <= most_alive


@in_every_interpreter
def test_a_dropped_failure_is_logged_without_the_collector(
    interpreter: Interpreter, logged: list[str]
) -> None:
    looks = free_sleep(1).map(lambda _: len(logged))
    assert interpreter(fail("lost").fork().then(looks)) == 1
    [line] = logged
    assert line.endswith(LOGGED)


@pytest.mark.parametrize("interpreter", [live, simulation, dry])
@pytest.mark.parametrize("hold", HOLDS)
def test_a_scope_ends_with_its_first_defects_and_their_number_whatever_was_collected(
    interpreter: Interpreter, hold: str
) -> None:
    group = interpreter(scoped(forks_many(dies, hold)).exit()).defect
    assert [error.args[0] for error in group.exceptions] == list(range(MAX_DEFECTS))
    assert group.message == (
        "15 forks raised exceptions, and no program joined them; these are the first 10"
    )


@pytest.mark.parametrize("interpreter", [live, simulation, dry])
def test_a_fork_that_is_joined_late_is_not_logged_and_makes_room_for_a_later_defect(
    interpreter: Interpreter, logged: list[str]
) -> None:
    @program
    def work() -> Do[None, Any]:
        first = yield from dies(Job(-1)).fork()
        yield from forks_many(dies, "collected", MAX_DEFECTS)
        yield from first.wait()

    group = interpreter(scoped(work()).exit()).defect
    assert [error.args[0] for error in group.exceptions] == list(range(MAX_DEFECTS))
    assert group.message.startswith("several forks")
    assert len(logged) == MAX_DEFECTS


@pytest.mark.parametrize("interpreter", [live, simulation, dry])
def test_a_cleanup_fails_with_a_fork_whose_handle_it_has_dropped(
    interpreter: Interpreter, logged: list[str]
) -> None:
    cleanup: Any = fail("refund").fork().then(free_sleep(1))
    assert interpreter(pure(1).ensure(cleanup).exit()).error == "refund"
    assert logged == []


@pytest.mark.search
@pytest.mark.parametrize("work", [fails, dies])
def test_no_digest_and_no_verdict_depends_on_the_collector(work: Any) -> None:
    holds: list[str] = []

    @program
    def handle() -> Do[None, Any]:
        # The forks have failed when a finalizer and the end of their scope are reached.
        failing = forks_many(work, holds[-1], 3).then(fail("end")).ensure(free_sleep(1))
        yield from scoped(failing).exit()

    class Server(Actor[str]):
        def on_receive(self, message: str) -> Program[None, Any]:
            return handle()

    async def scenario(sim: Simulation) -> None:
        await sim.spawn(Server, "server").ask("start")

    found: set[tuple[object, ...]] = set()
    for hold in HOLDS:
        holds.append(hold)
        # The timestamp of a log record reads the clock, and a clock's fault begins at a reading.
        verdict = explore(scenario, 40, strategy="exhaustive", faults=Faults(1, clock=True))
        faulty = [simulate(scenario, seed=n, faults=Faults(1, clock=True)) for n in range(4)]
        runs = [(run.digest, run.token) for run in faulty]
        found.add((verdict.ok, verdict.runs, verdict.exhausted, *runs))
    assert len(found) == 1


@pytest.mark.parametrize("interpreter", [live, simulation, dry])
def test_the_order_of_branches_does_not_depend_on_whether_a_failed_fork_was_freed(
    interpreter: Interpreter,
) -> None:
    def order_with(hold: str) -> list[str]:
        order: list[str] = []
        wake = Deferred[None]()
        ending = scoped(start(fails, Job(0), 0, hold, []).then(wake.get()))
        first = ending.map(lambda _: order.append("scope"))
        second = wake.get().map(lambda _: order.append("other"))
        interpreter(zip_(first, free_sleep(1).then(second), free_sleep(2).then(wake.succeed(None))))
        return order

    assert order_with("dropped") == order_with("in a cycle")


@pytest.mark.search
def test_no_journal_depends_on_the_collector() -> None:
    holds: list[str] = []
    main = as_main(pure(None).bind(lambda _: forks_many(declines, holds[-1], 3)))

    def declines(job: Job, seconds: float) -> Program[Any, Any]:
        return free_sleep(seconds).map(lambda _: job.number).bind(fail)

    async def scenario() -> object:
        async with process(main) as durable:
            assert await durable.run(main(), id="r") == "done"
            return await events_of(durable)

    journals: list[object] = []
    for hold in HOLDS:
        holds.append(hold)
        journals.append(simulation(scenario))
    assert journals == journals[:1] * len(HOLDS)


def test_the_numbers_of_runs_do_not_depend_on_when_an_error_is_logged() -> None:
    async def paths(system: Any, hold: str) -> str:
        first = asyncio.create_task(system.run_free(forks_many(fails, hold, 1).named("job")))
        await asyncio.sleep(1.5)
        second = await system.run_free(free_self().named("job"))
        await first
        return str(second.path)

    assert {Live().run(partial(paths, hold=hold)) for hold in HOLDS} == {"/job#2"}


def test_a_scope_gets_a_defect_that_the_collector_is_freeing_in_another_thread(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    is_collecting = threading.Event()
    may_continue = threading.Event()
    collector = threading.Thread(target=gc.collect)
    on_unjoinable = unjoined_errors.UnjoinedErrors.on_unjoinable

    def paused(errors: Any, fiber: Any) -> None:
        is_collecting.set()
        may_continue.wait(10)
        on_unjoinable(errors, fiber)

    class Lock:
        """Lets the collector continue only when the scope waits for it."""

        def __init__(self) -> None:
            self._real = threading.Lock()
            self.release = self._real.release

        def acquire(self, timeout: float = -1) -> None:
            if self._real.locked():
                may_continue.set()
            self._real.acquire(timeout=timeout)

    monkeypatch.setattr(unjoined_errors.UnjoinedErrors, "on_unjoinable", paused)
    monkeypatch.setattr(unjoined_errors, "allocate_lock", Lock)

    @program
    def work() -> Do[None, Any]:
        yield from start(dies, Job(7), 0, "by its own error", [])
        yield from free_sleep(1)
        collector.start()
        assert is_collecting.wait(10)

    try:
        with pytest.raises(Broken, match="7"):
            live(work())
    finally:
        may_continue.set()
        collector.join()
