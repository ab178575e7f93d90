"""The private and undocumented attributes of Django's connections that this app uses.

They are the same from Django 5.2 on. `check_django` says so if a release has changed them.
"""

from collections.abc import Callable
from itertools import takewhile
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from django.core.exceptions import ImproperlyConfigured
from django.db import DEFAULT_DB_ALIAS, connections

from effactor._internal.private_names import PrivateNames, Used
from effactor_interpreters.durable.performing.performer import LOG

if TYPE_CHECKING:
    from django.db.transaction import Atomic

_CONNECTION: Final = "django.db.backends.base.base:BaseDatabaseWrapper"
# We can stop using these private names once Django has a public way to inspect a connection's open
# transaction and its `on_commit` callbacks. They are defined in:
# https://github.com/django/django/blob/5.2.20/django/db/backends/base/base.py
# https://github.com/django/django/blob/5.2.20/django/db/transaction.py
_DJANGO: Final = PrivateNames(
    "effactor.django",
    "django",
    Used(_CONNECTION, "atomic_blocks"),
    Used(_CONNECTION, "autocommit"),
    Used(_CONNECTION, "closed_in_transaction"),
    Used(_CONNECTION, "in_atomic_block"),
    Used(_CONNECTION, "needs_rollback"),
    Used(_CONNECTION, "run_on_commit"),
    Used("django.db.transaction:Atomic", "_from_testcase"),
    Used("django.db.transaction:Atomic", "savepoint"),
    Used("django.db.transaction:Atomic", "using"),
)


type Wrapper = Any
"""A Django database connection (`DatabaseWrapper`). Django ships no type annotations."""


class _CommitHook(NamedTuple):
    """An entry in a Django connection's `run_on_commit` list.

    Django drops the entry when any of its `savepoints` is rolled back.
    """

    savepoints: set[str]
    function: Callable[[], object]
    is_robust: bool


def default_connection() -> Wrapper:
    """Return this thread's connection to the default database. It might not be open yet."""
    return connections[DEFAULT_DB_ALIAS]


def check_django() -> None:
    """Raise `ImproperlyConfigured` if the installed Django lacks an attribute that we use."""
    problems = _DJANGO.problems()
    if problems:
        raise ImproperlyConfigured(_DJANGO.explain(problems))


def has_transaction(connection: Wrapper) -> bool:
    """Return whether a transaction is open, without connecting to the database."""
    if connection.connection is None:
        return connection.in_atomic_block or not connection.settings_dict["AUTOCOMMIT"]
    return connection.in_atomic_block or not connection.autocommit


def is_in_test_transaction(connection: Wrapper) -> bool:
    """Return whether we are in a transaction that `TestCase` or pytest-django will roll back."""
    return block_of_test(connection) is not None


def block_of_test(connection: Wrapper) -> Atomic | None:
    """Return the innermost `atomic` block that `TestCase` or pytest-django will roll back."""
    blocks: list[Atomic] = connection.atomic_blocks
    return next(filter(_is_of_test, reversed(blocks)), None)


def own_blocks(connection: Wrapper) -> list[Atomic]:
    """Return the open `atomic` blocks inside of those of a test, innermost first."""
    return list(takewhile(lambda block: not _is_of_test(block), reversed(connection.atomic_blocks)))


def _is_of_test(block: Atomic) -> bool:
    return getattr(block, "_from_testcase", False)


def has_own_transaction(connection: Wrapper) -> bool:
    """Return whether a transaction is open, apart from those that a test will roll back."""
    if is_in_test_transaction(connection):
        return bool(own_blocks(connection))
    return has_transaction(connection)


def was_closed_in_transaction(connection: Wrapper) -> bool:
    """Return whether the connection was closed inside the current `atomic` block."""
    return bool(connection.closed_in_transaction)


def commit_callbacks(connection: Wrapper) -> list[Callable[[], object]]:
    """Return the callbacks registered with `on_commit` in the open transaction."""
    return [_CommitHook(*entry).function for entry in connection.run_on_commit]


def take_commit_callbacks(
    connection: Wrapper, skip: int = 0, only: Callable[[object], bool] = callable
) -> list[Callable[[], object]]:
    """Remove and return pending `on_commit` callbacks, so that Django does not call them.

    The first *skip* callbacks stay, and so do those that *only* rejects.
    """
    hooks = [_CommitHook(*entry) for entry in connection.run_on_commit[skip:]]
    connection.run_on_commit[skip:] = [hook for hook in hooks if not only(hook.function)]
    return [hook.function for hook in hooks if only(hook.function)]


def run_commit_callbacks(connection: Wrapper, skip: int) -> None:
    """Remove and call the pending `on_commit` callbacks after the first *skip*, as a commit does.

    An exception is logged if its callback is `robust`. Otherwise it drops the other callbacks.
    """
    try:
        while len(connection.run_on_commit) > skip:  # a callback may register another
            hook = _CommitHook(*connection.run_on_commit.pop(skip))
            try:
                hook.function()
            except Exception:
                if not hook.is_robust:
                    raise
                LOG.exception("the on_commit callback of a step has raised")
    finally:
        del connection.run_on_commit[skip:]
