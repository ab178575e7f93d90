"""What an operator can see of persistent actors: their states, leases, timers and messages.

The command `effactor actors` and the web UI share these queries. Each *now* is the Unix time on
the clock of this process.

Invariants:

* They only read, and load none of the user's classes. States and messages stay encoded, so show
  them with `values.shown`, which leaves out hidden fields.
* A damaged row fails no query.
* No query costs more beside a million actors than beside a thousand. There are two exceptions,
  because further indexes would slow down each commit: `read_held` checks all actors of a kind, and
  `read_messages_to` checks the whole outbox.
"""

import json
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import Final, NamedTuple

from effactor.actors._virtual import ROOT, VirtualId
from effactor_interpreters.storage.actor_leases import process_of
from effactor_interpreters.storage.database import Database
from effactor_interpreters.storage.outbox import entries as outbox
from effactor_interpreters.storage.outbox.entries import ListedEntry, Selection, text_or_placeholder
from effactor_interpreters.storage.outbox.timers import TimerId
from effactor_interpreters.storage.outbox.track_keys import is_shortened, shortened
from effactor_interpreters.storage.store import whole_id_of
from effactor_interpreters.storage.transactions import (
    Row,
    Transaction,
    as_key,
    as_text,
    execute,
    text_of_key,
)

SEARCHED_ROWS_WITHOUT_STATE: Final = 1_000
"""How many rows without a state we search for leases. Deleted states leave rows until a prune."""

_SEARCHED_ENTRIES: Final = 1_000  # how many entries we count as waiting, or search for receivers
# A list has a state with more characters than this only if the prefix is the actor's whole id.
_LONGEST_LISTED: Final = 4_000
_LAST_CHARACTER: Final = "\U0010ffff"  # sorts after each character of an id
_LONGEST_LEASE: Final = 1e10  # seconds; an `expires` that is further away is damaged

_NEXT_KIND: Final = "SELECT min(kind) FROM effactor_actors WHERE kind > $1"
# A row has no `kind` while it has no state, so we take the kind from its `name`, which is
# "kind/id". The result is NULL if the name has escapes, or is so long that it is a digest.
_KIND_IN_NAME: Final = """
    CASE WHEN substr(name, length(name) - length(id)) = '/' || id
        THEN substr(name, 1, length(name) - length(id) - 1) END
"""
_KINDS_HELD_WITHOUT_STATE: Final = f"""
    SELECT DISTINCT {_KIND_IN_NAME} FROM (
        SELECT name, id, holder FROM effactor_actors WHERE kind IS NULL
        ORDER BY kind, id LIMIT {SEARCHED_ROWS_WITHOUT_STATE}
    ) AS searched WHERE holder <> ''
"""  # noqa: S608 - of constants
# All lists take the parameters of `_page_values`.
_LISTED_COLUMNS: Final = f"""
    name, id, whole_id, state IS NOT NULL,
    CASE WHEN length(state) <= {_LONGEST_LISTED} OR id = $5 THEN state END,
    holder, expires, {{CLOCK $6}}
"""
_IN_PAGE: Final = "id >= $2 AND id < $3 AND id <> $4"
_READ_PAGE: Final = f"""
    SELECT {_LISTED_COLUMNS} FROM effactor_actors WHERE kind = $1 AND {_IN_PAGE}
    ORDER BY id LIMIT $7
"""  # noqa: S608 - of constants
_MAY_HAVE_KIND: Final = f"coalesce({_KIND_IN_NAME}, $1) = $1"
_READ_WITHOUT_STATE: Final = f"""
    SELECT {_LISTED_COLUMNS}, {_MAY_HAVE_KIND} FROM effactor_actors
    WHERE kind IS NULL AND {_IN_PAGE} ORDER BY kind, id LIMIT $7
"""  # noqa: S608 - of constants
_READ_HELD: Final = f"""
    SELECT {_LISTED_COLUMNS} FROM effactor_actors
    WHERE (kind = $1 OR kind IS NULL AND {_MAY_HAVE_KIND}) AND {_IN_PAGE} AND holder <> ''
    ORDER BY id LIMIT $7
"""  # noqa: S608 - of constants
_READ_ONE: Final = """
    SELECT name, id, whole_id, state IS NOT NULL, state, holder, expires, {CLOCK $1}
    FROM effactor_actors
"""
_READ_BY_ID: Final = f"{_READ_ONE} WHERE kind = $2 AND id = $3 ORDER BY name <> $4, name"
_READ_BY_NAME: Final = f"{_READ_ONE} WHERE name = $2"
_FIND_WITHOUT_STATE: Final = """
    SELECT name FROM effactor_actors WHERE kind IS NULL AND id = $1 ORDER BY kind, id LIMIT $2
"""
_RECEIVERS_OF_SET_ASIDE: Final = f"""
    SELECT DISTINCT receiver FROM (
        SELECT receiver FROM effactor_outbox WHERE state = 'set_aside'
        ORDER BY at DESC LIMIT {_SEARCHED_ENTRIES}
    ) AS searched ORDER BY receiver
"""  # noqa: S608 - of constants
_COUNT_WAITING: Final = f"""
    SELECT count(*), min(at) FROM (
        SELECT at FROM effactor_outbox WHERE state = 'waiting' AND at BETWEEN 0 AND $1
        ORDER BY at LIMIT {_SEARCHED_ENTRIES + 1}
    ) AS waiting
"""  # noqa: S608 - of constants


