"""`Wallet`: a balance that is enough for one payment, in the database that a stack uses."""

import sqlite3
from contextlib import closing
from dataclasses import dataclass
from importlib import import_module
from typing import Final, Literal

type Database = Literal["Postgres", "Redis", "SQLite"]

PRICE: Final = 100

_FILL: Final = f"""
    CREATE TABLE IF NOT EXISTS wallet (id int PRIMARY KEY, balance int);
    DELETE FROM wallet;
    INSERT INTO wallet VALUES (1, {PRICE});
"""  # noqa: S608 - a constant


@dataclass
class Wallet:
    """Where the balance is, and how the service pays from it.

    Attributes:
        address: The URL of the server, or the file of SQLite.
        is_fixed: Whether the service locks the balance before it reads it.
    """

    database: Database
    address: str
    is_fixed: bool = False

    @property
    def servers(self) -> list[str]:
        """The URLs that `explore` needs."""
        return [] if self.database == "SQLite" else [self.address]

    def url_for(self, driver: str) -> str:
        """Return the URL for SQLAlchemy."""
        if self.database == "SQLite":
            return f"sqlite:///{self.address}"
        return self.address.replace("://", f"+{driver}://")

    def reset(self) -> None:
        """Fill it."""
        if self.database == "SQLite":
            with closing(sqlite3.connect(self.address)) as file:
                file.executescript(f"PRAGMA synchronous = OFF; {_FILL}")
        elif self.database == "Redis":
            with import_module("redis").Redis.from_url(self.address) as client:
                client.set("balance", PRICE)
        else:
            connection = import_module("psycopg2").connect(self.address)
            with closing(connection), connection, connection.cursor() as cursor:
                cursor.execute(_FILL)
