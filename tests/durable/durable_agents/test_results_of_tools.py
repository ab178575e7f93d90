"""The form in which a tool's result stands in the messages of a `PydanticAgent`."""

from dataclasses import dataclass
from typing import Any, override

import pytest
from lives import life, simulated
from pydantic import BaseModel
from pydantic_ai import Agent, ToolReturn, ToolReturnPart
from pydantic_ai.models.test import TestModel

from effactor import ActorSystem
from effactor.agents import PydanticAgent
from effactor.flow import agent

pytestmark = pytest.mark.process


@dataclass
class Price:
    cents: int


class Source(BaseModel):
    shop: str


async def price() -> Price:
    return Price(250)


async def source() -> ToolReturn:
    return ToolReturn(Source(shop="tea house"), metadata=Price(250))


class Shopper(PydanticAgent[str, Any]):
    agent = Agent(TestModel(), tools=[price, source])

    @override
    async def execute(self, input: str, /) -> list[str]:
        messages = (await self.run(input)).all_messages()
        parts = [part for message in messages for part in message.parts]
        returns = [part for part in parts if isinstance(part, ToolReturnPart)]
        return [f"{part.content!r} {part.metadata!r}" for part in returns]


@simulated
async def test_results_and_metadata_are_plain_json_in_the_first_attempt_of_a_durable_run() -> None:
    assert await life(agent(Shopper).to_program("go")) == [
        "{'cents': 250} None",
        "{'shop': 'tea house'} {'cents': 250}",
    ]


async def test_results_and_metadata_keep_their_classes_outside_of_a_durable_run() -> None:
    async with ActorSystem() as system:
        assert await system.run_free(agent(Shopper).to_program("go")) == [
            "Price(cents=250) None",
            "Source(shop='tea house') Price(cents=250)",
        ]
