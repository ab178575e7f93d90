"""The actors of one file or schema belong to one service, also if it has no workflows.

A service is known by what its process has imported. So each `Process` here replaces the list of
imported classes, and one test starts real processes.
"""

import asyncio
import subprocess
import sys
from contextlib import AsyncExitStack
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from lives import simulated

from effactor import Actor, ActorSystem, Do, program, pure, virtual
from effactor.cli._main import main as command
from effactor.durable import Durable
from effactor_interpreters.runtime.persistence import service_check
from effactor_interpreters.runtime.persistence.stores import stores_of
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.storage.transactions import execute


class Counting(Actor[str]):
    count = 0

    def on_receive(self, message: str) -> int:
        if message == "remind me":
            self.context.schedule_once(3600, "reminder", name="reminder")
        self.count += 1
        return self.count

    def save_state(self) -> int:
        return self.count

    def load_state(self, state: int) -> None:
        self.count = state


def class_in(package: str, kind: str) -> Any:
    return type(kind.title(), (Counting,), {"__module__": f"{package}.app"}, persistent=kind)


def workflow_in(package: str) -> Any:
    def remind() -> Do[None]:
        yield from pure(None)

    remind.__module__ = f"{package}.flows"
    return program(remind)


ACCOUNT = class_in("a_bank", "account")
CARD = class_in("a_card_package", "card")
UNUSED_CARD = class_in("a_bank", "card")
RIVAL_ACCOUNT = class_in("a_paper", "account")
READER = class_in("a_paper", "reader")


class Processes:
    """Runs systems on one store, each as if it were a process with its own imports."""

    def __init__(self, store: str, monkeypatch: pytest.MonkeyPatch) -> None:
        self.store = store
        self._monkeypatch = monkeypatch

    async def run(
        self, *classes: Any, uses: Any = None, flows: str = "", message: str = "add", **options: Any
    ) -> Any:
        """Import *classes*, enter a `Durable` if *flows* names a package, and ask *uses*."""
        self._monkeypatch.setattr(service_check, "_persistent_classes", lambda: classes)
        of_durable = options.pop("service_of_durable", None)
        async with AsyncExitStack() as stack:
            system = await stack.enter_async_context(ActorSystem(store=self.store, **options))
            if flows:
                durable = Durable(system, self.store, [workflow_in(flows)], service=of_durable)
                await stack.enter_async_context(durable)
            return None if uses is None else await virtual(uses, "ada").ask(message)

    async def execute(self, sql: str) -> None:
        async with ActorSystem() as system:
            database = stores_of(system_of(system)).at("test", self.store).database
            await database.write(partial(execute, sql))

    async def forget_owners(self) -> None:
        """Make the store look as commit 0cfd336ad has left it."""
        await self.execute("DELETE FROM effactor_owners")


@pytest.fixture(params=["sqlite", pytest.param("postgres", marks=pytest.mark.process)])
def store(request: pytest.FixtureRequest, tmp_path: Path) -> str:
    if request.param == "sqlite":
        return str(tmp_path / "all.db")
    return str(request.getfixturevalue("postgres_server").new_schema())


@pytest.fixture
def processes(store: str, monkeypatch: pytest.MonkeyPatch) -> Processes:
    return Processes(store, monkeypatch)


def refused(owner: str) -> Any:
    return pytest.raises(ValueError, match=rf"service '{owner}'.*schema=.*service='{owner}'")


def test_a_service_with_only_actors_keeps_others_out(processes: Processes) -> None:
    async def main() -> None:
        await processes.run(ACCOUNT, uses=ACCOUNT)
        for classes in ([RIVAL_ACCOUNT], [READER]):
            with refused("a_bank"):
                await processes.run(*classes)
        with refused("a_bank"):
            await processes.run(flows="a_paper")
        with refused("a_bank"):
            await processes.run(READER, service="paper")
        with refused("a_bank"):  # the class is imported only after the start
            await processes.run(uses=RIVAL_ACCOUNT)
        assert await processes.run(ACCOUNT, uses=ACCOUNT) == 2

    asyncio.run(main())


