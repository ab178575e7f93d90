"""I/O in the body of a program: a durable run logs it, and a simulation fails."""

from __future__ import annotations

import importlib
import logging
import logging.handlers
import multiprocessing
import os
import shutil
import socket
import sqlite3
import subprocess
import sys
import tempfile
from contextlib import closing, suppress
from http.client import HTTPConnection
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final
from unittest.mock import Mock
from zoneinfo import ZoneInfo

import httpx
import pytest
import sqlalchemy
from every_engine import ENGINES
from lives import Engine

from effactor import Do, free_call, free_signal, free_sleep, free_thread, program, pure
from effactor.errors import EscapedEffect
from effactor.interpreters import Simulation, crash_sweep, simulate
from effactor.streams import stream_of

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

CLOSED_PORT: Final = 1

actions: list[Callable[[], object]] = []


def act() -> None:
    for action in actions:
        action()


@program
def in_body() -> Do[None]:
    act()
    yield from free_signal("go")


@program
def in_map() -> Do[None]:
    yield from pure(1).map(lambda _: act())
    yield from free_signal("go")


@program
def in_steps() -> Do[None]:
    yield from free_call(act)
    yield from free_thread(act)
    yield from free_signal("go")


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


def start_process() -> None:
    subprocess.run([sys.executable, "-SIc", ""], check=True)


def spawn() -> None:
    os.waitpid(os.posix_spawn(sys.executable, [sys.executable, "-SIc", ""], {}), 0)


def start_worker() -> None:
    worker = multiprocessing.get_context("spawn").Process(target=int)
    with pytest.MonkeyPatch.context() as patch, suppress(OSError):
        patch.setattr(worker, "_Popen", Mock(side_effect=OSError))  # a new Python takes long
        worker.start()


def connect_in_c(driver: Any) -> None:
    with suppress(driver.OperationalError):
        driver.connect(host="127.0.0.1", port=CLOSED_PORT)


def post() -> None:
    with httpx.Client(transport=httpx.MockTransport(lambda _: httpx.Response(204))) as client:
        client.post("http://provider")


def read_file() -> None:
    Path(os.devnull).read_bytes()


def open_file() -> None:
    open(os.devnull, "rb").close()  # noqa: PTH123


def log_to_a_socket() -> None:
    with closing(logging.handlers.SocketHandler("127.0.0.1", CLOSED_PORT)) as handler:
        handler.handle(logging.makeLogRecord({"msg": "charged"}))


def load_time_zone() -> None:
    ZoneInfo.no_cache("UTC")


class ConnectsWhenDeleted:
    def __del__(self) -> None:
        connect()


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


async def logged(
    engine: Engine, main: Any, caplog: pytest.LogCaptureFixture, *done: Callable[[], object]
) -> list[str]:
    """Perform two runs in one process, and return its errors."""
    actions[:] = done
    async with engine.process(main) as durable:
        for run in (engine.id, f"{engine.id}-2"):
            await durable.start(main(), id=run)
            await durable.signal(run, "go")
            await durable.result(run)
    return [each.getMessage() for each in caplog.records if each.levelno == logging.ERROR]


@pytest.fixture
def engine(request: pytest.FixtureRequest) -> Engine:
    return ENGINES[getattr(request, "param", "sqlite")](request)


@pytest.mark.process
@pytest.mark.parametrize("engine", ["sqlite", "postgres", "temporal"], indirect=True)
async def test_a_line_that_connects_is_logged_once(
    engine: Engine, caplog: pytest.LogCaptureFixture
) -> None:
    (error,) = await logged(engine, in_body, caplog, connect)
    line = in_body.__wrapped__.__code__.co_firstlineno + 2  # type: ignore[attr-defined]  # pyright: ignore[reportFunctionMemberAccess]
    assert error.startswith(
        f"in_body opens a connection in the body of a durable workflow (line {line} of {__file__})"
    )


@pytest.mark.process
@pytest.mark.parametrize("name", ["psycopg", "psycopg2"])
async def test_a_driver_that_connects_in_c_is_logged(
    engine: Engine, caplog: pytest.LogCaptureFixture, name: str
) -> None:
    driver = importlib.import_module(name)  # `make test` does not install it
    (error,) = await logged(engine, in_body, caplog, lambda: connect_in_c(driver))
    assert "in_body opens a connection" in str(error)


@pytest.mark.process
@pytest.mark.parametrize(
    ("main", "action", "words"),
    [
        (in_body, start_process, "in_body starts a process"),
        (in_body, spawn, "in_body starts a process"),
        (in_body, start_worker, "in_body starts a process"),
        (in_body, post, "in_body uses a connection"),
        (in_body, open_database, "in_body opens a connection"),
        (in_map, connect, "<lambda> opens a connection"),
    ],
)
async def test_other_io_is_logged(
    engine: Engine, caplog: pytest.LogCaptureFixture, main: Any, action: Any, words: str
) -> None:
    (error,) = await logged(engine, main, caplog, action)
    assert error.startswith(words)


@pytest.mark.process
async def test_a_request_on_an_open_http_connection_is_logged(
    engine: Engine, caplog: pytest.LogCaptureFixture
) -> None:
    client = HTTPConnection("provider")
    client.sock, server = socket.socketpair()
    with closing(client), server:
        (error,) = await logged(engine, in_body, caplog, lambda: client.send(b"POST"))
    assert error.startswith("in_body uses a connection")


@pytest.mark.process
async def test_a_pooled_connection_of_sqlalchemy_is_logged(
    engine: Engine, caplog: pytest.LogCaptureFixture
) -> None:
    database = sqlalchemy.create_engine("sqlite://")
    database.connect().close()
    (error,) = await logged(engine, in_body, caplog, lambda: database.connect().close())
    database.dispose()
    assert error.startswith("in_body uses a connection")


@pytest.mark.process
async def test_steps_are_not_blamed(engine: Engine, caplog: pytest.LogCaptureFixture) -> None:
    assert await logged(engine, in_steps, caplog, connect) == []


@pytest.mark.process
async def test_imports_logs_finalizers_and_files_are_not_blamed(
    engine: Engine, caplog: pytest.LogCaptureFixture, import_module: Callable[[], object]
) -> None:
    harmless = (import_module, log_to_a_socket, ConnectsWhenDeleted, read_file)
    assert await logged(engine, in_body, caplog, *harmless) == []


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


def test_a_simulation_blames_no_import_log_or_library(import_module: Callable[[], object]) -> None:
    actions[:] = [import_module, log_to_a_socket, load_time_zone]
    assert simulate(briefly()).error is None


def test_a_simulation_blames_no_step() -> None:
    actions[:] = [connect, open_database, read_file]
    assert simulate(free_call(act).then(free_thread(act))).error is None


def test_a_simulation_does_not_take_the_source_of_a_stream_for_a_body() -> None:
    def lines() -> Iterator[None]:
        read_file()
        yield None

    assert simulate(stream_of(lines()).to_list()).error is None
