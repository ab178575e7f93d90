"""Database transactions that hand out the permits of each `Limit` to a queue of tickets.

A ticket is one request for a permit. The transactions work for any engine, because they know
nothing about how runs are stored. Each returns the tickets that got a permit, and the caller
signals their runs.

A limit has `size` permits. Each permit is free, held by a ticket, or cooling down, which the tables
call "resting". Only the permits of a rate limit cool down, for `per` seconds after each use. A
permit that is cooling down goes to the next ticket immediately, along with the time at which it
becomes usable. So we need no timer. And since no times are promised far ahead, they cannot all fall
due together after a downtime.

Invariants:

* Each transaction first locks its limit's row, which counts the tickets and cooldowns. So no
  statement reads more rows than it changes, however long the queue is.
* Tickets are served in order, and only while fewer than `size` tickets hold a permit.
* Taking or returning a ticket is idempotent.
* A limit without tickets or cooldowns has no row. A rate limit whose cooldowns have ended is
  deleted when another rate limit comes into use, or by `delete_idle`.

The latest step or `resize` call sets the size. Rejected: making the size part of the name. During a
deployment, the limit would then allow the sum of the old size and the new size.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, NamedTuple

from effactor_interpreters.durable.records.damage import is_time
from effactor_interpreters.storage.transactions import Transaction, execute, execute_many

if TYPE_CHECKING:
    from effactor.coordination._limit import Limit

_IMMEDIATELY: Final = 0.0  # the `usable_at` time of a permit that can be used immediately
_FORGOTTEN_FOR_EACH_NEW_RATE: Final = 10
_PRUNE_BATCH_SIZE: Final = 200
# An upper bound for prefix queries: every name that starts with `prefix` sorts before
# `prefix + _LAST_CHARACTER`. No name contains this character, because it is unprintable.
_LAST_CHARACTER: Final = "\U0010ffff"


class PermitRequest(NamedTuple):
    """Describes a step that takes or returns a permit.

    Attributes:
        limit: The limit, as this process's code defines it.
        run: The id of the run.
        key: The step's idempotency key.
        now: The current time, in seconds since 1970.
        scope: A prefix for the limit's stored name, which separates the limits of different
            engines.
    """

    limit: Limit
    run: str
    key: str
    now: float
    scope: str = ""


class PermitReturn(NamedTuple):
    """A request to return the permit that *ticket* holds, or to take *ticket* out of the queue."""

    request: PermitRequest
    ticket: str
    was_used: bool


class Grant(NamedTuple):
    """A ticket that has been granted a permit, which becomes usable at the time *usable_at*."""

    run: str
    limit_name: str
    ticket: str
    usable_at: float


class PermitHolder(NamedTuple):
    """A ticket that holds a permit.

    Attributes:
        number: The ticket's row number, which is never reused.
        is_announced: Whether the run has been notified of the permit. This matters for an engine
            that sends the signal after the commit.
        grant: The ticket and its permit.
    """

    number: int
    is_announced: bool
    grant: Grant


class TicketOutcome(NamedTuple):
    """The result of `take`.

    Attributes:
        usable_at: When the new ticket may use its permit; None if it has to wait in the queue.
        grants: Other tickets that got a permit, because the limit has grown.
    """

    usable_at: float | None
    grants: list[Grant]


class LimitChanges(NamedTuple):
    """The result of `change`.

    Attributes:
        usable_at: When each new ticket may use its permit; None if it has to wait in the queue.
        grants: Other tickets that got a permit.
    """

    usable_at: dict[str, float | None]
    grants: list[Grant]


class LimitWaits(NamedTuple):
    """Statistics about the tickets that cannot use a permit yet.

    Attributes:
        total: How many tickets are waiting.
        age: How many seconds the oldest ticket has waited; 0 if no ticket is waiting.
    """

    total: int = 0
    age: float = 0.0


@dataclass(slots=True)
class _LimitRow:
    """A limit's database row, which we have locked. The migration files explain its columns."""

    name: str
    size: int
    per: float
    holding: int
    waiting: int
    resting: int
    rests_until: float

    @property
    def has_tickets(self) -> bool:
        return bool(self.holding or self.waiting)

    def adopt(self, limit: Limit) -> None:
        self.size = limit.size
        self.per = limit.per


