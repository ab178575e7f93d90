"""What each way to combine flows means, in every world."""

import asyncio
import copy
import pickle
from typing import Any

import pytest
from common import Point
from flow.workers import Job, log, run
from worlds import World

from effactor import Program, exponential, fail, free_sleep, recurs
from effactor import pure as answering
from effactor.errors import AskTimeout, Failed, Timeout
from effactor.flow import (
    Continue,
    Done,
    FilterFailed,
    GuardFailed,
    LoopExhausted,
    NoBranch,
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

a = agent(Job("a"))
b = agent(Job("b"))
c = agent(Job("c"))
boom = ValueError("boom")
fails = agent(Job("fails", error=boom))


def same(value: Any) -> Any:
    return value


def upper(text: str) -> str:
    return text.upper()


# ---------------------------------------------------------------- agents and functions


def test_an_agent_answers_the_output_of_execute(world: World) -> None:
    assert run(world, a) == "a(x)"
    assert log == ["a begins", "a ends"]


def test_an_agent_fails_with_what_execute_raises(world: World) -> None:
    with pytest.raises(ValueError, match="boom") as caught:
        run(world, fails)
    assert caught.value is boom


def test_an_agent_has_a_time_limit_of_its_own(world: World) -> None:
    with pytest.raises(AskTimeout, match="within 2 s"):
        run(world, agent(Job("slow", 10), timeout=2), least=2)
    assert log == ["slow begins", "slow is interrupted"]


async def later(text: str) -> str:
    await asyncio.sleep(1)
    return text.upper()


class Polite:
    """A callable object."""

    async def __call__(self, text: str) -> str:
        return f"please {text}"


def sleeping(text: str) -> Program[str]:
    return free_sleep(1).then(answering(text.upper()))


def test_a_function_may_be_async_or_make_a_program(world: World) -> None:
    assert run(world, pure(upper)) == "X"
    assert run(world, pure(later), least=1) == "X"
    assert run(world, pure(sleeping), least=1) == "X"
    assert run(world, pure(lambda text: later(text + "y")), least=1) == "XY"
    assert run(world, pure(Polite())) == "please x"


def refuse(_value: Any) -> Any:
    raise boom


async def refuse_later(_value: Any) -> Any:
    raise boom


def a_program_that_fails(_value: Any) -> Program[Any, Exception]:
    return fail(boom)


def a_program_that_dies(_value: Any) -> Program[Any]:
    return answering(1).map(refuse)


@pytest.mark.search
@pytest.mark.parametrize(
    "function", [refuse, refuse_later, a_program_that_fails, a_program_that_dies]
)
def test_whatever_a_function_raises_is_a_failure_of_the_flow(world: World, function: Any) -> None:
    with pytest.raises(ValueError, match="boom") as caught:
        run(world, pure(function))
    assert caught.value is boom
    assert run(world, pure(function).recover(str)) == "boom"
    assert run(world, a.map(function).recover(str)) == "boom"
    assert run(world, a.and_then(function).recover(str)) == "boom"
    assert run(world, a.filter(function).recover(str)) == "boom"
    assert run(world, a.flat_map(function).recover(str)) == "boom"
    assert run(world, a.branch_on(function, b, c).recover(str)) == "boom"
    assert run(world, a.divert_to(b, function).recover(str)) == "boom"
    assert run(world, fails.recover(function).recover(str)) == "boom"


def test_a_failure_that_is_no_exception_is_one_for_the_flow(world: World) -> None:
    def fails_with_text(_value: object) -> Program[Any, str]:
        return fail("negative")

    with pytest.raises(Failed, match="failed with <str>") as raised:
        run(world, pure(fails_with_text))
    assert raised.value.error == "negative"
    assert run(world, pure(fails_with_text).recover(type)) is Failed


async def waits_for_a_cancelled_task(_value: object) -> None:
    task = asyncio.create_task(asyncio.sleep(10))
    task.cancel()
    await task


def reads_a_cancelled_task(_value: object) -> None:
    raise asyncio.CancelledError


@pytest.mark.parametrize("function", [waits_for_a_cancelled_task, reads_a_cancelled_task])
def test_the_cancellation_of_something_else_is_a_failure_of_the_flow(
    world: World, function: Any
) -> None:
    with pytest.raises(Failed, match=r"failed with CancelledError\("):
        run(world, pure(function))
    assert run(world, pure(function).recover(type)) is Failed


# ---------------------------------------------------------------- one after another


def test_map_changes_the_output(world: World) -> None:
    assert run(world, a.map(upper)) == "A(X)"


def test_flat_map_gives_the_output_to_the_next_flow(world: World) -> None:
    assert run(world, a.flat_map(b).flat_map(c)) == "c(b(a(x)))"
    assert log == ["a begins", "a ends", "b begins", "b ends", "c begins", "c ends"]


def test_flat_map_may_choose_the_next_flow_by_the_output(world: World) -> None:
    def choose(text: str) -> Any:
        return b if text.startswith("a") else c

    async def choose_later(text: str) -> Any:
        return choose(text)

    assert run(world, a.flat_map(choose)) == "b(a(x))"
    assert run(world, b.flat_map(choose_later)) == "c(b(x))"


def test_flat_map_says_so_if_its_function_makes_no_flow(world: World) -> None:
    wrong: Any = upper
    with pytest.raises(TypeError, match=r"next must return a Flow, got <str>; for this"):
        run(world, a.flat_map(wrong))


def test_tap_waits_for_the_side_and_keeps_the_output(world: World) -> None:
    assert run(world, a.tap(agent(Job("side", 1))).flat_map(b), least=1) == "b(a(x))"
    assert log == ["a begins", "a ends", "side begins", "side ends", "b begins", "b ends"]
    with pytest.raises(ValueError, match="boom"):
        run(world, a.tap(fails))


def test_and_then_calls_a_function_and_keeps_the_output(world: World) -> None:
    seen: list[str] = []
    assert run(world, a.and_then(seen.append)) == "a(x)"
    assert seen == ["a(x)"]


def test_a_filter_lets_pass_what_its_predicate_is_true_of(world: World) -> None:
    assert run(world, a.filter(lambda text: "a" in text)) == "a(x)"
    with pytest.raises(FilterFailed, match=r"false for <str>") as caught:
        run(world, a.filter(lambda text: "b" in text))
    assert caught.value.value == "a(x)"


def test_a_guard_is_a_flow_that_answers_true_or_false(world: World) -> None:
    def starts_with_a(text: str) -> bool:
        return text.startswith("a")

    assert run(world, a.guard(pure(starts_with_a))) == "a(x)"
    with pytest.raises(GuardFailed, match=r"is false for <str>"):
        run(world, b.guard(pure(starts_with_a)))


def test_a_guard_takes_no_text_for_an_answer(world: World) -> None:
    says_no: Any = agent(Job("no"))
    with pytest.raises(TypeError, match=r"check must return True or False, got <str>"):
        run(world, a.guard(says_no))


# ---------------------------------------------------------------- one or the other


def test_branch_goes_by_the_type_of_the_output(world: World) -> None:
    flow = pure(same).branch({bool: a, int: b, str: c})
    assert run(world, flow, True) == "a(True)"
    assert run(world, flow, 1) == "b(1)"
    assert run(world, flow, "x") == "c(x)"
    with pytest.raises(NoBranch, match=r"no flow for float, got 1\.5.*for bool, int, str"):
        run(world, flow, 1.5)


def test_branch_on_goes_by_a_predicate(world: World) -> None:
    async def is_long(text: str) -> bool:
        return len(text) > 4

    flow = a.branch_on(is_long, b, c)
    assert run(world, flow, "x") == "c(a(x))"
    assert run(world, flow, "xx") == "b(a(xx))"


# ---------------------------------------------------------------- after a failure


def test_recover_answers_what_the_handler_makes_of_the_exception(world: World) -> None:
    assert run(world, fails.recover(repr)) == "ValueError('boom')"
    assert run(world, a.recover(repr)) == "a(x)"


def test_recover_with_gives_the_exception_to_a_flow(world: World) -> None:
    assert run(world, fails.recover_with(a)) == "a(boom)"
    assert run(world, b.recover_with(a)) == "b(x)"


def test_fallback_to_gives_the_same_input_to_another_flow(world: World) -> None:
    assert run(world, b.flat_map(fails).fallback_to(a)) == "a(x)"
    assert run(world, b.fallback_to(a)) == "b(x)"
    assert log == ["b begins", "b ends"]


def test_retry_runs_the_flow_again_with_the_same_input(world: World) -> None:
    attempts: list[str] = []

    def third(text: str) -> str:
        attempts.append(text)
        if len(attempts) < 3:
            raise boom
        return "third"

    assert run(world, pure(third).retry(recurs(2) & exponential(1)), least=3) == "third"
    assert attempts == ["x", "x", "x"]
    with pytest.raises(ValueError, match="boom"):
        run(world, fails.retry(2))
    assert log == ["fails begins", "fails ends"] * 3


# ---------------------------------------------------------------- at once


def test_zip_gives_each_its_half_of_a_pair(world: World) -> None:
    assert run(world, a.zip(b), ("x", "y")) == ("a(x)", "b(y)")


@pytest.mark.parametrize("given", ["x", ["x", "y"], Point(1, 2)], ids=str)
def test_zip_gives_an_input_that_is_no_plain_tuple_to_both(world: World, given: Any) -> None:
    assert run(world, a.zip(b), given) == (f"a({given})", f"b({given})")


@pytest.mark.parametrize("given", [(), ("x",), ("x", "y", "z")], ids=len)
def test_zip_refuses_a_tuple_that_is_no_pair(world: World, given: Any) -> None:
    with pytest.raises(TypeError, match=rf"its length is {len(given)}; .* broadcast\(a, b\)"):
        run(world, a.zip(b), given)


def test_broadcast_gives_even_a_pair_to_all(world: World) -> None:
    assert run(world, broadcast(a, b), ("x", "y")) == ("a(('x', 'y'))", "b(('x', 'y'))")


def test_zip_all_gives_each_its_own_input(world: World) -> None:
    assert run(world, zip_all(a, b, c), ["x", "y", "z"]) == ["a(x)", "b(y)", "c(z)"]


def test_zip_all_drops_no_input_and_no_flow(world: World) -> None:
    with pytest.raises(ValueError, match=r"3 flows need 3 inputs, got 2: \[<str>, <str>\]"):
        run(world, zip_all(a, b, c), ["x", "y"])
    with pytest.raises(ValueError, match="2 flows need 2 inputs, got 3"):
        run(world, zip_all(a, b), ("x", "y", "z"))
    with pytest.raises(TypeError, match="2 flows need a tuple or list of 2 inputs, got <str>"):
        run(world, zip_all(a, b), "xy")
    assert log == []


def test_what_runs_at_once_takes_as_long_as_the_longest(world: World) -> None:
    one = agent(Job("1", 1))
    two = agent(Job("2", 2))
    three = agent(Job("3", 3))
    assert run(world, one.zip(three), least=3) == ("1(x)", "3(x)")
    assert run(world, broadcast(one, two, three), least=3) == ("1(x)", "2(x)", "3(x)")
    assert run(world, zip_all(three, one), ["x", "y"], least=3) == ["3(x)", "1(y)"]


def failures(error: Any) -> Any:
    return error.failures


def test_race_ends_as_the_first_does(world: World) -> None:
    slow = agent(Job("slow", 2))
    assert run(world, race(slow, a)) == "a(x)"
    with pytest.raises(ValueError, match="boom"):
        run(world, race(slow, fails))


def test_first_success_passes_over_failures(world: World) -> None:
    slow = agent(Job("slow", 2))
    assert run(world, first_success(slow, fails), least=2) == "slow(x)"
    assert run(world, first_success(fails, fails).recover(failures)) == (boom, boom)


def test_at_least_waits_for_all_and_counts_them(world: World) -> None:
    slow = agent(Job("slow", 2))
    quorum = run(world, at_least(2, slow, fails, a), least=2)
    assert quorum == QuorumResult(("slow(x)", "a(x)"), (boom,))
    late = OSError("late")
    quorum = run(world, at_least(1, agent(Job("late", 1, late)), fails, a), least=1)
    assert quorum == QuorumResult(("a(x)",), (late, boom))  # in the order of the flows
    too_few = at_least(2, fails, a, fails)
    assert run(world, too_few.recover(failures)) == (boom, boom)
    assert run(world, too_few.recover(str)).startswith("2 of 3 programs failed, but 2 must")
    with pytest.raises(MemoryError):
        run(world, at_least(1, agent(Job("exhausted", error=MemoryError())), a))


# ---------------------------------------------------------------- again and again


def countdown(n: int) -> Continue[int] | Done[str]:
    return Continue(n - 1) if n else Done("lift-off")


def test_a_loop_runs_until_its_body_is_done(world: World) -> None:
    assert run(world, loop(pure(countdown)), 9) == "lift-off"
    with pytest.raises(LoopExhausted, match=r"within max_iter=9 .* next round is 0") as caught:
        run(world, loop(pure(countdown), max_iter=9), 9)
    assert isinstance(caught.value, RuntimeError)


def test_a_loop_says_so_if_its_body_answers_something_else(world: World) -> None:
    wrong: Any = a
    with pytest.raises(TypeError, match=r"must return Continue\(value\) or Done.* got <str>"):
        run(world, loop(wrong))
    with pytest.raises(TypeError, match="must return the pair of Continue"):
        run(world, loop_with_state(wrong))


Seen = dict[str, list[int]]


def collect(given: tuple[int, Seen]) -> tuple[Continue[int] | Done[list[int]], Seen]:
    n, state = given
    state["seen"].append(n)
    if n:
        return Continue(n - 1), state
    return Done(state["seen"]), state


def test_a_loop_may_have_a_state_that_no_other_run_sees(world: World) -> None:
    first_state = {"seen": [7]}
    flow = loop_with_state(pure(collect), init_state=first_state)
    for _ in range(2):
        assert run(world, flow, 2) == [7, 2, 1, 0]
    assert first_state == {"seen": [7]}
    first_state["seen"].append(8)
    assert run(world, flow, 0) == [7, 0]  # the flow has a copy of the state


def test_a_function_may_make_the_state_of_each_run(world: World) -> None:
    flow = loop_with_state(pure(collect), init_state=lambda: {"seen": []})
    for _ in range(2):
        assert run(world, flow, 1) == [1, 0]


# ---------------------------------------------------------------- limits


def test_a_timeout_is_for_any_flow(world: World) -> None:
    slow = agent(Job("slow", 10))
    assert run(world, a.timeout(1)) == "a(x)"
    with pytest.raises(Timeout, match=r"the flow from Job\(\.\.\.\) did not end within 2 s"):
        run(world, a.flat_map(slow).map(upper).timeout(2), least=2)
    assert log == ["a begins", "a ends", "slow begins", "slow is interrupted"]


def test_concurrency_limits_how_many_agents_work_at_once(world: World) -> None:
    def most_workers(limit: int) -> int:
        working = 0
        highest = 0
        for line in log:
            working += {"begins": 1, "ends": -1}[line.split()[-1]]
            highest = max(highest, working)
        assert highest <= limit
        return highest

    ones = [agent(Job(str(n), 1)) for n in range(6)]
    assert run(world, broadcast(*ones).concurrency(2), least=3) == tuple(
        f"{n}(x)" for n in range(6)
    )
    assert most_workers(2) == 2
    one_by_one = broadcast(*ones[:3]).concurrency(1)
    run(world, broadcast(one_by_one, *ones[3:]).concurrency(4), least=3)
    assert most_workers(4) == 4
    # Whoever waits for an inner permit keeps no outer one from the others.
    in_turn = ones[3].flat_map(ones[4]).flat_map(ones[5])
    run(world, broadcast(one_by_one, in_turn).concurrency(2), least=3)
    # A round of a loop gives back its permit.
    run(world, loop(pure(countdown).tap(ones[0]).concurrency(1)), 2, least=3)


def test_a_flow_never_changes() -> None:
    flow: Any = pure(len).map(str)
    before = hash(flow)
    with pytest.raises(
        AttributeError, match="cannot change function of a MapStep: flows are immutable"
    ):
        flow.function = repr
    with pytest.raises(AttributeError, match="cannot change source of a MapStep"):
        del flow.source
    with pytest.raises(AttributeError, match="other"):
        flow.other = 1
    assert hash(flow) == before
    assert pickle.loads(pickle.dumps(flow)) == flow
    assert copy.deepcopy(flow) == flow
