"""A wait, an inbox and a handler for `Event[Order]` get their message through a store."""

from durable.every_engine import on_every_engine
from pydantic import BaseModel

from effactor import (
    Actor,
    ActorRef,
    actormethod,
    free_ask,
    free_inbox,
    free_wait_for_signal,
    handler,
    program,
    virtual,
)


class Order(BaseModel):
    id: int


class Refund(BaseModel):
    id: int


class Event[T](BaseModel):
    payload: T


class Books(Actor, persistent="books"):
    """It forwards an order through its outbox: first to itself, and then to an inbox."""

    def __init__(self):
        self.listener = None

    def save_state(self):
        return self.listener

    def load_state(self, state):
        self.listener = state

    @actormethod
    async def enter(self, event: Event[Order], listener: ActorRef) -> None:
        self.listener = listener
        await BOOKS.tell(event)

    @handler
    async def on_order(self, event: Event[Order]) -> None:
        await self.listener.tell(event)

    @handler
    def on_refund(self, event: Event[Refund]) -> None:
        raise AssertionError(event)


BOOKS = virtual(Books, "main")


@program
def booking():
    event = yield from free_wait_for_signal("placed", Event[Order])
    inbox = yield from free_inbox(Event[Order])
    yield from free_ask(BOOKS, Books.enter(event, inbox.ref))
    return (yield from inbox.receive())


@on_every_engine
async def test_a_generic_model_passes_a_signal_an_outbox_and_an_inbox(engine):
    async with engine.process(booking, actors=[Books]) as durable:
        await durable.start(booking(), id=engine.id)
        await durable.signal(engine.id, "placed", Event[Order](payload=Order(id=7)))
        assert repr(await durable.result(engine.id)) == "Event[Order](payload=Order(id=7))"
