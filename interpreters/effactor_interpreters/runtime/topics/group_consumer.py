"""`GroupConsumer`: gives the messages of a consumer group to an actor, and acknowledges them.

Each message is an ask, whose timeout is the lease. `group_retries.py` has the rules for attempts,
pauses and dead letters.
"""

from __future__ import annotations

import asyncio
from contextvars import Context
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Protocol, cast

from effactor._internal.arguments import to_seconds
from effactor.actors._envelope import SendOptions
from effactor.actors._errors import AskTimeout, MailboxFull, MessageDropped, Unhandled
from effactor.topics._errors import Undecodable
from effactor_interpreters.fibers.context_variables import using
from effactor_interpreters.fibers.topic_spans import of_delivery
from effactor_interpreters.runtime.lifecycle.join import call_when_stopped
from effactor_interpreters.runtime.state.replies import settle

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.topics._broker import Batch
    from effactor.topics._topic import Subscription, Topic
    from effactor_interpreters.fibers.context_variables import Carried
    from effactor_interpreters.runtime.actors.actor_cell import ActorCell
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.topics.group_retries import Deliveries, MessageAttempts

_FULL_MAILBOX_PAUSE: Final = 0.1
"""Seconds until a message is sent again to an actor whose mailbox was full."""

ACKNOWLEDGE_INTERVAL: Final = 0.05
"""Seconds after which handled messages are acknowledged, before the end of their batch.

That renews the lease. A handler may begin so long after a renewal, so the lease at the broker is
longer by as much.
"""


class ConsumerOwner(Protocol):
    """What a consumer needs of the subscriptions of its system. `Subscriptions` implements it."""

    consumer_tasks: set[asyncio.Task[None]]  # the shutdown waits for them

    def join(self, subscription: Subscription[Any], wake: Callable[[], None]) -> Deliveries:
        """Become a member of a consumer group."""
        ...

    def unsubscribe(self, subscription: Subscription[Any], subscriber: Cell) -> None:
        """End a subscription, and call `leave` of its consumer."""


class GroupConsumer:
    """The membership of one actor in one consumer group."""

    def __init__(self, owner: ConsumerOwner, subscription: Subscription[Any], cell: Cell) -> None:
        """Join the group."""
        self._owner = owner
        self._subscription = subscription
        self._cell = cell
        self._is_leaving = False
        self._idle: list[asyncio.Future[None]] = []  # one for each task that has found no batch
        lease = to_seconds(subscription.lease)
        at_broker = replace(subscription, lease=lease + ACKNOWLEDGE_INTERVAL)
        self._member = owner.join(at_broker, self._wake)
        name = f"{subscription.group} of {cell.full_path}"
        # With empty contexts: the tasks outlive the message that the actor may be handling now.
        self._tasks: set[asyncio.Task[None]] = {
            cell.system.loop.create_task(self._consume(), name=name, context=Context())
            for _ in range(self._concurrency())
        }
        owner.consumer_tasks |= self._tasks
        for task in self._tasks:
            task.add_done_callback(self._task_has_ended, context=Context())
        self._source = f"the group {subscription.group!r}"
        cell.extras.consumes.append(self._source)
        self._stop_watching = call_when_stopped(cell, lambda _: self._unsubscribe())

    def _concurrency(self) -> int:
        """Return how many messages the actor gets at a time, each from another partition."""
        router = self._cell.own_router
        if router is None:
            return 1
        partitions = cast("Topic[Any]", self._subscription.topics).partitions
        return min(router.at_once or partitions, partitions)

    def leave(self) -> None:
        """Leave the group, after the messages that are being handled."""
        self._is_leaving = True
        self._cell.extras.consumes.remove(self._source)
        self._stop_watching()
        self._wake()
        self._member.end()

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
        """Handle messages until it leaves, also if the broker fails for a while."""
        cell = self._cell
        while not self._is_leaving:
            try:
                batch = self._member.take()
                if batch is None:
                    woken = cell.system.loop.create_future()
                    self._idle.append(woken)
                    await woken
                else:
                    await self._handle_batch(batch)
            except Exception:
                text = "%s: the consumer group %s failed; the next attempt follows in a second"
                cell.system.log.exception(text, cell.full_path, self._subscription.group)
                await asyncio.wait([self._member.ended], timeout=1)

    async def _handle_batch(self, batch: Batch) -> None:
        """Let the actor handle messages one after the other, as long as it has the lease."""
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
        is_first = number == 0  # the broker counts the attempts only of the first of a batch
        if is_first and member.is_dead_lettered(batch, message):
            return True
        attempts: MessageAttempts | None = None  # made at the first failure
        while True:
            try:
                await self._deliver(message, batch, number)
            except Exception as error:
                if not cell.is_alive or cell.system.closing:
                    self._unsubscribe()
                    return False
                if _is_about(error, message) and isinstance(error, MailboxFull | MessageDropped):
                    # No handler has seen the message, so this was no attempt.
                    if await self._pause(_FULL_MAILBOX_PAUSE, batch, number):
                        continue
                    return False
                if attempts is None:
                    attempts = member.attempts(batch.attempts if is_first else 0)
                message_id = batch.id_of(number)
                seconds = attempts.failed(cell.full_path, f"handling {message_id}", error)
                if seconds is None or isinstance(error, Unhandled | Undecodable):
                    reason = attempts.reason(message_id)
                    member.dead_letter(batch, number, message, cell.full_path, reason)
                    return True
                if _is_about(error, message) and isinstance(error, AskTimeout):
                    # The lease has ended, so this pause does not renew it. Other members may take
                    # the message meanwhile.
                    await asyncio.wait([member.ended], timeout=seconds)
                    seconds = 0
                has_lease = await self._pause(seconds, batch, number)
                if not has_lease or not member.count_attempt(batch, number):
                    return False
            else:
                return True

    async def _pause(self, seconds: float, batch: Batch, number: int) -> bool:
        """Wait before a message is delivered again; return whether the member still has it."""
        renew = partial(self._member.acknowledge, batch, number)
        return await self._member.pause(seconds, renew)

    async def _deliver(self, message: object, batch: Batch, number: int) -> None:
        """Let the actor handle a message once; raise what that ends with."""
        cell = cast("ActorCell", self._cell)
        entry = batch.messages[number]
        options = None
        if not cell.is_plain:
            _, key = entry
            headers = dict(batch.headers_of(number), topic=batch.topic, key=key)
            options = SendOptions(id=batch.id_of(number), headers=headers)
        asking = cell.ask(message, timeout=self._subscription.lease, options=options)
        # Only `MemoryBroker` keeps the context variables of the publisher with an entry.
        carried: Carried | None = getattr(entry, "carried", None)
        tracer = cell.system.carrier.tracer
        if tracer is not None:
            carried = dict(carried or {})
            context = carried.get(tracer.variable, tracer.empty_context)
            attributes = of_delivery(str(self._subscription.group), batch, number)
            carried[tracer.variable] = tracer.for_next_span(context, attributes=attributes)
        if carried is None:
            await asking
        else:
            with using(carried):
                await asking


def _is_about(error: Exception, message: object) -> bool:
    """Tell whether an error is about this message, and not about an ask of its handler."""
    return getattr(error, "message", None) is message
