"""`DeliveryLimits`: bounds the tracks in a relay's memory, so that no receiver uses up all room.

Each receiver has a limit of its own. A track that finds its receiver at that limit moves to the
receiver's *backlog*, which is a separate queue in the database: see `Need.backlog_of`. So a poll
finds the tracks of other receivers without reading the backlog, however long that is.

The second limit is on how many receivers of one *group* we claim tracks for. A group is a class
of virtual actors, or all other receivers of one kind. Timers form groups of their own, in which
the actor is the receiver. This limit keeps us from starting a million actors after a downtime. It
does not apply to our own commits, because their receivers are in memory already.

So very many slow actors of one virtual class can delay the messages and timers of that whole class.
All spawned actors count as one class.

A claim takes a whole batch, so it can exceed a limit by that much. That keeps claims rare. It also
lets a backlog go first, because a new track begins only below the limit.

A track that has failed twice in a row is *failing*. Such tracks form groups of their own, so
they take no room from healthy senders. A receiver has few places for them, and each failure makes
their backlog rest. That bounds the load of an outage, however many senders it has. A success causes
no rest and adds a place, so the backlog drains at full speed when the receiver is back. We never
guess whether the receiver or the message is at fault: each message gets its first two attempts.

Two kinds of tracks do not count:

* A track whose message the receiver has stashed. The message that ends the stashing might
  otherwise wait in the backlog for ever.
* A track to a broker in memory. From a backlog, another process could claim it, and our
  subscribers would never get its messages.

Rejected: one limit for the whole relay, or for each `Need`. A slow receiver fills it, and then
holds up all others, or all others of its class.

Rejected: letting a failed track keep its place during its pause. That bounds the load too, but a
hundred messages that always fail then shut out all other senders.
"""

from collections.abc import Callable
from itertools import takewhile
from typing import TYPE_CHECKING, Final, NamedTuple, final

from effactor.topics._broker import BrokerBackend
from effactor_interpreters.storage.outbox.needs import Need
from effactor_interpreters.storage.outbox.track_keys import backlog_name

if TYPE_CHECKING:
    from effactor_interpreters.storage.outbox.entries import HeldTrack

CLAIMED_AT_ONCE: Final = 100
MAX_TRACKS_OF_RECEIVER: Final = 100
MAX_RECEIVERS_OF_GROUP: Final = 1000
FAILING_TRACKS_OF_RECEIVER: Final = 10
"""The places that a receiver has for failing tracks, until one of them succeeds."""
FAILURES_PER_SECOND: Final = 10
"""How often the failing tracks of one receiver may fail again, on average, in one process."""

_FAILING_AFTER: Final = 2  # failures in a row
_FORGET_PACE_AFTER: Final = 60.0  # seconds


def is_for_broker_in_memory(need: Need) -> bool:
    return need.kind == "topic" and need.name == BrokerBackend.messaging_system


def is_failing(need: Need) -> bool:
    """Return whether the tracks with this *need* share their receiver's places for retries."""
    if need.timer or is_for_broker_in_memory(need):
        return False
    return need.failure_count >= _FAILING_AFTER


class _Group(NamedTuple):
    kind: str
    virtual_class: str
    is_of_timers: bool
    is_failing: bool

    @classmethod
    def of(cls, need: Need) -> _Group:
        virtual_class = need.name if need.kind == "virtual" else ""
        return cls(need.kind, virtual_class, bool(need.timer), is_failing(need))


class _Pace(NamedTuple):
    """How many failing tracks of one receiver we may deliver at once, and from when."""

    places: int
    rests_until: float


def _receiver_of(need: Need, track: HeldTrack) -> str:
    return backlog_name(track.sender if need.timer else track.receiver)


def _key_of(track: HeldTrack) -> str:
    """Identify a delivery. A track can be claimed again before its last delivery has ended."""
    return f"{track.holder} {track.sender} {track.receiver}"


