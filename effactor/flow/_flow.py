"""`Flow`: a workflow of several agents, as a value.

A flow takes an input and returns an output. Like a program, it does nothing by itself. `to_program`
converts it to a program, which runs in every interpreter. Flows compose as arrows do (Hughes,
"Generalising monads to arrows", 2000), so they can be checked, drawn and saved before they run.

There is a node class for each way to combine agents. Nodes only store their arguments, which are
validated by the functions and methods that create them. A node's fields have the same names as in
JSON and YAML. The exception is an agent's `timeout`, which is stored as `time_limit` because
`timeout` is a method of every flow.
"""

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, Generic, TypeAlias, TypeIs, TypeVar, overload

import effactor.programs._structure as structure
from effactor._internal.arguments import Duration, bad_argument, check_type, count, in_seconds
from effactor._internal.quoting import quoted
from effactor._internal.type_aliases import unaliased
from effactor.actors._actor import Actor
from effactor.agents._agent import is_agent, not_a_flow
from effactor.flow._step_table import step
from effactor.programs._program import Program
from effactor.schedules._kinds import checked_schedule
from effactor.schedules._schedule import Schedule

I_contra = TypeVar("I_contra", contravariant=True)
O_co = TypeVar("O_co", covariant=True)


class Flow(structure.FunctionValue, Generic[I_contra, O_co]):  # noqa: UP046
    """A workflow of agents that takes an input and returns an output, as in `Flow[str, int]`.

    Flows can be compared, hashed and pickled, and one flow can run many times. Functions in a flow
    may be `def`, `async def` or return a program. Their exceptions are failures of the flow.
    """

    __slots__ = ()

    # Type checkers must not see `__setattr__`: they would then accept any assignment.
    if not TYPE_CHECKING:

        def __setattr__(self, name: str, value: object) -> None:
            """Refuse to overwrite a field that is already set, because flows are immutable."""
            if hasattr(self, name):
                raise AttributeError(_immutable_text(self, name))
            object.__setattr__(self, name, value)

        def __delattr__(self, name: str) -> None:
            """Raise an error, because flows are immutable."""
            raise AttributeError(_immutable_text(self, name))

    @overload
    def map[O2](self, function: Callable[[O_co], Awaitable[O2]]) -> Flow[I_contra, O2]: ...
    @overload
    def map[O2](self, function: Callable[[O_co], O2]) -> Flow[I_contra, O2]: ...
    def map(self, function: Callable[[Any], Any]) -> Flow[Any, Any]:
        """Apply a function to the output.

        Args:
            function: Takes the output; returns the new output.

        Returns:
            The new flow.
        """
        return MapStep(self, require_function("map", "function", function, "the new output"))

    def flat_map[O2](
        self,
        next: Flow[O_co, O2]  # noqa: A002 - as it is written in YAML
        | Callable[[O_co], Flow[O_co, O2] | Awaitable[Flow[O_co, O2]]],
    ) -> Flow[I_contra, O2]:
        """Continue with another flow, whose input is the output of this flow.

        Args:
            next: The flow; or a function that takes the output and returns the flow.

        Returns:
            A flow that returns the output of the second flow.
        """
        if isinstance(next, type) or not callable(next):
            require_flow("flat_map", "next", next)
        return FlatMapStep(self, next)

    # The overloads of `zip` cover three cases:
    #
    # 1. Both flows take the same type, such as `str`. Their zip takes a `str` or a pair of them.
    # 2. The left flow also accepts pairs, as in `a.zip(b).zip(c)`.
    # 3. The flows take different types. Their zip takes only a pair.
    #
    # pyright 1.1.414 wrongly reports that the first overload hides the third. Remove our `ignore`
    # once pyright is fixed. The check is `_isOverlappingOverload` in:
    # https://github.com/microsoft/pyright/blob/93a6550b2acc61d930edf54ad4621638cdc70777/packages/pyright-internal/src/analyzer/checker.ts
    @overload
    def zip[O2](
        self, other: Flow[I_contra, O2]
    ) -> Flow[I_contra | tuple[I_contra, I_contra], tuple[O_co, O2]]: ...
    @overload
    def zip[I2, O3, O2](
        self: Flow[I2 | tuple[I2, I2], O3], other: Flow[I2, O2]
    ) -> Flow[I2 | tuple[I_contra, I2], tuple[O3, O2]]: ...
    @overload
    def zip[I2, O2](  # pyright: ignore[reportOverlappingOverload]
        self, other: Flow[I2, O2]
    ) -> Flow[tuple[I_contra, I2], tuple[O_co, O2]]: ...
    def zip(self, other: Flow[Any, Any]) -> Flow[Any, Any]:
        """Run this flow and another flow concurrently.

        Args:
            other: The other flow.

        Returns:
            A flow that returns the pair of their outputs. If the input is a pair, each flow gets
            one item, and any other tuple is a `TypeError`. An input that is no tuple, or is a named
            tuple, goes to both. (`broadcast` always gives the whole input to both.) The first
            failure interrupts the other flow immediately.
        """
        return ZipStep(self, require_flow("zip", "other", other))

    def branch[O2](self, mapping: Mapping[type[Any], Flow[Any, O2]]) -> Flow[I_contra, O2]:
        """Continue with a flow that depends on the type of the output.

        Args:
            mapping: A flow for each type. The first type that matches the output is used, so write
                subclasses first.

        Returns:
            A flow that fails with `NoBranch` if the output has none of the types.

        Raises:
            ValueError: If it is empty.
        """
        return BranchStep(self, _checked_cases(mapping))

    def branch_on[O2, O3](
        self,
        predicate: Callable[[O_co], bool | Awaitable[bool]],
        then: Flow[O_co, O2],
        otherwise: Flow[O_co, O3],
    ) -> Flow[I_contra, O2 | O3]:
        """Continue with one of two flows, depending on a predicate.

        Args:
            predicate: Takes the output; returns whether *then* runs next.
            then: Runs if it is true.
            otherwise: Runs if it is false.

        Returns:
            The new flow.
        """
        require_function("branch_on", "predicate", predicate, "true or false")
        require_flow("branch_on", "then", then)
        require_flow("branch_on", "otherwise", otherwise)
        return BranchOnStep(self, predicate, then, otherwise)

    @overload
    def recover[O2](
        self, handler: Callable[[Exception], Awaitable[O2]]
    ) -> Flow[I_contra, O_co | O2]: ...
    @overload
    def recover[O2](self, handler: Callable[[Exception], O2]) -> Flow[I_contra, O_co | O2]: ...
    def recover(self, handler: Callable[[Exception], Any]) -> Flow[Any, Any]:
        """Return another output if this flow fails.

        Args:
            handler: Takes the exception and returns an output.

        Returns:
            The new flow.
        """
        return RecoverStep(self, require_function("recover", "handler", handler, "another output"))

    def recover_with[O2](self, handler: Flow[Exception, O2]) -> Flow[I_contra, O_co | O2]:
        """Run another flow if this one fails.

        Args:
            handler: Takes the exception.

        Returns:
            The new flow.
        """
        return RecoverWithStep(self, require_flow("recover_with", "handler", handler))

    def fallback_to[O2](self, fallback: Flow[I_contra, O2]) -> Flow[I_contra, O_co | O2]:
        """Run another flow with the same input if this one fails.

        Args:
            fallback: Takes the input that this flow had.

        Returns:
            The new flow.
        """
        return FallbackToStep(self, require_flow("fallback_to", "fallback", fallback))

    def divert_to(
        self, side: Flow[O_co, Any], when: Callable[[O_co], bool | Awaitable[bool]]
    ) -> Flow[I_contra, O_co]:
        """Also pass some outputs to another flow, which runs in the background.

        Args:
            side: Takes the output. Its own output is ignored, and its failure is logged. The whole
                flow waits for its end.
            when: Takes the output; returns whether *side* gets it.

        Returns:
            A flow with the same output.
        """
        require_flow("divert_to", "side", side)
        require_function("divert_to", "when", when, "true or false")
        return DivertToStep(self, side, when)

    def notify(self, side: Flow[O_co, Any]) -> Flow[I_contra, O_co]:
        """Also pass the output to another flow, which runs in the background.

        Args:
            side: Takes the output. Its own output is ignored, and its failure is logged. The whole
                flow waits for its end.

        Returns:
            A flow with the same output.
        """
        return NotifyStep(self, require_flow("notify", "side", side))

    def tap(self, side: Flow[O_co, Any]) -> Flow[I_contra, O_co]:
        """Run another flow with the output, then continue with the same output.

        Args:
            side: Takes the output. Its own output is ignored. If it fails, the whole flow fails.

        Returns:
            A flow with the same output.
        """
        return TapStep(self, require_flow("tap", "side", side))

    def guard(self, check: Flow[O_co, bool]) -> Flow[I_contra, O_co]:
        """Check the output with another flow, and fail if the check returns False.

        Args:
            check: Takes the output; returns True or False.

        Returns:
            A flow with the same output, or one that fails with `GuardFailed`.
        """
        return GuardStep(self, require_flow("guard", "check", check))

    def filter(self, predicate: Callable[[O_co], bool | Awaitable[bool]]) -> Flow[I_contra, O_co]:
        """Check the output with a function, and fail if the function returns false.

        Args:
            predicate: Takes the output; returns true or false.

        Returns:
            A flow with the same output, or one that fails with `FilterFailed`.
        """
        return FilterStep(self, require_function("filter", "predicate", predicate, "true or false"))

    def and_then(self, callback: Callable[[O_co], object]) -> Flow[I_contra, O_co]:
        """Call a function with the output, and keep the output.

        Args:
            callback: Takes the output. Its result is ignored. Its exceptions are failures. A dry
                run lists the call, and does not make it.

        Returns:
            A flow with the same output.
        """
        return AndThenStep(self, require_function("and_then", "callback", callback, "nothing"))

    def timeout(self, seconds: Duration) -> Flow[I_contra, O_co]:
        """Interrupt this flow after a time limit.

        Args:
            seconds: The time limit, at least 0.

        Returns:
            A flow that, after *seconds*, interrupts this one immediately and fails with `Timeout`.

        Raises:
            ValueError: If it is negative or not finite.
        """
        return TimeoutStep(self, in_seconds("timeout", "seconds", seconds))

    def retry(self, schedule: Schedule[Exception] | int) -> Flow[I_contra, O_co]:
        """Run this flow again with the same input after a failure.

        A `ModelFailed` is not retried. In a durable run, this flow must have only one step: one
        agent, or one `async def`.

        Args:
            schedule: A schedule, such as `exponential(0.1) & recurs(3)`, or the maximum number of
                retries without a delay.

        Returns:
            A flow that returns the first successful output, or fails with the last failure.

        Raises:
            ValueError: If it is a negative number.
        """
        return RetryStep(self, checked_schedule("retry", schedule))

    def concurrency(self, limit: int) -> Flow[I_contra, O_co]:
        """Limit the number of agents of this flow that run at the same time.

        Args:
            limit: The maximum number, at least 1. Other agents wait, in order.

        Returns:
            The new flow.

        Raises:
            ValueError: If it is less than 1.
        """
        return ConcurrencyStep(self, count("concurrency", "limit", limit))

    def to_program(self, input: I_contra) -> Program[O_co, Exception]:  # noqa: A002 - as in `Task.input`
        """Convert this flow to a program.

        Args:
            input: The flow's input.

        Returns:
            A program that returns the output, or fails.
        """
        # Imported here to avoid a cycle: `_to_program` and `_picture` both import this module.
        from effactor.flow._to_program import program_of

        return program_of(self, input)

    def _describe(self) -> str:
        """Name this flow. A dry run calls this method by name, for a fallback that has not run."""
        from effactor.flow._to_program import name_of_flow

        return name_of_flow(self)

    def _repr_html_(self) -> str:
        """Show the flow as a picture in a notebook."""
        from effactor.flow._picture import picture_of

        return picture_of(self)


