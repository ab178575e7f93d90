"""A `main` that makes its own engine runs with `asyncio.run` and in the simulator."""

import asyncio
from collections.abc import Callable, Coroutine
from dataclasses import dataclass
from typing import Any

import pytest

from effactor.compat.autogen import (
    AgentId,
    DefaultTopicId,
    LocalAgentEngine,
    MessageContext,
    RoutedAgent,
    default_subscription,
    message_handler,
)
from effactor.interpreters import simulate

type Main = Callable[[], Coroutine[Any, Any, list[int]]]


@dataclass
class Call:
    floor: int


@default_subscription
class Lift(RoutedAgent):
    def __init__(self, stops: list[int]) -> None:
        super().__init__("goes where it is called")
        self.stops = stops

    @message_handler
    async def go(self, message: Call, ctx: MessageContext) -> None:
        self.stops.append(message.floor)


async def started_engine(stops: list[int]) -> LocalAgentEngine:
    engine = LocalAgentEngine()
    await Lift.register(engine, "lift", lambda: Lift(stops))
    engine.start()
    return engine


async def send_a_call() -> list[int]:
    stops: list[int] = []
    engine = await started_engine(stops)
    await engine.send_message(Call(3), recipient=AgentId("lift", "east"))
    await engine.stop()
    return stops


async def publish_a_call() -> list[int]:
    stops: list[int] = []
    engine = await started_engine(stops)
    await engine.publish_message(Call(3), DefaultTopicId())
    await engine.stop_when_idle()
    return stops


@pytest.mark.parametrize("main", [send_a_call, publish_a_call])
def test_a_message_is_handled_before_the_script_ends(main: Main) -> None:
    assert asyncio.run(main()) == [3]
    run = simulate(main)
    assert run.ok
    assert run.value == [3]
