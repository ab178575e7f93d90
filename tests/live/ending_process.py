"""A service for test_generated_ends.py: it accepts the work of a plan, and ends as the plan says.

It prints one line for each event: `offered`, `accepted`, `handled` and `cleaned` with the name of
an item, and `started` and `stopped` with a name for the instance of an actor.
"""

import asyncio
import json
import multiprocessing
import os
import signal
import sys
import threading
import time
import uuid
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Program,
    VirtualActorRegistry,
    free_ask,
    free_call,
    free_sleep,
    free_thread,
    virtual,
)
from effactor.errors import ActorStopped
from effactor.stream_agents import App, StreamT
from effactor.topics import Subscription, topic


class Item(NamedTuple):
    """A piece of work. Its *receiver* is an actor, a topic, an agent, or a program's name.

    If it has a *ledger*, it counts as handled or cleaned once that virtual actor has heard of it.
    """

    name: str
    kind: str  # "tell", "blocking", "group", "agent" or "program"
    receiver: str
    seconds: float
    ledger: str = ""


class Plan(NamedTuple):
    """The end begins *delay* seconds after *moment* items have been offered."""

    way: str
    items: list[Item]
    moment: int
    delay: float
    timeout: float


def say(event: str, name: str) -> None:
    os.write(1, f"{event} {name}\n".encode())


class Reporting(Actor[Any]):
    def on_started(self) -> None:
        self.instance = f"{self.context.self_ref.name}-{uuid.uuid4()}"
        say("started", self.instance)

    def on_stopped(self) -> None:
        say("stopped", self.instance)


class Worker(Reporting):
    async def on_receive(self, message: Item) -> None:
        await asyncio.sleep(message.seconds)
        if message.ledger:
            await virtual(Ledger, message.ledger).tell(("handled", message.name))
        else:
            say("handled", message.name)


class Consumer(Worker):
    def __init__(self, name: str) -> None:
        self.topic = topic(name, Item)

    def subscriptions(self) -> Any:
        return [Subscription(self.topic, group="workers")]


class Blocking(Reporting, dispatcher="thread"):
    def on_receive(self, message: Item) -> None:
        time.sleep(message.seconds)
        if message.ledger:
            virtual(Ledger, message.ledger).tell_threadsafe(("handled", message.name))
        else:
            say("handled", message.name)


class Ledger(Reporting):
    def on_receive(self, message: tuple[str, str]) -> None:
        say(*message)


async def handle_events(stream: StreamT[Item]) -> None:
    async for item in stream:
        await asyncio.sleep(item.seconds)
        say("handled", item.name)


