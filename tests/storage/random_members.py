"""Draws the tables and the members of a batch, for each kind of shareable transaction.

Each function is a transaction that fills empty tables, and returns the members. Their order is the
serial order whose outcome the batch must have.

Times that come from the server's clock differ between two runs of a transaction. So each duration
here is a multiple of `LONG`, and test_serial_order.py rounds to that.
"""

from collections.abc import Callable, Coroutine
from functools import partial
from random import Random
from typing import Any, Final, cast

from effactor_interpreters.durable.machine.state_machine import Ending
from effactor_interpreters.durable.records.events import JournalEvent
from effactor_interpreters.durable.records.programs import ProgramCall
from effactor_interpreters.durable.sql import (
    admitter,
    children,
    commands,
    inbox,
    journal,
    progress_log,
    run_ownership,
)
from effactor_interpreters.durable.sql.marks import Mark
from effactor_interpreters.durable.sql.run_ownership import Ownership
from effactor_interpreters.storage import actor_leases
from effactor_interpreters.storage.actor_leases import LeaseTerms
from effactor_interpreters.storage.database import Database, Hints
from effactor_interpreters.storage.outbox import entries as outbox
from effactor_interpreters.storage.outbox import timers
from effactor_interpreters.storage.shareable import Kind, Shareable
from effactor_interpreters.storage.store import (
    ActorCommit,
    LeasedActor,
    LeaseLost,
    Store,
    StoredName,
    StoredReply,
)
from effactor_interpreters.storage.transactions import Transaction, execute

type Members = list[Shareable[Any]]
type Drawing = Callable[[Random, int], Transaction[Members]]

NOW: Final = 1e9
LONG: Final = 10_000.0
CALL: Final = ProgramCall("job", "job()", "digest", "{}")
OWNER: Final = "ada"


def _names(random: Random, count: int) -> list[str]:
    """Draw names whose order as keys differs from the order in which they are made."""
    return [f"n{number}" for number in random.sample(range(10 * count), count)]


def _by_key(members: Members) -> Members:
    return sorted(members, key=lambda member: member.key)


def _is_rare(random: Random, count: int) -> bool:
    """Return True for about one member in ten batches of *count* members."""
    return random.random() < 0.1 / count


# ---------------------------------------------------------------- runs


def _event(number: int, run: str) -> JournalEvent:
    return JournalEvent(number, NOW + number, "signal", key=run, body=f'"{run}"', is_settled=True)


def _add_run(random: Random, run: str, count: int) -> Transaction[journal.RunUpdate]:
    """Store a run of `OWNER` with events and signals. Return what its next commit could hold."""
    yield from commands.create(run, CALL, NOW, OWNER)
    stored = random.choice([0, 1, 3, 25])
    yield from journal.write_events(run, [_event(n, run) for n in range(1, stored + 1)])
    signals = [inbox.NewItem(run, "signal", "go", f"{n}") for n in range(random.choice([0, 0, 3]))]
    yield from inbox.send_all(signals, NOW)
    fed = list(range(1, random.randint(0, len(signals)) + 1))
    numbers = range(stored + 1, stored + 1 + random.randint(1, 3))
    batches = [progress_log.Batch(n, [f"\t0\t{run}"]) for n in range(random.choice([0, 0, 1, 2]))]
    marks = [Mark(stored, NOW, "repeated", "0", run)] if random.random() < 0.2 else []
    epoch = 7 if _is_rare(random, count) else 0  # such a run was lost, so its member raises
    events = [_event(number, run) for number in numbers]
    ownership = Ownership(run, OWNER, epoch)
    return journal.RunUpdate(ownership, 0, events, f'["{run}"]', fed, len(fed), batches, marks)


def _add_requests(random: Random, run: str) -> Transaction[None]:
    sql = "INSERT INTO effactor_requests (run, at, kind) VALUES ($1, 0, 'signal')"
    for _ in range(random.choice([0, 1, 2])):
        yield from execute(sql, run)


def _reads_of_requests(random: Random, count: int) -> Transaction[Members]:
    runs = _names(random, count)
    members: Members = []

    def read(wanted: list[str]) -> Transaction[dict[str, int]]:
        rows = yield from execute(admitter._READ_LAST_OF_RUNS, wanted)
        return {row[0]: row[1] for row in rows}

    for run in runs:
        yield from _add_requests(random, run)
        wanted = [run, *random.sample(runs, random.randint(0, 2))]
        members.append(Shareable(Kind.READ_REQUESTS, run, partial(read, wanted)))
    return _by_key(members)


