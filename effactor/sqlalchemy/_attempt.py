"""`SessionAttempt`: one attempt at a `@transaction` step, which keeps the user from committing."""

from typing import Final, final, override

from sqlalchemy import Connection, event
from sqlalchemy.exc import DBAPIError, InvalidRequestError
from sqlalchemy.exc import TimeoutError as PoolTimeout
from sqlalchemy.orm import Session

from effactor.sqlalchemy._tables import begin_now, engine_of, is_in_autocommit, record_table
from effactor_interpreters.durable.records.steps import JournalName
from effactor_interpreters.durable.transactions.attempts import Attempt, DurableCall, Misuses
from effactor_interpreters.durable.transactions.records import Records

_HAS_BEGUN: Final = (
    'has tried to begin a transaction; remove "with session.begin()", because effactor begins and '
    "commits for you"
)
_HAS_TWO_BINDS: Final = (
    "has used a second connection, which cannot commit together with the first; write one "
    "@transaction for each database, each with a sessionmaker that has one engine"
)


@final
class SessionAttempt(Attempt):
    """One attempt at a `@transaction` step.

    For an `AsyncSession`, it wraps the underlying `sync_session`.
    """

    _MISUSES = Misuses(
        has_committed=(
            "has tried to commit; remove that, because effactor commits when the function returns, "
            "and use session.flush() if you need a generated id"
        ),
        has_ended=(
            "has ended its transaction, such as by session.rollback() or session.close(); raise an "
            'exception to roll back, or undo a part with "with session.begin_nested()"'
        ),
        has_caught=(
            "has caught a database error, such as an IntegrityError, which has aborted its "
            'transaction; put the statement that may fail into "with session.begin_nested()"'
        ),
        has_called=(
            "has called {}, which is a @transaction, too; move the shared code into a plain "
            "function that takes the session, and call that from both"
        ),
    )

    def __init__(self, name: str, call: DurableCall | None, session: Session) -> None:
        super().__init__(name, call)
        self._session = session
        self._connection: Connection  # set by `_open`
        self._transaction: object = None  # the session's transaction when the user's function began

    @property
    @override
    def arguments(self) -> tuple[Session]:
        return (self._session,)

    @override
    def _open(self, journal: JournalName | None) -> Records | None:
        engine = engine_of(self._name, self._session)
        table = None if journal is None else record_table(engine, journal)
        if table is not None:
            table.prepare(engine)
        self._connection = self._session.connection()
        self.has_connected = True
        if is_in_autocommit(self._connection):
            raise ValueError(
                f"{self._name}: the engine has the isolation level AUTOCOMMIT, so it has no "
                "transactions; give @transaction a sessionmaker with another level"
            )
        if table is not None:
            return table.begin(self._connection)
        begin_now(self._connection)
        return None

    @override
    def _flush(self) -> None:
        if self._session.get_transaction() is not self._transaction:
            self._refuse(self._MISUSES.has_ended)
        if not self._session.is_active:  # a flush has failed
            self._refuse(self._MISUSES.has_caught)
        self._session.flush()
        if self._call is None and self._connection.dialect.name == "postgresql":
            # If an earlier error has aborted the transaction, Postgres silently turns COMMIT into a
            # rollback. So send a dummy query, which raises in that case. We can remove the query if
            # Postgres ever makes that COMMIT fail. Other drivers have the same problem:
            # https://github.com/pgjdbc/pgjdbc/issues/1697
            self._connection.exec_driver_sql("SELECT 1")

    @override
    def _commit(self) -> None:
        driver = self._connection.connection
        try:
            self._session.commit()
        except DBAPIError as error:
            # Roll back explicitly. SQLite leaves the transaction open if COMMIT fails, and the
            # connection would return to the pool in that state. This can be removed if SQLAlchemy's
            # `_do_commit` starts to roll back after an error:
            # https://github.com/sqlalchemy/sqlalchemy/blob/rel_2_1_10/lib/sqlalchemy/engine/base.py
            if not error.connection_invalidated and driver.is_valid:
                driver.rollback()
            raise

    @override
    def close(self) -> None:
        self.stop_guarding()
        self._session.close()

    def stop_guarding(self) -> None:
        """Stop rejecting commits. The connection may belong to the user and outlive this step."""
        self._is_guarding = False

    # ------------------------------------------------------------ classifying database errors

    @override
    def error_of_driver(self, error: Exception) -> BaseException | None:
        return error.orig if isinstance(error, DBAPIError) else None

    @override
    def may_connect_later(self, error: Exception) -> bool:
        # A pool timeout is worth retrying: a thousand runs may start a step concurrently, while the
        # default pool has 15 connections.
        return isinstance(error, PoolTimeout)

    @override
    def has_lost_connection(self, error: Exception) -> bool:
        return isinstance(error, DBAPIError) and error.connection_invalidated

    # ------------------------------------------------------------ detecting misuse

    @override
    def _misuse_behind(self, error: Exception) -> str:
        # Only the error message shows that the user's function called `session.begin()`. We can
        # stop matching the message if SQLAlchemy gives that error its own class:
        # https://github.com/sqlalchemy/sqlalchemy/blob/rel_2_1_10/lib/sqlalchemy/orm/session.py
        is_begun = isinstance(error, InvalidRequestError) and "is already begun" in str(error)
        return _HAS_BEGUN if is_begun else ""

    @override
    def _guard(self) -> None:
        self._transaction = self._session.get_transaction()
        self._guard_connection(self._connection)
        event.listen(self._session, "after_begin", self._refuse_other_connection)

    def _guard_connection(self, connection: Connection) -> None:
        event.listen(connection, "commit", self._refuse_commit)
        event.listen(connection, "before_cursor_execute", self._before_execute)

    def _refuse_commit(self, connection: Connection) -> None:
        if self._is_guarding:
            # Roll back ourselves. When a "commit" listener raises, SQLAlchemy considers the
            # transaction ended, and sends no rollback. We can remove this call if SQLAlchemy's
            # `_do_commit` starts to roll back after an error:
            # https://github.com/sqlalchemy/sqlalchemy/blob/rel_2_1_10/lib/sqlalchemy/engine/base.py
            connection.connection.rollback()
            self._refuse(self._MISUSES.has_committed)

    def _before_execute(self, _connection: object, _cursor: object, sql: str, *_: object) -> None:
        self._check_statement(sql)

    def _refuse_other_connection(self, session: Session, _: object, connection: Connection) -> None:
        if self._is_guarding and connection is not self._connection:
            self._guard_connection(connection)
            has_ended = session.get_transaction() is not self._transaction
            self._refuse(self._MISUSES.has_ended if has_ended else _HAS_TWO_BINDS)
