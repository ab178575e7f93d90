"""This release beside a later one on Temporal. The process of the tests is the earlier release."""

import asyncio
import os
from asyncio.subprocess import PIPE
from collections.abc import AsyncGenerator
from contextlib import AbstractContextManager, asynccontextmanager
from importlib.metadata import version
from pathlib import Path
from typing import Any
from unittest.mock import patch
from uuid import uuid4

import pytest
from durable.temporal import later_temporal_worker
from durable.temporal.later_temporal_worker import ADDED, LATER_FORMAT, script
from lives import Engine, ticking
from run_module import command_for
from temporal_node import TemporalNode
from temporal_servers import connected, replay
from temporalio.client import WorkflowExecutionStatus
from waiting import eventually, until

from effactor.durable import Durable
from effactor.errors import RunStuck, RunTooNew
from effactor_interpreters.durable.records import formats
from effactor_interpreters.durable.records.formats import START_FORMAT, needs_later_release
from effactor_interpreters.durable.temporal import memo
from effactor_interpreters.durable.temporal.connection import TemporalConnection
from effactor_interpreters.durable.temporal.decider import Decider
from effactor_interpreters.durable.temporal.history import WorkflowReader
from effactor_interpreters.durable.temporal.payloads import payload_of
from effactor_interpreters.durable.temporal.workflow_state import (
    StepItem,
    WorkflowDecision,
    WorkflowState,
)

REASON = f"it {needs_later_release(LATER_FORMAT)}"
INTERVAL = 0.2  # seconds between two looks at a run


class Queue:
    """A task queue, as Temporal's own tools see it."""

    def __init__(self, url: str, store: Path) -> None:
        self.url = url
        self.engine = Engine(url, {"store": store})
        self._connection = TemporalConnection(url, None)

    @asynccontextmanager
    async def later_worker(self, new_kind: str = "timer") -> AsyncGenerator[int]:
        command = *command_for(later_temporal_worker.__name__), self.url, new_kind
        worker = await asyncio.create_subprocess_exec(*command, stdin=PIPE)
        try:
            yield worker.pid
        finally:
            assert worker.stdin is not None
            worker.stdin.close()
            await ticking(worker.wait())

    async def reader(self, run: str) -> WorkflowReader:
        return await WorkflowReader.of(self._connection, run)

    async def format(self, run: str) -> int:
        return memo.format_of_run(await self._connection.describe(run))

    async def waits(self, run: str, text: str = "signal 'go'") -> None:
        async def is_waiting() -> bool:
            try:
                decision = (await (await self.reader(run)).latest_decision()).decision
            except LookupError:
                return False
            return decision is not None and any(text in wait for wait in decision.waits)

        await until(is_waiting, interval=INTERVAL)

    async def handed_back(self, run: str, name: str, times: int) -> None:
        async def is_handed_back() -> bool:
            pending = (await self._connection.describe(run)).raw_description.pending_activities
            return any(each.activity_type.name == name and each.attempt > times for each in pending)

        await until(is_handed_back, interval=INTERVAL)

    async def ends(self, run: str) -> WorkflowExecutionStatus | None:
        async def has_ended() -> bool:
            return (await self._connection.describe(run)).close_time is not None

        await until(has_ended, interval=INTERVAL)
        return WorkflowExecutionStatus((await self._connection.describe(run)).raw_info.status)


@pytest.fixture
def queue(temporal_server: TemporalNode, tmp_path: Path) -> Queue:
    return Queue(temporal_server.new_url(), tmp_path / "shop.db")


def as_later_release(new_kind: str = "timer") -> AbstractContextManager[object]:
    return patch.multiple(formats, FORMAT=LATER_FORMAT, _FORMATS_OF_KINDS={new_kind: LATER_FORMAT})


async def begin(durable: Durable, *actions: str) -> str:
    run = uuid4().hex
    await durable.start(script(list(actions)), id=run)
    return run


async def assert_left_alone(durable: Durable, run: str) -> None:
    for verb in durable.status, durable.result, durable.resume, durable.fail, durable.terminate:
        with pytest.raises(RunTooNew, match=f"effactor {version('effactor')}"):
            await verb(run)
    await until(lambda: durable.runs(prefix=run))
    [status] = await durable.runs(prefix=run)
    assert status.state == "running"
    assert status.reason == REASON
    assert (await durable.check())[run].reason == REASON


