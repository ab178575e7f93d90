"""Find the actor system to use when the calling code does not name one.

`async for item in stream` uses the running handler's system, or the system of the innermost
`async with`. Any system would produce the same items.

For a virtual actor's ref the choice matters, because each system has its own actor with its own
state. Invariant: we use that ref only if the system is unambiguous. We try the system of the
current handler or step, then the single enclosing `async with`, then the only open system on this
event loop. A thread whose event loop has no system, or that has no event loop, can only use
`tell_threadsafe` and `ask_threadsafe`. They use the only open system of the process.
"""

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, Final, cast
from weakref import WeakKeyDictionary

from effactor._internal.quoting import quoted
from effactor._steps.scopes import PROGRAM_BODY, current_scope
from effactor.actors._errors import UnboundRef
from effactor.actors._ref import ActorRef, Binding
from effactor.actors._virtual import Address, VirtualId
from effactor_interpreters.runtime.actors.finding import (
    MissingActor,
    binding_for,
    no_actor_error,
    receiver,
)
from effactor_interpreters.runtime.actors.virtual_actors import activations_of
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.owning_systems import ENTERED_SYSTEM, OWNING_SYSTEMS
from effactor_interpreters.runtime.state.parts import Part
from effactor_interpreters.runtime.state.system import System
from effactor_interpreters.runtime.threads import loop_thread
from effactor_interpreters.runtime.threads.from_threads import VirtualReceiver
from effactor_interpreters.runtime.turns.current_task import running_loop

_ALL_SYSTEMS: Final[WeakKeyDictionary[System, None]] = WeakKeyDictionary()

_FROM_ANY_THREAD: Final = frozenset({"tell_threadsafe", "ask_threadsafe"})


@dataclass
class _Entered(Part):
    """Remembers which systems were current before this system was entered."""

    outer: System | None
    outer_owners: tuple[System, ...]
    is_default: bool
    replacement: System | None = None  # the system to use instead; set by `replace_default`


def current_system(where: str) -> System:
    """Return the current system. *where* is the calling function's name, for error messages."""
    task = cast("object", asyncio.current_task())
    system = task.system if isinstance(task, Cell) else ENTERED_SYSTEM.get()
    if system is None:
        raise RuntimeError(
            f'{where}: there is no current actor system; write the loop inside of "async with '
            'ActorSystem()", or write "async for item in system.items(stream)"'
        )
    # `replace_default` may have replaced this system since our task copied its context variables.
    # If so, use the replacement.
    while (entered := system.parts.find(_Entered)) and entered.replacement is not None:
        system = entered.replacement
    return system


def enter_system(system: System, *, is_default: bool = False) -> None:
    """Attach a system to the running loop, and make it the current one.

    *is_default* marks a system that the user did not create, such as a simulation's system.
    """
    # Skip the `on_bound` hooks, which would connect the broker, for example. Our caller starts
    # those features itself, so that it can shut the system down if one of them fails.
    system.bind(notifies_parts=False)
    owners = OWNING_SYSTEMS.get()
    system.parts.attach(_Entered(ENTERED_SYSTEM.get(), owners, is_default))
    ENTERED_SYSTEM.set(system)
    if not is_default:
        others = [each for each in owners if each is not system and _is_open(each, system.loop)]
        OWNING_SYSTEMS.set((*others, system))


def replace_default(old: System, new: System) -> None:
    """Replace the unused default system *old* with *new*, and attach *new* to the running loop."""
    old.parts.get(_Entered).replacement = new
    old.refuse_new_actors()
    old.is_closed = True
    new.parts.attach(_Entered(None, (), is_default=True))
    new.bind()


def leave_system(system: System) -> None:
    """Restore the system that was the current one before `enter_system`."""
    entered = system.parts.find(_Entered)
    ENTERED_SYSTEM.set(None if entered is None else entered.outer)
    OWNING_SYSTEMS.set(() if entered is None else entered.outer_owners)


def note_new_system(system: System) -> None:
    """Register a system as a candidate for resolving virtual actors' refs."""
    _ALL_SYSTEMS[system] = None


def resolve_in_current_system(
    where: str, ref: ActorRef[Any]
) -> Binding | MissingActor | VirtualReceiver:
    """Resolve a virtual actor's ref in the current system.

    Raise `UnboundRef` if there is no current system, or more than one.
    """
    if current_scope.get() is PROGRAM_BODY:
        reason = "the body of a durable workflow would send the message again in each replay"
        raise UnboundRef(ref.path, reason)
    systems = OWNING_SYSTEMS.get() or _systems_of_this_loop()
    if not systems and where in _FROM_ANY_THREAD:
        systems = _open_systems(_is_open_to_this_thread)
    if len(systems) > 1:
        names = " or ".join(sorted(quoted(system.name) for system in systems))
        raise UnboundRef(ref.path, f"here it may mean the actor of the system {names}")
    if not systems:
        raise UnboundRef(ref.path, 'this code does not run inside "async with ActorSystem()"')
    if where in _FROM_ANY_THREAD:
        return _virtual_receiver(systems[0], ref)
    systems[0].bind()
    return binding_for(systems[0], where, ref)


def _virtual_receiver(system: System, ref: ActorRef[Any]) -> VirtualReceiver:
    bound = ref._binding
    cls = activations_of(system).kinds.get(VirtualId.at(ref.path).kind)
    if cls is None and type(bound) is Address:
        cls = bound.cls
    has_mailbox = cls is not None and cls.__effactor_props__.mailbox is not None
    return VirtualReceiver(system, ref.path, partial(_running, system, ref), has_mailbox)


def _running(system: System, ref: ActorRef[Any], message: object) -> Cell:
    cell = receiver(system, ref)
    if cell is None:
        raise no_actor_error(system, ref, message)
    return cell


def _systems_of_this_loop() -> Sequence[System]:
    """List the candidate systems for a task that inherited no system, such as a web request."""
    loop = running_loop()
    return [] if loop is None else _open_systems(partial(_is_open, loop=loop))


def _open_systems(is_open: Callable[[System], bool]) -> Sequence[System]:
    # `keyrefs` returns a copy, so this is safe even if another thread creates a system.
    alive = (reference() for reference in _ALL_SYSTEMS.keyrefs())
    systems = [system for system in alive if system is not None and is_open(system)]
    if len(systems) == 1 and systems[0].parts.find(_Entered) is None:
        # Do not pick a system that was never entered with `async with`. It may be some library's
        # internal system.
        return []
    return [system for system in systems if not _is_unused_default(system)] or systems


def _is_open(system: System, loop: object) -> bool:
    return system.loop is loop and not system.is_closed


def _is_open_to_this_thread(system: System) -> bool:
    """A simulated thread sees only the systems of its simulation, and a real one none of them."""
    simulated_loop = loop_thread.simulated_loop()
    if simulated_loop is not None:
        return _is_open(system, simulated_loop)
    if system.loop is None or system.world.is_simulated:
        return False
    return not (system.is_closed or system.loop.is_closed())


def _is_unused_default(system: System) -> bool:
    entered = system.parts.find(_Entered)
    is_used = bool(system.cells or activations_of(system).kinds)
    return entered is not None and entered.is_default and not is_used
