"""The Django app: checks the settings, creates the run tables, and empties them between tests."""

from typing import Any, override

from django.apps import AppConfig
from django.core import checks
from django.core.exceptions import ImproperlyConfigured
from django.db import DEFAULT_DB_ALIAS
from django.db.models.signals import post_migrate, pre_migrate

from effactor.django import _deployments, _eager, _project
from effactor.django._internals import check_django, default_connection
from effactor_interpreters.durable.interpreter import Durable, sql_engine_of
from effactor_interpreters.durable.records.programs import Programs
from effactor_interpreters.durable.sql.commands import delete_all
from effactor_interpreters.runtime.interface.blocking import LoopThread
from effactor_interpreters.runtime.system.actor_system import ActorSystem
from effactor_interpreters.storage.django_databases import is_in_django_tests
from effactor_interpreters.storage.values import Values


class EffactorConfig(AppConfig):
    """The configuration of `effactor.django`."""

    name = "effactor.django"
    label = "effactor"
    default_auto_field: Any = "django.db.models.BigAutoField"
    name_of_real_database: str  # saved at startup, before Django switches to the test database

    @override
    def ready(self) -> None:
        self.name_of_real_database = str(default_connection().settings_dict["NAME"])
        checks.register(_check_settings)
        pre_migrate.connect(_before_migrate, sender=self)
        post_migrate.connect(_after_migrate_or_flush, sender=self)


def _check_settings(**_options: object) -> list[Any]:
    try:
        check_django()
        _project.is_on_postgres()
        _project.chosen_broker()
        _project.renames()
        Programs(_project.SETTING, _project.workflows(), Values())
    except (ImproperlyConfigured, ValueError) as error:
        return [checks.Error(str(error), id="effactor.E001")]
    return []


def _before_migrate(using: str, **_details: object) -> None:
    """On Postgres, refuse a second deployment. On SQLite, delete all runs if the database is new.

    There the runs live in a separate file, which is left behind when the user deletes the database.
    """
    if using != DEFAULT_DB_ALIAS:
        return
    if _project.is_on_postgres():
        _deployments.check_before_migrate()
    elif set(default_connection().introspection.table_names()) <= {"django_migrations"}:
        _set_up_tables(are_emptied=True)


def _after_migrate_or_flush(using: str, plan: object = None, **_details: object) -> None:
    """Migrate the run tables after `migrate`, or empty them after a flush in tests.

    Django flushes its own tables after a test that commits. Ours must be emptied too, because the
    next test may reuse the same run ids.
    """
    if using != DEFAULT_DB_ALIAS:
        return
    if plan is not None:
        _set_up_tables(are_emptied=False)
        _deployments.claim_after_migrate()
    elif is_in_django_tests():
        _eager.on_flush()
        _set_up_tables(are_emptied=True)


def _set_up_tables(*, are_emptied: bool) -> None:
    """Create or migrate the tables that store the runs."""
    address = _project.address_of_runs()

    async def set_up() -> None:
        async with ActorSystem() as system:
            database = sql_engine_of("migrate", Durable(system, address, [])).database
            await database.start()
            await database.migrate()
            if are_emptied:
                await database.write(delete_all)

    thread = LoopThread()
    # Only a real database needs this setup. A simulation uses an in-memory store that starts empty.
    if not thread.is_simulated:
        thread.call(set_up)
