"""`Deliveries`: attempts, pauses and dead letters, for every consumer of a group.

Actors, mailboxes, loops over messages and stream agents reach their `Member` through this class.
`GroupConsumer` is the one of actors.

- A message that is given up is acknowledged only together with the output that stores it as a dead
  letter. If the lease has ended, neither happens, and the message comes again.
- The broker counts each try when it begins, so the count survives a crash.
- A member keeps its lease during a pause, because the later messages of the key must wait anyway.
  It acknowledges first, so a crash during the pause repeats only the message that has failed.
- A loop cannot be called again. It ends with its error, and its pause is made when the message
  comes to the next loop of the system. That pause counts from the start of the last try: a loop may
  also have ended with a timeout, and a pause would leave the next one even less time.

Rejected: a topic of its own for messages that wait for the next try. It would change the order.
"""

from __future__ import annotations

import asyncio
from contextvars import Context
from dataclasses import dataclass, replace
from functools import partial
from math import ceil
from typing import TYPE_CHECKING, Any, Final, Literal, cast, final

from effactor._quoting import one_line, quoted
from effactor.actors._envelope import SendOptions
from effactor.errors import (
    AskFailed,
    AskTimeout,
    HandlerFailed,
    MailboxFull,
    MessageDropped,
    Undecodable,
    Unhandled,
)
from effactor.topics._broker import MALFORMED, Broker, Resent
from effactor.topics._codecs import Encoded
from effactor.topics._topic import PAUSE
from effactor_interpreters.fibers.context_propagation import using
from effactor_interpreters.runtime.lifecycle.join import call_when_stopped
from effactor_interpreters.runtime.state.dead_letters import FAILED, UNDECODABLE
from effactor_interpreters.runtime.state.replies import settle

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from effactor.topics._broker import Batch, Member, Output
    from effactor.topics._topic import Subscription, Topic
    from effactor_interpreters.runtime.actors.actor_cell import ActorCell
    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.runtime.topics.subscriptions import Subscriptions


@final
@dataclass(eq=False, repr=False)
class Deliveries:
    """A member of a consumer group, with the rules of its subscription."""

    system: System
    _subscriptions: Subscriptions
    rules: Subscription[Any]
    _wake: Callable[[], None]
    _member: Member
    stores: bool  # whether the broker is to keep dead letters

    def __post_init__(self) -> None:
        self._topic = cast("Topic[Any]", self.rules.topics)
        self._letters: dict[tuple[int, int], tuple[Batch, Output]] = {}  # not acknowledged yet
        self._paused: asyncio.Task[bool] | None = None
        self._batch: Batch | None = None  # that waits for the end of this pause
        self.ended: asyncio.Future[None] = self.system.loop.create_future()  # ends pauses

    def take(self, *, ahead: bool = False, pauses: bool = False) -> Batch | None:
        """As `Member.take`. With *pauses*, a message that a member has left comes after a pause."""
        if self._paused is not None:
            if not self._paused.done():
                return None
            paused, self._paused = self._paused, None
            if paused.result():
                return self._batch
        batch = self._member.take(ahead=ahead)
        if not pauses or batch is None or (seconds := self._rest_of_pause(batch)) <= 0:
            return batch
        pause = self.pause(seconds, lambda: self.acknowledge(batch, 0))
        task: asyncio.Task[bool] = self.system.loop.create_task(pause)
        task.add_done_callback(lambda _: self._wake())
        self._batch, self._paused = batch, task
        return None

    def _rest_of_pause(self, batch: Batch) -> float:
        """Return the seconds until a loop may have a batch, and remember when that is."""
        system, name, place = self.system, batch.id_of(0), (self.rules.describe(), batch.partition)
        now: float = system.loop.time()
        until = now
        if (
            0 < batch.attempts < self.rules.max_attempts
            and place in self._subscriptions.last_attempts
        ):
            last, attempts, began = self._subscriptions.last_attempts[place]
            schedule = PAUSE if self.rules.pause.needs_input else self.rules.pause  # no error here
            chance = system.world.random.random() if schedule.needs_chance else 0.0
            delays = schedule.delays(batch.attempts, chance=chance)[
                attempts if last == name else 0 :
            ]
            is_pausing = began > now + 0.001  # a timer may fire early by the clock's resolution
            until = began if is_pausing else max(now, began + sum(delays))
        self._subscriptions.last_attempts[place] = name, batch.attempts, until
        return until - now

    async def pause(self, seconds: float, renew: Callable[[], bool]) -> bool:
        """Wait, and *renew* the lease. Return False as soon as that fails or the member ends."""
        steps = ceil(4 * seconds / self.rules.lease) or 1
        for _ in range(steps):
            if self.ended.done() or not renew():
                return False
            await asyncio.wait([self.ended], timeout=seconds / steps)
        return not self.ended.done() and renew()

    def decoded(self, batch: Batch, number: int) -> tuple[Any, ...]:
        """Return a message in a tuple, which is empty if it is undecodable or for other groups."""
        message = batch.messages[number][0]
        if type(message) is Resent:
            if message.group != self.rules.group:
                return ()
            message = message.message
        if type(message) is not Encoded:
            return (message,)
        try:
            return (self._subscriptions.decode(self._topic, message),)
        except Undecodable as error:
            if self.rules.undecodable != "skip":
                why = "its entry at the server is malformed" if message is MALFORMED else error
                # Named after the group, and not the message: the log counts those of a target.
                reason, target = f"{batch.id_of(number)}: {why}", self.rules.describe()
                self.dead_letter(batch, number, message, target, reason, UNDECODABLE)
            if self.rules.undecodable == "stop":
                self.end()
            return ()

    def is_dead_lettered(self, batch: Batch, message: Any) -> bool:
        """Give up the first message of a batch if too many members have left it.

        Their handlers have taken too long, or ended with their actors, loops or processes.
        """
        if batch.attempts < self.rules.max_attempts:
            return False
        name, members = batch.id_of(0), f"{batch.attempts} members of {self.rules.group}"
        reason = f"{members} received {name}, and none of them handled it"
        self.dead_letter(batch, 0, message, name, reason)
        return True

    def dead_letter(
        self, batch: Batch, number: int, message: Any, target: str, reason: str, lost: str = FAILED
    ) -> None:
        """Log a dead letter, and let the broker store it when the message is acknowledged."""
        received = batch.messages[number][0]
        if type(received) is Resent and received.group != self.rules.group:
            return
        system = self.system
        system.dead_letter(self._subscriptions.readable(self._topic, message), target, reason, lost)
        if self.stores:
            output = self._member.dead_letter(batch, number, one_line(reason, 2000))
            self._letters.setdefault((id(batch), number), (batch, output))

    def acknowledge(self, batch: Batch, handled: int, outputs: Sequence[Output] = ()) -> bool:
        """As `Member.acknowledge`, with the dead letters among these messages and those before."""
        if self._letters:
            due = [
                (name, number)
                for (name, number), (of, _) in self._letters.items()
                if (of.partition, of.lease) == (batch.partition, batch.lease)
                and (number < handled if of is batch else of.first < batch.first)
            ]
            outputs = *outputs, *(self._letters.pop(key)[1] for key in due)
        return self._member.acknowledge(batch, handled, outputs)

    def again(self, batch: Batch, number: int) -> bool:
        """Let the broker count the next try of a message, after a pause; as `acknowledge`."""
        return self.acknowledge(batch, number, [self._member.count_attempt(batch, number)])

    def end(self) -> None:
        """End all pauses, also those to come."""
        settle(self.ended)

    def leave(self, *, is_tried: bool = True) -> None:
        """As `Member.leave`."""
        self.end()
        self._member.leave(is_tried=is_tried)

    def attempts(self, before: int) -> MessageAttempts:
        """Begin to count the attempts of a message that so many members have had *before*."""
        return MessageAttempts(self, before)


