"""Refuses a second deployment of a project in one Postgres database.

Two deployments may keep their own tables apart with a `search_path`. The runs are always in the
schema `effactor`, so a worker of one would commit the steps of the other to its own tables.

We know a deployment by the schema in which `migrate` has created our model's table, because a
`search_path` may come from the settings, the role or the environment. `effactor_owners` names the
deployment that owns the runs.

`migrate` saves the owner. In any other deployment we refuse `migrate`, `manage.py effactor` and
`durable`. If several deployments have tables and none is the owner, we refuse them all, until
`manage.py effactor runs adopt` chooses one.

Rejected: a schema of runs for each `search_path`. It would leave the runs of existing projects
behind.
"""

from typing import Any, Final, NamedTuple

from django import db
from django.core.exceptions import ImproperlyConfigured

from effactor._internal.quoting import quoted
from effactor.django import _project
from effactor.django._internals import default_connection
from effactor.errors import StoreFailed
from effactor_interpreters.storage.django_databases import is_in_django_tests

_OWNERS: Final = "effactor.effactor_owners"
_READ_SCHEMAS: Final = f"""
    SELECT current_schemas(false)::text[], to_regclass('{_OWNERS}') IS NOT NULL, ARRAY(
        SELECT nspname::text
        FROM pg_catalog.pg_class JOIN pg_catalog.pg_namespace AS schema ON schema.oid = relnamespace
        WHERE relname IN ('effactor_transactions', 'django_migrations')
        GROUP BY nspname HAVING count(*) = 2 ORDER BY nspname
    )
"""  # noqa: S608 - of a constant
_READ_OWNER: Final = f"SELECT name FROM {_OWNERS} WHERE subject = 'django'"  # noqa: S608
_SAVE_OWNER: Final = f"INSERT INTO {_OWNERS} (subject, name) VALUES ('django', %s)"  # noqa: S608
_ADOPT: Final = '"manage.py effactor runs adopt"'
_WAY_OUT: Final = "a search_path does not separate runs, so give each deployment its own database"

_checked_addresses: Final[set[str]] = set()


class Deployments(NamedTuple):
    """The deployments in a database, each named by its schema.

    Attributes:
        own: The deployment of this process. It may have no tables yet.
        migrated: All deployments that have our model's table.
        owner: The deployment that the database names as the owner of the runs.
        has_owners_table: False until `migrate` of this release has run.
    """

    own: str
    migrated: list[str]
    owner: str | None
    has_owners_table: bool


def check_once() -> None:
    """Raise `ImproperlyConfigured` unless the runs are this deployment's. A success is cached."""
    address = _project.address_of_runs()
    if address in _checked_addresses or not _may_be_shared():
        return
    connection = default_connection()
    was_closed = connection.connection is None
    try:
        deployments = read()
    except db.OperationalError as error:
        raise StoreFailed("Django's default database", str(error)) from error
    finally:
        if was_closed:
            connection.close()  # a worker's threads may need each connection of Django's pool
    _refuse_other_owner(deployments)
    _refuse_unknown_owner(deployments)
    _checked_addresses.add(address)


def check_before_migrate() -> None:
    """Refuse a new deployment before it has tables, which would put the owner in doubt."""
    if _may_be_shared():
        _refuse_other_owner(read())


def claim_after_migrate() -> None:
    """Save this deployment as the owner of the runs if it is the only one, or else check it."""
    if not _may_be_shared():
        return
    deployments = read()
    if deployments.owner is None and deployments.migrated == [deployments.own]:
        _query(f"{_SAVE_OWNER} ON CONFLICT DO NOTHING RETURNING name", deployments.own)
        deployments = read()
    _refuse_other_owner(deployments)
    _refuse_unknown_owner(deployments)


def set_owner(schema: str) -> None:
    """Save the deployment in *schema* as the owner of the runs, in place of any other."""
    replacing = "ON CONFLICT (subject) DO UPDATE SET name = excluded.name"
    _query(f"{_SAVE_OWNER} {replacing} RETURNING name", schema)


def _may_be_shared() -> bool:
    return _project.is_on_postgres() and not is_in_django_tests()


def _query(sql: str, *values: str) -> list[Any]:
    with default_connection().cursor() as cursor:
        cursor.execute(sql, values or None)
        return list(cursor.fetchall())


def read() -> Deployments:
    [[search_path, has_owners_table, migrated]] = _query(_READ_SCHEMAS)
    candidates = [schema for schema in search_path if schema in migrated] or search_path or [""]
    owners = _query(_READ_OWNER) if has_owners_table else []
    return Deployments(candidates[0], migrated, owners[0][0] if owners else None, has_owners_table)


def _refuse_other_owner(deployments: Deployments) -> None:
    own = deployments.own
    if deployments.owner not in {None, own}:
        raise ImproperlyConfigured(
            "the runs in this database belong to the deployment in the schema "
            f"{quoted(deployments.owner)}, and this one is in {quoted(own)}; {_WAY_OUT}; if the "
            f"deployment has moved, run {_ADOPT}"
        )
    if deployments.owner is None and deployments.migrated and own not in deployments.migrated:
        raise ImproperlyConfigured(
            "the runs in this database belong to the deployment in the schema "
            f"{quoted(deployments.migrated[0])}, and this one is in {quoted(own)}; {_WAY_OUT}"
        )


def _refuse_unknown_owner(deployments: Deployments) -> None:
    if deployments.owner is None and len(deployments.migrated) > 1:
        schemas = " and ".join(map(quoted, deployments.migrated))
        first = "" if deployments.has_owners_table else '"manage.py migrate", and then '
        raise ImproperlyConfigured(
            f"the deployments in the schemas {schemas} share the runs of this database; "
            f"{_WAY_OUT}; if this one, in {quoted(deployments.own)}, is to keep the runs, run "
            f"{first}{_ADOPT}"
        )
