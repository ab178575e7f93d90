"""A durable workflow with each kind of step, whose result says what its actor must have stored."""

import asyncio
import os
import random
from dataclasses import dataclass
from typing import Any

from effactor import (
    Actor,
    Do,
    Effect,
    Message,
    Program,
    Timeout,
    bracket,
    catch,
    exponential,
    fail,
    free_ask,
    free_call,
    free_now,
    free_random,
    free_sleep,
    free_tell,
    free_uuid,
    gather,
    handler,
    perform,
    program,
    pure,
    race,
    virtual,
)
from effactor.coordination import Queue, Semaphore
from effactor.programs import step_key

KNOCKS = 3
"""The knock that succeeds."""


class BusyError(Exception):
    pass


@dataclass(frozen=True)
class Note(Message[int]):
    text: str


@dataclass(frozen=True)
class Knock(Message[int]):
    pass


@dataclass(frozen=True)
class Enter(Message[int, BusyError]):
    pass


@dataclass(frozen=True)
class Read(Message[tuple[list[str], int]]):
    pass


@dataclass(frozen=True)
class Quote(Effect[int]):
    item: str


class Ledger(Actor[Note | Knock | Enter | Read], persistent="ledger"):
    """Not idempotent: a repeated or lost message shows in its notes and knocks."""

    def __init__(self) -> None:
        self.notes: list[str] = []
        self.knocks = 0

    @handler
    async def note(self, message: Note) -> int:
        await asyncio.sleep(0.002)
        self.notes.append(message.text)
        return len(self.notes)

    @handler
    def knock(self, _: Knock) -> int:
        self.knocks += 1
        return self.knocks

    @handler
    def enter(self, _: Enter) -> int:
        if self.knocks < KNOCKS:
            raise BusyError(self.knocks)
        return self.knocks

    @handler
    def read(self, _: Read) -> tuple[list[str], int]:
        return self.save_state()

    def save_state(self) -> tuple[list[str], int]:
        return self.notes, self.knocks

    def load_state(self, state: tuple[list[str], int]) -> None:
        self.notes, self.knocks = state


async def outside(label: str, seconds: float) -> str:
    """Stand for a service: take some time, never answer the same, log each call in $CALLS."""
    if path := os.environ.get("CALLS"):
        with open(path, "a", encoding="utf-8") as calls:  # noqa: ASYNC230, PTH123
            calls.write(f"{step_key()}\n")
    await asyncio.sleep(random.uniform(0, seconds))
    return f"{label}:{random.randrange(10**6)}"


def quote(_: Quote) -> int:
    return random.randrange(1000)


HANDLERS: dict[type[Any], Any] = {Quote: quote}


def _admitted(knocks: int) -> Program[None, BusyError]:
    return fail(BusyError(knocks)) if knocks < KNOCKS else pure(None)


@program
def everything(name: str, pace: float = 0.02) -> Do[list[str], Any, Any]:
    """Return the notes that the ledger *name* must have, each once; "all" gets *name*."""
    ledger = virtual(Ledger, name)
    gate = Semaphore(2)
    jobs = Queue[str]()
    written: list[str] = []
    tickets = iter(range(3))

    def note(text: str) -> Program[None, Any]:
        return free_ask(ledger, Note(text)).map(lambda _: written.append(text))

    @program
    def branch(label: str) -> Do[None, Any]:
        answer = yield from gate.with_permit(free_call(outside, label, pace))
        yield from jobs.put(f"{answer} has ticket {next(tickets)}")  # it depends on who is first

    @program
    def consumer() -> Do[None, Any]:
        for _ in range(3):
            job = yield from jobs.get()
            yield from note(job)

    @program
    def body(_: object) -> Do[None, Any, Any]:
        now = yield from free_now()
        uuid = yield from free_uuid()
        number = yield from free_random()
        yield from note(f"{now} {uuid} {number}")
        worker = yield from consumer().fork()
        yield from gather([branch(label) for label in "abc"])
        yield from worker.join()
        winner = yield from race(free_call(outside, "x", pace), free_call(outside, "y", pace))
        yield from note(winner)
        slow = free_call(outside, "slow", 2 * pace).timeout(pace)
        slow_answer = yield from slow.pipe(catch(Timeout)(lambda _: pure("too slow")))
        yield from note(slow_answer)
        knocking = free_ask(ledger, Knock()).bind(_admitted)
        yield from knocking.retry(exponential(pace / 4, jitter=0.5))
        knocks = yield from free_ask(ledger, Enter())
        price = yield from perform(Quote("tea"))
        written.append(f"knocks: {knocks}, quote: {price}")
        yield from free_tell(ledger, Note(written[-1]))
        yield from free_sleep(pace)
        yield from free_ask(virtual(Ledger, "all"), Note(name))

    yield from bracket(note("held"), body, lambda _: note("released"))
    return written
