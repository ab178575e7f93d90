"""`trace_messages` switches on metrics: durations, restarts, dead letters, mailboxes, lag, runs."""

import asyncio
import gc
import subprocess
import sys
import weakref
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any
from uuid import uuid4

import pytest
from meters import Meters

from effactor import (
    Actor,
    ActorSystem,
    AskTimeout,
    Do,
    Message,
    fail,
    free_wait_for_signal,
    handler,
    pool,
    program,
)
from effactor.brokers import KafkaBroker, MemoryBroker
from effactor.durable import Durable
from effactor.interpreters import Simulation, simulate, trace_messages
from effactor.stream_agents import App
from effactor.topics import Subscription, free_subscribe, topic
from effactor_interpreters.runtime.system import metrics


@pytest.fixture
def meters(monkeypatch: pytest.MonkeyPatch) -> Meters:
    monkeypatch.setattr(metrics, "_POLL_INTERVAL", 0.02)
    return Meters()


@dataclass(frozen=True)
class Work(Message[None, KeyError]):
    seconds: float = 0
    error: type[Exception] | None = None


class Worker(Actor[Any]):
    async def on_receive(self, message: Work) -> None:
        await asyncio.sleep(message.seconds)
        if message.error is not None:
            raise message.error


def test_handlers_and_asks_are_timed_by_their_outcome(meters: Meters) -> None:
    async def scenario(sim: Simulation) -> None:
        trace_messages(sim.system, meter_provider=meters.provider)
        ref = await sim.system.spawn(Worker)
        await ref.tell(Work(4))
        await ref.ask(Work(1))
        for error in (KeyError, ValueError):
            with pytest.raises(error):
                await ref.ask(Work(2, error))
        await ref.tell(Work(8))
        with pytest.raises(AskTimeout):
            await ref.ask(Work(), timeout=3)  # whose handler never runs
        await asyncio.sleep(10)
        with pytest.raises(AskTimeout):
            await ref.ask(Work(16), timeout=3)
        await ref.stop()
        await ref.join()
        await ref.tell(Work())

    assert simulate(scenario).error is None

    def seconds(name: str) -> dict[str, tuple[int, float]]:
        points = meters.points(name).items()
        return {key.removeprefix("sim Worker Work "): (it.count, it.sum) for key, it in points}

    assert seconds("handler.duration") == {"replied": (4, 29), "failed": (1, 2), "raised": (1, 2)}
    assert seconds("ask.duration") == {
        "replied": (1, 5),
        "failed": (1, 2),
        "raised": (1, 2),
        "timeout": (2, 6),
    }
    assert meters.values("actor.restarts") == {"sim Worker": 1}
    assert meters.values("dead_letters") == {"sim Work": 1}


class Ledger(Worker, persistent="ledger"):
    def save_state(self) -> int:
        return 0

    def load_state(self, state: int) -> None:
        pass


class Overlapping(Actor[Work], concurrency=3):
    @handler
    async def work(self, message: Work) -> None:
        await asyncio.sleep(message.seconds)


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("actor", "name"),
    [
        (Worker, "Worker"),
        (pool(Worker, 2), "Worker"),
        (Overlapping, "Overlapping"),
        (Ledger, "Ledger"),
    ],
)
def test_a_gauge_has_the_age_of_the_oldest_running_handler_of_each_class(
    meters: Meters, actor: Any, name: str
) -> None:
    async def scenario() -> None:
        async with ActorSystem("s", store="actors.db") as system:
            trace_messages(system, meter_provider=meters.provider)
            first = await system.spawn(actor, "first")
            second = await system.spawn(actor, "second")
            await first.ask(Work(100))
            assert meters.values("handler.age") == {f"s {name}": 0}
            await second.tell(Work(20))
            await asyncio.sleep(5)
            await first.tell(Work(40))
            await second.tell(Work(1))
            await asyncio.sleep(10)
            assert meters.values("handler.age") == {f"s {name}": pytest.approx(15, abs=0.5)}
            await asyncio.sleep(10)
            assert meters.values("handler.age") == {f"s {name}": pytest.approx(20, abs=0.5)}
            await first.stop("now")
            await first.join()
            assert meters.values("handler.age") == {f"s {name}": 0}

    assert simulate(scenario, jitter=0).error is None


