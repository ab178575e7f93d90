"""`RenewalsInBlocks`: renews the leases of repeated handlers while the event loop is blocked.

A handler that blocks the loop loses its lease, and runs again. Each loss doubles the time for which
it may block, so that it is stored in the end. A `LeaseThread` sends the renewals.

Invariants:

* The stored lease is never longer than usual. The thread dies or pauses with its process, so the
  wait for a killed holder does not grow with its losses.
* The thread stops renewing a lease when the loop has been blocked for that lease's time.
* The thread ends with its last lease, and connects only once the loop is blocked.

Rejected: storing a longer lease. On a file or behind a pooler, a waiter cannot tell a blocked
holder from a dead one, and would wait for minutes.
"""

import asyncio
import threading
import time
from contextlib import suppress
from functools import partial
from typing import Final, final

from effactor._internal.shown_errors import get_logger
from effactor_interpreters.storage import actor_leases
from effactor_interpreters.storage.actor_leases import LeaseTerms
from effactor_interpreters.storage.database import Database
from effactor_interpreters.storage.errors import StoreFailed
from effactor_interpreters.storage.lease_thread import LeaseThread
from effactor_interpreters.storage.loop_time import LoopTimeout
from effactor_interpreters.storage.postgres.database import ServerIsFull

_LOG: Final = get_logger("effactor.actor")


@final
class RenewalsInBlocks:
    """Renews leases in one database every *interval* seconds, each time within *timeout*."""

    def __init__(self, database: Database, interval: float, timeout: float) -> None:
        self._database = database
        self._interval = interval
        self._timeout = timeout
        self._lock = threading.Lock()  # guards the next two attributes
        self._longest_blocks: dict[LeaseTerms, float] = {}
        self._is_running = False
        self._loop_ran_at = time.monotonic()

    # ------------------------------------------------------------ called on the event loop

    def add(self, lease: LeaseTerms, longest_block: float) -> None:
        """Let *lease* outlast a block of the event loop of up to *longest_block* seconds."""
        self.on_loop_ran()
        # If the process gets no thread or no loop, the lease only lasts as long as any other.
        with self._lock, suppress(RuntimeError, OSError):
            self._longest_blocks[lease] = longest_block
            if not self._is_running:
                thread = LeaseThread(self._database, _LOG)
                thread.start(partial(self._keep_renewing, thread))
                self._is_running = True

    def remove(self, lease: LeaseTerms) -> None:
        with self._lock:
            self._longest_blocks.pop(lease, None)

    def on_loop_ran(self) -> None:
        self._loop_ran_at = time.monotonic()

    # ------------------------------------------------------------ called in the thread

    async def _keep_renewing(self, thread: LeaseThread) -> None:
        while (leases := self._leases_to_renew()) is not None:
            if leases:
                backend = self._database.hints.backend
                renew = partial(actor_leases.renew, leases, leases[0].seconds, backend)
                # If a lease ends because of an error, its commit finds that out and reports it.
                with suppress(StoreFailed, ServerIsFull, TimeoutError), LoopTimeout(self._timeout):
                    await thread.write_on_own_connection(renew, is_one_statement=True)
            await asyncio.sleep(self._interval)

    def _leases_to_renew(self) -> list[LeaseTerms] | None:
        """Return the leases that the event loop has failed to renew, or None if we must end."""
        blocked_for = time.monotonic() - self._loop_ran_at
        with self._lock:
            blocks = self._longest_blocks
            for lease in [each for each in blocks if blocked_for + each.seconds > blocks[each]]:
                del blocks[lease]
            if not blocks:
                self._is_running = False
                return None
            return list(blocks) if blocked_for > 2 * self._interval else []
