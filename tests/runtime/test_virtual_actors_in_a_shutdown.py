"""A graceful shutdown starts virtual actors for the work that it finishes, and stops them again."""

import asyncio
from collections import Counter
from pathlib import Path
from random import Random
from typing import Any, NamedTuple

import pytest
from common import now
from effort import seeds
from lives import simulated
from worlds import in_one_of_each

from effactor import (
    Actor,
    ActorStopped,
    ActorSystem,
    VirtualActorRegistry,
    free_ask,
    free_call,
    free_sleep,
    free_tell,
    virtual,
)
from effactor.actors import ShutdownMode, stash
from effactor.errors import Deadlock

log: list[str] = []
last_words: dict[str, Job] = {}  # what each actor does in its next `on_stopped`
habits: dict[str, Job] = {}  # what each actor does in each `on_stopped`


@pytest.fixture(autouse=True)
def _fresh() -> None:
    log.clear()
    last_words.clear()
    habits.clear()


class Send(NamedTuple):
    verb: str  # "ask" or "tell"
    to: str
    job: Job


class Job(NamedTuple):
    name: str
    sends: tuple[Send, ...] = ()
    seconds: float = 0


def passes(name: str, verb: str, to: str, job: Job | None = None, seconds: float = 0) -> Job:
    return Job(name, (Send(verb, to, job or Job(f"{name} at {to}")),), seconds)


async def perform(job: Job) -> None:
    await asyncio.sleep(job.seconds)
    for send in job.sends:
        await getattr(node(send.to), send.verb)(send.job)
    log.append(job.name)


class Node(Actor[Job]):
    def on_started(self) -> None:
        log.append(f"{self.context.self_ref.name} starts")

    async def on_receive(self, message: Job) -> Any:
        if message.name == "stash":
            return stash()
        return await perform(message)

    async def on_stopped(self) -> None:
        name = self.context.self_ref.name
        job = last_words.pop(name, None) or habits.get(name)
        if job is not None:
            await perform(job)
        log.append(f"{name} stops")


def node(name: str) -> Any:
    return virtual(Node, name)


async def seconds_of_shutdown(system: ActorSystem, **options: Any) -> float:
    began = now()
    await system.shutdown(**options)
    return round(now() - began, 1)


async def with_cleanup(system: ActorSystem, cleanup: Any) -> asyncio.Future[Any]:
    run = asyncio.gather(system.run_free(free_sleep(3600).ensure(cleanup)), return_exceptions=True)
    await asyncio.sleep(0.01)
    return run


@pytest.mark.parametrize("send", [free_ask, free_tell])
async def test_a_cleanup_starts_its_receiver(system: ActorSystem, send: Any) -> None:
    run = await with_cleanup(system, send(node("a"), Job("refund")))
    await system.shutdown()
    await run
    assert log == ["a starts", "refund", "a stops"]


@pytest.mark.parametrize("is_virtual", [True, False])
@pytest.mark.parametrize("how", ["call", "finally", "tasks", "run_free"])
async def test_so_does_the_function_of_a_cleanup(
    system: ActorSystem, how: str, is_virtual: bool
) -> None:
    ref = node("a") if is_virtual else await system.spawn(Node, "a")

    async def refund() -> None:
        await asyncio.sleep(1)
        if how == "run_free":
            await system.run_free(free_ask(ref, Job("refund")))
        elif how == "tasks":
            await asyncio.gather(ref.ask(Job("refund")))
        else:
            await ref.ask(Job("refund"))

    async def purchase() -> None:
        try:
            await asyncio.sleep(3600)
        finally:
            await refund()

    program = (
        free_call(purchase) if how == "finally" else free_sleep(3600).ensure(free_call(refund))
    )
    run = asyncio.gather(system.run_free(program), return_exceptions=True)
    await asyncio.sleep(0.01)
    await system.shutdown()
    await run
    assert log == ["a starts", "refund", "a stops"]


async def test_a_task_that_a_step_has_left_behind_does_not_delay_the_end(
    system: ActorSystem,
) -> None:
    tasks: list[asyncio.Task[None]] = []

    async def produce() -> None:
        while True:
            await node("a").ask(Job("work", seconds=1))

    await system.run_free(free_call(lambda: tasks.append(asyncio.create_task(produce()))))
    await asyncio.sleep(0.5)
    assert await seconds_of_shutdown(system) == 0.5
    with pytest.raises(ActorStopped):
        await tasks[0]


