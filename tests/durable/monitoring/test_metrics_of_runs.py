"""The metrics of durable runs on each engine, and the alerts of the page."""

import asyncio
import re
import threading
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from durable.every_engine import on_engines
from lives import Book, Engine, Knock, Note, as_main, engine_of, let_fail, simulated, waits
from meters import Meters
from opentelemetry.exporter.prometheus import PrometheusMetricReader
from opentelemetry.sdk.metrics import MeterProvider
from prometheus_client import REGISTRY, generate_latest
from prometheus_client.parser import text_string_to_metric_families
from ruamel.yaml import YAML
from sample_rounds import run_rounds, sync
from waiting import TIMEOUT, until

from effactor import (
    ActorSystem,
    Do,
    fail,
    free_ask,
    free_call,
    free_thread,
    free_wait_for_signal,
    gather,
    program,
    race,
    virtual,
)
from effactor.coordination import Limit
from effactor.durable import Durable
from effactor.errors import Failed, RunCancelled
from effactor.interpreters import trace_messages
from effactor.programs import Again, free_run_child, step_cancelled
from effactor_interpreters.durable.performing import permits
from effactor_interpreters.durable.sql import replica
from effactor_interpreters.durable.temporal import heartbeats, workflow
from effactor_interpreters.durable.temporal.decider import Decider
from effactor_interpreters.runtime.system import metrics
from effactor_interpreters.storage.transactions import execute

GUIDE = Path(__file__).parents[3] / "docs" / "live" / "metrics.md"
on_real_engines = on_engines("sqlite", "postgres", "temporal")


