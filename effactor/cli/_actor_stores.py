"""Open the STORE argument of the commands for persistent actors. The store must already exist.

These commands need no actor system and no `Durable`, whose imports would double their time.
"""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine
from pathlib import Path

from effactor.cli._console import WrongInput
from effactor.errors import EffactorError
from effactor_interpreters.storage.database import Database
from effactor_interpreters.storage.postgres.database import PostgresDatabase
from effactor_interpreters.storage.sqlite.database import SqliteDatabase
from effactor_interpreters.storage.urls import file_name_of, is_url, plain_address


def run_on_store[T](store: str, request: Callable[[Database], Awaitable[T]]) -> T:
    """Run the async function *request* on the database of *store*, and return the result."""
    if store.lower().startswith("temporal:"):
        raise WrongInput(
            "persistent actors and their outbox are not on Temporal; name the store= of the Durable"
        )
    check_file(store)

    async def make_request() -> T:
        database = _database_at(store)
        try:
            await check_tables(database)
            return await request(database)
        finally:
            await database.close()

    return run_request(make_request())


def check_store(store: str) -> None:
    """Raise `WrongInput` unless *store* exists, and this release can read it."""
    run_on_store(store, lambda database: database.start())


def run_request[T](request: Coroutine[object, object, T]) -> T:
    """Run *request*, and convert expected errors, such as an unknown run id, to `WrongInput`."""
    try:
        return asyncio.run(request)
    except (EffactorError, ImportError, LookupError, TypeError, ValueError) as error:
        raise WrongInput(str(error)) from None


def _database_at(store: str) -> Database:
    address = plain_address(store)
    if is_url(address):
        return PostgresDatabase("STORE", address, "the URL")
    return SqliteDatabase(str(_file_of(store)))


async def check_tables(database: Database) -> None:
    """Raise `WrongInput` if a Postgres database does not have effactor's tables.

    Without this check, our first query would create the tables in the wrong database.
    """
    if isinstance(database, PostgresDatabase) and not await database.has_tables():
        raise WrongInput(
            f"{database.path} has no tables of effactor in the schema {database.schema}; name the "
            "database of your Durable or your persistent actors, with the same ?schema="
        )


def _file_of(store: str) -> Path:
    """Return the file that an argument names, or raise `WrongInput` if it is no path."""
    try:
        return Path(file_name_of("effactor", "the store", plain_address(store)))
    except ValueError as error:
        raise WrongInput(str(error).removeprefix("effactor: ")) from None


def check_file(store: str) -> None:
    """Raise `WrongInput` if *store* names a missing file, which a connection would create."""
    if is_url(plain_address(store)):
        return
    file = _file_of(store)
    try:
        size = file.stat().st_size
    except FileNotFoundError:
        raise WrongInput(f"the file {str(file)!r} does not exist") from None
    except OSError as error:
        raise WrongInput(f"the file {str(file)!r} cannot be read: {error.strerror}") from None
    if not file.is_file():
        raise WrongInput(f"{str(file)!r} is not a file; name the file of your runs or actors")
    if not size:
        raise WrongInput(f"{file} is empty; name the file of your runs or actors")
