"""Wrong arguments and unusable files: one clear error each, and nothing stored is lost."""

import asyncio
import sqlite3
from collections.abc import Callable
from contextlib import AsyncExitStack, closing, suppress
from datetime import datetime
from inspect import unwrap
from pathlib import Path
from typing import Any

import pytest
from lives import DAY, Book, Note, as_main, engine_of, life, outsider, process, simulated

from effactor import (
    ActorSystem,
    Do,
    free_ask,
    free_call,
    free_sleep,
    free_tell,
    free_wait_for_signal,
    program,
    pure,
    virtual,
)
from effactor.durable import Durable
from effactor.errors import RunStuck, StoreFailed, Unencodable
from effactor.programs import Sleep
from effactor_interpreters.durable.sql import replica
from effactor_interpreters.storage.sqlite import database as sqlite


@program
def order(item: object, count: int = 1) -> Do[object]:
    yield from free_sleep(DAY * count)
    return item


@program
def refund(item: object) -> Do[object]:
    return (yield from pure(item))


async def join_another(durable: Any, other: Any) -> None:
    await durable.start(order("tea"), id="7")
    await durable.start(other, id="7")


async def signal_too_late(durable: Any) -> None:
    await durable.run(refund("tea"), id="7")
    await durable.signal("7", "ok")


WRONG: list[tuple[Callable[[Any], Any], type[Exception], str]] = [
    (lambda d: join_another(d, order("jam")), ValueError, "belongs to order with other arguments"),
    (lambda d: join_another(d, refund("tea")), ValueError, "not to refund.*use another id"),
    (lambda d: d.run(as_main(pure(1))(), id="7"), ValueError, r"programs \(order, refund\)"),
    (lambda d: d.run(program(unwrap(order))(1), id="7"), ValueError, "cell has run again"),
    (lambda d: d.run(order(1).timeout(1), id="7"), TypeError, "move what surrounds the call"),
    (lambda d: d.run(order, id="7"), TypeError, "call it"),
    (
        lambda d: d.run(order(object()), id="7"),
        Unencodable,
        r"^order\(<.*encoded: argument \[0\] is .*cannot be stored.* in shared=",
    ),
    (lambda d: d.run(order(*range(9)), id="7"), TypeError, r"run: order\(0, .*: too many"),
    (lambda d: d.run(order(1), id=7), TypeError, r"id must be a string, got 7; write str"),
    (lambda d: d.run(order(1), id=""), ValueError, "not empty"),
    (lambda d: d.signal("8", "ok"), LookupError, "no run with the id '8'"),
    (lambda d: d.cancel("9"), LookupError, "no run with the id '9'"),
    (lambda d: d.status("8"), LookupError, "'8'; start it first"),
    (signal_too_late, LookupError, "'7' has ended"),
    (lambda d: d.result("5"), LookupError, "no run with the id '5'"),
    (lambda d: d.resume("6"), LookupError, "no run with the id '6'"),
    (lambda d: d.fail("6"), LookupError, "no run with the id '6'"),
    (lambda d: d.terminate("6"), LookupError, "no run with the id '6'"),
    (lambda d: d.runs("done"), ValueError, 'state must be "running", "stuck"'),
    (lambda d: d.runs(program=order(1)), TypeError, "a function with @program, or its name"),
    (lambda d: d.runs(since=datetime(2026, 1, 1)), ValueError, "needs a time zone"),  # noqa: DTZ001
    (lambda d: d.runs(after="7"), TypeError, "the last RunStatus of a page"),
    (lambda d: d.runs(limit=0), ValueError, "limit must be"),
    (lambda d: d.signal("7", "ok", key=1), TypeError, "key must be a string"),
    (lambda d: d.signal("7", "ok", key=""), ValueError, "key must not be empty"),
    (lambda d: d.signal("4", "ok", key="a"), LookupError, "no run with the id '4'"),
    (lambda d: d.start(order(1), id="7" * 1001), ValueError, "at most 1000 bytes"),
    (lambda d: d.start(order(1), id="7", connection=1), ValueError, "needs runs in Postgres"),
    (lambda d: d.prune(-1), ValueError, "older_than must be"),
    (lambda d: d.__aenter__(), RuntimeError, "open already"),
]


@pytest.mark.search
@pytest.mark.parametrize(("wrong", "error", "words"), WRONG)
@simulated
async def test_a_wrong_call(wrong: Any, error: type[Exception], words: str) -> None:
    async with process(order, refund) as durable:
        with pytest.raises(error, match=words):
            await wrong(durable)


