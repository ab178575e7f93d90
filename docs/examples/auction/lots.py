"""One actor for each lot takes the bids, closes on time, and charges the winner."""

from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Literal

from effactor import (
    Actor,
    ActorSystem,
    AskFailed,
    Do,
    MessageTo,
    SendOptions,
    VirtualActorRegistry,
    actormethod,
    free_ask,
    program,
    recurs,
    virtual,
)
from effactor.topics import Topic, topic

LAST_CALL = timedelta(seconds=10)  # after each bid, the others have at least this long to answer
KEPT_BIDS = 8


class Refused(Exception):
    """The lot is not open, or the bid is too low."""


@dataclass(frozen=True)
class Bid:
    bidder: str
    euros: int


@dataclass(frozen=True)
class Lot:
    status: Literal["new", "open", "closed", "paid"] = "new"
    closes_at: datetime | None = None
    bids: tuple[Bid, ...] = ()  # the highest first
    revision: int = 0  # lets a viewer skip a change that it has already seen


Charge = Callable[[Bid, str], Awaitable[None]]  # takes the winning bid and an idempotency key


def changes_of(lot: str) -> Topic[Lot]:
    return topic(f"lots.{lot}", Lot)


class Auction(Actor[MessageTo["Auction"]], persistent="auction"):
    def __init__(self, charge: Charge) -> None:
        self.charge = charge
        self.lot = Lot()

    @actormethod(raises=Refused)
    async def open(self, duration: timedelta) -> None:
        if self.lot.status != "new":
            raise Refused("This lot has been opened before.")
        self.stay_open_for(duration)
        await self.announce(replace(self.lot, status="open"))

    @actormethod(raises=Refused)
    async def bid(self, bid: Bid) -> None:
        if self.lot.status != "open":
            raise Refused("This lot is not open.")
        if self.lot.bids and bid.euros <= self.lot.bids[0].euros:
            raise Refused(f"Bid more than €{self.lot.bids[0].euros}.")
        self.stay_open_for(LAST_CALL)
        await self.announce(replace(self.lot, bids=(bid, *self.lot.bids)[:KEPT_BIDS]))

    @actormethod
    def look(self) -> Lot:
        return self.lot

    @actormethod
    async def close(self) -> None:
        # Save the winner first, and charge in the next handler. If this handler charged and its
        # worker died, the lot would still be open, and somebody else could win.
        await self.announce(replace(self.lot, status="closed"))
        if self.lot.bids:
            self.context.schedule_once(0, Auction.collect())

    @actormethod
    async def collect(self) -> None:
        # If this worker dies now, another worker gets the message again, with the same id.
        await self.charge(self.lot.bids[0], self.context.message.id)
        await self.announce(replace(self.lot, status="paid"))

    def stay_open_for(self, duration: timedelta) -> None:
        closes_at = datetime.now(UTC) + duration
        if self.lot.closes_at is None or closes_at > self.lot.closes_at:
            self.lot = replace(self.lot, closes_at=closes_at)
            # The new timer replaces the old timer of the same name.
            self.context.schedule_once(duration, Auction.close(), name="close")

    async def announce(self, lot: Lot) -> None:
        """Change the state. The viewers hear of the change once it is saved."""
        self.lot = replace(lot, revision=lot.revision + 1)
        await self.context.system.publish(changes_of(self.context.self_ref.name), self.lot)

    def save_state(self) -> Lot:
        return self.lot

    def load_state(self, state: Lot) -> None:
        self.lot = state


@program
def place_bid(lot: str, bid: Bid, bid_id: str) -> Do[None, AskFailed | Refused]:
    """Bid, and try again if no answer comes. Because of its id, the bid counts once."""
    ask = free_ask(virtual(Auction, lot), Auction.bid(bid), options=SendOptions(id=bid_id))
    yield from ask.retry(recurs(2).while_(lambda error: isinstance(error, AskFailed)))


@asynccontextmanager
async def open_auctions(url: str, charge: Charge) -> AsyncGenerator[ActorSystem]:
    """Open one replica. Postgres keeps the lots and their timers, and carries the changes."""
    async with ActorSystem("auctions", store=url, broker=url, ask_timeout=15) as system:
        VirtualActorRegistry(system, actors=[partial(Auction, charge)], idle_seconds=60)
        yield system
