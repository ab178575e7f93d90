"""What the pages say about several processes: three real workers, and a rolling deploy."""

import socket
import subprocess
import sys
from pathlib import Path
from typing import Final

import httpx
import pytest
from fragments import file_of
from waiting import TIMEOUT, until

pytestmark = pytest.mark.process

WALLET: Final = """
import asyncio
from dataclasses import dataclass, replace

from effactor import Actor, ActorSystem, virtual
from effactor.errors import Undecodable

@dataclass(frozen=True)
class Balance:
    cents: int = 0
    {field}

class Wallet(Actor[int], persistent="wallet"):
    balance = Balance()

    def on_receive(self, cents):
        self.balance = replace(self.balance, cents=self.balance.cents + cents, {change})
        return self.balance

    def save_state(self):
        return self.balance

    def load_state(self, state):
        self.balance = state

async def main():
    async with ActorSystem(store="wallets.db"):
        try:
            print(await virtual(Wallet, "ada").ask(10))
        except Undecodable:
            print("Undecodable")

asyncio.run(main())
"""


def output_of(script: str, folder: Path) -> str:
    command = [sys.executable, "-c", script]
    return subprocess.check_output(command, cwd=folder, text=True, timeout=TIMEOUT).strip()


def test_old_code_reads_an_added_field_only_while_it_has_its_default(tmp_path: Path) -> None:
    old = WALLET.format(field="", change="")
    adding = WALLET.format(field="last: int = 0", change="")
    setting = WALLET.format(field="last: int = 0", change="last=cents")
    assert [output_of(code, tmp_path) for code in (adding, old, setting, old, adding)] == [
        "Balance(cents=10, last=0)",
        "Balance(cents=20)",
        "Balance(cents=30, last=10)",
        "Undecodable",
        "Balance(cents=40, last=10)",
    ]


async def test_three_workers_report_each_silent_device_once(tmp_path: Path) -> None:
    service = file_of("actors/replicas.md", "devices.py")
    quicker = service.replace("schedule_once(30,", "schedule_once(10,")
    (tmp_path / "devices.py").write_text(quicker, encoding="utf-8")
    log = tmp_path / "log"
    command = [sys.executable, "-u", "-m", "uvicorn", "devices:app", "--workers=3"]
    with (
        socket.create_server(("127.0.0.1", 0)) as listener,
        log.open("wb") as output,
        subprocess.Popen(  # noqa: ASYNC220 - nothing else runs on this loop
            [*command, f"--fd={listener.fileno()}", f"--timeout-worker-healthcheck={TIMEOUT:.0f}"],
            cwd=tmp_path,
            stdout=output,
            stderr=output,
            pass_fds=[listener.fileno()],
        ) as uvicorn,
    ):
        try:
            await until(lambda: log.read_bytes().count(b"startup complete") == 3)
            async with httpx.AsyncClient(
                base_url=f"http://127.0.0.1:{listener.getsockname()[1]}/devices",
                headers={"Connection": "close"},  # so that any worker can get the next request
                timeout=TIMEOUT,
                trust_env=False,
            ) as client:
                for _ in range(20):
                    assert (await client.post("/valve/heartbeats")).json() == "online"
                await until(lambda: b"is offline" in log.read_bytes())
                assert (await client.get("/valve")).json() == "offline"

                output_of(file_of("live/run-free.md", "retire.py"), tmp_path)
                assert (await client.get("/pump")).json() == "retired"
        finally:
            uvicorn.terminate()
    assert log.read_bytes().count(b"is offline") == 1
