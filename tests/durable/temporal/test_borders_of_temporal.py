"""effactor agrees with Temporal about its statuses, its queries and its limits on size."""

import asyncio
from base64 import b85encode
from random import Random
from unittest.mock import Mock

import pytest
from lives import BusyError, Engine, ticking, waits
from temporal_servers import connected, replay
from temporalio.api.enums.v1 import WorkflowExecutionStatus
from temporalio.api.workflow.v1 import WorkflowExecutionInfo
from temporalio.api.workflowservice import v1 as service
from waiting import until

from effactor import ActorSystem, fail, free_call, free_wait_for_signal, gather, program, pure
from effactor.coordination import Limit
from effactor.durable import Durable
from effactor.errors import RunCancelled
from effactor.programs import Again, free_progress, free_run_child
from effactor_interpreters.durable.temporal import listing
from effactor_interpreters.durable.temporal.connection import TemporalConnection
from effactor_interpreters.durable.temporal.decider import Decider
from effactor_interpreters.durable.temporal.executions import Execution
from effactor_interpreters.durable.temporal.limits import StoredLimits

pytestmark = pytest.mark.process

DOOR = Limit("door", 1)
LARGEST = 2**20 - 400  # nearly the limit of a value
BUSY = []  # `order` fails once for each item
STATES = {
    "UNSPECIFIED": "running",
    "RUNNING": "running",
    "PAUSED": "running",
    "CONTINUED_AS_NEW": "running",
    "COMPLETED": "succeeded",
    "FAILED": "failed",
    "TIMED_OUT": "failed",
    "CANCELED": "cancelled",
    "TERMINATED": "cancelled",
}


@pytest.fixture
def engine(temporal_server, tmp_path):
    return Engine(temporal_server.url_in_new_namespace(), {"store": tmp_path / "shop.db"})


@program
def waiting():
    return (yield from free_wait_for_signal("go"))


# ---------------------------------------------------------------- statuses


async def pause(engine, run):
    client = await connected(engine.where)
    request = service.PauseWorkflowExecutionRequest(
        namespace=client.namespace, workflow_id=run, request_id="pause"
    )
    await client.workflow_service.pause_workflow_execution(request)

    async def is_listed_as_paused():
        return (await client.count_workflows("ExecutionStatus = 'Paused'")).count

    await until(is_listed_as_paused)


async def unpause(engine, run):
    client = await connected(engine.where)
    request = service.UnpauseWorkflowExecutionRequest(
        namespace=client.namespace, workflow_id=run, request_id="unpause"
    )
    await client.workflow_service.unpause_workflow_execution(request)


def test_each_status_of_temporal_has_its_state_and_an_unknown_one_is_unfinished():
    states = {
        name.removeprefix("WORKFLOW_EXECUTION_STATUS_"): Execution(
            Mock(), WorkflowExecutionInfo(status=status)
        ).state
        for name, status in WorkflowExecutionStatus.items()
    }
    assert states == STATES
    assert Execution(Mock(), WorkflowExecutionInfo(status=99)).is_open


async def test_a_paused_run_is_unfinished_and_keeps_its_signal(engine):
    async with engine.process(waiting) as durable:
        await durable.start(waiting(), id="r")
        await waits(durable, "r", "signal 'go'")
        await pause(engine, "r")
        result = asyncio.create_task(durable.result("r"))
        await durable.start(waiting(), id="r")
        await durable.signal("r", "go", 7, key="once")
        await durable.signal("r", "go", 7, key="once")
        status = await durable.status("r")
        assert status.state == "running"
        assert "temporal workflow unpause" in status.reason
        assert status.unread_signals == ("go",)
        assert [run.id for run in await durable.runs("running")] == ["r"]
        assert await durable.runs("failed") == []
        assert await durable._engine.unfinished_ids() == ["r"]
        assert await durable._engine.snapshot("r") is not None
        assert await durable._engine.counts() == {"running": 1, "stuck": 0}
        assert await durable.prune(0) == 0
        assert not result.done()
        await unpause(engine, "r")
        assert await ticking(result) == 7
    await replay(engine.where, ["r"])


@pytest.mark.parametrize("verb", ["cancel", "terminate"])
async def test_a_paused_run_can_be_ended(engine, verb):
    async with engine.process(waiting) as durable:
        await durable.start(waiting(), id="r")
        await waits(durable, "r", "signal 'go'")
        await pause(engine, "r")
        assert await getattr(durable, verb)("r")
        if verb == "cancel":
            await unpause(engine, "r")
        with pytest.raises(RunCancelled):
            await ticking(durable.result("r"))


@pytest.mark.parametrize(("verb", "end"), [("resume", "succeeded"), ("fail", "failed")])
async def test_a_paused_run_that_is_stuck_can_be_repaired(engine, verb, end):
    BUSY[:] = [True]

    async def has_state(state):
        return (await durable.status("r")).state == state

    async with engine.process(ordering) as durable:
        await durable.start(ordering(), id="r")
        await until(lambda: has_state("stuck"))
        await pause(engine, "r")
        assert [run.id for run in await durable.runs("stuck")] == ["r"]
        await getattr(durable, verb)("r")
        await unpause(engine, "r")
        await until(lambda: has_state(end))