_ROW: Final = "name, size, per, holding, waiting, resting, rests_until"
# The `DO UPDATE` changes nothing. It only locks an existing row and makes `RETURNING` return it.
_LOCK_OR_CREATE: Final = f"""
    INSERT INTO effactor_limits AS old (name, size, per) VALUES ($1, $2, $3)
    ON CONFLICT (name) DO UPDATE SET size = old.size RETURNING {_ROW}
"""  # noqa: S608 - of constants
_LOCK: Final = f"SELECT {_ROW} FROM effactor_limits WHERE name = $1 {{FOR_UPDATE}}"  # noqa: S608
_LOCK_IF_DIFFERENT: Final = f"""
    SELECT {_ROW} FROM effactor_limits WHERE name = $1 AND (size <> $2 OR per <> $3) {{FOR_UPDATE}}
"""  # noqa: S608 - of constants
_SAVE: Final = """
    UPDATE effactor_limits SET size = $2, per = $3, holding = $4, waiting = $5, resting = $6,
        rests_until = $7, idle_at = $8
    WHERE name = $1
"""
_ADD_TICKET: Final = """
    INSERT INTO effactor_tickets (ticket, limit_name, run, taken, usable_at)
    VALUES ($1, $2, $3, $4, $5) ON CONFLICT DO NOTHING RETURNING ticket, usable_at
"""
_FIND_TICKET: Final = "SELECT ticket, usable_at FROM effactor_tickets WHERE ticket = $1"
_FIRST_IN_LINE: Final = """
    SELECT run, ticket FROM effactor_tickets WHERE limit_name = $1 AND usable_at IS NULL
    ORDER BY n LIMIT $2
"""
_GRANT: Final = "UPDATE effactor_tickets SET usable_at = $2, granted_by = $3 WHERE ticket = $1"
_TAKE_EARLIEST_COOLDOWNS: Final = """
    DELETE FROM effactor_rests WHERE n IN (
        SELECT n FROM effactor_rests WHERE limit_name = $1 ORDER BY usable_at LIMIT $2
    ) RETURNING usable_at
"""
_FORGET_IDLE: Final = """
    DELETE FROM effactor_limits WHERE name IN (
        SELECT name FROM effactor_limits WHERE idle_at <= $1 ORDER BY idle_at LIMIT $2 {SKIP_LOCKED}
    ) AND idle_at <= $1 RETURNING name
"""
_HOLDERS: Final = """
    SELECT run, limit_name, ticket, usable_at FROM effactor_tickets WHERE usable_at IS NOT NULL
"""
_HOLDERS_TO_WATCH: Final = """
    SELECT n, granted_by IS NULL, run, limit_name, ticket, usable_at
    FROM effactor_tickets JOIN effactor_limits ON name = limit_name
    WHERE usable_at IS NOT NULL AND (waiting > 0 OR granted_by IS NOT NULL)
        AND limit_name >= $1 AND limit_name < $2
    ORDER BY n
"""
_WAITS: Final = """
    SELECT count(*), min(taken) FROM effactor_tickets
    WHERE (usable_at IS NULL OR usable_at > $1)
        AND limit_name >= $2 AND limit_name < $3 AND limit_name NOT LIKE $4
"""


def change(
    takes: Sequence[PermitRequest], returns: Sequence[PermitReturn]
) -> Transaction[LimitChanges]:
    """Apply *returns* and then *takes* to one limit, and grant permits to waiting tickets.

    At least one of the two lists must be non-empty. The *takes* join the queue in order, and each
    uses its step key as its ticket.
    """
    first = returns[0].request if returns else takes[0]
    row = yield from _lock_limit(first)
    is_new = not row.has_tickets and not row.resting
    for returned in returns:
        row.adopt(returned.request.limit)
    was_used = {returned.ticket: returned.was_used for returned in returns}
    yield from _remove(row, was_used, first.now)

    for request in takes:
        row.adopt(request.limit)
    usable_at = yield from _add(row, takes)

    others: list[Grant] = []
    for grant in (yield from _serve_and_save(row, first.key)):
        if grant.ticket in usable_at:
            usable_at[grant.ticket] = grant.usable_at
        else:
            others.append(grant)
    # Whenever a rate limit is created, delete a few idle ones. Otherwise rate limits with ids in
    # their names would pile up.
    if is_new and row.per:
        yield from delete_idle(first.now, _FORGOTTEN_FOR_EACH_NEW_RATE)
    return LimitChanges(usable_at, others)


