"""Give each simulated run fresh connection pools in SQLAlchemy, asyncpg and redis-py.

The pools keep their connections in private attributes. If a release renamed one, a connection would
survive into the next run. So each `install` function checks the names first. An attribute that only
some releases have is patched in all of them, with a comment.

A library's patches can go when it offers a public way to swap out the connections of an existing
pool. The private names come from these files:
https://github.com/sqlalchemy/sqlalchemy/blob/rel_2_1_10/lib/sqlalchemy/pool/base.py
https://github.com/sqlalchemy/sqlalchemy/blob/rel_2_1_10/lib/sqlalchemy/event/attr.py
https://github.com/sqlalchemy/sqlalchemy/blob/rel_2_1_10/lib/sqlalchemy/util/langhelpers.py
https://github.com/MagicStack/asyncpg/blob/v0.32.0/asyncpg/pool.py
https://github.com/MagicStack/asyncpg/blob/v0.32.0/asyncpg/connection.py
https://github.com/redis/redis-py/blob/v8.2.1/redis/connection.py
https://github.com/redis/redis-py/blob/v8.2.1/redis/asyncio/connection.py
"""

import asyncio
import sys
from inspect import getclosurevars, isfunction
from typing import TYPE_CHECKING, Final

from effactor._internal.private_names import Defined, PrivateNames, Used
from effactor_interpreters.simulation.drivers.pools import (
    Foreign,
    PerRun,
    close_after_run,
    is_in_reset,
    silence_after_run,
)

if TYPE_CHECKING:
    from effactor_interpreters.simulation.internals.patches import Patches

SQLALCHEMY: Final = PrivateNames(
    "the simulator",
    "sqlalchemy",
    Defined("sqlalchemy.pool.base", "_ConnectionRecord"),
    Used("sqlalchemy.pool.base:_ConnectionRecord", "_ConnectionRecord__pool"),
    Used("sqlalchemy.pool.base:_ConnectionRecord", "fairy_ref"),
    Defined("sqlalchemy.pool.base:Pool", "_dialect"),
    Defined("sqlalchemy.util", "only_once"),
)
_ASYNCPG: Final = PrivateNames(
    "the simulator",
    "asyncpg",
    Used("asyncpg.connection:Connection", "_aborted"),
    Used("asyncpg.pool:Pool", "_holders"),
    Used("asyncpg.pool:Pool", "_queue"),
    Used("asyncpg.pool:Pool", "_loop"),
    Used("asyncpg.pool:Pool", "_closing"),
    Used("asyncpg.pool:Pool", "_closed"),
    Used("asyncpg.pool:Pool", "_max_queries"),
    Used("asyncpg.pool:Pool", "_max_inactive_connection_lifetime"),
    Used("asyncpg.pool:Pool", "_setup"),
)
_ASYNCPG_REFILL: Final = PrivateNames(
    "the simulator", "asyncpg", Defined("asyncpg.pool:Pool", "_schedule_min_size_maintenance")
)
_ASYNC_REDIS: Final = PrivateNames(
    "the simulator",
    "redis",
    Used("redis.asyncio.connection:ConnectionPool", "_available_connections"),
    Used("redis.asyncio.connection:ConnectionPool", "_in_use_connections"),
)
_REDIS: Final = PrivateNames(
    "the simulator",
    "redis",
    Used("redis.connection:ConnectionPool", "_available_connections"),
    Used("redis.connection:ConnectionPool", "_in_use_connections"),
    Used("redis.connection:ConnectionPool", "_created_connections"),
    Used("redis.connection:BlockingConnectionPool", "_connections"),
)


def _new_of_same_type(_owner: Foreign, used: Foreign) -> Foreign:
    """Return a fresh object of the same type as *used*, such as an empty list or a new lock."""
    return type(used)()


def _unchanged(_owner: Foreign, used: Foreign) -> Foreign:
    return used


def _nothing(_owner: Foreign, _used: Foreign) -> None:
    return None


# ---------------------------------------------------------------- SQLAlchemy