def _reads_of_arrivals(random: Random, count: int) -> Transaction[Members]:
    members: Members = []

    def read(run: str, inbox_read: int) -> Transaction[list[object]]:
        [row] = yield from execute(admitter._READ_ARRIVALS, run, inbox_read)
        return list(row)

    for run in _names(random, count):
        yield from _add_run(random, run, count)
        yield from _add_requests(random, run)
        members.append(Shareable(Kind.READ_ARRIVALS, run, partial(read, run, random.randint(0, 3))))
    return _by_key(members)


def _reads_of_journals(random: Random, count: int) -> Transaction[Members]:
    members: Members = []
    for run in _names(random, count):
        if not _is_rare(random, count):
            yield from _add_run(random, run, count)
        members.append(Shareable(Kind.READ_JOURNAL, run, partial(journal.read_page, run)))
    # The new versions of these rows lie behind the later events.
    yield from execute("UPDATE effactor_events SET what = 'moved' WHERE n % 2 = 0")
    return _by_key(members)


def _starts(random: Random, count: int) -> Transaction[Members]:
    members: Members = []
    for run in _names(random, count):
        before = random.choice(["nothing", "nothing", "owned", "asleep", "ended"])
        if before != "nothing":
            yield from commands.create(run, CALL, NOW, OWNER)
        if before == "asleep":
            yield from run_ownership.release(Ownership(run, OWNER, 0), None, 0, NOW)
        if before == "ended":
            yield from commands.terminate(run, Ending("failed", "", "null"), NOW)
        call = CALL._replace(text=f"job({run})")
        start = partial(commands.create_or_wake, run, call, NOW + 1, random.choice([OWNER, None]))
        members.append(Shareable(Kind.START_RUN, run, start))
    return _by_key(members)


def _appends(random: Random, count: int) -> Transaction[Members]:
    members: Members = []
    for run in _names(random, count):
        update = yield from _add_run(random, run, count)
        if random.random() < 0.5:
            append = partial(journal.append_one, update._replace(events=update.events[:1]))
        else:
            update = update._replace(events=update.events[: random.randint(0, 3)])
            append = partial(journal.append, update, NOW, resets_crashes=random.random() < 0.5)
        members.append(Shareable(Kind.APPEND_TO_JOURNAL, run, append))
    return _by_key(members)


def _releases_of_runs(random: Random, count: int) -> Transaction[Members]:
    members: Members = []
    for run in _names(random, count):
        update = yield from _add_run(random, run, count)
        ownership = update.ownership._replace(epoch=random.choice([0, 0, 0, 7]))
        wake = random.choice([None, NOW + random.randint(1, 99)])
        release = partial(run_ownership.release, ownership, wake, update.inbox_read, NOW)
        members.append(Shareable(Kind.RELEASE_RUN, run, release))
    return _by_key(members)


def _ends(random: Random, count: int) -> Transaction[Members]:
    """End runs of a random forest, so that parents, children and siblings end together."""
    members: Members = []
    depths = {"stays": 0}
    yield from commands.create("stays", CALL, NOW, OWNER)
    for run in _names(random, count):
        update = yield from _add_run(random, run, count)
        parent = random.choice([None, "stays", *list(depths)[-2:]])
        depths[run] = 0 if parent is None else depths[parent] + 1
        if parent is not None:
            yield from execute(children._INSERT_CHILD, run, parent, "0", random.random() < 0.9)
        ending = Ending(random.choice(["succeeded", "failed"]), "", f'"{run}"')
        number = update.events[-1].number + 1
        end = partial(children.end_run, update, ending, number, [run], NOW)
        members.append(Shareable(Kind.END_RUN, run, end))
    return sorted(members, key=lambda member: (depths[str(member.key)], member.key))


# ---------------------------------------------------------------- actors


class _Passed(Exception):
    def __init__(self, shareable: Shareable[Any]) -> None:
        self.shareable = shareable


