"""`pytest --races` takes the fixtures as they are, tells operations apart, and folds findings."""

import re
import shutil
from pathlib import Path
from typing import Final

import pytest
from postgres_node import PostgresNode
from race_sessions import (
    baseline_in,
    failed_tests,
    kinds_in,
    output_of,
    reason_for,
    report_on,
    table_in,
)

HERE: Final = Path(__file__).parent
WALLET: Final = HERE.parents[1] / "docs/examples/wallet"

pytestmark = pytest.mark.process

# ---------------------------------------------------------------- fixtures

KINDS_OF_FIXTURES: Final = [
    *("static", "shared", "rollback_sqlite", "async_sqlite", "teardown_sqlite"),
    *("rollback_postgresql", "async_postgresql", "teardown_postgresql"),
]


@pytest.fixture(scope="module")
def fixtures(postgres_server: PostgresNode, tmp_path_factory: pytest.TempPathFactory) -> str:
    url = postgres_server.new_database()
    folder = tmp_path_factory.mktemp("fixtures")
    shutil.copy(HERE / "fixtures_with_races.py", folder / "test_fixtures.py")
    return output_of(folder, f"--races={url}", SHOP_DATABASE=url)


@pytest.mark.parametrize("kind", KINDS_OF_FIXTURES)
def test_each_kind_of_fixture_is_raced(fixtures: str, kind: str) -> None:
    assert kinds_in(fixtures, f"/{kind}/") == {
        f"POST /{kind}/right twice": "ok",
        f"POST /{kind}/wrong twice": "data",
    }
    lost = f"{kind}.balance is 99 when run concurrently, and 98 when run sequentially"
    assert lost in report_on(f"POST /{kind}/wrong twice", fixtures)


def test_only_the_tests_of_wrong_routes_have_another_result(fixtures: str) -> None:
    assert ["wrong" in name for name in failed_tests(fixtures)] == [True] * len(KINDS_OF_FIXTURES)


def test_a_test_case_of_django_is_raced_on_sqlite_in_memory(tmp_path: Path) -> None:
    shutil.copytree(WALLET / "django_wallet", tmp_path / "django_wallet")
    settings = "from django_wallet.settings import *\ndel database['TEST']"
    (tmp_path / "in_memory.py").write_text(settings, encoding="utf-8")
    shutil.copy(HERE / "django_with_races.py", tmp_path / "test_views.py")
    output = output_of(
        tmp_path, "-p", "django", "--ds=in_memory", "--races", "test_views.py::InTransaction"
    )
    assert kinds_in(output) == {
        "POST /right/{shop}/{key}/locked twice": "error",
        "POST /right/{key}/computed twice": "ok",
        "POST /wrong/{key}/case twice": "data",
    }
    assert "transaction_mode" in report_on("POST /right/{shop}/{key}/locked twice", output)
    assert 'F("n") + 1' in report_on("POST /wrong/{key}/case twice", output)
    assert "3 failed, 2 passed" in output


# ---------------------------------------------------------------- operations


