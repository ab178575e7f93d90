"""Actors: objects that receive messages one at a time.

This package describes actors: their classes, handlers, messages, refs, mailboxes, supervision and
stop policies, and the operations of programs on them. An `ActorSystem` runs them::

    from effactor import Actor, ActorSystem, handler

    class Clerk(Actor[str]):
        @handler
        def serve(self, order: str) -> str:
            return f"one {order}"

    async def main() -> None:
        async with ActorSystem("shop") as system:
            clerk = await system.spawn(Clerk, "clerk")
            assert await clerk.ask("tea") == "one tea"
"""

from effactor.actors._actor import Actor, ActorContext
from effactor.actors._context import Cancellable
from effactor.actors._envelope import (
    CancellationToken,
    Envelope,
    MessageKind,
    Middleware,
    MiddlewareContext,
    Next,
    SendOptions,
)
from effactor.actors._handler import handler
from effactor.actors._mailbox_order_and_overflow import Full, Inbox, Overflow, Queued
from effactor.actors._mailboxes import FastMailbox, Mailbox, MemoryMailbox, Order, ThreadedMailbox
from effactor.actors._message import Message, Priority, Terminated
from effactor.actors._pool import Pool, pool
from effactor.actors._ref import ActorRef, Ask, Join, ReplyIterator, Stop, Tell
from effactor.actors._sending import AskEphemeral, free_ask, free_tell
from effactor.actors._spawn_options import SpawnOptions
from effactor.actors._spawn_stop_join import (
    Lookup,
    Self,
    Spawn,
    Unwatch,
    Watch,
    free_join,
    free_lookup,
    free_self,
    free_spawn,
    free_stop,
    free_unwatch,
    free_watch,
)
from effactor.actors._stash_and_become import become, stash, unbecome, unstash_all
from effactor.actors._streamed_replies import AskStream, Replies, free_ask_stream
from effactor.actors._supervision import (
    AfterIdle,
    AfterMessage,
    AllForOneStrategy,
    Decider,
    Directive,
    OneForOneStrategy,
    RestForOneStrategy,
    ShutdownMode,
    StopMode,
    StopPolicy,
    SupervisorStrategy,
    When,
)
from effactor.actors._timers import Timer, schedule_once
from effactor.actors._virtual import MemoryRegistryStore, RegistryStore, VirtualId, virtual

__all__ = [
    "Actor",
    "ActorContext",
    "ActorRef",
    "AfterIdle",
    "AfterMessage",
    "AllForOneStrategy",
    "Ask",
    "AskEphemeral",
    "AskStream",
    "Cancellable",
    "CancellationToken",
    "Decider",
    "Directive",
    "Envelope",
    "FastMailbox",
    "Full",
    "Inbox",
    "Join",
    "Lookup",
    "Mailbox",
    "MemoryMailbox",
    "MemoryRegistryStore",
    "Message",
    "MessageKind",
    "Middleware",
    "MiddlewareContext",
    "Next",
    "OneForOneStrategy",
    "Order",
    "Overflow",
    "Pool",
    "Priority",
    "Queued",
    "RegistryStore",
    "Replies",
    "ReplyIterator",
    "RestForOneStrategy",
    "Self",
    "SendOptions",
    "ShutdownMode",
    "Spawn",
    "SpawnOptions",
    "Stop",
    "StopMode",
    "StopPolicy",
    "SupervisorStrategy",
    "Tell",
    "Terminated",
    "ThreadedMailbox",
    "Timer",
    "Unwatch",
    "VirtualId",
    "Watch",
    "When",
    "become",
    "free_ask",
    "free_ask_stream",
    "free_join",
    "free_lookup",
    "free_self",
    "free_spawn",
    "free_stop",
    "free_tell",
    "free_unwatch",
    "free_watch",
    "handler",
    "pool",
    "schedule_once",
    "stash",
    "unbecome",
    "unstash_all",
    "virtual",
]
