"""The state of a persistent actor never shares an object with a message or a reply."""

from dataclasses import dataclass
from typing import Any

import pytest

from effactor import Actor, ActorSystem, SendOptions, actormethod, handler


@dataclass
class Shelf:
    rows: list[list[int]]


class Stock:
    """Cannot be stored, so only a copy of its list is."""

    def __init__(self, items: list[int]) -> None:
        self.items = items


class Holder(Actor[Any]):
    def __init__(self, items: list[int]) -> None:
        self.items = items

    @actormethod
    def get(self) -> list[int]:
        return self.items

    @actormethod
    def keep(self, items: list[int]) -> None:
        self.items = items


class Cart(Actor[Any], persistent="cart"):
    def __init__(self) -> None:
        self.stock = Stock([])
        self.loads = 0

    def save_state(self) -> Any:
        return {"items": self.stock.items}

    def load_state(self, state: Any) -> None:
        self.stock = Stock(state["items"])
        self.loads += 1

    @actormethod
    def keep(self, items: list[int]) -> None:
        self.stock.items = items

    @handler
    def keep_last_row(self, shelf: Shelf) -> None:
        self.stock.items = shelf.rows[-1]

    @actormethod
    def get(self) -> list[int]:
        return self.stock.items

    @actormethod
    async def fetch(self, holder: Any) -> None:
        self.stock.items = await holder.ask(Holder.get())

    @actormethod
    async def send(self, holder: Any, how: str, id_: str | None) -> None:
        options = SendOptions(id=id_)
        await getattr(holder, how)(Holder.keep(self.stock.items), options=options)

    @actormethod
    def add(self) -> int:
        self.stock.items.append(1)
        return len(self.stock.items)

    @actormethod
    def count_loads(self, _unused: object) -> int:
        return self.loads


class CopyingCart(Cart, persistent="copying cart"):
    def save_state(self) -> Any:
        return {"items": list(self.stock.items)}


class ObjectCart(Cart, persistent="object cart"):
    def save_state(self) -> Any:
        return Shelf([self.stock.items])

    def load_state(self, state: Any) -> None:
        super().load_state({"items": state.rows[0]})


@pytest.fixture
async def shop(tmp_path):
    async with ActorSystem(store=tmp_path / "shop.db") as system:
        yield system


@pytest.fixture(params=[Cart, CopyingCart, ObjectCart])
async def cart(request, shop):
    return await shop.spawn(request.param, "ada")


@pytest.mark.parametrize("message", [Cart.keep, lambda items: Shelf([[], items])])
async def test_an_equal_list_of_a_message_stays_the_senders(cart, message):
    items = []
    await cart.ask(message(items))
    assert await cart.ask(Cart.add()) == 1
    assert items == []


async def test_an_equal_buffer_of_a_message_stays_the_senders(shop):
    cart = await shop.spawn(CopyingCart, "ada")
    buffer = bytearray()
    await cart.ask(Cart.keep(buffer))
    await cart.ask(Cart.add())
    assert buffer == b""


async def test_a_reply_is_a_copy(cart):
    items = await cart.ask(Cart.get())
    await cart.ask(Cart.add())
    assert items == []


async def test_an_equal_list_in_the_reply_to_a_handler_stays_the_repliers(shop, cart):
    items = []
    holder = await shop.spawn(lambda: Holder(items), "holder")
    await cart.ask(Cart.fetch(holder))
    await cart.ask(Cart.add())
    assert items == []


@pytest.mark.parametrize(
    ("how", "id_", "name"),
    [("ask", None, "bob"), ("ask", "own", "bob"), ("tell", None, "bob"), ("tell", None, None)],
)
async def test_a_sent_list_does_not_change_with_the_state(shop, cart, how, id_, name):
    holder = await shop.spawn(lambda: Holder([7]), name)
    await cart.ask(Cart.send(holder, how, id_))
    await cart.ask(Cart.add())
    assert await holder.ask(Holder.get()) == []


async def test_a_handler_that_only_reads_causes_no_reload(cart):
    cycle = [Shelf([[]])]
    cycle.append(cycle)
    loads = await cart.ask(Cart.count_loads(cycle))
    assert await cart.ask(Cart.count_loads(None)) == loads
