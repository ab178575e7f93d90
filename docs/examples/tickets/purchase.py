"""The saga: hold the seat, charge the card and sell the seat, or else undo all of that."""

from dataclasses import dataclass
from typing import Annotated

from pydantic import Field

from effactor import AskFailed, Do, free_ask, free_call, program, virtual
from effactor.schedules import exponential
from payments import Declined, NoAnswer, Payments
from seats import Seat, Taken

PRICE = 4500  # cents
Name = Annotated[str, Field(pattern=r"^[A-Za-z0-9_-]{1,64}$")]  # FastAPI checks it


def is_unanswered(error: Exception) -> bool:
    return isinstance(error, AskFailed | NoAnswer)


# A step without an answer may have had its effect. To give up could lose the customer's money.
UNTIL_ANSWERED = exponential(1, factor=4, cap=300, jitter=0.2).while_(is_unanswered)


@dataclass(frozen=True)
class Order:
    id: Name
    seat: Name
    card: str  # a token from the provider, never the card's number


@program
def buy(payments: Payments, order: Order) -> Do[None, AskFailed | NoAnswer | Taken | Declined]:
    seat = virtual(Seat, order.seat)
    charge = free_call(payments.charge, order.id, order.card, PRICE).refine(Declined, NoAnswer)
    sell = free_ask(seat, Seat.sell(order.id)).retry(UNTIL_ANSWERED)

    yield from free_ask(seat, Seat.hold(order.id)).retry(UNTIL_ANSWERED)
    yield from charge.retry(UNTIL_ANSWERED).then(sell).on_error(undo(payments, order))


@program
def undo(payments: Payments, order: Order) -> Do[None, AskFailed | NoAnswer]:
    yield from free_ask(virtual(Seat, order.seat), Seat.release(order.id)).retry(UNTIL_ANSWERED)
    yield from free_call(payments.refund, order.id).refine(NoAnswer).retry(UNTIL_ANSWERED)
