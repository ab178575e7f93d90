"""Programs that ask actors which live for one message, in every world."""

import asyncio
import gc
import pickle
import weakref
from dataclasses import dataclass
from typing import Any

import pytest
from common import Add, Refused, log
from worlds import World

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Message,
    Program,
    fail,
    free_ask,
    free_sleep,
    gather,
    handler,
    race,
    traverse,
)
from effactor.errors import ActorStopped, AskFailed, AskTimeout, HandlerFailed
from effactor.interpreters import Simulation, dry_run, explore, simulate, step
from effactor.programs import first_success
from effactor_interpreters.runtime.system.actor_system import system_of


@dataclass(frozen=True)
class Work(Message[int, Refused]):
    n: int = 0
    seconds: float = 0
    error: Exception | None = None


class Quick(Actor[Work]):
    """Waits only if it must, and has no hooks."""

    @handler
    async def work(self, message: Work) -> int:
        context = self.context
        parent = context.parent
        log.append((context.self_ref.path, None if parent is None else parent.path))
        if message.seconds:
            await asyncio.sleep(message.seconds)
        if message.error is not None:
            raise message.error
        return message.n


class Slow(Quick):
    """Takes a second to start, and one to stop."""

    async def on_started(self) -> None:
        await asyncio.sleep(1)

    async def on_stopped(self) -> None:
        await asyncio.sleep(1)
        log.append("stopped")


class Broken(Quick):
    """Fails to start."""

    def on_started(self) -> None:
        raise LookupError("no start")


class Runs(Actor[Any]):
    """Its handler is the program that it is sent."""

    def on_receive(self, message: Any) -> Any:
        return message


KINDS = pytest.mark.parametrize("kind", [Quick, Slow])


async def seconds_of(system: ActorSystem, program: Program[Any, Any]) -> tuple[Any, int]:
    """Run a program; answer what it answers, or fails with, and how long it took."""
    clock = asyncio.get_running_loop().time
    begin = clock()
    result = await system.run_free(program.lash(lambda error: free_sleep(0).map(lambda _: error)))
    assert not system_of(system).cells
    return result, round(clock() - begin)


# ---------------------------------------------------------------- one actor


@KINDS
def test_outside_of_actors_it_is_a_child_of_the_system(world: World, kind: type[Quick]) -> None:
    async def main(system: ActorSystem) -> Any:
        answers = [await system.run_free(free_ask(kind, Work(n))) for n in range(2)]
        assert not system_of(system).cells
        return answers

    assert world.run(main) == [0, 1]
    assert [entry for entry in log if entry != "stopped"] == [
        (f"/{kind.__name__}#{n}", None) for n in (1, 2)
    ]


@KINDS
def test_in_a_handler_it_is_a_child_of_that_actor(world: World, kind: type[Quick]) -> None:
    async def main(system: ActorSystem) -> Any:
        boss = await system.spawn(Runs, "boss")
        answer = await boss.ask(free_ask(kind, Work(7)).map(lambda n: n + 1))
        assert list(system_of(system).cells) == ["/boss"]
        return answer

    assert world.run(main) == 8
    assert log[0] == (f"/boss/{kind.__name__}#1", "/boss")


def test_one_that_has_ended_says_who_asked_it_to(world: World) -> None:
    class Known(Quick):
        @handler
        async def work(self, message: Work) -> int:
            log.append(self.context.self_ref)
            return message.n

    async def body(system: ActorSystem) -> list[str]:
        boss: ActorRef[Any] = await system.spawn(Runs, "boss")
        await boss.ask(free_ask(Known, Work()))
        await system.run_free(free_ask(Known, Work()).named("shop"))
        return [(await _refused(ref)).reason for ref in log]

    async def _refused(ref: ActorRef[Work]) -> ActorStopped:
        with pytest.raises(ActorStopped) as stopped:
            await ref.ask(Work())
        return stopped.value

    by_boss, by_run = world.run(body)
    assert "asked to stop by /" in by_boss
    assert by_boss.endswith("/boss)")
    assert "/shop#" in by_run


