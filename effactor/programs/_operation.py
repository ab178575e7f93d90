"""`Operation`, the base class of all operations."""

from typing import TYPE_CHECKING, Any, Self, TypeVar, cast

import effactor.programs._structure as structure
from effactor._internal.typevars import E_co
from effactor.programs._program import Program

# The default lets users write a plain `Ask` in annotations, without type arguments.
R_co = TypeVar("R_co", covariant=True, default=Any)


class Operation(Program[R_co, E_co]):
    """Base class of all operations. An operation is a program.

    `handle(Ask)(function)(program)` gives each `Ask` of a program to *function*, and
    `handle(Operation)` every operation except the steps of forks, streams, queues, semaphores and
    deferreds. To create operations, use `free_ask` and the like, which check their arguments. Do
    not change the fields of an operation, because a program may run again. To get a changed copy,
    write `copy.replace(ask, ref=other)`.
    """

    __slots__ = ()

    # These stubs mirror `Effect`, so that type checkers accept operations in `handle` and `on`.
    if TYPE_CHECKING:

        def __effect__(self) -> tuple[Self, R_co]:
            """Expose the operation's own type and its result type to type checkers."""
            ...

        def __answer__(self, answer: R_co) -> None:  # type: ignore[misc]  # pyright: ignore[reportGeneralTypeIssues]
            """Declare the operation's result type. This method exists only for type checkers."""

    def describe(self) -> str:
        """Describe the operation in a few words, for traces and errors.

        Returns:
            Text such as `ask /inventory Look('tea')`.
        """
        if structure.fields(self):
            return structure.render(self)
        return structure.in_words(type(self))

    def __replace__(self, /, **changes: Any) -> Self:
        """Return a copy with other values in some fields, for `copy.replace`.

        The function that builds the operation, such as `free_ask`, checks the new values, and
        raises its usual errors.

        Raises:
            TypeError: If the operation has no such field.
        """
        state = dict(structure.fields(self))
        names = [name for name in state if not name.startswith("_")]
        for name in changes:
            if name not in names:
                known = f"its fields are {', '.join(names)}" if names else "it has no fields"
                raise TypeError(f"replace: {type(self).__name__} has no field {name!r}; {known}")
        draft = cast("Self", structure.rebuild([(type(self), state | changes)]))
        return cast("Self", draft._checked(self))

    def _checked(self, original: Any) -> Program[Any, Any, Any]:
        """Build this unchecked copy of *original* again, through its builder."""
        spelling = self.__effactor_spelling__()
        built: Program[Any, Any, Any] = spelling.function(*spelling.args, **spelling.kwargs)
        return built


class InternalOperation(Operation[R_co, E_co]):
    """An operation that `handle` cannot intercept, used by forks, scopes, streams and queues.

    A user's handler could add a wait after the operation. If an interrupt arrived during that wait,
    just after acquiring a semaphore for example, the permit would never be released.
    """

    __slots__ = ()