def install_sqlalchemy(patches: Patches, sqlalchemy: Foreign) -> None:
    """Give each run a new pool for each engine."""
    SQLALCHEMY.check()
    PerRun(
        sqlalchemy.engine.Engine,
        "pool",
        lambda _engine, used: new_pool(used),
        close=_dispose,
        is_shared=_holds_database,
        is_indivisible=_is_in_memory,
        discard=_close_files,
    ).install(patches)
    for pool in ("AsyncAdaptedQueuePool", "NullPool", "QueuePool", "StaticPool"):
        silence_after_run(patches, f"sqlalchemy.pool.impl.{pool}")
    close_after_run(patches, sqlalchemy.pool.base._ConnectionRecord, _forget_checkout)


def _forget_checkout(record: Foreign) -> None:
    """Make SQLAlchemy forget that an async connection is checked out.

    A task may still hold the connection when the run ends. The garbage collector would then try to
    return the connection to its pool.
    """
    if record._ConnectionRecord__pool._dialect.is_async:
        record.fairy_ref = None


def new_pool(used: Foreign) -> Foreign:
    """Return an empty SQLAlchemy pool with the same settings as *used*."""
    pool = used.recreate()
    _initialize_dialect_per_pool(pool)
    return pool


def _initialize_dialect_per_pool(pool: Foreign) -> None:
    """Make a new pool initialize the engine's dialect itself, unless that is already done.

    SQLAlchemy initializes the dialect on an engine's first connection, and only connections from
    the same pool wait for that. Each replica has its own pool, so a second replica could use a
    dialect that is not ready. We need this as long as `first_connect` runs once per engine:
    https://github.com/sqlalchemy/sqlalchemy/blob/rel_2_1_10/lib/sqlalchemy/engine/create.py
    """
    only_once = sys.modules["sqlalchemy.util"].only_once
    listeners = pool.dispatch.connect.for_modify(pool.dispatch).listeners
    for listener in list(listeners):
        wrapped = getclosurevars(listener).nonlocals.get("fn") if isfunction(listener) else None
        if getattr(wrapped, "__name__", "") != "first_connect":
            continue
        index = listeners.index(listener)
        del listeners[index]
        if "default_isolation_level" not in vars(pool._dialect):
            listeners.insert(index, only_once(wrapped, retry_on_exception=True))


async def _dispose(pool: Foreign) -> None:
    if pool._dialect.is_async:
        await sys.modules["sqlalchemy.util"].greenlet_spawn(pool.dispose)
    else:
        pool.dispose()


def _close_files(pool: Foreign) -> None:
    if pool._dialect.name == "sqlite" and not pool._dialect.is_async:
        pool.dispose()


def _is_in_memory(engine: Foreign) -> bool:
    url = getattr(engine, "url", None)  # `Engine.__init__` sets `pool` before `url`
    if url is None or url.get_backend_name() != "sqlite":
        return False
    return ":memory:" in (url.database or ":memory:") or url.query.get("mode") == "memory"


def _holds_database(engine: Foreign, pool: Foreign) -> bool:
    """Return whether runs must keep using the engine's existing *pool*.

    An in-memory SQLite database lives in its connection, so a new pool would lose the data.
    """
    if engine.dialect.name != "sqlite":
        return False
    if not engine.dialect.is_async:
        # Synchronous SQLite connections are not tied to an event loop, so sharing is safe.
        return True
    is_in_memory = _is_in_memory(engine)
    if hasattr(pool, "checkedin"):
        return is_in_memory and bool(pool.checkedin() or pool.checkedout())
    return is_in_memory and "connection" in vars(pool)


# ---------------------------------------------------------------- asyncpg


