"""The worker of the rehearsed upgrade. Its code is the same under each release of effactor.

python tests/support/run_module.py durable.upgrades.upgraded_shop URL
"""

import asyncio
import sys

from effactor import ActorSystem, Do, free_thread, free_wait_for_signal, program
from effactor.durable import Durable
from effactor.programs import free_run_child, step_key


def book(run: str, what: str) -> str:
    """Add a line to the ledger, once for each key."""
    import psycopg  # `make test` imports this module without the driver

    with psycopg.connect(sys.argv[1]) as db:
        sql = "INSERT INTO public.ledger VALUES (%s, %s, %s) ON CONFLICT DO NOTHING"
        db.execute(sql, (step_key(), run, what))
    return what


@program
def delivery(run: str) -> Do[str]:
    return (yield from free_thread(book, run, "ship"))


@program
def fulfil(run: str) -> Do[str]:
    wrapping = yield from free_wait_for_signal("wrapping", str)
    yield from free_thread(book, run, wrapping)
    yield from free_wait_for_signal("packed")
    return (yield from free_run_child(delivery(run)))


@program
def order(run: str) -> Do[str]:
    yield from free_thread(book, run, "charge")
    return (yield from fulfil(run).on_error(free_thread(book, run, "refund")))


def durable_of(system: ActorSystem, url: str) -> Durable:
    return Durable(system, url, [order, delivery], service="shop")


async def serve() -> None:
    """Work until the standard input ends."""
    async with ActorSystem() as system, durable_of(system, sys.argv[1]):
        print("ready", flush=True)  # noqa: T201 - for the test
        await asyncio.to_thread(sys.stdin.read)


if __name__ == "__main__":
    asyncio.run(serve())
