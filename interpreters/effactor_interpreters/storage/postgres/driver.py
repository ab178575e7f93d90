"""Sends statements through asyncpg within a time limit, and summarizes its errors.

Each error becomes a `DriverError`, which says whether a retry can help and how to fix the problem.
"""

from collections.abc import Awaitable, Sequence
from typing import Final

from effactor_interpreters.storage.database import LACKS_CHARACTER
from effactor_interpreters.storage.loop_time import LoopTimeout
from effactor_interpreters.storage.postgres.pool import TOO_MANY_CONNECTIONS, AsyncpgConnection
from effactor_interpreters.storage.postgres.schema import in_schema
from effactor_interpreters.storage.postgres.sqlstates import (
    CONNECTION_ENDED,
    NO_DATABASE,
    NO_PRIVILEGE,
    READ_ONLY,
    TRANSIENT,
    UNSUPPORTED_CHARACTER,
    sqlstate_of,
)
from effactor_interpreters.storage.postgres.url import DEFAULT_POOL_SIZE
from effactor_interpreters.storage.transactions import Row, Statement, Transaction

STATEMENT_TIMEOUT: Final = 10.0
"""The time limit in seconds for one statement, and also for retrying a transaction."""

_NO_SQLSTATE: Final = ""  # a network error has no SQLSTATE
_POOLER_ADVICE: Final = "; behind a pooler, add prepared_statements=off to the options in the URL"
_ADVICE: Final = {
    _NO_SQLSTATE: "; check the server, and the host, port and options in the URL",
    READ_ONLY: "; name the primary in the URL, or all hosts and target_session_attrs=read-write",
    "26000": _POOLER_ADVICE,
    "28P01": (
        "; check the user and the password, which comes from the first of these that has one: "
        "the URL, its service, PGPASSWORD, a password file (chmod 600)"
    ),
    NO_DATABASE: "; create it, or name another in the URL",
    NO_PRIVILEGE: "; grant the user USAGE on the schema, and all rights on the tables effactor_*",
    "42704": "; if that is an option of the URL, correct its name or remove it",
    "42P05": _POOLER_ADVICE,
    "53100": "; free some space on the disk of the server",
    TOO_MANY_CONNECTIONS: (
        f"; a replica opens up to 4 connections beside its pool ({DEFAULT_POOL_SIZE} by default), "
        "so allow more, or set pool_size= in the URL of each process"
    ),
}


class DriverError(Exception):
    """A summary of an asyncpg error. It omits the traceback, whose frames hold the password.

    Attributes:
        reason: A one-line description, with advice on how to fix the problem.
        may_be_committed: Whether the server may have received the commit.
    """

    def __init__(
        self, error: Exception, *, is_commit: bool = False, timeout: float | None = None
    ) -> None:
        super().__init__()
        sqlstate = sqlstate_of(error) or _NO_SQLSTATE
        self.sqlstate: str = sqlstate
        is_bad_value = isinstance(error, UnicodeError)
        is_of_network = sqlstate == _NO_SQLSTATE and not is_bad_value
        has_ended = is_of_network or sqlstate.startswith(CONNECTION_ENDED)
        self.is_transient: bool = has_ended or sqlstate.startswith(TRANSIENT)
        # Whether the pool's other connections are probably unusable too. A server may be
        # read-only after a failover.
        self.invalidates_pool: bool = has_ended or sqlstate == READ_ONLY
        self.has_no_connection: bool = sqlstate == TOO_MANY_CONNECTIONS
        self.may_be_committed: bool = is_commit and has_ended
        self.is_timeout: bool = isinstance(error, TimeoutError)
        if self.is_timeout:
            seconds = timeout or STATEMENT_TIMEOUT
            text = str(error) or f"no answer in {seconds:g} seconds"
            self.reason: str = f"{text}; check the server and the network"
        elif sqlstate == UNSUPPORTED_CHARACTER:
            self.reason = LACKS_CHARACTER
        else:
            text = str(error) or repr(error)
            self.reason = text.splitlines()[0] + _ADVICE.get(sqlstate, "")

    def allows_retry(self, *, is_repeatable: bool) -> bool:
        if self.is_timeout:
            return False  # the caller has already waited for as long as retries may take
        return self.is_transient and (is_repeatable or not self.may_be_committed)


def reason_of(error: Exception, timeout: float | None = None) -> str:
    """Describe an asyncpg error in one line, with advice on how to fix the problem.

    *timeout* is the time limit that the caller has set, if it is not `STATEMENT_TIMEOUT`.
    """
    return DriverError(error, timeout=timeout).reason


async def run_command(connection: AsyncpgConnection, sql: str, *, is_commit: bool = False) -> None:
    try:
        with LoopTimeout(STATEMENT_TIMEOUT):
            await connection.execute(sql)
    except Exception as error:
        raise DriverError(error, is_commit=is_commit) from None


async def run_statements[A](
    connection: AsyncpgConnection,
    schema: str,
    transaction: Transaction[A],
    *,
    mark: str = "",
    commits_each: bool = False,
) -> A:
    """Run a transaction's statements, each prefixed with *mark*, and return its result."""
    try:
        statement = next(transaction)
        while True:
            try:
                rows = await _fetch(connection, mark + in_schema(schema, statement.sql), statement)
            except Exception as error:
                raise DriverError(error, is_commit=commits_each) from None
            statement = transaction.send(rows)
    except StopIteration as end:
        result: A = end.value
        return result


async def in_time_of_batch[A](statements: Awaitable[A]) -> A:
    """Await all statements of a batch, but only for half of the time limit of one statement.

    If no connection is released for a whole time limit, the callers that queue for one conclude
    that the server is dead. So a slow batch must give up its connection well before that.
    """
    seconds = STATEMENT_TIMEOUT / 2
    try:
        with LoopTimeout(seconds):
            return await statements
    except TimeoutError as error:
        raise DriverError(error, timeout=seconds) from None


async def _fetch(connection: AsyncpgConnection, sql: str, statement: Statement) -> Sequence[Row]:
    with LoopTimeout(STATEMENT_TIMEOUT):
        if statement.more_values:
            return await connection.fetchmany(sql, [statement.values, *statement.more_values])
        return await connection.fetch(sql, *statement.values)
