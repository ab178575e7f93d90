"""A script that is also imported has each class twice. A value arrives with the class it had."""

import subprocess
import sys

import pytest
from releases.versions import FORMAT_8, ROOT, code_of, environment_for

pytestmark = pytest.mark.process

SERVICE = """
import asyncio, signal, sys
from dataclasses import dataclass
from enum import Enum

from pydantic import BaseModel

from effactor import Actor, ActorSystem, Durable, actormethod, free_call, program, virtual

type Numbers = list[int]
UNSET = sentinel("UNSET") if sys.version_info >= (3, 15) else None


class Size(Enum):
    LARGE = 1


class Page[T](BaseModel):
    items: T


@dataclass(frozen=True)
class Order:
    number: int
    size: Size = Size.LARGE


def rarer_values():
    return [Size.LARGE, Page[Numbers](items=[1]), Page[Size](items=Size.LARGE), UNSET]


class Cart(Actor, persistent="cart"):
    order = None

    @actormethod
    def keep(self, order: Order) -> Order:
        self.order = self.order or order
        return self.order

    def save_state(self):
        return self.order

    def load_state(self, state):
        self.order = state


@program
def checkout(order):
    return order, (yield from free_call(rarer_values))


async def use_actor(system):
    assert await virtual(Cart, "ada").ask(Cart.keep(Order(7))) == Order(7)


async def use_run(system):
    async with Durable(system, "shop.db", [checkout]) as durable:
        order, rarer = await durable.run(checkout(Order(7)), id="order-7")
    assert order == Order(7)
    assert rarer == rarer_values()
    assert list(map(type, rarer)) == list(map(type, rarer_values()))


async def work(open_system=lambda: ActorSystem(store="shop.db")):
    async with open_system() as system:
        await use_actor(system)
    async with open_system() as system:
        await use_run(system)
    print("done")


async def app(scope, receive, send):
    await receive()
    await work()
    await send({"type": "lifespan.startup.complete"})
    signal.raise_signal(signal.SIGINT)
    await receive()
    await send({"type": "lifespan.shutdown.complete"})


if __name__ == "__main__":
    exec(sys.argv[1])
"""
HELPER = """
import asyncio

from effactor import ActorSystem


async def with_system(use):
    async with ActorSystem(store="shop.db") as system:
        await asyncio.create_task(use(system))
    print("done")
"""
SYSTEMS = """
from effactor import ActorSystem

SYSTEMS = [ActorSystem(store="shop.db"), ActorSystem(store="shop.db")]
"""

ALONE = "asyncio.run(work())"
UVICORN = "import uvicorn; uvicorn.run('main:app', port=0, lifespan='on')"
IMPORTED = "import main; asyncio.run(work())"


@pytest.fixture
def start(tmp_path):
    """Return a function that runs a statement at the end of the script, and returns its output."""
    (tmp_path / "main.py").write_text(SERVICE)
    (tmp_path / "helper.py").write_text(HELPER)

    def run(statement, code=ROOT):
        command = [sys.executable, "main.py", statement]
        ran = subprocess.run(
            command,
            cwd=tmp_path,
            env=environment_for(code),
            capture_output=True,
            text=True,
            check=False,
        )
        return ran.stdout.strip() or ran.stderr

    return run


@pytest.mark.parametrize("starts", [(UVICORN, IMPORTED), (ALONE, UVICORN)], ids=["writes", "reads"])
def test_the_copy_that_uvicorn_imports_shares_its_store_with_the_script(start, starts):
    assert [start(statement) for statement in starts] == ["done", "done"]


def test_a_script_that_is_imported_reads_what_version_0_3_has_stored(start, tmp_path_factory):
    assert start(IMPORTED, code_of(FORMAT_8, tmp_path_factory.getbasetemp())) == "done"
    assert start(IMPORTED) == "done"


def test_a_script_keeps_its_classes_if_the_imported_copy_creates_its_system(start):
    opens = "import main; exec('opens = lambda: ActorSystem(store=\"shop.db\")', vars(main))"
    assert start(f"{opens}; asyncio.run(work(main.opens))") == "done"


def test_a_script_keeps_its_classes_if_the_imported_copy_imports_its_system(start, tmp_path):
    (tmp_path / "systems.py").write_text(SYSTEMS)
    (tmp_path / "main.py").write_text("if __name__ == 'main': import systems" + SERVICE)
    assert start("import main, systems; asyncio.run(work(systems.SYSTEMS.pop))") == "done"


def test_the_workflows_decide_if_another_module_creates_the_system(start):
    for module in ("__main__", "main"):
        statement = (
            f"import helper, main, __main__; asyncio.run(helper.with_system({module}.use_run))"
        )
        assert start(statement) == "done"


def test_the_workflows_of_the_script_decide_if_the_imported_copy_creates_the_system(start):
    statement = "import main; main.use_run = use_run; asyncio.run(main.work())"
    assert start(statement) == "done"


def test_a_class_of_the_imported_copy_arrives_if_nothing_shows_that_copy_at_work(start):
    for _ in range(2):
        assert (
            start("import helper, main; asyncio.run(helper.with_system(main.use_actor))") == "done"
        )


def test_a_field_is_renamed_in_the_imported_copy(start, tmp_path):
    assert start(ALONE) == "done"
    renames = 'store="shop.db", renames={"main.Order.number": "code"}'
    renamed = SERVICE.replace("number: int", "code: int").replace('store="shop.db"', renames)
    (tmp_path / "main.py").write_text(renamed)
    assert start("import main; asyncio.run(main.work())") == "done"


def test_a_class_of_the_unused_copy_is_refused(start):
    statement = "import main; main.rarer_values = rarer_values; asyncio.run(main.work())"
    assert "this system works with the copy that has been imported as main" in start(statement)
