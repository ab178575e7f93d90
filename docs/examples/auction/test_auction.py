"""Tests the auction in the simulator, where three systems stand for three workers."""

import asyncio
from collections.abc import AsyncGenerator
from contextlib import AsyncExitStack, asynccontextmanager
from datetime import timedelta
from functools import partial

import pytest

from effactor import ActorSystem, virtual
from effactor.interpreters import Simulation, explore, simulate
from lots import Auction, Bid, Refused, changes_of, open_auctions, place_bid

URL = "postgresql://db.example.com/auctions"  # the simulator keeps this database in memory
VASE = virtual(Auction, "vase")
BIDS = [Bid("Ada", 100), Bid("Bob", 120), Bid("Eve", 110)]


class Provider:
    def __init__(self) -> None:
        self.keys: list[str] = []
        self.charges: dict[str, Bid] = {}
        self.callers = asyncio.Queue[int]()

    async def charge(self, worker: int, bid: Bid, key: str) -> None:
        self.keys.append(key)
        self.charges.setdefault(key, bid)
        self.callers.put_nowait(worker)
        await asyncio.sleep(1)


@asynccontextmanager
async def three_workers(provider: Provider) -> AsyncGenerator[list[ActorSystem]]:
    """Start the workers, and open the vase for 20 seconds."""
    async with AsyncExitStack() as stack:
        workers = [
            await stack.enter_async_context(open_auctions(URL, partial(provider.charge, number)))
            for number in range(3)
        ]
        await workers[0].ask(VASE, Auction.open(timedelta(seconds=20)))
        yield workers


async def bid_at_once(workers: list[ActorSystem]) -> None:
    async with asyncio.TaskGroup() as bidders:
        for worker, bid in zip(workers, BIDS, strict=True):
            bidders.create_task(worker.run_free(place_bid("vase", bid, bid.bidder).attempt()))


@pytest.mark.search
def test_the_highest_bid_wins_and_the_provider_is_called_once() -> None:
    async def scenario() -> None:
        provider = Provider()
        async with three_workers(provider) as workers:
            await bid_at_once(workers)
            await asyncio.sleep(40)
        assert list(provider.charges.values()) == [Bid("Bob", 120)]
        assert len(provider.keys) == 1

    verdict = explore(scenario, 30)
    assert verdict.ok, verdict


def test_a_kill_during_the_charge_repeats_the_call_with_the_same_key() -> None:
    async def scenario(sim: Simulation) -> None:
        provider = Provider()
        async with three_workers(provider) as workers:
            await bid_at_once(workers)
            sim.kill_replica(workers.pop(await provider.callers.get()))
            with pytest.raises(Refused):
                await workers[0].run_free(place_bid("vase", Bid("Ada", 500), "too late"))
            await asyncio.sleep(20)
            assert (await workers[0].ask(VASE, Auction.look())).status == "paid"
        assert list(provider.charges.values()) == [Bid("Bob", 120)]
        assert len(provider.keys) == 2

    run = simulate(scenario)
    assert run.ok, run


def test_a_late_bid_postpones_the_end_and_reaches_a_viewer_on_another_worker() -> None:
    async def scenario() -> None:
        async with three_workers(Provider()) as (first, second, third):
            await asyncio.sleep(18)
            async with third.messages(changes_of("vase")) as changes:
                await second.run_free(place_bid("vase", Bid("Ada", 100), "late"))
                assert (await anext(aiter(changes))).bids == (Bid("Ada", 100),)
            await asyncio.sleep(8)
            assert (await first.ask(VASE, Auction.look())).status == "open"
            await asyncio.sleep(8)
            assert (await first.ask(VASE, Auction.look())).status == "paid"

    run = simulate(scenario)
    assert run.ok, run
