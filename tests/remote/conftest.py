"""Systems that stand for processes, over a real server in the live world, and over its model."""

from __future__ import annotations

from collections.abc import Callable, Coroutine
from typing import Any, TypeAlias

import pytest
from redis_servers import RedisServer, VirtualTime, new_prefix
from worlds import ONE_OF_EACH, World

from effactor import ActorSystem
from effactor.interpreters import RedisBroker, RedisModel

Connect: TypeAlias = Callable[[], RedisBroker]
"""Returns a broker for one more process."""

Run: TypeAlias = Callable[[Callable[[Connect], Coroutine[Any, Any, Any]]], Any]


def _over_model(_: pytest.FixtureRequest) -> Connect:
    model = RedisModel()
    return lambda: RedisBroker(model)


def _over_server(request: pytest.FixtureRequest) -> Connect:
    server: RedisServer = request.getfixturevalue("redis_server")
    time = VirtualTime(server)
    prefix = new_prefix()
    return lambda: RedisBroker(time, prefix=prefix)


LIVE, SIMULATED = ONE_OF_EACH


@pytest.fixture(
    params=[
        pytest.param((LIVE, _over_server), marks=pytest.mark.process),
        pytest.param((LIVE, _over_model), marks=pytest.mark.campaign),
        (SIMULATED, _over_model),
    ],
    ids=["live-redis", "live-model", "simulated-model"],
)
def run(request: pytest.FixtureRequest) -> Run:
    """Run a scenario that gets a function, which returns a broker for one more process."""
    world: World = request.param[0]
    new_connect: Callable[[pytest.FixtureRequest], Connect] = request.param[1]

    def over_a_server(scenario: Callable[[Connect], Coroutine[Any, Any, Any]]) -> Any:
        async def body(_: ActorSystem) -> Any:
            return await scenario(new_connect(request))

        return world.run(body)

    return over_a_server
