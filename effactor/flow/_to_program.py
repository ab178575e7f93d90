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
from collections.abc import Callable, Iterator, Sequence
from copy import deepcopy
from functools import partial
from typing import Any, Final, NamedTuple, TypeAlias, TypeGuard

import effactor.flow._flow as nodes
import effactor.programs._parallel as parallel
from effactor._internal.quoting import quoted
from effactor.actors._sending import AskEphemeral
from effactor.actors._task import Task, a_result
from effactor.actors._undeclared import is_undeclared_failure, undeclared, unwrapped
from effactor.coordination._queue import Queue
from effactor.coordination._semaphore import Semaphore
from effactor.flow._errors import FilterFailed, GuardFailed, LoopExhausted, NoBranch
from effactor.flow._flow import AnyFlow, is_flow
from effactor.flow._loop_results import Continue, Done
from effactor.flow.quorum import QuorumResult
from effactor.programs._call import Call
from effactor.programs._do import Do, program
from effactor.programs._errors import BranchesFailed, Failed
from effactor.programs._exits import Cancellation
from effactor.programs._names import name_of_function
from effactor.programs._program import (
    Fail,
    FailWith,
    FlatMap,
    Lash,
    Map,
    Named,
    Program,
    Pure,
    Refine,
    Retry,
    TimedOut,
    fail,
)
from effactor.programs._resources import bracket
from effactor.programs._step_keys import PROGRAM_BODY, current_scope
from effactor.programs._structure import FunctionValue, fields, is_program, slotted
from effactor.programs._time_random_log import free_log

FlowProgram: TypeAlias = Program[Any, Exception]
"""The program of a flow, or of a part of one."""

_MAX_NODES_FOR_A_NAME: Final = 100
"""How far `_name_of` looks. Names are made often, and a flow may be thousands of nodes deep."""

_UNWRAP: Final = FailWith(unwrapped)
"""Fails with what `execute` has raised. A durable run knows that this catches nothing."""


def program_of(flow: AnyFlow, given: object) -> FlowProgram:
    """Convert a flow to a program."""
    if type(flow) is nodes.AgentStep:  # a single agent is common, and needs no background queue
        return Named(_TOP_LEVEL.expand(flow, given), "flow")
    return Named(FlatMap(Pure(given), WholeFlow(flow)), "flow")


@slotted
class WholeFlow(FunctionValue):
    """The function that runs a whole flow, and what `notify` and `divert_to` start beside it."""

    flow: AnyFlow

    def __call__(self, given: object) -> FlowProgram:
        """Return a program that ends as the flow does, after all that it has started."""
        if not _may_use_background(self.flow):
            return _TOP_LEVEL.expand(self.flow, given)
        background: Queue[FlowProgram] = Queue(name="background of a flow")
        main = _all_done(FlowContext(background=background).run(self.flow, given), background)
        starter = _start_all(background).fork()
        return bracket(starter, lambda _: main, lambda fiber: fiber.interrupt())


def _nodes_in(flow: AnyFlow) -> Iterator[AnyFlow]:
    """List the nodes of a flow, each once: one part may be used in many places."""
    seen_ids: set[int] = set()
    stack: list[object] = [flow]
    while stack:
        part = stack.pop()
        if type(part) is tuple:
            stack.extend(part)
        elif is_flow(part) and id(part) not in seen_ids:
            seen_ids.add(id(part))
            yield part
            stack.extend(value for _, value in fields(part))


def _may_use_background(flow: AnyFlow) -> bool:
    """Return whether a flow has a `notify` or `divert_to`, or a function that could return one."""
    return any(
        isinstance(part, nodes.NotifyStep | nodes.DivertToStep)
        or (isinstance(part, nodes.FlatMapStep) and not is_flow(part.next))
        for part in _nodes_in(flow)
    )


