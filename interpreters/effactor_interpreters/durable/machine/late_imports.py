"""Checks that a run decides as it would with the real classes of its exceptions.

A machine reads an exception as a substitute if its module is not loaded. If the module is loaded
later, the program can name the real class, of which the substitute is no instance. So from then on
a second machine follows the run, with the real classes. If the two differ at an event, the run gets
stuck before the reaction is stored, and the replay after a `resume` has the real classes.

Rejected: making the run stuck whenever such a module is loaded. The next attempt of a retry loads
it, and so does a step of any other run.

Rejected: reloading the run when such a module is loaded. The program itself may import the module
in the middle of a reaction, and steps in flight would be repeated.
"""

from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING, Final, final

from effactor.programs._errors import RunStuck
from effactor.topics._errors import Undecodable
from effactor_interpreters.storage.values import is_loaded, unloaded_modules

if TYPE_CHECKING:
    from effactor_interpreters.durable.machine.state_machine import Machine
    from effactor_interpreters.durable.records.events import JournalEvent


def _digest_of_end(machine: Machine) -> str:
    """Hash the outcome as a client would now read it, with the real classes of its substitutes."""
    outcome = machine.outcome
    if machine.ending is not None:
        with suppress(Undecodable):
            outcome = machine.values.loads_exit(machine.ending.body)
    return machine.values.loose_digest(outcome)


@final
class LateImports:
    """The modules for which one machine may have substitutes, and the machine that checks it."""

    def __init__(self) -> None:
        self._unloaded: Final[set[str]] = set()
        self._loaded_late: Final[set[str]] = set()
        self._copy: Machine | None = None

    def before_event(self, event: JournalEvent) -> None:
        """Note the modules that are missing for the exceptions in *event*."""
        self._unloaded.update(unloaded_modules(event.body))

    def difference(
        self, machine: Machine, event: JournalEvent, new_copy: Callable[[JournalEvent], Machine]
    ) -> str:
        """Return why the run is stuck if the real classes change its reaction to *event*, or "".

        *new_copy* creates a machine whose journal ends with the given event.
        """
        if not self._unloaded and self._copy is None:
            return ""
        loaded = set(filter(is_loaded, self._unloaded))
        self._unloaded.difference_update(loaded)
        self._loaded_late.update(loaded)
        try:
            if loaded:
                self.close()
                self._copy = new_copy(event)
                for _ in self._copy.replay():
                    pass
            elif self._copy is not None:
                self._copy.follow(event)
        except RunStuck:
            return self._reason()
        if self._copy is None:
            return ""
        # The journal says that a run has ended, but not with which result.
        return "" if _digest_of_end(self._copy) == _digest_of_end(machine) else self._reason()

    def _reason(self) -> str:
        modules = ", ".join(sorted(self._loaded_late))
        return (
            f"it has read an exception before {modules} was imported, and acts differently with "
            "the real class; resume the run, and move that import to the top of the workflow's "
            "module"
        )

    def close(self) -> None:
        if self._copy is not None:
            self._copy.close()
            self._copy = None
