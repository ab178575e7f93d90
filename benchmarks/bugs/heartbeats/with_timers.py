"""Models whose heartbeats are timers of actors: `context.every`."""

from dataclasses import dataclass
from functools import partial

from benchmarks.bugs.actorbugs.bug import Bug
from effactor import Actor, ActorRef, free_ask, free_tell, handler
from effactor.interpreters import Simulation

# ---------------------------------------------------------------- a late report

COPIES = 2


@dataclass(frozen=True, slots=True)
class Report:
    node: str


@dataclass(frozen=True, slots=True)
class Remove:
    node: str


@dataclass(frozen=True, slots=True)
class CountCopies:
    pass


class StorageNode(Actor[str]):
    """Reports every second that it has a copy of the file."""

    def __init__(self, manager: ActorRef[Report]) -> None:
        self.manager = manager

    def on_started(self) -> None:
        self.context.every(1, "report", name="reports")

    def on_receive(self, message: str) -> None:
        if message == "report":
            self.manager.tell_nowait(Report(self.context.self_ref.name))
        elif message == "shut down":
            self.context.cancel_timer("reports")


class Manager(Actor[Report | Remove | CountCopies]):
    """Orders a new copy of the file when too few nodes have one."""

    def __init__(self, *, remembers_removals: bool) -> None:
        self.remembers_removals = remembers_removals
        self.holders = {"east", "west"}
        self.removed: set[str] = set()
        self.is_repairing = False

    def on_started(self) -> None:
        self.context.every(2.5, CountCopies())

    @handler
    def report(self, message: Report) -> None:
        if self.remembers_removals and message.node in self.removed:
            return
        # Bug: the last report of a node can arrive after its removal.
        self.holders.add(message.node)

    @handler
    def remove(self, message: Remove) -> None:
        self.holders.discard(message.node)
        self.removed.add(message.node)

    @handler
    def count_copies(self, message: CountCopies) -> None:
        if len(self.holders) < COPIES:
            self.is_repairing = True


def late_report(sim: Simulation, *, remembers_removals: bool = False) -> None:
    manager = sim.spawn(partial(Manager, remembers_removals=remembers_removals), "manager")
    east = sim.spawn(partial(StorageNode, manager), "east")
    sim.spawn(partial(StorageNode, manager), "west")
    sim.run(free_tell(east, "shut down").then(free_tell(manager, Remove("east"))).delayed(8.4))
    sim.advance(3)
    state = sim.actor(manager)
    assert state.is_repairing or len(state.holders) < COPIES, "the lost copy is never replaced"


def late_report_fixed(sim: Simulation) -> None:
    late_report(sim, remembers_removals=True)


# ---------------------------------------------------------------- a change of the primary

Command = tuple[str, str]


class Server(Actor[Command]):
    def __init__(self, backup: ActorRef[Command] | None, *, waits_for_backup: bool) -> None:
        self.backup = backup
        self.waits_for_backup = waits_for_backup
        self.role = "backup" if backup is None else "primary"
        self.values: list[str] = []

    async def on_receive(self, message: Command) -> bool:
        match message:
            case ("ping", path):
                await self.tell(ActorRef[str].at(path), "pong")
            case ("become", role):
                self.role = role
            case ("copy", value) if self.role == "backup":
                self.values.append(value)
            case ("write", value) if self.role == "primary":
                self.values.append(value)
                return await self.replicate(value)
            case _:
                return False
        return True

    async def replicate(self, value: str) -> bool:
        if self.backup is None:
            return True
        if self.waits_for_backup:
            return bool(await self.backup.ask(("copy", value)))
        # Bug: the backup may be the primary by now, and then it refuses the copy.
        await self.backup.tell(("copy", value))
        return True


class Sentinel(Actor[str]):
    """Promotes the backup when the primary has left two pings unanswered."""

    def __init__(self, primary: ActorRef[Command], backup: ActorRef[Command]) -> None:
        self.primary = primary
        self.backup = backup
        self.unanswered = 0

    def on_started(self) -> None:
        self.context.every(0.25, "check", name="checks")

    def on_receive(self, message: str) -> None:
        if message == "pong":
            self.unanswered = 0
        elif self.unanswered < 2:
            self.unanswered += 1
            self.primary.tell_nowait(("ping", self.context.self_ref.path))
        else:
            self.primary.tell_nowait(("become", "retired"))
            self.backup.tell_nowait(("become", "primary"))
            self.context.cancel_timer("checks")


