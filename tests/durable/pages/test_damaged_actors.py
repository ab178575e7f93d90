"""A damaged row of the actors' tables stops only itself, and an operator can see and remove it."""

import asyncio
import json
import random
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import cache, partial
from typing import Any, Final, NamedTuple
from unittest import mock

import pytest
from effort import SEED, scaled
from lease_rows import query, store_of
from lives import DAY, engine_of, outsider, simulated
from replicas.copies import Diary, once, read, replicas, until_delivered
from ui_clients import mounted
from waiting import TIMEOUT, until
from wrong_values import wrong_values

from effactor import ActorSystem, SendOptions, VirtualActorRegistry, virtual
from effactor.cli._main import main
from effactor.interpreters import simulate
from effactor.topics._errors import Undecodable
from effactor_interpreters.runtime.outbox.receivers import Receivers
from effactor_interpreters.runtime.outbox.relays import outbox_of
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.storage.outbox import entries as outbox
from effactor_interpreters.storage.transactions import Row, Transaction, execute, execute_many

pytestmark = pytest.mark.process

DAMAGED: Final = virtual(Diary, "damaged")
HEALTHY: Final = virtual(Diary, "healthy")
IDLE: Final = virtual(Diary, "idle")
INBOX: Final = virtual(Diary, "inbox")
ALL_LINES: Final = {"first", "second", "of another sender", "alarm", "later alarm", "healthy alarm"}


class Target(NamedTuple):
    """A row to damage, and the lines that are not delivered without it."""

    table: str
    row: str
    lines: tuple[str, ...]


_TO_INBOX: Final = "sender = 'diary/damaged' AND receiver LIKE '/%'"
_ALARM: Final = "sender = 'diary/damaged' AND receiver = 'timer alarm'"
TARGETS: Final = {
    "message": Target("outbox", f"{_TO_INBOX} AND n = 0", ("first",)),
    "timer": Target("outbox", _ALARM, ("alarm",)),
    "channel of messages": Target("channels", _TO_INBOX, ("first", "second")),
    "channel of a timer": Target("channels", _ALARM, ("alarm",)),
    "actor": Target("actors", "name = 'diary/idle'", ()),
    "reply": Target("replies", "name = 'diary/idle'", ()),
}


class Damage(NamedTuple):
    target: str
    column: str
    value: str  # as SQL

    def statement(self) -> str:
        table, row, _lines = TARGETS[self.target]
        return f"UPDATE effactor_{table} SET {self.column} = {self.value} WHERE {row}"  # noqa: S608


class Column(NamedTuple):
    name: str
    type: str
    key_position: int


class Table(NamedTuple):
    columns: list[Column]
    rows: Sequence[Row]


def tells(*lines: str) -> Callable[[Diary], Any]:
    async def tell(_diary: Diary) -> None:
        for line in lines:
            await INBOX.tell(line)

    return tell


def _read_tables() -> Transaction[dict[str, Table]]:
    found: dict[str, Table] = {}
    for name in dict.fromkeys(target.table for target in TARGETS.values()):
        described = f"SELECT name, lower(type), pk FROM pragma_table_info('{name}')"  # noqa: S608
        columns = [Column(*row) for row in (yield from execute(described))]
        found[name] = Table(columns, (yield from execute(f"SELECT * FROM {name}")))  # noqa: S608
    return found


@cache
def tables() -> dict[str, Table]:
    """Return the tables of a service that has ended long ago, with `ALL_LINES` in its outbox."""

    async def scenario() -> dict[str, Table]:
        async with replicas(1) as [system]:
            await system.ask(IDLE, "line", options=SendOptions(id="line"))
            await system.ask(DAMAGED, once(DAY, "alarm", "alarm"))
            await system.ask(DAMAGED, once(2 * DAY, "later alarm", "later"))
            await system.ask(HEALTHY, once(3 * DAY, "healthy alarm", "alarm"))
            await system.ask(DAMAGED, tells("first", "second"))
            await system.ask(HEALTHY, tells("of another sender"))
            await query(system, "UPDATE effactor_channels SET holder = ''")
            return await store_of(system).database.read(_read_tables)

    with mock.patch.object(Receivers, "send", side_effect=ConnectionError):
        filled = simulate(scenario).value
    assert filled is not None
    return filled


