"""`Recorder`: the requests of one test that can be raced, with the state before each.

Invariant: nothing that goes wrong here reaches the test. It becomes a reason why a request was not
raced.

A test of Django usually runs in a transaction that is rolled back. On Postgres, its rows are read
through its own connection, and its requests are raced after the rollback.

Rejected: making these tests transactional. The flush after each also deletes what migrations have
inserted, so later tests would have other results.
"""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable, Generator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from http import HTTPStatus
from pathlib import Path
from typing import Any, Final

from effactor._quoting import error_text
from effactor_interpreters.testing.races.databases import (
    Database,
    DatabaseTrouble,
    Fetch,
    Location,
    PostgresDatabase,
    Snapshot,
    database_at,
    name_of,
    watching_sqlite,
)
from effactor_interpreters.testing.races.named_databases import NOT_NAMED, NamedDatabases
from effactor_interpreters.testing.races.outcomes import changed_tables
from effactor_interpreters.testing.races.overrides import (
    DjangoSettings,
    Mocked,
    Overrides,
    watching_mocks,
)
from effactor_interpreters.testing.races.requests import SentRequest, listening

_EACH_ROUTE: Final = 3
"""So many requests of one route are kept of a test, and as many that were refused."""

_IN_MEMORY: Final = (
    "it uses SQLite in memory, to which two requests cannot connect; use a file, and name it in "
    '--races. In SQLAlchemy, write create_engine("sqlite:///test.db") without StaticPool; in '
    'Django, set DATABASES["default"]["TEST"]["NAME"]'
)
_ROLLED_BACK: Final = (
    "the test runs in a transaction that is rolled back, so no other connection sees its rows; let "
    "it commit, and delete the rows after it, as django_db(transaction=True) does"
)
_NO_CHANGE: Final = (
    "it changed nothing in the databases of --races; if it should, name the database that the "
    "tests use, and let them commit"
)


@dataclass(frozen=True, slots=True)
class RecordedRequest:
    """A request that has changed something, or that was refused after one that has.

    Attributes:
        before: The databases as they were before it.
        written: The tables that it has changed, by their database.
        refused_after: If it was refused without a change, the latest request of its route that
            has changed something.
    """

    sent: SentRequest
    before: dict[Location, Snapshot] = field(repr=False)
    written: dict[Location, list[str]]
    overrides: Overrides
    refused_after: RecordedRequest | None = None

    @property
    def label(self) -> str:
        """Its route as the table and the marker spell it."""
        return self.sent.route if self.refused_after is None else f"refused {self.sent.route}"

    @property
    def written_tables(self) -> set[str]:
        """The same, whatever their database."""
        return {name for names in self.written.values() for name in names}


@dataclass(slots=True, eq=False)
class _OpenRequest:
    before: dict[Location, Snapshot] = field(default_factory=dict[Location, Snapshot])
    problem: str = ""  # why it cannot be raced


