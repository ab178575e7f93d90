"""`pytest --races` tells a selection of tests from the whole suite."""

from pathlib import Path
from typing import Final

import pytest
from postgres_node import PostgresNode
from race_sessions import output_of, table_in

from effactor_interpreters.testing.selection import is_selection

TWO_TESTS: Final = """
import pytest

def test_one(): pass

@pytest.mark.slow
def test_two(): assert False
"""
FILES: Final = {
    "tests/test_top.py": TWO_TESTS,
    "tests/api/test_api.py": TWO_TESTS,
    "shop/test_settings.py": "DEBUG = True",
    "environment/pyvenv.cfg": "",
    "environment/bin/activate": "",
    "environment/test_library.py": TWO_TESTS,
    "node_modules/test_script.py": TWO_TESTS,
}


@pytest.fixture
def project(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch) -> pytest.Pytester:
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    for name, text in FILES.items():
        file = pytester.path / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text, encoding="utf-8")
    return pytester


def selects(project: pytest.Pytester, command: str, setting: str = "") -> bool:
    project.makeini(f"[pytest]\nmarkers = slow\n{setting}")
    recorder = project.inline_run("--collect-only", *command.split())
    return is_selection(recorder.getcall("pytest_collection_finish").session)


@pytest.mark.parametrize(
    ("command", "setting"),
    [
        ("", ""),
        (".", ""),
        ("tests", ""),
        ("tests/api tests/test_top.py", ""),
        ("--lf", ""),
        ("", "testpaths = tests/api"),
        ("tests/api", "testpaths = tests/a*"),
        ("tests", "testpaths = tests/api"),
        ("tests", "testpaths = ."),
        ("", "addopts = -q -m 'not slow' --deselect=tests/api"),
        ("tests/test_top.py", "addopts = --ignore tests/api"),
    ],
)
def test_a_command_that_names_all_tests_is_the_whole_suite(
    project: pytest.Pytester, command: str, setting: str
) -> None:
    assert not selects(project, command, setting)


@pytest.mark.parametrize(
    ("command", "setting"),
    [
        ("tests/api/test_api.py::test_one", "testpaths = tests/api"),
        ("tests/test_top.py", ""),
        ("tests/test_top.py", "testpaths = tests/a*"),
        ("tests/api", "testpaths = tests"),
        ("-k one", ""),
        ("-m slow", ""),
        ("-m slow", "addopts = -m 'not slow'"),
        ("--deselect tests/api", "addopts = --deselect tests/test_top.py"),
        ("--ignore tests/api", ""),
        ("--ignore-glob *api*", ""),
    ],
)
def test_a_command_that_leaves_tests_out_is_a_selection(
    project: pytest.Pytester, command: str, setting: str
) -> None:
    assert selects(project, command, setting)


@pytest.mark.thorough
def test_the_tests_that_have_failed_are_a_selection(project: pytest.Pytester) -> None:
    project.makeini("[pytest]\nmarkers = slow")
    project.inline_run()
    assert selects(project, "--lf")


def test_the_tests_of_the_working_directory_are_a_selection(
    project: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(project.path / "tests/api")
    assert selects(project, "")


LIBRARY: Final = """
import os, flask, psycopg, pytest, sqlalchemy

app = flask.Flask("library")
engine = sqlalchemy.create_engine(os.getenv("DATABASE", "sqlite:///library.db"))

def sql(statement):
    with engine.begin() as db:
        result = db.exec_driver_sql(statement)
        return result.all() if result.returns_rows else []

@app.route("/search", methods=["GET", "POST"])
def search():
    return {"found": len(sql("SELECT * FROM book"))}

@app.post("/books/<int:key>")
def lend(key):
    if not sql(f"SELECT 1 FROM book WHERE id = {key}"):
        return {}, 404
    sql("UPDATE book SET loans = loans + 1")
    return {}

@app.post("/preview")
def preview():
    return {}

@pytest.fixture
def client():
    sql("DROP TABLE IF EXISTS book")
    sql("CREATE TABLE book AS SELECT 1 AS id, 0 AS loans")
    yield app.test_client()
    engine.dispose()

def test_reading(client):
    assert client.get("/search").status_code == 200
    assert client.post("/search").status_code == 200
    assert client.post("/preview").status_code == 200

@pytest.mark.parametrize("key", [2, 3])
def test_unknown_book(client, key):
    assert client.post(f"/books/{key}").status_code == 404
"""
WRITING: Final = """
def test_writing(client):
    assert client.post("/books/1").status_code == 200
"""
WITHOUT_ORM: Final = """
import os, flask, psycopg

app = flask.Flask("library")

@app.post("/books")
def add():
    with psycopg.connect(os.environ["DATABASE"].replace("+psycopg", "")) as db:
        db.execute("CREATE TABLE book AS SELECT 1 AS id")
    return {}

def test_writing():
    assert app.test_client().post("/books").status_code == 200
"""
BASELINE: Final = "-oeffactor_accepted_races=POST /books/{key} book.loans"


@pytest.mark.process
def test_a_selection_that_only_reads_or_is_refused_passes(tmp_path: Path) -> None:
    (tmp_path / "test_library.py").write_text(LIBRARY + WRITING, encoding="utf-8")
    output = output_of(tmp_path, "--races", BASELINE, "-k", "not writing")
    assert output.endswith("exit status 0")
    assert "unused" not in table_in(output)
    assert "(2 requests; list with -v)" in table_in(output)
    assert "test_unknown_book" not in table_in(output)


@pytest.mark.process
def test_a_whole_suite_that_only_reads_or_is_refused_fails(tmp_path: Path) -> None:
    (tmp_path / "test_library.py").write_text(LIBRARY, encoding="utf-8")
    output = output_of(tmp_path, ".", "--races", BASELINE, "-oaddopts=-q", "-v")
    assert "nothing was raced: " in output
    assert output.endswith("exit status 1")
    assert "unused" in table_in(output)
    assert table_in(output).count("test_unknown_book") == 2


@pytest.mark.parametrize("source", [LIBRARY + WRITING, WITHOUT_ORM], ids=["orm", "driver"])
def test_a_selection_that_writes_to_another_database_than_the_named_one_fails(
    postgres_server: PostgresNode, tmp_path: Path, source: str
) -> None:
    (tmp_path / "test_library.py").write_text(source, encoding="utf-8")
    used = postgres_server.new_database().replace("postgresql:", "postgresql+psycopg:")
    named = postgres_server.new_database()
    test = "test_library.py::test_writing"
    output = output_of(tmp_path, test, f"--races={named}", DATABASE=used)
    assert "nothing was raced: it changed no row" in output
    assert output.endswith("exit status 1")
