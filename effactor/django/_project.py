"""Reads a Django project's settings: which workflows it has, and where their runs are stored."""

import atexit
import os
import shutil
import tempfile
from collections.abc import Callable, Mapping
from functools import cache
from importlib import import_module
from pathlib import Path
from typing import Any, Final

from django.apps import apps
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.utils.module_loading import import_string

from effactor._internal.quoting import quoted
from effactor.django._internals import default_connection
from effactor.topics._broker import Broker
from effactor_interpreters.brokers.memory import MemoryBroker
from effactor_interpreters.durable.records.programs import programs_in
from effactor_interpreters.storage.django_databases import is_in_django_tests, url_of
from effactor_interpreters.storage.urls import is_url
from effactor_interpreters.storage.values.checked_renames import checked_renames

SETTING: Final = "EFFACTOR_WORKFLOWS"
_EXAMPLE: Final = f'{SETTING} = ["orders.workflows"]'


def workflows() -> tuple[Any, ...]:
    """Return the `@program` functions from the modules listed in `EFFACTOR_WORKFLOWS`."""
    names: Any = getattr(settings, SETTING, None)
    if not names or type(names) not in {list, tuple} or {type(name) for name in names} != {str}:
        raise ImproperlyConfigured(
            f"{SETTING} must list the names of the modules that have your workflows, got "
            f"{quoted(names)}; write {_EXAMPLE}"
        )
    return _workflows_named(tuple(names))


@cache  # called every time a view uses the client
def _workflows_named(names: tuple[str, ...]) -> tuple[Any, ...]:
    functions: list[object] = []
    for name in names:
        try:
            module = import_module(name)
        except ModuleNotFoundError as error:
            if not f"{name}.".startswith(f"{error.name}."):
                raise  # the module exists, and one of its imports has failed
            raise ImproperlyConfigured(
                f"{SETTING} has {quoted(name)}, which is not a module; name modules, as in "
                f"{_EXAMPLE}"
            ) from None
        found = programs_in(module)
        if not found:
            raise ImproperlyConfigured(
                f"{SETTING} has {quoted(name)}, but that module has no function with @program"
            )
        functions += found
    return tuple(dict.fromkeys(functions))


def renames() -> Mapping[str, Callable[..., object] | str | None] | None:
    """Return the dict that the setting `EFFACTOR_RENAMES` is or names, or None.

    Settings cannot import the classes of an app, so a dict with classes needs its dotted path.
    """
    given: Any = getattr(settings, "EFFACTOR_RENAMES", None)
    if given is None:
        return None
    workflows()  # their modules import the classes that the entries name
    try:
        entries: Mapping[str, Any] = import_string(given) if isinstance(given, str) else given
    except ImportError as error:
        raise ImproperlyConfigured(
            'EFFACTOR_RENAMES must be a dict, or its path such as "orders.renames.RENAMES", got '
            f"{quoted(given)}: {error}"
        ) from error
    try:
        checked_renames("EFFACTOR_RENAMES", entries)
    except (TypeError, ValueError) as error:
        raise ImproperlyConfigured(str(error)) from None
    return entries


def is_on_postgres() -> bool:
    """Return True if the default database is Postgres, and False if it is SQLite."""
    vendor = default_connection().vendor
    if vendor not in {"postgresql", "sqlite"}:
        raise ImproperlyConfigured(
            f"effactor.django needs Postgres or SQLite as the default database, got {vendor}; with "
            "another one, keep the runs elsewhere, and use DurableClient"
        )
    return bool(vendor == "postgresql")


def chosen_broker() -> Broker | str | None:
    """Return the setting `EFFACTOR_BROKER`, or raise `ImproperlyConfigured` if it is wrong."""
    chosen: object = getattr(settings, "EFFACTOR_BROKER", None)
    if chosen is None or isinstance(chosen, Broker):
        return chosen
    if isinstance(chosen, str) and (chosen in {"memory", "database"} or is_url(chosen)):
        return chosen
    raise ImproperlyConfigured(  # the value may hold a password, so we do not show it
        'EFFACTOR_BROKER must be "database", "memory", a URL of Postgres, or a broker such as '
        "KafkaBroker(url)"
    )


def broker() -> Broker | str | None:
    """Return the argument `broker` of the worker's system."""
    chosen = chosen_broker()
    if chosen == "memory":
        return MemoryBroker()
    if chosen == "database":
        # Runs on SQLite have only one worker, whose subscribers hear all messages anyway.
        return address_of_runs() if is_on_postgres() else None
    return chosen


def broker_of_eager_worker() -> Broker | None:
    """Return the broker that the setting asks for, or one in memory in place of a server."""
    chosen = chosen_broker()
    if chosen is None or isinstance(chosen, MemoryBroker):
        return chosen
    is_server = is_on_postgres() if chosen == "database" else chosen != "memory"
    return MemoryBroker(encode=is_server)


def _check_database() -> None:
    """Raise if the app is not installed, or if a test is about to use the real database.

    Our own connections bypass Django's protection against that, so a test could otherwise execute
    real runs.
    """
    if not apps.is_installed("effactor.django"):
        raise ImproperlyConfigured('add "effactor.django" to INSTALLED_APPS')
    database = default_connection().settings_dict
    config: Any = apps.get_app_config("effactor")
    is_real = (
        database["NAME"] != ":memory:" and str(database["NAME"]) == config.name_of_real_database
    )
    if is_real and is_in_django_tests() and database["NAME"] != database["TEST"]["NAME"]:
        raise RuntimeError(
            f"this test would reach the runs of the real database, {quoted(database['NAME'])}; "
            "mark it with @pytest.mark.django_db, or use a TestCase"
        )


def address_of_runs() -> str:
    """Return the URL or file path where runs are stored.

    It follows Django's current default database, so tests get the test database.
    """
    connection = default_connection()
    _check_database()
    if is_on_postgres():
        return url_of(connection.settings_dict)
    if connection.is_in_memory_db():
        return str(_temporary_folder(os.getpid()) / "runs")
    # Keep the runs in a separate file. SQLite allows only one writer, so in a shared file every
    # view's transaction would block all runs.
    name = f"{connection.settings_dict['NAME']}-runs"
    # Django also takes a URI of SQLite, which we would refuse as the name of a store.
    return f"./{name}" if name.startswith("file:") else name


@cache
def _temporary_folder(process: int) -> Path:
    """Return a temporary folder that is removed at exit.

    Each process gets its own, because `manage.py test --parallel` forks.
    """
    folder = Path(tempfile.mkdtemp(prefix="effactor-"))

    def remove() -> None:
        if os.getpid() == process:
            shutil.rmtree(folder, ignore_errors=True)

    atexit.register(remove)
    return folder
