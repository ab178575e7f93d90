"""A shop that runs random orders while its workers die and leave, and the oracle for its ledger.

* What an order has bought is paid exactly once. Anything else is not paid, net.
* No more calls are under way than their limit allows.
* A bug that is fixed and resumed ends like an order without it. Every order ends.

No engine can stop a request that is on its way from landing after its refund. Such orders are
counted apart, unless their provider voids.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from dataclasses import dataclass, field
from random import Random
from typing import TYPE_CHECKING, Final, Protocol

from random_orders import BOUGHT, DAY, DECLINED, SESSIONS, Paid, Wallet, fulfil, here
from sqlalchemy import text

from effactor import virtual

if TYPE_CHECKING:
    from random_orders import Order

    from effactor import ActorSystem
    from effactor.interpreters import Durable, RunStatus

_TURBULENT_TICKS: Final = 8  # the longest time between two workers that die or leave
_MOST_POLLS: Final = 400


class Workers(Protocol):
    """The processes of a shop."""

    async def start(self) -> None:
        """Start one more, with the present code."""

    async def stop_oldest(self, *, is_killed: bool) -> None:
        """Kill one, or else let it begin to leave."""

    async def deploy_fix(self) -> None:
        """Replace all by workers without bugs."""


@dataclass
class Audit:
    """What the ledger says about some orders."""

    wrong: list[str] = field(default_factory=list[str])
    overtaken: int = 0


@dataclass
class Shop:
    """*durable* performs nothing, and *system* reads the wallets."""

    system: ActorSystem
    durable: Durable
    workers: Workers
    orders: list[Order]
    seed: int
    is_live: bool

    async def run(self) -> Audit:
        async with asyncio.TaskGroup() as people:
            people.create_task(self._disturb())
            for order in self.orders:
                await self.durable.start(fulfil(order), id=order.id)
                people.create_task(self._be_customer(order))
                people.create_task(self._be_operator(order))
        audit = Audit()
        for order in self.orders:
            await self._check(order, audit)
        return audit

    async def _disturb(self) -> None:
        random = Random(self.seed)
        for _ in range(4 if self.is_live else random.randint(0, 4)):
            await _sleep(random.uniform(0, _TURBULENT_TICKS))
            await self.workers.stop_oldest(is_killed=random.random() < 0.6)
            await self.workers.start()
        await _sleep(random.choice((0, 5, 25) if self.is_live else (0, 5, 25, DAY, 5 * DAY)))
        await self.workers.deploy_fix()

    async def _be_customer(self, order: Order) -> None:
        with suppress(LookupError):  # the order has ended
            for name in order.signals():
                await _sleep(1)
                await self.durable.signal(order.id, name)
        if order.cancelled_at is not None:
            await _sleep(order.cancelled_at)
            await self.durable.cancel(order.id)

    async def _be_operator(self, order: Order) -> None:
        """Answer the first stuck run of an order with its verb, and resume it from then on."""
        verb = order.verb
        pause = 2.0
        for _ in range(_MOST_POLLS):
            await _sleep(pause)
            pause = min(pause * 1.5, 5 if self.is_live else DAY)
            status = await self.durable.status(order.id)
            if status.state not in {"running", "stuck"}:
                return
            for run in await self._stuck_runs(status):
                await _sleep(order.patience if verb == order.verb else 0)
                with suppress(ValueError):  # a deployment has continued it
                    await getattr(self.durable, verb)(run)
                verb = "resume"

    async def _stuck_runs(self, status: RunStatus) -> list[str]:
        if status.state == "stuck":
            return [status.id]
        if not any("child run" in wait for wait in status.waits):
            return []
        return [child.id for child in await self.durable.runs("stuck", prefix=f"{status.id}/")]

    async def _result_of(self, status: RunStatus) -> str:
        if status.state == "succeeded":
            return str(await self.durable.result(status.id))
        return DECLINED if status.reason.startswith("DeclinedError") else status.state

    async def _paid_at_home(self, order: Order) -> list[int]:
        ways = {charge.via for charge in order.charges()}
        paid: list[int] = []
        if "ask" in ways:
            paid += await self.system.ask(virtual(Wallet, order.id), Paid())
        if "transaction" in ways:
            with SESSIONS() as session:
                query = text("SELECT item FROM bookings WHERE name = :o")
                paid += session.scalars(query, {"o": order.id})
        return paid

    async def _check(self, order: Order, audit: Audit) -> None:
        status = await self.durable.status(order.id)
        result = await self._result_of(status)
        paid, overtaken = here.provider.paid(order.id)
        paid += await self._paid_at_home(order)
        owed = [charge.item for charge in order.charges()] if result == BOUGHT else []
        faults = {
            "it has not ended": result in {"running", "stuck"},
            f"it has paid {sorted(paid)}, and owes {sorted(owed)}": sorted(paid) != sorted(owed),
            "a charge has come after its void": bool(overtaken) and order.is_void,
            "its limit was exceeded": here.provider.is_crowded(order.id),
            f"it is not {order.certain_result()}": order.certain_result() not in {None, result},
        }
        found = [fault for fault, is_found in faults.items() if is_found]
        if found:
            audit.wrong.append(f"{order} is {result} ({status.reason}): {'; '.join(found)}")
        audit.overtaken += bool(overtaken)


async def _sleep(ticks: float) -> None:
    await asyncio.sleep(ticks * here.tick)
