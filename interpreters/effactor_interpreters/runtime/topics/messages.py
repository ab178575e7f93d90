"""`Messages`: published messages for code outside of actors, `async for message in ...`."""

from __future__ import annotations

from collections import deque
from functools import partial
from typing import TYPE_CHECKING, Any, final

from typing_extensions import override

from effactor.streams._stream import unacknowledged
from effactor_interpreters.runtime.asking.reply_consumers import Pulled, on_its_thread
from effactor_interpreters.runtime.state.dead_letters import SLOW

if TYPE_CHECKING:
    from asyncio import Future
    from collections.abc import Callable, Iterator

    from effactor.topics._broker import Batch
    from effactor.topics._topic import Subscription
    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.runtime.topics.subscriptions import Subscriptions


@final
class Messages(Pulled[Any]):
    """New messages of a topic. The subscription ends when the loop ends or the system shuts down.

    In a consumer group, a message is acknowledged when the loop takes the next one.
    """

    def __init__(self, source: Buffer | Membership) -> None:
        super().__init__()
        self._source = source

    @override
    def pull(self) -> Iterator[Any] | Future[Iterator[Any]] | None:
        """Return the messages that are there, or wait for some; None at the end."""
        source = self._source
        if source.has_more():
            return source.there()
        if source.is_over:
            source.leave()
            return None
        if source.waiter is not None and not source.waiter.done():
            raise RuntimeError(
                "messages: another task already waits for these messages; call system.messages() "
                "once for each loop"
            )
        source.waiter = source.system.loop.create_future()
        return source.waiter

    @override
    def taken(self) -> Callable[[], object]:
        """Return what acknowledges all messages that have been taken so far."""
        return self._source.taken()

    @override
    def leave(self) -> None:
        """End the subscription."""
        self._source.leave()

    @override
    def _forgotten(self) -> None:
        source = self._source
        if source in source.subscriptions.loops and not source.system.loop.is_closed():
            on_its_thread(source.system, source.leave)


class _Source:
    """What a loop over messages takes them from."""

    def __init__(self, subscriptions: Subscriptions, subscription: Subscription[Any]) -> None:
        self.subscriptions = subscriptions
        self.subscription = subscription
        self.system: System = subscriptions.system
        self.is_over: bool = self.system.closing
        self.waiter: Future[Iterator[Any]] | None = None
        subscriptions.loops[self] = None

    def wake(self) -> None:
        """Let the loop look again."""
        waiter, self.waiter = self.waiter, None
        if waiter is not None and not waiter.done():
            waiter.set_result(self.there())

    def has_more(self) -> bool:
        """Tell whether a message is there."""
        raise NotImplementedError

    def there(self) -> Iterator[Any]:
        """Take the messages that are there, one by one."""
        raise NotImplementedError

    def taken(self) -> Callable[[], object]:
        """Return what acknowledges all messages that have been taken so far."""
        return unacknowledged()

    def end(self) -> None:
        """Learn that no more messages come."""
        self.is_over = True
        self.wake()

    def leave(self) -> None:
        """End the subscription."""
        self.end()
        self.subscriptions.loops.pop(self, None)


@final
class Buffer(_Source):
    """Messages that have come and were not taken yet, without a group."""

    def __init__(
        self, subscriptions: Subscriptions, subscription: Subscription[Any], capacity: int
    ) -> None:
        super().__init__(subscriptions, subscription)
        self._capacity = capacity
        self._messages: deque[Any] = deque()
        subscriptions.subscribe(subscription, self)

    def published(self, name: str, message: Any) -> None:
        """Keep a message, if there is room."""
        if len(self._messages) < self._capacity:
            self._messages.append(message)
            self.wake()
        else:
            reason = (
                f"the loop over system.messages() is too slow: {self._capacity} messages are "
                "waiting"
            )
            self.system.dead_letter(message, name, reason, SLOW)

    @override
    def has_more(self) -> bool:
        return bool(self._messages)

    @override
    def there(self) -> Iterator[Any]:
        while self._messages:
            yield self._messages.popleft()

    @override
    def leave(self) -> None:
        super().leave()
        self.subscriptions.unsubscribe(self.subscription, self)


@final
class Membership(_Source):
    """The messages of a consumer group."""

    def __init__(self, subscriptions: Subscriptions, subscription: Subscription[Any]) -> None:
        super().__init__(subscriptions, subscription)
        self._batch: Batch | None = None
        self._next = 0  # the message of the batch that comes next
        self._taken = 0  # how many messages have been taken from all batches
        self._acknowledged = 0
        # Of which messages are still to be acknowledged, each with how many were taken before it.
        self._open: deque[tuple[Batch, int]] = deque()
        self._member = subscriptions.join(subscription, self.wake)

    @override
    def has_more(self) -> bool:
        if self.is_over:
            return False
        if self._batch is not None and self._next < len(self._batch.messages):
            return True
        # For a step that takes messages together, they may come before the last are acknowledged.
        self._batch, self._next = self._member.take(ahead=bool(self._open), pauses=True), 0
        if self._batch is not None:
            self._open.append((self._batch, self._taken))
        return self._batch is not None

    @override
    def there(self) -> Iterator[Any]:
        """Take the messages of one batch, so that they can be acknowledged before the next one."""
        batch = self._batch if self.has_more() else None
        if batch is None:
            return
        while self._batch is batch and self._next < len(batch.messages) and not self.is_over:
            found = self._member.decoded(batch, self._next)
            if not found and self._member.ended.done():
                self.end()
                return
            is_first = not self._next
            self._next += 1
            self._taken += 1
            if found and not (is_first and self._member.is_dead_lettered(batch, found[0])):
                yield found[0]
            elif self._acknowledged == self._taken - 1:
                # No handler gets this message, so acknowledge it now, not after the next one.
                self._acknowledge(self._taken)

    @override
    def taken(self) -> Callable[[], object]:
        return partial(self._acknowledge, self._taken)

    def _acknowledge(self, handled: int) -> None:
        """Say that the first messages, so many of all that have been taken, have been handled."""
        while handled > self._acknowledged and self._open:
            batch, before = self._open[0]
            number = min(handled - before, len(batch.messages))
            goes_on = self._member.acknowledge(batch, number)
            self._acknowledged = before + number
            if goes_on:
                return
            self._open.popleft()
            if batch is self._batch:
                self._batch = None  # another member gets the others, if there are some

    @override
    def leave(self) -> None:
        super().leave()
        self._member.leave()
