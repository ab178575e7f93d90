"""The oracle of open transactions: users start and signal runs in transactions of their own.

Tenants have a *desk*, which runs in rounds, and *orders*, which run once. Most transactions are
short. A *long* one stays open until the service has shown that it still works: a worker is killed
and a new one starts, each run that the transaction has signalled reads a further signal, a new
order passes through the `Limit`, and `prune` returns. Only then does it commit or roll back. So a
transaction that holds up a worker makes the trial time out, however slow or quick the machine is.

`office_ledger` has the rules for what must have come of each call. The seed decides the moves, but
not how the processes interleave.
"""

import asyncio
import re
from collections import Counter
from collections.abc import AsyncGenerator
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress
from importlib import import_module
from itertools import count
from random import Random
from signal import SIGKILL
from typing import Any, Final, get_args

from durable.own_database.office_ledger import Call, Effects, Ledger, Period, UserTransaction
from durable.own_database.user_transactions import (
    NOT_SERIALIZABLE,
    OK,
    Command,
    Isolation,
    Session,
    answer_of,
    django_service,
    in_django_view,
    on_asyncpg,
)
from office_programs import CLOSE, NAMES
from real_replicas import SHORT_LEASE, TIMEOUT, Cluster, RealReplica
from waiting import until

_DESKS: Final = ("desk-ada", "desk-bob", "desk-eve")
_ISOLATIONS: Final[tuple[Isolation, ...]] = get_args(Isolation)
_USERS: Final = 3
_MOVES: Final = 14  # of each user
_RECENT: Final = 4  # users choose among so many of the latest orders, so that they often meet
_VALUE: Final = re.compile(r"value-\d+")

# `prune` deletes an order's journal at any moment, and with it the only trace of an unread signal.
_KEEP_JOURNALS: Final = """
    CREATE TABLE public.journaled (run text, n bigint, body text);
    CREATE FUNCTION public.keep() RETURNS trigger LANGUAGE plpgsql AS $$
        BEGIN INSERT INTO public.journaled VALUES (OLD.run, OLD.n, OLD.body); RETURN NULL; END
    $$;
    CREATE TRIGGER keep AFTER DELETE ON effactor.effactor_events FOR EACH ROW
        WHEN (OLD.kind = 'signal' AND OLD.run ~ '^order-[0-9]+$') EXECUTE FUNCTION public.keep()
"""
_READ_WAITING: Final = "SELECT 1 FROM effactor.effactor_requests WHERE error IS NULL"
_READ_SET_ASIDE: Final = "SELECT * FROM effactor.effactor_requests WHERE error IS NOT NULL"


