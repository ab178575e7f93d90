"""A worker that the SDK ends is started again, and a missing namespace is named."""

import asyncio
import re
from collections.abc import Awaitable, Callable
from contextlib import suppress
from pathlib import Path
from threading import Event
from typing import Any, override
from unittest.mock import patch

import pytest
from lives import DAY, Engine, as_main, slow, ticking
from temporal_node import TemporalNode
from temporalio.client import Client
from temporalio.plugin import SimplePlugin
from temporalio.worker import Worker
from waiting import eventually, until

from effactor import free_call, free_thread
from effactor.durable import Durable
from effactor.errors import StoreFailed
from effactor_interpreters.durable.temporal import worker
from effactor_interpreters.durable.temporal.connection import TemporalConnection

CALLS: list[str] = []
RELEASED = Event()


class Outage(SimplePlugin):
    """While `is_on`, the server seems to refuse the workers: at their start, and at their polls."""

    def __init__(self) -> None:
        super().__init__("outage")  # pyright: ignore[reportUnknownMemberType]
        self.is_on = False
        self.may_poll = Event()
        self.may_poll.set()

    @override
    async def run_worker(self, worker: Worker, next: Callable[[Worker], Awaitable[None]]) -> None:
        if self.is_on:
            raise RuntimeError("Worker validation failed")
        await until(self.may_poll.is_set)
        bridge: Any = worker._bridge_worker
        poll = bridge.poll_workflow_activation

        async def refused_poll() -> Any:
            polling = asyncio.ensure_future(poll())
            await until(lambda: polling.done() or self.is_on)
            if polling.done():
                return polling.result()
            bridge.poll_workflow_activation = poll
            polling.cancel()
            raise PermissionError("polls are refused")

        bridge.poll_workflow_activation = refused_poll
        await next(worker)


@pytest.fixture
def outage(monkeypatch: pytest.MonkeyPatch) -> Outage:
    monkeypatch.setattr(worker, "_FIRST_RESTART_DELAY", 0.05)
    monkeypatch.setattr(worker, "_MAX_RESTART_DELAY", 0.2)
    monkeypatch.setattr(worker, "_RECOVERY_INTERVAL", DAY)  # so only a task ends a failure
    CALLS.clear()
    RELEASED.clear()
    return Outage()


@pytest.fixture
async def engine(temporal_server: TemporalNode, outage: Outage, tmp_path: Path) -> Engine:
    engine = Engine(temporal_server.new_url(), {"store": tmp_path / "shop.db"})
    engine.options["queue"] = engine.where.rpartition("/")[2]
    engine.where = await Client.connect(temporal_server.address, plugins=[outage])
    return engine


async def is_healthy(durable: Durable) -> bool:
    with suppress(StoreFailed):
        await durable.runs(limit=1)
        return True
    return False


async def test_a_failed_worker_is_unhealthy_and_starts_again_after_growing_pauses(
    engine: Engine, outage: Outage, caplog: pytest.LogCaptureFixture
) -> None:
    def pauses() -> list[str]:
        return re.findall(r"has failed, and starts again in (\S+) s", caplog.text)

    main = as_main(free_call(slow, "done", 0))
    async with engine.process(main) as durable:
        assert await ticking(durable.run(main(), id=engine.id)) == "done"
        for number, expected in enumerate([["0.05", "0.1", "0.2", "0.2"], ["0.2"] * 4]):
            caplog.clear()
            outage.is_on = True
            await eventually(lambda: pauses()[:4], expected)
            assert "caused by PermissionError: polls are refused" in caplog.text
            with pytest.raises(StoreFailed, match="worker has failed.*validation failed"):  # noqa: RUF043
                await durable.runs(limit=1)
            waiting = asyncio.ensure_future(durable.run(main(), id=f"{engine.id} {number}"))
            outage.is_on = False
            assert await ticking(waiting) == "done"
            assert await is_healthy(durable)


