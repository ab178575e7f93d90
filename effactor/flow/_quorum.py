"""`at_least`: run flows concurrently, of which a given number must succeed."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Generic, overload

from typing_extensions import TypeVar

from effactor._arguments import count
from effactor.flow._arguments import all_flows
from effactor.flow._nodes import AtLeast

if TYPE_CHECKING:
    from effactor.flow._flow import Flow

I = TypeVar("I")  # noqa: E741 - for input
O = TypeVar("O")  # noqa: E741 - for output
O1 = TypeVar("O1")
O2 = TypeVar("O2")
O3 = TypeVar("O3")
O4 = TypeVar("O4")
O5 = TypeVar("O5")
O_co = TypeVar("O_co", covariant=True)


# Not slots: in Python 3.11 `QuorumResult[int](...)` fails for frozen generics with slots.
@dataclass(frozen=True)
class QuorumResult(Generic[O_co]):
    """The result of `at_least`: enough flows have succeeded.

    Attributes:
        succeeded: The outputs of the successful flows, in the order of the flows.
        failed: The failures of the others, in the same order.
    """

    succeeded: tuple[O_co, ...]
    failed: tuple[Exception, ...] = ()


@overload
def at_least(needed: int, p: Flow[I, O1], q: Flow[I, O2], /) -> Flow[I, QuorumResult[O1 | O2]]: ...
@overload
def at_least(
    needed: int, p: Flow[I, O1], q: Flow[I, O2], r: Flow[I, O3], /
) -> Flow[I, QuorumResult[O1 | O2 | O3]]: ...
@overload
def at_least(
    needed: int, p: Flow[I, O1], q: Flow[I, O2], r: Flow[I, O3], s: Flow[I, O4], /
) -> Flow[I, QuorumResult[O1 | O2 | O3 | O4]]: ...
@overload
def at_least(
    needed: int, p: Flow[I, O1], q: Flow[I, O2], r: Flow[I, O3], s: Flow[I, O4], t: Flow[I, O5], /
) -> Flow[I, QuorumResult[O1 | O2 | O3 | O4 | O5]]: ...
@overload
def at_least(needed: int, *flows: Flow[I, O]) -> Flow[I, QuorumResult[O]]: ...
def at_least(needed: int, *flows: Flow[Any, Any]) -> Flow[Any, Any]:
    """Run flows concurrently with the same input, and wait for all of them.

    Args:
        needed: The number of flows that must succeed.
        flows: The flows.

    Returns:
        A flow that returns a `QuorumResult` after all flows have ended. If too many flows fail, it
        interrupts the others at once and fails with `BranchesFailed`.

    Raises:
        TypeError: If *needed* is not a whole number, or one of *flows* is not a flow.
        ValueError: If *needed* is less than 1 or more than there are flows, or there is not a flow.
    """
    given = all_flows("at_least", flows)
    return AtLeast(count("at_least", "needed", needed, most=len(given)), given)
