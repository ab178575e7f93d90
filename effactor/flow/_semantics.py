"""The conversion of flows to programs.

Each node is converted when it runs, so the depth of flows and the number of rounds are not limited.
Concurrent nodes become the concurrent nodes of programs, which interrupt the branches that have
lost.

What runs in the background belongs to the whole flow, not to the branch that started it: the winner
of a race need not wait for it, and a branch that loses does not interrupt it. So one fork starts
all of it, and a queue counts what has ended.
"""

# Flows erase the types between their steps, as programs do.
# pyright: reportUnknownArgumentType=false
# pyright: reportUnknownMemberType=false
# pyright: reportUnknownVariableType=false

from __future__ import annotations

import inspect
from copy import deepcopy
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeAlias

import effactor.flow._nodes as nodes
import effactor.programs._parallel as parallel
from effactor._quoting import quoted
from effactor.agents._task import Task, a_result
from effactor.coordination._queue import Queue
from effactor.coordination._semaphore import Semaphore
from effactor.errors import BranchesFailed, Failed, HandlerFailed
from effactor.flow._flow import Flow, is_flow
from effactor.flow.quorum import QuorumResult
from effactor.programs._call import Call
from effactor.programs._conversions import from_result
from effactor.programs._do import Do, program
from effactor.programs._exits import Cancellation
from effactor.programs._names import name_of_function
from effactor.programs._program import Fail, FlatMap, Lash, Map, Named, Program, Pure, Refine, fail
from effactor.programs._resources import bracket
from effactor.programs._retries_and_timeouts import Retry, TimedOut
from effactor.programs._sending import AskEphemeral
from effactor.programs._structure import FunctionValue, fields, is_program, slotted
from effactor.programs._time_random_log import free_log

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

Run: TypeAlias = "Program[Any, Exception]"


def program_of(flow: Flow[Any, Any], given: Any) -> Run:
    """Convert a flow to a program."""
    if type(flow) is nodes.Agent:  # the usual way to run one agent: nothing else to prepare
        return Named(_ALONE.expand(flow, given), "flow")
    return Named(FlatMap(Pure(given), Whole(flow)), "flow")


@slotted
class Whole(FunctionValue):
    """The function that runs a whole flow, and what `notify` and `divert_to` start beside it."""

    flow: Flow[Any, Any]

    def __call__(self, given: Any) -> Run:
        """Return a program that ends as the flow does, after all that it has started."""
        if not _may_send(self.flow):
            return _ALONE.expand(self.flow, given)
        programs: Queue[Run] = Queue(name="background of a flow")
        main = _all_done(Place(background=programs).run(self.flow, given), programs)
        return bracket(_start_all(programs).fork(), lambda _: main, lambda fiber: fiber.interrupt())


def _may_send(flow: Flow[Any, Any]) -> bool:
    """Return whether something runs beside a flow, or may: a function can make any flow."""
    seen: set[int] = set()
    left: list[Any] = [flow]
    while left:
        part: Any = left.pop()
        kind: Any = type(part)
        if kind is tuple:
            left.extend(part)
        elif is_flow(part) and id(part) not in seen:
            seen.add(id(part))  # a flow may have one part in many places
            if kind is nodes.Notify or kind is nodes.DivertTo:
                return True
            if isinstance(part, nodes.FlatMap) and not is_flow(part.next):
                return True
            left.extend(value for _, value in fields(part))
    return False


@program
def _start_all(programs: Queue[Run]) -> Do[None]:
    while True:
        each = yield from programs.get()
        yield from each.ensure(programs.done()).fork()


@program
def _all_done(main: Run, programs: Queue[Run]) -> Do[Any, Exception]:
    result = yield from main.attempt()
    yield from programs.join()
    return (yield from from_result(result))


