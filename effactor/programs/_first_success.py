"""`first_success`: run programs concurrently until one of them succeeds."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Never, overload

from typing_extensions import TypeVar

from effactor.programs._parallel import FirstSuccess, check_programs

if TYPE_CHECKING:
    from effactor.errors import BranchesFailed
    from effactor.programs._program import Program

A = TypeVar("A")
E = TypeVar("E")
F = TypeVar("F")
A1 = TypeVar("A1")
A2 = TypeVar("A2")
A3 = TypeVar("A3")
A4 = TypeVar("A4")
A5 = TypeVar("A5")
E1 = TypeVar("E1")
E2 = TypeVar("E2")
E3 = TypeVar("E3")
E4 = TypeVar("E4")
E5 = TypeVar("E5")
F1 = TypeVar("F1")
F2 = TypeVar("F2")
F3 = TypeVar("F3")
F4 = TypeVar("F4")
F5 = TypeVar("F5")


# For each number of programs up to five there are four overloads: see `race`.
@overload
def first_success(
    p: Program[A1],
    q: Program[A2],
    /,
) -> Program[A1 | A2, BranchesFailed[Never]]: ...
@overload
def first_success(  # type: ignore[overload-overlap]
    p: Program[A1, E1],
    q: Program[A2, E2],
    /,
) -> Program[A1 | A2, BranchesFailed[E1 | E2]]: ...
@overload
def first_success(
    p: Program[A1, Never, F1],
    q: Program[A2, Never, F2],
    /,
) -> Program[A1 | A2, BranchesFailed[Never], F1 | F2]: ...
@overload
def first_success(
    p: Program[A1, E1, F1],
    q: Program[A2, E2, F2],
    /,
) -> Program[A1 | A2, BranchesFailed[E1 | E2], F1 | F2]: ...
@overload
def first_success(
    p: Program[A1],
    q: Program[A2],
    r: Program[A3],
    /,
) -> Program[A1 | A2 | A3, BranchesFailed[Never]]: ...
@overload
def first_success(  # type: ignore[overload-overlap]
    p: Program[A1, E1],
    q: Program[A2, E2],
    r: Program[A3, E3],
    /,
) -> Program[A1 | A2 | A3, BranchesFailed[E1 | E2 | E3]]: ...
@overload
def first_success(
    p: Program[A1, Never, F1],
    q: Program[A2, Never, F2],
    r: Program[A3, Never, F3],
    /,
) -> Program[A1 | A2 | A3, BranchesFailed[Never], F1 | F2 | F3]: ...
@overload
def first_success(
    p: Program[A1, E1, F1],
    q: Program[A2, E2, F2],
    r: Program[A3, E3, F3],
    /,
) -> Program[A1 | A2 | A3, BranchesFailed[E1 | E2 | E3], F1 | F2 | F3]: ...
@overload
def first_success(
    p: Program[A1],
    q: Program[A2],
    r: Program[A3],
    s: Program[A4],
    /,
) -> Program[A1 | A2 | A3 | A4, BranchesFailed[Never]]: ...
@overload
def first_success(  # type: ignore[overload-overlap]
    p: Program[A1, E1],
    q: Program[A2, E2],
    r: Program[A3, E3],
    s: Program[A4, E4],
    /,
) -> Program[A1 | A2 | A3 | A4, BranchesFailed[E1 | E2 | E3 | E4]]: ...
@overload
def first_success(
    p: Program[A1, Never, F1],
    q: Program[A2, Never, F2],
    r: Program[A3, Never, F3],
    s: Program[A4, Never, F4],
    /,
) -> Program[A1 | A2 | A3 | A4, BranchesFailed[Never], F1 | F2 | F3 | F4]: ...
@overload
def first_success(
    p: Program[A1, E1, F1],
    q: Program[A2, E2, F2],
    r: Program[A3, E3, F3],
    s: Program[A4, E4, F4],
    /,
) -> Program[A1 | A2 | A3 | A4, BranchesFailed[E1 | E2 | E3 | E4], F1 | F2 | F3 | F4]: ...
@overload
def first_success(
    p: Program[A1],
    q: Program[A2],
    r: Program[A3],
    s: Program[A4],
    t: Program[A5],
    /,
) -> Program[A1 | A2 | A3 | A4 | A5, BranchesFailed[Never]]: ...
@overload
def first_success(  # type: ignore[overload-overlap]
    p: Program[A1, E1],
    q: Program[A2, E2],
    r: Program[A3, E3],
    s: Program[A4, E4],
    t: Program[A5, E5],
    /,
) -> Program[A1 | A2 | A3 | A4 | A5, BranchesFailed[E1 | E2 | E3 | E4 | E5]]: ...
@overload
def first_success(
    p: Program[A1, Never, F1],
    q: Program[A2, Never, F2],
    r: Program[A3, Never, F3],
    s: Program[A4, Never, F4],
    t: Program[A5, Never, F5],
    /,
) -> Program[A1 | A2 | A3 | A4 | A5, BranchesFailed[Never], F1 | F2 | F3 | F4 | F5]: ...
@overload
def first_success(
    p: Program[A1, E1, F1],
    q: Program[A2, E2, F2],
    r: Program[A3, E3, F3],
    s: Program[A4, E4, F4],
    t: Program[A5, E5, F5],
    /,
) -> Program[
    A1 | A2 | A3 | A4 | A5, BranchesFailed[E1 | E2 | E3 | E4 | E5], F1 | F2 | F3 | F4 | F5
]: ...
@overload
def first_success(*programs: Program[A, E, F]) -> Program[A, BranchesFailed[E], F]: ...
def first_success(*programs: Program[Any, Any, Any]) -> Program[Any, BranchesFailed[Any], Any]:
    """Run programs concurrently and return the first successful result.

    Args:
        programs: The programs.

    Returns:
        A program that returns the first successful result. It first interrupts the other programs
        and waits for their end. It fails with `BranchesFailed` when all programs have failed. If a
        program raises a defect, the others are interrupted at once and the whole program raises the
        defect.
    """
    check_programs("first_success", programs)
    return FirstSuccess(programs)
