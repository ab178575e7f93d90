"""`Consumer`: delivers a Redis mailbox's entries to an actor one by one, and acknowledges them."""

import asyncio
from asyncio import FIRST_COMPLETED
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from math import inf
from typing import Final, final

from effactor._internal.quoting import error_text, outlined
from effactor._internal.shown_errors import get_logger
from effactor.actors._envelope import MessageKind
from effactor.actors._errors import ActorStopped, AskLost, MessageDropped, Unhandled
from effactor.actors._message import is_declared
from effactor.middleware._repeats import final_drop_of
from effactor.topics._codecs import Codec, Encoded
from effactor.topics._errors import Undecodable
from effactor_interpreters.redis.clients import RETRY_PAUSE, clients_of
from effactor_interpreters.redis.encoding import (
    ReadMessage,
    read_message,
    write_raised,
    write_refusal,
    write_result,
)
from effactor_interpreters.redis.errors import ServerFull
from effactor_interpreters.redis.quarantine import is_suspect
from effactor_interpreters.redis.server import Entry, Reader, StoredReply
from effactor_interpreters.runtime.asking.ask import run_inline
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.dead_letters import (
    FAILED,
    UNDECODABLE,
    UNHANDLED,
    Refusal,
    refuse,
)
from effactor_interpreters.runtime.state.envelope import MessageEnvelope, item_of
from effactor_interpreters.runtime.state.handler_outcomes import log_declared
from effactor_interpreters.runtime.state.replies import settle
from effactor_interpreters.runtime.turns.turn import STOPPED

_log = get_logger("effactor.redis")

_LONGEST_RENEWAL_INTERVAL: Final = 1.0
_FIRST_PAUSE: Final = 0.1
_LONGEST_PAUSE: Final = 10.0
"""The pause after a failed attempt starts at `_FIRST_PAUSE`, and doubles up to this many seconds.
"""


@final
class _Attempt:
    """Receives the outcome of delivering a message to the actor once.

    Attributes:
        ended: Resolved when the outcome is known.
        result: The handler's return value.
        raised: The handler's exception.
        refusal: The error if no handler ran to completion, for example because the actor stopped.
    """

    def __init__(self, ended: asyncio.Future[None]) -> None:
        self.ended = ended
        self.result: object = None
        self.raised: BaseException | None = None
        self.refusal: BaseException | None = None

    def done(self) -> bool:
        return self.ended.done()

    def add_done_callback(self, function: Callable[[object], object]) -> None:
        self.ended.add_done_callback(function)

    def set_result(self, value: object) -> None:
        self.result = value
        settle(self.ended)

    def handler_failed(self, error: BaseException) -> None:
        self.raised = error
        settle(self.ended)

    def set_exception(self, error: BaseException) -> None:
        self.refusal = error
        settle(self.ended)


