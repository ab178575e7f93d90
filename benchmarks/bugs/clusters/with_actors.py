"""Models whose nodes send the messages of actors."""

from dataclasses import dataclass, field
from functools import partial
from typing import Any

from benchmarks.bugs.actorbugs.bug import Bug
from effactor import Actor, ActorRef, handler
from effactor.faults import Faults
from effactor.interpreters import Simulation


class Peers(dict[str, ActorRef[Any]]):
    """The nodes of a cluster by name. They have different types of messages."""

    def tell(self, name: str, message: object) -> None:
        """Send a message, which is lost if the node has not been started yet."""
        if name in self:
            self[name].tell_nowait(message)


@dataclass(frozen=True, slots=True)
class Tick:
    pass


@dataclass(frozen=True, slots=True)
class Heartbeat:
    pass


@dataclass(frozen=True, slots=True)
class Promote:
    pass


SILENT_TICKS = 3
"""A node counts as dead after this many ticks without a message."""

# ---------------------------------------------------------------- Kafka's replication


@dataclass(frozen=True, slots=True)
class Produce:
    record: str


@dataclass(frozen=True, slots=True)
class Fetch:
    offset: int


@dataclass(frozen=True, slots=True)
class Fetched:
    offset: int
    records: tuple[str, ...]
    high_watermark: int


@dataclass(frozen=True, slots=True)
class ShrinkInSyncSet:
    """The leader asks to go on without its follower, and the controller sends that back."""


@dataclass(slots=True)
class Partition:
    """What a broker has on its disk. The records below the high watermark are acknowledged."""

    log: list[str] = field(default_factory=list[str])
    high_watermark: int = 0
    is_promoted: bool = False


class Leader(Actor[Tick | Produce | Fetch | ShrinkInSyncSet]):
    def __init__(self, peers: Peers, disk: Partition, min_in_sync: int) -> None:
        self.peers = peers
        self.disk = disk
        self.min_in_sync = min_in_sync
        self.is_alone = False
        self.ticks_without_fetch = 0

    def on_started(self) -> None:
        self.context.every(1, Tick())

    @handler
    def tick(self, message: Tick) -> None:
        self.peers.tell("controller", Heartbeat())
        self.ticks_without_fetch += 1
        if self.ticks_without_fetch == SILENT_TICKS:
            self.peers.tell("controller", ShrinkInSyncSet())

    @handler
    def shrink(self, message: ShrinkInSyncSet) -> None:
        self.is_alone = True

    @handler
    def produce(self, message: Produce) -> None:
        self.disk.log.append(message.record)
        # Bug: "all replicas in sync have the record" means little if that is only the leader.
        if self.is_alone and self.min_in_sync == 1:
            self.disk.high_watermark = len(self.disk.log)

    @handler
    def fetch(self, message: Fetch) -> None:
        disk = self.disk
        self.ticks_without_fetch = 0
        if message.offset == len(disk.log):
            self.is_alone = False
        disk.high_watermark = max(disk.high_watermark, message.offset)
        records = tuple(disk.log[message.offset :])
        self.peers.tell("follower", Fetched(message.offset, records, disk.high_watermark))


class Follower(Actor[Tick | Fetched | Promote]):
    def __init__(self, peers: Peers, disk: Partition, *, truncates: bool) -> None:
        self.peers = peers
        self.disk = disk
        # Bug: a follower learns the high watermark one round late, so it cuts off acknowledged
        # records. The fix asks the leader where its epoch ends, and here there is only one epoch.
        if truncates and not disk.is_promoted:
            del disk.log[disk.high_watermark :]

    def on_started(self) -> None:
        self.context.every(1, Tick())

    @handler
    def tick(self, message: Tick) -> None:
        if not self.disk.is_promoted:
            self.peers.tell("leader", Fetch(len(self.disk.log)))

    @handler
    def fetched(self, message: Fetched) -> None:
        disk = self.disk
        if message.offset == len(disk.log) and not disk.is_promoted:
            disk.log += message.records
            disk.high_watermark = min(message.high_watermark, len(disk.log))

    @handler
    def promote(self, message: Promote) -> None:
        self.disk.is_promoted = True


