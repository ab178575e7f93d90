"""Without a terminal, `pytest --races` prints lines of progress."""

import os
import re
import subprocess
from pathlib import Path
from types import SimpleNamespace
from typing import TYPE_CHECKING, Final

import pytest
from race_sessions import command
from sessions import ENVIRONMENT

from effactor_interpreters.testing.races import progress

if TYPE_CHECKING:
    from plugin_sessions import Session

HURRIED: Final = """
from effactor_interpreters.testing.races.capture import child_process
from effactor_interpreters.testing.races import progress

progress._LINE_INTERVAL = 0.05
child_process._TICK_INTERVAL = 0.05
"""
WAITING_FOR_THE_LOG: Final = """
import os, sqlite3
from contextlib import closing
from pathlib import Path
import flask

app = flask.Flask("counter")
PYTEST = os.getpid()

def sql(statement):
    with closing(sqlite3.connect("counter.db", isolation_level=None)) as db:
        db.execute(statement)

def lines_in_log():
    return Path("log").read_text().count("now POST /count twice")

@app.post("/count")
def count():
    if os.getpid() != PYTEST and not Path("waited").exists():
        wanted = lines_in_log() + 3
        while lines_in_log() < wanted:
            pass
        Path("waited").touch()
    sql("UPDATE counter SET n = n + 1")
    return {}

def test_nothing(): pass

def test_count(capfd):
    sql("CREATE TABLE counter AS SELECT 0 AS n")
    assert app.test_client().post("/count").status_code == 200
"""


@pytest.mark.process
def test_lines_reach_the_log_while_one_run_lasts(tmp_path: Path) -> None:
    """The request that is sent again ends only when it has seen three new lines."""
    (tmp_path / "conftest.py").write_text(HURRIED, encoding="utf-8")
    (tmp_path / "test_counter.py").write_text(WAITING_FOR_THE_LOG, encoding="utf-8")
    environment = os.environ | ENVIRONMENT | {"PYTHONUNBUFFERED": ""}
    with (tmp_path / "log").open("wb") as log:
        status = subprocess.call(
            command("-q", "--races"), cwd=tmp_path, env=environment, stdout=log
        )
    output = (tmp_path / "log").read_text(encoding="utf-8")
    assert status == 0, output
    assert (tmp_path / "waited").exists()
    lines = [line for line in output.splitlines() if "now POST" in line]
    assert {re.sub(r"\d+ s", "N s", line) for line in lines} == {
        "races: N s, pairs tried: 0, now POST /count twice"
    }


@pytest.mark.thorough
def test_a_line_is_printed_every_twenty_seconds_also_between_pairs(
    session: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    seconds = iter(range(0, 100, 8))  # the clock is read at the start, and after each test
    monkeypatch.setattr(progress, "times", lambda: SimpleNamespace(elapsed=next(seconds)))
    result = session("@pytest.mark.parametrize('n', range(7))\ndef test_it(n): pass", "--races")
    assert [line for line in result.outlines if line.startswith("races:")] == [
        "races: 24 s, pairs tried: 0",
        "races: 48 s, pairs tried: 0",
    ]
