"""The outbox on a real file and on Postgres: after a kill, and between two living systems."""

import asyncio
import subprocess
import sys
from pathlib import Path

import accounts
import pytest
from accounts import Account, Statement, Transfer
from waiting import until

from effactor import ActorSystem, virtual
from effactor_interpreters.runtime.outbox import relay

pytestmark = pytest.mark.process


@pytest.fixture(params=["sqlite", "postgres"])
def store(request: pytest.FixtureRequest, tmp_path: Path) -> str:
    is_file = request.param == "sqlite"
    return str(tmp_path / "bank.db" if is_file else request.getfixturevalue("postgres_url"))


async def bookings_of_bob(system: ActorSystem, count: int) -> list[int]:
    async def has_them() -> bool:
        return len(await system.ask(virtual(Account, "bob"), Statement())) >= count

    await until(has_them)
    return await system.ask(virtual(Account, "bob"), Statement())


def test_the_credits_of_a_killed_process_are_booked_once_and_in_order(store: str) -> None:
    async def next_process() -> None:
        async with ActorSystem(store=store) as system:
            assert await bookings_of_bob(system, 4) == [1, 2, 3, 4]
            assert await system.persistent_ids(Account) == ["ada", "bob"]

    code = f"import accounts, asyncio; asyncio.run(accounts.hang_in_third_credit({store!r}))"
    folder = Path(accounts.__file__).parent
    command = [sys.executable, "-c", code]
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout is not None
            assert process.stdout.readline() == "hangs\n"
        finally:
            process.kill()
    asyncio.run(next_process())


def test_two_systems_that_write_one_track_lose_and_reorder_nothing(
    store: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Their leases end at once, so they also take the track from each other."""

    async def send(system: ActorSystem, amounts: range) -> None:
        for cents in amounts:
            await system.ask(virtual(Account, "ada"), Transfer("bob", (cents,)))

    async def main() -> None:
        async with ActorSystem(store=store) as one, ActorSystem(store=store) as other:
            await asyncio.gather(send(one, range(1, 11)), send(other, range(11, 21)))
            booked = await bookings_of_bob(one, 20)
            debits = await one.ask(virtual(Account, "ada"), Statement())
        assert booked == [-cents for cents in debits]

    monkeypatch.setattr(relay, "LEASE", 0)
    monkeypatch.setattr(relay, "_INTERVAL", 0.02)
    asyncio.run(main())
