"""`Handle`, the base class of what programs share, and its kinds `Deferred` and `Semaphore`.

The rules of each kind keep who waits in an `OrderedDict`, with what it asks for. A plain dict that
loses its first key again and again looks through all the lost ones each time.

A deferred is what Concurrent ML calls an ivar. A semaphore (Dijkstra, "Cooperating sequential
processes", 1965) serves the first waiting program first, even if it needs many permits. Smaller
requests wait behind it, so large requests do not starve.
"""

from __future__ import annotations

from collections import OrderedDict
from typing import TYPE_CHECKING, Any, ClassVar, Generic, Never, Self, final

from typing_extensions import TypeVar, override

import effactor.programs._structure as structure
from effactor._arguments import count
from effactor._quoting import quoted
from effactor.programs._exits import FailedWith, Succeeded
from effactor.programs._operation import InternalOperation
from effactor.programs._program import Always, Composite, Program
from effactor.programs._resources import Bracket
from effactor.programs._typevars import A, A_co, E, E_co, F, F_co

if TYPE_CHECKING:
    from collections.abc import Iterator

    from effactor.programs._program import Program


W = TypeVar("W")
X = TypeVar("X", default=Never)  # the failure of a deferred


class Handle:
    """Base class of queues, deferreds and semaphores. Handles are compared by identity.

    Attributes:
        name: A name for errors and traces, or None.
    """

    __slots__ = ("__weakref__", "name")

    KIND: ClassVar[str]

    def __init__(self, name: str | None) -> None:
        if name is not None and (not isinstance(name, str) or not name):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise ValueError(
                f"{type(self).__name__}: name must be a non-empty string, got {quoted(name)}"
            )
        self.name: str | None = name

    def empty_contents(self) -> Any:
        """Create the contents that an interpreter keeps for this handle.

        Returns:
            An object of the rules that belong to its kind.
        """
        raise NotImplementedError

    def describe(self) -> str:
        """Describe the handle, for texts.

        Returns:
            Text such as `queue 'jobs'`, or `a queue` if it has no name.
        """
        return f"a {self.KIND}" if self.name is None else f"{self.KIND} {self.name!r}"

    def __copy__(self) -> Self:
        """Return the handle itself, because handles are compared by identity."""
        return self

    def __deepcopy__(self, memo: object) -> Self:
        """Return the handle itself, because handles are compared by identity."""
        return self

    @override
    def __reduce__(self) -> Never:
        """Raise TypeError, because the contents belong to one process."""
        raise TypeError(
            f"cannot pickle {self.describe()}: its contents belong to the system that runs "
            "the program; create it inside the program, or share the data through an actor"
        )


class DeferredRules(Generic[W]):
    """The state of a deferred, and the waiting programs.

    Attributes:
        outcome: How it was completed; None before.
        waiting: Who waits for that.
    """

    __slots__ = ("outcome", "waiting")

    def __init__(self) -> None:
        self.outcome: Succeeded[Any] | FailedWith[Any] | None = None
        self.waiting: OrderedDict[W, None] = OrderedDict()

    def complete(self, outcome: Succeeded[Any] | FailedWith[Any]) -> bool:
        """Complete it, unless it was completed before."""
        if self.outcome is not None:
            return False
        self.outcome = outcome
        return True

    def lines(self) -> tuple[OrderedDict[W, Any], ...]:
        """List the lines of those who wait."""
        return (self.waiting,)

    def settle(self) -> Iterator[tuple[W, Any]]:
        """Take out who can be served now."""
        while self.outcome is not None and self.waiting:
            waiter, _ = self.waiting.popitem(last=False)
            yield waiter, self.outcome


@final
class Deferred(Handle, Generic[A, X]):
    """A result that one program sets once and other programs wait for.

    Programs and actors can share it. It is incomplete at the start of each system, simulation and
    dry run.
    """

    __slots__ = ()

    KIND: ClassVar[str] = "deferred"

    def __init__(self, *, name: str | None = None) -> None:
        """Create a deferred.

        Args:
            name: A name for errors and traces.

        Raises:
            ValueError: If *name* is empty.
        """
        super().__init__(name)

    def get(self) -> Program[A, X]:
        """Wait for the result.

        Returns:
            A program that returns the result, or fails with the failure.
        """
        return DeferredGet(self)

    def succeed(self, value: A) -> Program[bool]:
        """Set the result.

        Args:
            value: The result.

        Returns:
            A program that returns True, or False if the deferred was already complete. Then it does
            not change.
        """
        return DeferredComplete(self, Succeeded(value))

    def fail(self, error: X) -> Program[bool]:
        """Set a failure.

        Args:
            error: The failure of all programs that wait for the result.

        Returns:
            A program that returns True, or False if the deferred was already complete.
        """
        return DeferredComplete(self, FailedWith(error))

    def is_done(self) -> Program[bool]:
        """Return whether the deferred is complete, without waiting.

        Returns:
            A program that returns True or False.
        """
        return DeferredIsDone(self)

    @override
    def empty_contents(self) -> DeferredRules[Any]:
        """Create the contents of an incomplete deferred."""
        return DeferredRules()

    @override
    def __repr__(self) -> str:
        return "Deferred()" if self.name is None else f"Deferred(name={self.name!r})"


