"""`AppTables`: the tables that an app declares, and what it knows of them while it runs."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from datetime import datetime
from functools import partial
from inspect import isclass, signature
from typing import TYPE_CHECKING, Any, Final, final, get_origin

from effactor._arguments import Duration, check_callable, check_type, count, in_seconds
from effactor._type_hints import unaliased
from effactor.programs._structure import a_function
from effactor.stream_agents._attempts import JoinRefused
from effactor.stream_agents._keys import check_key_type
from effactor.stream_agents._owners import find_owners
from effactor.stream_agents._registry import TableRegistry
from effactor.stream_agents._replicas import TableReplica
from effactor.stream_agents._restores import Restore
from effactor.stream_agents._stores import TableDefinition, TableStore
from effactor.stream_agents._tables import Table, WindowedTable
from effactor.stream_agents._values import ValueCodec
from effactor.stream_agents._window_and_expiry_stores import Expiring, Windowed
from effactor.stream_agents._window_kinds import Windows
from effactor.streams._event_fields import LONGEST
from effactor.topics._changelog import Changelog, ChangelogPage
from effactor.topics._topic import topic

if TYPE_CHECKING:
    from effactor.stream_agents._agents import StreamAgent
    from effactor.stream_agents._app import App


@final
class AppTables:
    """The tables of an app in one process."""

    def __init__(self, app: App) -> None:
        self.definitions: Final[dict[str, TableDefinition]] = {}  # by name
        self.registry: TableRegistry  # while it runs
        self.is_open: bool = False
        self._app = app
        self._owners: dict[TableDefinition, StreamAgent[Any, Any]] = {}
        self._partitions: dict[StreamAgent[Any, Any], int] = {}
        self._replicas: dict[TableDefinition, TableReplica] = {}
        self._join_owners: dict[str, str] = {}  # the names of agents, by those of their joins

    def define(
        self,
        name: str,
        *,
        is_global: bool,
        default: Callable[[], Any] | None = None,
        windows: Windows | None = None,
        on_window_close: Callable[[Any, datetime, Any], object] | None = None,
        expires: Duration | None = None,
        type: Any = None,  # noqa: A002 - as of `topic`
        key_type: Any = None,
        partitions: int | None = None,
    ) -> Table[Any] | WindowedTable[Any]:
        """Check the arguments of `App.Table`, and add the table."""
        where = f"table {name!r}"
        if self.is_open:
            hint = "define it before that"
            raise RuntimeError(f"{where}: tables are read when the app starts; {hint}")
        _check_windows(where, windows, on_window_close, expires)
        if default is not None or windows is not None:
            a_function(where, "default", default, "the value of a key that has none")
        check_key_type(where, key_type)
        check_callable(where, "type", get_origin(type) or unaliased(type), "a type", optional=True)
        value_type = type
        if value_type is None:
            value_type = default if isclass(default) or get_origin(default) else Any
        if name in self.definitions:
            raise ValueError(f"{where}: the app has a table of this name already")
        suffix = "changelog" if windows is None else "windows-changelog"
        table = TableDefinition(
            name=name,
            changelog=topic(f"{self._app.id}-{name}-{suffix}", bytes).name,  # which checks the name
            default=default,
            key_type=key_type,
            values=ValueCodec(name, value_type),
            partitions=None if partitions is None else count(where, "partitions", partitions),
            is_global=is_global,
            store_type=_store_type(where, windows, expires),
            on_close=on_window_close,
            has_windows=windows is not None,
        )
        self.definitions[name] = table
        if windows is None:
            return Table(table, self)
        return WindowedTable(table, self)

    # ------------------------------------------------------------ the start and the end

    async def open(self) -> None:
        """Find and check the owners, and read the replicas. Agents restore their own partitions.

        Raises:
            ValueError: If the owners or the partitions are not as they must be.
            LookupError: If a changelog was deleted.
        """
        here = self._app.connected()
        self._owners = find_owners(self.definitions.values(), list(self._app.agents.values()))
        self._partitions = {}
        self._replicas = {}
        self.registry = TableRegistry(here.system, self._app.id)
        self.is_open = True
        if not self.definitions:
            return
        await self.registry.read()
        for table, owner in self._owners.items():
            self.registry.check_owner(table, owner.name)
            await self._learn_partitions(table, owner)
        for table, owner in self._owners.items():
            await self.registry.record_owner(table, owner.name)
            table.values.include(here.system.groups.codec)
        replicas = {
            table: TableReplica(here.system, table) for table in self._owners if table.is_global
        }
        for table, replica in replicas.items():
            here.run(f"replica of {table.where}", replica.follow)
        for replica in replicas.values():
            await replica.until_complete()
        self._replicas = replicas

    async def _learn_partitions(self, table: TableDefinition, owner: StreamAgent[Any, Any]) -> None:
        changelog = await self.registry.open(table, Changelog(table.changelog, 1), creates=False)
        partitions = table.partitions if changelog is None else changelog.partitions
        if partitions is None:
            return
        if table.partitions not in {None, partitions}:
            raise ValueError(
                f"{table.where} has {partitions} partitions, and that number cannot change; write "
                f"partitions={partitions}, or give the table a new name"
            )
        others = self._partitions.setdefault(owner, partitions)
        if others != partitions:
            raise ValueError(
                f"{table.where} has {partitions} partitions, but another table of {owner.name!r} "
                f"has {others}; all tables of an agent must have the same number"
            )

    def close(self) -> None:
        """Learn that the app has stopped. Replicas keep what they have."""
        self.is_open = False

    # ------------------------------------------------------------ while the app runs

    def owned_by(self, agent: StreamAgent[Any, Any]) -> list[TableDefinition]:
        """List the tables of an agent."""
        return [table for table, owner in self._owners.items() if owner is agent]

    def add_join(self, join: TableDefinition, agent: StreamAgent[Any, Any]) -> None:
        """Learn of the durable join of an agent. Raise `JoinRefused` if its name is in use."""
        owner = self._join_owners.setdefault(join.name, agent.name)
        if owner != agent.name:
            raise JoinRefused(
                f"{join.where} must belong to one agent, but {owner!r} and {agent.name!r} have it; "
                "give the newer one another name with join(..., name=...)"
            )

    def owner_of(self, table: TableDefinition) -> StreamAgent[Any, Any] | None:
        """Return the agent of a table; None before the app has started."""
        return self._owners.get(table)

    def partitions_of(self, agent: StreamAgent[Any, Any]) -> int | None:
        """Return how many partitions the tables of an agent have; None if that is still open."""
        return self._partitions.get(agent)

    def are_used_by(self, agent: StreamAgent[Any, Any]) -> bool:
        """Tell whether an agent owns a table, or could read a replica."""
        return bool(self._replicas) or agent in self._owners.values()

    def replica(self, table: TableDefinition) -> TableReplica:
        """Return the replica of a global table, or raise `RuntimeError` if there is none yet."""
        if table not in self._replicas:
            hint = "start it, or await table.snapshot()"
            raise RuntimeError(f"{table.where} has no values before its app has started; {hint}")
        return self._replicas[table]

    def created(self, table: TableDefinition) -> None:
        """Learn that the changelog of a table exists."""
        if table in self._replicas:
            self._replicas[table].created.set()

    async def read(self, table: TableDefinition) -> list[TableStore]:
        """Read all partitions of a table from the broker. The app need not have started."""
        system = self._app.connected().system
        broker = system.groups.broker
        await broker.start()
        table.values.include(system.groups.codec)
        wanted = Changelog(table.changelog, 1)
        try:
            changelog = Changelog(wanted.name, await broker.open_changelog(wanted, creates=False))
        except LookupError:
            registry = TableRegistry(system, self._app.id)
            await registry.read()
            found = await registry.open(table, wanted, creates=False)  # raises if it was deleted
            if found is None:
                return []
            changelog = found
        restore = Restore(system, table, changelog)
        stores: list[TableStore] = []

        def receive(page: ChangelogPage) -> bool:
            store = restore.receive(page)
            if store is not None:
                stores.append(store)
            return True

        await broker.restore(changelog, dict.fromkeys(range(changelog.partitions)), receive)
        return sorted(stores, key=lambda store: store.partition)


def _check_windows(
    where: str, windows: Windows | None, on_close: Callable[..., object] | None, expires: object
) -> None:
    check_type(where, "windows", windows, Windows | None, "windows", "; write tumbling(60)")
    check_callable(where, "on_window_close", on_close, "a function", optional=True)
    if windows is not None and expires is not None:
        hint = "to keep a window for longer, write tumbling(..., late=...)"
        raise ValueError(f"{where}: expires is for tables without windows; {hint}")
    if on_close is None:
        return
    if windows is None:
        raise ValueError(f"{where}: on_window_close needs windows; write windows=tumbling(60)")
    with suppress(ValueError):  # a function in C may not tell its parameters
        try:
            signature(on_close).bind("key", "start", "value")
        except TypeError as error:
            what = "on_window_close must take the key, the start and the value of a window"
            raise TypeError(f"{where}: {what} ({error})") from None


def _store_type(
    where: str, windows: Windows | None, expires: Duration | None
) -> Callable[..., TableStore]:
    if windows is not None:
        return partial(Windowed, windows=windows)
    if expires is not None:
        seconds = in_seconds(where, "expires", expires, above=True, most=LONGEST)
        return partial(Expiring, expires=seconds)
    return TableStore
