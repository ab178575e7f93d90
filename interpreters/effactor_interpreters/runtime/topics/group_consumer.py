"""`GroupConsumer`: gives the messages of a consumer group to an actor, and acknowledges them.

Each message is an ask without a timeout: the actor keeps the message while its handler runs.
`group_retries.py` has the rules for attempts, pauses and dead letters.

If the broker is in memory, and the group has no member in a system that goes on, we continue during
a graceful shutdown, which waits for us.
"""

import asyncio
import math
from collections.abc import Callable
from contextvars import Context
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Protocol, cast

from effactor.actors._envelope import SendOptions
from effactor.actors._errors import MailboxFull, MessageDropped, Unhandled
from effactor.middleware._repeats import final_drop_of
from effactor.topics._broker import Batch
from effactor.topics._errors import Undecodable
from effactor.topics._topic import Subscription, Topic
from effactor_interpreters.fibers.context.topic_spans import delivery_attributes
from effactor_interpreters.fibers.context.variables import Carried, using_values
from effactor_interpreters.runtime.lifecycle.join import call_when_stopped
from effactor_interpreters.runtime.lifecycle.shutdown_gate import context_inside
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.chosen_ids import InternalId
from effactor_interpreters.runtime.state.replies import settle
from effactor_interpreters.runtime.topics.subscriber_gaps import fail_at_gap, gap_before

if TYPE_CHECKING:
    from effactor_interpreters.runtime.actors.actor_cell import ActorCell
    from effactor_interpreters.runtime.topics.group_retries import Deliveries, MessageAttempts

_FULL_MAILBOX_PAUSE: Final = 0.1
"""Seconds until a message is sent again to an actor whose mailbox was full."""

ACKNOWLEDGE_INTERVAL: Final = 0.05
"""While handling a batch, we acknowledge finished messages at this interval, in seconds."""


class ConsumerOwner(Protocol):
    """The part of the `Subscriptions` interface that a `GroupConsumer` needs."""

    consumer_tasks: set[asyncio.Task[None]]  # the shutdown waits for these tasks

    def drains_at(self, subscription: Subscription[Any], time: float) -> bool:
        """Return whether a shutdown that has begun lets us begin a message at the loop's *time*."""
        ...

    def on_consumer_idle(self) -> None:
        """Let a shutdown look again whether it must wait for the consumers."""

    def join(self, subscription: Subscription[Any], wake: Callable[[], None]) -> Deliveries:
        """Become a member of a consumer group."""
        ...

    def unsubscribe(self, subscription: Subscription[Any], subscriber: Cell) -> None:
        """End a subscription, and make its consumer leave the group."""


