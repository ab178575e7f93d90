"""`TrackDelivery`: sends the outbox entries of one track (a sender-receiver pair) in order.

Invariants:

* An entry is deleted only when its message is handled, its broker has it, or its run is stored.
* The next entry is sent only when the one before is delivered or set aside.
* An entry that has failed `MAX_ATTEMPTS` times, counted across all processes, is set aside, and
  reported. So is an entry if `MAX_CRASHES` processes in a row have died while delivering it.
* An unavailable store or broker, or a full mailbox, does not count against the entry. Then the
  attempts continue, with the same growing pauses.
* An entry whose row is damaged, or whose handler raises a declared error, is set aside at once.
* A track never waits in memory. After a failure it is released with a due time, and the process
  that claims it then makes the next attempt.
* A track that is never empty makes way for tracks that wait.

`TimerDelivery` does the same for a timer that is due. A periodic timer is never set aside because
of failed attempts: it must outlast an outage of whatever its handler calls.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final, Protocol, final, override

from effactor._internal.quoting import JOINERS, error_text
from effactor.actors._errors import ActorStopped, MailboxFull
from effactor.programs._errors import RunSuspended
from effactor.topics._errors import Undecodable, Unencodable
from effactor_interpreters.runtime.outbox.limits import DeliveryLimits, is_failing
from effactor_interpreters.runtime.outbox.receivers import DamagedEntry, Receivers, RefusedEntry
from effactor_interpreters.runtime.state.chosen_ids import is_used_id_error
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.storage.errors import StoreFailed
from effactor_interpreters.storage.outbox import entries as outbox
from effactor_interpreters.storage.outbox import timers
from effactor_interpreters.storage.outbox.entries import (
    FailedAttempt,
    HeldTrack,
    OutboxEntry,
    TrackProgress,
)
from effactor_interpreters.storage.outbox.needs import Need
from effactor_interpreters.storage.shareable import Kind, Shareable
from effactor_interpreters.storage.transactions import Transaction

if TYPE_CHECKING:
    from effactor_interpreters.storage.store import Store

MAX_ATTEMPTS: Final = 10
MAX_CRASHES: Final = 20

_PAGE_SIZE: Final = 100
_RECORD_AFTER: Final = 1.0  # seconds of sending after which we save our progress
_LONGEST_STORED_ERROR: Final = 100_000  # in characters
_TURN: Final = 1.0  # seconds after which a track makes way for the receivers of other tracks
_FIRST_PAUSE: Final = 1.0  # seconds before the first retry; the delay doubles each time
_LONGEST_PAUSE: Final = 60.0
_MOST_FAILURES: Final = 7  # we count no further, because the pause has reached its longest
_SLOW_AFTER: Final = 60.0  # warn if one delivery takes more seconds than this
_OLD_AFTER: Final = 60.0  # warn if an entry has waited for more seconds than this


class RelayForDelivery(Protocol):
    """The members of `OutboxRelay` that `TrackDelivery` uses."""

    system: System
    store: Store
    receivers: Receivers
    limits: DeliveryLimits

    def now(self) -> float:
        """Return the Unix time on the database's clock, which leases and timers follow."""
        ...

    def may_send(self, need: Need) -> bool:
        """Return whether this process may send to the receiver that *need* describes.

        The receiver must be reachable, and the process must not be about to exit.
        """
        ...

    def queue_for_retry(self, need: Need, failures: int) -> Need:
        """Return the queue in which a track waits after so many *failures* in a row."""
        ...

    def on_retry_stored(self) -> None:
        """Make sure that a poll finds a track that we have released after a failure."""

    def on_track_released(self, need: Need) -> None:
        """Announce that we have released a track that still has undelivered entries.

        Another process can then claim the track.
        """

    def look_for_tracks(self) -> None:
        """Poll for tracks, such as timers, that are due or will be soon."""

    async def write[A](self, make: Callable[[], Transaction[A]]) -> A | None:
        """Run a transaction. Retry while the store is unavailable, but only until the shutdown."""
        ...

    def age_of(self, due: float) -> float:
        """Return for how many seconds something has been due while this relay ran."""
        ...

    def may_report(self, subject: str) -> bool:
        """Return whether to log about *subject* now, which is so once in a few minutes."""
        ...


