"""Random workflows as data, and the programs and steps that they stand for.

A *lane* is a sequence of steps that never overlap: a run, or a branch of a `gather`. Each effect
names its lane. A drawn workflow has the same effects in each lane, however the lanes interleave:

* A branch of a `gather` catches its failures and cannot get stuck, so it disturbs no other branch.
* Branches that compete for a permit do not wait for a signal while they hold it.
* A short timeout surrounds only what never ends, and a long timeout never expires.
"""

import asyncio
from collections import Counter, defaultdict
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import count
from random import Random
from typing import Any, Final, NamedTuple

from django.conf import settings
from django.core.mail import send_mail
from django.db import IntegrityError, connection, transaction
from django.utils import translation

from effactor import (
    Do,
    Program,
    fail,
    free_call,
    free_run_child,
    free_sleep,
    free_start,
    free_thread,
    free_wait_for_signal,
    gather,
    program,
    pure,
)
from effactor.coordination import Limit
from effactor.django import atomic, durable
from effactor.programs import (
    Again,
    checkpoint,
    free_progress,
    step_attempt,
    step_key,
    step_progress,
)
from effactor.schedules import recurs, spaced
from shop.models import Entry, Order

SHORT: Final = 0.02  # seconds
LONG: Final = 30 * 86_400


@dataclass(frozen=True)
class Node:
    """A part of a workflow.

    Attributes:
        kind: A key of `STEPS`, `REFUSED`, `WAITS` or `BLOCKS`.
        number: Distinguishes the node from all others of its case.
        failures: How often a step raises, after its effect, before it succeeds.
    """

    kind: str
    number: int
    failures: int = 0
    parts: tuple[Node, ...] = ()

    def kinds(self) -> set[str]:
        return {self.kind}.union(*(part.kinds() for part in self.parts))


class StepCall(NamedTuple):
    """What a step has seen. *key* numbers the idempotency keys of the lane, which are random."""

    text: str
    attempt: int
    key: int
    language: str | None


@dataclass
class Outside:
    """The effects that are not in the database, by lane."""

    calls: dict[str, list[StepCall]] = field(default_factory=lambda: defaultdict(list))
    keys: dict[str, list[str]] = field(default_factory=lambda: defaultdict(list))
    callbacks: dict[str, list[int]] = field(default_factory=lambda: defaultdict(list))
    holders: dict[str, set[str]] = field(default_factory=lambda: defaultdict(set))

    def clear(self) -> None:
        for effects in self.calls, self.keys, self.callbacks, self.holders:
            effects.clear()


OUTSIDE: Final = Outside()

# ---------------------------------------------------------------- steps


def record(lane: str, text: str) -> None:
    keys = OUTSIDE.keys[lane]
    if step_key() not in keys:
        keys.append(step_key())
    call = StepCall(text, step_attempt(), keys.index(step_key()), translation.get_language())
    OUTSIDE.calls[lane].append(call)


def finish(lane: str, node: Node) -> int:
    """End a step: raise if it has not yet failed as often as its node says."""
    text = f"{node.kind} {node.number}"
    record(lane, text)
    calls = Counter(call.text for call in OUTSIDE.calls[lane])[text]
    if calls <= node.failures:
        raise ConnectionError(f"call {calls} of {text}")
    return node.number


def write(lane: str, node: Node) -> int:
    Entry.objects.create(lane=lane, text=f"{node.kind} {node.number}")
    return finish(lane, node)


def read(lane: str, node: Node) -> list[str]:
    finish(lane, node)
    return [entry.text for entry in Entry.objects.filter(lane=lane).order_by("id")]


def mail(lane: str, node: Node) -> int:
    send_mail(str(node.number), "", "shop@example.com", [lane])
    step_progress(node.number)
    return finish(lane, node)


def write_in_block(lane: str, node: Node) -> int:
    with transaction.atomic():
        transaction.on_commit(partial(OUTSIDE.callbacks[lane].append, node.number))
        return write(lane, node)


