"""What is special about `system.runs`. `test_same_runs.py` has what it shares with `Durable`."""

import asyncio
import gc
import logging
import threading
import traceback
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any

import pytest
from rides import NoDriver, paid_ride, refused_ride, ride, stop, tour
from signal_races import RACES, named

from effactor import (
    ActorSystem,
    Do,
    Failed,
    fail,
    free_call,
    free_log,
    free_run_child,
    free_sleep,
    free_start,
    free_wait_for_signal,
    handle,
    program,
    pure,
    recurs,
)
from effactor._steps.scopes import current_scope
from effactor.durable import Durable
from effactor.errors import ActorStopped, MailboxFull, RunCancelled
from effactor.interpreters import Simulation, explore, simulate
from effactor.programs import Now
from effactor_interpreters.runtime.system import runs_in_memory
from effactor_interpreters.runtime.system.actor_system import system_of

TENANT: ContextVar[str] = ContextVar("tenant", default="nobody")


async def settle() -> None:
    await asyncio.sleep(1)


@program
def doing(body: Any) -> Do[Any, Any]:
    return (yield from body)


# ---------------------------------------------------------------- programs and ids


async def test_a_run_may_be_any_program_with_any_values(system: ActorSystem) -> None:
    lock = threading.Lock()
    await system.runs.start(free_wait_for_signal("lock").timeout(9), id="r")
    await system.runs.signal("r", "lock", lock)
    assert await system.runs.result("r") is lock
    assert await system.runs.run(doing(pure(lock)), id="call") is lock


async def test_a_program_that_is_no_call_is_compared_by_equality(system: ActorSystem) -> None:
    seen: list[int] = []
    for _ in range(2):
        await system.runs.run(free_call(seen.append, 1).retry(recurs(1)), id="r")
    assert seen == [1]
    with pytest.raises(ValueError, match="the id 'r' belongs to"):
        await system.runs.start(free_call(seen.append, 2).retry(recurs(1)), id="r")


async def test_a_call_with_other_handlers_is_refused(system: ActorSystem) -> None:
    await system.runs.start(handle(Now)(str)(ride("ada", 0)), id="r")
    with pytest.raises(ValueError, match="the id 'r' belongs to ride with other effect handlers"):
        await system.runs.start(handle(Now)(repr)(ride("ada", 0)), id="r")
    with pytest.raises(ValueError, match="the id 'r' belongs to ride with other arguments"):
        await system.runs.start(handle(Now)(repr)(ride("bob", 0)), id="r")


async def test_a_generated_id_of_free_start_works_like_a_chosen_one(system: ActorSystem) -> None:
    run = await system.run_free(free_start(ride("ada")))
    await system.runs.start(ride("ada"), id=run)
    await stop(system.runs, run, "park")
    assert await system.runs.result(run) == ["ada", "park"]


