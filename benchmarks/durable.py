"""Durable workflows and persistent actors on SQLite, and DBOS on SQLite; both with full sync.

A step calls a function that does nothing, and the start and the end of a run are included. Steps
wait for the disk, so their rates are by the clock. Their targets are counts of calls, and ratios of
processor time. Of the two forms of DBOS, `def` and `async def`, the cheaper one counts. The *floor*
is what no durable step can avoid: one row, appended and committed with the same durability. The
files are in the current folder, because the folder for temporary files may be in memory.
"""

import asyncio
import gc
import io
import logging
import multiprocessing
import sqlite3
import time
from collections.abc import Awaitable, Callable, Mapping
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import ExitStack, closing, redirect_stderr, redirect_stdout, suppress
from dataclasses import dataclass
from functools import partial
from importlib import import_module
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final, override

from benchmarks.call_counts import CallCounter, Calls
from benchmarks.measuring import (
    RATIO_MARGIN,
    TIME_MARGIN,
    Comparison,
    Effort,
    Row,
    at_least,
    at_most,
)
from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    Message,
    Succeeded,
    Timeout,
    free_call,
    free_wait_for_signal,
    handler,
    program,
)
from effactor.cli._main import main as command
from effactor.coordination import Limit
from effactor.durable import Durable
from effactor.testing import crash_sweep

TOPIC = "durable"

MILLI: Final = 1e3
WEEK: Final = 7 * 86_400
OURS: Final = "effactor"
FLOOR: Final = "floor"
COUNTED_STEPS: Final = 200
CREATE_FLOOR: Final = "CREATE TABLE floor (n INTEGER PRIMARY KEY, body TEXT)"
FLOOR_BODY: Final = "x" * 250  # about as long as the event of a step
MAILS: Final = Limit("mails", 2)


def nothing(number: int) -> int:
    return number


@program
def counting(steps: int) -> Do[int]:
    for number in range(steps):
        yield from free_call(nothing, number)
    return steps


def raising(number: int) -> int:
    raise KeyError(number)


@program
def catching(steps: int) -> Do[int]:
    for number in range(steps):
        with suppress(KeyError):
            yield from free_call(raising, number)
    return steps


class Mailer:
    """It raises until it is mended, and notes how many mails it has had at once."""

    def __init__(self) -> None:
        self.is_mended = False
        self.at_once = 0
        self.most_at_once = 0

    async def render(self) -> None:
        if not self.is_mended:
            raise KeyError("template")

    async def send(self) -> None:
        self.at_once += 1
        self.most_at_once = max(self.most_at_once, self.at_once)
        await asyncio.sleep(0.001)
        self.at_once -= 1


@program
def mail(mailer: Mailer) -> Do[None]:
    yield from free_call(mailer.render)
    yield from MAILS.with_permit(free_call(mailer.send))


@program
def approval(steps: int) -> Do[Any, Timeout]:
    yield from counting(steps)
    return (yield from free_wait_for_signal("approved").timeout(WEEK))


@dataclass(frozen=True)
class Charge(Message[int]):
    cents: int


class Card(Actor[Charge], persistent="card"):
    spent = 0

    @handler
    def charge(self, message: Charge) -> int:
        self.spent += message.cents
        return self.spent

    @override
    def save_state(self) -> int:
        return self.spent

    @override
    def load_state(self, state: int) -> None:
        self.spent = state


async def rows(effort: Effort) -> list[Row]:
    with TemporaryDirectory(prefix=".bench-", dir=".") as name:
        folder = Path(name)
        return [
            *_calls(folder),
            *await _steps(effort, folder),
            *await _caught(effort, folder / "caught.db"),
            await _resume_all(effort, folder / "stuck.db"),
            await _replay(effort, folder / "replay.db"),
            await _longest_hold(effort, folder / "long.db"),
            in_a_process(_sweep, effort.size(100, tiny=2)),
            *await _messages(effort, folder / "actors.db"),
        ]


