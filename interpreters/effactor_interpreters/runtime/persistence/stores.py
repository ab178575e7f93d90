"""`Stores`: the files and databases that a system has open."""

import os
from typing import TYPE_CHECKING, NamedTuple, final, override

from effactor_interpreters.runtime.state.parts import Part
from effactor_interpreters.storage.urls import file_name_of, is_url, plain_address

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.runtime.state.world import World
    from effactor_interpreters.storage.database import Database
    from effactor_interpreters.storage.postgres.url import PostgresUrl
    from effactor_interpreters.storage.store import Store


def stores_of(system: System) -> Stores:
    return system.parts.get(Stores)


class StoresOfDurable(NamedTuple):
    """Where an open `Durable` keeps persistent actors.

    Attributes:
        used: The store that it uses for them.
        implied: Its own database, if no `store=` has chosen another store for them; else None.
    """

    used: Store | None
    implied: Store | None


@final
class Stores(Part):
    """Opens each store once, and closes them all when the system has shut down.

    Attributes:
        default_path: The path to use if the system was given no store. A simulation sets it.
        has_given_store: Whether the system was given a `store`.
        of_durables: The stores of each open `Durable`, which take precedence over the system's own
            store.
    """

    def __init__(self, world: World, path: str | os.PathLike[str] | None) -> None:
        self.default_path: str | None = None
        self.has_given_store: bool = path is not None
        self.of_durables: list[StoresOfDurable] = []
        # The store that actors have used only because it was the database of a `Durable`.
        self._implied_in_use: Store | None = None
        self._world = world
        # The open stores, by database path or URL.
        self._open: dict[str | PostgresUrl, Store] = {}
        self._own = None if path is None else self.at("ActorSystem", path)

    @property
    def own(self) -> Store | None:
        """The store of `ActorSystem(store=)`, or the one at `default_path`, opened on first use."""
        if self._own is None and self.default_path is not None:
            self._own = self.at("ActorSystem", self.default_path)
        return self._own

    @own.setter
    def own(self, store: Store | None) -> None:
        self._own = store

    def prefer(self, store: Store) -> None:
        """Use *store* instead of the store at `default_path`, unless that is already open."""
        if self.default_path is not None and self._own is None:
            self._own = store

    @property
    def current(self) -> Store | None:
        """The store that newly started persistent actors use."""
        return self.of_durables[0].used if self.of_durables else self.own

    def for_actors(self, where: str) -> Store | None:
        """Return `current` for a use by actors. Raise if the order of `Durable`s has chosen it."""
        store = self.current
        for each in self.of_durables:
            if each.implied is not None:
                _refuse_two_stores(where, store, each.implied)
                self._implied_in_use = store
        return store

    def add_durable(self, stores: StoresOfDurable, *, has_actors: bool) -> None:
        """Register a `Durable` that is entered. *has_actors* tells of known persistent classes.

        Raises:
            ValueError: If it gives the system's persistent actors a second store.
        """
        if self.of_durables and stores.used is not self.current:
            raise ValueError(
                "Durable: this system has another open Durable; give both the same store="
            )
        if stores.implied is not None:
            _refuse_two_stores("Durable", self._implied_in_use, stores.implied)
            if has_actors:
                _refuse_two_stores("Durable", stores.used, stores.implied)
        self.of_durables.append(stores)

    @property
    def is_chosen(self) -> bool:
        """Whether `current` comes from a `store=` of the system or of an open `Durable`."""
        if self.of_durables:
            return self.current is not None and self.of_durables[0].implied is None
        return self.own is not None

    def at(self, where: str, path: str | os.PathLike[str], argument: str = "store") -> Store:
        """Return the store for a file path or Postgres URL. Each store is opened only once."""
        from effactor_interpreters.storage.postgres import database as postgres
        from effactor_interpreters.storage.postgres.url import PostgresUrl

        if hasattr(path, "dialect") and hasattr(path, "url"):
            raise TypeError(
                f"{where}: {argument} must be the path of a file or a URL, got an engine of "
                "SQLAlchemy; pass engine.url"
            )
        path = plain_address(path)
        if not is_url(path):
            return self._file(where, path, argument)
        url = PostgresUrl.parse(where, str(path), argument)
        if not self._world.reaches_servers:
            return self.simulated_server(url.name)
        if url not in self._open:
            self._open[url] = _store_in(postgres.PostgresDatabase(where, str(path), argument))
        return self._open[url]

    def simulated_server(self, address: str) -> Store:
        """Return the in-memory database that simulates the server at *address*."""
        if address not in self._open:
            self._open[address] = _store_in(self._world.database(address))
        return self._open[address]

    def _file(self, where: str, path: str | os.PathLike[str], argument: str) -> Store:
        name = file_name_of(where, argument, path, is_on_disk=self._world.reaches_servers)
        if name not in self._open:
            self._open[name] = _store_in(self._world.database(name))
        return self._open[name]

    @override
    async def start(self) -> None:
        for store in list(self._open.values()):
            await store.database.start()
        if self._own is not None:
            await self._own.database.migrate()

    @override
    async def finish(self) -> None:
        for store in list(self._open.values()):
            await store.database.close()


def _refuse_two_stores(where: str, first: Store | None, second: Store) -> None:
    if first is not None and _place_of(first) != _place_of(second):
        raise ValueError(
            f"{where}: this system has a Durable on {_place_of(first)} and one on "
            f"{_place_of(second)}, so its persistent actors could be in either; write "
            "ActorSystem(store=...) with the one that has their states, which is the one that you "
            "have entered first so far"
        )


def _place_of(store: Store) -> str:
    """Describe a store without the options of its URL that do not choose the tables."""
    from effactor_interpreters.storage.postgres.database import PostgresDatabase

    if isinstance(store.database, PostgresDatabase):
        return f"{store.path} (schema {store.database.schema})"
    return store.path


def _store_in(database: Database) -> Store:
    from effactor_interpreters.storage.store import Store

    return Store(database)
