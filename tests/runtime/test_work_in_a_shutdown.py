"""A graceful shutdown finishes what the system has accepted: programs, groups and stream agents."""

import asyncio
import logging
from collections.abc import Callable
from typing import Any

import pytest
from common import now
from worlds import FakeClockLoop, World

from effactor import (
    Actor,
    ActorSystem,
    Do,
    Program,
    free_ask,
    free_call,
    free_join,
    free_sleep,
    free_wait_for_signal,
    program,
    pure,
    race,
)
from effactor.actors import ShutdownMode
from effactor.brokers import MemoryBroker
from effactor.coordination import Semaphore
from effactor.errors import ActorStopped
from effactor.programs import Again
from effactor.schedules import spaced
from effactor.stream_agents import App, StreamT
from effactor.topics import Subscription, free_publish, free_subscribe, free_unsubscribe, topic

log: list[Any] = []


@pytest.fixture(autouse=True)
def _fresh() -> None:
    log.clear()


def work(seconds: float) -> Program[None, Any]:
    return free_call(asyncio.sleep, seconds)


async def begin(system: ActorSystem, *programs: Program[Any, Any]) -> asyncio.Future[list[Any]]:
    ends = asyncio.gather(*map(system.run_free, programs), return_exceptions=True)
    await asyncio.sleep(0.001)
    return ends


async def seconds_of_shutdown(system: ActorSystem, *mode: ShutdownMode, **options: Any) -> float:
    began = now()
    await system.shutdown(*mode, **options)
    return now() - began


class Echo(Actor[float]):
    async def on_receive(self, message: float) -> str:
        await asyncio.sleep(message)
        return "done"


@program
def loop(step: Program[Any, Any]) -> Do[None, Any]:
    while True:
        yield from step


@program
def beside(background: Program[Any, Any], main: Program[Any, Any]) -> Do[Any, Any]:
    yield from background.fork()
    return (yield from main)


# ------------------------------------------------------------ programs


async def test_programs_that_work_finish_and_use_the_actors(system: ActorSystem) -> None:
    echo = await system.spawn(Echo)
    job = free_sleep(0.5).then(work(2)).then(free_ask(echo, 0.1))
    ends = await begin(system, job, job, beside(free_sleep(3600), job))
    assert await seconds_of_shutdown(system) < 3
    assert await ends == ["done"] * 3


_SIGNAL = free_wait_for_signal("never")
_POLLING = loop(work(0.04).then(free_sleep(0.001)))


@pytest.mark.parametrize(
    ("make", "seconds"),
    [
        pytest.param(lambda _: free_sleep(3600), 0, id="a long sleep"),
        pytest.param(lambda _: _POLLING, 1, id="a loop with short sleeps"),
        pytest.param(lambda _: loop(work(0.1)), 5, id="a loop of calls"),
        pytest.param(lambda _: work(3600), 5, id="a call that hangs"),
        pytest.param(lambda _: _SIGNAL.timeout(60), 0, id="a signal"),
        pytest.param(free_join, 0, id="an actor's end"),
        pytest.param(lambda _: beside(_POLLING, _SIGNAL), 1, id="a loop beside a wait"),
        pytest.param(lambda _: beside(work(3600), _SIGNAL), 5, id="a fork that works"),
    ],
)
async def test_the_wait_for_a_program_is_bounded_and_its_cleanup_has_time(
    system: ActorSystem, make: Callable[[Any], Program[Any, Any]], seconds: float
) -> None:
    echo = await system.spawn(Echo)
    cleanup = free_ask(echo, 4).bind(lambda reply: free_call(log.append, reply))
    ends = await begin(system, make(echo).ensure(cleanup))
    assert await seconds_of_shutdown(system) == pytest.approx(seconds + 4, abs=0.15)
    await ends
    assert log == ["done"]


async def test_without_a_timeout_programs_get_five_seconds(system: ActorSystem) -> None:
    ends = await begin(system, work(3600))
    assert await seconds_of_shutdown(system, timeout=None) == pytest.approx(5, abs=0.1)
    await ends


async def test_the_line_for_a_permit_is_served(system: ActorSystem) -> None:
    job = Semaphore(1).with_permit(work(1).then(pure("done")))
    ends = await begin(system, job, job, race(job, free_sleep(3600)))
    await system.shutdown()
    assert await ends == ["done"] * 3


async def test_a_busy_actor_may_still_wake_a_waiting_program(system: ActorSystem) -> None:
    class Approver(Actor[str]):
        async def on_receive(self, message: str) -> None:
            await asyncio.sleep(0.5)
            await system.signal("approval", message)

    ends = await begin(system, free_wait_for_signal("approval"))
    await (await system.spawn(Approver)).tell("yes")
    await system.shutdown()
    assert await ends == ["yes"]


