"""Laws of `map` and `alt`: they change results and failures, and nothing else."""

from collections.abc import Callable
from typing import Any

from programs.law_suite.functions import AnyProgram
from programs.law_suite.law import Same, law

from effactor import fail, pure

type Function = Callable[[Any], Any]


def identity(value: Any) -> Any:
    """Return the value."""
    return value


@law("functor", "p.map(identity) ~ p")
def map_with_the_identity_function_changes_nothing(same: Same, p: AnyProgram) -> None:
    same(p.map(identity), p)


@law("functor", "p.map(f).map(g) ~ p.map(g after f)")
def two_maps_equal_one_map_with_both_functions(
    same: Same, p: AnyProgram, f: Function, g: Function
) -> None:
    same(p.map(f).map(g), p.map(lambda x: g(f(x))))


@law("functor", "pure(a).map(f) ~ pure(f(a)), or raises what f raises")
def map_calls_the_function_once_with_the_result(same: Same, a: Any, f: Function) -> None:
    same(pure(a).map(f), pure(a).bind(lambda x: pure(f(x))))


@law("functor", "p.alt(identity) ~ p")
def alt_with_the_identity_function_changes_nothing(same: Same, p: AnyProgram) -> None:
    same(p.alt(identity), p)


@law("functor", "p.alt(f).alt(g) ~ p.alt(g after f)")
def two_alts_equal_one_alt_with_both_functions(
    same: Same, p: AnyProgram, f: Function, g: Function
) -> None:
    same(p.alt(f).alt(g), p.alt(lambda x: g(f(x))))


@law("functor", "fail(e).map(f) ~ fail(e), and pure(a).alt(f) ~ pure(a)")
def map_does_not_change_failures_and_alt_does_not_change_results(
    same: Same, a: Any, e: Any, f: Function
) -> None:
    same(fail(e).map(f), fail(e))
    same(pure(a).alt(f), pure(a))


@law("functor", "p.swap().swap() ~ p, and p.swap().map(f).swap() ~ p.alt(f)")
def swap_exchanges_result_and_failure(same: Same, p: AnyProgram, f: Function) -> None:
    same(p.swap().swap(), p)
    same(p.swap().map(f).swap(), p.alt(f))


@law("functor", "p.named(text) ~ p")
def named_does_not_change_the_behavior(same: Same, p: AnyProgram) -> None:
    same(p.named("a name"), p)
