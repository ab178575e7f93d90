"""`delete_state` removes a persistent actor for all replicas."""

import asyncio
from functools import partial
from typing import Any

import pytest
from lease_rows import end_leases, query, store_of, take
from lives import DAY, simulated
from replicas.copies import (
    ADA,
    BOB,
    Diary,
    SlowHandler,
    clock,
    every,
    on_each_store,
    once,
    read,
    replicas,
    until_delivered,
    until_wanted,
)

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    SendOptions,
    virtual,
)
from effactor.actors import Middleware
from effactor.errors import AskTimeout, StoreFailed
from effactor_interpreters.storage.outbox import entries as outbox
from effactor_interpreters.storage.store import StoredName

OWNERS = """
    SELECT name FROM effactor_actors UNION ALL SELECT name FROM effactor_replies
    UNION ALL SELECT sender FROM effactor_outbox UNION ALL SELECT sender FROM effactor_channels
"""


@on_each_store
async def test_it_removes_the_state_the_replies_and_the_timers_of_one_actor(
    first: ActorSystem, second: ActorSystem
) -> None:
    await first.ask(ADA, "old", options=SendOptions(id="one"))
    await second.ask(ADA, every(DAY))
    await second.ask(BOB, every(DAY))
    await first.delete_state(ADA)
    await first.delete_state(ADA)
    assert await query(first, OWNERS) == [("diary/bob",)] * 4
    assert await second.ask(ADA, "new", options=SendOptions(id="one")) == ["new"]
    assert await first.ask(ADA, read) == ["new"]


@on_each_store
async def test_a_copy_restarts_and_keeps_the_order_of_its_messages(
    first: ActorSystem, second: ActorSystem
) -> None:
    for _ in range(2):
        await second.ask(ADA, lambda diary: setattr(diary, "cache", "old"))
        await first.delete_state(ADA)
        for line in "abc":
            await second.tell(ADA, line)
        assert await second.ask(ADA, read) == ["a", "b", "c"]
        assert not await second.ask(ADA, lambda diary: hasattr(diary, "cache"))
    assert not first.actors()


@on_each_store
async def test_it_waits_for_a_handler_on_another_replica(
    first: ActorSystem, second: ActorSystem
) -> None:
    slow = SlowHandler()
    await slow.begin(first)
    deleting = asyncio.ensure_future(second.delete_state(ADA))
    await until_wanted(first)
    await slow.end()
    await deleting
    assert await first.ask(ADA, read) == []


@pytest.mark.thorough
@on_each_store
async def test_it_waits_for_earlier_tells_to_and_from_the_actor(
    first: ActorSystem, second: ActorSystem
) -> None:
    for line in "abc":
        await first.tell(ADA, line)
    await first.tell(ADA, lambda _: BOB.free_tell("bye").then(ADA.free_tell("to myself")))
    await first.delete_state(ADA)
    assert await second.ask(BOB, read) == ["bye"]
    assert await first.ask(ADA, read) == []


