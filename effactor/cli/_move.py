"""`effactor move`: move the store in a SQLite file to Postgres."""

from functools import partial
from pathlib import Path

import click

from effactor.cli import _console as console
from effactor.cli._console import WrongInput


@click.command()
@click.argument("file")
@click.argument("url")
def move(file: str, url: str) -> None:
    """Move the runs and the actors of a SQLite file to Postgres.

    Stop all processes that use FILE first. URL is the `postgresql://` URL that your service will
    use, with its role and its `?schema=`. A password can come from PGPASSWORD. The command creates
    the tables, and copies all rows in one transaction. Then it renames the file to FILE.moved, and
    leaves a note in its place, so that a process with the old setting fails. If the command is
    interrupted, run it again.

    \b
    effactor move shop.db postgresql://shop@db.example.com/shop
    """  # noqa: D301 - \b is click's mark for lines to keep
    from effactor.errors import StoreFailed
    from effactor_interpreters.durable.transactions.records import COLUMNS, TABLE
    from effactor_interpreters.storage.move import MoveRefused, move_store
    from effactor_interpreters.storage.postgres.database import PostgresDatabase
    from effactor_interpreters.storage.postgres.migrations import script_to_create_table
    from effactor_interpreters.storage.urls import file_name_of, is_url, plain_address

    try:
        source = plain_address(file)
        target = plain_address(url)
        if is_url(source) or not is_url(target):
            raise WrongInput("move takes a SQLite file, and then a postgresql:// URL")
        path = Path(file_name_of("move", "FILE", source))
        database = PostgresDatabase("move", target, "URL")
        further_tables = script_to_create_table(database.schema, TABLE, COLUMNS)
        progress = partial(console.progress, "rows")
        moved = move_store(path, database, further_tables, progress)
    except (MoveRefused, StoreFailed, ValueError) as error:
        raise WrongInput(str(error)) from None
    if moved.rows is None:
        console.text(f"{database.path} already has this store, so nothing was copied")
    else:
        console.text(f"copied {moved.rows:,} rows to {database.path}")
    console.text(f"moved; the old file is now {moved.backup.name}")
