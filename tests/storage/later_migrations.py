"""Pretend to be a later release, which has more migrations."""

from collections.abc import Generator
from contextlib import contextmanager
from unittest.mock import patch

from effactor_interpreters.storage import schema
from effactor_interpreters.storage.postgres import schema as postgres_schema


def forget_migrations() -> None:
    schema.all_changes.cache_clear()
    postgres_schema.in_schema.cache_clear()
    postgres_schema._table_names.cache_clear()


@contextmanager
def later_release(*texts: str) -> Generator[None]:
    files = schema.migration_files()
    for text in texts:
        files[f"{len(files) + 1:04}_later.sql"] = text
    forget_migrations()
    try:
        with patch.object(schema, "migration_files", return_value=files):
            yield
    finally:
        forget_migrations()
