"""Walk outwards from the place where a fiber is: through its frames, and through its ancestors."""

from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from effactor_interpreters.fibers.fiber import Fiber


def ancestors(fiber: Fiber) -> Iterator[Fiber]:
    """Yield *fiber*, its parent, and so on up to the root fiber of the program."""
    yield fiber
    while fiber.parent is not None:
        fiber = fiber.parent
        yield fiber


def fiber_and_ancestors(fiber: Fiber) -> Iterator[Fiber]:
    """Yield *fiber* and then its ancestors, stopping at the root fiber or at the first fork."""
    yield fiber
    while fiber.parent is not None and not fiber.is_fork:
        fiber = fiber.parent
        yield fiber


def frames_of(fiber: Fiber) -> Iterator[tuple[int, Any]]:
    """Yield the kind and payload of each frame of a suspended fiber, innermost first."""
    frames = fiber.frames
    while frames is not None:
        kind, payload, frames = frames
        yield kind, payload
