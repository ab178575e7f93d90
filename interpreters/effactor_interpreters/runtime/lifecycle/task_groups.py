"""A task group that outlives the hook which opened it, and later cancels its actor.

Many clients keep a reader in a task group. If the reader raises, the group cancels the task that
has entered it, which is the actor. A running handler then fails like any other. If no handler runs,
we report a failure of the actor, so that its supervisor learns of it in both cases.

A group of anyio keeps cancelling until it is closed. So from the supervision on, the actor stays in
an `AnyioShield`, also if it resumes. anyio lets a task leave only its innermost scope, so we leave
the shield before the last hooks, which may close the group. If they do not, the actor enters a
shield for good.
"""

from asyncio import TaskGroup
from types import FrameType

from effactor._internal.anyio_shield import AnyioShield, is_in_cancelled_scope
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.cell_extras import instance_of
from effactor_interpreters.runtime.state.system_messages import FailureNotice
from effactor_interpreters.runtime.turns.turn import as_task


def is_cancelled_by_anyio(cell: Cell) -> bool:
    """Return whether the actor is inside a cancelled scope of anyio. Any code may call this."""
    return as_task(cell, cell.system.loop, lambda _: is_in_cancelled_scope(), None)


def report_cancellation_by_group(cell: Cell, caller: FrameType) -> None:
    """Fail an actor without a running handler, if the *caller* of its `cancel` is a task group.

    Other code may have kept the "task" of an earlier handler, and takes it for a finished task.
    """
    if not cell.is_alive or cell.extras.has_notice_of_group:
        return
    if isinstance(caller.f_locals.get("self"), TaskGroup) or is_cancelled_by_anyio(cell):
        cell.extras.has_notice_of_group = True
        error = RuntimeError(
            f"a task group that {cell.full_path} has opened has cancelled the actor, usually "
            "because one of its tasks has failed; closing the group in on_stopped shows that error"
        )
        cell.fail_soon(FailureNotice(error, None, instance_of(cell)))


def enter_shield(cell: Cell) -> None:
    """Keep a cancelled group from cancelling the actor again. Call this between handlers."""
    if is_in_cancelled_scope():
        shield = AnyioShield()
        shield.__enter__()
        cell.extras.shields += (shield,)


def leave_shields(cell: Cell) -> None:
    """Undo `enter_shield`, so that a hook can close the group."""
    for shield in reversed(cell.extras.shields):
        shield.__exit__()
    cell.extras.shields = ()


def enter_shield_for_good() -> None:
    """Make a cancelled group harmless that an instance has left open at its end."""
    AnyioShield().__enter__()
