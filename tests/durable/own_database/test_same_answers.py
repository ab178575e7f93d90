"""The hard cases of `connection=` end alike on Postgres, in the simulator and in the crash sweep.

`--races` runs its requests on the real Postgres, and tests/durable/in_django shows what it
compares.
"""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack, suppress
from functools import partial
from importlib import import_module
from itertools import count
from typing import Any, Final, NamedTuple

import pytest
from effort import seeds
from lives import engine_of, process
from postgres_node import PostgresNode
from waiting import until

from effactor import Do, Timeout, free_wait_for_signal, program
from effactor.durable import Durable
from effactor.errors import RunCancelled
from effactor.interpreters import simulate
from effactor.testing import crash_sweep
from effactor_interpreters.storage.transactions import execute

asyncpg: Any = import_module("asyncpg")

OVERTAKEN: Final = "the id was started with a different call in the meantime"
WITHOUT_ROUNDS: Final = "the id was started without start= in the meantime"
PRUNED: Final = "the run was pruned before the signal reached it"
USED_KEY: Final = "a signal of another name has used its key in the meantime"
WAITING_CALL: Final = "a start= with other arguments waits for its round"
_IS_ANYBODY_BLOCKED: Final = "SELECT FROM pg_locks WHERE NOT granted"


@program
def reader(label: str = "first") -> Do[str]:
    return f"{label} {(yield from free_wait_for_signal('go'))}"


@program
def impatient() -> Do[str, Timeout]:
    """Wait for "go", but only briefly once "hurry" has come."""
    yield from free_wait_for_signal("hurry")
    try:
        return str((yield from free_wait_for_signal("go").timeout(0.05)))
    except Timeout:
        yield from free_wait_for_signal("go on")
        return "timed out"


PROGRAMS: Final = [reader, impatient]


class End(NamedTuple):
    """What has become of an id. *result* is that of its last round."""

    result: str
    rounds: int = 0
    unread: tuple[str, ...] = ()
    waiting: int = 0
    set_aside: tuple[str, ...] = ()


class Stage:
    """One id of a `Durable` that performs runs, and the user's connections."""

    def __init__(self, durable: Durable, url: str, run: str, exits: AsyncExitStack) -> None:
        self.durable = durable
        self.run = run
        self.start = partial(durable.start, id=run)
        self.signal = partial(durable.signal, run)
        self._url = url
        self._exits = exits

    async def begin(self, isolation: str = "read_committed") -> Any:
        """Return a new connection with an open transaction."""
        connection = await asyncpg.connect(self._url)
        self._exits.push_async_callback(connection.close)
        await connection.transaction(isolation=isolation).start()
        return connection

    async def result(self) -> str:
        try:
            return str(await self.durable.result(self.run))
        except RunCancelled:
            return "cancelled"

    async def end(self) -> End:
        try:
            result = await self.result()
        except LookupError:
            return End("no run", set_aside=await self._set_aside())
        status = await self.durable.status(self.run)
        unread = tuple(status.unread_signals)
        return End(result, status.rounds, unread, status.waiting_signals, await self._set_aside())

    async def _set_aside(self) -> tuple[str, ...]:
        sql = "SELECT error FROM effactor_requests WHERE run = $1 ORDER BY n"
        rows = await engine_of(self.durable).database.read(partial(execute, sql, self.run))
        return tuple(error for [error] in rows)


# ---------------------------------------------------------------- the run ends before the commit


async def ends_before_the_commit(stage: Stage) -> None:
    await stage.start(reader())
    user = await stage.begin()
    await stage.signal("go", "late", key="late", connection=user)
    await stage.signal("go", "direct")
    await stage.result()
    await user.execute("COMMIT")
    await stage.signal("go", "repeated", key="late")  # it would raise if the key did not count


async def round_ends_before_the_commit(has_start: bool, stage: Stage) -> None:
    await stage.signal("hurry", start=impatient())
    await until(partial(waits_for, stage, "go on"))
    user = await stage.begin()
    start = reader("next") if has_start else None
    await stage.signal("go" if has_start else "hurry", "late", start=start, connection=user)
    await stage.signal("go on")
    await stage.result()
    await user.execute("COMMIT")
    if not has_start:
        await stage.signal("go on")


async def is_stopped_before_the_commit(verb: str, has_rounds: bool, stage: Stage) -> None:
    if has_rounds:
        await stage.signal("hurry", start=impatient())
        await until(partial(waits_for, stage, "go on"))
    else:
        await stage.start(reader())
    user = await stage.begin()
    await stage.signal("go", "late", connection=user)
    await getattr(stage.durable, verb)(stage.run)
    await stage.result()
    await user.execute("COMMIT")


