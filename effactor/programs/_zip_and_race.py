"""`zip_`, `race`, `first_success` and `at_least`: concurrent programs as separate arguments."""

from typing import Any, Never, cast, overload

from effactor._internal.arguments import count
from effactor.programs._errors import BranchesFailed
from effactor.programs._parallel import AtLeast, FirstSuccess, Quorum, Race, Zip, check_programs
from effactor.programs._program import Program

# The default for optional programs in the overloads below. Its type makes pyright infer `Never` for
# an omitted program. It can be removed once pyright does that without a default. For how pyright
# treats unsolved type variables, see `transformUnionSubtype` in:
# https://github.com/microsoft/pyright/blob/93a6550b2acc61d930edf54ad4621638cdc70777/packages/pyright-internal/src/analyzer/typeUtils.ts
_LEFT_OUT: Program[Never] = cast("Any", ...)


# For each number of programs, there are four overloads: with and without failures, and with and
# without effects. Otherwise pyright would infer Unknown for `Never | Never`. We can merge the
# overloads once it infers `Never`:
# https://github.com/microsoft/pyright/blob/93a6550b2acc61d930edf54ad4621638cdc70777/packages/pyright-internal/src/analyzer/typeUtils.ts#L3607
@overload
def zip_[A1, E1, F1](p: Program[A1, E1, F1], /) -> Program[tuple[A1], E1, F1]: ...
@overload
def zip_[A1, A2](p: Program[A1], q: Program[A2], /) -> Program[tuple[A1, A2]]: ...
@overload
def zip_[A1, E1, A2, E2](  # type: ignore[overload-overlap]
    p: Program[A1, E1], q: Program[A2, E2], /
) -> Program[tuple[A1, A2], E1 | E2]: ...
@overload
def zip_[A1, F1, A2, F2](
    p: Program[A1, Never, F1], q: Program[A2, Never, F2], /
) -> Program[tuple[A1, A2], Never, F1 | F2]: ...
@overload
def zip_[A1, E1, F1, A2, E2, F2](
    p: Program[A1, E1, F1], q: Program[A2, E2, F2], /
) -> Program[tuple[A1, A2], E1 | E2, F1 | F2]: ...
@overload
def zip_[A1, A2, A3](
    p: Program[A1], q: Program[A2], r: Program[A3], /
) -> Program[tuple[A1, A2, A3]]: ...
@overload
def zip_[A1, E1, A2, E2, A3, E3](  # type: ignore[overload-overlap]
    p: Program[A1, E1], q: Program[A2, E2], r: Program[A3, E3], /
) -> Program[tuple[A1, A2, A3], E1 | E2 | E3]: ...
@overload
def zip_[A1, F1, A2, F2, A3, F3](
    p: Program[A1, Never, F1], q: Program[A2, Never, F2], r: Program[A3, Never, F3], /
) -> Program[tuple[A1, A2, A3], Never, F1 | F2 | F3]: ...
@overload
def zip_[A1, E1, F1, A2, E2, F2, A3, E3, F3](
    p: Program[A1, E1, F1], q: Program[A2, E2, F2], r: Program[A3, E3, F3], /
) -> Program[tuple[A1, A2, A3], E1 | E2 | E3, F1 | F2 | F3]: ...
@overload
def zip_[A1, A2, A3, A4](
    p: Program[A1], q: Program[A2], r: Program[A3], s: Program[A4], /
) -> Program[tuple[A1, A2, A3, A4]]: ...
@overload
def zip_[A1, E1, A2, E2, A3, E3, A4, E4](  # type: ignore[overload-overlap]
    p: Program[A1, E1], q: Program[A2, E2], r: Program[A3, E3], s: Program[A4, E4], /
) -> Program[tuple[A1, A2, A3, A4], E1 | E2 | E3 | E4]: ...
@overload
def zip_[A1, F1, A2, F2, A3, F3, A4, F4](
    p: Program[A1, Never, F1],
    q: Program[A2, Never, F2],
    r: Program[A3, Never, F3],
    s: Program[A4, Never, F4],
    /,
) -> Program[tuple[A1, A2, A3, A4], Never, F1 | F2 | F3 | F4]: ...
@overload
def zip_[A1, E1, F1, A2, E2, F2, A3, E3, F3, A4, E4, F4](
    p: Program[A1, E1, F1],
    q: Program[A2, E2, F2],
    r: Program[A3, E3, F3],
    s: Program[A4, E4, F4],
    /,
) -> Program[tuple[A1, A2, A3, A4], E1 | E2 | E3 | E4, F1 | F2 | F3 | F4]: ...
@overload
def zip_[A1, A2, A3, A4, A5](
    p: Program[A1], q: Program[A2], r: Program[A3], s: Program[A4], t: Program[A5], /
) -> Program[tuple[A1, A2, A3, A4, A5]]: ...
@overload
def zip_[A1, E1, A2, E2, A3, E3, A4, E4, A5, E5](  # type: ignore[overload-overlap]
    p: Program[A1, E1],
    q: Program[A2, E2],
    r: Program[A3, E3],
    s: Program[A4, E4],
    t: Program[A5, E5],
    /,
) -> Program[tuple[A1, A2, A3, A4, A5], E1 | E2 | E3 | E4 | E5]: ...
@overload
def zip_[A1, F1, A2, F2, A3, F3, A4, F4, A5, F5](
    p: Program[A1, Never, F1],
    q: Program[A2, Never, F2],
    r: Program[A3, Never, F3],
    s: Program[A4, Never, F4],
    t: Program[A5, Never, F5],
    /,
) -> Program[tuple[A1, A2, A3, A4, A5], Never, F1 | F2 | F3 | F4 | F5]: ...
@overload
def zip_[A1, E1, F1, A2, E2, F2, A3, E3, F3, A4, E4, F4, A5, E5, F5](
    p: Program[A1, E1, F1],
    q: Program[A2, E2, F2],
    r: Program[A3, E3, F3],
    s: Program[A4, E4, F4],
    t: Program[A5, E5, F5],
    /,
) -> Program[tuple[A1, A2, A3, A4, A5], E1 | E2 | E3 | E4 | E5, F1 | F2 | F3 | F4 | F5]: ...
@overload
def zip_[A1, E1, F1](*programs: Program[A1, E1, F1]) -> Program[tuple[A1, ...], E1, F1]: ...
def zip_(*programs: Program[Any, Any, Any]) -> Program[tuple[Any, ...], Any, Any]:
    """Run programs concurrently and return the tuple of their results.

    Args:
        programs: The programs. They start in this order.

    Returns:
        A program that returns the tuple. At the first failure or defect, it interrupts the other
        programs, waits for their end, and ends with this failure or defect. To run programs one
        after another, use a `@program` function. Type checkers infer the exact types of up to five
        programs. For more programs, nest the calls: `zip_(zip_(p, q, r), zip_(s, t, u))`.
    """
    check_programs("zip_", programs)
    return Zip(programs)


