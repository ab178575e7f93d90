"""No frequent statement does more work because the store is large, or a tenant is.

A later release cannot add an index to these tables: see storage/schema.py.

A plan of Postgres depends on its statistics, which autovacuum gathers at moments of its own choice.
So these tests have a server without autovacuum, and gather the statistics at each bad moment.
"""

from collections.abc import Awaitable, Callable, Iterator
from contextlib import suppress
from contextvars import ContextVar
from functools import partial
from itertools import pairwise
from pathlib import Path
from statistics import median
from typing import Any, Final

import httpx
import pytest
from durable.database_work import StatementWork, WorkMeter
from postgres_node import PostgresNode, new_postgres
from waiting import until

from effactor import ActorSystem, Do, free_call, free_wait_for_signal, program
from effactor.coordination import Limit
from effactor.durable import Durable, ui
from effactor_interpreters.durable.engine import RunFilter
from effactor_interpreters.durable.interpreter import sql_engine_of
from effactor_interpreters.durable.machine import own_permits
from effactor_interpreters.durable.machine.state_machine import Ending
from effactor_interpreters.durable.pages import run_list
from effactor_interpreters.durable.pages.rounds import read_failed_rounds
from effactor_interpreters.durable.performing import permits
from effactor_interpreters.durable.records.damage import LARGEST_COUNT
from effactor_interpreters.durable.records.events import JournalEvent
from effactor_interpreters.durable.records.programs import ProgramCall
from effactor_interpreters.durable.sql import (
    admission,
    admitter,
    children,
    commands,
    inbox,
    journal,
    marks,
    progress_log,
    request_table,
    rounds,
    routing,
    run_ownership,
    statuses,
    waiting_signals,
)
from effactor_interpreters.durable.sql import checkpoints as run_checkpoints
from effactor_interpreters.durable.sql.replica import MAX_RUNS, Replica
from effactor_interpreters.durable.sql.round_secrets import PreviousRound
from effactor_interpreters.durable.sql.run_ownership import Ownership
from effactor_interpreters.runtime.outbox.relays import outbox_of
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.runtime.system.metrics import _POLLED_GAUGES
from effactor_interpreters.storage import actor_leases, checkpoints, store
from effactor_interpreters.storage.database import Database
from effactor_interpreters.storage.outbox import entries as outbox
from effactor_interpreters.storage.outbox import timers
from effactor_interpreters.storage.transactions import Transaction, execute
from effactor_interpreters.storage.values import Values

MOST_WORK: Final = 600
"""In the units of `database_work`. Each set of rows that grows with the store has 5,000 or more."""
NOW: Final = 1e9
CALL: Final = ProgramCall("sync", "sync()", "digest", "{}")
ENDING: Final = Ending("succeeded", "", "null")
LEASE: Final = outbox.TrackLease("ada", NOW)
NEEDS: Final = '["actor", "/mail"]'
ENTRY: Final = outbox.NewEntry("busy", "mail", "new", "")
OWNED: Final = ("small", "big", "long")
"""The runs in the memory of the replica "ada". Two of them grow with the store.

"big" has a backlog, signal keys, progress, ended children and a permit for which many wait.
"long" has events, checkpoints and children that it waits for.
"""

