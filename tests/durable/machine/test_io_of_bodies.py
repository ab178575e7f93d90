"""I/O in the body of a program: a simulation fails, and production replaces no function."""

import importlib
import logging
import logging.handlers
import os
import shutil
import socket
import sqlite3
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from pathlib import Path
from typing import Any, Final
from zoneinfo import ZoneInfo

import pytest
from durable.every_engine import ENGINES
from waiting import TIMEOUT

from effactor import Do, free_call, free_sleep, free_thread, program
from effactor.errors import EscapedEffect
from effactor.interpreters import Simulation, simulate
from effactor.streams import stream_of
from effactor.testing import crash_sweep

CLOSED_PORT: Final = 1

actions: list[Callable[[], object]] = []


def act() -> None:
    for action in actions:
        action()


@program
def briefly() -> Do[None]:
    with suppress(Exception):
        act()
    yield from free_sleep(1)


def connect() -> None:
    with suppress(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", CLOSED_PORT)).close()


def open_database() -> None:
    with closing(sqlite3.connect(":memory:")) as connection:
        connection.execute("SELECT 1")


def read_file() -> None:
    Path(os.devnull).read_bytes()


def open_file() -> None:
    open(os.devnull, "rb").close()  # noqa: PTH123


def log_to_a_socket() -> None:
    with closing(logging.handlers.SocketHandler("127.0.0.1", CLOSED_PORT)) as handler:
        handler.handle(logging.makeLogRecord({"msg": "charged"}))


def load_time_zone() -> None:
    ZoneInfo.no_cache("UTC")


@pytest.fixture
def import_module(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Callable[[], object]]:
    (tmp_path / "connects.py").write_text(
        "import socket\nwith socket.socket() as s: s.connect_ex(('127.0.0.1', 1))"
    )
    monkeypatch.setattr(sys, "path", [str(tmp_path), *sys.path])
    yield lambda: importlib.import_module("connects")
    del sys.modules["connects"]


# ------------------------------------------------------------ in production


SERVICE: Final = """
import asyncio, http.client, inspect, multiprocessing, sqlite3, subprocess, sys, threading

import httpx, psycopg, psycopg2, sqlalchemy.orm


def functions():
    found = {}
    for name, module in list(sys.modules.items()):
        if name != "__main__" and not name.startswith("effactor"):
            members = vars(module).values()
            for owner in [module, *(each for each in members if type(each) is type)]:
                for key, value in vars(owner).items():
                    if inspect.isroutine(value):
                        found[owner, key] = value
    return found


where, store = sys.argv[1:]
if where.startswith("temporal"):
    import temporalio.client, temporalio.worker
before = functions()

from effactor import ActorSystem, free_call, free_thread, program
from effactor.durable import Durable


async def reserve(): ...


def charge(): ...


@program
def order():
    yield from free_call(reserve).timeout(60)
    yield from free_thread(charge).retry(1)


async def main():
    async with ActorSystem() as system, Durable(system, where, [order], store=store) as durable:
        await durable.run(order(), id="order")
        print([key for key, value in before.items() if vars(key[0]).get(key[1]) is not value])


asyncio.run(main())
"""


@pytest.mark.process
@pytest.mark.parametrize("kind", ["sqlite", "postgres", "temporal"])
def test_production_replaces_no_function_of_python_or_of_a_library(
    kind: str, request: pytest.FixtureRequest
) -> None:
    engine = ENGINES[kind](request)
    store = engine.options.get("store", engine.where)
    command = [sys.executable, "-c", SERVICE, engine.where, store]
    assert subprocess.check_output(command, text=True, timeout=TIMEOUT) == "[]\n"


# ------------------------------------------------------------ in tests


@pytest.mark.parametrize("action", [connect, open_database, read_file, open_file])
def test_io_of_a_body_fails_a_simulation_even_if_the_error_is_caught(action: Any) -> None:
    actions[:] = [action]
    error = simulate(briefly()).error
    assert isinstance(error, EscapedEffect)
    assert "I/O in the body of a program at test_io_of_bodies.py" in str(error)


def test_a_simulation_notices_a_library_that_changes_files(tmp_path: Path) -> None:
    old = tmp_path / "old"
    old.touch()
    changes: list[Callable[[], object]] = [
        lambda: shutil.copyfile(old, tmp_path / "new"),
        lambda: tempfile.mkstemp(dir=tmp_path),
        (tmp_path / "folder").mkdir,
        old.unlink,
    ]
    for change in changes:
        actions[:] = [change]
        assert "briefly changes a file in line" in str(simulate(briefly()).error)
    assert list(tmp_path.iterdir()) == [old]


def test_a_simulation_notices_the_use_of_an_open_socket() -> None:
    def scenario(sim: Simulation) -> None:
        client, server = socket.socketpair()
        with client, server:
            actions[:] = [lambda: client.sendall(b"POST")]
            sim.run(briefly())

    assert "briefly uses a connection" in str(simulate(scenario).error)


def test_a_sweep_notices_the_use_of_an_open_database() -> None:
    with closing(sqlite3.connect(":memory:")) as connection:
        actions[:] = [lambda: connection.execute("SELECT 1")]
        failure = crash_sweep(briefly(), lambda: True).failure
    assert failure is not None
    assert "briefly uses a connection" in str(failure.error)


@pytest.mark.thorough
def test_a_simulation_blames_no_import_log_or_library(import_module: Callable[[], object]) -> None:
    actions[:] = [import_module, log_to_a_socket, load_time_zone]
    assert simulate(briefly()).error is None


@pytest.mark.thorough
def test_a_simulation_blames_no_step() -> None:
    actions[:] = [connect, open_database, read_file]
    assert simulate(free_call(act).then(free_thread(act))).error is None


def test_a_simulation_does_not_take_the_source_of_a_stream_for_a_body() -> None:
    def lines() -> Iterator[None]:
        read_file()
        yield None

    assert simulate(stream_of(lines()).to_list()).error is None
