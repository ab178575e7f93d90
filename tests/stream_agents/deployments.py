"""`Deployment`: the workers of one stream app, on each broker and in each world."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack
from functools import partial
from typing import TYPE_CHECKING, Any, Final

import pytest
from kafka_servers import new_name
from waiting import eventually
from worlds import ONE_OF_EACH

from effactor.brokers import KafkaBroker, MemoryBroker
from effactor.stream_agents import App
from effactor.topics import Broker

if TYPE_CHECKING:
    from _pytest.mark import ParameterSet


type Scenario = Callable[[Deployment], Awaitable[None]]
type Deploy = Callable[[Scenario], None]

_SERVERS: Final = {"kafka": "kafka_server"}
_LIVE, _SIMULATED = ONE_OF_EACH


class Deployment:
    """Makes apps of one id, each with its own connection to one broker, and stops them at the end.

    Attributes:
        id: The id of the apps. The names of all topics should begin with it.
        is_kafka: Whether the broker is Kafka, where time is real.
        connect: Returns the broker for one more worker.
    """

    def __init__(self, connect: Callable[[], Broker], *, is_kafka: bool = False) -> None:
        self.id = new_name() if is_kafka else "shop"
        self.is_kafka = is_kafka
        self.connect = connect
        self._stack = AsyncExitStack()

    def app(self, **options: Any) -> App:
        """Return an app that has not started."""
        app = App(self.id, broker=self.connect(), **options)
        self._stack.push_async_callback(app.stop)
        return app

    async def run(self, scenario: Scenario) -> None:
        """Run a scenario. Agents may end in it."""
        loop = asyncio.get_running_loop()
        handler = loop.get_exception_handler()
        loop.set_exception_handler(lambda _loop, _context: None)
        try:
            async with self._stack:
                await scenario(self)
        finally:
            loop.set_exception_handler(handler)


async def reason_for_end(app: App) -> str:
    """Wait until an agent of a running app has ended for good, and return why."""
    await eventually(lambda: app._connected().ended is not None)
    return str(app._connected().ended)


def brokers(*names: str) -> list[ParameterSet]:
    """Return the parameters for `deploy`: memory, and the named servers."""
    return [
        pytest.param((_LIVE, "memory"), id="memory"),
        pytest.param((_SIMULATED, "memory"), id="simulated"),
        *(pytest.param((_LIVE, name), id=name, marks=pytest.mark.process) for name in names),
    ]


def deploy(request: pytest.FixtureRequest) -> Deploy:
    """Return what runs a scenario on the broker of a fixture whose parameters are `brokers`."""
    world, name = request.param
    server: Any = request.getfixturevalue(_SERVERS[name]) if name in _SERVERS else None

    async def run(scenario: Scenario, _system: object = None) -> None:
        memory = MemoryBroker()

        def connect() -> Broker:
            if name == "kafka":
                return KafkaBroker(server.address)
            return memory

        await Deployment(connect, is_kafka=name == "kafka").run(scenario)

    if name == "kafka":
        return lambda scenario: asyncio.run(run(scenario))
    return lambda scenario: world.run(partial(run, scenario))
