"""A report names a cause only if a rerun has shown it, also where a timer or a child task races."""

import asyncio
import re
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any

import pytest

from effactor import (
    Actor,
    ActorRef,
    AfterIdle,
    Do,
    Program,
    StopPolicy,
    free_ask,
    free_sleep,
    program,
    virtual,
)
from effactor.errors import AskTimeout
from effactor.interpreters import Simulation, SimulationFailure, explore, replay
from effactor.streams import stream_of
from effactor_interpreters.fibers.timer_labels import run_timer_label
from effactor_interpreters.simulation.events.timers import describe_firing
from effactor_interpreters.simulation.shrinking import racers

pytestmark = pytest.mark.search

with_two_seeds = pytest.mark.parametrize("seed", [0, pytest.param(1, marks=pytest.mark.campaign)])

DeskRef = ActorRef[str]
DESK: DeskRef = ActorRef.at("/desk")


class Desk(Actor[str]):
    """Each message changes its state, so a comparison of two runs would blame anybody."""

    def __init__(self) -> None:
        self.log: list[str] = []

    def on_receive(self, message: str) -> list[str]:
        self.log.append(message)
        if message == "lend":
            self.context.schedule_once(0.4, "recall")
        elif message == "note":
            self.context.schedule_once(0.1, "forget")
        return [each for each in self.log if each not in {"look", "note", "forget"}]


async def visitor(desk: DeskRef) -> None:
    await desk.ask("look")
    await desk.ask("note")
    await desk.ask("look")


def among_visitors(
    culprit: Callable[[DeskRef], Awaitable[None]],
    visitors: int = 3,
    visit: Callable[[DeskRef], Awaitable[None]] = visitor,
    cls: type[Desk] = Desk,
) -> Any:
    async def test(sim: Simulation) -> None:
        desk = await sim.system.spawn(cls, "desk")
        await asyncio.gather(
            visit(desk), culprit(desk), *(visit(desk) for _ in range(visitors - 1))
        )

    return test


def failure_of(scenario: Any, seed: int = 0) -> SimulationFailure:
    failure = explore(scenario, 300, seed).failure
    assert failure is not None
    return failure


def assert_names_no_visitor(failure: SimulationFailure) -> None:
    for report in (
        failure.explain(200),
        failure.diagram(),
        failure.html().rpartition("<details")[0],
    ):
        assert "visitor#" not in report


async def upload(desk: DeskRef) -> None:
    await desk.ask("look")
    await desk.ask("upload")


async def sender(desk: DeskRef) -> None:
    uploading = asyncio.create_task(upload(desk))
    await asyncio.sleep(0.05)
    seen = await desk.ask("send")
    await uploading
    assert "upload" in seen


@pytest.mark.parametrize("visitors", [1, 4])
@with_two_seeds
def test_a_task_and_its_only_child_can_be_the_culprits(visitors: int, seed: int) -> None:
    failure = failure_of(among_visitors(sender, visitors), seed)
    assert (
        failure._details.race == "'send' from sender#1 came before 'upload' from sender#1/upload#1"
    )
    assert_names_no_visitor(failure)


def test_a_child_and_its_only_child_can_be_the_culprits() -> None:
    async def wrapper(desk: DeskRef) -> None:
        await asyncio.create_task(sender(desk))

    failure = failure_of(among_visitors(wrapper))
    assert re.fullmatch(
        r"'send' from \S*sender#1 came before 'upload' from \S+", failure._details.race
    )
    assert_names_no_visitor(failure)


def test_a_program_and_its_fork_can_be_the_culprits() -> None:
    @program
    def post() -> Do[None, Any]:
        fork = yield from free_ask(DESK, "look").then(free_ask(DESK, "upload")).fork()
        yield from free_sleep(0.05)
        seen = yield from free_ask(DESK, "send")
        yield from fork.join()
        assert "upload" in seen

    def test(sim: Simulation) -> None:
        sim.spawn(Desk, "desk")
        look = free_ask(DESK, "look")
        sim.run_all([look.then(look).named("visitor"), post(), look.named("visitor")])

    failure = failure_of(test)
    assert failure._details.race == "'send' from post#1 came before 'upload' from a fork of post#1"
    assert_names_no_visitor(failure)