def write_with_callback(lane: str, node: Node) -> int:
    transaction.on_commit(partial(OUTSIDE.callbacks[lane].append, node.number))
    return write(lane, node)


def write_after_conflict(lane: str, node: Node) -> int:
    with suppress(IntegrityError), transaction.atomic():
        Entry.objects.create(lane=lane, text="rolled back")
        Entry.objects.create(lane=lane, text=None)
    return write(lane, node)


def start_run(lane: str, node: Node) -> int:
    run = f"{lane}.{node.number}"
    durable.start(job(run, Node("write", node.number)), id=run)
    return write(lane, node)


def wait_for_run(lane: str, node: Node) -> list[int]:
    run = f"{lane}.{node.number}"
    result = durable.run(job(run, Node("atomic", node.number)), id=run, timeout=LONG)
    return [result, write(lane, node)]


def write_in_french(lane: str, node: Node) -> int:
    translation.activate("fr")  # which no later step may see
    return write(lane, node)


async def write_async(lane: str, node: Node) -> int:
    await Entry.objects.acreate(lane=lane, text=f"async {node.number}")
    return finish(lane, node)


async def write_with_checkpoints(lane: str, node: Node) -> list[int]:
    first = await checkpoint("first", write_async, lane, replace(node, kind="first", failures=0))
    return [first, await checkpoint("second", write_async, lane, node)]


@atomic
def atomically(function: str, lane: str, node: Node) -> Any:
    return globals()[function](lane, node)


STEPS: Final[dict[str, Callable[[str, Node], Program[Any, Any]]]] = {
    "write": partial(free_thread, write),
    "read": partial(free_thread, read),
    "mail": partial(free_thread, mail),
    "block": partial(free_thread, write_in_block),
    "callback": partial(free_thread, write_with_callback),
    "conflict": partial(free_thread, write_after_conflict),
    "step starts": partial(free_thread, start_run),
    "step waits": partial(free_thread, wait_for_run),
    "language": partial(free_thread, write_in_french),
    "async": partial(free_call, write_async),
    "checkpoints": partial(free_call, write_with_checkpoints),
    "atomic": partial(atomically, "write"),
    "atomic callback": partial(atomically, "write_with_callback"),
    "atomic conflict": partial(atomically, "write_after_conflict"),
    "atomic starts": partial(atomically, "start_run"),
}

# ---------------------------------------------------------------- what a worker refuses


def return_model(lane: str, node: Node) -> Entry:
    return Entry.objects.create(lane=lane, text=f"model {node.number}")


def insert_twice(lane: str, node: Node) -> None:
    write(lane, node)
    Order.objects.create(id=node.number)
    Order.objects.create(id=node.number)


def send_wrong_sql(lane: str, node: Node) -> None:
    write(lane, node)
    with connection.cursor() as cursor:
        cursor.execute("SELECT * FROM missing")


def roll_back(lane: str, node: Node) -> None:
    write(lane, node)
    transaction.set_rollback(True)


def in_body(function: Callable[[], object]) -> Program[Any, Any]:
    return pure(None).map(lambda _: function())


def as_child(lane: str, node: Node, call: Program[Any, Any]) -> Program[Any, Any]:
    # The default id of a child is random, and so would differ between two workers.
    return free_run_child(call, id=f"{lane}/child-{node.number}")


def unlisted(lane: str, node: Node) -> Program[Any, Any]:
    @program
    def unknown() -> Do[Any, Any]:
        return (yield from free_thread(write, lane, node))

    return as_child(lane, node, unknown())


REFUSED: Final[dict[str, Callable[[str, Node], Program[Any, Any]]]] = {
    "model": partial(free_thread, return_model),
    "atomic model": partial(atomically, "return_model"),
    "duplicate": partial(free_thread, insert_twice),
    "atomic duplicate": partial(atomically, "insert_twice"),
    "wrong sql": partial(free_thread, send_wrong_sql),
    "atomic wrong sql": partial(atomically, "send_wrong_sql"),
    "atomic rollback": partial(atomically, "roll_back"),
    "query on the loop": partial(free_call, write),
    "query in the body": lambda _lane, _node: in_body(Entry.objects.count),
    "progress in the body": lambda _lane, _node: in_body(partial(step_progress, 1)),
    "model as argument": lambda lane, _node: free_thread(record, lane, Entry(text="argument")),
    "unlisted child": unlisted,
    "named failure": lambda _lane, node: fail(ValueError(node.number)),
}

