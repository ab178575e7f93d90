"""Three versions of the tickets service under load, with a kill at each deployment, and a rollback.

Version 2 is compatible with version 1. Version 3 inserts a step without `free_patched`, so the runs
of the two are stuck under each other's code, and must lose nothing by that.
"""

import asyncio
import json
import shutil
import signal
import socket
import subprocess
import sys
from contextlib import AbstractContextManager
from pathlib import Path

import pytest
from waiting import until

import demo_kill
from demo_kill import SEATS, Crowd, unfinished_payments, url, uvicorn
from effactor import ActorSystem
from effactor.durable import Durable
from effactor_interpreters.runtime.system.run_status import State
from purchase import PRICE

pytestmark = pytest.mark.campaign

EXAMPLE = Path(demo_kill.__file__).parent
REQUESTS_PER_VERSION = 80
FOR_CHECK = """
from effactor.programs import free_patched

SHARED = {"payments": Payments(None)}
ACTORS = [Seat]
"""
HOLD = "    yield from free_ask(seat, Seat.hold(order.id)).retry(UNTIL_ANSWERED)\n"
LOOK = "yield from free_ask(seat, Seat.look()).retry(UNTIL_ANSWERED)\n"
VERSION_2 = {
    "exponential(1, factor=4": "exponential(0.5, factor=2",
    "order.card, PRICE).refine(Declined, NoAnswer)": (
        "order.card, cents=PRICE).refine(Declined, NoAnswer).timeout(600)"
    ),
    HOLD: f'{HOLD}    if (yield from free_patched("look")):\n        {LOOK}',
}
PAY = "    yield from charge.retry("
VERSION_3 = {PAY: f"    {LOOK}{PAY}"}


def release(folder: Path, *edits: dict[str, str]) -> Path:
    shutil.copytree(EXAMPLE, folder)
    source = (folder / "purchase.py").read_text()
    for old, new in (pair for edit in edits for pair in edit.items()):
        assert old in source
        source = source.replace(old, new)
    (folder / "purchase.py").write_text(source + FOR_CHECK)
    return folder


def named_by_check(version: Path, database: Path) -> set[str]:
    options = ["--shared", "purchase:SHARED", "--actors", "purchase:ACTORS", "--json"]
    check = ["runs", "check", str(database), "purchase", *options]
    command = [sys.executable, "-m", "effactor", *check]
    done = subprocess.run(command, cwd=version, capture_output=True, text=True, check=False)
    return {run["id"] for run in json.loads(done.stdout)}


class Deployments:
    """The servers of the test, and its customers."""

    def __init__(self, journal: Durable, database: Path, front: socket.socket, back: str) -> None:
        self.crowd = Crowd(url(front))
        self.stuck: list[set[str]] = []  # under each deployment
        self._journal = journal
        self._database = database
        self._front = front
        self._env = {"DATABASE": str(database), "PROVIDER": back, "NO_PROXY": "127.0.0.1"}

    def serving(self, version: Path) -> AbstractContextManager[object]:
        app = ("service:create_app", "--factory", "--app-dir", str(version))
        return uvicorn(self._front, *app, **self._env)

    async def ids(self, state: State) -> set[str]:
        return {run.id for run in await self._journal.runs(state)}

    async def deploy_and_kill(self, version: Path, provider: subprocess.Popen[bytes]) -> None:
        named = await asyncio.to_thread(named_by_check, version, self._database)
        inherited = await self.ids("running") | await self.ids("stuck")
        enough = self.crowd.statuses.total() + REQUESTS_PER_VERSION

        async def has_settled() -> bool:
            return not inherited & await self.ids("running")

        with self.serving(version):
            await until(lambda: self.crowd.statuses.total() >= enough)
            await until(has_settled)
            provider.send_signal(signal.SIGSTOP)  # so that the kill interrupts payments
            await until(lambda: unfinished_payments(self._journal))
        provider.send_signal(signal.SIGCONT)
        self.stuck.append(await self.ids("stuck"))
        assert self.stuck[-1] == named

    async def finish_runs(self, version: Path) -> None:
        fitting = await self.ids("running") | await self.ids("stuck")
        fitting -= await asyncio.to_thread(named_by_check, version, self._database)

        async def have_ended() -> bool:
            return not (await self.ids("running") or fitting & await self.ids("stuck"))

        await until(have_ended)


async def test_no_seat_is_sold_twice_and_no_payment_is_doubled_or_lost(tmp_path: Path) -> None:
    one = release(tmp_path / "one")
    two = release(tmp_path / "two", VERSION_2)
    three = release(tmp_path / "three", VERSION_2, VERSION_3)
    database = tmp_path / "tickets.db"
    with (
        socket.create_server(("127.0.0.1", 0)) as front,
        socket.create_server(("127.0.0.1", 0)) as back,
        uvicorn(back, "provider:app") as provider,
    ):
        async with ActorSystem() as system:
            journal = Durable(system, database, [])
            site = Deployments(journal, database, front, url(back))
            crowd = site.crowd
            async with crowd.connect() as client, asyncio.TaskGroup() as tasks:
                shopping = [tasks.create_task(crowd.shop()) for _ in range(8)]
                for version in one, two, three, two:
                    await site.deploy_and_kill(version, provider)
                crowd.waiting.clear()
                with site.serving(two):
                    await asyncio.gather(*shopping)
                    await site.finish_runs(two)
                with site.serving(three):  # for the runs that the rollback has left stuck
                    await site.finish_runs(three)
                    claims = {seat: (await client.get(f"/seats/{seat}")).json() for seat in SEATS}
                paid: dict[str, int] = (await client.get(f"{url(back)}/paid")).json()
            assert await site.ids("stuck") == set()
            succeeded = {run.removeprefix("order-") for run in await site.ids("succeeded")}

    assert [bool(stuck) for stuck in site.stuck] == [False, False, True, True]
    sold = {claim["order"]: seat for seat, claim in claims.items() if claim and not claim["until"]}
    assert set(sold) == succeeded  # a seat has one claim, so no two of these have the same
    assert {order.id for order in crowd.tickets} <= succeeded
    assert paid == dict.fromkeys(sold, PRICE)
