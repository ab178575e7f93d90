"""The promises of durable runs as one suite for SQLite, Postgres and Temporal, in real time.

`test_promises.py` has what needs virtual time. On Temporal most tests also run with a worker that
forgets the run after each task, and the history of the run goes through the `Replayer`.
"""

import asyncio
import sys
import time
from collections.abc import AsyncIterator, Awaitable
from contextlib import suppress
from dataclasses import dataclass
from datetime import date
from functools import partial
from operator import attrgetter
from pathlib import Path
from types import ModuleType
from typing import Any, NamedTuple

import pytest
from lives import DAY, Book, BusyError, Engine, Knock, Note, Read, as_main, let_fail, slow, ticking
from temporal_servers import connected, replay
from waiting import until

from effactor import (
    Actor,
    ActorSystem,
    Do,
    Effect,
    Program,
    SendOptions,
    Timeout,
    free_ask,
    free_call,
    free_join,
    free_log,
    free_lookup,
    free_now,
    free_random,
    free_sleep,
    free_stop,
    free_tell,
    free_uuid,
    free_wait_for_signal,
    gather,
    perform,
    program,
    pure,
    race,
    virtual,
    zip_,
)
from effactor.brokers import MemoryBroker
from effactor.coordination import Queue
from effactor.durable import Durable
from effactor.errors import RunCancelled, RunStuck, RunSuspended
from effactor.programs import Again, step_key
from effactor.topics import free_publish, topic

BOOK = virtual(Book, "b")
NEWS = topic("news", str)
SEEN: list[Any] = []


class Backend(NamedTuple):
    kind: str
    url: str


ENGINES = [
    "sqlite",
    pytest.param("postgres", marks=pytest.mark.process),
    pytest.param("temporal", marks=pytest.mark.process),
]
# For a test of the client or of a step's activity, to which the cache of workflows does not matter.
once_on_temporal = pytest.mark.parametrize("backend", ENGINES, indirect=True)


# Its id names the server, which puts it into that part of the gate.
UNCACHED = pytest.param("uncached", marks=pytest.mark.process, id="temporal-uncached")


@pytest.fixture(params=[*ENGINES, UNCACHED])
def backend(request: pytest.FixtureRequest) -> Backend:
    if request.param == "sqlite":
        return Backend("sqlite", url="")
    if request.param == "postgres":
        return Backend("postgres", request.getfixturevalue("postgres_server").new_schema())
    return Backend(request.param, request.getfixturevalue("temporal_server").new_url())


@pytest.fixture
async def engine(backend: Backend, tmp_path: Path) -> AsyncIterator[Engine]:
    SEEN.clear()
    if backend.kind in {"sqlite", "postgres"}:
        yield Engine(backend.url or tmp_path / "shop.db", {})
        return
    temporal = Engine(backend.url, {"store": tmp_path / "shop.db"})
    if backend.kind == "uncached":
        temporal.where = await connected(backend.url, max_cached_workflows=0)
        temporal.options["queue"] = backend.url.rpartition("/")[2]
    yield temporal
    await replay(backend.url, temporal.ended)


async def note_key(hangs_at: int) -> int:
    SEEN.append(step_key())
    await asyncio.sleep(DAY if len(SEEN) == hangs_at else 0)
    return len(SEEN)


@program
def twice() -> Do[Any]:
    return (yield from free_call(note_key, 2)), (yield from free_call(note_key, 2))


async def test_a_stored_step_stays_and_one_in_flight_is_repeated_with_its_key(
    engine: Engine,
) -> None:
    async with engine.process(twice) as durable:
        running = asyncio.ensure_future(durable.run(twice(), id=engine.id))
        await until(lambda: len(SEEN) == 2)
    with pytest.raises(RunSuspended):
        await running
    assert await engine.finish(twice) == (1, 3)
    assert await engine.finish(twice) == (1, 3)  # an ended run returns its stored result
    assert SEEN[0] != SEEN[1]
    assert SEEN[1] == SEEN[2]


@program
def book_a_day() -> Do[date]:
    day = yield from free_wait_for_signal("day", date)
    yield from free_wait_for_signal("go")
    return day