class Place(NamedTuple):
    """Where in a flow a node runs.

    Attributes:
        permits: Of the `concurrency` nodes around it, outermost first: an agent needs one of each.
        seconds: The shortest of the timeouts around it; None if there is none.
        background: The queue of what `notify` and `divert_to` start; None in a flow without them.
    """

    permits: tuple[Semaphore, ...] = ()
    seconds: float | None = None
    background: Queue[Run] | None = None

    def run(self, flow: Flow[Any, Any], given: Any) -> Run:
        """Run a part of the flow here. It is expanded when it runs, so that no flow is too deep."""
        return FlatMap(Pure(given), lambda value: self.expand(flow, value))

    def expand(self, flow: Flow[Any, Any], given: Any) -> Run:
        """Expand one node now: for functions that a program calls while it runs."""
        match flow:
            case nodes.Agent():
                made: Run = Lash(Map(_ask(flow, given), _output), _unwrapped)
                # All agents take their permits in one order, innermost first, so none deadlocks.
                for semaphore in self.permits:
                    made = semaphore.with_permit(made)
                return made
            case nodes.Following():
                # No do-block: in a flow that goes on with itself each one would stay open.
                return FlatMap(self.run(flow.source, given), partial(self._go_on, flow))
            case nodes.Pure():
                return call(flow.function, given)
            case nodes.Zip():
                halves = given if is_pair(given) else (given, given)
                return self._together((flow.source, flow.right), halves, parallel.Zip)
            case nodes.Broadcast() | nodes.Race():
                node = parallel.Race if isinstance(flow, nodes.Race) else parallel.Zip
                return self._together(flow.flows, [given] * len(flow.flows), node)
            case nodes.ZipAll():
                return self._zip_all(flow.flows, given)
            case nodes.FirstSuccess():
                return parallel.FirstSuccess(tuple(self.run(part, given) for part in flow.flows))
            case nodes.AtLeast():
                return _at_least(flow.needed, [self.run(part, given) for part in flow.flows])
            case nodes.Recover():
                return Lash(self.run(flow.source, given), partial(call, flow.handler))
            case nodes.RecoverWith():
                return Lash(self.run(flow.source, given), partial(self.expand, flow.handler))
            case nodes.FallbackTo(fallback=other):
                return Lash(self.run(flow.source, given), lambda _: self.expand(other, given))
            case nodes.Retry():
                return Retry(self.run(flow.source, given), flow.schedule)
            case nodes.Timeout():
                seconds = flow.seconds if self.seconds is None else min(flow.seconds, self.seconds)
                limited = self._replace(seconds=seconds).run(flow.source, given)
                return TimedOut(Named(limited, _name_of(flow)), flow.seconds)
            case nodes.Concurrency():
                semaphore = Semaphore(flow.limit, name=f"concurrency({flow.limit}) of a flow")
                return self._replace(permits=(*self.permits, semaphore)).run(flow.source, given)
            case nodes.Loop() | nodes.LoopWithState():
                return loop(flow, given, self)
            case _:
                what = "is not a node of effactor.flow; create flows with its functions"
                return Fail(TypeError(f"{type(flow).__name__} {what}"))

    def _go_on(self, flow: Any, output: Any) -> Run:
        """Give a step the output of the flow before it."""
        same: Run = Pure(output)
        match flow:
            case nodes.FlatMap(next=Flow() as following):
                return self.expand(following, output)
            case nodes.Map():
                return call(flow.function, output)
            case nodes.FlatMap(next=function) if callable(function):
                return FlatMap(call(function, output), partial(self._made, output))
            case nodes.Branch():
                for kind, following in flow.mapping:
                    if isinstance(output, kind):
                        return self.expand(following, output)
                return Fail(nodes.NoBranch(output, tuple(kind for kind, _ in flow.mapping)))
            case nodes.BranchOn():
                ways = self.run(flow.then, output), self.run(flow.otherwise, output)
                return _either(flow.predicate, output, *ways)
            case nodes.Filter():
                return _either(flow.predicate, output, same, Fail(nodes.FilterFailed(output)))
            case nodes.Guard():
                return FlatMap(self.run(flow.check, output), partial(_guarded, output))
            case nodes.Tap():
                return self.run(flow.side, output).then(same)
            case nodes.AndThen():
                return call(flow.callback, output).then(same)
            case nodes.DivertTo():
                return _either(flow.when, output, self._send(flow.side, output).then(same), same)
            case _:
                return self._send(flow.side, output).then(same)

    def _made(self, output: Any, flow: Any) -> Run:
        """Go on with the flow that a function has made."""
        if is_flow(flow):
            return self.expand(flow, output)
        what = f"next must return a Flow, got {quoted(flow)}; for this function use map"
        return Fail(TypeError(f"flat_map: {what}"))

    def _send(self, side: Flow[Any, Any], output: Any) -> Run:
        """Start a flow in the background, with the shortest time limit of the nodes around it."""
        assert self.background is not None  # `Whole` makes the queue for a flow with such a node
        name = _name_of(side)
        started: Run = Named(self.run(side, output), name)
        if self.seconds is not None:
            started = TimedOut(started, self.seconds)
        return self.background.put(started.recover_with(partial(_log_failure, name)))

    def _together(self, flows: Sequence[Any], inputs: Any, node: Callable[[Any], Run]) -> Run:
        """Run flows concurrently, each with its input, by a *node* of programs that fails fast."""
        if self.permits or any(type(flow) is not nodes.Agent for flow in flows):
            return node(tuple(map(self.run, flows, inputs)))
        # Asks themselves, and nothing around them: the engine runs those all in one go.
        return Lash(Map(node(tuple(map(_ask, flows, inputs))), _outputs), _unwrapped)

    def _zip_all(self, flows: Sequence[Any], given: Any) -> Run:
        number = len(flows)
        if not isinstance(given, list | tuple):
            wanted = f"a tuple or list of {number} inputs"
            return Fail(TypeError(f"zip_all: {number} flows need {wanted}, got {quoted(given)}"))
        if len(given) != number:
            got = f"{len(given)}: {quoted(given)}"
            return Fail(ValueError(f"zip_all: {number} flows need {number} inputs, got {got}"))
        return self._together(flows, given, _gather)


_ALONE: Final = Place()