async def test_a_rollback_holds_up_only_the_runs_that_have_used_something_new(
    queue: Queue, caplog: pytest.LogCaptureFixture
) -> None:
    plain_child = uuid4().hex
    new_child = uuid4().hex
    async with queue.engine.outsider(script) as client, queue.later_worker():
        plain = await begin(client, "again", "step 0", "go", "step 0")
        new = await begin(client, "sleep", "go", "go", *["step 0"] * 4)
        cancelled = await begin(client, "sleep", "again", "again", "go")
        new_parent = await begin(client, "sleep", f"child {plain_child}", "go")
        plain_parent = await begin(client, f"child {new_child}", "sleep", "go")
        for run in plain, new, cancelled, plain_child, new_child:
            await queue.waits(run)
    for run in plain, plain_child, plain_parent:
        assert await queue.format(run) == START_FORMAT
    for run in new, cancelled, new_parent, new_child:
        assert await queue.format(run) == LATER_FORMAT
    journal = (await (await queue.reader(new)).workflow_state()).journal

    async with queue.engine.process(script) as durable:
        for run in plain, new, new, plain_child, new_child:
            await durable.signal(run, "go")
        assert await durable.cancel(cancelled)
        assert (await ticking(durable.result(plain)))[1] == [os.getpid(), 1]
        assert await ticking(durable.result(plain_child)) == []
        parent_result = asyncio.ensure_future(durable.result(plain_parent))
        for run in new, cancelled:
            await queue.handed_back(run, "decide", 7)  # as many refusals would make it stuck
            await assert_left_alone(durable, run)
        assert await durable.runs("stuck") == []
        assert "stuck" not in str((await durable.status(plain_parent)).waits)
        assert (await (await queue.reader(new)).workflow_state()).journal == journal

        async with queue.later_worker() as later:
            assert await ticking(parent_result) == []
            assert await queue.ends(cancelled) == WorkflowExecutionStatus.CANCELED
            for run in new, new_parent:
                assert await queue.ends(run) == WorkflowExecutionStatus.COMPLETED
        for run in new, cancelled:
            with pytest.raises(RunTooNew):
                await durable.result(run)

    await replay(queue.url, [plain, new, cancelled, new_parent, plain_parent])
    async with queue.engine.outsider(script) as client:
        await eventually(lambda: client.runs("running"), [])
        assert await client.prune(older_than=0) == 3
        with as_later_release():
            assert await client.result(new) == [[later, 1]] * 4
    assert caplog.text.count("later release") == 1
    assert [record for record in caplog.records if record.levelname == "ERROR"] == []


async def test_a_step_of_a_later_format_waits_and_keeps_its_attempts(queue: Queue) -> None:
    client = await connected(queue.url, no_remote_activities=True)
    only_deciding = Engine(client, queue.engine.options | {"queue": queue.url.rpartition("/")[2]})
    with as_later_release("start"):
        async with only_deciding.process(script) as durable:
            child = uuid4().hex
            run = await begin(durable, f"child {child}", "step 0")
            await queue.waits(child, "where_am_i")
    async with queue.engine.process(script) as durable:
        await queue.handed_back(child, "step", 7)
        await assert_left_alone(durable, child)
    with as_later_release("start"):
        async with queue.engine.process(script) as durable:
            assert await ticking(durable.result(run)) == [[os.getpid(), 1]]


@pytest.mark.parametrize("new_kind", ["start", "signal"])
async def test_a_later_client_can_raise_the_format(queue: Queue, new_kind: str) -> None:
    with as_later_release(new_kind):
        async with queue.engine.outsider(script) as client:
            run = await begin(client, "go")
            await client.signal(run, "go")
    async with queue.engine.process(script) as durable:
        await queue.handed_back(run, "decide", 1)
        await assert_left_alone(durable, run)
    await replay(queue.url, [run])


def test_the_result_of_a_step_raises_the_format_and_never_lowers_it() -> None:
    state = WorkflowState()
    for run_format in LATER_FORMAT, START_FORMAT:
        state.receive_step(StepItem.of_result("0", payload_of("null", format=run_format)))
        assert state.format == LATER_FORMAT


async def test_a_decision_that_needs_a_later_workflow_is_not_obeyed(queue: Queue) -> None:
    decide = Decider.decide

    async def decide_later(*args: Any, **options: Any) -> WorkflowDecision:
        return (await decide(*args, **options))._replace(workflow_format=LATER_FORMAT)

    with as_later_release(), patch.object(Decider, "decide", decide_later):
        await queue.engine.suspend(script, ["go"])
    run = queue.engine.id
    with pytest.raises(Exception, match="later release"):
        await replay(queue.url, [run])
    async with queue.engine.outsider(script) as client:
        await client.signal(run, "go")
        assert await client.cancel(run)
        await assert_left_alone(client, run)


async def test_added_fields_of_failures_and_heartbeats_are_ignored(queue: Queue) -> None:
    temporal = await connected(queue.url)
    foreign = uuid4().hex
    await temporal.start_workflow("script", 7, id=foreign, task_queue=queue.url.rpartition("/")[2])
    async with queue.engine.outsider(script) as client, queue.later_worker():
        failed = await begin(client, "fail")
        raised = await begin(client, "raise")
        slow = await begin(client, "step 1000")
        await queue.ends(failed)
        assert "refused" in (await client.status(failed)).reason
        with pytest.raises(RunStuck, match="bug"):
            await ticking(client.result(raised))

        async def phases() -> list[str]:
            steps = await (await queue.reader(slow)).pending_steps()
            return [step.heartbeat.phase for step in steps.values() if step.heartbeat is not None]

        await eventually(phases, ["waiting"])
        await client.terminate(slow)
        await queue.handed_back(foreign, "decide", 7)
        error = await (await queue.reader(foreign)).stuck_error()
        assert error is not None
        assert ADDED not in error.reason
    assert StepItem.of_timeout("0", ["waiting", 0.0, True, ADDED]).has_progress


async def test_a_run_from_before_the_formats_is_refused(queue: Queue) -> None:
    refusal = f"from before version 0.1, whose runs effactor {version('effactor')}"
    async with queue.engine.process(script) as durable:
        with patch.object(memo, "memo_entry", return_value={}):
            run = await begin(durable, "step 0")
        for verb in durable.result, durable.resume:
            with pytest.raises(RunStuck, match=refusal):
                await verb(run)
        await until(lambda: durable.runs("stuck"))
        assert refusal in (await durable.status(run)).reason
        assert refusal in (await durable.check())[run].reason
        assert (await (await queue.reader(run)).workflow_state()).decisions == 0
        assert await durable.terminate(run)
