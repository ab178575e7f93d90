"""A refused request is raced with the rows that its test has added after the allowed request."""

from typing import Final

import pytest
from postgres_node import PostgresNode
from race_sessions import kinds_in, output_of, reason_for
from redis_servers import RedisServer

pytestmark = pytest.mark.process

SEATS: Final = """
import os, sqlite3
from contextlib import closing
import flask, pytest

app = flask.Flask("hall")
URL = os.environ.get("HALL_POSTGRES")
KEY = "SERIAL PRIMARY KEY" if URL else "INTEGER PRIMARY KEY AUTOINCREMENT"
TABLES = {
    "guest": f"id {KEY}, name TEXT UNIQUE, seats INTEGER DEFAULT 0, count INTEGER DEFAULT 1",
    "seat": "holder TEXT",
    "ticket": f"id {KEY}, name TEXT",
    "discount": "id INTEGER PRIMARY KEY",
    "tag": "name TEXT",
    "stamp": "ticket_id INTEGER",
    "hall": "id INTEGER PRIMARY KEY, guests INTEGER, hits INTEGER",
    "voucher": "name TEXT",
    "badge": "guest_id INTEGER REFERENCES guest (id)",
    "visit": "path TEXT",
}

def sql(statement):
    if URL:
        import psycopg
        db = psycopg.connect(URL, autocommit=True)
    else:
        db = sqlite3.connect("hall.db", isolation_level=None)
        db.execute("PRAGMA foreign_keys = ON")
    with closing(db):
        cursor = db.execute(statement)
        return (cursor.fetchone() or [None])[0] if cursor.description else cursor.rowcount

@pytest.fixture(autouse=True)
def tables():
    for table in reversed(TABLES):
        sql(f"DROP TABLE IF EXISTS {table}")
    for table, columns in TABLES.items():
        sql(f"CREATE TABLE {table} ({columns})")
    sql("INSERT INTO seat VALUES (NULL)")
    sql("INSERT INTO hall VALUES (1, 1, 0)")
    add("ann")

def add(name):
    sql(f"INSERT INTO guest (name) VALUES ('{name}')")

def is_known(name):
    return sql(f"SELECT id FROM guest WHERE name = '{name}'")

def take():
    name = flask.request.headers["Authorization"]
    if "late" in flask.request.path and sql("SELECT holder FROM seat") is not None:
        return "", 403
    if "signed" not in flask.request.path and not is_known(name):
        return "", 500 if "crash" in flask.request.path else 401
    if "login" in flask.request.path and name == "bob":
        if sql("SELECT count FROM guest WHERE name = 'bob'") != 2:
            return "", 401
    if "shut" in flask.request.path:
        if not sql("SELECT guests FROM hall"):
            return "", 403
        sql(f"INSERT INTO ticket (name) VALUES ('{name}')")
        sql("UPDATE hall SET hits = hits + 1")
        return ""
    if "tags" in flask.request.path and name == "bob":
        assert sql("SELECT count(*) FROM tag WHERE name = 'bob'") == 2
    if sql("SELECT holder FROM seat") is not None:
        return "", 403
    condition = "WHERE holder IS NULL" if "right" in flask.request.path else ""
    if not sql(f"UPDATE seat SET holder = '{name}' {condition}"):
        return "", 403
    if "signed" in flask.request.path:
        sql(f"INSERT INTO badge VALUES ({1 if name == 'ann' else 2})")
        return ""
    if "discount" in flask.request.path:
        sql("INSERT INTO discount DEFAULT VALUES")
    everyone = "OR TRUE" if "everyone" in flask.request.path else ""
    sql(f"UPDATE guest SET seats = seats + 1 WHERE name = '{name}' {everyone}")
    sql(f"INSERT INTO ticket (name) VALUES ('{name}')")
    sql(f"DELETE FROM voucher WHERE name = '{name}'")
    if "rename" in flask.request.path:
        sql("UPDATE guest SET name = 'anna' WHERE name = 'ann'")
    return ""

@app.post("/guests")
def sign_up():
    if "closed" in flask.request.args:
        sql("SELECT holder FROM seat")
    sql("INSERT INTO guest (name) VALUES ('bob') ON CONFLICT DO NOTHING")
    sql("INSERT INTO ticket (name) VALUES ('welcome')")
    return ""

@app.post("/session")
def log_in():
    sql("UPDATE guest SET count = 2 WHERE name = 'bob'")
    return ""

@app.before_request
def count():
    if "counted" in flask.request.args or "counted" in flask.request.path:
        sql("UPDATE hall SET hits = hits + 1")

def post(path, name="ann"):
    return app.test_client().post(path, headers={"Authorization": name}).status_code

def story(way, *statements, before=()):
    for twin in "wrong", "right":
        app.add_url_rule(f"/{twin}/{way}", view_func=take, methods=["POST"])

    def marked(twin):
        route = f"POST /{twin}/{way}"
        return pytest.param(twin, marks=pytest.mark.effactor_races(route, f"refused {route}"))

    @pytest.mark.parametrize("twin", [marked("wrong"), marked("right")])
    def test(twin):
        for statement in before:
            sql(statement)
        assert post(f"/{twin}/{way}") == 200
        for each in statements:
            post(each) if each.startswith("/") else sql(each)
        assert post(f"/{twin}/{way}", "bob") == 403

    globals()[f"test_{way}"] = test

BOB = "INSERT INTO guest (name) VALUES ('bob')"
TAG = "INSERT INTO tag VALUES ('bob')"
story("plain", BOB, "INSERT INTO ticket (name) VALUES ('old')")
story("rename", "INSERT INTO guest (name) VALUES ('ann')", BOB)
story("reference", BOB, "INSERT INTO stamp SELECT id FROM ticket")
"""
ON_SQLITE: Final = """
story("crash", BOB)
TRIGGER = f"CREATE TRIGGER greet AFTER INSERT ON guest BEGIN {TAG}; END"
story("tags", BOB, TAG, before=[TRIGGER])
story("signup", "/guests")
story("login", BOB, "/session")
story("shut", BOB, "/session", "UPDATE hall SET guests = 0")  # the first request is not the cause
story("late", BOB)  # refuses before it looks for the guest
story("signed", BOB)  # never looks for the guest, and refers to the guest's id
story("discount", BOB)  # `guest.count` is no reference to a discount
story("counted", "/guests?counted")
story("closed", "/guests?closed")
story("update", BOB, "UPDATE hall SET guests = 2")
story("delete", BOB, "DELETE FROM hall")
story("everyone", BOB)
story("schema", BOB, "ALTER TABLE hall ADD COLUMN floor INTEGER")
VOUCHER = "INSERT INTO voucher VALUES ('ann')"
story("replace", BOB, VOUCHER, before=[VOUCHER])

def test_without_marker():
    assert post("/right/update") == 200
    add("bob")
    sql("UPDATE hall SET guests = 2")
    assert post("/right/update", "bob") == 403

@app.post("/tags")
def tag():
    sql("INSERT INTO visit VALUES ('/tags')")
    if "empty" in flask.request.args:
        return "", 400
    sql(TAG)
    return ""

@app.post("/search")
def search():
    sql("INSERT INTO visit VALUES ('/search')")
    return str(sql("SELECT count(*) FROM tag"))

def test_invalid():
    assert [post("/tags"), post("/search"), post("/tags?empty", "bob")] == [200, 200, 400]

def test_stranger():
    assert post("/right/plain") == 200
    add("bob")
    assert post("/right/plain", "eve") == 401
"""
WITH_REDIS: Final = """
import redis

def is_known(name):
    with redis.Redis.from_url(os.environ["HALL_REDIS"]) as sessions:
        return sessions.get(f"session:{name}1")

def add(name):
    with redis.Redis.from_url(os.environ["HALL_REDIS"]) as sessions:
        sessions.set(f"session:{name}1", "yes", ex=1000)

@pytest.mark.parametrize("twin", ["wrong", "right"])
def test_session(twin):
    assert post(f"/{twin}/plain") == 200
    add(twin)
    assert post(f"/{twin}/plain", twin) == 403
"""
DJANGO: Final = """
import os
from urllib.parse import urlsplit
import django
from django.conf import settings

url = urlsplit(os.environ["HALL_POSTGRES"])
database = dict(ENGINE="django.db.backends.postgresql", NAME=url.path[1:], HOST=url.hostname)
database.update(PORT=url.port, USER=url.username, PASSWORD=url.password)
settings.configure(
    DATABASES={"default": database},
    INSTALLED_APPS=[f"django.contrib.{each}" for each in ("auth", "contenttypes", "sessions")],
    MIDDLEWARE=[
        "django.contrib.sessions.middleware.SessionMiddleware",
        "django.contrib.auth.middleware.AuthenticationMiddleware",
    ],
    ROOT_URLCONF=__name__,
    SECRET_KEY="x",
    ALLOWED_HOSTS=["*"],
)
django.setup()
from django.contrib.auth.models import Group, User
from django.core.management import call_command
from django.http import HttpResponse
from django.test import TestCase
from django.urls import path

call_command("migrate", verbosity=0)

def take(request):
    if not request.user.is_authenticated:
        return HttpResponse(status=401)
    free = Group.objects.filter(name="free")
    if not free.exists():
        return HttpResponse(status=403)
    seats = free if "right" in request.path else Group.objects.all()
    return HttpResponse(status=200 if seats.update(name=request.user.username) else 403)

urlpatterns = [path(f"{a}/{b}", take) for a in ("wrong", "right") for b in ("created", "known")]

class Seats(TestCase):
    def check(self, route):
        Group.objects.create(name="free")
        if "known" in route:
            User.objects.create(username="bob")
        self.client.force_login(User.objects.create(username="ann"))
        assert self.client.post(route).status_code == 200
        self.client.force_login(User.objects.get_or_create(username="bob")[0])
        assert self.client.post(route).status_code == 403

    def test_created(self):
        self.check("/wrong/created")

    def test_known(self):
        self.check("/wrong/known")

    def test_right(self):
        self.check("/right/created")
"""


