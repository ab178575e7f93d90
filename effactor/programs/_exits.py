"""`Exit`: how a program ended: success, failure, defect or interrupt.

The model is `Exit` of ZIO and Effect. Only failures are in the type of the program. Type checkers
check that a `match` on an `Exit` is complete.
"""

from abc import ABCMeta
from dataclasses import dataclass
from typing import Generic, Never, TypeAliasType, TypeVar

from effactor._internal.typevars import A, A_co, E

E_co = TypeVar("E_co", covariant=True)


class _NoTruthValue:
    """Refuses `bool`, because `assert outcome` would also pass for a program that has failed."""

    __slots__ = ()

    def __bool__(self) -> Never:
        raise TypeError(
            f"an Exit such as {type(self).__name__} is neither true nor false; write "
            "isinstance(outcome, Succeeded), outcome == Succeeded(5), or outcome is not None"
        )


@dataclass(frozen=True)
class Succeeded(_NoTruthValue, Generic[A_co]):  # noqa: UP046
    """The program returned a result.

    Attributes:
        value: The result.
    """

    value: A_co


@dataclass(frozen=True)
class FailedWith(_NoTruthValue, Generic[E_co]):  # noqa: UP046
    """The program failed with an error that its type declares.

    Attributes:
        error: The failure, an exception or any other value.
    """

    error: E_co


@dataclass(frozen=True, slots=True)
class Died(_NoTruthValue):
    """The program raised an exception that its type does not declare, a defect.

    Attributes:
        defect: The exception, with its traceback.
    """

    defect: BaseException


@dataclass(frozen=True, slots=True)
class Interrupted(_NoTruthValue):
    """The program was interrupted. Its finalizers have run."""


class Cancellation(BaseException, metaclass=ABCMeta):
    """An abstract base class for cancellation exceptions, such as `asyncio.CancelledError`.

    Each interpreter registers its event loop's exception as a virtual subclass. So `isinstance`
    works with this class, but `except` does not.
    """


Exit = TypeAliasType("Exit", Succeeded[A] | FailedWith[E] | Died | Interrupted, type_params=(A, E))  # noqa: UP040
