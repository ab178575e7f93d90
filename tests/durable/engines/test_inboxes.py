"""`free_inbox` in durable runs: what is stored, what is dropped, and what is a dead letter.

tests/durable/device_pool compares the interpreters. These tests force the moments of one run.
"""

import asyncio
from collections.abc import Generator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest
from durable.every_engine import on_engines, on_every_engine
from lives import Engine, engine_of, events_of, process, simulated
from waiting import eventually, until

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    SendOptions,
    actormethod,
    free_ask,
    free_call,
    free_inbox,
    free_sleep,
    free_tell,
    free_wait_for_signal,
    program,
    race,
    virtual,
)
from effactor.actors import RunInbox
from effactor.durable import Durable, DurableClient
from effactor.errors import RunStuck, StoreFailed
from effactor.programs import Again, free_cron, free_progress, free_run_child
from effactor.testing import crash_sweep
from effactor_interpreters.durable.records.inbox_messages import StoredMessage
from effactor_interpreters.durable.sql.driver import SqlDriver
from effactor_interpreters.durable.sql.engine import SqlEngine
from effactor_interpreters.durable.sql.inbox import UNREAD_LIMIT
from effactor_interpreters.runtime.actors.inboxes import inboxes_of
from effactor_interpreters.storage.transactions import execute

on_sql = on_engines("simulated", "sqlite", "postgres")


class Desk(Actor, persistent="desk"):
    def __init__(self) -> None:
        self.waiting: list[ActorRef[str]] = []

    def save_state(self) -> list[ActorRef[str]]:
        return self.waiting

    def load_state(self, state: list[ActorRef[str]]) -> None:
        self.waiting = state

    @actormethod
    def enter(self, ref: ActorRef[str]) -> None:
        self.waiting.append(ref)

    @actormethod
    async def call(self, text: str) -> None:
        await self.waiting.pop(0).tell(text)

    @actormethod
    async def echo_later(self, ref: ActorRef[str], text: str) -> None:
        self.waiting.append(ref)
        self.context.schedule_once(60, Desk.call(text))

    @actormethod
    async def echo(self, ref: ActorRef[str], texts: list[str]) -> None:
        for text in texts:
            await ref.tell(text)


DESK = virtual(Desk, "one")


@program
def listen(*plan: int) -> Do[Any, Any]:
    """For each number: show an inbox, wait for "go", receive so many messages, and go again."""
    inbox = yield from free_inbox(str)
    yield from free_progress(inbox.ref)
    yield from free_wait_for_signal("go")
    texts: list[str] = []
    for _ in range(plan[0]):
        texts.append((yield from inbox.receive()))  # noqa: PERF401 - it yields
    return Again(listen(*plan[1:])) if plan[1:] else texts


async def ref_of(durable: Durable, run: str, other_than: object = None) -> ActorRef[Any]:
    """Wait until a run shows the ref of an inbox as its progress."""
    found: Any = None

    async def has_ref() -> bool:
        nonlocal found
        found = (await durable.status(run)).progress
        return found is not None and found != other_than

    await until(has_ref)
    return found


async def started(engine: Engine, durable: Durable, *plan: int) -> ActorRef[Any]:
    await durable.start(listen(*plan), id=engine.id)
    return await ref_of(durable, engine.id)


async def go(engine: Engine, durable: Durable) -> Any:
    await durable.signal(engine.id, "go")
    return await durable.result(engine.id)


def dead_letters(durable: Durable) -> list[object]:
    return [letter.message for letter in durable._system.dead_letters]


async def tell(ref: ActorRef[Any], message: object, key: str) -> None:
    await ref.tell(message, options=SendOptions(id=key))


async def rows(durable: Durable, table: str) -> int:
    count = partial(execute, f"SELECT count(*) FROM effactor_{table}")  # noqa: S608 - of a test
    return (await engine_of(durable).database.read(count))[0][0]


async def stored_messages(durable: Durable, run: str) -> list[str]:
    """Return the bodies of the messages in a run's journal."""
    snapshot = await durable._engine.snapshot(run)
    assert snapshot is not None
    return [event.body for event in snapshot.journal if event.key.startswith("\tinbox ")]


