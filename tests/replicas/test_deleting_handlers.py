"""A handler deletes its own actor's state with `context.delete_state`.

tests/runtime/test_shared_commits.py has the deletions that share a commit with other messages.
"""

import asyncio
import math
import threading
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any, Literal

import pytest
from lease_rows import end_leases, query, store_of
from lives import DAY, life, simulated
from replicas.copies import (
    ADA,
    BOB,
    SERVER,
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
from waiting import until

from effactor import (
    Actor,
    ActorSystem,
    AllForOneStrategy,
    Do,
    Message,
    OneForOneStrategy,
    SendOptions,
    actormethod,
    free_ask,
    free_tell,
    handler,
    program,
    virtual,
)
from effactor.actors import Middleware, MiddlewareContext, Next
from effactor.events import DeadLettered, Dropped, HandlerRaised, Restarted, SystemEvent
from effactor.interpreters import explore
from effactor.programs import checkpoint
from effactor.schedules import exponential

ROWS = "SELECT name FROM effactor_actors WHERE name = 'diary/ada'"
SENDERS = "SELECT sender FROM effactor_outbox UNION ALL SELECT sender FROM effactor_channels"


def delete(diary: Diary) -> list[str]:
    diary.context.delete_state()
    return diary.lines


# ---------------------------------------------------------------- the state


@pytest.mark.thorough
@on_each_store
async def test_each_copy_begins_anew_after_a_deletion(
    first: ActorSystem, second: ActorSystem
) -> None:
    await first.ask(BOB, "kept")
    for reader in (first, second):
        await first.ask(ADA, "old")
        await reader.ask(ADA, lambda diary: setattr(diary, "cache", "old"))
        assert await first.ask(ADA, delete) == ["old"]
        assert await second.persistent_ids(Diary) == ["bob"]
        assert await query(first, "SELECT id FROM effactor_actors WHERE state IS NULL") == [
            ("ada",)
        ]
        assert await reader.ask(ADA, read) == []
        assert not await reader.ask(ADA, lambda diary: hasattr(diary, "cache"))
    assert await second.persistent_ids(Diary) == ["ada", "bob"]


@simulated
async def test_a_copy_that_has_started_empty_and_has_only_read_the_state_does_not_keep_it() -> None:
    async with replicas() as (first, second):
        reading = await second.spawn(Diary, "one")
        deleting = await first.spawn(Diary, "one")
        await deleting.ask("old")
        assert await reading.ask(read) == ["old"]
        await deleting.ask(delete)
        assert await reading.ask(read) == []


@simulated
async def test_a_copy_that_has_only_loaded_the_state_at_its_start_does_not_keep_it() -> None:
    async with replicas() as (first, second):
        deleting = await first.spawn(Diary, "one")
        await deleting.ask("old")
        idle = await second.spawn(Diary, "one")
        await deleting.ask(delete)
        assert await idle.ask(read) == []


@on_each_store
async def test_a_deletion_does_not_erase_the_write_that_waits_on_another_replica(
    first: ActorSystem, second: ActorSystem
) -> None:
    await second.ask(ADA, "old")
    slow = SlowHandler(delete)
    await slow.begin(first)
    writing = asyncio.ensure_future(second.ask(ADA, "new"))
    await until_wanted(first)
    assert await slow.end() == ["old", "slow"]
    assert await writing == ["new"]
    assert await first.ask(ADA, read) == ["new"]


@simulated
async def test_the_changes_of_a_deleting_handler_are_dropped_and_need_not_be_storable() -> None:
    def spoil(diary: Diary) -> None:
        diary.context.delete_state()
        del diary.lines  # so that `save_state` would raise

    async with replicas() as (first, second):
        await first.ask(ADA, spoil)  # also as the actor's first message
        assert await first.persistent_ids(Diary) == []
        assert await first.ask(ADA, "one") == ["one"]
        await first.ask(ADA, spoil)
        await second.ask(ADA, "one")  # the state that the first copy had before
        assert await first.ask(ADA, read) == ["one"]


@simulated
async def test_a_deletion_is_no_failure_of_the_actor(caplog: pytest.LogCaptureFixture) -> None:
    strategy = OneForOneStrategy(max_restarts=0, backoff=exponential(DAY))
    events: list[SystemEvent] = []
    async with ActorSystem(store=SERVER, strategy=strategy) as system:
        system.events.subscribe(events.append, Restarted, HandlerRaised, Dropped, DeadLettered)
        diary = await system.spawn(Diary, "one")
        began = clock()
        for line in "abc":
            await diary.tell(line)
            assert await diary.ask(delete) == [line]
        assert clock() - began < 1
    assert events == []
    assert not caplog.text


@pytest.mark.parametrize("deleter", ["handler", "system"])
@simulated
async def test_a_new_object_after_a_deletion_runs_no_hook_of_a_restart(deleter: str) -> None:
    hooks: list[str] = []

    class Watching(Middleware):
        async def on_restart(self, ref: object, error: BaseException) -> None:
            hooks.append("middleware")

    class Hooked(Diary, persistent="hooked-diary"):
        def on_started(self) -> None:
            hooks.append("on_started")

        def on_stopped(self) -> None:
            hooks.append("on_stopped")

        def on_pre_restart(self, error: BaseException, message: object) -> None:
            hooks.append("on_pre_restart")

        def on_restart(self, error: BaseException) -> None:
            hooks.append("on_restart")

    async with replicas(1) as [system]:
        diary = await system.spawn(Hooked, "one", middlewares=[Watching()])
        await diary.ask("old")
        await (diary.ask(delete) if deleter == "handler" else system.delete_state(diary))
        assert await diary.ask("new") == ["new"]
        assert hooks == ["on_started", "on_stopped", "on_started"]


@simulated
async def test_a_restart_that_overtakes_the_new_object_after_a_deletion_is_enough() -> None:
    hooks: list[str] = []

    class Lingering(Middleware):
        async def on_receive(self, ctx: MiddlewareContext, message: object, next_fn: Next) -> Any:
            try:
                return await next_fn(ctx, message)
            finally:
                await asyncio.sleep(2)

    class Hooked(Diary, persistent="hooked-diary"):
        def on_started(self) -> None:
            hooks.append("on_started")

        def on_restart(self, error: BaseException) -> None:
            hooks.append("on_restart")

    class Parent(Actor[None]):
        def supervisor_strategy(self) -> AllForOneStrategy:
            return AllForOneStrategy()

        async def on_receive(self, message: None) -> list[Any]:
            diary = await self.context.spawn(Hooked, "one", middlewares=[Lingering()])
            return [diary, await self.context.spawn(Diary, "two")]

    async with replicas(1) as [system]:
        parent = await system.spawn(Parent, "parent")
        diary, sibling = await parent.ask(None)
        await diary.ask(delete)
        await diary.tell("new")
        await asyncio.sleep(1)  # the message has found the state deleted, and is in the middleware
        with pytest.raises(ZeroDivisionError):
            await sibling.ask(lambda _: 1 / 0)
        assert await diary.ask(read, timeout=60) == ["new"]
        assert hooks == ["on_started", "on_restart", "on_started"]


async def test_a_new_object_that_fails_to_start_is_tried_again_at_the_next_message(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    async with replicas(1, str(tmp_path / "shop.db")) as [system]:
        diary = await system.spawn(Diary, "one")
        await diary.ask("old")
        await diary.ask(delete)
        with monkeypatch.context() as patch:
            patch.setattr(Diary, "on_started", lambda _: 1 / 0)
            with pytest.raises(ZeroDivisionError):
                await diary.ask("refused")
        assert await diary.ask("new") == ["new"]


async def test_a_shutdown_handles_the_messages_behind_a_deletion(tmp_path: Path) -> None:
    store = str(tmp_path / "shop.db")
    async with replicas(1, store) as [system]:
        for message in ("old", delete, "older", delete, "a", "b"):
            await system.tell(ADA, message)
    async with replicas(1, store) as [system]:
        assert await system.ask(ADA, read) == ["a", "b"]


@simulated
async def test_a_handler_can_delete_its_state_and_stop_its_copy() -> None:
    async def delete_and_stop(diary: Diary) -> None:
        diary.context.delete_state()
        await diary.context.stop_self()

    async with replicas(1) as [system]:
        for message in ("old", delete_and_stop, "a", "b"):
            await system.tell(ADA, message)
        assert await system.ask(ADA, read) == ["a", "b"]


@pytest.mark.parametrize("mode", ["graceful", "after_current"])
@pytest.mark.parametrize("kind", ["simulated", "file"])
def test_a_stop_while_a_message_finds_the_state_deleted_keeps_the_order_of_messages(
    mode: Literal["graceful", "after_current"], kind: str, tmp_path: Path
) -> None:
    async def scenario(store: str) -> None:
        async with replicas(2, store) as (first, second):
            await first.ask(ADA, "old")
            slow = SlowHandler(delete)
            await slow.begin(second)
            await first.tell(ADA, "a")
            await until_wanted(first)
            await first.tell(ADA, "b")
            await first.run_free(ADA.free_stop(mode))
            await slow.end()
            assert await first.ask(ADA, read) == ["a", "b"]

    if kind == "simulated":
        simulated(scenario)(SERVER)
    else:
        asyncio.run(scenario(str(tmp_path / "shop.db")))


# ---------------------------------------------------------------- handlers that fail


class DeclinedError(Exception):
    pass


class DeleteAndRaise(Message[None, DeclinedError]):
    def __init__(self, error: type[Exception]) -> None:
        self.error = error

    def __call__(self, diary: Diary) -> None:
        diary.lines.append("dropped")
        diary.context.delete_state()
        raise self.error


@pytest.mark.parametrize("error", [DeclinedError, OSError])
@simulated
async def test_a_handler_that_fails_deletes_nothing(error: type[Exception]) -> None:
    async with replicas(1) as [system]:
        await system.ask(ADA, "kept")
        await system.ask(ADA, once(10, "ring"))
        with pytest.raises(error):
            await system.ask(ADA, DeleteAndRaise(error), options=SendOptions(id="one"))
        await asyncio.sleep(11)
        assert await system.ask(ADA, read) == ["kept", "ring"]


@simulated
async def test_a_deletion_that_has_lost_its_lease_is_decided_again() -> None:
    def delete_unless_used(diary: Diary) -> None:
        if "used" not in diary.lines:
            diary.context.delete_state()

    async with replicas() as (first, second):
        slow = SlowHandler(delete_unless_used)
        await slow.begin(first)
        await end_leases(first)
        await second.ask(ADA, "used")
        await second.ask(ADA, once(10, "ring"))
        await slow.end()
        await asyncio.sleep(11)
        assert await first.ask(ADA, read) == ["used", "slow", "ring"]


# ---------------------------------------------------------------- timers


@pytest.mark.thorough
@on_each_store
async def test_a_deletion_removes_all_timers_of_its_actor_and_no_others(
    first: ActorSystem, second: ActorSystem
) -> None:
    def delete_between_timers(diary: Diary) -> None:
        diary.context.schedule_once(DAY, "before")
        diary.context.delete_state()
        diary.context.schedule_once(DAY, "after", name="after")

    await second.ask(BOB, every(DAY))
    for deleting in (delete, delete_between_timers):
        await second.ask(ADA, once(DAY, "failed", "failed"))
        await query(
            first, "UPDATE effactor_outbox SET state = 'set_aside' WHERE sender = 'diary/ada'"
        )
        await second.ask(ADA, every(DAY))
        await second.ask(ADA, once(DAY, "unnamed"))
        await second.ask(ADA, once(DAY, "named", "\N{SNOWMAN}"))
        await first.ask(ADA, deleting)
        assert await query(first, SENDERS) == [("diary/bob",)] * 2


@pytest.mark.parametrize("timer", [once(1, "ring"), every(1)], ids=["once", "every"])
@pytest.mark.parametrize("count", [1, 3])
@simulated
async def test_a_timer_that_is_already_on_its_way_does_not_bring_the_actor_back(
    timer: Callable[[Diary], None], count: int
) -> None:
    async with replicas(count) as systems:
        await systems[0].ask(ADA, timer)
        slow = SlowHandler(delete)
        await slow.begin(systems[-1])
        await until(partial(query, systems[0], "SELECT 1 FROM effactor_channels WHERE holder > ''"))
        await asyncio.sleep(1)
        await slow.end()
        await asyncio.sleep(100)
        assert await query(systems[0], SENDERS) == []
        assert await systems[0].persistent_ids(Diary) == []


@simulated
async def test_the_tick_that_deletes_its_actor_is_the_last(monkeypatch: pytest.MonkeyPatch) -> None:
    ticks: list[str] = []

    def on_line(diary: Diary, line: str) -> None:
        ticks.append(line)
        diary.context.delete_state()

    monkeypatch.setattr(Diary, "on_line", on_line)
    async with replicas() as (first, second):
        await first.ask(ADA, every(1))
        await asyncio.sleep(100)
        assert ticks == ["tick"]
        assert await query(second, SENDERS) == []


# ---------------------------------------------------------------- tells, replies and pruning


@pytest.mark.thorough
@on_each_store
async def test_tells_keep_their_order_across_deletions_and_the_row_goes_after_them(
    first: ActorSystem, second: ActorSystem
) -> None:
    async def tell_and_delete(line: str, diary: Diary) -> None:
        await BOB.tell(f"{line} before")
        diary.context.delete_state()
        await BOB.tell(f"{line} after")

    slow = SlowHandler()
    await slow.begin(first, BOB)
    for line in "xyz":  # raises the version above those with which a new row would begin
        await first.ask(ADA, line)
    for system, line in ((first, "a"), (second, "b")):
        await system.ask(ADA, partial(tell_and_delete, line))
        await store_of(system).prune(0)
        assert await query(system, ROWS) == [("diary/ada",)]
    await slow.end()
    await until_delivered(first)
    assert await first.ask(BOB, read) == ["slow", "a before", "a after", "b before", "b after"]
    await store_of(first).prune(math.inf)
    assert await query(first, ROWS) == []
    assert await query(first, "SELECT 1 FROM effactor_replies") == []
    assert await first.ask(ADA, "new") == ["new"]


@pytest.mark.thorough
@on_each_store
async def test_the_tells_of_an_actor_whose_versions_begin_again_are_no_repetitions(
    first: ActorSystem, second: ActorSystem
) -> None:
    async def tell_and_delete(diary: Diary) -> None:
        await BOB.tell("bye")
        diary.context.delete_state()

    for system in (first, second, first):
        await system.ask(ADA, tell_and_delete, options=SendOptions(id="one"))
        await until_delivered(system)
        await query(system, "DELETE FROM effactor_replies WHERE name = 'diary/ada'")
        await store_of(system).prune(0)  # removes the row, but not the replies of Bob
        assert await query(system, ROWS) == []
    assert await second.ask(BOB, read) == ["bye"] * 3


@on_each_store
async def test_pruning_keeps_an_empty_row_until_its_lease_has_expired(
    first: ActorSystem, second: ActorSystem
) -> None:
    await first.ask(ADA, delete)
    for expires, rows in ((1e12, [("diary/ada",)]), (1.0, [])):
        await query(first, "UPDATE effactor_actors SET holder = 'other', expires = $1", expires)
        await store_of(second).prune(2.0)
        assert await query(first, ROWS) == rows


@pytest.mark.parametrize("receiver", ["/mailer", "topic orders", "program ship"])
@simulated
async def test_a_message_that_was_set_aside_outlasts_a_deletion_and_keeps_its_senders_row(
    receiver: str,
) -> None:
    async with replicas(1) as [system]:
        await system.ask(ADA, "old")
        await query(
            system,
            "INSERT INTO effactor_outbox (sender, receiver, version, n, id, state) "
            "VALUES ('diary/ada', $1, 1, 0, 'mail', 'set_aside')",
            receiver,
        )
        await system.ask(ADA, delete)
        await system.ask(BOB, delete)
        await store_of(system).prune(math.inf)
        assert await query(system, "SELECT name FROM effactor_actors") == [("diary/ada",)]


@on_each_store
async def test_a_repeated_message_counts_once_across_a_deletion(
    first: ActorSystem, second: ActorSystem
) -> None:
    await first.ask(ADA, "old", options=SendOptions(id="write"))
    await first.ask(ADA, delete, options=SendOptions(id="delete"))
    await store_of(first).prune(0)  # removes the row, but not the young replies
    assert await query(first, ROWS) == []
    assert await second.ask(ADA, "old", options=SendOptions(id="write")) == ["old"]
    assert await first.persistent_ids(Diary) == []
    await second.ask(ADA, "new")
    assert await first.ask(ADA, delete, options=SendOptions(id="delete")) == ["old"]
    assert await first.ask(ADA, read) == ["new"]


@simulated
async def test_the_system_erases_the_replies_that_a_deleting_handler_leaves() -> None:
    async with replicas(1) as [system]:
        await system.ask(ADA, "secret")
        await system.ask(ADA, delete)
        assert len(await query(system, "SELECT 1 FROM effactor_replies")) == 2
        await system.delete_state(ADA)
        assert await query(system, f"{ROWS} UNION SELECT name FROM effactor_replies") == []  # noqa: S608 - of constants


# ---------------------------------------------------------------- kinds of handlers and senders


class Session(Actor[Any], persistent="session"):
    visits = 0

    @actormethod
    def visit(self) -> int:
        self.visits += 1
        self.context.schedule_once(1, Session.end(), name="idle")
        return self.visits

    @actormethod
    def stay(self) -> int:
        self.visits += 1
        self.context.cancel_timer("idle")
        return self.visits

    @actormethod
    def show(self) -> int:
        if not self.visits:
            self.context.delete_state()
        return self.visits

    @actormethod
    def end(self) -> int:
        self.context.delete_state()
        return threading.get_ident()

    @handler
    @program
    def end_in_program(self, _message: str) -> Do[None, Any]:
        yield from free_tell(BOB, "bye")
        self.context.delete_state()

    @actormethod
    async def end_in_task(self) -> None:
        async def end() -> None:
            self.context.delete_state()

        await asyncio.create_task(end())

    @actormethod
    async def end_in_checkpoint(self) -> str:
        try:
            await checkpoint("end", self.context.delete_state)
        except RuntimeError as error:
            return str(error)
        return "deleted"

    def save_state(self) -> int:
        return self.visits

    def load_state(self, state: int) -> None:
        self.visits = state


@pytest.mark.thorough
@simulated
async def test_a_session_stays_expired_after_a_repeated_visit_and_a_read_that_deletes() -> None:
    session = virtual(Session, "ada")
    async with replicas() as (first, second):
        for system in (first, second):
            assert await system.ask(session, Session.visit(), options=SendOptions(id="one")) == 1
        assert await second.ask(session, Session.show()) == 1
        await asyncio.sleep(10)
        for system in (first, second):
            assert await system.ask(session, Session.visit(), options=SendOptions(id="one")) == 1
            assert await system.persistent_ids(Session) == []
            assert await system.ask(session, Session.show()) == 0
            assert await system.persistent_ids(Session) == []
        await store_of(first).prune(math.inf)
        everything = "SELECT name FROM effactor_actors UNION SELECT name FROM effactor_replies"
        assert await query(first, f"{everything} UNION {SENDERS}") == []


@pytest.mark.parametrize("message", ["program", Session.end_in_task()], ids=["program", "task"])
@simulated
async def test_a_program_or_a_task_of_a_handler_can_delete(message: Any) -> None:
    async with replicas(1) as [system]:
        session = await system.spawn(Session, "one")
        await session.ask(Session.stay())
        await session.ask(message)
        assert await session.ask(Session.stay()) == 1


async def test_a_handler_in_a_thread_can_delete(tmp_path: Path) -> None:
    async with replicas(1, str(tmp_path / "shop.db")) as [system]:
        session = await system.spawn(Session, "one", dispatcher="thread")
        await session.ask(Session.stay())
        assert await session.ask(Session.end()) != threading.get_ident()
        assert await session.ask(Session.stay()) == 1


@simulated
async def test_a_durable_run_can_ask_for_a_deletion_but_a_checkpoint_cannot_make_it() -> None:
    session = virtual(Session, "ada")

    @program
    def visits() -> Do[list[int], Any]:
        first = yield from free_ask(session, Session.stay())
        refusal = yield from free_ask(session, Session.end_in_checkpoint())
        assert "would skip this checkpoint" in refusal
        second = yield from free_ask(session, Session.stay())
        yield from free_ask(session, Session.end())
        return [first, second, (yield from free_ask(session, Session.stay()))]

    assert await life(visits(), actors=[Session]) == [1, 2, 1]


@pytest.mark.search
def test_a_visit_at_the_moment_of_the_expiry_prolongs_the_session_or_begins_a_new_one() -> None:
    session = virtual(Session, "ada")
    seen: set[int] = set()

    async def scenario() -> None:
        async with replicas() as (first, second):
            await first.ask(session, Session.visit())
            await asyncio.sleep(1)
            visits = await second.ask(session, Session.stay())
            seen.add(visits)
            await asyncio.sleep(10)
            assert await first.ask(session, Session.stay()) == visits + 1

    verdict = explore(scenario, 40)
    assert verdict.ok, verdict
    assert seen == {1, 2}


# ---------------------------------------------------------------- mistakes

ONLY_HANDLERS = r"delete_state: .*/ada is persistent, so only its handlers can delete its state"


@simulated
async def test_a_hook_cannot_delete(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Diary, "on_started", delete)
    async with replicas(1) as [system]:
        with pytest.raises(RuntimeError, match=ONLY_HANDLERS):
            await system.spawn(Diary, "ada")


@simulated
async def test_only_a_running_handler_of_the_actor_itself_can_delete() -> None:
    diaries: list[Diary] = []
    tasks: list[asyncio.Task[None]] = []

    async def delete_later(diary: Diary) -> None:
        await asyncio.sleep(1)
        diary.context.delete_state()

    async with replicas(1) as [system]:
        await system.ask(BOB, "kept")
        await system.ask(ADA, lambda diary: diaries.append(diary))  # noqa: PLW0108 - no storable message
        with pytest.raises(RuntimeError, match=ONLY_HANDLERS):
            delete(diaries[0])
        with pytest.raises(RuntimeError, match=ONLY_HANDLERS):
            await system.ask(BOB, lambda _: delete(diaries[0]))
        await system.ask(ADA, lambda diary: tasks.append(asyncio.create_task(delete_later(diary))))
        slow = SlowHandler()
        await slow.begin(system)
        with pytest.raises(RuntimeError, match=ONLY_HANDLERS):
            await tasks[0]
        await slow.end()
        assert await system.persistent_ids(Diary) == ["ada", "bob"]


async def test_a_thread_that_a_handler_has_started_cannot_delete(tmp_path: Path) -> None:
    async with replicas(1, str(tmp_path / "shop.db")) as [system]:
        with pytest.raises(RuntimeError, match=r"context\.delete_state"):
            await system.ask(ADA, lambda diary: asyncio.to_thread(delete, diary))


async def test_an_actor_that_is_not_persistent_has_nothing_to_delete(system: ActorSystem) -> None:
    class Forgetful(Actor[str]):
        def on_receive(self, message: str) -> None:
            self.context.delete_state()

    forgetful = await system.spawn(Forgetful, "one")
    with pytest.raises(TypeError, match=r"/one has no .* Forgetful is not persistent.*stop_self"):
        await forgetful.ask("delete")