def take(request: PermitRequest) -> Transaction[TicketOutcome]:
    """Queue one ticket for a permit, and grant the available permits to waiting tickets."""
    changes = yield from change([request], [])
    return TicketOutcome(changes.usable_at[request.key], changes.grants)


def give_back(request: PermitRequest, ticket: str, *, was_used: bool) -> Transaction[list[Grant]]:
    """Remove *ticket*, free its permit if it has one, and grant permits to waiting tickets."""
    changes = yield from change([], [PermitReturn(request, ticket, was_used)])
    return changes.grants


def resize(limit: Limit, scope: str = "") -> Transaction[list[Grant]]:
    """Update the stored `size` and `per` of *limit*, and grant any permits that this frees.

    Do nothing if the limit is not in use, or if the values have not changed.
    """
    name = scope + limit.name
    for columns in (yield from execute(_LOCK_IF_DIFFERENT, name, limit.size, limit.per)):
        row = _LimitRow(*columns)
        row.adopt(limit)
        return (yield from _serve_and_save(row, name))
    return []


def give_back_all(run: str, now: float) -> Transaction[list[Grant]]:
    """Remove all tickets of a terminated run, and pass their permits on to waiting tickets."""
    # Lock the limits in name order, so that two concurrent calls cannot deadlock.
    find = "SELECT limit_name, ticket FROM effactor_tickets WHERE run = $1 ORDER BY limit_name, n"
    tickets: dict[str, list[str]] = {}
    for name, ticket in (yield from execute(find, run)):
        tickets.setdefault(name, []).append(ticket)
    grants: list[Grant] = []
    for name, of_limit in tickets.items():
        for columns in (yield from execute(_LOCK, name)):
            row = _LimitRow(*columns)
            yield from _remove(row, dict.fromkeys(of_limit, False), now)
            grants += yield from _serve_and_save(row, run)
    return grants


def holders() -> Transaction[list[Grant]]:
    """List all tickets that hold a permit."""
    return [Grant(*columns) for columns in (yield from execute(_HOLDERS))]


def holders_to_watch(scope: str) -> Transaction[list[PermitHolder]]:
    """List the permit holders in *scope* that the engine needs to check on.

    A holder is listed if its run has not yet been notified that it has the permit, or if other
    tickets are waiting for the same limit.
    """
    beyond = scope + _LAST_CHARACTER
    rows = yield from execute(_HOLDERS_TO_WATCH, scope, beyond)
    return [PermitHolder(n, bool(is_announced), Grant(*grant)) for n, is_announced, *grant in rows]


def waits(now: float, scope: str = "") -> Transaction[LimitWaits]:
    """Return the number of waiting tickets in *scope*, and the longest wait.

    A ticket waits either in a limit's queue, or until a rate limit lets it use its permit.
    """
    beyond = scope + _LAST_CHARACTER
    # We select a scope's limits by name prefix, so the empty scope would match all limits. In that
    # case, exclude names with a tab: only another scope's prefix contains a tab.
    of_other_scope = "" if scope else "%\t%"
    [[total, oldest]] = yield from execute(_WAITS, now, scope, beyond, of_other_scope)
    return LimitWaits(total, max(now - oldest, 0.0) if is_time(oldest) else 0.0)


def mark_announced(ticket: str) -> Transaction[None]:
    """Record that the ticket's run has been notified of its permit."""
    yield from execute("UPDATE effactor_tickets SET granted_by = NULL WHERE ticket = $1", ticket)


def revoke(grant: Grant, now: float) -> Transaction[list[Grant]]:
    """Take back a permit that its run will never return, and grant it to the next ticket."""
    for columns in (yield from execute(_LOCK, grant.limit_name)):
        row = _LimitRow(*columns)
        yield from _remove(row, {grant.ticket: False}, now)
        return (yield from _serve_and_save(row, grant.ticket))
    return []


def delete_idle(now: float, most: int = _PRUNE_BATCH_SIZE) -> Transaction[int]:
    """Delete up to *most* rate limits that are no longer in use, and return how many."""
    names = [name for [name] in (yield from execute(_FORGET_IDLE, now, most))]
    if names:
        yield from execute("DELETE FROM effactor_rests WHERE limit_name {IN $1}", names)
    return len(names)


