"""`Operation`: the base class of all operations."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Self

from typing_extensions import TypeVar

import effactor.programs._structure as structure
from effactor.programs._program import E_co, Program

# With a default, so that a handler can annotate its argument as `Ask`.
R_co = TypeVar("R_co", covariant=True, default=Any)


class Operation(Program[R_co, E_co]):
    """Base class of all operations. An operation is a program.

    `handle(Ask)(function)(program)` gives each `Ask` of a program to *function*, and
    `handle(Operation)` every operation. To create operations, use `free_ask` and the like, which
    check their arguments. Do not change the fields of an operation: a program may run again.
    """

    __slots__ = ()

    if TYPE_CHECKING:  # the same types as an `Effect` has, for `handle` and `on`

        def __effect__(self) -> tuple[Self, R_co]:
            """Carry the types for type checkers."""
            ...

        def __answer__(self, answer: R_co) -> None:  # type: ignore[misc]  # pyright: ignore[reportGeneralTypeIssues]
            """Carry the types for type checkers."""

    def describe(self) -> str:
        """Describe the operation in a few words, for traces and errors.

        Returns:
            Text such as `ask /inventory Look('tea')`.
        """
        return structure.render(self)


class InternalOperation(Operation[R_co, E_co]):
    """A step of forks, scopes or streams. Handlers do not get it: it must run where it stands."""

    __slots__ = ()