@pytest.fixture(autouse=True)
def quick_polls(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(metrics, "_POLL_INTERVAL", 0.1)


@asynccontextmanager
async def measured(
    engine: Engine, provider: MeterProvider, *programs: Any
) -> AsyncGenerator[Durable]:
    """A new process with metrics that performs the runs."""
    async with ActorSystem("s") as system:
        trace_messages(system, meter_provider=provider)
        options: dict[str, Any] = {"actors": [Book], "grace_period": 0, **engine.options}
        async with Durable(system, engine.where, programs, **options) as durable:
            yield durable


def counted(meters: Meters, name: str) -> dict[str, int]:
    return {labels: value for labels, value in meters.values(name).items() if value}


def steps(meters: Meters) -> dict[str, int]:
    return {labels: point.count for labels, point in meters.points("step.duration").items()}


def age(meters: Meters, name: str) -> float:
    return max(meters.values(name).values(), default=0)


def reserve() -> None:
    pass


def charge() -> None:
    raise ConnectionError("the provider is down")


async def hang() -> None:
    await asyncio.Event().wait()


@program
def ship() -> Do[None]:
    yield from free_call(reserve)


@program
def order(rounds: int) -> Do[Any, Any]:
    if rounds:
        return Again(order(rounds - 1))
    yield from free_call(reserve)
    if not (yield from free_wait_for_signal("go")):
        yield from fail("refused")
    return (yield from free_run_child(ship()))


@on_real_engines
async def test_a_run_counts_once_across_again_and_a_replay(engine: Engine) -> None:
    meters = Meters()
    async with measured(engine, meters.provider, order, ship) as durable:
        for run, rounds in {"a": 1, "b": 0, "c": 0}.items():
            await durable.start(order(rounds), id=run)
        for run in "abc":
            await waits(durable, run, "signal 'go'")
    async with measured(engine, meters.provider, order, ship) as durable:
        await durable.start(order(1), id="a")
        await durable.signal("a", "go", True)
        await durable.signal("b", "go", False)
        await durable.cancel("c")
        for run in "abc":
            with suppress(Failed, RunCancelled):
                await durable.result(run)
    assert counted(meters, "runs.started") == {"s order": 3, "s ship": 1}
    assert counted(meters, "runs.ended") == {
        "s order succeeded": 1,
        "s order failed": 1,
        "s order cancelled": 1,
        "s ship succeeded": 1,
    }
    assert steps(meters) == {"s reserve succeeded": 4}


@on_engines("sqlite", "postgres")
async def test_each_round_counts_once_as_started_and_as_ended(engine: Engine) -> None:
    meters = Meters()
    async with measured(engine, meters.provider, sync, order) as durable:
        await run_rounds(durable, "r", "ok", "offline")
        for value in "wait", "offline", "ok":
            await durable.signal("r", "wanted", value, start=sync())
        await waits(durable, "r", "signal 'go'")
    async with measured(engine, meters.provider, sync, order) as durable:
        await durable.signal("r", "go")
        await durable.result("r")
        await durable.signal("r", "go", False, start=order(1))  # which returns `Again`
        with pytest.raises(Failed):
            await durable.result("r")
    assert counted(meters, "runs.started") == {"s sync": 5, "s order": 1}
    assert counted(meters, "runs.ended") == {
        "s sync succeeded": 3,
        "s sync failed": 2,
        "s order failed": 1,
    }


@on_engines("sqlite", "postgres")
async def test_a_gauge_counts_the_signals_that_wait_without_a_round(engine: Engine) -> None:
    meters = Meters()
    async with measured(engine, meters.provider, sync) as durable:
        for run in "ab":
            for _ in range(2):
                await durable.signal(run, "other", start=sync())
            await durable.terminate(run)
        await meters.until("signals.without_round", {"s sync": 4})
        await durable.signal("a", "other", start=sync())
        await meters.until("signals.without_round", {"s sync": 2})


@on_engines("postgres")
async def test_a_worker_reports_the_workflows_that_have_no_worker(engine: Engine) -> None:
    meters = Meters()
    specialized = Engine(engine.where, {**engine.options, "only": [ship]})
    async with measured(specialized, meters.provider, ship, sync) as durable:
        for run in "ab":
            await durable.start(sync(), id=run)
        await meters.until("runs.without_worker", {"s ship": 0, "s sync": 2})
        await until(lambda: list(counted(meters, "runs.due.age")) == ["s sync"])
        async with measured(engine, Meters().provider, ship, sync):
            await meters.until("runs.without_worker", {"s ship": 0, "s sync": 0})
            await meters.until("runs.due.age", {"s ship": 0, "s sync": 0})


@on_engines("postgres")
async def test_an_again_that_moves_to_another_worker_is_no_start(engine: Engine) -> None:
    @program
    def pack() -> Do[Again]:
        yield from free_call(reserve)
        return Again(ship())

    meters = Meters()
    packing = Engine(engine.where, {**engine.options, "only": [pack]})
    shipping = Engine(engine.where, {**engine.options, "only": [ship]})
    async with (
        measured(packing, Meters().provider, pack, ship) as durable,
        measured(shipping, meters.provider, pack, ship),
    ):
        await durable.run(pack(), id="r")
    assert counted(meters, "runs.started") == {}


@program
def unlucky() -> Do[None, Any]:
    yield from free_call(charge).refine(ConnectionError).retry(2).attempt()
    yield from free_ask(virtual(Book, "of ada"), Knock()).attempt()
    yield from free_call(hang).timeout(0.5).attempt()
    yield from race(free_call(asyncio.sleep, 1000), free_wait_for_signal("win"))
    yield from free_wait_for_signal("go")


@pytest.mark.search
@on_real_engines
async def test_errors_and_timeouts_are_failures_and_a_lost_race_is_none(engine: Engine) -> None:
    meters = Meters()
    async with measured(engine, meters.provider, unlucky) as durable:
        await durable.start(unlucky(), id="r")
        # Only a step that has begun is counted, and a busy engine may take long to begin it.
        await until(lambda: "s sleep" in meters.values("step.age"))
        await durable.signal("r", "win")
        await waits(durable, "r", "signal 'go'")
        failures = {
            "s charge ConnectionError": 3,
            "s ask Knock lives.BusyError": 1,
            "s hang effactor.errors.Timeout": 1,
        }
        await meters.until("step.failures", failures)
        await until(lambda: not meters.values("step.age"))
    async with measured(engine, meters.provider, unlucky) as durable:
        await durable.signal("r", "go")
        await durable.result("r")
        assert meters.values("step.failures") == {}
    assert steps(meters) == {
        "s charge failed": 3,
        "s ask Knock failed": 1,
        "s hang interrupted": 1,
        "s sleep interrupted": 1,
    }


_IS_CANCELLED = threading.Event()
_MAY_RETURN = threading.Event()


def block() -> None:
    while not _MAY_RETURN.wait(0.01):
        if step_cancelled():
            _IS_CANCELLED.set()
            _MAY_RETURN.wait(TIMEOUT)
            return


@program
def blocking() -> Do[None]:
    yield from free_thread(reserve)
    yield from free_thread(charge).retry(1, on=ConnectionError).exit()
    yield from race(free_thread(block), free_wait_for_signal("win"))


@on_real_engines
async def test_a_step_in_a_thread_is_measured_by_its_function_until_that_ends(
    engine: Engine,
) -> None:
    _IS_CANCELLED.clear()
    _MAY_RETURN.clear()
    meters = Meters()
    async with measured(engine, meters.provider, blocking) as durable:
        await durable.start(blocking(), id="r")
        await until(lambda: "s block" in meters.values("step.age"))
        await durable.signal("r", "win")
        await until(_IS_CANCELLED.is_set)
        assert "s block" in meters.values("step.age")
        _MAY_RETURN.set()
        await durable.result("r")
        await meters.until("step.failures", {"s charge ConnectionError": 2})
        await until(lambda: not meters.values("step.age"))
    assert steps(meters) == {
        "s reserve succeeded": 1,
        "s charge failed": 2,
        "s block interrupted": 1,
    }


@simulated
async def test_the_first_value_of_each_counter_is_zero() -> None:
    meters = Meters()
    main = as_main(free_call(charge))
    async with ActorSystem("s") as system, Durable(system, "shop.db", [main]) as durable:
        trace_messages(system, meter_provider=meters.provider)  # after the Durable was entered
        assert meters.values("runs.started") == {"s main": 0}
        assert meters.values("runs.ended")["s main failed"] == 0
        with pytest.raises(ConnectionError):
            await let_fail(durable, main())
        assert meters.values("step.failures") == {"s charge ConnectionError": 0}
        assert meters.values("step.failures") == {"s charge ConnectionError": 1}


@dataclass(frozen=True)
class Greeter:
    customer: str

    def __call__(self) -> None:
        pass


@simulated
async def test_no_label_has_an_argument_or_a_field() -> None:
    meters = Meters()
    main = as_main(gather([free_call(Greeter("ada")), free_call(partial(str.upper, "ada"))]))
    async with measured(Engine("shop.db", {}), meters.provider, main) as durable:
        await durable.run(main(), id="r")
    assert steps(meters) == {"s Greeter succeeded": 1, "s str.upper succeeded": 1}


@program
def limited() -> Do[None]:
    yield from Limit("user/7", 1).with_permit(free_call(hang))


@program
def rated() -> Do[None]:
    yield from Limit("email", 1, per=1000).with_permit(free_call(reserve))


@pytest.mark.search
@on_real_engines
async def test_a_hanging_step_and_waits_for_limits_have_gauges(engine: Engine) -> None:
    meters = Meters()
    async with measured(engine, meters.provider, limited, rated) as durable:
        await meters.until("limit.wait.age", {"s": 0})
        for run in "abc":
            await durable.start(limited(), id=run)
        await durable.run(rated(), id="first")
        await durable.start(rated(), id="second")
        await meters.until("limit.waiting", {"s": 3})
        await until(lambda: 0.2 < age(meters, "limit.wait.age") < 100)
        await until(lambda: 0.2 < age(meters, "step.age") < 100)
        assert list(meters.values("step.age")) == ["s hang"]


@pytest.mark.search
@simulated
async def test_a_new_step_does_not_hide_the_age_of_an_old_one() -> None:
    meters = Meters()
    main = as_main(free_call(hang))
    async with measured(Engine("shop.db", {}), meters.provider, main) as durable:
        await durable.start(main(), id="old")
        await asyncio.sleep(1000)
        await durable.start(main(), id="new")
        await asyncio.sleep(100)
        assert age(meters, "step.age") > 600


@on_engines("simulated", "postgres")
async def test_the_waits_of_another_engine_in_the_same_store_do_not_count(engine: Engine) -> None:
    scope = "temporal://shop\t"
    async with engine.process(ship) as durable:
        database = engine_of(durable).database
        for ticket, time in {"a": 9.0, "b": 10.0, "c": 11.0}.items():
            request = permits.PermitRequest(Limit("api", 1), "r", ticket, time, scope)
            await database.write(partial(permits.take, request))
        assert await database.read(partial(permits.waits, 15.0, scope)) == (2, 5.0)
        assert await database.read(partial(permits.waits, 15.0)) == (0, 0.0)


def raises() -> None:
    raise KeyError


@on_real_engines
async def test_an_exception_is_counted_once_and_so_is_the_permit_that_it_holds(
    engine: Engine,
) -> None:
    meters = Meters()
    main = as_main(Limit("mail", 4).with_permit(free_call(raises)))
    async with measured(engine, meters.provider, main) as durable:
        await durable.start(main(), id=engine.id)
        await meters.until("limit.stuck", {"s": 1})
        await durable.signal(engine.id, "go")
        await durable.cancel(engine.id)
        await meters.until("limit.stuck", {"s": 0})
        assert sum(meters.values("runs.stuck").values()) == 1


@on_engines("temporal")
async def test_a_collection_before_temporal_has_stored_the_decision_loses_no_stuck_run(
    engine: Engine,
) -> None:
    meters = Meters()
    main = as_main(Limit("mail", 4).with_permit(free_call(raises)))
    decide = Decider.decide
    collected = asyncio.Event()

    async def decide_and_collect(self: Decider, *arguments: Any, **options: Any) -> Any:
        decision = await decide(self, *arguments, **options)
        if decision.held is not None:
            await asyncio.to_thread(meters.values, "limit.stuck")
            collected.set()
        return decision

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Decider, "decide", decide_and_collect)
        async with measured(engine, meters.provider, main) as durable:
            await durable.start(main(), id=engine.id)
            await collected.wait()
            await meters.until("limit.stuck", {"s": 1})