@pytest.mark.parametrize("mode", ["after_current", "now"])
async def test_other_modes_start_no_actor(system: ActorSystem, mode: ShutdownMode) -> None:
    last_words["clerk"] = passes("farewell", "tell", "b")
    await system.spawn(Node, "clerk")
    run = await with_cleanup(system, free_ask(node("a"), Job("refund")).attempt())
    await system.shutdown(mode)
    await run
    assert [each for each in log if each.endswith("starts")] == ["clerk starts"]


async def test_neither_does_a_shutdown_that_has_become_urgent(system: ActorSystem) -> None:
    await node("a").tell(passes("work", "tell", "b", seconds=2))
    graceful = asyncio.create_task(system.shutdown())
    await asyncio.sleep(1)
    await system.shutdown("after_current")
    await graceful
    assert "b starts" not in log


async def test_a_message_from_outside_starts_no_actor(system: ActorSystem) -> None:
    last_words["a"] = Job("farewell", seconds=2)
    await node("a").ask(Job("work"))
    shutdown = asyncio.create_task(system.shutdown())
    await asyncio.sleep(1)
    for name in ("a", "b"):
        with pytest.raises(ActorStopped, match="shutting down"):
            await node(name).ask(Job("late"))
    await node("a").tell(Job("late"))
    await shutdown
    assert log == ["a starts", "work", "farewell", "a stops"]


async def test_the_tasks_of_a_started_actor_can_send(system: ActorSystem) -> None:
    class Fan(Actor[Job]):
        async def on_receive(self, message: Job) -> None:
            await asyncio.gather(node("a").ask(message), node("b").ask(message))

    run = await with_cleanup(system, free_tell(virtual(Fan, "fan"), Job("work")))
    await system.shutdown()
    await run
    assert log.count("work") == 2


async def test_what_a_hook_has_started_stops_before_the_older_actors(system: ActorSystem) -> None:
    last_words["new"] = passes("farewell", "tell", "a", passes("work", "tell", "b", seconds=1))
    await system.spawn(Node, "old")
    await system.spawn(Node, "new")
    await system.shutdown()
    assert sorted(log[-3:-1]) == ["a stops", "b stops"]
    assert log[-1] == "old stops"


async def test_hooks_that_wake_each_other_end_without_a_timeout(system: ActorSystem) -> None:
    habits["a"] = passes("ping", "tell", "b")
    habits["b"] = passes("pong", "tell", "a")
    last_words["clerk"] = passes("farewell", "ask", "c")
    await system.spawn(Node, "clerk")
    await node("a").ask(Job("work"))
    assert await seconds_of_shutdown(system, timeout=None) == 0
    assert log.count("a starts") + log.count("b starts") == 11
    assert "farewell at c" in log


async def test_hooks_that_ask_each_other_get_a_deadlock_at_once(
    system: ActorSystem, caplog: pytest.LogCaptureFixture
) -> None:
    for name, other in ("ab", "ba"):
        last_words[name] = passes("farewell", "ask", other, seconds=1)
        await node(name).ask(Job("work"))
    assert await seconds_of_shutdown(system) == 1
    assert [each.exc_info[0] for each in caplog.records if each.exc_info] == [Deadlock]


@pytest.mark.parametrize("begins_in_hook", [False, True])
async def test_an_endless_chain_ends_at_the_timeout(
    system: ActorSystem, begins_in_hook: bool
) -> None:
    class Link(Actor[int]):
        async def on_receive(self, message: int) -> None:
            await asyncio.sleep(0.3)
            await virtual(Link, str(message)).tell(message + 1)

    class Starter(Actor[None]):
        async def on_receive(self, message: None) -> None:
            await virtual(Link, "first").tell(0)

        async def on_stopped(self) -> None:
            await self.on_receive(None)

    starter = await system.spawn(Starter)
    if not begins_in_hook:
        await starter.tell(None)
    assert await seconds_of_shutdown(system, timeout=2) == 2
    assert VirtualActorRegistry.of(system).active_ids == []


async def test_a_stashed_message_does_not_start_its_actor_again(system: ActorSystem) -> None:
    await node("a").tell(Job("stash"))
    await system.shutdown()
    assert log == ["a starts", "a stops"]
    assert [each.message for each in system.dead_letters] == [Job("stash")]


async def test_a_stashed_message_of_a_hook_starts_its_actor_once(system: ActorSystem) -> None:
    last_words["a"] = passes("goodbye", "tell", "b", Job("stash"))
    await node("a").tell(Job("work"))
    await system.shutdown()
    assert log.count("b starts") == 1
    assert [each.message for each in system.dead_letters] == [Job("stash")]


