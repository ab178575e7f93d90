"""An actor that handles each request as a method's message, and as a hand-written one.

The files `test_method_messages.py` send both wherever a message is stored or leaves its process.
They are in several folders, because each needs the servers of its part of the gate.
"""

from collections.abc import Callable
from dataclasses import dataclass
from datetime import date
from typing import Any, Final

import pytest

from effactor import Actor, ActorRef, Message, actormethod, handler

MONDAY: Final = date(2027, 1, 4)
FRIDAY: Final = date(2027, 1, 8)


class Refused(Exception):
    pass


@dataclass(frozen=True)
class Receipt:
    """The reply. JSON has no dates, so a day arrives only if a decoder knows the field's type."""

    total: int
    day: date


@dataclass(frozen=True)
class Pay(Message[Receipt, Refused]):
    cents: int
    day: date = MONDAY


class Till(Actor[Any]):
    total = 0

    @actormethod(raises=Refused)
    def pay(self, cents: int, *, day: date = MONDAY) -> Receipt:
        if cents < 0:
            raise Refused(cents)
        self.total += cents
        return Receipt(self.total, day)

    @handler
    def on_pay(self, message: Pay) -> Receipt:
        return self.pay(message.cents, day=message.day)


MakePayment = Callable[..., Message[Receipt, Refused]]

with_each_message: Final = pytest.mark.parametrize(
    "pay", [Till.pay, Pay], ids=["method", "hand-written"]
)


async def check_payments(till: ActorRef[Any], pay: MakePayment) -> None:
    """Check a tell, a reply and a declared failure, which must not restart the actor."""
    await till.tell(pay(1))
    with pytest.raises(Refused):
        await till.ask(pay(-1))
    assert await till.ask(pay(2, day=FRIDAY)) == Receipt(3, FRIDAY)
