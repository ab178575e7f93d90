"""`Stores`: the files and databases that a system has open."""

from __future__ import annotations

import os
import re
from functools import cached_property
from typing import TYPE_CHECKING, Final, cast, final

from typing_extensions import override

from effactor._arguments import check_type
from effactor_interpreters.runtime.state.parts import Part

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.runtime.state.world import World
    from effactor_interpreters.storage.database import Database
    from effactor_interpreters.storage.store import Store

_SERVER: Final = re.compile(r"(?i)://|^\s*postgres[\w+]*:|password\s*=")
"""Matches the URL of a server, even a misspelled one. It may have a password, so it must not be
used as the name of a file."""


def stores_of(system: System) -> Stores:
    """Return the stores of a system."""
    return system.parts.get(Stores)


@final
class Stores(Part):
    """Opens each store once, and closes them all when the system has shut down.

    Attributes:
        default_path: Where the system's own store is if it was given none. A simulation sets it.
        of_durables: The store of each open `Durable`, which takes the place of the system's own.
    """

    def __init__(self, world: World, path: str | os.PathLike[str] | None) -> None:
        self.default_path: str | None = None
        self.of_durables: list[Store | None] = []
        self._world = world
        self._open: dict[str, Store] = {}  # by path or URL
        if path is not None:
            self.own = self.at("ActorSystem", path)

    @cached_property
    def own(self) -> Store | None:
        """The store of `ActorSystem(store=)`, or the one at `default_path`."""
        if self.default_path is None:
            return None
        return self.at("ActorSystem", self.default_path)

    @property
    def current(self) -> Store | None:
        """Where persistent actors that start now keep their states."""
        return self.of_durables[0] if self.of_durables else self.own

    def database(self, where: str, argument: str, path: str | os.PathLike[str]) -> Database:
        """Open a file once, so that its actors and its runs share their commits."""
        if str(path) in {"", ":memory:"} or _SERVER.search(str(path)):
            raise ValueError(f'{where}: {argument} must be the path of a file, such as "shop.db"')
        check_type(where, argument, path, str | os.PathLike, "the path of a file")
        name = os.path.normpath(path)
        if name not in self._open:
            self._open[name] = self._world.database(name)
        return cast("Database", self._open[name])  # the keys of the others are URLs

    def at(self, where: str, path: str | os.PathLike[str]) -> Store:
        """Open a store of persistent actors: a file, or a database of Postgres."""
        from effactor_interpreters.storage import postgres

        url = str(path)
        if not _SERVER.search(url):
            return self.database(where, "store", path)
        if not self._world.reaches_servers:
            return self._world.database(postgres.name_of(where, url))
        return self._open.setdefault(url, postgres.Postgres(where, url))

    @override
    async def start(self) -> None:
        for store in list(self._open.values()):
            await store.start()

    @override
    async def finish(self) -> None:
        for store in list(self._open.values()):
            await store.close()
