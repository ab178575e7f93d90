"""Supervision: decide whether an actor that failed resumes, restarts, stops or escalates.

This code runs in the driver of the actor that failed. If siblings are affected, they get a system
message that comes before their other messages: each sibling first finishes its current message. The
siblings restart independently, because a sibling may be waiting for the actor that failed.

A consumer is an actor that reads a server mailbox or a consumer group. If a failure stops a
consumer permanently, `ActorSystem.serve` ends. That includes a restart of the consumer's
supervisor, unless the new instance spawns the consumer again by the end of `on_started`.
"""

from asyncio import CancelledError
from collections.abc import Iterable, Iterator, Mapping
from functools import partial
from typing import Any, Final, NamedTuple, Protocol, cast

from effactor._internal.quoting import quoted
from effactor.actors._errors import ActorStopped, HandlerFailed
from effactor.actors._message import TaskMessage
from effactor.actors._pool import PoolFront
from effactor.actors._supervision import (
    Directive,
    OneForOneStrategy,
    SupervisorStrategy,
    require_strategy,
    restart_or_escalate,
)
from effactor.programs._errors import is_one_of
from effactor_interpreters.fibers.diagnosis.exception_notes import is_reported, mark_reported
from effactor_interpreters.fibers.outcomes import FATAL
from effactor_interpreters.runtime.lifecycle import restart, start_and_stop
from effactor_interpreters.runtime.lifecycle.shutdown import shutdown_of
from effactor_interpreters.runtime.lifecycle.task_groups import enter_shield
from effactor_interpreters.runtime.state.cell import Cell
from effactor_interpreters.runtime.state.cell_extras import instance_of
from effactor_interpreters.runtime.state.restart_limit import Restarts
from effactor_interpreters.runtime.state.system import DEFAULT_STRATEGY
from effactor_interpreters.runtime.state.system_messages import (
    FailureNotice,
    IfRestartFails,
    Restart,
    StateDeleted,
    StopRequest,
    SystemMessage,
)
from effactor_interpreters.runtime.turns.current_task import Steps
from effactor_interpreters.storage.errors import StoreFailed


def _always_stop(_error: BaseException) -> Directive:
    return Directive.STOP


_EPHEMERAL: Final = OneForOneStrategy(decider=_always_stop)
"""How ephemeral actors are supervised."""

_TASKS: Final = OneForOneStrategy(
    decider={Exception: Directive.RESUME, MemoryError: Directive.ESCALATE}
)
"""How an agent is supervised if no strategy was set. It is normal for its tasks to fail."""


class _Report(Protocol):
    """Reports the failure that is being supervised, and whether the actor restarts."""

    def __call__(self, *, restarts: bool) -> None: ...


class _Decision(NamedTuple):
    """What the strategy has decided about a failure."""

    directive: Directive
    siblings: list[Cell]  # the affected siblings, oldest first
    delay: float = 0.0  # for a restart: seconds to wait before it
    if_it_fails: IfRestartFails = "stop"  # what to do if the restart itself fails
    reason: str = ""  # for a stop: the reason to report


def handle_failure(cell: Cell, failure: FailureNotice) -> Steps[None]:
    """Supervise an actor for a queued failure, unless the actor has restarted since then."""
    cell.extras.has_notice_of_group = False  # anyio cancels again if this was another notice
    if not failure.is_over(cell):
        yield from supervise(cell, failure.error, failure.message, failure.unread)


