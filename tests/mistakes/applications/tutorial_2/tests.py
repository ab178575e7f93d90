"""A crash sweep of the purchase."""

import httpx

import provider
from effactor import virtual
from effactor.testing import crash_sweep
from payments import Payments
from purchase import Order, buy
from seats import Seat

transport = httpx.ASGITransport(provider.app)
payments = Payments(httpx.AsyncClient(transport=transport, base_url="http://provider"))


async def paid_once_and_sold(system):
    claim = await system.ask(virtual(Seat, "A1"), Seat.look())
    assert (claim.order, claim.until, provider.paid) == ("ada", None, {"ada": 4500})


def test_a_crash_loses_no_purchase():
    verdict = crash_sweep(
        buy(payments, Order("ada", "A1", "visa")),
        paid_once_and_sold,
        setup=provider.reset,
        actors=[Seat],
        shared={"payments": payments},
        max_downtime=0,
        cancel=False,
    )
    assert verdict.ok, str(verdict)