@final
class MessageAttempts:
    """The attempts of one message."""

    def __init__(self, member: Deliveries, before: int) -> None:
        self.member: Final = member
        self.count: int = before
        self._last = ""  # the last error
        self._state = member.rules.pause.begin()
        self._began = member.system.loop.time()

    def failed(self, who: str, what: str, error: Exception) -> float | None:
        """Log a failure. Return the seconds until the next try, or None if there is none."""
        system, rules = self.member.system, self.member.rules
        self.count += 1
        cause = error.cause if isinstance(error, HandlerFailed) else error
        text, self._last = "%s: %s failed, attempt %d of %d: %s", quoted(cause)
        trace = None if isinstance(error, AskFailed) else error
        system.log.warning(
            text, who, what, self.count, rules.max_attempts, self._last, exc_info=trace
        )
        if self.count >= rules.max_attempts:
            return None
        chance = system.world.random.random() if rules.pause.needs_chance else 0.0
        decision = rules.pause.decide(self._state, cause, system.loop.time() - self._began, chance)
        if decision is None:
            return None
        seconds, self._state = decision
        return seconds

    def reason(self, name: str) -> str:
        """Say why the message of this id is given up."""
        return f"{name} failed {self.count} times, the last time with {self._last}"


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
        handlers = 1 if cell.own_router is None else cell.own_router.at_once or topic.partitions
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
        if not number and member.is_dead_lettered(batch, found[0]):
            return True
        attempts = None
        while True:
            try:
                await self._deliver(found[0], batch, number)
            except Exception as error:
                if not cell.is_alive or cell.system.closing:
                    return self._ends()
                is_its = getattr(error, "message", None) is found[0]
                seconds: float | None = _FULL_PAUSE
                if is_try := not (is_its and isinstance(error, MailboxFull | MessageDropped)):
                    attempts = attempts or member.attempts(0 if number else batch.attempts)
                    name = batch.id_of(number)
                    seconds = attempts.failed(cell.full_path, f"handling {name}", error)
                    if seconds is None or isinstance(error, Unhandled | Undecodable):
                        member.dead_letter(
                            batch, number, found[0], cell.full_path, attempts.reason(name)
                        )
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
        cell = cast("ActorCell", self._cell)
        asking = cell.ask(message, timeout=self._subscription.lease, options=options)
        if (carried := getattr(batch.messages[number], "carried", None)) is None:
            await asking
        else:
            with using(carried):
                await asking

    def _ends(self) -> Literal[False]:
        """End the subscription: other members get the messages that are left."""
        self._subscriptions.unsubscribe(self._subscription, self._cell)
        return False
