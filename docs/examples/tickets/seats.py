"""One actor for each seat decides which order gets it."""

from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

from effactor import Actor, AfterIdle, MessageTo, StopPolicy, actormethod

HOLD = timedelta(minutes=10)


class Taken(Exception):
    """Another order holds the seat, or has bought it."""


@dataclass(frozen=True)
class Claim:
    order: str
    until: datetime | None  # None if the seat is sold


class Seat(Actor[MessageTo["Seat"]], persistent="seat"):
    claim: Claim | None = None

    @actormethod(raises=Taken)
    def hold(self, order: str) -> Claim:
        self.check(order)
        self.claim = self.look() or Claim(order, datetime.now(UTC) + HOLD)
        return self.claim

    @actormethod(raises=Taken)
    def sell(self, order: str) -> None:
        self.check(order)
        self.claim = Claim(order, until=None)

    @actormethod
    def release(self, order: str) -> None:
        if self.claim and self.claim.order == order:
            self.claim = None

    @actormethod
    def look(self) -> Claim | None:
        # A stored time ends the hold, so the seat needs no timer.
        has_ended = self.claim and self.claim.until and self.claim.until <= datetime.now(UTC)
        return None if has_ended else self.claim

    def check(self, order: str) -> None:
        if (claim := self.look()) and claim.order != order:
            raise Taken("another order has the seat")

    def save_state(self) -> Claim | None:
        return self.claim

    def load_state(self, state: Claim | None) -> None:
        self.claim = state

    def stop_policy(self) -> StopPolicy:
        return AfterIdle(seconds=60)
