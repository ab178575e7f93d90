"""Give each border a value far beyond its limit, under a cap on memory and on CPU time.

It prints each border before the attempt, so the last line names one that hits a cap.
"""

import asyncio
import resource
import sys
from dataclasses import dataclass, field
from typing import Any

from effactor import (
    Actor,
    ActorSystem,
    SendOptions,
    actormethod,
    free_call,
    free_wait_for_signal,
    program,
)
from effactor.brokers import MemoryBroker
from effactor.durable import Durable
from effactor.errors import RunStuck, Unencodable
from effactor.middleware._repeats import Request
from effactor.programs import checkpoint
from effactor.topics import Codec, free_publish, topic


@dataclass(frozen=True)
class Pair:
    first: Any
    second: Any


@dataclass
class Cached:
    cache: Any = field(compare=False)


class Plain:
    def __init__(self, content):
        self.content = content


def doubled(join):
    value = "x"
    for _ in range(30):
        value = join(value, value)
    return value


VALUES = {
    "lists": doubled(lambda first, second: [first, second]),
    "tuples": doubled(lambda first, second: (first, second)),
    "dicts": doubled(lambda first, second: {"first": first, "second": second}),
    "numbered dicts": doubled(lambda first, second: {1: first, 2: second}),
    "objects": doubled(Pair),
    "texts": ["x" * 100_000] * 100_000,
    "bytes": [b"x" * 100_000] * 100_000,
    "integers": [10**4000] * 100_000,
    "rows": [[0] * 100_000] * 100_000,
}
NEWS = topic("news", Pair)


class Shelf(Actor, persistent="shelf"):
    item: Any = None

    def save_state(self):
        return self.item

    def load_state(self, state):
        self.item = state

    @actormethod
    def put(self, name: str) -> None:
        self.item = VALUES[name]

    @actormethod
    def read(self, name: str) -> Any:
        return VALUES[name]

    @actormethod
    def ignore(self, value: Any) -> str:
        return "ignored"


def value_named(name):
    return VALUES[name]


def ignore(_value):
    return None


def raise_with(name):
    error = ValueError("refused")
    error.payload = VALUES[name]
    raise error from OSError(VALUES[name])


async def save(name):
    await checkpoint("value", value_named, name)


@program
def wait(_subject=None):
    yield from free_wait_for_signal("go")


@program
def step_returns(name):
    yield from free_call(value_named, name)


@program
def step_gets(name):
    yield from free_call(ignore, VALUES[name])


@program
def step_saves(name):
    yield from free_call(save, name)


@program
def step_raises(name):
    try:
        yield from free_call(raise_with, name)
    except ValueError as error:
        return str(error)


async def refusal_of(awaitable):
    try:
        await awaitable
    except (Unencodable, RunStuck) as error:
        return str(error)
    return "accepted"


async def encode(codec, value):
    codec.encode(value)


async def main(store, name):
    programs = [wait, step_returns, step_gets, step_saves, step_raises]
    system = ActorSystem(broker=MemoryBroker(encode=True))
    async with system, Durable(system, store, programs) as durable:
        await durable.start(wait(), id="waiting")
        shelf = await system.spawn(Shelf, "shelf")
        borders = {
            "signal": lambda name: durable.signal("waiting", "go", VALUES[name]),
            "uncompared": lambda name: durable.signal("waiting", "go", Cached(VALUES[name])),
            "start": lambda name: durable.start(wait(VALUES[name]), id="never"),
            "result": lambda name: durable.run(step_returns(name), id=f"result {name}"),
            "argument": lambda name: durable.run(step_gets(name), id=f"argument {name}"),
            "checkpoint": lambda name: durable.run(step_saves(name), id=f"checkpoint {name}"),
            "state": lambda name: shelf.ask(Shelf.put(name)),
            "reply": lambda name: shelf.ask(Shelf.read(name), options=SendOptions(id=name)),
            "topic": lambda name: system.run_free(free_publish(NEWS, Pair(VALUES[name], None))),
            "codec": lambda name: encode(Codec(Pair), VALUES[name]),
            "uncompared in a codec": lambda name: encode(Codec(Cached), Cached(VALUES[name])),
            "message with an id": lambda name: shelf.ask(
                Shelf.ignore(VALUES[name]), options=SendOptions(id="ignore")
            ),
        }
        for border, attempt in borders.items():
            print(border, flush=True)  # noqa: T201
            text = await refusal_of(attempt(name))
            assert " MiB" in text, text
        print("exception", flush=True)  # noqa: T201
        assert await durable.run(step_raises(name), id="raises") == "refused"
        print("message", flush=True)  # noqa: T201
        assert await shelf.ask(Shelf.ignore(VALUES[name])) == "ignored"
        options = SendOptions(id="ignore")  # the refused message has not used it up
        assert await shelf.ask(Shelf.ignore(None), options=options) == "ignored"
        print("dedup", flush=True)  # noqa: T201
        Request([Cached(VALUES[name])])
        Request([Plain(VALUES[name])])


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_DATA, (600 << 20, 600 << 20))
    resource.setrlimit(resource.RLIMIT_CPU, (60, 60))
    asyncio.run(main(*sys.argv[1:]))
