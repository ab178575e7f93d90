"""Mixtures of agents, whose proposers may fail or hang, have one answer wherever they run."""

import asyncio
from collections import Counter
from typing import Any

import pytest
from worlds import World, in_one_world

from effactor import ActorSystem
from effactor.agents import AgentActor, AgentSystem
from effactor.errors import AskTimeout, BranchesFailed, Timeout
from effactor.flow import Flow, QuorumResult, Registry, agent, from_dict, pure, to_dict
from effactor.interpreters import simulate
from effactor.moa import Directed, LayerOutput, MoASystem, moa_layer, moa_tree


class Says(AgentActor[Any, str]):
    """Proposes what it got."""

    async def execute(self, input: Any) -> str:
        if input.__class__ is Directed:
            return f"{input.input}, {input.directive}"
        return f"{input}!"


class Broken(AgentActor[Any, str]):
    """Fails."""

    async def execute(self, input: Any) -> str:
        raise ValueError(input)


class Hangs(AgentActor[Any, str]):
    """Never answers."""

    async def execute(self, input: Any) -> str:
        await asyncio.Event().wait()
        raise AssertionError


class Steers(AgentActor[QuorumResult[str], LayerOutput[str]]):
    """Tells the next layer what went wrong."""

    async def execute(self, input: QuorumResult[str]) -> LayerOutput[str]:
        failures = " and ".join(type(error).__name__ for error in input.failed)
        return LayerOutput("".join(input.succeeded), f"mind {failures}")


class Joins(AgentActor[QuorumResult[str], str]):
    """Answers all proposals."""

    async def execute(self, input: QuorumResult[str]) -> str:
        return "; ".join(input.succeeded)


mixture = moa_tree([moa_layer([Says, Hangs, Broken], Steers, 1, 0.01), moa_layer([Says], Joins)])
ANSWER = "tea!, mind Timeout and ValueError"


def test_a_mixture_answers_the_same_wherever_it_runs() -> None:
    async def everywhere() -> list[Any]:
        alone = MoASystem()
        answers = [await alone.run(mixture, "tea")]
        await alone.shutdown()
        async with AgentSystem() as agents:
            answers.append(await agents.run_flow(mixture, "tea"))
        async with ActorSystem() as system:
            answers.append(await system.run_free(mixture.to_program("tea")))
        return answers

    assert asyncio.run(everywhere()) == [ANSWER] * 3
    assert simulate(mixture.to_program("tea")).value == ANSWER


async def test_a_run_that_is_followed_has_a_time_limit(system: ActorSystem) -> None:
    run = MoASystem(AgentSystem(system)).run_stream(agent(Hangs), "tea", timeout=1)
    with pytest.raises(AskTimeout):
        await run


async def test_every_proposer_is_followed_to_its_end(system: ActorSystem) -> None:
    mixtures = MoASystem(AgentSystem(system))
    run = mixtures.run_stream(mixture, "tea", "named", timeout=99, credits=99)
    assert run.run_id == "named"
    seen = Counter[str]([event.type async for event in run])
    assert run.result.output == ANSWER
    assert system.actors() == {}
    assert seen == {
        "task_started": 7,
        "task_completed": 5,
        "task_failed": 1,
        "task_cancelled": 1,
    }


async def test_too_few_proposals_fail_with_all_reasons(system: ActorSystem) -> None:
    tree = moa_tree([moa_layer([Says, Hangs, Broken], Joins, min_success=2, timeout=1)])
    answer = MoASystem(AgentSystem(system)).run(tree, "tea")
    [group] = await asyncio.gather(answer, return_exceptions=True)
    assert type(group) is BranchesFailed
    assert [type(error) for error in group.exceptions] == [Timeout, ValueError]


@pytest.mark.parametrize(
    ("directive", "answer"), [(0, "tea, 0"), ("", "tea, "), (False, "tea, False"), (None, "tea!")]
)
def test_the_next_layer_heeds_any_directive_but_none(directive: Any, answer: str) -> None:
    def steer(_: Any) -> LayerOutput[str]:
        return LayerOutput("tea", directive)

    tree = moa_tree([moa_layer([Says], pure(steer)), moa_layer([Says], Joins)])
    assert simulate(tree.to_program("water")).value == answer


async def test_the_last_layer_may_be_any_flow(system: ActorSystem) -> None:
    def shout(output: Any) -> Any:
        return output.result.upper()

    tree = moa_tree([moa_layer([Says], Joins), pure(shout)])
    assert await MoASystem(AgentSystem(system)).run(tree, "tea") == "TEA!"


def test_wrong_parts_are_refused_with_what_to_write() -> None:
    layer: Any = moa_layer([Says], Joins)
    says: Any = Says
    with pytest.raises(TypeError, match=r"moa_layer: proposers must be a list, .* write \[...\]"):
        moa_layer(says, Joins)
    with pytest.raises(TypeError, match=r"moa_tree: layers must be a list, .* write \[...\]"):
        moa_tree(layer)
    with pytest.raises(ValueError, match="moa_layer: timeout must be a finite number"):
        moa_layer([Says], Joins, timeout=-1)


@in_one_world
async def test_what_is_no_flow_is_refused_before_it_runs(system: ActorSystem) -> None:
    agents: Any = AgentSystem(system)
    with pytest.raises(TypeError, match=r"run_flow: flow must be a Flow, .* agent\(Says\)"):
        await agents.run_flow(Says, "tea")
    with pytest.raises(TypeError, match="run_flow: flow must be a Flow"):
        await agents.run_flow(Flow, "tea")  # the class has a `to_program`, too
    with pytest.raises(TypeError, match="run_flow_stream: flow must be a Flow"):
        agents.run_flow_stream(Says, "tea")


def test_a_written_mixture_names_its_steps_by_the_public_module() -> None:
    mixture = moa_tree([moa_layer([Says], Says)])
    written = to_dict(mixture)
    assert written["flow"][0] == {"pure": "effactor.moa:directed"}
    assert written["flow"][-2:] == [{"map": "effactor.moa:output"}, {"map": "effactor.moa:result"}]
    assert from_dict(written, Registry(Says=Says)) == mixture


async def test_a_layer_and_a_run_take_their_arguments_by_keyword(world: World) -> None:
    layer = moa_layer(proposers=[Says, Hangs, Says], aggregator=Joins, min_success=2, timeout=3.0)
    mixtures = MoASystem()
    assert await mixtures.run(moa_tree([layer]), input="tea") == "tea!; tea!"
    await mixtures.shutdown()
