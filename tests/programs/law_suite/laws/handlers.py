"""Laws of `handle`: which handler handles an effect."""

from collections.abc import Callable
from typing import Any

from programs.law_suite.effects import Add, Take
from programs.law_suite.functions import AnyProgram, Tags
from programs.law_suite.law import Same, law

from effactor import fail, gather, handle, on, perform, pure
from effactor.programs._structure import is_program

type Step = Callable[[Any], AnyProgram]
type Handler = Callable[[Any], Any]


def _adding(h: Handler) -> Callable[[AnyProgram], AnyProgram]:
    return handle(Add)(h)


def _taking(h: Handler) -> Callable[[AnyProgram], AnyProgram]:
    return handle(Take)(h)


@law("handlers", "handle(h)(pure(a)) ~ pure(a), and handle(h)(fail(e)) ~ fail(e)")
def a_handler_does_not_change_a_program_without_effects(
    same: Same, h: Handler, a: Any, e: Any
) -> None:
    same(_adding(h)(pure(a)), pure(a))
    same(_adding(h)(fail(e)), fail(e))


@law("handlers", "handle(h)(p.bind(k)) ~ handle(h)(p).bind(lambda x: handle(h)(k(x)))")
def a_handler_around_bind_handles_both_programs(
    same: Same, h: Handler, p: AnyProgram, k: Step
) -> None:
    handled = _adding(h)
    same(handled(p.bind(k)), handled(p).bind(lambda x: handled(k(x))))


@law("handlers", "handle(h)(p.lash(k)) ~ handle(h)(p).lash(lambda x: handle(h)(k(x)))")
def a_handler_around_lash_handles_both_programs(
    same: Same, h: Handler, p: AnyProgram, k: Step
) -> None:
    handled = _adding(h)
    same(handled(p.lash(k)), handled(p).lash(lambda x: handled(k(x))))


@law("handlers", "handle(h)(perform(x)) ~ h(x)")
def perform_runs_the_program_of_the_handler(same: Same, h: Handler, n: int) -> None:
    effect = Add(n)

    def answered(_: object) -> AnyProgram:
        answer = h(effect)
        return answer if is_program(answer) else pure(answer)

    same(_adding(h)(perform(effect)), pure(None).bind(answered))


@law("handlers", "handle(perform)(p) ~ p")
def a_handler_that_performs_the_same_effect_again_changes_nothing(
    same: Same, p: AnyProgram
) -> None:
    same(_adding(perform)(p), p)


@law("handlers", "handle(i)(handle(h)(p)) ~ handle(h)(p), if h performs nothing")
def the_innermost_handler_handles_the_effect(same: Same, p: AnyProgram, i: Handler) -> None:
    inner = _adding(Tags("h"))(p)
    same(_adding(i)(inner), inner)


@law("handlers", "handle(h)(pure(a)).bind(k) ~ k(a), and handle(h)(fail(e)).lash(k) ~ k(e)")
def a_handler_does_not_handle_effects_outside_its_program(
    same: Same, h: Handler, k: Step, a: Any, e: Any
) -> None:
    same(_adding(h)(pure(a)).bind(k), pure(a).bind(k))
    same(_adding(h)(fail(e)).lash(k), pure(e).bind(k))


@law("handlers", "handle(h)(handle(i)(p)) ~ handle(i)(handle(h)(p)), for different effects")
def the_order_of_handlers_of_different_effects_does_not_matter(same: Same, p: AnyProgram) -> None:
    f: Handler = Tags("f")
    g: Handler = Tags("g")
    nested = _adding(f)(_taking(g)(p))
    same(nested, _taking(g)(_adding(f)(p)))
    same(nested, handle(on(Add)(f), on(Take)(g))(p))


@law("handlers", "handle(h) around perform(x), with h in handle(i): what h performs is i's")
def effects_of_a_handler_are_handled_by_the_outer_handler(
    same: Same, p: AnyProgram, i: Handler, n: int
) -> None:
    def instead(effect: Add) -> AnyProgram:
        return perform(Add(effect.n + n, "instead"))

    # `i` sees only the changed effects; handled at once, it is the same.
    same(
        _adding(i)(_adding(instead)(p)),
        _adding(lambda effect: _adding(i)(instead(effect)))(p),
    )


@law("handlers", "handle(h)(gather([p])) ~ gather([handle(h)(p)])")
def handlers_also_handle_effects_of_concurrent_programs(
    same: Same, p: AnyProgram, h: Handler
) -> None:
    handled = _adding(h)
    same(handled(gather([p])), gather([handled(p)]))
    same(handled(p.fork().bind(lambda fiber: fiber.join())), handled(p))
