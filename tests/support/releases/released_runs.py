"""The programs of the journals in tests/durable/journals, and how such a file is written and read.

Journals of earlier releases name these functions and classes, and this module: do not change or
remove one, nor `VALUES`; add programs and runs. No two different steps of a run end at the same
time, so the end of a resumed run depends on its journal only.
"""

import asyncio
import sqlite3
from collections import Counter, OrderedDict, deque
from collections.abc import Callable, Coroutine
from contextlib import closing, suppress
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import Enum, Flag
from fractions import Fraction
from functools import partial
from pathlib import Path
from typing import Any, Final, NamedTuple
from uuid import UUID
from zoneinfo import ZoneInfo

import attrs
import pydantic
from returns.maybe import Nothing, Some
from returns.result import Failure, Success

from effactor import (
    Actor,
    ActorSystem,
    Died,
    Do,
    Effect,
    FailedWith,
    Interrupted,
    Message,
    Program,
    SendOptions,
    Succeeded,
    at_least,
    bracket,
    exponential,
    free_ask,
    free_call,
    free_join,
    free_lookup,
    free_now,
    free_random,
    free_sleep,
    free_stop,
    free_tell,
    free_uuid,
    free_wait_for_signal,
    gather,
    handler,
    perform,
    program,
    pure,
    race,
    recurs,
    spaced,
    traverse,
    virtual,
)
from effactor.coordination import Deferred, Limit, Queue, Semaphore
from effactor.durable import Durable
from effactor.errors import RunCancelled, RunStuck
from effactor.interpreters import simulate
from effactor.programs import Again, first_success, step_attempt, step_key
from effactor.topics import free_publish, free_publish_gather, topic
from effactor_interpreters.runtime.persistence.stores import stores_of
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.storage.sqlite.database import SqliteDatabase

JOURNALS: Final = Path(__file__).parents[2] / "durable" / "journals"
SHUTDOWN: Final = 100  # the second at which the first process ends
DOWN: Final = 0.5  # seconds until the next one begins

performed: list[str] = []
"""The key of each call and of each handled message."""


# ------------------------------------------------------------ values


class Colour(Enum):
    RED = 1


class Right(Flag):
    READ = 1
    WRITE = 2


class Point(NamedTuple):
    x: int
    y: int = 0


@dataclass(frozen=True)
class Item:
    name: str
    count: int = 1
    tags: list[str] = field(default_factory=list[str])


@attrs.frozen
class Address:
    city: str
    floor: int = 0


class Customer(pydantic.BaseModel):
    name: str
    age: int = 30


class DeclinedError(Exception):
    def __init__(self, code: float) -> None:
        super().__init__(f"code {code}")
        self.code = code


CLIENT: Final = object()
VALUES: Final[list[Any]] = [
    *(None, True, -7, 2**70, 0.1, float("inf"), 1 + 2j, "größe", "\ud800", b"\0\xff"),
    *(bytearray(b"a"), [1, [2]], (1, "a"), {2, 1}, frozenset({3}), {"b": 1, "a": 2}),
    *({1: "a"}, {"$a": 1}, OrderedDict(a=1), Counter("aab"), deque([1], 2), range(1, 9, 2)),
    *(date(2026, 1, 2), time(3, 4), timedelta(1, 2, 3), timezone(timedelta(hours=1), "one")),
    datetime(2026, 1, 2, 3, 4, 5, 6, UTC),
    datetime(2026, 10, 25, 2, 30, tzinfo=ZoneInfo("Europe/Berlin"), fold=1),
    *(Decimal("1.10"), Fraction(1, 3), UUID(int=5), Path("a"), Colour.RED, Right(3), Point(1)),
    *(Item("tea"), Item("tea", 2, ["hot"]), Address("Ulm"), Customer(name="Ada"), CLIENT),
    *(Success(1), Failure("no"), Some(1), Nothing, Succeeded(1), FailedWith("no"), Interrupted()),
    *(
        Died(KeyError("a")),
        DeclinedError(3),
        OSError(2, "gone"),
        ExceptionGroup("all", [OSError()]),
    ),
]


# ------------------------------------------------------------ steps


async def act(value: Any, seconds: float, *_digested: object, **_too: object) -> Any:
    performed.append(step_key())
    await asyncio.sleep(seconds)
    return value


def work(value: Any, seconds: float) -> Program[Any]:
    return free_call(act, value, seconds)


def decline(code: float) -> None:
    performed.append(step_key())
    raise DeclinedError(code)