async def test_a_busy_actor_keeps_a_waiting_program_only_for_a_second(system: ActorSystem) -> None:
    ends = await begin(system, _SIGNAL.ensure(free_call(lambda: log.append(now()))))
    await (await system.spawn(Echo)).tell(8)
    began = now()
    await system.shutdown()
    await ends
    assert log == [pytest.approx(began + 1, abs=0.15)]


async def test_meanwhile_only_new_programs_from_outside_are_refused(system: ActorSystem) -> None:
    echo = await system.spawn(Echo)
    nested = work(1).then(free_call(system.run_free, pure("nested")))
    again = work(1).then(pure(Again(work(1).then(pure("again")))))
    ends = await begin(system, nested, again, free_wait_for_signal("go"))
    ending = asyncio.create_task(system.shutdown())
    await asyncio.sleep(0.1)
    with pytest.raises(ActorStopped, match="cannot run programs any more"):
        await system.run_free(pure(1))
    assert await echo.ask(0) == "done"
    await system.signal("go", "signalled")
    await ending
    assert await ends == ["nested", "again", "signalled"]


@pytest.mark.parametrize("mode", ["after_current", "now"])
@pytest.mark.parametrize("is_second", [False, True])
async def test_other_modes_do_not_wait(
    system: ActorSystem, mode: ShutdownMode, is_second: bool
) -> None:
    ends = await begin(system, work(3))
    first = asyncio.create_task(system.shutdown() if is_second else asyncio.sleep(0))
    await asyncio.sleep(0.1)
    assert await seconds_of_shutdown(system, mode) < 0.1
    await asyncio.gather(first, ends)


async def test_a_program_that_awaits_the_shutdown_is_not_waited_for(system: ActorSystem) -> None:
    began = now()
    await (await begin(system, free_call(system.shutdown)))
    assert now() - began < 0.1


def test_cleanups_keep_half_of_the_timeout_if_the_loop_was_blocked() -> None:
    async def main() -> None:
        clock: Any = asyncio.get_running_loop()
        async with ActorSystem() as system:
            job = work(3600).ensure(work(4).then(free_call(log.append, "cleaned")))
            ends = await begin(system, job)
            clock.call_later(1, setattr, clock, "_now", now() + 9)
            await system.shutdown()
            await ends

    with asyncio.Runner(loop_factory=FakeClockLoop) as runner:
        runner.run(main())
    assert log == ["cleaned"]


async def test_interrupted_programs_are_named_in_the_log(
    system: ActorSystem, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO)
    hangs = work(3600).named("upload")
    ends = await begin(system, hangs, hangs, _SIGNAL.named("approval"), work(1).named("quick"))
    await system.shutdown()
    await ends
    lines = [(each.levelname, each.message.partition("programs: ")[2]) for each in caplog.records]
    assert lines == [("WARNING", "upload (2)"), ("INFO", "approval")]


async def test_so_is_a_told_message_whose_handler_the_deadline_cancels(
    system: ActorSystem, caplog: pytest.LogCaptureFixture
) -> None:
    await (await system.spawn(Echo, "slow")).tell(3600)
    await system.shutdown()
    assert "/slow: the shutdown has cancelled the handler" in caplog.text


# ------------------------------------------------------------ consumer groups

orders = topic("orders", int)
invoices = topic("invoices", int)


class Clerk(Actor[int]):
    def __init__(self, seconds: float = 0.1, failures: int = 0, **rules: Any) -> None:
        self.seconds = seconds
        self.failures = failures
        self.rules = rules

    def subscriptions(self) -> Any:
        return [Subscription(orders, group="billing", **self.rules)]

    async def on_receive(self, message: int) -> None:
        await asyncio.sleep(self.seconds)
        log.append(message)
        if len(log) <= self.failures:
            raise ConnectionError


async def publish(system: ActorSystem, number: int) -> None:
    for order in range(number):
        await system.publish(orders, order, key="ann")


@pytest.mark.parametrize("make_broker", [lambda: None, MemoryBroker], ids=["default", "given"])
async def test_a_group_handles_what_its_broker_has_accepted(
    world: World, make_broker: Callable[[], Any]
) -> None:
    async with ActorSystem(broker=make_broker()) as system:
        await system.spawn(Clerk)
        await publish(system, 90)
    assert log == list(range(90))
    assert not system.dead_letters


async def test_so_does_the_group_that_its_handler_publishes_to(system: ActorSystem) -> None:
    class Forwarder(Clerk):
        def on_receive(self, message: int) -> Any:
            return free_sleep(0.1).then(free_publish(invoices, message))

    class Printer(Clerk):
        def subscriptions(self) -> Any:
            return [Subscription(invoices, group="printing")]

    await system.spawn(Forwarder)
    await system.spawn(Printer, concurrency=3)
    await publish(system, 10)
    await system.shutdown()
    assert sorted(log) == list(range(10))