async def test_only_the_latest_ended_runs_are_remembered(
    system: ActorSystem, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(runs_in_memory, "REMEMBERED_RUNS", 2)
    await system.runs.start(ride("ada"), id="unfinished")
    for number in range(3):
        await system.runs.run(pure(number), id=f"r{number}")
    assert await system.runs.result("r1") == 1
    with pytest.raises(LookupError, match="remembers only the latest 2"):
        await system.runs.result("r0")
    assert await system.runs.run(pure("again"), id="r0") == "again"
    assert await system.runs.cancel("unfinished")


@pytest.mark.thorough
def test_ended_runs_and_their_signals_leave_nothing_in_memory(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(runs_in_memory, "REMEMBERED_RUNS", 20)

    async def count_objects_after(system: ActorSystem, numbers: range) -> int:
        for number in numbers:
            await system.runs.start(ride("ada"), id=f"r{number}")
            await stop(system.runs, f"r{number}", "park", event=f"e{number}")
            await system.runs.result(f"r{number}")
            with pytest.raises(LookupError):
                await system.runs.signal(f"r{number}", f"late {number}", key=f"k{number}")
        gc.collect()
        return len(gc.get_objects())

    async def main() -> int:
        async with ActorSystem() as system:
            before = await count_objects_after(system, range(100))
            after = await count_objects_after(system, range(100, 600))
            assert len(system_of(system).coordination) == 0
            return after - before

    assert asyncio.run(main()) < 50


# ---------------------------------------------------------------- signals


async def test_a_wait_takes_the_oldest_signal_for_its_run_or_for_nobody(
    system: ActorSystem,
) -> None:
    await system.runs.start(free_sleep(1).then(ride("ada", 4)), id="r")
    await system.signal("stop", 1)
    await stop(system.runs, "r", 2)
    await system.signal("stop", 3)
    await stop(system.runs, "r", 4)
    assert await system.runs.result("r") == ["ada", 1, 2, 3, 4]


async def test_a_wait_that_is_served_or_interrupted_takes_no_further_signal(
    system: ActorSystem,
) -> None:
    runs = system.runs
    for run in "by id", "by nobody", "cancelled":
        await runs.start(ride(run).tap(lambda _: free_sleep(9)), id=run)
        await settle()
    await stop(runs, "by id", 1)
    await system.signal("stop", 2)
    await stop(runs, "by nobody", "unread")
    await runs.cancel("cancelled")
    await system.signal("stop", "left")
    assert await runs.result("by id") == ["by id", 1]
    assert await runs.result("by nobody") == ["by nobody", 2]
    assert [letter.message for letter in system.dead_letters] == ["unread"]
    assert await system.run_free(free_wait_for_signal("stop").timeout(1)) == "left"
    assert len(system_of(system).coordination) == 0


async def test_a_signal_that_a_cancelled_run_gives_back_reaches_no_other_run(
    system: ActorSystem,
) -> None:
    for run in "r1", "r2":
        await system.runs.start(ride(run), id=run)
    await settle()
    await stop(system.runs, "r1", "for r1")
    await system.runs.cancel("r1")
    await settle()
    await stop(system.runs, "r2", "for r2")
    assert await system.runs.result("r2") == ["r2", "for r2"]


async def test_a_wait_skips_signals_of_the_wrong_type_from_both_sources(
    system: ActorSystem,
) -> None:
    await system.runs.start(free_wait_for_signal("stop", int), id="r")
    await settle()
    await stop(system.runs, "r", "no number")
    await system.signal("stop", "no number")
    await stop(system.runs, "r", 3)
    assert await system.runs.result("r") == 3
    assert len(system_of(system).coordination) == 0


@pytest.mark.parametrize("kind", RACES)
async def test_the_oldest_signal_wins_a_race_whomever_it_names(
    system: ActorSystem, kind: str
) -> None:
    for number, (older, newer) in enumerate(["ab", "ba", "ab", "ba"]):
        run = f"r{number}"
        loser = named(newer).timeout(0)
        await system.runs.start(free_sleep(1).then(RACES[kind]).tap(lambda _, it=loser: it), id=run)
        await (system.signal(older) if number < 2 else system.runs.signal(run, older))
        await (system.runs.signal(run, newer) if number < 2 else system.signal(newer))
        assert await system.runs.result(run) == older


async def test_a_child_without_an_id_gets_no_signal_of_its_parent(system: ActorSystem) -> None:
    await system.runs.start(tour(None), id="tour")
    await stop(system.runs, "tour", "for the parent")
    await settle()
    await system.signal("stop", "for nobody")
    assert await system.runs.result("tour") == [["leg", "for nobody"], "for the parent"]


async def test_a_child_of_run_free_takes_no_id(system: ActorSystem) -> None:
    for _ in range(2):
        assert await system.run_free(free_run_child(ride("ada", 0), id="leg")) == ["ada"]


async def test_unread_signals_are_dead_letters_without_their_text_in_the_log(
    system: ActorSystem, caplog: pytest.LogCaptureFixture
) -> None:
    await system.runs.start(free_sleep(1), id="r")
    for name, value in ("b", "secret 1"), ("a", "secret 2"), ("b", "secret 3"):
        await system.runs.signal("r", name, value)
    await system.runs.result("r")
    assert [each.message for each in system.dead_letters] == ["secret 1", "secret 2", "secret 3"]
    assert system.dead_letters[0].target == f"/{system.name}/run r"
    assert "without receiving the signal 'b'" in caplog.text
    assert "secret" not in caplog.text


async def test_a_run_holds_a_bounded_number_of_unread_signals(
    system: ActorSystem, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(runs_in_memory, "MAX_UNREAD_SIGNALS", 2)
    await system.runs.start(free_sleep(0.5).then(ride("ada", 2)), id="r")
    await system.runs.signal("r", "other")
    await stop(system.runs, "r", 1)
    with pytest.raises(MailboxFull, match="run r is full"):
        await stop(system.runs, "r", 2, event="refused first")
    await settle()
    await stop(system.runs, "r", 2, event="refused first")
    assert await system.runs.result("r") == ["ada", 1, 2]


async def test_a_run_remembers_only_its_latest_keys(
    system: ActorSystem, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(runs_in_memory, "REMEMBERED_KEYS", 2)
    await system.runs.start(ride("ada", 4), id="r")
    for key in "abcba":
        await stop(system.runs, "r", key, event=key)
    assert await system.runs.result("r") == ["ada", *"abca"]


@pytest.mark.thorough
def test_a_loop_of_signals_lets_the_run_read_them() -> None:
    count = runs_in_memory.MAX_UNREAD_SIGNALS + 10

    async def main() -> int:
        async with ActorSystem() as system:
            await system.runs.start(ride("ada", count), id="r")
            for number in range(count):
                await stop(system.runs, "r", number)
            return len(await system.runs.result("r"))

    assert asyncio.run(main()) == count + 1


# ---------------------------------------------------------------- failures


async def test_a_failure_is_logged_unless_somebody_waits(
    system: ActorSystem, caplog: pytest.LogCaptureFixture
) -> None:
    with pytest.raises(Failed):
        await system.runs.run(fail("no driver"), id="awaited")
    assert not caplog.records
    await system.runs.start(refused_ride(), id="left")
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(system.runs.result("left"), 1)
    await stop(system.runs, "left", None)
    await settle()
    assert "the run 'left' has failed" in caplog.text
    await system.runs.start(refused_ride(), id="left")
    assert "the run 'left' has failed before" in caplog.text


async def test_the_traceback_of_a_failure_does_not_grow_with_its_readers(
    system: ActorSystem,
) -> None:
    lengths: list[int] = []
    await system.runs.start(fail(NoDriver()), id="r")
    for _ in range(3):
        with pytest.raises(NoDriver) as raised:
            await system.runs.result("r")
        lengths.append(len(traceback.extract_tb(raised.value.__traceback__)))
    assert lengths[1:] == lengths[:2]


async def test_a_result_that_is_a_program_is_an_error(system: ActorSystem) -> None:
    with pytest.raises(TypeError, match="does not run it"):
        await system.runs.run(pure(ride("ada")), id="r")


# ---------------------------------------------------------------- cancellations and shutdowns


async def test_a_cancelled_run_gets_signals_until_its_cleanup_ends(system: ActorSystem) -> None:
    await system.runs.start(paid_ride(), id="r")
    await settle()
    assert await system.runs.cancel("r")
    await settle()
    assert await system.runs.cancel("r")
    await system.runs.signal("r", "paid")
    with pytest.raises(RunCancelled):
        await system.runs.result("r")
    assert not system.dead_letters


async def test_a_shutdown_lets_a_working_run_finish_and_interrupts_a_waiting_one(
    system: ActorSystem, caplog: pytest.LogCaptureFixture
) -> None:
    cleaned: list[str] = []
    await system.runs.start(free_sleep(0.5).then(pure("done")), id="working")
    await system.runs.start(tour("leg").ensure(free_call(cleaned.append, "tour")), id="waiting")
    with caplog.at_level(logging.INFO):
        await system.shutdown()
    assert await system.runs.result("working") == "done"
    for run in "waiting", "leg":
        with pytest.raises(RunCancelled):
            await system.runs.result(run)
    assert cleaned == ["tour"]
    assert "the ids of their runs are ['waiting']" in caplog.text
    with pytest.raises(ActorStopped, match="cannot start the run 'late'"):
        await system.runs.start(pure(1), id="late")


async def test_a_shutdown_that_waits_for_a_run_refuses_new_ones(system: ActorSystem) -> None:
    await system.runs.start(free_call(asyncio.sleep, 2), id="working")
    shutdown = asyncio.create_task(system.shutdown())
    await settle()
    with pytest.raises(ActorStopped):
        await system.runs.start(pure(1), id="late")
    await shutdown
    assert await system.runs.result("working") is None


async def test_the_cleanup_of_a_cancelled_run_learns_that_its_child_was_cancelled(
    system: ActorSystem,
) -> None:
    seen: list[str] = []

    @program
    def clean_up() -> Do[None, Any]:
        try:
            yield from free_run_child(doing(free_sleep(60)), id="refund")
        except RunCancelled:
            seen.append("cancelled")

    await system.runs.start(free_sleep(60).ensure(clean_up()), id="order")
    for run in "order", "refund":
        await settle()
        await system.runs.cancel(run)
    await settle()
    assert seen == ["cancelled"]


async def test_a_child_that_the_shutdown_abandons_has_an_outcome(system: ActorSystem) -> None:
    await system.runs.start(free_run_child(paid_ride(), id="child"), id="parent")
    await settle()
    await system.shutdown("now", timeout=1)
    for run in "parent", "child":
        with pytest.raises(RunCancelled):
            await asyncio.wait_for(system.runs.result(run), 1)


def test_the_kill_of_a_replica_fails_its_runs_without_their_cleanup() -> None:
    cleaned: list[str] = []

    async def scenario(sim: Simulation) -> None:
        async with ActorSystem("a", store="a.db") as system:
            for run in "12":
                parent = tour(f"leg{run}").ensure(free_call(cleaned.append, run))
                await system.runs.start(parent, id=f"tour{run}")
            await settle()
            sim.kill_replica(system)
            for run in "tour1", "leg1", "tour2", "leg2":
                with pytest.raises(RuntimeError, match="was killed"):
                    await system.runs.result(run)

    assert simulate(scenario).error is None
    assert not cleaned


# ---------------------------------------------------------------- context, logs and reports


@pytest.mark.parametrize("propagate", [False, True, [TENANT]])
def test_a_run_sees_the_variables_of_its_starter_and_is_no_part_of_its_step(propagate: Any) -> None:
    def look() -> tuple[str, object]:
        return TENANT.get(), current_scope.get()

    async def main() -> object:
        async with ActorSystem(propagate=propagate) as system:

            async def step() -> None:
                TENANT.set("acme")
                await system.runs.start(free_sleep(1).then(free_call(look)), id="r")

            @program
            def starter() -> Do[None]:
                yield from free_call(step)

            async with Durable(system, "runs.db", [starter]) as durable:
                await durable.run(starter(), id="starter")
            return await system.runs.result("r")

    assert simulate(main).value == ("acme", None)


async def test_a_log_line_names_its_run(
    system: ActorSystem, caplog: pytest.LogCaptureFixture
) -> None:
    await system.runs.run(free_log("warning", "late"), id="order/7")
    assert vars(caplog.records[0])["effactor"]["actor"] == f"/{system.name}/run order/7"


def test_the_report_of_a_deadlock_names_the_run_and_draws_its_signals() -> None:
    async def scenario() -> None:
        async with ActorSystem() as system:
            await system.runs.start(ride("ada", 2), id="order/7")
            await stop(system.runs, "order/7", "park")
            await system.runs.result("order/7")

    verdict = explore(scenario, 2, seed=0)
    assert "run order/7 waits for the signal 'stop'" in str(verdict)
    assert "receives signal 'stop': 'park'" in str(verdict)


@pytest.mark.search
def test_the_simulator_tries_both_orders_of_a_signal_and_a_cancellation() -> None:
    outcomes: set[str] = set()

    async def scenario() -> None:
        async with ActorSystem() as system:
            await system.runs.start(ride("ada"), id="r")
            await settle()
            await asyncio.gather(
                stop(system.runs, "r", "park"), system.runs.cancel("r"), return_exceptions=True
            )
            try:
                outcomes.add((await system.runs.result("r"))[1])
            except RunCancelled:
                outcomes.add("cancelled")

    assert explore(scenario, 50, seed=0).ok
    assert outcomes == {"park", "cancelled"}


@dataclass(frozen=True)
class DeclinedError(Exception):
    code: int


async def test_each_reader_gets_an_error_that_is_frozen(system: ActorSystem) -> None:
    with pytest.raises(DeclinedError):
        await system.runs.run(fail(DeclinedError(402)), id="r")
    with pytest.raises(DeclinedError):
        await system.runs.result("r")
