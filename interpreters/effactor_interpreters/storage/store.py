"""`Store`: keeps the states and replies of persistent actors in a database.

Invariants:

* `save` is safe to retry. If a commit's confirmation is lost, the retry fails its version check.
  The actor then starts over, and finds the reply that it has already stored.
* A replica that has lost its lease saves nothing that it loaded under that lease. The message may
  be a step of a run that has moved to another replica, which may already have undone that step.
* The handlers' outgoing messages are stored if and only if their replies are.
* `prune` keeps the reply to a message that is still in the outbox, and so may be delivered again.
"""

from __future__ import annotations

import json
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol, final

from effactor_interpreters.storage import outbox
from effactor_interpreters.storage.transactions import as_key, execute, execute_many

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from effactor_interpreters.storage.database import Database
    from effactor_interpreters.storage.transactions import Row, Transaction

PRUNE_BATCH_SIZE: Final = 5000
"""The most replies that one transaction deletes, so that other writers do not wait for long."""

# We execute this for each message id, in one round trip, and ask for the state only once ($3). With
# a list of ids, Postgres may read all replies of a busy actor, because the average actor has few.
_LOAD: Final = """
    SELECT version, CASE WHEN $3 THEN state END, reply.id, at, message, body
    FROM effactor_actors AS actor
    LEFT JOIN effactor_replies AS reply ON reply.name = actor.name AND reply.id = $2
    WHERE actor.name = $1
"""
_CREATE: Final = """
    INSERT INTO effactor_actors (name, version, state, kind, id, whole_id)
    VALUES ($1, 1, $2, $3, $4, $5) ON CONFLICT (name) DO NOTHING RETURNING 1
"""
_SAVE_STATE: Final = """
    UPDATE effactor_actors SET version = version + 1, state = $3
    WHERE name = $1 AND version = $2 RETURNING 1
"""
_RAISE_VERSION: Final = """
    UPDATE effactor_actors SET version = version + 1 WHERE name = $1 AND version = $2 RETURNING 1
"""
_SAVE_REPLY: Final = """
    INSERT INTO effactor_replies (name, id, at, message, body) VALUES ($1, $2, $3, $4, $5)
"""
_PRUNE: Final = """
    DELETE FROM effactor_replies WHERE (name, id) IN (
        SELECT name, id FROM effactor_replies AS reply
        WHERE at <= $1
            AND NOT EXISTS (SELECT 1 FROM effactor_outbox WHERE id = reply.id {FOR_EACH_ROW})
        ORDER BY at LIMIT $2
    )
    RETURNING 1
"""
_IDS: Final = """
    SELECT id, min(whole_id) FROM effactor_actors
    WHERE kind = $1 AND id > $2 GROUP BY id ORDER BY id LIMIT $3
"""


class LeaseLost(Exception):
    """A replica tried to write after its lease had expired."""


class Fence(Protocol):
    """Blocks a replica's writes once its lease on durable runs has expired."""

    def check(self, database: Database) -> Transaction[None]:
        """Raise `LeaseLost` if the lease has expired. Otherwise hold the lease until the commit."""
        ...

    async def stop_runs(self) -> None:
        """Cancel the replica's steps because its lease was lost, and wait for them to end."""


class StoredReply(NamedTuple):
    """The reply to a message that an actor has handled.

    Attributes:
        id: The id of the message.
        at: When it was handled, in seconds since 1970.
        message: The name of the message's class, a space, and the digest of the message.
        body: The handler's encoded result or exception.
    """

    id: str
    at: float
    message: str
    body: str


class StoredName(NamedTuple):
    """The name under which an actor is stored.

    Attributes:
        kind: The persistent name of its class.
        id: Its virtual id, or its path without the first slash.
        text: The kind and the id combined into a unique string.
    """

    kind: str
    id: str
    text: str


class StoredActor(NamedTuple):
    """The result of `Store.load`: an actor's state, and any stored replies that were requested.

    Attributes:
        version: How many times the actor has been saved.
        state: Its encoded state; None if it was never saved.
        replies: The replies to the requested messages that were already handled, by message id.
        fences: The process's leases at the start of the load. An expired lease blocks writes.
    """

    version: int
    state: str | None
    replies: Mapping[str, StoredReply]
    fences: tuple[Fence, ...] = ()


