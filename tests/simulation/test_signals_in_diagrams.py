"""The diagram of a failure shows a signal or an inbox's message being sent and received."""

import asyncio
import html
import inspect
import re
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

import pytest

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    free_ask,
    free_call,
    free_inbox,
    free_sleep,
    free_tell,
    free_wait_for_signal,
    program,
    race,
    virtual,
)
from effactor.cli._simulate import _replay_report
from effactor.durable import Durable
from effactor.errors import Deadlock, Timeout
from effactor.interpreters import Simulation, SimulationFailure, explore, simulate
from effactor.testing import crash_sweep
from effactor_interpreters.simulation.exploration.explore import failure_of as failure_without_cause
from effactor_interpreters.simulation.exploration.watching import observe
from effactor_interpreters.simulation.scenario.arguments import as_test

pytestmark = pytest.mark.search


@dataclass(frozen=True)
class Device:
    name: str


@dataclass(frozen=True)
class Request:
    waiter: ActorRef[Device]


@dataclass(frozen=True)
class Card:
    owner: str
    number: str = field(repr=False)


class Pool(Actor[Any]):
    def __init__(self) -> None:
        self.waiters: list[ActorRef[Device]] = []

    async def on_receive(self, message: Request | Device) -> None:
        if isinstance(message, Request):
            self.waiters.append(message.waiter)
        else:
            await self.waiters.pop(0).tell(message)


class StoredPool(Actor[Any], persistent="diagram-pool"):
    def save_state(self) -> int:
        return 0

    def load_state(self, state: int) -> None: ...

    async def on_receive(self, message: Request) -> None:
        await message.waiter.tell(Device("a"))


@program
def job(pool: ActorRef[Any], seconds: float | None = None) -> Do[Device | None, Any]:
    inbox = yield from free_inbox(Device)
    yield from free_ask(pool, Request(inbox.ref))
    try:
        return (yield from inbox.receive().timeout(seconds) if seconds else inbox.receive())
    except Timeout:
        return None


@program
def release(pool: ActorRef[Any]) -> Do[None, Any]:
    yield from free_sleep(10)
    yield from free_tell(pool, Device("a"))


@program
def order() -> Do[object]:
    yield from free_call(abs, -1)
    return (yield from free_wait_for_signal("paid"))


def failure_of(scenario: Any) -> SimulationFailure:
    if not inspect.signature(scenario).parameters:
        # The search for a cause would rerun each durable scenario a hundred times.
        test = as_test("test", scenario)
        run = simulate(scenario, jitter=0)
        again = partial(observe, test, run.servers, run.steps * 2, length=run.steps)
        return replace(failure_without_cause(run, test), _observe=again)
    failure = explore(scenario, 1, jitter=0).failure
    assert failure is not None
    return failure


def rows(failure: SimulationFailure) -> list[str]:
    """Read the Mermaid diagram as lines such as `a > b: label` and `a: note`."""
    source = re.sub(r"#(\d+);", lambda code: chr(int(code[1])), failure.diagram())
    names = dict(re.findall(r"participant (p\d+) as /(.*)", source))
    found = re.findall(r"(?:Note over |(p\d+)-+[>)x]+)(p\d+): (.*)", source)
    return [f"{f'{names[a]} > ' if a else ''}{names[b]}: {text}" for a, b, text in found]


def about(word: str, failure: SimulationFailure) -> list[str]:
    return [row for row in rows(failure) if word in row]


def drawn_on_page(failure: SimulationFailure) -> str:
    diagram = failure.html().partition("<form")[2].partition("</form>")[0]
    return html.unescape(re.sub("<[^>]*>", "", diagram))


def paid_in_memory(sim: Simulation) -> None:
    sim.signal("paid", 450, after=5)
    assert sim.run(order()) == 0


async def paid_durably() -> None:
    async with ActorSystem() as system, Durable(system, "shop.db", [order]) as durable:
        await durable.start(order(), id="o-7")
        await asyncio.sleep(5)
        await durable.signal("o-7", "paid", 450)
        assert await durable.result("o-7") == 0


@pytest.mark.parametrize(
    ("scenario", "run"), [(paid_in_memory, "order#1"), (paid_durably, "run o-7")]
)
def test_a_signal_is_an_arrow_to_its_run_and_then_a_note(scenario: Any, run: str) -> None:
    failure = failure_of(scenario)
    assert [row for row in about("signal 'paid'", failure) if "timer" not in row] == [
        f"{run}: waits for signal 'paid'",
        f"scenario > {run}: signal 'paid'",
        f"{run}: receives signal 'paid': 450",
    ]
    assert re.search(r"(?s)-signal 'paid'-.*receives signal 'paid': 450", failure.explain(200))
    assert f"the test to {run}: signal 'paid'" in drawn_on_page(failure)
    assert "receives signal 'paid': 450" in drawn_on_page(failure)


def test_a_signal_is_not_in_the_trace_of_a_durable_run() -> None:
    run = simulate(paid_durably)
    assert isinstance(run.error, AssertionError)
    assert not [each for each in run.trace if "'paid'" in str(each.subject)]


def test_each_signal_points_to_the_program_that_has_got_it() -> None:
    async def scenario(sim: Simulation) -> None:
        async def pay() -> None:
            for cents in (1, 2, 3):
                await sim.system.signal("paid", cents)

        await asyncio.create_task(pay())
        await sim.system.run_free(order())
        await sim.system.run_free(order())
        raise AssertionError

    assert [row for row in rows(failure_of(scenario)) if ": signal" in row and " > " in row] == [
        "pay#1 > order#1: signal 'paid'",
        "pay#1 > order#2: signal 'paid'",
        "pay#1 > signal 'paid': signal 'paid'",
    ]


