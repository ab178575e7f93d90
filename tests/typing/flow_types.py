"""Flows know their input and output, however they are combined."""

from collections.abc import Sequence
from typing import Any, assert_type

from effactor import Program, free_sleep
from effactor.agents import AgentActor
from effactor.flow import (
    Continue,
    Done,
    Flow,
    QuorumResult,
    agent,
    at_least,
    broadcast,
    first_success,
    loop,
    loop_with_state,
    pure,
    race,
    zip_all,
)
from effactor.moa import LayerOutput, moa_layer, moa_tree


class Count(AgentActor[str, int]):
    """From text to number."""


class Write(AgentActor[int, str]):
    """From number to text."""


class Excuse(AgentActor[Exception, bytes]):
    """From an exception to bytes."""


count = agent(Count)
write = agent(Write)
excuse = agent(Excuse)
assert_type(count, Flow[str, int])
assert_type(agent(Count, timeout=1), Flow[str, int])
assert_type(agent(lambda: Count()), Flow[str, int])  # noqa: PLW0108 - a factory
wider: Flow[str, int | bytes] = agent(Count)


async def later(number: int) -> bytes:
    return bytes(number)


def sleeping(number: int) -> Program[None]:
    return free_sleep(number)


# ------------------------------------------------------------ functions
assert_type(count.map(later), Flow[str, bytes])
assert_type(count.map(sleeping), Flow[str, None])
assert_type(count.map(lambda number: number > 1), Flow[str, bool])
assert_type(pure(later), Flow[int, bytes])
assert_type(count.recover(lambda _: None), Flow[str, int | None])
assert_type(count.filter(lambda number: number > 1).and_then(later), Flow[str, int])

# ------------------------------------------------------------ one after another
assert_type(count.flat_map(write), Flow[str, str])
assert_type(
    count.flat_map(lambda number: write if number else write.map(str.upper)), Flow[str, str]
)
assert_type(count.recover_with(excuse), Flow[str, int | bytes])
assert_type(count.fallback_to(count.flat_map(write)), Flow[str, int | str])
assert_type(count.branch_on(bool, write, pure(later)), Flow[str, str | bytes])
assert_type(count.branch({int: write, bool: write}), Flow[str, str])
several: Flow[str, object] = count.branch({bool: agent(Write), int: agent(Write).map(len)})
assert_type(count.tap(write).notify(write).divert_to(write, bool), Flow[str, int])
assert_type(count.timeout(1).retry(3).concurrency(2), Flow[str, int])
assert_type(count.guard(write.map(bool)), Flow[str, int])
count.flat_map(count)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
count.tap(count)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
count.guard(write)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
count.recover_with(count)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
count.fallback_to(write)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]

# ------------------------------------------------------------ at once
same_input = count.zip(count.flat_map(write))
assert_type(same_input, Flow[str | tuple[str, str], tuple[int, str]])
assert_type(same_input.to_program("a"), Program[tuple[int, str], Exception])
assert_type(same_input.to_program(("a", "b")), Program[tuple[int, str], Exception])
same_input.to_program(1)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
same_input.to_program(("a", 1))  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
three = same_input.zip(count)
assert_type(three.to_program("a"), Program[tuple[tuple[int, str], int], Exception])
assert_type(three.to_program((("a", "b"), "c")), Program[tuple[tuple[int, str], int], Exception])
assert_type(count.zip(write), Flow[tuple[str, int], tuple[int, str]])
assert_type(
    agent(Count).zip(agent(Count)).map(lambda pair: pair[0] + pair[1]).to_program("a"),
    Program[int, Exception],
)
assert_type(broadcast(count, count.flat_map(write)), Flow[str, tuple[int, str]])
assert_type(race(count, count.flat_map(write)), Flow[str, int | str])
assert_type(first_success(count, count, count.map(later)), Flow[str, int | bytes])
assert_type(at_least(1, count, count), Flow[str, QuorumResult[int]])
assert_type(zip_all(count, write), Flow[tuple[str, int], list[int | str]])
many = [count, count]
assert_type(zip_all(*many), Flow[Sequence[str] | tuple[object, ...], list[int]])
assert_type(broadcast(*many), Flow[str, tuple[int, ...]])
assert_type(at_least(1, *many), Flow[str, QuorumResult[int]])
zip_all(*many).to_program([1, 2])  # type: ignore[list-item]  # pyright: ignore[reportArgumentType]

# ------------------------------------------------------------ five, each of its own type; six
numbers = count.map(later)
words = count.map(str)
assert_type(
    broadcast(count, words, numbers, count, words), Flow[str, tuple[int, str, bytes, int, str]]
)
assert_type(race(count, words, numbers, count, words), Flow[str, int | str | bytes])
assert_type(at_least(1, count, words, count, count, words), Flow[str, QuorumResult[int | str]])
assert_type(
    zip_all(count, write, count, write, count),
    Flow[tuple[str, int, str, int, str], list[int | str]],
)
assert_type(broadcast(count, count, count, count, count, count), Flow[str, tuple[int, ...]])
assert_type(race(count, count, count, count, count, count), Flow[str, int])
assert_type(first_success(count, count, count, count, count, count), Flow[str, int])
assert_type(at_least(1, count, count, count, count, count, count), Flow[str, QuorumResult[int]])
different = zip_all(count, write, count, write, count, write).to_program(("a", 1, "b", 2, "c", 3))


# ------------------------------------------------------------ loops
def down(number: int) -> Continue[int] | Done[str]:
    return Continue(number - 1) if number else Done("done")


def collect(given: tuple[int, list[int]]) -> tuple[Continue[int] | Done[str], list[int]]:
    return down(given[0]), [*given[1], given[0]]


assert_type(loop(pure(down)), Flow[int, str])
assert_type(loop_with_state(pure(collect), init_state=list[int]), Flow[int, str])
assert_type(loop_with_state(pure(collect), init_state=[1]), Flow[int, str])
loop_with_state(pure(collect), init_state="x")  # type: ignore[misc]  # pyright: ignore[reportArgumentType, reportCallIssue]


# ------------------------------------------------------------ mixtures
class Longest(AgentActor[QuorumResult[int], int]):
    """From proposals to the result."""


class Editor(AgentActor[QuorumResult[int], LayerOutput[str]]):
    """From proposals to a result with a directive."""


longest = moa_layer([Count], Longest)
edited = moa_layer([Count, count], agent(Editor))
assert_type(longest.to_program("a"), Program[LayerOutput[int], Exception])
assert_type(moa_tree([longest]), Flow[Any, int])
assert_type(moa_tree([edited for _ in range(3)]), Flow[Any, str])
assert_type(moa_tree([edited, longest]), Flow[Any, Any])  # a list does not tell which is last

# ------------------------------------------------------------ programs
_ = assert_type(count.to_program("x"), Program[int, Exception])
_ = count.to_program(1)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]


def a_flow_that_takes_more_or_answers_less_will_do(
    wide: Flow[object, bool], narrow: Flow[str, int]
) -> tuple[Flow[str, int], Flow[object, bool]]:
    return wide, narrow  # type: ignore[return-value]  # pyright: ignore[reportReturnType]
