"""The laws of schedules, up to what they decide: seen by listing their delays."""

import pickle
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from effactor import Program, exponential, fail, free_call, programs, recurs, run_free, spaced
from effactor.schedules import Schedule, fixed

type AnySchedule = Schedule[Any]


def is_even(given: int) -> bool:
    return given % 2 == 0


def is_small(given: int) -> bool:
    return given < 8


seconds = st.sampled_from([0, 0.1, 0.3, 1, 1.5, 2, 7.25])
intervals = st.sampled_from([0.1, 0.3, 1, 1.5, 2])
counts = st.integers(0, 5)
leaves: st.SearchStrategy[AnySchedule] = st.one_of(
    counts.map(recurs),
    seconds.map(spaced),
    intervals.map(fixed),
    st.builds(
        exponential,
        seconds,
        st.sampled_from([1, 2, 3]),
        st.none() | seconds,
        st.sampled_from([0, 0.5, 1]),
    ),
)


def both(left: AnySchedule, right: AnySchedule) -> AnySchedule:
    return left & right


def either(left: AnySchedule, right: AnySchedule) -> AnySchedule:
    return left | right


def in_turn(first: AnySchedule, second: AnySchedule) -> AnySchedule:
    return first.then(second)


def only_while(schedule: AnySchedule, predicate: Callable[[int], bool]) -> AnySchedule:
    return schedule.while_(predicate)


def limited_to(schedule: AnySchedule, limit: float) -> AnySchedule:
    return schedule.up_to(limit)


def combine(inner: st.SearchStrategy[AnySchedule]) -> st.SearchStrategy[AnySchedule]:
    return st.one_of(
        st.builds(both, inner, inner),
        st.builds(either, inner, inner),
        st.builds(in_turn, inner, inner),
        st.builds(only_while, inner, st.sampled_from([is_even, is_small])),
        st.builds(limited_to, inner, seconds),
    )


schedules = st.recursive(leaves, combine, max_leaves=5)


@dataclass
class Circumstances:
    """What a schedule meets with: what each round ends with, the chances, the durations."""

    inputs: list[int]
    chances: list[float]
    durations: list[float]

    def delays_of(self, schedule: AnySchedule) -> list[float]:
        return schedule.delays(
            inputs=self.inputs, chance=self.chances, durations=self.durations, limit=20
        )


ROUNDS = 12
circumstances = st.builds(
    Circumstances,
    st.lists(st.integers(0, 9), min_size=ROUNDS, max_size=ROUNDS),
    st.lists(st.floats(0, 1, exclude_max=True), min_size=ROUNDS, max_size=ROUNDS),
    st.lists(st.sampled_from([0, 0.05, 0.5, 2.5]), min_size=ROUNDS, max_size=ROUNDS),
)


@pytest.mark.search
@given(schedules, schedules, circumstances)
def test_both_and_either_are_commutative(a: Any, b: Any, world: Circumstances) -> None:
    assert world.delays_of(a & b) == world.delays_of(b & a)
    assert world.delays_of(a | b) == world.delays_of(b | a)


@pytest.mark.search
@given(schedules, schedules, schedules, circumstances)
def test_both_either_and_then_are_associative(a: Any, b: Any, c: Any, world: Circumstances) -> None:
    assert world.delays_of((a & b) & c) == world.delays_of(a & (b & c))
    assert world.delays_of((a | b) | c) == world.delays_of(a | (b | c))
    assert world.delays_of(a.then(b).then(c)) == world.delays_of(a.then(b.then(c)))


@given(schedules, circumstances)
def test_both_and_either_are_idempotent_even_with_jitter(a: Any, world: Circumstances) -> None:
    assert world.delays_of(a & a) == world.delays_of(a)
    assert world.delays_of(a | a) == world.delays_of(a)


@pytest.mark.search
@given(schedules, circumstances)
def test_what_never_recurs_ends_both_and_is_neutral_in_the_others(
    a: Any, world: Circumstances
) -> None:
    assert world.delays_of(recurs(0)) == []
    assert world.delays_of(recurs(0) & a) == []
    assert world.delays_of(recurs(0) | a) == world.delays_of(a)
    assert world.delays_of(a.then(recurs(0))) == world.delays_of(a)


@given(schedules, circumstances)
def test_what_always_recurs_at_once_is_neutral_in_both(a: Any, world: Circumstances) -> None:
    assert world.delays_of(spaced(0) & a) == world.delays_of(a)


