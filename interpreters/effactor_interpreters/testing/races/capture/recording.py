"""`Recorder`: record a test's HTTP requests, and the database state before each request.

We keep a request if it has changed a row or a key, and its method is not GET, HEAD, OPTIONS or
TRACE. FastAPI's background tasks are a part of their request.

The requests of fixtures are not raced. Neither are those of a test that is marked `xfail`, unless
that test also has the marker `effactor_races`.

Invariant: an error during recording never reaches the test. It is reported as the reason why a
request was not raced.
"""

import sqlite3
import sys
import threading
from collections.abc import Callable, Generator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack
from dataclasses import dataclass, field
from functools import cached_property, partial
from http import HTTPStatus
from pathlib import Path
from typing import Final, NamedTuple

from effactor._internal.context_managers import contextmanager
from effactor._internal.quoting import error_text
from effactor_interpreters.current_test import eager_step
from effactor_interpreters.simulation.choices.servers import ServerUrl
from effactor_interpreters.simulation.internals.patches import Patches
from effactor_interpreters.testing.races.capture import django_support
from effactor_interpreters.testing.races.capture.child_process import Inherited
from effactor_interpreters.testing.races.capture.mock_answers import (
    MockAnswers,
    save_answers,
    watch_mocks,
)
from effactor_interpreters.testing.races.capture.named_databases import NamedDatabases
from effactor_interpreters.testing.races.capture.operations import (
    Operation,
    TargetRow,
    changes_between,
    target_row,
)
from effactor_interpreters.testing.races.capture.requests import (
    ENTRY_POINTS,
    SentRequest,
    listening,
)
from effactor_interpreters.testing.races.capture.shared_connections import (
    Foreign,
    OpenTransaction,
    SharedConnections,
    has_unflushed_changes,
    transaction_of,
)
from effactor_interpreters.testing.races.capture.sqlite_copies import (
    CONNECTOR,
    PRIVATE_MEMORY,
    checks_foreign_keys,
    image_after,
    image_through,
    tables_in,
)
from effactor_interpreters.testing.races.comparing.databases.locations import server_database_at
from effactor_interpreters.testing.races.comparing.databases.postgres import PostgresDatabase
from effactor_interpreters.testing.races.comparing.databases.snapshots import (
    DatabaseAccessError,
    ServerDatabase,
    Snapshot,
)
from effactor_interpreters.testing.races.comparing.databases.sqlite import watching_sqlite
from effactor_interpreters.testing.races.comparing.outcomes import Table
from effactor_interpreters.testing.races.comparing.statements import uses_rows, written_tables

_NO_CHANGE: Final = "it changed no row"
_NAME_IT: Final = "if it should have, name its Postgres or Redis in --races"
_REDIRECT: Final = "it was redirected, and no request to the new address has changed a row"
_TWO_IN_MEMORY: Final = "it uses two in-memory SQLite databases; give one of them a file"
_OVERLAPPING: Final = "the test has sent another request at the same time; send it alone once"
_SERVER_ERROR: Final = "it has changed rows and answered 5xx in its test; test a case that succeeds"
_UNFLUSHED: Final = (
    "its changes are still in a Session that the test shares; let the override of the dependency "
    "call flush after its yield"
)
_ROLLED_BACK: Final = (
    "its changes are in a transaction that is still open, and belongs neither to Django nor to "
    "SQLAlchemy; let the test commit"
)


class SkipReason(NamedTuple):
    """Why a request cannot be raced.

    Attributes:
        is_unchanged: Whether the only problem is that the request changed no row.
        may_write: False if the request only reads. A request that changed no row may still write,
            to a database that `--races` does not name.
        redirect: As in `SentRequest`.
    """

    text: str
    is_unchanged: bool = False
    may_write: bool = True
    redirect: str = ""


