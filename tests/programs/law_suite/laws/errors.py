"""Laws of failures, defects and interrupts: what recovers from each, and what does not."""

from collections.abc import Callable
from typing import Any

from programs.law_suite.blocks import catching, recovering, swallowing
from programs.law_suite.effects import Broken, Wrong
from programs.law_suite.functions import AnyProgram, Raises, as_it_ended
from programs.law_suite.law import Same, law
from returns.result import Success

from effactor import Succeeded, catch, fail, from_result, pure, race
from effactor.programs import never

type Step = Callable[[Any], AnyProgram]


def dying(value: Any) -> AnyProgram:
    """Make a program that dies."""
    return pure(value).map(Raises("dying"))


@law("errors", "fail(e).lash(k) ~ k(e), and pure(a).lash(k) ~ pure(a)")
def lash_calls_its_function_with_the_failure(same: Same, a: Any, e: Any, k: Step) -> None:
    same(fail(e).lash(k), pure(e).bind(k))
    same(pure(a).lash(k), pure(a))


@law("errors", "p.lash(fail) ~ p")
def lash_with_fail_changes_nothing(same: Same, p: AnyProgram) -> None:
    same(p.lash(fail), p)


@law("errors", "p.lash(k).lash(j) ~ p.lash(lambda x: k(x).lash(j))")
def lash_is_associative(same: Same, p: AnyProgram, k: Step, j: Step) -> None:
    # A step that raises is a defect in both: `pure(x).bind(k)` raises when it runs.
    same(p.lash(k).lash(j), p.lash(lambda x: pure(x).bind(k).lash(j)))


@law("errors", "p.alt(f) ~ p.lash(lambda x: fail(f(x)))")
def alt_equals_lash_with_another_failure(
    same: Same, p: AnyProgram, f: Callable[[Any], Any]
) -> None:
    same(p.alt(f), p.lash(lambda x: fail(f(x))))


@law("errors", "p.or_else(q) ~ p.lash(lambda _: q)")
def or_else_equals_lash_without_the_failure(same: Same, p: AnyProgram, q: AnyProgram) -> None:
    same(p.or_else(q), p.lash(lambda _: q))


@law("errors", "catch(Wrong)(k)(fail(w)) ~ k(w), of other failures fail(e), of pure(a) pure(a)")
def catch_handles_only_failures_of_its_class(same: Same, a: Any, k: Step) -> None:
    same(catch(Wrong)(k)(fail(Wrong(a))), pure(Wrong(a)).bind(k))
    same(catch(Wrong)(k)(fail(a)), fail(a))
    same(catch(Wrong)(k)(pure(a)), pure(a))


@law("errors", "catch(Wrong)(k)(p) ~ p.lash(lambda x: k(x) if x is a Wrong else fail(x))")
def catch_equals_lash_with_a_check_of_the_class(same: Same, p: AnyProgram, k: Step) -> None:
    same(catch(Wrong)(k)(p), p.lash(lambda x: k(x) if isinstance(x, Wrong) else fail(x)))


@law("errors", "try p, except Wrong: k ~ catch(Wrong)(k)(p)")
def try_in_a_program_function_equals_catch(same: Same, p: AnyProgram, k: Step) -> None:
    same(catching(p, k), catch(Wrong)(k)(p))


@law("errors", "try p, except Failed: k ~ p.lash(k), if no failure is an exception")
def except_failed_catches_failures_that_are_not_exceptions(
    same: Same, p: AnyProgram, k: Step
) -> None:
    plain = p.alt(lambda x: ("plain", x))
    same(recovering(plain, k), plain.lash(k))


@law("errors", "dying.lash(k), .attempt(), .or_else(q), catch(Broken)(k)(dying) ~ dying")
def error_handlers_do_not_handle_defects(same: Same, a: Any, k: Step, q: AnyProgram) -> None:
    for recovered in (
        dying(a).lash(k),
        dying(a).attempt(),
        dying(a).or_else(q),
        catch(Broken)(k)(dying(a)),
        dying(a).alt(lambda x: x),
        recovering(dying(a), k),
    ):
        same(recovered, dying(a))


@law("errors", "race(never().exit().then(p), pure(a)) ~ pure(a)")
def error_handlers_do_not_handle_interrupts(same: Same, a: Any, p: AnyProgram, k: Step) -> None:
    for recovered in (
        never().exit(),
        never().attempt(),
        never().lash(k),
        never().or_else(p),
        never().refine(BaseException),
        swallowing(never()),
    ):
        same(race(recovered.then(p), pure(a)), pure(a))


@law("errors", "p.attempt().bind(from_result) ~ p")
def from_result_is_the_inverse_of_attempt(same: Same, p: AnyProgram) -> None:
    same(p.attempt().bind(from_result), p)


@law("errors", "p.exit().bind(as_it_ended) ~ p")
def exit_returns_the_result_or_error_of_the_program(same: Same, p: AnyProgram) -> None:
    same(p.exit().bind(as_it_ended), p)


@law("errors", "p.attempt().attempt() ~ p.attempt().map(Success)")
def attempt_never_fails(same: Same, p: AnyProgram) -> None:
    same(p.attempt().attempt(), p.attempt().map(Success))


@law("errors", "p.exit().exit() ~ p.exit().map(Succeeded)")
def exit_never_fails_or_raises(same: Same, p: AnyProgram) -> None:
    same(p.exit().exit(), p.exit().map(Succeeded))


@law("errors", "dying.refine(Broken) ~ fail(the defect), p.refine(Broken) twice ~ once")
def refine_turns_a_defect_of_its_class_into_a_failure(same: Same, p: AnyProgram, a: Any) -> None:
    same(dying(a).refine(Broken), fail(Broken("dying", a)))
    same(p.refine(Broken).refine(Broken), p.refine(Broken))


@law("errors", "p.refine(Unrelated) ~ p")
def refine_does_not_change_other_defects(same: Same, p: AnyProgram) -> None:
    same(p.refine(FloatingPointError), p)
