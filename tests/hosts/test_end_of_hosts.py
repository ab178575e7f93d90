"""A host on Ray ends as a child process does."""

import asyncio
import atexit
import os
import signal
import sqlite3
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from hosts.host_engines import MARKS, REAL
from waiting import block_until

from effactor import Actor, ActorSystem, actormethod
from effactor.errors import AskLost

each_kind = pytest.mark.parametrize(
    "kind", [pytest.param(name, marks=MARKS[name]) for name in REAL]
)
_KEPT: list[object] = []


class Procrastinator(Actor):
    """Leaves work to the end of its host. Each piece of work adds a line to a file."""

    @actormethod
    async def leave_work(self, file: Path) -> None:
        loop = asyncio.get_running_loop()
        database = sqlite3.connect(":memory:")  # only this thread may close it

        def note(line: str) -> None:
            with file.open("a") as lines:
                lines.write(f"{line}\n")

        def note_after(earlier: str, line: str) -> None:
            block_until(lambda: loop.is_closed() and earlier in file.read_text(), seconds=5)
            note(line)

        async def task() -> None:
            try:
                await asyncio.Event().wait()
            finally:
                note("task")

        async def hook() -> None:
            database.close()
            note("hook")

        executor = ThreadPoolExecutor(1)
        executor.submit(note_after, "task", "running job")
        executor.submit(note, "queued job")
        threading.Thread(target=note_after, args=["queued job", "thread"]).start()
        threading.Thread(target=threading.Event().wait, daemon=True).start()
        atexit.register(lambda: asyncio.run(hook()))
        _KEPT.extend([executor, asyncio.create_task(task())])
        await asyncio.sleep(0)

    @actormethod
    def leave_endless_thread(self) -> int:
        threading.Thread(target=threading.Event().wait).start()
        return os.getpid()

    @actormethod
    def pid(self) -> int:
        return os.getpid()

    @actormethod
    def exit(self) -> None:
        sys.exit()


@each_kind
@pytest.mark.parametrize("end", ["shutdown", "sys.exit"])
async def test_a_host_closes_its_loop_then_joins_its_threads_then_runs_its_exit_hooks(
    kind: str, end: str, tmp_path: Path
) -> None:
    file = tmp_path / "lines"
    async with ActorSystem(dispatchers={"far": REAL[kind]()}) as system:
        actor = await system.spawn(Procrastinator, dispatcher="far")
        os.kill(await actor.ask(Procrastinator.pid()), signal.SIGTERM)  # a host ignores it
        await actor.ask(Procrastinator.leave_work(file))
        if end == "sys.exit":
            with pytest.raises(AskLost):
                await actor.ask(Procrastinator.exit())
    assert file.read_text().splitlines() == ["task", "running job", "queued job", "thread", "hook"]


@each_kind
@pytest.mark.parametrize("end", ["shutdown", "sys.exit"])
async def test_a_host_whose_thread_never_ends_is_killed_after_the_grace_period(
    kind: str, end: str, caplog: pytest.LogCaptureFixture
) -> None:
    hosts = REAL[kind]()
    hosts.grace_period = 0.5
    async with ActorSystem(dispatchers={"far": hosts}) as system:
        actor = await system.spawn(Procrastinator, dispatcher="far")
        pid = await actor.ask(Procrastinator.leave_endless_thread())
        if end == "sys.exit":
            with pytest.raises(AskLost):
                await actor.ask(Procrastinator.exit())
    assert "did not exit within grace_period=0.5 s" in caplog.text
    block_until(lambda: not Path(f"/proc/{pid}").exists())