@dataclass(frozen=True)
class Quote(Effect[int]):
    item: str


@dataclass(frozen=True)
class Charge(Message[int, DeclinedError]):
    cents: int
    currency: str = "EUR"


class Till(Actor[Charge]):
    def __init__(self) -> None:
        self.charges: list[Charge] = []

    @handler
    async def charge(self, message: Charge) -> int:
        await act(None, 1)
        if message.cents < 0:
            raise DeclinedError(len(self.charges))
        self.charges.append(message)
        return sum(each.cents for each in self.charges)


class Card(Till, persistent="card"):
    def save_state(self) -> list[Charge]:
        return self.charges

    def load_state(self, state: list[Charge]) -> None:
        self.charges = state


# ------------------------------------------------------------ programs


class Trace(list[Any]):
    """The order in which branches ran. It is also in the digest of each step."""

    def mark(self, label: object) -> Program[Any]:
        return pure(label).map(self.append).map(lambda _: label)

    def step(self, label: object, seconds: float) -> Program[Any]:
        call = self.mark(label).bind(lambda _: free_call(act, label, seconds, list(self)))
        return call.bind(self.mark)


@program
def branches() -> Do[Any, Any]:
    trace = Trace()
    fibers: list[Any] = []
    for seconds in 1.02, 1.01, 1.03:
        fibers.append((yield from trace.step(seconds, seconds).fork()))  # noqa: PERF401
    yield from trace.mark("forked")
    yield from gather([trace.step("d", 0.7), gather([trace.mark("e"), trace.step("f", 0.3)])])
    yield from traverse(fibers, lambda fiber: fiber.join())
    slow: dict[int, Program[Any]] = {3: trace.step(3, 3), 2: free_sleep(2)}
    losers = [each.on_interrupt(trace.step(f"undo {n}", n / 10)) for n, each in slow.items()]
    trace.append((yield from race(*losers, trace.step("winner", 1))))
    trace.append((yield from race(trace.mark("g"), trace.mark("h"))))
    quorum = yield from at_least(2, *(trace.step(n, n) for n in (1.5, 0.5, 2.5)))
    trace.append(list(quorum.succeeded))
    yield from first_success(free_call(decline, 1).refine(DeclinedError), trace.step("i", 0.2))
    yield from traverse((0.9, 0.2, 0.4, 0.6), lambda n: trace.step(n, n), concurrency=2)
    yield from gather([work("equal", 0.1)] * 2)
    return list(trace)


@program
def coordination() -> Do[Any, Any]:
    trace, jobs, gate, go = Trace(), Queue[str](1), Semaphore(2), Deferred[None, Any]()

    def producer(seconds: float) -> Program[Any, Any]:
        made = gate.with_permit(trace.step(f"job {seconds}", seconds))
        return go.get().then(trace.mark(f"woken {seconds}")).then(made).bind(jobs.put)

    def consumer(seconds: float) -> Program[Any]:
        return jobs.get().bind(lambda job: trace.step(f"{job} by {seconds}", seconds))

    def use(_: object) -> Program[Any, Any]:
        consumers = [consumer(n).repeat(recurs(1)) for n in (2.03, 2.17)]
        start = gate.with_permits(2)(trace.step("go", 1).then(go.succeed(None)))
        return gather([*map(producer, (1.1, 0.5, 0.9, 0.23)), *consumers, start])

    yield from bracket(trace.step("hold", 0.5), use, lambda _: trace.step("release", 2))
    return list(trace)


@program
def schedules() -> Do[Any, Any]:
    """Jitter and `free_random` draw from the same seed; the delays are in the names of timers."""
    trace = Trace()
    drawn = gather([free_random(), free_uuid().map(str)]).bind(partial(trace.step, seconds=0.1))
    began = yield from free_now()
    declined = free_random().bind(lambda chance: free_call(decline, chance)).refine(DeclinedError)
    yield from declined.retry(exponential(0.5, jitter=0.5) & recurs(3)).exit()
    yield from drawn.repeat(spaced(0.3).then(spaced(9)).up_to(1))
    yield from drawn.repeat(exponential(0.2, jitter=1) & recurs(2))
    return [*trace, began.isoformat()]


