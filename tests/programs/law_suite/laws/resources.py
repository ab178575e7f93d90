"""Laws of finalizers: exactly once, in reverse order, however a program ends."""

from collections.abc import Callable
from typing import Any

from programs.law_suite.blocks import finishing
from programs.law_suite.effects import Broken
from programs.law_suite.functions import (
    Adds,
    AnyProgram,
    Closes,
    Raises,
    after_cleanup_died,
    as_it_ended,
)
from programs.law_suite.law import Same, law
from programs.law_suite.waiting import later

from effactor import bracket, fail, pure, race, scoped
from effactor.programs import acquire_release, never

type Step = Callable[[Any], AnyProgram]


def _seen(step: Step) -> Step:
    """Let the trace show for certain what a step is given."""
    return lambda given: Adds(1)(given).then(pure(given).bind(step))


@law("resources", "p.ensure(q) ~ p.exit(), then q, then as p ended")
def ensure_runs_the_finalizer_once_after_success_failure_and_defect(
    same: Same, p: AnyProgram, q: AnyProgram
) -> None:
    same(p.ensure(q.exit()), p.exit().bind(lambda x: q.exit().then(as_it_ended(x))))


@law("resources", "race(never().ensure(p), pure(a)) ~ p, then pure(a)")
def ensure_runs_the_finalizer_once_after_an_interrupt(same: Same, p: AnyProgram, a: Any) -> None:
    same(race(never().ensure(p.exit()), pure(a)), p.exit().then(pure(a)))


@law("resources", "p.ensure(q).ensure(r) ~ p.ensure(q.then(r))")
def inner_finalizers_run_before_outer_finalizers(
    same: Same, p: AnyProgram, q: AnyProgram, r: AnyProgram
) -> None:
    same(p.ensure(q.exit()).ensure(r.exit()), p.ensure(q.exit().then(r.exit())))


@law("resources", "race(never().ensure(p).ensure(q), pure(a)) ~ p, then q, then pure(a)")
def inner_finalizers_run_before_outer_finalizers_after_an_interrupt(
    same: Same, p: AnyProgram, q: AnyProgram, a: Any
) -> None:
    same(
        race(never().ensure(p.exit()).ensure(q.exit()), pure(a)),
        p.exit().then(q.exit()).then(pure(a)),
    )


@law("resources", "p.ensure(dying).ensure(q) ~ p.exit(), then q, then the defect, with that of p")
def the_other_finalizers_run_after_a_defect_in_a_finalizer(
    same: Same, p: AnyProgram, q: AnyProgram, a: Any
) -> None:
    dying = pure(a).map(Raises("dying"))
    same(
        p.ensure(dying).ensure(q.exit()),
        p.exit().bind(lambda x: q.exit().then(after_cleanup_died(x, Broken("dying", a)))),
    )


@law("resources", "race(pure(a).ensure(p).then(q), pure(b)) ~ p, then pure(b)")
def an_interrupt_waits_until_a_running_finalizer_ends(
    same: Same, p: AnyProgram, q: AnyProgram, a: Any, b: Any
) -> None:
    same(race(pure(a).ensure(later(p.exit())).then(q), pure(b)), p.exit().then(pure(b)))


@law("resources", "try p, finally q ~ p.ensure(q)")
def finally_in_a_program_function_equals_ensure(
    same: Same, p: AnyProgram, q: AnyProgram, a: Any
) -> None:
    same(finishing(p, q.exit()), p.ensure(q.exit()))
    same(race(finishing(never(), q.exit()), pure(a)), race(never().ensure(q.exit()), pure(a)))


@law("resources", "bracket(p, k, j) ~ p.bind(lambda x: k(x).ensure(j(x)))")
def bracket_equals_bind_with_ensure(same: Same, p: AnyProgram, k: Step, j: Step) -> None:
    release = Closes(j)
    same(
        bracket(p, k, release),
        p.bind(lambda x: pure(x).bind(k).ensure(pure(x).bind(release))),
    )


@law("resources", "bracket(fail(e), k, j) ~ fail(e)")
def bracket_does_not_release_after_a_failed_acquire(same: Same, e: Any, k: Step, j: Step) -> None:
    same(bracket(fail(e), k, Closes(j)), fail(e))


@law("resources", "race(bracket(p, lambda _: never(), j), pure(a)) ~ p.bind(j), then pure(a)")
def bracket_does_not_interrupt_acquire_and_then_releases(
    same: Same, p: AnyProgram, j: Step, a: Any
) -> None:
    release = Closes(j)
    bracketed = bracket(later(p.exit()), lambda _: never(), release)
    same(race(bracketed, pure(a)), p.exit().bind(release).then(pure(a)))


@law("resources", "race(bracket(pure(b), lambda _: never(), j), pure(a)) ~ j(b), then pure(a)")
def bracket_releases_once_after_an_interrupt(same: Same, j: Step, a: Any, b: Any) -> None:
    bracketed = bracket(pure(b), lambda _: never(), Closes(j))
    same(race(bracketed, pure(a)), Closes(j)(b).then(pure(a)))


@law("resources", "scoped(acquire_release(p, j).bind(k)) ~ bracket(p, k, j)")
def scoped_with_one_resource_equals_bracket(same: Same, p: AnyProgram, k: Step, j: Step) -> None:
    same(scoped(acquire_release(p, Closes(j)).bind(k)), bracket(p, k, Closes(j)))


@law("resources", "a scope that acquires a, then b, then runs p ~ p.ensure(k(b)).ensure(j(a))")
def scoped_releases_resources_in_reverse_order(
    same: Same, p: AnyProgram, k: Step, j: Step, a: Any, b: Any
) -> None:
    first = Closes(_seen(j))
    second = Closes(_seen(k))
    acquiring = acquire_release(pure(a), first).then(acquire_release(pure(b), second))
    same(scoped(acquiring.then(p)), p.ensure(second(b)).ensure(first(a)))


@law("resources", "scoped(p) ~ p, if p leaves nothing to its scope")
def scoped_without_resources_changes_nothing(same: Same, p: AnyProgram) -> None:
    same(scoped(p), p)


@law("resources", "p.uninterruptible() ~ p, and p.on_interrupt(q) ~ p")
def uninterruptible_changes_nothing_without_an_interrupt(
    same: Same, p: AnyProgram, q: AnyProgram
) -> None:
    same(p.uninterruptible(), p)
    same(p.on_interrupt(q.exit()), p)


@law("resources", "race(never().on_interrupt(p), pure(a)) ~ p, then pure(a)")
def on_interrupt_runs_its_program_after_an_interrupt(same: Same, p: AnyProgram, a: Any) -> None:
    same(race(never().on_interrupt(p.exit()), pure(a)), p.exit().then(pure(a)))


@law("resources", "race(p.uninterruptible().then(q), pure(a)) ~ p.exit(), then pure(a)")
def an_interrupt_waits_until_an_uninterruptible_program_ends(
    same: Same, p: AnyProgram, q: AnyProgram, a: Any
) -> None:
    held = later(p.exit()).uninterruptible()
    same(race(held.then(q), pure(a)), p.exit().then(pure(a)))


@law("resources", "race(p.uninterruptible().then(q).uninterruptible(), pure(a)) ~ p, q, pure(a)")
def a_nested_uninterruptible_section_does_not_end_the_outer_section(
    same: Same, p: AnyProgram, q: AnyProgram, a: Any
) -> None:
    inner = later(p.exit()).uninterruptible()
    same(
        race(inner.then(later(q.exit())).uninterruptible(), pure(a)),
        p.exit().then(q.exit()).then(pure(a)),
    )
