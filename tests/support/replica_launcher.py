"""A process that forks replicas, which is much quicker than starting Python for each.

It reads the `Settings` of a replica as a line of JSON, and answers with its pid. At the end of its
input it kills them all. It reaps none before that, so no other process gets one of their pids.
"""

import asyncio
import json
import logging
import os
import signal
import sys
import time
import traceback
from importlib import import_module
from typing import NamedTuple, NoReturn, override

import forced_batches
from blocking_programs import BLOCKING, add_slow_handlers, start_callers
from office_programs import OFFICE
from progress_writers import Scribe, write_stages
from replica_programs import CLOCKS, FOLDER_VARIABLE, NEW_RELEASE, OLD_RELEASE, Tally, note
from tenant_jobs import JOBS, jobs_named

from effactor.durable import Durable
from effactor.interpreters import ActorSystem
from effactor_interpreters.live.world import LiveWorld
from effactor_interpreters.runtime.state.parts import Part
from effactor_interpreters.runtime.system.actor_system import system_of


class Settings(NamedTuple):
    """Of one replica. `Durable` and `Clocks` explain them."""

    folder: str
    url: str
    lease: float
    store: str | None
    is_new_release: bool
    skew: float
    clocks_stop_in_pause: bool
    only: list[str] | None


class LogToNotes(logging.Handler):
    @override
    def emit(self, record: logging.LogRecord) -> None:
        text = self.format(record)
        # asyncpg leaves this error in a future if an attempt to connect is cancelled.
        is_expected = record.exc_info is None or "unexpected connection_lost() call" in text
        is_expected |= "has raised KeyError" in record.getMessage()  # the bug of some orders
        is_expected |= "has failed: KeyError" in record.getMessage()  # after an operator's `fail`
        is_expected |= record.levelno == logging.WARNING and " has failed: " in record.getMessage()
        # Some steps fail on purpose. If such a step is cancelled at the same moment, as by the
        # loss of a lease, nobody can receive its exception, so effactor logs it.
        is_planted = "progress_writers.py" in text and "\nConnectionError\n" in text
        is_planted |= "in work\n    raise KeyError(name)" in text
        is_expected |= is_planted and "was replaced by an interrupt" in record.getMessage()
        note("logged" if is_expected else "crashed", text)


class NotesOfShutdown(Part):
    """Tells the test when SIGTERM has had its effect."""

    @override
    def suspend(self, seconds: float) -> None:
        note("suspending")


async def serve(settings: Settings) -> None:
    """Be a worker as the page on workers has it."""
    programs = NEW_RELEASE if settings.is_new_release else OLD_RELEASE
    system = ActorSystem()
    world = system_of(system).world
    assert isinstance(world, LiveWorld)
    world.now = CLOCKS.now
    system_of(system).parts.attach(NotesOfShutdown())
    durable = Durable(
        system,
        settings.url,
        [*programs, *JOBS, *BLOCKING, *OFFICE, write_stages],
        only=jobs_named(settings.only),
        actors=[Tally, Scribe],
        store=settings.store,
        lease=settings.lease,
        grace_period=100,  # the test says when a step ends
    )
    async with system, durable:
        asyncio.get_running_loop().call_soon(note, "serving")  # when `serve` handles signals
        callers = start_callers(durable)
        await system.serve(timeout=200)
        for caller in callers:
            caller.cancel()


def be_replica(settings: Settings) -> NoReturn:
    os.environ[FOLDER_VARIABLE] = settings.folder
    CLOCKS.skew = settings.skew
    CLOCKS.stop_in_pause = settings.clocks_stop_in_pause
    time.monotonic = CLOCKS.monotonic
    logging.getLogger().addHandler(LogToNotes())
    add_slow_handlers()
    try:
        asyncio.run(serve(settings))
        note("left")
    except BaseException:
        note("crashed", traceback.format_exc())
    finally:
        os._exit(0)


def main() -> None:
    import_module("asyncpg")
    forced_batches.force_if_requested()
    pids: list[int] = []
    try:
        for line in sys.stdin:
            pid = os.fork()
            if pid == 0:
                be_replica(Settings(*json.loads(line)))
            pids.append(pid)
            print(pid, flush=True)  # noqa: T201
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGKILL)
            os.waitpid(pid, 0)


if __name__ == "__main__":
    main()