class State(NamedTuple):
    """The contents of all databases at one moment.

    Attributes:
        images: The serialized SQLite databases, by name.
        with_foreign_keys: The names of the SQLite databases that enforce foreign keys.
    """

    servers: Mapping[ServerUrl, Snapshot]
    images: Mapping[str, bytes]
    with_foreign_keys: frozenset[str] = frozenset()

    def completed_by(self, other: State) -> State:
        """Return this state, plus the databases that only *other* has."""
        return State(
            {**other.servers, **self.servers},
            {**other.images, **self.images},
            self.with_foreign_keys | other.with_foreign_keys,
        )


@dataclass(frozen=True, slots=True, eq=False)
class RecordedRequest:
    """A request that a test sent, with everything that is needed to send it again.

    Attributes:
        target: The changed row that the URL identifies, or None if there is none.
        statements: The SQL that the request ran through `sqlite3` or an ORM.
        test: The id of the test that sent the request.
        tables_of_steps: The tables that the steps of an eager worker wrote during the request.
    """

    sent: SentRequest
    operation: Operation
    before: State = field(repr=False)
    target: TargetRow | None = None
    statements: frozenset[str] = field(default=frozenset(), repr=False)
    mock_answers: Inherited[MockAnswers] = field(default_factory=lambda: Inherited({}))
    test: str = ""
    after: State = field(default_factory=lambda: State({}, {}), repr=False)
    tables_of_steps: frozenset[str] = frozenset()

    @property
    def user(self) -> str:
        """A string that identifies who sent the request; see `Credentials.user`."""
        return self.sent.content.credentials.user


type OnRecorded = Callable[[RecordedRequest], None]


