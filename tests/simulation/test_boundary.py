"""What crosses the border of a simulation is virtual, or refused with the line that did it."""

# ruff: noqa: PLW0108 - a lambda looks the name up when it is called: inside

import asyncio
import contextlib
import inspect
import io
import logging
import logging.handlers
import os
import pickle
import queue
import random
import re
import subprocess
import sys
import threading
import time
import uuid
from collections.abc import Callable
from datetime import UTC, datetime, timedelta, timezone
from pathlib import Path
from types import FunctionType, ModuleType
from typing import Any

import pytest
from simulation import time_by_name as by_name

from effactor import Actor, free_ask, handler, pure
from effactor.errors import Deadlock, EscapedEffect
from effactor.interpreters import Simulation, explore, simulate
from effactor_interpreters.simulation.sandbox.threads import handover

BEGIN = datetime(2000, 1, 1, tzinfo=UTC)
EPOCH = BEGIN.timestamp()
LOCAL = datetime.fromtimestamp(EPOCH)  # noqa: DTZ006 - as naive as what is tested


class Doer(Actor[Any]):
    """Calls in its handler whatever it is sent."""

    @handler
    def do(self, message: tuple[Any]) -> Any:
        return message[0]()


def in_a_handler(function: Callable[[], Any], seed: int = 0) -> Any:
    """Call *function* in an actor's handler, in a simulation."""

    def scenario(sim: Simulation) -> Any:
        return sim.run(free_ask(sim.spawn(Doer, "doer"), (function,)))

    run = simulate(scenario, seed)
    if run.error is not None:
        raise run.error
    return run.value


CLOCKS: dict[str, tuple[Callable[[], Any], Any]] = {
    "time": (lambda: time.time(), EPOCH),
    "time_ns": (lambda: time.time_ns(), int(EPOCH) * 10**9),
    "monotonic": (lambda: time.monotonic(), 0.0),
    "monotonic_ns": (lambda: time.monotonic_ns(), 0),
    "perf_counter": (lambda: time.perf_counter(), 0.0),
    "perf_counter_ns": (lambda: time.perf_counter_ns(), 0),
    "process_time": (lambda: time.process_time(), 0.0),
    "process_time_ns": (lambda: time.process_time_ns(), 0),
    "gmtime": (lambda: time.gmtime()[:6], (2000, 1, 1, 0, 0, 0)),
    "asctime": (lambda: time.asctime(), LOCAL.ctime()),
    "strftime": (lambda: time.strftime("%Y-%j"), LOCAL.strftime("%Y-%j")),
    "datetime.now": (lambda: datetime.now(), LOCAL),  # noqa: DTZ005
    "datetime.now(UTC)": (lambda: datetime.now(UTC), BEGIN),
    "datetime.utcnow": (
        lambda: datetime.utcnow(),  # noqa: DTZ003  # pyright: ignore[reportDeprecated]
        BEGIN.replace(tzinfo=None),
    ),
    "datetime.today": (lambda: datetime.today(), LOCAL),  # noqa: DTZ002
    "date.today": (lambda: by_name.dt.date.today(), LOCAL.date()),
    "by name: time": (lambda: by_name.time(), EPOCH),
    "by name: monotonic": (lambda: by_name.monotonic(), 0.0),
    "by name: datetime": (lambda: by_name.datetime.now(UTC), BEGIN),
    "by name: the module datetime": (lambda: by_name.dt.datetime.now(UTC), BEGIN),
}
if hasattr(time, "clock_gettime"):
    CLOCKS["clock_gettime"] = (lambda: time.clock_gettime(time.CLOCK_REALTIME), EPOCH)
    CLOCKS["clock_gettime_ns"] = (lambda: time.clock_gettime_ns(time.CLOCK_MONOTONIC), 0)


@pytest.mark.filterwarnings("ignore:datetime.datetime.utcnow:DeprecationWarning")
@pytest.mark.parametrize("name", CLOCKS)
def test_a_clock_shows_virtual_time(name: str) -> None:
    read, expected = CLOCKS[name]
    assert in_a_handler(read) == expected
    # And the real one again afterwards.
    assert type(read()) is type(expected)
    assert read() != expected


def test_a_date_of_a_simulation_is_an_ordinary_date() -> None:
    def looks() -> tuple[Any, ...]:
        date = by_name.dt.date
        made = date.today(), date(2001, 2, 3), date.fromisoformat("2001-02-03")
        kinds = {type(each) for each in made}
        return kinds, isinstance(BEGIN, date), date in kinds  # pyright: ignore[reportUnnecessaryIsInstance]

    assert in_a_handler(looks) == ({type(BEGIN.date())}, True, True)


