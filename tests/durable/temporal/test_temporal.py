"""What is special on Temporal: its tools, its limits, and a server that is not there."""

import asyncio
import socket
import subprocess
import sys
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from operator import attrgetter
from pathlib import Path
from random import Random
from typing import Any, override

import pytest
from lives import DAY, Book, BusyError, Engine, Read, as_main, process, simulated, slow, ticking
from temporal_node import TemporalNode, new_temporal
from temporal_servers import connected, replay
from temporalio import activity
from temporalio.client import Client, WorkflowExecutionStatus
from temporalio.service import RetryConfig
from temporalio.worker import ActivityInboundInterceptor, Interceptor
from waiting import until

from durable_shop import ACTORS, place
from effactor import (
    Actor,
    ActorSystem,
    Do,
    Effect,
    fail,
    free_ask,
    free_call,
    free_sleep,
    free_wait_for_signal,
    gather,
    perform,
    program,
    pure,
    virtual,
    zip_,
)
from effactor.durable import Durable
from effactor.errors import RunCancelled, RunStuck, RunSuspended, StoreFailed
from effactor.programs import Again
from effactor.testing import crash_sweep
from effactor_interpreters.durable.records.events import JournalEvent
from effactor_interpreters.durable.records.programs import ProgramCall
from effactor_interpreters.durable.temporal import worker, workflow
from effactor_interpreters.durable.temporal.workflow_state import (
    REPAIR,
    RepairItem,
    SignalItem,
    WorkflowState,
)
from orders import Order

ORDERS = Path(__file__).parents[3] / "docs/examples/checkout/orders.jsonl"


@pytest.fixture
def engine(temporal_server: TemporalNode, tmp_path: Path) -> Engine:
    return Engine(temporal_server.new_url(), {"store": tmp_path / "shop.db"})


async def events_of(engine: Engine) -> list[Any]:
    handle = (await connected(engine.where)).get_workflow_handle(engine.id)
    return list((await handle.fetch_history()).events)


def test_the_server_listens_on_loopback_only(temporal_server: TemporalNode) -> None:
    pid = temporal_server.process.pid
    descriptors = Path(f"/proc/{pid}/fd").iterdir()
    open_files = {str(link.readlink()) for link in descriptors if link.exists()}
    hosts: set[str] = set()
    for table in Path("/proc/net").glob("tcp*"):
        for line in table.read_text().splitlines():
            columns = line.split()
            local_address = columns[1]
            is_listening = columns[3] == "0A"
            inode = columns[9]
            if is_listening and f"socket:[{inode}]" in open_files:
                hosts.add(local_address.partition(":")[0])
    assert hosts == {"0100007F"}  # 127.0.0.1


@program
def order(text: str) -> Do[Any, Any]:
    yield from free_call(slow, text, 0).then(free_sleep(0.01))
    answer = yield from free_wait_for_signal("ok")
    return answer or (yield from fail("refused"))


@pytest.mark.parametrize("end", ["COMPLETED", "FAILED", "CANCELED"])
async def test_temporals_own_tools_show_and_steer_a_run(engine: Engine, end: str) -> None:
    handle = (await connected(engine.where)).get_workflow_handle(engine.id)
    async with engine.process(order) as durable:
        await durable.start(order("tea"), id=engine.id)
        await engine.waits(durable, "signal 'ok'")
        if end == "COMPLETED":
            await handle.signal("ok", 7)
        elif end == "FAILED":
            await handle.signal("ok")
        else:
            await handle.cancel()
        results: Any = await asyncio.gather(
            durable.run(order("tea"), id=engine.id), return_exceptions=True
        )
    assert (results[0] == 7) == (end == "COMPLETED")
    description = await handle.describe()
    events = await events_of(engine)
    assert description.workflow_type == "order"
    assert description.status == WorkflowExecutionStatus[end]
    [step] = [
        event for event in events if event.HasField("activity_task_scheduled_event_attributes")
    ]
    assert step.activity_task_scheduled_event_attributes.activity_id == "0"
    assert step.user_metadata.summary.data == b'"call slow(<str>, 0)"'
    assert any(event.HasField("timer_fired_event_attributes") for event in events)


