"""`status` and `read_progress` in memory. `test_random_services.py` compares with `Durable`."""

import asyncio
import threading
from datetime import timedelta
from typing import Any

import pytest
from lives import simulated
from rides import NoDriver, refused_ride, ride, stop, tour, tracked_ride
from waiting import until

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    Program,
    Runs,
    actormethod,
    free_ask,
    free_call,
    free_run_child,
    free_sleep,
    free_thread,
    free_wait_for_signal,
    gather,
    program,
    recurs,
    traverse,
)
from effactor.agents import AgentActor, Task
from effactor.errors import Deadlock, RunCancelled, Timeout, Unencodable
from effactor.programs import free_progress, step_key, step_progress
from effactor_interpreters.runtime.system import progress_in_memory, runs_in_memory

SCANNER: ActorRef[Any] = ActorRef.at("/scanner")


async def values(runs: Runs, run: str, after: int = 0) -> list[object]:
    return [entry.value async for entry in runs.read_progress(run, after=after)]


async def waits_of(runs: Runs, run: str, count: int = 1) -> tuple[str, ...]:
    async def is_waiting() -> bool:
        return len((await runs.status(run)).waits) >= count

    await until(is_waiting)
    return (await runs.status(run)).waits


@program
def reporting(*reports: object) -> Do[None]:
    for report in reports:
        yield from free_progress(report)


@program
def doing(body: Program[Any, Any]) -> Do[Any, Any]:
    result: object = yield from body
    return result


class Scanner(Actor):
    @actormethod
    async def scan(self, page: int) -> None:
        step_progress(page)
        await asyncio.sleep(0)
        step_progress(-page)

    @actormethod
    def scan_in_program(self, page: int) -> Program[None]:
        return free_call(step_progress, page)

    @actormethod
    async def scan_slowly(self) -> None:
        step_progress("in time")
        await asyncio.sleep(10)
        step_progress("too late")

    @actormethod(raises=Deadlock)
    async def follow(self, body: Program[Any, Any]) -> object:
        runs = self.context.system.runs
        await runs.start(body, id="followed")
        return (await anext(runs.read_progress("followed"))).value


# ---------------------------------------------------------------- the status


async def test_a_run_that_has_timed_out_has_failed(system: ActorSystem) -> None:
    with pytest.raises(Timeout):
        await system.runs.run(free_wait_for_signal("never").timeout(0), id="r")
    status = await system.runs.status("r")
    assert (status.state, status.waits) == ("failed", ())
    assert status.reason.startswith("Timeout: ")


async def test_the_traceback_of_a_status_has_no_frames_of_readers(system: ActorSystem) -> None:
    def divide() -> float:
        return 1 / 0

    with pytest.raises(ZeroDivisionError):
        await system.runs.run(free_call(divide), id="r")
    traceback = (await system.runs.status("r")).traceback
    assert "in divide" in traceback
    assert "runs.run(" not in traceback


@simulated
async def test_a_status_lists_the_waits_of_branches_and_forks_with_the_timers_last() -> None:
    @program
    def busy() -> Do[object, Any]:
        yield from free_wait_for_signal("forked").fork()
        branches = [free_sleep(60), free_wait_for_signal("go"), free_run_child(ride("a"), id="c")]
        return (yield from gather(branches).timeout(90))

    async with ActorSystem() as system:
        await system.runs.start(busy(), id="r")
        waits = await waits_of(system.runs, "r", 5)
        due = (await system.runs.status("r")).started + timedelta(seconds=60)
        assert waits[:3] == ("signal 'go'", "child run 'c'", "signal 'forked'")
        assert waits[3].startswith("timer 90.0 s, due ")
        assert waits[4].startswith(f"timer 60.0 s, due {due:%Y-%m-%d %H:%M}")
        await system.runs.cancel("r")


@simulated
async def test_a_status_names_an_ask_and_a_call_as_a_durable_run_does() -> None:
    async with ActorSystem() as system:
        await system.spawn(Scanner, name="scanner")
        steps = [free_ask(SCANNER, Scanner.scan_slowly()), free_call(asyncio.sleep, 9)]
        await system.runs.start(gather(steps), id="r")
        expected = ("ask /scanner Scanner.scan_slowly()", "call sleep(9)")
        assert await waits_of(system.runs, "r", 2) == expected
        await system.runs.result("r")


async def test_a_status_lists_at_most_20_waits(system: ActorSystem) -> None:
    await system.runs.start(traverse([str(n) for n in range(50)], free_wait_for_signal), id="r")
    assert len(await waits_of(system.runs, "r", 20)) == 20
    await system.runs.cancel("r")


