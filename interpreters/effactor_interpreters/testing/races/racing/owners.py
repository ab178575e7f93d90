"""`StatementOwners`: attribute each database write to the endpoint or middleware behind it.

A statement belongs to the endpoint of its request, unless its stack shows a middleware. A shared
helper, a decorator and a FastAPI dependency therefore count as a part of each endpoint. Flask's
request hooks, and a wrapper of its `wsgi_app`, count as middleware.

After the endpoint has begun, a middleware may merely save what the endpoint has changed. So such a
write belongs to the middleware only if that middleware was the last to read the table. If an ORM
saves a whole object, that read must also have come after the endpoint.

Invariant: in doubt, a write belongs to the endpoint. One bug may then be reported for several
routes, but a line of the baseline never accepts the bug of another route. That is also the result
if a framework renames the modules that are listed here.

We patch Flask and Starlette to notice when an endpoint begins. That can go when they offer a hook
that runs after all middleware:
https://github.com/pallets/flask/blob/3.1.3/src/flask/app.py
https://github.com/Kludex/starlette/blob/1.11.2/starlette/routing.py
"""

import re
import sys
from collections.abc import Callable, Iterable, Sequence
from traceback import walk_tb
from types import FrameType
from typing import Final, NamedTuple

from effactor_interpreters.simulation.internals.patches import Patches
from effactor_interpreters.simulation.reports.observer import task_stack, thread_stack
from effactor_interpreters.simulation.reports.statement_lines import is_decorator
from effactor_interpreters.simulation.sandbox.body_frames import module_of
from effactor_interpreters.simulation.servers.requests import RESUMED
from effactor_interpreters.simulation.stepping.simulated_world import current_world
from effactor_interpreters.testing.races.capture import django_support
from effactor_interpreters.testing.races.capture.operations import Change
from effactor_interpreters.testing.races.comparing.statement_orders import Turn
from effactor_interpreters.testing.races.comparing.statements import (
    bare_name,
    is_read,
    names_table,
    shape_of,
    uses_rows,
    writes_column,
    written_tables,
)

_BEFORE_ENDPOINT: Final = {
    "flask.app": ("Flask", "dispatch_request"),
    **django_support.BEFORE_ENDPOINT,
    "starlette.routing": ("Router", "__call__"),
}
"""For each web framework, the method that runs between the last middleware and the endpoint, as
`module: (class, method)`.
"""

_CALLING_ENDPOINTS: Final = (
    "starlette.routing",
    "fastapi.routing",
    *django_support.ENDPOINT_CALLERS,
)
_CALLING_MIDDLEWARE: Final = (
    *django_support.MIDDLEWARE_CALLERS,
    "starlette.middleware.base",
)
_CALLING_HOOKS_OF_FLASK: Final = (
    "preprocess_request",
    "process_response",
    "do_teardown_request",
    "do_teardown_appcontext",
)
_ADAPTERS: Final = ("asgiref.", "asyncio.", "concurrent.", "threading", "effactor_interpreters.")
_PARAMETERS_OF_ASGI: Final = ("scope", "receive", "send")
_REDIS: Final = "/redis"
_REDIS_READ: Final = re.compile(
    r"(?i)(?:[hm]?get|hmget|hgetall|h?exists|p?ttl|sismember|smembers|[sz]card|[hl]len|[lz]range"
    r"|zscore|zcount|hello|client|select|auth|ping|(?:un)?watch)\b"
)
"""Matches the usual Redis commands that change no key."""

_REDIS_COUNT: Final = re.compile(r"(?i)[hz]?incr|p?expire|[lr]push|xadd|pfadd")
_INCREMENT: Final = re.compile(r"\bset (\w+) ?= ?\(?(?:\w+\.)?\1 ?\+")


class _SentStatement(NamedTuple):
    """A database statement, and the code that sent it.

    Attributes:
        position: The statement's index in the simulator's event log.
        middleware: The middleware that sent the statement, or "" if the endpoint sent it.
    """

    position: int
    sender: str
    request: int
    database: str
    sql: str
    middleware: str
    has_endpoint_begun: bool
    is_flush: bool


def watch_endpoints(patches: Patches, on_endpoint: Callable[[], None]) -> None:
    """Call *on_endpoint* whenever a request has passed all middleware and reaches its endpoint."""

    def announcing(real: Callable[..., object]) -> Callable[..., object]:
        def method(*args: object, **kwargs: object) -> object:
            on_endpoint()
            return real(*args, **kwargs)

        return method

    for module, (class_name, name) in _BEFORE_ENDPOINT.items():
        if module in sys.modules:
            cls = getattr(sys.modules[module], class_name)
            patches.put(cls, name, announcing(getattr(cls, name)))


