"""Run the sequential nodes of a flow: functions, next steps, recovery and loops."""

# Flows erase the types between their steps, as programs do.
# pyright: reportUnknownArgumentType=false
# pyright: reportUnknownMemberType=false
# pyright: reportUnknownVariableType=false

from __future__ import annotations

import inspect
from copy import deepcopy
from typing import TYPE_CHECKING, Any, NamedTuple, TypeAlias

import effactor.flow._nodes as nodes
import effactor.programs._retries as retries
from effactor._quoting import quoted
from effactor.errors import Failed
from effactor.flow._arguments import is_flow
from effactor.flow._nodes import Continue, Done, FilterFailed, GuardFailed, LoopExhausted, NoBranch
from effactor.programs._do import program
from effactor.programs._environment import Call
from effactor.programs._exits import Cancellation
from effactor.programs._program import Fail, FlatMap, Lash, Pure, Refine, fail
from effactor.programs._structure import is_program

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from effactor.coordination._queue import Queue
    from effactor.coordination._semaphore import Semaphore
    from effactor.flow._flow import Flow
    from effactor.programs._do import Do
    from effactor.programs._program import Program

    Meanings: TypeAlias = Mapping[type[Any], Callable[[Any, Any, "Place"], Program[Any, Exception]]]


class Place(NamedTuple):
    """Where in a flow a node runs.

    Attributes:
        meanings: What each node means: a function of the node, its input and its place.
        permits: Of the `concurrency` nodes around it, outermost first: an agent needs one of each.
        seconds: The shortest of the timeouts around it; None if there is none.
        background: The queue of what `notify` and `divert_to` start; None in a flow without them.
    """

    meanings: Meanings
    permits: tuple[Semaphore, ...] = ()
    seconds: float | None = None
    background: Queue[Program[Any, Exception]] | None = None

    def run(self, flow: Flow[Any, Any], given: Any) -> Program[Any, Exception]:
        """Run a part of the flow here. It is expanded when it runs, so that no flow is too deep."""
        return FlatMap(Pure(given), lambda value: self.expand(flow, value))

    def expand(self, flow: Flow[Any, Any], given: Any) -> Program[Any, Exception]:
        """Expand one node now: for functions that a program calls while it runs."""
        meaning = self.meanings.get(type(flow))
        if meaning is None:
            what = "is not a node of effactor.flow; create flows with its functions"
            return Fail(TypeError(f"{type(flow).__name__} {what}"))
        return meaning(flow, given, self)


def call(function: Callable[..., Any], *given: Any) -> Program[Any, Exception]:
    """Call a `def` now, also in a dry run; an `async def` is called by the program."""
    if _is_async(function):
        return _declared(Call(function, given, {}))
    try:
        answer = function(*given)
    except Exception as error:
        return Fail(error)
    except BaseException as error:
        if isinstance(error, Cancellation):
            return _as_exception(error)
        raise
    if is_program(answer):
        return _declared(answer)
    if hasattr(answer, "__await__"):  # a lambda that calls an `async def`
        return _declared(Call(_itself, (answer,), {}))
    return Pure(answer)


def test(predicate: Callable[[Any], Any], value: Any) -> Program[bool, Exception]:
    """Call a predicate."""
    return FlatMap(call(predicate, value), lambda answer: call(bool, answer))


def _declared(program: Program[Any, Any]) -> Program[Any, Exception]:
    """Make every exception of a program a failure, so that none is a defect.

    A cancellation, too: it does not come from the flow, which is ended by an interrupt, but from
    something that the function waited for and somebody else cancelled.
    """
    return Lash(Refine(program, (Exception, Cancellation)), _as_exception)


def _as_exception(failure: Any) -> Program[Any, Exception]:
    return Fail(failure if isinstance(failure, Exception) else Failed(failure))


def _is_async(function: Any) -> bool:
    code = getattr(function, "__code__", None)
    if code is not None:  # the usual case, ten times as fast
        return bool(code.co_flags & inspect.CO_COROUTINE)
    method = getattr(function, "__call__", None)  # noqa: B004 - its code is wanted
    return inspect.iscoroutinefunction(function) or inspect.iscoroutinefunction(method)


def _itself(answer: Any) -> Any:
    return answer


def pure(flow: nodes.Pure[Any, Any], given: Any, _place: Place) -> Program[Any, Exception]:
    """Apply the function to the input."""
    return call(flow.function, given)


# The next four are no do-blocks: in a flow that goes on with itself each one would stay open.


def map_(flow: nodes.Map[Any, Any], given: Any, place: Place) -> Program[Any, Exception]:
    """Apply the function to the output."""
    return FlatMap(place.run(flow.source, given), lambda output: call(flow.function, output))