def _lock_limit(request: PermitRequest) -> Transaction[_LimitRow]:
    limit = request.limit
    name = request.scope + limit.name
    [columns] = yield from execute(_LOCK_OR_CREATE, name, limit.size, limit.per)
    return _LimitRow(*columns)


def _add(row: _LimitRow, requests: Sequence[PermitRequest]) -> Transaction[dict[str, float | None]]:
    """Insert the tickets that do not exist yet, and return each ticket's `usable_at` time."""
    # New tickets must not jump the queue. If any ticket is waiting, only `_serve` grants permits.
    free = 0 if row.waiting else row.size - row.holding - row.resting
    tickets = [
        (request.key, row.name, request.run, request.now, _IMMEDIATELY if index < free else None)
        for index, request in enumerate(requests)
    ]
    usable_at: dict[str, float | None] = {}
    for ticket, time in (yield from execute_many(_ADD_TICKET, tickets)):
        if time is None:
            usable_at[ticket] = None
            row.waiting += 1
        else:
            usable_at[ticket] = _IMMEDIATELY
            row.holding += 1
    # If a ticket already existed, its step is being repeated, and the ticket keeps its state.
    repeated = [(request.key,) for request in requests if request.key not in usable_at]
    earlier = yield from execute_many(_FIND_TICKET, repeated)
    return usable_at | {found[0]: found[1] for found in earlier}


def _remove(row: _LimitRow, was_used: dict[str, bool], now: float) -> Transaction[None]:
    """Delete tickets, and start the cooldowns of their permits.

    *was_used* maps each of these tickets to whether its permit was used.
    """
    delete = "DELETE FROM effactor_tickets WHERE ticket = $1 RETURNING ticket, usable_at"
    rests: list[tuple[object, ...]] = []
    for ticket, usable_at in (yield from execute_many(delete, [(each,) for each in was_used])):
        if usable_at is None:
            row.waiting -= 1
            continue
        row.holding -= 1
        # Compute when the permit can be used again. If it was used, a new cooldown starts now.
        # Otherwise it keeps its old `usable_at`.
        rests_until = now + row.per if was_used[ticket] else usable_at
        if rests_until > now:
            rests.append((row.name, rests_until))
            row.resting += 1
            row.rests_until = max(row.rests_until, rests_until)
    insert = "INSERT INTO effactor_rests (limit_name, usable_at) VALUES ($1, $2)"
    yield from execute_many(insert, rests)


def _serve_and_save(row: _LimitRow, key: str) -> Transaction[list[Grant]]:
    grants = yield from _serve(row, key)
    if not row.has_tickets and not row.resting:
        yield from execute("DELETE FROM effactor_limits WHERE name = $1", row.name)
        return grants
    idle_at = None if row.has_tickets else row.rests_until
    counts = (row.holding, row.waiting, row.resting, row.rests_until)
    yield from execute(_SAVE, row.name, row.size, row.per, *counts, idle_at)
    return grants


def _serve(row: _LimitRow, key: str) -> Transaction[list[Grant]]:
    served = min(row.waiting, row.size - row.holding)
    if served <= 0:
        return []
    times = yield from _find_permits(row, served)
    waiters = yield from execute(_FIRST_IN_LINE, row.name, served)
    grants = [
        Grant(run, row.name, ticket, usable_at)
        for (run, ticket), usable_at in zip(waiters, times, strict=True)
    ]
    yield from execute_many(_GRANT, [(grant.ticket, grant.usable_at, key) for grant in grants])
    row.waiting -= served
    row.holding += served
    return grants


def _find_permits(row: _LimitRow, wanted: int) -> Transaction[list[float]]:
    """Pick *wanted* permits, and return the time at which each becomes usable.

    Free permits come first, followed by the permits whose cooldowns end soonest.
    """
    free = row.size - row.holding - row.resting
    if free >= wanted:
        return [_IMMEDIATELY] * wanted
    # Too few permits are free, so take the rest from those that are cooling down. If the limit was
    # lowered, `free` can be negative. We then fetch more than *wanted* permits, and the slice below
    # discards the surplus.
    rests = yield from execute(_TAKE_EARLIEST_COOLDOWNS, row.name, wanted - free)
    row.resting -= len(rests)
    times = [_IMMEDIATELY] * free + sorted(usable_at for [usable_at] in rests)
    return times[-wanted:]
