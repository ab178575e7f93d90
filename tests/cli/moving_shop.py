"""A service that is killed in the middle of all kinds of work, and continues on another store.

    python moving_shop.py before|after STORE URL_OF_OWN_DATABASE

Before the move, each handler and step that calls `hang_before_the_move` never ends. Both lives
print what they have observed as JSON.
"""

import asyncio
import json
import os
import sys
from contextlib import suppress
from typing import Any, Final

import sqlalchemy
from sqlalchemy.orm import Session, sessionmaker
from waiting import until

from effactor import (
    Actor,
    ActorSystem,
    Do,
    SendOptions,
    actormethod,
    free_call,
    free_run_child,
    free_wait_for_signal,
    program,
    virtual,
)
from effactor.coordination import Limit
from effactor.durable import Durable
from effactor.errors import RunCancelled
from effactor.programs import checkpoint, free_progress, step_key
from effactor.sqlalchemy import transaction

PACKERS: Final = Limit("packers", 1)
MAILS: Final = Limit("mails", 100, per=3600)
sessions = sessionmaker()
system = ActorSystem()
hanging: set[str] = set()
observed: dict[str, object] = {}


async def hang_before_the_move(what: str) -> None:
    if sys.argv[1] == "before":
        hanging.add(what)
        await asyncio.sleep(600)


class Wallet(Actor[Any], persistent="wallet"):
    balance = 0

    @actormethod
    def deposit(self, cents: int) -> int:
        self.balance += cents
        return self.balance

    @actormethod
    async def receive(self, cents: int) -> None:
        await hang_before_the_move(f"receiving {cents}")
        self.balance += cents

    @actormethod
    async def pay(self, to: str, cents: int) -> None:
        self.balance -= cents
        await virtual(Wallet, to).tell(Wallet.receive(cents))

    @actormethod
    def promise(self, cents: int) -> None:
        self.context.schedule_once(0.01, Wallet.receive(cents))

    def save_state(self) -> int:
        return self.balance

    def load_state(self, state: int) -> None:
        self.balance = state


@transaction(sessions)
def reserve(session: Session) -> None:
    session.execute(sqlalchemy.text("INSERT INTO reservations VALUES ('tea')"))


async def charge() -> None:
    observed["is_charged"] = True


async def pack() -> None:
    observed["key"] = step_key()
    await checkpoint("charge", charge)
    await system.run_free(reserve())
    await hang_before_the_move("packing")


@program
def packing() -> Do[None, Any]:
    yield from PACKERS.with_permit(free_call(pack))


@program
def order() -> Do[str, Any]:
    yield from free_progress("begun")
    yield from free_run_child(packing())
    return (yield from free_wait_for_signal("address", str))


@program
def letter() -> Do[str, Any]:
    yield from MAILS.with_permit(free_call(str, "mail"))
    return (yield from PACKERS.with_permit(free_call(str, "sent")))


@program
def tenant() -> Do[str, Any]:
    job = yield from free_wait_for_signal("job", str)
    yield from free_call(hang_before_the_move, "round")
    return job


async def deposit_once() -> int:
    return await virtual(Wallet, "ada").ask(Wallet.deposit(100), options=SendOptions(id="pay-7"))


async def before(durable: Durable) -> None:
    async def letter_waits() -> bool:
        return "packers" in str((await durable.status("waiting letter")).waits)

    await deposit_once()
    await virtual(Wallet, "ada").ask(Wallet.pay("bob", 10))
    await virtual(Wallet, "eve").ask(Wallet.promise(5))
    await durable.run(letter(), id="finished letter")
    await durable.start(order(), id="order")
    await durable.signal("tenant", "job", "first", key="job-1", start=tenant())
    await until(lambda: hanging == {"receiving 10", "receiving 5", "packing", "round"})
    await durable.start(letter(), id="waiting letter")
    await until(letter_waits)
    # No round reads this signal, so it stays in the inbox.
    await durable.signal("former tenant", "unread", start=tenant())
    await durable.cancel("former tenant")
    with suppress(RunCancelled):
        await durable.result("former tenant")
    await durable.signal("order", "address", "Oslo")


async def after(durable: Durable) -> None:
    async def balances() -> list[int]:
        names = ("ada", "bob", "eve")
        return [await virtual(Wallet, name).ask(Wallet.deposit(0)) for name in names]

    async def have_all_money() -> bool:
        return all(await balances())

    await durable.start(letter(), id="new letter")
    await durable.signal("tenant", "job", "repeated", key="job-1", start=tenant())
    runs = ("order", "tenant", "finished letter", "waiting letter", "new letter")
    observed["results"] = [await durable.result(run) for run in runs]
    observed["repeated deposit"] = await deposit_once()
    await until(have_all_money)
    observed["balances"] = await balances()


async def main(life: str, store: str, own_database: str) -> None:
    sessions.configure(bind=sqlalchemy.create_engine(own_database))
    programs = [order, packing, letter, tenant]
    async with system, Durable(system, store, programs, actors=[Wallet]) as durable:
        await (before(durable) if life == "before" else after(durable))
        print(json.dumps(observed), flush=True)  # noqa: T201
        os._exit(0)  # like a kill, it releases no lease


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
