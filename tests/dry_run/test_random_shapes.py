"""Random programs: the four pictures agree with each other, and with what has really run.

Each step tells a number of its own, and we know from the program's text which sections enclose it.
Each program with a cleanup counts its starts. A dry run with plain fibers is the reference.
"""

import re
from collections import Counter
from collections.abc import Callable
from random import Random
from typing import Any

import pytest
from dry_run.pictures import Row, drawn_in_html, drawn_in_json, drawn_in_mermaid, drawn_in_tree
from effort import seeds

from effactor import (
    ActorRef,
    Program,
    bracket,
    catch,
    fail,
    free_sleep,
    free_tell,
    gather,
    program,
    pure,
    race,
    spaced,
)
from effactor.coordination import Limit, Semaphore
from effactor.interpreters import dry_run
from effactor.programs import acquire_release, first_success, scoped
from effactor.programs._program import TimedOut
from effactor.schedules import recurs
from effactor.traces import Trace
from effactor.traces._record import describe_record
from effactor_interpreters.dry_run.shape_fiber import ShapeFiber, timeout_in_order
from effactor_interpreters.fibers import fiber
from effactor_interpreters.fibers.fiber import Fiber

SHOP: ActorRef[Any] = ActorRef.at("/shop")
AT_THE_END = "release at the end of the scope"
Path = tuple[str, ...]
AnyProgram = Program[Any, Any, Any]


class RandomProgram:
    """A program, and what we know about it without a picture.

    Attributes:
        paths: For each told number, the labels of the sections around its step.
        started: For each cleanup and handler, how often the program that it guards has started.
        calls: The cleanups and handlers that were called, in order.
    """

    def __init__(self, seed: int) -> None:
        self._random = Random(seed)
        self.paths: dict[int, Path] = {}
        self.started: Counter[int] = Counter()
        self.calls: list[int] = []
        self.value = self._any((), 4)

    def _step(self, path: Path) -> tuple[int, AnyProgram]:
        number = len(self.paths)
        self.paths[number] = path
        return number, free_tell(SHOP, number)

    def _handler(self, path: Path, depth: int) -> tuple[int, Callable[[Any], AnyProgram]]:
        number, step = self._step(path)
        body = step.then(self._any(path, depth - 1))

        def handler(_given: object) -> AnyProgram:
            self.calls.append(number)
            return body

        handler.__qualname__ = f"skipped_{number}"
        return number, handler

    def _counted(self, source: AnyProgram, *numbers: int) -> AnyProgram:
        return pure(numbers).map(self.started.update).then(source)

    def _any(self, path: Path, depth: int) -> AnyProgram:
        if depth <= 0:
            endings = [pure(0)] * 5 + [free_sleep(1), free_sleep(3)] * 2
            endings += [fail("no"), fail(7), pure(0).map(lambda zero: 1 / zero)]
            return self._step(path)[1].then(self._random.choice(endings))
        kinds = [self._sequence, self._modified, self._guarded, self._resource, self._concurrent]
        return self._random.choices(kinds, [3, 4, 4, 2, 3])[0](path, depth - 1)

    def _sequence(self, path: Path, depth: int) -> AnyProgram:
        first = self._any(path, depth)
        wrapped = [first, first.exit(), first.named("part"), first.uninterruptible(), scoped(first)]
        return self._random.choice(wrapped).then(self._any(path, depth))

    def _modified(self, path: Path, depth: int) -> AnyProgram:
        limit = Limit(f"limit {len(self.paths)}.{depth}", 1, per=self._random.choice([0, 2]))
        modifiers: dict[str, Callable[[AnyProgram], AnyProgram]] = {
            "timeout 0 s": lambda source: source.timeout(0),
            "timeout 2 s": lambda source: source.timeout(2),
            "retry recurs(1)": lambda source: source.retry(1),
            "retry spaced(1) & recurs(2)": lambda source: source.retry(spaced(1) & recurs(2)),
            "repeat recurs(1)": lambda source: source.repeat(1),
            "permit of a semaphore (size 99)": Semaphore(99).with_permit,
            f"permit of {limit!r}": limit.with_permit,
        }
        label = self._random.choice(list(modifiers))
        return modifiers[label](self._any((*path, label), depth))

    def _guarded(self, path: Path, depth: int) -> AnyProgram:
        label = self._random.choice(
            ["ensure", "on_error", "on_interrupt", "recover_with", "catch str"]
        )
        number, handler = self._handler((*path, label), depth)
        source = self._counted(self._any(path, depth), number)
        if label == "recover_with":
            return source.recover_with(handler)
        if label == "catch str":
            return catch(str)(handler)(source)

        def block():
            yield from handler(None)

        block.__qualname__ = handler.__qualname__
        return getattr(source, label)(program(block)())

    def _resource(self, path: Path, depth: int) -> AnyProgram:
        if self._random.random() < 0.5:
            number, release = self._handler((AT_THE_END,), depth)
            acquire = self._any((*path, "acquire_release"), depth)
            return acquire_release(self._counted(acquire, number), release)
        using, use = self._handler((*path, "use"), depth + 1)
        releasing, release = self._handler((*path, "release"), depth)
        acquire = self._any((*path, "acquire"), depth - 1)
        return bracket(self._counted(acquire, using, releasing), use, release)

    def _concurrent(self, path: Path, depth: int) -> AnyProgram:
        kind = self._random.randrange(5)
        if kind == 0:
            forking = self._any((*path, "fork job"), depth).named("job").fork()
            other = self._any(path, depth)
            return forking.bind(lambda job: other.then(job.join() if depth % 2 else pure(0)))
        branches = [self._any(path, depth) for _ in range(self._random.randint(2, 3))]
        if kind == 1:
            return race(*branches)
        if kind == 2:
            return first_success(*branches)
        return gather(branches, concurrency=self._random.choice([None, 1, 2]))


