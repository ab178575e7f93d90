"""Interrupt or abandon a fiber together with the branches that it waits for, however deep.

A branch may itself wait for branches, thousands deep, so nothing here recurses.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from effactor_interpreters.fibers.frames import BLOCK

if TYPE_CHECKING:
    from collections.abc import Sequence
    from types import GeneratorType

    from effactor_interpreters.fibers.fiber import Fiber, Pending
    from effactor_interpreters.fibers.frames import Frame


def branches_of(pending: Pending | None) -> Sequence[Fiber]:
    """List the branches that still run, if *pending* is a wait for branches; else none."""
    branches = getattr(pending, "branches", None)
    found: Sequence[Fiber] = () if branches is None else branches()
    return found


def interrupt(fibers: Sequence[Fiber]) -> None:
    """Interrupt fibers, in order, each together with the branches that it waits for.

    Those that have ended, or know already, are left alone.
    """
    left = list(reversed(fibers))
    while left:
        fiber = left.pop()
        if fiber.outcome is None and not fiber.interrupted:
            fiber.interrupted = True
            left.extend(reversed(fiber.let_go()))


def abandon(fiber: Fiber) -> None:
    """Close the open do-blocks of a fiber, its branches and forks: they never run again.

    Nothing that a block yields while it is closed is performed; one that insists on
    yielding is left to the garbage collector.
    """
    left = [fiber]
    cut: list[Frame] = []
    while left:
        frames, others = left.pop().cut_off()
        cut.append(frames)
        left.extend(reversed(others))
    for frames in reversed(cut):  # the last started branch is closed first
        while frames is not None:
            kind, payload, frames = frames  # noqa: PLW2901 - a linked list
            if kind == BLOCK:
                _close(payload)


def _close(block: GeneratorType[Any, Any, Any]) -> None:
    """Close a block: it may yield once in each `finally` that it is in."""
    for _ in range(_FINALLY):
        try:
            block.close()
        except (KeyboardInterrupt, SystemExit):
            raise
        except BaseException:  # noqa: S110 - a block that is closed may raise anything
            pass
        if block.gi_frame is None:
            return


_FINALLY: Final = 100
"""Times that a block is closed at most."""


def leaves(fibers: Sequence[Fiber], most: int) -> list[Pending]:
    """List what fibers wait for in the end, *most* at most: for branches what those wait for.

    Branches that are ready to go on wait for nothing.
    """
    left = list(reversed(fibers))
    found: list[Pending] = []
    while left and len(found) < most:
        pending = left.pop().pending
        inside = branches_of(pending)
        if inside:
            left.extend(reversed(inside))
        elif pending is not None:
            found.append(pending)
    return found