@pytest.mark.parametrize(
    ("arguments", "error", "words"),
    [
        ({"system": None}, TypeError, "system must be an ActorSystem"),
        ({"where": 5}, TypeError, "where must be the path of a file"),
        ({"where": ":memory:"}, ValueError, "where must be the path of a file"),
        ({"programs": order}, TypeError, "a list of functions with @program"),
        ({"programs": [order(1)]}, TypeError, "without calling it"),
        ({"programs": [as_main(pure(1)), as_main(pure(2))]}, ValueError, "two programs"),
        ({"handlers": {int: str}}, TypeError, "a subclass of Effect"),
        ({"grace_period": -1}, ValueError, "grace_period must be"),
        ({"lease": 0}, ValueError, "lease must be"),
        (
            {"where": "postgresql:/ada:sesame@db"},
            ValueError,
            "where must be the path of a file, or",
        ),
        ({"shared": [1]}, TypeError, "shared must be a dict"),
    ],
)
@simulated
async def test_wrong_arguments(arguments: Any, error: type[Exception], words: str) -> None:
    async with ActorSystem() as system:
        right: Any = {"system": system, "where": "shop.db", "programs": []}
        given = right | arguments
        with pytest.raises(error, match=words):
            Durable(given.pop("system"), given.pop("where"), **given)


@simulated
async def test_a_caller_is_warned_if_no_process_performs_runs(
    caplog: pytest.LogCaptureFixture,
) -> None:
    caplog.clear()
    async with outsider(refund) as durable:
        running = asyncio.ensure_future(durable.run(refund(1), id="7"))
        await asyncio.sleep(1)
        assert "'7' waits until a process enters a Durable of shop.db" in caplog.text
        async with process(refund):
            assert await running == 1


# ------------------------------------------------------------ real files


