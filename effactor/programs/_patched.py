"""`free_patched`: choose between old and new code in a durable run."""

from typing import final, override

import effactor.programs._structure as structure
from effactor._internal.arguments import check_type
from effactor._internal.quoting import quoted_name
from effactor.programs._operation import Operation, R_co
from effactor.programs._program import Program
from effactor.programs._spelling import Spelling, spelled


@final
@structure.slotted
class Patched(Operation[R_co]):
    """The operation of `free_patched`.

    Attributes:
        name: The name of the change.
    """

    name: str

    @override
    def describe(self) -> str:
        return f"patched {quoted_name(self.name)}"

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled(free_patched, self.name)


def free_patched(name: str) -> Program[bool]:
    """Choose between new and old code, so that durable runs survive a change of their steps.

    Write `if (yield from free_patched("fee")):` around the new steps, and keep the old ones under
    `else`. A run gets one answer for each name, until its `Again`. The idea comes from Temporal's
    `workflow.patched`.

    Args:
        name: The name of the change. Use a new one for each change.

    Returns:
        A program that returns False in a durable run that passed this point before the change was
        deployed. In all other runs, and in all other interpreters, it returns True.
    """
    check_type("free_patched", "name", name, str, "a string")
    return Patched(name)