type AnyFlow = Flow[Any, Any]
"""A flow with any input and output types."""


# The step classes below are typed with `Any`, because Python cannot express that one step's output
# type is the next step's input type. Take care when you reword a field's annotation: `@step` reads
# its source text to decide how the field is serialized.


# No `@step` here: in JSON and YAML, an agent is written as just its name, without a step keyword.
@dataclass(slots=True, eq=False, repr=False)
class AgentStep(Flow[Any, Any]):
    """Run a new *agent* for a task; *time_limit* is in seconds, None for no limit."""

    agent: Callable[[], Actor[Any]]
    time_limit: float | None


@step("pure", "Applies a function to the input")
class PureStep(Flow[Any, Any]):
    """Apply *function* to the input."""

    function: Callable[[Any], Any]


@step("zip_all", "Runs flows concurrently, each with its own input")
class ZipAllStep(Flow[Any, Any]):
    """Run *flows* concurrently, each with an input of its own."""

    flows: tuple[Flow[Any, Any], ...]


@step("broadcast", "Runs flows concurrently with the same input")
class BroadcastStep(Flow[Any, Any]):
    """Run *flows* concurrently with the same input, and return all outputs."""

    flows: tuple[Flow[Any, Any], ...]


@step("race", "Returns the output or failure of the first flow that ends")
class RaceStep(Flow[Any, Any]):
    """Run *flows* concurrently with the same input. The first to finish or fail decides."""

    flows: tuple[Flow[Any, Any], ...]


