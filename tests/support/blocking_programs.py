"""Workflows that block the event loop of a real replica. `random_blocks.py` draws their arguments.

Beside the workflows, each replica has log handlers that block on request, and callers that use its
own `Durable` while the loop is about to block.
"""

import asyncio
import logging
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Final, Literal, override

from replica_programs import add, folder, note, wait_at
from waiting import block_until

from effactor import (
    Do,
    free_call,
    free_run_child,
    free_sleep,
    free_thread,
    free_wait_for_signal,
    gather,
    program,
)
from effactor.coordination import Limit
from effactor.durable import Durable

Place = Literal["async step", "def step", "body", "log of a step", "log of effactor"]
Work = Literal["async", "thread", "sleep", "signal", "actor", "child", "permit", "gather"]
Verb = Literal["run", "start", "signal"]

PERMITS: Final = Limit("blocking", 2)
UNREAD: Final = "has ended without receiving"
"""Part of the warning at which the log handler blocks, for the place "log of effactor"."""

_APPLICATION_LOG: Final = logging.getLogger("application")
_CALLERS: Final = 4


@dataclass(frozen=True)
class Errand:
    """A small run, which a caller in the worker's own process starts with *verb* and waits for."""

    name: str
    verb: Verb


@dataclass(frozen=True)
class Block:
    """One or two lines that block the event loop, which gets no turn between them.

    Attributes:
        seconds: How long each line blocks.
        times: How many executions of the lines block. Only a body is executed more than once.
        errands: They begin *lead* seconds before the block, so that it interrupts transactions.
        has_slow_warning: Whether a log handler takes as long for the first warning about it.
    """

    name: str
    place: Place
    seconds: tuple[float, ...]
    times: int
    errands: tuple[Errand, ...]
    lead: float
    has_slow_warning: bool

    @property
    def lines(self) -> list[str]:
        """The source text. No two lines of a trial are the same."""
        return [
            f"time.sleep({seconds})  # {self.name}, line {number}"
            for number, seconds in enumerate(self.seconds)
        ]


@dataclass(frozen=True)
class Healthy:
    """Work that takes about *seconds*, and blocks nothing."""

    name: str
    work: Work
    seconds: float


# ---------------------------------------------------------------- in the process of a replica

_errands: Final[asyncio.Queue[Errand]] = asyncio.Queue()
_blocks_in_log: Final[dict[str, Block]] = {}  # by the text in the record at which each one blocks
_slow_warnings: Final[dict[str, Block]] = {}  # likewise


def is_first(name: str) -> bool:
    """Return True only at the first call with this name, in any process of the test."""
    try:
        (folder() / name).touch(exist_ok=False)
    except FileExistsError:
        return False
    return True


def perform(block: Block) -> None:
    """Execute each line of a block from a file of its own, where a stack trace can find it."""
    if not any(is_first(f"{block.name}, time {number}") for number in range(block.times)):
        return
    if block.has_slow_warning:
        _slow_warnings[block.lines[0]] = block
    for number, line in enumerate(block.lines):
        path = folder() / f"{block.name}, line {number}.py"
        path.write_text(line, encoding="utf-8")
        code = compile(line, path, "exec")
        note("blocking", line)
        exec(code, {"time": time})  # noqa: S102 - the line is ours
        note("unblocked", line)


def _take_matching(blocks: dict[str, Block], record: logging.LogRecord) -> Iterator[Block]:
    message = record.getMessage()
    return (blocks.pop(text) for text in list(blocks) if text in message)


class SlowOnTheLoop(logging.Handler):
    """Blocks the event loop with its lock held, as Django's `AdminEmailHandler` does."""

    @override
    def emit(self, record: logging.LogRecord) -> None:
        for block in _take_matching(_blocks_in_log, record):
            perform(block)


class SlowInOtherThreads(logging.Handler):
    """Blocks the thread that warns of a blocked loop."""

    @override
    def filter(self, record: logging.LogRecord) -> bool:
        return threading.current_thread() is not threading.main_thread()

    @override
    def emit(self, record: logging.LogRecord) -> None:
        for block in _take_matching(_slow_warnings, record):
            time.sleep(block.seconds[0])


def add_slow_handlers() -> None:
    """Call this after adding the handler that writes notes, which must see each record first."""
    logging.getLogger().addHandler(SlowInOtherThreads())
    logging.getLogger().addHandler(SlowOnTheLoop())


