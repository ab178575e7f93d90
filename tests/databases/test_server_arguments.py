"""The arguments `servers` and `reset`, and the short form of SQL. These tests need no server."""

import asyncio
import time
from datetime import UTC, datetime
from itertools import count
from typing import Any

import pytest
from provoked import warns_in_summary
from redis_servers import free_port

from effactor import free_now
from effactor.errors import NonDeterminism
from effactor.interpreters import Simulation, explore, replay, simulate
from effactor_interpreters.simulation.choices.servers import real_servers
from effactor_interpreters.simulation.servers.redis_messages import RedisCommand
from effactor_interpreters.simulation.servers.requests import DatabaseRequest, RequestRole
from effactor_interpreters.simulation.servers.sql_text import short_error, short_sql


async def nothing() -> None:
    pass


@pytest.mark.parametrize(
    ("servers", "advice"),
    [
        ("postgresql://u:hunter2@host/db", r"a list of URLs, as in servers=\[url\]"),
        ([b"redis://:hunter2@host"], r"servers\[0\] must be a URL as text"),
        (["mysql://u:hunter2@host/db"], "must be a URL of Postgres or Redis"),
        (["host=localhost password=hunter2"], "must be a URL of Postgres or Redis"),
        (["postgresql://u:hunter2/x@host/db"], "percent-encode"),
        (["sqlite+aiosqlite:///shop.db"], "runs without any setting"),
        (["rediss://:hunter2@host"], "demands TLS"),
        (["postgresql://u:hunter2@host/db?sslmode=require"], "demands TLS"),
    ],
)
def test_a_wrong_url_is_refused_without_being_quoted(servers: Any, advice: str) -> None:
    with pytest.raises((TypeError, ValueError), match=advice) as raised:
        explore(nothing, servers=servers)
    assert "hunter2" not in str(raised.value)
    assert "hunter2" not in str(raised.traceback[-1].locals)  # which pytest prints


@pytest.mark.parametrize(
    ("url", "address"),
    [
        ("postgresql+asyncpg://db.example.com/shop", ("db.example.com", 5432)),
        ("postgres://[::1]:6543/shop", ("::1", 6543)),
        ("postgresql:///shop?host=/run/postgresql&port=5433", "/run/postgresql/.s.PGSQL.5433"),
        ("redis://", ("localhost", 6379)),
        ("unix:///run/redis.sock?db=2", "/run/redis.sock"),
    ],
)
def test_the_address_of_a_url_is_that_which_its_driver_uses(url: str, address: object) -> None:
    assert real_servers("explore", [url], None).urls[0].address == address


@pytest.mark.parametrize("scheme", ["postgresql", "redis"])
def test_a_server_that_cannot_be_reached_is_an_error_at_once(scheme: str) -> None:
    with pytest.raises(ConnectionError, match=r"cannot use \w+ at 127.0.0.1:\d+"):
        simulate(nothing, servers=[f"{scheme}://127.0.0.1:{free_port()}"])


def test_a_reset_that_would_not_run_is_refused() -> None:
    def yields() -> Any:
        yield

    called: Any = nothing()
    with pytest.raises(TypeError, match="without calling it"):
        explore(nothing, reset=called)
    with pytest.raises(TypeError, match="must not yield"):
        explore(nothing, reset=yields)


@pytest.mark.parametrize("is_async", [False, True])
def test_reset_runs_before_each_run_and_outside_of_it(*, is_async: bool) -> None:
    calls: list[str] = []

    def reset() -> None:
        calls.append("real" if time.monotonic() >= began else "virtual")

    async def async_reset() -> None:
        await asyncio.to_thread(reset)

    async def scenario() -> None:
        calls.append("run")

    began = time.monotonic()
    chosen = async_reset if is_async else reset
    token = simulate(scenario, reset=chosen).token
    replay(scenario, token, reset=chosen)
    explore(scenario, 1, reset=chosen)
    assert calls == ["real", "run"] * 7, "three warm up, and explore repeats its first schedule"


