"""A test has the same verdict and source lines in the source folder and from a wheel."""

import subprocess
import sys
from pathlib import Path

import pytest
from mistakes.installed_wheels import install_wheel, source_lines_in
from race_sessions import kinds_in, output_of

pytestmark = pytest.mark.process

# A package of its own, with nothing that effactor could recognize.
STORE = """
import sqlite3
from contextlib import closing

def execute(sql, *values):
    with closing(sqlite3.connect("likes.db", isolation_level=None)) as database:
        return database.execute(sql, values).fetchall()

def like():
    [[likes]] = execute("SELECT likes FROM note")
    execute("UPDATE note SET likes = ?", likes + 1)
"""
FASTAPI = """
import store
from fastapi import FastAPI
from fastapi.testclient import TestClient

def client():
    app = FastAPI()

    @app.post("/likes")
    def like():
        store.like()

    return TestClient(app)
"""
FLASK = """
import store
from flask import Flask

def client():
    app = Flask(__name__)

    @app.post("/likes")
    def like():
        store.like()
        return ""

    return app.test_client()
"""
DJANGO = """
import django
import store
from django.conf import settings
from django.http import HttpResponse
from django.test import Client as client
from django.urls import path

settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"])
django.setup()

def like(request):
    store.like()
    return HttpResponse()

urlpatterns = [path("likes", like)]
"""
TEST_OF_REQUEST = """
import store
from shop.web import client

def test_like():
    store.execute("CREATE TABLE note (id INTEGER PRIMARY KEY, likes)")
    store.execute("INSERT INTO note VALUES (1, 0)")
    assert client().post("/likes").status_code == 200
"""
RACE_IN_MEMORY = """
import asyncio
from fastapi import FastAPI

app = FastAPI()
notes = {}

@app.post("/likes")
async def like():
    likes = notes["likes"]
    await asyncio.sleep(0.001)
    assert notes["likes"] == likes
    notes["likes"] = likes + 1
"""
EXPLORED_TEST = """
import asyncio
import httpx
import pytest
from shop.web import app, notes

@pytest.mark.explore(schedules=20)
async def test_like():
    notes["likes"] = 0
    async with httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://a") as client:
        await asyncio.gather(client.post("/likes"), client.post("/likes"))
"""


def same_output_from_wheel(folder: Path, web: str, test: str, *options: str) -> str:
    files = {"store/__init__.py": STORE, "shop/__init__.py": "", "shop/web.py": web}
    for name, text in {**files, "test_it.py": test, "../wheel/test_it.py": test}.items():
        path = (folder / "source" / name).resolve()
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")
    packages = install_wheel(files, folder)
    source = output_of(folder / "source", *options)
    wheel = output_of(folder / "wheel", *options, PYTHONPATH=str(packages))
    assert "1 failed" in wheel
    assert kinds_in(wheel) == kinds_in(source)
    assert source_lines_in(wheel, files) == source_lines_in(source, files) != []
    return wheel


@pytest.mark.parametrize("web", [FASTAPI, FLASK, DJANGO], ids=["FastAPI", "Flask", "Django"])
def test_races_finds_the_same_race(tmp_path: Path, web: str) -> None:
    output = same_output_from_wheel(tmp_path, web, TEST_OF_REQUEST, "--races")
    assert kinds_in(output) == {"POST /likes twice": "data"}


def test_an_explored_web_application_has_the_same_report(tmp_path: Path) -> None:
    assert "raised:  web.py:12" in same_output_from_wheel(tmp_path, RACE_IN_MEMORY, EXPLORED_TEST)


@pytest.mark.parametrize(
    "options",
    [
        # This mistake fails both in explored tests and in a crash sweep.
        pytest.param(["--kind=uuid4 in a body", "--no-bugs"], id="durable"),
        pytest.param(
            ["--application=auction", "--kind", "typo in a path", "forgotten yield from"],
            id="actors",
        ),
        pytest.param([], id="all kinds", marks=pytest.mark.campaign),
    ],
)
def test_planted_mistakes_have_the_same_reports(options: list[str]) -> None:
    oracle = Path(__file__).with_name("mistake_oracle.py")
    subprocess.run([sys.executable, oracle, "--installed", "--sample", *options], check=True)