# ---------------------------------------------------------------- who writes


async def test_each_attempt_of_a_step_begins_anew_under_one_key(system: ActorSystem) -> None:
    await system.runs.start(tracked_ride(2), id="r")
    await stop(system.runs, "r", "park")
    entries = [entry async for entry in system.runs.read_progress("r")]
    keys = list(dict.fromkeys(entry.key for entry in entries))
    assert [keys.index(entry.key) for entry in entries] == [0, 1, 1, 1, 1, 2, 2, 3, 3]
    assert [entry.is_first for entry in entries] == [False, *[True, False] * 4]


async def test_an_entry_does_not_show_the_key_of_its_step(system: ActorSystem) -> None:
    def pay() -> str:
        step_progress(1)
        return step_key()

    key = await system.runs.run(free_call(pay).retry(recurs(1), on=NoDriver), id="r")
    assert key not in (await anext(system.runs.read_progress("r"))).key


async def test_a_handler_writes_to_the_log_of_the_run_that_asks(system: ActorSystem) -> None:
    scanner = await system.spawn(Scanner, name="scanner")
    await system.runs.start(free_ask(scanner, Scanner.scan(1)), id="one")
    await system.runs.start(free_ask(scanner, Scanner.scan_in_program(2)), id="two")
    await system.runs.start(free_ask(Scanner, Scanner.scan(3)), id="three")
    await scanner.ask(Scanner.scan(4))
    logs = [await values(system.runs, run) for run in ("one", "two", "three")]
    assert logs == [[1, -1], [2], [3, -3]]


@simulated
async def test_an_ask_that_is_repeated_after_a_timeout_begins_anew_under_one_key() -> None:
    async with ActorSystem() as system:
        ask = free_ask(await system.spawn(Scanner), Scanner.scan_slowly(), timeout=8)
        await system.runs.run(ask.retry(recurs(1)).attempt(), id="r")
        entries = [entry async for entry in system.runs.read_progress("r")]
    assert [entry.is_first for entry in entries] == [True, True]
    assert len({entry.key for entry in entries}) == 1


async def test_an_agent_and_its_subtasks_write_to_the_log(system: ActorSystem) -> None:
    class Expert(AgentActor[str, str]):
        async def execute(self, input: str) -> str:
            await self.emit_chunk("expert")
            return input

    class Desk(AgentActor[str, str]):
        async def execute(self, input: str) -> str:
            await self.emit_progress("desk")
            await self.context.ask(Expert, Task(input))
            await expert.ask(Task(input))
            return input

    expert = await system.spawn(Expert)
    await system.runs.run(free_ask(await system.spawn(Desk), Task("help")), id="r")
    reports: list[Any] = await values(system.runs, "r")
    assert [report["data"] for report in reports] == ["desk", "expert", "expert"]


async def test_a_program_inside_of_a_step_writes_to_the_log(system: ActorSystem) -> None:
    await system.runs.run(free_call(system.run_free, free_call(step_progress, 1)), id="r")
    assert await values(system.runs, "r") == [1]


async def test_a_child_has_a_log_of_its_own(system: ActorSystem) -> None:
    both = free_progress("body").then(free_call(step_progress, "step"))
    children = free_run_child(doing(both)).then(free_run_child(doing(both), id="child"))
    await system.runs.run(children.then(free_progress("parent")), id="r")
    assert await values(system.runs, "r") == ["parent"]
    assert await values(system.runs, "child") == ["body", "step"]


@simulated
async def test_a_step_writes_nothing_after_its_end() -> None:
    tasks: list[asyncio.Task[None]] = []

    async def outlive() -> None:
        await asyncio.sleep(10)
        step_progress("too late")

    def leave_a_task() -> None:
        tasks.append(asyncio.create_task(outlive()))

    async with ActorSystem() as system:
        ask = free_ask(await system.spawn(Scanner), Scanner.scan_slowly(), timeout=5).attempt()
        await system.runs.run(free_call(leave_a_task).then(ask).then(free_sleep(30)), id="r")
        assert await values(system.runs, "r") == ["in time"]


async def test_an_entry_does_not_change_with_its_object(system: ActorSystem) -> None:
    def count() -> None:
        done: list[int] = []
        for number in range(2):
            done.append(number)
            step_progress(done)

    await system.runs.run(free_call(count), id="r")
    (await system.runs.status("r")).progress.clear()
    assert await values(system.runs, "r") == [[0], [0, 1]]


