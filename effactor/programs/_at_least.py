"""`at_least`: run programs concurrently until a given number of them have succeeded."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Never, overload

from effactor._arguments import count
from effactor.programs._parallel import AtLeast, Quorum, check_programs
from effactor.programs._typevars import A1, A2, A3, A4, A5, E1, E2, E3, E4, E5, F1, F2, F3, F4, F5

if TYPE_CHECKING:
    from effactor.errors import BranchesFailed
    from effactor.programs._program import Program


# For each number of programs up to five there are four overloads: see `race`.
@overload
def at_least(
    needed: int, p: Program[A1], q: Program[A2], /
) -> Program[Quorum[A1 | A2, Never], BranchesFailed[Never]]: ...
@overload
def at_least(  # type: ignore[overload-overlap]
    needed: int, p: Program[A1, E1], q: Program[A2, E2], /
) -> Program[Quorum[A1 | A2, E1 | E2], BranchesFailed[E1 | E2]]: ...
@overload
def at_least(
    needed: int, p: Program[A1, Never, F1], q: Program[A2, Never, F2], /
) -> Program[Quorum[A1 | A2, Never], BranchesFailed[Never], F1 | F2]: ...
@overload
def at_least(
    needed: int, p: Program[A1, E1, F1], q: Program[A2, E2, F2], /
) -> Program[Quorum[A1 | A2, E1 | E2], BranchesFailed[E1 | E2], F1 | F2]: ...
@overload
def at_least(
    needed: int, p: Program[A1], q: Program[A2], r: Program[A3], /
) -> Program[Quorum[A1 | A2 | A3, Never], BranchesFailed[Never]]: ...
@overload
def at_least(  # type: ignore[overload-overlap]
    needed: int, p: Program[A1, E1], q: Program[A2, E2], r: Program[A3, E3], /
) -> Program[Quorum[A1 | A2 | A3, E1 | E2 | E3], BranchesFailed[E1 | E2 | E3]]: ...
@overload
def at_least(
    needed: int, p: Program[A1, Never, F1], q: Program[A2, Never, F2], r: Program[A3, Never, F3], /
) -> Program[Quorum[A1 | A2 | A3, Never], BranchesFailed[Never], F1 | F2 | F3]: ...
@overload
def at_least(
    needed: int, p: Program[A1, E1, F1], q: Program[A2, E2, F2], r: Program[A3, E3, F3], /
) -> Program[Quorum[A1 | A2 | A3, E1 | E2 | E3], BranchesFailed[E1 | E2 | E3], F1 | F2 | F3]: ...
@overload
def at_least(
    needed: int, p: Program[A1], q: Program[A2], r: Program[A3], s: Program[A4], /
) -> Program[Quorum[A1 | A2 | A3 | A4, Never], BranchesFailed[Never]]: ...
@overload
def at_least(  # type: ignore[overload-overlap]
    needed: int, p: Program[A1, E1], q: Program[A2, E2], r: Program[A3, E3], s: Program[A4, E4], /
) -> Program[Quorum[A1 | A2 | A3 | A4, E1 | E2 | E3 | E4], BranchesFailed[E1 | E2 | E3 | E4]]: ...
@overload
def at_least(
    needed: int,
    p: Program[A1, Never, F1],
    q: Program[A2, Never, F2],
    r: Program[A3, Never, F3],
    s: Program[A4, Never, F4],
    /,
) -> Program[Quorum[A1 | A2 | A3 | A4, Never], BranchesFailed[Never], F1 | F2 | F3 | F4]: ...
@overload
def at_least(
    needed: int,
    p: Program[A1, E1, F1],
    q: Program[A2, E2, F2],
    r: Program[A3, E3, F3],
    s: Program[A4, E4, F4],
    /,
) -> Program[
    Quorum[A1 | A2 | A3 | A4, E1 | E2 | E3 | E4],
    BranchesFailed[E1 | E2 | E3 | E4],
    F1 | F2 | F3 | F4,
]: ...
@overload
def at_least(
    needed: int, p: Program[A1], q: Program[A2], r: Program[A3], s: Program[A4], t: Program[A5], /
) -> Program[Quorum[A1 | A2 | A3 | A4 | A5, Never], BranchesFailed[Never]]: ...
@overload
def at_least(  # type: ignore[overload-overlap]
    needed: int,
    p: Program[A1, E1],
    q: Program[A2, E2],
    r: Program[A3, E3],
    s: Program[A4, E4],
    t: Program[A5, E5],
    /,
) -> Program[
    Quorum[A1 | A2 | A3 | A4 | A5, E1 | E2 | E3 | E4 | E5], BranchesFailed[E1 | E2 | E3 | E4 | E5]
]: ...
@overload
def at_least(
    needed: int,
    p: Program[A1, Never, F1],
    q: Program[A2, Never, F2],
    r: Program[A3, Never, F3],
    s: Program[A4, Never, F4],
    t: Program[A5, Never, F5],
    /,
) -> Program[
    Quorum[A1 | A2 | A3 | A4 | A5, Never], BranchesFailed[Never], F1 | F2 | F3 | F4 | F5
]: ...
@overload
def at_least(
    needed: int,
    p: Program[A1, E1, F1],
    q: Program[A2, E2, F2],
    r: Program[A3, E3, F3],
    s: Program[A4, E4, F4],
    t: Program[A5, E5, F5],
    /,
) -> Program[
    Quorum[A1 | A2 | A3 | A4 | A5, E1 | E2 | E3 | E4 | E5],
    BranchesFailed[E1 | E2 | E3 | E4 | E5],
    F1 | F2 | F3 | F4 | F5,
]: ...
@overload
def at_least(
    needed: int, /, *programs: Program[A1, E1, F1]
) -> Program[Quorum[A1, E1], BranchesFailed[E1], F1]: ...
def at_least(
    needed: int, /, *programs: Program[Any, Any, Any]
) -> Program[Quorum[Any, Any], BranchesFailed[Any], Any]:
    """Run programs concurrently until a given number of them have succeeded.

    Args:
        needed: The number of programs that must succeed, at least 1.
        programs: The programs.

    Returns:
        A program that returns a `Quorum` when *needed* programs have succeeded. It first interrupts
        the other programs and waits for their end. It fails with `BranchesFailed` when too many
        programs have failed. If a program raises a defect, the others are interrupted at once and
        the whole program raises the defect.

    Raises:
        TypeError: If *needed* is not an integer, there is no program, or one is something else.
        ValueError: If *needed* is less than 1, or more than there are programs.
    """
    check_programs("at_least", programs)
    count("at_least", "needed", needed, most=len(programs), hint="; write at_least(2, p, q, r)")
    return AtLeast(needed, programs)