# These overloads work around limits of the type checkers:
#
# * pyright infers Unknown for a union whose members are all `Never`. So there are four overloads:
#   with and without failures, and with and without effects. The first match wins. We can merge them
#   when pyright infers `Never` for such a union:
#   https://github.com/microsoft/pyright/blob/93a6550b2acc61d930edf54ad4621638cdc70777/packages/pyright-internal/src/analyzer/typeUtils.ts#L3607
# * If a program is omitted, mypy drops its type variables from the unions. pyright needs the
#   default `_LEFT_OUT` to solve them as `Never`, or it infers `Any | Unknown` for untyped asks.
# * For `*programs`, mypy infers a common base class instead of a union. So the first five programs
#   each have their own type variables, until this issue is fixed:
#   https://github.com/python/mypy/issues/12056
# pyright: reportInvalidTypeVarUse=false
@overload
def race[A1, A2, A3, A4, A5](
    p: Program[A1],
    q: Program[A2],
    r: Program[A3] = _LEFT_OUT,
    s: Program[A4] = _LEFT_OUT,
    t: Program[A5] = _LEFT_OUT,
    /,
) -> Program[A1 | A2 | A3 | A4 | A5]: ...
@overload
def race[A1, E1, A2, E2, A3, E3, A4, E4, A5, E5](  # type: ignore[overload-overlap]
    p: Program[A1, E1],
    q: Program[A2, E2],
    r: Program[A3, E3] = _LEFT_OUT,
    s: Program[A4, E4] = _LEFT_OUT,
    t: Program[A5, E5] = _LEFT_OUT,
    /,
) -> Program[A1 | A2 | A3 | A4 | A5, E1 | E2 | E3 | E4 | E5]: ...
@overload
def race[A1, F1, A2, F2, A3, F3, A4, F4, A5, F5](
    p: Program[A1, Never, F1],
    q: Program[A2, Never, F2],
    r: Program[A3, Never, F3] = _LEFT_OUT,
    s: Program[A4, Never, F4] = _LEFT_OUT,
    t: Program[A5, Never, F5] = _LEFT_OUT,
    /,
) -> Program[A1 | A2 | A3 | A4 | A5, Never, F1 | F2 | F3 | F4 | F5]: ...
@overload
def race[A1, E1, F1, A2, E2, F2, A3, E3, F3, A4, E4, F4, A5, E5, F5](
    p: Program[A1, E1, F1],
    q: Program[A2, E2, F2],
    r: Program[A3, E3, F3] = _LEFT_OUT,
    s: Program[A4, E4, F4] = _LEFT_OUT,
    t: Program[A5, E5, F5] = _LEFT_OUT,
    /,
) -> Program[A1 | A2 | A3 | A4 | A5, E1 | E2 | E3 | E4 | E5, F1 | F2 | F3 | F4 | F5]: ...
@overload
def race[A1, E1, F1](*programs: Program[A1, E1, F1]) -> Program[A1, E1, F1]: ...
def race(*programs: Program[Any, Any, Any]) -> Program[Any, Any, Any]:
    """Run programs concurrently and return the first result or failure.

    Args:
        programs: The programs. They start in this order. If one ends without waiting, the programs
            after it do not start.

    Returns:
        A program that ends with the result, failure or defect of the program that ended first. It
        first interrupts the others and waits for their end. To ignore failures, use
        `first_success`.
    """
    check_programs("race", programs)
    return Race(programs)


