"""The runs of one file or schema belong to one service."""

from typing import Any

import pytest
from durable.every_engine import on_engines
from lives import Engine, process, simulated

from effactor import ActorSystem, Do, program, pure
from effactor.durable import Durable

on_sql = on_engines("simulated", "sqlite", "postgres")


def program_in(module: str, name: str = "remind") -> Any:
    def body() -> Do[str]:
        return (yield from pure(module))

    body.__module__ = module
    body.__name__ = name
    return program(body)


async def enter(where: Any, *modules: str, service: str | None = None) -> None:
    programs = [program_in(module, f"remind_{n}") for n, module in enumerate(modules)]
    async with process(*programs, path=where, service=service):
        pass


@on_sql
async def test_another_service_is_refused_with_the_way_out(engine: Engine) -> None:
    await enter(engine.where, "billing.reminders")
    refusal = r"service 'billing', and this is 'news'; .*schema=.*service='billing'"
    with pytest.raises(ValueError, match=refusal):
        await enter(engine.where, "news.reminders")
    await enter(engine.where, "news.reminders", service="billing")


@on_sql
async def test_another_service_is_refused_while_the_first_is_running(engine: Engine) -> None:
    async with engine.process(service="billing"):
        with pytest.raises(ValueError, match="belong to the service 'billing'"):
            await enter(engine.where, "news")


@on_sql
async def test_another_service_cannot_start_a_run_without_entering(engine: Engine) -> None:
    await enter(engine.where, "billing")
    remind = program_in("news")
    async with ActorSystem() as system:
        durable = Durable(system, engine.where, [remind])
        with pytest.raises(ValueError, match="belong to the service 'billing'"):
            await durable.start(remind(), id="r")
        assert await durable.runs() == []


@simulated
async def test_a_service_may_move_its_programs_and_add_or_remove_a_package() -> None:
    await enter("shop.db")  # without programs it has no name
    await enter("shop.db", "billing.old", "shared.cleanup")
    await enter("shop.db", "shared.cleanup", "billing.new", "invoices")
    await enter("shop.db", "billing.new")
    with pytest.raises(ValueError, match=r"'billing\+shared', and this is 'news\+shared'"):
        await enter("shop.db", "news", "shared.cleanup")


@simulated
async def test_temporal_stores_no_service_also_in_a_simulation() -> None:
    for module in ("billing", "news"):
        await enter("temporal://localhost:7233/default/shop", module)


@pytest.mark.parametrize(("service", "error"), [("", ValueError), (7, TypeError)])
@simulated
async def test_a_wrong_name_is_refused(service: Any, error: type[Exception]) -> None:
    with pytest.raises(error, match="service must be a name such as 'billing'"):
        await enter("shop.db", service=service)