def install_asyncpg(patches: Patches, asyncpg: Foreign) -> None:
    """Make each asyncpg pool start every run without any open connections."""
    _ASYNCPG.check()

    def new_holders(pool: Foreign, used: list[Foreign]) -> list[Foreign]:
        return [
            asyncpg.pool.PoolConnectionHolder(
                pool,
                max_queries=pool._max_queries,
                max_inactive_time=pool._max_inactive_connection_lifetime,
                setup=pool._setup,
            )
            for _ in used
        ]

    close_after_run(patches, asyncpg.Connection, lambda each: setattr(each, "_aborted", True))
    pool = asyncpg.Pool
    PerRun(pool, "_holders", new_holders, _terminate).install(patches)
    PerRun(pool, "_queue", _new_queue).install(patches)
    PerRun(pool, "_loop", lambda _pool, _used: asyncio.get_running_loop()).install(patches)
    PerRun(pool, "_closing", _unchanged).install(patches)
    PerRun(pool, "_closed", _unchanged).install(patches)
    if hasattr(pool, "_maintenance_task"):  # since asyncpg 0.32
        _ASYNCPG_REFILL.check()
        PerRun(pool, "_maintenance_task", _nothing).install(patches)
        refill = _unless_in_reset(pool._schedule_min_size_maintenance)
        patches.put(pool, "_schedule_min_size_maintenance", refill)


def _unless_in_reset(refill: Foreign) -> Foreign:
    """Wrap the method that refills a pool to `min_size`, so that it does nothing in `reset`.

    The method starts a background task, which would outlive the user's `reset` function.
    """

    def refill_unless_in_reset(pool: Foreign) -> None:
        if not is_in_reset():
            refill(pool)

    return refill_unless_in_reset


def _new_queue(pool: Foreign, used: Foreign) -> Foreign:
    if used is None:
        return None  # the pool has not been awaited yet
    queue = type(used)(maxsize=used.maxsize)
    for holder in pool._holders:
        queue.put_nowait(holder)
    return queue


async def _terminate(holders: list[Foreign]) -> None:
    for holder in holders:
        holder.terminate()


# ---------------------------------------------------------------- redis-py


def install_async_redis(patches: Patches, redis: Foreign) -> None:
    """Make the connection pools of `redis.asyncio` start empty in each run."""
    _ASYNC_REDIS.check()
    connection = getattr(redis.connection, "AbstractConnection", None)
    if hasattr(connection, "_close"):  # older releases do not warn about unclosed connections
        close_after_run(patches, connection, lambda each: each._close())
    pool = redis.ConnectionPool
    PerRun(pool, "_available_connections", _new_of_same_type, _disconnect).install(patches)
    PerRun(pool, "_in_use_connections", _new_of_same_type, _disconnect).install(patches)
    # A client with `single_connection_client=True` keeps its connection here.
    PerRun(redis.Redis, "connection", _nothing).install(patches)
    # Some older redis-py releases have no `_lock` or `_condition`.
    PerRun(pool, "_lock", _new_of_same_type).install(patches)
    PerRun(redis.BlockingConnectionPool, "_condition", _new_of_same_type).install(patches)
    # The following attributes exist only in older releases of redis-py.
    PerRun(pool, "_created_connections", lambda _pool, _used: 0).install(patches)
    PerRun(redis.BlockingConnectionPool, "_connections", _new_of_same_type, _disconnect).install(
        patches
    )
    PerRun(redis.BlockingConnectionPool, "pool", _free_places).install(patches)


async def _disconnect(connections: Foreign) -> None:
    for connection in list(connections):
        await connection.disconnect()


def install_redis(patches: Patches, redis: Foreign) -> None:
    """Make the connection pools of the synchronous Redis client start empty in each run."""
    _REDIS.check()
    pool = redis.ConnectionPool
    PerRun(pool, "_available_connections", _new_of_same_type).install(patches)
    PerRun(pool, "_in_use_connections", _new_of_same_type).install(patches)
    PerRun(pool, "_created_connections", lambda _pool, _used: 0).install(patches)
    PerRun(redis.BlockingConnectionPool, "_connections", _new_of_same_type).install(patches)
    PerRun(redis.BlockingConnectionPool, "pool", _free_places).install(patches)


def _free_places(pool: Foreign, _used: Foreign) -> Foreign:
    places = pool.queue_class(pool.max_connections)
    for _ in range(pool.max_connections):
        places.put_nowait(None)
    return places
