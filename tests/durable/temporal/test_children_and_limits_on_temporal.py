"""Children and limits where Temporal differs: its tools, its bounds, and a store beside it."""

import asyncio
import sqlite3
from contextlib import closing
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
from lives import BusyError, Engine, as_main, ticking, waits
from temporal_node import TemporalNode
from temporal_servers import connected, replay
from temporalio.api.workflowservice import v1 as service
from temporalio.client import WorkflowHandle
from waiting import until

from effactor import (
    ActorSystem,
    Do,
    free_call,
    free_run_child,
    free_start,
    free_wait_for_signal,
    gather,
    program,
    pure,
)
from effactor.coordination import Limit
from effactor.durable import Durable
from effactor.errors import RunCancelled, RunStuck, RunSuspended, StoreFailed
from effactor.programs import free_cron, free_progress, step_key
from effactor_interpreters.durable.performing import permits
from effactor_interpreters.durable.performing.performer import StepOutcome
from effactor_interpreters.durable.performing.run_steps import (
    PermitStep,
    ReturnPermit,
    TakePermit,
    exit_signal,
    permit_signal,
)
from effactor_interpreters.durable.temporal import decider, same_store
from effactor_interpreters.durable.temporal.limits import StoredLimits
from effactor_interpreters.durable.temporal.workflow_state import SignalItem, WorkflowState

DOOR = Limit("door", 1)
AT_THE_DOOR = "permit of Limit 'door'"
KEYS: list[str] = []


@pytest.fixture
def engine(temporal_server: TemporalNode, tmp_path: Path) -> Engine:
    return Engine(temporal_server.url_in_new_namespace(), {"store": tmp_path / "shop.db"})


async def handle_of(engine: Engine, run: str) -> WorkflowHandle[Any, Any]:
    return (await connected(engine.where)).get_workflow_handle(run)


def names_of_limits(engine: Engine) -> list[str]:
    with closing(sqlite3.connect(engine.options["store"])) as store:
        rows = store.execute("SELECT name FROM limits ORDER BY name").fetchall()
    return [name.partition("\t")[2] for [name] in rows]


@program
def waiting() -> Do[Any]:
    return (yield from free_wait_for_signal("go"))


@program
def holder() -> Do[Any]:
    return (yield from DOOR.with_permit(free_wait_for_signal("go")))


@program
def passer() -> Do[str]:
    return (yield from DOOR.with_permit(pure("passed")))


async def line_up(durable: Durable, *waiters: str) -> None:
    """Let the run "holder" take the permit, and others wait for it."""
    await durable.start(holder(), id="holder")
    await waits(durable, "holder", "signal 'go'")
    for run in waiters:
        await durable.start(passer(), id=run)
        await waits(durable, run, AT_THE_DOOR)


# ---------------------------------------------------------------- limits


async def test_the_permit_of_a_terminated_holder_passes_the_terminated_runs_in_line(
    engine: Engine,
) -> None:
    async with engine.process(holder, passer) as durable:
        await line_up(durable, "terminated", "last")
        for run in "terminated", "holder":
            await (await handle_of(engine, run)).terminate()
        assert await ticking(durable.result("last")) == "passed"
    assert names_of_limits(engine) == []


async def test_prune_deletes_idle_rates_and_the_permits_of_terminated_runs(engine: Engine) -> None:
    main = as_main(Limit("api", 1, per=0.01).with_permit(pure(None)))
    async with engine.process(holder, main) as durable:
        await durable.run(main(), id="r")
        await line_up(durable)
        await (await handle_of(engine, "holder")).terminate()
        await until(lambda: durable.runs("cancelled"))
        assert names_of_limits(engine) == ["api", "door"]
        await durable.prune(0)
    assert names_of_limits(engine) == []