@pytest.mark.thorough
def test_with_reset_a_cache_that_fills_once_is_in_no_run_that_counts() -> None:
    cache: list[None] = []

    async def scenario() -> None:
        if not cache:
            await asyncio.create_task(asyncio.sleep(1))
            cache.append(None)
        await asyncio.gather(*(append(number) for number in range(2)))
        assert order[-2:] == [0, 1]

    async def append(number: int) -> None:
        await asyncio.sleep(0.01)
        order.append(number)

    order: list[int] = []
    failure = explore(scenario, reset=order.clear).failure
    assert failure is not None
    assert isinstance(failure.error, AssertionError)
    cache.clear()  # as in another process
    assert isinstance(replay(scenario, failure.token, reset=order.clear).error, AssertionError)


def test_a_failure_of_the_run_that_warms_up_is_not_hidden() -> None:
    errors = [KeyError("cold")]

    def scenario() -> None:
        if errors:
            raise errors.pop()

    with warns_in_summary("only warms up"):
        verdict = explore(scenario, reset=nothing)
    assert verdict.ok
    assert "warning: the first run, which only warms up, failed with KeyError" in str(verdict)


def test_each_run_begins_at_the_real_time_after_its_reset_and_a_token_replays() -> None:
    resets: list[datetime] = []

    def reset() -> None:
        resets.append(datetime.now(UTC))

    async def scenario(sim: Simulation) -> None:
        async def stamp() -> None:
            began = await sim.system.run_free(free_now())
            assert resets[-1] <= began
            await asyncio.sleep(0.01)
            order.append(stamp)

        order: list[object] = []
        task = asyncio.create_task(stamp())
        await asyncio.sleep(0.01)
        order.append(scenario)
        await task
        if order[0] is stamp:
            raise ValueError(time.time_ns())

    failure = explore(scenario, reset=reset).failure
    assert failure is not None
    assert isinstance(failure.error, ValueError)
    assert not getattr(failure.error, "__notes__", None)
    first, second = (replay(scenario, failure.token, reset=reset) for _ in range(2))
    assert isinstance(first.error, ValueError)
    assert str(first.error) != str(second.error)
    assert first.digest == second.digest


@pytest.mark.parametrize("differs", ["events", "end"])
def test_with_reset_a_test_that_does_something_else_each_time_is_noticed(differs: str) -> None:
    runs = count()

    async def scenario() -> None:
        if next(runs) < 2:
            return
        assert differs != "end"
        await asyncio.sleep(1)

    failure = explore(scenario, reset=nothing).failure
    assert failure is not None
    assert isinstance(failure.error, NonDeterminism)
    assert "the real time" in failure.error.likely
    assert "pass reset=" not in failure.error.likely


