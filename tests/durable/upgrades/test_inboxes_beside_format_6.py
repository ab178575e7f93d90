"""A real process of commit 0cfd336ad meets runs that use `free_inbox`, and their messages."""

import asyncio
import sys
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from subprocess import PIPE
from typing import Any, Final

import pytest
from durable.engines.test_inboxes import (
    dead_letters,
    go,
    listen,
    ref_of,
    started,
    tell_during_the_end,
)
from format_6 import starting_in_format_6
from lives import SERVICE, Engine, ticking
from releases.versions import FORMAT_6, code_of, environment_for
from temporal_node import TemporalNode
from temporal_servers import connected, replay, replay_histories
from waiting import eventually, until

from effactor import ActorRef
from effactor.durable import Durable
from effactor_interpreters.durable.records.inbox_messages import StoredMessage

pytestmark = pytest.mark.process

# It answers each id on its standard input with the state of that run.
EARLIER: Final = f"""
import asyncio, contextlib, logging, sys
from effactor import ActorSystem, free_wait_for_signal, program
from effactor.durable import Durable
from effactor.errors import RunTooNew

@program
def listen(*plan):
    yield from free_wait_for_signal("go")

async def main(role, where):
    async with ActorSystem() as system:
        durable = Durable(system, where, [listen], service="{SERVICE}", grace_period=0)
        async with durable if role == "worker" else contextlib.nullcontext():
            while run := (await asyncio.to_thread(sys.stdin.readline)).strip():
                try:
                    print((await durable.status(run)).state, flush=True)
                except RunTooNew:
                    print("too new", flush=True)

logging.disable()
asyncio.run(main(*sys.argv[1:]))
"""


@pytest.fixture
def code(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return code_of(FORMAT_6, tmp_path_factory.getbasetemp())


@asynccontextmanager
async def earlier(
    code: Path, role: str, engine: Engine
) -> AsyncGenerator[Callable[[], Awaitable[str]]]:
    """Start a process of the earlier release, and return a function that asks it for the state."""
    command = sys.executable, "-c", EARLIER, role, str(engine.where)
    process = await asyncio.create_subprocess_exec(
        *command, stdin=PIPE, stdout=PIPE, env=environment_for(code), cwd=code
    )
    assert process.stdin is not None

    async def state() -> str:
        assert process.stdin is not None
        assert process.stdout is not None
        process.stdin.write(f"{engine.id}\n".encode())
        return (await ticking(process.stdout.readline())).decode().strip()

    try:
        yield state
    finally:
        process.stdin.close()
        await ticking(process.wait())


async def store(durable: Durable, run: str, ref: ActorRef[Any], text: str) -> None:
    """Store a message as an outbox would, but without being a worker."""
    message = StoredMessage.to(ref.path.rpartition("/")[2], f'"{text}"', text)
    assert await durable._engine.put_in_inbox(run, message)


def engine_on(kind: str, request: pytest.FixtureRequest) -> Engine:
    if kind == "temporal":
        return Engine(request.getfixturevalue("temporal_server").new_url(), {"actors": []})
    if kind == "postgres":
        return Engine(request.getfixturevalue("postgres_url"), {})
    return Engine(request.getfixturevalue("tmp_path") / "shop.db", {})


@pytest.mark.parametrize("use", ["wait", "message"])
@pytest.mark.parametrize("kind", ["sqlite", "postgres", "temporal"])
def test_a_run_of_format_6_is_too_new_once_it_uses_an_inbox(
    kind: str, use: str, code: Path, request: pytest.FixtureRequest
) -> None:
    engine = engine_on(kind, request)

    async def scenario() -> None:
        async with engine.process(listen) as durable, earlier(code, "client", engine) as state:
            with starting_in_format_6():
                ref = await started(engine, durable, 1)
            assert await state() == "running"
            if use == "wait":
                await durable.signal(engine.id, "go")
            else:
                await ref.tell("one")
            await eventually(state, "too new")
            await (ref.tell("one") if use == "wait" else durable.signal(engine.id, "go"))
            assert await durable.result(engine.id) == ["one"]

    asyncio.run(scenario())


async def test_messages_that_an_old_worker_has_stored_as_events_enter_once(
    code: Path, tmp_path: Path
) -> None:
    """The old code fits the run until it waits for a message, and knows no keys of messages."""
    engine = Engine(tmp_path / "shop.db", {})
    async with engine.process(listen) as durable:
        with starting_in_format_6():
            ref = await started(engine, durable, 2)
    async with engine.outsider(listen) as durable:
        for text in "one", "one", "two":
            await store(durable, engine.id, ref, text)

        async def count_events() -> int:
            snapshot = await durable._engine.snapshot(engine.id)
            assert snapshot is not None
            return len(snapshot.journal)

        async with earlier(code, "worker", engine):
            await eventually(count_events, 4)
    async with engine.process(listen) as durable:
        assert await go(engine, durable) == ["one", "two"]


@pytest.mark.parametrize("first_format", [6, 7])
async def test_an_old_worker_on_temporal_keeps_a_message_for_a_new_one(
    first_format: int, code: Path, temporal_server: TemporalNode
) -> None:
    engine = Engine(temporal_server.new_url(), {"actors": []})
    client = await connected(engine.where)
    handle = client.get_workflow_handle(engine.id)

    async def has_handed_back() -> bool:
        pending = (await handle.describe()).raw_description.pending_activities
        return any(each.attempt > 1 for each in pending)

    async with engine.process(listen) as durable:
        if first_format == 6:
            with starting_in_format_6():
                old = await started(engine, durable, 2, 1)
        else:
            old = await started(engine, durable, 2, 1)
    first_execution = (await handle.describe()).run_id
    async with earlier(code, "worker", engine):
        async with engine.outsider(listen) as outsider:
            for text in "one", "one", "two", "unread":
                await store(outsider, engine.id, old, text)
            await outsider.signal(engine.id, "go")
        await until(has_handed_back)
        # The old worker has the workflow in its cache, and carries out the new worker's decision.
        async with engine.process(listen) as durable:
            new = await ref_of(durable, engine.id, old)
            await old.tell("late")
            await new.tell("new")
            assert await ticking(go(engine, durable)) == ["new"]
            assert dead_letters(durable) == ["unread", "late"]
    await replay(engine.where, [engine.id])
    first = client.get_workflow_handle(engine.id, run_id=first_execution)
    await replay_histories([await first.fetch_history()])


REPLAY: Final = """
import asyncio, sys
from temporal_servers import replay

asyncio.run(replay(sys.argv[1], sys.argv[2:]))
"""


async def test_the_old_workflow_fits_a_history_that_ends_with_a_late_message(
    code: Path, temporal_server: TemporalNode
) -> None:
    engine = Engine(temporal_server.new_url(), {"actors": []})
    async with engine.process(listen) as durable:
        await tell_during_the_end(engine, durable, await started(engine, durable, 1))
        assert await durable.result(engine.id) == ["read"]
    command = sys.executable, "-c", REPLAY, engine.where, engine.id
    process = await asyncio.create_subprocess_exec(*command, env=environment_for(code), cwd=code)
    assert await ticking(process.wait()) == 0
