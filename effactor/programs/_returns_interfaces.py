"""The interfaces of the library `returns` that `Program` implements.

To `returns` a program is "like a `Result`": it has a result, a failure, and a third parameter, its
effects. So `flow`, `pipe`, the functions of `returns.pointfree` and `Fold` accept programs,
except for `Fold.collect_all` and the functions for other containers, such as `bind_io`.
`effactor.testing.check_laws` checks the laws of these interfaces.

Nothing else in effactor imports these interfaces, and the types of `Program`'s methods are its own,
so they do not need the mypy plugin of `returns`. But only mypy with that plugin can infer the
result of applying `flow` or `pointfree` to a program.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Generic

from returns.interfaces.specific.result import ResultLikeN
from returns.primitives.hkt import SupportsKindN
from returns.result import Result

import effactor.programs._structure as structure
from effactor._internal.typevars import A_co, E_co, F_co

if TYPE_CHECKING:
    from effactor.programs._program import Program


# We silence the type checkers here, because the interfaces of `returns` have invariant type
# parameters. `Program` is covariant anyway, just like that library's own containers.
#
# We do not inherit from `abc.ABC`. Its metaclass would make `isinstance(value, Program)` several
# times slower, and we run that check on every argument that must be a program.
class ResultLikeProgram(  # type: ignore[type-var]
    SupportsKindN["Program[Any, Any, Any]", A_co, E_co, F_co],
    ResultLikeN[A_co, E_co, F_co],  # pyright: ignore[reportInvalidTypeArguments]
    Generic[A_co, E_co, F_co],  # noqa: UP046
):
    """The base class through which `Program` implements the interfaces of the `returns` library.

    In those interfaces, `bind`, `lash` and `apply` cannot change the failure and effect types.
    `Program`'s methods widen them to unions, which is why they need `type: ignore[override]`.
    """

    __slots__ = ()


@structure.slotted
class Applied(structure.FunctionValue):
    """The callback behind `Program.apply`.

    It runs the program *container*, which returns a function, and applies that function to the
    previous result.
    """

    container: Program[Any, Any, Any]

    def __call__(self, answer: object) -> Program[Any, Any, Any]:
        return self.container.map(Argument(answer))


@structure.slotted
class Argument(structure.FunctionValue):
    """A picklable `lambda function: function(value)`."""

    value: object

    def __call__(self, function: Callable[[Any], object]) -> object:
        return function(self.value)


def refuse_collect_all(recovery: object) -> None:
    """Raise TypeError if `Fold.collect_all` has passed the function *recovery* to `lash`.

    For each item it builds `acc.apply(item).lash(lambda _: acc)`. The accumulator of a `Result` is
    a value, but ours is the program of all earlier items, which each failure would run again.
    See `_concat_failable_safely` in `returns/iterables.py`.
    """
    if getattr(recovery, "__module__", None) == "returns.iterables":
        raise TypeError(
            "Fold.collect_all: after each failure it would run all earlier programs again; write "
            "traverse(programs, Program.attempt, concurrency=1), which returns a Success or a "
            "Failure for each program"
        )


def swapped[A, E](result: Result[A, E]) -> Result[E, A]:
    """Exchange the value and the error of a `Result`."""
    return result.swap()
