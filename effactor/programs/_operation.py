"""`Operation`, the base class of all operations."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Self

from typing_extensions import TypeVar

import effactor.programs._structure as structure
from effactor._internal.typevars import E_co
from effactor.programs._program import Program

# With a default, so that a handler can annotate its argument as `Ask`.
R_co = TypeVar("R_co", covariant=True, default=Any)


class Operation(Program[R_co, E_co]):
    """Base class of all operations. An operation is a program.

    `handle(Ask)(function)(program)` gives each `Ask` of a program to *function*, and
    `handle(Operation)` every operation except the steps of forks, streams, queues, semaphores and
    deferreds. To create operations, use `free_ask` and the like, which check their arguments. Do
    not change the fields of an operation: a program may run again.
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
        if structure.fields(self):
            return structure.render(self)
        return structure.in_words(type(self))


class InternalOperation(Operation[R_co, E_co]):
    """A step of forks, scopes, streams or coordination. Handlers do not get it.

    A handler could add a wait around it. If an interrupt came during a wait between an `acquire`
    and its bracket, the permit would never be released.
    """

    __slots__ = ()
