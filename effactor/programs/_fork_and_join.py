"""`Fiber`, the handle of a fork, and the nodes that start, join and interrupt a fork.

A fork runs in the background, within the scope of the program that started it.
"""

from typing import Any, Generic, Never, final, override

import effactor.programs._structure as structure
from effactor._internal.typevars import A_co, E_co
from effactor.programs._exits import Exit
from effactor.programs._operation import InternalOperation
from effactor.programs._program import Program
from effactor.programs._spelling import Spelling, spelled_method


@final
@structure.slotted
class Fiber(Generic[A_co, E_co]):  # noqa: UP046
    """A fork, running or ended. `program.fork()` returns it.

    Attributes:
        name: A description of the program that the fork runs.
    """

    name: str
    _binding: Any  # the interpreter's own object for the fork

    def join(self) -> Program[A_co, E_co]:
        """Wait for the fork and return its result.

        Returns:
            A program that returns the result of the fork, or ends with its failure or defect. If
            the fork was interrupted, it raises `FiberInterrupted`.
        """
        return JoinFiber(self)

    def wait(self) -> Program[Exit[A_co, E_co]]:
        """Wait for the fork and return its `Exit`.

        Returns:
            A program that returns the `Exit`.
        """
        return WaitFiber(self)

    def interrupt(self) -> Program[Exit[A_co, E_co]]:
        """Interrupt the fork and wait until its finalizers have run.

        Returns:
            A program that returns the `Exit`. It is `Interrupted`, unless the fork had already
            ended or was uninterruptible.
        """
        return InterruptFiber(self)

    @override
    def __repr__(self) -> str:
        return f"<Fiber {self.name}>"

    @override
    def __reduce__(self) -> Never:
        raise TypeError(
            f"{self!r} cannot be pickled, because it runs in this process; send its result instead"
        )


@structure.slotted
class JoinFiber(InternalOperation[A_co, E_co]):
    """Wait for a fork and return its result."""

    fiber: Fiber[Any, Any]

    @override
    def describe(self) -> str:
        return f"join the fork {self.fiber.name}"

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled_method(Fiber, "join", self.fiber)


@structure.slotted
class WaitFiber(InternalOperation[A_co]):
    """Wait for a fork to end, and return its outcome as an `Exit`."""

    fiber: Fiber[Any, Any]

    @override
    def describe(self) -> str:
        return f"wait for the fork {self.fiber.name}"

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled_method(Fiber, "wait", self.fiber)


@structure.slotted
class InterruptFiber(InternalOperation[A_co]):
    """Interrupt a fork, and return its outcome as an `Exit`."""

    fiber: Fiber[Any, Any]

    @override
    def describe(self) -> str:
        return f"interrupt the fork {self.fiber.name}"

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled_method(Fiber, "interrupt", self.fiber)
