from bookshop import Bank, Club, Discount, Shelf, Shop, Take, checkout, order
from hypothesis import given, settings
from hypothesis import strategies as st

from effactor import ActorRef, Succeeded, free_call
from effactor.interpreters import dry_run
from effactor.testing import worlds


def open_shop(sim):
    return Shop(sim.spawn(Shelf, "shelf"), sim.spawn(Club, "club"))


def test_a_member_pays_less_and_gets_the_book(sim):
    shop = open_shop(sim)
    assert sim.run(checkout(shop, "ada", ["Emma"])) == "shipped"
    assert shop.bank.charges == [("ada", 15)]
    assert shop.post.parcels == ["receipt-1"]


def test_nothing_is_shipped_while_the_bank_is_down(sim):
    shop = open_shop(sim)
    sim.answer(shop.bank.charge, ConnectionError())
    assert sim.run(checkout(shop, "bob", ["Emma"])) == "sorry: ConnectionError"
    assert not shop.post.parcels


def test_the_shop_works_without_the_club(sim):
    shop = open_shop(sim)
    sim.pause(shop.club)
    assert sim.run(order(shop, "ada", ["Emma"]).exit()) == Succeeded(None)


def test_the_discount_applies_once_to_an_order():
    shop = Shop(ActorRef.at("/shelf"), ActorRef.at("/club"))
    answers = {Take: 20, Discount: 5, Bank.charge: "receipt-7"}
    trace = dry_run(order(shop, "ada", ["Emma", "Persuasion"]), answers=answers)
    calls = [record.subject for record in trace.records if record.kind == "call"]
    assert calls[0] == free_call(shop.bank.charge, "ada", 35)
    assert trace.outcome == Succeeded(None)


@settings(max_examples=3, deadline=None)
@given(customers=st.integers(2, 3), world=worlds())
def test_the_last_copy_is_sold_once(customers, world):
    def scenario(sim):
        shop = open_shop(sim)

        def is_not_oversold():
            return sim.actor(shop.shelf).copies >= 0

        sim.always(is_not_oversold)
        sim.run_all([checkout(shop, f"customer-{n}", ["Emma"]) for n in range(customers)])
        assert len(shop.bank.charges) == 1

    world.run(scenario)