@pytest.mark.thorough
def test_of_the_handlers_that_overlap_in_one_actor_the_oldest_counts(meters: Meters) -> None:
    async def scenario() -> None:
        async with ActorSystem("s") as system:
            trace_messages(system, meter_provider=meters.provider)
            ref = await system.spawn(Overlapping)
            for _ in range(2):
                await ref.tell(Work(20))
                await asyncio.sleep(5)
            assert meters.values("handler.age") == {"s Overlapping": pytest.approx(10, abs=0.5)}

    assert simulate(scenario, jitter=0).error is None


@pytest.mark.parametrize("dispatcher", [None, "thread"])
async def test_the_age_of_a_handler_grows_while_it_blocks_its_thread_or_the_loop(
    meters: Meters, dispatcher: Any
) -> None:
    class Blocking(Actor[str]):
        def on_receive(self, message: str) -> float:
            with ThreadPoolExecutor(1) as exporter:
                return exporter.submit(meters.values, "handler.age").result()["s Blocking"]

    async with ActorSystem("s") as system:
        trace_messages(system, meter_provider=meters.provider)
        ref = await system.spawn(Blocking, dispatcher=dispatcher)
        assert await ref.ask("how old are you?") > 0


async def test_many_actors_of_a_class_are_one_series_which_needs_no_turn_of_the_loop(
    meters: Meters,
) -> None:
    async with ActorSystem("s") as system:
        trace_messages(system, meter_provider=meters.provider)
        refs = [await system.spawn(Worker) for _ in range(50)]
        for ref in [*refs, await system.spawn(pool(Worker, 2))]:
            ref.tell_nowait(Work())
        assert meters.values("mailbox.size") == {"s Worker": 51}
        await meters.until("mailbox.size", {"s Worker": 0})
    assert list(meters.points("handler.duration")) == ["s Worker Work replied"]


@pytest.mark.thorough
async def test_systems_share_a_provider_and_nothing_is_left_of_one_that_has_ended(
    meters: Meters,
) -> None:
    tasks = asyncio.all_tasks()
    async with ActorSystem("a") as one, ActorSystem("b") as other:
        trace_messages(one, meter_provider=meters.provider)  # which the next call replaces
        listeners = [trace_messages(it, meter_provider=meters.provider) for it in (one, other)]
        for system in (one, other):
            await (await system.spawn(Worker)).ask(Work())
        await meters.until("mailbox.size", {"a Worker": 0, "b Worker": 0})
        assert Meters().values("mailbox.size") == {}
        listeners[1].cancel()
        await (await other.spawn(Worker)).ask(Work())
        assert meters.values("mailbox.size") == {"a Worker": 0}
        assert [it.count for it in meters.points("ask.duration").values()] == [1, 1]
    assert meters.values("mailbox.size") == {}
    assert asyncio.all_tasks() == tasks
    left = weakref.ref(one)
    del one, other, system, listeners
    await asyncio.sleep(0)  # the step that the shutdown has woken holds the system
    gc.collect()
    assert left() is None


@pytest.mark.process
def test_the_global_provider_is_the_default_also_if_it_is_set_later() -> None:
    script = """if True:
        import asyncio, sys
        from effactor import Actor, ActorSystem
        from effactor.interpreters import trace_messages

        class Idle(Actor):
            def on_receive(self, message): ...

        async def main():
            async with ActorSystem("a") as one, ActorSystem("b") as other:
                await (await one.spawn(Idle)).ask(1), await other.spawn(Idle)
                assert "opentelemetry" not in sys.modules
                trace_messages(one)
                from opentelemetry import metrics
                from opentelemetry.sdk.metrics import MeterProvider, export
                reader = export.InMemoryMetricReader()
                metrics.set_meter_provider(provider := MeterProvider([reader]))
                trace_messages(other, meter_provider=provider)
                found = reader.get_metrics_data().resource_metrics[0].scope_metrics[0].metrics
                [size] = [it for it in found if it.name == "effactor.mailbox.size"]
                names = [it.attributes["effactor.system"] for it in size.data.data_points]
                print(size.unit, *names)

        asyncio.run(main())
    """
    done = subprocess.run(
        [sys.executable, "-c", script], capture_output=True, text=True, check=False
    )
    assert done.stdout == "{message} a b\n"
    assert done.stderr == ""


