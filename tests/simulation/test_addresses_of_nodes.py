"""A node that binds to all interfaces is reached by the name of its actor."""

import asyncio
import socket
import time
from contextlib import closing
from functools import partial
from typing import Any, Final

import pytest
from simulation.nodes import Node, inside, passes

from effactor import Actor, ActorRef
from effactor.errors import EscapedEffect
from effactor.interpreters import Simulation, simulate

ANY: Final = "0.0.0.0"  # noqa: S104 - in memory
PORT: Final = 4400


async def serve(name: str, host: str | None = ANY) -> asyncio.Server:
    def greet(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        client = socket.gethostbyaddr(writer.get_extra_info("peername")[0])[0]
        writer.write(f"{name} greets {client}".encode())
        writer.close()

    return await asyncio.start_server(greet, host, PORT)


async def greeting(host: str, family: int = 0) -> str:
    reader, writer = await asyncio.open_connection(host, PORT, family=family)
    with closing(writer):
        return (await reader.read()).decode()


async def servers(sim: Simulation, *names: str, host: str | None = ANY) -> list[ActorRef[Any]]:
    return [await sim.system.spawn(partial(Node, partial(serve, n, host)), n) for n in names]


@pytest.mark.parametrize(("host", "family"), [(ANY, 0), (None, 0), (None, socket.AF_INET6)])
def test_nodes_share_a_port_and_see_each_others_names(host: str | None, family: int) -> None:
    async def scenario(sim: Simulation) -> None:
        ann, bob = await servers(sim, "ann", "Bob", host=host)
        assert await inside(ann, partial(greeting, "Bob", family)) == "Bob greets ann"
        assert await inside(bob, partial(greeting, "ann", family)) == "ann greets bob"
        assert await greeting("bob", family) == "Bob greets localhost"

    passes(scenario, schedules=2)


def test_on_loopback_each_node_of_a_shared_port_reaches_itself() -> None:
    async def scenario(sim: Simulation) -> list[str]:
        nodes = await servers(sim, "ann", "bob")
        return [await inside(node, partial(greeting, "localhost")) for node in nodes]

    assert simulate(scenario).value == ["ann greets localhost", "bob greets localhost"]


@pytest.mark.parametrize("is_one_down", [False, True])
def test_a_shared_port_on_loopback_is_an_error_for_others(*, is_one_down: bool) -> None:
    async def scenario(sim: Simulation) -> None:
        ann, _ = await servers(sim, "ann", "bob")
        if is_one_down:
            sim.crash(ann)
        await greeting("127.0.0.1")

    error = simulate(scenario).error
    assert isinstance(error, EscapedEffect)
    assert "the nodes ann, bob" in str(error)


def test_a_port_that_one_node_takes_over_from_another_is_not_shared() -> None:
    async def scenario(sim: Simulation) -> str:
        [ann] = await servers(sim, "ann")
        sim.crash(ann)
        await servers(sim, "bob")
        return await greeting("127.0.0.1")

    assert simulate(scenario).value == "bob greets localhost"


def test_a_port_that_was_shared_is_reached_once_a_node_binds_it_on_loopback() -> None:
    async def scenario(sim: Simulation) -> str:
        for node in await servers(sim, "ann", "bob"):
            sim.crash(node)
        await servers(sim, "eve", host="127.0.0.1")
        return await greeting("127.0.0.1")

    assert simulate(scenario).value == "eve greets localhost"


def test_a_node_that_binds_to_loopback_is_not_reached_by_its_name() -> None:
    async def scenario(sim: Simulation) -> None:
        await servers(sim, "ann", host="127.0.0.1")
        await greeting("ann")

    assert isinstance(simulate(scenario).error, ConnectionRefusedError)


@pytest.mark.parametrize(
    ("host", "is_held"),
    [("ann", True), ("idle", True), ("bob", False), ("bank.example.com", False)],
)
def test_a_partition_holds_only_a_connect_to_its_nodes(host: str, *, is_held: bool) -> None:
    async def seconds_of_connect() -> float:
        began = time.monotonic()
        await asyncio.gather(greeting(host), return_exceptions=True)
        return time.monotonic() - began

    async def scenario(sim: Simulation) -> object:
        _, ann = await servers(sim, "bob", "ann")
        client, idle = [await sim.system.spawn(Node, name) for name in ("client", "idle")]
        sim.partition([ann, idle], [client])
        return await inside(client, seconds_of_connect)

    assert simulate(scenario).value == (127 if is_held else 0)


class Gossip(Actor[Any]):
    """Binds and sends in its constructor, where its actor has no name yet."""

    def __init__(self, peer: str) -> None:
        self.heard: list[bytes] = []
        self.socket = socket.socket(type=socket.SOCK_DGRAM)
        self.socket.bind((ANY, PORT))
        self.socket.sendto(b"ping", (peer, PORT))
        asyncio.get_running_loop().add_reader(self.socket, self.read)

    def read(self) -> None:
        data, origin = self.socket.recvfrom(10)
        self.heard.append(data)
        if data == b"ping":
            self.socket.sendto(b"pong", origin)


def test_a_datagram_may_go_to_a_later_node_and_its_reply_finds_the_sender() -> None:
    async def scenario(sim: Simulation) -> None:
        ann = await sim.system.spawn(partial(Gossip, "bob"), "ann")
        await asyncio.sleep(1)
        bob = await sim.system.spawn(partial(Gossip, "ann"), "bob")
        await asyncio.sleep(1)
        assert sim.actor(ann).heard == [b"ping"]
        assert sim.actor(bob).heard == [b"pong"]

    passes(scenario, schedules=2)


def test_a_datagram_to_a_name_that_no_node_ever_has_fails_the_run() -> None:
    error = simulate(lambda sim: sim.spawn(partial(Gossip, "bbo"), "ann")).error
    assert isinstance(error, EscapedEffect)
    assert "bbo:4400" in str(error)


def test_a_constructor_cannot_bind_a_port_that_its_own_host_still_uses() -> None:
    async def scenario(sim: Simulation) -> None:
        first = await sim.system.spawn(partial(Gossip, "ann"), "ann")
        await first.stop()
        await first.join()
        await sim.system.spawn(partial(Gossip, "ann"), "ann")

    assert "Address already in use" in str(simulate(scenario).error)
