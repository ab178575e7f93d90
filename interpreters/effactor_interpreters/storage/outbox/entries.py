"""SQL for the outbox, which stores persistent actors' outgoing messages until they are delivered.

Stored names, the SQL and the texts about damaged rows say "channel" for a track.

A *track* is the queue of entries from one sender to one receiver. A track has a row for as long
as it has entries to deliver, and one process at a time holds its lease. The delivery code is in
runtime/outbox.

Invariants:

* A transaction locks a track's row before it adds entries or deletes the track. So the lease
  holder finds all later entries, and no entry is left without a track.
* A holder always starts with the oldest remaining entry. So first deliveries are in order even if
  a lease has expired too early. The lease only serves to keep duplicates rare.
* An entry that was set aside stays in its table, with the reason, and blocks no other entry.
* A holder deletes only entries that it has delivered, never one that `retry` has since restored.
* A transaction that locks several tracks of messages does so in the order of their keys.
* A damaged row fails no statement that serves other rows. If we can do without the value, such as
  a count, we ignore it. Otherwise its entries are not delivered, and `list_entries` shows them.
"""

from collections.abc import Sequence
from hashlib import blake2b
from itertools import chain
from typing import Final, Literal, NamedTuple, TypeAlias

from effactor_interpreters.storage.outbox.message_secrets import without_secrets
from effactor_interpreters.storage.outbox.needs import Need, is_need
from effactor_interpreters.storage.outbox.track_keys import backlog_name, texts_to_store
from effactor_interpreters.storage.transactions import (
    Row,
    Transaction,
    as_key,
    as_text,
    execute,
    execute_many,
)

EntryState: TypeAlias = Literal["waiting", "set_aside"]  # noqa: UP040

TIMER_PREFIX: Final = "timer "
"""The `receiver` of a timer is this prefix and the timer's name. See timers.py."""

_IS_TIMER: Final = f"receiver LIKE '{TIMER_PREFIX}%'"
_DAMAGED: Final = "<damaged>"  # is shown in place of a damaged text
# Both databases sort NaN, or a text in a column of numbers, after all numbers.
_IS_TIME: Final = "<= 1e300"
_IS_INTEGER: Final = f"BETWEEN -{2**63 - 1} AND {2**63 - 1}"
_LARGEST_COUNT: Final = 2**62  # so that an addition cannot overflow
# No lease, and no pause before a retry, ends this many seconds in the future.
_LONGEST_HOLD: Final = 120
# The first damaged column of an entry, or ''. `retry` can reset only the last two.
DAMAGED_COLUMN: Final = f"""CASE
    WHEN (entry.sender {{IS_TEXT}}) IS NOT TRUE THEN 'sender'
    WHEN (entry.receiver {{IS_TEXT}}) IS NOT TRUE THEN 'receiver'
    WHEN (version {_IS_INTEGER}) IS NOT TRUE THEN 'version'
    WHEN (n {_IS_INTEGER}) IS NOT TRUE THEN 'n'
    WHEN (id {{IS_TEXT}}) IS NOT TRUE OR (entry.{_IS_TIMER} AND id NOT LIKE 'timer-%') THEN 'id'
    WHEN (at >= -1e11 AND at {_IS_TIME}) IS NOT TRUE THEN 'at'
    WHEN (entry.needs {{IS_TEXT}}) IS NOT TRUE THEN 'needs'
    WHEN (body {{IS_TEXT}}) IS NOT TRUE THEN 'body'
    WHEN (attempts BETWEEN 0 AND {_LARGEST_COUNT}) IS NOT TRUE THEN 'attempts'
    WHEN (state IN ('waiting', 'set_aside')) IS NOT TRUE THEN 'state'
    ELSE ''
END"""