@pytest.fixture(params=["memory", pytest.param("kafka", marks=pytest.mark.process)])
def broker(request: pytest.FixtureRequest) -> Any:
    if request.param == "kafka":
        return KafkaBroker(request.getfixturevalue("kafka_server").address)
    return MemoryBroker()


async def test_the_lag_of_a_consumer_group_is_measured(meters: Meters, broker: Any) -> None:
    name = uuid4().hex
    may_continue = asyncio.Event()
    orders = topic(name, int)

    class Billing(Actor[int]):
        async def on_receive(self, message: int) -> None:
            await may_continue.wait()

    async with ActorSystem("s", broker=broker) as system:
        trace_messages(system, meter_provider=meters.provider)
        await system.run_free(
            free_subscribe(Subscription(orders, group=name), await system.spawn(Billing))
        )
        for number in range(3):
            await system.publish(orders, number)
        await meters.until("group.lag", {f"s {name} {name}": 3})
        may_continue.set()
        await meters.until("group.lag", {f"s {name} {name}": 0})


async def test_the_lag_of_a_stream_agent_is_measured(meters: Meters, broker: Any) -> None:
    name = f"a{uuid4().hex}"
    may_continue = asyncio.Event()
    measure = partial(trace_messages, meter_provider=meters.provider)
    app = App(name, broker=broker, on_system=measure)
    orders = app.topic(name, value_type=int)

    @app.agent(orders)
    async def billing(stream: Any) -> None:
        async for _ in stream:
            await may_continue.wait()

    await app.start()
    try:
        for number in range(3):
            await orders.send(value=number)
        await meters.until("group.lag", {f"{name} {name} {billing.group}": 3})
        may_continue.set()
        await meters.until("group.lag", {f"{name} {name} {billing.group}": 0})
    finally:
        may_continue.set()
        await app.stop()


async def test_a_figure_that_cannot_be_read_is_left_out_with_one_warning(
    meters: Meters, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    async def lost(*_: object) -> None:
        raise ConnectionError

    broker = MemoryBroker()
    async with ActorSystem("s", broker=broker) as system:
        trace_messages(system, meter_provider=meters.provider)
        async with system.messages(Subscription(topic("t", int), group="g")):
            await meters.until("group.lag", {"s t g": 0})
            with monkeypatch.context() as patch:
                patch.setattr(type(broker._backend), "group", lost)
                await meters.until("group.lag", {})
            await meters.until("group.lag", {"s t g": 0})
    assert caplog.messages == ["cannot read the metric effactor.group.lag: ConnectionError()"]


@program
def approval() -> Do[None, Any]:
    if not (yield from free_wait_for_signal("ok")):
        yield from fail("refused")


@pytest.fixture(params=["sqlite", pytest.param("temporal", marks=pytest.mark.process)])
def where(request: pytest.FixtureRequest, tmp_path: Path) -> Any:
    is_file = request.param == "sqlite"
    return tmp_path / "runs.db" if is_file else request.getfixturevalue("temporal_server").new_url()


async def test_unfinished_durable_runs_are_counted_by_state(meters: Meters, where: Any) -> None:
    ids = [uuid4().hex for _ in range(5)]
    async with ActorSystem("s") as system:
        trace_messages(system, meter_provider=meters.provider)
        async with Durable(system, where, [approval]) as durable:
            for each in ids:
                await durable.start(approval(), id=each)
            await durable.signal(ids[0], "ok", True)
            await durable.signal(ids[1], "ok", False)
            await durable.cancel(ids[2])
            await meters.until("durable.runs", {"s running": 2, "s stuck": 0})
        await meters.until("durable.runs", {})
