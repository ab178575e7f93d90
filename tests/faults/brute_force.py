"""A model of a small test with faults, which lists its outcomes without the simulator.

The test sends its messages at once. The actor "a" passes each message on to "b". The model allows
each fault at each moment, so it has none of the rules by which the simulator offers fewer.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cache
from typing import Final, NamedTuple

LASTING: Final = 10


class Receipt(NamedTuple):
    time: int
    actor: str
    message: int


type Outcome = tuple[Receipt, ...]


class Sent(NamedTuple):
    message: int
    is_duplicated: bool = False
    held_until: int = 0


class Link(NamedTuple):
    sender: str
    receiver: str


LINKS: Final = (Link("test", "a"), Link("test", "b"), Link("a", "b"))


@dataclass(frozen=True)
class State:
    """*queues* has the messages of each of `LINKS`, and *down* the actors that take none now."""

    queues: tuple[tuple[Sent, ...], ...]
    budget: int
    time: int = 0
    down: frozenset[tuple[str, float]] = frozenset()

    def with_queue(self, link: Link, *queue: Sent) -> State:
        queues = dict(zip(LINKS, self.queues, strict=True)) | {link: queue}
        return replace(self, queues=tuple(queues.values()))

    def is_up(self, actor: str) -> bool:
        return all(until <= self.time for name, until in self.down if name == actor)

    def ready(self) -> Iterator[tuple[Link, tuple[Sent, ...]]]:
        for link, queue in zip(LINKS, self.queues, strict=True):
            if queue and queue[0].held_until <= self.time and self.is_up(link.receiver):
                yield link, queue


def _after_fault(state: State, kind: str) -> Iterator[State]:
    end = state.time + LASTING
    for link, (first, *rest) in state.ready():
        if kind == "drop":
            yield state.with_queue(link, *rest)
        if kind == "delay":
            yield state.with_queue(link, first._replace(held_until=end), *rest)
        if kind == "duplicate" and not first.is_duplicated:
            copy = first._replace(is_duplicated=True)
            yield state.with_queue(link, copy, *rest, copy)
        if kind == "reorder" and rest:
            yield state.with_queue(link, rest[0], first, *rest[1:])
    for actor in filter(state.is_up, "ab"):
        if kind in {"pause", "crash"}:
            until = end if kind == "pause" else float("inf")
            yield replace(state, down=state.down | {(actor, until)})
        if kind == "restart":
            pairs = zip(LINKS, state.queues, strict=True)
            queues = tuple(() if link.receiver == actor else queue for link, queue in pairs)
            yield replace(state, queues=queues)


def outcomes(receivers: str, kinds: Sequence[str], budget: int) -> frozenset[Outcome]:
    """Return all that can be received if the test sends the message n to `receivers[n]`."""
    latest = budget * LASTING

    @cache
    def futures(state: State) -> frozenset[Outcome]:
        found: set[Outcome] = set()
        for link, (first, *rest) in state.ready():
            after = state.with_queue(link, *rest)
            if link.receiver == "a":
                after = after.with_queue(LINKS[-1], *after.queues[-1], Sent(first.message))
            receipt = Receipt(state.time, link.receiver, first.message)
            found |= {(receipt, *later) for later in futures(after)}
        if not found:  # time passes only while no message can arrive
            is_over = state.time == latest
            return (
                frozenset({()}) if is_over else futures(replace(state, time=state.time + LASTING))
            )
        for kind in kinds if state.budget else ():
            for after in _after_fault(replace(state, budget=state.budget - 1), kind):
                found |= futures(after)
        return frozenset(found)

    to_a = tuple(Sent(n) for n, actor in enumerate(receivers) if actor == "a")
    to_b = tuple(Sent(n) for n, actor in enumerate(receivers) if actor == "b")
    return futures(State((to_a, to_b, ()), budget))
