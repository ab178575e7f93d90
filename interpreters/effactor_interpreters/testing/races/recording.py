"""`Recorder`: the requests of one test that can be raced, with the state before each.

Invariant: nothing that goes wrong here reaches the test. It becomes a reason why a request was not
raced.
"""

from __future__ import annotations

import sqlite3
import sys
import threading
from collections import Counter
from collections.abc import Callable, Generator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from contextvars import Context, copy_context
from dataclasses import dataclass, field, replace
from functools import cached_property
from http import HTTPStatus
from pathlib import Path
from typing import Final, NamedTuple

from effactor._internal.quoting import error_text
from effactor_interpreters.simulation.choices.servers import ServerUrl
from effactor_interpreters.testing.races.databases import (
    DatabaseTrouble,
    PostgresDatabase,
    ServerDatabase,
    Snapshot,
    server_database_at,
    watching_sqlite,
)
from effactor_interpreters.testing.races.named_databases import NamedDatabases
from effactor_interpreters.testing.races.operations import (
    Operation,
    TargetRow,
    changes_between,
    target_row,
)
from effactor_interpreters.testing.races.outcomes import Table
from effactor_interpreters.testing.races.requests import SentRequest, listening
from effactor_interpreters.testing.races.shared_connections import (
    Foreign,
    OpenTransaction,
    SharedConnections,
    django_transactions,
    has_unflushed_changes,
    transaction_of,
)
from effactor_interpreters.testing.races.sqlite_copies import (
    CONNECTOR,
    PRIVATE_MEMORY,
    image_after,
    image_through,
    tables_in,
)

_EACH_OPERATION: Final = 3
"""So many requests of one operation are kept of a test; and of a route, as many refused ones."""

NO_CHANGE: Final = "it changed no row"
_NAME_IT: Final = "if it should have, name its Postgres or Redis in --races"
_TWO_IN_MEMORY: Final = "it uses two databases of SQLite in memory; give one of them a file"
_OVERLAPPING: Final = "the test has sent another request at the same time"
_SERVER_ERROR: Final = "it has changed rows and answered 5xx in its test"
_UNFLUSHED: Final = (
    "its changes are still in a Session that the test shares; let the override of the dependency "
    "call flush after its yield"
)
_ROLLED_BACK: Final = (
    "its changes are in a transaction that is still open, and belongs neither to Django nor to "
    "SQLAlchemy; let the test commit"
)


class State(NamedTuple):
    """The databases at one moment.

    Attributes:
        images: Those of SQLite, by their names.
    """

    servers: Mapping[ServerUrl, Snapshot]
    images: Mapping[str, bytes]

    def completed_by(self, other: State) -> State:
        """Add the databases that only another state has."""
        return State({**other.servers, **self.servers}, {**other.images, **self.images})


@dataclass(frozen=True, slots=True, eq=False)
class RecordedRequest:
    """A request that has changed something, or that was refused after one that has.

    Attributes:
        target: The row that its path names; None if it has changed no such row.
        refused_after: If it has changed nothing, the latest request of its route that has.
    """

    sent: SentRequest
    operation: Operation
    before: State = field(repr=False)
    target: TargetRow | None = None
    refused_after: RecordedRequest | None = None


