"""Models whose nodes are plain asyncio programs that talk over UDP."""

import asyncio
import time
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

from benchmarks.bugs.actorbugs.bug import Bug
from benchmarks.bugs.clusters.nodes import Endpoint, start
from effactor.faults import Faults
from effactor.interpreters import Simulation

# ---------------------------------------------------------------- TFTP

SENDER_PORT = 7001
RECEIVER_PORT = 7002
BLOCKS = 8


@dataclass(slots=True)
class Transfer:
    datagrams: int = 0
    timeouts: int = 0


async def send_file(transfer: Transfer, *, ignores_old_acks: bool) -> None:
    with closing(await Endpoint.bind(SENDER_PORT)) as endpoint:
        await asyncio.sleep(1)
        block = 1
        must_send = True
        while block <= BLOCKS:
            if must_send:
                transfer.datagrams += 1
                endpoint.send(RECEIVER_PORT, "DATA", block)
            ack = await endpoint.receive(2)
            must_send = True
            if not ack:
                transfer.timeouts += 1
            elif ack == ["ACK", str(block)]:
                block += 1
            elif ignores_old_acks:
                # Bug: if an old ACK is answered too, each later block is sent twice.
                must_send = False


async def receive_file() -> None:
    with closing(await Endpoint.bind(RECEIVER_PORT)) as endpoint:
        while True:
            _, block = await endpoint.receive()
            endpoint.send(SENDER_PORT, "ACK", block)


def sorcerers_apprentice(sim: Simulation, *, ignores_old_acks: bool = False) -> None:
    transfer = Transfer()
    start(sim, "receiver", receive_file)
    start(sim, "sender", partial(send_file, transfer, ignores_old_acks=ignores_old_acks))
    sim.advance(20)
    assert transfer.datagrams <= BLOCKS + transfer.timeouts, "blocks are repeated without a timeout"


def sorcerers_apprentice_fixed(sim: Simulation) -> None:
    sorcerers_apprentice(sim, ignores_old_acks=True)


# ---------------------------------------------------------------- gossip

GOSSIP_PORTS = (7001, 7002, 7003)


class Entry(NamedTuple):
    """What is known of a member. Only the member itself raises its incarnation."""

    incarnation: int
    role: str


class Member:
    """Tells one peer after another what it knows, and publishes its own role when that changes."""

    def __init__(self, port: int, roles: dict[int, str], *, refutes: bool) -> None:
        self.port = port
        self.roles = roles
        self.refutes = refutes
        self.entries = {port: Entry(0, roles[port])}

    async def main(self) -> None:
        peers = [port for port in GOSSIP_PORTS if port != self.port]
        with closing(await Endpoint.bind(self.port)) as endpoint:
            while True:
                await self.receive_until(endpoint, time.monotonic() + 1)
                own = self.entries[self.port]
                if own.role != self.roles[self.port]:
                    self.publish(own.incarnation + 1)
                peers.reverse()
                words = [f"{port}:{each.incarnation}:{each.role}" for port, each in self.known()]
                endpoint.send(peers[0], "ALIVE", *words)

    def known(self) -> list[tuple[int, Entry]]:
        return sorted(self.entries.items())

    def publish(self, incarnation: int) -> None:
        self.entries[self.port] = Entry(incarnation, self.roles[self.port])

    async def receive_until(self, endpoint: Endpoint, deadline: float) -> None:
        while words := await endpoint.receive(deadline - time.monotonic()):
            for word in words[1:]:
                port, incarnation, role = word.split(":")
                self.merge(int(port), Entry(int(incarnation), role))

    def merge(self, port: int, entry: Entry) -> None:
        known = self.entries.get(port)
        if port != self.port:
            if known is None or entry.incarnation > known.incarnation:
                self.entries[port] = entry
            return
        # Bug: after a restart, a member counts from 0, and its peers ignore what it publishes.
        own = self.entries[port]
        if self.refutes and entry != own and entry.incarnation >= own.incarnation:
            self.publish(entry.incarnation + 1)


def reset_incarnation(sim: Simulation, *, refutes: bool = False) -> None:
    roles = dict.fromkeys(GOSSIP_PORTS, "joining")
    members: dict[int, Member] = {}

    async def main(port: int) -> None:
        members[port] = Member(port, roles, refutes=refutes)
        await members[port].main()

    def all_agree() -> bool:
        entries = [member.entries.get(changing) for member in members.values()]
        return all(entry is not None and entry.role == "leaving" for entry in entries)

    changing = GOSSIP_PORTS[0]
    for number, port in enumerate(GOSSIP_PORTS, 1):
        start(sim, f"member{number}", partial(main, port))
    for role in ("serving", "leaving"):
        sim.advance(3)
        roles[changing] = role
    sim.eventually(all_agree, name="all members learn the new role")
    sim.advance(10)


def reset_incarnation_fixed(sim: Simulation) -> None:
    reset_incarnation(sim, refutes=True)


BUGS = (
    Bug(
        name="sorcerers_apprentice",
        title="after one late acknowledgement, each further block of a file is sent twice",
        source="TFTP's Sorcerer's Apprentice Syndrome, RFC 1123, section 4.2.3.1",
        kind="duplicated message",
        faults=Faults(drop=True, delay=True, lasting=2.5),
        depth=1,
        scenario=sorcerers_apprentice,
        fixed=sorcerers_apprentice_fixed,
    ),
    Bug(
        name="reset_incarnation",
        title="a restarted member counts its incarnations anew, and its peers ignore its news",
        source='The incarnation numbers of Das, Gupta and Motivala, "SWIM" (2002)',
        kind="lost state",
        faults=Faults(restart=True, drop=True),
        depth=1,
        scenario=reset_incarnation,
        fixed=reset_incarnation_fixed,
    ),
)
