"""Models whose nodes are plain asyncio programs that talk over TCP."""

import asyncio
import random
import time
from contextlib import closing
from dataclasses import dataclass, field
from functools import partial
from typing import NamedTuple

from benchmarks.bugs.actorbugs.bug import Bug
from benchmarks.bugs.clusters.nodes import Words, call, listen, serve, start
from effactor.faults import Faults
from effactor.interpreters import Simulation

# ---------------------------------------------------------------- Raft

RAFT_PORTS = (7001, 7002, 7003)


class Register(NamedTuple):
    """The replicated state, which stands for a log: the newer of two is the greater."""

    term: int
    value: int


EMPTY = Register(0, 0)


@dataclass(slots=True)
class RaftDisk:
    term: int = 0
    vote: int | None = None
    register: Register = EMPTY
    terms_as_leader: list[int] = field(default_factory=list[int])


class RaftServer:
    """Elects a leader, which replicates one number that only grows."""

    def __init__(self, port: int, disk: RaftDisk, *, saves_vote: bool, confirms: bool) -> None:
        self.port = port
        self.disk = disk
        self.confirms = confirms
        self.is_leader = False
        self.has_heard = False
        # Bug: a server that forgets its vote in a restart can vote twice in a term.
        if not saves_vote:
            disk.vote = None

    async def main(self) -> None:
        with closing(await listen(self.port, self.answer)):
            while True:
                if self.is_leader:
                    await self.replicate()
                    await asyncio.sleep(1)
                    continue
                self.has_heard = False
                await asyncio.sleep(random.uniform(1.5, 3))
                if not self.has_heard:
                    await self.stand()

    def see_term(self, term: int) -> None:
        if term > self.disk.term:
            self.disk.term = term
            self.disk.vote = None
            self.is_leader = False

    async def ask_majority(self, verb: str) -> bool:
        """Return whether another server agrees, while the term is still the same."""
        term = self.disk.term
        request = (verb, term, self.port, *self.disk.register)
        calls = [call(port, *request) for port in RAFT_PORTS if port != self.port]
        for next_reply in asyncio.as_completed(calls):
            match await next_reply:
                case ["YES"]:
                    return self.disk.term == term
                case ["NO", their_term]:
                    self.see_term(int(their_term))
                case _:
                    pass
        return False

    async def stand(self) -> None:
        disk = self.disk
        self.see_term(disk.term + 1)
        disk.vote = self.port
        if await self.ask_majority("VOTE"):
            self.is_leader = True
            disk.register = Register(disk.term, disk.register.value)
            disk.terms_as_leader.append(disk.term)

    async def replicate(self) -> bool:
        return await self.ask_majority("APPEND")

    async def answer(self, request: Words) -> str:
        verb, *arguments = request
        numbers = [int(each) for each in arguments]
        if verb in {"VOTE", "APPEND"}:
            term, sender, *register = numbers
            self.see_term(term)
            agrees = term == self.disk.term and self.follow(verb, sender, Register(*register))
            return "YES" if agrees else f"NO {self.disk.term}"
        if not self.is_leader:
            return "NOT-LEADER"
        return await (self.write(*numbers) if verb == "WRITE" else self.read())

    def follow(self, verb: str, sender: int, register: Register) -> bool:
        disk = self.disk
        if verb == "APPEND":
            disk.register = max(disk.register, register)
        elif disk.vote in {None, sender} and register >= disk.register:
            disk.vote = sender
        else:
            return False
        self.has_heard = True
        return True

    async def write(self, value: int) -> str:
        self.disk.register = max(self.disk.register, Register(self.disk.term, value))
        return "OK" if await self.replicate() else "UNKNOWN"

    async def read(self) -> str:
        value = self.disk.register.value
        # Bug: a leader does not know that it has been deposed, unless it asks a majority.
        if self.confirms and not await self.replicate():
            return "UNKNOWN"
        return f"VALUE {value}"


