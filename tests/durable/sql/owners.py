"""Real processes that own the runs of a file, and the programs that they run.

As a script, this module forks one for each request. So a process starts in milliseconds, and none
is forked from pytest, which has threads.
"""

import asyncio
import json
import logging
import multiprocessing
import os
import resource
import signal
import subprocess
import sys
import time
import traceback
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Any, Final, NoReturn
from uuid import uuid4

from lives import engine_of
from run_module import command_for
from waiting import block_until
from workload import HANDLERS, Ledger, everything

from effactor import ActorSystem, Do, free_call, free_sleep, free_wait_for_signal, program
from effactor.durable import Durable
from effactor.errors import RunSuspended, StoreFailed

FILE: Final = "shop.db"
AT_ONCE: Final = 40
KILLED_ITSELF: Final = 42
TIMEOUT: Final = 60


def say(text: object) -> None:
    """Tell the test."""
    with Path("said").open("a", encoding="utf-8") as file:
        file.write(f"{text}\n")


# ------------------------------------------------------------ programs


@program
def order(name: str) -> Do[list[str], Any, Any]:
    return (yield from everything(name).on_interrupt(free_call(say, f"{name} was interrupted")))


@program
def counting(steps: int) -> Do[int]:
    for number in range(steps):
        yield from free_call(say, number)
    return steps


@program
def waiting() -> Do[Any, Any]:
    return (yield from free_wait_for_signal("go").timeout(86_400))


@program
def ticking() -> Do[None]:
    while True:
        yield from free_call(int).then(free_sleep(0.01))


def die_of_poison() -> None:
    if Path("poison").exists():
        os._exit(KILLED_ITSELF)


@program
def killer(where: str) -> Do[None]:
    yield from free_wait_for_signal("go")
    if where == "body":
        die_of_poison()
    else:
        yield from free_call(die_of_poison)


# ------------------------------------------------------------ what a process does


@asynccontextmanager
async def owning() -> AsyncGenerator[tuple[ActorSystem, Durable]]:
    programs: list[Any] = [order, counting, waiting, ticking, killer]
    async with (
        ActorSystem("shop") as system,
        Durable(system, FILE, programs, actors=[Ledger], handlers=HANDLERS) as durable,
    ):
        yield system, durable


async def take_orders(unfinished: list[str], is_orderly: bool) -> None:
    """Keep 40 runs going."""

    async def one_after_another(durable: Durable) -> None:
        with suppress(RunSuspended, RuntimeError):  # the second: a start during the shutdown
            while True:
                name = unfinished.pop() if unfinished else uuid4().hex
                await durable.run(order(name), id=name)

    async with asyncio.TaskGroup() as tasks, owning() as (system, durable):
        for _ in range(AT_ONCE):
            tasks.create_task(one_after_another(durable))
        await (system.serve() if is_orderly else asyncio.Event().wait())
        await asyncio.sleep(0.1)  # the worst order: the actors have ended, and the runs have not


async def finish_orders(unfinished: list[str]) -> None:
    async with owning() as (_, durable):
        for name in unfinished:
            await durable.run(order(name), id=name)


async def own(name: str) -> None:
    async with owning() as (system, durable):
        engine = engine_of(durable)
        if engine.replica is None:
            say(f"{name} waits")
        await asyncio.to_thread(block_until, lambda: engine.replica)
        say(f"{name} owns")
        await durable.start(waiting(), id=name)
        await system.serve()


async def start_a_killer(where: str) -> None:
    async with owning() as (system, durable):
        for age in "older", "younger":
            await durable.start(waiting(), id=f"{age} waiting")
            await durable.start(ticking(), id=f"{age} ticking")
            await durable.start(killer(where), id="killer")
        await durable.signal("killer", "go")
        await system.serve()


def _outlive(parent: int) -> None:
    say("the child lives")
    while os.getppid() == parent or not Path("end").exists():
        time.sleep(0.01)
    say("the child ends")