@pytest.fixture(scope="module", params=["wsgi", "asgi"])
def shop(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> str:
    folder = tmp_path_factory.mktemp("operations")
    shutil.copy(HERE / "operations_with_races.py", folder / "test_shop.py")
    return output_of(folder, "--races", PROTOCOL=request.param)


def test_each_operation_of_a_route_is_raced_and_its_line_names_its_test(shop: str) -> None:
    assert kinds_in(shop, "/basket") == {
        "POST /basket [adds attempt] twice": "ok",
        "POST /basket [sets basket.address] twice": "ok",
        "POST /basket [sets basket.items] twice": "data",
    }
    assert re.search(r"(?m)^ok .*address\] .* test_shop.py::test_basket\[move\]$", table_in(shop))


def test_two_successes_that_only_the_location_shows_fail_and_come_first(shop: str) -> None:
    report = report_on("POST /voucher twice", shop)
    assert "302 to /welcome concurrently; 302 to /welcome and 302 to /sorry sequentially" in report
    assert "#a-coupon-or-a-token-is-accepted-twice" in report
    assert next(iter(kinds_in(shop))) == "POST /voucher twice"


def test_two_deletions_and_two_creations_by_put_fail_no_test(shop: str) -> None:
    assert kinds_in(shop, "/draft|/settings") == {
        "DELETE /draft twice": "response",
        "PUT /settings/{name}/settings twice": "response",
    }


def test_a_request_that_changes_nothing_is_refused_whatever_its_status(shop: str) -> None:
    assert kinds_in(shop)["POST /seats with refused POST /seats"] == "data"


@pytest.mark.parametrize("route", ["limited", "mail"])
def test_a_counter_in_memory_and_asyncio_run_are_no_obstacles(shop: str, route: str) -> None:
    assert "is 1 when run concurrently, and 2 when" in report_on(f"POST /{route} twice", shop)


def test_the_requests_of_two_tests_meet_at_one_row(shop: str) -> None:
    plants = "POST /plants/{key}/name with POST /plants/{key}/water"
    assert kinds_in(shop, "/(plants|trees)/.* with") == {
        plants: "data",
        plants.replace("plants", "trees"): "ok",
    }
    assert "#one-edit-undoes-another" in report_on(plants, shop)


def test_only_the_findings_of_tests_that_pass_count(shop: str) -> None:
    assert "/unchecked" not in shop.rpartition("= races =")[2].partition("short test summary")[0]
    assert failed_tests(shop) == [
        "test_basket[add]",
        "test_voucher",
        "test_a_form_refuses_with_200",
        "test_a_counter_in_memory",
        "test_asyncio_run",
        "test_that_fails_by_itself",
        "test_one_request[plant-8-water]",
    ]


# ---------------------------------------------------------------- one finding for each cause

VISITS: Final = """
import os, sqlite3
from contextlib import closing
import flask, pytest

app = flask.Flask("shop")
ROUTES = os.environ["ROUTES"].split()

def sql(statement):
    with closing(sqlite3.connect("shop.db", isolation_level=None)) as db:
        return db.execute(statement).fetchone()

def add_one(table):
    sql(f"UPDATE {table} SET n = {sql(f'SELECT n FROM {table}')[0] + 1}")

app.before_request(lambda: add_one("visits"))

def view():
    if flask.request.path == "/order":
        add_one("orders")
    return ""

for route in ROUTES:
    app.add_url_rule(f"/{route}", route, view, methods=["POST"])

@pytest.mark.parametrize("route", ROUTES)
def test_route(route):
    for table in "visits", "orders":
        sql(f"DROP TABLE IF EXISTS {table}")
        sql(f"CREATE TABLE {table} AS SELECT 0 AS n")
    assert app.test_client().post(f"/{route}").status_code == 200
"""


def test_a_cause_is_reported_once_and_a_baseline_lets_only_new_causes_fail(tmp_path: Path) -> None:
    (tmp_path / "test_shop.py").write_text(VISITS, encoding="utf-8")
    first = output_of(tmp_path, "--races", ROUTES="a b c order")
    assert failed_tests(first) == ["test_route[a]", "test_route[order]"]
    assert list(kinds_in(first)) == [f"POST /{each} twice" for each in ("order", "a", "b", "c")]
    assert re.search(r"cause: .*`UPDATE orders SET", report_on("POST /order twice", first))
    of_middleware = "middleware test_shop.<lambda> visits.n"
    assert baseline_in(first) == ["POST /order orders.n", of_middleware]
    baseline = "\n ".join(["effactor_accepted_races =", *baseline_in(first)])

    (tmp_path / "pytest.ini").write_text(f"[pytest]\n{baseline}", encoding="utf-8")
    accepted = output_of(tmp_path, "--races", "-c", "pytest.ini", ROUTES="new order")
    assert "2 pairs raced: 2 accepted" in accepted
    assert accepted.endswith("exit status 0")

    in_part = output_of(
        tmp_path, "--races", f"-oeffactor_accepted_races={of_middleware}", ROUTES="a order"
    )
    assert failed_tests(in_part) == ["test_route[order]"]


CORNERS: Final = """
import os, unittest
from pathlib import Path
import flask, pytest
from sqlalchemy import StaticPool, create_engine, text
from sqlalchemy.exc import IntegrityError
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

PYTEST = os.getpid()
app = flask.Flask("shop")
engine = create_engine("sqlite://", poolclass=StaticPool)
codes = {"1234"}

def sql(statement):
    with engine.begin() as db:
        result = db.execute(text(statement))
        return result.scalar() if result.returns_rows else None

sql("PRAGMA foreign_keys = ON")
sql("CREATE TABLE shop AS SELECT 0 AS visits, 0 AS used, 0 AS credit, 0 AS failures")
for name in "user", "team":
    sql(f"CREATE TABLE {name} (id INTEGER PRIMARY KEY)")
sql("CREATE TABLE parent (id INTEGER PRIMARY KEY)")
sql("CREATE TABLE child (parent REFERENCES parent ON DELETE CASCADE)")
sql("INSERT INTO parent VALUES (1)")

@app.post("/voucher")
def voucher():
    visits, used = sql("SELECT visits FROM shop"), sql("SELECT used FROM shop")
    sql(f"UPDATE shop SET visits = {visits + 1}, used = 1")
    return flask.redirect("/voucher-was-already-used" if used else "/voucher-is-now-redeemed")

@app.post("/code")
def code():
    column = "credit" if codes else "failures"
    codes.clear()
    sql(f"UPDATE shop SET {column} = {column} + 1")
    return ""

@app.post("/user")
@app.post("/team")
def create():
    name = flask.request.path[1:]
    if not sql(f"SELECT id FROM {name}"):
        sql(f"INSERT INTO {name} VALUES (1)")
    return ""

@app.post("/child")
def add_child():
    try:
        if sql("SELECT id FROM parent"):
            sql("INSERT INTO child VALUES (1)")
            return ""
    except IntegrityError:
        pass
    return "", 404

@app.post("/end")
def delete_parent():
    sql("DELETE FROM parent")
    return ""

@app.post("/gateway")
def gateway():
    sql("UPDATE shop SET failures = failures + 1")
    return "", 502

@app.post("/secret")
def secret():
    sql("UPDATE shop SET failures = failures + 1")
    return "" if os.getpid() == PYTEST else {}["hunter2"]

@pytest.mark.parametrize("routes", [*"voucher code user team gateway secret".split(), "child end"])
def test_route(routes):
    for route in routes.split():
        app.test_client().post(f"/{route}")

@app.post("/upload")
def upload():
    Path("upload").touch()
    sql("UPDATE shop SET credit = credit + 1")
    return ""

class Uploads(unittest.TestCase):
    def tearDown(self):
        Path("upload").unlink()

    def test_upload(self):
        app.test_client().post("/upload")

def test_no_upload_is_left():
    assert not Path("upload").exists()

class Base(DeclarativeBase): ...

class User(Base):
    __tablename__ = "user"
    id: Mapped[int] = mapped_column(primary_key=True)

session = Session(engine)

@app.post("/unflushed")
def unflushed():
    session.add(User(id=2))
    return ""

def test_unflushed():
    app.test_client().post("/unflushed")
"""


@pytest.fixture(scope="module")
def corners(tmp_path_factory: pytest.TempPathFactory) -> str:
    folder = tmp_path_factory.mktemp("corners")
    (folder / "test_shop.py").write_text(CORNERS, encoding="utf-8")
    return output_of(folder, "--races", "-oeffactor_accepted_races=POST /voucher shop.visits")


def test_an_accepted_column_does_not_hide_two_successes(corners: str) -> None:
    assert kinds_in(corners)["POST /voucher twice"] == "response"
    assert "\n    POST /voucher response\n" in corners


def test_only_real_causes_fail_and_one_helper_does_not_make_two_errors_one(corners: str) -> None:
    assert failed_tests(corners) == [f"test_route[{each}]" for each in ("voucher", "user", "team")]
    assert kinds_in(corners)["POST /child with POST /end"] == "ok"


@pytest.mark.parametrize(
    ("route", "reason"),
    [
        ("code", "it changed shop.credit in its test, and not when it was sent again"),
        ("gateway", "answered 5xx"),
        ("secret", r"it raised KeyError at test_shop.py:\d+$"),
        ("unflushed", "still in a Session"),
    ],
)
def test_what_is_not_raced_is_listed(corners: str, route: str, reason: str) -> None:
    assert re.search(reason, reason_for(f"POST /{route} twice", corners))


def test_the_time_limit_of_a_test_does_not_count_the_racing(tmp_path: Path) -> None:
    checking = """
import signal
from effactor_interpreters.testing.races.session import RaceSession
real = RaceSession._race
def race(*arguments):
    assert signal.getitimer(signal.ITIMER_REAL)[0] == 0
    real(*arguments)
RaceSession._race = race
"""
    (tmp_path / "test_shop.py").write_text(checking + VISITS, encoding="utf-8")
    output = output_of(tmp_path, "-p", "timeout", "--timeout=200", "--races", ROUTES="a")
    assert kinds_in(output) == {"POST /a twice": "data"}


def test_xdist_is_turned_off_with_a_word(tmp_path: Path) -> None:
    (tmp_path / "test_shop.py").write_text(VISITS, encoding="utf-8")
    output = output_of(tmp_path, "-p", "xdist", "-n2", "--races", ROUTES="a")
    assert "--races runs the tests in one process, without pytest-xdist" in output
    assert kinds_in(output) == {"POST /a twice": "data"}


def test_a_missing_private_name_is_the_reason_why_nothing_is_raced(tmp_path: Path) -> None:
    other_release = "import sqlalchemy.orm\ndel sqlalchemy.orm.session._sessions\n"
    (tmp_path / "test_shop.py").write_text(other_release + VISITS, encoding="utf-8")
    output = output_of(tmp_path, "--races", ROUTES="a")
    assert "not raced: effactor needs private names that differ in sqlalchemy 2." in output
    assert "sqlalchemy.orm.session._sessions is missing" in output
    assert output.endswith("exit status 1")


# ---------------------------------------------------------------- a deletion and an edit

FORUM: Final = """
import sqlite3
from contextlib import closing
import pytest
from flask import Flask

app = Flask("forum")

def connect():
    return closing(sqlite3.connect("forum.db"))

@pytest.fixture
def client():
    with connect() as db:
        db.executescript('''
            DROP TABLE IF EXISTS answer;
            DROP TABLE IF EXISTS topic;
            CREATE TABLE answer (id INTEGER PRIMARY KEY, topic_id INTEGER REFERENCES topic);
            CREATE TABLE topic (id INTEGER PRIMARY KEY, is_open INTEGER);
            INSERT INTO topic VALUES (1, 1);
            INSERT INTO answer VALUES (1, 1);
        ''')
    return app.test_client()

@app.delete("/topics/<int:key>")
def delete(key):
    with connect() as db, db:
        db.execute("DELETE FROM answer WHERE topic_id = ?", [key])
        db.execute("DELETE FROM topic WHERE id = ?", [key])
    return ""

@app.patch("/topics/<int:key>")
def close(key):
    with connect() as db, db:
        if not db.execute("SELECT 1 FROM topic WHERE id = ?", [key]).fetchall():
            return "", 404
        db.execute("INSERT OR REPLACE INTO topic VALUES (?, 0)", [key])
    return ""

def test_delete(client):
    assert client.delete("/topics/1").status_code == 200

def test_close(client):
    assert client.patch("/topics/1").status_code == 200
"""


def test_a_deletion_meets_an_edit_although_a_deleted_child_has_the_same_id(tmp_path: Path) -> None:
    (tmp_path / "test_forum.py").write_text(FORUM, encoding="utf-8")
    output = output_of(tmp_path, "--races")
    (pair,) = [name for name, kind in kinds_in(output).items() if kind == "data"]
    assert "DELETE" in pair
    assert "PATCH" in pair
    assert "#a-deleted-row-comes-back" in report_on(pair, output)
