"""Crashes, pauses and partitions reach the TCP and UDP sockets of actors."""

import asyncio
import errno
import socket
import socketserver
import ssl
import threading
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from simulation.nodes import ORDERS, Node, Order, inside, passes

from effactor import Actor, ActorRef
from effactor.errors import EscapedEffect
from effactor.faults import Faults
from effactor.interpreters import Simulation, explore, replay, simulate

# The tests leave connections open, as nodes do that run until they crash.
pytestmark = pytest.mark.filterwarnings("ignore::ResourceWarning")

PEM = Path(__file__).with_name("localhost.pem")
SERVER = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
SERVER.load_cert_chain(PEM)
CLIENT = ssl.create_default_context(cafile=PEM)
ADDRESS = ("127.0.0.1", 7000)


async def echo(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with suppress(ConnectionError):
        while line := await reader.readline():
            writer.write(line)


class EchoHandler(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        with suppress(ConnectionError):
            for line in self.rfile:
                self.wfile.write(line)


class ThreadedServer(Actor[Any]):
    def on_started(self) -> None:
        self.server = socketserver.ThreadingTCPServer(ADDRESS, EchoHandler)
        threading.Thread(target=self.server.serve_forever, args=(60,)).start()

    def on_receive(self, message: Any) -> Any:
        return message(self.server)


async def spawn_server(sim: Simulation, kind: str = "asyncio") -> ActorRef[Any]:
    if kind == "threads":
        return await sim.system.spawn(ThreadedServer, "server", dispatcher="thread")
    start = partial(asyncio.start_server, echo, *ADDRESS, ssl=SERVER if kind == "tls" else None)
    return await sim.system.spawn(partial(Node, start), "server")


async def connect(kind: str = "asyncio") -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    return await asyncio.open_connection("localhost", 7000, ssl=CLIENT if kind == "tls" else None)


async def hangs(waiting: Awaitable[object]) -> bool:
    try:
        await asyncio.wait_for(waiting, 5)
    except TimeoutError:
        return True
    return False


async def write_until_reset(writer: asyncio.StreamWriter) -> None:
    for _ in range(3):
        writer.write(b"more\n")
        await writer.drain()
        await asyncio.sleep(1)


SERVERS = pytest.mark.parametrize("kind", ["asyncio", "tls", "threads"])


@pytest.mark.thorough
@ORDERS
@SERVERS
def test_a_crash_ends_the_stream_and_frees_the_port(kind: str, order: Order) -> None:
    async def scenario(sim: Simulation) -> None:
        server = await spawn_server(sim, kind)
        for _ in range(2):
            reader, writer = await connect(kind)
            writer.write(b"one\n")
            assert await reader.readline() == b"one\n"
            sim.crash(server)
            assert await reader.read() == b""
            with pytest.raises(ConnectionError):
                await write_until_reset(writer)
            with pytest.raises(ConnectionRefusedError):
                await connect(kind)
            sim.restart(server)
            await asyncio.sleep(1)

    passes(scenario, order)


def test_a_crash_resets_a_connection_with_unread_bytes() -> None:
    async def scenario(sim: Simulation) -> None:
        server = await spawn_server(sim)
        reader, writer = await connect()
        await asyncio.sleep(1)
        sim.pause(server)
        writer.write(b"one\n")
        await asyncio.sleep(1)
        sim.crash(server)
        with pytest.raises(ConnectionResetError):
            await reader.read()

    passes(scenario)


@ORDERS
@pytest.mark.parametrize("kind", ["asyncio", "threads"])
def test_the_kernel_of_a_paused_actor_accepts_connections_and_bytes(
    kind: str, order: Order
) -> None:
    async def scenario(sim: Simulation) -> None:
        server = await spawn_server(sim, kind)
        early = await connect()
        await asyncio.sleep(1)
        sim.pause(server)
        late = await connect()
        for reader, writer in (early, late):
            writer.write(b"one\n")
            assert await hangs(reader.readline())
        # The bytes have arrived, so a later partition does not hold them.
        sim.partition(["*"], [server], one_way=True)
        sim.resume(server)
        for reader, _ in (early, late):
            assert await reader.readline() == b"one\n"

    passes(scenario, order)


@ORDERS
@SERVERS
def test_a_partition_holds_bytes_and_closes_until_it_ends(kind: str, order: Order) -> None:
    async def scenario(sim: Simulation) -> None:
        server = await spawn_server(sim, kind)
        near, far = await sim.system.spawn(Node), await sim.system.spawn(Node)
        reader, writer = await inside(far, partial(connect, kind))
        sim.partition([server, near], [far])
        writer.write(b"one\n")
        writer.write(b"two\n")
        assert await hangs(reader.readline())
        await inside(near, partial(connect, kind))
        sim.heal()
        assert await reader.readexactly(8) == b"one\ntwo\n"
        sim.partition([server], [far])
        sim.crash(server)
        assert await hangs(reader.read())
        await write_until_reset(writer)
        sim.heal()
        assert await reader.read() == b""

    passes(scenario, order)


def test_a_reset_waits_for_the_end_of_a_partition() -> None:
    async def scenario(sim: Simulation) -> None:
        server = await spawn_server(sim)
        _, writer = await connect()
        await asyncio.sleep(1)
        sim.partition([server], ["*"], one_way=True)
        sim.crash(server)
        await write_until_reset(writer)
        sim.heal()
        with pytest.raises(ConnectionError):
            await write_until_reset(writer)

    passes(scenario)


def test_bytes_that_have_arrived_can_be_read_during_a_partition() -> None:
    async def scenario(sim: Simulation) -> None:
        loop = asyncio.get_running_loop()
        server = await spawn_server(sim)
        with socket.create_connection(ADDRESS) as client:
            client.setblocking(False)
            client.send(b"one\n")
            await asyncio.sleep(1)
            sim.partition([server], ["*"], one_way=True)
            client.send(b"two\n")
            await asyncio.sleep(1)
            readable = asyncio.Event()
            loop.add_reader(client, readable.set)
            await readable.wait()
            loop.remove_reader(client)
            assert client.recv(99) == b"one\n"

    passes(scenario)


@ORDERS
@pytest.mark.parametrize("cut", ["both ways", "there", "back", "dead"])
@pytest.mark.parametrize("in_thread", [False, True])
def test_a_connect_waits_for_the_partition_or_for_127_seconds(
    cut: str, order: Order, *, in_thread: bool
) -> None:
    async def attempt() -> object:
        if in_thread:
            return await asyncio.to_thread(socket.create_connection, ADDRESS)
        return await connect()

    async def scenario(sim: Simulation) -> None:
        loop = asyncio.get_running_loop()
        server = await spawn_server(sim)
        sides: list[Any] = [[server], ["*"]] if cut == "back" else [["*"], [server]]
        sim.partition(*sides, one_way=cut in {"there", "back"})
        if cut == "dead":
            sim.crash(server)
        with pytest.raises(TimeoutError) as raised:
            await attempt()
        assert raised.value.errno == errno.ETIMEDOUT
        assert round(loop.time()) == 127
        if cut == "dead":
            sim.restart(server)
        loop.call_later(3, sim.heal)
        await attempt()
        assert round(loop.time()) == 130

    passes(scenario, order, schedules=2)


@ORDERS
@pytest.mark.parametrize("in_thread", [False, True])
@pytest.mark.parametrize(
    ("seconds_cut", "is_listening", "code"),
    [(3, True, 0), (3, False, errno.ECONNREFUSED), (130, True, errno.ETIMEDOUT)],
)
def test_the_kernel_of_a_paused_actor_finishes_its_connect(
    seconds_cut: int, code: int, order: Order, *, is_listening: bool, in_thread: bool
) -> None:
    async def attempt() -> int | None:
        try:
            if in_thread:
                await asyncio.to_thread(socket.create_connection, ADDRESS)
            else:
                await asyncio.open_connection(*ADDRESS)
        except OSError as error:
            return error.errno
        return 0

    async def scenario(sim: Simulation) -> None:
        server = await spawn_server(sim)
        client = await sim.system.spawn(Node, "client")
        sim.partition([client], [server])
        if not is_listening:
            sim.crash(server)
        result = asyncio.create_task(inside(client, attempt))
        await asyncio.sleep(2)
        sim.pause(client)
        await asyncio.sleep(seconds_cut)
        sim.heal()
        await asyncio.sleep(2)
        # An attempt that began only after the pause would now have the opposite result.
        if code == 0:
            sim.partition([client], [server])
        else:
            sim.restart(server)
        await asyncio.sleep(2)
        sim.resume(client)
        assert await result == code

    passes(scenario, order, schedules=5)


def test_a_blocking_connect_ends_after_the_partition_although_the_loop_is_blocked() -> None:
    async def scenario(sim: Simulation) -> None:
        sim.partition([await spawn_server(sim)], ["*"])
        codes: list[int] = []
        with socket.socket() as client:
            thread = threading.Thread(target=lambda: codes.append(client.connect_ex(ADDRESS)))
            thread.start()
            await asyncio.sleep(2)
            sim.heal()
            thread.join()
        assert codes == [0]

    passes(scenario)


def test_a_connect_that_has_timed_out_leaves_nothing_behind() -> None:
    async def scenario(sim: Simulation) -> None:
        sim.partition([await spawn_server(sim)], ["*"])
        assert await hangs(connect())
        with pytest.raises(TimeoutError):
            await asyncio.to_thread(socket.create_connection, ADDRESS, 2)
        sim.settle()
        assert round(asyncio.get_running_loop().time()) == 7

    passes(scenario)


@pytest.mark.parametrize("maker", ["actor", "test"])
def test_a_pooled_connection_passes_to_the_actor_that_sends_unless_it_is_the_tests(
    maker: str,
) -> None:
    async def scenario(sim: Simulation) -> None:
        await spawn_server(sim)
        first, second = await sim.system.spawn(Node), await sim.system.spawn(Node)
        reader, writer = await (inside(first, connect) if maker == "actor" else connect())
        await inside(second, partial(writer.write, b"one\n"))
        sim.crash(first)
        assert await reader.readline() == b"one\n"
        sim.crash(second)
        assert writer.is_closing() == (maker == "actor")

    passes(scenario)


def test_a_listener_of_the_test_outlives_the_actor_that_serves_it() -> None:
    async def scenario(sim: Simulation) -> None:
        listener = socket.create_server(ADDRESS)
        start = partial(asyncio.start_server, echo, sock=listener)
        server = await sim.system.spawn(partial(Node, start))
        old, _old_writer = await connect()
        await asyncio.sleep(1)
        sim.crash(server)
        assert await old.read() == b""
        reader, writer = await connect()
        writer.write(b"one\n")
        assert await hangs(reader.readline())
        sim.restart(server)
        assert await reader.readline() == b"one\n"

    passes(scenario)


@pytest.mark.thorough
@ORDERS
def test_a_search_partitions_a_connection_and_its_token_replays(order: Order) -> None:
    async def scenario(sim: Simulation) -> None:
        await spawn_server(sim)
        reader, writer = await connect()
        writer.write(b"one\n")
        assert not await hangs(reader.readline())

    failure = explore(scenario, faults=Faults(partition=True), order=order).failure
    assert failure is not None
    assert isinstance(replay(scenario, failure.token).error, AssertionError)


# ---------------------------------------------------------------- UDP


class Inbox(asyncio.DatagramProtocol):
    def __init__(self) -> None:
        self.got = ""

    def datagram_received(self, data: bytes, addr: Any) -> None:
        self.got += data.decode()

    async def listen(self) -> object:
        loop = asyncio.get_running_loop()
        return await loop.create_datagram_endpoint(lambda: self, local_addr=ADDRESS)


def send(letters: str, address: Any = ADDRESS) -> None:
    with socket.socket(type=socket.SOCK_DGRAM) as sender:
        for letter in letters:
            sender.sendto(letter.encode(), address)


@pytest.mark.thorough
@ORDERS
@pytest.mark.parametrize(
    ("kind", "unusual"),
    [
        ("slow", set[str]()),
        ("drop", {"x|", "y|"}),
        ("duplicate", {"xyx|", "xyy|"}),
        ("reorder", {"yx|"}),
        ("delay", {"|xy", "x|y"}),
        ("partition", {"|", "x|"}),
    ],
)
def test_a_datagram_has_the_faults_of_a_message(kind: str, unusual: set[str], order: Order) -> None:
    outcomes: set[str] = set()

    async def scenario(sim: Simulation) -> None:
        inbox = Inbox()
        await sim.system.spawn(partial(Node, inbox.listen))
        await sim.system.spawn(partial(Node, partial(send, "xy")))
        await asyncio.sleep(5)
        inbox.got += "|"
        await asyncio.sleep(20)
        outcomes.add(inbox.got)

    options: dict[str, Any] = {kind: True}
    assert explore(scenario, faults=Faults(**options), order=order, schedules=80).ok
    assert outcomes == {"xy|", *unusual}


@ORDERS
def test_a_pause_holds_datagrams_and_a_partition_or_crash_loses_them(order: Order) -> None:
    async def scenario(sim: Simulation) -> None:
        inbox = Inbox()
        node = await sim.system.spawn(partial(Node, inbox.listen))

        async def after(letters: str) -> str:
            send(letters)
            await asyncio.sleep(1)
            return inbox.got

        sim.pause(node)
        assert await after("ab") == ""
        sim.partition([node], ["*"])
        sim.resume(node)
        assert await after("c") == "ab"
        sim.heal()
        sim.crash(node)
        assert await after("d") == "ab"
        sim.restart(node)
        await asyncio.sleep(1)
        assert await after("e") == "abe"

    passes(scenario, order)


def test_an_old_datagram_can_reach_a_restarted_node_and_the_token_replays() -> None:
    async def scenario(sim: Simulation) -> None:
        inboxes: list[Inbox] = []

        async def listen() -> object:
            inboxes.append(Inbox())
            return await inboxes[-1].listen()

        node = await sim.system.spawn(partial(Node, listen))
        send("x")
        await asyncio.sleep(2)
        sim.restart(node)
        await asyncio.sleep(20)
        assert inboxes[1].got == ""

    failure = explore(scenario, faults=Faults(2, delay=True)).failure
    assert failure is not None
    assert isinstance(replay(scenario, failure.token).error, AssertionError)


def test_threads_use_udp_beside_tcp_on_the_same_port() -> None:
    def converse() -> None:
        with socket.socket(type=socket.SOCK_DGRAM) as server, socket.create_server(ADDRESS):
            server.bind(("", 7000))
            with socket.socket(type=socket.SOCK_DGRAM) as client:
                client.connect(ADDRESS)
                client.send(b"question")
                assert server.recvfrom(4) == (b"ques", client.getsockname())
                send("x", client.getsockname())  # a connected socket hears only its peer
                server.sendto(b"", client.getsockname())
                assert client.recv(9) == b""
                client.settimeout(1)
                with pytest.raises(TimeoutError):
                    client.recv(9)
                with pytest.raises(OSError, match="too long"):
                    client.send(bytes(65_508))

    async def scenario(_sim: Simulation) -> None:
        await asyncio.to_thread(converse)

    passes(scenario)


def join_group() -> None:
    with socket.socket(type=socket.SOCK_DGRAM) as member:
        member.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, bytes(8))


@pytest.mark.parametrize(
    ("call", "words"),
    [
        (partial(send, "x", ("8.8.8.8", 53)), "a datagram to 8.8.8.8:53, outside"),
        (partial(send, "x", ("statsd.example.com", 8125)), "statsd.example.com:8125, outside"),
        (partial(send, "x", ("255.255.255.255", 9)), "broadcast or multicast"),
        (partial(send, "x", ("224.0.0.251", 5353)), "broadcast or multicast"),
        (join_group, "multicast group"),
    ],
)
def test_a_datagram_cannot_leave_the_simulation(call: Callable[[], None], words: str) -> None:
    error = simulate(lambda _: call()).error
    assert isinstance(error, EscapedEffect)
    assert words in str(error)