async def test_a_restarted_worker_without_work_is_healthy_once_the_server_has_its_poll(
    engine: Engine, outage: Outage, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(worker, "_RECOVERY_INTERVAL", 0.02)
    look = TemporalConnection.latest_polls
    outage.is_on = True
    with patch.object(TemporalConnection, look.__name__, autospec=True, side_effect=look) as looks:
        async with engine.process() as durable:
            await eventually(lambda: is_healthy(durable), expected=False)
            outage.may_poll.clear()
            outage.is_on = False
            looks.reset_mock()
            await until(lambda: looks.call_count > 20)
            is_healthy_without_polls = await is_healthy(durable)
            outage.may_poll.set()
            assert not is_healthy_without_polls
            await until(lambda: is_healthy(durable))


async def test_a_failed_worker_leaves_without_waiting_for_its_pause(
    engine: Engine,
    outage: Outage,
    monkeypatch: pytest.MonkeyPatch,
    caplog: pytest.LogCaptureFixture,
) -> None:
    monkeypatch.setattr(worker, "_FIRST_RESTART_DELAY", DAY)
    outage.is_on = True
    async with engine.process():
        await until(lambda: "starts again" in caplog.text)
    assert "does not end" not in caplog.text


async def test_a_failed_worker_whose_shutdown_hangs_does_not_delay_the_end(
    engine: Engine, outage: Outage, caplog: pytest.LogCaptureFixture
) -> None:
    async def hang(_worker: object) -> None:
        CALLS.append("hangs")
        await asyncio.Event().wait()

    main = as_main(free_call(slow, "done", 0))
    async with engine.process(main) as durable:
        await ticking(durable.run(main(), id=engine.id))
        with patch("temporalio.bridge.worker.Worker.finalize_shutdown", hang):
            outage.is_on = True
            await until(lambda: CALLS)
        outage.is_on = False
        await ticking(durable.run(main(), id=f"{engine.id} later"))
    assert "does not end" not in caplog.text


async def wait_the_first_time() -> str:
    CALLS.append("step")
    return await slow("done", DAY if CALLS == ["step"] else 0)


async def test_a_step_in_flight_is_cancelled_and_repeated(engine: Engine, outage: Outage) -> None:
    main = as_main(free_call(wait_the_first_time))
    async with engine.process(main) as durable:
        await durable.start(main(), id=engine.id)
        await until(lambda: CALLS)
        outage.is_on = True
        await eventually(lambda: is_healthy(durable), expected=False)
        outage.is_on = False
        assert await ticking(durable.result(engine.id)) == "done"
    assert CALLS == ["step", "step"]


def wait_in_thread() -> None:
    CALLS.append("thread")
    RELEASED.wait(100)


async def test_a_thread_that_cannot_be_cancelled_does_not_delay_the_restart(
    engine: Engine, outage: Outage
) -> None:
    main = as_main(free_thread(wait_in_thread))
    async with engine.process(main) as durable:
        try:
            await durable.start(main(), id=engine.id)
            await until(lambda: CALLS)
            outage.is_on = True
            await eventually(lambda: is_healthy(durable), expected=False)
            outage.is_on = False
            await durable.start(main(), id=f"{engine.id} later")
            await until(lambda: len(CALLS) == 2, seconds=60)
        finally:
            RELEASED.set()
        await ticking(durable.result(engine.id))


@pytest.mark.parametrize("verb", ["status", "result", "cancel", "signal", "start", "runs"])
async def test_a_namespace_that_does_not_exist_is_named(
    temporal_server: TemporalNode, verb: str
) -> None:
    main = as_main(free_call(slow, "done", 0))
    engine = Engine(temporal_server.new_url().replace("default", "typo"), {})
    async with engine.outsider(main) as durable:
        calls: dict[str, Callable[[], Awaitable[object]]] = {
            "status": lambda: durable.status("r"),
            "result": lambda: durable.result("r"),
            "cancel": lambda: durable.cancel("r"),
            "signal": lambda: durable.signal("r", "ok"),
            "start": lambda: durable.start(main(), id="r"),
            "runs": durable.runs,
        }
        with pytest.raises(StoreFailed, match="the namespace typo is not found; check its name"):
            await calls[verb]()