@step("first_success", "Returns the first successful output")
class FirstSuccessStep(Flow[Any, Any]):
    """Run *flows* concurrently with the same input, until one of them succeeds."""

    flows: tuple[Flow[Any, Any], ...]


@step("at_least", "Requires a number of successful flows")
class AtLeastStep(Flow[Any, Any]):
    """Run *flows* concurrently with the same input; *min_success* of them have to succeed."""

    min_success: int
    flows: tuple[Flow[Any, Any], ...]


ConcurrentStep: TypeAlias = ZipAllStep | BroadcastStep | RaceStep | FirstSuccessStep | AtLeastStep  # noqa: UP040
"""A step that runs several `flows` concurrently."""


@step("loop", "Repeats a flow until Done")
class LoopStep(Flow[Any, Any]):
    """Run *body* repeatedly with the value of each `Continue`, until it returns `Done`."""

    body: Flow[Any, Any]
    max_iter: int


@step("loop_with_state", "Repeats a flow until Done, with a state")
class LoopWithStateStep(Flow[Any, Any]):
    """Like `LoopStep`, but also carries a state from one iteration to the next."""

    body: Flow[Any, Any]
    init_state: object  # the initial state, or a function that creates it for each run
    max_iter: int


@dataclass(slots=True, eq=False, repr=False)
class MethodStep(Flow[Any, Any]):
    """A step created by calling a method on the flow *source*, such as `source.map(f)`."""

    source: Flow[Any, Any]


