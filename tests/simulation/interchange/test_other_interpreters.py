"""A program whose result depends on no order has the live result in each other interpreter."""

from dataclasses import dataclass
from random import Random
from typing import Any, Final

import pytest
from effort import seeds
from lives import as_main
from worlds import Live

from effactor import (
    Actor,
    ActorSystem,
    Message,
    Program,
    fail,
    free_ask,
    free_sleep,
    free_tell,
    gather,
    pure,
    race,
    traverse,
    virtual,
    zip_,
)
from effactor.actors import Ask, Tell
from effactor.durable import Durable
from effactor.interpreters import Request, dry_run, simulate, step
from effactor.programs import Sleep, never
from effactor_interpreters.fibers.synchronous import answer_of

AnyProgram = Program[Any, Any]

HOUR: Final = 3600


@dataclass(frozen=True)
class Add(Message[int]):
    counter: str
    amount: int


class Counter(Actor[Add]):
    total = 0

    def on_receive(self, message: Add) -> int:
        self.total += message.amount
        return self.total


def drawn(random: Random, name: str, depth: int) -> AnyProgram:
    """Draw a program over the counter of this name. Each branch gets a counter of its own."""
    add = Add(name, random.randrange(5))
    counter = virtual(Counter, name)
    if not depth:
        asking = free_ask(counter, add, timeout=random.choice([None, HOUR]))
        return random.choice(
            [asking, asking, free_tell(counter, add), free_sleep(1), pure(1), fail("planted")]
        )
    first, second = (drawn(random, name, depth - 1) for _ in range(2))
    # Without the depth in its name, `right` could share a counter with a branch inside `first`.
    names = (f"{name}{side}{depth}" for side in "lr")
    left, right = (drawn(random, each, random.randrange(depth)).attempt() for each in names)
    return random.choice(
        [
            first.bind(lambda one: second.map(lambda other: (one, other))),
            first.attempt().map(repr).bind(lambda one: second.map(lambda other: (one, other))),
            first.lash(lambda _: second),
            first.ensure(second.attempt()),
            drawn(random, name, 0).retry(1),  # a durable run repeats only one step
            first.timeout(HOUR),
            never().timeout(2).lash(lambda _: first),
            race(first, never()),
            gather([left, right]).map(repr),
            zip_(first, right).map(repr),
            traverse([left, right], lambda branch: branch, 1).map(repr),
        ]
    )


def program_of(seed: int) -> Program[str]:
    whole = drawn(Random(seed), "c", 3).attempt()
    last_look = free_ask(virtual(Counter, "c"), Add("c", 0))
    return (
        whole.bind(lambda result: last_look.map(lambda total: f"{result} {total}"))
        .attempt()
        .map(repr)
    )


class Totals(dict[str, int]):
    """The counters, for the interpreters that run no actors."""

    def add(self, message: Add) -> int:
        self[message.counter] = self.get(message.counter, 0) + message.amount
        return self[message.counter]

    def answer(self, operation: object) -> int | None:
        if not isinstance(operation, Ask | Tell):
            return None
        total = self.add(operation.message)
        return total if isinstance(operation, Ask) else None


def in_a_dry_run(program: Program[str]) -> str:
    totals = Totals()
    outcome = dry_run(program, answers={Add: totals.add, Tell: totals.answer}).outcome
    assert outcome is not None
    return answer_of(outcome)


def step_by_step(program: Program[str]) -> str:
    """Answer messages at once, and else the sleep that ends first."""
    totals = Totals()
    stepped = step(program)
    now = 0.0
    due: dict[Request, float] = {}
    while stepped.outcome is None:
        for request in stepped.requests:
            seconds = request.operation.seconds if isinstance(request.operation, Sleep) else 0
            due.setdefault(request, now + seconds)
        request = min(stepped.requests, key=due.__getitem__)
        now = due[request]
        request.answer(totals.answer(request.operation))
    return answer_of(stepped.outcome)


def durably(program: Program[str]) -> str:
    main = as_main(program)

    async def scenario() -> Any:
        async with (
            ActorSystem() as system,
            Durable(system, "shop.db", [main], actors=[Counter]) as durable,
        ):
            return await durable.run(main(), id="r")

    run = simulate(scenario)
    assert run.ok, run.error
    return str(run.value)


def live(program: Program[str]) -> str:
    return Live().run(lambda system: system.run_free(program))


@pytest.mark.search
def test_the_simulator_a_dry_run_step_and_a_durable_run_give_the_live_result() -> None:
    for seed in seeds(60):
        program = program_of(seed)
        expected = live(program)
        assert simulate(program, seed).value == expected, seed
        assert in_a_dry_run(program) == expected, seed
        assert step_by_step(program) == expected, seed
        assert durably(program) == expected, seed
