"""Modules import in any order, and a system loads its features at their first use."""

import ast
import subprocess
import sys
from collections.abc import Container, Iterator
from graphlib import TopologicalSorter
from pathlib import Path

import pytest

import effactor


def imported_at_once(file: Path, modules: Container[str]) -> Iterator[str]:
    """Yield what a module imports outside of functions and of `if TYPE_CHECKING`."""
    for statement in ast.parse(file.read_bytes()).body:
        if isinstance(statement, ast.Import):
            yield from (alias.name for alias in statement.names)
        elif isinstance(statement, ast.ImportFrom):
            for alias in statement.names:
                submodule = f"{statement.module}.{alias.name}"
                yield submodule if submodule in modules else str(statement.module)


def test_no_modules_of_effactor_import_each_other_in_a_circle() -> None:
    # The layers in pyproject.toml say nothing of the modules within one package.
    folder = Path(effactor.__file__).parent
    files: dict[str, Path] = {}
    for file in folder.rglob("*.py"):
        name = ".".join(file.relative_to(folder.parent).with_suffix("").parts)
        files[name.removesuffix(".__init__")] = file
    imports = {name: set(imported_at_once(file, files)) for name, file in files.items()}
    TopologicalSorter(imports).prepare()  # which raises CycleError


def output_of(script: str, *arguments: str) -> str:
    return subprocess.check_output([sys.executable, "-c", script, *arguments], encoding="utf-8")


PLAIN_SYSTEM = """
import asyncio, sys
from effactor import Actor, ActorSystem

class Echo(Actor[int]):
    def on_receive(self, message):
        return message

async def main():
    async with ActorSystem() as system:
        echo = await system.spawn(Echo)
        await echo.ask(1)

asyncio.run(main())
print(*sys.modules)
"""


@pytest.mark.process
def test_a_plain_system_loads_no_store_broker_or_trace() -> None:
    features = (
        "effactor.traces",
        "effactor_interpreters.brokers",
        "effactor_interpreters.hosts",
        "effactor_interpreters.runtime.outbox.track_delivery",
        "effactor_interpreters.runtime.topics.subscriptions",
        "effactor_interpreters.storage.store",
        "effactor_interpreters.storage.values",
        "sqlite3",
    )
    assert [name for name in output_of(PLAIN_SYSTEM).split() if name.startswith(features)] == []


@pytest.mark.process
def test_durable_is_loaded_at_its_first_use() -> None:
    loaded = output_of("import effactor, sys; print(*sys.modules)").split()
    assert [name for name in loaded if name.startswith(("effactor_interpreters", "sqlite3"))] == []
    script = "from effactor import Durable, durable; print(Durable is durable.Durable)"
    assert output_of(script) == "True\n"


@pytest.mark.process
def test_all_common_names_import_without_an_extra() -> None:
    script = """
import sys
extras = "asyncpg", "cronsim", "django", "jinja2", "msgspec", "sqlalchemy", "temporalio"
sys.modules |= dict.fromkeys(extras)  # as if they were not installed
from effactor import *
print(Durable.__name__)
"""
    assert output_of(script) == "Durable\n"


SHOP = """
from effactor import Actor, ActorSystem, free_wait_for_signal, program, virtual
from effactor.topics import free_publish, topic

sales = topic("sales", int)

class Till(Actor[int], persistent="till"):
    def __init__(self):
        self.total = 0

    def save_state(self):
        return self.total

    def load_state(self, state):
        self.total = state

    @program
    def on_receive(self, amount):
        self.total += amount
        yield from free_publish(sales, amount)
        return self.total

@program
def sell():
    yield from free_publish(sales, 0)
    return (yield from virtual(Till, "a").free_ask(2))

@program
def sell_when_paid():
    return (yield from sell()) + (yield from free_wait_for_signal("paid", int))
"""

IN_A_SIMULATION = """
from effactor.interpreters import simulate

first = simulate(sell())
second = simulate(sell())
print(first.value, first.error, first.trace == second.trace)
"""

IN_A_DURABLE_RUN = """
import asyncio, sys
from effactor.durable import Durable

async def main():
    system = ActorSystem()
    async with system, Durable(system, sys.argv[1], [sell_when_paid], actors=[Till]) as durable:
        await durable.start(sell_when_paid(), id="a")
        await durable.signal("a", "paid", 3)
        print(await durable.result("a"))

asyncio.run(main())
"""


@pytest.mark.process
def test_a_simulation_that_loads_stores_and_topics_is_equal_to_the_next() -> None:
    assert output_of(SHOP + IN_A_SIMULATION) == "2 None True\n"


@pytest.mark.process
def test_a_durable_run_may_be_the_first_to_use_topics_and_typed_signals(tmp_path: Path) -> None:
    assert output_of(SHOP + IN_A_DURABLE_RUN, str(tmp_path / "shop.db")) == "5\n"
