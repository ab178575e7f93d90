"""`save_state` and `load_state`: save the states of all actors of a system, and load them.

Each actor gets a system message, which it handles between two other messages. So no handler is in
the middle of a change.
"""

from __future__ import annotations

from collections.abc import Mapping
from copy import deepcopy
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, Literal, NamedTuple

from typing_extensions import override

from effactor._internal.arguments import check_choice, check_type
from effactor._internal.quoting import quoted
from effactor.actors._actor import Actor
from effactor.actors._errors import ActorStopped, HandlerFailed, UnknownActors
from effactor_interpreters.fibers.exception_notes import note
from effactor_interpreters.runtime.actors.finding import similar_paths
from effactor_interpreters.runtime.actors.pool import Worker
from effactor_interpreters.runtime.lifecycle.start_and_stop import restore
from effactor_interpreters.runtime.state.envelope import Question
from effactor_interpreters.runtime.state.loop_checks import check_on_loop
from effactor_interpreters.runtime.state.replies import Callback, reject
from effactor_interpreters.runtime.state.system_messages import SystemMessage

if TYPE_CHECKING:
    from asyncio import Future
    from collections.abc import Callable, Coroutine

    from effactor_interpreters.runtime.state.cell import Cell
    from effactor_interpreters.runtime.state.system import System
    from effactor_interpreters.runtime.turns.current_task import Steps

Unknown = Literal["fail", "skip"]


@dataclass(eq=False, repr=False, slots=True)
class BetweenMessages(SystemMessage):
    """Makes an actor run `action` between two messages, and reply with the result.

    It waits for all earlier messages, even if the mailbox reorders messages.
    """

    waits_for_messages = True

    _name: str
    action: Callable[[Cell], Steps[Any]]

    @override
    def __repr__(self) -> str:
        return self._name


@dataclass(eq=False, repr=False, slots=True)
class _NotSaved:
    """Wraps the exception that an actor's `save_state` raised."""

    error: Exception


class _StateToLoad(NamedTuple):
    cell: Cell
    state: object


def _save_one(cell: Cell) -> Steps[object]:
    """Wait for the actor's running handlers, then return its state, or `_NotSaved` on an error."""
    if cell.own_router is not None:
        yield from cell.own_router.wait_for_handlers()
    try:
        state = yield from cell.finish(cell.actor.save_state())
        # A copy, because the next message may change what the hook returned.
        return deepcopy(state)
    except Exception as error:
        return _NotSaved(error)


def _load_one(state: object, cell: Cell) -> Steps[None]:
    """Wait for the actor's running handlers, then load *state*. An exception fails the actor."""
    if cell.own_router is not None:
        yield from cell.own_router.wait_for_handlers()
    yield from cell.finish(cell.actor.load_state(state))
    yield from restore(cell)  # a persistent actor's stored state overrides the snapshot


_SAVE = BetweenMessages("save_state", _save_one)
# A no-op message. Its reply proves that all earlier messages have left the mailbox.
_PROBE = BetweenMessages("probe", lambda cell: cell.finish(None))


def _send(cell: Cell, request: SystemMessage, reply: Future[object]) -> None:
    """Send a system message to *cell*.

    If *cell* is a pool worker, first let the pool pass its queued messages to its workers.
    """
    deliver = cell.system.world.deliver
    question = Question((request, reply))
    if isinstance(cell, Worker):
        # Send a probe to the pool first, and send the request to the worker when the pool replies.
        # By then, the pool has passed all earlier messages to its workers.
        then_ask_worker = Callback(
            lambda _: deliver(cell, question), reply.done, partial(reject, reply)
        )
        deliver(cell.router.front, Question((_PROBE, then_ask_worker)))
    else:
        deliver(cell, question)


def save(system: System) -> Coroutine[Any, Any, dict[str, Any]]:
    """Implement `ActorSystem.save_state`.

    Calling this from a handler is an error. The function is not `async`, so that the error is
    raised by the call instead of by the `await`.
    """
    _check_outside(system, "save_state")
    return _save(system)


