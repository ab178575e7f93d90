"""Random workflows do the same with `worker(eager=True)` in a `TestCase` as on a real worker.

The eager twin goes first. It draws each action of the application from what it sees, and takes a
snapshot after that action. The real twin repeats each action, and must reach the same snapshot.
It could also reach a snapshot that the eager twin has taken too early. So each eager snapshot must
be at rest, too: all its runs have ended, are stuck, or wait for the application.

test_project.py starts these tests, and passes the seeds in TWIN_SEEDS.
"""

import json
import os
import re
import unittest
from collections import defaultdict
from collections.abc import Callable
from contextlib import ExitStack, closing, suppress
from dataclasses import asdict, dataclass
from difflib import unified_diff
from functools import partial
from random import Random
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import pytest
from django import test
from django.core import mail
from django.db import transaction
from django.utils import translation
from shop.drawn import (
    LONG,
    OUTSIDE,
    SHORT,
    TIMERS,
    Drawing,
    Node,
    StepCall,
    job,
    queued_job,
    round_of,
)
from shop.models import Entry, Order
from waiting import block_until

from effactor.django import durable, worker
from effactor.django._project import address_of_runs
from effactor.durable import DurableClient

if TYPE_CHECKING:
    from effactor.durable import RunStatus

SEEDS: Final[list[int]] = json.loads(os.environ["TWIN_SEEDS"])
ACTIONS: Final = 8  # of one case
ENDED: Final = frozenset({"succeeded", "failed", "cancelled"})
EAGER_BACKOFF: Final = 30  # seconds; a short backoff would pass by itself between two calls
SKIPPED_SECONDS: Final = 3600  # more than all short timers and backoffs of a case together
TIME_OR_ADDRESS: Final = re.compile(r"\d{4}-\d\d-\d\d[T ][\d:.+]+|0x[0-9a-f]+")
AT_REST: Final = re.compile(rf"signal '(go-|work)|child run |permit|timer {LONG}")


class Action(NamedTuple):
    """A call of `durable`. *block* names the `atomic` block around the call, if there is one."""

    call: Callable[[], object]
    block: str = "none"

    def perform(self) -> str:
        """Make the call, and return its result or its error as a text."""
        with translation.override("de"):  # which no step may see
            return outcome_of(self._in_block)

    def _in_block(self) -> object:
        if self.block == "none":
            return self.call()
        with transaction.atomic():
            with transaction.atomic():
                result = self.call()
                transaction.set_rollback(self.block == "savepoint rolled back")
            transaction.set_rollback(self.block == "rolled back")
        return result


@dataclass
class Snapshot:
    """All that the application can see of its runs and their effects."""

    runs: dict[str, dict[str, Any]]
    rows: dict[str, list[str]]
    orders: list[int]
    mails: list[str]
    calls: dict[str, list[StepCall]]
    callbacks: dict[str, list[int]]

    def lines(self) -> list[str]:
        return json.dumps(asdict(self), indent=1, sort_keys=True).splitlines()


class Move(NamedTuple):
    action: Action
    answer: str
    snapshot: Snapshot


def outcome_of(call: Callable[[], object]) -> str:
    try:
        return repr(call())
    except Exception as error:
        return TIME_OR_ADDRESS.sub("...", f"{type(error).__name__}: {error}")


def facts_of(client: DurableClient, status: RunStatus) -> dict[str, Any]:
    """Return a run's status and result, without what depends on the clock or on chance."""
    has_ended = status.state in ENDED
    return {
        "program": status.program,
        "state": status.state,
        "result": outcome_of(partial(client.result, status.id)) if has_ended else None,
        "reason": TIME_OR_ADDRESS.sub("...", status.reason),
        "waits": sorted(TIME_OR_ADDRESS.sub("...", wait) for wait in status.waits),
        "step": status.step,
        "has_traceback": bool(status.traceback),
        "has_progress": status.progress is not None,
        "unread_signals": status.unread_signals,
        "limits": status.limits,
        "children": sorted(status.children),
        "rounds": status.rounds,
        "waiting_signals": status.waiting_signals,
        "failed_rounds": status.failed_rounds,
        "last_failure": status.last_failure,
    }


def take_snapshot(client: DurableClient) -> Snapshot:
    runs = {run.id: facts_of(client, client.status(run.id)) for run in client.runs()}
    rows = defaultdict(list)
    for entry in Entry.objects.order_by("id"):
        rows[entry.lane].append(entry.text)
    return Snapshot(
        runs=runs,
        rows=dict(rows),
        orders=sorted(order.id for order in Order.objects.all()),
        mails=sorted(f"{message.to} {message.subject}" for message in mail.outbox),
        calls={lane: list(calls) for lane, calls in OUTSIDE.calls.copy().items()},
        callbacks={lane: list(numbers) for lane, numbers in OUTSIDE.callbacks.copy().items()},
    )


