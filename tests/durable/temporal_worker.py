"""A worker for `test_temporal_kills.py`: `temporal_worker WHERE STORE`.

It prints the number of a round where it is worth killing. In an even round that is in a step of a
child that holds a permit. In an odd one it is between a handler's commit and its reminder's start.
"""

import asyncio
import sys
from collections.abc import Generator
from contextlib import contextmanager
from datetime import timedelta
from functools import partial, partialmethod
from typing import Any
from unittest.mock import patch

from lives import Book, Note
from temporalio import workflow as temporal_workflow
from temporalio.client import Client

from effactor import (
    Actor,
    ActorSystem,
    Do,
    free_ask,
    free_call,
    free_run_child,
    free_sleep,
    free_start,
    free_wait_for_signal,
    handler,
    program,
    virtual,
    zip_,
)
from effactor.coordination import Limit
from effactor.durable import Durable
from effactor.programs import step_attempt
from effactor_interpreters.durable.system_runs import OpenDurable
from effactor_interpreters.durable.temporal import workflow

ROOM = Limit("room", 3)
VISITS = virtual(Book, "visits")
REMINDERS = virtual(Book, "reminders")


async def announce(round_: int) -> None:
    """Tell the test that this worker is at the place of this round, and stay there a moment."""
    print(round_, flush=True)  # noqa: T201
    await asyncio.sleep(0.3)


async def work(round_: int) -> int:
    if round_ % 2 == 0:
        await announce(round_)
    if step_attempt() == 1:
        raise KeyError(round_)  # a bug, while the child holds its permit; the test resumes it
    return round_


@program
def remind(name: str) -> Do[None, Any]:
    yield from free_ask(REMINDERS, Note(name))


class Diary(Actor[str], persistent="diary"):
    entries = 0

    @handler
    @program
    def enter(self, name: str) -> Do[None]:
        self.entries += 1
        # The id has the state, so a handler that counted twice would start a second run.
        yield from free_start(remind(name), id=f"{name}/{self.entries}")

    def save_state(self) -> int:
        return self.entries

    def load_state(self, state: int) -> None:
        self.entries = state


@program
def visit(name: str, round_: int) -> Do[int, Any]:
    entering = free_ask(VISITS, Note(f"+{name}", 0.02))
    _, said, _ = yield from zip_(entering, free_call(work, round_), free_sleep(0.1))
    yield from free_ask(VISITS, Note(f"-{name}"))
    return said


@program
def child(name: str, round_: int) -> Do[int, Any]:
    return (yield from ROOM.with_permit(visit(name, round_)))


@program
def rounds(run: str, count: int) -> Do[list[int], Any]:
    seen: list[int] = []
    for round_ in range(count):
        yield from free_wait_for_signal("go")
        name = f"{run}.{round_}"
        telling = free_ask(virtual(Diary, run), name)
        said, _ = yield from zip_(free_run_child(child(name, round_)), telling)
        seen.append(said)
    return seen


_start_run = OpenDurable.start


async def _announce_and_start(durable: OpenDurable, run: str, *call: Any) -> None:
    round_ = int(run.rpartition("/")[2]) - 1
    if round_ % 2 == 1:
        await announce(round_)
    await _start_run(durable, run, *call)


@contextmanager
def short_timeouts() -> Generator[None]:
    """Let Temporal notice a lost worker after 4 seconds, not 10. A false alarm does no harm."""
    timeout = timedelta(seconds=4)
    start = partialmethod(Client.start_workflow, task_timeout=timeout)
    start_child = partial(temporal_workflow.start_child_workflow, task_timeout=timeout)
    with (
        patch.object(workflow, "HEARTBEAT_TIMEOUT", timeout),
        patch.object(Client, "start_workflow", start),
        patch.object(temporal_workflow, "start_child_workflow", start_child),
    ):
        yield


async def main(where: str, store: str) -> None:
    programs = rounds, child, remind
    async with (
        ActorSystem("shop") as system,
        Durable(system, where, programs, actors=[Book, Diary], store=store),
    ):
        await asyncio.to_thread(sys.stdin.read)  # it ends with the test's process


if __name__ == "__main__":
    with patch.object(OpenDurable, "start", _announce_and_start), short_timeouts():
        asyncio.run(main(*sys.argv[1:]))
