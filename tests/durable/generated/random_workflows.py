"""Random workflows as data, the programs that they stand for, and random edits of them."""

import asyncio
import math
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import count
from typing import Any

from durable.generated import random_fields
from hypothesis import strategies as st

from effactor import (
    Do,
    Program,
    Succeeded,
    free_call,
    free_log,
    free_sleep,
    free_wait_for_signal,
    gather,
    program,
    pure,
    race,
)
from effactor.programs import Exit, step_attempt, step_key
from effactor.schedules import recurs, spaced

NEVER = 1e7  # seconds that no workflow takes
SIGNAL = "go"
ROUNDS = 3  # of a loop


@dataclass(frozen=True)
class Node:
    """A part of a workflow. `Outside.program` says what each kind means."""

    kind: str
    label: str = ""
    seconds: float = 1
    concurrency: int | None = None
    parts: tuple[Node, ...] = ()


class Outside:
    """The world of one run: a provider that acts once for each key."""

    def __init__(self) -> None:
        self.effects: list[str] = []
        self.calls = 0
        self.has_failed_cleanup = False
        self._keys: set[str] = set()
        self._attempts: Counter[str] = Counter()
        self._fails: dict[str, bool] = {}

    def note(self, label: str, given: str) -> str:
        self.calls += 1
        key = step_key()
        if key not in self._keys:
            self._keys.add(key)
            self.effects.append(f"{label}({given})")
        return f"{label}:{len(given)}"

    async def act(self, label: str, given: str, seconds: float) -> str:
        """Have the effect at the start, so that a repetition with a new key shows."""
        result = self.note(label, given)
        await asyncio.sleep(seconds)
        return result

    def note_and_change(self, label: str, given: list[str]) -> str:
        return self.note(f"changing {label}", given.pop())

    def pack(self, label: str, given: str) -> object:
        self.note(f"pack {label}", given)
        return random_fields.new_parcel(label, weight=len(given), has_note=label[-1] in "13579")

    async def ship(self, label: str, parcel: object, seconds: float) -> str:
        return await self.act(f"ship {label}", random_fields.meaning_of(parcel), seconds)

    def act_and_raise(self, label: str, given: str) -> None:
        self.note(label, given)
        raise ConnectionError(label)

    def fail_once(self, label: str) -> str:
        self.calls += 1
        key = f"{step_key()}/{step_attempt()}"
        if key not in self._fails:
            self._fails[key] = not self._attempts[label]
            self._attempts[label] += 1
        if self._fails[key]:
            raise ConnectionError(label)
        return label

    def _on_failed_cleanup(self, _: None) -> None:
        self.has_failed_cleanup = True

    def program(self, node: Node) -> Program[str, Any]:
        """Return the whole program, which never fails."""
        return self._caught(node, "")

    def unguarded(self, node: Node) -> Program[str, Any]:
        """Return the whole program, which may raise."""
        return _run(self, node, "")

    def _caught(self, node: Node, given: str) -> Program[str, Any]:
        def text(outcome: Exit[str, Any]) -> str:
            return outcome.value if isinstance(outcome, Succeeded) else type(outcome).__name__

        return _run(self, node, given).exit().map(text)

    def part(self, node: Node, given: str) -> Do[str, Any]:
        """Run a node. It gets the result of the one before it, and returns its own."""
        parts = node.parts
        match node.kind:
            case "step":
                return (yield from free_call(self.act, node.label, given, node.seconds))
            case "def step":
                return (yield from free_call(self.note, node.label, given))
            case "changing step":
                return (yield from free_call(self.note_and_change, node.label, [given]))
            case "parcel":
                parcel = yield from free_call(self.pack, node.label, given)
                yield from free_sleep(node.seconds)
                return (yield from free_call(self.ship, node.label, parcel, node.seconds))
            case "retry":
                flaky = free_call(self.fail_once, node.label).refine(ConnectionError)
                return (yield from flaky.retry(spaced(node.seconds) & recurs(2)))
            case "sleep":
                yield from free_sleep(node.seconds)
            case "signal":
                yield from free_wait_for_signal(SIGNAL)
            case "expired wait":
                yield from free_wait_for_signal("never").timeout(node.seconds).attempt()
            case "log":
                yield from free_log("debug", node.label)
            case "raise":
                raise KeyError(node.label)
            case "raising step":
                yield from free_call(self.act_and_raise, node.label, given)
            case "exhausted retry":
                attempt = free_call(self.act_and_raise, node.label, given).refine(ConnectionError)
                yield from attempt.retry(0).or_defect()
            case "strict gather":
                return ",".join((yield from gather([_run(self, part, given) for part in parts])))
            case "strict fork":
                strict = yield from _run(self, parts[0], given).fork()
                yield from _run(self, parts[1], given)
                return (yield from strict.join())
            case "strict ensure":
                cleanup = _run(self, parts[1], "").on_error(pure(None).map(self._on_failed_cleanup))
                return (yield from _run(self, parts[0], given).ensure(cleanup))
            case "finally":
                try:
                    given = yield from _run(self, parts[0], given)
                finally:
                    yield from free_log("debug", node.label)
                return (yield from _run(self, parts[1], given))
            case "suppress":
                with suppress(KeyError):
                    given = yield from _run(self, parts[0], given)
                return (yield from _run(self, parts[1], given))
            case "sequence":
                for part in parts:
                    given = yield from _run(self, part, given)
            case "loop":
                for _ in range(ROUNDS):
                    yield from _run(self, parts[0], given)
            case "gather":
                branches = [self._caught(part, given) for part in parts]
                results = yield from gather(branches, concurrency=node.concurrency)
                return ",".join(results)
            case "fork":
                fiber = yield from self._caught(parts[0], given).fork()
                beside: str = yield from self._caught(parts[1], given)
                forked = yield from fiber.join()
                return f"{beside}{forked}"
            case "saga":
                try:
                    return (yield from _run(self, parts[0], given))
                except Exception:
                    return (yield from _run(self, parts[1], given))
            case "ensure":
                return (yield from _run(self, parts[0], given).ensure(self._caught(parts[1], "")))
            case "timeout":
                return (yield from _run(self, parts[0], given).timeout(node.seconds))
            case "race":
                return str((yield from race(*(_run(self, part, given) for part in parts))))
            case _:
                raise AssertionError(node.kind)
        return given