async def test_a_value_that_cannot_be_stored_is_refused_only_in_a_run_with_an_id(
    system: ActorSystem,
) -> None:
    for run, report in enumerate([free_progress(object()), free_call(step_progress, object())]):
        await system.run_free(report)
        with pytest.raises(Unencodable):
            await system.runs.run(report, id=str(run))


# ---------------------------------------------------------------- readers


def test_a_reader_gets_the_entries_of_threads_while_they_work() -> None:
    was_read = threading.Event()

    def work() -> None:
        for number in range(300):
            step_progress(number)
        assert was_read.wait(60)

    async def main() -> list[int]:
        numbers: list[int] = []
        async with ActorSystem() as system:
            await system.runs.start(gather([free_thread(work)] * 3), id="r")
            async for entry in system.runs.read_progress("r"):
                numbers.append(entry.number)
                if entry.number == 900:
                    was_read.set()
        return numbers

    assert asyncio.run(main()) == list(range(1, 901))


@simulated
async def test_a_shutdown_ends_the_readers() -> None:
    async with ActorSystem() as system:
        await system.runs.start(tour("leg"), id="r")
        await asyncio.sleep(1)
        readers = [asyncio.create_task(values(system.runs, run)) for run in ("r", "leg")]
        await system.shutdown("now")
    for reader in readers:
        with pytest.raises(RunCancelled):
            await reader


@simulated
async def test_a_handler_that_follows_a_run_which_asks_it_gets_a_deadlock() -> None:
    async with ActorSystem() as system:
        scanner = await system.spawn(Scanner, name="scanner")
        with pytest.raises(Deadlock):
            await scanner.ask(Scanner.follow(free_ask(SCANNER, Scanner.scan(1))))


@simulated
async def test_a_handler_may_wait_for_the_entry_of_a_fork() -> None:
    body = free_progress("forked").delayed(1).fork().then(free_ask(SCANNER, Scanner.scan(1)))
    async with ActorSystem() as system:
        scanner = await system.spawn(Scanner, name="scanner")
        assert await scanner.ask(Scanner.follow(body)) == "forked"
        await system.runs.result("followed")


async def test_a_reader_gets_the_error_of_a_run_after_its_entries(system: ActorSystem) -> None:
    await system.runs.start(refused_ride(), id="r")
    await stop(system.runs, "r", "park")
    with pytest.raises(NoDriver):
        await system.runs.result("r")
    reader = system.runs.read_progress("r")
    assert (await anext(reader)).value == "no driver"
    with pytest.raises(NoDriver):
        await anext(reader)


# ---------------------------------------------------------------- the bounds


async def test_a_run_keeps_its_latest_entries(
    system: ActorSystem, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(progress_in_memory, "KEPT_BYTES", 700)
    later = free_wait_for_signal("go").then(reporting(2, 3, 4, 5, 6))
    await system.runs.start(free_progress(1).then(later), id="r")
    slow_reader = system.runs.read_progress("r")
    await anext(slow_reader)
    await system.runs.signal("r", "go")
    await system.runs.result("r")
    with pytest.raises(LookupError, match="the entries 2 to 3 of the run 'r' were deleted"):
        await anext(slow_reader)
    assert await values(system.runs, "r") == [4, 5, 6]
    assert await values(system.runs, "r", after=3) == [4, 5, 6]


async def test_the_runs_that_have_ended_first_lose_their_entries(
    system: ActorSystem, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(progress_in_memory, "KEPT_BYTES_OF_ENDED", 1400)
    await system.runs.start(reporting(1, 2, 3).then(free_wait_for_signal("go")), id="unfinished")
    await system.runs.run(reporting("long" * 300), id="long")
    for run in "abcd":
        await system.runs.run(reporting(1, 2, 3), id=run)
    assert [await values(system.runs, run) for run in "abcd"] == [[3], [3], [1, 2, 3], [1, 2, 3]]
    assert (await system.runs.status("a")).progress == 3
    assert (await system.runs.status("long")).progress is None
    with pytest.raises(LookupError, match="the entries 2 to 2 of the run 'b' were deleted"):
        await values(system.runs, "b", after=1)
    await system.runs.signal("unfinished", "go")
    assert await values(system.runs, "unfinished") == [1, 2, 3]


async def test_a_forgotten_run_leaves_its_room_to_the_others(
    system: ActorSystem, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(runs_in_memory, "REMEMBERED_RUNS", 1)
    await system.runs.run(reporting(1, 2, 3), id="forgotten")
    reader = system.runs.read_progress("forgotten")
    await anext(reader)
    await system.runs.run(reporting(1), id="next")
    with pytest.raises(LookupError, match="were deleted"):
        await anext(reader)