class Application:
    """Draws what a user or an operator does next."""

    def __init__(self, seed: int) -> None:
        self._random = Random(seed)
        self._drawing = Drawing(self._random)
        self._round = self._drawing.workflow(1)
        self.kinds: set[str] = set()  # of the workflows that it has started

    def next_action(self, runs: dict[str, dict[str, Any]]) -> Action:
        choices = [self._start, self._send_work] if runs else [self._start]
        for run, facts in sorted(runs.items()):
            for name in re.findall(r"go-\d+", " ".join(facts["waits"])):
                choices += [partial(self._signal, run, name)] * 3
            if facts["state"] == "stuck":
                choices += [partial(self._operate, run, ["resume", "resume", "fail", "cancel"])] * 2
        if runs:
            run = self._random.choice(sorted(runs))
            choices.append(partial(self._operate, run, ["cancel", "cancel", "terminate", "resume"]))
            choices.append(partial(self._signal, run, f"go-{self._random.randrange(20)}"))
        return self._random.choice(choices)()

    def _start(self) -> Action:
        node = self._drawing.workflow()
        self.kinds |= node.kinds()
        run = f"run-{node.number}"
        workflow = self._random.choice([job, queued_job])
        return self._in_any_block(partial(durable.start, workflow(run, node), id=run))

    def _send_work(self) -> Action:
        self.kinds |= self._round.kinds()
        work = self._random.randrange(4)
        start = round_of("rounds", self._round)
        send = partial(durable.signal, "rounds", "work", work, key=str(work), start=start)
        return self._in_any_block(send)

    def _signal(self, run: str, name: str) -> Action:
        return self._in_any_block(partial(durable.signal, run, name, [name]))

    def _operate(self, run: str, verbs: list[str]) -> Action:
        return Action(partial(getattr(durable, self._random.choice(verbs)), run))

    def _in_any_block(self, call: Callable[[], object]) -> Action:
        blocks = [*["none", "committed"] * 4, "rolled back", "savepoint rolled back"]
        return Action(call, self._random.choice(blocks))


class StartsEveryStep(Application):
    """Covers the steps that the few random cases of the gate miss."""

    def next_action(self, runs: dict[str, dict[str, Any]]) -> Action:
        return Action(partial(durable.start, job("all", self._drawing.every_step()), id="all"))


def skip_short_timers() -> None:
    """Let time pass in the eager twin, which it does only while a call waits for a result."""
    durable.start(job("clock", Node("signal", 0)), id="clock")
    with suppress(TimeoutError):
        durable.result("clock", timeout=SKIPPED_SECONDS)


@test.override_settings(BACKOFF=EAGER_BACKOFF)
def play_eagerly(application: Application, actions: int) -> list[Move]:
    moves: list[Move] = []
    runs: dict[str, dict[str, Any]] = {}
    with ExitStack() as stack:
        stack.enter_context(worker(eager=True))
        for _ in range(actions):
            action = application.next_action(runs)
            answer = action.perform()
            if application.kinds & TIMERS:
                skip_short_timers()
            snapshot = take_snapshot(durable)
            snapshot.runs.pop("clock", None)
            runs = snapshot.runs
            moves.append(Move(action, answer, snapshot))
        end_of_worker = outcome_of(stack.close)
    stuck = [run for run, facts in runs.items() if facts["state"] == "stuck"]
    assert end_of_worker.startswith("AssertionError" if stuck else "None")
    assert [run for run in stuck if repr(run) not in end_of_worker] == []
    return moves


def in_a_test_case(function: Callable[[], list[Move]]) -> list[Move]:
    """Call a function as the only test of a `TestCase`, which rolls its rows back."""
    moves: list[Move] = []

    class Eager(test.TestCase):
        def runTest(self) -> None:  # noqa: N802 - the name in unittest
            moves.extend(function())

    unittest.TestSuite([Eager()]).debug()
    return moves


def assert_at_rest(snapshot: Snapshot) -> None:
    for run, facts in snapshot.runs.items():
        if facts["state"] == "running":
            assert facts["waits"], run
            assert [wait for wait in facts["waits"] if not AT_REST.search(wait)] == [], run


def assert_reaches(client: DurableClient, expected: Snapshot) -> None:
    with suppress(TimeoutError):
        block_until(lambda: OUTSIDE.calls == expected.calls and take_snapshot(client) == expected)
        return
    found = take_snapshot(client)
    difference = unified_diff(expected.lines(), found.lines(), "eager", "real", lineterm="")
    pytest.fail("\n".join(difference), pytrace=False)


@test.override_settings(EFFACTOR_WORKFLOWS=["shop.drawn"], BACKOFF=SHORT)
def compare_twins(application: Application, actions: int) -> None:
    OUTSIDE.clear()
    moves = in_a_test_case(partial(play_eagerly, application, actions))
    OUTSIDE.clear()
    mail.outbox.clear()

    # In a test, `durable` connects for each call, which is too slow for polling.
    client = DurableClient(address_of_runs(), [job])
    with worker(), closing(client):
        assert take_snapshot(client) == Snapshot({}, {}, [], [], {}, {})
        for move in moves:
            print(move.action)  # noqa: T201 - pytest shows these lines if the test fails
            assert_at_rest(move.snapshot)
            assert move.action.perform() == move.answer
            assert_reaches(client, move.snapshot)


@pytest.mark.django_db(transaction=True)
def test_the_twins_agree_on_each_kind_of_step() -> None:
    compare_twins(StartsEveryStep(0), 1)


@pytest.mark.django_db(transaction=True)
@pytest.mark.parametrize("seed", SEEDS)
def test_the_twins_agree_after_each_random_action(seed: int) -> None:
    compare_twins(Application(seed), ACTIONS)