# Programs without failures or without effects have their own overloads. Otherwise pyright would
# infer Unknown for `Never | Never`. We can merge the overloads once it infers `Never`:
# https://github.com/microsoft/pyright/blob/93a6550b2acc61d930edf54ad4621638cdc70777/packages/pyright-internal/src/analyzer/typeUtils.ts#L3607
@overload
def first_success[A1, A2, A3, A4, A5](
    p: Program[A1],
    q: Program[A2],
    r: Program[A3] = _LEFT_OUT,
    s: Program[A4] = _LEFT_OUT,
    t: Program[A5] = _LEFT_OUT,
    /,
) -> Program[A1 | A2 | A3 | A4 | A5, BranchesFailed[Never]]: ...
@overload
def first_success[A1, E1, A2, E2, A3, E3, A4, E4, A5, E5](  # type: ignore[overload-overlap]
    p: Program[A1, E1],
    q: Program[A2, E2],
    r: Program[A3, E3] = _LEFT_OUT,
    s: Program[A4, E4] = _LEFT_OUT,
    t: Program[A5, E5] = _LEFT_OUT,
    /,
) -> Program[A1 | A2 | A3 | A4 | A5, BranchesFailed[E1 | E2 | E3 | E4 | E5]]: ...
@overload
def first_success[A1, F1, A2, F2, A3, F3, A4, F4, A5, F5](
    p: Program[A1, Never, F1],
    q: Program[A2, Never, F2],
    r: Program[A3, Never, F3] = _LEFT_OUT,
    s: Program[A4, Never, F4] = _LEFT_OUT,
    t: Program[A5, Never, F5] = _LEFT_OUT,
    /,
) -> Program[A1 | A2 | A3 | A4 | A5, BranchesFailed[Never], F1 | F2 | F3 | F4 | F5]: ...
@overload
def first_success[A1, E1, F1, A2, E2, F2, A3, E3, F3, A4, E4, F4, A5, E5, F5](
    p: Program[A1, E1, F1],
    q: Program[A2, E2, F2],
    r: Program[A3, E3, F3] = _LEFT_OUT,
    s: Program[A4, E4, F4] = _LEFT_OUT,
    t: Program[A5, E5, F5] = _LEFT_OUT,
    /,
) -> Program[
    A1 | A2 | A3 | A4 | A5, BranchesFailed[E1 | E2 | E3 | E4 | E5], F1 | F2 | F3 | F4 | F5
]: ...
@overload
def first_success[A1, E1, F1](
    *programs: Program[A1, E1, F1],
) -> Program[A1, BranchesFailed[E1], F1]: ...
def first_success(*programs: Program[Any, Any, Any]) -> Program[Any, BranchesFailed[Any], Any]:
    """Run programs concurrently and return the first successful result.

    Args:
        programs: The programs.

    Returns:
        A program that returns the first successful result. It first interrupts the other programs
        and waits for their end. It fails with `BranchesFailed` when all programs have failed. If a
        program raises a defect, the others are interrupted immediately and the whole program raises
        the defect.
    """
    check_programs("first_success", programs)
    return FirstSuccess(programs)