def test_the_module_random_draws_what_a_seed_in_words_gives() -> None:
    """Tokens that were made when it was seeded so stay valid."""
    drawn = simulate(lambda _: (random.random(), random.getrandbits(64)), seed=5).value
    same = random.Random("5:module")
    assert drawn == (same.random(), same.getrandbits(64))


def test_a_run_does_not_get_the_spare_normal_number_of_what_came_before() -> None:
    def draw(_sim: Simulation) -> float:
        return random.gauss(0, 1)

    def draw_after_a_draw_outside(seed_outside: int) -> float | None:
        random.seed(seed_outside)
        random.gauss(0, 1)  # which computes two numbers, and keeps one for the next call
        return simulate(draw, seed=1).value

    assert draw_after_a_draw_outside(1) == draw_after_a_draw_outside(2)


def test_sleeping_moves_every_clock_and_takes_no_time() -> None:
    def sleeps() -> tuple[float, datetime]:
        time.sleep(1800)
        by_name.sleep(1800)
        return time.time() - EPOCH, datetime.now(UTC)

    assert in_a_handler(sleeps) == (3600, BEGIN + timedelta(hours=1))


CHANCE: dict[str, Callable[[], Any]] = {
    "random": lambda: random.random(),
    "Random()": lambda: random.Random().random(),
    "seed()": lambda: (random.seed(), random.random())[1],
    "SystemRandom": lambda: random.SystemRandom().random(),
    "urandom": lambda: os.urandom(8),
    "uuid1": lambda: str(uuid.uuid1()),
    "uuid4": lambda: str(uuid.uuid4()),
    "by name: Random": lambda: by_name.Random().random(),
    "by name: random": lambda: by_name.random(),
    "by name: token_hex": lambda: by_name.token_hex(),
    "by name: urandom": lambda: by_name.urandom(8),
    "by name: uuid1": lambda: str(by_name.uuid1()),
    "by name: uuid4": lambda: str(by_name.uuid4()),
}
if hasattr(os, "getrandom"):
    CHANCE["getrandom"] = lambda: os.getrandom(8)


@pytest.mark.parametrize("name", CHANCE)
def test_chance_comes_from_the_seed(name: str) -> None:
    draw = CHANCE[name]
    first = in_a_handler(draw)
    assert in_a_handler(draw) == first, "the same seed"
    assert in_a_handler(draw, seed=1) != first, "another seed"
    assert draw() != draw(), "the real one"


def test_uuid1_tells_the_virtual_time_and_is_unique_within_a_step() -> None:
    one, other = in_a_handler(lambda: (uuid.uuid1(), uuid.uuid1()))
    assert one != other
    assert one.version == 1
    assert one.time == int(EPOCH * 10**7) + 0x01B21DD213814000


REFUSED: dict[str, Callable[[], Any]] = {
    "subprocess.Popen": lambda: subprocess.run([sys.executable, "-V"], check=True),
    "socket.fromfd": lambda: by_name.fromfd(0, 0, 0),
    "os.system": lambda: os.system("true"),  # noqa: S605, S607  # pyright: ignore[reportDeprecated]
    "os._exit": lambda: os._exit(0),
    "os.execv": lambda: os.execv(sys.executable, [sys.executable, "-V"]),  # noqa: S606
}


@pytest.mark.parametrize("call", REFUSED)
def test_what_leaves_the_simulation_is_refused_with_its_line(call: str) -> None:
    with pytest.raises(EscapedEffect) as caught:
        in_a_handler(REFUSED[call])
    assert caught.value.call == call
    assert re.fullmatch(r"test_boundary\.py:\d+", caught.value.site)


def test_names_are_put_back_after_a_campaign() -> None:
    before = dict(vars(by_name))
    inside: list[bool] = []
    explore(lambda _sim: inside.append(by_name.time is not before["time"]), schedules=3)
    assert inside
    assert all(inside)
    assert vars(by_name) == before
    assert all(vars(by_name)[name] is value for name, value in before.items())
    assert datetime is type(BEGIN)


