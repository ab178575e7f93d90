"""The simulator sees the errors and the events of stream agents, and makes events come again."""

import asyncio
import re
from collections import Counter
from collections.abc import AsyncIterator
from datetime import UTC, datetime
from typing import Any, Final

import pytest
from effort import SEED, scaled
from fragments import blocks
from lives import life, simulated

from effactor import free_sleep
from effactor.brokers import MemoryBroker
from effactor.errors import AskTimeout, MessageDropped, MissingAnswer, RunStuck
from effactor.faults import Faults
from effactor.interpreters import Simulation, dry_run, explore, replay, simulate
from effactor.stream_agents import App, Record, Serde, StreamT, tumbling


class Order(Record):
    customer: str


ORDERS: Final = [Order(name) for name in ("ann", "bob", "ann")]


def scenario_of(function: Any, *allowed: type[Exception]) -> Any:
    """Return a test that sends `ORDERS` to the agent "mail", which has three attempts."""

    async def scenario(sim: Simulation) -> None:
        for cls in allowed:
            sim.allow(cls)
        app = App("shop")
        agent = app.agent(app.topic("orders", value_type=Order), name="mail", max_attempts=3)(
            function
        )
        async with app:
            for order in ORDERS:
                await agent.cast(order)
            await asyncio.sleep(100)

    return scenario


# ------------------------------------------------------------ errors


def raising(errors: list[Exception], place: str = "body") -> Any:
    def check(here: str) -> bool:
        if here == place and errors:
            raise errors.pop()
        return True

    async def mail(orders: StreamT[Order]) -> None:
        check("start")
        grouped = orders.filter(lambda _: check("before group_by")).group_by(Order.customer)
        async for _ in grouped.batch(3, within=1) if place == "list" else grouped:
            check("body")
            check("list")

    return mail


@pytest.mark.parametrize("place", ["start", "before group_by", "body", "list"])
@pytest.mark.parametrize("cls", [NameError, AttributeError, TypeError])
def test_a_typo_fails_the_test_at_its_first_attempt(cls: type[Exception], place: str) -> None:
    error = cls()
    assert simulate(scenario_of(raising([error], place))).error is error
    assert f"sim.allow({cls.__name__})" in "".join(error.__notes__)
    assert simulate(scenario_of(raising([cls()], place), cls)).ok


def test_another_error_fails_the_test_only_if_it_makes_a_dead_letter() -> None:
    assert simulate(scenario_of(raising([OSError()] * 2))).allowed == {"OSError (retried)": 2}
    assert isinstance(simulate(scenario_of(raising([OSError()] * 3))).error, OSError)
    assert simulate(scenario_of(raising([OSError()] * 3), OSError)).ok


def test_the_advice_names_a_class_that_a_test_can_import() -> None:
    async def mail(orders: StreamT[Order]) -> None:
        async for _ in orders:
            break

    error = simulate(scenario_of(mail)).error
    assert error is not None
    assert "sim.allow(RuntimeError)" in "".join(error.__notes__)


def test_the_typo_is_reported_and_not_the_assertion_that_it_breaks() -> None:
    async def scenario(sim: Simulation) -> None:
        await scenario_of(raising([NameError()]))(sim)
        raise AssertionError("no receipt")

    assert isinstance(simulate(scenario).error, NameError)


@pytest.mark.thorough
def test_a_failure_names_the_error_that_an_agent_has_retried() -> None:
    async def scenario(sim: Simulation) -> None:
        await scenario_of(raising([OSError("no paper")]))(sim)
        raise AssertionError("no receipt")

    assert "earlier, the agent mail raised OSError: no paper" in str(explore(scenario, schedules=1))


def test_no_failures_forbids_even_an_error_that_a_retry_overcomes() -> None:
    async def scenario(sim: Simulation) -> None:
        sim.no_failures()
        await scenario_of(raising([OSError()]))(sim)

    assert "the agent mail raised OSError" in str(simulate(scenario).error)


def test_an_error_that_an_ask_receives_does_not_fail_the_test() -> None:
    async def scenario() -> None:
        app = App("shop")
        agent = app.agent(name="mail")(raising([TypeError()]))
        async with app:
            with pytest.raises(TypeError):
                await agent.ask(Order("ann"))

    assert simulate(scenario).ok