def _check_durable_retry(source: AnyFlow) -> None:
    """Refuse several agents before the first begins. The run would notice only the second."""
    scope = current_scope.get()
    if scope is None or not (scope is PROGRAM_BODY or scope.is_stored):
        return
    if sum(isinstance(part, nodes.AgentStep) for part in _nodes_in(source)) > 1:
        raise TypeError(
            "retry: in a durable run, a retry repeats one agent with one key, but this flow has "
            "several; give each its own, as in agent(Pay).retry(3).flat_map(agent(Ship).retry(3))"
        )


@program
def _start_all(background: Queue[FlowProgram]) -> Do[None]:
    while True:
        side = yield from background.get()
        yield from side.ensure(background.done()).fork()


@program
def _all_done(main: FlowProgram, background: Queue[FlowProgram]) -> Do[Any, Exception]:
    # Not `attempt`: to fail with its result would declare the exception of an agent.
    try:
        # A durable run holds a bug back before a finalizer, and so before this wait.
        result = yield from main.on_error(Pure(None))
    except Exception:
        yield from background.join()
        raise
    yield from background.join()
    return result


class FlowContext(NamedTuple):
    """What the nodes around a node impose on it.

    Attributes:
        semaphores: Those of the `concurrency` nodes around it, outermost first. An agent needs a
            permit of each.
        timeout: The shortest of the timeouts around it, in seconds; None if there is none.
        background: The queue of what `notify` and `divert_to` start; None in a flow without them.
    """

    semaphores: tuple[Semaphore, ...] = ()
    timeout: float | None = None
    background: Queue[FlowProgram] | None = None

    def run(self, flow: AnyFlow, given: object) -> FlowProgram:
        """Run a part of the flow here. It is expanded when it runs, so that no flow is too deep."""
        return FlatMap(Pure(given), lambda value: self.expand(flow, value))

    def expand(self, flow: AnyFlow, given: object) -> FlowProgram:
        """Expand one node now. Use it only in functions that a running program calls."""
        match flow:
            case nodes.AgentStep():
                asking: FlowProgram = Lash(Map(_ask(flow, given), _output), _UNWRAP)
                # All agents take their permits in one order, innermost first, so none deadlocks.
                for semaphore in self.semaphores:
                    asking = semaphore.with_permit(asking)
                return asking
            case nodes.FollowingStep():
                # This is no do-block: in a flow that continues with itself, each round would leave
                # a generator open.
                return FlatMap(self.run(flow.source, given), partial(self._continue, flow))
            case nodes.PureStep():
                return _call(flow.function, given)
            case nodes.ZipStep():
                halves = given if _is_pair(given) else (given, given)
                return self._concurrently((flow.source, flow.right), halves, parallel.Zip)
            case nodes.BroadcastStep():
                return self._concurrently(flow.flows, [given] * len(flow.flows), parallel.Zip)
            case nodes.RaceStep():
                return self._concurrently(flow.flows, [given] * len(flow.flows), parallel.Race)
            case nodes.ZipAllStep():
                return self._zip_all(flow.flows, given)
            case nodes.FirstSuccessStep():
                branches = tuple(self.run(part, given) for part in flow.flows)
                return Lash(parallel.FirstSuccess(branches), FailWith(_undeclared_if_all_are))
            case nodes.AtLeastStep():
                return _at_least(flow.needed, [self.run(part, given) for part in flow.flows])
            case nodes.RecoverStep():
                return Lash(self.run(flow.source, given), partial(_call, flow.handler))
            case nodes.RecoverWithStep():
                return Lash(self.run(flow.source, given), partial(self.expand, flow.handler))
            case nodes.FallbackToStep(fallback=fallback):
                return Lash(self.run(flow.source, given), lambda _: self.expand(fallback, given))
            case nodes.RetryStep():
                _check_durable_retry(flow.source)
                return Retry(self.run(flow.source, given), flow.schedule)
            case nodes.TimeoutStep():
                shortest = flow.seconds if self.timeout is None else min(flow.seconds, self.timeout)
                limited = self._replace(timeout=shortest).run(flow.source, given)
                return TimedOut(Named(limited, _name_of(flow)), flow.seconds)
            case nodes.ConcurrencyStep():
                semaphore = Semaphore(flow.limit, name=f"concurrency({flow.limit}) of a flow")
                context = self._replace(semaphores=(*self.semaphores, semaphore))
                return context.run(flow.source, given)
            case nodes.LoopStep():
                return loop(flow, given, self)
            case nodes.LoopWithStateStep():
                return loop_with_state(flow, given, self)
            case _:
                what = "is not a node of effactor.flow; create flows with its functions"
                return Fail(TypeError(f"{type(flow).__name__} {what}"))

    def _continue(self, step: nodes.FollowingStep, output: object) -> FlowProgram:
        """Give a step the output of the flow before it."""
        unchanged: FlowProgram = Pure(output)
        match step:
            case nodes.FlatMapStep():
                if is_flow(step.next):
                    return self.expand(step.next, output)
                return FlatMap(_call(step.next, output), partial(self._continue_with, output))
            case nodes.MapStep():
                return _call(step.function, output)
            case nodes.BranchStep():
                for kind, flow in step.mapping:
                    if isinstance(output, kind):
                        return self.expand(flow, output)
                return Fail(NoBranch(output, tuple(kind for kind, _ in step.mapping)))
            case nodes.BranchOnStep():
                then = self.run(step.then, output)
                otherwise = self.run(step.otherwise, output)
                return _either(step.predicate, output, then, otherwise)
            case nodes.FilterStep():
                return _either(step.predicate, output, unchanged, Fail(FilterFailed(output)))
            case nodes.GuardStep():
                return FlatMap(self.run(step.check, output), partial(_guarded, output))
            case nodes.TapStep():
                return self.run(step.side, output).then(unchanged)
            case nodes.AndThenStep():
                return _call(step.callback, output).then(unchanged)
            case nodes.DivertToStep():
                diverted = self._start_in_background(step.side, output).then(unchanged)
                return _either(step.when, output, diverted, unchanged)
            case _:
                assert isinstance(step, nodes.NotifyStep)
                return self._start_in_background(step.side, output).then(unchanged)

    def _continue_with(self, output: object, flow: object) -> FlowProgram:
        """Continue with the flow that the function of a `flat_map` has returned."""
        if is_flow(flow):
            return self.expand(flow, output)
        what = f"next must return a Flow, got {quoted(flow)}; for this function use map"
        return Fail(TypeError(f"flat_map: {what}"))

    def _start_in_background(self, side: AnyFlow, output: object) -> FlowProgram:
        """Start a flow in the background, with the shortest timeout of the nodes around it."""
        assert self.background is not None  # `WholeFlow` makes it for a flow with such a node
        name = _name_of(side)
        side_program: FlowProgram = Named(self.run(side, output), name)
        if self.timeout is not None:
            side_program = TimedOut(side_program, self.timeout)
        return self.background.put(side_program.recover_with(partial(_log_failure, name)))

    def _concurrently(
        self,
        flows: Sequence[AnyFlow],
        inputs: Sequence[object],
        combine: Callable[[tuple[FlowProgram, ...]], FlowProgram],
    ) -> FlowProgram:
        """Run flows concurrently, each with its input. *combine* fails at the first failure."""
        agents = [flow for flow in flows if type(flow) is nodes.AgentStep]
        if self.semaphores or len(agents) < len(flows):
            return combine(tuple(map(self.run, flows, inputs)))
        # The interpreter runs branches that are bare asks faster than others. So the outputs and
        # errors are unwrapped once around all of them, and not in each branch.
        asks = tuple(map(_ask, agents, inputs))
        return Lash(Map(combine(asks), _outputs), _UNWRAP)

    def _zip_all(self, flows: Sequence[AnyFlow], given: object) -> FlowProgram:
        number = len(flows)
        if not isinstance(given, list | tuple):
            wanted = f"a tuple or list of {number} inputs"
            return Fail(TypeError(f"zip_all: {number} flows need {wanted}, got {quoted(given)}"))
        if len(given) != number:
            got = f"{len(given)}: {quoted(given)}"
            return Fail(ValueError(f"zip_all: {number} flows need {number} inputs, got {got}"))
        return self._concurrently(flows, given, _gather)