@program
def wide(count: int, size: int) -> Do[Any]:
    return sum((yield from gather([free_call(length, "x" * size) for _ in range(count)])))


def length(text: str) -> int:
    return len(text)


async def test_steps_that_temporal_would_not_take_at_once_are_held_back(engine: Engine) -> None:
    assert await engine.finish(wide, 6, 900_000) == 5_400_000
    engine.id += " many"
    client = await connected(engine.where, no_remote_activities=True)
    async with process(wide, path=client, queue="idle", **engine.options) as durable:
        await durable.start(wide(2100, 0), id=engine.id)
        handle = (await connected(engine.where)).get_workflow_handle(engine.id)

        async def pending() -> int:
            return len((await handle.describe()).raw_description.pending_activities)

        await until(pending)
        assert 500 < await pending() <= 1000
        await handle.terminate()


@program
def lengthy(rest: int) -> Do[Any]:
    for _ in range(4 * rest):
        yield from free_call(length, "")
    return Again(lengthy(0)) if rest else "done"


async def test_a_long_history_is_warned_of_once_and_again_empties_it(
    engine: Engine, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(workflow, "_HALF_EVENTS", 12)
    async with engine.process(lengthy) as durable:
        assert await durable.run(lengthy(1), id=engine.id) == "done"
        assert await durable.run(lengthy(1), id=engine.id) == "done"
    assert caplog.text.count("has used half of its history; return Again") == 1
    assert len(await events_of(engine)) == 6


async def test_heartbeats_keep_a_long_step_on_its_worker(
    engine: Engine,
) -> None:
    @program
    def long() -> Do[str]:
        return (yield from free_call(slow, "a", DAY))

    handle = (await connected(engine.where)).get_workflow_handle(engine.id)

    async def has_beaten() -> bool:
        steps = (await handle.describe()).raw_description.pending_activities
        return any(step.HasField("last_heartbeat_time") for step in steps)

    async with engine.process(long) as durable:
        await durable.start(long(), id=engine.id)
        await until(has_beaten)
        await durable.cancel(engine.id)
        with pytest.raises(RunCancelled):
            await ticking(durable.run(long(), id=engine.id))


@program
def local() -> Do[int]:
    def closure() -> int:
        return 1

    return (yield from free_call(closure))


async def test_a_function_that_cannot_travel_is_named_at_once(engine: Engine) -> None:
    with pytest.raises(RunStuck, match=r"closure.*at the top of a module of the programs"):
        await engine.finish(local)


@pytest.mark.search
def test_the_crash_sweep_names_a_function_that_cannot_travel() -> None:
    verdict = crash_sweep(local())
    assert verdict.ok
    assert "not on Temporal: 'call local.closure()'" in str(verdict)
    assert "in shared=" in str(crash_sweep(local(), temporal=True).failure)
    assert crash_sweep(wide(1, 1), temporal=True).ok


async def test_a_run_whose_actor_no_worker_has_is_stuck(engine: Engine) -> None:
    main = as_main(free_ask(virtual(Book, "b"), Read()))
    async with ActorSystem() as system, Durable(system, engine.where, [main]) as durable:
        with pytest.raises(RunStuck, match="book"):
            await ticking(durable.run(main(), id=engine.id))
    assert await engine.finish(main) == []


async def test_the_end_of_the_system_suspends_the_runs(engine: Engine) -> None:
    system = ActorSystem()
    async with Durable(system, engine.where, [order]) as durable:
        await durable.start(order("tea"), id=engine.id)
        running = asyncio.ensure_future(durable.run(order("tea"), id=engine.id))
        await engine.waits(durable, "signal 'ok'")
        await system.shutdown()
        with pytest.raises(RunSuspended):
            await running


async def test_a_worker_without_a_store_for_its_actors_is_refused(engine: Engine) -> None:
    with pytest.raises(ValueError, match="persistent actors need store="):
        async with process(path=engine.where):
            pass


async def test_a_client_starts_a_run_and_learns_why_it_was_terminated(engine: Engine) -> None:
    async with engine.outsider(order) as client:
        await client.start(order("tea"), id=engine.id)
        handle = (await connected(engine.where)).get_workflow_handle(engine.id)
        await handle.terminate("a detail", reason="too long")
        status = await client.status(engine.id)
    assert status.state == "cancelled"
    assert status.reason == "too long"
    with pytest.raises(RunCancelled):
        await engine.finish(order, "tea")


async def test_a_run_continues_while_a_worker_that_lacks_its_program_shares_the_queue(
    engine: Engine,
) -> None:
    async with engine.process(wide) as old, engine.outsider(order) as client:
        await client.start(order("tea"), id=engine.id)
        await until(lambda: old.runs("stuck"))
        async with engine.process(order) as new:
            await new.signal(engine.id, "ok", 7)
            assert await ticking(new.result(engine.id)) == 7
    await replay(engine.where, [engine.id])


@pytest.mark.parametrize("cache", [0, 1])
async def test_a_worker_with_no_room_in_its_cache_drops_no_task(engine: Engine, cache: int) -> None:
    client = await connected(engine.where, max_cached_workflows=cache)
    ids = [f"{engine.id} {number}" for number in range(8)]
    async with process(wide, path=client, queue=engine.id, **engine.options) as durable:
        await ticking(asyncio.gather(*(durable.run(wide(3, 0), id=run) for run in ids)))
    for run in ids:
        engine.id = run
        events = await events_of(engine)
        assert not any(
            event.HasField("workflow_task_timed_out_event_attributes") for event in events
        )


@dataclass(frozen=True)
class Price(Effect[str]):
    item: str


async def test_a_worker_without_a_handler_leaves_its_step_to_one_that_has_it(
    engine: Engine,
) -> None:
    main = as_main(perform(Price("tea")))
    handlers = {Price: attrgetter("item")}
    queue = engine.where.rpartition("/")[2]
    decides = await connected(engine.where, no_remote_activities=True)
    performs = await connected(engine.where, workflows=[])
    # The deciding worker leaves last, when the run is quiet. Otherwise Temporal may drop a task.
    async with (
        process(main, path=decides, queue=queue, handlers=handlers, **engine.options) as durable,
        process(main, path=performs, queue=queue, **engine.options),
    ):
        await durable.start(main(), id=engine.id)

        async def is_refused() -> bool:
            return any(
                b"handlers=" in event.SerializeToString() for event in await events_of(engine)
            )

        await until(is_refused)
    async with engine.process(main, handlers=handlers) as durable:
        assert await ticking(durable.result(engine.id)) == "tea"


CALLS: list[str] = []


def block(name: str, seconds: float) -> None:
    CALLS.append(name)
    time.sleep(seconds)


async def innocent() -> None:
    CALLS.append("innocent")
    await asyncio.sleep(0.2)


class Blocker(Actor[float]):
    def on_receive(self, message: float) -> None:
        block("handler", message)


async def test_steps_that_block_their_worker_and_those_beside_them_are_performed_once(
    engine: Engine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(workflow, "HEARTBEAT_TIMEOUT", timedelta(seconds=2))
    CALLS.clear()
    steps = zip_(free_call(innocent), free_call(block, "def", 2), free_ask(Blocker, 2.0))
    await engine.finish(as_main(steps))
    assert sorted(CALLS) == ["def", "handler", "innocent"]


async def test_a_body_may_take_longer_than_temporal_allows_a_workflow(engine: Engine) -> None:
    CALLS.clear()
    await engine.finish(as_main(pure(2.2).map(partial(block, "body"))))
    assert CALLS == ["body"]


class Intercepting(Interceptor):
    """Calls a coroutine function around each step, with a function that performs it."""

    def __init__(self, around: Callable[[Callable[[], Awaitable[Any]]], Awaitable[Any]]) -> None:
        self._around = around

    @override
    def intercept_activity(self, next: Any) -> ActivityInboundInterceptor:
        around = self._around

        class Around(ActivityInboundInterceptor):
            @override
            async def execute_activity(self, input: Any) -> Any:
                execute = partial(self.next.execute_activity, input)
                is_step = activity.info().activity_type == "step"
                return await (around(execute) if is_step else execute())

        return Around(next)


async def intercepted(engine: Engine, around: Any) -> None:
    engine.options["queue"] = engine.where.rpartition("/")[2]
    engine.where = await connected(engine.where, interceptors=[Intercepting(around)])


async def test_a_step_whose_worker_is_lost_each_time_is_stuck_until_a_signal(
    engine: Engine, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(workflow, "HEARTBEAT_TIMEOUT", timedelta(seconds=0.3))
    caplog.set_level("INFO", "effactor.durable")
    CALLS.clear()

    async def vanish(execute: Callable[[], Awaitable[Any]]) -> Any:
        if "mended" not in CALLS:
            CALLS.append("lost")
            activity.raise_complete_async()
        return await execute()

    await intercepted(engine, vanish)
    main = as_main(free_call(length, "abc"))
    async with engine.process(main) as durable:
        with pytest.raises(RunStuck, match="lost 5 times during the step `call length"):
            await ticking(durable.run(main(), id=engine.id))
        assert CALLS == ["lost"] * 5
        assert f"takeover of a step of the run '{engine.id}'" in caplog.text
        assert "repeats the step `call length(<str>)` with the same key" in caplog.text
        CALLS.append("mended")
        monkeypatch.undo()
        await durable.signal(engine.id, "any")
        assert await ticking(durable.result(engine.id)) == 3


async def test_a_repair_that_is_meant_for_an_earlier_exception_does_nothing(engine: Engine) -> None:
    main = as_main(free_call(int, "no number"))
    async with engine.process(main) as durable:
        with pytest.raises(RunStuck):
            await durable.run(main(), id=engine.id)
        await durable.resume(engine.id)
        with pytest.raises(RunStuck):
            await durable.result(engine.id)
        handle = (await connected(engine.where)).get_workflow_handle(engine.id)
        await handle.signal(REPAIR, RepairItem("fail", event=1, sender="late").payload())
        with pytest.raises(RunStuck):
            await durable.result(engine.id)


async def entered_and_left() -> None:
    CALLS.append("entered")
    await asyncio.sleep(0.3)
    CALLS.append("left")


async def test_steps_that_were_lost_twice_are_repeated_one_at_a_time(
    engine: Engine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(workflow, "HEARTBEAT_TIMEOUT", timedelta(seconds=0.3))
    CALLS.clear()
    lost: list[str] = []

    async def vanish_twice(execute: Callable[[], Awaitable[Any]]) -> Any:
        position = activity.info().activity_id
        lost.append(position)
        if len(lost) == 4:
            monkeypatch.undo()
        if lost.count(position) <= 2:
            activity.raise_complete_async()
        return await execute()

    await intercepted(engine, vanish_twice)
    await engine.finish(as_main(gather([free_call(entered_and_left)] * 2)))
    assert CALLS == ["entered", "left"] * 2


async def test_a_worker_that_was_paused_does_not_begin_a_step_that_is_stored(
    engine: Engine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(workflow, "HEARTBEAT_TIMEOUT", timedelta(seconds=1))
    CALLS.clear()
    marks: list[str] = []

    async def pause_the_first(execute: Callable[[], Awaitable[Any]]) -> Any:
        if marks:
            return await execute()
        marks.append("paused")
        try:
            await until(lambda: "resumed" in marks)
            return await execute()
        finally:
            marks.append("ended")

    await intercepted(engine, pause_the_first)
    main = as_main(free_call(block, "step", 0))
    async with engine.process(main) as durable:
        await ticking(durable.run(main(), id=engine.id))
        marks.append("resumed")
        await until(lambda: "ended" in marks)
    assert CALLS == ["step"]


def long_text_or_failure(number: int) -> str:
    CALLS.append(str(number))
    if CALLS == ["0", "1", "2", "3"]:
        raise BusyError
    return Random(number).randbytes(490_000).hex()


async def test_a_run_is_resumed_with_a_journal_that_is_larger_than_a_payload(
    engine: Engine,
) -> None:
    CALLS.clear()
    steps = [free_call(long_text_or_failure, number).map(len) for number in range(4)]
    main = as_main(gather(steps, concurrency=1))
    async with engine.process(main) as durable:
        with pytest.raises(RunStuck):
            await durable.run(main(), id=engine.id)
        await durable.resume(engine.id)
        assert await ticking(durable.result(engine.id)) == [980_000] * 4
    assert CALLS == ["0", "1", "2", "3", "3"]


async def test_an_id_of_another_queue_is_refused(engine: Engine) -> None:
    await engine.finish(wide, 0, 0)
    engine.where += "-other"
    with pytest.raises(ValueError, match="belongs to a run of the task queue"):
        await engine.finish(wide, 0, 0)


async def test_a_wrong_address_or_namespace_is_said_at_once(engine: Engine) -> None:
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        nowhere = f"temporal://127.0.0.1:{unused.getsockname()[1]}/default/shop"
        for where, words in (
            (nowhere, "no Temporal server answers"),
            (engine.where.replace("default", "typo"), "typo is not found"),
        ):
            with pytest.raises(StoreFailed, match=words):
                async with process(path=where, **engine.options):
                    pass


@pytest.mark.parametrize(
    ("where", "more", "error"),
    [
        ("temporal://ada:secret@host/default/shop", {}, ValueError),
        ("temporal://host/shop?key=secret", {}, ValueError),
        ("temporal://host/default/shop", {"queue": "shop"}, ValueError),
        ("shop.db", {"queue": "shop"}, TypeError),
    ],
)
def test_a_bad_address_is_refused_without_its_password(where: str, more: Any, error: Any) -> None:
    with pytest.raises(error, match="queue") as caught:
        Durable(ActorSystem(), where, [], **more)
    assert "secret" not in str(caught.value)


def test_without_the_extra_one_line_says_what_to_install(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "temporalio", None)
    with pytest.raises(ModuleNotFoundError, match=r"install effactor with its extra `temporal`"):
        Durable(ActorSystem(), "temporal://host/default/shop", [])


@pytest.mark.process
def test_temporalio_is_imported_only_for_temporal() -> None:
    code = "import effactor as e, sys; e.Durable; e.testing.crash_sweep; print(*sys.modules)"
    assert b"temporalio" not in subprocess.check_output([sys.executable, "-c", code])


@simulated
async def test_a_simulation_needs_no_server() -> None:
    async with process(wide, path="temporal://host/default/shop") as durable:
        assert await durable.run(wide(2, 3), id="r") == 6


@pytest.mark.search
def test_what_an_imported_program_uses_travels_too() -> None:
    bought = place(Order.from_json(ORDERS.read_text(encoding="utf-8").splitlines()[0]))
    verdict = crash_sweep(bought, actors=ACTORS, temporal=True, token="crash-0-down-0-seed-0")  # noqa: S106
    assert verdict.ok, str(verdict)  # it publishes to a topic of another module


@pytest.mark.process
async def test_a_server_that_is_lost_ends_the_wait_and_the_worker(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def lose(server: TemporalNode) -> None:
        brief = RetryConfig(max_elapsed_time_millis=1000)
        client = await Client.connect(server.address, retry_config=brief)
        async with process(order, path=client, queue="q", store=tmp_path / "s.db") as durable:
            running = asyncio.ensure_future(durable.run(order("tea"), id="r"))
            await until(durable.runs)
            server.stop()
            monkeypatch.setattr(worker, "SHUTDOWN_TIMEOUT", 1.0)
            await running

    with new_temporal() as server, pytest.raises(StoreFailed, match="temporal://127.0.0.1"):  # noqa: RUF043
        await ticking(lose(server))


def test_signals_that_again_carries_over_come_before_newer_ones() -> None:
    start = JournalEvent(0, 0.0, "start", "main")
    state = WorkflowState(journal=[start, JournalEvent(1, 0.0, "signal", "add", body="1")])
    state.receive_signal("add", [SignalItem("add", "2").payload()])
    state._begin_again(ProgramCall("main", "main()", "", "[]"), [1])
    signals = [news.body for news in state.inbox.values() if isinstance(news, SignalItem)]
    assert signals == ["1", "2"]