class Controller(Actor[Tick | Heartbeat | ShrinkInSyncSet]):
    def __init__(self, peers: Peers) -> None:
        self.peers = peers
        self.silent_ticks = 0

    def on_started(self) -> None:
        self.context.every(1, Tick())

    @handler
    def tick(self, message: Tick) -> None:
        self.silent_ticks += 1
        if self.silent_ticks > SILENT_TICKS:
            self.peers.tell("follower", Promote())

    @handler
    def heartbeat(self, message: Heartbeat) -> None:
        if self.silent_ticks <= SILENT_TICKS:
            self.silent_ticks = 0

    @handler
    def shrink(self, message: ShrinkInSyncSet) -> None:
        if self.silent_ticks <= SILENT_TICKS:
            self.peers.tell("leader", message)


class Producer(Actor[Tick]):
    def __init__(self, peers: Peers) -> None:
        self.peers = peers
        self.sent = 0

    def on_started(self) -> None:
        self.context.every(2.5, Tick())

    @handler
    def tick(self, message: Tick) -> None:
        self.sent += 1
        self.peers.tell("leader", Produce(f"record {self.sent}"))


def _replicate(sim: Simulation, *, truncates: bool, min_in_sync: int) -> None:
    peers = Peers()
    old = Partition()
    new = Partition()
    peers["controller"] = sim.spawn(partial(Controller, peers), "controller")
    peers["leader"] = sim.spawn(partial(Leader, peers, old, min_in_sync), "leader")
    peers["follower"] = sim.spawn(partial(Follower, peers, new, truncates=truncates), "follower")
    sim.spawn(partial(Producer, peers), "producer")
    sim.advance(16)
    if new.is_promoted:
        assert len(new.log) >= old.high_watermark, "the new leader lacks an acknowledged record"


def truncated_log(sim: Simulation) -> None:
    _replicate(sim, truncates=True, min_in_sync=2)


def truncated_log_fixed(sim: Simulation) -> None:
    _replicate(sim, truncates=False, min_in_sync=2)


def lone_leader(sim: Simulation) -> None:
    _replicate(sim, truncates=False, min_in_sync=1)


def lone_leader_fixed(sim: Simulation) -> None:
    _replicate(sim, truncates=False, min_in_sync=2)


# ---------------------------------------------------------------- Redis Sentinel

MAX_LAG = 2
MOST_LOST_SECONDS = 5
"""Replication is asynchronous, so a failover may lose the writes of a few seconds.

These are the primary's seconds: the writes that a partition has held up all arrive in one.
"""


@dataclass(frozen=True, slots=True)
class Add:
    member: int


@dataclass(frozen=True, slots=True)
class Added:
    member: int


@dataclass(frozen=True, slots=True)
class Replicate:
    tick: int
    members: frozenset[int]


@dataclass(frozen=True, slots=True)
class Replicated:
    tick: int


@dataclass(frozen=True, slots=True)
class SwitchPrimary:
    pass


class Primary(Actor[Tick | Add | Replicated]):
    def __init__(self, peers: Peers, *, needs_replica: bool) -> None:
        self.peers = peers
        self.needs_replica = needs_replica
        self.members: dict[int, int] = {}  # each with the tick at which it was added
        self.ticks = 0
        self.replicated_tick = 0

    def on_started(self) -> None:
        self.context.every(1, Tick())

    @handler
    def tick(self, message: Tick) -> None:
        self.ticks += 1
        self.peers.tell("sentinel", Heartbeat())
        self.peers.tell("replica", Replicate(self.ticks, frozenset(self.members)))

    @handler
    def replicated(self, message: Replicated) -> None:
        self.replicated_tick = message.tick

    @handler
    def add(self, message: Add) -> None:
        # Bug: a primary that is cut off with a client accepts writes for as long as that lasts.
        if self.needs_replica and self.ticks - self.replicated_tick > MAX_LAG:
            return
        self.members[message.member] = self.ticks
        self.peers.tell("client", Added(message.member))