# ---------------------------------------------------------------- waits


async def hang() -> None:
    await asyncio.Event().wait()


def expiring(endless: Program[Any, Any]) -> Program[Any, Any]:
    return endless.timeout(SHORT).recover_with(lambda error: pure(repr(error)))


WAITS: Final[dict[str, Callable[[str, Node], Program[Any, Any]]]] = {
    "sleep": lambda _lane, _node: free_sleep(SHORT),
    "expired signal": lambda _lane, _node: expiring(free_wait_for_signal("never")),
    "expired step": lambda _lane, _node: expiring(free_call(hang)),
    "signal": lambda _lane, node: free_wait_for_signal(f"go-{node.number}"),
    "signal in time": lambda _lane, node: free_wait_for_signal(f"go-{node.number}").timeout(LONG),
}
TIMERS: Final = frozenset({"sleep", "expired signal", "expired step", "rate"})
"""The kinds that wait for a short time, other than in the backoff of a `retry`."""

# ---------------------------------------------------------------- blocks


def build(lane: str, node: Node) -> Program[Any, Any]:
    return (STEPS | REFUSED | WAITS | BLOCKS)[node.kind](lane, node)


@program
def job(lane: str, node: Node) -> Do[Any, Any]:
    return (yield from build(lane, node))


@program
def queued_job(lane: str, node: Node) -> Do[Any, Any]:
    return (yield from Limit("queue", 1).with_permit(job(lane, node)))


@program
def round_of(lane: str, node: Node) -> Do[Any, Any]:
    work = yield from free_wait_for_signal("work")
    yield from free_thread(record, lane, f"work {work}")
    return (yield from build(f"{lane}/{work}", node))


@program
def two_calls(lane: str, first: Node, second: Node) -> Do[Any, Any]:
    yield from build(lane, first)
    return Again(job(lane, second))


@program
def sequence(lane: str, node: Node) -> Do[list[Any], Any]:
    results = []
    for part in node.parts:
        results.append((yield from build(lane, part)))  # noqa: PERF401 - a comprehension cannot yield
    return results


@program
def caught(lane: str, node: Node) -> Do[Any, Any]:
    try:
        return (yield from build(lane, node.parts[0]))
    except (ConnectionError, ValueError, IntegrityError) as error:
        return repr(error)


def count_holders(lane: str, limit: str, *, enters: bool) -> None:
    holders = OUTSIDE.holders[limit]
    record(lane, f"{len(holders)} holders")
    if enters:
        holders.add(lane)
    else:
        holders.remove(lane)


@program
def holding(lane: str, limit: str, node: Node) -> Do[Any, Any]:
    yield from free_thread(count_holders, lane, limit, enters=True)
    result = yield from build(lane, node)
    yield from free_thread(count_holders, lane, limit, enters=False)
    return result


def lane_of(lane: str, part: Node) -> str:
    return f"{lane}/{part.number}"


def in_parallel(lane: str, node: Node) -> Program[Any, Any]:
    return gather([build(lane_of(lane, part), part) for part in node.parts])


def competing(lane: str, node: Node) -> Program[Any, Any]:
    limit = Limit(lane_of(lane, node), 1)
    calls = [holding(lane_of(lane, part), limit.name, part) for part in node.parts]
    return gather([limit.with_permit(call) for call in calls])


def at_a_rate(lane: str, node: Node) -> Program[Any, Any]:
    limit = Limit(lane_of(lane, node), 1, per=SHORT)
    return gather([limit.with_permit(build(lane_of(lane, part), part)) for part in node.parts])


def detached(lane: str, node: Node) -> Program[Any, Any]:
    run = lane_of(lane, node)
    return free_start(job(run, node.parts[0]), id=run)


