"""`Deliveries`: retries, backoff and dead letters for the members of consumer groups.

Actors, mailboxes, loops over messages and stream agents reach their `Member` through this class.

Invariants:

* A message that is dead-lettered is acknowledged only together with the output that stores it as a
  dead letter. If the lease has ended, neither happens, and the message is delivered again.
* The broker counts each attempt when it begins, so the count survives a crash.
* A member keeps its lease during a pause, because the later messages of the key must wait anyway.
  It acknowledges first, so a crash during the pause repeats only the message that has failed.
* We cannot retry the body of an `async for` loop. The loop ends with its error, and we pause before
  delivering the message to the system's next loop. That pause counts from the start of the last
  attempt: a loop may also have ended with a timeout, and a pause would leave the next one even less
  time.

Rejected: a separate topic for messages that wait for the next attempt. It would change the order.
"""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from contextvars import Context
from math import ceil
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol, cast, final

from effactor._internal.arguments import to_seconds
from effactor._internal.quoting import one_line, quoted
from effactor.actors._errors import AskFailed, HandlerFailed
from effactor.topics._broker import Batch, Member, Output, Resent
from effactor.topics._codecs import Encoded
from effactor.topics._errors import Undecodable
from effactor.topics._topic import PAUSE, Subscription, Topic
from effactor_interpreters.runtime.state.dead_letters import FAILED, UNDECODABLE
from effactor_interpreters.runtime.state.replies import settle

if TYPE_CHECKING:
    from effactor_interpreters.fibers.timer_handle import TimerHandle
    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.runtime.state.world import World

_MAX_REASON_LENGTH: Final = 2000  # we truncate a stored dead letter's reason to this length
_CLOCK_RESOLUTION: Final = 0.001  # seconds by which a timer may fire early


class LastAttempt(NamedTuple):
    """Records the latest delivery from one partition to an `async for` loop.

    If the loop fails and the batch is delivered again, we compute the retry delay from this record.
    """

    message_id: str  # the id of the batch's first message
    attempts: int  # how many earlier attempts the first message had
    began: float  # when the attempt began or will begin, in event loop time


class DeliveryServices(Protocol):
    """The services that all of a system's group members share. `Subscriptions` implements it."""

    @property
    def system(self) -> System: ...

    @property
    def last_attempts(self) -> dict[tuple[str, int], LastAttempt]:
        """The latest delivery to an `async for` loop, by group description and partition."""
        ...

    def decode(self, codec: Topic[Any], encoded: Encoded) -> object:
        """Decode a message, or raise `Undecodable`."""
        ...

    def decode_if_possible(self, topic: Topic[Any], message: object) -> object:
        """Decode a message for use in a dead letter. If that fails, return it unchanged."""
        ...


class _DelayedBatch(NamedTuple):
    """A redelivered batch that is waiting for its backoff delay."""

    batch: Batch
    pause: asyncio.Task[bool]  # the task returns whether we still hold the lease


class _UnstoredDeadLetter(NamedTuple):
    """A dead letter that will be stored when its original message is acknowledged."""

    batch: Batch
    number: int
    output: Output

    def is_covered_by(self, batch: Batch, handled: int) -> bool:
        """Return whether acknowledging *handled* messages of *batch* includes this message."""
        if self.batch is batch:
            return self.number < handled
        is_same_lease = self.batch.partition == batch.partition and self.batch.lease == batch.lease
        return is_same_lease and self.batch.first < batch.first


