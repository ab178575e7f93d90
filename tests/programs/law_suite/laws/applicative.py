"""Laws of `apply`: a program, and a program that returns a function."""

from collections.abc import Callable
from typing import Any

from programs.law_suite.functions import AnyProgram, With
from programs.law_suite.law import Same, law

from effactor import fail, pure

type Function = Callable[[Any], Any]


def _after(later: Function) -> Callable[[Function], Function]:
    def composed(earlier: Function) -> Function:
        return lambda x: later(earlier(x))

    return composed


@law("applicative", "p.apply(pure(identity)) ~ p")
def apply_with_the_identity_function_changes_nothing(same: Same, p: AnyProgram) -> None:
    same(p.apply(pure(lambda x: x)), p)


@law("applicative", "pure(a).apply(pure(f)) ~ pure(a).map(f)")
def apply_with_pure_equals_map(same: Same, a: Any, f: Function) -> None:
    same(pure(a).apply(pure(f)), pure(a).map(f))


@law("applicative", "p.apply(q) ~ p.bind(lambda x: q.map(lambda f: f(x)))")
def apply_runs_its_argument_second(same: Same, p: AnyProgram, q: AnyProgram, f: Function) -> None:
    answering = q.map(With).map(_after).map(lambda before: before(f))
    same(p.apply(answering), p.bind(lambda x: answering.map(lambda function: function(x))))


@law("applicative", "p.apply(q).apply(r) ~ p.apply(q.apply(r.map(compose)))")
def apply_is_associative(same: Same, p: AnyProgram, q: AnyProgram, r: AnyProgram) -> None:
    # Functions that cannot raise: it is not the same whether they are called before r runs.
    first = q.map(With)
    second = r.map(With)
    same(p.apply(first).apply(second), p.apply(first.apply(second.map(_after))))


@law("applicative", "fail(e).apply(q) ~ fail(e)")
def apply_does_not_run_its_argument_after_a_failure(same: Same, e: Any, q: AnyProgram) -> None:
    same(fail(e).apply(q), fail(e))
