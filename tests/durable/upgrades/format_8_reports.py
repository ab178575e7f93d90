"""A workflow whose branches shared their context variables in version 0.3, which `main` runs."""

import asyncio
import sys
from contextvars import ContextVar

from lives import Engine

from effactor import (
    ActorSystem,
    Durable,
    free_call,
    free_sleep,
    free_wait_for_signal,
    program,
    traverse,
)

TENANT = ContextVar("tenant")


def load_invoices(tenant):
    return f"invoices of {tenant}"


@program
def report(name):
    TENANT.set(name)
    yield from free_sleep(0)
    return (yield from free_call(load_invoices, TENANT.get()))


@program
def reports(names):
    loaded = yield from traverse(names, report)
    yield from free_wait_for_signal("go")
    return loaded


async def begin_runs(path):
    async with ActorSystem("shop") as system, Durable(system, path, [reports]) as durable:
        for run, names in {"one": ["north"], "two": ["north", "south"]}.items():
            await durable.start(reports(names), id=run)
            await Engine(path, {}, id=run).waits(durable, "signal 'go'")


def main():
    asyncio.run(begin_runs(sys.argv[1]))