async def timed(
    repetitions: int,
    operations: int,
    ways: Mapping[str, Callable[[], Awaitable[object]]],
    *,
    warm_up: bool = True,
) -> tuple[Comparison, Comparison]:
    """Measure as `compare` does; return the times by the clock, and the processor times."""
    clock, processor = (Comparison({name: [] for name in ways}, {}) for _ in range(2))
    for repetition in range(not warm_up, repetitions + 1):
        for name, way in ways.items():
            gc.collect()
            began = time.perf_counter()
            used = time.process_time()
            await way()
            if repetition:
                clock.samples[name].append((time.perf_counter() - began) / operations)
                processor.samples[name].append((time.process_time() - used) / operations)
    return clock, processor


async def calls_of_step(store: Path | str) -> Calls:
    """Count the calls of a step. Use a process of its own."""
    counter = CallCounter()
    async with ActorSystem() as system, Durable(system, store, [counting]) as durable:
        await durable.run(counting(20), id="warm")
        run = durable.run(counting(COUNTED_STEPS), id="counted")
        return await counter.count(run, COUNTED_STEPS)


async def _calls_of_replayed_step(path: Path) -> Calls:
    runs = 5
    await _start_waiting(path, runs, COUNTED_STEPS)
    counter = CallCounter()
    async with ActorSystem() as system:
        check = Durable(system, path, [approval]).check
        await check()
        return await counter.count(check(), runs * COUNTED_STEPS)


def _calls(folder: Path) -> list[Row]:
    step: Calls = in_a_process(in_a_loop, calls_of_step, folder / "counted.db")
    replayed: Calls = in_a_process(in_a_loop, _calls_of_replayed_step, folder / "replayed.db")
    return [
        step.row(TOPIC, f"a step, in one run of {COUNTED_STEPS}", 573),
        replayed.row(TOPIC, f"a replayed step, in runs of {COUNTED_STEPS}", 136),
    ]


def _open_floor(path: Path) -> sqlite3.Connection:
    """Open a file with the settings of our store, on which each statement commits."""
    connection = sqlite3.connect(path, isolation_level=None)
    connection.execute("PRAGMA journal_mode = WAL")
    connection.execute("PRAGMA synchronous = FULL")
    connection.execute("PRAGMA fullfsync = ON")
    connection.execute(CREATE_FLOOR)
    return connection


async def _append(connection: sqlite3.Connection, number_of_rows: int) -> None:
    for _ in range(number_of_rows):
        connection.execute("INSERT INTO floor (body) VALUES (?)", [FLOOR_BODY])


async def _steps(effort: Effort, folder: Path) -> list[Row]:
    ids = map(str, count())
    made: list[Row] = []
    async with ActorSystem() as system, Durable(system, folder / "runs.db", [counting]) as durable:
        with ExitStack() as exits:
            launched = import_module("benchmarks.with_dbos").launched
            forms: dict[str, Callable[[int], Awaitable[int]]]
            forms = exits.enter_context(launched(folder / "dbos.db"))

            async def ours(steps: int) -> int:
                return await durable.run(counting(steps), id=next(ids))

            sides = {OURS: ours, **forms}
            floor = exits.enter_context(closing(_open_floor(folder / "floor.db")))
            for what, runs, steps, baseline in (
                ("one run of 40 steps", 1, effort.size(40, tiny=2), 2.4),
                ("100 concurrent runs of 3 steps", effort.size(100, tiny=2), 3, 6.4),
            ):
                ways = {name: partial(at_once, run, runs, steps) for name, run in sides.items()}
                _, trial = await timed(1, runs * steps, ways, warm_up=runs == 1)
                best = min(forms, key=trial.seconds)
                append = partial(_append, floor, runs * steps)
                chosen = {OURS: ways[OURS], FLOOR: append, best: ways[best]}
                # DBOS takes seconds for 100 runs.
                repetitions = effort.repetitions if runs == 1 else effort.times(5)
                clock, processor = await timed(repetitions, runs * steps, chosen, warm_up=False)
                used = {name: f"{s * MILLI:.2g} ms" for name, s in processor.medians().items()}
                rates = {name: 1 / seconds for name, seconds in clock.medians().items()}
                detail = f"{used[OURS]} of CPU a step; floor: {rates[FLOOR]:,.0f}/s, {used[FLOOR]}"
                made.append(Row(TOPIC, what, rates[OURS], "steps/s", detail))
                ratio = processor.ratio(best, OURS)
                detail = f"by CPU, against {used[best]}, at {rates[best]:.0f} steps/s; {best}"
                detail += processor.spread(best, OURS)
                target = at_least(baseline, RATIO_MARGIN)
                made.append(Row(TOPIC, f"DBOS: {what}", ratio, "x", detail, target))
    return made