_ENTER_TRACK: Final = f"""
    INSERT INTO effactor_channels AS channel (sender, receiver, needs, holder, expires, length)
    VALUES ($1, $2, $3, $4, $5, $6) {{AFTER_NEIGHBORS}}
    ON CONFLICT (sender, receiver) DO UPDATE SET length = $6 + CASE
        WHEN channel.length BETWEEN 1 AND {_LARGEST_COUNT} THEN channel.length ELSE 1
    END
    RETURNING receiver, length
"""  # noqa: S608 - of constants
ADD_ENTRY: Final = """
    INSERT INTO effactor_outbox (sender, receiver, version, n, id, at, needs, body)
    VALUES ($1, $2, $3, $4, $5, $6, $7, $8)
"""
LOCK_TRACK: Final = """
    SELECT holder FROM effactor_channels WHERE sender = $1 AND receiver = $2 {FOR_UPDATE}
"""
_NEXT_ENTRIES: Final = f"""
    SELECT version, n, id, body, attempts, at, {DAMAGED_COLUMN} FROM effactor_outbox AS entry
    WHERE sender = $1 AND receiver = $2 AND state = 'waiting' ORDER BY version, n LIMIT $3
"""  # noqa: S608 - of constants
# It compares the id too, because the versions of a deleted actor begin again. The cast is for a
# text that is not UTF-8, which we have read as bytes.
_DELETE_ENTRY: Final = """
    DELETE FROM effactor_outbox
    WHERE sender = $1 AND receiver = $2 AND version = $3 AND n = $4 AND id = CAST($5 AS text)
"""
_UPDATE_ENTRY: Final = """
    UPDATE effactor_outbox SET state = $5, attempts = $6, error = $7
    WHERE sender = $1 AND receiver = $2 AND version = $3 AND n = $4
"""
# It does not name the entry, because its key may be what is damaged.
_SET_ASIDE_DAMAGED: Final = f"""
    UPDATE effactor_outbox AS entry SET state = 'set_aside', error = $3
    WHERE sender = $1 AND receiver = $2 AND state = 'waiting' AND {DAMAGED_COLUMN} = $4
"""  # noqa: S608 - of constants
_DELETE_TRACKS_WITH_NEEDS: Final = """
    DELETE FROM effactor_channels WHERE (sender, receiver) IN (
        SELECT sender, receiver FROM effactor_channels
        WHERE needs IN ($1, CAST($1 AS text)) LIMIT $2 {SKIP_LOCKED}
    )
    RETURNING sender, receiver
"""
_FIRST_BODY: Final = """
    SELECT body FROM effactor_outbox WHERE (sender, receiver) = (
        SELECT sender, receiver FROM effactor_channels WHERE needs = $1 ORDER BY expires LIMIT 1
    ) LIMIT 1
"""
_SET_ASIDE_ALL: Final = """
    UPDATE effactor_outbox SET state = 'set_aside', error = $3
    WHERE sender = $1 AND receiver = $2 AND state = 'waiting'
"""
_FORGET_CRASHES: Final = """
    UPDATE effactor_channels SET crashes = 0 WHERE sender = $1 AND receiver = $2 AND crashes > 0
"""
DELETE_TRACK: Final = "DELETE FROM effactor_channels WHERE sender = $1 AND receiver = $2"
_RELEASE: Final = """
    UPDATE effactor_channels SET holder = '', expires = $3, needs = coalesce($4, needs)
    WHERE sender = $1 AND receiver = $2
"""
_MOVE_TO_BACKLOG: Final = """
    UPDATE effactor_channels SET holder = '', needs = $4, expires = $5
    WHERE sender = $1 AND receiver = $2 AND holder = $3
"""
_RENEW: Final = """
    UPDATE effactor_channels SET expires = $2 WHERE (sender, receiver) IN (
        SELECT sender, receiver FROM effactor_channels WHERE holder {IN $1} {SKIP_LOCKED}
    )
"""


def _is_claimable(own_holders: str, now: str) -> str:
    """Return the condition for taking over a due row `channel`. The arguments are SQL parameters.

    A timer must wait while another timer of its actor is due earlier, or is being delivered.
    """
    other_timers = f"""
        effactor_channels AS other
        WHERE other.sender = channel.sender AND other.{_IS_TIMER} AND other.needs IS NOT NULL
            AND other.expires - {_LONGEST_HOLD} <= {now}
    """
    # CASE fixes the order. The last test reads all timers of the actor, so only one may reach it.
    return f"""NOT (coalesce(holder, '') {{IN {own_holders}}}) AND CASE
        WHEN holder <> '' OR NOT {_IS_TIMER} OR expires > {now} THEN true
        WHEN receiver <> (
            SELECT other.receiver FROM {other_timers} ORDER BY other.expires, other.receiver LIMIT 1
        ) THEN false
        ELSE NOT EXISTS (SELECT 1 FROM {other_timers} AND other.holder <> '')
    END"""  # noqa: S608 - of constants


