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
from effactor_interpreters.runtime.actors.activation import Activation, activations_of, forward
from effactor_interpreters.runtime.lifecycle.stop_requests import stop_cell
from effactor_interpreters.runtime.state.envelope import reply_or_delivery
from effactor_interpreters.runtime.state.replies import handler_failed
from effactor_interpreters.runtime.system.actor_system import ActorSystem, system_of
from effactor_interpreters.runtime.topics.part import topics_of

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.envelope import MessageEnvelope

_CLAIMS_PER_CALL: Final = 1000
"""How many claims are made again in one call, during which the server does nothing else."""

_SHUTTING_DOWN: Final = "cannot start, because the system is shutting down"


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
        broker = topics_of(system_of(system)).broker
        if not isinstance(broker, RedisBroker):
            raise TypeError(
                f"RedisRegistryStore: the broker of {quoted(system)} does not connect other "
                "processes; write ActorSystem(..., broker=RedisBroker(...))"
            )
        session = broker.session
        self._system = system_of(system)
        self._remote = RemoteActors.of(broker)
        self._session = session
        self._claims_key = f"{session.prefix}virtual:{system.name}"
        server = session.address.partition("/")[0] or "localhost"
        self._root = f"redis://{server}/{system.name}"
        # Not in `__init__`: a forked child that uses this store must not get its parent's state.
        self._held_keys: dict[str, None] = {}  # the keys of the actors that are active here
        self._waiting: dict[VirtualId, list[MessageEnvelope]] = {}  # for the result of a claim
        self._cursor = b"0"  # where the search for claims of dead processes continues
        activations_of(self._system).make_proxy = self._new_proxy
        session.presence.expirations.append(lambda: self._lose(list(self._held_keys)))
        session.renewals.append(self._claim_again)
        session.reconnections.append(self._claim_again)
        session.beats.extend((self._sweep, self._check))
        session.repeated[self._claims_key] = "keep", self._claims_key, session.milliseconds

    # ------------------------------------------------------------ claims

    def _claim_command(self, key: str) -> tuple[object, ...]:
        return "claim", self._system.name, key, self._session.milliseconds

    async def _claim(self, key: str) -> str:
        """Claim an actor; return the process that has it, or "" for this one."""
        session = self._session

        def read(results: list[bytes]) -> str:
            holder = results[0].decode()
            if not holder and session.presence.is_valid:
                self._held_keys[key] = None  # at once, so that the end of the lease cannot miss it
            return holder

        try:
            async with asyncio.timeout(session.session_timeout):
                while key not in self._held_keys:
                    holder = await session.call(self._claim_command(key), read=read)
                    if holder:
                        return str(holder)
                    if key not in self._held_keys:  # wait until the lease is renewed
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
        other_process = await self._claim(key)
        if other_process:
            raise ActiveElsewhere(f"{self._root}{_path(key)}")

    @override
    def holds(self, key: str) -> bool:
        """Tell whether no other process can have started the actor."""
        return key in self._held_keys and self._session.presence.is_valid

    @override
    async def delete(self, key: str) -> None:
        """Forget a key, unless another process has the actor by now."""
        self._held_keys.pop(key, None)
        session = self._session
        session.send(("release", self._claims_key, key))
        if session.presence.is_valid:  # else the server cannot be reached now
            with suppress(TimeoutError):
                async with asyncio.timeout(session.session_timeout):
                    await session.call()  # calls keep their order, so this waits for the release

    @override
    async def list_all(self) -> list[str]:
        """List the keys of all living processes."""
        get_claims = ("HGETALL", self._claims_key)
        get_processes = ("processes_of", self._system.name)
        claims, living = await self._session.call(get_claims, get_processes)
        return [key.decode() for key, process in pairs(claims) if process in living]

    def _claim_again(self) -> None:
        def read(keys: list[str], holders: list[bytes]) -> None:
            self._lose([key for key, holder in zip(keys, holders, strict=True) if holder])

        held = list(self._held_keys)
        for start in range(0, len(held), _CLAIMS_PER_CALL):
            keys = held[start : start + _CLAIMS_PER_CALL]
            self._session.send(*map(self._claim_command, keys), read=partial(read, keys))

    def _check(self) -> None:
        """Check one claim. A server that evicts keys loses the whole hash, or nothing of it."""

        def read(holders: list[bytes | None]) -> None:
            if holders != [self._session.process.encode()]:
                self._claim_again()

        if self._held_keys:
            oldest = next(iter(self._held_keys))
            self._session.send(("HGET", self._claims_key, oldest), read=read)

    def _lose(self, keys: list[str]) -> None:
        """Stop actors that another process has, or may have."""
        keys = [key for key in keys if key in self._held_keys]
        if keys:
            text = (
                "this process has lost contact with Redis at %s, so other processes may run its "
                "virtual actors; they stop here without on_stopped (%d)"
            )
            self._system.log.warning(text, self._session.address, len(keys))
        for key in keys:
            del self._held_keys[key]
            cell = self._system.cells.get(_path(key))
            if cell is not None:
                if cell.extras.in_last_hooks:
                    cell.cancel()  # a stop would let `on_stopped` finish
                stop_cell(cell, "now")

    def _sweep(self) -> None:
        """Delete the claims of dead processes among the next ones; continue if there were some."""

        def read(results: list[Any]) -> None:
            self._cursor, has_deleted = results[0]
            if has_deleted and not self._system.closing:
                self._sweep()

        self._session.send(("sweep", self._claims_key, self._cursor), read=read)

    # ------------------------------------------------------------ messages

    def _new_proxy(self, activation: Activation) -> RemoteCell:
        """Return the proxy that takes the messages of an actor that is not active here."""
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
        process = await self._claim(key)
        if process or not self._system.closing or _path(key) in self._system.cells:
            return process
        # This process is shutting down, so it chooses another one.
        await self.delete(key)
        (living,) = await self._session.call(("processes_of", self._system.name))
        closing = {self._session.process, *self._remote.pending.closing_processes}
        candidates = {str(name.decode()) for name in living} - closing
        return min(candidates, default="")

    async def _search(self, activation: Activation) -> None:
        """Find the process of an actor, and give it the messages that wait."""
        name = activation.name
        system = self._system
        process = ""
        error: Exception | None = None
        try:
            process = await self._find(name.key)
        except Exception as caught:
            error = caught
        except asyncio.CancelledError:  # the session ends
            error = ActorStopped(name.path, None, _SHUTTING_DOWN)
        waiting = self._waiting.pop(name)
        active = activations_of(system).active.get(name)
        is_claimed_here = not process and error is None
        if is_claimed_here and active is None and not system.closing:
            activation.start(waiting)
            if name not in activations_of(system).active:  # its constructor has failed
                await self.delete(name.key)
            return
        for envelope in waiting:
            reply = reply_or_delivery(envelope)
            # A shutdown does not wait for an ask whose sender is no actor of this system, so that
            # is not passed on. If another process has sent it, the error hands it back.
            is_from_outside = envelope.reply is not None and envelope.sender_cell is None
            is_late = system.closing and is_from_outside
            if reply.done():
                continue
            if error is not None:
                handler_failed(reply, error)
            elif process and not is_late:
                self._remote.send(envelope, process, partial(self._send, activation, envelope))
            elif active is not None:
                forward(active.cell, envelope)
            else:
                path = envelope.cell.full_path
                reply.set_exception(ActorStopped(path, envelope.message, _SHUTTING_DOWN))


def _path(key: str) -> str:
    return VirtualId(*key.split("/", 1)).path
