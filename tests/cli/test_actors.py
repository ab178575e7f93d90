"""`effactor actors`, and `effactor run --store`."""

import asyncio
import json
import re
import sys
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Any

import pytest
from accounts import Account, Transfer
from lease_rows import query
from replicas.copies import ADA, Diary, SlowHandler, every, once
from shell import Shell
from waiting import until

from effactor import ActorSystem, virtual
from effactor.cli import _actor_reports
from effactor.cli._actor_stores import run_on_store
from effactor_interpreters.runtime.outbox import track_delivery
from effactor_interpreters.storage import actor_queries
from effactor_interpreters.storage.transactions import execute


@dataclass(frozen=True)
class Login:
    user: str
    password: str = field(repr=False)


def ask(store: str, *messages: Any, ids: tuple[str, ...] = ("ada",)) -> None:
    async def main() -> None:
        async with ActorSystem(store=store) as system:
            for each in ids:
                for message in messages:
                    await system.ask(virtual(Diary, each), message)

    asyncio.run(main())


def change(store: str, sql: str) -> None:
    run_on_store(store, lambda database: database.write(partial(execute, sql)))


def data(shell: Shell, *arguments: str) -> Any:
    said = shell.effactor("actors", *arguments, "--json")
    assert said.status == 0, said.err
    return json.loads(said.out)


def listed_ids(shell: Shell, store: str, *options: str) -> list[str]:
    return [each["id"] for each in data(shell, "list", store, "diary", *options)]