def test_a_typo_in_a_task_group_fails_the_test_at_its_first_attempt() -> None:
    group = ExceptionGroup("tasks", [NameError()])
    assert isinstance(simulate(scenario_of(raising([group]))).error, ExceptionGroup)


def test_an_event_that_fails_after_its_reply_is_undone_and_retried() -> None:
    async def scenario() -> None:
        app = App("shop")
        counts = app.Table("counts", default=int)
        errors = [ConnectionError()]

        @app.agent(app.topic("orders", value_type=Order), name="count")
        async def count(orders: StreamT[Order]) -> AsyncIterator[int]:
            async for order in orders:
                counts[order.customer] += 1
                yield counts[order.customer]
                if errors:
                    raise errors.pop()

        async with app:
            assert await count.ask(Order("ann"), key="ann") == 1
            assert await count.ask(Order("ann"), key="ann") == 2

    assert simulate(scenario).ok


@pytest.mark.parametrize("place", ["agent", "deserializer"])
@pytest.mark.parametrize("sender", ["worker", "client"])
@pytest.mark.parametrize("reply_to", [None, "results"])
@pytest.mark.parametrize("call", ["send", "ask", "timed-out ask", "cancelled ask"])
def test_an_error_fails_the_test_unless_an_ask_waits_for_it(
    place: str, sender: str, reply_to: str | None, call: str
) -> None:
    def check(here: str, name: str) -> str:
        if here == place and name == "bad":
            raise KeyError(name)
        return name

    async def mail(names: StreamT[str]) -> None:
        async for name in names:
            await asyncio.sleep(5)
            check("agent", name)

    def agent_of(app: App) -> Any:
        serde = Serde(
            lambda name, _: name.encode(), lambda data, _: check("deserializer", data.decode())
        )
        topic = app.topic("names", value_serializer=serde, partitions=1)
        return app.agent(topic, name="mail", max_attempts=1)(mail)

    async def scenario() -> None:
        broker = MemoryBroker()
        worker = App("shop", broker=broker, reply_topics=["results"])
        client = App("shop", broker=broker, reply_topics=["results"])
        agent = {"worker": agent_of(worker), "client": agent_of(client)}[sender]
        async with worker:
            await agent.cast("good")  # The bad event waits behind this one for five seconds.
            if call == "send":
                await agent.send(value="bad", reply_to=reply_to)
            elif call == "ask":
                with pytest.raises(KeyError if place == "agent" else MessageDropped, match="bad"):
                    await agent.ask("bad", reply_to=reply_to)
            elif call == "timed-out ask":
                with pytest.raises(AskTimeout):
                    await agent.ask("bad", reply_to=reply_to, timeout=1)
            else:
                with pytest.raises(TimeoutError):
                    await asyncio.wait_for(agent.ask("bad", reply_to=reply_to), 1)
            await asyncio.sleep(20)
            await client.stop()

    assert repr(simulate(scenario).error) == ("None" if call == "ask" else "KeyError('bad')")


@pytest.mark.parametrize("asks", [0, 1, 2])
def test_a_typo_in_a_list_fails_the_test_unless_asks_wait_for_all_its_events(asks: int) -> None:
    async def mail(orders: StreamT[Order]) -> AsyncIterator[str]:
        async for listed in orders.batch(2, within=1):
            if len(listed) == 2:
                raise NameError
            yield "sent"

    async def scenario() -> None:
        app = App("shop", reply_topics=["results"])
        agent = app.agent(app.topic("orders", value_type=Order, partitions=1))(mail)
        async with app:
            for _ in range(2 - asks):
                await agent.send(value=Order("ann"), reply_to="results")
            await asyncio.gather(*(agent.ask(Order("bob")) for _ in range(asks)))
            await asyncio.sleep(10)

    assert repr(simulate(scenario).error) == ("None" if asks == 2 else "NameError()")


async def close_a_window(on_window_close: Any) -> None:
    app = App("shop")
    sales = app.Table("sales", default=int, on_window_close=on_window_close, windows=tumbling(1))

    @app.agent(app.topic("orders", partitions=1), name="count")
    async def count(orders: StreamT[Any]) -> None:
        async for _ in orders:
            sales["all"] += 1

    async with app:
        for minute in (0, 10):
            await count.cast(1, timestamp=datetime(2000, 1, 1, 0, minute, tzinfo=UTC))
        await asyncio.sleep(5)


