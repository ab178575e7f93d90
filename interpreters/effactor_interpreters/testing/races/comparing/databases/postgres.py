"""Reads and restores a Postgres database, and moves its sequences."""

# ruff: noqa: S608 - the names in these statements come from the catalog, and are quoted

import asyncio
import json
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import replace
from decimal import Decimal
from functools import partial
from typing import Any, Final, NamedTuple, override

from effactor._internal.arguments import import_optional
from effactor_interpreters.simulation.choices.servers import ServerUrl
from effactor_interpreters.simulation.sandbox.guard import outside_simulation
from effactor_interpreters.simulation.servers.postgres import connect_to_postgres
from effactor_interpreters.storage.user_connections import OfAsyncpg
from effactor_interpreters.testing.races.comparing.blocked_sockets import real_sockets
from effactor_interpreters.testing.races.comparing.databases.snapshots import (
    LOCK_TIMEOUT,
    MAX_ROWS,
    DatabaseAccessError,
    Fetch,
    SequenceState,
    ServerDatabase,
    Snapshot,
    id_offset,
)
from effactor_interpreters.testing.races.comparing.generated import MIN_GENERATED_INTEGER
from effactor_interpreters.testing.races.comparing.outcomes import Column, Table

_RELATIONS: Final = r"""
WITH own AS (
    SELECT c.oid, relkind, quote_ident(nspname) || '.' || quote_ident(relname) AS quoted,
        CASE nspname WHEN 'public' THEN relname::text ELSE nspname || '.' || relname END AS name
    FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    WHERE relkind IN ('r', 'S') AND nspname !~ '^pg_' AND nspname <> 'information_schema'
        AND NOT EXISTS (
            SELECT FROM pg_depend
            WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e'
        )
)
"""
"""A WITH clause that selects the user's tables and sequences. It excludes system tables and objects
that belong to extensions.
"""

_CATALOG: Final = f"""{_RELATIONS}
SELECT name, quoted, relkind = 'S', (SELECT seqmax FROM pg_sequence WHERE seqrelid = own.oid), (
    SELECT json_agg(json_build_array(
        attname, quote_ident(attname), format_type(atttypid, atttypmod),
        CASE WHEN typname IN ('int2', 'int4', 'int8') THEN 'integer'
            WHEN typname IN ('numeric', 'float4', 'float8') THEN 'number' ELSE typname END,
        attgenerated <> '',
        EXISTS (
            SELECT FROM pg_constraint
            WHERE conrelid = attrelid AND contype = 'p' AND conkey = ARRAY[attnum]
        ),
        attidentity <> '' OR EXISTS (
            SELECT FROM pg_attrdef
            WHERE adrelid = attrelid AND adnum = attnum AND pg_get_expr(adbin, adrelid) ~ '^nextval'
        ),
        coalesce((
            SELECT min(target.name) FROM pg_constraint f
            JOIN own target ON target.oid = f.confrelid
            JOIN pg_constraint p
                ON p.conrelid = f.confrelid AND p.contype = 'p' AND p.conkey = f.confkey
            WHERE f.conrelid = attrelid AND f.contype = 'f' AND f.conkey = ARRAY[attnum]
        ), '')
    ) ORDER BY attnum)::text
    FROM pg_attribute JOIN pg_type t ON t.oid = atttypid
    WHERE attrelid = own.oid AND attnum > 0 AND NOT attisdropped
)
FROM own ORDER BY name
"""
_FORBIDDEN: Final = f"""{_RELATIONS}
SELECT name FROM own WHERE NOT CASE relkind
    WHEN 'S' THEN has_sequence_privilege(oid, 'SELECT') AND has_sequence_privilege(oid, 'UPDATE')
    ELSE has_table_privilege(oid, 'SELECT') AND has_table_privilege(oid, 'INSERT')
        AND has_table_privilege(oid, 'DELETE')
END ORDER BY name
"""
_UNCOMMITTED: Final = """
SELECT FROM pg_stat_activity
WHERE datname = current_database() AND backend_xid IS NOT NULL AND backend_type = 'client backend'
"""
_SET_SEQUENCES: Final = """
SELECT setval(name::regclass, value, is_called)
FROM unnest($1::text[], $2::bigint[], $3::boolean[]) AS each (name, value, is_called)
"""
_REQUESTS: Final = "effactor_requests"
_OTHER_ROLE: Final = "name a superuser in the URL, while your service keeps its own role"
_WITHOUT_TRIGGERS: Final = "SET session_replication_role = replica"
"""Disables triggers. That also disables foreign key checks, which Postgres implements as triggers.
"""

_DECODERS: Final[dict[str, Callable[[str], object]]] = {
    "integer": int,
    "number": Decimal,
    "bool": "true".__eq__,
}


