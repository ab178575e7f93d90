"""A real process stops inside of a `@transaction`, with the journal and the bank in Postgres.

Run as a script, this file is that process.
"""

import asyncio
import os
import signal
import subprocess
import sys
from collections.abc import Callable
from typing import Any

import pytest
from durable.own_database.banks import POSTGRES, Bank, add, at_commit, opened
from lives import as_main, process
from sqlalchemy.orm import Session
from waiting import until

from effactor_interpreters.durable.transactions import attempts


def main_of(bank: Bank, before_commit: Callable[[Session], object]) -> Any:
    def deposit(session: Session) -> int:
        at_commit(session, "before_commit", before_commit)  # after the last check of effactor
        return add(session)

    return as_main(bank.transaction(deposit)())


@pytest.mark.parametrize("url", POSTGRES[:1], indirect=True)
async def test_a_stopped_process_neither_delays_its_successor_nor_commits_when_it_continues(
    bank: Bank, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(attempts, "TAKEOVER_TIME", 0.1)
    command = [sys.executable, __file__, bank.url]
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    with subprocess.Popen(command, env=environment) as victim:  # noqa: ASYNC220
        try:
            await until(lambda: os.waitid(os.P_PID, victim.pid, os.WSTOPPED | os.WNOHANG))
            main = main_of(bank, lambda _: None)
            async with process(main, path=bank.url, lease=2) as durable:
                result = asyncio.ensure_future(durable.result("r"))
                await until(result.done)
                assert result.result() == 1
            victim.send_signal(signal.SIGCONT)
            await until(lambda: victim.poll() is not None)
        finally:
            victim.kill()
    assert victim.returncode == 0
    assert await bank.cents() == 1


async def be_victim(url: str) -> None:
    async with opened(url) as bank:
        main = main_of(bank, lambda _: signal.raise_signal(signal.SIGSTOP))
        async with process(main, path=url, lease=2) as durable:
            assert await durable.run(main(), id="r") == 1


if __name__ == "__main__":
    asyncio.run(be_victim(sys.argv[1]))
