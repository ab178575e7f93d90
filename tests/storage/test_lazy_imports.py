"""A `lazy` import at the top of a module works like a plain one.

Python 3.14 has no such statement. There the modules import plainly, with the same results.
"""

import asyncio
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from importlib import import_module, invalidate_caches
from pathlib import Path
from textwrap import dedent
from typing import Any

import pytest
from lives import process, simulated, waits

from effactor import ActorSystem, Durable
from effactor._internal.lazy_imports import HAS_LAZY_IMPORTS
from effactor.brokers import MemoryBroker
from effactor.errors import Undecodable
from effactor.stream_agents import App
from effactor_interpreters.durable.records.programs import programs_in
from effactor_interpreters.durable.step_catalog import StepCatalog
from effactor_interpreters.runtime.persistence.service_check import _persistent_classes
from effactor_interpreters.storage import lazy_user_imports
from effactor_interpreters.storage.values import Values
from effactor_interpreters.storage.values.checked_renames import checked_renames
from effactor_interpreters.storage.values.layouts import constant_defaults

MODELS = """
    from dataclasses import dataclass

    @dataclass(frozen=True)
    class Receipt:
        cents: int

    class Declined(Exception):
        pass
"""
STEPS = """
    from effactor import free_call, program

    async def charge():
        return "paid"

    @program
    def pay():
        try:
            yield from free_call(charge)
        finally:
            yield from free_call(charge)
"""


@dataclass
class Project:
    """A folder of modules whose names begin with `lz_`."""

    folder: Path

    def write(self, **sources: str) -> None:
        for name, source in sources.items():
            file = self.folder / f"{name.replace('__', '/')}.py"
            file.parent.mkdir(exist_ok=True)
            file.write_text(dedent(source if HAS_LAZY_IMPORTS else source.replace("lazy ", "")))
        invalidate_caches()

    def start(self, **sources: str) -> Any:
        """Write the modules, and import `lz_shop` as a new process would."""
        self.write(**sources)
        self.unload()
        return import_module("lz_shop")

    def unload(self) -> None:
        for name in [name for name in sys.modules if name.startswith("lz_")]:
            del sys.modules[name]
        lazy_user_imports._loaded_at = None


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Project]:
    monkeypatch.syspath_prepend(tmp_path)
    # The tests' modules would otherwise be read from outdated bytecode.
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    project = Project(tmp_path)
    yield project
    project.unload()


# ---------------------------------------------------------------- stored classes


@pytest.mark.parametrize(
    ("sources", "module"),
    [
        ({"lz_shop": "lazy from lz_models import Receipt"}, "lz_models"),
        ({"lz_shop": "lazy import lz_models as models"}, "lz_models"),
        ({"lz_shop": "lazy import lz_app.models"}, "lz_app.models"),
        ({"lz_shop": "lazy import lz_app.models\nlazy import lz_app.other"}, "lz_app.models"),
        ({"lz_shop": "lazy from lz_app import models"}, "lz_app.models"),
        ({"lz_shop": "import lz_billing", "lz_billing": "lazy import lz_models"}, "lz_models"),
        ({"lz_shop": "lazy import lz_billing", "lz_billing": "lazy import lz_models"}, "lz_models"),
    ],
)
def test_a_stored_class_is_found(project: Project, sources: dict[str, str], module: str) -> None:
    project.write(lz_models=MODELS, lz_app__models=MODELS, lz_app__other="")
    project.start(**sources)
    receipt = Values().loads(f'{{"${module}:Receipt":{{"cents":5}}}}')
    assert receipt == sys.modules[module].Receipt(5)


def test_a_stored_name_imports_nothing(project: Project) -> None:
    project.start(lz_shop="lazy import lz_models", lz_models=MODELS, lz_other=MODELS)
    with pytest.raises(Undecodable, match="no class lz_other:Receipt is loaded"):
        Values().loads('{"$lz_other:Receipt":{"cents":5}}')
    assert "lz_other" not in sys.modules


def test_an_import_that_fails_does_not_hide_the_others(project: Project) -> None:
    broken = "lazy import lz_missing\n" if HAS_LAZY_IMPORTS else ""
    project.start(lz_shop=f"{broken}lazy import lz_models", lz_models=MODELS)
    assert Values().loads('{"$lz_models:Receipt":{"cents":5}}').cents == 5


@pytest.mark.parametrize("is_declined", [False, True])
@simulated
async def test_a_waiting_run_continues_after_a_restart(project: Project, is_declined: bool) -> None:
    shop = project.start(
        lz_models=MODELS,
        lz_shop="""
            from effactor import free_call, free_wait_for_signal, program
            lazy from lz_models import Declined, Receipt

            async def charge(is_declined):
                if is_declined:
                    raise Declined
                return Receipt(5)

            @program
            def sell(is_declined):
                try:
                    cents = (yield from free_call(charge, is_declined)).cents
                except Declined:
                    cents = 0
                yield from free_wait_for_signal("go")
                return cents
        """,
    )
    async with process(shop.sell) as durable:
        await durable.start(shop.sell(is_declined), id="r")
        await waits(durable, "r", "signal 'go'")
    async with process(project.start().sell) as durable:
        await durable.signal("r", "go")
        assert await durable.result("r") == (0 if is_declined else 5)


def test_renames_may_name_a_field_of_an_imported_class(project: Project) -> None:
    project.start(lz_shop="lazy from lz_models import Receipt", lz_models=MODELS)
    renames = checked_renames("ActorSystem", {"lz_models.Receipt.amount": "cents"})
    assert renames.changes_of(sys.modules["lz_models"].Receipt) is not None


