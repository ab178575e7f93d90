"""`ChannelDelivery`: sends the entries of one channel, one after the other, and records that.

Invariants:

* An entry is deleted only when its message is handled, its broker has it, or its run is stored.
* The next entry is sent only when the one before is delivered or set aside.
* An entry that has failed `MAX_ATTEMPTS` times, in any processes, is set aside, and reported. So is
  one with which `MAX_CRASHES` processes in a row have died.
* A store or a broker that is away, or a mailbox that is full, is no failure of the entry. Then the
  attempts continue, with the same growing pauses.
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final, Protocol, final

from effactor._internal.quoting import error_text
from effactor.actors._errors import ActorStopped, MailboxFull
from effactor.programs._errors import RunSuspended
from effactor.topics._errors import Undecodable, Unencodable
from effactor_interpreters.runtime.outbox.receivers import Need
from effactor_interpreters.storage import outbox
from effactor_interpreters.storage.errors import StoreFailed
from effactor_interpreters.storage.outbox import ChannelProgress, FailedAttempt

if TYPE_CHECKING:
    from collections.abc import Sequence

    from effactor_interpreters.runtime.outbox.receivers import Receivers
    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.storage.outbox import HeldChannel, OutboxEntry
    from effactor_interpreters.storage.store import Store

MAX_ATTEMPTS: Final = 10
MAX_CRASHES: Final = 20

_ENTRIES_AT_ONCE: Final = 100
_RECORD_AFTER: Final = 1.0  # seconds of sending after which the progress is recorded
_FIRST_PAUSE: Final = 1.0  # seconds between two attempts; each pause is twice the one before
_LONGEST_PAUSE: Final = 60.0
_SLOW_AFTER: Final = 60.0  # seconds after which a delivery that has not ended is reported


class CourierOfChannel(Protocol):
    """What a `ChannelDelivery` needs of a `Courier`."""

    system: System
    store: Store
    receivers: Receivers

    def now(self) -> float:
        """Return the time of leases, in seconds since 1970."""
        ...

    def may_send(self, need: Need) -> bool:
        """Tell whether this process has the receiver of some entries, and the time for them."""
        ...

    async def pause(self, seconds: float) -> None:
        """Sleep, but only until the shutdown begins."""

    def released(self, need: Need) -> None:
        """Learn that a delivery has left entries to whichever process can deliver them."""

    def warn_once(self, subject: str, problem: str) -> None:
        """Log a warning, unless there was one about this subject."""


@final
class ChannelDelivery:
    """The work of the holder of one channel.

    Attributes:
        channel: The channel, with its lease.
    """

    def __init__(self, channel: HeldChannel, courier: CourierOfChannel) -> None:
        self.channel: HeldChannel = channel
        self._courier = courier
        self._system = courier.system
        self._need = Need.of(channel.needs)
        # After a crash each entry is recorded alone, so that further crashes count against theirs.
        self._page_size = 1 if channel.crashes else _ENTRIES_AT_ONCE
        self._pause = 0.0  # seconds before the next attempt; 0 unless the last one has failed
        self._sending: OutboxEntry | None = None  # the entry under way, until it is reported
        self._sending_since = 0.0

    async def run(self) -> None:
        """Deliver until the channel is empty, is another's, or this process cannot continue."""
        entries = self.channel.entries or await self._advance(ChannelProgress())
        while entries:
            progress = await self._send_some(entries)
            if not self._may_send():
                await self._release(progress)
                return
            entries = await self._advance(progress)
            if entries and self._pause:
                await self._courier.pause(self._pause)
                # Meanwhile an operator may have discarded the entry.
                entries = await self._advance(ChannelProgress())

    def report_if_slow(self) -> None:
        """Warn once of an entry whose delivery does not end, as when its receiver stashes it."""
        entry = self._sending
        if entry is None or self._system.clock() < self._sending_since + _SLOW_AFTER:
            return
        self._sending = None
        text = (
            "%s has waited %d s for %s to take %s, and sends it nothing else meanwhile; "
            "a receiver must not stash such a message until a later one of the same sender"
        )
        channel = self.channel
        self._system.log.warning(text, channel.sender, _SLOW_AFTER, channel.receiver, entry.id)

    # ------------------------------------------------------------ sending

    def _may_send(self) -> bool:
        if self._pause and self._system.closing:
            return False  # a shutdown does not wait for another attempt
        return self._courier.may_send(self._need)

    async def _send_some(self, entries: Sequence[OutboxEntry]) -> ChannelProgress:
        """Send entries in order, until one fails or it is time to record them."""
        if self.channel.crashes >= MAX_CRASHES:
            reason = f"{self.channel.crashes} processes have died while they delivered it"
            return ChannelProgress((), self._set_aside(entries[0], entries[0].attempts, reason))
        delivered: list[OutboxEntry] = []
        deadline = self._system.clock() + _RECORD_AFTER
        for entry in entries:
            if not self._may_send():
                break
            self._sending = entry
            self._sending_since = self._system.clock()
            try:
                await self._courier.receivers.send(self._need, entry.body)
            except Exception as error:
                return ChannelProgress(delivered, self._failed(entry, error))
            finally:
                self._sending = None
            self._pause = 0.0
            delivered.append(entry)
            if self._system.clock() >= deadline:
                break
        return ChannelProgress(delivered)

    def _failed(self, entry: OutboxEntry, error: Exception) -> FailedAttempt:
        reason = error_text(error)
        attempts = entry.attempts + 1 if self._is_due_to_entry(error) else entry.attempts
        if attempts >= MAX_ATTEMPTS:
            reason = f"{attempts} attempts have failed, the last with {reason}"
            return self._set_aside(entry, attempts, reason)
        self._pause = min(max(2 * self._pause, _FIRST_PAUSE), _LONGEST_PAUSE)
        text = "%s has not delivered %s to %s, and will retry: %s"
        self._system.log.warning(text, self.channel.sender, entry.id, self.channel.receiver, reason)
        return FailedAttempt(entry, attempts, reason, is_last=False)

    def _is_due_to_entry(self, error: Exception) -> bool:
        """Tell whether an error counts against an entry, unlike one that any entry would meet."""
        if self._system.closing:
            return False
        if self._need.kind == "topic":  # each broker has errors of its own for a server's faults
            return isinstance(error, Undecodable | Unencodable | TypeError | ValueError)
        if isinstance(error, ActorStopped):
            return error.delivered
        return not isinstance(error, StoreFailed | MailboxFull | RunSuspended | ConnectionError)

    def _set_aside(self, entry: OutboxEntry, attempts: int, reason: str) -> FailedAttempt:
        self._pause = 0.0
        text = (
            "%s has not delivered %s to %s, and sets it aside in the outbox of %s: %s; "
            "fix the cause, and run `effactor outbox retry`"
        )
        path = self._courier.store.path
        self._system.log.error(
            text, self.channel.sender, entry.id, self.channel.receiver, path, reason
        )
        self._courier.receivers.dead_letter(self._need, entry.body, reason)
        return FailedAttempt(entry, attempts, reason, is_last=True)

    # ------------------------------------------------------------ recording

    async def _advance(self, progress: ChannelProgress) -> list[OutboxEntry]:
        """Record progress, and return the next entries. It waits while the store is away."""
        store = self._courier.store
        advance = partial(outbox.advance, self.channel, progress, self._page_size)
        if not progress.is_empty:
            self.channel = self.channel._replace(crashes=0, entries=())
        while True:
            try:
                return await store.database.write(advance, is_repeatable=True)
            except StoreFailed as error:
                self._courier.warn_once(f"the outbox of {store.path} waits", error.reason)
                if self._system.closing:
                    return []
            await self._courier.pause(_FIRST_PAUSE)

    async def _release(self, progress: ChannelProgress) -> None:
        release = partial(outbox.release, self.channel, progress, self._courier.now())
        with suppress(StoreFailed):  # then its lease ends
            if not await self._courier.store.database.write(release, is_repeatable=True):
                return
        self._courier.released(self._need)