class _CapturingDatabase:
    """Ends a call of a `Store` at its first write, so that we get the store's own `Shareable`."""

    path = "nowhere"
    hints = Hints()

    def now(self, process_time: float) -> float:
        return process_time

    async def migrate(self) -> None:
        pass

    async def write(self, make: Shareable[Any], **_options: bool) -> None:
        raise _Passed(make)

    write_unflushed = write


_STORE: Final = Store(cast("Database", _CapturingDatabase()))


def _shareable_of(call: Coroutine[Any, Any, object]) -> Shareable[Any]:
    try:
        call.send(None)
    except _Passed as passed:
        return passed.shareable
    raise AssertionError("the store has not written")


class _ReplicaFence:
    """All members lock the same row of a replica, as they do in a process with a `Durable`."""

    def __init__(self, name: str) -> None:
        self._name = name

    def check(self, database: Database) -> Transaction[None]:
        del database
        if not (yield from run_ownership.is_living(self._name)):
            raise LeaseLost(self)

    async def stop_runs(self) -> None:
        pass


def _lease(actor: str, holder: str = "ours") -> LeaseTerms:
    return LeaseTerms(actor, f"{holder} {actor}", LONG, lambda: NOW)


def _timer(random: Random, actor: str, name: str) -> timers.NewTimer:
    schedule = random.choice(["", "daily"])
    tick = timers.TimerId.new(actor, schedule, f"{random.getrandbits(128):032x}")
    return timers.NewTimer(name, NOW + LONG * random.randint(1, 3), tick, "needs", f'["{actor}"]')


def _entries(random: Random, actor: str) -> list[outbox.NewEntry]:
    """Draw an actor's messages. All actors tell the same few receivers."""
    receivers = random.choices(["mailer", "ledger", "audit"], k=random.choice([0, 1, 4]))
    return [outbox.NewEntry(each, "needs", f"{random.random()}", actor) for each in receivers]


def _add_actor(random: Random, actor: str) -> Transaction[None]:
    """Store an actor of version 1, whose lease we hold, with a reply, timers and messages."""
    yield from actor_leases.take(_lease(actor), None, actor_leases.NOT_WAITING, actor, None)
    wanted = random.choice([None, NOW])
    sql = "UPDATE effactor_actors SET state = name, kind = 'card', wanted = $2 WHERE name = $1"
    yield from execute(sql, actor, wanted)
    sql = "INSERT INTO effactor_replies VALUES ($1, 'old', 0, 'message', $1)"
    yield from execute(sql, actor)
    for name in random.sample(["poll", "expire"], random.randint(0, 2)):
        yield from timers.apply(actor, 1, _timer(random, actor, name), NOW)
    lease = outbox.TrackLease("ours", NOW)
    yield from outbox.add(actor, 1, _entries(random, actor), lease, NOW)


def _takes(random: Random, count: int) -> Transaction[Members]:
    members: Members = []
    changes = ("holder = '', expires = 0", "holder = '', expires = 0, version = -1", "wanted = 5")
    for actor in _names(random, count):
        if random.random() < 0.8:
            yield from _add_actor(random, actor)
            change = random.choice(changes)
            yield from execute(f"UPDATE effactor_actors SET {change} WHERE name = $1", actor)  # noqa: S608 - of constants
        lease = _lease(actor, random.choice(["ours", "next"]))
        ids = random.sample(["old", "new", "newer"], random.randint(0, 3))
        members.append(_shareable_of(_STORE.take(StoredName("card", actor, actor), lease, ids)))
    return _by_key(members)


def _commit(random: Random, actor: str, count: int) -> ActorCommit:
    replies = [StoredReply(f"new {n}", NOW, "message", actor) for n in range(random.randint(1, 2))]
    state = random.choice([actor, f"changed {actor}", f"changed {actor}"])
    keeps_lease = random.random() < 0.2
    if random.random() < 0.3:
        return ActorCommit(state, replies, keeps_lease=keeps_lease)  # this takes one statement
    entries = _entries(random, actor)
    timer_changes = [
        timers.CancelledTimer(name) if random.random() < 0.3 else _timer(random, actor, name)
        for name in random.choices(["poll", "expire"], k=random.randint(0, 3))
    ]
    return ActorCommit(
        None if random.random() < 0.2 else state,
        replies,
        entries,
        outbox.TrackLease(f"commit of {actor}", NOW + 1) if entries else None,
        timer_changes,
        [_ReplicaFence("gone" if _is_rare(random, count) else OWNER)],
        keeps_lease,
    )