async def borrower(desk: DeskRef) -> None:
    await desk.ask("lend")
    assert "recall" not in await desk.ask("renew")


@with_two_seeds
def test_a_workflow_and_a_scheduled_message_can_be_the_culprits(seed: int) -> None:
    failure = failure_of(among_visitors(borrower), seed)
    assert re.fullmatch(
        r"the 'recall' timer of /desk fires before .*'renew' from borrower#1", failure._details.race
    )
    assert_names_no_visitor(failure)
    assert replay(among_visitors(borrower), failure._details.passing_token).ok


def test_a_timer_is_named_although_the_sleeps_of_others_carry_the_clock_past_it() -> None:
    async def visitor(desk: DeskRef) -> None:
        for _ in range(3):
            await desk.ask("look")
            await asyncio.sleep(0.3)

    failure = failure_of(among_visitors(borrower, visit=visitor))
    assert re.fullmatch(
        r"the 'recall' timer of /desk fires before .*'renew' from borrower#1", failure._details.race
    )
    assert_names_no_visitor(failure)


class SweptDesk(Desk):
    def on_started(self) -> None:
        self.context.every(0.3, "sweep")


def test_a_workflow_and_a_heartbeat_can_be_the_culprits() -> None:
    async def writer(desk: DeskRef) -> None:
        await desk.ask("begin")
        assert (await desk.ask("end"))[-2:] == ["begin", "end"]

    failure = failure_of(among_visitors(writer, cls=SweptDesk))
    assert re.fullmatch(
        r"the periodic 'sweep' timer of /desk fires before .*'end' from writer#1",
        failure._details.race,
    )
    assert_names_no_visitor(failure)


def test_a_heartbeat_is_named_if_an_async_test_has_called_sim_spawn() -> None:
    async def visitor() -> None:
        await asyncio.sleep(0.02)

    async def writer(desk: DeskRef) -> None:
        await desk.ask("begin")
        await asyncio.sleep(0.05)
        assert (await desk.ask("end"))[-2:] == ["begin", "end"]

    async def test(sim: Simulation) -> None:
        desk = sim.spawn(SweptDesk, "desk")
        await asyncio.gather(visitor(), writer(desk), visitor())

    failure = failure_of(test)
    assert failure._details.race == (
        "the periodic 'sweep' timer of /desk fires before desk receives 'end' from writer#1"
    )
    assert_names_no_visitor(failure)


class Clerk(Actor[str]):
    """Files a letter at the desk, some time after it has received the letter."""

    def __init__(self, desk: DeskRef) -> None:
        self.desk = desk

    async def on_receive(self, message: str) -> None:
        if message == "letter":
            self.context.schedule_once(0.2, "file")
        else:
            await self.desk.ask("filed")


def test_a_message_that_a_timer_has_caused_says_so() -> None:
    async def test(sim: Simulation) -> None:
        async def writer(desk: DeskRef) -> None:
            clerk = await sim.system.spawn(lambda: Clerk(desk), "clerk")
            await clerk.ask("letter")
            assert "filed" not in await desk.ask("withdraw")

        await among_visitors(writer)(sim)

    failure = failure_of(test)
    assert (
        failure._details.race
        == "'filed' from a timer of clerk came before 'withdraw' from writer#1"
    )
    assert_names_no_visitor(failure)


class Basket(Actor[str]):
    items = 0

    def stop_policy(self) -> StopPolicy:
        return AfterIdle(0.3)

    def on_receive(self, message: str) -> int:
        self.items += 1
        return self.items


def test_a_workflow_and_an_idle_timer_can_be_the_culprits() -> None:
    async def shopper(desk: DeskRef) -> None:
        await virtual(Basket, "mine").ask("tea")
        assert await virtual(Basket, "mine").ask("milk") == 2

    async def visitor(desk: DeskRef) -> None:
        await virtual(Basket, "other").ask("look")
        await desk.ask("look")

    failure = failure_of(among_visitors(shopper, visit=visitor))
    assert re.search(r"idle time of \S+/mine fires before .*shopper#1", failure._details.race)
    assert "Basket/other" not in failure.explain(200)
    assert_names_no_visitor(failure)


