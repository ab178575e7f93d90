"""A protocol gets no data before the call that makes its transport returns, live or simulated."""

import asyncio
import socket
from collections.abc import Awaitable, Callable
from typing import Literal, override

import pytest
from effort import SEED, scaled

from effactor import Actor, ActorSystem
from effactor.interpreters import explore

ANY_PORT = ("127.0.0.1", 0)


class Receiver(asyncio.Protocol, asyncio.DatagramProtocol):
    """Takes its transport from the result of the call, and not from `connection_made`."""

    def __init__(self) -> None:
        self.transport: asyncio.BaseTransport | None = None
        self.had_transport = asyncio.get_running_loop().create_future()

    @override
    def data_received(self, data: bytes) -> None:
        self.had_transport.set_result(self.transport is not None)

    @override
    def datagram_received(self, data: bytes, addr: object) -> None:
        self.data_received(data)

    async def check(self) -> None:
        assert await self.had_transport
        assert self.transport is not None
        self.transport.close()
        await asyncio.sleep(0)


async def a_datagram_waits() -> None:
    loop = asyncio.get_running_loop()
    receiver = Receiver()
    with socket.socket(type=socket.SOCK_DGRAM) as end:
        end.bind(ANY_PORT)
        end.sendto(b"a", end.getsockname())
        receiver.transport, _ = await loop.create_datagram_endpoint(lambda: receiver, sock=end)
        await receiver.check()


async def the_server_speaks_first() -> None:
    loop = asyncio.get_running_loop()
    receiver = Receiver()
    with (
        socket.create_server(ANY_PORT) as listener,
        socket.create_connection(listener.getsockname()) as client,
        listener.accept()[0] as server,
    ):
        server.send(b"a")
        receiver.transport, _ = await loop.create_connection(lambda: receiver, sock=client)
        await receiver.check()


class Opener(Actor[str]):
    async def on_receive(self, message: str) -> None:
        await a_datagram_waits()


async def a_handler_opens_the_endpoint() -> None:
    async with ActorSystem() as system:
        opener = await system.spawn(Opener)
        await opener.ask("open")


@pytest.mark.thorough
@pytest.mark.parametrize("order", ["any", "asyncio"])
@pytest.mark.parametrize(
    "opening", [a_datagram_waits, the_server_speaks_first, a_handler_opens_the_endpoint]
)
def test_a_transport_is_returned_before_its_first_data_arrives(
    opening: Callable[[], Awaitable[None]], order: Literal["any", "asyncio"]
) -> None:
    async def scenario() -> None:
        await asyncio.gather(opening(), opening())

    asyncio.run(scenario())
    verdict = explore(scenario, scaled(60), SEED, order=order)
    assert verdict.ok, verdict
