"""What looks stored is stored, or it is refused before anything is lost."""

import asyncio
import threading
from contextlib import suppress
from itertools import count
from pathlib import Path
from typing import Any

import pytest
from lives import simulated

from effactor import Actor, ActorSystem, Do, free_sleep, free_start, free_tell, program, virtual
from effactor.durable import Durable
from effactor.errors import Unencodable
from effactor.interpreters import simulate
from effactor.topics import Codec, free_publish, free_subscribe, topic

SHOP = "shop.db"
NOTES = topic("notes", object)


class Forgetful(Actor[int]):
    total = 0

    def on_receive(self, message: int) -> int:
        self.total += message
        return self.total

    def save_state(self) -> Any:
        return self.total

    def load_state(self, state: Any) -> None:
        self.total = state


class InMemory(Forgetful, persistent=None):
    pass


class Wallet(Forgetful, persistent="wallet"):
    pass


async def deposit(cls: type[Forgetful], store: str | Path = SHOP, **how: Any) -> Any:
    async with ActorSystem(store=store) as system:
        wallet = await system.spawn(cls, "ada", **how)
        return await wallet.ask(10)


# ---------------------------------------------------------------- save_state without persistent=


async def test_an_actor_whose_state_nothing_saves_does_not_start(system: ActorSystem) -> None:
    with pytest.raises(TypeError, match=r'Forgetful has save_state.*persistent="forgetful"'):
        await system.spawn(Forgetful)
    with pytest.raises(TypeError, match="Forgetful has save_state"):
        await system.ask(virtual(Forgetful, "ada"), 1)
    assert await system.ask(virtual(InMemory, "ada"), 1) == 1


@pytest.mark.parametrize("factory", [Forgetful, lambda: Forgetful()])  # noqa: PLW0108
@simulated
async def test_an_actor_whose_state_nothing_saves_does_not_start_on_a_host(factory: Any) -> None:
    with pytest.raises(TypeError, match="Forgetful has save_state"):
        await deposit(factory, dispatcher="process")


# ---------------------------------------------------------------- changes in on_started


class WithBonus(Wallet):
    def on_started(self) -> None:
        self.total += 5


@pytest.mark.parametrize("how", [{}, {"dispatcher": "process"}])
@simulated
async def test_on_started_may_change_a_new_state_but_not_a_saved_one(how: dict[str, Any]) -> None:
    assert await deposit(WithBonus, **how) == 15
    with pytest.raises(RuntimeError, match=r"has changed the saved state.*load_state"):
        await deposit(WithBonus, **how)
    assert await deposit(Wallet) == 25


async def change_in_place(store: Path) -> None:
    class Cart(Actor[str], persistent="cart"):
        def __init__(self) -> None:
            self.items: list[str] = []

        def on_started(self) -> None:
            self.items.clear()

        def on_receive(self, message: str) -> None:
            self.items.append(message)

        def save_state(self) -> list[str]:
            return self.items

        def load_state(self, state: list[str]) -> None:
            self.items = state

    for _ in range(2):
        async with ActorSystem(store=store):
            await virtual(Cart, "ada").ask("tea")


def test_a_change_in_place_in_on_started_is_refused(tmp_path: Path) -> None:
    with pytest.raises(RuntimeError, match="has changed the saved state"):
        asyncio.run(change_in_place(tmp_path / SHOP))


def test_on_restart_may_not_change_a_saved_state() -> None:
    class Resets(Wallet):
        def on_restart(self, error: BaseException) -> None:
            self.total = 0

    async def restart() -> None:
        async with ActorSystem(store=SHOP) as system:
            wallet: Any = await system.spawn(Resets, "ada")
            await wallet.ask(10)
            with pytest.raises(TypeError):
                await wallet.ask("no number")
            await asyncio.sleep(1)

    assert "has changed the saved state" in str(simulate(restart).error)


@simulated
async def test_a_state_that_differs_at_each_load_is_not_taken_for_a_change() -> None:
    loads = count()

    class Stamped(Wallet):
        stamp = -1

        def on_started(self) -> None:
            self.at_start = self.total

        def save_state(self) -> Any:
            return [self.total, self.stamp]

        def load_state(self, state: Any) -> None:
            self.total = state[0]
            self.stamp = next(loads)

    assert [await deposit(Stamped), await deposit(Stamped)] == [10, 20]


class Sealed:
    def __init__(self, total: int) -> None:
        self.total = total


@simulated
async def test_a_change_in_on_started_is_noticed_although_a_codec_encrypts_the_state() -> None:
    nonces = count()
    codec = Codec().with_(
        Sealed,
        encode=lambda sealed: [next(nonces), sealed.total],
        decode=lambda parts: Sealed(parts[1]),
    )

    class Encrypted(WithBonus):
        def save_state(self) -> Any:
            return Sealed(self.total)

        def load_state(self, state: Any) -> None:
            self.total = state.total

    async with ActorSystem(store=SHOP, codec=codec):
        assert await virtual(Encrypted, "ada").ask(10) == 15
    async with ActorSystem(store=SHOP, codec=codec):
        with pytest.raises(RuntimeError, match="has changed the saved state"):
            await virtual(Encrypted, "ada").ask(10)