@pytest.mark.parametrize("visitors_timeout", [0.1, 0.4, 5])
@pytest.mark.parametrize("visitors", [1, 3])
def test_a_workflow_and_its_own_timeout_can_be_the_culprits(
    visitors: int, visitors_timeout: float
) -> None:
    async def payer(desk: DeskRef) -> None:
        await desk.ask("look", timeout=5)
        try:
            await desk.ask("pay", timeout=0.4)
        except AskTimeout:
            assert await desk.ask("pay") == ["pay"]

    async def visitor(desk: DeskRef) -> None:
        for _ in range(3):
            with suppress(AskTimeout):
                await desk.ask("look", timeout=visitors_timeout)

    failure = failure_of(among_visitors(payer, visitors, visitor))
    assert "the timeout of payer#1 expired" in failure._details.race
    assert_names_no_visitor(failure)


@pytest.mark.parametrize("seed", range(6))
def test_a_timeout_is_no_cause_if_the_run_without_it_fails_in_another_way(seed: int) -> None:
    async def test(sim: Simulation) -> None:
        desk = await sim.system.spawn(Desk, "desk")
        closed = asyncio.Event()

        async def closer() -> None:
            await asyncio.sleep(0.2)
            closed.set()

        async def payer() -> None:
            await desk.ask("pay", timeout=0.4)
            assert not closed.is_set()

        await asyncio.gather(closer(), payer())

    assert replay(test, failure_of(test, seed)._details.passing_token).ok


def test_the_timer_of_a_durable_run_is_not_said_to_be_in_the_test() -> None:
    assert describe_firing(run_timer_label("pay"), "the test") == "the timer of the run pay fires"


def test_without_a_swap_the_report_has_no_cause_and_shows_only_the_suspects(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(racers, "deciding_swap", lambda *_: None)
    failure = failure_of(among_visitors(sender))
    text = failure.explain(200)
    assert failure._details.race == ""
    assert "cause:" not in text
    suspects = "no rerun has shown the cause, or has cleared sender#1"
    assert f"  suspect: {suspects}\n" in text
    assert suspects in failure.html().partition('class="cause"')[2].partition("</p>")[0]
    assert_names_no_visitor(failure)


def test_if_no_experiment_can_run_then_all_workflows_are_suspected(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(racers._Experiments, "repeats_failure", False)
    text = failure_of(among_visitors(sender)).explain(200)
    assert "cause:" not in text
    assert re.search(r"  suspect: .* has cleared visitor#1, .* and \d+ more\n", text)


def test_a_failure_in_each_order_has_neither_a_cause_nor_suspects() -> None:
    async def broken(desk: DeskRef) -> None:
        await desk.ask("look")
        raise ValueError

    text = failure_of(among_visitors(broken)).explain()
    assert "cause:" not in text
    assert "suspect:" not in text


class Shelf(Basket):
    pass


@pytest.mark.parametrize(
    ("classes", "ids", "expected"),
    [
        ([Basket, Basket], ["b-1", "b-2"], ["b-1", "b-2"]),
        ([Basket, Shelf], ["ada", "ada"], ["Basket/ada", "Shelf/ada"]),
    ],
)
def test_each_virtual_actor_has_its_id_as_a_heading(
    classes: list[type[Basket]], ids: list[str], expected: list[str]
) -> None:
    async def test() -> None:
        for cls, id_ in zip(classes, ids, strict=True):
            await virtual(cls, id_).ask("tea")
        raise ValueError

    headings = failure_of(test).explain(80).split("\n\n")[2].splitlines()[0]
    assert headings.split() == ["the", "test", *expected]


def test_passes_says_before_for_two_items_of_a_stream() -> None:
    def file(item: str) -> Program[Any, Any]:
        return free_sleep(0.01).then(free_ask(DESK, item))

    def test(sim: Simulation) -> None:
        desk = sim.spawn(Desk, "desk")
        sim.run(stream_of(["a", "b"]).traverse(file, concurrency=2).to_list())
        assert sim.actor(desk).log[-1] == "b"

    passes = "if desk receives 'a' from to_list#1 before 'b' from to_list#1"
    assert failure_of(test)._details.passing[0] == passes
