"""Histories whose verdicts the literature tells."""

from __future__ import annotations

from typing import Any

import pytest

from effactor.consistency import History, linearizable, models
from effactor.consistency.models import (
    CompareAndSet,
    Dequeue,
    Enqueue,
    Read,
    Write,
)

pytestmark = pytest.mark.campaign

# A history in Herlihy and Wing's notation: (client, operation) begins, (client, "->", answer)
# ends. "?" ends with an unknown outcome, "x" fails.
Event = tuple[Any, ...]


def history_of(*events: Event) -> History:
    history = History()
    busy: dict[str, int] = {}
    for client, *what in events:
        match what:
            case ["->", answer]:
                history.ok(busy.pop(client), answer)
            case ["?"]:
                history.info(busy.pop(client), "timeout")
            case ["x"]:
                history.fail(busy.pop(client), "refused")
            case _:
                busy[client] = history.invoke(what[0], client=client)
    return history


X = Enqueue("x")
Y = Enqueue("y")
Z = Enqueue("z")

QUEUES: dict[str, tuple[str, list[Event]]] = {
    # "Linearizability", 1990, figure 1: H1 to H4, and the history that opens section 2.
    "H1: overlapping enqueues, either order": (
        "ok",
        [
            *[("A", X), ("B", Y), ("B", "->", None), ("A", "->", None)],
            *[("B", Dequeue()), ("B", "->", "x"), ("A", Dequeue()), ("A", "->", "y")],
            *[("A", Z), ("A", "->", None)],
        ],
    ),
    "H2: x was enqueued before y began, and y comes first": (
        "violated",
        [
            *[("A", X), ("A", "->", None), ("B", Y), ("A", Dequeue())],
            *[("B", "->", None), ("A", "->", "y")],
        ],
    ),
    "H3: x is dequeued while its enqueue has not returned": (
        "ok",
        [("A", X), ("B", Dequeue()), ("B", "->", "x")],
    ),
    "H4: y is dequeued twice": (
        "violated",
        [
            *[("A", X), ("B", Y), ("A", "->", None), ("B", "->", None)],
            *[("A", Dequeue()), ("C", Dequeue()), ("A", "->", "y"), ("C", "->", "y")],
        ],
    ),
}


@pytest.mark.parametrize("name", sorted(QUEUES))
def test_the_queues_of_herlihy_and_wing(name: str) -> None:
    verdict, events = QUEUES[name]
    assert linearizable(history_of(*events), models.queue(blocking=True)).verdict == verdict


W0 = Write(0)
W1 = Write(1)
W2 = Write(2)
R = Read()

REGISTERS: dict[str, tuple[str, list[Event]]] = {
    "a stale read after a write": (
        "violated",
        [("a", W1), ("a", "->", None), ("b", R), ("b", "->", 0)],
    ),
    "a read during a write sees either value": (
        "ok",
        [("a", W1), ("b", R), ("c", R), ("b", "->", 0), ("c", "->", 1), ("a", "->", None)],
    ),
    "reads during a write see it come and go": (
        "violated",
        [
            *[("a", W1), ("b", R), ("b", "->", 1), ("c", R), ("c", "->", 0)],
            ("a", "->", None),
        ],
    ),
    "a read of what nobody wrote": ("violated", [("a", R), ("a", "->", 7)]),
    "a write that timed out takes effect later": (
        "ok",
        [
            *[("a", W1), ("a", "?"), ("b", R), ("b", "->", 0)],
            *[("b", R), ("b", "->", 0), ("b", R), ("b", "->", 1)],
        ],
    ),
    "a write that timed out takes effect twice": (
        "violated",
        [
            *[("a", W1), ("a", "?"), ("b", R), ("b", "->", 1), ("b", W0), ("b", "->", None)],
            *[("b", R), ("b", "->", 1)],
        ],
    ),
    "a write that failed is read": (
        "violated",
        [("a", W1), ("a", "x"), ("b", R), ("b", "->", 1)],
    ),
    "a write that is still pending is read": ("ok", [("a", W1), ("b", R), ("b", "->", 1)]),
    "compare-and-set of a value that is not there": (
        "violated",
        [("a", CompareAndSet(1, 2)), ("a", "->", True)],
    ),
    "two compare-and-sets of one value both succeed": (
        "violated",
        [
            *[("a", CompareAndSet(0, 1)), ("b", CompareAndSet(0, 2))],
            *[("a", "->", True), ("b", "->", True)],
        ],
    ),
    "of two overlapping compare-and-sets the one that ended last was first": (
        "ok",
        [
            *[("a", CompareAndSet(0, 1)), ("b", CompareAndSet(1, 2))],
            *[("b", "->", True), ("a", "->", True)],
        ],
    ),
    "new, old, new": (
        "violated",
        [
            *[("a", W1), ("b", W2), ("c", R), ("c", "->", 1), ("c", R), ("c", "->", 2)],
            *[("c", R), ("c", "->", 1), ("a", "->", None), ("b", "->", None)],
        ],
    ),
    "nothing happened": ("ok", []),
}


@pytest.mark.parametrize("name", sorted(REGISTERS))
def test_the_registers_of_jepsen(name: str) -> None:
    verdict, events = REGISTERS[name]
    assert linearizable(history_of(*events), models.cas_register(0)).verdict == verdict


@pytest.mark.parametrize(("seen", "verdict"), [(0, "ok"), (1, "ok"), (2, "ok"), (3, "violated")])
def test_each_of_two_equal_operations_without_a_reply_may_take_effect(
    seen: int, verdict: str
) -> None:
    history = history_of(
        *[("A", models.Add(1)), ("B", models.Add(1)), ("A", "?"), ("B", "?")],
        *[("C", Read()), ("C", "->", seen)],
    )
    assert linearizable(history, models.counter()).verdict == verdict