class Replica(Actor[Add | Replicate | Promote]):
    def __init__(self, peers: Peers) -> None:
        self.peers = peers
        self.members: set[int] = set()
        self.is_promoted = False

    @handler
    def replicate(self, message: Replicate) -> None:
        if not self.is_promoted:
            self.members = set(message.members)
            self.peers.tell("primary", Replicated(message.tick))

    @handler
    def promote(self, message: Promote) -> None:
        self.is_promoted = True

    @handler
    def add(self, message: Add) -> None:
        if self.is_promoted:
            self.members.add(message.member)
            self.peers.tell("client", Added(message.member))


class Sentinel(Actor[Tick | Heartbeat]):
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
            self.peers.tell("replica", Promote())
            self.peers.tell("client", SwitchPrimary())

    @handler
    def heartbeat(self, message: Heartbeat) -> None:
        self.silent_ticks = 0


class SetClient(Actor[Tick | Added | SwitchPrimary]):
    def __init__(self, peers: Peers) -> None:
        self.peers = peers
        self.server = "primary"
        self.sent = 0
        self.acknowledged: set[int] = set()

    def on_started(self) -> None:
        self.context.every(1, Tick())

    @handler
    def tick(self, message: Tick) -> None:
        self.sent += 1
        self.peers.tell(self.server, Add(self.sent))

    @handler
    def added(self, message: Added) -> None:
        self.acknowledged.add(message.member)

    @handler
    def switch_primary(self, message: SwitchPrimary) -> None:
        self.server = "replica"


def split_brain(sim: Simulation, *, needs_replica: bool = False) -> None:
    peers = Peers()
    peers["primary"] = sim.spawn(partial(Primary, peers, needs_replica=needs_replica), "primary")
    peers["replica"] = sim.spawn(partial(Replica, peers), "replica")
    peers["sentinel"] = sim.spawn(partial(Sentinel, peers), "sentinel")
    peers["client"] = sim.spawn(partial(SetClient, peers), "client")
    sim.advance(15)
    replica = sim.actor(peers["replica"])
    if replica.is_promoted:
        lost = sim.actor(peers["client"]).acknowledged - replica.members
        added_at = sim.actor(peers["primary"]).members
        seconds = {added_at[member] for member in lost}
        assert len(seconds) <= MOST_LOST_SECONDS, "the failover loses the writes of a long time"


def split_brain_fixed(sim: Simulation) -> None:
    split_brain(sim, needs_replica=True)


# ---------------------------------------------------------------- Paxos

ACCEPTORS = ("acceptor1", "acceptor2", "acceptor3")
MAJORITY = 2


@dataclass(frozen=True, slots=True, order=True)
class Proposal:
    ballot: int
    value: str


@dataclass(frozen=True, slots=True)
class Prepare:
    ballot: int
    proposer: str


@dataclass(frozen=True, slots=True)
class Promise:
    ballot: int
    accepted: Proposal | None


@dataclass(frozen=True, slots=True)
class Accept:
    proposal: Proposal
    proposer: str


@dataclass(frozen=True, slots=True)
class Accepted:
    proposal: Proposal


@dataclass(slots=True)
class AcceptorDisk:
    promised: int = 0
    accepted: Proposal | None = None


class Acceptor(Actor[Prepare | Accept]):
    def __init__(self, peers: Peers, disk: AcceptorDisk, *, saves_promises: bool) -> None:
        self.peers = peers
        self.disk = disk
        self.saves_promises = saves_promises
        self.promised = disk.promised

    @handler
    def prepare(self, message: Prepare) -> None:
        if message.ballot <= self.promised:
            return
        self.promised = message.ballot
        # Bug: a promise must be on the disk before it is sent.
        if self.saves_promises:
            self.disk.promised = message.ballot
        self.peers.tell(message.proposer, Promise(message.ballot, self.disk.accepted))

    @handler
    def accept(self, message: Accept) -> None:
        proposal = message.proposal
        if proposal.ballot < self.promised:
            return
        self.promised = proposal.ballot
        self.disk.promised = proposal.ballot
        self.disk.accepted = proposal
        self.peers.tell(message.proposer, Accepted(proposal))


