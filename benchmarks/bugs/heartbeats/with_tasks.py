"""Models whose heartbeats are asyncio tasks that sleep in a loop."""

import asyncio
import time
from dataclasses import dataclass
from functools import partial

from benchmarks.bugs.actorbugs.bug import Bug
from effactor import Actor, ActorRef, ActorSystem, Do, Message, free_ask, handler, program
from effactor.errors import AskFailed
from effactor.interpreters import Simulation

# ---------------------------------------------------------------- two-phase commit


class Participant(Actor[str]):
    """Aborts a transaction whose coordinator has been silent for two sweeps."""

    def __init__(self, *, keeps_promise: bool) -> None:
        # Bug: a participant that has voted yes must wait for the decision.
        self.abortable = ("open",) if keeps_promise else ("open", "prepared")
        self.phase = "idle"
        self.silent_sweeps = 0

    def on_started(self) -> None:
        self.sweeper = asyncio.create_task(self.keep_sweeping())

    def on_stopped(self) -> None:
        self.sweeper.cancel()

    async def keep_sweeping(self) -> None:
        while True:
            await asyncio.sleep(0.4)
            await self.context.self_ref.tell("sweep")

    def on_receive(self, message: str) -> str:
        self.silent_sweeps = self.silent_sweeps + 1 if message == "sweep" else 0
        if message == "abort" or (self.silent_sweeps >= 2 and self.phase in self.abortable):
            self.phase = "aborted"
        elif message == "begin":
            self.phase = "open"
        elif message == "prepare" and self.phase == "open":
            self.phase = "prepared"
        elif message == "commit" and self.phase == "prepared":
            self.phase = "committed"
        return self.phase


@program
def ask_each(participants: list[ActorRef[str]], message: str) -> Do[set[str], AskFailed]:
    phases: set[str] = set()
    for participant in participants:
        phases.add((yield from free_ask(participant, message)))
    return phases


@program
def transfer(participants: list[ActorRef[str]]) -> Do[set[str], AskFailed]:
    yield from ask_each(participants, "begin")
    votes = yield from ask_each(participants, "prepare")
    return (yield from ask_each(participants, "commit" if votes == {"prepared"} else "abort"))


def abort_after_vote(sim: Simulation, *, keeps_promise: bool = False) -> None:
    participant = partial(Participant, keeps_promise=keeps_promise)
    banks = [sim.spawn(participant, name) for name in ("payer", "payee")]
    sim.advance(3)
    outcomes = sim.run(transfer(banks))
    assert len(outcomes) == 1, "one bank commits and the other aborts"


def abort_after_vote_fixed(sim: Simulation) -> None:
    abort_after_vote(sim, keeps_promise=True)


# ---------------------------------------------------------------- the expiry of a session

SESSION_TIMEOUT = 2.5


@dataclass(frozen=True, slots=True)
class KeepAlive(Message[None]):
    """Renews the session of a client, or opens a new session."""

    client: str


@dataclass(frozen=True, slots=True)
class ListExpired(Message[list[str]]):
    pass


@dataclass(frozen=True, slots=True)
class Close(Message[None]):
    client: str


class Sessions(Actor[KeepAlive | ListExpired | Close]):
    def __init__(self, idle_at_close: list[float], *, checks_again: bool) -> None:
        self.idle_at_close = idle_at_close
        self.checks_again = checks_again
        self.renewed: dict[str, float] = {}

    def idle(self, client: str) -> float:
        return time.monotonic() - self.renewed[client]

    @handler
    def keep_alive(self, message: KeepAlive) -> None:
        self.renewed[message.client] = time.monotonic()

    @handler
    def list_expired(self, message: ListExpired) -> list[str]:
        return [client for client in self.renewed if self.idle(client) >= SESSION_TIMEOUT]

    @handler
    def close(self, message: Close) -> None:
        if self.checks_again and self.idle(message.client) < SESSION_TIMEOUT:
            return
        # Bug: the client may have come back since its session was listed.
        self.idle_at_close.append(self.idle(message.client))
        del self.renewed[message.client]


async def stay_connected(sessions: ActorRef[KeepAlive], client: str) -> None:
    while True:
        await sessions.ask(KeepAlive(client))
        await asyncio.sleep(1)


