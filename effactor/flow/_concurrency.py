"""Concurrent flows: `broadcast`, `zip_all`, `race`, `first_success` and `at_least`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, overload

from typing_extensions import TypeVar

from effactor._arguments import count
from effactor.flow._arguments import all_flows
from effactor.flow._nodes import AtLeast, Broadcast, FirstSuccess, Race, ZipAll

if TYPE_CHECKING:
    from collections.abc import Sequence

    from effactor.flow._flow import Flow
    from effactor.flow.quorum import QuorumResult

I = TypeVar("I")  # noqa: E741 - for input
O = TypeVar("O")  # noqa: E741 - for output
I1 = TypeVar("I1")
I2 = TypeVar("I2")
I3 = TypeVar("I3")
I4 = TypeVar("I4")
I5 = TypeVar("I5")
O1 = TypeVar("O1")
O2 = TypeVar("O2")
O3 = TypeVar("O3")
O4 = TypeVar("O4")
O5 = TypeVar("O5")


# Here and below, up to five flows have a type variable each: mypy joins the outputs of `*flows`
# to a common base.
@overload
def broadcast(p: Flow[I, O1], q: Flow[I, O2], /) -> Flow[I, tuple[O1, O2]]: ...
@overload
def broadcast(p: Flow[I, O1], q: Flow[I, O2], r: Flow[I, O3], /) -> Flow[I, tuple[O1, O2, O3]]: ...
@overload
def broadcast(
    p: Flow[I, O1], q: Flow[I, O2], r: Flow[I, O3], s: Flow[I, O4], /
) -> Flow[I, tuple[O1, O2, O3, O4]]: ...
@overload
def broadcast(
    p: Flow[I, O1], q: Flow[I, O2], r: Flow[I, O3], s: Flow[I, O4], t: Flow[I, O5], /
) -> Flow[I, tuple[O1, O2, O3, O4, O5]]: ...
@overload
def broadcast(*flows: Flow[I, O]) -> Flow[I, tuple[O, ...]]: ...
def broadcast(*flows: Flow[Any, Any]) -> Flow[Any, Any]:
    """Run flows concurrently with the same input, and return the tuple of their outputs.

    Args:
        flows: The flows.

    Returns:
        A flow that returns the tuple. The first failure interrupts the other flows, and the whole
        flow fails with it.

    Raises:
        ValueError: If there are fewer than two flows.
    """
    return Broadcast(all_flows("broadcast", flows, 2))


@overload
def zip_all(p: Flow[I1, O1], q: Flow[I2, O2], /) -> Flow[tuple[I1, I2], list[O1 | O2]]: ...
@overload
def zip_all(
    p: Flow[I1, O1], q: Flow[I2, O2], r: Flow[I3, O3], /
) -> Flow[tuple[I1, I2, I3], list[O1 | O2 | O3]]: ...
@overload
def zip_all(
    p: Flow[I1, O1], q: Flow[I2, O2], r: Flow[I3, O3], s: Flow[I4, O4], /
) -> Flow[tuple[I1, I2, I3, I4], list[O1 | O2 | O3 | O4]]: ...
@overload
def zip_all(
    p: Flow[I1, O1], q: Flow[I2, O2], r: Flow[I3, O3], s: Flow[I4, O4], t: Flow[I5, O5], /
) -> Flow[tuple[I1, I2, I3, I4, I5], list[O1 | O2 | O3 | O4 | O5]]: ...
# Inputs of different types come as a tuple, whose values are not checked. A list has values of
# one type, that of the first flow.
@overload
def zip_all(
    p: Flow[I, O], /, *flows: Flow[Any, O]
) -> Flow[Sequence[I] | tuple[object, ...], list[O]]: ...
def zip_all(*flows: Flow[Any, Any]) -> Flow[Any, Any]:
    """Run flows concurrently, each with its own input, and return the list of their outputs.

    Args:
        flows: The flows.

    Returns:
        A flow that takes a list or tuple with one input for each flow. For a wrong number of inputs
        it fails with ValueError. The first failure interrupts the other flows, and the whole flow
        fails with it.

    Raises:
        ValueError: If there are fewer than two flows.
    """
    return ZipAll(all_flows("zip_all", flows, 2))


@overload
def race(p: Flow[I, O1], q: Flow[I, O2], /) -> Flow[I, O1 | O2]: ...
@overload
def race(p: Flow[I, O1], q: Flow[I, O2], r: Flow[I, O3], /) -> Flow[I, O1 | O2 | O3]: ...
@overload
def race(
    p: Flow[I, O1], q: Flow[I, O2], r: Flow[I, O3], s: Flow[I, O4], /
) -> Flow[I, O1 | O2 | O3 | O4]: ...
@overload
def race(
    p: Flow[I, O1], q: Flow[I, O2], r: Flow[I, O3], s: Flow[I, O4], t: Flow[I, O5], /
) -> Flow[I, O1 | O2 | O3 | O4 | O5]: ...
@overload
def race(*flows: Flow[I, O]) -> Flow[I, O]: ...
def race(*flows: Flow[Any, Any]) -> Flow[Any, Any]:
    """Run flows concurrently with the same input, and return the first output or failure.

    Args:
        flows: The flows.

    Returns:
        A flow that ends with the output or failure of the flow that ended first. The others are
        interrupted at once. To ignore failures, use `first_success`.

    Raises:
        ValueError: If there are fewer than two flows.
    """
    return Race(all_flows("race", flows, 2))


@overload
def first_success(p: Flow[I, O1], q: Flow[I, O2], /) -> Flow[I, O1 | O2]: ...
@overload
def first_success(p: Flow[I, O1], q: Flow[I, O2], r: Flow[I, O3], /) -> Flow[I, O1 | O2 | O3]: ...
@overload
def first_success(
    p: Flow[I, O1], q: Flow[I, O2], r: Flow[I, O3], s: Flow[I, O4], /
) -> Flow[I, O1 | O2 | O3 | O4]: ...
@overload
def first_success(
    p: Flow[I, O1], q: Flow[I, O2], r: Flow[I, O3], s: Flow[I, O4], t: Flow[I, O5], /
) -> Flow[I, O1 | O2 | O3 | O4 | O5]: ...
@overload
def first_success(*flows: Flow[I, O]) -> Flow[I, O]: ...
def first_success(*flows: Flow[Any, Any]) -> Flow[Any, Any]:
    """Run flows concurrently with the same input, until one of them succeeds.

    Args:
        flows: The flows.

    Returns:
        A flow that returns the first successful output. The others are interrupted at once. If all
        fail, it fails with `BranchesFailed`.

    Raises:
        ValueError: If there are fewer than two flows.
    """
    return FirstSuccess(all_flows("first_success", flows, 2))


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
        ValueError: If *needed* is less than 1 or more than there are flows, or there is not a flow.
    """
    given = all_flows("at_least", flows)
    return AtLeast(count("at_least", "needed", needed, most=len(given)), given)
