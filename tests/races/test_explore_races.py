"""`explore_races`: concurrent operations must end as they would sequentially."""

# ruff: noqa: S608, PLW0108 - its own SQL; a lambda that makes a coroutine is tested

import asyncio
import random
import re
import secrets
import sqlite3
import time
import uuid
from collections.abc import Callable
from contextlib import closing
from functools import partial
from importlib import import_module
from itertools import count
from pathlib import Path
from typing import Any, NamedTuple

import pytest
import redis

from effactor import Actor, ActorRef, Do, free_ask, free_tell, program
from effactor.errors import NotComparable, RaceFound
from effactor.interpreters import Simulation, Verdict
from effactor.testing import explore_races

STOCK = ActorRef.at("/stock")


class Stock(Actor[str]):
    left = 1

    def on_receive(self, message: str) -> int:
        if message == "take" or (message == "take if left" and self.left):
            self.left -= 1
        return self.left


@program
def buy() -> Do[str, Any]:
    if (yield from free_ask(STOCK, "count")) == 0:
        return "too late"
    yield from free_ask(STOCK, "take")
    return "bought"


def spawn_stock(sim: Simulation) -> None:
    sim.spawn(Stock, "stock")


def race_on_stock(*operations: Any, **options: Any) -> Verdict:
    return explore_races(
        *operations, setup=spawn_stock, observe=lambda sim: sim.actor(STOCK).left, **options
    )


def race_of(verdict: Verdict) -> RaceFound:
    assert verdict.failure is not None, verdict
    assert isinstance(verdict.failure.error, RaceFound), verdict
    return verdict.failure.error


@pytest.mark.thorough
def test_two_buyers_are_found_without_an_assertion() -> None:
    race = race_of(race_on_stock(buy(), buy()))
    assert race.kind == "data"
    assert race.differences == (
        "the observed value is -1 when run concurrently, and 0 when run sequentially",
    )


@pytest.mark.thorough
def test_a_failure_is_shrunk_replays_and_has_a_page() -> None:
    failure = race_on_stock(buy(), buy()).failure
    assert failure is not None
    assert len(failure.deviations) <= 1
    assert f'explore_races(..., token="{failure.token}")' in str(failure)
    assert race_of(race_on_stock(buy(), buy(), token=failure.token)).kind == "data"
    assert "The nearest run that passes" in failure.html()


@program
def buy_without_waiting() -> Do[str, Any]:
    if (yield from free_ask(STOCK, "count")) == 0:
        return "too late"
    yield from free_tell(STOCK, "take")
    return "bought"


@pytest.mark.thorough
@pytest.mark.parametrize("buyer", [buy, buy_without_waiting])
def test_a_race_of_programs_in_the_default_order_has_its_cause(buyer: Callable[[], Any]) -> None:
    failure = race_on_stock(buyer(), buyer()).failure
    assert failure is not None
    assert not failure.deviations
    name = buyer.__name__
    cause = f"'count' from {name}#2 came between 'count' and 'take' from {name}#1"
    assert f"  cause:   {cause}\n" in failure.explain(200)
    assert race_on_stock(buyer(), buyer(), token=failure._details.passing_token).ok


def test_operations_of_one_message_pass() -> None:
    take = free_ask(STOCK, "take if left")
    assert race_on_stock(take, take, free_ask(STOCK, "count"), schedules=20).ok


def test_a_verdict_says_that_it_has_compared_no_state() -> None:
    take = free_ask(STOCK, "take")
    verdict = explore_races(take, take, setup=spawn_stock, schedules=20)
    assert verdict.ok
    assert "not tried: any state" in str(verdict)


async def look() -> None:
    await asyncio.sleep(0)


@pytest.mark.thorough
@pytest.mark.parametrize(
    "operations",
    [(buy(), buy()), (buy, buy), (look, buy(), buy())],
    ids=["programs", "functions that return programs", "beside a function"],
)
@pytest.mark.parametrize("observe", [None, lambda: "the same"], ids=["no state", "same state"])
def test_results_of_programs_that_no_serial_order_has_are_a_race(
    operations: tuple[Any, ...], observe: Any
) -> None:
    race_of_buyers = partial(explore_races, *operations, setup=spawn_stock, observe=observe)
    verdict = race_of_buyers(schedules=10)
    assert race_of(verdict).kind == "response"
    assert race_of(verdict).results.endswith("'bought' and 'bought'")
    assert verdict.failure is not None
    assert race_of(race_of_buyers(token=verdict.failure.token)).kind == "response"


