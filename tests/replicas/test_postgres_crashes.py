"""Postgres crashes just after a replica has taken an actor's lease.

Taking a free lease does not wait for the disk, so a crash undoes it, and the same version is handed
out again. That is safe because a commit also checks the holder. Taking a lease from another holder
must wait for the disk. Otherwise a crash would give it back to that holder, which could then commit
behind a read that has been answered meanwhile.

The tests look into the actor's row only to prove that they have forced their moment.
"""

import asyncio
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import Final

import pytest
from replicas.application import Ask, Job, WaitForFile
from replicas.checker import assert_is_right, events_of
from replicas.crashing_postgres import CrashingPostgres, new_crashing_postgres
from replicas.history import Answered, Began, Effect
from replicas.real_cluster import RealCluster, open_cluster
from waiting import until

pytestmark = pytest.mark.process

FIRST: Final = 0
SECOND: Final = 1


class Card:
    """One actor, whose handlers a test can hold up."""

    def __init__(self, cluster: RealCluster) -> None:
        self.cluster = cluster
        self._held: dict[str, asyncio.Task[None]] = {}

    async def ask(self, replica: int, message: str, effect: Effect) -> None:
        await self.cluster.send(replica, Ask("card", Job(message, effect)))
        assert self.runs(message), self.cluster.history()

    async def begin(self, replica: int, message: str, effect: Effect) -> None:
        """Return once the handler runs. It then waits for `finish`."""
        job = Job(message, effect, (WaitForFile(str(self.cluster.folder / message)),))
        self._held[message] = asyncio.create_task(self.cluster.send(replica, Ask("card", job)))
        await until(lambda: self.runs(message))

    async def finish(self, *messages: str) -> None:
        for message in messages:
            (self.cluster.folder / message).touch()
        for message in messages:
            await self._held.pop(message)

    def runs(self, message: str) -> list[str]:
        runs = events_of(Began, self.cluster.history())
        return [run.run for run in runs if run.message == message]

    def column(self, name: str) -> str:
        query = f"SELECT {name} FROM effactor_actors"  # noqa: S608 - the names are ours
        [value] = self.cluster.postgres.node.sql(query, self.cluster.store)
        return value

    async def lose_lease_of(self, message: str, effect: Effect) -> str:
        """Begin a handler on the first replica, undo its lease, and return the lost version."""
        before = self.column("version")
        await self.begin(FIRST, message, effect)
        taken = self.column("version")
        assert taken != before
        await self.cluster.crash_postgres()
        assert self.column("version") == before, "the crash has not undone the lease"
        return taken

    async def checked_log(self) -> list[str]:
        """Check the history, and return the runs that were applied after the card was opened."""
        await self.ask(SECOND, "final", "read")
        history = self.cluster.history()
        assert_is_right(history, has_faults=True)
        _opening, *log = events_of(Answered, history)[-1].reply.log
        return log


@pytest.fixture(scope="module")
def postgres() -> Iterator[CrashingPostgres]:
    with new_crashing_postgres() as server:
        yield server


@pytest.fixture(params=["postgres", pytest.param("pgbouncer", marks=pytest.mark.campaign)])
async def card(
    request: pytest.FixtureRequest, postgres: CrashingPostgres, tmp_path: Path
) -> AsyncIterator[Card]:
    async with open_cluster(request.param, postgres, tmp_path, size=2) as cluster:
        card = Card(cluster)
        # A replica's first message may write to the store, which would flush a lease too.
        await card.ask(SECOND, "warm up", "read")
        await card.ask(FIRST, "open", "write")
        postgres.flush()
        yield card


async def test_a_charge_whose_lease_is_lost_does_not_land_behind_a_read(card: Card) -> None:
    version = await card.lose_lease_of("charge", "write")
    await card.ask(SECOND, "refund nothing", "read")
    assert card.column("version") == version
    await card.finish("charge")
    log = await card.checked_log()
    assert log == [card.runs("charge")[1]]


async def test_of_two_writes_with_the_same_version_only_the_holder_commits(card: Card) -> None:
    version = await card.lose_lease_of("charge", "write")
    await card.begin(SECOND, "deposit", "write")
    assert card.column("version") == version
    charging = asyncio.create_task(card.finish("charge"))
    await until(lambda: charging.done() or card.column("wanted"))
    await card.finish("deposit")
    await charging
    log = await card.checked_log()
    assert log == [card.runs("deposit")[0], card.runs("charge")[-1]]


async def test_a_read_whose_lease_is_lost_does_not_release_the_next_holders(card: Card) -> None:
    version = await card.lose_lease_of("show", "read")
    await card.begin(SECOND, "charge", "write")
    assert card.column("version") == version
    await card.finish("show")
    depositing = asyncio.create_task(card.ask(FIRST, "deposit", "write"))
    await until(lambda: depositing.done() or card.column("wanted"))
    await card.finish("charge")
    await depositing
    log = await card.checked_log()
    assert log == [*card.runs("charge"), *card.runs("deposit")]


@pytest.mark.parametrize("holder", ["connected", "disconnected"])
async def test_a_crash_does_not_give_a_lease_back_to_the_holder_that_a_read_has_replaced(
    card: Card, holder: str
) -> None:
    cluster = card.cluster
    await card.begin(FIRST, "charge", "write")
    cluster.processes[FIRST].pause()
    if holder == "disconnected":  # which ends its lease before the time is up
        cluster.networks[FIRST].cut()
    cluster.postgres.flush()
    await card.ask(SECOND, "refund nothing", "read")
    await cluster.crash_postgres()
    cluster.processes[FIRST].resume()
    await card.finish("charge")
    log = await card.checked_log()
    assert log == [card.runs("charge")[1]]


async def test_an_acknowledged_write_and_the_read_that_saw_it_survive_a_crash(card: Card) -> None:
    await card.ask(FIRST, "charge", "write")
    await card.ask(SECOND, "show", "read")
    version = card.column("version")
    await card.cluster.crash_postgres()
    assert card.column("version") != version, "the crash has not undone the lease of the read"
    assert await card.checked_log() == card.runs("charge")
