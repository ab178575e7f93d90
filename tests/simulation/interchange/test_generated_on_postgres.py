"""What concurrent clients of a durable run get from a real Postgres, the simulator tries.

A durable run has too many steps to try all orders, so these scenarios compare only the answers
that the clients get, and search random orders for them.
"""

import asyncio
import logging
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from random import Random
from typing import Any, Final, Literal

import pytest
from effort import seeds
from waiting import until

from effactor import ActorSystem, Do, free_call, free_run_child, free_wait_for_signal, program
from effactor.durable import Durable
from effactor_interpreters.simulation.choices.conditions import Conditions
from effactor_interpreters.simulation.events.events import SimulatedEvent
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.simulation.scenario.run import MAX_STEPS, Setup

Request = Literal["start", "start as child", "signal", "look"]

_MOST_RUNS: Final = 20_000  # a busy server has given answers that took nearly 8,000 runs

_opened: list[Durable] = []


@program
def receiver() -> Do[Any, Any, Any]:
    return (yield from free_wait_for_signal("go"))


@program
def parent(run: str) -> Do[Any, Any, Any]:
    child = yield from free_run_child(receiver(), id=run).fork()
    answer = yield from free_call(send, "signal", run, "parent")
    yield from child.join()
    return answer


async def send(request: Request, run: str, sender: str) -> str:
    durable = _opened[-1]
    try:
        match request:
            case "start":
                await durable.start(receiver(), id=run)
            case "start as child":
                await durable.start(parent(run), id=f"parent of {run}")
            case "signal":
                await durable.signal(run, "go", sender, key=sender)
            case "look":
                await durable.status(run)
    except LookupError:
        return "no such run"
    return "done"


@dataclass(frozen=True)
class Scenario:
    """Clients that send requests about one run. Exactly one of the requests starts that run."""

    run: str
    clients: list[list[Request]]

    async def _answers_of(self, number: int) -> list[str]:
        return [await send(each, self.run, f"client {number}") for each in self.clients[number]]

    async def _has_started(self) -> bool:
        return await send("look", self.run, "the test") == "done"

    async def play(self, url: str, other_runs: int = 0) -> list[object]:
        async with ActorSystem() as system, Durable(system, url, [receiver, parent]) as durable:
            _opened[:] = [durable]
            load = asyncio.gather(
                *(send("start", f"{self.run}+{n}", "") for n in range(other_runs))
            )
            clients = map(self._answers_of, range(len(self.clients)))
            answers: list[object] = [*await asyncio.gather(*clients)]
            await load
            await until(self._has_started)
            await send("signal", self.run, "the test")
            answers.append(await durable.result(self.run))
            if any("start as child" in client for client in self.clients):
                answers.append(await durable.result(f"parent of {self.run}"))
        return answers


def scenario_of(seed: str) -> Scenario:
    random = Random(seed)
    starts: list[Request] = ["start", "start", "start as child"]
    others: list[Request] = ["signal", "signal", "look"]
    clients = [
        random.choices(others, k=random.choice((1, 2))) for _ in range(random.choice((2, 3)))
    ]
    random.choice(clients)[0] = random.choice(starts)
    return Scenario(f"run {seed}", clients)


def simulated_answers(scenario: Scenario, conditions: Conditions, seed: int) -> object:
    random = Random(seed // 2)
    deviation_rate = random.choice((0.05, 0.2, 0.5, 1))
    priorities: defaultdict[object, float] = defaultdict(random.random)

    def choose(position: int, options: Sequence[SimulatedEvent]) -> int:
        # A busy server can delay one statement for many steps. Independent choices almost never do
        # that, so in every second run each event keeps a random priority until it happens.
        if seed % 2:
            return max(range(len(options)), key=lambda index: priorities[options[index].key])
        return random.randrange(len(options)) if random.random() < deviation_rate else 0

    async def play(_sim: object) -> object:
        return await scenario.play("postgresql://db.example/shop")

    run = Setup(play, 0, MAX_STEPS, conditions).run(choose)
    assert run.ok, run.error
    return run.value


@pytest.mark.parametrize("count", [3, pytest.param(15, marks=pytest.mark.campaign)])
@pytest.mark.parametrize("other_runs", [0, 6], ids=["idle", "loaded"])
@pytest.mark.parametrize("order", ["any", "asyncio"])
def test_the_answers_of_a_real_postgres_are_those_of_a_simulated_order(
    postgres_url: str,
    order: Literal["any", "asyncio"],
    other_runs: int,
    count: int,
    caplog: pytest.LogCaptureFixture,
) -> None:
    caplog.set_level(logging.ERROR, "effactor.durable")  # each run ends with unread signals
    conditions = Conditions(order=order, max_delay=0)
    for seed in seeds(count):
        scenario = scenario_of(f"{order} {other_runs} {count} {seed}")
        live = asyncio.run(scenario.play(postgres_url, other_runs))
        with guarded():
            simulated = (simulated_answers(scenario, conditions, n) for n in range(_MOST_RUNS))
            assert live in simulated, scenario