def supervise(
    cell: Cell,
    error: BaseException,
    message: object,
    unread: tuple[str, ...] = (),
    report: _Report | None = None,
) -> Steps[None]:
    """Apply the supervisor's strategy to an actor whose handler raised *error*.

    *message* is the message that was being handled, if any. *unread* names the server mailboxes and
    consumer groups that a failed child was reading. *report* reports an error that no sender has
    received. We call it once the strategy has decided, so that one line of the log has both the
    error and the restart.
    """
    enter_shield(cell)
    report = report or partial(_log_restart, cell, error)
    if isinstance(message, SystemMessage):
        message = None
    front = cell.front
    if front is not cell or cell.has_handler_context:
        # In two cases we must queue the failure instead of restarting here. Concurrent handlers
        # share one instance, so the restart has to wait for all of them. And a pool worker must
        # restart in its own context, not in the failed handler's copy.
        report(restarts=False)
        front.fail_soon(FailureNotice(error, message, instance_of(front), unread=unread))
        return
    if not cell.is_alive:  # an actor that is already stopping needs no supervision
        report(restarts=False)
    while cell.is_alive:
        try:
            decision = _decide(cell, error, message)
        except FATAL:
            raise
        except BaseException as strategy_error:  # the user's strategy can raise anything
            start_and_stop.report_hook_error(cell, "the supervisor strategy", strategy_error)
            reason = f"its supervisor strategy failed: {quoted(strategy_error)}"
            decision = _Decision(Directive.STOP, [], reason=reason)
        report(restarts=decision.directive is Directive.RESTART)
        if decision.directive is Directive.RESUME:
            _report_unread(cell, f"has resumed without its child: {quoted(error)}", unread)
            return
        if decision.directive is Directive.ESCALATE:
            yield from _escalate(cell, error, unread)
            return
        if decision.directive is Directive.STOP:
            _stop_siblings(cell, decision)
            yield from _stop_for_good(cell, decision.reason, unread)
            return
        _restart_siblings(error, decision)
        # Record now which server mailboxes and consumer groups the actor reads. If the restart
        # fails, we must report that they have lost their reader, and by then it is too late to look
        # them up.
        unread += _consumed_by(cell)
        failure = yield from _restart(
            cell, error, message, decision.delay, decision.if_it_fails, unread
        )
        if failure is None:
            return
        # The restart failed, so loop and apply the strategy to the new error.
        error = failure
        message = None
        report = partial(_log_restart, cell, error)


def _log_restart(cell: Cell, error: BaseException, *, restarts: bool) -> None:
    """Log a restart whose error a sender has received, or that was already logged by itself."""
    if restarts:
        traceback = None if is_reported(error) else error
        text = "%s restarts after %s"
        cell.system.log.warning(text, cell.full_path, quoted(error), exc_info=traceback)


def _stop_siblings(cell: Cell, decision: _Decision) -> None:
    for sibling in decision.siblings:
        why = f"stopped with {cell.full_path}, which was {decision.reason}"
        _end_service(sibling, why, _consumed_by(sibling))
        request = StopRequest("after_current", cell.full_path, why)
        cell.system.world.deliver(sibling, request, urgent=True)


def _restart_siblings(error: BaseException, decision: _Decision) -> None:
    for sibling in decision.siblings:
        if not sibling.starting:  # a sibling that has not started yet needs no restart
            request = Restart(
                error, None, instance_of(sibling), decision.delay, decision.if_it_fails
            )
            sibling.fail_soon(request)


def restart_on_request(cell: Cell, request: Restart) -> Steps[None]:
    """Restart without asking the supervisor, for example because a sibling has failed."""
    if request.is_over(cell):
        return
    cell.system.log.warning("%s restarts after %s", cell.full_path, quoted(request.error))
    unread = _consumed_by(cell)
    failure = yield from _restart(
        cell, request.error, None, request.delay, request.if_it_fails, unread
    )
    if failure is not None:
        yield from supervise(cell, failure, None, unread)


def replace_deleted(cell: Cell, notice: StateDeleted) -> Steps[None]:
    """Give a persistent actor a new instance. No supervisor is asked, because nothing failed."""
    if notice.instance == instance_of(cell):
        yield from _restart(cell, None, None, 0.0, "wait", _consumed_by(cell))


