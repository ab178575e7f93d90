"""The nodes of flows: a class for each way to combine agents.

Nodes only keep what they are given; the functions and methods that make them check it. The
names of their fields are those of the written forms, except that an agent's `timeout` is its
`time_limit`: `timeout` is a method of every flow.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, final

from effactor.flow._flow import Flow, I_contra, O_co

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.actors._actor import Actor
    from effactor.schedules._schedule import Schedule

# The types between two nodes are existential, which Python cannot spell: hence Any.


@final
class Agent(Flow[I_contra, O_co]):
    """Run a new *agent* for a task; *time_limit* is in seconds, None for no limit."""

    __slots__ = ("agent", "time_limit")

    def __init__(self, agent: Callable[[], Actor[Any]], time_limit: float | None) -> None:
        self.agent: Callable[[], Actor[Any]] = agent
        self.time_limit: float | None = time_limit


@final
class Pure(Flow[I_contra, O_co]):
    """Apply *function* to the input."""

    __slots__ = ("function",)

    def __init__(self, function: Callable[[Any], Any]) -> None:
        self.function: Callable[[Any], Any] = function


@final
class Map(Flow[I_contra, O_co]):
    """Apply *function* to the output of *source*."""

    __slots__ = ("function", "source")

    def __init__(self, source: Flow[Any, Any], function: Callable[[Any], Any]) -> None:
        self.source: Flow[Any, Any] = source
        self.function: Callable[[Any], Any] = function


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
class Zip(Flow[I_contra, O_co]):
    """Run *left* and *right* at once: each with its half of a pair, or both with the input."""

    __slots__ = ("left", "right")

    def __init__(self, left: Flow[Any, Any], right: Flow[Any, Any]) -> None:
        self.left: Flow[Any, Any] = left
        self.right: Flow[Any, Any] = right


@final
class ZipAll(Flow[I_contra, O_co]):
    """Run *flows* concurrently, each with an input of its own."""

    __slots__ = ("flows",)

    def __init__(self, flows: tuple[Flow[Any, Any], ...]) -> None:
        self.flows: tuple[Flow[Any, Any], ...] = flows


@final
class Broadcast(Flow[I_contra, O_co]):
    """Run *flows* concurrently with the same input, and return all outputs."""

    __slots__ = ("flows",)

    def __init__(self, flows: tuple[Flow[Any, Any], ...]) -> None:
        self.flows: tuple[Flow[Any, Any], ...] = flows


@final
class Race(Flow[I_contra, O_co]):
    """Run *flows* concurrently with the same input, and end as the first of them to end does."""

    __slots__ = ("flows",)

    def __init__(self, flows: tuple[Flow[Any, Any], ...]) -> None:
        self.flows: tuple[Flow[Any, Any], ...] = flows


@final
class FirstSuccess(Flow[I_contra, O_co]):
    """Run *flows* concurrently with the same input, until one of them succeeds."""

    __slots__ = ("flows",)

    def __init__(self, flows: tuple[Flow[Any, Any], ...]) -> None:
        self.flows: tuple[Flow[Any, Any], ...] = flows


@final
class AtLeast(Flow[I_contra, O_co]):
    """Run *flows* concurrently with the same input; *needed* of them have to succeed."""

    __slots__ = ("flows", "needed")

    def __init__(self, needed: int, flows: tuple[Flow[Any, Any], ...]) -> None:
        self.needed: int = needed
        self.flows: tuple[Flow[Any, Any], ...] = flows


@final
class Branch(Flow[I_contra, O_co]):
    """Continue with the first flow of *mapping* whose type matches the output of *source*."""

    __slots__ = ("mapping", "source")

    def __init__(
        self, source: Flow[Any, Any], mapping: tuple[tuple[type[Any], Flow[Any, Any]], ...]
    ) -> None:
        self.source: Flow[Any, Any] = source
        self.mapping: tuple[tuple[type[Any], Flow[Any, Any]], ...] = mapping


@final
class BranchOn(Flow[I_contra, O_co]):
    """Continue with *then* if *predicate* is true for the output of *source*, else *otherwise*."""

    __slots__ = ("otherwise", "predicate", "source", "then")

    def __init__(
        self,
        source: Flow[Any, Any],
        predicate: Callable[[Any], Any],
        then: Flow[Any, Any],
        otherwise: Flow[Any, Any],
    ) -> None:
        self.source: Flow[Any, Any] = source
        self.predicate: Callable[[Any], Any] = predicate
        self.then: Flow[Any, Any] = then
        self.otherwise: Flow[Any, Any] = otherwise


@final
class Recover(Flow[I_contra, O_co]):
    """If *source* fails, return the result of *handler* for the exception."""

    __slots__ = ("handler", "source")

    def __init__(self, source: Flow[Any, Any], handler: Callable[[Any], Any]) -> None:
        self.source: Flow[Any, Any] = source
        self.handler: Callable[[Any], Any] = handler


@final
class RecoverWith(Flow[I_contra, O_co]):
    """If *source* fails, run the flow *handler* with the exception."""

    __slots__ = ("handler", "source")

    def __init__(self, source: Flow[Any, Any], handler: Flow[Any, Any]) -> None:
        self.source: Flow[Any, Any] = source
        self.handler: Flow[Any, Any] = handler


@final
class FallbackTo(Flow[I_contra, O_co]):
    """If *source* fails, run *fallback* with the same input."""

    __slots__ = ("fallback", "source")

    def __init__(self, source: Flow[Any, Any], fallback: Flow[Any, Any]) -> None:
        self.source: Flow[Any, Any] = source
        self.fallback: Flow[Any, Any] = fallback


@final
class DivertTo(Flow[I_contra, O_co]):
    """Run *side* in the background with the output of *source*, if *when* returns true."""

    __slots__ = ("side", "source", "when")

    def __init__(
        self, source: Flow[Any, Any], side: Flow[Any, Any], when: Callable[[Any], Any]
    ) -> None:
        self.source: Flow[Any, Any] = source
        self.side: Flow[Any, Any] = side
        self.when: Callable[[Any], Any] = when


@final
class Notify(Flow[I_contra, O_co]):
    """Run *side* in the background with the output of *source*."""

    __slots__ = ("side", "source")

    def __init__(self, source: Flow[Any, Any], side: Flow[Any, Any]) -> None:
        self.source: Flow[Any, Any] = source
        self.side: Flow[Any, Any] = side


@final
class Tap(Flow[I_contra, O_co]):
    """Run *side* with the output of *source*, then continue with the same output."""

    __slots__ = ("side", "source")

    def __init__(self, source: Flow[Any, Any], side: Flow[Any, Any]) -> None:
        self.source: Flow[Any, Any] = source
        self.side: Flow[Any, Any] = side


@final
class Guard(Flow[I_contra, O_co]):
    """Return the output of *source* if the flow *check* returns true, else fail."""

    __slots__ = ("check", "source")

    def __init__(self, source: Flow[Any, Any], check: Flow[Any, Any]) -> None:
        self.source: Flow[Any, Any] = source
        self.check: Flow[Any, Any] = check


@final
class Filter(Flow[I_contra, O_co]):
    """Return the output of *source* if *predicate* returns true, else fail."""

    __slots__ = ("predicate", "source")

    def __init__(self, source: Flow[Any, Any], predicate: Callable[[Any], Any]) -> None:
        self.source: Flow[Any, Any] = source
        self.predicate: Callable[[Any], Any] = predicate


@final
class AndThen(Flow[I_contra, O_co]):
    """Call *callback* with the output of *source*, and keep that output."""

    __slots__ = ("callback", "source")

    def __init__(self, source: Flow[Any, Any], callback: Callable[[Any], Any]) -> None:
        self.source: Flow[Any, Any] = source
        self.callback: Callable[[Any], Any] = callback


@final
class Loop(Flow[I_contra, O_co]):
    """Run *body* repeatedly with the value of each `Continue`, until it returns `Done`."""

    __slots__ = ("body", "max_iter")

    def __init__(self, body: Flow[Any, Any], max_iter: int) -> None:
        self.body: Flow[Any, Any] = body
        self.max_iter: int = max_iter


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
class Timeout(Flow[I_contra, O_co]):
    """Interrupt *source* after *seconds*, and fail."""

    __slots__ = ("seconds", "source")

    def __init__(self, source: Flow[Any, Any], seconds: float) -> None:
        self.source: Flow[Any, Any] = source
        self.seconds: float = seconds


@final
class Retry(Flow[I_contra, O_co]):
    """Run *source* again with the same input after a failure, until *schedule* ends."""

    __slots__ = ("schedule", "source")

    def __init__(self, source: Flow[Any, Any], schedule: Schedule[Any]) -> None:
        self.source: Flow[Any, Any] = source
        self.schedule: Schedule[Any] = schedule


@final
class Concurrency(Flow[I_contra, O_co]):
    """Limit the number of agents in *source* that run at the same time to *limit*."""

    __slots__ = ("limit", "source")

    def __init__(self, source: Flow[Any, Any], limit: int) -> None:
        self.source: Flow[Any, Any] = source
        self.limit: int = limit
