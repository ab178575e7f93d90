"""Django in a simulation: each run has its own connections, and async views use its loop.

Django keeps one open connection per thread. A run cannot reuse it: a connection from `reset` or a
fixture bypasses the simulated network, and a connection from an earlier run is closed.

This uses private names of Django and asgiref. Each `install` function checks the names that it
patches. We need them until Django has public ways to swap its connections and pools and to
recognize a test's transaction, and until `async_to_sync` accepts a loop:
https://github.com/django/django/blob/5.2.20/django/utils/connection.py
https://github.com/django/django/blob/5.2.20/django/db/transaction.py
https://github.com/django/django/blob/5.2.20/django/db/backends/postgresql/base.py
https://github.com/django/asgiref/blob/3.14.0/asgiref/sync.py
"""

import os
import sys
from typing import Final

from effactor._internal.private_names import Defined, PrivateNames, Used
from effactor_interpreters.simulation.drivers.pools import (
    Foreign,
    PerRun,
    close_after_run,
    is_in_reset,
)
from effactor_interpreters.simulation.internals.patches import Patches
from effactor_interpreters.simulation.sandbox.escapes import escape
from effactor_interpreters.simulation.sandbox.loop import SimulatedLoop, current_loop
from effactor_interpreters.simulation.servers.connections import (
    OpenConnections,
    current_connections,
)

CONNECTIONS: Final = PrivateNames(
    "the simulator", "django", Used("django.utils.connection:BaseConnectionHandler", "_connections")
)
_TRANSACTIONS: Final = PrivateNames(
    "the simulator", "django", Used("django.db.transaction:Atomic", "_from_testcase")
)
_POOLS: Final = PrivateNames(
    "the simulator",
    "django",
    Used("django.db.backends.postgresql.base:DatabaseWrapper", "_connection_pools"),
)
_ASGIREF: Final = PrivateNames(
    "the simulator",
    "asgiref",
    Defined("asgiref.sync:SyncToAsync", "threadlocal"),
    Used("asgiref.sync:AsyncToSync", "main_event_loop"),
    Used("asgiref.sync:AsyncToSync", "main_event_loop_pid"),
    Used("asgiref.sync:AsyncToSync", "executors"),
)


_WITHOUT_TRANSACTION: Final = (
    "other connections cannot see its data; use TransactionTestCase, or "
    "pytest.mark.django_db(transaction=True)"
)


def install(patches: Patches, db: Foreign) -> None:
    """Give each run connections of its own."""
    CONNECTIONS.check()
    handler = db.connections
    is_configured = sys.modules["django.conf"].settings.configured
    outside: list[Foreign] = handler.all(initialized_only=True) if is_configured else []

    def new_connections(handler: Foreign, used: Foreign) -> Foreign:
        if is_in_reset():
            # The user's `reset` function can keep the existing connections, because Django's
            # connections are not tied to an event loop.
            return used
        if any(connection.in_atomic_block for connection in outside):
            raise escape("Django's ORM in a transaction from before the run", _WITHOUT_TRANSACTION)
        return sys.modules["asgiref.local"].Local(handler.thread_critical)

    PerRun(db.ConnectionHandler, "_connections", new_connections).install(patches)


def install_transactions(patches: Patches, transaction: Foreign) -> None:
    """Raise an error if `TestCase` or pytest-django wraps a simulated test in a transaction."""
    _TRANSACTIONS.check()
    real_enter = transaction.Atomic.__enter__

    def enter(_connections: OpenConnections, atomic: Foreign) -> object:
        if atomic._from_testcase:
            raise escape("Django's transaction around a test", _WITHOUT_TRANSACTION)
        return real_enter(atomic)

    patches.put_inside(current_connections, transaction.Atomic, "__enter__", enter)


def install_guard(patches: Patches, module: Foreign) -> None:
    """Let fixtures and synchronous tests use the ORM, although the simulated loop is running.

    Django refuses ORM calls while an event loop is running. Without the simulator, no loop would be
    running around this code. We need the patch as long as Django makes that check:
    https://github.com/django/django/blob/5.2.20/django/utils/asyncio.py
    """
    real = module.get_running_loop

    def get_running_loop() -> object:
        connections = current_connections.get()
        if connections is not None and connections.participants.is_outside_of_tasks:
            raise RuntimeError("no running event loop")
        return real()

    # Patch only this module. If we passed the module itself, `Patches` would also replace
    # `get_running_loop` in every other module that has imported it.
    patches.put(_Globals(module), "get_running_loop", get_running_loop)


class _Globals:
    """Exposes a module's globals as the attributes of a plain object."""

    def __init__(self, module: Foreign) -> None:
        self.__dict__ = module.__dict__


def install_sqlite(patches: Patches, backend: Foreign) -> None:
    """Close Django's SQLite connections when their run ends.

    Postgres connections need no patch, because they close together with their simulated sockets.
    """

    def close(wrapper: Foreign) -> None:
        if wrapper.connection is not None:
            wrapper.connection.close()

    close_after_run(patches, backend.DatabaseWrapper, close)


class _ConnectionPools:
    """One run's connection pools for Django's `pool` option, separate for each process.

    Simulated processes cannot share a pool, because killing a process ends its pool's threads.
    """

    def __init__(self, connections: OpenConnections) -> None:
        self._participants = connections.participants
        self._by_process: dict[object, dict[str, Foreign]] = {}

    def of_caller(self) -> dict[str, Foreign]:
        """Return the current simulated process's pools, keyed by database alias."""
        return self._by_process.setdefault(self._participants.current_process(), {})

    def end(self) -> None:
        self._by_process.clear()


def install_postgres(patches: Patches, backend: Foreign) -> None:
    """Give each run and each replica its own pools. Django keeps them in a class attribute."""
    _POOLS.check()
    outside = backend.DatabaseWrapper._connection_pools

    def pools(_wrapper: Foreign) -> Foreign:
        connections = current_connections.get()
        return outside if connections is None else connections.state(_ConnectionPools).of_caller()

    patches.put(backend.DatabaseWrapper, "_connection_pools", property(pools))


def install_asgiref(patches: Patches, sync: Foreign) -> None:
    """Make `async_to_sync` reuse the simulated loop, as it would reuse an ASGI server's loop."""
    _ASGIREF.check()
    real_call = sync.AsyncToSync.__call__

    def call(loop: SimulatedLoop, function: Foreign, /, *args: object, **kwargs: object) -> object:
        if loop.is_in_thread:
            sync.SyncToAsync.threadlocal.main_event_loop = loop
            sync.SyncToAsync.threadlocal.main_event_loop_pid = os.getpid()
        return real_call(function, *args, **kwargs)

    patches.put_inside(current_loop, sync.AsyncToSync, "__call__", call)
