"""Random correct steps are never stopped, wherever they crash, and make each call under one key.

A correct step makes the same calls in each attempt. Its pauses differ between attempts, so its
concurrent tasks come to their checkpoints in other orders. All checkpoints share two names, so that
a new call nearly always has a stored call of its name.

The same steps become wrong if some of their calls get other arguments in each attempt. Such a call
is never made under a second key, until an operator resumes the run.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from itertools import count
from random import Random
from typing import Any, NamedTuple

import pytest
from durable.every_engine import on_engines
from effort import SEED, sample, scaled
from lives import DAY, BusyError, Engine, as_main
from waiting import until

from effactor import Actor, Program, free_ask, free_call, gather
from effactor.agents import AgentActor, Task
from effactor.errors import RunStuck
from effactor.interpreters import Simulation, simulate
from effactor.programs import checkpoint, step_key
from effactor.testing import crash_sweep
from effactor_interpreters.runtime.system.current_system import current_system
from effactor_interpreters.runtime.system.run_free import run_free as run_in_system

type RunFree = Callable[[Program[Any, Any]], Awaitable[object]]

CALLS = ("call", "call", "call", "equal call", "caught error", "error", "late call")
GROUPS = ("sequence", "nested", "task", "gather", "background", "any order", "thread", "fibers")
RETRIES = 50


class Node(NamedTuple):
    """A part of a step: one of `CALLS`, or one of `GROUPS` with two children."""

    kind: str
    name: str
    number: int
    children: tuple[Node, ...] = ()

    def plain_calls(self) -> list[int]:
        """List the calls of the kind "call" that a repetition comes to: those in no checkpoint."""
        if self.kind == "nested":
            return []
        own = [self.number] if self.kind == "call" else []
        return own + [number for child in self.children for number in child.plain_calls()]

    def payments(self) -> list[int]:
        if self.children:
            return [number for child in self.children for number in child.payments()]
        return [0 if self.kind == "equal call" else self.number]


def draw_node(random: Random, numbers: Iterator[int], depth: int, groups: Sequence[str]) -> Node:
    name = random.choice(("model", "model", "tool"))
    if depth == 0 or (depth == 1 and random.random() < 0.5):
        return Node(random.choice(CALLS), name, next(numbers))
    children = tuple(draw_node(random, numbers, depth - 1, groups) for _ in range(2))
    return Node(random.choice(groups), name, next(numbers), children)


@dataclass
class Outside:
    """What survives a process.

    Attributes:
        step: What the step does.
        pauses: Draws the pauses, which therefore differ between attempts.
        paid: The number of the call that each key was used for.
        failed: The calls that have already had their one failure.
        pauses_left: After how many pauses the process freezes; None if it never does.
        frozen: What the tasks of a frozen process wait for.
        changed: The calls that get another argument in each attempt.
    """

    step: Node
    pauses: Random
    paid: dict[str, int] = field(default_factory=dict[str, int])
    failed: set[int] = field(default_factory=set[int])
    pauses_left: int | None = None
    frozen: list[asyncio.Future[None]] = field(default_factory=list[asyncio.Future[None]])
    changed: list[int] = field(default_factory=list[int])

    def reset(self, seed: str, depth: int, groups: Sequence[str]) -> None:
        random = Random(seed)
        vars(self).update(vars(Outside(draw_node(random, count(1), depth, groups), random)))

    def has_paid_each_once(self) -> bool:
        return sorted(self.paid.values()) == sorted(self.step.payments())


OUTSIDE = Outside(Node("call", "", 0), Random(0))


async def pause() -> None:
    if OUTSIDE.pauses_left == 0:
        OUTSIDE.frozen.append(asyncio.get_running_loop().create_future())
        await OUTSIDE.frozen[-1]
    if OUTSIDE.pauses_left is not None:
        OUTSIDE.pauses_left -= 1
    await asyncio.sleep(OUTSIDE.pauses.choice((0, 0.001, 0.01)))


async def pay(number: int, *_references: float) -> None:
    OUTSIDE.paid[step_key()] = number
    await pause()


async def decline(number: int) -> None:
    await pay(number)
    raise LookupError(number)


async def fail_once(number: int) -> None:
    await pay(number)
    if number not in OUTSIDE.failed:
        OUTSIDE.failed.add(number)
        raise BusyError(number)


async def make_call(node: Node) -> None:
    match node.kind:
        case "call" if node.number in OUTSIDE.changed:
            await checkpoint(node.name, pay, node.number, OUTSIDE.pauses.random())
        case "call":
            await checkpoint(node.name, pay, node.number)
        case "equal call":
            await checkpoint(node.name, pay, 0)
        case "caught error":
            with suppress(LookupError):
                await checkpoint(node.name, decline, node.number)
        case "error":
            try:
                await checkpoint(node.name, fail_once, node.number)
            except BusyError:
                await checkpoint("model", str, f"{node.number} has failed")
                raise
        case _:
            with suppress(TimeoutError):
                async with asyncio.timeout(None) as limit:
                    await checkpoint(node.name, partial(time_out_once, limit), node.number)


async def time_out_once(limit: asyncio.Timeout, number: int) -> None:
    """Let the timeout around this checkpoint expire, in the first call only."""
    OUTSIDE.paid[step_key()] = number
    if number not in OUTSIDE.failed:
        OUTSIDE.failed.add(number)
        limit.reschedule(asyncio.get_running_loop().time())
        await asyncio.sleep(DAY)


async def perform(run_free: RunFree, node: Node) -> None:
    await pause()
    if not node.children:
        await make_call(node)
        return
    first, second = (partial(perform, run_free, child) for child in node.children)

    async def in_sequence(_number: int = 0) -> None:
        await first()
        await second()

    match node.kind:
        case "sequence":
            await in_sequence()
        case "nested":
            await checkpoint(node.name, in_sequence, node.number)
        case "task":
            await asyncio.create_task(first())
            await asyncio.gather(second())
        case "gather":
            for outcome in await asyncio.gather(first(), second(), return_exceptions=True):
                if outcome is not None:
                    raise outcome
        case "background":
            async with asyncio.TaskGroup() as group:
                background = group.create_task(first())
                await second()
                await background
        case "any order":
            async with asyncio.TaskGroup() as group:
                tasks = [group.create_task(first()), group.create_task(second())]
                for task in OUTSIDE.pauses.sample(tasks, 2):
                    await task
        case "thread":
            await beside_a_thread(first, second)
        case _:
            await run_free(gather([free_call(first), free_call(second)]))


async def beside_a_thread(first: Callable[[], Any], second: Callable[[], Any]) -> None:
    """Let a thread hand *first* to the event loop, while this task runs *second*."""
    loop = asyncio.get_running_loop()
    errors: list[Exception] = []

    async def keep_error() -> None:
        try:
            await first()
        except Exception as error:  # after a cancellation, nobody would retrieve it
            errors.append(error)

    handed = await asyncio.to_thread(lambda: asyncio.run_coroutine_threadsafe(keep_error(), loop))
    try:
        await second()
        await asyncio.wrap_future(handed)
    finally:
        handed.cancel()
    if errors:
        raise errors[0]


class Worker(Actor[str]):
    async def on_receive(self, message: str) -> None:
        await perform(self.context.run_free, OUTSIDE.step)


class RetryingAgent(AgentActor[str, None]):
    retries = RETRIES

    async def execute(self, input: str) -> None:
        await perform(self.context.run_free, OUTSIDE.step)


async def function_of_step() -> None:
    await perform(partial(run_in_system, current_system("a test")), OUTSIDE.step)


MAINS = [
    as_main(free_call(function_of_step).refine(Exception).retry(RETRIES)),
    as_main(free_ask(Worker, "go", timeout=DAY).retry(RETRIES)),
    as_main(free_ask(RetryingAgent, Task("go"), timeout=DAY).map(bool)),
]


async def run_with_crashes(engine: Engine, seed: str) -> None:
    """Run a random step in up to four processes. All but the last end at a random pause."""
    random = Random(f"crashes {seed}")
    # With few kinds of groups in one step, each kind also occurs at the step's very first call.
    OUTSIDE.reset(seed, random.randint(1, 3), random.sample(GROUPS, random.randint(1, 4)))
    main = random.choice(MAINS)
    async with engine.outsider(main) as client:
        await client.start(main(), id=seed)
    for pauses in (random.randrange(2, 9), random.randrange(12), random.randrange(24), None):
        OUTSIDE.pauses_left = pauses
        async with engine.process(main) as durable:
            result = asyncio.ensure_future(durable.result(seed))
            await until(lambda: OUTSIDE.frozen or result.done())  # noqa: B023 - called at once
            has_ended = not result.cancel()
        while OUTSIDE.frozen:
            OUTSIDE.frozen.pop().cancel()
        if has_ended:
            result.result()
            break
    assert OUTSIDE.has_paid_each_once(), f"{seed}: {OUTSIDE}"


@pytest.mark.search
@pytest.mark.parametrize("batch", range(3))
def test_a_correct_step_is_never_stopped(batch: int) -> None:
    async def scenario(seed: str, sim: Simulation) -> None:
        sim.allow(BusyError, ExceptionGroup)  # the process may end before a sender gets them
        await run_with_crashes(Engine("shop.db", {}), seed)

    for number in range(sample(gate=6, campaign=60)):
        ended = simulate(partial(scenario, f"{SEED}-{batch}-{number}"), number, jitter=0)
        if ended.error is not None:
            raise ended.error


@on_engines("sqlite", "postgres", "temporal")
async def test_a_correct_step_is_never_stopped_on_a_real_engine(engine: Engine) -> None:
    for number in range(scaled(3)):
        await run_with_crashes(engine, f"{SEED}-{number}")


@pytest.mark.search
@pytest.mark.parametrize("main", MAINS, ids=["function", "handler", "agent"])
def test_a_correct_step_is_not_stopped_by_a_crash_at_any_point(main: Any) -> None:
    for number in range(scaled(1)):
        setup = partial(OUTSIDE.reset, f"{SEED}-{MAINS.index(main)}-{number}", 2, GROUPS)
        verdict = crash_sweep(
            main(), OUTSIDE.has_paid_each_once, setup=setup, max_downtime=0, cancel=False
        )
        assert verdict.ok, verdict


async def complete_and_fail_once() -> None:
    """Perform the step until all its calls are stored, and then let its attempt fail."""
    await function_of_step()
    if 0 not in OUTSIDE.failed:
        OUTSIDE.failed.add(0)
        OUTSIDE.changed = OUTSIDE.pauses.sample(OUTSIDE.step.plain_calls(), 1)
        raise BusyError


async def run_with_changed_call(engine: Engine, seed: str) -> None:
    """Repeat a random step with another argument in one of its stored calls."""
    random = Random(f"changes {seed}")
    for draw in count():
        groups = random.sample(GROUPS, random.randint(1, 4))
        OUTSIDE.reset(f"{seed}/{draw}", random.randint(1, 3), groups)
        if OUTSIDE.step.plain_calls():
            break
    main = as_main(free_call(complete_and_fail_once).refine(Exception).retry(RETRIES))
    async with engine.process(main) as durable:
        with pytest.raises(RunStuck, match="has not reached its stored checkpoints"):
            await durable.run(main(), id=seed)
        assert OUTSIDE.has_paid_each_once(), f"{seed}: {OUTSIDE}"
        await durable.resume(seed)
        await durable.result(seed)
    expected = OUTSIDE.step.payments() + OUTSIDE.changed
    assert sorted(OUTSIDE.paid.values()) == sorted(expected), f"{seed}: {OUTSIDE}"


@pytest.mark.search
def test_a_changed_call_is_made_again_only_after_a_resume() -> None:
    for number in range(sample(gate=6, campaign=40)):
        scenario = partial(run_with_changed_call, Engine("shop.db", {}), f"{SEED}-{number}")
        ended = simulate(scenario, number, jitter=0)
        if ended.error is not None:
            raise ended.error