def start_raft(sim: Simulation, *, saves_vote: bool, confirms: bool) -> list[RaftDisk]:
    async def main(port: int, disk: RaftDisk) -> None:
        await RaftServer(port, disk, saves_vote=saves_vote, confirms=confirms).main()

    disks = [RaftDisk() for _ in RAFT_PORTS]
    for number, (port, disk) in enumerate(zip(RAFT_PORTS, disks, strict=True), 1):
        start(sim, f"server{number}", partial(main, port, disk))
    return disks


def second_vote(sim: Simulation, *, saves_vote: bool = False) -> None:
    disks = start_raft(sim, saves_vote=saves_vote, confirms=True)
    sim.advance(6)
    terms = [term for disk in disks for term in disk.terms_as_leader]
    assert len(set(terms)) == len(terms), "a term has two leaders"


def second_vote_fixed(sim: Simulation) -> None:
    second_vote(sim, saves_vote=True)


def deposed_reader(sim: Simulation, *, confirms: bool = False) -> None:
    stale: list[int] = []

    async def client() -> None:
        written = 0
        for value in (1, 2):
            await asyncio.sleep(4)
            for port in RAFT_PORTS:
                if await call(port, "WRITE", value) == ["OK"]:
                    written = value
                    break
            for port in RAFT_PORTS:
                match await call(port, "READ"):
                    case ["VALUE", read] if int(read) < written:
                        stale.append(port)
                    case _:
                        pass

    start_raft(sim, saves_vote=True, confirms=confirms)
    start(sim, "client", client)
    sim.advance(12)
    assert not stale, "a read misses a write that was acknowledged before it"


def deposed_reader_fixed(sim: Simulation) -> None:
    deposed_reader(sim, confirms=True)


# ---------------------------------------------------------------- a lease without fencing

LOCK_PORT = 7001
STORAGE_PORT = 7002
LEASE = 3


class LockService:
    def __init__(self) -> None:
        self.token = 0
        self.expires = 0.0

    async def answer(self, request: Words) -> str:
        if request == ["RELEASE", str(self.token)]:
            self.expires = 0
        elif request == ["ACQUIRE"] and time.monotonic() >= self.expires:
            self.token += 1
            self.expires = time.monotonic() + LEASE
            return f"GRANTED {self.token}"
        return "NO"


class Storage:
    def __init__(self, *, fences: bool) -> None:
        self.fences = fences
        self.highest_token = 0
        self.counter = 0
        self.writes = 0

    async def answer(self, request: Words) -> str:
        verb, token, *value = request
        # Bug: the holder of a lease can pause for longer than the lease lasts.
        if self.fences and int(token) < self.highest_token:
            return "FENCED"
        self.highest_token = int(token)
        if verb == "WRITE":
            self.counter = int(value[0])
            self.writes += 1
        return f"VALUE {self.counter}"


async def increment(token: str) -> None:
    match await call(STORAGE_PORT, "READ", token):
        case ["VALUE", counter]:
            await call(STORAGE_PORT, "WRITE", token, int(counter) + 1)
        case _:
            pass


async def work(interval: float) -> None:
    for _ in range(3):
        await asyncio.sleep(interval)
        match await call(LOCK_PORT, "ACQUIRE"):
            case ["GRANTED", token]:
                await increment(token)
                await call(LOCK_PORT, "RELEASE", token)
            case _:
                pass


def paused_holder(sim: Simulation, *, fences: bool = False) -> None:
    storage = Storage(fences=fences)
    start(sim, "locks", partial(serve, LOCK_PORT, LockService().answer))
    start(sim, "storage", partial(serve, STORAGE_PORT, storage.answer))
    start(sim, "ann", partial(work, 2))
    start(sim, "ben", partial(work, 3))
    sim.advance(25)
    assert storage.counter == storage.writes, "an increment is lost"


def paused_holder_fixed(sim: Simulation) -> None:
    paused_holder(sim, fences=True)


# ---------------------------------------------------------------- two-phase commit

COORDINATOR_PORT = 7000
BANK_PORTS = (7001, 7002)
TRANSACTIONS = 3


@dataclass(slots=True)
class CoordinatorDisk:
    begun: int = 0
    committed: set[int] = field(default_factory=set[int])