@final
class Deliveries:
    """Wraps a consumer group member, and applies its subscription's retry and dead-letter rules.

    Attributes:
        ended: Completes when the member stops taking messages. That interrupts any backoff.
    """

    def __init__(
        self,
        services: DeliveryServices,
        rules: Subscription[Any],
        wake: Callable[[], None],
        member: Member,
        *,
        stores_dead_letters: bool,
    ) -> None:
        self.system: System = services.system
        self.rules: Subscription[Any] = rules
        self.ended: asyncio.Future[None] = self.system.loop.create_future()
        self._services = services
        self._wake = wake
        self._member = member
        self.stores_dead_letters: bool = stores_dead_letters
        self._topic = cast("Topic[Any]", rules.topics)  # a group always has exactly one topic
        # The dead letters that are waiting to be stored. The key is `(id(batch), message index)`,
        # so that a message cannot get two dead letters.
        self._dead_letters: dict[tuple[int, int], _UnstoredDeadLetter] = {}
        self._delayed: _DelayedBatch | None = None
        lease = to_seconds(rules.lease)
        self.leases: Final = LeaseRenewals(self.system.world, member, str(rules.group), lease)

    def take(self, *, ahead: bool = False, pauses: bool = False) -> Batch | None:
        """Take the next batch, like `Member.take`.

        If *pauses* is true, a redelivered message is returned only after its backoff delay.
        """
        delayed = self._delayed
        if delayed is not None:
            if not delayed.pause.done():
                return None
            self._delayed = None
            has_lease = delayed.pause.result()
            if has_lease:
                return delayed.batch
        batch = self._member.take(ahead=ahead)
        if batch is None:
            return None
        self.leases.keep(batch)
        if not pauses:
            return batch
        seconds = self._plan_attempt(batch)
        if seconds <= 0:
            return batch
        pause: asyncio.Task[bool] = self.system.loop.create_task(
            self.pause(seconds, lambda: self.acknowledge(batch, 0))
        )
        pause.add_done_callback(lambda _: self._wake())
        self._delayed = _DelayedBatch(batch, pause)
        return None

    def _plan_attempt(self, batch: Batch) -> float:
        """Return how many seconds to delay *batch*, and record when this attempt will begin."""
        last_attempts = self._services.last_attempts
        group_and_partition = (self.rules.describe(), batch.partition)
        last = last_attempts.get(group_and_partition)
        now: float = self.system.loop.time()
        begins = now
        if last is not None and 0 < batch.attempts < self.rules.max_attempts:
            begins = self._end_of_pause(batch, last, now)
        last_attempts[group_and_partition] = LastAttempt(batch.id_of(0), batch.attempts, begins)
        return begins - now

    def _end_of_pause(self, batch: Batch, last: LastAttempt, now: float) -> float:
        # Use the default schedule if the user's schedule needs the last error to compute a delay.
        # We don't have that error, because an iterator never sees what the body of an `async for`
        # raises.
        schedule = PAUSE if self.rules.pause._needs_input else self.rules.pause
        chance = self.system.world.random.random() if schedule._needs_chance else 0.0
        delays = schedule.delays(batch.attempts, chance=chance)
        if last.began > now + _CLOCK_RESOLUTION:
            # An earlier loop scheduled this retry, but ended before the retry was due. Keep the
            # time that it chose.
            return last.began
        if last.message_id == batch.id_of(0):
            # Skip the delays of the earlier attempts, because they have already passed.
            delays = delays[last.attempts :]
        return max(now, last.began + sum(delays))

    async def pause(self, seconds: float, renew: Callable[[], bool]) -> bool:
        """Sleep for *seconds*, calling *renew* regularly to keep the message's lease.

        Return False as soon as a renewal fails or this member ends.
        """
        steps = max(1, ceil(RENEWALS_PER_LEASE * seconds / to_seconds(self.rules.lease)))
        for _ in range(steps):
            if self.ended.done() or not renew():
                return False
            await asyncio.wait([self.ended], timeout=seconds / steps)
        return not self.ended.done() and renew()

    def decoded(self, batch: Batch, number: int) -> tuple[object] | tuple[()]:
        """Return `(message,)`, or `()` if it is undecodable or addressed to another group.

        We use a tuple because None is a valid message.
        """
        message, _key = batch.messages[number]
        if type(message) is Resent:
            if message.group != self.rules.group:
                return ()
            message = message.message
        if type(message) is not Encoded:
            return (message,)
        try:
            return (self._services.decode(self._topic, message),)
        except Undecodable as error:
            self._handle_undecodable(batch, number, message, error)
            return ()

    def _handle_undecodable(
        self, batch: Batch, number: int, message: Encoded, error: Undecodable
    ) -> None:
        if self.rules.undecodable != "skip":
            reason = f"{batch.id_of(number)}: {error}"
            # Name the group as the target, so that the log counts all of its dead letters together.
            target = self.rules.describe()
            self.dead_letter(batch, number, message, target, reason, UNDECODABLE)
        if self.rules.undecodable == "stop":
            self.end()

    def dead_letter_if_exhausted(self, batch: Batch, message: object) -> bool:
        """Dead-letter the batch's first message if it was delivered too often.

        Return True if so. This happens when earlier consumers froze or died while handling the
        message.
        """
        if batch.attempts < self.rules.max_attempts:
            return False
        message_id = batch.id_of(0)
        members = f"{batch.attempts} members of {self.rules.group}"
        reason = f"{members} received {message_id}, and none of them handled it"
        self.dead_letter(batch, 0, message, message_id, reason)
        return True

    def dead_letter(
        self,
        batch: Batch,
        number: int,
        message: object,
        target: str,
        reason: str,
        lost: str = FAILED,
    ) -> None:
        """Log a dead letter, and let the broker store it when the message is acknowledged."""
        received, _key = batch.messages[number]
        if type(received) is Resent and received.group != self.rules.group:
            return
        self.system.dead_letter(
            self._services.decode_if_possible(self._topic, message), target, reason, lost
        )
        if self.stores_dead_letters:
            output = self._member.dead_letter(batch, number, one_line(reason, _MAX_REASON_LENGTH))
            unstored = _UnstoredDeadLetter(batch, number, output)
            self._dead_letters.setdefault((id(batch), number), unstored)

    def acknowledge(self, batch: Batch, handled: int, outputs: Sequence[Output] = ()) -> bool:
        """Acknowledge messages like `Member.acknowledge`, and store their dead letters, if any."""
        if self._dead_letters:
            outputs = (*outputs, *self._take_dead_letters(batch, handled))
        may_continue = self._member.acknowledge(batch, handled, outputs)
        if not may_continue:
            self.leases.forget(batch)
        return may_continue

    def _take_dead_letters(self, batch: Batch, handled: int) -> list[Output]:
        outputs: list[Output] = []
        for key, dead_letter in list(self._dead_letters.items()):
            if dead_letter.is_covered_by(batch, handled):
                del self._dead_letters[key]
                outputs.append(dead_letter.output)
        return outputs

    def assignment(self) -> Mapping[int, int] | None:
        return self._member.assignment()

    def commit(self, partition: int, epoch: int, outputs: Sequence[Output]) -> None:
        self._member.commit(partition, epoch, outputs)

    def count_attempt(self, batch: Batch, number: int) -> bool:
        """Tell the broker that we are making another attempt to handle a message.

        Return whether the message is still assigned to us.
        """
        return self.acknowledge(batch, number, [self._member.count_attempt(batch, number)])

    def end(self) -> None:
        """Interrupt the current `pause`, and make later pauses return immediately."""
        settle(self.ended)

    def leave(self, *, is_tried: bool = True) -> None:
        self.end()
        self.leases.stop()
        self._member.leave(is_tried=is_tried)

    def attempts(self, before: int) -> MessageAttempts:
        """Return a retry counter for a message that was already delivered *before* times."""
        return MessageAttempts(self, before)