def test_a_default_from_an_enum_is_constant(project: Project) -> None:
    shop = project.start(
        lz_models="import enum\nColor = enum.Enum('Color', 'RED')",
        lz_shop="""
            from dataclasses import dataclass, field
            lazy from lz_models import Color

            @dataclass
            class Order:
                colors: list = field(default_factory=lambda: [Color.RED])
        """,
    )
    assert list(constant_defaults(shop.Order)) == ["colors"]


def test_a_persistent_class_counts_as_imported(project: Project) -> None:
    project.start(
        lz_shop="lazy from lz_actors import Wallet",
        lz_actors="""
            from effactor import Actor

            class Wallet(Actor, persistent="lz-wallet"):
                def on_receive(self, message): ...
                def save_state(self): ...
                def load_state(self, state): ...
        """,
    )
    assert "lz-wallet" in [cls.__effactor_persistent__ for cls in _persistent_classes()]


# ---------------------------------------------------------------- checks


@pytest.mark.parametrize(
    ("statement", "call"),
    [
        ("lazy from lz_steps import pay", "pay()"),
        ("lazy import lz_steps", "lz_steps.pay()"),
        ("lazy import lz_app.steps", "lz_app.steps.pay()"),
    ],
)
def test_a_forgotten_yield_from_is_refused(project: Project, statement: str, call: str) -> None:
    source = f"""
        from effactor import free_now, program
        {statement}

        @program
        def sell():
            {call}
            yield from free_now()
    """
    with pytest.raises(TypeError, match="never run"):
        project.start(lz_shop=source, lz_steps=STEPS, lz_app__steps=STEPS)


def test_a_cycle_of_imports_still_works(project: Project) -> None:
    cycle = "from lz_shop import sell\n" if HAS_LAZY_IMPORTS else ""
    shop = project.start(
        lz_audit=f"{cycle}def note(): return 'noted'",
        lz_shop="""
            from effactor import free_now, program
            lazy from lz_audit import note

            @program
            def sell():
                note()
                yield from free_now()
        """,
    )
    assert shop.note() == "noted"


@simulated
async def test_check_judges_the_blocks_of_a_workflow_by_their_real_names(project: Project) -> None:
    shop = project.start(
        lz_steps=STEPS,
        lz_allowed="from contextlib import suppress\nfrom effactor import free_log",
        lz_shop="""
            from effactor import free_call, program
            lazy from lz_allowed import free_log, suppress
            lazy from lz_steps import charge, pay

            @program
            def sell():
                try:
                    with suppress(KeyError):
                        yield from free_call(charge)
                finally:
                    yield from free_log("info", "done")
                yield from pay()
        """,
    )
    async with process():
        pass  # creates the database
    async with ActorSystem() as system:
        problems = await Durable(system, "shop.db", [shop.sell]).check()
    assert [error.id for error in problems.values()] == ["pay"]


def test_a_module_offers_the_workflows_that_it_imports(project: Project) -> None:
    shop = project.start(lz_shop="lazy from lz_steps import pay", lz_steps=STEPS)
    assert programs_in(shop) == [sys.modules["lz_steps"].pay]


@pytest.mark.parametrize(
    ("statement", "name"),
    [("lazy from lz_steps import charge", "charge"), ("lazy import lz_steps", "lz_steps.charge")],
)
def test_temporal_may_call_an_imported_function(
    project: Project, statement: str, name: str
) -> None:
    source = f"{statement}\ndef sell():\n    yield from free_call({name})"
    shop = project.start(lz_shop=source, lz_steps=STEPS)
    catalog = StepCatalog([shop.sell], {"lz_shop": {}}, {})
    assert catalog.find("lz_steps:charge") is sys.modules["lz_steps"].charge


@pytest.mark.parametrize("future", ["", "from __future__ import annotations"])
@simulated
async def test_an_actor_handles_an_imported_message(project: Project, future: str) -> None:
    shop = project.start(
        lz_models=MODELS,
        lz_shop=f"""
            {future}
            from effactor import Actor, handler
            lazy from lz_models import Receipt

            class Till(Actor):
                @handler
                def add(self, receipt: Receipt) -> int:
                    return receipt.cents
        """,
    )
    async with ActorSystem() as system:
        till = await system.spawn(shop.Till)
        assert await till.ask(shop.Receipt(5)) == 5


@simulated
async def test_an_agent_gets_a_record_of_an_imported_class(project: Project) -> None:
    project.start(
        lz_shop="lazy from lz_records import Sale",
        lz_records="""
            from effactor.stream_agents import Record

            class Sale(Record):
                cents: int
        """,
    )
    broker = MemoryBroker(encode=True)
    app = App("reader", broker=broker)
    producer = App("producer", broker=broker)
    records = producer.topic("sales", value_type=bytes, partitions=1)
    sales = asyncio.Queue[object]()

    @app.agent(app.topic("sales", partitions=1))
    async def read(stream: Any) -> None:
        async for sale in stream:
            sales.put_nowait(sale)

    async with app, producer:
        await records.send(value=b'{"cents":5,"__faust":{"ns":"lz_records.Sale"}}')
        assert repr(await sales.get()) == "Sale(cents=5)"


@simulated
async def test_an_agent_owns_an_imported_table(project: Project) -> None:
    shop = project.start(
        lz_app="""
            from effactor.brokers import MemoryBroker
            from effactor.stream_agents import App

            app = App("shop", broker=MemoryBroker())
            totals = app.Table("totals", default=int, partitions=1)
        """,
        lz_shop="""
            lazy from lz_app import totals
            from lz_app import app

            @app.agent(app.topic("sales", value_type=int, partitions=1))
            async def add(stream):
                async for cents in stream:
                    totals["all"] += cents
                    yield totals["all"]
        """,
    )
    async with shop.app:
        assert await shop.add.ask(5, key="all") == 5
