"""A server of Raft, with elections and log replication, that knows of no simulator.

Requests and replies are lines of JSON, on TCP connections that stay open. The leader makes up
its own commands, in place of a client.
"""

import asyncio
import json
from collections.abc import Callable
from contextlib import closing, suppress
from dataclasses import dataclass, field
from enum import StrEnum, auto
from typing import Final, NamedTuple

from benchmarks.bugs.raft.safety import Entry, Safety

type Uniform = Callable[[float, float], float]
type Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]

NAMES: Final = ("a", "b", "c")
PORT: Final = 7000
HEARTBEAT: Final = 0.1
REQUEST_TIMEOUT: Final = 0.2
ELECTION_TIMEOUT: Final = (0.3, 0.6)
BETWEEN_COMMANDS: Final = (0.0, 0.8)


class Bug(StrEnum):
    UNSAVED_VOTE = auto()
    """A restart loses the vote, so a server can vote twice in a term."""
    UNSAVED_ENTRY = auto()
    """A follower acknowledges an entry at once, but saves it only at the next request."""
    LONGEST_LOG = auto()
    """A voter compares the lengths of the logs, and not their last terms."""
    DEPOSED_LEADER = auto()
    """A follower obeys the leader of an earlier term."""
    UNCHECKED_PREFIX = auto()
    """A follower does not compare the term of the entry that precedes the new one."""
    FIGURE_8 = auto()
    """A leader commits an entry of an earlier term because a majority has it."""


@dataclass(slots=True)
class Disk:
    """What survives a restart. The log begins with an empty entry, so real ones count from 1."""

    term: int = 0
    vote: str | None = None
    log: tuple[Entry, ...] = (Entry(0, ""),)


class Request(NamedTuple):
    """Asks for a vote, or to append.

    *last_index* and *last_term* describe the candidate's last entry, or the one before *entries*.
    """

    verb: str
    term: int
    sender: str
    last_index: int
    last_term: int
    entries: tuple[Entry, ...] = ()
    commit: int = 0


class Reply(NamedTuple):
    term: int
    agrees: bool


def _is_majority(servers: int) -> bool:
    return 2 * servers > len(NAMES)


def _line(message: Request | Reply) -> bytes:
    return json.dumps(message).encode() + b"\n"


@dataclass(slots=True)
class Link:
    """Sends one request at a time to a peer, and connects anew after a failure."""

    host: str
    connection: Connection | None = None

    async def call(self, request: Request) -> Reply | None:
        try:
            async with asyncio.timeout(REQUEST_TIMEOUT):
                if self.connection is None:
                    self.connection = await asyncio.open_connection(self.host, PORT)
                reader, writer = self.connection
                writer.write(_line(request))
                return Reply(*json.loads(await reader.readuntil(b"\n")))
        except OSError, EOFError:
            self.close()
            return None

    def close(self) -> None:
        if self.connection is not None:
            self.connection[1].close()
            self.connection = None


@dataclass(slots=True)
class Peer:
    """What a candidate or leader knows of another server in the current term."""

    has_news: asyncio.Event = field(default_factory=asyncio.Event)
    vote: bool | None = None
    next_index: int = 1
    match_index: int = 0


