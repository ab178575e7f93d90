"""`RedisRegistryStore`: one instance of a virtual actor, except for a moment around a failure.

A hash at the server names the process of each active actor. Such a claim counts while the process
has its inbox and its system. A message to an actor that is not active here waits while the actor is
claimed; then the actor is constructed here, or the message goes to the process that has it.

* A process that shuts down gives messages back to their senders when the actor has stopped, and
  sends those that are its own to another process.
* An instance is the owner while its key is held and the lease of the process lasts. The lease is
  checked when it matters: after a pause, its timer need not be the first to fire.
* The server may have lost claims, so they are made again after each reconnection.

Rejected: remembering which process has an actor. It would save a round trip, but each process that
has ever had the actor would pass its messages on.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, Final, final

from typing_extensions import override

from effactor._quoting import quoted
from effactor.actors._virtual import RegistryStore, VirtualId
from effactor.errors import ActiveElsewhere, ActorStopped
from effactor_interpreters.brokers.redis.broker import RedisBroker
from effactor_interpreters.brokers.redis.client import pairs
from effactor_interpreters.remote.actors import RemoteActors
from effactor_interpreters.remote.cells import RemoteCell
from effactor_interpreters.runtime.messages.replies import handler_failed
from effactor_interpreters.runtime.system.actor_system import ActorSystem, system_of
from effactor_interpreters.runtime.virtual.activation import Activation, forward

if TYPE_CHECKING:
    from effactor_interpreters.runtime.messages.envelope import MessageEnvelope

_AT_ONCE: Final = 1000
"""How many claims are made again in one call, during which the server does nothing else."""

_LATE: Final = "cannot start, because the system is shutting down"


@final
class RedisRegistryStore(RegistryStore):
    """Stores in Redis which virtual actors are active, and in which process.

    The processes need systems of the same name, each with a `RedisBroker` of the same server, and
    `VirtualActorRegistry(system, store=RedisRegistryStore())`. An actor starts in the process that
    needs it first, and the other processes send its messages there. If this process is dead, the
    next message starts the actor in another process. A process counts as dead if it had no contact
    with the server for the broker's `session_timeout`. If it is still running, it stops its virtual
    actors at that time, without `on_stopped`.

    Redis replicates asynchronously. So around a failure, an actor can run twice for a moment. Keep
    state that must be right in a persistent actor, whose store refuses the late writer.
    """

    is_exclusive = True

    @override
    def serve(self, system: ActorSystem) -> None:
        broker = system_of(system).topics.broker
        if not isinstance(broker, RedisBroker):
            raise TypeError(
                f"RedisRegistryStore: the broker of {quoted(system)} does not connect other "
                "processes; write ActorSystem(..., broker=RedisBroker(...))"
            )
        self._system, self._remote = system_of(system), RemoteActors.of(broker)
        self._session = session = broker.session
        self._name = f"{session.prefix}virtual:{system.name}"
        self._root = f"redis://{session.address.partition('/')[0] or 'localhost'}/{system.name}"
        # Here and not in `__init__`: the child of a fork has nothing of its parent.
        self._held: dict[str, None] = {}  # the keys of the actors that are active here
        self._waiting: dict[VirtualId, list[MessageEnvelope]] = {}  # for the result of a claim
        self._cursor = b"0"  # where the search for claims of dead processes goes on
        self._system.activations.stand_in = self._stand_in
        session.presence.expirations.append(lambda: self._lose(list(self._held)))
        session.renewals.append(self._claim_again)
        session.reconnections.append(self._claim_again)
        session.beats.extend((self._sweep, self._check))
        session.repeated[self._name] = "keep", self._name, session.milliseconds

    # ------------------------------------------------------------ claims

    def _claim(self, key: str) -> tuple[Any, ...]:
        return "claim", self._system.name, key, self._session.milliseconds

    async def _holder(self, key: str) -> str:
        """Claim an actor; return the process that has it, or "" for this one."""
        session = self._session

        def read(results: list[bytes]) -> str:
            if not results[0] and session.presence.is_valid:
                self._held[key] = None  # at once, so that the end of the lease cannot miss it
            return results[0].decode()

        try:
            async with asyncio.timeout(session.session_timeout):
                while key not in self._held:
                    if holder := await session.call(self._claim(key), read=read):
                        return str(holder)
                    if key not in self._held:  # until the server has heard of this process again
                        await asyncio.sleep(session.session_timeout / 10)
        except TimeoutError:
            raise ConnectionError(
                f"cannot reach Redis at {session.address}, so {_path(key)} cannot start"
            ) from None
        return ""

    @override
    async def put(self, key: str) -> None:
        """Keep a key for this process.

        Raises:
            ActiveElsewhere: If another process has the actor.
            ConnectionError: If the server cannot be reached for the broker's `session_timeout`.
        """
        if await self._holder(key):
            raise ActiveElsewhere(f"{self._root}{_path(key)}")

    @override
    def holds(self, key: str) -> bool:
        """Tell whether no other process can have started the actor."""
        return key in self._held and self._session.presence.is_valid

    @override
    async def delete(self, key: str) -> None:
        """Forget a key, unless another process has the actor by now."""
        self._held.pop(key, None)
        session = self._session
        session.send(("release", self._name, key))
        if session.presence.is_valid:  # else the server cannot be reached now
            with suppress(TimeoutError):
                async with asyncio.timeout(session.session_timeout):
                    await session.call()  # and so the call before

    @override
    async def list_all(self) -> list[str]:
        """List the keys of all living processes."""
        commands = ("HGETALL", self._name), ("processes_of", self._system.name)
        found, living = await self._session.call(*commands)
        return [key.decode() for key, process in pairs(found) if process in living]

    def _claim_again(self) -> None:
        def read(keys: list[str], holders: list[bytes]) -> None:
            self._lose([key for key, by in zip(keys, holders, strict=True) if by])

        held = list(self._held)
        for keys in (held[at : at + _AT_ONCE] for at in range(0, len(held), _AT_ONCE)):
            self._session.send(*map(self._claim, keys), read=partial(read, keys))

    def _check(self) -> None:
        """Look at the oldest claim: a server that evicts keys can lose the hash, and no more."""

        def read(holders: list[bytes | None]) -> None:
            if holders != [self._session.process.encode()]:
                self._claim_again()

        if self._held:
            self._session.send(("HGET", self._name, next(iter(self._held))), read=read)

    def _lose(self, keys: list[str]) -> None:
        """Stop actors that another process has, or may have."""
        if keys := [key for key in keys if key in self._held]:
            text = (
                "this process has lost contact with Redis at %s, so other processes may run its "
                "virtual actors; they stop here without on_stopped (%d)"
            )
            self._system.log.warning(text, self._session.address, len(keys))
        for key in keys:
            del self._held[key]
            if (cell := self._system.cells.get(_path(key))) is not None:
                if cell.cold_state.in_last_hooks:
                    cell.cancel()  # which a stop does not do
                self._system.stop_cell(cell, "now")

    def _sweep(self) -> None:
        """Delete the claims of dead processes among the next ones; go on if there were some."""

        def read(results: list[Any]) -> None:
            self._cursor, has_deleted = results[0]
            if has_deleted and not self._system.closing:
                self._sweep()

        self._session.send(("sweep", self._name, self._cursor), read=read)

    # ------------------------------------------------------------ messages

    def _stand_in(self, activation: Activation) -> RemoteCell:
        """Return what takes the messages of an actor that is not active here."""
        path = f"{self._root}{activation.name.path}"
        return RemoteCell(partial(self._send, activation), self._system, path, activation.kind)

    def _send(self, activation: Activation, envelope: MessageEnvelope) -> None:
        if activation.name not in self._waiting:
            search = asyncio.create_task(self._search(activation), name=f"claim {activation.name}")
            self._remote.searches.add(search)
            search.add_done_callback(self._remote.searches.discard)
        self._waiting.setdefault(activation.name, []).append(envelope)

    async def _find(self, key: str) -> str:
        """Return the process in which an actor is to run; "" if no other one has it or can."""
        process = await self._holder(key)
        if process or not self._system.closing or _path(key) in self._system.cells:
            return process
        await self.delete(key)
        (living,) = await self._session.call(("processes_of", self._system.name))
        closing = {self._session.process, *self._remote.pending.closing}
        return min({str(each.decode()) for each in living} - closing, default="")

    async def _search(self, activation: Activation) -> None:
        """Find the process of an actor, and give it the messages that wait."""
        name, system = activation.name, self._system
        process, error = "", None
        try:
            process = await self._find(name.key)
        except Exception as caught:
            error = caught
        except asyncio.CancelledError:  # the session ends
            error = ActorStopped(name.path, None, _LATE)
        waiting, active = self._waiting.pop(name), system.activations.active.get(name)
        if not (process or error or active or system.closing):
            activation.start(waiting)
            if name not in system.activations.active:  # its constructor has failed
                await self.delete(name.key)
            return
        for envelope in waiting:
            reply = envelope.under_way if envelope.reply is None else envelope.reply
            # The shutdown does not wait for an ask from outside. One of another process goes back.
            is_late = system.closing and envelope.reply is not None and envelope.sender_cell is None
            if reply.done():
                continue
            if error is not None:
                handler_failed(reply, error)
            elif process and not is_late:
                self._remote.send(envelope, process, partial(self._send, activation, envelope))
            elif active is not None:
                forward(active.cell, envelope)
            else:
                reply.set_exception(ActorStopped(envelope.cell.full_path, envelope.message, _LATE))


def _path(key: str) -> str:
    return VirtualId(*key.split("/", 1)).path