class Recorder:
    """Listens to one test.

    Args:
        on_kept: Gets each request that is kept as soon as it has ended, with the context variables
            that it began with. It may raise.

    Attributes:
        requests: Those that can be raced, in order.
        skipped: By route, why a request cannot be.
    """

    def __init__(
        self,
        named: NamedDatabases,
        shared: SharedConnections,
        on_kept: Callable[[RecordedRequest, Context], None],
    ) -> None:
        self.requests: list[RecordedRequest] = []
        self.skipped: dict[str, str] = {}
        self._named = named
        self._shared = shared
        self._on_kept = on_kept
        self._of_django = django_transactions()  # an async test has another thread
        self._open: list[_OpenRequest] = []
        self._latest_writers: dict[str, RecordedRequest] = {}  # by route
        self._counts = Counter[Operation]()
        self._patches = ExitStack()
        self._lock = threading.RLock()  # clients and applications have threads of their own

    @contextmanager
    def recording(self) -> Generator[None]:
        """Record during the block. After it, no connection keeps a database from being dropped."""
        with self._patches, ExitStack() as self._closing:
            self._patches.enter_context(listening(self))
            self._patches.enter_context(watching_sqlite(self._before_sqlite))
            self._shared.before_statement.append(self._before_sqlalchemy)
            self._patches.callback(self._shared.before_statement.remove, self._before_sqlalchemy)
            yield

    def stop(self) -> None:
        """Record no more, in a child process."""
        self._patches.close()

    @cached_property
    def _databases(self) -> dict[ServerUrl, ServerDatabase]:
        databases = {url: server_database_at(url) for url in self._named.on_servers()}
        for database in databases.values():
            self._closing.callback(database.close)
        return databases

    def begin(self) -> _OpenRequest:
        """Read the state before a request."""
        request = _OpenRequest(self._end)
        with self._lock, request.noting_problems():
            for other in self._open:
                other.problem = request.problem = _OVERLAPPING
            self._open.append(request)
            request.read_servers(self._databases, self._of_django)
            request.older = self._shared.sqlalchemy_transactions()
        return request

    def _before_sqlite(self, connection: sqlite3.Connection, file: Path | None) -> None:
        with self._lock:
            for request in self._open:
                with request.noting_problems():
                    request.use_sqlite(connection, CONNECTOR.name_of(connection, file))

    def _before_sqlalchemy(self, connection: Foreign, _statement: str) -> None:
        with self._lock:
            for request in self._open:
                with request.noting_problems():
                    request.use_sqlalchemy(connection)

    def _end(self, request: _OpenRequest, sent: SentRequest | None) -> None:
        with self._lock:
            self._open.remove(request)
        if sent is None:
            return
        if sent.response.status_code >= HTTPStatus.INTERNAL_SERVER_ERROR:
            if request.tables_before != request.tables_after:
                self.skipped.setdefault(sent.route, _SERVER_ERROR)
            return
        with request.noting_problems():
            if not request.problem:
                self._keep(request, sent)
        is_refused = sent.response.status_code >= HTTPStatus.BAD_REQUEST
        if request.problem.startswith(NO_CHANGE):
            if not is_refused:  # that a refused request changes nothing is not worth a word
                self.skipped.setdefault(sent.route, request.problem)
        elif request.problem:
            self.skipped[sent.route] = request.problem

    def _keep(self, request: _OpenRequest, sent: SentRequest) -> None:
        """Keep a request if it can be raced; otherwise, note why not."""
        before, after = request.tables_before, request.tables_after
        operation = Operation(sent.route, changes_between(before, after))
        recorded = RecordedRequest(sent, operation, State(request.snapshots, request.images))
        if operation.changes:
            segments = sent.content.path.split("/")
            parameters = [segments[index] for index in sorted(sent.parameters)]
            recorded = replace(recorded, target=target_row(parameters, before, after))
            self._latest_writers[sent.route] = recorded
        elif sent.response.status_code < HTTPStatus.BAD_REQUEST and has_unflushed_changes():
            request.problem = _UNFLUSHED
            return
        elif sent.route in self._latest_writers:  # a form may refuse with 200 or 302
            recorded = replace(recorded, refused_after=self._latest_writers[sent.route])
        else:
            request.problem = self._why_no_change()
            return
        self._counts[operation] += 1
        if self._counts[operation] <= _EACH_OPERATION:
            self.requests.append(recorded)
            self._on_kept(recorded, request.context)

    def _why_no_change(self) -> str:
        of_postgres = [db for db in self._databases.values() if isinstance(db, PostgresDatabase)]
        is_explained = self._of_django or self._shared.sqlalchemy_transactions()
        if not is_explained and any(each.has_uncommitted_rows() for each in of_postgres):
            return _ROLLED_BACK
        if unnamed := self._named.created_beside():
            return f"{NO_CHANGE}; {_NAME_IT}; the tests have created {', '.join(unnamed)}"
        return f"{NO_CHANGE}; {_NAME_IT}"


