"""What coroutines and threads call. Each time is that of all calls of its row."""

import asyncio
import json
import sqlite3
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import closing
from dataclasses import asdict
from functools import partial
from itertools import count, islice
from pathlib import Path
from typing import Any, Final

from benchmarks import with_dbos, with_pykka
from benchmarks.actors import Awaited, CountingBlocking, Get, classic
from benchmarks.classic import stop_all
from benchmarks.combinators import repeated
from benchmarks.measuring import Effort, Row
from benchmarks.wide.features import RENAMES, Cart, Line, child, step, workflow
from benchmarks.wide.timing import Use, row
from effactor import ActorSystem, virtual
from effactor.actors import pool
from effactor.durable import Durable, DurableClient
from effactor.streams import stream_of

_MESSAGE: Final = Get(1)
_LARGE: Final = 1000


def _sizes(effort: Effort, large: int = _LARGE) -> tuple[int, ...]:
    return effort.size((1, large), tiny=(1,))


async def _ask_at_once(actor: Any, size: int) -> None:
    await asyncio.gather(*[actor.ask(_MESSAGE) for _ in range(size)])


async def _tell(actor: Any, size: int) -> None:
    await repeated(size, partial(actor.tell, _MESSAGE))
    await actor.ask(_MESSAGE)


def _ask(actor: Any, size: int) -> Any:
    return repeated(size, partial(actor.ask, _MESSAGE))


async def _spawn_and_stop(system: ActorSystem, size: int) -> None:
    for ref in [await system.spawn(Awaited) for _ in range(size)]:
        await ref.stop()
        await ref.join()


async def _generate(size: int) -> list[str]:
    async def numbers() -> AsyncIterator[int]:
        for number in range(size):
            yield number

    return [str(number) async for number in numbers()]


async def _start_runs(system: ActorSystem, ids: Iterator[str], size: int) -> None:
    started = list(islice(ids, size))
    for each in started:
        await system.runs.start(child(1), id=each)
    for each in started:
        await system.runs.result(each)


async def _start_tasks(size: int) -> None:
    for task in [asyncio.create_task(step(1)) for _ in range(size)]:
        await task


async def of_coroutines(effort: Effort, _folder: Path) -> list[Row]:
    other = classic()
    ids = map(str, count())
    async with ActorSystem() as system:
        ref = await system.spawn(Awaited)
        workers = await system.spawn(pool(Awaited, 4))
        cases: dict[str, tuple[Callable[[int], Any], Callable[[int], Any]]] = {
            "ask": (partial(_ask, ref), partial(_ask, other)),
            "tell, then one ask": (partial(_tell, ref), partial(_tell, other)),
            "ask at once": (partial(_ask_at_once, ref), partial(_ask_at_once, other)),
            "ask a pool at once": (partial(_ask_at_once, workers), partial(_ask_at_once, other)),
            "spawn and stop": (
                partial(_spawn_and_stop, system),
                lambda size: stop_all([classic() for _ in range(size)]),
            ),
            "runs of system.runs": (partial(_start_runs, system, ids), _start_tasks),
            "items of a stream": (
                lambda size: system.run_free(stream_of(range(size)).map(str).to_list()),
                _generate,
            ),
        }
        rows = [
            await row(
                effort,
                "async methods",
                f"{name}, {size:,}",
                partial(ours, size),
                "asyncio",
                partial(theirs, size),
            )
            for name, (ours, theirs) in cases.items()
            for size in _sizes(effort)
        ]
    await stop_all([other])
    return rows


def _in_a_thread(size: int, call: Callable[[], object]) -> Use:
    def calls() -> None:
        for _ in range(size):
            call()

    return partial(asyncio.to_thread, calls)