async def _caught(effort: Effort, path: Path) -> list[Row]:
    ids = map(str, count())
    made: list[Row] = []
    async with ActorSystem() as system, Durable(system, path, [counting, catching]) as durable:

        async def run(function: Callable[[int], Any], steps: int) -> None:
            await durable.run(function(steps), id=next(ids))

        for steps in (40, effort.times(2_000)):
            ways = {"plain": partial(run, counting, steps), "caught": partial(run, catching, steps)}
            _, processor = await timed(effort.times(5), steps, ways)
            what = f"a step that raises and is caught, against a plain one, in a run of {steps:,}"
            detail = f"a plain step has {processor.seconds('plain') * MILLI:.2g} ms of CPU"
            ratio = processor.ratio("caught", "plain")
            detail += processor.spread("caught", "plain")
            made.append(Row(TOPIC, what, ratio, "x", detail, at_most(1.3, RATIO_MARGIN)))
    return made


async def _resume_all(effort: Effort, path: Path) -> Row:
    """Measure from one command to the end of the last run."""
    ids = [f"mail-{number}" for number in range(max(2, effort.times(1_000)))]
    mailer = Mailer()
    async with (
        ActorSystem() as system,
        Durable(system, path, [mail], shared={"mailer": mailer}) as durable,
    ):
        logging.disable(logging.ERROR)
        try:
            runs = (durable.run(mail(mailer), id=run) for run in ids)
            await asyncio.gather(*runs, return_exceptions=True)
        finally:
            logging.disable(logging.NOTSET)
        mailer.is_mended = True
        used = time.process_time()
        arguments = ["runs", "resume", str(path), ids[0], "--all", "--yes"]
        with (
            ThreadPoolExecutor(1) as thread,  # DBOS has shut down the loop's default executor
            redirect_stdout(io.StringIO()),
            redirect_stderr(io.StringIO()),
        ):
            await asyncio.get_running_loop().run_in_executor(thread, command, arguments)
        await asyncio.gather(*map(durable.result, ids))
        seconds = time.process_time() - used
    if mailer.most_at_once > MAILS.size:
        raise AssertionError(f"{mailer.most_at_once} mails were sent at once")
    detail = f"of CPU, with the command; at most {mailer.most_at_once} at once, of a limit of 2"
    return Row(TOPIC, f"resume {len(ids):,} stuck runs", seconds, "s", detail)


async def at_once(run: Callable[[int], Awaitable[int]], runs: int, steps: int) -> None:
    if await asyncio.gather(*(run(steps) for _ in range(runs))) != [steps] * runs:
        raise AssertionError("a run has a wrong result")


async def _start_waiting(path: Path, runs: int, steps: int) -> None:
    async with ActorSystem() as system, Durable(system, path, [approval]) as durable:
        await asyncio.gather(*(durable.start(approval(steps), id=str(n)) for n in range(runs)))
        await _until_all_wait(durable, runs)


async def _until_all_wait(durable: Durable, runs: int) -> None:
    """Wait until the runs are at their signal. They take turns in the order of their starts."""
    while "approved" not in str((await durable.status(str(runs - 1))).waits):  # noqa: ASYNC110
        await asyncio.sleep(0.01)