class Proposer(Actor[Tick | Promise | Accepted]):
    """Proposes its own name, with a higher ballot every two seconds, until a value is chosen."""

    def __init__(self, peers: Peers, name: str, ballot: int) -> None:
        self.peers = peers
        self.name = name
        self.ballot = ballot
        self.promises: list[Promise] = []
        self.acceptances = 0
        self.chosen: str | None = None

    def on_started(self) -> None:
        self.context.every(2, Tick(), name="attempts")

    def broadcast(self, message: Prepare | Accept) -> None:
        for acceptor in ACCEPTORS:
            self.peers.tell(acceptor, message)

    @handler
    def tick(self, message: Tick) -> None:
        self.ballot += 10
        self.promises = []
        self.acceptances = 0
        self.broadcast(Prepare(self.ballot, self.name))

    @handler
    def promise(self, message: Promise) -> None:
        if message.ballot != self.ballot:
            return
        self.promises.append(message)
        if len(self.promises) == MAJORITY:
            earlier = [each.accepted for each in self.promises if each.accepted is not None]
            value = max(earlier).value if earlier else self.name
            self.broadcast(Accept(Proposal(self.ballot, value), self.name))

    @handler
    def accepted(self, message: Accepted) -> None:
        if message.proposal.ballot != self.ballot:
            return
        self.acceptances += 1
        if self.acceptances == MAJORITY:
            self.chosen = message.proposal.value
            self.context.cancel_timer("attempts")


def forgotten_promise(sim: Simulation, *, saves_promises: bool = False) -> None:
    peers = Peers()
    for name in ACCEPTORS:
        acceptor = partial(Acceptor, peers, AcceptorDisk(), saves_promises=saves_promises)
        peers[name] = sim.spawn(acceptor, name)
    peers["ann"] = sim.spawn(partial(Proposer, peers, "ann", 1), "ann")
    peers["ben"] = sim.spawn(partial(Proposer, peers, "ben", 2), "ben")
    sim.advance(7)
    chosen = {sim.actor(peers[name]).chosen for name in ("ann", "ben")} - {None}
    assert len(chosen) <= 1, "two values are chosen"


def forgotten_promise_fixed(sim: Simulation) -> None:
    forgotten_promise(sim, saves_promises=True)


BUGS = (
    Bug(
        name="truncated_log",
        title="a restarted follower cuts its log to the high watermark, and then becomes leader",
        source="Kafka, KIP-101, scenario 1",
        kind="lost state",
        faults=Faults(2, restart="/follower", crash="/leader"),
        depth=2,
        scenario=truncated_log,
        fixed=truncated_log_fixed,
        delivery="network",
    ),
    Bug(
        name="lone_leader",
        title="a leader that is the only replica in sync acknowledges a record, and then fails",
        source='Kingsbury, "Jepsen: Kafka" (2013)',
        kind="lost state",
        faults=Faults(2, partition=True, crash="/leader"),
        depth=1,
        scenario=lone_leader,
        fixed=lone_leader_fixed,
        delivery="network",
    ),
    Bug(
        name="split_brain",
        title="a primary that is cut off with a client accepts writes after the failover",
        source='Kingsbury, "Jepsen: Redis" (2013)',
        kind="lost state",
        faults=Faults(partition=True),
        depth=1,
        scenario=split_brain,
        fixed=split_brain_fixed,
        delivery="network",
    ),
    Bug(
        name="forgotten_promise",
        title="an acceptor restarts, and accepts a lower ballot than it has promised",
        source='Lamport, "Paxos Made Simple" (2001), says what an acceptor must remember',
        kind="broken agreement",
        faults=Faults(restart=[f"/{name}" for name in ACCEPTORS]),
        depth=2,
        scenario=forgotten_promise,
        fixed=forgotten_promise_fixed,
        delivery="network",
    ),
)
