"""One flow of agent classes and a function: an `AgentSystem` runs it, and it is saved and drawn."""

from worlds import World

from effactor import ActorSystem
from effactor.agents import AgentActor, AgentSystem
from effactor.flow import agent, at_least, from_dict, to_dict, to_mermaid
from effactor.flow.quorum import QuorumResult


class Train(AgentActor[str, int]):
    async def execute(self, input: str) -> int:
        if input == "Malta":
            raise LookupError("no rails")
        return 80


class Hotel(AgentActor[str, int]):
    async def execute(self, input: str) -> int:
        return 120


class Quote(AgentActor[int, str]):
    async def execute(self, input: int) -> str:
        return f"{input} euros"


class Apology(AgentActor[Exception, str]):
    async def execute(self, input: Exception) -> str:
        return f"sorry, {input}"


def total(prices: tuple[int, int]) -> int:
    return sum(prices)


PRICE = agent(Train).zip(agent(Hotel)).map(total)
OFFER = PRICE.flat_map(agent(Quote)).recover_with(agent(Apology))
PARTS = {part.__name__: part for part in (Train, Hotel, total, Quote, Apology)}


async def test_an_agent_system_runs_a_flow_and_its_recovery(world: World) -> None:
    async with AgentSystem(ActorSystem()) as agents:
        assert await agents.run_flow(OFFER, "Ghent") == "200 euros"
        assert await agents.run_flow(OFFER, "Malta") == "sorry, no rails"


async def test_a_quorum_has_the_outputs_and_the_errors(system: ActorSystem) -> None:
    two_prices = at_least(2, agent(Hotel), agent(Train), agent(Hotel))
    quorum = await AgentSystem(system).run_flow(two_prices, "Malta")
    assert isinstance(quorum, QuorumResult)
    assert quorum.succeeded == (120, 120)
    assert [str(error) for error in quorum.failed] == ["no rails"]


def test_a_plain_dict_names_the_parts_of_a_saved_flow() -> None:
    assert from_dict(to_dict(OFFER), PARTS) == OFFER


def test_a_drawing_names_each_part() -> None:
    drawing = to_mermaid(OFFER)
    assert [name for name in PARTS if name not in drawing] == []