@pytest.mark.thorough
def test_a_typo_in_on_window_close_fails_the_test() -> None:
    async def scenario() -> None:
        await close_a_window(lambda *window: window.total)

    assert isinstance(simulate(scenario).error, AttributeError)


# ------------------------------------------------------------ faults


def receipts_by(name: str) -> Any:
    """Return a test of the agent "right", from the page on Kafka, or "wrong", without a key."""
    [code] = [each for each in blocks("messaging/kafka.md", "python") if "def mail(" in each]
    if name == "wrong":
        code = code.replace("customer, key)", "customer)")

    async def scenario(sim: Simulation) -> None:
        receipts: set[object] = set()

        async def send_receipt(_customer: str, key: str | None = None) -> None:
            receipts.add(key or len(receipts))

        guide: dict[str, Any] = {"StreamT": StreamT, "Order": Order}
        exec(code, guide)  # noqa: S102
        guide["send_receipt"] = send_receipt
        await scenario_of(guide["mail"])(sim)
        assert len(receipts) == len(ORDERS), "a second receipt"

    return scenario


@pytest.mark.thorough
@pytest.mark.parametrize("kind", ["crash", "restart", "duplicate"])
def test_the_second_receipt_of_the_guide_is_found_and_its_fix_passes(kind: str) -> None:
    permission: dict[str, Any] = {kind: ["mail"]}
    wrong = receipts_by("wrong")
    failure = explore(wrong, faults=Faults(**permission), schedules=100).failure
    assert failure is not None
    assert "mail crashed before the commit" in failure.explain()
    assert "a second receipt" in str(replay(wrong, failure.token).error)
    assert explore(receipts_by("right"), faults=Faults(**permission), schedules=30).ok


@pytest.mark.thorough
@pytest.mark.parametrize("faults", [Faults(crash=["other"]), Faults(drop=True)], ids=str)
def test_other_faults_repeat_no_event(faults: Faults) -> None:
    assert "none of the faults" in str(explore(receipts_by("wrong"), faults=faults, schedules=30))


@pytest.mark.thorough
@pytest.mark.parametrize("name", ["mail", "agents.mail"])
def test_a_fault_takes_either_name_and_passes_except_and_spares_a_stopping_app(name: str) -> None:
    most_calls: list[int] = []

    async def scenario() -> None:
        app = App("shop", broker=MemoryBroker())
        totals = app.Table("totals", default=int)
        calls: list[int] = []
        alerts: list[Exception] = []
        is_at_last = asyncio.Event()

        @app.agent(name="agents.mail")
        async def mail(orders: StreamT[int]) -> None:
            try:
                async for order in orders:
                    calls.append(order)
                    totals["ann"] += order
                    if order == 2:
                        is_at_last.set()
                        await asyncio.sleep(5)
            except Exception as error:
                alerts.append(error)

        async with app:
            await mail.cast(1, key="ann")
            await mail.cast(2, key="ann")
            await is_at_last.wait()
        assert not alerts
        assert await totals.snapshot() == {"ann": 3}
        most_calls.append(len(calls))
        await app.stop()

    verdict = explore(scenario, faults=Faults(crash=[name]), schedules=60)
    assert verdict.ok, str(verdict)
    assert max(most_calls) == 3


@pytest.mark.thorough
def test_a_fault_can_repeat_on_window_close() -> None:
    async def scenario() -> None:
        closed: list[object] = []
        await close_a_window(lambda *window: closed.append(window))
        assert len(set(closed)) == len(closed), "closed twice"

    assert "closed twice" in str(explore(scenario, faults=Faults(crash=True), schedules=200))