async def waits_for(stage: Stage, name: str) -> bool:
    return f"signal {name!r}" in (await stage.durable.status(stage.run)).waits


async def times_out_before_the_commit(stage: Stage) -> None:
    await stage.start(impatient())
    user = await stage.begin()
    await stage.signal("go", "late", connection=user)
    await stage.signal("hurry")
    await until(partial(waits_for, stage, "go on"))
    await user.execute("COMMIT")
    await stage.signal("go on")


async def is_committed_before_the_timeout(stage: Stage) -> None:
    await stage.start(impatient())
    user = await stage.begin()
    await stage.signal("hurry", connection=user)
    await stage.signal("go", "in time", connection=user)
    await user.execute("COMMIT")


async def is_pruned_before_the_commit(stage: Stage) -> None:
    await stage.start(reader())
    user = await stage.begin()
    await stage.signal("go", "late", connection=user)
    await stage.durable.terminate(stage.run)
    await asyncio.sleep(0.01)  # so that the end is in the past, also on a virtual clock
    await stage.durable.prune(0)
    await user.execute("COMMIT")


# ---------------------------------------------------------------- two starts of one id


async def is_overtaken(label: str, stage: Stage) -> None:
    user = await stage.begin()
    await stage.start(reader(), connection=user)
    await stage.signal("go", "late", connection=user)
    await stage.start(reader(label))
    await user.execute("COMMIT")


async def round_is_overtaken(stage: Stage) -> None:
    user = await stage.begin()
    await stage.signal("go", "late", start=reader(), connection=user)
    await stage.start(reader("direct"))
    await user.execute("COMMIT")
    await stage.signal("go", "direct")


async def is_started_twice(
    verb: str, label: str, isolation: str, error: type[Exception] | None, stage: Stage
) -> None:
    """The second start waits until the first transaction ends with *verb*."""
    first = await stage.begin()
    second = await stage.begin(isolation)
    await stage.start(reader(), connection=first)
    starting = asyncio.ensure_future(stage.start(reader(label), connection=second))

    async def has_ended_or_waits() -> bool:
        return starting.done() or bool(await first.fetch(_IS_ANYBODY_BLOCKED))

    await until(has_ended_or_waits)
    assert not starting.done()
    await first.execute(verb)
    await asyncio.wait([starting])
    assert type(starting.exception()) is (error or type(None))
    await second.execute("COMMIT")
    await stage.signal("go", "direct")


# ---------------------------------------------------------------- keys and rollbacks


async def repeats_a_key(start: Any, stage: Stage) -> None:
    if start is None:
        await stage.start(reader())
    users = [await stage.begin(), await stage.begin()]
    for user in *users, users[0]:
        await stage.signal("go", "once", key="key", start=start, connection=user)
    for user in users:
        await user.execute("COMMIT")
        await stage.result()


async def uses_a_key_for_two_names(stage: Stage) -> None:
    await stage.start(reader())
    await stage.signal("early", key="stored")
    user = await stage.begin()
    await stage.signal("late", key="requested", connection=user)
    for key in "stored", "requested":
        with pytest.raises(ValueError, match="a signal of another name"):
            await stage.signal("other", key=key, connection=user)
    await stage.signal("go", "direct", key="requested")
    await stage.result()
    await user.execute("COMMIT")


async def replaces_a_waiting_call(stage: Stage) -> None:
    late = await stage.begin()
    await stage.signal("job", start=reader("late"), connection=late)
    user = await stage.begin()
    for label in "first", "second":
        await stage.signal("job", start=reader(label), connection=user)
    with pytest.raises(ValueError, match="waits for its round"):
        await stage.signal("job", start=reader("third"), connection=user)
    await user.execute("COMMIT")
    await stage.durable.status(stage.run)  # it admits the requests
    with pytest.raises(ValueError, match="waits for its round"):
        await stage.signal("job", start=reader("third"), connection=await stage.begin())
    await late.execute("COMMIT")
    await stage.durable.terminate(stage.run)


async def is_rolled_back(stage: Stage) -> None:
    user = await stage.begin()
    await stage.start(reader(), connection=user)
    await stage.signal("go", "undone", connection=user)
    await user.execute("ROLLBACK")


async def is_partly_rolled_back(stage: Stage) -> None:
    user = await stage.begin()
    with suppress(KeyError):
        async with user.transaction():
            await stage.start(reader("undone"), connection=user)
            await stage.signal("go", "undone", key="key", connection=user)
            raise KeyError
    await stage.start(reader(), connection=user)
    await stage.signal("go", "kept", key="key", connection=user)
    await user.execute("COMMIT")


class Case(NamedTuple):
    play: Callable[[Stage], Awaitable[None]]
    end: End


