"""`ActorSystem.delete_state`: removes a persistent actor from its store.

The deletion takes the actor's lease like any copy of the actor, so it need not start the actor. The
copies learn of it at their next message.

Invariants:

* It does not hold the lease while it waits for the actor's messages to be delivered, because their
  receivers may need the actor.
* Each call has a time limit. The actor may be waiting for the caller, and we cannot see that if the
  wait leads through a task or another replica.
"""

import asyncio
from contextlib import suppress
from typing import Any, Final

from effactor._internal.arguments import check_type
from effactor.actors._actor import Actor
from effactor.actors._errors import ActorStopped, AskTimeout
from effactor.actors._ref import ActorRef
from effactor.actors._virtual import Address, VirtualId
from effactor_interpreters.runtime.actors.finding import known_cell
from effactor_interpreters.runtime.actors.virtual_actors import activations_of
from effactor_interpreters.runtime.persistence import leases
from effactor_interpreters.runtime.persistence.persistent_classes import require_store, stored_name
from effactor_interpreters.runtime.persistence.service_check import service_check_of
from effactor_interpreters.runtime.state.envelope import Question
from effactor_interpreters.runtime.state.held_sends import held_sends
from effactor_interpreters.runtime.state.loop_checks import check_on_loop
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.state.system_messages import BetweenMessages
from effactor_interpreters.storage.errors import StoreFailed
from effactor_interpreters.storage.store import Deletion, Store, StoredName

DELIVERY_TIMEOUT: Final = 5.0
"""For how many seconds a deletion waits until the actor's own messages are delivered."""
_FIRST_PAUSE: Final = 0.01
_LONGEST_PAUSE: Final = 0.5

_AFTER_EARLIER_MESSAGES: Final = BetweenMessages("delete_state", lambda cell: cell.finish(None))


async def delete_state(system: System, ref: ActorRef[Any]) -> None:
    """Implement `ActorSystem.delete_state`."""
    check_type("delete_state", "ref", ref, ActorRef, 'an ActorRef, such as virtual(Device, "pump")')
    system.bind()
    check_on_loop(system, "delete_state")
    store = require_store("delete_state", system)
    cls, name = _class_and_name_of(system, ref)
    sends = held_sends(system)
    caller = system.current_cell() if sends is None else sends.sender
    if caller is not None and caller.ref.path == ref.path:
        raise RuntimeError(
            f"delete_state: {caller.full_path} cannot delete itself with system.delete_state, "
            "which waits for its handler; write `self.context.delete_state()` in a handler, which "
            "deletes the state and the timers with that handler's commit"
        )
    await service_check_of(system).check_class(store, cls)
    limit = leases.LONGEST_NESTED_WAIT
    try:
        async with asyncio.timeout(limit):
            await _delete(system, ref.path, store, name)
    except TimeoutError:
        awaited = "the caller of delete_state" if caller is None else caller.full_path
        reason = (
            f"it may be waiting for {awaited}; replace that ask with a tell, or call delete_state "
            "again if the actor is only busy"
        )
        raise AskTimeout(f"/{system.name}{ref.path}", "delete_state", limit, reason) from None


def _class_and_name_of(system: System, ref: ActorRef[Any]) -> tuple[type[Actor[Any]], StoredName]:
    """Find an actor's class and stored name without starting it. Raise if it is not persistent."""
    bound = ref._binding
    cell = None if type(bound) is Address else known_cell(system, ref)
    cls = None
    if type(bound) is Address:
        cls = bound.cls
    elif cell is not None:
        configuration = cell.configuration
        if configuration is not None and configuration.persistence is not None:
            return type(cell.actor), configuration.persistence.name
        cls = type(cell.actor)
    else:
        with suppress(ValueError):
            cls = activations_of(system).kinds.get(VirtualId.at(ref.path).kind)
    if cls is None:
        raise ValueError(
            f"delete_state: the class of {ref.path} is not known here; pass virtual(Class, id), "
            "or the ref that spawn has returned"
        )
    if not cls.__effactor_persistent__:
        raise TypeError(
            f"delete_state: {ref.path} has no stored state, because {cls.__name__} is not "
            "persistent; to discard its memory, write `await ref.stop()`"
        )
    return cls, stored_name(cls.__effactor_persistent__, ref.path, None)


async def _delete(system: System, path: str, store: Store, name: StoredName) -> None:
    await _wait_for_earlier_messages(system, path)
    waited = 0.0
    while await _try_to_delete(system, store, name) is not Deletion.DONE:
        if waited >= DELIVERY_TIMEOUT:
            raise StoreFailed(
                store.path,
                f"{name.text} is not deleted, because messages that it has sent are not delivered "
                f"after {DELIVERY_TIMEOUT:g} s; see `effactor outbox list`, and retry or discard "
                "them",
            )
        pause = min(max(waited, _FIRST_PAUSE), _LONGEST_PAUSE)
        await asyncio.sleep(pause)
        waited += pause


async def _wait_for_earlier_messages(system: System, path: str) -> None:
    """Wait for the mailbox of this process's copy, or an earlier tell would store it again."""
    while (cell := system.cells.get(path)) is not None:
        reply = system.loop.create_future()
        system.world.deliver(cell, Question((_AFTER_EARLIER_MESSAGES, reply)))
        with suppress(ActorStopped):
            await reply
            return
        await cell.ref.join()  # a virtual actor then starts again for its remaining messages


async def _try_to_delete(system: System, store: Store, name: StoredName) -> Deletion:
    own_leases = leases.leases_of(system)
    lease = own_leases.new_lease(store, name, None)
    await own_leases.take(lease, (), lambda: True)
    try:
        result = await store.delete(lease.terms)
    except Exception, asyncio.CancelledError:
        own_leases.abandon(lease)
        raise
    if result is Deletion.DONE:
        own_leases.on_released(lease, is_wanted=True)
    else:
        await own_leases.release(lease)
    return result
