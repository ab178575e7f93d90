"""Random runs charge accounts while an operator prunes, restarts the worker and resumes runs.

A model notes when each charge was first attempted, and when its run was done with it. It knows no
journal. After each `prune`, exactly the replies that the model expects must be left, and in the end
each account must have been charged once.
"""

import asyncio
import time
from collections import Counter
from collections.abc import Callable
from contextlib import AsyncExitStack
from dataclasses import dataclass, field
from datetime import datetime
from functools import partial
from random import Random
from typing import Any, Final, override

import pytest
from effort import SEED
from lives import BusyError, engine_of, process, run_in_orders

from effactor import (
    Actor,
    Do,
    Program,
    SendOptions,
    fail,
    free_ask,
    free_call,
    free_now,
    free_sleep,
    free_wait_for_signal,
    gather,
    program,
    recurs,
    spaced,
    virtual,
)
from effactor.coordination import Limit
from effactor.durable import Durable
from effactor.programs import Again, step_key
from effactor_interpreters.storage.transactions import execute

# The programs wait for whole periods. The operator acts a little later in each period, and spreads
# its actions over some seconds. So no two times that the oracle compares are nearly equal.
PERIOD: Final = 600
TICK: Final = PERIOD + 7
AGE: Final = PERIOD + 0.5
TICKS: Final = 40
COUNT: Final = "count"
ONE_AT_A_TIME: Final = Limit("provider", 1)


@dataclass
class Model:
    """What the runs have done. A charge is named after its run, as in "run 1/0.2.1"."""

    journal_began: dict[str, float] = field(default_factory=dict[str, float])
    first_attempts: dict[str, float] = field(default_factory=dict[str, float])
    attempts: Counter[str] = field(default_factory=Counter[str])
    done: set[str] = field(default_factory=set[str])

    def kept_since(self, run: str, *, is_stuck: bool) -> float:
        """Return the time from which *run* needs the replies."""
        if is_stuck:
            return self.journal_began[run]
        open_since = [
            at
            for name, at in self.first_attempts.items()
            if name.startswith(f"{run}/") and name not in self.done
        ]
        return max(self.journal_began[run], min(open_since, default=float("inf")) - AGE)


MODELS: Final[list[Model]] = []


class Account(Actor[str], persistent="account"):
    """A message is the name of a charge, or `COUNT`."""

    charges: int = 0

    @override
    def on_receive(self, message: str) -> int:
        if message != COUNT:
            self.charges += 1
        return self.charges

    @override
    def save_state(self) -> int:
        return self.charges

    @override
    def load_state(self, state: int) -> None:
        self.charges = state


async def charge(name: str, first_outcomes: list[str], periods: int = 0) -> str:
    """Charge the account *name*. Then work for some *periods*, and have the attempt's outcome."""
    model = MODELS[-1]
    # The id of a step's message need not have anything to do with the step's key.
    message_id = step_key() if name.endswith("0") else f"charge {name}"
    await virtual(Account, name).ask(name, options=SendOptions(id=message_id))
    outcome = [*first_outcomes, "ok"][min(model.attempts[name], len(first_outcomes))]
    if outcome == "hang":
        model.attempts[name] += 1
        await asyncio.Event().wait()
    await asyncio.sleep(periods * PERIOD)
    model.attempts[name] += 1
    if outcome == "busy":
        raise BusyError
    if outcome == "bug":
        raise KeyError(name)
    return outcome


def noting_start(name: str, step: Program[Any, Any]) -> Program[Any, Any]:
    """Note when the run begins *step*. Its message leaves later if another branch gets stuck."""

    def note(now: datetime) -> None:
        MODELS[-1].first_attempts.setdefault(name, now.timestamp())

    return free_now().map(note).then(step)


def attempt(name: str, *first_outcomes: str, periods: int = 0) -> Program[Any, Any]:
    call = free_call(charge, name, list(first_outcomes), periods)
    return noting_start(name, call.refine(BusyError))


def nap(periods: int) -> Program[None]:
    return free_sleep(periods * PERIOD)


def with_pauses(source: Program[Any, Any], periods: int, retries: int = 9) -> Program[Any, Any]:
    return source.retry(spaced(periods * PERIOD) & recurs(retries))


def after_nap(periods: int, error: object) -> Program[Any, Any]:
    return nap(periods).then(fail(error))


def reject_pending(periods: int, outcome: str) -> Program[Any, Any]:
    return after_nap(periods, outcome) if outcome == "pending" else nap(0)


def ask_with_own_id(name: str, periods: int) -> Program[Any, Any]:
    """Return an ask that is repeated once, because its first reply is rejected."""
    is_first = True

    def check(_reply: int) -> Program[Any, Any]:
        nonlocal is_first
        was_first = is_first
        is_first = False
        return fail("pending") if was_first else nap(0)

    ask = free_ask(virtual(Account, name), name, options=SendOptions(id=f"charge {name}"))
    return with_pauses(noting_start(name, ask).bind(check), periods)