class ListedLease(NamedTuple):
    """The lease of an actor, which a process holds while it runs one of the actor's handlers.

    Attributes:
        holder: The id of the lease.
        process: The pid and the host of that process.
        seconds_left: Until the lease expires, by the clock of leases; negative if it has expired.
    """

    holder: str
    process: str
    seconds_left: float


class ListedActor(NamedTuple):
    """The row of a persistent actor.

    Attributes:
        name: The key of the row, mostly "kind/id". It is the `sender` of the actor's messages.
        key: The id as the index has it, which shortens long ids. The next page begins after it.
        id: The whole id.
        has_state: False during the actor's first handler, and after it has deleted its state.
        state: The encoded state. It is None without a state, or if it is too long for a list.
        lease: None if nobody holds the actor.
    """

    name: str
    key: str
    id: str
    has_state: bool = False
    state: str | None = None
    lease: ListedLease | None = None

    @property
    def id_to_find(self) -> str:
        """The shortest id by which `find_actor` and `without_row` give this actor."""
        return self.key if self.has_state else self.id


class HeldWithoutState(NamedTuple):
    """The actors that have a lease but no state, as in their first handler.

    *is_complete* is false if there were more than `SEARCHED_ROWS_WITHOUT_STATE` rows to search.
    """

    actors: list[ListedActor]
    is_complete: bool


class ListedTimer(NamedTuple):
    """A stored timer. It is due at `entry.at`, and *name* is None if the user has given it none."""

    name: str | None
    recurs: bool
    entry: ListedEntry


class WaitingMessages(NamedTuple):
    """The messages and due timers that are not delivered yet.

    Attributes:
        has_more: Whether we have stopped counting at *total*.
        seconds: For how long the oldest of them has been due.
    """

    total: int = 0
    has_more: bool = False
    seconds: float = 0.0


# ---------------------------------------------------------------- names of actors


def actor_at(receiver: str) -> VirtualId | None:
    """Return the virtual actor that is the `receiver` of an entry, if that has its whole path."""
    path = text_of_key(receiver)
    with suppress(ValueError):
        return None if is_shortened(path) else VirtualId.at(path)
    return None


def actor_named(name: str) -> VirtualId:
    """Return the kind and the id in the `name` of an actor, or the `sender` of an entry."""
    text = text_of_key(name)
    kind, _, actor_id = text.partition("/")
    return actor_at(ROOT + text) or VirtualId(kind, actor_id)


# ---------------------------------------------------------------- lists of actors


async def read_kinds(database: Database) -> list[str]:
    """List the distinct kinds of the actors that have a state or a lease."""
    held = await _select(database, _KINDS_HELD_WITHOUT_STATE)
    without_state = [kind for [kind] in held if isinstance(kind, str)]
    return sorted({*without_state, *await _read_kinds_with_state(database)})


async def _read_kinds_with_state(database: Database) -> list[str]:
    """List the distinct kinds of stored states, with one index lookup per kind."""
    kinds: list[str] = []
    while True:
        [[kind]] = await _select(database, _NEXT_KIND, kinds[-1] if kinds else "")
        if not isinstance(kind, str):  # `min` returns NULL after the last kind
            return kinds
        kinds.append(kind)