async def test_a_heartbeat_does_not_keep_starting_an_actor(system: ActorSystem) -> None:
    class Poller(Actor[Job]):
        def on_started(self) -> None:
            self.context.every(0.2, Job("tick"))

        async def on_receive(self, message: Job) -> None:
            await node("a").tell(message)

    habits["a"] = Job("flush", seconds=1)
    await system.spawn(Poller)
    await asyncio.sleep(0.3)
    assert await seconds_of_shutdown(system) == 2


class Wallet(Actor[int], persistent="wallet"):
    """Keeps what it gets. The wallet "ada" also passes it on, through the outbox."""

    balance = 0

    async def on_receive(self, message: int) -> int:
        self.balance += message
        if message and self.context.self_ref.name == "ada":
            await virtual(Wallet, "bank").tell(message)
        return self.balance

    def save_state(self) -> int:
        return self.balance

    def load_state(self, state: int) -> None:
        self.balance = state


async def refund_in_a_shutdown(store: Path | str, charge: int) -> None:
    ada = virtual(Wallet, "ada")
    async with ActorSystem(store=store) as system:
        if charge:
            await ada.ask(-charge)
            await VirtualActorRegistry.of(system).deactivate_all()
        run = await with_cleanup(system, free_ask(ada, 10))
    await run
    assert not system.dead_letters
    async with ActorSystem(store=store):
        assert await ada.ask(0) == 10 - charge
        assert await virtual(Wallet, "bank").ask(0) == 10 - charge


@pytest.mark.parametrize("charge", [0, 10])
def test_a_persistent_actor_stores_the_refund(tmp_path: Path, charge: int) -> None:
    asyncio.run(refund_in_a_shutdown(tmp_path / "wallets.db", charge))


@pytest.mark.parametrize("charge", [0, 10])
@simulated
async def test_so_does_a_simulated_one(charge: int) -> None:
    await refund_in_a_shutdown("wallets.db", charge)


# ------------------------------------------------------------ generated shutdowns

_NODES = 6


def draw_job(random: Random, names: list[str], sender: int, depth: int = 3) -> Job:
    """Draw a tree of messages. Asks go only to higher numbers, so that they form no cycle."""
    name = f"job {len(names)}"
    names.append(name)
    sends: list[Send] = []
    for _ in range(random.randint(0, min(depth, 2))):
        receiver = random.randrange(_NODES)
        verb = random.choice(["ask", "tell"]) if receiver > sender else "tell"
        sends.append(Send(verb, str(receiver), draw_job(random, names, receiver, depth - 1)))
    return Job(name, tuple(sends), random.choice([0, 0, 0.01, 0.3]))


async def check_shutdown(system: ActorSystem, seed: int) -> None:
    """The receivers are in memory, idle, stopping or new. Each job is done exactly once."""
    random = Random(seed)
    names: list[str] = []
    registry = VirtualActorRegistry(system, idle_seconds=random.choice([None, 0.005, 0.2]))
    for clerk in ("old", "new"):
        last_words[clerk] = draw_job(random, names, -1)
        ref = await system.spawn(Node, clerk)
        await ref.tell(draw_job(random, names, -1))
    receiver = random.randrange(_NODES)
    send: Any = random.choice([free_ask, free_tell])
    run = await with_cleanup(system, send(node(str(receiver)), draw_job(random, names, receiver)))
    for number in random.sample(range(_NODES), 3):
        last_words[str(number)] = draw_job(random, names, number, 2)
        await node(str(number)).tell(draw_job(random, names, number))
    await asyncio.sleep(random.choice([0, 0.1, 0.5]))
    assert await seconds_of_shutdown(system, timeout=600, together=random.random() < 0.3) < 60
    await run
    counts = Counter(log)
    assert [name for name in names if counts[name] != 1] == []
    assert not system.dead_letters
    assert registry.active_ids == []
    for number in range(_NODES):
        events = [each for each in log if each in {f"{number} starts", f"{number} stops"}]
        assert events == [f"{number} starts", f"{number} stops"] * (len(events) // 2)


@pytest.mark.parametrize("seed", range(6))
async def test_each_message_that_work_causes_is_handled_once(
    system: ActorSystem, seed: int
) -> None:
    await check_shutdown(system, seed)


@pytest.mark.campaign
@in_one_of_each
@pytest.mark.parametrize("seed", seeds(50))
async def test_the_same_with_more_seeds(system: ActorSystem, seed: int) -> None:
    await check_shutdown(system, seed)