# ---------------------------------------------------------------- waiting and replay


@program
def visit() -> Do[Any, Any]:
    inbox = yield from free_inbox(str)
    yield from free_ask(DESK, Desk.enter(inbox.ref))
    return [(yield from inbox.receive())]


@on_every_engine
async def test_a_later_process_replays_the_address_and_gets_the_message(engine: Engine) -> None:
    async with engine.process(visit, actors=[Desk]) as durable:
        await durable.start(visit(), id=engine.id)
        await engine.waits(durable, "message in the inbox of str")
    async with engine.process(visit, actors=[Desk]) as durable:
        assert await durable.check() == {}
        await DESK.ask(Desk.call("yours"))
        assert await durable.result(engine.id) == ["yours"]
        assert dead_letters(durable) == []


@simulated
async def test_moving_free_inbox_across_a_step_is_found_by_check() -> None:
    def version(*, opens_first: bool) -> Any:
        @program
        def main() -> Do[Any, Any]:
            if not opens_first:
                yield from free_call(int)
            inbox = yield from free_inbox(str)
            if opens_first:
                yield from free_call(int)
            yield from free_ask(DESK, Desk.enter(inbox.ref))
            yield from inbox.receive()

        return main

    engine = Engine("shop.db", {})
    old = version(opens_first=True)
    async with engine.process(old, actors=[Desk]) as durable:
        await durable.start(old(), id=engine.id)
        await engine.waits(durable, "message in")
    async with engine.outsider(version(opens_first=False)) as durable:
        assert "desk/one enter`, but" in (await durable.check())[engine.id].reason


@on_every_engine
async def test_the_oldest_message_or_signal_wins_a_race(engine: Engine) -> None:
    @program
    def choose() -> Do[Any, Any]:
        first = yield from free_inbox(str)
        second = yield from free_inbox(str)
        yield from free_progress((first.ref, second.ref))
        yield from free_wait_for_signal("go")
        any_of = race(first.receive(), free_wait_for_signal("word"), second.receive())
        return [(yield from any_of), (yield from any_of), (yield from any_of)]

    async with engine.process(choose) as durable:
        await durable.start(choose(), id=engine.id)
        refs: Any = await ref_of(durable, engine.id)
        await refs[1].tell("oldest")
        await durable.signal(engine.id, "word", "middle")
        await refs[0].tell("newest")
        assert await go(engine, durable) == ["oldest", "middle", "newest"]


@pytest.mark.thorough
@on_every_engine
async def test_no_limit_on_unread_signals_holds_a_message_back(engine: Engine) -> None:
    texts = [str(number) for number in range(3 * UNREAD_LIMIT)]

    @program
    def main() -> Do[Any, Any]:
        unread = yield from free_inbox(str)
        awaited = yield from free_inbox(str)
        yield from free_progress((unread.ref, awaited.ref))
        received = [(yield from awaited.receive())]
        for _ in texts:
            received.append((yield from unread.receive()))  # noqa: PERF401 - it yields
        return received

    async with engine.process(main, actors=[Desk]) as durable:
        await durable.start(main(), id=engine.id)
        refs: Any = await ref_of(durable, engine.id)
        for _ in range(UNREAD_LIMIT + 1):
            await durable.signal(engine.id, "never read")
        await DESK.ask(Desk.echo(refs[0], texts))

        async def count() -> int:
            return len(await stored_messages(durable, engine.id))

        await eventually(count, len(texts))
        await refs[1].tell("first")
        assert await durable.result(engine.id) == ["first", *texts]


@on_every_engine
async def test_a_message_of_another_class_is_set_aside_and_no_dead_letter(engine: Engine) -> None:
    async with engine.process(listen) as durable:
        ref = await started(engine, durable, 1)
        await ref.tell(b"wrong")
        await ref.tell("right")
        assert await go(engine, durable) == ["right"]
        assert dead_letters(durable) == []


