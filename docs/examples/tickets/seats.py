"""One actor for each seat decides which order gets it."""

from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

from effactor import Actor, AfterIdle, Message, StopPolicy, handler

HOLD = timedelta(minutes=10)


class Taken(Exception):
    """Another order holds the seat, or has bought it."""


@dataclass(frozen=True)
class Claim:
    order: str
    until: datetime | None  # None if the seat is sold


@dataclass(frozen=True)
class Hold(Message[Claim, Taken]):
    order: str


@dataclass(frozen=True)
class Sell(Message[None, Taken]):
    order: str


@dataclass(frozen=True)
class Release(Message[None]):
    order: str


@dataclass(frozen=True)
class Look(Message[Claim | None]):
    pass


class Seat(Actor[Hold | Sell | Release | Look], persistent="seat"):
    claim: Claim | None = None

    @handler
    def hold(self, message: Hold) -> Claim:
        self.check(message.order)
        self.claim = self.current() or Claim(message.order, datetime.now(UTC) + HOLD)
        return self.claim

    @handler
    def sell(self, message: Sell) -> None:
        self.check(message.order)
        self.claim = Claim(message.order, until=None)

    @handler
    def release(self, message: Release) -> None:
        if self.claim and self.claim.order == message.order:
            self.claim = None

    @handler
    def look(self, message: Look) -> Claim | None:
        return self.current()

    def current(self) -> Claim | None:
        # A stored time ends the hold, so the seat needs no timer.
        has_ended = self.claim and self.claim.until and self.claim.until <= datetime.now(UTC)
        return None if has_ended else self.claim

    def check(self, order: str) -> None:
        if (claim := self.current()) and claim.order != order:
            raise Taken("another order has the seat")

    def save_state(self) -> Claim | None:
        return self.claim

    def load_state(self, state: Claim | None) -> None:
        self.claim = state

    def stop_policy(self) -> StopPolicy:
        return AfterIdle(seconds=60)