# Steps through the index from one value of `needs` to the next. GROUP BY would read all tracks.
# https://wiki.postgresql.org/wiki/Loose_indexscan
_OTHER_TRACKS: Final = f"""
    WITH RECURSIVE all_needs (need) AS (
        SELECT (SELECT needs FROM effactor_channels WHERE needs IS NOT NULL ORDER BY needs LIMIT 1)
        UNION ALL
        SELECT (SELECT needs FROM effactor_channels WHERE needs > need ORDER BY needs LIMIT 1)
        FROM all_needs WHERE need IS NOT NULL
    )
    SELECT need, (
        SELECT expires FROM effactor_channels AS channel
        WHERE needs = need AND expires {_IS_TIME} AND {_is_claimable("$1", "$2")}
        ORDER BY expires LIMIT 1
    ) FROM all_needs WHERE need IS NOT NULL ORDER BY need
"""  # noqa: S608 - of constants
_CLAIM: Final = f"""
    UPDATE effactor_channels
    SET holder = $1, expires = $2, crashes = CASE WHEN holder = '' THEN 0 ELSE 1 END
        + CASE WHEN crashes BETWEEN 0 AND {_LARGEST_COUNT} THEN crashes ELSE 0 END
    WHERE (sender, receiver) IN (
        SELECT sender, receiver FROM effactor_channels AS channel
        WHERE needs = $3 AND expires <= (SELECT {{AT_MOST_NOW $4}})
            AND {_is_claimable("$5", "$4")}
        ORDER BY expires, sender, receiver LIMIT $6 {{SKIP_LOCKED}}
    )
    RETURNING sender, receiver, crashes
"""  # noqa: S608 - of constants
_IS_SCHEDULED: Final = f"(state = 'waiting' AND at > $1 AND {_IS_TIMER})"
_FIND_MESSAGE: Final = f"""
    SELECT 1 FROM effactor_outbox WHERE sender = $1 AND NOT {_IS_TIMER} LIMIT 1
"""  # noqa: S608 - of constants
COUNT_SET_ASIDE: Final = "SELECT count(*) FROM effactor_outbox WHERE state = 'set_aside'"
_COUNT_ENTRIES: Final = f"""
    SELECT (SELECT count(*) FROM effactor_outbox WHERE state = 'waiting' AND at <= $1),
        ({COUNT_SET_ASIDE})
"""  # noqa: S608 - of constants
_OLDEST_DUE: Final = """
    SELECT at FROM effactor_outbox WHERE state = 'waiting' AND at BETWEEN 0 AND $1
    ORDER BY at LIMIT 1
"""
_SHOWN_ID: Final = f"CASE WHEN id {{IS_TEXT}} THEN id ELSE '{_DAMAGED}' END"
# The primary key as one text, without its damaged parts.
_ROW: Final = f"""(
    CASE WHEN sender {{IS_TEXT}} THEN sender ELSE '' END
    || ' -> ' || CASE WHEN receiver {{IS_TEXT}} THEN receiver ELSE '' END
    || ' ' || CASE WHEN version {_IS_INTEGER} THEN CAST(version AS text) ELSE '' END
    || ' ' || CASE WHEN n {_IS_INTEGER} THEN CAST(n AS text) ELSE '' END
)"""
# "!" follows the space that ends the prefix. Unlike LIKE, a range lets the index skip the messages.
IN_RANGE_OF_TIMERS: Final = f"receiver >= '{TIMER_PREFIX}' AND receiver < '{TIMER_PREFIX[:-1]}!'"
# In these statements, `Selection.execute` puts its condition in place of `SELECTED`.
_SELECTED_ENTRIES: Final = """
    (SELECT * FROM effactor_outbox WHERE SELECTED) AS entry LEFT JOIN effactor_channels AS channel
        ON channel.sender = entry.sender AND channel.receiver = entry.receiver
"""
_SELECTED_NEEDS: Final = f"SELECT DISTINCT entry.needs, channel.needs FROM {_SELECTED_ENTRIES}"  # noqa: S608 - of constants
# Each entry with what is damaged in it or in its track. $2 lists the intact needs.
_CHECKED_ENTRIES: Final = f"""(
    SELECT entry.sender, entry.receiver, version, n, at, entry.needs, body, attempts, error, state,
        {_SHOWN_ID} AS id,
        CASE
            WHEN (entry.needs {{IN $2}}) IS NOT TRUE THEN 'needs'
            WHEN {DAMAGED_COLUMN} <> '' THEN {DAMAGED_COLUMN}
            WHEN state = 'set_aside' THEN ''
            WHEN channel.sender IS NULL THEN 'channel'
            WHEN (channel.needs {{IN $2}}) IS NOT TRUE THEN 'channel.needs'
            WHEN (expires {_IS_TIME} AND (expires <= at OR expires - {_LONGEST_HOLD} <= $1))
                IS NOT TRUE THEN 'channel.expires'
            ELSE ''
        END AS damage
    FROM {_SELECTED_ENTRIES}
) AS checked"""  # noqa: S608 - of constants
_LIST_ENTRIES: Final = f"""
    SELECT id, CASE WHEN {_IS_SCHEDULED} THEN 'scheduled' ELSE state END AS shown_state,
        at, sender, receiver, attempts, error, body, {_ROW}, damage
    FROM {_CHECKED_ENTRIES}
    ORDER BY damage = '', state, error = '', at, sender, version, n LIMIT $3
"""  # noqa: S608 - of constants
_REPAIRED_BY_RETRY: Final = ("attempts", "state", "channel", "channel.needs", "channel.expires")
_ENTRIES_TO_RETRY: Final = f"""
    SELECT sender, receiver, version, n, at, needs, damage FROM {_CHECKED_ENTRIES}
    WHERE (state = 'set_aside' AND damage = '') OR damage IN {_REPAIRED_BY_RETRY}
    ORDER BY sender, receiver, version, n
"""  # noqa: S608 - of constants
_SELECTED_TRACKS: Final = """
    SELECT DISTINCT sender, receiver FROM effactor_outbox WHERE SELECTED ORDER BY sender, receiver
"""
_DELETE_SELECTED: Final = "DELETE FROM effactor_outbox WHERE SELECTED RETURNING 1"