_TOP_LEVEL: Final = FlowContext()

# ---------------------------------------------------------------- functions


def _call(function: Callable[..., object], *arguments: object) -> FlowProgram:
    """Call a `def` now, also in a dry run; an `async def` is called by the program."""
    if _is_async(function):
        return _without_defects(Call(function, arguments, {}))
    try:
        answer = function(*arguments)
    except BaseException as error:
        if not isinstance(error, (Exception, Cancellation)):
            raise
        return _as_exception(error)
    if is_program(answer):
        return _without_defects(answer)
    if hasattr(answer, "__await__"):  # from a lambda that calls an `async def`
        return _without_defects(Call(_itself, (answer,), {}))
    return Pure(answer)


def _either(
    predicate: Callable[..., object], value: object, then: FlowProgram, otherwise: FlowProgram
) -> FlowProgram:
    # `bool` goes through `_call`, too, because a user's `__bool__` may raise.
    truth: FlowProgram = FlatMap(_call(predicate, value), partial(_call, bool))
    return FlatMap(truth, lambda is_true: then if is_true else otherwise)


def _guarded(output: object, answer: object) -> FlowProgram:
    if not isinstance(answer, bool):  # a language model's "no" would count as true
        return Fail(TypeError(f"guard: check must return True or False, got {quoted(answer)}"))
    return Pure(output) if answer else Fail(GuardFailed(output))


