"""`RenewalsInBlocks` on a file, with a clock that the test moves."""

import threading
from collections.abc import AsyncIterator, Sequence
from pathlib import Path
from types import SimpleNamespace

import pytest
from waiting import until

from effactor_interpreters.runtime.persistence import renewals_in_blocks
from effactor_interpreters.storage import actor_leases
from effactor_interpreters.storage.actor_leases import LeaseTerms
from effactor_interpreters.storage.lease_thread import THREAD_NAME
from effactor_interpreters.storage.sqlite.database import SqliteDatabase
from effactor_interpreters.storage.transactions import Transaction, execute

INTERVAL = 0.001
HOUR = 3600
ADA = LeaseTerms("diary/ada", "holder-1", 5, lambda: 0)
BOB = LeaseTerms("diary/bob", "holder-2", 5, lambda: 0)


class Worker:
    """Its loop counts as blocked for as long as the test has moved `now` since the last `add`."""

    def __init__(self, path: Path) -> None:
        self.database = SqliteDatabase(str(path))
        self.renewals = renewals_in_blocks.RenewalsInBlocks(self.database, INTERVAL, HOUR)
        self.now = 0.0
        self.clock_reads = 0
        self.renewed: list[LeaseTerms] = []
        self._other_threads = set(threading.enumerate())

    def monotonic(self) -> float:
        self.clock_reads += 1
        return self.now

    def renew(self, leases: Sequence[LeaseTerms], *_terms: object) -> Transaction[None]:
        yield from execute("SELECT 1")
        self.renewed += leases

    def has_thread(self) -> bool:
        threads = set(threading.enumerate()) - self._other_threads
        return any(thread.name == THREAD_NAME for thread in threads)

    async def block_until_renewed(self, lease: LeaseTerms) -> None:
        self.renewals.add(lease, HOUR)
        assert self.has_thread()
        self.now += 1
        await until(lambda: lease in self.renewed)

    async def remove_last(self, lease: LeaseTerms) -> None:
        self.renewals.remove(lease)
        await until(lambda: not self.has_thread())


@pytest.fixture
async def worker(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Worker]:
    worker = Worker(tmp_path / "shop.db")
    monkeypatch.setattr(renewals_in_blocks, "time", SimpleNamespace(monotonic=worker.monotonic))
    monkeypatch.setattr(actor_leases, "renew", worker.renew)
    yield worker
    worker.now += HOUR  # ends the thread of a test that has failed
    await until(lambda: not worker.has_thread())


async def test_no_lease_is_renewed_while_the_loop_runs(worker: Worker) -> None:
    worker.renewals.add(ADA, HOUR)
    await until(lambda: worker.clock_reads > 3)  # the thread reads the clock at each check
    await worker.remove_last(ADA)
    assert worker.renewed == []


async def test_a_lease_that_comes_after_the_end_of_the_thread_gets_a_new_one(
    worker: Worker,
) -> None:
    for lease in ADA, BOB:
        await worker.block_until_renewed(lease)
        await worker.remove_last(lease)


async def test_the_thread_closes_its_own_connection_to_the_file(
    worker: Worker, monkeypatch: pytest.MonkeyPatch
) -> None:
    closed: list[SqliteDatabase] = []
    close = SqliteDatabase.close

    async def close_and_record(database: SqliteDatabase) -> None:
        await close(database)
        closed.append(database)

    monkeypatch.setattr(SqliteDatabase, "close", close_and_record)
    await worker.block_until_renewed(ADA)
    await worker.remove_last(ADA)
    assert len(closed) == 1
    assert closed[0] is not worker.database