class Service:
    def __init__(self, plan: Plan) -> None:
        self.plan = plan
        self.system = ActorSystem()
        VirtualActorRegistry(self.system, idle_seconds=0.02)
        self.actors: dict[str, ActorRef[Any]] = {}
        self.programs: list[asyncio.Future[Any]] = []
        self.app = App("service")
        names = sorted({item.receiver for item in plan.items if item.kind == "agent"})
        self.agents: dict[str, Any] = {
            name: self.app.agent(name=name)(handle_events) for name in names
        }

    async def start(self) -> None:
        self.actors["ledger"] = await self.system.spawn(Ledger, "ledger")
        for _, kind, name, *_ in self.plan.items:
            factory = {"tell": Worker, "blocking": Blocking, "group": partial(Consumer, name)}
            if kind in factory and name not in self.actors:
                self.actors[name] = await self.system.spawn(factory[kind], name)

    def workflow(self, item: Item) -> Program[Any, Any]:
        ledger = virtual(Ledger, item.ledger) if item.ledger else self.actors["ledger"]
        steps = (
            free_call(say, "accepted", item.name)
            .then(free_sleep(0.01))
            .then(free_thread(time.sleep, 0.005))
            .then(free_call(asyncio.sleep, item.seconds))
            .then(free_ask(ledger, ("handled", item.name)))
        )
        return steps.ensure(free_ask(ledger, ("cleaned", item.name))).named(item.receiver)

    async def offer(self, item: Item) -> None:
        say("offered", item.name)
        if item.kind == "program":
            run = self.system.run_free(self.workflow(item))
            self.programs.append(asyncio.gather(run, return_exceptions=True))
            await asyncio.sleep(0)
            return
        if item.kind == "agent":
            await self.agents[item.receiver].cast(item)
            say("accepted", item.name)
            return
        with suppress(ActorStopped):
            if item.kind == "group":
                await self.system.publish(topic(item.receiver, Item), item)
            else:
                await self.actors[item.receiver].tell(item)
            if "closing" not in repr(self.system):
                say("accepted", item.name)

    async def offer_all(self, items: list[Item]) -> None:
        for item in items:
            await self.offer(item)
            await asyncio.sleep(0.002)

    def offer_blocking(self, items: list[Item]) -> None:
        for item in items:
            if item.kind == "blocking":
                say("offered", item.name)
                self.actors[item.receiver].tell_threadsafe(item)
                say("accepted", item.name)
            else:
                self.system.block_on(self.offer(item))
            time.sleep(0.002)

    def send_signal(self, number: int, *, is_twice: bool = False) -> None:
        def send() -> None:
            time.sleep(self.plan.delay)
            signal.pthread_kill(threading.main_thread().ident or 0, number)
            # The second signal must not arrive before the first one has been handled.
            while is_twice and "closing" not in repr(self.system):
                time.sleep(0.01)
            if is_twice:
                signal.pthread_kill(threading.main_thread().ident or 0, number)

        threading.Thread(target=send, daemon=True).start()


async def run_async(plan: Plan) -> None:
    service = Service(plan)
    await service.app.start()
    async with service.system as system:
        await service.start()
        await service.offer_all(plan.items[: plan.moment])
        late = asyncio.create_task(service.offer_all(plan.items[plan.moment :]))
        if plan.way.startswith("serve"):
            number = signal.SIGINT if "Ctrl-C" in plan.way else signal.SIGTERM
            send = partial(service.send_signal, number, is_twice="twice" in plan.way)
            asyncio.get_running_loop().call_soon(send)
            await system.serve(timeout=plan.timeout)
        else:
            await asyncio.sleep(plan.delay)
        if plan.way == "shutdown":
            await system.shutdown(timeout=plan.timeout)
    await asyncio.gather(late, *service.programs)
    await service.app.stop(timeout=plan.timeout)


def run_blocking(plan: Plan) -> None:
    service = Service(plan)
    system = service.system

    def shut_down(*_: object) -> None:
        system.block_on(system.shutdown(timeout=plan.timeout))
        sys.exit()

    system.block_on(service.start())
    service.offer_blocking(plan.items[: plan.moment])
    handlers: dict[str, Any] = {
        "Ctrl-C": signal.default_int_handler,
        "Ctrl-C twice": signal.default_int_handler,
        "sys.exit in a signal handler": lambda *_: sys.exit(),
        "shutdown in a signal handler": shut_down,
    }
    if plan.way in handlers:
        signal.signal(signal.SIGINT, handlers[plan.way])
        service.send_signal(signal.SIGINT, is_twice="twice" in plan.way)
        service.offer_blocking(plan.items[plan.moment :])
        while True:
            system.block_on(asyncio.sleep(0.1))
    time.sleep(plan.delay)
    if plan.way == "sys.exit":
        sys.exit()
    if plan.way == "an exception":
        raise LookupError


def main(text: str) -> None:
    given = Plan(*json.loads(text))
    plan = given._replace(items=[Item(*item) for item in given.items])
    if plan.way in {"async with", "shutdown"} or plan.way.startswith("serve"):
        asyncio.run(run_async(plan))
    elif plan.way in {"fork", "forkserver", "spawn"}:
        context: Any = multiprocessing.get_context(plan.way)
        child = context.Process(target=run_blocking, args=[plan])
        child.start()
        child.join()
    else:
        run_blocking(plan)


if __name__ == "__main__":
    main(sys.argv[1])