def damages(where: str) -> list[Damage]:
    """List the wrong values of each column, also of those in a primary key."""
    return [
        Damage(name, column.name, value)
        for name, target in TARGETS.items()
        for column in tables()[target.table].columns
        for value in wrong_values(where, column.type)
        if not (value == "NULL" and column.key_position and "://" in where)  # Postgres refuses it
        # Valid JSON is a state like any other, which only the actor's own code could refuse.
        if (name, column.name) != ("actor", "state") or not value.startswith("'{")
    ]


async def fill(where: str, damage: Damage) -> None:
    def replace_all() -> Transaction[None]:
        for name, table in tables().items():
            yield from execute(f"DELETE FROM effactor_{name}")  # noqa: S608
            parameters = ", ".join(f"${n + 1}" for n in range(len(table.columns)))
            sql = f"INSERT INTO effactor_{name} VALUES ({parameters})"  # noqa: S608
            yield from execute_many(sql, [tuple(row) for row in table.rows])
        yield from execute(damage.statement())

    async with outsider(path=where) as web:
        await engine_of(web).database.write(replace_all)


async def read_views(where: str) -> None:
    async with outsider(path=where) as durable, mounted(durable) as web:
        for path in "actors", "actors?kind=diary":
            assert (await web.get(path)).status_code == 200


async def delivered_lines(system: ActorSystem) -> list[str]:
    return [line for ref in (DAMAGED, HEALTHY, INBOX) for line in await system.ask(ref, read)]


async def deliver(where: str, lines_at_risk: Sequence[str]) -> list[str]:
    """Run a replica until each line is delivered, or is at risk and is listed as held back."""
    async with replicas(1, where) as [system]:

        async def is_settled() -> bool:
            listed = await store_of(system).database.read(partial(outbox.list_entries, 100, 1e10))
            is_held_back = all(entry.state in {"damaged", "set_aside"} for entry in listed)
            missing = ALL_LINES.difference(await delivered_lines(system))
            return is_held_back and missing <= set(lines_at_risk) and len(missing) == len(listed)

        await until(is_settled)
        # If its state or its reply is lost, the actor says so. Other damage does not stop it.
        with suppress(Undecodable):
            await system.ask(IDLE, "line", timeout=TIMEOUT, options=SendOptions(id="line"))
            await system.ask(IDLE, "another line", timeout=TIMEOUT)
        await system.ask(HEALTHY, tells(), options=SendOptions(id="another write"))
        ids = await system.persistent_ids(Diary)
        assert "healthy" in ids
        assert {type(each) for each in ids} == {str}
        for gauge in "effactor.outbox.entries", "effactor.outbox.due.age":
            readings = await outbox_of(system_of(system)).gauge(gauge)
            assert all(0 <= reading.value < 1e10 for reading in readings)
        await store_of(system).prune(until=1)
        lines = await delivered_lines(system)
        await system.shutdown("now")
    assert len(set(lines)) == len(lines)
    return lines


async def erase(where: str) -> None:
    async with replicas(1, where) as [system]:
        await system.delete_state(DAMAGED)


def listed_entries(where: str, capsys: pytest.CaptureFixture[str]) -> list[dict[str, Any]]:
    assert main(["outbox", "list", where]) == 0
    capsys.readouterr()
    assert main(["outbox", "list", where, "--json"]) == 0
    entries: list[dict[str, Any]] = json.loads(capsys.readouterr().out)
    return entries


