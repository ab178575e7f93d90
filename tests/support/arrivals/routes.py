"""Send generated values along each route, and list those that do not arrive as they left.

    python tests/support/run_module.py arrivals.routes ROUTE FIRST_SEED END_SEED

prints the shortest program for each kind of fault. ROUTE is `store`, `topic`, `table`, `inbox` or
`host`.
"""

import asyncio
import copy
import json
import logging
import re
import sys
from collections.abc import Awaitable, Callable
from contextlib import asynccontextmanager
from dataclasses import make_dataclass
from typing import Any, NamedTuple

from arrivals.oracle import difference
from arrivals.samples import Sample, sample_of, samples

from effactor import (
    Actor,
    ActorSystem,
    Message,
    actormethod,
    free_call,
    free_inbox,
    free_tell,
    program,
)
from effactor.brokers import MemoryBroker
from effactor.durable import Durable
from effactor.errors import RunStuck, Unencodable
from effactor.hosts import ProcessHosts
from effactor.redis import RedisMailbox
from effactor.stream_agents import App
from effactor.topics import Codec
from effactor_interpreters.storage.values import Values

# The traits for which each route may refuse a value. It must deliver all other values.
REFUSED_BY_HOSTS = frozenset({"foreign sentinel"})
REFUSED_BY_STORES = REFUSED_BY_HOSTS | {"unlisted member"}
REFUSED_IN_PLAIN_JSON = REFUSED_BY_STORES | {
    "binary",
    "constructor changes it",
    "default factory",
    "excluded",
    "inherited type argument",
    "key",
    "mixed enum",
    "no init",
    "no type arguments",
    "not finite",
    "other class",
    "rare type",
    "sentinel",
    "subclass of a builtin",
    "surrogate",
    "undeclared",
    "undeclared attribute",
    "union",
}


class Route(NamedTuple):
    """*send* sends a value of the sample, and describes how it has changed, or returns ""."""

    send: Callable[[Sample], Awaitable[str]]
    refused_traits: frozenset[str] = frozenset()


class Fault(NamedTuple):
    sample: Sample
    text: str

    def __repr__(self):
        return f"seed {self.sample.seed}: {self.text}\n{self.sample.source}"


async def faults_of(route, drawn):
    """Return the faults, the shortest program first."""
    faults = []
    for sample in drawn:
        try:
            text = await route.send(sample)
        except Unencodable as error:
            text = "" if sample.traits & route.refused_traits else f"refused: {error.reason}"
        except Exception as error:
            text = f"{type(error).__name__}: {error}"
        if text:
            faults.append(Fault(sample, text))
    return sorted(faults, key=lambda fault: len(fault.sample.source))


async def check_arrivals(route, drawn):
    faults = await faults_of(route, drawn)
    shortest = "\n".join(map(repr, faults[:3]))
    assert not faults, f"{len(faults)} faults, such as\n{shortest}"


def change_of(sample, arrived, *, is_plain_json=False):
    expected = copy.deepcopy(sample.module.make())
    return difference(expected, arrived, is_plain_json=is_plain_json)


def in_next_process(sample):
    sample.module.HASH_SEED += 1


async def through_the_format_of_stores(sample):
    text = Values().dumps(sample.module.make())
    in_next_process(sample)
    return change_of(sample, Values().loads(text))


async def through_a_codec(sample):
    encoded = Codec(sample.module.Declared).encode(sample.module.make())
    in_next_process(sample)
    return change_of(sample, Codec(sample.module.Declared).decode(encoded), is_plain_json=True)


async def through_a_table(sample):
    """An agent stores the value, and reads it in two events. A snapshot decodes the changelog."""
    app = App("arrivals")
    table = app.Table("values", type=sample.module.Declared)

    @app.agent(name="keep", tables=[table])
    async def keep(steps):
        async for step in steps:
            if step == "store":
                table["a"] = sample.module.make()
                yield ""
            else:
                yield change_of(sample, table["a"], is_plain_json=True)

    async with app:
        try:
            changes = [await keep.ask("store")]
        except RuntimeError as error:  # an ask gets only the text of effactor's errors
            if "Unencodable" not in str(error):
                raise
            raise Unencodable(None, str(error)) from None
        changes += [await keep.ask("read"), await keep.ask("read")]
        in_next_process(sample)
        snapshot = await table.snapshot()
    return "".join(changes) or change_of(sample, snapshot["a"], is_plain_json=True)


STORE = Route(through_the_format_of_stores, REFUSED_BY_STORES)
TOPIC = Route(through_a_codec, REFUSED_IN_PLAIN_JSON)
TABLE = Route(through_a_table, REFUSED_IN_PLAIN_JSON)


def value_of(seed):
    return sys.modules[f"sample_{seed}"].make()