@program
def timers() -> Do[Any, Any]:
    trace = Trace()
    naps = enumerate((1, 1, 0.5, 3.1, 3.2))  # the last two are overdue when one run resumes
    yield from traverse(naps, lambda nap: free_sleep(nap[1]).then(trace.mark(nap[0])))
    for seconds in 0.5, 5:
        outcome = yield from trace.step("limited", seconds).timeout(1).exit()
        trace.append(type(outcome).__name__)
    yield from free_sleep(30 * 86_400)
    return list(trace)


@program
def signals(seen: list[Any], rounds: int = 0) -> Do[Any, Any]:
    """One signal is received before `Again`, two are carried over, and one is in the inbox."""
    if rounds:
        return Again(signals([(yield from free_wait_for_signal("early").delayed(1))]))
    yield from work(seen, 4)
    seen += yield from gather([free_wait_for_signal("early"), free_wait_for_signal("early")])
    seen.append((yield from free_wait_for_signal("late").timeout(60)))
    return [repr(each) for each in seen]


@program
def cancelled() -> Do[Any, Any]:
    undo = traverse(range(4), lambda n: work(f"undo {n}", 2), concurrency=1)
    yield from bracket(work("hold", 0.2), lambda _: work("use", 99), lambda _: undo)


@program
def values(given: list[Any], *, again: list[Any]) -> Do[Any, Any]:
    """Return the values that are not read as they were written."""
    yield from traverse(VALUES, lambda it: free_call(act, None, 0.01, it), concurrency=1)
    yield from free_call(partial(act, None), 0.01, decline, Item, partial(act, 1), key=Point(1))
    stored = yield from work(VALUES, 0.01)
    defect = yield from free_call(decline, 3).exit()
    yield from work(None, 9)
    pairs = [pair for read in (given, again, stored) for pair in zip(read, VALUES, strict=True)]
    return [repr(read) for read, value in pairs if repr(read) != repr(value)], repr(defect)


@program
def messages(name: str) -> Do[Any, Any]:
    card = virtual(Card, name)
    replies: list[object] = []
    for _ in range(2):  # the second time, the stored replies are repeated
        for cents in 5, -1:
            options = SendOptions(id=f"{name}/own/{cents}")
            replies.append((yield from free_ask(card, Charge(cents), options=options).exit()))
        yield from free_tell(card, Charge(7, "CHF"))
        replies.append((yield from free_ask(card, Charge(100))))
    return list(map(repr, replies))


@program
def other_steps(name: str) -> Do[Any, Any, Any]:
    till = yield from free_lookup(f"/{name}")
    assert till is not None
    yield from free_publish(topic("news", str), "open")
    yield from free_publish_gather(topic("news", str), "anyone?")
    yield from free_stop(till).then(free_join(till))
    replies = [(yield from free_ask(Till, Charge(1))), (yield from perform(Quote("tea")))]
    return [*replies, till.path, (yield from work(None, 9))]


def raise_at_first(attempts: int) -> str:
    if step_attempt() <= attempts:
        raise DeclinedError(1)
    return f"{step_key()} {step_attempt()}"


@program
def repaired() -> Do[Any, Any]:
    """An operator resumes a step and then a retry, and it is in its finalizer after a `fail`."""
    resumed = yield from free_call(raise_at_first, 1).timeout(60)
    attempt = Limit("one", 1).with_permit(free_call(raise_at_first, 2).refine(DeclinedError))
    retried = yield from attempt.retry(1).or_defect()
    fiber = yield from free_call(raise_at_first, 9).ensure(work(None, 9)).fork()
    return [resumed, retried, type((yield from fiber.wait())).__name__]


@program
def stuck() -> Do[Any, Any]:
    return (yield from free_call(raise_at_first, 1).ensure(work(None, 9)))


PROGRAMS: Final[list[Any]] = [
    *(branches, coordination, schedules, timers, signals, cancelled, values, messages),
    other_steps,
    repaired,
    stuck,
]
RUNS: Final[dict[str, tuple[Program[Any, Any, Any], float]]] = {
    "branches": (branches(), 1.55),
    "branches, later": (branches(), 4.95),
    "coordination": (coordination(), 2.25),
    "coordination, in the finaliser": (coordination(), 7.5),
    "schedules": (schedules(), 0.55),
    "schedules, later": (schedules(), 3.55),
    "timers": (timers(), 3.05),
    "timers, later": (timers(), 9),
    "signals": (signals([], rounds=1), 3),
    "cancelled, in the finaliser": (cancelled(), 4),
    "cancelled, in the inbox": (cancelled(), 1),
    "values": (values(VALUES, again=VALUES), 5),
    "messages": (messages("ada"), 3.5),
    "unrecorded": (messages("bob"), 3.5),
    "messages, ended": (messages("eve"), 20),
    "other steps": (other_steps("till"), 5),
    "repaired": (repaired(), 5),
    "stuck": (stuck(), 5),
    "stuck, and cancelled": (stuck(), 5),
}
"""For each id: the program, and for how many seconds it has run at the shutdown.

The journals contain these ids, so their spelling must stay.
"""