@program
def _run(outside: Outside, node: Node, given: str) -> Do[str, Any]:
    return (yield from outside.part(node, given))


_SECONDS = st.sampled_from([1, 2, 3, 5])
_LEAVES = ["step", "step", "def step", "retry", "sleep", "expired wait", "log", "raise"]


def _trees(
    leaves: list[str], pairs: list[str], timeouts: st.SearchStrategy[float]
) -> st.SearchStrategy[Node]:
    def composed(nodes: st.SearchStrategy[Node]) -> st.SearchStrategy[Node]:
        several = st.lists(nodes, min_size=2, max_size=4).map(tuple)
        limits = st.sampled_from([None, None, 1, 2])
        return st.one_of(
            st.builds(Node, st.just("sequence"), parts=several),
            st.builds(Node, st.just("gather"), concurrency=limits, parts=several),
            st.builds(Node, st.sampled_from(pairs), parts=st.tuples(nodes, nodes)),
            st.builds(Node, st.just("timeout"), seconds=timeouts, parts=st.tuples(nodes)),
        )

    leaf = st.builds(Node, st.sampled_from(leaves), seconds=_SECONDS)
    nodes = st.lists(st.recursive(leaf, composed, max_leaves=6), min_size=2, max_size=4)
    return nodes.map(lambda parts: _labelled(Node("sequence", parts=tuple(parts)), count()))


def _labelled(node: Node, numbers: Iterator[int]) -> Node:
    parts = tuple(_labelled(part, numbers) for part in node.parts)
    return replace(node, label=f"n{next(numbers)}", parts=parts)


def steady_workflows() -> st.SearchStrategy[Node]:
    """Workflows whose results and effects do not depend on how long anything takes."""
    return _trees([*_LEAVES, "signal"], ["fork", "saga", "ensure"], st.just(NEVER))


def changing_workflows() -> st.SearchStrategy[Node]:
    """Steady workflows in which some steps change their arguments."""
    leaves = [*_LEAVES, "changing step", "changing step"]
    return _trees(leaves, ["fork", "saga", "ensure"], st.just(NEVER))


def workflows_with_parcels() -> st.SearchStrategy[Node]:
    """Steady workflows whose steps return and take the class of `random_fields`."""
    leaves = ["parcel", "parcel", "parcel", "step", "sleep", "signal", "raise"]
    return _trees(leaves, ["fork", "saga", "ensure"], st.just(NEVER))


