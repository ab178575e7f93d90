"""Models whose heartbeats are programs that sleep in a loop."""

from dataclasses import dataclass
from functools import partial

from benchmarks.bugs.actorbugs.bug import Bug
from effactor import (
    Actor,
    ActorRef,
    Do,
    Message,
    at_least,
    free_ask,
    free_sleep,
    free_tell,
    handler,
    program,
)
from effactor.errors import AskFailed, BranchesFailed
from effactor.interpreters import Simulation

# ---------------------------------------------------------------- a lease without fencing


@dataclass(frozen=True, slots=True)
class Acquire(Message[int | None]):
    """Takes or renews the lease. The reply is its number, or None if another worker has it."""

    worker: str


@dataclass(frozen=True, slots=True)
class Expire:
    pass


@dataclass(frozen=True, slots=True)
class Save:
    lease: int


class Leases(Actor[Acquire | Expire]):
    def __init__(self) -> None:
        self.holder: str | None = None
        self.number = 0

    @handler
    def acquire(self, message: Acquire) -> int | None:
        if self.holder is None:
            self.holder = message.worker
            self.number += 1
        if self.holder != message.worker:
            return None
        self.context.cancel_timer("expiry")
        self.context.schedule_once(0.5, Expire(), name="expiry")
        return self.number

    @handler
    def expire(self, message: Expire) -> None:
        self.holder = None


class Storage(Actor[Save]):
    def __init__(self, *, fences: bool) -> None:
        self.fences = fences
        self.saved_under: list[int] = []

    @handler
    def save(self, message: Save) -> None:
        if self.fences and message.lease < max(self.saved_under, default=0):
            return
        # Bug: the lease may have expired while its holder was slow.
        self.saved_under.append(message.lease)


@program
def work(name: str, leases: ActorRef[Acquire], storage: ActorRef[Save]) -> Do[None, AskFailed]:
    """Keep asking for the lease. From the seventh round on, its holder has results to save."""
    for round_number in range(10):
        lease = yield from free_ask(leases, Acquire(name))
        if lease is not None and round_number >= 6:
            yield from free_tell(storage, Save(lease))
        yield from free_sleep(0.4)


def unfenced_lease(sim: Simulation, *, fences: bool = False) -> None:
    leases = sim.spawn(Leases, "leases")
    storage = sim.spawn(partial(Storage, fences=fences), "storage")
    sim.run_all([work("active", leases, storage), work("standby", leases, storage).delayed(0.2)])
    sim.settle()
    saved_under = sim.actor(storage).saved_under
    assert saved_under == sorted(saved_under), "a former holder overwrites its successor"


def unfenced_lease_fixed(sim: Simulation) -> None:
    unfenced_lease(sim, fences=True)


# ---------------------------------------------------------------- a quorum read


class Replica(Actor[int]):
    """Keeps the highest version that it was sent, and replies with it. So sending 0 only reads."""

    version = 0

    def on_receive(self, message: int) -> int:
        self.version = max(self.version, message)
        return self.version


@program
def ask_majority(replicas: list[ActorRef[int]], version: int) -> Do[int, BranchesFailed[AskFailed]]:
    quorum = yield from at_least(2, *(free_ask(replica, version) for replica in replicas))
    return int(max(quorum.succeeded))


@program
def roll_out(replicas: list[ActorRef[int]], version: int) -> Do[None, AskFailed]:
    for replica in replicas:
        yield from free_ask(replica, version)


@program
def poll(
    replicas: list[ActorRef[int]], seen: list[int], *, writes_back: bool
) -> Do[None, BranchesFailed[AskFailed]]:
    for _ in range(8):
        version = yield from ask_majority(replicas, 0)
        if writes_back:
            yield from ask_majority(replicas, version)
        # Bug: if only one replica has this version, the next majority can miss it.
        seen.append(version)
        yield from free_sleep(0.3)


def quorum_read(sim: Simulation, *, writes_back: bool = False) -> None:
    replicas = [sim.spawn(Replica, f"replica-{number}") for number in range(3)]
    seen: list[int] = []
    sim.run_all([poll(replicas, seen, writes_back=writes_back), roll_out(replicas, 1).delayed(1.4)])
    assert seen == sorted(seen), "a read returns an older version than the read before it"


def quorum_read_fixed(sim: Simulation) -> None:
    quorum_read(sim, writes_back=True)


BUGS = (
    Bug(
        name="unfenced_lease",
        title="a worker writes after its lease has gone to another",
        source='Kleppmann, "How to do distributed locking" (2016)',
        kind="timeout race",
        faults=None,
        depth=1,
        scenario=unfenced_lease,
        fixed=unfenced_lease_fixed,
    ),
    Bug(
        name="quorum_read",
        title="a quorum read without write-back returns new, and then old",
        source='Attiya, Bar-Noy and Dolev, "Sharing Memory Robustly in Message-Passing Systems" '
        "(1995)",
        kind="broken agreement",
        faults=None,
        depth=1,
        scenario=quorum_read,
        fixed=quorum_read_fixed,
    ),
)