@pytest.mark.thorough
def test_a_token_replays_later_although_sleeps_depend_on_the_time_of_day(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def scenario() -> None:
        async def at_the_next_hour(name: str) -> None:
            await asyncio.sleep(3601 - int(time.time()) % 3600)
            order.append(name)

        order: list[str] = []
        await asyncio.gather(at_the_next_hour("a"), at_the_next_hour("b"))
        assert order == ["a", "b"]

    failure = explore(scenario, reset=nothing).failure
    assert failure is not None
    later = time.time_ns() + 5_000 * 10**9
    monkeypatch.setattr(time, "time_ns", lambda: later)
    assert isinstance(replay(scenario, failure.token, reset=nothing).error, AssertionError)


def test_an_error_of_reset_is_raised_and_is_no_finding() -> None:
    with pytest.raises(ZeroDivisionError) as raised:
        explore(nothing, reset=lambda: 1 / 0)
    assert "reset raised this" in raised.value.__notes__[0]


@pytest.mark.parametrize(
    ("sql", "parameters", "shown"),
    [
        (
            "UPDATE a SET n=$1::INT\n WHERE a.id = $2",
            (5, "x"),
            "UPDATE a SET n=5 WHERE id = $2",
        ),
        ("SELECT ?, ? -- hunter2", ("hunter2", 7), "SELECT ?, 7"),
        ("SELECT 'it''s', E'a\\'b', $q$c$q$, $$d$$", (), "SELECT '...', '...', '...', '...'"),
        ("ALTER ROLE ann PASSWORD 'hunter2'", (), "ALTER ROLE ann PASSWORD '...'"),
        ("UPDATE u SET password = 1234, id = $1", (99,), "UPDATE u SET password = ..., id = $1"),
        ('PRAGMA key = "hunter2"', (), "PRAGMA key = ..."),
        (
            f"SELECT {'a, ' * 20}b FROM t WHERE {'x AND ' * 20}y FOR UPDATE",  # noqa: S608
            (),
            "SELECT ... FROM t WHERE x AND x AND x AND x A...x AND x AND y FOR UPDATE",
        ),
    ],
)
def test_sql_is_shown_short_and_without_secrets(sql: str, parameters: Any, shown: str) -> None:
    assert short_sql(sql, parameters) == shown


@pytest.mark.parametrize(
    ("sql", "shown"),
    [
        (
            """UPDATE "user" SET "password" = 'hunter2', "Pin" = 1234 WHERE "user"."id" = 7""",
            """UPDATE user SET password = '...', "Pin" = ... WHERE id = ...""",
        ),
        ("""SELECT "it's", 'hunter2'""", """SELECT "it's", '...'"""),
    ],
)
def test_in_postgres_double_quotes_hold_names(sql: str, shown: str) -> None:
    assert short_sql(sql, quotes_names=True) == shown


def test_in_sqlite_the_place_tells_a_quoted_name_from_a_value() -> None:
    sql = 'SELECT "user"."password" FROM "user" WHERE "user"."pin" IS DISTINCT FROM "hunter2"'
    assert short_sql(sql) == "SELECT password FROM user WHERE pin IS DISTINCT FROM ..."


def test_an_error_is_shown_without_the_value_that_it_quotes() -> None:
    assert short_error("SELECT $1", 'invalid input: "hunter2"') == "invalid input"
    assert short_error("SET password", 'syntax error near "hunter2"') == "syntax error near"


@pytest.mark.parametrize(
    ("message", "shown"),
    [
        ("""syntax error at or near "'hun"ter2'\"""", 'syntax error at or near "..."'),
        ("""near "'hunter2'": syntax error""", 'near "...": syntax error'),
        ('invalid value "hunter2" for "YYYY"', 'invalid value "..."'),
        ('violates unique constraint "one_seat"', 'violates unique constraint "one_seat"'),
    ],
)
def test_an_error_quotes_only_the_names_of_objects(message: str, shown: str) -> None:
    assert short_error("SELECT $1", message) == shown


@pytest.mark.parametrize(
    ("template", "one", "other"),
    [
        ("SAVEPOINT __asyncpg_savepoint_{}__", "9", "a"),
        ('FETCH FORWARD 1 FROM "c_{}"', "7f6d3d7340d0_9", "7f6d3d5b2f50_a"),
        (f"UPDATE t SET {'n = n, ' * 12}m = 1 WHERE id = {{}}", "9", "10"),  # noqa: S608
    ],
)
def test_what_drivers_and_servers_count_is_not_compared(
    template: str, one: str, other: str
) -> None:
    def request(counted: str) -> DatabaseRequest:
        return DatabaseRequest.of(
            "/task", short_sql(template.format(counted)), RequestRole.STATEMENT
        )

    assert request(one) == request(other)


@pytest.mark.parametrize(
    "command", [b"AUTH hunter2", b"HELLO 3 AUTH ann hunter2", b"SET k hunter2"]
)
def test_a_command_of_redis_is_shown_without_secrets(command: bytes) -> None:
    assert "hunter2" not in RedisCommand(command.split()).short()