@pytest.mark.search
@pytest.mark.parametrize("size", [0, 2])
def test_tables_and_sends_stay_exact_however_often_events_come_again(size: int) -> None:
    orders = ORDERS * 5
    calls: list[int] = []

    async def scenario() -> None:
        app = App("shop")
        baskets = app.Table("baskets", default=list, type=list[int])
        sent = app.Table("sent", default=int)
        calls.append(0)

        @app.agent(app.topic("orders", value_type=Order, partitions=3), name="add", max_attempts=1)
        async def add(stream: StreamT[Order]) -> None:
            grouped: Any = stream.group_by(Order.customer)
            async for unit in grouped.batch(size, within=1) if size else grouped:
                for order in unit if size else [unit]:
                    calls[-1] += 1
                    baskets[order.customer].append(1)
                    await receipts.send(value=order.customer, key=order.customer)

        receipts = app.topic("receipts", value_type=str, partitions=2)

        @app.agent(receipts, name="count")
        async def count(stream: StreamT[str]) -> None:
            async for customer in stream:
                sent[customer] += 1

        async with app:
            for order in orders:
                await add.cast(order)
            await asyncio.sleep(50)
            expected = Counter(order.customer for order in orders)
            assert await sent.snapshot() == expected
            assert await baskets.snapshot() == {name: [1] * n for name, n in expected.items()}

    verdict = explore(scenario, faults=Faults(10, crash=True), schedules=scaled(60), seed=SEED)
    assert verdict.ok, str(verdict)
    assert max(calls) > len(orders) + 1


# ------------------------------------------------------------ traces and dry runs


def test_a_trace_names_the_agent_its_topic_and_each_event() -> None:
    trace = simulate(scenario_of(raising([]))).trace
    received = [each.subject for each in trace if each.target == "/mail#1" and each.kind == "tell"]
    assert received == ORDERS
    assert [each.subject for each in trace if each.target == "orders"] == ORDERS
    for diagram in (trace.to_mermaid(), trace.to_html()):
        assert {"mail", "orders", "ann", "bob"} <= set(re.findall(r"\w+", diagram))


def test_a_trace_shows_each_event_as_it_was_then() -> None:
    async def mail(orders: StreamT[Order]) -> None:
        async for order in orders:
            for name in "xy":
                order.customer = name
                await orders.topic.app.topic("receipts").send(value=order)

    trace = simulate(scenario_of(mail)).trace
    assert [each.subject for each in trace if each.source == "orders"] == ORDERS
    assert "".join(each.subject.customer for each in trace if each.target == "receipts") == "xy" * 3


def test_only_the_agent_has_its_name_in_reports() -> None:
    async def scenario() -> None:
        app = App("shop")
        app.agent(name="agents.mail")(raising([]))
        async with app:
            await asyncio.sleep(1)

    names = simulate(scenario)._clients.values()
    assert [name for name in names if name.startswith("/mail")] == ["/mail#1"]


def test_a_trace_shows_only_the_sends_that_have_committed() -> None:
    errors = [OSError()]

    async def mail(orders: StreamT[Order]) -> None:
        async for order in orders:
            await orders.topic.app.topic("receipts").send(value=order.customer)
            if errors:
                raise errors.pop()

    trace = simulate(scenario_of(mail)).trace
    assert [each.subject for each in trace if each.target == "receipts"] == ["ann", "bob", "ann"]


def test_a_dry_run_names_free_ask_by_its_agent_and_takes_an_answer_for_ask() -> None:
    app = App("shop")

    @app.agent(name="price")
    async def price(orders: StreamT[Order]) -> AsyncIterator[int]:
        async for _ in orders:
            yield 1

    mail = app.agent(name="mail")(raising([]))
    asking = price.free_ask(Order("ann"))
    assert "call price.ask(Order(customer='ann'))" in str(dry_run(asking))
    assert "key=0" in str(dry_run(price.free_ask(Order("ann"), key=0)))
    assert "returns 7" in str(dry_run(asking, answers={price.ask: 7}))
    with pytest.raises(MissingAnswer, match=r"answers=\{mail.ask: "):
        dry_run(asking.then(mail.free_ask(Order("ann"))), answers={price.ask: 7})


@simulated
async def test_a_replay_notices_that_free_ask_goes_to_another_agent() -> None:
    app = App("shop")
    mail, bill = (app.agent(name=name)(raising([])) for name in ("mail", "bill"))
    async with app:
        await life(mail.free_ask(Order("ann")).exit().then(free_sleep(100)), seconds=10)
        with pytest.raises(RunStuck, match=r"bill\.ask"):
            await life(bill.free_ask(Order("ann")).exit().then(free_sleep(100)))
