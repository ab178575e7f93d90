"""`QuorumResult`. Import it from `effactor.flow`.

The module has no underscore because examples from the README of the library everything-is-an-actor
import it by this name.
"""

from dataclasses import dataclass
from typing import Generic, TypeVar

O_co = TypeVar("O_co", covariant=True)


@dataclass(frozen=True)
class QuorumResult(Generic[O_co]):  # noqa: UP046
    """The result of `at_least`: enough flows have succeeded.

    Attributes:
        succeeded: The outputs of the successful flows, in the order of the flows.
        failed: The failures of the others, in the same order.
    """

    succeeded: tuple[O_co, ...]
    failed: tuple[Exception, ...] = ()
