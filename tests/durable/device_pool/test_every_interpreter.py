"""One workflow value with an inbox has the same result in each interpreter, with no wiring for it.

tests/durable/in_django/with_inboxes.py runs the same cases in Django.
"""

import asyncio
from collections.abc import Callable

import pytest
from durable.device_pool.cases import ACTORS, CASES, WORKFLOWS, Case
from durable.every_engine import ENGINES
from effort import SEED, scaled
from lives import ticking

from effactor import ActorSystem, Durable, Succeeded
from effactor.interpreters import Simulation, dry_run, explore
from effactor.testing import crash_sweep

type Interpreter = Callable[[Case, pytest.FixtureRequest], None]


def live(case: Case, request: pytest.FixtureRequest) -> None:
    async def main() -> object:
        async with ActorSystem(store=request.getfixturevalue("tmp_path") / "lab.db") as system:
            return await ticking(system.run_free(case.workflow))

    assert asyncio.run(main()) == case.result


def simulated(case: Case, _request: pytest.FixtureRequest) -> None:
    def scenario(sim: Simulation) -> None:
        assert sim.run(case.workflow) == case.result

    verdict = explore(scenario, scaled(10), seed=SEED)
    assert verdict.ok, str(verdict)


def one_by_one(messages: list[object]) -> Callable[[object], object]:
    remaining = iter(messages)
    return lambda _wait: next(remaining)


def dry(case: Case, _request: pytest.FixtureRequest) -> None:
    answers = {kind: one_by_one(messages) for kind, messages in case.messages.items()}
    assert dry_run(case.workflow, answers=answers).outcome == Succeeded(case.result)


def swept(case: Case, _request: pytest.FixtureRequest) -> None:
    def check(outcome: object) -> None:
        assert outcome == Succeeded(case.result)

    verdict = crash_sweep(
        case.workflow, check, programs=WORKFLOWS, actors=ACTORS, max_downtime=0, seed=SEED
    )
    assert verdict.ok, str(verdict)


def durable_on(kind: str) -> Interpreter:
    def run(case: Case, request: pytest.FixtureRequest) -> None:
        engine = ENGINES[kind](request)

        async def main() -> object:
            async with (
                ActorSystem() as system,
                Durable(
                    system, engine.where, WORKFLOWS, actors=ACTORS, **engine.options
                ) as durable,
            ):
                return await ticking(durable.run(case.workflow, id=engine.id))

        assert asyncio.run(main()) == case.result

    return run


@pytest.mark.parametrize("case", CASES.values(), ids=list(CASES))
@pytest.mark.parametrize(
    "interpreter",
    [
        pytest.param(live, id="run_free"),
        pytest.param(simulated, id="simulator", marks=pytest.mark.search),
        pytest.param(dry, id="dry_run"),
        pytest.param(swept, id="crash_sweep", marks=pytest.mark.search),
        pytest.param(durable_on("sqlite"), id="sqlite", marks=pytest.mark.process),
        pytest.param(durable_on("postgres"), id="postgres", marks=pytest.mark.process),
        pytest.param(durable_on("temporal"), id="temporal", marks=pytest.mark.process),
    ],
)
def test_a_workflow_with_an_inbox_has_its_result(
    interpreter: Interpreter, case: Case, request: pytest.FixtureRequest
) -> None:
    interpreter(case, request)
