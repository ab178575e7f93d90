"""`DjangoHooks`: closes Django's database connections after steps, and limits the thread pool.

Django's ORM keeps one connection for each thread, and closes it at the end of a request. A step has
no request, so we close the connection ourselves. Then no step finds a stale connection, and the
number of threads bounds the number of connections. This is needed for as long as Django ties
`close_old_connections` only to the signals of requests:
https://github.com/django/django/blob/5.2.20/django/db/__init__.py

The hooks are not in `effactor.django`, because a project that never imports that package needs
them too. This module does not import Django.
"""

import asyncio
import sys
from collections.abc import Generator
from contextlib import suppress
from typing import final, override

from effactor._internal.context_managers import contextmanager
from effactor_interpreters.runtime.state.step_hooks import StepHooks
from effactor_interpreters.storage.django_databases import django_connections, has_django_app


def hooks_of_process() -> StepHooks:
    """Return new hooks: Django's if this process has set Django up, and otherwise the default."""
    return StepHooks() if django_connections() is None else DjangoHooks()


@final
class DjangoHooks(StepHooks):
    # The default size of the thread pool. Each thread can hold one database connection, and
    # effactor itself uses 12 more per worker process. The total of 32 is a third of Postgres's
    # default limit of 100 connections.
    default_threads = 20

    def __init__(self) -> None:
        self._running_steps = 0
        # The event loop holds only weak references to tasks, so this set keeps them alive.
        self._closing: set[asyncio.Task[None]] = set()

    @override
    def after_thread_call(self) -> None:
        """Close this thread's connections, or return them to Django's pool."""
        # An error here must not replace the step's outcome. It is safe to ignore, because Django
        # discards a connection that fails to close.
        with suppress(Exception):
            django_connections().close_all()

    @override
    @contextmanager
    def around_call_on_loop(self) -> Generator[None]:
        """Close unused connections after a step that ran on the event loop.

        Django runs all async queries, such as `aget`, in one shared thread, so we close the
        connections in that thread too. We do this in the background. If the step waited, another
        step's slow query could occupy the thread and make this step time out.
        """
        self._running_steps += 1
        try:
            yield
        finally:
            self._running_steps -= 1
            # Django imports asgiref, so we can take the module from `sys.modules`.
            close_unused = sys.modules["asgiref.sync"].sync_to_async(self._close_unused)
            task = asyncio.create_task(close_unused())
            self._closing.add(task)
            task.add_done_callback(self._closing.remove)

    def _close_unused(self) -> None:
        """Close all connections if no step is running, and otherwise only broken connections.

        A running step may still be reading from a cursor, as with `aiterator`.
        """
        for connection in django_connections().all(initialized_only=True):
            if connection.connection is None:
                continue
            is_idle = not self._running_steps
            if is_idle or (connection.errors_occurred and not connection.is_usable()):
                with suppress(Exception):  # Django discards a connection that fails to close
                    connection.close()

    @override
    def how_to_set_threads(self, size: int) -> str:
        if has_django_app():
            return f'start the worker with "--threads {size}"'
        return super().how_to_set_threads(size)
