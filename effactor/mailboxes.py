"""Mailboxes: limit the messages that wait for an actor, and order them by priority.

Give a mailbox to `spawn`::

    from effactor import Actor, ActorSystem
    from effactor.mailboxes import MemoryMailbox

    async def main() -> None:
        async with ActorSystem("shop") as system:
            mailbox = MemoryMailbox(100, overflow="reject")
            await system.spawn(Actor, mailbox=mailbox)

* `MemoryMailbox`: the default; it can have a capacity and priorities
* `FastMailbox`: the fastest; it has no capacity and no other options
* `ThreadedMailbox`: accepts `tell_nowait` from any thread
* `RedisMailbox`: keeps messages at a Redis server, where they survive the end of a process
* `Mailbox`, `Inbox`, `Queued` and `Full`: to write another kind of mailbox
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from effactor.actors.settings.mailboxes import (
    FastMailbox,
    Full,
    Inbox,
    Mailbox,
    MemoryMailbox,
    Order,
    Overflow,
    Queued,
    ThreadedMailbox,
)
from effactor.public_names import public_names

if TYPE_CHECKING:
    from effactor_interpreters.remote.mailbox.redis_mailbox import RedisMailbox

__all__ = [
    "FastMailbox",
    "Full",
    "Inbox",
    "Mailbox",
    "MemoryMailbox",
    "Order",
    "Overflow",
    "Queued",
    "RedisMailbox",
    "ThreadedMailbox",
]

if not TYPE_CHECKING:
    __getattr__, __dir__ = public_names(__name__, {"RedisMailbox": "effactor.interpreters"})