class _Attribute(NamedTuple):
    """A Postgres column, as returned by the `_CATALOG` query."""

    name: str
    quoted: str
    type: str
    kind: str
    is_computed: bool
    is_key: bool
    is_numbered: bool
    target: str


class _Relation(NamedTuple):
    """A Postgres table or sequence. For a sequence, *largest* is its maximum value."""

    name: str
    quoted: str
    is_sequence: bool
    largest: int
    attributes: Sequence[_Attribute]

    def query(self) -> str:
        """Return a query that selects the whole table or sequence as one JSON string.

        Column values are cast to text, so that Postgres can parse them again when we restore them.
        """
        if self.is_sequence:
            return f"SELECT json_build_array(last_value, is_called)::text FROM {self.quoted}"
        values = ", ".join(f"{each.quoted}::text" for each in self.attributes)
        # Without ONLY, the rows of a table that inherits from this one would be read twice.
        # Fetching one row more than the limit lets `_check_size` notice that there are too many.
        rows = f"SELECT ARRAY[{values}] AS row FROM ONLY {self.quoted} LIMIT {MAX_ROWS + 1}"
        return f"SELECT json_agg(limited.row)::text FROM ({rows}) AS limited"

    def insert(self) -> str:
        """Return an INSERT statement that takes the rows as one JSON array, in parameter $1."""
        stored = {n: each for n, each in enumerate(self.attributes) if not each.is_computed}
        names = ", ".join(each.quoted for each in stored.values())
        values = ", ".join(f"(each ->> {n})::{each.type}" for n, each in stored.items())
        return (
            f"INSERT INTO {self.quoted} ({names}) OVERRIDING SYSTEM VALUE "
            f"SELECT {values} FROM json_array_elements($1::json) AS each"
        )

    def table(self, rows: Sequence[Sequence[str | None]]) -> Table:
        columns = [
            Column(each.name, each.target, _DECODERS.get(each.kind, str))
            for each in self.attributes
        ]
        table = Table(self.name, columns, tuple(map(tuple, rows)))
        key = next((each for each in self.attributes if each.is_key), None)
        return table if key is None else replace(table, key=key.name, is_numbered=key.is_numbered)


async def _admit_requests(schema: str, connection: Any) -> None:
    # Most services have no durable runs, so do not load their engine before it is needed.
    from effactor_interpreters.durable.sql import admission

    async with connection.transaction():
        await OfAsyncpg(connection).run(schema, admission.admit_all())