def deposed_primary(sim: Simulation, *, waits_for_backup: bool = False) -> None:
    server = partial(Server, waits_for_backup=waits_for_backup)
    backup = sim.spawn(partial(server, None), "backup")
    primary = sim.spawn(partial(server, backup), "primary")
    sim.spawn(partial(Sentinel, primary, backup), "sentinel")
    sim.advance(3.1)
    is_acknowledged = sim.run(free_ask(primary, ("write", "tea")))
    sim.advance(1)
    if is_acknowledged:
        assert sim.actor(backup).values == ["tea"], "an acknowledged write is lost"


def deposed_primary_fixed(sim: Simulation) -> None:
    deposed_primary(sim, waits_for_backup=True)


# ---------------------------------------------------------------- a stale vote

MEMBERS = ("ann", "bob", "cyd")


@dataclass(frozen=True, slots=True)
class Tick:
    pass


@dataclass(frozen=True, slots=True)
class Resign:
    pass


@dataclass(frozen=True, slots=True)
class Heartbeat:
    term: int


@dataclass(frozen=True, slots=True)
class RequestVote:
    term: int
    candidate: ActorRef[Vote]


@dataclass(frozen=True, slots=True)
class Vote:
    term: int


MemberMessage = Tick | Resign | Heartbeat | RequestVote | Vote
Peers = dict[str, ActorRef[MemberMessage]]


class Member(Actor[MemberMessage]):
    """Stands for election after three ticks without a leader. One more vote is a majority."""

    def __init__(self, name: str, peers: Peers, *, checks_term: bool) -> None:
        self.name = name
        self.peers = peers
        self.checks_term = checks_term
        self.role = "leader" if name == MEMBERS[0] else "follower"
        self.term = 1
        self.silent_ticks = 0
        self.terms_won: list[int] = []

    def on_started(self) -> None:
        self.context.every(0.2, Tick(), name="ticks")

    @handler
    def tick(self, message: Tick) -> None:
        if self.role == "leader":
            self.broadcast(Heartbeat(self.term))
            return
        self.silent_ticks += 1
        if self.silent_ticks == 3:
            self.enter(self.term + 1, "candidate")
            self.broadcast(RequestVote(self.term, self.context.self_ref))

    @handler
    def resign(self, message: Resign) -> None:
        self.role = "follower"
        self.context.cancel_timer("ticks")

    @handler
    def heartbeat(self, message: Heartbeat) -> None:
        if message.term >= self.term:
            self.enter(message.term, "follower")

    @handler
    def request_vote(self, message: RequestVote) -> None:
        if message.term > self.term:
            self.enter(message.term, "follower")
            message.candidate.tell_nowait(Vote(message.term))

    @handler
    def vote(self, message: Vote) -> None:
        if self.role != "candidate" or (self.checks_term and message.term != self.term):
            return
        # Bug: the vote may be for an earlier election of this candidate.
        self.role = "leader"
        self.terms_won.append(self.term)

    def enter(self, term: int, role: str) -> None:
        self.term = term
        self.role = role
        self.silent_ticks = 0

    def broadcast(self, message: Heartbeat | RequestVote) -> None:
        for name, peer in self.peers.items():
            if name != self.name:
                peer.tell_nowait(message)


def stale_vote(sim: Simulation, *, checks_term: bool = False) -> None:
    members: Peers = {}
    for name in MEMBERS:
        members[name] = sim.spawn(partial(Member, name, members, checks_term=checks_term), name)
    sim.run(free_tell(members["ann"], Resign()).delayed(1.1))
    sim.advance(1.8)
    terms = [term for member in members.values() for term in sim.actor(member).terms_won]
    assert len(terms) == len(set(terms)), "one term has two leaders"


def stale_vote_fixed(sim: Simulation) -> None:
    stale_vote(sim, checks_term=True)


BUGS = (
    Bug(
        name="late_report",
        title="the late report of a removed node prevents a repair",
        source='Azure Storage vNext, in Deligiannis et al., "Uncovering Bugs in Distributed '
        'Storage Systems during Testing (not in Production!)" (2016)',
        kind="order violation",
        faults=None,
        depth=1,
        scenario=late_report,
        fixed=late_report_fixed,
    ),
    Bug(
        name="deposed_primary",
        title="a primary acknowledges a write after its backup was promoted",
        source='Kingsbury, "Jepsen: Redis" (2013)',
        kind="lost state",
        faults=None,
        depth=1,
        scenario=deposed_primary,
        fixed=deposed_primary_fixed,
    ),
    Bug(
        name="stale_vote",
        title="a candidate counts a vote of an earlier term",
        source='akka-raft, in Scott et al., "Minimizing Faulty Executions of Distributed '
        'Systems" (2016)',
        kind="broken agreement",
        faults=None,
        depth=1,
        scenario=stale_vote,
        fixed=stale_vote_fixed,
    ),
)
