"""SQL for the timers of persistent actors.

A timer is an outbox track with one entry. The track has no holder, and its `expires` is the
time at which the timer is due. So the poll that finds abandoned tracks also finds due timers,
and timers that are not due cost it nothing.

Invariants:

* Only an actor's commit sets or cancels its timers. So whoever holds the actor's lease, and finds
  the entry of a message, knows that the timer was neither replaced nor cancelled.
* Each tick has a new id, which is the id of its message. So the actor's stored reply keeps a tick
  from being applied twice.
* The ids of a periodic timer count its intervals, also those that were missed. So after a restore
  of the database, a tick has the id that it had before, and a later tick has no lost tick's id.
* The timers of one actor are claimed one at a time, the earliest first. So they ring in order after
  a downtime, and one actor's backlog does not delay other actors.
* Due times are on the database's clock. The clock of a process only measures how much of a delay
  has passed before the commit.
* As in entries.py, a transaction locks a track's row before it changes the entry.
"""

import re
from operator import attrgetter
from typing import Final, NamedTuple
from zlib import crc32

from effactor_interpreters.storage.outbox import entries as outbox
from effactor_interpreters.storage.outbox.entries import TIMER_PREFIX, HeldTrack, OutboxEntry
from effactor_interpreters.storage.outbox.message_secrets import with_secret_of
from effactor_interpreters.storage.outbox.needs import is_need
from effactor_interpreters.storage.outbox.track_keys import texts_to_store
from effactor_interpreters.storage.transactions import Transaction, as_key, execute, execute_many

_ID: Final = re.compile(r"timer-(\w{8})-(\w{0,16})-([0-9a-f]{32})")

_SET_TRACK: Final = """
    INSERT INTO effactor_channels (sender, receiver, needs, holder, expires, length)
    VALUES ($1, $2, $3, '', {CLOCK $4} + $5, 1)
    ON CONFLICT (sender, receiver) DO UPDATE
    SET needs = $3, holder = '', expires = excluded.expires, crashes = 0
    RETURNING expires
"""
_MOVE_TRACK: Final = """
    UPDATE effactor_channels SET needs = $3, holder = '', expires = $4, crashes = 0
    WHERE sender = $1 AND receiver = $2
"""
_DELETE_ENTRY: Final = "DELETE FROM effactor_outbox WHERE sender = $1 AND receiver = $2"
_OF_ACTOR: Final = f"sender = $1 AND {outbox.IN_RANGE_OF_TIMERS}"
_DELETE_ALL_TRACKS: Final = f"DELETE FROM effactor_channels WHERE {_OF_ACTOR}"  # noqa: S608 - of constants
_DELETE_ALL_ENTRIES: Final = f"DELETE FROM effactor_outbox WHERE {_OF_ACTOR}"  # noqa: S608 - of constants
_REFRESH_TRACK: Final = """
    UPDATE effactor_channels SET needs = $3 WHERE sender = $1 AND receiver = $2
"""
_READ_EQUAL_ENTRY: Final = """
    SELECT needs, body FROM effactor_outbox
    WHERE sender = $1 AND receiver = $2 AND state <> 'set_aside' AND {POSITION}(id, $3) = 1
"""
_REFRESH_ENTRY: Final = """
    UPDATE effactor_outbox SET needs = $3, body = $4 WHERE sender = $1 AND receiver = $2
"""
_MOVE_TO_NEXT_TICK: Final = """
    UPDATE effactor_outbox SET id = $4, at = $5, attempts = 0, error = ''
    WHERE sender = $1 AND receiver = $2 AND id = $3 AND state = 'waiting' RETURNING needs
"""
_LAST_DUE: Final = "SELECT max(expires) FROM effactor_channels WHERE receiver LIKE $1"
_DUE_BETWEEN: Final = """
    SELECT sender, receiver, id FROM effactor_channels JOIN effactor_outbox USING (sender, receiver)
    WHERE receiver LIKE $1 AND expires BETWEEN $2 AND $3 ORDER BY sender, receiver LIMIT 1
"""
# The `expires` of a timer that is being delivered is the end of its lease, which is at most so many
# seconds away. With that bound, the index skips the later timers.
_LONGEST_LEASE: Final = 10


def is_due(actor: str, now: str) -> str:
    """Return the condition that `channel` is a due timer of an actor. The arguments are SQL."""
    return f"""channel.sender = {actor} AND channel.receiver LIKE '{TIMER_PREFIX}%'
        AND channel.expires <= {now} + {_LONGEST_LEASE}
        AND (channel.holder <> '' OR channel.expires <= {now})"""


# One crash may have had any cause. After more, only the outbox tries, because it counts them.
_DUE_TRACKS: Final = f"""
    SELECT receiver, needs FROM effactor_channels AS channel
    WHERE {is_due("$1", "CAST($2 AS float8)")} AND crashes <= 1 ORDER BY expires, receiver
"""  # noqa: S608 - of constants
_UNHANDLED_ENTRY: Final = f"""
    SELECT version, n, id, body, attempts, at FROM effactor_outbox AS entry
    WHERE sender = $1 AND receiver = $2 AND state <> 'set_aside' AND error = ''
        AND {outbox.DAMAGED_COLUMN} = '' AND NOT EXISTS (
            SELECT 1 FROM effactor_replies WHERE name = $1 AND id = entry.id {{FOR_EACH_ROW}}
        )
"""  # noqa: S608 - of constants
_FIND_ENTRY: Final = "SELECT 1 FROM effactor_outbox WHERE id = $1 AND sender = $2"