@on_real_engines
async def test_a_stuck_run_is_counted_until_it_has_ended(engine: Engine) -> None:
    meters = Meters()
    await engine.suspend(as_main(free_call(reserve).then(free_wait_for_signal("go"))))
    changed = as_main(free_call(charge))
    nothing = {"s running": 0, "s stuck": 0}
    async with measured(engine, meters.provider, changed) as durable:
        await durable.signal(engine.id, "go")
        await meters.until("durable.runs", nothing | {"s stuck": 1})
        await durable.terminate(engine.id)
        await meters.until("durable.runs", nothing)


@pytest.mark.search
@on_engines("sqlite", "postgres")
async def test_a_due_run_ages_while_no_replica_has_room(engine: Engine) -> None:
    meters = Meters()
    main = as_main(free_call(hang))
    async with engine.process(main) as durable:
        await durable.start(main(), id="handed over")
    for run in "handed over", "new":
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(replica, "MAX_RUNS", 0)
            async with measured(engine, meters.provider, main) as durable:
                await durable.start(main(), id=run)
                await until(lambda: age(meters, "runs.due.age") > 0.2)
                assert age(meters, "runs.due.age") < 100
                patch.undo()
                await durable.cancel(run)
                await meters.until("runs.due.age", {"s main": 0})