# ---------------------------------------------------------------- functions


def call(function: Callable[..., Any], *given: Any) -> Run:
    """Call a `def` now, also in a dry run; an `async def` is called by the program."""
    if _is_async(function):
        return _declared(Call(function, given, {}))
    try:
        answer = function(*given)
    except BaseException as error:
        if not isinstance(error, (Exception, Cancellation)):
            raise
        return _as_exception(error)
    if is_program(answer):
        return _declared(answer)
    if hasattr(answer, "__await__"):  # a lambda that calls an `async def`
        return _declared(Call(_itself, (answer,), {}))
    return Pure(answer)


def _either(predicate: Callable[[Any], Any], value: Any, then: Run, otherwise: Run) -> Run:
    truth: Run = FlatMap(call(predicate, value), partial(call, bool))
    return FlatMap(truth, lambda is_true: then if is_true else otherwise)


def _guarded(output: Any, answer: Any) -> Run:
    if not isinstance(answer, bool):  # a model's "no" would be true
        return Fail(TypeError(f"guard: check must return True or False, got {quoted(answer)}"))
    return Pure(output) if answer else Fail(nodes.GuardFailed(output))


def _declared(program: Program[Any, Any]) -> Run:
    """Make every exception of a program a failure, so that none is a defect.

    A cancellation, too: it does not come from the flow, which is ended by an interrupt, but from
    something that the function waited for and somebody else cancelled.
    """
    return Lash(Refine(program, (Exception, Cancellation)), _as_exception)


def _as_exception(failure: Any) -> Run:
    return Fail(failure if isinstance(failure, Exception) else Failed(failure))


def _is_async(function: Any) -> bool:
    code = getattr(function, "__code__", None)
    if code is not None:  # the usual case, ten times as fast
        return bool(code.co_flags & inspect.CO_COROUTINE)
    method = getattr(function, "__call__", None)  # noqa: B004 - its code is wanted
    return inspect.iscoroutinefunction(function) or inspect.iscoroutinefunction(method)


def _itself(answer: Any) -> Any:
    return answer


# ---------------------------------------------------------------- agents


def _ask(flow: Any, given: Any) -> Program[Any, Any]:
    # As `free_ask` does, whose checks `agent` has done when the flow was made.
    return AskEphemeral(flow.agent, Task(given), flow.time_limit, None)


def _outputs(answer: Any) -> Any:
    return type(answer)(map(_output, answer)) if type(answer) in {tuple, list} else _output(answer)


def _output(answer: Any) -> Any:
    return a_result(answer).output


def _unwrapped(error: Exception) -> Run:
    """Fail with what `execute` raised."""
    if isinstance(error, HandlerFailed) and isinstance(error.cause, Exception):
        return Fail(error.cause)
    return Fail(error)


def _log_failure(name: str, error: Exception) -> Run:
    return free_log("error", f"{name} failed in the background: {quoted(error)}")


def _name_of(flow: Any) -> str:
    """Return the name of a flow, from its first step."""
    for _ in range(100):  # names are made often, and a flow may be thousands of nodes deep
        inner = getattr(flow, "source", None) or getattr(flow, "body", None)
        if inner is None:
            break
        flow = inner
    match flow:
        case nodes.Agent(agent=first) | nodes.Pure(function=first):
            return f"the flow from {name_of_function(first)}"
        case _:
            return f"the flow from {type(flow).__name__}"


# ---------------------------------------------------------------- quorums and loops


def _gather(programs: tuple[Run, ...]) -> Run:
    return parallel.Gather(programs, None, "fail_fast")


def _at_least(needed: int, runs: list[Run]) -> Run:
    """Wait for all, and count; fail as soon as too many have failed."""
    failures: dict[int, Exception] = {}  # of this run: each run expands the node anew

    def failed(index: int, error: Exception) -> Run:
        if isinstance(error, MemoryError):
            raise error  # the whole process has failed, and not this flow alone
        failures[index] = error
        if len(runs) - len(failures) < needed:
            return Fail(BranchesFailed(needed, len(runs), in_order()))
        return Pure(None)

    def in_order() -> tuple[Exception, ...]:
        return tuple(failures[index] for index in sorted(failures))

    def counted(outputs: list[Any]) -> QuorumResult[Any]:
        succeeded = tuple(each for index, each in enumerate(outputs) if index not in failures)
        return QuorumResult(succeeded, in_order())

    attempts: list[Run] = [Lash(run, partial(failed, index)) for index, run in enumerate(runs)]
    return Map(_gather(tuple(attempts)), counted)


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
        if isinstance(step, nodes.Done):
            return step.value
        if not isinstance(step, nodes.Continue):
            return (yield from fail(TypeError(f"{wanted}, got {quoted(answer)}")))
        value = step.value
    return (yield from fail(nodes.LoopExhausted(flow.max_iter, value)))


def is_pair(value: Any) -> bool:
    """Return whether a value is a tuple of two; not a named tuple, which is a value of its own."""
    return type(value) is tuple and len(value) == 2  # noqa: PLR2004
