"""The nodes of flows, a class for each way to combine agents; the results of loops; the errors.

Nodes only keep what they are given; the functions and methods that make them check it. The
names of their fields are those of the written forms, except that an agent's `timeout` is its
`time_limit`: `timeout` is a method of every flow.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Generic, TypeAlias, final

from typing_extensions import TypeVar, override

from effactor._quoting import quoted
from effactor.actors._actor import Actor
from effactor.errors import EffactorError, with_fields
from effactor.flow._flow import Flow
from effactor.flow._step_table import step
from effactor.schedules._schedule import Schedule

A_co = TypeVar("A_co", covariant=True)


# Not slots: in Python 3.11 `Done[int](...)` fails for frozen generics with slots.
@final
@dataclass(frozen=True)
class Continue(Generic[A_co]):
    """The result of a loop's body that starts the next round.

    Attributes:
        value: The input of the next round.
    """

    value: A_co


@final
@dataclass(frozen=True)
class Done(Generic[A_co]):
    """The result of a loop's body that ends the loop.

    Attributes:
        value: The loop's output.
    """

    value: A_co


# Python cannot express that the output of one node has the type of the next node's input, so the
# nodes use `Any`. `@step` finds the kind of each field by the text of its annotation.


# Not in the table of steps: an agent is written as its name alone.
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
    """Run *flows* concurrently with the same input, and end as the first of them to end does."""

    flows: tuple[Flow[Any, Any], ...]


@step("first_success", "Returns the first successful output")
class FirstSuccessStep(Flow[Any, Any]):
    """Run *flows* concurrently with the same input, until one of them succeeds."""

    flows: tuple[Flow[Any, Any], ...]


@step("at_least", "Requires a number of successful flows")
class AtLeastStep(Flow[Any, Any]):
    """Run *flows* concurrently with the same input; *needed* of them have to succeed."""

    needed: int
    flows: tuple[Flow[Any, Any], ...]


ConcurrentStep: TypeAlias = ZipAllStep | BroadcastStep | RaceStep | FirstSuccessStep | AtLeastStep
"""A step that runs several `flows` concurrently."""


@step("loop", "Repeats a flow until Done")
class LoopStep(Flow[Any, Any]):
    """Run *body* repeatedly with the value of each `Continue`, until it returns `Done`."""

    body: Flow[Any, Any]
    max_iter: int


@step("loop_with_state", "Repeats a flow until Done, with a state")
class LoopWithStateStep(Flow[Any, Any]):
    """Like `LoopStep`, with a state that each round passes to the next."""

    body: Flow[Any, Any]
    init_state: object  # a value, or a function that makes the state of a run
    max_iter: int


@dataclass(slots=True, eq=False, repr=False)
class MethodStep(Flow[Any, Any]):
    """A step that a method of the flow *source* makes. It is written after that flow."""

    source: Flow[Any, Any]


class FollowingStep(MethodStep):
    """A step that runs after *source*, with its output."""

    __slots__ = ()


@step("zip", "Runs another flow concurrently with the steps before")
class ZipStep(MethodStep):
    """Run *source* and *right* at once: each with its half of a pair, or both with the input."""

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


@with_fields
class BadFlow(EffactorError, ValueError):
    """A text is not a valid flow, or a flow cannot be written as text.

    Attributes:
        problems: The problems, each with its location.
    """

    problems: tuple[str, ...]

    @override
    def __str__(self) -> str:
        return "\n".join(self.problems)


@with_fields
class FilterFailed(EffactorError):
    """The predicate of a flow's `filter` was false.

    Attributes:
        value: The value that did not pass.
    """

    value: object

    @override
    def __str__(self) -> str:
        return f"filter: the predicate is false for {quoted(self.value)}"


@with_fields
class GuardFailed(EffactorError):
    """The check of a flow's `guard` returned false.

    Attributes:
        value: The value that did not pass.
    """

    value: object

    @override
    def __str__(self) -> str:
        return f"guard: the check is false for {quoted(self.value)}"


@with_fields
class NoBranch(EffactorError, LookupError):
    """The output of a flow has a type for which `branch` has no flow.

    Attributes:
        value: The output.
        types: The types that have a branch.
    """

    value: object
    types: tuple[type[Any], ...]

    @override
    def __str__(self) -> str:
        names = ", ".join(kind.__name__ for kind in self.types)
        return (
            f"branch: no flow for {type(self.value).__name__}, got {quoted(self.value)}; there are "
            f"branches for {names}; add one for object as the default"
        )


@with_fields
class LoopExhausted(EffactorError, RuntimeError):
    """A flow's loop did not end within its maximum number of rounds.

    Attributes:
        max_iter: The maximum number of rounds.
        value: The input of the next round.
    """

    max_iter: int
    value: object

    @override
    def __str__(self) -> str:
        return (
            f"loop: no Done within max_iter={self.max_iter} rounds; "
            f"the input of the next round is {quoted(self.value)}"
        )