def _restart(
    cell: Cell,
    error: BaseException | None,
    message: object,
    delay: float,
    if_it_fails: IfRestartFails,
    unread: tuple[str, ...],
) -> Steps[BaseException | None]:
    """Restart an actor. *error* is None if it only needs a new instance after a deletion.

    If the restart fails and the supervisor must decide again, return the restart's error. Otherwise
    return None.
    """
    failure = yield from restart.restart(cell, error, message, delay)
    if not cell.is_alive:
        return None
    if failure is None:
        cause = "the deletion of its state" if error is None else quoted(error)
        _report_unread(cell, f"was restarted after {cause}", unread)
        return None
    is_cancelled = isinstance(failure, HandlerFailed) and isinstance(failure.cause, CancelledError)
    if is_cancelled and cell.killed is not None:
        # An urgent shutdown has cancelled the restart, and will stop the actor. Nothing has failed.
        yield from restart.wait_unstarted(cell, failure)
        return None
    start_and_stop.report_hook_error(cell, "the restart", failure)
    mark_reported(failure)
    # Try to start the actor again when its next message arrives. After a store outage we do this
    # regardless of `if_it_fails`, because the outage is not the actor's fault.
    if if_it_fails == "wait" or isinstance(failure, StoreFailed):
        _report_unread(cell, f"failed to restart: {quoted(failure)}", unread)
        yield from restart.wait_unstarted(cell, failure)
    elif if_it_fails == "supervise":
        return failure
    else:
        yield from _stop_for_good(cell, f"failed to restart: {quoted(failure)}", unread)
    return None


def _escalate(cell: Cell, error: BaseException, unread: tuple[str, ...]) -> Steps[None]:
    """Stop the actor and fail its parent, unless the parent has restarted in the meantime."""
    parent = cell.parent
    reason = f"stopped by its supervisor: {quoted(error)}"
    if parent is None:
        cell.system.log.error("%s failed", cell.full_path, exc_info=error)
        yield from _stop_for_good(cell, reason, unread)
        return
    # The notice lists the server mailboxes and consumer groups that the actor and its children
    # read. Build it first, because stopping the actor removes the children.
    failure = FailureNotice(error, None, instance_of(parent), unread=unread + _consumed_by(cell))
    yield from start_and_stop.terminate(cell, reason, "now")
    parent.fail_soon(failure)


def _stop_for_good(cell: Cell, reason: str, unread: tuple[str, ...]) -> Steps[None]:
    _end_service(cell, reason, unread + _consumed_by(cell))
    yield from start_and_stop.terminate(cell, reason, "now")


def _consumed_by(cell: Cell) -> tuple[str, ...]:
    """List the server mailboxes and consumer groups that an actor and its descendants read."""
    extras = cell.extras_if_made
    if extras is None:
        return ()
    of_children = (source for child in extras.children.values() for source in _consumed_by(child))
    return (*extras.consumes, *of_children)


def _report_unread(cell: Cell, reason: str, unread: tuple[str, ...]) -> None:
    """Make `ActorSystem.serve` fail if a message source has lost its reader.

    *unread* lists the server mailboxes and consumer groups that were being read before a failure.
    The actor or one of its descendants should now be reading each of them again.
    """
    if unread:
        read = _consumed_by(cell)
        _end_service(cell, reason, tuple(source for source in unread if source not in read))


def _end_service(cell: Cell, reason: str, unread: tuple[str, ...]) -> None:
    if unread:
        sources = " and ".join(dict.fromkeys(unread))
        why = f"{reason}; so this process no longer reads {sources}, and must be started again"
        shutdown_of(cell.system).on_consumer_lost(ActorStopped(cell.full_path, None, why))


def _decide(cell: Cell, error: BaseException, message: object) -> _Decision:
    """Ask the strategy what to do. If it chooses a restart, apply the restart limit."""
    strategy = _strategy(cell, message)
    directive = strategy.decide(error)
    if directive is Directive.RESUME and cell.extras.instance_over:
        directive = Directive.RESTART  # the last restart failed, so there is no instance to resume
    if directive is Directive.RESUME or directive is Directive.ESCALATE:
        return _Decision(directive, [])
    siblings = _siblings(cell, strategy)
    if directive is Directive.STOP:
        return _Decision(directive, siblings, reason=f"stopped by its supervisor: {quoted(error)}")
    delay_or_reason = _restarts(cell, strategy).next(cell.system.world, strategy, error)
    if isinstance(delay_or_reason, str):
        cell.system.log.error("%s %s", cell.full_path, delay_or_reason, exc_info=error)
        return _Decision(Directive.STOP, siblings, reason=f"{delay_or_reason}: {quoted(error)}")
    return _Decision(directive, siblings, delay_or_reason, _action_if_restart_fails(cell, strategy))