async def test_a_grant_whose_signal_has_failed_is_reported_and_sent_again(
    engine: Engine, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    async def lose(_limits: StoredLimits, _grant: permits.Grant) -> None:
        raise StoreFailed("temporal", "it is away")

    async with engine.process(holder, passer) as durable:
        await line_up(durable, "next")
        with monkeypatch.context() as patch:
            patch.setattr(StoredLimits, "_signal", lose)
            await durable.signal("holder", "go")
            await ticking(durable.result("holder"))
            await until(lambda: "could not be checked" in caplog.text)
        assert await ticking(durable.result("next")) == "passed"


async def test_a_ticket_that_a_paused_worker_takes_after_its_return_is_revoked(
    engine: Engine, monkeypatch: pytest.MonkeyPatch
) -> None:
    perform = StoredLimits.perform
    is_valid = StoredLimits._is_valid
    taken_late = asyncio.Event()
    was_checked = asyncio.Event()

    async def take_again(limits: StoredLimits, step: PermitStep, key: str) -> StepOutcome:
        outcome = await perform(limits, step, key)
        if isinstance(step, ReturnPermit) and not taken_late.is_set():
            await perform(limits, TakePermit("door", 1, 0.0), step.ticket)
            taken_late.set()
            await was_checked.wait()  # the history does not have the return yet
        return outcome

    async def note_check(limits: StoredLimits, *arguments: Any) -> bool:
        answer = await is_valid(limits, *arguments)
        was_checked.set()
        return answer

    monkeypatch.setattr(StoredLimits, "perform", take_again)
    monkeypatch.setattr(StoredLimits, "_is_valid", note_check)
    main = as_main(passer().then(free_wait_for_signal("go")))
    async with engine.process(main, passer) as durable:
        await durable.start(main(), id="r")
        await ticking(taken_late.wait())
        assert await ticking(durable.run(passer(), id="next")) == "passed"


async def test_a_worker_stops_if_a_living_one_of_its_queue_has_another_store(
    engine: Engine, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    other = Engine(engine.where, {"store": engine.options["store"].with_name("other.db")})
    monkeypatch.setattr(same_store, "_INTERVAL", 0.05)
    async with other.process(passer) as ended:
        await ticking(ended.run(passer(), id="first"))
    async with engine.process(passer) as durable, engine.process(passer):
        await ticking(durable.run(passer(), id="second"))
        await asyncio.sleep(0.2)
        assert "another store" not in caplog.text
    monkeypatch.setattr(same_store, "_MAX_CHECKS", 0)  # as for a worker that has run for long
    async with engine.process(passer) as durable:
        await ticking(durable.run(passer(), id="third"))
        monkeypatch.setattr(same_store, "_MAX_CHECKS", 1000)
        async with other.process(passer, holder) as stopping:
            for number in range(50):
                await ticking(durable.run(passer(), id=f"run {number}"))
                if "another store" in caplog.text:
                    break
            assert f"has another store than {other.options['store']}" in caplog.text
            with pytest.raises(RunSuspended):
                await ticking(stopping.run(holder(), id="waits"))
            with pytest.raises(StoreFailed, match="another store"):
                await stopping.runs(limit=1)  # the manual's health check


async def test_two_namespaces_in_one_store_have_their_own_limits(
    engine: Engine, temporal_server: TemporalNode
) -> None:
    other = Engine(temporal_server.new_url(), engine.options)
    async with engine.process(holder) as durable:
        await line_up(durable)
        assert await other.finish(passer) == "passed"
        assert names_of_limits(engine) == ["door"]  # the holder still has its permit


async def test_a_limit_waits_for_a_worker_with_a_store_and_for_that_store(
    engine: Engine, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    async with ActorSystem() as system, Durable(system, engine.where, [passer]) as durable:
        with pytest.raises(RunStuck, match="Temporal cannot keep; give the Durable of each worker"):
            await ticking(durable.run(passer(), id=engine.id))

    def fail_once(_request: permits.PermitRequest) -> None:
        monkeypatch.undo()
        raise StoreFailed("shop.db", "it is away")

    monkeypatch.setattr(permits, "take", fail_once)
    assert await engine.finish(passer) == "passed"
    assert "it is away" in caplog.text


def test_no_signal_from_outside_is_an_exit_or_a_malformed_grant() -> None:
    state = WorkflowState()
    grant = permit_signal("door", "ticket")
    for news in SignalItem(exit_signal("child"), "0.0"), SignalItem(grant, '"soon"'):
        state.receive_signal(news.name, [news.payload()])
    assert state.inbox == {}


# ---------------------------------------------------------------- children


@pytest.mark.parametrize("how", ["terminate", "delete"])
async def test_a_parent_learns_that_temporals_tools_have_ended_its_child(
    engine: Engine, how: str
) -> None:
    main = as_main(free_run_child(waiting(), id="child"))
    client = await connected(engine.where)
    async with engine.process(main, waiting) as durable:
        await durable.start(main(), id="r")
        await waits(durable, "child", "signal 'go'")
        if how == "terminate":
            await client.get_workflow_handle("child").terminate()
        else:
            request = service.DeleteWorkflowExecutionRequest(namespace=client.namespace)
            request.workflow_execution.workflow_id = "child"
            await client.workflow_service.delete_workflow_execution(request)
        with pytest.raises(RunCancelled, match="the run 'child' was cancelled"):
            await ticking(durable.result("r"))
    await replay(engine.where, ["r"])


async def test_a_terminated_parent_cancels_its_child_and_not_the_runs_that_it_has_started(
    engine: Engine,
) -> None:
    main = as_main(free_start(waiting(), id="free").then(free_run_child(holder(), id="child")))
    async with engine.process(main, waiting, holder) as durable:
        await durable.start(main(), id="r")
        await waits(durable, "child", "signal 'go'")
        await (await handle_of(engine, "r")).terminate()
        with pytest.raises(RunCancelled):
            await ticking(durable.result("child"))
        await durable.signal("free", "go", "alive")
        assert await ticking(durable.result("free")) == "alive"
    assert names_of_limits(engine) == []  # the finalizer of the child has run


async def test_a_run_has_no_more_unfinished_children_than_temporal_allows(
    engine: Engine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(decider, "_MAX_CHILDREN", 1)
    children = gather([free_run_child(waiting(), id=run) for run in "ab"])
    starts = gather([free_start(waiting(), id=run) for run in "ccd"])
    main = as_main(children.then(starts))
    async with engine.process(main, waiting) as durable:
        await durable.start(main(), id="r")
        await waits(durable, "a", "signal 'go'")
        with pytest.raises(LookupError):
            await durable.status("b")
        await durable.signal("a", "go")
        await waits(durable, "b", "signal 'go'")
        await durable.signal("b", "go")
        with pytest.raises(RunStuck, match="runs of its free_start have not ended"):
            await ticking(durable.result("r"))
        await durable.signal("c", "go")
        await waits(durable, "d", "signal 'go'")
        assert await ticking(durable.result("r")) == ["c", "c", "d"]


async def test_two_branches_can_start_one_id_at_once(engine: Engine) -> None:
    main = as_main(gather([free_start(waiting(), id="once")] * 2))
    async with engine.process(main, waiting) as durable:
        assert await ticking(durable.run(main(), id="r")) == ["once", "once"]


# ---------------------------------------------------------------- Temporal's tools


async def test_a_schedule_is_a_timer_and_the_progress_is_a_query(engine: Engine) -> None:
    main = as_main(free_progress({"nights": 0}).then(free_cron("0 3 29 2 *")))
    handle = await handle_of(engine, engine.id)
    async with engine.process(main) as durable:
        await durable.start(main(), id=engine.id)
        await engine.waits(durable, "timer")
        assert await handle.query("progress") == {"nights": 0}
    timer = (await handle.fetch_history()).events[-1].timer_started_event_attributes
    assert timer.start_to_fire_timeout.ToTimedelta() > timedelta(0)


def refuse() -> None:
    KEYS.append(step_key())
    raise BusyError


async def test_a_reset_repeats_a_step_with_its_old_key(
    engine: Engine,
) -> None:
    KEYS.clear()
    main = as_main(free_call(refuse).refine(BusyError))
    client = await connected(engine.where)
    reset = service.ResetWorkflowExecutionRequest(
        namespace=client.namespace, workflow_task_finish_event_id=4, request_id="first task"
    )
    reset.workflow_execution.workflow_id = "r"
    async with engine.process(main) as durable:
        with pytest.raises(BusyError):
            await ticking(durable.run(main(), id="r"))
        await client.workflow_service.reset_workflow_execution(reset)
        with pytest.raises(BusyError):
            await ticking(durable.result("r"))
    assert KEYS[1] == KEYS[0]


async def test_start_in_a_transaction_is_refused(engine: Engine) -> None:
    async with engine.outsider(waiting) as durable:
        with pytest.raises(ValueError, match="connection needs runs in Postgres; leave it out"):
            await durable.start(waiting(), id="r", connection=object())