def try_damage(where: str, damage: Damage, capsys: pytest.CaptureFixture[str]) -> str:
    """Return what the damage needs: "nothing", "retry" or "discard"."""
    tables()  # a simulation needs a thread without an event loop
    lines_at_risk = TARGETS[damage.target].lines
    asyncio.run(fill(where, damage))
    asyncio.run(read_views(where))
    listed_entries(where, capsys)
    asyncio.run(deliver(where, lines_at_risk))
    held_back = listed_entries(where, capsys)
    if not held_back:
        return "nothing"
    assert all("damaged" in entry["error"] for entry in held_back)
    main(["outbox", "retry", where])
    asyncio.run(deliver(where, lines_at_risk))
    ids = [entry["id"] for entry in listed_entries(where, capsys)]
    if not ids:
        return "retry"
    assert main(["outbox", "discard", where, "--", *ids]) == 0
    assert listed_entries(where, capsys) == []
    asyncio.run(erase(where))
    return "discard"


EXPECTED: Final = {
    Damage("channel of a timer", "needs", "'x'"): "retry",
    Damage("channel of a timer", "needs", "NULL"): "retry",
    Damage("channel of a timer", "expires", "NULL"): "retry",
    Damage("channel of a timer", "holder", "NULL"): "nothing",
    Damage("channel of messages", "needs", "'[0,1,\"x\"]'"): "retry",
    Damage("channel of messages", "sender", "'x'"): "retry",
    Damage("channel of messages", "expires", "1e300"): "retry",
    Damage("channel of messages", "crashes", str(2**63 - 1)): "nothing",
    Damage("channel of messages", "crashes", "NULL"): "nothing",
    Damage("message", "id", "NULL"): "discard",
    Damage("message", "body", "'x'"): "discard",
    Damage("message", "body", "'[1]'"): "discard",
    Damage("message", "attempts", "NULL"): "retry",
    Damage("message", "state", "'x'"): "retry",
    Damage("timer", "at", "NULL"): "discard",
    Damage("timer", "sender", "'x'"): "discard",
    Damage("timer", "id", f"'{'x' * 2000}'"): "discard",
    Damage("actor", "version", "NULL"): "nothing",
    Damage("actor", "version", str(2**63 - 1)): "nothing",
    Damage("actor", "holder", "NULL"): "nothing",
    Damage("actor", "state", "'x'"): "nothing",
    Damage("actor", "whole_id", "'x'"): "nothing",
    Damage("reply", "message", "NULL"): "nothing",
    Damage("reply", "body", "'x'"): "nothing",
}


@pytest.mark.parametrize("damage", EXPECTED, ids=lambda damage: " ".join(damage)[:40])
def test_a_damaged_row_stops_only_itself_and_has_a_way_out(
    where: str, damage: Damage, capsys: pytest.CaptureFixture[str]
) -> None:
    assert try_damage(where, damage, capsys) == EXPECTED[damage]


@pytest.mark.campaign
@pytest.mark.parametrize("target", TARGETS)
def test_so_does_a_wrong_value_in_any_column(
    where: str, target: str, capsys: pytest.CaptureFixture[str]
) -> None:
    drawn = [damage for damage in damages(where) if damage.target == target]
    random.Random(SEED).shuffle(drawn)
    for damage in drawn[: scaled(20)]:
        try:
            try_damage(where, damage, capsys)
        except Exception as error:
            error.add_note(damage.statement()[:200])
            raise


def test_a_timer_that_is_not_due_holds_up_no_other_although_it_has_a_holder(where: str) -> None:
    async def scenario() -> None:
        async with replicas(1, where) as [system]:
            await system.ask(DAMAGED, once(DAY, "late", "late"))
            await query(system, "UPDATE effactor_channels SET holder = 'x'")
            await system.ask(DAMAGED, once(0, "soon"))
            await until(partial(system.ask, DAMAGED, read))

    asyncio.run(scenario())


