"""`Semaphore`: limits how many programs do something at the same time.

A semaphore (Dijkstra, "Cooperating sequential processes", 1965) serves the first waiting program
first, even if it needs many permits. Smaller requests wait behind it, so large ones do not starve.
"""

from collections import OrderedDict
from collections.abc import Iterator
from typing import Any, ClassVar, final, override

import effactor.programs._structure as structure
from effactor._internal.arguments import count
from effactor._internal.quoting import quoted
from effactor._internal.typevars import A_co, E_co, F_co
from effactor.coordination._handle import CoordinationHandle
from effactor.programs._operation import InternalOperation
from effactor.programs._program import Always, AnyProgram, Composite, Program
from effactor.programs._resources import Bracket
from effactor.programs._spelling import Spelling, spelled_method


class SemaphoreState[W]:
    """A semaphore's available permits, and the programs that wait for permits.

    Attributes:
        available: The number of available permits.
        waiting: Maps each waiting program to the number of permits that it needs.
    """

    __slots__ = ("available", "waiting")

    def __init__(self, permits: int) -> None:
        self.available: int = permits
        self.waiting: OrderedDict[W, int] = OrderedDict()

    def acquire(self, permits: int) -> bool:
        """Acquire permits, if there are enough and no other program waits.

        Returns:
            Whether the permits were acquired; otherwise the program must wait.
        """
        if self.waiting or permits > self.available:
            return False
        self.available -= permits
        return True

    def release(self, permits: int) -> None:
        self.available += permits

    def wait_queues(self) -> tuple[OrderedDict[W, int], ...]:
        """Return all queues of waiting programs."""
        return (self.waiting,)

    def settle(self) -> Iterator[tuple[W, int]]:
        """Grant permits to the waiting programs in order, for as long as there are enough.

        Yield each unblocked program with the number of permits that it got.
        """
        while self.waiting and next(iter(self.waiting.values())) <= self.available:
            waiter, permits = self.waiting.popitem(last=False)
            self.available -= permits
            yield waiter, permits


@final
class Semaphore(CoordinationHandle):
    """A semaphore limits the number of programs that run at the same time.

    It has a number of permits, which programs hold while they run. Programs and actors can share a
    semaphore. All permits are available at the start of each system, simulation and dry run.
    Waiting programs are served in order of arrival. A program that waits for more permits while it
    already holds some can cause a deadlock; acquire all permits in one call.

    Attributes:
        permits: The number of permits.
    """

    __slots__ = ("permits",)

    _KIND: ClassVar[str] = "semaphore"

    def __init__(self, permits: int, *, name: str | None = None) -> None:
        """Create a semaphore.

        Args:
            permits: The number of permits, at least 1.
            name: A name for errors and traces.

        Raises:
            ValueError: If *permits* is below 1, or *name* is empty.
        """
        super().__init__(name)
        self.permits: int = count("Semaphore", "permits", permits)

    def with_permit[A, E, F](self, program: Program[A, E, F]) -> Program[A, E, F]:
        """Run a program while holding one permit.

        Args:
            program: The program.

        Returns:
            A program that waits for a permit, runs *program* and always releases the permit.
        """
        return WithPermits(self, 1, structure.require_program("with_permit", "program", program))

    def with_permits(self, permits: int) -> Permits:
        """Run a program while holding several permits: `with_permits(3)(program)`.

        Args:
            permits: The number of permits, from 1 to the number that the semaphore has.

        Returns:
            A function that takes the program.

        Raises:
            ValueError: If *permits* is below 1, or more than the semaphore has.
        """
        count("with_permits", "permits", permits)
        if permits > self.permits:
            raise ValueError(
                f"with_permits: permits must be at most {self.permits}, the number that "
                f"{self._describe()} has, got {quoted(permits)}"
            )
        return Permits(self, permits)

    def available(self) -> Program[int]:
        """Return the number of available permits.

        Returns:
            A program that returns the number.
        """
        return SemaphoreAvailable(self)

    @override
    def _empty_contents(self) -> SemaphoreState[Any]:
        """Create the state of a semaphore with all its permits available."""
        return SemaphoreState(self.permits)

    @override
    def __repr__(self) -> str:
        name = "" if self.name is None else f", name={self.name!r}"
        return f"Semaphore({self.permits}{name})"


@structure.slotted
class Permits(structure.FunctionValue):
    """The callable that `semaphore.with_permits(n)` returns. It takes the program to run."""

    _semaphore: Semaphore
    _permits: int

    def __call__[A, E, F](self, program: Program[A, E, F]) -> Program[A, E, F]:
        """Hold the permits while *program* runs."""
        program = structure.require_program("with_permits", "program", program)
        return WithPermits(self._semaphore, self._permits, program)


@structure.slotted
class WithPermits(Composite[A_co, E_co, F_co]):
    """Run the program *source* while holding *permits* permits from *semaphore*."""

    semaphore: Semaphore
    permits: int
    source: AnyProgram

    @override
    def expand(self) -> Program[A_co, E_co, F_co]:
        acquire = SemaphoreAcquire(self.semaphore, self.permits)
        release = SemaphoreRelease(self.semaphore, self.permits)
        use = Always(self.source)
        return Bracket(acquire, use, Always(release), interruptible=True, is_permit=True)

    @override
    def __effactor_spelling__(self) -> Spelling:
        if self.permits == 1:
            return spelled_method(Semaphore, "with_permit", self.semaphore, self.source)
        return spelled_method(Semaphore, "with_permits", self.semaphore, self.permits).called_with(
            self.source
        )


# The acquire and release operations are private on purpose. Users call `with_permit`, which
# guarantees that every acquire is followed by a release.


@structure.slotted
class SemaphoreAcquire(InternalOperation[None]):
    """Wait for permits."""

    semaphore: Semaphore
    permits: int

    @override
    def describe(self) -> str:
        return f"acquire {format_permits(self.permits)} of {self.semaphore._describe()}"


@structure.slotted
class SemaphoreRelease(InternalOperation[None]):
    """Release permits."""

    semaphore: Semaphore
    permits: int

    @override
    def describe(self) -> str:
        return f"release {format_permits(self.permits)} of {self.semaphore._describe()}"


@structure.slotted
class SemaphoreAvailable(InternalOperation[int]):
    """Return the number of available permits."""

    semaphore: Semaphore

    @override
    def describe(self) -> str:
        return f"count the permits of {self.semaphore._describe()}"

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled_method(Semaphore, "available", self.semaphore)


def format_permits(permits: int) -> str:
    """Return "1 permit", "2 permits" and so on."""
    return "1 permit" if permits == 1 else f"{permits} permits"
