"""What the code of a step may ask about that step, and `step_progress`.

The state that these functions read is in `effactor._steps`.
"""

import os
import threading

from effactor._steps.running_calls import IN_HANDLER, current_call
from effactor._steps.scopes import PROGRAM_BODY, current_scope, progress_writer
from effactor._steps.work import unstored_work


def step_key() -> str:
    """Return the idempotency key of the current step: pass it to a service that must act once.

    Call it in a function of `free_call` or `free_thread`, or in a handler. A call keeps its key in
    all attempts of a `retry` around it, even after a result that the program has rejected, and in a
    durable run also after a crash and a `resume`. An ask or a transaction gets a new key only after
    a rejected result. In a handler, the key is the message's id, which is either the sending step's
    key or the value of `SendOptions(id=...)`. Each `checkpoint` has a key of its own, and so has
    each `Task` that a durable step sends to an agent. Tasks of asyncio and `asyncio.to_thread`
    inherit the key until their step ends; actors and `run_in_executor` do not.

    **After you restore a backup,** a run whose start is in the backup repeats its lost steps with
    the same keys. The attempts of a `retry`, the waits for a permit, and the speed of the parts of
    a stream change no key, unless the run began with format 6. A key stands for a position in the
    run. So if the restored run gets another signal, reply or timeout, or gets the items of a queue
    or of a `merge` in another order, its new steps reuse the keys of its lost steps.

    A round gets its keys from the oldest waiting signal, before it reads one. If signals of several
    names wait, and a restored round reads another signal first, it reuses the keys of the lost
    round.

    After `free_cron`, keys and UUIDs also depend on the due time. So a restored schedule that skips
    its missed times gets new keys for its next times. The due time counts in the branch that has
    waited, in the code that gets the result of that branch from `gather`, `race` or `join`, and
    after `Again`. It does not count in a branch that reads the time from a queue, or from a
    concurrent part of a stream.

    **Persistent actors after a restore.** A stored timer, an undelivered tell and the message of a
    step keep their ids. So do the tells, timers and runs that a persistent actor causes while it
    handles such a message, and so on for the messages that follow from those. An actor's first tell
    to a receiver has the same id as before, even if the actor tells something else. That also holds
    if one step sends its key as a message's id again, after `delete_state` has erased the first
    reply. Each tick of a periodic timer has an id that follows from its due time. So the tick in
    the backup comes again, the other lost ticks are skipped, and later ticks have new ids.

    A handler that asks another actor passes these stable ids on only if the id of its ask contains
    the handler's own `step_key()`. They are not passed on through a broker, a Redis mailbox or a
    step on Temporal. An actor on a host does not pass them on with an ask, or with a `free_start`
    that has no id. Any other message causes work with new ids, and so does a message whose id
    counts as new after `prune` or `delete_state`.

    Returns:
        The key. Outside of a durable run it is random; in a simulation it comes from the seed. In
        the handler of a message without an id, each call returns a new key, so keep the result.

    Raises:
        RuntimeError: Outside of a step or a handler, in a task that has outlived its step, and in
            the body of a durable workflow. Also in an agent that works for a durable step, if a
            repetition could get another key.
    """
    scope = current_scope.get()
    if scope is PROGRAM_BODY:
        raise RuntimeError(
            "step_key: the body of a durable workflow is not a step, and has no key; call it in a "
            "function of free_call, or write yield from free_call(step_key) or free_uuid()"
        )
    unstored = unstored_work.get()
    if unstored is not None and unstored.refusal and (scope is None or not scope.is_stored):
        raise RuntimeError(f"step_key: {unstored.refusal}")
    call = current_call.get()
    if call is not None and call.has_ended:
        raise RuntimeError(
            "step_key: this task or thread has outlived the step that started it, and may now work "
            "for another step; call step_key() in the step itself, and pass the key to the task"
        )
    if scope is not None:
        return scope.key
    if call is None:
        raise RuntimeError(
            "step_key: this code is not in a step or a handler, so it has no key; inside of a "
            "step, start threads with asyncio.to_thread(function), because run_in_executor and "
            "Thread pass no key on; in the body of a workflow, call it in a function of free_call; "
            "in a unit test, write simulate(free_call(function, ...))"
        )
    if call is IN_HANDLER:
        return os.urandom(16).hex()
    # `setdefault` is atomic, so all threads of one call get the same key.
    return str(vars(call).setdefault("key", os.urandom(16).hex()))