def test_hypothesis_keeps_its_clock_which_it_reads_whenever_garbage_is_collected(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A step in which that happened would have a choice more than the same step without."""
    from hypothesis.internal.conjecture import junkdrawer

    clock = time.perf_counter
    monkeypatch.setattr(junkdrawer, "_perf_counter", clock, raising=False)  # as in release 6.179

    def scenario(sim: Simulation) -> bool:
        return clock is vars(junkdrawer)["_perf_counter"] and clock is not time.perf_counter

    assert simulate(scenario).value


def test_a_name_that_is_bound_later_is_found_too(monkeypatch: pytest.MonkeyPatch) -> None:
    assert in_a_handler(lambda: by_name.time()) == EPOCH
    monkeypatch.setattr(by_name, "later", time.time, raising=False)
    assert in_a_handler(lambda: vars(by_name)["later"]()) == EPOCH


@pytest.mark.thorough
def test_a_module_that_is_imported_later_is_found_too(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    assert in_a_handler(lambda: by_name.time()) == EPOCH
    later = ModuleType("imported_later")
    vars(later).update(__file__=str(tmp_path / "imported_later.py"), time=time.time)
    monkeypatch.setitem(sys.modules, "imported_later", later)
    assert in_a_handler(lambda: vars(later)["time"]()) == EPOCH
    assert vars(later)["time"] is time.time


def test_other_threads_have_real_clocks_during_a_campaign() -> None:
    ask: queue.Queue[None] = queue.Queue()
    answers: queue.Queue[tuple[float, int, bytes]] = queue.Queue()

    def outside() -> None:
        ask.get()
        answers.put((time.time(), datetime.now(UTC).year, os.urandom(1)))

    thread = threading.Thread(target=outside)
    thread.start()

    def scenario(_sim: Simulation) -> tuple[float, int, bytes]:
        ask.put(None)
        return answers.get(timeout=30)

    value = simulate(scenario).value
    thread.join()
    assert value is not None
    assert value[0] > EPOCH + 3600
    assert value[1] > 2000


# ------------------------------------------------------------------ datetime


def test_datetimes_are_real_ones_in_a_simulation() -> None:
    def uses() -> list[Any]:
        moment: Any = datetime(2020, 2, 3, 4, 5, tzinfo=UTC)
        now: Any = datetime.now(UTC)
        found: list[Any] = [type(moment).__mro__[1].__name__, isinstance(moment, datetime)]
        found += [isinstance(now, datetime), issubclass(type(moment), datetime)]
        found += [datetime.fromisoformat("2020-02-03T04:05:00+00:00") == moment]
        found += [datetime.fromtimestamp(0, UTC), datetime.strptime("2020+0000", "%Y%z").year]
        found += [pickle.loads(pickle.dumps(moment)) == moment, {datetime: 1}[type(moment)]]
        match moment:
            case datetime(year=2020):
                found.append("matched")
            case _:
                found.append("missed")
        return [*found, moment]

    value = in_a_handler(uses)
    moment = value[-1]
    assert type(moment) is datetime
    assert value[:-1] == [
        *("date", True, True, True, True),
        *(datetime.fromtimestamp(0, UTC), 2020, True, 1, "matched"),
    ]


def test_an_installed_package_reads_the_same_clock(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    package = ModuleType("installed")
    vars(package).update(__file__=str(tmp_path / "site-packages/installed.py"), datetime=datetime)
    monkeypatch.setitem(sys.modules, "installed", package)

    def reads() -> datetime:
        time.sleep(1.000_001)
        return vars(package)["datetime"].now(tz=UTC)

    assert in_a_handler(reads) == BEGIN + timedelta(seconds=1, microseconds=1)


def test_the_class_datetime_is_as_before_after_a_simulation() -> None:
    before = dict(vars(datetime))
    saved = in_a_handler(lambda: datetime.now)
    assert dict(vars(datetime)) == before
    assert saved(UTC).year > BEGIN.year


def test_a_subclass_of_datetime_made_in_a_simulation_reads_virtual_time() -> None:
    def uses() -> Any:
        class Stamp(datetime):
            pass

        zone = timezone(timedelta(hours=2))
        now: Any = Stamp.now(zone)
        return type(now).__name__, now == BEGIN, now.hour, isinstance(now, Stamp)

    assert in_a_handler(uses) == ("Stamp", True, 2, True)


# ------------------------------------------------------------------ logging


def test_logging_works_and_shows_virtual_time() -> None:
    written = io.StringIO()
    waiting: queue.Queue[logging.LogRecord] = queue.Queue(100)
    log = logging.Logger("shop")  # noqa: LOG001 - of this test alone
    stream = logging.StreamHandler(written)
    stream.setFormatter(logging.Formatter("%(asctime)s %(levelname)s %(message)s"))
    log.addHandler(stream)
    log.addHandler(logging.handlers.QueueHandler(waiting))
    log.addHandler(logging.handlers.MemoryHandler(10, target=stream))
    taken: list[str] = []
    listener = logging.handlers.QueueListener(waiting, handler := logging.Handler())
    handler.emit = lambda record: taken.append(record.getMessage())  # type: ignore[method-assign]
    listener.start()
    try:

        def logs() -> None:
            log.warning("sold %s", "tea")
            time.sleep(60)
            log.warning("sold out")

        in_a_handler(logs)
    finally:
        listener.stop()
    later = LOCAL + timedelta(minutes=1)
    assert written.getvalue().splitlines() == [
        f"{LOCAL:%Y-%m-%d %H:%M:%S},000 WARNING sold tea",
        f"{later:%Y-%m-%d %H:%M:%S},000 WARNING sold out",
    ]
    assert taken == ["sold tea", "sold out"]


# ------------------------------------------------------------------ waits that block


@pytest.mark.search
def test_a_lock_that_is_held_over_an_await_is_a_deadlock_that_names_the_line() -> None:
    class Waits(Actor[Any]):
        def __init__(self, lock: threading.Lock, doer: Any) -> None:
            self.lock, self.doer = lock, doer

        @handler
        async def do(self, message: str) -> Any:
            with self.lock:
                return await self.doer.ask((list,))

    def scenario(sim: Simulation) -> None:
        lock, doer = threading.Lock(), sim.spawn(Doer, "doer")
        waiting = [sim.spawn(lambda: Waits(lock, doer), name) for name in ("a", "b")]
        sim.run_all([free_ask(one, "now").lash(lambda _: pure(0)) for one in waiting])

    failure = explore(scenario, 20).failure
    assert failure is not None
    assert isinstance(failure.error, Deadlock)
    assert re.search(r"waits at test_boundary\.py:\d+ for a threading\.Lock", str(failure.error))


BLOCKING: dict[str, Callable[[float | None], Any]] = {
    "Event": lambda limit: threading.Event().wait(limit),
    "Semaphore": lambda limit: threading.Semaphore(0).acquire(timeout=limit),
    "Queue": lambda limit: queue.Queue[int]().get(timeout=limit),
    "Condition": lambda limit: wait_for_nothing(limit),
    "Lock": lambda limit: wait_for_a_lock(-1 if limit is None else limit),
}


def test_a_flush_in_a_notebook_takes_no_time() -> None:
    def flush() -> tuple[bool, float]:  # waits as that of ipykernel does, also for each log line
        return threading.Event().wait(10), time.monotonic()

    in_kernel = FunctionType(flush.__code__, globals() | {"__name__": "ipykernel.iostream"})
    assert in_a_handler(in_kernel) == (True, 0)


def wait_for_nothing(limit: float | None) -> bool:
    condition = threading.Condition(threading.Lock())
    with condition:
        return condition.wait_for(lambda: False, limit)


def wait_for_a_lock(limit: float) -> bool:
    lock = threading.Lock()
    return lock.acquire() and lock.acquire(timeout=limit)


@pytest.mark.parametrize("name", BLOCKING)
def test_a_wait_that_blocks_takes_virtual_time_or_is_a_deadlock(name: str) -> None:
    wait = BLOCKING[name]

    def waits() -> float:
        with contextlib.suppress(queue.Empty):
            assert wait(3600) is False
        return time.monotonic()

    assert in_a_handler(waits) == pytest.approx(3600)
    with pytest.raises(Deadlock, match=r"/doer waits at test_boundary\.py:\d+ for"):
        in_a_handler(lambda: wait(None))


def test_real_time_passes_only_while_another_thread_could_end_a_wait(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    took: list[float | None] = []

    def in_vain(_condition: threading.Condition, timeout: float | None = None) -> bool:
        took.append(timeout)
        return False

    monkeypatch.setattr(threading.Condition, "wait", in_vain)
    monkeypatch.setattr(threading, "active_count", lambda: 2)
    older = threading.Event()

    def waits() -> float:
        condition = threading.Condition()
        with condition:
            condition.wait(1000)
        older.wait(2)
        older.wait(1000)
        older.wait(1000)
        return time.monotonic()

    assert in_a_handler(waits) == 3002
    assert took == [2, handover.THREAD_TIMEOUT - 2, 0]


def test_a_lock_made_in_a_simulation_is_a_lock_to_others() -> None:
    lock: Any = in_a_handler(lambda: threading.Lock())
    with lock:
        assert lock.locked()
        assert not lock.acquire(blocking=False)
        assert not lock.acquire(timeout=0.001)
    assert not lock.locked()
    assert type(threading.Lock()) is type(lock)


RUNS: dict[str, Callable[[Any], Any]] = {
    "asyncio.run": lambda main: asyncio.run(main),
    "loop.run_until_complete": lambda main: asyncio.get_running_loop().run_until_complete(main),
}


@pytest.mark.parametrize("name", RUNS)
def test_a_loop_within_the_simulation_is_refused_with_the_way_out(name: str) -> None:
    async def main() -> None:
        pass

    coroutine = main()
    error = simulate(lambda _sim: RUNS[name](coroutine)).error
    assert isinstance(error, EscapedEffect)
    assert error.call == name
    assert str(error).endswith("make the scenario `async def` and await main()")
    assert inspect.getcoroutinestate(coroutine) == inspect.CORO_CLOSED, "nobody will await it"