class TrackDelivery:
    """Delivers a track's entries while this process holds the track's lease.

    Attributes:
        track: The track, with its lease.
        need: The decoded `needs` of the track.
        stored_at: When the message that we have sent last was stored, on the database's clock.
    """

    _kind_of_writes = Kind.ADVANCE_TRACK

    def __init__(self, track: HeldTrack, relay: RelayForDelivery) -> None:
        self.track: HeldTrack = track
        self._relay = relay
        self._system = relay.system
        self.need: Need = Need.of(track.needs)
        self.stored_at: float | None = None
        # If a process has crashed while delivering this track, save progress after every entry.
        # If another crash follows, we then know which entry caused it.
        self._page_size = 1 if track.crashes else _PAGE_SIZE
        self._failures = self.need.failure_count  # of the first entry, in a row
        # The entry that is being sent. Cleared once we have warned that it is slow.
        self._sending: OutboxEntry | None = None
        self._sending_since = 0.0
        self._began_at = self._system.clock()

    async def run(self) -> None:
        """Deliver entries until one fails, none is left, we lose the lease, or we must stop."""
        entries = self.track.entries or await self._advance(TrackProgress())
        while entries:
            progress = await self._send_some(entries)
            has_failed = progress.failed is not None
            limits = self._relay.limits
            limits.on_attempt_ended(self.need, self.track.receiver, has_failed=has_failed)
            # A retry must not delay a shutdown, and the next process need not wait for it.
            if not self._may_send() or (progress.needs_retry and self._system.closing):
                await self._release(progress)
                return
            if progress.needs_retry:
                await self._retry_later(progress)
                self._relay.on_retry_stored()
                return
            if self._must_make_way():
                await self._make_way(progress)
                return
            entries = await self._advance(progress)

    def report_if_slow(self) -> None:
        """Warn once if a delivery is taking too long: the receiver hangs, or has stashed it."""
        entry = self._sending
        if entry is None or self._system.clock() < self._sending_since + _SLOW_AFTER:
            return
        self._sending = None
        self._warn_of_wait(entry)

    def _warn_of_wait(self, entry: OutboxEntry) -> None:
        text = (
            "%s has waited %d s for %s to take %s, and sends it nothing else meanwhile; "
            "a handler of the receiver is probably slow or hangs, and `system.dump()` or "
            "`kill -USR1` under `serve()` shows where; or the receiver has stashed the message"
        )
        track = self.track
        if self._relay.may_report(f"slow {track.receiver}"):
            self._system.log.warning(text, track.sender, _SLOW_AFTER, track.receiver, entry.id)

    def _report_if_old(self, entry: OutboxEntry) -> None:
        """Warn of a backlog. One line stands for a whole class, which may have many receivers."""
        age = self._relay.age_of(entry.at)
        if age >= _OLD_AFTER and self._relay.may_report(f"old {self.need.name}"):
            text = (
                "the outbox of %s has a backlog: %s of %s for %s has waited %d s; "
                "`effactor outbox list` shows what waits"
            )
            path = self._relay.store.path
            track = self.track
            self._system.log.warning(text, path, entry.id, track.sender, track.receiver, age)

    # ------------------------------------------------------------ sending outbox entries

    def _may_send(self) -> bool:
        return self._relay.may_send(self.need)

    def _must_make_way(self) -> bool:
        """Return whether other tracks may be waiting for the room that this one takes."""
        limits = self._relay.limits
        if self._system.closing:
            return False
        if is_failing(self.need):
            return True  # its further entries belong with those of the healthy tracks
        # We could not claim this track again while its group is full, so a quick one finishes.
        has_had_turn = self._system.clock() >= self._began_at + _TURN
        if limits.is_group_full(self.need) and has_had_turn:
            return True
        return limits.is_receiver_full(self.need, self.track.receiver)

    async def _make_way(self, progress: TrackProgress) -> None:
        """Save *progress*, and leave the remaining entries for a later claim."""
        needs = self.need.with_failures(0).text if self.need.failures else None
        release = partial(outbox.release, self.track, progress, self._relay.now(), needs)
        if await self._write(release):
            self._relay.look_for_tracks()

    async def _retry_later(self, progress: TrackProgress) -> None:
        """Save *progress*, and release the track until its next attempt is due."""
        failures = min(self._failures + 1, _MOST_FAILURES)
        due = self._relay.now() + min(_FIRST_PAUSE * 2 ** (failures - 1), _LONGEST_PAUSE)
        needs = self._relay.queue_for_retry(self.need, failures).text
        await self._write(partial(outbox.release, self.track, progress, due, needs))

    async def _send_some(self, entries: Sequence[OutboxEntry]) -> TrackProgress:
        """Send entries in order, until one fails or it is time to save our progress."""
        if entries[0].damage:
            reason = outbox.describe_damage(entries[0].damage)
            return TrackProgress((), self._set_aside(entries[0], 0, reason))
        if self.track.crashes >= MAX_CRASHES:
            reason = f"{self.track.crashes} processes have died while they delivered it"
            return TrackProgress((), self._set_aside(entries[0], entries[0].attempts, reason))
        delivered: list[OutboxEntry] = []
        deadline = self._system.clock() + _RECORD_AFTER
        for entry in entries:
            if entry.damage or not self._may_send():
                break
            self._sending = entry
            self._sending_since = self._system.clock()
            try:
                await self._send(entry)
            except DamagedEntry as error:
                failed = self._set_aside(entry, entry.attempts, str(error))
                return TrackProgress(delivered, failed)
            except RefusedEntry as error:
                failed = self._set_aside(entry, entry.attempts + 1, str(error))
                whole = error.reason_with(_stored_text(error.error))
                return TrackProgress(delivered, failed._replace(error=whole))
            except Exception as error:
                return TrackProgress(delivered, self._failed(entry, error))
            finally:
                self._sending = None
            self._failures = 0
            delivered.append(entry)
            if self._system.clock() >= deadline:
                break
        return TrackProgress(delivered)

    async def _send(self, entry: OutboxEntry) -> None:
        self.stored_at = entry.at
        try:
            await self._relay.receivers.send(self.need, entry.body, self._relay.now())
        except Exception:
            self._report_if_old(entry)
            raise
        self._report_if_old(entry)  # only now, because it has also waited in the mailbox

    def _failed(self, entry: OutboxEntry, error: Exception) -> FailedAttempt:
        reason = error_text(error)
        whole = _stored_text(error)
        if is_used_id_error(error):
            return self._set_aside(entry, entry.attempts + 1, reason)._replace(error=whole)
        attempts = entry.attempts + 1 if self._is_due_to_entry(error) else entry.attempts
        if attempts >= MAX_ATTEMPTS and self.need.timer != "periodic":
            history = f"{attempts} attempts have failed, the last with "
            failed = self._set_aside(entry, attempts, history + reason)
            return failed._replace(error=history + whole)
        self._system.log.warning("%s, and will retry: %s", self._describe_failure(entry), reason)
        return FailedAttempt(entry, attempts, whole, is_last=False)

    def _describe_failure(self, entry: OutboxEntry) -> str:
        return f"{self.track.sender} has not delivered {entry.id} to {self.track.receiver}"

    def _is_due_to_entry(self, error: Exception) -> bool:
        """Return whether the entry itself caused *error*, rather than an outage or a shutdown."""
        if self._system.closing:
            return False
        # For a topic, blame the entry only for errors that a bad message is known to cause. We
        # cannot test for outage errors instead, because they differ between brokers.
        if self.need.kind == "topic":
            return isinstance(error, Undecodable | Unencodable | TypeError | ValueError)
        if isinstance(error, ActorStopped):
            return error.delivered
        return not isinstance(error, StoreFailed | MailboxFull | RunSuspended | ConnectionError)

    def _set_aside(self, entry: OutboxEntry, attempts: int, reason: str) -> FailedAttempt:
        self._failures = 0
        text = (
            "%s, and sets it aside in the outbox of %s: %s; "
            "fix the cause, and run `effactor outbox retry`"
        )
        path = self._relay.store.path
        self._system.log.error(text, self._describe_failure(entry), path, reason)
        body = "" if entry.damage == "body" else entry.body
        self._relay.receivers.dead_letter(self.need, body, reason)
        return FailedAttempt(entry, attempts, reason, is_last=True)

    # ------------------------------------------------------------ storing the delivery progress

    async def _advance(self, progress: TrackProgress) -> list[OutboxEntry]:
        """Save *progress*, and return the next entries."""
        advance = partial(outbox.advance, self.track, progress, self._page_size)
        if not progress.is_empty:
            self.track = self.track._replace(crashes=0, entries=())
        return await self._write(advance) or []

    async def _write[A](self, make: Callable[[], Transaction[A]]) -> A | None:
        """Run a transaction that touches only the rows of this track."""
        key = (self.track.sender, self.track.receiver)
        return await self._relay.write(Shareable(self._kind_of_writes, key, make))

    async def _release(self, progress: TrackProgress) -> None:
        release = partial(outbox.release, self.track, progress, self._relay.now())
        with suppress(StoreFailed):  # if the release fails, the lease simply expires
            if not await self._relay.store.database.write(release, is_repeatable=True):
                return
        self._relay.on_track_released(self.need)