@on_engines("temporal")
async def test_a_due_run_ages_while_no_worker_polls(engine: Engine) -> None:
    meters = Meters()
    async with measured(engine, meters.provider, ship) as durable:
        await meters.until("runs.due.age", {"s": 0})
        worker = durable._engine._worker  # type: ignore[attr-defined]  # pyright: ignore[reportAttributeAccessIssue, reportUnknownMemberType, reportUnknownVariableType]
        worker.leave()  # pyright: ignore[reportUnknownMemberType]
        await worker.ended  # pyright: ignore[reportUnknownMemberType]
        await durable.start(ship(), id="r")
        await until(lambda: 0.2 < age(meters, "runs.due.age") < 100)


@on_engines("sqlite", "postgres")
async def test_a_run_after_a_lost_lease_is_a_takeover_and_one_handed_over_is_none(
    engine: Engine,
) -> None:
    meters = Meters()
    main = as_main(free_call(hang))
    async with engine.process(main) as durable:
        await durable.start(main(), id="r")
    async with measured(engine, meters.provider, main) as durable:
        await until(lambda: meters.values("step.age"))
        assert meters.values("runs.takeovers") == {"s": 0}
        present = engine_of(durable).replica
        assert present is not None
        present.lease.end()
        await meters.until("runs.takeovers", {"s": 1})


@on_engines("sqlite")
async def test_a_new_attempt_at_a_run_that_kills_its_process_is_no_takeover(engine: Engine) -> None:
    meters = Meters()
    main = as_main(free_call(hang))
    async with engine.process(main) as durable:
        await durable.start(main(), id="r")
        sql = "UPDATE effactor_runs SET state = 'stuck', crashes = 1"
        await engine_of(durable).database.write(lambda: execute(sql))
    async with measured(engine, meters.provider, main):
        await until(lambda: meters.values("step.age"))
        assert meters.values("runs.takeovers") == {"s": 0}