async def read_actors(
    database: Database, kind: str, prefix: str, after: str, now: float, limit: int
) -> list[ListedActor]:
    """List the actors with a state whose ids begin with *prefix*, from the key *after* on."""
    rows = await _select(database, _READ_PAGE, *_page_values(kind, prefix, after, now), limit)
    return [_actor_of(row) for row in rows]


async def read_held_without_state(
    database: Database, kind: str, prefix: str, now: float
) -> HeldWithoutState:
    """Find the actors that `read_actors` misses although a process holds them.

    An actor whose row does not show its kind is listed for each kind.
    """
    values = _page_values(kind, prefix, "", now)
    rows = await _select(database, _READ_WITHOUT_STATE, *values, SEARCHED_ROWS_WITHOUT_STATE + 1)
    actors = [_actor_of(columns) for *columns, may_have_kind in rows if may_have_kind]
    held = [actor for actor in actors if actor.lease is not None]
    return HeldWithoutState(held, is_complete=len(rows) <= SEARCHED_ROWS_WITHOUT_STATE)


async def read_held(
    database: Database, kind: str, prefix: str, after: str, now: float, limit: int
) -> list[ListedActor]:
    """List the actors with a lease, with or without a state. This checks all actors of *kind*."""
    rows = await _select(database, _READ_HELD, *_page_values(kind, prefix, after, now), limit)
    return [_actor_of(row) for row in rows]


async def find_without_state(database: Database, actor_id: str, limit: int) -> list[VirtualId]:
    """List the actors of any kind that have this id and a row, but no state."""
    rows = await _select(database, _FIND_WITHOUT_STATE, as_key(actor_id), limit)
    actors = [actor_named(name) for [name] in rows if isinstance(name, str)]
    return [actor for actor in actors if actor.id == actor_id]  # a digest shows no kind


async def read_receivers_of_set_aside(database: Database) -> list[VirtualId]:
    """List the virtual actors to which the latest set-aside messages go. They may have no row."""
    rows = await _select(database, _RECEIVERS_OF_SET_ASIDE)
    actors = [actor_at(receiver) for [receiver] in rows if isinstance(receiver, str)]
    return [actor for actor in actors if actor is not None]


def _page_values(kind: str, prefix: str, after: str, now: float) -> tuple[object, ...]:
    prefix = as_text(prefix)
    after = as_text(after)
    return as_text(kind), max(prefix, after), prefix + _LAST_CHARACTER, after, prefix, now


# ---------------------------------------------------------------- one actor


async def read_actor(database: Database, kind: str, actor_id: str, now: float) -> ListedActor:
    """Like `find_actor`, but an actor without a row is no error. Messages may still wait for it."""
    return await find_actor(database, kind, actor_id, now) or without_row(kind, actor_id)


async def find_actor(
    database: Database, kind: str, actor_id: str, now: float
) -> ListedActor | None:
    """Read one actor with its whole state, if it has a row. *actor_id* is its `id` or its `key`."""
    kind = as_text(kind)
    name = f"{kind}/{actor_id}"
    for key in dict.fromkeys([as_key(actor_id), as_text(actor_id)]):
        if rows := await _select(database, _READ_BY_ID, now, kind, key, as_key(name)):
            return _actor_of(rows[0])
    # A row without a state has no `kind`. Its name is that of a virtual or a spawned actor, or is
    # the digest that `actor_named` has split.
    for key in dict.fromkeys([without_row(kind, actor_id).name, as_key(name), as_text(name)]):
        if rows := await _select(database, _READ_BY_NAME, now, key):
            return _actor_of(rows[0])
    return None


def without_row(kind: str, actor_id: str) -> ListedActor:
    """Return a virtual actor that has neither a state nor a lease."""
    name = VirtualId(as_text(kind), actor_id).path.removeprefix(ROOT)
    return ListedActor(as_key(name), as_key(actor_id), actor_id)


async def read_timers(
    database: Database, actor: ListedActor, now: float, limit: int
) -> list[ListedTimer]:
    """List an actor's timers: those that have failed, and then the others by their due times."""
    selection = Selection(f"sender = ? AND {outbox.IN_RANGE_OF_TIMERS}", (actor.name,))
    return [_timer_of(entry) for entry in await _read_entries(database, selection, now, limit)]