@structure.slotted
class DeferredGet(InternalOperation[A_co, E_co]):
    """Wait until a deferred is completed."""

    deferred: Deferred[Any, Any]

    @override
    def describe(self) -> str:
        return f"get {self.deferred.describe()}"


@structure.slotted
class DeferredComplete(InternalOperation[bool]):
    """Complete a deferred, unless it is completed."""

    deferred: Deferred[Any, Any]
    outcome: Succeeded[Any] | FailedWith[Any]

    @override
    def describe(self) -> str:
        outcome = self.outcome
        if isinstance(outcome, Succeeded):
            return f"complete {self.deferred.describe()} with {quoted(outcome.value)}"
        return f"fail {self.deferred.describe()} with {quoted(outcome.error)}"


@structure.slotted
class DeferredIsDone(InternalOperation[bool]):
    """Return whether a deferred is complete."""

    deferred: Deferred[Any, Any]

    @override
    def describe(self) -> str:
        return f"see whether {self.deferred.describe()} is done"


class SemaphoreRules(Generic[W]):
    """The permits of one semaphore, and who waits for some.

    Attributes:
        available: The number of available permits.
        waiting: Who waits, and for how many.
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
        """Take permits back."""
        self.available += permits

    def lines(self) -> tuple[OrderedDict[W, int], ...]:
        """List the lines of those who wait."""
        return (self.waiting,)

    def settle(self) -> Iterator[tuple[W, int]]:
        """Lend to those who can be served now."""
        while self.waiting and next(iter(self.waiting.values())) <= self.available:
            waiter, permits = self.waiting.popitem(last=False)
            self.available -= permits
            yield waiter, permits


@final
class Semaphore(Handle):
    """A semaphore limits the number of programs that run at the same time.

    It has a number of permits, which programs hold while they run. Programs and actors can share a
    semaphore. All permits are available at the start of each system, simulation and dry run.
    Waiting programs are served in order of arrival. A program that waits for more permits while it
    already holds some can cause a deadlock; acquire all permits in one call.

    Attributes:
        permits: The number of permits.
    """

    __slots__ = ("permits",)

    KIND: ClassVar[str] = "semaphore"

    def __init__(self, permits: int, *, name: str | None = None) -> None:
        """Create a semaphore.

        Args:
            permits: The number of permits, at least 1.
            name: What errors and traces call it.

        Raises:
            ValueError: If *permits* is below 1, or *name* is empty.
        """
        super().__init__(name)
        self.permits: int = count("Semaphore", "permits", permits)

    def with_permit(self, program: Program[A, E, F]) -> Program[A, E, F]:
        """Run a program while holding one permit.

        Args:
            program: The program.

        Returns:
            A program that waits for a permit, runs *program* and always releases the permit.
        """
        return WithPermits(self, 1, structure.a_program("with_permit", "program", program))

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
                f"{self.describe()} has, got {quoted(permits)}"
            )
        return Permits(self, permits)

    def available(self) -> Program[int]:
        """Return the number of available permits.

        Returns:
            A program that returns the number.
        """
        return SemaphoreAvailable(self)

    @override
    def empty_contents(self) -> SemaphoreRules[Any]:
        """Create the contents of a semaphore with all its permits."""
        return SemaphoreRules(self.permits)

    @override
    def __repr__(self) -> str:
        name = "" if self.name is None else f", name={self.name!r}"
        return f"Semaphore({self.permits}{name})"


@structure.slotted
class Permits(structure.FunctionValue):
    """The last step of `semaphore.with_permits(n)(program)`."""

    semaphore: Semaphore
    permits: int

    def __call__(self, program: Program[A, E, F]) -> Program[A, E, F]:
        """Hold the permits while *program* runs."""
        program = structure.a_program("with_permits", "program", program)
        return WithPermits(self.semaphore, self.permits, program)


@structure.slotted
class WithPermits(Composite[A_co, E_co, F_co]):
    """Run *source* while holding *permits* of *semaphore*."""

    semaphore: Semaphore
    permits: int
    source: Program[Any, Any, Any]

    @override
    def expand(self) -> Program[A_co, E_co, F_co]:
        """Acquire, run, release."""
        acquire = SemaphoreAcquire(self.semaphore, self.permits)
        release = SemaphoreRelease(self.semaphore, self.permits)
        return Bracket(acquire, Always(self.source), Always(release), interruptible=True)


# Not for users by themselves: only a bracket makes sure that a release follows.


@structure.slotted
class SemaphoreAcquire(InternalOperation[None]):
    """Wait for permits."""

    semaphore: Semaphore
    permits: int

    @override
    def describe(self) -> str:
        return f"acquire {counted(self.permits)} of {self.semaphore.describe()}"


@structure.slotted
class SemaphoreRelease(InternalOperation[None]):
    """Release permits."""

    semaphore: Semaphore
    permits: int

    @override
    def describe(self) -> str:
        return f"release {counted(self.permits)} of {self.semaphore.describe()}"


@structure.slotted
class SemaphoreAvailable(InternalOperation[int]):
    """Return the number of available permits."""

    semaphore: Semaphore

    @override
    def describe(self) -> str:
        return f"count the permits of {self.semaphore.describe()}"


def counted(permits: int) -> str:
    """Return the number of permits as text."""
    return "1 permit" if permits == 1 else f"{permits} permits"