def without_sections(value: AnyProgram) -> Trace:
    with pytest.MonkeyPatch.context() as patch:
        timeouts = {TimedOut: lambda node, plain: timeout_in_order(node, plain).begin()}
        patch.setattr(ShapeFiber, "root", lambda table, owner, _: Fiber(table | timeouts, owner))
        return dry_run(value)


def comparable(trace: Trace) -> list[object]:
    """Return the records. Errors and the semaphores of limits are new objects in each run."""
    return [(each.kind, describe_record(each), each.time, each.within) for each in trace]


def in_one_line(rows: list[Row]) -> list[tuple[str, Any]]:
    """Join the headings of each row, as a picture does for stacked modifiers."""
    return [(", ".join(headings), content) for headings, content in rows]


def fixed_labels(headings: Path) -> Path:
    """Drop the headings that depend on the run, or that several cleanups share."""
    if AT_THE_END in headings:
        headings = headings[len(headings) - 1 - headings[::-1].index(AT_THE_END) :]
    labels = (re.sub(r" \((expired|interrupted)\)$", "", heading) for heading in headings)
    return tuple(each for each in labels if not re.match(r"try|attempt|\w+, \d of \d", each))


def check_pictures(trace: Trace) -> None:
    rows = drawn_in_json(trace)
    assert sorted(step for _, step in rows if isinstance(step, int)) == [r.step for r in trace]

    def with_texts(told: str) -> list[tuple[str, Any]]:
        texts = {each.step: describe_record(each).replace("tell /shop ", told) for each in trace}
        return [(line, texts.get(content, content)) for line, content in in_one_line(rows)]

    def cut(rows: list[tuple[str, Any]]) -> list[tuple[str, Any]]:
        return [(line, text[:25]) for line, text in rows]

    def in_tree(rows: list[tuple[str, Any]]) -> Counter[tuple[str, Any]]:
        # The tree also shows names, and shows branches and forks by their names.
        names = r"(part|job|fork job|gather|race|first_success|\d+ of \d+|\d at a time)(, |$)"
        rows = [(line.replace(" (interrupted)", ""), text) for line, text in cut(rows)]
        return Counter((re.sub(names, "", line).strip(", "), text) for line, text in rows)

    assert in_tree(in_one_line(drawn_in_tree(trace))) == in_tree(with_texts("tell /shop "))
    expected = cut(with_texts(""))
    check_diagram(cut(in_one_line(drawn_in_html(trace))), expected)
    check_diagram(cut(in_one_line(drawn_in_mermaid(trace))), expected)


def check_diagram(drawn: list[tuple[str, Any]], expected: list[tuple[str, Any]]) -> None:
    """Each row is drawn in its place, or counted by the fold in its place."""
    position = 0
    for line, text in drawn:
        if line.endswith("folded"):
            assert len(expected) > 200
            position += int(text.split()[0].replace(",", ""))
        else:
            assert (line, text) == expected[position]
            position += 1
    assert position == len(expected)
    assert drawn[-1] == expected[-1]


def check(seed: int) -> None:
    reference = RandomProgram(seed)
    expected = without_sections(reference.value)
    case = RandomProgram(seed)
    trace = dry_run(case.value)
    assert comparable(trace) == comparable(expected)
    assert case.calls == reference.calls
    skipped: Counter[int] = Counter()
    for headings, content in drawn_in_json(trace):
        if isinstance(content, int):
            record = trace.records[content - 1]
            if record.kind == "tell":
                assert fixed_labels(headings) == case.paths[record.subject]
        elif found := re.match(r"skipped_(\d+)", content):
            assert headings[-1].endswith(", not run")
            skipped[int(found[1])] += 1
    assert skipped + Counter(case.calls) == case.started
    check_pictures(trace)


@pytest.mark.search
@pytest.mark.parametrize("batch", seeds(4))
def test_the_pictures_of_a_random_program_show_what_has_run_and_what_has_not(batch: int) -> None:
    for seed in range(50 * batch, 50 * batch + 50):
        check(seed)


@pytest.mark.search
@pytest.mark.parametrize("batch", seeds(2))
def test_sections_do_not_change_when_fibers_take_turns(batch: int, monkeypatch) -> None:
    for seed in range(50 * batch, 50 * batch + 50):
        monkeypatch.setattr(fiber, "FUEL", 3 + seed % 7)
        value = RandomProgram(seed).value
        assert comparable(dry_run(value)) == comparable(without_sections(value))


@pytest.mark.search
@pytest.mark.parametrize("batch", seeds(1))
def test_the_folds_of_a_long_program_stand_for_the_rows_that_are_not_drawn(batch: int) -> None:
    for seed in range(3 * batch, 3 * batch + 3):
        parts = [RandomProgram(30 * seed + number).value.exit() for number in range(30)]
        before = [free_tell(SHOP, "first")] * 200  # a failed cleanup can end the others early
        trace = dry_run(gather(before + parts, concurrency=1 + seed % 3))
        assert "folded" in trace.to_mermaid()
        check_pictures(trace)