# Programs without failures or without effects have their own overloads. Otherwise pyright would
# infer Unknown for `Never | Never`. We can merge the overloads once it infers `Never`:
# https://github.com/microsoft/pyright/blob/93a6550b2acc61d930edf54ad4621638cdc70777/packages/pyright-internal/src/analyzer/typeUtils.ts#L3607
@overload
def at_least[A1, A2, A3, A4, A5](
    min_success: int,
    p: Program[A1],
    q: Program[A2],
    r: Program[A3] = _LEFT_OUT,
    s: Program[A4] = _LEFT_OUT,
    t: Program[A5] = _LEFT_OUT,
    /,
) -> Program[Quorum[A1 | A2 | A3 | A4 | A5, Never], BranchesFailed[Never]]: ...
@overload
def at_least[A1, E1, A2, E2, A3, E3, A4, E4, A5, E5](  # type: ignore[overload-overlap]
    min_success: int,
    p: Program[A1, E1],
    q: Program[A2, E2],
    r: Program[A3, E3] = _LEFT_OUT,
    s: Program[A4, E4] = _LEFT_OUT,
    t: Program[A5, E5] = _LEFT_OUT,
    /,
) -> Program[
    Quorum[A1 | A2 | A3 | A4 | A5, E1 | E2 | E3 | E4 | E5], BranchesFailed[E1 | E2 | E3 | E4 | E5]
]: ...
@overload
def at_least[A1, F1, A2, F2, A3, F3, A4, F4, A5, F5](
    min_success: int,
    p: Program[A1, Never, F1],
    q: Program[A2, Never, F2],
    r: Program[A3, Never, F3] = _LEFT_OUT,
    s: Program[A4, Never, F4] = _LEFT_OUT,
    t: Program[A5, Never, F5] = _LEFT_OUT,
    /,
) -> Program[
    Quorum[A1 | A2 | A3 | A4 | A5, Never], BranchesFailed[Never], F1 | F2 | F3 | F4 | F5
]: ...
@overload
def at_least[A1, E1, F1, A2, E2, F2, A3, E3, F3, A4, E4, F4, A5, E5, F5](
    min_success: int,
    p: Program[A1, E1, F1],
    q: Program[A2, E2, F2],
    r: Program[A3, E3, F3] = _LEFT_OUT,
    s: Program[A4, E4, F4] = _LEFT_OUT,
    t: Program[A5, E5, F5] = _LEFT_OUT,
    /,
) -> Program[
    Quorum[A1 | A2 | A3 | A4 | A5, E1 | E2 | E3 | E4 | E5],
    BranchesFailed[E1 | E2 | E3 | E4 | E5],
    F1 | F2 | F3 | F4 | F5,
]: ...
@overload
def at_least[A1, E1, F1](
    min_success: int, /, *programs: Program[A1, E1, F1]
) -> Program[Quorum[A1, E1], BranchesFailed[E1], F1]: ...
def at_least(
    min_success: int, /, *programs: Program[Any, Any, Any]
) -> Program[Quorum[Any, Any], BranchesFailed[Any], Any]:
    """Run programs concurrently until a given number of them have succeeded.

    Args:
        min_success: The number of programs that must succeed, at least 1.
        programs: The programs.

    Returns:
        A program that returns a `Quorum` when *min_success* programs have succeeded. It first
        interrupts the other programs and waits for their end. It fails with `BranchesFailed` when
        too many programs have failed. If a program raises a defect, the others are interrupted
        immediately and the whole program raises the defect.

    Raises:
        TypeError: If *min_success* is not an integer, there is no program, or an argument is not a
            program.
        ValueError: If *min_success* is less than 1, or more than there are programs.
    """
    check_programs("at_least", programs)
    count(
        "at_least",
        "min_success",
        min_success,
        most=len(programs),
        hint="; write at_least(2, p, q, r)",
    )
    return AtLeast(min_success, programs)
