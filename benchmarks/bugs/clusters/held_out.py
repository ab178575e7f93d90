"""Two models that show whether the search generalizes. Do not run them while you tune it."""

import asyncio
from contextlib import closing
from dataclasses import dataclass, field
from functools import partial

from benchmarks.bugs.actorbugs.bug import Bug
from benchmarks.bugs.clusters.nodes import Endpoint, start
from benchmarks.bugs.clusters.with_actors import SILENT_TICKS, Heartbeat, Peers, Tick
from effactor import Actor, handler
from effactor.faults import Faults
from effactor.interpreters import Simulation

# ---------------------------------------------------------------- a cache of replies

SERVER_PORT = 7001
CLIENT_PORT = 7002


@dataclass(slots=True)
class FileSystem:
    files: set[str]
    replies: dict[str, str] = field(default_factory=dict[str, str])


async def serve_files(disk: FileSystem, *, saves_replies: bool) -> None:
    # Bug: a cache in memory does not recognize a request that is repeated after a restart.
    replies = disk.replies if saves_replies else {}
    with closing(await Endpoint.bind(SERVER_PORT)) as endpoint:
        while True:
            _, request, name = await endpoint.receive()
            if request not in replies:
                replies[request] = "REMOVED" if name in disk.files else "NO-SUCH-FILE"
                disk.files.discard(name)
            endpoint.send(CLIENT_PORT, replies[request], request)


async def remove_files(names: list[str], results: list[str]) -> None:
    with closing(await Endpoint.bind(CLIENT_PORT)) as endpoint:
        for request, name in enumerate(names):
            await asyncio.sleep(1)
            reply: list[str] = []
            while reply[1:] != [str(request)]:
                endpoint.send(SERVER_PORT, "REMOVE", request, name)
                reply = await endpoint.receive(2)
            results.append(reply[0])


def lost_reply_cache(sim: Simulation, *, saves_replies: bool = False) -> None:
    names = ["a", "b", "c", "d", "e"]
    results: list[str] = []
    disk = FileSystem(set(names))
    start(sim, "server", partial(serve_files, disk, saves_replies=saves_replies))
    start(sim, "client", partial(remove_files, names, results))
    sim.advance(15)
    assert "NO-SUCH-FILE" not in results, "a removal that has worked reports an error"


def lost_reply_cache_fixed(sim: Simulation) -> None:
    lost_reply_cache(sim, saves_replies=True)


# ---------------------------------------------------------------- chain replication


@dataclass(frozen=True, slots=True)
class Update:
    number: int


@dataclass(frozen=True, slots=True)
class Bypass:
    """The master tells the head that the tail is its successor now."""


class Head(Actor[Update | Bypass]):
    def __init__(self, peers: Peers, *, resends: bool) -> None:
        self.peers = peers
        self.resends = resends
        self.successor = "middle"
        self.sent: list[Update] = []

    @handler
    def update(self, message: Update) -> None:
        self.sent.append(message)
        self.peers.tell(self.successor, message)

    @handler
    def bypass(self, message: Bypass) -> None:
        self.successor = "tail"
        # Bug: the failed server may not have passed on all that it was sent.
        if self.resends:
            for update in self.sent:
                self.peers.tell("tail", update)


class Middle(Actor[Tick | Update]):
    def __init__(self, peers: Peers) -> None:
        self.peers = peers

    def on_started(self) -> None:
        self.context.every(1, Tick())

    @handler
    def tick(self, message: Tick) -> None:
        self.peers.tell("master", Heartbeat())

    @handler
    def update(self, message: Update) -> None:
        self.peers.tell("tail", message)


class Tail(Actor[Update]):
    def __init__(self) -> None:
        self.applied: list[int] = []

    @handler
    def update(self, message: Update) -> None:
        if message.number > max(self.applied, default=0):
            self.applied.append(message.number)


class Master(Actor[Tick | Heartbeat]):
    def __init__(self, peers: Peers) -> None:
        self.peers = peers
        self.silent_ticks = 0

    def on_started(self) -> None:
        self.context.every(1, Tick(), name="watch")

    @handler
    def tick(self, message: Tick) -> None:
        self.silent_ticks += 1
        if self.silent_ticks > SILENT_TICKS:
            self.context.cancel_timer("watch")
            self.peers.tell("head", Bypass())

    @handler
    def heartbeat(self, message: Heartbeat) -> None:
        self.silent_ticks = 0


def gap_in_chain(sim: Simulation, *, resends: bool = False) -> None:
    peers = Peers()
    peers["master"] = sim.spawn(partial(Master, peers), "master")
    peers["tail"] = sim.spawn(Tail, "tail")
    peers["middle"] = sim.spawn(partial(Middle, peers), "middle")
    peers["head"] = sim.spawn(partial(Head, peers, resends=resends), "head")
    for number in (1, 2):
        sim.advance(12)
        peers.tell("head", Update(number))
    sim.advance(2)
    applied = sim.actor(peers["tail"]).applied
    assert applied != [2], "the tail applies an update without the one before it"


def gap_in_chain_fixed(sim: Simulation) -> None:
    gap_in_chain(sim, resends=True)


BUGS = (
    Bug(
        name="lost_reply_cache",
        title="a reply is lost, the server restarts, and the repeated request runs again",
        source="The cache of duplicate requests in NFS, RFC 1813, section 4.5",
        kind="duplicated message",
        faults=Faults(2, restart="/server", drop=True),
        depth=1,
        scenario=lost_reply_cache,
        fixed=lost_reply_cache_fixed,
    ),
    Bug(
        name="gap_in_chain",
        title="the middle of a chain crashes, and its predecessor does not send its updates again",
        source='van Renesse and Schneider, "Chain Replication for Supporting High Throughput and '
        'Availability" (2004), on the failure of other servers',
        kind="lost message",
        faults=Faults(crash="/middle", pause=True),
        depth=1,
        scenario=gap_in_chain,
        fixed=gap_in_chain_fixed,
        delivery="network",
    ),
)