@on_engines("temporal")
async def test_a_step_whose_worker_is_silent_is_a_takeover(engine: Engine) -> None:
    meters = Meters()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(workflow, "HEARTBEAT_TIMEOUT", timedelta(seconds=1))
        patch.setattr(heartbeats, "HEARTBEAT_INTERVAL", 1000)
        async with measured(engine, meters.provider, limited) as durable:
            await durable.start(limited(), id="r")
            await until(lambda: counted(meters, "runs.takeovers"))


# ------------------------------------------------------------ the alerts of the page

SELECTOR = re.compile(r"(?<![\w\"])(effactor_\w+)(?:\{(.*?)\})?")
AGGREGATION = re.compile(r"(\w+) by \(job,? ?(.*?)\)")
SHARED_GAUGES = (
    "effactor_durable_runs",
    "effactor_runs_due_age",
    "effactor_runs_without_worker",
    "effactor_signals_without_round",
    "effactor_limit_",
    "effactor_outbox_",
)


def alerts(group: str) -> list[str]:
    blocks = re.findall(r"```yaml\n(.*?)```", GUIDE.read_text(encoding="utf-8"), re.DOTALL)
    groups = {
        each["name"]: each for block in blocks for each in YAML(typ="safe").load(block)["groups"]
    }
    assert groups.keys() == {"effactor", "effactor-actors"}
    return [rule["expr"] for rule in groups[group]["rules"]]


def scraped() -> dict[str, list[dict[str, str]]]:
    """Return the labels of each series by its name, as Prometheus reads them."""
    series: dict[str, list[dict[str, str]]] = {}
    for family in text_string_to_metric_families(generate_latest(REGISTRY).decode()):
        for sample in family.samples:
            series.setdefault(sample.name, []).append(sample.labels)
    return series


@on_engines("sqlite")
async def test_the_metrics_and_labels_of_the_alerts_exist(engine: Engine) -> None:
    provider = MeterProvider([PrometheusMetricReader()], shutdown_on_exit=False)
    main = as_main(free_call(charge).exit().then(free_call(hang)))
    try:
        async with measured(engine, provider, main) as durable:
            await durable.start(main(), id="r")
            last = {"effactor_step_age_seconds", "effactor_limit_wait_age_seconds"}
            await until(lambda: last <= scraped().keys())
            series = scraped()
    finally:
        provider.shutdown()
    assert len(alerts("effactor")) == 7
    assert "error_type" in series["effactor_step_failures_total"][0]
    check_metrics_and_labels(alerts("effactor"), series)


async def test_the_metrics_and_labels_of_the_alerts_for_actors_exist(tmp_path: Path) -> None:
    provider = MeterProvider([PrometheusMetricReader()], shutdown_on_exit=False)
    try:
        async with ActorSystem(store=tmp_path / "actors.db") as system:
            trace_messages(system, meter_provider=provider)
            with pytest.raises(TypeError):
                await virtual(Book, "book").ask(Note("a", "soon"))  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
            polled = {"effactor_outbox_entries", "effactor_outbox_due_age_seconds"}
            await until(lambda: polled <= scraped().keys())
            series = scraped()
    finally:
        provider.shutdown()
    assert len(alerts("effactor-actors")) == 5
    check_metrics_and_labels(alerts("effactor-actors"), series)


def check_metrics_and_labels(rules: list[str], series: dict[str, list[dict[str, str]]]) -> None:
    for alert in rules:
        # An aggregation applies to the selectors that follow it, until the next one.
        for part in re.split(r"(?=\b\w+ by \(job)", alert):
            grouped_by = {label for _, label in AGGREGATION.findall(part) if label}
            for name, matchers in SELECTOR.findall(AGGREGATION.sub("", part)):
                wanted = dict(re.findall(r'(\w+)="(\w+)"', matchers))
                matching = [labels for labels in series[name] if wanted.items() <= labels.items()]
                assert matching, alert
                assert grouped_by <= matching[0].keys(), alert


def test_no_alert_adds_up_a_gauge_that_replicas_share() -> None:
    rules = alerts("effactor") + alerts("effactor-actors")
    shared = [alert for alert in rules if any(name in alert for name in SHARED_GAUGES)]
    assert {function for alert in shared for function, _ in AGGREGATION.findall(alert)} == {"max"}
