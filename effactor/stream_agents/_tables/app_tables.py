"""`AppTables`: the tables that an app declares, with their owners and replicas."""

from collections.abc import Awaitable, Callable, Mapping
from typing import Any, Final, Protocol, final

from effactor.stream_agents._loop.attempts import JoinRefused
from effactor.stream_agents._records.topics import AppTopic
from effactor.stream_agents._tables.registry import TableRegistry
from effactor.stream_agents._tables.replicas import TableReplica
from effactor.stream_agents._tables.restores import Restore
from effactor.stream_agents._tables.stores import TableDefinition, TableStore
from effactor.topics._changelog import Changelog, ChangelogPage
from effactor_interpreters.runtime.interface.services import Services


class TableOwner(Protocol):
    """The attributes of a `StreamAgent` that the table code needs."""

    _skip_replayed: bool

    @property
    def name(self) -> str:
        """The agent's name."""
        ...

    @property
    def group(self) -> str:
        """The name of the agent's consumer group."""
        ...

    @property
    def topic(self) -> AppTopic[Any]:
        """The agent's input topic, before any `group_by` or `through`."""
        ...


@final
class AppTables:
    """The tables of an app in one process.

    Args:
        system: Returns the app's actor system, starting it if necessary.
    """

    def __init__(self, app_id: str, system: Callable[[], Services]) -> None:
        self.app_id: Final = app_id
        self.definitions: Final[dict[str, TableDefinition]] = {}  # by name
        self.registry: TableRegistry  # set by `open`, when the app starts
        self.is_open: bool = False
        self._system = system
        self._owners: dict[TableDefinition, TableOwner] = {}
        self._partitions: dict[TableOwner, int] = {}
        self._replicas: dict[TableDefinition, TableReplica] = {}
        self._join_owners: dict[str, str] = {}  # maps each join's name to its agent's name

    # ------------------------------------------------------------ startup and shutdown

    async def open(
        self,
        owners: Mapping[TableDefinition, TableOwner],
        run: Callable[[str, Callable[[], Awaitable[None]]], None],
    ) -> None:
        """Verify each table's owner, and load the replicas of the global tables.

        The agents restore their own partitions later.

        Args:
            owners: The agent that owns each table.
            run: `run(name, function)` starts a background task that runs until the app stops.

        Raises:
            ValueError: If a table's owner or partition count conflicts with the broker's records.
            LookupError: If a changelog was deleted.
        """
        system = self._system()
        self._owners = dict(owners)
        self._partitions = {}
        self._replicas = {}
        self.registry = TableRegistry(system, self.app_id)
        self.is_open = True
        if not self.definitions:
            return
        for table in self.definitions.values():
            table.values.include(system.groups.codec)
        await self.registry.read()
        for table, owner in self._owners.items():
            self.registry.check_owner(table, owner.name)
            await self._load_partition_count(table, owner)
        for table, owner in self._owners.items():
            await self.registry.record_owner(table, owner.name)
        replicas = {table: TableReplica(system, table) for table in self._owners if table.is_global}
        for table, replica in replicas.items():
            run(f"replica of {table.where}", replica.follow)
        for replica in replicas.values():
            await replica.until_complete()
        self._replicas = replicas

    async def _load_partition_count(self, table: TableDefinition, owner: TableOwner) -> None:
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
        """Record that the app has stopped. The replicas keep their contents."""
        self.is_open = False

    # ------------------------------------------------------------ while the app runs

    def owned_by(self, agent: TableOwner) -> list[TableDefinition]:
        return [table for table, owner in self._owners.items() if owner is agent]

    def add_join(self, join: TableDefinition, agent: TableOwner) -> None:
        """Register *agent*'s join. Raise `JoinRefused` if another agent uses the join's name."""
        owner = self._join_owners.setdefault(join.name, agent.name)
        if owner != agent.name:
            raise JoinRefused(
                f"{join.where} must belong to one agent, but {owner!r} and {agent.name!r} have it; "
                "give the newer one another name with join(..., name=...)"
            )

    def owner_of(self, table: TableDefinition) -> TableOwner | None:
        """Return the agent that owns *table*, or None if the app has not started."""
        return self._owners.get(table)

    def partitions_of(self, agent: TableOwner) -> int | None:
        """Return the partition count of *agent*'s tables, or None if it is not known yet."""
        return self._partitions.get(agent)

    def are_used_by(self, agent: TableOwner) -> bool:
        """Return whether *agent* owns a table, or the app has a global table it could read."""
        return bool(self._replicas) or agent in self._owners.values()

    def replica(self, table: TableDefinition) -> TableReplica:
        """Return the replica of a global table, or raise `RuntimeError` if there is none yet."""
        if table not in self._replicas:
            hint = "start it, or await table.snapshot()"
            raise RuntimeError(f"{table.where} has no values before its app has started; {hint}")
        return self._replicas[table]

    def on_changelog_created(self, table: TableDefinition) -> None:
        """Notify *table*'s replica, if there is one, that the changelog now exists."""
        if table in self._replicas:
            self._replicas[table].created.set()

    async def read(self, table: TableDefinition) -> list[TableStore]:
        """Read all partitions of a table from the broker. The app need not have started."""
        system = self._system()
        broker = system.groups.broker
        await broker.start()
        table.values.include(system.groups.codec)
        wanted = Changelog(table.changelog, 1)
        try:
            changelog = Changelog(wanted.name, await broker.open_changelog(wanted, creates=False))
        except LookupError:
            registry = TableRegistry(system, self.app_id)
            await registry.read()
            # The changelog is missing, and only the table registry knows why. `registry.open`
            # returns None if the changelog was never created, and raises if it was deleted.
            found = await registry.open(table, wanted, creates=False)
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
