"""An oracle for restores: a shop bills invoices in each way, and its database goes back in time.

The provider is not restored, and acts once for each idempotency key. So the oracle is exact in both
directions: an invoice with two keys is charged twice, and a key with two invoices leaves the second
invoice uncharged.
"""

import asyncio
import sqlite3
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import (
    AbstractAsyncContextManager,
    AsyncExitStack,
    asynccontextmanager,
    closing,
    nullcontext,
    suppress,
)
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import partial
from random import Random
from typing import Any, Final, Protocol

from lives import SERVICE, engine_of
from waiting import until

from effactor import (
    Actor,
    ActorSystem,
    Do,
    Message,
    free_ask,
    free_call,
    free_now,
    free_sleep,
    free_tell,
    free_uuid,
    free_wait_for_signal,
    handler,
    program,
    virtual,
)
from effactor.actors import SendOptions
from effactor.coordination import Limit
from effactor.durable import Durable
from effactor.programs import Again, free_cron, free_run_child, free_start, step_key
from effactor_interpreters.runtime.persistence.stores import stores_of
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.storage.sqlite.database import SqliteDatabase
from effactor_interpreters.storage.transactions import execute

CALLS: Final[list[tuple[str, str]]] = []
"""The provider's ledger: the invoice and the idempotency key of each call."""
LUCK: Final = Random()
"""Decides how many attempts a reservation needs. Like the provider, it is not restored."""
WAREHOUSE: Final = Limit("warehouse", 1)

# The ways in which a run, or an actor, passes an invoice on. Each leads to a run or to an actor.
FROM_RUN: Final = {
    "child": "run",
    "detached": "run",
    "again": "run",
    "schedule": "run",
    "ask": "actor",
    "ask with id": "actor",
    "tell": "actor",
}
FROM_ACTOR: Final = {
    "tell": "actor",
    "tell with id": "actor",
    "ask": "actor",
    "timer": "actor",
    "named timer": "actor",
    "start": "run",
    "start with id": "run",
}
LITTERED: Final = "littered"  # a tenant who also gets signals that no round reads
_COUNT_UNFINISHED: Final = """
    SELECT (SELECT count(*) FROM effactor_outbox) + (SELECT count(*) FROM effactor_requests)
        + (SELECT count(*) FROM effactor_runs WHERE state = 'running' AND id <> $1)
"""


@dataclass(frozen=True)
class Bill(Message[None]):
    """Charge the invoice, and then pass on two further invoices, by the first way in `route`."""

    invoice: str
    route: tuple[str, ...]
    delay: float

    def following(self) -> list[Bill]:
        if not self.route:
            return []
        way = self.route[0]
        first = Bill(f"{self.invoice}, {way} 1", self.route[1:], self.delay)
        if way in {"again", "schedule"}:
            return [first]
        return [first, Bill(f"{self.invoice}, {way} 2", (), self.delay)]

    def invoices(self) -> list[str]:
        return [self.invoice, *(each for bill in self.following() for each in bill.invoices())]


@dataclass(frozen=True)
class Accept(Message[str]):
    """Pass a bill on without charging. The reply is its invoice."""

    bill: Bill


async def charge(invoice: str, uuid: str = "") -> None:
    CALLS.append((invoice, step_key()))
    if uuid:
        CALLS.append((f"{invoice} (by its UUID)", uuid))


async def reserve() -> None:
    if LUCK.random() < 0.3:
        raise ConnectionError


def clerk_for(bill: Bill) -> Any:
    # An actor asks only actors with a shorter route, so there is no cycle.
    return virtual(Clerk, str(len(bill.route)))


@program
def pay(bill: Bill) -> Do[Any, Any]:
    yield from free_sleep(bill.delay)
    yield from WAREHOUSE.with_permit(free_call(reserve)).retry(100, on=ConnectionError)
    yield from free_call(charge, bill.invoice, str((yield from free_uuid())))
    for later in bill.following():
        match bill.route[0]:
            case "child":
                yield from free_run_child(pay(later))
            case "detached":
                yield from free_start(pay(later))
            case "again":
                return Again(pay(later))
            case "schedule":
                return Again(nightly(later, (yield from free_now()) - timedelta(days=2)))
            case "ask":
                yield from free_ask(clerk_for(later), later)
            case "ask with id":
                yield from free_ask(clerk_for(later), later, options=SendOptions(id=later.invoice))
            case _:
                yield from free_tell(clerk_for(later), later)
    return None


@program
def nightly(bill: Bill, after: datetime) -> Do[None]:
    yield from free_cron("0 3 * * *", after=after)
    yield from free_start(pay(bill), id=bill.invoice)


@program
def pay_next() -> Do[Any, Any]:
    return (yield from pay((yield from free_wait_for_signal("bill", Bill))))