async def order():
    if BUSY and BUSY.pop():
        raise BusyError


@program
def ordering():
    yield from free_call(order)


@program
def holder():
    return (yield from DOOR.with_permit(free_wait_for_signal("go")))


@program
def passer():
    return (yield from DOOR.with_permit(pure("passed")))


async def test_a_paused_run_keeps_its_permit(engine, monkeypatch):
    verdicts = []
    is_valid = StoredLimits._is_valid

    async def noting(*arguments):
        verdicts.append(await is_valid(*arguments))
        return verdicts[-1]

    async with engine.process(holder, passer) as durable:
        await durable.start(holder(), id="holder")
        await waits(durable, "holder", "signal 'go'")
        await pause(engine, "holder")
        monkeypatch.setattr(StoredLimits, "_is_valid", noting)
        await durable.start(passer(), id="next")
        await until(lambda: verdicts)
        assert verdicts[0]
        await waits(durable, "next", "permit of Limit 'door'")
        await unpause(engine, "holder")
        await durable.signal("holder", "go")
        assert await ticking(durable.result("next")) == "passed"


# ---------------------------------------------------------------- the names of queues


async def test_a_queue_of_any_name_lists_and_counts_its_own_runs(engine, monkeypatch):
    monkeypatch.setattr(listing, "_PAGE_SIZE", 5)
    queues = ["a", "A", "aufträge", "😀", "a b", "a%", "a_", "'a'", "a' OR 'a' = 'a", "a%\\"]
    queues += [f"a{character}b" for character in "'\"\\\b\n\r\t\0\x1a"]
    client = await connected(engine.where)
    async with ActorSystem() as system:
        durables = [Durable(system, client, [waiting], queue=queue) for queue in queues]
        for number, durable in enumerate(durables):
            await durable.start(waiting(), id=str(number))

        async def are_all_visible():
            return (await client.count_workflows("")).count == len(queues)

        await until(are_all_visible)
        for number, (queue, durable) in enumerate(zip(queues, durables, strict=True)):
            assert [run.id for run in await durable.runs()] == [str(number)], queue
            assert await listing.count_unfinished(TemporalConnection(client, queue)) == 1, queue


# ---------------------------------------------------------------- sizes


def noise(seed, size=LARGEST):
    """Return a text that compression hardly shrinks."""
    return b85encode(Random(seed).randbytes(size)).decode()[:size]


async def length(text):
    return len(text)


@program
def large(how, _load=""):
    if how == "last":
        return "done"
    yield from free_wait_for_signal("go")
    yield from free_progress(noise(0))
    if how == "steps":
        yield from gather([free_call(length, noise(seed, 890_000)) for seed in (1, 2)])
    elif how == "children":
        children = [large("last", noise(seed, 890_000)) for seed in (1, 2)]
        yield from gather([free_run_child(child) for child in children])
    elif how == "result":
        return noise(1)
    elif how == "failure":
        yield from fail(noise(1))
    else:
        return Again(large("last", noise(1)))
    return "done"


@pytest.mark.parametrize("how", ["steps", "children", "result", "failure", "again"])
async def test_the_largest_progress_fits_beside_whatever_a_run_does_next(engine, how):
    async with engine.process(large) as durable:
        await durable.start(large(how), id="r")
        await waits(durable, "r", "signal 'go'")
        await durable.signal("r", "unread", noise(3, 940_000))  # `Again` carries it over
        await durable.signal("r", "go")

        async def has_ended():
            return (await durable.status("r")).state != "running"

        await until(has_ended)
        status = await durable.status("r")
    assert status.state == ("failed" if how == "failure" else "succeeded"), status.reason
    assert len(status.progress) == LARGEST
    await replay(engine.where, ["r"])


@program
def uploading(shows_progress):
    yield from free_wait_for_signal("go")
    if shows_progress:
        yield from free_progress(noise(0))
    yield from gather([free_call(length, noise(seed, 890_000)) for seed in (1, 2)])
    return len((yield from free_wait_for_signal("a"))), len((yield from free_wait_for_signal("b")))


@pytest.mark.parametrize("shows_progress", [False, True])
async def test_large_signals_may_arrive_while_a_task_starts_large_steps(
    engine, monkeypatch, shows_progress
):
    decide = Decider.decide
    unsent = ["a", "b"]

    async def with_signals(decider, *arguments, **options):
        decision = await decide(decider, *arguments, **options)
        while decision.started and unsent:
            await durable.signal("r", unsent.pop(), noise(3, 1_000_000))
        return decision

    async with engine.process(uploading) as durable:
        await durable.start(uploading(shows_progress), id="r")
        await waits(durable, "r", "signal 'go'")
        monkeypatch.setattr(Decider, "decide", with_signals)
        await durable.signal("r", "go")
        assert await ticking(durable.result("r")) == (1_000_000, 1_000_000)
