"""Django in a simulation: its connections are per run, and its async views use the simulated loop.

Django keeps a connection for each thread, and leaves it open. That of `reset` or of a fixture is a
real one, and that of an earlier run is closed.

This uses private names of Django and asgiref. Each function that patches one checks it first.
"""

from __future__ import annotations

import os
import sys
from typing import TYPE_CHECKING, Final

from effactor._internal.private_names import Defined, PrivateNames, Used
from effactor_interpreters.simulation.drivers.pools import PerRun, close_after_run, is_in_reset
from effactor_interpreters.simulation.sandbox.escapes import escape
from effactor_interpreters.simulation.sandbox.loop import current_loop
from effactor_interpreters.simulation.servers.connections import current_connections

if TYPE_CHECKING:
    from effactor_interpreters.simulation.drivers.pools import Foreign
    from effactor_interpreters.simulation.internals.patches import Patches
    from effactor_interpreters.simulation.sandbox.loop import SimulatedLoop
    from effactor_interpreters.simulation.servers.connections import OpenConnections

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
            return used  # they belong to no loop
        if any(connection.in_atomic_block for connection in outside):
            raise escape("Django's ORM in a transaction from before the run", _WITHOUT_TRANSACTION)
        return sys.modules["asgiref.local"].Local(handler.thread_critical)

    PerRun(db.ConnectionHandler, "_connections", new_connections).install(patches)


def install_transactions(patches: Patches, transaction: Foreign) -> None:
    """Refuse the transaction in which a `TestCase`, and pytest-django by default, runs a test."""
    if sys.modules["django"].VERSION >= (4, 1):
        _TRANSACTIONS.check()
    real_enter = transaction.Atomic.__enter__

    def enter(_connections: OpenConnections, atomic: Foreign) -> object:
        if getattr(atomic, "_from_testcase", False):  # from Django 4.1 on
            raise escape("Django's transaction around a test", _WITHOUT_TRANSACTION)
        return real_enter(atomic)

    patches.put_inside(current_connections, transaction.Atomic, "__enter__", enter)


def install_guard(patches: Patches, module: Foreign) -> None:
    """Let fixtures, and a `def` test with `sim`, use the ORM. Live, no loop runs around them."""
    real = module.get_running_loop

    def get_running_loop() -> object:
        connections = current_connections.get()
        if connections is not None and connections.participants.is_outside_of_tasks:
            raise RuntimeError("no running event loop")
        return real()

    # Through `vars`, since `put` would replace the function in all modules that have imported it.
    patches.put(_Globals(module), "get_running_loop", get_running_loop)


class _Globals:
    """The globals of a module, as the attributes of something that is no module."""

    def __init__(self, module: Foreign) -> None:
        self.__dict__ = module.__dict__


def install_sqlite(patches: Patches, backend: Foreign) -> None:
    """Close the connections to SQLite after their run. Those to Postgres end with their relays."""

    def close(wrapper: Foreign) -> None:
        if wrapper.connection is not None:
            wrapper.connection.close()

    close_after_run(patches, backend.DatabaseWrapper, close)


class _ConnectionPools:
    """The pools of Django's option `pool` in one run. A kill ends the threads of a pool."""

    def __init__(self, connections: OpenConnections) -> None:
        self._participants = connections.participants
        self._by_process: dict[object, dict[str, Foreign]] = {}

    def of_caller(self) -> dict[str, Foreign]:
        """Return those of the current process, by the alias of their database."""
        return self._by_process.setdefault(self._participants.current_process(), {})

    def end(self) -> None:
        self._by_process.clear()


def install_postgres(patches: Patches, backend: Foreign) -> None:
    """Give each run and each replica its own pools, which Django keeps in a class."""
    if sys.modules["django"].VERSION >= (5, 1):
        _POOLS.check()
    outside = getattr(backend.DatabaseWrapper, "_connection_pools", None)  # from Django 5.1 on

    def pools(_wrapper: Foreign) -> Foreign:
        connections = current_connections.get()
        return outside if connections is None else connections.state(_ConnectionPools).of_caller()

    patches.put(backend.DatabaseWrapper, "_connection_pools", property(pools))


def install_asgiref(patches: Patches, sync: Foreign) -> None:
    """Let `async_to_sync` use the simulated loop, as under an ASGI server, and make none."""
    _ASGIREF.check()
    real_call = sync.AsyncToSync.__call__

    def call(loop: SimulatedLoop, function: Foreign, /, *args: object, **kwargs: object) -> object:
        if loop.is_in_thread:
            sync.SyncToAsync.threadlocal.main_event_loop = loop
            sync.SyncToAsync.threadlocal.main_event_loop_pid = os.getpid()
        return real_call(function, *args, **kwargs)

    patches.put_inside(current_loop, sync.AsyncToSync, "__call__", call)
