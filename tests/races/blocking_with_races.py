"""A service whose `async def` endpoints use blocking drivers. `test_two_workers.py` races it.

Each route has a test of its own, and its path begins with the expected result.
"""

# ruff: noqa: S608 - its own SQL

import asyncio
import os
import queue
import sqlite3
import threading
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import closing, suppress
from contextvars import ContextVar
from functools import lru_cache
from typing import Annotated, Any, ClassVar

import psycopg
import pytest
import redis
from fastapi import BackgroundTasks, Depends, FastAPI, HTTPException, Request, Response
from fastapi.testclient import TestClient
from sqlalchemy import create_engine, text
from sqlalchemy.orm import Session
from starlette.endpoints import HTTPEndpoint
from starlette.routing import Route

POSTGRES = os.environ["SHOP_DATABASE"]
engine = create_engine(POSTGRES.replace("postgresql:", "postgresql+psycopg:"))
small_engine = create_engine(engine.url, pool_size=2, max_overflow=0)
narrow_engine = create_engine(engine.url, pool_size=1, max_overflow=0)
cache: Any = redis.Redis.from_url(os.environ["SHOP_REDIS"])  # pyright: ignore[reportUnknownMemberType]
app = FastAPI()
layered = FastAPI()
app.mount("/layered", layered)

READ = "SELECT number FROM stock"
TAKE = "UPDATE stock SET number = number - 1"


def sqlite(statement: str) -> Any:
    with closing(sqlite3.connect("stock.db")) as db, db:
        return db.execute(statement).fetchone()


def write(number: int) -> None:
    sqlite(f"UPDATE stock SET number = {number}")


def take() -> None:
    write(sqlite(READ)[0] - 1)


def session_in_thread() -> Iterator[Session]:
    with Session(engine) as db, db.begin():
        yield db


async def session_in_loop() -> AsyncIterator[Session]:
    with Session(engine) as db, db.begin():
        yield db


InThread = Annotated[Session, Depends(session_in_thread)]
InLoop = Annotated[Session, Depends(session_in_loop)]


def take_in(db: Session, lock: str = "") -> None:
    number = db.execute(text(READ + lock)).scalar_one()
    db.execute(text(f"UPDATE stock SET number = {number - 1}"))


# ---------------------------------------------------------------- races that need two processes


@app.post("/two/awaits")
async def awaits(request: Request) -> None:
    await request.json()
    await asyncio.sleep(0.01)
    with suppress(Exception):
        async with asyncio.timeout(5):
            take()
            await asyncio.sleep(0)


class Taking(HTTPEndpoint):
    async def post(self, _request: Request) -> Response:
        take()
        return Response()


app.routes.append(Route("/two/class", Taking))


@app.post("/two/session-in-thread")
async def with_session_in_thread(db: InThread) -> None:
    take_in(db)
    db.commit()


@app.post("/two/session-in-loop")
async def with_session_in_loop(db: InLoop) -> None:
    take_in(db)


async def taking() -> None:
    take()


@app.post("/two/dependency", dependencies=[Depends(taking)])
def with_dependency() -> None:
    pass


@app.post("/two/background")
async def background(tasks: BackgroundTasks) -> None:
    tasks.add_task(taking)


@app.post("/two/redis")
async def in_redis() -> None:
    cache.set("number", int(cache.get("number")) - 1)


@app.post("/two/partly-async")
async def partly_async() -> None:
    async with await psycopg.AsyncConnection.connect(POSTGRES) as db:
        await db.execute(READ)
    take()


@app.post("/two/pool-of-one")
async def pool_of_one() -> None:
    with Session(narrow_engine) as db, db.begin():
        take_in(db)


calls: list[str] = []


@app.post("/two/counted")
async def counted() -> None:
    calls.append("counted")
    take()


amount = ContextVar[int]("amount")


@layered.middleware("http")
async def set_amount(request: Request, call: Callable[[Request], Awaitable[Response]]) -> Response:
    amount.set(1)
    return await call(request)


@layered.post("/two/middleware")
async def behind_middleware(request: Request) -> None:
    await request.body()
    write(sqlite(READ)[0] - amount.get())


# ---------------------------------------------------------------- races in one process


@app.post("/one/await-between")
async def await_between() -> None:
    [number] = sqlite(READ)
    await asyncio.sleep(0)
    write(number - 1)


@app.post("/one/commit-in-thread")
async def commit_in_thread(db: InThread) -> None:
    take_in(db)


@app.post("/one/await-then-read")
async def await_then_read() -> None:
    [number] = sqlite(READ)
    await asyncio.sleep(0)
    sqlite("SELECT name FROM tag")
    write(number - 1)


pending: list[str] = []


@app.post("/one/variable")
async def variable_across_await() -> None:
    pending.append(TAKE)
    await asyncio.sleep(0.01)
    for each in pending:
        sqlite(each)
    pending.pop()


@app.post("/one/own-loop")
def own_loop() -> None:
    asyncio.run(taking())


# ---------------------------------------------------------------- correct endpoints