KINDS: Final[dict[str, Callable[[str, int], Program[Any, Any]]]] = {
    "sleep": lambda _, n: nap(n),
    "signal": lambda name, n: free_wait_for_signal(name).timeout(n * PERIOD),
    "step": lambda name, n: attempt(name, periods=n),
    "caught failure": lambda name, _: attempt(name, "busy"),
    "stuck": lambda name, n: attempt(name, "bug", periods=n - 1),
    "backoff": lambda name, n: with_pauses(attempt(name, "busy", "busy"), n),
    "used-up retry": lambda name, n: with_pauses(attempt(name, "busy", "busy"), n, retries=1),
    "stuck retry": lambda name, n: attempt(name, "bug", "bug").retry(
        spaced(n * PERIOD) & recurs(1), on=KeyError
    ),
    "timeout": lambda name, n: with_pauses(attempt(name, "hang").timeout(n * PERIOD), n),
    "sleep before": lambda name, n: nap(n).then(attempt(name, "busy")).retry(recurs(9)),
    "sleep after": lambda name, n: (
        attempt(name, "busy").lash(partial(after_nap, n)).retry(recurs(9))
    ),
    "polling": lambda name, n: (
        attempt(name, "pending").bind(partial(reject_pending, n)).retry(recurs(9))
    ),
    "nested": lambda name, n: with_pauses(
        with_pauses(attempt(name, "busy", "busy", "busy"), 1, retries=1), n
    ),
    "permit": lambda name, n: ONE_AT_A_TIME.with_permit(attempt(name, "busy", periods=n)).retry(
        recurs(9)
    ),
    "ask": ask_with_own_id,
}

Branch = list[tuple[str, int]]
"""The kinds of what a branch does in sequence, each with a number of periods."""


@program
def branch(prefix: str, plan: Branch) -> Do[None, Any]:
    for number, (kind, periods) in enumerate(plan):
        name = f"{prefix}.{number}"
        yield from KINDS[kind](name, periods).attempt()
        MODELS[-1].done.add(name)


@program
def customer(run: str, journals: list[list[Branch]]) -> Do[Again | None, Any]:
    MODELS[-1].journal_began[run] = (yield from free_now()).timestamp()
    prefix = f"{run}/{len(journals)}"
    yield from gather([branch(f"{prefix}.{n}", plan) for n, plan in enumerate(journals[0])])
    return Again(customer(run, journals[1:])) if journals[1:] else None


def draw_journals(random: Random) -> list[list[Branch]]:
    kinds = [*KINDS, *["sleep", "signal"] * 4]

    def draw_branch() -> Branch:
        return [(random.choice(kinds), random.randint(1, 4)) for _ in range(random.randint(2, 4))]

    return [
        [draw_branch() for _ in range(random.randint(1, 2))] for _ in range(random.randint(1, 2))
    ]


async def check_prune(durable: Durable, model: Model) -> None:
    """Prune, and compare the replies of a bystander, and the run that is named, with the model."""
    read = partial(execute, "SELECT name, at FROM effactor_replies ORDER BY at")
    database = engine_of(durable).database
    stored = [(name, at) for name, at in await database.read(read)]
    needs = {
        status.id: model.kept_since(status.id, is_stuck=status.state == "stuck")
        for status in await durable.runs()
        if status.state in {"running", "stuck"}
    }
    before = time.time() - AGE
    since = min([before, *needs.values()])
    pruned = await durable._prune(AGE)
    left = await database.read(read)
    expected = [at for name, at in stored if "bystander" in name and at >= since]
    assert [at for name, at in left if "bystander" in name] == expected
    assert pruned.replies == len(stored) - len(left)
    assert (pruned.held is not None) == (left[0][1] <= before)
    if pruned.held is not None:
        assert needs[pruned.held.run] == pytest.approx(since, abs=0.1)


async def resume_all(durable: Durable) -> None:
    for status in await durable.runs("stuck"):
        await durable.resume(status.id)


async def operate(seed: int) -> None:
    random = Random(seed)
    model = Model()
    MODELS[:] = [model]
    async with AsyncExitStack() as worker:
        new_worker = partial(process, customer, actors=[Account])
        durable = await worker.enter_async_context(new_worker())
        for tick in range(TICKS):
            await virtual(Account, "bystander").ask("bystander")
            await asyncio.sleep(1)
            if tick in {2, 5, 20}:
                run = f"run {tick}"
                await durable.start(customer(run, draw_journals(random)), id=run)
            if random.random() < 0.3:
                await worker.aclose()
                durable = await worker.enter_async_context(new_worker())
            if random.random() < 0.3:
                await resume_all(durable)
            await asyncio.sleep(2)
            await check_prune(durable, model)
            await asyncio.sleep(TICK - 3)
        while await durable.runs("running") or await durable.runs("stuck"):
            await resume_all(durable)
            await asyncio.sleep(TICK)
        charges = {name: await virtual(Account, name).ask(COUNT) for name in model.first_attempts}
    assert charges == dict.fromkeys(charges, 1)


@pytest.mark.search
@pytest.mark.parametrize("seed", range(6))
def test_prune_deletes_exactly_the_replies_that_no_run_needs(seed: int) -> None:
    run_in_orders(partial(operate, seed), (0,))


@pytest.mark.campaign
@pytest.mark.parametrize("number", range(100))
def test_prune_deletes_exactly_the_replies_that_none_of_many_runs_needs(number: int) -> None:
    run_in_orders(partial(operate, SEED * 1000 + number), (number,))