async def fork() -> None:
    """Fork a child that ends at once, and one that outlives this process."""
    context = multiprocessing.get_context("fork")
    async with owning() as (system, durable):
        await durable.start(ticking(), id="ticking")
        brief = context.Process(target=int)
        brief.start()
        await asyncio.to_thread(brief.join)
        await durable.start(waiting(), id="after the fork")
        context.Process(target=_outlive, args=[os.getpid()]).start()
        await system.serve()


async def fill_the_disk(steps: int) -> None:
    """Run until no file can grow, say what each call does then, and continue with more space."""

    async def outcome(call: Awaitable[object]) -> object:
        try:
            return await call
        except StoreFailed as error:
            return error

    large: Any = "large" * 10**4
    _, most = resource.getrlimit(resource.RLIMIT_FSIZE)
    async with owning() as (_, durable):
        resource.setrlimit(
            resource.RLIMIT_FSIZE,
            (Path(f"{FILE}-wal").stat().st_size + 10**5, most),  # noqa: ASYNC240
        )
        say(await outcome(durable.run(counting(steps), id="r")))
        say(await outcome(durable.signal("r", "go", large)))
        say(await outcome(durable.start(counting(large), id="large")))
        say((await durable.status("r")).state)
        while not Path("space").exists():  # noqa: ASYNC110, ASYNC240
            await asyncio.sleep(0.01)
        resource.setrlimit(resource.RLIMIT_FSIZE, (most, most))
        while (await durable.status("r")).state == "running":  # noqa: ASYNC110
            await asyncio.sleep(0.01)


# ------------------------------------------------------------ the two sides of the pipe


def _live(lives: dict[str, Any], folder: str, name: str, arguments: list[Any]) -> NoReturn:
    try:
        os.chdir(folder)
        os.environ["CALLS"] = "calls"
        logging.basicConfig(filename="log", format="%(levelname)s %(message)s")
        asyncio.run(lives[name](*arguments))
    except BaseException:
        traceback.print_exc()
        os._exit(1)
    os._exit(0)


def serve(lives: dict[str, Any]) -> None:
    """Be the script of `Owners`; *lives* has what a process can do, by name."""
    answer: int | None  # the pid of a new process, or an exit code
    for request, *arguments in map(json.loads, sys.stdin):
        if request == "start":
            answer = os.fork()
            if answer == 0:  # in the child
                _live(lives, *arguments)
        else:
            pid, status = os.waitpid(arguments[0], os.WNOHANG)
            answer = os.waitstatus_to_exitcode(status) if pid else None
        print(json.dumps(answer), flush=True)  # noqa: T201
    os.killpg(0, signal.SIGKILL)  # the test has ended, or pytest has died


class Owners:
    """Starts processes in a folder. Closing it kills all that are left."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.path = folder / FILE
        self._codes: dict[int, int | None] = {}
        self._server = subprocess.Popen(
            command_for(__name__),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            start_new_session=True,
        )

    def _ask(self, *request: object) -> Any:
        assert self._server.stdin is not None
        assert self._server.stdout is not None
        print(json.dumps(request), file=self._server.stdin, flush=True)
        return json.loads(self._server.stdout.readline())

    def start(self, life: Callable[..., Awaitable[None]], *arguments: object) -> int:
        """Return the pid of a new process."""
        return int(self._ask("start", str(self.folder), life.__name__, arguments))

    def has_ended(self, pid: int) -> bool:
        if self._codes.get(pid) is None:
            self._codes[pid] = self._ask("poll", pid)
        return self._codes[pid] is not None

    def exit_code(self, pid: int) -> int | None:
        block_until(lambda: self.has_ended(pid))
        return self._codes[pid]

    def lines(self, name: str) -> list[str]:
        """Read "said", "calls" or "log"."""
        path = self.folder / name
        return path.read_text(encoding="utf-8").splitlines() if path.exists() else []

    def close(self) -> None:
        self._server.communicate()


if __name__ == "__main__":
    serve(globals())
