"""`from_maybe` and `from_io_result`: convert containers of `returns` to programs.

A container of `returns` holds a known result. For the other direction use `attempt`, which returns
a `Result`::

    program.attempt()                                   # a Result
    program.attempt().map(result_to_maybe)              # a Maybe; the failure is dropped
    program.attempt().map(IOResult.from_result)         # an IOResult

with `result_to_maybe` of `returns.converters`.
"""

from typing import TYPE_CHECKING, Any, overload

from returns.maybe import Maybe, Some

from effactor._internal.arguments import check_data
from effactor._internal.lazy import lazy_module
from effactor.programs._program import Fail, Program, Pure, from_result

if TYPE_CHECKING:
    from returns import io as returns_io
else:
    returns_io = lazy_module("returns.io")


@overload
def from_maybe[A](maybe: Maybe[A]) -> Program[A, None]: ...
@overload
def from_maybe[A, E](maybe: Maybe[A], error: E) -> Program[A, E]: ...
def from_maybe[A](maybe: Maybe[A], error: object = None) -> Program[A, Any]:
    """Convert a `Maybe` of `returns` to a program.

    `Nothing` becomes the failure *error*, by default None.

    Args:
        maybe: `Some(answer)` or `Nothing`.
        error: The failure for `Nothing`.

    Returns:
        A program that returns the value, or fails with *error*.
    """
    if isinstance(maybe, Some):
        return Pure(maybe.unwrap())
    check_data("from_maybe", "maybe", maybe, Maybe, "a Some or Nothing of returns")
    return Fail(error)


def from_io_result[A, E](io_result: returns_io.IOResult[A, E]) -> Program[A, E]:
    """Convert an `IOResult` of `returns` to a program.

    An `IOResult` holds the result of I/O that has already happened. So the program returns this
    result and performs no I/O. To perform the I/O in the program, use `free_call` with the function
    that returns the `IOResult`: `free_call(fetch, url).bind(from_io_result)`.

    Args:
        io_result: `IOSuccess(answer)` or `IOFailure(failure)`.

    Returns:
        A program that returns the result, or fails with the failure.
    """
    from returns.io import IO, IOResult
    from returns.unsafe import unsafe_perform_io

    expected = "an IOSuccess or IOFailure of returns"
    check_data("from_io_result", "io_result", io_result, IOResult, expected)
    # Despite its name, `unsafe_perform_io` only unwraps the value. The I/O has already happened.
    return from_result(unsafe_perform_io(IO.from_ioresult(io_result)))