def step_progress(value: object) -> None:
    """Append a value to the progress log of the run, from inside one of its steps.

    It never waits, and works in async code and in threads. `Runs.read_progress` yields the value;
    for a durable run in any process, usually within 50 ms. If the step is repeated, its new entries
    replace the old ones: `ProgressEntry` says how a reader sees that.

    The entries of a task or a thread that outlives its step are ignored. After such an entry, no
    checkpoint, transaction or persistent actor of that attempt commits, so that the next attempt
    writes all entries again.

    An actor on a host reaches the log until its handler returns. Its entries are skipped if the
    system's codec cannot be pickled.

    A run of `system.runs` gets the entries of its calls, of the handlers that it asks, and of the
    subtasks that their agents ask for.

    It does nothing in a run without an id, outside of a run, and on Temporal. So a test can call
    the function of a step directly.

    If one task of `asyncio.gather` raises, a checkpoint or subtask among the others can overlap
    with its own repetition. The log may then show another attempt than the result. Use
    `asyncio.TaskGroup` instead.

    Args:
        value: Any value that a durable run can store, such as a percentage or a model's token.

    Raises:
        Unencodable: If *value* cannot be stored.
        RuntimeError: If 16 MiB of entries wait for the database. Also in the body of a durable
            workflow, which uses `free_progress`, and in a thread that is neither the main thread
            nor part of a step or a handler.
    """
    scope = current_scope.get()
    if scope is PROGRAM_BODY:
        raise RuntimeError(
            "step_progress: the body of a durable workflow is not a step; write "
            "yield from free_progress(value)"
        )
    write = progress_writer()
    is_in_step = scope is not None or current_call.get() is not None
    if write is not None:
        write(value)
    elif not is_in_step and threading.current_thread() is not threading.main_thread():
        # A step may have started this thread without its context, and would lose the entries
        # without noticing. On the main thread, the caller is a test or a script that has no log.
        raise RuntimeError(
            "step_progress: this thread is not in a step or a handler; inside of a step, start "
            "threads with asyncio.to_thread(function); in the body of a workflow, write yield from "
            "free_progress(value); in a unit test, write simulate(free_call(function, ...))"
        )


def step_cancelled() -> bool:
    """Return whether a timeout or an interrupt has cancelled the current step.

    A thread cannot be cancelled, so the program waits until a function of `free_thread` has ended.
    Let a long function ask this before each effect, and return early.

    Returns:
        Whether the result of the step is no longer needed. Outside of a step, False.
    """
    call = current_call.get()
    return call is not None and call.is_cancelled


def step_attempt() -> int:
    """Return the number of the current step's attempt, starting at 1.

    Each `retry` and each `resume` that repeats a step with its key counts. A repetition after a
    crash does not. For a service that would repeat a stored error for the same key, write
    `f"{step_key()}/{step_attempt()}"`. That service then acts twice if an answer is lost.

    Returns:
        The number. Outside of a step it is 1.

    Raises:
        RuntimeError: In the body of a durable workflow, which runs again at each replay.
    """
    scope = current_scope.get()
    if scope is PROGRAM_BODY:
        raise RuntimeError(
            "step_attempt: the body of a durable workflow is not a step; call it in a function of "
            "free_call"
        )
    if scope is not None:
        scope.allow_other_calls()  # the number may become an argument of a checkpoint
        return 1 if scope.work.records is None else scope.work.records.attempt
    call = current_call.get()
    return 1 if call is None else call.attempt