async def test_a_signal_that_does_not_fit_its_type_is_set_aside_and_json_is_converted(
    engine: Engine, caplog: pytest.LogCaptureFixture
) -> None:
    async with engine.process(book_a_day) as durable:
        await durable.start(book_a_day(), id=engine.id)
        await durable.signal(engine.id, "day", "tomorrow")
        await engine.waits(durable, "1 set aside; the last because it does not fit date")
        await durable.signal(engine.id, "day", "2030-01-02")
        await engine.waits(durable, "signal 'go'")
    assert await engine.finish(book_a_day, signals="go") == date(2030, 1, 2)
    assert caplog.text.count("has set aside the signal 'day'") == 1


class Relay(Actor[str]):
    """Its first reply is lost, after the persistent actor has changed."""

    async def on_receive(self, message: str) -> None:
        await self.context.system.ask(BOOK, Note(message), options=SendOptions(id=step_key()))
        await note_key(1)


@program
def noting() -> Do[Any, Any]:
    yield from free_tell(BOOK, Note("told"))
    yield from free_ask(Relay, "once")
    return (yield from free_ask(BOOK, Read()))


@once_on_temporal
async def test_a_persistent_actor_changes_once_for_a_repeated_step(engine: Engine) -> None:
    async with engine.process(noting) as durable:
        await durable.start(noting(), id=engine.id)
        await until(lambda: SEEN)
    assert await engine.finish(noting) == ["told", "once"]
    assert len(SEEN) == 2


@program
def decide() -> Do[Any, Any]:
    jobs = Queue[str]()
    yield from gather([free_call(slow, x, s).bind(jobs.put) for x, s in (("a", 0.1), ("b", 0))])
    order = yield from gather([jobs.get(), jobs.get()])
    winner = yield from race(free_call(slow, "x", 0), free_call(slow, "y", 0))
    drawn = yield from zip_(free_now(), free_random(), free_uuid())
    SEEN.append((order, winner, drawn))
    yield from free_log("warning", "decided")
    yield from free_wait_for_signal("go")


@pytest.mark.search
async def test_a_replay_decides_as_the_run_did_and_is_silent(
    engine: Engine, caplog: pytest.LogCaptureFixture
) -> None:
    await engine.suspend(decide)
    await engine.finish(decide, signals="go")
    assert SEEN[1:]
    assert all(decision == SEEN[0] for decision in SEEN)
    assert caplog.messages.count("decided") == 1


@program
def timers(stored: bool) -> Do[Any, Any]:
    yield from free_wait_for_signal("start")
    waits: list[Program[Any]] = [free_sleep(n / 10).then(pure(n)) for n in (12, 11, 13)]
    if stored:
        waits.append(free_wait_for_signal("go"))
    return (yield from race(*waits))


@pytest.mark.search
@pytest.mark.parametrize("has_signal", [False, True])
async def test_overdue_timers_fire_in_order_and_lose_to_an_earlier_signal(
    engine: Engine, has_signal: bool
) -> None:
    async with engine.process(timers) as durable:
        await durable.start(timers(has_signal), id=engine.id)
        began = asyncio.get_running_loop().time()
        await durable.signal(engine.id, "start")
        await until(partial(has_timers, durable, engine.id))
    if has_signal:
        async with engine.outsider() as other:
            with suppress(LookupError):  # on a slow machine the run has ended
                await other.signal(engine.id, "go", "in time")
    is_early = asyncio.get_running_loop().time() - began < 1
    await asyncio.sleep(1.4)  # the downtime
    result = await engine.finish(timers, has_signal)
    if not has_signal:
        assert result == 11
    elif is_early:
        assert result == "in time"
    else:
        assert result in {"in time", 11}


async def has_timers(durable: Durable, run: str) -> bool:
    status = await durable.status(run)
    return status.state != "running" or "timer" in str(status.waits)


async def charge() -> None:
    try:
        await note_key(1)
    finally:
        await asyncio.sleep(0.2)
        SEEN.append("charge has ended")


@program
def losing() -> Do[Any, Any]:
    refund = free_call(note_key, 0)
    yield from race(free_call(charge).on_interrupt(refund), free_wait_for_signal("go"))


async def test_a_loser_is_cancelled_before_its_finalizer_starts(engine: Engine) -> None:
    async with engine.process(losing) as durable:
        await durable.start(losing(), id=engine.id)
        await until(lambda: SEEN)
        await durable.signal(engine.id, "go")
        await ticking(durable.run(losing(), id=engine.id))
    assert SEEN[1] == "charge has ended"
    assert len(SEEN) == 3


@program
def holding() -> Do[None, Any]:
    undo = free_call(note_key, 0).then(free_wait_for_signal("undone")).then(free_call(note_key, 0))
    yield from free_wait_for_signal("go").ensure(undo)