def _action_if_restart_fails(cell: Cell, strategy: SupervisorStrategy) -> IfRestartFails:
    if strategy.backoff is not None:
        return "supervise"
    # For most actors, the next message can retry a failed restart. A virtual actor can simply stop,
    # because its next message starts it anyway. A pool must stop, because it has no worker left to
    # receive that message.
    if start_and_stop.activation_of(cell) is not None or isinstance(cell.actor, PoolFront):
        return "stop"
    # With "wait", each new message retries the failed restart. Those retries do not count towards
    # `max_restarts`, so we stop the actor instead if the user has set that limit.
    return "wait" if strategy.max_restarts is None else "stop"


def _strategy(cell: Cell, message: object) -> SupervisorStrategy:
    parent = cell.parent
    if cell.extras.ephemeral:
        return _EPHEMERAL
    of_parent = None
    if parent is not None:
        of_parent = parent.actor.supervisor_strategy()
        if of_parent is not None:
            require_strategy(
                f"the result of supervisor_strategy() of {parent.full_path}", of_parent
            )
    is_agent = hasattr(type(cell.actor), "__effactor_runs_tasks__")
    is_task = is_agent and isinstance(message, TaskMessage)
    if is_task and (of_parent or cell.system.strategy) == DEFAULT_STRATEGY:
        return _TASKS
    return of_parent or cell.system.strategy_for(cell, message)


def strategy_covers_error(cell: Cell, message: object, error: BaseException) -> bool:
    """Return whether the user's strategy explicitly says what to do about *error*.

    It does if its mapping includes the error's class, or if it has a custom decider function.
    *message* is the message that was being handled.
    """
    try:
        strategy = _strategy(cell.front, message)
    except Exception:  # the user's `supervisor_strategy` raised; `supervise` reports that later
        return False
    decider: object = strategy.decider
    if isinstance(decider, Mapping):
        return is_one_of(error, tuple(cast("Mapping[type[Any], Directive]", decider)))
    # These two deciders are effactor's defaults, not the user's choice.
    return decider not in (restart_or_escalate, _always_stop)


def _restarts(cell: Cell, strategy: SupervisorStrategy) -> Restarts:
    """Return the restart counter for this actor, which it may share with its siblings."""
    if not strategy._shares_limit or _is_supervised_alone(cell):
        if cell.extras.restarts is None:
            cell.extras.restarts = Restarts()
        return cell.extras.restarts
    if cell.parent is None:
        return cell.system.restarts
    extras = cell.parent.extras
    if extras.restarts_of_children is None:
        extras.restarts_of_children = Restarts()
    return extras.restarts_of_children


def _siblings(cell: Cell, strategy: SupervisorStrategy) -> list[Cell]:
    """Return the siblings that the strategy restarts or stops together with *cell*."""
    if _is_supervised_alone(cell):
        return []
    own_name = cell.ref.name
    parent = cell.parent
    cells = cell.system.cells
    children: Iterable[str]
    if parent is not None:
        prefix = parent.ref.path
        children = parent.children
    else:
        prefix = ""
        children = _TopLevelNames(cells)
    # Copy the result into a list, because `affected` may return a generator or a live view of the
    # children.
    names = list(strategy.affected(own_name, children))
    unknown = [name for name in names if f"{prefix}/{name}" not in cells]
    if unknown:
        raise ValueError(
            f"{strategy!r}: affected must return names of children, got {quoted(unknown[0])}"
        )
    return [cells[f"{prefix}/{name}"] for name in names if name != own_name]


class _TopLevelNames:
    """The names of the top-level actors, oldest first, leaving out virtual actors.

    The names are produced lazily, because a system may be large and most supervision strategies
    need only a few names.
    """

    def __init__(self, cells: dict[str, Cell]) -> None:
        self._cells = cells

    def __iter__(self) -> Iterator[str]:
        return self._names(self._cells.values())

    def __reversed__(self) -> Iterator[str]:
        return self._names(reversed(self._cells.values()))

    @staticmethod
    def _names(cells: Iterable[Cell]) -> Iterator[str]:
        return (
            cell.ref.name
            for cell in cells
            if cell.parent is None and not _is_supervised_alone(cell)
        )


def _is_supervised_alone(cell: Cell) -> bool:
    """Return whether the actor is virtual, and so is supervised independently of its siblings.

    Virtual actors can be unloaded at any time, so siblings cannot rely on their state.
    """
    return start_and_stop.activation_of(cell) is not None
