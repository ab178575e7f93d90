"""Reads the database settings of the Django project in this process, if there is one.

Django is never imported here, so a process without it pays nothing.

Only a private Django class reveals whether tests are running. `_TEST_STATE` checks that it exists,
because a wrong answer would let a test use the real database.
"""

import sys
from collections.abc import Mapping
from contextlib import AbstractContextManager
from typing import Any, Final, NamedTuple
from urllib.parse import quote

from effactor._internal.private_names import Defined, PrivateNames, Used
from effactor_interpreters.storage.postgres.options import OPTIONS

# We can stop using these private names once Django has a public way to ask whether its test
# environment is set up:
# https://github.com/django/django/blob/5.2.20/django/test/utils.py
_TEST_STATE: Final = PrivateNames(
    "effactor",
    "django",
    Defined("django.test.utils", "_TestState"),
    Used("django.test.utils:setup_test_environment", "saved_data"),
)


# The options of libpq that we take over as they are. `options` has settings for the project's own
# queries, such as their `search_path`.
_SHARED_OPTIONS: Final = [
    name
    for name in OPTIONS
    if name not in {"host", "port", "dbname", "user", "password", "options"}
]

NO_OPEN_TRANSACTION: Final = (
    'connection has no open transaction; use it inside of "with transaction.atomic()"'
)


def django_connections() -> Any:  # Django has no type annotations
    """Return `django.db.connections`, or None if Django is not imported and configured."""
    connections = getattr(sys.modules.get("django.db"), "connections", None)
    if connections is None or not sys.modules["django.conf"].settings.configured:
        return None
    return connections


def has_django_app() -> bool:
    """Return whether `effactor.django` is an installed app.

    Error messages use this to give Django-specific advice.
    """
    apps = getattr(sys.modules.get("django.apps"), "apps", None)
    return apps is not None and apps.apps_ready and apps.is_installed("effactor.django")


def unless_django_app(advice: str) -> str:
    """Return *advice*, which names an option that Django's worker lacks; "" in such a project.

    Use it where the message has another way out.
    """
    return "" if has_django_app() else advice


def where_to_set_option() -> str:
    """Return what a Django project must know about an option of `Durable` or of `ActorSystem`."""
    if not has_django_app():
        return ""
    return ' ("manage.py effactor worker" lacks that option, so write a command of your own)'


def is_in_django_tests() -> bool:
    """Return whether Django's test environment is set up."""
    test_utils = sys.modules.get("django.test.utils")
    if test_utils is None:
        return False
    _TEST_STATE.check()
    # Checking for `mail.outbox` would not work, because the "locmem" email backend creates it
    # outside of tests too.
    return hasattr(test_utils._TestState, "saved_data")


def is_model_or_queryset(cls: type[Any]) -> bool:
    return type(cls).__module__ == "django.db.models.base" or hasattr(cls, "as_manager")


def is_lazy_text(cls: type[Any]) -> bool:
    """Return whether `gettext_lazy`, `reverse_lazy` and the like return this class."""
    functional = sys.modules.get("django.utils.functional")
    return functional is not None and issubclass(cls, functional.Promise)


def is_django_connection(value: object) -> bool:
    """Return whether *value* is `django.db.connection`, or an item of `django.db.connections`."""
    proxies = sys.modules.get("django.utils.connection")
    if proxies is not None and isinstance(value, proxies.ConnectionProxy):
        return True
    backends = sys.modules.get("django.db.backends.base.base")
    return backends is not None and isinstance(value, backends.BaseDatabaseWrapper)


class DriverConnection(NamedTuple):
    """The psycopg or psycopg2 connection that a Django connection wraps."""

    connection: object
    errors: AbstractContextManager[object]  # translates the driver's exceptions into Django's


def driver_connection_of(wrapper: Any) -> DriverConnection:
    """Unwrap a Django connection, which refuses calls from other threads and from event loops.

    Raises:
        ValueError: If the connection has no open transaction.
    """
    # The attributes of `wrapper` that we use here are undocumented. We need them for as long as
    # Django ties each connection to one thread:
    # https://github.com/django/django/blob/5.2.20/django/db/backends/base/base.py
    if wrapper.connection is None or wrapper.autocommit:
        raise ValueError(NO_OPEN_TRANSACTION)
    wrapper.validate_no_broken_transaction()
    return DriverConnection(wrapper.connection, wrapper.wrap_database_errors)


def url_of(database: Mapping[str, Any]) -> str:
    """Convert a Postgres entry of Django's `DATABASES` to a URL.

    As in Django, top-level keys such as `HOST` take precedence over `OPTIONS`.
    """
    options: Mapping[str, object] = database["OPTIONS"]

    def part(key: str, option: str) -> str:
        return str(database[key] or options.get(option, ""))

    query = {name: options[name] for name in _SHARED_OPTIONS if name in options}
    if options.get("assume_role"):
        query["role"] = options["assume_role"]
    # This setting suggests a connection pooler such as PgBouncer, which may not support prepared
    # statements. So turn them off.
    if database.get("DISABLE_SERVER_SIDE_CURSORS"):
        query["prepared_statements"] = "off"
    host = part("HOST", "host")
    port = part("PORT", "port")
    if host.startswith("/") or not host:  # connect through a Unix socket
        query |= {"host": host, "port": port}
        address = ""
    else:
        hosts = [f"[{each}]" if ":" in each else each for each in host.split(",")]
        ports = port.split(",") if "," in port else [port] * len(hosts)
        address = ",".join(f"{name}:{n}".rstrip(":") for name, n in zip(hosts, ports, strict=False))
    user = quote(part("USER", "user"), safe="")
    password = quote(part("PASSWORD", "password"), safe="")
    login = f"{user}:{password}@" if user or password else ""
    name = quote(part("NAME", "dbname"), safe="")
    pairs = [f"{key}={quote(str(value), safe='')}" for key, value in query.items() if value]
    return f"postgresql://{login}{address}/{name}?{'&'.join(pairs)}".removesuffix("?")


def django_test_servers() -> list[str]:
    """Return a list with the URL of Django's Postgres test database, or an empty list."""
    connections = django_connections()
    if connections is None or not is_in_django_tests():
        return []
    database = connections.settings["default"]
    name = str(database["NAME"])
    # Until Django has created the test database, the settings still name the real database.
    is_for_tests = name == database["TEST"]["NAME"] or name.startswith("test_")
    is_postgres = connections["default"].vendor == "postgresql"
    return [url_of(database)] if is_for_tests and is_postgres else []