def test_a_repaired_timer_is_still_due_at_its_time_and_a_damaged_entry_is_listed_first(
    where: str, capsys: pytest.CaptureFixture[str]
) -> None:
    async def change(sql: str) -> Sequence[Row]:
        async with outsider(path=where) as web:
            return await engine_of(web).database.write(partial(execute, sql))

    async def set_timers() -> None:
        async with replicas(1, where) as [system]:
            await system.ask(HEALTHY, once(DAY, "ring"))
            await system.ask(DAMAGED, once(2 * DAY, "ring", "alarm"))

    asyncio.run(set_timers())
    asyncio.run(change(Damage("channel of a timer", "needs", "'x'").statement()))
    first, second = listed_entries(where, capsys)
    assert (first["sender"], first["state"]) == ("diary/damaged", "damaged")
    assert first["error"] == "its row is damaged, in channel.needs; retry or discard the entry"
    assert second["state"] == "scheduled"
    assert main(["outbox", "retry", where]) == 0
    due = "SELECT expires - at FROM effactor_channels JOIN effactor_outbox USING (sender, receiver)"
    assert [early for [early] in asyncio.run(change(due))] == [0, 0]


def test_a_damaged_length_fails_no_commit_of_the_sender(where: str) -> None:
    async def scenario() -> None:
        async with replicas(1, where) as [system]:
            with mock.patch.object(Receivers, "send", side_effect=ConnectionError):
                await system.ask(DAMAGED, tells("first"))
                await query(system, "UPDATE effactor_channels SET length = $1", 2**63 - 1)
                await system.ask(DAMAGED, tells("second"))
            await until_delivered(system)
            assert await system.ask(INBOX, read) == ["first", "second"]

    asyncio.run(scenario())


@pytest.mark.parametrize("expires", ["NULL", "1e300"])
def test_a_lease_with_a_damaged_end_is_taken_over(where: str, expires: str) -> None:
    async def scenario() -> None:
        async with replicas(1, where) as [system]:
            await system.ask(DAMAGED, "first")
            await query(system, f"UPDATE effactor_actors SET holder = 'x', expires = {expires}")  # noqa: S608
            assert await system.ask(DAMAGED, "second", timeout=TIMEOUT) == ["first", "second"]

    asyncio.run(scenario())


def test_an_actor_with_a_damaged_version_still_tells_in_order(where: str) -> None:
    async def scenario() -> None:
        async with replicas(1, where) as [system]:
            await system.ask(DAMAGED, "a line that raises the version")
            with mock.patch.object(Receivers, "send", side_effect=ConnectionError):
                await system.ask(DAMAGED, tells("first"))
                await query(system, "UPDATE effactor_actors SET version = NULL")
                await system.ask(DAMAGED, tells("second"))
            await until_delivered(system)
            assert await system.ask(INBOX, read) == ["first", "second"]

    asyncio.run(scenario())


def test_an_actor_with_a_damaged_state_says_so_and_can_be_deleted(where: str) -> None:
    async def scenario() -> None:
        async with replicas(1, where) as [system]:
            await system.ask(DAMAGED, "first")
            await query(system, "UPDATE effactor_actors SET state = 'x'")
        async with replicas(1, where) as [system]:
            with pytest.raises(Undecodable):
                await system.ask(DAMAGED, "second", timeout=TIMEOUT)
            await system.delete_state(DAMAGED)
            assert await system.ask(DAMAGED, "third", timeout=TIMEOUT) == ["third"]

    asyncio.run(scenario())


@simulated
async def test_the_timer_of_an_actor_whose_factory_makes_another_class_is_not_damaged() -> None:
    class Journal(Diary, persistent="journal"): ...

    async with replicas(1) as [system]:
        VirtualActorRegistry(system, actors={Diary: Journal})
        await system.ask(HEALTHY, once(1, "ring"))
        await asyncio.sleep(2)
        assert await system.ask(HEALTHY, read) == ["ring"]