@final
class Consumer:
    """Reads a mailbox for an actor.

    Args:
        watch_dead_letter: `FailedAsks.watch`, for this mailbox.
        is_only_consumer: Whether this is the actor's only consumer, so messages must stay in order.

    Attributes:
        delivering: The envelope that is being handed to the actor right now. The inbox checks this,
            so that it does not send the message back to Redis.
    """

    def __init__(
        self,
        cell: Cell,
        reader: Reader,
        codec: Codec,
        watch_dead_letter: Callable[[bytes, Callable[[], None]], None],
        *,
        lease: float,
        max_attempts: int,
        is_only_consumer: bool,
    ) -> None:
        self.delivering: MessageEnvelope | None = None
        self._cell = cell
        self._reader = reader
        self._codec = codec
        self._watch_dead_letter = watch_dead_letter
        self._lease = lease
        self._max_attempts = max_attempts
        self._renewal_interval = min(lease / 4, _LONGEST_RENEWAL_INTERVAL)
        self._stopping: asyncio.Future[None] = cell.system.loop.create_future()
        # The consumer's task while it is waiting for an entry. Only then may `stop` cancel it.
        self._idle_task: asyncio.Task[None] | None = None
        # An entry that we have not finished handling. When we stop, we release it so that another
        # actor can take it.
        self._unfinished: Entry | None = None
        # True until we have waited for the entries that this mailbox's previous consumers claimed.
        # To keep the messages in order, we read no new entries before then. Always false if the
        # actor has several consumers.
        self._must_keep_order = is_only_consumer
        self._is_failing = False

    def stop(self) -> None:
        """Stop taking entries. If a handler is running, its entry stays claimed until it ends."""
        if self._stopping.done():
            return
        self._stopping.set_result(None)
        if self._idle_task is not None:
            self._idle_task.cancel()

    async def run(self) -> None:
        """Handle entries until `stop` is called, and then release any unfinished entry."""
        try:
            await self._consume()
        except asyncio.CancelledError:
            task = asyncio.current_task()
            # If the cancellation did not come from `stop`, the event loop is shutting down.
            if task is None or not self._stopping.done():
                await self._reader.close()
                raise
            task.uncancel()
        try:
            await self._reader.leave(self._unfinished)
        except OSError as error:
            text = "%s has stopped, and its last message may come again after its lease: %s"
            _log.warning(text, self._cell.full_path, error)
        finally:
            await self._reader.close()

    async def _consume(self) -> None:
        while not self._stopping.done():
            try:
                entry = await self._take()
                if entry is not None:
                    await self._handle(entry)
            except (OSError, ServerFull) as error:
                self._log_outage(error)
                await asyncio.wait([self._stopping], timeout=RETRY_PAUSE)
            except Exception:
                text = "the mailbox of %s has failed; its message comes again after the lease"
                _log.exception(text, self._cell.full_path)
                await asyncio.wait([self._stopping], timeout=RETRY_PAUSE)

    async def _take(self) -> Entry | None:
        self._idle_task = asyncio.current_task()
        try:
            if self._must_keep_order:
                if self._is_failing:
                    # Recreate the mailbox, in case the server lost it during the outage.
                    await self._reader.join()
                await self._wait_for_earlier_claims()
                self._must_keep_order = False
            entry = await self._reader.take()
        finally:
            self._idle_task = None
        self._is_failing = False
        return entry

    def _log_outage(self, error: Exception) -> None:
        if not self._is_failing:
            text = "%s cannot use its mailbox, and tries again: %s"
            _log.warning(text, self._cell.full_path, error)
        self._is_failing = True

    async def _wait_for_earlier_claims(self) -> None:
        """Wait until each existing claim on an entry is acknowledged, is renewed, or expires.

        One of these claims might be this actor's own, from before a crash. Later messages must not
        overtake the claimed entry.
        """
        ages: dict[bytes, float] = await self._reader.claim_ages()
        while ages and max(ages.values()) < self._lease:
            await asyncio.sleep(self._renewal_interval / 4)
            later = await self._reader.claim_ages()
            ages = {
                position: later[position]
                for position, age in ages.items()
                if later.get(position, 0) > age
            }

    async def _handle(self, entry: Entry) -> None:
        """Deliver an entry to the actor, retrying after failures up to `max_attempts`."""
        try:
            read = read_message(entry, self._codec)
        except Undecodable as error:
            encoded = Encoded(entry.text(b"type"), entry.fields.get(b"data", b""))
            reply = write_raised(entry, encoded, error, self._codec)
            await self._dead_letter(entry, encoded, str(error), UNDECODABLE, reply)
            return
        if entry.attempt > self._max_attempts:
            reason = f"none of its {entry.attempt - 1} attempts has finished"
            lost = AskLost(self._cell.full_path, read.message, f"it is a dead letter: {reason}")
            reply = write_refusal(entry, read.message, lost, self._codec)
            await self._dead_letter(entry, read.message, reason, FAILED, reply)
            return
        pause = _FIRST_PAUSE
        is_done = await self._try_first(entry, read)
        while not is_done:
            await self._keep_claim(entry, self._stopping, pause)
            pause = min(2 * pause, _LONGEST_PAUSE)
            if self._stopping.done():
                self._unfinished = entry
                return
            entry = entry._replace(attempt=entry.attempt + 1)
            if not await self._renew(entry):
                return
            # Decode the message again, because the failed handler may have mutated it.
            read = read_message(entry, self._codec)
            is_done = await self._try(entry, read)

    async def _try_first(self, entry: Entry, read: ReadMessage) -> bool:
        """Make this consumer's first attempt at an entry. Return False if it should be retried.

        Entries that may have crashed earlier processes are handled one at a time, so such an entry
        first waits for its turn. If we took the entry over from another consumer, we record the
        attempt in Redis only after that wait, just before the handler starts.
        """
        with ExitStack() as in_line:
            if is_suspect(entry, self._max_attempts):
                turn = in_line.enter_context(clients_of(self._cell.system).quarantine.place())
                await self._wait_for_turn(entry._replace(attempt=entry.attempt - 1), turn)
            is_lost = entry.is_taken_over and not await self._renew(entry)
            return is_lost or await self._try(entry, read)

    async def _wait_for_turn(self, uncounted: Entry, turn: asyncio.Future[None]) -> None:
        ends = [turn, self._stopping]
        while not turn.done() and not self._stopping.done():
            await asyncio.wait(ends, timeout=self._renewal_interval, return_when=FIRST_COMPLETED)
            await self._renew(uncounted)

    async def _try(self, entry: Entry, read: ReadMessage) -> bool:
        """Make one attempt at an entry. Return False if it failed and should be retried."""
        if self._stopping.done():
            self._unfinished = entry._replace(attempt=entry.attempt - 1)
            return True
        attempt = self._deliver(entry, read)
        await self._keep_claim(entry, attempt.ended, inf)
        if not attempt.done():  # the actor crashed, or a shutdown abandoned its handler
            self._unfinished = entry
            return True
        if attempt.raised is not None:
            return await self._raised(entry, read.message, attempt.raised)
        if attempt.refusal is not None:
            return await self._refused(entry, read.message, attempt.refusal)
        reply = None
        if entry.is_ask:
            reply = write_result(entry, read.message, attempt.result, self._codec)
        self._reader.acknowledge(entry, reply)
        return True

    def _deliver(self, entry: Entry, read: ReadMessage) -> _Attempt:
        cell = self._cell
        system = cell.system
        kind: MessageKind = "ask" if entry.is_ask else "tell"
        envelope = MessageEnvelope(cell, read.message, kind, None, read.options, None)
        if read.sent_at is not None:  # time spent waiting in Redis counts against the time to live
            envelope.sent -= system.world.now().timestamp() - read.sent_at
        attempt = _Attempt(system.loop.create_future())
        self.delivering = envelope
        try:
            system.world.deliver(cell, item_of(envelope, attempt))
        finally:
            self.delivering = None
        run_inline(cell)
        return attempt

    async def _raised(self, entry: Entry, message: object, error: BaseException) -> bool:
        """Deal with an exception from the handler. Return False if the entry should be retried."""
        is_expected = is_declared(message, error)
        if not is_expected:
            text = "%s failed while handling %s, in attempt %d"
            path = self._cell.full_path
            self._cell.system.log.warning(
                text, path, outlined(message), entry.attempt, exc_info=error
            )
        if entry.is_ask:  # an ask is not retried; the sender gets the error and decides
            reply = write_raised(entry, message, error, self._codec)
            await self._end_ask(entry, message, reply, error)
        elif is_expected:
            # The message's class declares this error as an expected outcome, so do not retry. The
            # message was a tell, so nobody receives the error, and we log it instead.
            log_declared(self._cell, message, error)
            self._reader.acknowledge(entry, None)
        else:
            return await self._failed(entry, message, error)
        return True

    async def _refused(self, entry: Entry, message: object, error: BaseException) -> bool:
        """Deal with a message that no handler completed. Return False if it should be retried."""
        is_final = isinstance(error, Unhandled | MessageDropped)
        # Middleware or a time to live may drop a message on purpose.
        has_bad_key = final_drop_of(error, message) == "bad_key"
        is_on_purpose = isinstance(error, MessageDropped) and not has_bad_key
        if self._stopping.done() and not is_final:
            has_begun = not isinstance(error, ActorStopped) or error.delivered
            self._unfinished = entry if has_begun else entry._replace(attempt=entry.attempt - 1)
        elif entry.is_ask:
            reply = write_refusal(entry, message, error, self._codec)
            await self._end_ask(entry, message, reply, None if is_on_purpose else error)
        elif isinstance(error, Unhandled):
            await self._dead_letter(entry, message, str(error), UNHANDLED, None)
        elif has_bad_key:
            await self._dead_letter(entry, message, str(error), FAILED, None)
        elif isinstance(error, MessageDropped):
            refuse(self._cell, message, None, Refusal(error))
            self._reader.acknowledge(entry, None)
        else:  # the actor is alive, but one of its pool workers or its host process crashed
            return await self._failed(entry, message, error)
        return True

    async def _end_ask(
        self, entry: Entry, message: object, reply: StoredReply, failure: BaseException | None
    ) -> None:
        """Send an error to the sender. Keep the ask if *failure* must not go unheard.

        See `failed_asks.py`.
        """
        if failure is not None:
            reason = f"its sender had left, and it has failed with {error_text(failure)}"
            position = await self._store_dead_letter(entry, reason)
            if position is None:
                return
            reply = reply._replace(dead_letter=position)
            cell = self._cell
            report = partial(cell.system.dead_letter, message, cell.full_path, reason, FAILED)
            self._watch_dead_letter(position, report)
        self._reader.acknowledge(entry, reply)

    async def _failed(self, entry: Entry, message: object, error: BaseException) -> bool:
        """Handle a failed attempt, and return False if *entry* should be retried.

        If it has no attempts left, move it to the dead letters and return True.
        """
        if entry.attempt < self._max_attempts:
            return False
        reason = f"attempt {entry.attempt} has failed with {error_text(error)}"
        await self._dead_letter(entry, message, reason, FAILED, None)
        return True

    async def _dead_letter(
        self, entry: Entry, message: object, reason: str, cause: str, reply: StoredReply | None
    ) -> None:
        """Move an entry to the dead letters."""
        if await self._store_dead_letter(entry, reason) is not None:
            self._reader.acknowledge(entry, reply if entry.is_ask else None)
            self._cell.system.dead_letter(message, self._cell.full_path, reason, cause)

    async def _store_dead_letter(self, entry: Entry, reason: str) -> bytes | None:
        """Copy an entry to the dead letters, and return the entry id of the copy.

        If that fails, return None. The entry is then redelivered when its lease expires.
        """
        try:
            return await self._reader.store_dead_letter(entry, reason)
        except (OSError, ServerFull) as error:
            text = (
                "%s: the message %s stays in the mailbox, because it could not be dead-lettered: %s"
            )
            _log.warning(text, self._cell.full_path, entry.message_id, error)
            return None

    async def _keep_claim(self, entry: Entry, end: asyncio.Future[None], seconds: float) -> None:
        """Keep renewing our claim until *end* is done, *seconds* pass, or the actor stops."""
        while not end.done() and seconds > 0 and self._cell.state != STOPPED:
            interval = min(self._renewal_interval, seconds)
            await asyncio.wait([end], timeout=interval)
            seconds -= interval
            if not end.done():
                await self._renew(entry)

    async def _renew(self, entry: Entry) -> bool:
        """Renew our claim on *entry*. Return False if the server says that we no longer own it."""
        try:
            return await self._reader.renew(entry)
        except OSError as error:
            self._log_outage(error)
            return True