@simulated
async def test_a_spawned_actor_can_be_deleted_even_after_its_stop(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async with replicas(1) as [system]:
        diary = await system.spawn(Diary, "one")
        for line in "abcdefghijkl":  # more restarts than a supervisor would allow
            assert await diary.ask(line) == [line]
            await system.delete_state(ActorRef.at("/one"))
        await diary.tell("last")
        await diary.stop()
        await system.delete_state(diary)
        assert await query(system, OWNERS) == []
    assert not caplog.text


@simulated
async def test_it_deletes_nothing_while_a_tell_is_undelivered() -> None:
    async with replicas(1) as [system]:
        slow = SlowHandler()
        await slow.begin(system, BOB)
        await system.ask(ADA, "kept")
        await system.ask(ADA, lambda _: BOB.tell("bye"))
        began = clock()
        with pytest.raises(StoreFailed, match=r"diary/ada is not deleted.*effactor outbox list"):
            await system.delete_state(ADA)
        assert 5 <= clock() - began <= 5.5
        await slow.end()
        assert await system.ask(ADA, read) == ["kept"]


@simulated
async def test_a_handler_can_delete_another_actor_but_never_hangs() -> None:
    async with replicas(1) as [system]:
        await system.ask(ADA, "old")
        with pytest.raises(RuntimeError, match=r"ada cannot .*`self\.context\.delete_state\(\)`"):
            await system.ask(ADA, lambda _: system.delete_state(ADA))
        with pytest.raises(AskTimeout, match=r"within 30 s: it may be waiting for .*diary/bob"):
            await system.ask(ADA, lambda _: BOB.ask(lambda _: system.delete_state(ADA)))
        assert await system.ask(ADA, read) == ["old"]
        await system.ask(BOB, lambda _: system.delete_state(ADA))
        assert await system.ask(ADA, read) == []


@simulated
async def test_a_deletion_that_has_lost_its_lease_deletes_nothing() -> None:
    async with replicas(1) as [system]:
        await system.ask(ADA, "kept")
        taken = await take(store_of(system), StoredName("diary", "ada", "diary/ada"))
        await end_leases(system)
        await store_of(system).delete(taken.lease)
        assert await system.ask(ADA, read) == ["kept"]


@pytest.mark.thorough
@simulated
async def test_a_late_delivery_of_a_deleted_actor_does_not_remove_its_new_timer() -> None:
    async with replicas(1) as [system]:
        await system.ask(ADA, once(10, "old", "a"))
        [old] = await query(system, "SELECT version, n, id, body FROM effactor_outbox")
        await system.delete_state(ADA)
    async with replicas(1) as [system]:
        await system.ask(ADA, once(10, "new", "a"))
        track = outbox.HeldTrack("diary/ada", "timer a", "", "a paused process")
        progress = outbox.TrackProgress([outbox.OutboxEntry(*old)])
        await store_of(system).database.write(partial(outbox.advance, track, progress, 1))
        await until_delivered(system)
        assert await system.ask(ADA, read) == ["new"]


class Forgetful(Actor[Any]):
    def on_receive(self, message: object) -> None:
        pass


@pytest.mark.parametrize(
    ("ref", "error", "text"),
    [
        ("ada", TypeError, "ref must be an ActorRef"),
        (virtual(Forgetful, "ada"), TypeError, "Forgetful is not persistent"),
        (ActorRef[Any].at("/plain"), TypeError, "Forgetful is not persistent"),
        (ActorRef[Any].at("/nobody"), ValueError, "the class of /nobody is not known here"),
    ],
)
@simulated
async def test_a_wrong_ref_is_refused(ref: Any, error: type[Exception], text: str) -> None:
    async with replicas(1) as [system]:
        await system.spawn(Forgetful, "plain")
        with pytest.raises(error, match=f"delete_state: .*{text}"):
            await system.delete_state(ref)


async def test_a_system_without_a_store_is_refused() -> None:
    async with ActorSystem() as system:
        with pytest.raises(ValueError, match="delete_state: the system has no store"):
            await system.delete_state(ADA)


@simulated
async def test_middleware_gets_no_false_reply_for_the_message_that_restarts_a_copy() -> None:
    class Joining(Middleware):
        async def on_receive(self, ctx: Any, message: Any, next_fn: Any) -> Any:
            return " ".join(await next_fn(ctx, message))

    async with replicas(1) as [system]:
        diary = await system.spawn(Diary, "one", middlewares=[Joining()])
        await diary.ask("old")
        await system.delete_state(diary)
        assert await diary.ask("new") == "new"


@simulated
async def test_a_deletion_in_a_task_of_an_ordinary_actor_does_not_hang() -> None:
    class Janitor(Actor[ActorRef[Any]]):
        async def on_receive(self, message: ActorRef[Any]) -> None:
            await asyncio.gather(self.context.system.delete_state(message))

    async with replicas() as systems:
        await systems[0].ask(ADA, "kept")
        for system in systems:
            janitor = await system.spawn(Janitor)
            with pytest.raises(AskTimeout, match="within 30 s: it may be waiting for the caller"):
                await systems[0].ask(ADA, lambda _, janitor=janitor: janitor.ask(ADA))
            assert await system.ask(ADA, read) == ["kept"]


@simulated
async def test_several_deletions_can_wait_for_the_same_actor() -> None:
    async with replicas() as (first, second):
        slow = SlowHandler()
        await slow.begin(first)
        deletions = asyncio.gather(*(second.delete_state(ADA) for _ in range(3)))
        await asyncio.sleep(1)
        await slow.end()
        await deletions
        assert await query(first, OWNERS) == []