@given(counts, counts, circumstances)
def test_counts_combine_as_their_minimum_maximum_and_sum(
    a: int, b: int, world: Circumstances
) -> None:
    assert world.delays_of(recurs(a)) == [0.0] * a
    assert world.delays_of(recurs(a) & recurs(b)) == world.delays_of(recurs(min(a, b)))
    assert world.delays_of(recurs(a) | recurs(b)) == world.delays_of(recurs(max(a, b)))
    assert world.delays_of(recurs(a).then(recurs(b))) == world.delays_of(recurs(a + b))


@pytest.mark.search
@given(schedules, circumstances)
def test_a_limit_changes_nothing_before_it(a: Any, world: Circumstances) -> None:
    whole = world.delays_of(a)
    for limited in (a.while_(is_small), a.up_to(3), a & recurs(3)):
        seen = world.delays_of(limited)
        assert seen == whole[: len(seen)]
    assert len(world.delays_of(a & recurs(3))) == min(3, len(whole))


@pytest.mark.search
@given(schedules, seconds, circumstances)
def test_nothing_begins_later_than_the_limit(a: Any, limit: float, world: Circumstances) -> None:
    elapsed = world.durations[0]
    for delay, duration in zip(world.delays_of(a.up_to(limit)), world.durations[1:], strict=False):
        assert elapsed + delay <= limit + 1e-6
        elapsed += delay + duration


@pytest.mark.search
@given(schedules, circumstances)
def test_a_schedule_that_needs_no_time_or_chance_does_not_look_at_it(
    a: Any, world: Circumstances
) -> None:
    other = Circumstances(world.inputs, [0.25] * ROUNDS, [7.0] * ROUNDS)
    if not a._needs_time:
        other.chances = world.chances
        assert world.delays_of(a) == other.delays_of(a)
    if not a._needs_time and not a._needs_chance:
        other.chances = [0.25] * ROUNDS
        assert world.delays_of(a) == other.delays_of(a)
    if not a._needs_input:
        other = Circumstances([1] * ROUNDS, world.chances, world.durations)
        assert world.delays_of(a) == other.delays_of(a)


@pytest.mark.search
@given(schedules, circumstances)
def test_a_schedule_is_never_used_up(a: Any, world: Circumstances) -> None:
    assert world.delays_of(a) == world.delays_of(a)


@given(schedules)
def test_a_schedule_is_a_value(a: Any) -> None:
    again = pickle.loads(pickle.dumps(a))
    assert again == a
    assert hash(again) == hash(a)
    assert repr(again) == repr(a)
    for name in a.__dataclass_fields__:
        with pytest.raises(AttributeError):
            setattr(a, name, getattr(a, name))


@given(schedules)
def test_the_repr_is_the_expression_that_made_it(a: Any) -> None:
    assert eval(repr(a)) == a  # noqa: S307 - our own text


class Clock:
    """Answers the operations that a schedule leads to, and notes what is waited for."""

    def __init__(self, world: Circumstances) -> None:
        self.elapsed = 0.0
        self.waited: list[float] = []
        self.inputs = iter(world.inputs)
        self.durations = iter(world.durations)

    def now(self, _operation: Any) -> datetime:
        return datetime(2000, 1, 1, tzinfo=UTC) + timedelta(seconds=self.elapsed)

    def sleep(self, operation: programs.Sleep) -> None:
        assert operation.seconds > 0
        self.waited.append(operation.seconds)
        self.elapsed += operation.seconds

    def call(self, _operation: Any) -> int:
        self.elapsed += next(self.durations)
        return next(self.inputs)


@pytest.mark.search
@pytest.mark.parametrize("retried", [True, False])
@given(a=schedules, world=circumstances)
def test_what_is_listed_is_what_is_waited(retried: bool, a: Any, world: Circumstances) -> None:
    limited = recurs(ROUNDS - 1) & a
    clock = Clock(world)
    one: Program[int] = free_call(int)
    again: Program[Any, Any] = one.bind(fail).retry(limited) if retried else one.repeat(limited)
    run_free(
        again.attempt(),
        {
            programs.Now: clock.now,
            programs.Random: lambda _: 0.5,
            programs.Sleep: clock.sleep,
            programs.Call: clock.call,
        },
    )
    world.chances = [0.5] * ROUNDS
    listed = world.delays_of(limited)
    assert clock.waited == pytest.approx([delay for delay in listed if delay > 0])
    assert ROUNDS - len(list(clock.inputs)) == len(listed) + 1