def looping_workflows(*, has_equal_branches: bool) -> st.SearchStrategy[Node]:
    """Steady workflows that run branches in a loop. A branch's call has its node as an argument."""
    kinds = st.sampled_from(["sleep", "sleep", "expired wait", "step", "signal"])
    leaf = st.builds(Node, kinds, seconds=st.sampled_from([1, 2, 2.5, 3.5]))

    def composed(nodes: st.SearchStrategy[Node]) -> st.SearchStrategy[Node]:
        several = st.lists(nodes, min_size=2, max_size=3).map(tuple)
        limits = st.sampled_from([None, 1])
        return st.one_of(
            st.builds(Node, st.just("gather"), concurrency=limits, parts=several),
            st.builds(Node, st.just("fork"), parts=st.tuples(nodes, nodes)),
        )

    rounds = composed(st.one_of(leaf, leaf, composed(leaf)))
    loops = st.builds(Node, st.just("loop"), parts=st.tuples(rounds))
    return loops if has_equal_branches else loops.map(lambda loop: _labelled(loop, count()))


def racing_workflows() -> st.SearchStrategy[Node]:
    """Workflows with races and timeouts that fire. No two branches act at the same moment."""
    return _without_ties(_trees(_LEAVES, ["fork", "saga", "ensure", "race"], _SECONDS))


def raising_workflows() -> st.SearchStrategy[Node]:
    """Racing workflows in which many exceptions pass finalizers, groups and forks."""
    leaves = ["def step", "def step", "sleep", "retry", "raise", "raising step", "exhausted retry"]
    strict = ["strict gather", "strict fork", "strict ensure"]
    pairs = [*strict, "saga", "ensure", "race", "finally", "suppress"]
    return _without_ties(_trees(leaves, pairs, _SECONDS))


def _without_ties(trees: st.SearchStrategy[Node]) -> st.SearchStrategy[Node]:
    def untied(node: Node, numbers: Iterator[int]) -> Node:
        def jitter() -> float:
            return (math.sqrt(next(numbers)) * 0.731) % 1

        parts = tuple(untied(part, numbers) for part in node.parts)
        if node.kind in {"gather", "fork", "race", "strict gather", "strict fork"}:
            pauses = [Node("sleep", seconds=0.1 + jitter()) for _ in parts]
            parts = tuple(Node("sequence", parts=pair) for pair in zip(pauses, parts, strict=True))
        return replace(node, seconds=node.seconds + jitter(), parts=parts)

    # The jitters are square roots of different primes, so no two sums of them are equal.
    primes = [n for n in range(2, 2000) if all(n % divisor for divisor in range(2, min(n, 45)))]
    return trees.map(lambda tree: untied(tree, iter(primes)))


# ------------------------------------------------------------ edits

TUNINGS = ["length", "add timeout", "remove timeout", "concurrency", "log"]
CHANGES = ["insert", "remove", "swap", "relabel", "kind", "raise"]


def _paths(node: Node) -> Iterator[tuple[int, ...]]:
    yield ()
    for index, part in enumerate(node.parts):
        yield from ((index, *path) for path in _paths(part))


def _changed(node: Node, edit: str) -> Node:
    is_timeout = node.kind == "timeout"
    match edit:
        case "length" if node.kind in {"sleep", "retry", "expired wait"}:
            return replace(node, seconds=node.seconds * 7 % 4 + 0.5)
        case "add timeout":
            return Node("timeout", seconds=NEVER, parts=(node,))
        case "remove timeout" if is_timeout:
            return node.parts[0]
        case "concurrency":
            return replace(node, concurrency=None if node.concurrency else 1)
        case "log":
            return Node("sequence", parts=(Node("log"), node))
        case "insert":
            return Node("sequence", parts=(Node("step", "inserted"), node))
        case "raise":
            return Node("sequence", parts=(node, Node("raise")))
        case "remove":
            return Node("log")
        case "swap":
            return replace(node, parts=node.parts[::-1])
        case "relabel":
            return replace(node, label="renamed")
        case "kind":
            other = {"sequence": "gather", "gather": "sequence", "saga": "ensure", "step": "sleep"}
            return replace(node, kind=other.get(node.kind, node.kind))
        case _:
            return node


def _edited_at(node: Node, path: tuple[int, ...], edit: str) -> Node:
    if not path:
        return _changed(node, edit)
    parts = list(node.parts)
    parts[path[0]] = _edited_at(parts[path[0]], path[1:], edit)
    return replace(node, parts=tuple(parts))


def edits_of(workflow: Node, edits: list[str]) -> st.SearchStrategy[Node]:
    """Apply one of these edits somewhere; one that changes the workflow, if there is one."""
    edited = [_edited_at(workflow, path, edit) for edit in edits for path in _paths(workflow)]
    return st.sampled_from([version for version in edited if version != workflow])
