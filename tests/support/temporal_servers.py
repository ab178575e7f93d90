"""The fixture for Temporal. `make test` leaves out the tests that use it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest
from temporal_node import TemporalNode, new_temporal
from typing_extensions import override

from effactor.interpreters import ActorSystem, Durable

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from temporalio.client import Client


@pytest.fixture(scope="session")
def temporal_server() -> Iterator[TemporalNode]:
    """The server of this process. Its tests share the ids of runs, so each takes new ones."""
    with new_temporal() as server:
        yield server


async def connected(url: str, **options: Any) -> Client:
    """Return a client for the server of *url*; *options* are those of its workers."""
    from temporalio.client import Client
    from temporalio.plugin import SimplePlugin

    class Options(SimplePlugin):
        @override
        def configure_worker(self, config: Any) -> Any:
            return config | options

    return await Client.connect(url.split("/")[2], plugins=[Options("options")])


async def replay(url: str, ids: Iterable[str], programs: list[Any], **more: Any) -> None:
    """Put the histories of runs through Temporal's `Replayer`, which raises if one does not fit."""
    from temporalio.worker import Replayer

    client = await connected(url)
    async with ActorSystem() as system:
        durable: Any = Durable(system, url, programs, **more)
        replayer = Replayer(workflows=[durable._temporal.workflow])
        for each in ids:
            await replayer.replay_workflow(await client.get_workflow_handle(each).fetch_history())