class Office:
    """One trial. *database* is a connection of asyncpg for the oracle itself."""

    def __init__(self, cluster: Cluster, database: Any, django_port: int, seed: int) -> None:
        self._cluster = cluster
        self._client = cluster.client
        self._database = database
        self._django_port = django_port
        self._seed = seed
        self._ledger = Ledger()
        self._clock = count(1)
        self._workers: list[RealReplica] = []
        self._orders: list[str] = []
        self._closed: set[str] = set()
        # `prune` forgets the keys of ended rounds, so a trial repeats those keys or prunes.
        self._prunes = seed % 3 != 2

    async def run(self) -> Counter[str]:
        """Run the trial and check it. Return how often the hard cases have occurred."""
        await self._start_worker()
        await self._database.execute(_KEEP_JOURNALS)
        await self._start_worker()
        async with asyncio.TaskGroup() as users:
            for number in range(_USERS):
                users.create_task(self._use(Random(f"{self._seed} user {number}")))
            for number in range(len(_ISOLATIONS)):
                users.create_task(self._hold(Random(f"{self._seed} long {number}"), number))
        effects = await self._finish()
        faults = self._ledger.faults(effects)
        assert not faults, "\n".join(faults)
        return self._statistics(effects)

    async def _start_worker(self) -> None:
        self._workers.append(await self._cluster.start(2 * SHORT_LEASE, has_network=False))

    # ------------------------------------------------------------ drawing commands

    def _new_order(self) -> str:
        self._orders.append(f"order-{next(self._clock):05}")
        return self._orders[-1]

    def _signal(self, kind: Any, run: str, name: str = NAMES[0]) -> Command:
        return Command(kind, run, name=name, value=f"value-{next(self._clock)}")

    def _draw_start(self, random: Random, after: str) -> Command:
        """Transactions start their ids in ascending order, or they could deadlock."""
        recent = [run for run in self._orders[-2:] if run >= after and run not in self._closed]
        is_contested = recent and random.random() < 0.5
        run = random.choice(recent) if is_contested else self._new_order()
        return Command("start", run, variant=random.choice([1, 1, 2]))

    def _draw(self, random: Random, started: str = "") -> Command:
        """Draw a command. *started* is the latest id that its transaction has started."""
        draw = random.random()
        if draw < 0.25 or not self._orders:
            return self._draw_start(random, started)
        if draw < 0.6:
            command = self._signal("signal", random.choice(self._orders[-_RECENT:]))
        else:
            kind = "round" if draw < 0.85 else "signal"
            command = self._signal(kind, random.choice(_DESKS), random.choice(NAMES))
        if random.random() < 0.5:
            return command
        may_repeat = command.run not in _DESKS or not self._prunes
        repeated = f"{command.name} {random.randrange(3)}"  # a key stands for one name
        return command._replace(key=repeated if may_repeat else command.value)

    # ------------------------------------------------------------ making calls

    async def _call(
        self, command: Command, transaction: UserTransaction, session: Session | None
    ) -> Call:
        call = Call(command, transaction, Period(next(self._clock)))
        self._ledger.calls.append(call)
        if session is None:
            call.answer = await answer_of(command.send(self._client))
        else:
            call.answer = await session.send(command)
        call.period.ended = next(self._clock)
        return call

    async def _call_directly(self, command: Command) -> Call:
        transaction = UserTransaction(next(self._clock), has_committed=True)
        call = await self._call(command, transaction, None)
        transaction.ended = next(self._clock)
        return call

    def _session(self, *, is_django: bool) -> AbstractAsyncContextManager[Session]:
        if is_django:
            return in_django_view(self._django_port)
        return on_asyncpg(self._client, self._cluster.url)

    @asynccontextmanager
    async def _transaction(
        self, random: Random, isolation: Isolation, size: int, *, is_django: bool
    ) -> AsyncGenerator[list[Call]]:
        """Make *size* calls in a transaction, which stays open inside the block."""
        async with self._session(is_django=is_django) as session:
            transaction = UserTransaction(next(self._clock), isolation=isolation)
            assert await session.begin(isolation) == OK
            calls: list[Call] = []
            started = ""
            has_failed = False
            while len(calls) < size and not has_failed:
                await asyncio.sleep(random.choice([0, 0, 0, 0.02, 0.2]))
                command = self._draw(random, started)
                started = command.run if command.kind == "start" else started
                calls.append(await self._call(command, transaction, session))
                has_failed = calls[-1].answer == NOT_SERIALIZABLE
            yield calls
            commits = random.random() < 0.7 and not has_failed
            answer = await session.end("COMMIT" if commits else "ROLLBACK")
            assert answer == OK or (answer, isolation) == (NOT_SERIALIZABLE, "SERIALIZABLE")
            transaction.has_committed = commits and answer == OK
            transaction.ended = next(self._clock)

    async def _close(self, run: str) -> None:
        """End an order, unless a start of it is open: after `prune` it would begin again."""
        starts = self._ledger.starts_of(run)
        now = next(self._clock)
        is_settled = all(call.transaction.ended < now for call in starts)
        if run not in self._closed and is_settled and any(call.counts for call in starts):
            self._closed.add(run)
            await self._call_directly(Command("signal", run, name=NAMES[0], value=CLOSE))

    async def _prune(self) -> None:
        period = Period(next(self._clock))
        self._ledger.prunes.append(period)
        await self._client.prune(0)
        period.ended = next(self._clock)

    # ------------------------------------------------------------ the users

    async def _use(self, random: Random) -> None:
        for _ in range(_MOVES):
            await asyncio.sleep(random.choice([0, 0.05, 0.3]))
            draw = random.random()
            if draw < 0.55:
                isolation = random.choice(_ISOLATIONS)
                is_django = random.random() < 0.4
                size = random.randint(1, 4)
                async with self._transaction(random, isolation, size, is_django=is_django):
                    await asyncio.sleep(random.choice([0, 0, 0.05, 0.4]))
            elif draw < 0.8 or not self._orders:
                await self._call_directly(self._draw(random))
            elif draw < 0.95 or not self._prunes:
                await self._close(random.choice(self._orders[-2 * _RECENT :]))
            else:
                await self._prune()

    async def _hold(self, random: Random, number: int) -> None:
        """Keep a long transaction open. Over three seeds, Django has each isolation level."""
        await asyncio.sleep(random.uniform(0.3, 2))
        is_django = (self._seed + number) % len(_ISOLATIONS) == 0
        async with self._transaction(random, _ISOLATIONS[number], 6, is_django=is_django) as calls:
            async with asyncio.timeout(TIMEOUT), asyncio.TaskGroup() as proofs:
                proofs.create_task(self._replace_worker(random))
                proofs.create_task(self._prove_new_order())
                for command in {call.command.run: call.command for call in calls}.values():
                    proofs.create_task(self._prove_progress(command, random))
            if self._prunes and random.random() < 0.6:
                await asyncio.wait_for(self._prune(), TIMEOUT)

    async def _replace_worker(self, random: Random) -> None:
        if self._workers and random.random() < 0.7:
            self._workers.pop(random.randrange(len(self._workers))).send(SIGKILL)
        await self._start_worker()

    async def _prove_new_order(self) -> None:
        run = f"order-{next(self._clock):05}"  # no user knows of it
        await self._call_directly(Command("start", run))
        await self._wait_until_filed(await self._call_directly(self._signal("signal", run)))

    async def _prove_progress(self, held: Command, random: Random) -> None:
        """See a run move although an open transaction has the command *held* for it."""
        run = held.run
        if run in _DESKS:
            await self._wait_until_filed(await self._call_directly(self._signal("round", run)))
            return
        if held.kind == "start" and run not in self._closed and random.random() < 0.5:
            await self._call_directly(Command("start", run, variant=random.choice([1, 2])))
        call = await self._call_directly(self._signal("signal", run))
        if call.counts and run not in self._closed:
            await self._wait_until_filed(call)
            if random.random() < 0.6:
                await self._close(run)
        if run in self._closed:
            with suppress(LookupError):  # it is pruned
                await self._client.result(run)

    async def _wait_until_filed(self, call: Call) -> None:
        assert call.counts, call
        subject = f"{call.command.run} {call.command.value}"
        notes = self._cluster.notes
        await until(lambda: any(note.subject == subject for note in notes.find("filed", subject)))

    # ------------------------------------------------------------ the end

    async def _finish(self) -> Effects:
        """Let all runs end, and collect the effects."""

        async def has_no_requests() -> bool:
            return not await self._database.fetch(_READ_WAITING)

        async def is_idle() -> bool:
            states = {status.state for status in await self._client.runs()}
            assert states <= {"running", "succeeded"}
            return "running" not in states

        # The workers must find the last commits by themselves: each call of ours would admit them.
        await until(has_no_requests)
        for run in sorted({call.command.run for call in self._ledger.calls} - set(_DESKS)):
            await self._close(run)
        await until(is_idle, interval=0.1)
        assert not [status for status in await self._client.runs() if status.waiting_signals]
        await self._client.prune(0)
        assert await self._client.runs() == []
        journaled = await self._database.fetch("SELECT body FROM journaled ORDER BY run, n")
        aside = await self._database.fetch(_READ_SET_ASIDE)
        starts = [row for row in aside if row["kind"] == "start"]
        return Effects(
            opened=[(run, int(variant)) for run, variant, _ in self._noted("opened")],
            read=[value for _, value in self._noted("read")],
            filed=[value for _, value in self._noted("filed")],
            journaled=_VALUE.findall(" ".join(row[0] for row in journaled)),
            aside_starts=[(row["run"], int(row["call"].strip(")")[-1])) for row in starts],
            aside_values=_VALUE.findall(" ".join(row["body"] or "" for row in aside)),
        )

    def _noted(self, what: str) -> list[list[str]]:
        """List the words of each note of a kind. A repeated step counts once, by its key."""
        steps = dict.fromkeys((note.key, note.subject) for note in self._cluster.notes.find(what))
        return [subject.split() for _, subject in steps]

    def _statistics(self, effects: Effects) -> Counter[str]:
        seen = Counter(f"answer {call.answer}" for call in self._ledger.calls)
        seen["rolled back"] = sum(not c.transaction.has_committed for c in self._ledger.calls)
        seen["read"] = len(effects.read)
        seen["unread"] = len(set(effects.journaled) - set(effects.read))
        seen["repeated keys"] = sum(len(calls) > 1 for calls in self._ledger.deliveries())
        seen["starts set aside"] = len(effects.aside_starts)
        seen["signals set aside"] = len(effects.aside_values)
        return seen


async def run_trial(cluster: Cluster, seed: int) -> Counter[str]:
    """Run one trial on a cluster that has a new database and no worker."""
    database = await import_module("asyncpg").connect(cluster.url)
    try:
        async with django_service(cluster.url) as port:
            return await Office(cluster, database, port, seed).run()
    finally:
        database.terminate()