async def test_a_function_makes_the_actor(system: ActorSystem) -> None:
    class Adds(Actor[Work]):
        def __init__(self, n: int) -> None:
            self.n = n

        @handler
        def work(self, message: Work) -> int:
            return self.n + message.n

    assert await seconds_of(system, free_ask(lambda: Adds(40), Work(2))) == (42, 0)


@KINDS
def test_it_fails_with_what_the_message_declares(world: World, kind: type[Quick]) -> None:
    refused = Refused("not today")

    async def main(system: ActorSystem) -> Any:
        result, _ = await seconds_of(system, free_ask(kind, Work(error=refused)))
        return result

    assert world.run(main) is refused


@KINDS
def test_what_the_handler_raises_is_a_failure_of_the_ask(world: World, kind: type[Quick]) -> None:
    boom = ValueError("boom")

    async def main(system: ActorSystem) -> Any:
        result, _ = await seconds_of(system, free_ask(kind, Work(error=boom)))
        with pytest.raises(ValueError, match="boom"):
            await system.run_free(free_ask(kind, Work(error=boom)))
        return result

    failure = world.run(main)
    assert isinstance(failure, HandlerFailed)
    assert failure.cause is boom


def makes_nothing() -> Quick:
    raise ZeroDivisionError


@pytest.mark.parametrize(
    ("factory", "cause"), [(Broken, LookupError), (makes_nothing, ZeroDivisionError)]
)
def test_so_is_what_its_start_raises(world: World, factory: Any, cause: type[Exception]) -> None:
    async def main(system: ActorSystem) -> Any:
        result, _ = await seconds_of(system, free_ask(factory, Work()))
        with pytest.raises(cause):
            await system.run_free(free_ask(factory, Work()))
        return result

    failure = world.run(main)
    assert isinstance(failure, HandlerFailed)
    assert isinstance(failure.cause, cause)


def test_its_timeout_includes_the_start_and_ends_it_at_once(world: World) -> None:
    async def main(system: ActorSystem) -> Any:
        return [
            await seconds_of(system, free_ask(Slow, Work(1, 100), timeout=limit))
            for limit in (0.5, 5)
        ]

    (early, _), (late, seconds) = world.run(main)
    for failure, limit in ((early, 0.5), (late, 5)):
        assert isinstance(failure, AskTimeout)
        assert failure.message == Work(1, 100)
        assert failure.timeout == limit
    assert seconds == 6  # stopping the actor takes one second
    assert log == [("/Slow#2", None), "stopped"]


def test_the_program_resumes_when_the_actor_has_ended(world: World) -> None:
    async def main(system: ActorSystem) -> Any:
        return await seconds_of(system, free_ask(Slow, Work(1, 1)).tap(lambda _: _note("after")))

    assert world.run(main) == (1, 3)
    assert log[1:] == ["stopped", "after"]


def _note(what: str) -> Program[None]:
    return free_sleep(0).map(lambda _: log.append(what))


# ---------------------------------------------------------------- several, and interrupts


def test_an_interrupt_ends_it_at_once(world: World) -> None:
    async def main(system: ActorSystem) -> Any:
        asks = (free_ask(Slow, Work(1, 100)), free_ask(Quick, Work(2, 100)).map(str))
        return await seconds_of(system, race(*asks, free_sleep(5)))

    assert world.run(main) == (None, 6)
    assert log.count("stopped") == 1


def test_branches_are_decided_by_replies_and_not_by_ends(world: World) -> None:
    slow = free_ask(Slow, Work(1, 100))

    async def main(system: ActorSystem) -> Any:
        refused = Refused()
        return [
            await seconds_of(system, first_success(free_ask(Slow, Work(2, 5)), slow)),
            await seconds_of(system, gather([slow, free_ask(Slow, Work(3, 5, refused))])),
            await seconds_of(system, gather([free_ask(Slow, Work(4, 5))] * 4, concurrency=2)),
            refused,
        ]

    first, failed, some, refused = world.run(main)
    assert first == (2, 7)  # a second for the start, and one for the end of both at once
    assert failed == (refused, 7)
    assert some == ([4] * 4, 13)


