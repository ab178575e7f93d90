"""Patch each database driver once per series of simulated runs, as soon as it is imported."""

import sys
from collections.abc import Callable
from functools import partial
from types import ModuleType
from typing import Final

from effactor_interpreters.simulation.drivers import (
    aiosqlite,
    anyio,
    django,
    libpq,
    psycopg2,
    refused,
    shared_clients,
    sqlite_locks,
    time_travel,
    uvicorn,
)
from effactor_interpreters.simulation.internals.patches import Patches

_INSTALLERS: Final[dict[str, Callable[[Patches, ModuleType], None]]] = {
    "aiosqlite": aiosqlite.install,
    "anyio._backends._asyncio": anyio.install,
    "asgiref.sync": django.install_asgiref,
    "asyncpg": shared_clients.install_asyncpg,
    "concurrent.futures.interpreter": refused.install_interpreter_pool,
    "concurrent.interpreters": refused.install_interpreters,
    "django.db": django.install,
    "django.db.backends.postgresql.base": django.install_postgres,
    "django.db.backends.sqlite3.base": django.install_sqlite,
    "django.db.transaction": django.install_transactions,
    "django.utils.asyncio": django.install_guard,
    "freezegun.api": time_travel.install_freezegun,
    "psycopg": libpq.install,
    "psycopg2": psycopg2.install,
    "psycopg2.pool": psycopg2.install_pools,
    "redis": shared_clients.install_redis,
    "redis.asyncio": shared_clients.install_async_redis,
    "sqlalchemy": shared_clients.install_sqlalchemy,
    "sqlite3": sqlite_locks.install,
    "starlette.testclient": refused.install_test_client,
    "time_machine": time_travel.install_time_machine,
    "uvicorn.server": uvicorn.install,
    **dict.fromkeys(refused.REACHING_CALLS, refused.install),
}


def patch_drivers(patches: Patches) -> None:
    """Patch the drivers that are already imported, and patch the rest when they are imported."""
    if patches.after_import is None:
        patches.after_import = partial(_patch_loaded, patches, dict(_INSTALLERS))
    patches.after_import()


def _patch_loaded(patches: Patches, left: dict[str, Callable[[Patches, ModuleType], None]]) -> None:
    # Check the type, because a test may have replaced a module with a mock.
    for name in [name for name in left if isinstance(sys.modules.get(name), ModuleType)]:
        # Remove the entry first, because an import inside the installer calls this function again.
        install = left.pop(name)
        try:
            install(patches, sys.modules[name])
        except RuntimeError:
            # The driver lacks a private name that we need. Put the installer back, so that later
            # runs fail too instead of using the driver unpatched.
            left[name] = install
            raise
