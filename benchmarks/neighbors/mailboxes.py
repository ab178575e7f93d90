"""Messages that wait: mailboxes, senders, askers, stashes, pools, handlers and middlewares."""

import asyncio
from collections import deque
from contextlib import suppress
from itertools import pairwise
from typing import Any

from benchmarks.neighbors.scenes import HOUR, Hold, Inside, Puppet, Scene, Step, Table
from effactor import (
    ActorRef,
    AskTimeout,
    Mailbox,
    MailboxFull,
    MemoryMailbox,
    SendOptions,
    ThreadedMailbox,
    pool,
    recurs,
)
from effactor.actors import ActorContext, CancellationToken, stash
from effactor.middleware import RateLimitMiddleware, RetryMiddleware

table = Table()


async def busy_actor(scene: Scene, mailbox: Mailbox | None = None) -> ActorRef[Any]:
    """Spawn an actor whose handler waits until the scene ends."""
    ref = await scene.system.spawn(Puppet, mailbox=mailbox)
    ref.tell_nowait(scene.hold)
    await scene.settle()
    return ref


async def tell_when_full(scene: Scene, mailbox: Mailbox) -> Step:
    ref = await busy_actor(scene, mailbox)
    for number in range(scene.size):
        ref.tell_nowait(number)

    async def step() -> None:
        with suppress(MailboxFull):
            ref.tell_nowait(0)

    return step


async def handle_one_and_tell_one(scene: Scene, mailbox: Mailbox | None, waiting: int) -> Step:
    """Keep *waiting* messages ahead of a handler that takes one message in each step."""
    ref = await scene.system.spawn(Puppet, mailbox=mailbox)
    permits = asyncio.Semaphore(0)
    message = Inside(lambda _: permits.acquire())
    for _ in range(waiting):
        scene.start(ref.tell(message))

    async def step() -> None:
        scene.start(ref.tell(message))
        permits.release()
        await asyncio.sleep(0)

    return step


async def cancel_an_ask(scene: Scene, ref: ActorRef[Any], message: object = 0) -> Step:
    askers = deque(scene.start_task(ref.ask(message)) for _ in range(scene.size))

    async def step() -> None:
        askers.rotate(7)  # in no particular order
        askers.pop().cancel()
        askers.append(scene.start_task(ref.ask(message)))
        await asyncio.sleep(0)

    return step


async def occupy(scene: Scene, ref: ActorRef[Any], hold: Hold) -> None:
    """Keep a handler busy for each neighbor."""
    for _ in range(scene.size):
        ref.tell_nowait(hold)
    await scene.settle()


@table.row("`tell` and its handling", "messages")
async def tell_behind_messages(scene: Scene) -> Step:
    return await handle_one_and_tell_one(scene, None, scene.size)


@table.row("`tell` and its handling, by priority", "messages")
async def tell_behind_messages_by_priority(scene: Scene) -> Step:
    return await handle_one_and_tell_one(scene, MemoryMailbox(order="priority"), scene.size)


@table.row("`tell` to a full mailbox that blocks", "messages")
async def tell_and_block(scene: Scene) -> Step:
    return await handle_one_and_tell_one(scene, MemoryMailbox(scene.size), scene.size + 5)


@table.row("`tell` to a full mailbox that blocks", "waiting senders")
async def tell_behind_senders(scene: Scene) -> Step:
    return await handle_one_and_tell_one(scene, MemoryMailbox(1), scene.size)


@table.row("`tell` to a full mailbox that rejects", "messages")
async def tell_and_be_rejected(scene: Scene) -> Step:
    return await tell_when_full(scene, MemoryMailbox(scene.size, "reject"))


@table.row("`tell` to a full mailbox with a time to live", "messages")
async def tell_and_be_rejected_with_a_time_to_live(scene: Scene) -> Step:
    return await tell_when_full(scene, MemoryMailbox(scene.size, "reject", time_to_live=HOUR))


@table.row("`tell` to a full `ThreadedMailbox` from a thread", "messages", for_each=True)
async def tell_from_a_thread_and_be_rejected(scene: Scene) -> Step:
    ref = await busy_actor(scene, ThreadedMailbox(scene.size))

    def tell_many() -> None:
        for _ in range(scene.size):
            with suppress(MailboxFull):
                ref.tell_nowait(0)

    await asyncio.to_thread(tell_many)
    return lambda: asyncio.to_thread(tell_many)


