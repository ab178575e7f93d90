"""The fixture for Temporal. `make test` leaves out the tests that use it."""

from collections.abc import AsyncIterator, Generator, Iterable, Iterator
from datetime import timedelta
from typing import TYPE_CHECKING, Any, Final, override
from unittest.mock import Mock

import pytest
from temporal_node import TemporalNode, new_temporal

if TYPE_CHECKING:
    from temporalio.client import Client, WorkflowHistory

# One thread and fewer garbage collections save a seventh of the server's processor time.
_THRIFTY_GO: Final = {"GOMAXPROCS": "1", "GOGC": "300"}
# Until the server ends, each namespace takes 4 MB of its memory, and some of its idle time.
_MAX_NAMESPACES: Final = 60
_SERVER: Final = pytest.StashKey[TemporalNode]()


@pytest.fixture(scope="session")
def temporal_server(pytestconfig: pytest.Config) -> Iterator[TemporalNode]:
    """The server of this process. Its tests share the ids of runs, so each takes new ones."""
    with new_temporal(_THRIFTY_GO) as server, pytest.MonkeyPatch.context() as patch:
        _shorten_pauses(patch)
        pytestconfig.stash[_SERVER] = server
        yield server
        del pytestconfig.stash[_SERVER]


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(item: pytest.Item, nextitem: pytest.Item | None) -> Generator[None]:
    """Between two files, replace a server that has many namespaces with an empty one."""
    yield
    server = item.config.stash.get(_SERVER, None)
    is_between_files = nextitem is not None and nextitem.path != item.path
    if is_between_files and server is not None and server.namespaces > _MAX_NAMESPACES:
        server.stop()
        server.start()


def _shorten_pauses(patch: pytest.MonkeyPatch) -> None:
    """Notice stuck runs and lost permits sooner. No timeout is shortened: machines can be busy."""
    from temporalio.common import RetryPolicy

    from effactor_interpreters.durable.temporal import engine, limits, workflow

    soon = RetryPolicy(timedelta(seconds=0.01), 1.8, maximum_interval=timedelta(seconds=1))
    patch.setattr(workflow, "_RETRY_FOREVER", soon)
    patch.setattr(engine, "_FIRST_POLL_INTERVAL", 0.2)
    patch.setattr(limits, "_FIRST_INTERVAL", 0.1)
    patch.setattr(limits, "_MAX_INTERVAL", 0.4)


async def connected(url: str, **options: Any) -> Client:
    """Return a client for the server of *url*; *options* are those of its workers."""
    from temporalio.client import Client
    from temporalio.plugin import SimplePlugin

    class Options(SimplePlugin):
        @override
        def configure_worker(self, config: Any) -> Any:
            return config | options

    address, namespace = url.split("/")[2:4]
    return await Client.connect(address, namespace=namespace, plugins=[Options("options")])


async def replay(url: str, ids: Iterable[str]) -> None:
    """Replay the histories that a server has of some runs."""
    client = await connected(url)
    await replay_histories([await client.get_workflow_handle(run).fetch_history() for run in ids])


async def replay_histories(histories: Iterable[WorkflowHistory]) -> None:
    """Put the histories of runs through Temporal's `Replayer`, which needs none of the programs."""
    from temporalio import workflow
    from temporalio.worker import Replayer

    from effactor_interpreters.durable.temporal.workflow import RunWorkflow, WorkflowHost

    attributes = {"host": Mock(spec=WorkflowHost, admit=len), "__module__": RunWorkflow.__module__}
    subclass = type(RunWorkflow.__name__, (RunWorkflow,), attributes)
    replayer = Replayer(workflows=[workflow.defn(dynamic=True, sandboxed=False)(subclass)])

    async def each_history() -> AsyncIterator[WorkflowHistory]:
        for history in histories:
            yield history

    # Not `replay_workflow`, which leaves a generator open: a later test would get the warning.
    await replayer.replay_workflows(each_history())