def pair(route: str) -> str:
    return f"POST {route} with refused POST {route}"


def session_of(factory: pytest.TempPathFactory, source: str, *options: str, **names: str) -> str:
    folder = factory.mktemp("hall")
    (folder / "test_hall.py").write_text(source, encoding="utf-8")
    output = output_of(folder, "-v", *options, **names)
    assert "AssertionError" not in output
    return output


@pytest.fixture(scope="module")
def on_sqlite(tmp_path_factory: pytest.TempPathFactory) -> str:
    return session_of(tmp_path_factory, SEATS + ON_SQLITE, "--races")


@pytest.fixture(scope="module")
def on_postgres(tmp_path_factory: pytest.TempPathFactory, postgres_server: PostgresNode) -> str:
    url = postgres_server.new_database()
    return session_of(tmp_path_factory, SEATS, f"--races={url}", HALL_POSTGRES=url)


def assert_is_raced(way: str, output: str) -> None:
    assert list(kinds_in(output, f"/wrong/{way} .*with refused").values()) == ["data"]
    assert list(kinds_in(output, f"/right/{way} .*with refused").values()) == ["ok"]


def assert_is_not_raced(way: str, obstacle: str, output: str) -> None:
    for twin in "wrong", "right":
        failure = f"\n{pair(f'/{twin}/{way}')} was not raced: "
        reason = output.partition(failure)[2].partition("\n")[0]
        assert reason.startswith("create both users first")
        assert obstacle in reason