def _saves(random: Random, count: int) -> Transaction[Members]:
    members: Members = []
    yield from execute("INSERT INTO effactor_replicas (name, expires) VALUES ($1, 0)", OWNER)
    for actor in _names(random, count):
        yield from _add_actor(random, actor)
        version = random.choice([1, 1, 1, 1, 0])
        loaded = LeasedActor(_lease(actor), version, actor, {})
        name = StoredName("card", actor, actor)
        members.append(_shareable_of(_STORE.save(name, loaded, _commit(random, actor, count))))
    return _by_key(members)


def _releases_of_actors(random: Random, count: int) -> Transaction[Members]:
    members: Members = []
    for actor in _names(random, count):
        yield from _add_actor(random, actor)
        release = partial(actor_leases.release, _lease(actor, random.choice(["ours", "old"])))
        members.append(Shareable(Kind.RELEASE_ACTOR, actor, release))
    return _by_key(members)


def _searches_for_timers(random: Random, count: int) -> Transaction[Members]:
    members: Members = []
    for actor in _names(random, count):
        timer = _timer(random, actor, "poll")
        if random.random() < 0.5:
            yield from timers.apply(actor, 1, timer, NOW)
        is_set = partial(timers.is_set, actor, timer.id.text)
        members.append(Shareable(Kind.FIND_TIMER, actor, is_set))
    return _by_key(members)


def _deliveries(kind: Kind, random: Random, count: int) -> Transaction[Members]:
    """Record the progress of tracks, several of which have one sender, or one receiver."""
    is_of_timers = kind is Kind.ADVANCE_TIMER
    for actor in _names(random, count):
        yield from _add_actor(random, actor)
    yield from execute("UPDATE effactor_channels SET holder = 'ours', crashes = length % 2")
    sql = "SELECT sender, receiver, crashes FROM effactor_channels ORDER BY sender, receiver"
    members: Members = []
    for sender, receiver, crashes in (yield from execute(sql)):
        if receiver.startswith(outbox.TIMER_PREFIX) != is_of_timers:
            continue
        holder = random.choice(["ours", "ours", "ours", "old"])
        track = outbox.HeldTrack(sender, receiver, "needs", holder, crashes)
        rows = yield from execute(outbox._NEXT_ENTRIES, sender, receiver, 10)
        entries = [outbox.OutboxEntry(*row) for row in rows]
        delivered = random.randint(0, len(entries))
        failed = None
        if delivered < len(entries) and random.random() < 0.5:
            failed = outbox.FailedAttempt(entries[delivered], 1, sender, random.random() < 0.5)
        progress = outbox.TrackProgress(entries[:delivered], failed)
        choices: list[Callable[[], Transaction[Any]]] = [
            partial(outbox.advance, track, progress, random.choice([1, 100])),
            partial(outbox.release, track, progress, NOW + random.randint(0, 9)),
        ]
        if is_of_timers:
            choices.append(partial(timers.schedule_next_tick, track, entries[0].id, 2, NOW + 5))
        members.append(Shareable(kind, (sender, receiver), random.choice(choices)))
    return _by_key(members)


DRAWINGS: Final[dict[Kind, Drawing]] = {
    Kind.READ_REQUESTS: _reads_of_requests,
    Kind.READ_ARRIVALS: _reads_of_arrivals,
    Kind.READ_JOURNAL: _reads_of_journals,
    Kind.START_RUN: _starts,
    Kind.APPEND_TO_JOURNAL: _appends,
    Kind.RELEASE_RUN: _releases_of_runs,
    Kind.END_RUN: _ends,
    Kind.TAKE_ACTOR: _takes,
    Kind.SAVE_ACTOR: _saves,
    Kind.RELEASE_ACTOR: _releases_of_actors,
    Kind.FIND_TIMER: _searches_for_timers,
    Kind.ADVANCE_TIMER: partial(_deliveries, Kind.ADVANCE_TIMER),
    Kind.ADVANCE_TRACK: partial(_deliveries, Kind.ADVANCE_TRACK),
}
