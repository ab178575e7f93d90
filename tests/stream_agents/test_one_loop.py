"""An agent has one loop with one unit at a time, which counts when the loop asks for the next."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import suppress
from datetime import datetime
from typing import Any, Final

import pytest
from stream_agents import deployments
from stream_agents.deployments import Deploy, Deployment, brokers, reason_for_end
from waiting import eventually, until
from worlds import World, in_one_world

from effactor import pure
from effactor.brokers import MemoryBroker
from effactor.errors import ActorStopped, Unencodable
from effactor.interpreters import simulate
from effactor.schedules import spaced
from effactor.stream_agents import App, StreamT, tumbling
from effactor.streams import Stream, every, stream_of

type Transfer = Callable[[int], Awaitable[bool]]
type Function = Callable[[Any, Transfer], Awaitable[None]]

FLAKY: Final = 10  # the cents of a transfer that stops halfway once
BAD: Final = 100  # and of one that always does


@pytest.fixture(params=brokers("kafka"))
def deploy(request: pytest.FixtureRequest) -> Deploy:
    return deployments.deploy(request)


class Bank:
    """An agent whose *function* moves cents from ada to bob, and sends them to a topic."""

    def __init__(self, deployment: Deployment, name: str, function: Function, app: App) -> None:
        self.app = app
        self.topic = app.topic(f"{deployment.id}-{name}", value_type=int, partitions=1)
        self.out = app.topic(f"{deployment.id}-{name}-out", value_type=int, partitions=1)
        self.accounts = app.Table(name, default=int)
        self.begun: list[int] = []
        self.sent: list[int] = []

        @app.agent(
            self.topic, name=name, tables=[self.accounts], max_attempts=3, pause=spaced(0.01)
        )
        async def move(stream: StreamT[int]) -> None:
            await function(stream, self.transfer)

        @app.agent(self.out, name=f"{name}-out")
        async def hear(stream: StreamT[int]) -> None:
            async for cents in stream:
                self.sent.append(cents)

    async def transfer(self, cents: int) -> bool:
        """Return False if it has stopped halfway."""
        self.begun.append(cents)
        self.accounts["ada"] -= cents
        await self.out.send(value=cents)
        if cents == BAD or (cents == FLAKY and self.begun.count(FLAKY) == 1):
            return False
        self.accounts["bob"] += cents
        return True

    async def send(self, *amounts: int) -> None:
        for cents in amounts:
            await self.topic.send(value=cents)

    async def expect(self, *amounts: int) -> None:
        await eventually(self.sent.copy, list(amounts))
        await eventually(self.accounts.snapshot, {"ada": -sum(amounts), "bob": sum(amounts)})

    async def dead_letters(self) -> list[str]:
        broker = self.app._connected().system.groups.broker
        return [each.reason for each in await broker.dead_letters(self.topic.name)]


async def plain(stream: Any, transfer: Transfer) -> None:
    async for cents in stream:
        await transfer(cents)


# ---------------------------------------------------------------- leaving the loop


async def returns(stream: Any, transfer: Transfer) -> None:
    async for cents in stream:
        if not await transfer(cents):
            return


async def breaks(stream: Any, transfer: Transfer) -> None:
    while True:
        await returns(stream, transfer)


async def catches_all(stream: Any, transfer: Transfer) -> None:
    while True:
        with suppress(Exception):
            async for cents in stream:
                assert await transfer(cents)


async def times_out(stream: Any, transfer: Transfer) -> None:
    while True:
        with suppress(TimeoutError):
            async with asyncio.timeout(None) as timeout:
                async for cents in stream:
                    if not await transfer(cents):
                        timeout.reschedule(0)
                        await asyncio.Event().wait()


async def nests(stream: Any, transfer: Transfer) -> None:
    async with asyncio.TaskGroup():
        async for cents in stream:
            if not await transfer(cents):
                await plain(stream, transfer)


async def leaves_a_list(stream: Any, transfer: Transfer) -> None:
    async for amounts in stream.batch(4, within=1):
        for cents in amounts:
            if not await transfer(cents):
                return


async def keeps_its_iterator(stream: Any, transfer: Transfer) -> None:
    await catches_all(aiter(stream), transfer)


async def wraps_it(stream: Any, transfer: Transfer) -> None:
    while True:
        await returns((cents async for cents in stream), transfer)


LEAVING: Final = [
    returns,
    breaks,
    catches_all,
    times_out,
    nests,
    leaves_a_list,
    keeps_its_iterator,
    wraps_it,
]


_MEMORY, _SIMULATED, _KAFKA = (broker.values[0] for broker in brokers("kafka"))


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("deploy", "functions"),
    [
        pytest.param(_MEMORY, LEAVING, id="memory"),
        pytest.param(_SIMULATED, LEAVING, id="simulated"),
        # A broker sees only that an event or a list has failed, and not how the loop was left.
        pytest.param(_KAFKA, [returns, leaves_a_list], id="kafka", marks=pytest.mark.process),
        pytest.param(
            _KAFKA, LEAVING, id="kafka-all", marks=[pytest.mark.process, pytest.mark.campaign]
        ),
    ],
    indirect=["deploy"],
)
def test_an_attempt_that_leaves_its_loop_counts_for_nothing(
    deploy: Deploy, functions: list[Any]
) -> None:
    async def scenario(deployment: Deployment) -> None:
        app = deployment.app()
        banks = [Bank(deployment, function.__name__, function, app) for function in functions]
        await app.start()
        await asyncio.gather(*(bank.send(1, FLAKY, BAD, 1000) for bank in banks))
        for bank in banks:
            await bank.expect(1, FLAKY, 1000)
            (reason,) = await bank.dead_letters()
            assert "catch errors inside of the loop" in reason

    deploy(scenario)


@in_one_world
async def test_an_event_does_not_count_after_an_error_of_its_step_was_caught(world: World) -> None:
    async def reads_on(stream: StreamT[int], transfer: Transfer) -> None:
        events = aiter(stream.map(lambda cents: cents + 0 // (cents - 2)))
        while True:
            with suppress(Exception):
                await transfer(await anext(events))

    async def scenario(deployment: Deployment) -> None:
        bank = Bank(deployment, "bank", reads_on, deployment.app())
        await bank.app.start()
        await bank.send(1, 2, 3)
        await bank.expect(1, 3)
        (reason,) = await bank.dead_letters()
        assert "it caught ZeroDivisionError" in reason

    await Deployment(MemoryBroker).run(scenario)


@in_one_world
async def test_an_event_whose_sink_fails_does_not_count_after_a_bare_except(world: World) -> None:
    app = App("shop")
    seen = app.Table("seen", default=int)

    def check(number: int) -> None:
        assert number != 2

    @app.agent(name="counts", sink=[check], max_attempts=1)
    async def counts(stream: StreamT[int]) -> AsyncIterator[int]:
        async for number in stream:
            seen[number] += 1
            with suppress(BaseException):
                yield number

    async with app:
        for number in 1, 2, 3:
            await counts.cast(number)
        await eventually(seen.snapshot, {1: 1, 3: 1})


@in_one_world
async def test_a_window_is_blamed_for_its_error_also_if_the_function_wraps_it(world: World) -> None:
    def report(_key: str, start: datetime, _count: int) -> None:
        assert start.timestamp() > 0

    app = App("shop")
    seen = app.Table("seen", default=int)
    windows = tumbling(10, time=float)
    recent = app.Table("recent", default=int, windows=windows, on_window_close=report)

    @app.agent(name="counts", max_attempts=1)
    async def counts(stream: StreamT[int]) -> None:
        async with asyncio.TaskGroup():
            async for second in stream:
                recent["all"] += 1
                seen[second] += 1

    async with app:
        for second in 1, 11, 12:
            await counts.cast(second)
        await eventually(seen.snapshot, {1: 1, 11: 1, 12: 1})


@in_one_world
async def test_the_pairs_after_one_that_fails_come_only_with_the_next_attempt(world: World) -> None:
    app = App("shop")
    partners = app.topic("partners", value_type=int)
    pairs: list[int] = []

    def same(_number: int) -> int:
        return 0

    @app.agent(name="joins", pause=spaced(0.01))
    async def joins(stream: StreamT[int]) -> None:
        async for number, partner in (stream & partners.stream()).join(same, within=100):
            pairs.append(number + partner)
            assert pairs != [11, 12, 21]

    async with app:
        await joins.cast(10)
        await partners.send(value=1)
        await partners.send(value=2)
        await eventually(pairs.copy, [11, 12])
        await joins.cast(20)
        await eventually(pairs.copy, [11, 12, 21, 21, 22])


# ---------------------------------------------------------------- waiting, and stopping


async def waits_a_little(stream: Any, transfer: Transfer) -> None:
    events = aiter(stream.batch(2, within=0.5))
    while True:
        try:
            async with asyncio.timeout(0.1):
                amounts = await anext(events)
        except TimeoutError:
            continue
        except StopAsyncIteration:
            return
        for cents in amounts:
            await transfer(cents)


async def begins_again_and_again(stream: Any, transfer: Transfer) -> None:
    """Its timeout comes while a list is collected, so that no event is at fault."""
    with suppress(TimeoutError):
        async with asyncio.timeout(0.1):
            async for _ in stream.batch(9):
                pass
    await plain(stream, transfer)


def test_a_wait_that_is_cancelled_loses_nothing_and_blames_no_event(deploy: Deploy) -> None:
    async def scenario(deployment: Deployment) -> None:
        app = deployment.app()
        patient = Bank(deployment, "patient", waits_a_little, app)
        restless = Bank(deployment, "restless", begins_again_and_again, app)
        await app.start()
        await restless.send(1)
        await patient.send(1, 2, 3)
        await patient.expect(1, 2, 3)
        await asyncio.sleep(1)
        assert await restless.dead_letters() == []

    deploy(scenario)


def test_a_stop_ends_in_time_and_loses_nothing(deploy: Deploy) -> None:
    async def hangs(stream: Any, transfer: Transfer) -> None:
        async for cents in stream:
            await transfer(cents)
            if cents == 2:
                await asyncio.Event().wait()

    async def scenario(deployment: Deployment) -> None:
        functions = [hangs, breaks, catches_all]
        app = deployment.app()
        banks = [Bank(deployment, each.__name__, each, app) for each in functions]
        await app.start()
        await asyncio.gather(*(bank.send(1, 2, 3) for bank in banks))
        await until(lambda: all(2 in bank.begun for bank in banks))
        async with asyncio.timeout(30 if deployment.is_kafka else 1.1):
            await app.stop(timeout=1)
        following = deployment.app()
        for bank, each in zip(banks, functions, strict=True):
            Bank(deployment, each.__name__, plain, following).sent = bank.sent
        await following.start()
        for bank in banks:
            await bank.expect(1, 2, 3)

    deploy(scenario)


def test_an_agent_that_outlasts_the_stop_keeps_no_event_and_counts_none(deploy: Deploy) -> None:
    async def scenario(deployment: Deployment) -> None:
        may_go_on = asyncio.Event()
        has_ended = asyncio.Event()

        async def stubborn(stream: Any, transfer: Transfer) -> None:
            async for cents in stream:
                await transfer(cents)
                while cents == 2 and not may_go_on.is_set():
                    with suppress(asyncio.CancelledError):
                        await may_go_on.wait()
            has_ended.set()

        bank = Bank(deployment, "bank", stubborn, deployment.app(lease=1000))
        following = Bank(deployment, "bank", plain, deployment.app())
        following.sent = bank.sent
        await bank.app.start()
        try:
            await bank.send(1, 2, 3)
            await until(lambda: 2 in bank.begun)
            await bank.app.stop(timeout=0)
            await following.app.start()
            await following.expect(1, 2, 3)
        finally:
            may_go_on.set()
        await has_ended.wait()
        await following.send(4)
        await following.expect(1, 2, 3, 4)

    deploy(scenario)


def test_all_tasks_share_one_second_for_their_cleanup() -> None:
    async def scenario() -> None:
        app = App("shop")
        is_stopped = asyncio.Event()

        @app.task
        async def linger() -> None:
            while not is_stopped.is_set():
                with suppress(asyncio.CancelledError):
                    await is_stopped.wait()

        @app.agent(name="lingers")
        async def lingers(_stream: StreamT[int]) -> None:
            await linger()

        await app.start()
        async with asyncio.timeout(3.1):
            await app.stop(timeout=2)
        is_stopped.set()

    assert simulate(scenario).error is None


def test_an_agent_can_stop_its_app_and_its_event_counts(deploy: Deploy) -> None:
    async def scenario(deployment: Deployment) -> None:
        async def stops(stream: Any, transfer: Transfer) -> None:
            async for cents in stream:
                if cents == 2:
                    await bank.app.stop()
                await transfer(cents)

        bank = Bank(deployment, "bank", stops, deployment.app())
        await bank.app.start()
        system = bank.app._connected()
        await bank.send(1, 2)
        await until(lambda: 2 in bank.begun and bank.app._connected() is not system)
        following = Bank(deployment, "bank", plain, deployment.app())
        following.sent = bank.sent
        await following.app.start()
        await following.send(3)
        await following.expect(1, 2, 3)
        assert following.begun == [3]

    deploy(scenario)


@in_one_world
async def test_a_stop_ends_a_start(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    broker = MemoryBroker()
    bank = Bank(Deployment(MemoryBroker), "bank", plain, App("shop", broker=broker))

    async def start_slowly() -> None:
        if bank.app._connected().instances:
            await asyncio.Event().wait()

    monkeypatch.setattr(broker._backend, "start", start_slowly)
    starting = asyncio.create_task(bank.app.start())
    await until(lambda: broker._backend.members(bank.topic.name, "shop-bank"))
    await bank.app.stop()
    with pytest.raises(ActorStopped, match="before it had started"):
        await starting
    assert not broker._backend.members(bank.topic.name, "shop-bank")


# ---------------------------------------------------------------- what is refused


async def loop_over(items: Any) -> None:
    async for _ in items:
        pass


async def in_a_task(stream: Any) -> None:
    """As `wait_for` does before Python 3.12."""
    await asyncio.ensure_future(anext(aiter(stream)))


async def in_tasks_for_ever(stream: Any) -> None:
    events = aiter(stream)
    while True:
        with suppress(Exception, asyncio.CancelledError):
            await asyncio.ensure_future(anext(events))


async def in_a_forgotten_task(stream: Any) -> None:
    task = asyncio.create_task(loop_over(stream))
    task.add_done_callback(asyncio.Task[None].exception)
    await asyncio.Event().wait()


async def catches_even_its_end(stream: Any) -> None:
    for _ in range(3):
        with suppress(BaseException):
            async for _ in stream:
                break


async def without_a_loop(stream: Any) -> None:
    await anext(aiter(stream))


async def tries_for_ever(stream: Any) -> None:
    while True:
        with suppress(Exception):
            await loop_over(stream.scan(max, 0))


async def groups_too_late(stream: Any) -> None:
    async for _ in stream:
        stream.group_by()


REFUSED: Final[dict[str, Callable[[Any], Any]]] = {
    "write `for item in ...`": lambda s: s.flat_map(stream_of),
    "stream.batch(n) and asyncio.gather": lambda s: s.map(abs).traverse(pure, 3),
    "write `await asyncio.sleep": lambda s: s.throttle(1, 1),
    "keep the other items in a table": lambda s: s.zip(every(1)),
    "keep the result in a table": tries_for_ever,
    "with a timeout in its body": lambda s: s.timeout(idle=1),
    "write `try` in the body": lambda s: s.recover_with(stream_of),
    "write take(n, within=seconds)": lambda s: s.take(1),
    "app.stop() to end the agent": lambda s: s.take_while(bool),
    'app.topic("a", "b")': lambda s: loop_over(s & s.topic.stream()),
    "the other side must be topic.stream()": lambda s: every(1) & s,
    "map: batch and join must be the last step": lambda s: s.batch(2).map(sum),
    "is not an iterator; write `async for": lambda s: asyncio.wait_for(anext(s), 1),
    "another task reads the agent's stream, as": in_a_task,
    "another task reads": lambda s: loop_over(stream_of(s).traverse(pure, 3)),
    "it is unknown when an event is done": in_tasks_for_ever,
    "in the agent's function": in_a_forgotten_task,
    "write `except Exception`": catches_even_its_end,
    "leaves the loop at its first event": without_a_loop,
    "call it before the loop": groups_too_late,
}


async def check_refusal(deployment: Deployment, advice: str) -> None:
    bank = Bank(deployment, "bank", lambda stream, _: REFUSED[advice](stream), deployment.app())
    await bank.app.start()
    await bank.send(1, 2)
    assert advice in await reason_for_end(bank.app)
    await bank.app.stop()
    fixed = Bank(deployment, "bank", plain, deployment.app())
    await fixed.app.start()
    await fixed.expect(1, 2)


def test_a_refused_step_ends_the_agent_and_costs_no_event(deploy: Deploy) -> None:
    deploy(lambda deployment: check_refusal(deployment, "stream.batch(n) and asyncio.gather"))


@in_one_world
@pytest.mark.parametrize("advice", REFUSED)
async def test_each_refusal_says_what_to_write(world: World, advice: str) -> None:
    broker = MemoryBroker()
    await Deployment(lambda: broker).run(lambda deployment: check_refusal(deployment, advice))


@in_one_world
async def test_a_step_before_a_list_cannot_use_a_table(world: World) -> None:
    async def scenario(deployment: Deployment) -> None:
        async def filters(stream: Any, _transfer: Transfer) -> None:
            await loop_over(stream.filter(bank.accounts.__contains__).batch(2))

        bank = Bank(deployment, "bank", filters, deployment.app())
        await bank.app.start()
        await bank.send(1)
        assert "use the table in the body of the loop" in await reason_for_end(bank.app)
        assert await bank.dead_letters() == []

    await Deployment(MemoryBroker).run(scenario)


@in_one_world
async def test_no_step_of_a_stream_is_simply_missing(world: World) -> None:
    app = App("shop")
    steps = {name for name in vars(Stream) if not name.startswith("_")} - {"begin", "describe"}
    known: set[str] = set()

    @app.agent(name="looks")
    async def looks(stream: StreamT[int]) -> None:
        known.update(name for name in steps if hasattr(stream, name))

    async with app:
        await eventually(known.copy, steps)


# ---------------------------------------------------------------- the draft of a batch


@in_one_world
async def test_a_batch_makes_one_record_for_each_key_and_a_failed_event_is_undone(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    broker = MemoryBroker()
    prepare_entry = broker._backend.prepare_entry
    records: list[bytes | None] = []

    def recording(changelog: Any, partition: int, position: Any, key: str, data: Any) -> Any:
        if key == "bob":
            records.append(data)
        return prepare_entry(changelog, partition, position, key, data)

    async def scenario(deployment: Deployment) -> None:
        bank = Bank(deployment, "bank", returns, deployment.app())
        await bank.send(*[1] * 50, BAD, *[1] * 20)
        await bank.app.start()
        await bank.expect(*[1] * 70)

    monkeypatch.setattr(broker._backend, "prepare_entry", recording)
    await Deployment(lambda: broker).run(scenario)
    assert records == [b"50", b"70"]


@in_one_world
async def test_an_entry_that_is_too_large_fails_its_event_and_not_its_batch(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    broker = MemoryBroker()
    prepare_entry = broker._backend.prepare_entry

    def limited(changelog: Any, partition: int, position: Any, key: str, data: Any) -> Any:
        if len(data) > 1000:
            raise Unencodable(data, "it is too large")
        return prepare_entry(changelog, partition, position, key, data)

    monkeypatch.setattr(broker._backend, "prepare_entry", limited)
    app = App("shop", broker=broker)
    texts = app.Table("texts", default=str)

    @app.agent(name="writes", max_attempts=1)
    async def writes(stream: StreamT[int]) -> None:
        async for length in stream:
            texts["all"] += "x" * length

    for length in 1, 2, 1000, 4:
        await writes.cast(length)
    async with app:
        await eventually(texts.snapshot, {"all": "x" * 7})
    assert len(await broker.dead_letters()) == 1


@in_one_world
async def test_a_failed_event_is_undone_also_if_nothing_is_acknowledged(world: World) -> None:
    async def scenario(deployment: Deployment) -> None:
        bank = Bank(deployment, "bank", returns, deployment.app())
        await bank.send(FLAKY, 1)
        await bank.app.start()
        await bank.expect(FLAKY, 1)

    broker = MemoryBroker()
    await Deployment(lambda: broker).run(scenario)