def test_a_script_that_imports_a_class_of_a_service_is_that_service(processes: Processes) -> None:
    async def main() -> None:
        await processes.run(ACCOUNT, CARD, flows="a_shop", service_of_durable="acme")
        assert await processes.run(CARD, uses=CARD) == 1
        assert await processes.run(ACCOUNT, uses=ACCOUNT) == 1
        with refused("acme"):
            await processes.run(READER)

    asyncio.run(main())


def test_a_shared_package_does_not_give_away_the_states_of_another(processes: Processes) -> None:
    async def main() -> None:
        await processes.run(ACCOUNT, CARD, uses=ACCOUNT)
        with refused("a_bank"):
            await processes.run(RIVAL_ACCOUNT, CARD)
        with refused("a_bank"):
            await processes.run(RIVAL_ACCOUNT, ACCOUNT, uses=RIVAL_ACCOUNT)
        # The unused class with the name "card" does not cost its package the accounts.
        assert await processes.run(ACCOUNT, CARD, UNUSED_CARD, uses=CARD) == 1

    asyncio.run(main())


@pytest.mark.parametrize(
    "option", [{"service": "a_bank"}, {"renames": {"a_bank.app.Account": RIVAL_ACCOUNT}}]
)
def test_a_class_may_move_to_another_package(processes: Processes, option: dict[str, Any]) -> None:
    async def main() -> None:
        await processes.run(ACCOUNT, uses=ACCOUNT)
        assert await processes.run(RIVAL_ACCOUNT, uses=RIVAL_ACCOUNT, **option) == 2
        assert await processes.run(RIVAL_ACCOUNT, uses=RIVAL_ACCOUNT) == 3

    asyncio.run(main())


def test_of_two_services_that_start_together_one_gets_the_store(store: str) -> None:
    async def use(cls: Any) -> Any:
        async with ActorSystem(store=store) as system:
            return await system.ask(virtual(cls, "ada"), "add")

    async def main() -> list[Any]:
        return await asyncio.gather(use(ACCOUNT), use(RIVAL_ACCOUNT), return_exceptions=True)

    assert {type(each) for each in asyncio.run(main())} == {int, ValueError}


def test_a_service_keeps_the_states_that_it_saved_without_an_owner(processes: Processes) -> None:
    async def main() -> None:
        await processes.run(ACCOUNT, uses=ACCOUNT, flows="a_shop", service_of_durable="acme")
        await processes.forget_owners()
        assert await processes.run(ACCOUNT, uses=ACCOUNT) == 2
        with refused("acme"):
            await processes.run(READER, uses=READER)
        await processes.run(ACCOUNT, flows="a_shop", service_of_durable="acme")
        with refused("acme"):
            await processes.run(RIVAL_ACCOUNT)

    asyncio.run(main())


