"""All virtual actors of a system that are in memory, found by class and id."""

from __future__ import annotations

from contextvars import copy_context
from dataclasses import replace
from typing import TYPE_CHECKING, Any, final

from effactor.actors._ids import VirtualId, name_of
from effactor.actors._mailboxes import FifoInbox
from effactor.actors._spawn_options import props
from effactor_interpreters.runtime.actors.configured import ConfiguredCell
from effactor_interpreters.runtime.lifecycle.stop_policies import policy_of
from effactor_interpreters.runtime.lifecycle.termination import close, stopped
from effactor_interpreters.runtime.mailbox.message_queue import inbox_at_server
from effactor_interpreters.runtime.scheduling.thread_check import check_here
from effactor_interpreters.runtime.virtual.activation import Activation

if TYPE_CHECKING:
    from collections.abc import Callable
    from contextvars import Context

    from effactor.actors._actor import Actor
    from effactor.actors._registry_store import RegistryStore
    from effactor.actors._spawn_options import SpawnOptions
    from effactor.actors._stop_policy import AfterIdle
    from effactor_interpreters.runtime.system.system import System


@final
class Activations:
    """The active virtual actors of one registry."""

    __slots__ = ("_context", "_idle", "_kinds", "active", "callbacks", "store", "system")

    def __init__(self, system: System, store: RegistryStore | None, idle: AfterIdle | None) -> None:
        self.system: System = system
        self.store: RegistryStore | None = store
        self.active: dict[VirtualId, Activation] = {}  # in the order they began
        # Told when one has left memory.
        self.callbacks: dict[object, Callable[[VirtualId], object]] = {}
        self._idle: AfterIdle | None = idle  # the stop policy of classes that have none
        self._context: Context = copy_context()
        self._kinds: dict[str, type[Actor[Any]]] = {}  # the classes, by what names call them
        if store is not None:
            store.serve(system.public)

    def look(self, where: str, cls: type[Actor[Any]], id_: str, how: SpawnOptions) -> Activation:
        """Return the activation of a class and an id, which is running if there was one.

        *how* are keywords of `spawn`, for its next incarnation.
        """
        name = name_of(where, cls, id_)
        activation = self.active.get(name)
        if activation is None:
            self.system.bind()
            check_here(self.system, where)
            self._kinds[name.kind] = cls
            return Activation(self, name, cls, props(where, how))
        if activation.kind is not cls:
            raise TypeError(
                f"{where}: {name} is already active with another class of the same name; "
                f"deactivate the actor first, or rename the class {cls.__name__}"
            )
        if how:
            activation.how = props(where, how)
        return activation

    def at(self, path: str) -> ConfiguredCell | None:
        """Return the actor of a path, started if need be; None if its class was never used here."""
        try:
            name = VirtualId.at(path)
        except ValueError:
            return None
        kind = self._kinds.get(name.kind)
        return None if kind is None else self.look("ask", kind, name.id, {}).running()

    # ------------------------------------------------------------ what activations ask and tell

    def incarnate(self, activation: Activation) -> ConfiguredCell:
        """Make a cell for an activation; `on_started` has yet to run.

        What the constructor raises is raised.
        """
        # A copy of its own: the props with which cells are plain are recognised by identity.
        how = replace(activation.how)
        name, create = activation.name.path.removeprefix("/"), self.system.create
        cell: Any = self._context.copy().run(create, None, activation.kind, name, how)
        assert isinstance(cell, ConfiguredCell)
        configuration = cell.configuration_made
        if inbox_at_server(cell) is not None:
            close(cell, "cannot use its mailbox")
            stopped(cell)
            raise ValueError(
                f"{activation.name} cannot have the mailbox {configuration.props.mailbox!r}, "
                "because all ids would share its messages; use a MemoryMailbox"
            )
        if configuration.inbox is None:
            # Messages must be in one place, even in a world where they would be under way.
            configuration.inbox = FifoInbox(None, "block")
            cell.configure(configuration)
        if self._idle is not None and configuration.policy is None:
            configuration.policy = policy_of(cell, self._idle)
            if not cell.starting:
                cell.ready_for_mail()
        if self.store is not None:
            cell.cold_state.starting = True
        return cell

    def ended(self, activation: Activation) -> None:
        """Call the callbacks, because an incarnation has ended."""
        for callback in list(self.callbacks.values()):
            try:
                callback(activation.name)
            except Exception:
                self.system.log.exception("a callback of on_deactivate failed")
