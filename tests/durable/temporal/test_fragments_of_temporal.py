"""The advice of the page on Temporal for a backlog, on a worker with two threads."""

import asyncio
import time
from pathlib import Path
from textwrap import indent
from typing import Final

import pytest
from fragments import define, fragment
from temporal_node import TemporalNode

from effactor import ActorSystem, Timeout, free_thread, program
from effactor.coordination import Limit
from effactor.durable import Durable

CALLED: Final[set[int]] = set()
JOBS: Final = range(30)
WITH_LIMIT: Final = fragment("durable/temporal.md", "THREADS = Limit")
WITHOUT_LIMIT: Final = "yield from free_thread(send, address).timeout(30)"


def send(address: int) -> None:
    CALLED.add(address)
    time.sleep(1)  # the backlog must outlast a timeout, and Temporal's timers use the real clock


@pytest.mark.campaign
@pytest.mark.parametrize(
    ("code", "expected"), [(WITHOUT_LIMIT, True), (WITH_LIMIT, False)], ids=["no limit", "limit"]
)
async def test_a_backlog_times_out_unless_it_waits_for_a_limit(
    temporal_server: TemporalNode, tmp_path: Path, code: str, expected: bool
) -> None:
    CALLED.clear()
    smaller = code.replace("200", "2").replace("timeout(30)", "timeout(6)")
    source = "@program\ndef mail(address):\n" + indent(smaller, "    ")
    mail = define(source, program=program, Limit=Limit, free_thread=free_thread, send=send)["mail"]
    url = await asyncio.to_thread(temporal_server.url_in_new_namespace)
    async with (
        ActorSystem(dispatchers={"free_thread": 2}) as system,
        Durable(system, url, [mail], store=tmp_path / "limits.db") as durable,
    ):
        runs = [durable.run(mail(job), id=str(job)) for job in JOBS]
        outcomes = await asyncio.gather(*runs, return_exceptions=True)
    errors = {type(outcome) for outcome in outcomes if outcome is not None}
    assert errors == ({Timeout} if expected else set())
    assert (len(CALLED) < len(JOBS)) == expected