@pytest.mark.search
async def test_a_shutdown_runs_no_finalizer_and_cancel_runs_them_as_steps(engine: Engine) -> None:
    await engine.suspend(holding)
    async with engine.outsider() as other:
        assert SEEN == []
        assert await other.cancel(engine.id)
        async with engine.process(holding) as durable:
            await engine.waits(durable, "signal 'undone'")
            assert await other.cancel(engine.id)  # its finalizer continues
        assert len(SEEN) == 1
        with pytest.raises(RunCancelled):
            await engine.finish(holding, signals="undone")
        assert len(SEEN) == 2
        assert (await other.status(engine.id)).state == "cancelled"
        assert not await other.cancel(engine.id)
        with pytest.raises(LookupError, match="has ended"):
            await other.signal(engine.id, "go")


@program
def collect(so_far: list[Any]) -> Do[Any]:
    value = yield from free_wait_for_signal("add")
    return so_far if value is None else Again(collect([*so_far, value]))


@pytest.mark.search
@pytest.mark.parametrize("is_cancelled", [False, True])
async def test_signals_wait_in_order_and_again_carries_them_over(
    engine: Engine, is_cancelled: bool
) -> None:
    await engine.suspend(collect, [], at="signal 'add'")
    async with engine.outsider() as other:
        for value in 1, (2,), "é":
            await other.signal(engine.id, "add", value)
        if is_cancelled:
            await other.cancel(engine.id)
        else:
            await other.signal(engine.id, "add")
    if is_cancelled:
        with pytest.raises(RunCancelled):
            await engine.finish(collect, [])
    else:
        assert await engine.finish(collect, []) == [1, (2,), "é"]


def version(*steps: str) -> Any:
    @program
    def changed() -> Do[Any, Any]:
        said = yield from gather([free_call(slow, label, 0) for label in steps])
        yield from free_wait_for_signal("go")
        return said

    return changed


@pytest.mark.search
async def test_a_run_that_does_not_fit_is_stuck_until_the_code_fits(engine: Engine) -> None:
    await engine.suspend(version("a", "b"))
    new = version("a", "c")
    async with engine.process(new) as durable:
        await until(durable.check)  # Temporal lists a run a moment after its start
        assert "restore the code" in str((await durable.check())[engine.id])
        with pytest.raises(RunStuck, match=r"call slow.*restore the code"):
            await ticking(durable.run(new(), id=engine.id))
        status = await durable.status(engine.id)
        assert status.state == "stuck"
        assert "its journal has `call slow`" in status.reason
        assert status.reason.startswith("at event ")
        await durable.signal(engine.id, "go")
    old = version("a", "b")
    async with engine.outsider(old) as other:
        assert await other.check() == {}
        with pytest.raises(RunStuck, match="restore the code"):
            await ticking(other.result(engine.id))
    assert await engine.finish(old) == ["a", "b"]


@once_on_temporal
async def test_a_step_in_flight_is_not_repeated_by_code_that_does_not_fit(engine: Engine) -> None:
    step = free_call(note_key, 1)
    old = as_main(step)
    async with engine.process(old) as durable:
        await durable.start(old(), id=engine.id)
        await until(lambda: SEEN)
    with pytest.raises(RunStuck, match="note_key"):
        await engine.finish(as_main(free_call(note_key, 7)))
    assert len(SEEN) == 1


async def test_a_waiting_run_gets_the_timeout_of_new_code_without_an_event(engine: Engine) -> None:
    waiting = free_call(slow, "a", 0).timeout(DAY).then(free_wait_for_signal("go"))
    await engine.suspend(as_main(waiting))
    with pytest.raises(Timeout):
        await engine.finish(as_main(waiting.timeout(0.01)))


async def test_a_stuck_run_is_listed_and_can_be_terminated(engine: Engine) -> None:
    await engine.suspend(holding)
    async with engine.process(twice) as durable:
        await durable.signal(engine.id, "go")
        await until(partial(durable.runs, "stuck"))
        assert "holding is not among the programs" in (await durable.status(engine.id)).reason
        assert await durable.terminate(engine.id)
    with pytest.raises(RunCancelled):
        await engine.finish(holding)
    assert SEEN == []