def test_the_loser_of_a_race_has_not_received_its_signal() -> None:
    def scenario(sim: Simulation) -> None:
        sim.signal("paid")
        sim.signal("cancelled")
        sim.run(race(free_wait_for_signal("cancelled"), free_wait_for_signal("paid")).named("wait"))
        raise AssertionError

    assert about("receives", failure_of(scenario)) == ["wait#1: receives signal 'paid'"]


def test_a_signal_does_not_show_the_fields_that_the_type_of_its_wait_hides() -> None:
    def scenario(sim: Simulation) -> None:
        sim.signal("card", {"owner": "ada", "number": "4111"})
        sim.run(free_wait_for_signal("card", Card).then(free_sleep(1)))
        raise AssertionError

    report = failure_of(scenario).explain(200)
    assert "receives signal 'card': Card('ada')" in report
    assert "4111" not in report


def in_memory(seconds: float | None, *, is_released: bool = True) -> Any:
    def scenario(sim: Simulation) -> None:
        pool = sim.spawn(Pool, "pool")
        sim.run_all([job(pool, seconds), *([release(pool)] if is_released else [])])
        sim.settle()
        raise AssertionError

    return scenario


def durably(seconds: float | None, *, is_released: bool = True) -> Any:
    async def scenario() -> None:
        async with ActorSystem() as system:
            pool = await system.spawn(Pool, "pool")
            async with Durable(system, "lab.db", [job]) as durable:
                await durable.start(job(ActorRef.at("/pool"), seconds), id="j-7")
                if is_released:
                    await system.run_free(release(pool))
                await durable.result("j-7")
                await asyncio.sleep(1)
                raise AssertionError

    return scenario


@pytest.mark.parametrize(("scenario", "run"), [(in_memory, "job#1"), (durably, "run j-7")])
def test_a_message_is_an_arrow_to_the_run_of_its_inbox(scenario: Any, run: str) -> None:
    failure = failure_of(scenario(None))
    found = about("Device(", failure)
    assert found.index(f"pool > {run}: Device(name='a')") + 1 == found.index(
        f"{run}: receives Device('a')"
    )
    assert "receives Device('a')" in failure.explain()
    assert f"pool to {run}: Device('a')" in drawn_on_page(failure)


@pytest.mark.parametrize(("scenario", "run"), [(in_memory, "job#1"), (durably, "j-7")])
def test_a_late_message_gets_the_column_of_its_inbox(scenario: Any, run: str) -> None:
    failure = failure_of(scenario(3))
    assert about("Device(", failure)[1:] == [f"pool > inbox of {run}: Device('a') unhandled"]
    assert f"inbox of {run}" in failure.explain()
    assert not re.search(r"\bsignal\b", failure.explain())
    assert re.search(rf"pool (to|→) inbox of {run}: Device\('a'\)", drawn_on_page(failure))


def test_the_diagram_follows_a_message_to_its_sender_and_leaves_out_other_runs() -> None:
    @program
    def take(keeper: ActorRef[Any]) -> Do[None, Any]:
        inbox = yield from free_inbox(Device)
        waiters.append(inbox.ref)
        yield from inbox.receive()
        yield from free_ask(keeper, Request(inbox.ref))

    def scenario(sim: Simulation) -> None:
        pool = sim.spawn(Pool, "pool")
        keeper = sim.spawn(Pool, "keeper")
        sim.actor(pool).waiters = waiters
        sim.signal("paid")
        sim.run(order())
        sim.run_all([take(keeper), release(pool)])
        assert not sim.actor(keeper).waiters

    waiters: list[ActorRef[Device]] = []
    failure = failure_of(scenario)
    assert "release#1 > pool: Device(name='a')" in rows(failure)
    assert not about("paid", failure)


def test_the_message_of_a_persistent_actor_comes_from_the_outbox() -> None:
    def scenario(sim: Simulation) -> None:
        assert sim.run(job(virtual(StoredPool, "lab"))) is None

    assert "outbox > job#1: Device(name='a')" in rows(failure_of(scenario))


@pytest.mark.parametrize("scenario", [in_memory, durably])
def test_a_deadlock_names_the_type_of_the_inbox(scenario: Any) -> None:
    failure = failure_of(scenario(None, is_released=False))
    assert isinstance(failure.error, Deadlock)
    report = failure.explain(300)
    assert "waits for a message in the inbox of Device" in report
    assert not re.search(r"\bsignal\b", report)


def test_a_deadlock_does_not_name_an_inbox_whose_wait_has_ended() -> None:
    async def scenario() -> None:
        async with ActorSystem() as system:
            await system.spawn(Pool, "pool")
            async with Durable(system, "lab.db", [job]) as durable:
                await durable.run(job(ActorRef.at("/pool"), 3), id="j-7")
                await asyncio.Event().wait()

    failure = failure_of(scenario)
    assert isinstance(failure.error, Deadlock)
    assert "the run 'j-7' waits for" not in failure.explain(300)


def test_a_crash_sweep_draws_its_signals() -> None:
    def check(result: object) -> None:
        assert result == 0

    failure = crash_sweep(order(), check, signals={"paid": 450}).failure
    assert failure is not None
    assert rows(failure) == [
        "scenario > run: signal 'paid'",
        "run: call abs(-1)",
        "run: waits for signal 'paid'",
        "run: receives signal 'paid': 450",
    ]
    assert "the test to the run: signal 'paid'" in drawn_on_page(failure)


def test_effactor_replay_draws_signals() -> None:
    run = simulate(paid_in_memory)
    report = "\n".join(_replay_report("shop:test", run, whole_trace=False))
    assert "receives signal 'paid': 450" in report
