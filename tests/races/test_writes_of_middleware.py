"""A refused request in which only a middleware writes is no operation."""

from typing import Final

import pytest
from race_sessions import kinds_in, output_of, reason_for, table_in
from redis_servers import RedisServer

pytestmark = pytest.mark.process

COMMON: Final = """
import os
import pytest, redis
from sqlalchemy import Column, Integer, create_engine, text
from sqlalchemy.orm import Session, declarative_base

engine = create_engine(f"sqlite:///{__name__}.db")
Base = declarative_base()

class Visit(Base):
    __tablename__ = "visit"
    id = Column(Integer, primary_key=True)

class Member(Base):
    __tablename__ = "member"
    id = Column(Integer, primary_key=True)
    loans = Column(Integer, default=0)
    failures = Column(Integer, default=0)
    hits = Column(Integer, default=0)

def sql(statement):
    with engine.begin() as db:
        result = db.execute(text(statement))
        return result.scalar() if result.returns_rows else result.rowcount

def log():
    with Session(engine) as db, db.begin():
        db.add(Visit())

def lend(refusal=409):
    is_lent = sql("UPDATE member SET loans = loans + 1 WHERE loans < 1 AND id = 1")
    return 200 if is_lent else refusal

@pytest.fixture(autouse=True)
def tables():
    Base.metadata.drop_all(engine)
    Base.metadata.create_all(engine)
    sql("INSERT INTO member VALUES (1, 0, 0, 0)")

def refused(path, status=409):
    sql("UPDATE member SET loans = 1")
    assert post(path).status_code == status
"""
FLASK: Final = """
import flask
app = flask.Flask("library")
post = app.test_client().post
inner = app.wsgi_app

def wrapped(environ, start_response):
    if environ["PATH_INFO"] == "/wsgi":
        log()
    return inner(environ, start_response)

app.wsgi_app = wrapped

@app.before_request
def early():
    if flask.request.path == "/counter":
        sql(f"UPDATE member SET hits = {sql('SELECT hits FROM member') + 1}")
    elif flask.request.path == "/redis":
        with redis.Redis.from_url(os.environ["LIBRARY_REDIS"]) as counters:
            counters.incr("hits")
    elif flask.request.path == "/saved":
        flask.g.db = Session(engine)
        flask.g.member = flask.g.db.get(Member, 1)

@app.after_request
def late(response):
    if flask.request.path == "/saved":
        with flask.g.db:
            flask.g.db.commit()
    elif flask.request.path == "/hits":
        sql("UPDATE member SET hits = hits + 1")
    elif flask.request.path == "/seen":
        sql("UPDATE member SET hits = 7")
    elif flask.request.path not in ("/wsgi", "/counter", "/redis"):
        log()
    return response

def borrow():
    return "", lend({"/form": 303, "/gone": 404, "/idle": 200}.get(flask.request.path, 409))

for path in "/after", "/wsgi", "/counter", "/redis", "/hits", "/seen", "/form", "/caused":
    app.post(path)(borrow)
app.post("/gone")(app.post("/idle")(borrow))

@app.post("/login")
def login():
    if "empty" not in flask.request.args:
        sql(f"UPDATE member SET failures = {sql('SELECT failures FROM member') + 1}")
    return "", 403

@app.post("/saved")
def saved():
    flask.g.member.failures += 1
    return "", 403

@pytest.mark.parametrize("path", ["/after", "/wsgi", "/counter", "/redis", "/hits", "/seen"])
def test_filled(path):
    refused(path)

def test_form():
    refused("/form", 303)

@pytest.mark.parametrize(("path", "status"), [("/after", 409), ("/gone", 404), ("/idle", 200)])
def test_again(path, status):
    refused(path, status)

def test_caused():
    assert post("/caused").status_code == 200
    assert post("/caused").status_code == 409

@pytest.mark.parametrize("path", ["/login?empty", "/login", "/saved"])
def test_counted(path):
    refused(path, 403)
"""
FASTAPI: Final = """
import fastapi
from fastapi.concurrency import run_in_threadpool
from fastapi.testclient import TestClient
app = fastapi.FastAPI()
post = TestClient(app).post

@app.middleware("http")
async def late(request, call_next):
    response = await call_next(request)
    log() if request.url.path == "/blocking" else await run_in_threadpool(log)
    return response

@app.post("/asgi")
@app.post("/blocking")
def borrow():
    return fastapi.Response(status_code=lend())

@pytest.mark.parametrize("path", ["/asgi", "/blocking"])
def test_filled(path):
    refused(path)
"""
DJANGO: Final = """
import django
from django.conf import settings
from django.http import HttpResponse
from django.test import Client
from django.urls import path

settings.configure(ROOT_URLCONF=__name__, MIDDLEWARE=[f"{__name__}.late"])
django.setup()
post = Client().post
urlpatterns = [path("django", lambda _: HttpResponse(status=lend()))]

def late(get_response):
    def middleware(request):
        response = get_response(request)
        sql("INSERT INTO visit DEFAULT VALUES")
        return response

    return middleware

def test_filled():
    refused("/django")
"""


@pytest.fixture(scope="module")
def library(tmp_path_factory: pytest.TempPathFactory, redis_server: RedisServer) -> str:
    folder = tmp_path_factory.mktemp("library")
    for name, source in ("flask", FLASK), ("fastapi", FASTAPI), ("django", DJANGO):
        (folder / f"test_{name}.py").write_text(COMMON + source, encoding="utf-8")
    output = output_of(folder, f"--races={redis_server.url}", LIBRARY_REDIS=redis_server.url)
    assert "AssertionError" not in output
    return output


@pytest.mark.parametrize(
    "route",
    [
        "/after",
        "/wsgi",
        "/counter",
        "/redis",
        "/hits",
        "/seen",
        "/form",
        "/asgi",
        "/blocking",
        "/django",
    ],
)
def test_a_limit_that_a_factory_has_filled_is_left_out(library: str, route: str) -> None:
    reason = reason_for(f"refused POST {route}", library, "left out")
    assert "the test must itself send the last allowed request" in reason
    assert kinds_in(library, route) == {}
    assert reason_for(f"POST {route} twice", library) == ""


@pytest.mark.parametrize("route", ["/login", "/saved"])
def test_a_refusal_that_the_endpoint_counts_is_raced(library: str, route: str) -> None:
    assert kinds_in(library)[f"POST {route} twice"] == "data"


def test_a_refusal_that_an_earlier_request_has_caused_is_only_raced_with_it(library: str) -> None:
    assert kinds_in(library, "/caused") == {
        "POST /caused twice": "ok",
        "POST /caused with refused POST /caused": "ok",
    }
    assert reason_for("refused POST /caused", library, "left out") == ""


def test_a_refusal_that_has_read_nothing_gets_no_advice_on_limits(library: str) -> None:
    assert reason_for("refused POST /login", library, "left out") == ""
    assert "has caused this refusal (4 requests; list with -v)" in library


def test_a_404_gets_no_advice_on_limits(library: str) -> None:
    assert "/gone" not in table_in(library)


def test_a_request_that_is_accepted_is_an_operation(library: str) -> None:
    assert kinds_in(library, "/idle") == {"POST /idle twice": "ok"}
