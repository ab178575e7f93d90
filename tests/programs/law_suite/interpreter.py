"""`Interpreter`: what the laws are checked against."""

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from effactor import Program
    from effactor.programs import Exit


class Interpreter(Protocol):
    """An interpreter: a function that runs a program and returns its `Exit`."""

    def __call__[A, E](self, program: Program[A, E], /) -> Exit[A, E]:
        """Run a program to its end.

        Args:
            program: The program. It may be run many times.

        Returns:
            The `Exit` of the program.
        """
        ...
