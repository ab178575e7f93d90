"""`GroupConsumer`: an actor that is a member of a consumer group."""

from __future__ import annotations

import asyncio
from contextvars import Context
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Literal

from effactor.actors._envelope import SendOptions
from effactor.errors import (
    AskTimeout,
    MailboxFull,
    MessageDropped,
    Undecodable,
    Unhandled,
)
from effactor_interpreters.fibers.carrying import using
from effactor_interpreters.runtime.lifecycle.termination import call_when_stopped
from effactor_interpreters.runtime.messages.replies import settle

if TYPE_CHECKING:
    from effactor.topics._broker import Batch, Broker
    from effactor.topics._topic import Subscription
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.topics.subscriptions import Subscriptions

_FULL_PAUSE: Final = 0.1
"""Seconds until a message is sent again to an actor whose mailbox was full."""

QUICK: Final = 0.05
"""Seconds after which what has been handled is acknowledged, before the end of a batch. So a
handler may begin that much later than its lease at the broker."""


class GroupConsumer:
    """Asks an actor to handle the messages of a consumer group, and acknowledges them."""

    def __init__(
        self,
        subscriptions: Subscriptions,
        subscription: Subscription[Any],
        cell: Cell,
        broker: Broker | None = None,
    ) -> None:
        """Join the group."""
        self._subscriptions = subscriptions
        self._subscription = subscription
        self._cell = cell
        self._is_over = False
        self._idle: list[asyncio.Future[None]] = []
        at_broker = replace(subscription, lease=subscription.lease + QUICK)
        self._member = subscriptions.join(at_broker, self._wake, broker)
        what = f"{subscription.group} of {cell.full_path}"
        loop = cell.system.loop
        # As many messages at once as the actor handles, each of another partition.
        topic: Any = subscription.topics
        handlers = 1 if cell.leads is None else cell.leads.at_once or topic.partitions
        # In contexts of their own: what the actor handles now has ended when they go on.
        self._tasks = {
            loop.create_task(self._consume(), name=what, context=Context())
            for _ in range(min(handlers, topic.partitions))
        }
        subscriptions.consuming |= self._tasks
        for task in self._tasks:
            task.add_done_callback(self._task_has_ended)
        self._forget = call_when_stopped(
            cell, lambda _: subscriptions.unsubscribe(subscription, cell)
        )

    def leave(self) -> None:
        """Leave the group, after the messages that are being handled."""
        self._is_over = True
        self._forget()
        self._wake()
        self._member.end()

    def _task_has_ended(self, task: asyncio.Task[None]) -> None:
        self._tasks.remove(task)
        self._subscriptions.consuming.discard(task)
        if not self._tasks:
            self._member.leave()

    def _wake(self) -> None:
        idle, self._idle = self._idle, []
        for future in idle:
            settle(future)

    async def _consume(self) -> None:
        """Handle messages until it leaves, also if the broker fails for a while."""
        cell = self._cell
        while not self._is_over:
            try:
                batch = self._member.take()
                if batch is None:
                    future = cell.system.loop.create_future()
                    self._idle.append(future)
                    await future
                else:
                    await self._handle(batch)
            except Exception:
                text = "%s: the consumer group %s failed; the next attempt follows in a second"
                cell.system.log.exception(text, cell.full_path, self._subscription.group)
                await asyncio.wait([self._member.ended], timeout=1)

    async def _handle(self, batch: Batch) -> None:
        """Let the actor handle messages one after the other, as long as it has the lease."""
        clock = self._cell.system.loop.time
        acknowledged, handled = clock(), 0
        while handled < len(batch.messages) and await self._is_handled(batch, handled):
            handled += 1
            if self._is_over:
                break
            now = clock()
            if now - acknowledged > QUICK:
                acknowledged = now
                if not self._member.acknowledge(batch, handled):
                    return
        self._member.acknowledge(batch, handled)

    async def _is_handled(self, batch: Batch, number: int) -> bool:
        """Let the actor handle a message; return whether to go on with the batch."""
        cell, member = self._cell, self._member
        found = member.decoded(batch, number)
        if not found:
            return not member.ended.done() or self._ends()
        if not number and member.is_given_up(batch, found[0]):
            return True
        tries = None
        while True:
            try:
                await self._deliver(found[0], batch, number)
            except Exception as error:
                if not cell.is_alive or cell.system.closing:
                    return self._ends()
                is_its = getattr(error, "message", None) is found[0]
                seconds: float | None = _FULL_PAUSE
                if is_try := not (is_its and isinstance(error, MailboxFull | MessageDropped)):
                    tries = tries or member.tries(0 if number else batch.tries)
                    name = batch.id_of(number)
                    seconds = tries.failed(cell.full_path, f"handling {name}", error)
                    if seconds is None or isinstance(error, Unhandled | Undecodable):
                        member.give_up(batch, number, found[0], cell.full_path, tries.reason(name))
                        return True
                if is_its and isinstance(error, AskTimeout):
                    # Its lease has ended, and other members may take the message meanwhile.
                    await asyncio.wait([member.ended], timeout=seconds)
                    seconds = 0
                if not await member.pause(seconds or 0, partial(member.acknowledge, batch, number)):
                    return False
                if is_try and not member.again(batch, number):
                    return False
            else:
                return True

    async def _deliver(self, message: Any, batch: Batch, number: int) -> None:
        """Let the actor handle a message once; raise what that ends with."""
        options = None
        if not self._cell.is_plain:
            key = batch.messages[number][1]
            headers = dict(batch.headers_of(number), topic=batch.topic, key=key, lease=batch.lease)
            options = SendOptions(id=batch.id_of(number), headers=headers)
        asking = self._cell.ask(message, timeout=self._subscription.lease, options=options)
        if (carried := getattr(batch.messages[number], "carried", None)) is None:
            await asking
        else:
            with using(carried):
                await asking

    def _ends(self) -> Literal[False]:
        """End the subscription: other members get the messages that are left."""
        self._subscriptions.unsubscribe(self._subscription, self._cell)
        return False