class FollowingStep(MethodStep):
    """A step that runs after *source*, and receives the output of *source*."""

    __slots__ = ()


@step("zip", "Runs another flow concurrently with the steps before")
class ZipStep(MethodStep):
    """Run *source* and *right* concurrently.

    If the input is a pair, each flow gets one item. Otherwise both get the whole input.
    """

    right: Flow[Any, Any]


@step("map", "Applies a function to the output")
class MapStep(FollowingStep):
    """Apply *function* to the output of *source*."""

    function: Callable[[Any], Any]


@step("flat_map", "Continues with a flow, or with the flow that a function returns")
class FlatMapStep(FollowingStep):
    """Pass the output of *source* to *next*: a flow, or a function that returns a flow."""

    next: Flow[Any, Any] | Callable[[Any], Any]


@step("branch", "Continues with the flow for the type of the output")
class BranchStep(FollowingStep):
    """Continue with the first flow of *mapping* whose type matches the output of *source*."""

    mapping: tuple[tuple[type[Any], Flow[Any, Any]], ...]


@step("branch_on", "Continues with one of two flows")
class BranchOnStep(FollowingStep):
    """Continue with *then* if *predicate* is true for the output of *source*, else *otherwise*."""

    predicate: Callable[[Any], Any]
    then: Flow[Any, Any]
    otherwise: Flow[Any, Any]


@step("recover", "Returns another output after a failure")
class RecoverStep(MethodStep):
    """If *source* fails, return the result of *handler* for the exception."""

    handler: Callable[[Any], Any]


@step("recover_with", "Runs a flow with the exception after a failure")
class RecoverWithStep(MethodStep):
    """If *source* fails, run the flow *handler* with the exception."""

    handler: Flow[Any, Any]


@step("fallback_to", "Runs a flow with the same input after a failure")
class FallbackToStep(MethodStep):
    """If *source* fails, run *fallback* with the same input."""

    fallback: Flow[Any, Any]


@step("divert_to", "Runs a flow in the background for some outputs")
class DivertToStep(FollowingStep):
    """Run *side* in the background with the output of *source*, if *when* returns true."""

    side: Flow[Any, Any]
    when: Callable[[Any], Any]


