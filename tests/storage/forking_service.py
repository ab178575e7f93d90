"""A service that forks: `forking_service SCENARIO STORE`. It prints what happens."""

# ruff: noqa: T201 - the tests read what it prints

import asyncio
import gc
import os
import subprocess
import sys
from collections.abc import Callable, Coroutine
from functools import partial
from typing import Any

from lease_rows import take
from run_module import command_for

from effactor.errors import StoreFailed
from effactor_interpreters.storage.database import Database
from effactor_interpreters.storage.postgres.database import PostgresDatabase
from effactor_interpreters.storage.shareable import Kind, Shareable
from effactor_interpreters.storage.sqlite.database import SqliteDatabase
from effactor_interpreters.storage.store import ActorCommit, Store, StoredName, StoredReply
from effactor_interpreters.storage.transactions import Transaction, execute


async def deposit(database: Database) -> None:
    store = Store(database)
    name = StoredName("card", "ada", "ada")
    loaded = await take(store, name)
    reply = StoredReply(str(loaded.version), 0.0, "", "")
    await store.save(name, loaded, ActorCommit("", [reply]))


async def own(database: SqliteDatabase) -> None:
    database.own()


def attempt(call: Coroutine[Any, Any, object]) -> None:
    try:
        asyncio.run(call)
    except StoreFailed as error:
        print("refused" if "was forked" in error.reason else error, flush=True)
    else:
        print("confirmed", flush=True)


def become_a_daemon(close: Callable[[], object]) -> None:
    """Fork, and return in the child once the parent has closed its store and ended."""
    reading, writing = os.pipe()
    if os.fork():
        close()
        sys.exit()
    os.close(writing)
    os.read(reading, 1)


def unused_database(path: str) -> None:
    database = SqliteDatabase(path)
    become_a_daemon(database.disconnect)
    attempt(deposit(database))
    os._exit(0)  # a crash


def used_database(path: str) -> None:
    database = SqliteDatabase(path)
    attempt(own(database))
    attempt(deposit(database))
    become_a_daemon(database.disconnect)
    attempt(deposit(database))
    attempt(own(database))
    attempt(database.start())
    asyncio.run(database.close())


def second_database(path: str) -> None:
    async def open_anew() -> None:
        SqliteDatabase(path)

    database = SqliteDatabase(path)
    attempt(deposit(database))
    become_a_daemon(database.disconnect)
    attempt(open_anew())


def child_that_exits_late(path: str) -> None:
    """Another process writes and crashes, before a child with an outdated connection exits."""
    database = SqliteDatabase(path)
    attempt(deposit(database))
    become_a_daemon(database.disconnect)
    subprocess.run([*command_for(__spec__.name), "crashing_writer", path], check=True)
    database.disconnect()
    del database
    gc.collect()


def crashing_writer(path: str) -> None:
    database = SqliteDatabase(path)
    attempt(deposit(database))
    os._exit(0)


def crashing_owner(path: str) -> None:
    """The child outlives an owner that crashes, and another process becomes the owner."""
    database = SqliteDatabase(path)
    database.own()
    become_a_daemon(lambda: os._exit(0))
    subprocess.run([*command_for(__spec__.name), "next_owner", path], check=True)


def next_owner(path: str) -> None:
    database = SqliteDatabase(path)
    print("owns" if database.own() else "waits", flush=True)
    database.disown()


def used_postgres(url: str) -> None:
    async def backend() -> int:
        [[pid]] = await store.read(lambda: execute("SELECT pg_backend_pid()"))
        return int(pid)

    async def in_the_child() -> None:
        await deposit(store)
        print("shared" if await backend() == backend_of_parent else "own", flush=True)
        await store.close()

    store = PostgresDatabase("test", url)
    loop = asyncio.new_event_loop()
    backend_of_parent = loop.run_until_complete(backend())
    if not os.fork():
        asyncio.run(in_the_child())
        gc.collect()
        sys.exit()
    os.wait()
    is_kept = loop.run_until_complete(backend()) == backend_of_parent
    print("kept" if is_kept else "lost", flush=True)
    loop.run_until_complete(store.close())
    loop.close()


def full_batch(url: str) -> None:
    """Fork while a batch has written its rows, and another batch is waiting for the connection."""

    def add(number: int) -> Transaction[None]:
        yield from execute("INSERT INTO effactor_rests (limit_name) VALUES ($1)", str(number))
        if number == 1:
            loop.stop()
        yield from execute("SELECT 1")

    async def add_all(numbers: range) -> None:
        writes = [Shareable(Kind.START_RUN, f"{n:03}", partial(add, n)) for n in numbers]
        await asyncio.gather(*map(store.write, writes))

    async def in_the_child() -> None:
        await add_all(range(200, 210))
        await store.close()

    store = PostgresDatabase("test", f"{url}?pool_size=1")
    store.idle_timeout = 100
    loop = asyncio.new_event_loop()
    loop.run_until_complete(store.start())
    adding = loop.create_task(add_all(range(150)))
    loop.run_forever()
    if not os.fork():
        asyncio.run(in_the_child())
        gc.collect()
        sys.exit()
    os.wait()
    loop.run_until_complete(adding)
    count = "SELECT count(*), count(DISTINCT xmin::text) FROM effactor_rests"
    [[rows, commits]] = loop.run_until_complete(store.read(partial(execute, count)))
    print(f"{rows} rows in {commits} commits", flush=True)
    loop.run_until_complete(store.close())
    loop.close()


if __name__ == "__main__":
    scenario_name, store_address = sys.argv[1:]
    scenario = globals()[scenario_name]
    scenario(store_address)