@app.post("/right/statement")
async def statement(db: InThread) -> None:
    db.execute(text(TAKE))


@app.post("/right/row-lock")
async def row_lock(db: InLoop) -> None:
    take_in(db, " FOR UPDATE")
    await asyncio.sleep(0.01)


@layered.post("/right/immediate")
async def immediate() -> None:
    with closing(sqlite3.connect("stock.db")) as db, db:
        db.execute("BEGIN IMMEDIATE")
        db.execute("UPDATE stock SET number = ?", [db.execute(READ).fetchone()[0] - 1])


@app.post("/right/whole-pool")
async def whole_pool() -> None:
    with small_engine.begin() as outer:
        outer.execute(text(READ))
        with small_engine.begin() as inner:
            inner.execute(text(TAKE))


@app.post("/right/constraint")
async def constraint() -> None:
    if sqlite("SELECT name FROM tag"):
        raise HTTPException(409)
    try:
        sqlite("INSERT INTO tag VALUES ('new')")
    except sqlite3.IntegrityError:
        raise HTTPException(409) from None


# ---------------------------------------------------------------- locks and variables in memory

thread_lock = threading.Lock()
task_lock = asyncio.Lock()
loop_lock = asyncio.Lock()


@app.post("/lock/threading")
async def with_thread_lock() -> None:
    sqlite(READ)
    with thread_lock:
        take()


@app.post("/lock/asyncio")
async def with_task_lock() -> None:
    sqlite(READ)
    async with task_lock:
        take()


@app.post("/lock/crossed")
async def with_crossed_locks(db: InLoop) -> None:
    """Threads deadlock here, because they take the two locks in both orders. Processes do not."""
    db.execute(text(READ))
    with thread_lock:
        db.execute(text(TAKE))
    db.execute(text(READ))
    with thread_lock:
        db.execute(text(READ))


@app.post("/loop/lock")
async def with_async_driver() -> None:
    """No statement blocks, so the requests share one event loop, and the lock."""
    async with await psycopg.AsyncConnection.connect(POSTGRES, autocommit=True) as db:
        await db.execute(READ)
        async with loop_lock:
            await db.execute(TAKE)


class Buffer:
    statements: ClassVar[list[str]] = []


step = 0
app.state.step = 0


@app.post("/memory/list")
async def with_list() -> None:
    Buffer.statements.append(TAKE)
    for each in Buffer.statements:
        sqlite(each)
    Buffer.statements.clear()


@app.post("/memory/global")
async def with_global() -> None:
    global step  # noqa: PLW0603
    step = 1
    sqlite(READ)
    sqlite(READ)
    sqlite(f"UPDATE stock SET number = number - {step}")
    step = 0


@app.post("/memory/state")
async def with_state(request: Request) -> None:
    request.app.state.step = 1
    sqlite(READ)
    sqlite(READ)
    sqlite(f"UPDATE stock SET number = number - {request.app.state.step}")
    request.app.state.step = 0


def add_route_with_closure() -> None:
    seen: set[object] = set()

    @app.post("/memory/closure")
    async def with_closure() -> None:
        seen.add(object())
        for _ in range(len(seen)):
            sqlite(TAKE)
        seen.clear()


add_route_with_closure()
pipeline = cache.pipeline()


@app.post("/memory/pipeline")
async def with_pipeline() -> None:
    pipeline.decr("number")
    sqlite(TAKE)
    pipeline.execute()


@lru_cache
def outbox() -> queue.Queue[str]:
    return queue.Queue()


@app.post("/memory/cached-object")
async def with_cached_object() -> None:
    outbox().put(TAKE)
    for _ in range(outbox().qsize()):
        sqlite(TAKE)
    outbox().get()


# ---------------------------------------------------------------- two endpoints


@app.post("/pair/async")
async def triples() -> None:
    sqlite("UPDATE stock SET number = number * 3")


@app.post("/pair/def")
def rounds_down() -> None:
    write(sqlite(READ)[0] // 7 * 7)


@pytest.fixture
def client() -> Iterator[TestClient]:
    tables = "DROP TABLE IF EXISTS stock; CREATE TABLE stock AS SELECT 10 AS number;"
    with closing(sqlite3.connect("stock.db")) as db:
        db.executescript(f"{tables} CREATE TABLE IF NOT EXISTS tag (name TEXT UNIQUE)")
    with engine.begin() as connection:
        connection.execute(text(tables))
    cache.set("number", 10)
    yield TestClient(app)
    for each in (engine, small_engine, narrow_engine):
        each.dispose()


PATHS = [
    prefix + path
    for prefix, application in (("", app), ("/layered", layered))
    for path in (getattr(route, "path", "") for route in application.routes)
    if path.startswith(("/two/", "/one/", "/right/", "/lock/", "/loop/", "/memory/"))
]


@pytest.mark.parametrize("path", PATHS)
def test_route(client: TestClient, path: str) -> None:
    assert client.post(path, json={}).is_success


def test_pair(client: TestClient) -> None:
    assert client.post("/pair/async").is_success
    assert client.post("/pair/def").is_success