class TimerId(NamedTuple):
    """The parts of the id of a timer's message.

    The id is the only mark of such a message, because it survives every kind of mailbox.

    Attributes:
        owner: A checksum of the actor's path. A handler may pass its id on to another actor, for
            which that is an ordinary message.
        schedule: A digest of the interval and the message. It is empty unless the timer recurs.
        tick: A unique id of 32 digits.
    """

    owner: str
    schedule: str
    tick: str

    @classmethod
    def new(cls, path: str, digest: str, tick: str) -> TimerId:
        return cls(_checksum(path), digest[:16], tick)

    @classmethod
    def parse(cls, message_id: str) -> TimerId | None:
        match = _ID.fullmatch(message_id)
        return None if match is None else cls(*match.groups())

    @property
    def text(self) -> str:
        return f"timer-{self.owner}-{self.schedule}-{self.tick}"

    def after(self, intervals: int) -> TimerId:
        """Return the id of the tick that is so many *intervals* later."""
        number = (int(self.tick, 16) + intervals) % 16**32
        return self._replace(tick=f"{number:032x}")

    def belongs_to(self, path: str) -> bool:
        return self.owner == _checksum(path)


def _checksum(path: str) -> str:
    return f"{crc32(as_key(path).encode()):08x}"


class NewTimer(NamedTuple):
    """A timer to store.

    *due* is a Unix time on the clock of this process. *needs* and *body* are as in a `NewEntry`.
    """

    name: str
    due: float
    id: TimerId
    needs: str
    body: str


class CancelledTimer(NamedTuple):
    """The name of a timer to delete, if it exists."""

    name: str


type TimerChange = NewTimer | CancelledTimer


def apply(actor: str, version: int, change: TimerChange, now: float) -> Transaction[None]:
    """Set or cancel a timer, in the commit that gives the *actor* this *version*.

    *now* is the Unix time on the clock of this process.
    """
    given_needs = change.needs if isinstance(change, NewTimer) else ""
    receiver, needs = yield from texts_to_store(
        actor, TIMER_PREFIX + as_key(change.name), given_needs
    )
    track = (actor, receiver)
    if isinstance(change, CancelledTimer):
        yield from execute(outbox.DELETE_TRACK, *track)
        yield from execute(_DELETE_ENTRY, *track)
        return
    if change.id.schedule:
        # An equal periodic timer keeps its schedule, or daily deploys would put off a weekly job.
        # It keeps its secret too, so that its ticks send the same ids after a restore.
        # We still store it again if it differs, because it may outlive the old names of classes.
        any_tick = change.id._replace(tick="").text
        yield from execute(_REFRESH_TRACK, *track, needs)
        for old_needs, old_body in (yield from execute(_READ_EQUAL_ENTRY, *track, any_tick)):
            body = with_secret_of(old_body, change.body)
            if (needs, body) != (old_needs, old_body):
                yield from execute(_REFRESH_ENTRY, *track, needs, body)
            return
    [[due]] = yield from execute(_SET_TRACK, *track, needs, now, change.due - now)
    yield from execute(_DELETE_ENTRY, *track)
    entry = (version, 0, change.id.text, due, needs, change.body)
    yield from execute(outbox.ADD_ENTRY, *track, *entry)


def cancel_all(actor: str) -> Transaction[None]:
    """Delete each timer of an actor, even if it is being delivered or was set aside."""
    yield from execute(_DELETE_ALL_TRACKS, actor)
    yield from execute(_DELETE_ALL_ENTRIES, actor)


def is_set(actor: str, message_id: str) -> Transaction[bool]:
    """Return whether the timer that has sent a message was neither replaced nor cancelled."""
    return bool((yield from execute(_FIND_ENTRY, message_id, actor)))


def overdue(actor: str, now: float) -> Transaction[list[OutboxEntry]]:
    """Return an actor's due timers, without those that were handled or have failed, in order."""
    tracks = yield from execute(_DUE_TRACKS, actor, now)
    intact = [(actor, receiver) for receiver, needs in tracks if is_need(needs)]
    rows = yield from execute_many(_UNHANDLED_ENTRY, intact)
    return sorted((OutboxEntry(*row) for row in rows), key=attrgetter("at"))


def schedule_next_tick(
    track: HeldTrack, delivered: str, intervals: int, due: float
) -> Transaction[None]:
    """Replace the tick with the id *delivered* by the one that is so many *intervals* later.

    Do nothing if the timer has changed.
    """
    last_id = TimerId.parse(delivered)
    assert last_id is not None
    next_id = last_id.after(intervals).text
    key = (track.sender, track.receiver)
    yield from execute(outbox.LOCK_TRACK, *key)
    for [needs] in (yield from execute(_MOVE_TO_NEXT_TICK, *key, delivered, next_id, due)):
        yield from execute(_MOVE_TRACK, *key, needs, due)


def last_due() -> Transaction[float | None]:
    """Return the Unix time at which the last timer is due, or None. Only the simulator needs it."""
    rows = yield from execute(_LAST_DUE, f"{TIMER_PREFIX}%")
    due: float | None = rows[0][0]
    return due


class DueTimer(NamedTuple):
    """What a report says about a stored timer. *name* is None if the user has given it none."""

    actor: str
    name: str | None
    recurs: bool


def one_due_between(start: float, end: float) -> Transaction[DueTimer | None]:
    """Return a timer that is due between two Unix times, or None. Only the simulator needs it."""
    rows = yield from execute(_DUE_BETWEEN, f"{TIMER_PREFIX}%", start, end)
    if not rows:
        return None
    actor, receiver, message_id = rows[0]
    timer_id = TimerId.parse(message_id)
    assert timer_id is not None
    name = receiver.removeprefix(TIMER_PREFIX)
    return DueTimer(actor, None if name == timer_id.tick else name, bool(timer_id.schedule))
