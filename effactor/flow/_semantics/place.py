"""`Place`: the limits around a node of a flow, with which its parts run."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple, TypeAlias

from effactor.programs._program import Fail, FlatMap, Pure

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from effactor.coordination._queue import Queue
    from effactor.coordination._semaphore import Semaphore
    from effactor.flow._flow import Flow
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
        """Run a part of the flow here.

        Returns:
            A program that expands the part when it runs, so that no flow is too deep.
        """
        return FlatMap(Pure(given), lambda value: self.expand(flow, value))

    def expand(self, flow: Flow[Any, Any], given: Any) -> Program[Any, Exception]:
        """Expand one node now: for functions that a program calls while it runs.

        Returns:
            The program that it means.
        """
        meaning = self.meanings.get(type(flow))
        if meaning is None:
            kind = type(flow).__name__
            return Fail(
                TypeError(f"{kind} is not a node of effactor.flow; create flows with its functions")
            )
        return meaning(flow, given, self)