# ------------------------------------------------------------ the two processes


def durable_of(system: ActorSystem, path: str | Path = "shop.db") -> Durable:
    handlers: dict[type[Any], Any] = {Quote: partial(act, 42, 1)}
    shared = {"it": CLIENT}
    return Durable(
        system, path, PROGRAMS, actors=[Card], handlers=handlers, shared=shared, grace_period=0
    )


def _connection(system: ActorSystem) -> sqlite3.Connection:
    database = stores_of(system_of(system)).at("test", "shop.db").database
    assert isinstance(database, SqliteDatabase)
    return database.apply(lambda db: db)


def _simulated(scenario: Callable[[], Coroutine[Any, Any, Any]], seed: int) -> Any:
    ended = simulate(scenario, seed, jitter=0)
    if ended.error is not None:
        raise ended.error
    assert ended.value is not None
    return ended.value


async def _begin(durable: Durable, run: str) -> None:
    called, seconds = RUNS[run]
    await asyncio.sleep(SHUTDOWN - seconds)
    await durable.start(called, id=run)
    if run == "signals":
        for value in 1, Item("tea"), None:
            await durable.signal(run, "early", value)
    if run == "cancelled, in the finaliser":
        await asyncio.sleep(1)
        await durable.cancel(run)
    verbs: dict[str, list[Any]] = {
        "repaired": [durable.resume, durable.resume, durable.fail],
        "stuck, and cancelled": [durable.cancel],
    }
    for verb in verbs.get(run, ()):
        with suppress(RunStuck):
            await durable.result(run)
        await verb(run)


def first_life() -> str:
    """Start the runs, shut down in their middle, and return the file as SQL."""

    async def scenario() -> str:
        async with ActorSystem("shop") as system:
            await system.spawn(Till, "till")
            async with durable_of(system) as durable:
                await asyncio.gather(asyncio.sleep(SHUTDOWN), *(_begin(durable, r) for r in RUNS))
            await durable.signal("signals", "late", (1, 2))
            await durable.cancel("cancelled, in the inbox")
            db = _connection(system)
            # As after a crash between the commit of the actor and that of the step.
            db.execute("DELETE FROM events WHERE run = 'unrecorded' AND n = 3")
            # The shutdown of the system would release the leases of the running handlers.
            db.execute("UPDATE actors SET holder = '', expires = 0")
            return dump(db)

    return str(_simulated(scenario, 0))


def dump(db: sqlite3.Connection) -> str:
    pragmas: list[str] = []
    for name in ("application_id", "user_version"):
        (value,) = db.execute(f"PRAGMA {name}").fetchone()
        pragmas.append(f"PRAGMA {name} = {value};")
    return "\n".join([*pragmas, *db.iterdump(), ""])


def load(sql: str, path: Path) -> None:
    with closing(sqlite3.connect(path)) as db:
        db.executescript(sql)


def second_life(path: Path, seed: int) -> dict[str, Any]:
    """Resume a copy of the file; return the result of each run, and the steps that it performs."""

    async def scenario() -> dict[str, Any]:
        await asyncio.sleep(SHUTDOWN + DOWN)
        performed.clear()
        async with ActorSystem("shop") as system:
            with closing(sqlite3.connect(path)) as file:
                file.backup(_connection(system))
                runs = [run for (run,) in file.execute("SELECT id FROM runs ORDER BY id")]
            async with durable_of(system) as durable:
                results = {run: await _result(durable, run) for run in runs}
        keys = {run: sorted(k for k in performed if k.startswith(f"{run}/")) for run in runs}
        assert sum(map(len, keys.values())) == len(performed), performed
        return {run: {"result": results[run], "performed": keys[run]} for run in runs}

    ends: dict[str, Any] = _simulated(scenario, seed)
    return ends


async def _result(durable: Durable, run: str) -> str:
    if run == "stuck":
        with suppress(RunStuck):
            await durable.result(run)
        await durable.resume(run)
    with suppress(RunCancelled):
        return repr(await durable.run(RUNS[run][0], id=run))
    return "cancelled"
