"""What is said of how an agent runs is done; what is no agent is refused at once."""

import asyncio
from typing import Any, Generic, TypeVar

import pytest
from worlds import World, in_one_world

from effactor import Actor, ActorRef, ActorSystem, MemoryMailbox, OneForOneStrategy
from effactor.actors import SupervisorStrategy
from effactor.agents import AgentActor, AgentSystem, Assignment, Task
from effactor.errors import MailboxFull, Timeout
from effactor.flow import agent

T = TypeVar("T")


class Careful(AgentActor[str, str]):
    """Takes a second, and fails if it is asked to."""

    async def execute(self, input: str) -> str:
        await asyncio.sleep(1)
        if input == "fail":
            raise ValueError(input)
        return input


class Lenient(Actor[str]):
    """Has an agent that may be restarted once."""

    def supervisor_strategy(self) -> SupervisorStrategy:
        return OneForOneStrategy(max_restarts=1, within_seconds=60)

    async def on_receive(self, message: str) -> ActorRef[Assignment[str, str]]:
        return await self.context.spawn(Careful, message)


async def test_an_agent_has_the_mailbox_that_it_was_given(system: ActorSystem) -> None:
    agents = AgentSystem(system)
    ref = await agents.spawn(Careful, "careful", mailbox=MemoryMailbox(1, "reject"))
    first = asyncio.ensure_future(ref.ask(Task("first")))
    await asyncio.sleep(0.5)
    await ref.tell(Task("second"))
    with pytest.raises(MailboxFull):
        await ref.ask(Task("third"))
    assert (await first).output == "first"


def test_an_agent_is_restarted_as_often_as_its_parent_says(world: World) -> None:
    async def body(system: ActorSystem) -> list[bool]:
        parent = await system.spawn(Lenient)
        ref: ActorRef[Assignment[str, str]] = await parent.ask("careful")
        alive: list[bool] = []
        for _ in range(2):
            with pytest.raises(ValueError, match="fail"):
                await ref.ask(Task("fail"))
            await asyncio.sleep(1)
            alive.append(ref.is_alive)
        return alive

    assert world.run(body) == [True, False]


@in_one_world
async def test_a_class_that_only_has_an_execute_is_refused_at_once(system: ActorSystem) -> None:
    class Plain:
        async def execute(self, text: str) -> str:
            return text

    plain: Any = Plain

    agents: Any = AgentSystem(system)
    with pytest.raises(TypeError, match="Plain is not an agent: derive it from AgentActor"):
        agents.run(plain, "a")
    with pytest.raises(TypeError, match="Plain is not an agent: derive it from AgentActor"):
        agent(plain)
    with pytest.raises(TypeError, match=r"Plain'> must return an Actor"):
        await agents.spawn(plain)


@pytest.mark.parametrize(
    ("setting", "value", "error", "says"),
    [
        (
            "card",
            "x",
            TypeError,
            r"Odd: card must be an AgentCard, got 'x'; write card = AgentCard\(",
        ),
        (
            "time_limit",
            "5",
            TypeError,
            "Odd: time_limit must be a number of seconds or a timedelta, got '5'",
        ),
        ("time_limit", -5, ValueError, "Odd: time_limit must be a finite number of seconds >= 0"),
        ("retries", "twice", TypeError, "Odd: retries must be a Schedule or a number of"),
        ("retries", -1, ValueError, "Odd: retries must be a whole number >= 0, got -1"),
        ("retries", True, TypeError, "Odd: retries must be a Schedule or a number of"),
    ],
)
def test_a_class_with_a_wrong_setting_is_refused_when_it_is_made(
    setting: str, value: object, error: type[Exception], says: str
) -> None:
    with pytest.raises(error, match=says):
        type("Odd", (AgentActor,), {setting: value})


async def test_the_limit_of_an_agents_tasks_may_be_a_property_and_its_error_names_the_agent(
    system: ActorSystem,
) -> None:
    class Hasty(Careful):
        @property
        def time_limit(self) -> float:  # type: ignore[override]  # pyright: ignore[reportIncompatibleVariableOverride]
            return 0.5

    with pytest.raises(Timeout, match=r"^the task of Hasty did not end within 0.5 s"):
        await AgentSystem(system).run(Hasty, "a")


def test_a_card_has_the_types_that_a_class_gives_its_generic_base() -> None:
    class Summary(AgentActor[T, str], Generic[T]):
        pass

    class OfNumbers(Summary[int]):
        pass

    card = OfNumbers.describe()
    assert (card.input_type, card.output_type) == (int, str)
