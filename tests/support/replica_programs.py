"""What real replicas perform in tests. They write notes into a file, which the test reads."""

import asyncio
import json
import os
import signal
import time
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any, Final, NamedTuple, override
from zlib import crc32

from effactor import (
    Actor,
    Do,
    Message,
    Program,
    free_ask,
    free_call,
    free_run_child,
    free_sleep,
    free_wait_for_signal,
    gather,
    handler,
    program,
    race,
    virtual,
)
from effactor.coordination import Limit
from effactor.programs import step_attempt, step_key

FOLDER_VARIABLE: Final = "EFFACTOR_TEST_FOLDER"
"""Names the folder with the file `notes`, and with a file for each gate that is open."""
PACKERS: Final = Limit("packers", 4)
PARCELS: Final = 2  # of an order
ASK_TIMEOUT: Final = 600.0  # seconds; no fault lasts that long

_real_monotonic: Final = time.monotonic


class Note(NamedTuple):
    """Something that has happened in a process.

    Attributes:
        pid: The process.
        what: Such as "begun" or "cancelled".
        subject: The name of a step, or the text of a log record.
        key: That of a step.
        at: Seconds on the monotonic clock of the machine.
    """

    pid: int
    what: str
    subject: str
    key: str
    at: float


def folder() -> Path:
    return Path(os.environ[FOLDER_VARIABLE])


def note(what: str, subject: str = "", key: str = "") -> None:
    line = json.dumps(Note(os.getpid(), what, subject, key, _real_monotonic()))
    with (folder() / "notes").open("a", encoding="utf-8") as notes:
        notes.write(line + "\n")


@dataclass
class Clocks:
    """The clocks of a replica, which may be wrong.

    Attributes:
        skew: Seconds by which its time of day is ahead.
        stop_in_pause: Whether they miss a pause, as those of a virtual machine can.
        missed: The seconds that they have missed.
    """

    skew: float = 0.0
    stop_in_pause: bool = False
    missed: float = 0.0

    def monotonic(self) -> float:
        return _real_monotonic() - self.missed

    def now(self) -> datetime:
        return datetime.now(UTC) + timedelta(seconds=self.skew - self.missed)

    def pause_process(self) -> None:
        """Stop this process until it gets SIGCONT."""
        began = _real_monotonic()
        note("pausing")
        os.kill(os.getpid(), signal.SIGSTOP)
        if self.stop_in_pause:
            self.missed += _real_monotonic() - began


CLOCKS: Final = Clocks()


# ---------------------------------------------------------------- actors


@dataclass(frozen=True)
class Add(Message[int]):
    """Answers with the sum. With *pauses*, the process stops before it stores that."""

    amount: int
    pauses: bool = False


class Tally(Actor[Add], persistent="tally"):
    total = 0

    @handler
    def add(self, message: Add) -> int:
        if message.pauses and not (folder() / "has paused").exists():
            (folder() / "has paused").touch()
            CLOCKS.pause_process()
        self.total += message.amount
        return self.total

    @override
    def save_state(self) -> int:
        return self.total

    @override
    def load_state(self, state: int) -> None:
        self.total = state


def add(tally: str, amount: int, *, pauses: bool = False) -> Program[int, Any]:
    return free_ask(virtual(Tally, tally), Add(amount, pauses), timeout=ASK_TIMEOUT)


# ---------------------------------------------------------------- runs for one safeguard each


def outcome_of(gate: str) -> str:
    """Return the result of the step at a gate. A network can tell its commit by this text."""
    return f"passed {gate}"


async def wait_at(gate: str) -> str:
    """Be a step that is in flight until the test opens its gate."""
    note("begun", gate, step_key())
    try:
        while not (folder() / gate).exists():  # noqa: ASYNC110 - another process opens it
            await asyncio.sleep(0.02)
    except asyncio.CancelledError:
        note("cancelled", gate)
        raise
    note("ended", gate)
    return outcome_of(gate)


@program
def through(*gates: str) -> Do[int]:
    for gate in gates:
        yield from free_call(wait_at, gate)
    return len(gates)


@program
def charge_and_refund() -> Do[None, Any]:
    yield from race(add("card", 999, pauses=True), free_wait_for_signal("refund"))
    # Not at the card: its new version would stop the first attempt to store the late charge, and
    # timing would decide about the second.
    yield from add("refunds", 1)


@program
def of_new_release(gate: str) -> Do[int]:
    return (yield from through(gate))


# ---------------------------------------------------------------- runs that use everything


async def work(name: str) -> None:
    note("begun", name, step_key())
    await asyncio.sleep(0.05)
    if has_bug(name) and step_attempt() == 1:
        raise KeyError(name)  # after its effect; an operator resumes the run


def has_bug(step: str) -> bool:
    """Choose some steps: of orders, and of children that hold a permit."""
    return crc32(step.encode()) % 5 == 0


@program
def pack(parcel_name: str) -> Do[int, Any]:
    """Return how many runs were packing, with this one."""
    packing: int = yield from add("packing", 1)
    yield from free_call(work, parcel_name)
    yield from add("packing", -1)
    return packing


@program
def parcel(name: str, card: str) -> Do[int, Any]:
    packing = yield from PACKERS.with_permit(pack(name))
    yield from add(card, 1)
    return packing


class Receipt(NamedTuple):
    """The result of an order.

    Attributes:
        paid: The value of its signal.
        packing: The results of its children.
    """

    paid: int
    packing: list[int]


@program
def order(name: str, card: str, sleep: float) -> Do[Receipt, Any]:
    yield from free_call(work, f"{name} accept")
    children = [
        free_run_child(parcel(f"{name} parcel {number}", card)) for number in range(PARCELS)
    ]
    packing = yield from gather(children)
    yield from free_sleep(sleep)
    paid = yield from free_wait_for_signal("paid", int)
    yield from free_call(work, f"{name} ship")
    return Receipt(paid, list(packing))


OLD_RELEASE: Final = (through, charge_and_refund, parcel, order)
NEW_RELEASE: Final = (*OLD_RELEASE, of_new_release)