@table.row("`tell` to a full mailbox that drops the newest", "messages")
async def tell_and_drop_the_newest(scene: Scene) -> Step:
    return await tell_when_full(scene, MemoryMailbox(scene.size, "drop_newest"))


@table.row("`tell` to a full mailbox that drops the oldest", "messages")
async def tell_and_drop_the_oldest(scene: Scene) -> Step:
    return await tell_when_full(scene, MemoryMailbox(scene.size, "drop_oldest"))


@table.row("`tell` to a full mailbox that drops by priority", "messages")
async def tell_and_drop_the_oldest_by_priority(scene: Scene) -> Step:
    return await tell_when_full(scene, MemoryMailbox(scene.size, "drop_oldest", order="priority"))


@table.row("`tell`, cancelled", "waiting senders")
async def cancel_a_tell(scene: Scene) -> Step:
    ref = await busy_actor(scene, MemoryMailbox(1))
    senders = deque(scene.start_task(ref.tell(0)) for _ in range(scene.size))

    async def step() -> None:
        senders.rotate(7)  # in no particular order
        senders.pop().cancel()
        senders.append(scene.start_task(ref.tell(0)))
        await asyncio.sleep(0)

    return step


@table.row("`ask`, cancelled", "waiting askers")
async def cancel_an_ask_in_the_mailbox(scene: Scene) -> Step:
    return await cancel_an_ask(scene, await busy_actor(scene))