def _without_defects(program: Program[Any, Any]) -> FlowProgram:
    """Make every exception of a program a failure, so that none is a defect.

    A cancellation, too: it does not come from the flow, which is ended by an interrupt, but from
    something that the function waited for and somebody else cancelled.
    """
    return Lash(Refine(program, (Exception, Cancellation)), _as_exception)


def _as_exception(failure: object) -> FlowProgram:
    return Fail(failure if isinstance(failure, Exception) else Failed(failure))


def _is_async(function: Callable[..., object]) -> bool:
    code = getattr(function, "__code__", None)
    if code is not None:  # for an ordinary function, this is ten times as fast as `inspect`
        return bool(code.co_flags & inspect.CO_COROUTINE)
    method = getattr(function, "__call__", None)  # noqa: B004 - it may be an `async def`
    return inspect.iscoroutinefunction(function) or inspect.iscoroutinefunction(method)


def _itself(answer: object) -> object:
    return answer


# ---------------------------------------------------------------- agents


def _ask(step: nodes.AgentStep, given: object) -> Program[Any, Any]:
    # This skips the checks of `free_ask`, because `agent` did them when the flow was made.
    return AskEphemeral(step.agent, Task(given), step.time_limit, None)


def _outputs(replies: object) -> object:
    """Return the outputs in the replies of a zip or a gather, or in the one reply of a race."""
    if type(replies) is tuple:
        return tuple(map(_output, replies))
    if type(replies) is list:
        return list(map(_output, replies))
    return _output(replies)


def _output(reply: object) -> object:
    return a_result(reply).output


def _log_failure(name: str, error: Exception) -> FlowProgram:
    return free_log("error", f"{name} failed in the background: {quoted(error)}")


def _name_of(flow: AnyFlow) -> str:
    """Return the name of a flow, from its first step."""
    for _ in range(_MAX_NODES_FOR_A_NAME):
        if isinstance(flow, nodes.MethodStep):
            flow = flow.source
        elif isinstance(flow, nodes.LoopStep | nodes.LoopWithStateStep):
            flow = flow.body
        else:
            break
    match flow:
        case nodes.AgentStep():
            return f"the flow from {name_of_function(flow.agent)}"
        case nodes.PureStep():
            return f"the flow from {name_of_function(flow.function)}"
        case _:
            return f"the flow from {type(flow).__name__.removesuffix('Step')}"