async def read_messages_from(
    database: Database, actor: ListedActor, now: float, limit: int
) -> list[ListedEntry]:
    """List the undelivered messages, publications and starts of an actor, failed ones first."""
    selection = Selection(f"sender = ? AND NOT ({outbox.IN_RANGE_OF_TIMERS})", (actor.name,))
    return await _read_entries(database, selection, now, limit)


async def read_messages_to(
    database: Database, kind: str, actor: ListedActor, now: float, limit: int
) -> list[ListedEntry]:
    """List the undelivered messages to an actor, failed ones first. This checks the whole outbox.

    A row does not say whether its actor is virtual or spawned, so we search for both paths.
    """
    # These invert `stored_name` of the runtime. We need the id where the name is only a digest.
    paths = [ROOT + actor.name, actor.name.removeprefix(kind)]
    if not actor.name.isprintable():
        paths = [VirtualId(kind, actor.id).path, f"/{actor.id}"]
    keys = [as_key(path) for path in paths]
    selection = Selection("receiver {IN ?}", ([*keys, *map(shortened, keys)],))
    return await _read_entries(database, selection, now, limit)


# ---------------------------------------------------------------- the messages of all actors


async def count_set_aside(database: Database) -> int:
    """Count the messages and timers of all actors that were set aside."""
    [[count]] = await _select(database, outbox.COUNT_SET_ASIDE)
    return int(count)


async def count_waiting(database: Database, now: float) -> WaitingMessages:
    """Count the messages and due timers of all actors that wait for their delivery."""

    def read() -> Transaction[WaitingMessages]:
        moment = database.now(now)
        [[total, oldest]] = yield from execute(_COUNT_WAITING, moment)
        if not total:
            return WaitingMessages()
        has_more = total > _SEARCHED_ENTRIES
        return WaitingMessages(min(total, _SEARCHED_ENTRIES), has_more, moment - oldest)

    return await database.read(read)


async def read_set_aside(database: Database, now: float, limit: int) -> list[ListedEntry]:
    """List the messages and timers of all actors that were set aside, the oldest first."""
    return await _read_entries(database, outbox.SET_ASIDE, now, limit)


def message_in(entry: ListedEntry) -> str | None:
    """Return the encoded message of an entry; None if the entry is damaged, or is not for an actor.

    The codec of a topic may have made bytes of its message, in which we could hide no field.
    """
    if entry.receiver.startswith(("program ", "topic ")):
        return None
    try:
        _path, message, *_rest = json.loads(entry.body)  # see runtime/outbox/receivers.py
        return json.dumps(message)
    except ValueError, TypeError, RecursionError:
        return None


async def _select(database: Database, sql: str, *values: object) -> Sequence[Row]:
    return await database.read(partial(execute, sql, *values))


async def _read_entries(
    database: Database, selection: Selection, now: float, limit: int
) -> list[ListedEntry]:
    return await database.read(lambda: outbox.list_entries(limit, database.now(now), selection))


def _actor_of(row: Row) -> ListedActor:
    name, key, stored_id, has_state, state, holder, expires, now = row
    key = text_or_placeholder(key)
    return ListedActor(
        name=text_or_placeholder(name),
        key=key,
        id=whole_id_of(key, stored_id),
        has_state=bool(has_state),
        state=None if state is None else text_or_placeholder(state),
        lease=_lease_of(text_or_placeholder(holder), expires, now) if holder else None,
    )


def _lease_of(holder: str, expires: object, now: float) -> ListedLease:
    if isinstance(expires, int | float) and abs(expires - now) < _LONGEST_LEASE:
        return ListedLease(holder, process_of(holder), expires - now)
    return ListedLease(holder, process_of(holder), 0.0)


def _timer_of(entry: ListedEntry) -> ListedTimer:
    name = entry.receiver.removeprefix(outbox.TIMER_PREFIX)
    timer_id = TimerId.parse(entry.id)
    if timer_id is None:
        return ListedTimer(name, recurs=False, entry=entry)
    recurs = bool(timer_id.schedule)
    return ListedTimer(None if name == timer_id.tick else name, recurs, entry)
