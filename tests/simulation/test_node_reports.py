"""A report draws each node in one column and each packet as an arrow, and names no port."""

import asyncio
import gzip
import json
import pickle
import random
import re
import socket
import threading
import zlib
from collections.abc import Callable
from contextlib import closing, suppress
from functools import partial
from typing import Any

import pytest
from simulation.test_fault_reports import DIARY, assert_window_is_true, failure_of, window_of

from effactor import Actor, ActorStopped
from effactor.faults import Faults
from effactor.interpreters import Simulation, SimulationFailure, explore, replay, simulate
from effactor_interpreters.simulation.events.packets import readable_words

ADDRESS = ("127.0.0.1", 7000)


@pytest.mark.parametrize(
    ("data", "words"),
    [
        (b"vote_for ann\n", "vote_for ann"),
        (b"ok", "ok"),
        ("grüß dich".encode(), "grüß dich"),
        (b'{"type": "vote", "term": -3, "at": 1.5}', "type vote term -3 at 1.5"),
        (b'\x00\x00\x00\x0e{"op": "put"}', "op put"),
        (b"GET /keys/a HTTP/1.1\r\nHost: x\r\n\r\n", "GET /keys/a"),
        (b"HTTP/1.1 404 Not Found\r\nServer: x\r\n\r\n", "404 Not Found"),
        (b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\n7\r\n", "SET k 7"),
        (pickle.dumps({"type": "append_entries", "term": 2}, 4), "type append_entries term"),
        (b'{"user": "ann", "password": "hunter2"}', "user ann password ..."),
        (b"\x17\x03\x03\x00\x20" + b"looks like words", "encrypted data"),
        (zlib.compress(random.Random(0).randbytes(180)), ""),
        (b"A\0\0\0" + zlib.compress(pickle.dumps({"reset": False, "success": True}, 2), 3), ""),
        (gzip.compress(b"stored as it is", 0, mtime=0), ""),
        (b"\x82\xa5index\x01\xa4term\x02", "index term"),
        (b"word " * 40, "word " * 11 + "wo..."),
        (b"", ""),
    ],
)
def test_the_first_readable_words_of_a_packet(data: bytes, words: str) -> None:
    assert readable_words(data) == words


def columns_of(failure: SimulationFailure) -> set[str]:
    return set(re.findall(r"participant p\d+ as /(.*)", failure.diagram())) - {"scenario"}


def lanes_of(failure: SimulationFailure) -> set[str]:
    return set(re.findall(r'<b class="lane"><span>(.*?)<', failure.html())) - {
        "the test",
        "shared variables",
    }


# ---------------------------------------------------------------- TCP


class Voter(Actor[Any]):
    def __init__(self) -> None:
        DIARY.append("voter starts")
        self.vote = b""

    async def on_started(self) -> None:
        self.server = await asyncio.start_server(self.serve, *ADDRESS)

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if request := await reader.readline():
            self.answer(request, writer.write)
        writer.close()

    def answer(self, request: bytes, send: Callable[[bytes], None]) -> None:
        self.vote = self.vote or request
        answer = "granted" if self.vote == request else "denied"
        send(f"{answer}\n".encode())
        DIARY.append(f"voter sends <{answer}> to {request.split()[1].decode()}")


class ThreadedVoter(Voter):
    async def on_started(self) -> None:
        threading.Thread(target=self.accept, args=[socket.create_server(ADDRESS)]).start()

    def accept(self, listener: socket.socket) -> None:
        for _ in range(2):
            with listener.accept()[0] as connection, connection.makefile("rb") as lines:
                if request := lines.readline():
                    self.answer(request, connection.sendall)


class Candidate(Actor[str]):
    async def on_receive(self, message: str) -> bool:
        DIARY.append(f"{message} connects to voter")
        try:
            reader, writer = await asyncio.open_connection(*ADDRESS)
            with closing(writer):
                writer.write(f"vote_for {message}\n".encode())
                return await reader.readline() == b"granted\n"
        except OSError:
            return False


def election(voter: type[Voter] = Voter) -> Any:
    async def one_vote(sim: Simulation) -> None:
        DIARY.clear()
        await sim.system.spawn(voter, "voter")
        ann = await sim.system.spawn(Candidate, "ann")
        bob = await sim.system.spawn(Candidate, "bob")
        first = await ann.ask("ann")
        await asyncio.sleep(1)
        assert not (first and await bob.ask("bob")), "both were elected"

    return one_vote


RESTARTS = Faults(restart=["/voter"])


@pytest.mark.search
@pytest.mark.parametrize("voter", [Voter, ThreadedVoter])
def test_a_node_is_one_column_and_a_packet_is_an_arrow(voter: type[Voter]) -> None:
    failure = failure_of(election(voter), faults=RESTARTS)
    report = failure.explain(200)
    assert re.search(r"\n +the test +ann +voter +bob\n", report)
    assert re.search(r"\|-+vote_for ann-+>\|", report)
    assert re.search(r"\|<-+granted-+\|", report)
    assert "continues" not in report
    assert columns_of(failure) == {"ann", "voter", "bob"}
    assert re.search(r"p\d-\)p\d: vote_for bob\n", failure.diagram())
    assert lanes_of(failure) == {"ann", "voter", "bob"}
    for text in (report, failure.diagram(), failure.html().rpartition("<details")[0]):
        assert "127.0.0.1" not in text
        assert "vote_for" in text


@pytest.mark.search
@pytest.mark.parametrize("voter", [Voter, ThreadedVoter])
@pytest.mark.parametrize("seed", range(2))
def test_the_window_names_the_packets_and_holds_in_a_replay(voter: type[Voter], seed: int) -> None:
    scenario = election(voter)
    failure = failure_of(scenario, seed, faults=RESTARTS)
    assert window_of(failure) == [
        "if the restart comes before voter sends <granted> to ann",
        "if the restart comes after bob connects to voter",
    ]
    assert_window_is_true(scenario, failure, "voter")
    assert "cause:" not in failure.explain()


def numbered_steps(page: str) -> list[str]:
    rows = re.findall(r"<li>(.*?)</li>", page.partition('class="story">')[2].partition("</ol>")[0])
    return [" ".join(re.sub(r"<.*?>", " ", row.replace("<wbr>", "")).split()) for row in rows]


@pytest.mark.search
def test_the_page_numbers_the_edges_of_the_window_and_the_fault() -> None:
    first, fault, last = numbered_steps(failure_of(election(), faults=RESTARTS).html())
    assert first.startswith("1 voter granted")
    assert fault == "2 voter voter crashes"
    assert re.match(r"3 bob .*connects", last)


class Clerk(Actor[str]):
    """Reports each request to the voter, and replies with the number of requests."""

    count = 0

    async def on_receive(self, message: str) -> int:
        reader, writer = await asyncio.open_connection(*ADDRESS)
        with closing(writer):
            writer.write(f"vote_for {message}\n".encode())
            await reader.readline()
        self.count += 1
        return self.count


@pytest.mark.search
def test_the_page_draws_the_test_if_the_window_names_its_messages() -> None:
    async def scenario(sim: Simulation) -> None:
        await sim.system.spawn(Voter, "voter")
        clerk = await sim.system.spawn(Clerk, "clerk")
        with suppress(ActorStopped):
            assert await clerk.ask("ann") < await clerk.ask("bob")

    failure = failure_of(scenario, faults=Faults(restart=["/clerk"]))
    page = failure.html()
    assert all("the test" in edge for edge in window_of(failure))
    first, fault, last = numbered_steps(page)
    assert re.match(r"1 (clerk|the test) ", first)
    assert fault == "2 clerk clerk crashes"
    assert re.match(r"3 the test .*bob", last)
    assert '<b class="lane"><span>the test<' in page
    assert lanes_of(failure) == {"clerk", "voter"}


class Fragile(Voter):
    def on_receive(self, message: object) -> None:
        raise LookupError


class FragileListener(Actor[Any]):
    def __init__(self) -> None:
        self.listener = socket.create_server(ADDRESS)

    def on_receive(self, message: object) -> None:
        raise LookupError


@pytest.mark.parametrize("node", [Fragile, FragileListener])
def test_a_port_that_the_actor_itself_holds_is_explained(node: type[Actor[Any]]) -> None:
    async def scenario(sim: Simulation) -> None:
        ref = await sim.system.spawn(node)
        with suppress(LookupError):
            await ref.ask("anything")
        await asyncio.sleep(5)

    report = failure_of(scenario).explain()
    assert "already in use" in report
    assert report.count("close the server in `on_stopped`, or catch the exception") == 1
    assert "raised:" in report


@pytest.mark.parametrize("node", [Fragile, FragileListener])
def test_a_port_that_another_actor_holds_gets_no_such_note(node: type[Actor[Any]]) -> None:
    async def scenario(sim: Simulation) -> None:
        await sim.system.spawn(node, "first")
        await sim.system.spawn(node, "second")

    report = failure_of(scenario).explain()
    assert "already in use" in report
    assert "on_stopped" not in report


class Patient(Actor[Any]):
    """Tries to listen until it succeeds, and hides the errors."""

    async def on_started(self) -> None:
        self.task = asyncio.create_task(self.listen())

    async def listen(self) -> None:
        while True:
            with suppress(OSError):
                self.listener = socket.create_server(ADDRESS)
                return
            await asyncio.sleep(1)


@pytest.mark.parametrize("is_freed", [False, True])
def test_a_port_that_a_node_never_gets_is_named(is_freed: bool) -> None:
    async def scenario(sim: Simulation) -> None:
        first = await sim.system.spawn(FragileListener, "first")
        await sim.system.spawn(Patient, "second")
        await asyncio.sleep(2)
        if is_freed:
            sim.actor(first).listener.close()
        for _ in range(1000):
            await asyncio.sleep(1)

    failure = explore(scenario, schedules=1, max_steps=100).failure
    report = " ".join(str(failure).split())
    assert "Livelock" in report
    assert ("127.0.0.1:7000: address already in use" in report) is not is_freed
    assert ("need different ports" in report) is not is_freed


@pytest.mark.parametrize("host", ["127.0.0.1", ""])
@pytest.mark.parametrize("listens_first", [False, True])
def test_an_address_that_had_a_listener_gets_no_note(host: str, listens_first: bool) -> None:
    async def scenario() -> None:
        if listens_first:
            socket.create_server((host, 7000)).close()
        for port in (7000, 7001):
            with pytest.raises(ConnectionRefusedError):
                await asyncio.open_connection("127.0.0.1", port)
        if not listens_first:
            socket.create_server((host, 7000)).close()
        raise LookupError

    assert "listened at 127.0.0.1:7001, and" in " ".join(str(failure_of(scenario)).split())


@pytest.mark.thorough
def test_words_that_do_not_fit_on_their_arrow_stand_in_the_margin() -> None:
    async def scenario(sim: Simulation) -> None:
        await sim.system.spawn(Voter, "voter")
        ann = await sim.system.spawn(Candidate, "ann")
        assert not await ann.ask("a_candidate_with_a_very_long_name")

    assert re.search(
        r"~>\| +vote_for a_candidate_with_a_very_long_name\n", str(failure_of(scenario))
    )


@pytest.mark.thorough
def test_the_page_redacts_a_packet_before_it_is_split_into_words() -> None:
    async def scenario(sim: Simulation) -> None:
        await sim.system.spawn(Voter, "voter")
        _, writer = await asyncio.open_connection(*ADDRESS)
        writer.write(f"vote_for pin={6 * 823}\n".encode())
        await asyncio.sleep(1)
        writer.close()
        raise ValueError

    failure = failure_of(scenario)
    assert "4938" in failure.html()
    assert "4938" not in failure.html(redact=r"pin=\d+")


def test_a_refused_connection_names_the_node_that_had_the_port() -> None:
    async def scenario(sim: Simulation) -> None:
        voter = await sim.system.spawn(Voter, "voter")
        ann = await sim.system.spawn(Candidate, "ann")
        sim.crash(voter)
        assert await ann.ask("ann")

    failure = failure_of(scenario)
    assert re.search(r"\|-+\(cannot connect\)-+>\|", failure.explain(200))
    assert "ann could not connect to voter" in str(failure.trace)


class Counter(Actor[Any]):
    count = 0

    async def on_started(self) -> None:
        self.server = await asyncio.start_server(self.serve, *ADDRESS)

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readline()
        await self.add()
        writer.close()

    async def add(self, delay: float = 0) -> None:
        await asyncio.sleep(delay)
        count = self.count
        await asyncio.sleep(0.1)
        self.count = count + 1

    async def on_receive(self, message: object) -> None:
        await asyncio.gather(self.add(), self.add(0.2))


@pytest.mark.search
def test_the_tasks_of_one_node_still_race_with_each_other() -> None:
    async def scenario(sim: Simulation) -> None:
        counter = await sim.system.spawn(Counter, "counter")
        await counter.ask("twice")
        assert sim.actor(counter).count == 2

    failure = failure_of(scenario)
    assert re.fullmatch(r".*count from add#\d of counter came .*", failure._details.race)
    assert columns_of(failure) == {"counter"}


@pytest.mark.search
def test_the_way_of_a_packet_through_a_node_is_no_cause() -> None:
    async def scenario(sim: Simulation) -> None:
        counter = await sim.system.spawn(Counter, "counter")
        names = ("ann", "bob")
        clients = [await sim.system.spawn(Candidate, name) for name in names]
        await asyncio.gather(*(each.ask(name) for each, name in zip(clients, names, strict=True)))
        assert sim.actor(counter).count == 2

    assert "acceptance" not in failure_of(scenario).explain()


# ---------------------------------------------------------------- UDP


class Gossip(Actor[Any], asyncio.DatagramProtocol):
    """Pings its successor twice a second, and tells it each rumor only once."""

    def __init__(self, port: int) -> None:
        self.port = port
        self.known: list[str] = []

    async def on_started(self) -> None:
        loop = asyncio.get_running_loop()
        address = ("127.0.0.1", self.port)
        self.transport, _ = await loop.create_datagram_endpoint(lambda: self, local_addr=address)
        self.tasks = [asyncio.create_task(self.spread()), asyncio.create_task(self.idle())]

    def datagram_received(self, data: bytes, addr: object) -> None:
        self.known += json.loads(data).get("rumor", [])

    async def spread(self) -> None:
        told = 0
        while self.port == 9000:
            await asyncio.sleep(0.5)
            news = self.known[told:]
            told = len(self.known)
            message = {"rumor": news} if news else {"ping": told}
            self.transport.sendto(json.dumps(message).encode(), ("127.0.0.1", 9001))

    async def idle(self) -> None:
        while True:  # noqa: ASYNC110 - a loop that sends nothing
            await asyncio.sleep(0.3)


async def two_nodes(sim: Simulation) -> Gossip:
    east = await sim.system.spawn(partial(Gossip, 9000), "east")
    west = await sim.system.spawn(partial(Gossip, 9001), "west")
    await asyncio.sleep(2.2)
    sim.actor(east).known.append("fire")
    node: Gossip = sim.actor(west)
    return node


@pytest.mark.search
def test_a_lost_datagram_is_named_and_the_routine_is_left_out() -> None:
    async def scenario(sim: Simulation) -> None:
        west = await two_nodes(sim)
        await asyncio.sleep(5)
        assert west.known

    report = failure_of(scenario, faults=Faults(drop=True)).explain(200)
    assert "    fault: <rumor fire> from east to west was lost\n" in report
    assert re.search(r"\|-+\(lost\) rumor fire-+>\|", report)
    assert "passes:  without the loss of <rumor fire> from east to west\n" in report
    assert "sleep of 0.3 s" not in report
    assert report.count("ping") <= 2


@pytest.mark.thorough
def test_the_packet_that_breaks_an_invariant_is_marked() -> None:
    async def scenario(sim: Simulation) -> None:
        west = await two_nodes(sim)
        sim.always(lambda: not west.known)
        await asyncio.sleep(5)

    failure = failure_of(scenario)
    assert re.search(r"-rumor fire-+>[| ]+<- breaks the invariant\n", failure.explain(200))
    assert re.search(r'class="n">1</span><b>east</b><div><code>rumor fire', failure.html())


class Beacon(Actor[Any]):
    """Sends its name every second."""

    def on_started(self) -> None:
        self.task = asyncio.create_task(self.beat())

    async def beat(self) -> None:
        with socket.socket(type=socket.SOCK_DGRAM) as sender:
            while True:
                await asyncio.sleep(1)
                news = {"rumor": [self.context.self_ref.name]}
                sender.sendto(json.dumps(news).encode(), ("127.0.0.1", 9001))


@pytest.mark.search
def test_what_other_nodes_do_during_a_pause_is_not_folded_away() -> None:
    async def scenario(sim: Simulation) -> None:
        west = sim.actor(await sim.system.spawn(partial(Gossip, 9001), "west"))
        await sim.system.spawn(Beacon, "ann")
        await sim.system.spawn(Beacon, "bob")
        await asyncio.sleep(8.5)
        assert west.known.count("ann") > 5

    failure = failure_of(scenario, faults=Faults(pause=["/ann"], lasting=6), max_delay=0)
    report = failure.explain(200)
    assert "rumor bob" in report.partition("* ann paused")[2]
    assert failure._details.window
    for edge in failure._details.window:
        run = replay(scenario, edge.token)
        assert run.error is None
        assert run.injected == {"pause": 1}


@pytest.mark.thorough
def test_no_order_is_unusual_just_because_the_tasks_of_a_paused_node_wait() -> None:
    class Busy(Beacon):
        async def beat(self) -> None:
            for _ in range(5):
                await asyncio.sleep(0)

    async def scenario(sim: Simulation) -> None:
        await sim.system.spawn(Busy, "busy")
        await asyncio.gather(asyncio.sleep(1), asyncio.sleep(2))
        raise ValueError

    def is_weak(seed: int) -> bool:
        run = simulate(scenario, seed, order="asyncio", faults=Faults(pause=True), jitter=0)
        assert run.error is not None
        return bool(run.faults) and run.recorded.has_reordered

    assert not any(map(is_weak, range(20)))