# Of each 20 runs, one is due, one sleeps, one waits for a permit, one is a child of "long" that
# sleeps, and 16 have ended. `numbers` counts from `$1` to `$2`.
_NUMBERS: Final = """
    WITH RECURSIVE numbers (i) AS (
        SELECT CAST($1 AS integer) UNION ALL SELECT i + 1 FROM numbers WHERE i < $2
    )
"""
_RUNS: Final = """
    INSERT INTO effactor_runs
        (id, program, call, digest, state, started, state_changed, epoch, wake)
    SELECT 'run ' || i, CASE WHEN i % 1000 = 1 THEN 'rare' ELSE 'sync' END, '', '',
        CASE WHEN i % 20 < 4 THEN 'running' ELSE 'succeeded' END, i, i,
        CASE WHEN i % 20 = 0 THEN 0 ELSE 2 END,
        CASE WHEN i % 20 = 0 THEN i WHEN i % 20 IN (1, 3) THEN 2e9 + i END
    FROM numbers
"""
_EVENTS: Final = "effactor_events (run, n, at, kind, key, what, body, detail, reaction, is_settled)"
_TICKETS: Final = "effactor_tickets (ticket, limit_name, run, taken, usable_at)"
_LIMITS: Final = "effactor_limits (name, size, per, holding, waiting)"
_OUTBOX: Final = "effactor_outbox (sender, receiver, version, n, id, at, needs, body)"
_REQUESTS: Final = """
    effactor_requests (run, at, kind, name, body, link, seed, program, call, digest, call_body)
"""
# Each of these gives a row for every 20 runs.
_OTHER_ROWS: Final = (
    (_EVENTS, "'run ' || (i * 20 + 1), 0, i, 'start', '', '', '', '', '', true"),
    (_EVENTS, "'run ' || (i * 20 + 4), 0, i, 'end', '', '', '', '', '', true"),
    (_EVENTS, "'long', i, i, 'step', '', '', '', '', '', true"),
    ("effactor_inbox", "'big', i, i, 'signal', 'job', '1'"),
    ("effactor_inbox", "'big', -i, i, 'link', '', 'span'"),
    ("effactor_signal_keys", "'big', 'key ' || i, 'job', i, i"),
    ("effactor_signal_keys", "'run ' || (i * 20 + 4), 'key', 'job', 1, i"),
    ("effactor_rounds (run)", "'run ' || (i * 20 + 4)"),
    ("effactor_children", "'run ' || (i * 20 + 5), 'big', '0', false"),
    ("effactor_children", "'run ' || (i * 20 + 3), 'long', '0', true"),
    ("effactor_children", "'run ' || (i * 20 + 6), 'run ' || (i * 20 + 7), '0', false"),
    (_TICKETS, "'queued ' || i, 'big', 'run ' || (i * 20 + 2), i, NULL"),
    (_TICKETS, "'held ' || i, 'tenant ' || i, 'run ' || (i * 20 + 1), i, i"),
    (_LIMITS, "'tenant ' || i, 1, 0, 1, 0"),
    ("effactor_rests (limit_name, usable_at)", "'rate', 2e9 + i"),
    ("effactor_progress", "'big', i, i, 1, i, '', '1'"),
    ("effactor_progress", "'run ' || (i * 20 + 4), 1, 1, 1, 1, '', '1'"),
    ("effactor_marks", "'run ' || (i * 20 + 4), 1, '0', 1, i, '', ''"),
    ("effactor_checkpoints", "'run ' || (i * 20 + 1), '0', '0', '', '', '', i, 1, ''"),
    ("effactor_checkpoints", "'long', '0', 'call ' || i, '', '', '', i, i, ''"),
    (_REQUESTS, "'import ' || i, i, 'start', NULL, NULL, NULL, '', 'sync', '', '', ''"),
    (_REQUESTS, "'bulk', i, 'signal', 'job', '1', '', '', 'sync', '', 'digest', ''"),
    (
        "effactor_actors (name, version, state, kind, id)",
        "'actor ' || i, 1, '', 'Account', 'id ' || i",
    ),
    ("effactor_replies", "'actor 1', 'message ' || i, i, '', ''"),
    ("effactor_replies", "'actor ' || i, 'first ' || i, i, '', ''"),
    (_OUTBOX, "'actor 1', 'busy', i, 0, 'many ' || i, i, 'mail', ''"),
    (_OUTBOX, "'actor ' || i, 'down', 1, 0, 'one ' || i, i, 'mail', ''"),
    ("effactor_channels", "'actor ' || i, 'down', 'mail', '', i, 1, 0"),
)


_BATCH: Final = 2_500
_OWN: Final = """
    UPDATE effactor_runs SET owner = 'ada', epoch = 1, next_round = 'yes', inbox_count = $2
    WHERE id = $1
"""
_START_ROUNDS: Final = """
    INSERT INTO effactor_rounds (run, program, call, digest, body)
    VALUES ($1, 'sync', '', 'digest', '')
"""


def add_rows(first: int, last: int) -> Transaction[None]:
    """Add the groups of 20 runs from *first* to *last*, with their rows in the other tables."""
    yield from execute(_NUMBERS + _RUNS, first * 20 - 19, last * 20)
    for table, values in _OTHER_ROWS:
        sql = f"{_NUMBERS} INSERT INTO {table} SELECT {values} FROM numbers"  # noqa: S608 - of constants
        yield from execute(sql, first, last)