class Recorder:
    """Listens to one test.

    Attributes:
        requests: Those that can be raced, in order.
        skipped: By route, why a request cannot be.
    """

    def __init__(self, named: NamedDatabases) -> None:
        self.requests: list[RecordedRequest] = []
        self.skipped: dict[str, str] = {}
        self._named = named
        self._transactions = django_transactions()  # an async test has another thread
        self._databases: dict[Location, Database] = {}
        self._open: list[_OpenRequest] = []
        self._latest_writers: dict[str, RecordedRequest] = {}  # by route
        self._list_mocks: Callable[[], list[Mocked]] = list
        self._lock = threading.RLock()  # clients and applications have threads of their own

    @contextmanager
    def recording(self) -> Generator[None]:
        """Record during the block. After it, no connection keeps a database from being dropped."""
        try:
            with listening(self), watching_sqlite(self._before_sqlite), watching_mocks() as mocks:
                self._list_mocks = mocks
                yield
        finally:
            for database in self._databases.values():
                database.close()

    def begin(self) -> Callable[[SentRequest | None], None]:
        """Read the state before a request."""
        request = _OpenRequest()
        with self._lock:
            try:
                request.before = {url: self._read(url) for url in self._on_servers}
            except Exception as trouble:
                request.problem = _problem(trouble)
            self._open.append(request)
        return partial(self._end, request)

    @cached_property
    def _on_servers(self) -> Sequence[Location]:
        return self._named.on_servers()

    def _before_sqlite(self, file: Path | None) -> None:
        with self._lock:
            for request in self._open:
                if file is None:
                    request.problem = _IN_MEMORY
                elif not self._named.has_file(file):
                    request.problem = f"it uses {name_of(file)}, and {NOT_NAMED}"
                elif file not in request.before and not request.problem:
                    try:
                        request.before[file] = self._read(file)
                    except Exception as trouble:
                        request.problem = _problem(trouble)

    def _read(self, location: Location) -> Snapshot:
        if location not in self._databases:
            self._databases[location] = database_at(location)
        return self._databases[location].read(_through(self._transactions, location))

    def _end(self, request: _OpenRequest, sent: SentRequest | None) -> None:
        with self._lock:
            self._open.remove(request)
            if sent is None or sent.status >= HTTPStatus.INTERNAL_SERVER_ERROR:
                return
            try:
                problem = request.problem or self._keep(request, sent)
            except Exception as trouble:
                problem = _problem(trouble)
            # That a request which is refused changes nothing is not worth a word.
            if problem and sent.status < HTTPStatus.BAD_REQUEST:
                self.skipped.setdefault(sent.route, problem)

    def _keep(self, request: _OpenRequest, sent: SentRequest) -> str:
        """Keep a request if it can be raced; otherwise, say why not."""
        written: dict[Location, list[str]] = {}
        for location, before in request.before.items():
            if names := changed_tables(before.tables, self._read(location).tables):
                written[location] = names
        overrides = Overrides(self._list_mocks(), DjangoSettings())
        recorded = RecordedRequest(sent, request.before, written, overrides)
        if written:
            self._latest_writers[sent.route] = recorded
            self._add(recorded)
            return ""
        if sent.status >= HTTPStatus.BAD_REQUEST and sent.route in self._latest_writers:
            self._add(replace(recorded, refused_after=self._latest_writers[sent.route]))
            return ""
        databases = [self._databases[location] for location in request.before]
        of_postgres = [each for each in databases if isinstance(each, PostgresDatabase)]
        is_uncommitted = any(each.has_uncommitted_rows() for each in of_postgres)
        if is_uncommitted and not self._transactions:
            return _ROLLED_BACK
        if unnamed := self._named.created_beside():
            return f"{_NO_CHANGE}; the tests have created {', '.join(unnamed)} on that server"
        return _NO_CHANGE

    def _add(self, request: RecordedRequest) -> None:
        if sum(each.label == request.label for each in self.requests) < _EACH_ROUTE:
            self.requests.append(request)


def _problem(error: Exception) -> str:
    """A test may also have replaced what the reading needs, such as sockets."""
    return str(error) if isinstance(error, DatabaseTrouble) else error_text(error)


def django_transactions() -> list[Any]:
    """List the connections of Django, in this thread, that are in the transaction of a test."""
    db = sys.modules.get("django.db")
    if db is None or not sys.modules["django.conf"].settings.configured:
        return []
    connections: list[Any] = db.connections.all(initialized_only=True)
    return [
        each
        for each in connections
        if each.connection is not None and any(block._from_testcase for block in each.atomic_blocks)  # noqa: SLF001 - nothing public tells it
    ]


def _through(transactions: Sequence[Any], location: Location) -> Fetch | None:
    """Return how to read what a test of Django has not committed; None if there is no such test."""
    for wrapper in transactions:
        if isinstance(location, Path):
            # A child process would inherit SQLite's lock, and could not release it.
            raise DatabaseTrouble(_ROLLED_BACK)
        if wrapper.vendor == "postgresql" and wrapper.settings_dict["NAME"] == location.database:
            return partial(_fetch_in_savepoint, wrapper)
    return None


def _fetch_in_savepoint(wrapper: Any, query: str) -> Sequence[Sequence[Any]]:
    """Use the driver itself, so that Django counts no query; an error must not end the test."""
    try:
        with closing(wrapper.connection.cursor()) as cursor:
            cursor.execute("SAVEPOINT effactor")
            try:
                cursor.execute(query)
                rows: Sequence[Sequence[Any]] = cursor.fetchall()
            finally:
                cursor.execute("ROLLBACK TO effactor; RELEASE effactor")
    except wrapper.Database.Error as error:
        raise DatabaseTrouble(f"the transaction of the test cannot be read: {error}") from None
    return rows
