"""`zip_`: run programs concurrently and return the tuple of their results."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Never, overload

from effactor.programs._parallel import Zip, check_programs
from effactor.programs._typevars import A1, A2, A3, A4, A5, E1, E2, E3, E4, E5, F1, F2, F3, F4, F5

if TYPE_CHECKING:
    from effactor.programs._program import Program


# For each number of programs up to five there are four overloads: see `race`.
@overload
def zip_(p: Program[A1, E1, F1], /) -> Program[tuple[A1], E1, F1]: ...
@overload
def zip_(p: Program[A1], q: Program[A2], /) -> Program[tuple[A1, A2]]: ...
@overload
def zip_(  # type: ignore[overload-overlap]
    p: Program[A1, E1], q: Program[A2, E2], /
) -> Program[tuple[A1, A2], E1 | E2]: ...
@overload
def zip_(
    p: Program[A1, Never, F1], q: Program[A2, Never, F2], /
) -> Program[tuple[A1, A2], Never, F1 | F2]: ...
@overload
def zip_(
    p: Program[A1, E1, F1], q: Program[A2, E2, F2], /
) -> Program[tuple[A1, A2], E1 | E2, F1 | F2]: ...
@overload
def zip_(p: Program[A1], q: Program[A2], r: Program[A3], /) -> Program[tuple[A1, A2, A3]]: ...
@overload
def zip_(  # type: ignore[overload-overlap]
    p: Program[A1, E1], q: Program[A2, E2], r: Program[A3, E3], /
) -> Program[tuple[A1, A2, A3], E1 | E2 | E3]: ...
@overload
def zip_(
    p: Program[A1, Never, F1], q: Program[A2, Never, F2], r: Program[A3, Never, F3], /
) -> Program[tuple[A1, A2, A3], Never, F1 | F2 | F3]: ...
@overload
def zip_(
    p: Program[A1, E1, F1], q: Program[A2, E2, F2], r: Program[A3, E3, F3], /
) -> Program[tuple[A1, A2, A3], E1 | E2 | E3, F1 | F2 | F3]: ...
@overload
def zip_(
    p: Program[A1], q: Program[A2], r: Program[A3], s: Program[A4], /
) -> Program[tuple[A1, A2, A3, A4]]: ...
@overload
def zip_(  # type: ignore[overload-overlap]
    p: Program[A1, E1], q: Program[A2, E2], r: Program[A3, E3], s: Program[A4, E4], /
) -> Program[tuple[A1, A2, A3, A4], E1 | E2 | E3 | E4]: ...
@overload
def zip_(
    p: Program[A1, Never, F1],
    q: Program[A2, Never, F2],
    r: Program[A3, Never, F3],
    s: Program[A4, Never, F4],
    /,
) -> Program[tuple[A1, A2, A3, A4], Never, F1 | F2 | F3 | F4]: ...
@overload
def zip_(
    p: Program[A1, E1, F1],
    q: Program[A2, E2, F2],
    r: Program[A3, E3, F3],
    s: Program[A4, E4, F4],
    /,
) -> Program[tuple[A1, A2, A3, A4], E1 | E2 | E3 | E4, F1 | F2 | F3 | F4]: ...
@overload
def zip_(
    p: Program[A1], q: Program[A2], r: Program[A3], s: Program[A4], t: Program[A5], /
) -> Program[tuple[A1, A2, A3, A4, A5]]: ...
@overload
def zip_(  # type: ignore[overload-overlap]
    p: Program[A1, E1],
    q: Program[A2, E2],
    r: Program[A3, E3],
    s: Program[A4, E4],
    t: Program[A5, E5],
    /,
) -> Program[tuple[A1, A2, A3, A4, A5], E1 | E2 | E3 | E4 | E5]: ...
@overload
def zip_(
    p: Program[A1, Never, F1],
    q: Program[A2, Never, F2],
    r: Program[A3, Never, F3],
    s: Program[A4, Never, F4],
    t: Program[A5, Never, F5],
    /,
) -> Program[tuple[A1, A2, A3, A4, A5], Never, F1 | F2 | F3 | F4 | F5]: ...
@overload
def zip_(
    p: Program[A1, E1, F1],
    q: Program[A2, E2, F2],
    r: Program[A3, E3, F3],
    s: Program[A4, E4, F4],
    t: Program[A5, E5, F5],
    /,
) -> Program[tuple[A1, A2, A3, A4, A5], E1 | E2 | E3 | E4 | E5, F1 | F2 | F3 | F4 | F5]: ...
@overload
def zip_(*programs: Program[A1, E1, F1]) -> Program[tuple[A1, ...], E1, F1]: ...
def zip_(*programs: Program[Any, Any, Any]) -> Program[tuple[Any, ...], Any, Any]:
    """Run programs concurrently and return the tuple of their results.

    Args:
        programs: The programs. They start in this order.

    Returns:
        A program that returns the tuple. At the first failure or defect, it interrupts the other
        programs, waits for their end, and ends with this failure or defect. To run programs one
        after another, use a do-block. Type checkers infer the exact types of up to five programs.
        For more programs, nest the calls: `zip_(zip_(p, q, r), zip_(s, t, u))`.
    """
    check_programs("zip_", programs)
    return Zip(programs)
