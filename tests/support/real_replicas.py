"""`Cluster`: replicas of `Durable` as real processes, each behind a network that can fail."""

import asyncio
import json
import os
import signal
import subprocess
import sys
from collections import Counter
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator
from contextlib import AsyncExitStack, asynccontextmanager, contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

import replica_launcher
from blocking_programs import BLOCKING
from faulty_network import FaultyNetwork
from office_programs import OFFICE
from progress_writers import write_stages
from replica_launcher import Settings
from replica_programs import NEW_RELEASE, PACKERS, PARCELS, Note, Receipt, Tally, add, order
from tenant_jobs import JOBS

from effactor.durable import Durable
from effactor.errors import RunStuck, StoreFailed
from effactor.interpreters import ActorSystem

SHORT_LEASE: Final = 1.0
"""Seconds, for a replica that is to lose its lease. On a busy machine it may do so too early."""
USUAL_LEASE: Final = 5.0
"""For a replica that takes over. It looks for dead ones ten times in a lease."""
LONG_LEASE: Final = 3600.0
"""For a replica whose lease must neither end nor be waited for."""
TIMEOUT: Final = 60.0
"""Seconds after which a test stops waiting for anything."""


class Launcher:
    """Starts replicas. All of them end with it, and it ends with this process."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self._process = process

    def fork(self, settings: Settings) -> int:
        """Start a replica, and return its pid."""
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        print(json.dumps(settings), file=self._process.stdin, flush=True)
        return int(self._process.stdout.readline())


@contextmanager
def new_launcher() -> Generator[Launcher]:
    command = [sys.executable, replica_launcher.__file__]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True) as process:
        yield Launcher(process)


class Notes:
    """What the processes of one test have noted in its folder, and the gates of their steps."""

    def __init__(self, folder: Path) -> None:
        self.folder: Final = folder
        self._notes: list[Note] = []
        self._offset = 0
        (folder / "notes").touch()

    def find(self, what: str, subject: str = "", pid: int | None = None) -> list[Note]:
        """List the notes of one kind whose subject contains a text; of one process, or of all."""
        self._read()
        return [
            note
            for note in self._notes
            if note.what == what and subject in note.subject and pid in {None, note.pid}
        ]

    def _read(self) -> None:
        with (self.folder / "notes").open("rb") as file:
            file.seek(self._offset)
            for line in file:
                if line.endswith(b"\n"):
                    self._offset += len(line)
                    self._notes.append(Note(*json.loads(line)))

    async def wait_for(
        self, what: str, subject: str = "", pid: int | None = None, *, count: int = 1
    ) -> Note:
        """Wait until there are *count* such notes, and return the latest."""
        async with asyncio.timeout(TIMEOUT):
            while len(found := self.find(what, subject, pid)) < count:
                assert not self.find("crashed")
                await asyncio.sleep(0.01)
        return found[-1]

    def open_gates(self, *gates: str) -> None:
        """Let the steps at these gates end, now and later."""
        for gate in gates:
            (self.folder / gate).touch()

    def __str__(self) -> str:
        self._read()
        return "\n".join(f"{n.at:.2f} {n.pid} {n.what} {n.subject}" for n in self._notes[-200:])


class RealReplica(NamedTuple):
    """A process, and its way to the database."""

    pid: int
    network: FaultyNetwork

    def send(self, number: signal.Signals) -> None:
        """Send it a signal. It may have ended."""
        os.kill(self.pid, number)


class Cluster:
    """The replicas of one database.

    Attributes:
        client: A `Durable` that is not entered, and so performs nothing.
    """

    def __init__(
        self, launcher: Launcher, url: str, notes: Notes, system: ActorSystem, exits: AsyncExitStack
    ) -> None:
        self.url: Final = url
        self.notes: Final = notes
        self.client: Final = Durable(
            system, url, [*NEW_RELEASE, *JOBS, *BLOCKING, *OFFICE, write_stages], actors=[Tally]
        )
        self._launcher = launcher
        self._exits = exits

    async def start(
        self,
        lease: float,
        *,
        has_network: bool = True,
        store: str | None = None,
        is_new_release: bool = False,
        skew: float = 0.0,
        clocks_stop_in_pause: bool = False,
        only: list[str] | None = None,
    ) -> RealReplica:
        """Start a replica, and wait until it serves. A URL with two hosts can have no network."""
        network = FaultyNetwork(self.url if has_network else "")
        url = await self._exits.enter_async_context(network.open()) if has_network else self.url
        folder = str(self.notes.folder)
        settings = Settings(
            folder, url, lease, store, is_new_release, skew, clocks_stop_in_pause, only
        )
        replica = RealReplica(self._launcher.fork(settings), network)
        self._exits.callback(replica.send, signal.SIGKILL)
        await self.notes.wait_for("serving", pid=replica.pid)
        return replica

    async def terminate(self, replica: RealReplica) -> None:
        """Send SIGTERM, and wait until the replica has left."""
        replica.send(signal.SIGTERM)
        await self.notes.wait_for("left", pid=replica.pid)

    async def result(self, run: str) -> object:
        """Wait for the result of a run, also while the database is away."""
        return await retrying(lambda: self.client.result(run))


@asynccontextmanager
async def new_cluster(launcher: Launcher, url: str, folder: Path) -> AsyncGenerator[Cluster]:
    """Use a cluster without replicas. No replica may meet an unexpected error."""
    notes = Notes(folder)
    try:
        async with ActorSystem() as system, AsyncExitStack() as exits:
            yield Cluster(launcher, url, notes, system, exits)
        assert not notes.find("crashed")
    except BaseException as error:
        error.add_note(f"The latest notes of the replicas:\n{notes}")
        raise


async def retrying[A](action: Callable[[], Awaitable[A]]) -> A:
    """Repeat a call for as long as the database is away, as a user's client would."""
    async with asyncio.timeout(TIMEOUT):
        while True:
            try:
                return await action()
            except StoreFailed:
                await asyncio.sleep(0.1)


