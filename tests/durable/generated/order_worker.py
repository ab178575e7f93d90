"""A worker for `test_random_orders.py`: `order_worker SETTINGS`.

It prints a line when it performs runs, and leaves when its input is closed.
"""

import asyncio
import json
import sys
from multiprocessing.managers import BaseManager
from typing import Any, Final, NamedTuple

from durable.generated.order_provider import SESSIONS, WORKER, Wallet, here
from durable.generated.random_orders import PROGRAMS
from durable.temporal_worker import short_timeouts
from sqlalchemy import create_engine

from effactor import ActorSystem
from effactor.durable import Durable

TICK: Final = 0.25
AUTHKEY: Final = b"orders"


class Settings(NamedTuple):
    """*port* is that of the provider, and *database* has the wallets and the bookings."""

    name: str
    where: str
    database: str
    port: int
    has_bugs: bool


class ProviderManager(BaseManager):
    """Lets the workers call the one provider."""


def use_database(url: str) -> Any:
    engine = create_engine(url.replace("postgresql://", "postgresql+psycopg://"))
    SESSIONS.configure(bind=engine)
    return engine


def durable_of(system: ActorSystem, where: str, database: str) -> Durable:
    return Durable(
        system, where, PROGRAMS, actors=[Wallet], store=database, grace_period=0.2, lease=4
    )


async def main(settings: Settings) -> None:
    async with ActorSystem() as system, durable_of(system, settings.where, settings.database):
        print("ready", flush=True)  # noqa: T201
        await asyncio.to_thread(sys.stdin.read)


if __name__ == "__main__":
    given = Settings(*json.loads(sys.argv[1]))
    ProviderManager.register("provider")
    manager: Any = ProviderManager(("127.0.0.1", given.port), AUTHKEY)
    manager.connect()
    here.provider = manager.provider()
    here.tick = TICK
    here.has_bugs = given.has_bugs
    WORKER.set(given.name)
    use_database(given.database)
    with short_timeouts():
        asyncio.run(main(given))
