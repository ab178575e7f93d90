"""The functions in generated programs, as values that compare and pickle.

The result, failure, defect or effect of each function contains its argument. So a wrong
argument, or an additional call, changes what the program does.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Never, TypeAlias

from programs.law_suite.effects import Add, Broken, Take, Wrong

from effactor import Died, FailedWith, Interrupted, Program, Succeeded, fail, perform, pure
from effactor.errors import CleanupFailed
from effactor.programs import Exit, Fiber

AnyProgram: TypeAlias = Program[Any, Any, Any]  # noqa: UP040


@dataclass(frozen=True)
class Tags:
    """A function to values: `f(x)` is `("f", x)`."""

    tag: str

    # `Any`, so that it can handle effects of every type.
    def __call__(self, given: Any) -> Any:
        """Tag it."""
        return self.tag, given

    def __repr__(self) -> str:
        return self.tag


@dataclass(frozen=True)
class Raises:
    """A function that raises: a defect."""

    tag: str

    def __call__(self, given: Any) -> Never:
        """Raise."""
        raise Broken(self.tag, given)


@dataclass(frozen=True)
class Answers:
    """A step of a program that returns at once, with what it was given."""

    tag: str

    def __call__(self, given: Any) -> AnyProgram:
        """Make the program."""
        return pure((self.tag, given))


@dataclass(frozen=True)
class Fails:
    """A step that fails at once: with an exception, or with something else."""

    tag: str
    exception: bool = False

    def __call__(self, given: Any) -> AnyProgram:
        """Make the program."""
        if self.exception:
            return fail(Wrong(self.tag, given))
        return fail((self.tag, given))


@dataclass(frozen=True)
class Adds:
    """A step that performs `Add`."""

    n: int

    def __call__(self, given: Any) -> AnyProgram:
        """Make the program."""
        return perform(Add(self.n, given))


@dataclass(frozen=True)
class Takes:
    """A step that performs `Take`."""

    n: int

    def __call__(self, given: Any) -> AnyProgram:
        """Make the program."""
        return perform(Take(self.n, given))


@dataclass(frozen=True)
class Runs:
    """A step that runs a program, and adds its own argument to the result or failure."""

    program: AnyProgram

    def __call__(self, given: Any) -> AnyProgram:
        """Make the program."""
        return self.program.map(With(given)).alt(With(given))


@dataclass(frozen=True)
class With:
    """The function that makes pairs: `f(x)` is `(given, x)`."""

    given: Any

    def __call__(self, value: Any) -> tuple[Any, Any]:
        """Make the pair."""
        return self.given, value


@dataclass(frozen=True)
class Closes:
    """A step that runs another one and cannot fail or die: a finalizer."""

    step: Callable[[Any], AnyProgram]

    def __call__(self, given: Any) -> AnyProgram:
        """Make the program."""
        return pure(given).bind(self.step).exit()


@dataclass(frozen=True)
class Changes:
    """A handler of effects that performs another effect and returns its result."""

    n: int

    def __call__(self, effect: Add | Take) -> AnyProgram:
        """Perform the other effect, which an outer handler handles."""
        return perform(Add(effect.n + self.n, ("instead of", effect), effect.account))


def as_it_ended(outcome: Exit[Any, Any]) -> AnyProgram:
    """Make a program that ends as another one did.

    Args:
        outcome: Its exit.

    Returns:
        The program: `p.exit().bind(as_it_ended)` does what `p` does.
    """
    match outcome:
        case Succeeded(value):
            return pure(value)
        case FailedWith(error):
            return fail(error)
        case Died(defect):
            return pure(defect).map(_raise)
        case Interrupted():
            # `exit` does not catch an interrupt, so this case never happens.
            msg = "an interrupted program answered its own exit"
            raise AssertionError(msg)


def after_cleanup_died(outcome: Exit[Any, Any], defect: BaseException) -> AnyProgram:
    """Make a program that ends as another one does whose cleanup raises an exception.

    Args:
        outcome: The exit of that program before its cleanup.
        defect: What the cleanup raises.

    Returns:
        The program, which always ends with a defect.
    """
    match outcome:
        case Succeeded():
            return pure(defect).map(_raise)
        case FailedWith(original) | Died(original):
            return pure(CleanupFailed(defect, original)).map(_raise)
        case Interrupted():
            return pure(CleanupFailed(defect)).map(_raise)


def _raise(defect: BaseException) -> Never:
    raise defect


def joined(fiber: Fiber[Any, Any]) -> AnyProgram:
    """Join a fork.

    Args:
        fiber: The fork.

    Returns:
        A program that ends as it does.
    """
    return fiber.join()
