"""The interfaces of the library `returns` that `Program` implements.

To `returns` a program is "like a `Result`": it has a result, a failure, and a third parameter, its
effects. So `flow`, `pipe`, the functions of `returns.pointfree` and `Fold` accept programs.
`effactor.testing.check_laws` checks the laws of these interfaces.

Nothing else in effactor imports these interfaces, and the types of `Program`'s methods are its own,
so they do not need the mypy plugin of `returns`. What `flow` and `pointfree` make of programs is
known to mypy with that plugin, and to nothing else.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Generic

from returns.interfaces.specific.result import ResultLikeN
from returns.primitives.hkt import SupportsKindN

import effactor.programs._structure as structure
from effactor._internal.typevars import A, A_co, E, E_co, F_co

if TYPE_CHECKING:
    from collections.abc import Callable

    from returns.result import Result

    from effactor.programs._program import Program


# `returns` declares the parameters of its interfaces invariant. `Program` is covariant anyway, as
# the containers of `returns` are, which is why the type checkers are silenced here.
#
# `abc.ABC` is not among the bases. Its metaclass would make `isinstance(value, Program)` several
# times slower, and each argument that must be a program is checked in that way.
class ResultLikeProgram(  # type: ignore[type-var]
    SupportsKindN["Program[Any, Any, Any]", A_co, E_co, F_co],
    ResultLikeN[A_co, E_co, F_co],  # pyright: ignore[reportInvalidTypeArguments]
    Generic[A_co, E_co, F_co],
):
    """What `returns` expects of a program; `Program` implements it.

    In the interfaces, `bind`, `lash` and `apply` keep the types of failures and effects. The
    methods of `Program` unite two such types, which is why they have `type: ignore[override]`.
    """

    __slots__ = ()


@structure.slotted
class Applied(structure.FunctionValue):
    """The function that runs *container* and calls the function that it returns."""

    container: Program[Any, Any, Any]

    def __call__(self, answer: object) -> Program[Any, Any, Any]:
        """Return the program for this answer."""
        return self.container.map(Argument(answer))


@structure.slotted
class Argument(structure.FunctionValue):
    """The function that calls a function with *value*."""

    value: object

    def __call__(self, function: Callable[[Any], object]) -> object:
        """Return what the function returns."""
        return function(self.value)


def swapped(result: Result[A, E]) -> Result[E, A]:
    """Exchange the value and the error of a `Result`."""
    return result.swap()