def fill(runs: int, statistics: str) -> Transaction[None]:
    yield from add_rows(1, 1)
    if statistics == "stale":
        yield from analyze()
    groups = runs // 20
    for first in range(2, groups, _BATCH):  # in batches, so that no statement times out
        yield from add_rows(first, min(first + _BATCH - 1, groups))
    yield from outbox.add("actor 1", 0, [ENTRY], LEASE, NOW)
    yield from execute("INSERT INTO effactor_replicas (name, expires) VALUES ('ada', 3e9)")
    yield from commands.create_all([commands.NewRun(run, CALL, NOW) for run in OWNED])
    for run in OWNED:
        yield from execute(_OWN, run, runs // 20)
        yield from execute(_START_ROUNDS, run)
    yield from execute(f"INSERT INTO {_LIMITS} VALUES ('big', 1, 0, 1, $1)", runs // 20)  # noqa: S608 - of constants
    yield from execute(f"INSERT INTO {_TICKETS} VALUES ('big', 'big', 'big', 0, 0)")  # noqa: S608 - of constants
    yield from execute("UPDATE effactor_runs SET state = 'stuck', wake = NULL WHERE id = 'run 21'")
    if statistics == "fresh":
        yield from analyze()


def analyze() -> Transaction[None]:
    # The sample then has 120,000 rows, so the statistics in the gate do not depend on chance.
    yield from execute("SET LOCAL default_statistics_target = 400")
    yield from execute("ANALYZE")


def of_workers(values: Values) -> dict[str, Transaction[Any]]:
    """Return the frequent transactions that are not about one run."""
    return {
        "join": run_ownership.join("bob", 10, is_alone=False),
        "renew": run_ownership.renew("ada", 10),
        "take over": run_ownership.take_over(NOW),
        "leave": run_ownership.leave("ada", NOW, is_orderly=True),
        "poll": run_ownership.poll("ada"),
        "poll by program": run_ownership.poll("ada", by_program=True),
        "claim begun": run_ownership.claim("ada", 3e9, 5),
        "claim none": run_ownership.claim("ada", NOW, 5),
        "claim new": run_ownership.claim("ada", NOW, 5, are_new=True),
        "claim rare": run_ownership.claim("ada", 3e9, 5, program="rare"),
        "claim new rare": run_ownership.claim("ada", NOW, 5, are_new=True, program="rare"),
        "terminations": run_ownership.take_terminations("ada"),
        "due runs": routing.due_runs(),
        "without worker": routing.runs_without_worker(),
        "without round": waiting_signals.count_by_program(),
        "stuck permits": statuses.stuck_permits(),
        "idle limits": permits.delete_idle(NOW),
        "nothing to prune": commands.prune_some(0),
        "prune": commands.prune_some(4),
        "start": commands.create_or_wake("new", CALL, NOW, None),
        "list": statuses.statuses(RunFilter(limit=5), values),
        "list stuck": statuses.statuses(RunFilter(state="stuck", limit=5), values),
        "list failed": statuses.statuses(RunFilter("failed", "sync", limit=5), values),
        "list common": statuses.statuses(RunFilter(program="sync", limit=5), values),
        "list rare": statuses.statuses(RunFilter(program="rare", limit=5), values),
        "list unknown": statuses.statuses(RunFilter(program="unknown", limit=5), values),
        "list by prefix": statuses.statuses(RunFilter(prefix="sm", limit=5), values),
    }


def of_actors() -> dict[str, Transaction[Any]]:
    """Return the frequent transactions of persistent actors, virtual or not, and of the outbox."""
    lease = actor_leases.LeaseTerms("actor 1", "ada", 5, lambda: NOW)
    tick = timers.TimerId.new("/actor", "digest", "0" * 32)
    timer = timers.NewTimer("poll", NOW, tick, "mail", "")
    track = outbox.HeldTrack("actor 1", "busy", "mail", "ada", crashes=1)
    failure = outbox.FailedAttempt(outbox.OutboxEntry(2, 0, "", ""), 1, "", is_last=False)
    progress = outbox.TrackProgress([outbox.OutboxEntry(1, 0, "", "")], failure)
    return {
        "take lease": actor_leases.take(lease, None, NOW, "id 1", None),
        "want lease": actor_leases.want(lease, NOW),
        "renew leases": actor_leases.renew([lease], 5, None),
        "release lease": actor_leases.release(lease),
        "read replies": store._read_replies("actor 1", ["message 5", "new"]),
        "save actor": execute(store._SAVE_STATE, "actor 1", 1, "", "", "Account", "", NOW, 1),
        "prune empty rows": execute(store._PRUNE_EMPTY_ROWS, NOW, 5),
        "set timer": timers.apply("actor 1", 1, timer, NOW),
        "cancel all timers": timers.cancel_all("actor 1"),
        "overdue timers": timers.overdue("actor 1", NOW),
        "find timer": timers.is_set("actor 1", tick.text),
        "cancel timer": timers.apply("actor 1", 1, timers.CancelledTimer("poll"), NOW),
        "ids of actors": execute(store._IDS, "Account", "id 2", 5),
        "find held replies": execute(store._FIND_REPLY, 0, NOW),
        "prune replies": execute(store._PRUNE, NOW, 5),
        "add entry": outbox.add("actor 1", 10**9, [ENTRY], LEASE, NOW),
        "advance channel": outbox.advance(track, progress, 5),
        "release channel": outbox.release(track, progress, NOW),
        "renew channels": outbox.renew(["ada"], NOW),
        "poll channels": outbox.first_expiries(["ada"], NOW),
        "age of the outbox": outbox.due_age(NOW),
        "age of an outbox in which nothing is due": outbox.due_age(0),
        "count of an outbox in which nothing is due": outbox.count_entries(0),
        "move to backlog": outbox.move_to_backlog([track._replace(needs=NEEDS)], NOW),
        "set channels aside": outbox.set_aside_tracks("damaged", 5),
        "claim channels": outbox.claim(LEASE, "mail", NOW, ["ada"], 5),
    }


def of_requests() -> dict[str, Transaction[Any]]:
    """Return the transactions that leave and admit requests, which only Postgres has."""
    transactions: dict[str, Transaction[Any]] = {
        "last request": execute(admitter._READ_LAST),
        "oldest requests": execute(admitter._READ_OLDEST, LARGEST_COUNT, []),
        "admit start": admission.admit(["import 3"], LARGEST_COUNT),
        "admit signal": admission.admit(["bulk"], 2),
    }
    for run in "small", "big", "import 5":
        signal = inbox.NewItem(run, "signal", "job", "1", secret="seed")  # noqa: S106
        transactions |= {
            f"last request of {run}": execute(admitter._READ_LAST_OF_RUNS, [run]),
            f"arrivals of {run}": execute(admitter._READ_ARRIVALS, run, 10**9),
            f"request start of {run}": request_table.request_start(run, CALL, NOW),
            f"request signal of {run}": request_table.request_signal(signal, "key", NOW),
        }
    transactions["request start of new"] = request_table.request_start("new", CALL, NOW)
    for run in "small", "bulk", "new":
        signal = inbox.NewItem(run, "signal", "job", "1", secret="seed")  # noqa: S106
        request = request_table.request_round(signal, "key", CALL, NOW)
        transactions[f"request round of {run}"] = request
    return transactions


def of_run(run: str, values: Values) -> dict[str, Transaction[Any]]:
    """Return the frequent transactions about one of `OWNED`."""
    ownership = Ownership(run, "ada", 1)
    event = JournalEvent(1, NOW, "step", is_settled=True)
    update = journal.RunUpdate(ownership, 0, [], "[]", [1], 1, [progress_log.Batch(10**9, ["1"])])
    signal = inbox.NewItem(run, "signal", "job", "1", secret="seed")  # noqa: S106
    request = permits.PermitRequest(Limit(run, 1), run, "ticket", NOW)
    checkpoint = checkpoints.CheckpointRow("0", "new call", "", "", "0", NOW, 1, "")
    transactions: dict[str, Transaction[Any]] = {
        "append": journal.append(update, NOW, resets_crashes=True),
        "page": journal.read_page(run, limit=5),
        "release": run_ownership.release(ownership, None, 0, NOW),
        "wake": run_ownership.wake_up(run, NOW),
        "fence": run_ownership.fence(ownership),
        "crash": run_ownership.attribute_crash("ada", [run]),
        "no crash": run_ownership.reset_attributed_crashes("ada", [run]),
        "signal": inbox.deliver(signal, "new key", NOW),
        "repeated signal": inbox.deliver(signal, "key 5", NOW),
        "signal with start": rounds.deliver(signal, "new key", CALL, NOW),
        "new items": inbox.read_items(run, 10**9),
        "next signals": inbox.read_signals(run, "job", 10**9),
        "oldest items": inbox.read_oldest(run),
        "has cancellation": inbox.has_cancellation(run),
        "outcome": statuses.outcomes([run]),
        "state": commands.stored_state(run),
        "worker": routing.program_without_worker(run),
        "progress": progress_log.read_pages([progress_log.LogPosition(run, 10**9)]),
        "marks": marks.read(run, 0, 5),
        "checkpoint": checkpoints.read_body(run, "0", "call 5"),
        "checkpoints": checkpoints.list_of_work(run, "1"),
        "store checkpoint": execute(
            run_checkpoints._INSERT_AS_OWNER, run, *checkpoint, "ada", 1, 0
        ),
        "owner of checkpoints": execute(run_checkpoints._CHECK_OWNER, *ownership, 0),
        "clear crashes": execute(run_checkpoints._CLEAR_CRASHES, *ownership),
        "note termination": execute(commands._NOTE_TERMINATION, run),
        "notify parent": children.notify_parents([run], "null", NOW),
        "ancestors": children.awaiting_ancestors([run]),
        "take permit": permits.take(request),
        "return permit": permits.give_back(request, run, was_used=True),
        "return all permits": permits.give_back_all(run, NOW),
        "queued tickets": own_permits.queued_tickets([run]),
    }
    if run != "long":  # these rightly handle all of its events or its awaited children
        signals = PreviousRound(last_read=JournalEvent(1, NOW, "signal", "job"))
        ended = rounds.RoundEnd(ENDING, 1, signals, "seed")
        transactions["step"] = journal.append_one(update._replace(events=[event]))
        transactions["last events"] = journal.store_last_events(update._replace(events=[event]))
        transactions["end of round"] = rounds.end(update, ended, NOW)
        transactions["cancel children"] = children.cancel_all(run, ENDING, NOW)
        transactions["awaited workers"] = routing.awaited_programs_without_worker(run)
        transactions["stuck descendants"] = statuses.stuck_descendants([run])
    if run != "big":  # its status counts its waiting signals
        transactions["status"] = statuses.status(run, values)
    return {f"{name} of {run}": transaction for name, transaction in transactions.items()}


def try_out(meter: WorkMeter, transaction: Transaction[Any], plans: str) -> Transaction[None]:
    """Measure a transaction, and undo its changes. *plans* is empty on SQLite."""
    if plans:
        yield from execute(f"SET LOCAL plan_cache_mode = {plans}")
    yield from execute("SAVEPOINT trial")
    with suppress(request_table.IdTaken):
        yield from meter.measure(transaction)
    yield from execute("ROLLBACK TO trial")


def may_be_costly(statement: StatementWork, plans: str) -> bool:
    # When a worker joins or leaves, we read one row for each limit that is in use. An index would
    # have to be updated for each permit.
    if "FROM effactor_limits WHERE waiting > 0" in statement.sql:
        return True
    # A generic plan expects a LIMIT that is a parameter to return a tenth of all rows, and a holder
    # to have as many tracks as were released. So Postgres does not choose that plan by itself,
    # which "auto" shows.
    is_overestimated = "LIMIT $" in statement.sql or "WHERE holder {IN" in statement.sql
    return plans == "force_generic_plan" and is_overestimated


def frequent_transactions(values: Values, *, is_postgres: bool) -> dict[str, Transaction[Any]]:
    transactions = of_workers(values) | of_actors()
    if is_postgres:
        transactions |= of_requests()
    for run in OWNED:
        transactions |= of_run(run, values)
    return transactions


async def costly_statements(
    database: Database, transactions: dict[str, Transaction[Any]], plans: str
) -> list[str]:
    meter = WorkMeter(database)
    await meter.start()
    costly: list[str] = []
    for name, transaction in transactions.items():
        meter.statements.clear()
        await database.write(partial(try_out, meter, transaction, plans))
        costly += [
            f"{name}, {plans}: {statement.work} for {statement.sql}"
            for statement in meter.statements
            if statement.work > MOST_WORK and not may_be_costly(statement, plans)
        ]
    return costly


@pytest.fixture(scope="module")
def server_without_autovacuum() -> Iterator[PostgresNode]:
    with new_postgres(settings=("--autovacuum=off",)) as server:
        yield server


@pytest.fixture
def new_store(request: pytest.FixtureRequest, statistics: str, tmp_path: Path) -> Callable[[], str]:
    if statistics == "sqlite":
        return lambda: str(tmp_path / f"{len(list(tmp_path.iterdir()))}.db")
    server: PostgresNode = request.getfixturevalue("server_without_autovacuum")
    return server.new_database


def on_sqlite_and_postgres(*statistics: str) -> pytest.MarkDecorator:
    """Run a test on SQLite, where we gather no statistics, and on Postgres with each of these.

    "fresh" statistics describe the full tables, and "stale" ones their first rows.
    """
    on_postgres = [pytest.param(each, marks=pytest.mark.process) for each in statistics]
    on_sqlite = pytest.param("sqlite", marks=pytest.mark.search)
    return pytest.mark.parametrize("statistics", [on_sqlite, *on_postgres])


@on_sqlite_and_postgres("fresh", "stale")
@pytest.mark.parametrize("runs", [100_000, pytest.param(500_000, marks=pytest.mark.campaign)])
async def test_no_frequent_statement_reads_rows_that_grow_with_the_store(
    new_store: Callable[[], str], statistics: str, runs: int
) -> None:
    async with ActorSystem() as system:
        database = sql_engine_of("", Durable(system, new_store(), [])).database
        await database.start()
        await database.write(partial(fill, runs, statistics))
        modes = [""]
        if statistics != "sqlite":
            # Postgres may switch to a generic plan at the sixth use of a statement.
            modes = ["auto"] * 6
        if statistics == "fresh" and runs >= 500_000:
            # A generic plan rightly scans some tables of a smaller store.
            modes.append("force_generic_plan")
        for plans in modes:
            transactions = frequent_transactions(Values(), is_postgres=statistics != "sqlite")
            assert await costly_statements(database, transactions, plans) == []


# ---------------------------------------------------------------- a worker with many runs

_ENDED_RUNS: Final = """
    INSERT INTO effactor_runs (id, program, call, digest, state, started, state_changed, epoch)
    SELECT 'ended ' || i, 'sync', '', '', 'succeeded', i, i, 2 FROM numbers
"""
_RUNS_OF_ADA: Final = """
    INSERT INTO effactor_runs
        (id, program, call, digest, state, started, state_changed, epoch, owner)
    SELECT 'owned ' || i, 'sync', '', '', 'running', 1e6 + i, 1e6 + i, 1, 'ada' FROM numbers
"""
_QUEUED_RUNS: Final = """
    INSERT INTO effactor_runs (id, program, call, digest, state, started, state_changed, wake)
    SELECT 'queued ' || i, 'sync', '', '', 'running', 1e5 + i, 1e5 + i, 1e5 + i FROM numbers
"""


def fill_worker(statistics: str) -> Transaction[None]:
    """Give "ada" as many runs as a worker can have, and a backlog.

    "small" is the last run, so that no scan ends early.
    """
    yield from execute(_NUMBERS + _ENDED_RUNS, 1, 20_000)
    yield from execute("INSERT INTO effactor_replicas (name, expires) VALUES ('ada', 3e9)")
    if statistics == "idle":
        yield from analyze()
    for first in range(1, 80_000, 20_000):  # in batches, so that no statement times out
        yield from execute(_NUMBERS + _QUEUED_RUNS, first, first + 19_999)
    yield from execute(_NUMBERS + _RUNS_OF_ADA, 1, MAX_RUNS - 1)
    yield from commands.create_all([commands.NewRun("small", CALL, NOW)])
    yield from execute(_OWN, "small", 1)
    yield from execute(_START_ROUNDS, "small")
    if statistics == "busy":
        yield from analyze()


@on_sqlite_and_postgres("idle", "busy")
async def test_no_statement_about_one_run_reads_the_other_runs_of_its_worker(
    new_store: Callable[[], str], statistics: str
) -> None:
    """The statistics of an idle moment say that no run is running, and that none has an owner."""
    async with ActorSystem() as system:
        database = sql_engine_of("", Durable(system, new_store(), [])).database
        await database.start()
        await database.write(partial(fill_worker, statistics))
        modes = [""] if statistics == "sqlite" else ["force_custom_plan", "force_generic_plan"]
        costly: list[str] = []
        for plans in modes:
            costly += await costly_statements(database, of_run("small", Values()), plans)
    assert costly == []


# ---------------------------------------------------------------- a backlog of timers


@on_sqlite_and_postgres("none")
async def test_a_claim_does_not_compare_each_due_timer_of_an_actor_with_all_others(
    new_store: Callable[[], str],
) -> None:
    count = 2_000
    # The order of their names is the reverse of that of their times.
    add_timers = f"""
        {_NUMBERS} INSERT INTO effactor_channels
        SELECT 'busy', 'timer ' || (20000 - i), 'mail', '', i, 1, 0 FROM numbers
    """  # noqa: S608 - of constants
    async with ActorSystem() as system:
        database = sql_engine_of("", Durable(system, new_store(), [])).database
        meter = WorkMeter(database)
        await meter.start()
        await database.write(partial(execute, add_timers, 1, count))
        claim = outbox.claim(LEASE, "mail", NOW, ["ada"], 5)
        [claimed] = await database.write(partial(meter.measure, claim))
    assert claimed.receiver == "timer 19999"
    assert meter.statements[0].work < 20 * count


# ---------------------------------------------------------------- a round behind a backlog

ROUNDS: Final = 12
BACKLOGS: Final = {
    "one name": ("job",),
    "several names": ("job", "mail", "report"),
    "a name that nobody reads": ("noise",),
}
METERS: Final[list[WorkMeter]] = []
TOTALS: Final[list[int]] = []
"""The work that the database had done when each round performed its step."""


async def note_total() -> None:
    TOTALS.append(sum(statement.work for statement in METERS[-1].statements))


@program
def one_job() -> Do[None]:
    yield from free_wait_for_signal("job")
    yield from free_call(note_total)


@program
def one_job_that_waits() -> Do[None]:
    yield from one_job()
    yield from free_wait_for_signal("go")


def add_signals(run: str, names: list[str], statistics: str) -> Transaction[None]:
    """Store signals with keys, behind as many signals that were consumed."""
    if statistics == "stale":
        yield from analyze()
    items = [inbox.InboxItem(n, 0, "signal", name, "1", "") for n, name in enumerate(names * 2, 2)]
    yield from inbox.insert(run, items)
    yield from inbox.delete(run, [item.number for item in items[: len(names)]])
    yield from execute("UPDATE effactor_runs SET inbox_count = $1", items[-1].number)
    keys = """
        INSERT INTO effactor_signal_keys (run, key, name, n, at)
        SELECT run, 'key ' || n, key, n, at FROM effactor_inbox WHERE run = $1
    """
    yield from execute(keys, run)
    if statistics == "fresh":
        yield from analyze()


def no_idle_seconds(*_: object) -> float:
    return 0.0


async def let_rounds_continue(durable: Durable, read: Callable[..., Awaitable[Any]]) -> None:
    """Send each round the signal that it waits for, once its run has left memory."""
    find_evicted = partial(execute, "SELECT 1 FROM effactor_runs WHERE owner IS NULL")
    for begun in range(1, ROUNDS):
        await until(lambda: len(TOTALS) == begun)  # noqa: B023 - it is awaited at once
        await until(partial(read, find_evicted))
        await durable.signal("tenant", "go")


async def work_of_a_round(
    where: str, statistics: str, names: tuple[str, ...], backlog: int, *, waits: bool
) -> float:
    TOTALS.clear()
    queued = [names[number % len(names)] for number in range(backlog)] + ["job"] * ROUNDS
    workflow = one_job_that_waits if waits else one_job
    async with ActorSystem() as system:
        durable = Durable(system, where, [workflow])
        database = sql_engine_of("", durable).database
        await durable.signal("tenant", "job", start=workflow())
        await database.write(partial(add_signals, "tenant", queued, statistics))
        meter = WorkMeter(database)
        await meter.start()
        METERS[:] = [meter]
        write = database.write
        read = database.read

        # Even a single statement gets a transaction, because the meter needs one.
        async def measured(make: Callable[[], Transaction[Any]], **_: bool) -> Any:
            return await write(lambda: meter.measure(make()))

        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(database, "write", measured)
            patch.setattr(database, "read", measured)
            patch.setattr(Replica, "idle_seconds", no_idle_seconds)
            async with durable:
                if waits:
                    await let_rounds_continue(durable, read)
                await until(lambda: len(TOTALS) >= ROUNDS)
    # The median leaves out polls and renewals.
    return median(after - before for before, after in pairwise(TOTALS[:ROUNDS]))


@on_sqlite_and_postgres("fresh", "stale", "none")
@pytest.mark.parametrize(
    ("backlog", "waits"),
    [
        ("one name", False),
        ("several names", True),
        pytest.param("one name", True, marks=pytest.mark.campaign),
        pytest.param("several names", False, marks=pytest.mark.campaign),
        pytest.param("a name that nobody reads", False, marks=pytest.mark.campaign),
        pytest.param("a name that nobody reads", True, marks=pytest.mark.campaign),
    ],
)
async def test_a_round_costs_no_more_behind_10_000_signals_than_behind_200(
    new_store: Callable[[], str], statistics: str, backlog: str, *, waits: bool
) -> None:
    short = await work_of_a_round(new_store(), statistics, BACKLOGS[backlog], 200, waits=waits)
    long = await work_of_a_round(new_store(), statistics, BACKLOGS[backlog], 10_000, waits=waits)
    assert 0 < long <= 1.2 * short


# ---------------------------------------------------------------- gauges and searches by id

_FINISHED_RUNS: Final = """
    INSERT INTO effactor_runs (id, program, call, digest, state, started, state_changed)
    SELECT 'order-' || (1000000 + i), 'sync', '', '',
        CASE i % 3 WHEN 0 THEN 'succeeded' WHEN 1 THEN 'failed' ELSE 'cancelled' END, i, i
    FROM numbers
"""
_FAILED_ROUNDS: Final = """
    INSERT INTO effactor_rounds (run, failed, failed_at)
    SELECT 'order-' || (1000000 + i), 1, i FROM numbers
"""
_LATER_TIMERS: Final = f"""
    INSERT INTO {_OUTBOX}
    SELECT 'actor ' || i, 'timer expire', 1, 0, 'timer ' || i, 1e10 + i, '', '' FROM numbers
"""  # noqa: S608 - of constants
# These runs start last, and their ids lie between the others or behind them.
_UNFINISHED_RUNS: Final = """
    INSERT INTO effactor_runs (id, program, call, digest, state, started, state_changed)
    SELECT CASE WHEN i <= 100 THEN 'order-9-' ELSE 'new-' END || i,
        CASE WHEN i % 50 = 0 THEN 'rare' ELSE 'sync' END, '', '',
        CASE WHEN i % 40 = 0 THEN 'stuck' ELSE 'running' END, 1e9 + i, 1e9 + i
    FROM numbers
"""
SEARCHES: Final[list[dict[str, Any]]] = [
    {"prefix": prefix} | filters
    for prefix in ("order-1000007", "order-10001", "order-9", "new-", "order-", "unknown")
    for filters in ({}, {"state": "stuck"}, {"state": "failed"}, {"program": "rare"})
]
IS_MEASURED: Final = ContextVar("is_measured", default=False)


def add_history(first: int, last: int, statistics: str) -> Transaction[None]:
    for sql in _FINISHED_RUNS, _FAILED_ROUNDS, _LATER_TIMERS:
        yield from execute(_NUMBERS + sql, first, last)
    if statistics == "fresh" or (statistics == "stale" and first == 1):
        yield from analyze()


async def work_of_watching(system: ActorSystem, durable: Durable) -> dict[str, int]:
    """Return the work of each gauge, and of each search by id in the API and in the dashboard."""
    database = sql_engine_of("", durable).database
    meter = WorkMeter(database)
    await meter.start()
    read = database.read
    transport = httpx.ASGITransport(ui(durable, allow=lambda _request, _action: "ada"))

    async def measured_read(make: Callable[[], Transaction[Any]]) -> Any:
        if IS_MEASURED.get():  # the worker's own polls are not
            return await database.write(lambda: meter.measure(make()))
        return await read(make)

    async def poll(gauge: str) -> None:
        for part in system_of(system).parts:
            await part.gauge(gauge)

    async def open_page(prefix: str, **filters: str) -> None:
        async with httpx.AsyncClient(transport=transport) as browser:
            page = await browser.get("http://shop/", params={"id": prefix} | filters)
        assert page.status_code == 200

    actions: dict[str, Callable[[], Awaitable[object]]] = {
        gauge: partial(poll, gauge) for gauge in _POLLED_GAUGES
    }
    for search in SEARCHES:
        actions[f"runs with {search}"] = partial(durable.runs, limit=5, **search)
        actions[f"page with {search}"] = partial(open_page, **search)
    work: dict[str, int] = {}
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(database, "read", measured_read)
        token = IS_MEASURED.set(True)
        for name, action in actions.items():
            meter.statements.clear()
            await action()
            work[name] = sum(statement.work for statement in meter.statements)
        IS_MEASURED.reset(token)
    return work


@on_sqlite_and_postgres("fresh", "stale", "none")
async def test_gauges_and_searches_cost_no_more_beside_finished_runs_and_later_timers(
    new_store: Callable[[], str], statistics: str
) -> None:
    async with ActorSystem() as system, Durable(system, new_store(), []) as durable:
        assert outbox_of(system_of(system))._relays
        database = sql_engine_of("", durable).database
        await database.write(partial(execute, _NUMBERS + _UNFINISHED_RUNS, 1, 200))
        await database.write(partial(add_history, 1, 4_000, statistics))
        few = await work_of_watching(system, durable)
        await database.write(partial(add_history, 4_001, 20_000, statistics))
        many = await work_of_watching(system, durable)
    assert many["effactor.durable.runs"] > 0
    # The indexes have become one level deeper.
    grown = {name: (few[name], many[name]) for name in many if many[name] > 1.5 * few[name] + 20}
    assert grown == {}


@on_sqlite_and_postgres("none")
async def test_a_search_by_id_finds_the_same_runs_by_either_index(
    new_store: Callable[[], str],
) -> None:
    async with ActorSystem() as system:
        durable = Durable(system, new_store(), [])
        database = sql_engine_of("", durable).database
        await database.start()
        await database.write(partial(execute, _NUMBERS + _UNFINISHED_RUNS, 1, 200))
        await database.write(partial(add_history, 1, 400, ""))
        for search in SEARCHES:
            filters = {name: value for name, value in search.items() if name != "prefix"}
            listed = await durable.runs(limit=None, **filters)
            expected = [run for run in listed if run.id.startswith(search["prefix"])]
            assert await durable.runs(limit=None, **search) == expected
            assert await durable.runs(limit=5, **search) == expected[:5]
            if expected:
                assert await durable.runs(limit=70, after=expected[0], **search) == expected[1:71]
            assert await ids_on_pages(database, **search) == sorted(run.id for run in expected)
        failed = await read_failed_rounds(database, "", "order-10001", 3)
        assert [each.id for each in failed] == ["order-1000199", "order-1000198", "order-1000197"]
        failed = await read_failed_rounds(database, "sync", "order-", 2)
        assert [each.id for each in failed] == ["order-1000400", "order-1000399"]
        assert await read_failed_rounds(database, "rare", "order-", 2) == []


@on_sqlite_and_postgres("none")
async def test_the_gauge_counts_a_run_with_a_damaged_state_as_stuck(
    new_store: Callable[[], str],
) -> None:
    async with ActorSystem() as system:
        engine = sql_engine_of("", Durable(system, new_store(), []))
        await engine.database.start()
        insert = "INSERT INTO effactor_runs (id, state, started) VALUES ($1, $2, 0)"
        damaged = [None, "", "done", "paused", "stopped", "stuff", "waiting"]
        for state in ["running", "stuck", "succeeded", "failed", "cancelled", *damaged]:
            await engine.database.write(partial(execute, insert, f"run {state}", state))
        assert await engine.counts() == {"running": 1, "stuck": 1 + len(damaged)}


async def ids_on_pages(
    database: Database, prefix: str, state: str = "", program: str = ""
) -> list[str]:
    selection = run_list.RunSelection(state, program, prefix, None)
    ids: list[str] = []
    while page := await run_list.read_page(database, selection):
        ids += [run.id for run in page]
        selection = selection._replace(after=run_list.RunKey("", 0, ids[-1]))
    return ids


# ---------------------------------------------------------------- the runs of one workflow


@on_sqlite_and_postgres("none")
async def test_the_runs_of_a_workflow_are_listed_in_order_also_with_damaged_states(
    new_store: Callable[[], str],
) -> None:
    states = ["failed", "running", "succeeded", "stuck", "cancelled", "succeeded", "running"]
    damaged = [None, "", "done", "lost", "sleeping", "stuck!", "zombie"]
    mixed = [state for pair in zip(states, damaged, strict=True) for state in pair]
    insert = """
        INSERT INTO effactor_runs (id, program, call, state, started) VALUES ($1, $2, '', $3, $4)
    """
    async with ActorSystem() as system:
        durable = Durable(system, new_store(), [])
        database = sql_engine_of("", durable).database
        await database.start()
        for started, state in enumerate(mixed):
            for name in "sync", "other":
                await database.write(
                    partial(execute, insert, f"{name} {started}", name, state, started)
                )
        first = await durable.runs(program="sync", limit=4)
        second = await durable.runs(program="sync", limit=20, after=first[-1])
    assert [run.id for run in first] == ["sync 0", "sync 1", "sync 2", "sync 3"]
    assert [run.id for run in second] == [f"sync {started}" for started in range(4, 14)]
