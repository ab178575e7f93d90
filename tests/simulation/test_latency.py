"""`latency=` gives packets and messages a time from the seed."""

import asyncio
import socket
import threading
import time
from contextlib import closing
from datetime import timedelta
from functools import partial
from typing import Any, Final

import pytest
from simulation.nodes import ORDERS, Node, Order, inside

from effactor import Actor, ActorRef
from effactor.actors import MemoryMailbox
from effactor.faults import Faults
from effactor.interpreters import Simulation, explore, replay
from effactor_interpreters.simulation.choices.conditions import Conditions
from effactor_interpreters.simulation.choices.token import Recording, decode
from effactor_interpreters.simulation.events import not_tried

LOW: Final = 0.01
HIGH: Final = 0.05
ADDRESS: Final = ("server", 80)


def holds(scenario: Any, schedules: int = 3, **options: Any) -> None:
    verdict = explore(scenario, schedules, latency=(LOW, HIGH), **{"max_delay": 0, **options})
    assert verdict.ok, str(verdict)


def has_taken(trips: int, began: float) -> bool:
    return trips * LOW - 1e-9 <= time.monotonic() - began <= trips * HIGH + 1e-9


async def echo(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with closing(writer):
        while data := await reader.read(100):
            writer.write(data)


async def pair(sim: Simulation, serve: Any = echo) -> list[ActorRef[Any]]:
    listen = partial(asyncio.start_server, serve, *ADDRESS)
    server = await sim.system.spawn(partial(Node, listen), "server")
    return [server, await sim.system.spawn(Node, "client")]


async def ping() -> None:
    reader, writer = await asyncio.open_connection(*ADDRESS)
    with closing(writer):
        writer.write(b"x")
        await reader.read(1)


async def pings(sim: Simulation) -> None:
    _, client = await pair(sim)
    await inside(client, ping)


@ORDERS
def test_a_connect_and_an_echo_each_take_a_round_trip_beside_any_sleeps(order: Order) -> None:
    async def talk() -> None:
        # The jitter lets these two swap, which must not make a packet late.
        sleeps = asyncio.gather(asyncio.sleep(10), asyncio.sleep(10.9))
        await asyncio.wait([sleeps], timeout=9.97)
        began = time.monotonic()
        reader, writer = await asyncio.open_connection(*ADDRESS)
        assert has_taken(2, began)
        began = time.monotonic()
        with closing(writer):
            writer.write(b"x")
            await reader.read(1)
        assert has_taken(2, began)

    async def scenario(sim: Simulation) -> None:
        _, client = await pair(sim)
        await inside(client, talk)

    holds(scenario, 10, order=order)


def test_the_bytes_and_the_end_of_a_connection_keep_their_order() -> None:
    async def talk() -> bytes:
        reader, writer = await asyncio.open_connection(*ADDRESS)
        with closing(writer):
            for number in range(10):
                writer.write(bytes([number]))
                await asyncio.sleep(0.001)
            writer.write_eof()
            return await reader.read()

    async def scenario(sim: Simulation) -> None:
        _, client = await pair(sim)
        assert await inside(client, talk) == bytes(range(10))

    holds(scenario, max_delay=1)


def test_what_a_node_has_sent_outlives_it_and_what_is_sent_to_it_is_reset() -> None:
    async def scenario(sim: Simulation) -> None:
        accepted = asyncio.Event()

        async def greet(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            writer.write(b"hello")
            accepted.set()
            await asyncio.sleep(9)

        server, _ = await pair(sim, greet)
        client = socket.socket()
        client.setblocking(False)
        loop = asyncio.get_running_loop()
        await loop.sock_connect(client, ADDRESS)
        await accepted.wait()
        client.send(b"too late")
        sim.crash(server)
        began = time.monotonic()
        assert await loop.sock_recv(client, 9) == b"hello"
        assert await loop.sock_recv(client, 9) == b""
        assert has_taken(1, began)
        await asyncio.sleep(1)
        with pytest.raises(BrokenPipeError):
            client.send(b"x")

    holds(scenario)


def test_a_connection_that_outlives_its_node_gets_nothing_that_was_under_way() -> None:
    async def scenario(sim: Simulation) -> None:
        listener = socket.create_server(ADDRESS)
        node = await sim.system.spawn(Node)
        pooled = await inside(node, partial(socket.create_connection, ADDRESS))
        accepted, _ = listener.accept()
        accepted.send(b"late")
        sim.crash(node)
        await asyncio.sleep(1)
        assert pooled.recv(9) == b""

    holds(scenario)


@pytest.mark.parametrize("blocks_loop", [False, True])
def test_a_blocking_socket_waits_for_the_latency(*, blocks_loop: bool) -> None:
    def serve() -> None:
        listener = socket.create_server(ADDRESS)
        threading.Thread(target=lambda: listener.accept()[0].sendall(b"x")).start()

    def talk(client: socket.socket) -> None:
        began = time.monotonic()
        assert client.recv(1) == b"x"
        assert time.monotonic() > began

    async def scenario(sim: Simulation) -> None:
        await sim.system.spawn(partial(Node, serve), "server")
        began = time.monotonic()
        client = await asyncio.to_thread(socket.create_connection, ADDRESS)
        assert has_taken(2, began)
        if blocks_loop:
            thread = threading.Thread(target=talk, args=(client,))
            thread.start()
            thread.join()
        else:
            await asyncio.to_thread(talk, client)

    holds(scenario)


def test_datagrams_take_time_and_keep_their_order() -> None:
    def bound() -> socket.socket:
        end = socket.socket(type=socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
        end.bind(ADDRESS)
        return end

    async def scenario(sim: Simulation) -> None:
        server = await sim.system.spawn(partial(Node, bound), "server")
        sender = socket.socket(type=socket.SOCK_DGRAM)
        began = time.monotonic()
        for number in range(5):
            sender.sendto(bytes([number]), ADDRESS)
        receive = partial(asyncio.get_running_loop().sock_recv, sim.actor(server).started, 9)
        for number in range(5):
            assert await inside(server, receive) == bytes([number])
            assert has_taken(1, began)

    holds(scenario)


def test_a_packet_within_one_node_takes_no_time() -> None:
    async def scenario(sim: Simulation) -> None:
        server, _ = await pair(sim)
        began = time.monotonic()
        await inside(server, ping)
        assert time.monotonic() == began

    holds(scenario)


class Log(Actor[int]):
    def __init__(self) -> None:
        self.numbers: list[int] = []

    def on_receive(self, message: int) -> None:
        self.numbers.append(message)


@pytest.mark.parametrize("mailbox", [None, MemoryMailbox(capacity=9)])
@pytest.mark.parametrize(("delivery", "trips"), [("local", 0), ("network", 2)])
def test_messages_take_time_only_on_a_network(delivery: str, trips: int, mailbox: Any) -> None:
    async def scenario(sim: Simulation) -> None:
        log = await sim.system.spawn(Log, mailbox=mailbox)
        began = time.monotonic()
        for number in range(4):
            await log.tell(number)
        await log.ask(4)
        assert has_taken(trips, began)
        assert sim.actor(log).numbers == [0, 1, 2, 3, 4]

    holds(scenario, delivery=delivery)


def test_advance_delivers_only_what_is_due_and_the_end_of_the_test_delivers_the_rest() -> None:
    logs: list[Log] = []

    def scenario(sim: Simulation) -> None:
        log = sim.spawn(Log)
        logs.append(sim.actor(log))
        log.tell_nowait(1)
        sim.advance(LOW / 2)
        assert sim.actor(log).numbers == []
        sim.advance(HIGH)
        assert sim.actor(log).numbers == [1]
        log.tell_nowait(2)

    holds(scenario, delivery="network")
    assert logs[-1].numbers == [1, 2]


@pytest.mark.thorough
def test_a_failure_that_needs_a_latency_and_a_fault_is_shrunk_and_replayed() -> None:
    async def scenario(sim: Simulation) -> None:
        _, client = await pair(sim)
        began = time.monotonic()
        await inside(client, ping)
        took = time.monotonic() - began
        assert took < 1 or took % 1 < 0.15, took

    faults = Faults(pause=["/server"], lasting=2)
    failure = explore(scenario, 200, faults=faults, max_delay=0, latency=(0.04, 0.1)).failure
    assert failure is not None
    assert len(failure.deviations) == 1
    assert "latency 0.04 to 0.1 s" in failure.explain()
    assert str(replay(scenario, failure.token).error) == str(failure.error)


def test_a_token_has_the_latency() -> None:
    recording = Recording("shop", 7, Conditions("network", order="asyncio", latency=(0.0, 0.25)))
    assert decode(recording.encode(), "shop") == recording


def test_a_search_without_latency_says_so_if_nodes_exchange_packets() -> None:
    async def stays_in_one_node(sim: Simulation) -> None:
        server, _ = await pair(sim)
        await inside(server, ping)

    assert not_tried.LATENCY in explore(pings, 1).left_out
    assert not_tried.LATENCY not in explore(stays_in_one_node, 1).left_out
    assert not_tried.LATENCY not in explore(pings, 1, latency=(0, timedelta(seconds=1))).left_out


@pytest.mark.parametrize(
    "latency", [0.1, (0.1,), (1, 2, 3), (2, 1), (-1, 1), ("1", "2"), (0, 1e308)]
)
def test_a_latency_that_is_no_range_is_refused(latency: Any) -> None:
    with pytest.raises((TypeError, ValueError), match="explore: latency must be"):
        explore(pings, latency=latency)


@pytest.mark.explore(schedules=2, latency=(1, 1), delivery="network", max_delay=0)
async def test_the_marker_takes_a_latency(sim: Simulation) -> None:
    log = await sim.system.spawn(Log)
    began = time.monotonic()
    await log.ask(1)
    assert time.monotonic() - began == 2