def with_cleanup(lane: str, node: Node) -> Program[Any, Any]:
    body, cleanup = node.parts
    return build(lane, body).on_error(build(lane, cleanup))


def with_finalizer(lane: str, node: Node) -> Program[Any, Any]:
    body, finalizer = node.parts
    return build(lane, body).ensure(build(lane, finalizer))


def only_part(lane: str, node: Node) -> Program[Any, Any]:
    return build(lane, node.parts[0])


def with_retries(lane: str, node: Node) -> Program[Any, Any]:
    return only_part(lane, node).retry(spaced(settings.BACKOFF) & recurs(2), on=ConnectionError)


BLOCKS: Final[dict[str, Callable[[str, Node], Program[Any, Any]]]] = {
    "sequence": sequence,
    "catch": caught,
    "retry": with_retries,
    "refine": lambda lane, node: only_part(lane, node).refine(Exception),
    "in time": lambda lane, node: only_part(lane, node).timeout(LONG),
    "progress": lambda lane, node: free_progress(node.number).then(only_part(lane, node)),
    "cleanup": with_cleanup,
    "finalizer": with_finalizer,
    "child": lambda lane, node: as_child(lane, node, job(lane, node.parts[0])),
    "again": lambda lane, node: as_child(lane, node, two_calls(lane, *node.parts)),
    "detached": detached,
    "gather": in_parallel,
    "limit": competing,
    "rate": at_a_rate,
}

# ---------------------------------------------------------------- drawing


class Drawing:
    """Draws the workflows of one case."""

    def __init__(self, random: Random) -> None:
        self._random = random
        self._numbers = count(1)

    def workflow(self, depth: int = 3) -> Node:
        """Draw any workflow, which may fail or get stuck."""
        if depth == 0:
            return self._leaf()
        inner = partial(self.workflow, depth - 1)
        kind = self._random.choice([*BLOCKS, *["sequence"] * 5, "cleanup"])
        match kind:
            case "retry":
                return self._node(kind, self._step(most_failures=4))
            case "sequence":
                return self._node(kind, inner(), self._leaf(), inner())
            case "again":
                return self._node(kind, inner(), inner())
            case "cleanup" | "finalizer":
                return self._node(kind, inner(), self._step(most_failures=1))
            case "gather" | "limit" | "rate":
                branches = [self._branch(depth - 1, may_wait=kind == "gather") for _ in range(2)]
                return self._node(kind, *branches)
            case _:
                return self._node(kind, inner())

    def every_step(self) -> Node:
        """Return a workflow that starts a run for each kind of step, refused or not.

        The steps that a worker accepts fail once, and are retried.
        """
        retried = [self._node("retry", Node(kind, next(self._numbers), 1)) for kind in STEPS]
        refused = [self._node(kind) for kind in REFUSED]
        return self._node("sequence", *(self._node("detached", part) for part in retried + refused))

    def _branch(self, depth: int, *, may_wait: bool) -> Node:
        """Draw a workflow that succeeds."""
        inner = partial(self._branch, depth - 1, may_wait=may_wait)
        match self._random.choice(["sequence", "child", "retry", "wait"] if depth else ["retry"]):
            case "sequence":
                return self._node("sequence", inner(), inner())
            case "child":
                return self._node("child", inner())
            case "wait":
                return self._node(self._random.choice(list(WAITS)) if may_wait else "sleep")
            case _:
                return self._node("retry", self._step(most_failures=2))

    def _leaf(self) -> Node:
        chance = self._random.random()
        if chance < 0.2:
            return self._node(self._random.choice(list(REFUSED)))
        if chance < 0.5:
            return self._node(self._random.choice(list(WAITS)))
        return self._step(most_failures=1)

    def _step(self, *, most_failures: int) -> Node:
        failures = self._random.choice([0, *range(most_failures + 1)])
        return Node(self._random.choice(list(STEPS)), next(self._numbers), failures)

    def _node(self, kind: str, *parts: Node) -> Node:
        return Node(kind, next(self._numbers), parts=parts)
