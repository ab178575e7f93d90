"""`Store`: the states and replies of persistent actors, in a database.

Invariants:

* `save` may be repeated. If the answer to a commit is lost, the second one loses against the first;
  the actor begins again, and finds its own reply.
* A replica that has lost its lease saves nothing that it loaded under that lease. The message may
  be a step of a run that continues elsewhere, and has undone that step already.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol, final

from effactor_interpreters.storage.transactions import as_key, execute

if TYPE_CHECKING:
    from effactor_interpreters.storage.database import Database
    from effactor_interpreters.storage.transactions import Transaction

PRUNED_AT_ONCE: Final = 5000
"""The most replies that one transaction deletes, so that other writers do not wait for long."""

_LOAD: Final = """
    SELECT version, state, at, message, body
    FROM effactor_actors AS actor
    LEFT JOIN effactor_replies AS reply ON reply.name = actor.name AND reply.id = $2
    WHERE actor.name = $1
"""
_SAVE_STATE: Final = """
    INSERT INTO effactor_actors AS actor (name, version, state) VALUES ($1, $2, $3)
    ON CONFLICT (name) DO UPDATE SET version = $2, state = $3 WHERE actor.version = $2 - 1
    RETURNING 1
"""
_SAVE_REPLY: Final = """
    INSERT INTO effactor_replies (name, id, at, message, body) VALUES ($1, $2, $3, $4, $5)
"""
_PRUNE: Final = """
    DELETE FROM effactor_replies
    WHERE (name, id) IN (SELECT name, id FROM effactor_replies WHERE at <= $1 ORDER BY at LIMIT $2)
    RETURNING 1
"""


class LeaseLost(Exception):
    """A replica has tried to write after the end of its lease."""


class Fence(Protocol):
    """The lease under which a replica performs runs."""

    def check(self, database: Database) -> Transaction[None]:
        """Raise `LeaseLost` if the lease has ended; else keep it until the commit."""
        ...

    async def stop_runs(self) -> None:
        """Learn that the lease has ended, and return when all steps are canceled."""


class StoredReply(NamedTuple):
    """The reply to a message that an actor has handled.

    Attributes:
        id: The id of the message.
        at: When it was handled, in seconds since 1970.
        message: The name of the message's class, a space, and the digest of the message.
        body: The encoded exit of the handler.
    """

    id: str
    at: float
    message: str
    body: str


class StoredActor(NamedTuple):
    """What a store has about an actor and one id of a message.

    Attributes:
        version: How often the actor was saved.
        state: Its encoded state; None if it was never saved.
        reply: The reply to the message with this id; None if there was no such message.
        fences: The leases that this process had when it began to load.
    """

    version: int
    state: str | None
    reply: StoredReply | None
    fences: tuple[Fence, ...] = ()


@final
class Store:
    """Holds the states and replies of persistent actors. All its errors are `StoreFailed`.

    Attributes:
        database: Where.
        path: Names the store in texts. It has no password.
        fences: The leases of the replicas whose steps may reach these actors.
    """

    def __init__(self, database: Database) -> None:
        self.database: Final = database
        self.path: Final = database.path
        self.fences: list[Fence] = []

    async def load(self, name: str, message_id: str) -> StoredActor:
        """Return the state of an actor, and its reply to the message with this id."""
        fences = tuple(self.fences)
        rows = await self.database.read(partial(execute, _LOAD, as_key(name), as_key(message_id)))
        if not rows:
            return StoredActor(0, None, None, fences)
        [[version, state, at, message, body]] = rows
        reply = None if body is None else StoredReply(message_id, at, message, body)
        return StoredActor(version, state, reply, fences)

    async def save(self, name: str, loaded: StoredActor, state: str, reply: StoredReply) -> bool:
        """Store a state and a reply in one transaction, and raise the version by one.

        Returns:
            False if the actor was saved, or a lease has ended, since it was *loaded*. Then nothing
            is stored.
        """

        def save() -> Transaction[bool]:
            for fence in loaded.fences:
                yield from fence.check(self.database)
            key = as_key(name)
            if not (yield from execute(_SAVE_STATE, key, loaded.version + 1, state)):
                return False
            yield from execute(
                _SAVE_REPLY, key, as_key(reply.id), reply.at, reply.message, reply.body
            )
            return True

        try:
            return await self.database.write(save, is_repeatable=True)
        except LeaseLost as lost:
            fence: Fence = lost.args[0]
            await fence.stop_runs()
            return False

    async def prune(self, until: float) -> bool:
        """Delete some of the replies up to this time; return whether there were any."""
        delete = partial(execute, _PRUNE, until, PRUNED_AT_ONCE)
        return bool(await self.database.write(delete, is_one_statement=True, is_repeatable=True))
