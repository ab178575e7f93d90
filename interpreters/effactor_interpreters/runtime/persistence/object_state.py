"""`ObjectState`: keeps a persistent actor's instance in sync with its serialized state.

Encoding and decoding cost several times as much as JSON, and most messages change nothing. But a
handler may change its state in place, so neither identity nor `==` shows a change. A `Snapshot`
does, in a fraction of the time.

Invariants:

* A state that has no snapshot, because a part hides its content, is encoded and decoded for each
  message.
* Between two messages, the state shares no mutable object with a message or a reply. A snapshot
  cannot see such an object, because its content may be equal and `save_state` may return a copy.
  So we look for the parts of the handled message in the instance itself. We do not see the
  messages that the handler exchanges with other actors, so after those we always reload.
"""

from typing import TYPE_CHECKING, Final, final

from effactor.actors._actor import Actor
from effactor_interpreters.storage.values import Snapshot, Values, shares_mutable_part

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.cell import Cell

_LOAD_STATE_ERROR_MARK: Final = "__effactor_of_load_state__"
"""The name of an attribute that marks an exception as raised while loading an actor's state.
`ObjectState` sets it, and durable runs check it with `is_load_state_error`.
"""


def is_load_state_error(error: object) -> bool:
    """Return whether *error* was raised while loading an actor's stored state."""
    return isinstance(error, Exception) and _LOAD_STATE_ERROR_MARK in vars(error)


@final
class ObjectState:
    """Tracks the state that an actor's instance should have between messages.

    Attributes:
        text: The serialized state. For a new actor it is None until the first message.
    """

    def __init__(self, cell: Cell, values: Values) -> None:
        self.text: str | None = None
        self._cell = cell
        self._values = values
        # The instance's state when it last matched `text`.
        self._snapshot: Snapshot | None = None

    async def become(self, stored: str | None) -> None:
        """Bring the instance to the state *stored*, or to its initial state if *stored* is None."""
        if stored is not None and stored != self.text:
            self.text = stored
        elif self.text is None:
            self.text = self._values.dumps(await self._saved())
        elif self._snapshot is not None and self._snapshot.matches(await self._saved()):
            return
        await self.reset()
        self._snapshot = self._values.snapshot(await self._saved())

    async def accept_changes(self, message: object, *, has_exchanged_objects: bool) -> None:
        """Serialize the state again if a handler may have changed it. May raise `Unencodable`.

        Args:
            message: What the handler has received.
            has_exchanged_objects: Whether it has sent or received others, without encoding them.
        """
        state = await self._saved()
        if not _matches(self._snapshot, state):
            self.text = self._values.dumps(state)
        elif not (has_exchanged_objects or shares_mutable_part(self._cell.actor, message)):
            return
        # Reload the state, as a restart would, so that it shares no objects with any message.
        await self.reset()
        self._snapshot = self._values.snapshot(await self._saved())

    async def refuse_changes_of_hooks(self) -> None:
        """Reload a stored state after the hooks of a start, and raise if that undoes a change.

        Rejected: storing the change. The hooks run without the lease, once for each replica, and
        one that only means to initialize an attribute would erase the state.
        """
        cls = type(self._cell.actor)
        has_hooks = cls.on_started is not Actor.on_started or cls.on_restart is not Actor.on_restart
        if self.text is None or not has_hooks:
            return
        state = await self._saved()
        text_after_hooks = self._values.dumps(state)
        after_hooks = self._values.snapshot(state)
        await self.reset()
        state = await self._saved()
        reloaded_text = self._values.dumps(state)
        self._snapshot = reloaded = self._values.snapshot(state)
        if text_after_hooks == reloaded_text:
            return
        hooks_keep_state = _matches(after_hooks, state)
        # A state may differ at each load, as a timestamp does, and so may the text of an encrypting
        # codec. So we trust only a comparison that finds two loads equal.
        await self.reset()
        state = await self._saved()
        snapshots_show_change = _matches(reloaded, state) and not hooks_keep_state
        if self._values.dumps(state) != reloaded_text and not snapshots_show_change:
            return
        error = RuntimeError(
            f"on_started or on_restart of {self._cell.full_path} has changed the saved state, and "
            "only the changes of a handler are saved; set initial values in __init__, convert an "
            "old state in load_state, and make other changes in a handler"
        )
        vars(error)[_LOAD_STATE_ERROR_MARK] = True
        raise error

    async def reset(self) -> None:
        """Reload the instance from `text`, which undoes any later changes."""
        self._snapshot = None
        if self.text is None:
            return
        try:
            await self._cell.finish(self._cell.actor.load_state(self._values.loads(self.text)))
        except Exception as error:
            vars(error)[_LOAD_STATE_ERROR_MARK] = True
            raise

    async def _saved(self) -> object:
        return await self._cell.finish(self._cell.actor.save_state())


def _matches(snapshot: Snapshot | None, state: object) -> bool:
    return snapshot is not None and snapshot.matches(state)