@final
class DeliveryLimits:
    """Counts the tracks that a relay is delivering, by group and by receiver."""

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._groups: dict[_Group, dict[str, set[str]]] = {}
        self._paces: dict[tuple[_Group, str], _Pace] = {}  # the least recently changed first

    def _receivers(self, need: Need) -> dict[str, set[str]]:
        return self._groups.get(_Group.of(need), {})

    def _count(self, need: Need, receiver: str) -> int:
        return len(self._receivers(need).get(backlog_name(receiver), ()))

    def _pace(self, need: Need, receiver: str) -> _Pace:
        first_pace = _Pace(FAILING_TRACKS_OF_RECEIVER, self._clock())
        return self._paces.get((_Group.of(need), backlog_name(receiver)), first_pace)

    def _rest(self, need: Need, receiver: str) -> float:
        return max(0.0, round(self._pace(need, receiver).rests_until - self._clock(), 6))

    def _free_places(self, need: Need, receiver: str) -> int:
        return self._pace(need, receiver).places - self._count(need, receiver)

    def _has_room_for_batch(self, need: Need, receiver: str) -> bool:
        """Return whether half of the places for failing tracks are free. It keeps claims rare."""
        return self._free_places(need, receiver) >= self._count(need, receiver)

    def add(self, need: Need, track: HeldTrack) -> None:
        """Count a track whose delivery begins."""
        if is_for_broker_in_memory(need):
            return
        receivers = self._groups.setdefault(_Group.of(need), {})
        receivers.setdefault(_receiver_of(need, track), set()).add(_key_of(track))

    def remove(self, need: Need, track: HeldTrack) -> bool:
        """Stop counting a track, if we do. Return whether that has made room for a claim."""
        receivers = self._receivers(need)
        receiver = _receiver_of(need, track)
        tracks = receivers.get(receiver, set())
        if _key_of(track) not in tracks:
            return False
        tracks.remove(_key_of(track))
        if not tracks:
            del receivers[receiver]
        if is_failing(need):
            return self._has_room_for_batch(need, receiver)
        if tracks:
            return len(tracks) == MAX_TRACKS_OF_RECEIVER
        return len(receivers) == MAX_RECEIVERS_OF_GROUP - 1

    def on_attempt_ended(self, need: Need, receiver: str, *, has_failed: bool) -> None:
        """Slow down the failing tracks of a receiver after a failure, or else speed them up."""
        if not is_failing(need):
            return
        now = self._clock()
        pace = self._pace(need, receiver)
        rests_until = max(pace.rests_until, now)
        if has_failed:
            pace = _Pace(FAILING_TRACKS_OF_RECEIVER, rests_until + 1 / FAILURES_PER_SECOND)
        else:
            pace = _Pace(min(pace.places + 1, MAX_TRACKS_OF_RECEIVER), rests_until)
        paces = self._paces
        changed = (_Group.of(need), backlog_name(receiver))
        paces.pop(changed, None)
        paces[changed] = pace
        old = takewhile(lambda each: paces[each].rests_until + _FORGET_PACE_AFTER < now, paces)
        for key in list(old):
            del paces[key]

    def may_begin(self, need: Need, track: HeldTrack) -> bool:
        """Return whether we deliver a track that we hold, or else move it to its backlog."""
        if need.backlog_of or need.timer:
            return True
        if is_failing(need):
            # Each recent failure still takes a place. So a few senders need no backlog.
            recent_failures = self._rest(need, track.receiver) * FAILURES_PER_SECOND
            return self._free_places(need, track.receiver) > recent_failures
        return self._count(need, track.receiver) < MAX_TRACKS_OF_RECEIVER

    def rest_of(self, need: Need) -> float:
        """Return for how many more seconds we claim no track with this *need*."""
        return self._rest(need, need.backlog_of)

    def claim_size(self, need: Need) -> int:
        """Return how many more tracks with this *need* there is room for in one claim."""
        receiver = backlog_name(need.backlog_of)
        if receiver not in self._receivers(need) and self.is_group_full(need):
            return 0
        if receiver and is_failing(need):
            has_room = self._has_room_for_batch(need, receiver)
            return self._free_places(need, receiver) if has_room else 0
        return 0 if self.is_receiver_full(need, receiver) else CLAIMED_AT_ONCE

    def is_receiver_full(self, need: Need, receiver: str) -> bool:
        """Return whether a backlog of this receiver would have to wait."""
        return self._count(need, receiver) > MAX_TRACKS_OF_RECEIVER

    def is_group_full(self, need: Need) -> bool:
        """Return whether a further receiver of this group would have to wait for a claim."""
        return len(self._receivers(need)) >= MAX_RECEIVERS_OF_GROUP
