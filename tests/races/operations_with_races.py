"""A service whose routes do several things. A session of pytest runs these, on Flask or FastAPI."""

# ruff: noqa: S608 - its own SQL

import asyncio
import os
import sqlite3
from collections.abc import Callable
from contextlib import closing
from itertools import count
from typing import Any

import fastapi
import flask
import pytest
from fastapi.testclient import TestClient

IS_WSGI = os.environ["PROTOCOL"] == "wsgi"
SCHEMA = """
CREATE TABLE attempt (n int);
CREATE TABLE basket AS SELECT 0 AS items, 'home' AS address;
CREATE TABLE voucher AS SELECT 0 AS used;
CREATE TABLE seat (name text PRIMARY KEY);
CREATE TABLE setting (name text PRIMARY KEY, value int);
CREATE TABLE draft AS SELECT 1 AS id;
CREATE TABLE counter AS SELECT 0 AS limited, 0 AS mailed, 0 AS unchecked;
CREATE TABLE plant (id INTEGER PRIMARY KEY, name text, watered int);
CREATE TABLE tree (id INTEGER PRIMARY KEY, name text, watered int);
"""

app: Any = flask.Flask("shop") if IS_WSGI else fastapi.FastAPI()
calls = count()


def sql(statement: str) -> Any:
    """Return the first row, or else the number of changed rows."""
    with closing(sqlite3.connect("shop.db", isolation_level=None)) as db:
        cursor = db.execute(statement)
        return cursor.fetchone() if cursor.description else cursor.rowcount


def route(method: str, path: str) -> Callable[[Callable[..., Any]], None]:
    """Add a view, which gets the query and the parameters, and returns a status or a path."""

    def add(view: Callable[..., Any]) -> None:
        def answer(arguments: dict[str, str], response_class: Any) -> Any:
            result = view(**arguments)
            status, headers = (302, {"Location": result}) if type(result) is str else (result, {})
            return response_class("", status or 200, headers)

        def of_flask(**parameters: str) -> Any:
            return answer({**flask.request.args, **parameters}, flask.Response)

        def of_fastapi(request: fastapi.Request) -> Any:
            return answer({**request.query_params, **request.path_params}, fastapi.Response)

        if IS_WSGI:
            rule = path.replace("{", "<").replace("}", ">")
            app.add_url_rule(rule, path, of_flask, methods=[method])
        else:
            app.add_api_route(path, of_fastapi, methods=[method])

    return add


@pytest.fixture
def client() -> Any:
    with closing(sqlite3.connect(":memory:")) as new, closing(sqlite3.connect("shop.db")) as file:
        new.executescript(SCHEMA)
        new.backup(file)
    return app.test_client() if IS_WSGI else TestClient(app, follow_redirects=False)


@route("POST", "/basket")
def change_basket(action: str) -> None:
    if action == "add":
        sql(f"UPDATE basket SET items = {sql('SELECT items FROM basket')[0] + 1}")
    elif action == "move":
        sql("UPDATE basket SET address = 'work'")
    else:
        sql("INSERT INTO attempt VALUES (1)")


@pytest.mark.parametrize("action", ["invalid", "move", "add"])
def test_basket(client: Any, action: str) -> None:
    assert client.post(f"/basket?action={action}").status_code == 200


@route("POST", "/voucher")
def redeem() -> str:
    if sql("SELECT used FROM voucher")[0]:
        return "/sorry"
    sql("UPDATE voucher SET used = 1")
    return "/welcome"


def test_voucher(client: Any) -> None:
    assert client.post("/voucher").headers["Location"] == "/welcome"


@route("POST", "/seats")
def book(name: str) -> None:
    if sql("SELECT count(*) FROM seat") < (1,):
        sql(f"INSERT INTO seat VALUES ('{name}') ON CONFLICT DO NOTHING")


def test_a_form_refuses_with_200(client: Any) -> None:
    assert [client.post(f"/seats?name={name}").status_code for name in "ab"] == [200, 200]


@route("PUT", "/settings/{name}/settings")
def put_setting(name: str) -> int:
    is_new = sql(f"SELECT value FROM setting WHERE name = '{name}'") is None
    sql(f"INSERT INTO setting VALUES ('{name}', 1) ON CONFLICT DO NOTHING")
    return 201 if is_new else 200


def test_a_value_equals_a_fixed_segment(client: Any) -> None:
    assert client.put("/settings/settings/settings").status_code == 201


@route("DELETE", "/draft")
def delete_draft() -> int:
    if sql("SELECT id FROM draft") is None:
        return 404
    sql("DELETE FROM draft")
    return 204


def test_draft(client: Any) -> None:
    assert client.delete("/draft").status_code == 204


@route("POST", "/limited")
def limited() -> int:
    if next(calls) > 3:
        return 429
    sql(f"UPDATE counter SET limited = {sql('SELECT limited FROM counter')[0] + 1}")
    return 200


def test_a_counter_in_memory(client: Any) -> None:
    assert client.post("/limited").status_code == 200


@route("POST", "/mail")
def mail() -> None:
    (mailed,) = sql("SELECT mailed FROM counter")
    sql(f"UPDATE counter SET mailed = {asyncio.run(asyncio.sleep(0, mailed + 1))}")


def test_asyncio_run(client: Any) -> None:
    assert client.post("/mail").status_code == 200


@route("POST", "/unchecked")
def unchecked() -> None:
    sql(f"UPDATE counter SET unchecked = {sql('SELECT unchecked FROM counter')[0] + 1}")


def test_that_fails_by_itself(client: Any) -> None:
    assert client.post("/unchecked").status_code == 201


@route("POST", "/plants/{key}/name")
def rename_plant(key: str) -> int:
    row = sql(f"SELECT watered FROM plant WHERE id = {key}")
    if row is None:
        return 404
    sql(f"UPDATE plant SET name = 'fern', watered = {row[0]} WHERE id = {key}")
    return 200


@route("POST", "/trees/{key}/name")
def rename_tree(key: str) -> int:
    return 200 if sql(f"UPDATE tree SET name = 'oak' WHERE id = {key}") else 404


@route("POST", "/plants/{key}/water")
def water_plant(key: str) -> int:
    return 200 if sql(f"UPDATE plant SET watered = watered + 1 WHERE id = {key}") else 404


@route("POST", "/trees/{key}/water")
def water_tree(key: str) -> int:
    return 200 if sql(f"UPDATE tree SET watered = watered + 1 WHERE id = {key}") else 404


@pytest.mark.parametrize(("key", "action"), [(7, "name"), (8, "water")])
@pytest.mark.parametrize("table", ["plant", "tree"])
def test_one_request(client: Any, table: str, key: int, action: str) -> None:
    sql(f"INSERT INTO {table} VALUES ({key}, 'unknown', 0)")
    assert client.post(f"/{table}s/{key}/{action}").status_code == 200
