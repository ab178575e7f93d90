"""Converts flows to programs.

Each node is converted only when it runs, so neither the depth of a flow nor the number of loop
rounds is limited. Concurrent flow nodes become concurrent program nodes, which interrupt the losing
branches.

A background flow belongs to the whole flow, not to the branch that started it. The winner of a race
does not wait for it, and a losing branch does not interrupt it. So all background flows go through
one queue: a single fork starts them, and the queue tracks when they have all finished.
"""

# We turn off this pyright check, because the values passed between steps can have any type.
# pyright: reportUnknownArgumentType=false
# pyright: reportUnknownMemberType=false
# pyright: reportUnknownVariableType=false

import inspect
from collections.abc import Callable, Iterator, Sequence
from copy import deepcopy
from functools import partial
from itertools import count
from types import FunctionType
from typing import Any, Final, NamedTuple, TypeGuard

import effactor.flow._flow as nodes
import effactor.programs._parallel as parallel
from effactor._internal.durable_advice import for_durable_runs
from effactor._internal.quoting import outlined
from effactor._steps.scopes import PROGRAM_BODY, current_scope
from effactor.actors._ask_tell_stop import AskEphemeral
from effactor.actors._task import Task, require_task_result
from effactor.actors._undeclared import is_undeclared_failure, mark_undeclared, unwrapped
from effactor.coordination._queue import Queue
from effactor.coordination._semaphore import Semaphore
from effactor.flow._errors import FilterFailed, GuardFailed, LoopExhausted, NoBranch
from effactor.flow._flow import AnyFlow, is_flow
from effactor.flow._loop_results import Continue, Done
from effactor.flow.quorum import QuorumResult
from effactor.programs._call import Call, call_lister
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
from effactor.programs._structure import (
    FunctionValue,
    fields,
    function_behind,
    is_program,
    is_program_function,
    slotted,
)
from effactor.programs._time_random_log import free_log
from effactor.programs._used_iterators import IteratorsOfRetry, iterators_among

type FlowProgram = Program[Any, Exception]
"""The program that runs a flow, or a part of a flow."""

_MAX_NODES_FOR_A_NAME: Final = 100
"""How many nodes `name_of_flow` visits at most. It is called often, and a flow may be thousands of
nodes deep.
"""

_UNWRAP: Final = FailWith(unwrapped)
"""An error handler that replaces a `HandlerFailed` with the agent's original exception. We use
`FailWith` rather than a lambda, so that a durable run knows that this handler only converts the
error and never recovers from it.
"""


def program_of(flow: AnyFlow, given: object) -> FlowProgram:
    """Convert a flow to a program."""
    if type(flow) is nodes.AgentStep:  # a single agent is common, and needs no background queue
        return Named(_TOP_LEVEL.expand(flow, given), "flow")
    return Named(FlatMap(Pure(given), WholeFlow(flow)), "flow")


@slotted
class WholeFlow(FunctionValue):
    """Runs a top-level flow, and the background flows that its `notify` and `divert_to` start."""

    flow: AnyFlow

    def __call__(self, given: object) -> FlowProgram:
        """Return a program that runs the flow, and then waits for its background flows."""
        if not _may_use_background(self.flow):
            return _TOP_LEVEL.expand(self.flow, given)
        background: Queue[FlowProgram] = Queue(name="background of a flow")
        main = _all_done(FlowContext(background=background).run(self.flow, given), background)
        starter = _start_all(background).fork()
        return bracket(starter, lambda _: main, lambda fiber: fiber.interrupt())


def _nodes_in(flow: AnyFlow) -> Iterator[AnyFlow]:
    """Yield each node of a flow once, even if it is used in several places."""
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
    """Return whether a flow may start background work with `notify` or `divert_to`.

    A `flat_map` with a function counts too, because the function could return any flow.
    """
    return any(
        isinstance(part, nodes.NotifyStep | nodes.DivertToStep)
        or (isinstance(part, nodes.FlatMapStep) and not is_flow(part.next))
        for part in _nodes_in(flow)
    )