class ActorCommit(NamedTuple):
    """What one transaction stores after an actor has handled a batch of messages.

    Attributes:
        state: The actor's encoded state after the last message.
        replies: The reply to each message; never empty.
        entries: The outgoing messages that the handlers sent, for the outbox.
        lease: The delivery lease for any outbox channels that these entries create.
    """

    state: str
    replies: Sequence[StoredReply]
    entries: Sequence[outbox.NewEntry] = ()
    lease: outbox.ChannelLease | None = None


@final
class Store:
    """Holds the states and replies of persistent actors. All its errors are `StoreFailed`.

    Attributes:
        database: The underlying database.
        path: Identifies the store in error and log messages. It never contains a password.
        fences: The leases of the replicas whose steps may reach these actors.
    """

    def __init__(self, database: Database) -> None:
        self.database: Final = database
        self.path: Final = database.path
        self.fences: list[Fence] = []

    async def load(self, name: StoredName, message_ids: Sequence[str]) -> StoredActor:
        """Return the state of an actor, and its replies to the messages with these ids."""
        fences = tuple(self.fences)
        # Migrations normally run when the actor system is entered with `async with`. Run them here
        # too, because a system can be used without that.
        await self.database.migrate()
        ids = {as_key(message_id): message_id for message_id in message_ids}
        rows = await self.database.read(partial(_load, as_key(name.text), list(ids)))
        if not rows:
            return StoredActor(0, None, {}, fences)
        replies = {
            ids[key]: StoredReply(ids[key], at, message, body)
            for _version, _state, key, at, message, body in rows
            if key is not None
        }
        version, state, *_reply = rows[0]
        return StoredActor(version, state, replies, fences)

    async def save(
        self, name: StoredName, loaded: StoredActor, commit: ActorCommit
    ) -> list[outbox.HeldChannel] | None:
        """Store *commit* in one transaction, and increment the actor's version.

        Returns:
            The new outbox channels, whose messages the caller must deliver. None if nothing was
            stored, because someone else has saved the actor or our lease has expired since it was
            *loaded*.
        """
        key = as_key(name.text)
        rows = [(key, as_key(each.id), each.at, each.message, each.body) for each in commit.replies]

        def save() -> Transaction[list[outbox.HeldChannel] | None]:
            for fence in loaded.fences:
                yield from fence.check(self.database)
            if not (yield from _save_state(name, loaded, commit.state)):
                return None
            yield from execute_many(_SAVE_REPLY, rows)
            if commit.lease is None:
                return []
            now = commit.replies[-1].at
            version = loaded.version + 1
            return (yield from outbox.add(key, version, commit.entries, commit.lease, now))

        try:
            return await self.database.write(save, is_repeatable=True)
        except LeaseLost as lost:
            fence: Fence = lost.args[0]
            await fence.stop_runs()
            return None

    async def ids(self, kind: str, after: str, limit: int) -> list[str]:
        """Return one page of the ids of a class's stored actors, starting after *after*."""
        rows = await self.database.read(partial(execute, _IDS, as_key(kind), as_key(after), limit))
        return [key if whole is None else json.loads(whole) for key, whole in rows]

    async def prune(self, until: float) -> bool:
        """Delete one batch of replies stored at or before *until*.

        Return False if there were none.
        """
        delete = partial(execute, _PRUNE, until, PRUNE_BATCH_SIZE)
        return bool(await self.database.write(delete, is_one_statement=True, is_repeatable=True))


def _load(name: str, message_ids: Sequence[str]) -> Transaction[Sequence[Row]]:
    """Return a row of `_LOAD` for each message id, or none if the actor was never saved.

    Later rows may see a commit that the first has not seen. That is safe: their replies are valid,
    and the version in the first row makes our next `save` fail.
    """
    ids: Sequence[str | None] = [*message_ids] or [None]
    lookups = [(name, message_id, index == 0) for index, message_id in enumerate(ids)]
    rows = yield from execute_many(_LOAD, lookups)
    # If the actor was created between two lookups, the row with its state is missing.
    return rows if len(rows) == len(lookups) else []


def _save_state(name: StoredName, loaded: StoredActor, state: str) -> Transaction[bool]:
    """Increment the version, and write the state if it changed. Return False on a conflict."""
    key = as_key(name.text)
    if loaded.version == 0:
        id_key = as_key(name.id)
        whole_id = None if id_key == name.id else json.dumps(name.id)
        rows = yield from execute(_CREATE, key, state, as_key(name.kind), id_key, whole_id)
    elif state == loaded.state:
        rows = yield from execute(_RAISE_VERSION, key, loaded.version)
    else:
        rows = yield from execute(_SAVE_STATE, key, loaded.version, state)
    return bool(rows)
