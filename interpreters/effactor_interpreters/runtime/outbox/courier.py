"""`Courier`: delivers the outbox of one store.

The process whose commit opens a channel holds it, and delivers its entries at once, one after the
other. Each second a courier renews its leases, and claims the channels whose leases have ended.

In a simulation nothing is polled or renewed, so that it comes to rest. A courier there looks after
a hint, and when the lease of another ends. So a slow delivery may be repeated, as it may anywhere.

Invariants:

* An entry is deleted only when its message is handled, its broker has it, or its run is stored.
* The next entry of a channel is sent only when the one before is delivered or set aside.
* An entry that fails `MAX_ATTEMPTS` times, or with which `MAX_CRASHES` processes have died, is set
  aside, and reported. A store that is away or a mailbox that is full is no such failure.
* An entry whose receiver this process lacks waits for one that has it, and is reported.
* A shutdown delivers for at most `DRAIN_TIMEOUT`. The rest stays for the next process.
"""

from __future__ import annotations

import asyncio
import math
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, Final, final

from effactor._quoting import error_text
from effactor.errors import MailboxFull, RunSuspended, StoreFailed
from effactor_interpreters.runtime.lifecycle.shutdown import ShutdownPhase, shutdown_of
from effactor_interpreters.runtime.lifecycle.shutdown_gate import context_inside
from effactor_interpreters.runtime.outbox.holding import HeldSends
from effactor_interpreters.runtime.outbox.receivers import Need
from effactor_interpreters.runtime.persistence.stores import stores_of
from effactor_interpreters.storage import outbox
from effactor_interpreters.storage.outbox import ChannelLease, ChannelProgress
from effactor_interpreters.storage.sqlite import SqliteDatabase, run_transaction
from effactor_interpreters.storage.urls import is_url

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Coroutine, Sequence

    from effactor_interpreters.runtime.outbox.receivers import Receivers
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.runtime.state.world import TimerHandle
    from effactor_interpreters.storage.outbox import HeldChannel, OutboxEntry
    from effactor_interpreters.storage.store import Store

LEASE: Final = 5.0
"""Seconds after which the channels of a silent process continue elsewhere."""

MAX_ATTEMPTS: Final = 10
MAX_CRASHES: Final = 20

DRAIN_TIMEOUT: Final = 5.0
"""Seconds that a shutdown waits for deliveries, and again for recording them."""

_INTERVAL: Final = 1.0  # seconds between polls, between records of progress, and to a first retry
_LONGEST_PAUSE: Final = 60.0  # seconds between two attempts
_REPORT_AFTER: Final = 10.0  # seconds that entries wait without a receiver; a start takes some
_ENTRIES_AT_ONCE: Final = 100
_MAX_CHANNELS: Final = 1000  # above so many in delivery, no more are claimed
_OPENED: Final = "outbox"  # the topic of the hint that there is a new channel
_PASSING: Final = (StoreFailed, MailboxFull, RunSuspended, ConnectionError)