class _OpenRequest:
    """Reads the databases before and after one request.

    Attributes:
        older: The transactions of SQLAlchemy that were open before it, until it uses them.
        problem: Why it cannot be raced.
    """

    def __init__(self, on_end: Callable[[_OpenRequest, SentRequest | None], None]) -> None:
        self.context: Context = copy_context()
        self.snapshots: dict[ServerUrl, Snapshot] = {}
        self.images: dict[str, bytes] = {}
        self.tables_before: dict[str, Table] = {}
        self.tables_after: dict[str, Table] = {}
        self.older: list[OpenTransaction] = []
        self.problem: str = ""
        self._on_end = on_end
        self._databases: Mapping[ServerUrl, ServerDatabase] = {}
        self._of_django: Sequence[OpenTransaction] = ()
        self._of_sqlite: dict[str, list[sqlite3.Connection]] = {}
        self._of_sqlalchemy: list[Foreign] = []

    @contextmanager
    def noting_problems(self) -> Generator[None]:
        """A test may also have replaced what the reading needs, such as sockets."""
        try:
            yield
        except Exception as error:
            is_worded = isinstance(error, DatabaseTrouble)
            self.problem = self.problem or (str(error) if is_worded else error_text(error))

    def read_servers(
        self, databases: Mapping[ServerUrl, ServerDatabase], of_django: Sequence[OpenTransaction]
    ) -> None:
        self._databases = databases
        self._of_django = of_django
        self.snapshots = {url: self._read(url, of_django) for url in databases}

    def _read(self, url: ServerUrl, transactions: Sequence[OpenTransaction]) -> Snapshot:
        is_postgres = url.kind == "Postgres"
        same = [each for each in transactions if is_postgres and each.database == url.database]
        return self._databases[url].read(same[0].fetch if same else None)

    def use_sqlite(self, connection: sqlite3.Connection, name: str) -> None:
        used = self._of_sqlite.setdefault(name, [])
        if connection in used or self.problem:
            return
        if not used:
            self.images[name] = image_through(connection, name)
            CONNECTOR.note_foreign_keys(connection, name)
        elif name == PRIVATE_MEMORY:
            self.problem = _TWO_IN_MEMORY
        used.append(connection)

    def use_sqlalchemy(self, connection: Foreign) -> None:
        if connection in self._of_sqlalchemy:
            return
        self._of_sqlalchemy.append(connection)
        for transaction in self.older:
            if transaction.owner is connection.get_transaction():
                urls = [url for url in self.snapshots if url.database == transaction.database]
                self.snapshots |= {url: self._read(url, [transaction]) for url in urls}

    def end(self, sent: SentRequest | None) -> None:
        self._read_after()
        self._on_end(self, sent)

    async def end_in_loop(self, sent: SentRequest | None) -> None:
        if any(each.dialect.is_async for each in self._of_sqlalchemy):
            await sys.modules["sqlalchemy.util"].greenlet_spawn(self._read_after)
        else:
            self._read_after()
        self._on_end(self, sent)

    def _read_after(self) -> None:
        if self.problem:
            return
        with self.noting_problems():
            still_open = filter(None, map(transaction_of, self._of_sqlalchemy))
            transactions = [*self._of_django, *still_open]
            for url, snapshot in self.snapshots.items():
                self.tables_before |= snapshot.tables
                self.tables_after |= self._read(url, transactions).tables
            for name, image in list(self.images.items()):
                after = image_after(self._of_sqlite[name], name)
                if after is None:
                    del self.images[name]
                elif after != image:
                    self.tables_before |= tables_in(image, name)
                    self.tables_after |= tables_in(after, name)
