"""`DjangoBank`: the same bank, whose steps are `@atomic`.

A process can configure Django only once, and steps then have fewer threads. So only a session with
BANK_LIBRARY=django imports this: see test_with_django.py.
"""

import asyncio
import inspect
import re
from collections.abc import Callable, Mapping
from functools import wraps
from typing import TYPE_CHECKING, Any, override

import django
from django.conf import settings
from django.db import connection, connections
from durable.own_database.banks import Bank
from sqlalchemy import make_url

from effactor import Program
from effactor.django import atomic
from effactor.django._atomic import commit_records
from effactor_interpreters.durable.transactions.pruning import prune_records

if TYPE_CHECKING:
    from effactor.durable import Durable

_LEVELS = {"REPEATABLE READ": 3, "SERIALIZABLE": 4}  # as psycopg numbers them

settings.configure(INSTALLED_APPS=["effactor.django"], DATABASES={})
django.setup()


class OrmSession:
    """What the tests use of a session, on Django's connection."""

    def scalar(self, statement: object, values: Mapping[str, object] | None = None) -> Any:
        with connection.cursor() as cursor:
            cursor.execute(re.sub(r":(\w+)", r"%(\1)s", str(statement)), values)
            return cursor.fetchall()[0][0] if cursor.description else None

    execute = scalar

    def driver(self) -> Any:
        return connection.connection

    def at_commit(self, moment: str, function: Callable[[Any], object]) -> None:
        """Call a function as a part of the next COMMIT, which `on_commit` is not."""
        wrapper = connections["default"]

        def commit() -> None:
            del wrapper._commit
            if moment == "before_commit":
                function(self)
            wrapper._commit()
            if moment == "after_commit":
                function(self)

        wrapper._commit = commit


class DjangoBank(Bank):
    """While it is open, it is Django's default database. The tests read it through SQLAlchemy."""

    def __init__(self, url: str, **options: Any) -> None:
        super().__init__(url, **options)
        parts = make_url(url)
        database = {
            "ENGINE": f"django.db.backends.{parts.get_backend_name().replace('sqlite', 'sqlite3')}",
            "NAME": parts.database,
            "USER": parts.username,
            "PASSWORD": parts.password,
            "HOST": parts.host,
            "PORT": parts.port,
            "OPTIONS": {"timeout": 0} if "timeout" in parts.query else dict(parts.query),
        }
        if "isolation_level" in options:
            database["OPTIONS"]["isolation_level"] = _LEVELS[options["isolation_level"]]
        self._before = connections.settings["default"]
        _use(connections.configure_settings({"default": database})["default"])

    @override
    def transaction(
        self, function: Callable[..., Any], sessions: Any = None
    ) -> Callable[..., Program[Any]]:
        @wraps(function)
        def with_session(*args: object, **kwargs: object) -> object:
            return function(OrmSession(), *args, **kwargs)

        signature = inspect.signature(function)
        parameters = list(signature.parameters.values())[1:]
        vars(with_session)["__signature__"] = signature.replace(parameters=parameters)
        return atomic(with_session)

    @override
    async def create_tables(self) -> None:
        await super().create_tables()
        await asyncio.to_thread(_create_records)

    @override
    async def prune(self, durable: Durable, seconds: float) -> int:
        return await prune_records(durable._engine, commit_records, seconds)

    @override
    async def close(self) -> None:
        _use(self._before)
        await super().close()


def _use(database: Mapping[str, object]) -> None:
    """Each test has new threads, and so new connections."""
    connections.settings["default"] = database


def _create_records() -> None:
    from effactor.django.models import TransactionRecord

    with connection.schema_editor() as editor:
        editor.execute("DROP TABLE IF EXISTS effactor_transactions")
        editor.create_model(TransactionRecord)
    connection.close()