def load(system: System, states: Mapping[str, Any], unknown: Unknown) -> Coroutine[Any, Any, None]:
    """Implement `ActorSystem.load_state`. Invalid arguments raise immediately, not on `await`."""
    _check_outside(system, "load_state")
    check_type("load_state", "states", states, Mapping, "a mapping of paths to states")
    check_choice("load_state", "unknown", unknown, ("fail", "skip"))
    return _load(system, _targets(system, states, unknown))


def _check_outside(system: System, where: str) -> None:
    check_on_loop(system, where)
    cell = system.current_cell()
    if cell is not None and cell.system is system:
        raise RuntimeError(
            f"{where} waits for the handlers of all actors, so a handler of {cell.full_path} "
            "cannot wait for it; call it outside of actors"
        )


async def _save(system: System) -> dict[str, Any]:
    if system.loop is None:
        return {}
    system.bind()
    replies: dict[Cell, Future[object]] = {}
    for cell in list(system.cells.values()):
        if type(cell.actor).save_state is not Actor.save_state and cell.is_alive:
            reply = system.loop.create_future()
            _send(cell, _SAVE, reply)
            replies[cell] = reply
    states: dict[str, Any] = {}
    try:
        for cell, reply in replies.items():
            try:
                state = await reply
            except ActorStopped:
                continue  # leave out actors that have stopped in the meantime
            if isinstance(state, _NotSaved):
                raise HandlerFailed(cell.full_path, _SAVE, state.error) from state.error
            if state is not None:
                states[cell.ref.path] = state
    finally:
        for reply in replies.values():
            reply.cancel()
    return states


def _targets(system: System, states: Mapping[str, Any], unknown: Unknown) -> list[_StateToLoad]:
    """Pair each actor in *states* with a copy of its state, oldest actor first."""
    copies: dict[Cell, object] = {}
    missing: dict[str, tuple[str, ...]] = {}
    for path, state in states.items():
        check_type("load_state", "the keys of states", path, str, "paths")
        cell = system.cells.get(path) or system.cells.get(system.relative(path))
        if cell is None or not cell.is_alive:
            missing[path] = similar_paths(system, path)
        elif cell in copies:
            raise ValueError(
                f"load_state: states has {cell.ref.path!r} twice, also as {cell.full_path!r}"
            )
        elif type(cell.actor).load_state is Actor.load_state:
            kind = type(cell.actor).__name__
            raise TypeError(
                f"load_state: there is a state for {cell.full_path}, but {kind} has no load_state; "
                f"define {kind}.load_state(self, state), or leave {quoted(path)} out"
            )
        else:
            copies[cell] = _copy_state(path, state)
    if missing and unknown == "fail":
        raise UnknownActors(missing)
    return [_StateToLoad(cell, copies[cell]) for cell in system.cells.values() if cell in copies]


def _copy_state(path: str, state: object) -> object:
    """Copy a state, so that the actor does not share it with the caller."""
    try:
        return deepcopy(state)
    except Exception as error:
        note(error, f"load_state: the state for {quoted(path)} cannot be copied")
        raise


async def _load(system: System, targets: list[_StateToLoad]) -> None:
    if not targets:
        return
    system.bind()
    for cell, state in targets:
        request = BetweenMessages("load_state", partial(_load_one, state))
        reply = system.loop.create_future()
        _send(cell, request, reply)
        try:
            await reply
        except Exception as error:
            if _is_about_request(error, cell, request):
                raise
            raise HandlerFailed(cell.full_path, request, error) from error


def _is_about_request(error: Exception, cell: Cell, request: BetweenMessages) -> bool:
    """Return whether *error* concerns our request, rather than an ask made by `load_state`."""
    if isinstance(error, ActorStopped):
        return error.target == cell.full_path or error.message is _PROBE
    return isinstance(error, HandlerFailed) and error.message is request