class Clerk(Actor[Bill | Accept], persistent="clerk"):
    @handler
    @program
    def accept(self, message: Accept) -> Do[str, Any]:
        yield from free_tell(clerk_for(message.bill), message.bill)
        return message.bill.invoice

    @handler
    @program
    def bill(self, bill: Bill) -> Do[None, Any]:
        CALLS.append((bill.invoice, self.context.message.id))
        for number, later in enumerate(bill.following()):
            match bill.route[0]:
                case "tell":
                    yield from free_tell(clerk_for(later), later)
                case "tell with id":
                    options = SendOptions(id=later.invoice)
                    yield from free_tell(clerk_for(later), later, options=options)
                case "ask":
                    options = SendOptions(id=f"{self.context.message.id}/{number}")
                    yield from free_ask(clerk_for(later), later, options=options)
                case "timer":
                    self.context.schedule_once(bill.delay, later)
                case "named timer":
                    self.context.schedule_once(bill.delay, later, name=later.invoice)
                case "start":
                    yield from free_start(pay(later))
                case _:
                    yield from free_start(pay(later), id=later.invoice)

    def save_state(self) -> int:
        return 0

    def load_state(self, state: int) -> None:
        pass


WORKFLOWS: Final = [pay, nightly, pay_next]


class Backups(Protocol):
    """A database with a way to copy it, and to go back to a copy while no process uses it."""

    store: str

    async def back_up(self, system: ActorSystem) -> Any: ...

    async def restore(self, backup: Any) -> None: ...

    def transaction(self) -> AbstractAsyncContextManager[object]:
        """Open a user's transaction, or yield None if the database cannot take part in one."""
        ...


class SimulatedBackups:
    """The backups of the SQLite file that a simulation keeps in memory."""

    store: str = "shop.db"

    async def back_up(self, system: ActorSystem) -> bytes:
        return self._connection(system).serialize()

    async def restore(self, backup: bytes) -> None:
        async with ActorSystem() as system:
            with closing(sqlite3.connect(":memory:")) as copy:
                copy.deserialize(backup)
                # A simulated lease never expires, but ends with its process, which is long gone.
                copy.executescript("UPDATE actors SET expires = 0")
                copy.backup(self._connection(system))

    def transaction(self) -> AbstractAsyncContextManager[object]:
        return nullcontext()

    def _connection(self, system: ActorSystem) -> sqlite3.Connection:
        database = stores_of(system_of(system)).at("test", self.store).database
        assert isinstance(database, SqliteDatabase)
        return database.apply(lambda connection: connection)