@final
class MessageAttempts:
    """Counts one message's failed attempts, and computes the delay before each retry."""

    def __init__(self, member: Deliveries, before: int) -> None:
        self._member = member
        self.count: int = before
        self._last_error = ""
        self._schedule_state = member.rules.pause._begin()
        self._began = member.system.loop.time()

    def failed(self, who: str, what: str, error: Exception) -> float | None:
        """Log a failure. Return the seconds until the next attempt, or None if there is none."""
        system = self._member.system
        rules = self._member.rules
        cause = error.cause if isinstance(error, HandlerFailed) else error
        self.count += 1
        self._last_error = quoted(cause)
        system.log.warning(
            "%s: %s failed, attempt %d of %d: %s",
            who,
            what,
            self.count,
            rules.max_attempts,
            self._last_error,
            exc_info=None if isinstance(error, AskFailed) else error,
        )
        if self.count >= rules.max_attempts:
            return None
        chance = system.world.random.random() if rules.pause._needs_chance else 0.0
        elapsed = system.loop.time() - self._began
        if rules.pause._needs_time:
            system.world.observer.on_time_compared(0)
        decision = rules.pause._decide(self._schedule_state, cause, elapsed, chance)
        if decision is None:
            return None
        seconds, self._schedule_state = decision
        return seconds

    def reason(self, message_id: str) -> str:
        """Return the reason to record when the message becomes a dead letter."""
        return f"{message_id} failed {self.count} times, the last time with {self._last_error}"


# ------------------------------------------------------------ group leases
#
# `LeaseRenewals`: a member of a consumer group keeps its messages for as long as it lives.
#
# The lease says how long a member may be silent, and not how long its work may take. So a timer
# renews the lease of each partition in which the member has unacknowledged messages. A lease ends
# only if that timer does not run: the process is paused or dead, or its event loop is blocked.
#
# Rejected: renewing with `acknowledge`. That call gives a partition away if another member has
# joined, and the message would then have two handlers at once.

RENEWALS_PER_LEASE: Final = 4


@final
class LeaseRenewals:
    """Renews the leases of one member. It has a timer only while the member has messages."""

    recurs: Final = True  # the simulator reads this, and does not wait for the timer to end

    def __init__(self, world: World, member: Member, group: str, lease: float) -> None:
        self._world = world
        self._member = member
        self._interval = lease / RENEWALS_PER_LEASE
        self._label = f"heartbeat of the group {group}"
        self._batches: dict[int, Batch] = {}  # the latest batch of each partition that we hold
        self._timer: TimerHandle | None = None

    def keep(self, batch: Batch) -> None:
        """Renew the lease of a batch until `forget` is called, or the lease is lost."""
        self._batches[batch.partition] = batch
        if self._timer is None:
            self._set_timer()

    def forget(self, batch: Batch) -> None:
        """Stop renewing the lease of a batch, unless we have taken a later one of its partition.

        Messages that are still unacknowledged are delivered again when the lease ends.
        """
        if self._batches.get(batch.partition) is batch:
            del self._batches[batch.partition]
        if not self._batches:
            self.stop()

    def stop(self) -> None:
        """Stop renewing all leases."""
        self._batches.clear()
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _set_timer(self) -> None:
        # asyncio keeps up to 100 cancelled timers, each with a copy of its context. An agent's
        # context refers to its last event, and thereby to a whole batch. So use an empty context.
        self._timer = Context().run(
            self._world.call_later, self._interval, self._renew_all, self._label
        )

    def _renew_all(self) -> None:
        self._set_timer()
        for batch in list(self._batches.values()):
            if not self._member.renew(batch):
                self.forget(batch)
