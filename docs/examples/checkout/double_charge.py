"""A crash sweep finds a double charge, and passes the fixed version: `python double_charge.py`.

A step that is in flight at a crash runs again. A persistent actor notices that by itself. A service
outside, such as a payment provider, notices it only if both calls have the same idempotency key.
"""

import sys

from durable_shop import ACTORS, StoredLedger
from effactor import AskFailed, Do, Program, free_ask, program, virtual
from effactor.interpreters import Verdict
from effactor.programs import free_call, step_key
from effactor.testing import crash_sweep
from orders import Order
from shop import ADA
from shop_actors import Record


class FakeProvider:
    """Stands in for a payment provider, which a crash of the shop does not affect."""

    def __init__(self) -> None:
        self.charges: list[int] = []
        self.keys: set[str] = set()

    def charge(self, cents: int, idempotency_key: str | None = None) -> None:
        if idempotency_key not in self.keys:
            self.charges.append(cents)
        if idempotency_key is not None:
            self.keys.add(idempotency_key)

    def reset(self) -> None:
        self.charges.clear()
        self.keys.clear()


provider = FakeProvider()


def charge(cents: int) -> None:
    provider.charge(cents)


def charge_once(cents: int) -> None:
    provider.charge(cents, idempotency_key=step_key())


@program
def pay_with_bug(order: Order) -> Do[None, AskFailed]:
    yield from free_call(charge, order.cents)
    yield from free_ask(virtual(StoredLedger, order.customer), Record(order.id, order.cents))


@program
def pay(order: Order) -> Do[None, AskFailed]:
    yield from free_call(charge_once, order.cents)
    yield from free_ask(virtual(StoredLedger, order.customer), Record(order.id, order.cents))


def charged_once() -> None:
    assert provider.charges == [ADA.cents], f"Ada was charged {provider.charges} cents"


def sweep(payment: Program[None, AskFailed]) -> Verdict:
    return crash_sweep(payment, check=charged_once, actors=ACTORS, setup=provider.reset)


if __name__ == "__main__":
    faulty, fixed = sweep(pay_with_bug(ADA)), sweep(pay(ADA))
    print(f"Without an idempotency key:\n{faulty}\n\nWith step_key():\n{fixed}")
    if faulty.ok or not fixed.ok:
        sys.exit("the demo failed: the first sweep must fail, and the second must pass")