class PostgresDatabase(ServerDatabase):
    def __init__(self, url: ServerUrl) -> None:
        super().__init__(url)
        self._url = url
        self._asyncpg = import_optional("a Postgres URL", "asyncpg", "asyncpg", "postgres")
        self._loop: asyncio.AbstractEventLoop | None = None
        self._connection: Any = None  # asyncpg has no type hints
        self._relations: dict[str, _Relation] | None = None

    def fetch(self, query: str, *parameters: object) -> Sequence[Sequence[Any]]:
        """Run a statement, and return its rows."""
        rows: Sequence[Sequence[Any]] = self._run(
            lambda connection: connection.fetch(query, *parameters)
        )
        return rows

    def _run[T](self, call: Callable[[Any], Awaitable[T]]) -> T:
        async def connected() -> T:
            if self._connection is None:
                # With `row_security` off, a row-level security policy raises an error instead of
                # silently hiding rows from our snapshot.
                settings = {"lock_timeout": f"{LOCK_TIMEOUT}s", "row_security": "off"}
                self._connection = await connect_to_postgres(self._asyncpg, self._url, settings)
            return await call(self._connection)

        with outside_simulation(), real_sockets():
            self._loop = self._loop or asyncio.SelectorEventLoop()
            try:
                return self._loop.run_until_complete(connected())
            except self._asyncpg.LockNotAvailableError:
                raise DatabaseAccessError(
                    f"a transaction of the test or of a fixture holds a lock in {self.name}; "
                    "commit it, or roll it back"
                ) from None
            except (OSError, self._asyncpg.PostgresError, self._asyncpg.InterfaceError) as error:
                problem = str(error).partition("\n")[0] or type(error).__name__
                raise DatabaseAccessError(f"{self.name} cannot be used: {problem}") from error

    def _catalog(self, fetch: Fetch) -> dict[str, _Relation]:
        if self._relations is None:
            relations: dict[str, _Relation] = {}
            for name, quoted, is_sequence, largest, columns in fetch(_CATALOG):
                attributes = [_Attribute(*each) for each in json.loads(columns or "[]")]
                # Skip tables without columns, which Postgres allows.
                if attributes:
                    relations[name] = _Relation(name, quoted, is_sequence, largest or 0, attributes)
            self._relations = relations
        return self._relations

    @override
    def read(self, through: Fetch | None = None) -> Snapshot:
        fetch = through or self.fetch
        relations = list(self._catalog(fetch).values())
        # Use a single statement, so that all tables are read at the same moment.
        parts = [f"SELECT {n}, ({each.query()})" for n, each in enumerate(relations)]
        tables: dict[str, Table] = {}
        sequences: dict[str, SequenceState] = {}
        for index, text in fetch(" UNION ALL ".join(parts)) if parts else ():
            relation = relations[int(index)]
            if relation.is_sequence:
                sequences[relation.quoted] = SequenceState(*json.loads(text))
            else:
                tables[relation.name] = relation.table(json.loads(text or "[]"))
        self._check_size(sum(len(table.rows) for table in tables.values()))
        return Snapshot(tables, sequences)

    @override
    def read_settled(self) -> Snapshot:
        """Admit the starts and signals of committed transactions first, as a worker would.

        Their requests cannot be compared. Two signals with one key leave two rows, but count once.
        """
        snapshot = self.read()
        schemas = [
            name.rpartition(".")[0] or "public"
            for name, table in snapshot.tables.items()
            if name.rpartition(".")[2] == _REQUESTS and None in table.values_of("error")
        ]
        for schema in schemas:
            self._run(partial(_admit_requests, schema))
        return self.read() if schemas else snapshot

    @override
    def restore(self, snapshot: Snapshot) -> None:
        present = self.read()
        self._check_schema(present.tables, snapshot.tables)
        relations = self._catalog(self.fetch)
        differing = [t for t in snapshot.tables.values() if t.rows != present.tables[t.name].rows]

        async def rewrite(connection: Any) -> None:
            async with connection.transaction():
                deletions = [f"DELETE FROM ONLY {relations[t.name].quoted}" for t in differing]
                await connection.execute("; ".join([_WITHOUT_TRIGGERS, *deletions]))
                for table in differing:
                    if table.rows:
                        insert = relations[table.name].insert()
                        await connection.execute(insert, json.dumps(table.rows))

        if differing:
            self._run(rewrite)
        if present.sequences != snapshot.sequences:
            self._set_sequences(snapshot.sequences)

    @override
    def final_restore(self, snapshot: Snapshot, rewritten: Collection[str]) -> None:
        # Compact the tables with VACUUM FULL. Otherwise new rows would fill the gaps left by
        # deleted rows, and a later test that reads without ORDER BY would see a different order.
        # The first restore can itself put rows into those gaps, so we may need a second pass.
        relations = self._catalog(self.fetch)
        names = ", ".join(relations[name].quoted for name in rewritten if name in relations)
        for _ in range(2):
            self.restore(snapshot)
            if names:
                self.fetch(f"VACUUM (FULL, SKIP_LOCKED) {names}")
            if self.read().tables == snapshot.tables:
                return

    @override
    def move_sequences(self, snapshot: Snapshot, variant: int) -> None:
        limits = {each.quoted: each.largest for each in self._catalog(self.fetch).values()}
        moved = dict(snapshot.sequences)
        for number, (name, counter) in enumerate(snapshot.sequences.items(), 1):
            value = counter.value + id_offset(number, variant)
            # Do not advance a sequence close to its maximum, because inserts would then fail.
            if variant and value + MIN_GENERATED_INTEGER < limits[name]:
                moved[name] = SequenceState(value, is_called=True)
        self._set_sequences(moved)

    def _set_sequences(self, counters: Mapping[str, SequenceState]) -> None:
        if counters:
            self.fetch(_SET_SEQUENCES, list(counters), *zip(*counters.values(), strict=True))

    def has_uncommitted_rows(self) -> bool:
        """Return whether any open transaction in this database has written something."""
        return bool(self.fetch(_UNCOMMITTED))

    def check_role(self) -> None:
        """Raise unless our Postgres role may disable triggers, which `restore` needs to do."""
        try:
            self.fetch(_WITHOUT_TRIGGERS)
        except DatabaseAccessError as error:
            if not isinstance(error.__cause__, self._asyncpg.InsufficientPrivilegeError):
                raise
            raise DatabaseAccessError(
                f"the role may not restore the rows of {self.name}, because it may not turn "
                f"triggers off; {_OTHER_ROLE}, or GRANT SET ON PARAMETER "
                "session_replication_role to it"
            ) from None

    @override
    def check_rights(self) -> None:
        for (name,) in self.fetch(_FORBIDDEN):
            raise DatabaseAccessError(
                f"the role may not restore {name} in {self.name}; {_OTHER_ROLE}"
            )

    @override
    def close(self) -> None:
        if self._loop is None:
            return
        with outside_simulation(), closing(self._loop) as loop:
            self._loop = None
            for task in asyncio.all_tasks(loop):  # Ctrl-C can leave a query's task unfinished
                task.cancel()
                with suppress(asyncio.CancelledError, Exception):
                    loop.run_until_complete(task)
            if self._connection is not None:
                with suppress(Exception):  # the server may no longer be reachable
                    loop.run_until_complete(self._connection.close())
                self._connection = None