def _check_durable_retry(source: AnyFlow) -> None:
    """In a durable run, raise `TypeError` if a retried flow contains more than one agent.

    Without this early check, the run would only fail after the first agent had done its work.
    """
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
    # Wait for the background flows even if *main* fails. We use try/except, because catching the
    # error with `.attempt()` and failing again would make an agent's unexpected exception look like
    # an expected failure.
    try:
        # If *main* raises an unexpected exception, a durable run should pause for repair without
        # waiting for the background flows. A run pauses when such an exception reaches a cleanup.
        # So we attach an empty cleanup with `on_error`, to trigger the pause here.
        result = yield from main.on_error(Pure(None))
    except Exception:
        yield from background.join()
        raise
    yield from background.join()
    return result


class FlowContext(NamedTuple):
    """The settings that a node inherits from its enclosing nodes.

    Attributes:
        semaphores: One for each enclosing `concurrency` node, outermost first. An agent must
            acquire all of them.
        timeout: The shortest enclosing timeout, in seconds; None if there is none.
        background: The queue for flows started by `notify` and `divert_to`; None if not needed.
    """

    semaphores: tuple[Semaphore, ...] = ()
    timeout: float | None = None
    background: Queue[FlowProgram] | None = None

    def run(self, flow: AnyFlow, given: object) -> FlowProgram:
        """Return a program that runs *flow* in this context.

        The conversion is deferred until the program runs, so that deep flows do not overflow the
        stack.
        """
        return FlatMap(Pure(given), lambda value: self.expand(flow, value))

    def expand(self, flow: AnyFlow, given: object) -> FlowProgram:
        """Convert the outermost node of *flow* to a program immediately.

        Call this only from a running program; elsewhere use `run`, which defers the conversion.
        """
        match flow:
            case nodes.AgentStep():
                asking: FlowProgram = Lash(Map(_ask(flow, given), _output), _UNWRAP)
                # All agents acquire the semaphores in the same order, innermost first, to avoid
                # deadlock.
                for semaphore in self.semaphores:
                    asking = semaphore.with_permit(asking)
                return asking
            case nodes.FollowingStep():
                # Use `FlatMap` rather than a generator. In a recursive flow, each level of
                # recursion would keep a generator open.
                return FlatMap(self.run(flow.source, given), partial(self._continue, flow))
            case nodes.PureStep():
                return _call(flow.function, given)
            case nodes.ZipStep():
                return self._zip(flow, given)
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
                return _at_least(flow.min_success, [self.run(part, given) for part in flow.flows])
            case nodes.RecoverStep():
                return Lash(self.run(flow.source, given), partial(_call, flow.handler))
            case nodes.RecoverWithStep():
                return Lash(self.run(flow.source, given), partial(self.expand, flow.handler))
            case nodes.FallbackToStep():
                # A dry run shows the first argument of a handler's `partial` as what did not run.
                fall_back = partial(self._fall_back, flow.fallback, given)
                return Lash(self.run(flow.source, given), fall_back)
            case nodes.RetryStep():
                _check_durable_retry(flow.source)
                return Retry(self._attempt(flow.source, given), flow.schedule)
            case nodes.TimeoutStep():
                shortest = flow.seconds if self.timeout is None else min(flow.seconds, self.timeout)
                limited = self._replace(timeout=shortest).run(flow.source, given)
                return TimedOut(Named(limited, name_of_flow(flow)), flow.seconds)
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

    def _attempt(self, flow: AnyFlow, given: object) -> FlowProgram:
        """Return a program for *flow* that refuses to run again if it has used up its input."""
        attempt = self.run(flow, given)
        if not iterators_among((given,), {}):
            return attempt
        first = flow
        while isinstance(first, nodes.MethodStep) and not isinstance(first, nodes.ZipStep):
            first = first.source
        receiver: object = first.function if isinstance(first, nodes.PureStep) else first
        iterators = IteratorsOfRetry()
        numbers = count()

        def check(value: object) -> FlowProgram:
            iterators.on_read(value, next(numbers), receiver)
            return attempt

        return FlatMap(Pure(given), check)

    def _fall_back(self, fallback: AnyFlow, given: object, _error: object) -> FlowProgram:
        return self.expand(fallback, given)

    def _continue(self, step: nodes.FollowingStep, output: object) -> FlowProgram:
        """Return the program for *step*, given the output of the preceding flow."""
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
                return _call_back(step.callback, output).then(unchanged)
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
        what = f"next must return a Flow, got {outlined(flow)}; for this function use map"
        return Fail(TypeError(f"flat_map: {what}"))

    def _start_in_background(self, side: AnyFlow, output: object) -> FlowProgram:
        """Start a flow in the background, limited by the shortest enclosing timeout."""
        # `WholeFlow` creates this queue for every flow that might start a background flow.
        assert self.background is not None
        name = name_of_flow(side)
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
        """Run flows concurrently, each with its own input.

        *combine* builds the concurrent program, which must fail as soon as a branch fails.
        """
        agents = [flow for flow in flows if type(flow) is nodes.AgentStep]
        if self.semaphores or len(agents) < len(flows):
            return combine(tuple(map(self.run, flows, inputs, strict=False)))
        # Fast path: every flow is a single agent. The interpreter runs bare asks faster than asks
        # with extra steps. So we run the bare asks concurrently, and extract the outputs from their
        # replies afterwards.
        asks = tuple(map(_ask, agents, inputs, strict=False))
        return Lash(Map(combine(asks), _outputs), _UNWRAP)

    def _zip(self, step: nodes.ZipStep, given: object) -> FlowProgram:
        flows = (step.source, step.right)
        if type(given) is not tuple:
            return self._concurrently(flows, (given, given), parallel.Zip)
        if _is_pair(given):
            return self._concurrently(flows, given, parallel.Zip)
        error = TypeError(
            f"zip: a tuple must be a pair, with one item for each flow, but its length is "
            f"{len(given)}; to give both flows the whole tuple, write broadcast(a, b) in place of "
            f"a.zip(b){for_durable_runs('an unfinished durable run then continues')}"
        )
        # As an undeclared failure, it lets a durable run wait for that repair.
        return Fail(mark_undeclared(error))

    def _zip_all(self, flows: Sequence[AnyFlow], given: object) -> FlowProgram:
        number = len(flows)
        if not isinstance(given, list | tuple):
            wanted = f"a tuple or list of {number} inputs"
            return Fail(TypeError(f"zip_all: {number} flows need {wanted}, got {outlined(given)}"))
        if len(given) != number:
            got = f"{len(given)}: {outlined(given)}"
            return Fail(ValueError(f"zip_all: {number} flows need {number} inputs, got {got}"))
        return self._concurrently(flows, given, _gather)


