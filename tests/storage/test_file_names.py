"""What people write as the name of a SQLite store, and the oldest SQLite that we accept."""

import sqlite3
from pathlib import Path
from typing import Any

import pytest

from effactor import ActorSystem, Durable
from effactor.cli._run_databases import run_on_database
from effactor.errors import StoreFailed
from effactor.interpreters import simulate
from effactor_interpreters.storage.sqlite.database import SqliteDatabase
from effactor_interpreters.storage.urls import plain_address


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))


def files() -> list[str]:
    return sorted(str(path) for path in Path().rglob("*") if path.is_file())


@pytest.mark.parametrize(
    ("store", "cause"),
    [
        ("host=db dbname=shop", "keywords"),
        ("${DATABASE_URL}", "variable"),
        ("sqlite:///file:x.db?uri=true", "URI"),
        ("dbname = shop", "keywords"),
        ("host=/run/postgresql", "keywords"),
        ("Server=db;Pwd=sesame", "keywords"),
        ("$DATABASE_URL", "variable"),
        ("$(DATABASE_URL)", "variable"),
        ("%DATABASE_URL%", "variable"),
        ("{{ database_url }}", "variable"),
        ("sqlite:///${NAME}.db", "variable"),
        (Path("${NAME}.db"), "variable"),
        ("file:x.db?mode=memory", "URI"),
        ("sqlite:shop.db", "URI"),
        ("db:5432", "host and a port"),
        ("10.0.0.5:5432/shop", "host and a port"),
        ("ada@db:5432/shop", "host and a port"),
        ("{DATABASE_URL}", "variable"),
        ("<DATABASE_URL>", "variable"),
        ('"shop.db"', "quotes"),
        ("\n", "must be the path of a file"),
    ],
)
def test_what_is_no_path_is_refused_and_makes_no_file(store: Any, cause: str) -> None:
    with pytest.raises(ValueError, match=cause) as caught:
        ActorSystem(store=store)
    assert "sesame" not in str(caught.value)
    with pytest.raises(ValueError, match=cause):
        Durable(ActorSystem(), store, [])
    assert cause in str(simulate(lambda _: ActorSystem(store=store), seed=0).error)
    assert files() == []


@pytest.mark.parametrize(
    "store",
    [
        "shop.db\n",
        "~/shop.db",
        Path("~/shop.db"),
        " shop.db\r\n",
        "\ufeffshop.db\r\n",
        "\ufeffsqlite:///shop.db",
        "sqlite:///shop.db\r",
        "sqlite:///shop.db?timeout=5\n",
        "sqlite:///~/shop.db",
    ],
)
def test_a_line_break_and_a_tilde_are_understood(store: Any) -> None:
    Durable(ActorSystem(), store, [])
    assert files() == ["shop.db"]
    assert run_on_database(str(store), lambda stored: stored.durable.runs()) == []


@pytest.mark.parametrize("name", ["~old.db", "./year=2026.db", "my shop.db", "a$b.db", "100%.db"])
def test_an_unusual_name_stays_as_it_is(name: str) -> None:
    ActorSystem(store=name)
    assert files() == [Path(name).name]


@pytest.mark.parametrize(
    ("store", "earlier", "meaning"),
    [
        ("sqlite:///shop.db\r", "shop.db\r", "means the file 'shop.db'"),
        ("~/shop.db", "~/shop.db", "means the file '/.*/shop.db'"),
        ("${DATABASE_URL}", "${DATABASE_URL}", "variable"),
        ("sqlite:///file:x.db?uri=true", "file:x.db", "URI"),
    ],
)
def test_a_store_under_the_name_as_it_is_written_is_never_left_behind(
    store: str, earlier: str, meaning: str
) -> None:
    Path(earlier).parent.mkdir(exist_ok=True)
    SqliteDatabase(earlier)
    with pytest.raises(ValueError, match=meaning) as caught:
        Durable(ActorSystem(), store, [])
    assert repr(str(Path(earlier).absolute())) in str(caught.value)
    assert files() == [earlier]


def test_the_url_of_a_server_loses_its_line_break() -> None:
    assert plain_address(" postgres://db/shop?schema=a\r\n") == "postgresql://db/shop?schema=a"
    assert plain_address("\ufeffpostgres://db/shop") == "postgresql://db/shop"


def test_an_old_sqlite_is_refused_before_a_file_is_made(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sqlite3, "sqlite_version_info", (3, 34, 1))
    with pytest.raises(StoreFailed, match=r"needs SQLite 3\.35 or later"):
        ActorSystem(store="shop.db")
    assert files() == []
    monkeypatch.setattr(sqlite3, "sqlite_version_info", (3, 35, 0))
    ActorSystem(store="shop.db")
    assert files() == ["shop.db"]
