"""Laws of `bind` and `then`, and of do-blocks, which are chains of them."""

from collections.abc import Callable
from typing import Any

from programs.law_suite.blocks import binding, in_turn
from programs.law_suite.functions import AnyProgram
from programs.law_suite.law import Same, law

from effactor import fail, pure

type Step = Callable[[Any], AnyProgram]


@law("monad", "pure(a).bind(k) ~ k(a)")
def bind_after_pure_calls_the_function_with_the_value(same: Same, a: Any, k: Step) -> None:
    # `k` may raise: where nothing runs yet, the second one must not be called.
    same(pure(a).bind(k), pure(None).bind(lambda _: k(a)))


@law("monad", "p.bind(pure) ~ p")
def bind_with_pure_changes_nothing(same: Same, p: AnyProgram) -> None:
    same(p.bind(pure), p)


@law("monad", "p.bind(k).bind(j) ~ p.bind(lambda x: k(x).bind(j))")
def bind_is_associative(same: Same, p: AnyProgram, k: Step, j: Step) -> None:
    same(p.bind(k).bind(j), p.bind(lambda x: k(x).bind(j)))


@law("monad", "p.map(f) ~ p.bind(lambda x: pure(f(x)))")
def map_equals_bind_with_pure(same: Same, p: AnyProgram, f: Callable[[Any], Any]) -> None:
    same(p.map(f), p.bind(lambda x: pure(f(x))))


@law("monad", "p.then(q) ~ p.bind(lambda _: q)")
def then_equals_bind_without_the_result(same: Same, p: AnyProgram, q: AnyProgram) -> None:
    same(p.then(q), p.bind(lambda _: q))


@law("monad", "p.tap(k) ~ p.bind(lambda x: k(x).map(lambda _: x))")
def tap_equals_bind_that_returns_the_first_result(same: Same, p: AnyProgram, k: Step) -> None:
    same(p.tap(k), p.bind(lambda x: k(x).map(lambda _: x)))


@law("monad", "fail(e).bind(k) ~ fail(e)")
def bind_does_not_call_its_function_after_a_failure(same: Same, e: Any, k: Step) -> None:
    same(fail(e).bind(k), fail(e))


@law("monad", "yield from p, k(x) and j(y) ~ p.bind(k).bind(j)")
def yield_from_equals_bind(same: Same, p: AnyProgram, k: Step, j: Step) -> None:
    same(binding(p, k, j), p.bind(k).bind(j))


@law("monad", "yield from p, q and r in a loop ~ their binds")
def yield_from_in_a_loop_equals_several_binds(
    same: Same, p: AnyProgram, q: AnyProgram, r: AnyProgram
) -> None:
    same(
        in_turn(parts=(p, q, r)),
        p.bind(lambda x: q.bind(lambda y: r.map(lambda z: [x, y, z]))),
    )


@law("monad", "a @program function that runs another one ~ one function with all steps")
def a_program_function_can_run_another_program_function(
    same: Same, p: AnyProgram, k: Step, j: Step
) -> None:
    same(binding(binding(p, k), j), binding(p, k, j))