class Coordinator:
    """Presumes that a transaction has aborted if its log has no commit."""

    def __init__(self, disk: CoordinatorDisk, *, logs_first: bool) -> None:
        self.disk = disk
        self.logs_first = logs_first
        self.running: int | None = None

    async def main(self) -> None:
        with closing(await listen(COORDINATOR_PORT, self.answer)):
            while self.disk.begun < TRANSACTIONS:
                await asyncio.sleep(2)
                self.disk.begun += 1
                self.running = self.disk.begun
                await self.commit(self.running)
                self.running = None
            await asyncio.Event().wait()

    async def commit(self, transaction: int) -> None:
        votes = [await call(port, "PREPARE", transaction) for port in BANK_PORTS]
        if any(vote != ["prepared"] for vote in votes):
            return
        # Bug: the decision must be in the log before any participant learns it.
        if self.logs_first:
            self.disk.committed.add(transaction)
        for port in BANK_PORTS:
            await call(port, "COMMIT", transaction)
        self.disk.committed.add(transaction)

    async def answer(self, request: Words) -> str:
        transaction = int(request[1])
        if transaction in self.disk.committed:
            return "committed"
        return "prepared" if transaction == self.running else "aborted"


class Bank:
    def __init__(self, port: int) -> None:
        self.port = port
        self.states: dict[str, str] = {}

    async def main(self) -> None:
        with closing(await listen(self.port, self.answer)):
            while True:
                await asyncio.sleep(3)
                for transaction in list(self.states):
                    await self.resolve(transaction)

    async def resolve(self, transaction: str) -> None:
        if self.states[transaction] != "prepared":
            return
        reply = await call(COORDINATOR_PORT, "OUTCOME", transaction)
        if reply and self.states[transaction] == "prepared":
            self.states[transaction] = reply[0]

    async def answer(self, request: Words) -> str:
        verb, transaction = request
        state = self.states.setdefault(transaction, "prepared")
        if verb == "COMMIT" and state == "prepared":
            self.states[transaction] = "committed"
        return self.states[transaction]


def unlogged_commit(sim: Simulation, *, logs_first: bool = False) -> None:
    disk = CoordinatorDisk()
    payer, payee = (Bank(port) for port in BANK_PORTS)
    start(sim, "payer", payer.main)
    start(sim, "payee", payee.main)
    start(sim, "coordinator", lambda: Coordinator(disk, logs_first=logs_first).main())
    sim.advance(13)
    for transaction, state in payer.states.items():
        states = {state, payee.states.get(transaction)}
        assert states != {"committed", "aborted"}, "one bank commits and the other aborts"


def unlogged_commit_fixed(sim: Simulation) -> None:
    unlogged_commit(sim, logs_first=True)


BUGS = (
    Bug(
        name="second_vote",
        title="a server restarts during an election, and votes for a second candidate",
        source='Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm" '
        "(2014), figure 2, says that the vote is persistent",
        kind="broken agreement",
        faults=Faults(restart=True),
        depth=2,
        scenario=second_vote,
        fixed=second_vote_fixed,
    ),
    Bug(
        name="deposed_reader",
        title="a leader that is cut off answers a read after its successor has taken a write",
        source='Kingsbury, "Jepsen: etcd and Consul" (2014)',
        kind="broken agreement",
        faults=Faults(partition=True),
        depth=1,
        scenario=deposed_reader,
        fixed=deposed_reader_fixed,
    ),
    Bug(
        name="paused_holder",
        title="the holder of a lease pauses between its read and its write",
        source='Kleppmann, "How to do distributed locking" (2016)',
        kind="atomicity violation",
        faults=Faults(pause=True),
        depth=1,
        scenario=paused_holder,
        fixed=paused_holder_fixed,
    ),
    Bug(
        name="unlogged_commit",
        title="a coordinator restarts after one commit, and presumes that it has aborted",
        source='Mohan, Lindsay and Obermarck, "Transaction Management in the R* Distributed '
        'Database Management System" (1986), force the commit record first',
        kind="broken agreement",
        faults=Faults(restart="/coordinator", pause=True),
        depth=1,
        scenario=unlogged_commit,
        fixed=unlogged_commit_fixed,
    ),
)