@pytest.mark.search
def test_many_that_wait_for_nothing_answer_in_order(world: World) -> None:
    async def main(system: ActorSystem) -> Any:
        return await seconds_of(system, gather([free_ask(Quick, Work(n)) for n in range(300)]))

    assert world.run(main) == (list(range(300)), 0)
    assert len(log) == 300


def test_those_that_have_yet_to_begin_never_do_if_interrupted(world: World) -> None:
    async def main(system: ActorSystem) -> Any:
        many = gather([free_ask(Quick, Work(n)) for n in range(3)])
        return await seconds_of(system, gather([many, fail(5)]))

    assert world.run(main) == (5, 0)
    assert log == []


class Meddles(Actor[str]):
    """Does things that its end must wait for."""

    @handler
    async def act(self, message: str) -> Any:
        context = self.context
        parent = context.parent
        log.append(message)
        match message:
            case "stop parent":
                assert parent is not None
                await parent.stop("now")
                await asyncio.sleep(50)
            case "stop":
                await context.self_ref.stop()
            case "spawn":
                await context.spawn(Slow)
            case "tell":
                await context.self_ref.tell("told")
            case "timer":
                context.schedule_once(100, "late")
            case "program":
                return free_sleep(1).map(lambda _: message)
            case "ask":
                return await context.ask(Quick, Work(1, 1))
            case _:
                pass
        return message


def test_what_they_leave_ends_with_them(world: World) -> None:
    ways = ["stop", "spawn", "tell", "timer", "program", "ask"]

    async def main(system: ActorSystem) -> Any:
        alone = [(await seconds_of(system, free_ask(Meddles, way)))[0] for way in ways]
        together, _ = await seconds_of(system, gather([free_ask(Meddles, way) for way in ways]))
        assert alone == together
        assert len(system_of(system).timers) == 0
        return alone

    assert world.run(main) == [*ways[:-1], 1]
    # Simulated, the stop may overtake what it has told itself.
    if not world.name.startswith("simulated"):
        assert log.count("told") == 2
    assert log.count("stopped") == 2
    assert "late" not in log


def test_one_that_stops_its_parent_interrupts_all_of_them(world: World) -> None:
    async def main(system: ActorSystem) -> Any:
        asks = [free_ask(Quick, Work(1, 50)), free_ask(Meddles, "stop parent")]
        boss = await system.spawn(Runs, "boss")
        with pytest.raises(ActorStopped):
            await boss.ask(gather([*asks, *[free_ask(Meddles, "late")] * 20, free_sleep(50)]))
        await boss.join()
        assert not system_of(system).cells
        return asyncio.get_running_loop().time() < 1

    assert world.run(main)
    assert "stop parent" in log


@pytest.mark.parametrize("how", ["ask", "sequence"])
def test_a_handler_continues_when_the_one_that_stopped_it_has_ended(world: World, how: str) -> None:
    class Waits(Actor[None]):
        async def on_receive(self, message: None) -> Any:
            try:
                if how == "ask":
                    return await self.context.ask(Meddles, "stop parent")
                return await self.context.sequence([(Meddles, "stop parent")])
            finally:
                log.append(dict(self.context.children))

    async def main(system: ActorSystem) -> None:
        boss = await system.spawn(Waits)
        with pytest.raises(ActorStopped):
            await boss.ask(None)
        await boss.join()

    world.run(main)
    assert log == ["stop parent", {}]


async def test_actors_may_ask_them_while_the_system_drains(system: ActorSystem) -> None:
    boss = await system.spawn(Runs, "boss")
    asks = gather([free_ask(Quick, Work(n)) for n in range(40)])
    reply = boss.ask_nowait(free_sleep(5).then(asks))
    await asyncio.sleep(1)
    await system.shutdown("graceful")
    assert await reply == list(range(40))


# ---------------------------------------------------------------- what is seen of it