class TrackLease(NamedTuple):
    """The temporary right to deliver the messages of some tracks (sender-receiver queues).

    Attributes:
        holder: An id that is unique to the transaction which took the lease.
        expires: A Unix timestamp, on the database's clock like all times of the outbox.
    """

    holder: str
    expires: float


class NewEntry(NamedTuple):
    """A message, publication or workflow start that is to be added to the outbox.

    Attributes:
        receiver: The name of the actor, topic or program.
        needs: Names what a process must have available to deliver the entry.
        id: The id of the message or the run.
        body: The encoded data for the delivery.
    """

    receiver: str
    needs: str
    id: str
    body: str


class OutboxEntry(NamedTuple):
    """An outgoing message that is stored in the outbox.

    *version* is the version of the sender's state that was committed with the message. *n* is the
    message's position among the messages of that commit. *at* is the Unix time of that commit, or
    the time at which a timer is due. *damage* is the name of a damaged column, or empty. If it is
    set, the other fields may have any value, and the entry must not be sent.
    """

    version: int
    n: int
    id: str
    body: str
    attempts: int = 0
    at: float = 0.0
    damage: str = ""


class HeldTrack(NamedTuple):
    """A track (one sender's queue to one receiver) whose lease this process holds.

    Attributes:
        holder: The holder id of the lease.
        crashes: How many holders in a row have died without delivering an entry.
        entries: The first entries, if we already have them in memory.
    """

    sender: str
    receiver: str
    needs: str
    holder: str
    crashes: int = 0
    entries: Sequence[OutboxEntry] = ()


class FailedAttempt(NamedTuple):
    """A failed attempt to deliver an entry.

    Attributes:
        attempts: How many attempts, including this one, have failed because of the entry itself.
        error: The error message to show to the operator.
        is_last: Whether to stop retrying and set the entry aside.
    """

    entry: OutboxEntry
    attempts: int
    error: str
    is_last: bool


class TrackProgress(NamedTuple):
    """The delivery results for a track that have not been written to the database yet."""

    delivered: Sequence[OutboxEntry] = ()
    failed: FailedAttempt | None = None

    @property
    def is_empty(self) -> bool:
        """Whether there is neither a delivery nor a failure to record."""
        return not self.delivered and self.failed is None

    @property
    def needs_retry(self) -> bool:
        """Whether an entry has failed, and stays first in its track."""
        return self.failed is not None and not self.failed.is_last


