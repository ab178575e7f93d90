"""Makes a test's transaction, which never commits, look like autocommit to an eager worker.

A *block* here is an `atomic` block of the application, as opposed to those of the test.
"""

from collections.abc import Callable, Generator, Mapping
from contextlib import AbstractContextManager, ExitStack, closing
from typing import Any, Final

from django.db import connections, transaction

from effactor._internal.context_managers import contextmanager
from effactor.django._internals import (
    Wrapper,
    commit_callbacks,
    is_in_test_transaction,
    own_blocks,
    run_commit_callbacks,
)

_ABOUT_SAVEPOINTS: Final = ("SAVEPOINT", "RELEASE", "ROLLBACK")


def alias_with_open_block() -> str | None:
    """Return the name of a database on which this thread is inside of a block, or None."""
    wrappers: list[Wrapper] = list(connections.all(initialized_only=True))
    return next((connection.alias for connection in wrappers if own_blocks(connection)), None)


@contextmanager
def around_ends_of_blocks(around: Callable[[], AbstractContextManager[None]]) -> Generator[None]:
    """Enter `around()` while a thread leaves its outermost block on some database.

    In a `TestCase` that block is only a savepoint, and Django tells nobody that it has ended. The
    patch can go if Django gets a signal for that:
    https://github.com/django/django/blob/5.2.20/django/db/transaction.py
    """
    atomic: Any = transaction.Atomic  # its stubs forbid the assignment of a method
    original = atomic.__exit__

    def leave(block: transaction.Atomic, *error: object) -> None:
        is_outermost = own_blocks(transaction.get_connection(block.using)) == [block]
        with ExitStack() as stack:
            if is_outermost:
                stack.enter_context(around())
            original(block, *error)

    atomic.__exit__ = leave
    try:
        yield
    finally:
        atomic.__exit__ = original


@contextmanager
def like_autocommit() -> Generator[None]:
    """Keep a step's database errors from breaking the test's transactions; run its callbacks."""
    wrappers: list[Wrapper] = list(connections.all(initialized_only=True))
    with ExitStack() as stack:
        for connection in wrappers:
            if is_in_test_transaction(connection) and not connection.needs_rollback:
                stack.enter_context(_like_autocommit_on(connection))
        yield


@contextmanager
def _like_autocommit_on(connection: Wrapper) -> Generator[None]:
    earlier = len(commit_callbacks(connection))
    with ExitStack() as stack:  # it calls these back in reverse order
        if connection.vendor == "postgresql":
            stack.enter_context(connection.execute_wrapper(_execute_in_savepoint))
        # After a failed write, Django refuses each query until this flag is cleared. The step may
        # set it, and so may its callbacks, so we clear it both before and after them.
        stack.callback(connection.set_rollback, False)  # noqa: FBT003
        stack.callback(run_commit_callbacks, connection, earlier)
        stack.callback(connection.set_rollback, False)  # noqa: FBT003
        yield


def _execute_in_savepoint[A](
    execute: Callable[..., A],
    sql: object,
    values: object,
    is_many: bool,  # noqa: FBT001 - Django passes it by position
    context: Mapping[str, Wrapper],
) -> A:
    """Undo only this statement if it fails. Postgres would abort the test's whole transaction.

    One savepoint around the step would be cheaper, but would also undo the step's earlier writes.
    """
    connection = context["connection"]
    has_savepoint = any(block.savepoint for block in own_blocks(connection))
    if has_savepoint or str(sql).startswith(_ABOUT_SAVEPOINTS):
        return execute(sql, values, is_many, context)
    # Use the driver's cursor, so that `assertNumQueries` does not count our statements.
    with connection.wrap_database_errors, closing(connection.connection.cursor()) as cursor:
        cursor.execute("SAVEPOINT effactor_statement")
        try:
            return execute(sql, values, is_many, context)
        except BaseException:
            cursor.execute("ROLLBACK TO effactor_statement")
            raise
        finally:
            cursor.execute("RELEASE effactor_statement")