# ---------------------------------------------------------------- what a handler sends


class Archive(Actor[Any]):
    def on_receive(self, message: Any) -> None:
        pytest.fail("the message was sent from memory")


@program
def ship() -> Do[None]:
    yield from free_sleep(1)


class Sender(Wallet):
    @program
    def on_receive(self, message: Any) -> Do[int]:  # type: ignore[override]
        self.total += 1
        if message == "ship":
            yield from free_start(ship(), id="parcel")
        elif message != "count":
            way, what = message
            content = "x" * 2_000_000 if what == "large" else threading.Lock()
            archive = self.context.system.actors()["/archive"]
            yield from (
                free_tell(archive, content) if way == "tell" else free_publish(NOTES, content)
            )
        return self.total


@pytest.mark.parametrize("way", ["tell", "publish"])
@pytest.mark.parametrize("what", ["large", "not storable"])
@simulated
async def test_a_message_that_the_outbox_cannot_hold_fails_the_handler(way: str, what: str) -> None:
    async with ActorSystem(store=SHOP) as system:
        await system.spawn(Archive, "archive")
        sender: Any = virtual(Sender, "ada")
        with pytest.raises(Unencodable) as raised:
            await sender.ask((way, what))
        assert "send its id" in str(raised.value)
        assert await sender.ask("count") == 1


@simulated
async def test_a_publication_that_fits_only_some_subscribers_reaches_none() -> None:
    class Publisher(Wallet):
        async def on_receive(self, message: int) -> int:  # type: ignore[override]
            with suppress(Unencodable):
                await self.context.system.publish(NOTES, "x" * message)
                return 1
            return 0

    async with ActorSystem(store=SHOP) as system:
        for name in ("short", "long" * 250):  # the name counts towards the limit
            await system.run_free(free_subscribe(NOTES, await system.spawn(Archive, name)))
        assert await virtual(Publisher, "ada").ask(2**20 - 800) == 0
        await asyncio.sleep(10)


@simulated
async def test_a_tell_to_a_persistent_actor_of_another_system_is_refused() -> None:
    class Payer(Wallet):
        def on_receive(self, message: int) -> int:
            payee.tell_nowait(message)
            return 0

    async with ActorSystem(store="other.db") as other:
        payee = await other.spawn(Wallet, "bob")
        with pytest.raises(RuntimeError, match="bob belongs to another system"):
            await deposit(Payer)
        assert await payee.ask(0) == 0


@simulated
async def test_a_handler_starts_a_run_only_where_a_durable_can_store_it() -> None:
    sender: Any = virtual(Sender, "ada")
    async with ActorSystem(store=SHOP) as system:
        with pytest.raises(RuntimeError, match=r"no Durable.*Durable\(system, \.\.\., \[ship\]\)"):
            await sender.ask("ship")
        Durable(system, SHOP, [ship])
        assert await sender.ask("ship") == 1
    async with ActorSystem() as system, Durable(system, SHOP, [ship]) as durable:
        await asyncio.sleep(60)
        assert (await durable.status("parcel")).state == "succeeded"


# ---------------------------------------------------------------- several Durables


ADA: Any = virtual(Wallet, "ada")
TWO_STORES = r"one on \w+\.db.*write ActorSystem\(store=\.\.\.\)"


@pytest.mark.parametrize("files", [("orders.db", "mails.db"), ("mails.db", "orders.db")])
@simulated
async def test_two_durables_work_but_do_not_choose_the_store(files: tuple[str, str]) -> None:
    async with (
        ActorSystem() as system,
        Durable(system, files[0], [ship]),
        Durable(system, files[1], [ship]) as second,
    ):
        await second.run(ship(), id="parcel")
        with pytest.raises(ValueError, match=TWO_STORES):
            await ADA.ask(10)
        with pytest.raises(ValueError, match=TWO_STORES):
            await system.persistent_ids(Wallet)


@pytest.mark.parametrize("is_used", [True, False])
@simulated
async def test_a_second_durable_is_refused_if_the_first_has_actors(is_used: bool) -> None:
    actors = [] if is_used else [Wallet]
    async with ActorSystem() as system, Durable(system, "orders.db", [ship], actors=actors):
        if is_used:
            await ADA.ask(10)
        with pytest.raises(ValueError, match=TWO_STORES):
            await Durable(system, "mails.db", [ship]).__aenter__()
        assert await ADA.ask(0) == (10 if is_used else 0)


@pytest.mark.parametrize("owner", ["system", "durables"])
@simulated
async def test_with_a_chosen_store_the_order_of_durables_does_not_matter(owner: str) -> None:
    balances: list[int] = []
    of_durables = None if owner == "system" else SHOP
    for first, second in [("orders.db", "mails.db"), ("mails.db", "orders.db")]:
        async with (
            ActorSystem(store=SHOP if owner == "system" else None) as system,
            Durable(system, first, [ship], actors=[Wallet], store=of_durables),
            Durable(system, second, [ship], store=of_durables),
        ):
            balances.append(await ADA.ask(10))
    assert balances == [10, 20]
