"""`start=` takes the call of any workflow, and `only=` takes functions."""

from datetime import datetime
from typing import assert_type

from child_runs import failing, paging, plain

from effactor import ActorSystem
from effactor.django import durable
from effactor.durable import Durable, DurableClient


async def on_a_loop(system: ActorSystem, url: str) -> None:
    worker = Durable(system, url, [plain, failing, paging], only=[failing, paging])
    Durable(system, url, [plain], only=[plain()])  # type: ignore[list-item]  # pyright: ignore[reportArgumentType]
    Durable(system, url, [plain], only=["plain"])  # type: ignore[list-item]  # pyright: ignore[reportArgumentType]
    await worker.signal("r", "wanted", start=failing())
    await worker.signal("r", "wanted", start=plain)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    status = await worker.status("r")
    assert_type(status.rounds, int)
    assert_type(status.waiting_signals, int)
    assert_type(status.failed_rounds, int)
    assert_type(status.last_failure, str)
    assert_type(status.last_failure_at, datetime | None)


def in_a_view(client: DurableClient) -> None:
    client.signal("r", "wanted", 7, key="event", start=paging(3))
    client.signal("r", "wanted", start=paging)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    durable.signal("r", "wanted", start=failing())
    durable.signal("r", "wanted", start=paging("3"))  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