@step("notify", "Runs a flow in the background with the output")
class NotifyStep(FollowingStep):
    """Run *side* in the background with the output of *source*."""

    side: Flow[Any, Any]


@step("tap", "Runs a flow with the output, and keeps the output")
class TapStep(FollowingStep):
    """Run *side* with the output of *source*, then continue with the same output."""

    side: Flow[Any, Any]


@step("guard", "Fails unless a flow returns true for the output")
class GuardStep(FollowingStep):
    """Return the output of *source* if the flow *check* returns true, else fail."""

    check: Flow[Any, Any]


@step("filter", "Fails unless a function returns true for the output")
class FilterStep(FollowingStep):
    """Return the output of *source* if *predicate* returns true, else fail."""

    predicate: Callable[[Any], Any]


@step("and_then", "Calls a function with the output")
class AndThenStep(FollowingStep):
    """Call *callback* with the output of *source*, and keep that output."""

    callback: Callable[[Any], Any]


@step("timeout", "Limits the time of the steps before, in seconds")
class TimeoutStep(MethodStep):
    """Interrupt *source* after *seconds*, and fail."""

    seconds: float


@step("retry", "Repeats the steps before after a failure")
class RetryStep(MethodStep):
    """Run *source* again with the same input after a failure, until *schedule* ends."""

    schedule: Schedule[Any]


@step("concurrency", "Limits the number of concurrent agents in the steps before")
class ConcurrencyStep(MethodStep):
    """Limit the number of agents in *source* that run at the same time to *limit*."""

    limit: int


def _immutable_text(flow: object, name: str) -> str:
    return f"cannot change {name} of a {type(flow).__name__}: flows are immutable; create a new one"


METHOD_FOR_FLOWS: Final = {
    "pure": "agent",
    "map": "flat_map",
    "flat_map": "flat_map",
    "filter": "guard",
    "and_then": "tap",
    "recover": "recover_with",
}
"""Maps each method that takes a function to its counterpart for agents or flows. Error messages use
it to suggest the right method.
"""


def is_flow(value: object) -> TypeIs[Flow[Any, Any]]:
    return isinstance(value, Flow)


def require_flow(where: str, argument: str, value: object) -> AnyFlow:
    """Return *value* if it is a flow, or else raise `TypeError`."""
    if is_flow(value):
        return value
    raise not_a_flow(where, argument, value)


def require_function(where: str, argument: str, value: object, result: str) -> Callable[..., Any]:
    """Return *value* if it is a function, or else raise `TypeError`.

    *result* describes the expected return value, for the error message.
    """
    if callable(value) and not is_agent(value):
        return value
    hint = ""
    if where in METHOD_FOR_FLOWS and is_flow(value):
        hint = f"; {METHOD_FOR_FLOWS[where]} takes a flow"
    elif where in METHOD_FOR_FLOWS and is_agent(value):
        call = f"agent({value.__name__})"
        if where != "pure":
            call = f"{METHOD_FOR_FLOWS[where]}({call})"
        hint = f"; write {call}"
    raise bad_argument(
        TypeError,
        where,
        f"{argument} must be a function that returns {result}, got {quoted(value)}{hint}",
    )


def _checked_cases(mapping: Mapping[Any, Any]) -> tuple[tuple[type[Any], Flow[Any, Any]], ...]:
    """Validate the argument of `Flow.branch`, and return it as (type, flow) pairs."""
    check_type("branch", "mapping", mapping, Mapping, "a dict of types and flows")
    if not mapping:
        raise bad_argument(ValueError, "branch", "mapping must not be empty")
    pairs: list[tuple[type[Any], Flow[Any, Any]]] = []
    for key, flow in mapping.items():
        kind = unaliased(key)
        check_type("branch", "the keys of mapping", kind, type, "types")
        try:
            isinstance(None, kind)  # raises for types such as `Any` or a `TypedDict`
        except TypeError as error:
            raise bad_argument(
                TypeError,
                "branch",
                f"the keys of mapping must be types for isinstance, got {quoted(kind)}: {error}",
            ) from None
        pairs.append((kind, require_flow("branch", f"mapping[{kind.__name__}]", flow)))
    return tuple(pairs)
