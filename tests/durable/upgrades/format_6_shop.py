"""A service whose code is the same under commit 0cfd336ad and under today's effactor.

    python tests/durable/upgrades/format_6_shop.py VERB RUNS DATA

It imports nothing from the tests, because each release brings its own helpers. Its steps append
their keys to the file `ledger.jsonl` in the current folder. Each verb prints JSON.
"""

import asyncio
import json
import logging
import sys
import threading
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager, suppress
from datetime import timedelta
from pathlib import Path
from typing import Any, Final

from effactor import (
    Actor,
    ActorSystem,
    Do,
    Message,
    Program,
    SendOptions,
    actormethod,
    free_ask,
    free_call,
    free_now,
    free_tell,
    free_wait_for_signal,
    program,
    race,
    spaced,
    virtual,
)
from effactor.coordination import Limit
from effactor.durable import Durable
from effactor.errors import RunTooNew
from effactor.programs import Again, free_cron, free_start, step_attempt, step_key

LEDGER: Final = Path("ledger.jsonl")
DESK: Final = Limit("desk", 1)
LOCK: Final = threading.Semaphore(100)
IS_HANGING: Final = asyncio.Event()
ACCOUNT_IS_DOWN: Final = threading.Event()


def write_key(what: str) -> None:
    with LEDGER.open("a", encoding="utf-8") as file:
        file.write(json.dumps([what, step_key()]) + "\n")


def act(what: str) -> Program[None]:
    return free_call(write_key, what)


async def charge(*, hangs: bool) -> None:
    """Succeed at the third attempt. With *hangs*, the second one outlasts the first process."""
    if hangs and step_attempt() == 2 and sys.argv[1] == "begin":
        IS_HANGING.set()
        await asyncio.Event().wait()
    write_key("attempt")
    if step_attempt() < 3:
        raise ConnectionError


def fill(items: list[int]) -> None:
    items.append(1)


class Account(Actor, persistent="account"):
    def __init__(self) -> None:
        self.entries: list[str] = []

    def save_state(self) -> list[str]:
        return self.entries

    def load_state(self, state: list[str]) -> None:
        self.entries = state

    @actormethod
    def add(self, entry: str) -> int:
        if ACCOUNT_IS_DOWN.is_set():
            raise ConnectionError
        self.entries.append(entry)
        return len(self.entries)

    @actormethod
    def read(self) -> list[str]:
        return self.entries


class Till(Actor, persistent="till"):
    """For each sale, it stores a tell, a timer and the start of a run."""

    def save_state(self) -> None:
        pass

    def load_state(self, state: None) -> None:
        pass

    @actormethod
    @program
    def sell(self, sale: str) -> Do[None, Any]:
        yield from free_tell(ADA, Account.add(f"told {sale}"))
        self.context.schedule_once(0.01, Till.remind(sale))
        yield from free_start(shipping(sale), id=sale)

    @actormethod
    @program
    def remind(self, sale: str) -> Do[None, Any]:
        yield from free_tell(ADA, Account.add(f"reminded {sale}"))


ADA: Final = virtual(Account, "ada")


# ------------------------------------------------------------ the workflows


@program
def retrying(pause: float, *, hangs: bool) -> Do[None, Any]:
    yield from free_call(charge, hangs=hangs).refine(ConnectionError).retry(spaced(pause))
    yield from act("after the retry")


@program
def holding() -> Do[None, Any]:
    yield from DESK.with_permit(free_wait_for_signal("leave"))


@program
def queueing() -> Do[None, Any]:
    yield from free_wait_for_signal("queue")
    yield from DESK.with_permit(act("with the permit"))
    yield from act("after the permit")


@program
def deciding() -> Do[Any, Any]:
    yield from free_wait_for_signal("open")
    winner = yield from race(free_wait_for_signal("approve"), free_wait_for_signal("reject"))
    yield from act("after the race")
    return winner


@program
def locking() -> Do[None, Any]:
    """From format 7 on, each of its waits is refused."""
    with LOCK:
        yield from free_wait_for_signal("go")
        yield from act("in the block")
        yield from free_wait_for_signal("last")
    try:
        yield from free_wait_for_signal("last")
    finally:
        LOCK.release()
    yield from act("after the block")


@program
def filling() -> Do[None, Any]:
    """From format 7 on, it is stuck after its step has changed the argument."""
    yield from free_wait_for_signal("go")
    yield from free_call(fill, [])
    yield from act("after the change")


@program
def scheduled(*, is_first: bool) -> Do[Again | None, Any]:
    if not is_first:
        return None
    now = yield from free_now()
    yield from free_cron("* * * * * *", after=now + timedelta(seconds=2))
    yield from act("after the cron")
    yield from free_wait_for_signal("go")
    return Again(scheduled(is_first=False))


@program
def in_rounds() -> Do[Any, Any]:
    job = yield from free_wait_for_signal("job")
    yield from free_wait_for_signal("go")
    return job


@program
def paying(last: Message[int]) -> Do[list[int], Any]:
    first = yield from free_ask(ADA, Account.add("in a step"))
    yield from free_wait_for_signal("go")
    return [first, (yield from free_ask(ADA, last))]


@program
def shipping(sale: str) -> Do[str, Any]:
    yield from free_wait_for_signal("go")
    return sale


