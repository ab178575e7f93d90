"""One service under each usual kind of fixture. A session of pytest runs these.

Each kind has a table and two routes of its own: `right` lets the database subtract, and `wrong`
loses an update.
"""

import os
import unittest
from collections.abc import AsyncIterator, Callable, Iterator
from pathlib import Path
from typing import Annotated, Any

import flask
import httpx
import pytest
from fastapi import Depends, FastAPI, HTTPException
from fastapi.testclient import TestClient
from flask_sqlalchemy import SQLAlchemy
from sqlalchemy import (
    Column,
    Engine,
    Integer,
    MetaData,
    StaticPool,
    Table,
    create_engine,
    select,
)
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session

POSTGRES = os.environ["SHOP_DATABASE"].replace("postgresql:", "postgresql+psycopg:")
WAYS = "right", "wrong"

app = FastAPI()


def table_of(kind: str) -> Table:
    return Table(kind, MetaData(), Column("balance", Integer))


def withdraw(session: Any, kind: str, way: str) -> None:
    table = table_of(kind)
    old = table.c.balance if way == "right" else session.scalar(select(table))
    session.execute(table.update().values(balance=old - 1))


def fill(connection: Any, kind: str) -> None:
    connection.execute(table_of(kind).insert().values(balance=100))


def create(engine: Engine, kind: str) -> None:
    with engine.begin() as connection:
        table_of(kind).create(connection, checkfirst=True)


def get_session() -> Session:
    raise AssertionError


def get_user() -> str:
    raise HTTPException(401)


def serve(kind: str, way: str, dependency: Callable[[], Any], *, commits: bool = True) -> str:
    """Add a route, let *dependency* give it its session, and return its path."""

    def blocking(session: Annotated[Session, Depends(get_session)]) -> None:
        withdraw(session, kind, way)
        if commits:
            session.commit()

    async def awaiting(session: Annotated[AsyncSession, Depends(get_session)]) -> None:
        await session.run_sync(withdraw, kind, way)
        await session.commit()

    path = f"/{kind}/{way}"
    app.post(path, dependencies=[Depends(get_user)])(awaiting if "async" in kind else blocking)
    app.dependency_overrides = {get_session: dependency, get_user: lambda: "ann"}
    return path


@pytest.fixture(params=WAYS)
def way(request: pytest.FixtureRequest) -> str:
    return request.param


@pytest.fixture(params=["sqlite", "postgres"])
def url(request: pytest.FixtureRequest, tmp_path: Path) -> str:
    return POSTGRES if request.param == "postgres" else f"sqlite:///{tmp_path}/shop.db"


def in_memory(kind: str) -> Engine:
    options = {"check_same_thread": False}
    engine = create_engine("sqlite://", poolclass=StaticPool, connect_args=options)
    create(engine, kind)
    with engine.begin() as connection:
        fill(connection, kind)
    return engine


def test_static_pool(way: str) -> None:
    engine = in_memory("static")

    def new_session() -> Iterator[Session]:
        with Session(engine) as session:
            yield session

    assert TestClient(app).post(serve("static", way, new_session)).is_success
    app.dependency_overrides.clear()  # that also ends the login


def test_shared_session_that_only_production_commits(way: str) -> None:
    with Session(in_memory("shared")) as session:
        assert TestClient(app).post(serve("shared", way, lambda: session, commits=False)).is_success
        assert session.scalar(select(table_of("shared"))) == 99


@pytest.fixture
def rolled_back(url: str) -> Iterator[Session]:
    engine = create_engine(url)
    create(engine, f"rollback_{engine.name}")
    with engine.connect() as connection, Session(connection) as session:
        fill(connection, f"rollback_{engine.name}")
        yield session
    engine.dispose()


def test_rollback(rolled_back: Session, way: str) -> None:
    kind = f"rollback_{rolled_back.get_bind().engine.name}"
    assert TestClient(app).post(serve(kind, way, lambda: rolled_back)).is_success
    assert rolled_back.scalars(select(table_of(kind))).all() == [99]


@pytest.fixture
async def async_rolled_back(url: str) -> AsyncIterator[AsyncSession]:
    url = url.replace("psycopg", "asyncpg").replace("sqlite:", "sqlite+aiosqlite:")
    engine = create_async_engine(url)
    async with engine.begin() as connection:
        await connection.run_sync(table_of(f"async_{engine.name}").create, checkfirst=True)
    async with engine.connect() as connection, AsyncSession(connection) as session:
        await connection.run_sync(fill, f"async_{engine.name}")
        yield session
    await engine.dispose()


async def test_async_rollback(async_rolled_back: AsyncSession, way: str) -> None:
    kind = f"async_{async_rolled_back.get_bind().engine.name}"
    path = serve(kind, way, lambda: async_rolled_back)
    async with httpx.AsyncClient(transport=httpx.ASGITransport(app)) as client:
        assert (await client.post(f"http://shop{path}")).is_success
    assert (await async_rolled_back.scalars(select(table_of(kind)))).all() == [99]


class WithTearDown(unittest.TestCase):
    """Flask-SQLAlchemy's scoped session, in an application context that the test keeps open."""

    kind = "teardown_sqlite"
    url = "sqlite://"

    def setUp(self) -> None:
        application = flask.Flask("shop")
        application.config["SQLALCHEMY_DATABASE_URI"] = self.url
        self.db = SQLAlchemy(application, metadata=table_of(self.kind).metadata)
        for way in WAYS:
            application.add_url_rule(f"/{self.kind}/{way}", way, self.view, methods=["POST"])
        self.enterContext(application.app_context())
        self.db.create_all()
        fill(self.db.session, self.kind)
        self.db.session.commit()
        self.client = application.test_client()

    def tearDown(self) -> None:
        self.db.session.remove()
        self.db.drop_all()
        self.db.engine.dispose()

    def view(self) -> str:
        withdraw(self.db.session, self.kind, str(flask.request.endpoint))
        self.db.session.commit()
        return ""

    def test_right(self) -> None:
        assert self.client.post(f"/{self.kind}/right").status_code == 200

    def test_wrong(self) -> None:
        assert self.client.post(f"/{self.kind}/wrong").status_code == 200


class WithTearDownOnPostgres(WithTearDown):
    kind = "teardown_postgresql"
    url = POSTGRES


def test_postgres_is_as_the_tests_left_it() -> None:
    engine = create_engine(POSTGRES)
    with engine.connect() as connection:
        for kind in "rollback_postgresql", "async_postgresql":
            assert connection.execute(select(table_of(kind))).all() == []
    engine.dispose()