def test_a_stranger_does_not_adopt_states_without_an_owner(
    processes: Processes, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def main() -> None:
        monkeypatch.setitem(sys.modules, "a_bank.app", type(sys)("a_bank.app"))
        monkeypatch.setattr(sys.modules["a_bank.app"], "Account", ACCOUNT, raising=False)
        await processes.run(ACCOUNT, uses=ACCOUNT, message="remind me")
        await processes.forget_owners()
        with refused("a_bank"):  # the timer names its class
            await processes.run(RIVAL_ACCOUNT)
        with pytest.raises(ValueError, match="has actors 'account', whose class"):
            await processes.run(flows="a_paper")
        assert await processes.run(ACCOUNT, uses=ACCOUNT) == 2

    asyncio.run(main())


@pytest.mark.parametrize(
    "options", [{"service": "paper"}, {}], ids=["another service", "a renamed package"]
)
def test_the_command_gives_a_store_to_a_new_owner_once_no_worker_is_alive(
    processes: Processes, options: dict[str, Any]
) -> None:
    disown = partial(asyncio.to_thread, command, ["runs", "disown", processes.store])

    async def main() -> None:
        await processes.run(ACCOUNT, uses=ACCOUNT, flows="a_bank")
        async with (
            ActorSystem() as system,
            Durable(system, processes.store, [workflow_in("a_bank")]),
        ):
            assert await disown() == 2
        with refused("a_bank"):
            await processes.run(RIVAL_ACCOUNT, flows="a_paper", **options)
        assert await disown() == 0
        count = await processes.run(RIVAL_ACCOUNT, uses=RIVAL_ACCOUNT, flows="a_paper", **options)
        assert count == 2
        with refused(options.get("service", "a_paper")):
            await processes.run(ACCOUNT, flows="a_bank")

    asyncio.run(main())


def test_services_that_already_share_a_store_are_refused_until_one_is_named(
    processes: Processes, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def main() -> None:
        for cls in (ACCOUNT, RIVAL_ACCOUNT):
            monkeypatch.setitem(sys.modules, cls.__module__, type(sys)(cls.__module__))
            monkeypatch.setattr(sys.modules[cls.__module__], "Account", cls, raising=False)
        for name in ("ada", "bob"):
            async with ActorSystem(store=processes.store, service="both"):
                await virtual(ACCOUNT if name == "ada" else RIVAL_ACCOUNT, name).ask("remind me")
        await processes.execute("DELETE FROM effactor_service")
        await processes.forget_owners()
        for cls in (ACCOUNT, RIVAL_ACCOUNT):
            with pytest.raises(ValueError, match="start the one that keeps them first, with serv"):
                await processes.run(cls)
        assert await processes.run(ACCOUNT, uses=ACCOUNT, service="bank") == 2
        with refused("bank"):
            await processes.run(RIVAL_ACCOUNT)

    asyncio.run(main())


@simulated
async def test_names_and_classes_are_compared_in_a_simulation_too() -> None:
    async with ActorSystem(store="all.db", service="bank") as system:
        await virtual(ACCOUNT, "ada").ask("add")
        async with Durable(system, "all.db", [workflow_in("a_shop")]):  # it inherits the name
            pass
    with refused("bank"):
        await ActorSystem(store="all.db", service="paper").__aenter__()
    async with ActorSystem(store="all.db") as system:
        with refused("bank"):
            await virtual(RIVAL_ACCOUNT, "ada").ask("add")
        with refused("bank"):
            await system.delete_state(virtual(RIVAL_ACCOUNT, "ada"))


@pytest.mark.parametrize(("service", "error"), [("", ValueError), (7, TypeError)])
def test_a_wrong_name_is_refused(service: Any, error: type[Exception]) -> None:
    with pytest.raises(error, match="ActorSystem: service must be a name"):
        ActorSystem(service=service)


SERVICE = """
import asyncio
from effactor import Actor, ActorSystem

class Account(Actor[str], persistent="account"):
    def on_receive(self, message): pass
    def save_state(self): return 0
    def load_state(self, state): pass

async def main():
    async with ActorSystem(store="all.db"):
        pass

if __name__ == "__main__":
    asyncio.run(main())
"""


@pytest.mark.process
def test_a_real_process_is_known_by_its_imports(tmp_path: Path) -> None:
    (tmp_path / "billing.py").write_text(SERVICE)
    (tmp_path / "news.py").write_text(SERVICE)
    (tmp_path / "script.py").write_text("import asyncio, billing; asyncio.run(billing.main())")
    errors = [
        subprocess.run(
            [sys.executable, file], cwd=tmp_path, capture_output=True, text=True, check=False
        ).stderr
        for file in ("billing.py", "script.py", "news.py")
    ]
    assert errors[:2] == ["", ""]
    assert "belong to the service 'billing', and this is 'news'" in errors[2]