@simulated
async def test_logs_have_no_text_of_a_message(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("DEBUG", "effactor")
    engine = Engine("shop.db", {})
    async with engine.process(listen) as durable:
        durable._system.log.propagate = True
        ref = await started(engine, durable, 1)
        for message in ["secret of the wrong class"], "secret that is read", "unread secret":
            await ref.tell(message)
        await go(engine, durable)
        await ref.tell("late secret")
        assert dead_letters(durable) == ["unread secret", "late secret"]
    assert "has set aside the message for an inbox: its class is list" in caplog.text
    assert "secret" not in caplog.text


# ---------------------------------------------------------------- keys


@on_every_engine
async def test_a_message_enters_once_also_after_a_replay(engine: Engine) -> None:
    async with engine.process(listen) as durable:
        ref = await started(engine, durable, 2)
        await tell(ref, "one", "a")
        await tell(ref, "one", "a")
        await engine.waits(durable, "go")
    async with engine.process(listen) as durable:
        await tell(ref, "one", "a")
        await tell(ref, "two", "b")
        assert await go(engine, durable) == ["one", "two"]
        await tell(ref, "one", "a")
        assert dead_letters(durable) == []


async def close_after_tell_nowait(engine: Engine, *, shuts_down: bool) -> None:
    async with ActorSystem("shop") as system, Durable(system, engine.where, [listen]) as durable:
        ref = await started(engine, durable, 5)
        for text in "abcde":
            ref.tell_nowait(text)
        if shuts_down:
            await system.shutdown()
            assert not inboxes_of(durable._system)._storing
    assert dead_letters(durable) == []
    async with ActorSystem("shop") as system, Durable(system, engine.where, [listen]) as durable:
        assert await go(engine, durable) == list("abcde")


@on_engines("simulated", "sqlite")
async def test_a_closing_durable_stores_what_tell_nowait_has_accepted(engine: Engine) -> None:
    await close_after_tell_nowait(engine, shuts_down=False)


@on_engines("simulated", "sqlite")
async def test_a_shutdown_stores_what_tell_nowait_has_accepted(engine: Engine) -> None:
    await close_after_tell_nowait(engine, shuts_down=True)


@simulated
async def test_each_inbox_of_a_run_has_its_own_ids() -> None:
    @program
    def main() -> Do[Any, Any]:
        first = yield from free_inbox(str)
        second = yield from free_inbox(str)
        yield from free_progress([first.ref, second.ref])
        return (yield from first.receive()) + (yield from second.receive().timeout(60))

    async with process(main) as durable:
        await durable.start(main(), id="r")
        refs: Any = await ref_of(durable, "r")
        for ref in refs:
            await tell(ref, "a", key="one")
        assert await durable.result("r") == "aa"


@simulated
async def test_a_message_that_ends_a_round_is_no_dead_letter() -> None:
    async with process(listen) as durable:
        await durable.signal("r", "go", start=listen(1))
        await (await ref_of(durable, "r")).tell("last")
        assert await durable.result("r") == ["last"]
        assert dead_letters(durable) == []


@on_every_engine
async def test_a_chosen_id_stands_for_one_message(engine: Engine) -> None:
    async with engine.process(listen) as durable:
        ref = await started(engine, durable, 2)
        await tell(ref, "one", "a")
        with pytest.raises(ValueError, match="a different message with the id 'a'"):
            await tell(ref, "other", "a")
        await ref.tell("two")
        assert await go(engine, durable) == ["one", "two"]


@program
def send(ref: ActorRef[str], *texts: str) -> Do[Any, Any]:
    for text in texts:
        yield from free_tell(ref, text)


@on_every_engine
async def test_the_tell_of_a_run_is_repeated_with_its_key(engine: Engine) -> None:
    async with engine.process(listen, send) as durable:
        ref = await started(engine, durable, 2)
        put = durable._engine.put_in_inbox
        bodies: list[str] = []

        async def lose_first_answer(run: str, message: StoredMessage) -> bool:
            is_stored = await put(run, message)
            bodies.append(message.body)
            if len(bodies) == 1:
                raise StoreFailed("the store", "the answer is lost")
            return is_stored

        with patch.object(durable._engine, "put_in_inbox", lose_first_answer):
            await durable.start(send(ref, "one", "two"), id=f"{engine.id} sender")
            assert await go(engine, durable) == ["one", "two"]
            await durable.result(f"{engine.id} sender")
        assert bodies == ['"one"', '"one"', '"two"']


@pytest.mark.thorough
@on_every_engine
async def test_a_run_is_stuck_at_its_tell_until_a_worker_has_the_receiver(engine: Engine) -> None:
    sender = f"{engine.id} sender"
    async with engine.process(listen) as durable:
        ref = await started(engine, durable, 1)
    async with engine.process(send) as durable:
        with pytest.raises(RuntimeError, match="no open Durable with the workflow listen"):
            await ref.tell("direct")
        with pytest.raises(RunStuck, match="no open Durable with the workflow listen"):
            await durable.run(send(ref, "one"), id=sender)
    async with engine.process(listen, send) as durable:
        assert await go(engine, durable) == ["one"]


# ---------------------------------------------------------------- closed inboxes


@on_every_engine
async def test_unread_and_later_messages_are_dead_letters(engine: Engine) -> None:
    async with engine.process(listen) as durable:
        ref = await started(engine, durable, 1)
        await ref.tell("read")
        await ref.tell("unread")
        assert await go(engine, durable) == ["read"]
        assert (await durable.status(engine.id)).unread_signals == ()
        await ref.tell("after the end")
        assert dead_letters(durable) == ["unread", "after the end"]
        assert {letter.target for letter in durable._system.dead_letters} == {ref.path}


@on_every_engine
async def test_again_closes_an_inbox(engine: Engine) -> None:
    async with engine.process(listen) as durable:
        old = await started(engine, durable, 0, 1)
        await old.tell("unread")
        await durable.signal(engine.id, "go")
        new = await ref_of(durable, engine.id, old)
        await old.tell("late")
        await eventually(partial(dead_letters, durable), ["unread", "late"])
        await eventually(partial(stored_messages, durable, engine.id), [])
        await new.tell("new")
        assert await go(engine, durable) == ["new"]
        assert dead_letters(durable) == ["unread", "late"]


@on_every_engine
async def test_terminate_makes_dead_letters_of_the_unread_messages(engine: Engine) -> None:
    @program
    def main() -> Do[Any, Any]:
        inbox = yield from free_inbox(str)
        yield from free_progress(inbox.ref)
        yield from inbox.receive()
        yield from free_wait_for_signal("never")

    async with engine.process(main) as durable:
        await durable.start(main(), id=engine.id)
        ref = await ref_of(durable, engine.id)
        await ref.tell(0)
        await tell(ref, "read", "a")
        await engine.waits(durable, "never")
        await ref.tell("unread")
    async with engine.outsider(main) as durable:
        token = ref.path.rpartition("/")[2]
        for body, key in ('"read"', "a"), ('"pending"', "b"), ('"pending"', "b"):
            await durable._engine.put_in_inbox(engine.id, StoredMessage.to(token, body, key))
        assert await durable.terminate(engine.id)
        assert dead_letters(durable) == ["unread", "pending"]


@dataclass
class Pause:
    is_reached: asyncio.Event = field(default_factory=asyncio.Event)
    is_over: asyncio.Event = field(default_factory=asyncio.Event)

    async def wait(self) -> None:
        self.is_reached.set()
        await self.is_over.wait()


@contextmanager
def pausing_before_the_end(engine: Engine) -> Generator[Pause]:
    """Pause after the program has returned, and before the engine has stored that."""
    pause = Pause()

    def before(method: Any) -> Any:
        async def paused(*args: Any) -> Any:
            await pause.wait()
            return await method(*args)

        return paused

    with ExitStack() as patches:
        for name in "_end", "_end_round", "_continue_as_new":
            patches.enter_context(patch.object(SqlDriver, name, before(getattr(SqlDriver, name))))
        if str(engine.where).startswith("temporal"):
            patches.enter_context(_pausing_on_temporal(pause))
        yield pause


@contextmanager
def _pausing_on_temporal(pause: Pause) -> Generator[None]:
    from effactor_interpreters.durable.temporal.decider import Decider
    from effactor_interpreters.durable.temporal.payloads import packed
    from effactor_interpreters.durable.temporal.worker import TemporalWorker

    decide = Decider.decide

    async def paused(*args: Any, **kwargs: Any) -> Any:
        decision = await decide(*args, **kwargs)
        if decision.ending or decision.again:
            await pause.wait()
        return decision

    # After a local decision, Temporal would refuse the end, and ask for a new decision.
    with (
        patch.object(TemporalWorker, "_decide_locally", return_value=packed(None)),
        patch.object(Decider, "decide", paused),
    ):
        yield


async def tell_during_the_end(engine: Engine, durable: Durable, ref: ActorRef[str]) -> None:
    """Let the run receive one message, and repeat it and send a new one just before its end."""
    await ref.tell("read", options=SendOptions(id="a"))
    with pausing_before_the_end(engine) as pause:
        await durable.signal(engine.id, "go")
        await pause.is_reached.wait()
        await tell(ref, "read", "a")
        await tell(ref, "just too late", "b")
        await tell(ref, "just too late", "b")
        assert dead_letters(durable) == []
        pause.is_over.set()


@on_every_engine
async def test_a_message_that_is_stored_as_its_run_ends_is_a_dead_letter(engine: Engine) -> None:
    async with engine.process(listen) as durable:
        await tell_during_the_end(engine, durable, await started(engine, durable, 1))
        assert await durable.result(engine.id) == ["read"]
        await eventually(partial(dead_letters, durable), ["just too late"])
        assert (await durable.status(engine.id)).unread_signals == ()


@on_every_engine
async def test_a_message_that_is_stored_during_again_becomes_no_event(engine: Engine) -> None:
    async with engine.process(listen) as durable:
        old = await started(engine, durable, 0, 0)
        with pausing_before_the_end(engine) as pause:
            await durable.signal(engine.id, "go")
            await pause.is_reached.wait()
            await old.tell("just too late")
            pause.is_over.set()
        await eventually(partial(dead_letters, durable), ["just too late"])
        await eventually(partial(stored_messages, durable, engine.id), [])
        if isinstance(durable._engine, SqlEngine):
            await eventually(partial(rows, durable, "inbox"), 0)


@on_engines("temporal")
async def test_a_decision_that_temporal_repeats_makes_no_second_dead_letter(engine: Engine) -> None:
    from effactor_interpreters.durable.temporal.decider import Decider

    decide = Decider.decide
    ends = 0

    async def disturb_first_end(*args: Any, **kwargs: Any) -> Any:
        nonlocal ends
        decision = await decide(*args, **kwargs)
        ends += decision.ending is not None
        if decision.ending is not None and ends == 1:
            await durable.signal(engine.id, "disturbs")
        return decision

    async with engine.process(listen) as durable:
        ref = await started(engine, durable, 0)
        for _ in range(2):
            await ref.tell("unread")
        with patch.object(Decider, "decide", disturb_first_end):
            await go(engine, durable)
        assert ends == 2
        assert dead_letters(durable) == ["unread", "unread"]


@on_sql
async def test_a_message_neither_begins_a_round_nor_keeps_its_id(engine: Engine) -> None:
    async with engine.process(listen) as durable:
        await durable.signal(engine.id, "go", start=listen(0))
        await durable.result(engine.id)
        first = await ref_of(durable, engine.id)
        with pausing_before_the_end(engine) as pause:
            await durable.signal(engine.id, "go", start=listen(1))
            second = await ref_of(durable, engine.id, first)
            await first.tell("for the first round")
            await tell(second, "read", "a")
            await pause.is_reached.wait()
            await tell(second, "read", "a")
            await tell(second, "just too late", "b")
            pause.is_over.set()
        assert await durable.result(engine.id) == ["read"]
        await second.tell("between rounds")
        assert dead_letters(durable) == ["for the first round", "just too late", "between rounds"]
        assert await rows(durable, "inbox") == 0
        assert await durable.prune(0) == 1


@on_sql
async def test_a_terminated_round_leaves_no_message(engine: Engine) -> None:
    async with engine.process(listen) as durable:
        await durable.signal(engine.id, "go", start=listen(2))
        ref = await ref_of(durable, engine.id)
    async with engine.outsider(listen) as durable:
        message = StoredMessage.to(ref.path.rpartition("/")[2], '"pending"', "a")
        assert await durable._engine.put_in_inbox(engine.id, message)
        await durable.terminate(engine.id)
        assert dead_letters(durable) == ["pending"]
        assert await rows(durable, "inbox") == 0


@on_sql
async def test_a_pruned_and_a_reused_id_get_no_message(engine: Engine) -> None:
    async with engine.process(listen) as durable:
        old = await started(engine, durable, 0)
        await go(engine, durable)
        assert await durable.prune(0) == 1
        await old.tell("pruned")
        new = await started(engine, durable, 1)
        await old.tell("reused")
        assert dead_letters(durable) == ["pruned", "reused"]
        await new.tell("new")
        assert await go(engine, durable) == ["new"]


@on_every_engine
async def test_an_address_that_no_run_has_made_gives_a_dead_letter(engine: Engine) -> None:
    async with engine.process(listen) as durable:
        ref = await started(engine, durable, 0)
        token = ref.path.rpartition("/")[2]
        paths = [f"{ref.path}\0", f"inbox:listen/a\0/{token}", f"inbox:listen/none/{token}"]
        for path in paths:
            await ActorRef[str].at(path).tell(path)
        assert dead_letters(durable) == paths


# ---------------------------------------------------------------- addresses


@on_every_engine
async def test_a_child_has_inboxes_of_its_own(engine: Engine) -> None:
    @program
    def child(parent: ActorRef[str]) -> Do[Any, Any]:
        inbox = yield from free_inbox(str)
        yield from free_ask(DESK, Desk.echo(inbox.ref, ["for the child"]))
        yield from free_tell(parent, (yield from inbox.receive()))

    @program
    def main() -> Do[Any, Any]:
        inbox = yield from free_inbox(str)
        yield from free_run_child(child(inbox.ref))  # its id has slashes
        return (yield from inbox.receive())

    async with engine.process(main, child, actors=[Desk]) as durable:
        assert await durable.run(main(), id=f"{engine.id}/a%2Fb://c") == "for the child"


@simulated
async def test_each_attempt_branch_and_due_time_has_its_own_address() -> None:
    @program
    def opened() -> Do[str, Any]:
        return (yield from free_inbox(str)).ref.path

    seen: set[str] = set()

    @program
    def main(days: int) -> Do[Any, Any]:
        yield from free_cron("0 3 * * *")
        seen.update([(yield from opened()), (yield from opened())])
        seen.add((yield from race(opened(), free_sleep(1))) or "")
        for _ in range(2):
            yield from opened().map(seen.add).then(free_wait_for_signal("never").timeout(1)).exit()
        return Again(main(days - 1)) if days > 1 else None

    async with process(main) as durable:
        await durable.run(main(2), id="r")
    assert len(seen) == 2 * 5


@on_every_engine
async def test_an_inbox_outlasts_the_renaming_of_its_workflow(engine: Engine) -> None:
    async with engine.process(visit, actors=[Desk]) as durable:
        await durable.start(visit(), id=engine.id)
        await engine.waits(durable, "message in")

    @program
    def call_on() -> Do[Any, Any]:
        inbox = yield from free_inbox(str)
        yield from free_ask(DESK, Desk.enter(inbox.ref))
        return [(yield from inbox.receive())]

    def old_name() -> Any:
        @program
        def visit() -> Do[Any, Any]:
            return (yield from call_on())

        return visit

    async with engine.process(call_on, old_name(), actors=[Desk]) as durable:
        await DESK.ask(Desk.call("yours"))
        assert await durable.result(engine.id) == ["yours"]


@pytest.mark.process
async def test_a_restored_run_opens_the_same_inbox_and_gets_an_early_message(
    tmp_path: Path,
) -> None:
    @program
    def main() -> Do[Any, Any]:
        yield from free_wait_for_signal("go")
        inbox = yield from free_inbox(str)
        yield from free_progress(inbox.ref)
        return (yield from inbox.receive())

    engine = Engine(tmp_path / "shop.db", {})
    await engine.suspend(main)
    backup = engine.where.read_bytes()
    async with engine.process(main) as durable:
        await durable.signal(engine.id, "go")
        ref = await ref_of(durable, engine.id)
    restored = Engine(tmp_path / "restored.db", {}, engine.id)
    restored.where.write_bytes(backup)
    async with restored.process(main) as durable:
        await ref.tell("early")
        assert await go(restored, durable) == "early"


# ---------------------------------------------------------------- other processes


async def test_a_worker_delivers_to_a_run_that_only_another_worker_runs(postgres_url: str) -> None:
    engine = Engine(postgres_url, {})
    async with engine.process(visit, send, actors=[Desk]) as durable:
        await durable.start(visit(), id=engine.id)
        await engine.waits(durable, "message in")
    async with engine.process(visit, send, actors=[Desk], only=[send]) as durable:
        await DESK.ask(Desk.call("yours"))
        await eventually(partial(rows, durable, "outbox"), 0)
    async with engine.process(visit, send, only=[visit]) as durable:
        assert await durable.result(engine.id) == ["yours"]


@on_engines("sqlite", "postgres", "temporal")
async def test_a_client_passes_a_ref_to_a_run(engine: Engine) -> None:
    async with engine.process(listen, send) as durable:
        await started(engine, durable, 1)
        client = DurableClient(engine.where, [listen, send], service="lives+tests")
        ref: Any = (await asyncio.to_thread(client.status, engine.id)).progress
        await asyncio.to_thread(client.start, send(ref, "one"), id=f"{engine.id} sender")
        assert await go(engine, durable) == ["one"]


# ---------------------------------------------------------------- bounds


@program
def busy(journals: int, inboxes: int) -> Do[Any, Any]:
    """Receive one of two messages in each inbox."""
    for _ in range(inboxes):
        inbox = yield from free_inbox(str)
        yield from free_ask(DESK, Desk.echo(inbox.ref, ["read", "unread"]))
        yield from inbox.receive()
    if journals > 1:
        return Again(busy(journals - 1, inboxes))
    return (yield from free_wait_for_signal("go"))


@pytest.mark.thorough
@on_every_engine
async def test_only_the_journal_grows_with_the_inboxes(engine: Engine) -> None:
    async with engine.process(busy, actors=[Desk]) as durable:
        await durable.start(busy(3, 4), id=engine.id)
        await engine.waits(durable, "go")
        await eventually(partial(dead_letters, durable), ["unread"] * 8)

        async def count() -> int:
            return len(await stored_messages(durable, engine.id))

        await eventually(count, 8)
        if isinstance(durable._engine, SqlEngine):
            assert await rows(durable, "signal_keys") == 0
            await eventually(partial(rows, durable, "inbox"), 0)
        else:
            from effactor_interpreters.durable.temporal.history import WorkflowReader

            connection = vars(durable._engine)["_connection"]
            state = await (await WorkflowReader.of(connection, engine.id)).workflow_state()
            assert state.signal_keys == {}


@pytest.mark.thorough
@simulated
async def test_a_run_keeps_nothing_for_an_inbox_without_messages() -> None:
    @program
    def main() -> Do[Any, Any]:
        for _ in range(20):
            inbox = yield from free_inbox(str)
            yield from inbox.receive().timeout(1).exit()
        yield from free_wait_for_signal("go")

    engine = Engine("shop.db", {})
    async with engine.process(main) as durable:
        with patch.object(type(durable._system.world.observer), "on_signal_awaited") as awaited:
            await durable.start(main(), id=engine.id)
            await engine.waits(durable, "go")
        assert {call.args[-1] for call in awaited.call_args_list} == {"go"}
        [machine] = durable._engine.machines()
        assert list(machine._requests._waiters) == ["go"]
        assert machine._requests._unread == {}
        assert len(await events_of(durable, engine.id)) == 1 + 20


# ---------------------------------------------------------------- refusals

LEAKED: list[RunInbox[str]] = []


@program
def holder(_inbox: object) -> Do[Any, Any]:
    yield from free_sleep(0)


def leaked() -> RunInbox[str]:
    return LEAKED[-1]


@program
def misuse(how: str) -> Do[Any, Any]:
    inbox = yield from free_inbox(str)
    LEAKED[:] = [inbox]
    match how:
        case "child":
            yield from free_run_child(holder(inbox))
        case "again":
            return Again(holder(inbox))
        case "argument":
            mistaken: Any = inbox
            yield from free_ask(DESK, Desk.enter(mistaken))
        case "step":
            yield from free_call(leaked)
        case _:
            return inbox
    return None


@on_every_engine
async def test_a_run_that_would_store_an_inbox_is_stuck_with_advice(engine: Engine) -> None:
    async with engine.process(misuse, holder) as durable:
        for how in "child", "again", "argument", "step", "result":
            with pytest.raises(RunStuck, match=r"pass inbox\.ref instead") as stuck:
                await durable.run(misuse(how), id=f"{engine.id} {how}")
            assert "shared=" not in str(stuck.value)


@simulated
async def test_a_retry_cannot_send_a_new_inbox_under_its_old_key() -> None:
    def main_with(*, is_fixed: bool) -> Any:
        @program
        def main() -> Do[Any, Any]:
            def request(inbox: RunInbox[str]) -> Any:
                ask = free_ask(DESK, Desk.echo(inbox.ref, ["phone"]))
                return (ask.retry(3) if is_fixed else ask).map(lambda _: inbox)

            opening = free_inbox(str).bind(request)
            inbox = yield from (opening if is_fixed else opening.retry(3))
            return (yield from inbox.receive())

        return main

    main = main_with(is_fixed=False)
    async with process(main, actors=[Desk]) as durable:
        with pytest.raises(RunStuck, match="has a new inbox; call free_inbox before the retry"):
            await durable.run(main(), id="r")
    async with process(main_with(is_fixed=True), actors=[Desk]) as durable:
        assert await durable.result("r") == "phone"


@simulated
async def test_a_step_neither_opens_an_inbox_nor_receives() -> None:
    @program
    def main(how: str) -> Do[Any, Any]:
        LEAKED[:] = [(yield from free_inbox(str))]
        yield from free_call(in_step, how)

    async def in_step(how: str) -> None:
        await system.run_free(free_inbox(str) if how == "free_inbox" else leaked().receive())

    async with ActorSystem() as system, Durable(system, "shop.db", [main]) as durable:
        for how in "free_inbox", "receive":
            with pytest.raises(RunStuck, match=f"RuntimeError.*{how}: a step of a durable run"):
                await durable.run(main(how), id=how)


@simulated
async def test_a_run_cannot_receive_from_the_inbox_of_another() -> None:
    @program
    def thief() -> Do[Any, Any]:
        yield from leaked().receive()

    @program
    def main() -> Do[Any, Any]:
        LEAKED[:] = [(yield from free_inbox(str))]
        return Again(thief())

    async with process(main, thief) as durable:
        with pytest.raises(RunStuck, match="an inbox belongs to the run that has opened it"):
            await durable.run(main(), id="r")


# ---------------------------------------------------------------- the crash sweep


@pytest.mark.thorough
def test_the_sweep_withholds_a_signal_while_a_run_waits_for_an_actor() -> None:
    @program
    def main() -> Do[Any, Any]:
        inbox = yield from free_inbox(str)
        yield from free_ask(DESK, Desk.echo_later(inbox.ref, "message"))
        return (yield from race(free_wait_for_signal("stop"), inbox.receive()))

    def check(outcome: Any) -> None:
        winners.add(outcome.value)

    winners: set[object] = set()
    signal_comes_last = "crash-0-down-0-signal-0-last-seed-0"
    crash_sweep(main(), check, actors=[Desk], signals={"stop": "signal"}, token=signal_comes_last)
    assert winners == {"message"}
