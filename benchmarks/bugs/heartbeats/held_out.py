"""Two models that show whether the search generalizes. Do not run them while you tune it."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial

from benchmarks.bugs.actorbugs.bug import Bug
from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    Message,
    free_ask,
    free_sleep,
    free_tell,
    handler,
    program,
    pure,
)
from effactor.errors import AskFailed
from effactor.interpreters import Simulation

# ---------------------------------------------------------------- chain replication


@dataclass(frozen=True, slots=True)
class Ping(Message[bool]):
    pass


@dataclass(frozen=True, slots=True)
class Update:
    version: int


@dataclass(frozen=True, slots=True)
class Relink:
    successor: ActorRef[Update]


class Link(Actor[Ping | Update | Relink]):
    def __init__(self, successor: ActorRef[Update] | None, *, skips_old: bool) -> None:
        self.successor = successor
        self.skips_old = skips_old
        self.versions = [0]

    @handler
    def ping(self, message: Ping) -> bool:
        return True

    @handler
    def update(self, message: Update) -> None:
        if self.skips_old and message.version <= self.versions[-1]:
            return
        # Bug: a link that was cut out may only have been slow, and still forwards its updates.
        self.versions.append(message.version)
        if self.successor is not None:
            self.successor.tell_nowait(message)

    @handler
    def relink(self, message: Relink) -> None:
        self.successor = message.successor
        self.successor.tell_nowait(Update(self.versions[-1]))


@program
def watch_middle(
    head: ActorRef[Relink], middle: ActorRef[Ping], tail: ActorRef[Update]
) -> Do[None, AskFailed]:
    for _ in range(14):
        yield from free_sleep(0.5)
        is_alive = yield from free_ask(middle, Ping(), timeout=0.3).or_else(pure(value=False))
        if not is_alive:
            yield from free_tell(head, Relink(tail))
            return


def bypassed_link(sim: Simulation, *, skips_old: bool = False) -> None:
    link = partial(Link, skips_old=skips_old)
    tail = sim.spawn(partial(link, None), "tail")
    middle = sim.spawn(partial(link, tail), "middle")
    head = sim.spawn(partial(link, middle), "head")
    writes = free_tell(head, Update(1)).then(free_tell(head, Update(2)).delayed(0.4))
    sim.run_all([watch_middle(head, middle, tail), writes.delayed(4.8)])
    sim.settle()
    versions = sim.actor(tail).versions
    assert versions == sorted(versions), "the tail goes back to an older version"


def bypassed_link_fixed(sim: Simulation) -> None:
    bypassed_link(sim, skips_old=True)


# ---------------------------------------------------------------- the regeneration of a token


@dataclass(frozen=True, slots=True)
class Status:
    """The tokens of a station, and the last hops by which a token has come and gone."""

    tokens: int
    hop_in: int
    hop_out: int


@dataclass(frozen=True, slots=True)
class Probe(Message[Status]):
    pass


@dataclass(frozen=True, slots=True)
class Token:
    hop: int


@dataclass(frozen=True, slots=True)
class HandOver(Message[None]):
    to: ActorRef[Token]


class Station(Actor[Probe | Token | HandOver]):
    tokens = 0
    hop_in = 0
    hop_out = 0

    @handler
    def probe(self, message: Probe) -> Status:
        return Status(self.tokens, self.hop_in, self.hop_out)

    @handler
    def token(self, message: Token) -> None:
        self.tokens += 1
        self.hop_in = message.hop

    @handler
    def hand_over(self, message: HandOver) -> None:
        self.tokens -= 1
        self.hop_out = self.hop_in + 1
        message.to.tell_nowait(Token(self.hop_out))


async def replace_lost_token(
    stations: Sequence[ActorRef[Probe | Token]], *, counts_hops: bool
) -> None:
    for _ in range(7):
        await asyncio.sleep(1.5)
        statuses = [await station.ask(Probe()) for station in stations]
        last_hop = max(status.hop_in for status in statuses)
        if counts_hops and any(status.hop_out > last_hop for status in statuses):
            continue
        # Bug: the token may have moved to a station that had answered already.
        if not any(status.tokens for status in statuses):
            await stations[0].tell(Token(last_hop + 1))


async def second_token(*, counts_hops: bool = False) -> None:
    async with ActorSystem() as system:
        stations = [await system.spawn(Station, f"station-{number}") for number in range(3)]
        await stations[2].tell(Token(1))
        monitor = asyncio.create_task(replace_lost_token(stations, counts_hops=counts_hops))
        await asyncio.sleep(8)
        await stations[2].ask(HandOver(stations[0]))
        await monitor
        statuses = [await station.ask(Probe()) for station in stations]
    assert sum(status.tokens for status in statuses) == 1, "the ring has two tokens"


async def second_token_fixed() -> None:
    await second_token(counts_hops=True)


BUGS = (
    Bug(
        name="bypassed_link",
        title="a link that was cut out of a chain forwards an old update",
        source='van Renesse and Schneider, "Chain Replication for Supporting High Throughput and'
        ' Availability" (2004), which assumes that a suspected server has stopped',
        kind="timeout race",
        faults=None,
        depth=1,
        scenario=bypassed_link,
        fixed=bypassed_link_fixed,
    ),
    Bug(
        name="second_token",
        title="a monitor misses a moving token, and makes a second token",
        source='the inconsistent global state of Chandy and Lamport, "Distributed Snapshots" '
        "(1985)",
        kind="atomicity violation",
        faults=None,
        depth=1,
        scenario=second_token,
        fixed=second_token_fixed,
    ),
)