def start_callers(durable: Durable) -> list[asyncio.Task[None]]:
    return [asyncio.create_task(_keep_calling(durable)) for _ in range(_CALLERS)]


async def _keep_calling(durable: Durable) -> None:
    while True:
        errand = await _errands.get()
        try:
            answer = await _call(durable, errand)
        except Exception as error:
            answer = repr(error)
        note("answered", f"{errand.name}: {answer}")


async def _call(durable: Durable, errand: Errand) -> object:
    work: Work = "signal" if errand.verb == "signal" else "async"
    call = alone(Healthy(errand.name, work, 0))
    if errand.verb == "run":
        return await durable.run(call, id=errand.name)
    await durable.start(call, id=errand.name)
    await durable.status(errand.name)
    if errand.verb == "signal":
        # Without a key, so that a signal that is stored twice is reported as unread.
        await durable.signal(errand.name, errand.name, errand.name)
    return await durable.result(errand.name)


# ---------------------------------------------------------------- steps


async def wait_on_loop(name: str, seconds: float) -> str:
    note("begun", name)
    await asyncio.sleep(seconds)
    return name


def wait_in_thread(name: str, seconds: float) -> str:
    note("begun", name)
    time.sleep(seconds)
    return name


async def send_errands(block: Block) -> None:
    note("begun", f"before {block.name}")
    if block.place == "log of effactor":
        _blocks_in_log[block.name] = block
    for errand in block.errands:
        _errands.put_nowait(errand)
    await asyncio.sleep(block.lead)


def block_in_def(block: Block) -> None:
    note("begun", block.name)
    perform(block)


async def block_in_async_def(block: Block) -> None:
    note("begun", block.name)
    perform(block)
    await asyncio.sleep(0)  # here a worker without a lease would cancel the step


async def log_an_error(block: Block) -> None:
    note("begun", block.name)
    _blocks_in_log[block.name] = block
    _APPLICATION_LOG.error("the application reports %s", block.name)


# ---------------------------------------------------------------- workflows


@program
def blocking(block: Block) -> Do[str, Any]:
    """Block at the place of *block*. For "log of effactor", the run must end afterwards."""
    yield from free_call(send_errands, block)
    if block.place == "body":
        perform(block)
    elif block.place == "def step":
        yield from free_call(block_in_def, block)
    elif block.place == "async step":
        yield from free_call(block_in_async_def, block)
    elif block.place == "log of a step":
        yield from free_call(log_an_error, block)
    return block.name


@program
def alone(healthy: Healthy) -> Do[str, Any]:
    """Do the work, and return its name."""
    name = healthy.name
    step = free_call(wait_on_loop, name, healthy.seconds)
    if healthy.work == "thread":
        return (yield from free_thread(wait_in_thread, name, healthy.seconds))
    if healthy.work == "child":
        return (yield from free_run_child(alone(Healthy(name, "async", healthy.seconds))))
    if healthy.work == "permit":
        return (yield from PERMITS.with_permit(step))
    if healthy.work == "gather":
        names = yield from gather([step, free_call(wait_on_loop, f"beside {name}", 0)])
        return names[0]
    if healthy.work == "signal":
        received = yield from free_wait_for_signal(name, str)
        return (yield from free_call(wait_on_loop, received, 0))
    if healthy.work == "sleep":
        yield from free_sleep(healthy.seconds)
        return (yield from free_call(wait_on_loop, name, 0))
    if healthy.work == "actor":
        total = yield from add(name, 1)
        return (yield from free_call(wait_on_loop, name * total, 0))
    return (yield from step)


@program
def in_sequence(actions: tuple[Block | Healthy, ...]) -> Do[list[str], Any]:
    names: list[str] = []
    for action in actions:
        name = yield from (blocking(action) if isinstance(action, Block) else alone(action))
        names.append(name)
    return names


@program
def block_and_pass(block_gate: str, step_gate: str) -> Do[None]:
    """Block the first worker of this run until a gate opens, and directly begin a step."""
    if is_first(f"has blocked at {block_gate}"):
        note("blocking", block_gate)
        block_until((folder() / block_gate).exists)
    yield from free_call(wait_at, step_gate)


BLOCKING: Final = (alone, in_sequence, block_and_pass)