class ListedEntry(NamedTuple):
    """An outbox entry, as listed for an operator.

    The fields are table columns, and are documented in the SQL migration scripts. A timer that
    is not due yet has the state `scheduled`. An entry that a damaged row keeps from being delivered
    has the state `damaged`, and its *error* says what is wrong. Several entries may have one *id*,
    and *row* tells them apart.
    """

    id: str
    state: EntryState | Literal["scheduled", "damaged"]
    at: float
    sender: str
    receiver: str
    attempts: int
    error: str
    body: str
    row: str

    @property
    def row_digest(self) -> str:
        """A short name of the *row*, for links and forms."""
        return blake2b(self.row.encode(), digest_size=8).hexdigest()

    def as_data(self) -> dict[str, object]:
        """Return the fields that a command prints as JSON."""
        return {name: value for name, value in self._asdict().items() if name != "row"}


def add(
    sender: str, version: int, entries: Sequence[NewEntry], lease: TrackLease, now: float
) -> Transaction[list[HeldTrack]]:
    """Add *entries* to the outbox, and return the tracks that this has created.

    A track is the queue for one sender-receiver pair. New tracks are held under *lease*.
    """
    by_receiver: dict[str, list[OutboxEntry]] = {}
    needs: dict[str, str] = {}
    rows: list[tuple[object, ...]] = []
    spellings: dict[str, str] = {}  # all entries of this commit for a receiver share one track
    for n, new in enumerate(entries):
        key = spellings.get(new.receiver) or as_key(new.receiver)
        receiver, entry_needs = yield from texts_to_store(sender, key, new.needs)
        receiver = spellings.setdefault(new.receiver, receiver)
        entry = OutboxEntry(version, n, as_key(new.id), new.body, at=now)
        by_receiver.setdefault(receiver, []).append(entry)
        needs[receiver] = entry_needs
        rows.append((sender, receiver, version, n, entry.id, now, entry_needs, entry.body))
    # In a batch, one round trip enters the tracks of all members, also if only some have set
    # timers before. So a batch too locks these tracks in the order of their keys.
    tracks = [
        (sender, receiver, needs[receiver], *lease, len(by_receiver[receiver]))
        for receiver in sorted(by_receiver)
    ]
    entered = yield from execute_many(_ENTER_TRACK, tracks)
    lengths: dict[str, int] = {row[0]: row[1] for row in entered}
    yield from execute_many(ADD_ENTRY, rows)
    return [
        HeldTrack(sender, receiver, needs[receiver], lease.holder, 0, added)
        for receiver, added in by_receiver.items()
        if lengths[receiver] == len(added)
    ]


def advance(
    track: HeldTrack, progress: TrackProgress, limit: int
) -> Transaction[list[OutboxEntry]]:
    """Record delivery results, and return the track's next entries.

    The list is empty if none are left, or another process has taken the lease.
    """
    key = (track.sender, track.receiver)
    if not (yield from _record(track, progress)):
        return []
    rows = yield from execute(_NEXT_ENTRIES, *key, limit)
    if not rows:
        yield from execute(DELETE_TRACK, *key)
    return [OutboxEntry(*row) for row in rows]


def release(
    track: HeldTrack, progress: TrackProgress, due: float, needs: str | None = None
) -> Transaction[bool]:
    """Record delivery results and give up the lease. Return whether any entries remain.

    No process claims them before the Unix time *due*. *needs* moves the track to another queue.
    """
    if not (yield from advance(track, progress, 1)):
        return False
    yield from execute(_RELEASE, track.sender, track.receiver, due, needs)
    return True


def move_to_backlog(tracks: Sequence[HeldTrack], now: float) -> Transaction[None]:
    """Give up the leases of *tracks*, and put each at the end of the queue of its receiver."""
    rows: list[tuple[object, ...]] = []
    for track in sorted(tracks):
        need = Need.of(track.needs)._replace(backlog_of=backlog_name(track.receiver))
        rows.append((track.sender, track.receiver, track.holder, need.text, now))
    yield from execute_many(_MOVE_TO_BACKLOG, rows)


def _record(track: HeldTrack, progress: TrackProgress) -> Transaction[bool]:
    """Record delivery results, and return whether we still hold the track's lease."""
    key = (track.sender, track.receiver)
    holders = yield from execute(LOCK_TRACK, *key)
    delivered = [(*key, entry.version, entry.n, entry.id) for entry in progress.delivered]
    yield from execute_many(_DELETE_ENTRY, delivered)
    if not holders or holders[0][0] != track.holder:
        return False
    failed = progress.failed
    if failed is not None and failed.entry.damage:
        yield from execute(_SET_ASIDE_DAMAGED, *key, failed.error, failed.entry.damage)
    elif failed is not None:
        state: EntryState = "set_aside" if failed.is_last else "waiting"
        position = (failed.entry.version, failed.entry.n)
        error = as_text(failed.error)
        yield from execute(_UPDATE_ENTRY, *key, *position, state, failed.attempts, error)
    if track.crashes and not progress.is_empty:
        yield from execute(_FORGET_CRASHES, *key)
    return True