@pytest.mark.search
@once_on_temporal
async def test_a_value_of_almost_the_largest_size_is_stored_and_passed_on(engine: Engine) -> None:
    text = 'é"' * (2**18 - 99)  # almost 1 MiB, and 2.5 MiB if it were escaped again
    main = as_main(free_call(slow, text, 0).bind(lambda output: free_call(slow, output, 0)))
    assert await engine.finish(main) == text


def receipt() -> object:
    SEEN.append(step_key())
    return object() if len(SEEN) == 1 else "paid"


async def test_an_outcome_that_cannot_be_stored_is_stuck_until_the_next_process(
    engine: Engine,
) -> None:
    paying = free_call(receipt).timeout(DAY)
    main = as_main(zip_(paying, free_wait_for_signal("go").then(free_call(note_key, 0))))
    async with engine.process(main) as durable:
        for _ in range(2):
            with pytest.raises(RunStuck, match="has had its effect"):
                await ticking(durable.run(main(), id=engine.id))
        assert len(SEEN) == 1
    paid, _ = await engine.finish(main, signals="go")
    assert paid == "paid"
    assert SEEN.count(SEEN[0]) == 2


def blocking(seconds: float) -> str:
    SEEN.append(step_key())
    time.sleep(seconds)
    return "paid"


async def blocking_coroutine(seconds: float) -> str:
    return blocking(seconds)


@pytest.mark.parametrize(("function", "timeout"), [(blocking, 0), (blocking_coroutine, 0.2)])
@once_on_temporal
async def test_a_step_that_blocks_wins_against_its_timeout_as_under_run_free(
    engine: Engine, function: Any, timeout: float
) -> None:
    main = as_main(free_call(function, 0.4).timeout(timeout).retry(2))
    assert await engine.finish(main) == "paid"
    assert len(SEEN) == 1


def awaitable_for_a_day() -> Awaitable[str]:
    return slow("late", DAY)


@once_on_temporal
async def test_a_plain_function_that_returns_an_awaitable_can_time_out(engine: Engine) -> None:
    with pytest.raises(Timeout):
        await engine.finish(as_main(free_call(awaitable_for_a_day).timeout(0.01)))


async def test_a_loop_of_short_steps_can_time_out(engine: Engine) -> None:
    steps = gather([free_call(slow, "a", 0.02)] * 80, concurrency=2)
    with pytest.raises(Timeout):
        await engine.finish(as_main(steps.timeout(0.1)))


@once_on_temporal
async def test_a_forked_tell_is_delivered_before_the_run_ends(engine: Engine) -> None:
    telling = free_tell(BOOK, Note("told", 0.1)).fork().then(free_call(slow, "a", 0))
    await engine.finish(as_main(telling))
    engine.id += " read"
    assert await engine.finish(as_main(free_ask(BOOK, Read()))) == ["told"]


async def noted_slowly() -> None:
    SEEN.append(step_key())
    await asyncio.sleep(0.3)


@once_on_temporal
async def test_leaving_stores_the_step_in_flight_and_starts_no_other(engine: Engine) -> None:
    main = as_main(free_call(noted_slowly).then(free_call(note_key, 0)))
    async with engine.process(main, grace_period=60) as durable:
        await durable.start(main(), id=engine.id)
        await until(lambda: SEEN)
    assert len(SEEN) == 1
    assert await engine.finish(main) == 2


@program
def failing(how: str) -> Do[Any, Any]:
    if how == "failure":
        yield from free_ask(BOOK, Knock())
    else:
        yield from pure(0).map(lambda n: 1 / n)


@once_on_temporal
async def test_a_failed_run_raises_as_run_free_does_and_keeps_its_id(engine: Engine) -> None:
    async with engine.process(failing) as durable:
        for how, error in ("failure", BusyError), ("defect", ZeroDivisionError):
            with pytest.raises(error):
                await let_fail(durable, failing(how), engine.id + how)
            status = await durable.status(engine.id + how)
            assert status.state == "failed"
            assert status.program == f"failing({how!r})"
            assert error.__name__ in status.reason
        with pytest.raises(ValueError, match=r"belongs to failing with other arguments"):
            await durable.start(failing("other"), id=f"{engine.id}defect")
        with pytest.raises(LookupError, match="has no run with the id"):
            await durable.status(engine.id)


def refuse(text: str) -> None:
    raise ValueError(text)


