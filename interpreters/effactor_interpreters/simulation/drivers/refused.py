"""Refuse the clients that a simulation cannot control, before they send anything.

Most are drivers that reach their server from C, where the simulator would not notice it. Both the
call that connects and the calls that send are refused, because a connection may have been made
before the simulation.
"""

from functools import partial
from operator import attrgetter
from types import ModuleType
from typing import TYPE_CHECKING, Final, NoReturn

from effactor_interpreters.simulation.sandbox.escapes import escape
from effactor_interpreters.simulation.servers.connections import current_connections

if TYPE_CHECKING:
    from effactor_interpreters.simulation.internals.patches import Patches

REACHING_CALLS: Final[dict[str, tuple[str, ...]]] = {
    "MySQLdb.connections": ("Connection.__init__", "Connection.query"),
    "_mysql_connector": ("MySQL.connect", "MySQL.query", "MySQLPrepStmt.stmt_execute"),
    "pymssql": ("connect", "Cursor.callproc", "Cursor.execute", "Cursor.executemany"),
    "pyodbc": ("connect", "Connection.execute", "Cursor.execute", "Cursor.executemany"),
}
"""Maps each unsupported driver module to its functions and methods that contact a server."""

_ADVICE: Final = (
    "it reaches its server from C, bypassing the simulator; "
    "use asyncpg or psycopg with servers=[url], or a fake"
)


def install(patches: Patches, driver: ModuleType) -> None:
    """Make a driver raise an error instead of contacting its server."""
    refuse = partial(_refuse, driver.__name__.partition(".")[0])
    for path in REACHING_CALLS[driver.__name__]:
        owner, _, name = path.rpartition(".")
        patches.put_inside(
            current_connections, attrgetter(owner)(driver) if owner else driver, name, refuse
        )


def _refuse(driver: str, /, *_args: object, **_kwargs: object) -> NoReturn:
    raise escape(f"the driver {driver}", _ADVICE)


def install_interpreters(patches: Patches, interpreters: ModuleType) -> None:
    """Refuse to run code in another interpreter, which has its own, unpatched modules."""
    for name in ("exec", "call", "call_in_thread"):
        refuse = partial(_refuse_interpreter, f"Interpreter.{name}")
        patches.put_inside(current_connections, interpreters.Interpreter, name, refuse)


def install_interpreter_pool(patches: Patches, pools: ModuleType) -> None:
    """Refuse `InterpreterPoolExecutor`, which would inherit our simulated pool of threads."""
    refuse = partial(_refuse_interpreter, "InterpreterPoolExecutor.submit")
    patches.put_inside(current_connections, pools.InterpreterPoolExecutor, "submit", refuse)


def _refuse_interpreter(call: str, /, *_args: object, **_kwargs: object) -> NoReturn:
    raise escape(
        call, "another interpreter has the real clock; use a thread or a fake in the test instead"
    )


def install_test_client(patches: Patches, testclient: ModuleType) -> None:
    """Refuse Starlette's `TestClient`, which runs the application on a second event loop.

    We must refuse it as long as it uses anyio's `start_blocking_portal`:
    https://github.com/Kludex/starlette/blob/1.11.2/starlette/testclient.py
    """
    for name in ("__enter__", "send"):
        patches.put_inside(current_connections, testclient.TestClient, name, _refuse_test_client)


def _refuse_test_client(*_args: object, **_kwargs: object) -> NoReturn:
    raise escape(
        "Starlette's TestClient",
        "it runs a second event loop; in an `async def` test, use "
        'httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://test")',
    )