class Server:
    """One incarnation of a server. Cancelling `main` ends all its tasks, and closes its sockets."""

    def __init__(
        self, name: str, disk: Disk, safety: Safety, uniform: Uniform, bug: Bug | None
    ) -> None:
        self.name = name
        self.disk = disk
        self.safety = safety
        self.uniform = uniform
        self.bug = bug
        self.term = disk.term
        self.vote = disk.vote
        self.log = disk.log
        self.role = "follower"
        self.commit = 0
        self.election_at = 0.0
        self.peers = {other: Peer() for other in NAMES if other != name}

    async def main(self) -> None:
        async with asyncio.TaskGroup() as tasks:

            def on_connection(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
                if listener.is_serving():
                    tasks.create_task(self.serve(reader, writer))
                else:
                    writer.close()

            listener = await asyncio.start_server(on_connection, port=PORT)
            with closing(listener):
                for other in self.peers:
                    tasks.create_task(self.talk_to(other))
                tasks.create_task(self.propose_commands())
                await self.hold_elections()

    def save(self) -> None:
        self.disk.term = self.term
        self.disk.log = self.log
        if self.bug is not Bug.UNSAVED_VOTE:
            self.disk.vote = self.vote

    def see_term(self, term: int) -> None:
        if term > self.term:
            if self.role == "leader":
                self.put_off_election()
            self.term = term
            self.vote = None
            self.role = "follower"
            self.save()

    def put_off_election(self) -> None:
        self.election_at = asyncio.get_running_loop().time() + self.uniform(*ELECTION_TIMEOUT)

    # -- Candidates and leaders

    async def hold_elections(self) -> None:
        loop = asyncio.get_running_loop()
        self.put_off_election()
        while True:
            election_at = self.election_at
            await asyncio.sleep(election_at - loop.time())
            if self.role == "leader":
                self.put_off_election()
            elif self.election_at == election_at:
                self.stand()

    def stand(self) -> None:
        self.see_term(self.term + 1)
        self.role = "candidate"
        self.vote = self.name
        self.save()
        self.put_off_election()
        for peer in self.peers.values():
            peer.vote = None
            peer.has_news.set()

    def lead(self) -> None:
        self.role = "leader"
        self.safety.on_elected(self.name, self.term, self.log[1:])
        for peer in self.peers.values():
            peer.next_index = len(self.log)
            peer.match_index = 0
            peer.has_news.set()

    async def propose_commands(self) -> None:
        while True:
            await asyncio.sleep(self.uniform(*BETWEEN_COMMANDS))
            if self.role == "leader":
                self.log += (Entry(self.term, f"{self.name}{len(self.log)}"),)
                self.save()
                for peer in self.peers.values():
                    peer.has_news.set()

    async def talk_to(self, other: str) -> None:
        peer = self.peers[other]
        with closing(Link(other)) as link:
            while True:
                peer.has_news.clear()
                request = self.request_for(peer)
                if request is not None and (reply := await link.call(request)) is not None:
                    self.on_reply(peer, request, reply)
                with suppress(TimeoutError):
                    async with asyncio.timeout(None if request is None else HEARTBEAT):
                        await peer.has_news.wait()

    def request_for(self, peer: Peer) -> Request | None:
        if self.role == "leader":
            index = peer.next_index - 1
            entries = self.log[index + 1 : index + 2]
            term = self.log[index].term
            return Request("append", self.term, self.name, index, term, entries, self.commit)
        if self.role == "candidate" and peer.vote is None:
            return Request("vote", self.term, self.name, len(self.log) - 1, self.log[-1].term)
        return None

    def on_reply(self, peer: Peer, request: Request, reply: Reply) -> None:
        self.see_term(reply.term)
        if request.term != self.term or self.role == "follower":
            return
        if request.verb == "vote":
            peer.vote = reply.agrees
            votes = sum(each.vote is True for each in self.peers.values())
            if self.role == "candidate" and _is_majority(1 + votes):
                self.lead()
        elif reply.agrees:
            peer.match_index = request.last_index + len(request.entries)
            peer.next_index = peer.match_index + 1
            self.commit_if_replicated(peer.match_index)
        else:
            peer.next_index = max(1, request.last_index)
            peer.has_news.set()

    def commit_if_replicated(self, index: int) -> None:
        copies = 1 + sum(peer.match_index >= index for peer in self.peers.values())
        is_own = self.log[index].term == self.term
        if _is_majority(copies) and (is_own or self.bug is Bug.FIGURE_8):
            self.commit_up_to(index)

    def commit_up_to(self, index: int) -> None:
        if index > self.commit:
            self.commit = index
            self.safety.on_committed(self.term, self.log[1 : index + 1])

    # -- Voters and followers

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError, EOFError):
            while True:
                request = Request(*json.loads(await reader.readuntil(b"\n")))
                self.see_term(request.term)
                agrees = self.grant(request) if request.verb == "vote" else self.append(request)
                writer.write(_line(Reply(self.term, agrees)))

    def grant(self, request: Request) -> bool:
        last = len(self.log) - 1
        if self.bug is Bug.LONGEST_LOG:
            is_up_to_date = request.last_index >= last
        else:
            is_up_to_date = (request.last_term, request.last_index) >= (self.log[last].term, last)
        if request.term < self.term or self.vote not in {None, request.sender} or not is_up_to_date:
            return False
        self.vote = request.sender
        self.save()
        self.put_off_election()
        return True

    def append(self, request: Request) -> bool:
        if request.term < self.term and self.bug is not Bug.DEPOSED_LEADER:
            return False
        self.role = "follower"
        self.put_off_election()
        if request.last_index >= len(self.log):
            return False
        has_prefix = self.log[request.last_index].term == request.last_term
        if not has_prefix and self.bug is not Bug.UNCHECKED_PREFIX:
            return False
        self.save()
        entries = tuple(Entry(*each) for each in request.entries)
        start = request.last_index + 1
        if self.log[start : start + len(entries)] != entries:
            self.log = self.log[:start] + entries
            if self.bug is not Bug.UNSAVED_ENTRY:
                self.save()
        self.commit_up_to(min(request.commit, request.last_index + len(entries)))
        return True