def renew(holders: list[str], expires: float) -> Transaction[None]:
    """Extend the leases of *holders*. Locked rows are skipped until the next renewal."""
    yield from execute(_RENEW, holders, expires)


def first_expiries(own_holders: list[str], now: float) -> Transaction[dict[str, float]]:
    """Return the earliest expiry times of the delivery leases that other processes hold.

    The result has one time for each value of the `needs` column, which names what a process must
    have available to deliver the messages. It leaves out the timers that are due *now*, but wait
    for another timer of their actor. A key may be damaged: see `is_need`.
    """
    rows = yield from execute(_OTHER_TRACKS, own_holders, now)
    return {needs: expires for needs, expires in rows if expires is not None}


def claim(
    lease: TrackLease, needs: str, expired_by: float, own_holders: list[str], limit: int
) -> Transaction[list[HeldTrack]]:
    """Take over the delivery of up to *limit* tracks (sender-receiver queues).

    A track qualifies if its lease ends by the time *expired_by*, and its `needs` column equals
    *needs*. That column names what a process must have available to deliver the track's messages.
    """
    rows = yield from execute(_CLAIM, *lease, needs, expired_by, own_holders, limit)
    tracks = [
        HeldTrack(sender, receiver, needs, lease.holder, crashes)
        for sender, receiver, crashes in rows
        if isinstance(sender, str) and isinstance(receiver, str)  # else it has no entries
    ]
    return sorted(tracks)


def set_aside_tracks(damaged_needs: str, limit: int) -> Transaction[list[str]]:
    """Delete up to *limit* tracks with a damaged `needs`, and set their entries aside.

    Return a description of each track. If we left them, each poll would find them again, and a
    timer among them would hold up the later timers of its actor.
    """
    rows = yield from execute(_DELETE_TRACKS_WITH_NEEDS, damaged_needs, limit)
    error = describe_damage("channel.needs")
    yield from execute_many(_SET_ASIDE_ALL, [(*key, error) for key in rows])
    return [f"{sender} -> {receiver}" for sender, receiver in rows]


def first_body(needs: str) -> Transaction[object]:
    """Return the body of an entry of the first track with these *needs*, or None."""
    rows = yield from execute(_FIRST_BODY, needs)
    return rows[0][0] if rows else None


def describe_damage(column: str) -> str:
    """Return the error of an entry whose *column* is damaged, with the way out."""
    if column == "channel":
        return "the row of its channel is missing or damaged; retry or discard the entry"
    if column in _REPAIRED_BY_RETRY:
        return f"its row is damaged, in {column}; retry or discard the entry"
    return f"its row is damaged, in {column}; restore the row and retry the entry, or discard it"


def clear(sender: str) -> Transaction[bool]:
    """Delete the timers of *sender*, unless it has undelivered messages. Return whether we did."""
    if (yield from execute(_FIND_MESSAGE, sender)):
        return False
    yield from execute("DELETE FROM effactor_channels WHERE sender = $1", sender)
    yield from execute("DELETE FROM effactor_outbox WHERE sender = $1", sender)
    return True


# ---------------------------------------------------------------- for operators


class Selection(NamedTuple):
    """The entries that an operator wants to see or change.

    *condition* is SQL about a row of the outbox. It has a `?` for each item of *values*.
    """

    condition: str
    values: tuple[object, ...] = ()

    def execute(self, sql: str, *values: object) -> Transaction[Sequence[Row]]:
        """Run *sql*, whose own parameters are *values*, on the selected entries."""
        condition = self.condition
        for number, _value in enumerate(self.values, len(values) + 1):
            condition = condition.replace("?", f"${number}", 1)
        return execute(sql.replace("SELECTED", condition), *values, *self.values)


ALL_ENTRIES: Final = Selection("true")
SET_ASIDE: Final = Selection("state = 'set_aside'")