@pytest.fixture
def file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return a path, and shorten the pauses of the engine."""
    monkeypatch.setattr(sqlite.SqliteDatabase, "poll_interval", 0.005)
    monkeypatch.setattr(replica, "RETRY_PAUSE", 0.005)
    return tmp_path / "shop.db"


@pytest.fixture
def _short_lock_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    """Only for a lock that stays: an ordinary commit of another connection may take longer."""
    monkeypatch.setattr(sqlite, "LOCK_TIMEOUT", 0.01)


def execute(file: Path, sql: str) -> None:
    with closing(sqlite3.connect(file)) as db:
        db.executescript(sql)


@pytest.mark.parametrize("kind", ["text", "other", "newer", "older"])
def test_a_file_that_is_not_ours_is_refused_and_unchanged(file: Path, kind: str) -> None:
    if kind == "text":
        file.write_text("orders\n" * 100)
    elif kind == "other":
        execute(file, "CREATE TABLE runs (x)")
    else:
        asyncio.run(life(pure(1), path=file))
        execute(file, f"PRAGMA user_version = {99 if kind == 'newer' else 1}")
    before = file.read_bytes()
    formats = {"newer": "has format 99.*upgrade", "older": "has format 1.*use a new one"}
    words = formats.get(kind, "not a file of effactor")
    with pytest.raises(StoreFailed, match=words):
        asyncio.run(life(pure(1), path=file))
    assert file.read_bytes() == before


@simulated
async def test_a_handler_of_an_operation_is_refused_and_not_ignored() -> None:
    with pytest.raises(
        TypeError, match=r"only subclasses of Effect; write handlers=handle\(on\(Sleep\)"
    ):
        await life(free_sleep(1), handlers={Sleep: print})


async def test_a_missing_folder(file: Path) -> None:
    with pytest.raises(StoreFailed, match="check that its folder exists"):
        await life(pure(1), path=file / "shop.db")


async def test_a_lock_that_cannot_be_written_makes_no_owner(
    file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    await life(pure(1), path=file)

    def connect(path: str, real: Any = sqlite3.connect, **more: Any) -> Any:
        # Not chmod, which does not bind root.
        mode = "ro" if path.endswith("-owner") else "rw"
        return real(f"file:{path}?mode={mode}", uri=True, **more)

    monkeypatch.setattr(sqlite3, "connect", connect)
    with pytest.raises(StoreFailed, match=r"read-only; allow writing .* its -owner file"):
        await life(pure(1), path=file)


async def test_a_second_process_uses_the_runs_of_a_file_and_takes_them_over(file: Path) -> None:
    link = file.with_name("link.db")
    link.symlink_to(file)
    main = as_main(free_wait_for_signal("go"))
    async with AsyncExitStack() as first_process:
        first = await first_process.enter_async_context(process(main, path=file))
        async with process(main, path=link) as second:
            assert engine_of(second).replica is None
            await second.start(main(), id="a")
            await second.signal("a", "go", 6)
            assert await second.result("a") == 6
            await first.start(main(), id="b")
            await first_process.aclose()
            await second.signal("b", "go", 7)
            assert await second.result("b") == 7


async def test_the_owner_notices_the_signal_of_another_connection(file: Path) -> None:
    main = as_main(free_wait_for_signal("go"))
    async with process(main, path=file) as durable:
        await durable.start(main(), id="r")
        async with outsider(path=file) as other:
            await other.signal("r", "go", 7)
        assert await durable.run(main(), id="r") == 7


@pytest.mark.parametrize("fault", ["locked", "full"])
@pytest.mark.usefixtures("_short_lock_timeout")
async def test_a_run_continues_after_its_file_has_failed(file: Path, fault: str) -> None:
    calls: list[None] = []

    def fails() -> str:
        calls.append(None)
        if fault == "locked":
            other.execute("BEGIN IMMEDIATE")
        else:
            # The file may not grow any more, which SQLite reports as a full disk.
            connection.execute("PRAGMA max_page_count = 1")
        return "x" * 50_000

    main = as_main(free_call(fails).map(len))
    async with process(main, path=file) as durable:
        file_store: Any = durable._store
        connection = file_store.database._connection
        with (
            closing(sqlite3.connect(file, isolation_level=None)) as other,
            pytest.raises(StoreFailed, match=f"shop.db cannot be used: .*{fault}"),
        ):
            await durable.run(main(), id="r")
        connection.execute("PRAGMA max_page_count = 1000000")
        assert await durable.run(main(), id="r") == 50_000
    assert len(calls) == 1


@pytest.mark.parametrize("send", [free_ask, free_tell])
@pytest.mark.usefixtures("_short_lock_timeout")
async def test_a_step_waits_for_the_store_of_its_actor(file: Path, send: Any) -> None:
    book = virtual(Book, "b")
    store = file.with_name("actors.db")
    main = as_main(send(book, Note("a")).then(free_ask(book, Note("b"))))
    async with process(main, path=file, store=store) as durable:
        with closing(sqlite3.connect(store, isolation_level=None)) as other:
            other.execute("BEGIN IMMEDIATE")
            with pytest.raises(StoreFailed, match=r"actors\.db cannot be used"):
                await durable.run(main(), id="r")
        assert await durable.run(main(), id="r") == 2


@pytest.mark.parametrize(
    "damage",
    [
        "DELETE FROM events",
        "UPDATE events SET at = 'x'",
        "UPDATE events SET n = n + 1",
        "UPDATE events SET reaction = '[1]'",
        "UPDATE events SET reaction = NULL",
    ],
)
async def test_a_damaged_journal_makes_its_run_stuck(file: Path, damage: str) -> None:
    async with process(order, path=file) as durable:
        await durable.start(order("tea"), id="7")
    execute(file, damage)
    async with process(order, path=file) as durable:
        with pytest.raises(RunStuck, match="its journal is damaged"):
            await durable.run(order("tea"), id="7")
        assert [run.id for run in await durable.runs("stuck")] == ["7"]


async def test_a_clock_that_was_ahead_delays_no_later_timer(file: Path) -> None:
    main = as_main(free_wait_for_signal("go").then(free_sleep(0.001)))
    async with process(main, path=file) as durable:
        await durable.start(main(), id="r")
    execute(file, "UPDATE events SET at = at + 365 * 86400")
    async with process(main, path=file) as durable, asyncio.timeout(30):
        await durable.signal("r", "go")
        await durable.run(main(), id="r")


@pytest.mark.thorough
@simulated
async def test_an_end_by_an_error_counts_as_a_crash_and_an_orderly_one_does_not() -> None:
    async def starts(*, fails: bool) -> str:
        for _ in range(11):
            with suppress(KeyError):
                async with process(main) as durable:
                    await durable.start(main(), id="r")
                    await asyncio.sleep(1)
                    if fails:
                        raise KeyError
        async with outsider() as other:
            return (await other.status("r")).state

    main = as_main(free_call(asyncio.sleep, DAY))
    assert await starts(fails=False) == "running"
    assert await starts(fails=True) == "stuck"