class Shop:
    """Sends random bills through several lives of a process, and restores backups between them."""

    def __init__(self, database: Backups, random: Random, pace: float) -> None:
        """*pace* is the typical number of seconds between two actions, and of a delay."""
        CALLS.clear()
        LUCK.seed(random.random())
        self._database = database
        self._random = random
        self._pace = pace
        self._bills = 0
        self._restores = 0
        self._owed: list[str] = []  # the invoices that the database has accepted, and not lost

    async def lose_some_work(self, actions: int) -> None:
        """Work, and then go back to a backup from a random moment of that work."""
        moment = self._random.randrange(actions)
        done = 0
        backup = None
        owed_in_backup: list[str] = []
        while done < actions:
            async with self._life(is_worker=self._random.random() < 0.6) as (system, durable):
                for _ in range(self._random.randint(1, actions // 2)):
                    await self._act(system, durable)
                    if done == moment:
                        backup = await self._database.back_up(system)
                        owed_in_backup = list(self._owed)
                    done += 1
        await self.finish()
        await self._database.restore(backup)
        self._owed = owed_in_backup
        self._restores += 1

    async def finish(self, actions: int = 0) -> None:
        """Do further work, and wait until nothing is left to do."""
        async with self._life(is_worker=False) as (system, durable):
            for _ in range(actions // 2):
                await self._act(system, durable)
        async with self._life(is_worker=True) as (system, durable):
            for _ in range(actions // 2):
                await self._act(system, durable)
            last = self._new_bill(LITTERED, "run", length=0)
            await durable.signal(LITTERED, "bill", last, start=pay_next())
            self._owed.append(last.invoice)

            async def is_done() -> bool:
                if not set(self._owed) <= {invoice for invoice, _ in CALLS}:
                    return False
                count = partial(execute, _COUNT_UNFINISHED, LITTERED)
                [[unfinished]] = await engine_of(durable).database.read(count)
                return not unfinished

            await until(is_done, seconds=200, interval=self._pace)

    def check(self) -> None:
        """Compare the provider's ledger with the invoices."""
        first_keys: dict[str, str] = {}
        first_invoices: dict[str, str] = {}
        for invoice, key in CALLS:
            first_keys.setdefault(invoice, key)
            first_invoices.setdefault(key, invoice)
        twice = {invoice for invoice, key in CALLS if first_keys[invoice] != key}
        # Keys are promised only to rounds for which signals of one name wait.
        promised = {invoice for invoice in twice if not invoice.startswith(LITTERED)}
        assert not promised, f"charged twice: {sorted(promised)}"
        uncharged = {invoice for invoice, key in CALLS if first_invoices[key] != invoice}
        # This is the stated limit. An unread signal in the backup has begun a round, which then
        # receives another bill than before. It may affect one round after each restore.
        limited = {invoice for invoice in uncharged if invoice.startswith(LITTERED)}
        assert uncharged == limited, f"not charged: {sorted(uncharged - limited)}"
        rounds = {invoice.removesuffix(" (by its UUID)") for invoice in limited}
        assert len(rounds) <= self._restores, f"not charged: {sorted(rounds)}"

    @asynccontextmanager
    async def _life(self, *, is_worker: bool) -> AsyncGenerator[tuple[ActorSystem, Durable]]:
        store = self._database.store
        async with ActorSystem(store=store) as system, AsyncExitStack() as stack:
            durable = Durable(system, store, WORKFLOWS, actors=[Clerk], service=SERVICE)
            if is_worker:
                await stack.enter_async_context(durable)
            yield system, durable

    def _new_bill(self, origin: str, payer: str, length: int | None = None) -> Bill:
        route: list[str] = []
        for _ in range(self._random.randint(0, 4) if length is None else length):
            ways = FROM_RUN if payer == "run" else FROM_ACTOR
            # After a timer, an actor could ask itself.
            allowed = [way for way in ways if way != "ask" or "timer" not in str(route[-1:])]
            route.append(self._random.choice(allowed))
            payer = ways[route[-1]]
        self._bills += 1
        delay = self._random.choice([0, 1, 5]) * self._pace
        return Bill(f"{origin} {self._bills}", tuple(route), delay)

    async def _act(self, system: ActorSystem, durable: Durable) -> None:
        actions: list[Callable[[ActorSystem, Durable], Awaitable[Bill | None]]] = [
            *(self._start, self._signal, self._signal, self._litter, self._ask),
            *(self._reuse_run_id, self._reuse_message_id),
        ]
        action = self._random.choice(actions)
        accepted = await action(system, durable)
        if accepted is not None:
            self._owed += accepted.invoices()
        await asyncio.sleep(self._random.choice([0, 0, 1, 3]) * self._pace)

    @asynccontextmanager
    async def _maybe_transaction(self) -> AsyncGenerator[object]:
        if self._random.random() < 0.5:
            yield None
        else:
            async with self._database.transaction() as connection:
                yield connection

    async def _start(self, _: ActorSystem, durable: Durable) -> Bill:
        bill = self._new_bill("run", "run")
        async with self._maybe_transaction() as connection:
            await durable.start(pay(bill), id=bill.invoice, connection=connection)
        return bill

    async def _signal(self, _: ActorSystem, durable: Durable) -> Bill | None:
        tenant = self._random.choice(["ada", "ada", "bob"])
        bill = self._new_bill(tenant, "run")
        start = self._random.choice([pay_next(), pay_next(), None])
        with suppress(LookupError):  # a signal without start= needs an unfinished round
            async with self._maybe_transaction() as connection:
                await durable.signal(tenant, "bill", bill, start=start, connection=connection)
            return bill
        return None

    async def _litter(self, _: ActorSystem, durable: Durable) -> Bill:
        bill = self._new_bill(LITTERED, "run", length=0)
        await durable.signal(LITTERED, "bill", bill, start=pay_next())
        with suppress(LookupError):
            await durable.signal(LITTERED, "misspelled")
        return bill

    async def _ask(self, *_: object) -> Bill:
        bill = self._new_bill("message", "actor")
        await virtual(Clerk, "front").ask(Accept(bill))
        return bill

    async def _reuse_run_id(self, _: ActorSystem, durable: Durable) -> Bill | None:
        await durable.prune(0)
        bill = self._new_bill("reused run id", "run")
        with suppress(ValueError):  # the earlier run with this id has not ended
            await durable.start(pay(bill), id="reused")
            return bill
        return None

    async def _reuse_message_id(self, system: ActorSystem, durable: Durable) -> Bill | None:
        bill = self._new_bill("reused message id", "actor")
        clerk = virtual(Clerk, "forgetful")
        if self._random.random() < 0.5:
            await durable.prune(0)
        else:
            with suppress(RuntimeError):  # its last tell is not delivered yet
                await system.delete_state(clerk)
        with suppress(ValueError):  # the actor still knows the id
            assert await clerk.ask(Accept(bill), options=SendOptions(id="reused")) == bill.invoice
            return bill
        return None
