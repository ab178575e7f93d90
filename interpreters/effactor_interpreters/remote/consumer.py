"""`MailboxConsumer`: gives the messages of a `RedisMailbox` to its actor."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any, final

from typing_extensions import override

from effactor._quoting import quoted
from effactor.actors._envelope import SendOptions
from effactor.errors import AskCancelled, AskLost, MessageDropped, Unhandled
from effactor_interpreters.brokers.redis.json import decode
from effactor_interpreters.remote.actors import RemoteActors
from effactor_interpreters.runtime.asking.inline import run_inline
from effactor_interpreters.runtime.messages.dead_letters import Refusal, refuse
from effactor_interpreters.runtime.messages.envelope import MessageEnvelope, item_of
from effactor_interpreters.runtime.messages.outcomes import is_declared
from effactor_interpreters.runtime.messages.replies import handler_failed
from effactor_interpreters.runtime.topics.group_consumer import QUICK, GroupConsumer

if TYPE_CHECKING:
    from asyncio import Future
    from collections.abc import Callable

    from effactor.topics._broker import Batch
    from effactor.topics._subscription import Subscription
    from effactor_interpreters.brokers.redis.broker import RedisBroker
    from effactor_interpreters.remote.pending import Request
    from effactor_interpreters.runtime.actors.cell import Cell
    from effactor_interpreters.runtime.topics.subscriptions import Subscriptions


@final
class MailboxConsumer(GroupConsumer):
    """A member of the mailbox's group. It keeps the lease as long as a handler runs."""

    def __init__(
        self,
        subscriptions: Subscriptions,
        subscription: Subscription[Any],
        cell: Cell,
        broker: RedisBroker,
        take_ask: Callable[[str], Request | None],
    ) -> None:
        """Join the group; *take_ask* returns the ask of a number if it was sent to this actor."""
        super().__init__(subscriptions, subscription, cell, broker)
        self._hosted = RemoteActors.of(broker).hosted
        self._take_ask = take_ask

    @override
    async def _deliver(self, message: Any, batch: Batch, number: int) -> None:
        cell, system = self._cell, self._cell.system
        about = decode(str(batch.messages[number][1]))
        streams = "ask_stream" in about
        ask, sent = about.pop("ask_stream" if streams else "ask", ""), about.pop("sent", None)
        request = self._take_ask(ask)
        if request is not None and request.envelope is not None:
            envelope, reply = request.envelope, request.reply
        else:
            reply = None
            if ask:
                reply = self._hosted.reply_to(ask)
                reply.message = message
                if streams:
                    reason = "ask_stream works only with the actor that takes the messages"
                    reply.set_exception(MessageDropped(cell.full_path, message, reason))
                    return
            kind: Any = "ask" if ask else "tell"
            envelope = MessageEnvelope(cell, message, kind, None, SendOptions(**about), None)
            if sent is not None:
                envelope.sent -= system.world.now().timestamp() - sent
        envelope.come_as(batch.id_of(number), batch.lease)
        outcome = _Outcome(envelope, reply, is_local=request is not None)
        system.world.deliver(cell, item_of(envelope, outcome))
        run_inline(cell)
        if not outcome.done():
            await self._keep_lease(outcome.ended, batch, number)
        if envelope.reply is not None and not (outcome.done() or envelope.is_handled):
            # The actor is still starting, say, and another one may have the message by now.
            outcome.give_back(MessageDropped(cell.full_path, message, "its lease has ended"))
        await outcome.ended

    async def _keep_lease(self, ended: Future[None], batch: Batch, number: int) -> None:
        """Renew the lease until the message has ended, or the lease is lost."""
        pause = self._subscription.lease / 4
        # Soon if messages before this one are not acknowledged yet: they take up room.
        await asyncio.wait([ended], timeout=QUICK if number else pause)
        while not ended.done() and self._member.acknowledge(batch, number):
            await asyncio.wait([ended], timeout=pause)


@final
class _Outcome:
    """The reply object of a message from the server. It tells both the sender and the consumer.

    Attributes:
        ended: Done when the message can be acknowledged; fails if it has to be delivered again.
    """

    def __init__(self, envelope: MessageEnvelope, reply: Any, *, is_local: bool) -> None:
        """Begin; *reply* is None for a tell, and *is_local* whether this actor was asked."""
        self._is_local = is_local
        self.ended: Future[None] = envelope.cell.system.loop.create_future()
        self._cell, self._message, self._reply = envelope.cell, envelope.message, reply

    def done(self) -> bool:
        """Tell whether it is settled. A sender that stops waiting does not settle it."""
        return self.ended.done()

    def add_done_callback(self, function: Callable[[Any], object]) -> None:
        """Call *function* when it is settled."""
        self.ended.add_done_callback(function)

    @property
    def _is_awaited(self) -> bool:
        return self._reply is not None and not self._reply.done()

    def set_result(self, value: Any) -> None:
        """Settle with the reply of the handler."""
        if self._is_awaited:
            self._reply.set_result(value)
        self.ended.set_result(None)

    def handler_failed(self, error: BaseException) -> None:
        """Settle with what the handler raised. A tell is tried again, and an ask is not."""
        if self._reply is None:
            self.ended.set_exception(error)
            return
        is_heard = self._is_local and self._is_awaited
        if not is_heard and not is_declared(self._message, error):
            text = "%s: handling the ask %s failed: %s"
            cell = self._cell
            cell.system.log.warning(text, cell.full_path, quoted(self._message), quoted(error))
        if self._is_awaited:
            handler_failed(self._reply, error)
        self.ended.set_result(None)

    def set_exception(self, error: BaseException) -> None:
        """Settle with the reason why no handler has finished the message."""
        if self.done():
            return
        if isinstance(error, MessageDropped | Unhandled | AskCancelled):
            refuse(self._cell, self._message, self._reply, Refusal(error))
            self.ended.set_result(None)
        else:
            self.give_back(error)

    def give_back(self, error: BaseException) -> None:
        """Let the message be delivered again. Only a sender that asked this actor gets an error."""
        if self._is_local and self._is_awaited:
            self._reply.set_exception(AskLost(self._cell.full_path, self._message))
        self.ended.set_exception(error)