@once_on_temporal
async def test_a_lone_surrogate_is_an_argument_a_result_and_a_failure(
    engine: Engine, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level("CRITICAL", "effactor.durable")  # xdist cannot send a log with a surrogate
    main = as_main(free_call(slow, "a\udc80", 0).bind(lambda output: free_call(refuse, output)))
    async with engine.process(main) as durable:
        with pytest.raises(ValueError, match="a\udc80"):
            await ticking(let_fail(durable, main(), engine.id))


@dataclass(frozen=True)
class Quote(Effect[str]):
    item: str


class Echo(Actor[str]):
    def on_receive(self, message: str) -> str:
        return message


class Bank:
    def pay(self, cents: int, *, fee: int) -> int:
        return cents + fee


@program
def everything(bank: Bank) -> Do[Any, Any, Any]:
    ref = yield from free_lookup("/echo")
    said = yield from zip_(
        free_ask(ref, "a"),
        free_ask(Echo, "b"),
        perform(Quote("c")),
        free_call(partial(bank.pay, fee=1), 2),
    )
    yield from free_publish(NEWS, "d").then(free_stop(ref)).then(free_join(ref))
    return said


@once_on_temporal
async def test_each_kind_of_step_is_performed(engine: Engine) -> None:
    bank = Bank()
    more: Any = {"handlers": {Quote: attrgetter("item")}, "shared": {"bank": bank}}
    async with ActorSystem(broker=MemoryBroker()) as system:
        echo = await system.spawn(Echo, "echo")
        heard = system.messages(NEWS)
        async with Durable(system, engine.where, [everything], **engine.options, **more) as durable:
            assert await durable.run(everything(bank), id=engine.id) == ("a", "b", "c", 3)
        engine.ended.append(engine.id)
        async for message in heard:
            assert message == "d"
            assert echo.is_alive is False
            break


@program
def noted(text: str) -> Do[Any, Any]:
    return (yield from free_ask(BOOK, Note(text), options=SendOptions(id=text)))


@once_on_temporal
async def test_prune_deletes_old_runs_and_replies(engine: Engine) -> None:
    async with engine.process(noted) as durable:
        assert await durable.run(noted("a"), id=engine.id) == 1
        await until(partial(durable.runs, "succeeded"))
        assert await durable.prune(DAY) == 0
        await until(partial(durable.prune, 0))
        assert await durable.run(noted("a"), id=f"{engine.id} again") == 2


@program
def noted_and_stuck() -> Do[Any, Any]:
    yield from noted("a")
    yield from free_sleep(1)
    raise BusyError


@pytest.mark.search
@once_on_temporal
async def test_prune_keeps_the_replies_that_a_young_stuck_run_may_need(engine: Engine) -> None:
    async with engine.process(noted_and_stuck, noted) as durable:
        with pytest.raises(RunStuck):
            await durable.run(noted_and_stuck(), id=engine.id)
        await until(partial(durable.runs, "stuck"))
        age = time.time() - (await durable.status(engine.id)).changed.timestamp()
        assert await durable.prune(age + 0.9) == 0  # the reply is older than that, and the end not
        assert await durable.run(noted("a"), id=f"{engine.id} again") == 1


def import_jammed() -> Any:
    """Act like `from conveyor import Jammed`."""
    # On Temporal, a worker searches all that a program's code names: `sys.modules` takes seconds.
    modules = vars(sys)["modules"]
    if "conveyor" not in modules:
        module = ModuleType("conveyor")
        vars(module)["Jammed"] = type("Jammed", (OSError,), {"__module__": "conveyor"})
        modules["conveyor"] = module
    return modules["conveyor"].Jammed


def jam() -> None:
    raise import_jammed()("belt 2")


@once_on_temporal
@pytest.mark.parametrize("names_class", [False, True])
async def test_a_new_worker_decides_the_same_on_an_exception_that_it_has_not_imported(
    engine: Engine, names_class: bool
) -> None:
    @program
    def main() -> Do[Any, Any]:
        try:
            yield from free_call(jam).refine(OSError)
        except OSError as error:
            yield from free_wait_for_signal("go")
            return isinstance(error, import_jammed() if names_class else OSError)
        return None

    await engine.suspend(main)
    del sys.modules["conveyor"]
    async with engine.process(main) as durable:
        await durable.signal(engine.id, "go")
        try:
            is_caught = await ticking(durable.result(engine.id))
        except RunStuck:
            assert names_class
            await durable.resume(engine.id)
            is_caught = await ticking(durable.result(engine.id))
    assert is_caught
    assert (sys.modules.pop("conveyor", None) is not None) == names_class
