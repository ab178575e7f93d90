"""A grant through an inbox, against a grant through a signal.

One run asks an actor for a device, and waits until the actor has sent one, many times in a row.
With an inbox, each grant opens a new inbox. With a signal, all grants use one name, and the actor
knows how to reach the run. SQLite syncs each commit.
"""

from collections.abc import Awaitable, Callable
from dataclasses import replace
from functools import partial
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from benchmarks.durable import MILLI
from benchmarks.measuring import Case, Effort, Row, compare, overhead
from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    AskFailed,
    Do,
    MessageTo,
    actormethod,
    free_ask,
    free_inbox,
    free_wait_for_signal,
    program,
)
from effactor.durable import Durable
from effactor.programs import step_key

TOPIC = "inboxes"

LIVE_GRANTS: Final = 5000
DURABLE_GRANTS: Final = 100
DEVICE: Final = "phone"


class Pool(Actor[MessageTo["Pool"]]):
    def __init__(self, signal: Callable[[str], Awaitable[object]]) -> None:
        self._signal = signal

    @actormethod
    async def tell_inbox(self, waiter: ActorRef[str]) -> None:
        await waiter.tell(DEVICE)

    @actormethod
    async def signal_run(self, run: str) -> None:
        await self._signal(run)


class PersistentPool(Pool, persistent="pool"):
    grants = 0

    def save_state(self) -> int:
        return self.grants

    def load_state(self, state: int) -> None:
        self.grants = state


@program
def through_inboxes(pool: ActorRef[MessageTo[Pool]], grants: int) -> Do[None, AskFailed]:
    for _ in range(grants):
        inbox = yield from free_inbox(str)
        yield from free_ask(pool, Pool.tell_inbox(inbox.ref))
        yield from inbox.receive()


@program
def through_signals(pool: ActorRef[MessageTo[Pool]], grants: int, run: str) -> Do[None, AskFailed]:
    for _ in range(grants):
        yield from free_ask(pool, Pool.signal_run(run))
        yield from free_wait_for_signal("granted")


async def rows(effort: Effort) -> list[Row]:
    return [
        await _live(effort),
        await _on_sqlite(effort, Pool, "SQLite", baseline=1.2),
        await _on_sqlite(effort, PersistentPool, "SQLite, outbox", baseline=1.2),
    ]


async def _live(effort: Effort) -> Row:
    grants = effort.times(LIVE_GRANTS)
    async with ActorSystem() as system:
        pool = await system.spawn(partial(Pool, lambda _: system.signal("granted", DEVICE)))
        comparison = await compare(
            effort,
            Case("inbox", grants, lambda: system.run_free(through_inboxes(pool, grants))),
            Case("signal", grants, lambda: system.run_free(through_signals(pool, grants, ""))),
        )
    what = "a grant, inbox against signal, live"
    return overhead(TOPIC, what, comparison, "inbox", "signal", baseline=2.3)


async def _on_sqlite(effort: Effort, actor: type[Pool], label: str, baseline: float) -> Row:
    grants = effort.size(DURABLE_GRANTS, tiny=2)
    ids = map(str, count())
    pool = ActorRef[MessageTo[Pool]].at("/pool")

    async def signal(run: str) -> None:
        await durable.signal(run, "granted", DEVICE, key=step_key())

    async def with_inboxes() -> None:
        await durable.run(through_inboxes(pool, grants), id=next(ids))

    async def with_signals() -> None:
        run = next(ids)
        await durable.run(through_signals(pool, grants, run), id=run)

    with TemporaryDirectory(prefix=".bench-", dir=".") as folder:
        file = Path(folder, "runs.db")
        async with (
            ActorSystem() as system,
            Durable(system, file, [through_inboxes, through_signals]) as durable,
        ):
            await system.spawn(partial(actor, signal), "pool")
            comparison = await compare(
                effort, Case("inbox", grants, with_inboxes), Case("signal", grants, with_signals)
            )
    what = f"a grant, inbox against signal, {label}"
    row = overhead(TOPIC, what, comparison, "inbox", "signal", baseline)
    times = " against ".join(f"{each * MILLI:.2g} ms" for each in comparison.medians().values())
    return replace(row, detail=times + comparison.spread("inbox", "signal"))