@table.row("`ask` of a full mailbox, cancelled", "waiting askers")
async def cancel_an_ask_in_a_full_mailbox(scene: Scene) -> Step:
    return await cancel_an_ask(scene, await busy_actor(scene, MemoryMailbox(scene.size // 2)))


@table.row("`ask` by priority, cancelled", "waiting askers")
async def cancel_an_ask_by_priority(scene: Scene) -> Step:
    return await cancel_an_ask(scene, await busy_actor(scene, MemoryMailbox(order="priority")))


@table.row("a stashed `ask`, cancelled", "stashed messages")
async def cancel_a_stashed_ask(scene: Scene) -> Step:
    ref = await scene.system.spawn(Puppet)
    return await cancel_an_ask(scene, ref, Inside(lambda _: stash()))


@table.row("`ask` that times out", "waiting askers")
async def time_out(scene: Scene) -> Step:
    ref = await busy_actor(scene)
    for _ in range(scene.size):
        scene.start(ref.ask(0, timeout=HOUR))

    async def step() -> None:
        with suppress(AskTimeout):
            await ref.ask(0, timeout=0)

    return step


@table.row("`ask` with a cancellation token", "asks with that token")
async def ask_with_a_token(scene: Scene) -> Step:
    options = SendOptions(cancellation=CancellationToken())
    busy = await busy_actor(scene)
    for _ in range(scene.size):
        scene.start(busy.ask(0, options=options))
    ref = await scene.system.spawn(Puppet)
    return lambda: ref.ask(0, options=options)


@table.row(
    "`ask` along a chain of actors",
    "actors in the chain",
    for_each=True,
    reason="only the first asks skip the mailbox",
)
async def ask_along_a_chain(scene: Scene) -> Step:
    refs = await scene.spawn_many()

    def ask_from(position: int) -> object:
        if position == len(refs):
            return 0
        return refs[position].ask(Inside(lambda _: ask_from(position + 1)))

    return lambda: refs[0].ask(Inside(lambda _: ask_from(1)))


@table.row(
    "an actor's `ask` of the head of a waiting chain",
    "actors in the chain",
    reason="the search for a deadlock follows the chain",
)
async def ask_a_waiting_chain(scene: Scene) -> Step:
    refs = await scene.spawn_many()
    refs[0].tell_nowait(scene.hold)

    def ask(ref: ActorRef[Any]) -> Inside:
        return Inside(lambda _: ref.ask(0))

    for earlier, later in pairwise(refs):
        later.tell_nowait(ask(earlier))

    async def step() -> None:
        asker = await scene.system.spawn(Puppet)
        asker.tell_nowait(ask(refs[-1]))
        await asyncio.sleep(0)
        await asker.stop("now")
        await asker.join()

    return step


@table.row("`stash`, `unstash_all`", "stashed messages", for_each=True)
async def stash_and_unstash(scene: Scene) -> Step:
    ref = await scene.system.spawn(Puppet)
    for _ in range(scene.size):
        ref.tell_nowait(Inside(lambda _: stash()))

    async def step() -> None:
        await ref.ask(Inside(lambda context: context.unstash_all()))
        await ref.ask(0)

    return step


@table.row("`become`, `unbecome`", "stashed messages")
async def become_among_stashed_messages(scene: Scene) -> Step:
    ref = await scene.system.spawn(Puppet)
    for _ in range(scene.size):
        ref.tell_nowait(Inside(lambda _: stash()))

    def double(message: int) -> int:
        return 2 * message

    def become_and_unbecome(context: ActorContext) -> None:
        context.become(double)
        context.unbecome()

    return lambda: ref.ask(Inside(become_and_unbecome))


@table.row("`ask` of a pool", "idle workers")
async def ask_an_idle_pool(scene: Scene) -> Step:
    ref = await scene.system.spawn(pool(Puppet, scene.size))
    return lambda: ref.ask(0)


@table.row("`ask` of a pool", "busy workers")
async def ask_a_busy_pool(scene: Scene) -> Step:
    ref = await scene.system.spawn(pool(Puppet, scene.size + 1))
    await occupy(scene, ref, scene.hold)
    return lambda: ref.ask(0)


@table.row("an actor's `ask` of a pool without a free worker", "busy workers")
async def ask_a_full_pool_from_an_actor(scene: Scene) -> Step:
    ref = await scene.system.spawn(pool(Puppet, scene.size + 1))
    await occupy(scene, ref, scene.hold)
    asker = await scene.system.spawn(Puppet)

    async def ask_behind_another(_context: ActorContext) -> None:
        ref.tell_nowait(Inside(lambda _: asyncio.sleep(0)))
        await ref.ask(0)

    return lambda: asker.ask(Inside(ask_behind_another))


@table.row("`spawn`, `stop` of a busy pool", "workers", for_each=True)
async def stop_a_busy_pool(scene: Scene) -> Step:
    async def step() -> None:
        ref = await scene.system.spawn(pool(Puppet, scene.size))
        hold = Hold(asyncio.Event())
        await occupy(scene, ref, hold)
        await ref.stop()
        await scene.settle()
        hold.event.set()
        await ref.join()

    return step


@table.row("`tell` to a pool during `shutdown`", "workers", for_each=True)
async def tell_a_pool_during_a_shutdown(scene: Scene) -> Step:
    async def step() -> None:
        other = Scene(scene.size, None)
        ref = await other.system.spawn(pool(Puppet, scene.size))
        sender = await other.system.spawn(Puppet)
        for _ in range(scene.size):
            sender.tell_nowait(Inside(lambda _: ref.tell(0)))
        await other.system.shutdown(timeout=None)

    return step


@table.row("`ask`", "idle handlers")
async def ask_after_a_burst(scene: Scene) -> Step:
    ref = await scene.system.spawn(Puppet, concurrency=scene.size)
    await occupy(scene, ref, scene.hold)
    scene.hold.event.set()
    return lambda: ref.ask(0)


@table.row("`ask`", "running handlers")
async def ask_among_running_handlers(scene: Scene) -> Step:
    ref = await scene.system.spawn(Puppet, concurrency=scene.size + 1)
    await occupy(scene, ref, scene.hold)
    return lambda: ref.ask(0)


@table.row(
    "`tell` while a restart waits",
    "running handlers and messages",
    reason="it looks for messages that the handlers wait for",
)
async def tell_before_a_restart(scene: Scene) -> Step:
    ref = await scene.system.spawn(Puppet, concurrency=scene.size + 1)
    await occupy(scene, ref, scene.hold)
    ref.tell_nowait(Inside(lambda _: 1 / 0))
    await scene.settle()
    for number in range(scene.size):
        ref.tell_nowait(number)

    async def step() -> None:
        ref.tell_nowait(0)
        await asyncio.sleep(0)

    return step


@table.row("`ask` through two middlewares", "actors and idempotency keys")
async def ask_through_middlewares(scene: Scene) -> Step:
    middlewares = [
        RateLimitMiddleware(1e9),
        RetryMiddleware(recurs(1), key=lambda ctx, _: ctx.id, remember=scene.size),
    ]
    refs = [await scene.system.spawn(Puppet, middlewares=middlewares) for _ in range(scene.size)]
    for ref in refs:
        await ref.ask(0)
        await refs[0].ask(0)
    return lambda: refs[0].ask(0)