async def lose_connection_once(sessions: ActorRef[KeepAlive], client: str) -> None:
    for seconds in (1, 1, 1, 3.5):
        await asyncio.sleep(seconds)
        await sessions.ask(KeepAlive(client))


async def close_expired(sessions: ActorRef[ListExpired | Close]) -> None:
    while True:
        await asyncio.sleep(2)
        for client in await sessions.ask(ListExpired()):
            await sessions.ask(Close(client))


async def renewed_session(*, checks_again: bool = False) -> None:
    idle_at_close: list[float] = []
    async with ActorSystem() as system, asyncio.TaskGroup() as tasks:
        sessions = await system.spawn(
            partial(Sessions, idle_at_close, checks_again=checks_again), "sessions"
        )
        reaper = tasks.create_task(close_expired(sessions))
        desktop = tasks.create_task(stay_connected(sessions, "desktop"))
        await lose_connection_once(sessions, "phone")
        await asyncio.sleep(1)
        reaper.cancel()
        desktop.cancel()
    assert all(idle >= SESSION_TIMEOUT for idle in idle_at_close), "a live session is closed"


async def renewed_session_fixed() -> None:
    await renewed_session(checks_again=True)


# ---------------------------------------------------------------- gossip and tombstones

Request = tuple[str, tuple[str, ...]]
"""A verb, and the keys that it is about."""


class Peer(Actor[Request]):
    def __init__(self, *, keeps_tombstones: bool) -> None:
        self.keeps_tombstones = keeps_tombstones
        self.keys = {"gin", "tea"}
        self.tombstones: set[str] = set()

    def on_receive(self, message: Request) -> tuple[str, ...]:
        verb, keys = message
        if verb == "merge":
            self.keys |= set(keys) - self.tombstones
        elif verb == "delete":
            self.keys -= set(keys)
            self.tombstones |= set(keys)
        elif verb == "purge" and not self.keeps_tombstones:
            # Bug: all peers have deleted the keys, but older gossip may still be on its way.
            self.tombstones -= set(keys)
        return tuple(sorted(self.keys))


async def gossip(source: ActorRef[Request], target: ActorRef[Request]) -> None:
    for _ in range(7):
        await asyncio.sleep(1)
        keys = await source.ask(("list", ()))
        await target.tell(("merge", keys))


async def expire(peers: list[ActorRef[Request]], key: str, *, after: float) -> None:
    await asyncio.sleep(after)
    for peer in peers:
        await peer.ask(("delete", (key,)))
    await asyncio.sleep(0.3)  # the grace period of tombstones
    for peer in peers:
        await peer.ask(("purge", (key,)))


async def purged_tombstone(*, keeps_tombstones: bool = False) -> None:
    async with ActorSystem() as system:
        make_peer = partial(Peer, keeps_tombstones=keeps_tombstones)
        peers = [await system.spawn(make_peer, name) for name in ("oslo", "rome", "riga")]
        async with asyncio.TaskGroup() as tasks:
            for number, peer in enumerate(peers):
                tasks.create_task(gossip(peers[number - 1], peer))
            tasks.create_task(expire(peers, "gin", after=5.3))
        for peer in peers:
            assert await peer.ask(("list", ())) == ("tea",), "a deleted key is back"


async def purged_tombstone_fixed() -> None:
    await purged_tombstone(keeps_tombstones=True)


BUGS = (
    Bug(
        name="abort_after_vote",
        title="a participant times out and aborts after it has voted yes",
        source='Bernstein, Hadzilacos and Goodman, "Concurrency Control and Recovery in Database'
        ' Systems" (1987), chapter 7',
        kind="broken agreement",
        faults=None,
        depth=1,
        scenario=abort_after_vote,
        fixed=abort_after_vote_fixed,
    ),
    Bug(
        name="renewed_session",
        title="a session is closed just after its client has renewed it",
        source='the atomicity violations of Leesatapornwongsa et al., "TaxDC" (2016)',
        kind="atomicity violation",
        faults=None,
        depth=1,
        scenario=renewed_session,
        fixed=renewed_session_fixed,
    ),
    Bug(
        name="purged_tombstone",
        title="old gossip brings a key back after its tombstone was purged",
        source='the death certificates of Demers et al., "Epidemic Algorithms for Replicated '
        'Database Maintenance" (1987)',
        kind="order violation",
        faults=None,
        depth=1,
        scenario=purged_tombstone,
        fixed=purged_tombstone_fixed,
    ),
)
