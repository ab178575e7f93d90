"""`RedisMailbox`: a mailbox that is stored in Redis, and survives a crash of the process."""

from __future__ import annotations

from typing import Any, Final, final, get_args

from typing_extensions import override

from effactor._arguments import count
from effactor._quoting import quoted
from effactor.actors._mailboxes import Inbox, Mailbox, Overflow
from effactor.topics._codecs import Codec
from effactor.topics._subscription import Subscription
from effactor.topics._topic import topic
from effactor_interpreters.brokers.redis.broker import RedisBroker
from effactor_interpreters.remote.inbox import RedisInbox


@final
class RedisMailbox(Mailbox):
    """A mailbox that is stored in Redis: `RedisMailbox(pool, "inbox:worker")`.

    The actor handles the messages in order, one after another. A message stays in Redis until it
    has been handled. If the process crashes, the next actor with this mailbox receives the message
    again, with the same id. `SkipRepeats` drops it if it was already handled. Only one actor in all
    processes takes messages from the mailbox. Other actors with the same mailbox wait until this
    actor has stopped or its process is dead.

    A message is stored when `await ref.tell(...)` has returned. If the actor or its process is
    gone, the message is a dead letter instead. `tell_nowait` does not wait for the server: if the
    server refuses the message, it becomes a dead letter. If 10,000 messages of this process are not
    stored yet, the next one raises `MailboxFull`, with every `overflow`.

    A stored message is handled even if its sender has stopped waiting. The actor cannot stash
    messages, or be a virtual actor.

    Args:
        pool: A `redis.asyncio.ConnectionPool`, the URL of the server, or a `RedisBroker`.
        name: Name of the mailbox, the same in all processes: up to 249 letters, digits, or any of
            `. _ - : =`.
        maxlen: Number of messages that the server stores, including those that the actor has
            fetched and not yet handled; None for no limit.
        overflow: The rule for a message that finds the mailbox full, see `MemoryMailbox`.
        tries: Number of attempts to handle a message. Then it becomes a dead letter.
        lease: Seconds for which a message stays with this actor if its process does not respond.
            The lease is renewed while the handler runs.
        codec: Encodes messages whose types the actor's handlers do not declare.
    """

    def __init__(
        self,
        pool: Any,
        name: str,
        maxlen: int | None = None,
        *,
        overflow: Overflow = "block",
        tries: int = 5,
        lease: float = 60.0,
        codec: Codec | None = None,
    ) -> None:
        """Check the arguments."""
        if maxlen is not None:
            count("RedisMailbox", "maxlen", maxlen, hint="; None for no bound")
        if overflow not in get_args(Overflow):
            known = ", ".join(get_args(Overflow))
            raise ValueError(
                f"RedisMailbox: overflow must be one of {known}, got {quoted(overflow)}"
            )
        self.capacity = maxlen
        self.overflow: Final = overflow
        self.broker: Final = pool if isinstance(pool, RedisBroker) else RedisBroker(pool)
        self.codec: Final = codec or Codec()
        plain = topic(name, object, codec=self.codec)
        self.subscription: Final = Subscription(plain, group="mailbox", tries=tries, lease=lease)

    @override
    def open(self) -> Inbox:
        """Make the inbox of one actor."""
        return RedisInbox(self)

    @override
    def __repr__(self) -> str:
        name = self.subscription.describe().partition(" ")[0]
        return f"RedisMailbox({self.broker.session.address!r}, {name!r}, maxlen={self.capacity})"