@program
def stored(seed):
    return (yield from free_call(value_of, seed))


@asynccontextmanager
async def durable_runs(store):
    """A step returns the value, and then its run does."""

    async def send(sample):
        try:
            return change_of(sample, await durable.run(stored(sample.seed), id=str(sample.seed)))
        except RunStuck as stuck:
            if "its outcome cannot be stored" not in stuck.reason:
                raise
            raise Unencodable(None, stuck.reason) from None

    async with ActorSystem() as system, Durable(system, store, [stored]) as durable:
        yield Route(send, REFUSED_BY_STORES)


class Stranger:
    """No sample declares this class."""


@program
def received(declared, value):
    inbox = yield from free_inbox(declared)
    yield from free_tell(inbox.ref, Stranger())
    yield from free_tell(inbox.ref, value)
    return (yield from inbox.receive().timeout(60))


@asynccontextmanager
async def inboxes():
    """An inbox of the declared type gets a message of another class first."""

    async def send(sample):
        declared = sample.module.Declared
        if not sample.traits.isdisjoint({"other class", "no type arguments"}):
            return ""  # the value itself may lack the declared class
        if any(word in sample.source for word in ("Any", "Literal", "sentinel")):
            return ""  # an inbox checks only classes, so such a type may accept the stranger
        return change_of(sample, await system.run_free(received(declared, sample.module.make())))

    async with ActorSystem() as system:
        yield Route(send)


@asynccontextmanager
async def text_topics():
    """Faust writes a string as JSON. A reader with `value_type=str` may set that aside."""
    broker = MemoryBroker(encode=True)
    app = App("reader", broker=broker)
    producer = App("producer", broker=broker)
    records = producer.topic("names", value_type=bytes, partitions=1)
    names = asyncio.Queue()

    @app.agent(app.topic("names", value_type=str, partitions=1))
    async def read(stream):
        async for name in stream:
            names.put_nowait(name)

    async def send(sample):
        await records.send(value=json.dumps(sample.module.make()).encode())
        await records.send(value=b"end")
        changes = []
        while (name := await names.get()) != "end":
            changes.append(change_of(sample, name))
        return "".join(changes)

    async with app, producer:
        yield Route(send)


class Echo(Actor):
    def on_receive(self, message):
        return message.value


@asynccontextmanager
async def redis_mailboxes(url):
    """The value is the field of a message, and then the reply."""

    async def send(sample):
        declared = sample.module.Declared
        bases = (Message[declared],)
        name = sample.module.__name__
        sent = make_dataclass("Sent", [("value", declared)], bases=bases, module=name)
        mailbox = RedisMailbox(url, f"arrivals-{id(sent)}")
        async with ActorSystem("web") as web, ActorSystem("shop", codec=Codec(sent)) as shop:
            await shop.spawn(Echo, mailbox=mailbox)
            echo = await web.get_actor(mailbox.address)
            reply = await echo.ask(sent(sample.module.make()), timeout=60)
        return change_of(sample, reply, is_plain_json=True)

    yield Route(send, REFUSED_IN_PLAIN_JSON)


class Receiver(Actor):
    """Defines each sample again in its own process, as an import would."""

    @actormethod
    def load(self, seed: int) -> None:
        self.sample = sample_of(seed)
        in_next_process(self.sample)

    @actormethod
    def check(self, value: Any) -> tuple[str, Any]:
        return change_of(self.sample, value), self.sample.module.make()


@asynccontextmanager
async def hosts():
    """The host compares the value that it gets, and its home the value of the reply."""

    async def send(sample):
        await receiver.ask(Receiver.load(sample.seed))
        change, reply = await receiver.ask(Receiver.check(sample.module.make()))
        return change or change_of(sample, reply)

    async with ActorSystem(dispatchers={"far": ProcessHosts(1)}) as system:
        receiver = await system.spawn(Receiver, dispatcher="far")
        yield Route(send, REFUSED_BY_HOSTS)


async def main(name, first_seed, end_seed):
    drawn = samples(range(int(first_seed), int(end_seed)))
    routes = {"store": STORE, "topic": TOPIC, "table": TABLE}
    if name in routes:
        faults = await faults_of(routes[name], drawn)
    else:
        async with inboxes() if name == "inbox" else hosts() as route:
            faults = await faults_of(route, drawn)
    kinds = {}
    for fault in faults:
        kinds.setdefault(re.sub(r"\[.*|\d+", "", fault.text)[:50], []).append(fault)
    for alike in kinds.values():
        print(f"### {len(alike)} like {alike[0]!r}")  # noqa: T201


if __name__ == "__main__":
    logging.disable()
    asyncio.run(main(*sys.argv[1:]))
