"""Flask with psycopg2, Redis and SQLite, and what may go wrong in a forked process."""

# ruff: noqa: S608 - its own SQL

import os
import secrets
import signal
import sqlite3
import string
import tempfile
import threading
import uuid
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import flask
import psycopg2
import pytest
import redis
from flask.testing import FlaskClient
from sqlalchemy import StaticPool, create_engine, text

PYTEST = os.getpid()
URL = os.environ["SHOP_DATABASE"]
FILE = Path(tempfile.mkdtemp(dir="files"), "any.db")

app = flask.Flask("shop")
cache = redis.Redis.from_url(os.environ["SHOP_REDIS"])
shared = psycopg2.connect(URL)
static = create_engine(
    f"sqlite:///{FILE}", poolclass=StaticPool, connect_args={"check_same_thread": False}
)


def sql(statement: str) -> object:
    with closing(psycopg2.connect(URL)) as db, db, db.cursor() as cursor:
        cursor.execute(statement)
        return cursor.fetchall() if cursor.description else None


def withdraw(lock: str) -> str:
    with closing(psycopg2.connect(URL)) as db, db, db.cursor() as cursor:
        cursor.execute("SELECT balance FROM account " + lock)
        [(balance,)] = cursor.fetchall()
        cursor.execute("UPDATE account SET balance = %s", [balance - 1])
    return ""


@app.post("/right/locked")
def locked() -> str:
    token = "".join(secrets.choice(string.ascii_letters + "1") for _ in range(22))
    cache.set(f"receipt:{token}", os.urandom(8), ex=600)
    cache.incr("payments")
    return withdraw("FOR UPDATE")


@app.post("/right/lock-in-redis")
def lock_in_redis() -> str:
    with cache.lock("account", timeout=60):
        return withdraw("")


@app.post("/wrong/psycopg2")
def lost_in_postgres() -> str:
    return withdraw("")


@app.post("/wrong/redis")
def lost_in_redis() -> str:
    cache.set("visits", int(cache.get("visits") or 0) + 1)
    return ""


@app.post("/unraced/closing")
def closes_what_has_failed() -> str:
    try:
        with shared, shared.cursor() as cursor:
            cursor.execute("UPDATE account SET balance = balance - 1")
    except BaseException:
        shared.close()
        raise
    return ""


@app.post("/unraced/dying/<name>")
@app.post("/unraced/after-dying")
def dies(name: str = "") -> str:
    sql("INSERT INTO log DEFAULT VALUES")
    if os.getpid() != PYTEST:
        signal.pthread_kill(threading.get_ident(), signal.SIGKILL)  # a run refuses os.kill
    return ""


@app.post("/unraced/creating")
def creates_a_table() -> str:
    sql(f"CREATE TABLE of_{uuid.uuid4().hex} (n int)")
    return withdraw("FOR UPDATE")


@app.post("/right/static")
def with_one_connection() -> str:
    with static.begin() as db:
        db.execute(text("UPDATE counter SET n = n + 1"))
    return ""


@app.post("/right/held", defaults={"file": FILE})
@app.post("/unraced/memory", defaults={"file": ":memory:"})
def in_sqlite(file: Path | str) -> str:
    with closing(sqlite3.connect(file)) as db, db:
        db.execute("CREATE TABLE IF NOT EXISTS counter AS SELECT 0 AS n")
        db.execute("UPDATE counter SET n = n + 1")
    return ""


@app.post("/unraced/uncommitted")
def never_commits() -> str:
    shared.cursor().execute("UPDATE account SET balance = 0")
    return ""


@pytest.fixture(scope="session")
def client() -> Iterator[FlaskClient]:
    sql("CREATE TABLE account AS SELECT 100 AS balance; CREATE TABLE log (id serial)")
    with static.begin() as db:
        db.execute(text("CREATE TABLE counter AS SELECT 0 AS n"))
    with app.test_client() as client:
        yield client


@pytest.fixture
def holder() -> Iterator[sqlite3.Connection]:
    with closing(sqlite3.connect(FILE)) as db:
        yield db


@pytest.mark.parametrize(
    "route",
    [
        *("right/locked", "right/lock-in-redis", "wrong/psycopg2", "wrong/redis"),
        *("unraced/closing", "unraced/creating", "unraced/memory", "right/static"),
    ],
)
def test_route(client: FlaskClient, route: str) -> None:
    assert client.post(f"/{route}").status_code == 200


@pytest.mark.xfail(strict=True)
@pytest.mark.effactor_races("POST /wrong/redis")
def test_a_known_race(client: FlaskClient) -> None:
    assert client.post("/wrong/redis").status_code == 200


@pytest.mark.effactor_races("POST /right/lock-in-redis")
@pytest.mark.parametrize("route", ["no-such-route"])
def test_a_case_without_the_marked_route(client: FlaskClient, route: str) -> None:
    assert client.post(f"/{route}").status_code == 404


def test_a_rollback(client: FlaskClient) -> None:
    assert client.post("/unraced/uncommitted").status_code == 200
    shared.rollback()


def test_dying(client: FlaskClient) -> None:
    assert client.post("/unraced/dying/ann").status_code == 200
    assert client.post("/unraced/after-dying").status_code == 200


def test_a_transaction_stays_open(client: FlaskClient, holder: sqlite3.Connection) -> None:
    assert client.post("/right/held").status_code == 200
    holder.execute("DELETE FROM counter")


def test_all_is_as_the_tests_left_it(client: FlaskClient) -> None:
    """The two tests that fail have run twice."""
    with shared, shared.cursor() as cursor:
        cursor.execute("SELECT balance, nextval('log_id_seq') FROM account")
        assert cursor.fetchall() == [(94, 3)]
    assert sql("SELECT count(*) FROM pg_tables WHERE tablename LIKE 'of_%'") == [(1,)]
    assert cache.mget("payments", "visits") == [b"1", b"3"]
    assert [0 < cache.ttl(key) <= 600 for key in cache.keys("receipt:*")] == [True]
