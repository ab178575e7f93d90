"""Recognize the yield points inside one call of a library, such as a driver's handshake.

To connect and send one statement, a driver waits a dozen times. For the user's code that is one
wait, so a pause at any of these points mostly has the effect of a pause at the first. The search
therefore tries the others last. With that, it finds the stale cache of `benchmarks/databases` in
about three quarters of the runs.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from effactor_interpreters.fibers.source_lines import frames_of
from effactor_interpreters.fibers.user_code import is_user_file

if TYPE_CHECKING:
    from asyncio import Task

    from effactor_interpreters.simulation.workflows.lineage import Lineage


class LibraryCalls:
    """Tracks which call of an installed library each workflow of a run is waiting in."""

    def __init__(self) -> None:
        # For each workflow in such a call, the line numbers of the user's code on its stack.
        self._callers: dict[Lineage, tuple[int, ...]] = {}
        self._have_waited: set[Lineage] = set()  # in their current call

    def on_suspended(self, workflow: Lineage, task: Task[Any], lines: tuple[int, ...]) -> None:
        """Note where a task waits. *lines* has those of the user's code and of libraries."""
        frames = frames_of(task.get_coro())
        caller = tuple(frame.f_lineno for frame in frames if is_user_file(frame.f_code.co_filename))
        # A task without the user's code belongs to the library, and continues the same call.
        if not caller or caller == self._callers.get(workflow):
            return
        self._have_waited.discard(workflow)
        if len(caller) < len(lines):
            self._callers[workflow] = caller
        else:
            self._callers.pop(workflow, None)

    def on_wait(self, workflow: Lineage) -> bool:
        """Count a yield point, and return whether it follows another one in the same call."""
        has_waited = workflow in self._have_waited
        if workflow in self._callers:
            self._have_waited.add(workflow)
        return has_waited