async def _replay(effort: Effort, path: Path) -> Row:
    runs = effort.times(50)
    steps = 200
    await _start_waiting(path, runs, steps)
    async with ActorSystem() as system:
        check = Durable(system, path, [approval]).check
        _, processor = await timed(effort.repetitions, runs * steps, {OURS: check})
    detail = f"{runs} runs of {steps} steps, read from the file"
    return Row(TOPIC, "replay", 1 / processor.seconds(OURS), "steps/s", detail)


async def _longest_hold(effort: Effort, path: Path) -> Row:
    """Measure how late a ticker comes while a new process resumes one long run."""
    steps = effort.times(10_000)
    await _start_waiting(path, 1, steps)
    holds: list[float] = []

    async def tick() -> None:
        while True:
            began = time.perf_counter()
            await asyncio.sleep(0)
            holds.append(time.perf_counter() - began)

    async with ActorSystem() as system, Durable(system, path, [approval]) as durable:
        ticker = asyncio.create_task(tick())
        await durable.signal("0", "approved")
        await durable.result("0")
        ticker.cancel()
    what = "replay: longest hold of the event loop"
    return Row(TOPIC, what, max(holds) * MILLI, "ms", f"{steps:,} steps", at_most(30, TIME_MARGIN))


def in_a_process(function: Callable[..., Any], *arguments: object) -> Any:
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as process:
        return process.submit(function, *arguments).result()


def in_a_loop(function: Callable[..., Any], *arguments: object) -> Any:
    return asyncio.run(function(*arguments))


def _sweep(steps: int) -> Row:
    def check(outcome: object) -> bool:
        return outcome == Succeeded(steps)

    began = time.process_time()
    verdict = crash_sweep(counting(steps), check)
    seconds = time.process_time() - began
    if not verdict.ok:
        raise AssertionError(str(verdict))
    detail = f"{verdict.runs} runs"
    target = at_most(13, TIME_MARGIN)
    return Row(TOPIC, f"crash_sweep of {steps} steps", seconds, "s", detail, target)


async def _messages(effort: Effort, path: Path) -> list[Row]:
    made: list[Row] = []
    async with ActorSystem(store=path) as system:
        for what, actors, each in (
            ("ask a persistent actor", 1, effort.times(200)),
            ("ask 100 persistent actors at the same time", 100, effort.times(20)),
        ):
            cards = [await system.spawn(Card, f"card-{actors}-{n}") for n in range(actors)]
            clock, processor = await timed(
                effort.repetitions, actors * each, {OURS: partial(_charge, cards, each)}
            )
            detail = f"{processor.seconds(OURS) * MILLI:.2g} ms of CPU an ask"
            made.append(Row(TOPIC, what, 1 / clock.seconds(OURS), "asks/s", detail))
        made.append(await _waiting_askers(effort, await system.spawn(Card, "busy")))
    return made


async def _waiting_askers(effort: Effort, card: ActorRef[Charge]) -> Row:
    """Compare askers whose messages share a commit with one whose messages each have their own."""
    askers = 100
    each = effort.times(10)
    ways = {
        "one": partial(_charge, [card], askers * each),
        "many": partial(_charge, [card] * askers, each),
    }
    clock, _processor = await timed(effort.repetitions, askers * each, ways)
    what = f"one persistent actor with {askers} askers, against one asker"
    detail = f"{1 / clock.seconds('many'):,.0f} asks/s"
    target = at_least(5100 / 700, RATIO_MARGIN)
    return Row(TOPIC, what, clock.ratio("one", "many"), "x", detail, target)


async def _charge(cards: list[ActorRef[Charge]], times: int) -> None:
    async def charge(card: ActorRef[Charge]) -> None:
        for _ in range(times):
            await card.ask(Charge(1))

    await asyncio.gather(*map(charge, cards))