async def test_a_group_leaves_its_messages_to_a_member_in_another_system(world: World) -> None:
    broker = MemoryBroker()
    async with ActorSystem(broker=broker) as second:
        async with ActorSystem(broker=broker) as first:
            await first.spawn(Clerk)
            await publish(first, 10)
            await second.spawn(Clerk)
        assert len(log) <= 2
    assert log == list(range(10))


async def bill_in_a_loop(messages: Any) -> None:
    async for order in messages:
        await asyncio.sleep(0.1)
        log.append(order)


@pytest.mark.parametrize("consumer_ends_first", [False, True])
@pytest.mark.parametrize("member", ["actor", "loop"])
async def test_a_system_that_only_publishes_takes_over_no_group(
    world: World, member: str, *, consumer_ends_first: bool
) -> None:
    broker = MemoryBroker()
    async with (
        asyncio.TaskGroup() as tasks,
        ActorSystem(broker=broker) as outer,
        ActorSystem(broker=broker) as inner,
    ):
        consumer, publisher = (inner, outer) if consumer_ends_first else (outer, inner)
        if member == "actor":
            await consumer.spawn(Clerk)
        else:
            messages = consumer.messages(Subscription(orders, group="billing"))
            tasks.create_task(bill_in_a_loop(messages))
        await publish(publisher, 10)
    assert log == list(range(10))


@pytest.mark.parametrize("other", ["in another group", "of another topic", "that has left"])
async def test_neither_does_a_system_with_a_member(world: World, other: str) -> None:
    broker = MemoryBroker()
    async with ActorSystem(broker=broker) as outer:
        group = "audit" if other == "in another group" else "billing"
        subscription = Subscription(invoices if other == "of another topic" else orders, group)
        echo = await outer.spawn(Echo)
        await outer.run_free(free_subscribe(subscription, echo))
        if other == "that has left":
            await outer.run_free(free_unsubscribe(subscription, echo))
        async with ActorSystem(broker=broker) as inner:
            await inner.spawn(Clerk)
            await publish(inner, 3)
        assert log == [0, 1, 2]


@pytest.mark.parametrize("mode", ["after_current", "now"])
async def test_other_modes_drain_no_group(system: ActorSystem, mode: ShutdownMode) -> None:
    await system.spawn(Clerk)
    await publish(system, 10)
    await asyncio.sleep(0.05)
    await system.shutdown(mode)
    assert len(log) <= 1


async def test_a_long_backlog_leaves_time_for_on_stopped(system: ActorSystem) -> None:
    class Flushing(Clerk):
        async def on_stopped(self) -> None:
            await asyncio.sleep(4)
            log.append("flushed")

    await system.spawn(Flushing)
    await publish(system, 200)
    await system.shutdown()
    assert log.pop() == "flushed"
    assert log + [each.message for each in system.dead_letters] == list(range(200))


async def test_a_backlog_that_fits_gets_more_than_half_of_the_timeout(system: ActorSystem) -> None:
    class Flushing(Clerk):
        def on_stopped(self) -> None:
            log.append("flushed")

    await system.spawn(Flushing)
    await publish(system, 90)
    await system.shutdown()
    assert log == [*range(90), "flushed"]


async def test_systems_that_end_together_drain_their_broker(world: World) -> None:
    broker = MemoryBroker()
    async with ActorSystem(broker=broker) as first, ActorSystem(broker=broker) as second:
        await first.spawn(Clerk)
        await publish(first, 10)
        await (await second.spawn(Echo)).tell(2)  # so the second system outlasts the first
        await asyncio.gather(first.shutdown(), second.shutdown())
    assert log == list(range(10))


@pytest.mark.parametrize("timeout", [10, None])
@pytest.mark.parametrize(("pause", "handled"), [(1, [0, 0, 1]), (3600, [0])])
def test_a_retry_is_waited_for_only_if_it_fits(
    timeout: float | None, pause: float, handled: list[int]
) -> None:
    async def main() -> float:
        async with ActorSystem() as system:
            await system.spawn(lambda: Clerk(failures=1, pause=spaced(pause)))
            await publish(system, 2)
            return await seconds_of_shutdown(system, timeout=timeout)

    with asyncio.Runner(loop_factory=FakeClockLoop) as runner:
        assert runner.run(main()) < 2
    assert log == handled


async def test_a_loop_over_a_group_finishes_and_uses_the_actors(system: ActorSystem) -> None:
    echo = await system.spawn(Echo)
    messages = system.messages(Subscription(orders, group="billing"))

    async def bill() -> None:
        async for order in messages:
            await echo.ask(0.1)
            log.append(order)

    await publish(system, 10)
    billing = asyncio.create_task(bill())
    assert await seconds_of_shutdown(system) < 2
    await billing
    assert log == list(range(10))


