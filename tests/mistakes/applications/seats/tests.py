"""Two customers want one seat, and a card is declined."""

import pytest

from effactor import free_ask, virtual
from effactor.interpreters import Simulation
from payments import Declined
from purchase import Order, buy
from seats import Seat


class FakePayments(set[str]):  # the orders that are paid
    async def charge(self, order: str, card: str, cents: int) -> None:
        if card == "blocked":
            raise Declined(card)
        self.add(order)

    async def refund(self, order: str) -> None:
        self.discard(order)


@pytest.mark.explore(schedules=20)  # how many orders of events to try
def test_one_of_two_customers_pays(sim: Simulation) -> None:
    paid = FakePayments()
    ada = buy(paid, Order("ada", "A1", "visa"))
    bob = buy(paid, Order("bob", "A1", "visa"))
    sim.run_all([ada.attempt(), bob.attempt()])
    assert len(paid) == 1


def test_a_declined_card_frees_the_seat(sim: Simulation) -> None:
    paid = FakePayments()
    sim.run(buy(paid, Order("eve", "A1", "blocked")).attempt())
    assert sim.run(free_ask(virtual(Seat, "A1"), Seat.look())) is None
    sim.run(buy(paid, Order("ada", "A1", "visa")))
    assert paid == {"ada"}
