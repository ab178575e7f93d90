"""The nodes of flows, a class for each way to combine agents; the results of loops; the errors.

Nodes only keep what they are given; the functions and methods that make them check it. The
names of their fields are those of the written forms, except that an agent's `timeout` is its
`time_limit`: `timeout` is a method of every flow.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Generic, final

from typing_extensions import TypeVar, override

from effactor._quoting import quoted
from effactor.errors import EffactorError
from effactor.flow._flow import Flow, I_contra, O_co

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.actors._actor import Actor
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


# The types between two nodes are existential, which Python cannot spell: hence Any.


@final
@dataclass(slots=True, eq=False, repr=False)
class Agent(Flow[I_contra, O_co]):
    """Run a new *agent* for a task; *time_limit* is in seconds, None for no limit."""

    agent: Callable[[], Actor[Any]]
    time_limit: float | None


@final
@dataclass(slots=True, eq=False, repr=False)
class Pure(Flow[I_contra, O_co]):
    """Apply *function* to the input."""

    function: Callable[[Any], Any]


@final
@dataclass(slots=True, eq=False, repr=False)
class Map(Flow[I_contra, O_co]):
    """Apply *function* to the output of *source*."""

    source: Flow[Any, Any]
    function: Callable[[Any], Any]


@final
class FlatMap(Flow[I_contra, O_co]):
    """Pass the output of *first* to *next*: a flow, or a function that returns a flow."""

    __slots__ = ("first", "next")

    def __init__(
        self,
        first: Flow[Any, Any],
        next: Flow[Any, Any] | Callable[[Any], Any],  # noqa: A002
    ) -> None:
        self.first: Flow[Any, Any] = first
        self.next: Flow[Any, Any] | Callable[[Any], Any] = next


@final
@dataclass(slots=True, eq=False, repr=False)
class Zip(Flow[I_contra, O_co]):
    """Run *left* and *right* at once: each with its half of a pair, or both with the input."""

    left: Flow[Any, Any]
    right: Flow[Any, Any]


@final
@dataclass(slots=True, eq=False, repr=False)
class ZipAll(Flow[I_contra, O_co]):
    """Run *flows* concurrently, each with an input of its own."""

    flows: tuple[Flow[Any, Any], ...]


@final
@dataclass(slots=True, eq=False, repr=False)
class Broadcast(Flow[I_contra, O_co]):
    """Run *flows* concurrently with the same input, and return all outputs."""

    flows: tuple[Flow[Any, Any], ...]


@final
@dataclass(slots=True, eq=False, repr=False)
class Race(Flow[I_contra, O_co]):
    """Run *flows* concurrently with the same input, and end as the first of them to end does."""

    flows: tuple[Flow[Any, Any], ...]


@final
@dataclass(slots=True, eq=False, repr=False)
class FirstSuccess(Flow[I_contra, O_co]):
    """Run *flows* concurrently with the same input, until one of them succeeds."""

    flows: tuple[Flow[Any, Any], ...]


@final
@dataclass(slots=True, eq=False, repr=False)
class AtLeast(Flow[I_contra, O_co]):
    """Run *flows* concurrently with the same input; *needed* of them have to succeed."""

    needed: int
    flows: tuple[Flow[Any, Any], ...]


@final
@dataclass(slots=True, eq=False, repr=False)
class Branch(Flow[I_contra, O_co]):
    """Continue with the first flow of *mapping* whose type matches the output of *source*."""

    source: Flow[Any, Any]
    mapping: tuple[tuple[type[Any], Flow[Any, Any]], ...]


@final
@dataclass(slots=True, eq=False, repr=False)
class BranchOn(Flow[I_contra, O_co]):
    """Continue with *then* if *predicate* is true for the output of *source*, else *otherwise*."""

    source: Flow[Any, Any]
    predicate: Callable[[Any], Any]
    then: Flow[Any, Any]
    otherwise: Flow[Any, Any]


@final
@dataclass(slots=True, eq=False, repr=False)
class Recover(Flow[I_contra, O_co]):
    """If *source* fails, return the result of *handler* for the exception."""

    source: Flow[Any, Any]
    handler: Callable[[Any], Any]


@final
@dataclass(slots=True, eq=False, repr=False)
class RecoverWith(Flow[I_contra, O_co]):
    """If *source* fails, run the flow *handler* with the exception."""

    source: Flow[Any, Any]
    handler: Flow[Any, Any]


@final
@dataclass(slots=True, eq=False, repr=False)
class FallbackTo(Flow[I_contra, O_co]):
    """If *source* fails, run *fallback* with the same input."""

    source: Flow[Any, Any]
    fallback: Flow[Any, Any]


@final
@dataclass(slots=True, eq=False, repr=False)
class DivertTo(Flow[I_contra, O_co]):
    """Run *side* in the background with the output of *source*, if *when* returns true."""

    source: Flow[Any, Any]
    side: Flow[Any, Any]
    when: Callable[[Any], Any]


@final
@dataclass(slots=True, eq=False, repr=False)
class Notify(Flow[I_contra, O_co]):
    """Run *side* in the background with the output of *source*."""

    source: Flow[Any, Any]
    side: Flow[Any, Any]


@final
@dataclass(slots=True, eq=False, repr=False)
class Tap(Flow[I_contra, O_co]):
    """Run *side* with the output of *source*, then continue with the same output."""

    source: Flow[Any, Any]
    side: Flow[Any, Any]


@final
@dataclass(slots=True, eq=False, repr=False)
class Guard(Flow[I_contra, O_co]):
    """Return the output of *source* if the flow *check* returns true, else fail."""

    source: Flow[Any, Any]
    check: Flow[Any, Any]


@final
@dataclass(slots=True, eq=False, repr=False)
class Filter(Flow[I_contra, O_co]):
    """Return the output of *source* if *predicate* returns true, else fail."""

    source: Flow[Any, Any]
    predicate: Callable[[Any], Any]


@final
@dataclass(slots=True, eq=False, repr=False)
class AndThen(Flow[I_contra, O_co]):
    """Call *callback* with the output of *source*, and keep that output."""

    source: Flow[Any, Any]
    callback: Callable[[Any], Any]


@final
@dataclass(slots=True, eq=False, repr=False)
class Loop(Flow[I_contra, O_co]):
    """Run *body* repeatedly with the value of each `Continue`, until it returns `Done`."""

    body: Flow[Any, Any]
    max_iter: int


@final
class LoopWithState(Flow[I_contra, O_co]):
    """Like `Loop`, with a state that each round passes to the next."""

    __slots__ = ("body", "init_state", "max_iter")

    def __init__(self, body: Flow[Any, Any], init_state: Any, max_iter: int) -> None:
        """Keep all three; an *init_state* that can be called makes the state of a run."""
        self.body: Flow[Any, Any] = body
        self.init_state: Any = init_state
        self.max_iter: int = max_iter


@final
@dataclass(slots=True, eq=False, repr=False)
class Timeout(Flow[I_contra, O_co]):
    """Interrupt *source* after *seconds*, and fail."""

    source: Flow[Any, Any]
    seconds: float


@final
@dataclass(slots=True, eq=False, repr=False)
class Retry(Flow[I_contra, O_co]):
    """Run *source* again with the same input after a failure, until *schedule* ends."""

    source: Flow[Any, Any]
    schedule: Schedule[Any]


@final
@dataclass(slots=True, eq=False, repr=False)
class Concurrency(Flow[I_contra, O_co]):
    """Limit the number of agents in *source* that run at the same time to *limit*."""

    source: Flow[Any, Any]
    limit: int


class BadFlow(EffactorError, ValueError):
    """A text is not a valid flow, or a flow cannot be written as text.

    Attributes:
        problems: The problems, each with its location.
    """

    def __init__(self, problems: tuple[str, ...]) -> None:
        super().__init__(problems)
        self.problems = problems

    @override
    def __str__(self) -> str:
        return "\n".join(self.problems)


class FilterFailed(EffactorError):
    """The predicate of a flow's `filter` was false.

    Attributes:
        value: The value that did not pass.
    """

    def __init__(self, value: object) -> None:
        super().__init__(value)
        self.value = value

    @override
    def __str__(self) -> str:
        return f"filter: the predicate is false for {quoted(self.value)}"


class GuardFailed(EffactorError):
    """The check of a flow's `guard` returned false.

    Attributes:
        value: The value that did not pass.
    """

    def __init__(self, value: object) -> None:
        super().__init__(value)
        self.value = value

    @override
    def __str__(self) -> str:
        return f"guard: the check is false for {quoted(self.value)}"


class NoBranch(EffactorError, LookupError):
    """The output of a flow has a type for which `branch` has no flow.

    Attributes:
        value: The output.
        types: The types that have a branch.
    """

    def __init__(self, value: object, types: tuple[type[Any], ...]) -> None:
        super().__init__(value, types)
        self.value = value
        self.types = types

    @override
    def __str__(self) -> str:
        known = ", ".join(kind.__name__ for kind in self.types)
        return (
            f"branch: no flow for {type(self.value).__name__}, got {quoted(self.value)}; there are "
            f"branches for {known}; add one for object as the default"
        )


class LoopExhausted(EffactorError, RuntimeError):
    """A flow's loop did not end within its maximum number of rounds.

    Attributes:
        max_iter: The maximum number of rounds.
        value: The input of the next round.
    """

    def __init__(self, max_iter: int, value: object) -> None:
        super().__init__(max_iter, value)
        self.max_iter = max_iter
        self.value = value

    @override
    def __str__(self) -> str:
        return (
            f"loop: no Done within max_iter={self.max_iter} rounds; "
            f"the input of the next round is {quoted(self.value)}"
        )