WORKFLOWS: Final[list[Any]] = [
    *(retrying, holding, queueing, deciding, locking, filling, scheduled, in_rounds, paying),
    shipping,
]
PAYING: Final = paying(Account.add("as an argument"))
RUNS: Final[dict[str, Any]] = {
    "in an attempt": retrying(0.01, hangs=True),
    "holder": holding(),
    "in line": queueing(),
    "in line later": queueing(),
    "in a race": deciding(),
    "before a race": deciding(),
    "with": locking(),
    "changed argument": filling(),
    "methods": PAYING,
}
WITH_ROUNDS: Final = [] if "temporal://" in sys.argv[2] else ["rounds"]
LATE_RUNS: Final = ["between attempts", "cron", *WITH_ROUNDS]


# ------------------------------------------------------------ the verbs


@asynccontextmanager
async def service() -> AsyncGenerator[tuple[ActorSystem, Durable]]:
    _verb, runs, data = sys.argv[1:]
    store = None if runs == data else data
    async with asyncio.timeout(120), ActorSystem() as system:
        durable = Durable(
            system,
            runs,
            WORKFLOWS,
            actors=[Account, Till],
            store=store,
            service="shop",
            grace_period=0,
        )
        yield system, durable


async def until_waiting(durable: Durable, run: str, text: str) -> None:
    while True:
        status = await durable.status(run)
        assert status.state in {"running", "succeeded"}, status
        if status.state == "succeeded" or any(wait.startswith(text) for wait in status.waits):
            return
        await asyncio.sleep(0.05)


async def repeat_what_has_an_id(system: ActorSystem, durable: Durable) -> int:
    """Make the calls whose digests are stored. A repetition must match them."""
    await durable.start(PAYING, id="methods")
    await durable.signal("holder", "note", "never read", key="once")
    for run in WITH_ROUNDS:
        await durable.signal(run, "job", "first", key="first job", start=in_rounds())
    options = SendOptions(id="deposit")
    ask = free_ask(virtual(Account, "bob"), Account.add("once"), options=options)
    return await system.run_free(ask)


async def begin() -> None:
    """Leave each run in its middle."""
    async with service() as (system, durable):
        async with durable:
            for run, call in RUNS.items():
                await durable.start(call, id=run)
            await repeat_what_has_an_id(system, durable)
            await until_waiting(durable, "holder", "signal 'leave'")
            await durable.signal("in line", "queue")
            await until_waiting(durable, "in line", "permit of")
            await durable.signal("in a race", "open")
            await until_waiting(durable, "in a race", "signal 'approve'")
            for run in "with", "methods", *WITH_ROUNDS:
                await until_waiting(durable, run, "signal 'go'")
            await IS_HANGING.wait()
            # These two wait for the clock, so they come last.
            await durable.start(retrying(1, hangs=False), id="between attempts")
            await durable.start(scheduled(is_first=True), id="cron")
            for run in "between attempts", "cron":
                await until_waiting(durable, run, "")
        for run in "in a race", "before a race":
            await durable.signal(run, "reject", "rejected")
            await durable.signal(run, "approve", "approved")


async def finish() -> dict[str, object]:
    """Let all runs end, and return their results."""
    async with service() as (system, durable), durable:
        ends: dict[str, object] = {"deposit": await repeat_what_has_an_id(system, durable)}
        await durable.signal("in line later", "queue")
        await until_waiting(durable, "in line later", "permit of")
        await durable.signal("holder", "leave")
        await durable.signal("before a race", "open")
        for run in "with", "changed argument", "methods", "cron", *WITH_ROUNDS:
            await durable.signal(run, "go")
        await until_waiting(durable, "with", "signal 'last'")
        for _ in range(2):
            await durable.signal("with", "last")
        for run in *RUNS, *LATE_RUNS:
            ends[run] = await durable.result(run)
        for run in WITH_ROUNDS:
            await durable.signal(run, "job", "second", start=in_rounds())
            await durable.signal(run, "go", start=in_rounds())
            ends["next round"] = await durable.result(run)
        return ends


async def too_new() -> list[str]:
    """List the runs that this release cannot read."""
    runs = {*RUNS, *LATE_RUNS}
    async with service() as (_system, durable):
        for run in sorted(runs):
            with suppress(RunTooNew):
                await durable.status(run)
                runs.remove(run)
    return sorted(runs)


async def serve() -> None:
    """Work, and answer each line of the standard input with one line, until the input ends."""
    async with service() as (system, durable), durable:
        while line := await asyncio.to_thread(sys.stdin.readline):
            answer: object = None
            match line.split():
                case ["down"]:
                    ACCOUNT_IS_DOWN.set()
                case ["sell", till, sale]:
                    await system.ask(virtual(Till, till), Till.sell(sale))
                case ["read"]:
                    answer = await system.ask(ADA, Account.read())
                case ["ship", sale]:
                    await durable.signal(sale, "go")
                case other:
                    assert other == ["ping"]
            print(json.dumps(answer), flush=True)  # noqa: T201 - for the test


if __name__ == "__main__":
    logging.basicConfig(level=logging.ERROR)
    verbs = {verb.__name__: verb for verb in (begin, finish, too_new, serve)}
    print(json.dumps(asyncio.run(verbs[sys.argv[1]]())))  # noqa: T201 - for the test