class GroupConsumer:
    """The membership of one actor in one consumer group."""

    def __init__(self, owner: ConsumerOwner, subscription: Subscription[Any], cell: Cell) -> None:
        """Join the group."""
        self._owner = owner
        self._subscription = subscription
        self._cell = cell
        self._is_leaving = False
        # One future per task that is waiting for messages.
        self._idle: list[asyncio.Future[None]] = []
        self._pauses: list[float] = []  # when each task that waits for a retry will continue
        self._member = owner.join(subscription, self._wake)
        name = f"{subscription.group} of {cell.full_path}"
        # Use empty contexts, so that these long-lived tasks do not inherit the current message's
        # context variables. A shutdown accepts their asks; `_must_leave` decides when they end.
        self._tasks: set[asyncio.Task[None]] = {
            cell.system.loop.create_task(
                self._consume(), name=name, context=context_inside(cell.system)
            )
            for _ in range(self._concurrency())
        }
        owner.consumer_tasks |= self._tasks
        for task in self._tasks:
            task.add_done_callback(self._task_has_ended, context=Context())
        self._source = f"the group {subscription.group!r}"
        cell.extras.consumes.append(self._source)
        self._stop_watching = call_when_stopped(cell, lambda _: self._unsubscribe())

    def _concurrency(self) -> int:
        """Return how many messages the actor may handle concurrently, at most one per partition."""
        router = self._cell.own_router
        if router is None:
            return 1
        partitions = cast("Topic[Any]", self._subscription.topics).partitions
        return min(router.max_concurrency or partitions, partitions)

    def is_working(self, latest_retry: float) -> bool:
        """Return whether we have a message, or have yet to look for one.

        A message does not count if its next attempt is too late, or after the time *latest_retry*.
        """
        late = [end for end in self._pauses if end > latest_retry or not self._drains_at(end)]
        return len(self._idle) + len(late) < len(self._tasks)

    def _must_leave(self) -> bool:
        system = self._cell.system
        return system.closing and not self._drains_at(system.loop.time())

    def _drains_at(self, time: float) -> bool:
        return self._owner.drains_at(self._subscription, time)

    def leave(self) -> None:
        """Leave the group once the current messages have been handled."""
        self._is_leaving = True
        self._cell.extras.consumes.remove(self._source)
        self._stop_watching()
        self._wake()
        self._member.end()
        self._owner.on_consumer_idle()

    def _unsubscribe(self) -> None:
        """End the subscription: other members get the messages that are left."""
        self._owner.unsubscribe(self._subscription, self._cell)

    def _task_has_ended(self, task: asyncio.Task[None]) -> None:
        self._tasks.remove(task)
        self._owner.consumer_tasks.discard(task)
        if not self._tasks:
            self._member.leave()

    def _wake(self) -> None:
        idle = self._idle
        self._idle = []
        for future in idle:
            settle(future)

    async def _consume(self) -> None:
        """Handle messages until the actor leaves the group. Retry if the broker fails."""
        cell = self._cell
        while not self._is_leaving:
            batch = None
            try:
                batch = self._member.take()
                if batch is None:
                    woken = cell.system.loop.create_future()
                    self._idle.append(woken)
                    self._owner.on_consumer_idle()
                    await woken
                else:
                    await self._handle_batch(batch)
            except Exception:
                if batch is not None:
                    self._member.leases.forget(batch)
                text = "%s: the consumer group %s failed; the next attempt follows in a second"
                cell.system.log.exception(text, cell.full_path, self._subscription.group)
                await asyncio.wait([self._member.ended], timeout=1)

    async def _handle_batch(self, batch: Batch) -> None:
        """Deliver a batch to the actor one message at a time, as long as we hold its lease."""
        if batch.follows_gap:
            fail_at_gap(self._cell, gap_before(batch, self._cell.full_path))
        clock = self._cell.system.loop.time
        acknowledged_at = clock()
        handled = 0
        while handled < len(batch.messages):
            is_done = await self._handle_message(batch, handled)
            if not is_done:
                break
            handled += 1
            if self._is_leaving:
                break
            now = clock()
            if now - acknowledged_at > ACKNOWLEDGE_INTERVAL:
                acknowledged_at = now
                if not self._member.acknowledge(batch, handled):
                    return
        self._member.acknowledge(batch, handled)

    async def _handle_message(self, batch: Batch, number: int) -> bool:
        """Let the actor handle a message, in as many attempts as it takes.

        Returns:
            True if the message can be acknowledged: it is handled, skipped or a dead letter. False
            if it is left to another member, with the rest of its batch.
        """
        cell = self._cell
        member = self._member
        decoded = member.decoded(batch, number)
        if not decoded:
            if member.ended.done():
                self._unsubscribe()
                return False
            return True
        (message,) = decoded
        is_first = number == 0  # the broker counts attempts only for a batch's first message
        if is_first and member.dead_letter_if_exhausted(batch, message):
            return True
        attempts: MessageAttempts | None = None  # created on the first failure
        while True:
            if self._must_leave():
                self._unsubscribe()
                return False
            try:
                await self._deliver(message, batch, number)
            except Exception as error:
                group = str(self._subscription.group)
                cell.system.world.observer.on_group_delivery_failed(cell, group, message, error)
                final_drop = final_drop_of(error, message)
                if final_drop == "was_handled":
                    return True
                if not cell.is_alive or self._must_leave():
                    self._unsubscribe()
                    return False
                has_no_room = isinstance(error, MailboxFull | MessageDropped) and not final_drop
                if has_no_room and _is_about(error, message):
                    # No handler has seen the message, so do not count this as an attempt.
                    if await self._pause(_FULL_MAILBOX_PAUSE, batch, number):
                        continue
                    return False
                if attempts is None:
                    attempts = member.attempts(batch.attempts if is_first else 0)
                message_id = batch.id_of(number)
                seconds = attempts.failed(cell.full_path, f"handling {message_id}", error)
                if seconds is None or final_drop or isinstance(error, Unhandled | Undecodable):
                    reason = attempts.reason(message_id)
                    member.dead_letter(batch, number, message, cell.full_path, reason)
                    return True
                has_lease = await self._pause(seconds, batch, number)
                if not has_lease or not member.count_attempt(batch, number):
                    return False
            else:
                return True

    async def _pause(self, seconds: float, batch: Batch, number: int) -> bool:
        """Wait before retrying a message. Return whether we still hold its lease."""
        renew = partial(self._member.acknowledge, batch, number)
        end = self._cell.system.loop.time() + seconds
        self._pauses.append(end)
        self._owner.on_consumer_idle()
        try:
            return await self._member.pause(seconds, renew)
        finally:
            self._pauses.remove(end)

    async def _deliver(self, message: object, batch: Batch, number: int) -> None:
        """Ask the actor to handle the message once, and raise if that fails."""
        cell = cast("ActorCell", self._cell)
        entry = batch.messages[number]
        options = None
        if not cell.is_plain:
            _, key = entry
            headers = dict(batch.headers_of(number), topic=batch.topic, key=key)
            options = SendOptions(id=InternalId(batch.id_of(number)), headers=headers)
        asking = cell.ask(message, timeout=math.inf, options=options)
        # Only `MemoryBroker` stores the publisher's context variables with a message.
        carried: Carried | None = getattr(entry, "carried", None)
        tracer = cell.system.carrier.tracer
        if tracer is not None:
            carried = dict(carried or {})
            context = carried.get(tracer.variable, tracer.empty_context)
            attributes = delivery_attributes(str(self._subscription.group), batch, number)
            carried[tracer.variable] = tracer.for_next_span(context, attributes=attributes)
        if carried is None:
            await asking
        else:
            with using_values(carried):
                await asking


def _is_about(error: Exception, message: object) -> bool:
    """Return whether *error* concerns *message* itself, rather than an ask made by its handler."""
    return getattr(error, "message", None) is message