# ---------------------------------------------------------------- quorums and loops


def _gather(programs: tuple[FlowProgram, ...]) -> FlowProgram:
    return parallel.Gather(programs, None, "fail_fast")


def _undeclared_if_all_are(failed: BranchesFailed[object]) -> Exception:
    """Let a durable run be stuck if all alternatives have raised, as it is at a lone agent."""
    if not all(map(is_undeclared_failure, failed.failures)):
        return failed
    # A new exception, because to fail with one that was caught declares it.
    return undeclared(BranchesFailed(failed.needed, failed.of, failed.failures))


def _at_least(needed: int, branches: list[FlowProgram]) -> FlowProgram:
    """Wait for all branches, but fail as soon as too many have failed."""
    # Runs do not share this dict, because each run expands the node anew.
    failures: dict[int, Exception] = {}

    def failed(index: int, error: Exception) -> FlowProgram:
        if isinstance(error, MemoryError):
            raise error  # the whole process has failed, and not this flow alone
        failures[index] = error
        if len(branches) - len(failures) < needed:
            too_many = BranchesFailed(needed, len(branches), failures_in_order())
            # A durable run is then stuck at this branch, whose success would still be enough.
            return Fail(undeclared(too_many) if is_undeclared_failure(error) else too_many)
        return Pure(None)

    def failures_in_order() -> tuple[Exception, ...]:
        return tuple(failures[index] for index in sorted(failures))

    def counted(outputs: list[object]) -> QuorumResult[object]:
        succeeded = tuple(output for index, output in enumerate(outputs) if index not in failures)
        return QuorumResult(succeeded, failures_in_order())

    attempts: list[FlowProgram] = [
        Lash(branch, partial(failed, index)) for index, branch in enumerate(branches)
    ]
    return Map(_gather(tuple(attempts)), counted)


# The two loops have no underscore, because traces and errors show the name of a do-block.


@program
def loop(step: nodes.LoopStep, value: object, context: FlowContext) -> Do[Any, Exception]:
    """Run the body until it returns `Done`."""
    for _ in range(step.max_iter):
        outcome = yield from context.run(step.body, value)
        if isinstance(outcome, Done):
            return outcome.value
        if not isinstance(outcome, Continue):
            what = f"body must return Continue(value) or Done(output), got {quoted(outcome)}"
            return (yield from fail(TypeError(f"loop: {what}")))
        value = outcome.value
    return (yield from fail(LoopExhausted(step.max_iter, value)))


@program
def loop_with_state(
    step: nodes.LoopWithStateStep, value: object, context: FlowContext
) -> Do[Any, Exception]:
    """Run the body until it returns `Done`. Each round gets the state of the round before."""
    if callable(step.init_state):
        state = yield from _call(step.init_state)
    else:
        # A copy, so that no run can change the first state of the next.
        state = yield from _call(deepcopy, step.init_state)
    for _ in range(step.max_iter):
        answer = yield from context.run(step.body, (value, state))
        outcome = None
        if _is_pair(answer):
            outcome, state = answer
        if isinstance(outcome, Done):
            return outcome.value
        if not isinstance(outcome, Continue):
            wanted = "the pair of Continue(value) or Done(output) and a state"
            what = f"body must return {wanted}, got {quoted(answer)}"
            return (yield from fail(TypeError(f"loop_with_state: {what}")))
        value = outcome.value
    return (yield from fail(LoopExhausted(step.max_iter, value)))


def _is_pair(value: object) -> TypeGuard[tuple[object, object]]:
    """Return whether a value is a tuple of two; not a named tuple, which is a value of its own."""
    return type(value) is tuple and len(value) == 2  # noqa: PLR2004
