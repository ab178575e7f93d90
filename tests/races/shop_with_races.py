"""A service with right and wrong routes, and its sequential tests. Sessions of pytest run these."""

# ruff: noqa: S608 - its own SQL

import os
import secrets
import threading
import uuid
from collections.abc import Iterator
from datetime import UTC, datetime
from itertools import count

import pytest
from fastapi import FastAPI, HTTPException
from fastapi.testclient import TestClient
from sqlalchemy import Connection, create_engine, text
from sqlalchemy.exc import IntegrityError, OperationalError
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session

engine = create_engine(os.environ["SHOP_DATABASE"].replace("postgresql:", "postgresql+psycopg:"))
async_engine = create_async_engine(engine.url.set(drivername="postgresql+asyncpg"))
app = FastAPI()
calls = count()

PYTEST = os.getpid()
SCHEMA = """
CREATE TABLE account (id int PRIMARY KEY, balance int, password text, changed timestamptz);
CREATE TABLE entry (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, account int REFERENCES account,
    code uuid DEFAULT gen_random_uuid(), made timestamp(0) DEFAULT now(), details jsonb,
    twice int GENERATED ALWAYS AS (account * 2) STORED
);
CREATE TABLE line (id serial PRIMARY KEY, entry bigint, amount numeric);
CREATE TABLE tag (id serial PRIMARY KEY, name text UNIQUE, uses int DEFAULT 1);
INSERT INTO account VALUES (1, 100, 'old secret', now());
"""


def withdraw(db: Connection | Session, lock: str = "") -> None:
    balance = db.scalar(text("SELECT balance FROM account WHERE id = 1 " + lock))
    change = text("UPDATE account SET balance = :left, changed = :now WHERE id = 1")
    db.execute(change, {"left": balance - 1, "now": datetime.now(UTC)})


@app.post("/right/locked")
async def locked() -> None:
    async with AsyncSession(async_engine) as session, session.begin():
        await session.run_sync(withdraw, "FOR UPDATE")


@app.post("/right/serializable")
def serializable() -> None:
    for _ in range(5):
        try:
            with engine.execution_options(isolation_level="SERIALIZABLE").begin() as db:
                db.execute(text("INSERT INTO line (amount) VALUES (1)"))
                return withdraw(db)
        except OperationalError:
            continue
    raise HTTPException(503)


@app.post("/right/upsert")
def upsert() -> None:
    with engine.begin() as db:
        insert = "INSERT INTO tag (name) VALUES ('new')"
        db.execute(text(insert + " ON CONFLICT (name) DO UPDATE SET uses = tag.uses + 1"))


@app.post("/right/unique/{name}")
def unique(name: str) -> None:
    try:
        with engine.begin() as db:
            db.execute(text("INSERT INTO tag (name) VALUES (:name)"), {"name": name})
    except IntegrityError:
        raise HTTPException(409) from None


@app.post("/right/entries/{amount}")
def add_entry(amount: int) -> None:
    """The ids of the two tables need not come in the same order."""
    with engine.execution_options(isolation_level="AUTOCOMMIT").connect() as db:
        insert = text("INSERT INTO entry (account, details) VALUES (1, :details) RETURNING id")
        entry = db.scalar(insert, {"details": f'{{"id": "{uuid.uuid4()}", "amount": {amount}}}'})
        line = text("INSERT INTO line (entry, amount) VALUES (:entry, :amount)")
        db.execute(line, {"entry": entry, "amount": amount})


@app.put("/right/password")
def change_password() -> None:
    with engine.begin() as db:
        db.execute(text("UPDATE account SET password = :hash"), {"hash": secrets.token_hex()})


@app.post("/wrong/lost/{account}")
def lost(account: int, details: dict[str, object]) -> None:
    with engine.begin() as db:
        withdraw(db)


@app.post("/wrong/duplicate")
def duplicate() -> None:
    with engine.begin() as db:
        if not db.scalar(text("SELECT count(*) FROM tag WHERE name = 'once'")):
            db.execute(text("INSERT INTO tag (name) VALUES ('once')"))


@app.delete("/wrong/deleted", status_code=204)
def deleted() -> None:
    with engine.begin() as db:
        if not db.scalar(text("SELECT count(*) FROM tag WHERE name = 'doomed'")):
            raise HTTPException(404)
        db.execute(text("DELETE FROM tag WHERE name = 'doomed'"))


@app.post("/unraced/limited")
async def limited() -> None:
    if next(calls) >= 1:
        raise HTTPException(429)
    await locked()


@app.post("/unraced/elsewhere")
def writes_elsewhere_when_sent_again() -> None:
    with engine.begin() as db:
        db.execute(text(f"INSERT INTO {'line' if os.getpid() == PYTEST else 'tag'} DEFAULT VALUES"))


one_at_a_time = threading.Lock()


@app.post("/unraced/locked")
def locked_in_memory() -> None:
    with one_at_a_time:
        lost(1, {})


@pytest.fixture(scope="session")
def client() -> Iterator[TestClient]:
    with engine.begin() as db:
        db.execute(text(SCHEMA))
    with TestClient(app) as client:
        yield client
    engine.dispose()


def test_right_withdrawals(client: TestClient) -> None:
    assert client.post("/right/locked").is_success
    assert client.post("/right/serializable").is_success
    assert client.put("/right/password", json={"password": "hunter2"}).is_success


def test_right_inserts(client: TestClient) -> None:
    assert client.post("/right/upsert").is_success
    assert client.post("/right/unique/doomed").is_success
    assert client.post("/right/entries/5").is_success
    assert client.post("/right/entries/7").is_success


def test_lost(client: TestClient) -> None:
    assert client.post("/wrong/lost/1", json={"pin": 1234, "note": "hunter2"}).is_success


def test_duplicate(client: TestClient) -> None:
    assert client.post("/wrong/duplicate").is_success


def test_deleted(client: TestClient) -> None:
    assert client.delete("/wrong/deleted").is_success


@pytest.mark.parametrize("route", ["limited", "elsewhere", "locked"])
def test_unraced(client: TestClient, route: str) -> None:
    assert client.post(f"/unraced/{route}").is_success


def test_the_database_is_as_the_tests_left_it(client: TestClient) -> None:
    with engine.begin() as db:
        assert db.scalar(text("SELECT balance FROM account")) == 95
        assert db.scalars(text("SELECT name FROM tag")).all() == ["new", "once"]
        assert db.scalars(text("SELECT entry FROM line")).all() == [None, 1, 2, None]
        assert db.scalar(text("SELECT nextval('tag_id_seq')")) == 4