_TOP_LEVEL: Final = FlowContext()

# ---------------------------------------------------------------- steps that call functions


def _call(function: Callable[..., object], *arguments: object) -> FlowProgram:
    """Return a program for the outcome of a user's function.

    A plain `def` is called immediately, even in a dry run. An `async def` is called when the
    program runs.
    """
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
    if hasattr(answer, "__await__"):  # for example, a lambda returned a coroutine
        return _without_defects(Call(_itself, (answer,), {}))
    return Pure(answer)


def _call_back(callback: Callable[..., object], output: object) -> FlowProgram:
    """Call the function of an `and_then`. A dry run only lists it, unless it has `@program`."""
    list_call = call_lister.get()
    function = function_behind(callback)
    if list_call is None or (type(function) is FunctionType and is_program_function(function)):
        return _call(callback, output)
    return _call(list_call, Call(callback, (output,), {}))


def _either(
    predicate: Callable[..., object], value: object, then: FlowProgram, otherwise: FlowProgram
) -> FlowProgram:
    # The predicate's result may have a `__bool__` that raises. So we also run `bool` through
    # `_call`, which turns an exception into a failure of the flow.
    truth: FlowProgram = FlatMap(_call(predicate, value), partial(_call, bool))
    return FlatMap(truth, lambda is_true: then if is_true else otherwise)


