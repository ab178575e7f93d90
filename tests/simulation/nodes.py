"""An actor in which a test can run any code, for the tests of ownership and of the network."""

import inspect
from collections.abc import Callable
from typing import Any, Literal

import pytest

from effactor import Actor, ActorRef
from effactor.interpreters import explore

type Order = Literal["any", "asyncio"]

ORDERS = pytest.mark.parametrize("order", ["any", "asyncio"])


class Node(Actor[Any]):
    """Calls *start* when it starts, and each function that it receives."""

    def __init__(self, start: Callable[[], object] = lambda: None) -> None:
        self.begin = start

    async def on_started(self) -> None:
        self.started = await self.on_receive(self.begin)

    async def on_receive(self, message: Any) -> Any:
        result = message()
        return await result if inspect.iscoroutine(result) else result


async def inside(node: ActorRef[Any], function: Callable[[], object]) -> Any:
    return await node.ask(function, timeout=None)


def passes(scenario: Any, order: Order = "any", schedules: int = 5) -> None:
    verdict = explore(scenario, order=order, schedules=schedules, max_delay=0)
    assert verdict.ok, str(verdict)