def started_twice(verb: str, label: str, isolation: str, error: Any, winner: str) -> Case:
    return Case(partial(is_started_twice, verb, label, isolation, error), End(f"{winner} direct"))


CASES: Final = {
    "ends": Case(ends_before_the_commit, End("first direct", unread=("go",))),
    "round ends": Case(partial(round_ends_before_the_commit, False), End("timed out", 2)),
    "round ends, with start=": Case(
        partial(round_ends_before_the_commit, True), End("next late", 2)
    ),
    **{
        verb: Case(
            partial(is_stopped_before_the_commit, verb, False), End("cancelled", unread=("go",))
        )
        for verb in ("cancel", "terminate")
    },
    **{
        f"{verb} a round": Case(
            partial(is_stopped_before_the_commit, verb, True),
            End("cancelled", 1, ("go",), waiting=1),
        )
        for verb in ("cancel", "terminate")
    },
    "timeout first": Case(times_out_before_the_commit, End("timed out", unread=("go",))),
    "commit first": Case(is_committed_before_the_timeout, End("in time")),
    "pruned": Case(is_pruned_before_the_commit, End("no run", set_aside=(PRUNED,))),
    "overtaken": Case(partial(is_overtaken, "direct"), End("direct late", set_aside=(OVERTAKEN,))),
    "overtaken by the same call": Case(partial(is_overtaken, "first"), End("first late")),
    "round overtaken": Case(round_is_overtaken, End("direct direct", set_aside=(WITHOUT_ROUNDS,))),
    "same start twice": started_twice("COMMIT", "first", "read_committed", None, "first"),
    "other start twice": started_twice("COMMIT", "second", "read_committed", ValueError, "first"),
    "start after a rollback": started_twice("ROLLBACK", "second", "serializable", None, "second"),
    "start twice in a snapshot": started_twice(
        "COMMIT", "first", "repeatable_read", asyncpg.SerializationError, "first"
    ),
    "key": Case(partial(repeats_a_key, None), End("first once")),
    "key of a round": Case(partial(repeats_a_key, reader()), End("first once", 1)),
    "key of another name": Case(
        uses_a_key_for_two_names, End("first direct", unread=("early",), set_aside=(USED_KEY,))
    ),
    "waiting call": Case(
        replaces_a_waiting_call, End("cancelled", 1, ("job",), 2, (WAITING_CALL,))
    ),
    "rollback": Case(is_rolled_back, End("no run")),
    "savepoint": Case(is_partly_rolled_back, End("first kept")),
}


# ---------------------------------------------------------------- where they run


async def check(case: Case, durable: Durable, url: str, run: str = "r") -> None:
    async with AsyncExitStack() as exits:
        stage = Stage(durable, url, run, exits)
        await case.play(stage)
        assert await stage.end() == case.end


async def with_a_worker(case: Case, where: str, url: str) -> None:
    async with process(*PROGRAMS, path=where) as durable:
        await check(case, durable, url)


def on_postgres(case: Case, server: PostgresNode) -> None:
    asyncio.run(with_a_worker(case, server.new_schema(), server.url))


def in_the_simulator(case: Case, server: PostgresNode) -> None:
    scenario = partial(with_a_worker, case, server.url, server.url)
    for seed in seeds(3):
        ended = simulate(scenario, seed, servers=[server.url])
        if ended.error is not None:
            raise ended.error


def in_the_sweep(case: Case, server: PostgresNode) -> None:
    """After each crash, the client plays its case again under a new id."""
    attempts = count()

    def setup() -> None:
        nonlocal attempts
        attempts = count()

    async def client(durable: Durable) -> None:
        attempt = next(attempts)
        for status in await durable.runs("running"):
            await durable.terminate(status.id)
        await check(case, durable, server.url, f"attempt {attempt}")
        await durable.start(reader(), id=f"last {attempt}")  # a sweep without any run would fail
        await durable.signal(f"last {attempt}", "go")

    options: dict[str, Any] = {"orders": 1, "max_downtime": 0, "servers": [server.url]}
    verdict = crash_sweep(client, programs=PROGRAMS, setup=setup, **options)
    assert verdict.ok, str(verdict)


SWEPT_IN_GATE: Final = {"ends", "pruned", "overtaken", "other start twice"}


@pytest.mark.parametrize(
    ("where", "name"),
    [
        pytest.param(
            where,
            name,
            marks=[pytest.mark.campaign] * (where is in_the_sweep and name not in SWEPT_IN_GATE),
        )
        for where in (on_postgres, in_the_simulator, in_the_sweep)
        for name in CASES
    ],
)
def test_a_hard_case_ends_alike_everywhere(
    postgres_server: PostgresNode, where: Callable[[Case, PostgresNode], None], name: str
) -> None:
    where(CASES[name], postgres_server)
