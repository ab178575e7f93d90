"""Actors with hooks, a timer, tells and paths."""

import asyncio
from dataclasses import dataclass

from effactor import (
    Actor,
    ActorRef,
    Message,
    free_ask,
    free_call,
    free_stop,
    free_tell,
    handler,
    program,
)


class TooLow(Exception):
    pass


@dataclass(frozen=True)
class Bid(Message[int, TooLow]):
    bidder: str
    euros: int


@dataclass(frozen=True)
class IsOpen(Message[bool]):
    pass


@dataclass(frozen=True)
class Close(Message[None]):
    pass


@dataclass(frozen=True)
class Mail(Message[None]):
    to: str
    text: str


class Mailer(Actor[Mail]):
    def __init__(self, outbox):
        self.outbox = outbox

    @program
    def on_started(self):
        yield from free_call(self.outbox.append, "connected")

    @handler
    async def mail(self, message: Mail) -> None:
        await asyncio.sleep(0.01)
        self.outbox.append(f"{message.to}: {message.text}")

    def on_stopped(self):
        self.outbox.append("disconnected")


class Auction(Actor[Bid | IsOpen | Close]):
    def __init__(self, seconds):
        self.seconds = seconds
        self.best = None
        self.is_open = True

    def on_started(self):
        self.timer = self.context.schedule_once(self.seconds, Close())

    @handler
    def bid(self, message: Bid) -> int:
        if self.best and message.euros <= self.best.euros:
            raise TooLow(message.euros)
        self.best = message
        self.timer.cancel()  # each bid extends the auction
        self.timer = self.context.schedule_once(self.seconds, Close())
        return message.euros

    @handler
    def report(self, message: IsOpen) -> bool:
        return self.is_open

    @handler
    @program
    def close(self, message: Close):
        self.is_open = False
        if self.best:
            yield from free_tell(ActorRef.at("/mailer"), Mail(self.best.bidder, "you have won"))


@program
def place_bid(bidder, euros):
    auction = ActorRef.at("/auction")
    if not (yield from free_ask(auction, IsOpen())):
        return "closed"
    try:
        price = yield from free_ask(auction, Bid(bidder, euros))
    except TooLow:
        return "too low"
    yield from free_tell(ActorRef.at("/mailer"), Mail(bidder, f"you lead with {price}"))
    return "leading"


@program
def shut_down():
    yield from free_stop(ActorRef.at("/auction"))
    yield from free_stop(ActorRef.at("/mailer"))
