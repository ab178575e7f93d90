"""A shell in a folder of its own."""

import os
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from shell import Shell


@pytest.fixture
def shell(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> Iterator[Shell]:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", list(sys.path))
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    yield Shell(tmp_path, capsys)
    # The next test writes modules of the same names. A `Path` for each of thousands of modules
    # would cost more than most tests.
    folder = f"{tmp_path}{os.sep}"
    for name, module in list(sys.modules.items()):
        if (getattr(module, "__file__", None) or "").startswith(folder):
            del sys.modules[name]


@pytest.fixture(params=["sqlite", pytest.param("postgres", marks=pytest.mark.process)])
def store(request: pytest.FixtureRequest, shell: Shell) -> str:
    """The name of a file, or the URL of a database, that has no store yet."""
    is_file = request.param == "sqlite"
    return str(shell.folder / "bank.db" if is_file else request.getfixturevalue("postgres_url"))