def flat_map(flow: nodes.FlatMap[Any, Any], given: Any, place: Place) -> Program[Any, Exception]:
    """Go on with the next flow, or with the one that the function makes."""
    following = flow.next
    if is_flow(following):
        return FlatMap(place.run(flow.first, given), lambda output: place.expand(following, output))

    def made(output: Any) -> Program[Any, Exception]:
        return FlatMap(call(following, output), lambda flow: go_on(flow, output))

    def go_on(flow: Any, output: Any) -> Program[Any, Exception]:
        if is_flow(flow):
            return place.expand(flow, output)
        msg = f"flat_map: next must return a Flow, got {quoted(flow)}; for this function use map"
        return Fail(TypeError(msg))

    return FlatMap(place.run(flow.first, given), made)


def branch(flow: nodes.Branch[Any, Any], given: Any, place: Place) -> Program[Any, Exception]:
    """Go on with the flow for the output's type."""

    def go_on(output: Any) -> Program[Any, Exception]:
        for kind, following in flow.mapping:
            if isinstance(output, kind):
                return place.expand(following, output)
        return Fail(NoBranch(output, tuple(kind for kind, _ in flow.mapping)))

    return FlatMap(place.run(flow.source, given), go_on)


def branch_on(flow: nodes.BranchOn[Any, Any], given: Any, place: Place) -> Program[Any, Exception]:
    """Go on with one of the two."""

    def go_on(output: Any) -> Program[Any, Exception]:
        said = test(flow.predicate, output)
        return FlatMap(said, lambda yes: place.expand(flow.then if yes else flow.otherwise, output))

    return FlatMap(place.run(flow.source, given), go_on)


@program
def tap(flow: nodes.Tap[Any, Any], given: Any, place: Place) -> Do[Any, Exception]:
    """Run the other flow, and keep the output."""
    output = yield from place.run(flow.source, given)
    yield from place.run(flow.side, output)
    return output


@program
def and_then(flow: nodes.AndThen[Any, Any], given: Any, place: Place) -> Do[Any, Exception]:
    """Call the function, and keep the output."""
    output = yield from place.run(flow.source, given)
    yield from call(flow.callback, output)
    return output


@program
def filter_(flow: nodes.Filter[Any, Any], given: Any, place: Place) -> Do[Any, Exception]:
    """Let the output pass if the function says so."""
    output = yield from place.run(flow.source, given)
    if not (yield from test(flow.predicate, output)):
        yield from fail(FilterFailed(output))
    return output


@program
def guard(flow: nodes.Guard[Any, Any], given: Any, place: Place) -> Do[Any, Exception]:
    """Let the output pass if the other flow says so."""
    output = yield from place.run(flow.source, given)
    answer = yield from place.run(flow.check, output)
    if not isinstance(answer, bool):  # a model's "no" would be true
        yield from fail(TypeError(f"guard: check must return True or False, got {quoted(answer)}"))
    if not answer:
        yield from fail(GuardFailed(output))
    return output


def recover(flow: nodes.Recover[Any, Any], given: Any, place: Place) -> Program[Any, Exception]:
    """Return the result of the function, which receives the exception."""
    return Lash(place.run(flow.source, given), lambda error: call(flow.handler, error))


def recover_with(
    flow: nodes.RecoverWith[Any, Any], given: Any, place: Place
) -> Program[Any, Exception]:
    """Run the other flow with the exception."""
    return Lash(place.run(flow.source, given), lambda error: place.expand(flow.handler, error))


def fallback_to(
    flow: nodes.FallbackTo[Any, Any], given: Any, place: Place
) -> Program[Any, Exception]:
    """Run the other flow with the same input."""
    return Lash(place.run(flow.source, given), lambda _error: place.expand(flow.fallback, given))


def retry(flow: nodes.Retry[Any, Any], given: Any, place: Place) -> Program[Any, Exception]:
    """Run the flow again."""
    return retries.Retry(place.run(flow.source, given), flow.schedule)


@program
def loop(flow: Any, given: Any, place: Place) -> Do[Any, Exception]:
    """Run the body until it is done. With a state, each round gets that of the round before."""
    has_state, value, state = isinstance(flow, nodes.LoopWithState), given, None
    wanted = "loop: body must return Continue(value) or Done(output)"
    if has_state:
        pair = "the pair of Continue(value) or Done(output) and a state"
        wanted, init = f"loop_with_state: body must return {pair}", flow.init_state
        # A copy, so that no run can change the first state of the next.
        state = yield from (call(init) if callable(init) else call(deepcopy, init))
    for _ in range(flow.max_iter):
        step = answer = yield from place.run(flow.body, (value, state) if has_state else value)
        if has_state:
            step, state = answer if is_pair(answer) else (None, None)
        if isinstance(step, Done):
            return step.value
        if not isinstance(step, Continue):
            return (yield from fail(TypeError(f"{wanted}, got {quoted(answer)}")))
        value = step.value
    return (yield from fail(LoopExhausted(flow.max_iter, value)))


def is_pair(value: Any) -> bool:
    """Return whether a value is a tuple of two; not a named tuple, which is a value of its own."""
    return type(value) is tuple and len(value) == 2  # noqa: PLR2004