@pytest.mark.parametrize("operation", [free_tell(STOCK, "take"), look], ids=["program", "function"])
def test_there_is_no_verdict_without_a_result_or_a_state(operation: Any) -> None:
    with pytest.raises(ValueError, match=r"nothing to compare.*pass observe="):
        explore_races(operation, operation, setup=spawn_stock, schedules=5)
    assert race_on_stock(operation, operation, schedules=5).ok


@pytest.mark.thorough
def test_an_error_is_found_without_a_result_or_a_state() -> None:
    inside: list[str] = []

    async def enter() -> None:
        assert not inside
        inside.append("somebody")
        await asyncio.sleep(0)
        inside.clear()

    assert race_of(explore_races(enter, enter, setup=inside.clear, schedules=5)).kind == "error"


# ---------------------------------------------------------------- the kinds


class Reply(NamedTuple):
    status_code: int


def race_for_a_seat(if_taken_meanwhile: Callable[[], object]) -> Verdict:
    seats: list[str] = []

    async def reserve() -> object:
        if seats:
            return Reply(400)
        await asyncio.sleep(0)
        if seats:
            return if_taken_meanwhile()
        seats.append("taken")
        return Reply(201)

    return explore_races(
        lambda: reserve(), reserve, setup=seats.clear, observe=lambda: seats, schedules=20
    )


@pytest.mark.thorough
@pytest.mark.parametrize("crash", [lambda: Reply(500), lambda: 1 / 0])
def test_a_crash_without_an_effect_is_an_error(crash: Callable[[], object]) -> None:
    assert race_of(race_for_a_seat(crash)).kind == "error"


@pytest.mark.thorough
@pytest.mark.parametrize("status", [409, 412, 423, 429, 503])
def test_a_refusal_without_an_effect_is_right(status: int) -> None:
    verdict = race_for_a_seat(lambda: Reply(status))
    assert verdict.ok
    assert {name.split()[0] for name in verdict.allowed} == {"refusal"}


@pytest.mark.thorough
@pytest.mark.parametrize("status", [409, 500])
def test_a_refusal_or_a_crash_with_an_effect_is_of_the_kind_data(status: int) -> None:
    user: dict[str, object] = {}

    async def register() -> Reply:
        if user:
            return Reply(400)
        await asyncio.sleep(0)
        is_taken = bool(user)
        user["password"] = "hunter2" if is_taken else "open-sesame"
        return Reply(status if is_taken else 201)

    race = race_of(explore_races(register, register, setup=user.clear, observe=lambda: user))
    assert race.kind == "data"
    assert race.differences == (
        (
            "observe.password is a hidden value when run concurrently, "
            "and another when run sequentially"
        ),
    )


@pytest.mark.thorough
def test_another_result_of_functions_passes_and_is_listed() -> None:
    verdict = race_for_a_seat(lambda: Reply(201))
    assert verdict.ok
    assert list(verdict.allowed) == ["response (201 and 201 concurrently)"]


@pytest.mark.parametrize(
    "operation", [partial(next, count()), lambda: random.random() < 0.5, lambda: 1 / 0]
)
def test_what_differs_or_fails_in_serial_runs_is_not_comparable(
    operation: Callable[[], object],
) -> None:
    verdict = explore_races(operation, operation, schedules=20)
    assert verdict.failure is not None
    assert isinstance(verdict.failure.error, NotComparable)


def test_an_operation_that_always_raises_is_shown_with_its_line() -> None:
    def pay() -> float:
        return 1 / 0

    assert re.search(r"raised at \S+:\d+: return 1 / 0", str(explore_races(pay, pay)))


@pytest.mark.thorough
def test_a_large_number_that_is_never_restored_is_not_taken_for_generated() -> None:
    account = {"balance": 100_000}

    async def pay() -> None:
        balance = account.get("balance", 100_000)
        await asyncio.sleep(0)
        account["balance"] = balance - 1

    verdict = explore_races(pay, pay, observe=lambda: account)
    assert "a run began with what the run before it had left in observe" in str(verdict)
    assert race_of(explore_races(pay, pay, setup=account.clear, observe=lambda: account))


@pytest.mark.thorough
def test_a_cache_that_fills_in_the_first_run_does_no_harm() -> None:
    cache: list[str] = []

    async def look_up() -> bool:
        is_known = bool(cache)
        cache.append("known")
        return is_known

    verdict = explore_races(look_up, look_up, schedules=5)
    assert verdict.ok, verdict