def _guarded(output: object, answer: object) -> FlowProgram:
    # Require a real bool, because a model's reply such as "no" would be truthy.
    if not isinstance(answer, bool):
        return Fail(TypeError(f"guard: check must return True or False, got {outlined(answer)}"))
    return Pure(output) if answer else Fail(GuardFailed(output))


def _without_defects(program: Program[Any, Any]) -> FlowProgram:
    """Turn every exception that *program* raises into a failure that the flow can recover from.

    This includes `CancelledError`, because effactor does not use that exception to stop a flow. It
    only means that other code cancelled something that the user's function was awaiting.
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


# ---------------------------------------------------------------- steps that ask agents


def _ask(step: nodes.AgentStep, given: object) -> Program[Any, Any]:
    # Build the node directly. `agent()` has already made the argument checks that `free_ask` would
    # make.
    return AskEphemeral(step.agent, Task(given), step.time_limit, None)


def _outputs(replies: object) -> object:
    """Extract the output from each `TaskResult` in a tuple or list, or from a single one."""
    if type(replies) is tuple:
        return tuple(map(_output, replies))
    if type(replies) is list:
        return list(map(_output, replies))
    return _output(replies)


def _output(reply: object) -> object:
    return require_task_result(reply).output


def _log_failure(name: str, error: Exception) -> FlowProgram:
    return free_log("error", f"{name} failed in the background: {outlined(error)}")


def name_of_flow(flow: AnyFlow) -> str:
    """Name a flow after its first step, for use in errors and logs."""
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
    """Mark the combined error as unexpected if every branch raised an unexpected exception.

    A durable run then becomes stuck instead of failing, just as it does for a single agent.
    """
    if not all(map(is_undeclared_failure, failed.failures)):
        return failed
    # Mark a fresh copy of *failed* as unexpected. We cannot use the original: it has already been
    # caught, so raising it again would count as an expected failure.
    return mark_undeclared(BranchesFailed(failed.min_success, failed.of, failed.failures))


def _at_least(min_success: int, branches: list[FlowProgram]) -> FlowProgram:
    """Wait for all branches, but fail as soon as too many have failed."""
    # This function is called each time the node runs, so runs never share this dict.
    failures: dict[int, Exception] = {}

    def failed(index: int, error: Exception) -> FlowProgram:
        if isinstance(error, MemoryError):
            raise error  # running out of memory affects the whole process, not just this branch
        failures[index] = error
        if len(branches) - len(failures) < min_success:
            too_many = BranchesFailed(min_success, len(branches), failures_in_order())
            # If this branch raised an unexpected exception, mark `too_many` as unexpected too. A
            # durable run then waits for a repair instead of failing. Once the bug is fixed, enough
            # branches may still succeed.
            return Fail(mark_undeclared(too_many) if is_undeclared_failure(error) else too_many)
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


# `loop` and `loop_with_state` have no leading underscore, because users see these names in traces
# and errors.


@program
def loop(step: nodes.LoopStep, value: object, context: FlowContext) -> Do[Any, Exception]:
    """Run the body until it returns `Done`."""
    for _ in range(step.max_iter):
        outcome = yield from context.run(step.body, value)
        if isinstance(outcome, Done):
            return outcome.value
        if not isinstance(outcome, Continue):
            what = f"body must return Continue(value) or Done(output), got {outlined(outcome)}"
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
        # Copy the initial state, so that one run's changes do not affect the next run.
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
            what = f"body must return {wanted}, got {outlined(answer)}"
            return (yield from fail(TypeError(f"loop_with_state: {what}")))
        value = outcome.value
    return (yield from fail(LoopExhausted(step.max_iter, value)))


def _is_pair(value: object) -> TypeGuard[tuple[object, object]]:
    """Return whether *value* is a plain 2-tuple. A named tuple counts as a single value."""
    return type(value) is tuple and len(value) == 2  # noqa: PLR2004