class Recorder:
    """Records the requests that one test sends.

    Args:
        around_request: Takes the URLs of the server databases, and returns a context manager that
            we enter for the duration of a request. The context manager yields a callback, which
            receives the `RecordedRequest` if recording succeeds. Both may raise.

    Attributes:
        skipped: Maps each route that cannot be raced to the reason.
    """

    def __init__(
        self,
        named: NamedDatabases,
        shared: SharedConnections,
        around_request: Callable[[Sequence[ServerUrl]], AbstractContextManager[OnRecorded]],
    ) -> None:
        self.skipped: dict[str, SkipReason] = {}
        self._named = named
        self._shared = shared
        self._around_request = around_request
        # Look up the transactions now. They are thread-local, and an async test sends its requests
        # from a different thread.
        self._test_transactions = django_support.open_transactions()
        self._open: list[_OpenRequest] = []
        self._writing_routes: set[str] = set()
        self._patches = ExitStack()
        self._lock = threading.RLock()  # test clients and applications call us from other threads

    @contextmanager
    def recording(self) -> Generator[None]:
        """Record requests during the block.

        At the end, our database connections are closed, so that a fixture can drop the database.
        """
        with self._patches, ExitStack() as self._closing:
            self._patches.enter_context(listening(self, ENTRY_POINTS | django_support.ENTRY_POINTS))
            self._patches.enter_context(watching_sqlite(self._before_sqlite))
            self._shared.before_statement.append(self._before_sqlalchemy)
            self._patches.callback(self._shared.before_statement.remove, self._before_sqlalchemy)
            yield

    def stop(self) -> None:
        """Stop recording. A forked child calls this before it resends requests."""
        self._patches.close()

    @cached_property
    def _databases(self) -> dict[ServerUrl, ServerDatabase]:
        databases = {url: server_database_at(url) for url in self._named.on_servers()}
        for database in databases.values():
            self._closing.callback(database.close)
        return databases

    def begin(self) -> _OpenRequest:
        """Start recording a request, and take a snapshot of the server databases."""
        request = _OpenRequest(self._end)
        with self._lock, request.catching_errors():
            for other in self._open:
                other.problem = request.problem = SkipReason(_OVERLAPPING)
            self._open.append(request)
            request.read_servers(self._databases, self._test_transactions)
            request.older = self._shared.sqlalchemy_transactions()
            if not request.problem:
                # Make sure that we clean up even if the test ends before the request does.
                self._closing.push(request.closing)
                around = self._around_request(list(self._databases))
                request.on_recorded = request.closing.enter_context(around)
                request.watch()
        return request

    def _before_sqlite(self, connection: sqlite3.Connection, file: Path | None, sql: str) -> None:
        with self._lock:
            for request in self._open:
                request.statements.add(sql)
                with request.catching_errors():
                    request.use_sqlite(connection, CONNECTOR.name_of(connection, file))

    def _before_sqlalchemy(self, connection: Foreign, sql: str) -> None:
        with self._lock:
            for request in self._open:
                request.statements.add(sql)
                with request.catching_errors():
                    request.use_sqlalchemy(connection)

    def _end(self, request: _OpenRequest, sent: SentRequest | None) -> None:
        with self._lock:
            self._open.remove(request)
        with request.closing:
            request.watching.close()
            if sent is not None:
                self._on_answered(request, sent)

    def _on_answered(self, request: _OpenRequest, sent: SentRequest) -> None:
        if sent.response.status_code >= HTTPStatus.INTERNAL_SERVER_ERROR:
            if request.tables_before != request.tables_after:
                self.skipped.setdefault(sent.route, SkipReason(_SERVER_ERROR))
            return
        with request.catching_errors():
            if not request.problem:
                self._keep(request, sent)
        is_refused = sent.response.status_code >= HTTPStatus.BAD_REQUEST
        if request.problem and request.problem.is_unchanged:
            # It is normal that a rejected request changes nothing, so do not report that.
            earlier = self.skipped.get(sent.route)
            if not is_refused and (earlier is None or not earlier.may_write):
                self.skipped[sent.route] = request.problem
        elif request.problem:
            self.skipped[sent.route] = request.problem

    def _keep(self, request: _OpenRequest, sent: SentRequest) -> None:
        """Pass the finished request to its `on_recorded` callback, if it can be resent.

        If the request changed no rows, store the likely reason in `request.problem`.
        """
        before = request.tables_before
        after = request.tables_after
        operation = Operation(sent.route, changes_between(before, after))
        if operation.changes:
            self._writing_routes.add(sent.route)
        elif sent.response.status_code < HTTPStatus.BAD_REQUEST and has_unflushed_changes():
            request.problem = SkipReason(_UNFLUSHED)
            return
        elif sent.route not in self._writing_routes:
            # Record the likely reason why the request changed no rows. A route that has changed
            # rows before needs no explanation, because it probably just rejected this input.
            request.problem = self._why_no_change(request, sent)
        segments = sent.content.path.split("/")
        parameters = [segments[index] for index in sorted(sent.parameters)]
        request.on_recorded(
            RecordedRequest(
                sent._replace(content=sent.content.with_username(request.username)),
                operation,
                State(request.snapshots, request.images, frozenset(request.with_foreign_keys)),
                target_row(parameters, before, after),
                frozenset(request.statements),
                request.mock_answers,
                after=State(request.snapshots_after, request.images_after),
                tables_of_steps=frozenset(request.tables_of_steps),
            )
        )

    def _why_no_change(self, request: _OpenRequest, sent: SentRequest) -> SkipReason:
        if sent.redirect:
            return SkipReason(_REDIRECT, is_unchanged=True, may_write=False, redirect=sent.redirect)
        of_postgres = [db for db in self._databases.values() if isinstance(db, PostgresDatabase)]
        is_explained = self._test_transactions or self._shared.sqlalchemy_transactions()
        if not is_explained and any(each.has_uncommitted_rows() for each in of_postgres):
            return SkipReason(_ROLLED_BACK)
        text = f"{_NO_CHANGE}; {_NAME_IT}"
        if unnamed := self._named.unnamed_new_databases():
            text += f"; the tests have created {', '.join(unnamed)}"
        return SkipReason(text, is_unchanged=True, may_write=_may_write(request.statements))


