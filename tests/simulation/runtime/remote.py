"""Scenarios about actors in several processes: by address, with one mailbox, and virtual ones."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, Final

from simulation.runtime.cluster import SESSION_TIMEOUT, STRIKES, Cluster
from simulation.runtime.topics import LEASE

from effactor import Actor, ActorRef, MemoryMailbox, Message, VirtualActorRegistry, handler
from effactor.errors import ActorStopped, AskFailed, MailboxFull
from effactor.interpreters import RedisMailbox, RedisRegistryStore
from effactor_interpreters.remote.actors import RemoteActors
from effactor_interpreters.runtime.system.actor_system import system_of

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from simulation.runtime.cluster import Process
    from simulation.runtime.play import Play


MESSAGES: Final = 3
ALL_STRIKES: Final = (*STRIKES, "server forgets")


@dataclass(frozen=True)
class Order(Message[Any]):
    """A message; its reply is its number."""

    number: int
    sender: str
    seconds: float


class Shop(Cluster):
    """Processes whose actors handle orders, and what has become of these."""

    def __init__(self, play: Play) -> None:
        super().__init__(play)
        self.begun: list[Order] = []
        self.receivers: dict[Order, Actor[Any]] = {}
        self.handled: set[int] = set()
        self.told: list[int] = []  # those whose `tell` has returned
        self.refused: list[int] = []  # those whose senders have learned that they did not arrive
        self.tasks: list[asyncio.Task[None]] = []

    @contextmanager
    def handling(self, order: Order, actor: Actor[Any]) -> Generator[None]:
        """Note that a handler begins with an order, and that it has ended."""
        self.begun.append(order)
        self.receivers[order] = actor
        yield
        self.handled.add(order.number)

    def send(self, name: str, ref: Any, ways: tuple[str, ...]) -> None:
        """Let a sender begin."""
        self.tasks.append(asyncio.create_task(self._send_all(name, ref, ways), name=name))

    async def _send_all(self, name: str, ref: Any, ways: tuple[str, ...]) -> None:
        play = self.play
        for _ in range(MESSAGES):
            way, seconds = play.random.choice(ways), play.random.choice([0.0, 0.0, 0.5, 2 * LEASE])
            order = Order(play.number(), name, seconds)
            try:
                await self._send(ref, way, order)
            except (AskFailed, ConnectionError) as error:
                play.seen[type(error).__name__] += 1
                is_stopped = isinstance(error, ActorStopped) and not error.delivered
                if isinstance(error, MailboxFull) or is_stopped:
                    self.refused.append(order.number)

    async def _send(self, ref: Any, way: str, order: Order) -> None:
        demand = self.play.ledger.demand
        if way == "ask":
            timeout = self.play.random.choice([None, None, None, 1])
            reply = await ref.ask(order, timeout=timeout)
            demand(reply == order.number, "an ask gets its own reply", order, reply)
        elif way == "tell":
            await ref.tell(order)
            self.told.append(order.number)
        else:
            ref.tell_nowait(order)

    async def wait(self) -> None:
        """End the trouble, and wait for the senders."""
        self.is_calm = True
        _, waiting = await asyncio.wait(self.tasks, timeout=20 * SESSION_TIMEOUT)
        self.play.ledger.demand(not waiting, "every ask and every tell ends", waiting)
        self.play.ledger.check()
        await asyncio.gather(*self.tasks)

    def demand_order(self, *, of_each_actor: bool) -> None:
        """Check the first deliveries, and that a sender hears the truth."""
        demand, latest = self.play.ledger.demand, defaultdict[Any, int](int)
        for order in dict.fromkeys(self.begun):
            way = order.sender, of_each_actor and self.receivers[order]
            demand(order.number > latest[way], "each sender's order is kept", self.begun)
            demand(order.number not in self.refused, "what was refused is not handled", order)
            latest[way] = order.number

    def demand_once(self) -> None:
        """Check that nothing was delivered twice."""
        self.play.ledger.demand(len(set(self.begun)) == len(self.begun), "at most once", self.begun)

    def unaccounted(self) -> list[int]:
        """List what was told, and is neither begun nor a dead letter."""
        dead_letters = [each for process in self.processes for each in process.system.dead_letters]
        known = {
            each.number
            for each in [*self.begun, *(dead_letter.message for dead_letter in dead_letters)]
        }
        return [number for number in self.told if number not in known]


class Clerk(Actor[Order]):
    """Handles orders."""

    def __init__(self, shop: Shop) -> None:
        self.shop = shop

    @handler
    async def order(self, message: Order) -> int:
        with self.shop.handling(message, self):
            await asyncio.sleep(message.seconds)
        return message.number


# ---------------------------------------------------------------- by address


class Addressed(Shop):
    """The first process sends to the others, which have one name."""

    async def start(self) -> Process:
        process = await self.connect("shop")
        overflow: Any = self.play.random.choice(["block", "reject"])
        mailbox = self.play.random.choice([None, MemoryMailbox(1, overflow=overflow)])
        await process.system.spawn(partial(Clerk, self), "clerk", mailbox=mailbox)
        return process


async def asks_between_processes(play: Play) -> None:
    """Each message arrives at most once and in order, and every ask ends."""
    shop = Addressed(play)
    web, _ = await shop.connect("web"), await shop.start()
    clerk = RemoteActors.of(web.broker).cell(system_of(web.system), "redis://localhost/shop/clerk")
    shop.is_calm = False
    for name in "ab":
        shop.send(name, clerk.ref, ("ask", "ask", "tell", "tell_nowait"))
    await shop.trouble(ALL_STRIKES)
    await shop.wait()
    await shop.finish()
    shop.demand_once()
    shop.demand_order(of_each_actor=True)
    play.ledger.demand(not shop.unaccounted(), "no tell is lost silently", shop.unaccounted())
    play.ledger.check()


# ---------------------------------------------------------------- one mailbox


class Shared(Shop):
    """Each process has an actor with the same mailbox."""

    def __init__(self, play: Play) -> None:
        super().__init__(play)
        self.maxlen = play.random.choice([None, 2])
        self.overflow: Any = play.random.choice(["block", "reject"])
        self.refs: list[ActorRef[Order]] = []
        self.ids: dict[int, str] = {}
        self.busy: dict[int, float] = {}  # since when a handler runs, by its lease

    async def start(self) -> Process:
        process = await self.connect(f"process-{len(self.processes)}")
        mailbox = RedisMailbox(
            process.broker,
            "orders",
            self.maxlen,
            overflow=self.overflow,
            max_attempts=100,
            lease=LEASE,
        )
        self.refs.append(await process.system.spawn(partial(Clerk, self), mailbox=mailbox))
        return process

    @contextmanager
    def handling(self, order: Order, actor: Actor[Any]) -> Generator[None]:
        demand, envelope = self.play.ledger.demand, actor.context.message
        now, lease = asyncio.get_running_loop().time(), envelope.headers["lease"]
        if order.number in self.ids:
            self.play.seen["handled again"] += 1
        same = self.ids.setdefault(order.number, envelope.id) == envelope.id
        if "server forgets" not in self.struck:
            demand(same, "a message keeps its id", order)
            demand(lease not in self.busy, "two handlers at once have two leases", self.busy)
            demand(
                now >= max([-LEASE, *self.busy.values()]) + LEASE / 4,
                "one actor at a time has the mailbox, for a quarter of a lease at least",
                *(now, self.busy),
            )
        self.busy[lease] = now
        try:
            with super().handling(order, actor):
                yield
        finally:
            self.busy.pop(lease, None)


async def mailboxes_of_processes(play: Play) -> None:
    """What was stored is handled, in order, by one actor at a time; and every ask ends."""
    shop = Shared(play)
    await shop.start()
    await shop.start()
    shop.is_calm = False
    for name, ref in zip("ab", shop.refs, strict=True):
        shop.send(name, ref, ("ask", "tell", "tell_nowait"))
    await shop.trouble(ALL_STRIKES)
    await shop.wait()
    for _ in range(20):
        if set(shop.unaccounted()) | ({each.number for each in shop.begun} - shop.handled):
            await asyncio.sleep(SESSION_TIMEOUT / 10)
    if "server forgets" not in shop.struck:
        left = {*shop.unaccounted(), *(each.number for each in shop.begun)} - shop.handled
        play.ledger.demand(not left, "what was stored is handled to its end", left)
        shop.demand_order(of_each_actor=False)
    await shop.finish()


# ---------------------------------------------------------------- virtual actors


class Virtual(Shop):
    """Each process can start the same virtual actor."""

    def __init__(self, play: Play) -> None:
        super().__init__(play)
        self.registries: list[VirtualActorRegistry] = []
        play.expected += (ConnectionError,)  # an actor does not start without the server
        shop, active = self, list[Any]()

        class Cart(Clerk):
            def __init__(self) -> None:
                super().__init__(shop)

            def on_started(self) -> None:
                others = [each for each in active if each.is_alive]
                is_alone = not others or "server forgets" in shop.struck
                play.ledger.demand(is_alone, "a virtual actor is in one process at a time")
                play.seen["started elsewhere"] += bool(shop.begun)
                active.append(self._cell)  # one that has lost its claim has no `on_stopped`

        self.kind: Callable[[], Clerk] = Cart

    async def start(self) -> Process:
        process = await self.connect("shop")
        idle = self.play.random.choice([None, 1])
        store = RedisRegistryStore()
        self.registries.append(VirtualActorRegistry(process.system, store, idle_seconds=idle))
        return process


async def virtual_actors_of_processes(play: Play) -> None:
    """An id lives in one process at a time, and every ask ends."""
    shop = Virtual(play)
    await shop.start()
    await shop.start()
    shop.is_calm = False
    kind: Any = shop.kind
    for name, registry in zip("ab", shop.registries, strict=True):
        cart = SimpleNamespace(
            ask=partial(registry.ask, kind, "ada"), tell=partial(registry.tell, kind, "ada")
        )
        shop.send(name, cart, ("ask", "ask", "tell"))
    await shop.trouble(ALL_STRIKES)
    await shop.wait()
    await shop.finish()
    shop.demand_once()
    play.ledger.demand(not shop.unaccounted(), "no tell is lost silently", shop.unaccounted())
    play.ledger.check()


SCENARIOS = (asks_between_processes, mailboxes_of_processes, virtual_actors_of_processes)

CONDITIONS: Final[dict[str, dict[str, Any]]] = {
    # Leases hold only if no process is slower than its own timers.
    "mailboxes_of_processes": {"max_delay": 0},
    "virtual_actors_of_processes": {"max_delay": 0},
}