async def total_of(tally: str, store: str) -> int:
    """Read a persistent actor."""
    async with ActorSystem(store=store) as system:
        total: int = await system.run_free(add(tally, 0))
        return total


class Customers:
    """Each places one order after the other, so the load follows the speed of the machine."""

    COUNT: Final = 8
    CARDS: Final = 3

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._is_closing = False
        self._orders = 0
        self._receipts: dict[int, Receipt] = {}

    @asynccontextmanager
    async def ordering(self) -> AsyncGenerator[None]:
        """Place orders inside of the block, and wait for their results after it."""
        async with asyncio.TaskGroup() as staff:
            operator = staff.create_task(self._keep_repairing())
            async with asyncio.TaskGroup() as customers:
                for _ in range(self.COUNT):
                    customers.create_task(self._keep_ordering())
                yield
                self._is_closing = True
            operator.cancel()

    async def _keep_repairing(self) -> None:
        """Resume each run that a bug has stopped, with a double click."""
        client = self._cluster.client
        while True:
            await asyncio.sleep(0.1)
            for status in await retrying(partial(client.runs, "stuck")):
                assert "has raised KeyError" in status.reason
                for _ in range(2):
                    with suppress(ValueError):
                        await retrying(partial(client.resume, status.id))

    async def _keep_ordering(self) -> None:
        while not self._is_closing:
            self._orders += 1
            await self._place(self._orders)

    async def _place(self, number: int) -> None:
        client = self._cluster.client
        run = f"order {number}"
        sleep = 1.5 if number % 4 == 0 else 0.05  # in the long one, the run leaves memory
        call = order(run, f"card {number % self.CARDS}", sleep)
        await retrying(lambda: client.start(call, id=run))
        for _ in range(2):
            await retrying(lambda: client.signal(run, "paid", number, key="payment"))
        receipt = None
        while receipt is None:
            try:
                receipt = await self._cluster.result(run)
            except RunStuck:
                await asyncio.sleep(0.1)  # until the operator has come
        assert isinstance(receipt, Receipt)
        self._receipts[number] = receipt

    async def check(self) -> None:
        """Check that all has happened as often as without faults, but for steps in flight."""
        cluster = self._cluster
        for number, receipt in self._receipts.items():
            assert receipt.paid == number
            assert max(receipt.packing) <= PACKERS.size
        assert await total_of("packing", cluster.url) == 0
        orders_by_card = Counter(f"card {number % self.CARDS}" for number in self._receipts)
        for card, orders in orders_by_card.items():
            assert await total_of(card, cluster.url) == orders * PARCELS

        statuses = await cluster.client.runs()
        assert len(statuses) == self._orders * (1 + PARCELS)
        assert {status.state for status in statuses} == {"succeeded"}
        assert not [status for status in statuses if status.unread_signals]

        begun = cluster.notes.find("begun")
        steps = {note.subject for note in begun}
        assert len(steps) == self._orders * (2 + PARCELS)
        assert len({note.key for note in begun}) == len(steps)  # a repeated step keeps its key
        print(f"{self._orders} orders; {len(begun) - len(steps)} steps repeated")  # noqa: T201
