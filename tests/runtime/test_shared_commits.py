"""Messages that wait for a persistent actor share a commit; an unchanged state is not written."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from common import between_messages
from lease_rows import end_leases, query
from waiting import eventually
from worlds import WORLDS, World, marks_of

from effactor import Actor, ActorRef, ActorSystem, Message, SendOptions, handler, virtual
from effactor.errors import ActorStopped, StoreFailed
from effactor_interpreters.runtime.handling import shared_commits
from effactor_interpreters.runtime.persistence.stores import stores_of
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.storage.sqlite import database as sqlite
from effactor_interpreters.storage.store import ActorCommit, LeasedActor, StoredName
from effactor_interpreters.storage.values import Values

LIVE_WORLDS = [pytest.param(one, id=one.name, marks=marks_of(one)) for one in WORLDS[0:3:2]]


@pytest.fixture(autouse=True)
def _share_without_a_time_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(shared_commits, "_MAX_BATCH_SECONDS", 1e9)


@pytest.fixture(params=LIVE_WORLDS)
def world(request: pytest.FixtureRequest) -> World:
    one: World = request.param
    return one


class DeclinedError(Exception):
    pass


@dataclass(frozen=True)
class Add(Message[Any, DeclinedError]):
    text: str
    then: Callable[[Notes], Any] | None = None  # what the handler does after the change


class Notes(Actor[Add], persistent="notes"):
    def __init__(self) -> None:
        self.notes: list[Any] = []

    @handler
    def add(self, message: Add) -> Any:
        self.notes += message.text
        return "".join(self.notes) if message.then is None else message.then(self)

    def save_state(self) -> list[Any]:
        return self.notes

    def load_state(self, state: list[Any]) -> None:
        self.notes = state


def raising(error: Exception) -> Callable[[Notes], None]:
    def then(_notes: Notes) -> None:
        raise error

    return then


class Desk:
    """An actor whose commits a test sees, holds back, and lets fail.

    Attributes:
        commits: The number of replies in each commit that was begun.
        errors: What the next commits raise instead of storing.
    """

    ref: ActorRef[Add]

    def __init__(self, system: ActorSystem, folder: Path) -> None:
        stores = stores_of(system_of(system))
        stores.own = stores.at("test", folder / "notes.db")
        self.commits: list[int] = []
        self.errors: list[Exception] = []
        self.loses_confirmations = False
        self.has_begun = asyncio.Event()
        self.may_commit = asyncio.Event()
        self.may_commit.set()
        store: Any = stores.own
        self._save = store.save
        store.save = self._saved

    async def _saved(self, name: StoredName, loaded: LeasedActor, commit: ActorCommit) -> Any:
        self.commits.append(len(commit.replies))
        self.has_begun.set()
        await self.may_commit.wait()
        if self.errors:
            raise self.errors.pop()
        saved = await self._save(name, loaded, commit)
        return None if self.loses_confirmations else saved

    def ask(self, *messages: Add | str) -> list[asyncio.Future[Any]]:
        """Let all the messages wait at the same time."""
        adds = [Add(each) if isinstance(each, str) else each for each in messages]
        return [asyncio.ensure_future(self.ref.ask_nowait(add)) for add in adds]

    def ask_once(self, text: str) -> asyncio.Future[Any]:
        """Let a message wait whose id is its text."""
        return asyncio.ensure_future(self.ref.ask_nowait(Add(text), options=SendOptions(id=text)))


async def desk_in(system: ActorSystem, folder: Path) -> Desk:
    desk = Desk(system, folder)
    desk.ref = await system.spawn(Notes, "n")
    return desk


async def outcomes(replies: list[asyncio.Future[Any]]) -> list[Any]:
    ended = await asyncio.gather(*replies, return_exceptions=True)
    return [type(each) if isinstance(each, BaseException) else each for each in ended]


async def let_all_run() -> None:
    for _ in range(20):
        await asyncio.sleep(0)


# ---------------------------------------------------------------- one commit


@pytest.mark.thorough
async def test_waiting_messages_share_one_commit_and_no_reply_leaves_before_it(
    system: ActorSystem, tmp_path: Path
) -> None:
    desk = await desk_in(system, tmp_path)
    desk.may_commit.clear()
    replies = desk.ask("a", Add("x", raising(DeclinedError())), "b", "c")
    await desk.has_begun.wait()
    await let_all_run()
    is_done = [reply.done() for reply in replies]
    desk.may_commit.set()
    assert is_done == [False] * 4
    assert await outcomes(replies) == ["a", DeclinedError, "ab", "abc"]
    assert desk.commits == [3]  # the declined message has no id, and has changed nothing
    assert await system.ask(virtual(Notes, "n"), Add("")) == "abc"


async def test_a_repeated_id_among_them_counts_once_and_waits_for_the_commit(
    system: ActorSystem, tmp_path: Path
) -> None:
    desk = await desk_in(system, tmp_path)
    desk.may_commit.clear()
    replies = [desk.ask_once(text) for text in "aba"]
    await desk.has_begun.wait()
    await let_all_run()
    is_repeat_done = replies[2].done()
    desk.may_commit.set()
    assert not is_repeat_done
    assert await outcomes(replies) == ["a", "ab", "a"]
    assert desk.commits == [2]


def test_a_commit_that_an_eager_task_ends_at_once_is_followed_by_the_next(
    tmp_path: Path,
) -> None:
    async def main() -> list[Any]:
        asyncio.get_running_loop().set_task_factory(asyncio.eager_task_factory)
        async with ActorSystem() as system:
            desk = await desk_in(system, tmp_path)
            await desk.ask_once("a")
            # A repeated id has nothing to store, so its commit never waits.
            return await outcomes([desk.ask_once(text) for text in "aabc"])

    assert asyncio.run(main()) == ["a", "a", "ab", "abc"]


async def test_no_reply_waits_for_a_later_handler(system: ActorSystem, tmp_path: Path) -> None:
    desk = await desk_in(system, tmp_path)
    replies: list[asyncio.Future[Any]] = []
    replies += desk.ask("a", Add("b", lambda _: asyncio.shield(replies[0])), "c")
    assert await outcomes(replies) == ["a", "a", "abc"]
    assert desk.commits == [1, 2]


async def test_a_later_handler_can_ask_the_sender_of_an_earlier_message(
    system: ActorSystem, tmp_path: Path
) -> None:
    class Client(Actor[str]):
        async def on_receive(self, message: str) -> Any:
            return await desk.ref.ask(Add(message)) if message else "hello"

    desk = await desk_in(system, tmp_path)
    client = await system.spawn(Client)
    desk.may_commit.clear()
    replies = desk.ask("a")
    await desk.has_begun.wait()
    replies.append(asyncio.ensure_future(client.ask_nowait("b")))
    await let_all_run()
    replies += desk.ask(Add("c", lambda _: client.ask("")))
    desk.may_commit.set()
    assert await outcomes(replies) == ["a", "ab", "hello"]


async def test_a_handler_that_raises_loses_only_its_own_change(
    system: ActorSystem, tmp_path: Path
) -> None:
    desk = await desk_in(system, tmp_path)
    replies = desk.ask("a", "b", Add("x", raising(OSError())), "c", "d")
    assert await outcomes(replies) == ["a", "ab", OSError, "abc", "abcd"]


async def stop_during_the_commit(desk: Desk) -> list[asyncio.Future[Any]]:
    desk.may_commit.clear()
    replies = desk.ask("a", "b", Add("x", lambda _: asyncio.Event().wait()), "y")
    await desk.has_begun.wait()
    await desk.ref.stop("now")
    await let_all_run()
    return replies


async def test_a_stop_does_not_cancel_the_commit_of_earlier_messages(tmp_path: Path) -> None:
    async with ActorSystem() as system:
        desk = await desk_in(system, tmp_path)
        replies = await stop_during_the_commit(desk)
        desk.may_commit.set()
        assert await outcomes(replies) == ["a", "ab", ActorStopped, ActorStopped]
        assert await system.ask(virtual(Notes, "n"), Add("")) == "ab"


async def test_a_stop_that_cannot_wait_for_the_commit_does_not_deny_the_delivery(
    system: ActorSystem, tmp_path: Path
) -> None:
    desk = await desk_in(system, tmp_path)
    replies = await stop_during_the_commit(desk)
    errors: list[Any] = await asyncio.gather(*replies, return_exceptions=True)
    desk.may_commit.set()
    assert [error.delivered for error in errors] == [True, True, True, False]


# ---------------------------------------------------------------- deletions


def delete(notes: Notes) -> str:
    notes.context.delete_state()
    return "".join(notes.notes)


def set_timer(name: str) -> Add:
    def then(notes: Notes) -> None:
        notes.context.schedule_once(86_400, Add("!"), name=name)

    return Add("", then)


@pytest.mark.thorough
async def test_a_deletion_shares_the_commit_of_earlier_messages_but_not_of_later_ones(
    system: ActorSystem, tmp_path: Path
) -> None:
    desk = await desk_in(system, tmp_path)
    replies = desk.ask("a", "b", Add("c", delete), "d", Add("e", delete), "f", "g")
    assert await outcomes(replies) == ["a", "ab", "abc", "d", "de", "f", "fg"]
    assert desk.commits[0] == 3
    assert await system.ask(virtual(Notes, "n"), Add("")) == "fg"


async def test_a_deletion_removes_the_timers_of_earlier_messages_but_not_their_tells(
    system: ActorSystem, tmp_path: Path
) -> None:
    other = virtual(Notes, "other")
    desk = await desk_in(system, tmp_path)
    tell = Add("", lambda _: other.tell(Add("told")))
    await asyncio.gather(*desk.ask(set_timer("old"), tell, Add("", delete), set_timer("new")))
    assert desk.commits[0] == 3
    await eventually(
        partial(query, system, "SELECT receiver FROM effactor_outbox"), [("timer new",)]
    )
    assert await system.ask(other, Add("")) == "told"


async def test_a_deletion_whose_confirmation_is_lost_is_not_repeated(
    system: ActorSystem, tmp_path: Path
) -> None:
    desk = await desk_in(system, tmp_path)
    desk.loses_confirmations = True
    replies = desk.ask("a", "", Add("b", delete), "c")
    assert await outcomes(replies) == ["a", "a", "ab", "c"]
    assert desk.commits == [2, 1]


async def test_a_deletion_whose_commit_fails_deletes_nothing(
    system: ActorSystem, tmp_path: Path
) -> None:
    desk = await desk_in(system, tmp_path)
    await desk.ask_once("a")
    desk.errors = [StoreFailed("notes.db", "its disk is full")] * 2
    assert await outcomes(desk.ask(Add("x", delete), "b")) == [StoreFailed, "ab"]


@pytest.mark.thorough
async def test_the_messages_of_a_failed_commit_stay_in_order_if_one_of_them_now_deletes(
    system: ActorSystem, tmp_path: Path
) -> None:
    def delete_the_second_time(notes: Notes) -> None:
        if desk.commits:
            notes.context.delete_state()

    desk = await desk_in(system, tmp_path)
    desk.errors = [StoreFailed("notes.db", "its disk is full")]
    replies = desk.ask("a", Add("x", delete_the_second_time), "b", "c")
    assert await outcomes(replies) == ["a", None, "b", "bc"]


# ---------------------------------------------------------------- a commit that fails


async def test_after_a_failed_commit_each_message_is_handled_alone_and_in_order(
    system: ActorSystem, tmp_path: Path
) -> None:
    desk = await desk_in(system, tmp_path)
    desk.errors = [StoreFailed("notes.db", "its disk is full")] * 2
    assert await outcomes(desk.ask("x", "a", "b")) == [StoreFailed, "a", "ab"]
    assert desk.commits == [3, 1, 1, 1]


async def test_nothing_is_stored_on_top_of_a_commit_that_has_failed(
    system: ActorSystem, tmp_path: Path
) -> None:
    async def outlast_the_commit(notes: Notes) -> str:
        await let_all_run()
        return "".join(notes.notes)

    desk = await desk_in(system, tmp_path)
    desk.errors = [StoreFailed("notes.db", "its disk is full")] * 2
    replies = desk.ask("x", Add("a", outlast_the_commit), "b")
    assert await outcomes(replies) == [StoreFailed, "a", "ab"]


async def test_messages_that_lose_against_another_writer_begin_again(
    system: ActorSystem, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    async def write_first(_notes: Notes) -> None:
        if not desk.commits:
            await end_leases(system)
            await system.ask(virtual(Notes, "n"), Add("!"))

    desk = await desk_in(system, tmp_path)
    assert await outcomes(desk.ask(Add("a", write_first), "b")) == [None, "!ab"]
    assert caplog.text.count("runs its handler again for a message of type Add, because its") == 2


async def test_after_a_lost_confirmation_a_read_does_not_see_the_writes_behind_it(
    system: ActorSystem, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    desk = await desk_in(system, tmp_path)
    desk.loses_confirmations = True
    assert await outcomes(desk.ask("", "a", "", "b")) == ["", "a", "a", "ab"]
    assert desk.commits == [2]
    assert "runs its handler again" not in caplog.text


async def test_the_lease_is_kept_between_the_commits_of_a_batch_and_released_after_them(
    system: ActorSystem, tmp_path: Path
) -> None:
    async def count_leases(_notes: object = None) -> int:
        await asyncio.shield(replies[0])
        return len(await query(system, "SELECT 1 FROM effactor_actors WHERE holder <> ''"))

    desk = await desk_in(system, tmp_path)
    replies = desk.ask("a", Add("", count_leases))
    assert await outcomes(replies) == ["a", 1]
    await between_messages(system, "/n")
    assert await count_leases() == 0


async def test_no_lease_is_held_while_a_failure_in_a_batch_restarts_the_actor(
    system: ActorSystem, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def on_restart(_notes: Notes, _error: BaseException) -> None:
        holders.extend(await query(system, "SELECT holder FROM effactor_actors"))

    holders: list[object] = []
    monkeypatch.setattr(Notes, "on_restart", on_restart)
    desk = await desk_in(system, tmp_path)
    assert await outcomes(desk.ask(Add("x", raising(OSError())), "a")) == [OSError, "a"]
    assert holders == [("",)]


async def test_an_error_that_is_due_to_a_state_that_is_never_stored_does_not_count(
    system: ActorSystem, tmp_path: Path
) -> None:
    def refuse_x(notes: Notes) -> str:
        if "x" in notes.notes:
            raise OSError
        return "no x"

    desk = await desk_in(system, tmp_path)
    desk.errors = [StoreFailed("notes.db", "its disk is full")] * 2
    assert await outcomes(desk.ask("x", Add("a", refuse_x))) == [StoreFailed, "no x"]


async def test_a_handler_that_waits_for_a_reply_whose_commit_has_failed_does_not_hang(
    system: ActorSystem, tmp_path: Path
) -> None:
    async def await_first(notes: Notes) -> str:
        await asyncio.wait([replies[0]])
        return "".join(notes.notes)

    desk = await desk_in(system, tmp_path)
    desk.errors = [StoreFailed("notes.db", "its disk is full")]
    replies = desk.ask("x", Add("a", await_first))
    assert await outcomes(replies) == [StoreFailed, "a"]


async def test_a_message_that_arrives_after_the_load_gets_a_load_of_its_own(
    system: ActorSystem, tmp_path: Path
) -> None:
    def ask_again(_notes: Notes) -> None:
        late.append(desk.ask_once("a"))

    late: list[asyncio.Future[Any]] = []
    desk = await desk_in(system, tmp_path)
    await desk.ask_once("a")
    await outcomes(desk.ask(Add("b", ask_again), "c"))
    assert await outcomes(late) == ["a"]
    assert desk.commits == [1, 2]


# ---------------------------------------------------------------- a state that has not changed


@pytest.mark.parametrize("world", LIVE_WORLDS[:1], indirect=True)
async def test_a_message_that_changes_nothing_neither_encodes_nor_writes_the_state(
    system: ActorSystem, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    texts: list[str] = []  # all that is encoded or passed to SQLite
    dumps = Values.dumps
    by_name = sqlite._by_name

    def record_dumps(self: Values, *arguments: Any) -> str:
        texts.append(dumps(self, *arguments))
        return texts[-1]

    def record_statement(values: tuple[object, ...]) -> dict[str, object]:
        texts.extend(map(str, values))
        return by_name(values)

    desk = await desk_in(system, tmp_path)
    await desk.ref.ask(Add("~"))
    monkeypatch.setattr(Values, "dumps", record_dumps)
    monkeypatch.setattr(sqlite, "_by_name", record_statement)
    await desk.ref.ask(Add("", lambda _: None))
    assert '["~"]' not in texts
    await desk.ref.ask(Add("~"))
    assert texts.count('["~","~"]') == 2


@dataclass
class Shy:
    """Its pickle leaves out its content."""

    words: list[str] = field(default_factory=list[str])

    def __reduce__(self) -> tuple[Any, ...]:
        return (Shy, ())


@dataclass
class Outspoken:
    words: list[str] = field(default_factory=list[str])


@pytest.mark.parametrize("world", LIVE_WORLDS[:1], indirect=True)
@pytest.mark.parametrize("kind", [Outspoken, Shy])
async def test_a_change_deep_in_the_state_is_stored(
    system: ActorSystem, tmp_path: Path, kind: Any
) -> None:
    desk = await desk_in(system, tmp_path)
    await desk.ref.ask(Add("", lambda notes: notes.notes.append(kind())))
    await desk.ref.ask(Add("", lambda notes: notes.notes[0].words.append("new")))
    words = await system.ask(virtual(Notes, "n"), Add("", lambda notes: notes.notes[0].words))
    assert words == ["new"]


@pytest.mark.parametrize("world", LIVE_WORLDS[:1], indirect=True)
async def test_a_change_outside_of_a_handler_is_undone(system: ActorSystem, tmp_path: Path) -> None:
    desk = await desk_in(system, tmp_path)
    await desk.ref.ask(Add("a"))
    notes: Any = system_of(system).cells["/n"].actor
    notes.notes.append("x")
    assert await desk.ref.ask(Add("b")) == "ab"
