"""The name of the service to which the runs of a database belong.

Any replica may claim any run, and a program is known only by the name of its function. So a second
service in the same tables would perform the runs of the first with its own code.

The default name lists the top packages of the programs, as in "billing+shared". A deployment may
add or remove a package, so two names mean the same service if one contains all the packages of the
other.

Rejected: routing each run to its service. Ids, limits and actors would still be shared.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from effactor._internal.module_names import importable_module
from effactor._internal.quoting import quoted
from effactor_interpreters.storage.transactions import execute

if TYPE_CHECKING:
    from effactor_interpreters.durable.records.programs import Programs
    from effactor_interpreters.storage.transactions import Transaction

_SEPARATOR: Final = "+"


def default_name(programs: Programs) -> str:
    """Join the top-level packages of *programs* into a name such as "billing+shared"."""
    modules = [importable_module(str(function.__module__)) for function in programs.functions()]
    packages = {module.partition(".")[0] for module in modules}
    return _SEPARATOR.join(sorted(packages))


def enter(name: str, path: str) -> Transaction[None]:
    """Store *name* if the database has no service yet. Raise `ValueError` if it has another."""
    yield from execute(
        "INSERT INTO effactor_service (id, name) VALUES (0, $1) ON CONFLICT DO NOTHING", name
    )
    yield from check(name, path)


def read() -> Transaction[str | None]:
    """Return the name of the database's service, or None if no worker has used it yet."""
    rows = yield from execute("SELECT name FROM effactor_service")
    return str(rows[0][0]) if rows else None


def check(name: str, path: str) -> Transaction[bool]:
    """Raise `ValueError` if the database belongs to another service.

    Return True if it belongs to *name*, and False if it has no service yet.
    """
    rows = yield from execute("SELECT name FROM effactor_service")
    for [stored] in rows:
        parts = set(name.split(_SEPARATOR))
        stored_parts = set(stored.split(_SEPARATOR))
        if not (parts <= stored_parts or stored_parts <= parts):
            raise ValueError(
                f"Durable: the runs in {path} belong to the service {quoted(stored)}, and this is "
                f"{quoted(name)}; give each service its own file, or its own schema with "
                f"?schema= in the URL; if both are one service, pass service={quoted(stored)}"
            )
    return bool(rows)
