"""`effactor migrations`: print the schema's SQL, for workers that may not alter tables."""

import click

from effactor.cli._console import WrongInput, document

# To import this would load the stores for `--help`. A test compares the two.
_DEFAULT_SCHEMA = "effactor"


@click.command()
@click.option(
    "--schema",
    metavar="NAME",
    default=_DEFAULT_SCHEMA,
    help="The schema of the tables, if your URL has `?schema=`.",
)
def migrations(schema: str) -> None:
    """Print the SQL that creates or upgrades effactor's tables.

    You need it only if the Postgres role of your workers may not change tables. The command
    connects to no database. The SQL works on both a new and an existing database, and is safe to
    repeat, even while workers are running. Run it with `psql -v ON_ERROR_STOP=1 -f FILE`, and not
    inside a transaction.
    """
    from effactor_interpreters.durable.transactions.records import COLUMNS, TABLE
    from effactor_interpreters.storage.postgres.migrations import (
        script_for_any_store,
        script_to_create_table,
    )
    from effactor_interpreters.storage.postgres.schema import SCHEMA_NAME
    from effactor_interpreters.storage.schema import this_release

    if not SCHEMA_NAME.fullmatch(schema):
        raise WrongInput(
            "--schema must be a name of up to 63 letters, digits, underscores and hyphens, such as "
            "billing_runs"
        )
    lines = [
        f"-- The tables of {this_release()}. Do not run this script inside a transaction.",
        "-- Afterwards, give the role of your service its rights:",
        f'--   GRANT USAGE ON SCHEMA "{schema}" TO my_role;',
        f'--   GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA "{schema}" TO my_role;',
        "",
        script_for_any_store(schema),
        "-- The records of @transaction steps.",
        script_to_create_table(schema, TABLE, COLUMNS).rstrip(),
    ]
    document("\n".join(lines))