@pytest.mark.parametrize(
    ("operations", "error"),
    [
        ([buy()], "expected 2 to 4 operations, got 1"),
        ([buy(), 5], "the second operation must be"),
        ([(x for x in "a"), buy()], "put @program above"),
    ],
)
def test_wrong_arguments_are_named(operations: list[Any], error: str) -> None:
    with pytest.raises((TypeError, ValueError), match=error):
        explore_races(*operations)


# ---------------------------------------------------------------- databases


class Sql:
    """Runs each statement in a transaction of its own."""

    def __init__(self, connect: Callable[[], Any], key: str, servers: list[str]) -> None:
        self._connect = connect
        self._servers = servers
        self(f"CREATE TABLE cart (id {key} PRIMARY KEY, owner text, code text, total int)")
        self(f"CREATE TABLE item (id {key} PRIMARY KEY, cart int REFERENCES cart, name text)")

    def __call__(self, statement: str) -> Any:
        with closing(self._connect()) as db:
            cursor = db.execute(statement)
            rows = cursor.fetchall() if cursor.description else []
        return rows[0][0] if rows else None

    def reset(self) -> None:
        with closing(self._connect()) as db:
            db.execute("DELETE FROM item")
            db.execute("DELETE FROM cart")
            db.execute(f"INSERT INTO cart (owner, code, total) VALUES ('old', '{uuid.uuid4()}', 0)")

    def race(self, *operations: Callable[[], object]) -> Verdict:
        return explore_races(*operations, servers=self._servers, reset=self.reset, schedules=15)


@pytest.fixture(
    params=[
        pytest.param("sqlite", marks=pytest.mark.search),
        pytest.param("postgres", marks=pytest.mark.process),
    ]
)
def sql(request: pytest.FixtureRequest, tmp_path: Path) -> Sql:
    if request.param == "sqlite":
        connect = partial(sqlite3.connect, tmp_path / "shop.db", isolation_level=None)
        return Sql(connect, "INTEGER", [])
    url = request.getfixturevalue("postgres_url")
    return Sql(partial(import_module("psycopg").connect, url, autocommit=True), "serial", [url])


def new_cart(sql: Sql, owner: str) -> int:
    code = f"{secrets.token_hex()} {time.time()}"
    return sql(f"INSERT INTO cart (owner, code) VALUES ('{owner}', '{code}') RETURNING id")


def test_a_lost_update_is_found_beside_a_generated_value(sql: Sql) -> None:
    def add() -> None:
        total = sql("SELECT total FROM cart")
        sql(f"UPDATE cart SET total = {total + 1}, owner = 'o{total}', code = '{uuid.uuid4()}'")

    verdict = sql.race(add, add)
    assert race_of(verdict).differences == (
        "cart.owner is a text when run concurrently, and another when run sequentially",
        "cart.total is 1 when run concurrently, and 2 when run sequentially",
    )
    assert re.search(r"cause: +\w+ ran `SELECT total FROM cart` before", str(verdict))


def test_ids_in_another_order_are_no_race(sql: Sql) -> None:
    def buy_for(owner: str) -> None:
        sql(f"INSERT INTO item (cart, name) VALUES ({new_cart(sql, owner)}, 'of {owner}')")

    verdict = sql.race(partial(buy_for, "ann"), partial(buy_for, "bob"))
    assert verdict.ok, verdict


def test_an_id_of_the_wrong_row_is_a_race(sql: Sql) -> None:
    def buy_for(owner: str) -> None:
        new_cart(sql, owner)
        sql(f"INSERT INTO item (cart, name) SELECT max(id), 'of {owner}' FROM cart")

    verdict = sql.race(partial(buy_for, "ann"), partial(buy_for, "bob"))
    assert race_of(verdict).columns == ("item.cart",)


def test_a_generated_value_that_is_written_back_is_a_race(sql: Sql) -> None:
    def change_code() -> None:
        sql(f"UPDATE cart SET code = '{secrets.token_hex()}'")

    def save_whole_row() -> None:
        sql(f"UPDATE cart SET total = 5, code = '{sql('SELECT code FROM cart')}'")

    assert race_of(sql.race(change_code, save_whole_row)).differences == (
        "cart.code is its old value when run concurrently, and a new value when run sequentially",
    )


def test_a_value_that_two_serial_runs_share_by_chance_is_no_race(sql: Sql) -> None:
    """So does the clock of a database that counts seconds."""
    calls = count()

    def stamp() -> None:
        sql(f"UPDATE cart SET owner = 'second {min(next(calls) // 6, 1)}'")

    verdict = sql.race(stamp, stamp)
    assert verdict.ok, verdict


