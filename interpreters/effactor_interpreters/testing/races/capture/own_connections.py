"""Give each resent request its own database connection, even if the test's fixtures share one.

In production, two requests never share a transaction. So in a child process, each of the test's
SQLAlchemy `Session` and `Connection` objects becomes a proxy, which forwards to a separate *clone*
for each request. A pool with a single connection is likewise replaced by one pool per request,
and so is every pool of two workers. Django already has a connection for each thread.

A fixture that shares a session replaces the dependency that would commit it. So the clones commit
after a successful response. That is a guess, which `pair_race` checks against what the request did
in its test.

A clone copies two private attributes of its session, if the SQLAlchemy release has them. That can
go when SQLAlchemy has a public way to copy a session's configuration:
https://github.com/sqlalchemy/sqlalchemy/blob/rel_2_1_10/lib/sqlalchemy/orm/session.py

We also patch `Engine.raw_connection`, which is needed as long as an engine has only one pool:
https://github.com/sqlalchemy/sqlalchemy/blob/rel_2_1_10/lib/sqlalchemy/engine/base.py
"""

import asyncio
import sys
from collections.abc import Awaitable, Callable, Coroutine, Iterable
from concurrent.futures import Future
from functools import partial
from http import HTTPStatus
from itertools import count
from types import new_class
from typing import Any, Final

from effactor_interpreters.simulation.drivers.shared_clients import new_pool
from effactor_interpreters.simulation.internals.patches import Patches
from effactor_interpreters.simulation.sandbox.escapes import escape
from effactor_interpreters.simulation.sandbox.loop import SimulatedLoop, current_loop
from effactor_interpreters.simulation.world.participants import current_participants
from effactor_interpreters.testing.races.capture import django_support
from effactor_interpreters.testing.races.capture.shared_connections import (
    Foreign,
    sqlalchemy_sessions,
)
from effactor_interpreters.testing.races.comparing.outcomes import Response
from effactor_interpreters.testing.races.comparing.scenario import in_thread
from effactor_interpreters.testing.races.comparing.serial_outcomes import NAMES

_SESSION_OPTIONS: Final = frozenset(
    ("autoflush", "expire_on_commit", "info", "binds", "future", "_Session__binds", "_query_cls")
)
"""The attributes to copy from the test's SQLAlchemy session to each request's clone. Some exist
only in certain SQLAlchemy releases.
"""

_SHARED_ATTRIBUTES: Final = frozenset(("__class__", "engine", "dialect"))
"""Attributes that we read from the test's original SQLAlchemy object, without creating a
per-request clone. Async code may read them outside of SQLAlchemy's greenlets, where opening a
connection for the clone would fail.
"""


class _OwnObjects:
    """One request's sessions, connections and pools, keyed by the `id()` of the shared original."""

    def __init__(self, *, is_worker: bool) -> None:
        self.is_worker = is_worker
        self.sessions: dict[int, Foreign] = {}
        self.connections: dict[int, Foreign] = {}
        self.pools: dict[int, Foreign] = {}
        self.is_async = False

    def end(self, *, commits: bool) -> None:
        try:
            for session in list(self.sessions.values()):
                if commits and session.is_active:
                    session.commit()
            for connection in self.connections.values():
                if commits and connection.in_transaction():
                    connection.get_transaction().commit()
        finally:
            for clone in [*self.sessions.values(), *self.connections.values()]:
                clone.close()


_objects_by_request: Final[dict[str, _OwnObjects]] = {}
"""The sessions, connections and pools of each request in the current run, by request name."""


def forget_clones(*, has_two_workers: bool) -> None:
    """Forget the previous run's per-request sessions, connections and pools."""
    _objects_by_request.update({name: _OwnObjects(is_worker=has_two_workers) for name in NAMES})


def _request_name() -> str:
    participants = current_participants.get()
    return "" if participants is None else participants.sender().split("/")[1]


def current_request() -> int | None:
    """Return the index of the request that the calling code belongs to, or None."""
    name = _request_name()
    return NAMES.index(name) if name in NAMES else None


def _own_objects() -> _OwnObjects:
    own = _objects_by_request.get(_request_name())
    if own is None:
        advice = "start that work in the request, or give it a session of its own"
        raise escape("a Session or a Connection of the test outside of its request", advice)
    return own


async def with_own_connections(send: Callable[[], Awaitable[Response]]) -> Response:
    """Send a request, commit its sessions and connections if it succeeded, and close them."""
    own = _own_objects()
    commits = False
    try:
        response = await send()
        commits = response.status_code < HTTPStatus.BAD_REQUEST
    finally:
        end = partial(own.end, commits=commits)
        if own.is_async:
            await sys.modules["sqlalchemy.util"].greenlet_spawn(end)
        elif own.sessions or own.connections:
            await in_thread(end)
    return response