def with_ids(ids: Sequence[str], rows: Sequence[str] = ()) -> Selection:
    """Select the entries with these *ids*. If *rows* is not empty, select only those of them."""
    # An operator may copy an id from the code, or from the list.
    keys = [form for each in ids for form in (as_key(each), as_text(each))]
    # The index serves only the bare column.
    column = _SHOWN_ID if _DAMAGED in ids else "id"
    if rows:
        return Selection(f"{column} {{IN ?}} AND {_ROW} {{IN ?}}", (keys, list(rows)))
    return Selection(f"{column} {{IN ?}}", (keys,))


def count_entries(now: float) -> Transaction[dict[str, int]]:
    """Count the entries in each state, without the timers that are not due yet."""
    [[waiting, set_aside]] = yield from execute(_COUNT_ENTRIES, now)
    return {"waiting": waiting, "set_aside": set_aside}


def due_age(now: float) -> Transaction[float]:
    """Return the seconds for which the oldest due entry has waited, or 0 if none waits."""
    rows = yield from execute(_OLDEST_DUE, now)
    return now - float(rows[0][0]) if rows else 0.0


def list_entries(
    limit: int, now: float, selection: Selection = ALL_ENTRIES
) -> Transaction[list[ListedEntry]]:
    """List the damaged, set-aside, failing, waiting and scheduled entries; each group by time.

    It checks each entry of the *selection* for damage, whatever the *limit*.
    """
    intact_needs = yield from _intact_needs(selection)
    rows = yield from selection.execute(_LIST_ENTRIES, now, intact_needs, limit)
    return [_readable(ListedEntry(*columns), damage) for *columns, damage in rows]


def _intact_needs(selection: Selection) -> Transaction[list[str]]:
    rows = yield from selection.execute(_SELECTED_NEEDS)
    return [needs for needs in dict.fromkeys(chain.from_iterable(rows)) if is_need(needs)]


def _readable(entry: ListedEntry, damage: str) -> ListedEntry:
    """Return *entry* with the error for its *damage*, and a placeholder for each wrong value."""
    if damage:
        entry = entry._replace(state="damaged", error=describe_damage(damage))
    return ListedEntry(
        id=text_or_placeholder(entry.id),
        state=entry.state,
        at=entry.at if type(entry.at) is float and entry.at >= 0 else 0.0,
        sender=text_or_placeholder(entry.sender),
        receiver=text_or_placeholder(entry.receiver),
        attempts=entry.attempts if type(entry.attempts) is int else 0,
        error=text_or_placeholder(entry.error),
        body=without_secrets(text_or_placeholder(entry.body)),
        row=text_or_placeholder(entry.row),
    )


def text_or_placeholder(text: object) -> str:
    """Return the value of a column of texts, or a placeholder if it is damaged."""
    return text if isinstance(text, str) else _DAMAGED


def retry(ids: Sequence[str], now: float, rows: Sequence[str] = ()) -> Transaction[int]:
    """Requeue entries that were set aside, and return how many. Empty *ids* means all.

    This also repairs the damage that needs no lost value, such as that of an entry's track. For
    *rows*, see `with_ids`.
    """
    selection = with_ids(ids, rows) if ids else ALL_ENTRIES
    intact_needs = yield from _intact_needs(selection)
    found = yield from selection.execute(_ENTRIES_TO_RETRY, now, intact_needs)
    for sender, receiver, version, n, at, needs, damage in found:
        if damage.startswith("channel."):
            yield from execute(DELETE_TRACK, sender, receiver)
        is_timer = str(receiver).startswith(TIMER_PREFIX)
        no_lease = TrackLease("", max(at, now) if is_timer else now)
        yield from execute(_ENTER_TRACK, sender, receiver, needs, *no_lease, 1)
        yield from execute(_UPDATE_ENTRY, sender, receiver, version, n, "waiting", 0, "")
    return len(found)


def discard(ids: Sequence[str], rows: Sequence[str] = ()) -> Transaction[int]:
    """Delete the entries that `with_ids` selects, and return how many."""
    selection = with_ids(ids, rows)
    tracks = yield from selection.execute(_SELECTED_TRACKS)
    yield from execute_many(LOCK_TRACK, [tuple(track) for track in tracks])
    deleted = yield from selection.execute(_DELETE_SELECTED)
    for sender, receiver in tracks:
        if not (yield from execute(_NEXT_ENTRIES, sender, receiver, 1)):
            # Delete the empty track here. If no process can deliver to its receiver, nobody else
            # would ever clean it up.
            yield from execute(DELETE_TRACK, sender, receiver)
    return len(deleted)