async def test_a_loop_has_half_of_the_timeout_like_a_program(system: ActorSystem) -> None:
    messages = system.messages(Subscription(orders, group="billing"))
    await publish(system, 70)
    billing = asyncio.create_task(bill_in_a_loop(messages))
    assert await seconds_of_shutdown(system) == pytest.approx(5, abs=0.2)
    await billing
    assert sorted({*log, *(each.message for each in system.dead_letters)}) == list(range(70))


async def test_an_idle_loop_gets_what_a_busy_actor_still_publishes(system: ActorSystem) -> None:
    class Shop(Actor[int]):
        def on_receive(self, message: int) -> Any:
            return free_sleep(0.05).then(free_publish(orders, message, key="ann"))

    async def bill() -> None:
        log.extend([order async for order in system.messages(Subscription(orders, group="bills"))])

    billing = asyncio.create_task(bill())
    await asyncio.sleep(0.01)
    shop = await system.spawn(Shop)
    for order in range(10):
        await shop.tell(order)
    await system.shutdown()
    await billing
    assert log == list(range(10))


async def test_a_loop_of_the_task_that_shuts_down_is_not_waited_for(system: ActorSystem) -> None:
    messages = system.messages(Subscription(orders, group="billing"))
    await publish(system, 10)
    await anext(aiter(messages))
    assert await seconds_of_shutdown(system) < 0.1


# ------------------------------------------------------------ stream agents


async def test_agents_handle_the_waiting_events_and_those_that_follow(world: World) -> None:
    app = App("shop")

    @app.agent(name="bills")
    async def bills(stream: StreamT[int]) -> None:
        async for order in stream.group_by(lambda order: str(order % 3), name="rest"):
            await asyncio.sleep(0.1)
            log.append(order)

    @app.agent(name="lists")
    async def lists(stream: StreamT[int]) -> None:
        async for batch in stream.batch(7):
            for order in batch:
                await bills.cast(order)

    @app.timer(0.01)
    async def tick() -> None:
        await bills.cast(-1)

    began = now()
    async with app:
        for order in range(20):
            await lists.cast(order)
    assert sorted(order for order in log if order >= 0) == list(range(20))
    assert now() - began < 3


async def test_a_long_backlog_leaves_time_for_the_cleanup_of_an_agent(world: World) -> None:
    app = App("shop")

    @app.agent(name="bills")
    async def bills(stream: StreamT[int]) -> None:
        async for _ in stream:
            await asyncio.sleep(0.1)
        await asyncio.sleep(4)
        log.append("flushed")

    async with app:
        for order in range(200):
            await bills.cast(order)
    assert log == ["flushed"]


def billing_app(broker: MemoryBroker | None = None) -> tuple[App, Any]:
    app = App("shop", broker=broker)

    @app.agent(name="bills")
    async def bills(stream: StreamT[int]) -> None:
        async for order in stream:
            await asyncio.sleep(0.1)
            log.append(order)

    return app, bills


async def test_events_that_fit_get_more_than_half_of_the_timeout(world: World) -> None:
    app, bills = billing_app()
    async with app:
        for order in range(90):
            await bills.cast(order)
    assert sorted(log) == list(range(90))


async def test_apps_that_stop_together_drain_their_broker(world: World) -> None:
    broker = MemoryBroker()
    (first, bills), (second, _) = billing_app(broker), billing_app(broker)
    async with first, second:
        for order in range(20):
            await bills.cast(order)
        await asyncio.gather(first.stop(), second.stop())
    assert sorted(log) == list(range(20))


async def test_an_app_is_drained_although_a_publishing_system_outlasts_it(world: World) -> None:
    broker = MemoryBroker()
    app, bills = billing_app(broker)
    async with ActorSystem(broker=broker), app:
        for order in range(20):
            await bills.cast(order)
    assert sorted(log) == list(range(20))


@pytest.mark.parametrize("timeout", [10, None])
@pytest.mark.parametrize(("pause", "handled"), [(1, [0, 1, 1, 2]), (3600, [0, 1])])
def test_an_agent_that_has_replied_is_drained_and_retries_if_that_fits(
    timeout: float | None, pause: float, handled: list[int]
) -> None:
    async def main() -> float:
        app = App("shop")

        @app.agent(name="bills", pause=spaced(pause))
        async def bills(stream: StreamT[int]) -> Any:
            async for order in stream:
                await asyncio.sleep(0.1)
                log.append(order)
                if log == [0, 1]:
                    raise ConnectionError
                yield order

        await app.start()
        await bills.ask(0)
        await bills.cast(1, key="ann")
        await bills.cast(2, key="ann")
        began = now()
        await asyncio.wait_for(app.stop(timeout=timeout), 60)
        return now() - began

    with asyncio.Runner(loop_factory=FakeClockLoop) as runner:
        assert runner.run(main()) < 2
    assert log == handled
