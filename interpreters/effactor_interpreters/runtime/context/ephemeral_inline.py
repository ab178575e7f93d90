"""The quick way to ask an ephemeral actor: its whole life runs on the sender's stack.

Most ephemeral actors have no hooks, reply at once, and no other code has their refs. They need no
fiber, no mailbox and no turn of their own. All others need an `EphemeralAsk`, which may wait.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from effactor.actors._message import PLAIN
from effactor.errors import Deadlock, HandlerFailed
from effactor.programs._exits import Died, FailedWith, Succeeded
from effactor_interpreters.fibers.signals import (
    DEFECT,
    FAILURE,
    FATAL,
    LATER,
    SUCCESS,
    OperationFailed,
)
from effactor_interpreters.runtime.actors.cell import Cell
from effactor_interpreters.runtime.actors.plain import PlainCell
from effactor_interpreters.runtime.asking.ask import awaiting
from effactor_interpreters.runtime.asking.inline import begin, waiting
from effactor_interpreters.runtime.context.ephemeral_ask import EphemeralAsk
from effactor_interpreters.runtime.dispatch.driver import DONE
from effactor_interpreters.runtime.messages.outcomes import WORK, as_failure
from effactor_interpreters.runtime.scheduling.current_task import current_tasks
from effactor_interpreters.runtime.scheduling.scheduler import BUDGET, RESERVE
from effactor_interpreters.runtime.scheduling.states import RUNNING, STOPPED, Closed

if TYPE_CHECKING:
    from effactor.programs._sending import AskEphemeral
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.runtime.system.system import System


def ask(node: AskEphemeral[Any, Any], fiber: Fiber) -> Any:
    """Ask an ephemeral actor: what the operation means."""
    answer = ask_at_once(node, fiber.owner, fiber, fiber.parent)
    if type(answer) is tuple:
        return answer[0]  # pyright: ignore[reportUnknownVariableType] - of any type
    if answer is None or answer is LATER:
        answer = EphemeralAsk(node, fiber.owner, fiber, fiber.parent)
        answer.set_out()
    ask: EphemeralAsk = answer
    outcome = ask.outcome
    if outcome is None:
        ask.performer, ask.on_end = fiber, fiber.resume_as
        return fiber.wait(ask)
    if isinstance(outcome, Succeeded):
        return outcome.value
    if isinstance(outcome, FailedWith):
        raise OperationFailed(outcome.error)
    assert isinstance(outcome, Died)
    raise outcome.defect


def ask_at_once(
    node: AskEphemeral[Any, Any], owner: Any, asker: Fiber | None, parent: Fiber | None
) -> Any:
    """Ask an ephemeral actor here and now, if nothing stands in the way.

    The arguments are those of an `EphemeralAsk`.

    Returns:
        A tuple of the reply alone. If the actor does not end at once, the `EphemeralAsk` that
        goes on with it; `LATER` if it is others' turn; None if it takes more to start this one.
    """
    # Shortcut of `EphemeralAsk.set_out`. Without it, asking 100 children takes 5 times as long.
    system: System = owner.system
    kind: Any = node.actor
    behavior = getattr(kind, "__effactor_behavior__", None)
    if (
        behavior is None
        or not behavior.is_simple
        or behavior.has_stopped
        or node.time_limit is not None
        or node.options is not None
        or node.name is not None
        or (asker is not None and asker.deadline is not None)
        or system.observed
        or system.traced
        or system.limits
        or not system.native
        or not system.world.inline
        or len(system.pool) <= RESERVE
    ):
        return None
    message = node.message
    handler = behavior.coroutine.get(type(message))
    is_coroutine = handler is not None
    if handler is None:
        handler = behavior.plain.get(type(message))
        if handler is None:
            return None
    front: Cell | None = owner if type(owner) is PlainCell else getattr(owner, "front", None)
    cold_state: Any = None
    if front is None:  # a run's
        if system.closing:
            return None
    else:
        cold_state = front.cold_state_made or front.cold_state
        if cold_state.ended or type(front.mailbox) is Closed:  # as `is_alive`, in fewer calls
            return None
    budget = system.budget
    if not budget and not system.renew():
        return LATER
    system.budget = budget - 1 if budget else BUDGET
    # As `create`, without the cases that cannot occur here.
    try:
        actor = kind()
    except FATAL:
        raise
    except BaseException as error:
        raise OperationFailed(HandlerFailed(owner.full_path, message, error)) from None
    if front is None:
        siblings: dict[str, Cell] = {}  # the system keeps no other list of them than `cells`
        name = system.number(kind.__name__)
        path = f"/{name}"
    else:
        siblings = cold_state.children
        cold_state.spawned += 1
        name = f"{kind.__name__}#{cold_state.spawned}"
        path = f"{front.ref.path}/{name}"
    siblings[name] = system.cells[path] = cell = PlainCell(system, actor, front, path)
    # As `enter`.
    cell.state = RUNNING
    try:
        if is_coroutine:
            work = handler(actor, message)
            loop = system.loop
            previous = current_tasks.get(loop)
            current_tasks[loop] = cell
            driver = system.pool.pop()
            try:
                waited = cell.variables.run(driver.send, (cell, None, work))
            except BaseException:
                system.pool.append(system.new_driver())
                raise
            finally:
                if previous is None:
                    del current_tasks[loop]
                else:
                    current_tasks[loop] = previous
            if waited is not DONE:
                ask = EphemeralAsk(node, owner, asker, parent, cell)
                return _wait(ask, cell, waiting(cell, driver, work, message, ask, waited))
            system.pool.append(driver)
            answer = system.output
        else:
            answer = cell.variables.run(handler, actor, message)
    except BaseException as error:
        raised = cell.handler_raised(message, error)
        if isinstance(raised, FATAL):
            raise
        ask = EphemeralAsk(node, owner, asker, parent, cell)
        ask.replied(FAILURE, as_failure(cell, message, raised))
        return ask
    if type(answer) not in PLAIN and isinstance(answer, WORK):
        ask = EphemeralAsk(node, owner, asker, parent, cell)
        return _go_on(ask, cell, answer)
    if (
        cell.mailbox is not None
        or cell.cold_state_made is not None
        or cell.state != RUNNING
        or system.observed
        or (system.timers.owned and cell in system.timers.owned)
    ):
        if cell.state == RUNNING:
            cell.after_turn()
        ask = EphemeralAsk(node, owner, asker, parent, cell)
        ask.replied(SUCCESS, answer)
        return ask
    # As `stop_idle` and `forget`.
    cell.state = STOPPED
    cell.mailbox = Closed(cell, owner, system.world.clock())
    del siblings[name], system.cells[path]
    system.incarnation += 1
    return (answer,)


def _go_on(ask: EphemeralAsk, cell: Cell, work: Any) -> EphemeralAsk:
    """Finish what a handler returned instead of its reply."""
    message = ask.node.message
    try:
        reply = begin(cell, work, message, ask)
    except FATAL:
        raise
    except BaseException as error:
        ask.replied(FAILURE, as_failure(cell, message, error))
        return ask
    if reply is None:
        ask.replied(SUCCESS, cell.system.output)
        return ask
    return _wait(ask, cell, reply)


def _wait(ask: EphemeralAsk, cell: Cell, reply: Any) -> EphemeralAsk:
    """Let an ephemeral ask wait for the reply."""
    owner = ask.owner
    # As for any ask: what a branch waits for is no lasting deadlock.
    asker = owner if ask.parent is None and isinstance(owner, Cell) else None
    try:
        awaiting(cell, reply, ask.node.message, cell.system.ask_timeout, asker)
    except Deadlock as deadlock:
        ask.pending = None
        ask.replied(DEFECT, deadlock)
    return ask