class StatementOwners:
    """Records who sent each statement in one run. A request's id is its index in *routes*."""

    def __init__(self, routes: Sequence[str]) -> None:
        self._routes = routes
        self._statements: list[_SentStatement] = []
        self._at_endpoint: set[int] = set()

    def on_endpoint(self, request: int) -> None:
        """Record that a request has reached its endpoint."""
        self._at_endpoint.add(request)

    def on_turn(self, turn: Turn) -> None:
        """Record a statement. The sender must still be waiting, because we inspect its stack."""
        world = current_world.require()
        stack = task_stack(world, turn.request.sender) + thread_stack(world, turn.request.sender)
        has_begun = turn.operation in self._at_endpoint
        self._statements.append(
            _SentStatement(
                len(world.record.entries),
                turn.request.sender,
                turn.operation,
                turn.database,
                turn.request.sql or turn.request.text,
                _middleware_in(stack, has_endpoint_begun=has_begun),
                has_begun,
                any(map(_is_flush, stack)),
            )
        )

    def of_column(self, table: str, column: str) -> set[str]:
        """Return the endpoints or middlewares to blame for a wrong value in a column.

        We blame the last request that wrote the column based on an outdated read, or else simply
        the last writer. If no statement wrote the column, a trigger or a cascade changed it, and we
        blame all endpoints. Pass an empty *column* for a wrong row count.
        """
        writes: list[_SentStatement] = []
        stale_writes: list[_SentStatement] = []
        # For each request that has read the table: has the other request written to it since then?
        is_outdated: dict[int, bool] = {}
        for each in self._as_executed():
            is_of_redis = each.database == _REDIS and table.startswith("redis:")
            if is_of_redis or writes_column(each.sql, table, column):
                writes.append(each)
                if is_outdated.get(each.request):
                    stale_writes.append(each)
                is_outdated |= {reader: True for reader in is_outdated if reader != each.request}
            elif is_read(each.sql) and names_table(each.sql, table):
                is_outdated[each.request] = False
        if not writes:
            return set(self._routes)
        last_writer = (stale_writes or writes)[-1].request
        return {self._owner(each) for each in writes if each.request == last_writer}

    def _as_executed(self) -> list[_SentStatement]:
        """Return the statements in execution order.

        That differs from the order in which they were sent if a statement had to wait for a lock.
        """
        world = current_world.require()
        positions = [each.position for each in self._statements]
        for position, entry in enumerate(world.record.entries):
            if entry.subject is RESUMED:
                sent = [
                    index
                    for index, each in enumerate(self._statements)
                    if each.sender == entry.source and each.position <= position
                ]
                for index in sent[-1:]:
                    positions[index] = position
        return [each for _, each in sorted(zip(positions, self._statements, strict=True))]

    def tables_of_middleware(self, tables: Iterable[str]) -> frozenset[str]:
        """Return the tables that a middleware has written, and that no endpoint has used.

        An example is a request log. A middleware appends to that table after the endpoint has run,
        and does not read the table first.
        """
        written = {name for each in self._statements for name in written_tables(each.sql)}
        for each in self._statements:
            if not each.middleware or (each.is_flush and self._may_save_for_endpoint(each)):
                written = {name for name in written if not names_table(each.sql, name)}
        return frozenset(name for name in tables if bare_name(name) in written)

    def has_only_middleware_written(self, changes: Iterable[Change]) -> bool:
        """Return whether middleware alone has made each of *changes*, for its own purposes."""
        for table, _, column in changes:
            writes = [each for each in self._statements if _may_write(each, table, column)]
            if not writes or not all(self._is_own_write(each, table) for each in writes):
                return False
        return True

    def _is_own_write(self, write: _SentStatement, table: str) -> bool:
        if not write.middleware:
            return False
        if not write.has_endpoint_begun or _counts(write):
            return True
        # A middleware may save what the endpoint has changed, as with a session or an ORM's object.
        # The endpoint or an earlier middleware must then have loaded it.
        uses = [each for each in self._statements if _may_use(each, table)]
        if not (write.is_flush or write.database == _REDIS):
            # The middleware's own SQL cannot save an object that only the endpoint has loaded.
            uses = [each for each in uses if each.middleware]
        is_insert = shape_of(write.sql).startswith("insert")
        return all(each.middleware and (is_insert or each.has_endpoint_begun) for each in uses)

    def has_endpoint_used_data(self) -> bool:
        """Return whether an endpoint has read or written any row or key."""
        of_endpoints = [each for each in self._statements if not each.middleware]
        return any(each.database == _REDIS or uses_rows(each.sql) for each in of_endpoints)

    def of_two_successes(self) -> set[str]:
        """Return the endpoint to blame if both requests succeeded although only one should.

        We blame the endpoint that wrote last, because it should have rejected its request.
        """
        writers = [each.request for each in self._as_executed() if written_tables(each.sql)]
        return {self._routes[writers[-1]]} if writers else set(self._routes)

    def of_error(self, request: int, error: BaseException | None) -> str:
        """Return the endpoint or middleware to blame for a request's exception."""
        traceback = None if error is None else error.__traceback__
        stack = [frame for frame, _ in walk_tb(traceback)]
        has_begun = request in self._at_endpoint
        middleware = _middleware_in(stack, has_endpoint_begun=has_begun)
        own = [each for each in self._statements if each.request == request]
        writers = [self._owner(each) for each in own if written_tables(each.sql)]
        if middleware and (not has_begun or writers[-1:] == [middleware]):
            return middleware
        return self._routes[request]

    def _owner(self, write: _SentStatement) -> str:
        if write.middleware and not self._may_save_for_endpoint(write):
            return write.middleware
        return self._routes[write.request]

    def _may_save_for_endpoint(self, write: _SentStatement) -> bool:
        if not write.has_endpoint_begun or write.database == _REDIS:
            return False
        tables = written_tables(write.sql)
        reads = [
            each
            for each in self._statements[: self._statements.index(write)]
            if each.request == write.request and is_read(each.sql)
            if any(names_table(each.sql, table) for table in tables)
        ]
        if not reads or reads[-1].middleware != write.middleware:
            return True
        return write.is_flush and not reads[-1].has_endpoint_begun