@pytest.mark.search
def test_a_lost_update_is_found_in_a_column_that_also_holds_times(tmp_path: Path) -> None:
    sql = Sql(partial(sqlite3.connect, tmp_path / "shop.db", isolation_level=None), "INTEGER", [])
    sql("CREATE TABLE setting (name text PRIMARY KEY, value)")

    def reset() -> None:
        sql("REPLACE INTO setting VALUES ('visits', 5000), ('seen', 0.5)")

    def visit() -> None:
        visits = sql("SELECT value FROM setting WHERE name = 'visits'")
        sql(f"UPDATE setting SET value = {visits + 1} WHERE name = 'visits'")
        sql(f"UPDATE setting SET value = {time.time()} WHERE name = 'seen'")

    verdict = explore_races(visit, visit, reset=reset, schedules=15)
    assert race_of(verdict).columns == ("setting.value",)


@pytest.mark.search
def test_an_id_of_the_wrong_row_is_a_race_also_without_a_foreign_key(tmp_path: Path) -> None:
    sql = Sql(partial(sqlite3.connect, tmp_path / "shop.db", isolation_level=None), "text", [])

    def buy_for(owner: str) -> None:
        sql(f"INSERT INTO cart (id, owner) VALUES ('{uuid.uuid4()}', '{owner}')")
        latest = sql("SELECT id FROM cart ORDER BY rowid DESC")
        sql(f"INSERT INTO item (id, name) VALUES ('of {owner}', '{latest}')")

    verdict = sql.race(partial(buy_for, "ann"), partial(buy_for, "bob"))
    assert race_of(verdict).columns == ("item.name",)


def test_a_database_that_is_too_large_is_no_failure_of_an_operation(tmp_path: Path) -> None:
    sql = Sql(partial(sqlite3.connect, tmp_path / "shop.db", isolation_level=None), "INTEGER", [])
    numbers = "WITH RECURSIVE n(i) AS (SELECT 0 UNION SELECT i + 1 FROM n WHERE i < 20000)"
    sql(f"{numbers} INSERT INTO cart (total) SELECT i FROM n")
    count_carts = partial(sql, "SELECT count(*) FROM cart")
    with pytest.raises(ConnectionError, match="too large for the database of a test"):
        explore_races(count_carts, count_carts)


def test_sqlite_in_memory_is_refused() -> None:
    with closing(sqlite3.connect(":memory:", check_same_thread=False)) as db:
        db.execute("CREATE TABLE counter (n)")
        read = partial(db.execute, "SELECT * FROM counter")
        verdict = explore_races(lambda: db.execute("DELETE FROM counter") and None, read)
    assert "SQLite in memory" in str(verdict)


@pytest.mark.parametrize("is_atomic", [False, True])
def test_the_keys_of_redis_are_compared(redis_server: Any, is_atomic: bool) -> None:
    url = str(redis_server.url)
    with redis.Redis.from_url(url) as client:

        def visit() -> None:
            client.hset(f"session:{uuid.uuid4()}", mapping={"at": time.time(), "user": "ann"})
            if is_atomic:
                client.incr("visits")
            else:
                client.set("visits", int(client.get("visits") or 0) + 1, ex=60)

        verdict = explore_races(visit, visit, servers=[url], reset=client.flushdb, schedules=15)
    if is_atomic:
        assert verdict.ok, verdict
    else:
        assert race_of(verdict).columns == ("redis:visits.value",)


@pytest.mark.thorough
def test_a_unique_time_and_a_measured_duration_are_no_race(tmp_path: Path) -> None:
    def run_sql(statement: str, *values: object) -> None:
        with closing(sqlite3.connect(tmp_path / "log.db", isolation_level=None)) as db:
            db.execute(statement, values)

    def reset() -> None:
        run_sql("CREATE TABLE IF NOT EXISTS log (at PRIMARY KEY, took)")
        run_sql("DELETE FROM log")

    times: list[int] = []

    def log() -> None:
        began = time.time_ns()
        times.append(began)
        run_sql("INSERT INTO log VALUES (?, NULL)", began)
        run_sql("UPDATE log SET took = ? WHERE at = ?", time.time_ns() - began, began)

    verdict = explore_races(log, log, reset=reset, schedules=10)
    assert verdict.ok, str(verdict)
    assert times[-1] != times[-2]