async def of_threads(effort: Effort, folder: Path) -> list[Row]:
    other = classic()
    loop = asyncio.get_running_loop()
    ids = map(str, count())
    file = folder / "client.db"

    def on_loop(coroutine: Any) -> object:
        return asyncio.run_coroutine_threadsafe(coroutine, loop).result()

    async with (
        ActorSystem() as system,
        Durable(system, file, [workflow]),
        with_pykka.Pykka() as pykka,
    ):
        ref = await system.spawn(Awaited)
        blocking = await system.spawn(CountingBlocking)
        [of_pykka] = await pykka.start(1)
        client = DurableClient(file, [workflow])
        cases: dict[str, tuple[Callable[[], object], str, Callable[[], object]]] = {
            "block_on of an ask": (
                lambda: system.block_on(ref.ask(_MESSAGE)),
                "asyncio",
                lambda: on_loop(other.ask(_MESSAGE)),
            ),
            "block_on of a program": (
                lambda: system.block_on(system.run_free(workflow("free_call", 1))),
                "asyncio",
                lambda: on_loop(step(1)),
            ),
            "tell_threadsafe": (
                lambda: ref.tell_threadsafe(_MESSAGE),
                "asyncio",
                lambda: loop.call_soon_threadsafe(other.tell_nowait, _MESSAGE),
            ),
            "ask_threadsafe of a blocking actor": (
                lambda: blocking.ask_threadsafe(_MESSAGE).result(),
                "Pykka",
                lambda: of_pykka.ask(_MESSAGE),
            ),
        }
        rows = [
            await row(
                effort,
                "threads",
                f"{name}, {size:,}",
                _in_a_thread(size, ours),
                peer,
                _in_a_thread(size, theirs),
            )
            for name, (ours, peer, theirs) in cases.items()
            for size in _sizes(effort, 200)
        ]
        with with_dbos.launched(folder / "dbos-client.db") as of_dbos:
            run = _in_a_thread(1, lambda: client.run(workflow("free_call", 1), id=next(ids)))
            what = "DurableClient.run of one step"
            rows.append(await row(effort, "threads", what, run, "DBOS", partial(of_dbos["def"], 1)))
        await asyncio.to_thread(client.close)
    await stop_all([other])
    return rows


def age_states(file: Path) -> None:
    """Give the stored carts the name of a field that `RENAMES` replaces."""
    with closing(sqlite3.connect(file)) as connection, connection:
        update = "UPDATE actors SET state = replace(state, ?, ?)"
        connection.execute(update, ['"product":', '"article":'])


class _CartByHand:
    """Keeps a cart as JSON in one row, and syncs each commit, as effactor does."""

    def __init__(self, connection: sqlite3.Connection, size: int) -> None:
        self._connection = connection
        connection.execute("PRAGMA journal_mode = WAL")
        connection.execute("PRAGMA synchronous = FULL")
        connection.execute("CREATE TABLE carts (id PRIMARY KEY, lines)")
        self._save([Line(f"product {number}", 0) for number in range(size)])

    def _save(self, lines: list[Line]) -> None:
        text = json.dumps([asdict(line) for line in lines])
        with self._connection:
            self._connection.execute("REPLACE INTO carts VALUES ('ada', ?)", [text])

    async def read(self) -> list[Line]:
        [text] = self._connection.execute("SELECT lines FROM carts").fetchone()
        return [Line(**line) for line in json.loads(text)]

    async def add(self) -> None:
        lines = await self.read()
        lines[0].count += 1
        self._save(lines)


async def of_persistent_actors(effort: Effort, folder: Path) -> list[Row]:
    rows: list[Row] = []
    for size in _sizes(effort):
        rows += await _cart(effort, folder, size)
    return rows


async def _cart(effort: Effort, folder: Path, size: int) -> list[Row]:
    file = folder / f"cart-{size}.db"
    section = "persistent actors"
    cart = virtual(Cart, "ada")

    async def load_old_state() -> None:
        age_states(file)
        async with ActorSystem(store=file, renames=RENAMES) as system:
            await system.ask(cart, Cart.size())

    with closing(sqlite3.connect(folder / f"cart-{size}-by-hand.db")) as connection:
        other = _CartByHand(connection, size)
        async with ActorSystem(store=file) as system:
            await system.ask(cart, Cart.fill(size))
            rows = [
                await row(
                    effort,
                    section,
                    f"{name} a list of {size:,}",
                    partial(system.ask, cart, message),
                    "sqlite3",
                    theirs,
                )
                for name, message, theirs in (
                    ("change", Cart.add(), other.add),
                    ("read", Cart.size(), other.read),
                )
            ]
        what = f"a new system reads a list of {size:,}, with a rename"
        return [*rows, await row(effort, section, what, load_old_state, "sqlite3", other.add)]
