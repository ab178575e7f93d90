"""Every law of programs holds for every interpreter that ships."""

from itertools import count
from typing import Any

import pytest
from by_hand import stepping, virtual
from effort import scaled
from hypothesis import assume
from hypothesis import strategies as st
from lives import as_main, process
from programs.law_suite.effects import Add, Take, is_replay
from programs.law_suite.interpreter import Interpreter
from programs.law_suite.law import Law
from programs.law_suite.observing import observe as behavior_of
from programs.law_suite.suite import program_laws
from worlds import ONE_OF_EACH, World

from effactor import (
    ActorSystem,
    Do,
    Program,
    free_call,
    free_log,
    free_now,
    free_random,
    free_self,
    perform,
    program,
    pure,
)
from effactor.interpreters import simulate
from effactor.programs import Exit
from effactor_interpreters.durable.interpreter import observe
from effactor_interpreters.fibers.outcomes import WorkflowRefused


def within(world: World) -> Interpreter:
    """Run it as a run of an actor system."""

    def interpret(program: Program[Any, Any]) -> Exit[Any, Any]:
        async def body(system: ActorSystem) -> Exit[Any, Any]:
            outcome: Exit[Any, Any] = await system.run_free(program.exit())
            return outcome

        return world.run(body)

    return interpret


class AnswersFail:
    """The operator of a run whose fork has raised. It answers at once, so there is no replay."""

    def on_reaction(self, machine: object, event: object) -> None:
        pass

    async def before_step(self, run: str, step: object) -> None:
        pass

    async def perform(self, machine: object, step: object, attempt: Any) -> Any:
        return await attempt()

    def should_fail(self, raised: object) -> bool:
        return True

    def should_resume(self, raised: object) -> bool:
        return False


def durable(program: Program[Any, Any]) -> Exit[Any, Any]:
    """Run it durably. No restart: the ledger of a law sees only the first run of its program."""
    exits: list[Exit[Any, Any]] = []
    executions = count()

    def begin(_: None) -> Program[Any, Any]:
        is_replay.set(next(executions) > 0)
        return program

    async def scenario() -> None:
        main = as_main(pure(None).bind(begin).exit().map(exits.append))
        async with process(main) as engine:
            observe(engine, AnswersFail())
            await engine.run(main(), id="r")

    error = simulate(scenario, jitter=0).error
    # A durable run refuses such a program, so no law speaks of it there.
    # If it refuses the finalizer too, the error is a group of refusals.
    if error is not None:
        assume(BaseExceptionGroup("", [error]).split(WorkflowRefused)[1] is not None)
    assert error is None
    return exits[0]


def seven() -> int:
    return 7


# Operations whose answers do not depend on when they are performed.
operations: st.SearchStrategy[Program[Any, Any]] = st.sampled_from(
    [
        free_call(seven),
        free_random().map(bool),
        free_now().map(type),
        free_self().map(type),
        free_log("debug", "of a law"),
    ]
)

NOT_DURABLE = {
    # A durable run refuses a step in `finally`.
    "resources: finally in a program function equals ensure",
    # A durable run is stuck at the error of a cleanup, and no `exit()` outside of it sees that.
    "resources: the other finalizers run after a defect in a finalizer",
    "concurrency: race raises the defect of an interrupted program",
}
DURABLE_LAWS = tuple(
    law
    for law in program_laws(durable, operations=st.just(free_call(seven)))
    if str(law) not in NOT_DURABLE
)

# Each with the examples of a quick run: more of those that are quick.
INTERPRETERS: dict[str, tuple[tuple[Law, ...], int]] = {
    "virtual": (program_laws(virtual, waits=False), 6),
    "stepping": (program_laws(stepping), 4),
    "durable": (DURABLE_LAWS, 2),
    # Their programs ask no actors, so the other worlds would do the same.
    **{
        world.name: (program_laws(within(world), operations=operations), 3) for world in ONE_OF_EACH
    },
}


@pytest.mark.search
@pytest.mark.parametrize(
    ("interpreter", "law"),
    [
        pytest.param(name, law, id=f"{name}-{law}")
        for name, (laws, _) in INTERPRETERS.items()
        for law in laws
    ],
)
def test_every_law_holds(interpreter: str, law: Law) -> None:
    _, quick = INTERPRETERS[interpreter]
    law(scaled(quick))


def test_the_replay_that_looks_for_a_catch_does_not_change_the_ledger() -> None:
    @program
    def overdraws() -> Do[int, Any, Any]:
        return (yield from perform(Add(1)).then(perform(Take(2))).ensure(pure(0)))

    cleans_up = pure(0).ensure(overdraws().exit())
    assert behavior_of(cleans_up, durable) == behavior_of(cleans_up, virtual)