@pytest.mark.parametrize(
    "way", ["plain", "crash", "tags", "signup", "login", "counted", "late", "signed", "discount"]
)
def test_a_later_user_is_raced(on_sqlite: str, way: str) -> None:
    assert_is_raced(way, on_sqlite)


@pytest.mark.parametrize(
    ("way", "obstacle"),
    [
        ("rename", "UNIQUE constraint failed"),
        ("reference", "stamp.ticket_id refers to a row that did not exist"),
        ("closed", "POST /guests may need the first request's change of seat"),
        ("update", "an older row of hall was changed"),
        ("shut", "an older row of hall was changed"),
        ("delete", "an older row of hall was changed or deleted"),
        ("everyone", "the first request would change them"),
        ("schema", "the table hall was created, altered or dropped"),
        ("replace", "a new row of voucher may replace"),
    ],
)
def test_rows_that_cannot_be_combined_are_not_raced(
    on_sqlite: str, way: str, obstacle: str
) -> None:
    assert_is_not_raced(way, obstacle, on_sqlite)


def test_the_table_advises_to_create_both_users_first(on_sqlite: str) -> None:
    assert reason_for(pair("/right/update"), on_sqlite).startswith("create both users first")


def test_a_refusal_that_the_later_rows_do_not_explain_is_left_out(on_sqlite: str) -> None:
    assert "no earlier request" in reason_for("refused POST /right/plain", on_sqlite, "left out")


def test_a_log_that_a_request_never_reads_is_no_reason_for_advice(on_sqlite: str) -> None:
    refusal = "refused POST /tags [adds visit]"
    assert "no earlier request" in reason_for(refusal, on_sqlite, "left out")


def test_no_correct_route_has_a_finding(on_sqlite: str, on_postgres: str) -> None:
    assert set(kinds_in(on_sqlite, "/right/").values()) == {"ok"}
    assert set(kinds_in(on_postgres, "/right/").values()) == {"ok"}


def test_new_rows_on_postgres_do_not_get_the_ids_of_later_rows(on_postgres: str) -> None:
    assert_is_raced("plain", on_postgres)


def test_a_conflict_on_postgres_is_not_raced(on_postgres: str) -> None:
    assert_is_not_raced("rename", "unique constraint", on_postgres)
    assert_is_not_raced("reference", "stamp.ticket_id", on_postgres)


def test_a_later_session_in_redis_is_raced(
    tmp_path_factory: pytest.TempPathFactory, redis_server: RedisServer
) -> None:
    url = redis_server.url
    options = f"--races={url}", "-k", "test_session"
    assert_is_raced(
        "plain", session_of(tmp_path_factory, SEATS + WITH_REDIS, *options, HALL_REDIS=url)
    )


def test_a_client_of_django_may_log_in_again_inside_a_test_case(
    tmp_path_factory: pytest.TempPathFactory, postgres_server: PostgresNode
) -> None:
    url = postgres_server.new_database()
    kinds = kinds_in(session_of(tmp_path_factory, DJANGO, f"--races={url}", HALL_POSTGRES=url))
    assert kinds[pair("/wrong/created")] == "response"
    assert kinds[pair("/wrong/known")] == "response"
    assert kinds[pair("/right/created")] == "ok"
