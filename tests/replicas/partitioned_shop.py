"""The application of test_partitions.py. `main` is one of its workers.

An order has a `@transaction` on a row that all orders share, a plain step with a key, and a message
to a persistent actor. The worker shuts down at the end of its input. It talks to the test through
files in its working directory, which no partition affects.
"""

import asyncio
import logging
import sys
from pathlib import Path
from typing import Final, NamedTuple

import forced_batches
from sqlalchemy import create_engine, text
from sqlalchemy.orm import Session, sessionmaker
from waiting import block_until, until

from effactor import Actor, ActorSystem, Do, free_ask, free_thread, program, virtual
from effactor.durable import Durable
from effactor.errors import AskFailed
from effactor.programs import step_key
from effactor.sqlalchemy import transaction

LEASE: Final = 3.0
THREADS: Final = 4
WAREHOUSES: Final = ("north", "south")
TABLES: Final = """
    CREATE TABLE product AS SELECT 0 AS sold;
    CREATE TABLE bookings (order_number int, serial_number int)
"""

CHARGES: Final = Path("charges")
"""Has a line with the order and the key for each call of the payment provider."""
HOLD_TRANSACTION: Final = Path("hold-transaction")
HOLD_TURN: Final = Path("hold-turn")
IS_HELD: Final = Path("is-held")
"""A transaction or a turn creates this file, and then waits while its `HOLD_` file exists."""

# Without these, a thread waits for hours for an answer on a connection that the server has closed.
# We set no short `connect_timeout`: a step that cannot connect raises, and `sell` has no `retry`.
_TCP_OPTIONS: Final = {"keepalives_idle": 2, "keepalives_interval": 1}
_SESSIONS: Final = sessionmaker()


class Receipt(NamedTuple):
    """The results of the three steps of an order."""

    serial_number: int
    charge_key: str
    position_in_warehouse: int


@transaction(_SESSIONS)
def book(session: Session, order: int) -> int:
    sold: int = session.scalar(text("UPDATE product SET sold = sold + 1 RETURNING sold"))
    if HOLD_TRANSACTION.exists():
        IS_HELD.touch()
        block_until(lambda: not HOLD_TRANSACTION.exists())
    insert = text("INSERT INTO bookings VALUES (:order, :sold)")
    session.execute(insert, {"order": order, "sold": sold})
    return sold


def charge(order: int) -> str:
    with CHARGES.open("a", encoding="utf-8") as charges:
        charges.write(f"{order} {step_key()}\n")
    return step_key()


class Warehouse(Actor[int | None], persistent="warehouse"):
    """Ships an order, and answers with all that it has shipped. The message None only reads."""

    shipped: tuple[int, ...] = ()

    async def on_receive(self, message: int | None) -> tuple[int, ...]:
        if message is not None:
            self.shipped += (message,)
        if HOLD_TURN.exists():
            IS_HELD.touch()
            await until(lambda: not HOLD_TURN.exists())
        return self.shipped

    def save_state(self) -> tuple[int, ...]:
        return self.shipped

    def load_state(self, state: tuple[int, ...]) -> None:
        self.shipped = state


def warehouse_of(order: int) -> str:
    return WAREHOUSES[order % len(WAREHOUSES)]


@program
def sell(order: int) -> Do[Receipt, AskFailed]:
    serial_number = yield from book(order)
    charge_key = yield from free_thread(charge, order)
    shipped = yield from free_ask(virtual(Warehouse, warehouse_of(order)), order)
    return Receipt(serial_number, charge_key, len(shipped) - 1)


async def _work(url: str) -> None:
    async with (
        ActorSystem(dispatchers={"free_thread": THREADS}) as system,
        Durable(system, url, [sell], actors=[Warehouse], lease=LEASE),
    ):
        await asyncio.to_thread(sys.stdin.read)


def main() -> None:
    name, url = sys.argv[1:]
    logging.basicConfig(format=f"%(asctime)s {name} %(levelname)s %(message)s")
    with_driver = url.replace("postgresql://", "postgresql+psycopg://")
    _SESSIONS.configure(bind=create_engine(with_driver, connect_args=_TCP_OPTIONS))
    forced_batches.force_if_requested()
    asyncio.run(_work(url))