def _may_use(statement: _SentStatement, table: str) -> bool:
    if table.startswith("redis:"):
        return statement.database == _REDIS
    return names_table(statement.sql, table)


def _may_write(statement: _SentStatement, table: str, column: str) -> bool:
    if table.startswith("redis:"):
        return statement.database == _REDIS and not _REDIS_READ.match(statement.sql)
    return writes_column(statement.sql, table, column)


def _counts(write: _SentStatement) -> bool:
    """Return whether a write only counts or logs, and so cannot save an object."""
    if write.database == _REDIS:
        return _REDIS_COUNT.match(write.sql) is not None
    return _INCREMENT.search(shape_of(write.sql)) is not None


def _is_flush(frame: FrameType) -> bool:
    """Return whether this frame is ORM code that saves an object.

    The object may have been modified by any earlier code, not just by the caller.
    """
    if django_support.saves_model(module_of(frame), frame.f_code.co_name):
        return True
    is_session = module_of(frame).startswith("sqlalchemy.")
    return is_session and frame.f_code.co_name in {"flush", "commit", "__aexit__"}


def _middleware_in(stack: Sequence[FrameType], *, has_endpoint_begun: bool) -> str:
    """Return the middleware that is running in *stack*, or "" if the endpoint is running."""
    callee: FrameType | None = None
    for frame in reversed(stack):
        module = module_of(frame)
        code = frame.f_code
        if module == "flask.app":
            # `Flask.__call__` calls `wsgi_app`, or the WSGI middleware that has replaced it.
            is_hook = code.co_name in {*_CALLING_HOOKS_OF_FLASK, "__call__"}
            return _name_of(callee) if is_hook else ""
        if module in _CALLING_ENDPOINTS:
            # A framework may call middleware hooks and the endpoint from the same function. If the
            # endpoint has not begun yet, that function must be calling a middleware.
            return "" if has_endpoint_begun else _name_of(callee)
        if module in _CALLING_MIDDLEWARE:
            return _name_of(callee)
        if code.co_varnames[: code.co_argcount][-3:] == _PARAMETERS_OF_ASGI:
            is_routed = any(module_of(each) in _CALLING_ENDPOINTS for each in stack)
            return "" if is_routed else _name_of(frame)
        if not (is_decorator(code) or module.startswith(_ADAPTERS)):
            callee = frame
    return ""


def _name_of(frame: FrameType | None) -> str:
    """Return the name of the middleware's class or function.

    The name has no line number, so that it stays the same when the file is edited.
    """
    if frame is None:
        return ""
    if frame.f_code.co_varnames[:1] == ("self",):
        cls = frame.f_locals["self"].__class__
        return f"middleware {cls.__module__}.{cls.__qualname__}".replace(".<locals>", "")
    return f"middleware {module_of(frame)}.{frame.f_code.co_qualname}".replace(".<locals>", "")