@final
class Courier:
    """It is a `Deliverer`."""

    def __init__(self, system: System, store: Store, receivers: Receivers) -> None:
        self.receivers: Final = receivers
        self._lacks_receivers = False  # for entries that its last look has found
        self._system = system
        self._store = store
        self._database = store.database
        self._is_polled = store.database.poll_interval != math.inf
        self._deliveries: dict[asyncio.Task[None], HeldChannel] = {}
        self._committing: dict[str, None] = {}  # the holders of commits that are under way
        self._tasks: dict[asyncio.Task[None], None] = {}
        self._timer: TimerHandle | None = None
        self._is_looking = False
        self._must_look = False
        self._is_hinting = False
        # A file has few processes, so a holder from before this one's start is probably dead.
        self._is_first_on_file = not is_url(store.path)
        self._closing = asyncio.Event()
        self._drain_deadline = math.inf
        self._warned: set[str] = set()
        self._database.hints.listen(_OPENED, self._hinted)
        self.look_soon()

    def _now(self) -> float:
        return self._system.world.now().timestamp()

    def _spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        loop: asyncio.AbstractEventLoop = self._system.loop
        task = loop.create_task(work, name="outbox", context=context_inside(self._system))
        self._tasks[task] = None
        task.add_done_callback(self._tasks.pop)
        return task

    def warn_once(self, subject: str, problem: str) -> None:
        """Log a warning, unless there was one about this subject."""
        if subject not in self._warned:
            self._warned.add(subject)
            self._system.log.warning("%s: %s", subject, problem)

    def await_in_background(
        self, work: Awaitable[None], report: Callable[[Exception], None]
    ) -> None:
        """Await work, at the latest in the shutdown, and report what it raises."""

        async def finish() -> None:
            try:
                await work
            except Exception as error:
                report(error)

        self._spawn(finish())

    # ------------------------------------------------------------ commits

    def collect(self, sender: Cell) -> HeldSends:
        """Begin to collect for one run of a handler."""
        return HeldSends(sender, self)

    def new_lease(self) -> ChannelLease:
        """Make the lease for the channels that a commit opens. `deliver` must follow."""
        lease = ChannelLease(self._system.world.identity(), self._now() + LEASE)
        self._committing[lease.holder] = None
        return lease

    def deliver(self, lease: ChannelLease, channels: Sequence[HeldChannel] | None) -> None:
        """Deliver the channels of a commit; None if it has failed, or may have."""
        del self._committing[lease.holder]
        if self._system.is_closed or self._system.loop.is_closed():
            return
        if channels is None or (self._is_polled and self._timer is None):
            self.look_soon()
        for channel in channels or ():
            self._begin(channel)
        if channels != [] and not self._is_polled:
            self._is_hinting = True
            self._database.hints.send(_OPENED)
            self._is_hinting = False

    def _own_holders(self) -> list[str]:
        delivering = (channel.holder for channel in self._deliveries.values())
        return list(dict.fromkeys([*self._committing, *delivering]))

    # ------------------------------------------------------------ the channels of others

    def _hinted(self) -> None:
        if not self._is_hinting:
            self.look_soon()

    def actor_started(self) -> None:
        """Learn that there may be a receiver now for entries that wait."""
        if not self._is_polled and (self._lacks_receivers or self._is_looking):
            self.look_soon()

    def look_soon(self) -> None:
        """Look for channels to claim, without waiting for the next poll."""
        if self._is_empty_in_simulation():
            self._is_first_on_file = False
            self._lacks_receivers = False
            return
        self._must_look = True
        if not self._is_looking and not self._system.closing:
            self._is_looking = True
            self._spawn(self._look_while_asked())

    def _is_empty_in_simulation(self) -> bool:
        """Look without a task, whose events would be in each search and in each report."""
        if self._is_polled or not isinstance(self._database, SqliteDatabase):
            return False
        all_channels = partial(outbox.first_expiries, [])
        return not self._database.apply(partial(run_transaction, all_channels))

    async def _look_while_asked(self) -> None:
        pause = _INTERVAL
        try:
            while self._must_look and not self._system.closing:
                self._must_look = False
                pause = _INTERVAL
                with suppress(StoreFailed):  # the messages and runs that need the store report it
                    pause = await self._look()
        finally:
            self._is_looking = False
        self._cancel_timer()
        is_in_use = bool(self._deliveries) or stores_of(self._system).current is self._store
        if pause != math.inf and is_in_use and not self._system.closing:
            self._timer = self._system.world.call_later(pause, self.look_soon, "poll of the outbox")

    def _cancel_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    async def _look(self) -> float:
        """Renew and claim; return the seconds until the next look."""
        database = self._database
        if self._deliveries and self._is_polled:
            await database.write(
                lambda: outbox.renew(self._own_holders(), self._now() + LEASE),
                is_one_statement=True,
                is_repeatable=True,
            )
        expiries = await database.read(lambda: outbox.first_expiries(self._own_holders()))
        now = self._now()
        expired_by = now + 2 * LEASE if self._is_first_on_file else now
        self._is_first_on_file = False
        self._lacks_receivers = False
        pause = _INTERVAL if self._is_polled else math.inf
        for needs, expires in expiries.items():
            need = Need.of(needs)
            if not self.receivers.meets(need):
                self._lacks_receivers = True
                if expires + _REPORT_AFTER <= now:
                    self._report_waiting(need)
            elif expires > expired_by:
                pause = min(pause, expires - now + 0.001)
            elif len(self._deliveries) < _MAX_CHANNELS and await self._claim(needs, expired_by):
                self._must_look = True
            else:
                pause = min(pause, _INTERVAL)
        return pause

    def _report_waiting(self, need: Need) -> None:
        way_out = "this one shuts down" if self._system.closing else need.way_out()
        self.warn_once(
            f"the outbox of {self._store.path} has entries for {need.name}",
            f"they wait until a process can deliver them; {way_out}",
        )

    async def _claim(self, needs: str, expired_by: float) -> bool:
        lease = self.new_lease()
        channels: list[HeldChannel] = []
        try:
            channels = await self._database.write(
                lambda: outbox.claim(
                    lease, needs, expired_by, self._own_holders(), _ENTRIES_AT_ONCE
                ),
                is_one_statement=True,
            )
        finally:
            del self._committing[lease.holder]
        for channel in channels:
            self._begin(channel)
        return bool(channels)

    # ------------------------------------------------------------ one channel

    def _begin(self, channel: HeldChannel) -> None:
        task = self._spawn(self._deliver(channel))
        self._deliveries[task] = channel
        task.add_done_callback(self._deliveries.pop)

    async def _deliver(self, channel: HeldChannel) -> None:
        """Deliver until the channel is empty, is another's, or this process cannot continue."""
        need = Need.of(channel.needs)
        # After a crash each entry is recorded alone, so that further crashes count against theirs.
        limit = 1 if channel.crashes else _ENTRIES_AT_ONCE
        entries = channel.entries or await self._advance(channel, ChannelProgress(), limit)
        while entries:
            if channel.crashes >= MAX_CRASHES:
                reason = f"{channel.crashes} processes have died while they delivered it"
                progress = self._set_aside(channel, entries[0], reason)
            else:
                progress = await self._send_some(channel, need, entries)
            if progress.last is None or not self._may_send(need):
                await self._release(channel, need, progress)
                return
            entries = await self._advance(channel, progress, limit)
            channel = channel._replace(crashes=0)

    async def _send_some(
        self, channel: HeldChannel, need: Need, entries: Sequence[OutboxEntry]
    ) -> ChannelProgress:
        """Send entries in order until it is time to record them; none if it cannot send."""
        progress = ChannelProgress()
        deadline = self._system.clock() + _INTERVAL
        failures = 0
        position = 0
        while position < len(entries) and self._may_send(need):
            entry = entries[position]
            try:
                await self.receivers.send(need, entry.body)
            except Exception as error:
                if progress.last is not None or self._system.closing or not self._may_send(need):
                    break
                if not isinstance(error, _PASSING):
                    failures += 1
                if failures >= MAX_ATTEMPTS:
                    reason = f"{failures} attempts have failed, the last with {error_text(error)}"
                    return self._set_aside(channel, entry, reason)
                text = "%s has not delivered %s to %s, and will retry: %s"
                self._system.log.warning(
                    text, channel.sender, entry.id, channel.receiver, error_text(error)
                )
                await self._pause(min(_INTERVAL * 2 ** max(failures - 1, 0), _LONGEST_PAUSE))
                continue
            progress = ChannelProgress(entry)
            position += 1
            if self._system.clock() >= deadline:
                break
        return progress

    def _may_send(self, need: Need) -> bool:
        if self._system.closing:
            phase = shutdown_of(self._system).phase
            has_actors = phase in {ShutdownPhase.CLOSING, ShutdownPhase.DRAINING}
            if not has_actors or self._system.clock() >= self._drain_deadline:
                return False
        return self.receivers.meets(need)

    async def _pause(self, seconds: float) -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await self._closing.wait()

    def _set_aside(self, channel: HeldChannel, entry: OutboxEntry, reason: str) -> ChannelProgress:
        text = "%s has not delivered %s to %s, and sets it aside in the outbox of %s: %s"
        self._system.log.error(
            text, channel.sender, entry.id, channel.receiver, self._store.path, reason
        )
        self.receivers.dead_letter(Need.of(channel.needs), entry.body, reason)
        return ChannelProgress(entry, reason)

    async def _advance(
        self, channel: HeldChannel, progress: ChannelProgress, limit: int
    ) -> list[OutboxEntry]:
        """Record progress, and return the next entries. It waits while the store is away."""
        advance = partial(outbox.advance, channel, progress, limit)
        while True:
            try:
                return await self._database.write(advance, is_repeatable=True)
            except StoreFailed as error:
                self.warn_once(f"the outbox of {self._store.path} waits", error.reason)
                if self._system.closing:
                    return []
            await self._pause(_INTERVAL)

    async def _release(self, channel: HeldChannel, need: Need, progress: ChannelProgress) -> None:
        release = partial(outbox.release, channel, progress, self._now())
        with suppress(StoreFailed):  # then its lease ends
            if not await self._database.write(release, is_repeatable=True):
                return
        self._report_waiting(need)
        self._database.hints.send(_OPENED)

    # ------------------------------------------------------------ the shutdown

    def closing(self) -> None:
        """Claim nothing more, and end the pauses between attempts."""
        self._closing.set()
        self._cancel_timer()

    def drain(self) -> Awaitable[object] | None:
        """Return a wait for the deliveries that are under way, if there is time for them."""
        now = self._system.clock()
        self._drain_deadline = min(self._drain_deadline, now + DRAIN_TIMEOUT)
        if not self._deliveries or now >= self._drain_deadline:
            return None
        return asyncio.wait(list(self._deliveries), timeout=self._drain_deadline - now)

    async def finish(self) -> None:
        """Wait until the deliveries are recorded."""
        self._database.hints.stop_listening(_OPENED, self._hinted)
        if self._deliveries:
            await asyncio.wait(list(self._deliveries), timeout=DRAIN_TIMEOUT)
        tasks = list(self._tasks)
        for task in tasks:
            task.cancel()
        if tasks:
            await asyncio.wait(tasks)