def test_it_is_a_value() -> None:
    ask = free_ask(Quick, Work(1), timeout=2)
    assert ask == free_ask(Quick, Work(1), timeout=2)
    assert ask != free_ask(Slow, Work(1), timeout=2)
    assert hash(ask) == hash(free_ask(Quick, Work(1), timeout=2))
    assert pickle.loads(pickle.dumps(ask)) == ask
    request, timeout = step(ask).requests
    assert timeout.describe() == "sleep 2 s"
    assert request.describe() == "ask a new Quick Work(n=1, seconds=0, error=None)"


def test_a_dry_run_shows_its_life_and_answers_as_for_others() -> None:
    asks = gather([free_ask(Quick, Work(1)), free_ask(Quick, Work(2)).attempt()])
    trace = dry_run(asks, answers={Work: 10})
    done = [(r.kind, r.target) for r in trace.records if r.kind in {"spawn", "ask", "stop"}]
    assert done == [
        ("spawn", "/Quick#1"),
        ("ask", "/Quick#1"),
        ("stop", "/Quick#1"),
        ("spawn", "/Quick#2"),
        ("ask", "/Quick#2"),
        ("stop", "/Quick#2"),
    ]
    assert dry_run(free_ask(Quick, Work())).records[2].subject == 0


def test_the_simulator_records_its_life() -> None:
    run = simulate(free_ask(Quick, Work(1)))
    assert run.value == 1
    told = [
        record.kind for record in run.trace.records if "/Quick#1" in {record.source, record.target}
    ]
    assert told == ["spawn", "ask", "reply", "stop"]


# ---------------------------------------------------------------- explored


class Total(Actor[Add]):
    """Adds up."""

    def __init__(self) -> None:
        self.total = 0

    @handler
    def add(self, message: Add) -> int:
        self.total += message.n
        return self.total


class Adder(Actor[Add]):
    """Adds if there is nothing yet, which two at once may both find."""

    @handler
    def add(self, message: Add) -> Program[int, AskFailed]:
        total: ActorRef[Add] = ActorRef.at("/total")
        return free_ask(total, Add(0)).bind(
            lambda read: free_ask(total, Add(0 if read else message.n))
        )


@pytest.mark.search
def test_a_search_finds_all_that_two_at_once_may_do() -> None:
    seen: set[int] = set()

    def scenario(sim: Simulation) -> None:
        total = sim.spawn(Total, "total")
        sim.run(gather([free_ask(Adder, Add(n)) for n in (2, 3)]))
        seen.add(sim.actor(total).total)

    verdict = explore(scenario, strategy="deviations(3)", schedules=5000)
    assert verdict.ok, verdict
    assert verdict.bound == 3
    assert seen == {2, 3, 5}


class Report:
    """A reply that can be watched with a weak reference."""


class Reporter(Actor[float]):
    async def on_receive(self, message: float) -> Report:
        if message:
            await asyncio.sleep(message)
        return Report()


def ask_for_report(seconds: float) -> Program[weakref.ref[Report], Any]:
    return free_ask(Reporter, seconds).map(weakref.ref)


@pytest.mark.parametrize("seconds", [0, 0.001])
async def test_a_reply_is_freed_without_the_garbage_collector(seconds: float) -> None:
    gc.disable()
    try:
        async with ActorSystem() as system:
            reports = traverse([seconds] * 3, ask_for_report, concurrency=1)
            assert [report() for report in await system.run_free(reports)] == [None] * 3
    finally:
        gc.enable()


async def test_a_child_in_a_race_may_ask_its_parent_without_a_deadlock(system: ActorSystem) -> None:
    class Child(Actor[ActorRef[str]]):
        async def on_receive(self, message: ActorRef[str]) -> object:
            return await message.ask("from the child")

    class Parent(Actor[str]):
        def on_receive(self, message: str) -> Program[object, Any]:
            child = free_ask(Child, self.context.self_ref)
            return race(child, free_sleep(1).map(lambda _: "slept"))

    parent = await system.spawn(Parent)
    assert await parent.ask("begin") == "slept"