def test_list_has_the_kinds_and_pages_through_the_ids_of_one(
    shell: Shell, store: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(_actor_reports, "_PAGE_SIZE", 2)
    ask(store, "line", ids=("bob", "ada", "b c", "cleo"))
    assert shell.effactor("actors", "list", store).out == "diary\n"
    first = shell.effactor("actors", "list", store, "diary")
    assert re.fullmatch(r"ada +free\nb c +free\n", first.out)
    assert "add --after 'b c'" in first.err
    last = shell.effactor("actors", "list", store, "diary", "--after", "b c")
    assert (last.out.split()[::2], last.err) == (["bob", "cleo"], "")
    assert listed_ids(shell, store, "--prefix", "b") == ["b c", "bob"]
    assert listed_ids(shell, store, "--held") == []
    assert "did you mean 'diary'?" in shell.effactor("actors", "list", store, "diry").err


@pytest.mark.thorough
def test_the_holder_is_shown_also_of_an_actor_in_its_first_handler(
    shell: Shell, store: str
) -> None:
    def look() -> None:
        assert listed_ids(shell, store) == ["ada", "bob", "cleo"]
        assert listed_ids(shell, store, "--held") == ["ada", "cleo"]
        assert listed_ids(shell, store, "--after", "ada") == ["bob", "cleo"]
        assert listed_ids(shell, store, "--held", "--after", "ada") == ["cleo"]
        lines = shell.effactor("actors", "list", store, "diary").out.splitlines()
        assert re.fullmatch(r"ada +held by .+; no state yet", lines[0])
        new = data(shell, "show", store, "diary", "ada")
        assert new["state"] is None
        assert new["lease"]["process"] in lines[0]
        assert data(shell, "show", store, "diary", "cleo")["state"] == "['line']"

    async def main() -> None:
        async with ActorSystem(store=store) as system:
            handlers = [SlowHandler(), SlowHandler()]
            await handlers[0].begin(system, ADA)
            await handlers[1].begin(system, virtual(Diary, "cleo"))
            try:
                await asyncio.to_thread(look)
            finally:
                for handler in handlers:
                    await handler.end()

    ask(store, "line", ids=("bob", "cleo"))
    asyncio.run(main())


def test_held_finds_an_actor_that_hides_behind_many_rows_without_a_state(
    shell: Shell, store: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(actor_queries, "SEARCHED_ROWS_WITHOUT_STATE", 1)
    ask(store, "line", ids=("a", "b", "c"))
    change(store, "UPDATE effactor_actors SET kind = NULL, state = NULL")
    change(store, "UPDATE effactor_actors SET holder = '7@h/s/1', expires = 1 WHERE id = 'c'")
    assert "--held finds them all" in shell.effactor("actors", "list", store, "diary").err
    held = shell.effactor("actors", "list", store, "diary", "--held").out
    assert re.fullmatch(r"c +held by 7@h, whose lease expired .* ago; no state yet\n", held)


@pytest.mark.thorough
def test_show_has_the_whole_state_and_the_timers_but_no_hidden_field(
    shell: Shell, store: str
) -> None:
    login: Any = Login("ada", "hunter2")
    long_line = "x" * 5_000
    ask(store, long_line, lambda diary: diary.lines.append(login))
    ask(store, once(7200, login, "login"), every(3600), once(10_800, "unnamed"))
    ask(store, once(60, "of another actor"), ids=("adam",))
    actor = data(shell, "show", store, "diary", "ada")
    timers = [(each["name"], each["recurs"], each["state"]) for each in actor["timers"]]
    assert timers == [
        ("job", True, "scheduled"),
        ("login", False, "scheduled"),
        (None, False, "scheduled"),
    ]
    job, later = (datetime.fromisoformat(each["at"]) for each in actor["timers"][:2])
    assert job > datetime.now(UTC)
    assert abs(later - job - timedelta(hours=1)) < timedelta(minutes=10)
    assert (actor["messages_from"], actor["messages_to"]) == ([], [])
    text = shell.effactor("actors", "show", store, "diary", "ada").out
    assert long_line in text
    assert text.count("Login(user='ada'") == 2
    assert "hunter2" not in text + json.dumps(actor)


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("payer", "receiver"),
    [
        ("ada", "bob"),
        ("a/b", "a/b%"),
        ("a" * 2000, "b" * 2000),
        ("a" * 1250, "b" * 1250),
        ("a", "a\nb"),
    ],
    ids=["plain", "escaped", "too long for a key", "too long for a channel", "line break"],
)
def test_a_message_that_was_set_aside_is_shown_at_both_of_its_actors(
    shell: Shell, store: str, payer: str, receiver: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def refuse_large(cents: int) -> None:
        if cents > 100:
            raise ValueError("too much")

    async def main() -> None:
        async with ActorSystem(store=store) as system:

            async def is_only_set_aside() -> bool:
                states = await query(system, "SELECT state FROM effactor_outbox")
                return [state for [state] in states] == ["set_aside"]

            await system.ask(virtual(Account, payer), Transfer(receiver, (200, 5)))
            await until(is_only_set_aside)

    monkeypatch.setattr(Account, "before_credit", refuse_large)
    monkeypatch.setattr(track_delivery, "MAX_ATTEMPTS", 1)
    asyncio.run(main())
    sender = data(shell, "show", store, "account", payer)
    [entry] = sender["messages_from"]
    assert entry["state"] == "set_aside"
    assert "ValueError" in entry["error"]
    assert "200" in entry["message"]
    assert sender["messages_to"] == []
    assert receiver in [each["id"] for each in data(shell, "list", store, "account")]
    assert data(shell, "show", store, "account", receiver)["messages_to"] == [entry]
    assert "ValueError" in shell.effactor("actors", "show", store, "account", receiver).out
    assert run_on_store(store, actor_queries.count_set_aside) == 1

    change(store, "DELETE FROM effactor_actors")  # as if its first handler had failed, long ago
    assert data(shell, "show", store, "account", receiver)["messages_to"] == [entry]


def test_a_spawned_actor_is_found_by_its_path(shell: Shell, store: str) -> None:
    async def main() -> None:
        async with ActorSystem(store=store) as system:
            diary = await system.spawn(Diary, "main")
            await diary.ask("line")
            await system.ask(ADA, once(3600, "a letter"))

    asyncio.run(main())
    change(store, "UPDATE effactor_outbox SET receiver = '/main'")
    actor = data(shell, "show", store, "diary", "main")
    assert actor["state"] == "['line']"
    assert [each["sender"] for each in actor["messages_to"]] == ["diary/ada"]


def test_damaged_rows_and_control_characters_are_shown_harmlessly(shell: Shell, store: str) -> None:
    odd_id = "a\x1b[2J"
    ask(store, odd_id, once(3600, odd_id), ids=(odd_id,))
    change(store, "UPDATE effactor_actors SET state = 'x', holder = 'x', expires = NULL")
    change(store, "UPDATE effactor_outbox SET body = '[1]', at = NULL, id = NULL")
    for arguments in ("list", store, "diary"), ("show", store, "diary", odd_id):
        said = shell.effactor("actors", *arguments)
        assert said.status == 0
        assert said.out.replace("\n", "").isprintable()
    assert "its row is damaged" in said.out


@pytest.mark.thorough
def test_wrong_input_gets_one_short_line(shell: Shell, store: str) -> None:
    ask(store, "line")
    for arguments, words in {
        ("list", "missing.db"): "does not exist",
        ("list", "temporal://a/b/c"): "name the store=",
        ("list", store, "--held"): "need a KIND",
        ("show", store, "diary", "bob"): "nothing of the actor 'bob'",
        ("show", store, "Diary", "ada"): "did you mean 'diary'?",
        ("show", store, "\0\udcff" * 100_000, "ada"): "no actors of the kind",
        ("show", store, "diary", "\0\udcff" * 100_000): "nothing of the actor",
    }.items():
        said = shell.effactor("actors", *arguments)
        assert (said.status, said.out, said.err.count("\n")) == (2, "", 1)
        assert words in said.err
        assert len(said.err) < 1000
    assert not (shell.folder / "missing.db").exists()


# ---------------------------------------------------------------- run --store

TILL = """
    import asyncio
    from dataclasses import dataclass
    from effactor import Actor, ActorSystem, actormethod, free_ask, virtual
    from effactor.topics import Codec

    class Coin:
        def __init__(self, cents): self.cents = cents

    @dataclass
    class Drawer:
        coins: list

    class Till(Actor, persistent="till"):
        def __init__(self): self.state = Drawer([])

        @actormethod
        def add(self) -> int:
            self.state.coins.append(Coin(5))
            return len(self.state.coins)

        @actormethod
        def add_soon(self) -> None:
            self.context.schedule_once(3600, Till.add())

        @actormethod
        def count(self) -> int:
            return len(self.state.coins)

        def save_state(self): return self.state
        def load_state(self, state): self.state = state

    CODEC = Codec().with_(Coin, encode=lambda coin: coin.cents, decode=Coin)
    RENAMES = {"till.OldDrawer": Drawer}
    add = free_ask(virtual(Till, "a"), Till.add())

    async def open_shop(store):
        async with ActorSystem(store=store, codec=CODEC):
            await virtual(Till, "a").ask(Till.add())
            await virtual(Till, "b").ask(Till.add_soon())

    async def wait_for_the_timer():
        from waiting import until
        await until(lambda: virtual(Till, "b").ask(Till.count()))
"""


@pytest.fixture
def till(shell: Shell, store: str) -> Shell:
    shell.write("till.py", TILL)
    sys.path.append(str(shell.folder))
    asyncio.run(__import__("till").open_shop(store))
    return shell


@pytest.mark.thorough
def test_run_changes_stored_actors_with_the_renames_and_the_codec(till: Shell, store: str) -> None:
    change(store, "UPDATE effactor_actors SET state = replace(state, 'Drawer', 'OldDrawer')")
    command = ("run", "till:add", "--store", store)
    codec = ("--codec", "till:CODEC")
    renames = ("--renames", "till:RENAMES")
    assert till.effactor(*command, *codec).status == 1
    assert till.effactor(*command, *renames).status == 1
    said = till.effactor(*command, *codec, *renames)
    assert (said.status, said.out) == (0, "2\n")
    assert "is a replica" in said.err
    assert till.effactor(*command, *codec).out == "3\n"


def test_run_rings_due_timers(till: Shell, store: str) -> None:
    change(store, "UPDATE effactor_channels SET expires = 0")
    change(store, "UPDATE effactor_outbox SET at = 1")
    said = till.effactor("run", "till:wait_for_the_timer", "--store", store, "--codec=till:CODEC")
    assert said.status == 0, said.err
    assert data(till, "show", store, "till", "b")["timers"] == []


def test_run_creates_no_store_and_refuses_wrong_options(shell: Shell) -> None:
    shell.write("till.py", TILL)
    for option, words in {
        "--store=missing.db": "does not exist",
        "--renames=till:Till": "renames must be",
        "--codec=till:Till": "codec must be",
    }.items():
        said = shell.effactor("run", "till:add", option)
        assert (said.status, said.err.count("\n")) == (2, 1)
        assert words in said.err
    assert not (shell.folder / "missing.db").exists()


def test_no_command_creates_tables_on_postgres(shell: Shell, postgres_url: str) -> None:
    shell.write("till.py", TILL)
    for command in ("run", "till:add", "--store"), ("actors", "list"):
        assert "has no tables of effactor" in shell.effactor(*command, postgres_url).err