def separate_requests(patches: Patches, connections: Iterable[Foreign]) -> None:
    """Install patches so that concurrent requests share no database session or connection.

    *connections* are the SQLAlchemy connections that the test has open.
    """
    django_support.forget_inherited_transactions()
    # Make asgiref forget the test's thread, to which `sync_to_async` would otherwise send its
    # calls. This workaround can be removed once asgiref resets `AsyncToSync.executors` after a
    # fork:
    # https://github.com/django/asgiref/blob/3.14.0/asgiref/sync.py
    if "asgiref.sync" in sys.modules:
        no_threads = sys.modules["asgiref.local"].Local()
        patches.put(sys.modules["asgiref.sync"].AsyncToSync, "executors", no_threads)
        schedule = _with_tasks_of_request(SimulatedLoop.call_soon_threadsafe, count(1))
        patches.put(SimulatedLoop, "call_soon_threadsafe", schedule)
    patches.put_inside(current_loop, asyncio, "run", partial(_run_in_loop, count(1)))
    sqlalchemy: Foreign = sys.modules.get("sqlalchemy")
    if sqlalchemy is None:
        return
    engine = sqlalchemy.engine.Engine
    patches.put(engine, "raw_connection", _from_own_pool(engine.raw_connection))
    for session in sqlalchemy_sessions():
        _forward(session, _session_clone)
    for connection in connections:
        _forward(connection, _connection_clone)


def _from_own_pool(raw_connection: Foreign) -> Foreign:
    pools = sys.modules["sqlalchemy.pool"]

    def connect(engine: Foreign, *args: object, **options: object) -> Foreign:
        own = _objects_by_request.get(_request_name())
        if own is None:
            return raw_connection(engine, *args, **options)
        pool = engine.pool
        own.is_async |= engine.dialect.is_async
        is_single = isinstance(pool, pools.StaticPool | pools.SingletonThreadPool)
        if not (is_single or own.is_worker) and engine.dialect.name != "sqlite":
            return raw_connection(engine, *args, **options)
        if id(pool) not in own.pools:
            own.pools[id(pool)] = new_pool(pool)
        return own.pools[id(pool)].connect()

    return connect


def _forward(shared: Foreign, clone_of: Callable[[type[Any], Foreign], Foreign]) -> None:
    """Turn *shared* into a proxy that forwards attribute access to the current request's clone."""
    cls: type[Any] = shared.__class__

    def get(self: Foreign, name: str) -> object:
        if name in _SHARED_ATTRIBUTES:
            return object.__getattribute__(self, name)
        return getattr(clone_of(cls, self), name)

    def put(self: Foreign, name: str, value: object) -> None:
        setattr(clone_of(cls, self), name, value)

    _inherited.append(shared)
    members = {"__getattribute__": get, "__setattr__": put, "__slots__": ()}
    shared.__class__ = new_class(cls.__name__, (cls,), exec_body=lambda body: body.update(members))


_inherited: Final[list[Foreign]] = []
"""Keeps the sessions and connections from the parent process alive. If they were garbage-collected,
they would roll back the parent's transaction.
"""


def _connection_clone(_cls: type[Any], shared: Foreign) -> Foreign:
    clones = _own_objects().connections
    if id(shared) not in clones:
        clones[id(shared)] = shared.engine.connect()
    return clones[id(shared)]


def _session_clone(cls: type[Any], shared: Foreign) -> Foreign:
    clones = _own_objects().sessions
    if id(shared) not in clones:
        state: dict[str, Foreign] = object.__getattribute__(shared, "__dict__")
        clone: Foreign = object.__new__(cls)
        clones[id(shared)] = clone
        # Copy the instance attributes, which a `Session` subclass may need. Skip those that shadow
        # a class attribute, so that the clone uses the real method where a fixture has mocked one.
        own: dict[str, Foreign] = object.__getattribute__(clone, "__dict__")
        own.update({name: v for name, v in state.items() if not hasattr(cls, name)})
        bind = getattr(state["bind"], "engine", None)
        sys.modules["sqlalchemy.orm"].Session.__init__(clone, bind=bind)
        own.update({name: state[name] for name in _SESSION_OPTIONS & state.keys()})
    return clones[id(shared)]


def _with_tasks_of_request(call_soon_threadsafe: Foreign, numbers: count[int]) -> Foreign:
    """Make the task that `async_to_sync` starts, as for a Django view, a part of its request.

    asgiref lets the loop call `create_task`, so the simulator cannot see who has asked for it:
    https://github.com/django/asgiref/blob/3.14.0/asgiref/sync.py
    """

    def schedule(
        loop: SimulatedLoop, callback: Foreign, *args: object, **options: object
    ) -> object:
        if callback != loop.create_task or current_request() is None:
            return call_soon_threadsafe(loop, callback, *args, **options)
        name = f"{_request_name()}/async_to_sync#{next(numbers)}"

        def start() -> None:
            callback(*args, name=name)

        return call_soon_threadsafe(loop, start, **options)

    return schedule


def _run_in_loop(
    numbers: count[int], loop: SimulatedLoop, main: Coroutine[Any, Any, object], **_options: object
) -> object:
    """Replace `asyncio.run` in a sync endpoint: run *main* on the simulated loop, and wait."""
    if not loop.is_in_thread:
        main.close()
        raise RuntimeError("asyncio.run() cannot be called from a running event loop")
    name = f"{_request_name()}/asyncio.run#{next(numbers)}"
    ended: Future[asyncio.Task[object]] = Future()

    def start() -> None:
        loop.create_task(main, name=name).add_done_callback(ended.set_result)

    loop.call_soon_threadsafe(start)
    return ended.result().result()