@final
class UnclaimedDelivery(TrackDelivery):
    """Makes dead letters of the entries for a run that was in the memory of a dead process."""

    @override
    def _may_send(self) -> bool:
        return not self._system.closing


@final
class TimerDelivery(TrackDelivery):
    """Makes one attempt to deliver a timer that is due, and stores when it is due next.

    Rejected: storing the next tick in the handler's commit. A middleware that skips the handler
    once, or swallows its error, would end the timer.
    """

    _kind_of_writes = Kind.ADVANCE_TIMER
    # When the handler of a periodic timer began, on the database's clock, if the actor has told us.
    handled_at: float | None = None
    _interval: float | None = None  # set when the tick of a periodic timer has been handled

    @override
    async def run(self) -> None:
        """Deliver the timer's message, unless the timer has changed since we claimed it."""
        for entry in await self._advance(TrackProgress()):
            progress = await self._send_some([entry])
            if self._interval is not None:
                intervals = self._intervals_to_next_tick(entry.at, self._interval)
                due = entry.at + intervals * self._interval
                await self._write(
                    partial(timers.schedule_next_tick, self.track, entry.id, intervals, due)
                )
            elif progress.needs_retry and not self._system.closing:
                await self._retry_later(progress)
            else:
                # If this process or its actor has stopped, the timer has not failed, and stays
                # ahead of later timers and messages. The time of a damaged entry is of no use.
                progress = TrackProgress() if progress.needs_retry else progress
                due = self._relay.now() if entry.damage else entry.at
                await self._write(partial(outbox.release, self.track, progress, due))
        self._relay.look_for_tracks()  # the actor's next timer has had to wait for this one

    @override
    async def _send(self, entry: OutboxEntry) -> None:
        self._report_if_old(entry)
        sender = self.track.sender
        self._interval = await self._relay.receivers.send_timer(self.need, sender, entry)

    @override
    def _describe_failure(self, entry: OutboxEntry) -> str:
        name = self.track.receiver.removeprefix(outbox.TIMER_PREFIX)
        return f"{self.track.sender} has failed to handle its timer {name!r}"

    @override
    def _warn_of_wait(self, entry: OutboxEntry) -> None:
        text = "%s has not finished its %s after %d s, and its other timers wait meanwhile"
        self._system.log.warning(text, self.track.sender, self.track.receiver, _SLOW_AFTER)

    def _intervals_to_next_tick(self, due: float, interval: float) -> int:
        """Count the intervals from *due* to the first tick after the handler began.

        So one call of the handler stands for all ticks that were missed, whatever has delayed it.
        """
        handled_at = self._relay.now() if self.handled_at is None else self.handled_at
        return 1 + int(max(0.0, (handled_at - due) // interval))


def _stored_text(error: Exception) -> str:
    """Return the text of *error* for its entry. The log and the dead letter get a shorter one."""
    return error_text(error, _LONGEST_STORED_ERROR, keep=JOINERS)
