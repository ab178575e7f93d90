"""`checkpoint`: a call inside a step whose outcome is stored, so that a repeated step skips it.

`_steps/scopes.py` explains how a checkpoint is identified, and `_steps/work.py` when an exception
is stored.
`performing/unreached_calls.py` of the durable interpreter explains when a repeated step is stopped
because its checkpoints differ.
"""

from collections.abc import Awaitable, Callable
from inspect import isawaitable
from typing import TYPE_CHECKING, Any, NamedTuple, overload

from effactor._internal.arguments import check_callable, check_type
from effactor._internal.quoting import quoted
from effactor._steps.checkpoints import CheckpointId, CheckpointRecords, RepetitionCheck
from effactor._steps.scopes import PROGRAM_BODY, current_scope
from effactor.programs._exits import Died, Succeeded
from effactor.programs._structure import is_program

if TYPE_CHECKING:
    from effactor._steps.scopes import KeyScope


class _CheckpointCall(NamedTuple):
    """The arguments of one call to `checkpoint`."""

    name: str
    function: Callable[..., object]
    args: tuple[object, ...]
    kwargs: dict[str, object]

    async def make(self) -> object:
        result = self.function(*self.args, **self.kwargs)
        if is_program(result):
            raise TypeError(
                f"checkpoint: the function of {quoted(self.name)} has returned a program, which "
                "nothing runs; write checkpoint(name, system.run_free, program)"
            )
        return await result if isawaitable(result) else result

    def is_like(self, other: _CheckpointCall) -> bool:
        """Return whether two calls are equal, so that mixing up their results is harmless."""
        try:
            return self == other
        except Exception:  # for example, comparing numpy arrays does not give a bool
            return False


@overload
async def checkpoint[**P, A](
    name: str, function: Callable[P, Awaitable[A]], /, *args: P.args, **kwargs: P.kwargs
) -> A: ...
@overload
async def checkpoint[**P, A](
    name: str, function: Callable[P, A], /, *args: P.args, **kwargs: P.kwargs
) -> A: ...
async def checkpoint(name: str, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
    """Call a function inside a step, and store its outcome, so that a repeated step skips the call.

    Use it in a function of `free_call`, or in a handler that a durable run asks, when one step
    makes several calls that cost or change something. Inside of the function, `step_key()` is the
    key of this call: a call that was in flight at a crash is repeated with it. Outside of a durable
    run nothing is stored.

    The code between checkpoints runs again, and must make the same calls. A checkpoint is
    identified by its name, its arguments, and the number of equal checkpoints before it. So its
    function may change in a deployment, but with another name or other arguments it is another
    call. A repeated step makes no new call until it has reached its stored checkpoints of that
    name. If it does not reach them, the run is stuck before the call, until you `resume` it.
    effactor first waits a short time for the step's other tasks, which may still reach them. A call
    does not count as new if it had failed, was cancelled or was still running when a later
    checkpoint was stored. Such a call is repeated with its key.

    Checkpoints may be nested, and may run concurrently. If the step has returned, and a `retry`
    repeats it because the workflow has rejected its result, its checkpoints run again, with the
    same keys.

    Only the `resume` of a run that is stuck before a checkpoint allows the new call, and it excuses
    only the stored checkpoints that the step had not reached when it got stuck. A restart, a
    signal, or a `resume` after an exception allows no new call.

    A persistent actor cannot `tell` inside a checkpoint.

    Args:
        name: Names the call, also in `effactor runs show`.
        function: Any function, also a coroutine function.
        args: Its arguments. They are not stored.
        kwargs: Its keyword arguments.

    Returns:
        The result of the function, as it was stored. If it cannot be stored, or has over 64 MiB,
        the run is stuck.

    Raises:
        Exception: Whatever the function raises. If the step catches the exception and begins
            another checkpoint, the exception is stored, and is raised again when the step is
            repeated.
        ValueError: If concurrent checkpoints differ only in something that effactor cannot
            fingerprint, such as a lambda.
        RuntimeError: In the body of a durable workflow, and in a handler on a host that a durable
            run has asked. The function is not called.
        CancelledError: If the step has ended or moved to another process, even in a `finally`
            block. To undo the effect of a checkpoint, use a step of the workflow.
    """
    check_type("checkpoint", "name", name, str, "a string")
    check_callable("checkpoint", "function", function, "a function, not the result of its call")
    call = _CheckpointCall(name, function, args, kwargs)
    outer = current_scope.get()
    if outer is None:
        return await call.make()
    if outer is PROGRAM_BODY:
        raise RuntimeError(
            "checkpoint: the body of a durable workflow is not a step; use free_call"
        )
    scope = outer.inner_checkpoint(name, args, kwargs)
    _check_unambiguous(outer, scope.identity, call)
    work = scope.work
    with outer.in_flight(scope, call):
        if work.records is None:
            return await call.make()
        check = work.records.check_for(outer)
        try:
            await scope.take_stored_number(name)
            checkpoint_id = CheckpointId(work.id, scope.path, outer.within, name)
            if check is not None:
                checkpoint_id = check.describe(checkpoint_id)
            return await _call_once(call, checkpoint_id, scope, work.records, check)
        except BaseException:
            # A call that has raised or was cancelled may succeed in the next attempt.
            outer.allow_other_calls()
            raise


def _check_unambiguous(outer: KeyScope, identity: str, call: _CheckpointCall) -> None:
    """Reject *call* if a different call with the same name and argument hash is running.

    Only their start order would distinguish the two calls. That order may differ after a crash, and
    then each call would get the other's stored result.
    """
    other = outer.calls.get(identity)
    if isinstance(other, _CheckpointCall) and not call.is_like(other):
        raise ValueError(
            f"checkpoint: two concurrent calls have the name {quoted(call.name)}, and no argument "
            "tells them apart, so they could swap their results after a crash; pass what differs "
            "as a plain argument, not inside a lambda or an object, or put it into the name"
        )


async def _call_once(
    call: _CheckpointCall,
    checkpoint_id: CheckpointId,
    scope: KeyScope,
    records: CheckpointRecords,
    check: RepetitionCheck | None,
) -> object:
    work = scope.work
    if check is None:
        outcome = await records.load(checkpoint_id)
    else:
        outcome = await check.reach(checkpoint_id, scope.identity)
    if outcome is None:
        await work.store_caught_errors()
        await records.confirm()
        if check is not None:
            await check.before_call(checkpoint_id, scope.identity, (call.args, call.kwargs))
        scope.restart_progress()
        scope.begin_execution()
        try:
            result = await call.make()
        except Exception as error:
            if check is not None:
                await check.before_raising(checkpoint_id)
            if not scope.has_failed_attempt:
                work.record_error(checkpoint_id, error, is_new=True)
            raise
        outcome = await records.store(checkpoint_id, Succeeded(result))
    if isinstance(outcome, Died):
        if check is not None:
            await check.before_raising(checkpoint_id)
        work.record_error(checkpoint_id, outcome.defect, is_new=False)
        raise outcome.defect
    assert isinstance(outcome, Succeeded)
    if check is not None:
        check.on_succeeded(checkpoint_id)
    return outcome.value