def _may_write(statements: set[str]) -> bool:
    if any(map(uses_rows, statements)):
        return any(map(written_tables, statements))
    if "sqlalchemy" in sys.modules or "django.db" in sys.modules:
        return False
    # We do not see what a request sends through one of these drivers without an ORM.
    return any(name in sys.modules for name in ("asyncpg", "psycopg", "psycopg2", "redis"))


class _OpenRequest:
    """A request that is being recorded. It reads the databases before and after the request.

    Attributes:
        older: The SQLAlchemy transactions that were already open when the request began.
        problem: Why the request cannot be raced, or None.
    """

    def __init__(self, on_end: Callable[[_OpenRequest, SentRequest | None], None]) -> None:
        self.closing: ExitStack = ExitStack()
        self.watching: ExitStack = self.closing.enter_context(ExitStack())
        self.on_recorded: OnRecorded  # set by `Recorder.begin`, unless recording has failed
        self.statements: set[str] = set()
        self.tables_of_steps: set[str] = set()
        self.mock_answers: Inherited[MockAnswers] = Inherited({})
        self.username: str = ""
        self.with_foreign_keys: set[str] = set()
        self.snapshots: dict[ServerUrl, Snapshot] = {}
        self.images: dict[str, bytes] = {}
        self.snapshots_after: dict[ServerUrl, Snapshot] = {}
        self.images_after: dict[str, bytes] = {}
        self.tables_before: dict[str, Table] = {}
        self.tables_after: dict[str, Table] = {}
        self.older: list[OpenTransaction] = []
        self.problem: SkipReason | None = None
        self._on_end = on_end
        self._databases: Mapping[ServerUrl, ServerDatabase] = {}
        self._test_transactions: Sequence[OpenTransaction] = ()
        self._of_sqlite: dict[str, list[sqlite3.Connection]] = {}
        self._of_sqlalchemy: list[Foreign] = []

    def watch(self) -> None:
        """Record the request's mock calls, SQL and logged-in user until `self.watching` closes."""
        patches = Patches()
        self.watching.callback(patches.undo)
        watch_mocks(patches, partial(save_answers, self.mock_answers.value))
        django_support.watch_statements(patches, self._on_statement)
        django_support.intercept_users(patches, self._on_user)

    def _on_statement(self, sql: str) -> None:
        self.statements.add(sql)
        if eager_step.is_running:
            self.tables_of_steps |= written_tables(sql)

    def _on_user(self, user: object) -> object:
        self.username = django_support.username_of(user)
        return user

    @contextmanager
    def catching_errors(self) -> Generator[None]:
        """Catch any exception in the block, and store it as the reason for skipping the request.

        Any type of exception is possible, because the test may have mocked something that we need,
        such as sockets.
        """
        try:
            yield
        except Exception as error:
            is_worded = isinstance(error, DatabaseAccessError)
            text = str(error) if is_worded else error_text(error)
            self.problem = self.problem or SkipReason(text)

    def read_servers(
        self, databases: Mapping[ServerUrl, ServerDatabase], transactions: Sequence[OpenTransaction]
    ) -> None:
        self._databases = databases
        self._test_transactions = transactions
        self.snapshots = {url: self._read(url, transactions) for url in databases}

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
            if checks_foreign_keys(connection):
                self.with_foreign_keys.add(name)
        elif name == PRIVATE_MEMORY:
            self.problem = SkipReason(_TWO_IN_MEMORY)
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
        with self.catching_errors():
            still_open = filter(None, map(transaction_of, self._of_sqlalchemy))
            transactions = [*self._test_transactions, *still_open]
            for url, snapshot in self.snapshots.items():
                self.tables_before |= snapshot.tables
                self.snapshots_after[url] = self._read(url, transactions)
                self.tables_after |= self.snapshots_after[url].tables
            for name, image in list(self.images.items()):
                after = image_after(self._of_sqlite[name], name)
                if after is None:
                    del self.images[name]
                elif after == image:
                    self.images_after[name] = image  # keep only one copy in memory
                else:
                    self.images_after[name] = after
                    self.tables_before |= tables_in(image, name)
                    self.tables_after |= tables_in(after, name)
