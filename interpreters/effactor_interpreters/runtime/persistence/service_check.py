"""`ServiceCheck`: keeps a system out of the stores of other services. See storage/services.py."""

import asyncio
from collections.abc import Callable, Iterable
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple, final, override

from effactor._internal.arguments import check_type
from effactor._internal.module_names import importable_module, is_effactor_module
from effactor._internal.quoting import quoted
from effactor.actors._actor import Actor
from effactor_interpreters.runtime.persistence.encoding import encoding_of
from effactor_interpreters.runtime.persistence.stores import stores_of
from effactor_interpreters.runtime.state.parts import Part
from effactor_interpreters.storage.lazy_user_imports import load_lazy_imports

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.storage.services import Claim
    from effactor_interpreters.storage.store import Store
    from effactor_interpreters.storage.transactions import Transaction


def service_check_of(system: System) -> ServiceCheck:
    return system.parts.get(ServiceCheck)


def check_service_argument(where: str, service: str | None) -> None:
    """Raise unless *service* is None or a valid name."""
    check_type(where, "service", service, str | None, "a name such as 'billing'")
    if service is not None and not (service.strip("+") and service.isprintable()):
        raise ValueError(
            f"{where}: service must be a name such as 'billing', got {quoted(service)}"
        )


def top_package(module: str) -> str:
    """Return "billing" for "billing.reminders", and the name of the script for "__main__"."""
    return importable_module(module).partition(".")[0]


class _Name(NamedTuple):
    text: str
    is_chosen: bool


@final
class ServiceCheck(Part):
    """Checks a store when a system or a `Durable` is entered, and before each class first uses it.

    Attributes:
        service: The `service=` of the system.
    """

    def __init__(self, system: System, service: str | None) -> None:
        check_service_argument("ActorSystem", service)
        self.service: str | None = service
        self._system = system
        self._names_of_durables: list[str] = []
        self._names_by_store: dict[Store, _Name] = {}  # for the stores that have our runs
        self._checked: set[tuple[Store, type[Actor[Any]]]] = set()
        self._named: set[Store] = set()  # the stores in which we have saved `service`
        self._saving = asyncio.Lock()

    @override
    async def start(self) -> None:
        stores = stores_of(self._system)
        if stores.has_given_store and stores.own is not None:
            await self._check(stores.own, "ActorSystem", None, is_complete=False)

    def add_durable(self, runs: Store | None, name: str, *, is_chosen: bool) -> None:
        """Record the service of a new `Durable`. *runs* is its store, or None on Temporal."""
        self._names_of_durables.append(name)
        if runs is not None and name:
            self._names_by_store[runs] = _Name(name, is_chosen)

    async def check_durable(self, store: Store) -> None:
        """Raise `ValueError` if a store of a `Durable` that is entered is another service's."""
        await self._check(store, "Durable", None, is_complete=True)

    async def check_class(self, store: Store, cls: type[Actor[Any]]) -> None:
        """Raise `ValueError` if the states of a persistent class would be another service's."""
        if (store, cls) not in self._checked:
            await self._check(store, "ActorSystem", cls, is_complete=True)
            self._checked.add((store, cls))

    async def _check(
        self, store: Store, where: str, used: type[Actor[Any]] | None, *, is_complete: bool
    ) -> None:
        from effactor_interpreters.storage import services

        await store.database.migrate()
        claim = self._claim(store, where, used, is_complete=is_complete)
        # All systems of a simulation share their imports, so only a name or a class that is in use
        # tells them apart.
        has_code = used is not None or (claim.packages and self._system.world.reaches_servers)
        if not (has_code or self.service):
            return
        if await self._run(store, partial(services.check_claim, claim), writes=False):
            # Many actors of a new class may start at once, and only the first needs to write.
            async with self._saving:
                if (store, used) not in self._checked:
                    await self._run(store, partial(services.save_claim, claim), writes=True)
        # The engine of a `Durable` saves any other name.
        if claim.name == self.service and store not in self._named:
            enter = partial(services.enter_name, where, claim.name, store.path)
            await self._run(store, enter, writes=True)
            self._named.add(store)

    async def _run[A](self, store: Store, make: Callable[[], Transaction[A]], *, writes: bool) -> A:
        from effactor_interpreters.storage.sqlite.database import SqliteDatabase, run_transaction

        database = store.database
        if isinstance(database, SqliteDatabase) and not database.is_file:
            # A step of its own would lengthen each simulated run and its report.
            return database.apply(partial(run_transaction, make))
        if writes:
            return await database.write(make, is_repeatable=True)
        return await database.read(make)

    def _claim(
        self, store: Store, where: str, used: type[Actor[Any]] | None, *, is_complete: bool
    ) -> Claim:
        from effactor_interpreters.storage.services import Claim, packages_in

        imported = _persistent_classes() if self._system.world.reaches_servers else []
        classes: dict[str, set[str]] = {}
        for cls in imported:
            classes.setdefault(str(cls.__effactor_persistent__), set()).update(_packages_of(cls))
        named = set[str]()
        for name in [self.service or "", *self._names_of_durables]:
            named |= packages_in(name)
        for former in encoding_of(self._system).renames.classes:
            named.add(former.partition(".")[0])
        used_kind = ""
        rivals = set[str]()
        if used is not None:
            used_kind = str(used.__effactor_persistent__)
            rivals = classes.get(used_kind, set()) - _packages_of(used) - named
            classes[used_kind] = _packages_of(used)
        packages = named.union(rivals, *classes.values())
        own = self._names_by_store.get(store) or _Name(self.service or "", bool(self.service))
        return Claim(
            where,
            store.path,
            own.text,
            own.is_chosen,
            classes,
            packages,
            used_kind,
            rivals,
            is_complete,
        )


def _persistent_classes() -> list[type[Actor[Any]]]:
    """List the persistent classes that this process has imported."""
    load_lazy_imports()
    found: dict[type[Actor[Any]], None] = {}
    pending: list[type[Actor[Any]]] = [Actor]
    while pending:
        subclasses: Iterable[type[Actor[Any]]] = type.__subclasses__(pending.pop())
        new = [cls for cls in subclasses if cls not in found]
        found.update(dict.fromkeys(new))
        pending += new
    return [cls for cls in found if cls.__effactor_persistent__]


def _packages_of(cls: type[Actor[Any]]) -> set[str]:
    """Return the top packages of a persistent class, and of the bases that share its states."""
    real: type[Actor[Any]] = getattr(cls, "__effactor_placed__", cls)  # it may be a host's proxy
    kind = real.__effactor_persistent__
    sharing = [
        each for each in real.__mro__ if getattr(each, "__effactor_persistent__", None) == kind
    ]
    modules = [str(each.__module__) for each in sharing]
    return {top_package(module) for module in modules if not is_effactor_module(module)}
