"""The reports of `--races` call each request by its name, and list each race once."""

import re
from pathlib import Path

import pytest
from race_sessions import output_of, reason_for, report_on, table_in

pytestmark = pytest.mark.process

SERVICE = """
import aiosqlite
import sqlite3
import pytest
from contextlib import closing
from fastapi import Depends, FastAPI, HTTPException
from fastapi.testclient import TestClient

app = FastAPI()
client = TestClient(app)

def execute(sql):
    with closing(sqlite3.connect("seats.db", isolation_level=None)) as database:
        return database.execute(sql).fetchall()

@pytest.fixture(autouse=True)
def seat():
    execute("DROP TABLE IF EXISTS seat")
    execute("CREATE TABLE seat (id INTEGER PRIMARY KEY, price, place)")
    execute("INSERT INTO seat VALUES (1, 0, 0)")
"""
BEHIND_MIDDLEWARE = """
async def timing(request, call_next):
    return await call_next(request)

app.middleware("http")(timing)
app.middleware("http")(timing)

async def login():
    async with aiosqlite.connect("seats.db", isolation_level=None) as database:
        yield database

@app.post("/raise")
async def raise_price(database=Depends(login)):
    [[price]] = await database.execute_fetchall("SELECT price FROM seat")
    await database.execute("UPDATE seat SET price = ?", [price + 1])

def test_raise():
    client.post("/raise")
"""
REDIRECTS = """
@app.post("/followed/{id}/")
@app.post("/known/{id}/")
@app.post("/unknown/{id}/")
def add(id: str):
    execute("UPDATE seat SET price = price + 1")

def test_redirects():
    client.post("/followed/1")
    client.post("/known/ann", follow_redirects=False)
    client.post("/unknown/1", follow_redirects=False)

def test_target():
    client.post("/known/bob/")
"""
TWO_SYMPTOMS = """
@app.patch("/seats/{id}")
def change(id: int, column: str):
    if not execute("SELECT id FROM seat"):
        raise HTTPException(404)
    [_] = execute(f"UPDATE seat SET {column} = 1 RETURNING id")
    return execute("SELECT id FROM seat")[0]

@app.delete("/seats/{id}")
def remove(id: int):
    execute("DELETE FROM seat")

@pytest.mark.parametrize("column", ["price", "place"])
def test_change(column):
    client.patch(f"/seats/1?column={column}")

def test_remove():
    client.delete("/seats/1")
"""


def raced(folder: Path, routes: str) -> str:
    (folder / "test_seats.py").write_text(SERVICE + routes, encoding="utf-8")
    return output_of(folder, "--races")


def test_the_cause_says_first_and_second_behind_middleware(tmp_path: Path) -> None:
    report = report_on("POST /raise twice", raced(tmp_path, BEHIND_MIDDLEWARE))
    cause = re.search(r"cause: +(\S+) ran .* before (\S+) ", report)
    assert set(cause.groups()) == {"first", "second"}


def test_a_redirect_is_listed_only_if_its_target_was_not_raced(tmp_path: Path) -> None:
    output = raced(tmp_path, REDIRECTS)
    assert ", 1 not raced" in output
    assert reason_for("POST /unknown/{id} twice", output).startswith("it was redirected")


def test_a_race_with_two_symptoms_has_one_row(tmp_path: Path) -> None:
    table = table_in(raced(tmp_path, TWO_SYMPTOMS))
    [row] = re.findall(r"(?m)^error .*", table)
    assert "ValueError" in row
    assert "IndexError" in row
    for column in "price", "place":
        assert (
            table.count(f"DELETE /seats/{{id}} with PATCH /seats/{{id}} [sets seat.{column}]") == 1
        )
