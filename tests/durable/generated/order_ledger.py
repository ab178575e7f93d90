"""The oracle for the ledger of random orders, and the report about a wrong order.

* What a succeeded run has bought is paid exactly once. Anything else is not paid, net.
* No more calls are under way than their limit allows.

No engine can stop a request that is on its way from landing after its refund. Such orders are
counted apart, unless their provider voids. `order_shop` adds the rules for durable runs, and
`order_simulation` those for `run_free`.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from durable.generated.order_provider import SESSIONS, Paid, Wallet, here
from sqlalchemy import text

from effactor import virtual

if TYPE_CHECKING:
    from durable.generated.random_orders import Order

    from effactor import ActorSystem


@dataclass
class Record:
    """What has become of one order.

    Attributes:
        state: How it has ended, in the words of `RunStatus.state`.
        bought: The result of its run; empty unless that has succeeded.
        written_off: The items whose refund was left undone with somebody's knowledge. They may stay
            paid.
        diary: What people have seen and done, for the report.
        faults: Why the order is wrong.
    """

    order: Order
    state: str = "running"
    reason: str = ""
    bought: list[int] = field(default_factory=list[int])
    written_off: set[int] = field(default_factory=set[int])
    is_overtaken: bool = False
    diary: list[str] = field(default_factory=list[str])
    faults: list[str] = field(default_factory=list[str])

    def complain(self, fault: str) -> None:
        if fault not in self.faults:
            self.faults.append(fault)

    def write_off_open_cases(self) -> None:
        for claim in here.provider.open_cases(self.order.id):
            self.written_off.update(claim.items)

    def _lines(self) -> Iterator[str]:
        yield from (f"wrong: {fault}" for fault in self.faults)
        yield f"end: {self.state} {self.reason}"
        yield repr(self.order.people)
        for sale in self.order.rounds:
            yield from sale.outline()
        yield from self.diary

    def report(self) -> str:
        return "\n    ".join([self.order.id, *self._lines()])


async def _paid_at_home(order: Order, system: ActorSystem) -> list[int]:
    ways = {charge.via for charge in order.charges()}
    paid: list[int] = []
    if "ask" in ways:
        paid += await system.ask(virtual(Wallet, order.id), Paid())
    if "transaction" in ways:
        with SESSIONS() as session:
            query = text("SELECT item FROM bookings WHERE name = :o")
            paid += session.scalars(query, {"o": order.id})
    return paid


async def check_ledger(record: Record, system: ActorSystem) -> None:
    """Add the faults in the payments of an order to its record. *system* reads the wallets."""
    order = record.order
    by_card = here.provider.paid(order.id)
    paid = by_card.others + await _paid_at_home(order, system)
    paid = sorted(item for item in paid if item not in record.written_off)
    owed = sorted(record.bought)
    if paid != owed:
        record.complain(f"it has paid for the items {paid}, and has bought {owed}")
    record.is_overtaken = bool(by_card.overtaken)
    if record.is_overtaken and order.rounds[0].refund.is_void:
        record.complain("a charge has come after its void")
    if here.provider.is_crowded(order.id):
        record.complain("its limit was exceeded")


def report_wrong_orders(records: list[Record]) -> str:
    """Describe each wrong order; return an empty text if there is none."""
    return "\n\n".join(record.report() for record in records if record.faults)
