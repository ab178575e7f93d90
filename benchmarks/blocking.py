"""Actors with `dispatcher="thread"`: the time of messages, also against pykka, and their memory."""

import asyncio
import gc
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from importlib import import_module
from typing import Any, Final, NamedTuple

from benchmarks.actors import CountingBlocking, Get, Handled, PlainState
from benchmarks.asks import one_by_one
from benchmarks.durable import in_a_loop, in_a_process
from benchmarks.measuring import Case, Effort, Row, at_most, compare, overhead
from benchmarks.memory import resident
from effactor import Actor, ActorRef, ActorSystem, handler

TOPIC = "blocking"

ASK_BASELINE: Final = 1.4
ACTORS: Final = 3_000
MAX_BYTES: Final = 30_000

BASELINES: Final = {"a tell": 7.0, "an ask": 1.6, "8 threads that ask": 1.7, "a chain of two": 3.7}
"""How many times as long as with pykka."""


class Forwarding(Actor[Get], dispatcher="thread"):
    """The first actor of a chain of two."""

    def __init__(self, following: ActorRef[Any]) -> None:
        self.following = following

    @handler
    def get(self, message: Get) -> object:
        return self.following.ask_threadsafe(message).result()


class UsingContext(Actor[Get], dispatcher="thread"):
    """Its handler needs the event loop."""

    @handler
    def get(self, message: Get) -> int:
        self.context.cancel_timer("none")
        return message.number


class Side(NamedTuple):
    """How a plain thread sends a message with one library."""

    name: str
    tell: Callable[[Any], object]
    ask: Callable[[Any], Any]
    ask_chain: Callable[[Any], object]


async def rows(effort: Effort) -> list[Row]:
    ask = await ask_row(effort)
    memory: Row = in_a_process(in_a_loop, _memory_row, effort.size(ACTORS, tiny=30))
    return [ask, *await pykka_rows(effort), await context_row(effort), memory]


def _ask(ref: ActorRef[Any], message: object) -> Any:
    return ref.ask_threadsafe(message).result()


def _repeat(send: Callable[[Any], object], times: int) -> None:
    message = Get(1)
    for _ in range(times):
        send(message)


def _cases(effort: Effort, side: Side) -> dict[str, Case]:
    tells = effort.times(10_000)
    asks = effort.times(200)

    def tell_all() -> None:
        _repeat(side.tell, tells)
        side.ask(Handled())

    def ask_in_threads() -> None:
        with ThreadPoolExecutor(8) as threads:
            list(threads.map(partial(_repeat, side.ask), [asks] * 8))

    async def handled() -> int:
        return int(await asyncio.to_thread(side.ask, Handled()))

    def case(operations: int, work: Callable[[], None]) -> Case:
        return Case(side.name, operations, partial(asyncio.to_thread, work), handled)

    return {
        "a tell": case(tells, tell_all),
        "an ask": case(8 * asks, partial(_repeat, side.ask, 8 * asks)),
        "8 threads that ask": case(8 * asks, ask_in_threads),
        "a chain of two": case(2 * asks, partial(_repeat, side.ask_chain, 2 * asks)),
    }


async def pykka_rows(effort: Effort) -> list[Row]:
    """Let plain threads send to actors that each have a thread."""
    with_pykka: Any = import_module("benchmarks.with_pykka")  # only this function needs pykka
    made: list[Row] = []
    async with ActorSystem(TOPIC) as system, with_pykka.Pykka():
        last = await system.spawn(CountingBlocking)
        first = await system.spawn(partial(Forwarding, last))
        our_side = Side("effactor", last.tell_threadsafe, partial(_ask, last), partial(_ask, first))
        their_last = with_pykka.Counting.start()
        their_first = with_pykka.Forwarding.start(their_last)
        ours = _cases(effort, our_side)
        theirs = _cases(effort, Side("pykka", their_last.tell, their_last.ask, their_first.ask))
        for what, baseline in BASELINES.items():
            measured = await compare(effort, ours[what], theirs[what])
            made.append(overhead(TOPIC, f"pykka: {what}", measured, "effactor", "pykka", baseline))
    return made


async def context_row(effort: Effort) -> Row:
    """Compare a handler that uses its context with one that does not."""
    asks = effort.times(500)
    async with ActorSystem(TOPIC) as system:
        using = await system.spawn(UsingContext)
        plain = await system.spawn(CountingBlocking)
        measured = await compare(
            effort,
            Case("context", asks, partial(one_by_one, using.ask, Get(1), asks)),
            Case("plain", asks, partial(one_by_one, plain.ask, Get(1), asks)),
        )
    return overhead(TOPIC, "a handler that uses its context", measured, "context", "plain")


async def ask_row(effort: Effort) -> Row:
    """Compare an ask with the bare trip to a thread and back, which it cannot avoid."""
    asks = effort.times(2000)
    loop = asyncio.get_running_loop()
    with ThreadPoolExecutor(1) as executor:
        in_executor = partial(loop.run_in_executor, executor, PlainState().get)
        async with ActorSystem(TOPIC) as system:
            ref = await system.spawn(CountingBlocking)
            measured = await compare(
                effort,
                Case("actor", asks, partial(one_by_one, ref.ask, Get(1), asks)),
                Case("executor", asks, partial(one_by_one, in_executor, Get(1), asks)),
            )
    what = "an ask, against run_in_executor"
    return overhead(TOPIC, what, measured, "actor", "executor", ASK_BASELINE)


async def _memory_row(count: int) -> Row:
    """Measure the resident set, because tracemalloc does not see the stack of a thread."""
    async with ActorSystem(TOPIC) as system:
        first = await system.spawn(CountingBlocking)
        await first.ask(Get(1))
        gc.collect()
        before = resident()
        refs = [await system.spawn(CountingBlocking) for _ in range(count)]
        for ref in refs:
            await ref.ask(Get(1))
        gc.collect()
        after = resident()
        # Now all of them work at the same time.
        handled = await asyncio.gather(*[ref.ask(Handled()) for ref in refs])
    return Row(
        TOPIC,
        "an idle actor, with its thread and the user's object",
        (after - before) / count,
        "bytes",
        f"of the resident set; {count:,} actors",
        at_most(MAX_BYTES),
        lost=sum(abs(each - 1) for each in handled),
    )
